//! `klamm consume`.

mod template;

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, IsTerminal as _, Write as _};

use bytes::Bytes;
use clap::{Args, ValueEnum};
use klamm_client::consumer::{
    ConsumerConfig, ConsumerRecord, GroupConfig, Isolation, OffsetReset, StartAt, TopicPattern,
};
use klamm_core::types::TopicPartition;

use crate::connection::{AdminSession, ClusterOptions, split};
use crate::consuming::{Consumed, Source, Until, consume, ends};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::groups::select_partitions;
use crate::logging::say;
use crate::record_json::record_as_json;
use crate::schemas::{self, Registry, RegistryOptions};
use crate::when::{parse_time, show_time};

/// Prints the records of topics.
#[derive(Debug, Args)]
pub struct Consume {
    /// Topics to consume, or TOPIC:0,1 for specific partitions
    #[arg(required = true, value_name = "TOPIC[:PARTITIONS]")]
    topics: Vec<String>,
    #[command(flatten)]
    cluster: ClusterOptions,
    /// Consume as a member of this group, starting at its committed offsets
    #[arg(short, long)]
    group: Option<String>,
    /// Start at the earliest offset; with --group, only in partitions without a committed offset
    #[arg(short = 's', long, conflicts_with_all = ["offset", "since"])]
    from_beginning: bool,
    /// Start at this offset; a negative value counts back from the log end
    #[arg(long, allow_negative_numbers = true, conflicts_with_all = ["since", "group"])]
    offset: Option<i64>,
    /// Start at this time: 2026-01-31T12:00:00Z, epoch milliseconds, or an age like 10m
    #[arg(long, value_name = "TIME", value_parser = parse_time, conflicts_with = "group")]
    since: Option<i64>,
    /// Exit after this many records
    #[arg(short = 'n', long)]
    count: Option<u64>,
    /// Exit at the current log end instead of waiting for new records
    #[arg(short, long)]
    exit_at_end: bool,
    /// Fields to print for each record (`-o json` prints all)
    #[arg(short, long, value_enum, default_value_t = Format::Value)]
    format: Format,
    /// Your own format, such as '%t %p %o %T %k %v %h\n'
    #[arg(long, conflicts_with = "format", value_parser = template::Template::parse)]
    template: Option<template::Template>,
    /// TOPIC is a pattern for the topics that exist now
    #[arg(short, long)]
    regex: bool,
    /// Separator between the fields of a line
    #[arg(long, default_value = "\t", hide_default_value = true)]
    separator: String,
    /// Skip records of open and aborted transactions (`isolation.level=read_committed`)
    #[arg(long)]
    read_committed: bool,
    /// The consumer's rack (`client.rack`); with `replica.selector.class` on the brokers, it fetches from a replica in
    /// this rack
    #[arg(long, value_name = "RACK", default_value = "", hide_default_value = true)]
    rack: String,
    #[command(flatten)]
    registry: RegistryOptions,
}

/// What is printed of each record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Format {
    /// The value
    Value,
    /// Key and value
    KeyValue,
    /// Partition, offset, timestamp, key, value and headers
    Full,
    /// The value in hexadecimal
    Hex,
}

fn may_have_schema(record: &ConsumerRecord) -> bool {
    [&record.key, &record.value].into_iter().flatten().any(|bytes| bytes.len() >= 5 && bytes[0] == 0)
        || record.headers.iter().any(|(name, _)| name.ends_with("_schema_id"))
}

/// The topics whose whole name matches, without internal ones.
fn matching(admin: &mut AdminSession, patterns: &[String]) -> Result<Vec<String>, Failure> {
    let pattern = TopicPattern::new(&patterns.join("|"))
        .map_err(|error| Failure::new(Exit::Usage, "cannot use the pattern", error))?;
    let names = admin
        .describe_topics(None)?
        .into_keys()
        .filter(|name| pattern.matches(name) && crate::internal_topics::owner(name).is_none());
    Some(names.map(|name| name.to_string()).collect::<Vec<_>>()).filter(|names| !names.is_empty()).ok_or_else(
        || {
            Failure::new(Exit::Failure, "cannot consume", "no topic matches the pattern")
                .next("it must match a whole name, as 'orders.*' does")
        },
    )
}

