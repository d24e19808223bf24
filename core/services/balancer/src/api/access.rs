//! Whether a caller may use an endpoint.

use std::collections::{BTreeMap, BTreeSet};

use klamm_client::admin::{AdminCall, AdminError};
use klamm_common::security::sasl::LoginError;
use klamm_service::access::{Kind, Need, Operation, RouteAccess};
use klamm_service::http::StatusCode;
use klamm_service::{Caller, ClientSpec, Cx, Proof, RequestHead};
use klamm_wire::ErrorCode;

use super::error::Error;
use crate::calls::Calls;
use crate::config::{Authorization, Config};

/// Cruise Control's roles. Each includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Role {
    Viewer,
    User,
    Admin,
}

const ROLES: [(Role, &str); 3] = [(Role::Viewer, "VIEWER"), (Role::User, "USER"), (Role::Admin, "ADMIN")];

/// Asks Kafka about the caller's permission, with the caller's credentials and a request that names no partition.
#[derive(Clone, Debug)]
pub(super) struct Check {
    pub(super) calls: Calls,
    role: Role,
}

/// The permission on the balancer that stands for the role of a request's endpoint.
pub(crate) fn declared(config: &Config, head: &RequestHead) -> RouteAccess {
    let operation = match super::endpoints::find(config, &head.method, head.uri.path()) {
        Ok((_, Role::Viewer)) | Err(_) => Operation::Describe,
        Ok((_, Role::User)) => Operation::Read,
        Ok((_, Role::Admin)) => Operation::Alter,
    };
    RouteAccess {
        is_change: operation == Operation::Alter,
        ..Need::Permission(operation, Kind::Service.named("balancer")).into()
    }
}

/// `Ok(None)` if the caller is authorized, and `Ok(Some(..))` if Kafka has to decide.
pub(super) fn authorize(
    cx: &mut Cx<'_, ()>,
    config: &Config,
    head: &RequestHead,
    role: Role,
) -> Result<Option<Check>, Error> {
    match config.authorization {
        Authorization::None => Ok(None),
        Authorization::Roles => {
            let sufficient = ROLES.iter().filter(|(it, _)| *it >= role).map(|(_, name)| *name);
            let sufficient: Vec<_> = sufficient.collect();
            match head
                .caller
                .roles
                .iter()
                .any(|own| sufficient.iter().any(|name| name.eq_ignore_ascii_case(own)))
            {
                true => Ok(None),
                false => Err(Error::new(
                    StatusCode::FORBIDDEN,
                    format!("this endpoint needs the role {}", sufficient.join(" or ")),
                )),
            }
        }
        Authorization::Kafka(mechanism) => {
            let why = "send your Kafka credentials: a password with Basic authentication, or a bearer token";
            let credentials = head
                .caller
                .credentials(mechanism)
                .ok_or_else(|| Error::new(StatusCode::UNAUTHORIZED, why))?;
            let mut calls = Calls::open(cx, ClientSpec::default().as_caller(credentials), config.timeout_ms);
            let call = match role {
                Role::Admin => AdminCall::Reassign(BTreeMap::new(), true),
                _ => AdminCall::ListReassignments(Some(BTreeSet::new())),
            };
            calls.start(cx, vec![call]);
            Ok(Some(Check { calls, role }))
        }
    }
}

impl Check {
    /// The decision, once there is one.
    pub(super) fn poll(&mut self) -> Option<Result<(), Error>> {
        let (status, message) = match self.calls.take_refusal() {
            Some(why @ (LoginError::Refused(_) | LoginError::Mechanism(_))) => {
                (StatusCode::UNAUTHORIZED, format!("Kafka rejected your credentials: {why}"))
            }
            Some(why) => (StatusCode::SERVICE_UNAVAILABLE, format!("cannot check your credentials: {why}")),
            None => match self.calls.finished()?.pop()? {
                Ok(_) => return Some(Ok(())),
                Err(AdminError::Refused(ErrorCode::CLUSTER_AUTHORIZATION_FAILED)) => {
                    let operation = if self.role == Role::Admin { "Alter" } else { "Describe" };
                    (
                        StatusCode::FORBIDDEN,
                        format!("this endpoint needs the permission {operation} on the cluster"),
                    )
                }
                Err(error) => {
                    (StatusCode::SERVICE_UNAVAILABLE, format!("cannot check your permissions: {error}"))
                }
            },
        };
        Some(Err(Error::new(status, message)))
    }
}

/// The name of an authorized caller in plans and logs.
pub(super) fn identity(config: &Config, caller: &Caller) -> String {
    match (&caller.principal, &caller.proof, config.authorization) {
        (Some(principal), ..) => principal.name.to_string(),
        (None, Some(Proof::Password(name, _)), Authorization::Kafka(_)) => name.to_string(),
        _ => caller.address.map(|address| address.to_string()).unwrap_or_default(),
    }
}
