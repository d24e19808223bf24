//! `kafka-get-offsets`.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use clap::Args;
use klamm_core::types::TopicPartition;
use klamm_wire::Str;

use super::{KafkaServer, TopicFilter};
use crate::connection::{AdminSession, split};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::groups::partitions;
use crate::logging::say;
use crate::render::print_line;

/// Prints offsets of topics as topic:partition:offset, with the flags of Kafka's tool.
#[derive(Debug, Args)]
pub struct KafkaGetOffsets {
    #[command(flatten)]
    server: KafkaServer,
    /// Regular expressions of topics, separated by commas
    #[arg(long)]
    topic: Option<String>,
    /// Only these partitions, separated by commas
    #[arg(long, value_delimiter = ',')]
    partitions: Vec<i32>,
    /// Topic and partition patterns: t:1 (one partition), t:0-3 (partitions 0 to 2), t:5- and t:-3 (open ranges), t
    /// (all partitions), :1 (all topics)
    #[arg(long, value_name = "TOPIC:PARTITIONS,...", value_delimiter = ',', conflicts_with_all = ["topic", "partitions"])]
    topic_partitions: Vec<String>,
    /// latest, earliest, max-timestamp, earliest-local, latest-tiered, earliest-pending-upload, or milliseconds since the epoch
    #[arg(long, default_value = "latest", allow_negative_numbers = true)]
    time: String,
    /// Exclude internal topics
    #[arg(long)]
    exclude_internal_topics: bool,
}

/// Some partitions of the topics that match.
struct Rule {
    topics: TopicFilter,
    /// Half-open.
    partitions: Range<i32>,
}

impl Rule {
    /// Source: Kafka's `GetOffsetShell.parseRuleSpec`.
    fn parse(text: &str) -> Result<Self, Failure> {
        let (topics, partitions) = text.split_once(':').unwrap_or((text, ""));
        let wrong = |_| {
            let why = "expected topic, topic:1, topic:0-3, topic:5- or topic:-3";
            Failure::new(Exit::Usage, format!("invalid partition pattern `{text}`"), why)
        };
        let end =
            |text: &str, open: i32| if text.is_empty() { Ok(open) } else { text.parse().map_err(wrong) };
        let partitions = match partitions.split_once('-') {
            Some((from, to)) => end(from, 0)?..end(to, i32::MAX)?,
            None if partitions.is_empty() => 0..i32::MAX,
            None => end(partitions, 0)?..end(partitions, 0)?.saturating_add(1),
        };
        Ok(Self { topics: TopicFilter::new((!topics.is_empty()).then_some(topics))?, partitions })
    }

    fn matches(&self, name: &TopicPartition) -> bool {
        self.partitions.contains(&name.partition) && self.topics.matches(&name.topic)
    }
}

impl KafkaGetOffsets {
    pub(crate) fn run(self, _: &Context) -> Outcome {
        let timestamp = match self.time.as_str() {
            "latest" => -1,
            "earliest" => -2,
            "max-timestamp" => -3,
            "earliest-local" => -4,
            "latest-tiered" => -5,
            "earliest-pending-upload" => -6,
            ms => ms.parse().map_err(|_| {
                let why = "expected latest, earliest, max-timestamp, or milliseconds since the epoch";
                Failure::new(Exit::Usage, format!("Malformed time argument {ms}"), why)
            })?,
        };
        let rules: Vec<Rule> = match self.topic_partitions.as_slice() {
            [] => vec![Rule { topics: TopicFilter::new(self.topic.as_deref())?, partitions: 0..i32::MAX }],
            rules => rules.iter().map(|rule| Rule::parse(rule)).collect::<Result<_, _>>()?,
        };
        let mut admin = AdminSession::open(&self.server.options()?)?;
        let (mut topics, _) = split("", admin.describe_topics(None)?, Str::to_string);
        topics.retain(|_, topic| !(self.exclude_internal_topics && topic.is_internal));
        for (rule, name) in rules.iter().flat_map(|rule| topics.keys().map(move |name| (rule, name))) {
            rule.topics.try_match(name)?;
        }
        let chosen = |name: &TopicPartition| {
            (self.partitions.is_empty() || self.partitions.contains(&name.partition))
                && rules.iter().any(|rule| rule.matches(name))
        };
        let names: BTreeSet<TopicPartition> =
            topics.iter().flat_map(|(name, topic)| partitions(name, topic)).filter(chosen).collect();
        if names.is_empty() {
            let why = "Could not match any topic-partitions with the specified filters";
            return Err(Failure::new(Exit::Failure, "Error occurred", why));
        }
        let asked: BTreeMap<TopicPartition, i64> = names.into_iter().map(|name| (name, timestamp)).collect();
        for (name, offset) in admin.list_offsets(asked)? {
            match offset {
                // Nothing is as young as that.
                Ok(listed) if listed.offset < 0 => {}
                Ok(listed) => print_line(&format!("{}:{}:{}", name.topic, name.partition, listed.offset)),
                Err(error) => {
                    say(&format!("Skip getting offsets for topic-partition {name} due to error: {error}"));
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: every form of a rule means what it means to Kafka's tool. Source: `GetOffsetShellParsingTest`.
    #[test]
    fn rules_choose_partitions() {
        let chosen = |rule: &str, topic: &str| -> Vec<i32> {
            let rule = Rule::parse(rule).expect(rule);
            let name = |partition| TopicPartition { topic: topic.into(), partition };
            (0..6).filter(|partition| rule.matches(&name(*partition))).collect()
        };
        assert_eq!(chosen("t:1", "t"), [1]);
        assert_eq!(chosen("t:1-3", "t"), [1, 2]);
        assert_eq!(chosen("t:4-", "t"), [4, 5]);
        assert_eq!(chosen("t.*:-2", "test"), [0, 1]);
        assert_eq!(chosen(":3", "any"), [3]);
        assert_eq!(chosen("t", "t").len(), 6);
        assert!(chosen("t", "u").is_empty());
        assert!(Rule::parse("t:a").is_err());
    }
}
