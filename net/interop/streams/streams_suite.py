"""Applications of klamm-streams as real processes. With KLAMM_STREAMS_BROKER=kafka, the broker is Apache Kafka."""

import base64
import glob
import json
import os
import subprocess

from applications import WORD_TOPICS, Broker, Instance, Words
from support import SECONDS_MAX, request, write

from check import check, equal, main, true
from harness import install
from harness.broker import java

IS_KAFKA = os.environ.get("KLAMM_STREAMS_BROKER") == "kafka"


def new_broker(*services):
    return Broker(*services, kafka=IS_KAFKA and not services)


def tool(broker, name, *arguments):
    argv = java(install.kafka(), f"org.apache.kafka.tools.{name}", "--bootstrap-server", broker.bootstrap, *arguments)
    done = subprocess.run(argv, capture_output=True, text=True, timeout=SECONDS_MAX, check=False)
    equal(done.returncode, 0, f"the exit code of {name} ({done.stdout[-500:]}{done.stderr[-500:]})")
    return done.stdout


@check("crash-short", limit=120)
def crash():
    """After kill -9 the results are exact, and only the changelog's tail is restored."""
    words = Words(new_broker(), 2)
    instance = Instance(words.broker, "words", {"num.stream.threads": 2}).start()
    words.feed(300)
    words.feed_word("long" * 25_000)
    instance.wait(words.is_complete, "the output")
    instance.stop()
    instance.start()
    words.feed(20)
    instance.wait(words.is_complete, "the output after a restart")
    instance.kill()
    instance.start()
    words.feed(20)
    words.feed_word("long" * 25_000)
    instance.wait(words.is_complete, "the output after a crash")
    restored = instance.metric("restored_records_total")
    true(restored <= 2 * 20 * 6, f"{restored} records are restored, more than were written since the last checkpoint")
    instance.stop()
    words.check_exact()


@check("refusals-short", limit=120)
def refusals():
    """Wrong topics, a changed topology and a used directory stop the start, and a panic aborts its transaction."""
    broker = new_broker()
    error = Instance(broker, "words", {"klamm.topic.timeout.ms": 0}).start().failure()
    true("counts, joined, left, lines, right" in error and "create them" in error, error)
    broker.create([topic for topic in WORD_TOPICS if topic != "right"], 2)
    broker.create(["right"], 1)
    error = Instance(broker, "words").start().failure()
    true("left" in error and "right" in error and "same number of partitions" in error, error)
    broker.run("topic", "delete", "right")
    broker.create(["right"], 2)

    broker.produce("right", ["a:1", "b:2"], "-p", "1")
    broker.produce("left", ["a:fine", "b:poison"], "-p", "1")
    instance = Instance(broker, "words").start()
    error = instance.failure()
    true("processor pairs" in error and "topic left, partition 1, offset 1" in error and "a poisoned record" in error, error)
    instance.variables["ANTIDOTE"] = "1"
    instance.start().wait(lambda: len(broker.consume("joined")) >= 2, "the output without the panic")
    equal(broker.consume("joined"), [["a", "fine+1"], ["b", "poison+2"]], "the committed output")

    error = Instance(broker, "words", {"state.dir": instance.directory}).start().failure()
    true("another instance is using it" in error, error)
    instance.stop()
    error = Instance(broker, "renamed").start().failure()
    true("would orphan existing state" in error and "app-counts-changelog" in error, error)
    changed = Instance(broker, "renamed", {"klamm.allow.orphaned.state": "true"})
    error = changed.start().failure()
    true("brokers cannot replace it" in error, error)

    broker.run("group", "delete", "app")
    broker.run("group", "reset", "app", "-T", "left:1", "-T", "right:1", "--offset", "2")
    broker.produce("left", ["a:new"], "-p", "1")
    changed.start().wait(lambda: len(broker.consume("joined")) >= 3, "the output of the changed topology")
    changed.stop()
    equal(broker.consume("joined")[2:], [["a", "new+1"]], "the join with the state that was kept")


