//! Every spelling of a schema finds the stored one.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::topic::append_schema;
use super::*;

/// One choice for each way in which two spellings can differ.
struct Spelling(u64);

impl Spelling {
    fn pick<T>(&mut self, first: T, second: T) -> T {
        self.0 = self.0.rotate_right(1);
        if self.0 & 1 == 0 { first } else { second }
    }

    fn order(&mut self, first: &str, separator: &str, second: &str) -> String {
        self.pick([first, second], [second, first]).join(separator)
    }

    fn avro(mut self, scale: u8) -> Value {
        let name = self.pick(r#""name":"shop.Order""#, r#""namespace":"shop", "name":"Order""#);
        let digits = self.order(r#""precision":9"#, ",", &format!(r#""scale":{scale}"#));
        let decimal = self.order(r#""type":"bytes","logicalType":"decimal""#, ",\r\n", &digits);
        let next = format!(
            r#"[{},{}]"#,
            self.pick(r#""null""#, r#"{"type":"null"}"#),
            self.pick(r#""Order""#, r#""shop.Order""#)
        );
        let properties = format!(r#""x":{{{}}}"#, self.order(r#""a":1"#, ",", r#""b":[2]"#));
        let properties = self.order(&properties, ",", r#""y":"z""#);
        let fields = format!(
            r#""fields":[{{"name":"price","type":{{{decimal}}}}},{{{properties},"type":{next},"name":"next"}}]"#
        );
        json!({"schema": format!(r#"{{"type":"record",{}}}"#, self.order(name, ",", &fields))})
    }

    fn protobuf(mut self, number: u8) -> Value {
        let list = self.pick("tags: 'a' tags: 'b'", "tags: [\"a\", \"b\"]");
        let text = self.pick(r"doc: '\x00'", "doc: \"\0\"");
        let (option, line) = (
            self.pick("(confluent.field_meta)", "( confluent.field_meta )"),
            self.pick("Line", ".shop.Order.Line"),
        );
        let value = self.order(list, ", ", text);
        let options = self.order(&format!("{option} = {{ {value} }}"), ", ", "deprecated = true");
        let undeclared = self.pick("{ in: 1 in: 2 max: 3 }", "{ max: 3, in: [1, 2] }");
        let number = self.pick(format!("{number}"), format!("{number:#x}"));
        let fields = format!(
            "{line} line = 1 [{options}]; map<string, int32> counts = {number} [(rules) = {undeclared}];"
        );
        let body = self.order(&fields, "\n// A comment.\n", "message Line {} message Note {}");
        let head = self.order("package shop;", "\r\n", "import 'confluent/meta.proto';");
        proto3(&format!(
            "{head} {}",
            self.order(&format!("message Order {{ {body} }}"), " ", "enum State { NEW = 0; }")
        ))
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn any_spelling_is_found_and_no_other_schema(stored: u64, sent: u64, normalize: bool) {
        for spell in [Spelling::avro, Spelling::protobuf] {
            let (mut it, stored) = (Fixture::default(), spell(Spelling(stored), 2));
            append_schema(&mut it, "s", 1, with(stored.clone(), "id", 7));
            for path in ["s", "s/versions", "other/versions"] {
                let found = it.send(&format!("POST /subjects/{path}?normalize={normalize}"), &spell(Spelling(sent), 2));
                prop_assert_eq!(json!([found["id"], found["version"], found["schema"]]), json!([7, 1, stored["schema"]]), "{}", found);
            }
            prop_assert_eq!(code(&it.send("POST /subjects/s", &spell(Spelling(sent), 3))), 40403);
        }
    }

    #[test]
    fn a_printed_schema_is_printed_alike_again(spelling: u64, normalize: bool) {
        let line = format!("POST /subjects/s/versions?normalize={normalize}");
        for spell in [Spelling::avro, Spelling::protobuf] {
            let sent = spell(Spelling(spelling), 2);
            let printed = Fixture::default().send(&line, &sent)["schema"].take();
            prop_assert!(printed.is_string());
            prop_assert_eq!(&Fixture::default().send(&line, &with(sent, "schema", printed.clone()))["schema"], &printed);
        }
    }
}

#[test]
fn an_avro_schema_is_found_with_its_references_written_out() {
    let mut it = Fixture::default();
    it.registered("money", &money());
    it.registered("order", &priced("money", 1));
    let inline = r#"{"type":"record","name":"Order","fields":[{"name":"price","type":{"type":"fixed","name":"Money","size":8}}]}"#;
    assert_eq!(it.ask("GET /schemas/ids/2?format=resolved")["schema"], inline);
    assert_eq!(it.send("POST /subjects/order", &json!({"schema": inline}))["id"], 2);
    assert_eq!(code(&it.send("POST /subjects/order", &json!({"schema": inline.replace('8', "9")}))), 40403);
}

#[test]
fn normalization_keeps_the_namespace_apart() {
    let schema = json!({"schema": r#"{"name":"a.B","size":1,"type":"fixed"}"#});
    let stored = Fixture::default().send("POST /subjects/s/versions?normalize=true", &schema);
    assert_eq!(stored["schema"], r#"{"type":"fixed","name":"B","namespace":"a","size":1}"#);
}

#[test]
fn extensions_can_be_left_out() {
    let mut it = Fixture::default();
    let text =
        "message M { optional int32 a = 1; extensions 9 to 10; } extend M { optional int32 more = 9; }";
    it.registered("s", &json!({"schemaType": "PROTOBUF", "schema": text}));
    let shown = it.ask("GET /schemas/ids/1?format=ignore_extensions")["schema"].to_string();
    assert!(shown.contains("int32 a") && !shown.contains("more"), "{shown}");
}

#[test]
fn only_schemas_of_format_version_1_count_map_entries() {
    let order = proto3("message Order { map<string, string> tags = 1; message Created {} message Paid {} }");
    let mut it = Fixture::default();
    append_schema(&mut it, ":.foreign:s", 1, with(order.clone(), "id", 1));
    it.origin.is_transactional = true;
    append_schema(
        &mut it,
        ":.old:s",
        1,
        with(with(order.clone(), "id", 1), "guid", "01234567-89ab-cdef-0123-456789abcdef"),
    );
    for subject in [":.old:s", ":.old:t", ":.foreign:t", ":.new:s"] {
        assert_eq!(it.registered(subject, &order), (1, 1));
        it.ask(&format!("DELETE /subjects/{subject}/versions/1"));
        let found = it.ask(&format!("GET /subjects/{subject}/versions/1?deleted=true"));
        assert_eq!(found["messageIndexes"] == "COMPILED", subject.contains("old"), "{found}");
    }
}
