//! Values of the core as text for the fields of log lines, in place of their `Debug` output.

use klamm_core::disk::{DiskStep, Owner, Path};
use klamm_core::edge::{AnswerError, Channel, Purpose};
use klamm_core::event::LogStartCause;
use klamm_core::types::BrokerId;
use klamm_wire::ApiKey;

/// The reason why a log start offset advanced.
pub(crate) fn cause(cause: LogStartCause) -> &'static str {
    match cause {
        LogStartCause::RetentionTime => "retention.ms",
        LogStartCause::RetentionSize => "retention.bytes",
        LogStartCause::Request => "DeleteRecords request",
        LogStartCause::Leader => "leader's log start offset",
        LogStartCause::Snapshot => "snapshot",
    }
}

/// Node ids as in configuration files: `1,2,3`.
pub(crate) fn ids(ids: &[BrokerId]) -> String {
    ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}

/// The peer and the purpose of a connection between nodes.
pub(crate) fn channel(channel: Channel) -> String {
    let purpose = match channel.purpose {
        Purpose::Quorum => "quorum",
        Purpose::Metadata => "metadata",
        Purpose::Lifecycle => "broker heartbeats",
        Purpose::Isr => "ISR updates",
        Purpose::Forward => "forwarded requests",
        Purpose::Replica => "replication",
        Purpose::Markers => "transaction markers",
        Purpose::Verification => "transaction verification",
        Purpose::Shares => "share group state",
        Purpose::Survey => "offset lookups",
    };
    format!("node {} ({purpose})", channel.node)
}

/// The reason why a response from another node was rejected.
pub(crate) fn invalid_response(api: ApiKey, error: &AnswerError) -> String {
    let why = match error {
        AnswerError::Malformed(error) => error.to_string(),
        AnswerError::OutOfTurn { expected, found } => {
            format!("correlation id {found} does not match the expected {expected}")
        }
    };
    format!("invalid {} response: {why}", api.name())
}

/// The component that requested a disk operation. The path of the step names the partition.
pub(crate) fn owner(owner: &Owner) -> &'static str {
    match owner {
        Owner::Boot(_) => "startup or shutdown",
        Owner::Checkpoint(..) => "checkpoint",
        Owner::Log(..) => "partition log",
        Owner::Quorum(_) => "controller quorum",
        Owner::Move(..) => "replica move",
        Owner::Scrub(_) => "scrubber",
        Owner::Journal(..) => "journal",
    }
}

/// A disk operation, without the data that it writes.
pub(crate) fn step(step: &DiskStep) -> String {
    let action = match step {
        DiskStep::List { .. } => "list".to_owned(),
        DiskStep::CreateDir { .. } => "create directory".to_owned(),
        DiskStep::Read { position, .. } => format!("read at position {position} of"),
        DiskStep::Write { position, data, .. } => {
            format!(
                "write {} bytes at position {position} of",
                data.iter().map(bytes::Bytes::len).sum::<usize>()
            )
        }
        DiskStep::Truncate { length, .. } => format!("truncate at position {length} of"),
        DiskStep::Sync { .. } => "sync".to_owned(),
        DiskStep::SyncDir { .. } => "sync directory".to_owned(),
        DiskStep::Rename { from, to } => return format!("rename {} to {}", path(from), path(to)),
        DiskStep::Remove { .. } => "delete".to_owned(),
        DiskStep::RemoveDir { .. } => "delete directory".to_owned(),
    };
    format!("{action} {}", path(step.path()))
}

fn path(path: &Path) -> String {
    format!("{} in log directory {}", if path.name.is_empty() { "." } else { &path.name }, path.dir)
}

#[cfg(test)]
mod tests {
    use std::fmt::{Debug, Write as _};
    use std::sync::{Arc, Mutex};

    use klamm_core::disk::DiskErrorKind;
    use klamm_core::event::Event;
    use klamm_core::security::Principal;
    use klamm_core::security::acl::{Operation, ResourceType};
    use klamm_core::types::TopicPartition;
    use klamm_wire::ErrorCode;
    use tracing::field::Field;
    use tracing::{Dispatch, Metadata, span};

    use super::*;

