"""The ClickHouse sink. The engine is real: it is chDB, which has no HTTP interface, so this file imitates that."""

import functools
import http.server
import importlib
import re
import threading
import urllib.parse

from capturing import failure
from change_events import DECIMAL, struct, typed, unscaled
from pipelines import contract, dead_letters, example, rig, use_packages
from servers import HOST
from support import WORK

from check import check, equal, main, true

TABLE = ("(number Int64, CONSTRAINT valid CHECK number % 11 != 3) ENGINE MergeTree ORDER BY number "
         "SETTINGS non_replicated_deduplication_window = 100")
lock, lost_replies = threading.RLock(), []


@functools.cache
def engine():
    use_packages("chdb", "chdb==4.*")
    return importlib.import_module("chdb.session").Session(f"{WORK}/chdb")


def sql(text):
    with lock:
        return str(engine().query(text, "TSV")).splitlines()


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        settings = dict(urllib.parse.parse_qsl(urllib.parse.urlsplit(self.path).query))
        settings = ", ".join(f"{name} = '{value}'" for name, value in settings.items() if name not in ("database", "wait_end_of_query"))
        body, error = self.rfile.read(int(self.headers["content-length"])).decode(), ""
        try:
            sql(body.replace(" FORMAT ", f" SETTINGS {settings} FORMAT ", 1))
        except RuntimeError as failed:
            error = str(failed)
        if body.startswith("INSERT") and not error and lost_replies and lost_replies.pop():
            return
        self.send_response(500 if error else 200)
        for code in re.findall(r"Code: (\d+)", error)[:1]:
            self.send_header("X-ClickHouse-Exception-Code", code)
        self.end_headers()
        self.wfile.write(error.encode())

    def log_message(self, *_):
        pass


@functools.cache
def port():
    engine()
    server = http.server.HTTPServer((HOST, 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server.server_port


def sink(name):
    return {**example("clickhouse"), "hostname": HOST, "port": port(), "topics": name, "klamm.linger.ms": 50}


@check("values-keep-their-types", limit=600)
def types():
    def logical(kind, name):
        return {**typed(kind), "name": f"org.apache.kafka.connect.data.{name}", "version": 1}

    columns = {"l": (typed("int64"), 2**63 - 1, "Int64", str(2**63 - 1)), "f": (typed("double"), 0.1, "Float64", "0.1"),
               "s": (typed("string"), "ä\"\n😀", "String", "ä\"\\n😀"), "b": (typed("bytes"), "AGE=", "String", "\\0a"),
               "n": (typed("string"), None, "Nullable(String)", "\\N"), "d": (DECIMAL, unscaled(-12345), "Decimal(10, 2)", "-123.45"),
               "day": (logical("int32", "Date"), -1, "Date32", "1969-12-31"),
               "t": (logical("int64", "Timestamp"), 86_400_001, "DateTime64(6, 'UTC')", "1970-01-02 00:00:00.001000"),
               "seconds": (logical("int64", "Timestamp"), 86_400_000, "DateTime('UTC')", "1970-01-02 00:00:00"),
               "a": ({**typed("array"), "items": struct("i", {"x": typed("boolean")})}, [{"x": True}], "Array(Tuple(x Bool))", "[(true)]")}
    sql(f"CREATE TABLE `a\\`b` ({', '.join(f'{name} {column[2]}' for name, column in columns.items())}) ENGINE MergeTree ORDER BY l")
    schemas, values = ({name: column[index] for name, column in columns.items()} for index in (0, 1))
    rig().produce("types", [(None, {"schema": struct("row", schemas), "payload": values})])
    with rig().connector("types", {**sink("types"), "value.converter.schemas.enable": "true", "topic2TableMap": "types=a`b"}):
        rig().reaches("types", lambda: sql("SELECT * FROM `a\\`b`"), ["\t".join(column[3] for column in columns.values())])


@check("bad-rows-and-lost-replies")
def errors():
    sql(f"CREATE TABLE errors {TABLE}")
    lost_replies.extend([True, False, True])
    rig().produce("errors", [(number, {"number": "x" if number == 20 else number}) for number in range(30)])
    with rig().connector("errors", {**sink("errors"), **dead_letters("errors")}):
        rig().reaches("errors", lambda: rig().offset("errors"), {"kafka_offset": 30})
    equal([letter["key"] for letter in rig().events("errors-dead")], [3, 14, 20, 25], "the dead letters")
    equal(sql("SELECT * FROM errors ORDER BY 1"), [str(number) for number in range(30) if number not in (3, 14, 20, 25)], "each row once")
    with rig().connector("missing", {**sink("errors"), **dead_letters("errors"), "topic2TableMap": "errors=missing"}):
        true("UNKNOWN_TABLE" in failure(rig().worker.url, "missing"), "the trace names another cause")


@check("contract")
def model():
    sql(f"CREATE TABLE contract {TABLE}")
    equal(contract("clickhouse", f"http://{HOST}:{port()}")["rows"], [int(row) for row in sql("SELECT * FROM contract ORDER BY 1")], "the rows")


if __name__ == "__main__":
    main("klamm connect", "")
