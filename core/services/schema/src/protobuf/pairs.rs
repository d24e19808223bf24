//! Generated pairs of schemas: data that is written with one can be read with the other whenever the verdict says so.
//!
//! `KLAMM_SCHEMA_PAIRS` sets the number of pairs. The values are small and the bytes are UTF-8, because the rules allow
//! narrowing an integer and reading bytes as a string.

use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, MessageDescriptor, ReflectMessage as _, Value};

use super::{Parsed, compatibility, wire};

const SCALARS: [&str; 16] = [
    "int32", "int64", "uint32", "uint64", "bool", "E", "sint32", "sint64", "fixed32", "sfixed32", "fixed64",
    "sfixed64", "string", "bytes", "float", "double",
];

struct Random(u64);

impl Random {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) as usize % bound
    }
}

#[derive(Clone)]
struct File {
    is_proto3: bool,
    package: &'static str,
    messages: Vec<Vec<Field>>,
    values: usize,
}

#[derive(Clone)]
struct Field {
    name: usize,
    number: usize,
    kind: String,
    shape: Shape,
}

#[derive(Clone, Copy, PartialEq)]
enum Shape {
    Plain,
    Optional,
    Required,
    Repeated,
    Map(&'static str),
    Oneof(usize),
}

impl File {
    fn random(random: &mut Random) -> Self {
        let messages = vec![Vec::new(); 1 + random.below(3)];
        let mut file = Self { is_proto3: random.below(2) == 0, package: "p", messages, values: 2 };
        (0..4 + random.below(8)).for_each(|_| file.add_field(random));
        file
    }

    fn kind(&self, random: &mut Random) -> String {
        match random.below(4) {
            0 => format!("M{}", random.below(self.messages.len())),
            _ => SCALARS[random.below(SCALARS.len())].to_owned(),
        }
    }

    fn add_field(&mut self, random: &mut Random) {
        let (kind, number, at) = (self.kind(random), 1 + random.below(9), random.below(self.messages.len()));
        if self.messages[at].iter().all(|field| field.number != number) {
            self.messages[at].push(Field { name: 0, number, kind, shape: shape(random) });
        }
    }

    fn mutate(&mut self, random: &mut Random) {
        let (kind, at) = (self.kind(random), random.below(self.messages.len()));
        let (count, change) = (self.messages[at].len(), random.below(24));
        let field = random.below(count.max(1));
        match change {
            0 => self.package = "q",
            1 => self.is_proto3 = !self.is_proto3,
            2 => self.messages.push(Vec::new()),
            3 if self.messages.len() > 1 => {
                let gone = format!("M{}", self.messages.len() - 1);
                self.messages.pop();
                self.messages.iter_mut().for_each(|fields| fields.retain(|field| field.kind != gone));
            }
            4 => self.values = 1 + random.below(3),
            _ if count == 0 || change < 8 => self.add_field(random),
            8..=10 => drop(self.messages[at].remove(field)),
            11 => self.messages[at][field].name += 1,
            12..=14 => self.messages[at][field].kind = kind,
            15..=17 => {
                let field = &mut self.messages[at][field];
                let position = SCALARS.iter().position(|it| *it == field.kind).unwrap_or_default();
                SCALARS[position ^ 1].clone_into(&mut field.kind);
            }
            _ => self.messages[at][field].shape = shape(random),
        }
    }

    fn text(&self) -> String {
        let values: String = (0..self.values).map(|it| format!("V{it} = {it}; ")).collect();
        let syntax = if self.is_proto3 { 3 } else { 2 };
        let mut text =
            format!("syntax = \"proto{syntax}\"; package {}; enum E {{ {values}}}\n", self.package);
        for (at, fields) in self.messages.iter().enumerate() {
            let members = |oneof: Option<usize>| -> String {
                let group = |field: &Field| if let Shape::Oneof(it) = field.shape { Some(it) } else { None };
                fields.iter().filter(|it| group(it) == oneof).map(|it| self.field(it)).collect()
            };
            let oneofs = (0..2).map(|it| (it, members(Some(it)))).filter(|(_, members)| !members.is_empty());
            let oneofs: String = oneofs.map(|(it, members)| format!("oneof o{it} {{ {members}}} ")).collect();
            text += &format!("message M{at} {{ {}{oneofs}}}\n", members(None));
        }
        text
    }

