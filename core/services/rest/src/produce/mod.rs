//! Producing: from the records of a request to the producer of its session, and from the producer's reports back.

mod splitter;
mod stream;
mod v2;
mod v3;

use std::borrow::Cow;
use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::marker::PhantomData;

use klamm_client::producer::{BatchReport, BorrowedRecord, Header, RecordId, SendError};
use klamm_schema::json::coerced;
use klamm_service::{Cx, ExchangeId, Metrics};
use klamm_wire::Str;
use serde::de::{Error as _, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};

use crate::config::Flaw;
use crate::error::{Code, Error, Step, Stop};
use crate::formats::from_base64;
use crate::proxy::Proxy;
use crate::request::{Request, Response, Work};
use crate::routes::Action;
pub(crate) use stream::Stream;
pub(crate) use v3::parse_timestamp;

/// The records of one request that is not a stream.
const RECORDS_MAX: usize = 100_000;
const HEADERS_MAX: usize = 1_000;
/// The memory for a record besides its content: its result, and its entries in the producer.
const RECORD_OVERHEAD_BYTES: usize = 256;

/// Where a record was written.
#[derive(Clone, Copy, Debug)]
struct Written {
    partition: i32,
    /// -1 if the broker has not reported it.
    offset: i64,
    timestamp_ms: i64,
}

type Outcome = Result<Written, Error>;

/// The outcomes of a request's records, in order.
#[derive(Clone, Debug, Default)]
pub(crate) struct Results {
    /// The upper half of its record ids. The lower half is the record's index, which wraps in a stream.
    job: Option<u32>,
    /// The index of the first slot.
    first: u32,
    slots: VecDeque<Option<Outcome>>,
    missing: usize,
}

impl Results {
    fn set(&mut self, record: RecordId, outcome: Outcome) {
        let slot = &mut self.slots[(record.0 as u32).wrapping_sub(self.first) as usize];
        assert!(slot.replace(outcome).is_none(), "a record has one outcome");
        self.missing -= 1;
    }

    /// Removes the oldest outcome, if it is known.
    fn pop(&mut self) -> Option<Outcome> {
        let outcome = self.slots.front_mut()?.take()?;
        self.slots.pop_front();
        self.first = self.first.wrapping_add(1);
        Some(outcome)
    }
}

/// The requests that have given records to a producer.
#[derive(Clone, Debug, Default)]
pub(crate) struct Jobs {
    requests: BTreeMap<u32, ExchangeId>,
    last: u32,
    records_written: u64,
    records_failed: u64,
}

impl Jobs {
    fn add(&mut self, request: ExchangeId) -> u32 {
        self.last = self.last.wrapping_add(1);
        while self.requests.contains_key(&self.last) {
            self.last = self.last.wrapping_add(1);
        }
        self.requests.insert(self.last, request);
        self.last
    }

    pub(crate) fn metrics(&self, into: &mut Metrics) {
        let (name, help) = ("klamm_rest_produced_records_total", "Records that the producers have finished");
        into.counter(name, help, &[("result", "written")], self.records_written);
        into.counter(name, help, &[("result", "failed")], self.records_failed);
    }
}

/// What the response to a batch needs besides the outcomes.
#[derive(Clone, Debug)]
pub(crate) enum Batch {
    V2(v2::SchemaIds),
    V3(Vec<(Str, v3::Echo)>),
}

/// A record that is ready for the producer.
#[derive(Debug, Default)]
struct Prepared<'a> {
    partition: Option<i32>,
    timestamp_ms: Option<i64>,
    key: Option<Cow<'a, [u8]>>,
    value: Option<Cow<'a, [u8]>>,
    headers: Vec<Header>,
}

impl Prepared<'_> {
    fn borrowed(&self) -> BorrowedRecord<'_> {
        let mut record = BorrowedRecord::new(self.key.as_deref(), self.value.as_deref());
        (record.partition, record.timestamp_ms, record.headers) =
            (self.partition, self.timestamp_ms, &self.headers);
        record
    }

    fn held_bytes(&self) -> usize {
        self.borrowed().size_upper_bound() + RECORD_OVERHEAD_BYTES + self.headers.len() * size_of::<Header>()
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct JsonHeader {
    #[serde(alias = "key")]
    #[serde(deserialize_with = "coerced")]
    name: Str,
    value: Option<String>,
}

type Headers = Option<Bounded<JsonHeader, HEADERS_MAX>>;

fn convert_headers(headers: Headers) -> Result<Vec<Header>, Error> {
    let Some(Bounded(headers)) = headers else { return Ok(Vec::new()) };
    let convert = |JsonHeader { name, value }| {
        Ok((name, value.as_deref().map(from_base64).transpose()?.map(Into::into)))
    };
    headers.into_iter().map(convert).collect()
}

/// An array whose parsing stops at the limit.
struct Bounded<T, const MAX: usize>(Vec<T>);

impl<'de, T: Deserialize<'de>, const MAX: usize> Deserialize<'de> for Bounded<T, MAX> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_seq(BoundedVisitor::<T, MAX>(PhantomData))
    }
}

struct BoundedVisitor<T, const MAX: usize>(PhantomData<T>);

impl<'de, T: Deserialize<'de>, const MAX: usize> Visitor<'de> for BoundedVisitor<T, MAX> {
    type Value = Bounded<T, MAX>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an array")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut sequence: A) -> Result<Self::Value, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = sequence.next_element()? {
            if items.len() == MAX {
                return Err(A::Error::custom(format_args!("an array has more than {MAX} items")));
            }
            items.push(item);
        }
        Ok(Bounded(items))
    }
}

