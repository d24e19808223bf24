"""Change data capture from a real MySQL server. Each check captures a database of its own, which has the name of its connector."""

import contextlib
import functools
import itertools
import subprocess

from capturing import converters, events, failure
from connectors import owners, properties, put, until
from mysql_types import COLUMNS, capture, rows
from servers import Certificates, Mysql
from support import SECONDS_MAX, Platform, Server, klamm, request, write

from check import check, equal, main, true

certificates = functools.cache(Certificates)
platform = functools.cache(Platform)
server_ids = itertools.count(100)


@functools.cache
def server():
    return Mysql(tls=certificates())


def start_worker(group):
    settings = {**properties(platform().bootstrap, group, exactly_once=True), "offset.storage.partitions": 1, "status.storage.partitions": 1,
                "scheduled.rebalance.max.delay.ms": 0, "session.timeout.ms": 6_000}
    return Server("connect", "serve", "--config", write(f"{group}.properties", settings))


@functools.cache
def worker():
    return start_worker("binlog")


def config(name, **keys):
    """Underscores in the names of `keys` stand for dots."""
    return {**capture(server(), platform().bootstrap, name, next(server_ids)), **converters(schemas=False), "database.include.list": name,
            "include.schema.changes": "false", "retriable.restart.connector.wait.ms": 300,
            **{key.replace("_", "."): value for key, value in keys.items()}}


@contextlib.contextmanager
def connector(name, keys=None):
    put(worker().url, name, keys or config(name))
    try:
        yield
    finally:
        request("DELETE", f"{worker().url}/connectors/{name}")


def series(count):
    return f"(WITH RECURSIVE s(id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM s WHERE id < {count}) SELECT id FROM s) s"


def items(name, count=1):
    server().sql(f"CREATE DATABASE {name}; CREATE TABLE {name}.items (id INT PRIMARY KEY, n INT); SET cte_max_recursion_depth = {count}; "
                 f"INSERT INTO {name}.items SELECT id, 0 FROM {series(count)}")


def changes(name, count, table="items", url=None):
    """Waits for `count` records, and returns all."""
    topic = f"{name}.{name}.{table}"
    until(lambda: owners(url or worker().url, name) and len(events(platform().bootstrap, topic)) >= count, f"{topic} has {count} records", pause=0.3)
    return events(platform().bootstrap, topic)


def summary(records):
    return [record["value"] and (record["value"]["op"], record["key"]["id"]) for record in records]


def offset(name):
    found = request("GET", f"{worker().url}/connectors/{name}/offsets", status=200).json()["offsets"]
    return found[0]["offset"] if found else {}


@contextlib.contextmanager
def stopped(name):
    request("PUT", f"{worker().url}/connectors/{name}/stop", status=204)
    until(lambda: not request("GET", f"{worker().url}/connectors/{name}/status").json()["tasks"], "the task has stopped")
    yield
    request("PUT", f"{worker().url}/connectors/{name}/resume", status=202)


def fails(name, *reasons):
    trace = failure(worker().url, name)
    true(all(reason in trace for reason in reasons), f"{reasons!r} is not in {trace!r}")


def repair(name, **keys):
    with stopped(name):
        put(worker().url, name, config(name, **keys))


def refuses(keys, *reasons):
    body = {key: str(value) for key, value in keys.items()}
    message = request("PUT", f"{worker().url}/connectors/refused/config", body, status=400).json()["message"]
    true(all(reason in message for reason in reasons), f"{reasons!r} is not in {message!r}")


def purge():
    server().sql("FLUSH BINARY LOGS")
    newest = server().sql("SHOW BINARY LOG STATUS")[0][0]
    # The server keeps a file for as long as it has not noticed that a replica is gone.
    until(lambda: len(server().sql(f"PURGE BINARY LOGS TO '{newest}'; SHOW BINARY LOGS")) == 1, "the binlog is purged", pause=1)


