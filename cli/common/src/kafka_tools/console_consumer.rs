//! `kafka-console-consumer`.

use std::io::{self, Write as _};
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use klamm_client::consumer::{ConsumerConfig, ConsumerRecord, GroupConfig, OffsetReset, StartAt};
use klamm_common::types::TopicPartition;

use super::formatter::Formatter;
use super::{KafkaServer, TopicFilter, parse_property};
use crate::client_properties::isolation;
use crate::connection::{AdminSession, ClusterOptions, split};
use crate::consuming::{Source, Until, consume};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::groups::partitions;
use crate::logging::say;
use crate::properties::Properties;
use crate::render::print_line;
use crate::schemas::Decoder;

/// Prints the records of topics, with the flags of Kafka's tool.
#[derive(Debug, Args)]
pub struct KafkaConsoleConsumer {
    #[command(flatten)]
    server: KafkaServer,
    /// Topic to consume
    #[arg(long, required_unless_present = "include")]
    topic: Option<String>,
    /// Regular expression of the topics to consume
    #[arg(long, conflicts_with_all = ["topic", "partition"])]
    include: Option<String>,
    /// Consume only this partition
    #[arg(long, requires = "topic")]
    partition: Option<i32>,
    /// Start position in the partition: an offset, earliest or latest
    #[arg(long, requires = "partition")]
    offset: Option<String>,
    /// Start at the earliest offset if the group has no committed offset
    #[arg(long)]
    from_beginning: bool,
    /// Exit after this many records
    #[arg(long)]
    max_messages: Option<u64>,
    /// Exit if no record arrives for this many milliseconds
    #[arg(long)]
    timeout_ms: Option<u64>,
    /// Consumer group id [default: a generated id]
    #[arg(long, conflicts_with = "partition")]
    group: Option<String>,
    /// read_uncommitted (the default) or read_committed
    #[arg(long)]
    isolation_level: Option<String>,
    /// Formatter class: DefaultMessageFormatter, LoggingMessageFormatter, NoOpMessageFormatter; for internal topics
    /// OffsetsMessageFormatter, GroupMetadataMessageFormatter, TransactionLogMessageFormatter,
    /// ShareGroupMessageFormatter
    #[arg(long, value_name = "CLASS")]
    formatter: Option<String>,
    /// Formatter property: print.key, print.value, print.partition, print.offset, print.timestamp, print.headers,
    /// print.epoch, key.separator, line.separator, headers.separator, null.literal, key.deserializer,
    /// value.deserializer, headers.deserializer
    #[arg(long = "formatter-property", alias = "property", value_name = "NAME=VALUE", value_parser = parse_property)]
    properties: Vec<(String, String)>,
    /// A file of formatter properties
    #[arg(long, value_name = "FILE")]
    formatter_config: Option<PathBuf>,
    /// Deserializer class for keys, such as org.apache.kafka.common.serialization.LongDeserializer
    #[arg(long, value_name = "CLASS")]
    key_deserializer: Option<String>,
    /// Deserializer class for values
    #[arg(long, value_name = "CLASS")]
    value_deserializer: Option<String>,
    /// Skip a record that cannot be formatted instead of exiting
    #[arg(long)]
    skip_message_on_error: bool,
    /// Print lifecycle events for Kafka's system tests
    #[arg(long, hide = true)]
    enable_systest_events: bool,
    /// A consumer property, such as auto.offset.reset=earliest; overrides --command-config
    #[arg(long = "command-property", alias = "consumer-property", value_name = "NAME=VALUE",
          value_parser = parse_property)]
    consumer_properties: Vec<(String, String)>,
}

impl KafkaConsoleConsumer {
    /// Does it.
    ///
    /// # Errors
    /// The sentence for stderr and the exit code.
    pub fn run(self, _: &Context) -> Outcome {
        self.run_decoded(|_| Ok(None))
    }

    /// The same with a decoder. `decoder` gets the formatter's properties, and removes those that it uses.
    ///
    /// # Errors
    /// The sentence for stderr and the exit code.
    pub fn run_decoded(
        self,
        decoder: impl FnOnce(&mut Vec<(String, String)>) -> Result<Option<Decoder>, Failure>,
    ) -> Outcome {
        let mut properties = self.formatter_properties()?;
        let decoder = decoder(&mut properties)?;
        let formatter = Formatter::new(self.formatter.as_deref(), &properties)?;
        let options = self.server.options_with(&self.consumer_properties)?;
        let config = self.config(&options)?;
        let mut admin = AdminSession::open(&options)?;
        let source = self.source(&mut admin)?;
        let silence = self.timeout_ms.map(Duration::from_millis);
        let until = Until { count: self.max_messages, silence, ..Until::default() };
        let mut stdout = klamm_net_client::terminal::RecordOutput::lock();
        let take = |record: &ConsumerRecord| {
            let decoded = decoder.as_ref().map(|decode| decode(record)).transpose();
            let decoded = decoded.map_err(|why| io::Error::new(io::ErrorKind::InvalidData, why))?;
            match formatter.write(&mut stdout, decoded.as_ref().unwrap_or(record), None) {
                Err(error) if self.skip_message_on_error && error.kind() == io::ErrorKind::InvalidData => {
                    say(&format!("skipping {} at offset {}: {error}", record.partition, record.offset));
                }
                written => written?,
            }
            stdout.flush()
        };
        let consumed = consume(&admin.runtime, config, source, &until, take)?;
        if consumed.silent {
            eprintln!("No record arrived for {} ms.", self.timeout_ms.unwrap_or_default());
        }
        eprintln!("Processed a total of {} messages", consumed.count);
        if self.enable_systest_events {
            print_line("shutdown_complete");
        }
        Ok(())
    }

