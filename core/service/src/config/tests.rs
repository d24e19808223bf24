//! One declaration, read in each of the three ways.

use super::*;

#[derive(Debug, Default, PartialEq)]
struct Limits {
    moves: u32,
}

crate::settings! {
    #[derive(Debug, PartialEq)]
    struct Sample {
        /// The topic.
        "topic" | "old.topic" => topic: String, Format::name().required();
        /// The longest wait,
        /// in milliseconds.
        "maxWaitMs" => wait_ms: u32 = 10_000, Format::range(1..=60_000);
        /// A secret.
        "pin" => pin: Option<u16>, Format::parsed().kind(ConfigType::Password).optional();
        /// The steps.
        "steps" => steps: Vec<String> = { vec!["all".into()] }, Format::list();
    }
    other {
        limits: Limits = Limits { moves: 5 };
    }
    nested {
        /// The moves at a time.
        "moves" => limits.moves, Format::range(1..=9);
    }
}

fn config(pairs: &[(&str, &str)]) -> Config {
    pairs.iter().map(|&(key, value)| (key.into(), value.into())).collect()
}

#[test]
fn the_definition_follows_from_the_declaration() {
    let definition = Sample::definition();
    let names: Vec<&str> = definition.keys().iter().map(|key| &*key.name).collect();
    assert_eq!(names, ["topic", "maxWaitMs", "pin", "steps", "moves"]);

    let wait = &definition.keys()[1];
    assert_eq!((wait.default, wait.documentation), (Some("10000"), "The longest wait, in milliseconds."));
    let Sample { wait_ms, steps, limits, .. } = Sample::defaults();
    assert_eq!((wait_ms, steps, limits.moves), (10_000, vec!["all".to_owned()], 5));
}

#[test]
fn kafkas_rules_give_kafkas_messages_and_hide_passwords() {
    let message = |pairs: &[(&str, &str)]| Sample::from_config(&config(pairs)).unwrap_err().message;
    assert_eq!(message(&[]), "Missing required configuration \"topic\" which has no default value.");
    assert_eq!(
        message(&[("topic", "t"), ("maxWaitMs", "0")]),
        "Invalid value 0 for configuration maxWaitMs: Value must be at least 1"
    );
    assert!(
        message(&[("topic", "t"), ("pin", "x1")]).starts_with("Invalid value [hidden] for configuration pin")
    );

    let sample =
        Sample::from_config(&config(&[("old.topic", "a"), ("topic", " b "), ("moves", "2")])).unwrap();
    assert_eq!((&*sample.topic, sample.limits.moves), ("b", 2));
}

#[test]
fn taking_leaves_only_unknown_keys() {
    let mut properties = config(&[("maxWaitMs", "1"), ("maxwaitms", "2"), ("steps", " "), ("other", "x")]);
    let mut sample = Sample::defaults();
    sample.take_from(&mut properties).unwrap();
    assert_eq!(sample, Sample { wait_ms: 2, ..Sample::defaults() });
    assert_eq!(properties, config(&[("other", "x")]));

    let error = sample.take_from(&mut config(&[("moves", "10")])).unwrap_err();
    assert_eq!(error, ConfigError::new("moves", "expected a number from 1 to 9"));
}

#[test]
fn one_property_is_applied_under_any_of_its_names() {
    let mut sample = Sample::defaults();
    assert_eq!([sample.apply("old.topic", "t"), sample.apply("other", "x")], [Ok(true), Ok(false)]);
    assert_eq!(sample.apply("topic", " "), Err("expected a name".into()));
    assert_eq!(sample.topic, "t");
}
