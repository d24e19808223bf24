//! How a pass ends, and the conditions that say so.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::json::{Json as _, format_time};

/// The longest message of a condition, in characters.
const MESSAGE_MAX: usize = 2_000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// The resource needs nothing, and has the condition of this type, such as `Ready`.
    Settled(&'static str),
    /// The same, while something runs that the operator must follow.
    Running(&'static str),
    /// The operator is changing something, or waits for a change. The reason, and a message.
    Progressing(&'static str, String),
    /// A request has failed, or the resource cannot be reconciled as it is.
    Failed(&'static str, String),
    /// An object has changed since it was read. The status stays.
    Conflict,
    /// The resource is deleted, or the operator has released it.
    Gone,
}

impl Outcome {
    pub(crate) const READY: Self = Self::Settled("Ready");

    pub(crate) fn invalid(message: impl Into<String>) -> Self {
        Self::Failed("InvalidResource", message.into())
    }

    /// The conditions of the status. One that is unchanged since `previous` keeps its time.
    pub(crate) fn conditions(
        &self,
        warnings: &BTreeSet<(&'static str, String)>,
        previous: &[Value],
        wall_ms: i64,
    ) -> Value {
        let condition = |kind: &str, status: &str, reason: Option<(&str, &str)>| {
            let mut condition = json!({"type": kind, "status": status});
            if let Some((reason, message)) = reason {
                condition.set("reason", reason);
                condition.set("message", message.chars().take(MESSAGE_MAX).collect::<String>());
            }
            let earlier = previous.iter().find(|it| it["type"] == kind && it["status"] == status);
            let time = earlier.and_then(|it| it["lastTransitionTime"].as_str());
            condition.set("lastTransitionTime", time.map_or_else(|| format_time(wall_ms, 0), str::to_owned));
            condition
        };
        let mut conditions = match self {
            Self::Settled(kind) | Self::Running(kind) => vec![condition(kind, "True", None)],
            Self::Progressing(reason, message) => vec![condition("Ready", "False", Some((reason, message)))],
            // Tools that know Strimzi look for `NotReady`.
            Self::Failed(reason, message) => vec![
                condition("Ready", "False", Some((reason, message))),
                condition("NotReady", "True", Some((reason, message))),
            ],
            Self::Conflict | Self::Gone => Vec::new(),
        };
        conditions
            .extend(warnings.iter().map(|(reason, text)| condition("Warning", "True", Some((reason, text)))));
        conditions.into()
    }
}
