//! Inputs and effects in words, one line each, for traces.

mod events;
mod plain;

use klamm_core::disk::{DiskError, DiskOp, DiskStep};
use klamm_core::edge::{Channel, Effect, Input};
use klamm_core::event::Event;
use klamm_core::types::{BrokerId, TopicPartition};

use crate::world::Machine;

pub(crate) use events::{halt, sentence};
pub(crate) use plain::plain;

/// What a machine is called, by the id that brokers know it by.
pub(crate) fn name_of(machines: &[Machine], id: BrokerId) -> String {
    let place = machines.iter().position(|machine| machine.config.node_id == id);
    place.map_or_else(|| format!("broker {id}"), |node| format!("n{node}"))
}

/// An input in words.
pub(crate) fn input(input: &Input, machines: &[Machine]) -> String {
    let channel = |channel: &Channel| self::channel(channel, machines);
    match input {
        Input::Start => "starts".to_owned(),
        Input::Opened(id, _) => format!("c{} opened", id.0),
        Input::Request(id, request) => {
            let header = &request.header;
            format!(
                "c{} requests {} v{} #{} ({})",
                id.0,
                header.api_key.name(),
                header.api_version,
                header.correlation_id,
                header.client_id.as_deref().unwrap_or("no client id")
            )
        }
        Input::Closed(id) => format!("c{} closed", id.0),
        Input::Answered(to, id, response) => {
            format!("{} responds to {} #{id}", channel(to), response.api_key().name())
        }
        Input::Disconnected(to, through) => {
            format!("{} is disconnected, up to #{through}", channel(to))
        }
        Input::Disk(op, Ok(_)) => format!("done: {}", plain(&op.owner)),
        Input::Disk(op, Err(DiskError { step, kind })) => {
            format!("FAILED at step {step} with {kind}: {}", disk(op), kind = plain(&kind))
        }
        Input::Job(job, _) => format!("background job done: {}", plain(&job)),
        Input::Wake => "wakes".to_owned(),
        Input::Shutdown => "receives a shutdown request".to_owned(),
        Input::Certified(id, name) => format!("c{} presents a certificate for {name}", id.0),
        Input::Worked(id, time) => format!("a request of c{} took {time}", id.0, time = plain(&time)),
        Input::Negotiated(ticket, Ok(_)) => format!("Kerberos step for c{} succeeded", ticket.connection.0),
        Input::Negotiated(ticket, Err(reason)) => {
            format!("Kerberos rejects c{}: {reason}", ticket.connection.0)
        }
        Input::StoresChecked(ticket, _) => {
            format!("the stores named by c{} were checked", ticket.connection.0)
        }
        Input::TokenChecked(ticket, checked) => {
            format!("the token of c{}: {checked}", ticket.connection.0, checked = plain(&checked))
        }
        Input::Survey(_, partitions) => format!("requests the end offsets of {} logs", partitions.len()),
        Input::DescribeQuorum => "requests the state of the quorum".into(),
        Input::PingBrokers => "pings the other brokers".into(),
    }
}

