"""The JDBC sink and source, with real PostgreSQL, MariaDB and MySQL."""

import functools
import json
import os
import subprocess

from change_events import COMMON, Events, struct, typed, unscaled
from connectors import owners, properties, put, tasks, until
from servers import Certificates, Mariadb, Mysql, Postgres
from support import PROGRAM, Platform, Server, klamm, request, write

from check import Skip, check, equal, main, true

SINK = "io.confluent.connect.jdbc.JdbcSinkConnector"
DEBEZIUM = "io.debezium.connector.jdbc.JdbcSinkConnector"
SOURCE = "io.confluent.connect.jdbc.JdbcSourceConnector"
JSON = "org.apache.kafka.connect.json.JsonConverter"
HOSTILE = "a\"'`; -- ? $1 :x /ä☃"
UPSERT = {"insert.mode": "upsert", "pk.mode": "record_key", "pk.fields": "id", "delete.enabled": "true"}
CREATE = {"auto.create": "true", "auto.evolve": "true"}
WITH_SCHEMAS = {"key.converter": JSON, "value.converter": JSON}
platform = functools.cache(Platform)
SERVERS = {"postgres": functools.cache(lambda: Postgres(tls=certificates())),
           "mariadb": functools.cache(lambda: Mariadb(tls=certificates())),
           "mysql": functools.cache(lambda: Mysql(tls=certificates()))}


@functools.cache
def certificates():
    """For localhost alone, so that 127.0.0.1 is a name that does not match."""
    made = Certificates()
    subprocess.run(["openssl", "req", "-x509", "-key", made.key, "-subj", "/CN=localhost", "-CA", made.ca, "-CAkey", "ca.key",
                    "-addext", "subjectAltName=DNS:localhost", "-addext", "basicConstraints=CA:FALSE", "-out", made.certificate],
                   cwd=os.path.dirname(made.ca), check=True, capture_output=True)
    return made


@functools.cache
def worker():
    settings = {**properties(platform().bootstrap, "jdbc"), "offset.flush.interval.ms": 200, "offset.storage.partitions": 1,
                "status.storage.partitions": 1, "key.converter": JSON, "value.converter": JSON,
                "key.converter.schemas.enable": "false", "value.converter.schemas.enable": "false"}
    return Server("connect", "serve", "--config", write("worker.properties", settings))


class Case:
    """One check on one server. `name` is its connector, its topic and its table."""

    def __init__(self, server, title):
        self.database, self.name = SERVERS[server](), f"{title}_{server}".replace("-", "_")
        self.is_postgres = server == "postgres"
        self.sql = self.database.sql

    def either(self, postgres, mysql):
        return postgres if self.is_postgres else mysql

    def quote(self, name):
        mark = self.either('"', "`")
        return mark + name.replace(mark, mark * 2) + mark

    def config(self, connector_class, more):
        user = "connection.username" if connector_class == DEBEZIUM else "connection.user"
        own = {"topic.prefix": "from_", "poll.interval.ms": 100} if connector_class == SOURCE else {"topics": self.name}
        given = {"connector.class": connector_class, "connection.url": self.database.url, user: self.database.user,
                 "connection.password": self.database.password, **own, **more}
        return {key: str(value) for key, value in given.items()}

    def start(self, connector_class, more):
        put(worker().url, self.name, self.config(connector_class, more))

    def problems(self, connector_class, more):
        body = {"name": self.name, **self.config(connector_class, more)}
        result = request("PUT", f"{worker().url}/connector-plugins/{connector_class}/config/validate", body, status=200).json()
        return [error for key in result["configs"] for error in key["value"]["errors"]]

    def send(self, lines):
        klamm("produce", "-b", platform().bootstrap, self.name, "-K", "\t", "--null", "null", text="".join(lines))

    def produce(self, *records):
        self.send(f"{json.dumps(key)}\t{json.dumps(value)}\n" for key, value in records)

    def expect(self, query, rows):
        """Waits until the query, in which @ is the table, has this result."""
        seen = [None]

        def holds():
            owners(worker().url, self.name)
            try:
                seen[0] = self.sql(query.replace("@", self.name))
            except AssertionError as error:
                seen[0] = str(error)
            return seen[0] == rows

        try:
            until(holds, query, pause=0.2)
        except AssertionError as error:
            raise AssertionError(f"{error}: expected {rows}, got {seen[0]}") from error

    def trace(self):
        until(lambda: any(task["state"] == "FAILED" for task in tasks(worker().url, self.name)), f"{self.name} fails", pause=0.2)
        return tasks(worker().url, self.name)[0]["trace"]

    def remove(self):
        until(lambda: request("DELETE", f"{worker().url}/connectors/{self.name}").status in (204, 404), "the connector is deleted")


