//! The two databases, and the clients that change the source.

use std::collections::VecDeque;
use std::fmt::Debug;

use klamm_connect_api::{Call, Cx, Input, Reply};
use klamm_connect_cdc::postgres::Lsn;
use klamm_connect_database::{Dialect, SqlCall};
use klamm_service::{CallError, CallId, Halt, Service, Timestamp};
use klamm_sim_host::{Draw, External, Model, Origin, Process};
use klamm_sim_postgres::{Action, Server, Write};
use klamm_sim_tables::Database;

pub(crate) const SOURCE_HOST: &str = "source";
pub(super) const TARGET_HOST: &str = "target";
pub(crate) const CLIENTS: u8 = 3;

/// What happens to the databases, apart from the connectors.
#[derive(Clone, Debug)]
pub(crate) enum Step {
    Source(Action),
    RestartTarget,
    /// Drops the slot as soon as a connector has advanced it, and perhaps creates it again.
    LoseSlot {
        recreates: bool,
    },
}

#[derive(Debug)]
pub(crate) struct Databases {
    pub(crate) source: Server,
    pub(crate) target: Database,
    /// The end of the log when the slot was dropped.
    pub(super) slot_lost_at: Option<Lsn>,
    /// The field of a [`Step::LoseSlot`] that has not taken effect yet.
    due_loss: Option<bool>,
    /// How often a database has broken its connections.
    pub(crate) disturbances: u64,
}

impl Databases {
    fn perform(&mut self, step: &Step) {
        self.disturbances +=
            u64::from(matches!(step, Step::Source(Action::Crash | Action::Interrupt) | Step::RestartTarget));
        match step {
            Step::Source(action) => self.source.act(action),
            Step::RestartTarget => self.target.restart(),
            Step::LoseSlot { recreates } => self.due_loss = Some(*recreates),
        }
    }

    fn maybe_lose_slot(&mut self) {
        let Some(recreates) = self.due_loss.take_if(|_| self.source.advanced_to() > Lsn(0)) else { return };
        self.slot_lost_at = Some(self.source.log().end);
        self.source.act(&Action::DropSlot);
        if recreates {
            self.source.act(&Action::CreateSlot);
        }
    }
}

impl Model for Databases {
    type Call = Call;
    type Reply = Reply;

    fn execute(&mut self, _: &Origin, call: Call) -> Result<Reply, CallError> {
        self.maybe_lose_slot();
        if let Some(step) = call.get::<Step>() {
            self.perform(step);
            return Ok(Reply::new(()));
        }
        let of_target = || call.get::<SqlCall>().expect("a call of the sink");
        Ok(self.source.execute(&call).unwrap_or_else(|| self.target.execute(of_target())))
    }
}

/// The databases at the start, and the steps with their times. Every value that is written is unique.
pub(crate) fn plan(draw: &mut Draw, duration_ms: u32, loses_slot: bool) -> (Databases, Vec<(u32, Step)>) {
    let (ids, mut source) = (draw.records(10, 120), Server::new(SOURCE_HOST));
    source.act(&Action::Write(
        0,
        Write::Insert((0..ids as i32).filter(|id| id % 4 > 0).map(|id| (id, -id)).collect()),
    ));
    source.act(&Action::Commit(0));
    let mut steps: Vec<(u32, Step)> = Vec::new();
    for number in 1..=draw.records(60, 200) as i32 {
        steps.push((
            draw.between(0, duration_ms),
            random_action(draw, 0, ids, 10 * number).map_or(Step::RestartTarget, Step::Source),
        ));
    }
    if loses_slot {
        steps.push((draw.between(0, duration_ms), Step::LoseSlot { recreates: draw.random.chance(400_000) }));
    }
    steps.sort_by_key(|(at_ms, _)| *at_ms);
    let last = (0..CLIENTS).map(Action::Commit).chain([Action::Noise]);
    steps.extend(last.map(|action| (duration_ms, Step::Source(action))));
    (
        Databases {
            source,
            target: Database::new(Dialect::Postgres, TARGET_HOST),
            slot_lost_at: None,
            due_loss: None,
            disturbances: 0,
        },
        steps,
    )
}

/// An action on about `ids` rows from `first`, with up to five values from `value`. Now and then it leaves the choice to its caller.
pub(crate) fn random_action(draw: &mut Draw, first: i32, ids: u32, value: i32) -> Option<Action> {
    // Half of the steps choose among a few rows, so that changes of one key follow each other closely.
    let most = if draw.random.chance(500_000) { ids.min(4) } else { ids };
    let [id, other] = [(); 2].map(|()| first + draw.between(0, most) as i32);
    let client = draw.random.below(CLIENTS.into()) as u8;
    Some(match draw.random.weighted(&[40, 60, 10, 30, 40, 4, 10, 4, 1, 4, 1]) {
        0 => Action::Write(
            client,
            Write::Insert((0..draw.between(1, 5) as i32).map(|at| (id + at, value + at)).collect()),
        ),
        1 => Action::Write(client, Write::Update(id, (id, value))),
        2 => Action::Write(client, Write::Update(id, (other, value))),
        3 => Action::Write(client, Write::Delete(id)),
        4 => Action::Commit(client),
        5 => Action::RollBack(client),
        6 => Action::Noise,
        7 => Action::Checkpoint,
        8 => Action::Crash,
        9 => Action::Interrupt,
        _ => return None,
    })
}

/// The process `clients`, which performs the steps one after the other.
pub(crate) fn process<S: Clone + Debug + Send + Sync + 'static>(
    steps: Vec<(u32, S)>,
    databases: &External<impl Model<Call = Call, Reply = Reply>>,
) -> Process {
    let create =
        move |cx: &mut Cx<'_>| Clients { start: cx.now.monotonic, steps: steps.clone().into(), call: None };
    Process::with_model("clients", databases, create).without_faults().awaited()
}

#[derive(Clone, Debug)]
struct Clients<S> {
    start: Timestamp,
    steps: VecDeque<(u32, S)>,
    call: Option<CallId>,
}

impl<S: Clone + Debug + Send + Sync + 'static> Service for Clients<S> {
    type Call = Call;
    type Reply = Reply;

    fn handle(&mut self, cx: &mut Cx<'_>, input: Input) {
        if matches!(input, Input::Reply(..)) {
            self.call = None;
        }
        if self.next_deadline().is_some_and(|at| at <= cx.now.monotonic) {
            self.call = self.steps.pop_front().map(|(_, step)| cx.call(Call::new(step)));
        }
        if self.call.is_none() && self.steps.is_empty() {
            cx.halt(Halt::Done);
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.steps
            .front()
            .filter(|_| self.call.is_none())
            .map(|(at_ms, _)| self.start.after_ms((*at_ms).into()))
    }
}
