"""A deterministic generator of Nexmark's auctions and bids, which also computes what each query must return.

Of 50 events, one is a person, three are auctions and 46 are bids, at 10,000 events per second. Half of the bids go to a hot auction,
and the others to the last 100. No query reads persons, so they are not written.
"""

import collections
import dataclasses
import random
import string
import zlib
from typing import Iterable, TextIO

START_MS = 1_700_000_000_000
EVENTS_PER_MS = 10
WINDOW_MS, ADVANCE_MS, JOIN_MS = 10_000, 2_000, 5_000
CHANNELS = ("Google", "Facebook", "Baidu", "Apple")


@dataclasses.dataclass
class Digest:
    """Identifies a multiset of lines."""

    lines: int = 0
    checksum: int = 0

    def add(self, line: bytes) -> None:
        self.lines += 1
        self.checksum += zlib.crc32(line)


def digest(lines: Iterable[bytes]) -> Digest:
    result = Digest()
    for line in lines:
        result.add(line)
    return result


def generate(events: int, auctions: TextIO, bids: TextIO) -> tuple[dict[str, int], dict[str, Digest]]:
    """Writes lines of a key, a tab and JSON. Returns the number of input records and the expected output of each query."""
    rng = random.Random(1)
    text = "".join(rng.choices(string.ascii_lowercase, k=4096))
    items: list[tuple[int, int, int]] = []
    converted, joined = Digest(), Digest()
    per_slice: collections.Counter[tuple[int, int]] = collections.Counter()
    for event in range(events):
        time, bits = START_MS + event // EVENTS_PER_MS, rng.getrandbits(64)
        person, price, at = 1000 + (bits >> 8) % (event // 50 + 1), 100 + (bits >> 32) % 10**6, (bits >> 52) % 3500
        if 1 <= event % 50 <= 3:
            number, category = 1000 + len(items), 10 + bits % 5
            items.append((time, person, category))
            auctions.write(f'{number}\t{{"id":{number},"initialBid":{price},"reserve":{price * 2},"dateTime":{time},"expires":{time + JOIN_MS},'
                           f'"seller":{person},"category":{category},"itemName":"{text[at:at + 20]}","description":"{text[at + 20:at + 120]}",'
                           f'"extra":"{text[at + 120:at + 450]}"}}\n')
        elif event % 50 > 3:
            index = (len(items) - 1) // 100 * 100 if bits & 1 else max(0, len(items) - 1 - (bits >> 1) % 100)
            head = f'{1000 + index}\t{{"auction":{1000 + index},"bidder":{person},"price":'
            tail = (f',"dateTime":{time},"channel":"{CHANNELS[at % 4]}","url":"https://example.com/{text[at:at + 15]}/item.htm?query=1",'
                    f'"extra":"{text[at + 15:at + 83]}"}}\n')
            bids.write(f"{head}{price}{tail}")
            converted.add(f"{head}{price * 908 // 1000}{tail}".encode())
            per_slice[index, time // ADVANCE_MS * ADVANCE_MS] += 1
            opened, seller, category = items[index]
            if category == 10 and time - opened <= JOIN_MS:
                joined.add(f'{1000 + index}\t{{"bidder":{person},"price":{price},"seller":{seller},"category":10}}\n'.encode())
    counts: collections.Counter[tuple[int, int]] = collections.Counter()
    for (index, start), count in per_slice.items():
        for window in range(start, start - WINDOW_MS, -ADVANCE_MS):
            counts[index, window] += count
    counted = digest(f"{1000 + index}@{window}\t{count}\n".encode() for (index, window), count in counts.items())
    records = {"stateless": converted.lines, "aggregation": converted.lines, "join": converted.lines + len(items)}
    return records, {"stateless": converted, "aggregation": counted, "join": joined}
