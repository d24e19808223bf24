//! What `kafka-configs` sets for users, clients and addresses: passwords and quotas.

use std::collections::BTreeMap;

use klamm_client::admin::{QuotaMatch, UserChange};
use klamm_core::quota::Entity;
use klamm_core::security::sasl::Scram;
use klamm_wire::{F64, Str};

use super::entities::Chosen;
use crate::connection::{AdminSession, all_or_failure};
use crate::exit::{Exit, Failure, Outcome};
use crate::render::print_line;
use crate::users::NewUser;

/// What a type of entity is called in requests; `None` for those that have no quotas.
pub(super) fn quota_type(entity_type: &str) -> Option<&'static str> {
    match entity_type {
        "users" => Some("user"),
        "clients" => Some("client-id"),
        "ips" => Some("ip"),
        _ => None,
    }
}

fn type_of(entity_type: &str) -> &'static str {
    quota_type(entity_type).expect("only entities with quotas come here")
}

fn refused(error: impl std::fmt::Display) -> Failure {
    Failure::new(Exit::Failure, "Error while executing config command", error)
}

/// Shows quotas, and for users alone whether they can log in.
///
/// Kafka: `ConfigCommand.describeClientQuotaAndUserScramCredentialConfigs`.
pub(super) fn describe(admin: &mut AdminSession, chosen: &Chosen) -> Outcome {
    let of = |(kind, name): &(String, Option<String>)| {
        let names = match name.as_deref() {
            None => QuotaMatch::Any,
            Some("") => QuotaMatch::Default,
            Some(name) => QuotaMatch::Named(name.into()),
        };
        (type_of(kind), names)
    };
    for (entity, values) in admin.describe_quotas(chosen.iter().map(of).collect())?.map_err(refused)? {
        let values: Vec<String> =
            values.iter().map(|(key, value)| format!("{key}={}", java_double(value.get()))).collect();
        print_line(&format!("Quota configs for {} are {}", entity_name(&entity), values.join(", ")));
    }
    let [(kind, name)] = &chosen[..] else { return Ok(()) };
    if kind != "users" || name.as_deref() == Some("") {
        return Ok(());
    }
    let asked = name.iter().map(|name| name.as_str().into()).collect();
    for (name, known) in admin.describe_users(asked)? {
        let Ok(known) = known else { continue };
        let of = |(scram, iterations): &(Scram, u32)| format!("{}=iterations={iterations}", scram.name());
        let known: Vec<String> = known.iter().map(of).collect();
        let known = known.join(", ");
        print_line(&format!("SCRAM credential configs for user-principal '{name}' are {known}"));
    }
    Ok(())
}

fn entity_name(entity: &Entity) -> String {
    let part = |(kind, name): (&str, Option<&Str>)| {
        let kind = if kind == "user" { "user-principal" } else { kind };
        name.map_or_else(|| format!("the default {kind}"), |name| format!("{kind} '{name}'"))
    };
    entity.parts().map(part).collect::<Vec<_>>().join(", ")
}

/// Sets passwords or quotas, and takes them back.
///
/// Kafka: `ConfigCommand.alterConfig`.
pub(super) fn alter(
    admin: &mut AdminSession,
    chosen: &Chosen,
    set: &BTreeMap<String, String>,
    unset: &[&str],
) -> Outcome {
    let is_password = |key: &str| Scram::parse(key).is_some();
    let passwords =
        set.keys().map(String::as_str).chain(unset.iter().copied()).filter(|key| is_password(key)).count();
    match (&chosen[..], passwords) {
        (_, 0) => alter_quotas(admin, chosen, set, unset),
        ([(kind, Some(name))], _) if kind == "users" && !name.is_empty() => {
            if passwords < set.len() + unset.len() {
                let why = "use separate commands for credentials and quotas";
                return Err(Failure::new(
                    Exit::Usage,
                    "Cannot alter both quota and SCRAM credential configs",
                    why,
                ));
            }
            alter_passwords(admin, name, set, unset)
        }
        _ => Err(Failure::new(
            Exit::Usage,
            "this entity cannot have SCRAM credentials",
            "specify a single user by name",
        )),
    }
}

