"""The lab, used as students do: with clicks in Debian's Chromium."""

import contextlib
import json
import os
import subprocess
import sys
import urllib.error
import urllib.parse
import urllib.request

HERE = os.path.dirname(os.path.abspath(__file__))
for folder in ("../python", "..", "../console"):
    sys.path.insert(0, os.path.join(HERE, folder))

# pylint: disable=wrong-import-position
from browser import Browser
from check import check, equal, main, true, until
from harness.broker import free_port

PROGRAM = os.path.abspath(os.environ["KLAMM_INTEROP_PROGRAM"])
CHROMIUM = os.environ["KLAMM_INTEROP_CHROMIUM"]
DRIVER = os.environ["KLAMM_INTEROP_CHROMEDRIVER"]
#: Text that would act if the page took it for more than text.
MARKUP = "<img src=x onerror=document.title='broken'>"
EVENT = "return Number(document.querySelector('#scrubber').value)"
HASHES = "return [...document.querySelectorAll('.clock code')].map((hash) => hash.title.match(/[0-9a-f]{32}/)[0])"
#: WebDriver's codes of keys.
RIGHT, LEFT, PAGE_UP, PAGE_DOWN, END, ESCAPE = "\ue014", "\ue012", "\ue00e", "\ue00f", "\ue010", "\ue00c"


@contextlib.contextmanager
def lab(*arguments):
    """A running `klamm lab`, and the address that it prints."""
    with subprocess.Popen([PROGRAM, "-o", "json", "lab", *arguments], stdout=subprocess.PIPE, text=True) as served:
        try:
            yield json.loads(served.stdout.readline())["address"]
        finally:
            served.terminate()


@contextlib.contextmanager
def window(link, query="", **options):
    """A browser that looks at a world."""
    browser = Browser(DRIVER, CHROMIUM, free_port(), **options)
    try:
        browser.go(f"{ADDRESS}{query}#{link}")
        until(lambda: browser.run(HASHES), "a world")
        settle(browser)
        yield browser
        equal(browser.complaints(), [], "what the browser complains of")
    finally:
        browser.quit()


def moved(browser, act):
    """Does something, and waits until the world is another one."""
    before = browser.run(HASHES)
    act()
    return until(lambda: browser.run(HASHES) != before and browser.run(HASHES), "another state")


def count(browser, selector):
    """The number of elements that match."""
    return browser.run(f"return document.querySelectorAll({json.dumps(selector)}).length")


def settle(browser):
    """Waits until the page has no request in flight."""
    until(lambda: browser.run("return document.body.ariaBusy === null"), "the response")


def press(browser, key):
    """Presses a key, and returns the step counter of the presentation mode."""
    actions = [{"type": "keyDown", "value": key}, {"type": "keyUp", "value": key}]
    browser.window("POST", "/actions", {"actions": [{"type": "key", "id": "keys", "actions": actions}]})
    settle(browser)
    return browser.text("#counter")


def go_to(browser, caption):
    """Clicks the first event whose text contains this."""
    find = f"[...document.querySelectorAll('.story button')].find((row) => row.textContent.includes({json.dumps(caption)}))"
    until(lambda: browser.run(f"const row = {find}; row?.click(); return Boolean(row)"), f"the event {caption}")
    settle(browser)


@check("pictures-show-their-lessons", 240)
def lessons():
    """The last picture of each lesson has its subject."""
    for lesson, selector, text in [("rebalance", ".flag.group", "group work 4"), ("last-stable-offset", ".cell.aborted", "r1"),
                                   ("last-stable-offset", ".flag.stable", "LSO 4"), ("zombie-fencing", ".cell.committed", "payments"),
                                   ("quorum-election", ".voter.leader", "Quorum epoch"), ("compaction", ".cell.gap", "0–16")]:
        with window(f"scenario={lesson}") as browser:
            go_to(browser, "Final state")
            true(text in " ".join(browser.text(selector).split()), f"{lesson} shows {browser.text(selector)}")


@check("forwards-and-back")
def forwards_and_back():
    """A step back undoes a step, and the address leads to the same hash."""
    with window("scenario=acks-one&at=1000") as browser:
        equal(browser.run(EVENT), 1000, "the event of the link")
        here = browser.run(HASHES)
        moved(browser, lambda: browser.click("#event-next"))
        equal(moved(browser, lambda: browser.click("#event-back")), here, "the hash after a step and one back")
        moved(browser, lambda: browser.click("#next"))
        link, here = browser.run("return location.hash.slice(1)"), browser.run(HASHES)
        true(here[0] in link, "the link has the hash")
    with window(link) as browser:
        equal(browser.run(HASHES), here, "the same world in another window")


