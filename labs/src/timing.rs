//! Maelstrom's timeouts. Programs that were written for Maelstrom choose their own timers to fit them.

use crate::Ms;
use crate::run::Run;

/// How long a client waits for a response: `default-timeout` in Maelstrom's `client.clj`.
pub(crate) const REQUEST: Ms = 5_000;
/// How long a node may take to respond to `init`, as in Maelstrom's `db.clj`.
pub(crate) const INIT: Ms = 10_000;
/// How long nodes may take to converge after the last request and the last fault, as in Maelstrom's `core.clj`.
pub(crate) const RECOVERY: Ms = 10_000;

/// The message limit of a run grows by this much in each period, so that a slow, steady gossip stays below it.
const MESSAGES: (usize, Ms) = (5_000, 3_000);

/// How many messages a run may have sent by this time.
pub(crate) fn messages_max(now: Ms) -> usize {
    let periods = usize::try_from(now.div_ceil(MESSAGES.1)).unwrap_or(usize::MAX);
    MESSAGES.0.saturating_mul(periods.max(1))
}

/// Whether a violation in the final reads can disappear if the nodes get more time.
pub(crate) fn may_recover(violation: &str, run: &Run) -> bool {
    matches!(violation, "lost-message" | "lost-addition")
        || (violation == "no-answer" && !run.plan.faults.is_empty())
}
