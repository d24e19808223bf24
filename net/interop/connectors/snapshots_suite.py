"""Incremental snapshots, capture across a failover, and MariaDB's own binlog, with real servers."""

import functools
import itertools
import json
import random
import subprocess

import mysql_types
import postgres_types
from connectors import until
from pipelines import PLAIN, load, rig
from servers import HOST, Mariadb, Mysql, Postgres

from check import check, equal, main, true

BINLOG = ("--log-bin=binlog", "--binlog-format=ROW", "--log-slave-updates")
SERVERS = {"postgres": Postgres, "mysql": Mysql, "positions": lambda: Mysql("--gtid-mode=OFF"), "mariadb": functools.partial(Mariadb, *BINLOG)}
PROGRESS = "klamm_incremental_snapshot"
server_ids = itertools.count(100)


@functools.cache
def server(kind):
    return SERVERS[kind]()


def config(database, name):
    if isinstance(database, Postgres):
        keys = postgres_types.capture(database, name)
    else:
        keys = {**mysql_types.capture(database, rig().bootstrap, name, next(server_ids)), "include.schema.changes": "false"}
    if isinstance(database, Mariadb):
        keys["connector.class"] = "io.debezium.connector.mariadb.MariaDbConnector"
    return {**keys, **PLAIN, "table.include.list": f"{name}.t", "retriable.restart.connector.wait.ms": 300}


def create(database, name, columns, rows):
    database.sql(f"CREATE SCHEMA {name}; CREATE TABLE {name}.signals (id varchar(42) PRIMARY KEY, type varchar(32), data varchar(2048)); "
                 f"CREATE TABLE {name}.t ({columns}); INSERT INTO {name}.t VALUES {', '.join(rows)}")
    return {**config(database, name), "snapshot.mode": "no_data", "signal.data.collection": f"{name}.signals"}


def signal(database, name, **data):
    rig().reaches(name, lambda: bool(rig().offset(name)))
    data = json.dumps({"data-collections": [f"{name}.t"], **{key.replace("_", "-"): value for key, value in data.items()}})
    database.sql(f"INSERT INTO {name}.signals VALUES ('{next(server_ids)}', 'execute-snapshot', '{data}')")


def changes(name):
    return [{**event["value"], **event["key"]} for event in rig().events(f"{name}.{name}.t") if event["value"]]


def await_copy(database, name):
    def copy():
        return {(key, row["n"]) for key, row in {change["id"]: change["after"] for change in changes(name)}.items() if row}

    rows = {(int(key), int(number)) for key, number in database.sql(f"SELECT id, n FROM {name}.t")}
    rig().reaches(name, lambda: sorted(copy() ^ rows)[:5], [])


def under_load(kind):
    database, name, choices = server(kind), f"{kind}_load", random.Random(1)
    keys = create(database, name, "id int PRIMARY KEY, n int", (f"({key}, 0)" for key in range(6_000)))

    def step(number):
        database.sql(f"UPDATE {name}.t SET n = n + 1 WHERE id % 200 = {choices.randrange(50)}; "
                     f"DELETE FROM {name}.t WHERE id = {choices.randrange(6_000)}; " + f"ALTER TABLE {name}.t ADD more int" * (number == 5))

    with rig().connector(name, {**keys, "incremental.snapshot.chunk.size": 7}):
        signal(database, name)
        with load(step, pause=0.05):
            until(lambda: '"after":["' in rig().offset(name).get(PROGRESS, ""), "it has read a chunk")
            rig().crash()
            until(lambda: '"after"' not in (rig().offset(name) or {PROGRESS: '"after"'}).get(PROGRESS, ""), "the next worker completes it", pause=1)
        await_copy(database, name)
    reads, last = [change["id"] for change in changes(name) if change["source"]["snapshot"] == "incremental"], {}
    true(reads == sorted(set(reads)) and len(reads) > 4_000, "a row was read twice")
    for change in (change for change in changes(name) if change["after"]):
        number = change["after"]["n"]
        true(change["id"] not in last or number == last[change["id"]] + (change["op"] == "u"), f"{change} is out of order")
        last[change["id"]] = number


def odd_keys(kind):
    database, name = server(kind), f"{kind}_keys"
    kinds = ("text", "bytea") if kind == "postgres" else ("enum('z', 'a')", "varbinary(9)")
    rows = list(itertools.product(["'z'", "'a'"], ["'it''s'", "'Ä\\\\'", "'b'"], ["0.1", "-1e20"], ["'ÿ'", "''"]))
    keys = create(database, name, f"id int, a {kinds[0]}, b varchar(9), c float(20), d {kinds[1]}, PRIMARY KEY (a, b, c, d)",
                  (f"({key}, {', '.join(row)})" for key, row in enumerate(rows)))
    topic = {"signal.enabled.channels": "source,kafka", "signal.kafka.bootstrap.servers": rig().bootstrap, "incremental.snapshot.chunk.size": 1}
    request = {"type": "execute-snapshot", "data": {"data-collections": [".*"], "additional-condition": "id > 1"}}
    with rig().connector(name, {**keys, **topic}):
        signal(database, name, surrogate_key="missing")
        rig().produce(f"{name}-signal", [("another", request), (name, "not json"), (name, request)])
        rig().reaches(name, lambda: sorted(change["after"]["id"] for change in changes(name)), list(range(2, len(rows))))
        rig().reaches(name, lambda: "It has no column missing" in rig().worker.log())