@check("what-if")
def what_if():
    """A record is sent by hand; in a second world its message is lost; the first difference is named."""
    with window("cluster=3") as browser:
        until(lambda: browser.run(EVENT) > 0, "the cluster serves")
        moved(browser, lambda: browser.click(".clients li:nth-child(2) button"))
        go_to(browser, "hasty sends A to n0")
        browser.click(".messages button")
        true("From hasty to n0" in browser.text("#choice"), "the dialog names the client as the picture does")
        browser.click("#beside")
        browser.click("#choice [data-strike^=lose]")
        until(lambda: len(browser.run(HASHES)) == 2, "two worlds")
        equal(browser.text(".world:nth-child(2) h2"), "Branch: hasty sends A; Produce request A from hasty to n0 dropped", "the branch's title")
        true("n0 appends A" in browser.text("#difference"), "the first visible difference is named")
        browser.run("history.back()")
        until(lambda: len(browser.run(HASHES)) == 1, "the browser's way back undoes it")


@check("kill-a-machine")
def kill_a_machine():
    """A click kills a machine, a key goes on, and it plays."""
    with window("cluster=3") as browser:
        until(lambda: browser.run(EVENT) > 0, "the cluster serves")
        browser.click(".machines li:nth-child(1) button")
        moved(browser, lambda: browser.click("#choice [data-strike='kill n0']"))
        true("down" in browser.text(".machines li:nth-child(1)"), "the machine is down")
        before = browser.run(EVENT)
        browser.click("#play")
        until(lambda: browser.run(EVENT) > before + 5, "it plays")
        browser.click("#play")


@check("broken-promise", limit=90)
def broken_promise():
    """A historic bug is named in a sentence, and a button makes the run smaller."""
    with window("scenario=fsync-and-power&flaw=ack-before-fsync") as browser:
        true("An acknowledged record is lost" in browser.text("#verdict .violation"), "the guarantee is named")
        lines = "return document.querySelector('#text').value.split('\\n').length"
        before = browser.run(lines)
        browser.click("#shrink")
        until(lambda: browser.run(lines) < before, "a smaller scenario", 60)
        true("An acknowledged record is lost" in browser.text("#verdict"), "it breaks the same promise")


@check("picture", limit=90)
def picture():
    """Partitions, unsynced, lost and truncated records are drawn, and the three verdicts differ in colour and in words."""
    verdict = "const it = document.querySelector('#verdict .outcome'); return [getComputedStyle(it).backgroundColor, it.firstChild.innerText]"
    with window("scenario=acks-one") as browser:
        true("r2 and r3. acks=1 allows this" in browser.text("#verdict .allowed"), "the verdict names the records and the setting")
        verdicts = [browser.run(verdict)]
        equal((count(browser, ".link"), count(browser, ".link.faulty")), (3, 0), "links at the start")
        go_to(browser, "Network partition")
        equal(browser.run("return [...document.querySelectorAll('.link.faulty')].map((link) => link.dataset.link)"), ["n0 n1", "n0 n2"], "broken links")
        true("partitioned" in browser.text(".faults"), "a broken link has a label")
        go_to(browser, "n0 appends r2 and r3")
        equal(count(browser, ".machines .watermark ~ .cell.unsynced"), 2, "unsynced records after the high watermark")
        go_to(browser, "are lost")
        equal(count(browser, "[data-host=n0] .cell.lost"), 2, "lost records in the old leader's log")
        true("{n1, n2}" in browser.text(".partitions"), "the ISR is listed")
        go_to(browser, "n0 truncates")
        equal(count(browser, "[data-host=n0] .gone .cell"), 2, "truncated records")
        true("is loaded" not in browser.text(".story"), "the start-up is not listed by default")
        browser.click("#trace")
        true("final audit" in browser.text(".story") and " { " not in browser.text(".story"), "the full trace is in sentences")
        for link, kind in [("scenario=acks-all", "safe"), ("scenario=fsync-and-power&flaw=ack-before-fsync", "violation")]:
            browser.go(f"{ADDRESS}#{link}")
            until(lambda: count(browser, f"#verdict .{kind}"), f"the verdict {kind}")
            verdicts.append(browser.run(verdict))
        equal([len(set(part)) for part in zip(*verdicts)], [3, 3], "different colours and labels")
        browser.go(f"{ADDRESS}#scenario=acks-zero")
        until(lambda: "acks=0 allows this" in browser.text("#verdict"), "the verdict of acks=0")
        go_to(browser, "p1 sends r2")
        true("no acknowledgement requested" in browser.text(".clients"), "a producer with acks=0 receives no response")


