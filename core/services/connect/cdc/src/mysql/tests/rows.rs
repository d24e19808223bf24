//! Values in the binlog and in snapshots.

use klamm_connect_api::Value;
use mysql_common::binlog::decimal::Decimal;
use mysql_common::constants::ColumnType;
use proptest::prelude::*;

use crate::mysql::catalog::Catalog;
use crate::mysql::cells::{self, Layout};
use crate::mysql::ddl::Context;
use crate::mysql::values::Codec;

fn codec(kind: &str) -> Codec {
    let (mut catalog, context) = (Catalog::new(false, "utf8mb4".into()), Context::default());
    catalog.apply(catalog.parse(&format!("CREATE TABLE t (c {kind})"), &context).unwrap(), &context);
    Codec::new(&catalog.table(&catalog.id("", "t")).unwrap().columns[0], super::setup(&[]).modes)
}

fn of_text(codec: &Codec, text: &str) -> Result<Value, String> {
    codec.convert(cells::Cell::of_text(&codec.column, text.as_bytes()))
}

#[test]
fn the_binlog_and_a_query_give_the_same_value() {
    let cases: [(&str, &[u8], &str, Value); 8] = [
        ("TIME(2)", &[0x7f, 0xff, 0xfe, 0xf6], "-00:00:01.10", Value::Int64(-1_100_000)),
        ("TINYINT", &[0x80], "-128", Value::Int8(-128)),
        ("MEDIUMINT", &[0, 0, 0x80], "-8388608", Value::Int32(-8_388_608)),
        ("DATE", &[0, 0, 0], "0000-00-00", Value::Null),
        ("TIMESTAMP(1)", &[0, 0, 0, 1, 50], "1970-01-01 00:00:01.5", "1970-01-01T00:00:01.5Z".into()),
        ("SET('a','b','c')", &[5], "a,c", "a,c".into()),
        ("TEXT CHARSET latin1", &[0x80, 0xe9], "€é", "€é".into()),
        ("BINARY(2)", &[1], "\x01\0", Value::Bytes(vec![1, 0].into())),
    ];
    for (kind, bytes, text, expected) in cases {
        let codec = codec(kind);
        assert_eq!(
            [codec.convert(codec.cell_of_binlog(bytes)), of_text(&codec, text)],
            [Ok(expected.clone()), Ok(expected)],
            "{kind}"
        );
    }
}

#[test]
fn current_timestamp_is_the_epoch_and_no_default_of_an_optional_timestamp() {
    let default = |kind| codec(kind).describe().schema.unwrap().default_value().cloned();
    assert_eq!(default("TIMESTAMP NOT NULL DEFAULT NOW()"), Some("1970-01-01T00:00:00Z".into()));
    assert_eq!(default("TIMESTAMP NULL DEFAULT NOW()"), None);
    assert_eq!(default("DATETIME NULL DEFAULT NOW()"), Some(Value::Int64(0)));
}

#[test]
fn a_value_that_does_not_fit_is_an_error() {
    for (kind, text) in [("BIGINT UNSIGNED", "9223372036854775808"), ("BOOL", "2"), ("DATE", "2023-02-30")] {
        assert!(of_text(&codec(kind), text).is_err(), "{kind}");
    }
}

proptest! {
    #![proptest_config(crate::testing::cases(200))]

    #[test]
    fn decimals_agree_with_mysql_common(text in "-?[1-9][0-9]{0,25}(\\.[0-9]{1,20})?") {
        let mut bytes = Vec::new();
        text.parse::<Decimal>().unwrap().write_bin(&mut bytes).unwrap();
        let scale = text.split_once('.').map_or(0, |(_, fraction)| fraction.len());
        let precision = text.bytes().filter(u8::is_ascii_digit).count();
        prop_assert_eq!(cells::decimal(&bytes, precision, scale), Some(text));
    }

    #[test]
    fn any_bytes_end_in_a_value_or_an_error(
        (kind, code, metadata) in prop::sample::select(vec![
            ("TIME(5)", 19, vec![5]), ("DATETIME(6)", 18, vec![6]), ("DATE", 10, vec![]), ("DECIMAL(20,9)", 246, vec![20, 9]),
            ("ENUM('a')", 254, vec![247, 1]), ("SET('a')", 254, vec![248, 8]), ("JSON", 245, vec![1]), ("POINT", 255, vec![1]),
        ]),
        bytes in prop::collection::vec(prop_oneof![0..16_u8, any::<u8>()], 40),
    ) {
        let (codec, mut rest) = (codec(kind), &bytes[..]);
        let layout = Layout::of(&codec.column, ColumnType::try_from(code).unwrap(), &metadata).unwrap();
        let result = layout.take(&mut rest).map(|cell| codec.convert(codec.cell_of_binlog(cell)));
        prop_assert!(!matches!(result, Some(Err(reason)) if !reason.starts_with("is ")));
    }
}
