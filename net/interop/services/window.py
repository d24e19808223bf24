"""The console in Debian's Chromium. Import `support` first."""

import json

from check import AT_EXIT, Skip, equal, until
from console.browser import Browser
from harness import install
from harness.broker import free_port

#: The violations that axe-core calls serious or critical.
AXE = """;return axe.run("main", {resultTypes: ["violations"]}).then(result => result.violations
    .filter(it => ["serious", "critical"].includes(it.impact)).map(it => `${it.id}: ${it.nodes[0].html}`))"""


class Window(Browser):
    """A browser that uses a console."""

    def __init__(self, **options):
        try:
            (chromium, driver), path = install.browser(), install.axe()
        except install.Missing as reason:
            raise Skip(str(reason)) from reason
        with open(path, encoding="utf-8") as file:
            self.axe, self.address = file.read(), ""
        super().__init__(driver, chromium, free_port(), **options)
        AT_EXIT.callback(self.quit)

    def log_in(self, server):
        self.address = server.url
        self.go(server.url + "/login")
        self.type("input[name=user]", "admin")
        self.type("input[name=password]", server.ready["password"])
        self.click("form.entry button")
        self.expect("nav#menu", "Topics")
        return self

    def open(self, path):
        self.go(self.address + path)

    def expect(self, selector, text):
        """Waits until an element contains a text."""
        try:
            until(lambda: text in self.text(selector), f"{text!r} in {selector}", seconds=60, pause=0.15)
        except AssertionError as error:
            raise AssertionError(f"{error}; the page says {self.text('main')[:1500]!r}") from error

    def fill(self, selector, text):
        """Pastes a long text."""
        self.run(f"const field = document.querySelector({json.dumps(selector)}); field.value = {json.dumps(text)};"
                 "field.dispatchEvent(new Event('input'))")

    def sql(self, statements):
        self.fill(".editor textarea", statements)
        self.click("#run")

    def audit(self):
        """The page is accessible, and no text in it has become an element."""
        path = self.run("return location.pathname")
        equal(self.run(self.axe + AXE), [], f"accessibility of {path}")
        equal(self.run("return document.images.length"), 0, f"images on {path}")
