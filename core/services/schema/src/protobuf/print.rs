//! Prints the source form of a file in the layout of Confluent's registry.
//!
//! The one difference is that a nested message that was declared before a group stays before it. A group declares a message
//! too, so moving it would change the message indexes in records.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use prost_types::field_descriptor_proto::{Label, Type};
use prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto, MethodDescriptorProto,
    ServiceDescriptorProto, UninterpretedOption,
};

use super::{camel_case, capitalized, constant, indexes, names, qualify, simple_name};

const MAX_FIELD_NUMBER: i32 = 536_870_911;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Order {
    Written,
    /// Imports, options, fields and ranges are sorted.
    Sorted,
    /// The same, but fields and enum values keep their order, which is that of columns in Connect and SQL.
    SortedExceptMembers,
}

/// How the messages with the flag `map_entry` are printed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Entries {
    AsMaps,
    /// The sender of a descriptor counts them in its message indexes.
    Declared,
}

/// Each kind of declaration has its own type of options.
macro_rules! options_of {
    ($declaration:expr) => {
        $declaration.options.as_ref().map_or(&[][..], |options| &options.uninterpreted_option)
    };
}

pub(super) fn file(file: &FileDescriptorProto, order: Order, entries: Entries) -> String {
    let printer = Printer { order, entries, is_proto3: file.syntax() == "proto3" };
    let mut header = format!("syntax = \"{}\";\n", if printer.is_proto3 { "proto3" } else { "proto2" });
    if !file.package().is_empty() {
        header += &format!("package {};\n", file.package());
    }
    let mut scope = Scope::new(file.package(), &file.message_type, file.extension.iter());
    let extensions = printer.extensions(&scope, &file.extension);
    sections([
        header,
        printer.imports(file),
        printer.statements(options_of!(file)),
        printer.types(&mut scope, &file.enum_type),
        extensions,
        file.service.iter().map(|service| printer.service(service)).collect(),
    ])
}

struct Printer {
    order: Order,
    entries: Entries,
    is_proto3: bool,
}

/// The messages of a file or a message that have not been printed yet.
struct Scope<'a> {
    name: &'a str,
    /// Messages that a field declares: groups and the entries of maps.
    implicit: BTreeMap<&'a str, &'a DescriptorProto>,
    /// The declared messages in order, with `None` for groups.
    remaining: VecDeque<Option<&'a DescriptorProto>>,
}

impl<'a> Scope<'a> {
    fn new(
        name: &'a str,
        messages: &'a [DescriptorProto],
        fields: impl Iterator<Item = &'a FieldDescriptorProto>,
    ) -> Self {
        let by_name: BTreeMap<_, _> = messages.iter().map(|message| (message.name(), message)).collect();
        let declared = fields.filter_map(|field| {
            let message = *by_name.get(simple_name(field.type_name()))?;
            declares(name, field, message).then_some((message.name(), message))
        });
        let implicit: BTreeMap<_, _> = declared.collect();
        let remaining = messages
            .iter()
            .filter(|it| !(indexes::is_implied(it) && implicit.contains_key(it.name())))
            .map(|it| Some(it).filter(|it| !implicit.contains_key(it.name())))
            .collect();
        Self { name, implicit, remaining }
    }

    fn declared_by(&self, field: &FieldDescriptorProto) -> Option<&'a DescriptorProto> {
        self.implicit.get(simple_name(field.type_name())).copied().filter(|it| declares(self.name, field, it))
    }
}

/// Whether the field is a group or can be written as a map, with this message of the same scope as its type.
fn declares(scope: &str, field: &FieldDescriptorProto, message: &DescriptorProto) -> bool {
    if field.r#type() == Type::Group {
        return true;
    }
    let is_plain = |it: &FieldDescriptorProto| options_of!(it).is_empty() && it.default_value.is_none();
    message.options.as_ref().is_some_and(|it| it.map_entry() && it.uninterpreted_option.is_empty())
        && (field.label(), field.extendee.is_none(), field.oneof_index) == (Label::Repeated, true, None)
        && message.name() == capitalized(&camel_case(names::declared(field.name()))) + "Entry"
        && [message.name(), &format!(".{}", qualify(scope, message.name()))].contains(&field.type_name())
        && message.field.iter().all(is_plain)
        && message.nested_type.is_empty()
        && message.enum_type.is_empty()
        && message.extension.is_empty()
}

impl Printer {
    fn imports(&self, file: &FileDescriptorProto) -> String {
        let public: BTreeSet<_> = file.public_dependency.iter().collect();
        let weak: BTreeSet<_> = file.weak_dependency.iter().collect();
        let modifier = |at| {
            if public.contains(&at) {
                "public "
            } else if weak.contains(&at) {
                "weak "
            } else {
                ""
            }
        };
        let imports = (0..).zip(&file.dependency).map(|(at, path)| (modifier(at), path));
        let mut imports = self.sorted(imports, |&(_, path)| path);
        imports.sort_by_key(|&(modifier, _)| modifier);
        imports
            .iter()
            .map(|(it, path)| format!("import {it}{};\n", constant::quote(path.as_bytes())))
            .collect()
    }

