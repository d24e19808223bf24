//! An admin client that also learns which operations its principal may perform on the topics that it describes (KIP-430).

use std::collections::BTreeMap;

use crate::{Now, Str, Timestamp};
use klamm_client::admin::{Admin, AdminCommand, AdminOutcome};
use klamm_client::{ClientEffect, ClientInput, ClientMachine};
use klamm_wire::messages::{Request, Response};

/// The first version of the metadata request that can ask for the operations.
const METADATA_VERSION: i16 = 8;

/// An [`Admin`] with the authorized operations of topics.
#[derive(Clone, Debug)]
pub struct Inspector {
    admin: Admin,
    /// A bit for each operation, since the last call of [`Inspector::forget`].
    operations: BTreeMap<Str, i32>,
}

impl Inspector {
    pub fn new(admin: Admin) -> Self {
        Self { admin, operations: BTreeMap::new() }
    }

    /// Whether a call is running.
    pub fn is_busy(&self) -> bool {
        self.admin.metrics().calls_running > 0
    }

    /// None for a topic about which no broker has said anything.
    pub fn operations(&self, topic: &str) -> i32 {
        self.operations.get(topic).copied().unwrap_or(0)
    }

    pub fn forget(&mut self) {
        self.operations.clear();
    }

    fn learn(&mut self, name: Option<&Str>, operations: i32) {
        // The lowest number means that the request has not asked.
        if let Some(name) = name.filter(|_| operations != i32::MIN) {
            self.operations.insert(name.clone(), operations);
        }
    }
}

impl ClientMachine for Inspector {
    type Command = AdminCommand;
    type Outcome = AdminOutcome;

    fn handle(
        &mut self,
        now: Now,
        input: ClientInput<AdminCommand>,
        fx: &mut Vec<ClientEffect<AdminOutcome>>,
    ) {
        match &input {
            ClientInput::Response(_, _, Response::DescribeTopicPartitions(response)) => {
                response
                    .topics
                    .iter()
                    .for_each(|it| self.learn(it.name.as_ref(), it.topic_authorized_operations));
            }
            ClientInput::Response(_, _, Response::Metadata(response)) => {
                response
                    .topics
                    .iter()
                    .for_each(|it| self.learn(it.name.as_ref(), it.topic_authorized_operations));
            }
            _ => {}
        }
        let first = fx.len();
        self.admin.handle(now, input, fx);
        for effect in &mut fx[first..] {
            if let ClientEffect::Send(_, request) = effect
                && let Request::Metadata(body) = &mut request.body
            {
                body.include_topic_authorized_operations = request.api_version >= METADATA_VERSION;
            }
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.admin.next_deadline()
    }
}
