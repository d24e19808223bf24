//! Whether one schema can read another's data. Messages are matched by name, and fields by number.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use prost_reflect::{FieldDescriptor, FileDescriptor, Kind, MessageDescriptor, OneofDescriptor, Syntax};

use super::print;
use crate::{Incompatibility, limits};

pub(super) fn compare(reader: &FileDescriptor, writer: &FileDescriptor) -> Vec<Incompatibility> {
    let mut comparison = Comparison::default();
    let (new, old) = (reader.package_name(), writer.package_name());
    if new != old {
        let message = format!("The reader's package is '{new}', but the writer's is '{old}'");
        comparison.report("PACKAGE_CHANGED", "/", message);
        return comparison.found;
    }
    let declared = writer.parent_pool().all_messages().filter(|it| it.parent_file() == *writer);
    for written in declared.filter(|it| !it.is_map_entry()) {
        let name = written.full_name();
        match reader.parent_pool().get_message_by_name(name) {
            Some(read) => comparison.enqueue(read, written),
            None => comparison.report("MESSAGE_REMOVED", name, format!("The reader has no message '{name}'")),
        }
    }
    while let Some((read, written)) = comparison.pending.pop_front() {
        comparison.message(&read, &written);
    }
    comparison.found
}

/// The name of a message without its package.
fn local_name(message: &MessageDescriptor) -> &str {
    message.full_name()[message.package_name().len()..].trim_start_matches('.')
}

#[derive(Default)]
struct Comparison {
    found: Vec<Incompatibility>,
    /// The reader's and the writer's messages that remain to be compared, also imported ones. Each pair is compared once.
    pending: VecDeque<(MessageDescriptor, MessageDescriptor)>,
    seen: BTreeSet<[String; 2]>,
}

impl Comparison {
    fn enqueue(&mut self, read: MessageDescriptor, written: MessageDescriptor) {
        if self.seen.insert([&read, &written].map(|it| it.full_name().to_owned())) {
            self.pending.push_back((read, written));
        }
    }

    fn report(&mut self, rule: &'static str, path: &str, message: String) {
        if self.found.len() < limits::INCOMPATIBILITIES {
            self.found.push(Incompatibility { rule, path: path.to_owned(), message });
        }
    }

    fn report_field(&mut self, rule: &'static str, field: &FieldDescriptor, problem: &str) {
        let message = format!("The field '{}' (number {}) {problem}", field.full_name(), field.number());
        self.report(rule, field.full_name(), message);
    }

    fn message(&mut self, reader: &MessageDescriptor, writer: &MessageDescriptor) {
        for read in reader.fields() {
            let written = writer.get_field(read.number());
            if read.is_required() && !written.as_ref().is_some_and(FieldDescriptor::is_required) {
                self.report_field(
                    "REQUIRED_FIELD_ADDED",
                    &read,
                    "is required by the reader, but not by the writer",
                );
            }
            if let Some(written) = written {
                self.field(&read, &written);
            }
        }
        for written in writer.fields().filter(FieldDescriptor::is_required) {
            if !reader.get_field(written.number()).is_some_and(|read| read.is_required()) {
                let problem = "is required by the writer, but not by the reader";
                self.report_field("REQUIRED_FIELD_REMOVED", &written, problem);
            }
        }
        let written: BTreeMap<_, _> = oneofs(writer).map(|oneof| (oneof.name().to_owned(), oneof)).collect();
        for read in oneofs(reader) {
            self.merged_fields(&read, writer);
            if let Some(written) = written.get(read.name()) {
                self.removed_members(&read, written);
            }
        }
    }

    fn field(&mut self, read: &FieldDescriptor, written: &FieldDescriptor) {
        let rule = match (read.kind(), written.kind()) {
            (Kind::Message(new), Kind::Message(old)) if read.is_map() && written.is_map() => {
                let keys = self.types(&new.map_entry_key_field(), &old.map_entry_key_field());
                keys.or(self.types(&new.map_entry_value_field(), &old.map_entry_value_field()))
            }
            _ if read.is_map() != written.is_map() => Some("FIELD_KIND_CHANGED"),
            _ => self.types(read, written),
        };
        if let Some(rule) = rule {
            let (new, old) = (describe(read), describe(written));
            self.report_field(
                rule,
                read,
                &format!("has the type {new} in the reader, but {old} in the writer"),
            );
        } else if read.is_list() != written.is_list() && is_number(&read.kind()) {
            // One number can be read as a list. That is allowed unless the writer spells out its label.
            if written.is_list() || has_label(written) {
                let side = if read.is_list() { "reader" } else { "writer" };
                let problem = format!("is a number that is repeated only in the {side}");
                self.report_field("FIELD_NUMERIC_LABEL_CHANGED", read, &problem);
            }
        }
    }

