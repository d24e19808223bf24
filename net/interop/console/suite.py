"""The console, used as people do: with clicks in Debian's Chromium, on a cluster of three nodes."""

import contextlib
import json
import os
import shutil
import subprocess
import sys
import tempfile
import urllib.error
import urllib.request

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "python"))
sys.path.insert(0, os.path.join(HERE, ".."))
sys.path.insert(0, HERE)

# pylint: disable=wrong-import-position
from browser import Browser
from check import Skip, check, equal, main, true, until
from harness import install
from harness.broker import free_port
from proxy import proxied

PROGRAM = os.path.abspath(os.environ["KLAMM_INTEROP_PROGRAM"])
CHROMIUM = os.environ["KLAMM_INTEROP_CHROMIUM"]
DRIVER = os.environ["KLAMM_INTEROP_CHROMEDRIVER"]
USER, PASSWORD = "admin", "correct horse"
#: Text that would act if a page took it for more than text.
MARKUP = "<img src=x onerror=document.title='broken'>"
PAGES = ["/", "/brokers", "/broker?id=1", "/broker/settings?id=1", "/topics#create-a-topic", "/topic?name=orders", "/topic/config?name=orders",
         "/records?topic=orders&filter=key+exists", "/record?topic=binary&partition=0&at=0", "/groups", "/group?id=billing#reset",
         "/group/move?id=billing", "/transactions?hanging=1", "/access", "/disks", "/timeline", "/search?q=i"]
LOG_OUT = "form[action='/logout'] button"
#: The violations that axe-core calls serious or critical.
AXE = """;return axe.run({resultTypes: ["violations"]}).then(result => result.violations
    .filter(it => ["serious", "critical"].includes(it.impact)).map(it => `${it.id}: ${it.nodes[0].html}`))"""


class Served:
    """`klamm serve --nodes 3`, and the address of its console."""

    def __init__(self, directory):
        self.data = os.path.join(directory, "data")
        command = [PROGRAM, "-o", "json", "serve", "--nodes", "3", "--listen", "127.0.0.1:0", "--data", self.data]
        # pylint: disable=consider-using-with
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        panel = json.loads(self.process.stdout.readline())
        self.brokers = panel["address"]
        self.address = f"http://{panel['nodes'][0]['http']}"

    def klamm(self, *arguments, text=None):
        """Runs a command against the cluster."""
        cluster = ["--data", self.data] if arguments[:2] in (("cluster", "kill"), ("cluster", "start")) else ["--bootstrap-server", self.brokers]
        done = subprocess.run([PROGRAM, *arguments, *cluster], input=text, capture_output=True, text=True, timeout=30, check=False)
        equal(done.returncode, 0, f"exit code of {arguments}: {done.stderr}")
        return done.stdout


@contextlib.contextmanager
def window(served, **options):
    """A browser in which somebody has logged in."""
    browser = Browser(DRIVER, CHROMIUM, free_port(), **options)
    try:
        browser.go(served.address)
        log_in(browser, PASSWORD)
        until(lambda: browser.text("h1") == "Cluster", "the first page")
        yield browser
        equal(browser.complaints(), [], "what the browser complains of")
    finally:
        browser.quit()


def log_in(browser, password):
    """Fills the form in."""
    browser.type("input[name=user]", USER)
    browser.type("input[name=password]", password)
    browser.click("form.entry button")


def notice(browser):
    """What the last change has come to."""
    return until(lambda: browser.text(".notice"), "a notice")


@check("first-visit", limit=240)
def first_visit():
    """Nobody comes in before there is a password, and nobody with another one after that."""
    browser = Browser(DRIVER, CHROMIUM, free_port())
    try:
        browser.go(SERVED.address + "/topics")
        true("administrator" in browser.text(), "the first visit asks for an administrator's password")
        browser.type("input[name=password]", PASSWORD)
        browser.type("input[name=again]", "something else")
        browser.click("form.entry button")
        true("do not match" in notice(browser), "two different passwords are told")
        browser.type("input[name=password]", PASSWORD)
        browser.type("input[name=again]", PASSWORD)
        browser.click("form.entry button")
        until(lambda: browser.text("h1") == "Cluster", "the first page")
        browser.click(LOG_OUT)
        log_in(browser, "wrong password")
        true("Login failed" in notice(browser), "a wrong password is told")
        log_in(browser, PASSWORD)
        until(lambda: browser.text("h1") == "Cluster", "the first page")
    finally:
        browser.quit()


