"""`klamm schema`, and schemas in `klamm produce`, `klamm consume` and Confluent's console tools."""

import functools
import json
import urllib.parse

from support import Platform, klamm, request, write

from check import check, equal, main, true

AVRO = {"type": "record", "name": "Order", "fields": [{"name": "id", "type": "int"}, {"name": "item", "type": "string"}]}
JSON_SCHEMA = {"type": "object", "title": "Order", "properties": {"id": {"type": "integer"}, "item": {"type": "string"}}}
FILES = {
    "avro": write("order.avsc", json.dumps(AVRO, indent=2)),
    "protobuf": write("order.proto", 'syntax = "proto3";\nmessage Order {\n  int32 id = 1;\n  string item = 2;\n}\n'),
    "json-schema": write("order.json", json.dumps(JSON_SCHEMA, indent=2)),
}
ORDERS = [{"id": 1, "item": "tea"}, {"id": 2, "item": "Käse \"alt\""}]
LINES = "".join(json.dumps(order) + "\n" for order in ORDERS)


@functools.cache
def platform():
    return Platform("registry")


def registry():
    return ["--schema-registry", platform().urls["registry"]]


def produce(topic, *more, text=LINES, code=0):
    return klamm("produce", topic, "-b", platform().bootstrap, *registry(), *more, text=text, code=code)


def consume(topic, *more):
    done = klamm("consume", topic, "-b", platform().bootstrap, *registry(), "--from-beginning", "--exit-at-end", *more)
    return [json.loads(line) for line in done.stdout.splitlines()]


def with_field(name, **field):
    return write(name, json.dumps({**AVRO, "fields": [*AVRO["fields"], {"name": "note", "type": "string", **field}]}))


@check("produce and consume convert each format")
def formats():
    for name, file in FILES.items():
        produce(name, "--schema", file)
        produce(name, text="\ufeff" + LINES.replace("\n", "\r\n") + "\r\n")
        equal(consume(name), ORDERS * 2, name)
        first = consume(name, "-o", "json")[0]
        true(first["value"] == ORDERS[0] and first["value_schema_id"] > 0, first)
        refused = produce(name, text=LINES + '{"id": "x", "item": "y"}\n', code=1)
        true("line 3" in refused.stderr and "id" in refused.stderr, refused.stderr)


@check("keys and tombstones")
def keys():
    produce("keyed", "--schema", FILES["avro"], "--key-schema", write("key.avsc", '"long"'), "-K", "|", "--null", "-",
            text=f"7|{json.dumps(ORDERS[0])}\n7|-\n")
    equal([(record["key"], record["value"]) for record in consume("keyed", "-o", "json")], [(7, ORDERS[0]), (7, None)], "records")


@check("an unknown schema id is shown, and reading continues")
def unknown_id():
    klamm("produce", "mixed", "-b", platform().bootstrap, text='\0\0\1\2\3abc\n"plain"\n')
    produce("mixed", "--schema", FILES["avro"])
    unknown, *rest = consume("mixed")
    equal((unknown["schema_id"], unknown["base64"], rest), (0x10203, "AAABAgNhYmM=", ["plain", *ORDERS]), "records")


@check("a group commits nothing while the registry is unavailable")
def unavailable():
    produce("later", "--schema", FILES["avro"])
    with Platform("registry") as stopped:
        pass
    failed = klamm("consume", "later", "-b", platform().bootstrap, "--schema-registry", stopped.urls["registry"], "-g", "g", "-s", "-e", code=1)
    true("unavailable" in failed.stderr and not failed.stdout, failed)
    equal(consume("later", "-g", "g"), ORDERS, "records")
    klamm("schema", "list", "--schema-registry", stopped.urls["registry"], code=4)


@check("Confluent's console tools")
def console_tools():
    common = ["--bootstrap-server", platform().bootstrap, "--property", f"schema.registry.url={platform().urls['registry']}"]
    for name, file in FILES.items():
        klamm(f"kafka-{name}-console-producer", *common, "--topic", f"tool-{name}", "--property", f"value.schema.file={file}", text=LINES)
        done = klamm(f"kafka-{name}-console-consumer", *common, "--topic", f"tool-{name}", "--from-beginning", "--max-messages", "2",
                     "--property", "print.schema.ids=true")
        lines = [line.split("\t") for line in done.stdout.splitlines()]
        equal([json.loads(value) for value, schema_id in lines if int(schema_id) > 0], ORDERS, name)
    klamm("kafka-avro-console-producer", *common, "--topic", "none", text=LINES, code=1)