@check("presentation", limit=180)
def presentation():
    """Every step of a lesson has a caption and fits 1280 x 720, and a clicker's keys move between the steps."""
    overflow = ("const parts = [document.documentElement, ...document.querySelectorAll('main, .picture, .caption, #legend')];"
                "return parts.filter((part) => part.scrollHeight > part.clientHeight + 1 || part.scrollWidth > part.clientWidth + 1).length")
    with window("scenario=acks-one", query="?present") as browser:
        size = {"width": 1280, "height": 720, "deviceScaleFactor": 1, "mobile": False}
        browser.window("POST", "/goog/cdp/execute", {"cmd": "Emulation.setDeviceMetricsOverride", "params": size})
        steps = int(browser.text("#counter").split("/")[1])
        for key, step in [(RIGHT, 2), (PAGE_DOWN, 3), (" ", 4), (LEFT, 3), (PAGE_UP, 2), (PAGE_UP, 1), (PAGE_UP, 1)]:
            equal(press(browser, key), f"{step} / {steps}", "the step")
        for step in range(1, steps):
            true(browser.text(".caption").strip() and not count(browser, ".caption .outcome"), f"step {step} has a caption and no verdict")
            equal(browser.run(overflow), 0, f"parts that do not fit in step {step}")
            press(browser, RIGHT)
        true("Data lost" in browser.text(".caption .allowed"), "the last step is the verdict")
        true(browser.run("return document.querySelector('.machines .cell').offsetHeight") >= 48, "records are large")
        press(browser, ESCAPE)
        equal((count(browser, ".presenting"), browser.run("return location.search")), (0, ""), "Esc exits")
        browser.click("#present")
        equal((count(browser, ".presenting"), browser.run("return location.search")), (1, "?present"), "the button enters")
        # Six clients and two partitions.
        browser.go(f"{ADDRESS}?present#scenario=rebalance")
        until(lambda: count(browser, ".partitions li") == 2, "another lesson")
        press(browser, END)
        equal(browser.run(overflow), 0, "parts of a large picture that do not fit")


@check("plain-address")
def plain_address():
    """The address without a fragment opens what the command line asked for."""
    with window("cluster=1") as browser:
        for arguments, selector in [(["--exercise", "01-order"], "#predict"), (["--play", "acks-one", "--present"], ".presenting .machines")]:
            with lab("--port", str(free_port()), *arguments) as address:
                browser.go(address.split("#")[0].split("?")[0])
                until(lambda: count(browser, selector) and count(browser, ".machines"), f"the page of {arguments}")
                settle(browser)


@check("language")
def language():
    """The list of languages switches a lesson to Korean, which is marked as such, with its notice about machine translation."""
    with window("scenario=acks-one") as browser:
        equal(browser.run("return document.querySelector('h1').lang"), "en", "the language at first")
        browser.click("#language [value=ko]")
        until(lambda: "Machine translation" in browser.text("#lead:lang(ko)"), "the Korean description")
        go_to(browser, "Network partition")
        true("\ub124\ud2b8\uc6cc\ud06c" in browser.text(".caption :lang(ko)"), "the caption is translated")


@check("default-port")
def default_port():
    """Without --port, the lab prefers its released port 9405, and a second lab also starts."""
    with lab() as first, lab() as second:
        ports = {urllib.parse.urlsplit(address).port for address in (first, second)}
    equal(ports, {9405, 9400}, "the ports")


@check("every-shape", limit=180)
def every_shape():
    """The page fits a phone, follows the choice of dark, and takes text for text."""
    text = urllib.request.quote(f"title {MARKUP}\nteaches {MARKUP}\nmachines n0\ntopic t on n0\nproducer p to t-0\nexpect holds\nscript\n  p sends {MARKUP.split()[0]}\n")
    for options in [{}, {"dark": True}, {"size": (390, 844)}]:
        with window(f"text={text}", **options) as browser:
            equal(browser.text("h1"), MARKUP, "the title is shown as it is")
            width = browser.run("return document.documentElement.scrollWidth - innerWidth")
            true(width <= 0, f"the page is {width} pixels wider than the window")
            nameless = browser.run("return [...document.querySelectorAll('input, select, textarea')].filter(field => "
                                   "!field.labels.length && !field.ariaLabel).length")
            equal(nameless, 0, "fields without a label")
            browser.go(f"{ADDRESS}#exercise=04-acks")
            until(lambda: browser.run("return document.querySelector('#predict') !== null"), "an exercise")
            width = browser.run("return document.documentElement.scrollWidth - innerWidth")
            true(width <= 0, f"an exercise is {width} pixels wider than the window")


