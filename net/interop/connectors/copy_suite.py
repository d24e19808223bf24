"""Generated tables go through capture, a converter and the JDBC and S3 sinks, and must arrive unchanged.

KLAMM_COPY_SEED chooses other tables.
"""

import base64
import contextlib
import decimal
import functools
import glob
import json
import os
import pathlib
import re
import struct

import capturing
import generated_tables
import mysql_types
import postgres_types
from buckets import read_files
from capturing import converters, events, failure
from connectors import owners, properties, put, until
from servers import HOST, Mariadb, Mysql, Postgres, free_port
from support import WORK, Platform, Server, klamm, request, write

from check import check, equal, main, true

SEED = os.environ.get("KLAMM_COPY_SEED", "1")
REGISTERED = {"avro": "io.confluent.connect.avro.AvroConverter", "protobuf": "io.confluent.connect.protobuf.ProtobufConverter",
              "jsonschema": "io.confluent.connect.json.JsonSchemaConverter"}
#: JSON Schema has no NaN. Protobuf has no null array, and keeps no semantic type of a field, so times and numbers go as text,
#: and bits have no byte order.
UNSUPPORTED = {"jsonschema": "NaN", "protobuf": r"(?i)\[\]|^bit\(..\)"}
AS_TEXT = {"decimal.handling.mode": "string", "time.precision.mode": "isostring", "interval.handling.mode": "string"}
mysql = functools.cache(Mysql)


@functools.cache
def platform():
    return Platform("registry", arguments=["--config", write("broker.properties", {"group.initial.rebalance.delay.ms": 0})])


@functools.cache
def postgres():
    server = Postgres({"max_replication_slots": 20})
    server.sql(postgres_types.EXTENSIONS)
    return server


@functools.cache
def worker():
    settings = {**properties(platform().bootstrap, "copy"), "offset.flush.interval.ms": 200, "offset.storage.partitions": 1,
                "status.storage.partitions": 1}
    return Server("connect", "serve", "--config", write("worker.properties", settings))


def converter(name):
    if name == "json":
        return converters(schemas=True)
    settings = {"": REGISTERED[name], ".schema.registry.url": platform().urls["registry"]}
    settings |= {".optional.for.nullables": "true"} if name == "protobuf" else {}
    # A new property is incompatible with an open JSON Schema.
    request("PUT", f"{platform().urls['registry']}/config", {"compatibility": "NONE" if name == "jsonschema" else "BACKWARD"}, status=200)
    keys = {f"{part}.converter{key}": value for part in ("key", "value") for key, value in settings.items()}
    return keys | (AS_TEXT if name == "protobuf" else {})


def inside(server, schema, statements):
    choice = f"SET search_path = {schema}, public" if isinstance(server, Postgres) else f"USE {schema}"
    return server.sql(f"{choice}; {statements}")


def create(server, name, statements):
    for schema in (name, f"{name}_copy"):
        server.sql(f"CREATE SCHEMA {schema}")
        inside(server, schema, statements)


@contextlib.contextmanager
def pipeline(server, name, tables, keys, sink_keys=None):
    """Copies the schema `name` to NAME_copy. Both connectors get `keys`."""
    if isinstance(server, Postgres):
        source = {**postgres_types.capture(server, name), "schema.include.list": name}
    else:
        source = {**mysql_types.capture(server, platform().bootstrap, name, 100), "database.include.list": name, "include.schema.changes": "false"}
    topics = [f"{name}.{name}.{table}" for table in tables]
    for topic in topics:
        klamm("topic", "create", "-b", platform().bootstrap, topic)
    sink = {"connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector", "topics": ",".join(topics), "connection.url": server.url,
            "connection.username": server.user, "connection.password": server.password, "insert.mode": "upsert", "delete.enabled": "true",
            "primary.key.mode": "record_key", "schema.evolution": "basic", "collection.name.format": name + "_copy.${source.table}",
            "klamm.exact.values": "true"}
    try:
        put(worker().url, name, {**source, **keys, "event.converting.failure.handling.mode": "fail"})
        put(worker().url, f"{name}_copy", {**sink, **keys, **(sink_keys or {})})
        yield
    finally:
        for connector in (name, f"{name}_copy"):
            request("DELETE", f"{worker().url}/connectors/{connector}")


def await_copy(server, name, tables):
    query = "".join(f"SELECT id, n FROM {table} ORDER BY id;" for table in tables)
    until(lambda: all([owners(worker().url, name), owners(worker().url, f"{name}_copy")])
          and inside(server, name, query) == inside(server, f"{name}_copy", query), "the copy has each row", pause=0.3)


