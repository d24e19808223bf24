//! Records in version 3, and `records:batch`. Each record has its own formats, and fails by itself.

use std::borrow::Cow;
use std::collections::BTreeSet;

use klamm_schema::json::coerced;
use klamm_service::Cx;
use klamm_wire::Str;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::{Batch, Bounded, Headers, Outcome, Prepared, RECORDS_MAX, convert_headers, no_records, parse};
use crate::error::{Code, Error, Step, Stop};
use crate::formats::{Encoder, Format, write_json};
use crate::proxy::Proxy;
use crate::request::{JSON, Request, Response};
use crate::schemas::{Schemas, Spec, User};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Entries<'a> {
    #[serde(borrow)]
    entries: Bounded<&'a RawValue, RECORDS_MAX>,
}

#[derive(Deserialize)]
struct EntryId {
    #[serde(deserialize_with = "coerced")]
    id: Str,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Record<'a> {
    /// Only an entry of a batch has it.
    id: Option<serde::de::IgnoredAny>,
    #[serde(default, deserialize_with = "coerced")]
    partition_id: Option<i32>,
    headers: Headers,
    #[serde(borrow)]
    key: Option<Data<'a>>,
    #[serde(borrow)]
    value: Option<Data<'a>>,
    #[serde(borrow)]
    timestamp: Option<&'a RawValue>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Data<'a> {
    #[serde(rename = "type")]
    format: Option<Format>,
    #[serde(default, deserialize_with = "coerced")]
    subject: Option<Str>,
    subject_name_strategy: Option<Str>,
    #[serde(default, deserialize_with = "coerced")]
    schema_id: Option<i32>,
    #[serde(default, deserialize_with = "coerced")]
    schema_version: Option<i32>,
    schema: Option<Str>,
    #[serde(borrow)]
    data: Option<&'a RawValue>,
}

/// What the result of a record says about its key and its value.
#[derive(Clone, Debug, Default, Serialize)]
pub(crate) struct Echo {
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<DataEcho>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<DataEcho>,
}

#[derive(Clone, Debug, Serialize)]
struct DataEcho {
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    format: Option<Format>,
    #[serde(skip_serializing_if = "Option::is_none")]
    subject: Option<Str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    schema_id: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    schema_version: Option<i32>,
    size: usize,
}

#[derive(Serialize)]
struct Report<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error_code: Option<u16>,
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<&'a str>,
    #[serde(flatten)]
    success: Option<Success<'a>>,
}

#[derive(Serialize)]
struct Success<'a> {
    cluster_id: &'a str,
    topic_name: &'a str,
    partition_id: i32,
    offset: i64,
    timestamp: Option<String>,
    #[serde(flatten)]
    echo: &'a Echo,
}

type Encoded<'a> = (Option<Cow<'a, [u8]>>, Option<DataEcho>);

/// Converts consecutive records, which usually have the same schemas.
pub(super) struct Converter {
    user: User,
    topic: Str,
    is_verbatim: bool,
    is_batch: bool,
    /// For the value and for the key.
    last: [Option<(Spec, Encoder, Option<Str>)>; 2],
}

impl Converter {
    pub(super) fn new(request: &Request) -> Result<Self, Error> {
        Ok(Self {
            user: User::of(request),
            topic: request.topic()?.clone(),
            is_verbatim: request.config.is_verbatim,
            is_batch: false,
            last: [None, None],
        })
    }

    /// `None` while a schema is pending.
    pub(super) fn convert<'a>(
        &mut self,
        cx: &mut Cx<'_, ()>,
        schemas: &mut Schemas,
        json: &'a [u8],
    ) -> Option<(Result<Prepared<'a>, Error>, Echo)> {
        match self.record(cx, schemas, json) {
            Ok((record, echo)) => Some((Ok(record), echo)),
            Err(Stop::Failed(error)) => Some((Err(error), Echo::default())),
            Err(Stop::Pending | Stop::Call(_)) => None,
        }
    }

    fn record<'a>(
        &mut self,
        cx: &mut Cx<'_, ()>,
        schemas: &mut Schemas,
        json: &'a [u8],
    ) -> Step<(Prepared<'a>, Echo)> {
        let record: Record<'a> = parse(json).map_err(|error| Error { code: Code::BAD_REQUEST, ..error })?;
        if record.id.is_some() && !self.is_batch {
            return Err(Code::BAD_REQUEST.because("invalid request: unknown field `id`").into());
        }

        let timestamp_ms = record.timestamp.map(parse_timestamp).transpose()?;
        let headers = convert_headers(record.headers)?;
        let (key, key_echo) = self.data(cx, schemas, true, record.key)?;
        let (value, value_echo) = self.data(cx, schemas, false, record.value)?;
        let prepared = Prepared { partition: record.partition_id, timestamp_ms, key, value, headers };
        Ok((prepared, Echo { key: key_echo, value: value_echo }))
    }

    fn data<'a>(
        &mut self,
        cx: &mut Cx<'_, ()>,
        schemas: &mut Schemas,
        is_key: bool,
        data: Option<Data<'a>>,
    ) -> Step<Encoded<'a>> {
        let Some(data) = data else { return Ok((None, None)) };
        let Some(json) = data.data else {
            let echo = DataEcho {
                format: data.format,
                subject: None,
                schema_id: None,
                schema_version: None,
                size: 0,
            };
            return Ok((None, Some(echo)));
        };
        let spec = Spec {
            is_key,
            format: data.format,
            subject: data.subject,
            strategy: data.subject_name_strategy,
            id: data.schema_id,
            version: data.schema_version,
            schema: data.schema,
        };
        let (_, encoder, subject) = match &mut self.last[usize::from(is_key)] {
            Some(last) if last.0 == spec => last,
            last => {
                let (encoder, subject) = schemas.encoder(cx, &self.user, &self.topic, &spec)?;
                last.insert((spec, encoder, subject))
            }
        };
        let side = if is_key { "key" } else { "value" };
        let bytes = encoder
            .encode(json, self.is_verbatim)
            .map_err(|error| error.code.because(format_args!("{side}: {}", error.message)))?;
        let echo = DataEcho {
            format: Some(encoder.format()),
            subject: subject.clone(),
            schema_id: encoder.writer().map(|writer| writer.id),
            schema_version: encoder.writer().and_then(|writer| writer.version),
            size: bytes.len(),
        };
        Ok((Some(bytes), Some(echo)))
    }
}