@check("queries, standby tasks and purging", limit=180)
def queries():
    words = Words(new_broker(), 4)
    settings = {"num.stream.threads": 2, "repartition.purge.interval.ms": 200}
    first, second = (Instance(words.broker, "words", settings).start() for _ in range(2))
    first.wait(lambda: (first.tasks(), second.tasks(), first.tasks("standby") + second.tasks("standby")) == (6, 6, 8), "a balance")
    words.feed(200)
    first.wait(words.is_complete, "the output")
    for instance in (first, second):
        instance.wait(lambda it=instance: it.count("*") == "800", "the sum over all partitions")
        equal([instance.count(word) for word in list(words.counts)[:20]], [str(it) for it in words.counts.values()][:20], "the counts")
    word, count = words.counts.most_common(1)[0]
    entry, = request("POST", f"{first.url}/v1/query", {"store": "counts", "key": base64.b64encode(word.encode()).decode()}, status=200).json()
    equal(int.from_bytes(base64.b64decode(entry["value"]), "big"), count, "the count over HTTP")
    for query in ({"store": "none", "partition": 0}, {"store": "counts"}, {"store": "counts", "key": "?"}, b"{",
                  {"store": "counts", "partition": 0, "limit": 10_001}):
        request("POST", f"{first.url}/v1/query", query, status=400)
    for times in ({"from_ms": -2**63, "to_ms": 2**63 - 1}, {"from_ms": 2**63 - 1, "to_ms": -2**63}, {"limit": 0}, {"from": "/w==", "to": "AA=="}):
        for store in ("counts", "pairs-this-join-store"):
            for keys in ({"partition": 0}, {"key": "MQ=="}, {"key": "AAAA" * 50_000}, {"key": ""}):
                request("POST", f"{first.url}/v1/query", {"store": store, **keys, **times}, status=200)
    windows = [request("POST", f"{first.url}/v1/query", {"store": "pairs-this-join-store", "partition": it}, status=200) for it in range(4)]
    equal(sum(len(response.json()) for response in windows), 200, "the entries of a window store")
    repartition, = (it for it in words.broker.run("topic", "list").split() if it.endswith("-repartition"))
    first.wait(lambda: not words.broker.consume(repartition), "an empty repartition topic")

    second.wait(lambda: second.metric("restore_lag") == 0, "standby tasks without lag")
    restored = second.metric("restored_records_total")
    first.stop()
    second.wait(lambda: second.tasks() == 12, "all tasks in one instance")
    equal(second.metric("restored_records_total"), restored, "the records restored after the takeover")
    equal(second.count(word), str(count), "the count after the takeover")
    second.stop()
    words.check_exact()