@check("snapshot-and-changes", limit=300)
def snapshot_and_changes():
    items("shop", 2)
    keys = config("shop", database_server_name="shop", database_history_kafka_topic="shop-history", include_schema_changes="true")
    del keys["topic.prefix"], keys["schema.history.internal.kafka.topic"]
    with connector("shop", keys):
        equal([it["value"]["source"]["snapshot"] for it in changes("shop", 2)], ["first", "last"], "the marks of the snapshot")
        alter = "ALTER TABLE items ADD price DECIMAL(5,2) AFTER id"
        server().sql(f"UPDATE items SET n = 5 WHERE id = 1; UPDATE items SET id = 3 WHERE id = 2; {alter}; INSERT INTO items VALUES (4, 1.5, NULL)", "shop")
        records = changes("shop", 7)
        equal(summary(records[2:]), [("u", 1), ("d", 2), None, ("c", 3), ("c", 4)], "the events")
        equal(records[6]["value"]["after"], {"id": 4, "price": "AJY=", "n": None}, "the row")
        equal(events(platform().bootstrap, "shop")[-1]["value"]["ddl"], alter, "the schema change event")
        true("has been renamed to schema.history.internal.kafka.topic" in worker().log(), "no warning about the old key")


@check("snapshot-and-binlog-give-equal-values", limit=180)
def equal_values():
    server().sql(f"CREATE DATABASE types; USE types; CREATE TABLE items (id INT PRIMARY KEY, exact FLOAT DEFAULT 1.2345678, {COLUMNS}); "
                 f"CREATE TABLE source (id INT PRIMARY KEY, {COLUMNS}); {rows('source', 1)} ALTER TABLE source ADD exact FLOAT DEFAULT 1.2345678 AFTER id; "
                 "INSERT INTO items SELECT * FROM source")
    # As in Debezium, their text differs in spaces or in trailing zeros.
    differing = server().sql("SHOW COLUMNS FROM types.items WHERE Type = 'json' OR Type LIKE 'timestamp(%'")
    excluded = ",".join(rf"types\.items\.{row[0]}" for row in differing)
    with connector("types", config("types", column_exclude_list=excluded, tombstones_on_delete="false")):
        changes("types", 3)
        server().sql("DELETE FROM types.items")
        values = [record["value"] for record in changes("types", 6)]
        equal([value["before"] for value in values[3:]], [value["after"] for value in values[:3]], "the rows")
        equal(values[0]["after"]["exact"], 1.2345678, "a FLOAT")


@check("hostile-names", limit=180)
def hostile_names():
    name, value = "a`\"'; DROP TABLE x; ../ä☃\\", "'; --\"\\\n\0../ä☃😀"
    quoted = "`" + name.replace("`", "``") + "`"
    table, text = f"{quoted}.{quoted}", f"_utf8mb4 x'{value.encode().hex()}'"
    server().sql(f"CREATE DATABASE {quoted}; CREATE TABLE {table} ({quoted} VARCHAR(99) PRIMARY KEY); INSERT INTO {table} VALUES ({text})")
    topic = "odd" + ".a_____DROP_TABLE_x__..____" * 2
    with connector("odd", config("odd", database_include_list="a`.*")):
        until(lambda: owners(worker().url, "odd") and events(platform().bootstrap, topic), "the snapshot is delivered", pause=0.3)
        server().sql(f"ALTER TABLE {table} /* ` */ ADD `b, DROP c` INT COMMENT '`'; UPDATE {table} SET `b, DROP c` = 1")
        until(lambda: owners(worker().url, "odd") and len(events(platform().bootstrap, topic)) == 2, "the update is delivered", pause=0.3)
        found = [record["value"]["after"] for record in events(platform().bootstrap, topic)]
        equal(found, [{name: value}, {name: value, "b, DROP c": 1}], "the rows")


STATEMENTS = [
    "ALTER TABLE items ADD a INT DEFAULT 1 FIRST, ADD b INT DEFAULT 2",
    "ALTER TABLE items CHANGE a b INT DEFAULT 3, CHANGE b a INT DEFAULT 4",
    "ALTER TABLE items MODIFY a INT DEFAULT 5 AFTER id, DROP n",
    "ALTER TABLE items ADD b VARCHAR(9) CHARACTER SET latin1 DEFAULT 'é', DROP b, ADD INDEX ((a + 1))",
    "ALTER TABLE items CONVERT TO CHARACTER SET utf16",
    "SET sql_mode = 'ANSI_QUOTES'; ALTER TABLE \"items\" /*!99999 DROP b, */ /*!80000 ADD \"c\" ENUM('x', 'y') DEFAULT 'y' */",
    "SET NAMES latin1; ALTER TABLE items ADD `ä` INT DEFAULT 6, ADD v INT AS (a * 2)",
    "CREATE TABLE _ghost LIKE items; ALTER TABLE _ghost DROP v, RENAME COLUMN c TO d; RENAME TABLE items TO _old, _ghost TO items",
    "ALTER TABLE items PARTITION BY HASH (id) PARTITIONS 2",
    "DROP TABLE items; CREATE TABLE items (id INT PRIMARY KEY, e INT DEFAULT 7) SELECT 1 AS id, 'z' AS f FROM DUAL WHERE FALSE; ALTER TABLE items ALTER f SET DEFAULT 'f'",
]


