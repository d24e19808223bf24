"""Topics on which the broker validates schemas."""

import json
import subprocess

from secured import Secured
from support import SECONDS_MAX, Platform, Server, klamm, request, write

from check import check, equal, main, true, until
from harness import install
from harness.broker import free_port

VALIDATED = ["--config", "confluent.value.schema.validation=true"]
#: Sends each value in a batch of its own, and prints the names of the errors.
PRODUCER = """
import sys, confluent_kafka
producer = confluent_kafka.Producer({"bootstrap.servers": sys.argv[1], "enable.idempotence": True, "compression.type": "lz4"})
for value in sys.argv[3:]:
    producer.produce(sys.argv[2], bytes.fromhex(value) or None, b"k", on_delivery=lambda error, _: print(error.name() if error else "OK"))
    producer.flush(100)
"""


def register(url, subject, kind):
    """The frame of a primitive Avro type."""
    return b"\0" + request("POST", f"{url}/subjects/{subject}/versions", {"schema": json.dumps(kind)}, status=200).json()["id"].to_bytes(4, "big")


def start_producer(broker, topic, *values):
    command = [install.python("confluent", install.CONFLUENT), "-c", PRODUCER, broker.bootstrap, topic, *(value.hex() for value in values)]
    return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)


def results(producer):
    return producer.communicate(timeout=SECONDS_MAX)[0].split()


@check("ids and payloads, with librdkafka", 240)
def ids_and_payloads():
    with Platform("registry") as broker:
        klamm("topic", "create", "names", "-b", broker.bootstrap, *VALIDATED)
        own, other = (register(broker.urls["registry"], subject, kind) for subject, kind in [("names-value", "string"), ("other", "bytes")])
        values = [b"text", other + b"\x02a", b"\0\0\0\1\0\x02a", own + b"\x08a", own + b"\x02a", b""]
        for setting, rejected in [("klamm.schema.validation.payload=false", 3), ("klamm.schema.validation.payload=true", 4),
                                  ("confluent.value.schema.validation=false", 0)]:
            klamm("topic", "alter", "names", "-b", broker.bootstrap, "--config", setting)
            equal(results(start_producer(broker, "names", *values)), ["INVALID_RECORD"] * rejected + ["OK"] * (6 - rejected), setting)
        equal(len(klamm("-o", "json", "consume", "names", "-b", broker.bootstrap, "-s", "-e").stdout.splitlines()), 3 + 2 + 6, "the records")


@check("a producer retries through an outage of the registry", 240)
def outage():
    def registry():
        return Server("registry", "serve", "-b", broker.bootstrap, "--listen", address)

    address = f"127.0.0.1:{free_port()}"
    with Platform(arguments=["--config", write("broker.properties", {"confluent.schema.registry.url": f"http://{address}"})]) as broker:
        klamm("topic", "create", "counts", "-b", broker.bootstrap, *VALIDATED)
        with registry() as first:
            known, new = (register(first.url, "counts-value", kind) + b"\x02" for kind in ("int", "long"))
            equal(results(start_producer(broker, "counts", known)), ["OK"], "before the outage")
            first.stop()

        equal(results(start_producer(broker, "counts", known, b"text")), ["OK", "INVALID_RECORD"], "what needs no request")
        with start_producer(broker, "counts", new) as waiting:
            until(lambda: "cannot validate schemas" in broker.log(), "the broker's warning", 60)
            equal(results(start_producer(broker, "open", b"text")), ["OK"], "a topic without validation")
            equal(waiting.poll(), None, "the producer has not given up")
            with registry():
                equal(results(waiting), ["OK"], "after the outage")


@check("a broker without a registry admits nothing")
def no_registry():
    with Platform() as broker:
        klamm("topic", "create", "t", "-b", broker.bootstrap, *VALIDATED)
        true("confluent.schema.registry.url" in klamm("produce", "t", "-b", broker.bootstrap, text="x\n", code=1).stderr, "the missing setting")
    file = write("secret.properties", {"confluent.schema.registry.url": "http://127.0.0.1:1", "confluent.basic.auth.user.info": "broker:sesame"})
    checked = klamm("serve", "--config", file, "--check", code=None)
    true("confluent.basic.auth.user.info" in checked.stdout and "sesame" not in checked.stdout + checked.stderr, checked.stdout + checked.stderr)


@check("a secure platform needs no further settings", 120)
def secure():
    with Secured(services=["registry"]) as platform:
        platform.klamm("topic", "create", "t", *VALIDATED)
        platform.klamm("produce", "t", "--schema", write("int.avsc", '"int"'), "--schema-registry", platform.urls["registry"], text="7\n")
        platform.klamm("topic", "create", "u", *VALIDATED)
        refused = platform.klamm("produce", "u", "--subject", "t-value", "--schema-registry", platform.urls["registry"], text="7\n", code=1)
        true("INVALID_RECORD" in refused, refused)


if __name__ == "__main__":
    main("schema validation", "")
