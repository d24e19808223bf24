"""One SQL server as a real process: the tutorial, each kind of statement and query, each path, failures and limits."""

import contextlib
import functools
import os
import re

from sql_client import EARLIEST, Client, SqlServer, configuration, produce, query_id
from support import ROOT, WORK, Platform, klamm, write

from check import Environment, check, equal, main, name, true, until


def start(properties=None):
    return SqlServer(Environment.bootstrap, properties)


@functools.cache
def shared():
    """The server of the checks that need no settings of their own."""
    return start({"ksql.streams.num.stream.threads": 2})


def stream(sql, source, columns="k STRING KEY, v INT", partitions=2, kind="STREAM"):
    """Creates a stream or table with a new topic, and returns the topic."""
    sql.run(f"CREATE {kind} {source} ({columns}) WITH (KAFKA_TOPIC='{name(source)}', VALUE_FORMAT='JSON', PARTITIONS={partitions});")
    return name(source)


@check("tutorial-short", 180)
def tutorial():
    """Each SQL block of the tutorial runs in the shell, and prints the text block that follows it."""
    with open(os.path.join(ROOT, "docs/use/sql/README.md"), encoding="utf-8") as file:
        blocks = re.findall(r"```sql\n(.*?)```(?:\s*```text\n(.*?)```)?", file.read(), re.S)
    true(sum(1 for _, expected in blocks if expected) >= 3, "the tutorial has results")
    with Platform("sql") as platform:
        def shell(script):
            return klamm("sql", "--url", platform.urls["sql"], "-f", "-", text=script).stdout

        for script, expected in blocks:
            printed = shell(script)
            if expected and printed != expected:
                until(lambda: shell(script) == expected, f"{script} prints {expected}, not {printed}", 60)
        equal(platform.stop(), 0, "the exit code after Ctrl-C")


@check("statements-short", 120)
def statements():
    """Results and errors have ksqlDB's shapes, and a rejected statement changes nothing."""
    sql = shared()
    created, = sql.run(f"DEFINE t='{name('items')}'; SET 'auto.offset.reset'='earliest'; -- a comment\r\n"
                       "CREATE STREAM items (id INT KEY, tags ARRAY<STRING>, price DECIMAL(6,2)) "
                       "WITH (KAFKA_TOPIC='${t}', VALUE_FORMAT='JSON', PARTITIONS=3);")
    equal([created[key] for key in ("@type", "commandId")], ["currentStatus", "stream/`ITEMS`/create"], "CREATE")
    equal(sql.send("/status/stream/ITEMS/create", status=200).json()["status"], "SUCCESS", "the status of the command")
    described = sql.run("DESCRIBE items EXTENDED;")[0]["sourceDescription"]
    equal((described["partitions"], described["fields"][0]["type"], described["fields"][1]["schema"]["memberSchema"]["type"]),
          (3, "KEY", "STRING"), "DESCRIBE")
    equal({it["name"] for it in sql.run("LIST STREAMS;")[0]["streams"]} >= {"ITEMS", "KSQL_PROCESSING_LOG"}, True, "the streams")
    kinds = {"SHOW TABLES": "tables", "SHOW TOPICS": "kafka_topics", "SHOW TOPICS EXTENDED": "kafka_topics_extended",
             "SHOW QUERIES EXTENDED": "query_descriptions", "SHOW STREAMS EXTENDED": "source_descriptions", "SHOW TYPES": "type_list",
             "SHOW FUNCTIONS": "function_names", "DESCRIBE FUNCTION abs": "describe_function", "SHOW PROPERTIES": "properties",
             "SHOW VARIABLES": "variables", "EXPLAIN SELECT * FROM items EMIT CHANGES": "queryDescription",
             f"ASSERT TOPIC `{name('items')}` WITH (PARTITIONS=3)": "assert_topic", "ASSERT NOT EXISTS TOPIC nothing": "assert_topic",
             "DROP STREAM IF EXISTS nothing": "currentStatus", "ALTER SYSTEM 'ksql.output.topic.name.prefix'=''": "currentStatus"}
    equal([it["@type"] for it in sql.run("".join(f"{text};" for text in kinds))], list(kinds.values()), "the types of the results")

    before = sql.topics()
    error = sql.send("/ksql", {"ksql": "SHOW TYPES;\nCREATE STREAM bad AS SELECT id, prize FROM items;"}, 400).json()
    equal((error["@type"], error["error_code"], len(error["entities"])), ("statement_error", 40001, 1), "an error")
    true(error["message"].startswith("line 2:33:") and "PRICE" in error["message"], error["message"])
    sql.fails(40001, "CREATE STREAM bad WITH (REPLICAS=9) AS SELECT * FROM items;")
    sql.fails(40001, "CREATE STREAM bad WITH (VALUE_FORMAT='AVRO') AS SELECT * FROM items;")
    equal(sql.topics(), before, "the topics after rejected statements")
    sql.fails(40002, "SELECT * FROM items;")
    sql.fails(40001, "SHOW STREAMS;", "/query")
    sql.fails(41700, "ASSERT TOPIC nothing TIMEOUT 100 MILLISECONDS;")
    for body in (b"", b"[1]", b'{"ksql": "SHOW TYPES;", "streamsProperties": {"no.such": 1}}'):
        equal(sql.send("/ksql", body, 400).json()["error_code"], 40000, repr(body))
    equal(sql.send("/nothing", status=404).json()["@type"], "generic_error", "an unknown path")
    sql.send("/ksql", {"ksql": "SHOW TYPES;"}, 403, Origin="http://localhost:1")
    equal(sql.send("/info", status=200).json()["KsqlServerInfo"]["serverStatus"], "RUNNING", "/info")
    true(sql.send("/healthcheck", status=200).json()["isHealthy"], "/healthcheck")
    equal(sql.send("/v1/metadata").json()["clusterId"], sql.send("/v1/metadata/id").json(), "/v1/metadata")
    equal([sql.send(f"/is_valid_property/{it}").status for it in ("auto.offset.reset", "x")], [200, 400], "/is_valid_property")


