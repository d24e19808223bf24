"""A librdkafka client for the runbook test.

    load.py SETTINGS_JSON produce       writes unique numbers to `orders`, and prints PARTITION OFFSET VALUE for each acknowledgement
    load.py SETTINGS_JSON transaction   leaves a transaction open in partition 3, and prints its first offset
"""

import json
import os
import select
import sys

from confluent_kafka import KafkaException, Producer

TOPIC, PARTITIONS = "orders", 4
#: The producer stops after so many records, even if its parent never closes standard input.
RECORDS_MAX = 200_000
WAITING_MAX = 2_000


def delivered(error, message):
    """Only acknowledged records are reported; a failed one may or may not be in the log."""
    if error is None:
        print(message.partition(), message.offset(), message.value().decode(), flush=True)


def produce(settings):
    """About 80 records a second, until standard input is closed."""
    settings = {**settings, "acks": "all", "enable.idempotence": True, "message.timeout.ms": 20_000, "reconnect.backoff.max.ms": 500,
                "topic.metadata.refresh.interval.ms": 2_000}
    producer = Producer(settings)
    for first in range(0, RECORDS_MAX, PARTITIONS):
        try:
            for partition in range(PARTITIONS if len(producer) < WAITING_MAX else 0):
                producer.produce(TOPIC, f"{os.getpid()}-{first + partition}".encode(), partition=partition, on_delivery=delivered)
            producer.poll(0)
        except (KafkaException, SystemError):
            # An idempotent producer can fail for good after a truncation, and an application then creates a new one.
            producer = Producer(settings)
        if select.select([sys.stdin], [], [], 0.05)[0]:
            return


def transaction(settings):
    """The transaction outlasts the test."""
    producer = Producer({**settings, "transactional.id": "hanging", "transaction.timeout.ms": 900_000})
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce(TOPIC, b"never-committed", partition=3, on_delivery=lambda _, message: print(message.offset(), flush=True))
    producer.flush(60)


if __name__ == "__main__":
    {"produce": produce, "transaction": transaction}[sys.argv[2]]({**json.loads(sys.argv[1]), "log_level": 0})
    os._exit(0)