def alter_and_insert(name):
    """Returns each inserted row as the server has it at that time."""
    expected = []
    for number, statement in enumerate(STATEMENTS, start=2):
        server().sql(statement, name)
        columns = [row[0] for row in server().sql("SHOW COLUMNS FROM items", name)]
        values = server().sql(f"INSERT INTO items (id) VALUES ({number}); SELECT * FROM items WHERE id = {number}", name)[0]
        expected.append(list(zip(columns, values)))
    return expected


@check("ddl-while-running-and-while-stopped", limit=300)
def ddl():
    for name, is_stopped, metadata in (("running", False, "FULL"), ("later", True, "MINIMAL")):
        items(name)
        server().sql(f"SET GLOBAL binlog_row_metadata = {metadata}")
        with connector(name, config(name, table_include_list=f"{name}.items", database_include_list="")):
            changes(name, 1)
            with stopped(name) if is_stopped else contextlib.nullcontext():
                expected = alter_and_insert(name)
            found = [record["value"]["after"] for record in changes(name, 1 + len(expected))[1:]]
            equal([[(column, "NULL" if value is None else str(value)) for column, value in row.items()] for row in found], expected, name)


@check("other-transactions", limit=180)
def other_transactions():
    items("kinds")
    with connector("kinds"):
        changes("kinds", 1)
        server().sql("SET binlog_transaction_compression = ON; INSERT INTO items VALUES (2, 0), (3, 0); SET binlog_transaction_compression = OFF; "
                     "XA START 'a'; INSERT INTO items VALUES (4, 0); XA END 'a'; XA PREPARE 'a'; XA COMMIT 'a'; "
                     "XA START 'b'; INSERT INTO items VALUES (5, 0); XA END 'b'; XA COMMIT 'b' ONE PHASE; "
                     "BEGIN; INSERT INTO items VALUES (6, 0); SAVEPOINT s; INSERT INTO items VALUES (0, 0); ROLLBACK TO s; COMMIT; "
                     "CREATE TABLE copy AS SELECT * FROM items; SET gtid_next = 'AUTOMATIC:tagged'; INSERT INTO items VALUES (7, 0)", "kinds")
        changes("kinds", 7)
        with stopped("kinds"):
            server().sql("INSERT INTO kinds.items VALUES (8, 0)")
        equal([record["key"]["id"] for record in changes("kinds", 8)], list(range(1, 9)), "the keys")
        equal(len(changes("kinds", 6, "copy")), 6, "the rows of CREATE TABLE ... SELECT")


@check("changes-that-cannot-be-delivered", limit=300)
def undeliverable():
    cases = {
        "statement": ("SET binlog_format = STATEMENT; UPDATE items SET n = 1", "statement.items", "binlog_format=ROW"),
        "minimal": ("SET binlog_row_image = MINIMAL; UPDATE items SET n = 1", "minimal.items", "binlog_row_image=FULL"),
        "charset": ("ALTER TABLE items ADD t TEXT CHARSET hp8; UPDATE items SET n = 1", "column t of table charset.items", "hp8"),
        "huge": ("ALTER TABLE items MODIFY n BIGINT UNSIGNED; UPDATE items SET n = ~0", "column n of table huge.items", "precise"),
        "unlogged": ("SET sql_log_bin = 0; ALTER TABLE items ADD a INT FIRST; SET sql_log_bin = 1; UPDATE items SET n = 1", "unlogged.items", "recovery"),
    }
    for name, (statements, *reasons) in cases.items():
        items(name)
        with connector(name, config(name, event_converting_failure_handling_mode="fail")):
            changes(name, 1)
            server().sql(f"INSERT INTO items VALUES (2, 0); {statements}", name)
            fails(name, *reasons)
            equal(summary(events(platform().bootstrap, f"{name}.{name}.items")), [("r", 1), ("c", 2)], "the events before the failure")
            if name == "unlogged":
                klamm("topic", "delete", "-b", platform().bootstrap, f"history-{name}")
                repair(name, snapshot_mode="recovery")
                equal(changes(name, 4)[3]["value"]["after"], {"a": None, "id": 2, "n": 1}, "the row after the recovery")


