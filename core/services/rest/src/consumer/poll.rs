//! Long polls, and records as JSON.
//!
//! Records that are not in a response go back to the consumer at once, so a commit never covers them.

use klamm_client::ErrorClass;
use klamm_client::consumer::{ConsumerCommand, ConsumerRecord, GroupProtocol};
use klamm_schema::framing::{KEY_HEADER, VALUE_HEADER};
use klamm_service::http::StatusCode;
use klamm_service::http::header::ACCEPT;
use klamm_service::{ClientId, Cx, ExchangeId, Timestamp};
use serde_json::value::RawValue;

use super::instance::{Instance, State, Subscription};
use crate::config::Config;
use crate::error::{Code, Error, Step, Stop};
use crate::formats::{Format, write_base64, write_json};
use crate::proxy::{Part, Proxy};
use crate::request::{Request, Response};
use crate::schemas::{Schemas, User};

/// How often a first poll checks whether the consumer has reached the end of its partitions.
const START_CHECK_MS: u32 = 50;

#[derive(Clone, Copy, Debug)]
pub(super) struct Poll {
    pub(super) request: ExchangeId,
    bytes_max: usize,
    deadline: Timestamp,
    /// The deadline while the consumer joins its group and fetches for the first time.
    start_deadline: Timestamp,
    /// The consumer must be polled, also after the deadline.
    is_due: bool,
}

impl Proxy {
    pub(super) fn begin_poll(
        &mut self,
        cx: &mut Cx<'_, ()>,
        request: &Request,
        id: ClientId,
    ) -> Step<Response> {
        let (config, instance) = (&request.config, self.instance(id));
        check_accept(request, instance.format)?;
        let timeout_ms = number(request, "timeout")?.unwrap_or(instance.poll_timeout_ms.into());
        if timeout_ms > config.instance_timeout_ms.into() {
            let limit = config.instance_timeout_ms;
            return Err(Code::BAD_REQUEST
                .because(format_args!("timeout exceeds consumer.instance.timeout.ms, {limit}"))
                .into());
        }
        let bytes_max = number(request, "max_bytes")?.and_then(|bytes| usize::try_from(bytes).ok());
        if instance.subscription == Subscription::None {
            return Ok(respond(instance.format, b"[]".into()));
        }
        let poll = Poll {
            request: request.id,
            bytes_max: bytes_max.unwrap_or(usize::MAX).min(config.poll_bytes_max),
            deadline: cx.now.monotonic.after_ms(timeout_ms),
            start_deadline: cx.now.monotonic.after_ms(config.join_timeout_ms.into()),
            is_due: true,
        };
        // The client of an earlier poll has probably given up.
        if let (Some(earlier), format) = (instance.poll, instance.format) {
            self.finish(cx, earlier.request, Ok(respond(format, b"[]".into())));
        }
        self.instance(id).poll = Some(poll);
        Err(Stop::Pending)
    }

    /// Polls the consumer for a waiting request, or responds without records.
    pub(super) fn continue_poll(&mut self, cx: &mut Cx<'_, ()>, id: ClientId) {
        let Some(instance) = self.consumers.instances.get_mut(&id).filter(|it| it.state == State::Active)
        else {
            return;
        };
        let Some(poll) = instance.poll else { return };
        let (now, format) = (cx.now.monotonic, instance.format);
        if let Some(error) = instance.error.take() {
            return self.finish(cx, poll.request, Err(error));
        }
        if self.is_draining {
            return self.finish(cx, poll.request, Ok(respond(format, b"[]".into())));
        }
        if instance.is_polling || self.schemas.is_awaited_by(Part::Instance(id)) {
            return;
        }
        let timeout_ms = if poll.is_due || now < poll.deadline {
            poll.deadline.since(now).as_micros().div_ceil(1_000) as u32
        } else if let Some(error) = instance.topic_error() {
            return self.finish(cx, poll.request, Err(error));
        } else if instance.is_starting && now < poll.start_deadline && !instance.is_at_end(&self.config) {
            START_CHECK_MS
        } else {
            instance.is_starting = false;
            return self.finish(cx, poll.request, Ok(respond(format, b"[]".into())));
        };
        (instance.poll, instance.is_polling) = (Some(Poll { is_due: false, ..poll }), true);
        instance.consumer.command(
            cx,
            ConsumerCommand::Poll { max_records: self.config.poll_records_max, timeout_ms }.into(),
        );
        self.dirty.insert(Part::Instance(id));
    }

