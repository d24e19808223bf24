"""The operator against a real API server, with the permissions of deploy/operator. No Pod runs, so it contacts nothing else."""

import functools
import json
import os

from cluster import Kubernetes
from resources import Namespace, conditions, install
from support import Server, klamm, request, write

from check import check, equal, main, true

KAFKA = "kafka/my-cluster"
#: The Pods and the number of claims of each example.
CLUSTERS = {
    "kafka-single-node": (["dual-role-0"], 1),
    "kafka-with-dual-role-nodes": (["dual-role-0", "dual-role-1", "dual-role-2"], 3),
    "kafka-jbod": (["broker-0", "broker-1", "broker-2", "controller-3", "controller-4", "controller-5"], 9),
    "kafka-scram-sha-512": (["broker-0", "broker-1", "broker-2", "controller-3", "controller-4", "controller-5"], 6),
    "kafka-cruise-control-auto-rebalancing": (["broker-0", "broker-1", "broker-2", "controller-3", "controller-4", "controller-5"], 0),
}
operators = []


def start_operator():
    operators.append(Server("operator", "-v", "--image", "localhost/klamm:1", "--kubeconfig", write("kubeconfig", account()),
                            "--all-namespaces", "--listen", "127.0.0.1:0", "--resync-interval", "30"))


@functools.cache
def cluster():
    kubernetes = Kubernetes()
    install(kubernetes)
    return kubernetes


@functools.cache
def account():
    with open(cluster().kubeconfig, encoding="utf-8") as file:
        config = json.load(file)
    config["users"][0]["user"]["token"] = cluster().kubectl("create", "token", "klamm-operator", "-n", "kafka").strip()
    config["contexts"][0]["context"]["namespace"] = "kafka"
    return json.dumps(config)


def namespace(name, *examples):
    if not operators:
        start_operator()
    space = Namespace(cluster(), name)
    space.examples(*examples)
    return space


def check_node(space, pod):
    """`klamm serve --check` accepts the files and the variables of a Pod."""
    name = pod["metadata"]["name"]
    directory = os.path.dirname([write(f"{space.name}/{name}/{key}", data) for key, data in space.secret(name).items()][0])
    text = space.get(f"configmap/{name}")["data"]["server.properties"].replace("/etc/klamm/secrets", directory)
    variables = {it["name"]: it.get("value", "127.0.0.1").replace("$(KLAMM_HOST_IP)", "127.0.0.1") for it in pod["spec"]["containers"][0]["env"]}
    file = write(f"{directory}/server.properties", text)
    return klamm("serve", "--check", "--config", file, "--config-from-env", variables=variables), text


@check("operator-cluster-examples", limit=1200)
def cluster_examples():
    spaces = {example: namespace(example, example) for example in CLUSTERS}
    for example, (pods, claims) in CLUSTERS.items():
        space = spaces[example]
        kafka = space.until(KAFKA, "PodsNotReady")
        true("Warning" not in conditions(kafka), f"{example}: {conditions(kafka)}")
        objects = space.all("pods,pvc,services,secrets,pdb,kafkanodepools")
        names = [f"pod/my-cluster-{pod}" for pod in pods] + [
            "service/my-cluster-kafka-bootstrap", "service/my-cluster-kafka-brokers", "secret/my-cluster-cluster-ca-cert",
            "secret/my-cluster-clients-ca-cert", "poddisruptionbudget/my-cluster-kafka"]
        equal([name for name in names if name not in objects], [], f"missing objects of {example}")
        equal(sum(name.startswith("persistentvolumeclaim/") for name in objects), claims, f"claims of {example}")
        equal(kafka["status"]["listeners"][-1]["bootstrapServers"], f"my-cluster-kafka-bootstrap.{example}.svc:9093", "the address")
        pools = [space.until(name, "Ready") for name in objects if name.startswith("kafkanodepool/")]
        equal(sorted(it for pool in pools for it in pool["status"]["nodeIds"]), list(range(len(pods))), "the node ids")
        for pod in {pods[0], pods[-1]}:
            check_node(space, objects[f"pod/my-cluster-{pod}"])
    true(spaces["kafka-cruise-control-auto-rebalancing"].get("deployment/my-cluster-cruise-control"), "the balancer is deployed")


@check("operator-other-examples", limit=900)
def other_examples():
    space = namespace("others", "kafka-scram-sha-512", "kafka-topic", "kafka-user", "kafka-connect", "source-connector",
                      "kafka-rebalance-remove-brokers")
    space.until("kafkatopic/my-topic", "ClusterNotReady")
    space.until("kafkauser/my-user", "ClusterNotReady")
    true("spec.cruiseControl" in space.message("kafkarebalance/my-rebalance", "NoBalancer"), "the rebalance names what it needs")
    true("use-connector-resources" in space.message("kafkaconnector/my-source-connector", "NotManaged"), "so does the connector")
    connect = space.until("kafkaconnect/my-connect-cluster", "PodsNotReady")
    equal(connect["status"]["url"], "http://my-connect-cluster-connect-api.others.svc:8083", "the URL of Connect")
    klamm("connect", "serve", "--check", "--config", write("connect.properties", space.secret("my-connect-cluster-connect")["connect.properties"]))


