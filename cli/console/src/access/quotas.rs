//! Quotas of users, client ids and IP addresses.

use std::collections::BTreeMap;

use klamm_cli_base::access::told;
use klamm_cli_base::exit::{Exit, Failure};
use klamm_core::quota::Entity;
use klamm_wire::{F64, Str};
use maud::{Markup, html};

use super::{done, list_section};
use crate::ui::{self, Table};
use crate::{Done, Visit};

const SET: &str = "/access/quota";

/// The keys of quotas, with their labels.
const QUOTAS: [(&str, &str); 5] = [
    ("producer_byte_rate", "produce rate (bytes/s)"),
    ("consumer_byte_rate", "fetch rate (bytes/s)"),
    ("request_percentage", "request time (% of a thread)"),
    ("controller_mutation_rate", "partition mutations per second"),
    ("connection_creation_rate", "new connections per second"),
];

fn label(key: &str) -> &str {
    QUOTAS.iter().find(|(known, _)| *known == key).map_or(key, |(_, label)| label)
}

pub(super) fn section(visit: &mut Visit<'_>) -> Markup {
    let part = |(kind, name): (&str, Option<&Str>)| {
        name.map_or_else(|| format!("default {kind}"), |name| format!("{kind} {name}"))
    };
    let list = visit.admin.describe_quotas(Vec::new()).and_then(told).map(|quotas| {
        let all = quotas
            .iter()
            .flat_map(|(entity, values)| values.iter().map(move |(key, value)| (entity, key, value)));
        Table::new("Quotas", all)
            .text("Entity", |(entity, ..)| ui::name(&entity.parts().map(part).collect::<Vec<_>>().join(", ")))
            .text("Quota", |(_, key, _)| ui::name(label(key)))
            .number("Limit", |(.., value)| html! { (value.get().to_string()) })
            .or_empty("No quotas are set", "")
            .all()
    });
    let form = visit.form(SET, "/access").map(|form| {
        form.hinted("User", "user", "", "* sets the default")
            .hinted("Client id", "client-id", "", "* sets the default")
            .hinted("IP address", "ip", "", "* sets the default")
            .choice("Quota", "quota", &QUOTAS, "producer_byte_rate")
            .hinted("Limit", "value", "", "empty removes the quota")
            .button("Set quota")
    });
    list_section("Quotas", list, "Set a quota", form, visit.has_failed(SET))
}

pub(crate) fn set(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    let fields = visit.fields;
    let given: Vec<(Str, Option<Str>)> = ["user", "client-id", "ip"]
        .into_iter()
        .filter(|kind| fields.is_set(kind))
        .map(|kind| (kind.into(), Some(fields.text(kind)).filter(|name| *name != "*").map(Str::from)))
        .collect();
    let entity = Entity::of(given.iter().map(|(kind, name)| (kind, name)));
    let Some(entity) = entity.filter(|_| !given.is_empty()) else {
        let why = "enter a user, a client id, both, or an IP address";
        return Err(Failure::new(Exit::Usage, "cannot set the quota", why));
    };
    let key = fields.needed("quota")?;
    let value = fields.number::<f64>("value")?;
    let changes = BTreeMap::from([(Str::from(key), value.map(F64::from))]);
    told(visit.admin.alter_quotas(entity, changes)?)?;
    let names: Vec<String> =
        given.iter().map(|(kind, name)| format!("{kind} {}", name.as_deref().unwrap_or("*"))).collect();
    Ok(done(match value {
        Some(value) => format!("Set {key} of {} to {value}.", names.join(", ")),
        None => format!("Removed the quota {key} of {}.", names.join(", ")),
    }))
}
