"""The REST proxy, as real processes: formats, consumer instances, streams, administration, several proxies, and SASL."""

import contextlib
import functools
import http.client
import json
import os
import re
import signal
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor

from rest_client import Client, Proxy, b64, media, port_of
from support import ROOT, WORK, Platform, Server, klamm, write

from check import Environment, check, equal, main, name, true, until
from harness import tokens
from harness.broker import free_port

OWNERS = "_klamm_rest_consumers"
SCHEMAS = {
    "avro": json.dumps({"type": "record", "name": "Order", "fields": [{"name": "id", "type": "int"}, {"name": "item", "type": "string"}]}),
    "jsonschema": json.dumps({"type": "object", "properties": {"id": {"type": "integer"}, "item": {"type": "string"}}}),
    "protobuf": 'syntax = "proto3"; message Order { int32 id = 1; string item = 2; }',
}


def start(properties=None):
    """A proxy for the suite's broker."""
    return Proxy(Environment.bootstrap, properties or {})


@functools.cache
def shared():
    """The proxy of the checks that need no settings of their own."""
    return start({"klamm.tasks": 2})


def topic(rest, suffix, partitions=1, **configs):
    """Creates a topic, and returns its name and its path in version 3."""
    settings = [{"name": key.replace("_", "."), "value": value} for key, value in configs.items()]
    rest.ok("POST", f"{rest.cluster()}/topics", {"topic_name": name(suffix), "partitions_count": partitions, "configs": settings})
    return name(suffix), f"{rest.cluster()}/topics/{name(suffix)}"


def produce(rest, to, values):
    """Produces JSON values, and returns their offsets."""
    response = rest.ok("POST", f"/topics/{to}", {"records": [{"value": value} for value in values]}, media("json"))
    return [entry["offset"] for entry in response["offsets"]]


def lines(text):
    """The results of a stream."""
    return [json.loads(line) for line in text.splitlines()]


@check("first-record", 120)
def first_record():
    """The shell blocks of the manual print the JSON blocks that follow them."""
    with open(os.path.join(ROOT, "docs/use/rest-proxy.md"), encoding="utf-8") as file:
        blocks = re.findall(r"```sh\n(.*?)```\s*```json\n(.*?)```", file.read(), re.S)
    equal(len(blocks), 3, "examples")
    with Platform("rest") as rest:
        port = port_of(rest.urls["rest"])
        for commands, expected in blocks:
            script = commands.replace(":8082", f":{port}")
            printed = subprocess.run(["sh", "-ec", script], capture_output=True, text=True, check=True, timeout=60).stdout
            equal(re.sub(r"\s", "", printed), re.sub(r"\s", "", expected.replace(":8082", f":{port}")), commands)
        equal(rest.stop(), 0, "the exit code after Ctrl-C")


@check("binary-json-headers")
def plain_formats():
    """Both versions write what version 2 reads; a record in another format does not stop a consumer."""
    rest = shared()
    orders, path = topic(rest, "plain", 2)
    headers = [{"name": "trace", "value": b64(b"\xff1")}, {"name": "empty", "value": None}]
    body = {"records": [{"key": b64(b'"k"'), "value": b64(b"\xff\x00"), "headers": headers}, {"key": b64(b"7")}]}
    equal([it["offset"] for it in rest.ok("POST", f"/topics/{orders}/partitions/1", body, media("binary"))["offsets"]], [0, 1], "offsets")
    record = {"partition_id": 1, "key": {"type": "STRING", "data": '"é\\n"'}, "value": {"type": "JSON", "data": {"a": [1.10, None]}},
              "timestamp": "2020-01-02T03:04:05.006Z"}
    result = rest.ok("POST", f"{path}/records", record)
    equal([result[key] for key in ("error_code", "offset", "timestamp", "key")],
          [200, 2, record["timestamp"], {"type": "STRING", "size": 6}], "the result")
    first, second, _ = rest.ok("GET", rest.consumer(name("binary"), orders) + "/records")
    equal((first["value"], first["headers"], second["value"], "headers" in second), (b64(b"\xff\x00"), headers, None, False), "binary")
    instance = rest.consumer(name("json"), orders, format="json")
    rest.fails(40601, "GET", f"{instance}/records", Accept=media("binary"))
    first, _, third = rest.ok("GET", f"{instance}/records", Accept=media("json"))
    equal([first[key] for key in ("key", "value", "value_base64", "error_code")], ["k", None, b64(b"\xff\x00"), 42203], "not JSON")
    equal((third["key"], third["value"]), ("é\n", {"a": [1.1, None]}), "JSON")


