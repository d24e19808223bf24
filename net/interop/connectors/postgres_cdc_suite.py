"""Change data capture from a real PostgreSQL server."""

import contextlib
import functools
import os
import re
import signal
import subprocess

from capturing import converters, events, failure
from connectors import owners, properties, put, until
from postgres_types import capture
from servers import Certificates, Postgres
from support import PROGRAM, SECONDS_MAX, Platform, Server, request, write

from check import Skip, check, equal, main, true

certificates = functools.cache(Certificates)
platform = functools.cache(Platform)


@functools.cache
def server():
    return Postgres({"max_replication_slots": 20, "max_wal_senders": 20}, tls=certificates())


def start_worker(group, exactly_once=True, flush_ms=100):
    settings = {**properties(platform().bootstrap, group, exactly_once), "offset.flush.interval.ms": flush_ms,
                "offset.storage.partitions": 1, "status.storage.partitions": 1, "scheduled.rebalance.max.delay.ms": 0,
                "session.timeout.ms": 6_000}
    return Server("connect", "serve", "--config", write(f"{group}.properties", settings))


@functools.cache
def worker():
    return start_worker("cdc")


def config(name, **keys):
    """Captures the schema `name`. Underscores in the names of `keys` stand for dots."""
    return {**capture(server(), name), **converters(schemas=False), "schema.include.list": name, "status.update.interval.ms": 100,
            "retriable.restart.connector.wait.ms": 300, **{key.replace("_", "."): value for key, value in keys.items()}}


def items(name, rows=1):
    server().sql(f"CREATE SCHEMA {name}; CREATE TABLE {name}.items (id int PRIMARY KEY, n int); "
                 f"INSERT INTO {name}.items SELECT id, 0 FROM generate_series(1, {rows}) id")


def changes(name, count, table="items", pause=0.1):
    """Waits for `count` records, and returns all."""
    topic = f"{name}.{name}.{table}"
    until(lambda: len(events(platform().bootstrap, topic)) >= count, f"{topic} has {count} records", pause=pause)
    return events(platform().bootstrap, topic)


def summary(records):
    return [record["value"] and (record["value"]["op"], record["key"]["id"]) for record in records]


def slot(name, column):
    return server().sql(f"SELECT {column} FROM pg_replication_slots WHERE slot_name = '{name}'")[0][0]


def offset(url, name):
    found = request("GET", f"{url}/connectors/{name}/offsets", status=200).json()["offsets"]
    return found[0]["offset"] if found else {}


def await_streaming(name):
    until(lambda: (found := offset(worker().url, name)) and found.get("snapshot_completed", True), "the snapshot is committed", pause=0.1)


def stop(name):
    await_streaming(name)
    request("PUT", f"{worker().url}/connectors/{name}/stop", status=204)
    until(lambda: slot(name, "active") == "f" and not owners(worker().url, name), "the slot is released")


def resume(name):
    request("PUT", f"{worker().url}/connectors/{name}/resume", status=202)


def refuses(keys, *reasons):
    body = {key: str(value) for key, value in keys.items()}
    message = request("PUT", f"{worker().url}/connectors/refused/config", body, status=400).json()["message"]
    true(all(reason in message for reason in reasons), f"{reasons!r} is not in {message!r}")
    return message


@check("snapshot-and-changes-short", limit=180)
def snapshot_and_changes():
    items("shop", 2)
    keys = config("shop", database_server_name="shop", table_whitelist="shop.items")
    del keys["topic.prefix"]
    put(worker().url, "shop", keys)
    equal([it["value"]["source"]["snapshot"] for it in changes("shop", 2)], ["first", "last"], "the marks of the snapshot")
    server().sql("UPDATE shop.items SET n = 5 WHERE id = 1; UPDATE shop.items SET id = 3 WHERE id = 2; "
                 "ALTER TABLE shop.items ADD price numeric(5,2), ADD tags text[], ADD at timestamptz; "
                 "INSERT INTO shop.items VALUES (4, NULL, 1.5, '{a,NULL}', '2024-02-29 13:00+01')")
    records = changes("shop", 7)
    equal(summary(records[2:]), [("u", 1), ("d", 2), None, ("c", 3), ("c", 4)], "the events")
    equal(records[6]["value"]["after"], {"id": 4, "n": None, "price": "AJY=", "tags": ["a", None], "at": "2024-02-29T12:00:00.000000Z"}, "the row")
    true("has been renamed to topic.prefix" in worker().log(), "no warning about the old key")


