"""`klamm console`, and its visitors without a browser."""

import re
import urllib.parse

from support import Server, request

from check import equal

FORM = {"Content-Type": "application/x-www-form-urlencoded"}


class Visitor:
    """A client that keeps the console's cookie."""

    def __init__(self, console):
        self.url, self.headers = console.url, {}
        #: A page with a form.
        self.token_page = "/topics"

    def get(self, path):
        return request("GET", self.url + path, headers=self.headers)

    def text(self, path):
        return self.get(path).body.decode()

    def post(self, path, **fields):
        response = request("POST", self.url + path, urllib.parse.urlencode(fields).encode(), headers={**FORM, **self.headers})
        if cookie := response.headers["Set-Cookie"]:
            self.headers["Cookie"] = cookie.split(";")[0]
        return response.status

    def token(self):
        return re.search(r'name="token" value="(\w+)"', self.text(self.token_page))[1]

    def submit(self, path, **fields):
        return self.post(path, token=self.token(), **fields)

    def call(self, path, **fields):
        """What a script gets for a form."""
        form = urllib.parse.urlencode({"token": self.token(), **fields}).encode()
        return request("POST", self.url + path, form, headers={**FORM, **self.headers}).body.decode()


def console(bootstrap, *arguments, variables=None):
    return Server("console", "--listen", "127.0.0.1:0", "-b", bootstrap, *arguments, variables=variables)


def administrator(server):
    visitor = Visitor(server)
    equal(visitor.post("/login", user="admin", password=server.ready["password"]), 303, "the login")
    return visitor
