"""Random change events in Debezium's envelope, of ordinary tables and of an outbox table."""

import json
from typing import Optional

from records import WORDS, Json, Records

TABLES = ["shop.public.orders", "shop.public.orders_2", "1-db.inventory.Order_Items"]
MICROS = {"type": "int64", "optional": True, "name": "io.debezium.time.MicroTimestamp", "version": 1}


def field(name: str, kind: str, optional: bool = True, /, **more: Json) -> Json:
    """A field of a struct."""
    return {"field": name, "type": kind, "optional": optional, **more}


def struct(name: str, fields: list[Json], optional: bool = False) -> Json:
    """A named struct."""
    return {"type": "struct", "name": name, "optional": optional, "fields": fields}


SOURCE = struct("io.debezium.connector.mysql.Source", [
    field("connector", "string", False), field("ts_ms", "int64", False), field("snapshot", "string", default="false", name="io.debezium.data.Enum"),
    field("table", "string"), field("pos", "int64", False)])
TRANSACTION = struct("event.block", [field("id", "string", False), field("total_order", "int64", False)], True)
OUTBOX = [field("id", "string", False, name="io.debezium.data.Uuid"), field("aggregatetype", "string"), field("aggregateid", "string"),
          field("payload", "string", name="io.debezium.data.Json"), field("type", "string", default="Created"), field("shard", "int32"),
          {"field": "at", **MICROS}, field("context", "string", False)]


class Events(Records):
    """A seeded source of the records of a Debezium connector."""

    def __init__(self, seed: int, is_outbox: bool) -> None:
        super().__init__(seed)
        self.is_outbox = is_outbox

    def record(self, offset: int, has_envelope: bool, share_of_structs: float, damage: float) -> dict[str, Json]:
        """Mostly a change event; also a tombstone, or a record of another kind."""
        record = super().record(offset, has_envelope, share_of_structs, damage)
        record["headers"] = [{"name": "unchanged", "value": '["text","id","num"]'}] if self.chance(0.5) else []
        if self.chance(0.05):
            return record
        # One outbox table, because Debezium would reuse the name of an envelope schema for another.
        number = 0 if self.is_outbox else self.random.randrange(len(TABLES))
        topic, key = TABLES[number], struct(TABLES[number] + ".Key", [field("id", "int32", False), field("text", "string")])
        row = struct(topic + ".Value", OUTBOX if self.is_outbox else self.structs[number]["fields"], True)
        value = None if self.chance(0.1) else self.event(topic, row)
        return record | {"topic": topic, "key": None if self.chance(0.1) else json.dumps({"schema": key, "payload": self.value(key, 0)}), "value": value}

    def event(self, topic: str, row: Json) -> str:
        """An envelope with its schema."""
        parts = {"before": row, "after": row, "source": SOURCE, "transaction": TRANSACTION}
        schema = struct(topic + ".Envelope", [*({**part, "field": name} for name, part in parts.items()), field("op", "string", False), field("ts_ms", "int64")])
        op = self.random.choice("cccrudt")
        payload = {"before": self.row(row) if op in "ud" else None, "after": self.row(row) if op in "cru" else None, "op": op,
                   "source": self.value(SOURCE, 0), "transaction": self.value(TRANSACTION, 0), "ts_ms": abs(self.millis())}
        return json.dumps({"schema": schema, "payload": payload})

    def row(self, schema: Json) -> Json:
        """A row that is not null."""
        row = self.value({**schema, "optional": False}, 0)
        if self.is_outbox:
            row |= {"aggregatetype": self.random.choice(["order", "Customer"] * 20 + [None]), "payload": self.payload(), "context": "shop",
                    "shard": self.random.choice([None, 0, 3]), "at": self.random.choice([None, abs(self.millis()) * 1000])}
        return row

    def payload(self) -> Optional[str]:
        """Mostly a JSON object."""
        if self.chance(0.15):
            return self.random.choice([None, "", " ", "[1]", "{", ' {"a":1}', "text", '{"a":123456789012345678901}'])
        return json.dumps(self.document(0))

    def document(self, depth: int) -> Json:
        """An object. The objects of one array are equal, because Debezium merges different ones in the order of their hash codes."""
        choice = self.random.choice
        scalars = [None, True, 7, 1 << 40, 2.5, choice(WORDS), [], [None], [1, None, 2], [1, 1 << 40], ["a", 1], [[1], [2]], [[]], {}]
        nested = [self.document(depth + 1), [self.document(depth + 1)] * 2] if depth < 2 else []
        return {name: choice(scalars + nested * 3) for name in self.random.sample(["a", "b", "total", "x y"], self.random.randrange(4))}
