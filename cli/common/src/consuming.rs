//! Records in, lines out: what `consume` and Kafka's console consumer share.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::pin::pin;
use std::time::{Duration, Instant};

use klamm_client::consumer::{ConsumerConfig, ConsumerError, ConsumerOptions, ConsumerRecord, StartAt};
use klamm_common::types::{Offset, TopicPartition};
use klamm_net_client::{Cause, Consumer, Error, ErrorKind, Event, PollOptions};
use klamm_wire::Str;

use crate::connection::{ClusterOptions, Runtime, unanswered};
use crate::exit::{Exit, Failure};
use crate::logging::say;
use crate::names;
use crate::render::counted;
use crate::stopping::StopRequest;
use crate::waiting::{login_failure, watch_peers};

/// How long one poll waits, so that the other ends of a run are looked at in between.
const POLL: Duration = Duration::from_millis(200);
/// How long closing may take; the group finds out by itself after its session timeout.
const CLOSE_MAX: Duration = Duration::from_secs(5);
/// What to do about partitions that do not get any further.
const LOOK_AT_BROKERS: &str = "see `klamm cluster status`, or increase --timeout";

/// What is consumed.
#[derive(Clone, Debug)]
pub enum Source {
    /// As a member of the group.
    Topics(Vec<Str>),
    /// By hand.
    Partitions(Vec<(TopicPartition, StartAt)>),
}

/// When a run ends, whatever comes first. Without any, it goes on until it is interrupted.
#[derive(Clone, Debug, Default)]
pub struct Until {
    /// After so many records.
    pub count: Option<u64>,
    /// When everything below these offsets was seen; in a group, as far as this member has the partitions.
    pub ends: Option<BTreeMap<TopicPartition, Offset>>,
    /// After so long without a record.
    pub silence: Option<Duration>,
    /// Says which partitions a group gives this member, and takes away.
    pub tells: bool,
    /// Fails when no broker answers for as long as these options say, or when `ends` do not come nearer for as long.
    /// Without them it is tried for ever.
    pub reach: Option<ClusterOptions>,
}

/// How a run ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Consumed {
    /// Records that were handed over.
    pub count: u64,
    /// Whether it was stopped from outside.
    pub interrupted: bool,
    /// Whether it ended for lack of records.
    pub silent: bool,
}

/// Consumes until an end is reached, commits and leaves the group. `take` sees each record in order; what it could not
/// write is not committed. If nobody reads any more (`| head`), that is an end like any other.
///
/// # Errors
/// The consumer cannot go on, or [`Until::reach`] has given up.
pub fn consume(
    runtime: &Runtime,
    config: ConsumerConfig,
    source: Source,
    until: &Until,
    mut take: impl FnMut(&ConsumerRecord) -> io::Result<()>,
) -> Result<Consumed, Failure> {
    config.group.iter().try_for_each(|group| names::check(&group.group_id))?;
    match &source {
        Source::Topics(topics) => topics.iter().try_for_each(names::check)?,
        Source::Partitions(partitions) => {
            partitions.iter().try_for_each(|(name, _)| names::check(&name.topic))?;
        }
    }
    let in_group = matches!(source, Source::Topics(_));
    let mut consumer = start(runtime, config, PollOptions::default().max_records)?;
    watch_peers(runtime, consumer.peers());
    let stop = StopRequest::for_client();
    match source {
        Source::Topics(topics) => consumer.subscribe(topics),
        Source::Partitions(partitions) => consumer.assign(partitions),
    }
    .map_err(cannot_consume)?;
    runtime.block_on(async {
        let consumed = run(&mut consumer, in_group, until, &stop, &mut take).await;
        // The consumer logs a failed commit.
        if tokio::time::timeout(CLOSE_MAX, consumer.close()).await.is_err() {
            tracing::warn!("the coordinator did not respond to the request to leave the group");
        }
        consumed
    })
}

/// A consumer that never fails for lack of brokers: commands have their own timeouts.
#[doc(hidden)]
pub fn start(runtime: &Runtime, config: ConsumerConfig, max_records: usize) -> Result<Consumer, Failure> {
    let mut poll = PollOptions::default();
    (poll.max_records, poll.api_timeout_ms) = (max_records, u32::MAX);
    let options = if config.group.is_some() {
        runtime.properties.consumer_options()?
    } else {
        ConsumerOptions::default()
    };
    Ok(Consumer::new(&runtime.connector(), config, options, poll))
}

#[doc(hidden)]
pub fn cannot_consume(error: Error) -> Failure {
    Failure::new(Exit::Failure, "cannot consume", error)
}

