"""PyPI's ksql, unchanged. It prints what it has seen as JSON."""

import collections.abc
import json
import sys

# Its dependency hyper needs these names, which Python 3.10 has removed.
for moved in ("Iterable", "Mapping", "MutableMapping", "MutableSet"):
    setattr(collections, moved, getattr(collections.abc, moved))

from ksql import KSQLAPI, utils
from ksql.errors import KSQLError

client = KSQLAPI(sys.argv[1], timeout=60)
client.ksql("CREATE STREAM py1 (k STRING, v INT) WITH (KAFKA_TOPIC='py1', VALUE_FORMAT='JSON', PARTITIONS=1)")
seen = {"acks": client.inserts_stream("py1", [{"k": "a", "v": 1}, {"k": "b", "v": 2}])}
earliest = {"ksql.streams.auto.offset.reset": "earliest"}
seen["pushed"] = list(client.query("SELECT * FROM py1 EMIT CHANGES LIMIT 2", stream_properties=earliest, return_objects=True))
seen["pulled"] = list(client.query("SELECT * FROM py1", return_objects=True))
chunks = client.query("SELECT v FROM py1 EMIT CHANGES LIMIT 2", stream_properties=earliest, use_http2=True)
seen["streamed"] = [json.loads(chunk) for chunk in chunks if chunk][1:]
client.create_stream_as("py1_copy", ["k", "v"], "py1", kafka_topic="py1-copy")
try:
    client.ksql("DESCRIBE nothing")
except KSQLError as error:
    seen["error"] = error.error_code
seen["streams"] = utils.get_all_streams(client, "py1")
seen["writers"] = len(client.ksql("DESCRIBE py1_copy")[0]["sourceDescription"]["writeQueries"])
print(json.dumps(seen))
