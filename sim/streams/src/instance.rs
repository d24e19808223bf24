//! A stream thread that waits for its topics, and shows its stores to the checker.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use klamm_service::{Cx, Halt, HttpEffect, Input, Metrics, Service, Str, Timestamp};
use klamm_streams_core::Topology;
use klamm_streams_runtime::{Role, StreamService, ThreadConfig};

use crate::check::StateCopy;

/// How often a thread looks whether it may start.
const LOOK_MS: i64 = 50;

/// What the checker and the threads of a run share.
#[derive(Clone, Debug, Default)]
pub(crate) struct Board(Arc<Mutex<Notes>>);

#[derive(Debug, Default)]
struct Notes {
    may_start: bool,
    /// How often the checker has asked for the stores.
    round: u64,
    copies: Vec<StateCopy>,
}

impl Board {
    pub(crate) fn may_start(&self) -> bool {
        self.notes().may_start
    }

    pub(crate) fn allow_start(&self) {
        self.notes().may_start = true;
    }

    /// Takes the copies that the threads have made since the last call, and asks each thread for new ones.
    pub(crate) fn exchange_copies(&self) -> Vec<StateCopy> {
        let mut notes = self.notes();
        notes.round += 1;
        std::mem::take(&mut notes.copies)
    }

    fn notes(&self) -> MutexGuard<'_, Notes> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Instance {
    process: Str,
    topology: Topology,
    config: ThreadConfig,
    board: Board,
    service: Option<StreamService>,
    look_at: Timestamp,
    answered_round: u64,
}

impl Instance {
    pub(crate) fn new(process: Str, topology: Topology, config: ThreadConfig, board: Board) -> Self {
        Self { process, topology, config, board, service: None, look_at: Timestamp(0), answered_round: 0 }
    }
}

impl Service for Instance {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, input: Input<()>) {
        if let (None, Input::Http(id, _)) = (&self.service, &input) {
            cx.http(*id, HttpEffect::Abort);
        }
        match &mut self.service {
            Some(service) => service.handle(cx, input),
            None if matches!(input, Input::Drain | Input::Stop) => return cx.halt(Halt::Done),
            None if self.board.may_start() => {
                let service = StreamService::new(cx, &self.topology, self.config.clone());
                self.service.insert(service).handle(cx, Input::Start);
            }
            None => self.look_at = cx.now.monotonic.after_ms(LOOK_MS),
        }
        let mut notes = self.board.notes();
        let thread = self.service.as_ref().and_then(StreamService::thread);
        if let Some(thread) = thread.filter(|_| self.answered_round < notes.round) {
            self.answered_round = notes.round;
            let copy =
                |(id, role, task)| StateCopy::new(&self.process, id, role == Role::Active, task, cx.store);
            let tasks = thread.tasks().filter(|(_, role, _)| matches!(role, Role::Active | Role::Standby));
            notes.copies.extend(tasks.map(copy));
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.service.as_ref().map_or(Some(self.look_at), Service::next_deadline)
    }

    fn is_ready(&self) -> bool {
        self.service.as_ref().is_some_and(Service::is_ready)
    }

    fn metrics(&self, into: &mut Metrics) {
        self.service.iter().for_each(|service| service.metrics(into));
    }
}
