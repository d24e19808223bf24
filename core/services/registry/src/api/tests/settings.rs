use super::*;

#[test]
fn a_setting_comes_from_the_narrowest_scope_that_has_it() {
    let mut it = Fixture::default();
    let level = |it: &mut Fixture, scope: &str| {
        it.ask(&format!("GET /config/{scope}?defaultToGlobal=true"))["compatibilityLevel"].clone()
    };
    assert_eq!(it.ask("GET /config"), json!({"compatibilityLevel": "BACKWARD"}));
    assert_eq!(it.send("PUT /config", &json!({"compatibility": "full"})), json!({"compatibility": "FULL"}));
    it.put("/config/:.__GLOBAL:", json!({"compatibility": "NONE"}));
    it.put("/config/s", json!({"normalize": true}));
    assert_eq!([level(&mut it, "s"), level(&mut it, ":.test:s")], ["FULL", "NONE"]);
    it.put("/config/s", json!({"compatibility": "FORWARD"}));
    assert_eq!(
        it.restarted().ask("GET /config/s"),
        json!({"normalize": true, "compatibilityLevel": "FORWARD"})
    );
    assert_eq!(it.ask("DELETE /config/s")["compatibilityLevel"], "FORWARD");
    assert_eq!(
        [it.code("GET /config/s"), it.code("DELETE /config/s"), it.code("GET /mode/s")],
        [40408, 40401, 40409]
    );
    assert_eq!(code(&it.send("PUT /config", &json!({"compatibility": "SIDEWAYS"}))), 42203);
    assert_eq!(code(&it.send("PUT /mode", &json!({"mode": "OPEN"}))), 42204);
}

#[test]
fn a_read_only_subject_still_returns_the_ids_that_it_has() {
    let mut it = Fixture::default();
    it.registered("s", &record(""));
    it.put("/mode", json!({"mode": "READONLY"}));
    assert_eq!(it.registered("s", &record("")), (1, 1));
    assert_eq!([code(&it.register("s", &record("a:int?"))), it.code("DELETE /subjects/s")], [42205; 2]);
    it.put("/mode/s", json!({"mode": "READWRITE"}));
    it.registered("s", &record("a:int?"));
    it.put("/mode", json!({"mode": "READONLY_OVERRIDE"}));
    assert_eq!(code(&it.register("s", &record("b:int?"))), 42205);
    it.config.is_mode_mutable = false;
    assert_eq!(it.code("DELETE /mode"), 42205);
}

#[test]
fn an_import_chooses_ids_and_versions_but_never_changes_one() {
    let mut it = Fixture::default();
    let imported = |fields, id: i32, version: i32| with(with(record(fields), "id", id), "version", version);
    it.registered("old", &record(""));
    assert_eq!(code(&it.register("s", &imported("a:int", 50, 7))), 42205);
    assert_eq!(code(&it.send("PUT /mode", &json!({"mode": "IMPORT"}))), 42205);
    it.put("/mode?force=true", json!({"mode": "IMPORT"}));
    assert_eq!(it.registered("s", &imported("a:int", 50, 7)), (50, 7));
    let guid = "01234567-89ab-cdef-0123-456789abcdef";
    assert_eq!(it.registered("s", &with(imported("a:string", 40, 3), "guid", guid)), (40, 3));
    assert_eq!(
        it.restarted().ask(&format!("GET /schemas/guids/{guid}/ids")),
        json!([{"context": ".", "id": 40}])
    );
    assert_eq!(code(&it.register("s", &imported("b:int", 50, 8))), 42205);
    assert_eq!(code(&it.register("s", &imported("b:int", 51, 7))), 42205);
    assert_eq!(it.registered("t", &imported("a:int", 12, 1)), (12, 1));
    assert_eq!(it.registered("t", &imported("a:int", 13, 2)), (13, 2));
    assert_eq!(it.restarted().ask("GET /schemas/ids/12/schema"), it.ask("GET /schemas/ids/50/schema"));
    assert_eq!(code(&it.register("t", &record("b:int"))), 42205);
    it.ask("DELETE /mode");
    assert_eq!(it.registered("s", &record("a:int b:int?")), (51, 8));
}

