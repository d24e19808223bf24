"""Change events in Debezium's format, as JSON with schemas, for the tests and the benchmark of the JDBC sink."""

import base64
import json
from typing import Any, Mapping, Optional

Schema = dict[str, Any]


def typed(kind: str, name: str = "", **parameters: str) -> Schema:
    """An optional schema. `name` follows io.debezium."""
    return {"type": kind, "optional": True, **({"name": f"io.debezium.{name}"} if name else {}),
            **({"parameters": parameters} if parameters else {})}


def struct(name: str, fields: Mapping[str, Schema]) -> Schema:
    """An optional struct."""
    return {"type": "struct", "optional": True, "name": name, "fields": [{**schema, "field": field} for field, schema in fields.items()]}


def unscaled(number: int) -> str:
    """The bytes of a decimal number."""
    return base64.b64encode(number.to_bytes(number.bit_length() // 8 + 1, "big", signed=True)).decode()


ID = {"id": {"type": "int64", "optional": False}}
DECIMAL = {"type": "bytes", "optional": True, "name": "org.apache.kafka.connect.data.Decimal", "version": 1,
           "parameters": {"scale": "2", "connect.decimal.precision": "10"}}
#: The types for which Debezium's sink creates the same columns. Each has a value, and its text on PostgreSQL and on MariaDB.
COMMON: dict[str, tuple[Schema, Any, str, str]] = {
    "flag": (typed("boolean"), True, "t", "1"),
    "small": (typed("int16"), -32768, "-32768", "-32768"),
    "whole": (typed("int32"), 2147483647, "2147483647", "2147483647"),
    "single": (typed("float"), 1.5, "1.5", "1.5"),
    "twice": (typed("double"), 0.1, "0.1", "0.1"),
    "words": (typed("string"), "it's \"ä\"; 😀", "it's \"ä\"; 😀", "it's \"ä\"; 😀"),
    "raw": (typed("bytes"), "YWI=", "\\x6162", "ab"),
    "price": (DECIMAL, unscaled(-12345), "-123.45", "-123.45"),
    "born": (typed("int32", "time.Date"), -1, "1969-12-31", "1969-12-31"),
    "alarm": (typed("int64", "time.MicroTime"), 3_600_000_001, "01:00:00.000001", "01:00:00.000001"),
    "wall": (typed("int64", "time.MicroTimestamp"), 86_400_000_001, "1970-01-02 00:00:00.000001", "1970-01-02 00:00:00.000001"),
    "seen": (typed("string", "time.ZonedTimestamp"), "2024-02-29T10:00:00.5Z", "2024-02-29 10:00:00.5+00", "2024-02-29 10:00:00.500000"),
    "document": (typed("string", "data.Json"), '{"a": 1}', '{"a": 1}', '{"a": 1}'),
    "token": (typed("string", "data.Uuid"), *["a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"] * 3),
    "mood": (typed("string", "data.Enum", allowed="sad,ok"), "ok", "ok", "ok"),
    "tags": ({**typed("array"), "items": typed("string")}, ["a b", None], '{"a b",NULL}', '["a b",null]'),
}


class Events:
    """Lines KEY, tab, VALUE for a table with the key `id`."""

    def __init__(self, columns: Mapping[str, Schema]) -> None:
        row = struct("t.Value", {**ID, **columns})
        parts = {"before": row, "after": row, "source": struct("t.Source", {"table": typed("string")}), "op": typed("string")}
        self.key = json.dumps({**struct("t.Key", ID), "optional": False}, separators=(",", ":"))
        self.value = json.dumps({**struct("t.Envelope", parts), "optional": False}, separators=(",", ":"))

    def line(self, operation: str, key: int, row: Optional[Mapping[str, Any]] = None) -> str:
        """A delete is followed by its tombstone, whose value is the word null."""
        payload = {"before": {"id": key} if operation == "d" else None, "after": row and {"id": key, **row},
                   "source": {"table": "origin"}, "op": operation}
        start = f'{{"schema":{self.key},"payload":{{"id":{key}}}}}\t'
        return f'{start}{{"schema":{self.value},"payload":{json.dumps(payload)}}}\n' + (f"{start}null\n" if operation == "d" else "")
