"""The Helm chart on a real Kubernetes with Pods. The checks share a cluster."""

import concurrent.futures
import functools
import json
import threading

import addons
from cluster import KubernetesWithPods
from support import PROGRAM, ROOT

from check import check, equal, main, true

SERVICES = ["registry", "rest", "connect", "sql", "balancer"]
BATCHES_MAX, BATCH = 1000, 100


@functools.cache
def cluster():
    kubernetes = KubernetesWithPods()
    addons.install(kubernetes)
    kubernetes.load_klamm(PROGRAM, "localhost/klamm:1", "localhost/klamm:2")
    return kubernetes


@functools.cache
def adopted(path):
    return cluster().adopt(path)


def deploy(release, code=0, **values):
    """Installs or upgrades a release."""
    values = {"image": {"repository": "localhost/klamm", "tag": values.pop("tag", "1")}, "resources": {"requests": None}, **values}
    return cluster().run("helm", "upgrade", "--install", release, adopted(f"{ROOT}/deploy/helm/klamm"), "-f", "-",
                         text=json.dumps(values), code=code)


def rolled_out(release):
    cluster().kubectl("rollout", "status", f"statefulset/{release}-klamm", "--timeout=10m")


def pods(release):
    return {pod["metadata"]["name"]: pod for pod in (cluster().get("pods", "-l", f"app.kubernetes.io/instance={release}") or {"items": []})["items"]}


def uninstall(release):
    cluster().run("helm", "uninstall", release)
    cluster().wait(lambda: not pods(release), "the Pods have stopped, although the last ones are never safe to stop")


def klamm(release, *arguments, text="", code=0):
    return cluster().run(adopted(PROGRAM), *arguments, "-b", f"{release}-klamm.default.svc.cluster.local:9092", text=text, code=code)


def secret(release, name, key):
    return cluster().kubectl("get", "secret", f"{release}-klamm-{name}", "-o", f'go-template={{{{index .data "{key}" | base64decode}}}}')


def client(release, password):
    return ["--command-config", cluster().write("client.properties", f"""security.protocol=SASL_SSL
        ssl.truststore.location={cluster().write("ca.pem", secret(release, "tls", "ca.crt"))}
        sasl.mechanism=PLAIN
        sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="{password}";""")]


def produce(release, stop):
    """Writes numbers with acks=all until it is stopped, and returns how many."""
    for batch in range(BATCHES_MAX):
        klamm(release, "produce", "orders", text="".join(f"{batch * BATCH + index}\n" for index in range(BATCH)))
        if stop.wait(0.5):
            break
    return (batch + 1) * BATCH


@check("wrong-values", limit=900)
def wrong_values():
    for values, reason in [
        ({"replica": 3}, "replica"),
        ({"replicas": 2}, "controllers must not exceed replicas"),
        ({"config": {"listeners": "PLAINTEXT://:1"}}, "config.listeners is set by the chart"),
        ({"tls": {"existingSecret": "mine"}}, "has no effect without tls.enabled"),
        ({"tls": {"servicesSecret": "mine"}}, "has no effect without tls.enabled"),
    ]:
        true(reason in deploy("wrong", code=1, **values).stderr, f"{values} is refused with {reason!r}")
    equal(pods("wrong"), {}, "the Pods")


@check("upgrade-and-rollback-under-load", limit=1800)
def upgrade_and_rollback():
    deploy("demo")
    rolled_out("demo")
    klamm("demo", "topic", "create", "orders", "--partitions", "6")
    stop = threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        writer = pool.submit(produce, "demo", stop)
        try:
            for step, tag in [(lambda: deploy("demo", tag="2", config={"log.retention.bytes": 10**10}), "2"),
                              (lambda: cluster().run("helm", "rollback", "demo", "1"), "1")]:
                step()
                rolled_out("demo")
                equal({pod["spec"]["containers"][0]["image"] for pod in pods("demo").values()}, {f"localhost/klamm:{tag}"}, "the images")
        finally:
            stop.set()
    true("controllers cannot be changed" in deploy("demo", code=1, controllers=1).stderr, "the voters are fixed")
    uninstall("demo")
    deploy("demo")
    rolled_out("demo")
    found = klamm("demo", "consume", "orders", "--from-beginning", "--exit-at-end").stdout.split()
    equal(sorted(map(int, found)), list(range(writer.result())), "the records, after a new installation on the kept volumes")
    return f"{len(found)} records"


@check("a-node-waits-until-it-is-safe-to-stop", limit=900)
def safe_to_stop():
    deploy("demo")
    rolled_out("demo")
    klamm("demo", "topic", "create", "guarded")
    before = {name: pod["metadata"]["uid"] for name, pod in pods("demo").items()}
    cluster().kubectl("cordon", "node")
    cluster().kubectl("delete", "pod", "demo-klamm-2")
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "demo-klamm-1"}}
    refused = cluster().run("kubectl", "create", "--raw", "/api/v1/namespaces/default/pods/demo-klamm-1/eviction", "-f", "-",
                            text=json.dumps(eviction), code=1)
    true("disruption budget" in refused.stderr, refused.stderr)
    cluster().kubectl("delete", "pod", "demo-klamm-1", "--wait=false")
    true(not cluster().succeeds("kubectl", "wait", "pod/demo-klamm-1", "--for=delete", "--timeout=45s"), "the second node keeps running")
    klamm("demo", "produce", "guarded", text="needs two replicas\n")
    cluster().kubectl("uncordon", "node")
    cluster().wait(lambda: pods("demo").get("demo-klamm-1", {}).get("metadata", {}).get("uid") not in (None, before["demo-klamm-1"]),
                   "the second node is replaced")
    uninstall("demo")


