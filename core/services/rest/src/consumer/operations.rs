//! The requests to a consumer instance, at its owner.

use std::collections::{BTreeMap, BTreeSet};

use klamm_client::consumer::{
    CommittedOffset, ConsumerAction, ConsumerCommand, RequestId, StartAt, TopicPattern,
};
use klamm_common::types::{Offset, TopicPartition};
use klamm_java::Regex;
use klamm_schema::json::coerced;
use klamm_service::http::StatusCode;
use klamm_service::{ClientId, Cx};
use klamm_wire::{ErrorCode, Str};
use serde::Deserialize;
use serde_json::value::to_raw_value;
use serde_json::{Value, json};

use super::instance::{Instance, Subscription};
use crate::admin;
use crate::config::Flaw;
use crate::error::{Code, Error, Step, Stop};
use crate::produce::parse_timestamp;
use crate::proxy::Proxy;
use crate::request::{Request, Response, V2, check_topic};

/// Leaves room for arithmetic on offsets.
const OFFSET_MAX: Offset = 1 << 62;

#[derive(Clone, Copy, Debug)]
pub(crate) enum Operation {
    Delete,
    Poll,
    Committed,
    Commit,
    Subscription,
    Subscribe,
    Unsubscribe,
    Assignment,
    Assign,
    Seek,
    SeekToBeginning,
    SeekToEnd,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NewSubscription {
    #[serde(default, deserialize_with = "coerced")]
    topics: Option<BTreeSet<Str>>,
    topic_pattern: Option<Str>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Partitions {
    partitions: Option<Vec<Partition>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Partition {
    #[serde(deserialize_with = "coerced")]
    topic: Str,
    #[serde(deserialize_with = "coerced")]
    partition: i32,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Commit {
    offsets: Option<Vec<Entry>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Positions {
    offsets: Option<Vec<Entry>>,
    timestamps: Option<Vec<Entry>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    #[serde(deserialize_with = "coerced")]
    topic: Str,
    #[serde(deserialize_with = "coerced")]
    partition: i32,
    #[serde(default, deserialize_with = "coerced")]
    offset: Option<Offset>,
    timestamp: Option<Value>,
    #[serde(default, deserialize_with = "coerced")]
    metadata: Option<Str>,
}

impl Entry {
    fn name(&self) -> Result<TopicPartition, Error> {
        check_topic(&self.topic, Code::INVALID)?;
        if self.partition < 0 {
            return Err(Code::INVALID.because("a partition is a number from 0"));
        }
        Ok(TopicPartition { topic: self.topic.clone(), partition: self.partition })
    }

    fn offset(&self, lowest: Offset) -> Result<Offset, Error> {
        let offset = self.offset.filter(|offset| (lowest..=OFFSET_MAX).contains(offset));
        offset.ok_or_else(|| {
            Code::INVALID.because(format_args!("each entry needs an offset from {lowest} to {OFFSET_MAX}"))
        })
    }
}

impl Proxy {
    /// After [`Stop::Pending`], an outcome of the consumer responds.
    pub(super) fn operate(
        &mut self,
        cx: &mut Cx<'_, ()>,
        request: &Request,
        id: ClientId,
        operation: Operation,
    ) -> Step<Response> {
        let instance = self.instance(id);
        let body = match operation {
            Operation::Delete => {
                instance.deletion = Some(request.id);
                self.close_instance(cx, id);
                return Err(Stop::Pending);
            }
            Operation::Poll => return self.begin_poll(cx, request, id),
            Operation::Committed => instance.fetch_committed(cx, request)?,
            Operation::Commit => instance.commit(cx, request)?,
            Operation::Subscription => instance.show_subscription(),
            Operation::Subscribe => instance.subscribe(cx, request)?,
            Operation::Unsubscribe => instance.unsubscribe(cx),
            Operation::Assignment => {
                let assigned = instance.consumer.machine().assignment();
                json!({"partitions": assigned.map(|it| json!({"topic": it.topic, "partition": it.partition})).collect::<Value>()})
            }
            Operation::Assign => instance.assign(cx, request)?,
            Operation::Seek => instance.seek(cx, positions(request)?)?,
            Operation::SeekToBeginning => instance.seek_all(cx, request, StartAt::Earliest)?,
            Operation::SeekToEnd => instance.seek_all(cx, request, StartAt::Latest)?,
        };
        Ok(request.respond(&body))
    }
}

impl Instance {
    fn show_subscription(&self) -> Value {
        match &self.subscription {
            Subscription::Topics(topics) => json!({"topics": topics}),
            Subscription::Pattern(pattern) => {
                let topics: BTreeSet<_> = self.consumer.machine().assignment().map(|it| &it.topic).collect();
                json!({"topics": topics, "topic_pattern": pattern})
            }
            Subscription::None | Subscription::Manual => json!({"topics": []}),
        }
    }

    fn subscribe(&mut self, cx: &mut Cx<'_, ()>, request: &Request) -> Result<Value, Error> {
        let NewSubscription { topics, topic_pattern } = request.json()?;
        let exclusive =
            || Code::ILLEGAL_STATE.because("topics, a pattern and a manual assignment exclude each other");
        let (subscription, action) = match (topics, topic_pattern) {
            (None, None) => return Err(Code::INVALID.because("the request needs topics or topic_pattern")),
            (Some(topics), None) if topics.is_empty() => return Ok(self.unsubscribe(cx)),
            (Some(topics), Some(_)) if !topics.is_empty() => return Err(exclusive()),
            _ if self.subscription == Subscription::Manual => return Err(exclusive()),
            (Some(topics), None) => {
                topics
                    .iter()
                    .try_for_each(|it| check_topic(it, Code::INVALID).and(request.check_not_reserved(it)))?;
                (Subscription::Topics(topics.clone()), ConsumerCommand::Subscribe(topics).into())
            }
            (_, Some(text)) => {
                let pattern = TopicPattern::with_engine(&text, Regex::new, Regex::matches)
                    .map_err(|error| Code::INVALID.because(error))?;
                (Subscription::Pattern(text), ConsumerAction::SubscribePattern(pattern))
            }
        };
        self.subscription = subscription;
        self.reposition(cx, action);
        Ok(Value::Null)
    }

    fn unsubscribe(&mut self, cx: &mut Cx<'_, ()>) -> Value {
        self.subscription = Subscription::None;
        self.reposition(cx, ConsumerAction::Unsubscribe);
        Value::Null
    }

    /// Partitions that stay assigned keep their positions.
    fn assign(&mut self, cx: &mut Cx<'_, ()>, request: &Request) -> Result<Value, Error> {
        let wanted =
            partitions(request)?.ok_or_else(|| Code::INVALID.because("the request needs partitions"))?;
        wanted.iter().try_for_each(|name| request.check_not_reserved(&name.topic))?;
        if !matches!(self.subscription, Subscription::None | Subscription::Manual) {
            return Err(
                Code::ALREADY_SUBSCRIBED.because("the consumer instance has a subscription; delete it first")
            );
        }
        if wanted.is_empty() {
            return Ok(self.unsubscribe(cx));
        }
        let removed =
            self.consumer.machine().assignment().filter(|name| !wanted.contains(name)).cloned().collect();
        self.subscription = Subscription::Manual;
        self.reposition(cx, ConsumerAction::RemovePartitions(removed));
        self.reposition(
            cx,
            ConsumerAction::AddPartitions(wanted.into_iter().map(|it| (it, StartAt::Committed)).collect()),
        );
        Ok(Value::Null)
    }

    /// No partitions stand for all that are assigned.
    fn seek_all(&mut self, cx: &mut Cx<'_, ()>, request: &Request, start: StartAt) -> Result<Value, Error> {
        let names = partitions(request)?.filter(|names| !names.is_empty()).unwrap_or_else(|| self.assigned());
        self.seek(cx, names.into_iter().map(|name| (name, start)).collect())
    }

    fn seek(
        &mut self,
        cx: &mut Cx<'_, ()>,
        positions: Vec<(TopicPartition, StartAt)>,
    ) -> Result<Value, Error> {
        let assigned = self.assigned();
        if let Some((name, _)) = positions.iter().find(|(name, _)| !assigned.contains(name)) {
            return Err(
                Code::ILLEGAL_STATE.because(format_args!("{name} is not assigned; assign it, or poll first"))
            );
        }
        for (name, start) in positions {
            self.reposition(cx, ConsumerCommand::Seek(name, start));
        }
        Ok(Value::Null)
    }

    fn fetch_committed(&mut self, cx: &mut Cx<'_, ()>, request: &Request) -> Step<Value> {
        let names = partitions(request)?.unwrap_or_else(|| self.assigned());
        if names.is_empty() {
            return Ok(json!({"offsets": []}));
        }
        self.consumer.command(
            cx,
            ConsumerAction::FetchCommitted(RequestId(request.id.0), names.into_iter().collect()),
        );
        Err(Stop::Pending)
    }

    /// A request names the last processed record, and Kafka stores the offset after it.
    fn commit(&mut self, cx: &mut Cx<'_, ()>, request: &Request) -> Step<Value> {
        let convert = |entry: Entry| -> Result<_, Error> {
            let (name, offset) = (entry.name()?, entry.offset(-1)? + 1);
            Ok((
                name,
                CommittedOffset { offset, leader_epoch: -1, metadata: entry.metadata.unwrap_or_default() },
            ))
        };
        let entries = request.json::<Commit>()?.offsets;
        let offsets: Option<BTreeMap<_, _>> =
            entries.map(|it| it.into_iter().map(convert).collect()).transpose()?;
        // The consumer would retry a commit for a partition that does not exist until its timeout.
        let metadata = self.consumer.machine().metadata();
        let is_known = |name: &TopicPartition| {
            metadata
                .usable_topic(&name.topic)
                .is_some_and(|topic| topic.partitions.contains_key(&name.partition))
        };
        let names: Vec<_> = offsets.iter().flat_map(BTreeMap::keys).collect();
        if !names.iter().all(|name| is_known(name)) || !request.calls.replies.is_empty() {
            admin::check_partitions(request, &names)?;
        }
        self.consumer.command(cx, ConsumerAction::Commit(RequestId(request.id.0), offsets));
        if request.config.has_flaw(Flaw::CommitNotAwaited) {
            return Ok(json!([]));
        }
        Err(Stop::Pending)
    }

    fn assigned(&self) -> BTreeSet<TopicPartition> {
        self.consumer.machine().assignment().cloned().collect()
    }
}

pub(super) fn committed(code: ErrorCode) -> Result<Response, Error> {
    if code.is_error() {
        return Err(Error::kafka("the commit failed", code));
    }
    Ok(Response::new(StatusCode::OK, V2, "[]"))
}

pub(super) fn committed_offsets(
    result: Result<BTreeMap<TopicPartition, Option<CommittedOffset>>, ErrorCode>,
) -> Result<Response, Error> {
    let offsets = result.map_err(|code| Error::kafka("cannot read the committed offsets", code))?;
    let show = |(name, committed): (TopicPartition, Option<CommittedOffset>)| {
        let CommittedOffset { offset, metadata, .. } = committed?;
        Some(
            json!({"topic": name.topic, "partition": name.partition, "offset": offset, "metadata": metadata}),
        )
    };
    let body = json!({"offsets": offsets.into_iter().filter_map(show).collect::<Value>()});
    Ok(Response::new(StatusCode::OK, V2, body.to_string()))
}

fn partitions(request: &Request) -> Result<Option<BTreeSet<TopicPartition>>, Error> {
    let name = |Partition { topic, partition }| {
        Entry { topic, partition, offset: None, timestamp: None, metadata: None }.name()
    };
    request
        .json::<Partitions>()?
        .partitions
        .map(|entries| entries.into_iter().map(name).collect())
        .transpose()
}

fn positions(request: &Request) -> Result<Vec<(TopicPartition, StartAt)>, Error> {
    let Positions { offsets, timestamps } = request.json()?;
    let at_offset = |entry: &Entry| Ok((entry.name()?, StartAt::Offset(entry.offset(0)?)));
    let at_time = |entry: &Entry| {
        let json = to_raw_value(&entry.timestamp).map_err(|error| Error::of_json(&error))?;
        Ok((entry.name()?, StartAt::Timestamp(parse_timestamp(&json)?)))
    };
    offsets.iter().flatten().map(at_offset).chain(timestamps.iter().flatten().map(at_time)).collect()
}