@check("registry-formats", 180)
def registry_formats():
    """Avro, JSON Schema and Protobuf in both versions, with the registry of the same process."""
    with Platform("registry", "rest") as platform:
        rest, registry = (Client(port_of(platform.urls[it])) for it in ("rest", "registry"))
        for kind, schema in SCHEMAS.items():
            orders, path = topic(rest, kind)
            values, v2 = [{"id": number, "item": "é"} for number in range(1, 6)], f"/topics/{orders}"
            schema_id = rest.ok("POST", v2, {"value_schema": schema, "records": [{"value": values[0]}]}, media(kind))["value_schema_id"]
            equal(registry.ok("GET", f"/subjects/{orders}-value/versions/1")["id"], schema_id, "the registered id")
            rest.ok("POST", v2, {"value_schema_id": schema_id, "records": [{"value": values[1]}]}, media(kind))
            choices = [{"type": kind.upper(), "schema": schema}, {"schema_version": 1}, {}]
            stream = "".join(json.dumps({"value": {**choice, "data": value}}) for choice, value in zip(choices, values[2:]))
            results = lines(rest.send("POST", f"{path}/records", (stream + '{"value": {"data": {"id": "x"}}}').encode())[1])
            equal([(it["error_code"], it.get("value", {}).get("schema_id")) for it in results], [(200, schema_id)] * 3 + [(42203, None)], kind)
            rest.fails(42203, "POST", v2, {"value_schema_id": schema_id, "records": [{"value": values[0]}, {"value": {"id": []}}]}, media(kind))
            rest.fails(42205, "POST", v2, {"value_schema": "{ no", "records": [{"value": {}}]}, media(kind))
            rest.fails(42205, "POST", v2, {"value_schema_id": 999, "records": [{"value": {}}]}, media(kind))
            rest.fails(42202, "POST", v2, {"records": [{"value": {}}]}, media(kind))
            rest.fails(42201, "POST", v2, {"value_schema": schema, "records": [{"key": 1, "value": {}}]}, media(kind))
            rest.ok("POST", v2, {"records": [{"value": b64(b"\0\0\0\3\xe7x")}]}, media("binary"))
            instance = rest.consumer(kind, format=kind)
            rest.ok("POST", f"{instance}/assignments", {"partitions": [{"topic": orders, "partition": 0}]})
            records = rest.read(instance, 6)
            equal([it["value"] for it in records], [*values, None], kind)
            true("999" in records[5]["error"], f"an unknown schema id is named: {records[5]}")
        rest.fails(42205, "POST", v2, {"value_schema_id": schema_id, "records": [{"value": {}}]}, media("avro"))


