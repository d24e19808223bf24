//! `klamm quota`.

use std::collections::BTreeMap;

use clap::{Args, Subcommand};
use klamm_client::admin::{QuotaMatch, QuotasByEntity};
use klamm_core::quota::{Entity, Part};
use klamm_wire::{F64, Str};
use serde_json::{Map, Value, json};

use crate::connection::{AdminSession, ClusterOptions};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::properties::parse_setting;
use crate::render::{print_json, print_line, print_table};

/// Shows and changes how much users, clients and addresses may take.
#[derive(Debug, Args)]
pub struct Quota {
    #[command(flatten)]
    cluster: ClusterOptions,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Lists all quotas, or those of one entity
    List(Whose),
    /// Sets quotas
    Set {
        #[command(flatten)]
        whose: Whose,
        /// producer_byte_rate, consumer_byte_rate, controller_mutation_rate; for IP addresses, connection_creation_rate
        #[arg(required = true, value_name = "NAME=VALUE", value_parser = parse_setting)]
        quotas: Vec<(String, String)>,
    },
    /// Removes quotas
    Unset {
        #[command(flatten)]
        whose: Whose,
        /// For example producer_byte_rate
        #[arg(required = true, value_name = "NAME")]
        quotas: Vec<String>,
    },
}

/// Whom a quota is for. A user and a client id together are one client of that user.
#[derive(Debug, Args)]
struct Whose {
    /// A user
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// The default for users without a quota of their own
    #[arg(long, visible_alias = "default-user", conflicts_with = "user")]
    each_user: bool,
    /// A client id (`client.id`)
    #[arg(long, value_name = "ID")]
    client_id: Option<String>,
    /// The default for client ids without a quota of their own
    #[arg(long, visible_alias = "default-client-id", conflicts_with = "client_id")]
    each_client_id: bool,
    /// An IP address
    #[arg(long, value_name = "ADDRESS", conflicts_with_all = ["user", "each_user", "client_id", "each_client_id"])]
    ip: Option<String>,
    /// The default for IP addresses without a quota of their own
    #[arg(long, visible_alias = "default-ip", conflicts_with_all = ["ip", "user", "each_user", "client_id", "each_client_id"])]
    each_ip: bool,
}

impl Whose {
    /// Whom the options name; nobody if there is none.
    fn entity(&self) -> Entity {
        let part = |name: &Option<String>, is_default: bool| match name {
            Some(name) => Part::Named(name.as_str().into()),
            None if is_default => Part::Default,
            None => Part::Absent,
        };
        Entity {
            user: part(&self.user, self.each_user),
            client_id: part(&self.client_id, self.each_client_id),
            ip: part(&self.ip, self.each_ip),
        }
    }

    fn needed(&self) -> Result<Entity, Failure> {
        let entity = self.entity();
        if entity == Entity::default() {
            let why = "use --user, --client-id or --ip, or a default such as --default-user";
            return Err(Failure::new(Exit::Usage, "no quota entity is specified", why));
        }
        Ok(entity)
    }
}

impl Quota {
    pub(super) fn run(self, context: &Context) -> Outcome {
        let (entity, changes) = match self.action {
            Action::List(whose) => {
                print(context, &describe(&mut AdminSession::open(&self.cluster)?, &whose.entity())?);
                return Ok(());
            }
            Action::Set { whose, quotas } => (whose.needed()?, parse(&quotas)?),
            Action::Unset { whose, quotas } => {
                (whose.needed()?, quotas.iter().map(|key| (key.as_str().into(), None)).collect())
            }
        };
        let mut admin = AdminSession::open(&self.cluster)?;
        let known = describe(&mut admin, &entity)?.remove(&entity).unwrap_or_default();
        let mut unset = changes.iter().filter(|(_, value)| value.is_none());
        if let Some((missing, _)) = unset.find(|(key, _)| !known.contains_key(*key)) {
            let why = format!("{} has no quota {missing}", whom(&entity));
            return Err(Failure::new(Exit::Failure, "cannot remove the quota", why));
        }
        let changed = admin.alter_quotas(entity.clone(), changes.clone())?;
        changed.map_err(|error| Failure::new(Exit::Failure, "cannot change quotas", error))?;

        // The broker that describes the quotas may not have received the change yet.
        let mut found = describe(&mut admin, &entity)?;
        apply(&mut found, entity, changes);
        print(context, &found);
        Ok(())
    }
}

/// What is to be set, by name.
fn parse(quotas: &[(String, String)]) -> Result<BTreeMap<Str, Option<F64>>, Failure> {
    let quota = |(key, value): &(String, String)| {
        let number = value.trim().parse::<f64>().map_err(|_| {
            Failure::new(Exit::Usage, format!("{key} cannot be set"), format!("`{value}` is not a number"))
        })?;
        Ok((key.as_str().into(), Some(number.into())))
    };
    quotas.iter().map(quota).collect()
}

fn describe(admin: &mut AdminSession, entity: &Entity) -> Result<QuotasByEntity, Failure> {
    let part = |(entity_type, name): (&'static str, Option<&Str>)| {
        (entity_type, name.map_or(QuotaMatch::Default, |name| QuotaMatch::Named(name.clone())))
    };
    let found = admin.describe_quotas(entity.parts().map(part).collect())?;
    found.map_err(|error| Failure::new(Exit::Failure, "cannot show quotas", error))
}

fn apply(found: &mut QuotasByEntity, entity: Entity, changes: BTreeMap<Str, Option<F64>>) {
    let quotas = found.entry(entity).or_default();
    for (key, value) in changes {
        match value {
            Some(value) => quotas.insert(key, value),
            None => quotas.remove(&key),
        };
    }
    found.retain(|_, quotas| !quotas.is_empty());
}

fn print(context: &Context, found: &QuotasByEntity) {
    if context.is_json() {
        return print_json(&Value::Array(found.iter().map(as_json).collect()));
    }
    if found.is_empty() {
        return print_line("no quotas");
    }
    let rows = found.iter().flat_map(|(entity, values)| {
        let row = |(key, value): (&Str, &F64)| vec![whom(entity), key.to_string(), value.get().to_string()];
        values.iter().map(row)
    });
    print_table(context, &["WHO", "QUOTA", "VALUE"], rows.collect());
}

fn whom(entity: &Entity) -> String {
    let part = |(entity_type, name): (&str, Option<&Str>)| match name {
        Some(name) => format!("{entity_type} {name}"),
        None => format!("default {entity_type}"),
    };
    entity.parts().map(part).collect::<Vec<_>>().join(", ")
}

/// A type without a name is the default.
fn as_json((entity, values): (&Entity, &BTreeMap<Str, F64>)) -> Value {
    let whose =
        entity.parts().map(|(entity_type, name)| (entity_type.to_owned(), json!(name.map(|name| &**name))));
    let values = values.iter().map(|(key, value)| (key.to_string(), json!(value.get())));
    json!({ "for": whose.collect::<Map<_, _>>(), "quotas": values.collect::<Map<_, _>>() })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: the result of a change is shown, also if the broker still describes the state before it.
    #[test]
    fn a_change_is_shown_before_the_broker_has_it() {
        let entity = Entity { user: Part::Default, ..Entity::default() };
        let (key, rate) = (Str::from("producer_byte_rate"), F64::from(1_000.0));
        let mut found = QuotasByEntity::new();

        apply(&mut found, entity.clone(), [(key.clone(), Some(rate))].into());
        assert_eq!(found[&entity][&key], rate);
        apply(&mut found, entity, [(key, None)].into());
        assert!(found.is_empty());
    }
}
