//! The plans, as a function of the records in the topic.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use klamm_common::types::{BrokerId, Offset};
use klamm_wire::Str;

use super::record::{Cordon, Envelope, Header, Limits, MoveState, Record, Target, Throttle, Update};
use crate::model::Move;

/// The plans that are remembered. Older records are deleted.
const HISTORY: usize = 10;

/// A plan that is running or has ended.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Execution {
    /// Also its `User-Task-ID`.
    pub id: Str,
    /// What it is for.
    pub description: Str,
    /// The URL or command that has started it.
    pub request: Str,
    /// Who has started it.
    pub client: Str,
    /// When it was submitted, in milliseconds since the epoch.
    pub started_ms: i64,
    /// When it has ended.
    pub ended_ms: Option<i64>,
    /// Its limits.
    pub limits: Limits,
    /// Its moves, in the order in which they start.
    pub moves: Vec<Move>,
    /// The state of each move.
    pub states: Vec<MoveState>,
    /// Whether it was told to stop.
    pub is_stopped: bool,
    /// What it is waiting for, if it makes no progress.
    pub obstacle: Option<Str>,
    pub(crate) copied_bytes: u64,
    pub(crate) cordons: Vec<Cordon>,
    /// What it may have set and has not removed.
    pub(crate) throttles: BTreeSet<Throttle>,
    pub(crate) owner: Option<Owner>,
    /// The offset of the last record of an executor, or of the submission.
    pub(crate) last_sign: Offset,
    /// A reader that starts here reaches the same state.
    first_offset: Offset,
}

#[derive(Clone, Debug)]
pub(crate) struct Owner {
    pub(crate) writer: Str,
    pub(crate) epoch: Offset,
    pub(crate) lease_ms: u32,
}

/// The moves of an [`Execution`] by state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Progress {
    /// Moves that wait for their turn.
    pub pending: usize,
    /// Moves that are running.
    pub running: usize,
    /// Moves that are complete.
    pub done: usize,
    /// Moves that were cancelled.
    pub cancelled: usize,
    /// Moves that have failed.
    pub failed: usize,
    /// The bytes that were copied, by the sizes in the plan.
    pub copied_bytes: u64,
    /// The bytes of all moves.
    pub total_bytes: u64,
}

impl Execution {
    /// Counts its moves.
    pub fn progress(&self) -> Progress {
        let mut progress = Progress { copied_bytes: self.copied_bytes, ..Progress::default() };
        for (it, state) in self.moves.iter().zip(&self.states) {
            progress.total_bytes = progress.total_bytes.saturating_add(it.bytes());
            match state {
                MoveState::Pending => progress.pending += 1,
                MoveState::Running => progress.running += 1,
                MoveState::Cancelled => progress.cancelled += 1,
                MoveState::Failed(_) => progress.failed += 1,
                MoveState::Done => {
                    progress.done += 1;
                    progress.copied_bytes = progress.copied_bytes.saturating_add(it.bytes());
                }
            }
        }
        progress
    }

    /// The brokers on which it has a throttle rate. After its end, those that were down; the next plan removes their rates.
    pub fn throttled_brokers(&self) -> BTreeSet<BrokerId> {
        let broker = |throttle: &Throttle| match throttle.target {
            Target::Broker(id) => Some(id),
            Target::Topic(_) => None,
        };
        self.throttles.iter().filter_map(broker).collect()
    }

    fn new(id: Str, header: Header, moves: Vec<Move>, (first_offset, last_sign): (Offset, Offset)) -> Self {
        let Header { description, request, client, time_ms, limits, cordons, throttles } = header;
        Self {
            id,
            description,
            request,
            client,
            started_ms: time_ms,
            ended_ms: None,
            limits,
            states: vec![MoveState::Pending; moves.len()],
            moves,
            is_stopped: false,
            obstacle: None,
            copied_bytes: 0,
            cordons,
            throttles,
            owner: None,
            last_sign,
            first_offset,
        }
    }

