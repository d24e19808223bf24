"""Connect's plugins and FileStream connectors, in `klamm connect standalone`."""

import contextlib
import functools
import json
import os
import sqlite3
import sys

from support import ROOT, SECONDS_MAX, WORK, Platform, Server, request, write

from check import check, equal, main, true, until

EXAMPLES = os.path.join(ROOT, "examples", "plugins")
#: It starts a child, writes both process ids to a file, and then does at its first poll what its key `mode` says.
BROKEN = write("broken.py", """
import json, os, subprocess, sys, time
config = json.loads(input())["config"]
child = subprocess.Popen(["sleep", "300"], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)
with open(config["name"] + ".tmp", "w") as file:
    file.write(f"{os.getpid()} {child.pid}")
os.rename(config["name"] + ".tmp", config["name"] + ".pids")
print("my last words", file=sys.stderr, flush=True)
print('{"type":"ready","version":1}', flush=True)
input()
if config["mode"] == "crash":
    sys.exit(3)
if config["mode"] == "garbage":
    print("hello", flush=True)
time.sleep(300)
""")
PLUGINS = {
    "SqliteSource": ("source", f"'{EXAMPLES}/sqlite_source.py' shop.db"),
    "SqliteSink": ("sink", f"'{EXAMPLES}/sqlite_sink.py' archive.db"),
    "Broken": ("source", f"'{BROKEN}'"),
    "Impatient": ("source", f"'{BROKEN}'"),
}
FILES = os.path.join(WORK, "files")


@functools.cache
def platform():
    return Platform()


def worker(name, *connectors):
    """A standalone worker. One with the same name continues from the same offsets."""
    settings = {
        "bootstrap.servers": platform().bootstrap,
        "listeners": "http://127.0.0.1:0",
        "offset.storage.file.filename": f"{name}.offsets",
        "offset.flush.interval.ms": 100,
        "key.converter": "org.apache.kafka.connect.storage.StringConverter",
        "value.converter": "org.apache.kafka.connect.json.JsonConverter",
        "value.converter.schemas.enable": "false",
        "consumer.session.timeout.ms": 6000,
        "klamm.allowed.directories": FILES,
        "klamm.plugin.Impatient.timeout.ms": 4000,
    }
    for plugin, (kind, arguments) in PLUGINS.items():
        settings[f"klamm.plugin.{plugin}.type"] = kind
        settings[f"klamm.plugin.{plugin}.command"] = f"'{sys.executable}' {arguments}"
    os.makedirs(FILES, exist_ok=True)
    files = [write(f"{connector['name']}.properties", connector) for connector in connectors]
    return Server("connect", "standalone", write(f"{name}.worker.properties", settings), *files)


def sql(database, statement, rows=((),)):
    with contextlib.closing(sqlite3.connect(os.path.join(WORK, database), timeout=SECONDS_MAX)) as connection, connection:
        return [found for row in rows for found in connection.execute(statement, row)]


def content(name):
    with contextlib.suppress(FileNotFoundError), open(os.path.join(WORK, name), encoding="utf-8") as file:
        return file.read()
    return ""


def task(server, name):
    tasks = request("GET", f"{server.url}/connectors/{name}/status").json().get("tasks")
    return tasks[0] if tasks else {}


def trace(server, name):
    return until(lambda: task(server, name).get("trace"), f"the failure of {name}")


def processes(name):
    return until(lambda: content(f"{name}.pids").split(), f"the start of {name}")


def wait_for_end(ids):
    def is_alive(process):
        """An orphan that nothing has reaped is dead."""
        with contextlib.suppress(FileNotFoundError, ProcessLookupError), open(f"/proc/{process}/stat", encoding="utf-8") as file:
            return file.read().rpartition(")")[2].split()[0] != "Z"
        return False
    until(lambda: not any(map(is_alive, ids)), f"the end of the processes {ids}")


