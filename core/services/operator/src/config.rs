//! The operator's settings, and its injected bugs.

/// What an operator manages, and how.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Config {
    /// The URL of the API server, without a final slash.
    pub server: String,
    /// The namespaces to watch; all if it is empty.
    pub namespaces: Vec<String>,
    /// The container image, for resources that name none.
    pub image: String,
    /// `imagePullPolicy` of all containers; `None` leaves it to Kubernetes.
    pub image_pull_policy: Option<String>,
    /// The DNS domain of the Kubernetes cluster.
    pub dns_domain: String,
    /// The namespace and the name of the Lease that elects one active operator. `None` is always active.
    pub lease: Option<(String, String)>,
    /// The name of this instance in the Lease. A random suffix distinguishes its restarts.
    pub identity: String,
    /// Intervals and timeouts.
    pub timing: Timing,
    /// An injected bug. It has an effect only with the Cargo feature `flaws`.
    pub flaw: Option<Flaw>,
}

impl Config {
    /// An operator for all namespaces, without leader election.
    pub fn new(server: impl Into<String>, image: impl Into<String>) -> Self {
        Self {
            server: server.into(),
            namespaces: Vec::new(),
            image: image.into(),
            image_pull_policy: None,
            dns_domain: "cluster.local".into(),
            lease: None,
            identity: "klamm-operator".into(),
            timing: Timing::default(),
            flaw: None,
        }
    }

    pub(crate) fn has(&self, flaw: Flaw) -> bool {
        cfg!(feature = "flaws") && self.flaw == Some(flaw)
    }
}

/// Intervals and timeouts, in milliseconds.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Timing {
    /// Between two passes of a resource that is changing. After failures it doubles, up to four times.
    pub poll_ms: u32,
    /// Between two passes of a resource that needs nothing.
    pub resync_ms: u32,
    /// The duration of one watch, after which the objects are listed again.
    pub watch_ms: u32,
    /// The timeout of a request.
    pub request_ms: u32,
    /// The duration of the Lease, a whole number of seconds.
    pub lease_ms: u32,
    /// The age at which a safety check no longer permits a restart.
    pub check_ms: u32,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            poll_ms: 1_000,
            resync_ms: 120_000,
            watch_ms: 300_000,
            request_ms: 15_000,
            lease_ms: 15_000,
            check_ms: 10_000,
        }
    }
}

/// An injected bug, with which the simulator shows that its checks detect it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Flaw {
    /// A rollout neither waits for the previous node nor makes the safety check.
    RestartUnchecked,
    /// A KafkaTopic that is missing from a list counts as deleted.
    MissingMeansDeleted,
    /// A recreated Kafka resource gets a new cluster id, whatever its volumes say.
    VolumesIgnored,
    /// A broker is removed without waiting for its replicas to move.
    RemovedUndrained,
    /// Only watch events start a pass.
    EventsOnly,
    /// An operator takes a Lease that has not expired.
    LeaseTakenEarly,
}
