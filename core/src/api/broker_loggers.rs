//! Levels of this broker's loggers, as settings of the resource type `BROKER_LOGGER`.
//!
//! They are no part of the metadata: each broker changes its own, and a request about loggers is never passed on to the controller.
//!
//! Source: KIP-412. Kafka: `RuntimeLoggerManager`.

use alloc::format;
use alloc::vec::Vec;

use klamm_wire::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use klamm_wire::messages::incremental_alter_configs_response::AlterConfigsResourceResponse;
use klamm_wire::messages::{
    IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse, Request, Response,
};
use klamm_wire::{ErrorCode, Str};

use crate::config::{Entry, Kind, Operation, Source};
use crate::controller::Refusal;
use crate::edge::{Effect, Effects};
use crate::loggers::{BROKER_LOGGER_RESOURCE, LOGGERS, Level, Loggers, ROOT_LOGGER};
use crate::node::Node;
use crate::sorted::SortedSet;
use crate::types::BrokerId;

/// A logger, and the level it gets; `None` to follow the root.
type Change = (&'static str, Option<Level>);

/// Whether a request is about loggers alone, which is how clients send it.
pub(crate) fn are_asked(request: &Request) -> bool {
    matches!(request, Request::IncrementalAlterConfigs(request) if are_altered(request))
}

pub(super) fn are_altered(request: &IncrementalAlterConfigsRequest) -> bool {
    let mut resources = request.resources.iter();
    !request.resources.is_empty() && resources.all(|it| it.resource_type == BROKER_LOGGER_RESOURCE)
}

/// Changes levels at once: all that are named for a broker, or none.
pub(super) fn alter(node: &mut Node, fx: &mut Effects, request: &IncrementalAlterConfigsRequest) -> Response {
    let is_repeated =
        |name: &Str| request.resources.iter().filter(|resource| resource.resource_name == *name).count() > 1;
    let mut responses = Vec::new();
    for resource in &request.resources {
        let changes = if is_repeated(&resource.resource_name) {
            Err(invalid("Each resource must appear at most once."))
        } else {
            check_node(node.env.config.node_id, &resource.resource_name).and_then(|()| changes(resource))
        };
        let (error_code, error_message) = match &changes {
            Ok(_) => (ErrorCode::NONE, None),
            Err(refusal) => (refusal.code, refusal.text()),
        };
        for (logger, level) in changes.ok().filter(|_| !request.validate_only).unwrap_or_default() {
            node.loggers.set(logger, level);
            fx.push(Effect::SetLogLevel(logger, level));
        }
        responses.push(AlterConfigsResourceResponse {
            error_code,
            error_message,
            resource_type: resource.resource_type,
            resource_name: resource.resource_name.clone(),
        });
    }
    IncrementalAlterConfigsResponse { throttle_time_ms: 0, responses }.into()
}

/// Every logger with its level, also one that it has from the root.
///
/// # Errors
/// Another broker is meant, or none.
pub(super) fn describe(loggers: &Loggers, node_id: BrokerId, name: &str) -> Result<Vec<Entry>, Refusal> {
    check_node(node_id, name)?;
    let entry = |(name, doc)| Entry {
        name,
        value: Some(loggers.level(name).name().into()),
        source: Source::Logger,
        read_only: false,
        kind: Kind::String,
        doc,
        without_effect: None,
        synonyms: Vec::new(),
    };
    Ok(LOGGERS.into_iter().map(entry).collect())
}

fn changes(resource: &AlterConfigsResource) -> Result<Vec<Change>, Refusal> {
    let names: SortedSet<_> = resource.configs.iter().map(|config| &config.name).collect();
    if names.len() < resource.configs.len() {
        return Err(invalid("Error due to duplicate config keys"));
    }
    resource.configs.iter().map(change).collect()
}

fn change(config: &AlterableConfig) -> Result<Change, Refusal> {
    let name = &config.name;
    let operation = Operation::from_id(config.config_operation);
    if !matches!(operation, Some(Operation::Set | Operation::Delete)) {
        return Err(invalid("A log level can only be set or deleted."));
    }
    let known = LOGGERS.into_iter().find(|(logger, _)| **logger == **name);
    let Some((logger, _)) = known else {
        return Err(Refusal::new(ErrorCode::INVALID_CONFIG, format!("Logger {name} does not exist!")));
    };
    if operation == Some(Operation::Delete) {
        if logger == ROOT_LOGGER {
            return Err(invalid("Removing the log level of the root logger is not allowed"));
        }
        return Ok((logger, None));
    }
    let Some(value) = &config.value else {
        return Err(invalid(&format!("Null value not supported for : {name}")));
    };
    let Some(level) = Level::parse(value) else {
        let levels = Level::ALL.map(Level::name).join(", ");
        let message = format!("Logger {name} cannot have the level {value}; it is one of {levels}");
        return Err(Refusal::new(ErrorCode::INVALID_CONFIG, message));
    };
    Ok((logger, Some(level)))
}

/// Nobody else can change or tell what this node logs.
fn check_node(node_id: BrokerId, name: &str) -> Result<(), Refusal> {
    match name.parse::<BrokerId>() {
        Err(_) => Err(invalid(&format!("Node id must be an integer, but it is: {name}"))),
        Ok(id) if id != node_id => {
            Err(invalid(&format!("Unexpected node id. Expected {node_id}, but received {id}")))
        }
        Ok(_) => Ok(()),
    }
}

fn invalid(message: &str) -> Refusal {
    Refusal::new(ErrorCode::INVALID_REQUEST, message)
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;
    use alloc::vec;

    use super::*;
    use crate::config::Config;

    fn alter_one(node: &mut Node, name: &str, configs: &[(&str, i8, Option<&str>)]) -> (ErrorCode, Effects) {
        let config = |&(name, config_operation, value): &(&str, i8, Option<&str>)| AlterableConfig {
            name: name.into(),
            config_operation,
            value: value.map(Str::from),
        };
        let resource = AlterConfigsResource {
            resource_type: BROKER_LOGGER_RESOURCE,
            resource_name: name.into(),
            configs: configs.iter().map(config).collect(),
        };
        let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
        assert!(are_altered(&request));
        let mut fx = Effects::new();
        let Response::IncrementalAlterConfigs(answer) = alter(node, &mut fx, &request) else {
            unreachable!()
        };
        (answer.responses[0].error_code, fx)
    }

    /// Goal: a level holds from the answer on, for one logger or for all that have none, and is taken back.
    #[test]
    fn loggers_follow_the_root_until_they_have_a_level() {
        let mut node = Node::new(Config::default(), 1);
        let id = format!("{}", node.env.config.node_id);
        let (code, fx) =
            alter_one(&mut node, &id, &[("klamm.groups", 0, Some("DEBUG")), ("root", 0, Some("ERROR"))]);
        assert_eq!(code, ErrorCode::NONE);
        let told = [("klamm.groups", Some(Level::Debug)), ("root", Some(Level::Error))];
        assert_eq!(fx, told.map(|(logger, level)| Effect::SetLogLevel(logger, level)));
        let levels = |node: &Node| {
            let entries = describe(&node.loggers, node.env.config.node_id, &id).expect("it is this node");
            let level =
                |name| entries.iter().find(|entry| entry.name == name).and_then(|it| it.value.clone());
            ["klamm.groups", "klamm.quorum", "root"]
                .map(|name| level(name).expect("it has a level").to_string())
        };
        assert_eq!(levels(&node), ["DEBUG", "ERROR", "ERROR"]);
        assert_eq!(alter_one(&mut node, &id, &[("klamm.groups", 1, None)]).0, ErrorCode::NONE);
        assert_eq!(levels(&node), ["ERROR"; 3]);
    }

    /// Goal: a request with a mistake changes nothing. Source: Kafka's `RuntimeLoggerManagerTest`.
    #[test]
    fn what_is_no_logger_or_no_level_is_refused() {
        let mut node = Node::new(Config::default(), 1);
        let (before, id) = (node.loggers.clone(), format!("{}", node.env.config.node_id));
        let good = ("klamm.disks", 0, Some("TRACE"));
        for (name, wrong, expected) in [
            (&*id, ("no.such", 0, Some("INFO")), ErrorCode::INVALID_CONFIG),
            (&id, ("klamm.groups", 0, Some("info")), ErrorCode::INVALID_CONFIG),
            (&id, ("klamm.groups", 0, None), ErrorCode::INVALID_REQUEST),
            (&id, ("klamm.groups", 2, Some("INFO")), ErrorCode::INVALID_REQUEST),
            (&id, ("root", 1, None), ErrorCode::INVALID_REQUEST),
            (&id, good, ErrorCode::INVALID_REQUEST),
            ("77", ("root", 0, Some("INFO")), ErrorCode::INVALID_REQUEST),
            ("", ("root", 0, Some("INFO")), ErrorCode::INVALID_REQUEST),
        ] {
            assert_eq!(alter_one(&mut node, name, &[good, wrong]), (expected, Effects::new()), "{wrong:?}");
            assert_eq!(node.loggers, before);
        }
    }
}
