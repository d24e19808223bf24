//! Options, which the source form keeps as `uninterpreted_option`.

use std::collections::BTreeMap;

use prost_reflect::{DynamicMessage, FileDescriptor, Kind, ReflectMessage as _, Value};
use prost_types::uninterpreted_option::NamePart;
use prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto, UninterpretedOption,
};

use super::link::{self, Leniency};
use super::{camel_case, child, constant, names, qualify, tag, wire};

/// Receives the path of a declaration, the scope for its option names, and its options.
type Visitor<'a> = dyn FnMut(&[i32], &str, &mut Vec<UninterpretedOption>) + 'a;

/// Each kind of declaration has its own type of options.
macro_rules! offer {
    ($visitor:expr, $path:expr, $scope:expr, $declaration:expr) => {
        if let Some(options) = &mut $declaration.options {
            $visitor($path, $scope, &mut options.uninterpreted_option);
        }
    };
}

/// Visits every declaration that has options.
pub(super) fn visit(file: &mut FileDescriptorProto, visitor: &mut Visitor<'_>) {
    let scope = &file.package().to_owned();
    offer!(visitor, &[], scope, file);
    visit_messages(&[], tag::FILE_MESSAGE, scope, &mut file.message_type, visitor);
    visit_enums(&[], tag::FILE_ENUM, scope, &mut file.enum_type, visitor);
    visit_fields(&[], tag::FILE_EXTENSION, scope, &mut file.extension, visitor);
    for (at, service) in file.service.iter_mut().enumerate() {
        let path = &child(&[], tag::FILE_SERVICE, at);
        offer!(visitor, path, scope, service);
        for (at, method) in service.method.iter_mut().enumerate() {
            offer!(visitor, &child(path, tag::SERVICE_METHOD, at), scope, method);
        }
    }
}

fn visit_messages(
    path: &[i32],
    tag: i32,
    scope: &str,
    all: &mut [DescriptorProto],
    visitor: &mut Visitor<'_>,
) {
    for (at, message) in all.iter_mut().enumerate() {
        let (path, scope) = (&child(path, tag, at), &qualify(scope, message.name()));
        offer!(visitor, path, scope, message);
        visit_fields(path, tag::MESSAGE_FIELD, scope, &mut message.field, visitor);
        visit_fields(path, tag::MESSAGE_EXTENSION, scope, &mut message.extension, visitor);
        visit_messages(path, tag::MESSAGE_NESTED, scope, &mut message.nested_type, visitor);
        visit_enums(path, tag::MESSAGE_ENUM, scope, &mut message.enum_type, visitor);
        for (at, oneof) in message.oneof_decl.iter_mut().enumerate() {
            offer!(visitor, &child(path, tag::MESSAGE_ONEOF, at), scope, oneof);
        }
        for (at, range) in message.extension_range.iter_mut().enumerate() {
            offer!(visitor, &child(path, tag::MESSAGE_EXTENSION_RANGE, at), scope, range);
        }
    }
}

fn visit_fields(
    path: &[i32],
    tag: i32,
    scope: &str,
    all: &mut [FieldDescriptorProto],
    visitor: &mut Visitor<'_>,
) {
    for (at, field) in all.iter_mut().enumerate() {
        offer!(visitor, &child(path, tag, at), scope, field);
    }
}

fn visit_enums(
    path: &[i32],
    tag: i32,
    scope: &str,
    all: &mut [EnumDescriptorProto],
    visitor: &mut Visitor<'_>,
) {
    for (at, enumeration) in all.iter_mut().enumerate() {
        let path = &child(path, tag, at);
        offer!(visitor, path, scope, enumeration);
        for (at, value) in enumeration.value.iter_mut().enumerate() {
            offer!(visitor, &child(path, tag::ENUM_VALUE, at), scope, value);
        }
    }
}