@check("schema files with a byte order mark or CRLF")
def saved_files():
    for name, file in FILES.items():
        with open(file, encoding="utf-8") as source:
            text = source.read().replace("\n", "\r\n")
        variants = [file, write("bom", "\ufeff" + text), write("utf-16", text.encode("utf-16"))]
        results = [klamm("schema", "register", f"saved-{name}", variant, *registry(), "-o", "json").stdout for variant in variants]
        equal(len(set(results)), 1, f"results for {name}: {results}")


@check("check and compare have exit codes for CI")
def exit_codes():
    good, bad = with_field("good.avsc", default=""), with_field("bad.avsc")
    klamm("schema", "register", "a/b %ü", FILES["avro"], *registry())
    klamm("schema", "check", good, "--subject", "a/b %ü", *registry())
    klamm("schema", "check", bad, "--subject", "new", *registry())
    klamm("schema", "compare", FILES["avro"], good, "--level", "full")
    klamm("schema", "compare", FILES["avro"], bad, "--level", "forward")
    for arguments in (["check", bad, "--subject", "a/b %ü", *registry()], ["register", "a/b %ü", bad, *registry()], ["compare", FILES["avro"], bad]):
        done = klamm("schema", *arguments, code=3)
        true("note" in done.stdout + done.stderr and "MISSING_DEFAULT" in done.stdout + done.stderr, done)
    true("line 3" in klamm("schema", "check", write("broken.proto", 'syntax = "proto3";\nmessage A {\n  int32 = 1;\n}\n'), code=3).stderr, "the line")
    klamm("schema", "check", write("default.avsc", json.dumps({**AVRO, "fields": [{"name": "a", "type": "int", "default": "x"}]})), code=3)
    true("a/b %ü" in klamm("schema", "list", *registry()).stdout, "the subject is listed")
    equal(json.loads(klamm("schema", "show", "a/b %ü", *registry()).stdout), AVRO, "the schema")


@check("export and import keep ids, versions, references, deletions and settings", limit=120)
def transfer():
    url = platform().urls["registry"]
    for context in ("", ":.staging:"):
        klamm("schema", "register", f"{context}zone", FILES["protobuf"], *registry())
        user = write("user.proto", 'syntax = "proto3";\nimport "order.proto";\nmessage User { Order last = 1; }\n')
        klamm("schema", "register", f"{context}area", user, "--reference", "order.proto=zone:1", *registry())
    for file in (FILES["avro"], with_field("next.avsc", default="")):
        klamm("schema", "register", "history", file, *registry())
    request("DELETE", f"{url}/subjects/history/versions/1", status=200)
    request("PUT", f"{url}/config/history", {"compatibility": "FULL"}, status=200)
    request("PUT", f"{url}/config/{urllib.parse.quote(':.staging:')}", {"compatibility": "NONE"}, status=200)
    request("PUT", f"{url}/mode/zone", {"mode": "READONLY"}, status=200)
    exported = klamm("schema", "export", *registry()).stdout
    true('"deleted":true' in exported.replace(" ", "") and ":.staging:area" in exported, exported)
    with Platform("registry") as other:
        target = ["--schema-registry", other.urls["registry"]]
        klamm("schema", "import", write("export.json", exported), *target)
        equal(json.loads(klamm("schema", "export", *target).stdout), json.loads(exported), "the second export")
        true("--force" in klamm("schema", "import", "export.json", *target, code=1).stderr, "a second import is refused")
        klamm("schema", "import", "export.json", "--force", *target)
        equal(json.loads(klamm("schema", "export", *target).stdout), json.loads(exported), "the export after a repeated import")


@check("verify finds each difference between two registries", limit=120)
def verify():
    def differences(code):
        done = klamm("-o", "json", "schema", "verify", "--original", old, "--schema-registry", new, code=code)
        return {(it["kind"], it["property"]) for it in json.JSONDecoder().raw_decode(done.stdout)[0]["differences"]}

    def register(url, subject, kind):
        request("POST", f"{url}/subjects/{subject}/versions", {"schema": json.dumps(kind)}, status=200)

    with Platform("registry") as first, Platform("registry") as second:
        old, new = first.urls["registry"], second.urls["registry"]
        for url in (old, new):
            register(url, "a%2Fb", "int")
            register(url, ":.test:c", "long")
        equal(differences(0), set(), "equal registries")
        for url, kind in [(old, "long"), (new, "double")]:
            register(url, "a%2Fb", kind)
        register(old, "missing", "int")
        found = differences(3)
        true({("version", "exists"), ("version", "schema"), ("id", "schema"), ("lookup", "id")} <= found, str(found))


if __name__ == "__main__":
    main("klamm schema", "")
