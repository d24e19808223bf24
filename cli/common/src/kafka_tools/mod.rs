//! The options that all of Kafka's tools share, and the console producer and consumer, which the schema commands extend.

mod console_consumer;
mod console_producer;
mod coordinator_records;
#[doc(hidden)]
pub mod formatter;

pub use console_consumer::KafkaConsoleConsumer;
pub use console_producer::KafkaConsoleProducer;

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::Args;
use klamm_java::Regex;
use klamm_wire::Str;

use crate::client_properties::ClientProperties;
use crate::connection::ClusterOptions;
use crate::exit::{Exit, Failure};

/// How Kafka's tools are told where the cluster is.
#[derive(Debug, Args)]
pub struct KafkaServer {
    /// Brokers to connect to
    #[arg(long, alias = "broker-list", value_name = "HOST:PORT,...")]
    pub bootstrap_server: String,
    /// A client properties file
    #[arg(long, aliases = ["producer.config", "consumer.config", "consumer-config", "admin.config"], value_name = "FILE")]
    pub command_config: Option<PathBuf>,
}

impl KafkaServer {
    /// The cluster, with what the file says about the client.
    pub fn options(&self) -> Result<ClusterOptions, Failure> {
        self.options_with(&[])
    }

    /// The same with settings from the command line, which are stronger than the file's.
    #[doc(hidden)]
    pub fn options_with(&self, properties: &[(String, String)]) -> Result<ClusterOptions, Failure> {
        let properties = ClientProperties::read(self.command_config.as_deref(), properties)?;
        ClusterOptions::of(&self.bootstrap_server).with(properties)
    }
}

/// Which topics are meant: a comma-separated list of regular expressions, each for the whole name.
#[derive(Debug)]
pub struct TopicFilter(Option<Regex>);

impl TopicFilter {
    /// Without a text, all topics.
    pub fn new(text: Option<&str>) -> Result<Self, Failure> {
        let Some(text) = text else { return Ok(Self(None)) };
        let pattern = text.trim().replace(',', "|").replace(' ', "");
        let pattern = pattern.trim_matches(['"', '\'']);
        match Regex::new(pattern) {
            Ok(regex) => Ok(Self(Some(regex))),
            Err(error) => Err(Failure::new(Exit::Usage, format!("`{text}` matches no topic"), error)),
        }
    }

    /// Whether a topic is meant.
    pub fn matches(&self, topic: &Str) -> bool {
        self.try_match(topic).unwrap_or(false)
    }

    /// Keeps the topics that are meant. It fails if a match exceeds its limit, because the topic could be meant.
    #[doc(hidden)]
    pub fn select<T>(&self, topics: BTreeMap<Str, T>) -> Result<BTreeMap<Str, T>, Failure> {
        let is_meant = |(name, topic)| Ok(self.try_match(&name)?.then_some((name, topic)));
        topics.into_iter().map(is_meant).filter_map(Result::transpose).collect()
    }

    /// Like [`Self::matches`], but a match that exceeds its limit is an error.
    #[doc(hidden)]
    pub fn try_match(&self, topic: &Str) -> Result<bool, Failure> {
        let outcome = self.0.as_ref().map_or(Ok(true), |regex| regex.matches(topic));
        outcome.map_err(|error| Failure::new(Exit::Usage, format!("cannot match the topic {topic}"), error))
    }
}

/// Splits `name=value` of `--property` and its relatives.
pub fn parse_property(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((name, value)) => Ok((name.to_owned(), value.to_owned())),
        None => Err("expected NAME=VALUE".into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: a filter is for whole names, and commas separate alternatives.
    #[test]
    fn a_topic_filter_matches_whole_names() {
        let filter = TopicFilter::new(Some("a.*,b")).unwrap();
        let matching = ["a", "abc", "b", "bc", "xa"].map(|topic| filter.matches(&topic.into()));
        assert_eq!(matching, [true, true, true, false, false]);

        let filter = TopicFilter::new(Some(r"(?!_)(a|aa)+\1b")).unwrap();
        let select = |name: &str| filter.select(BTreeMap::from([(name.into(), ())])).map(|kept| kept.len());
        assert_eq!(
            [select("aab").ok(), select("_aab").ok(), select(&"a".repeat(100)).ok()],
            [Some(1), Some(0), None]
        );
    }
}