@check("failure-handling-modes", limit=180)
def failure_modes():
    skipping = {"event_converting_failure_handling_mode": "fail", "event_processing_failure_handling_mode": "skip"}
    expected = [{"id": 2, "n": -1, "b": False}, {"id": 3, "n": 0, "b": True}, {"id": 4, "n": 0, "b": False}]
    for name, keys, first in (("replaced", {}, 0), ("skipped", skipping, 2)):
        items(name)
        with connector(name, config(name, **keys)):
            changes(name, 1)
            server().sql("ALTER TABLE items MODIFY n BIGINT UNSIGNED, ADD b BOOL; INSERT INTO items VALUES (2, ~0, 0), (3, 0, 2), (4, 0, 0)", name)
            equal([it["value"]["after"] for it in changes(name, 4 - first)[1:]], expected[first:], "the rows")
            true(all(f"column {column} of table {name}.items" in worker().log() for column in "nb"), "one is not logged")


@check("only-a-present-unique-index-gives-the-key", limit=180)
def unique_indexes():
    steps = [("CREATE TABLE t (a INT NOT NULL, b INT NOT NULL, KEY (a, b), UNIQUE (a), CONSTRAINT named UNIQUE (b))", ["a"]),
             ("DROP INDEX a ON t", ["a"]), ("ALTER TABLE t DROP KEY a_2, RENAME INDEX named TO other", ["b"]),
             ("ALTER TABLE t ADD PRIMARY KEY (a)", ["a"]), ("ALTER TABLE t DROP PRIMARY KEY", ["b"]),
             ("ALTER TABLE t DROP CONSTRAINT OTHER", []), ("CREATE UNIQUE INDEX i USING BTREE ON t (b, a)", ["b", "a"]), ("DROP INDEX i ON t", [])]
    items("indexed")
    with connector("indexed", config("indexed", database_initial_statements="DO ';;'; CREATE DATABASE IF NOT EXISTS greeted")):
        changes("indexed", 1)
        server().sql("".join(f"{statement}; INSERT INTO t VALUES ({at}, {at});" for at, (statement, _) in enumerate(steps)), "indexed")
        equal([list(it["key"] or {}) for it in changes("indexed", len(steps), "t")], [key for _, key in steps], "the keys")
    equal(server().sql("SHOW DATABASES LIKE 'greeted'"), [["greeted"]], "the effect of the initial statements")


def purged_binlog(name):
    items(name)
    with connector(name):
        changes(name, 1)
        server().sql("FLUSH BINARY LOGS; CREATE DATABASE IF NOT EXISTS other")
        newest = server().sql("SHOW BINARY LOG STATUS")[0]
        until(lambda: [offset(name).get(key) for key in ("file", "pos")] == [newest[0], int(newest[1])], "the idle offset advances", pause=0.3)
        with stopped(name):
            server().sql(f"INSERT INTO {name}.items VALUES (2, 0)")
            purge()
        fails(name, "has purged")
        repair(name, snapshot_mode="when_needed")
        equal(summary(changes(name, 3)), [("r", 1), ("r", 1), ("r", 2)], "the events")


@check("purged-binlog", limit=300)
def purged():
    purged_binlog("purged")


@check("validation-names-the-fix", limit=180)
def validation():
    items("rights")
    server().sql("CREATE USER reader IDENTIFIED BY 'secret'")
    keys = config("rights", database_user="reader")
    refuses({**keys, "database.password": "wrong"}, "Access denied")
    refuses(keys, "GRANT REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO `reader`@`%`")
    server().sql("GRANT REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO reader; SET GLOBAL binlog_row_image = MINIMAL")
    try:
        refuses({**keys, "database.server.id": 1}, "SET PERSIST binlog_row_image = 'FULL'", "server_id")
    finally:
        server().sql("SET GLOBAL binlog_row_image = FULL")
    refuses(keys, "GRANT SELECT", "GRANT RELOAD")
    refuses({**keys, "gtid.source.includes": "a"}, "gtid.source.includes is not supported")
    # Without RELOAD, the snapshot locks the tables.
    server().sql("GRANT SELECT, LOCK TABLES ON rights.* TO reader")
    for count, mode in enumerate(("minimal", "extended", "none"), start=1):
        with connector("rights", {**keys, "snapshot.locking.mode": mode, "snapshot.mode": "always"}):
            changes("rights", 2 * count - 1)
            server().sql(f"UPDATE rights.items SET n = {count}")
            equal(summary(changes("rights", 2 * count)), [("r", 1), ("u", 1)] * count, mode)


