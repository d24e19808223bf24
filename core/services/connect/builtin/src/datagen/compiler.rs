//! From an Avro schema to a generator. The schema's JSON has the annotations, and its data model the types of the values.

use std::collections::BTreeMap;
use std::sync::Arc;

use klamm_connect_api::{ConfigError, Kind, Schema, Value};
use klamm_schema::{Definition, Format};
use serde_json::Value as Json;

use super::annotations::Annotations;
use super::generator::Generator;
use super::{KEY_FIELD, invalid};

/// The values, characters and bytes in one record.
const SIZE_MAX: u64 = 1_000_000;

/// What the records of a connector look like.
#[derive(Clone, Debug)]
pub(super) struct Template {
    pub(super) schema: Schema,
    pub(super) generator: Arc<Generator>,
    pub(super) key_field: Option<usize>,
    /// At least 1.
    pub(super) size_max: u64,
}

impl Template {
    /// `key` is the key of the configuration that the schema comes from.
    pub(super) fn new(key: &str, text: &str, key_field: Option<&str>) -> Result<Self, ConfigError> {
        let schema = Definition::parse(Format::Avro, text, Vec::new()).and_then(|it| it.codec(&[])?.schema());
        let schema = schema.map_err(|error| invalid(key, error))?;
        let json: Json =
            serde_json::from_str(text.trim_start_matches('\u{feff}')).map_err(|error| invalid(key, error))?;
        if json["type"] != "record" {
            return Err(invalid(key, "the schema must be a record"));
        }
        let generator =
            Compiler::default().compile(&json, &schema, "").map_err(|reason| invalid(key, reason))?;
        let size_max = generator.size_max();
        if size_max > SIZE_MAX {
            return Err(invalid(
                key,
                format!("a record could have more than {SIZE_MAX} values and characters; reduce the lengths"),
            ));
        }
        let position = |name| {
            schema.position(name).ok_or_else(|| invalid(KEY_FIELD, format!("the schema has no field {name}")))
        };
        Ok(Self { key_field: key_field.map(position).transpose()?, schema, generator, size_max })
    }
}

#[derive(Default)]
struct Compiler {
    /// By full name.
    named: BTreeMap<String, Arc<Generator>>,
}

impl Compiler {
    fn compile(&mut self, json: &Json, schema: &Schema, namespace: &str) -> Result<Arc<Generator>, String> {
        if let Json::Array(branches) = json {
            return self.union(branches, schema, namespace).map(Arc::new);
        }
        let type_name = json
            .as_str()
            .or(json["type"].as_str())
            .ok_or("a type within the attribute type is not supported")?;
        if let Some(known) = self.named.get(&full_name(namespace, type_name)).or(self.named.get(type_name)) {
            Annotations::new(&json["arg.properties"])?.finish()?;
            return Ok(Arc::clone(known));
        }
        let name = json["name"].as_str().filter(|_| ["record", "enum", "fixed"].contains(&type_name));
        let name = name.map(|name| full_name(json["namespace"].as_str().unwrap_or(namespace), name));
        let inner = name
            .as_deref()
            .map_or(namespace, |name| name.rsplit_once('.').map_or("", |(namespace, _)| namespace));
        let generator = Arc::new(self.definition(type_name, json, schema, inner)?);
        self.named.extend(name.map(|name| (name, Arc::clone(&generator))));
        Ok(generator)
    }

    fn definition(
        &mut self,
        type_name: &str,
        json: &Json,
        schema: &Schema,
        namespace: &str,
    ) -> Result<Generator, String> {
        let mut annotations = Annotations::new(&json["arg.properties"])?;
        let options = if type_name == "string" { None } else { annotations.options(schema)? };
        let generator = match (type_name, schema.kind()) {
            ("null", _) => Generator::Options(vec![Value::Null]),
            ("enum", _) => Generator::Options(
                items(&json["symbols"]).iter().filter_map(Json::as_str).map(Value::from).collect(),
            ),
            ("fixed", Kind::Bytes) => {
                Generator::Bytes(json["size"].as_u64().map_or(0..1, |size| size..size.saturating_add(1)))
            }
            ("array", Kind::Array(element)) => {
                Generator::Array(annotations.length()?, self.compile(&json["items"], element, namespace)?)
            }
            ("map", Kind::Map(keys, values)) => {
                let mut own = Annotations::new(&annotations.take("keys").unwrap_or_default())?;
                let keys = Arc::new(own.scalar(keys)?);
                own.finish()?;
                Generator::Map(annotations.length()?, keys, self.compile(&json["values"], values, namespace)?)
            }
            ("record", Kind::Struct(fields)) => {
                let field = |(json, field): (&Json, &klamm_connect_api::Field)| {
                    let misplaced =
                        || Err("arg.properties must be in the type of a field, not beside it".into());
                    let compiled = if json.get("arg.properties").is_some() {
                        misplaced()
                    } else {
                        self.compile(&json["type"], &field.schema, namespace)
                    };
                    compiled.map_err(|reason| format!("field {}: {reason}", field.name))
                };
                Generator::Struct(
                    items(&json["fields"]).iter().zip(fields).map(field).collect::<Result<_, _>>()?,
                )
            }
            _ => annotations.scalar(schema)?,
        };
        annotations.finish()?;
        match options.unwrap_or(generator) {
            Generator::Options(values) if values.is_empty() => Err("an enum has no symbols".into()),
            generator => Ok(generator),
        }
    }

    /// In the data model, a union of one type and null is that type, and any other is a struct with a field for each type.
    fn union(&mut self, branches: &[Json], schema: &Schema, namespace: &str) -> Result<Generator, String> {
        let types: Vec<&Json> =
            branches.iter().filter(|branch| *branch != "null" && branch["type"] != "null").collect();
        let mut generators = Vec::new();
        if let [only] = types[..] {
            generators.push(self.compile(only, schema, namespace)?);
        } else {
            for (position, (json, field)) in types.iter().zip(schema.fields()).enumerate() {
                let value = self.compile(json, &field.schema, namespace)?;
                generators.push(Arc::new(Generator::Branch { position, width: types.len(), value }));
            }
        }
        generators
            .extend((types.len() < branches.len()).then(|| Arc::new(Generator::Options(vec![Value::Null]))));
        if generators.is_empty() {
            Err("a union has no types".into())
        } else {
            Ok(Generator::Union(generators))
        }
    }
}

fn full_name(namespace: &str, name: &str) -> String {
    if namespace.is_empty() || name.contains('.') { name.into() } else { format!("{namespace}.{name}") }
}

fn items(json: &Json) -> &[Json] {
    json.as_array().map_or(&[], Vec::as_slice)
}
