"""The client commands of `klamm connect`, with Datagen, converters and transforms."""

import functools
import json
import socket
import time

from support import SECONDS_MAX, Platform, Server, klamm, write

from check import check, equal, main, true

TRANSFORMS = "org.apache.kafka.connect.transforms."
USERS = {
    "connector.class": "io.confluent.kafka.connect.datagen.DatagenConnector", "quickstart": "users", "max.interval": 0,
    "iterations": 20, "random.seed": 7, "key.converter": "org.apache.kafka.connect.storage.StringConverter",
    "value.converter": "org.apache.kafka.connect.json.JsonConverter", "value.converter.schemas.enable": "false",
}
MASK = {"transforms": "mask", "transforms.mask.type": TRANSFORMS + "MaskField$Value", "transforms.mask.fields": "gender"}


@functools.cache
def platform():
    return Platform("registry", "connect")


def connect(*arguments, **options):
    return klamm("connect", *arguments, variables={"KLAMM_CONNECT_URL": platform().urls["connect"]}, **options)


def as_json(*arguments, **options):
    return json.loads(connect(*arguments, "-o", "json", **options).stdout)


def users(name, **more):
    return write(f"{name}.json", json.dumps({"name": name, "config": {**USERS, "kafka.topic": name, **more}}))


def until(what, holds):
    deadline = time.monotonic() + SECONDS_MAX
    while not holds():
        true(time.monotonic() < deadline, f"waiting for {what}")
        time.sleep(0.2)


def await_states(name, *expected):
    def states():
        status = json.loads(connect("status", name, "-o", "json", code=None).stdout or "{}")
        return tuple(part["state"] for part in [status["connector"], *status["tasks"]]) if status else ()

    until(f"{name} to be {expected}", lambda: states() == expected)


def values(topic, count, *more):
    def read():
        done = klamm("consume", topic, "-b", platform().bootstrap, "--from-beginning", "--exit-at-end", *more, code=None)
        return [json.loads(line) for line in done.stdout.splitlines()]

    until(f"{count} records in {topic}", lambda: len(read()) >= count)
    return read()


@check("a connector is created, paused, restarted, replaced and deleted")
def life_cycle():
    name = "a b?ü%"
    file = write("life.properties", "\ufeff" + "".join(f"{key}={value}\r\n" for key, value in {**USERS, "kafka.topic": "life"}.items()))
    connect("create", file, "--name", name)
    true("--replace" in connect("create", file, "--name", name, code=1).stderr, "a second creation is refused")
    await_states(name, "RUNNING", "RUNNING")
    true({"name": name, "type": "source", "state": "RUNNING", "tasks": 1, "running_tasks": 1, "failed_tasks": 0,
          "class": USERS["connector.class"]} in as_json("list"), "the list")
    true(name in connect("list").stdout and "task 0" in connect("status", name).stdout, "the tables")
    connect("pause", name)
    await_states(name, "PAUSED", "PAUSED")
    connect("resume", name)
    await_states(name, "RUNNING", "RUNNING")
    connect("restart", name, "--task", "0")
    connect("restart", name)
    connect("create", "-", "--replace", text=json.dumps({**USERS, "name": name, "kafka.topic": "life", "tasks.max": 2}))
    await_states(name, "RUNNING", "RUNNING", "RUNNING")
    connect("delete", name)
    true("klamm connect list" in connect("delete", name, code=1).stderr, "a second deletion is refused")


@check("Datagen repeats its records from changed offsets")
def offsets():
    connect("create", users("repeated"))
    first = values("repeated", 20)
    true("klamm connect stop" in connect("offsets", "repeated", "--reset", code=1).stderr, "a running connector keeps its offsets")
    connect("stop", "repeated")
    await_states("repeated", "STOPPED")
    until("the commit", lambda: [it["offset"]["current.iteration"] for it in as_json("offsets", "repeated")["offsets"]] == [20])
    saved = as_json("offsets", "repeated")
    true('{"task.id":0}' in connect("offsets", "repeated").stdout, "the table")
    connect("offsets", "repeated", "--reset")
    equal(as_json("offsets", "repeated"), {"offsets": []}, "offsets after the reset")
    connect("offsets", "repeated", "--set", "-", text=json.dumps(saved))
    equal(as_json("offsets", "repeated"), saved, "restored offsets")
    connect("offsets", "repeated", "--reset")
    connect("resume", "repeated")
    equal(values("repeated", 40), first * 2, "records")


