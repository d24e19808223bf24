//! The rules that the linker does not check, and the limits that keep linking linear.

use std::collections::BTreeSet;

use prost_types::field_descriptor_proto::{Label, Type};
use prost_types::{DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto};

use super::{Problem, child, constant, indexes, is_identifier, options, qualify, simple_name, tag};
use crate::limits::{PROTOBUF_DEPTH, PROTOBUF_NAME_BYTES, PROTOBUF_RANGES};

/// Checks a file before it is linked. It is not changed.
pub(super) fn file(file: &mut FileDescriptorProto) -> Result<(), Problem> {
    if !matches!(file.syntax.as_deref(), None | Some("proto2" | "proto3")) {
        let message = format!("the syntax '{}' is not supported; use proto2 or proto3", file.syntax());
        return Err(Problem::invalid(&[], message));
    }
    let package = file.package();
    if !package.is_empty() {
        length(&[tag::FILE_PACKAGE], package.len())?;
        package.split('.').try_for_each(|part| name(&[tag::FILE_PACKAGE], "", part))?;
    }
    let mut imports = BTreeSet::new();
    if let Some(at) = file.dependency.iter().position(|import| !imports.insert(import)) {
        let message = format!("'{}' is imported twice", file.dependency[at]);
        return Err(Problem::invalid(&child(&[], tag::FILE_IMPORT, at), message));
    }
    for (at, it) in file.message_type.iter().enumerate() {
        message(&child(&[], tag::FILE_MESSAGE, at), package, it)?;
    }
    for (at, it) in file.enum_type.iter().enumerate() {
        enumeration(&child(&[], tag::FILE_ENUM, at), package, it)?;
    }
    fields(&[], tag::FILE_EXTENSION, package, &file.extension, &file.message_type)?;
    for (at, service) in file.service.iter().enumerate() {
        let path = child(&[], tag::FILE_SERVICE, at);
        name(&path, package, service.name())?;
        let scope = qualify(package, service.name());
        service.method.iter().try_for_each(|method| name(&path, &scope, method.name()))?;
    }
    option_depths(file)
}

fn message(path: &[i32], scope: &str, it: &DescriptorProto) -> Result<(), Problem> {
    if path.len() > 2 * PROTOBUF_DEPTH {
        return Err(Problem::too_large(
            path,
            format!("messages are nested more than {PROTOBUF_DEPTH} levels deep"),
        ));
    }
    name(path, scope, it.name())?;
    let scope = &qualify(scope, it.name());
    let reserved = it.reserved_range.iter().map(|range| (range.start(), range.end()));
    let numbers = reserved.chain(it.extension_range.iter().map(|range| (range.start(), range.end())));
    ranges(path, scope, numbers.map(|(start, end)| (start.into(), i64::from(end) - 1)).collect())?;
    let names = it.field.iter().map(FieldDescriptorProto::name);
    reserved_names(path, tag::MESSAGE_FIELD, &it.reserved_name, names)?;
    if (indexes::is_implied(it) || indexes::is_declared_entry(it)) && !is_map_entry(it) {
        let message = format!("the map entry '{scope}' must have exactly the fields key = 1 and value = 2");
        return Err(Problem::invalid(path, message));
    }
    fields(path, tag::MESSAGE_FIELD, scope, &it.field, &it.nested_type)?;
    fields(path, tag::MESSAGE_EXTENSION, scope, &it.extension, &it.nested_type)?;
    it.oneof_decl.iter().try_for_each(|oneof| name(path, scope, oneof.name()))?;
    for (at, nested) in it.enum_type.iter().enumerate() {
        enumeration(&child(path, tag::MESSAGE_ENUM, at), scope, nested)?;
    }
    for (at, nested) in it.nested_type.iter().enumerate() {
        message(&child(path, tag::MESSAGE_NESTED, at), scope, nested)?;
    }
    Ok(())
}

