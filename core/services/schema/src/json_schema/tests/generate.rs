//! Random schemas, changes to them, and documents. All use the same few names and values, so that constraints matter.

use serde_json::{Value as Json, json};

use crate::test_rng::Rng;

const NAMES: &[&str] = &["a", "b", "c", "xa"];
const TEXTS: &[&str] = &["", "a", "b", "ab", "abc", "xa", "2020-01-01"];
const TYPES: &[&str] = &["null", "boolean", "integer", "number", "string", "array", "object"];
const DRAFTS: &[&str] = &[
    "http://json-schema.org/draft-04/schema#",
    "http://json-schema.org/draft-06/schema#",
    "http://json-schema.org/draft-07/schema#",
    "http://json-schema.org/draft-07/schema#",
    "https://json-schema.org/draft/2019-09/schema",
    "https://json-schema.org/draft/2020-12/schema",
];

pub(super) struct Generator(pub(super) Rng);

impl Generator {
    /// A schema and a changed copy, in either order. Either may be invalid.
    pub(super) fn pair(&mut self) -> [Json; 2] {
        let mut first = self.schema(2);
        first["$schema"] = self.0.pick(DRAFTS).into();
        first["definitions"] = json!({"d": self.schema(1)});
        let mut second = first.clone();
        for _ in 0..=self.0.below(2) {
            let mut places = Vec::new();
            schema_pointers(&second, String::new(), &mut places);
            // Most schemas do not use their definitions.
            let is_used = second.to_string().contains("#/definitions");
            places.retain(|it| is_used || !it.starts_with("/definitions"));
            let place = self.0.pick(&places);
            self.mutate(second.pointer_mut(&place).unwrap(), place.is_empty());
        }
        if self.0.one_in(2) { [first, second] } else { [second, first] }
    }

    fn schema(&mut self, depth: usize) -> Json {
        let name =
            if depth > 0 { self.0.pick(&["object", "object", "array", "", ""]) } else { self.0.pick(TYPES) };
        let mut json = match name {
            _ if depth < 2 && self.0.one_in(8) => json!({"$ref": self.0.pick(&["#", "#/definitions/d"])}),
            "" => json!({self.0.pick(&["oneOf", "oneOf", "anyOf", "allOf"]): self.list(depth)}),
            _ if self.0.one_in(8) => json!({}),
            _ => json!({"type": name}),
        };
        for _ in 0..self.0.below(4) {
            self.add_keyword(&mut json, name, depth);
        }
        json
    }

    fn list(&mut self, depth: usize) -> Json {
        (0..=self.0.below(3)).map(|_| self.inner(depth)).collect()
    }

    fn inner(&mut self, depth: usize) -> Json {
        let depth = self.0.below(depth.max(1));
        self.schema(depth)
    }

    fn add_keyword(&mut self, json: &mut Json, type_name: &str, depth: usize) {
        let keywords: &[&str] = match type_name {
            _ if self.0.one_in(8) => &["enum", "const", "type", "not", "if", "oneOf", "anyOf", "allOf"],
            "integer" | "number" => {
                &["minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"]
            }
            "string" => &["minLength", "maxLength", "pattern", "format", "enum"],
            "array" => &[
                "items",
                "items",
                "prefixItems",
                "additionalItems",
                "unevaluatedItems",
                "minItems",
                "maxItems",
                "uniqueItems",
                "contains",
                "minContains",
                "maxContains",
            ],
            "object" | "" => &[
                "properties",
                "properties",
                "properties",
                "required",
                "required",
                "additionalProperties",
                "additionalProperties",
                "unevaluatedProperties",
                "patternProperties",
                "propertyNames",
                "minProperties",
                "maxProperties",
                "dependencies",
                "dependentRequired",
                "dependentSchemas",
            ],
            _ => &["title"],
        };
        let (keyword, name) = (self.0.pick(keywords), self.0.pick(NAMES));
        match keyword {
            "properties" | "dependentSchemas" => json[keyword][name] = self.inner(depth),
            "patternProperties" => json[keyword][self.0.pick(&["^x", "a$"])] = self.inner(depth),
            "dependencies" if self.0.one_in(2) => json[keyword][name] = self.inner(depth),
            "dependencies" | "dependentRequired" => json[keyword][name] = json!([self.0.pick(NAMES)]),
            "if" => ["if", "then", "else"].into_iter().for_each(|key| json[key] = self.inner(depth)),
            _ => json[keyword] = self.argument(keyword, depth),
        }
    }

    fn argument(&mut self, keyword: &str, depth: usize) -> Json {
        match keyword {
            "type" if self.0.one_in(2) => json!(["null", self.0.pick(&TYPES[1..])]),
            "type" => self.0.pick(TYPES).into(),
            "enum" => {
                json!([self.0.pick(TEXTS), self.0.pick(&[json!(1), json!(2.0), json!(null), json!("c")])])
            }
            "const" => self.scalar(),
            "title" => self.0.pick(NAMES).into(),
            "required" => json!(NAMES[self.0.below(2)..2 + self.0.below(2)]),
            "pattern" => self.0.pick(&["^a", "b"]).into(),
            "format" => self.0.pick(&["date", "custom"]).into(),
            "multipleOf" => self.0.pick(&[json!(0.5), json!(1), json!(2), json!(4)]),
            "uniqueItems" => self.0.one_in(2).into(),
            "exclusiveMinimum" | "exclusiveMaximum" if self.0.one_in(4) => true.into(),
            "propertyNames" => json!({"maxLength": 1 + self.0.below(2)}),
            "additionalProperties" | "additionalItems" | "unevaluatedProperties" | "unevaluatedItems"
                if self.0.one_in(2) =>
            {
                false.into()
            }
            "items" if self.0.one_in(3) => self.list(depth),
            "prefixItems" | "oneOf" | "anyOf" | "allOf" => self.list(depth),
            _ if ["min", "max", "exclusive"].iter().any(|it| keyword.starts_with(it)) => {
                self.0.below(4).into()
            }
            _ => self.inner(depth),
        }
    }

