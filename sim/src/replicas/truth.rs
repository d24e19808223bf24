//! What one partition has committed, and what its replicas hold of it.
//!
//! The first leader that says a batch is committed decides what stands at its offsets. From then on every replica
//! that believes it committed must have the same batch there, and every leader must have all of them: that is log
//! matching and the committed prefix over the whole log, at the price of looking at each batch of each replica once.

use core::fmt;
use core::ops::Range;

use klamm_core::config::FlushPolicy;
use klamm_core::sorted::SortedMap;
use klamm_core::types::{LeaderEpoch, Offset, TopicPartition};

use super::log::{Cause, Entry, ReplicaLog};
use super::timeline::Timeline;
use super::voters::{Electorate, Note, differ_by_one, is_same_quorum, majority};
use crate::describe::plain;
use crate::ledger::{Excuse, PartitionId};
use crate::network::{NodeId, Standing};

/// How far the replicas of a partition are to be trusted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Terms {
    /// When a record counts as held.
    pub(crate) policy: FlushPolicy,
    /// The fewest replicas that hold what is committed: the smallest `min.insync.replicas` there ever was.
    pub(crate) min_isr: usize,
    /// How many replicas it was created with.
    pub(crate) replicas: usize,
}

impl Terms {
    /// Up to where a replica counts as holding its log.
    fn held_end(&self, log: &ReplicaLog) -> Offset {
        match self.policy {
            FlushPolicy::Written if !log.in_doubt => log.written_end,
            FlushPolicy::Written | FlushPolicy::Synced => log.synced_end,
        }
    }
}

/// Two replicas, or a replica and what was committed, that differ.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Difference {
    /// First offset.
    pub(crate) offset: Offset,
    /// In words.
    pub(crate) sentence: String,
}

/// What became of the copies of a record that was committed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Copies {
    /// Who had it and has lost it, to power, to damage, or with the disk.
    pub(crate) lost_by: Vec<NodeId>,
    /// How many of these were damaged.
    pub(crate) damaged: usize,
    /// Who has it.
    pub(crate) kept_by: Vec<NodeId>,
}

impl fmt::Display for Copies {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.kept_by.iter().try_for_each(|node| write!(f, "; n{node} still has it"))
    }
}

/// One partition.
#[derive(Clone, Debug)]
pub(crate) struct Truth {
    pub(crate) name: TopicPartition,
    /// If it is one of the workload's.
    pub(crate) workload: Option<PartitionId>,
    pub(crate) terms: Terms,
    /// Every batch that was ever committed and not legally lost since.
    committed: Vec<Entry>,
    /// Offsets whose batches are not known: after an allowed loss, a leader committed a log that starts above them.
    gaps: Vec<Range<Offset>>,
    pub(crate) committed_end: Offset,
    /// The highest it ever was: some of that may be lost legally.
    committed_once: Offset,
    /// Records that were legally lost, and that a leader has brought back which still had them. Whoever followed a leader without
    /// them may lack them, and be in sync, until more is committed.
    brought_back: Option<(Offset, Offset)>,
    /// Below it, replicas were compacted, each on its own.
    compacted_end: Offset,
    /// Who has led, by epoch, in which of its lives.
    leaders: SortedMap<LeaderEpoch, (NodeId, u32)>,
    /// Elections that the controller has called unclean.
    unclean: Vec<(LeaderEpoch, NodeId)>,
    /// The epoch of the last leader that legally lacked something committed. Who follows one from before may hear only now that it
    /// was.
    pub(crate) lost_in: LeaderEpoch,
    /// Elections of the last known leader.
    last_known: Vec<(LeaderEpoch, NodeId)>,
    /// The newest leader that a follower was told of.
    told_leader: (LeaderEpoch, Option<NodeId>),
    /// Nodes that have ended in no good order, and where what was committed ended then.
    fallen: SortedMap<NodeId, Offset>,
    logs: Vec<Option<ReplicaLog>>,
    /// Nodes whose replica was deleted, and up to where they held it. A leader counts them until it hears that they are none any more.
    released: SortedMap<NodeId, Offset>,
    /// Whose replicas count for what is committed; all, if `None`.
    pub(crate) electorate: Option<Electorate>,
}