@check("push-queries-short", 120)
def push_queries():
    """Each shape of a response, the start at the end, joins and aggregations in memory, and closing."""
    sql = shared()
    topic = stream(sql, "clicks")
    stream(sql, "users", "k STRING PRIMARY KEY, land STRING", kind="TABLE")
    sql.run("INSERT INTO users VALUES ('a', 'fi'); INSERT INTO users VALUES ('b', 'se');"
            "INSERT INTO clicks (rowtime, k, v) VALUES (1, 'a', 1); INSERT INTO clicks (rowtime, k, v) VALUES (2, 'b', 2);")
    before = sql.topics()
    with sql.push("SELECT c.k, v, land FROM clicks c JOIN users u ON c.k = u.k EMIT CHANGES;") as live:
        header, = live.take(1)
        equal((header["columnNames"], header["columnTypes"]), (["C_K", "V", "LAND"], ["STRING", "INTEGER", "STRING"]), "the header")
        equal(sql.insert("clicks", [{"k": "b", "v": 3}]), [{"status": "ok", "seq": 0}], "an insert")
        equal(live.take(1), [["b", 3, "se"]], "only the new row")
        equal(sql.queries()[header["queryId"]]["queryType"], "PUSH", "the type of the query")
        sql.send("/close-query", {"queryId": header["queryId"]}, 200)
        equal(live.take(1), [], "the end")
    equal(sorted(sql.rows("SELECT v % 2 AS odd, COUNT(*) FROM clicks GROUP BY v % 2 EMIT CHANGES LIMIT 2;", EARLIEST)),
          [[0, 1], [1, 2]], "a repartitioned aggregation")
    equal(sql.topics(), before, "the topics after push queries")
    equal(sql.rows("SELECT v FROM clicks WHERE v > 1;"), [[2], [3]], "a pull query on a stream")
    with sql.push("SELECT k, v FROM clicks EMIT CHANGES LIMIT 1;", EARLIEST, "/query") as legacy:
        equal(list(legacy.lines())[1:], ['{"row":{"columns":["a",1]}},', '{"finalMessage":"Limit Reached"}]'], "/query")
    with sql.push(f"PRINT '{topic}' FROM BEGINNING INTERVAL 2 LIMIT 2;", path="/query") as printed:
        equal(re.findall(r'value: (\{.*?\})', "".join(printed.lines())), ['{"V":1}', '{"V":3}'], "PRINT")
    with sql.push("SELECT * FROM clicks EMIT CHANGES;") as abandoned:
        abandoned.take(1)
    until(lambda: all(it["queryType"] != "PUSH" for it in sql.queries().values()), "a query ends with its connection")
    messages = list(sql.websocket("SELECT v FROM clicks EMIT CHANGES LIMIT 2;", EARLIEST))
    equal((messages[0][0]["name"], messages[1:]), ("V", [{"row": {"columns": [1]}}, {"row": {"columns": [2]}}]), "/ws/query")
    true("does not exist" in list(sql.websocket("SELECT * FROM nothing;"))[0]["error"], "an error in /ws/query")
    acks = sql.insert("clicks", [{"k": "c", "v": 4}, {"k": "c", "v": []}, {"k": "c", "v": 5}])
    equal([(it["status"], it["seq"]) for it in acks], [("ok", 0), ("error", 1)], "a bad row ends the inserts")


