use klamm_connect_api::Value;
use proptest::prelude::*;

use super::{Codec, defaults};
use crate::debezium::{BinaryMode, DecimalMode, Fraction, Temporal};
use crate::testing::cases;

fn codecs() -> Vec<Codec> {
    vec![
        Codec::Int16,
        Codec::Numeric(DecimalMode::Precise, None),
        Codec::Numeric(DecimalMode::String, Some(-2)),
        Codec::Money(DecimalMode::Precise, 2, 2),
        Codec::Bytea(BinaryMode::Hex),
        Codec::Bits,
        Codec::Date(Temporal::IsoDate),
        Codec::Time(Temporal::IsoTime),
        Codec::Timestamp(Temporal::NanoTimestamp),
        Codec::TimeTz,
        Codec::TimestampTz(Fraction::Digits(6)),
        Codec::IntervalMicros,
        Codec::IntervalText,
        Codec::Point,
        Codec::Geometry,
        Codec::HstoreJson,
        Codec::Vector(Box::new(Codec::Float32)),
        Codec::Array(Box::new(Codec::Text)),
    ]
}

#[test]
fn texts_of_the_server_are_converted() {
    let cases = [
        (
            Codec::TimestampTz(Fraction::Digits(3)),
            "0044-03-15 01:00:00.5+02:30 BC",
            "-0043-03-14T22:30:00.500Z",
        ),
        (Codec::TimeTz, "01:00:00.25+03", "22:00:00.25Z"),
        (Codec::IntervalText, "1 year -2 mons +3 days -04:05:00.7", "P1Y-2M3DT-4H-5M-0.7S"),
        (Codec::IntervalText, "00:00:10", "P0Y0M0DT0H0M10S"),
        (Codec::Money(DecimalMode::String, 2, 2), "-1.234,50 €", "-1234.50"),
        (Codec::Money(DecimalMode::String, 0, 2), "￥100", "100.00"),
        (Codec::HstoreJson, r#""a\""=>"NULL", "b"=>NULL"#, r#"{"a\"":"NULL","b":null}"#),
    ];
    for (codec, text, expected) in cases {
        assert_eq!(codec.decode(text), Ok(expected.into()));
    }
    let ewkb = Codec::Geometry.decode("0101000020E6100000000000000000F03F0000000000000040").unwrap();
    assert!(matches!(&ewkb, Value::Struct(fields) if fields[1] == Value::Int32(4326)));
}

#[test]
fn a_value_that_does_not_fit_is_an_error() {
    let cases = [
        (Codec::Timestamp(Temporal::NanoTimestamp), "2300-01-01 00:00:00"),
        (Codec::Timestamp(Temporal::MicroTimestamp), "294276-12-31 23:59:59"),
        (Codec::IntervalMicros, "178000000 years"),
        (Codec::Numeric(DecimalMode::Precise, Some(2)), "NaN"),
        (Codec::Money(DecimalMode::Precise, 2, 1), "$0.25"),
        (Codec::Array(Box::new(Codec::Int32)), "{{1,2},{3,4}}"),
    ];
    for (codec, text) in cases {
        assert!(codec.decode(text).is_err(), "{text}");
    }
    assert!(codecs().iter().all(|codec| !codec.zero().is_null()));
}

#[test]
fn only_constants_and_calls_are_defaults() {
    let default = |expression| defaults::of_builtin("int4", &Codec::Int32, expression);
    assert_eq!(default("'-1'::integer"), Some(Value::Int32(-1)));
    assert_eq!(default("nextval('t_id_seq'::regclass)"), Some(Value::Int32(0)));
    assert_eq!((default("(1 + 2)"), default("NULL::integer")), (None, None));
    assert_eq!(defaults::constant("'it''s'::text").as_deref(), Some("it's"));
}

proptest! {
    #![proptest_config(cases(128))]

    #[test]
    fn any_text_ends_without_a_panic(
        parts in prop::collection::vec(prop::sample::select(vec![
            "0", "12", "999999999999999999", "-", "+", ":", ".", " ", " BC", " years", "{", "}", "[", "]", "(", ")", ",", "\"",
            "\\", "\\x", "=>", "ü", "2024-02-29", "294276-12-31 ",
        ]), 0..7),
    ) {
        codecs().iter().for_each(|codec| drop(codec.decode(&parts.concat())));
    }

    #[test]
    fn the_elements_of_an_array_survive_quoting(
        elements in prop::collection::vec(prop::option::of(prop::collection::vec(
            prop::sample::select(vec!["\"", "\\", ",", "{", "}", "NULL", "ü"]), 0..4).prop_map(|parts| parts.concat())), 0..4),
    ) {
        let quote = |text: &String| format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""));
        let texts: Vec<String> = elements.iter().map(|it| it.as_ref().map_or("NULL".into(), quote)).collect();
        let expected = elements.iter().map(|it| it.as_deref().map_or(Value::Null, Value::from)).collect();
        let decoded = Codec::Array(Box::new(Codec::Text)).decode(&format!("{{{}}}", texts.join(",")));
        prop_assert_eq!(decoded, Ok(Value::Array(expected)));
    }
}
