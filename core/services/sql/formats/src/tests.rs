//! Properties of the codecs. The rules of each format have test files in the runner's `cases/formats`.

use bigdecimal::BigDecimal;
use klamm_schema::Value;
use klamm_sql_syntax::{SqlType, StructField};
use klamm_streams_core::{Codec as _, SerdeContext};
use proptest::prelude::*;
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};

use crate::{Format, FormatKind, Layout, MemoryRegistry, Printer, RowCodec, json, rest, scalar};

fn runner(cases: u32) -> TestRunner {
    let config = Config { cases, failure_persistence: None, ..Config::default() };
    TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::ChaCha))
}

fn codec(kind: FormatKind, columns: &[(&str, SqlType)]) -> RowCodec {
    let columns = columns.iter().map(|(name, ty)| StructField::new(*name, ty.clone())).collect();
    Layout::value(Format::new(kind), columns, None, None).unwrap().codec().unwrap()
}

fn read(codec: &RowCodec, json: &str) -> Result<Vec<Value>, String> {
    codec.deserialize(&SerdeContext::value("t", &()), json.as_bytes()).map_err(|error| error.to_string())
}

#[test]
fn rows_are_read_as_written_in_every_format() {
    let columns = [
        ("I", SqlType::Integer),
        ("L", SqlType::BigInt),
        ("F", SqlType::Double),
        ("S", SqlType::String),
        ("B", SqlType::Bytes),
        ("D", SqlType::Decimal { precision: 19, scale: 4 }),
        ("T", SqlType::Timestamp),
    ];
    let bytes = prop::collection::vec(any::<u8>(), 1..9);
    let rows = (any::<i32>(), any::<i64>(), prop::num::f64::NORMAL, "(?s).{1,20}", bytes, 0..60u32);
    for kind in &FormatKind::ALL[2..] {
        let (codec, registry) = (codec(*kind, &columns), MemoryRegistry::default());
        let cx = SerdeContext::value("t", &registry);
        let check = |(int, long, double, text, bytes, shift): (i32, i64, f64, String, Vec<u8>, u32)| {
            let row = vec![
                Value::Int32(int),
                Value::Int64(long),
                Value::Float64(double),
                text.as_str().into(),
                Value::Bytes(bytes.into()),
                Value::Decimal(Box::new(BigDecimal::new((long >> shift).into(), 4))),
                Value::Timestamp(int.into()),
            ];
            let mut out = Vec::new();
            codec.write(&cx, &row, &mut out).unwrap();
            prop_assert_eq!(codec.deserialize(&cx, &out).unwrap(), row, "{}", kind);
            // A truncated record may be valid, but must not cause a panic.
            drop(codec.deserialize(&cx, &out[..shift as usize % out.len()]));
            Ok(())
        };
        runner(40).run(&rows, check).unwrap();
    }
}

#[test]
fn the_scanner_accepts_what_serde_json_accepts() {
    let tokens = [
        "{",
        "}",
        "[",
        "]",
        ",",
        ":",
        "\"a\"",
        "\"",
        "\\",
        "\\n",
        "\\u00e9",
        "é",
        "0",
        "12",
        "-",
        ".",
        "e",
        " ",
        "null",
        "true",
        "\n",
        "{\"a\":",
        "\"12345678\\\"9\"",
    ];
    let texts = prop::collection::vec(prop::sample::select(tokens.to_vec()), 0..6).prop_map(|it| it.concat());
    let codec = codec(FormatKind::Json, &[("A", SqlType::String)]);
    let check = |text: String| {
        let is_valid = serde_json::from_str::<serde::de::IgnoredAny>(&text).is_ok();
        prop_assert_eq!(json::is_valid(&text), is_valid, "{}", text);
        prop_assert!(read(&codec, &format!("{{\"a\":{text}}}")).is_ok() || !is_valid, "{}", text);
        Ok(())
    };
    runner(5000).run(&texts, check).unwrap();
}

#[test]
fn decimals_have_the_text_of_the_library() {
    let check = |(unscaled, shift, scale): (i64, u32, i64)| {
        let decimal = BigDecimal::new((unscaled >> shift).into(), scale);
        let text = scalar::text(&Value::Decimal(Box::new(decimal.clone()))).unwrap();
        prop_assert_eq!(text.as_str().unwrap(), decimal.to_plain_string());
        let read = scalar::decimal(text.as_str().unwrap()).unwrap();
        prop_assert_eq!(read.into_bigint_and_scale(), decimal.into_bigint_and_scale());
        Ok(())
    };
    runner(500).run(&(any::<i64>(), 0..64u32, 0..25i64), check).unwrap();
}

