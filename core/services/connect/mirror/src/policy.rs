//! The names of mirrored and internal topics. Kafka: `DefaultReplicationPolicy`, `IdentityReplicationPolicy`.

use klamm_wire::Str;

/// The topic of the heartbeat connector.
pub(crate) const HEARTBEATS: &str = "heartbeats";

/// A replication policy, for one direction.
#[derive(Clone, Debug)]
pub(crate) struct Policy {
    /// The alias of the source cluster.
    pub(crate) source: Str,
    /// The alias of the target cluster.
    pub(crate) target: Str,
    /// Whether topics keep their names. Heartbeats never do.
    pub(crate) is_identity: bool,
    /// Not empty.
    pub(crate) separator: String,
    pub(crate) internal_separator: String,
}

impl Policy {
    /// The name of a topic's mirror.
    pub(crate) fn remote(&self, topic: &str) -> Str {
        match self.keeps_name(topic) {
            true => topic.into(),
            false => format!("{}{}{topic}", self.source, self.separator).into(),
        }
    }

    /// Whether a topic has passed through the target cluster.
    pub(crate) fn is_cycle(&self, topic: &str) -> bool {
        // The target's alias may contain the separator.
        let is_from_target = |name: &str| {
            let rest = name.strip_prefix(&*self.target).and_then(|rest| rest.strip_prefix(&self.separator));
            rest.is_some_and(|rest| !rest.is_empty())
        };
        !self.keeps_name(topic) && self.names(topic).any(is_from_target)
    }

    pub(crate) fn is_heartbeats(&self, topic: &str) -> bool {
        self.names(topic).last() == Some(HEARTBEATS)
    }

    /// Whether Kafka or MirrorMaker keeps the topic for itself.
    pub(crate) fn is_internal(&self, topic: &str) -> bool {
        let separator = &self.internal_separator;
        // The topics of a dedicated worker have dots with any separator.
        let stem = topic.strip_suffix(&format!("{separator}internal"));
        topic.starts_with("__")
            || topic.starts_with('.')
            || topic.starts_with("mm2") && (stem.is_some() || topic.ends_with(".internal"))
            || stem.is_some_and(|stem| stem.ends_with(&format!("{separator}checkpoints")))
    }

    /// The topic of Kafka's offset syncs. `other` is the alias of the cluster that does not have it.
    pub(crate) fn offset_syncs_topic(&self, other: &str) -> Str {
        self.internal_topic("mm2-offset-syncs", other)
    }

    /// The topic of runs, in the target cluster.
    pub(crate) fn runs_topic(&self) -> Str {
        self.internal_topic("mm2-offset-runs", &self.source)
    }

    /// The topic of checkpoints, in the target cluster.
    pub(crate) fn checkpoints_topic(&self) -> Str {
        self.internal_topic(&self.source, "checkpoints")
    }

    fn internal_topic(&self, first: &str, second: &str) -> Str {
        [first, second, "internal"].join(&self.internal_separator).into()
    }

    fn keeps_name(&self, topic: &str) -> bool {
        self.is_identity && !topic.ends_with(HEARTBEATS)
    }

    /// The names of a topic in the source, and in each cluster before that.
    fn names<'a>(&self, topic: &'a str) -> impl Iterator<Item = &'a str> {
        std::iter::successors(Some(topic), |name| {
            let (_, rest) = name.split_once(&*self.separator)?;
            (!rest.is_empty() && !self.keeps_name(name)).then_some(rest)
        })
    }
}
