//! Positions, commits and offset lookups of the async consumer.

use std::collections::BTreeMap;

use klamm_client::consumer::{
    CommittedOffset, ConsumerAction, ConsumerCommand, ConsumerEvent, FoundOffsets, OffsetSpec, RequestId,
    StartAt,
};
use klamm_client::producer::GroupOffsets;
use klamm_common::types::{Offset, TopicPartition};
use klamm_wire::ErrorCode;
use tokio::sync::oneshot;

use super::Consumer;
use crate::error::{Error, ErrorKind, Result};

/// Offsets. A request continues if its future is dropped, and times out after `request.timeout.ms`.
impl Consumer {
    /// Continues to read an assigned partition at another position.
    ///
    /// # Errors
    /// The partition is not assigned.
    pub fn seek(&mut self, partition: &TopicPartition, to: StartAt) -> Result<()> {
        let mut core = self.settled();
        core.check_open()?;
        if !core.machine.assignment().any(|assigned| assigned == partition) {
            return Err(Error::invalid_use(&format!("cannot seek in {partition}: it is not assigned")));
        }
        core.command(ConsumerCommand::Seek(partition.clone(), to).into());
        Ok(())
    }

    /// The offset of the next record of each assigned partition; `None` until it is known.
    pub fn positions(&mut self) -> BTreeMap<TopicPartition, Option<Offset>> {
        let core = self.settled();
        core.machine.assignment().map(|name| (name.clone(), core.machine.position(name))).collect()
    }

    /// Commits the positions after all records returned so far.
    ///
    /// # Errors
    /// There is no `group.id`; the coordinator rejects the commit, for example after a rebalance; or it times out.
    pub async fn commit(&mut self) -> Result<()> {
        self.commit_some(None).await
    }

    /// Commits these offsets, each that of the next record to read.
    ///
    /// # Errors
    /// As for [`commit`](Self::commit).
    pub async fn commit_offsets(&mut self, offsets: BTreeMap<TopicPartition, CommittedOffset>) -> Result<()> {
        self.commit_some(Some(offsets)).await
    }

    async fn commit_some(
        &mut self,
        offsets: Option<BTreeMap<TopicPartition, CommittedOffset>>,
    ) -> Result<()> {
        self.check_group()?;
        match self.request(|id| ConsumerAction::Commit(id, offsets))?.await {
            Ok(ConsumerEvent::Committed(_, ErrorCode::NONE)) => Ok(()),
            Ok(ConsumerEvent::Committed(_, code)) => Err(self.commit_error(code)),
            _ => Err(Error::closed().unknown_if(true)),
        }
    }

    /// The group's committed offsets.
    ///
    /// # Errors
    /// There is no `group.id`, or the request fails.
    pub async fn committed(
        &mut self,
        partitions: Vec<TopicPartition>,
    ) -> Result<BTreeMap<TopicPartition, Option<CommittedOffset>>> {
        self.check_group()?;
        match self.request(|id| ConsumerAction::FetchCommitted(id, partitions))?.await {
            Ok(ConsumerEvent::CommittedOffsets(_, found)) => {
                found.map_err(|code| self.error("cannot fetch the committed offsets", code))
            }
            _ => Err(Error::closed()),
        }
    }

    /// Looks up log start offsets, log end offsets, or offsets by timestamp, in any partitions.
    ///
    /// # Errors
    /// The consumer is closed. The errors of partitions are in the result.
    pub async fn list_offsets(
        &mut self,
        wanted: BTreeMap<TopicPartition, OffsetSpec>,
    ) -> Result<FoundOffsets> {
        match self.request(|id| ConsumerAction::ListOffsets(id, wanted))?.await {
            Ok(ConsumerEvent::Offsets(_, found)) => Ok(found),
            _ => Err(Error::closed()),
        }
    }

    /// The positions and the group membership, for [`Producer::send_offsets`](crate::Producer::send_offsets). After the
    /// transaction, call [`mark_committed`](Self::mark_committed) or [`rewind`](Self::rewind).
    ///
    /// # Errors
    /// [`ErrorKind::TransactionAbortable`] if partitions were revoked or lost since the first records of the transaction: another
    /// member processes those records again.
    pub fn group_offsets(&mut self) -> Result<GroupOffsets> {
        self.check_group()?;
        let start = self.transaction_start;
        let core = self.settled();
        let offsets =
            core.machine.group_offsets().filter(|_| start.is_none_or(|start| start == core.session.releases));
        drop(core);
        self.transaction_offsets.clone_from(&offsets);
        offsets.ok_or_else(|| {
            Error::new(
                ErrorKind::TransactionAbortable,
                "the consumer has lost partitions during the transaction; abort it",
            )
        })
    }

    /// Records that a transaction has committed the last [`group_offsets`](Self::group_offsets).
    pub fn mark_committed(&mut self) {
        if let Some(offsets) = self.transaction_offsets.take() {
            self.transaction_start = None;
            self.act(ConsumerAction::Settle(offsets));
        }
    }

    /// Returns to the positions of the last [`mark_committed`](Self::mark_committed), or of the assignment or seek after it.
    pub fn rewind(&mut self) {
        (self.transaction_start, self.transaction_offsets) = (None, None);
        self.act(ConsumerAction::Rewind);
    }

    /// Commits if that is automatic, leaves the group, and closes the connections. If the future is dropped, closing continues.
    ///
    /// # Errors
    /// The automatic commit has failed.
    pub async fn close(&mut self) -> Result<()> {
        drop(self.settled());
        self.shared
            .close(|core| {
                core.session.commit_error = None;
                core.command(ConsumerCommand::Close.into());
            })
            .await;
        let failed = self.shared.lock().session.commit_error.take();
        failed.map_or(Ok(()), |code| Err(commit_error(code)))
    }

    fn request(
        &mut self,
        action: impl FnOnce(RequestId) -> ConsumerAction,
    ) -> Result<oneshot::Receiver<ConsumerEvent>> {
        let (reply, result) = oneshot::channel();
        let mut core = self.settled();
        core.check_open()?;
        let id = RequestId(core.session.next_request);
        core.session.next_request += 1;
        core.session.requests.insert(id, reply);
        core.command(action(id));
        Ok(result)
    }

    fn commit_error(&self, code: ErrorCode) -> Error {
        self.error("cannot commit the offsets", code).unknown_if(code == ErrorCode::REQUEST_TIMED_OUT)
    }

    fn error(&self, what: &str, code: ErrorCode) -> Error {
        let outage = self.shared.lock().health.outage().filter(|_| code == ErrorCode::REQUEST_TIMED_OUT);
        outage.unwrap_or_else(|| Error::rejected(code, format!("{what}: {code}")))
    }
}

fn commit_error(code: ErrorCode) -> Error {
    Error::rejected(code, format!("the last automatic commit has failed: {code}"))
        .unknown_if(code == ErrorCode::REQUEST_TIMED_OUT)
}
