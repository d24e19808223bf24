//! What clients asked for, what they were told, and what they saw: the memory of a run.
//!
//! Clients write here as they go; what contradicts an earlier entry is a violation at once. The checks at the
//! end compare the rest with what a last reader finds.

mod counts;
mod excuse;
mod expiry;
mod losses;
mod promises;
#[cfg(test)]
mod tests;
mod told;
mod voters;

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use klamm_core::config::FlushPolicy;
use klamm_core::sorted::SortedMap;
use klamm_core::types::{BrokerId, LeaderEpoch, TopicPartition};
use klamm_wire::messages::metadata_response::MetadataResponsePartition;
use klamm_wire::{Str, Uuid};

use crate::checkers::consumers::ConsumerFacts;
use crate::checkers::groups::GroupFacts;
use crate::checkers::share_state::ShareAccesses;
use crate::checkers::shares::ShareFacts;
use crate::checkers::{Check, Violation};
use crate::clients::record::{self, ReadBatch, ReadRecord, RecordId};
use crate::clock::Time;
use crate::coverage::{Coverage, Point};
use crate::network::{NodeId, Stamp};
use crate::replicas::{Terms, Timeline};
use crate::waivers::{Grants, MISDIRECTED_WRITE, Scope, Subject};

pub use counts::{LostRecords, RecordCounts};
pub use excuse::{Excuse, Tally};
pub use losses::{Loss, Losses};
pub(crate) use promises::Election;
pub use promises::{Level, Promise};
pub(crate) use told::Told;
pub use voters::{Voter, VoterChange, VoterFacts};

/// Promises by offset.
pub type Promises = BTreeMap<i64, Promise>;

/// Index of a partition in the ledger.
pub type PartitionId = usize;

/// What became of a record that was sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// No answer yet, or never one: it may be in the log or not.
    Unknown,
    /// Promised, at this offset.
    Acknowledged(i64),
    /// Promised, but its offset was not told.
    AcknowledgedSomewhere,
    /// Promised, and then the contract's exception happened.
    Excused,
    /// Refused, and never sent a second time: it must not be in the log.
    Refused,
}

/// One record that was sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sent {
    /// Where to.
    pub partition: PartitionId,
    /// The timestamp it carries.
    pub timestamp: i64,
    /// What became of it.
    pub fate: Fate,
    /// Its producer has begun anew under another id without knowing that. It may still arrive, behind what came later.
    pub is_given_up: bool,
    /// Where a consumer has found it; -1 if none has, or if it was legally lost since.
    pub seen_at: i64,
}

/// One producer and all it sent.
#[derive(Clone, Debug)]
pub struct ProducerFacts {
    /// Whether a record of it may never be there twice.
    pub idempotent: bool,
    /// Upper bound of filler behind a record's name.
    pub filler_max: u32,
    /// Every record, by number.
    pub sent: Vec<Sent>,
}

/// One partition of the workload.
#[derive(Clone, Debug)]
pub struct PartitionFacts {
    /// Topic and index.
    pub name: TopicPartition,
    /// When a record counts as held.
    pub policy: FlushPolicy,
    /// The smallest `min.insync.replicas` it ever had, and no more than it has replicas.
    pub min_isr: usize,
    /// How many replicas it was created with.
    pub replicas: usize,
    /// Retention may remove records.
    pub may_expire: bool,
    /// `unclean.leader.election.enable`: it would rather lose records than wait.
    pub wants_unclean: bool,
    /// Only transactors write to it; they know what has to be there.
    pub is_transactional: bool,
    /// Of each key the newest record stays, and not the others.
    pub is_compacted: bool,
    /// Below this, `DeleteRecords` was confirmed.
    pub deleted_to: i64,
    /// Below this, `DeleteRecords` was asked for.
    pub delete_asked: i64,
    /// Highest log start offset told to anyone.
    pub start_seen: i64,
    /// Highest log start offset that a replica has had. Records below it may be deleted.
    pub(crate) start_reached: i64,
    /// Promised records by offset.
    pub acknowledged: Promises,
    /// Records given to consumers by offset.
    pub seen: Promises,
    /// Who leads in which epoch, as clients were told by anybody.
    told_leaders: SortedMap<LeaderEpoch, BrokerId>,
    /// The epochs of the newest leader's log.
    timeline: Timeline,
    /// Who has begun to lead it, in order.
    elections: Vec<promises::Past>,
    /// When its newest leader was elected, or began again with its log in another directory. What it remembers of consumers is not
    /// older.
    pub(crate) led_since: Time,
}