    fn types(&self, scope: &mut Scope<'_>, enums: &[EnumDescriptorProto]) -> String {
        let messages = scope.remaining.drain(..).flatten().map(|it| self.message(scope.name, it));
        messages.chain(enums.iter().map(|it| self.enumeration(it))).collect()
    }

    fn message(&self, scope: &str, message: &DescriptorProto) -> String {
        format!("message {} {}", message.name(), self.body(scope, message))
    }

    fn body(&self, scope: &str, message: &DescriptorProto) -> String {
        let name = qualify(scope, message.name());
        let may_declare =
            |field: &&FieldDescriptorProto| self.entries == Entries::AsMaps || field.r#type() == Type::Group;
        let mut scope = Scope::new(
            &name,
            &message.nested_type,
            message.field.iter().chain(&message.extension).filter(may_declare),
        );
        let mut options = self.statements(options_of!(message));
        if message.options.as_ref().is_some_and(|options| options.map_entry()) {
            options += "option map_entry = true;\n";
        }
        let mut oneofs: BTreeMap<Option<usize>, Vec<_>> = BTreeMap::new();
        for field in self.members(&message.field, |field| field.number()) {
            let oneof = field.oneof_index.filter(|_| !field.proto3_optional());
            oneofs.entry(oneof.and_then(|at| usize::try_from(at).ok())).or_default().push(field);
        }
        let fields = self.fields(&mut scope, &oneofs.remove(&None).unwrap_or_default());
        let oneofs = self.members(oneofs, |(_, members)| members[0].number()).into_iter().filter_map(
            |(at, members)| {
                let oneof = message.oneof_decl.get(at?)?;
                let members = members.iter().map(|field| self.field(&scope, field)).collect();
                Some(format!(
                    "oneof {} {}",
                    oneof.name(),
                    braces([self.statements(options_of!(oneof)), members])
                ))
            },
        );
        let oneofs = oneofs.collect();
        let ranges = self.sorted(&message.extension_range, |it| it.start()).into_iter().map(|it| {
            let options = brackets(self.assignments(options_of!(it)));
            format!("extensions {}{options};\n", range(it.start(), it.end() - 1, MAX_FIELD_NUMBER))
        });
        let reserved = message.reserved_range.iter().map(|it| (it.start(), it.end() - 1));
        let reserved = self.reserved(reserved, MAX_FIELD_NUMBER, &message.reserved_name);
        let extensions = self.extensions(&scope, &message.extension);
        let types = self.types(&mut scope, &message.enum_type);
        braces([reserved, options, fields, oneofs, ranges.collect(), types, extensions])
    }

