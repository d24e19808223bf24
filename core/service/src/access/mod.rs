//! Authentication, authorization and auditing around a service. Decision 0043 gives the reasons.
//!
//! | file | job |
//! |---|---|
//! | `guarded`, `gate` | pass a request to the service once it is allowed, and end it when it no longer is |
//! | `logins` | verifies credentials with the brokers |
//! | `watch` | reads the ACLs |
//! | `signing` | requests to other services |
//! | `confinement`, `kafka_needs` | keep the Kafka clients of a connector within its owner's permissions |
//! | `auditing` | entries of the audit log as events |

mod auditing;
mod confinement;
mod gate;
mod guarded;
mod inspector;
mod kafka_needs;
mod logins;
mod refusal;
mod signing;
mod watch;

use std::collections::BTreeMap;
use std::sync::Arc;

use klamm_common::security::sasl::Mechanism;
use klamm_common::time::Timestamp;
use klamm_wire::Str;

pub use auditing::{entry_in, entry_of, outcome_of};
pub use confinement::{Confinement, Scope};
pub use guarded::Guarded;
pub use inspector::Inspector;
pub use klamm_access::*;
pub use signing::{ON_BEHALF_OF, OwnAuthorization, bearer, parse_authorization};
pub use watch::{BROKER_KEYS, Identities};

/// How a service is guarded.
#[derive(Clone, Debug)]
pub struct AccessConfig {
    /// One of [`SERVICES`].
    pub service: Str,
    /// Whether the cluster's users and ACLs govern it. Otherwise the gate only audits, and verifies the callers of `/metrics`.
    pub is_enforced: bool,
    /// The mechanism for the passwords of callers; by default that of the service itself.
    pub mechanism: Option<Mechanism>,
    /// How long verified credentials and ACLs count.
    pub max_age_ms: u32,
    /// Values for [`BROKER_KEYS`], in place of those that a broker reports.
    pub overrides: BTreeMap<&'static str, Str>,
    /// An injected bug.
    pub flaw: Option<AccessFlaw>,
}

impl AccessConfig {
    /// The defaults.
    pub fn new(service: &str, is_enforced: bool) -> Self {
        Self {
            service: service.into(),
            is_enforced,
            mechanism: None,
            max_age_ms: 30_000,
            overrides: BTreeMap::new(),
            flaw: None,
        }
    }
}

/// An injected bug, which proves a check of the simulator. No setting selects one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AccessFlaw {
    /// Credentials are verified only once.
    LoginNeverExpires,
    /// The permission of a route is not checked.
    RouteUnchecked,
    /// A request continues after its caller has lost access.
    RequestOutlivesAccess,
    /// A request to another service does not name the caller.
    RightsLent,
    /// A connector keeps the permissions that it has used once.
    OwnerCheckedOnce,
    /// A change whose client has left is not audited.
    AbandonedChangeUnaudited,
}

impl AccessFlaw {
    /// Always false in a build without the simulator.
    fn is_on(self, selected: Option<Self>) -> bool {
        klamm_client::flaw::ClientFlaw::ARE_BUILT && selected == Some(self)
    }
}

/// The cluster's ACLs as the host has last read them.
#[derive(Clone, Debug)]
pub struct AclView {
    /// The decisions.
    pub policy: Arc<Policy>,
    /// It grows when the policy changes.
    pub version: u64,
    /// When the last read that has ended, with or without success, had started.
    pub attempted_at: Timestamp,
    /// How long the service may remember a decision of another service.
    pub max_age_ms: u32,
    /// The service sets it to have the ACLs read again. It gets an input when that read has ended.
    pub wants_refresh: bool,
    pub(crate) flaw: Option<AccessFlaw>,
}

impl AclView {
    /// Whether a caller has a permission. All callers do if the cluster's ACLs do not govern the service.
    pub fn allows(
        view: Option<&Self>,
        actor: Option<&Actor>,
        operation: Operation,
        resource: &Resource,
    ) -> bool {
        view.zip(actor).is_none_or(|(view, actor)| view.policy.allows(actor, operation, resource))
    }
}

/// What a route requires of its caller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Need {
    /// Nothing: the route verifies a signature itself, or is a preflight request.
    Nothing,
    /// Authentication. The route has no resource, or its handler checks each one that the body or the response names.
    Authentication,
    /// A permission on one resource.
    Permission(Operation, Resource),
    /// A permission on at least one resource of a kind.
    Any(Operation, Kind),
}

/// The declaration of a route, for one request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RouteAccess {
    /// What it requires.
    pub need: Need,
    /// Whether it changes something other than records. It is then audited, and is checked against ACLs that were read after it arrived.
    pub is_change: bool,
    /// Whether the service audits the parts of the request itself.
    pub audits_itself: bool,
    /// Whether the service presents the caller's credentials to Kafka.
    pub uses_kafka: bool,
}

impl From<Need> for RouteAccess {
    fn from(need: Need) -> Self {
        Self { need, is_change: false, audits_itself: false, uses_kafka: false }
    }
}
