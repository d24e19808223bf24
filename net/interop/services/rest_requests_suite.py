"""What the REST proxy makes of request bodies: unknown fields, coerced values, spacing, defaults and message indexes."""

import base64
import functools
import json
import uuid

from rest_client import Client, Proxy, b64, media, port_of
from support import Platform, klamm, request

from check import check, equal, main, true


@functools.cache
def platform():
    return Platform("registry", "rest")


def create(topic, partitions=1):
    """The proxy, and the path of a new topic in version 3."""
    rest = Client(port_of(platform().urls["rest"]))
    rest.ok("POST", f"{rest.cluster()}/topics", {"topic_name": topic, "partitions_count": str(partitions),
                                                 "configs": [{"name": "retention.ms", "value": 3_600_000}]})
    return rest, f"{rest.cluster()}/topics/{topic}"


def stored(topic, *more):
    return klamm("consume", topic, "-b", platform().bootstrap, "-s", "-e", *more).stdout.splitlines()


def read(rest, topic, kind, count):
    instance = rest.consumer(f"{topic}-{kind}", format=kind)
    rest.ok("POST", f"{instance}/assignments", {"partitions": [{"topic": topic, "partition": "0"}]})
    return [record["value"] for record in rest.read(instance, count)]


def register(subject, **body):
    return request("POST", f"{platform().urls['registry']}/subjects/{subject}/versions", body, status=200).json()["id"]


@check("an unknown field is refused by name, and writes nothing")
def unknown_fields():
    rest, path = create("typed")
    for field, target, body, kind in [("Value", "/topics/typed", {"records": [{"key": "a", "Value": 1}]}, media("json")),
                                      ("name", "/topics/typed/partitions/0", {"records": [{"name": "x"}]}, media("json")),
                                      ("partitions", f"{rest.cluster()}/topics", {"topic_name": "six", "partitions": 6}, ""),
                                      ("auto.offset", "/consumers/typed", {"auto.offset": "earliest"}, "")]:
        true(field in rest.fails(422, "POST", target, body, kind), f"{field} is named")
    for field, body in [("balance", {"value": {"balance": 5}}), ("records", {"records": [{"value": 1}]})]:
        error = json.loads(rest.send("POST", f"{path}/records", body)[1])
        true(error["error_code"] == 400 and field in error["message"], str(error))
    equal(stored("typed"), [], "the records")
    for target in ["/topics/six", f"{rest.cluster()}/topics/six"]:
        rest.fails(40403, "GET", target)


@check("the spacing of a JSON key does not choose its partition")
def spacing():
    def partitions(rest):
        keys = ['{"id":1}', '{"id": 1}', '{\r\n  "id" : 1\r\n}']
        body = '{"records":[' + ",".join(f'{{"key":{key},"value":0}}' for key in keys) + "]}"
        found = {it["partition"] for it in rest.ok("POST", "/topics/keyed", body.encode(), media("json"))["offsets"]}
        return found | {rest.ok("POST", f"{path}/records", f'{{"key":{{"type":"JSON","data":{key}}}}}'.encode())["partition_id"] for key in keys}

    rest, path = create("keyed", 8)
    equal(partitions(rest), {4}, "the partitions")
    with Proxy(platform().bootstrap, {"klamm.rest.produce.verbatim": "true", "response.http.headers.config": "set X-Frame-Options: DENY"}) as verbatim:
        true(len(partitions(verbatim)) > 1, "the option keeps the bytes")
        equal(request("GET", f"{verbatim.url}/topics").headers["X-Frame-Options"], "DENY", "the configured header")


@check("values are coerced, and defaults are written")
def values():
    rest, path = create("coerced")
    own = register("coerced-value", schema=json.dumps({"type": "record", "name": "R", "fields": [{"name": "n", "type": "int"}]}))
    rest.ok("POST", "/topics/coerced", {"value_schema_id": str(own), "records": [{"partition": "0", "value": {"n": 1.0, "extra": 2}}]}, media("avro"))
    equal(rest.ok("POST", f"{path}/records", {"value": {"schema_id": own, "data": {"n": 2}}})["value"]["schema_version"], 1, "the version")
    foreign = json.loads(rest.send("POST", f"{path}/records", {"value": {"schema_id": register("other", schema='"int"'), "data": 3}})[1])
    true("coerced-value" in foreign.get("message", ""), f"a schema of another subject: {foreign}")
    equal(read(rest, "coerced", "avro", 2), [{"n": 1}, {"n": 2}], "the records")

    create("union")
    rest.ok("POST", "/topics/union", {"value_schema": '["int","string"]', "records": [{"value": {"string": "a"}}]}, media("avro"))
    equal(read(rest, "union", "avro", 1), ["a"], "a union at the top")

    create("defaults")
    schema = {"type": "object", "properties": {"n": {"type": "integer"}, "unit": {"type": "string", "default": "kg"}}}
    rest.ok("POST", "/topics/defaults", {"value_schema": json.dumps(schema), "records": [{"value": {"n": 1}}]}, media("jsonschema"))
    equal(base64.b64decode(read(rest, "defaults", "binary", 1)[0])[5:], b'{"n":1,"unit":"kg"}', "the payload")


@check("a message beside a map keeps its type, also with a schema of format version 1")
def message_indexes():
    text = 'syntax = "proto3"; message Order { map<string, string> tags = 1; message Created { int32 a = 1; } message Cancelled { int32 b = 1; } }'
    rest, _ = create("orders")
    new = register("orders-value", schemaType="PROTOBUF", schema=text)
    key = {"keytype": "SCHEMA", "subject": "old", "version": 1, "magic": 1}
    value = {"subject": "old", "version": 1, "id": 100, "guid": str(uuid.UUID(int=1)), "schemaType": "PROTOBUF", "schema": text, "deleted": False}
    klamm("produce", "_schemas", "-b", platform().bootstrap, "--transactional-id", "old", "--key", json.dumps(key), text=json.dumps(value))

    records = [{"value": b64(bytes([0, 0, 0, 0, schema, 4, 0, 2, 8, 7]))} for schema in (new, 100)]
    rest.ok("POST", "/topics/orders", {"records": records}, media("binary"))
    equal(read(rest, "orders", "protobuf", 2), [{"b": 7}, {"a": 7}], "the REST proxy")
    equal(stored("orders", "--schema-registry", platform().urls["registry"]), ['{"b":7}', '{"a":7}'], "klamm consume")


if __name__ == "__main__":
    main("REST requests", "")