def on(*servers):
    """Registers a check for each server."""
    def register(function):
        title = function.__name__.replace("_", "-")
        for server in servers:
            def run(server=server):
                case = Case(server, title)
                try:
                    function(case)
                finally:
                    case.remove()

            is_short = server == "postgres" and title in ("change-events", "incrementing")
            check(f"jdbc-{server}-{title}" + "-short" * is_short, limit=400)(run)
    return register


def consumed(topic, count=None):
    """The first records of a topic, or all that it has."""
    until(lambda: topic in klamm("topic", "list", "-b", platform().bootstrap).stdout.split(), f"{topic} exists", pause=0.2)
    read = klamm("-o", "json", "consume", "-b", platform().bootstrap, topic, "-s", *(("-n", str(count)) if count else ("-e",)))
    return [json.loads(line) for line in read.stdout.split("\n")[:-1]]


def values(topic, count=None):
    return [json.loads(record["value"]) for record in consumed(topic, count)]


def dead_letters(case):
    return {"errors.tolerance": "all", "errors.deadletterqueue.topic.name": f"{case.name}_dead",
            "errors.deadletterqueue.topic.replication.factor": 1, "errors.deadletterqueue.context.headers.enable": "true"}


def reasons(case, count):
    headers = ({header["name"]: header["value"] for header in record["headers"]} for record in consumed(f"{case.name}_dead", count))
    return [header["__connect.errors.exception.message"] for header in headers]


@on("postgres", "mariadb", "mysql")
def change_events(case):
    variable = {**struct("io.debezium.data.VariableScaleDecimal", {"scale": typed("int32"), "value": typed("bytes")})}
    columns = {**COMMON, "exact": (variable, {"scale": 1, "value": unscaled(15)}, "1.5", "1.5" + "0" * 29),
               "bits": (typed("bytes", "data.Bits", length="15"), "YmE=", "110000101100010", "ab"),
               "span": (typed("int64", "time.MicroDuration"), 61_000_000, "00:01:01", "61000000"),
               "noon": (typed("string", "time.ZonedTime"), "12:00:00Z", "12:00:00+00", "12:00:00.000000")}
    events = Events({name: column[0] for name, column in columns.items()})
    row = {name: column[1] for name, column in columns.items()}
    texts = [case.either(*column[2:]) for column in columns.values()]
    if isinstance(case.database, Mysql):
        texts[list(columns).index("tags")] = '["a b", null]'
    unchanged = {**row, "words": "__debezium_unavailable_value", "document": "__debezium_unavailable_value"}
    case.send([events.line("r", 9, row), events.line("t", 0), events.line("r", 1, {**row, "whole": 1}), events.line("c", 2, row),
               events.line("c", 3, dict.fromkeys(row)), events.line("d", 2), events.line("u", 1, unchanged)])
    case.start(DEBEZIUM, {**WITH_SCHEMAS, "insert.mode": "upsert", "primary.key.mode": "record_key", "schema.evolution": "basic",
                          "delete.enabled": "true", "truncate.enabled": "true"})
    case.expect("SELECT * FROM @ ORDER BY id", [["1", *texts], ["3", *["NULL"] * len(texts)]])
    wider = Events({"small": typed("int16"), "added": {"type": "string", "optional": False, "default": "it's \\"}})
    case.send([wider.line("u", 3, {"small": 5, "added": "new"})])
    default = "NULL" if isinstance(case.database, Mysql) else "6"
    case.expect("SELECT id, small, length(added) FROM @ ORDER BY id", [["1", "-32768", default], ["3", "5", "3"]])