impl Consume {
    /// Does it.
    ///
    /// # Errors
    /// The sentence for stderr and the exit code.
    pub fn run(mut self, context: &Context) -> Outcome {
        let is_named = !self.registry.properties()?.is_empty();
        let named = if is_named { self.registry.connect()? } else { None };
        let mut admin = AdminSession::open(&self.cluster)?;
        if self.regex {
            self.topics = matching(&mut admin, &self.topics)?;
        }
        // The cluster is asked for its registry at the first record that may need it.
        // That needs its own thread, because the consumer's runtime has this one.
        let find = || {
            std::thread::scope(|scope| {
                scope.spawn(|| self.registry.connect()).join().expect("it does not panic")
            })
        };
        let registry = LazyCell::new(|| if is_named { Ok(named) } else { find() });
        let source = self.source(&mut admin)?;
        let config = ConsumerConfig {
            cluster: self.cluster.config("klamm-consume")?,
            group: self.group.as_deref().map(|group| GroupConfig::new(group.into())),
            client_rack: self.rack.as_str().into(),
            // Without a group it has an offset to begin with. Where that is gone, the first record that is left is the next.
            auto_offset_reset: if self.from_beginning || self.group.is_none() {
                OffsetReset::Earliest
            } else {
                OffsetReset::Latest
            },
            isolation: if self.read_committed {
                Isolation::ReadCommitted
            } else {
                Isolation::ReadUncommitted
            },
            ..ConsumerConfig::default()
        };
        let ends = if self.exit_at_end { Some(self.ends(&mut admin, &config)?) } else { None };
        // Whoever looks at a screen wants to know why nothing comes.
        let tells = io::stderr().is_terminal() && !context.is_json();
        let begins_at_end = !self.from_beginning && self.offset.is_none() && self.since.is_none();
        if tells && begins_at_end && self.group.is_none() && !self.exit_at_end {
            say("waiting for new records; use --from-beginning to read existing ones");
        }
        let reach = Some(self.cluster.clone());
        let until = Until { count: self.count, ends, silence: None, tells, reach };
        let mut stdout = klamm_net_client::terminal::RecordOutput::lock();
        let is_json = context.is_json();
        let mut decodes = self.format != Format::Hex;
        let take = |record: &ConsumerRecord| {
            if decodes
                && may_have_schema(record)
                && let Some(registry) = registry
                    .as_ref()
                    .map_err(|failure| io::Error::new(io::ErrorKind::InvalidData, failure.to_string()))?
            {
                match self.print_decoded(&mut stdout, &**registry, record, is_json, is_named) {
                    // A registry that the user has not named must not stop the command.
                    Err(error) if !is_named && error.kind() == io::ErrorKind::InvalidData => {
                        say(&format!(
                            "warning: from here on, records are printed without their schemas: {error}"
                        ));
                        decodes = false;
                    }
                    printed => return printed.and_then(|()| stdout.flush()),
                }
            }
            if is_json {
                writeln!(stdout, "{}", record_as_json(record))?;
            } else {
                self.print(&mut stdout, record)?;
            }
            stdout.flush()
        };
        let consumed = consume(&admin.runtime, config, source, &until, take)?;
        self.outcome(consumed)
    }

    /// What to consume.
    fn source(&self, admin: &mut AdminSession) -> Result<Source, Failure> {
        if self.group.is_some() {
            if self.topics.iter().any(|topic| topic.contains(':')) {
                let why = "the group assigns the partitions";
                return Err(Failure::new(Exit::Usage, "cannot select partitions with --group", why)
                    .next("remove the partition numbers or --group"));
            }
            return Ok(Source::Topics(self.topics.iter().map(|topic| topic.as_str().into()).collect()));
        }
        let partitions = select_partitions(admin, &self.topics)?;
        let starts = if let Some(offset) = self.offset {
            let (firsts, ends) = (offsets_at(admin, &partitions, -2)?, offsets_at(admin, &partitions, -1)?);
            let start = |name: TopicPartition| {
                let offset = within(offset, firsts[&name], ends[&name]);
                (name, StartAt::Offset(offset))
            };
            partitions.into_iter().map(start).collect()
        } else {
            let start = match self.since {
                Some(ms) => StartAt::Timestamp(ms),
                None if self.from_beginning => StartAt::Earliest,
                None => StartAt::Latest,
            };
            partitions.into_iter().map(|name| (name, start)).collect()
        };
        Ok(Source::Partitions(starts))
    }

    /// Where everything that is consumed ends now.
    fn ends(
        &self,
        admin: &mut AdminSession,
        config: &ConsumerConfig,
    ) -> Result<BTreeMap<TopicPartition, i64>, Failure> {
        let partitions = select_partitions(admin, &self.topics)?;
        let all = offsets_at(admin, &partitions, -1)?;
        if self.read_committed { ends(&admin.runtime, config, &partitions, &self.cluster) } else { Ok(all) }
    }