    fn field(&self, Field { name, number, kind, shape }: &Field) -> String {
        let kind = match shape {
            Shape::Map(key) => format!("map<{key}, {kind}>"),
            Shape::Repeated => format!("repeated {kind}"),
            Shape::Oneof(_) => kind.clone(),
            Shape::Plain if self.is_proto3 => kind.clone(),
            // A required message could be recursive, and then have no finite value.
            Shape::Required if !self.is_proto3 && !kind.starts_with('M') => format!("required {kind}"),
            _ => format!("optional {kind}"),
        };
        format!("{kind} f{number}_{name}x = {number}; ")
    }
}

fn shape(random: &mut Random) -> Shape {
    match random.below(10) {
        0 | 1 => Shape::Plain,
        2 => Shape::Optional,
        3 => Shape::Required,
        4 | 5 => Shape::Repeated,
        6 => Shape::Map(["string", "int32", "int64"][random.below(3)]),
        _ => Shape::Oneof(random.below(2)),
    }
}

fn record(descriptor: &MessageDescriptor, depth: usize, random: &mut Random) -> DynamicMessage {
    let mut message = DynamicMessage::new(descriptor.clone());
    for field in descriptor.fields() {
        let kind = field.kind();
        if !field.is_required() && (random.below(4) == 0 || (depth > 1 && kind.as_message().is_some())) {
            continue;
        }
        let value = if field.is_map() {
            let (key, kind) = wire::entry_kinds(&kind);
            let key = value(&key, depth, random).into_map_key().unwrap();
            Value::Map([(key, value(&kind, depth, random))].into_iter().collect())
        } else if field.is_list() {
            Value::List(vec![value(&kind, depth, random); 2])
        } else {
            value(&kind, depth, random)
        };
        message.set_field(&field, value);
    }
    message
}

/// 1 in any type.
fn value(kind: &Kind, depth: usize, random: &mut Random) -> Value {
    match kind.default_value() {
        Value::Message(it) => Value::Message(record(&it.descriptor(), depth + 1, random)),
        Value::Bool(_) => Value::Bool(true),
        Value::I32(_) => Value::I32(1),
        Value::I64(_) => Value::I64(1),
        Value::U32(_) => Value::U32(1),
        Value::U64(_) => Value::U64(1),
        Value::F32(_) => Value::F32(1.0),
        Value::F64(_) => Value::F64(1.0),
        Value::String(_) => Value::String("1".into()),
        Value::Bytes(_) => Value::Bytes("1".into()),
        _ => Value::EnumNumber(1),
    }
}

/// Whether every written field that the reader knows has arrived with its value.
fn has_arrived(written: &DynamicMessage, read: &DynamicMessage) -> bool {
    let same = |field: &FieldDescriptor, written: &Value| match (written, &*read.get_field(field)) {
        (Value::List(_), Value::List(_)) | (Value::Map(_), _) => is_same(written, &read.get_field(field)),
        // A list that is read as one value has its last element. Its messages are merged, and they are equal.
        (Value::List(list), one) => {
            !compatibility::is_number(&field.kind()) && (one.as_message().is_some() || is_same(&list[1], one))
        }
        (one, Value::List(list)) => list.len() == 1 && is_same(one, &list[0]),
        (written, read) => is_same(written, read),
    };
    let mut known =
        written.fields().filter_map(|(it, value)| Some((read.descriptor().get_field(it.number())?, value)));
    known.all(|(field, value)| read.has_field(&field) && same(&field, value))
}

fn is_same(written: &Value, read: &Value) -> bool {
    let plain = |value: &Value| value.to_string().replace("true", "1").replace(".0", "");
    match (written, read) {
        (Value::Message(written), Value::Message(read)) => has_arrived(written, read),
        (Value::List(a), Value::List(b)) => a.len() == b.len() && a.iter().zip(b).all(|(a, b)| is_same(a, b)),
        (Value::Map(_), Value::Map(_)) => {
            let (a, b) = (wire::entries(written), wire::entries(read));
            a.len() == b.len() && a.iter().zip(&b).all(|(a, b)| is_same(&a.0, &b.0) && is_same(a.1, b.1))
        }
        _ => plain(written) == plain(read),
    }
}

/// Whether four random records of each of the writer's messages can be read.
fn is_readable(reader: &Parsed, writer: &Parsed, random: &mut Random) -> bool {
    writer.linked().messages().all(|written| {
        let Some(read) = reader.linked().parent_pool().get_message_by_name(written.full_name()) else {
            return false;
        };
        (0..4).all(|_| {
            let (record, mut bytes) = (record(&written, 0, random), Vec::new());
            wire::put_message(&record, &mut bytes);
            DynamicMessage::decode(read.clone(), bytes.as_slice())
                .is_ok_and(|it| wire::check_required(&it).is_ok() && has_arrived(&record, &it))
        })
    })
}

#[test]
fn data_is_readable_whenever_the_verdict_says_so() {
    let count: u64 = std::env::var("KLAMM_SCHEMA_PAIRS").map_or(200, |it| it.parse().unwrap());
    let (mut compatible, mut unreadable) = (0, 0);
    for seed in 0..count {
        let mut random = Random(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        let old = File::random(&mut random);
        let mut new = old.clone();
        (0..=random.below(4)).for_each(|_| new.mutate(&mut random));
        let (old, new) = if seed % 2 == 0 { (old.text(), new.text()) } else { (new.text(), old.text()) };
        let (writer, reader) = (Parsed::new(&old, &[]).unwrap(), Parsed::new(&new, &[]).unwrap());
        let is_readable = is_readable(&reader, &writer, &mut random);
        let is_compatible = reader.incompatibilities(&writer).is_empty();
        assert!(is_readable || !is_compatible, "seed {seed}: cannot read\n{old}\nwith\n{new}");
        compatible += u64::from(is_compatible);
        unreadable += u64::from(!is_readable);
        if seed % 10 == 0 {
            super::tests::assert_stable(&old, &[]);
        }
    }
    println!("{count} pairs: {compatible} compatible; {unreadable} of the others failed to read a record");
    assert!(compatible > count / 4 && unreadable > count / 5);
}
