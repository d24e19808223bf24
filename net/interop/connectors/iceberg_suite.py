"""The Iceberg sink, with a real catalog and object store. PyIceberg reads the tables."""

import datetime
import decimal
import functools
import random

from capturing import converters, failure
from lakes import Lake
from pipelines import contract, dead_letters, example, load, rig
from postgres_types import capture
from servers import Postgres
from support import klamm, write

from check import check, equal, main, true

lake, postgres = functools.cache(Lake), functools.cache(Postgres)
UPSERTS = {**converters(True), "iceberg.tables.upsert-mode-enabled": "true"}


def sink(name, partitioning="", topic=None):
    return {**example("iceberg"), **lake().keys, "topics": topic or name, "iceberg.tables": f"db.{name}",
            "iceberg.control.commit.interval-ms": 500, "iceberg.tables.default-partition-by": partitioning}


def source(name):
    return {**capture(postgres(), name), **converters(True), "table.include.list": f"public.{name}"}


def ids(name, condition="true"):
    return [row["id"] for row in lake().rows(f"db.{name}", condition)]


@check("json-with-new-fields-short", limit=900)
def appends():
    first = {"id": 1, "text": "ä😀", "nested": {"lists": [[1, None], [], None], "items": [{"a": 0.5}, None]}}
    rig().produce("events", [(1, first), (2, {"id": "two"}), (3, None), (4, 4)])
    with rig().connector("events", {**sink("events", "truncate(text,1)"), **lake().signed, **dead_letters("events")}):
        rig().reaches("events", lambda: lake().rows("db.events"), [first])
        rig().produce("events", [(5, {"id": 5, "flag": True})])
        rig().reaches("events", lambda: lake().rows("db.events"), [{**first, "flag": None}, {"id": 5, "text": None, "nested": None, "flag": True}])
    equal(sorted(letter["key"] for letter in rig().events("events-dead")), [2, 4], "the dead letters")
    equal(ids("events", "text = 'ä😀'"), [1], "a scan that prunes")
    with rig().connector("strict", sink("strict", topic="events")):
        true("offset" in failure(rig().worker.url, "strict"), "the trace does not name the record")


@check("a-table-is-mirrored-short", limit=300)
def mirror():
    postgres().sql("CREATE TABLE typed (id int PRIMARY KEY, price numeric(10,2), free numeric, day date, wall timestamp, seen timestamptz, "
                   "raw bytea, tags text[], ratio real); INSERT INTO typed SELECT g, -1.25, 0.125, '1969-12-31', '2024-02-29 01:02:03.000004', "
                   "'2024-02-29 01:00+01', '\\x00ff', '{a,NULL}', 0.5 FROM generate_series(1, 4) g")
    row = {"price": decimal.Decimal("-1.25"), "free": "0.125", "day": datetime.date(1969, 12, 31), "raw": b"\0\xff", "tags": ["a", None],
           "wall": datetime.datetime(2024, 2, 29, 1, 2, 3, 4), "seen": datetime.datetime(2024, 2, 29, tzinfo=datetime.timezone.utc), "ratio": 0.5}
    config = {**sink("typed", "bucket(id,2),price,month(day),day(seen),wall", "typed.public.typed"), **UPSERTS}
    with rig().connector("typed-source", source("typed")):
        with rig().connector("typed", config):
            rig().reaches("typed", lambda: lake().rows("db.typed"), [{"id": key, **row} for key in (1, 2, 3, 4)])
        postgres().sql("DELETE FROM typed WHERE id = 1; ALTER TABLE typed ALTER id TYPE bigint, ADD note text; "
                       "UPDATE typed SET price = 2, note = 'x' WHERE id = 2; UPDATE typed SET id = 5000000000 WHERE id = 3")
        with rig().connector("typed", config):
            expected = [{"id": 2, **row, "price": 2, "note": "x"}, {"id": 4, **row, "note": None}, {"id": 5_000_000_000, **row, "note": None}]
            rig().reaches("typed", lambda: lake().rows("db.typed"), expected)
    equal(ids("typed", "id = 5000000000 AND day = '1969-12-31' AND seen >= '2024-02-29T00:00:00+00:00'"), [5_000_000_000], "a scan that prunes")


@check("contract-short")
def model():
    contract("iceberg", f"{lake().proxy_url}/v1/lake")


@check("another-writer-and-an-expired-token", limit=300)
def compaction():
    config = {**sink("shared"), "iceberg.tables.cdc-field": "op", "iceberg.tables.default-id-columns": "id"}
    rig().refuses({**config, "iceberg.catalog.credential": "client:wrong"}, "401")
    rig().produce("shared", [(key, {"id": key, "op": "I"}) for key in range(4)])
    with rig().connector("shared", {**config, "iceberg.catalog.credential": "client:secret"}):
        rig().reaches("shared", lambda: ids("shared"), [0, 1, 2, 3])
        lake().catalog.load_table("db.shared").delete("id = 0")
        lake().tokens.append("another")
        rig().produce("shared", [(2, {"id": 2, "op": "D"}), (3, {"id": 3, "op": "U"})])
        rig().reaches("shared", lambda: lake().rows("db.shared"), [{"id": 1, "op": "I"}, {"id": 3, "op": "U"}])


@check("the-short-form", limit=300)
def short_form():
    schema = write("short.avsc", '{"type": "record", "name": "r", "fields": [{"name": "id", "type": "int"}]}')
    klamm("produce", "-b", rig().bootstrap, "short", "--schema", schema, text='{"id": 1}\n')
    catalog = write("catalog.properties", {key.removeprefix("iceberg.catalog."): value for key, value in lake().keys.items()})
    klamm("topic", "table", "short", "-b", rig().bootstrap, "--url", rig().worker.url, "--catalog", catalog, "--commit-seconds", "1")
    rig().reaches("short-table", lambda: lake().rows("kafka.short"), [{"id": 1}])


@check("crashes", limit=900)
def crashes():
    postgres().sql("CREATE TABLE busy (id int PRIMARY KEY, n int); INSERT INTO busy SELECT generate_series(1, 3000), -1")
    klamm("topic", "create", "-b", rig().bootstrap, "log", "-p", "4")
    choices, written = random.Random(1), []

    def step(number):
        postgres().sql(f"DELETE FROM busy WHERE id % 97 = {choices.randrange(97)}; INSERT INTO busy SELECT generate_series("
                       f"{choices.randrange(50)}, 3000, 50), {number} ON CONFLICT (id) DO UPDATE SET n = {number}")
        written.extend(range(100 * number, 100 * number + 100))
        rig().produce("log", [(key, {"id": key}) for key in written[-100:]])

    upserts = {**sink("busy", "bucket(n,2)", "busy.public.busy"), **UPSERTS}
    with rig().connector("busy-source", source("busy")), rig().connector("busy", upserts), rig().connector("log", {**sink("log"), "tasks.max": 2}):
        with load(step, pause=0.1):
            for _ in range(2):
                lake().lost_replies, start = 2, len(written) // 100 + 10
                rig().reaches("busy", lambda: bool(ids("busy", f"n > {start}") and ids("log", f"id > {100 * start}")))
                rig().crash()
        expected = [{"id": int(key), "n": int(number)} for key, number in postgres().sql("SELECT * FROM busy ORDER BY 1")]
        rig().reaches("busy", lambda: lake().rows("db.busy") == expected)
        rig().reaches("log", lambda: ids("log") == written)
    return f"{len(expected)} mirrored and {len(written)} appended rows"


if __name__ == "__main__":
    main("klamm connect", "")
