//! An admin client for calls to brokers that may be slow or stopped. Each call has its own time limit.

use std::collections::BTreeMap;
use std::time::Duration;

use klamm_client::admin::{
    Admin, AdminCall, AdminCommand, AdminError, AdminOutcome, AdminReply, ByPartition, CallId, ListedOffset,
    LogDir,
};
use klamm_core::types::TopicPartition;
use klamm_net::client::Client;

use crate::connection::{ClusterOptions, Runtime, entropy, runtime, spawn};
use crate::exit::{Exit, Failure};

/// The timestamp that asks ListOffsets for the end of a log.
const LATEST: i64 = -1;

/// Keeps its connections from one call to the next.
pub(super) struct Probe {
    client: Client<Admin>,
    runtime: Runtime,
}

impl Probe {
    pub(super) fn open(options: &ClusterOptions) -> Result<Self, Failure> {
        Self::with(options, |admin| admin)
    }

    fn with(options: &ClusterOptions, adapt: impl FnOnce(Admin) -> Admin) -> Result<Self, Failure> {
        let admin = adapt(Admin::new(options.config("klamm-admin")?, options.timeout_ms(), entropy()));
        let runtime = runtime(options)?;
        Ok(Self { client: spawn(&runtime, admin), runtime })
    }

    /// The log directories of the brokers that respond within `patience`.
    pub(super) fn log_dirs(&mut self, patience: Duration) -> Result<BTreeMap<i32, Vec<LogDir>>, Failure> {
        match self.call(AdminCall::DescribeLogDirs, Some(patience)) {
            Ok(AdminReply::LogDirs(directories)) => Ok(directories),
            Ok(other) => unreachable!("{other:?} is the reply to another call"),
            Err(error) => Err(failure("cannot describe the log directories", error)),
        }
    }

    /// The log end offsets of one broker's replicas, each with the leader epoch of its last record.
    pub(super) fn replica_ends(
        options: &ClusterOptions,
        broker: i32,
        partitions: impl Iterator<Item = TopicPartition>,
    ) -> Result<ByPartition<ListedOffset>, Failure> {
        let call = AdminCall::ListOffsets(partitions.map(|name| (name, LATEST)).collect());
        match Self::with(options, |admin| admin.for_replicas_of(broker))?.call(call, None) {
            Ok(AdminReply::Offsets(ends)) => Ok(ends),
            Ok(other) => unreachable!("{other:?} is the reply to another call"),
            Err(error) => Err(failure(&format!("cannot examine the replicas on broker {broker}"), error)),
        }
    }

    /// After `patience`, the reply has what is known by then.
    fn call(&mut self, call: AdminCall, patience: Option<Duration>) -> Result<AdminReply, AdminError> {
        let client = &mut self.client;
        let outcome = self.runtime.block_on(async {
            client.command(AdminCommand::Call(CallId(0), call)).await;
            if let Some(patience) = patience {
                if let Ok(outcome) = tokio::time::timeout(patience, client.outcome()).await {
                    return outcome;
                }
                client.command(AdminCommand::Conclude(CallId(0))).await;
            }
            client.outcome().await
        });
        match outcome {
            Some(AdminOutcome::Done(_, result)) => result,
            Some(AdminOutcome::Closed) | None => Err(AdminError::Closed),
        }
    }
}

fn failure(what: &str, error: AdminError) -> Failure {
    match error {
        AdminError::TimedOut(_) => {
            Failure::new(Exit::Unreachable, what, error).next("see `klamm cluster status`")
        }
        _ => Failure::new(Exit::Failure, what, error),
    }
}