fn is_map_entry(entry: &DescriptorProto) -> bool {
    let is = |field: &FieldDescriptorProto, name, number| {
        (field.name(), field.number(), field.label()) == (name, number, Label::Optional)
            && field.oneof_index.is_none()
    };
    let [key, value] = entry.field.as_slice() else { return false };
    is(key, "key", 1)
        && is(value, "value", 2)
        && key.type_name().is_empty()
        && !matches!(key.r#type(), Type::Double | Type::Float | Type::Bytes)
}

fn fields(
    path: &[i32],
    tag: i32,
    scope: &str,
    fields: &[FieldDescriptorProto],
    siblings: &[DescriptorProto],
) -> Result<(), Problem> {
    let mut groups: BTreeSet<_> = siblings.iter().map(DescriptorProto::name).collect();
    for (at, field) in fields.iter().enumerate() {
        let path = child(path, tag, at);
        name(&path, scope, field.name())?;
        let has_type = field.r#type.map_or(!field.type_name().is_empty(), |it| Type::try_from(it).is_ok());
        if !has_type || (field.r#type() == Type::Group && !groups.remove(simple_name(field.type_name()))) {
            let message = format!("the field '{}' has no valid type", qualify(scope, field.name()));
            return Err(Problem::invalid(&path, message));
        }
    }
    Ok(())
}

fn enumeration(path: &[i32], scope: &str, it: &EnumDescriptorProto) -> Result<(), Problem> {
    name(path, scope, it.name())?;
    let numbers = it.reserved_range.iter().map(|range| (range.start().into(), range.end().into()));
    ranges(path, it.name(), numbers.collect())?;
    reserved_names(path, tag::ENUM_VALUE, &it.reserved_name, it.value.iter().map(|value| value.name()))?;
    let mut values = it.value.iter().enumerate();
    values.try_for_each(|(at, value)| name(&child(path, tag::ENUM_VALUE, at), scope, value.name()))
}

/// Checks inclusive ranges.
fn ranges(path: &[i32], owner: &str, mut ranges: Vec<(i64, i64)>) -> Result<(), Problem> {
    if ranges.len() > PROTOBUF_RANGES {
        let message = format!("'{owner}' has more than {PROTOBUF_RANGES} reserved and extension ranges");
        return Err(Problem::too_large(path, message));
    }
    ranges.sort_unstable();
    if let Some((first, last)) = ranges.iter().find(|(first, last)| first > last) {
        return Err(Problem::invalid(path, format!("the range {first} to {last} of '{owner}' is empty")));
    }
    match ranges.windows(2).find(|pair| pair[1].0 <= pair[0].1) {
        Some(pair) => Err(Problem::invalid(path, format!("two ranges of '{owner}' contain {}", pair[1].0))),
        None => Ok(()),
    }
}

fn reserved_names<'a>(
    path: &[i32],
    tag: i32,
    reserved: &[String],
    used: impl Iterator<Item = &'a str>,
) -> Result<(), Problem> {
    let reserved: BTreeSet<_> = reserved.iter().map(String::as_str).collect();
    match used.enumerate().find(|(_, name)| reserved.contains(name)) {
        Some((at, name)) => {
            Err(Problem::invalid(&child(path, tag, at), format!("the name '{name}' is reserved")))
        }
        None => Ok(()),
    }
}

fn name(path: &[i32], scope: &str, name: &str) -> Result<(), Problem> {
    length(path, scope.len() + name.len())?;
    if is_identifier(name) {
        Ok(())
    } else {
        Err(Problem::invalid(path, format!("'{name}' is not a valid name")))
    }
}

fn length(path: &[i32], bytes: usize) -> Result<(), Problem> {
    if bytes > PROTOBUF_NAME_BYTES {
        return Err(Problem::too_large(
            path,
            format!("a full name has more than {PROTOBUF_NAME_BYTES} bytes"),
        ));
    }
    Ok(())
}

fn option_depths(file: &mut FileDescriptorProto) -> Result<(), Problem> {
    let mut result = Ok(());
    options::visit(file, &mut |path, _, options| {
        if options.iter().any(|it| it.name.len() + constant::depth(it.aggregate_value()) > PROTOBUF_DEPTH) {
            let message = format!("an option is nested more than {PROTOBUF_DEPTH} levels deep");
            result = Err(Problem::too_large(path, message));
        }
    });
    result
}
