//! What the coordinator has asked the runners and the config providers to do.

use std::collections::BTreeMap;

use klamm_connect_api::{Call, Config, Cx};
use klamm_connect_tasks::{Order, Run, Unit};
use klamm_service::CallId;

use super::jobs::JobId;
use crate::calls::{Resolve, Resolved};
use crate::message::Message;
use crate::secrets::{self, Secrets};

/// Who waits for a run or a call.
#[derive(Clone, Debug)]
pub(super) enum Owner {
    Unit(Unit),
    Job(JobId),
}

/// The values of the variables in some configurations.
#[derive(Clone, Debug)]
pub(super) enum Lookup {
    Waiting(CallId),
    Done(Result<Resolved, String>),
}

#[derive(Clone, Debug)]
pub(super) struct Runs {
    last: u64,
    /// With the thread.
    active: BTreeMap<Run, (Owner, usize)>,
    /// By thread: the numbers of tasks, and of other runs.
    loads: Vec<[usize; 2]>,
    lookups: BTreeMap<CallId, Owner>,
    pub(super) stopping_tasks: usize,
}

impl Owner {
    fn load_index(&self) -> usize {
        usize::from(!matches!(self, Self::Unit(Unit::Task(_))))
    }
}

impl Runs {
    pub(super) fn new(threads: usize) -> Self {
        Self {
            last: 0,
            active: BTreeMap::new(),
            loads: vec![[0; 2]; threads],
            lookups: BTreeMap::new(),
            stopping_tasks: 0,
        }
    }

    /// Starts a run on the least busy thread. That is not the coordinator's if there is another, so that no connector can delay
    /// its heartbeats.
    pub(super) fn start(
        &mut self,
        cx: &mut Cx<'_>,
        owner: Owner,
        secrets: Secrets,
        order: impl FnOnce(Run) -> Order,
    ) -> Run {
        let kind = owner.load_index();
        let thread = (1..self.loads.len()).min_by_key(|thread| self.loads[*thread][kind]).unwrap_or(0);
        self.loads[thread][kind] += 1;
        self.last += 1;
        let run = Run(self.last);
        self.active.insert(run, (owner, thread));
        Message::Order(order(run), secrets).send(cx, thread);
        run
    }

    pub(super) fn order(&self, cx: &mut Cx<'_>, run: Run, order: Order) {
        if let Some((_, thread)) = self.active.get(&run) {
            Message::Order(order, Secrets::default()).send(cx, *thread);
        }
    }

    pub(super) fn owner(&self, run: Run) -> Option<Owner> {
        self.active.get(&run).map(|(owner, _)| owner.clone())
    }

    /// Later reports of the run are ignored.
    pub(super) fn forget(&mut self, run: Run) {
        if let Some((owner, thread)) = self.active.remove(&run) {
            self.loads[thread][owner.load_index()] -= 1;
        }
    }

    pub(super) fn look_up(
        &mut self,
        cx: &mut Cx<'_>,
        owner: Owner,
        configs: &[&Config],
        providers: &[String],
    ) -> Lookup {
        let variables = secrets::variables_in(configs, providers);
        if variables.is_empty() {
            return Lookup::Done(Ok(Resolved::default()));
        }
        let id = cx.call(Call::new(Resolve(variables.into_iter().collect())));
        self.lookups.insert(id, owner);
        Lookup::Waiting(id)
    }

    pub(super) fn end_lookup(&mut self, id: CallId) -> Option<Owner> {
        self.lookups.remove(&id)
    }

    pub(super) fn cancel_lookup(&mut self, cx: &mut Cx<'_>, lookup: &Lookup) {
        if let Lookup::Waiting(id) = lookup {
            self.lookups.remove(id);
            cx.cancel(*id);
        }
    }
}
