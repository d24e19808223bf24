//! Reads and alters the offsets of a sink connector's consumer group.

use std::collections::{BTreeMap, BTreeSet};

use klamm_client::admin::{Admin, AdminCall, AdminCommand, AdminError, AdminOutcome, AdminReply, CallId};
use klamm_common::types::TopicPartition;
use klamm_connect_api::{Cx, Error, Input, Position};
use klamm_service::{Client, Timestamp};
use klamm_wire::{ErrorCode, Str};
use serde_json::Value;

use super::{Alterations, Offsets, Request};
use crate::clients::{Endpoints, Role, check_authentication};

const TOPIC: &str = "kafka_topic";
const PARTITION: &str = "kafka_partition";
const OFFSET: &str = "kafka_offset";

#[derive(Clone, Debug)]
pub(super) struct GroupOffsets {
    admin: Client<Admin>,
    group: Str,
    open_calls: usize,
    offsets: Offsets,
}

impl GroupOffsets {
    pub(super) fn new(
        cx: &mut Cx<'_>,
        connector: &str,
        endpoints: &Endpoints,
        request: Request,
    ) -> Result<Self, Error> {
        let group = endpoints.of(Role::Consumer).group_id(connector);
        let calls = match request {
            Request::Alter(Some(alterations)) => alter(&group, &alterations)?,
            Request::Alter(None) => vec![AdminCall::DeleteGroups(vec![group.clone()])],
            _ => vec![AdminCall::ListGroupOffsets(group.clone())],
        };
        let mut admin =
            endpoints.of(Role::Admin).admin(cx, &format!("connector-worker-adminclient-{connector}"))?;
        let open_calls = calls.len();
        for (id, call) in (0..).zip(calls) {
            admin.command(cx, AdminCommand::Call(CallId(id), call));
        }
        Ok(Self { admin, group, open_calls, offsets: Vec::new() })
    }

    pub(super) fn drive(&mut self, cx: &mut Cx<'_>, input: &mut Input) -> Result<Option<Offsets>, Error> {
        self.admin.drive(cx, input);
        check_authentication(&mut self.admin)?;
        while let Some(AdminOutcome::Done(_, result)) = self.admin.outcome() {
            self.open_calls -= 1;
            match result {
                Ok(reply) => self.on_reply(reply)?,
                Err(AdminError::Refused(code)) => self.check(code, "")?,
                Err(error) => return Err(self.failure(&error)),
            }
        }
        Ok((self.open_calls == 0).then(|| std::mem::take(&mut self.offsets)))
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        self.admin.next_deadline()
    }

    fn on_reply(&mut self, reply: AdminReply) -> Result<(), Error> {
        match reply {
            AdminReply::GroupOffsets(offsets) => offsets.into_iter().try_for_each(|(name, result)| {
                let offset = result.map_err(|code| self.failure(&format!("{name}: {code}")))?.offset;
                let partition =
                    vec![(PARTITION.into(), name.partition.into()), (TOPIC.into(), (*name.topic).into())];
                self.offsets.push((partition, vec![(OFFSET.into(), offset.into())]));
                Ok(())
            }),
            AdminReply::Partitions(results) => results
                .into_iter()
                .try_for_each(|(name, result)| result.or_else(|code| self.check(code, &format!("{name}: ")))),
            AdminReply::Done(results) => results
                .into_values()
                .try_for_each(|result| result.or_else(|error| self.check(error.code, ""))),
            _ => Ok(()),
        }
    }

    /// A group that does not exist has no offsets to remove.
    fn check(&self, code: ErrorCode, subject: &str) -> Result<(), Error> {
        match code {
            ErrorCode::GROUP_ID_NOT_FOUND => Ok(()),
            ErrorCode::UNKNOWN_MEMBER_ID
            | ErrorCode::NON_EMPTY_GROUP
            | ErrorCode::GROUP_SUBSCRIBED_TO_TOPIC => Err(self.failure(
                &"it still has members. Wait until the connector's tasks have stopped, and try again",
            )),
            _ => Err(self.failure(&format!("{subject}{code}"))),
        }
    }

    fn failure(&self, reason: &dyn std::fmt::Display) -> Error {
        Error::new(format!("Cannot access the offsets of the consumer group {}: {reason}", self.group))
    }
}

fn alter(group: &Str, alterations: &Alterations) -> Result<Vec<AdminCall>, Error> {
    let parsed = alterations.iter().map(|(partition, offset)| parse(partition, offset.as_ref()));
    let (mut set, mut removed) = (BTreeMap::new(), BTreeSet::new());
    for (name, offset) in parsed.collect::<Result<BTreeMap<_, _>, _>>()? {
        match offset {
            Some(offset) => _ = set.insert(name, offset),
            None => _ = removed.insert(name),
        }
    }
    let set = (!set.is_empty()).then(|| AdminCall::AlterGroupOffsets(group.clone(), set));
    let removed = (!removed.is_empty()).then(|| AdminCall::DeleteGroupOffsets(group.clone(), removed));
    Ok(set.into_iter().chain(removed).collect())
}

/// A partition and an offset of the REST API. As in Kafka, numbers may be given as strings.
pub(super) fn parse(
    partition: &Position,
    offset: Option<&Position>,
) -> Result<(TopicPartition, Option<i64>), Error> {
    let topic = field(partition, TOPIC).and_then(Value::as_str);
    let topic =
        topic.ok_or_else(|| Error::data(format!("The partition of a sink must have the string {TOPIC}")))?;
    let index = i32::try_from(number(partition, PARTITION)?);
    let partition = index.map_err(|_| Error::data(format!("{PARTITION} is too large")))?;
    Ok((TopicPartition { topic: topic.into(), partition }, offset.map(|it| number(it, OFFSET)).transpose()?))
}

fn field<'a>(position: &'a Position, key: &str) -> Option<&'a Value> {
    position.iter().find(|(name, _)| &**name == key).map(|(_, value)| value)
}

fn number(position: &Position, key: &str) -> Result<i64, Error> {
    let number =
        field(position, key).and_then(|value| value.as_i64().or_else(|| value.as_str()?.parse().ok()));
    let missing = || Error::data(format!("The offsets of a sink must have a non-negative integer as {key}"));
    number.filter(|number| *number >= 0).ok_or_else(missing)
}
