//! Topic creation: the rules of `topic.creation.*`, and the requests that make sure that a topic exists.

use klamm_client::ErrorClass;
use klamm_client::admin::{
    Admin, AdminCall, AdminCommand, AdminError, AdminOutcome, AdminReply, ApiError, CallId, ConfigEntry,
    ConfigResource, ConfigResourceType, NewTopic,
};
use klamm_connect_api::client::with_prefix;
use klamm_connect_api::{Config, ConfigDef, ConfigKey, ConfigType, Cx, Error, Input, Validator};
use klamm_connect_transforms::java::Regex;
use klamm_service::config::keys::POSITIVE_OR_DEFAULT;
use klamm_service::{Client, Event, Timestamp, earliest};
use klamm_wire::{ErrorCode, Str};

use crate::clients::{Endpoint, check_authentication};

pub(crate) const PREFIX: &str = "topic.creation.";
pub(crate) const GROUPS: &str = "topic.creation.groups";
const GROUP_KEYS: [&str; 4] = ["include", "exclude", "replication.factor", "partitions"];
const RETRY_MS: i64 = 1_000;

fn patterns(list: &str) -> Result<Vec<Regex>, String> {
    let items = list.split(',').map(str::trim).filter(|item| !item.is_empty());
    items.map(|item| Regex::new(item).map_err(|error| error.to_string())).collect()
}

/// The groups that a connector uses, with `default` as the last one; none if it has no key of topic creation.
pub(crate) fn group_names(connector: &Config) -> Vec<&str> {
    if !connector.keys().any(|key| key.starts_with(PREFIX)) {
        return Vec::new();
    }
    let listed = connector.get(GROUPS).into_iter().flat_map(|list| list.split(',')).map(str::trim);
    listed.filter(|name| !["", "default"].contains(name)).chain(["default"]).collect()
}

/// Adds the keys of the groups that a connector uses.
pub(crate) fn define(definition: ConfigDef, connector: &Config) -> ConfigDef {
    group_names(connector).into_iter().fold(definition, |definition, group| {
        let key = |name: &str, kind, documentation| {
            ConfigKey::new(format!("{PREFIX}{group}.{name}"), kind, documentation)
                .group(format!("Topic Creation: {group}"))
        };
        let list = |name, documentation| {
            key(name, ConfigType::List, documentation)
                .validator(Validator::Custom(|list| patterns(list).map(drop)))
        };
        let count = |key: ConfigKey| if group == "default" { key.required() } else { key };
        let replicas = key("replication.factor", ConfigType::Short, "The replicas of new topics.");
        let partitions = key("partitions", ConfigType::Int, "The partitions of new topics.");
        definition
            .key(list("include", "Regular expressions for the topics of this group."))
            .key(list("exclude", "Regular expressions for topics that are not in this group."))
            .key(count(replicas.validator(POSITIVE_OR_DEFAULT)))
            .key(count(partitions.validator(POSITIVE_OR_DEFAULT)))
    })
}

/// The groups of a connector, in order. The last one takes every topic.
#[derive(Clone, Debug, Default)]
pub(crate) struct CreationRules(Vec<Group>);

#[derive(Clone, Debug)]
struct Group {
    include: Vec<Regex>,
    exclude: Vec<Regex>,
    topic: NewTopic,
}

impl CreationRules {
    pub(crate) fn new(connector: &Config) -> Result<Self, Error> {
        let values = define(ConfigDef::default(), connector).parse(connector)?;
        let group = |group: &str| {
            let text = |name: &str| values.text(&format!("{PREFIX}{group}.{name}")).unwrap_or_default();
            let count = |name: &str| {
                let of = |group: &str| values.integer(&format!("{PREFIX}{group}.{name}"));
                of(group).or_else(|| of("default")).unwrap_or(-1)
            };
            let mut configs = with_prefix(connector, &format!("{PREFIX}{group}."));
            configs.retain(|key, _| !GROUP_KEYS.contains(&key.as_str()));
            let topic = NewTopic {
                name: Str::default(),
                partitions: count("partitions") as i32,
                replication_factor: count("replication.factor") as i16,
                assignments: [].into(),
                configs: configs.into_iter().map(|(key, value)| (key.into(), value.into())).collect(),
            };
            Ok(Group { include: patterns(text("include"))?, exclude: patterns(text("exclude"))?, topic })
        };
        let groups: Result<_, String> = group_names(connector).into_iter().map(group).collect();
        groups.map(Self).map_err(Error::config)
    }

    /// How a topic is to be created; `None` if that is left to the brokers.
    pub(crate) fn topic(&self, name: &Str) -> Option<NewTopic> {
        let any = |patterns: &[Regex]| patterns.iter().any(|pattern| pattern.matches(name).unwrap_or(false));
        let group =
            self.0.iter().find(|group| any(&group.include) && !any(&group.exclude)).or(self.0.last())?;
        Some(NewTopic { name: name.clone(), ..group.topic.clone() })
    }
}