impl PartitionFacts {
    /// The first offset that nobody was told about yet.
    pub fn known_end(&self) -> i64 {
        let last = |offsets: &Promises| offsets.last_key_value().map_or(-1, |(offset, _)| *offset);
        last(&self.acknowledged).max(last(&self.seen)) + 1
    }
}

/// What is known about one topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicFacts {
    /// Told when it was created or described.
    pub id: Option<Uuid>,
    /// Whether it is there.
    pub existence: Existence,
    /// Confirmed number of partitions, and the highest number asked for.
    pub partitions: (i32, i32),
    /// A creation was given up with its connection: it may be executed after the topic's removal.
    pub creation_given_up: bool,
}

/// Whether something is there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Existence {
    /// Asked for, and not answered: it may be there or not.
    Unsure,
    /// Confirmed.
    There,
    /// Its removal was confirmed.
    Gone,
}

/// Offsets committed for one group and partition by its only committer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommitFacts {
    /// Confirmed last, or read back since; -1 for none.
    pub confirmed: i64,
    /// Highest asked for; -1 for none.
    pub asked: i64,
    /// Commits that were given up with their connection, by offset. Each may still be executed, behind newer ones
    /// (the ghost request).
    pub given_up: BTreeMap<i64, GivenUp>,
    /// When each offset was asked for first that is higher than the one confirmed.
    pub first_asked: BTreeMap<i64, Time>,
    /// The one confirmed was committed no earlier.
    pub since: Time,
    /// How often a restart lay between a commit and reading it back.
    pub read_back: u64,
}

impl Default for CommitFacts {
    fn default() -> Self {
        Self {
            confirmed: -1,
            asked: -1,
            given_up: BTreeMap::new(),
            first_asked: BTreeMap::new(),
            since: Time::default(),
            read_back: 0,
        }
    }
}

/// Where a commit went that was given up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GivenUp {
    /// To this node, in this life: another one does not execute it.
    pub node: (NodeId, u32),
    /// In this generation of its group: when another one has its assignments, it is refused. -1 without one.
    pub generation: i32,
}

/// A user, as those know it who change it and who log in.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct UserFacts {
    /// The number of the password that was confirmed last; `None` if there is no such user.
    pub password: Option<u8>,
    /// Somebody says whether he may come.
    pub has_porter: bool,
    /// Somebody logs in by this name.
    pub has_guest: bool,
    /// He could do so in the end.
    pub is_in: bool,
}