@check("a corrupt store is rebuilt", limit=180)
def corruption():
    words = Words(new_broker(), 2)
    instance = Instance(words.broker, "words", {"num.stream.threads": 2, "processing.guarantee": "at_least_once", "commit.interval.ms": 100})
    damages = {"a data block": lambda data: data[:40] + bytes(64) + data[104:], "a whole table": lambda data: data[:len(data) // 2]}
    for name, damage in [("nothing", None), *damages.items()]:
        for path in glob.glob(f"{instance.directory}/app/store/keyspaces/[1-9]*/tables/*") if damage else []:
            with open(path, "rb") as file:
                write(path, damage(file.read()))
        instance.start()
        words.feed(200)
        instance.wait(words.is_complete, f"the output with {name} damaged")
        instance.stop()
        equal("rebuilding the local store" in instance.log(), bool(damage), f"a rebuild with {name} damaged")
    equal(dict(words.broker.consume("counts")), {word: str(count) for word, count in words.counts.items()}, "the last counts")


@check("the registry's formats, a global table and dead letters", limit=120)
def registry():
    broker = new_broker("registry")
    broker.create(["orders", "items", "totals", "dead"], 2)
    url = ["--schema-registry", broker.urls["registry"]]
    fields = [{"name": "item", "type": "string"}, {"name": "count", "type": "long"}]

    def order(key, value, *more_fields):
        schema = write("order.avsc", json.dumps({"type": "record", "name": "Order", "fields": fields + list(more_fields)}))
        broker.produce("orders", [f"{key}:{json.dumps(value)}"], *url, "--schema", schema)

    def totals():
        return {key: json.loads(value) for key, value in broker.consume("totals", *url)}

    broker.produce("items", ["1:tea", "2:rice"])
    order("ann", {"item": "1", "count": 2})
    broker.produce("orders", ["ann:no frame", "ann:\0\0\0\1\1unknown id"])
    order("ann", {"item": "2", "count": 3, "note": "x"}, {"name": "note", "type": "string", "default": ""})
    error = Instance(broker, "orders").start().failure()
    true("schema.registry.url" in error, error)
    instance = Instance(broker, "orders", {"schema.registry.url": url[1]}).start()
    error = instance.failure()
    true("topic orders, partition" in error and "offset 1" in error and "schema id" in error, error)
    instance.settings.update({"deserialization.exception.handler": "LogAndContinue", "errors.dead.letter.queue.topic.name": "dead"})
    instance.start().wait(lambda: totals() == {"ann": {"item": "rice", "count": 5}}, "the first total")
    equal(len(broker.consume("dead")), 2, "the dead letters")
    instance.stop()
    broker.produce("items", ["1:green tea"])
    order("ann", {"item": "1", "count": 1})
    instance.start().wait(lambda: totals() == {"ann": {"item": "green tea", "count": 6}}, "the total after a restart")
    instance.stop()
    true(any(it.endswith("-changelog-value") for it in request("GET", f"{url[1]}/subjects").json()), "the store's schema is registered")


@check("two applications in one service and one store", limit=120)
def embedded():
    words = Words(new_broker(), 2)
    instance = Instance(words.broker, "embedded")
    for _ in range(2):
        instance.start()
        words.feed(100)
        instance.wait(lambda: len(words.broker.consume("joined")) >= 2 * words.pairs, "the output of both")
        instance.wait(lambda: instance.metric("input_lag") == 0 and instance.metric("processed_records_total") == 2 * 700, "all input")
        equal(instance.metric("restored_records_total"), 0, "the restored records")
        instance.stop()
    counts = [(word, int(count)) for word, count in words.broker.consume("counts")]
    equal({word for word, count in counts if count > words.counts[word]}, set(), "words that were counted too often")
    equal({counts.count(total) for total in words.counts.items()}, {2}, "how often each final count was written")


@check("kafka-streams-groups and kafka-streams-application-reset", limit=400)
def tools():
    words = Words(new_broker(), 2)
    instance = Instance(words.broker, "words").start()
    words.feed(100)
    instance.wait(words.is_complete, "the output")
    described = tool(words.broker, "streams.StreamsGroupCommand", "--describe", "--group", "app", "--members")
    true("app-StreamThread-1" in described and "0:[0,1]" in described.replace(" ", ""), described)
    instance.wait(lambda: instance.metric("input_lag") == 0, "no lag")
    described = tool(words.broker, "streams.StreamsGroupCommand", "--describe", "--group", "app", "--offsets")
    true({line.split()[-1] for line in described.splitlines() if " lines " in line} == {"0"}, described)
    instance.stop()

    tool(words.broker, "StreamsResetter", "--application-id", "app", "--input-topics", "lines,left,right")
    true("app-counts-changelog" not in words.broker.run("topic", "list"), "the changelog is deleted")
    instance.start().wait(lambda: len(words.broker.consume("joined")) >= 200, "the output for a second time")
    instance.wait(lambda: instance.count("*") == "400" and instance.metric("input_lag") == 0, "the same counts, without the old local state")
    instance.stop()
    equal(len(words.broker.consume("joined")), 200, "the joined records of both runs")


main("klamm-streams", "Apache Kafka" if IS_KAFKA else "Klamm")
