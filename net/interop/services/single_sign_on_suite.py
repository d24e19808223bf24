"""Tokens and groups from a real OpenID Connect provider: the console's login in Chromium, and the services."""

import functools
import os
import pathlib
import subprocess

from secured import PATHS, Secured
from support import request, write

from check import AT_EXIT, Skip, check, equal, main, true, until
from harness import install
from harness.broker import free_port
from visitors import FORM
from window import Window

MARKUP = "<img src=x>"


class Site(Secured):
    """A secured platform that trusts the provider, whose group hr owns payroll."""

    def __init__(self):
        port, console = free_port(), f"127.0.0.1:{free_port()}"
        self.issuer, self.console, self.grants = f"http://localhost:{port}", f"https://{console}", pathlib.Path(write("provider.log", ""))
        try:
            command = [install.need("node"), os.path.join(os.path.dirname(__file__), "oidc_provider.mjs"), install.oidc_provider()]
        except install.Missing as reason:
            raise Skip(str(reason)) from reason
        with self.grants.open("w") as log:
            AT_EXIT.callback(subprocess.Popen([*command, str(port), f"{self.console}/login/oidc/callback"], stdout=log, stderr=log).kill)
        until(lambda: "listening" in self.grants.read_text(), "the provider has started", seconds=90)

        client = write("oidc.properties", {"issuer": self.issuer, "client.id": "console", "client.secret": "a secret+"})
        super().__init__("--oidc-config", client, settings={
            "sasl.enabled.mechanisms": "OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url": f"{self.issuer}/jwks", "klamm.http.listener": console,
            "sasl.oauthbearer.expected.issuer": self.issuer, "sasl.oauthbearer.expected.audience": "kafka", "klamm.groups.claim.name": "groups"})
        self.klamm("acl", "grant", "owner", "Group:hr", "payroll")
        for topic in ["payroll", "shop"]:
            self.klamm("topic", "create", topic)

    def bearer(self, client):
        response = request("POST", f"{self.issuer}/token", b"grant_type=client_credentials", headers=FORM, user=f"{client}:secret", status=200)
        return {"Authorization": f"Bearer {response.json()['access_token']}"}


site = functools.cache(Site)


def log_in(user):
    browser = Window()
    browser.address = site().console
    browser.open("/login")
    browser.click("a[href='/login/oidc']")
    browser.type("input[name=login]", user)
    browser.type("input[name=password]", "any")
    browser.click("button[type=submit]")
    browser.click("input[value=consent] ~ button")
    browser.expect("nav#menu", "Topics")
    return browser


@check("tokens-and-groups", limit=300)
def tokens():
    member, stranger = site().bearer("hr-job"), site().bearer("stranger")
    connector = {"connector.class": "Datagen", "quickstart": "users", "kafka.topic": "payroll-users", "iterations": "1"}
    stream = "CREATE STREAM payroll_s (n INT) WITH (KAFKA_TOPIC='payroll-s', PARTITIONS=1, VALUE_FORMAT='AVRO'); INSERT INTO payroll_s VALUES (7);"
    for call in [("PUT", "connect", "/connectors/payroll-users/config", connector), ("POST", "sql", "/ksql", {"ksql": stream})]:
        site().call(None, *call, headers=stranger, status=403)
        response = site().call(None, *call, headers=member)
        true(response.status < 300, f"{call}: {response.body}")
    until(lambda: "payroll-users" in site().klamm("topic", "list"), "the connector writes with its owner's group", seconds=60, pause=0.3)
    for service, path in PATHS.items():
        site().call(None, "GET", service, path, headers={"Authorization": member["Authorization"][:-8] + "A" * 8}, status=401)


@check("client-credentials-between-services", limit=300)
def client_credentials():
    site().klamm("acl", "grant", "service", "User:proxy", "rest")
    login = {"sasl.mechanism": "OAUTHBEARER", "sasl.oauthbearer.token.endpoint.url": f"{site().issuer}/token",
             "sasl.oauthbearer.client.credentials.client.id": "proxy", "sasl.oauthbearer.client.credentials.client.secret": "secret"}
    of_registry = {"bearer.auth.credentials.source": "OAUTHBEARER", "bearer.auth.issuer.endpoint.url": f"{site().issuer}/token",
                   "bearer.auth.client.id": "stranger", "bearer.auth.client.secret": "secret"}
    site().klamm("acl", "add", "allow", "User:stranger", "cluster-action", "service:registry")
    headers = {**site().bearer("hr-job"), "Content-Type": "application/vnd.kafka.avro.v2+json"}

    for via, kind, settings in [("proxy", '"int"', {}), ("stranger", '"long"', of_registry)]:
        with site().separate("rest", login, **settings, **{"schema.registry.url": site().urls["registry"]}) as proxy:
            site().call(None, "POST", proxy.url, "/topics/payroll", {"value_schema": kind, "records": [{"value": 1}]}, headers=headers, status=200)
        site().audited(principal="User:hr-job", via=f"User:{via}", resource="subject:payroll-value", result="success")


@check("login-in-a-browser", limit=300)
def browser_login():
    site().call(None, "POST", "registry", "/subjects/payroll-seen/versions", {"schema": '"int"'}, headers=site().bearer("hr-job"), status=200)
    browser = log_in("alice")
    for path, text in [("/schemas", "payroll-seen"), ("/audit", "not authorized"), ("/topics", "payroll")]:
        browser.open(path)
        browser.expect("main", text)
    true("shop" not in browser.text("main"), "she sees only the topics of her group")

    until(lambda: browser.open("/topics") or "granted refresh_token" in site().grants.read_text(), "the token is renewed", seconds=60, pause=1)
    browser.expect("main", "payroll")
    equal(site().call(None, "GET", site().console, "/login/oidc/callback?code=a&state=b").status, 401, "a callback without its cookie")
    site().audited(service="console", principal="User:alice", result="success")


@check("roles-and-the-audit-page", limit=300)
def administration():
    site().klamm("acl", "grant", "admin", "User:root")
    site().call(MARKUP, "GET", "registry", "/subjects", status=401)
    browser = log_in("root")
    browser.open("/access#edit-roles")
    browser.type("input[name=holder]", "Group:sales")
    browser.type("input[name=scope]", "shop")
    browser.click("form[action='/access/role'] button")
    browser.expect("main", "Granted the role reader")
    browser.audit()
    site().klamm("acl", "why", "User:any", "read", "stream:shop_orders", "--groups", "sales")
    site().audited(principal="User:root", action="CreateAcls")

    browser.click("nav a[href='/audit']")
    browser.expect("main", MARKUP)
    browser.audit()
    browser.type("input[name=who]", "root")
    browser.click("form[action='/audit'] button")
    until(lambda: MARKUP not in browser.text("main") and "Group:sales" in browser.text("main"), "only the entries of root are shown")


if __name__ == "__main__":
    main("single sign-on", "")
