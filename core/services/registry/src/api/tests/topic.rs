use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;

pub(super) fn append_schema(it: &mut Fixture, subject: &str, version: i32, value: Value) {
    let key = json!({"keytype": "SCHEMA", "subject": subject, "version": version, "magic": 1});
    it.append(key.to_string().into(), Some(value.to_string().into()));
}

#[test]
fn records_have_the_bytes_that_other_registries_write() {
    let mut it = Fixture::default();
    it.registered("s", &json!({"schema": "\"int\""}));
    it.put("/config", json!({"compatibility": "FULL"}));
    it.put("/mode/t", json!({"mode": "IMPORT"}));
    it.ask("DELETE /subjects/s");
    let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
    let log: Vec<_> =
        it.log.iter().flat_map(|(key, value)| [text(key), text(value.as_ref().unwrap())]).collect();
    let expected = [
        r#"{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}"#,
        r#"{"subject":"s","version":1,"id":1,"guid":"ef524ea1-b91e-7317-3d93-8ade36c1db32","schema":"\"int\"","deleted":false}"#,
        r#"{"keytype":"CONFIG","subject":null,"magic":0}"#,
        r#"{"compatibilityLevel":"FULL"}"#,
        r#"{"keytype":"MODE","subject":"t","magic":0}"#,
        r#"{"subject":"t","mode":"IMPORT"}"#,
        r#"{"keytype":"DELETE_SUBJECT","subject":"s","magic":0}"#,
        r#"{"subject":"s","version":1}"#,
    ];
    assert_eq!(log, expected);
}

#[test]
fn texts_with_sorted_keys_are_found_and_never_printed_again() {
    let mut it = Fixture::default();
    let sorted = r#"{"fields":[{"name":"a","type":"int"}],"name":"Order","type":"record"}"#;
    append_schema(&mut it, "s", 1, json!({"id": 7, "schema": sorted, "references": null}));
    append_schema(
        &mut it,
        "j",
        1,
        json!({"id": 8, "schemaType": "JSON", "schema": r#"{"title": "t", "type": "string"}"#}),
    );
    assert_eq!(it.registered("s", &record("a:int")), (7, 1));
    assert_eq!(it.registered("other", &record("a:int")), (7, 1));
    assert_eq!(
        it.registered("j", &json!({"schemaType": "JSON", "schema": r#"{"type":"string","title":"t"}"#})),
        (8, 1)
    );
    it.ask("DELETE /subjects/s/versions/1");
    assert_eq!(it.restarted().registered("s", &record("a:int")), (7, 2));
    assert_eq!(it.ask("GET /subjects/other/versions/1")["schema"], sorted);
}

#[test]
fn an_id_that_another_registry_has_deleted_or_that_cannot_be_read_stays_taken() {
    let mut it = Fixture::default();
    append_schema(&mut it, "s", 1, json!({"id": 7, "schema": "\"int\"", "deleted": true}));
    it.append(
        br#"{"keytype":"CLEAR_SUBJECT","subject":"s","magic":0}"#.into(),
        Some(br#"{"subject":"s"}"#.into()),
    );
    it.append(br#"{"keytype":"ASSOC","magic":0}"#.into(), Some(b"?".into()));
    assert_eq!(it.ask("GET /subjects?deleted=true"), json!([]));
    assert_eq!(it.state.unrecorded_last_ids(), [Record::LastId(".".into(), 7)]);
    let key = br#"{"keytype":"SCHEMA","subject":"x","version":1,"magic":1}"#;
    let unreadable =
        Record::decode(key, Some(br#"{"id":9,"schemaType":"XML","schema":"<a/>"}"#), Origin::default())
            .unwrap_err();
    assert_eq!(unreadable.id, Some((".".into(), 9)));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 40, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn compaction_changes_no_response_and_no_id_its_schema(steps in prop::collection::vec((0..8, 0..3_usize, 1..5), 1..40)) {
        let (mut it, mut schemas) = (Fixture::default(), BTreeMap::new());
        for (action, subject, number) in steps {
            let subject = ["a", "b", ":.test:a"][subject];
            match action {
                0..3 => {
                    let (id, _) = it.registered(subject, &record(&format!("f{number}:int?")));
                    prop_assert_eq!(*schemas.entry((subject.starts_with(':'), id)).or_insert(number), number);
                }
                3 | 4 => _ = it.ask(&format!("DELETE /subjects/{subject}?permanent={}", action == 4)),
                5 | 6 => _ = it.ask(&format!("DELETE /subjects/{subject}/versions/{number}?permanent={}", action == 6)),
                _ => {
                    let before = it.ask("GET /schemas?deleted=true");
                    it = it.restarted();
                    prop_assert_eq!(it.ask("GET /schemas?deleted=true"), before);
                }
            }
        }
    }
}
