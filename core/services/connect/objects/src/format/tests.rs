//! `net/interop/connectors/s3_suite.py` reads all formats with pyarrow, DuckDB and fastavro.

use bytes::Bytes;
use klamm_connect_api::{Data, Field, Header, Kind, Schema, SinkRecord, Value};
use klamm_wire::compression::{Codec, decompress};
use parquet::file::reader::{FileReader as _, SerializedFileReader};

use crate::config::Dialect::{self, Aiven, Confluent};
use crate::testing::{Bench, record};

fn only_object(dialect: Dialect, changes: &str, records: impl IntoIterator<Item = SinkRecord>) -> Bytes {
    let mut bench = Bench::new(dialect, changes);
    let mut objects = bench.write(records);
    assert_eq!((objects.len(), bench.rejections()), (1, Vec::new()));
    objects.pop_first().unwrap().1
}

fn rows(parquet: Bytes) -> Vec<String> {
    SerializedFileReader::new(parquet)
        .unwrap()
        .get_row_iter(None)
        .unwrap()
        .map(|row| row.unwrap().to_string())
        .collect()
}

fn structure<const N: usize>(fields: [(&str, Schema); N]) -> Kind {
    Kind::Struct(fields.map(|(name, schema)| Field::new(name, schema)).into())
}

fn text(text: &str) -> Data {
    Data::new(Schema::optional(Kind::String), text.into())
}

/// A record with all parts, and a tombstone.
fn complete_and_empty() -> [SinkRecord; 2] {
    let mut first = record(0, 1, text("v\n"));
    (first.record.key, first.record.timestamp) = (text("k"), Some(1_500));
    first.record.headers.push(Header { name: "h".into(), data: text("x") });
    [first, record(0, 2, Data::default())]
}

#[test]
fn envelopes_have_the_fields_of_the_original() {
    let write = |changes: &str| {
        let changes = format!("format.output.fields=key,value,offset,timestamp,headers|{changes}");
        only_object(Aiven, &changes, complete_and_empty())
    };
    assert_eq!(write(""), "aw==,dgo=,1,1500,aA==:eA==;\n,,2,1735602302000,");
    let lines = [
        r#"{"key":"k","value":"v\n","offset":1,"timestamp":"1970-01-01T00:00:01.500Z","headers":[{"key":"h","value":"x"}]}"#,
        r#"{"key":null,"value":null,"offset":2,"timestamp":"2024-12-30T23:45:02Z","headers":[]}"#,
    ];
    assert_eq!(write("format.output.type=json"), format!("[\n{}\n]", lines.join(",\n")));
    for codec in [Codec::Gzip, Codec::Snappy, Codec::Zstd] {
        let compressed = write(&format!("format.output.type=jsonl|file.compression.type={}", codec.name()));
        assert_eq!(decompress(codec, &compressed, 1_000).unwrap(), lines.join("\n"));
    }
    assert_eq!(
        write("format.output.type=jsonl|format.output.fields=value|format.output.envelope=false"),
        "\"v\\n\"\nnull"
    );
    assert_eq!(
        rows(write("format.output.type=parquet")),
        [
            "{key: \"k\", value: \"v\n\", offset: 1, timestamp: 1500, headers: {\"h\" -> \"x\"}}",
            "{key: null, value: null, offset: 2, timestamp: 1735602302000, headers: {}}"
        ]
    );
}

#[test]
fn bytes_are_followed_by_their_separator() {
    let records = || [record(0, 0, text("a")), record(0, 1, Data::schemaless(Value::Bytes("\0".into())))];
    let write = |changes: &str| {
        Bench::new(Confluent, &format!("format.class=ByteArrayFormat|{changes}")).write(records())
    };
    assert_eq!(write("").into_values().collect::<Vec<_>>(), ["a\n", "\0\n"]);
    assert_eq!(write("format.bytearray.separator=\\u0021 \\t").into_values().next().unwrap(), "a! \t");
}

#[test]
fn an_avro_block_has_a_count_a_size_and_the_records() {
    let value = Data::new(Schema::new(Kind::Bytes), Value::Bytes("abc".into()));
    let file = only_object(
        Confluent,
        "format.class=AvroFormat",
        [0, 1].map(|offset| record(0, offset, value.clone())),
    );
    let (header, marker) =
        (b"Obj\x01\x04\x16avro.schema\x0e\"bytes\"\x14avro.codec\x08null\0", &file[file.len() - 16..]);
    assert_eq!(file, [header, marker, b"\x04\x10\x06abc\x06abc", marker].concat());
}

