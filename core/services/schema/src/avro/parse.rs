//! From the text of a schema to its graph. Accepts what the parser of Avro 1.12 for Java accepts.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use klamm_wire::Str;
use serde_json::{Map, Value as Json};

use super::from_json::{Dialect, JsonWriter};
use super::graph::{Enum, Exports, Field, Graph, Id, Node, Record, Shape, Union};
use super::logical::Logical;
use super::name::{self, Name};
use super::print;
use crate::error::{SchemaError, SchemaErrorKind};
use crate::json_text::{self, brief, quoted};
use crate::limits;

const TYPE_ATTRIBUTES: &[&str] =
    &["type", "name", "namespace", "doc", "aliases", "fields", "symbols", "size", "items", "values"];
const FIELD_ATTRIBUTES: &[&str] = &["name", "type", "doc", "default", "order", "aliases"];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Checks {
    /// As `Structure`, but an enclosing record without a namespace is also found from inside a namespace, as before Avro 1.12.
    Legacy,
    /// What is needed to read and write records.
    Structure,
    /// Also the characters of names.
    Names,
    /// Also default values.
    All,
}

pub(super) fn parse(text: &str, imports: &[Arc<Graph>], checks: Checks) -> Result<Graph, SchemaError> {
    let text = without_comments(text);
    let root = json_text::parse_schema(&text)?;
    let mut parser = Parser {
        text: &text,
        root: &root,
        checks,
        exports: exports(imports)?,
        graph: Graph::default(),
        defined: BTreeSet::new(),
        unfinished: BTreeSet::new(),
        forward: Vec::new(),
        repeated: Vec::new(),
        defaults: Vec::new(),
    };
    parser.graph.root = parser.node(&root, "")?;
    parser.check_names()?;
    if checks == Checks::All {
        parser.check_defaults(&parser.graph.linked(imports))?;
    }
    Ok(parser.graph)
}