/// The memory of a run.
#[derive(Clone, Debug, Default)]
pub struct Ledger {
    /// ACLs, quotas, users and metadata images.
    pub(crate) access: crate::checkers::access::AccessFacts,
    /// Topics by name, the workload's and others.
    pub topics: BTreeMap<Str, TopicFacts>,
    /// Partitions of the workload.
    pub partitions: Vec<PartitionFacts>,
    /// Partitions of the workload by name.
    names: SortedMap<TopicPartition, PartitionId>,
    /// All producers.
    pub producers: Vec<ProducerFacts>,
    /// Committed offsets by group and partition.
    pub commits: BTreeMap<(Str, PartitionId), CommitFacts>,
    /// What members were told of their groups.
    pub groups: BTreeMap<Str, GroupFacts>,
    /// The same of groups of the consumer protocol.
    pub consumers: BTreeMap<Str, ConsumerFacts>,
    /// What members of share groups were told, by group and partition.
    pub shares: BTreeMap<(Str, PartitionId), ShareFacts>,
    /// What brokers have asked share coordinators.
    pub(crate) share_accesses: ShareAccesses,
    /// Partitions whose records a pipeline processes.
    pub processed: Vec<PartitionId>,
    /// How often a record may be given to members of a share group.
    pub share_deliveries_max: i16,
    /// The timestamps that producers give their records.
    pub(crate) timestamps: crate::clients::timestamps::Timestamps,
    /// Policy of the internal topics and the metadata log.
    pub default_policy: FlushPolicy,
    /// `min.insync.replicas` of the internal topics.
    pub default_min_isr: usize,
    /// Counts elections and losses: what was sent at one moment and arrives at another has to be looked at again.
    pub moment: u32,
    /// What was committed and is legally lost.
    pub losses: Losses,
    /// What may be forgotten.
    pub expiry: expiry::Expiry,
    /// Markers that came after the coordinator that sent them had given them up: when, and the producer with its epoch.
    pub ghost_markers: Vec<(Time, (i64, i16))>,
    /// Acknowledged records that were legally lost.
    pub tally: Tally,
    /// The same before the power went everywhere at the end.
    pub(crate) tally_before: Option<Tally>,
    /// Acknowledged records that were lost, for reports.
    pub(crate) lost_records: Vec<LostRecords>,
    /// Acknowledged records that the last audit did not find, by partition and offset.
    missing: BTreeSet<(PartitionId, i64)>,
    /// Partitions in which nothing was ever committed, and which an operator lets anybody lead.
    pub decided: BTreeSet<TopicPartition>,
    /// Who votes in the metadata quorum.
    pub voters: VoterFacts,
    /// Those who may log in, or not.
    pub users: Vec<UserFacts>,
    /// How often a node was started so far.
    pub starts: u32,
    /// How often each node was started so far.
    pub lives: BTreeMap<NodeId, u32>,
    /// Whether a fault may have damaged every copy of some data. No check reads it: [waivers](crate::waivers) name what was damaged.
    pub damaged: bool,
    /// Batches that a disk has written to wrong places.
    astray: Vec<ReadBatch>,
    /// What was reached.
    pub coverage: Coverage,
    /// What clients have done and heard since it was last looked at, if it is written down.
    pub(crate) journal: Option<Vec<Told>>,
    /// Who is in sync, as clients were told last, with the leader epoch of that answer.
    pub in_sync: BTreeMap<TopicPartition, (LeaderEpoch, Vec<BrokerId>)>,
    /// Waivers that causes have granted.
    pub(crate) grants: Grants,
    /// Promises broken, in the order they were noticed.
    pub violations: Vec<Violation>,
}

impl Ledger {
    /// Notes a broken promise.
    pub fn violate(
        &mut self,
        check: Check,
        time: Time,
        object: impl Into<String>,
        sentence: impl Into<String>,
    ) {
        self.violations.push(Violation::new(check, time, object, sentence));
    }

    /// A new producer; returns its index.
    pub fn add_producer(&mut self, idempotent: bool, filler_max: u32) -> u32 {
        self.producers.push(ProducerFacts { idempotent, filler_max, sent: Vec::new() });
        u32::try_from(self.producers.len() - 1).expect("few producers")
    }

    /// A new partition of the workload, with its `min.insync.replicas` and how many replicas it has; returns its index.
    pub fn add_partition(
        &mut self,
        name: TopicPartition,
        policy: FlushPolicy,
        (min_isr, replicas): (usize, usize),
        may_expire: bool,
    ) -> PartitionId {
        self.names.insert(name.clone(), self.partitions.len());
        self.partitions.push(PartitionFacts {
            name,
            policy,
            min_isr,
            replicas,
            may_expire,
            wants_unclean: false,
            is_transactional: false,
            is_compacted: false,
            deleted_to: 0,
            delete_asked: 0,
            start_seen: 0,
            start_reached: 0,
            acknowledged: Promises::new(),
            seen: Promises::new(),
            told_leaders: SortedMap::new(),
            timeline: Timeline::default(),
            elections: Vec::new(),
            led_since: Time::default(),
        });
        self.partitions.len() - 1
    }

    /// The partition of that name, if it is one of the workload's.
    pub(crate) fn find_partition(&self, name: &TopicPartition) -> Option<PartitionId> {
        self.names.get(name).copied()
    }

    /// How far replicas are to be trusted, of a partition of the workload or any other.
    pub(crate) fn terms(&self, partition: Option<PartitionId>) -> Terms {
        match partition.map(|partition| &self.partitions[partition]) {
            Some(facts) => Terms { policy: facts.policy, min_isr: facts.min_isr, replicas: facts.replicas },
            None => Terms { policy: self.default_policy, min_isr: self.default_min_isr.max(1), replicas: 1 },
        }
    }

