//! A batch of records in version 2. If one of them cannot be converted, none is written.

use klamm_schema::json::coerced;
use klamm_service::Cx;
use klamm_service::http::StatusCode;
use klamm_wire::Str;
use serde::Deserialize;
use serde_json::value::RawValue;

use super::{
    Batch, Bounded, Headers, Outcome, Prepared, RECORDS_MAX, Results, convert_headers, no_records, parse,
};
use crate::error::{Code, Error, Step};
use crate::formats::{Encoder, Format, write_json};
use crate::proxy::Proxy;
use crate::request::{Request, Response, V2};
use crate::schemas::{Spec, User};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Body<'a> {
    #[serde(borrow)]
    records: Bounded<Record<'a>, RECORDS_MAX>,
    key_schema: Option<Str>,
    #[serde(default, deserialize_with = "coerced")]
    key_schema_id: Option<i32>,
    value_schema: Option<Str>,
    #[serde(default, deserialize_with = "coerced")]
    value_schema_id: Option<i32>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Record<'a> {
    #[serde(borrow)]
    key: Option<&'a RawValue>,
    #[serde(borrow)]
    value: Option<&'a RawValue>,
    #[serde(default, deserialize_with = "coerced")]
    partition: Option<i32>,
    headers: Headers,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct SchemaIds {
    key: Option<i32>,
    value: Option<i32>,
}

impl Proxy {
    pub(super) fn send_v2(&mut self, cx: &mut Cx<'_, ()>, request: &mut Request, body: &[u8]) -> Step<Batch> {
        let (format, topic) = (embedded_format(request)?, request.topic()?);
        let partition =
            request.optional("partition_id").map(|_| request.number("partition_id", Code::NO_PARTITION));
        let partition = partition.transpose()?;
        let body: Body<'_> = parse(body)?;
        let Bounded(records) = body.records;
        if records.is_empty() {
            return Err(no_records().into());
        }
        let key = spec(
            format,
            true,
            body.key_schema,
            body.key_schema_id,
            records.iter().any(|it| it.key.is_some()),
        )?;
        let has_values = records.iter().any(|it| it.value.is_some());
        let value = spec(format, false, body.value_schema, body.value_schema_id, has_values)?;
        let (key, _) = self.schemas.encoder(cx, &User::of(request), topic, &key)?;
        let (value, _) = self.schemas.encoder(cx, &User::of(request), topic, &value)?;
        let mut prepared = Vec::with_capacity(records.len());
        for (index, record) in records.into_iter().enumerate() {
            let located =
                |error: Error| error.code.because(format_args!("record {index}: {}", error.message));
            prepared.push(Ok(
                prepare(record, partition, &key, &value, request.config.is_verbatim).map_err(located)?
            ));
        }
        self.send(cx, request, &prepared)?;
        Ok(Batch::V2(SchemaIds { key: key.writer().map(|it| it.id), value: value.writer().map(|it| it.id) }))
    }
}

/// If every record has failed, the status is that of the first failure, for clients that read only the status.
pub(super) fn respond(results: &Results, ids: &SchemaIds) -> Response {
    let mut out = Vec::with_capacity(results.slots.len() * 72 + 64);
    out.extend_from_slice(br#"{"offsets":["#);
    for outcome in results.slots.iter().flatten() {
        write_outcome(outcome, &mut out);
        out.push(b',');
    }
    out.pop();
    out.extend_from_slice(br#"],"key_schema_id":"#);
    write_json(&ids.key, &mut out);
    out.extend_from_slice(br#","value_schema_id":"#);
    write_json(&ids.value, &mut out);
    let mut status = StatusCode::OK;
    if let Some(Some(Err(error))) = results.slots.front()
        && results.slots.iter().flatten().all(Result::is_err)
    {
        status = error.code.status();
        out.extend_from_slice(format!(r#","error_code":{},"message":"#, error.code.0).as_bytes());
        write_json(&error.message, &mut out);
    }
    out.push(b'}');
    Response::new(status, V2, out)
}

fn write_outcome(outcome: &Outcome, out: &mut Vec<u8>) {
    match outcome {
        Ok(written) => {
            out.extend_from_slice(br#"{"partition":"#);
            write_json(&written.partition, out);
            out.extend_from_slice(br#","offset":"#);
            write_json(&written.offset, out);
            out.extend_from_slice(br#","error_code":null,"error":null}"#);
        }
        Err(error) => {
            out.extend_from_slice(br#"{"partition":null,"offset":null,"error_code":"#);
            // Version 2 distinguishes only errors that are retriable from the others.
            out.push(if error.code == Code::RETRIABLE { b'2' } else { b'1' });
            out.extend_from_slice(br#","error":"#);
            write_json(&error.message, out);
            out.push(b'}');
        }
    }
}

fn embedded_format(request: &Request) -> Result<Format, Error> {
    let content_type = request.content_type().unwrap_or_default();
    let format = Format::of_media_type(&content_type).or((content_type == V2).then_some(Format::Binary));
    let why = "set Content-Type to application/vnd.kafka.FORMAT.v2+json, with the format binary, json, avro, jsonschema or protobuf";
    format.ok_or_else(|| Code::MEDIA_TYPE.because(why))
}

/// A schema id has precedence over a schema.
fn spec(
    format: Format,
    is_key: bool,
    schema: Option<Str>,
    id: Option<i32>,
    is_used: bool,
) -> Result<Spec, Error> {
    let plain = Spec { is_key, format: Some(format), ..Spec::default() };
    match (schema, id) {
        _ if format.language().is_none() => Ok(plain),
        (_, Some(id)) => Ok(Spec { id: Some(id), ..plain }),
        (Some(schema), None) => Ok(Spec { schema: Some(schema), ..plain }),
        (None, None) if !is_used => Ok(Spec { format: Some(Format::Binary), ..plain }),
        (None, None) if is_key => {
            Err(Code::NO_KEY_SCHEMA.because("records with keys need key_schema or key_schema_id"))
        }
        (None, None) => {
            Err(Code::NO_VALUE_SCHEMA.because("records with values need value_schema or value_schema_id"))
        }
    }
}

fn prepare<'a>(
    record: Record<'a>,
    partition: Option<i32>,
    key: &Encoder,
    value: &Encoder,
    is_verbatim: bool,
) -> Result<Prepared<'a>, Error> {
    Ok(Prepared {
        partition: partition.or(record.partition),
        timestamp_ms: None,
        key: record.key.map(|data| key.encode(data, is_verbatim)).transpose()?,
        value: record.value.map(|data| value.encode(data, is_verbatim)).transpose()?,
        headers: convert_headers(record.headers)?,
    })
}
