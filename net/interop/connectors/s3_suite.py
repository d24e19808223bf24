"""The S3 sink, with MinIO. The checks whose names end in -short need only Python's standard library."""

import base64
import datetime
import decimal
import functools
import gzip
import json
import os
import re
import signal
import subprocess
import urllib.parse

from buckets import Bucket, Imitation, read_files
from capturing import failure
from connectors import JSON, owners, properties, put, tasks, until
from servers import S3, Certificates, free_port
from support import ROOT, WORK, Platform, Server, klamm, request, write

from check import check, equal, main, true
from harness import install

CONFLUENT = "io.confluent.connect.s3.S3SinkConnector"
AIVEN = "io.aiven.kafka.connect.s3.AivenKafkaConnectS3SinkConnector"
BYTES = "org.apache.kafka.connect.converters.ByteArrayConverter"
WITH_SCHEMAS = {**JSON, "value.converter.schemas.enable": "true"}
HOSTILE = ["a\"'; DROP", "../../escaped", "..", "nul\0", "Zürich 東京 😀", "%2F?#&=*\\+", "line\nbreak"]
#: A consumer that is killed or paused loses its partitions after a second.
SESSIONS = {"consumer.session.timeout.ms": 1000, "consumer.heartbeat.interval.ms": 200}


def formatted(name):
    return {"format.class": f"io.confluent.connect.s3.format.{name.lower()}.{name}Format"}


def partitioned(name):
    return {"partitioner.class": f"io.confluent.connect.storage.partitioner.{name}Partitioner"}


@functools.cache
def bucket():
    return Bucket(S3())


@functools.cache
def bootstrap():
    settings = {"group.initial.rebalance.delay.ms": 0, "group.min.session.timeout.ms": 500}
    return Platform(arguments=["--config", write("broker.properties", settings)]).bootstrap


def standalone(connector=None, settings=None):
    """Workers with the same connector share its partitions, as its tasks do."""
    own = {"offset.storage.file.filename": os.path.join(WORK, "offsets"), "offset.flush.interval.ms": 200}
    files = [write("worker.properties", {**properties(bootstrap()), **own, **(settings or {})})]
    files += [write("connector.properties", connector)] if connector else []
    return Server("connect", "standalone", *files)


worker = functools.cache(standalone)


def produce(topic, values, *options):
    lines = "".join(f"{value if isinstance(value, str) else json.dumps(value)}\n" for value in values)
    klamm("produce", "-b", bootstrap(), topic, *options, text=lines)


def sink(name, topic=None, **config):
    """Confluent's connector. Its objects are in the directory `name`."""
    return {"name": name, "connector.class": CONFLUENT, "topics": topic or name, "topics.dir": name, **bucket().config, **JSON,
            **formatted("Json"), "flush.size": 1000, "klamm.rotate.idle.ms": 200, **config}


def aiven(name, topic, **config):
    names = {"store.url": "aws.s3.endpoint", "s3.bucket.name": "aws.s3.bucket.name", "s3.region": "aws.s3.region"}
    return {"name": name, "connector.class": AIVEN, "topics": topic, "file.name.prefix": f"{name}/",
            **{names.get(key, key): value for key, value in bucket().config.items()}, **config}


def committed(server, name):
    response = request("GET", f"{server.url}/connectors/{name}/offsets")
    return sum(entry["offset"]["kafka_offset"] for entry in response.json()["offsets"]) if response.status == 200 else 0


def await_committed(server, name, count):
    until(lambda: owners(server.url, name) and committed(server, name) >= count, f"{name} has committed {count} records", 0.2)


def run(config, count):
    """Runs a connector until it has committed this many records."""
    put(worker().url, config["name"], config)
    await_committed(worker(), config["name"], count)
    request("DELETE", f"{worker().url}/connectors/{config['name']}", status=204)