impl Truth {
    pub(super) fn new(name: TopicPartition, workload: Option<PartitionId>, terms: Terms) -> Self {
        Self {
            name,
            workload,
            terms,
            committed: Vec::new(),
            gaps: Vec::new(),
            committed_end: 0,
            committed_once: 0,
            brought_back: None,
            compacted_end: 0,
            leaders: SortedMap::new(),
            unclean: Vec::new(),
            lost_in: -1,
            last_known: Vec::new(),
            told_leader: (-1, None),
            fallen: SortedMap::new(),
            logs: Vec::new(),
            released: SortedMap::new(),
            electorate: None,
        }
    }

    /// Only replicas of voters count for what is committed.
    pub(super) fn decided_by(mut self, electorate: Electorate) -> Self {
        self.electorate = Some(electorate);
        self
    }

    /// The replica on a node, whether it has one or not.
    pub(crate) fn log_mut(&mut self, node: NodeId) -> &mut ReplicaLog {
        if self.logs.len() <= node {
            self.logs.resize(node + 1, None);
        }
        self.logs[node].get_or_insert_with(ReplicaLog::default)
    }

    /// The replica on a node.
    pub(crate) fn log(&self, node: NodeId) -> Option<&ReplicaLog> {
        self.logs.get(node)?.as_ref()
    }

    /// All replicas.
    pub(crate) fn logs(&self) -> impl Iterator<Item = (NodeId, &ReplicaLog)> {
        self.logs.iter().enumerate().filter_map(|(node, log)| Some((node, log.as_ref()?)))
    }

    pub(super) fn logs_mut(&mut self) -> impl Iterator<Item = (NodeId, &mut ReplicaLog)> {
        self.logs.iter_mut().enumerate().filter_map(|(node, log)| Some((node, log.as_mut()?)))
    }

    /// The replica on a node is deleted.
    pub(super) fn forget(&mut self, node: NodeId) {
        if let Some(log) = self.logs.get_mut(node).and_then(Option::take) {
            self.released.insert(node, self.terms.held_end(&log));
        }
    }

    /// Whether a node has a replica, or had one.
    pub(crate) fn was_on(&self, node: NodeId) -> bool {
        self.log(node).is_some() || self.released.contains_key(&node)
    }

    /// Whether one replica may be the only one that counts: nothing was ever committed, or a leader has legally lacked some of it.
    pub(crate) fn may_depend_on_one_copy(&self) -> bool {
        self.committed_end == 0 || self.lost_in >= 0
    }

    /// Whether all that any leader has taken for committed still is.
    pub(crate) fn has_one_history(&self) -> bool {
        self.lost_in < 0 && self.unclean.is_empty()
    }

    /// The newest leader: its epoch, who, and in which life.
    pub(crate) fn leader(&self) -> Option<(LeaderEpoch, NodeId, u32)> {
        self.leaders.last_key_value().map(|(epoch, (node, life))| (*epoch, *node, *life))
    }

    /// The controller has called an election unclean.
    pub(crate) fn call_unclean(&mut self, epoch: LeaderEpoch, node: NodeId) {
        self.unclean.push((epoch, node));
    }

    /// A replica is compacted up to `end`: from now on others may have batches there that it has not, or more in them.
    pub(super) fn on_compacted(&mut self, end: Offset) {
        self.compacted_end = self.compacted_end.max(end);
    }

    /// A follower was told who leads.
    pub(crate) fn hear_of_leader(&mut self, epoch: LeaderEpoch, leader: Option<NodeId>) {
        if leader.is_some() && epoch >= self.told_leader.0 {
            self.told_leader = (epoch, leader);
        }
    }

    /// Somebody was to lead who was gone before it had a log. It may be the only one in sync.
    pub(crate) fn waits_for_stranger(&self) -> bool {
        self.told_leader.1.is_some_and(|leader| self.log(leader).is_none())
    }

    /// The controller has elected the last known leader.
    pub(super) fn call_last_known(&mut self, epoch: LeaderEpoch, node: NodeId) {
        self.last_known.push((epoch, node));
    }