    /// The rule that the types of two fields break.
    fn types(&mut self, read: &FieldDescriptor, written: &FieldDescriptor) -> Option<&'static str> {
        match (read.kind(), written.kind()) {
            _ if read.is_group() != written.is_group() => Some("FIELD_KIND_CHANGED"),
            (Kind::Message(new), Kind::Message(old)) if local_name(&new) == local_name(&old) => {
                self.enqueue(new, old);
                None
            }
            (Kind::Message(_), Kind::Message(_)) => Some("FIELD_NAMED_TYPE_CHANGED"),
            (Kind::Message(_), _) | (_, Kind::Message(_)) => Some("FIELD_KIND_CHANGED"),
            (new, old) => (encoding(&new) != encoding(&old)).then_some("FIELD_SCALAR_KIND_CHANGED"),
        }
    }

    /// The reader keeps one member of a oneof, so the writer must not be able to set two.
    fn merged_fields(&mut self, read: &OneofDescriptor, writer: &MessageDescriptor) {
        let mut written = read.fields().filter_map(|member| writer.get_field(member.number()));
        let Some(first) = written.next() else { return };
        let shared = oneof_of(&first);
        if let Some(other) = written.find(|it| shared.is_none() || oneof_of(it) != shared) {
            let existed = shared.is_some() || oneof_of(&other).is_some();
            let rule =
                if existed { "FIELD_MOVED_TO_EXISTING_ONEOF" } else { "MULTIPLE_FIELDS_MOVED_TO_ONEOF" };
            let (first, other, name) = (first.name(), other.name(), read.full_name());
            let message = format!(
                "The writer can set both '{first}' and '{other}', but the reader has them in the oneof '{name}'"
            );
            self.report(rule, name, message);
        }
    }

    fn removed_members(&mut self, read: &OneofDescriptor, written: &OneofDescriptor) {
        let kept: BTreeSet<_> = read.fields().map(|member| member.number()).collect();
        for member in written.fields().filter(|member| !kept.contains(&member.number())) {
            let problem = format!("is in the writer's oneof '{}', but not in the reader's", read.name());
            self.report_field("ONEOF_FIELD_REMOVED", &member, &problem);
        }
    }
}

/// The oneofs of a message, without those that stand for `optional`.
pub(super) fn oneofs(message: &MessageDescriptor) -> impl Iterator<Item = OneofDescriptor> {
    message.oneofs().filter(|oneof| !oneof.is_synthetic())
}

pub(super) fn oneof_of(field: &FieldDescriptor) -> Option<OneofDescriptor> {
    field.containing_oneof().filter(|oneof| !oneof.is_synthetic())
}

pub(super) fn is_number(kind: &Kind) -> bool {
    !matches!(kind, Kind::String | Kind::Bytes | Kind::Message(_))
}

fn has_label(field: &FieldDescriptor) -> bool {
    let is_proto2 = field.parent_file().syntax() == Syntax::Proto2;
    field.field_descriptor_proto().proto3_optional() || (is_proto2 && field.containing_oneof().is_none())
}

/// One type of each group of scalars that can be read as each other.
fn encoding(kind: &Kind) -> Kind {
    match kind {
        Kind::Int64 | Kind::Uint32 | Kind::Uint64 | Kind::Bool | Kind::Enum(_) => Kind::Int32,
        Kind::Sint64 => Kind::Sint32,
        Kind::Sfixed32 => Kind::Fixed32,
        Kind::Sfixed64 => Kind::Fixed64,
        Kind::String => Kind::Bytes,
        other => other.clone(),
    }
}

fn describe(field: &FieldDescriptor) -> String {
    let name = |it: &FieldDescriptor| {
        print::type_name(it.field_descriptor_proto()).trim_start_matches('.').to_owned()
    };
    match field.kind() {
        Kind::Message(entry) if field.is_map() => {
            format!("map<{}, {}>", name(&entry.map_entry_key_field()), name(&entry.map_entry_value_field()))
        }
        _ if field.is_group() => format!("group {}", name(field)),
        _ => name(field),
    }
}
