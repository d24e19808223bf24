#!/usr/bin/env python3
"""A source plugin for Klamm's Kafka Connect: one record for each row that is appended to a table of a SQLite database.

The worker's configuration chooses the database, so the REST API cannot point the plugin at another file:

    klamm.plugin.SqliteSource.type=source
    klamm.plugin.SqliteSource.command=python3 sqlite_source.py shop.db
    klamm.plugin.SqliteSource.tasks.max=1
    klamm.plugin.SqliteSource.exactly.once=true

A connector has the keys `table` and `topic`. The protocol is described in docs/use/connect-plugins.md.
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
    start = receive()
    table, topic = start["config"]["table"], start["config"]["topic"]
    partition = {"table": table}
    last = next((it["offset"]["rowid"] for it in start["offsets"] if it["partition"] == partition), 0)
    database = sqlite3.connect(sys.argv[1])
    quoted = '"' + table.replace('"', '""') + '"'
    send(type="ready", version=1)

    while (request := receive())["type"] != "stop":
        if request["type"] != "poll":
            send(type="ok")
            continue
        rows = database.execute(f"SELECT rowid, * FROM {quoted} WHERE rowid > ? ORDER BY rowid LIMIT 500", [last])
        columns = [column[0] for column in rows.description[1:]]
        records = []
        for last, *values in rows:
            value = dict(zip(columns, values, strict=True))
            records.append({"topic": topic, "value": value, "source_partition": partition, "source_offset": {"rowid": last}})
        send(type="records", records=records)
    send(type="ok")


if __name__ == "__main__":
    main()
