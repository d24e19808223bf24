"""Seeded tables with the extreme values of each column type, and seeded changes of them."""

import dataclasses
import random
from typing import Sequence

import mysql_types
import postgres_types
from postgres_types import literal

COLUMNS_PER_TABLE = 16
#: With `STORAGE EXTERNAL`, this many elements are in TOAST storage, even if each has one byte.
LARGE = 2_200


@dataclasses.dataclass(frozen=True)
class Type:
    """A column type, with values as SQL expressions."""

    name: str
    values: Sequence[str]
    is_large: bool = False


def of_postgres() -> list[Type]:
    """All but `varbit`, whose events lack the length."""
    # An event has an interval as microseconds, a time with a zone in UTC, and a number without trailing zeros.
    exact = {"interval": ("3 days 04:05:06.5", "-00:00:01"), "timetz": ("12:34:56.5+00", "00:00:00+00"), "numeric": ("12.34", "-1200")}
    scalars = [(name, *exact.get(name, values)) for name, *values in postgres_types.TYPES if not name.startswith("varbit")]
    types = [Type(name, [literal(value) for value in values]) for name, *values in [*scalars, *postgres_types.EDGES]]
    for name, one, other in scalars:
        if name in postgres_types.ARRAYS:
            large = f"array_fill({literal(one)}::{name}, ARRAY[{LARGE}])"
            types.append(Type(f"{name}[]", [large, f"ARRAY[{literal(one)}, {literal(other)}]::{name}[]", "'{}'"], is_large=True))
    text = f"repeat('123', {LARGE})"
    long = {name: f"{text}::{name}" for name in ("text", "bytea", "xml", "numeric")}
    long |= {"jsonb": f"jsonb_build_array({text})", "hstore": f"hstore('k', {text})"}
    return types + [Type(name, [value], is_large=True) for name, value in long.items()]


def of_mysql() -> list[Type]:
    """Also text in character sets other than Unicode."""
    texts = {"gbk": "名前", "gb18030": "名😀", "big5": "名前", "sjis": "なまえ", "ujis": "なまえ", "euckr": "이름", "cp1251": "имя",
             "koi8r": "имя", "latin2": "jméno ř", "latin5": "ağır", "greek": "όνομα", "hebrew": "שם", "tis620": "ชื่อ"}
    # JSON text cannot say that a value was a date or a decimal.
    types = [Type(name, values) for name, *values in mysql_types.TYPES if "JSON_ARRAY" not in values[0]]
    return types + [Type(f"VARCHAR(20) CHARACTER SET {name}", [literal(text)]) for name, text in texts.items()]


class Table:
    """The statements for one table, whose key is `id`."""

    def __init__(self, name: str, types: Sequence[Type], rng: random.Random) -> None:
        self.name, self.rng = name, rng
        self.columns = {f"c{index}": kind for index, kind in enumerate(types)}
        self.ids: list[int] = []
        self.last_id = 0

    def create(self) -> str:
        """Creates it without rows."""
        columns = ", ".join(f"{name} {kind.name}" for name, kind in self.columns.items())
        storage = (f"ALTER TABLE {self.name} ALTER {name} SET STORAGE EXTERNAL;" for name, kind in self.columns.items() if kind.is_large)
        return f"CREATE TABLE {self.name} (id integer PRIMARY KEY, n integer, {columns});" + "".join(storage)

    def new_id(self) -> int:
        """The key of another row."""
        self.last_id += 1
        self.ids.append(self.last_id)
        return self.last_id

    def fill(self) -> str:
        """Inserts each value of each column, and nulls."""
        rows = ([[*kind.values, "NULL"][min(at, len(kind.values))] for kind in self.columns.values()] for at in range(4))
        names = ", ".join(self.columns)
        return "".join(f"INSERT INTO {self.name} (id, n, {names}) VALUES ({self.new_id()}, 0, {', '.join(row)});" for row in rows)

    def change(self, moves_keys: bool) -> str:
        """Inserts rows, changes and deletes some of those, adds a column, and updates all rows without touching their values."""
        kept = len(self.ids) + 4
        sql = self.fill() + self.fill()
        for _ in range(8):
            name, kind = self.rng.choice(list(self.columns.items()))
            sql += f"UPDATE {self.name} SET {name} = {self.rng.choice([*kind.values, 'NULL'])} WHERE id = {self.rng.choice(self.ids[kept:])};"
        deleted, moved = self.rng.sample(self.ids[kept:], 2)
        sql += f"DELETE FROM {self.name} WHERE id = {deleted};"
        sql += f"UPDATE {self.name} SET id = {self.new_id()} WHERE id = {moved};" if moves_keys else ""
        return sql + f"ALTER TABLE {self.name} ADD added integer; UPDATE {self.name} SET n = 1, added = id;"


def tables(types: Sequence[Type], seed: str) -> list[Table]:
    """Each type is in one of them."""
    rng = random.Random(seed)
    shuffled = rng.sample(list(types), len(types))
    return [Table(f"t{at}", shuffled[at:at + COLUMNS_PER_TABLE], rng) for at in range(0, len(types), COLUMNS_PER_TABLE)]