@check("hostile-names-short", limit=180)
def hostile_names():
    name, value = "a\"'; DROP TABLE x; ../ä☃\\", "'; --\"\\\n\t../ä☃😀"
    quoted = '"' + name.replace('"', '""') + '"'
    insert = f"INSERT INTO odd.{quoted} VALUES ($v${value}$v$ || "
    server().sql(f"CREATE SCHEMA odd; CREATE TABLE odd.{quoted} ({quoted} text PRIMARY KEY, b bytea); {insert} 1, '\\x00')")
    put(worker().url, "odd", config("odd", publication_name=name, publication_autocreate_mode="filtered"))
    topic = "a____DROP_TABLE_x__..____"
    changes("odd", 1, topic)
    server().sql(f"{insert} 2, '\\x00')")
    records = changes("odd", 2, topic)
    equal([it["value"]["after"] for it in records], [{name: value + n, "b": "AA=="} for n in "12"], "the rows")
    equal(records[1]["value"]["source"]["table"], name, "the table")
    refuses(config("odd", slot_name="a; DROP"), "lower-case letters")
    refuses(config("odd", publication_name="a\0b"), "NUL")


@check("idle-slot-and-lost-slot-short", limit=180)
def idle_and_lost_slot():
    items("idle")
    put(worker().url, "idle", config("idle"))
    changes("idle", 1)
    end = server().sql("CREATE TABLE noise AS SELECT generate_series(1, 1000); CHECKPOINT; SELECT pg_current_wal_lsn()", "postgres")[0][0]
    until(lambda: slot("idle", f"confirmed_flush_lsn >= '{end}'") == "t", "the slot follows the changes of another database")
    confirmed = int(slot("idle", "confirmed_flush_lsn - '0/0'"))
    true(confirmed <= offset(worker().url, "idle")["lsn_commit"], "the slot is beyond the committed offset")
    until(lambda: server().sql("CHECKPOINT") or slot("idle", f"restart_lsn >= '{end}'") == "t", "the slot releases the WAL")
    stop("idle")
    server().sql("SELECT pg_drop_replication_slot('idle'); INSERT INTO idle.items VALUES (2)")
    resume("idle")
    true("slot idle does not exist" in failure(worker().url, "idle"), "the trace names another cause")
    server().sql("SELECT pg_create_logical_replication_slot('idle', 'pgoutput')")
    request("POST", f"{worker().url}/connectors/idle/tasks/0/restart", status=204)
    until(lambda: "slot idle is already at" in failure(worker().url, "idle"), "the new slot is refused")
    put(worker().url, "idle", config("idle", snapshot_mode="when_needed"))
    equal(summary(changes("idle", 3)), [("r", 1), ("r", 1), ("r", 2)], "the events")


@check("validation-short", limit=180)
def validation():
    items("guarded")
    server().sql("CREATE ROLE \"o'reader\" LOGIN PASSWORD 'pw4711'; CREATE TABLE guarded.odd (id int PRIMARY KEY, at pg_lsn)")
    keys = config("guarded", database_user="o'reader", database_password="pw4711", publication_name="guarded", event_converting_failure_handling_mode="fail")
    refuses({**keys, "database.password": "wrong"}, "password authentication failed")
    refuses({**keys, "publication.autocreate.mode": "disabled"}, "Run CREATE PUBLICATION")
    message = refuses(keys, "column at of table guarded.odd has the type pg_lsn", "GRANT SELECT", "ALTER ROLE", "CREATE PUBLICATION")
    for line in message.splitlines():
        server().sql(line.partition(". Run ")[2] or line.partition("As a superuser, run ")[2])
    put(worker().url, "guarded", {**keys, "column.exclude.list": "guarded.odd.at"})
    changes("guarded", 1)
    server().sql("INSERT INTO guarded.items VALUES (2)")
    changes("guarded", 2)


