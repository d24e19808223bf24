"""The schema registry as processes: its manual, failover, permissions, takeover, and its configuration."""

import functools
import http.client
import json
import os
import re
import signal
import ssl
import subprocess
from concurrent.futures import ThreadPoolExecutor

from support import ROOT, SECONDS_MAX, WORK, Platform, Server, klamm, request, write

from check import check, equal, main, true, until

with open(os.path.join(ROOT, "docs/use/schema-registry.md"), encoding="utf-8") as manual:
    MANUAL = manual.read()


@functools.cache
def broker():
    sessions = write("broker.properties", {"group.min.session.timeout.ms": 1000, "group.initial.rebalance.delay.ms": 0})
    return Platform(arguments=["--config", sessions])


def options(topic, **settings):
    settings = {"kafkastore.bootstrap.servers": f"PLAINTEXT://{broker().bootstrap}", "kafkastore.topic": topic,
                "schema.registry.group.id": topic, "listeners": "http://127.0.0.1:0", "kafkagroup.session.timeout.ms": 3000,
                "kafkastore.timeout.ms": 60000, "klamm.registry.request.timeout.ms": 100000, **settings}
    return ["registry", "serve", "--config", write(f"{topic}.properties", settings)]


def create_topic(topic, *more):
    klamm("topic", "create", topic, "-b", broker().bootstrap, *more)


def schema(number):
    return {"schema": json.dumps({"type": "fixed", "name": "Hash", "size": number})}


def register(instance, subject, body, **more):
    return request("POST", f"{instance.url}/subjects/{subject}/versions", body, **{"status": 200, **more}).json()


def get(instance, path, **more):
    return request("GET", instance.url + path, **{"status": 200, **more}).json()


def leader(instances, **more):
    def leaders():
        return [it for it in instances if b"\nklamm_registry_leader 1" in request("GET", f"{it.url}/metrics", **more).body]
    return until(leaders, "a leader is elected", SECONDS_MAX)[0]


@check("the manual's first schema", 120)
def first_schema():
    blocks = re.findall(r"```sh\n(.*?)```\s*```text\n(.*?)\n```", MANUAL, re.S)
    equal(len(blocks), 3, "examples")
    with Platform("registry") as platform:
        for commands, expected in blocks:
            script = commands.replace("127.0.0.1:8081", platform.urls["registry"])
            printed = subprocess.run(["sh", "-ec", script], capture_output=True, text=True, check=True, timeout=SECONDS_MAX).stdout
            true(re.fullmatch(".*".join(map(re.escape, expected.split("..."))), printed), printed)
        equal(platform.stop(), 0, "the exit code after Ctrl-C")


@check("three instances outlive a paused and a killed leader", 300)
def failover():
    instances = [Server(*options("failover")) for _ in range(3)]
    ids = {}

    def register_through(chosen, numbers):
        def one(number):
            writer, reader = chosen[number % len(chosen)], chosen[(number + 1) % len(chosen)]
            ids[number] = register(writer, f"s{number}", schema(number))["id"]
            equal(get(reader, f"/schemas/ids/{ids[number]}/schema")["size"], number, "the schema on another instance")
            equal(get(reader, f"/subjects/s{number}/versions"), [1], "the versions on another instance")
        with ThreadPoolExecutor(4) as threads:
            list(threads.map(one, numbers))

    register_through(instances, range(1, 10))
    paused = leader(instances)
    paused.process.send_signal(signal.SIGSTOP)
    with ThreadPoolExecutor(1) as thread:
        delayed = thread.submit(register_through, [paused], [10])
        try:
            register_through([it for it in instances if it is not paused], range(11, 20))
        finally:
            paused.process.send_signal(signal.SIGCONT)
        delayed.result()
    killed = leader([it for it in instances if it is not paused])
    instances.remove(killed)
    with ThreadPoolExecutor(1) as thread:
        running = thread.submit(register_through, instances, range(20, 40))
        until(lambda: len(ids) > 21, "registrations are under way", SECONDS_MAX, 0.001)
        killed.kill()
        running.result()
    equal(sorted(ids.values()), list(range(1, 40)), "the ids")
    equal([it.stop() for it in instances], [0, 0], "the exit codes after Ctrl-C")
    with Server(*options("failover")) as restarted:
        equal({it["subject"]: it["id"] for it in get(restarted, "/schemas")}, {f"s{key}": it for key, it in ids.items()}, "the schemas")


