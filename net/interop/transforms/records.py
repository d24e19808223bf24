"""Random Kafka records for the JSON converter. Fields have the same names in all of them, so that transforms can refer to them."""

import base64
import json
import random
from typing import Any, Optional

Json = Any
DATA = "org.apache.kafka.connect.data."
INTEGERS = {"int8": 8, "int16": 16, "int32": 32, "int64": 64}
TOPICS = ["orders", "shop.public.orders", "shop.inventory.Order_Items", "db-1.events", "__internal", "ORDERS-2024", "a"]
WORDS = ["", "plain", "two words", 'a "quote" and a \\', "tab\t\n\x01\x7f", "größe 名前 \U0001f600", "true", "TRUE", "12", "-7", "+3", "300",
         "70000", "9999999999", "1.5", " 2.50 ", "1e3", "1.0f", "NaN", "-Infinity", ".5", "0x", "null"]
HEADERS = [*WORDS, "007", "1.10", "1e40", "1e400", "123456789012345678901234567890", "-0.0", "12:30", "1,2", "2024-02-30", "1970-01-01",
           "23:59:59.999Z", "2024-05-06T07:08:09.010Z", "2024-05-06T07:08:09Z", "[]", "{}", "[1, 300, 2.5]", '["a", "b \\" c"]', "[1,null]",
           '[1,"a",null]', "[[1],[2]]", "[1,]", "[1", "[a]", '{"a":1,"b":70000}', '{"a": {"b": true}}', '{"a":"x","b":1}', '{1:"x"}', "{a:1}",
           '["2024-01-02", "2024-01-03"]', '{"a":"x, y: z"}', " ", " 5", "false ", "7f3a9c1e-0000-4000-8000-000000000000", "10.0.0.1", None]
#: The types that each field may have.
FIELDS = {
    "id": list(INTEGERS), "num": [*INTEGERS, "float", "double", "Decimal"], "text": ["string"], "flag": ["boolean"],
    "when": ["int64", "int64", "Timestamp", "Timestamp", "Date", "Time", "int32"], "day": ["day"], "raw": ["bytes", "Decimal"],
    "list": ["array"], "table": ["array"] * 4 + ["map"], "a": ["struct"], "a.b": ["string", "int32"],
}
#: These names have the same order in Java's HashMap, which matters where a map becomes text.
NESTED = {"a": ["int32", "double", "Timestamp"], "b": ["struct", "string"], "c": ["string", "boolean", "Decimal"]}


