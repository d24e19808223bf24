"""The configurations that are compared. The records of a group are divided among its cases."""

import dataclasses
import json
from typing import Any

PACKAGE = "org.apache.kafka.connect."
JSON = PACKAGE + "json.JsonConverter"
KEEP_NULL = {"replace.null.with.default": "false"}


@dataclasses.dataclass
class Case:
    """A sink's configuration, and the kind of its records."""

    config: dict[str, str]
    has_envelope: bool = True
    share_of_structs: float = 0.95
    damage: float = 0.0
    #: Whether the generated key and value change places.
    is_for_key: bool = False


def converters(has_envelope: bool, **options: str) -> dict[str, str]:
    """JSON keys and values. Null reaches the transforms, and a decimal keeps its scale, unless the options say otherwise."""
    config = {"topics": "any", "header.converter": PACKAGE + "storage.SimpleHeaderConverter"}
    for part in ("key", "value"):
        own = {"schemas.enable": str(has_envelope).lower(), "decimal.format": "NUMERIC", **KEEP_NULL, **options}
        config |= {f"{part}.converter": JSON} | {f"{part}.converter.{key}": value for key, value in own.items()}
    return config


def transform(name: str, *variants: dict[str, str], has_parts: bool = True, **kind: Any) -> list[Case]:
    """Each variant with and without schemas. If the class has two forms, they take turns."""
    cases = []
    for number, variant in enumerate(variants):
        for has_envelope in (True, False):
            is_for_key = has_parts and (number + has_envelope) % 3 == 0
            suffix = ("$Key" if is_for_key else "$Value") if has_parts else ""
            own = {"transforms": "t", "transforms.t.type": f"{PACKAGE}transforms.{name}{suffix}"}
            own |= {key if key.startswith("predicates") else f"transforms.t.{key}": value for key, value in variant.items()}
            cases.append(Case(converters(has_envelope) | own, has_envelope, is_for_key=is_for_key, **kind))
    return cases


def debezium(name: str, *variants: dict[str, str]) -> list[Case]:
    """Each variant of one of Debezium's transforms."""
    own = {"transforms": "t", "transforms.t.type": f"io.debezium.transforms.{name}"}
    return [Case(converters(True) | own | {f"transforms.t.{key}": value for key, value in variant.items()}) for variant in variants]


def predicate(name: str, negate: bool = False, /, **keys: str) -> dict[str, str]:
    """The keys that make a transform conditional."""
    own = {"predicates": "p", "predicates.p.type": f"{PACKAGE}transforms.predicates.{name}", "predicate": "p", "negate": str(negate).lower()}
    return own | {f"predicates.p.{key}": value for key, value in keys.items()}


def json_converter() -> list[Case]:
    """Every option, with damaged records."""
    schema = {"type": "struct", "fields": [{"field": "id", "type": "int32"}, {"field": "text", "type": "string", "default": "none"}]}
    options = [{}, {"decimal.format": "BASE64"}, {"replace.null.with.default": "true"},
               {"decimal.format": "BASE64", "replace.null.with.default": "true"}]
    cases = [Case(converters(True, **own), True, 0.7, 0.02) for own in options]
    fixed = converters(False) | {"value.converter.schemas.enable": "true", "value.converter.schema.content": json.dumps(schema)}
    return [*cases, Case(converters(False), False, 0.7, 0.02), Case(fixed, False, 0.9, 0.02), Case(converters(True), False)]


CASTS = ["int8", "int16", "int32", "int64", "float32", "float64", "boolean", "string"]
ISO = "yyyy-MM-dd'T'HH:mm:ss.SSSXXX"
EVERY_LETTER = "G yyyy yy YYYY M MM MMM MMMM LLL w W D d F E EEEE u a H k K h mm ss S SSSS z zzzz Z XX 'o''clock'"

MODE, PLACEMENT, EXPAND = "delete.tombstone.handling.mode", "table.fields.additional.placement", {"table.expand.json.payload": "true"}
METADATA = "op,table,ts_ms,source.ts_ms,snapshot,pos:POSITION,total_order,absent"
SHARDS = {"topic.regex": r"(.*)\.\w+\.[oO]rder.*", "topic.replacement": "$1.all"}

#: The groups whose records are change events.
DEBEZIUM_GROUPS = {
    "ExtractNewRecordState": debezium(
        "ExtractNewRecordState", {}, {"route.by.field": "text"}, {MODE: "rewrite", **KEEP_NULL, "route.by.field": "text"},
        *({MODE: mode, "add.fields": METADATA, "add.headers": METADATA, "add.headers.prefix": ""}
          for mode in ["drop", "tombstone", "delete-to-tombstone", "rewrite", "rewrite-with-tombstone"]),
        {"drop.fields.header.name": "unchanged", "drop.fields.from.key": "true", MODE: "rewrite"},
        {"drop.fields.header.name": "unchanged", "drop.fields.keep.schema.compatible": "false"}),
    "EventRouter": debezium(
        "outbox.EventRouter", {}, EXPAND, {"table.op.invalid.behavior": "fatal", "route.tombstone.on.empty.payload": "true"},
        {**EXPAND, "table.json.payload.null.behavior": "optional_bytes", "table.json.payload.empty.array.behavior": "optional_string"},
        {PLACEMENT: "type:header:eventType,shard:partition,absent:header", "table.field.additional.missing": "ignore",
         "table.field.event.timestamp": "at", "route.topic.regex": "(o.*)", "route.topic.replacement": "$1.events"},
        {**EXPAND, PLACEMENT: "type:envelope,at:envelope:time", "route.by.field": "context", "table.field.event.key": "shard"},
        {PLACEMENT: "type:envelope", "route.by.field": "context", "table.field.event.schema.version": "shard", "table.field.event.id": "at"}),
    "ByLogicalTableRouter": debezium(
        "ByLogicalTableRouter", SHARDS, {**SHARDS, "key.enforce.uniqueness": "false", "schema.name.adjustment.mode": "avro"},
        {**SHARDS, "key.field.name": "shard", "key.field.regex": r".*_(\d)", "key.field.replacement": "$1", "schema.name.adjustment.mode": "avro_unicode"})
    + debezium("ToLogicalTopicRouter", SHARDS),
}