    fn fields(&self, scope: &mut Scope<'_>, fields: &[&FieldDescriptorProto]) -> String {
        let mut out = String::new();
        for field in fields {
            if field.r#type() == Type::Group {
                while let Some(Some(earlier)) = scope.remaining.pop_front() {
                    out += &self.message(scope.name, earlier);
                }
            }
            out += &self.field(scope, field);
        }
        out
    }

    fn field(&self, scope: &Scope<'_>, field: &FieldDescriptorProto) -> String {
        let label = match field.label() {
            Label::Repeated => "repeated ",
            Label::Required => "required ",
            Label::Optional if field.proto3_optional() => "optional ",
            Label::Optional if self.is_proto3 || field.oneof_index.is_some() => "",
            Label::Optional => "optional ",
        };
        let default =
            field.default_value.as_ref().map(|it| format!("default = {}", default_value(field, it)));
        let json_name =
            field.json_name.as_ref().map(|it| format!("json_name = {}", constant::quote(it.as_bytes())));
        let options = self.assignments(options_of!(field)).into_iter().chain(default).chain(json_name);
        let (name, number, options) =
            (names::declared(field.name()), field.number(), brackets(options.collect()));
        match scope.declared_by(field) {
            Some(group) if field.r#type() == Type::Group => {
                format!("{label}group {} = {number}{options} {}", group.name(), self.body(scope.name, group))
            }
            Some(entry) => {
                let types: Vec<_> = entry.field.iter().map(type_name).collect();
                format!("map<{}> {name} = {number}{options};\n", types.join(", "))
            }
            None => format!("{label}{} {name} = {number}{options};\n", type_name(field)),
        }
    }

    fn extensions(&self, scope: &Scope<'_>, extensions: &[FieldDescriptorProto]) -> String {
        let extensions = self.sorted(extensions, |&it| (it.extendee(), it.number()));
        let blocks = extensions.chunk_by(|a, b| a.extendee == b.extendee).map(|block| {
            let fields = block.iter().map(|field| self.field(scope, field)).collect();
            format!("extend {} {}", block[0].extendee(), braces([fields]))
        });
        blocks.collect()
    }

    fn enumeration(&self, it: &EnumDescriptorProto) -> String {
        let reserved = it.reserved_range.iter().map(|range| (range.start(), range.end()));
        let reserved = self.reserved(reserved, i32::MAX, &it.reserved_name);
        // The first value is the default, so it stays first.
        let values = self.members(it.value.iter().enumerate(), |(at, value)| (*at > 0, value.number()));
        let values = values.into_iter().map(|(_, value)| {
            format!(
                "{} = {}{};\n",
                names::declared(value.name()),
                value.number(),
                brackets(self.assignments(options_of!(value)))
            )
        });
        let members = self.statements(options_of!(it)) + &values.collect::<String>();
        format!("enum {} {}", it.name(), braces([reserved, members]))
    }

    fn service(&self, service: &ServiceDescriptorProto) -> String {
        let methods = service.method.iter().map(|method| self.method(method)).collect();
        format!("service {} {}", service.name(), braces([self.statements(options_of!(service)), methods]))
    }

    fn method(&self, method: &MethodDescriptorProto) -> String {
        let stream = |is_stream| if is_stream { "stream " } else { "" };
        let input = format!("{}{}", stream(method.client_streaming()), method.input_type());
        let output = format!("{}{}", stream(method.server_streaming()), method.output_type());
        let end = match self.statements(options_of!(method)) {
            options if options.is_empty() => ";\n".to_owned(),
            options => format!(" {}", braces([options])),
        };
        format!("rpc {} ({input}) returns ({output}){end}", method.name())
    }

    fn reserved(&self, ranges: impl Iterator<Item = (i32, i32)>, max: i32, names: &[String]) -> String {
        let ranges = self.sorted(ranges, |&it| it).into_iter().map(|(first, last)| range(first, last, max));
        let names = self.sorted(names, |&it| it).into_iter().map(|name| constant::quote(name.as_bytes()));
        let lists: [Vec<_>; 2] = [ranges.collect(), names.collect()];
        lists
            .iter()
            .filter(|list| !list.is_empty())
            .map(|list| format!("reserved {};\n", list.join(", ")))
            .collect()
    }

    fn statements(&self, options: &[UninterpretedOption]) -> String {
        self.assignments(options).iter().map(|assignment| format!("option {assignment};\n")).collect()
    }

    fn assignments(&self, options: &[UninterpretedOption]) -> Vec<String> {
        constant::assignments(options, self.order != Order::Written)
    }

    fn members<T, K: Ord>(&self, items: impl IntoIterator<Item = T>, key: impl FnMut(&T) -> K) -> Vec<T> {
        if self.order == Order::Sorted { self.sorted(items, key) } else { items.into_iter().collect() }
    }

    fn sorted<T, K: Ord>(&self, items: impl IntoIterator<Item = T>, key: impl FnMut(&T) -> K) -> Vec<T> {
        let mut items: Vec<T> = items.into_iter().collect();
        if self.order != Order::Written {
            items.sort_by_cached_key(key);
        }
        items
    }
}

/// The name of a field's type in a `.proto` text.
pub(super) fn type_name(field: &FieldDescriptorProto) -> String {
    match field.type_name() {
        "" => field.r#type().as_str_name().trim_start_matches("TYPE_").to_ascii_lowercase(),
        name => name.to_owned(),
    }
}

fn default_value(field: &FieldDescriptorProto, text: &str) -> String {
    let float = |number: Option<String>| number.map_or_else(|| text.to_owned(), |it| it.to_ascii_lowercase());
    match field.r#type() {
        _ if !field.type_name().is_empty() => text.to_owned(),
        Type::String => constant::quote(text.as_bytes()),
        Type::Bytes => constant::quote(&constant::unescape(text)),
        Type::Float => float(text.parse().ok().map(|it: f32| format!("{it:?}"))),
        Type::Double => float(text.parse().ok().map(|it: f64| format!("{it:?}"))),
        _ => text.to_owned(),
    }
}

fn range(first: i32, last: i32, max: i32) -> String {
    match last {
        _ if last == first => first.to_string(),
        _ if last >= max => format!("{first} to max"),
        _ => format!("{first} to {last}"),
    }
}

fn brackets(assignments: Vec<String>) -> String {
    match assignments.as_slice() {
        [] => String::new(),
        [one] => format!(" [{one}]"),
        all => format!(" {}", constant::block('[', all, ']')),
    }
}

/// Indented sections between braces.
fn braces<const N: usize>(parts: [String; N]) -> String {
    let indented = |line: &str| if line == "\n" { line.to_owned() } else { format!("  {line}") };
    match sections(parts) {
        body if body.is_empty() => "{}\n".to_owned(),
        body => format!("{{\n{}}}\n", body.split_inclusive('\n').map(indented).collect::<String>()),
    }
}

/// Joins groups of lines with an empty line.
fn sections<const N: usize>(parts: [String; N]) -> String {
    parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("\n")
}