@check("offsets-and-positions")
def offsets_and_positions():
    """Commits, seeks and `max_bytes`: a commit covers only the returned records."""
    rest = shared()
    orders, _ = topic(rest, "offsets")
    produce(rest, orders, range(10))
    where, instance = {"topic": orders, "partition": 0}, rest.consumer(name("offsets"), format="json", **{"auto.commit.enable": False})
    poll = lambda query="": [it["value"] for it in rest.ok("GET", f"{instance}/records?{query}")]
    committed = lambda: [(it["offset"], it["metadata"]) for it in rest.ok("GET", f"{instance}/offsets", {"partitions": [where]})["offsets"]]
    rest.fails(40903, "POST", f"{instance}/positions", {"offsets": [{**where, "offset": 1}]})
    rest.ok("POST", f"{instance}/assignments", {"partitions": [where]})
    rest.fails(40903, "POST", f"{instance}/subscription", {"topics": [orders]})
    equal((committed(), poll("max_bytes=1&timeout=0"), poll("max_bytes=1")), ([], [0], [1]), "one record at a time")
    rest.ok("POST", f"{instance}/offsets")
    equal(committed(), [(2, "")], "the returned records")
    rest.ok("POST", f"{instance}/offsets", {"offsets": [{**where, "offset": 6, "metadata": "m"}]})
    equal(committed(), [(7, "m")], "the offset after the record")
    rest.fails(40402, "POST", f"{instance}/offsets", {"offsets": [{**where, "partition": 1, "offset": 6}]})
    for path, body, expected in [
        ("positions", {"offsets": [{**where, "offset": 8}]}, [8, 9]),
        ("positions/beginning", {"partitions": [where]}, list(range(10))),
        ("positions", {"timestamps": [{**where, "timestamp": "2001-01-01T00:00:00Z"}]}, list(range(10))),
        ("positions/end", {"partitions": [where]}, []),
    ]:
        rest.ok("POST", f"{instance}/{path}", body)
        equal(poll("timeout=0"), expected, path)
    rest.fails(400, "GET", f"{instance}/records?timeout=300001")
    rest.ok("DELETE", f"{instance}/subscription")
    rest.ok("POST", f"{instance}/subscription", {"topic_pattern": f"{orders}|_klamm.*"})
    rest.fails(40901, "POST", f"{instance}/assignments", {"partitions": [where]})
    equal([it["value"] for it in rest.read(instance, 3)], [7, 8, 9], "a pattern, from the committed offset")


@check("streams", 120)
def streams():
    """Results arrive while the request is open, in order, also through a small producer buffer."""
    with start({"producer.buffer.memory": 20_000}) as rest:
        orders, path = topic(rest, "streams")
        record = lambda number: json.dumps({"value": {"type": "JSON", "data": [number, "}\\\""]}}).encode()
        with socket.create_connection(("127.0.0.1", rest.port), timeout=60) as connection:
            connection.sendall(f"POST {path}/records HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
                               "Transfer-Encoding: chunked\r\n\r\n".encode())
            response = http.client.HTTPResponse(connection)
            response.begin()
            for number in range(3):
                for chunk in (record(number)[:20], record(number)[20:]):
                    connection.sendall(b"%x\r\n%s\r\n" % (len(chunk), chunk))
                equal(json.loads(response.readline())["offset"], number, "a result before the next record")
            body = b"\xef\xbb\xbf" + b"\r\n".join(map(record, range(3, 15_003))) + b'{"partition_id": 5} {"value": 1} ['
            results = lines(rest.send("POST", f"{path}/records", body)[1])
            equal([it.get("offset") or it["error_code"] for it in results], [*range(3, 15_003), 40402, 400, 400], "a long stream")
            equal(produce(rest, orders, range(2_000)), list(range(15_003, 17_003)), "a batch above the buffer")
            entries = [{"id": "a", "value": {"type": "STRING", "data": "x"}}, {"id": "b", "value": {"type": "BINARY", "data": "!"}}]
            batch = rest.ok("POST", f"{path}/records:batch", {"entries": entries})
            equal(([(it["id"], it["offset"]) for it in batch["successes"]], [(it["id"], it["error_code"]) for it in batch["failures"]]),
                  ([("a", 17_003)], [("b", 42203)]), "records:batch")
            equal(rest.stop(), 0, "the exit code with an open stream")
            equal(json.loads(response.readline())["error_code"], 50003, "the end of the open stream")