#[test]
fn metadata_is_inherited_and_merged_between_defaults_and_overrides() {
    let mut it = Fixture::default();
    let properties = |properties: Value| json!({"properties": properties});
    let (default, forced) =
        (properties(json!({"owner": "a", "tier": "1"})), properties(json!({"region": "eu"})));
    it.put(
        "/config",
        json!({"defaultMetadata": default, "overrideMetadata": forced, "compatibilityGroup": "major"}),
    );
    it.registered(
        "s",
        &with(record(""), "metadata", properties(json!({"owner": "b", "region": "us", "major": "1"}))),
    );
    let second = it.register("s", &record("a:int?"));
    assert_eq!(
        second["metadata"],
        properties(json!({"major": "1", "owner": "b", "region": "eu", "tier": "1"}))
    );
    assert_eq!(it.registered("s", &record("a:int?")), (2, 2));
    assert_eq!(code(&it.register("s", &record("a:string"))), 40901);
    assert_eq!(
        it.registered("s", &with(record("a:string"), "metadata", properties(json!({"major": "2"})))),
        (3, 3)
    );
    assert_eq!(it.ask("GET /subjects/s/metadata?key=major&value=1")["version"], 2);
    assert_eq!(it.send("POST /subjects/s", &record(""))["version"], 1);
}

#[test]
fn rules_are_validated_and_are_part_of_the_identity() {
    let mut it = Fixture::default();
    let rules = |mode: &str| json!({"domainRules": [{"name": "positive", "type": "CEL", "mode": mode, "disabled": false}]});
    it.registered("s", &record(""));
    assert_eq!(it.registered("s", &json!({"ruleSet": rules("WRITE")})), (2, 2));
    assert_eq!(it.restarted().ask("GET /schemas/ids/2")["ruleSet"], rules("WRITE"));
    assert_eq!(code(&it.register("s", &json!({"ruleSet": rules("UPGRADE")}))), 42210);
    assert_eq!(code(&it.send("PUT /config", &json!({"defaultRuleSet": rules("UPGRADE")}))), 42210);
}

#[test]
fn the_lenient_policy_allows_a_new_property_in_an_open_object() {
    let mut it = Fixture::default();
    let object = |properties: Value| json!({"schemaType": "JSON", "schema": json!({"type": "object", "properties": properties}).to_string()});
    it.registered("s", &object(json!({})));
    assert_eq!(code(&it.register("s", &object(json!({"a": {"type": "string"}})))), 40901);
    it.put("/config/s", json!({"compatibilityPolicy": "LENIENT"}));
    it.registered("s", &object(json!({"a": {"type": "string"}})));
}

#[test]
fn null_clears_a_setting() {
    let mut it = Fixture::default();
    it.put("/config/s", json!({"compatibility": "FULL", "normalize": "true", "compatibilityGroup": "major"}));
    it.put("/config/s", json!({"compatibilityGroup": null}));
    assert_eq!(it.ask("GET /config/s"), json!({"normalize": true, "compatibilityLevel": "FULL"}));
    it.put("/config/s", json!({"normalize": null}));
    assert_eq!(it.restarted().ask("GET /config/s"), json!({"compatibilityLevel": "FULL"}));
}

#[test]
fn a_recursive_deletion_removes_the_modes_of_one_context() {
    let mut it = Fixture::default();
    for scope in ["s", ":.c:", ":.c:s"] {
        it.put(&format!("/mode/{scope}"), json!({"mode": "READONLY"}));
    }
    assert_eq!(it.code("DELETE /mode/:.c:?recursive=true"), 0);
    assert_eq!([it.code("GET /mode/:.c:s"), it.code("GET /mode/s")], [40409, 0]);
    it.put("/mode", json!({"mode": "FORWARD"}));
    assert_eq!(it.restarted().ask("GET /mode")["mode"], "FORWARD");
}
