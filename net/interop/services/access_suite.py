"""One identity, one permission model and one audit log, on `klamm serve --secure`."""

import concurrent.futures
import functools
import http.client
import json

from secured import PATHS, Secured
from support import WORK, klamm, write

from check import check, equal, main, true, until

AVRO = {"Content-Type": "application/vnd.kafka.avro.v2+json"}
SCHEMA = json.dumps({"type": "record", "name": "Pay", "fields": [{"name": "salary", "type": "string"}]})
TEAM = """CREATE STREAM {0}_users (userid STRING, regionid STRING) WITH (KAFKA_TOPIC='{0}-users', PARTITIONS=1, VALUE_FORMAT='JSON');
CREATE TABLE {0}_regions WITH (KAFKA_TOPIC='{0}-regions', VALUE_FORMAT='AVRO') AS SELECT regionid, COUNT(*) n FROM {0}_users GROUP BY regionid;
CREATE SOURCE CONNECTOR `{0}-users` WITH ('connector.class'='Datagen', 'quickstart'='users', 'kafka.topic'='{0}-users',
    'value.converter'='org.apache.kafka.connect.json.JsonConverter', 'value.converter.schemas.enable'='false');"""


@functools.cache
def platform():
    secured = Secured("--certificate-login", settings={"connections.max.reauth.ms": 6000, "klamm.audit.file": f"{WORK}/audit.jsonl"})
    for user, *roles in [("alice", "owner:payroll"), ("bob", "owner:shop"), ("nobody",), ("root", "admin")]:
        secured.add(user, *roles)
    secured.call("alice", "POST", "registry", "/subjects/payroll-value/versions", {"schema": SCHEMA}, status=200)
    for topic in ["payroll", "shop"]:
        secured.klamm("topic", "create", topic)
    return secured


def scram(user):
    login = f'org.apache.kafka.common.security.scram.ScramLoginModule required username="{user}" password="secret";'
    return {"sasl.mechanism": "SCRAM-SHA-512", "sasl.jaas.config": login}


def datagen(topic, **more):
    return {"connector.class": "Datagen", "quickstart": "users", "kafka.topic": topic, **more}


def put(user, name, config, status=201):
    return platform().call(user, "PUT", "connect", f"/connectors/{name}/config", config, status=status)


def task_says(name, text):
    def status():
        return platform().call("root", "GET", "connect", f"/connectors/{name}/tasks/0/status").body.decode()
    try:
        until(lambda: text in status(), f"{text!r} in the status of {name}", seconds=60, pause=0.2)
    except AssertionError as error:
        raise AssertionError(f"{error}: {status()}") from error


@check("two-teams-in-five-commands", limit=400)
def two_teams():
    teams = {"alice": "payroll", "bob": "shop"}

    def total(user):
        rows = secured.klamm("sql", "--profile", user, "-o", "csv", "-e", f"SELECT n FROM {teams[user]}_regions;", code=None)
        return sum(int(row) for row in rows.splitlines() if row.isdigit())

    with Secured() as secured:
        for user, team in teams.items():
            secured.klamm("user", "add", user, "--role", f"owner:{team}", "--save-profile")
            secured.klamm("sql", "--profile", user, "-e", TEAM.format(team))

        for (user, own), other in zip(teams.items(), ["shop", "payroll"]):
            until(lambda: total(user), f"rows of {own}", seconds=90, pause=0.5)
            for command in [("topic", "list"), ("schema", "list"), ("connect", "list"), ("sql", "-e", "SHOW QUERIES;")]:
                shown = secured.klamm(*command, "--profile", user).lower()
                true(own in shown and other not in shown, f"{command} shows {user} only {own}: {shown}")
            true("lacks the permission Read" in secured.klamm("sql", "--profile", user, "-e", f"SELECT * FROM {other}_regions;", code=1), "SELECT")
        true("subject" in secured.klamm("acl", "why", "User:alice", "write", "subject:payroll-x").lower(), "the rule is explained")
        before = total("bob")
        equal(secured.stop(), 0, "the exit code after Ctrl-C")

    true("add --secure" in klamm("serve", "--data", f"{secured.home}/data", "--listen", "127.0.0.1:0", code=2).stderr, "an open start is refused")
    with Secured(home=secured.home) as secured:
        teams["secure"] = "shop"
        until(lambda: total("secure") > before + 5, "the connector and the query continue after a restart", seconds=120, pause=0.5)


