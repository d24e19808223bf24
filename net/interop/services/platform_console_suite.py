"""The console's pages for schemas, connectors, SQL, the data flow and the balancer, with real clicks in Debian's Chromium."""

import functools
import json
import re
import tempfile
import urllib.parse

from support import WORK, Platform, Server, klamm, request, write

from check import check, equal, main, true, until
from visitors import Visitor, administrator, console
from window import Window

MARKUP = "<img src=x onerror=document.title='broken'>"
DATAGEN = "io.confluent.kafka.connect.datagen.DatagenConnector"


class Services:
    """A broker with all services, and a console for them."""

    def __init__(self):
        self.platform = Platform("registry", "connect")
        self.bootstrap, self.urls = self.platform.bootstrap, dict(self.platform.urls)
        settings = {"ksql.schema.registry.url": self.urls["registry"], "ksql.streams.state.dir": tempfile.mkdtemp(dir=WORK)}
        self.sql = Server("sql", "serve", "-b", self.bootstrap, "--listen", "127.0.0.1:0", "--config", write("sql.properties", settings))
        self.options = ["--schema-registry", self.urls["registry"], "--connect-url", self.urls["connect"], "--sql-url", self.sql.url]
        self.console = console(self.bootstrap, *self.options)

    def klamm(self, *arguments, text=None):
        return klamm(*arguments, "-b", self.bootstrap, text=text).stdout

    def execute(self, statements):
        return request("POST", f"{self.sql.url}/ksql", {"ksql": statements}, status=200).json()


services = functools.cache(Services)
window = functools.cache(Window)


def setting(key):
    return f"[name='config:{key}']"


def create_connector(browser):
    browser.click("nav a[href='/connectors']")
    browser.click("a[href='/connectors/new']")
    browser.click(f"a[href$='{DATAGEN}']")
    for key, value in {"name": "views", "max.interval": "50"}.items():
        browser.type(setting(key), value)
    for key, value in {"quickstart": "pageviews", "value.converter": "io.confluent.connect.avro.AvroConverter"}.items():
        browser.click(f"{setting(key)} option[value='{value}']")
    browser.type("[name=more]", f"value.converter.schema.registry.url={services().urls['registry']}")
    browser.click(".settings button.primary")
    browser.expect(".setting:has([aria-invalid])", 'Missing required configuration "kafka.topic"')
    browser.audit()
    browser.type(setting("kafka.topic"), "pageviews")
    browser.click(".settings button.primary")
    browser.expect("#notices", "Created connector views.")
    browser.expect(".facts", "pageviews")


def evolve_schema(browser):
    browser.click("nav a[href='/schemas']")
    browser.click("a[href$='pageviews-value']")
    browser.click(".tabs a[href^='/schema/edit']")
    browser.expect("form.card", "Schema")
    schema = json.loads(browser.run("return document.querySelector('[name=schema]').value"))
    schema["fields"].append({"name": "referrer", "type": "string", "doc": MARKUP})
    browser.fill("[name=schema]", json.dumps(schema))
    browser.click("[data-check]")
    browser.expect("#verdict", "Not compatible")
    browser.audit()
    schema["fields"][-1]["default"] = ""
    browser.fill("[name=schema]", json.dumps(schema))
    browser.click("[data-check]")
    browser.expect("#verdict .notice", "Compatible")
    browser.click("form.card button.primary")
    browser.expect("#notices", "Registered schema")
    browser.audit()
    browser.click(".tabs a[href^='/schema/differences']")
    browser.expect(".differences", MARKUP)
    true("referrer" in browser.run("return [...document.querySelectorAll('ins')].map(it => it.textContent).join()"), "the new field")


def run_queries(browser):
    browser.click("nav a[href='/sql']")
    browser.expect("#editor", "Run")
    browser.sql("CREATE STREAM views WITH (KAFKA_TOPIC='pageviews', VALUE_FORMAT='AVRO');\n  SELECT nope FROM views;")
    browser.expect(".notice.bad", "line 2:10")
    equal(browser.run("const it = document.activeElement; return it.value.slice(it.selectionStart)"), "nope FROM views;", "the cursor")
    browser.sql("CREATE TABLE per_user AS SELECT userid, COUNT(*) AS total FROM views WINDOW TUMBLING (SIZE 1 MINUTE) GROUP BY userid;\n"
                "SELECT * FROM per_user EMIT CHANGES")
    browser.expect("#rows tbody", "User_")
    true("WINDOWSTART" in browser.text("#rows thead"), "the bounds of the window")
    browser.click("#stop")
    browser.expect("#progress", "Stopped.")
    until(lambda: [it["queryType"] for it in services().execute("SHOW QUERIES;")[0]["queries"]] == ["PERSISTENT"], "the push query ends")
    browser.audit()


