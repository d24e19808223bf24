//! Who votes in the metadata quorum, as the records of its log say: read from what leaders append and from what lies on
//! the disks, never from what a node believes.

use bytes::Bytes;
use klamm_core::sorted::SortedMap;
use klamm_core::types::{BrokerId, Offset};
use klamm_wire::batch::{BatchView, ControlRecord};
use klamm_wire::messages::{LeaderChangeMessage, VotersRecord};
use klamm_wire::{Str, Uuid};

use super::log::ReplicaLog;
use crate::network::NodeId;

/// One voter: the directory its log lies in (zero where voters are configured), and the host it is found at.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct VoterKey {
    pub(crate) directory: Uuid,
    pub(crate) host: Str,
}

/// A set of voters.
pub(crate) type VoterKeys = SortedMap<BrokerId, VoterKey>;

/// What a control record of the metadata log says, with its offset.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Note {
    /// Who votes from there on.
    Voters(Offset, VoterKeys),
    /// A leader says by whom it was elected: of these voters, by these.
    Led { voters: Vec<BrokerId>, granted: Vec<BrokerId> },
}

/// Where the attributes of a batch stand, and the bit that says that it holds control records.
const ATTRIBUTES: usize = 21;
const CONTROL: u8 = 0x20;

/// The notes in a batch.
pub(super) fn notes(batch: &[u8]) -> Vec<Note> {
    if batch.get(ATTRIBUTES + 1).is_none_or(|attributes| attributes & CONTROL == 0) {
        return Vec::new();
    }
    let Ok(view) = BatchView::parse_first(&Bytes::copy_from_slice(batch)) else { return Vec::new() };
    let note = |record: klamm_wire::batch::Record| {
        let offset = view.base_offset() + i64::from(record.offset_delta);
        match ControlRecord::decode(record.key.as_ref()?, record.value.as_ref()?).ok()?? {
            ControlRecord::KRaftVoters(record) => Some(Note::Voters(offset, keys_of(&record))),
            ControlRecord::LeaderChange(LeaderChangeMessage { voters, granting_voters, .. }) => {
                let ids = |voters: Vec<klamm_wire::messages::leader_change_message::Voter>| {
                    voters.into_iter().map(|voter| voter.voter_id).collect()
                };
                Some(Note::Led { voters: ids(voters), granted: ids(granting_voters) })
            }
            _ => None,
        }
    };
    view.records().flatten().filter_map(note).collect()
}

fn keys_of(record: &VotersRecord) -> VoterKeys {
    let voter = |voter: &klamm_wire::messages::voters_record::Voter| {
        let host = voter.endpoints.first().map(|endpoint| endpoint.host.clone()).unwrap_or_default();
        (voter.voter_id, VoterKey { directory: voter.voter_directory_id, host })
    };
    record.voters.iter().map(voter).collect()
}

/// Who votes, along the log.
#[derive(Clone, Debug, Default)]
pub(crate) struct Electorate {
    /// The replica on each node, as its disk says now.
    replicas: Vec<(BrokerId, Uuid)>,
    initial: VoterKeys,
    committed: Vec<(Offset, VoterKeys)>,
}

impl Electorate {
    pub(super) fn new(replicas: Vec<(BrokerId, Uuid)>, initial: VoterKeys) -> Self {
        Self { replicas, initial, committed: Vec::new() }
    }

    /// A node has another disk.
    pub(super) fn replace(&mut self, node: NodeId, directory: Uuid) {
        self.replicas[node].1 = directory;
    }

    /// More is committed: what stands in a log between these offsets.
    pub(super) fn commit(&mut self, log: &ReplicaLog, from: Offset, end: Offset) {
        let new = log.voters.iter().filter(|(offset, _)| (from..end).contains(offset));
        self.committed.extend(new.cloned());
    }

    /// Who votes as far as is committed.
    pub(crate) fn committed(&self) -> &VoterKeys {
        self.committed.last().map_or(&self.initial, |(_, voters)| voters)
    }

    /// Who voted before the last committed change.
    pub(crate) fn before_last(&self) -> Option<&VoterKeys> {
        let (_, before) = self.committed.iter().rev().nth(1)?;
        Some(before)
    }