    /// A node has ended in no good order.
    pub(super) fn fall(&mut self, node: NodeId) {
        if self.log(node).is_some() {
            self.fallen.insert(node, self.committed_end);
        }
    }

    /// How many nodes have ended in no good order since what stands at `offset` was committed.
    pub(crate) fn fallen_since(&self, offset: Offset) -> usize {
        self.fallen.values().filter(|end| **end > offset).count()
    }

    /// Why the leader before, who has not heard of this election, may yet take for committed what the new one lacks. Under `written`
    /// the last known leader was elected after those who had it lost their power; or the new one had it, and has lost it to damage that
    /// looks like a torn end. Both are as good as an unclean election.
    pub(crate) fn hidden_loss(&self, epoch: LeaderEpoch, node: NodeId) -> Option<Excuse> {
        if !self.logs().any(|(other, log)| other != node && log.leads.is_some()) {
            return None;
        }
        if self.log(node).is_some_and(|log| log.has_lost_unseen(log.end.max(self.committed_end))) {
            return Some(Excuse::Damage);
        }
        let may_have_lost = self.terms.policy == FlushPolicy::Written
            && self.is_last_known(epoch, node)
            && self.fallen_since(self.committed_end - 1) >= self.terms.min_isr;
        may_have_lost.then_some(Excuse::Power)
    }

    /// Whether the controller has taken this leader because it led last. The same holds as for an unclean one.
    pub(crate) fn is_last_known(&self, epoch: LeaderEpoch, node: NodeId) -> bool {
        self.was_called(&self.last_known, epoch, node)
    }

    /// Whether the controller has taken this leader without knowing that it has everything.
    ///
    /// Such a leader may be away again before it has led: whoever of that name leads next does so by the same choice,
    /// though the election that brings it back is a clean one.
    pub(crate) fn is_unclean(&self, epoch: LeaderEpoch, node: NodeId) -> bool {
        self.was_called(&self.unclean, epoch, node)
    }

    fn was_called(&self, elections: &[(LeaderEpoch, NodeId)], epoch: LeaderEpoch, node: NodeId) -> bool {
        let led_before = self.leaders.range(..epoch).next_back().map_or(-1, |(before, _)| *before);
        let called = |(called, elected): &(LeaderEpoch, NodeId)| {
            *elected == node && (led_before + 1..=epoch).contains(called)
        };
        elections.iter().any(called)
    }

    /// Whether somebody leads by an unclean election since the leader of an epoch was elected, who need not have heard
    /// of it: what that one takes for committed is lost.
    pub(crate) fn was_given_up(&self, epoch: LeaderEpoch) -> bool {
        let newest = self.leader().map_or(-1, |(newest, ..)| newest);
        self.unclean.iter().any(|(called, _)| (epoch + 1..=newest).contains(called))
    }

    /// How whoever leads in an epoch stands.
    pub(crate) fn standing(&self, epoch: LeaderEpoch) -> Standing {
        if self.was_given_up(epoch) {
            Standing::GivenUp
        } else if self.leader().is_some_and(|(newest, ..)| newest > epoch) {
            Standing::Succeeded
        } else {
            Standing::Leads
        }
    }

    /// A node leads in an epoch.
    ///
    /// # Errors
    /// In words, who led in that epoch before. One node may lead an epoch in several lives, except of the metadata
    /// log (`one_life`).
    pub(crate) fn elect(
        &mut self,
        epoch: LeaderEpoch,
        node: NodeId,
        life: u32,
        one_life: bool,
    ) -> Result<(), String> {
        match self.leaders.insert(epoch, (node, life)) {
            Some((other, _)) if other != node => {
                Err(format!("n{other} and n{node} are both leader in epoch {epoch}"))
            }
            Some((_, before)) if one_life && before != life => {
                Err(format!("n{node} resumed as leader in the same epoch {epoch} after a restart"))
            }
            _ => Ok(()),
        }
    }

