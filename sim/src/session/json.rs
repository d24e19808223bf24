//! States and what is told about them as JSON.

use serde_json::{Value, json};

use super::compare::Difference;
use super::state::{
    Doing, MachineState, MessageState, PartitionState, ReplicaState, State, host_text, packet_text,
};
use super::story::{Kind, Step};
use super::tape::Remark;
use crate::checkers::{Check, Violation};

/// A state. What the cluster keeps for itself, and messages that say nothing, are left out unless they are wanted.
pub(super) fn state(state: &State, is_whole: bool) -> Value {
    let partitions = state.partitions.iter().filter(|partition| is_whole || !partition.is_internal);
    let messages = state.messages.iter().filter(|message| is_whole || !message.is_quiet);
    let client = |client: &crate::clients::Card| {
        json!({
            "name": client.name,
            "kind": client.kind,
            "task": client.task,
            "heard": client.heard,
            "leaders": client.leaders.iter().map(|(partition, node)| json!([partition, node])).collect::<Vec<_>>(),
        })
    };
    json!({
        "event": state.event,
        "ns": state.time.0,
        "hash": state.digest.to_string(),
        "machines": state.machines.iter().map(machine).collect::<Vec<_>>(),
        "partitions": partitions.map(partition).collect::<Vec<_>>(),
        "messages": messages.map(message).collect::<Vec<_>>(),
        "clients": state.clients.iter().map(client).collect::<Vec<_>>(),
    })
}

fn machine(machine: &MachineState) -> Value {
    let doing = match machine.doing {
        Doing::Serves => "serves",
        Doing::Loads => "loads",
        Doing::Stands => "stands",
        Doing::Down => "down",
        Doing::Dark => "dark",
    };
    json!({
        "id": machine.id,
        "broker": machine.roles.0,
        "controller": machine.roles.1,
        "life": machine.life,
        "doing": doing,
        "cut_off": machine.is_cut_off,
        "full": machine.is_full,
    })
}

fn partition(partition: &PartitionState) -> Value {
    json!({
        "name": partition.name,
        "internal": partition.is_internal,
        "committed_end": partition.committed_end,
        "isr": partition.isr,
        "replicas": partition.replicas.iter().map(replica).collect::<Vec<_>>(),
    })
}

fn replica(replica: &ReplicaState) -> Value {
    let batches = replica.batches.iter();
    json!({
        "node": replica.node,
        "start": replica.start,
        "end": replica.end,
        "synced_end": replica.synced_end,
        "high_watermark": replica.high_watermark,
        "epoch": replica.epoch,
        "leads": replica.leads,
        // First offset, end, epoch, names.
        "batches": batches.map(|it| json!([it.base, it.end, it.epoch, it.names])).collect::<Vec<_>>(),
    })
}

fn message(message: &MessageState) -> Value {
    json!({
        "name": packet_text(&message.name),
        "from": host_text(message.from),
        "to": host_text(message.to),
        "sent": message.sent.0,
        "arrives": message.arrives.map(|time| time.0),
        "text": message.text,
        "records": message.records,
        "answer": message.is_answer,
        "error": message.is_error,
        "quiet": message.is_quiet,
    })
}

pub(super) fn remark(remark: &Remark) -> Value {
    // What kind of line it is stands before it in traces.
    let (kind, text) = match remark.text.split_at_checked(3) {
        Some(("-- ", text)) => ("step", text),
        Some(("** ", text)) => ("fault", text),
        Some(("== ", text)) => ("fate", text),
        _ => ("change", remark.text.as_str()),
    };
    json!({
        "event": remark.event,
        "ns": remark.time.0,
        "node": remark.node,
        "partition": remark.partition,
        "kind": kind,
        "text": text,
    })
}

/// The promise that is broken, in one sentence.
pub(super) fn failure_sentence(violation: &Violation) -> String {
    let Violation { check, object, sentence, .. } = violation;
    let meaning = check.meaning();
    let first = meaning.chars().next().map(|first| first.to_uppercase().to_string()).unwrap_or_default();
    let rest = meaning.get(1..).unwrap_or_default();
    format!("{first}{rest}: {object}: {sentence}.")
}

pub(super) fn failure(violation: &Violation) -> Value {
    let Violation { check, time, .. } = violation;
    json!({
        "code": check.code(),
        "sentence": failure_sentence(violation),
        "ns": time.0,
        "promise": *check != Check::Script,
    })
}

pub(super) fn step(step: &Step) -> Value {
    let kind = match step.kind {
        Kind::Start => "start",
        Kind::Script => "script",
        Kind::Client => "client",
        Kind::Cluster => "cluster",
        Kind::Fault => "fault",
        Kind::Repair => "repair",
        Kind::Loss => "loss",
        Kind::Goal => "goal",
        Kind::End => "end",
    };
    let line =
        step.line.as_ref().map(|it| json!({ "number": it.number, "text": it.text, "comment": it.comment }));
    json!({ "event": step.event, "ns": step.time.0, "kind": kind, "text": step.caption, "line": line })
}

pub(super) fn difference(difference: &Difference) -> Value {
    let endings = difference.endings.iter();
    json!({
        "first": [difference.first.0.as_ref().map(remark), difference.first.1.as_ref().map(remark)],
        "endings": endings.map(|it| json!([it.record, it.became.0, it.became.1])).collect::<Vec<_>>(),
    })
}
