use klamm_service::Principal;

use super::*;
use crate::Permissions;

const RULES: &str = r#"[
    {"principal": "User:alice", "operations": ["write", "configure"], "prefix": "orders-"},
    {"role": "audit", "operations": ["read"], "subject": "secret"}
]"#;

fn as_alice() -> Fixture {
    let mut it = Fixture::default();
    it.registered("secret", &money());
    it.registered(":.hidden:orders-1", &money());
    it.config.permissions = Some(Permissions::parse(RULES).unwrap());
    it.caller.principal = Some(Principal::user("alice"));
    it
}

#[test]
fn lists_and_ids_show_only_readable_subjects() {
    let mut it = as_alice();
    it.registered("orders-1", &record(""));
    assert_eq!([it.ask("GET /subjects"), it.ask("GET /contexts")], [json!(["orders-1"]), json!(["."])]);
    assert_eq!(it.ask("GET /schemas").as_array().unwrap().len(), 1);
    assert_eq!([it.code("GET /schemas/ids/1"), it.code("GET /schemas/ids/1?subject=orders-1")], [40403; 2]);
    it.registered("orders-2", &money());
    assert_eq!(it.ask("GET /schemas/ids/1/subjects"), json!(["orders-2"]));
    it.caller.roles = vec!["audit".into()];
    assert_eq!(it.ask("GET /schemas/ids/1/subjects"), json!(["orders-2", "secret"]));
}

#[test]
fn no_endpoint_reveals_or_changes_anything_for_a_stranger() {
    let mut it = as_alice();
    let guid = it.state.versions("secret")[0].schema.guid().to_string();
    it.caller.principal = Some(Principal::user("mallory"));
    let records = it.log.len();
    for endpoint in super::super::endpoints::ENDPOINTS {
        let path = endpoint
            .path
            .replace("{subject}", "secret")
            .replace("{guid}", &guid)
            .replace("{context}", ".hidden");
        let line = format!("{} {}", endpoint.method, path.replace("{id}", "1").replace("{version}", "1"));
        let response = it.send(&line, &with(with(money(), "mode", "READONLY"), "compatibility", "NONE"));
        let is_public = endpoint.access == crate::api::Access::Constant || path.starts_with("/v1/");
        let is_empty = response == json!([]) || response == json!(["."]);
        assert!(is_public || is_empty || [40301, 40403].contains(&code(&response)), "{line}: {response}");
    }
    assert_eq!(it.log.len(), records);
}

#[test]
fn references_aliases_and_imports_do_not_extend_permissions() {
    let mut it = as_alice();
    assert_eq!(code(&it.register("orders-1", &priced("secret", 1))), 40301);
    it.put("/config/orders-alias", json!({"alias": "secret"}));
    assert_eq!(it.code("GET /subjects/orders-alias/versions/1"), 40301);
    it.put("/mode/orders-1", json!({"mode": "IMPORT"}));
    assert_eq!(code(&it.register("orders-1", &with(record(""), "id", i32::MAX))), 40301);
    assert_eq!(
        [it.code("DELETE /subjects/orders-1"), it.code("DELETE /config"), it.code("GET /config")],
        [40301, 40301, 0]
    );
    it.caller.roles = vec!["audit".into()];
    assert_eq!(it.ask("GET /subjects/orders-alias/versions/1")["subject"], "secret");
}

#[test]
fn a_rule_that_could_be_misread_is_refused() {
    for rule in [
        r#"{"principal": "alice", "operations": ["read"], "prefix": ""}"#,
        r#"{"role": "r", "operations": ["read"]}"#,
        r#"{"role": "r", "operations": ["reed"], "prefix": ""}"#,
        r#"{"role": "r", "operations": ["read"], "prefix": "", "deny": true}"#,
        r#"{"role": "r", "operations": ["forward"], "prefix": "a"}"#,
        r#"{"role": "r", "operations": ["read"], "prefix": ":.:"}"#,
    ] {
        assert!(Permissions::parse(&format!("[{rule}]")).is_err(), "{rule}");
    }
    assert!(Permissions::parse(&format!("\u{feff}{}", RULES.replace('\n', "\r\n"))).is_ok());
}