    /// Whether the contract lets anybody lead a partition where nobody is in sync. Topics that are not the workload's
    /// have the default: no.
    pub(crate) fn wants_unclean(&self, name: &TopicPartition) -> bool {
        let of_topic =
            self.find_partition(name).is_some_and(|partition| self.partitions[partition].wants_unclean);
        of_topic || self.decided.contains(name)
    }

    /// Whether a group has committed something, and does not vanish when nobody is in it.
    pub(crate) fn keeps_group(&self, group: &Str) -> bool {
        self.commits.iter().any(|((name, partition), facts)| {
            name == group && facts.confirmed >= 0 && !self.may_have_expired(group, *partition)
        })
    }

    /// A group was told that it has committed an offset, by this member of it.
    pub(crate) fn confirm_offset(
        &mut self,
        group: &Str,
        by: Option<&Str>,
        partition: PartitionId,
        offset: i64,
    ) {
        if offset >= 0 && !self.keeps_group(group) {
            // It may have been empty before, and have begun to count anew: only of the one who commits is it known that he is in it.
            if let Some(facts) = self.groups.get_mut(group) {
                facts.begin_anew(self.expiry.now, by);
            }
            if let Some(facts) = self.consumers.get_mut(group) {
                facts.begin_anew(self.expiry.now, by);
            }
        }
        self.replace_offset(group, partition);
        let facts = self.commits.entry((group.clone(), partition)).or_default();
        facts.confirmed = offset;
        // An older offset is back where newer ones were legally lost: its age is not known any more.
        facts.since = facts.first_asked.get(&offset).copied().unwrap_or_default();
        facts.first_asked.retain(|asked, _| *asked >= offset);
    }

    /// A record is about to be sent for the first time.
    pub fn sent(&mut self, id: RecordId, partition: PartitionId, timestamp: i64) {
        let sent = &mut self.producers[id.producer as usize].sent;
        assert_eq!(sent.len(), id.number as usize, "records are numbered in the order they are sent");
        sent.push(Sent { partition, timestamp, fate: Fate::Unknown, is_given_up: false, seen_at: -1 });
        self.tell(|| Told::Sent(id, partition));
    }

    fn entry(&mut self, id: RecordId) -> &mut Sent {
        &mut self.producers[id.producer as usize].sent[id.number as usize]
    }

    /// The entry of a record, if it was ever sent.
    pub fn find(&self, id: RecordId) -> Option<&Sent> {
        self.producers.get(id.producer as usize)?.sent.get(id.number as usize)
    }

    /// Where the record of that name was sent to, and at which offset it was told to stand.
    pub(crate) fn place_of(&self, name: &str) -> Option<(TopicPartition, Option<i64>)> {
        let id = RecordId::parse(format!("{name}.").as_bytes())?;
        let sent = self.find(id)?;
        let offset = if let Fate::Acknowledged(offset) = sent.fate { Some(offset) } else { None };
        Some((self.partitions[sent.partition].name.clone(), offset))
    }

    /// A producer goes on under another id and does not ask any more what became of a record.
    pub(crate) fn given_up(&mut self, id: RecordId) {
        self.entry(id).is_given_up = true;
    }

    /// Where a record of an idempotent producer was before, that is at `offset` now: whoever has read it there, reads it again.
    /// The first one may be deleted by then.
    pub(crate) fn repeats(&self, id: RecordId, offset: i64) -> Option<i64> {
        let sent = self.find(id).filter(|_| self.producers[id.producer as usize].idempotent)?;
        let before = match sent.fate {
            Fate::Acknowledged(at) => at,
            _ => sent.seen_at,
        };
        Some(before).filter(|at| *at >= 0 && *at != offset)
    }

    /// A client was told that a record, sent only once, is refused.
    pub fn refused(&mut self, id: RecordId) {
        self.tell(|| Told::Refused(id));
        self.entry(id).fate = Fate::Refused;
    }

