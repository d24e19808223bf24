//! An entry of the audit log, as brokers and services report it.

use klamm_wire::Str;

/// The setting that names the topic of the audit log.
pub const TOPIC_KEY: &str = "klamm.audit.topic";
/// The setting that names its file.
pub const FILE_KEY: &str = "klamm.audit.file";

/// How a request has ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Outcome {
    /// It has taken effect.
    Success,
    /// Authentication or authorization has failed.
    Denied,
    /// It was rejected for another reason.
    Failure,
    /// It may have taken effect.
    #[default]
    Unknown,
}

impl Outcome {
    /// All of them.
    pub const ALL: [Self; 4] = [Self::Success, Self::Denied, Self::Failure, Self::Unknown];

    /// The value of the field `result`.
    pub fn name(self) -> &'static str {
        ["success", "denied", "failure", "unknown"][self as usize]
    }
}

/// One change or denial. A field that does not apply is empty. No field contains a secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Entry {
    /// `broker`, `console`, or the name of a service.
    pub service: Str,
    /// The caller. After a failed authentication, the name that it has claimed.
    pub principal: Str,
    /// The caller's IP address.
    pub address: Str,
    /// The principal of the service that has sent the request for the caller.
    pub via: Str,
    /// A Kafka API, an HTTP method and path, or a kind of statement.
    pub action: Str,
    /// As `klamm acl` names it.
    pub resource: Str,
    /// The particulars of a change.
    pub detail: Str,
    /// How the request has ended.
    pub outcome: Outcome,
    /// The error.
    pub reason: Str,
}