def differences(server, name, table):
    def shown(column, kind):
        if not isinstance(server, Postgres):
            return f"HEX(CAST({column} AS BINARY))"
        return f"to_json({f'justify_hours({column})' if kind.name == 'interval' else column}::text)"

    query = f"SELECT {', '.join(shown(*it) for it in table.columns.items())} FROM {table.name} ORDER BY id"
    for row, copy in zip(inside(server, name, query), inside(server, f"{name}_copy", query), strict=True):
        for kind, one, other in zip(table.columns.values(), row, copy, strict=True):
            if one != other:
                yield f"{kind.name}: {one[:60]} became {other[:60]}"


def copies(server, name, types, keys, has_old_rows=True):
    tables = generated_tables.tables(types, f"{name}-{SEED}")
    names = [table.name for table in tables]
    create(server, name, "".join(table.create() for table in tables))
    if has_old_rows and isinstance(server, Postgres):
        inside(server, name, "".join(f"ALTER TABLE {table} REPLICA IDENTITY FULL;" for table in names))
    inside(server, name, "".join(table.fill() for table in tables))
    with pipeline(server, name, names, keys):
        for statements in ("", "".join(table.change(moves_keys=has_old_rows) for table in tables)):
            inside(server, name, statements)
            await_copy(server, name, names)
            found = sorted({it for table in tables for it in differences(server, name, table)})
            true(not found, "; ".join(found))
    missing = inside(server, f"{name}_copy", "".join(f"SELECT id FROM {table} WHERE added IS NULL OR added <> id;" for table in names))
    equal(missing, [], "the rows without the added column")
    return f"{len(types)} columns"


def of_each_converter(name):
    def supported(types):
        return [it for it in types if name not in UNSUPPORTED or not re.search(UNSUPPORTED[name], f"{it.name} {it.values}")]

    @check(f"postgres-{name}{'-short' * (name == 'avro')}", limit=300)
    def with_placeholders():
        return copies(postgres(), f"p_{name}", supported(generated_tables.of_postgres()), converter(name), has_old_rows=False)

    @check(f"mysql-{name}", limit=300)
    def with_mysql():
        return copies(mysql(), f"m_{name}", supported(generated_tables.of_mysql()), converter(name))


for each in ("json", *REGISTERED):
    of_each_converter(each)


@check("postgres-changed-keys", limit=300)
def changed_keys():
    return copies(postgres(), "moved", generated_tables.of_postgres(), converter("json"))


@check("postgres-other-modes", limit=300)
def other_modes():
    keys = {**AS_TEXT, "hstore.handling.mode": "map", "unavailable.value.placeholder": "(the same as before)"}
    return copies(postgres(), "modes", generated_tables.of_postgres(), {**converter("json"), **keys}, has_old_rows=False)


def is_same(sent, found):
    """Compares a value of a JSON event with what a reader has found in an object."""
    if isinstance(found, dict):
        # A reader of Parquet takes the columns of the first object, which lacks the added one.
        return all(is_same(value, found[name]) for name, value in sent.items() if name != "added")
    if isinstance(found, list):
        return len(sent) == len(found) and all(map(is_same, sent, found))
    if isinstance(found, decimal.Decimal):
        return int.from_bytes(base64.b64decode(sent), "big", signed=True) == int(f"{found:f}".replace(".", ""))
    if isinstance(found, float):
        return repr(float(sent)) == repr(found) or struct.unpack("f", struct.pack("f", sent)) == (found,)
    return sent == (base64.b64encode(found).decode() if isinstance(found, bytes) else found)


def archived(name, topics, kind, count):
    """The rows of each topic, after the S3 sink has written them in a format."""
    def committed():
        found = request("GET", f"{worker().url}/connectors/{name}/offsets").json()
        return sum(entry["offset"]["kafka_offset"] for entry in found.get("offsets", []))

    os.mkdir(f"{WORK}/{name}")
    put(worker().url, name, {
        "connector.class": "io.confluent.connect.s3.S3SinkConnector", "topics": ",".join(topics), "store.url": f"file://{WORK}",
        "s3.bucket.name": name, "format.class": f"io.confluent.connect.s3.format.{kind}.{kind.title()}Format", "flush.size": 1000,
        "klamm.rotate.idle.ms": 200, "behavior.on.null.values": "ignore", **converter("json")})
    until(lambda: owners(worker().url, name) and committed() == count, f"{name} has written everything", pause=0.3)
    request("DELETE", f"{worker().url}/connectors/{name}")
    for directory in (f"{WORK}/{name}/topics/{topic}" for topic in topics):
        if kind == "json":
            yield [json.loads(line) for path in sorted(glob.glob(f"{directory}/*/*")) for line in pathlib.Path(path).read_bytes().splitlines()]
        else:
            yield from read_files(directory, kind, "fastavro" if kind == "avro" else "pyarrow").values()