/// Creates one topic unless it exists. It waits for as long as the cluster is unavailable.
#[derive(Clone, Debug)]
pub(crate) struct TopicCreator {
    admin: Client<Admin>,
    topic: NewTopic,
    /// Whether an existing topic must have `cleanup.policy=compact`.
    requires_compaction: bool,
    describe_at: Option<Timestamp>,
}

impl TopicCreator {
    pub(crate) fn new(
        cx: &mut Cx<'_>,
        endpoint: &Endpoint,
        client_id: &str,
        topic: NewTopic,
    ) -> Result<Self, Error> {
        let admin = endpoint.admin(cx, client_id)?;
        Ok(Self { admin, topic, requires_compaction: false, describe_at: Some(cx.now.monotonic) })
    }

    pub(crate) fn requiring_compaction(self) -> Self {
        Self { requires_compaction: true, ..self }
    }

    /// Gives the creator in `slot` its share of an input, and empties the slot when the topic exists.
    pub(crate) fn drive(slot: &mut Option<Self>, cx: &mut Cx<'_>, input: &mut Input) -> Result<(), Error> {
        let Some(creator) = slot else { return Ok(()) };
        let result = creator.advance(cx, input);
        if result != Ok(false)
            && let Some(creator) = slot.take()
        {
            creator.admin.close(cx);
        }
        result.map(drop)
    }

    pub(crate) fn next_deadline(slot: &Option<Self>) -> Option<Timestamp> {
        slot.as_ref().and_then(|creator| earliest([creator.admin.next_deadline(), creator.describe_at]))
    }

    fn advance(&mut self, cx: &mut Cx<'_>, input: &mut Input) -> Result<bool, Error> {
        self.admin.drive(cx, input);
        check_authentication(&mut self.admin)?;
        if self.describe_at.take_if(|at| *at <= cx.now.monotonic).is_some() {
            self.call(cx, AdminCall::DescribeTopics(Some(vec![self.topic.name.clone()])));
        }
        let Some(AdminOutcome::Done(_, result)) = self.admin.outcome() else { return Ok(false) };
        match result {
            Ok(AdminReply::Topics(mut topics)) => {
                let described = topics.pop_first().map(|(_, topic)| topic.map(drop));
                self.on_described(cx, described)
            }
            Ok(AdminReply::TopicsCreated(mut topics)) => match topics.pop_first() {
                Some((_, Err(error))) if error.code != ErrorCode::TOPIC_ALREADY_EXISTS => {
                    self.on_error(cx, &error)
                }
                _ => Ok(true),
            },
            Ok(AdminReply::Configs(configs)) => {
                self.check_compaction(configs.into_values().flatten().flatten())
            }
            Ok(_) => Ok(true),
            Err(error @ AdminError::TimedOut(_)) => Ok(self.retry(cx, &error)),
            Err(error) => Err(self.failure(&error)),
        }
    }

    fn on_described(&mut self, cx: &mut Cx<'_>, result: Option<Result<(), ApiError>>) -> Result<bool, Error> {
        let call = match result {
            Some(Ok(())) if self.requires_compaction => {
                let name = self.topic.name.clone();
                AdminCall::DescribeConfigs(vec![ConfigResource { kind: ConfigResourceType::Topic, name }])
            }
            Some(Ok(())) => return Ok(true),
            Some(Err(error)) if error.code != ErrorCode::UNKNOWN_TOPIC_OR_PARTITION => {
                return self.on_error(cx, &error);
            }
            _ => AdminCall::CreateTopics(vec![self.topic.clone()], false),
        };
        self.call(cx, call);
        Ok(false)
    }

    /// As in Kafka, a policy that the client may not describe passes.
    fn check_compaction(&self, mut entries: impl Iterator<Item = ConfigEntry>) -> Result<bool, Error> {
        match entries.find(|entry| &*entry.name == "cleanup.policy").and_then(|entry| entry.value) {
            Some(policy) if &*policy != "compact" => Err(Error::config(format!(
                "The offsets topic {} has cleanup.policy={policy}, which would lose offsets. Set it to compact.",
                self.topic.name
            ))),
            _ => Ok(true),
        }
    }

    fn on_error(&mut self, cx: &mut Cx<'_>, error: &ApiError) -> Result<bool, Error> {
        if ErrorClass::of(error.code).is_retriable() {
            Ok(self.retry(cx, error))
        } else {
            Err(self.failure(error))
        }
    }

    fn retry(&mut self, cx: &mut Cx<'_>, reason: &dyn std::fmt::Display) -> bool {
        let event = Event::warn("cannot create a topic yet").with("topic", self.topic.name.clone());
        cx.observe(event.with("reason", reason.to_string()));
        self.describe_at = Some(cx.now.monotonic.after_ms(RETRY_MS));
        false
    }

    fn failure(&self, reason: &dyn std::fmt::Display) -> Error {
        let NewTopic { name, partitions, replication_factor, .. } = &self.topic;
        Error::new(format!(
            "Cannot create the topic {name} with {partitions} partitions and replication factor {replication_factor}: {reason}"
        ))
    }

    fn call(&mut self, cx: &mut Cx<'_>, call: AdminCall) {
        let id = CallId(cx.rng.bits());
        self.admin.command(cx, AdminCommand::Call(id, call));
    }
}
