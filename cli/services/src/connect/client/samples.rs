//! The sample records of a dry run.

use std::io::{BufRead as _, BufReader, Read as _};
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use klamm_cli_common::connection::{AdminSession, ClusterOptions};
use klamm_cli_common::consuming::{Source, Until, consume, ends};
use klamm_cli_common::exit::{Exit, Failure};
use klamm_cli_common::groups::select_partitions;
use klamm_client::consumer::{ConsumerConfig, ConsumerRecord, OffsetReset, StartAt};
use klamm_connect_transforms::Encoded;
use klamm_wire::Str;
use serde_json::Value;

use super::file;

/// The size of one line.
const LINE_BYTES: u64 = 64 << 20;

/// A record as Kafka has it.
#[derive(Debug)]
pub(super) struct Sample {
    pub(super) topic: Str,
    pub(super) partition: Option<i32>,
    pub(super) offset: i64,
    pub(super) timestamp: Option<i64>,
    pub(super) bytes: Encoded,
}

/// A file with one sample on each line that is not blank.
pub(super) struct Lines<'a> {
    pub(super) file: &'a Path,
    /// Whether a line is a whole record, and not only its value.
    pub(super) has_records: bool,
    /// For a line that does not have its own.
    pub(super) topic: Str,
    pub(super) timestamp: i64,
}

impl Lines<'_> {
    /// Passes at most `count` samples to `take`.
    pub(super) fn read(&self, count: u64, mut take: impl FnMut(Sample)) -> Result<(), Failure> {
        let (mut reader, mut offset) = (BufReader::new(file::open(self.file)?), 0);
        for number in 1_u64.. {
            let failure = |why: String| {
                Failure::new(
                    Exit::Usage,
                    format!("cannot use line {number} of {}", file::shown(self.file)),
                    why,
                )
            };
            let mut line = Vec::new();
            if offset >= count
                || (&mut reader)
                    .take(LINE_BYTES)
                    .read_until(b'\n', &mut line)
                    .map_err(|error| failure(error.to_string()))?
                    == 0
            {
                break;
            }
            if line.len() as u64 == LINE_BYTES {
                return Err(failure(format!("it has more than {LINE_BYTES} bytes")));
            }
            let text = str::from_utf8(&line).map_err(|_| failure("it is not UTF-8".into()))?;
            let text = text.trim_start_matches('\u{feff}').trim_end_matches(['\r', '\n']);
            if !text.trim_ascii().is_empty() {
                take(self.sample(text, offset as i64).map_err(failure)?);
                offset += 1;
            }
        }
        Ok(())
    }

    fn sample(&self, line: &str, offset: i64) -> Result<Sample, String> {
        let (topic, timestamp) = (self.topic.clone(), Some(self.timestamp));
        let plain = Sample { topic, partition: Some(0), offset, timestamp, bytes: Encoded::default() };
        if !self.has_records {
            return Ok(Sample {
                bytes: Encoded { value: Some(line.to_owned().into()), ..Encoded::default() },
                ..plain
            });
        }
        let mut json: Value =
            serde_json::from_str(line).map_err(|error| format!("it is not valid JSON: {error}"))?;
        if json.get("value").is_none() {
            return Err("a record must be an object with the field value".into());
        }
        let header = |header: &Value| {
            Ok((
                header["name"].as_str().ok_or("a header needs the field name")?.into(),
                bytes(header["value"].clone())?,
            ))
        };
        let headers =
            super::connectors::items(&json["headers"]).iter().map(header).collect::<Result<_, String>>()?;
        Ok(Sample {
            topic: json["topic"].as_str().map_or(plain.topic, Str::from),
            partition: json.get("partition").map_or(plain.partition, |it| it.as_i64()?.try_into().ok()),
            offset: json["offset"].as_i64().unwrap_or(offset),
            timestamp: json.get("timestamp").map_or(plain.timestamp, Value::as_i64),
            bytes: Encoded { key: bytes(json["key"].take())?, value: bytes(json["value"].take())?, headers },
        })
    }
}

/// Text, `{"base64": TEXT}`, or any other JSON value as its text.
fn bytes(value: Value) -> Result<Option<Bytes>, String> {
    let base64 = value
        .as_object()
        .filter(|object| object.len() == 1)
        .and_then(|object| object.get("base64")?.as_str());
    if let Some(text) = base64 {
        return STANDARD
            .decode(text)
            .map(|bytes| Some(bytes.into()))
            .map_err(|_| "a field base64 is not Base64".into());
    }
    Ok(match value {
        Value::Null => None,
        Value::String(text) => Some(text.into()),
        other => Some(other.to_string().into()),
    })
}

/// Passes the first `count` records of some topics to `take`, without a consumer group.
pub(super) fn from_topics(
    cluster: &ClusterOptions,
    topics: &[String],
    count: u64,
    mut take: impl FnMut(Sample),
) -> Result<(), Failure> {
    let mut admin = AdminSession::open(cluster)?;
    let partitions = select_partitions(&mut admin, topics)?;
    let config = ConsumerConfig {
        cluster: cluster.config("klamm-connect-dry-run")?,
        auto_offset_reset: OffsetReset::Earliest,
        ..ConsumerConfig::default()
    };
    let ends = Some(ends(&admin.runtime, &config, &partitions, cluster)?);
    let until = Until { count: Some(count), ends, reach: Some(cluster.clone()), ..Until::default() };
    let source =
        Source::Partitions(partitions.into_iter().map(|partition| (partition, StartAt::Earliest)).collect());
    let consumed = consume(&admin.runtime, config, source, &until, |record| {
        let ConsumerRecord { partition, offset, timestamp_ms, key, value, headers, .. } = record.clone();
        let (timestamp, bytes) = (Some(timestamp_ms).filter(|it| *it >= 0), Encoded { key, value, headers });
        take(Sample {
            topic: partition.topic,
            partition: Some(partition.partition),
            offset,
            timestamp,
            bytes,
        });
        Ok(())
    })?;
    if consumed.interrupted {
        Err(Failure::new(Exit::Interrupted, "the dry run is incomplete", "it was interrupted"))
    } else {
        Ok(())
    }
}
