"""What a Connect worker does with records: offsets, dead letters, topic creation, and the properties of its clients."""

import functools
import json
import os

from connectors import JSON, SINK, SOURCE, owners, properties, put, tasks, until
from support import WORK, Platform, Server, klamm, request, write

from check import check, equal, main, true
from harness.broker import free_port

PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"


@functools.cache
def bootstrap():
    return Platform(arguments=["--config", write("broker.properties", {"group.initial.rebalance.delay.ms": 0})]).bootstrap


@functools.cache
def worker(exactly_once=False):
    group = "transactions" if exactly_once else "plain"
    more = {"offset.flush.interval.ms": 100, "offset.storage.partitions": 2, "status.storage.partitions": 1}
    return Server("connect", "serve", "--config", write(f"{group}.properties", {**properties(bootstrap(), group, exactly_once), **more})).url


def consume(topic, *more):
    return klamm("consume", topic, "-b", bootstrap(), "--from-beginning", "--read-committed", "--exit-at-end", *more, code=None).stdout.splitlines()


def read(name):
    if not os.path.exists(os.path.join(WORK, name)):
        return []
    with open(os.path.join(WORK, name), encoding="utf-8") as file:
        return file.read().splitlines()


def offsets(url, name):
    return [entry["offset"] for entry in request("GET", f"{url}/connectors/{name}/offsets", status=200).json()["offsets"]]


def while_stopped(url, name, method, body=None):
    request("PUT", f"{url}/connectors/{name}/stop", status=204)
    until(lambda: request(method, f"{url}/connectors/{name}/offsets", body).status == 200, f"the offsets of {name} are changed")
    result = offsets(url, name)
    request("PUT", f"{url}/connectors/{name}/resume", status=202)
    return result


def trace(url, name):
    until(lambda: [task["state"] for task in tasks(url, name)] == ["FAILED"], f"{name} fails")
    return tasks(url, name)[0]["trace"]


def source_offsets(url, name, more):
    file = write(name, "a\nb\nc\n")
    creation = {"topic.creation.default.partitions": 1, "topic.creation.default.replication.factor": 1,
                "topic.creation.default.retention.ms": 123456789}
    put(url, name, {"connector.class": SOURCE, "file": file, "topic": name, **creation, **more})
    until(lambda: owners(url, name) and offsets(url, name) == [{"position": 6}], "the offset is committed")
    true("123456789" in klamm("config", "get", "topic", name, "-b", bootstrap()).stdout, "the topic has its configuration")
    change = {"offsets": [{"partition": {"filename": file}, "offset": {"position": 4}}]}
    equal(while_stopped(url, name, "PATCH", change), [{"position": 4}], "the altered offset")
    until(lambda: offsets(url, name) == [{"position": 6}], "the last line is read again")
    equal(while_stopped(url, name, "DELETE"), [], "the offsets after a reset")
    until(lambda: offsets(url, name) == [{"position": 6}], "the file is read again")
    equal(consume(name), list("abccabc"), "the records")


@check("source-offsets")
def _():
    source_offsets(worker(), "plain", {})


@check("source-offsets-in-own-topic-with-transactions")
def _():
    source_offsets(worker(exactly_once=True), "own", {"offsets.storage.topic": "own-offsets"})
    true(any('"position":6' in line for line in consume("own-offsets")), "the connector's topic has the offset")


@check("sink-offsets-and-pattern")
def _():
    url, partition = worker(), {"kafka_topic": "logs-1", "kafka_partition": 0}
    klamm("produce", "logs-1", "-b", bootstrap(), text="a\nb\nc\n")
    put(url, "logs", {"connector.class": SINK, "file": os.path.join(WORK, "logs"), "topics.regex": "logs-.*"})
    until(lambda: owners(url, "logs") and offsets(url, "logs") == [{"kafka_offset": 3}], "the offset is committed")
    change = {"offsets": [{"partition": partition, "offset": {"kafka_offset": 2}}]}
    equal(while_stopped(url, "logs", "PATCH", change), [{"kafka_offset": 2}], "the altered offset")
    until(lambda: offsets(url, "logs") == [{"kafka_offset": 3}], "the last record is delivered again")
    equal(while_stopped(url, "logs", "DELETE"), [], "the offsets after a reset")
    until(lambda: offsets(url, "logs") == [{"kafka_offset": 3}], "all records are delivered again")
    equal(read("logs"), list("abccabc"), "the lines")