/// Where partitions end for somebody who reads as `config` says: committed records end before the first open transaction.
///
/// # Errors
/// Not every partition has told it in time.
pub fn ends(
    runtime: &Runtime,
    config: &ConsumerConfig,
    partitions: &BTreeSet<TopicPartition>,
    reach: &ClusterOptions,
) -> Result<BTreeMap<TopicPartition, Offset>, Failure> {
    let mut consumer = start(runtime, ConsumerConfig { group: None, ..config.clone() }, 1)?;
    consumer.assign(partitions.iter().map(|name| (name.clone(), StartAt::Latest))).map_err(cannot_consume)?;
    let look = async {
        loop {
            next_poll(&mut consumer, false, Duration::from_millis(20)).await?;
            let known = consumer.positions().into_iter().map(|(name, position)| Some((name, position?)));
            if let Some(ends) = known.collect() {
                return Ok(ends);
            }
        }
    };
    let patience = patience(reach);
    runtime.block_on(async { tokio::time::timeout(patience, look).await }).unwrap_or_else(|_| {
        let why = format!("some partition leaders did not respond within {} s", patience.as_secs());
        Err(Failure::new(Exit::Unreachable, "cannot look up the end offsets", why).next(LOOK_AT_BROKERS))
    })
}

/// Where a consumer stands. Records do not tell: markers of transactions may be the last in a log, and compaction leaves gaps.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Standing {
    /// Its group has given it its partitions, or it has chosen them itself.
    has_its_share: bool,
    /// The next record of each of them, as far as that is known.
    positions: BTreeMap<TopicPartition, Option<Offset>>,
}

impl Standing {
    /// What is missing to these ends, in words; `None` if they are reached.
    fn missing(&self, ends: &BTreeMap<TopicPartition, Offset>) -> Option<String> {
        if !self.has_its_share {
            return Some("the group has not assigned partitions to this member".to_owned());
        }
        self.positions.iter().find_map(|(name, position)| {
            // What came later was empty when it was looked at.
            let end = ends.get(name).copied().unwrap_or(0);
            match position {
                Some(position) => {
                    (*position < end).then(|| format!("{name} is at offset {position} of {end}"))
                }
                None => (end > 0).then(|| format!("the start position in {name} is unknown")),
            }
        })
    }
}

/// How long a run goes on without getting any further.
fn patience(reach: &ClusterOptions) -> Duration {
    Duration::from_millis(reach.timeout_ms().into())
}

async fn run(
    consumer: &mut Consumer,
    in_group: bool,
    until: &Until,
    stop: &StopRequest,
    take: &mut impl FnMut(&ConsumerRecord) -> io::Result<()>,
) -> Result<Consumed, Failure> {
    let mut consumed = Consumed::default();
    let mut last_record = Instant::now();
    let (mut missing, mut missing_since) = (None, Instant::now());
    let given_up = async {
        match &until.reach {
            Some(reach) => unanswered(reach).await,
            None => std::future::pending().await,
        }
    };
    let mut stopped = pin!(async {
        tokio::select! {
            () = stop.requested() => Ok(()),
            failure = given_up => Err(failure),
        }
    });
    loop {
        let left = until.count.map_or(u64::MAX, |count| count - consumed.count);
        if left == 0 {
            return Ok(consumed);
        }
        let mut records = tokio::select! {
            biased;
            stopped = &mut stopped => return stopped.map(|()| Consumed { interrupted: true, ..consumed }),
            polled = next_poll(consumer, until.tells, POLL) => polled?,
        };
        if let Some(left) = usize::try_from(left).ok().filter(|left| *left < records.len()) {
            consumer.put_back(records.split_off(left));
        }
        for (index, record) in records.iter().enumerate() {
            if let Err(error) = take(record) {
                let place = format!("cannot print {} at offset {}", record.partition, record.offset);
                // Closing commits whatever was returned, and these were not written.
                consumer.put_back(records.split_off(index));
                return match error.kind() {
                    io::ErrorKind::BrokenPipe => Ok(consumed),
                    io::ErrorKind::InvalidData => Err(Failure::new(Exit::Failure, place, error)),
                    _ => Err(Failure::new(Exit::Failure, "cannot write the output", error)),
                };
            }
            consumed.count += 1;
        }
        if !records.is_empty() {
            last_record = Instant::now();
        }
        if until.silence.is_some_and(|silence| last_record.elapsed() >= silence) {
            return Ok(Consumed { silent: true, ..consumed });
        }
        let Some(ends) = &until.ends else { continue };
        let standing =
            Standing { has_its_share: !in_group || consumer.is_stable(), positions: consumer.positions() };
        let Some(what) = standing.missing(ends) else { return Ok(consumed) };
        if !records.is_empty() || missing.as_ref() != Some(&what) {
            (missing, missing_since) = (Some(what), Instant::now());
        } else if let Some(patience) = until.reach.as_ref().map(patience)
            && missing_since.elapsed() >= patience
        {
            let why = format!("{what}, with no progress for {} s", patience.as_secs());
            return Err(
                Failure::new(Exit::Unreachable, "the log end was not reached", why).next(LOOK_AT_BROKERS)
            );
        }
    }
}

