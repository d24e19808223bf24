//! Settings of the consumer that [`super::ConsumerConfig`] does not have.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

use bytes::Bytes;
use klamm_wire::Str;
use regex::bytes::{Regex, RegexBuilder};

use crate::Metadata;
use crate::flaw::ClientFlaw;
use klamm_common::types::TopicPartition;

/// `group.protocol`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum GroupProtocol {
    /// The leader of the group computes the assignment.
    #[default]
    Classic,
    /// The coordinator computes it (KIP-848). It also decides the session timeout and the heartbeat interval, so these
    /// settings and the assignors of the client have no effect.
    Consumer,
}

/// Further settings of a consumer. Start from the default, and set the fields.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ConsumerOptions {
    /// `group.protocol`.
    pub group_protocol: GroupProtocol,
    /// `group.remote.assignor`, for [`GroupProtocol::Consumer`]; the broker's default if there is none.
    pub remote_assignor: Option<Str>,
    /// Assignors for [`GroupProtocol::Classic`], preferred to those in [`super::GroupConfig::assignors`].
    pub custom_assignors: Vec<Arc<dyn PartitionAssignor>>,
    /// Whether to use incremental fetch sessions (KIP-227). On by default.
    pub fetch_sessions: bool,
    /// No fetch is sent while fetched records of partitions that are not paused take this much memory. One response from
    /// each broker can come on top. 64 MiB by default.
    pub max_buffered_bytes: usize,
    /// See [`super::ConsumerRecord::is_marked_transactional`].
    pub(crate) marks_transactions: bool,
    /// An injected bug.
    pub flaw: Option<ClientFlaw>,
}

impl Default for ConsumerOptions {
    fn default() -> Self {
        Self {
            group_protocol: GroupProtocol::default(),
            remote_assignor: None,
            custom_assignors: Vec::new(),
            fetch_sessions: true,
            max_buffered_bytes: 64 << 20,
            marks_transactions: false,
            flaw: None,
        }
    }
}

/// A custom assignment strategy for the classic protocol. Two assignors with the same name are equal.
pub trait PartitionAssignor: fmt::Debug + Send + Sync + core::panic::RefUnwindSafe {
    /// The protocol name, which all members that use this strategy share.
    fn name(&self) -> &str;

    /// The partitions of each member, by member id. The metadata describes all subscribed topics.
    fn assign(&self, members: &[Subscriber], metadata: &Metadata) -> BTreeMap<Str, Vec<TopicPartition>>;

    /// Whether members keep their partitions during a rebalance (KIP-429). The consumer then withholds a partition from
    /// its new owner until the old one has released it.
    fn is_cooperative(&self) -> bool {
        false
    }

    /// What this member sends to the leader as [`Subscriber::user_data`].
    fn user_data(&self) -> Option<Bytes> {
        None
    }
}

impl PartialEq for dyn PartitionAssignor {
    fn eq(&self, other: &Self) -> bool {
        self.name() == other.name()
    }
}

impl Eq for dyn PartitionAssignor {}

/// A member as a [`PartitionAssignor`] sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Subscriber {
    /// The member id.
    pub member_id: Str,
    /// `group.instance.id` of a static member.
    pub instance_id: Option<Str>,
    /// `client.rack`.
    pub rack: Option<Str>,
    /// The subscribed topics.
    pub topics: BTreeSet<Str>,
    /// The partitions of its last assignment.
    pub owned: Vec<TopicPartition>,
    /// The generation of that assignment, or -1.
    pub generation: i32,
    /// From [`PartitionAssignor::user_data`].
    pub user_data: Option<Bytes>,
}

/// The most memory that a compiled pattern may take, in bytes.
const COMPILED_BYTES_MAX: usize = 1 << 20;

/// A regular expression that matches whole topic names. Matching takes linear time.
#[derive(Clone, Debug)]
pub struct TopicPattern {
    text: Str,
    engine: Engine,
}

type Matcher = dyn Fn(&str) -> Result<bool, String> + Send + Sync + core::panic::RefUnwindSafe;

#[derive(Clone)]
enum Engine {
    Re2(Regex),
    /// Another syntax, which a coordinator does not know. A match can be abandoned.
    Other(Arc<Matcher>),
}

impl fmt::Debug for Engine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if matches!(self, Self::Re2(_)) { "Re2" } else { "Other" })
    }
}

impl TopicPattern {
    /// Compiles a pattern in RE2 syntax, without Unicode classes and `\Q...\E`.
    ///
    /// # Errors
    /// The pattern is empty or invalid, or takes more than 1 MiB when compiled.
    pub fn new(pattern: &str) -> Result<Self, PatternError> {
        if pattern.is_empty() {
            return Err(PatternError("it is empty".into()));
        }
        let build = |text: &str| {
            let built = RegexBuilder::new(text).unicode(false).size_limit(COMPILED_BYTES_MAX).build();
            built.map_err(|error| PatternError(error.to_string()))
        };
        // Unbalanced parentheses must not pair with those that are added.
        build(pattern)?;
        Ok(Self { text: pattern.into(), engine: Engine::Re2(build(&format!(r"\A(?:{pattern})\z"))?) })
    }

    /// Compiles a pattern with another engine, such as Java's. The client matches it in both group protocols, as Kafka's does
    /// for a `java.util.regex.Pattern`. A pattern that only RE2 accepts keeps that meaning.
    ///
    /// # Errors
    /// The pattern is empty, or invalid in both syntaxes.
    #[doc(hidden)]
    pub fn with_engine<R, E>(
        pattern: &str,
        compile: fn(&str) -> Result<R, E>,
        matches: fn(&R, &str) -> Result<bool, E>,
    ) -> Result<Self, PatternError>
    where
        R: Send + Sync + core::panic::RefUnwindSafe + 'static,
        E: fmt::Display + 'static,
    {
        match compile(pattern) {
            Ok(_) if pattern.is_empty() => Self::new(pattern),
            Ok(regex) => {
                let matcher = move |topic: &str| matches(&regex, topic).map_err(|error| error.to_string());
                Ok(Self { text: pattern.into(), engine: Engine::Other(Arc::new(matcher)) })
            }
            Err(error) => Self::new(pattern).map_err(|_| PatternError(error.to_string())),
        }
    }

    /// The pattern as it was given.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// Whether the whole name matches.
    pub fn matches(&self, topic: &str) -> bool {
        self.try_match(topic) == Ok(true)
    }

    pub(super) fn try_match(&self, topic: &str) -> Result<bool, PatternError> {
        match &self.engine {
            Engine::Re2(regex) => Ok(regex.is_match(topic.as_bytes())),
            Engine::Other(matcher) => {
                matcher(topic).map_err(|reason| PatternError(format!("for the topic {topic}, {reason}")))
            }
        }
    }

    /// Whether a coordinator can match it.
    pub(super) fn is_re2(&self) -> bool {
        matches!(self.engine, Engine::Re2(_))
    }
}

impl PartialEq for TopicPattern {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for TopicPattern {}

/// Why a text is not a [`TopicPattern`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PatternError(String);

impl fmt::Display for PatternError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "invalid topic pattern: {}", self.0)
    }
}

impl core::error::Error for PatternError {}
