//! Dynamic changes of keystores and truststores are validated by the broker that will use them, before the controller stores them.
//!
//! Source: Kafka's `ConfigAdminManager.preprocess`.

use alloc::format;
use alloc::vec::Vec;

use klamm_wire::messages::{
    self, AlterConfigsResponse, IncrementalAlterConfigsResponse, Response, alter_configs_response,
    incremental_alter_configs_response,
};
use klamm_wire::{ErrorCode, Str};

use crate::config::{Operation, Overrides, changed_stores, store_of_listener};
use crate::connection::{Call, Ticket};
use crate::edge::{Effect, Effects, Request};
use crate::image::{BROKER_RESOURCE, MetadataImage, Resource};
use crate::node::{Delayed, Node};
use crate::security::acl::{self, CLUSTER, ResourceType};
use crate::sorted::SortedSet;
use crate::time::Now;

/// What a request does to the stores of one broker.
struct StoreChange {
    /// The name of the resource.
    broker: Str,
    /// The broker's dynamic configuration afterwards.
    overrides: Overrides,
    /// The store keys that are set or deleted.
    keys: Vec<Str>,
}

/// The store changes in a request. Those for all brokers at once are left to the controller, which refuses them.
fn store_changes(image: &MetadataImage, request: &messages::Request) -> Vec<StoreChange> {
    let change = |kind: i8, broker: &Str, replaces: bool, values: Vec<(&Str, Option<&Str>)>| {
        if kind != BROKER_RESOURCE || broker.is_empty() {
            return None;
        }
        let mut overrides = image.overrides(&Resource { kind, name: broker.clone() }).clone();
        let mut keys: Vec<Str> = Vec::new();
        if replaces {
            keys.extend(core::mem::take(&mut overrides).keys().cloned());
        }
        for (key, value) in values {
            keys.push(key.clone());
            match value {
                Some(value) => overrides.insert(key.clone(), value.clone()),
                None => overrides.remove(key),
            };
        }
        keys.retain(|key| store_of_listener(key).is_some());
        (!keys.is_empty()).then(|| StoreChange { broker: broker.clone(), overrides, keys })
    };
    let mut changes = Vec::new();
    match request {
        messages::Request::AlterConfigs(request) => {
            for it in &request.resources {
                let values = it.configs.iter().map(|config| (&config.name, config.value.as_ref()));
                changes.extend(change(it.resource_type, &it.resource_name, true, values.collect()));
            }
        }
        messages::Request::IncrementalAlterConfigs(request) => {
            for it in &request.resources {
                let values = it.configs.iter().map(|config| {
                    let deletes = config.config_operation == Operation::Delete as i8;
                    (&config.name, config.value.as_ref().filter(|_| !deletes))
                });
                changes.extend(change(it.resource_type, &it.resource_name, false, values.collect()));
            }
        }
        _ => {}
    }
    changes
}

/// Refuses the change of one broker, and with it the whole request.
pub(super) fn refusal(
    request: &messages::Request,
    broker: &str,
    error_code: ErrorCode,
    reason: &str,
) -> Response {
    macro_rules! refuse {
        ($request:ident, $response:ident, $module:ident) => {{
            let responses = $request.resources.iter().map(|resource| {
                let is_cause =
                    resource.resource_type == BROKER_RESOURCE && *resource.resource_name == *broker;
                let other = format!(
                    "Not applied: the change for broker {broker} in the same request was \
                         rejected."
                );
                $module::AlterConfigsResourceResponse {
                    error_code,
                    error_message: Some(if is_cause { reason.into() } else { other.into() }),
                    resource_type: resource.resource_type,
                    resource_name: resource.resource_name.clone(),
                }
            });
            $response { throttle_time_ms: 0, responses: responses.collect() }.into()
        }};
    }
    match request {
        messages::Request::AlterConfigs(request) => {
            refuse!(request, AlterConfigsResponse, alter_configs_response)
        }
        messages::Request::IncrementalAlterConfigs(request) => {
            refuse!(request, IncrementalAlterConfigsResponse, incremental_alter_configs_response)
        }
        other => unreachable!("{:?} changes no configuration", other.api_key()),
    }
}

impl Node {
    /// Refuses a request that changes stores, or parks it until the driver has opened them. Returns any other request.
    pub(crate) fn hold_store_change(
        &mut self,
        fx: &mut Effects,
        call: &Call,
        request: Request,
    ) -> Option<Request> {
        let changes = store_changes(&self.env.image, &request.body);
        let own = self.own_resource().name;
        let Some(change) = changes.iter().find(|change| change.broker != own).or(changes.first()) else {
            return Some(request);
        };
        match self.listeners_to_check(fx, call, change) {
            Ok(listeners) if listeners.is_empty() => return Some(request),
            Ok(listeners) => {
                let with_stores = |name: Str| (name.clone(), changed_stores(&change.overrides, &name));
                fx.push(Effect::CheckStores(call.ticket, listeners.into_iter().map(with_stores).collect()));
                self.delayed.park(call.ticket, Delayed::StoreChange(call.clone(), request.into()));
            }
            Err((code, reason)) => {
                self.answer(fx, call.ticket, refusal(&request.body, &change.broker, code, &reason))
            }
        }
        None
    }

    fn listeners_to_check(
        &mut self,
        fx: &mut Effects,
        call: &Call,
        change: &StoreChange,
    ) -> Result<SortedSet<Str>, (ErrorCode, Str)> {
        // Before any file is opened: the errors say which files exist.
        if !self.may(fx, call, acl::Operation::AlterConfigs, ResourceType::Cluster, CLUSTER) {
            return Err((ErrorCode::CLUSTER_AUTHORIZATION_FAILED, "Cluster authorization failed.".into()));
        }
        let own = self.own_resource().name;
        if change.broker != own {
            let reason = format!(
                "Unexpected broker id, expected {own}, but received {}. Send a keystore or truststore change to the broker \
                 that will use it.",
                change.broker
            );
            return Err((ErrorCode::INVALID_REQUEST, reason.into()));
        }
        let mut listeners = SortedSet::new();
        for key in &change.keys {
            if let Some(listener) = self.listener_of_store(key) {
                listeners.insert(listener);
            } else if change.overrides.contains_key(key) {
                let reason = format!("{key}: broker {own} has no listener of this name that uses TLS");
                return Err((ErrorCode::INVALID_REQUEST, reason.into()));
            }
        }
        Ok(listeners)
    }

    /// The TLS listener of this node whose store a key configures.
    pub(crate) fn listener_of_store(&self, key: &str) -> Option<Str> {
        let (wanted, _) = store_of_listener(key)?;
        let mut listeners = self.env.config.secured_listeners.iter();
        let found =
            listeners.find(|(name, protocol)| protocol.uses_tls() && name.eq_ignore_ascii_case(wanted));
        found.map(|(name, _)| name.clone())
    }

    /// The driver has opened the stores of a parked request.
    pub(crate) fn on_stores_checked(
        &mut self,
        now: Now,
        fx: &mut Effects,
        ticket: Ticket,
        checked: Result<(), Str>,
    ) {
        // The client may have gone.
        let Some(Delayed::StoreChange(call, request)) = self.delayed.take(ticket) else { return };
        match checked {
            Ok(()) => self.serve_or_forward(now, fx, &call, *request),
            Err(reason) => {
                let response =
                    refusal(&request.body, &self.own_resource().name, ErrorCode::INVALID_REQUEST, &reason);
                self.answer(fx, ticket, response);
            }
        }
    }
}
