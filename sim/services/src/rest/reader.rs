//! A client of a consumer instance, whose name it has chosen.

use klamm_service::http::Method;
use klamm_service::{Body, Collector, Cx, Event, Halt, Input, Service, Timestamp};
use serde_json::{Value, json};

use super::http::{BODY_BYTES_MAX, head, integer, read};
use super::{EMPTY_TOPIC, TOPIC};
use crate::support::within;

const RIVAL_ROUNDS: u32 = 5;
/// Enough empty polls to join a group, also after the initial rebalance delay.
const JOIN_POLLS: u32 = 6;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// Reads all partitions with a manual assignment.
    Assigned,
    /// Reads all partitions as a member of its group.
    Subscribed,
    /// Only creates and deletes an instance, while another client does the same.
    Rival,
    /// Polls an empty topic with this timeout. A shutdown must not wait for it.
    Waiting(u32),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    Create,
    Subscribe,
    Poll,
    Commit,
    Verify,
    Delete,
}

#[derive(Clone, Debug)]
pub(super) struct Reader {
    group: &'static str,
    role: Role,
    proxies: u32,
    step: Step,
    send_at: Option<Timestamp>,
    collector: Collector,
    /// The offset after the last processed record of each partition.
    next: Vec<i64>,
    is_committed: bool,
    rounds: u32,
    /// The empty polls to accept before the instance may be replaced again.
    patience: u32,
}

impl Reader {
    pub(super) fn new(group: &'static str, role: Role, proxies: u32, partitions: u32) -> Self {
        Self {
            group,
            role,
            proxies,
            step: Step::Create,
            send_at: Some(Timestamp(0)),
            collector: Collector::new(BODY_BYTES_MAX),
            next: vec![0; partitions as usize],
            is_committed: true,
            rounds: 0,
            patience: 0,
        }
    }

    fn send(&self, cx: &mut Cx<'_, ()>) {
        let entries = (0..)
            .zip(&self.next)
            .map(|(index, next)| json!({"topic": TOPIC, "partition": index, "offset": next - 1}));
        let entries: Value = entries.collect();
        let partitions: Value =
            (0..self.next.len()).map(|index| json!({"topic": TOPIC, "partition": index})).collect();
        let settings = json!({"name": "one", "format": "json", "auto.offset.reset": "earliest", "auto.commit.enable": "false"});
        let poll = match self.role {
            Role::Waiting(timeout_ms) => format!("/records?timeout={timeout_ms}"),
            _ => "/records".to_owned(),
        };
        let (method, path, body) = match self.step {
            Step::Create => (Method::POST, "", settings),
            Step::Subscribe if self.role == Role::Assigned => {
                (Method::POST, "/assignments", json!({"partitions": partitions}))
            }
            Step::Subscribe if matches!(self.role, Role::Waiting(_)) => {
                (Method::POST, "/subscription", json!({"topics": [EMPTY_TOPIC]}))
            }
            Step::Subscribe => (Method::POST, "/subscription", json!({"topics": [TOPIC]})),
            Step::Poll => (Method::GET, poll.as_str(), Value::Null),
            Step::Commit => (Method::POST, "/offsets", json!({"offsets": entries})),
            Step::Verify => (Method::GET, "/offsets", json!({"partitions": partitions})),
            Step::Delete => (Method::DELETE, "", Value::Null),
        };
        let instance = if self.step == Step::Create { "" } else { "/instances/one" };
        let head = head(cx, self.proxies, method, &format!("/consumers/{}{instance}{path}", self.group));
        cx.request(head, Body::Full(if body.is_null() { "".into() } else { body.to_string().into() }));
    }

    fn next_step(&mut self, cx: &mut Cx<'_, ()>, status: u16, body: &Value) -> Step {
        if self.step == Step::Commit {
            self.report(cx, if status == 200 { "commit acknowledged" } else { "commit unknown" }, &self.next);
        }
        match (self.step, status) {
            (Step::Create, 200 | 409) if self.role == Role::Rival => Step::Delete,
            (Step::Create, 200 | 409) => Step::Subscribe,
            (Step::Delete, 204) | (_, 404) => Step::Create,
            (Step::Subscribe, 204) | (Step::Commit, 409) => Step::Poll,
            (Step::Poll, 200) => self.process(cx, body),
            // The response may have had records, and the instance has passed them.
            (Step::Poll, _) => Step::Delete,
            (Step::Commit, 200) => {
                self.is_committed = true;
                [Step::Poll, Step::Poll, Step::Verify, Step::Delete][cx.rng.below(4) as usize]
            }
            (Step::Verify, 200) => {
                let mut found = vec![-1; self.next.len()];
                for entry in body["offsets"].as_array().expect("a response has offsets") {
                    found[integer(entry, "partition") as usize] = integer(entry, "offset");
                }
                self.report(cx, "committed offset", &found);
                Step::Poll
            }
            (step, _) => step,
        }
    }

    fn process(&mut self, cx: &mut Cx<'_, ()>, body: &Value) -> Step {
        let records = body.as_array().expect("a poll returns an array");
        for record in records {
            let (partition, offset) = (integer(record, "partition"), integer(record, "offset"));
            let event = Event::debug("record").with("number", integer(record, "value"));
            cx.observe(event.with("partition", partition).with("offset", offset));
            let next = &mut self.next[partition as usize];
            if offset > *next {
                let gap = Event::debug("gap").with("group", self.group).with("partition", partition);
                cx.observe(gap.with("from", *next).with("to", offset));
                return Step::Delete;
            }
            if offset == *next {
                (*next, self.is_committed) = (offset + 1, false);
            }
        }
        self.patience = if records.is_empty() { self.patience.saturating_sub(1) } else { 0 };
        match (self.is_committed, records.is_empty() && cx.rng.below(4) == 0 && self.patience == 0) {
            (false, _) => Step::Commit,
            // A delayed request may have taken the last records, or have replaced the instance by one without partitions.
            (true, true) => {
                self.patience = if self.role == Role::Subscribed { JOIN_POLLS } else { 0 };
                Step::Delete
            }
            (true, false) => Step::Poll,
        }
    }

    fn report(&self, cx: &mut Cx<'_, ()>, name: &'static str, offsets: &[i64]) {
        for (partition, offset) in offsets.iter().enumerate() {
            cx.observe(
                Event::debug(name)
                    .with("group", self.group)
                    .with("partition", partition)
                    .with("offset", *offset),
            );
        }
    }
}

impl Service for Reader {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, input: Input<()>) {
        match input {
            Input::Stop => return cx.halt(Halt::Done),
            Input::Http(id, part) => {
                let Some(collected) = self.collector.collect(cx, id, part) else { return };
                let (status, values) = read(cx, &collected);
                self.rounds += u32::from(self.step == Step::Create && matches!(status, 200 | 409));
                if self.role == Role::Rival && self.rounds == RIVAL_ROUNDS {
                    return cx.halt(Halt::Done);
                }
                self.step = self.next_step(cx, status, values.first().unwrap_or(&Value::Null));
                self.send_at = Some(within(cx, if self.role == Role::Rival { 1_000 } else { 200 }));
            }
            _ => {}
        }
        if self.send_at.take_if(|at| *at <= cx.now.monotonic).is_some() {
            self.send(cx);
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.send_at
    }
}