@check("stream-backpressure", 180)
def stream_backpressure():
    """A client that does not read its results cannot fill the proxy's memory."""
    with start() as rest, socket.create_connection(("127.0.0.1", rest.port), timeout=60) as connection:
        _, path = topic(rest, "unread")
        buffered = lambda: float(re.search(rb"\nklamm_rest_buffered_bytes (.*)", rest.send("GET", "/metrics")[1])[1])
        # Each error quotes the unknown type, so the results are as large as the records.
        body = json.dumps({"value": {"type": "x" * 900}}).encode() * 50_000
        connection.sendall(f"POST {path}/records HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
                           f"Content-Length: {len(body)}\r\n\r\n".encode())
        with ThreadPoolExecutor(1) as threads:
            sending = threads.submit(connection.sendall, body)
            until(lambda: buffered() >= 8 << 20, "the results fill their buffer")
            true(all(buffered() < 10 << 20 for _ in range(50)) and not sending.done(), "the proxy stops reading")
            response = http.client.HTTPResponse(connection)
            response.begin()
            equal(response.read().count(b'{"error_code":400,'), 50_000, "results")


@check("consumer-protocol")
def consumer_protocol():
    """With the group protocol of KIP-848, a first poll has records too."""
    with start({"consumer.group.protocol": "consumer", "klamm.rest.consumer.join.timeout.ms": 50_000}) as rest:
        orders, _ = topic(rest, "protocol")
        produce(rest, orders, [1])
        instance = rest.consumer(name("protocol"), orders, format="json")
        equal([it["value"] for it in rest.ok("GET", f"{instance}/records?timeout=0")], [1], "the first poll")
        equal(rest.ok("GET", f"{rest.cluster()}/consumer-groups/{name('protocol')}")["type"], "CONSUMER", "the group's type")


@check("administration")
def administration():
    """Every link leads somewhere, and changes take effect."""
    rest = shared()
    cluster, (orders, path) = rest.cluster(), topic(rest, "admin", 1, retention_ms="5000000")
    produce(rest, orders, range(5))
    rest.fails(40002, "POST", f"{cluster}/topics", {"topic_name": orders})
    rest.ok("POST", f"{path}/configs:alter", {"data": [{"name": "retention.ms", "operation": "DELETE"}, {"name": "retention.bytes", "value": "9"}]})
    until(lambda: rest.ok("GET", f"/topics/{orders}")["configs"]["retention.bytes"] == "9", "the altered config")
    true(rest.ok("GET", f"{path}/configs/retention.ms")["value"] != "5000000", "the deleted config")
    rest.fails(40002, "PUT", f"{path}/configs/retention.ms", {"value": "soon"})
    rest.ok("PUT", f"{cluster}/broker-configs/log.retention.bytes", {"value": "123456789"})
    until(lambda: "123456789" in [it["value"] for it in rest.ok("GET", f"{cluster}/broker-configs")["data"]], "the config of all brokers")
    equal(rest.ok("PATCH", path, {"partitions_count": 2})["partitions_count"], 2, "partitions")
    until(lambda: rest.send("POST", f"/topics/{orders}/partitions/1", {"records": [{}]})[0] == 200, "a record in the new partition")
    equal(rest.ok("GET", f"/topics/{orders}/partitions/0/offsets"), {"beginning_offset": 0, "end_offset": 5}, "offsets")
    instance = rest.consumer("a%2Fb%20%C3%A9", orders, **{"auto.commit.enable": "false"})
    rest.read(instance, 6)
    rest.ok("POST", f"{instance}/offsets", {"offsets": [{"topic": orders, "partition": 0, "offset": 1}]})
    summary = rest.ok("GET", f"{cluster}/consumer-groups/a%2Fb%20%C3%A9/lag-summary")
    equal([summary[key] for key in ("consumer_group_id", "max_lag", "total_lag")], ["a/b é", 3, 4], "consumer lag")
    kinds, seen, open_urls = set(), set(), [f"{cluster}/consumer-groups/a%2Fb%20%C3%A9/lags", cluster]
    while open_urls:
        url = open_urls.pop()
        text = json.dumps(rest.ok("GET", url))
        kinds.update(re.findall(r'"kind": "Kafka(\w+)"', text))
        found = set(re.findall(r'"(?:related|self)": "http://[^/]*([^"]*)"', text)) - seen
        seen |= found
        skipped = r"/acls|/configs/|/\d+/reassignment|/topics/(?!-|" + orders + ")|/consumer-groups/(?!a%2F)"
        open_urls += [it for it in found if not re.search(skipped, it)]
    wanted = "Cluster Broker BrokerConfig ClusterConfig Topic TopicConfig Partition Replica ReassignmentList ConsumerGroup Consumer"
    equal({*wanted.split(), "ConsumerAssignment", "ConsumerLag", "ConsumerGroupLagSummary"} - kinds, set(), "kinds that no link reaches")
    rest.ok("DELETE", instance)
    rest.ok("DELETE", path)
    until(lambda: orders not in rest.ok("GET", "/topics"), "the topic is deleted")
    rest.fails(40403, "GET", path)