    pub(super) fn on_polled(&mut self, cx: &mut Cx<'_, ()>, id: ClientId, mut records: Vec<ConsumerRecord>) {
        let instance = self.consumers.instances.get_mut(&id).expect("it has just had an outcome");
        instance.is_polling = false;
        // A pattern can match the topic of the owners.
        records.retain(|record| self.config.owners_topic.as_ref() != Some(&record.partition.topic));
        if records.is_empty() {
            return;
        }
        let mut page = Page {
            format: instance.format,
            user: User {
                part: Part::Instance(id),
                actor: instance.actor.clone(),
                may_write: None,
                arrived: cx.now.monotonic,
            },
            schemas: &mut self.schemas,
            out: vec![b'['],
        };
        let filled = instance.poll.map_or(Ok(0), |poll| page.fill(cx, &records, poll.bytes_max));
        let rest = records.split_off(*filled.as_ref().unwrap_or(&0));
        if !self.config.has_flaw(crate::Flaw::RestOfPageDropped) {
            instance.consumer.with(cx, |consumer, now, _| consumer.put_back(now, rest));
        }
        let Some(poll) = &mut instance.poll else { return };
        let (request, response) = (poll.request, respond(page.format, page.out));
        match filled {
            Ok(count) => {
                instance.is_starting = false;
                self.consumers.records_returned += count as u64;
                self.finish(cx, request, Ok(response));
            }
            Err(Stop::Failed(error)) => self.finish(cx, request, Err(error)),
            Err(_) => poll.is_due = true,
        }
    }
}

impl Instance {
    /// Whether the consumer has its partitions, and knows that they have no more records.
    fn is_at_end(&self, config: &Config) -> bool {
        let consumer = self.consumer.machine();
        // In the consumer protocol, the partitions may follow in a later heartbeat.
        let may_get_more = config.consumer_options.group_protocol != GroupProtocol::Classic
            && consumer.assignment().next().is_none();
        let has_joined = self.subscription == Subscription::Manual
            || (consumer.group_metadata().is_some() && !may_get_more);
        has_joined && consumer.metrics().partitions.values().all(|partition| partition.lag == Some(0))
    }

    /// The consumer only waits for a topic that it may not describe.
    fn topic_error(&self) -> Option<Error> {
        let consumer = self.consumer.machine();
        if let Some(error) = consumer.pattern_error() {
            return Some(Code::INVALID.because(error));
        }
        let subscribed =
            if let Subscription::Topics(topics) = &self.subscription { Some(topics) } else { None };
        let mut topics =
            subscribed.into_iter().flatten().chain(consumer.assignment().map(|name| &name.topic));
        topics.find_map(|name| {
            let code = consumer.metadata().topics.get(name)?.error;
            (ErrorClass::of(code) == ErrorClass::Fatal)
                .then(|| Error::kafka(format_args!("topic {name}"), code))
        })
    }
}

/// The body of a poll's response.
struct Page<'a> {
    format: Format,
    user: User,
    schemas: &'a mut Schemas,
    out: Vec<u8>,
}

