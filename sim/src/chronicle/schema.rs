//! Which entries there are, with their fields, and the same as JSON Schema.

use core::fmt::Write as _;

use super::observed;
use crate::json::quoted;

/// What the first line of a trace says that it is.
pub const FORMAT: &str = "klamm-trace";
/// Grows when a field changes its meaning or goes. New events and new fields come without a new version.
pub const VERSION: u32 = 1;

/// What a field may hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Type {
    /// `true` or `false`.
    Flag,
    /// A whole number.
    Number,
    /// A whole number, or `null`.
    MaybeNumber,
    /// A text.
    Text,
    /// A text, or `null`.
    MaybeText,
    /// A machine (`n0`) or a client (`c0`). A broker that is no machine of this run is told by its `node.id`.
    Place,
    /// The same, or `null`.
    MaybePlace,
    /// A list of them.
    Places,
    /// A list of texts.
    Texts,
    /// A list of partitions, each with the records from one offset to another (exclusive), if they are known.
    Records,
}

impl Type {
    fn schema(self) -> &'static str {
        match self {
            Self::Flag => r#"{"type":"boolean"}"#,
            Self::Number => r#"{"type":"integer"}"#,
            Self::MaybeNumber => r#"{"type":["integer","null"]}"#,
            Self::Text => r#"{"type":"string"}"#,
            Self::MaybeText => r#"{"type":["string","null"]}"#,
            Self::Place => r##"{"$ref":"#/$defs/place"}"##,
            Self::MaybePlace => r##"{"anyOf":[{"$ref":"#/$defs/place"},{"type":"null"}]}"##,
            Self::Places => r##"{"type":"array","items":{"$ref":"#/$defs/place"}}"##,
            Self::Texts => r#"{"type":"array","items":{"type":"string"}}"#,
            Self::Records => r##"{"type":"array","items":{"$ref":"#/$defs/records"}}"##,
        }
    }
}

/// One kind of entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Kind {
    /// Its name.
    pub name: &'static str,
    /// What has happened, in a sentence.
    pub meaning: &'static str,
    /// Its fields.
    pub fields: Vec<(&'static str, Type)>,
}

macro_rules! kinds {
    ($($(#[doc = $doc:literal])+ $name:literal { $($field:ident: $kind:ident),* },)+) => {
        vec![$(Kind {
            name: $name,
            meaning: concat!($($doc),+).trim_ascii(),
            fields: vec![$((stringify!($field), Type::$kind)),*],
        }),+]
    };
}

/// Every kind of entry: what nodes observe, and what is seen from outside.
pub fn kinds() -> Vec<Kind> {
    let mut kinds = kinds! {
        /// A step of a scenario begins.
        "step" { text: Text },
        /// What has become of a record of a scenario.
        "fate" { text: Text },
        /// A promise is broken.
        "violation" { check: Text, object: Text, sentence: Text },
        /// A fault strikes. It is called FAULT.TURN, as in crash.2, where it can be left out.
        "fault-struck" { fault: Text, turn: Number, lasts_ms: MaybeNumber, text: Text },
        /// The chaos ends: everything is healed, or a part of the machines.
        "healed" { machines: Places },
        /// Everything was read back, and is now held against what was promised.
        "read-back" {},
        /// A machine starts its process; lives are counted from 1.
        "process-started" { life: Number },
        /// A process is gone: killed, stopped, or without power.
        "process-ended" { how: Text },
        /// A process stands still.
        "process-paused" {},
        /// It goes on.
        "process-resumed" {},
        /// A request or an answer is sent. An answer names the request's message.
        "message-sent" { message: Number, to: Place, api: Text, answers: MaybeNumber, is_error: Flag, is_idle: Flag, records: Records, text: Text },
        /// It has arrived.
        "message-received" { message: Number, from: Place, api: Text, is_answer: Flag },
        /// A node asks its disk for something; `place` is the offset or epoch that it is about.
        "disk-asked" { operation: Text, partition: MaybeText, place: MaybeNumber },
        /// The disk has done it, or says why not.
        "disk-answered" { operation: Text, partition: MaybeText, place: MaybeNumber, error: MaybeText },
        /// The metadata say something new about a partition. The node is the first that knows.
        "partition-changed" { partition: Text, leader: MaybePlace, leader_epoch: Number, partition_epoch: Number, isr: Places, elr: Places, replicas: Places },
        /// A client sends a record for the first time.
        "record-sent" { record: Text, partition: Text, is_idempotent: Flag },
        /// It is told that the record is written.
        "record-acknowledged" { record: Text, partition: Text, offset: MaybeNumber },
        /// It is told that the record is not written, and does not send it again.
        "record-refused" { record: Text, partition: Text },
        /// A client is given a record; its batch ends at `end`, and the log begins at `log_start` as far as clients know.
        "record-read" { record: Text, partition: Text, offset: Number, end: Number, log_start: Number },
        /// Once the run is over: a record that was acknowledged need not be there. It is lost as the contract allows, or removed.
        "record-excused" { record: Text, partition: Text, why: Text },
        /// A client begins a transaction, with one record to each of these partitions, called like the transaction.
        "transaction-begun" { transaction: Text, partitions: Texts },
        /// It is told what has become of it.
        "transaction-ended" { transaction: Text, outcome: Text },
        /// Once the run is over: what is in this partition need not be what clients were told, because it is compacted, or because
        /// transactions are lost as the contract allows.
        "partition-excused" { partition: Text },
    };
    kinds.extend(observed::kinds());
    kinds
}

/// A JSON Schema of the lines of a trace.
pub fn schema() -> String {
    let mut text = format!(
        r##"{{
"$schema": "https://json-schema.org/draft/2020-12/schema",
"title": "{FORMAT}, version {VERSION}: a line of a run of Klamm's simulator",
"oneOf": [{{"$ref":"#/$defs/heading"}},{{"$ref":"#/$defs/event"}}],
"$defs": {{
"place": {{"anyOf":[{{"type":"string","pattern":"^[nc][0-9]+$"}},{{"type":"integer"}}]}},
"records": {{"type":"object","required":["partition"],"properties":{{"partition":{{"type":"string"}},"from":{{"type":"integer"}},"to":{{"type":"integer"}}}}}},
"heading": {{"type":"object","required":["format","version","klamm","run","machines","clients"],"properties":{{"format":{{"const":"{FORMAT}"}},"version":{{"const":{VERSION}}}}}}},
"event": {{"type":"object","required":["ns","event"],"properties":{{"ns":{{"type":"integer","minimum":0}},"on":{{"type":"string","pattern":"^[nc][0-9]+$"}}}},"oneOf":[
"##
    );
    let all = kinds();
    for (number, Kind { name, meaning, fields }) in all.iter().enumerate() {
        let required: Vec<String> = fields.iter().map(|(field, _)| format!("\"{field}\"")).collect();
        let _ = write!(
            text,
            "{{\"description\":{},\"required\":[{}],\"properties\":{{\"event\":{{\"const\":\"{name}\"}}",
            quoted(meaning),
            required.join(",")
        );
        for (field, kind) in fields {
            let _ = write!(text, ",\"{field}\":{}", kind.schema());
        }
        text.push_str(if number + 1 == all.len() { "}}\n" } else { "}},\n" });
    }
    text.push_str("]}}}\n");
    text
}