@check("tls-and-caching-sha2-password", limit=180)
def tls():
    items("secure")
    server().sql("CREATE USER encrypted IDENTIFIED WITH caching_sha2_password BY 'secret' REQUIRE SSL; GRANT ALL ON *.* TO encrypted")
    keys = config("secure", database_user="encrypted", database_ssl_mode="verify_identity", database_ssl_truststore=certificates().ca)
    refuses({**keys, "database.ssl.mode": "disabled"}, "Access denied")
    refuses({**keys, "database.ssl.truststore": Certificates().ca}, "certificate")
    for count, variant in enumerate((keys, config("secure", database_ssl_mode="disabled")), start=2):
        # An empty cache makes the server ask for the password itself.
        server().sql("FLUSH PRIVILEGES")
        with connector("secure", variant):
            changes("secure", count - 1)
            server().sql(f"INSERT INTO secure.items VALUES ({count}, 0)")
            equal(summary(changes("secure", count))[-1], ("c", count), "the insert")


def peak_mib(process):
    with open(f"/proc/{process.pid}/status", encoding="ascii") as status:
        return next(int(line.split()[1]) for line in status if line.startswith("VmHWM")) // 1024


@check("a-large-table-and-transaction-are-streamed", limit=600)
def large():
    fill = f"SET cte_max_recursion_depth = 3000; INSERT INTO large.items (filler) SELECT REPEAT('x', 100000) FROM {series(3000)}"
    server().sql(f"CREATE DATABASE large; CREATE TABLE large.items (id SERIAL, filler LONGTEXT); {fill}")
    with start_worker("large") as own:
        put(own.url, "large", config("large", **{"column.truncate.to.1.chars": r"large\.items\.filler"}))
        changes("large", 3000, url=own.url)
        server().sql(fill)
        equal(len(changes("large", 6000, url=own.url)), 6000, "the records")
        peak = peak_mib(own.process)
    server().sql("DROP DATABASE large")
    true(peak < 150, f"the worker has taken {peak} MiB for a table and a transaction of 286 MiB each")
    return f"{peak} MiB"


def kills(name):
    """Every update adds 1, so a lost or repeated event leaves a gap between the images of a row."""
    items(name, 200)
    rounds = "".join(f"UPDATE items SET n = n + 1 WHERE id % 20 = {at % 20}; DO SLEEP(0.02);"
                     + (f"ALTER TABLE items ADD c{at} INT FIRST; ALTER TABLE items DROP c{at};" if at % 50 == 25 else "") for at in range(100))
    own = start_worker(name)
    for victim in ("none", "worker", "server", "worker"):
        with subprocess.Popen(server().client(name), stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, text=True) as load:
            load.stdin.write(rounds.replace(" c", f" {victim}"))
            load.stdin.close()
            if victim == "none":
                put(own.url, name, config(name))
            changes(name, max(200, len(events(platform().bootstrap, f"{name}.{name}.items")) + 1), url=own.url)
            if victim == "server":
                server().restart()
            elif victim == "worker":
                own.kill()
                own = start_worker(name)
            load.wait(SECONDS_MAX)
    server().sql("UPDATE items SET n = n + 1; INSERT INTO items (id, n) VALUES (0, 0)", name)
    until(lambda: changes(name, 1, url=own.url)[-1]["key"] == {"id": 0}, "the last row is delivered", pause=1)
    copy = {}
    for value in (record["value"] for record in changes(name, 1, url=own.url)):
        if value["op"] == "u":
            equal(value["before"]["n"], copy[value["after"]["id"]], f"the image before {value}")
        copy[value["after"]["id"]] = value["after"]["n"]
    own.kill()
    equal(copy, {int(key): int(n) for key, n in server().sql("SELECT id, n FROM items", name)}, "the table")


@check("kills-with-gtids", limit=600)
def kills_with_gtids():
    kills("killed")


@check("without-gtids", limit=900)
def without_gtids():
    server().command.append("--gtid-mode=OFF")
    server().restart()
    kills("anonymous")
    purged_binlog("positions")


if __name__ == "__main__":
    main("klamm connect", "")