/// An effect in words.
pub(crate) fn effect(effect: &Effect, machines: &[Machine]) -> String {
    let channel = |channel: &Channel| self::channel(channel, machines);
    match effect {
        Effect::Reply(id, reply) => {
            let key = reply.api_key.name();
            let silence = if reply.body.is_none() { " (no response is sent)" } else { "" };
            format!("responds to c{}: {key} #{}{silence}{}", id.0, reply.correlation_id, errors(reply))
        }
        Effect::Close(id, reason) => format!("closes c{}: {reason}", id.0, reason = plain(&reason)),
        Effect::Send(to, _, request) => {
            let header = &request.header;
            format!("sends to {}: {} #{}", channel(to), header.api_key.name(), header.correlation_id)
        }
        Effect::Disconnect(to) => format!("disconnects from {}", channel(to)),
        Effect::Admit(id, admission) => {
            format!("c{} may send: {admission}", id.0, admission = plain(&admission))
        }
        Effect::Disk(op) => format!("disk: {}", disk(op)),
        Effect::Job(_) => "starts a background job".to_owned(),
        Effect::CheckStores(ticket, _) => format!("checks the stores named by c{}", ticket.connection.0),
        Effect::Observe(event) => {
            let partition = partition_of(event).map_or(String::new(), |name| format!("{name} "));
            format!("{partition}{}", sentence(event, |id| name_of(machines, id)))
        }
        Effect::Halt(reason) => halt(reason),
        Effect::ExchangeStores(listener, _) => {
            format!("reloads the key and trust stores of listener {listener}")
        }
        Effect::MeasureWork(is_wanted) => format!("measures request times: {is_wanted}"),
        Effect::Negotiate(ticket, ..) => format!("starts a Kerberos step for c{}", ticket.connection.0),
        Effect::CheckToken(ticket, ..) => format!("checks the token of c{}", ticket.connection.0),
        Effect::Surveyed(_, ends) => format!("reports the end offsets of {} logs", ends.len()),
        Effect::SetLogLevel(logger, level) => format!("sets {logger} to {}", plain(&level)),
    }
}

/// Whether an observation is too frequent for a trace of state changes.
pub(crate) fn is_frequent(event: &Event) -> bool {
    matches!(
        event,
        Event::HighWatermark { .. }
            | Event::SegmentRolled { .. }
            | Event::LogScrubbed { .. }
            | Event::ScrubCompleted { .. }
            | Event::InternalTopicRefused { .. }
            | Event::RequestFailed { .. }
            | Event::MetadataSnapshot { .. }
    )
}

/// An observation as scenario files quote it in `says`. These words are never shown, and must not change: [`sentence`] has those for
/// readers. `None` if it is frequent. `name` says what a broker is called.
pub(crate) fn change(event: &Event, name: impl Fn(BrokerId) -> String) -> Option<String> {
    Some(match event {
        Event::Starting { clean: true } => "begins to load, after an orderly stop".to_owned(),
        Event::Starting { clean: false } => "begins to load and recovers".to_owned(),
        Event::Ready => "serves".to_owned(),
        Event::LogLoaded { log_start_offset, log_end_offset, .. } => {
            format!("is loaded: [{log_start_offset}, {log_end_offset})")
        }
        Event::TornTail { bytes, .. } => format!("has a torn tail of {bytes} bytes"),
        Event::SyncedRecordsLost { log_end_offset, synced_end, .. } => {
            format!("has lost the records from {log_end_offset} to {synced_end} with its disk")
        }
        Event::DamagedFilesKept { files, .. } => format!("keeps the removed data in {files} *.damaged files"),
        Event::CorruptSegment { offset, .. } => format!("is scrubbed and found corrupt at offset {offset}"),
        Event::LogTruncated { from, to, .. } => format!("is cut from {from} to {to}"),
        Event::LogCompacted { end, bytes_before, bytes_after, .. } => {
            format!("is compacted up to {end}, {bytes_after} bytes are left of {bytes_before}")
        }
        Event::ReplicaBeginsAnew { replica, dropped_end, .. } => {
            format!("sends {} back to its start: tombstones below {dropped_end} are gone", name(*replica))
        }
        Event::LogStartMoved { log_start_offset, cause, .. } => {
            format!("begins at {log_start_offset} ({cause:?})")
        }
        Event::LeaderElected { .. } => "leads".to_owned(),
        Event::FollowerOf { leader: Some(leader), .. } => format!("follows {}", name(*leader)),
        Event::FollowerOf { leader: None, .. } => "has no leader".to_owned(),
        Event::JoinedIsr { partition, replica, leader_epoch, .. } => {
            format!("takes {} into the ISR of {partition} in epoch {leader_epoch}", name(*replica))
        }
        other if is_frequent(other) => return None,
        other => format!("{other:?}"),
    })
}