class Records:
    """A seeded source of records with a few dozen schemas."""

    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.structs = [self.schema("struct", 0) for _ in range(60)]
        self.others = [self.schema(kind, 1) for kind in [*INTEGERS, "float", "double", "string", "day", "boolean", "bytes", "array", "map"] * 2]
        self.logical = [self.schema(kind, 1) for kind in ["Decimal", "Date", "Time", "Timestamp"] * 2]

    def record(self, offset: int, has_envelope: bool, share_of_structs: float, damage: float) -> dict[str, Json]:
        """A record whose value is a struct or an object with the given probability. `damage` is that of a wrong value in a field."""
        choice = self.random.choice
        schema = choice(self.structs if self.chance(share_of_structs) else self.others + self.logical)
        headers = [{"name": choice(["trace", "kind", "other"]), "value": choice(HEADERS)} for _ in range(choice([0, 0, 1, 3]))]
        return {"topic": choice(TOPICS), "partition": self.random.randrange(4), "offset": offset,
                "timestamp": None if self.chance(0.03) else abs(self.millis()), "key": self.text(choice(self.others[:7]), has_envelope, 0),
                "value": self.text(schema, has_envelope, damage), "headers": headers}

    def text(self, schema: Json, has_envelope: bool, damage: float) -> Optional[str]:
        """A key or a value."""
        if self.chance(0.02):
            return None
        payload = self.value(schema, damage)
        envelope = {"schema": None if self.chance(0.02) else schema, "payload": payload}
        text = json.dumps(envelope if has_envelope else payload, ensure_ascii=self.chance(0.2), separators=(",", ":"))
        return text[:self.random.randrange(len(text))] if text[0] == "{" and self.chance(damage) else text

    def schema(self, kind: str, depth: int) -> Json:
        """A schema as an envelope has it. A `day` is a string with a date."""
        choice = self.random.choice
        schema: Json = {"type": {"Decimal": "bytes", "Date": "int32", "Time": "int32", "Timestamp": "int64", "day": "string"}.get(kind, kind)}
        if kind == "struct":
            fields = FIELDS if depth == 0 else {**NESTED, "b": ["string"]} if depth > 1 else NESTED
            chosen = [name for name in fields if self.chance(0.93 if name in ("id", "num", "text", "a") else 0.6)]
            schema["fields"] = [{**self.schema(choice(fields[name]), depth + 1), "field": name} for name in chosen]
        elif kind == "array":
            schema["items"] = self.schema(choice(["int16", "string", "double", "Date"]), depth + 1)
        elif kind == "map":
            schema.update(keys={"type": choice(["string", "int32"]), "optional": False}, values=self.schema(choice(["int64", "string"]), 2))
        schema["optional"] = self.chance(0.4)
        if kind[0].isupper():
            schema.update(name=DATA + kind, version=1)
        elif kind == "day" or self.chance(0.3):
            schema.update(name="example." + kind, version=2, doc="Some text.", parameters={"unit": "none"})
        if kind == "Decimal":
            schema["parameters"] = {"scale": choice("0029"), **({"connect.decimal.precision": "30"} if self.chance(0.5) else {})}
        if kind not in ("struct", "map") and self.chance(0.2):
            schema["default"] = self.value({**schema, "optional": False}, 0)
        return schema

    def value(self, schema: Json, damage: float) -> Json:
        """A payload."""
        kind, choice, randrange = schema["type"], self.random.choice, self.random.randrange
        name = schema.get("name", "").removeprefix(DATA)
        if kind != "array" and self.chance(damage):
            return choice([None, True, "text", "AA==", 2.75, -3e10, 1 << 40, 86_400_001, {}])
        if (schema["optional"] or "default" in schema) and self.chance(0.15):
            return None
        if kind == "struct":
            return {field["field"]: self.value(field, damage) for field in schema["fields"] if not self.chance(damage)}
        if kind == "array":
            return [self.value(schema["items"], damage) for _ in range(randrange(3))]
        if kind == "map":
            pairs = [[at, self.value(schema["values"], damage)] for at in range(randrange(3))]
            return {"abc"[at]: value for at, value in pairs} if schema["keys"]["type"] == "string" else pairs
        if name == "Decimal" and self.chance(0.1):
            return round(self.random.uniform(-100, 100), 2)
        if kind == "bytes":
            return base64.b64encode(self.random.randbytes(choice([1, 2, 5, 12]))).decode()
        if name in ("Date", "Time", "Timestamp"):
            return {"Date": self.millis() // 86_400_000, "Time": randrange(86_400_000), "Timestamp": self.millis()}[name]
        return self.date_text() if name == "example.day" else self.scalar(kind)

    def scalar(self, kind: str) -> Json:
        """A value of a type without a logical meaning."""
        choice = self.random.choice
        if kind in INTEGERS:
            half = 1 << (INTEGERS[kind] - 1)
            return choice([0, self.random.randrange(-100, 100), self.random.randrange(-half, half), self.millis() % half, half - 1, -half])
        if kind in ("float", "double"):
            return choice([0.0, 0.5, 100.0, round(self.random.uniform(-999, 999), 2), self.random.uniform(-1, 1) * 10.0 ** self.random.randint(-9, 20)])
        return self.chance(0.5) if kind == "boolean" else choice(WORDS)

    def millis(self) -> int:
        """Mostly recent; also around New Year, before 1970, and in the Julian calendar."""
        randrange = self.random.randrange
        new_year = round((randrange(60) * 365.25 + self.random.uniform(-8, 8)) * 86_400_000)
        return self.random.choice([randrange(2 * 10**12), randrange(2 * 10**12), new_year, randrange(-7 * 10**13, 10**13)])

    def date_text(self) -> str:
        """Mostly a date in ISO 8601, whose fields may be out of range."""
        randrange, choice = self.random.randrange, self.random.choice
        date = f"{choice([randrange(1960, 2040), randrange(1, 1700)]):04}-{randrange(14):02}-{randrange(33):02}"
        time = f"T{randrange(26):02}:{randrange(61):02}:{randrange(60):02}.{randrange(choice([1000, 1000000])):03}"
        zone = choice(["Z", "Z", "+02:00", "-11:30", "+0100", " UTC", "+25:00"])
        words = f"{choice(['Mon', 'friday'])}, {randrange(32)} {choice(['Jan', 'MAY', 'September'])} 2021 {randrange(13)}:05 {choice(['am', 'PM'])} "
        return choice([date + time + zone] * 5 + [date, date.replace("-", ""), words + choice(["GMT", "GMT+1:30", "-0800", "UTC"]), "soon"])

    def chance(self, probability: float) -> bool:
        """True with that probability."""
        return self.random.random() < probability