def solution(name):
    """The right answers to an exercise: texts, and lists of moments and deeds."""
    answers, last = {}, None
    with open(os.path.join(HERE, "../../../scenarios/labs", name, "solutions/right"), encoding="utf-8") as file:
        for line in file:
            if line.startswith("  "):
                answers[last] = [*(answers[last] or []), line.split(maxsplit=1)]
            elif "=" in line:
                last, answer = (part.strip() for part in line.split("=", 1))
                answers[last] = answer
    return answers


def do_by_hand(browser, moment, deed):
    """Goes to a moment of the script, if one is given, clicks a machine, and does something to it."""
    if moment:
        go_to(browser, f"Moment \u201c{moment}\u201d")
    # What is clicked must not lie below the controls, which stay at the top.
    browser.run("document.querySelector('.machines').scrollIntoView({ block: 'center' })")
    browser.click(f".machines li:nth-child({int(deed.split()[1][1:]) + 1}) button")
    moved(browser, lambda: browser.click(f"#choice [data-strike='{deed.strip()}']"))


@check("exercise", limit=180)
def exercise():
    """From the first question to the last point; the run is hidden until the questions are answered."""
    browser = Browser(DRIVER, CHROMIUM, free_port())
    try:
        browser.go(f"{ADDRESS}#exercise=04-acks")
        until(lambda: browser.run("return document.querySelector('#predict') !== null"), "the questions")
        until(lambda: count(browser, ".machines > li") == 3, "the initial state")
        equal([count(browser, part) for part in (".story", ".outcome", ".machines .cell")], [0, 0, 0], "parts that would reveal the run")
        browser.click("#predict")
        until(lambda: "Give an answer first" in browser.text("#exercise"), "to be asked for answers")
        answers = solution("04-acks")
        for name, answer in answers.items():
            if isinstance(answer, str):
                is_choice = browser.run(f"return document.querySelector('[name={name}]').type === 'radio'")
                browser.click(f"[name={name}][value='{answer}']") if is_choice else browser.type(f"[name={name}]", answer)
        browser.click("#predict")
        until(lambda: browser.run(HASHES), "the run", 30)
        true("Answer:" in browser.text("#exercise"), "what was right")
        for name, deeds in answers.items():
            if isinstance(deeds, list):
                browser.run("document.querySelector('.story').remove()")
                browser.click(f"#item-{name} .begin")
                until(lambda: "Initial state" in browser.text(".story [aria-current]"), "the run of the task", 30)
                # The step of a moment shows the state before the actions at that moment.
                for before, (moment, deed) in zip([None, *(moment for moment, _ in deeds)], deeds, strict=False):
                    do_by_hand(browser, moment if moment != before else None, deed)
                # Both are read at once, so the result does not depend on how fast the page plays forward.
                both = (f"return document.querySelector('#item-{name}').innerText.includes('Goal reached.') "
                        "&& [document.querySelector('.partitions').innerText]")
                true("Lost" in until(lambda: browser.run(both), f"the task {name}", 60)[0], "the picture shows the loss with the verdict")
        until(lambda: browser.text(".points").startswith("All "), "all points", 5)
        equal(browser.complaints(), [], "what the browser complains of")
    finally:
        browser.quit()


@check("strangers")
def strangers():
    """Pages of others get no answer."""
    def status(headers):
        request = urllib.request.Request(ADDRESS + "ask?page=x", data=b'{"do":"list"}', headers=headers)
        try:
            with urllib.request.urlopen(request, timeout=10) as answer:
                return answer.status
        except urllib.error.HTTPError as error:
            return error.code

    own = {"Content-Type": "application/json"}
    equal(status(own), 200, "a message of this machine")
    equal(status({**own, "Origin": "http://evil.example"}), 403, "another site")
    equal(status({"Content-Type": "text/plain"}), 403, "what a form could send")
    equal(status({**own, "Host": "evil.example"}), 421, "another name that leads here")


if __name__ == "__main__":
    with lab("--port", str(free_port())) as ADDRESS:
        main("chromium", subprocess.run([CHROMIUM, "--version"], capture_output=True, text=True, check=True).stdout.split()[1])
