"""SQL in production: rejected results, client settings, the headers of responses, and an outage of the registry."""

import json

from sql_client import EARLIEST, Client, SqlServer, query_id
from support import Platform, Server, klamm, request

from check import Environment, check, equal, main, name, true, until

FAILS = "ksql.fail.on.production.error"
DAY_MS = 86_400_000
#: The producer rejects the result of row 2, and the broker those of rows 4 and 6.
ROWS = [{"id": number, "width": {2: 1_500_000, 6: 200_000}.get(number, 1), "ahead": DAY_MS * (number == 4)} for number in range(8)]


class Padded:
    """A query whose input says how large and how late each result is."""

    def __init__(self, sql, label, properties, message_bytes=100_000):
        self.sql, self.topic, self.source = sql, name(f"{label}-out"), f"{label}_in"
        klamm("topic", "create", self.topic, "-b", sql.bootstrap, "--config", f"max.message.bytes={message_bytes}")
        sql.run(f"CREATE STREAM {self.source} (id INT, width INT, ahead BIGINT) WITH (KAFKA_TOPIC='{name(label)}', VALUE_FORMAT='JSON', PARTITIONS=1);")
        self.statement = (f"CREATE OR REPLACE STREAM {label}_out WITH (KAFKA_TOPIC='{self.topic}', TIMESTAMP='due') AS "
                          f"SELECT id, ROWTIME + ahead AS due, RPAD('', width, 'x') AS text FROM {self.source};")
        self.select = f"SELECT id FROM {label}_out;"
        self.id = query_id(sql.run(self.statement, {**EARLIEST, **properties}))

    def insert(self, *numbers):
        self.sql.insert(self.source, [ROWS[number] for number in numbers])

    def await_ids(self, *numbers):
        self.sql.await_rows(self.select, [[number] for number in numbers])

    def await_state(self, state):
        until(lambda: self.sql.queries()[self.id]["state"] == state, f"the state {state}", 90)


@check("rejected-results-are-skipped-short", 240)
def skipped():
    log = {f"ksql.logging.processing.{kind}.auto.create": "true" for kind in ("topic", "stream")}
    for guarantee in ["at_least_once", "exactly_once_v2"]:
        with SqlServer(Environment.bootstrap, {FAILS: "false", "processing.guarantee": guarantee, **log}) as sql:
            query = Padded(sql, guarantee, {})
            query.insert(*range(8))
            query.await_ids(0, 1, 3, 5, 7)
            query.await_state("RUNNING")
            logged = f"SELECT message->productionError->errorMessage FROM ksql_processing_log WHERE message->type = 2 AND logger LIKE '%{query.id}%';"
            until(lambda: len({row[0] for row in sql.rows(logged)}) == 3, "three entries in the processing log", 60)


@check("rejected-results-wait-short", 240)
def held():
    """Each way out continues the query, and none repeats a row."""
    with SqlServer(Environment.bootstrap) as sql:
        query = Padded(sql, "held", {})
        query.insert(0, 6, 1)
        query.await_state("ERROR")
        query.await_ids(0)
        true(FAILS in json.dumps(sql.run(f"EXPLAIN {query.id};")[0]["queryDescription"]["queryErrors"]), "the error names a way out")
        klamm("topic", "alter", query.topic, "-b", sql.bootstrap, "--config", "max.message.bytes=2000000")
        query.await_ids(0, 6, 1)
        query.await_state("RUNNING")

        query.insert(2, 3)
        query.await_state("ERROR")
        sql.run(query.statement, {**EARLIEST, "ksql.streams.producer.max.request.size": 2_000_000})
        query.await_ids(0, 6, 1, 2, 3)
        query.await_state("RUNNING")

        query.insert(5, 4, 7)
        query.await_state("ERROR")
        sql.run(f"ALTER SYSTEM '{FAILS}'='false';")
        query.await_ids(0, 6, 1, 2, 3, 5, 7)


@check("rejected-transactions-are-retried-short", 240)
def retried():
    """Under exactly-once, each attempt fails the query. It is not quarantined, so raising the limit is enough."""
    backoff = {f"ksql.query.retry.backoff.{bound}.ms": 100 for bound in ("initial", "max")}
    with SqlServer(Environment.bootstrap, {"processing.guarantee": "exactly_once_v2", **backoff}) as sql:
        query = Padded(sql, "retried", {})
        query.insert(0, 6, 1)
        until(lambda: len(sql.run(f"EXPLAIN {query.id};")[0]["queryDescription"]["queryErrors"]) > 7, "more failures than a quarantine takes", 120)
        klamm("topic", "alter", query.topic, "-b", sql.bootstrap, "--config", "max.message.bytes=2000000")
        query.await_ids(0, 6, 1)


@check("a-waiting-query-can-be-stopped", 240)
def stopped():
    with SqlServer(Environment.bootstrap) as sql:
        queries = [Padded(sql, label, {}) for label in ("terminated", "interrupted")]
        for query in queries:
            query.insert(0, 4, 1)
            query.await_state("ERROR")
        sql.run(f"TERMINATE {queries[0].id};")
        equal(list(sql.queries()), [queries[1].id], "the queries")
        equal(sql.stop(), 0, "the exit code after Ctrl-C")


