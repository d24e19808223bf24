//! A client that produces numbered records with all three produce endpoints. It never sends a number twice.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

use klamm_service::http::Method;
use klamm_service::{Body, Collector, Cx, Event, ExchangeId, Halt, HttpInput, Input, Service, Timestamp};
use serde_json::{Value, json};

use super::TOPIC;
use super::http::{BODY_BYTES_MAX, head, integer, read};
use crate::support::within;

#[derive(Clone, Debug)]
enum Sent {
    Clusters,
    V2(Range<i64>),
    Batch,
    /// With the chunks that are not written yet.
    Stream(Range<i64>, VecDeque<Vec<u8>>),
}

#[derive(Clone, Debug)]
pub(super) struct Writer {
    proxies: u32,
    partitions: u32,
    /// How many more records must be acknowledged.
    remaining: u32,
    next_number: i64,
    cluster_id: Option<String>,
    sent: BTreeMap<ExchangeId, Sent>,
    collector: Collector,
    send_at: Option<Timestamp>,
}

impl Writer {
    pub(super) fn new(index: u32, proxies: u32, partitions: u32, records: u32) -> Self {
        Self {
            proxies,
            partitions,
            remaining: records,
            next_number: i64::from(index) * 1_000_000,
            cluster_id: None,
            sent: BTreeMap::new(),
            collector: Collector::new(BODY_BYTES_MAX),
            send_at: Some(Timestamp(0)),
        }
    }

    fn send(&mut self, cx: &mut Cx<'_, ()>) {
        let Some(cluster) = &self.cluster_id else {
            let head = head(cx, self.proxies, Method::GET, "/v3/clusters");
            self.sent.insert(cx.request(head, Body::Full("".into())), Sent::Clusters);
            return;
        };
        let numbers = self.next_number..self.next_number + 1 + cx.rng.below(3).cast_signed();
        self.next_number = numbers.end;
        // Without a partition, the producer chooses one.
        let partition =
            Some(cx.rng.below(u64::from(self.partitions) + 1)).filter(|it| *it < self.partitions.into());
        let v2 = numbers.clone().map(|it| json!({"value": it, "partition": partition}));
        let v3 = numbers.clone().map(|it| json!({"id": it.to_string(), "partition_id": partition, "value": {"type": "JSON", "data": it}}));
        let whole = |value: Value| Body::Full(value.to_string().into());
        let records = format!("/v3/clusters/{cluster}/topics/{TOPIC}/records");
        let (path, body, sent) = match cx.rng.below(3) {
            0 => (
                format!("/topics/{TOPIC}"),
                whole(json!({"records": v2.collect::<Value>()})),
                Sent::V2(numbers),
            ),
            1 => (format!("{records}:batch"), whole(json!({"entries": v3.collect::<Value>()})), Sent::Batch),
            _ => {
                let text: String = v3.map(|record| record.to_string()).collect();
                let chunks = text.as_bytes().chunks(30 + cx.rng.below(150) as usize).map(Vec::from).collect();
                (records, Body::Streamed, Sent::Stream(numbers, chunks))
            }
        };
        let head = head(cx, self.proxies, Method::POST, &path);
        let id = cx.request(head, body);
        self.sent.insert(id, sent);
        self.write_next(cx, id);
    }

    fn write_next(&mut self, cx: &mut Cx<'_, ()>, id: ExchangeId) {
        if let Some(Sent::Stream(_, chunks)) = self.sent.get_mut(&id) {
            match chunks.pop_front() {
                Some(chunk) => cx.write(id, chunk),
                None => cx.end(id),
            }
        }
    }

    fn on_response(&mut self, cx: &mut Cx<'_, ()>, sent: Sent, values: &[Value]) {
        let Some(first) = values.first() else { return };
        let items = |key: &str| first[key].as_array().into_iter().flatten();
        let (results, partition): (Vec<(i64, &Value)>, _) = match sent {
            Sent::Clusters => {
                return self.cluster_id = first["data"][0]["cluster_id"].as_str().map(str::to_owned);
            }
            Sent::V2(numbers) => (numbers.zip(items("offsets")).collect(), "partition"),
            Sent::Stream(numbers, _) => (numbers.zip(values).collect(), "partition_id"),
            Sent::Batch => {
                let number = |entry: &Value| {
                    entry["id"].as_str().and_then(|id| id.parse().ok()).expect("it has sent this id")
                };
                (items("successes").map(|entry| (number(entry), entry)).collect(), "partition_id")
            }
        };
        for (number, result) in results.into_iter().filter(|(_, result)| result["offset"].is_i64()) {
            self.remaining = self.remaining.saturating_sub(1);
            let event =
                Event::debug("record").with("number", number).with("partition", integer(result, partition));
            cx.observe(event.with("offset", integer(result, "offset")));
        }
    }
}

impl Service for Writer {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, input: Input<()>) {
        match input {
            Input::Stop => return cx.halt(Halt::Done),
            Input::Http(id, HttpInput::Writable) => self.write_next(cx, id),
            Input::Http(id, part) => {
                if let Some(collected) = self.collector.collect(cx, id, part) {
                    let (sent, (_, values)) =
                        (self.sent.remove(&id).expect("it was sent"), read(cx, &collected));
                    self.on_response(cx, sent, &values);
                }
            }
            _ => {}
        }
        if self.send_at.take_if(|at| *at <= cx.now.monotonic).is_some() {
            // Concurrent requests share the batches of a producer.
            (0..=cx.rng.below(3)).for_each(|_| self.send(cx));
        }
        match (self.sent.is_empty() && self.send_at.is_none(), self.remaining) {
            (true, 0) => cx.halt(Halt::Done),
            (true, _) => self.send_at = Some(within(cx, 1_500)),
            _ => {}
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.send_at
    }
}
