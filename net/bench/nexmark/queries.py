"""The Nexmark queries that ksqlDB's dialect can express: in that dialect, in Flink SQL, and in Python for the expected result.

q5 and q7 are the windowed aggregations of these queries, without the join that picks the maximum.
"""

import collections
import dataclasses
import io
import json
import re
from typing import Any, Callable, Iterable, Iterator

from events import ADVANCE_MS, EVENTS_PER_MS, START_MS, WINDOW_MS, generate

Event = dict[str, Any]
Events = dict[str, list[Event]]
Row = tuple[Any, ...]

COLUMNS = {
    "bid": "auction BIGINT, bidder BIGINT, price BIGINT, `dateTime` BIGINT, channel STRING, url STRING, extra STRING",
    "auction": "id BIGINT, `dateTime` BIGINT, seller BIGINT, category BIGINT, `itemName` STRING, description STRING",
    "person": "id BIGINT, `dateTime` BIGINT, name STRING, city STRING, state STRING",
}
STATES = ("AZ", "CA", "ID", "OR", "WA", "WY")
#: Longer than the input, so that a join keeps all of it, as Nexmark's joins do.
JOIN = "WITHIN 1 HOUR GRACE PERIOD 1 HOUR"
HOUR_MS = 3_600_000


@dataclasses.dataclass(frozen=True)
class Query:
    """`{bid}`, `{auction}` and `{person}` in the statements stand for the sources."""

    ksql: str
    flink: str
    #: The columns of Flink's sink.
    sink: str
    expected: Callable[[Events], Iterable[Row]]
    #: For a result that is updated, the number of leading columns that identify a row.
    key: int = 0

    def sources(self) -> list[str]:
        return [name for name in COLUMNS if f"{{{name}}}" in self.ksql]