def refuses(config, reason):
    body = {key: str(value) for key, value in config.items()}
    message = request("PUT", f"{worker().url}/connectors/{config['name']}/config", body, status=400).json()["message"]
    true(reason in message, f"{reason!r} is not in {message!r}")
    true(bucket().server.secret_key not in message, "the error shows the secret key")


def lines(objects):
    return [json.loads(line) for content in objects.values() for line in content.splitlines()]


def read(name, extension, *readers):
    """The rows that each reader finds in the directory of a connector, which also has its journals."""
    return read_files(bucket().download(f"{name}/", os.path.join(WORK, "downloads")).rstrip("/"), extension, *readers)


@check("an-upload-in-two-parts-short", 300)
def multipart():
    values = [{"n": number, "text": "x" * 100_000} for number in range(200)]
    produce("parts", values)
    run(sink("parts", **{"flush.size": 200, "klamm.rotate.idle.ms": -1}), 200)
    true(lines(bucket().objects("parts/parts/")) == values, "the object differs from the records")


@check("both-classes-short")
def both_classes():
    produce("plain", [f'k{n}\t{{"n":{n}}}' for n in range(5)], "-K", "\t")
    run(sink("plain", **{"flush.size": 2, "s3.compression.type": "gzip"}), 5)
    objects = {key: gzip.decompress(content) for key, content in bucket().objects("plain/plain/").items()}
    equal(list(objects), [f"plain/plain/partition=0/plain+0+000000000{n}.json.gz" for n in (0, 2, 4)], "the keys")
    equal(lines(objects), [{"n": n} for n in range(5)], "the records, with the last one of the idle topic")
    equal(json.loads(bucket().get("plain/_klamm/plain/plain/0.journal").body)["objects"], [], "the objects in the journal")

    run(aiven("csv", "plain", **{"value.converter": BYTES, "format.output.fields": "offset,key,value"}), 5)
    found = b"\n".join(map(gzip.decompress, bucket().objects("csv/plain-0-").values())).decode().split("\n")
    equal(found[4:], ["4,azQ=,eyJuIjo0fQ=="], "the last line")


@check("hostile-names-short")
def hostile_names():
    records = [{"n": n, "f/'": name} for n, name in enumerate(HOSTILE)]
    produce("hostile", [*records, {"n": -1, "f/'": "x" * 300}])
    os.makedirs(os.path.join(WORK, "directory", "files"))
    by_field = {**partitioned("Field"), "partition.field.name": "f/'", "errors.tolerance": "all",
                "errors.deadletterqueue.topic.name": "dead", "errors.deadletterqueue.topic.replication.factor": 1}
    run(sink("remote", "hostile", **by_field), len(records) + 1)
    run(sink("local", "hostile", **by_field, **{"store.url": f"file://{WORK}/directory", "s3.bucket.name": "files"}), len(records) + 1)

    objects = bucket().objects("remote/hostile/")
    equal(sorted(lines(objects), key=lambda record: record["n"]), records, "the records")
    for key, content in objects.items():
        _, _, directory, _ = key.split("/")
        equal([urllib.parse.unquote(part) for part in directory.split("=")], ["f/'", json.loads(content)["f/'"]], "the directory")
        with open(os.path.join(WORK, "directory", "files", key.replace("remote", "local", 1)), "rb") as file:
            equal(file.read(), content, "the local file")
    letters = klamm("consume", "-b", bootstrap(), "dead", "--from-beginning", "--exit-at-end").stdout.splitlines()
    equal([json.loads(letter)["n"] for letter in letters], [-1, -1], "the dead letters")