impl Proxy {
    pub(crate) fn produce_batch(&mut self, cx: &mut Cx<'_, ()>, request: &mut Request) -> Step<Response> {
        if matches!(request.work, Work::New) {
            let body = std::mem::take(&mut request.body);
            let sent = match request.endpoint.action {
                Action::ProduceV2 => self.send_v2(cx, request, &body),
                _ => self.send_v3_batch(cx, request, &body),
            };
            request.work = Work::Batch(sent.inspect_err(|_| request.body = body)?);
        }
        match &request.work {
            _ if request.results.missing > 0 => Err(Stop::Pending),
            Work::Batch(Batch::V2(ids)) => Ok(v2::respond(&request.results, ids)),
            Work::Batch(Batch::V3(entries)) => Ok(v3::respond(request, entries)),
            other => unreachable!("{other:?} is not a batch"),
        }
    }

    /// Gives records to the producer: all of them, or none yet. An error stands for a record that is invalid.
    fn send(
        &mut self,
        cx: &mut Cx<'_, ()>,
        request: &mut Request,
        records: &[Result<Prepared<'_>, Error>],
    ) -> Step<()> {
        let topic = request.topic()?.clone();
        let highest = records.iter().flatten().filter_map(|record| record.partition).max();
        if highest
            .is_some_and(|it| self.sessions[&request.session].may_have_missed(cx.now.monotonic, &topic, it))
        {
            // The earlier records of a stream must be acknowledged first, to keep their order.
            if request.results.missing == 0 {
                self.replace_session(cx, request)?;
            }
            return Err(Stop::Pending);
        }
        let results = &mut request.results;
        let job = *results.job.get_or_insert_with(|| self.jobs.add(request.id));
        let session = self.session(request.session);
        let handle = session.topic(cx, &topic);
        results.slots.reserve(records.len());
        for record in records {
            let index = results.first.wrapping_add(results.slots.len() as u32);
            let id = RecordId(u64::from(job) << 32 | u64::from(index));
            let sent = record.as_ref().map_err(Clone::clone).and_then(|record| {
                request.held_bytes += record.held_bytes();
                session
                    .send(cx, (&topic, handle), id, &record.borrowed())
                    .map_err(|reason| Error::of_send(reason, false))
            });
            results.missing += usize::from(sent.is_ok());
            results.slots.push_back(sent.err().map(Err));
        }
        Ok(())
    }

    /// Moves a request to a new session, whose producer reads the metadata again.
    fn replace_session(&mut self, cx: &mut Cx<'_, ()>, request: &mut Request) -> Result<(), Error> {
        self.retire(request.session);
        self.detach(cx.now.monotonic, request.session, request.id);
        request.session = self.attach(cx, request.id, &request.head.caller)?;
        self.ready.insert(request.id);
        Ok(())
    }

    pub(crate) fn on_report(&mut self, report: &BatchReport) {
        let result = report.result.map_err(|error| Error::of_send(error.reason, error.maybe_written));
        let counter =
            if result.is_ok() { &mut self.jobs.records_written } else { &mut self.jobs.records_failed };
        *counter += report.records.len() as u64;
        let mut position = 0;
        for records in report.records.chunk_by(|one, next| job_of(one.id) == job_of(next.id)) {
            let start = if self.config.has_flaw(Flaw::OffsetWithinRequest) { 0 } else { position };
            position += records.len() as i64;
            let Some(results) = self.results_of(records[0].id) else { continue };
            for (delta, record) in (start..).zip(records) {
                let outcome = result.clone().map(|written| Written {
                    partition: report.partition.unwrap_or(-1),
                    offset: written.base_offset.map_or(-1, |base| base.saturating_add(delta)),
                    timestamp_ms: written.log_append_time_ms.unwrap_or(record.timestamp_ms),
                });
                results.set(record.id, outcome);
            }
        }
    }

    pub(crate) fn on_rejected(&mut self, record: RecordId, reason: SendError) {
        if let Some(results) = self.results_of(record) {
            results.set(record, Err(Error::of_send(reason, false)));
        }
    }

    pub(crate) fn forget_records(&mut self, request: &Request) {
        let Some(job) = request.results.job else { return };
        self.jobs.requests.remove(&job);
        if let Some(session) = self.sessions.get_mut(&request.session).filter(|_| request.results.missing > 0)
        {
            session.drop_queued(|record| job_of(record) == job);
        }
    }

    /// The results of a record's request, which is woken. `None` if its client has gone.
    fn results_of(&mut self, record: RecordId) -> Option<&mut Results> {
        let id = *self.jobs.requests.get(&job_of(record))?;
        self.ready.insert(id);
        Some(&mut self.requests.get_mut(&id)?.results)
    }
}

fn job_of(record: RecordId) -> u32 {
    (record.0 >> 32) as u32
}

fn parse<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Result<T, Error> {
    let text = crate::request::utf8(body.strip_prefix(crate::request::BYTE_ORDER_MARK).unwrap_or(body))?;
    serde_json::from_str(text).map_err(|error| Error::of_json(&error))
}

fn no_records() -> Error {
    Code::INVALID.because("the request has no records")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_stay_in_order_when_the_index_of_a_stream_wraps() {
        let mut results = Results { job: Some(7), first: u32::MAX, slots: [None, None].into(), missing: 2 };
        let written = |offset| Ok(Written { partition: 0, offset, timestamp_ms: 0 });
        results.set(RecordId(7 << 32), written(2));
        assert!(results.pop().is_none());
        results.set(RecordId(7 << 32 | u64::from(u32::MAX)), written(1));
        let offsets: Vec<_> = std::iter::from_fn(|| results.pop()).map(|it| it.unwrap().offset).collect();
        assert_eq!((offsets, results.missing), (vec![1, 2], 0));
    }
}