@check("objects-have-the-events-of-an-exact-copy", limit=600)
def objects():
    for server, name, types in ((postgres(), "p_s3", generated_tables.of_postgres()), (mysql(), "m_s3", generated_tables.of_mysql())):
        copies(server, name, types, converter("json"))
        sent = {topic: events(platform().bootstrap, topic) for topic in capturing.topics(platform().bootstrap, name)}
        for kind in ("json", "avro", "parquet"):
            for records, rows in zip(sent.values(), archived(f"{name}_{kind}", sent, kind, sum(map(len, sent.values()))), strict=True):
                for event, row in zip((it["value"]["payload"] for it in records if it["value"]), rows, strict=True):
                    true(is_same(event, row), f"{kind}: {str(event['after'])[:300]} became {str(row['after'])[:300]}")


@check("mariadb-avro", limit=400)
def with_mariadb():
    with Mariadb("--log-bin=binlog", "--binlog-format=ROW") as server:
        return copies(server, "maria", [kind for kind in generated_tables.of_mysql() if "gb18030" not in kind.name], converter("avro"))


@check("apicurio-converter", limit=180)
def apicurio():
    keys = {key.replace("schema.registry", "apicurio.registry"): str(value).replace("confluent.connect.avro", "apicurio.registry.utils.converter")
            for key, value in converter("avro").items()}
    keys.update({f"{part}.converter.apicurio.registry.auto-register": "true" for part in ("key", "value")})
    create(postgres(), "apicurio", "CREATE TABLE t (id int PRIMARY KEY, n int)")
    postgres().sql("INSERT INTO apicurio.t VALUES (1, 2)")
    with pipeline(postgres(), "apicurio", ["t"], keys):
        await_copy(postgres(), "apicurio", ["t"])


@check("a-placeholder-is-never-stored-short", limit=180)
def never_stored():
    create(postgres(), "lost", "CREATE TABLE t (id int PRIMARY KEY, n int, body text); ALTER TABLE t ALTER body SET STORAGE EXTERNAL")
    postgres().sql("INSERT INTO lost.t VALUES (1, 0, repeat('x', 9000))")
    with pipeline(postgres(), "lost", ["t"], converter("json")):
        await_copy(postgres(), "lost", ["t"])
        postgres().sql("UPDATE lost.t SET id = 2")
        true("REPLICA IDENTITY" in failure(worker().url, "lost_copy"), "the trace names another cause")
    equal(events(platform().bootstrap, "lost.lost.t")[-1]["value"]["payload"]["after"]["body"], "__debezium_unavailable_value", "the event")
    equal(postgres().sql("SELECT id FROM lost_copy.t WHERE id = 2"), [], "the incomplete row")


@check("the-sink-chooses-the-writable-host", limit=180)
def hosts():
    create(postgres(), "hosts", "CREATE TABLE t (id int PRIMARY KEY, n int)")
    postgres().sql("INSERT INTO hosts.t VALUES (1, 0)")
    with Postgres() as standby:
        standby.sql("ALTER DATABASE test SET default_transaction_read_only = on")
        url = postgres().url.replace("//", f"//{HOST}:{free_port()},{HOST}:{standby.port},")
        with pipeline(postgres(), "hosts", ["t"], converter("json"), {"connection.url": url}):
            await_copy(postgres(), "hosts", ["t"])


@check("check-needs-no-worker-short")
def check_files():
    good = {"name": "a", "connector.class": postgres_types.CLASS, "database.hostname": HOST, "database.port": free_port(), "database.user": "u",
            "database.password": "pw4711", "database.dbname": "d", "topic.prefix": "a", "max.queue.size": 5}
    oracle = {**good, "connector.class": "io.debezium.connector.oracle.OracleConnector", "transforms": "t", "transforms.t.type": "my.Own"}
    files = [write("good.properties", good), write("oracle.properties", oracle), write("broken.json", "{")]
    true("max.queue.size tunes Debezium" in klamm("connect", "check", files[0]).stdout, "the warning is missing")
    output = klamm("-o", "json", "connect", "check", *files, code=3).stdout
    found = json.loads(output)["connectors"]
    equal([it["runs"] for it in found], [True, False, False], "the verdicts")
    true(all(text in str(found[1]["needs"]) for text in ("no such server", "my.Own")) and "pw4711" not in output, output)


if __name__ == "__main__":
    main("klamm connect", "")