impl Page<'_> {
    /// Returns the number of records that it has taken, which is at least one.
    fn fill(&mut self, cx: &mut Cx<'_, ()>, records: &[ConsumerRecord], bytes_max: usize) -> Step<usize> {
        let mut count = 0;
        for record in records {
            let length = self.out.len();
            let written = self.write_record(cx, record);
            if count == 0 {
                written?;
            } else if written.is_err() || self.out.len() > bytes_max {
                self.out.truncate(length);
                break;
            }
            count += 1;
        }
        self.out.pop();
        self.out.push(b']');
        Ok(count)
    }

    /// A key or value that cannot be converted is `null`, with its bytes and the reason in further fields.
    fn write_record(&mut self, cx: &mut Cx<'_, ()>, record: &ConsumerRecord) -> Step<()> {
        self.write(r#"{"topic":"#);
        write_json(&record.partition.topic, &mut self.out);
        let mut failure = None;
        for (field, bytes, header) in
            [("key", &record.key, KEY_HEADER), ("value", &record.value, VALUE_HEADER)]
        {
            [",\"", field, "\":"].iter().for_each(|text| self.write(text));
            let header =
                record.headers.iter().rfind(|(name, _)| **name == *header).and_then(|(_, it)| it.as_deref());
            let length = self.out.len();
            match self.write_data(cx, bytes.as_deref(), header) {
                Err(Stop::Failed(error)) if matches!(error.code, Code::CONVERSION | Code::INVALID_SCHEMA) => {
                    self.out.truncate(length);
                    self.write(&format!("null,\"{field}_base64\":"));
                    write_base64(bytes.as_deref(), &mut self.out);
                    failure = Some(format!("{field}: {}", error.message));
                }
                written => written?,
            }
        }
        self.write(r#","partition":"#);
        write_json(&record.partition.partition, &mut self.out);
        self.write(r#","offset":"#);
        write_json(&record.offset, &mut self.out);
        self.write_headers(record);
        if let Some(message) = failure {
            self.write(&format!(r#","error_code":{},"error":"#, Code::CONVERSION.0));
            write_json(&message, &mut self.out);
        }
        self.write("},");
        Ok(())
    }

    fn write_data(&mut self, cx: &mut Cx<'_, ()>, bytes: Option<&[u8]>, header: Option<&[u8]>) -> Step<()> {
        match (self.format, bytes) {
            (Format::Binary | Format::String, _) | (_, None) => write_base64(bytes, &mut self.out),
            (Format::Json, Some(bytes)) => {
                let json: &RawValue = serde_json::from_slice(bytes)
                    .map_err(|error| Code::CONVERSION.because(format_args!("invalid JSON: {error}")))?;
                self.write(json.get());
            }
            (_, Some(bytes)) => self.schemas.decode(cx, &self.user, (bytes, header), &mut self.out)?,
        }
        Ok(())
    }

    fn write_headers(&mut self, record: &ConsumerRecord) {
        for (index, (name, value)) in record.headers.iter().enumerate() {
            self.write(if index == 0 { r#","headers":[{"name":"# } else { r#",{"name":"# });
            write_json(name, &mut self.out);
            self.write(r#","value":"#);
            write_base64(value.as_deref(), &mut self.out);
            self.write(if index + 1 == record.headers.len() { "}]" } else { "}" });
        }
    }

    fn write(&mut self, text: &str) {
        self.out.extend_from_slice(text.as_bytes());
    }
}

fn respond(format: Format, body: Vec<u8>) -> Response {
    Response::new(StatusCode::OK, format.media_type(), body)
}

/// Rejects a request that accepts only other embedded formats.
fn check_accept(request: &Request, format: Format) -> Result<(), Error> {
    let accepted = request.header(&ACCEPT).unwrap_or_default().split(',');
    let mut formats =
        accepted.map(|range| Format::of_media_type(range.split(';').next().unwrap_or_default().trim()));
    if formats.any(|accepted| accepted.is_none_or(|accepted| accepted == format)) {
        return Ok(());
    }
    Err(Code::WRONG_FORMAT.because(format_args!("this consumer instance returns {}", format.media_type())))
}

/// A negative number stands for the default.
fn number(request: &Request, name: &str) -> Result<Option<i64>, Error> {
    let number = request.query(name).map(|text| text.parse::<i64>()).transpose();
    let number = number.map_err(|_| Code::BAD_REQUEST.because(format_args!("{name} must be an integer")))?;
    Ok(number.filter(|number| *number >= 0))
}
