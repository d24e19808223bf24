use klamm_streams_core::{KStream, Processor, ProcessorContext, Result, StreamsBuilder};

use super::*;

type Words = KStream<String, String>;

/// Runs a topology from the topic `words` to the topic `out`.
fn simulation<V: Data>(transform: impl FnOnce(&Words) -> KStream<String, V>) -> StreamsSimulation {
    let builder = StreamsBuilder::new();
    transform(&builder.stream("words")).to("out");
    let word =
        |number: i64| Record::new(Some(number.to_string()), Some(format!("word-{}", number % 5)), number);
    StreamsSimulation::new(&builder.build().unwrap()).input(
        "words",
        Serde::string(),
        Serde::string(),
        (0..60).map(word),
    )
}

/// Numbers the records of its task, but not in a store.
#[derive(Clone)]
struct Numbering(i64);

impl Processor<String, String> for Numbering {
    type Key = String;
    type Value = String;

    fn process(
        &mut self,
        cx: &mut ProcessorContext<'_, String, String>,
        record: Record<String, String>,
    ) -> Result<()> {
        self.0 += 1;
        cx.forward(record.with_value(Some(self.0.to_string())))
    }
}

#[test]
fn a_word_count_is_exact() {
    let count = simulation(|words| words.group_by(|_, word| word.cloned()).count().to_stream());
    count.expect("out", Expect::SameFinalValues).seeds(2).run();
}

#[test]
fn state_outside_a_store_is_found() {
    let failure =
        simulation(|words| words.process_values(Numbering(0), &[])).seeds(10).try_run().unwrap_err();
    assert_eq!(failure.violation.code(), "REPLAY", "{failure}");
    assert!(failure.to_string().contains(&format!("KLAMM_SEED={}", failure.seed)), "{failure}");
}

#[test]
fn a_dependence_on_the_order_of_partitions_is_found_only_by_an_expectation() {
    let concatenate = simulation(|words| {
        let keys = words.map(|key, _| (Some("all".to_owned()), key));
        keys.group_by_key().reduce(|all, key| all + key).to_stream()
    });
    let failure = concatenate.expect("out", Expect::SameFinalValues).seeds(5).try_run().unwrap_err();
    // The replay is checked first, and has passed.
    assert_eq!(failure.violation.code(), "RESULT", "{failure}");
}

#[test]
fn a_panic_is_reported_with_its_record() {
    let failing = simulation(|words| words.peek(|key, _| assert_ne!(key.unwrap(), "7", "an unlucky key")));
    let failure = failing.seeds(1).try_run().unwrap_err();
    assert_eq!(failure.violation.code(), "ERROR", "{failure}");
    assert!(
        ["an unlucky key", "KSTREAM-PEEK", "offset"].iter().all(|text| failure.to_string().contains(text)),
        "{failure}"
    );
}

#[test]
#[should_panic(expected = "no output is checked")]
fn at_least_once_needs_an_expectation() {
    simulation(Words::clone).guarantee(Guarantee::AtLeastOnce).run();
}