/// The name as it is written, such as `(my.option).field`.
pub(super) fn name(option: &UninterpretedOption) -> String {
    let part =
        |it: &NamePart| if it.is_extension { format!("({})", it.name_part) } else { it.name_part.clone() };
    option.name.iter().map(part).collect::<Vec<_>>().join(".")
}

/// Whether `confluent/meta.proto` declares the option.
pub(super) fn is_meta(option: &UninterpretedOption) -> bool {
    option.name.first().is_some_and(|part| {
        let name = part.name_part.trim_start_matches('.');
        part.is_extension && name.starts_with("confluent.") && name.ends_with("_meta")
    })
}

/// Whether the option is an extension other than those of `confluent/meta.proto`.
pub(super) fn is_custom(option: &UninterpretedOption) -> bool {
    option.name.first().is_some_and(|part| part.is_extension) && !is_meta(option)
}

pub(super) fn is_map_entry(option: &UninterpretedOption) -> bool {
    option.identifier_value() == "true" && name(option) == "map_entry"
}

/// Gives a custom option its full name. Returns false if no extension has that name.
pub(super) fn resolve(
    option: &mut UninterpretedOption,
    scope: &str,
    is_declared: &dyn Fn(&str) -> bool,
) -> bool {
    let Some(part) = option.name.first_mut().filter(|part| part.is_extension) else { return true };
    let (scope, name) =
        part.name_part.strip_prefix('.').map_or((scope, part.name_part.as_str()), |it| ("", it));
    let outer = scope.rmatch_indices('.').map(|(at, _)| &scope[..at]);
    let found =
        [scope].into_iter().chain(outer).chain([""]).map(|it| qualify(it, name)).find(|it| is_declared(it));
    found.map(|name| part.name_part = format!(".{name}")).is_some()
}

/// The source form of a linked file: full names, and one spelling for each option. Also returns the first option that cannot
/// be written, because its field is not declared.
pub(super) fn resolved_source(
    linked: &FileDescriptor,
    written: &FileDescriptorProto,
    leniency: Leniency,
) -> (FileDescriptorProto, Option<String>) {
    let mut collected = Collected::default();
    match link::reflect(linked, &linked.encode_to_vec()) {
        Some(file) => collected.declaration(&[], &file),
        None => collected.unknown = Some("its value cannot be decoded".to_owned()),
    }
    let is_declared = |name: &str| linked.parent_pool().get_extension_by_name(name).is_some();
    visit(&mut written.clone(), &mut |path, scope, options| {
        options.retain_mut(|option| !(resolve(option, scope, &is_declared) && leniency.links(option)));
        collected.options.entry(path.to_vec()).or_default().append(options);
    });
    let mut file = FileDescriptorProto {
        dependency: written.dependency.clone(),
        public_dependency: written.public_dependency.clone(),
        weak_dependency: written.weak_dependency.clone(),
        ..linked.file_descriptor_proto().clone()
    };
    visit(&mut file, &mut |path, _, options| *options = collected.options.remove(path).unwrap_or_default());
    drop_default_json_names(&mut file.extension, &mut file.message_type);
    (file, collected.unknown)
}

/// A custom option, or a standard one, with the value of a message.
pub(super) fn aggregate(name: &str, is_extension: bool, fields: String) -> UninterpretedOption {
    let name = vec![NamePart { name_part: name.to_owned(), is_extension }];
    UninterpretedOption { name, aggregate_value: Some(fields), ..Default::default() }
}

fn drop_default_json_names(fields: &mut [FieldDescriptorProto], nested: &mut [DescriptorProto]) {
    for field in
        fields.iter_mut().filter(|field| field.json_name() == camel_case(names::declared(field.name())))
    {
        field.json_name = None;
    }
    for message in nested {
        drop_default_json_names(&mut message.extension, &mut []);
        drop_default_json_names(&mut message.field, &mut message.nested_type);
    }
}

#[derive(Default)]
struct Collected {
    options: BTreeMap<Vec<i32>, Vec<UninterpretedOption>>,
    unknown: Option<String>,
}

