//! Searching the records of a topic.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use klamm_client::admin::DescribedTopic;
use klamm_client::consumer::ConsumerRecord;
use klamm_core::types::{Offset, TopicPartition};
use klamm_wire::Str;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::decoding::Decoders;
use super::filter::Filter;
use super::scan::{Ranges, Scanner};
use super::selection::{Selected, Wanted};
use crate::fields::Fields;
use crate::{Visit, wait};
use klamm_cli_base::connection::{AdminSession, split_named};
use klamm_cli_base::exit::{Exit, Failure};
use klamm_cli_base::schemas::Part;
use klamm_cli_base::when::parse_time;

/// What a page, or one part of an export, holds at most.
const BYTES_MAX: usize = 8 << 20;
/// How long a search waits for others to finish.
const QUEUE: Duration = Duration::from_secs(10);

/// What is looked for.
pub(crate) struct Search {
    pub(crate) topic: Str,
    /// All partitions if there is none.
    pub(crate) partition: Option<i32>,
    begin: Begin,
    key: String,
    value: String,
    header: String,
    pub(super) filter: Filter,
    pub(super) decoders: Decoders,
    pub(crate) count: usize,
    /// Where an earlier page stopped, by partition: the next offset, or the end of the rest for the newest records.
    resume: Option<BTreeMap<i32, Offset>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Begin {
    /// So that the newest records are found.
    Newest,
    Oldest,
    Offset(Offset),
    Time(i64),
}

impl Search {
    /// What the fields of the page ask for.
    pub(crate) fn of(fields: &Fields, count_max: usize) -> Result<Self, Failure> {
        let begin = match fields.text("begin") {
            "oldest" => Begin::Oldest,
            "offset" => Begin::Offset(fields.number("at")?.unwrap_or(0)),
            "time" => {
                let wrong = |why| Failure::new(Exit::Usage, "invalid start time", why);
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
            filter: Filter::parse(fields.text("filter"))
                .map_err(|why| Failure::new(Exit::Usage, "invalid filter", why))?,
            decoders: Decoders::of(fields),
            count: fields.number("count")?.unwrap_or(50).clamp(1, count_max),
            resume: fields.is_set("resume").then(|| parse_resume(fields.text("resume"))).transpose()?,
        })
    }

    /// The search for the record at one offset.
    pub(crate) fn at(topic: &str, partition: i32, offset: Offset) -> Self {
        let (key, value, header, filter, decoders) = Default::default();
        let (topic, begin) = (topic.into(), Begin::Offset(offset));
        Self {
            topic,
            partition: Some(partition),
            begin,
            key,
            value,
            header,
            filter,
            decoders,
            count: 1,
            resume: None,
        }
    }

    pub(crate) fn is_newest_first(&self) -> bool {
        self.begin == Begin::Newest
    }

    /// The value of the field `resume` that continues with `rest`.
    pub(crate) fn resume(&self, rest: &Ranges) -> String {
        let place = |(partition, (from, to)): (&i32, &(Offset, Offset))| {
            format!("{partition}.{}", if self.is_newest_first() { to } else { from })
        };
        rest.iter().map(place).collect::<Vec<_>>().join("_")
    }