@check("validation-short")
def validation():
    refuses(sink("refused", **{"s3.bucket.name": "missing"}), "Create the bucket")
    refuses(sink("refused", **{"aws.secret.access.key": "wrong"}), "s3:PutObject")
    refuses(sink("refused", **{"store.url": f"http://127.0.0.1:{free_port()}"}), "refused")
    refuses(sink("refused", **{"store.url": f"file://{WORK}", "s3.bucket.name": "missing"}), "does not exist")
    refuses(sink("refused", **{"store.url": f"file://{WORK}/..", "s3.bucket.name": "other"}), "klamm.allowed.directories")
    careless = Imitation()
    careless.honours_conditions = False
    refuses(sink("refused", **{"store.url": careless.url}), "If-Match")
    put(worker().url, "accepted", sink("accepted"))
    request("DELETE", f"{worker().url}/connectors/accepted", status=204)
    # MinIO checks If-Match only if the object exists.
    written = {**bucket().objects("accepted"), **bucket().objects("refused")}
    true(written in ({}, {"accepted/_klamm/accepted/.probe": b""}), f"validation has written {written}")


@check("a-recreated-topic-with-older-records-short", limit=180)
def recreated_topic():
    produce("replayed", [{"n": 1}, {"n": 2}])
    run(sink("replayed"), 2)
    klamm("topic", "delete", "-b", bootstrap(), "replayed")
    klamm("topic", "create", "-b", bootstrap(), "replayed")
    with Server("rest", "serve", "--config", write("rest.properties", {"bootstrap.servers": bootstrap(), "listeners": "http://127.0.0.1:0"})) as proxy:
        cluster = request("GET", f"{proxy.url}/v3/clusters", status=200).json()["data"][0]["cluster_id"]
        earlier = datetime.datetime.now(datetime.timezone.utc) - datetime.timedelta(hours=1)
        record = {"value": {"type": "JSON", "data": {"n": 3}}, "timestamp": earlier.strftime("%Y-%m-%dT%H:%M:%SZ")}
        request("POST", f"{proxy.url}/v3/clusters/{cluster}/topics/replayed/records", record, status=200)
    put(worker().url, "replayed", sink("replayed"))
    true("created again" in failure(worker().url, "replayed"), "the trace names another cause")


@check("a-null-is-not-replaced-by-its-default", limit=180)
def null_with_default():
    schema = {"type": "struct", "fields": [{"field": "a", "type": "string", "optional": True, "default": "x"}]}
    produce("nulls", [{"schema": schema, "payload": {"a": None}}])
    run(sink("nulls", **WITH_SCHEMAS, **{"value.converter.replace.null.with.default": "false"}), 1)
    equal(lines(bucket().objects("nulls/nulls/")), [{"a": None}], "the record")


def exactly_once(name, rounds, records, disturb):
    """`disturb(workers, start)` runs in each round while objects are written. The wall clock names and ends the files."""
    klamm("topic", "create", name, "--partitions", "4", "-b", bootstrap())
    config = sink(name, **partitioned("TimeBased"), **{
        "path.format": "'t'=ssSSS", "partition.duration.ms": 20, "rotate.schedule.interval.ms": 50, "flush.size": records // 20,
        "consumer.override.max.poll.records": 20, "s3.retry.backoff.ms": 10})
    # Offsets are rarely committed, so that many records are consumed again.
    start = functools.partial(standalone, config, {**SESSIONS, "offset.flush.interval.ms": 2000})
    workers = [start()]
    for first in range(0, rounds * records, records):
        known = len(bucket().keys(f"{name}/{name}/"))
        produce(name, [f'{n}\t{{"n":{n}}}' for n in range(first, first + records)], "-K", "\t")
        until(lambda: len(bucket().keys(f"{name}/{name}/")) > known, "an object is written", 0.01)
        disturb(workers, start)
    await_committed(workers[-1], name, rounds * records)
    for server in workers:
        equal((owners(server.url, name) != [], server.stop()), (True, 0), "the state and the exit code of a worker")
    objects = bucket().objects(f"{name}/{name}/")
    equal(sorted(record["n"] for record in lines(objects)), list(range(rounds * records)), "the records")
    return f"{rounds * records} records in {len(objects)} objects"


