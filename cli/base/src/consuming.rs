//! Records in, lines out: what `consume` and Kafka's console consumer share.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::pin::pin;
use std::time::{Duration, Instant};

use klamm_client::consumer::{
    Consumer, ConsumerCommand, ConsumerConfig, ConsumerError, ConsumerOutcome, ConsumerRecord, StartAt,
};
use klamm_client::{ClientEffect, ClientInput, ClientMachine};
use klamm_core::time::{Now, Timestamp};
use klamm_core::types::{Offset, TopicPartition};
use klamm_net::client::Client;
use klamm_wire::{ErrorCode, Str};

use crate::connection::{ClusterOptions, Runtime, entropy, spawn, unanswered};
use crate::exit::{Exit, Failure};
use crate::logging::say;
use crate::names;
use crate::render::counted;
use crate::stopping::StopRequest;
use crate::waiting::watch;

/// How long one poll waits, so that the other ends of a run are looked at in between.
const POLL_MS: u32 = 200;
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
    let mut client = spawn(runtime, Reader { consumer: Consumer::new(config, entropy()), in_group });
    watch(runtime, &client);
    let stop = StopRequest::for_client();
    runtime.block_on(async {
        client
            .command(match source {
                Source::Topics(topics) => ConsumerCommand::Subscribe(topics.into_iter().collect()),
                Source::Partitions(partitions) => ConsumerCommand::Assign(partitions),
            })
            .await;
        let consumed = run(&mut client, until, &stop, &mut take).await;
        close(&mut client).await;
        consumed
    })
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
    let consumer = Consumer::new(ConsumerConfig { group: None, ..config.clone() }, entropy());
    let mut client = spawn(runtime, Reader { consumer, in_group: false });
    let look = async {
        let at_end = partitions.iter().map(|name| (name.clone(), StartAt::Latest)).collect();
        client.command(ConsumerCommand::Assign(at_end)).await;
        loop {
            client.command(ConsumerCommand::Poll { max_records: 1, timeout_ms: 20 }).await;
            let (_, standing) = next_poll(&mut client, false).await?;
            let known = standing.positions.into_iter().map(|(name, position)| Some((name, position?)));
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

/// A consumer that says with each poll where it stands. Records do not tell: markers of transactions may be the last in a
/// log, and compaction leaves gaps.
struct Reader {
    consumer: Consumer,
    in_group: bool,
}

/// What a [`Reader`] tells.
enum Told {
    Polled(Vec<ConsumerRecord>, Standing),
    Other(ConsumerOutcome),
}

impl ClientMachine for Reader {
    type Command = ConsumerCommand;
    type Outcome = Told;

    fn handle(&mut self, now: Now, input: ClientInput<ConsumerCommand>, fx: &mut Vec<ClientEffect<Told>>) {
        let mut effects = Vec::new();
        self.consumer.handle(now, input, &mut effects);
        fx.extend(effects.into_iter().map(|effect| match effect {
            ClientEffect::Connect(node) => ClientEffect::Connect(node),
            ClientEffect::Send(node, request) => ClientEffect::Send(node, request),
            ClientEffect::Disconnect(node) => ClientEffect::Disconnect(node),
            ClientEffect::Refused(node, why) => ClientEffect::Refused(node, why),
            ClientEffect::Outcome(ConsumerOutcome::Polled(records)) => {
                ClientEffect::Outcome(Told::Polled(records, self.standing()))
            }
            ClientEffect::Outcome(other) => ClientEffect::Outcome(Told::Other(other)),
        }));
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.consumer.next_deadline()
    }
}

impl Reader {
    fn standing(&self) -> Standing {
        let position = |name: &TopicPartition| (name.clone(), self.consumer.position(name));
        Standing {
            has_its_share: !self.in_group || self.consumer.is_stable(),
            positions: self.consumer.assignment().map(position).collect(),
        }
    }
}

/// Where a consumer stands.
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
    client: &mut Client<Reader>,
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
        let max_records = usize::try_from(left.min(500)).expect("at most 500");
        client.command(ConsumerCommand::Poll { max_records, timeout_ms: POLL_MS }).await;
        let polled = tokio::select! {
            stopped = &mut stopped => stopped.map(|()| None),
            polled = next_poll(client, until.tells) => polled.map(Some),
        };
        let (records, standing) = match polled {
            Ok(Some(polled)) => polled,
            ended => {
                call_off(client).await;
                return ended.map(|_| Consumed { interrupted: true, ..consumed });
            }
        };
        for (index, record) in records.iter().enumerate() {
            if let Err(error) = take(record) {
                give_back(client, &records[index..]).await;
                return match error.kind() {
                    io::ErrorKind::BrokenPipe => Ok(consumed),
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

/// Ends a poll whose records nobody wants any more.
async fn call_off(client: &mut Client<Reader>) {
    while let Some(told) = client.outcome().await {
        if let Told::Polled(records, _) = told {
            return give_back(client, &records).await;
        }
    }
}

/// Goes back before these records: the farewell commits whatever was handed out, and they were not written.
async fn give_back(client: &Client<Reader>, records: &[ConsumerRecord]) {
    for (name, offset) in firsts(records) {
        client.command(ConsumerCommand::Seek(name, StartAt::Offset(offset))).await;
    }
}

/// The first offset of each partition.
fn firsts(records: &[ConsumerRecord]) -> BTreeMap<TopicPartition, Offset> {
    let mut firsts = BTreeMap::new();
    for record in records {
        firsts.entry(record.partition.clone()).or_insert(record.offset);
    }
    firsts
}

async fn next_poll(
    client: &mut Client<Reader>,
    tells: bool,
) -> Result<(Vec<ConsumerRecord>, Standing), Failure> {
    loop {
        let outcome = match client.outcome().await {
            Some(Told::Polled(records, standing)) => return Ok((records, standing)),
            Some(Told::Other(outcome)) => outcome,
            None => {
                return Err(Failure::new(
                    Exit::Failure,
                    "cannot consume",
                    "the consumer stopped unexpectedly",
                ));
            }
        };
        match outcome {
            ConsumerOutcome::Error(error) => on_error(&error)?,
            ConsumerOutcome::Committed { error, .. } if error != ErrorCode::NONE => {
                tracing::warn!(%error, "offsets were not committed");
            }
            ConsumerOutcome::Assigned(partitions) if tells => {
                say(&match partitions.is_empty() {
                    true => "the group has assigned no partition to this member".to_owned(),
                    false => format!("the group has assigned {} to this member", named(&partitions)),
                });
            }
            ConsumerOutcome::Lost(partitions) if tells => {
                say(&format!("this member has lost its assignment of {}", named(&partitions)));
            }
            ConsumerOutcome::Assigned(partitions) => {
                tracing::info!(partitions = %named(&partitions), "partitions assigned")
            }
            ConsumerOutcome::Revoked(partitions) => {
                tracing::info!(partitions = %named(&partitions), "partitions revoked")
            }
            ConsumerOutcome::Lost(partitions) => {
                tracing::warn!(partitions = %named(&partitions), "partitions lost")
            }
            _ => {}
        }
    }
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

async fn close(client: &mut Client<Reader>) {
    client.command(ConsumerCommand::Close).await;
    let closed = async {
        while let Some(told) = client.outcome().await {
            match told {
                Told::Other(ConsumerOutcome::Closed) => return,
                Told::Other(ConsumerOutcome::Committed { error, .. }) if error != ErrorCode::NONE => {
                    tracing::warn!(%error, "offsets were not committed");
                }
                _ => {}
            }
        }
    };
    if tokio::time::timeout(CLOSE_MAX, closed).await.is_err() {
        tracing::warn!("the coordinator did not respond to the request to leave the group");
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

    /// Goal: what was not written is consumed again, from the first such record of each partition.
    #[test]
    fn what_is_given_back_begins_with_its_first_record() {
        let record = |(partition, offset): (i32, Offset)| ConsumerRecord {
            partition: at(partition),
            offset,
            leader_epoch: 0,
            timestamp_ms: 0,
            is_log_append_time: false,
            key: None,
            value: None,
            headers: Vec::new(),
        };
        let records: Vec<_> = [(1, 8), (1, 9), (0, 3), (0, 4)].map(record).into();
        assert_eq!(firsts(&records), BTreeMap::from([(at(0), 3), (at(1), 8)]));
    }
}