@check("wal-level", limit=180)
def wal_level():
    with Postgres({"wal_level": "replica"}) as plain:
        refuses(capture(plain, "plain"), "ALTER SYSTEM SET wal_level = logical")
        refuses({**capture(plain, "plain"), "database.sslmode": "require"}, "does not offer TLS")
        plain.sql("CREATE SCHEMA once; CREATE TABLE once.items AS SELECT 1 id")
        put(worker().url, "once", {**capture(plain, "once"), **converters(schemas=False), "snapshot.mode": "initial_only"})
        changes("once", 1)


@check("tls-and-passwords", limit=180)
def tls_and_passwords():
    methods = {"scram": "scram-sha-256", "hashed": "md5", "clear": "password"}
    with open(os.path.join(server().data, "pg_hba.conf"), "r+", encoding="utf-8") as file:
        rules = "".join(f"hostssl all {user} 127.0.0.1/32 {method}\nhostnossl all {user} all reject\n" for user, method in methods.items())
        rest = file.read()
        file.seek(0)
        file.write(rules + rest)
    for user, method in methods.items():
        items(user)
        server().sql(f"SELECT pg_reload_conf(); SET password_encryption = '{'md5' if method == 'md5' else 'scram-sha-256'}'; "
                     f"CREATE ROLE {user} LOGIN SUPERUSER PASSWORD 'pä ss'")
        keys = config(user, database_user=user, database_password="pä ss", database_sslmode="verify-full", database_sslrootcert=certificates().ca)
        put(worker().url, user, keys)
        changes(user, 1)
        server().sql(f"INSERT INTO {user}.items VALUES (2)")
        changes(user, 2)
    refuses({**keys, "database.sslrootcert": Certificates().ca}, "certificate")
    refuses({**keys, "database.sslmode": "disable", "database.sslrootcert": ""}, "pg_hba.conf")
    true("pä ss" not in worker().log(), "the log shows a password")


@check("snapshot-modes", limit=180)
def snapshot_modes():
    expected = {"no_data": [("c", 2), ("c", 3)], "initial": [("r", 1), ("c", 2), ("c", 3)]}
    for mode in ("no_data", "initial", "always"):
        name = f"mode_{mode}"
        items(name)
        put(worker().url, name, config(name, snapshot_mode=mode, heartbeat_interval_ms=100))
        await_streaming(name)
        server().sql(f"INSERT INTO {name}.items VALUES (2)")
        changes(name, 1 + (mode != "no_data"))
        stop(name)
        server().sql(f"INSERT INTO {name}.items VALUES (3)")
        resume(name)
        until(lambda: ("c", 3) in summary(changes(name, 1)), "the change arrives")
        found = summary(changes(name, 1))
        if mode == "always":
            equal(found[:5], [("r", 1), ("c", 2), ("r", 1), ("r", 2), ("r", 3)], "the events")
        else:
            equal(found, expected[mode], f"the events of {mode}")
        equal(events(platform().bootstrap, f"__debezium-heartbeat.{name}")[0]["key"], {"serverName": name}, "the heartbeat")
        request("DELETE", f"{worker().url}/connectors/{name}", status=204)


@check("bad-values-and-old-changes", limit=180)
def bad_values():
    items("late")
    put(worker().url, "late", config("late", event_converting_failure_handling_mode="fail"))
    changes("late", 1)
    stop("late")
    server().sql("INSERT INTO late.items VALUES (2, NULL); UPDATE late.items SET n = 1; "
                 "ALTER TABLE late.items ALTER n SET NOT NULL, ADD price numeric(5,2); INSERT INTO late.items VALUES (3, 1, 'NaN'); "
                 "CREATE TABLE late.gone (id int PRIMARY KEY); INSERT INTO late.gone VALUES (1); DROP TABLE late.gone; "
                 "CREATE TYPE late.mood AS ENUM ('sad'); CREATE TABLE late.moods AS SELECT '{sad,NULL}'::late.mood[] moods")
    resume("late")
    true("column price of table late.items is NaN" in failure(worker().url, "late"), "the trace names another cause")
    put(worker().url, "late", config("late", decimal_handling_mode="string"))
    equal([it["value"]["after"] for it in changes("late", 5)[1::3]], [{"id": 2, "n": None}, {"id": 3, "n": 1, "price": "NAN"}], "the rows")
    equal(summary(changes("late", 1, "gone")), [("c", 1)], "the change of a dropped table")
    equal(changes("late", 1, "moods")[0]["value"]["after"], {"moods": ["sad", None]}, "an array of enums")