@check("the example plugins copy each row once across a restart", limit=SECONDS_MAX)
def examples():
    source = {"name": "rows-in", "connector.class": "SqliteSource", "table": "orders", "topic": "rows"}
    sink = {"name": "rows-out", "connector.class": "SqliteSink", "topics": "rows"}
    sql("shop.db", "CREATE TABLE orders (id, item)")
    for first in (0, 700):
        rows = [(number, f"Käse \"{number}\"\n") for number in range(first + 700)]
        sql("shop.db", "INSERT INTO orders VALUES (?, ?)", rows[first:])
        with worker("rows", source, sink) as server:
            until(lambda: sql("archive.db", "SELECT 1 FROM sqlite_master"), "the sink's table")
            until(lambda count=len(rows): sql("archive.db", "SELECT count(*) FROM records")[0][0] >= count, "the rows")
            equal(server.stop(), 0, "exit code")
        stored = sql("archive.db", "SELECT value FROM records ORDER BY kafka_offset")
        equal([json.loads(value) for value, in stored], [{"id": number, "item": item} for number, item in rows], "rows")


@check("a broken plugin fails only its task and leaves no process", limit=SECONDS_MAX)
def broken_plugins():
    cases = {"crash": "exit status: 3", "garbage": '"hello"', "hang": "did not respond"}
    broken = [{"name": mode, "connector.class": "Impatient" if mode == "hang" else "Broken", "mode": mode} for mode in cases]
    healthy = {"name": "healthy", "connector.class": "FileStreamSource", "file": write("files/empty", ""), "topic": "none"}
    with worker("broken", healthy, *broken) as server:
        for mode, reason in cases.items():
            found = trace(server, mode)
            true(reason in found and "my last words" in found, found)
            wait_for_end(processes(mode))
        equal(task(server, "healthy")["state"], "RUNNING", "state")
        request("POST", f"{server.url}/connectors", {"name": "x", "config": {
            "connector.class": "Mine", "klamm.plugin.Mine.type": "source", "klamm.plugin.Mine.command": "true"}}, status=400)


@check("a hung plugin ends with its connector and with its worker", limit=SECONDS_MAX)
def hung_plugins():
    connectors = [{"name": name, "connector.class": "Broken", "mode": "hang"} for name in ("deleted", "orphaned")]
    with worker("killed", *connectors) as server:
        deleted, orphaned = processes("deleted"), processes("orphaned")
        request("DELETE", f"{server.url}/connectors/deleted", status=204)
        wait_for_end(deleted)
        server.kill()
        wait_for_end(orphaned)


@check("lines are copied between files across a restart", limit=SECONDS_MAX)
def files():
    source = {"name": "lines-in", "connector.class": "FileStreamSource", "file": "files/in", "topic": "lines"}
    sink = {"name": "lines-out", "connector.class": "FileStreamSink", "file": "files/out", "topics": "lines"}
    for text, expected in (("\ufeffé\r\nb\nunfin", "é\nb\n"), ("\ufeffé\r\nb\nunfinished\n", "é\nb\nunfinished\n")):
        write("files/in", text)
        with worker("lines", source, sink) as server:
            until(lambda size=len(expected): len(content("files/out")) >= size, "the lines")
            equal(server.stop(), 0, "exit code")
        equal(content("files/out"), expected, "lines")


@check("the API cannot reach a file outside the allowed directories", limit=SECONDS_MAX)
def confinement():
    secret = write("secret", "password\n")
    with worker("confined") as server:
        os.symlink(secret, os.path.join(FILES, "link"))
        for number, path in enumerate((secret, "files/../secret", "files/link")):
            for kind, key in (("Source", "topic"), ("Sink", "topics")):
                config = {"connector.class": f"FileStream{kind}", "file": path, key: "leak"}
                request("POST", f"{server.url}/connectors", {"name": f"{kind}{number}", "config": config}, status=201)
                true("klamm.allowed.directories" in trace(server, f"{kind}{number}"), path)
    equal(content("secret"), "password\n", "the file outside")


if __name__ == "__main__":
    main("klamm connect", "")
