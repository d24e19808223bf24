use super::*;

#[test]
fn a_schema_has_one_id_in_a_context_whatever_its_white_space() {
    let mut it = Fixture::default();
    assert_eq!(it.registered("a", &record("x:int")), (1, 1));
    let spaced = record("x:int")["schema"].as_str().unwrap().replace(',', " ,\r\n");
    assert_eq!(it.registered("a", &json!({"schema": format!("\u{feff}{spaced}")})), (1, 1));
    assert_eq!(it.registered("b", &record("")), (2, 1));
    assert_eq!(it.registered("b", &record("x:int?")), (3, 2));
    assert_eq!(it.registered("c", &record("x:int")), (1, 1));
    assert_eq!(it.ask("GET /schemas/ids/1/subjects"), json!(["a", "c"]));
    assert_eq!(it.ask("GET /schemas/ids/3/versions"), json!([{"subject": "b", "version": 2}]));
    assert_eq!(it.ask("GET /subjects?offset=1&limit=1"), json!(["b"]));
    assert_eq!(it.ask("GET /schemas?latestOnly=True&subjectPrefix=b")[0]["version"], 2);
    assert_eq!(it.send("POST /subjects/b?normalize=False", &record(""))["version"], 1);
    assert_eq!(code(&it.send("POST /subjects/b", &record("y:int"))), 40403);
    let latest = it.ask("GET /subjects/b/versions/-1");
    assert_eq!(
        it.ask(&format!("GET /schemas/guids/{}", latest["guid"].as_str().unwrap()))["schema"],
        latest["schema"]
    );
}

#[test]
fn what_is_missing_or_malformed_has_its_own_code() {
    let mut it = Fixture::default();
    it.registered("a", &record(""));
    for (line, expected) in [
        ("GET /subjects/b/versions", 40401),
        ("GET /subjects/a/versions/2", 40402),
        ("GET /subjects/a/versions/0", 42202),
        ("GET /subjects/a/versions/2147483648", 42202),
        ("GET /schemas/ids/2", 40403),
        ("GET /schemas/guids/x", 40403),
        ("GET /associations/resources/-/topic", 404),
        ("PUT /subjects", 405),
        ("GET /subjects/%FF/versions", 400),
        ("GET /subjects?limit=x", 400),
        ("POST /subjects/a/versions", 400),
    ] {
        assert_eq!(it.code(line), expected, "{line}");
    }
    let invalid = it.register("a", &json!({"schema": "{\n\"type\": }"}));
    assert!(code(&invalid) == 42201 && invalid["message"].as_str().unwrap().contains("line 2"), "{invalid}");
    assert_eq!(code(&it.register("a", &json!({}))), 42201);
    assert_eq!(code(&it.register("a", &with(record(""), "schemaType", "XML"))), 42201);
    assert_eq!(code(&it.register("a", &json!({"schema": "x".repeat(1_000_001)}))), 42209);
    for subject in ["a%0Ab", ":.ctx:", "__GLOBAL", &"s".repeat(1_001)] {
        assert_eq!(code(&it.register(subject, &record(""))), 42208, "{subject}");
    }
}

#[test]
fn subjects_may_contain_slashes_percent_signs_and_unicode() {
    let mut it = Fixture::default();
    for subject in ["a%2Fb.proto", "100%25%252F", "gr%C3%BC%C3%9Fe+%F0%9F%8C%8D%22"] {
        it.registered(subject, &record(""));
        assert_eq!(it.ask(&format!("GET /subjects/{subject}/versions")), json!([1]));
    }
    assert_eq!(it.restarted().ask("GET /subjects"), json!(["100%%2F", "a/b.proto", "grüße+🌍\""]));
}

#[test]
fn each_level_compares_its_versions_in_its_directions() {
    // For the versions {a}, {a?}, {}: which levels accept each schema.
    let cases = [
        ("b:int?", "NONE BACKWARD BACKWARD_TRANSITIVE FORWARD FULL"),
        ("a:int", "NONE FORWARD FORWARD_TRANSITIVE"),
        (
            "a:int? b:int?",
            "NONE BACKWARD BACKWARD_TRANSITIVE FORWARD FORWARD_TRANSITIVE FULL FULL_TRANSITIVE",
        ),
        ("a:string", "NONE FORWARD"),
    ];
    for (fields, accepting) in cases {
        for level in crate::CompatibilityLevel::NAMES {
            let mut it = Fixture::default();
            ["a:int", "a:int?", ""].into_iter().for_each(|fields| _ = it.registered("s", &record(fields)));
            it.put("/config/s", json!({"compatibility": level}));
            let is_accepted = accepting.split(' ').any(|name| name == *level);
            let new = record(&format!("{fields} z:int?"));
            let verdict = it.send("POST /compatibility/subjects/s/versions", &new);
            assert_eq!(verdict, json!({"is_compatible": is_accepted}), "{fields} at {level}");
            assert_eq!(code(&it.register("s", &new)), if is_accepted { 0 } else { 40901 });
        }
    }
}

#[test]
fn a_rejection_names_the_field_and_the_rule() {
    let mut it = Fixture::default();
    it.registered("s", &record("a:int"));
    let rejected = it.register("s", &record("a:int amount:int"));
    let verdict =
        it.send("POST /compatibility/subjects/s/versions/1?verbose=true", &record("a:int amount:int"));
    for message in [&rejected["message"], &verdict["messages"][0]].map(|it| it.as_str().unwrap()) {
        assert!(
            message.contains("amount") && message.contains("READER_FIELD_MISSING_DEFAULT_VALUE"),
            "{message}"
        );
    }
    assert_eq!(
        it.send("POST /compatibility/subjects/new/versions/latest", &record(""))["is_compatible"],
        true
    );
}