    pub(crate) fn has_filter(&self) -> bool {
        !(self.key.is_empty() && self.value.is_empty() && self.header.is_empty() && self.filter.is_empty())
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
        let contains = |part: Part, text: &str| {
            text.is_empty() || has(self.decoders.decode(record, part).content.bytes(), text)
        };
        header
            && contains(Part::Key, &self.key)
            && contains(Part::Value, &self.value)
            && self.filter.matches(record, &self.decoders)
    }
}

/// The first and the next offset of partitions.
pub(crate) type Bounds = BTreeMap<TopicPartition, (Offset, Offset)>;

/// The partitions of a topic that somebody leads: nobody else knows their offsets.
pub(crate) fn led(name: &Str, topic: &DescribedTopic) -> Vec<TopicPartition> {
    let led = topic.partitions.iter().filter(|(_, partition)| partition.leader.is_some());
    led.map(|(index, _)| TopicPartition { topic: name.clone(), partition: *index }).collect()
}

/// Where partitions begin and end, as far as their leaders answer soon.
pub(crate) fn bounds(admin: &mut AdminSession, names: &[TopicPartition]) -> Result<Bounds, Failure> {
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

fn parse_resume(text: &str) -> Result<BTreeMap<i32, Offset>, Failure> {
    let place = |place: &str| {
        let (partition, offset) = place.split_once('.')?;
        Some((partition.parse().ok()?, offset.parse().ok()?))
    };
    let wrong = || {
        Failure::new(Exit::Usage, "cannot continue the search", "the link is invalid").next("search again")
    };
    text.split('_').map(place).collect::<Option<_>>().ok_or_else(wrong)
}

/// A search in progress.
pub(crate) struct Reading {
    search: Search,
    scanner: Scanner,
    /// What has not been returned yet. Records that are appended meanwhile are not part of it.
    pub(crate) rest: Ranges,
    /// Partitions that are left out because their leader does not respond.
    pub(crate) unavailable: Vec<i32>,
    /// How many partitions [`next`](Self::next) selects from.
    pub(crate) partitions_max: usize,
    _permit: OwnedSemaphorePermit,
}

impl Reading {
    /// Looks up the offsets to search. `permits` bounds how many searches hold memory at the same time.
    pub(crate) fn begin(
        visit: &mut Visit<'_>,
        mut search: Search,
        permits: &Arc<Semaphore>,
    ) -> Result<Self, Failure> {
        search.decoders.registry = visit.registry();
        let failed =
            |why: &str| Failure::new(Exit::Failure, format!("cannot read topic {}", search.topic), why);
        let described = visit.admin.describe_topics(Some(vec![search.topic.clone()]))?;
        let (topics, failure) = split_named("read", "topic", described);
        failure.map_or(Ok(()), Err)?;
        let is_wanted = |partition: &i32| {
            search.partition.is_none_or(|wanted| wanted == *partition)
                && search.resume.as_ref().is_none_or(|resume| resume.contains_key(partition))
        };
        let mut names: Vec<TopicPartition> =
            topics.iter().flat_map(|(name, topic)| led(name, topic)).collect();
        names.retain(|name| is_wanted(&name.partition));
        if names.is_empty() {
            return Err(failed("there is no such partition, or it has no leader"));
        }
        let mut rest = ranges(visit.admin, &search, &names)?;
        let all = topics.values().flat_map(|topic| topic.partitions.keys().copied());
        let unavailable =
            all.filter(|partition| is_wanted(partition) && !rest.contains_key(partition)).collect();
        rest.retain(|_, (from, to)| from < to);
        let permit = async { tokio::time::timeout(QUEUE, permits.clone().acquire_owned()).await };
        let Ok(Ok(_permit)) = wait(permit) else {
            return Err(
                failed("too many searches or exports are running").next("try again when they have finished")
            );
        };
        let scanner = Scanner::open(&visit.session.login.options, &search.topic, rest.len())?;
        Ok(Self { search, scanner, rest, unavailable, partitions_max: usize::MAX, _permit })
    }

    pub(crate) fn search(&self) -> &Search {
        &self.search
    }

    /// What `keep` makes of the next matches, and how many records were read for them. `keep` also returns a size in bytes.
    pub(crate) fn next<T>(
        &mut self,
        keep: &dyn Fn(&ConsumerRecord) -> (T, usize),
    ) -> Result<(Vec<T>, usize), Failure> {
        self.next_if(&|record| Some(keep(record)))
    }

    /// The same, without the records of which `keep` keeps nothing.
    pub(crate) fn next_if<T>(
        &mut self,
        keep: &dyn Fn(&ConsumerRecord) -> Option<(T, usize)>,
    ) -> Result<(Vec<T>, usize), Failure> {
        let Self { search, scanner, .. } = self;
        let mask = super::Mask::of(&search.topic);
        let keep = |record: &ConsumerRecord| {
            let masked = mask.as_ref().map(|mask| mask.apply(record, &search.decoders));
            let record = masked.as_ref().unwrap_or(record);
            search.selects(record).then(|| keep(record))?
        };
        let wanted = Wanted {
            is_newest_first: search.is_newest_first(),
            count_max: search.count,
            bytes_max: BYTES_MAX,
            keep: &keep,
        };
        let ranges: Ranges =
            self.rest.iter().take(self.partitions_max).map(|(index, range)| (*index, *range)).collect();
        let Selected { items, seen, rest } =
            wanted.select(&ranges, &mut |ranges, deadline, take| scanner.scan(ranges, deadline, take))?;
        if !rest.is_empty() && rest == ranges {
            let what = format!("cannot read topic {}", search.topic);
            return Err(Failure::new(
                Exit::Unreachable,
                what,
                "the partition leaders did not respond in time",
            ));
        }
        self.rest.retain(|partition, _| !ranges.contains_key(partition));
        self.rest.extend(rest);
        Ok((items, seen))
    }
}

/// The offsets that a search covers in those partitions whose leaders respond.
fn ranges(admin: &mut AdminSession, search: &Search, names: &[TopicPartition]) -> Result<Ranges, Failure> {
    let by_time = match search.begin {
        Begin::Time(ms) => {
            admin.list_offsets(names.iter().map(|name| (name.clone(), ms.max(0))).collect())?
        }
        _ => BTreeMap::new(),
    };
    let range = |(name, (start, end)): (TopicPartition, (Offset, Offset))| {
        let within = |offset: Offset| offset.min(end).max(start);
        let resume = search.resume.as_ref().and_then(|resume| resume.get(&name.partition));
        let range = match (search.begin, resume) {
            (Begin::Newest, Some(to)) => (start, within(*to)),
            (_, Some(from)) => (within(*from), end),
            (Begin::Newest | Begin::Oldest, None) => (start, end),
            (Begin::Offset(offset), None) => (within(offset), end),
            (Begin::Time(_), None) => match by_time.get(&name)?.ok()?.offset {
                ..0 => (end, end),
                offset => (within(offset), end),
            },
        };
        Some((name.partition, range))
    };
    Ok(bounds(admin, names)?.into_iter().filter_map(range).collect())
}

/// The record at exactly this offset.
pub(crate) fn record_at(
    visit: &mut Visit<'_>,
    topic: &str,
    partition: i32,
    offset: Offset,
) -> Result<ConsumerRecord, Failure> {
    let permits = visit.console.searches.clone();
    let mut reading = Reading::begin(visit, Search::at(topic, partition, offset), &permits)?;
    let (records, _) = reading.next(&|record| (record.clone(), record.payload_bytes()))?;
    records.into_iter().find(|record| record.offset == offset).ok_or_else(|| {
        let what = format!("cannot read offset {offset} of {topic}-{partition}");
        Failure::new(
            Exit::Failure,
            what,
            "there is no such record; retention or compaction may have deleted it",
        )
    })
}
