//! The exceptions to the checks of the built-in workloads. `docs/simulate/workloads.md` lists them, and a test compares the two.
//!
//! A checker passes one to [`Stage::waives`](crate::Stage::waives) only after it has found a violation.

use klamm_sim::checkers::Check;
use klamm_sim::waivers::Waiver;

macro_rules! waivers {
    ($($constant:ident $name:literal $contract:literal;)*) => {
        $(
            #[doc = $contract]
            pub const $constant: Waiver = Waiver { name: $name, checks: &[Check::Own], contract: $contract };
        )*

        /// All of them.
        pub const ALL: &[Waiver] = &[$($constant),*];
    };
}

waivers! {
    LOST_POLL "lost-poll"
        "A REST consumer can miss the records that a proxy has put into a response which the client did not process.";
    UNKNOWN_OFFSET "unknown-offset"
        "A REST proxy reports the offset -1 for a record that a broker has recognised as a duplicate without knowing \
        its offset.";
    STALE_READ "stale-read"
        "A service can return old state if it marks the response as stale, or if a deposed broker or coordinator has \
        answered it.";
    LAGGING_READ "lagging-read"
        "A Connect worker or a REST proxy can respond from an earlier state of an object, until it has caught up.";
    REPEATED_SNAPSHOT "repeated-snapshot"
        "Without transactions, a row that is deleted between two attempts of a MySQL or MongoDB snapshot can lack its delete event.";
    LOST_OPLOG "lost-oplog"
        "The changes between a gap in MongoDB's oplog and the next snapshot have no events.";
    DISTURBED_OBJECT "disturbed-object"
        "An object's state is unknown after a request for it was abandoned, was forwarded twice or reached a deposed coordinator, or its proxy has lost it.";
    CACHED_SCHEMA "cached-schema"
        "A registry can return a schema by its id just after another instance has deleted it permanently.";
    EXPIRED_TOMBSTONE "expired-tombstone"
        "A registry that cannot read its topic for longer than `delete.retention.ms` can miss a deletion until it restarts.";
    LATE_REQUEST "late-request"
        "A request whose outcome its sender never learned can take effect after later requests.";
    REFUSED_TASK "refused-task"
        "A Connect task fails if a broker fences its transactional id, a deposed coordinator refuses its commit, or \
        too few brokers are online for its new topic.";
    ABANDONED_TASK "abandoned-task"
        "A Connect task is dropped without being stopped if it fails during its last commit, or exceeds `task.shutdown.graceful.timeout.ms`.";
    SILENT_COORDINATOR "silent-coordinator"
        "A client that closes while its coordinator has left a commit or a heartbeat unanswered for 100 ms need not leave its group.";
    INTERRUPTED_PROBATION "interrupted-probation"
        "The count of a source task's failed starts begins again if a rebalance stops the task before it fails, or if it waits for an offline offsets topic during its whole probation.";
    FAILED_VALIDATION "failed-validation"
        "A configuration is refused if a call to its external system fails during the validation.";
    LOST_SLOT "lost-slot"
        "The changes after the committed offset are not captured if the replication slot is dropped.";
    ZOMBIE_WRITE "zombie-write"
        "Without transactions, a task that has been replaced can write an old value after its successor has started.";
    INCOMPLETE_DROP "incomplete-drop"
        "`DROP … DELETE TOPIC` leaves the topic if Kafka does not respond in time, and says so in its response and in the log.";
    MIRRORED_DUPLICATES "mirrored-duplicates"
        "A translated offset before `n` duplicates makes a consumer read up to `2n` records again.";
    PLACED_DURING_REMOVAL "placed-during-removal"
        "A partition that is created while a broker is being removed can get a replica on it.";
}
