//! What nodes observe, with its fields. An observation that is missing here does not compile.

use core::fmt::{Debug, Display};

use klamm_core::event::Event;
use klamm_core::security::sasl::Mechanism;
use klamm_core::types::BrokerId;
use klamm_wire::{ApiKey, ErrorCode, Str};

use super::{Chronicle, Datum, Fields, Kind, Type};
use crate::network::Host;

/// The words of a fieldless value: `RetentionTime` is `retention-time`.
fn kebab(value: &impl Debug) -> String {
    let mut word = String::new();
    for letter in format!("{value:?}").chars() {
        if letter.is_ascii_uppercase() && !word.is_empty() {
            word.push('-');
        }
        word.push(letter.to_ascii_lowercase());
    }
    word
}

/// Each kind of field, as data.
impl Chronicle {
    fn host_of(&self, id: BrokerId) -> Datum {
        // Whoever is not in this world is told by his number.
        self.machine(id).map_or(Datum::Number(id.into()), |node| Datum::Place(Host::Node(node)))
    }

    fn number<N: Copy + TryInto<i64>>(&self, number: &N) -> Datum {
        (*number).try_into().map_or(Datum::Nothing, Datum::Number)
    }

    fn flag(&self, flag: &bool) -> Datum {
        Datum::Flag(*flag)
    }

    fn text(&self, text: &impl Display) -> Datum {
        Datum::Text(text.to_string())
    }

    fn maybe_text(&self, text: &Option<Str>) -> Datum {
        text.as_ref().map_or(Datum::Nothing, |text| Datum::Text(text.to_string()))
    }

    fn word(&self, word: &impl Debug) -> Datum {
        Datum::Text(kebab(word))
    }

    fn error(&self, error: &ErrorCode) -> Datum {
        Datum::Word(error.name())
    }

    fn api(&self, api: &ApiKey) -> Datum {
        Datum::Word(api.name())
    }

    fn mechanism(&self, mechanism: &Mechanism) -> Datum {
        Datum::Word(mechanism.name())
    }

    fn node(&self, id: &BrokerId) -> Datum {
        self.host_of(*id)
    }

    fn maybe_node(&self, id: &Option<BrokerId>) -> Datum {
        id.map_or(Datum::Nothing, |id| self.host_of(id))
    }

    pub(super) fn nodes(&self, ids: &[BrokerId]) -> Datum {
        Datum::Places(ids.iter().filter_map(|id| self.machine(*id)).map(Host::Node).collect())
    }
}

fn type_of(kind: &str) -> Type {
    match kind {
        "number" => Type::Number,
        "flag" => Type::Flag,
        "maybe_text" => Type::MaybeText,
        "node" => Type::Place,
        "maybe_node" => Type::MaybePlace,
        "nodes" => Type::Places,
        _ => Type::Text,
    }
}

