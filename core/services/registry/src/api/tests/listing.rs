use super::*;

#[test]
fn a_version_has_its_subject_number_and_time() {
    let mut it = Fixture::default();
    it.origin.timestamp_ms = 1_234;
    it.registered("s", &record(""));
    for path in ["/schemas/ids/1", "/subjects/s/versions/1"] {
        let found = it.ask(&format!("GET {path}"));
        assert_eq!(
            json!([found["subject"], found["version"], found["ts"], found["deleted"]]),
            json!(["s", 1, 1_234, false]),
            "{path}"
        );
    }
}

#[test]
fn an_unqualified_subject_is_searched_in_the_other_contexts() {
    let mut it = Fixture::default();
    it.registered(":.c:s", &record(""));
    it.registered(":.d:t", &record(""));
    assert_eq!(it.ask("GET /subjects/s/versions/1")["subject"], ":.c:s");
    assert_eq!(it.send("POST /subjects/s", &record(""))["subject"], ":.c:s");
    assert_eq!(it.code("GET /subjects/:.d:s/versions/1"), 40401);
    assert_eq!(it.ask("GET /contexts?contextPrefix=.d"), json!([".d"]));
}

#[test]
fn schemas_are_listed_by_rule_type_and_with_aliases() {
    let mut it = Fixture::default();
    it.registered("plain", &record(""));
    it.registered(
        "ruled",
        &with(record(""), "ruleSet", json!({"domainRules": [{"name": "r", "type": "CEL", "mode": "WRITE"}]})),
    );
    it.put("/config/short", json!({"alias": "plain"}));
    let ruled = it.ask("GET /schemas?ruleType=CEL");
    assert_eq!(json!([ruled[0]["subject"], ruled[1]]), json!(["ruled", null]));
    assert_eq!(it.ask("GET /schemas?aliases=true&subjectPrefix=sh")[0]["aliases"], json!(["short"]));
}

#[test]
fn a_long_list_is_complete() {
    let mut it = Fixture::default();
    for id in 1..=300 {
        let schema = json_schema(json!({"title": id.to_string(), "description": "x".repeat(10_000)}));
        topic::append_schema(&mut it, "s", id, with(schema, "id", id));
    }
    assert!(
        it.ask("GET /schemas").as_array().unwrap().iter().map(|it| it["id"].as_i64().unwrap()).eq(1..=300)
    );
}

#[test]
fn probes_may_use_any_harmless_method() {
    let mut it = Fixture::default();
    it.registered("s", &record(""));
    for line in ["HEAD /", "HEAD /subjects/s/versions", "OPTIONS /subjects", "POST /"] {
        assert_eq!(it.code(line), 0, "{line}");
    }
}