    fn mutate(&mut self, json: &mut Json, is_root: bool) {
        let keys =
            json.as_object().unwrap().keys().filter(|it| !["$schema", "definitions"].contains(&it.as_str()));
        let keys: Vec<String> = keys.cloned().chain(["title".into()]).collect();
        let key = self.0.pick(&keys);
        match (self.0.below(10), json.get_mut(&key)) {
            (0..=2, Some(Json::Array(list))) if key.ends_with("Of") => list.push(self.schema(0)),
            (0..=3, Some(Json::Array(list))) => drop(list.pop()),
            (0..=3, Some(Json::Object(members))) if key == "properties" => {
                members.retain(|_, _| self.0.one_in(2))
            }
            (0..=3, Some(value)) if !value.is_object() && key != "$ref" => *value = self.argument(&key, 1),
            (4 | 5, Some(_)) => drop(json.as_object_mut().unwrap().remove(&key)),
            (6, _) if is_root => json["$schema"] = self.0.pick(DRAFTS).into(),
            (6, _) => {
                *json = json!({self.0.pick(&["oneOf", "anyOf", "allOf"]): [json.take(), self.schema(0)]})
            }
            _ => {
                let name = json["type"].as_str().unwrap_or_else(|| self.0.pick(TYPES)).to_owned();
                self.add_keyword(json, &name, 1);
            }
        }
    }

    fn scalar(&mut self) -> Json {
        match self.0.below(6) {
            0 => self.0.pick(&[json!(null), json!(true), json!(false)]),
            1 | 2 => (self.0.below(7) as i64 - 2).into(),
            3 => self.0.pick(&[-0.5, 0.25, 1.0, 1.5, 2.0, 3.5]).into(),
            _ => self.0.pick(TEXTS).into(),
        }
    }

    /// A document that is often valid. The validator decides.
    pub(super) fn document(&mut self, root: &Json, schema: &Json, depth: usize) -> Json {
        let Some(depth) = depth.checked_sub(1) else { return self.scalar() };
        if let Some(target) = schema["$ref"].as_str().and_then(|it| root.pointer(&it[1..])) {
            return self.document(root, target, depth);
        }
        for key in ["enum", "oneOf", "anyOf", "allOf"] {
            if let Some(list) = schema[key].as_array().filter(|it| !it.is_empty() && !self.0.one_in(4)) {
                let chosen = &list[self.0.below(list.len())];
                return if key == "enum" { chosen.clone() } else { self.document(root, chosen, depth) };
            }
        }
        match schema["type"].as_str().unwrap_or_else(|| self.0.pick(TYPES)) {
            _ if schema.get("const").is_some() => schema["const"].clone(),
            "null" => Json::Null,
            "boolean" => self.0.one_in(2).into(),
            "string" => self.0.pick(TEXTS).into(),
            "array" => (0..self.0.below(4))
                .map(|at| {
                    let item =
                        schema["prefixItems"].get(at).or(schema["items"].get(at)).unwrap_or(&schema["items"]);
                    self.document(root, item, depth / 2)
                })
                .collect(),
            "object" => {
                let is_required =
                    |name: &str| schema["required"].as_array().is_some_and(|it| it.contains(&name.into()));
                let names: Vec<&str> =
                    NAMES.iter().copied().filter(|it| is_required(it) || self.0.one_in(3)).collect();
                let member =
                    |name: &str| schema["properties"].get(name).unwrap_or(&schema["additionalProperties"]);
                names.into_iter().map(|name| (name, self.document(root, member(name), depth / 2))).collect()
            }
            _ => std::iter::repeat_with(|| self.scalar()).find(Json::is_number).unwrap(),
        }
    }
}

/// The JSON pointers of all subschemas that are objects.
fn schema_pointers(json: &Json, pointer: String, all: &mut Vec<String>) {
    let Some(members) = json.as_object() else { return };
    for (key, value) in members {
        let is_map = ["properties", "patternProperties", "definitions"].contains(&key.as_str())
            || key.starts_with("depend");
        match value {
            Json::Array(list) => {
                list.iter()
                    .enumerate()
                    .for_each(|(at, it)| schema_pointers(it, format!("{pointer}/{key}/{at}"), all));
            }
            Json::Object(map) if is_map => {
                map.iter().for_each(|(name, it)| schema_pointers(it, format!("{pointer}/{key}/{name}"), all));
            }
            _ => schema_pointers(value, format!("{pointer}/{key}"), all),
        }
    }
    all.push(pointer);
}