@check("failure-handling-modes-short", limit=180)
def failure_modes():
    skipping = {"event_converting_failure_handling_mode": "fail", "event_processing_failure_handling_mode": "warn"}
    bad = [{"id": 1, "price": None, "grid": [1]}, {"id": 3, "price": "AQ==", "grid": None}]
    good = [{"id": key, "price": "AQ==", "grid": [1]} for key in (2, 4)]
    for name, keys, expected, metric in (("replaced", {}, bad + good, "replaced_values"), ("skipped", skipping, good, "skipped_changes")):
        server().sql(f"CREATE SCHEMA {name}; CREATE TABLE {name}.items (id int PRIMARY KEY, price numeric(5) NOT NULL, grid int[]); "
                     f"INSERT INTO {name}.items VALUES (1, 'NaN', ARRAY[1]), (2, 1, ARRAY[1])")
        put(worker().url, name, config(name, **keys))
        await_streaming(name)
        server().sql(f"INSERT INTO {name}.items VALUES (3, 1, ARRAY[[1], [2]]), (4, 1, ARRAY[1])")
        equal([it["value"]["after"] for it in changes(name, len(expected))], sorted(expected, key=lambda it: it["id"]), "the rows")
        line = f'klamm_connect_capture_{metric}_total{{connector="{name}".*}} 2$'
        until(lambda: re.search(line, request("GET", f"{worker().url}/metrics").body.decode(), re.M), "both are counted")
        true(all(f"column {column} of table {name}.items" in worker().log() for column in ("price", "grid")), "one is not logged")
        request("DELETE", f"{worker().url}/connectors/{name}", status=204)


@check("partitions-and-partial-indexes-short", limit=180)
def partitions_and_indexes():
    server().sql("CREATE SCHEMA parts; CREATE TABLE parts.items (id int PRIMARY KEY) PARTITION BY RANGE (id); "
                 "CREATE TABLE parts.rest PARTITION OF parts.items DEFAULT; INSERT INTO parts.items VALUES (1); "
                 "CREATE TABLE parts.users AS SELECT 1 id, true gone; CREATE UNIQUE INDEX ON parts.users (id) WHERE NOT gone")
    keys = config("parts", table_include_list="parts.items,parts.users", publication_name="parts", publication_autocreate_mode="filtered")
    refuses(keys, "publish.via.partition.root=true")
    put(worker().url, "parts", {**keys, "publish.via.partition.root": "true", "slot.drop.on.stop": "true"})
    equal(changes("parts", 1, "users")[0]["key"], None, "the key from a partial index")
    server().sql("INSERT INTO parts.items VALUES (2)")
    equal(summary(changes("parts", 2)), [("r", 1), ("c", 2)], "the events")
    refuses({**keys, "table.include.list": "parts.rest", "publication.autocreate.mode": "disabled"}, "publish.via.partition.root=false")
    request("DELETE", f"{worker().url}/connectors/parts", status=204)
    until(lambda: slot("parts", "count(*)") == "0", "the slot is dropped")


@check("crashes-under-load", limit=400)
def crashes_under_load():
    """The snapshot meets concurrent writes; then the server crashes, and the worker is killed."""
    items("busy", 3_000)
    script = write("busy.sql", "\\set id random(1, 3000)\nUPDATE busy.items SET n = n + 1 WHERE id = :id;\n")

    @contextlib.contextmanager
    def load():
        command = [f"{server().programs}/pgbench", "-n", "-f", script, "-c", "3", "-T", "300", "-R", "50", "-h", server().directory,
                   "-p", str(server().port), "-U", server().user, server().database]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
            try:
                yield
            finally:
                process.kill()

    with start_worker("busy") as first:
        with load():
            put(first.url, "busy", config("busy"))
            count = len(changes("busy", 3_050, pause=1))
            server().restart()
        with load():
            changes("busy", count + 200, pause=1)
            first.kill()
    with start_worker("busy"):
        server().sql("INSERT INTO busy.items VALUES (0, 0)")
        until(lambda: summary(changes("busy", 1))[-1] == ("c", 0), "the last change arrives", pause=1)
    counters = {}
    for record in changes("busy", 1):
        row = record["value"]["after"]
        true(record["value"]["op"] != "u" or row["n"] == counters[row["id"]] + 1, f"an update is lost or repeated before {row}")
        counters[row["id"]] = row["n"]
    equal(counters, {int(key): int(n) for key, n in server().sql("SELECT id, n FROM busy.items")}, "the table")


