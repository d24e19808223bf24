//! DescribeClientQuotas, AlterClientQuotas: how much users and clients may take.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use klamm_wire::messages::alter_client_quotas_request;
use klamm_wire::messages::describe_client_quotas_request::ComponentData;
use klamm_wire::messages::describe_client_quotas_response::{EntityData, EntryData, ValueData};
use klamm_wire::messages::{
    AlterClientQuotasRequest, DescribeClientQuotasRequest, DescribeClientQuotasResponse, Response,
};
use klamm_wire::{ErrorCode, F64, Str};

use super::access;
use crate::connection::Call;
use crate::controller::Command;
use crate::edge::Effects;
use crate::node::Node;
use crate::quota::Entity;
use crate::time::Now;

/// How a component of a filter matches: a name, the default, or any of both.
const EXACT: i8 = 0;
const ANY: i8 = 2;

/// The quotas that a filter selects, as this node knows them.
pub(crate) fn describe(
    node: &mut Node,
    _: Now,
    _: &mut Effects,
    _: &Call,
    request: DescribeClientQuotasRequest,
) -> Option<Response> {
    let response = match check(&request.components) {
        Ok(()) => {
            let quotas = node.env.image.quotas().iter();
            let selected = quotas.filter(|(entity, _)| selects(&request, entity));
            let entries = selected.map(|(entity, values)| entry(entity, values.iter())).collect();
            DescribeClientQuotasResponse { entries: Some(entries), ..DescribeClientQuotasResponse::default() }
        }
        Err((error_code, message)) => DescribeClientQuotasResponse {
            error_code,
            error_message: Some(message),
            entries: None,
            ..DescribeClientQuotasResponse::default()
        },
    };
    Some(response.into())
}

/// Every component has to fit; a strict filter names all that an entity consists of.
///
/// Kafka: `ClientQuotasImage.matches`.
fn selects(request: &DescribeClientQuotasRequest, entity: &Entity) -> bool {
    let fits = |component: &ComponentData| {
        let part = entity.parts().find(|(entity_type, _)| **entity_type == *component.entity_type);
        part.is_some_and(|(_, name)| component.match_type == ANY || name == component.r#match.as_ref())
    };
    request.components.iter().all(fits)
        && (!request.strict || entity.parts().count() == request.components.len())
}

fn entry<'a>(entity: &Entity, values: impl Iterator<Item = (&'a Str, &'a F64)>) -> EntryData {
    let part = |(entity_type, name): (&str, Option<&Str>)| EntityData {
        entity_type: entity_type.into(),
        entity_name: name.cloned(),
    };
    EntryData {
        entity: entity.parts().map(part).collect(),
        values: values.map(|(key, value)| ValueData { key: key.clone(), value: *value }).collect(),
    }
}

/// # Errors
/// `INVALID_REQUEST`, `UNSUPPORTED_VERSION`, each with a sentence.
///
/// Kafka: `ClientQuotasImage.describe`.
fn check(components: &[ComponentData]) -> Result<(), (ErrorCode, Str)> {
    let invalid = |message: &str| Err((ErrorCode::INVALID_REQUEST, message.into()));
    let is_of = |other: &ComponentData, kind: &str| *other.entity_type == *kind;
    for (index, component) in components.iter().enumerate() {
        let kind = &*component.entity_type;
        if kind.is_empty() {
            return invalid("Invalid empty entity type.");
        } else if components[..index].iter().any(|other| is_of(other, kind)) {
            return invalid(&format!("Entity type {kind} cannot appear more than once in the filter."));
        } else if !Entity::TYPES.contains(&kind) {
            return Err((ErrorCode::UNSUPPORTED_VERSION, format!("Unsupported entity type {kind}").into()));
        } else if !(EXACT..=ANY).contains(&component.match_type) {
            return invalid(&format!("Unknown match type {}", component.match_type));
        } else if (component.match_type == EXACT) != component.r#match.is_some() {
            return invalid(
                "A filter component must have a match string if and only if its match type is \
                 exact.",
            );
        }
    }
    if components.len() > 1 && components.iter().any(|component| is_of(component, "ip")) {
        return invalid(
            "Invalid entity filter component combination. IP filter component should not be used with user or clientId filter component.",
        );
    }
    Ok(())
}

/// Parks the request until the quotas are committed.
pub(crate) fn alter(
    node: &mut Node,
    now: Now,
    fx: &mut Effects,
    call: &Call,
    request: AlterClientQuotasRequest,
) -> Option<Response> {
    let command = Command::AlterQuotas(request.clone());
    let Err(error) = node.submit_controller(now, fx, Some(call.ticket), command) else {
        if !request.validate_only {
            Node::tell_change(fx, call, &request.entries.iter().map(words).collect::<Vec<_>>());
        }
        return None;
    };
    Some(access::refuse(&request.into(), call.api_version, error))
}

/// What happens to the quotas of an entity.
fn words(entry: &alter_client_quotas_request::EntryData) -> String {
    let part = |part: &alter_client_quotas_request::EntityData| {
        format!("{} {}", part.entity_type, part.entity_name.as_deref().unwrap_or("(default)"))
    };
    let op = |op: &alter_client_quotas_request::OpData| match op.remove {
        true => format!("{} removed", op.key),
        false => format!("{}={}", op.key, op.value.get()),
    };
    let (whom, what): (Vec<_>, Vec<_>) =
        (entry.entity.iter().map(part).collect(), entry.ops.iter().map(op).collect());
    format!("Changed quota of {}: {}", whom.join(", "), what.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: a filter is refused where Kafka refuses it. Source: `ClientQuotasImage.describe`.
    #[test]
    fn filters_make_sense_or_are_refused() {
        let component = |kind: &str, match_type, name: Option<&str>| ComponentData {
            entity_type: kind.into(),
            match_type,
            r#match: name.map(Str::from),
        };
        let (user, client, ip) =
            (component("user", 0, Some("a")), component("client-id", 1, None), component("ip", 2, None));
        for good in [&[][..], &[user.clone(), client.clone()], core::slice::from_ref(&ip)] {
            assert_eq!(check(good), Ok(()));
        }
        for (bad, error) in [
            (&[user.clone(), user.clone()][..], ErrorCode::INVALID_REQUEST),
            (&[user, ip], ErrorCode::INVALID_REQUEST),
            (&[component("", 2, None)], ErrorCode::INVALID_REQUEST),
            (&[component("group", 2, None)], ErrorCode::UNSUPPORTED_VERSION),
            (&[component("user", 3, None)], ErrorCode::INVALID_REQUEST),
            (&[component("user", 0, None)], ErrorCode::INVALID_REQUEST),
            (&[component("user", 1, Some("a"))], ErrorCode::INVALID_REQUEST),
        ] {
            assert_eq!(check(bad).map_err(|(code, _)| code), Err(error), "{bad:?}");
        }
    }
}
