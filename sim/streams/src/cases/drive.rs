//! Runs a case on the test driver.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::time::Duration;

use klamm_streams_core::{BytesRecord, OperatorFlaw, Record, TestConfig, Topology, TopologyTestDriver};
use serde::Serialize;

use super::{Case, Input, input_topic};

/// What a case gives without the record cache.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Results {
    description: String,
    /// The records of each topic as text, each with the index of the input that has caused it.
    topics: BTreeMap<String, Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
}

impl Case {
    /// Runs the case on a [`TopologyTestDriver`].
    pub fn run(&self) -> Results {
        let mut results = Results::default();
        results.error = match self.topology() {
            Ok(topology) => self.drive(&topology, &mut results).err().map(|error| error.to_string()),
            Err(error) => Some(error.to_string()),
        };
        results
    }

    fn drive(&self, topology: &Topology, results: &mut Results) -> klamm_streams_core::Result<()> {
        results.description = topology.describe();
        let mut config = TestConfig::default();
        (config.application_id, config.task.budget.cache_bytes) = ("app".to_owned(), 0);
        // Without its cache, Kafka Streams sends the initial value as the old value of a new aggregate.
        config.task.flaw = Some(OperatorFlaw::InitialValueSentAsOld);
        let mut driver = TopologyTestDriver::with_config(topology, config)?;
        for (index, input) in self.inputs.iter().enumerate() {
            if let Some(ms) = input.wait {
                driver.advance_wall_clock_time(Duration::from_millis(ms))?;
            }
            driver.pipe_bytes(&input_topic(input.to), input.record())?;
            for topic in driver.produced_topic_names() {
                let lines = driver.read_bytes(&topic).into_iter().map(|record| line(index, &record));
                results.topics.entry(topic.to_string()).or_default().extend(lines);
            }
        }
        Ok(())
    }
}

impl Input {
    pub(crate) fn record(&self) -> BytesRecord {
        let [key, value, header] =
            [&self.key, &self.value, &self.header].map(|text| text.clone().map(Into::into));
        let headers = Vec::from_iter(header.map(|header| ("h".into(), Some(header))));
        Record { key, value, timestamp: self.timestamp, headers }
    }
}

fn line(index: usize, record: &BytesRecord) -> String {
    let (key, value) = (escaped(record.key.as_deref()), escaped(record.value.as_deref()));
    let headers = record.headers.iter().map(|(name, value)| format!(" {name}:{}", escaped(value.as_deref())));
    format!("{index}: {key} = {value} @{}{}", record.timestamp, headers.collect::<String>())
}

fn escaped(bytes: Option<&[u8]>) -> String {
    let Some(bytes) = bytes else { return "null".to_owned() };
    let mut text = String::from('\'');
    for &byte in bytes {
        if byte.is_ascii_graphic() && byte != b'%' {
            text.push(byte.into());
        } else {
            let _ = write!(text, "%{byte:02x}");
        }
    }
    text + "'"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generated_cases_are_valid_and_survive_json() {
        let mut with_output = 0;
        for seed in 1..=60 {
            let case = Case::generate(seed);
            assert_eq!(serde_json::from_str::<Case>(&serde_json::to_string(&case).unwrap()).unwrap(), case);
            let results = case.run();
            assert_eq!(results.error, None, "seed {seed}");
            with_output += usize::from(results.topics.keys().any(|topic| topic.starts_with("out-")));
        }
        assert!(with_output > 50, "only {with_output} cases have output");
    }
}