@check("passwords and permissions hold through a follower", 120)
def permissions():
    settings = {"authentication.method": "BASIC",
                "klamm.authentication.password.file": write("users", "root: secret,admin\nalice: secret,user\n"),
                "klamm.registry.permissions.file": write("permissions.json", re.search(r"```json\n(.*?)```", MANUAL, re.S)[1])}
    root, alice = {"user": "root:secret"}, {"user": "alice:secret"}
    with Server(*options("secured", **settings)), Server(*options("secured", **settings, **{"leader.eligibility": "false"})) as follower:
        request("GET", f"{follower.url}/subjects", status=401)
        request("GET", f"{follower.url}/subjects", user="alice:wrong", status=401)
        hidden = register(follower, "payroll", schema(1), **root)["id"]
        register(follower, "common%2Fmoney.proto", schema(2), **root)
        register(follower, "orders-value", schema(3), **alice)
        equal(register(follower, "payroll", schema(1), status=403, **alice)["error_code"], 40301, "the error code")
        equal(get(follower, "/subjects", **alice), ["common/money.proto", "orders-value"], "the readable subjects")
        get(follower, f"/schemas/ids/{hidden}", status=404, **alice)
        get(follower, "/subjects", headers={"Klamm-Principal": "cm9vdA=="}, status=403, **alice)
        request("DELETE", f"{follower.url}/subjects/orders-value", status=403, **alice)
        request("DELETE", f"{follower.url}/subjects/orders-value", status=200, **root)


@check("a client certificate's permissions hold through a follower", 120)
def certificates():
    klamm("storage", "certificates", "--directory", "tls", "--host", "127.0.0.1", "--client", "alice")
    tls = os.path.join(WORK, "tls")
    subject = subprocess.run(["openssl", "x509", "-in", f"{tls}/server.pem", "-noout", "-subject", "-nameopt", "RFC2253"],
                             capture_output=True, text=True, check=True).stdout.strip().removeprefix("subject=")
    rules = [{"principal": "User:CN=alice", "operations": ["write"], "prefix": "orders-"},
             {"principal": f"User:{subject}", "operations": ["forward"], "prefix": ""}]
    settings = {"listeners": "https://127.0.0.1:0", "ssl.client.authentication": "REQUIRED", "ssl.keystore.type": "PEM",
                "ssl.keystore.location": f"{tls}/server.pem", "ssl.truststore.type": "PEM", "ssl.truststore.location": f"{tls}/ca.pem",
                "klamm.registry.permissions.file": write("certificates.json", json.dumps(rules))}
    context = ssl.create_default_context(cafile=f"{tls}/ca.pem")
    context.load_cert_chain(f"{tls}/alice.pem")
    with Server(*options("tls", **settings)), Server(*options("tls", **settings, **{"leader.eligibility": "false"})) as follower:
        connection = http.client.HTTPSConnection(follower.url.removeprefix("https://"), context=context, timeout=SECONDS_MAX)
        for name, status in [("orders-value", 200), ("payroll", 403)]:
            connection.request("POST", f"/subjects/{name}/versions", json.dumps(schema(1)))
            response = connection.getresponse()
            equal(response.status, status, response.read())


