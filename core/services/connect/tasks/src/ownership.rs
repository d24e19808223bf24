//! The owner of a connector, and what its runs may reach.

use std::sync::Arc;

use klamm_connect_api::{Config, ConnectorType, Cx, Error};
use klamm_service::Str;
use klamm_service::access::{AclView, Actor, Confinement, Kind, Operation, Resource, Scope};

use crate::protocol::Order;
use crate::settings::{RunnerSettings, WorkerOffsets};

/// The key under which a stored configuration has its [encoded](Actor::encode) owner. The API does not show it.
pub const OWNER_KEY: &str = "klamm.owner";

/// The resource that stands for the workers.
pub fn worker() -> Resource {
    Kind::Service.named("connect")
}

/// The owner of a stored configuration.
///
/// # Errors
/// Its key has an invalid value.
pub fn owner(config: &Config) -> Result<Option<Actor>, Error> {
    let decode = |text: &String| {
        Actor::decode(text.as_bytes()).ok_or_else(|| Error::config(format!("{OWNER_KEY} is invalid")))
    };
    config.get(OWNER_KEY).map(decode).transpose()
}

pub(crate) fn offsets_topic(settings: &RunnerSettings) -> Option<Str> {
    if let WorkerOffsets::Topic(topic) = &settings.offsets { Some(topic.name.clone()) } else { None }
}

/// The connector of an order that starts a run, its configuration, and the tasks whose transactional ids the run uses.
pub(crate) fn subject(order: &Order) -> Option<(&Str, &Config, std::ops::Range<u32>)> {
    match order {
        Order::StartConnector { name, config, .. } => Some((name, config, 0..0)),
        Order::StartTask { id, connector, .. } => Some((&id.connector, connector, id.task..id.task + 1)),
        Order::Fence { name, config, tasks, .. } => Some((name, config, 0..*tasks)),
        Order::ReadOffsets { name, config, .. } | Order::AlterOffsets { name, config, .. } => {
            Some((name, config, 0..1))
        }
        Order::Pause(..) | Order::Proceed(_) | Order::Stop(_) => None,
    }
}

/// The limits of one run.
pub(crate) struct Limits {
    pub(crate) settings: Arc<RunnerSettings>,
    pub(crate) confinement: Option<Box<Confinement>>,
}

impl Limits {
    pub(crate) fn new(
        cx: &Cx<'_>,
        settings: &Arc<RunnerSettings>,
        order: &Order,
        kind: Option<ConnectorType>,
    ) -> Result<Self, Error> {
        let mut limits = Self { settings: settings.clone(), confinement: None };
        let Some((name, config, tasks)) = subject(order) else { return Ok(limits) };
        let owner = owner(config)?;
        if owner.is_some() && cx.acls.is_none() {
            return Err(Error::config(
                "The connector has an owner, so it runs only on a worker with authentication.method=CLUSTER",
            ));
        }
        if owner.is_none() && !settings.reserves_state {
            return Ok(limits);
        }

        let named = ["config.storage.topic", "status.storage.topic", "offset.storage.topic"]
            .map(|key| settings.properties.get(key));
        let mut reserved: Vec<_> =
            named.into_iter().flatten().map(|topic| Kind::TOPIC.named(topic.trim())).collect();
        reserved.push(Kind::GROUP.named(&settings.group_id));
        let provided = match kind.filter(|_| !tasks.is_empty()) {
            Some(ConnectorType::Source) => {
                let ids =
                    tasks.map(|task| Kind::TRANSACTIONAL_ID.named(&settings.transactional_id(name, task)));
                ids.chain(offsets_topic(settings).map(|topic| Kind::TOPIC.named(&topic))).collect()
            }
            Some(ConnectorType::Sink) => Some(Kind::GROUP.named(&format!("connect-{name}")))
                .into_iter()
                .filter(|group| !reserved.contains(group))
                .collect(),
            None => Vec::new(),
        };

        let has_files = AclView::allows(cx.acls.as_ref(), owner.as_ref(), Operation::Read, &worker());
        let work = Kind::Connector.named(name);
        let scope =
            Scope { service: "connect", work, owner, reserved, provided, peers: registries(settings) };
        let confinement = limits.confinement.insert(Box::new(Confinement::new(scope)));
        match has_files {
            true if settings.access.directories.is_empty() => {}
            true => confinement.require(Operation::Read, worker()),
            false => Arc::make_mut(&mut limits.settings).access.directories.clear(),
        }
        Ok(limits)
    }
}

/// The URLs of the registries that the worker's own configuration names.
fn registries(settings: &RunnerSettings) -> Vec<String> {
    let lists = settings.properties.iter().filter(|(key, _)| {
        key.ends_with("schema.registry.url") || *key == klamm_connect_transforms::DEFAULT_REGISTRY
    });
    lists
        .filter_map(|(_, urls)| klamm_schema_client::Settings::new(urls).ok())
        .flat_map(|registry| registry.urls)
        .collect()
}