@check("bad-input")
def bad_input():
    """Each mistake has its code, and nothing is written."""
    rest = shared()
    orders, path = topic(rest, "bad")
    v2, instance = f"/topics/{orders}", rest.consumer(name("bad"))
    for code, method, url, body, kind in [
        (400, "POST", v2, b'{"records": [', "json"), (400, "POST", v2, b"\xff", "json"), (422, "POST", v2, {"records": []}, "json"),
        (422, "POST", v2, {"records": [{}] * 100_001}, "json"), (42203, "POST", v2, {"records": [{"value": "!"}]}, "binary"),
        (413, "POST", v2, {"records": [{"value": "x" * 1_100_000}]}, "json"), (42205, "POST", v2, {"value_schema_id": 1, "records": [{}]}, "avro"),
        (40402, "POST", f"{v2}/partitions/1", {"records": [{}]}, "json"), (40403, "POST", "/topics/a%20b", {"records": [{}]}, "json"),
        (415, "POST", v2, {"records": [{}]}, "xml"), (400, "POST", f"{path}/records", b'{"value": {"type": "JSON"', ""),
        (400, "POST", f"{path}/records", {"timestamp": "yesterday"}, ""), (422, "POST", f"{path}/records:batch", {"entries": [{"id": "a"}] * 2}, ""),
        (404, "GET", "/v3/clusters/other", None, ""), (404, "GET", "/nothing", None, ""), (405, "PUT", v2, None, ""),
        (400, "DELETE", f"{rest.cluster()}/acls", None, ""), (400, "POST", f"{instance}/offsets", b"[" * 100_000, ""),
        (422, "POST", f"{instance}/subscription", {"topic_pattern": "("}, ""), (42204, "POST", "/consumers/g", {"format": "xml"}, ""),
        (422, "POST", f"{instance}/offsets", {"offsets": [{"topic": orders, "partition": 0, "offset": 2**63 - 1}]}, ""),
        (40403, "GET", "/consumers/g/instances/none/records", None, ""),
        (40301, "POST", f"/topics/{OWNERS}", {"records": [{}]}, "json"), (40301, "DELETE", f"{rest.cluster()}/topics/{OWNERS}", None, ""),
        (40301, "POST", f"{instance}/subscription", {"topics": [OWNERS]}, ""),
    ]:
        rest.fails(code, method, url, body, kind and media(kind))
    rest.fails(403, "POST", f"{instance}/offsets", Origin="http://localhost:1")
    equal(rest.ok("GET", f"{v2}/partitions/0/offsets")["end_offset"], 0, "records")


@check("limits")
def limits():
    """Instances, memory and idle time are bounded, and an unknown topic is reported."""
    settings = {"klamm.rest.max.consumer.instances": 1, "klamm.rest.max.buffered.bytes": 10_000, "klamm.rest.consumers.topic": "",
                "producer.allow.auto.create.topics": "false", "producer.max.block.ms": 2_000}
    with start(settings) as rest:
        instance = rest.consumer("limits")
        rest.fails(429, "POST", "/consumers/limits", {})
        rest.ok("DELETE", instance)
        instance = rest.consumer("limits", **{"consumer.instance.timeout.ms": 200})
        until(lambda: b"klamm_rest_consumer_instances 0" in rest.send("GET", "/metrics")[1], "the idle instance is deleted")
        rest.fails(40403, "GET", f"{instance}/records")
        rest.fails(429, "POST", f"/topics/{name('none')}", {"records": [{"value": "x" * 20_000}]}, media("json"))
        rest.fails(40403, "POST", f"/topics/{name('none')}", {"records": [{}]})
        true(b"klamm_rest_buffered_bytes 0" in rest.send("GET", "/metrics")[1], "all memory is released")