def failover(kind):
    name = f"{kind}_failover"
    with SERVERS[kind]() as first, (Postgres() if kind == "postgres" else SERVERS[kind]("--server-id=2")) as second:
        if kind != "postgres":
            reset = "RESET MASTER" if kind == "mariadb" else "RESET BINARY LOGS AND GTIDS"
            follow = f"CHANGE MASTER TO MASTER_HOST='{HOST}', MASTER_PORT={first.port}, MASTER_USER='admin', MASTER_PASSWORD='secret'"
            mysql = follow.replace("MASTER ", "REPLICATION SOURCE ").replace("MASTER", "SOURCE") + ", SOURCE_AUTO_POSITION=1, SOURCE_SSL=1"
            first.sql(f"{reset}; FLUSH LOGS; FLUSH LOGS")
            second.sql(f"{reset}; SET GLOBAL read_only = 1; {follow if kind == 'mariadb' else mysql}; START REPLICA")
        keys = create(first, name, "id int PRIMARY KEY, n int", ["(1, 0)"])
        with rig().connector(name, {**keys, "database.hostname": f"{HOST},{HOST}:{second.port}", "snapshot.mode": "initial"}):
            await_copy(first, name)
            first.sql(f"UPDATE {name}.t SET n = 1")
            await_copy(first, name)
            if kind == "postgres":
                # The copy has the slot, as a standby has with slot.failover.
                first.kill()
                second.kill()
                subprocess.run(["cp", "-aT", first.data, f"{second.data}2"], check=True)
                second.command[2] += "2"
                second.start()
            else:
                until(lambda: [name] in second.sql("SHOW SCHEMAS") and second.sql(f"SELECT n FROM {name}.t") == [["1"]], "it is replicated")
                first.kill()
                second.sql("STOP REPLICA; SET GLOBAL read_only = 0")
            second.sql(f"UPDATE {name}.t SET n = 2")
            signal(second, name)
            rig().reaches(name, lambda: [(change["op"], change["after"]["n"]) for change in changes(name)], [("r", 0), ("u", 1), ("u", 2), ("r", 2)])


for each in SERVERS:
    check(f"{each}-under-load", limit=600)(functools.partial(under_load, each))
    if each != "positions":
        check(f"{each}-odd-keys" + "-short" * (each == "postgres"), limit=300)(functools.partial(odd_keys, each))
        check(f"{each}-failover", limit=300)(functools.partial(failover, each))


@check("postgres-unchanged-large-values", limit=300)
def toast():
    database = server("postgres")
    keys = create(database, "toast", "id int PRIMARY KEY, n int, body text", (f"({key}, 0, repeat('x', 300000))" for key in range(20)))
    updates = "UPDATE toast.t SET n = n + 1; SELECT pg_sleep(0.01);" * 20
    with rig().connector("toast", keys), load(lambda _: database.sql(updates)):
        signal(database, "toast")
        rig().reaches("toast", lambda: [len(change["after"]["body"]) for change in changes("toast") if change["op"] == "r"], [300_000] * 20)


@check("mariadb-types-and-statements", limit=300)
def mariadb():
    database = server("mariadb")
    addresses = ["::", "::1", "::1.2.3.4", "::ffff:1.2.3.4", "1:0:2:3:4:5:6:0", "2001:db8::"]
    rows = [f"({key}, '123e4567-e89b-{key + 1}2d3-a456-426614174000', '{text}', '10.0.0.0', '{{\"a\":  1}}')" for key, text in enumerate(addresses)]
    columns = "id int PRIMARY KEY, u UUID, six INET6, four INET4, j JSON"
    with rig().connector("maria", {**create(database, "maria", columns, rows), "snapshot.mode": "initial"}):
        rig().reaches("maria", lambda: len(changes("maria")), 6)
        database.sql(f"USE maria; CREATE SEQUENCE s; DO NEXTVAL(s); CREATE OR REPLACE TABLE t (x int, {columns}); FLUSH LOGS; "
                     "ALTER TABLE IF EXISTS t DROP COLUMN IF EXISTS x, DROP IF EXISTS y, ADD COLUMN IF NOT EXISTS j int; "
                     f"INSERT INTO t VALUES {', '.join(rows)}")
        rig().reaches("maria", lambda: [change["after"] for change in changes("maria")[6:]], [change["after"] for change in changes("maria")[:6]])
        source = changes("maria")[-1]["source"]
        equal([source["connector"], source["gtid"]], ["mariadb", *database.sql("SELECT @@gtid_binlog_pos")[0]], "the source")


if __name__ == "__main__":
    main("klamm connect", "")