GROUPS = {
    "JsonConverter": json_converter(),
    "Cast": transform("Cast", *({"spec": f"num:{to},flag:{to},when:{to},absent:{to}"} for to in CASTS),
                      *({"spec": f"text:{to}", **KEEP_NULL} for to in CASTS), {"spec": "raw:string,id:string"}, {"spec": "list:string"})
    + transform("Cast", {"spec": "int32"}, {"spec": "float64"}, {"spec": "string"}, share_of_structs=0.05),
    "DropHeaders": transform("DropHeaders", {"headers": "trace"}, {"headers": "kind,other,absent"}, has_parts=False),
    "ExtractField": transform("ExtractField", {"field": "num"}, {"field": "text", **KEEP_NULL}, {"field": "a.b"},
                              *({"field": path, "field.syntax.version": "V2"} for path in ["a.b", "a.b.c", "`a.b`", "a.`c`"])),
    "Filter": transform("Filter", {}, predicate("RecordIsTombstone"), predicate("HasHeaderKey", True, name="trace"),
                        *(predicate("TopicNameMatches", pattern=pattern) for pattern in [r"(?i)\Qorders\E.*", r"^(?!__)[\w&&[^0-9]]+$"]),
                        has_parts=False),
    "Flatten": transform("Flatten", {"delimiter": "_"}, {"delimiter": "::"}, {"delimiter": "/"}) + transform("Flatten", {})[:1],
    "HeaderFrom": transform("HeaderFrom", {"fields": "id,num,text", "headers": "a,b,a", "operation": "move"},
                            {"fields": "when,a,raw", "headers": "a,b,c", "operation": "copy"},
                            {"fields": "text,list,text", "headers": "a,b,c", "operation": "move", **KEEP_NULL}),
    "HoistField": transform("HoistField", {"field": "line"}, {"field": "a b"}, share_of_structs=0.4),
    "InsertField": transform("InsertField", {"topic.field": "t!", "partition.field": "p", "offset.field": "o?", "timestamp.field": "at!"},
                             {"static.field": "source", "static.value": "shop", "timestamp.field": "at", **KEEP_NULL}, {"topic.field": "day"}),
    "InsertHeader": transform("InsertHeader", *({"header": "new", "value.literal": text} for text in ["text", "1.50", "[1, 2]", "2024-01-02"]),
                              has_parts=False),
    "MaskField": transform("MaskField", {"fields": "id,num,text,flag,when,list,table,absent"}, {"fields": "text,raw", **KEEP_NULL},
                           {"fields": "id,num,text", "replacement": "300.5"}, {"fields": "text,a.b", "replacement": "***"}),
    "RegexRouter": transform("RegexRouter", *({"regex": regex, "replacement": replacement} for regex, replacement in [
        (r"([^.]+)\.([^.]+)\.(?<table>.+)", r"${table}_$1$10\$"), (".*", "all-$0"), ("(.*?)(s)?", "[$1|$2]"), (r"(?i)\p{Alpha}++-(\d{2,})$", "$1")]),
        has_parts=False),
    "ReplaceField": transform("ReplaceField", {"exclude": "num,a", "renames": "id:key,text:id"}, {"include": "id,text,a", "exclude": "a", **KEEP_NULL},
                              {"renames": "when:at,absent:other"}) + transform("ReplaceField", {"renames": "flag:day"})[:1],
    "SetSchemaMetadata": transform("SetSchemaMetadata", {"schema.name": "example.Order"}, {"schema.version": "7", **KEEP_NULL})[:3],
    "TimestampConverter": transform(
        "TimestampConverter", *({"field": "when", "target.type": to} for to in ["Date", "Time", "Timestamp"]),
        {"field": "when", "target.type": "string", "format": EVERY_LETTER},
        {"field": "when", "target.type": "string", "format": ISO, "unix.precision": "microseconds", **KEEP_NULL},
        *({"field": "when", "target.type": "unix", "unix.precision": unit} for unit in ["seconds", "nanoseconds"]),
        *({"field": "day", "target.type": "unix", "format": pattern} for pattern in [ISO, "yyyyMMdd", "yyyy-DDD", "EEE, d MMM yyyy h:mm a z"]))
    + transform("TimestampConverter", {"target.type": "string", "format": "yyyy-MM-dd"}, share_of_structs=0.05),
    "TimestampRouter": transform("TimestampRouter", {}, {"topic.format": "${timestamp}.${topic}$1", "timestamp.format": "YYYY-ww-HH"},
                                 has_parts=False),
    "ValueToKey": transform("ValueToKey", {"fields": "id"}, {"fields": "text,num,id", **KEEP_NULL}, {"fields": "when,text,id,flag,num"},
                            has_parts=False),
    **DEBEZIUM_GROUPS,
}