def kill(workers, start):
    workers.pop().kill()
    workers.append(start())


@check("kill-9-short")
def kill_9_short():
    return exactly_once("killed", 2, 400, kill)


@check("zombies-and-restarts", limit=600)
def zombies_and_restarts():
    def pause(workers, start):
        """The paused worker continues with its buffers while its successor writes the same records."""
        zombie = workers[-1]
        zombie.process.send_signal(signal.SIGSTOP)
        workers.append(start())
        until(lambda: re.search(r"sink_record_send_total\S* [1-9]", request("GET", f"{workers[-1].url}/metrics").body.decode()),
              "the successor has records", 0.01)
        zombie.process.send_signal(signal.SIGCONT)

    def kill_all(workers, start):
        while len(workers) > 1:
            workers.pop().kill()
        kill(workers, start)

    faults = iter([pause, kill_all, lambda *_: bucket().server.restart()] * 2 + [pause])
    note = exactly_once("zombies", 7, 2000, lambda *arguments: next(faults)(*arguments))
    for reader, rows in read("zombies", "json", "pyarrow", "duckdb").items():
        equal(sorted(row["n"] for row in rows), list(range(14_000)), f"the records in {reader}")
    return note


def typed(kind, name=None, **more):
    return {"type": kind, "optional": True, **({"name": f"org.apache.kafka.connect.data.{name}"} if name else {}), **more}


def struct(**fields):
    return {"type": "struct", "optional": True, "fields": [{"field": name, **schema} for name, schema in fields.items()]}


def encoded(number):
    return base64.b64encode(number.to_bytes(16, "big", signed=True)).decode()


ITEM = struct(name=typed("string"), sizes=typed("array", items=typed("int32")))
#: The schema of each column, a value in JSON, and the same value in Python.
COLUMNS = {
    "flag": (typed("boolean"), True, True),
    "tiny": (typed("int8"), -128, -128),
    "small": (typed("int16"), 32767, 32767),
    "large": (typed("int64"), -2**63, -2**63),
    "single": (typed("float"), 1.5, 1.5),
    "wide": (typed("double"), 1e-300, 1e-300),
    "words": (typed("string"), "".join(HOSTILE), "".join(HOSTILE)),
    "raw": (typed("bytes"), "AP8=", b"\0\xff"),
    "price": (typed("bytes", "Decimal", parameters={"scale": "2", "connect.decimal.precision": "9"}), encoded(-12345), decimal.Decimal("-123.45")),
    "total": (typed("bytes", "Decimal", parameters={"scale": "3"}), encoded(10**38 - 1), decimal.Decimal("9" * 35 + ".999")),
    "born": (typed("int32", "Date"), -1, datetime.date(1969, 12, 31)),
    "alarm": (typed("int32", "Time"), 86_399_999, datetime.time(23, 59, 59, 999_000)),
    "seen": (typed("int64", "Timestamp"), 1500, datetime.datetime.fromtimestamp(1.5, datetime.timezone.utc)),
    "items": (typed("array", items=ITEM), *[[None, {"name": "a", "sizes": []}, {"name": None, "sizes": [1, None]}, {"name": "b", "sizes": None}]] * 2),
    "labels": (typed("map", keys={"type": "string"}, values=ITEM), *[{"x": {"name": "c", "sizes": [2]}, "y": None}] * 2),
}
#: Enough for several blocks of Avro.
TYPED_RECORDS = 1500


def expect_typed(found, what, unwrap=lambda row: row):
    """Each second record has only nulls."""
    for reader, rows in found.items():
        rows = sorted(map(unwrap, rows), key=lambda row: row["id"])
        equal([row["id"] for row in rows], list(range(TYPED_RECORDS)), f"the records of {what} in {reader}")
        for row in rows:
            for name, (_, _, value) in COLUMNS.items():
                actual = dict(row[name]) if name == "labels" and row[name] else row[name]
                equal(actual, None if row["id"] % 2 else value, f"{name} of {what} in {reader}")


