//! What the workload `snapshots` adds: the connector takes no initial snapshot, and gets signals from a topic.

use klamm_client::producer::ProducerRecord;
use klamm_connect_api::Config;
use klamm_connect_cdc::postgres::Flaw;
use klamm_service::DEFAULT_CLUSTER;
use klamm_sim_host::{Bug, CheckCode, Draw, Process, Source, Stage, bootstrap_servers, committed_records};
use serde_json::{Value, json};

use crate::cdc::topic::Delivered;
use crate::connect::workers::config;

pub(super) const TOPIC: &str = "db-signal";
pub(super) const CHUNK: CheckCode =
    CheckCode::new("CHUNK", "a row of an incremental snapshot is older or newer than the changes around it");
pub(super) const FLAWS: [Flaw; 3] =
    [Flaw::ChunkKeepsChangedRows, Flaw::ChunkAheadOfStream, Flaw::SnapshotNotResumed];
pub(super) const BUGS: [Bug; 3] = [
    Bug::new("chunk-keeps-changed-rows", "a chunk has rows that have changed since it was read"),
    Bug::new("chunk-ahead-of-stream", "a chunk is delivered before the stream has reached it"),
    Bug::new("snapshot-not-resumed", "the offsets lack a running incremental snapshot"),
];

pub(super) fn source_config(draw: &mut Draw) -> Config {
    config([
        ("snapshot.mode", "no_data"),
        ("signal.enabled.channels", "kafka"),
        ("signal.kafka.bootstrap.servers", &bootstrap_servers(DEFAULT_CLUSTER)),
        ("incremental.snapshot.chunk.size", *draw.random.pick(&["1", "3", "100"])),
    ])
}

/// One table is requested once, so that no later snapshot hides what that one has missed. The other is requested again and again.
pub(super) fn process(stage: &mut Stage) -> Process {
    let signal = |number: u32| {
        let (kind, table) = match number {
            0 => ("execute-snapshot", "public.items"),
            1 => ("pause-snapshot", ""),
            3 => ("resume-snapshot", ""),
            _ => ("execute-snapshot", "public.(people|secrets)"),
        };
        ProducerRecord {
            partition: Some(0),
            key: Some("db".into()),
            value: Some(json!({"type": kind, "data": {"data-collections": [table]}}).to_string().into()),
            ..ProducerRecord::default()
        }
    };
    Source::of(TOPIC, (0..stage.draw().between(4, 12)).map(signal).collect()).process(stage)
}

/// Whether a committed offset is after all signals and their snapshots.
pub(super) fn are_done(stage: &Stage) -> bool {
    let last =
        committed_records(stage, DEFAULT_CLUSTER, TOPIC).and_then(|signals| Some(signals.last()?.offset));
    let progress = |offset: &[u8]| {
        serde_json::from_slice::<Value>(offset).ok()?["klamm_incremental_snapshot"]
            .as_str()?
            .parse::<Value>()
            .ok()
    };
    let mut all = committed_records(stage, DEFAULT_CLUSTER, "connect-offsets")
        .into_iter()
        .flatten()
        .filter_map(|record| progress(&record.value?));
    last.is_some()
        && all.any(|progress| {
            progress["requests"] == json!([]) && progress["signal_offsets"]["0"].as_i64() > last
        })
}

/// Under exactly-once, a read shows the state of the event before it, and the next change follows that state.
pub(super) fn check_order(events: &[Delivered]) -> Result<(), (CheckCode, String)> {
    let is_wrong = |pair: &&[Delivered]| {
        if pair[1].is_snapshot {
            pair[0].version != pair[1].version
        } else {
            pair[0].is_snapshot && pair[0].version >= pair[1].version
        }
    };
    let describe = |pair: &[Delivered]| {
        format!(
            "its state {} follows its state {}",
            pair[1].version.unwrap_or(0),
            pair[0].version.unwrap_or(0)
        )
    };
    events.windows(2).find(is_wrong).map_or(Ok(()), |pair| Err((CHUNK, describe(pair))))
}
