//! Topic creation: the rules of `topic.creation.*`, and the requests that make sure that a topic exists.

use klamm_client::admin::NewTopic;
use klamm_connect_api::client::with_prefix;
use klamm_connect_api::{Config, ConfigDef, ConfigKey, ConfigType, Cx, Error, Input, Validator};
use klamm_connect_transforms::java::Regex;
use klamm_service::config::keys::POSITIVE_OR_DEFAULT;
use klamm_service::state_topic::{Cleanup, SetupError, TopicSetup, TopicSpec};
use klamm_service::{Event, Timestamp};
use klamm_wire::Str;

use crate::clients::{Endpoint, check_refusal};

pub(crate) const PREFIX: &str = "topic.creation.";
pub(crate) const GROUPS: &str = "topic.creation.groups";
const GROUP_KEYS: [&str; 4] = ["include", "exclude", "replication.factor", "partitions"];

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
    pub(crate) fn topic(&self, name: &Str) -> Result<Option<NewTopic>, Error> {
        let any = |patterns: &[Regex]| {
            let mut outcomes = patterns.iter().map(|pattern| pattern.matches(name));
            outcomes.find(|outcome| *outcome != Ok(false)).unwrap_or(Ok(false)).map_err(Error::config)
        };
        let mut chosen = self.0.last();
        for group in &self.0 {
            if any(&group.include)? && !any(&group.exclude)? {
                chosen = Some(group);
                break;
            }
        }
        Ok(chosen.map(|group| NewTopic { name: name.clone(), ..group.topic.clone() }))
    }
}

/// Creates one topic unless it exists. It waits for as long as the cluster is unavailable.
#[derive(Clone, Debug)]
pub(crate) struct TopicCreator {
    setup: TopicSetup,
    topic: NewTopic,
}

impl TopicCreator {
    pub(crate) fn new(
        cx: &mut Cx<'_>,
        endpoint: &Endpoint,
        client_id: &str,
        topic: NewTopic,
    ) -> Result<Self, Error> {
        Self::start(cx, endpoint, client_id, TopicSpec::new(topic))
    }

    /// For an offsets topic. One that exists must have `cleanup.policy=compact`.
    pub(crate) fn compacted(
        cx: &mut Cx<'_>,
        endpoint: &Endpoint,
        client_id: &str,
        topic: NewTopic,
    ) -> Result<Self, Error> {
        Self::start(
            cx,
            endpoint,
            client_id,
            TopicSpec { cleanup: Cleanup::CompactIfDescribable, ..TopicSpec::new(topic) },
        )
    }

    /// Gives the creator in `slot` its share of an input, and empties the slot when the topic exists.
    pub(crate) fn drive(slot: &mut Option<Self>, cx: &mut Cx<'_>, input: &mut Input) -> Result<(), Error> {
        let Some(creator) = slot else { return Ok(()) };
        let result = match creator.setup.drive(cx, input) {
            None => return Ok(()),
            Some(Ok(_)) => Ok(()),
            Some(Err(error)) if error.is_retriable() => {
                let event =
                    Event::warn("cannot create a topic yet").with("topic", creator.topic.name.clone());
                cx.observe(event.with("reason", error.to_string()));
                return Ok(());
            }
            Some(Err(error)) => creator.fail(error),
        };

        slot.take().into_iter().for_each(|creator| creator.setup.close(cx));
        result
    }

    pub(crate) fn next_deadline(slot: &Option<Self>) -> Option<Timestamp> {
        slot.as_ref()?.setup.next_deadline()
    }

    fn start(cx: &mut Cx<'_>, endpoint: &Endpoint, client_id: &str, spec: TopicSpec) -> Result<Self, Error> {
        let (access, topic) = (endpoint.access(cx, client_id)?, spec.topic.clone());
        Ok(Self { setup: TopicSetup::new(cx, &access, endpoint.admin_timeout_ms()?, vec![spec]), topic })
    }

    fn fail(&self, error: SetupError) -> Result<(), Error> {
        let NewTopic { name, partitions, replication_factor, .. } = &self.topic;
        let reason = match error {
            SetupError::Authentication(refusal) => return check_refusal(Some(refusal)),
            SetupError::NotCompacted(_, policy) => {
                return Err(Error::config(format!(
                    "The offsets topic {name} has cleanup.policy={policy}, which would lose offsets. Set it to compact."
                )));
            }
            SetupError::Refused(_, _, error) => error.to_string(),
            error => error.to_string(),
        };
        Err(Error::new(format!(
            "Cannot create the topic {name} with {partitions} partitions and replication factor {replication_factor}: {reason}"
        )))
    }
}
