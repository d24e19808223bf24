"""The operator in a Pod, as deploy/operator installs it, with real brokers. The checks share a cluster, and run in order."""

import contextlib
import functools
import json
import threading

import addons
from cluster import KubernetesWithPods
from resources import Namespace, conditions, install, read
from support import PROGRAM, ROOT

from check import check, equal, main, true

KAFKA, POOL, TOPIC = "kafka/my-cluster", "kafkanodepool/dual-role", "kafkatopic/orders"
IMAGES = ["localhost/klamm:1", "localhost/klamm:2"]
BATCHES_MAX, BATCH = 2_000, 200


@functools.cache
def cluster():
    kubernetes = KubernetesWithPods()
    addons.install(kubernetes)
    kubernetes.load_klamm(PROGRAM, *IMAGES)
    install(kubernetes)
    deployment = read(ROOT, "deploy", "operator", "deployment.yaml").replace("klamm:latest", IMAGES[0])
    kubernetes.apply(deployment.replace("[operator,", "[operator, --all-namespaces,"))
    return kubernetes


@functools.cache
def program():
    return cluster().adopt(PROGRAM)


def klamm(space, *arguments, port=9092, text="", code=0):
    return cluster().run(program(), *arguments, "-b", f"my-cluster-kafka-bootstrap.{space.name}.svc:{port}", text=text, code=code)


@functools.cache
def shared():
    space = Namespace(cluster(), "kafka")
    space.examples("kafka-with-dual-role-nodes", "kafka-topic")
    space.create("KafkaTopic", "orders", {"partitions": 10, "replicas": 3})
    for name in (KAFKA, TOPIC):
        space.until(name, "Ready")
    return space


def status(space):
    def ask():
        done = klamm(space, "cluster", "status", "-o", "json", code=None)
        return done.returncode == 0 and json.loads(done.stdout)

    return cluster().wait(ask, "the cluster has an active controller")


def pods(space):
    return space.all("pods", "-l", "strimzi.io/name=my-cluster-kafka")


def uids(space):
    return {pod["metadata"]["uid"] for pod in pods(space).values()}


def remove(space):
    space.kubectl("delete", "kafka,kafkanodepools", "--all")
    cluster().wait(lambda: not pods(space), "the Pods are gone")


@contextlib.contextmanager
def load(space, name):
    """Produces with acks=all. Every batch must be acknowledged, and every record must be there once in the end."""
    stop, batches = threading.Event(), []

    def produce():
        while not stop.wait(0.5) and len(batches) < BATCHES_MAX:
            records = [f"{name}-{len(batches)}-{index}" for index in range(BATCH)]
            text = "".join(f"{record}:{record}\n" for record in records)
            batches.append((records, klamm(space, "produce", "orders", "-K", ":", "--timeout", "120", text=text, code=None)))

    thread = threading.Thread(target=produce)
    thread.start()
    try:
        yield batches
    finally:
        stop.set()
        thread.join()
    equal([done.stderr for _, done in batches if done.returncode], [], "failed batches")
    stored = klamm(space, "consume", "orders", "--from-beginning", "--exit-at-end").stdout.split()
    sent = sorted(record for records, _ in batches for record in records)
    true(sent, "there was load")
    equal(sorted(record for record in stored if record.startswith(f"{name}-")), sent, "the records")


@check("operator-pods-topics", limit=1500)
def topics():
    space = shared()
    space.until("kafkatopic/my-topic", "Ready")
    space.patch("kafkatopic/my-topic", {"partitions": 2, "config": {"retention.ms": None, "cleanup.policy": "delete"}})
    space.until("kafkatopic/my-topic", "Ready")
    described = klamm(space, "topic", "describe", "my-topic").stdout
    true("segment.bytes" in described and "retention.ms" not in described, described)
    space.patch("kafkatopic/my-topic", {"partitions": 1})
    space.until("kafkatopic/my-topic", "NotSupported")
    space.create("KafkaTopic", "kept", {"replicas": 3})
    space.create("KafkaTopic", "wrong", {"config": {"no.such.key": 1}})
    true("no.such.key" in space.message("kafkatopic/wrong", "KafkaError"), "the broker's reason is shown")
    space.until("kafkatopic/kept", "Ready")
    space.kubectl("annotate", "kafkatopic/kept", "strimzi.io/managed=false")
    space.kubectl("delete", "kafkatopic", "kept", "wrong", "my-topic")
    cluster().wait(lambda: "my-topic" not in klamm(space, "topic", "list").stdout, "the managed topic is deleted")
    true("kept" in klamm(space, "topic", "list").stdout, "the unmanaged topic stays")


