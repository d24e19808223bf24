//! Messages in a few words, and what they say about partitions.

use klamm_core::types::{TopicIdPartition, TopicPartition};
use klamm_wire::messages::{FetchRequest, FetchResponse, ProduceRequest, ProduceResponse, Request, Response};
use klamm_wire::{ApiKey, Records, Str, Uuid, frame};

use super::Touch;
use crate::network::Packet;
use crate::replicas::{Entry, Replicas};

/// So many partitions are named; the rest is counted.
const NAMED_MAX: usize = 3;

/// What a message says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Said {
    pub(crate) api: ApiKey,
    pub(crate) text: String,
    pub(crate) touches: Vec<Touch>,
    /// How many records it asks to append.
    pub(crate) records: u64,
    pub(crate) is_error: bool,
    pub(crate) is_idle: bool,
}

impl Said {
    fn new(api: ApiKey, text: String) -> Self {
        Self { api, text, touches: Vec::new(), records: 0, is_error: false, is_idle: false }
    }
}

/// What a packet says; `None` if it neither asks nor answers.
pub(crate) fn of(packet: &Packet, replicas: &Replicas) -> Option<Said> {
    match packet {
        Packet::Request(request) => Some(request_of(&request.body, replicas)),
        Packet::RequestFrame(bytes) => {
            frame::decode_request(bytes.clone()).ok().map(|(_, body)| request_of(&body, replicas))
        }
        Packet::Reply(reply) => reply.body.as_ref().map(|body| answer_of(body, replicas)),
        Packet::ReplyFrame(key, version, bytes) => frame::decode_response(bytes.clone(), *key, *version)
            .ok()
            .map(|(_, body)| answer_of(&body, replicas)),
        Packet::Open | Packet::Accepted | Packet::Closed => None,
    }
}

fn request_of(body: &Request, replicas: &Replicas) -> Said {
    match body {
        Request::Produce(request) => produce(request, replicas),
        Request::Fetch(request) => fetch(request, replicas),
        other => Said::new(other.api_key(), other.api_key().name().to_owned()),
    }
}

fn answer_of(body: &Response, replicas: &Replicas) -> Said {
    match body {
        Response::Produce(answer) => produced(answer, replicas),
        Response::Fetch(answer) => fetched(answer, replicas),
        other => Said::new(other.api_key(), format!("{} response", other.api_key().name())),
    }
}

/// A partition that is named by its topic's name, or by its id.
fn named(topic: &Str, topic_id: Uuid, partition: i32, replicas: &Replicas) -> TopicPartition {
    let known = replicas.identified(TopicIdPartition { topic_id, partition });
    match known.filter(|_| topic.is_empty()) {
        Some(place) => replicas.partitions()[place].name.clone(),
        None => TopicPartition { topic: topic.clone(), partition },
    }
}

/// First offset and end of what batches hold, as they count it.
fn range(records: Option<&Records>) -> Option<(i64, i64)> {
    let bytes = records?.to_bytes();
    let (mut rest, mut range) = (&bytes[..], None);
    while let Some((entry, length)) = Entry::parse(rest).filter(|(_, length)| *length <= rest.len()) {
        range = Some((range.map_or(entry.base, |(base, _)| base), entry.end));
        rest = &rest[length..];
    }
    range
}

fn listed(mut parts: Vec<String>) -> String {
    let more = parts.len().saturating_sub(NAMED_MAX);
    parts.truncate(NAMED_MAX);
    let text = parts.join(", ");
    if more > 0 { format!("{text} and {more} more") } else { text }
}

fn produce(request: &ProduceRequest, replicas: &Replicas) -> Said {
    let mut said = Said::new(ApiKey::Produce, String::new());
    let mut parts = Vec::new();
    for topic in &request.topic_data {
        for data in &topic.partition_data {
            let partition = named(&topic.name, topic.topic_id, data.index, replicas);
            let count = range(data.records.as_ref()).map_or(0, |(base, end)| end - base);
            said.records += u64::try_from(count).unwrap_or(0);
            parts.push(format!("{partition}: {count} record{}", if count == 1 { "" } else { "s" }));
            said.touches.push(Touch { partition, records: None });
        }
    }
    let acks = if request.acks < 0 { "all".to_owned() } else { request.acks.to_string() };
    said.text = format!("Produce {} (acks={acks})", listed(parts));
    said
}

fn produced(answer: &ProduceResponse, replicas: &Replicas) -> Said {
    let mut said = Said::new(ApiKey::Produce, String::new());
    let mut parts = Vec::new();
    for topic in &answer.responses {
        for data in &topic.partition_responses {
            let partition = named(&topic.name, topic.topic_id, data.index, replicas);
            let is_error = data.error_code.is_error();
            said.is_error |= is_error;
            parts.push(match is_error {
                true => format!("{partition}: {}", data.error_code.name()),
                false => format!("{partition} at offset {}", data.base_offset),
            });
            // How many there are, only the request knows; one is enough to follow a record by its batch.
            let records = (!is_error && data.base_offset >= 0).then(|| {
                let log = replicas.end_of_batch(&partition, data.base_offset);
                (data.base_offset, log.unwrap_or(data.base_offset + 1))
            });
            said.touches.push(Touch { partition, records });
        }
    }
    let word = if said.is_error { "Rejected" } else { "Acknowledged" };
    said.text = format!("{word} {}", listed(parts));
    said
}

fn fetch(request: &FetchRequest, replicas: &Replicas) -> Said {
    let mut said = Said::new(ApiKey::Fetch, String::new());
    let mut parts = Vec::new();
    for topic in &request.topics {
        for asked in &topic.partitions {
            let partition = named(&topic.topic, topic.topic_id, asked.partition, replicas);
            parts.push(format!("{partition} from {}", asked.fetch_offset));
            said.touches.push(Touch { partition, records: None });
        }
    }
    said.is_idle = parts.is_empty();
    said.text =
        if parts.is_empty() { "Incremental Fetch".to_owned() } else { format!("Fetch {}", listed(parts)) };
    said
}

fn fetched(answer: &FetchResponse, replicas: &Replicas) -> Said {
    let mut said = Said::new(ApiKey::Fetch, String::new());
    let (mut parts, mut has_records) = (Vec::new(), false);
    for topic in &answer.responses {
        for data in &topic.partitions {
            let partition = named(&topic.topic, topic.topic_id, data.partition_index, replicas);
            let records = range(data.records.as_ref());
            said.is_error |= data.error_code.is_error();
            has_records |= records.is_some();
            parts.push(match records {
                _ if data.error_code.is_error() => format!("{partition}: {}", data.error_code.name()),
                Some((base, end)) => {
                    format!("{partition} [{base}, {end}), high watermark {}", data.high_watermark)
                }
                None if data.diverging_epoch.end_offset >= 0 => {
                    format!("{partition} diverges at offset {}", data.diverging_epoch.end_offset)
                }
                None => format!("{partition}: high watermark {}", data.high_watermark),
            });
            said.touches.push(Touch { partition, records });
        }
    }
    if answer.error_code.is_error() {
        said.is_error = true;
        parts.push(answer.error_code.name().to_owned());
    }
    said.is_idle = !has_records && !said.is_error;
    said.text = if parts.is_empty() {
        "Empty Fetch response".to_owned()
    } else {
        format!("Fetched {}", listed(parts))
    };
    said
}