@check("bad-record-fails-or-becomes-a-dead-letter")
def _():
    url = worker()
    klamm("produce", "mixed", "-b", bootstrap(), text="1\n{oops\n3\n")
    config = {"connector.class": SINK, "file": os.path.join(WORK, "mixed"), "topics": "mixed", **JSON}
    put(url, "mixed", config)
    true("topic mixed, partition 0, offset 1" in trace(url, "mixed"), trace(url, "mixed"))
    equal(offsets(url, "mixed"), [{"kafka_offset": 1}], "the offset of the failed task")
    queue = {"topic.name": "dead", "topic.replication.factor": 1, "context.headers.enable": "true"}
    put(url, "mixed", {**config, "errors.tolerance": "all", **{f"errors.deadletterqueue.{key}": value for key, value in queue.items()}})
    until(lambda: offsets(url, "mixed") == [{"kafka_offset": 3}], "the bad record is skipped")
    equal(read("mixed"), ["1", "3"], "the lines")
    [letter] = consume("dead", "-o", "json")
    equal(json.loads(letter)["value"], "{oops", "the dead letter")
    true("__connect.errors.offset" in letter and "VALUE_CONVERTER" in letter, letter)
    metrics = request("GET", f"{url}/metrics", status=200).body.decode().splitlines()
    skipped = [line for line in metrics if line.startswith('kafka_connect_task_error_total_records_skipped{connector="mixed",task="0"')]
    equal([line.split()[-1] for line in skipped], ["1"], "the metric")


@check("avro-in-transactions-waits-for-the-registry", limit=120)
def avro_waits_for_the_registry():
    url, address = worker(True), f"127.0.0.1:{free_port()}"
    avro = {"value.converter": "io.confluent.connect.avro.AvroConverter", "value.converter.schema.registry.url": f"http://{address}",
            "errors.retry.timeout": -1, "errors.retry.delay.max.ms": 200}
    put(url, "users", {"connector.class": "DatagenConnector", "kafka.topic": "users", "quickstart": "users", "iterations": 50,
                       "max.interval": 1, "exactly.once.support": "required", **avro})
    put(url, "archive", {"connector.class": SINK, "topics": "users", "file": os.path.join(WORK, "archive"),
                         "consumer.override.isolation.level": "read_committed", **avro})
    until(lambda: owners(url, "users"), "the source runs without its registry")
    settings = write("registry.properties", {"kafkastore.topic.replication.factor": 1})
    with Server("registry", "serve", "-b", bootstrap(), "--listen", address, "--config", settings):
        until(lambda: owners(url, "archive") and len(read("archive")) >= 50, "all records are archived")
    equal([line[:7] for line in read("archive")], ["Struct{"] * 50, "lines")
    for name in ("users", "archive"):
        request("DELETE", f"{url}/connectors/{name}", status=204)


@check("standalone-continues-from-its-file")
def _():
    settings = write("standalone.properties", {**properties(bootstrap()), "offset.storage.file.filename": os.path.join(WORK, "offsets")})
    connector = write("alone.properties", {"name": "alone", "connector.class": SOURCE, "file": os.path.join(WORK, "alone"), "topic": "alone"})
    for lines in ("a", "ab"):
        write("alone", "".join(f"{line}\n" for line in lines))
        with Server("connect", "standalone", settings, connector) as server:
            until(lambda: lines[-1] in consume("alone"), "the line arrives")
            equal(server.stop(), 0, "the exit code")
    equal(consume("alone"), ["a", "b"], "the records")


@check("security-overrides-are-honoured-or-refused")
def _():
    url, address = worker(), f"127.0.0.1:{free_port()}"
    secured = {"listeners": f"SASL_PLAINTEXT://{address}", "sasl.enabled.mechanisms": "PLAIN", "log.dirs": os.path.join(WORK, "secured"),
               "security.inter.broker.protocol": "SASL_PLAINTEXT", "sasl.mechanism.inter.broker.protocol": "PLAIN",
               "plain.sasl.jaas.config": f'{PLAIN} username="app" password="right" user_app="right";'}

    def client(password):
        return {"bootstrap.servers": address, "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN",
                "sasl.jaas.config": f'{PLAIN} username="app" password="{password}";'}

    def start(name, overrides):
        overrides = {f"producer.override.{key}": value for key, value in overrides.items()}
        put(url, name, {"connector.class": SOURCE, "file": write(name, "x\n"), "topic": name, **overrides})

    with Server("serve", "--config", write("secured.properties", secured)):
        start("allowed", client("right"))
        until(lambda: owners(url, "allowed") and offsets(url, "allowed"), "the record is acknowledged")
        options = ["-b", address, "--command-config", write("client.properties", client("right"))]
        equal(klamm("consume", "allowed", *options, "--from-beginning", "--exit-at-end").stdout, "x\n", "the record")
        start("denied", client("hush-hush"))
        true("Authentication" in trace(url, "denied") and "hush-hush" not in trace(url, "denied"), trace(url, "denied"))
    start("misspelt", {"security.protocoll": "SSL"})
    true("security.protocoll" in trace(url, "misspelt"), trace(url, "misspelt"))


if __name__ == "__main__":
    main("klamm connect", "")
