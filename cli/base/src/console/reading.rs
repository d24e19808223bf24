//! Reading records of a topic as somebody wants to see them.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use klamm_core::client::admin::DescribedTopic;
use klamm_core::client::consumer::{
    Consumer, ConsumerCommand, ConsumerConfig, ConsumerOutcome, ConsumerRecord, OffsetReset, StartAt,
};
use klamm_core::types::{Offset, TopicPartition};
use klamm_wire::Str;

use super::Visit;
use super::fields::Fields;
use crate::connection::{AdminSession, ClusterOptions, entropy, runtime, spawn, split_named};
use crate::exit::{Exit, Failure};
use crate::when::parse_time;

/// How long one poll waits.
const POLL_MS: u32 = 100;
/// A search ends after so long, wherever it is.
const PATIENCE: Duration = Duration::from_secs(5);

/// What is looked for.
pub(super) struct Search {
    pub(super) topic: Str,
    /// All partitions if there is none.
    pub(super) partition: Option<i32>,
    begin: Begin,
    key: String,
    value: String,
    header: String,
    pub(super) count: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Begin {
    /// So that the newest records are found.
    Newest,
    Oldest,
    Offset(Offset),
    Time(i64),
}

/// What was found.
pub(super) struct Found {
    /// Ordered by time, the newest first.
    pub(super) records: Vec<ConsumerRecord>,
    /// How many records were looked at.
    pub(super) seen: usize,
    /// The search ended before the end of the topic.
    pub(super) is_cut: bool,
}

impl Search {
    /// What the fields of the page ask for.
    pub(super) fn of(fields: &Fields, count_max: usize) -> Result<Self, Failure> {
        let begin = match fields.text("begin") {
            "oldest" => Begin::Oldest,
            "offset" => Begin::Offset(fields.number("at")?.unwrap_or(0)),
            "time" => {
                let wrong = |why| Failure::new(Exit::Usage, "this is no time to begin at", why);
                Begin::Time(parse_time(fields.text("at")).map_err(wrong)?)
            }
            _ => Begin::Newest,
        };
        let lower = |name: &str| fields.text(name).to_lowercase();
        Ok(Self {
            topic: fields.needed("topic")?.into(),
            partition: fields.number("partition")?,
            begin,
            key: lower("key"),
            value: lower("value"),
            header: lower("header"),
            count: fields.number("count")?.unwrap_or(50).clamp(1, count_max),
        })
    }

    fn has_filter(&self) -> bool {
        !(self.key.is_empty() && self.value.is_empty() && self.header.is_empty())
    }