    /// An unavailable registry is an error, so that a group does not commit records that were shown as bytes.
    fn print_decoded(
        &self,
        out: &mut impl io::Write,
        registry: &dyn Registry,
        record: &ConsumerRecord,
        is_json: bool,
        is_named: bool,
    ) -> io::Result<()> {
        let (converted, found) = schemas::decoded_by(record, |part| {
            let decoded = if is_named || is_json {
                registry.decode(record, part)
            } else {
                registry.decode_plain(record, part)
            };
            // A binary number starts with a zero too.
            decoded.filter(|decoded| is_named || decoded.json.is_ok() || decoded.is_retriable)
        });
        if let Some(why) = found.iter().find_map(|(_, it)| it.json.as_ref().err().filter(|_| it.is_retriable))
        {
            return Err(io::Error::new(io::ErrorKind::InvalidData, why.clone()));
        }
        if !is_json {
            return self.print(out, &converted);
        }
        let mut json = record_as_json(record);
        for (part, decoded) in found {
            let name = part.name();
            json[format!("{name}_schema_id")] = decoded.id;
            match decoded
                .json
                .and_then(|text| serde_json::from_slice(&text).map_err(|error| error.to_string()))
            {
                Ok(value) => json[name] = value,
                Err(error) => json[format!("{name}_error")] = error.into(),
            }
        }
        writeln!(out, "{json}")
    }

    fn print(&self, out: &mut impl io::Write, record: &ConsumerRecord) -> io::Result<()> {
        if let Some(template) = &self.template {
            return template.write(out, record);
        }
        let separator = self.separator.as_bytes();
        let nothing = Bytes::new();
        let value = record.value.as_ref().unwrap_or(&nothing);
        match self.format {
            Format::Value => out.write_all(value)?,
            Format::Hex => value.iter().try_for_each(|byte| write!(out, "{byte:02x}"))?,
            Format::KeyValue => {
                out.write_all(record.key.as_ref().unwrap_or(&nothing))?;
                out.write_all(separator)?;
                out.write_all(value)?;
            }
            Format::Full => {
                write!(out, "{}", record.partition)?;
                out.write_all(separator)?;
                write!(out, "{}", record.offset)?;
                out.write_all(separator)?;
                write!(out, "{}", show_time(record.timestamp_ms))?;
                out.write_all(separator)?;
                out.write_all(record.key.as_deref().unwrap_or(b"-"))?;
                out.write_all(separator)?;
                out.write_all(record.value.as_deref().unwrap_or(b"-"))?;
                for (name, value) in &record.headers {
                    out.write_all(separator)?;
                    write!(out, "{name}=")?;
                    out.write_all(value.as_deref().unwrap_or(b"-"))?;
                }
            }
        }
        out.write_all(b"\n")
    }

    fn outcome(&self, consumed: Consumed) -> Outcome {
        let wanted = self.count.unwrap_or(0);
        if consumed.count < wanted && consumed.interrupted {
            let what = format!("stopped after {} of {wanted} records", consumed.count);
            return Err(Failure::new(Exit::Interrupted, what, "interrupted"));
        }
        Ok(())
    }
}

/// The offset that is meant in a log from `first` to `end`: counted from the end if negative, and never outside.
fn within(offset: i64, first: i64, end: i64) -> i64 {
    let wanted = if offset < 0 { end + offset } else { offset };
    wanted.min(end).max(first)
}

fn offsets_at(
    admin: &mut AdminSession,
    partitions: &BTreeSet<TopicPartition>,
    timestamp: i64,
) -> Result<BTreeMap<TopicPartition, i64>, Failure> {
    let asked = partitions.iter().map(|name| (name.clone(), timestamp)).collect();
    let (offsets, failure) = split("cannot look up offsets", admin.list_offsets(asked)?, ToString::to_string);
    match failure {
        Some(failure) => Err(failure),
        None => Ok(offsets.into_iter().map(|(name, listed)| (name, listed.offset)).collect()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: whoever asks for more than there is gets what there is.
    #[test]
    fn offsets_lie_within_the_log() {
        for (offset, meant) in [(-3, 9), (-100, 2), (0, 2), (5, 5), (100, 12), (i64::MIN, 2)] {
            assert_eq!(within(offset, 2, 12), meant, "{offset}");
        }
    }
}