def inputs(count: int) -> dict[str, list[str]]:
    """The lines of each topic: a key, a tab and JSON."""
    auctions, bids = io.StringIO(), io.StringIO()
    generate(count, auctions, bids)
    people = ({"id": 1000 + index, "dateTime": START_MS + index * 50 // EVENTS_PER_MS, "name": f"person {index}",
               "city": f"city {index % 10}", "state": STATES[index % len(STATES)]} for index in range(count // 50 + 1))
    # A last bid, much later, closes all windows but its own.
    last = {"auction": 1000, "bidder": 1000, "price": 1, "dateTime": START_MS + count // EVENTS_PER_MS + HOUR_MS // 2,
            "channel": "Apple", "url": "https://example.com/a/b", "extra": ""}
    return {"bid": [*bids.getvalue().splitlines(), f"1000\t{json.dumps(last)}"], "auction": auctions.getvalue().splitlines(),
            "person": [f"{person['id']}\t{json.dumps(person)}" for person in people]}


def grouped(bids: Iterable[Event], key: Callable[[Event], Any]) -> Iterable[tuple[Any, list[Event]]]:
    groups = collections.defaultdict(list)
    for bid in bids:
        groups[key(bid)].append(bid)
    return groups.items()


def local_sellers(events: Events) -> Iterator[Row]:
    people = {person["id"]: person for person in events["person"] if person["state"] in ("OR", "ID", "CA")}
    for auction in events["auction"]:
        if auction["category"] == 10 and (person := people.get(auction["seller"])):
            yield person["name"], person["city"], person["state"], auction["id"]


def hot_items(events: Events) -> Iterator[Row]:
    counts: collections.Counter[Row] = collections.Counter()
    for (auction, last), bids in grouped(events["bid"][:-1], lambda bid: (bid["auction"], bid["dateTime"] // ADVANCE_MS * ADVANCE_MS)):
        for start in range(last, last - WINDOW_MS, -ADVANCE_MS):
            counts[auction, start] += len(bids)
    return ((*window, count) for window, count in counts.items())


def sessions(events: Events) -> Iterator[Row]:
    for bidder, bids in grouped(events["bid"][:-1], lambda bid: bid["bidder"]):
        times = [bid["dateTime"] for bid in bids]
        starts = [0, *(index for index in range(1, len(times)) if times[index] - times[index - 1] > WINDOW_MS), len(times)]
        yield from ((bidder, end - start, times[start]) for start, end in zip(starts, starts[1:]))


def statistics(events: Events) -> Iterator[Row]:
    for auction, bids in grouped(events["bid"], lambda bid: bid["auction"]):
        prices = [bid["price"] for bid in bids]
        yield auction, len(prices), sum(price < 10_000 for price in prices), min(prices), max(prices), sum(prices)


def bids_with_auction(events: Events) -> Iterator[Row]:
    auctions = {auction["id"]: auction for auction in events["auction"] if auction["category"] == 10}
    for bid in events["bid"]:
        if auction := auctions.get(bid["auction"]):
            yield bid["bidder"], bid["price"], bid["channel"], bid["url"], auction["itemName"], auction["description"], auction["seller"]


def stateless(select: str, sink: str, row: Callable[[Event], Row], keep: Callable[[Event], bool] = lambda _: True, flink: str = "") -> Query:
    return Query(select, flink or select, sink, lambda events: map(row, filter(keep, events["bid"])))


def tumbling(events: Events) -> Iterator[Row]:
    for (auction, start), bids in grouped(events["bid"][:-1], lambda bid: (bid["auction"], bid["dateTime"] // WINDOW_MS * WINDOW_MS)):
        yield auction, start, max(bid["price"] for bid in bids)


START = "TIMESTAMPDIFF(SECOND, TIMESTAMP '1970-01-01 00:00:00', window_start) * CAST(1000 AS BIGINT)"
CHANNEL = "CASE WHEN {0}(channel) = 'apple' THEN '0' WHEN {0}(channel) = 'google' THEN '1' ELSE {1} END"
STATISTICS = "COUNT(*) AS b, SUM(CASE WHEN price < 10000 THEN 1 ELSE 0 END) AS c, MIN(price) AS d, MAX(price) AS e, SUM(price) AS f"
LOCAL = "a.category = 10 AND p.state IN ('OR', 'ID', 'CA')"
EXPANDED = "b.bidder, b.price, b.channel, b.url, a.`itemName`, a.description, a.seller"

QUERIES = {
    "q0": stateless("SELECT bidder, price, `dateTime`, extra FROM {bid}", "BIGINT BIGINT BIGINT STRING",
                    lambda bid: (bid["bidder"], bid["price"], bid["dateTime"], bid["extra"])),
    "q1": stateless("SELECT bidder, 0.908 * price AS price, `dateTime`, extra FROM {bid}", "BIGINT DECIMAL(23,3) BIGINT STRING",
                    lambda bid: (bid["bidder"], bid["price"] * 908 / 1000, bid["dateTime"], bid["extra"])),
    "q2": stateless("SELECT bidder, price FROM {bid} WHERE auction % 123 = 0", "BIGINT BIGINT",
                    lambda bid: (bid["bidder"], bid["price"]), lambda bid: bid["auction"] % 123 == 0),
    "q3": Query(f"SELECT a.seller, p.name, p.city, p.state, a.id FROM {{auction}} a JOIN {{person}} p {JOIN} ON a.seller = p.id WHERE {LOCAL}",
                f"SELECT p.name, p.city, p.state, a.id FROM {{auction}} a JOIN {{person}} p ON a.seller = p.id WHERE {LOCAL}",
                "STRING STRING STRING BIGINT", local_sellers),
    "q5": Query("SELECT auction, AS_VALUE(auction) AS a, WINDOWSTART AS b, COUNT(*) AS c FROM {bid} "
                "WINDOW HOPPING (SIZE 10 SECONDS, ADVANCE BY 2 SECONDS) GROUP BY auction EMIT FINAL",
                f"SELECT auction, {START}, COUNT(*) FROM HOP(TABLE {{bid}}, DESCRIPTOR(ts), INTERVAL '2' SECOND, INTERVAL '10' SECOND) "
                "GROUP BY auction, window_start, window_end", "BIGINT BIGINT BIGINT", hot_items),
    "q7": Query("SELECT auction, AS_VALUE(auction) AS a, WINDOWSTART AS b, MAX(price) AS c FROM {bid} "
                "WINDOW TUMBLING (SIZE 10 SECONDS) GROUP BY auction EMIT FINAL",
                f"SELECT auction, {START}, MAX(price) FROM TUMBLE(TABLE {{bid}}, DESCRIPTOR(ts), INTERVAL '10' SECOND) "
                "GROUP BY auction, window_start, window_end", "BIGINT BIGINT BIGINT", tumbling),
    "q11": Query("SELECT bidder, AS_VALUE(bidder) AS a, COUNT(*) AS b, WINDOWSTART AS c FROM {bid} "
                 "WINDOW SESSION (10 SECONDS) GROUP BY bidder EMIT FINAL",
                 "SELECT bidder, COUNT(*), MIN(`dateTime`) FROM {bid} GROUP BY bidder, SESSION(ts, INTERVAL '10' SECOND)",
                 "BIGINT BIGINT BIGINT", sessions),
    "q14": stateless("SELECT bidder, 0.908 * price AS price, LEN(extra) - LEN(REPLACE(extra, 'c', '')) AS cs FROM {bid} "
                     "WHERE 0.908 * price > 100000 AND 0.908 * price < 500000", "BIGINT DECIMAL(23,3) INT",
                     lambda bid: (bid["bidder"], bid["price"] * 908 / 1000, bid["extra"].count("c")),
                     lambda bid: 100_000_000 < bid["price"] * 908 < 500_000_000,
                     "SELECT bidder, 0.908 * price, CHAR_LENGTH(extra) - CHAR_LENGTH(REPLACE(extra, 'c', '')) FROM {bid} "
                     "WHERE 0.908 * price > 100000 AND 0.908 * price < 500000"),
    "q17": Query(f"SELECT auction, AS_VALUE(auction) AS a, {STATISTICS} FROM {{bid}} GROUP BY auction",
                 f"SELECT auction, {STATISTICS} FROM {{bid}} GROUP BY auction", "BIGINT BIGINT INT BIGINT BIGINT BIGINT", statistics, key=1),
    "q18": Query("SELECT bidder, auction, AS_VALUE(bidder) AS a, AS_VALUE(auction) AS b, LATEST_BY_OFFSET(price) AS c FROM {bid} "
                 "GROUP BY bidder, auction",
                 "SELECT bidder, auction, LAST_VALUE(price) FROM {bid} GROUP BY bidder, auction", "BIGINT BIGINT BIGINT",
                 lambda events: ((*key, bids[-1]["price"]) for key, bids in grouped(events["bid"], lambda bid: (bid["bidder"], bid["auction"]))),
                 key=2),
    "q20": Query(f"SELECT b.auction, {EXPANDED} FROM {{bid}} b JOIN {{auction}} a {JOIN} ON b.auction = a.id WHERE a.category = 10",
                 f"SELECT {EXPANDED} FROM {{bid}} b JOIN {{auction}} a ON b.auction = a.id WHERE a.category = 10",
                 "BIGINT BIGINT STRING STRING STRING STRING BIGINT", bids_with_auction),
    "q21": stateless("SELECT bidder, price, " + CHANNEL.format("LCASE", "REGEXP_EXTRACT('(&|[?])query=([^&]*)', url, 2)") + " AS id FROM {bid}",
                     "BIGINT BIGINT STRING",
                     lambda bid: (bid["bidder"], bid["price"],
                                  {"Apple": "0", "Google": "1"}.get(bid["channel"]) or re.findall("query=([^&]*)", bid["url"])[0]),
                     flink="SELECT bidder, price, " + CHANNEL.format("LOWER", "REGEXP_EXTRACT(url, '(&|[?])query=([^&]*)', 2)") + " FROM {bid}"),
    "q22": stateless("SELECT bidder, price, SPLIT(url, '/')[4] AS a, SPLIT(url, '/')[5] AS b FROM {bid}", "BIGINT BIGINT STRING STRING",
                     lambda bid: (bid["bidder"], bid["price"], *bid["url"].split("/")[3:5]),
                     flink="SELECT bidder, price, SPLIT_INDEX(url, '/', 3), SPLIT_INDEX(url, '/', 4) FROM {bid}"),
}
