use super::*;

#[test]
fn a_version_is_soft_deleted_before_it_is_deleted_permanently() {
    let mut it = Fixture::default();
    it.registered("s", &record(""));
    it.registered("s", &record("a:int?"));
    assert_eq!(it.code("DELETE /subjects/s/versions/2?permanent=true"), 40407);
    assert_eq!(it.ask("DELETE /subjects/s/versions/latest"), 2);
    assert_eq!(it.code("DELETE /subjects/s/versions/2"), 40406);
    assert_eq!(it.code("GET /subjects/s/versions/2"), 40402);
    assert_eq!(it.ask("GET /subjects/s/versions/2?deleted=true")["deleted"], true);
    assert_eq!(it.ask("GET /subjects/s/versions?deletedOnly=true"), json!([2]));
    assert_eq!(it.code("GET /schemas/ids/2"), 0);
    assert_eq!(it.ask("DELETE /subjects/s/versions/2?permanent=true"), 2);
    assert_eq!(it.code("GET /schemas/ids/2"), 40403);
}

#[test]
fn a_deleted_subject_keeps_its_numbers_and_ids_but_is_not_compared_with() {
    let mut it = Fixture::default();
    it.registered("s", &record("a:int"));
    it.put("/config/s", json!({"compatibility": "FULL"}));
    assert_eq!(it.code("DELETE /subjects/s?permanent=true"), 40405);
    assert_eq!(it.ask("DELETE /subjects/s"), json!([1]));
    assert_eq!([it.code("DELETE /subjects/s"), it.code("GET /config/s")], [40404, 40408]);
    assert_eq!([it.ask("GET /subjects"), it.ask("GET /subjects?deleted=true")], [json!([]), json!(["s"])]);
    assert_eq!(it.registered("s", &record("a:string")), (2, 2));
    it.ask("DELETE /subjects/s");
    assert_eq!(it.registered("s", &record("a:int")), (1, 3));
}

#[test]
fn an_id_is_not_issued_again_after_deletion_compaction_and_restart() {
    for subject in ["s", ":.test:s"] {
        let mut it = Fixture::default();
        it.registered(subject, &record(""));
        it.ask(&format!("DELETE /subjects/{subject}"));
        assert_eq!(it.ask(&format!("DELETE /subjects/{subject}?permanent=true")), json!([1]));
        assert_eq!(it.restarted().registered(subject, &record("a:int")), (2, 1));
    }
}

#[test]
fn a_referenced_version_stays_as_long_as_its_referrer_can_be_read() {
    let mut it = Fixture::default();
    it.registered("money", &money());
    it.registered("order", &priced("money", 1));
    assert_eq!([it.code("DELETE /subjects/money"), it.code("DELETE /subjects/money/versions/1")], [42206; 2]);
    assert_eq!([it.code("DELETE /subjects/order"), it.code("DELETE /subjects/money")], [0; 2]);
    assert_eq!(code(&it.register("other", &priced("money", 1))), 42201);
    assert_eq!(it.code("DELETE /subjects/money?permanent=true"), 42206);
    assert_eq!(it.code("DELETE /subjects/order?permanent=true"), 0);
    assert_eq!(it.code("DELETE /subjects/money?permanent=true"), 0);
}

#[test]
fn only_an_empty_context_can_be_deleted() {
    let mut it = Fixture::default();
    it.registered(":.test:s", &record(""));
    it.ask("DELETE /subjects/:.test:s");
    assert_eq!(it.code("DELETE /contexts/.test"), 42211);
    it.ask("DELETE /subjects/:.test:s?permanent=true");
    assert_eq!(it.code("DELETE /contexts/.test"), 0);
    assert_eq!(it.ask("GET /contexts"), json!(["."]));
}

#[test]
fn a_reference_to_a_reused_version_number_names_the_new_schema() {
    let mut it = Fixture::default();
    it.put("/mode", json!({"mode": "IMPORT"}));
    for size in [8, 16] {
        let fixed = json!({"type": "fixed", "name": "Money", "size": size});
        it.registered("money", &json!({"id": 1, "schema": fixed.to_string()}));
        it.registered("order", &with(priced("money", 1), "id", 2));
        let verdict = it.send("POST /compatibility/subjects/order/versions", &priced("money", 1));
        assert_eq!(verdict["is_compatible"], true, "with {size} bytes");
        for target in ["order", "order?permanent=true", "money", "money?permanent=true"] {
            assert_eq!(it.code(&format!("DELETE /subjects/{target}")), 0);
        }
    }
}
