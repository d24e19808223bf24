//! Reading as a member of a share group: what the tools for it have in common.

use std::time::Duration;

use klamm_client::consumer::{ConsumerConfig, ConsumerRecord};
use klamm_client::share::{
    Decision, ShareCommand, ShareConfig, ShareConsumer, ShareError, ShareOutcome, SharedRecord,
};
use klamm_net::client::Client;

use crate::connection::ClusterOptions;
use crate::exit::{Exit, Failure};
use crate::logging::say;

/// How long the group may take to hear the last decisions, and that the member leaves.
const FAREWELL: Duration = Duration::from_secs(5);

/// A member of a group, with what properties say about consumers.
///
/// # Errors
/// A value that cannot be.
pub fn config(options: &ClusterOptions, client_id: &str, group: &str) -> Result<ShareConfig, Failure> {
    let mut known = ConsumerConfig { cluster: options.config(client_id)?, ..ConsumerConfig::default() };
    options.properties.consumer(&mut known)?;
    Ok(ShareConfig {
        client_rack: known.client_rack,
        fetch_min_bytes: known.fetch_min_bytes,
        fetch_max_bytes: known.fetch_max_bytes,
        fetch_max_wait_ms: known.fetch_max_wait_ms,
        ..ShareConfig::new(known.cluster, group.into())
    })
}

/// What a member is told next. Records that cannot be read are named, and it goes on.
///
/// # Errors
/// The group or the brokers will not have it.
pub async fn next(client: &mut Client<ShareConsumer>) -> Result<ShareOutcome, Failure> {
    loop {
        match client.outcome().await {
            Some(ShareOutcome::Error(error @ ShareError::Damaged(..))) => say(&error.to_string()),
            Some(ShareOutcome::Error(error)) => {
                return Err(Failure::new(Exit::Failure, "cannot consume", error));
            }
            Some(outcome) => return Ok(outcome),
            None => {
                return Err(Failure::new(
                    Exit::Failure,
                    "cannot consume",
                    "the consumer stopped unexpectedly",
                ));
            }
        }
    }
}

/// Says what becomes of a record.
pub async fn decide(client: &Client<ShareConsumer>, shared: &SharedRecord, decision: Decision) {
    let ConsumerRecord { partition, offset, .. } = &shared.record;
    client.command(ShareCommand::Decide(partition.clone(), *offset, decision)).await;
}

/// Leaves the group. `heard` is told what the group has heard meanwhile.
pub async fn close(client: &mut Client<ShareConsumer>, mut heard: impl FnMut(&ShareOutcome)) {
    client.command(ShareCommand::Close).await;
    let closed = async {
        while let Some(outcome) = client.outcome().await {
            heard(&outcome);
            if outcome == ShareOutcome::Closed {
                return;
            }
        }
    };
    if tokio::time::timeout(FAREWELL, closed).await.is_err() {
        tracing::warn!("the coordinator did not respond to the request to leave the group");
    }
}
