"""Unmodified clients of a schema registry: each reads what the others and `klamm produce` wrote.

The programs in `../registry` take the URL of the registry, and respond to each line of JSON with one line, which has `error` after
a failure. Bytes are arrays of numbers. `write` registers a schema with a reference and returns `value` and `header`. `read` takes
these and returns `record`, without a cached schema. Every record passes through a topic.

The Rust client takes minutes to compile, so it is only included with `KLAMM_INTEROP_RUST=1`.
"""

import atexit
import functools
import glob
import json
import os
import shutil
import subprocess

from support import INTEROP, Platform, klamm, write

from check import Skip, check, equal, main, true
from harness import install

SOURCE = os.path.join(INTEROP, "registry")
PYTHON_PACKAGES = [install.CONFLUENT.replace("==", "[avro,json,protobuf]=="), "fastavro==1.14.0", "jsonschema==4.26.0", "protobuf==7.37.1"]
PYTHON, CONFLUENT_JS, KAFKAJS, RUST = "confluent-kafka", "confluent-js", "kafkajs", "rust"
CLIENTS = [PYTHON, CONFLUENT_JS, KAFKAJS, RUST]
RECORD = {"id": 7, "item": "Käse \"alt\"", "customer": {"name": "名前"}}
ORDER_FIELDS = "{\n  int32 id = 1;\n  string item = 2;\n  Customer customer = 3;\n}\n"
#: For each format: the name of the reference, its schema, the schema that refers to it, and the extension of its files.
SCHEMAS = {
    "AVRO": (
        "shop.Customer",
        json.dumps({"type": "record", "name": "Customer", "namespace": "shop", "fields": [{"name": "name", "type": "string"}]}),
        json.dumps({"type": "record", "name": "Order", "namespace": "shop", "fields": [
            {"name": "id", "type": "int"}, {"name": "item", "type": "string"}, {"name": "customer", "type": "shop.Customer"}]}),
        "avsc"),
    "PROTOBUF": (
        "shop/customer.proto",
        'syntax = "proto3";\npackage shop;\nmessage Customer {\n  string name = 1;\n}\n',
        f'syntax = "proto3";\npackage shop;\nimport "shop/customer.proto";\nmessage Order {ORDER_FIELDS}message Reorder {ORDER_FIELDS}',
        "proto"),
    "JSON": (
        "https://example.com/customer.json",
        json.dumps({"$schema": "http://json-schema.org/draft-07/schema#", "$id": "https://example.com/customer.json", "title": "Customer",
                    "type": "object", "properties": {"name": {"type": "string"}}, "required": ["name"]}),
        json.dumps({"$schema": "http://json-schema.org/draft-07/schema#", "title": "Order", "type": "object", "properties": {
            "id": {"type": "integer"}, "item": {"type": "string"}, "customer": {"$ref": "https://example.com/customer.json"}}}),
        "json"),
}


@functools.cache
def platform():
    return Platform("registry")


# Only once: a second copy would truncate the files while the first client reads them.
@functools.cache
def installed(name, lock, *command):
    """Copies a project to the cache and runs its installer there, unless its files are unchanged. Returns the directory."""
    source, directory = os.path.join(SOURCE, name), os.path.join(install.cache(), f"registry-{name}")
    install.need(command[0])
    shutil.copytree(source, directory, dirs_exist_ok=True)
    key = install.fingerprint(os.path.join(source, lock), *glob.glob(f"{source}/src/*"))
    install.once(directory, key, lambda: install.command(command, " ".join(command), cwd=directory))
    return directory


def command_of(client):
    url = platform().urls["registry"]
    if client == PYTHON:
        return [install.python("registry", *PYTHON_PACKAGES), f"{SOURCE}/confluent_client.py", url, platform().bootstrap]
    if client != RUST:
        directory = installed("node", "package-lock.json", "npm", "ci", "--silent", "--no-audit", "--no-fund", "--ignore-scripts")
        return [install.need("node"), f"{directory}/{client.removesuffix('-js')}.js", url]
    if os.environ.get("KLAMM_INTEROP_RUST") != "1":
        raise install.Missing("KLAMM_INTEROP_RUST=1 includes the Rust client")
    directory = installed("rust", "Cargo.lock", "cargo", "build", "--quiet", "--locked", "--target-dir", "target")
    return [f"{directory}/target/debug/registry-client", url]


