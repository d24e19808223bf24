//! An admin client that makes one batch of calls at a time.

use klamm_client::admin::{
    Admin, AdminCall, AdminCommand, AdminError, AdminOutcome, AdminReply, CallId, ConfigResource,
    ConfigResourceType,
};
use klamm_common::security::sasl::LoginError;
use klamm_common::types::BrokerId;
use klamm_service::{Client, ClientSpec, Cx, Input, Timestamp, earliest};
use klamm_wire::Str;

pub(crate) type Reply = Result<AdminReply, AdminError>;

#[derive(Clone, Debug)]
pub(crate) struct Calls {
    admin: Client<Admin>,
    timeout_ms: u32,
    /// The id of the first call of the batch.
    first: u64,
    /// `None` between batches.
    replies: Option<Vec<Option<Reply>>>,
    missing: usize,
    /// Calls to many brokers. They end early without the brokers that are silent.
    partial: Vec<CallId>,
    conclude_at: Option<Timestamp>,
}

impl Calls {
    /// # Panics
    /// If the host has no default cluster.
    pub(crate) fn open(cx: &mut Cx<'_, ()>, spec: ClientSpec, timeout_ms: u32) -> Self {
        let admin = Client::open(cx, spec, |mut cluster, rng| {
            cluster.metadata_max_age_ms = cluster.metadata_max_age_ms.min(timeout_ms);
            Admin::new(cluster, timeout_ms, rng)
        });
        let admin = admin.expect("the host has a default cluster");
        Self {
            admin,
            timeout_ms,
            first: 0,
            replies: None,
            missing: 0,
            partial: Vec::new(),
            conclude_at: None,
        }
    }

    pub(crate) fn start(&mut self, cx: &mut Cx<'_, ()>, calls: Vec<AdminCall>) {
        assert!(self.replies.is_none(), "a batch is running");
        (self.replies, self.missing) = (Some(vec![None; calls.len()]), calls.len());
        for (id, call) in (self.first..).map(CallId).zip(calls) {
            if matches!(
                call,
                AdminCall::DescribeLogDirs
                    | AdminCall::DescribeConfigs(_)
                    | AdminCall::ListOffsets(_)
                    | AdminCall::ListGroups
            ) {
                self.partial.push(id);
                self.conclude_at = Some(cx.now.monotonic.after_ms((self.timeout_ms / 3).into()));
            }
            self.admin.command(cx, AdminCommand::Call(id, call));
        }
    }

    pub(crate) fn drive(&mut self, cx: &mut Cx<'_, ()>, input: &mut Input<()>) {
        self.admin.drive(cx, input);
        if self.conclude_at.take_if(|at| *at <= cx.now.monotonic).is_some() {
            self.partial.drain(..).for_each(|id| self.admin.command(cx, AdminCommand::Conclude(id)));
        }
    }

    /// The replies in the order of the calls, once all have arrived.
    pub(crate) fn finished(&mut self) -> Option<Vec<Reply>> {
        let replies = self.replies.as_mut()?;
        while let Some(AdminOutcome::Done(id, reply)) = self.admin.outcome() {
            replies[(id.0 - self.first) as usize] = Some(reply);
            self.missing -= 1;
        }
        if self.missing > 0 {
            return None;
        }
        self.first += replies.len() as u64;
        (self.partial, self.conclude_at) = (Vec::new(), None);
        self.replies.take()?.into_iter().collect()
    }

    pub(crate) fn is_running(&self) -> bool {
        self.replies.is_some()
    }

    pub(crate) fn take_refusal(&mut self) -> Option<LoginError> {
        self.admin.take_refusal()
    }

    pub(crate) fn next_deadline(&self) -> Option<Timestamp> {
        let is_complete = self.is_running() && self.missing == 0;
        earliest([self.admin.next_deadline(), self.conclude_at, is_complete.then_some(Timestamp(0))])
    }

    pub(crate) fn close(self, cx: &mut Cx<'_, ()>) {
        self.admin.close(cx);
    }
}

pub(crate) fn broker_resource(id: BrokerId) -> ConfigResource {
    ConfigResource { kind: ConfigResourceType::Broker, name: id.to_string().into() }
}

pub(crate) fn topic_resource(name: &Str) -> ConfigResource {
    ConfigResource { kind: ConfigResourceType::Topic, name: name.clone() }
}