    /// How many changes are committed.
    pub(crate) fn changes(&self) -> usize {
        self.committed.len()
    }

    /// Who votes at the end of a log, whether that is committed or not.
    pub(crate) fn latest<'a>(&'a self, log: &'a ReplicaLog) -> &'a VoterKeys {
        let below = || self.committed.iter().rev().find(|(offset, _)| *offset < log.start);
        let last = log.voters.last().or_else(below);
        last.map_or(&self.initial, |(_, voters)| voters)
    }

    /// The offset of the last change in a log.
    pub(super) fn last_change(log: &ReplicaLog) -> Option<Offset> {
        log.voters.last().map(|(offset, _)| *offset)
    }

    /// Whether a node is one of these voters; `None` if it has the id of one, and another disk.
    pub(crate) fn is_among(&self, node: NodeId, voters: &VoterKeys) -> Option<bool> {
        let (id, directory) = self.replicas[node];
        match voters.get(&id) {
            None => Some(false),
            Some(key) if key.directory == Uuid::ZERO || key.directory == directory => Some(true),
            Some(_) => None,
        }
    }

    /// How many of these voters still are what they were, and satisfy a condition.
    pub(crate) fn count(&self, voters: &VoterKeys, mut is_there: impl FnMut(NodeId) -> bool) -> usize {
        let nodes = 0..self.replicas.len();
        nodes.filter(|node| self.is_among(*node, voters) == Some(true) && is_there(*node)).count()
    }
}

/// How many of so many voters decide.
pub(crate) fn majority(voters: &VoterKeys) -> usize {
    voters.len() / 2 + 1
}

/// How many voters of a set are none of another one, wherever they are found.
fn missing(voters: &VoterKeys, in_other: &VoterKeys) -> usize {
    let is_there = |id: &BrokerId, key: &VoterKey| {
        in_other.get(id).is_some_and(|other| other.directory == key.directory)
    };
    voters.iter().filter(|(id, key)| !is_there(id, key)).count()
}

/// Whether the same replicas vote.
pub(super) fn is_same_quorum(before: &VoterKeys, after: &VoterKeys) -> bool {
    missing(before, after) + missing(after, before) == 0
}

/// Whether at most one voter is new or gone.
pub(super) fn differ_by_one(before: &VoterKeys, after: &VoterKeys) -> bool {
    missing(before, after) + missing(after, before) <= 1
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys(voters: &[(BrokerId, u8, &str)]) -> VoterKeys {
        let key = |(id, directory, host): &(BrokerId, u8, &str)| {
            (*id, VoterKey { directory: Uuid([*directory; 16]), host: (*host).into() })
        };
        voters.iter().map(key).collect()
    }

    /// Goal: one voter more, less or elsewhere is one change; a replaced disk is two, as another replica.
    #[test]
    fn a_replaced_disk_is_two_changes() {
        let before = keys(&[(1, 1, "a"), (2, 2, "b")]);
        for after in [
            keys(&[(1, 1, "a")]),
            keys(&[(1, 1, "a"), (2, 2, "b"), (3, 3, "c")]),
            keys(&[(1, 1, "x"), (2, 2, "b")]),
            before.clone(),
        ] {
            assert!(differ_by_one(&before, &after), "{after:?}");
        }
        for after in [keys(&[(1, 9, "a"), (2, 2, "b")]), keys(&[(3, 3, "c"), (2, 2, "b")]), keys(&[])] {
            assert!(!differ_by_one(&before, &after), "{after:?}");
        }
    }

    /// Goal: a node whose disk was replaced is not the voter it was, and does not count among the live ones.
    #[test]
    fn who_has_another_disk_does_not_vote() {
        let voters = keys(&[(1, 1, "a"), (2, 2, "b")]);
        let id = |byte: u8| Uuid([byte; 16]);
        let mut electorate = Electorate::new(vec![(1, id(1)), (2, id(2)), (3, id(3))], voters.clone());
        assert_eq!(
            [0, 1, 2].map(|node| electorate.is_among(node, &voters)),
            [Some(true), Some(true), Some(false)]
        );
        electorate.replace(1, id(9));
        assert_eq!(electorate.is_among(1, &voters), None);
        assert_eq!(electorate.count(&voters, |_| true), 1);
    }
}
