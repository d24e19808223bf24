"""Records with schemas in the console, in Debian's Chromium."""

import base64
import json
import os

from support import Platform, klamm, write

from check import Skip, check, equal, main, true, until
from console.browser import Browser
from harness import install
from harness.broker import free_port

SCHEMA = {"type": "record", "name": "Order", "fields": [{"name": "id", "type": "int"}, {"name": "item", "type": "string"}]}
MARKUP = "<img src=x onerror=document.title='broken'>"
SEND = "form[action='/records/send']"


def send(browser, value):
    browser.click("a[href='#send-a-record']")
    browser.type(f"{SEND} textarea[name=value]", json.dumps(value))
    browser.click(f"{SEND} button")
    return until(lambda: browser.text(".notice"), "a notice")


@check("the console shows, searches and sends JSON", limit=180)
def console():
    try:
        chromium, driver = install.browser()
    except install.Missing as reason:
        raise Skip(str(reason)) from reason
    with Platform("registry") as platform:
        common = ["orders", "-b", platform.bootstrap]
        converted = [*common, "--schema-registry", platform.urls["registry"]]
        klamm("produce", *converted, "--schema", write("order.avsc", json.dumps(SCHEMA)), text=json.dumps({"id": 4711, "item": MARKUP}))
        klamm("produce", *common, "--schema-registry", "", text="\0\0\0\1\2unknown")
        address = f"http://{platform.ready['http']}"
        browser = Browser(driver, chromium, free_port())
        try:
            browser.go(address)
            for field in ("password", "again"):
                browser.type(f"input[name={field}]", "correct horse")
            browser.click("form.entry button")
            until(lambda: browser.text("h1") == "Cluster", "the first page")
            browser.go(f"{address}/records?topic=orders")
            browser.click(".record summary")
            shown = browser.text("#records")
            true(MARKUP in shown and "schema 258" in shown, shown)
            true("broken" not in browser.run("return document.title"), "a value stays text")
            if directory := os.environ.get("KLAMM_INTEROP_SCREENSHOTS"):
                with open(os.path.join(directory, "schemas.png"), "wb") as file:
                    file.write(base64.b64decode(browser.window("GET", "/screenshot")))
            true("field id" in send(browser, {"id": "x", "item": "y"}), "the error names the field")
            browser.go(f"{address}/records?topic=orders")
            true(send(browser, {"id": 2, "item": "tea"}).startswith("Sent a record"), "a valid record is sent")
            for search in ("value=4711", "filter=id%3E2"):
                browser.go(f"{address}/records?topic=orders&{search}")
                equal(browser.run("return document.querySelectorAll('.record').length"), 1, f"records with {search}")
        finally:
            browser.quit()
        equal(json.loads(klamm("consume", *converted, "--offset", "2", "-n", "1").stdout), {"id": 2, "item": "tea"}, "the sent record")


if __name__ == "__main__":
    main("chromium, schemas", "")