@check("topic-and-records", limit=240)
def topic_and_records():
    """A topic is made, a record sent and found; what is in it stays text."""
    with window(SERVED) as browser:
        browser.go(SERVED.address + "/topics")
        browser.click("a[href='#create-a-topic']")
        browser.type("form[action='/topics/create'] input[name=name]", "orders")
        browser.type("form[action='/topics/create'] input[name=partitions]", "3")
        browser.click("form[action='/topics/create'] button")
        equal(notice(browser), "Created topic orders.", "the notice")
        browser.click(".actions .primary")
        browser.type("form[action='/records/send'] input[name=key]", "k1")
        browser.type("form[action='/records/send'] textarea[name=value]", MARKUP)
        browser.click("form[action='/records/send'] button")
        equal(notice(browser)[:24], "Sent a record to orders-", "the notice")
        browser.type("form.search input[name=value]", "ONERROR")
        browser.click("form.search button")
        until(lambda: "of 1 searched" in browser.text(".pager"), "the result of the search")
        equal(browser.text(".record summary .key"), "k1", "the key")
        equal(browser.text(".record summary .value"), MARKUP, "the value in its line")
        browser.click(".record summary")
        equal(browser.text(".record dd.value pre"), MARKUP, "the expanded value")
        true("broken" not in browser.run("return document.title"), "nothing in a record acts")
        true(MARKUP in SERVED.klamm("consume", "orders", "--from-beginning", "--count", "1"), "others read the record, too")


@check("send-again", limit=240)
def send_again():
    """A record with bytes that a form cannot carry is sent again unchanged."""
    SERVED.klamm("topic", "create", "binary", "--partitions", "1")
    SERVED.klamm("produce", "binary", "-K", ":", "-H", "trace=1", text="\0\0\1:\0\0\0\0\1avro\n")
    with window(SERVED) as browser:
        browser.go(SERVED.address + "/records?topic=binary")
        browser.click(".record summary")
        browser.click("a[href*='again=1']")
        browser.click("form[action='/records/send']:has([name=source-offset]) button")
        equal(notice(browser), "Sent a record to binary-0 at offset 1.", "the notice")
    lines = SERVED.klamm("-o", "json", "consume", "binary", "--from-beginning", "--count", "2").splitlines()
    first, second = ([json.loads(line)[part] for part in ("key", "value", "headers")] for line in lines)
    equal(second, first, "key, value and headers of the copy")


@check("behind-nginx", limit=240)
def behind_nginx():
    """With TLS at nginx, login and forms work whether nginx sends its own Host header or the visitor's."""
    nginx = shutil.which("nginx", path=os.environ["PATH"] + ":/usr/sbin")
    if nginx is None:
        raise Skip("nginx is not installed")
    with proxied(PROGRAM, nginx, USER, PASSWORD) as addresses:
        browser = Browser(DRIVER, CHROMIUM, free_port())
        try:
            for number, address in enumerate(addresses):
                browser.go(address)
                log_in(browser, PASSWORD)
                until(lambda: browser.text("h1") == "Cluster", "the first page")
                equal([cookie["secure"] for cookie in browser.window("GET", "/cookie")], [True], "the cookie is Secure")
                browser.go(address + "/topics#create-a-topic")
                browser.type("form[action='/topics/create'] input[name=name]", f"t{number}")
                browser.click("form[action='/topics/create'] button")
                equal(notice(browser), f"Created topic t{number}.", "the notice")
                browser.click(LOG_OUT)
                until(lambda: browser.text("h1") == "Log in", "the login page")
        finally:
            browser.quit()


@check("offsets", limit=240)
def offsets():
    """A group that has read everything reads it again."""
    SERVED.klamm("produce", "orders", text="a\nb\nc\n")
    SERVED.klamm("consume", "orders", "--group", "billing", "--from-beginning", "--count", "4")
    with window(SERVED) as browser:
        browser.go(SERVED.address + "/group?id=billing")
        true("Consumer lag\n0" in browser.text(), "the group has read everything")
        browser.click("a[href='#reset']")
        browser.click("form[action='/group/move'] button")
        until(lambda: "again" in browser.text("table"), "the preview")
        browser.click("form[action='/group/moved'] button")
        equal(notice(browser)[:38], "Reset the offsets of group billing in ", "the notice")
        until(lambda: "Consumer lag\n4" in browser.text(), "everything is to be read again")


@check("broker-killed", limit=240)
def broker_killed():
    """Who looks at the first page sees that a broker is gone, without doing anything, and finds it on the time line."""
    with window(SERVED) as browser:
        SERVED.klamm("cluster", "kill", "3")
        until(lambda: "1 broker is fenced" in browser.text(), "the page tells that a broker is away", 20)
        browser.go(SERVED.address + "/timeline?about=broker 3")
        true("Broker 3 was fenced" in browser.text(".incident.bad summary"), "the timeline shows the cause")
        browser.click(".lane a.bad")
        until(lambda: "left the ISR" in browser.text(".incident.bad .events"), "the bar opens the incident, with its effects")
        SERVED.klamm("cluster", "start", "3")
        until(lambda: "unavailable for" in browser.text(".incident.bad[open]"), "the same entry shows the duration", 60)