impl Collected {
    fn declaration(&mut self, path: &[i32], declaration: &DynamicMessage) {
        for (field, value) in declaration.fields() {
            if let Some(options) = value.as_message().filter(|_| field.name() == "options") {
                let options = self.options(options);
                self.options.insert(path.to_vec(), options);
            }
            let children = value.as_list().unwrap_or_default().iter().filter_map(Value::as_message);
            for (at, it) in children.enumerate() {
                self.declaration(&child(path, field.number().cast_signed(), at), it);
            }
        }
    }

    fn options(&mut self, options: &DynamicMessage) -> Vec<UninterpretedOption> {
        let mut all = Vec::new();
        for (name, is_extension, kind, value) in self.members(options) {
            // The printer writes this one from the flag, or as `map<K, V>`.
            if !is_extension && name == "map_entry" {
                continue;
            }
            for element in value.as_list().unwrap_or(std::slice::from_ref(value)) {
                let mut option = aggregate(&name, is_extension, String::new());
                match element {
                    Value::Message(message) => option.aggregate_value = Some(self.fields(message)),
                    // The printer writes an identifier unchanged.
                    _ => {
                        (option.aggregate_value, option.identifier_value) =
                            (None, Some(self.value(&kind, element)))
                    }
                }
                all.push(option);
            }
        }
        all
    }

    fn members<'a>(&mut self, message: &'a DynamicMessage) -> Vec<(String, bool, Kind, &'a Value)> {
        if let Some(field) = message.unknown_fields().next() {
            let owner = message.descriptor();
            self.unknown.get_or_insert_with(|| format!("field {} of {}", field.number(), owner.full_name()));
        }
        let fields = message.fields().map(|(it, value)| {
            let kind = it.kind();
            let group = kind.as_message().filter(|_| it.is_group()).map(|group| group.name());
            (group.unwrap_or(names::declared(it.name())).to_owned(), false, it.kind(), value)
        });
        let extensions =
            message.extensions().map(|(it, value)| (it.full_name().to_owned(), true, it.kind(), value));
        fields.chain(extensions).collect()
    }

    /// The fields of a message in text format.
    fn fields(&mut self, message: &DynamicMessage) -> String {
        let fields = self.members(message).into_iter().map(|(name, is_extension, kind, value)| {
            let value = self.value(&kind, value);
            if is_extension { format!("[ {name} ] : {value}") } else { format!("{name} : {value}") }
        });
        fields.collect::<Vec<_>>().join(" ")
    }

    fn value(&mut self, kind: &Kind, value: &Value) -> String {
        let list = |elements: Vec<String>| format!("[ {} ]", elements.join(" , "));
        match value {
            Value::Bool(it) => it.to_string(),
            Value::I32(it) => it.to_string(),
            Value::I64(it) => it.to_string(),
            Value::U32(it) => it.to_string(),
            Value::U64(it) => it.to_string(),
            Value::F32(it) => constant::float(it.to_string().parse().unwrap_or_default()),
            Value::F64(it) => constant::float(*it),
            Value::String(it) => constant::quote(it.as_bytes()),
            Value::Bytes(it) => constant::quote(it),
            Value::EnumNumber(number) => match kind.as_enum().and_then(|it| it.get_value(*number)) {
                Some(value) => names::declared(value.name()).to_owned(),
                None => number.to_string(),
            },
            Value::Message(it) => format!("{{ {} }}", self.fields(it)),
            Value::List(elements) => list(elements.iter().map(|it| self.value(kind, it)).collect()),
            Value::Map(_) => {
                let (key_kind, value_kind) = wire::entry_kinds(kind);
                let entries = wire::entries(value).into_iter().map(|(key, value)| {
                    format!(
                        "{{ key : {} value : {} }}",
                        self.value(&key_kind, &key),
                        self.value(&value_kind, value)
                    )
                });
                list(entries.collect())
            }
        }
    }
}
