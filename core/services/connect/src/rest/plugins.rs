//! The responses below `/connector-plugins`.

use std::collections::BTreeMap;

use klamm_connect_api::{Catalog, Config, ConfigDef, ConfigKey, ConfigType, Importance, Validator};
use klamm_connect_transforms::Plugin;
use serde_json::{Value, json};

use super::response::Response;
use crate::secrets::Mask;
use crate::storage::VERSION;
use crate::validation::{Validation, definition};

pub(crate) fn list(catalog: &Catalog, connectors_only: bool) -> Value {
    let entry = |class: &str, kind: Value| json!({"class": class, "type": kind, "version": VERSION});
    let connectors = catalog.classes().iter().map(|class| entry(class.name(), json!(class.connector_type())));
    let others = Plugin::all().filter(|_| !connectors_only);
    connectors.chain(others.map(|plugin| entry(plugin.name(), json!(plugin.plugin_type().name())))).collect()
}

pub(crate) fn keys(catalog: &Catalog, name: &str) -> Result<Value, Response> {
    let connector = catalog.find(name).map(|class| definition(Some(&**class), &Config::new()));
    let definition = connector.or_else(|| Plugin::find(name).map(|plugin| plugin.definition()));
    let definition = definition.ok_or_else(|| Response::error(404, format!("Unknown plugin {name}.")))?;
    Ok(describe(&definition).map(|(_, description)| description).collect())
}

/// `config` has its variables unresolved.
pub(crate) fn validated(validation: &Validation, config: &Config, providers: &[String]) -> Value {
    let Validation { class, definition, errors, warnings, .. } = validation;
    let shown = Mask::new(definition, providers).apply(config);
    let mut messages: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    errors.iter().for_each(|error| messages.entry(&error.key).or_default().push(&error.message));
    let value = |name: &str, key: Option<&ConfigKey>, errors: Vec<&str>| {
        let value = shown.get(name).map(String::as_str).or(key.and_then(|key| key.default));
        let choices = if let Some(Validator::OneOf(choices)) = key.and_then(|key| key.validator) {
            choices
        } else {
            &[]
        };
        json!({"name": name, "value": value, "recommended_values": choices, "errors": errors, "visible": true})
    };
    let (mut configs, mut groups) = (Vec::new(), Vec::new());
    for (key, description) in describe(definition) {
        let errors = messages.remove(&*key.name).unwrap_or_default();
        configs.push(json!({"definition": description, "value": value(&key.name, Some(key), errors)}));
        groups.extend(key.group.as_ref().filter(|group| !groups.contains(group)));
    }
    configs.extend(
        messages
            .into_iter()
            .map(|(name, errors)| json!({"definition": null, "value": value(name, None, errors)})),
    );
    let mut result =
        json!({"name": class, "error_count": errors.len(), "groups": groups, "configs": configs});
    if !warnings.is_empty() {
        result["warnings"] =
            warnings.iter().map(|it| json!({"name": it.key, "message": it.message})).collect();
    }
    result
}

fn describe(definition: &ConfigDef) -> impl Iterator<Item = (&ConfigKey, Value)> {
    let mut orders: BTreeMap<&str, i32> = BTreeMap::new();
    definition.keys().iter().map(move |key| {
        let order = key
            .group
            .as_deref()
            .map_or(-1, |group| *orders.entry(group).and_modify(|it| *it += 1).or_insert(1));
        let importance = match key.importance {
            Importance::High => "HIGH",
            Importance::Medium => "MEDIUM",
            _ => "LOW",
        };
        let description = json!({
            "name": key.name,
            "type": type_name(key.kind),
            "required": key.is_required,
            "default_value": key.default,
            "importance": importance,
            "documentation": key.documentation,
            "group": key.group,
            "order_in_group": order,
            "width": "NONE",
            "display_name": key.name,
            "dependents": [],
        });
        (key, description)
    })
}

fn type_name(kind: ConfigType) -> &'static str {
    match kind {
        ConfigType::Boolean => "BOOLEAN",
        ConfigType::Short => "SHORT",
        ConfigType::Int => "INT",
        ConfigType::Long => "LONG",
        ConfigType::Double => "DOUBLE",
        ConfigType::List => "LIST",
        ConfigType::Class => "CLASS",
        ConfigType::Password => "PASSWORD",
        _ => "STRING",
    }
}
