"""`klamm mirror` between two brokers."""

import json
import os
import subprocess

from support import PROGRAM, WORK, Platform, Server, klamm, request, write

from check import check, equal, main, true
from harness.broker import free_port
from mirroring import EXACTLY_ONCE, QUICK, Cluster, await_translation, by_partition, properties, until

CONTENT = ("key", "value", "headers", "timestamp")
LIMIT = 300
AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
              "super.users": "User:mirror;User:ANONYMOUS"}
PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="mirror" password="hush-hush"'


def fails_over(more):
    with Platform() as a, Platform() as b:
        source, target = Cluster(a.bootstrap), Cluster(b.bootstrap)
        source.run("topic", "create", "orders", "--partitions", "3")
        source.produce("orders", range(100), "--transactional-id", "app", "--transaction-records", "7", "-H", "origin=test")
        source.leave_open("orders", "app")
        source.produce("orders", range(100, 200), "--transactional-id", "app", "--transaction-records", "9")
        file = properties("failover.properties", a.bootstrap, b.bootstrap, {**QUICK, "tasks.max": 2, **more})
        with Server("mirror", file) as mirror:
            target.wait_for("A.orders", 200)
            equal(mirror.stop(), 0, "the exit code after Ctrl-C")
        source.produce("orders", range(200, 300))
        consumed = source.consume("orders", "--group", "billing", "--from-beginning", "--count", "130")
        with Server("mirror", file):
            mirrored = target.wait_for("A.orders", 300)
            await_translation(target, "billing", mirrored, consumed)
        originals = source.consume("orders")
        equal(by_partition(target.consume("A.orders"), *CONTENT), by_partition(originals, *CONTENT), "the mirror")
        consumed += target.consume("A.orders", "--group", "billing", "--exit-at-end")
        equal(by_partition(consumed, "value"), by_partition(originals, "value"), "the records of the group")
        true(source.end("mm2-offset-syncs.B.internal") > 0, "Kafka's offset syncs are written")


@check("a consumer fails over without a gap or a duplicate", LIMIT)
def failover():
    fails_over({})


@check("the same with exactly-once", LIMIT)
def failover_exactly_once():
    fails_over(EXACTLY_ONCE)


@check("both directions follow topics, partitions and configs, without a loop", LIMIT)
def both_directions():
    with Platform() as a, Platform() as b:
        first, second, url = Cluster(a.bootstrap), Cluster(b.bootstrap), f"http://127.0.0.1:{free_port()}"
        more = {**QUICK, "B->A.enabled": "true", "B->A.emit.heartbeats.enabled": "true", "A->B.worker.listeners": url}
        with Server("mirror", properties("both.properties", a.bootstrap, b.bootstrap, more)):
            first.run("topic", "create", "t", "--partitions", "1", "-c", "retention.ms=99999999", "-c", "message.timestamp.type=LogAppendTime")
            first.produce("t", [1])
            second.produce("t", [2])
            equal([it["value"] for it in second.wait_for("A.t", 1) + first.wait_for("B.t", 1)], ["1", "2"], "both mirrors")
            equal(second.topic("A.t")["configs"], {"retention.ms": "99999999"}, "the configs of a new mirror")
            first.run("topic", "alter", "t", "--partitions", "2", "--unset", "retention.ms", "-c", "cleanup.policy=compact")
            first.produce("t", [3], "--partition", "1")
            until(lambda: second.topic("A.t")["configs"] == {"cleanup.policy": "compact"}, "the configs are copied")
            until(lambda: [it["high_watermark"] for it in second.topic("A.t")["partitions"]] == [1, 1], "the new partition is mirrored")
            until(lambda: second.end("A.heartbeats") and first.end("B.heartbeats"), "heartbeats are mirrored")
            equal([name for name in first.topics() + second.topics() if name.startswith(("A.B.", "B.A."))], [], "loops")
            metrics = request("GET", f"{url}/metrics", status=200).body.decode()
            for name in ("kafka_connect_mirror_mirrorsourceconnector_record_count", "klamm_mirror_lag_records"):
                true(any(line.startswith(name) and 'topic="A.t"' in line for line in metrics.splitlines()), name)


@check("runs of deleted records are removed, and a group of an expired topic starts at 0", LIMIT)
def retention():
    def delete(topic, offset):
        file = write("delete.json", json.dumps({"version": 1, "partitions": [{"topic": topic, "partition": 0, "offset": offset}]}))
        klamm("kafka-delete-records", "--bootstrap-server", a.bootstrap, "--offset-json-file", file)

    with Platform() as a, Platform() as b:
        source, target = Cluster(a.bootstrap), Cluster(b.bootstrap)
        for topic in ("kept", "expired"):
            source.run("topic", "create", topic, "--partitions", "1")
        source.produce("expired", range(5))
        source.consume("expired", "--group", "late", "--from-beginning", "--exit-at-end")
        delete("expired", 5)
        more = {**QUICK, "offset-runs.cleanup.interval.seconds": 1, "offset-syncs.topic.location": "target",
                "replication.policy.class": "org.apache.kafka.connect.mirror.IdentityReplicationPolicy"}
        with Server("mirror", properties("retention.properties", a.bootstrap, b.bootstrap, more)):
            for start in (0, 20):
                source.produce("kept", range(start, start + 20), "--transactional-id", "app", "--transaction-records", "1")
                source.run("group", "reset", "g", "--topic", "kept", "--offset", str(2 * start + 38))
                until(lambda end=start + 19: target.offsets("g") == {0: end}, "the offset is translated")
            delete("kept", 60)
            until(lambda: any(it["value"] is None for it in target.consume("mm2-offset-runs.A.internal")), "a run is removed")
            source.run("group", "reset", "new", "--topic", "kept", "--offset", "62")
            until(lambda: target.offsets("new") == {0: 31} and target.offsets("late") == {0: 0}, "both groups have their offsets")
        equal([name for name in source.topics() if name.startswith("mm2")], [], "internal topics in the source")