@check("filter-and-tail", limit=240)
def filter_and_tail():
    """Fields are filtered, pages continue, a wrong form keeps its input, and a fast live tail stays one page long."""
    def produce(numbers):
        SERVED.klamm("produce", "events", text="".join(json.dumps({"id": n, "user": {"name": f"u{n % 7}"}}) + "\n" for n in numbers))

    def ids():
        return browser.run("return [...document.querySelectorAll('.record summary .value')].map(it => JSON.parse(it.textContent).id)")

    SERVED.klamm("topic", "create", "events", "--partitions", "1")
    produce(range(120))
    with window(SERVED) as browser:
        browser.go(SERVED.address + "/records?topic=events")
        browser.click("a[rel=next]")
        until(lambda: ids() == list(range(69, 19, -1)), "the second page")
        browser.click("form.search summary")
        browser.type("input[name=filter]", "user.name = u3 and id < 20\ue007")
        until(lambda: ids() == [17, 10, 3], "the records with these fields")
        browser.type("input[name=filter]", "id => 3\ue007")
        until(lambda: "Invalid filter" in browser.text(), "the mistake in the filter")
        browser.go(SERVED.address + "/records?topic=events#send-a-record")
        browser.type("#send-a-record textarea[name=value]", "kept")
        browser.type("#send-a-record textarea[name=headers]", "no colon")
        browser.click("#send-a-record button")
        true("invalid headers" in notice(browser), "the mistake in the form")
        equal(browser.run("return document.querySelector('.panel.open textarea[name=value]').value"), "kept", "the input")
        browser.go(SERVED.address + "/records?topic=events&live=1")
        produce(range(120, 20_000))
        until(lambda: ids() == list(range(19_999, 19_949, -1)), "the newest records, and no others")
        browser.window("POST", "/actions", {"actions": [{"type": "key", "id": "keyboard", "actions": [
            {"type": kind, "value": key} for key in "jj\ue007" for kind in ("keyDown", "keyUp")]}]})
        equal(browser.run("return document.querySelector('.record[open]').id"), "record-0-19998", "the record that the keys opened")


@check("every-page", limit=480)
def every_page():
    """Every page fits a phone, is accessible in light and dark, and does nothing that the browser refuses."""
    with open(install.axe(), encoding="utf-8") as file:
        axe = file.read()
    for options in [{}, {"dark": True, "size": (390, 844)}]:
        with window(SERVED, **options) as browser:
            for page in PAGES:
                browser.go(SERVED.address + page)
                true(browser.text("h1") not in ("", "Cannot show this page"), f"{page} has a heading")
                width = browser.run("return document.documentElement.scrollWidth - innerWidth")
                true(width <= 0, f"{page} is {width} pixels wider than the window")
                nameless = browser.run("return [...document.querySelectorAll('input:not([type=hidden]), select, textarea')]"
                                       ".filter(field => !field.labels.length && !field.ariaLabel).length")
                equal(nameless, 0, f"fields without a label on {page}")
                equal(browser.run(axe + AXE), [], f"accessibility of {page}")


@check("strangers", limit=240)
def strangers():
    """Forms of other pages change nothing, and who has not logged in sees nothing."""
    def status(path, headers=None, data=None):
        request = urllib.request.Request(SERVED.address + path, data=data, headers=headers or {})
        try:
            with urllib.request.urlopen(request, timeout=10) as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()

    true("orders" not in status("/topics")[1], "nobody sees topics without a login")
    code, text = status("/topicz")
    equal((code, "Go to the overview" in text), (404, True), "an address that is mistyped")
    with window(SERVED) as browser:
        cookies = browser.window("GET", "/cookie")
        cookie = "; ".join(f"{it['name']}={it['value']}" for it in cookies)
        true("orders" in status("/topics", {"Cookie": cookie})[1], "the cookie lets in")
        equal(status("/topic/delete", {"Cookie": cookie}, b"name=orders&typed=orders")[0], 403, "a form without its secret")
        foreign = {"Cookie": cookie, "Origin": "http://evil.example"}
        equal(status("/topic/delete", foreign, b"name=orders&typed=orders")[0], 403, "a form of another site")
        browser.go(SERVED.address + "/topic?name=orders")
        equal(browser.text("h1"), "Topic orders", "the topic is still there")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="console-") as work:
        SERVED = Served(work)
        try:
            main("chromium", subprocess.run([CHROMIUM, "--version"], capture_output=True, text=True, check=True).stdout.split()[1])
        finally:
            SERVED.process.terminate()
            SERVED.process.wait()