#[test]
fn order_counts_unless_schemas_are_normalized() {
    let mut it = Fixture::default();
    let schema = |text: &str| json!({"schemaType": "JSON", "schema": text});
    let (first, second) =
        (schema(r#"{"type":"string","title":"t"}"#), schema(r#"{"title":"t","type":"string"}"#));
    assert_eq!([it.registered("a", &first), it.registered("a", &second)], [(1, 1), (2, 2)]);
    it.registered("b", &first);
    assert_eq!(it.send("POST /subjects/b?normalize=true", &second)["id"], 1);
    it.put("/config", json!({"normalize": true}));
    assert_eq!(it.registered("c", &first), (2, 1));
}

#[test]
fn protobuf_is_accepted_and_returned_as_a_descriptor() {
    let mut it = Fixture::default();
    it.registered(
        "a",
        &json!({"schemaType": "PROTOBUF", "schema": "syntax = \"proto3\"; message M { int32 a = 1; }"}),
    );
    let serialized = it.ask("GET /schemas/ids/1?format=serialized");
    assert!(!serialized["schema"].as_str().unwrap().contains("message M"));
    assert_eq!(it.registered("b", &serialized), (1, 1));
    assert!(it.ask("GET /subjects/b/versions/1/schema").as_str().unwrap().contains("message M"));
}

#[test]
fn contexts_have_their_own_ids_and_references() {
    let mut it = Fixture::default();
    it.registered("a", &record(""));
    assert_eq!(it.registered(":.test:money", &money()), (1, 1));
    assert_eq!(code(&it.register("b", &priced("money", 1))), 42201);
    let response = it.send("POST /contexts/.test/subjects/b/versions", &priced("money", -1));
    assert_eq!(
        (&response["subject"], &response["references"][0]["version"]),
        (&json!(":.test:b"), &json!(1))
    );
    assert_eq!(it.ask("GET /contexts"), json!([".", ".test"]));
    assert_eq!(it.ask("GET /subjects"), json!([":.test:b", ":.test:money", "a"]));
    assert_eq!(it.ask("GET /subjects?subjectPrefix=:.:"), json!(["a"]));
    assert_eq!(it.ask("GET /subjects?subjectPrefix=:*:m"), json!([":.test:money"]));
    assert_eq!(it.ask("GET /subjects/:.test:money/versions/1/referencedby"), json!([2]));
    for (query, name) in
        [("", "Order"), ("subject=:.test:", "Money"), ("subject=money", "Money"), ("subject=x", "Order")]
    {
        assert_eq!(it.ask(&format!("GET /schemas/ids/1/schema?{query}"))["name"], name, "{query}");
    }
}

#[test]
fn a_long_chain_of_references_is_parsed_without_recursion_and_a_cycle_is_an_error() {
    let mut it = Fixture::default();
    let link = |index: usize| json!([{"name": format!("{index}.json"), "subject": format!("s{index}"), "version": 1}]);
    for index in 0..10_000 {
        let value = json!({"id": index + 1, "schemaType": "JSON", "schema": "{}", "references": link((index + 1) % 10_000)});
        topic::append_schema(&mut it, &format!("s{index}"), 1, value);
    }
    let value = json!({"id": 20_000, "schemaType": "JSON", "schema": "{}", "references": link(20_000)});
    topic::append_schema(&mut it, "s20000", 1, value);
    let referring = |index| json!({"schemaType": "JSON", "schema": "{}", "references": link(index)});
    assert_eq!(code(&it.register("new", &referring(0))), 42209);
    assert!(it.register("new", &referring(20_000))["message"].as_str().unwrap().contains("cycle"));
}

#[test]
fn version_minus_one_makes_an_old_schema_the_latest() {
    let mut it = Fixture::default();
    it.registered("s", &record(""));
    it.registered("s", &record("a:int?"));
    for _ in 0..2 {
        assert_eq!(it.registered("s", &with(record(""), "version", -1)), (3, 3));
    }
    assert_eq!(
        it.ask("GET /subjects/s/versions/latest")["metadata"]["properties"],
        json!({"confluent:version": "3"})
    );
    let next = json!({"properties": {"confluent:version": "0"}});
    assert_eq!(it.registered("s", &with(record("a:int?"), "metadata", next)), (4, 4));
}

#[test]
fn a_comparison_with_many_versions_yields_the_thread_and_reaches_the_oldest() {
    let mut it = Fixture::default();
    for number in 1..=1_000 {
        topic::append_schema(&mut it, "s", number, with(record(&format!("f{number}:int?")), "id", number));
    }
    it.put("/config/s", json!({"compatibility": "FULL_TRANSITIVE"}));
    let conflict = json!({"type": "record", "name": "Order", "fields": [{"name": "f1", "type": "string", "default": ""}]});
    assert_eq!(code(&it.register("s", &json!({"schema": conflict.to_string()}))), 40901);
    assert!(it.yields >= 4, "{}", it.yields);
    assert_eq!(it.registered("s", &record("new:int?")), (1_001, 1_001));
}

#[test]
fn a_verbose_test_of_an_invalid_schema_has_a_verdict() {
    let mut it = Fixture::default();
    assert_eq!(code(&it.send("POST /compatibility/subjects/s/versions/1", &record(""))), 40402);
    it.registered("s", &record(""));
    assert_eq!(code(&it.send("POST /compatibility/subjects/s/versions/1", &record("a:strin"))), 42201);
    let verdict = it.send("POST /compatibility/subjects/s/versions/1?verbose=true", &record("a:strin"));
    assert!(
        verdict["is_compatible"] == false && verdict["messages"].to_string().contains("strin"),
        "{verdict}"
    );
}
