use klamm_connect_api::{Access, Data, Field, Kind, Schema, Value};
use proptest::prelude::*;
use proptest::test_runner::{Config as Cases, RngSeed};
use serde_json::json;

use super::*;
use crate::testing::{config, http, record};

fn open(pairs: &[(&str, &str)]) -> Result<Search, ConfigError> {
    (config::CONFLUENT.open)(
        &config(&[&[("connection.url", "127.0.0.1:1")], pairs].concat()),
        &Access::default(),
    )
}

fn lines(document: &Document) -> Vec<serde_json::Value> {
    let lines = document.lines.strip_suffix(b"\n").unwrap().split(|byte| *byte == b'\n');
    lines.map(|line| serde_json::from_slice(line).unwrap()).collect()
}

proptest! {
    #![proptest_config(Cases { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Cases::default() })]

    #[test]
    fn any_key_and_text_make_two_lines(key in "(?s).{1,20}", text in "(?s).{0,20}") {
        let source = json!({"text": text});
        let value = Value::from(&*serde_json::to_string_pretty(&source).unwrap());
        let (document, _) = open(&[]).unwrap().encode(&record(7, Value::from(&*key), value)).unwrap();
        let action = json!({"index": {"_index": "t", "_id": key, "version": 7, "version_type": "external"}});
        prop_assert_eq!(lines(&document), [action, source]);
    }
}

#[test]
fn a_map_with_other_keys_than_strings_is_a_list_of_entries() {
    let map = Schema::new(Kind::Map(Schema::new(Kind::Int32), Schema::new(Kind::Boolean)));
    let mut record = record(0, "k".into(), Value::Null);
    let value = Value::Struct(vec![Value::Map(vec![(Value::Int32(1), Value::Boolean(true))])]);
    record.record.value = Data::new(Schema::new(Kind::Struct(vec![Field::new("m", map)])), value);
    let (document, _) = open(&[]).unwrap().encode(&record).unwrap();
    assert_eq!(lines(&document)[1], json!({"m": [{"key": 1, "value": true}]}));
}

#[test]
fn a_later_change_of_a_postponed_document_is_sent_again() {
    let mut search = open(&[("write.method", "upsert")]).unwrap();
    let documents =
        ["a", "b", "a", "c"].map(|key| search.encode(&record(0, key.into(), "{}".into())).unwrap().0);
    let item = |status: u16| match status {
        200 => json!({"update": {"status": 200}}),
        _ => json!({"update": {"status": status, "error": {"type": "mapper_parsing_exception"}}}),
    };
    let response = json!({"items": ([429, 200, 200, 400].map(item))}).to_string();
    let verdicts = search.response(&documents, http(200, &response)).unwrap();
    assert!(matches!(
        verdicts[..],
        [Verdict::Again(_), Verdict::Done, Verdict::Again(_), Verdict::Rejected(_)]
    ));
}

#[test]
fn only_an_error_of_the_document_skips_it() {
    let mut search = open(&[("behavior.on.malformed.documents", "warn")]).unwrap();
    let documents = [search.encode(&record(0, "a".into(), "{}".into())).unwrap().0];
    let item = |status: u16, kind| json!({"items": [{"index": {"status": status, "error": {"type": kind}}}]});
    let mut outcome =
        |status, body: serde_json::Value| search.response(&documents, http(status, &body.to_string()));

    assert!(matches!(
        outcome(200, item(400, "document_parsing_exception")).unwrap()[..],
        [Verdict::Skipped(_)]
    ));
    assert!(matches!(
        outcome(200, item(409, "version_conflict_engine_exception")).unwrap()[..],
        [Verdict::Outdated(_)]
    ));
    assert!(matches!(outcome(200, item(400, "index_closed_exception")), Err(Trouble::Fatal(_))));
    assert!(matches!(outcome(400, json!({})), Err(Trouble::Fatal(_))));
    assert!(matches!(outcome(413, json!({})), Err(Trouble::TooLarge(_))));
}

#[test]
fn tls_settings_need_https() {
    for pair in [("elastic.security.protocol", "SSL"), ("elastic.https.ssl.truststore.location", "/a")] {
        assert!(open(&[pair]).unwrap_err().message.contains("https://"));
    }
    assert_eq!(
        open(&[("connection.url", "a:1, https://b:2/")]).unwrap().urls,
        ["https://a:1", "https://b:2"]
    );
}

#[test]
fn a_null_becomes_its_default_only_if_the_converter_would_replace_it() {
    let field = Field::new("a", Schema::optional(Kind::String).with_default("x".into()));
    let mut record = record(0, "k".into(), Value::Null);
    record.record.value = Data::new(Schema::new(Kind::Struct(vec![field])), Value::Struct(vec![Value::Null]));
    for (setting, expected) in [("true", json!("x")), ("false", json!(null))] {
        let (document, _) =
            open(&[("value.converter.replace.null.with.default", setting)]).unwrap().encode(&record).unwrap();
        assert_eq!(lines(&document)[1], json!({"a": expected}));
    }
}