@check("operator-pods-connect", limit=1500)
def connect():
    space, connector = shared(), "kafkaconnector/my-source-connector"
    space.examples("kafka-connect", "source-connector")
    space.kubectl("annotate", "kafkaconnect/my-connect-cluster", "strimzi.io/use-connector-resources=true")
    # The example reads a file of Strimzi's image, and Klamm's workers use only the directories that they are given.
    true("klamm.allowed.directories" in space.message(connector, "NotReady"), "the status says why the example cannot run")
    space.patch("kafkaconnect/my-connect-cluster", {"config": {"klamm.allowed.directories": "/etc"}})
    space.until("kafkaconnect/my-connect-cluster", "Ready")
    space.patch(connector, {"tasksMax": 1, "config": {"file": "/etc/passwd"}})
    space.until(connector, "Ready")
    true("klamm:x:1000" in klamm(space, "consume", "my-topic", "--from-beginning", "--count", "1").stdout, "the file is copied")
    space.patch(connector, {"state": "paused"})
    equal(space.until(connector, "Ready")["status"]["connectorStatus"]["connector"]["state"], "PAUSED", "the state")
    space.kubectl("delete", connector)
    space.kubectl("delete", "kafkaconnect/my-connect-cluster")
    klamm(space, "topic", "delete", "my-topic")


@check("operator-pods-rolling-upgrade", limit=1800)
def rolling_upgrade():
    space = shared()
    with load(space, "upgrade") as batches:
        before = uids(space)
        space.patch(KAFKA, {"kafka": {"config": {"log.retention.ms": "never"}}})
        space.until(KAFKA, "RollingRestart", lambda it: "log.retention.ms" in conditions(it)["RollingRestart"])
        equal(len(before & uids(space)), 2, "Pods that the invalid setting has not reached")
        space.patch(KAFKA, {"kafka": {"image": IMAGES[1], "config": {"log.retention.ms": None}, "rack": {"topologyKey": "kubernetes.io/hostname"}}})
        space.until(KAFKA, "Ready")
        equal([pod["spec"]["containers"][0]["image"] for pod in pods(space).values()], [IMAGES[1]] * 3, "the images")
    equal([broker["rack"] for broker in status(space)["brokers"]], ["node"] * 3, "the racks")
    return f"{len(batches) * BATCH} records"


@check("operator-pods-renewal", limit=1800)
def renewal():
    space, name = shared(), "my-cluster-cluster-ca-cert"
    old, before = space.secret(name), uids(space)
    space.kubectl("annotate", f"secret/{name}", "strimzi.io/force-renew=true")
    cluster().wait(lambda: not before & uids(space), "every node has restarted")
    space.until(KAFKA, "Ready")
    true(space.secret(name)["ca.crt"] != old["ca.crt"], "the CA is renewed")
    store = cluster().write("old.p12", "")
    with open(store, "wb") as file:
        file.write(old["ca.p12"])
    settings = f"security.protocol=SSL\nssl.truststore.location={store}\nssl.truststore.password={old['ca.password'].decode()}\n"
    klamm(space, "topic", "list", "--command-config", cluster().write("old.properties", settings), port=9093)


@check("operator-pods-scaling", limit=2400)
def scaling():
    space = shared()
    space.patch(KAFKA, {"cruiseControl": {"autoRebalance": [{"mode": "add-brokers"}, {"mode": "remove-brokers"}]}})
    space.until(KAFKA, "Ready")

    def scale(count):
        space.kubectl("scale", POOL, f"--replicas={count}")
        space.until(POOL, "Ready")
        cluster().wait(lambda: len(pods(space)) == count and len(status(space)["quorum"]["voters"]) == count, f"there are {count} voters")
        space.until(KAFKA, "Ready", lambda it: it["status"]["autoRebalance"]["state"] == "Idle")
        equal([broker["id"] for broker in status(space)["brokers"]], list(range(count)), "the registered brokers")
        true(all(broker["replicas"] for broker in status(space)["brokers"]), "every broker has replicas")

    with load(space, "scaling") as batches:
        scale(5)
        space.examples("kafka-rebalance-remove-brokers")
        proposal = space.until("kafkarebalance/my-rebalance", "ProposalReady")["status"]["optimizationResult"]
        true(proposal["numReplicaMovements"] > 0, proposal)
        space.create("KafkaRebalance", "full", {}, annotations={"strimzi.io/rebalance-auto-approval": "true"})
        space.until("kafkarebalance/full", "Ready")
        scale(3)
        space.kubectl("scale", POOL, "--replicas=2")
        true("has 3 replicas" in space.message(KAFKA, "ScaleDownRejected"), "the reason")
        scale(3)
    space.patch("kafkatopic/orders", {"replicas": 2})
    space.until(TOPIC, "Ready")
    return f"{len(batches) * BATCH} records"