@check("client-settings-short", 120)
def client_settings():
    """The large result fits its topic only if both the server's and the query's setting apply."""
    with SqlServer(Environment.bootstrap, {"ksql.streams.producer.compression.type": "zstd"}) as sql:
        query = Padded(sql, "tuned", {"producer.max.request.size": 2_000_000, "buffered.records.per.partition": 10, "task.timeout.ms": 60_000})
        query.insert(2)
        query.await_ids(2)
        warnings = sql.run("SHOW STREAMS;", {"ksql.streams.metrics.num.samples": 3})[0]["warnings"]
        true("metrics.num.samples" in json.dumps(warnings), f"a warning about a setting without effect: {warnings}")
        for key in ["ksql.streams.producer.compresion.type", "ksql.streams.consumer.security.protocol"]:
            true(key in sql.fails(40001, f"SET '{key}'='x';"), f"{key} is refused by name")


@check("responses-short", 120)
def responses():
    with Platform("registry", "sql") as platform:
        sql = Client(platform.urls["sql"])
        sql.run("CREATE STREAM visits (page INT KEY, who STRUCT<age INT>) WITH (KAFKA_TOPIC='visits', VALUE_FORMAT='AVRO', PARTITIONS=2);"
                "CREATE TABLE daily AS SELECT page, COUNT(*) AS n FROM visits WINDOW TUMBLING (SIZE 1 DAY) GROUP BY page;"
                "CREATE TABLE totals AS SELECT page, COUNT(*) AS n FROM visits GROUP BY page;", {**EARLIEST, "commit.interval.ms": 100})
        inserted = sql.run("INSERT INTO visits VALUES (1, STRUCT(age := 30, town := 'x')); INSERT INTO visits VALUES (9, STRUCT(age := 30));")
        true("TOWN" in json.dumps(inserted), f"a warning about the dropped field: {inserted}")
        sql.await_rows("SELECT * FROM totals;", [[1, 1], [9, 1]])
        equal(sql.rows("SELECT page FROM totals WHERE page >= 2;", {"ksql.query.pull.table.scan.enabled": "false"}), [[9]], "a key range")

        for text, columns in [("SELECT page FROM visits;", "`PAGE` INTEGER"), ("SELECT * FROM totals EMIT CHANGES LIMIT 1;", "`PAGE` INTEGER, `N` BIGINT"),
                              ("SELECT page, windowend, n FROM daily;", "`PAGE` INTEGER KEY, `WINDOWEND` BIGINT KEY, `N` BIGINT")]:
            equal(sql.send("/query", {"ksql": text, "streamsProperties": EARLIEST}, 200).json()[0]["header"]["schema"], columns, text)
        with sql.push("SELECT SUM(page) FROM visits EMIT CHANGES;", EARLIEST) as push:
            true(any(json.loads(line) == [10] for line in push.lines()), "one group for all partitions")
        with sql.push("PRINT 'visits' FROM BEGINNING LIMIT 1;", path="/query") as push:
            true('{"WHO":{"AGE":30}}' in "".join(push.lines()).replace(" ", ""), "PRINT shows no union branches")


@check("registry-outage", 300)
def registry_outage():
    """A record with a schema that the server has not seen waits for the registry, and is not skipped."""
    def registry(port=0):
        return Server("registry", "serve", "-b", broker.bootstrap, "--listen", f"127.0.0.1:{port}")

    with Platform() as broker, registry() as first, SqlServer(broker.bootstrap, {"ksql.schema.registry.url": first.url}) as sql:
        sql.run("CREATE STREAM readings (v INT) WITH (KAFKA_TOPIC='readings', VALUE_FORMAT='AVRO', PARTITIONS=1);"
                "CREATE TABLE seen AS SELECT v, COUNT(*) AS n FROM readings GROUP BY v; INSERT INTO readings VALUES (1);", EARLIEST)
        sql.await_rows("SELECT * FROM seen;", [[1, 1]])
        schema = {"type": "record", "name": "Reading", "fields": [{"name": "V", "type": "int"}]}
        new = request("POST", f"{first.url}/subjects/other/versions", {"schema": json.dumps(schema)}, status=200).json()["id"]
        first.stop()

        klamm("produce", "readings", "-b", broker.bootstrap, text=f"\0\0\0\0{chr(new)}\x04\n")
        refused = sql.send("/ksql", {"ksql": "CREATE STREAM inferred WITH (KAFKA_TOPIC='SEEN', VALUE_FORMAT='AVRO');"})
        true(refused.status >= 400 and first.url in refused.json()["message"], f"a statement names the registry: {refused.body}")
        until(lambda: first.url in sql.log(), "the query has missed the registry", 90)
        equal(sql.rows("SELECT * FROM seen;"), [[1, 1]], "a pull query during the outage")
        with registry(first.url.rsplit(":", 1)[1]):
            sql.await_rows("SELECT * FROM seen;", [[1, 1], [2, 1]])


if __name__ == "__main__":
    main("SQL in production", "")