@check("operator-invalid-resources", limit=900)
def invalid_resources():
    space = namespace("invalid", "kafka-single-node")
    space.until(KAFKA, "PodsNotReady")
    pod = space.get("pod/my-cluster-dual-role-0")["metadata"]["uid"]
    listener = {"name": "plain", "port": 9092, "type": "internal", "tls": False}
    for kafka, reason, text in [
        ({"listeners": [{**listener, "authentication": {"type": "custom"}}]}, "UnsupportedSecurityField", "custom"),
        ({"listeners": [{**listener, "authentication": {"type": "tls"}}]}, "InvalidResource", "tls: true"),
        ({"listeners": [listener, {**listener, "name": "other"}]}, "InvalidResource", "port of another"),
        ({"listeners": [listener], "config": {"ssl.client.auth": "none"}}, "UnsupportedSecurityField", "ssl.client.auth"),
        ({"config": {"ssl.client.auth": None}, "jmxOptions": {"authentication": {"type": "password"}}}, "UnsupportedSecurityField", "jmxOptions"),
        ({"jmxOptions": None, "metadataVersion": "9.9"}, "InvalidResource", "metadataVersion"),
    ]:
        space.patch(KAFKA, {"kafka": kafka})
        true(text in space.message(KAFKA, reason), f"the message for {kafka}")
    space.kubectl("delete", "pod", "my-cluster-dual-role-0")
    restored = cluster().wait(lambda: space.get("pod/my-cluster-dual-role-0"), "the Pod of an invalid Kafka is created again")
    true(restored["metadata"]["uid"] != pod, "it is a new Pod")

    space.patch(KAFKA, {"kafka": {"metadataVersion": None, "jvmOptions": {"-Xmx": "1g"}}, "kafkaExporter": {}})
    equal(space.message(KAFKA, "UnsupportedField"), "Not supported, and ignored: spec.kafka.jvmOptions, spec.kafkaExporter", "the warning")
    space.patch("kafkanodepool/dual-role", {"storage": {"type": "ephemeral", "volumes": None}})
    true("cannot change" in space.message("kafkanodepool/dual-role", "InvalidResource"), "a volume cannot be dropped")
    space.create("KafkaTopic", "unlabelled", {}, labels={})
    space.until("kafkatopic/unlabelled", "InvalidResource")
    space.create("KafkaTopic", "nested", {"config": {"retention.ms": {"a": 1}}})
    space.until("kafkatopic/nested", "InvalidResource")
    space.create("KafkaTopic", "second", {"topicName": "nested"})
    space.until("kafkatopic/second", "ResourceConflict")
    space.create("KafkaRebalance", "empty", {"mode": "remove-brokers"})
    true("spec.brokers" in space.message("kafkarebalance/empty", "InvalidResource"), "the rebalance names its missing field")


@check("operator-listeners", limit=900)
def listeners():
    space = namespace("listeners", "kafka-single-node")
    injected = "1\nsuper.users=User:x"
    space.patch(KAFKA, {"kafka": {"config": {"delegation.token.secret.key": injected}, "listeners": [
        {"name": "external", "port": 9094, "type": "nodeport", "tls": True, "authentication": {"type": "tls"}},
        {"name": "ip", "port": 9095, "type": "cluster-ip", "tls": False, "authentication": {"type": "scram-sha-512"},
         "networkPolicyPeers": [{"podSelector": {"matchLabels": {"app": "shop"}}}]},
        {"name": "lb", "port": 9096, "type": "loadbalancer", "tls": True},
        {"name": "route", "port": 9097, "type": "route", "tls": True}]}})
    true("route" in conditions(space.until(KAFKA, "ServiceNotReady"))["UnsupportedField"], "the route is reported")
    for service in ("my-cluster-kafka-lb-bootstrap", "my-cluster-dual-role-lb-0"):
        status = {"status": {"loadBalancer": {"ingress": [{"ip": "127.0.0.2"}]}}}
        space.kubectl("patch", "service", service, "--subresource=status", "--type=merge", "-p", json.dumps(status))
    kafka = space.until(KAFKA, "PodsNotReady", lambda it: len(it["status"]["listeners"]) == 3)
    equal(kafka["status"]["listeners"][2]["bootstrapServers"], "127.0.0.2:9096", "the address of the load balancer")
    port = space.get("service/my-cluster-dual-role-0")["spec"]["ports"][0]["nodePort"]
    pod = cluster().wait(lambda: next((it for it in space.all("pods").values() if f":{port}," in json.dumps(it)), None), "the Pod is replaced")
    true("\nsuper.users" not in check_node(space, pod)[1], "a value stays one line")
    true(space.get("networkpolicy/my-cluster-network-policy-kafka"), "the network policy exists")


@check("operator-kept-volumes", limit=900)
def kept_volumes():
    space = namespace("kept", "kafka-with-dual-role-nodes")
    cluster_id = space.until(KAFKA, "PodsNotReady")["status"]["clusterId"]
    claims = {name: it["metadata"]["uid"] for name, it in space.all("pvc").items()}
    space.kubectl("delete", "kafka,kafkanodepools", "--all")
    cluster().wait(lambda: not space.all("pods,secrets"), "Kubernetes has deleted the dependent objects")
    space.examples("kafka-with-dual-role-nodes")
    equal(space.until(KAFKA, "PodsNotReady")["status"]["clusterId"], cluster_id, "the cluster id")
    equal({name: it["metadata"]["uid"] for name, it in space.all("pvc").items()}, claims, "the claims")


@check("operator-leader-election", limit=900)
def leader_election():
    space = namespace("election", "kafka-single-node")
    space.until(KAFKA, "PodsNotReady")
    for stop in (Server.stop, Server.kill):
        start_operator()
        true(b"klamm_operator_active 0" in request("GET", f"{operators[-1].url}/metrics").body, "the second operator waits")
        equal(stop(operators.pop(0)) or 0, 0, "the exit code")
        space.kubectl("delete", "pod", "my-cluster-dual-role-0")
        cluster().wait(lambda: space.get("pod/my-cluster-dual-role-0"), "the second operator has created the Pod")


if __name__ == "__main__":
    main("klamm operator", "")
