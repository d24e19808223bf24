//! The permissions that depend on the body of a request or of its response, and the owners of connectors.

use klamm_connect_api::{Config, Cx};
use klamm_connect_tasks::RunnerSettings;
use klamm_connect_tasks::ownership::{self, OWNER_KEY};
use klamm_service::access::{AclView, Actor, Kind, Operation, Resource};
use klamm_service::{ExchangeId, RequestHead};
use serde_json::Value;

use super::Coordinator;
use super::jobs::{Job, Origin};
use crate::rest::{Change, Command, PutMode, Query, Response};
use crate::secrets;

/// The name of a new connector is in the body.
pub(super) fn check_creation(
    cx: &mut Cx<'_>,
    id: ExchangeId,
    head: &RequestHead,
    command: &Command,
) -> Result<(), Response> {
    let Command::Change(name, Change::Put(_, PutMode::Create, _)) = command else { return Ok(()) };
    let connector = Kind::Connector.named(name);
    cx.audit_resource(id, &connector);
    require(cx, head.caller.actor.as_ref(), Operation::Alter, &connector)
}

/// Removes from the list of connectors those that the caller may not describe. The root names the caller, by which another service
/// knows that its users' permissions apply here.
pub(super) fn fit_to_caller(cx: &Cx<'_>, job: &Job, query: &Query, json: &mut Value) {
    let is_visible = |name: &str| {
        AclView::allows(cx.acls.as_ref(), caller(job), Operation::Describe, &Kind::Connector.named(name))
    };
    match (query, json) {
        (Query::Root, Value::Object(root)) => {
            root.extend(caller(job).map(|actor| ("principal".into(), actor.principal().to_string().into())))
        }
        (Query::Connectors(_), Value::Array(names)) => {
            names.retain(|name| name.as_str().is_some_and(is_visible))
        }
        (Query::Connectors(_), Value::Object(connectors)) => connectors.retain(|name, _| is_visible(name)),
        _ => {}
    }
}

impl Coordinator {
    /// Makes the caller the owner, so that no user edits a connector that runs with another one's permissions. A caller that may
    /// act for others keeps the owner, or names one.
    pub(super) fn assign_owner(
        &self,
        cx: &Cx<'_>,
        job: &Job,
        name: &str,
        config: &mut Config,
    ) -> Result<(), Response> {
        let stored = self.configs.connectors.get(name).and_then(|connector| connector.config.get(OWNER_KEY));
        let named = config.remove(OWNER_KEY).filter(|named| Some(named) != stored);
        let Some(caller) = caller(job) else {
            return named.map_or(Ok(()), |_| {
                Err(Response::error(
                    400,
                    format!("{OWNER_KEY} needs a request to a worker with authentication.method=CLUSTER"),
                ))
            });
        };

        let acts_for_others = require(cx, Some(caller), Operation::ClusterAction, &ownership::worker());
        let owner = match (named, stored) {
            (Some(named), _) => {
                acts_for_others?;
                let name = named.strip_prefix("User:").filter(|name| !name.is_empty());
                Actor::user(name.ok_or_else(|| {
                    Response::error(400, format!("{OWNER_KEY} must have the form User:NAME"))
                })?)
                .encode()
            }
            (None, Some(stored)) if acts_for_others.is_ok() => stored.clone(),
            (None, _) => caller.encode(),
        };
        config.insert(OWNER_KEY.into(), owner);
        self.check_topics(cx, config)
    }

    /// The settings with which a caller's configuration is validated. The worker's files and config providers need a permission.
    pub(super) fn settings_for(
        &self,
        cx: &Cx<'_>,
        job: &Job,
        config: &Config,
    ) -> Result<RunnerSettings, Response> {
        let mut settings = self.config.runner.clone();
        if let Err(denied) = require(cx, caller(job), Operation::Read, &ownership::worker()) {
            if config.contains_key("file")
                || !secrets::variables_in(&[config], &self.config.common.providers).is_empty()
            {
                return Err(denied);
            }
            settings.access.directories.clear();
        }
        Ok(settings)
    }

    /// Refuses early what the tasks of a sink would fail on. They check every topic themselves.
    fn check_topics(&self, cx: &Cx<'_>, config: &Config) -> Result<(), Response> {
        let owner = ownership::owner(config).map_err(|error| Response::error(400, error.message))?;
        let listed = config.get("topics").filter(|list| !self.is_source(config) && !list.contains("${"));
        let mut topics = listed
            .into_iter()
            .flat_map(|list| list.split(','))
            .map(str::trim)
            .filter(|topic| !topic.is_empty());
        topics.try_for_each(|topic| require(cx, owner.as_ref(), Operation::Read, &Kind::TOPIC.named(topic)))
    }
}

fn caller(job: &Job) -> Option<&Actor> {
    if let Origin::Client(_, head, _) = &job.origin { head.caller.actor.as_ref() } else { None }
}

fn require(
    cx: &Cx<'_>,
    actor: Option<&Actor>,
    operation: Operation,
    resource: &Resource,
) -> Result<(), Response> {
    let Some((acls, actor)) = cx.acls.as_ref().zip(actor) else { return Ok(()) };
    acls.policy.check(actor, operation, resource).map_err(|denial| Response::error(403, denial.to_string()))
}