@check("two-proxies", 180)
def two_proxies():
    """Either proxy serves a chosen name, which has one owner; a dead or stopped owner frees it."""
    other, group = shared(), name("two")
    orders, _ = topic(other, "two")
    produce(other, orders, range(4))
    where = {"partitions": [{"topic": orders, "partition": 0}]}
    with start({"klamm.tasks": 3}) as owner, ThreadPoolExecutor(4) as threads:
        for number in range(5):
            create = lambda rest, number=number: rest.send("POST", f"/consumers/{group}-{number}", {"name": "same"})[0]
            equal(sorted(threads.map(create, [owner, other] * 2)), [200, 409, 409, 409], "concurrent creations")
        instance = owner.consumer(group, name="a b/c", format="json")
        other.fails(40902, "POST", f"/consumers/{group}", {"name": "a b/c"})
        other.ok("POST", f"{instance}/assignments", where)
        equal([rest.ok("GET", f"{instance}/records?max_bytes=1")[0]["value"] for rest in (other, owner, other)], [0, 1, 2], "records")
        other.ok("POST", f"{instance}/offsets")
        paused = owner.consumer(group, name="paused")
        owner.process.send_signal(signal.SIGSTOP)
        other.consumer(group, name="paused", format="json")
        owner.process.send_signal(signal.SIGCONT)
        until(lambda: owner.send("GET", f"{paused}/records", Accept=media("json"))[0] == 200, "the replaced owner forwards")
        owner.process.kill()
        owner.process.wait()
        other.fails(40403, "GET", f"{instance}/records")
        other.consumer(group, name="a b/c", format="json")
        other.ok("POST", f"{instance}/assignments", where)
        equal([it["value"] for it in other.read(instance, 1)], [3], "after the committed offset")
    with start() as owner, ThreadPoolExecutor(1) as threads:
        instance = owner.consumer(name("stop"), format="json")
        other.ok("POST", f"{instance}/assignments", where)
        other.read(instance, 4)
        poll = threads.submit(owner.send, "GET", f"{instance}/records?timeout=200000")
        until(lambda: re.search(rb"klamm_http_active_requests 2", owner.send("GET", "/metrics")[1]), "the poll waits")
        equal((owner.stop(), poll.result()), (0, (200, b"[]")), "Ctrl-C during a long poll")
        other.consumer(name("stop"), name=instance.rsplit("/", 1)[1])
        equal([it["offset"] for it in other.ok("GET", f"{instance}/offsets", where)["offsets"]], [4], "the automatic commit at the stop")


@contextlib.contextmanager
def secured():
    """A broker with PLAIN, OAUTHBEARER and ACLs. Yields its address, an issuer of tokens, and the properties of a proxy."""
    port, controller, module = free_port(), free_port(), "org.apache.kafka.common.security.plain.PlainLoginModule required"
    users = " ".join(f'user_{user}="{user}-secret"' for user in ("admin", "rest", "alice", "bob"))
    issuer = tokens.Issuer(WORK)
    properties = {
        "node.id": 1, "process.roles": "broker,controller", "log.dirs": "secured", "controller.listener.names": "CONTROLLER",
        "listeners": f"CLIENTS://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller}", "inter.broker.listener.name": "CLIENTS",
        "listener.security.protocol.map": "CLIENTS:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
        "controller.quorum.voters": f"1@127.0.0.1:{controller}", "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,OAUTHBEARER",
        "sasl.mechanism.inter.broker.protocol": "PLAIN", "sasl.mechanism.controller.protocol": "PLAIN",
        **{f"listener.name.{it}.plain.sasl.jaas.config": f'{module} username="admin" password="admin-secret" {users};'
           for it in ("clients", "controller")},
        "sasl.oauthbearer.jwks.endpoint.url": f"file:{issuer.keys}", "sasl.oauthbearer.expected.issuer": "https://issuer.test",
        "sasl.oauthbearer.expected.audience": "klamm", "super.users": "User:admin",
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "offsets.topic.replication.factor": 1, "offsets.topic.num.partitions": 1, "group.initial.rebalance.delay.ms": 0,
    }
    file = write("secured.properties", properties)
    klamm("storage", "format", "--config", file, "--cluster-id", "secured", "--add-scram=SCRAM-SHA-256=[name=admin,password=other]")
    with Server("serve", "--config", file):
        yield f"127.0.0.1:{port}", issuer, {"client.security.protocol": "SASL_PLAINTEXT", "client.sasl.mechanism": "PLAIN",
                                            "client.sasl.jaas.config": f'{module} username="rest" password="rest-secret";'}