    /// Which record this is, if it is exactly what a producer sent to this partition.
    ///
    /// # Errors
    /// In words, what is wrong with it.
    pub(crate) fn identify(
        &self,
        partition: PartitionId,
        batch: &ReadBatch,
        record: &ReadRecord,
    ) -> Result<RecordId, String> {
        let is_compacted = self.partitions[partition].is_compacted;
        let name = if is_compacted { &record.name } else { &record.value };
        let name = name.as_deref().unwrap_or_default();
        let Some(id) = RecordId::parse(name) else {
            return Err(format!("no producer sent the value '{}'", head(name).escape_default()));
        };
        let Some(sent) = self.find(id) else { return Err(format!("{id} was never sent")) };
        let facts = &self.producers[id.producer as usize];
        if sent.partition != partition {
            return Err(format!("{id} was sent to {}", self.partitions[sent.partition].name));
        }
        if !id.has_value_in(is_compacted, facts.filler_max, record.value.as_deref()) {
            return Err(format!("the value of {id} has changed"));
        }
        if record.key.as_deref() != id.key_in(is_compacted) {
            return Err(format!("the key of {id} has changed"));
        }
        if !batch.is_log_append_time() && record.timestamp != sent.timestamp {
            return Err(format!("the timestamp of {id} was {} and is {}", sent.timestamp, record.timestamp));
        }
        if sent.fate == Fate::Refused {
            return Err(format!("record {id} was rejected, but is in the log"));
        }
        Ok(id)
    }

    /// A client was told a log start offset.
    pub fn start_told(&mut self, now: Time, partition: PartitionId, start: i64, stamp: &Stamp) {
        let stands = self.still_stands(partition, stamp, -1);
        let facts = &mut self.partitions[partition];
        let highest_legal = facts.delete_asked;
        if start > highest_legal && !facts.may_expire {
            let name = facts.name.clone();
            let sentence = format!(
                "the log start offset is {start}, but deletion was requested only up to {highest_legal}"
            );
            return self.raise_in(Check::Ack, now, &name, sentence);
        }
        if stands {
            facts.start_seen = facts.start_seen.max(start);
        }
    }

    /// A client was told who leads a partition in an epoch, by whomever: everybody has to name the same.
    pub(crate) fn leader_told(
        &mut self,
        now: Time,
        partition: PartitionId,
        id: BrokerId,
        epoch: LeaderEpoch,
    ) {
        let facts = &mut self.partitions[partition];
        let known = *facts.told_leaders.entry(epoch).or_insert(id);
        if known != id {
            let object = facts.name.to_string();
            let sentence = format!(
                "clients received both broker {known} and broker {id} as the leader in epoch {epoch}"
            );
            self.raise_in_metadata(Check::Ldr, now, object, sentence);
        }
    }

    /// A client was told who is in sync, by somebody who may be behind.
    pub(crate) fn in_sync_told(&mut self, topic: Str, told: &MetadataResponsePartition) {
        let name = TopicPartition { topic, partition: told.partition_index };
        let known = self.in_sync.entry(name).or_insert((-1, Vec::new()));
        if told.leader_epoch >= known.0 {
            *known = (told.leader_epoch, told.isr_nodes.clone());
        }
    }

    /// A disk has written something to a wrong place.
    pub(crate) fn gone_astray(&mut self, data: Bytes) {
        self.astray.extend(record::decode(data).unwrap_or_default());
    }

    /// Raises that a consumer has read a record that [`Self::identify`] rejects. It may be another partition's: a batch does not
    /// name its partition, and compaction may have removed other records from it since.
    pub(crate) fn unidentified(
        &mut self,
        now: Time,
        partition: PartitionId,
        record: &ReadRecord,
        sentence: String,
    ) {
        let is_astray = self.astray.iter().any(|batch| batch.records.contains(record));
        let object = format!("{} offset {}", self.partitions[partition].name, record.offset);
        let subject = Subject::default().granted_if(is_astray, &MISDIRECTED_WRITE);
        if !self.raise(Violation::new(Check::Off, now, object, sentence), &subject) {
            self.coverage.hit(Point::AstrayRead);
        }
    }

    /// The subject of a violation in a partition of the workload.
    pub(crate) fn subject(&self, partition: PartitionId) -> Subject {
        Subject::of(Scope::partition(&self.partitions[partition].name))
    }

    /// The values of misdirected records at an offset; empty where one has none.
    pub(crate) fn values_astray(&self, offset: i64) -> impl Iterator<Item = &[u8]> {
        let records = self.astray.iter().flat_map(|batch| &batch.records);
        records
            .filter(move |record| record.offset == offset)
            .map(|it| it.value.as_deref().unwrap_or_default())
    }
}

fn head(value: &[u8]) -> String {
    String::from_utf8_lossy(&value[..value.len().min(24)]).into_owned()
}