/// The next records; none after the timeout. Nothing is lost if the future is dropped.
async fn next_poll(
    consumer: &mut Consumer,
    tells: bool,
    timeout: Duration,
) -> Result<Vec<ConsumerRecord>, Failure> {
    let deadline = tokio::time::Instant::now() + timeout;
    while let Ok(event) = tokio::time::timeout_at(deadline, consumer.next_event()).await {
        match event {
            Ok(Event::Records(records)) => return Ok(records),
            Ok(Event::Assigned(partitions)) if tells => {
                say(&match partitions.is_empty() {
                    true => "the group has assigned no partition to this member".to_owned(),
                    false => format!("the group has assigned {} to this member", named(&partitions)),
                });
            }
            Ok(Event::Lost(partitions)) if tells => {
                say(&format!("this member has lost its assignment of {}", named(&partitions)));
            }
            Ok(Event::Assigned(partitions)) => {
                tracing::info!(partitions = %named(&partitions), "partitions assigned")
            }
            Ok(Event::Revoked(partitions)) => {
                tracing::info!(partitions = %named(&partitions), "partitions revoked")
            }
            Ok(Event::Lost(partitions)) => {
                tracing::warn!(partitions = %named(&partitions), "partitions lost")
            }
            Ok(_) => {}
            Err(error) => match error.cause() {
                Some(Cause::Consumer(error)) => on_error(error)?,
                _ if error.kind() == ErrorKind::Authentication => {
                    return Err(login_failure(&consumer.peers(), &error).await);
                }
                _ => return Err(cannot_consume(error)),
            },
        }
    }
    Ok(Vec::new())
}

/// A few partitions by name, many by number.
fn named(partitions: &[TopicPartition]) -> String {
    match partitions {
        [] => "no partitions".to_owned(),
        few if few.len() <= 8 => few.iter().map(ToString::to_string).collect::<Vec<_>>().join(", "),
        many => counted(many.len(), "partition"),
    }
}

fn on_error(error: &ConsumerError) -> Result<(), Failure> {
    let failure = |next: &str| Failure::new(Exit::Failure, "cannot consume", error).next(next);
    match error {
        ConsumerError::PollTooLate => {
            tracing::warn!("{error}");
            Ok(())
        }
        ConsumerError::NoOffset(_) | ConsumerError::OffsetOutOfRange(..) => {
            Err(failure("choose a start position, for example with --from-beginning"))
        }
        ConsumerError::Damaged(..) => Err(failure("inspect the log with `klamm log dump`")),
        ConsumerError::Unsupported(_) => Err(failure("upgrade the brokers")),
        ConsumerError::Group(_) | ConsumerError::Partition(..) => {
            Err(Failure::new(Exit::Failure, "cannot consume", error))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(partition: i32) -> TopicPartition {
        TopicPartition { topic: "t".into(), partition }
    }

    /// Goal: a run ends when its positions are at the ends, and not for lack of records.
    #[test]
    fn an_end_is_reached_when_every_partition_is_there() {
        let ends = BTreeMap::from([(at(0), 5), (at(1), 0), (at(2), 7)]);
        let standing = |has_its_share, positions: &[(i32, Option<Offset>)]| Standing {
            has_its_share,
            positions: positions.iter().map(|(partition, position)| (at(*partition), *position)).collect(),
        };
        let missing = |standing: Standing| standing.missing(&ends);
        assert_eq!(missing(standing(true, &[(0, Some(5)), (1, None), (2, Some(9))])), None);
        assert_eq!(
            missing(standing(true, &[(0, Some(4)), (2, Some(7))])).as_deref(),
            Some("t-0 is at offset 4 of 5")
        );
        assert!(missing(standing(true, &[(0, None)])).is_some(), "it may have a record");
        assert_eq!(missing(standing(true, &[(2, Some(7))])), None, "others have the rest");
        assert!(missing(standing(false, &[])).is_some(), "the group may still give it some");
    }
}