    /// Settings from everywhere. What is said directly is stronger, and must not contradict the others where Kafka's tool
    /// refuses that.
    fn config(&self, options: &ClusterOptions) -> Result<ConsumerConfig, Failure> {
        let properties = &options.properties;
        let mut config = ConsumerConfig {
            cluster: options.config("console-consumer")?,
            auto_offset_reset: if self.from_beginning { OffsetReset::Earliest } else { OffsetReset::Latest },
            ..ConsumerConfig::default()
        };
        if self.partition.is_none() {
            // Kafka's tool draws a group name and commits nothing under it.
            let (named, known) = (self.group.as_deref(), properties.get("group.id"));
            if let (Some(named), Some(known)) = (named, known)
                && named != known
            {
                let what = "The group ids provided in different places do not match";
                return Err(Failure::new(Exit::Usage, what, format!("'{named}' and '{known}'")));
            }
            config.enable_auto_commit = named.or(known).is_some();
            let drawn = format!("console-consumer-{}", std::process::id());
            config.group = Some(GroupConfig::new(named.or(known).unwrap_or(&drawn).into()));
        }
        properties.consumer(&mut config)?;
        if self.partition.is_some() {
            config.group = None;
        }
        if self.from_beginning && config.auto_offset_reset != OffsetReset::Earliest {
            let why = "it conflicts with auto.offset.reset; remove one of them";
            return Err(Failure::new(Exit::Usage, "cannot use --from-beginning", why));
        }
        if let Some(level) = &self.isolation_level {
            config.isolation = isolation(level).ok_or_else(|| {
                let what = format!("invalid isolation level `{level}`");
                Failure::new(Exit::Usage, what, "expected read_committed or read_uncommitted")
            })?;
        }
        Ok(config)
    }

    fn formatter_properties(&self) -> Result<Vec<(String, String)>, Failure> {
        let mut properties = Vec::new();
        if let Some(file) = &self.formatter_config {
            let file = Properties::read(file)?;
            properties.extend(file.pairs().map(|(name, value)| (name.to_owned(), value.to_owned())));
        }
        for (name, class) in
            [("key.deserializer", &self.key_deserializer), ("value.deserializer", &self.value_deserializer)]
        {
            properties.extend(class.clone().map(|class| (name.to_owned(), class)));
        }
        properties.extend(self.properties.iter().cloned());
        Ok(properties)
    }

    /// What to consume.
    fn source(&self, admin: &mut AdminSession) -> Result<Source, Failure> {
        if let (Some(topic), Some(partition)) = (&self.topic, self.partition) {
            let name = TopicPartition { topic: topic.as_str().into(), partition };
            let start = match self.offset.as_deref() {
                Some("earliest") => StartAt::Earliest,
                Some("latest") => StartAt::Latest,
                Some(offset) => StartAt::Offset(offset.parse().map_err(|_| {
                    let what = format!("The provided offset value '{offset}' is incorrect");
                    Failure::new(Exit::Usage, what, "expected earliest, latest or a number")
                })?),
                None if self.from_beginning => StartAt::Earliest,
                None => StartAt::Latest,
            };
            return Ok(Source::Partitions(vec![(name, start)]));
        }
        if let Some(topic) = &self.topic {
            return Ok(Source::Topics(vec![topic.as_str().into()]));
        }
        let filter = TopicFilter::new(self.include.as_deref())?;
        let (topics, _) = split("", admin.describe_topics(None)?, ToString::to_string);
        let topics = filter.select(topics)?;
        let matching: Vec<_> = topics.iter().filter(|(_, topic)| !topic.is_internal).collect();
        if matching.iter().all(|(name, topic)| partitions(name, topic).is_empty()) {
            return Err(Failure::new(Exit::Failure, "nothing to consume", "no topic matches --include"));
        }
        Ok(Source::Topics(matching.into_iter().map(|(name, _)| name.clone()).collect()))
    }
}