@check("server-shutdown", limit=180)
def server_shutdown():
    """A fast shutdown does not wait for the next offset commit, and the slot does not pass the committed offset."""
    items("calm")
    with start_worker("calm", exactly_once=False, flush_ms=3_600_000) as slow:
        put(slow.url, "calm", config("calm"))
        changes("calm", 1)
        before = slot("calm", "confirmed_flush_lsn")
        server().sql("INSERT INTO calm.items VALUES (2)")
        changes("calm", 2)
        server().process.send_signal(signal.SIGINT)
        server().process.wait(SECONDS_MAX)
        server().start()
        server().sql("INSERT INTO calm.items VALUES (3)")
        equal(summary(changes("calm", 3)), [("r", 1), ("c", 2), ("c", 3)], "the events")
        equal(slot("calm", "confirmed_flush_lsn"), before, "the slot before a commit")
        equal(slow.stop(), 0, "the exit code")
    equal(slot("calm", f"confirmed_flush_lsn > '{before}' AND NOT active"), "t", "the slot after Ctrl-C")


@check("invalidated-slot", limit=180)
def invalidated_slot():
    with Postgres({"max_slot_wal_keep_size": "1MB"}) as tight:
        put(worker().url, "tight", capture(tight, "tight"))
        await_streaming("tight")
        request("PUT", f"{worker().url}/connectors/tight/stop", status=204)
        until(lambda: tight.sql("SELECT pg_logical_emit_message(false, 'p', ''), pg_switch_wal(); CHECKPOINT; "
                                "SELECT wal_status FROM pg_replication_slots")[-1] == ["lost"], "the slot is invalidated", pause=0.5)
        resume("tight")
        true("has been invalidated" in failure(worker().url, "tight"), "the trace names another cause")
        put(worker().url, "tight", {**capture(tight, "tight"), "snapshot.mode": "when_needed"})
        until(lambda: tight.sql("SELECT active, wal_status FROM pg_replication_slots") == [["t", "reserved"]], "the slot is replaced")
        request("DELETE", f"{worker().url}/connectors/tight", status=204)


@check("large-transaction", limit=400)
def large_transaction():
    """The worker's peak memory stays far below the size of a snapshot and of one transaction."""
    rows, row_bytes = 1_000, 400_000
    insert = f"INSERT INTO large.items SELECT id, repeat('x', {row_bytes}) FROM generate_series"
    server().sql(f"CREATE SCHEMA large; CREATE TABLE large.items (id int PRIMARY KEY, body text); {insert}(1, {rows}) id")
    with start_worker("large", exactly_once=False) as own:
        put(own.url, "large", {**config("large"), "column.truncate.to.9.chars": "large.items.body"})
        for count in range(200, 2 * rows + 1, 200):
            changes("large", count, pause=1)
            if count == rows:
                server().sql(f"{insert}({rows + 1}, {2 * rows}) id")
        equal([it["key"]["id"] for it in changes("large", 2 * rows)], list(range(1, 2 * rows + 1)), "the keys")
        with open(f"/proc/{own.process.pid}/status", encoding="ascii") as status:
            peak = next(int(line.split()[1]) * 1024 for line in status if line.startswith("VmHWM:"))
    true(peak < rows * row_bytes / 2, f"the worker has taken {peak} bytes")
    return f"{peak / 1e6:.0f} MB for {rows * row_bytes / 1e6:.0f} MB"


@check("model-contract", limit=180)
def model_contract():
    """Runs the cases that the simulator's model passes. Build them with: cargo build -p klamm-sim-postgres --example postgres-contract"""
    program = os.path.join(os.path.dirname(PROGRAM), "examples", "postgres-contract")
    if not os.path.exists(program):
        raise Skip(f"{program} is not built")
    with Postgres() as own:
        done = subprocess.run([program, str(own.port), own.password], capture_output=True, text=True, timeout=SECONDS_MAX, check=False)
    true(done.returncode == 0, done.stdout + done.stderr)
    return done.stdout.strip()


if __name__ == "__main__":
    main("klamm connect", "")
