//! A consumer instance and its group, on one partition whose records do not change.

use klamm_service::Rng;
use klamm_service::http::Method;
use serde_json::{Value, json};

use super::Layout;
use crate::lifecycle::Meanwhile::{Absent, Anything};
use crate::lifecycle::pattern::{any, beginning, listing};
use crate::lifecycle::{Object, Step, pick};

pub(super) const TOPIC: &str = "orders";
pub(super) const RECORDS: u64 = 20;

pub(super) fn instance_path(group: &str) -> String {
    format!("/consumers/{group}/instances/one")
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Operation {
    AwaitRecords,
    Create,
    Delete,
    Assign,
    Subscribe,
    Unsubscribe,
    Subscription,
    Assignment,
    Seek,
    Poll,
    Commit,
    Committed,
    Group,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mode {
    Deleted,
    Idle,
    Assigned,
    /// It is never polled in this mode, because the workload `rest` has members of groups.
    Subscribed,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Consumer {
    layout: Layout,
    has_records: bool,
    mode: Mode,
    /// `None` if the consumer may have read its committed offset before or after a commit.
    position: Option<u64>,
    /// Whether the position is that of a seek or of a poll.
    is_positioned: bool,
    committed: Option<u64>,
}

impl Consumer {
    pub(super) fn new(layout: Layout) -> Self {
        Self {
            layout,
            has_records: false,
            mode: Mode::Deleted,
            position: None,
            is_positioned: false,
            committed: None,
        }
    }

    fn operate(&mut self, path: &str, operation: Operation, rng: &mut Rng) -> Step {
        let post =
            |action: &str, body, status| Step::write(Method::POST, format!("{path}{action}"), body, status);
        let (mode, partitions, offset) =
            (self.mode, json!({"partitions": [{"topic": TOPIC, "partition": 0}]}), rng.below(RECORDS));
        let offsets = |offset: Option<u64>| json!({"offsets": Value::from_iter(offset.map(|offset| json!({"topic": TOPIC, "partition": 0, "offset": offset})))});

        let step = match operation {
            Operation::Delete => {
                self.mode = Mode::Deleted;
                Step::write(Method::DELETE, path, Value::Null, 204)
            }
            Operation::Assign => {
                if std::mem::replace(&mut self.mode, Mode::Assigned) != Mode::Assigned {
                    (self.position, self.is_positioned) = (self.committed.or(Some(0)), false);
                }
                post("/assignments", partitions, 204).requiring(mode != Mode::Subscribed, 40901)
            }
            Operation::Subscribe => {
                self.mode = Mode::Subscribed;
                post("/subscription", json!({"topics": [TOPIC]}), 204)
                    .requiring(mode != Mode::Assigned, 40903)
            }
            Operation::Unsubscribe => {
                self.mode = Mode::Idle;
                Step::write(Method::DELETE, format!("{path}/subscription"), Value::Null, 204)
            }
            Operation::Subscription => Step::read(
                format!("{path}/subscription"),
                json!({"topics": Vec::from_iter((mode == Mode::Subscribed).then_some(TOPIC))}),
            ),
            Operation::Assignment => Step::read(
                format!("{path}/assignments"),
                if mode == Mode::Assigned { partitions } else { json!({"partitions": []}) },
            ),
            Operation::Seek => {
                let (step, position) = match rng.below(4) {
                    0 => (post("/positions/beginning", partitions, 204), 0),
                    1 => (post("/positions/end", partitions, 204), RECORDS),
                    _ => (post("/positions", offsets(Some(offset)), 204), offset),
                };
                (self.position, self.is_positioned) = (Some(position), true);
                step.requiring(mode == Mode::Assigned, 40903)
            }
            Operation::Poll => {
                let record = |offset| json!({"topic": TOPIC, "partition": 0, "offset": offset, "key": null, "value": offset});
                // A record has about 65 bytes, and a page has at least one.
                let (limit, most) =
                    pick(rng, &[("", usize::MAX), ("&max_bytes=1", 1), ("&max_bytes=150", 2)]);
                let records = beginning((self.position.unwrap_or(0)..RECORDS).take(most).map(record));
                Step::write(Method::GET, format!("{path}/records?timeout=200{limit}"), Value::Null, 200)
                    .returning(records)
            }
            Operation::Commit => {
                self.committed = Some(offset + 1);
                self.position.take_if(|_| !self.is_positioned);
                // The group refuses it until the member of an earlier subscription has left.
                return post("/offsets", offsets(Some(offset)), 200).meanwhile(Anything);
            }
            _ => Step::write(Method::GET, format!("{path}/offsets"), partitions, 200)
                .returning(offsets(self.committed)),
        };
        step.meanwhile(Absent)
    }

    fn group(&self, name: &str, rng: &mut Rng) -> Step {
        let groups = format!("{}/consumer-groups", self.layout.path);
        let (path, own, lag) = (
            format!("{groups}/{name}"),
            json!({"consumer_group_id": name}),
            RECORDS - self.committed.unwrap_or(0),
        );
        let entry = json!({"topic_name": TOPIC, "partition_id": 0, "current_offset": self.committed, "log_end_offset": RECORDS, "lag": lag});
        let step = match rng.below(7) {
            0 => return Step::read(groups, json!({"data": listing(own, self.committed.is_some())})),
            1 => Step::read(path, own),
            2 => Step::read(format!("{path}/consumers"), json!({"data": []})).meanwhile(Anything),
            3 => Step::read(format!("{path}/lags"), json!({"data": [entry]})),
            4 => Step::read(format!("{path}/lags/{TOPIC}/partitions/0"), entry),
            5 => Step::read(
                format!("{path}/lag-summary"),
                json!({"max_lag": lag, "total_lag": lag, "max_lag_topic_name": TOPIC}),
            ),
            _ => {
                let below = pick(rng, &["", "/assignments", "/assignments/orders/partitions/0"]);
                Step::read(format!("{path}/consumers/unknown{below}"), any()).requiring(false, 404)
            }
        };
        step.requiring(self.committed.is_some(), 404)
    }
}

impl Object for Consumer {
    type Operation = Operation;

    fn choose(&self, rng: &mut Rng) -> Operation {
        use Operation::*;
        let poll = if self.position.is_some() { Poll } else { Seek };
        let group = if self.committed.is_some() { Group } else { Commit };
        match self.mode {
            _ if !self.has_records => AwaitRecords,
            Mode::Deleted => pick(rng, &[Create, Create, Create, Delete, Assignment]),
            Mode::Idle => {
                pick(rng, &[Assign, Assign, Assign, Assign, Subscribe, Assignment, Seek, Committed])
            }
            Mode::Subscribed => pick(rng, &[Subscription, Assign, Unsubscribe, Delete]),
            Mode::Assigned if rng.below(3) > 0 => {
                pick(rng, &[poll, poll, Seek, Commit, Committed, group, group])
            }
            Mode::Assigned => {
                pick(rng, &[Create, Delete, Assign, Subscribe, Unsubscribe, Subscription, Assignment])
            }
        }
    }

    fn apply(&mut self, name: &str, operation: Operation, rng: &mut Rng) -> Step {
        let exists = self.mode != Mode::Deleted;
        match operation {
            Operation::AwaitRecords => {
                self.has_records = true;
                let range = json!({"beginning_offset": 0, "end_offset": RECORDS});
                Step::read(format!("/topics/{TOPIC}/partitions/0/offsets"), range).meanwhile(Anything)
            }
            Operation::Create => {
                self.mode = Mode::Idle;
                let body = json!({"name": "one", "format": "json", "auto.offset.reset": "earliest", "auto.commit.enable": "false"});
                let step = Step::write(Method::POST, format!("/consumers/{name}"), body, 200);
                step.returning(json!({"instance_id": "one"})).requiring(!exists, 40902)
            }
            Operation::Group => self.group(name, rng),
            _ => self.operate(&instance_path(name), operation, rng).requiring(exists, 40403),
        }
    }

    fn learn(&mut self, operation: Operation, body: &Value) {
        if let (Operation::Poll, Some(position), Some(records)) =
            (operation, &mut self.position, body.as_array())
        {
            *position += records.len() as u64;
            self.is_positioned |= !records.is_empty();
        }
    }
}