@on("postgres", "mariadb")
def json_without_schema(case):
    case.produce(("a", {"n": 1, "later": None, "nested": {"list": [1]}}), ("A", {"n": 2.5}), ("a ", {"n": 3}), ("gone", {"n": 4}),
                 ("gone", None), ("a", {"later": True}))
    case.start(SINK, {**UPSERT, **CREATE})
    nested = case.either('{"list": [1]}', '{"list":[1]}')
    case.expect("SELECT id, n, later, nested FROM @ ORDER BY n",
                [["a", "1", case.either("t", "1"), nested], ["A", "2.5", "NULL", "NULL"], ["a ", "3", "NULL", "NULL"]])


@on("postgres", "mariadb")
def hostile_names(case):
    case.produce((HOSTILE, {"nul\0": 1}), (HOSTILE, {"x" * 65: 1}), (HOSTILE, {HOSTILE: f"{HOSTILE}'); DROP TABLE x; --"}))
    route = {"transforms": "route", "transforms.route.type": "org.apache.kafka.connect.transforms.RegexRouter",
             "transforms.route.regex": ".+", "transforms.route.replacement": HOSTILE.replace("$", "\\$")}
    case.start(SINK, {**UPSERT, **CREATE, **route, **dead_letters(case)})
    case.expect(f"SELECT id, {case.quote(HOSTILE)} FROM {case.quote(HOSTILE)}", [[HOSTILE, f"{HOSTILE}'); DROP TABLE x; --"]])
    first, second = reasons(case, 2)
    true("NUL" in first and "longer than" in second, f"{first}; {second}")
    case.remove()
    case.start(SOURCE, {"mode": "bulk", "table.whitelist": "", "table.include.list": ".*☃", "topic.prefix": case.name,
                        "poll.interval.ms": 100_000})
    topic = case.name + "".join(it if it.isascii() and (it.isalnum() or it == "-") else "_" for it in HOSTILE)
    equal(values(topic, 1)[0]["id"], HOSTILE, "the source reads the table")