    /// A replica believes that everything below `end` is committed; the first to say so decides what it is.
    ///
    /// # Errors
    /// The replica differs from what was committed.
    pub(crate) fn commit(&mut self, node: NodeId, end: Offset) -> Result<(), Difference> {
        let difference = self.compare(node, end.min(self.committed_end));
        let log = self.logs[node].as_mut().expect("a replica with a high watermark");
        log.high_watermark = log.high_watermark.max(end);
        difference?;
        if end > self.committed_end {
            if log.start > self.committed_end {
                self.gaps.push(self.committed_end..log.start);
            }
            let new = log.entries_from(log.compared.max(self.committed_end));
            let new = new.take_while(|entry| entry.end <= end);
            self.committed.extend(new.copied());
            if let Some(electorate) = &mut self.electorate {
                electorate.commit(log, self.committed_end, end);
            }
            self.committed_end = end;
            self.committed_once = self.committed_once.max(end);
            self.brought_back = None;
            log.compared = end;
        }
        Ok(())
    }

    /// A leader that still has what was legally lost says how much of it is committed.
    pub(crate) fn bring_back(&mut self, node: NodeId, end: Offset) -> Result<(), Difference> {
        let before = self.committed_end;
        self.commit(node, end)?;
        if self.committed_end > before {
            self.brought_back = Some((before, self.committed_end));
        }
        Ok(())
    }

    /// Whether what stands at an offset was legally lost before, and is not committed anew.
    pub(crate) fn was_brought_back(&self, offset: Offset) -> bool {
        self.brought_back.is_some_and(|(from, to)| (from..to).contains(&offset))
    }

    /// A replica of the metadata log has got a record about the quorum. Returns in words what is wrong with it, if its
    /// leader has just written it: who is elected has a majority of the voters its log names; voters change one at a
    /// time, and when the leader has committed a record of its epoch.
    ///
    /// Source: KIP-853.
    pub(super) fn note(&mut self, node: NodeId, note: Note) -> Option<String> {
        let electorate = self.electorate.as_ref()?;
        let log = self.logs.get(node)?.as_ref()?;
        let before = electorate.latest(log);
        // Who led before takes what its successor has written.
        let leads = log.leads.filter(|epoch| log.last_epoch() == Some(*epoch));
        let wrong = match (&note, leads) {
            (_, None) => None,
            (Note::Led { voters, granted }, Some(epoch)) => {
                let counted = granted.iter().filter(|id| before.contains_key(id)).count();
                let is_known = before.keys().eq(voters);
                (!is_known || counted < majority(before)).then(|| {
                    format!("n{node} became leader in epoch {epoch} with the votes of {granted} among {voters}; the voters in its log are {}", plain(&before.keys().collect::<Vec<_>>()), granted = plain(&granted), voters = plain(&voters))
                })
            }
            // Nobody votes who did not: perhaps one is found elsewhere.
            (Note::Voters(_, after), Some(_)) if is_same_quorum(before, after) => None,
            (Note::Voters(offset, after), Some(epoch)) => {
                let last = Electorate::last_change(log);
                let high_watermark = log.high_watermark;
                let begins = log.epoch_start(epoch).unwrap_or(*offset);
                let why = if last.is_none() && electorate.changes() == 0 {
                    Some(format!("the earlier voters {} were not recorded in the log", plain(&before)))
                } else if let Some(last) = last.filter(|last| *last >= high_watermark) {
                    Some(format!("the change at {last} is not committed"))
                } else if begins >= high_watermark {
                    Some("no record of this epoch is committed".to_owned())
                } else if !differ_by_one(before, after) {
                    Some(format!("{} and {} differ by more than one", plain(&before), plain(&after)))
                } else {
                    None
                };
                why.map(|why| {
                    format!(
                        "n{node} changed the voters at offset {offset} in epoch {epoch}, but {why} (high watermark {high_watermark})"
                    )
                })
            }
        };
        if let Note::Voters(offset, voters) = note {
            self.log_mut(node).voters.push((offset, voters));
        }
        wrong
    }

