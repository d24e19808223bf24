"""confluent-kafka-python, driven by lines of JSON as services/registry_clients_suite.py describes.

It also carries the records of the other clients to and from the broker, because they have no Kafka client of their own.
"""

import json
import sys
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory

URL, BOOTSTRAP = sys.argv[1:]
HEADER = "__value_schema_id"
SECONDS_MAX = 60


def files():
    """What protoc makes of the suite's Protobuf schemas."""
    def field(name, number, kind, **more):
        return {"name": name, "number": number, "label": "LABEL_OPTIONAL", "type": f"TYPE_{kind}", **more}

    order = [field("id", 1, "INT32"), field("item", 2, "STRING"), field("customer", 3, "MESSAGE", type_name=".shop.Customer")]
    common = {"package": "shop", "syntax": "proto3"}
    return descriptor_pb2.FileDescriptorSet(file=[
        {"name": "shop/customer.proto", "message_type": [{"name": "Customer", "field": [field("name", 1, "STRING")]}], **common},
        {"name": "shop/order.proto", "dependency": ["shop/customer.proto"],
         "message_type": [{"name": name, "field": order} for name in ("Order", "Reorder")], **common},
    ])


POOL = descriptor_pool.DescriptorPool()
for file in files().file:
    POOL.Add(file)
REGISTRY = SchemaRegistryClient({"url": URL})
PRODUCER = Producer({"bootstrap.servers": BOOTSTRAP})
CONSUMER = Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": "clients", "enable.auto.commit": False, "fetch.wait.max.ms": 20})


def message_class(request):
    return message_factory.GetMessageClass(POOL.FindMessageTypeByName(request["name"]))


def write(request):
    REGISTRY.clear_caches()
    kind, record = request["format"], request["record"]
    options = {"schema.id.serializer": header_schema_id_serializer} if request["use_header"] else {}
    if kind == "PROTOBUF":
        serializer = ProtobufSerializer(message_class(request), REGISTRY, conf=options)
        record = json_format.ParseDict(record, message_class(request)())
    else:
        reference = request["reference"]
        REGISTRY.register_schema(reference["subject"], Schema(reference["schema"], kind))
        schema = Schema(request["schema"], kind, [SchemaReference(reference["name"], reference["subject"], 1)])
        serializer = AvroSerializer(REGISTRY, schema, conf=options) if kind == "AVRO" else JSONSerializer(schema, REGISTRY, conf=options)
    headers = {}
    value = serializer(record, SerializationContext(request["topic"], MessageField.VALUE, headers))
    return {"value": list(value), "header": list(headers[HEADER]) if headers else None}


def read(request):
    REGISTRY.clear_caches()
    headers = {HEADER: bytes(request["header"])} if request["header"] else {}
    arguments = bytes(request["value"]), SerializationContext(request["topic"], MessageField.VALUE, headers)
    if request["format"] == "AVRO":
        return {"record": AvroDeserializer(REGISTRY)(*arguments)}
    if request["format"] == "JSON":
        return {"record": JSONDeserializer(None, schema_registry_client=REGISTRY)(*arguments)}
    message = ProtobufDeserializer(message_class(request), schema_registry_client=REGISTRY)(*arguments)
    return {"record": json_format.MessageToDict(message)}


def produce(request):
    errors = []
    headers = {HEADER: bytes(request["header"])} if request["header"] else None
    PRODUCER.produce(request["topic"], bytes(request["value"]), partition=0, headers=headers, on_delivery=lambda error, _: errors.append(error))
    PRODUCER.flush(SECONDS_MAX)
    return {} if errors == [None] else {"error": f"the record was not delivered: {errors}"}


def consume(request):
    partitions = CONSUMER.list_topics(request["topic"], timeout=SECONDS_MAX).topics[request["topic"]].partitions
    CONSUMER.assign([TopicPartition(request["topic"], partition, OFFSET_BEGINNING) for partition in partitions])
    end = time.monotonic() + SECONDS_MAX
    while time.monotonic() < end:
        message = CONSUMER.poll(1)
        if message is not None and not message.error():
            header = dict(message.headers() or []).get(HEADER)
            return {"value": list(message.value()), "header": list(header) if header else None}
    return {"error": "the topic has no record"}


def descriptors(_):
    return {"descriptors": list(files().SerializeToString())}


OPERATIONS = {function.__name__: function for function in (write, read, produce, consume, descriptors)}

for line in sys.stdin:
    try:
        received = json.loads(line)
        response = OPERATIONS[received["operation"]](received)
    except Exception as failure:  # pylint: disable=broad-except
        response = {"error": f"{type(failure).__name__}: {failure}"}
    print(json.dumps(response), flush=True)