    fn selects(&self, record: &ConsumerRecord) -> bool {
        let has = |bytes: Option<&[u8]>, wanted: &str| {
            wanted.is_empty()
                || bytes.is_some_and(|bytes| String::from_utf8_lossy(bytes).to_lowercase().contains(wanted))
        };
        let header = self.header.is_empty()
            || record.headers.iter().any(|(name, value)| {
                name.to_lowercase().contains(&self.header)
                    || value.is_some() && has(value.as_deref(), &self.header)
            });
        header && has(record.key.as_deref(), &self.key) && has(record.value.as_deref(), &self.value)
    }
}

/// The first and the next offset of partitions.
pub(super) type Bounds = BTreeMap<TopicPartition, (Offset, Offset)>;

/// The partitions of a topic that somebody leads: nobody else knows their offsets.
pub(super) fn led(name: &Str, topic: &DescribedTopic) -> Vec<TopicPartition> {
    let led = topic.partitions.iter().filter(|(_, partition)| partition.leader.is_some());
    led.map(|(index, _)| TopicPartition { topic: name.clone(), partition: *index }).collect()
}

/// Where partitions begin and end, as far as their leaders answer soon.
pub(super) fn bounds(admin: &mut AdminSession, names: &[TopicPartition]) -> Result<Bounds, Failure> {
    let mut at = |timestamp: i64| {
        admin.list_offsets_soon(names.iter().map(|name| (name.clone(), timestamp)).collect())
    };
    let (starts, ends) = (at(-2)?, at(-1)?);
    let both = |name: &TopicPartition| match (starts.get(name)?, ends.get(name)?) {
        (Ok(start), Ok(end)) => Some((name.clone(), (start.offset, end.offset))),
        _ => None,
    };
    Ok(names.iter().filter_map(both).collect())
}

/// Looks for records, for as long as a visitor waits.
pub(super) fn find(visit: &mut Visit<'_>, search: &Search) -> Result<Found, Failure> {
    let described = visit.admin.describe_topics(Some(vec![search.topic.clone()]))?;
    let (topics, failure) = split_named("read", "topic", described);
    failure.map_or(Ok(()), Err)?;
    let mut names: Vec<TopicPartition> = topics.iter().flat_map(|(name, topic)| led(name, topic)).collect();
    names.retain(|name| search.partition.is_none_or(|wanted| wanted == name.partition));
    if names.is_empty() {
        let why = "there is no such partition, or nobody leads it";
        return Err(Failure::new(Exit::Failure, format!("cannot read topic {}", search.topic), why));
    }
    // Whoever searches the newest records looks at more of them than it wants to see.
    let back = if search.has_filter() { 100 * search.count } else { search.count };
    let back = i64::try_from(back).unwrap_or(i64::MAX);
    let mut places = Vec::new();
    let mut left: i64 = 0;
    for (name, (start, end)) in bounds(visit.admin, &names)? {
        let from = match search.begin {
            Begin::Newest => StartAt::Offset((end - back).max(start)),
            Begin::Oldest => StartAt::Earliest,
            Begin::Offset(offset) => StartAt::Offset(offset.clamp(start, end)),
            Begin::Time(ms) => StartAt::Timestamp(ms),
        };
        if start < end {
            left += end - start;
            places.push((name, from, end));
        }
    }
    if left == 0 {
        return Ok(Found { records: Vec::new(), seen: 0, is_cut: false });
    }
    read(&visit.session.options, search, places)
}

fn read(
    options: &ClusterOptions,
    search: &Search,
    places: Vec<(TopicPartition, StartAt, Offset)>,
) -> Result<Found, Failure> {
    let config = ConsumerConfig {
        cluster: options.config("klamm-console")?,
        auto_offset_reset: OffsetReset::Latest,
        ..ConsumerConfig::default()
    };
    let runtime = runtime(options)?;
    let mut client = spawn(&runtime, Consumer::new(config, entropy()));
    let mut open: BTreeMap<TopicPartition, Offset> =
        places.iter().map(|(name, _, end)| (name.clone(), *end)).collect();
    let assigned = places.into_iter().map(|(name, from, _)| (name, from)).collect();
    let (mut records, mut seen) = (Vec::new(), 0);
    let began = Instant::now();
    runtime.block_on(async {
        client.command(ConsumerCommand::Assign(assigned)).await;
        let mut silent = 0;
        while !open.is_empty() && began.elapsed() < PATIENCE && silent < 10 {
            client.command(ConsumerCommand::Poll { max_records: 500, timeout_ms: POLL_MS }).await;
            let polled = loop {
                match client.outcome().await {
                    Some(ConsumerOutcome::Polled(polled)) => break polled,
                    Some(ConsumerOutcome::Error(error)) => {
                        return Err(Failure::new(
                            Exit::Failure,
                            "cannot read the records",
                            format!("{error:?}"),
                        ));
                    }
                    Some(_) => {}
                    None => return Ok(()),
                }
            };
            // Markers of transactions may be the last in a log: nothing more comes there.
            silent = if polled.is_empty() && seen > 0 {
                silent + 5
            } else {
                silent + usize::from(polled.is_empty())
            };
            for record in polled {
                let Some(end) = open.get(&record.partition) else { continue };
                if record.offset + 1 >= *end {
                    open.remove(&record.partition);
                }
                seen += 1;
                if search.selects(&record) {
                    records.push(record);
                }
            }
            let is_enough = records.len() >= search.count && search.begin != Begin::Newest;
            if is_enough {
                break;
            }
        }
        Ok(())
    })?;
    let is_cut = !open.is_empty() && began.elapsed() >= PATIENCE || records.len() > search.count;
    records.sort_by_key(|record| (record.timestamp_ms, record.partition.partition, record.offset));
    if search.begin == Begin::Newest {
        records.reverse();
    }
    records.truncate(search.count);
    Ok(Found { records, seen, is_cut })
}
