//! Records as JSON, for scripts.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use klamm_client::consumer::ConsumerRecord;
use klamm_wire::Str;
use serde_json::{Value, json};

/// Everything about a record. Bytes that are not text become an object with their base64 form.
pub fn record_as_json(record: &ConsumerRecord) -> Value {
    let header = |(name, value): &(Str, Option<Bytes>)| json!({"name": &**name, "value": bytes_as_json(value.as_ref())});
    json!({
        "topic": &*record.partition.topic,
        "partition": record.partition.partition,
        "offset": record.offset,
        "timestamp": record.timestamp_ms,
        "timestamp_type": if record.is_log_append_time { "LogAppendTime" } else { "CreateTime" },
        "key": bytes_as_json(record.key.as_ref()),
        "value": bytes_as_json(record.value.as_ref()),
        "headers": record.headers.iter().map(header).collect::<Value>(),
    })
}

/// Text as text, null as null, anything else as `{"base64": ...}`.
pub fn bytes_as_json(bytes: Option<&Bytes>) -> Value {
    match bytes.map(|bytes| (std::str::from_utf8(bytes), bytes)) {
        None => Value::Null,
        Some((Ok(text), _)) => json!(text),
        Some((Err(_), bytes)) => json!({"base64": STANDARD.encode(bytes)}),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: bytes that are no text survive JSON.
    #[test]
    fn bytes_become_base64() {
        assert_eq!(bytes_as_json(Some(&Bytes::from_static(&[0xff]))), json!({"base64": "/w=="}));
        assert_eq!(bytes_as_json(Some(&Bytes::from_static(b"text"))), json!("text"));
        assert_eq!(bytes_as_json(None), Value::Null);
    }
}