struct Parser<'a> {
    text: &'a str,
    root: &'a Json,
    checks: Checks,
    exports: Exports<'a>,
    graph: Graph,
    /// The named types whose definition has started.
    defined: BTreeSet<Id>,
    /// Those whose definition has not ended.
    unfinished: BTreeSet<Id>,
    /// Names that were used before their definition.
    forward: Vec<(Id, &'a Json)>,
    /// Second definitions of a name.
    repeated: Vec<(Id, &'a Json)>,
    /// The fields that have a default value, with their types.
    defaults: Vec<(Id, &'a Json)>,
}

impl<'a> Parser<'a> {
    fn error(&self, at: &Json, message: impl Into<String>) -> SchemaError {
        SchemaError::invalid(message).at_line(json_text::line_of(self.text, self.root, at))
    }

    fn node(&mut self, json: &'a Json, namespace: &str) -> Result<Id, SchemaError> {
        let keyword = match json {
            Json::String(name) => return self.type_named(json, name, namespace),
            Json::Array(branches) => return self.union(branches, namespace),
            Json::Object(_) => self.text_of(json, "type", "a type")?,
            other => return Err(self.error(json, format!("{} is not a type", brief(other)))),
        };
        let shape = match keyword {
            "record" | "error" | "enum" | "fixed" => return self.definition(json, keyword, namespace),
            "array" => Shape::Array(self.node(self.member(json, "items", "an array")?, namespace)?),
            "map" => Shape::Map(self.node(self.member(json, "values", "a map")?, namespace)?),
            _ => match Shape::primitive(keyword) {
                Some(shape) => shape,
                None => return self.type_named(&json["type"], keyword, namespace),
            },
        };
        Ok(self.graph.push(with_properties(shape, json)))
    }

    fn type_named(&mut self, at: &'a Json, text: &str, namespace: &str) -> Result<Id, SchemaError> {
        if let Some(shape) = Shape::primitive(text) {
            return Ok(self.graph.push(Node::new(shape)));
        }
        let qualified = Name::new(text, namespace);
        let is_known = |name: &Name| {
            let is_visible = |id: &Id| {
                *name == qualified || self.checks == Checks::Legacy || !self.unfinished.contains(id)
            };
            self.graph.names.get(&name.full).is_some_and(|id| self.defined.contains(id) && is_visible(id))
                || self.exports.contains_key(&*name.full)
        };
        self.check_length(at, &qualified.full)?;
        if let Some(name) = [&qualified, &Name::new(text, "")].into_iter().find(|name| is_known(name)) {
            return Ok(self.graph.slot(name));
        }
        let id = self.graph.slot(&qualified);
        self.forward.push((id, at));
        Ok(id)
    }

    fn union(&mut self, list: &'a [Json], namespace: &str) -> Result<Id, SchemaError> {
        let (mut branches, mut positions) = (Vec::new(), BTreeMap::<Str, usize>::new());
        for json in list {
            if json.is_array() {
                return Err(self.error(json, "a union cannot directly contain another union"));
            }
            let id = self.node(json, namespace)?;
            let label = self.graph[id].label();
            if positions.insert(label.into(), branches.len()).is_some() {
                return Err(self.error(json, format!("the union contains {label} twice")));
            }
            branches.push(id);
        }
        let null = positions.get("null").copied();
        Ok(self.graph.push(Node::new(Shape::Union(Union { branches, positions, null }))))
    }

    fn definition(&mut self, json: &'a Json, keyword: &str, namespace: &str) -> Result<Id, SchemaError> {
        let name = self.text_of(json, "name", &format!("the {keyword} type"))?;
        let name = Name::new(name, json["namespace"].as_str().unwrap_or(namespace));
        self.check_length(&json["name"], &name.full)?;
        name.full.split('.').try_for_each(|part| self.check_name(&json["name"], part))?;
        if Shape::primitive(&name.full).is_some() {
            return Err(
                self.error(&json["name"], format!("{name} is a primitive type and cannot be defined"))
            );
        }
        let id = self.graph.slot(&name);
        let is_first = self.defined.insert(id);
        self.unfinished.insert(id);
        let shape = match keyword {
            "enum" => Shape::Enum(self.symbols(json, &name)?),
            "fixed" => Shape::Fixed(self.size(json, &name)?),
            _ => Shape::Record(self.record(json, &name)?),
        };
        self.unfinished.remove(&id);
        let aliases = self.aliases(json)?.iter().map(|alias| Name::new(alias, name.namespace())).collect();
        let (doc, aliases) = (doc(json), distinct(aliases));
        let is_exported = self.exports.contains_key(&*name.full);
        let node = Node { name: Some(name), doc, aliases, ..with_properties(shape, json) };
        let position = if is_first {
            self.graph.nodes[id] = node;
            id
        } else {
            self.graph.push(node)
        };
        if is_exported || !is_first {
            self.repeated.push((position, json));
        }
        Ok(id)
    }

    fn size(&self, json: &'a Json, name: &Name) -> Result<usize, SchemaError> {
        let size = self.member(json, "size", &format!("the fixed type {name}"))?;
        let valid =
            size.as_i64().and_then(|it| i32::try_from(it).ok()).and_then(|it| usize::try_from(it).ok());
        valid.ok_or_else(|| self.error(size, format!("{} is not a valid size for {name}", brief(size))))
    }

    fn symbols(&self, json: &'a Json, name: &Name) -> Result<Enum, SchemaError> {
        let (mut symbols, mut positions) = (Vec::<Str>::new(), BTreeMap::<Str, usize>::new());
        for at in self.list_of(json, "symbols", &format!("the enum {name}"))? {
            let symbol: Str = at.as_str().ok_or_else(|| self.error(at, "a symbol must be a string"))?.into();
            self.check_name(at, &symbol)?;
            if positions.insert(symbol.clone(), symbols.len()).is_some() {
                return Err(self.error(at, format!("the enum {name} has the symbol {symbol} twice")));
            }
            symbols.push(symbol);
        }
        let default = json["default"].as_str();
        if let Some(default) = default.filter(|it| !positions.contains_key(*it)) {
            let message = format!("the default {} is not a symbol of the enum {name}", quoted(default));
            return Err(self.error(&json["default"], message));
        }
        Ok(Enum { symbols, positions, default: default.map(Str::from) })
    }

    fn record(&mut self, json: &'a Json, name: &Name) -> Result<Record, SchemaError> {
        let (mut fields, mut positions) = (Vec::new(), BTreeMap::new());
        for at in self.list_of(json, "fields", &format!("the record {name}"))? {
            let field = self.field(at, name.namespace())?;
            if positions.insert(field.name.clone(), fields.len()).is_some() {
                return Err(self.error(at, format!("the record {name} has the field {} twice", field.name)));
            }
            fields.push(field);
        }
        Ok(Record { is_error: json["type"] == "error", fields, positions })
    }

    fn field(&mut self, json: &'a Json, namespace: &str) -> Result<Field, SchemaError> {
        let name = self.text_of(json, "name", "a field")?;
        self.check_name(&json["name"], name)?;
        let node = self.node(self.member(json, "type", &format!("the field {name}"))?, namespace)?;
        let order = match json.get("order").map(|it| it.as_str().map(str::to_ascii_lowercase)) {
            None => None,
            Some(order) => match order.as_deref() {
                Some("ascending") => None,
                Some("descending") => Some("descending"),
                Some("ignore") => Some("ignore"),
                _ => {
                    return Err(
                        self.error(&json["order"], "the order must be ascending, descending or ignore")
                    );
                }
            },
        };
        let mut default = json.get("default").cloned();
        if let (Some(Json::String(text)), Shape::Float | Shape::Double) = (&default, &self.graph[node].shape)
            && let Some(number) = text.trim().parse::<f64>().ok().filter(|it| it.is_finite())
        {
            default = Some(number.into());
        } else if default.is_some() {
            self.defaults.push((node, json));
        }
        let aliases = distinct(self.aliases(json)?.into_iter().map(Str::from).collect());
        let properties = properties(json, |key| FIELD_ATTRIBUTES.contains(&key));
        Ok(Field { name: name.into(), node, doc: doc(json), default, order, aliases, properties })
    }

    fn aliases(&self, json: &'a Json) -> Result<Vec<&'a str>, SchemaError> {
        let Some(aliases) = json.get("aliases") else { return Ok(Vec::new()) };
        let texts = aliases.as_array().and_then(|list| list.iter().map(Json::as_str).collect());
        texts.ok_or_else(|| self.error(aliases, "aliases must be an array of strings"))
    }

    fn member(&self, json: &'a Json, key: &str, owner: &str) -> Result<&'a Json, SchemaError> {
        json.get(key).ok_or_else(|| self.error(json, format!("{owner} needs the attribute \"{key}\"")))
    }

    fn text_of(&self, json: &'a Json, key: &str, owner: &str) -> Result<&'a str, SchemaError> {
        let value = self.member(json, key, owner)?;
        value.as_str().ok_or_else(|| self.error(value, format!("\"{key}\" of {owner} must be a string")))
    }

    fn list_of(&self, json: &'a Json, key: &str, owner: &str) -> Result<&'a Vec<Json>, SchemaError> {
        let value = self.member(json, key, owner)?;
        value.as_array().ok_or_else(|| self.error(value, format!("\"{key}\" of {owner} must be an array")))
    }

    fn check_length(&self, at: &Json, name: &str) -> Result<(), SchemaError> {
        if name.len() <= limits::AVRO_NAME_BYTES {
            return Ok(());
        }
        let message = format!("the name {} has more than {} bytes", quoted(name), limits::AVRO_NAME_BYTES);
        Err(SchemaError { kind: SchemaErrorKind::TooLarge, ..self.error(at, message) })
    }

    fn check_name(&self, at: &Json, part: &str) -> Result<(), SchemaError> {
        self.check_length(at, part)?;
        if !matches!(self.checks, Checks::Names | Checks::All) || name::is_valid(part) {
            return Ok(());
        }
        let rule = "it must consist of letters, digits and underscores, and not start with a digit";
        Err(self.error(at, format!("{} is not a valid name: {rule}", quoted(part))))
    }

    /// Every name has exactly one meaning.
    fn check_names(&self) -> Result<(), SchemaError> {
        if let Some(&(id, at)) = self.forward.iter().find(|(id, _)| !self.defined.contains(id)) {
            let name = self.graph[id].label();
            return Err(
                self.error(at, format!("the type {name} is not defined in the schema or its references"))
            );
        }
        for &(id, at) in &self.repeated {
            let name = self.graph[id].label();
            let (graph, first) =
                self.exports.get(name).copied().unwrap_or((&self.graph, self.graph.names[name]));
            if print::outline(graph, first) != print::outline(&self.graph, id) {
                return Err(self.error(at, format!("the type {name} already has a different definition")));
            }
        }
        if !self.forward.is_empty() && print::is_too_deep(&self.graph) {
            let limit = limits::SCHEMA_DEPTH;
            let message =
                format!("with each type defined at its first use, the schema has more than {limit} levels");
            return Err(SchemaError::new(SchemaErrorKind::TooLarge, message));
        }
        Ok(())
    }

    fn check_defaults(&self, linked: &Graph) -> Result<(), SchemaError> {
        let mut out = Vec::new();
        let mut writer = JsonWriter::new(linked, self.text.len(), &mut out);
        for &(id, field) in &self.defaults {
            writer.write(id, &field["default"], Dialect::Declaration, 0).map_err(|error| {
                let name = field["name"].as_str().unwrap_or_default();
                self.error(&field["default"], format!("invalid default for the field {name}: {error}"))
            })?;
        }
        Ok(())
    }
}

/// Several references may define a type, if they agree.
fn exports(imports: &[Arc<Graph>]) -> Result<Exports<'_>, SchemaError> {
    let mut exports = Exports::new();
    for (name, (graph, id)) in imports.iter().flat_map(|graph| graph.definitions()) {
        if let Some((other, other_id)) = exports.insert(name, (graph, id))
            && print::outline(graph, id) != print::outline(other, other_id)
        {
            return Err(SchemaError::invalid(format!("the references have different definitions of {name}")));
        }
    }
    Ok(exports)
}

fn with_properties(shape: Shape, json: &Json) -> Node {
    let is_enum = matches!(shape, Shape::Enum(_));
    let properties = properties(json, |key| TYPE_ATTRIBUTES.contains(&key) || (is_enum && key == "default"));
    Node { logical: Logical::of(&shape, &properties), properties, ..Node::new(shape) }
}

fn properties(json: &Json, is_attribute: impl Fn(&str) -> bool) -> Map<String, Json> {
    let members = json.as_object().into_iter().flatten().filter(|(key, _)| !is_attribute(key));
    members.map(|(key, value)| (key.clone(), value.clone())).collect()
}

fn doc(json: &Json) -> Option<Str> {
    json["doc"].as_str().map(Str::from)
}

fn distinct<T: Clone + Ord>(mut items: Vec<T>) -> Vec<T> {
    let mut seen = BTreeSet::new();
    items.retain(|item| seen.insert(item.clone()));
    items
}

/// Replaces `//` and `/* */` comments by spaces, so that positions stay the same.
fn without_comments(text: &str) -> Cow<'_, str> {
    let (mut result, mut at, mut is_in_string) = (Cow::Borrowed(text), 0, false);
    let bytes = text.as_bytes();
    while at < bytes.len() {
        let length = match (is_in_string, &bytes[at..]) {
            (true, [b'\\', ..]) => 2,
            (_, [b'"', ..]) => {
                is_in_string = !is_in_string;
                1
            }
            (false, [b'/', kind @ (b'/' | b'*'), ..]) => {
                let rest = &text[at + 2..];
                let end = if *kind == b'/' {
                    rest.find('\n').or(Some(rest.len()))
                } else {
                    rest.find("*/").map(|it| it + 2)
                };
                let Some(end) = end.map(|end| at + 2 + end) else { break };
                let blank: String =
                    bytes[at..end].iter().map(|&byte| if byte == b'\n' { '\n' } else { ' ' }).collect();
                result.to_mut().replace_range(at..end, &blank);
                end - at
            }
            _ => 1,
        };
        at += length;
    }
    result
}