@check("formats", limit=600)
def formats():
    schema = {**struct(id=typed("int32"), **{name: column[0] for name, column in COLUMNS.items()}), "optional": False}
    values = {name: column[1] for name, column in COLUMNS.items()}
    produce("typed", [{"schema": schema, "payload": {"id": n, **({} if n % 2 else values)}} for n in range(TYPED_RECORDS)])
    for codec in ("none", "snappy", "gzip", "zstd"):
        run(sink(f"parquet-{codec}", "typed", **WITH_SCHEMAS, **formatted("Parquet"), **{"parquet.codec": codec}), TYPED_RECORDS)
        expect_typed(read(f"parquet-{codec}", "parquet", "pyarrow", "duckdb"), f"Parquet with {codec}")
    for codec in ("null", "deflate", "snappy", "zstandard"):
        run(sink(f"avro-{codec}", "typed", **WITH_SCHEMAS, **formatted("Avro"), **{"avro.codec": codec, "flush.size": 2000}), TYPED_RECORDS)
        expect_typed(read(f"avro-{codec}", "avro", "fastavro"), f"Avro with {codec}")
    for kind, readers in (("parquet", ["pyarrow", "duckdb"]), ("avro", ["fastavro"])):
        run(aiven(f"envelope-{kind}", "typed", **WITH_SCHEMAS, **{
            "format.output.type": kind, "format.output.fields": "key,offset,timestamp,headers,value", "file.compression.type": "none",
            "file.name.template": "{{topic}}-{{partition}}-{{start_offset}}." + kind}), TYPED_RECORDS)
        found = read(f"envelope-{kind}", kind, *readers)
        expect_typed(found, f"Aiven's {kind}", lambda row: {**row["value"], "id": row["offset"]})


@check("hive-partitions", limit=300)
def hive_partitions():
    """The readers restore the values of a field from the names of directories, and hostile names of columns."""
    schema = {**struct(place=struct(name=typed("string")), **{name: typed("string") for name in HOSTILE if "\0" not in name}), "optional": False}
    records = [{**{field["field"]: name for field in schema["fields"]}, "place": {"name": name}} for name in HOSTILE]
    produce("hive", [{"schema": schema, "payload": record} for record in records])
    run(sink("hive", **WITH_SCHEMAS, **formatted("Parquet"), **partitioned("Field"), **{"partition.field.name": "place.name"}), len(records))
    for reader, rows in read("hive", "parquet", "pyarrow", "duckdb").items():
        expected = [{**record, "place.name": record["place"]["name"]} for record in records]
        equal(*(sorted(some, key=lambda row: row["place.name"]) for some in (rows, expected)), f"the rows in {reader}")


def memory_mib(server, field):
    with open(f"/proc/{server.process.pid}/status", encoding="ascii") as status:
        return int(re.search(rf"{field}:\s*(\d+)", status.read())[1]) // 1024