@check("each registry converter writes records that a dry run reads and transforms")
def registry_converters():
    url = platform().urls["registry"]
    connect("create", users("plain"))
    expected = values("plain", 20)
    for converter in ["avro.AvroConverter", "protobuf.ProtobufConverter", "json.JsonSchemaConverter"]:
        own = {"value.converter": "io.confluent.connect." + converter, "value.converter.schema.registry.url": url}
        connect("create", users(converter, **own))
        equal([it["userid"] for it in values(converter, 20, "--schema-registry", url)], [it["userid"] for it in expected], converter)
        sink = write("sink.properties", {"topics": converter, **own, **MASK})
        lines = connect("dry-run", sink, "-b", platform().bootstrap, "-n", "3", "-o", "json").stdout.splitlines()
        equal([(it["before"]["value"], it["after"]["value"]) for it in map(json.loads, lines)],
              [(user, {**user, "gender": ""}) for user in expected[:3]], converter)


@check("validation and status name what is wrong")
def mistakes():
    true("is valid" in connect("validate", users("valid", **MASK)).stdout, "a valid file")
    result = as_json("validate", users("invalid", **{**MASK, "transforms.mask.fields": "", "max.intervall": 5}), code=3)
    equal([error["name"] for error in result["errors"]], ["transforms.mask.fields"], "errors")
    true(any("max.interval" in warning["message"].replace("max.intervall", "") for warning in result["warnings"]), result)
    true("DatagenConnector" in connect("validate", users("unknown", **{"connector.class": "Other"}), code=3).stderr, "supported classes")
    true("line 2" in connect("create", write("broken.json", '{\n"name" 1}'), code=2).stderr, "the position of a syntax error")
    connect("create", users("failing", **{"transforms": "t", "transforms.t.type": TRANSFORMS + "Cast$Value", "transforms.t.spec": "userid:int32"}))
    await_states("failing", "RUNNING", "FAILED")
    true("field userid" in connect("status", "failing").stdout, "the reason of the failure")


@check("a dry run shows filtered and failed samples, without a worker")
def dry_run():
    file = write("source.properties", {
        "topic": "lines", "transforms": "mask,drop", **{key: value for key, value in MASK.items() if key != "transforms"},
        "transforms.drop.type": TRANSFORMS + "Filter", "transforms.drop.predicate": "p", "predicates": "p",
        "predicates.p.type": TRANSFORMS + "predicates.HasHeaderKey", "predicates.p.name": "skip"})
    shown = klamm("connect", "dry-run", file, "--input", "-", text='\ufeff{"gender":"x"}\r\n\r\nplain \x1b[2J\n', code=3).stdout
    true('after   topic=lines key=null value={"gender":""}' in shown and "must be a struct" in shown and "\x1b" not in shown, shown)
    record = json.dumps({"value": {"gender": "x"}, "headers": [{"name": "skip", "value": None}]})
    true("filtered out" in klamm("connect", "dry-run", file, "--input", "-", "--records", text=record).stdout, "a filtered record")
    true("--input" in klamm("connect", "dry-run", file, code=2).stderr, "a source needs samples")


@check("credentials and several URLs")
def authentication():
    passwords = write("passwords", "operator: secret,admin\n")
    config = {"group.id": "secured", "key.converter": "StringConverter", "value.converter": "StringConverter",
              "authentication.method": "BASIC", "klamm.authentication.password.file": passwords}
    for topic in ("config", "offset", "status"):
        config |= {f"{topic}.storage.topic": f"secured-{topic}", f"{topic}.storage.replication.factor": 1}
    worker = write("worker.properties", config)
    with Server("connect", "serve", "-b", platform().bootstrap, "--listen", "127.0.0.1:0", "--config", worker) as server, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        nowhere = f"http://127.0.0.1:{closed.getsockname()[1]}"
        true("--command-config" in klamm("connect", "list", "--url", server.url, code=1).stderr, "without credentials")
        config = write("client.properties", {"url": f"{nowhere},{server.url}", "basic.auth.user.info": "operator:secret"})
        equal(json.loads(klamm("connect", "list", "--command-config", config, "-o", "json").stdout), [], "connectors")
        failed = klamm("connect", "list", "--url", nowhere.replace("//", "//operator:secret@"), code=4).stderr
        true("--with connect" in failed and "secret" not in failed, failed)


if __name__ == "__main__":
    main("klamm connect", "")
