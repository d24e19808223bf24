//! Adds the default values of missing properties to a record.

use std::collections::{BTreeMap, BTreeSet};

use super::graph::{Graph, Id, Shape};
use super::types::Types;
use crate::error::DataError;
use crate::json::{Raw, deeper, write_list};
use crate::json_text::append;

/// How many bytes the defaults may add to one record. Each item of an array can receive them.
const ADDED_BYTES: usize = 16 << 20;

/// The places of a schema at which defaults apply, by their positions in its graph.
#[derive(Debug)]
pub(super) struct Defaults {
    places: Vec<Place>,
    root: Id,
}

#[derive(Debug, Default)]
struct Place {
    /// The schemas that certainly apply to the same object or array.
    parts: Vec<Id>,
    properties: BTreeMap<String, Id>,
    defaults: Vec<(String, String)>,
    additional: Option<Id>,
    /// The last one applies to all further items.
    items: Vec<Id>,
}

impl Defaults {
    /// `None` if no property has a default.
    pub(super) fn new(graph: &Graph<'_>, root: Id) -> Option<Self> {
        let places: Vec<_> = graph.nodes.iter().map(|node| Place::new(graph, &node.shape)).collect();
        places.iter().any(|place| !place.defaults.is_empty()).then_some(Self { places, root })
    }

    pub(super) fn fill(&self, text: &str) -> Result<String, DataError> {
        let mut out = Vec::with_capacity(text.len());
        Filling { places: &self.places, bytes_max: text.len() + ADDED_BYTES }.value(
            &mut out,
            vec![self.root],
            Raw::parse(text)?,
            0,
        )?;
        Ok(String::from_utf8(out).expect("JSON is UTF-8"))
    }
}

impl Place {
    fn new(graph: &Graph<'_>, shape: &Shape<'_>) -> Self {
        match shape {
            Shape::All(parts) => Self { parts: parts.clone(), ..Self::default() },
            Shape::AnyOf(branches) | Shape::OneOf(branches) => {
                let mut parts = branches.clone();
                parts.retain(|&id| graph[id].types.overlaps(Types::OBJECT | Types::ARRAY));
                Self { parts: if parts.len() == 1 { parts } else { Vec::new() }, ..Self::default() }
            }
            Shape::Keywords(keywords) => {
                let (members, items) = (&keywords.members, &keywords.items);
                let properties = members.properties.iter().map(|(&name, &id)| (name.to_owned(), id));
                let default = |(name, id): (String, Id)| {
                    let value = graph
                        .annotation(id, "default")
                        .filter(|it| graph[id].types.overlaps(Types::of(it)))?;
                    Some((name, value.to_string()))
                };
                Self {
                    parts: Vec::new(),
                    defaults: properties.clone().filter_map(default).collect(),
                    properties: properties.collect(),
                    additional: members.patterns.is_empty().then_some(members.additional),
                    items: items.prefix.iter().copied().chain([items.rest]).collect(),
                }
            }
            _ => Self::default(),
        }
    }
}

struct Filling<'a> {
    places: &'a [Place],
    bytes_max: usize,
}

impl Filling<'_> {
    fn value(
        &self,
        out: &mut Vec<u8>,
        schemas: Vec<Id>,
        value: Raw<'_>,
        depth: usize,
    ) -> Result<(), DataError> {
        if out.len() > self.bytes_max {
            return Err(DataError::new(format!("the default values add more than {ADDED_BYTES} bytes")));
        }
        if let Some(items) = value.items() {
            let places = self.with_parts(schemas);
            return write_list(out, *b"[]", items.enumerate(), |out, (at, item)| {
                let schemas = places.iter().filter_map(|place| place.items.get(at).or(place.items.last()));
                self.value(out, schemas.copied().collect(), item, deeper(depth)?)
            });
        }
        let Some(members) = value.members() else {
            out.extend_from_slice(value.text().as_bytes());
            return Ok(());
        };

        let places = self.with_parts(schemas);
        let mut present: BTreeSet<&str> = members.iter().map(|(name, _)| &**name).collect();
        let given = members.iter().map(|(name, value)| {
            let schemas =
                places.iter().filter_map(|place| place.properties.get(&**name).copied().or(place.additional));
            (&**name, Ok(*value), schemas.collect())
        });
        let missing =
            places.iter().flat_map(|place| &place.defaults).filter(|&(name, _)| present.insert(name));
        let added = missing.map(|(name, default)| (&**name, Raw::parse(default), Vec::new()));
        write_list(out, *b"{}", given.chain(added), |out, (name, value, schemas)| {
            append(out, name);
            out.push(b':');
            self.value(out, schemas, value?, deeper(depth)?)
        })
    }

    fn with_parts(&self, mut pending: Vec<Id>) -> Vec<&Place> {
        let mut found = BTreeSet::new();
        while let Some(id) = pending.pop() {
            if found.insert(id) {
                pending.extend(&self.places[id].parts);
            }
        }
        found.into_iter().map(|id| &self.places[id]).collect()
    }
}
