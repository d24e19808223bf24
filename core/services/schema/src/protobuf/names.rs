//! Names that Confluent's registry accepts and the linker does not: the fields `_id` and `id` in one message, and one value
//! name in two enums of a scope. The linked form has them with a suffix that no identifier can have.

use std::collections::BTreeSet;

use prost_reflect::{
    DescriptorPool, DynamicMessage, EnumDescriptor, EnumValueDescriptor, FieldDescriptor, Kind,
    MessageDescriptor, Value,
};
use prost_types::{DescriptorProto, EnumDescriptorProto, FieldDescriptorProto};
use serde_json::Value as Json;

use super::{camel_case, qualify};
use crate::{DataError, json_text};

const SEPARATOR: char = '#';

/// The name of a field or an enum value in the schema's text.
pub(super) fn declared(name: &str) -> &str {
    name.split_once(SEPARATOR).map_or(name, |(declared, _)| declared)
}

pub(super) fn field(message: &MessageDescriptor, name: &str) -> Option<FieldDescriptor> {
    message.get_field_by_name(name).or_else(|| message.get_field_by_name(&renamed_field(name)))
}

pub(super) fn value(enumeration: &EnumDescriptor, name: &str) -> Option<EnumValueDescriptor> {
    enumeration
        .get_value_by_name(name)
        .or_else(|| enumeration.get_value_by_name(&renamed_value(enumeration.name(), name)))
}

/// The linker compares fields without case and underscores, so the suffix spells the name in digits.
fn renamed_field(name: &str) -> String {
    name.bytes().fold(format!("{name}{SEPARATOR}"), |all, byte| all + &format!("{byte:02x}"))
}

fn renamed_value(enumeration: &str, name: &str) -> String {
    format!("{name}{SEPARATOR}{enumeration}")
}

/// Renames what would conflict in a scope and below it. `taken` has the full names so far, also those of other files.
pub(super) fn separate(
    scope: &str,
    messages: &mut [DescriptorProto],
    enums: &mut [EnumDescriptorProto],
    taken: &mut BTreeSet<String>,
) {
    let types = messages.iter().map(DescriptorProto::name).chain(enums.iter().map(EnumDescriptorProto::name));
    taken.extend(types.map(|name| qualify(scope, name)));
    for enumeration in enums {
        let (owner, full_names) =
            (enumeration.name().to_owned(), enumeration.value.iter().map(|it| qualify(scope, it.name())));
        let full_names: Vec<_> = full_names.collect();
        for (value, _) in
            enumeration.value.iter_mut().zip(&full_names).filter(|(_, name)| taken.contains(*name))
        {
            value.name = Some(renamed_value(&owner, value.name()));
        }
        taken.extend(full_names);
    }

    for message in messages {
        separate_fields(&mut message.field);
        let scope = qualify(scope, message.name());
        taken.extend(message.field.iter().map(|field| qualify(&scope, field.name())));
        separate(&scope, &mut message.nested_type, &mut message.enum_type, taken);
    }
}

fn separate_fields(fields: &mut [FieldDescriptorProto]) {
    let folded = |field: &FieldDescriptorProto| field.name().replace('_', "").to_ascii_lowercase();
    let json_name =
        |field: &FieldDescriptorProto| field.json_name.clone().unwrap_or_else(|| camel_case(field.name()));
    let (names, json_names) = (repeated(fields.iter().map(folded)), repeated(fields.iter().map(json_name)));
    for field in fields.iter_mut().filter(|field| names.contains(&folded(field))) {
        let unique = Some(json_name(field)).filter(|name| !json_names.contains(name));
        field.json_name = unique.or_else(|| field.name.clone());
        field.name = Some(renamed_field(field.name()));
    }
}

fn repeated(names: impl Iterator<Item = String>) -> BTreeSet<String> {
    let mut seen = BTreeSet::new();
    names.filter(|name| !seen.insert(name.clone())).collect()
}

/// Gives the declarations in a descriptor the names that they have in another form of it.
pub(super) fn copy(from: &DynamicMessage, to: &mut DynamicMessage) {
    for (field, value) in from.fields() {
        if ["name", "json_name"].contains(&field.name()) {
            to.set_field_by_number(field.number(), value.clone());
        } else if let Value::List(sources) = value
            && let Some(Value::List(targets)) = to.get_field_by_number_mut(field.number())
        {
            let pairs = sources
                .iter()
                .filter_map(Value::as_message)
                .zip(targets.iter_mut().filter_map(Value::as_message_mut));
            pairs.for_each(|(from, to)| copy(from, to));
        }
    }
}

pub(super) fn has_renamed(pool: &DescriptorPool) -> bool {
    pool.all_messages().any(|message| message.fields().any(|it| it.name().contains(SEPARATOR)))
        || pool.all_enums().any(|enumeration| enumeration.values().any(|it| it.name().contains(SEPARATOR)))
}

/// A record in JSON, with the names of the linked form.
pub(super) fn to_linked(message: &MessageDescriptor, text: &str) -> Result<String, DataError> {
    let mut json = json_text::parse_record(text)?;
    rename(&Kind::Message(message.clone()), &mut json);
    Ok(json.to_string())
}

fn rename(kind: &Kind, json: &mut Json) {
    match (kind, json) {
        (_, Json::Array(items)) => items.iter_mut().for_each(|item| rename(kind, item)),
        (Kind::Enum(enumeration), Json::String(name)) => {
            if let Some(found) = value(enumeration, name) {
                found.name().clone_into(name);
            }
        }
        (Kind::Message(entry), Json::Object(members)) if entry.is_map_entry() => {
            members.values_mut().for_each(|member| rename(&entry.map_entry_value_field().kind(), member));
        }
        (Kind::Message(message), Json::Object(members)) if message.package_name() != "google.protobuf" => {
            for (mut name, mut member) in std::mem::take(members) {
                if let Some(found) = message.get_field_by_json_name(&name).or_else(|| field(message, &name)) {
                    rename(&found.kind(), &mut member);
                    found.json_name().clone_into(&mut name);
                }
                members.insert(name, member);
            }
        }
        _ => {}
    }
}