fn alter_passwords(
    admin: &mut AdminSession,
    name: &str,
    set: &BTreeMap<String, String>,
    unset: &[&str],
) -> Outcome {
    let scram = |key: &str| Scram::parse(key).expect("every key is one");
    let mut changes = Vec::new();
    for (key, value) in set {
        changes.push(NewUser::of_config(name, scram(key), value)?.into_change());
    }
    changes.extend(unset.iter().map(|key| UserChange::Remove(name.into(), scram(key))));
    // A request changes each user once.
    for change in changes {
        all_or_failure("Error while executing config command", admin.alter_users(vec![change])?)?;
    }
    Ok(())
}

fn alter_quotas(
    admin: &mut AdminSession,
    chosen: &Chosen,
    set: &BTreeMap<String, String>,
    unset: &[&str],
) -> Outcome {
    let mut entity = Entity::default();
    for (kind, name) in chosen {
        let name = name.as_deref().expect("each type has a name");
        let part = entity.part(type_of(kind)).expect("it is one of its types");
        *part = Entity::named(name);
    }
    if !unset.is_empty() {
        let filter = chosen.iter().map(|(kind, name)| match name.as_deref() {
            Some(name) if !name.is_empty() => (type_of(kind), QuotaMatch::Named(name.into())),
            _ => (type_of(kind), QuotaMatch::Default),
        });
        let known = admin.describe_quotas(filter.collect())?.map_err(refused)?;
        let is_set = |key: &str| known.values().any(|values| values.contains_key(key));
        let missing: Vec<&str> = unset.iter().copied().filter(|key| !is_set(key)).collect();
        if !missing.is_empty() {
            let what = format!("Invalid config(s): {}", missing.join(","));
            return Err(Failure::new(
                Exit::Failure,
                what,
                format!("{} has no such quota", entity_name(&entity)),
            ));
        }
    }
    let mut changes: BTreeMap<Str, Option<F64>> = unset.iter().map(|key| ((*key).into(), None)).collect();
    for (key, value) in set {
        let number: f64 = value.trim().parse().map_err(|_| {
            let what = format!("Cannot parse quota configuration value for {key}: {value}");
            Failure::new(Exit::Usage, what, "expected a number")
        })?;
        changes.insert(key.as_str().into(), Some(number.into()));
    }
    admin.alter_quotas(entity, changes)?.map_err(refused)
}

/// A number as Java prints it.
///
/// Source: `Double.toString`.
fn java_double(value: f64) -> String {
    let size = value.abs();
    if size == 0.0 || (1e-3..1e7).contains(&size) || !value.is_finite() {
        return format!("{value:?}");
    }
    let text = format!("{value:E}");
    match text.split_once('E') {
        Some((digits, exponent)) if !digits.contains('.') => format!("{digits}.0E{exponent}"),
        _ => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: scripts find the numbers that Kafka's tool prints. Source: `Double.toString`.
    #[test]
    fn numbers_are_javas() {
        for (value, text) in [
            (0.0, "0.0"),
            (1024.0, "1024.0"),
            (0.5, "0.5"),
            (9_999_999.0, "9999999.0"),
            (10_000_000.0, "1.0E7"),
            (20_971_520.0, "2.097152E7"),
        ] {
            assert_eq!(java_double(value), text);
        }
    }

    /// Goal: an entity is named as Kafka's tool names it. Source: `ConfigCommand.describeQuotaConfigs`.
    #[test]
    fn entities_have_kafkas_names() {
        let both = Entity { user: Entity::named("a"), client_id: Entity::named(""), ..Entity::default() };
        assert_eq!(entity_name(&both), "user-principal 'a', the default client-id");
    }
}
