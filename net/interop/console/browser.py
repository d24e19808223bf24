"""A browser that is told what to do over WebDriver (https://www.w3.org/TR/webdriver2/)."""

import json
import os
import subprocess
import time
import urllib.error
import urllib.request

#: Nothing of Chromium's own goes to the network.
FLAGS = ["--headless=new", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
         "--disable-component-update", "--disable-sync", "--no-proxy-server", "--host-resolver-rules=MAP *.test 127.0.0.1"]
#: Seconds that one answer may take.
ANSWER_SECONDS_MAX = 30


class Browser:
    """One window. `size` is in pixels; a narrow one is a phone's."""

    def __init__(self, driver, chromium, port, size=(1280, 900), dark=False):
        # pylint: disable=consider-using-with
        self.driver = subprocess.Popen([driver, f"--port={port}"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.base = f"http://127.0.0.1:{port}"
        self.session = ""
        try:
            self.begin(chromium, size, dark)
        except BaseException:
            self.quit()
            raise

    def begin(self, chromium, size, dark):
        """Opens the window."""
        flags = [*FLAGS, f"--window-size={size[0]},{size[1]}"]
        # Chromium refuses to shut in what root starts.
        flags += ["--no-sandbox"] if os.geteuid() == 0 else []
        flags += ["--blink-settings=preferredColorScheme=0"] if dark else []
        options = {"binary": chromium, "args": flags}
        if size[0] < 500:
            options["mobileEmulation"] = {"deviceMetrics": {"width": size[0], "height": size[1], "pixelRatio": 1.0}}
        wanted = {"browserName": "chrome", "acceptInsecureCerts": True, "goog:chromeOptions": options,
                  "goog:loggingPrefs": {"browser": "ALL"}}
        end = time.monotonic() + ANSWER_SECONDS_MAX
        while True:
            try:
                self.call("GET", "/status")
                break
            except OSError:
                if time.monotonic() > end:
                    raise
                time.sleep(0.1)
        self.session = f"/session/{self.call('POST', '/session', {'capabilities': {'alwaysMatch': wanted}})['sessionId']}"
        # A click may lead to another page: what is looked for there is waited for.
        self.window("POST", "/timeouts", {"implicit": 10_000})

    def call(self, method, path, body=None):
        """One command; its value."""
        data = None if method in ("GET", "DELETE") else json.dumps(body or {}).encode()
        request = urllib.request.Request(self.base + path, data=data, method=method, headers={"Content-Type": "application/json"})
        try:
            with urllib.request.urlopen(request, timeout=ANSWER_SECONDS_MAX) as answer:
                return json.loads(answer.read())["value"]
        except urllib.error.HTTPError as error:
            message = json.loads(error.read())["value"]["message"].splitlines()[0]
            raise AssertionError(f"{path.rpartition('/')[2]} {body or ''}: {message}") from error

    def window(self, method, path, body=None):
        """One command for the window."""
        return self.call(method, self.session + path, body)

    def element(self, selector):
        """The path of the first element that a CSS selector finds."""
        found = self.window("POST", "/element", {"using": "css selector", "value": selector})
        return f"/element/{next(iter(found.values()))}"

    def go(self, address):
        """Loads a page."""
        self.window("POST", "/url", {"url": address})

    def click(self, selector):
        """Clicks, as a hand does."""
        self.window("POST", self.element(selector) + "/click")

    def type(self, selector, text):
        """Types in the place of what stands there."""
        field = self.element(selector)
        self.window("POST", field + "/clear")
        self.window("POST", field + "/value", {"text": text})

    def text(self, selector="body"):
        """What somebody reads there; empty if there is nothing. In one step: a page that lives may change between two."""
        return self.run(f"return document.querySelector({json.dumps(selector)})?.innerText ?? ''")

    def run(self, script):
        """What a script returns."""
        return self.window("POST", "/execute/sync", {"script": script, "args": []})

    def complaints(self):
        """What the page has done wrong: scripts that fail, things that it may not load."""
        return [entry["message"] for entry in self.window("POST", "/se/log", {"type": "browser"}) if entry["level"] == "SEVERE"]

    def quit(self):
        """Closes everything."""
        try:
            if self.session:
                self.window("DELETE", "")
        finally:
            self.driver.terminate()
            self.driver.wait()
