//! What the driver counts: sockets, disks, and what the node has observed. Everything else is counted by the node itself.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use klamm_core::edge::{Channel, Purpose};
use klamm_core::event::Event;
use klamm_core::figures::Histogram;
use klamm_wire::Str;

use crate::recent_events::RecentEvents;
use crate::volumes::Volume;

/// The driver's figures of one node. Cheap to count into from any thread.
#[derive(Debug, Default)]
pub(crate) struct Meters {
    /// How long syncs took.
    syncs: Mutex<Histogram>,
    /// Nanoseconds that the logic has been busy.
    logic_nanos: AtomicU64,
    /// Open connections, by the name of their listener.
    connections: Mutex<Vec<(Str, Arc<AtomicU64>)>>,
    /// What this node has asked other nodes of the quorum.
    pub(crate) quorum: ChannelMeters,
    /// How often each of [`EVENTS`] has happened.
    events: [AtomicU64; EVENTS.len()],
    /// The newest of what only this node knows.
    pub(crate) recent: RecentEvents,
    pub(crate) volumes: Arc<[Volume]>,
}

/// What has gone over connections.
#[derive(Debug, Default)]
pub(crate) struct ChannelMeters {
    pub(crate) requests: AtomicU64,
    pub(crate) responses: AtomicU64,
    pub(crate) bytes_out: AtomicU64,
    pub(crate) bytes_in: AtomicU64,
}

/// One row for each [`Event`] that is counted, with its name.
macro_rules! counted {
    ($($event:ident = $name:literal,)*) => {
        /// The names of what is counted when it happens: things that are rare, or ought to be.
        pub(crate) const EVENTS: [&str; [$($name),*].len()] = [$($name),*];

        /// The place of an event among [`EVENTS`]; `None` for those that are not counted.
        fn place(event: &Event) -> Option<usize> {
            let name = match event {
                $(Event::$event { .. } => $name,)*
                _ => return None,
            };
            EVENTS.iter().position(|known| *known == name)
        }
    };
}

counted! {
    UncleanElection = "unclean_election",
    LeaderElected = "leader_elected",
    QuorumElection = "quorum_election",
    BrokerFenced = "broker_fenced",
    LogDirFailed = "log_dir_failed",
    SyncedRecordsLost = "synced_records_lost",
    TornTail = "torn_tail",
    LogTruncated = "log_truncated",
    LogCompacted = "log_compacted",
    GroupRebalanced = "group_rebalanced",
    MemberExpired = "member_expired",
    TransactionTimedOut = "transaction_timed_out",
    LoginRefused = "login_refused",
    AccessDenied = "access_denied",
    RequestFailed = "request_failed",
    MetadataSnapshot = "metadata_snapshot",
    CorruptSegment = "corrupt_segment",
    ScrubCompleted = "scrub_completed",
}

impl Meters {
    pub(crate) fn new(volumes: Arc<[Volume]>) -> Self {
        Self { volumes, ..Self::default() }
    }

    /// The node has observed something.
    pub(crate) fn observe(&self, event: &Event) {
        if let Some(place) = place(event) {
            self.events[place].fetch_add(1, Ordering::Relaxed);
        }
    }

    /// How often each of [`EVENTS`] has happened, in their order.
    pub(crate) fn events(&self) -> [u64; EVENTS.len()] {
        std::array::from_fn(|place| self.events[place].load(Ordering::Relaxed))
    }

    /// The logic has handled a batch of inputs in so many nanoseconds.
    pub(crate) fn worked(&self, nanos: u64) {
        self.logic_nanos.fetch_add(nanos, Ordering::Relaxed);
    }

    /// How long the logic has been busy.
    pub(crate) fn logic_time(&self) -> Duration {
        Duration::from_nanos(self.logic_nanos.load(Ordering::Relaxed))
    }

    /// A sync has ended.
    pub(crate) fn synced(&self, took: Duration) {
        let ns = u64::try_from(took.as_nanos()).unwrap_or(u64::MAX);
        self.syncs.lock().unwrap_or_else(PoisonError::into_inner).record(ns);
    }

    /// How long syncs took.
    pub(crate) fn syncs(&self) -> Histogram {
        self.syncs.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Where the open connections of a listener are counted.
    pub(crate) fn listener(&self, name: &Str) -> Arc<AtomicU64> {
        let open = Arc::default();
        let mut all = self.connections.lock().unwrap_or_else(PoisonError::into_inner);
        all.push((name.clone(), Arc::clone(&open)));
        open
    }

    /// Open connections, by the name of their listener.
    pub(crate) fn connections(&self) -> Vec<(Str, u64)> {
        let all = self.connections.lock().unwrap_or_else(PoisonError::into_inner);
        all.iter().map(|(name, open)| (name.clone(), open.load(Ordering::Relaxed))).collect()
    }

    /// Where to count what goes over a channel; `None` if nobody wants to know.
    pub(crate) fn channel(&self, channel: Channel) -> Option<&ChannelMeters> {
        matches!(channel.purpose, Purpose::Quorum | Purpose::Metadata).then_some(&self.quorum)
    }
}

impl ChannelMeters {
    /// A request of so many bytes has left.
    pub(crate) fn sent(&self, bytes: u64) {
        self.requests.fetch_add(1, Ordering::Relaxed);
        self.bytes_out.fetch_add(bytes, Ordering::Relaxed);
    }

    /// A response of so many bytes has come.
    pub(crate) fn received(&self, bytes: u64) {
        self.responses.fetch_add(1, Ordering::Relaxed);
        self.bytes_in.fetch_add(bytes, Ordering::Relaxed);
    }
}