macro_rules! observations {
    ($($(#[doc = $doc:literal])+ $variant:ident = $name:literal { $($field:ident: $kind:ident),* },)+) => {
        pub(super) fn kinds() -> Vec<Kind> {
            vec![$(Kind {
                name: $name,
                meaning: concat!($($doc),+).trim_ascii(),
                fields: vec![$((stringify!($field), type_of(stringify!($kind)))),*],
            }),+]
        }

        impl Chronicle {
            /// The name of an observation, and its fields.
            pub(super) fn observed(&self, event: &Event) -> (&'static str, Fields) {
                match event {
                    $(Event::$variant { $($field),* } => {
                        ($name, vec![$((stringify!($field), self.$kind($field))),*])
                    })+
                }
            }
        }
    };
}

observations! {
    /// Loading has begun.
    Starting = "starting" { clean: flag },
    /// Everything is loaded, and clients are served.
    Ready = "ready" {},
    /// A log was loaded.
    LogLoaded = "log-loaded" { partition: text, log_start_offset: number, log_end_offset: number },
    /// Recovery has cut off bytes that are no whole batches.
    TornTail = "torn-tail" { partition: text, segment: number, bytes: number, log_end_offset: number },
    /// A log lacks records that its disk had synced.
    SyncedRecordsLost = "synced-records-lost" { partition: text, log_end_offset: number, synced_end: number },
    /// Recovery has kept what it removed from a log in files of their own.
    DamagedFilesKept = "damaged-files-kept" { partition: text, files: number },
    /// The scrubber has found a corrupt batch.
    CorruptSegment = "corrupt-segment" { partition: text, segment: number, offset: number, is_repairable: flag },
    /// The scrubber has verified a log.
    LogScrubbed = "log-scrubbed" { partition: text, log_start_offset: number, end: number },
    /// The scrubber has completed a pass over all logs of its node.
    ScrubCompleted = "scrub-completed" { bytes: number, verified: number, corrupt: number, skipped: number },
    /// A log was cut back, because its leader has another history.
    LogTruncated = "log-truncated" { partition: text, from: number, to: number },
    /// A log was found that has no place here.
    StrayLog = "stray-log" { partition: text, is_removed: flag },
    /// A second copy of a log was removed.
    CopyRemoved = "copy-removed" { partition: text, dir: number },
    /// A replica lies in another log directory of its broker now, and is used there.
    ReplicaMoved = "replica-moved" { partition: text, from: number, to: number },
    /// A replica could not be moved to another log directory, and stays where it is.
    ReplicaStays = "replica-stays" { partition: text, to: number, kind: word },
    /// A new active segment was begun.
    SegmentRolled = "segment-rolled" { partition: text, base: number },
    /// A log was compacted.
    LogCompacted = "log-compacted" { partition: text, end: number, bytes_before: number, bytes_after: number },
    /// A follower has to copy the log anew.
    ReplicaBeginsAnew = "replica-begins-anew" { partition: text, replica: node, dropped_end: number },
    /// The first readable offset moved up.
    LogStartMoved = "log-start-moved" { partition: text, log_start_offset: number, cause: word },
    /// The high watermark moved.
    HighWatermark = "high-watermark" { partition: text, offset: number },
    /// This node leads a partition, or the metadata quorum.
    LeaderElected = "leader-elected" { partition: text, leader_epoch: number, high_watermark: number },
    /// This node follows somebody, or waits for somebody to lead.
    FollowerOf = "follower-of" { partition: text, leader: maybe_node, leader_epoch: number },
    /// A broker has started and is known to the controller.
    BrokerRegistered = "broker-registered" { broker: node, broker_epoch: number, clean: flag },
    /// The controller does not let this broker take part as it is.
    RegistrationRefused = "registration-refused" { error: error },
    /// The controller lets a broker serve.
    BrokerUnfenced = "broker-unfenced" { broker: node, broker_epoch: number },
    /// The controller leaves a broker out.
    BrokerFenced = "broker-fenced" { broker: node, broker_epoch: number },
    /// The controller has chosen a leader that was neither in sync nor eligible.
    UncleanElection = "unclean-election" { partition: text, leader: node, leader_epoch: number, is_last_known: flag },
    /// The controller has taken a follower into the ISR.
    JoinedIsr = "joined-isr" { partition: text, leader_epoch: number, replica: node, broker_epoch: number },
    /// A log directory said no and is not touched any more.
    LogDirFailed = "log-dir-failed" { dir: number, kind: word },
    /// A group has a new generation.
    GroupRebalanced = "group-rebalanced" { group: text, generation: number, members: number, reason: text },
    /// A member was silent and was removed.
    MemberExpired = "member-expired" { group: text, member: text },
    /// A transaction was open for too long.
    TransactionTimedOut = "transaction-timed-out" { transactional_id: text, producer_id: number },
    /// A topic exists.
    TopicCreated = "topic-created" { topic: text, partitions: number },
    /// A topic is gone.
    TopicDeleted = "topic-deleted" { topic: text },
    /// A metadata snapshot was written or fetched.
    MetadataSnapshot = "metadata-snapshot" { end: number },
    /// Somebody is taken for the leader of the metadata quorum, or nobody.
    QuorumLeader = "quorum-leader" { leader: maybe_node, leader_epoch: number },
    /// This node asks for votes.
    QuorumElection = "quorum-election" { leader_epoch: number, pre_vote: flag },
    /// This node leads the metadata quorum no longer, of its own accord.
    QuorumResigned = "quorum-resigned" { leader_epoch: number, reason: text },
    /// The voters of the metadata quorum are to change.
    QuorumVoters = "quorum-voters" { offset: number, voters: nodes },
    /// A topic that the cluster needs for itself cannot be created.
    InternalTopicRefused = "internal-topic-refused" { topic: text, message: text, key: text },
    /// This node knows other access rules than before.
    AccessRules = "access-rules" { count: number },
    /// Somebody wanted what he may not have.
    AccessDenied = "access-denied" {
        principal: text, host: text, operation: word, resource_type: word, resource: text, api: api, untold: number
    },
    /// Somebody asks for a change of what others may do.
    AccessChange = "access-change" { principal: text, host: text, change: text },
    /// Somebody has logged in.
    LoggedIn = "logged-in" { name: text, mechanism: mechanism, token: maybe_text, host: text, listener: text },
    /// Somebody was not let in.
    LoginRefused = "login-refused" { name: maybe_text, host: text, listener: text, reason: text },
    /// A request failed in a way an operator may want to see.
    RequestFailed = "request-failed" { api: text, error: error, message: text },
}
