"""What a new user does first: the quick starts, files, commands that find their services, and the demo in the console."""

import base64
import functools
import json
import os
import pathlib
import re
import subprocess

from support import PROGRAM, ROOT, SECONDS_MAX, WORK, Platform, klamm, write

from check import check, equal, main, true, until
from visitors import administrator, console
from window import Window

SERVICES = {"registry": 8081, "rest": 8082, "connect": 8083, "sql": 8088, "balancer": 9090}
SCHEMA = json.dumps({"type": "record", "name": "pay", "fields": [{"name": "id", "type": "int"}, {"name": "card", "type": ["null", "string"]}]})
demo = functools.cache(lambda: Platform(*SERVICES, arguments=["--demo"]))
plain = functools.cache(Platform)
demo_console = functools.cache(lambda: console(demo().bootstrap))
window = functools.cache(lambda: Window(size=(1400, 900)).log_in(demo_console()))


def run(*arguments, **options):
    return klamm(*arguments, "-b", demo().bootstrap, **options)


def picture(name):
    """Audits the page, and saves it in the directory $KLAMM_PICTURES."""
    if directory := os.environ.get("KLAMM_PICTURES"):
        pathlib.Path(directory, f"{name}.png").write_bytes(base64.b64decode(window().window("GET", "/screenshot")))
    window().audit()


@check("the-quick-starts-run-in-order", 400)
def quick_starts():
    os.symlink(PROGRAM, f"{WORK}/klamm")
    pages = {"tutorial": None, "getting-started": "## Consumer groups", "schema-registry": "## Identity", "connect": "## Modes",
             "rest-proxy": "## Producing", "sql/README": None}
    with Platform(*SERVICES, arguments=["--allow-directory", "."]) as platform:
        variables, printed = {**os.environ, "PATH": f"{WORK}:{os.environ['PATH']}", "KLAMM_BOOTSTRAP_SERVER": platform.bootstrap}, ""
        for page, end in pages.items():
            text = pathlib.Path(ROOT, f"docs/use/{page}.md").read_text(encoding="utf-8")
            for kind, block in re.findall(r"```(sh|sql)\n(.*?)```", text[:text.index(end)] if end else text, re.S):
                for name, port in SERVICES.items():
                    block = re.sub(rf"(http://)?(localhost|127.0.0.1):{port}", platform.urls[name], block)
                if "klamm serve" not in block:
                    command = ["bash", "-ec", block] if kind == "sh" else [PROGRAM, "sql", "-e", block]
                    done = subprocess.run(command, cwd=WORK, env=variables, capture_output=True, text=True, timeout=SECONDS_MAX, check=False)
                    equal(done.returncode, 0, f"{block}: {done.stderr}")
                    printed += done.stdout
        for expected in ('"userid":"User_', "lamp\n", '"invoices-value"', "tea\ncoffee\n", '"value":{"text":"hello"}', "KETTLE"):
            true(expected in printed, f"nothing has printed {expected}")


@check("the-demo-is-healthy", 200)
def healthy():
    true("User_" in run("consume", "visits", "-s", "-n", "1", "-f", "key-value").stdout, "the join has results")
    equal(json.loads(run("doctor", "-o", "json", code=None).stdout), {"findings": []}, "the findings")
    equal(re.findall(".*(?:WARN|ERROR).*", demo().log()), [], "the log")


@check("commands-find-the-schema", 120)
def schemas():
    run("schema", "register", "pay-value", write("pay.avsc", SCHEMA))
    error = run("produce", "pay", "-K", "\\t", "-H", "h=1", text='k\t{"id": 1, "card": "4711"}\n\nk\tnot json\n', code=1).stderr
    true("line 3" in error and "1 record written" in error, error)
    run("produce", "pay-copy", "--from-json", text=run("consume", "pay", "-se", "-o", "json").stdout)
    equal(run("consume", "-r", "pay.*", "-se", "--template", "%k %v %h\\n").stdout, 'k {"id":1,"card":"4711"} h=1\n' * 2, "both topics")
    equal(*run("consume", "pay", "pay-copy", "-se", "-f", "hex").stdout.split(), "the bytes")
    true("pay-value" in klamm("schema", "list", "--schema-registry", demo().urls["registry"].removeprefix("http://")).stdout, "without a scheme")
    for command in (["schema", "list"], ["connect", "list"], ["sql", "-e", "SHOW STREAMS;"]):
        true("pageviews" in run(*command).stdout, f"{command} has not found its service")
        true("names none" in klamm(*command, "-b", plain().bootstrap, code=4).stderr, f"{command} has guessed an address")