def broker(name, protocol, more):
    address, controller = f"127.0.0.1:{free_port()}", f"127.0.0.1:{free_port()}"
    file = write(f"{name}.properties", {
        "node.id": 1, "process.roles": "broker,controller", "listeners": f"CLIENTS://{address},CONTROLLER://{controller}",
        "listener.security.protocol.map": f"CLIENTS:{protocol},CONTROLLER:PLAINTEXT", "inter.broker.listener.name": "CLIENTS",
        "controller.listener.names": "CONTROLLER", "controller.quorum.voters": f"1@{controller}", "log.dirs": name,
        "offsets.topic.replication.factor": 1, **AUTHORIZER, **more})
    klamm("storage", "format", "--config", file, "--cluster-id", name)
    return Server("serve", "--config", file), address


def tls_settings(name):
    with open(os.path.join(WORK, "certificates", f"{name}.properties"), encoding="utf-8") as file:
        return dict(line.strip().split("=", 1) for line in file if line.startswith("ssl."))


@check("a source with TLS, SASL and ACLs", LIMIT)
def secured():
    klamm("storage", "certificates")
    sasl = {"sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN",
            "listener.name.clients.plain.sasl.jaas.config": f'{PLAIN} user_mirror="hush-hush";'}
    (a, from_address), (b, to_address) = broker("secure", "SASL_SSL", {**tls_settings("server"), **sasl}), broker("open", "PLAINTEXT", {})
    client = {**tls_settings("client"), "security.protocol": "SASL_SSL", "sasl.mechanism": "PLAIN", "sasl.jaas.config": f"{PLAIN};"}
    client_file = write("client.properties", client)
    with a, b:
        source, target = Cluster(from_address, "--command-config", client_file), Cluster(to_address)
        source.produce("orders", range(3))
        source.run("acl", "add", "allow", "User:alice", "all", "topic:orders")
        source.run("acl", "add", "allow", "User:bob", "write", "topic:orders")
        more = {**{f"A.{key}": value for key, value in client.items()}, "A.sasl.jaas.config": f"${{file:{client_file}:sasl.jaas.config}}",
                "config.providers": "file", "config.providers.file.class": "org.apache.kafka.common.config.provider.FileConfigProvider"}
        with Server("-vv", "mirror", properties("secured.properties", from_address, to_address, more)) as mirror:
            target.wait_for("A.orders", 3)
            acls = until(lambda: target.show("acl", "list"), "an ACL is copied")
            true(len(acls) == 1 and all(word in json.dumps(acls).lower() for word in ("user:alice", "a.orders", '"read"')), acls)
            stored = target.run("consume", "mm2-configs.A.internal", "--from-beginning", "--exit-at-end")
            true("${file:" in stored and "hush-hush" not in stored + mirror.log(), "the password stays in its file")


@check("a file is checked before any connection")
def validation():
    def checked(more, *options, code=2):
        file = properties("checked.properties", "127.0.0.1:1", "127.0.0.1:2", more)
        return klamm("mirror", file, "--check", *options, code=code).stderr

    equal(checked({}, code=0), "", "the warnings of a valid file")
    true("A->C.enabled" in checked({"A->C.enabled": "true"}, code=0), "an unused key is reported")
    true("C" in checked({}, "--clusters", "C") and "no flow" in checked({}, "--clusters", "A"), "--clusters")
    invalid = {"topics": "orders(", "A.security.protocol": "TLS", "A.bootstrap.servers": "", "a.security.protocol": "SSL",
               "replication.policy.class": "com.example.Policy", "B.exactly.once.source.support": "yes"}
    for key, value in invalid.items():
        true(key.removeprefix("A.").removeprefix("B.") in checked({key: value}), key)
    with open(properties("saved.properties", "127.0.0.1:1", "127.0.0.1:2", {}), encoding="utf-8") as file:
        saved = write("saved.properties", "\ufeff" + file.read().replace("\n", "\r\n"))
    script = os.path.join(WORK, "connect-mirror-maker.sh")
    os.symlink(PROGRAM, script)
    subprocess.run([script, saved, "--check", "--clusters", "A", "B"], check=True, capture_output=True)


if __name__ == "__main__":
    main("klamm mirror", "")
