use klamm_common::properties;
use klamm_service::Timestamp;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::json;

use crate::connect::matches;
use crate::fields::{self, Properties};
use crate::json::{format_time, joined, parse_time};
use crate::kafka::{parse_ids, parse_quantity};
use crate::kubernetes::Kind;
use crate::kubernetes::watch::{Change, take_events};
use crate::queue::Queue;

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Default::default() })]

    #[test]
    fn no_value_can_add_a_key_to_a_properties_file(pairs in prop::collection::btree_map("[a-z =:#\n]{1,8}", "(?s).{0,12}", 0..4)) {
        let parsed = properties::parse(&fields::file(&pairs)).unwrap();
        prop_assert_eq!(parsed.into_iter().map(|it| (it.key, it.value)).collect::<Properties>(), pairs);
    }

    #[test]
    fn a_watch_may_be_split_anywhere(names in prop::collection::vec("[a-zä\n]{1,5}", 0..5), size in 1..40usize) {
        let line = |name| format!("{}\n", json!({"type": "ADDED", "object": {"metadata": {"name": name}}}));
        let stream = names.iter().map(line).collect::<String>() + "{\"type\":\"ERROR\",\"object\":{\"code\":410}}\nnot JSON\n";
        let (mut buffer, mut found) = (Vec::new(), Vec::new());
        for chunk in stream.as_bytes().chunks(size) {
            buffer.extend_from_slice(chunk);
            for change in take_events(Kind::Pod, &mut buffer) {
                let Change::Changed(object) = change else { panic!("{change:?}") };
                found.push(object.name().to_owned());
            }
        }
        prop_assert_eq!(found, names);
    }

    #[test]
    fn ids_read_back_and_no_text_panics(ids in prop::collection::vec(0..i32::MAX, 0..5), text in "[-0-9,\\[\\] eGi.]{0,16}") {
        prop_assert_eq!(parse_ids(&format!("[{}]", joined(&ids))), Some(ids));
        prop_assert!(parse_ids(&text).is_none_or(|ids| ids.len() <= 1000 && ids.iter().all(|id| *id >= 0)));
        prop_assert!(parse_quantity(&text).is_none_or(|bytes| bytes > 0.0));
    }

    #[test]
    fn a_star_matches_any_text(parts in prop::collection::vec(("[ab.]{0,2}", "[ab]{0,3}"), 0..4), end in "[ab]{0,2}") {
        let pattern = parts.iter().map(|(literal, _)| format!("{literal}*")).collect::<String>() + &end;
        let name = parts.iter().map(|(literal, any)| format!("{literal}{any}")).collect::<String>() + &end;
        prop_assert!(matches(&pattern, &name));
        prop_assert!(!matches(&(pattern + "x"), &name));
    }
}

#[test]
fn ranges_sizes_and_times_are_read_as_kubernetes_writes_them() {
    assert_eq!(parse_ids("[3, 5-7]"), Some(vec![3, 5, 6, 7]));
    assert_eq!([parse_ids("[7-5]"), parse_ids("-1"), parse_ids("a")], [None, None, None]);
    assert_eq!(parse_ids("0-2000000000,5").map(|ids| ids.len()), Some(1000));
    assert_eq!(
        ["1.5Ki", "2G", "1e3", "0", "Gi"].map(parse_quantity),
        [Some(1536.0), Some(2e9), Some(1e3), None, None]
    );
    assert_eq!(
        [format_time(1500, 0), format_time(1500, 6)],
        ["1970-01-01T00:00:01Z", "1970-01-01T00:00:01.500000Z"]
    );
    assert_eq!(parse_time("1970-01-01T00:00:01Z"), Some(1000));
}

#[test]
fn a_security_field_is_found_inside_an_unsupported_one() {
    let spec = json!({"list": [{"known": 1, "other": 2}], "plain": {"a": 1}, "jmx": {"port": 1, "authentication": {}}});
    let found = fields::unsupported(&spec, &[("spec.list", "known")]);
    assert_eq!(
        Vec::from_iter(found),
        ["spec.jmx.authentication", "spec.jmx.port", "spec.list.other", "spec.plain"]
    );
}

#[test]
fn the_topics_of_a_broken_cluster_delay_no_other_resource() {
    let (mut queue, kafka) = (Queue::default(), Kind::Kafka.named("a", "broken"));
    (0..10_000).for_each(|index| {
        queue.push(&Kind::KafkaTopic.named("a", index.to_string()), "broken", Timestamp(0))
    });
    assert_eq!(std::iter::from_fn(|| queue.pop(Timestamp(0))).count(), 8);
    queue.push(&kafka, "broken", Timestamp(1));
    assert_eq!(queue.pop(Timestamp(1)).as_ref(), Some(&kafka));
    queue.push(&kafka, "broken", Timestamp(2));
    assert_eq!((queue.pop(Timestamp(2)), queue.finish(&kafka)), (None, Some(Timestamp(2))));
}
