"""A bank whose only storage is a topic of events. Usage: bank.py open|crash|transfer|balances"""

import collections
import os
import pathlib
import sys
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

TOPIC = "account-events"
VALUE = SerializationContext(TOPIC, MessageField.VALUE)
CLUSTER = {"bootstrap.servers": os.environ["KLAMM_BOOTSTRAP_SERVER"]}
REGISTRY = SchemaRegistryClient({"url": os.environ["KLAMM_SCHEMA_REGISTRY"]})
#: The events begin at a full hour, about two hours ago.
START_MS = (int(time.time()) // 3600 - 2) * 3_600_000


def schema(version: int) -> str:
    return pathlib.Path(__file__).with_name(f"event-v{version}.avsc").read_text(encoding="utf-8")


class Bank:
    def __init__(self, version: int) -> None:
        # The registry refuses a new schema that cannot read the stored events.
        self.serialize = AvroSerializer(REGISTRY, schema(version))
        self.producer = Producer({**CLUSTER, "transactional.id": "bank"})
        # This aborts what a crashed predecessor has left open.
        self.producer.init_transactions()

    def book(self, account: str, amount: int, minute: int) -> None:
        event = {"amount": amount, "booked_at": START_MS + minute * 60_000, "channel": "app"}
        self.producer.produce(TOPIC, key=account, value=self.serialize(event, VALUE))

    def open(self, account: str, amount: int) -> None:
        self.producer.begin_transaction()
        self.book(account, amount, minute=0)
        self.producer.commit_transaction()

    def transfer(self, source: str, target: str, amount: int, minute: int, crash: bool = False) -> None:
        self.producer.begin_transaction()
        self.book(source, -amount, minute)
        if crash:
            self.producer.flush()
            os._exit(1)
        self.book(target, amount, minute)
        self.producer.commit_transaction()
        print(f"{amount} from {source} to {target}")


def balances() -> dict[str, int]:
    """Replays all committed events."""
    deserialize = AvroDeserializer(REGISTRY, schema(2))
    consumer = Consumer({**CLUSTER, "group.id": "balances", "isolation.level": "read_committed",
                         "enable.auto.commit": False, "enable.partition.eof": True})
    consumer.assign([TopicPartition(TOPIC, 0, OFFSET_BEGINNING)])
    totals: collections.Counter[str] = collections.Counter()
    while not (error := (record := consumer.poll()).error()):
        totals[record.key().decode()] += deserialize(record.value(), VALUE)["amount"]
    consumer.close()
    if error.code() != KafkaError._PARTITION_EOF:
        raise KafkaException(error)
    return totals


match sys.argv[1:]:
    case ["open"]:
        bank = Bank(version=1)
        for name in "ABC":
            bank.open(name, 500)
        bank.transfer("A", "B", 100, minute=1)
    case ["crash"]:
        Bank(version=1).transfer("B", "C", 50, minute=21, crash=True)
    case ["transfer"]:
        bank = Bank(version=2)
        bank.transfer("B", "C", 240, minute=22)
        bank.transfer("B", "A", 150, minute=23)
        bank.transfer("B", "A", 150, minute=24)
    case ["balances"]:
        for name, balance in sorted(balances().items()):
            print(name, balance)
    case _:
        sys.exit(__doc__)