@check("sasl-and-acls", 180)
def sasl_and_acls():
    """Each request has its caller's permissions, also through another proxy."""
    with secured() as (bootstrap, issuer, properties), Proxy(bootstrap, properties) as one, Proxy(bootstrap, properties) as two:
        admin, alice, bob = one.user("admin"), one.user("alice"), one.user("bob")
        cluster, (orders, path) = admin.cluster(), topic(admin, "secured")
        rule = lambda user, kind, what, operation="ALL": {
            "resource_type": kind, "resource_name": what, "pattern_type": "LITERAL", "principal": f"User:{user}", "host": "*",
            "operation": operation, "permission": "ALLOW"}
        rules = [rule("alice", "TOPIC", orders), rule("alice", "GROUP", "team"), rule("bob", "GROUP", "team")]
        admin.ok("POST", f"{cluster}/acls:batch", {"data": rules + [rule("rest", "TOPIC", OWNERS, it) for it in ("READ", "WRITE", "CREATE")]})
        until(lambda: len(admin.ok("GET", f"{cluster}/acls")["data"]) == 6, "the ACLs")
        equal([{key: it[key] for key in rules[2]} for it in admin.ok("GET", f"{cluster}/acls?principal=User:bob")["data"]], rules[2:], "an ACL")
        one.fails(401, "GET", "/topics")
        for wrong in (one.user("alice", "wrong"), Client(one.port, "Bearer a.b.c")):
            wrong.fails(40101, "POST", f"/topics/{orders}", {"records": [{}]})
            wrong.fails(40101, "POST", "/consumers/team", {})
        equal((produce(alice, orders, ["a"]), alice.ok("GET", "/topics"), bob.ok("GET", "/topics")), ([0], [orders], []), "permissions")
        bob.fails(40301, "POST", f"/topics/{orders}", {"records": [{}]})
        bob.fails(40301, "POST", f"{path}/records", {})
        bob.fails(40301, "POST", f"{cluster}/acls", rule("bob", "TOPIC", orders))
        bob.fails(40301, "POST", "/consumers/another-team", {})
        denied = bob.consumer("team", orders)
        for _ in range(2):
            bob.fails(40301, "GET", f"{denied}/records")
        bob.ok("DELETE", denied)
        instance = alice.consumer("team", orders, format="json")
        for rest in (one, two):
            rest.user("bob").fails(40301, "GET", f"{instance}/records")
            rest.user("alice", "wrong").fails(40101, "DELETE", instance)
        equal([it["value"] for it in two.user("alice").read(instance, 1)], ["a"], "through the other proxy")
        bearer = lambda rest, user, seconds: Client(rest.port, f"Bearer {issuer.token(user, seconds)}")
        instance = bearer(one, "alice", 600).consumer("team")
        bearer(two, "alice", 700).ok("GET", f"{instance}/subscription")
        bearer(two, "bob", 700).fails(40301, "GET", f"{instance}/subscription")
        everything = "resource_type=ANY&pattern_type=ANY&operation=ANY&permission=ANY"
        equal(len(admin.ok("DELETE", f"{cluster}/acls?{everything}&principal=User:alice")["data"]), 2, "deleted ACLs")
        until(lambda: alice.send("POST", f"/topics/{orders}", {"records": [{}]})[0] == 403, "the permission is gone")
        true("-secret" not in one.log() + two.log(), "no password is logged")
        with Proxy(bootstrap, {**properties, "klamm.rest.caller.sasl.mechanism": "SCRAM-SHA-256"}) as scram:
            true(orders in scram.user("admin", "other").ok("GET", "/topics"), "a password with SCRAM")
            scram.user("admin").fails(40101, "GET", "/topics")
        with Proxy(bootstrap, {**properties, "klamm.rest.kafka.identity": "proxy"}) as lent:
            equal(lent.ok("GET", "/topics"), [OWNERS], "the proxy's own permissions")