@check("files-as-people-save-them", 120)
def files():
    def produce(content, *options, code=0):
        return klamm("produce", "-b", plain().bootstrap, "saved", "-K", ",", "-f", write("saved.csv", content), *options, code=code).stderr

    for encoding, end in (("utf-8-sig", "\r\n"), ("utf-16", "\r\n"), ("utf-8", "\r")):
        produce(f"thé,1{end}{end}".encode(encoding))
    true("--encoding" in produce(b"th\xe9,1", code=1), "an unknown encoding")
    produce(b"th\xe9,1", "--encoding", "windows-1252")
    equal(klamm("consume", "-b", plain().bootstrap, "saved", "-se", "-f", "key-value").stdout, "thé\t1\n" * 4, "the records")


@check("masks-and-clusters", 120)
def masks():
    run("produce", "cards", "--schema", write("pay.avsc", SCHEMA), "-H", "card=visa", text='{"id": 77, "card": "visa"}')
    run("produce", "cards", "--schema-registry", "", text="card=visa")
    home = {"XDG_CONFIG_HOME": f"{WORK}/home"}
    klamm("profile", "add", "other", "-b", plain().bootstrap, variables=home)
    visitor = administrator(console(demo().bootstrap, "--mask", "card*:card", "--cluster", "other", variables=home))
    for path in ("records?", "records?value-as=text&", "record?", "record/bytes?", "records/export?as=csv&", "records/export?as=original&"):
        text = visitor.text(f"/{path}topic=cards")
        true("[masked]" in text and "77" in text and "visa" not in text, f"{path}: {text[-300:]}")
    true("No matching records" in visitor.text("/records?topic=cards&value=visa"), "a search reveals the field")
    true("masks their fields" in visitor.call("/sql/run", statements="PRINT 'cards' FROM BEGINNING LIMIT 1;"), "SQL reveals the field")

    token = visitor.token()
    equal(visitor.submit("/cluster", name="other"), 303, "the switch")
    true("pageviews" not in visitor.text("/topics") and "not configured" in visitor.text("/connectors"), "the other cluster")
    equal(visitor.post("/topics/create", token=token, name="stale"), 403, "a form for the first cluster")


@check("the-demo-in-a-browser", 400)
def pages():
    browser = window()
    for name, path, text in [("overview", "/", "healthy"), ("groups", "/groups", "CSAS_VISITS"), ("search", "/search?q=datagen", "datagen-users"),
                             ("filter", "/records?topic=visits&filter=GENDER%3DFEMALE", '"GENDER":"FEMALE"'),
                             ("missing", "/records?topic=visits&filter=AGE%3D1", "No searched record has the field AGE"),
                             ("windows", "/records?topic=regions", "window_start"), ("owner", "/topic/config?name=_schemas", "the schema registry"),
                             ("classes", "/connectors/new", "Sample data"), ("data-flow", "/flow", "analytics")]:
        browser.open(path)
        browser.expect("main", text)
        picture(name)

    browser.open("/records?topic=pageviews#send-a-record")
    browser.click("#send-a-record button.primary")
    browser.expect("#notices", "Sent a record")
    browser.open("/topic/config?name=users")
    browser.fill("[name='retention.ms']", "3d")
    browser.click("form[action='/topic/limits'] button")
    browser.expect("main", "259200000")

    browser.open("/sql")
    browser.sql("SELECT gender, WINDOWSTART, COUNT(*) FROM visits WINDOW TUMBLING (SIZE 9999 DAYS) GROUP BY gender EMIT CHANGES LIMIT 12;")
    browser.expect("#progress", "Completed")
    rows = browser.text("#rows tbody").splitlines()
    true(1 <= len(rows) <= 3 and "T00:00:00Z" in rows[0], f"one row for each gender: {rows}")

    browser.open("/connectors/new")
    browser.click("main summary")
    browser.fill("[name=more]", json.dumps({"name": "pasted", "config": {
        "connector.class": "DatagenConnector", "quickstart": "users", "kafka.topic": "pasted", "iterations": 1}}))
    browser.click(".settings button.primary")
    browser.expect("#notices", "Created connector pasted.")


@check("a-graph-of-200-nodes-fits-and-zooms", 300)
def graph():
    topics = [f"t{number}" for number in range(180)]
    for topic in topics:
        run("topic", "create", topic)
    for group in range(10):
        klamm("kafka-consumer-groups", "--bootstrap-server", demo().bootstrap, "--group", f"g{group}", "--reset-offsets", "--to-earliest",
              "--execute", *(f"--topic={topic}" for topic in topics[group::10]))
    browser, overflow = window(), "const graph = document.querySelector('#graph'); return graph.scrollWidth - graph.clientWidth"
    browser.open("/flow")
    until(lambda: browser.run("return document.querySelectorAll('.node').length") >= 200, "all nodes are drawn")
    equal(browser.run(overflow), 0, "the width that is cut off")
    picture("large-flow")
    browser.click("[data-zoom='1.4']")
    true(browser.run(overflow) > 0, "it has not grown")
    equal(demo().stop(), 0, "the exit code after Ctrl-C")


if __name__ == "__main__":
    main("klamm", "")