#[test]
fn unused_columns_are_null_but_still_checked() {
    let columns = [("A", SqlType::String), ("B", SqlType::Integer), ("C", SqlType::Integer)];
    let codec = codec(FormatKind::Json, &columns).only(&[false, false, true]);
    assert_eq!(
        read(&codec, r#"{"a":"x","b":1,"c":2}"#).unwrap(),
        [Value::Null, Value::Null, Value::Int32(2)]
    );
    assert_eq!(read(&codec, r#"{"b":[],"c":2}"#).unwrap_err(), "field B: cannot read an array as INTEGER");
}

#[test]
fn deep_nesting_and_huge_exponents_are_errors() {
    let codec = codec(
        FormatKind::Json,
        &[("S", SqlType::String), ("D", SqlType::Decimal { precision: 4, scale: 2 })],
    );
    for name in ["s", "other"] {
        let error = read(&codec, &format!("{{\"{name}\":{}", "[".repeat(100_000))).unwrap_err();
        assert!(error.contains("nested more than 100"), "{error}");
    }
    assert!(read(&codec, r#"{"d":1e2000000000}"#).unwrap_err().contains("too large"));
    assert!(read(&codec, r#"{"d":1e-2000000000}"#).unwrap_err().contains("without rounding"));
}

#[test]
fn a_layout_has_a_stable_stored_form() {
    let layout = Layout::key(
        Format::new(FormatKind::Avro),
        vec![StructField::new("K", SqlType::String)],
        "PAGE_VIEWS",
    );
    let stored = serde_json::to_value(layout.as_ref().unwrap()).unwrap();
    let format =
        serde_json::json!({"kind": "AVRO", "full_name": "io.confluent.ksql.avro_schemas.PageViewsKey"});
    assert_eq!((&stored["side"], &stored["format"]), (&"key".into(), &format));
    assert_eq!(serde_json::from_value::<Layout>(stored).ok(), layout.ok());
    for kind in FormatKind::ALL {
        assert_eq!(serde_json::to_value(kind).unwrap(), kind.name());
    }
}

#[test]
fn the_rest_api_has_times_as_text() {
    let columns = [("T", SqlType::array(SqlType::Timestamp)), ("D", SqlType::Date), ("B", SqlType::Bytes)];
    let row = read(
        &codec(FormatKind::Json, &columns).with_text_times(),
        r#"{"t":["1970-01-02",1],"d":"1971","b":"/w=="}"#,
    );
    let mut out = Vec::new();
    rest::write_row(columns.iter().map(|(_, ty)| ty), &row.unwrap(), &mut out);
    let expected = r#"[["1970-01-02T00:00:00.000","1970-01-01T00:00:00.001"],"1971-01-01","/w=="]"#;
    assert_eq!(String::from_utf8(out).unwrap(), expected);
}

#[test]
fn print_names_the_formats_whenever_they_change() {
    let mut printer = Printer::default();
    let mut print = |key: Option<&[u8]>, value: &[u8]| {
        printer.format((2, 1), [key, Some(value)], &[None, None]).join("\n")
    };
    let record = |rest: &str| format!("rowtime: 1970/01/01 00:00:00.001 Z, key: {rest}, partition: 2");
    let formats = "Key format: unknown, no data processed\nValue format: JSON or KAFKA_STRING";
    assert_eq!(print(None, b"{}"), format!("{formats}\n{}", record("<null>, value: {}")));
    assert_eq!(print(None, b"[1]"), record("<null>, value: [1]"));
    let formats = "Key format: HOPPING(KAFKA_STRING) or TUMBLING(KAFKA_STRING)\nValue format: KAFKA_STRING";
    assert_eq!(
        print(Some(b"k\0\0\0\0\0\0\0\x09"), b"a,b"),
        format!("{formats}\n{}", record("[k@9/-], value: a,b"))
    );
    assert_eq!(
        print(None, b"\x1b[m"),
        format!("Value format: unknown\n{}", record("<null>, value: \\x1B[m"))
    );
}
