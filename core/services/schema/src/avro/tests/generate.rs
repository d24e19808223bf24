//! Random schemas, changes to them, and records.

use serde_json::{Value as Json, json};

use crate::avro::graph::{Graph, Id, Shape};
use crate::test_rng::Rng;

const PRIMITIVES: &[&str] = &["null", "boolean", "int", "long", "float", "double", "bytes", "string"];
const TEXTS: &[&str] = &["", "a", "two words", "\"\\/\n\u{1f}", "é", "名前😀"];

pub(super) struct Generator {
    pub(super) rng: Rng,
    /// The full names of the types so far.
    names: Vec<String>,
}

impl Generator {
    pub(super) fn new(seed: u64) -> Self {
        Self { rng: Rng::new(seed), names: Vec::new() }
    }

    /// A schema and a changed copy, in either order. Either may be invalid.
    pub(super) fn pair(&mut self) -> [Json; 2] {
        let first = if self.rng.one_in(8) { self.schema(3, "") } else { self.named("record", 3, "") };
        let mut second = first.clone();
        for _ in 0..=self.rng.below(3) {
            let mut places = Vec::new();
            type_pointers(&second, String::new(), &mut places);
            let place = self.rng.pick(&places);
            self.mutate(second.pointer_mut(&place).unwrap());
        }
        if self.rng.one_in(2) { [first, second] } else { [second, first] }
    }

    fn schema(&mut self, depth: usize, namespace: &str) -> Json {
        match self.rng.below(if depth == 0 { 7 } else { 14 }) {
            3 => self.rng.pick(&[
                json!({"logicalType": "date", "type": "int"}),
                json!({"type": "long", "logicalType": "timestamp-millis", "doc": "dropped"}),
                json!({"type": "bytes", "scale": 2, "logicalType": "decimal", "precision": 9}),
                json!({"type": "string", "z": [1.5, 1e10, 1e-5, 100.0], "a": {"y": null, "x": "\u{1b}"}}),
                json!({"type": "double"}),
            ]),
            4 => self.named("enum", depth, namespace),
            5 => self.named("fixed", depth, namespace),
            6 if !self.names.is_empty() => json!(["null", self.rng.pick(&self.names)]),
            7 => json!({"items": self.schema(depth - 1, namespace), "type": "array"}),
            8 => json!({"type": "map", "values": self.schema(depth - 1, namespace)}),
            9..=11 => {
                let mut branches: Vec<Json> = Vec::new();
                for _ in 0..=self.rng.below(4) {
                    let branch = self.schema(depth - 1, namespace);
                    if !branch.is_array() && !branches.contains(&branch) {
                        branches.push(branch);
                    }
                }
                branches.into()
            }
            12 | 13 => self.named("record", depth, namespace),
            _ => self.rng.pick(PRIMITIVES).into(),
        }
    }

    /// Simple names repeat in different namespaces, which gives a union several candidates.
    fn named(&mut self, keyword: &str, depth: usize, enclosing: &str) -> Json {
        let namespace = self.rng.pick(&[enclosing, enclosing, "a", "a.b", "c", ""]);
        let full =
            |name: &str| if namespace.is_empty() { name.to_owned() } else { format!("{namespace}.{name}") };
        let common = self.rng.pick(&["A", "B", "Ü"]);
        let name =
            if self.names.contains(&full(common)) { format!("T{}", self.names.len()) } else { common.into() };
        self.names.push(full(&name));
        let mut json = match self.rng.below(2) {
            _ if namespace == enclosing => json!({"name": name, "type": keyword}),
            0 if !namespace.is_empty() => json!({"type": keyword, "name": full(&name)}),
            _ => json!({"namespace": namespace, "type": keyword, "name": name}),
        };
        self.decorate(&mut json);
        match keyword {
            "enum" => json["symbols"] = json!(["X", "Y", "Z"][..=self.rng.below(3)]),
            "fixed" => json["size"] = self.rng.below(3).into(),
            _ => {
                json["fields"] =
                    (0..=self.rng.below(4)).map(|at| self.field(at, depth - 1, namespace)).collect()
            }
        }
        json
    }

    fn field(&mut self, number: usize, depth: usize, namespace: &str) -> Json {
        let mut field = json!({"type": self.schema(depth, namespace), "name": format!("f{number}")});
        if self.rng.one_in(2) {
            self.add_default(&mut field);
        }
        if self.rng.one_in(8) {
            field["order"] = self.rng.pick(&["ascending", "DESCENDING", "ignore"]).into();
        }
        self.decorate(&mut field);
        field
    }

    fn decorate(&mut self, json: &mut Json) {
        match self.rng.below(10) {
            0 => json["doc"] = self.rng.pick(TEXTS).into(),
            1 => json["custom"] = json!({"b": 1, "a": [true]}),
            2 => json["aliases"] = json!(["old", "a.Older", "old"]),
            _ => {}
        }
    }