@on("postgres", "mariadb", "mysql")
def refused_records(case):
    case.sql(f"CREATE TABLE {case.name} (id integer PRIMARY KEY, tiny smallint, code varchar(3), price numeric(4,2), "
             f"stamp {case.either('timestamp', 'datetime')}, needed integer NOT NULL)")
    bad = [("tiny", 40_000), ("tiny", 1.5), ("code", "abc "), ("price", 1.234), ("price", 100), ("stamp", "never"), ("stamp", 5),
           ("needed", None), ("unknown", 1), *case.either([("code", "\0")], [])]
    good = {"tiny": 1, "code": "äöü", "price": 1.5, "stamp": "2024-01-01T01:00:00+01:00", "needed": 1}
    case.produce(*((key, {**good, **dict([bad[key // 20]] * (key % 20 == 7))}) for key in range(20 * len(bad))))
    case.start(SINK, {**UPSERT, **dead_letters(case), "klamm.exact.values": "true"})
    case.expect("SELECT count(*), min(id), max(code), max(price), max(stamp) FROM @",
                [[str(19 * len(bad)), "0", "äöü", "1.50", "2024-01-01 00:00:00"]])
    for (column, _), reason in zip(bad, reasons(case, len(bad))):
        true(column in reason and case.name in reason, f"{reason!r} does not name the table and {column}")
    case.sql(f"ALTER TABLE {case.name} " + case.either("ALTER tiny TYPE integer, ALTER code TYPE text", "MODIFY tiny integer, MODIFY code text"))
    case.produce((1000, {**good, "tiny": 40_000}), (1001, {**good, "code": "longer"}))
    case.expect("SELECT count(*) FROM @ WHERE id >= 1000", [["2"]])
    case.start(SINK, UPSERT)
    until(lambda: "errors.tolerance" not in request("GET", f"{worker().url}/connectors/{case.name}/tasks").body.decode(), "it is changed")
    case.produce((1002, {**good, "price": 100}), (1003, good))
    true("price" in case.trace(), "the trace names the column")
    equal(case.sql(f"SELECT max(id) FROM {case.name}"), [["1001"]], "nothing is written after the refused record")


@on("postgres", "mysql")
def rounding_is_the_servers(case):
    numbers = [0.1 + 0.2, 2.5, 3.5, -2.5, 1.005, -0.004]
    rows = ", ".join(f"({at}, " + ", ".join([f"CAST({it!r} AS DOUBLE PRECISION)"] * 2) + ")" for at, it in enumerate(numbers))
    case.sql(f"CREATE TABLE {case.name} (id integer PRIMARY KEY, whole integer, price numeric(4,2)); INSERT INTO {case.name} VALUES {rows}")
    expected = case.sql(f"SELECT * FROM {case.name} ORDER BY id; DELETE FROM {case.name}")
    case.produce(*((at, {"whole": it, "price": it}) for at, it in enumerate(numbers)))
    case.start(SINK, UPSERT)
    case.expect("SELECT * FROM @ ORDER BY id", expected)


@on("postgres", "mysql")
def values_as_the_drivers_give_them(case):
    case.sql(case.either(f"CREATE TABLE {case.name} AS SELECT '-1234.50'::money a, '01:00:01+01'::timetz b",
                         f"SET sql_mode = ''; CREATE TABLE {case.name} (a date NOT NULL, b datetime); INSERT INTO {case.name} VALUES (0, 0)"))
    url = case.database.url + case.either("", "?serverTimezone=Asia/Shanghai&zeroDateTimeBehavior=convertToNull")
    case.start(SOURCE, {"mode": "bulk", "table.whitelist": case.name, "connection.url": url, "connection.ds.pool.size": 5})
    equal(values(f"from_{case.name}", 1), [case.either({"a": -1234.5, "b": 1000}, {"a": None, "b": None})], "the row")


@on("postgres", "mariadb")
def other_unique_index(case):
    case.sql(f"CREATE TABLE {case.name} (id integer PRIMARY KEY, mail varchar(9) UNIQUE); INSERT INTO {case.name} VALUES (1, 'a')")
    case.produce((1, {"mail": "b"}), (2, {"mail": "a"}), (1, {"mail": "c"}))
    case.start(SINK, UPSERT)
    case.expect("SELECT * FROM @ ORDER BY id", [["1", "c"], ["2", "a"]])


@on("postgres", "mariadb")
def update_and_large_keys(case):
    keys = ["99999999999999999998", "99999999999999999999", "99999999999999999997"]
    case.sql(f"CREATE TABLE {case.name} (id numeric(20), part integer, n integer, PRIMARY KEY (id, part)); "
             f"INSERT INTO {case.name} VALUES " + ", ".join(f"({key}, 1, 0)" for key in keys))
    case.produce(({"id": keys[0], "part": 1}, {"n": 1}), ({"id": "5", "part": 1}, {"n": 1}), ({"id": keys[2], "part": 1}, None))
    case.start("io.aiven.connect.jdbc.JdbcSinkConnector", {**UPSERT, "insert.mode": "update", "pk.fields": ""})
    case.expect("SELECT id, n FROM @ ORDER BY id", [[keys[0], "1"], [keys[1], "0"]])


@on("postgres", "mariadb", "mysql")
def privileges(case):
    case.sql(case.either("CREATE USER limited PASSWORD 'pw'", "CREATE USER limited IDENTIFIED BY 'pw'; CREATE TABLE seen (a int); "
                         "GRANT SELECT ON seen TO limited") + f"; CREATE TABLE {case.name} (id integer PRIMARY KEY, n integer)")
    account = {"connection.user": "limited", "connection.password": "pw"}
    true("pw!" not in (refused := str(case.problems(SINK, {**account, "connection.password": "pw!"}))) and "limited" in refused, refused)
    true("GRANT SELECT" in str(case.problems(SOURCE, {**account, "mode": "bulk", "table.whitelist": case.name})), "the source's GRANT")
    config = {**account, **UPSERT, **CREATE, "topics": f"{case.name},{case.name}_new"}
    grants = [problem.split("Run: ")[1] for problem in case.problems(SINK, config)]
    true("DELETE, INSERT, SELECT, UPDATE ON" in str(grants) and "GRANT CREATE" in str(grants), str(grants))
    case.sql("\n".join(grants))
    case.produce((1, {"n": 1}))
    case.start(SINK, config)
    case.expect("SELECT * FROM @", [["1", "1"]])
    case.sql(f"REVOKE DELETE ON {case.name} FROM limited")
    case.produce((1, None))
    true("GRANT SELECT, INSERT, UPDATE, DELETE ON" in case.trace(), "the trace names the GRANT")


@on("postgres", "mariadb", "mysql")
def tls(case):
    def url(mode, authority, host="localhost"):
        return {"connection.url": f"{case.database.url.replace('127.0.0.1', host)}?sslmode={mode}&{authority}"}

    store = os.path.join(os.path.dirname(certificates().ca), f"{case.name}.p12")
    subprocess.run(["keytool", "-importcert", "-noprompt", "-file", certificates().ca, "-keystore", store, "-storepass", "changeit"],
                   check=True, capture_output=True)
    trusted, other = f"sslrootcert={certificates().ca}", f"sslrootcert={Certificates().ca}"
    for accepted in (url("require", ""), url("verify-ca", trusted, "127.0.0.1"),
                     url("VERIFY_IDENTITY", f"trustCertificateKeyStoreUrl=file:{store}&trustCertificateKeyStorePassword=changeit")):
        equal(case.problems(SINK, accepted), [], str(accepted))
    for refused in (url("verify-ca", other), url("verify-full", trusted, "127.0.0.1"), url("verify-full", "")):
        true("certificate" in str(problems := case.problems(SINK, refused)), f"{refused}: {problems}")
    true("klamm.allowed.directories" in str(case.problems(SINK, url("verify-full", "sslrootcert=/etc/hostname"))), "a file elsewhere")
    if not case.is_postgres:
        case.sql("CREATE USER certified IDENTIFIED BY 'secret' REQUIRE X509; GRANT ALL ON test.* TO certified")
        identity = f"{trusted}&sslcert={certificates().certificate}&sslkey={certificates().key}"
        equal(case.problems(SINK, {**url("verify-full", identity), "connection.user": "certified"}), [], "a client certificate")
        true(case.problems(SINK, {**url("verify-full", trusted), "connection.user": "certified"}), "no client certificate")
    encrypted = case.either("SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()", "SELECT true AS ssl_required")
    case.sql(f"CREATE VIEW {case.name} AS {encrypted}" + case.either("", "; CREATE USER secure IDENTIFIED BY 'secret' REQUIRE SSL; "
                                                                     "GRANT SELECT ON test.* TO secure"))
    case.start(SOURCE, {**url("verify-full", trusted), "mode": "bulk", "table.whitelist": case.name, "table.types": "VIEW",
                        **case.either({}, {"connection.user": "secure"})})
    true(all(values(f"from_{case.name}", 1)[0].values()), "the session is encrypted")


@on("postgres", "mariadb")
def server_restarts(case):
    if not case.is_postgres:
        case.sql("SET GLOBAL innodb_flush_log_at_trx_commit = 1")
    case.start(SINK, {**CREATE, "batch.size": 5, "retry.backoff.ms": 300, "klamm.offsets.table": "offsets"})
    for turn in range(3):
        case.produce(*((0, {"n": turn * 1000 + n}) for n in range(1000)))
        case.expect(f"SELECT CASE WHEN count(*) > {turn * 1000} THEN 1 END FROM @", [["1"]])
        if turn < 2:
            case.database.restart()
    case.expect("SELECT count(*), count(DISTINCT n) FROM @", [["3000", "3000"]])
    request("PUT", f"{worker().url}/connectors/{case.name}/stop", status=204)
    until(lambda: request("DELETE", f"{worker().url}/connectors/{case.name}/offsets").status == 200, "the offsets are reset", pause=0.2)
    request("PUT", f"{worker().url}/connectors/{case.name}/resume", status=202)
    case.produce((0, {"n": 3000}))
    case.expect("SELECT count(*), max(n) FROM @", [["3001", "3000"]])


def offsets(case):
    return request("GET", f"{worker().url}/connectors/{case.name}/offsets", status=200).json()["offsets"]


@on("postgres", "mariadb", "mysql")
def incrementing(case):
    case.sql(f"CREATE TABLE {case.name} (id {case.either('serial', 'integer AUTO_INCREMENT')} PRIMARY KEY, price numeric(5,2), "
             f"born date, alarm time(3), wall {case.either('timestamp', 'datetime(6)')}, raw {case.either('bytea', 'blob')}, "
             f"ratio double precision, words text); INSERT INTO {case.name} (price, born, alarm, wall, raw, ratio, words) "
             "VALUES (-1.5, '1969-12-31', '00:00:01.5', '1970-01-01 01:00:01.25', 'ab', 0.1, 'ä')")
    config = {"mode": "incrementing", "table.whitelist": case.name, "db.timezone": "Europe/Berlin", **WITH_SCHEMAS}
    case.start(SOURCE, config)
    first = values(f"from_{case.name}", 1)[0]
    equal(first["payload"], {"id": 1, "price": unscaled(-150), "born": -1, "alarm": 1500, "wall": 1250, "raw": "YWI=", "ratio": 0.1,
                             "words": "ä"}, "the row")
    equal([field["optional"] for field in first["schema"]["fields"]], [False] + [True] * 7, "the optional fields")
    stored = [{"partition": {"protocol": "1", "table": f"{case.either('public', 'test')}.{case.name}"}, "offset": {"incrementing": 1}}]
    until(lambda: offsets(case) == stored, "the offset is stored", pause=0.1)
    case.remove()
    case.sql(f"ALTER TABLE {case.name} ADD COLUMN added integer; INSERT INTO {case.name} (added) VALUES (7)")
    case.start(SOURCE, config)
    equal([(it["payload"]["id"], it["payload"].get("added")) for it in values(f"from_{case.name}", 2)], [(1, None), (2, 7)], "the rows")


@on("postgres", "mariadb")
def timestamps(case):
    case.sql(f"CREATE TABLE {case.name} (id integer PRIMARY KEY, changed {case.either('timestamptz', 'timestamp(6)')} NULL); "
             f"INSERT INTO {case.name} VALUES (2, '2020-01-01 00:00:00.000001'), (1, '2020-01-01 00:00:00.000001'), (9, '2037-01-01')")
    config = {"mode": "timestamp+incrementing", "table.whitelist": case.name, "timestamp.column.name": "changed",
              "incrementing.column.name": "id"}
    case.start(SOURCE, config)
    true("validate.non.null" in case.trace(), "a nullable column is reported")
    case.remove()
    case.start(SOURCE, {**config, "validate.non.null": "false"})
    until(lambda: [it["offset"] for it in offsets(case)] == [{"timestamp": 1577836800000, "timestamp_nanos": 1000, "incrementing": 2}],
          "the offset is stored", pause=0.1)
    case.database.restart()
    case.sql(f"INSERT INTO {case.name} VALUES (3, '2020-01-01 00:00:00.000001'); UPDATE {case.name} SET changed = now() WHERE id = 1")
    equal([it["id"] for it in values(f"from_{case.name}", 4)], [1, 2, 3, 1], "the rows")
    case.remove()
    case.start(SOURCE, {"mode": "timestamp", "query": f"SELECT id, changed FROM {case.name} WHERE id <> 2 -- odd rows",
                        "timestamp.column.name": "CHANGED", "topic.prefix": f"query_{case.name}"})
    equal([it["id"] for it in values(f"query_{case.name}", 2)], [3, 1], "the rows of the query")


@on("postgres", "mariadb")
def large_table(case):
    numbers = case.either("generate_series(1, 25000) AS seq", "seq_1_to_25000")
    case.sql(f"CREATE TABLE {case.name} (id integer PRIMARY KEY, pad text, big {case.either('numeric', 'bigint unsigned')}); "
             f"INSERT INTO {case.name} SELECT seq, repeat('x', 50), 1 FROM {numbers}")
    case.start(SOURCE, {"mode": "incrementing", "incrementing.column.name": "id", "table.whitelist": case.name})
    equal([it["id"] for it in values(f"from_{case.name}", 25_000)], list(range(1, 25_001)), "the rows")
    case.sql(f"INSERT INTO {case.name} VALUES (25001, '', {case.either(chr(39) + 'NaN' + chr(39), 2 ** 64 - 1)})")
    true(f"{case.name}: the column big" in case.trace(), "a value out of range is reported with table and column")


@on("postgres", "mariadb")
def model_contract(case):
    program = os.path.join(os.path.dirname(PROGRAM), "examples", "contract")
    if not os.path.exists(program):
        raise Skip("build it beside the klamm binary: cargo build -p klamm-sim-tables --example contract")
    done = subprocess.run([program, f"{case.database.url}?user={case.database.user}&password={case.database.password}"],
                          capture_output=True, text=True, check=False)
    true(done.returncode == 0, done.stderr[-3000:])


if __name__ == "__main__":
    main("klamm connect", "")
