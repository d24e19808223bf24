//! What an administrator does.

use klamm_core::security::acl::{Acl, Operation, PatternType, Permission, ResourceType};
use klamm_wire::Str;

use super::super::story::{Action, Nodes, Verb};
use super::super::words::unknown;
use super::head::TOPIC_KEYS;
use super::{Names, Read, Reader};
use crate::network::NodeId;

/// Words that begin such a step.
pub(super) const ADMINISTRATION: &[&str] = &[
    "alter", "create", "delete", "elect", "move", "carry", "upgrade", "add", "remove", "allow", "deny",
    "forget", "limit",
];

impl Names<'_> {
    /// A step of an administrator. The table in `docs/simulate/scenarios.md` has them all.
    pub(super) fn administration(&self, reader: &mut Reader<'_>, verb: &str, waits: bool) -> Read<Action> {
        let verb = match verb {
            "alter" => self.alteration(reader)?,
            "create" => self.creation(reader)?,
            "elect" => Verb::Elect { partition: reader.any_partition(self.scenario)? },
            "delete" => {
                let partition = reader.partition(self.scenario)?;
                reader.keyword("to")?;
                Verb::Delete { partition, offset: reader.number("an offset")? }
            }
            "carry" => {
                let partition = reader.any_partition(self.scenario)?;
                reader.keyword("on")?;
                let on = self.nodes(reader)?;
                reader.keyword("to")?;
                Verb::Carry { partition, on, to: reader.word("a log directory")?.text.as_str().into() }
            }
            "upgrade" => {
                let feature = reader.word("a feature")?.text.as_str().into();
                reader.keyword("to")?;
                Verb::Upgrade { feature, version: reader.number("a version")? }
            }
            "add" | "remove" if reader.take("user") => {
                let logins = self.scenario.clients.iter().filter_map(|client| client.login.as_deref());
                Verb::User { name: one_of(reader, "user", logins)?.into(), exists: verb == "add" }
            }
            "add" | "remove" => {
                reader.keyword("voter")?;
                let node = self.one_node(reader)?;
                Verb::Vote { node, votes: verb == "add", via: self.via(reader)? }
            }
            "allow" => Verb::Rule(self.rule(reader, Permission::Allow)?),
            "deny" => Verb::Rule(self.rule(reader, Permission::Deny)?),
            "forget" => Verb::Forget(self.user(reader)?),
            "limit" => {
                let names = self.scenario.clients.iter().map(|client| client.name.as_str());
                let name = one_of(reader, "client", names.clone())?;
                let client = names.clone().position(|known| known == name).expect("it was just found");
                reader.keyword("to")?;
                Verb::Limit { client, per_second: reader.number("a number of bytes")? }
            }
            _ => {
                let partition = reader.any_partition(self.scenario)?;
                reader.keyword("to")?;
                let mut to = vec![self.one_node(reader)?];
                while reader.peek().is_some_and(|word| word.text != "and") {
                    to.push(self.one_node(reader)?);
                }
                Verb::Move { partition, to }
            }
        };
        let hears = self.and_hears(reader)?;
        // Behind the clients that the file names there is one more, who administrates.
        let client = self.scenario.clients.len();
        Ok(Action::Client { client, verb, hears, waits })
    }

    fn one_node(&self, reader: &mut Reader<'_>) -> Read<NodeId> {
        let column = reader.column();
        match self.nodes(reader)? {
            Nodes::Node(node) => Ok(node),
            _ => Err(reader.line.error(column, "expected a node name such as n0")),
        }
    }

    fn alteration(&self, reader: &mut Reader<'_>) -> Read<Verb> {
        let word = reader.word("a topic")?;
        let known = self.scenario.topics.iter().map(|topic| &*topic.name);
        let Some(topic) = self.scenario.topics.iter().find(|topic| *topic.name == *word.text) else {
            return reader.wrong(word, unknown("topic", &word.text, known));
        };
        let word = reader.word("a setting")?;
        let Some((key, value)) = word.text.split_once('=') else {
            return reader.wrong(word, format!("expected KEY=VALUE, found {:?}", word.text));
        };
        if !TOPIC_KEYS.contains(&key) {
            return reader.wrong(word, unknown("topic setting", key, TOPIC_KEYS.iter().copied()));
        }
        if reader.peek().is_some_and(|word| word.text != "and") {
            return reader.error("a step can alter only one setting");
        }
        Ok(Verb::Alter { topic: topic.name.clone(), key: key.to_owned(), value: value.to_owned() })
    }

    /// Of a topic, by an administrator or somebody else.
    pub(super) fn creation(&self, reader: &mut Reader<'_>) -> Read<Verb> {
        let topic = reader.word("a topic")?.text.as_str().into();
        Ok(Verb::Create { topic, via: self.via(reader)? })
    }

    /// A user that some client has a certificate of.
    fn user(&self, reader: &mut Reader<'_>) -> Read<String> {
        let users = self.scenario.clients.iter().filter_map(|client| client.user.as_deref());
        one_of(reader, "user", users)
    }

    /// `alice to read t`, `alice to read t*`
    fn rule(&self, reader: &mut Reader<'_>, permission: Permission) -> Read<Acl> {
        let user = self.user(reader)?;
        reader.keyword("to")?;
        let word = reader.word("an operation")?;
        let Some(operation) = Operation::parse(&word.text) else {
            let known: Vec<String> =
                Operation::ALL.iter().map(|operation| operation.name().to_lowercase()).collect();
            return reader.wrong(word, unknown("operation", &word.text, known.iter().map(String::as_str)));
        };
        let name = reader.word("a topic, or a prefix followed by *")?.text.as_str();
        let (pattern, name) = match name.strip_suffix('*') {
            Some(beginning) if !beginning.is_empty() => (PatternType::Prefixed, beginning),
            _ => (PatternType::Literal, name),
        };
        Ok(Acl {
            resource_type: ResourceType::Topic,
            pattern,
            name: Str::from(name),
            principal: format!("User:{user}").into(),
            host: "*".into(),
            operation,
            permission,
        })
    }
}

/// One of these words.
fn one_of<'a>(
    reader: &mut Reader<'_>,
    kind: &str,
    known: impl Iterator<Item = &'a str> + Clone,
) -> Read<String> {
    let word = reader.word(&format!("a {kind}"))?;
    if known.clone().any(|known| known == word.text) {
        Ok(word.text.clone())
    } else {
        reader.wrong(word, unknown(kind, &word.text, known))
    }
}
