//! Records, configurations and replies for tests.

use klamm_connect_api::{Config, Data, Payload, Record, Reply, SinkRecord, Value};
use klamm_service::CallError;
use klamm_service::http::{HeaderMap, StatusCode};

use crate::calls::HttpReply;

pub(crate) fn config(pairs: &[(&str, &str)]) -> Config {
    pairs.iter().map(|&(key, value)| (key.into(), value.into())).collect()
}

pub(crate) fn record(offset: i64, key: Value, value: Value) -> SinkRecord {
    SinkRecord::new(
        Record::new("T".into(), Data::schemaless(key), Data::schemaless(value)),
        "T".into(),
        0,
        offset,
    )
}

pub(crate) fn http(status: u16, body: &str) -> Result<Reply, CallError> {
    let status = StatusCode::from_u16(status).unwrap();
    Ok(Reply::new(HttpReply {
        client: Payload::new(()),
        status,
        headers: HeaderMap::new(),
        body: body.to_owned().into(),
    }))
}
