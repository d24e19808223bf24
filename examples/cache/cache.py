"""Builds a cache of the products from the compacted topic, without asking the database, and prints it."""

import json
import os
from typing import Any

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, TopicPartition

consumer = Consumer({"bootstrap.servers": os.environ["KLAMM_BOOTSTRAP_SERVER"], "group.id": "cache",
                     "enable.auto.commit": False, "enable.partition.eof": True})
consumer.assign([TopicPartition("shop.public.products", 0, OFFSET_BEGINNING)])

cache: dict[int, dict[str, Any]] = {}
# A service would start to answer at the end of the partition, and keep polling.
while not (error := (record := consumer.poll()).error()):
    key = json.loads(record.key())["id"]
    if record.value() is None:
        cache.pop(key, None)
    else:
        cache[key] = json.loads(record.value())
consumer.close()
if error.code() != KafkaError._PARTITION_EOF:
    raise KafkaException(error)

for _, product in sorted(cache.items()):
    print(product["id"], product["name"], product["cents"], sep="|")