@functools.cache
def process(client):
    """The running client, or the reason why it cannot be installed."""
    try:
        started = subprocess.Popen(command_of(client), stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8")
    except install.Missing as reason:
        return str(reason)
    atexit.register(started.kill)
    return started


def call(client, operation, **request):
    running = process(client)
    if isinstance(running, str):
        raise Skip(running)
    print(json.dumps({**request, "operation": operation}), file=running.stdin, flush=True)
    response = json.loads(running.stdout.readline() or '{"error": "the client has exited"}')
    true("error" not in response, f"{client}: {operation} {request.get('topic', '')}: {response.get('error')}")
    return response


def tools():
    return ["-b", platform().bootstrap, "--schema-registry", platform().urls["registry"]]


def write_with_klamm(case):
    reference, registry = case["reference"], tools()[2:]
    extension = SCHEMAS[case["format"]][3]
    klamm("schema", "register", reference["subject"], write(f"customer.{extension}", reference["schema"]), *registry)
    klamm("schema", "register", f"{case['topic']}-value", write(f"order.{extension}", case["schema"]), *registry,
          "--reference", f"{reference['name']}={reference['subject']}:1")
    message = ["--message", case["name"]] if case["format"] == "PROTOBUF" else []
    klamm("produce", case["topic"], *tools(), *message, text=json.dumps(RECORD) + "\n")


@functools.cache
def written(writer, kind, use_header):
    """The request for reading the record that `writer` has written to its topic."""
    name, referenced, schema, _ = SCHEMAS[kind]
    topic = f"{writer}-{kind.lower()}{'-header' if use_header else ''}"
    # Protobuf's second message has other indexes than the usual single byte.
    is_second = kind == "PROTOBUF" and use_header
    case = {"topic": topic, "format": kind, "name": "shop.Reorder" if is_second else "shop.Order", "schema": schema,
            "reference": {"name": name, "subject": f"{topic}-customer", "schema": referenced}}
    if (writer, kind) == (RUST, "AVRO"):
        # This client resolves a reference within the namespace only by its short name.
        case["schema"] = schema.replace('"shop.Customer"', '"Customer"')
    klamm("topic", "create", topic, "--if-not-exists", *tools()[:2])
    if writer == "klamm":
        write_with_klamm(case)
    else:
        encoded = call(writer, "write", **case, **call(PYTHON, "descriptors"), record=RECORD, use_header=use_header)
        equal(encoded["header"] is not None, use_header, "the record has a header")
        call(PYTHON, "produce", topic=topic, **encoded)
    return {**case, **call(PYTHON, "consume", topic=topic)}


def read(reader, record):
    if reader != "klamm":
        return call(reader, "read", **record)["record"]
    return json.loads(klamm("consume", record["topic"], *tools(), "--from-beginning", "--exit-at-end").stdout)


def writes(writer, kind, use_header):
    """The kafkajs client has no ids in headers, and neither has `klamm produce`."""
    return not (use_header and writer in (KAFKAJS, "klamm"))


def reads(reader, writer, kind, use_header):
    """The kafkajs client writes Protobuf without message indexes, with any registry, so no other client can read that."""
    if (writer, kind) == (KAFKAJS, "PROTOBUF"):
        return reader == KAFKAJS
    return not (use_header and reader == KAFKAJS)


def reads_all(reader, kind):
    writers = [writer for writer in [*CLIENTS, "klamm"] if writer == "klamm" or not isinstance(process(writer), str)]
    cases = [(writer, kind, use_header) for writer in writers for use_header in (False, True)]
    cases = [case for case in cases if writes(*case) and reads(reader, *case)]
    for case in cases:
        equal(read(reader, written(*case)), RECORD, f"the record of {case}")
    return f"{len(cases)} records of {', '.join(sorted({case[0] for case in cases}))}"


def kafkajs_omits_indexes():
    ours, theirs = (written(writer, "PROTOBUF", False)["value"][5:] for writer in ("klamm", KAFKAJS))
    equal([0, *theirs], ours, "the bytes after the schema id")


for each_reader in [*CLIENTS, "klamm"]:
    for each_kind in SCHEMAS:
        # The first check installs the clients.
        check(f"{each_reader} reads {each_kind}", limit=3 * install.INSTALL_SECONDS_MAX)(functools.partial(reads_all, each_reader, each_kind))
check("kafkajs writes Protobuf without message indexes")(kafkajs_omits_indexes)

if __name__ == "__main__":
    main("registry clients", "")
