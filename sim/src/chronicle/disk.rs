//! What a disk is asked for, in one word, with the partition and the offset or epoch that it is about.

use klamm_core::disk::{Checkpoint, LogOp, MoveOp, Owner, QuorumOp};
use klamm_core::types::TopicIdPartition;

/// An operation: its name, whose log it touches, and where that ends with it, or which epoch it writes.
pub(super) fn operation(owner: &Owner) -> (&'static str, Option<TopicIdPartition>, Option<i64>) {
    match owner {
        Owner::Boot(_) => ("boot", None, None),
        Owner::Checkpoint(Checkpoint::RecoveryPoint, _) => ("checkpoint-recovery-point", None, None),
        Owner::Checkpoint(Checkpoint::LogStartOffset, _) => ("checkpoint-log-start", None, None),
        Owner::Checkpoint(Checkpoint::HighWatermark, _) => ("checkpoint-high-watermark", None, None),
        Owner::Log(partition, op) => {
            let (name, place) = log(op);
            (name, Some(*partition), place)
        }
        Owner::Quorum(op) => quorum(op),
        Owner::Move(partition, MoveOp::Copy) => ("copy", Some(*partition), None),
        Owner::Move(partition, MoveOp::Finish) => ("finish-copy", Some(*partition), None),
        Owner::Move(partition, MoveOp::Remove) => ("remove-copy", Some(*partition), None),
        Owner::Scrub(partition) => ("scrub", Some(*partition), None),
        Owner::Journal(..) => ("journal", None, None),
    }
}

fn log(op: &LogOp) -> (&'static str, Option<i64>) {
    match op {
        LogOp::Create => ("create", None),
        LogOp::Load => ("load", None),
        LogOp::Append { end } => ("append", Some(*end)),
        LogOp::Sync { end } => ("sync", Some(*end)),
        LogOp::Roll { end } => ("roll", Some(*end)),
        LogOp::LeaderEpochs { epoch } => ("leader-epochs", Some((*epoch).into())),
        LogOp::Read { offset, .. } => ("read", Some(*offset)),
        LogOp::ReadIndex { base } => ("read-index", Some(*base)),
        LogOp::Truncate { end } => ("truncate", Some(*end)),
        LogOp::DeleteBefore { start } => ("delete-before", Some(*start)),
        LogOp::Compact { .. } => ("compact", None),
        LogOp::Replace { end, .. } => ("replace", Some(*end)),
        LogOp::Missing { dropped_end, .. } => ("missing", Some(*dropped_end)),
        LogOp::Close => ("close", None),
        LogOp::Delete => ("delete", None),
    }
}

fn quorum(op: &QuorumOp) -> (&'static str, Option<TopicIdPartition>, Option<i64>) {
    let (name, place) = match op {
        QuorumOp::Load => ("load-quorum-state", None),
        QuorumOp::State { epoch } => ("quorum-state", Some((*epoch).into())),
        QuorumOp::Snapshot { end, .. } => ("snapshot", Some(*end)),
        QuorumOp::ReadSnapshot { end, .. } => ("read-snapshot", Some(*end)),
        QuorumOp::ReceiveSnapshot { end, .. } => ("receive-snapshot", Some(*end)),
        QuorumOp::InstallSnapshot { end, .. } => ("install-snapshot", Some(*end)),
        QuorumOp::RemovePart { end, .. } => ("remove-part", Some(*end)),
        QuorumOp::RemoveSnapshots { below } => ("remove-snapshots", Some(*below)),
    };
    (name, None, place)
}