impl Proxy {
    pub(super) fn send_v3_batch(
        &mut self,
        cx: &mut Cx<'_, ()>,
        request: &mut Request,
        body: &[u8],
    ) -> Step<Batch> {
        request.check_is_json()?;
        let mut converter = Converter { is_batch: true, ..Converter::new(request)? };
        let Entries { entries: Bounded(entries) } = parse(body)?;
        let ids = entry_ids(&entries)?;
        let converted =
            entries.iter().map(|entry| converter.convert(cx, &mut self.schemas, entry.get().as_bytes()));
        let converted = converted.collect::<Option<Vec<_>>>().ok_or(Stop::Pending)?;
        let (records, echoes): (Vec<_>, Vec<_>) = converted.into_iter().unzip();
        self.send(cx, request, &records)?;
        request.held_bytes += ids.iter().map(|id| id.len()).sum::<usize>();
        Ok(Batch::V3(ids.into_iter().zip(echoes).collect()))
    }
}

pub(super) fn respond(request: &Request, entries: &[(Str, Echo)]) -> Response {
    let mut out = Vec::new();
    for (start, is_ok) in [(r#"{"successes":["#, true), (r#"],"failures":["#, false)] {
        out.extend_from_slice(start.as_bytes());
        let all = request.results.slots.iter().flatten().zip(entries);
        for (outcome, (id, echo)) in all.filter(|(outcome, _)| outcome.is_ok() == is_ok) {
            write_report(request, Some(id), outcome, echo, &mut out);
            out.push(b',');
        }
        out.pop_if(|last| *last == b',');
    }
    out.extend_from_slice(b"]}");
    Response::new(request.endpoint.status(), JSON, out)
}

/// Appends the result of a record. `id` is that of an entry in a batch.
pub(super) fn write_report(
    request: &Request,
    id: Option<&str>,
    outcome: &Outcome,
    echo: &Echo,
    out: &mut Vec<u8>,
) {
    let success = outcome.as_ref().ok().map(|written| Success {
        cluster_id: &request.cluster_id,
        topic_name: request.parameter("topic_name"),
        partition_id: written.partition,
        offset: written.offset,
        timestamp: jiff::Timestamp::from_millisecond(written.timestamp_ms).ok().map(|time| time.to_string()),
        echo,
    });
    let error = outcome.as_ref().err();
    let error_code = error.map(|error| error.code.0).or(id.is_none().then_some(200));
    write_json(&Report { id, error_code, message: error.map(|error| &*error.message), success }, out);
}

/// Milliseconds since the epoch, from an RFC 3339 string or from a number.
pub(crate) fn parse_timestamp(json: &RawValue) -> Result<i64, Error> {
    let time = match serde_json::from_str::<String>(json.get()) {
        Ok(text) => text.parse().ok(),
        Err(_) => json.get().parse().ok().and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok()),
    };
    let why = "a timestamp is a time since 1970 such as \"2026-01-31T12:00:00Z\", or its milliseconds";
    time.map(jiff::Timestamp::as_millisecond)
        .filter(|ms| *ms >= 0)
        .ok_or_else(|| Code::BAD_REQUEST.because(why))
}

fn entry_ids(entries: &[&RawValue]) -> Result<Vec<Str>, Error> {
    let (mut ids, mut seen) = (Vec::with_capacity(entries.len()), BTreeSet::new());
    for entry in entries {
        let EntryId { id } = parse(entry.get().as_bytes())?;
        if !seen.insert(id.clone()) {
            return Err(Code::INVALID.because(format_args!("two entries have the id '{id}'")));
        }
        ids.push(id);
    }
    if ids.is_empty() { Err(no_records()) } else { Ok(ids) }
}