@check("takeover of another registry's topic", 120)
def takeover():
    def line(key, value):
        return "\t".join(json.dumps(it, separators=(",", ":")) if it else "-" for it in (key, value)) + "\n"

    def version(subject, number):
        text = json.dumps(json.loads(schema(number)["schema"]), sort_keys=True)
        return {"subject": subject, "version": 1, "id": number, "schema": text, "deleted": False}

    def key(subject):
        return {"keytype": "SCHEMA", "subject": subject, "version": 1, "magic": 1}

    reordered = {"subject": "old-key", "version": 1, "magic": 1, "keytype": "SCHEMA"}
    lines = [line({"keytype": "NOOP", "magic": 0}, None), line(key("kept"), version("kept", 5)), line(reordered, version("old-key", 6)),
             line({"keytype": "CONFIG", "subject": "kept", "magic": 0}, {"compatibilityLevel": "FULL"}),
             line({"keytype": "ASSOC", "magic": 0}, {"unknown": 1}), "not JSON\tat all\n",
             line(key("erased"), version("erased", 9)), line(key("erased"), None)]
    create_topic("taken", "--partitions", "1", "--config", "cleanup.policy=compact", "--config", "max.message.bytes=20000")
    klamm("produce", "taken", "-b", broker().bootstrap, "-K", "\t", "--null", "-", text="".join(lines))
    with Server(*options("taken")) as registry:
        equal(get(registry, "/subjects"), ["kept", "old-key"], "the subjects")
        equal(get(registry, "/config/kept"), {"compatibilityLevel": "FULL"}, "the level")
        found = register(registry, "kept", schema(5))
        equal((found["id"], found["version"], found["schema"]), (5, 1, version("kept", 5)["schema"]), "the stored schema")
        equal(register(registry, "new", schema(7))["id"], 10, "the id after a deleted one")
        large = {"schema": json.dumps({"type": "record", "name": "Large", "doc": "x" * 20000, "fields": []})}
        equal(register(registry, "large", large, status=422)["error_code"], 42209, "a record above the topic's limit")
        for query in ["", "?permanent=true"]:
            request("DELETE", f"{registry.url}/subjects/old-key{query}", status=200)
        true("skipped an unreadable record" in registry.log(), registry.log())
    printed = klamm("consume", "taken", "-b", broker().bootstrap, "--from-beginning", "--exit-at-end", "-o", "json").stdout
    compacted = {record["key"]: record["value"] for record in map(json.loads, printed.splitlines())}
    equal(compacted[json.dumps(reordered, separators=(",", ":"))], None, "the value under the other registry's key")
    equal(json.loads(compacted[json.dumps(key("new"), separators=(",", ":"))])["id"], 10, "the id in the topic")


@check("unsafe topics and settings are refused", 120)
def refusals():
    create_topic("retained", "--partitions", "1", "--config", "cleanup.policy=compact,delete")
    create_topic("split", "--partitions", "2", "--config", "cleanup.policy=compact")
    for arguments, code, reason in [
        (options("retained"), 1, "cleanup.policy=compact"),
        (options("split"), 1, "2 partitions"),
        (options("open", **{"klamm.registry.permissions.file": write("none.json", "[]")}), 2, "permissions need authentication"),
        (options("plain", **{"kafkastore.bootstrap.servers": f"SSL://{broker().bootstrap}"}), 2, "kafkastore.security.protocol"),
        (options("level", **{"schema.compatibility.level": "sideways"}), 2, "FULL_TRANSITIVE"),
        (options("plugin", **{"resource.extension.class": "Authorizer"}), 2, "resource.extension.class"),
    ]:
        refused = klamm(*arguments, code=code).stderr
        true(reason in refused, refused)


@check("variables of the container image", 120)
def variables():
    given = {"KAFKASTORE_BOOTSTRAP_SERVERS": broker().bootstrap, "LISTENERS": "http://127.0.0.1:0",
             "SCHEMA_COMPATIBILITY_LEVEL": "forward", "SCHEMA_REGISTRY_GROUP_ID": "from-variables"}
    with Server("registry", "serve", "--config-from-env", variables={f"SCHEMA_REGISTRY_{key}": it for key, it in given.items()}) as registry:
        equal(get(registry, "/config"), {"compatibilityLevel": "FORWARD"}, "the level")
        equal(get(registry, "/v1/metadata/id")["scope"]["clusters"]["schema-registry-cluster"], "from-variables", "the group")
        equal(register(registry, "s", schema(1))["id"], 1, "the first id")


if __name__ == "__main__":
    main("klamm registry", "")