@check("pipeline-short", limit=300)
def pipeline():
    """A connector, its Avro records, a new schema version and a windowed query, and all of them in the graph."""
    browser = window().log_in(services().console)
    create_connector(browser)
    browser.click(".facts a[href='/topic?name=pageviews']")
    browser.click(".tabs a[href^='/records']")
    browser.expect("#records", "User_")
    evolve_schema(browser)
    run_queries(browser)
    browser.click("nav a[href='/flow']")
    browser.expect("#graph", "CTAS_PER_USER")
    nodes = browser.run("return [...document.querySelectorAll('.node strong')].map(it => [it.innerText, it.getBoundingClientRect().x])")
    names = [re.sub(r"_\d+$", "", name) for name, _ in sorted(nodes, key=lambda node: node[1])]
    equal(names, ["views", "pageviews", "CTAS_PER_USER", "PER_USER"], "the graph from left to right")
    until(lambda: browser.run("return document.querySelectorAll('.edge.active').length"), "records flow along an edge", pause=0.2)
    browser.audit()
    browser.click(".node[href^='/sql/query']")
    browser.expect("main", "Plan")
    browser.audit()
    browser.open("/connector?name=views")
    browser.click("#pause")
    until(lambda: request("GET", f"{services().urls['connect']}/connectors/views/status").json()["connector"]["state"] == "PAUSED", "paused")
    equal(browser.complaints(), [], "errors in the browser")


@check("dead-letters-short", limit=180)
def dead_letters():
    """A replay keeps the bytes. Markup in a name, an error and a record stays text, and a password stays hidden."""
    world, name = services(), urllib.parse.quote(MARKUP, safe="")
    world.klamm("topic", "create", "inbox", "--partitions", "1")
    world.klamm("produce", "inbox", "-K", ":", "-H", "trace=1", text=f"\0\1:\0\2{MARKUP}\n")
    # Its only record is not JSON, so it never sends a request.
    config = {"connector.class": "io.confluent.connect.http.HttpSinkConnector", "http.api.url": world.urls["registry"], "topics": "inbox",
              "connection.password": "s3cret-value", "errors.tolerance": "all", "errors.deadletterqueue.topic.name": "failed",
              "errors.deadletterqueue.topic.replication.factor": "1", "errors.deadletterqueue.context.headers.enable": "true"}
    request("PUT", f"{world.urls['connect']}/connectors/{name}/config", config, status=201)
    browser = window().log_in(world.console)
    until(lambda: browser.open(f"/connector/dead-letters?name={name}") or MARKUP in browser.text("tbody"), "the dead letter", pause=0.3)
    browser.audit()
    browser.click("tbody button")
    browser.expect("#notices", "Replayed 1 dead letter")
    first, second = map(json.loads, world.klamm("-o", "json", "consume", "inbox", "--from-beginning", "-n", "2").splitlines())
    equal({**second, "offset": 0}, first, "the replayed record")
    for path in ["/connectors", "/flow", f"/connector?name={name}", f"/connector/offsets?name={name}", f"/connector/config?name={name}"]:
        browser.open(path)
        true(MARKUP in browser.text("main") and browser.run("return document.images.length") == 0, f"the name is text on {path}")
    true("s3cret" not in browser.run("return document.body.outerHTML"), "the password is not in the form")
    browser.open(f"/connector?name={name}#delete")
    browser.type("[name=typed]", MARKUP)
    browser.click("#delete button")
    browser.expect("#notices", "Deleted connector")


@check("many-rows-short", limit=180)
def many_rows():
    """The page keeps a bounded number of rows, and they stay text."""
    world = services()
    world.execute("CREATE STREAM many (n INT, note STRING) WITH (KAFKA_TOPIC='many', PARTITIONS=1, VALUE_FORMAT='JSON');")
    world.klamm("produce", "many", text="".join(json.dumps({"n": number, "note": MARKUP}) + "\n" for number in range(5_000)))
    browser = window().log_in(world.console)
    browser.open("/sql")
    browser.sql("SELECT * FROM many EMIT CHANGES;")
    browser.expect("#progress", "5,000 rows")
    equal(browser.text("#rows tbody tr").split("\t"), ["4999", MARKUP], "the newest row")
    equal(browser.run("return [document.querySelectorAll('#rows tbody tr').length, document.images.length]"), [500, 0], "rows and images")
    browser.click("#stop")
    browser.expect("#progress", "Stopped.")


