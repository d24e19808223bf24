#!/usr/bin/env python3
"""A sink plugin for Klamm's Kafka Connect: stores records in the table `records` of a SQLite database.

    klamm.plugin.SqliteSink.type=sink
    klamm.plugin.SqliteSink.command=python3 sqlite_sink.py archive.db
    klamm.plugin.SqliteSink.tasks.max=1

A record may be delivered again after a failure. Its position in Kafka is the primary key, so it is still stored once. The
protocol is described in docs/use/connect-plugins.md.
"""

import json
import sqlite3
import sys
from typing import Any


def receive() -> dict[str, Any]:
    line = sys.stdin.buffer.readline()
    request: dict[str, Any] = json.loads(line) if line else sys.exit()
    return request


def send(**response: Any) -> None:
    print(json.dumps(response), flush=True)


def main() -> None:
    receive()
    database = sqlite3.connect(sys.argv[1])
    database.execute("""CREATE TABLE IF NOT EXISTS records (
        kafka_topic, kafka_partition, kafka_offset, value, PRIMARY KEY (kafka_topic, kafka_partition, kafka_offset))""")
    send(type="ready", version=1)

    while (request := receive())["type"] != "stop":
        if request["type"] == "put":
            rows = [(it["kafka_topic"], it["kafka_partition"], it["kafka_offset"], json.dumps(it["value"]))
                    for it in request["records"]]
            database.executemany("INSERT OR REPLACE INTO records VALUES (?, ?, ?, ?)", rows)
        elif request["type"] == "flush":
            database.commit()
        send(type="ok")
    send(type="ok")


if __name__ == "__main__":
    main()
