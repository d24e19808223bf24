//! The queues between a broker and its schema validator, which is a process of the workload.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use klamm_core::edge;
use klamm_core::schema_validation::{BatchId, SchemaCheck, SchemaVerdict};

use super::{Activity, Endpoint, Input, Stage};
use crate::network::NodeId;

/// The validator's end of the queues.
#[derive(Clone, Debug, Default)]
pub struct Mailbox(Arc<Mutex<Queues>>);

#[derive(Debug, Default)]
struct Queues {
    /// By token, the broker's incarnation and the batch.
    origins: Vec<(u32, BatchId)>,
    checks: Vec<(u64, SchemaCheck)>,
    verdicts: Vec<(u64, SchemaVerdict)>,
}

impl Mailbox {
    /// The new batches with their tokens.
    pub fn take_checks(&self) -> Vec<(u64, SchemaCheck)> {
        std::mem::take(&mut self.queues().checks)
    }

    /// Sends a verdict to the broker.
    pub fn put_verdict(&self, token: u64, verdict: SchemaVerdict) {
        self.queues().verdicts.push((token, verdict));
    }

    fn queues(&self) -> MutexGuard<'_, Queues> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Stage {
    /// Makes an endpoint the validator of a node in the first cluster.
    #[doc(hidden)]
    pub fn add_validator(&mut self, node: NodeId, endpoint: Endpoint) -> Mailbox {
        let mailbox = Mailbox::default();
        self.validators.push((node, endpoint, mailbox.clone()));
        mailbox
    }

    pub(super) fn exchange_with_validators(&mut self, activity: &mut dyn Activity) {
        for (node, endpoint, mailbox) in self.validators.clone() {
            loop {
                self.deliver_verdicts(node, &mailbox);
                if !self.collect_checks(node, &mailbox) {
                    break;
                }
                activity.handle(self, Input::Mail(endpoint));
            }
        }
    }

    fn deliver_verdicts(&mut self, node: NodeId, mailbox: &Mailbox) {
        let (world, mut queues) = (&mut self.worlds[0], mailbox.queues());
        for (token, verdict) in std::mem::take(&mut queues.verdicts) {
            let (life, id) = queues.origins[token as usize];
            world.feed_hash(&(id, &verdict));
            let machine = &mut world.machines[node];
            if machine.life == life
                && let Some(process) = &mut machine.process
            {
                process.node.put_schema_verdict(id, verdict);
                world.feed(node, edge::Input::Wake);
            }
        }
    }

    /// Returns whether the node had any.
    fn collect_checks(&mut self, node: NodeId, mailbox: &Mailbox) -> bool {
        let (machine, mut queues) = (&mut self.worlds[0].machines[node], mailbox.queues());
        let checks =
            machine.process.as_mut().map(|process| process.node.take_schema_checks()).unwrap_or_default();
        let has_any = !checks.is_empty();
        for (id, check) in checks {
            let token = queues.origins.len() as u64;
            queues.origins.push((machine.life, id));
            queues.checks.push((token, check));
        }
        has_any
    }
}