/// The partition an observation is about.
pub(crate) fn partition_of(event: &Event) -> Option<&TopicPartition> {
    match event {
        Event::LogLoaded { partition, .. }
        | Event::TornTail { partition, .. }
        | Event::SyncedRecordsLost { partition, .. }
        | Event::DamagedFilesKept { partition, .. }
        | Event::CorruptSegment { partition, .. }
        | Event::LogTruncated { partition, .. }
        | Event::LogStartMoved { partition, .. }
        | Event::LogCompacted { partition, .. }
        | Event::ReplicaBeginsAnew { partition, .. }
        | Event::LeaderElected { partition, .. }
        | Event::FollowerOf { partition, .. } => Some(partition),
        _ => None,
    }
}

fn channel(channel: &Channel, machines: &[Machine]) -> String {
    format!("{} ({})", name_of(machines, channel.node), plain(&channel.purpose))
}

/// The error codes in a produce or fetch answer, which is what one looks for first.
fn errors(reply: &klamm_core::edge::Reply) -> String {
    use klamm_wire::messages::Response;
    let codes: Vec<String> = match &reply.body {
        Some(Response::Produce(answer)) => answer
            .responses
            .iter()
            .flat_map(|topic| &topic.partition_responses)
            .map(|data| format!("{}@{}:{}", data.index, data.base_offset, data.error_code.name()))
            .collect(),
        Some(Response::Fetch(answer)) => answer
            .responses
            .iter()
            .flat_map(|topic| &topic.partitions)
            .filter(|data| data.error_code.is_error())
            .map(|data| format!("{}:{}", data.partition_index, data.error_code.name()))
            .collect(),
        Some(Response::InitProducerId(answer)) => vec![answer.error_code.name().to_owned()],
        Some(Response::CreateTopics(answer)) => {
            answer.topics.iter().map(|topic| topic.error_code.name().to_owned()).collect()
        }
        Some(Response::FindCoordinator(answer)) => vec![answer.error_code.name().to_owned()],
        Some(Response::ConsumerGroupHeartbeat(answer)) => {
            let assigned = answer.assignment.as_ref().map(|it| &it.topic_partitions);
            let assigned = assigned.map(|topics| topics.iter().flat_map(|it| &it.partitions).count());
            let (code, epoch) = (answer.error_code.name(), answer.member_epoch);
            vec![
                assigned.map_or_else(|| format!("{code}@{epoch}"), |count| format!("{code}@{epoch}:{count}")),
            ]
        }
        Some(Response::OffsetCommit(answer)) => answer
            .topics
            .iter()
            .flat_map(|topic| &topic.partitions)
            .map(|data| data.error_code.name().to_owned())
            .collect(),
        _ => Vec::new(),
    };
    if codes.is_empty() { String::new() } else { format!(" [{}]", codes.join(" ")) }
}

fn disk(op: &DiskOp) -> String {
    let steps: Vec<String> = op.steps.iter().map(step).collect();
    format!("{}: {}", plain(&op.owner), steps.join("; "))
}

fn step(step: &DiskStep) -> String {
    match step {
        DiskStep::List { path } => format!("list {}", plain(&path)),
        DiskStep::CreateDir { path } => format!("mkdir {}", plain(&path)),
        DiskStep::Read { path, position, length } => {
            format!("read {} at {position} up to {length}", plain(&path))
        }
        DiskStep::Write { path, position, data } => {
            let bytes: usize = data.iter().map(bytes::Bytes::len).sum();
            format!("write {} at {position}, {bytes} bytes", plain(&path))
        }
        DiskStep::Truncate { path, length } => format!("truncate {} to {length}", plain(&path)),
        DiskStep::Sync { path } => format!("sync {}", plain(&path)),
        DiskStep::SyncDir { path } => format!("sync directory {}", plain(&path)),
        DiskStep::Rename { from, to } => format!("rename {} to {}", plain(&from), plain(&to)),
        DiskStep::Remove { path } => format!("remove {}", plain(&path)),
        DiskStep::RemoveDir { path } => format!("remove directory {}", plain(&path)),
    }
}