@check("permissions-short", limit=180)
def permissions():
    """The services here have no authentication, so only the console stands between a visitor and a change."""
    world = services()
    world.execute("".join(f"CREATE STREAM {it} (n INT) WITH (KAFKA_TOPIC='{it}', PARTITIONS=1, VALUE_FORMAT='JSON');"
                          f"INSERT INTO {it} VALUES (4711);" for it in ("shared", "secret")))
    plain = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="root" password="root-secret"'
    own = write("root.properties", {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.jaas.config": f"{plain};"})
    settings = write("secured.properties", {
        "listeners": "SASL_PLAINTEXT://127.0.0.1:0", "log.dirs": tempfile.mkdtemp(dir=WORK), "sasl.enabled.mechanisms": "PLAIN",
        "inter.broker.listener.name": "SASL_PLAINTEXT", "sasl.mechanism.inter.broker.protocol": "PLAIN", "super.users": "User:root",
        "listener.name.sasl_plaintext.plain.sasl.jaas.config": f'{plain} user_root="root-secret" user_alice="alice-secret" user_bob="bob-secret";',
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"})
    changes = [("/connector/save", {"config:name": "x"}), ("/connector/control", {"name": "views", "verb": "resume"}),
               ("/connector/delete", {"name": "views", "typed": "views"}), ("/connector/offsets/reset", {"name": "views", "typed": "views"}),
               ("/schema/register", {"subject": "shared-value", "format": "AVRO", "schema": '"int"'}), ("/schema/level", {"subject": "a"}),
               ("/sql/query/control", {"id": "a", "verb": "PAUSE"}), ("/balancer/execute", {}), ("/balancer/stop", {})]
    with Server("serve", "--config", settings) as broker:
        for operation, resource in [("describe", "cluster"), ("describe-configs", "cluster"), ("read", "topic:shared")]:
            klamm("acl", "add", "allow", "User:alice", operation, resource, "-b", broker.ready["address"], "--command-config", own)
        with console(broker.ready["address"], "--kafka-login", "--command-config", own, *world.options) as server:
            alice, bob = Visitor(server), Visitor(server)
            alice.post("/login", user="alice", password="alice-secret")
            bob.post("/login", user="bob", password="bob-secret")
            until(lambda: "4711" in alice.call("/sql/run", statements="SELECT * FROM shared;"), "a query on a topic that she may read")
            for statements in ["SELECT * FROM secret;", "PRINT secret;", "DEFINE s = 'secret'; SELECT * FROM ${s};", "DROP STREAM shared;"]:
                true("not authorized" in alice.call("/sql/run", statements=statements), statements)
            true("SECRET" not in alice.text("/sql/sources") and "/connectors/new" not in alice.text("/connectors"), "what she is offered")
            for path, fields in changes:
                alice.submit(path, **fields)
                true("not authorized" in alice.text("/schemas"), path)
            for path in ["/connectors", "/connector/config?name=views", "/sql/queries", "/schema?subject=pageviews-value", "/balancer/plan"]:
                true("not authorized" in bob.text(path), path)
    with console(world.bootstrap, "--read-only", *world.options) as server:
        reader = administrator(server)
        reader.token_page = "/sql"
        true("read-only" in reader.call("/sql/run", statements="SHOW STREAMS; INSERT INTO shared VALUES (1);"), "a change in SQL")
        equal(reader.call("/sql/run", statements="SELECT * FROM shared;").count("<td"), 1, "rows in read-only mode")
        equal({reader.submit(path, **fields) for path, fields in changes}, {403}, "forms in read-only mode")


@check("balancer-short", limit=180)
def balancer():
    """A plan is previewed and executed. Then the balancer is down, and the other services are not configured."""
    with Platform(arguments=["--nodes", "2"]) as cluster:
        klamm("topic", "create", "orders", "--partitions", "4", "--replication-factor", "1", "-b", cluster.bootstrap)
        file = write("balancer.properties", {"execution.progress.check.interval.ms": 200})
        with Server("balancer", "serve", "-b", cluster.bootstrap, "--listen", "127.0.0.1:0", "--config", file) as service, \
                console(cluster.bootstrap, "--balancer-url", service.url) as server:
            browser = window().log_in(server)
            browser.click("nav a[href='/balancer']")
            browser.click("a[href='/balancer/plan']")
            browser.click("option[value=demote_broker]")
            browser.click("form[action='/balancer/plan'] button")
            browser.expect("main", "needs the IDs of brokers")
            browser.click("option[value=remove_broker]")
            browser.type("[name=brokers]", "2")
            browser.click("form[action='/balancer/plan'] button")
            browser.expect("[aria-label=Moves]", "2 → 1")
            browser.audit()
            browser.click("form[action='/balancer/execute'] button")
            browser.expect("main", "completed")
            browser.audit()
            service.kill()
            admin = administrator(server)
            true("The balancer is unavailable" in admin.text("/balancer") and "orders" in admin.text("/topics"), "a service that is down")
            for path in ["/schemas", "/connectors", "/sql"]:
                true("is not configured" in admin.text(path), path)


@check("service-down-short", limit=120)
def service_down():
    """A running query reports the loss of its server, and the graph goes on without the queries."""
    world = services()
    world.execute("CREATE STREAM quiet (n INT) WITH (KAFKA_TOPIC='quiet', PARTITIONS=1, VALUE_FORMAT='JSON');")
    browser = window().log_in(world.console)
    browser.open("/sql")
    browser.sql("SELECT * FROM quiet EMIT CHANGES;")
    browser.expect("#rows", "INTEGER")
    world.sql.kill()
    browser.expect("#results", "the connection to the SQL server was lost")
    for path, text in [("/sql/queries", "The SQL server is unavailable"), ("/flow", "Queries are not shown"), ("/schemas", "Register schema")]:
        browser.open(path)
        browser.expect("main", text)


if __name__ == "__main__":
    main("chromium, services", "")