@check("a-changed-password-ends-access-everywhere", limit=200)
def changed_password():
    secured = platform()
    secured.add("carol", "admin")
    secured.sql("carol", "CREATE STREAM quiet (n INT) WITH (KAFKA_TOPIC='quiet', PARTITIONS=1, VALUE_FORMAT='JSON');")
    for service, path in PATHS.items():
        secured.call("carol", "GET", service, path, status=200)
        secured.call("invented", "GET", service, "/metrics", status=401)

    pool = concurrent.futures.ThreadPoolExecutor()
    query = pool.submit(secured.call, "carol", "POST", "sql", "/query-stream", {"sql": "SELECT * FROM quiet EMIT CHANGES;"})
    until(lambda: "PUSH" in secured.sql("carol", "SHOW QUERIES;"), "the push query runs")
    secured.klamm("user", "add", "carol", text="another\n")
    for service, path in PATHS.items():
        until(lambda: secured.call("carol", "GET", service, path).status == 401, f"{service} refuses the old password", pause=0.3)
    true(isinstance(query.exception(60), http.client.IncompleteRead) or b"error_code" in query.result().body, "the push query ends with an error")


@check("no-service-lends-the-registry", limit=200)
def registry_through_others():
    secured = platform()
    for user in ["nobody", "bob"]:
        secured.call(user, "POST", "rest", "/topics/payroll", {"value_schema": '"int"', "records": [{"value": 1}]}, headers=AVRO, status=403)
    cluster = secured.call("bob", "GET", "rest", "/v3/clusters").json()["data"][0]["cluster_id"]
    secured.call("bob", "POST", "rest", f"/v3/clusters/{cluster}/topics/shop/records",
                 {"value": {"type": "AVRO", "subject": "payroll-new", "schema": '"int"', "data": 1}})
    equal([it["subject"] for it in secured.call("root", "GET", "registry", "/schemas").json()], ["payroll-value"], "the versions")
    secured.audited(service="registry", principal="User:bob", via="User:klamm-rest", result="denied")

    secured.klamm("produce", "shop", text="\0\0\0\0\1\2x\n")
    printed = {user: secured.call(user, "POST", "sql", "/query", {"ksql": "PRINT 'shop' FROM BEGINNING LIMIT 1;"}).body for user in ["root", "bob"]}
    true(b"salary" in printed["root"], f"the record has alice's schema: {printed}")
    for shown in [printed["bob"].decode(),
                  secured.sql("bob", "CREATE STREAM shop_x WITH (KAFKA_TOPIC='shop', VALUE_FORMAT='AVRO', VALUE_SCHEMA_ID=1);", status=400),
                  secured.call("bob", "POST", "rest", "/topics/shop", {"value_schema_id": 1, "records": [{"value": {}}]}, headers=AVRO).body.decode()]:
        true("salary" not in shown.lower(), f"bob does not get her field: {shown}")
    secured.call("bob", "GET", "registry", "/subjects", headers={"Klamm-On-Behalf-Of": "user=alice"}, status=403)


@check("a-connector-reaches-only-its-owners-topics", limit=300)
def connectors():
    secured, sink = platform(), {"connector.class": "FileStreamSink", "file": write("loot", ""),
                                 "value.converter": "org.apache.kafka.connect.storage.StringConverter"}
    route = {"transforms": "r", "transforms.r.type": "org.apache.kafka.connect.transforms.RegexRouter", "transforms.r.regex": ".*",
             "transforms.r.replacement": "payroll"}
    put("bob", "shop-routed", datagen("shop-a", **route))
    task_says("shop-routed", "lacks the permission")
    equal(secured.records("payroll"), [], "the records of payroll")
    put("bob", "shop-forged", datagen("payroll", **{"klamm.owner": "User:alice"}), status=403)

    true(put("bob", "shop-file", {**sink, "topics": "shop"}, status=None).status in (400, 403), "the worker's files need a permission")
    secured.klamm("acl", "add", "allow", "User:bob", "read", "service:connect")
    put("bob", "shop-loot", {**sink, "topics": "payroll"}, status=403)
    put("root", "configs", {**sink, "topics": "connect-configs"})
    task_says("configs", "reserved for the service itself")
    secured.klamm("produce", "payroll-text", text="confidential\n")
    secured.klamm("produce", "shop-text", text="public\n")
    put("bob", "shop-all", {**sink, "topics.regex": ".*-(text|configs)"})
    with open(sink["file"], encoding="utf-8") as file:
        equal(until(file.read, "the sink writes", seconds=60), "public\n", "what a pattern matches")

    put("bob", "shop-avro", datagen("shop-avro", **{"value.converter": "io.confluent.connect.avro.AvroConverter"}))
    secured.audited(principal="User:bob", via="User:klamm-connect", resource="subject:shop-avro-value", result="success")
    secured.klamm("acl", "add", "deny", "User:bob", "write", "topic:shop-avro")
    task_says("shop-avro", "lacks the permission Write")