@check("operator-pods-kept-volumes", limit=1500)
def kept_volumes():
    space = shared()
    with load(space, "kept") as batches:
        cluster().wait(lambda: batches, "a batch is produced")
    records = sorted(klamm(space, "consume", "orders", "--from-beginning", "--exit-at-end").stdout.split())
    remove(space)
    space.kubectl("delete", "kafkatopics", "--all")
    space.examples("kafka-with-dual-role-nodes")
    space.until(KAFKA, "Ready")
    equal(sorted(klamm(space, "consume", "orders", "--from-beginning", "--exit-at-end").stdout.split()), records, "the records")
    remove(space)


def started(example):
    space = Namespace(cluster(), example)
    space.examples(example)
    space.until(KAFKA, "Ready")
    return space


@check("operator-pods-users", limit=1500)
def users():
    space = started("kafka-scram-sha-512")
    space.examples("kafka-user", "kafka-topic")
    equal(space.until("kafkauser/my-user", "Ready")["status"]["username"], "CN=my-user", "the principal")
    equal(sorted(space.secret("my-user")), ["ca.crt", "user.crt", "user.key", "user.p12", "user.password"], "the user's Secret")
    space.patch("kafkauser/my-user", {"authentication": {"type": "scram-sha-512"}, "quotas": {"producerByteRate": 1_000_000}})
    space.until("kafkauser/my-user", "Ready")
    space.patch("kafkatopic/my-topic", {"config": {"min.insync.replicas": 1}})
    space.until("kafkatopic/my-topic", "Ready")
    ca = cluster().write("ca.crt", space.secret("my-cluster-cluster-ca-cert")["ca.crt"].decode())
    settings = cluster().write("user.properties", f"security.protocol=SASL_SSL\nssl.truststore.location={ca}\nsasl.mechanism=SCRAM-SHA-512\n"
                                                  f"sasl.jaas.config={space.secret('my-user')['sasl.jaas.config'].decode()}\n")

    def produce(topic):
        return klamm(space, "produce", topic, "--command-config", settings, port=9093, text="x\n", code=None)

    cluster().wait(lambda: produce("my-topic").returncode == 0, "the user may write its topic")
    true("authoriz" in produce("other").stderr.lower(), "it may write no other")
    space.kubectl("delete", "kafkauser/my-user")
    cluster().wait(lambda: "credentials" in produce("my-topic").stderr, "the deleted user is refused")
    remove(space)


@check("operator-pods-examples", limit=2400)
def other_examples():
    space = started("kafka-single-node")
    listener = {"name": "tls", "port": 9093, "type": "internal", "tls": True, "authentication": {"type": "tls"}}
    space.patch(KAFKA, {"kafka": {"listeners": [listener]}})
    space.create("KafkaUser", "alice", {"authentication": {"type": "tls"}})
    for name in (KAFKA, "kafkauser/alice"):
        space.until(name, "Ready")
    secret, ca = space.secret("alice"), cluster().write("ca.crt", space.secret("my-cluster-cluster-ca-cert")["ca.crt"].decode())
    keystore = cluster().write("alice.pem", (secret["user.key"] + secret["user.crt"]).decode())
    settings = cluster().write("alice.properties", f"security.protocol=SSL\nssl.truststore.location={ca}\nssl.keystore.location={keystore}\n")
    klamm(space, "topic", "list", "--command-config", settings, port=9093)
    true(klamm(space, "topic", "list", "--command-config", settings, "--timeout", "5", port=9091, code=None).returncode, "it is no node")
    remove(space)
    remove(started("kafka-jbod"))

    space = started("kafka-cruise-control-auto-rebalancing")
    voters = status(space)["quorum"]["voters"]
    space.kubectl("annotate", "pod/my-cluster-controller-3", "strimzi.io/manual-rolling-update=true")

    def is_replaced():
        current = status(space)["quorum"]["voters"]
        return len(current) == 3 and current[0]["directory_id"] != voters[0]["directory_id"]

    cluster().wait(is_replaced, "the controller votes with its new ephemeral volume")
    space.until(KAFKA, "Ready")
    remove(space)


if __name__ == "__main__":
    main("klamm operator", "")