    /// Compares a replica with what was committed, up to `end`, from where that was done last.
    pub(super) fn compare(&mut self, node: NodeId, end: Offset) -> Result<(), Difference> {
        // What the leader has deleted may be of another history elsewhere, until it is told that it is to go.
        let deleted = self.leader().and_then(|(_, leader, _)| self.log(leader)).map_or(0, |log| log.start);
        let Some(log) = self.logs.get_mut(node).and_then(Option::as_mut) else { return Ok(()) };
        // What was lost legally may reach below what this replica has deleted, or what the one that goes on had deleted.
        let known = self.committed.first().map_or(self.committed_end, |entry| entry.base);
        let same_end = log.compared;
        let begin = same_end.max(log.start).max(known).max(deleted);
        if begin >= end {
            return Ok(());
        }
        let first = self.committed.partition_point(|entry| entry.end <= begin);
        let committed = self.committed[first..].iter().take_while(|entry| entry.end <= end);
        let held = log.entries_from(begin).take_while(|entry| entry.end <= end);
        let held =
            held.filter(|entry| !self.gaps.iter().any(|gap| gap.start <= entry.base && entry.end <= gap.end));
        // The last batch stays: a log that ends before has lost more than compaction takes.
        let compacted_end = self.compacted_end.min(log.end);
        let Some((committed, held)) = first_difference(committed, held, compacted_end) else {
            log.compared = end;
            log.note_restored(self.committed_end);
            return Ok(());
        };
        let (offset, sentence) = match (committed, held) {
            (Some(entry), Some(here)) => {
                (entry.base, format!("n{node} has {here} where {entry} was committed"))
            }
            (Some(entry), None) => (
                entry.base,
                format!("the log of n{node} ends at offset {}, but {entry} was committed", log.end),
            ),
            (None, Some(here)) => (here.base, format!("n{node} has {here}, which was never committed")),
            (None, None) => unreachable!("nothing differs from nothing"),
        };
        // A batch may begin below what was compared: the start of the log lies within it.
        let offset = offset.max(log.compared);
        log.compared = offset.min(end);
        // Of what was committed below, nothing may be left to compare.
        let offset = offset.min(log.end);
        // It ends below that. What it holds behind what was compared may be of another history: nothing is left that could tell.
        let offset = if log.end <= begin { offset.min(same_end) } else { offset };
        log.compared = log.compared.min(offset.max(same_end));
        Err(Difference { offset, sentence })
    }

    /// What of everything that was committed a replica does not have.
    pub(crate) fn missing(&mut self, node: NodeId) -> Option<Difference> {
        let start = self.log(node).map_or(0, |log| log.start);
        if (self.committed_end + 1..=self.committed_once).contains(&start) {
            // What was legally lost since was deleted here before.
            return None;
        }
        if start > self.committed_end {
            // Starts are raised to what is committed and not beyond: this is the log of another history.
            let offset = self.committed.first().map_or(self.committed_end, |entry| entry.base);
            let end = self.committed_end;
            let sentence = format!(
                "the log of n{node} starts at offset {start}, but only offsets below {end} were committed"
            );
            return Some(Difference { offset, sentence });
        }
        let end = self.log(node).map_or(self.committed_end, |log| log.end);
        let difference = self.compare(node, self.committed_end).err();
        difference.or_else(|| {
            // It may part from what was committed before its end, if nothing is left of that to compare it with.
            let offset = self.log(node).map_or(end, |log| log.compared.max(log.start).min(end));
            // All of that may be deleted elsewhere. Its offsets are given out all the same.
            let sentence = format!(
                "the log of n{node} ends at offset {end}, but all offsets below {} were committed",
                self.committed_end
            );
            (end < self.committed_end).then_some(Difference { offset, sentence })
        })
    }

    /// A node leads that lacks what was committed: what is committed from now on goes on where its log begins, at least.
    pub(crate) fn go_on_with(&mut self, leader: NodeId) {
        let Some(log) = self.log(leader) else { return };
        let (begins, end) = (log.start, self.committed_end.max(log.start));
        // Its log may reach below what is left of the others.
        self.committed = log.entries_from(begins).take_while(|entry| entry.end <= end).copied().collect();
        self.gaps.clear();
        self.committed_end = end;
    }