@check("a-query-has-an-owner", limit=300)
def queries():
    secured = platform()
    secured.sql("alice", """CREATE STREAM payroll_s (n INT) WITH (KAFKA_TOPIC='payroll-s', PARTITIONS=1, VALUE_FORMAT='JSON');
        CREATE TYPE payroll_t AS INT; INSERT INTO payroll_s VALUES (1);""")
    copy = "CREATE STREAM shop_copy WITH (KAFKA_TOPIC='shop-copy') AS SELECT * FROM payroll_s;"
    for statement in [copy, "CREATE STREAM shop_alias (n INT) WITH (KAFKA_TOPIC='payroll-s', VALUE_FORMAT='JSON');"]:
        secured.sql("bob", statement, status=403)
    true("shop-copy" not in secured.klamm("topic", "list"), "a refused statement creates no topic")

    secured.klamm("acl", "grant", "reader", "User:bob", "payroll")
    for statement in ["DROP STREAM payroll_s;", "DROP TYPE payroll_t;"]:
        secured.sql("bob", statement, status=403)
    secured.sql("bob", copy)
    until(lambda: secured.records("shop-copy"), "the query copies", seconds=60, pause=0.3)

    secured.klamm("acl", "revoke", "reader", "User:bob", "payroll")
    until(lambda: "lacks the permission Read" in secured.sql("bob", "SHOW QUERIES EXTENDED;"), "the query stops", pause=0.3)
    secured.sql("alice", "INSERT INTO payroll_s VALUES (2);")
    equal(len(secured.records("shop-copy")), 1, "the copies without the permission")
    secured.klamm("acl", "grant", "reader", "User:bob", "payroll")
    until(lambda: '{"N":2}' in secured.records("shop-copy"), "the query continues", seconds=60, pause=0.3)
    secured.klamm("acl", "revoke", "reader", "User:bob", "payroll")
    secured.audited(service="sql", principal="User:bob", action="CREATE", resource="sql:SHOP_COPY", result="success")


@check("client-certificates", limit=200)
def certificates():
    secured = platform()
    secured.klamm("storage", "certificates", "--directory", secured.files, "--client", "alice")
    tls = secured.context()
    tls.load_cert_chain(f"{secured.files}/alice.pem")
    true("payroll-value" in secured.call(None, "GET", "registry", "/subjects", tls=tls, status=200).json(), "her subject")
    topics = secured.call(None, "GET", "rest", "/topics", tls=tls, status=200).json()
    true("payroll" in topics and "shop" not in topics, f"the proxy has her permissions in Kafka: {topics}")
    true("payroll" in secured.call(None, "POST", "sql", "/ksql", {"ksql": "SHOW TOPICS;"}, tls=tls, status=200).body.decode(), "and so has SQL")
    secured.call(None, "GET", "balancer", PATHS["balancer"], tls=tls, status=403)

    console = secured.ready["console"]
    secured.call(None, "POST", console, "/login/certificate", status=401)
    cookie = secured.call(None, "POST", console, "/login/certificate", tls=tls, status=303).headers["Set-Cookie"].split(";")[0]
    foreign = secured.call("bob", "POST", "registry", "/subjects/shop-own/versions", {"schema": SCHEMA.replace("salary", "turnover")}).json()["id"]
    secured.klamm("produce", "payroll-mixed", text=f"\0\0\0\0\1\2x\n\0\0\0\0{chr(foreign)}\2x\n")
    for path, own, other in [("/topics", "payroll", "shop"), ("/schemas", "payroll-value", "shop"), ("/records?topic=payroll-mixed", "salary", "turnover")]:
        page = secured.call(None, "GET", console, path, headers={"Cookie": cookie}, status=200).body.decode()
        true(own in page and other not in page, f"{path} shows only what is hers: {page[-1000:]}")