@check("client-certificates")
def client_certificates():
    """The subject of a certificate stays the creator of an instance when another proxy forwards over TLS."""
    klamm("storage", "certificates", "--directory", "tls", "--client", "alice,bob")
    settings = {"listeners": "https://localhost:0", "ssl.client.authentication": "REQUIRED", "ssl.keystore.type": "PEM",
                "ssl.keystore.location": "tls/server.pem", "ssl.truststore.type": "PEM", "ssl.truststore.location": "tls/ca.pem"}

    def status(user, url, *more):
        command = ["curl", "-sS", "--cacert", "tls/ca.pem", "--cert", f"tls/{user}.pem", "-o", os.devnull, "-w", "%{http_code}", url, *more]
        return subprocess.run(command, cwd=WORK, stdout=subprocess.PIPE, text=True, check=True, timeout=60).stdout

    with start(settings) as one, start(settings) as two:
        equal(status("alice", f"{one.url}/consumers/tls", "-H", "Content-Type: application/json", "-d", '{"name": "a"}'), "200", "creation")
        for rest in (one, two):
            url = f"{rest.url}/consumers/tls/instances/a/subscription"
            equal([status("alice", url), status("bob", url), status("bob", url, "-H", 'Klamm-Caller: ["CN=alice"]')], ["200", "403", "403"], url)


@check("configuration")
def configuration():
    """A setting that would open the cluster, or lose a protection, is refused."""
    def validate(**variables):
        variables = {f"KAFKA_REST_{key}": value for key, value in variables.items()}
        done = klamm("rest", "serve", "--config-from-env", "--check", code=None, variables=variables)
        return done.returncode, done.stdout + done.stderr

    valid = validate(BOOTSTRAP_SERVERS="PLAINTEXT://localhost:9092", HOST_NAME="localhost", SCHEMA_REGISTRY_URL="http://localhost:8081")
    equal(valid, (0, "The configuration of the REST proxy is valid.\n"), "the variables of a container")
    for expected, variables in [
        ("klamm.rest.kafka.identity=proxy", {"CLIENT_SECURITY_PROTOCOL": "SSL", "CLIENT_SSL_KEYSTORE_LOCATION": "client.pem"}),
        ("klamm.rest.kafka.identity=proxy", {"CLIENT_SECURITY_PROTOCOL": "SASL_SSL", "CLIENT_SASL_MECHANISM": "GSSAPI"}),
        ("need SASL", {"KLAMM_REST_KAFKA_IDENTITY": "caller"}),
        ("producer.security.protocol", {"PRODUCER_SECURITY_PROTOCOL": "SSL"}),
        ("security.protocol", {"SECURITY_PROTOCOL": "SSL"}),
        ("api.endpoints.allowlist", {"API_ENDPOINTS_ALLOWLIST": "api.v3.clusters.*"}),
        ("consumer.instance.timeout.ms", {"CONSUMER_INSTANCE_TIMEOUT_MS": "0"}),
    ]:
        code, text = validate(**variables)
        true(code != 0 and expected in text, f"{variables}: exit code {code}: {text}")


if __name__ == "__main__":
    main("REST proxy", "")