    /// What was committed from `offset` on is legally lost.
    pub(crate) fn lose_from(&mut self, offset: Offset) {
        self.committed.retain(|entry| entry.end <= offset);
        self.gaps.iter_mut().for_each(|gap| gap.end = gap.end.min(offset));
        self.committed_end = self.committed_end.min(offset);
        for (_, log) in self.logs_mut() {
            log.compared = log.compared.min(offset);
            log.high_watermark = log.high_watermark.min(offset);
        }
    }

    /// How many replicas hold everything that was committed, as the policy counts, or did when they were deleted; how many have lost part of it to power
    /// or with their disk, and how many must hold it. `leader` says so; of the metadata log, the voters that it has in
    /// its log decide.
    pub(crate) fn holders(&mut self, leader: NodeId) -> (usize, usize, usize) {
        let end = self.committed_end;
        let (mut holding, mut lost) = (0, 0);
        let voters = self.electorate.as_ref().zip(self.log(leader)).map(|(all, log)| all.latest(log).clone());
        let needed = voters.as_ref().map_or(self.terms.min_isr, majority);
        for node in 0..self.logs.len() {
            let Some(log) = &self.logs[node] else {
                holding += usize::from(self.released.get(&node).is_some_and(|held| *held >= end));
                continue;
            };
            if let (Some(electorate), Some(voters)) = (&self.electorate, &voters) {
                match electorate.is_among(node, voters) {
                    Some(true) => {}
                    Some(false) => continue,
                    // What it held is gone with its disk.
                    None => {
                        lost += 1;
                        continue;
                    }
                }
            }
            if self.terms.held_end(log) >= end && self.compare(node, end).is_ok() {
                holding += 1;
            } else if self.logs[node]
                .as_ref()
                .is_some_and(|log| log.has_lost(end - 1) || log.synced_despite_corruption >= Some(end))
            {
                lost += 1;
            }
        }
        (holding, lost, needed)
    }

    /// What became of the copies of a record that was committed.
    pub(crate) fn copies_of(&self, offset: Offset) -> Copies {
        let first = self.committed.partition_point(|entry| entry.end <= offset);
        let committed = self.committed.get(first);
        let mut copies = Copies::default();
        for (node, log) in self.logs() {
            if log.has_lost(offset) {
                copies.lost_by.push(node);
                let is_damaged = log.lost.is_some_and(|lost| lost.cause == Cause::Damage);
                copies.damaged += usize::from(is_damaged);
            } else if committed.is_some() && log.entries_from(offset).next() == committed {
                copies.kept_by.push(node);
            }
        }
        copies
    }

    /// The epochs of a node's log, as it begins to lead.
    pub(crate) fn timeline(&self, node: NodeId, epoch: LeaderEpoch) -> Timeline {
        self.log(node).map_or_else(Timeline::default, |log| log.timeline(epoch))
    }
}