@check("tls-and-sasl", limit=900)
def tls_and_sasl():
    login = 'org.apache.kafka.common.security.scram.ScramLoginModule required username="registry" password="secret";'
    cluster().apply({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "registry"}, "stringData": {
        "SCHEMA_REGISTRY_KAFKASTORE_SASL_MECHANISM": "SCRAM-SHA-512", "SCHEMA_REGISTRY_KAFKASTORE_SASL_JAAS_CONFIG": login}})
    values = {"tls": {"enabled": True}, "sasl": {"enabled": True}, "console": {"enabled": True}, "config": {"super.users": "User:registry"}}
    deploy("safe", **values)
    rolled_out("safe")

    password = secret("safe", "admin", "admin-password")
    true(klamm("safe", "topic", "list", *client("safe", "wrong"), code=None).returncode != 0, "a wrong password is refused")
    cluster().run(adopted(PROGRAM), "kafka-configs", "--bootstrap-server", "safe-klamm.default.svc.cluster.local:9092",
                  "--alter", "--entity-type", "users", "--entity-name", "registry",
                  "--add-config", "SCRAM-SHA-512=[password=secret]", *client("safe", password))
    deploy("safe", **values, services={"registry": {"enabled": True, "existingSecret": "registry"}})
    cluster().kubectl("rollout", "status", "deployment/safe-klamm-registry", "--timeout=5m")
    true("_schemas" in klamm("safe", "topic", "list", *client("safe", password)).stdout, "the upgrade has kept the password, and the registry logs in")
    uninstall("safe")


@check("services", limit=900)
def services():
    deploy("all", replicas=1, controllers=1, services={name: {"enabled": True, "resources": {"requests": None}} for name in SERVICES})
    for name in SERVICES:
        cluster().kubectl("rollout", "status", f"deployment/all-klamm-{name}", "--timeout=5m")
    statement = "CREATE STREAM s (n INT) WITH (KAFKA_TOPIC='s', PARTITIONS=1, VALUE_FORMAT='AVRO'); INSERT INTO s VALUES (7); SELECT * FROM s;"
    shown = cluster().run(adopted(PROGRAM), "sql", "--url", "http://all-klamm-sql.default.svc.cluster.local:8088", "-o", "csv", "-e", statement)
    equal(shown.stdout.split()[-2:], ["N", "7"], "the rows, which need the registry")
    uninstall("all")


@check("secured-services", limit=1200)
def secured_services():
    chosen = {name: {"enabled": True, "replicas": 2 if name in ("registry", "connect") else 1, "resources": {"requests": None}} for name in SERVICES}
    deploy("team", replicas=1, controllers=1, tls={"enabled": True}, sasl={"enabled": True}, console={"enabled": True}, services=chosen)
    for name in SERVICES:
        cluster().kubectl("rollout", "status", f"deployment/team-klamm-{name}", "--timeout=5m")
    admin = client("team", secret("team", "admin", "admin-password"))
    klamm("team", "user", "add", "shop", "--role", "owner:shop", *admin, text="secret\n")

    def status(address, *arguments):
        return cluster().run("curl", "-sS", "--noproxy", "*", "--cacert", "ca.pem", "-o", "response", "-w", "%{http_code}",
                             "-H", "Content-Type: application/json", f"https://{address}", *arguments).stdout

    for name, port in zip(SERVICES, [8081, 8082, 8083, 8088, 9090]):
        equal(status(f"team-klamm-{name}.default.svc.cluster.local:{port}/"), "401", f"{name} without credentials")
    for name, pod in pods("team").items():
        host = pod["status"]["podIP"].replace(".", "-") + ".default.pod.cluster.local"
        for team, expected in [("shop", "200"), ("payroll", "403")] if "registry" in name else []:
            equal(status(f"{host}:8081/subjects/{team}-{name}/versions", "-u", "shop:secret", "-d", json.dumps({"schema": '"int"'})), expected, name)
    statements = """CREATE STREAM shop_s (n INT) WITH (KAFKA_TOPIC='shop-s', PARTITIONS=1, VALUE_FORMAT='AVRO'); INSERT INTO shop_s VALUES (7);
        CREATE SOURCE CONNECTOR `shop-users` WITH ('connector.class'='Datagen', 'quickstart'='users', 'kafka.topic'='shop-users', 'iterations'='1');"""
    equal(status("team-klamm-sql.default.svc.cluster.local:8088/ksql", "-u", "shop:secret", "-d", json.dumps({"ksql": statements})), "200", "SQL")
    cluster().wait(lambda: "subject:payroll" in klamm("team", "consume", "_klamm_audit", "-s", "-e", *admin).stdout,
                   "the denial is in the audit log")
    uninstall("team")


if __name__ == "__main__":
    main("Helm chart", "")
