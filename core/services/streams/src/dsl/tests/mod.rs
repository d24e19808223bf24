//! Tests of the operators, on the test driver.

mod manual;
mod models;
mod streams;
mod tables;

use crate::{Record, Serde, StreamsBuilder, TestConfig, TestTopic, TopologyTestDriver};

/// A driver whose records are written as `key=value@timestamp`, with `-` for null.
pub(crate) struct Run(pub(crate) TopologyTestDriver);

impl Run {
    /// Without a cache, so that every update is forwarded.
    pub(crate) fn new(builder: &StreamsBuilder) -> Self {
        Self::with(builder, |config| config.task.budget.cache_bytes = 0)
    }

    pub(crate) fn with(builder: &StreamsBuilder, configure: impl FnOnce(&mut TestConfig)) -> Self {
        let mut config = TestConfig::default();
        configure(&mut config);
        Self(TopologyTestDriver::with_config(&builder.build().unwrap(), config).unwrap())
    }

    pub(crate) fn try_pipe(&mut self, topic: &str, records: &str) -> crate::Result<()> {
        records.split_whitespace().try_for_each(|text| {
            let (pair, timestamp) = text.split_once('@').unwrap_or((text, "0"));
            let (key, value) = pair.split_once('=').unwrap();
            let part = |text: &str| (text != "-").then(|| text.to_owned());
            strings(topic)
                .pipe_record(&mut self.0, Record::new(part(key), part(value), timestamp.parse().unwrap()))
        })
    }

    pub(crate) fn pipe(&mut self, topic: &str, records: &str) -> &mut Self {
        self.try_pipe(topic, records).unwrap();
        self
    }

    /// The new records of a topic, without timestamps of 0.
    pub(crate) fn read(&mut self, topic: &str) -> String {
        let records = strings(topic).read(&mut self.0).unwrap().into_iter().map(|record| {
            let pair = format!("{}={}", or_dash(record.key.as_ref()), or_dash(record.value.as_ref()));
            if record.timestamp == 0 { pair } else { format!("{pair}@{}", record.timestamp) }
        });
        records.collect::<Vec<_>>().join(" ")
    }
}

pub(crate) fn strings(topic: &str) -> TestTopic<String, String> {
    TestTopic::new(topic, Serde::string(), Serde::string())
}

pub(crate) fn or_dash(text: Option<&String>) -> &str {
    text.map_or("-", String::as_str)
}

pub(crate) fn stream(builder: &StreamsBuilder, topic: &str) -> crate::KStream<String, String> {
    builder.stream(topic)
}

pub(crate) fn table(builder: &StreamsBuilder, topic: &str) -> crate::KTable<String, String> {
    builder.table(topic)
}

/// The joiner of most tests.
pub(crate) fn both(left: Option<&String>, right: Option<&String>) -> String {
    format!("{}+{}", or_dash(left), or_dash(right))
}