/// The first place at which two sequences differ. Below `compacted_end` either may lack batches, and records in them; what
/// both have is of one epoch and ends at one place.
fn first_difference<'a>(
    committed: impl Iterator<Item = &'a Entry>,
    held: impl Iterator<Item = &'a Entry>,
    compacted_end: Offset,
) -> Option<(Option<Entry>, Option<Entry>)> {
    let (mut committed, mut held) = (committed.copied().peekable(), held.copied().peekable());
    loop {
        let (ours, theirs) = (committed.peek().copied(), held.peek().copied());
        let is_before = |entry: Option<Entry>, other: Option<Entry>| {
            entry.is_some_and(|entry| {
                entry.end <= compacted_end && other.is_none_or(|other| entry.end <= other.base)
            })
        };
        if is_before(ours, theirs) {
            committed.next();
        } else if is_before(theirs, ours) {
            held.next();
        } else {
            let is_same = match (ours, theirs) {
                (Some(ours), Some(theirs)) if ours.end <= compacted_end => {
                    (ours.base, ours.end, ours.epoch) == (theirs.base, theirs.end, theirs.epoch)
                }
                _ => ours == theirs,
            };
            match (ours, is_same) {
                (None, true) => return None,
                (_, false) => return Some((ours, theirs)),
                (Some(_), true) => {
                    committed.next();
                    held.next();
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(base: Offset) -> Entry {
        Entry { base, end: base + 2, epoch: 1, crc: u32::try_from(base).expect("small") }
    }

    fn truth() -> Truth {
        let terms = Terms { policy: FlushPolicy::Written, min_isr: 1, replicas: 2 };
        let mut truth = Truth::new(TopicPartition { topic: "t".into(), partition: 0 }, None, terms);
        for node in [0, 1] {
            (0..5).for_each(|batch| truth.log_mut(node).push(entry(2 * batch)));
        }
        truth
    }

    /// Goal: a replica is not asked for what it has deleted, though the others begin anew below that.
    #[test]
    fn a_replica_is_compared_from_its_start_on() {
        let mut truth = truth();
        truth.commit(0, 10).expect("the first to say so");
        truth.commit(1, 10).expect("the same");
        truth.log_mut(1).forget_before(7);
        truth.lose_from(2);
        truth.go_on_with(0);
        truth.commit(0, 10).expect("once more");
        assert_eq!(truth.missing(1), None);
        truth.commit(1, 10).expect("what is left of it is the same");
    }

    /// Goal: a leader may count a replica that was taken from the partition, for what that one held.
    #[test]
    fn who_is_taken_from_a_partition_held_what_it_held() {
        let mut truth = truth();
        [0, 1].into_iter().for_each(|node| truth.log_mut(node).written_end = 10);
        truth.forget(1);
        truth.commit(0, 10).expect("the first to say so");
        assert_eq!(truth.holders(0).0, 2);
        truth.log_mut(0).push(entry(10));
        truth.log_mut(0).written_end = 12;
        truth.commit(0, 12).expect("the first to say so");
        assert_eq!(truth.holders(0).0, 1);
    }

    /// Goal: what compaction takes out is no difference, below where it has been; anything else is.
    #[test]
    fn a_compacted_replica_may_lack_batches_and_not_have_others() {
        let mut truth = truth();
        truth.commit(0, 10).expect("the first to say so");
        let compacted = |base, epoch| Entry { epoch, crc: 99, ..entry(base) };
        truth.log_mut(1).truncate(0);
        [compacted(2, 1), compacted(4, 1), entry(8)].into_iter().for_each(|it| truth.log_mut(1).push(it));
        assert_eq!(truth.missing(1).map(|difference| difference.offset), Some(0), "nobody has compacted");
        truth.on_compacted(8);
        truth.log_mut(1).compared = 0;
        assert_eq!(truth.missing(1), None);
        truth.log_mut(1).truncate(4);
        [compacted(4, 2), entry(8)].into_iter().for_each(|it| truth.log_mut(1).push(it));
        truth.log_mut(1).compared = 0;
        assert_eq!(truth.missing(1).map(|difference| difference.offset), Some(4), "of another epoch");
    }

    /// Source: seed 630000000330 with damaged disks.
    #[test]
    fn only_the_batches_that_no_leader_had_are_not_compared() {
        for (changed, difference) in [(None, None), (Some(0), Some(0)), (Some(4), None), (Some(6), Some(6))] {
            let mut truth = truth();
            truth.commit(0, 10).expect("it is the first");
            truth.lose_from(2);
            truth.log_mut(0).forget_before(6);
            truth.bring_back(0, 10).expect("it has the same batches");

            truth.log_mut(1).truncate(0);
            for base in [0, 2, 4, 6, 8] {
                let crc = if changed == Some(base) { 99 } else { entry(base).crc };
                truth.log_mut(1).push(Entry { crc, ..entry(base) });
            }
            assert_eq!(truth.missing(1).map(|difference| difference.offset), difference, "{changed:?}");
        }
    }

    #[test]
    fn a_replica_that_differs_is_told_where() {
        let mut truth = truth();
        truth.log_mut(1).truncate(6);
        truth.log_mut(1).push(Entry { epoch: 2, ..entry(6) });
        truth.commit(0, 10).expect("the first to say so");
        assert_eq!(truth.commit(1, 8).map_err(|difference| difference.offset), Err(6));
    }
}