    fn apply(&mut self, offset: Offset, writer: Str, record: Record) -> bool {
        let current = self.owner.as_ref().map(|owner| owner.epoch);
        match record {
            Record::Stop => self.is_stopped = true,
            Record::Limit { limits } => self.limits = Limits { throttle: self.limits.throttle, ..limits },
            Record::Claim { last_sign, lease_ms } if last_sign == self.last_sign => {
                (self.owner, self.last_sign) = (Some(Owner { writer, epoch: offset, lease_ms }), offset);
            }
            Record::Update { epoch, update } if current == Some(epoch) => {
                self.last_sign = offset;
                self.update(update);
            }
            Record::Release { epoch } if current == Some(epoch) => {
                (self.owner, self.last_sign) = (None, offset)
            }
            Record::Finish { epoch, time_ms } if current == Some(epoch) => {
                (self.ended_ms, self.owner, self.obstacle, self.copied_bytes) =
                    (Some(time_ms), None, None, 0);
                self.states
                    .iter_mut()
                    .filter(|state| !state.has_ended())
                    .for_each(|it| *it = MoveState::Cancelled);
            }
            _ => return false,
        }
        true
    }

    fn update(&mut self, update: Update) {
        for (index, new) in update.states {
            if let Some(state) = self.states.get_mut(index).filter(|state| !state.has_ended()) {
                *state = new;
            }
        }
        for throttle in &update.released {
            self.throttles.remove(throttle);
        }
        self.throttles.extend(update.acquired);
        (self.copied_bytes, self.obstacle) = (update.copied_bytes, update.obstacle);
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct State {
    /// The oldest first. Only the last one can be running.
    pub(crate) plans: VecDeque<Execution>,
    /// The moves of plans that are being submitted.
    drafts: BTreeMap<Str, Vec<Move>>,
    /// The offset after the end of the last plan, or that of the first record.
    idle_since: Option<Offset>,
    /// The offset after the last record.
    pub(crate) end: Offset,
}

impl State {
    pub(crate) fn running(&self) -> Option<&Execution> {
        self.plans.back().filter(|plan| plan.ended_ms.is_none())
    }

    /// The offset below which no remembered plan has records, once plans have been forgotten.
    pub(crate) fn obsolete_below(&self) -> Option<Offset> {
        self.plans.front().filter(|_| self.plans.len() == HISTORY).map(|plan| plan.first_offset)
    }

    /// Notes a record, also one that cannot be read.
    pub(super) fn advance(&mut self, offset: Offset) {
        self.idle_since.get_or_insert(offset);
        self.end = offset.saturating_add(1);
    }

    /// Returns whether the record is accepted.
    pub(super) fn apply(&mut self, offset: Offset, envelope: Envelope) -> bool {
        self.advance(offset);
        let Envelope { writer, plan: id, record, .. } = envelope;
        if let Some(plan) = self.plans.back_mut().filter(|plan| plan.ended_ms.is_none()) {
            let is_accepted = plan.id == id && plan.apply(offset, writer, record);
            if plan.ended_ms.is_some() {
                self.idle_since = Some(self.end);
            }
            return is_accepted;
        }
        match record {
            Record::Moves { first, moves } => {
                let draft = self.drafts.entry(id).or_default();
                let is_next = draft.len() == first;
                draft.extend(moves.into_iter().filter(|_| is_next));
                is_next
            }
            Record::Submit { seen, moves, header } => {
                let (draft, idle_since) =
                    (self.drafts.remove(&id).unwrap_or_default(), self.idle_since.unwrap_or(0));
                if seen < idle_since || draft.len() != moves {
                    return false;
                }
                self.drafts.clear();
                if self.plans.len() == HISTORY {
                    self.plans.pop_front();
                }
                self.plans.push_back(Execution::new(id, header, draft, (idle_since, offset)));
                true
            }
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use klamm_common::rng::Rng;

    use super::*;

    fn submit(seen: Offset) -> Record {
        let (empty, limits) = (Str::default, Limits::default());
        let header = Header {
            description: empty(),
            request: empty(),
            client: empty(),
            time_ms: 0,
            limits,
            cordons: Vec::new(),
            throttles: BTreeSet::new(),
        };
        Record::Submit { seen, moves: 0, header }
    }

    fn envelope(plan: &str, record: Record) -> Envelope {
        Envelope { version: 1, writer: "w".into(), sequence: 0, plan: plan.into(), record }
    }

    #[test]
    fn a_claim_fences_the_previous_executor_and_stale_submissions_fail() {
        let mut state = State::default();
        let mut apply = |plan, record| state.apply(state.end, envelope(plan, record));
        assert!(apply("a", submit(0)));
        assert!(!apply("b", submit(1)), "a plan is running");
        assert!(apply("a", Record::Claim { last_sign: 0, lease_ms: 1 }));
        assert!(!apply("a", Record::Claim { last_sign: 0, lease_ms: 1 }), "the other claim has won");
        assert!(apply("a", Record::Claim { last_sign: 2, lease_ms: 1 }));
        assert!(!apply("a", Record::Finish { epoch: 2, time_ms: 0 }), "it is fenced");
        assert!(apply("a", Record::Finish { epoch: 4, time_ms: 0 }));
        assert!(!apply("b", submit(6)), "it was planned while another plan ran");
        assert!(apply("b", submit(7)));
    }

    /// Writers act on old views. A reader of the truncated topic must still agree with one that has read everything.
    #[test]
    fn truncation_does_not_change_the_state() {
        for seed in 0..20 {
            let (mut rng, mut log, mut state) = (Rng::new(seed), Vec::new(), State::default());
            for offset in 0..400 {
                let stale = offset - rng.below(6).saturating_sub(2) as Offset;
                let (id, record) = match (state.running(), rng.below(3)) {
                    (Some(plan), 0) => {
                        (plan.id.clone(), Record::Claim { last_sign: plan.last_sign, lease_ms: 1 })
                    }
                    (Some(plan), 1) => {
                        (plan.id.clone(), Record::Finish { epoch: plan.last_sign, time_ms: 0 })
                    }
                    _ => (offset.to_string().into(), submit(stale)),
                };
                log.push((offset, envelope(&id, record)));
                state.apply(offset, log[offset as usize].1.clone());
            }
            let mut late = State::default();
            for (offset, envelope) in log.split_off(state.obsolete_below().unwrap() as usize) {
                late.apply(offset, envelope);
            }
            assert_eq!(format!("{:?}", late.plans), format!("{:?}", state.plans), "seed {seed}");
        }
    }

    #[test]
    fn the_first_version_of_the_format_stays_readable() {
        let records = [
            r#"{"moves":{"first":0,"moves":[{"topic":"t","topic_id":"x","partition":0,"size":9,"reason":"r","change":
                {"replicas":{"from":[1],"to":[2],"old_leader":1,"elects":true,"directories":[[2,"/d"]]}}}]}}"#,
            r#"{"submit":{"seen":0,"moves":1,"header":{"description":"d","request":"u","client":"c","time_ms":1,"limits":
                {"replica_moves_per_broker":5,"disk_moves_per_broker":2,"leader_moves":9,"moves":9,"throttle":7},
                "cordons":[{"broker":1,"value":"*","previous":null}],"throttles":[]}}}"#,
            r#"{"claim":{"last_sign":1,"lease_ms":15000}}"#,
            r#"{"update":{"epoch":2,"update":{"states":[[0,"done"]],"acquired":[{"target":{"broker":2},"key":"k","value":"7"}]}}}"#,
            r#""stop""#,
            r#"{"finish":{"epoch":2,"time_ms":5}}"#,
        ];
        let mut state = State::default();
        for record in records {
            let text = format!(r#"{{"version":1,"writer":"w","sequence":0,"plan":"p","record":{record}}}"#);
            assert!(state.apply(state.end, serde_json::from_str(&text).unwrap()), "{record}");
        }
        assert_eq!(
            (state.plans[0].progress().copied_bytes, state.plans[0].throttled_brokers()),
            (9, [2].into())
        );
    }
}