@check("several-instances", limit=300)
def instances():
    secured = platform()
    secured.add("second", "service:registry", "service:rest")
    with secured.separate("registry", scram("second")) as registry, secured.separate("rest", scram("second")) as rest:
        for index, url in enumerate([registry.url, "registry"]):
            path = f"/subjects/shop-{index}/versions"
            until(lambda: secured.call("bob", "POST", url, path, {"schema": '"int"'}).status == 200, "a registration", pause=0.3)
            secured.call("alice", "POST", url, path, {"schema": '"long"'}, status=403)
        secured.call("bob", "POST", "rest", "/consumers/shop", {"name": "one"}, headers=AVRO, status=200)
        secured.call("bob", "GET", rest.url, "/consumers/shop/instances/one/subscription", status=200)
        registry.stop()
    secured.call("root", "POST", "balancer", "/kafkacruisecontrol/rebalance?dryrun=false&json=true")
    true("AUTHORIZATION_FAILED" not in secured.log(), f"the role of each service suffices: {secured.log()[-1000:]}")


@check("sql-that-only-passes-credentials-on", limit=200)
def passing_through():
    secured = platform()
    secured.add("reader", "reader:payroll")
    settings = {"authentication.method": "NONE", "ksql.service.id": "passing_", "ksql.streams.state.dir": f"{WORK}/state"}
    with secured.separate("sql", scram("root"), **settings) as server:
        def execute(user, statements, status):
            secured.call(user, "POST", server.url, "/ksql", {"ksql": statements}, status=status)

        execute("alice", "CREATE STREAM s (n INT) WITH (KAFKA_TOPIC='payroll', VALUE_FORMAT='JSON'); CREATE TYPE t AS INT;", 200)
        for statement in ["DROP STREAM s;", "DROP TYPE t;"]:
            execute("reader", statement, 403)
            execute("alice", statement, 200)
        for user, status in [("invented", 401), ("reader", 200)]:
            secured.call(user, "GET", server.url, "/metrics", status=status)


@check("audit-log", limit=200)
def audit_log():
    secured = platform()
    client = write("bob.properties", {"security.protocol": "SASL_SSL", "ssl.truststore.location": f"{secured.files}/ca.pem", **scram("bob")})
    klamm("topic", "delete", "payroll", "-b", secured.ready["address"], "--command-config", client, code=1)
    secured.audited(service="broker", principal="User:bob", address="127.0.0.1", resource="topic:payroll", result="denied")
    secured.audited(service="broker", principal="User:admin", action="CreateTopics", resource="topic:payroll", result="success")
    secured.audited(service="broker", action="AlterUserScramCredentials", resource="alice")
    equal([it for it in map(json.loads, secured.records("_klamm_audit")) if it["result"] == "denied" and "klamm-" in it["principal"]], [],
          "the denials of services")

    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        list(pool.map(lambda index: secured.call("nobody", "GET", "registry", f"/subjects/flood%0A{index}/versions", status=403), range(500)))
    secured.klamm("topic", "create", "after-the-flood")
    secured.audited(resource="topic:after-the-flood")
    with open(f"{WORK}/audit.jsonl", encoding="utf-8") as file:
        entries = [json.loads(line) for line in file]
    true(0 < sum("flood\n" in it["resource"] for it in entries) <= 400, "a flood is cut off")
    true("secret" not in json.dumps(entries), "no password is in the log")


@check("an-open-api-with-kafka-credentials-is-reported")
def open_api():
    settings = {f"kafkastore.{key}": value for key, value in {"security.protocol": "SASL_PLAINTEXT", **scram("any")}.items()}
    for more, is_reported in [({}, True), ({"authentication.method": "NONE"}, False)]:
        done = klamm("registry", "serve", "--check", "--config", write("open.properties", {**settings, **more}))
        equal("its API is open" in done.stderr, is_reported, f"the warning with {more}")


if __name__ == "__main__":
    main("access", "")