@check("thousand-partitions", limit=900)
def thousand_partitions():
    """No file is full or idle before the end, so only the buffer bounds the memory."""
    count, size, buffer_mib = 2000, 80 * 1024, 24
    klamm("topic", "create", "many", "--partitions", "1000", "-b", bootstrap())
    produce("many", [f"{n}\t{n:<{size - 1}}" for n in range(count)], "-K", "\t")
    server = standalone()
    before = memory_mib(server, "VmRSS")
    put(server.url, "many", sink("many", **formatted("ByteArray"), **{
        "value.converter": BYTES, "klamm.buffer.bytes": buffer_mib << 20, "klamm.rotate.idle.ms": 20_000,
        "consumer.override.fetch.max.bytes": 1 << 20}))
    for part in range(1, 11):
        await_committed(server, "many", count * part // 10)
    growth = memory_mib(server, "VmHWM") - before
    server.kill()
    keys = bucket().keys("many/many/")
    equal(sorted(int(line) for key in keys for line in bucket().get(key).body.splitlines()), list(range(count)), "the records")
    # The task's clients and the pages of the binary count too.
    true(growth < 2 * buffer_mib + 16, f"the worker has grown by {growth} MiB")
    return f"{count * size >> 20} MiB in {len(keys)} objects; the worker has grown by {growth} MiB with a buffer of {buffer_mib} MiB"


@check("proxy")
def proxy():
    """The imitation stores an object under the whole URL, and nothing listens at that."""
    server, url = Imitation(), f"http://127.0.0.1:{free_port()}"
    produce("proxied", [{"n": 1}])
    run(sink("proxied", **{"store.url": url, "s3.proxy.url": server.url, "s3.proxy.user": "u", "s3.proxy.password": "p@ss"}), 1)
    found = [(path.startswith(url), it[2]["Proxy-Authorization"]) for path, it in server.objects.items() if path.endswith(".json")]
    equal(found, [(True, "Basic " + base64.b64encode(b"u:p@ss").decode())], "the request")


@check("tls-headers-and-retries")
def tls_headers_and_retries():
    certificates = Certificates()
    server = Imitation(certificates)
    config = sink("secure", **{"store.url": server.url, "s3.ssea.name": "aws:kms", "s3.sse.kms.key.id": "key-1",
                               "s3.acl.canned": "bucket-owner-full-control", "s3.retry.backoff.ms": 5})
    refuses(config, "certificate")
    config.update({"klamm.ssl.truststore.location": certificates.ca, "klamm.ssl.truststore.type": "PEM"})
    server.failures = [503, 500, 429]
    produce("secure", [{"n": 0}])
    run(config, 1)
    equal((len(server.objects), server.failures), (2, []), "the objects, and the failures that are left")
    for _, _, headers in server.objects.values():
        found = [headers[f"x-amz-{name}"] for name in ("server-side-encryption", "server-side-encryption-aws-kms-key-id", "acl")]
        equal(found, ["aws:kms", "key-1", "bucket-owner-full-control"], "the headers of an object and its journal")

    server.failures = [403]
    produce("secure", [{"n": 1}])
    put(worker().url, "secure", config)
    until(lambda: [task["state"] for task in tasks(worker().url, "secure")] == ["FAILED"], "the task fails")
    true("s3:PutObject" in tasks(worker().url, "secure")[0]["trace"], "the trace names the permissions")


@check("google-cloud-storage-imitation")
def google_cloud_storage():
    server = Imitation()
    key = {"private_key": "", "private_key_id": "", "client_email": "", "disable_oauth": True}
    produce("gcs", [{"n": n} for n in range(3)])
    run(sink("gcs", **{"store.url": server.url, "klamm.store.type": "gcs", "klamm.gcs.credentials.json": json.dumps(key), "flush.size": 2}), 3)
    objects = {path: found[0] for path, found in sorted(server.objects.items()) if path.endswith(".json")}
    equal(lines(objects), [{"n": n} for n in range(3)], "the records")
    true(all(headers["x-goog-if-generation-match"] for _, _, headers in server.objects.values()), "each write has a condition")


@check("contract", limit=1800)
def contract():
    """The cases that `cargo test` runs on the simulator's model and on a directory."""
    command = [install.need("cargo"), "test", "-q", "-p", "klamm-connectors", "--lib", "objects::contract", "--", "--ignored"]
    with S3() as server:
        variables = {**os.environ, "RUST_BACKTRACE": "0", "KLAMM_CONTRACT_BUCKET": json.dumps(Bucket(server).config)}
        done = subprocess.run(command, cwd=ROOT, env=variables, capture_output=True, text=True, check=False)
    true(" 1 passed" in done.stdout, done.stdout[:550] or done.stderr[-500:])


if __name__ == "__main__":
    main("klamm connect", "")