    /// Collects the fields of log lines.
    #[derive(Clone, Default)]
    struct Lines(Arc<Mutex<String>>);

    impl tracing::Subscriber for Lines {
        fn enabled(&self, _: &Metadata<'_>) -> bool {
            true
        }
        fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
            span::Id::from_u64(1)
        }
        fn record(&self, _: &span::Id, _: &span::Record<'_>) {}
        fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}
        fn enter(&self, _: &span::Id) {}
        fn exit(&self, _: &span::Id) {}
        fn event(&self, event: &tracing::Event<'_>) {
            let mut text = self.0.lock().expect("not poisoned");
            event.record(&mut |field: &Field, value: &dyn Debug| {
                write!(text, "{field}={value:?};").expect("a string grows");
            });
        }
    }

    fn logged(event: &Event) -> String {
        // With a single dispatcher, `tracing` lets a test on another thread disable a call site for all threads.
        let _second = Dispatch::new(Lines::default());
        let lines = Lines::default();
        tracing::subscriber::with_default(lines.clone(), || crate::observe::log(event));
        lines.0.lock().expect("not poisoned").clone()
    }

    #[test]
    fn events_with_structured_values_are_logged_as_text() {
        let partition = TopicPartition { topic: "orders".into(), partition: 3 };
        let denied = Event::AccessDenied {
            principal: Principal::user("alice"),
            host: "10.0.0.1".into(),
            operation: Operation::Read,
            resource_type: ResourceType::Topic,
            resource: "orders".into(),
            api: ApiKey::Fetch,
            untold: 0,
        };
        let failed = Event::RequestFailed {
            api: "Produce".into(),
            error: ErrorCode::INVALID_RECORD,
            message: "no key".into(),
        };
        for (event, expected) in [
            (
                Event::LogStartMoved { partition, log_start_offset: 9, cause: LogStartCause::RetentionSize },
                "partition=orders-3;log_start_offset=9;cause=retention.bytes;",
            ),
            (Event::QuorumVoters { offset: 5, voters: vec![1, 2, 3] }, "voters=1,2,3;"),
            (Event::LogDirFailed { dir: 1, kind: DiskErrorKind::NoSpace }, "kind=no space left on device;"),
            (denied, "operation=Read;resource=Topic:orders;api=Fetch;"),
            (failed, "api=Produce;error=INVALID_RECORD;"),
        ] {
            let line = logged(&event);
            assert!(line.contains(expected) && !line.contains(['{', '[', '(']), "{line}");
        }
    }

    #[test]
    fn disk_operations_and_channels_are_logged_as_text() {
        let path = Path::new(1, "orders-3/0.log");
        let write = DiskStep::Write { path, position: 64, data: vec!["secret".into()] };
        assert_eq!(step(&write), "write 6 bytes at position 64 of orders-3/0.log in log directory 1");
        assert_eq!(
            step(&DiskStep::SyncDir { path: Path::new(0, "") }),
            "sync directory . in log directory 0"
        );
        assert_eq!(channel(Channel { node: 2, purpose: Purpose::Replica }), "node 2 (replication)");
    }

    /// Covers the log lines that no test triggers: a `?` before a field's value selects its `Debug` output.
    #[test]
    fn no_log_line_of_this_crate_uses_debug_output() {
        let mut paths = vec![std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("src")];
        let mut calls = 0;
        while let Some(path) = paths.pop() {
            if let Ok(entries) = std::fs::read_dir(&path) {
                paths.extend(entries.map(|entry| entry.expect("an entry").path()));
                continue;
            }
            let source = String::from_utf8_lossy(&std::fs::read(&path).expect("a file")).into_owned();
            for level in ["error", "warn", "info", "debug", "trace"] {
                for call in source.split(&format!("tracing::{level}!")).skip(1) {
                    let call = call.split_once(";\n").map_or(call, |(call, _)| call);
                    let is_debug = ["(?", " ?", "?}"].iter().any(|sigil| call.contains(sigil));
                    assert!(!is_debug, "{}: {call}", path.display());
                    calls += 1;
                }
            }
        }
        assert!(calls > 50, "only {calls} log lines were found");
    }
}