#[test]
fn parquet_keeps_nulls_and_empty_lists_at_each_level() {
    let numbers = Schema::optional(Kind::Array(Schema::optional(Kind::Int32)));
    let item = Schema::optional(structure([("n", numbers), ("b", Schema::new(Kind::Boolean))]));
    let schema = Schema::new(structure([("a.\"é", Schema::optional(Kind::Array(item)))]));
    let item = |numbers: Value| Value::Struct(vec![numbers, Value::Boolean(true)]);
    let list = Value::Array;
    let values = [
        Value::Null,
        list(vec![]),
        list(vec![
            Value::Null,
            item(Value::Null),
            item(list(vec![])),
            item(list(vec![Value::Int32(1), Value::Null])),
        ]),
        list(vec![item(list(vec![Value::Int32(2)]))]),
    ];
    let records = (0..)
        .zip(values)
        .map(|(offset, it)| record(0, offset, Data::new(schema.clone(), Value::Struct(vec![it]))));
    let expected = [
        "null",
        "[]",
        "[null, {n: null, b: true}, {n: [], b: true}, {n: [1, null], b: true}]",
        "[{n: [2], b: true}]",
    ];
    assert_eq!(
        rows(only_object(Confluent, "format.class=ParquetFormat", records)),
        expected.map(|value| format!("{{a.\"é: {value}}}"))
    );
}

#[test]
fn a_decimal_that_does_not_fit_is_rejected_with_its_field() {
    let schema =
        Schema::new(structure([("price", Schema::new(Kind::Decimal { precision: Some(4), scale: 2 }))]));
    let values = ["-99.99", "100", "0.001", "1e999999999", "1.5"]
        .map(|it| Value::Decimal(Box::new(it.parse().unwrap())));
    let records = (0..)
        .zip(values)
        .map(|(offset, it)| record(0, offset, Data::new(schema.clone(), Value::Struct(vec![it]))));
    let mut bench = Bench::new(Confluent, "format.class=ParquetFormat");
    let mut objects = bench.write(records.chain([record(0, 5, Data::schemaless("x".into()))]));
    let parquet = objects.remove("topics/t/partition=0/t+0+0000000000.snappy.parquet").unwrap();
    assert_eq!(rows(parquet), ["{price: -99.99}", "{price: 1.50}"]);
    let rejections = bench.rejections();
    assert_eq!(rejections.iter().map(|(offset, _)| *offset).collect::<Vec<_>>(), [1, 2, 3, 5]);
    assert!(rejections[..3].iter().all(|(_, text)| text.contains("price") && text.contains("DECIMAL(4, 2)")));
}

#[test]
fn a_new_schema_starts_a_new_object_unless_the_record_is_converted() {
    let old = Data::new(
        Schema::new(structure([("a", Schema::new(Kind::Int32))])),
        Value::Struct(vec![Value::Int32(1)]),
    );
    let schema =
        Schema::new(structure([("a", Schema::new(Kind::Int32)), ("b", Schema::optional(Kind::Int8))]));
    let new = Data::new(schema, Value::Struct(vec![Value::Int32(2), Value::Int8(3)]));
    let write = |compatibility: &str| {
        let records = (0..).zip([&old, &new, &old]).map(|(offset, value)| record(0, offset, value.clone()));
        let changes = format!("format.class=ParquetFormat|schema.compatibility={compatibility}");
        Bench::new(Confluent, &changes)
            .write(records)
            .into_values()
            .map(|it| rows(it).concat())
            .collect::<Vec<_>>()
    };
    assert_eq!(write("NONE"), ["{a: 1}", "{a: 2, b: 3}", "{a: 1}"]);
    assert_eq!(write("BACKWARD"), ["{a: 1}", "{a: 2, b: 3}{a: 1, b: null}"]);
    assert_eq!(write("FORWARD"), ["{a: 1}{a: 2}{a: 1}"]);

    let with_skipped = [record(0, 0, old), record(0, 0, new.clone()), record(0, 1, new)];
    let objects = Bench::new(Confluent, "format.class=ParquetFormat").write(with_skipped);
    assert_eq!(objects.into_values().flat_map(rows).collect::<Vec<_>>(), ["{a: 1}", "{a: 2, b: 3}"]);
}
