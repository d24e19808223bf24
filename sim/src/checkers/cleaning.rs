//! RET: retention and compaction stay within what is committed, and no log is cut below where it was compacted.
//!
//! Readers notice either only if several other things go wrong afterwards, so replicas are watched while they do it. Each check
//! returns what is wrong, in words.

use klamm_core::types::Offset;

use crate::network::NodeId;
use crate::replicas::Truth;

/// A replica has `done` something to its log below `end`. What is not committed may never be, and somebody may wait for it.
pub(crate) fn uncommitted(truth: &Truth, node: NodeId, end: Offset, done: &str) -> Option<String> {
    let committed_end = truth.committed_end;
    (truth.has_one_history() && end > committed_end).then(|| {
        format!(
            "n{node} {done} its log up to offset {end}, but only offsets below {committed_end} are committed"
        )
    })
}

/// A log that is cut below where it was compacted lacks both values of a key: the old one, and the one that had replaced it.
pub(crate) fn cut_below_compaction(truth: &mut Truth, node: NodeId) -> Option<String> {
    let log = truth.log_mut(node);
    let superseded_end = log.take_cut_below_compaction()?;
    Some(format!(
        "n{node} truncated its log to offset {} after compacting it up to {superseded_end}",
        log.end
    ))
}