@check("persistent-queries", 300)
def persistent_queries():
    """A query keeps its state through PAUSE, CREATE OR REPLACE and a restart, and leaves nothing when it is dropped."""
    with contextlib.ExitStack() as stack:
        sql = stack.enter_context(start({"ksql.streams.num.stream.threads": 2}))
        topic = stream(sql, "sales", "shop STRING, amount INT")
        sql.insert("sales", [{"shop": "old", "amount": 1}])
        create = f"CREATE OR REPLACE TABLE totals WITH (KAFKA_TOPIC='{name('totals')}') AS SELECT shop, SUM(amount) AS total FROM sales"
        query = query_id(sql.run(f"{create} WHERE amount > 0 GROUP BY shop;"))
        sql.insert("sales", [{"shop": "a", "amount": 1}, {"shop": "b", "amount": 2}, {"shop": "a", "amount": 3}])
        sql.await_rows("SELECT * FROM totals;", [["a", 4], ["b", 2]])
        equal(sql.rows("SELECT total FROM totals WHERE shop IN ('b', 'c');"), [[2]], "by key")
        until(lambda: sql.queries()[query]["statistics"]["consumedTotal"] == 3, "the statistics")
        summary = sql.queries()[query]
        equal((summary["sources"], summary["sinks"], summary["state"]), (["SALES"], ["TOTALS"], "RUNNING"), "SHOW QUERIES")

        sql.run(f"PAUSE {query};")
        equal((sql.queries()[query]["state"], len(sql.rows("SELECT * FROM totals;"))), ("PAUSED", 2), "a paused query")
        equal(query_id(sql.run(f"RESUME {query}; {create} WHERE amount > 5 GROUP BY shop;")), query, "the id after a replacement")
        sql.await_rows("SELECT * FROM totals;", [["a", 4], ["b", 2]])
        equal(sql.stop(), 0, "the exit code")
        produce(Environment.bootstrap, topic, ['{"shop": "a", "amount": 5}', "not JSON", '{"shop": "a", "amount": 10}'])
        sql = stack.enter_context(sql.again())
        sql.await_rows("SELECT * FROM totals;", [["a", 14], ["b", 2]])
        sql.await_rows("SELECT message->type FROM ksql_processing_log;", [[0]])
        offsets = sql.run("DESCRIBE totals EXTENDED;")[0]["sourceDescription"]["queryOffsetSummaries"][0]
        equal((offsets["groupId"], offsets["topicSummaries"][0]["kafkaTopic"]), (summary["consumerGroup"], topic), "the offsets")

        sql.run("DROP TABLE totals DELETE TOPIC;")
        until(lambda: not [it for it in sql.topics() if it.startswith(summary["consumerGroup"]) or it == name("totals")], "no topics")
        true(summary["consumerGroup"] not in klamm("group", "list", "-b", Environment.bootstrap).stdout, "the group is deleted")


