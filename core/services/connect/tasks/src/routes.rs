//! Which run owns each client, call, exchange and cluster.

use std::collections::{BTreeMap, BTreeSet};

use klamm_connect_api::{Call, Cx, Input};
use klamm_service::{CallId, ClientId, ClusterId, Effect, ExchangeId, HttpEffect, HttpInput};

use crate::protocol::Run;

/// Clients come before clusters, which is the order in which they are closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Resource {
    Client(ClientId),
    Call(CallId),
    Exchange(ExchangeId),
    Cluster(ClusterId),
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Routes {
    owners: BTreeMap<Resource, Run>,
    owned: BTreeMap<Run, BTreeSet<Resource>>,
}

impl Routes {
    /// Notes what the effects of a run open and close.
    pub(crate) fn on_effects(&mut self, run: Run, effects: &[Effect<Call>]) {
        for effect in effects {
            match effect {
                Effect::OpenClient(id, _) => self.add(run, Resource::Client(*id)),
                Effect::Call(id, _) => self.add(run, Resource::Call(*id)),
                Effect::Http(id, HttpEffect::Request(..)) => self.add(run, Resource::Exchange(*id)),
                Effect::DefineCluster(id, _) => self.add(run, Resource::Cluster(*id)),
                Effect::CloseClient(id) => self.remove(Resource::Client(*id)),
                Effect::Cancel(id) => self.remove(Resource::Call(*id)),
                Effect::Http(id, HttpEffect::Abort) => self.remove(Resource::Exchange(*id)),
                Effect::ReleaseCluster(id) => self.remove(Resource::Cluster(*id)),
                _ => {}
            }
        }
    }

    /// The run that an input is for. A resource is forgotten with its last input.
    pub(crate) fn on_input(&mut self, input: &Input) -> Option<Run> {
        let (resource, is_last) = match input {
            Input::Kafka(id, _) => (Resource::Client(*id), false),
            Input::Reply(id, _) => (Resource::Call(*id), true),
            Input::Http(id, part) => {
                (Resource::Exchange(*id), matches!(part, HttpInput::End | HttpInput::Closed(_)))
            }
            Input::Cluster(id, result) => (Resource::Cluster(*id), result.is_err()),
            _ => return None,
        };
        let run = *self.owners.get(&resource)?;
        if is_last {
            self.remove(resource);
        }
        Some(run)
    }

    /// Closes what a run has left open.
    pub(crate) fn close(&mut self, cx: &mut Cx<'_>, run: Run) {
        for resource in self.owned.remove(&run).unwrap_or_default() {
            self.owners.remove(&resource);
            cx.effects.push(match resource {
                Resource::Client(id) => Effect::CloseClient(id),
                Resource::Call(id) => Effect::Cancel(id),
                Resource::Exchange(id) => Effect::Http(id, HttpEffect::Abort),
                Resource::Cluster(id) => Effect::ReleaseCluster(id),
            });
        }
    }

    fn add(&mut self, run: Run, resource: Resource) {
        self.owners.insert(resource, run);
        self.owned.entry(run).or_default().insert(resource);
    }

    fn remove(&mut self, resource: Resource) {
        if let Some(owned) = self.owners.remove(&resource).and_then(|run| self.owned.get_mut(&run)) {
            owned.remove(&resource);
        }
    }
}
