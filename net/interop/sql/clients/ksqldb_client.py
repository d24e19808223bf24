"""PyPI's ksqldb, unchanged. It prints what it has seen as JSON."""

import asyncio
import json
import sys

from ksqldb import KSQLdbClient

client = KSQLdbClient(sys.argv[1])
client.ksql("CREATE STREAM py2 (k STRING KEY, v INT) WITH (KAFKA_TOPIC='py2', VALUE_FORMAT='JSON', PARTITIONS=1);")
seen = {"acks": client.inserts_stream("py2", [{"k": "a", "v": 1}, {"k": "b", "v": 2}])}
seen["pulled"] = client.query_sync("SELECT * FROM py2;", timeout=60)[1:]
seen["service"] = [it["value"] for it in client.get_properties() if it["name"] == "ksql.service.id"]


async def push() -> list[object]:
    rows = client.query_async("SELECT v FROM py2 EMIT CHANGES;", {"auto.offset.reset": "earliest"}, timeout=60)
    header, first, second = await anext(rows), await anext(rows), await anext(rows)
    return [first, second, client.close_query(header["queryId"]), [row async for row in rows]]


seen["pushed"] = asyncio.run(push())
print(json.dumps(seen))