@check("large-results", 300)
def large_results():
    """Scans of many pages, also of windows and with little memory, and a client that does not read."""
    with start({"klamm.state.memory.bytes": 200_000}) as sql:
        stream(sql, "many", "k INT KEY, v STRING")
        count = 6_000
        acks = sql.insert("many", [{"k": n % 3_000, "v": "x" * 4_000, "rowtime": n * 1_000} for n in range(count)])
        equal([it["seq"] for it in acks if it["status"] == "ok"], list(range(count)), "the acknowledgements")
        sql.run(f"CREATE TABLE by_key WITH (KAFKA_TOPIC='{name('by_key')}') AS SELECT k, COUNT(*) AS n FROM many GROUP BY k;"
                f"CREATE TABLE by_time WITH (KAFKA_TOPIC='{name('by_time')}') AS SELECT k % 2 AS odd, COUNT(*) AS n FROM many "
                "WINDOW TUMBLING (SIZE 4 SECONDS) GROUP BY k % 2;", EARLIEST)
        sql.await_rows("SELECT * FROM by_key;", [[k, 2] for k in range(3_000)])
        sql.await_rows("SELECT odd, windowstart, n FROM by_time;", [[odd, at, 2] for odd in (0, 1) for at in range(0, count * 1_000, 4_000)])
        equal(len(sql.rows("SELECT * FROM by_time WHERE odd = 1 AND windowstart >= 4000;")), count // 4 - 1, "the windows of one key")
        equal(sql.rows("SELECT k FROM by_key WHERE k > 10 ORDER BY k DESC LIMIT 2;"), [[2_999], [2_998]], "ORDER BY")
        spilled = "SELECT k, COUNT(*), LATEST_BY_OFFSET(SUBSTRING(v, 1, 200)) FROM many GROUP BY k HAVING COUNT(*) = 2 EMIT CHANGES LIMIT 3000;"
        equal(sorted(row[0] for row in sql.rows(spilled, EARLIEST)), list(range(3_000)), "a push query whose state exceeds its memory")

        before = sql.resident_bytes()
        with sql.push(f"SELECT {', '.join(f'v AS v{n}' for n in range(8))} FROM many EMIT CHANGES;", EARLIEST) as slow:
            slow.take(2)
            equal(len(sql.rows("SELECT k FROM many;")), count, "another query reads all records meanwhile")
            true(sql.resident_bytes() - before < 64 << 20, "190 MB of rows wait in the topic, not in the server")
            equal(sum(1 for _ in zip(range(count - 1), slow.lines())), count - 1, "no row is lost")


@check("failed-query", 180)
def failed_query():
    """A query that cannot write shows its error, logs it, and recovers. A paused one writes nothing."""
    with start({"ksql.query.retry.backoff.initial.ms": 100, "ksql.query.retry.backoff.max.ms": 1_000}) as sql:
        stream(sql, "texts", "v STRING", 1)
        sink = name("copies")
        klamm("topic", "create", sink, "-b", Environment.bootstrap, "--partitions", "1", "--config", "max.message.bytes=200")
        query = query_id(sql.run(f"CREATE STREAM copies WITH (KAFKA_TOPIC='{sink}') AS SELECT * FROM texts;"))
        sql.insert("texts", [{"v": "x" * 500}])
        until(lambda: sql.queries()[query]["state"] == "ERROR", "the state ERROR", 60)
        true(sink in sql.run(f"EXPLAIN {query};")[0]["queryDescription"]["queryErrors"][0]["errorMessage"], "the error names the topic")
        until(lambda: {2, 4} <= {it for it, in sql.rows("SELECT message->type FROM ksql_processing_log;")}, "entries in the processing log")
        klamm("config", "set", "topic", sink, "max.message.bytes=100000", "-b", Environment.bootstrap)
        sql.await_rows("SELECT LEN(v) FROM copies;", [[500]])
        until(lambda: sql.queries()[query]["state"] == "RUNNING", "the state RUNNING", 60)

        sql.run(f"PAUSE {query};")
        consumed = sql.queries()[query]["statistics"]["consumedTotal"]
        sql.insert("texts", [{"v": "later"}])
        until(lambda: sql.queries()[query]["statistics"]["consumedTotal"] > consumed, "the paused query has fetched the record", 60)
        equal(sql.rows("SELECT LEN(v) FROM copies;"), [[500]], "the output of a paused query")
        sql.run(f"RESUME {query};")
        sql.await_rows("SELECT LEN(v) FROM copies;", [[5], [500]])


@check("limits", 120)
def limits():
    """Each limit rejects with its name, and the server continues."""
    with start({"ksql.max.push.queries": 2, "ksql.query.pull.max.concurrent.requests": 0}) as sql:
        stream(sql, "limited", "k INT PRIMARY KEY, v STRING", kind="TABLE")
        sql.run(f"CREATE TABLE copy WITH (KAFKA_TOPIC='{name('copy')}') AS SELECT * FROM limited;")
        endless = "SELECT * FROM limited EMIT CHANGES;"
        with sql.push(endless), sql.push(endless):
            true("ksql.max.push.queries" in sql.fails(42900, endless, "/query-stream"), "push queries")
        until(lambda: sql.send("/query-stream", {"sql": endless.replace(";", " LIMIT 0;")}).status == 200, "room for a push query")
        true("max.concurrent.requests" in sql.fails(42900, "SELECT * FROM copy;", "/query"), "pull queries")
        sql.fails(40001, f"INSERT INTO limited VALUES (1, '{'x' * (2 << 20)}');")
        sql.fails(40001, f"INSERT INTO limited VALUES ({'(' * 100_000}1{')' * 100_000}, 'x');")
        sql.fails(40000, "UNDEFINE a;" * 100_001)
        equal([it["error_code"] for it in sql.insert("limited", [{"k": 1, "v": "x" * (2 << 20)}])], [40001], "a record that is too large")
        equal([it["error_code"] for it in sql.insert("limited", [{"k": 1, "v": "x" * (4 << 20)}])], [40000], "a line that is too long")
        equal(sql.run("".join(f"INSERT INTO limited VALUES ({n}, 'x');" for n in range(200))), [], "many inserts")
        equal(sql.stop(), 0, "the exit code")


@check("command-topic", 180)
def command_topic():
    """Records of ksqlDB and of a newer version are refused, and nothing is written after them."""
    def refusal(service):
        file = configuration({"ksql.service.id": service})
        return klamm("sql", "serve", "-b", Environment.bootstrap, "--listen", "127.0.0.1:0", "--config", file, code=1).stderr

    def records(topic):
        return klamm("consume", topic, "-b", Environment.bootstrap, "--from-beginning", "--exit-at-end").stdout.count("\n")

    foreign = "_confluent-ksql-foreign_command_topic"
    klamm("topic", "create", foreign, "-b", Environment.bootstrap, "--partitions", "1")
    produce(Environment.bootstrap, foreign, ['{"statement": "CREATE STREAM S (A INT) WITH (...);", "version": 15}'])
    true("was written by ksqlDB" in refusal("foreign"), "ksqlDB's topic")
    equal(records(foreign), 1, "its records")
    with start({"ksql.service.id": "newer"}) as sql:
        produce(Environment.bootstrap, "_confluent-ksql-newer_command_topic", ['{"klamm": 2}'])
        true("newer version" in sql.fails(50000, "CREATE TYPE t AS INT;"), "a statement")
        equal((sql.send("/info").json()["KsqlServerInfo"]["serverStatus"], len(sql.run("SHOW STREAMS;"))), ("DEGRADED", 1), "the server")
    true("newer version" in refusal("newer"), "a restart")
    with start({"ksql.service.id": "ended"}) as sql:
        topic = stream(sql, "kept")
        sql.run(f"CREATE TABLE gone WITH (KAFKA_TOPIC='{name('gone')}') AS SELECT v, COUNT(*) FROM kept GROUP BY v;")
        equal(sql.rows("SELECT * FROM gone;"), [], "an empty table")
        sql.send("/ksql/terminate", {"deleteTopicList": [".*"]}, 200)
        sql.fails(50304, "SHOW STREAMS;")
    topics = shared().topics()
    equal((topic in topics, [it for it in topics if "ksql-ended" in it or it == name("gone")]), (True, []), "after /ksql/terminate")


@check("registry-and-connect", 300)
def registry_and_connect():
    """Schemas are registered, inferred and deleted, and a connector feeds a stream."""
    with Platform("registry", "connect") as platform, SqlServer(platform.bootstrap, {
            "ksql.schema.registry.url": platform.urls["registry"], "ksql.connect.url": platform.urls["connect"]}) as sql:
        for form in ("AVRO", "PROTOBUF", "JSON_SR"):
            sql.run(f"CREATE STREAM a (k INT KEY, v STRING) WITH (KAFKA_TOPIC='a', FORMAT='{form}', PARTITIONS=1);"
                    f"CREATE STREAM inferred WITH (KAFKA_TOPIC='a', FORMAT='{form}'); ASSERT SCHEMA SUBJECT 'a-value';"
                    "CREATE TABLE counts AS SELECT v, COUNT(*) AS n FROM inferred GROUP BY v; INSERT INTO a VALUES (1, 'x');")
            sql.insert("a", [{"k": 2, "v": "x"}])
            sql.await_rows("SELECT * FROM counts WHERE v = 'x';", [["x", 2]])
            equal(sql.rows("SELECT * FROM counts EMIT CHANGES LIMIT 1;", EARLIEST)[0][0], "x", form)
            with sql.push("PRINT a FROM BEGINNING LIMIT 1;", path="/query") as printed:
                true(form in "".join(printed.lines()), f"PRINT of {form}")
            sql.run("DROP TABLE counts DELETE TOPIC; DROP STREAM inferred; DROP STREAM a DELETE TOPIC;"
                    "ASSERT NOT EXISTS SCHEMA SUBJECT 'a-value'; ASSERT NOT EXISTS TOPIC a TIMEOUT 1 MINUTE;"
                    "ASSERT NOT EXISTS TOPIC COUNTS TIMEOUT 1 MINUTE;")
            for subject in ("a-key", "a-value", "COUNTS-key", "COUNTS-value"):
                Client(platform.urls["registry"]).send(f"/subjects/{subject}/versions", status=404)

        plugins = sql.run("SHOW CONNECTOR PLUGINS;")[0]["connectorsPlugins"]
        datagen = next(it["className"] for it in plugins if it["className"].endswith("DatagenConnector"))
        settings = (f"WITH ('connector.class'='{datagen}', 'kafka.topic'='users', 'quickstart'='users', 'iterations'=3, 'max.interval'=1,"
                    " 'value.converter'='org.apache.kafka.connect.json.JsonConverter', 'value.converter.schemas.enable'=false);")
        sql.run("CREATE STREAM users (userid STRING) WITH (KAFKA_TOPIC='users', VALUE_FORMAT='JSON', PARTITIONS=1);")
        sql.fails(40001, f"CREATE SINK CONNECTOR feed {settings}")
        equal(sql.run(f"CREATE SOURCE CONNECTOR feed {settings}")[0]["info"]["name"], "FEED", "the connector")
        equal(sql.run(f"CREATE SOURCE CONNECTOR IF NOT EXISTS feed {settings}")[0]["@type"], "warning_entity", "IF NOT EXISTS")
        sql.await_rows("SELECT COUNT(userid) FROM users;", [[3]])
        until(lambda: [it["state"] for it in sql.run("SHOW SOURCE CONNECTORS;")[0]["connectors"]] == ["RUNNING (1/1 tasks RUNNING)"], "it runs", 60)
        until(lambda: [it["name"] for it in sql.run("DESCRIBE CONNECTOR feed;")[0]["sources"]] == ["USERS"], "its stream", 60)
        equal([it["@type"] for it in sql.run("DROP CONNECTOR feed; DROP CONNECTOR IF EXISTS feed;")], ["drop_connector", "warning_entity"], "DROP")


@check("configuration-short")
def container_variables():
    """The variables of ksqlDB's image are read, and a setting that cannot be honoured is refused."""
    def attempt(code, **variables):
        done = klamm("sql", "serve", "--config-from-env", "--check", code=code, variables={f"KSQL_{key}": it for key, it in variables.items()})
        return done.stderr

    equal(attempt(0, BOOTSTRAP_SERVERS="127.0.0.1:9092", LISTENERS="http://0.0.0.0:8088", KSQL_SERVICE_ID="orders_", HOST_NAME="localhost",
                  KSQL_SCHEMA_REGISTRY_URL="http://127.0.0.1:8081", KSQL_CONNECT_URL="http://127.0.0.1:8083", CACHE_MAX_BYTES_BUFFERING="0",
                  KSQL_STREAMS_AUTO_OFFSET_RESET="earliest", KSQL_STREAMS_PROCESSING_GUARANTEE="exactly_once_v2",
                  KSQL_LOGGING_PROCESSING_TOPIC_AUTO_CREATE="true", KSQL_STREAMS_PRODUCER_COMPRESSION_TYPE="lz4",
                  KSQL_STREAMS_NUM_STANDBY_REPLICAS="1"), "", "the warnings")
    true("ksql.no.such" in attempt(0, KSQL_NO_SUCH="1"), "an unknown key")
    for key, value in {"KSQL_SERVICE_ID": "a/b", "KSQL_QUERIES_FILE": write("q.sql", ""), "KSQL_MAX_PUSH_QUERIES": "many",
                       "KSQL_STREAMS_PROCESSING_GUARANTEE": "often", "KSQL_ACCESS_VALIDATOR_ENABLE": "on", "KSQL_CONNECT_URL": WORK}.items():
        attempt(2, **{key: value})


if __name__ == "__main__":
    main("SQL server", "")