    fn add_default(&mut self, field: &mut Json) {
        let schema = match &field["type"] {
            Json::Array(branches) if !branches.is_empty() => self.rng.pick(branches),
            other => other.clone(),
        };
        field["default"] = match schema.as_str().or(schema["type"].as_str()) {
            _ if self.rng.one_in(100) => self.rng.pick(&[json!(null), json!(1.5), json!("1"), json!({})]),
            Some("null") => Json::Null,
            Some("boolean") => true.into(),
            Some("int" | "long") => (-7).into(),
            Some("float" | "double") => self.rng.pick(&[json!(0), json!(0.25), json!(1.5e20)]),
            Some("bytes" | "string") => "é".into(),
            Some("enum") => "X".into(),
            Some("array") => json!([]),
            Some("map") => json!({}),
            _ => return,
        };
    }

    fn mutate(&mut self, json: &mut Json) {
        let choice = self.rng.below(10);
        match json {
            Json::Array(branches) if choice < 3 && !branches.is_empty() => {
                drop(branches.remove(self.rng.below(branches.len())));
            }
            Json::Array(branches) if choice < 6 => branches.push(self.schema(0, "")),
            Json::Array(branches) if choice < 8 => branches.reverse(),
            Json::Array(branches) if !branches.is_empty() => *json = self.rng.pick(branches),
            _ if choice == 0 => *json = json!(["null", json.take()]),
            Json::Object(object) if choice == 1 && object.contains_key("name") => {
                let old = object.insert("name".into(), self.rng.pick(&["N", "n.A", "n.B"]).into());
                if self.rng.one_in(2) {
                    object.insert("aliases".into(), json!([old]));
                }
            }
            _ if json["fields"].is_array() => self.mutate_fields(json["fields"].as_array_mut().unwrap()),
            _ if json["type"] == "enum" && choice < 5 => json["default"] = "X".into(),
            _ if json["type"] == "enum" => {
                json["symbols"] = json!(["X", "Z", "Y", "W"][..=self.rng.below(4)])
            }
            _ if json["type"] == "fixed" => json["size"] = self.rng.below(3).into(),
            _ if choice == 2 => *json = self.schema(1, ""),
            _ => *json = self.rng.pick(PRIMITIVES).into(),
        }
    }

    fn mutate_fields(&mut self, fields: &mut Vec<Json>) {
        let at = self.rng.below(fields.len().max(1));
        match if fields.is_empty() { 0 } else { self.rng.below(7) } {
            0 | 1 => {
                let number = 10 + self.rng.below(1000);
                fields.push(self.field(number, 1, ""));
            }
            2 => drop(fields.remove(at)),
            3 => fields.rotate_left(at),
            4 => self.add_default(&mut fields[at]),
            5 => fields[at]["name"] = self.rng.pick(&["renamed", "renamed", "old", "not-valid"]).into(),
            _ => {
                fields[at]["aliases"] = json!([fields[at]["name"].take()]);
                fields[at]["name"] = format!("g{at}").into();
            }
        }
    }

    /// A value in the JSON encoding. `None` if the type has no small value.
    pub(super) fn value(&mut self, graph: &Graph, id: Id, depth: usize) -> Option<Json> {
        let inner = depth.checked_sub(1)?;
        let count = self.rng.below(3).min(depth / 3);
        let shift = self.rng.below(32);
        Some(match &graph[id].shape {
            Shape::Null | Shape::Import => Json::Null,
            Shape::Boolean => self.rng.one_in(2).into(),
            Shape::Int => (self.rng.bits() as i32 >> shift).into(),
            Shape::Long => (self.rng.bits() as i64 >> (2 * shift)).into(),
            Shape::Float | Shape::Double => self.rng.pick(&[0.0, -1.5, 0.1, 3e10, 1e-7]).into(),
            Shape::String => self.rng.pick(TEXTS).into(),
            Shape::Bytes => self.rng.pick(&["\u{1}", "é\0", "abc"]).into(),
            Shape::Fixed(size) => "ÿ".repeat(*size).into(),
            Shape::Enum(it) => (*self.rng.pick(&it.symbols)).into(),
            Shape::Array(items) => (0..count).filter_map(|_| self.value(graph, *items, inner)).collect(),
            Shape::Map(values) => (0..count)
                .filter_map(|at| Some((TEXTS[at + 3], self.value(graph, *values, inner)?)))
                .collect(),
            Shape::Union(union) if union.branches.is_empty() => return None,
            Shape::Union(union) => {
                let branch = self.rng.pick(&union.branches);
                match self.value(graph, branch, inner) {
                    None | Some(Json::Null) => union.null.map(|_| Json::Null)?,
                    Some(value) => json!({graph[branch].label(): value}),
                }
            }
            Shape::Record(record) => {
                let members =
                    record.fields.iter().map(|it| Some((&*it.name, self.value(graph, it.node, inner)?)));
                members.collect::<Option<_>>()?
            }
        })
    }
}

/// The JSON pointers of all types in a schema.
fn type_pointers(json: &Json, pointer: String, all: &mut Vec<String>) {
    for (at, branch) in json.as_array().into_iter().flatten().enumerate() {
        type_pointers(branch, format!("{pointer}/{at}"), all);
    }
    for (at, field) in json["fields"].as_array().into_iter().flatten().enumerate() {
        type_pointers(&field["type"], format!("{pointer}/fields/{at}/type"), all);
    }
    for key in ["items", "values"].into_iter().filter(|key| json.get(key).is_some()) {
        type_pointers(&json[key], format!("{pointer}/{key}"), all);
    }
    all.push(pointer);
}
