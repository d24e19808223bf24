//! Whether a reader's schema resolves a writer's, by the section "Schema Resolution" of the specification.
//!
//! Verdicts and the names of the rules are those of Java's `SchemaCompatibility`. If a union has a branch for the writer's type
//! that cannot read it, the report has the reason instead of `MISSING_UNION_BRANCH`.

use std::collections::BTreeMap;
use std::rc::Rc;

use super::graph::{Enum, Graph, Id, Node, Record, Shape, Union};
use crate::definition::Incompatibility;
use crate::solver;

/// A type of the reader, and one of the writer.
type Pair = (Id, Id);
type Needs<'a> = solver::Needs<'a, Pair>;

/// Both graphs are linked.
pub(super) fn incompatibilities(reader: &Graph, writer: &Graph) -> Vec<Incompatibility> {
    let mut rules = Rules { reader, writer, unions: BTreeMap::new() };
    solver::solve((reader.root, writer.root), |pair, needs| rules.compare(pair, needs))
}

/// The named branches of a union, by simple name and by alias.
type Branches<'a> = BTreeMap<&'a str, Rc<Vec<Id>>>;

struct Rules<'a> {
    reader: &'a Graph,
    writer: &'a Graph,
    unions: BTreeMap<Id, Branches<'a>>,
}

impl<'a> Rules<'a> {
    fn compare(&mut self, (reader_id, writer_id): Pair, needs: &mut Needs<'a>) {
        let (reader, writer): (&'a Node, &'a Node) =
            (&self.reader.nodes[reader_id], &self.writer.nodes[writer_id]);
        match (&reader.shape, &writer.shape) {
            (_, Shape::Union(union)) => union.branches.iter().for_each(|&it| needs.pair("", (reader_id, it))),
            (Shape::Union(union), _) => self.union(reader_id, union, writer_id, needs),
            (Shape::Array(to), Shape::Array(from)) | (Shape::Map(to), Shape::Map(from)) => {
                needs.pair("", (*to, *from))
            }
            (Shape::Fixed(to), Shape::Fixed(from)) => {
                names(reader, writer, needs);
                if to != from {
                    needs.broken("", "FIXED_SIZE_MISMATCH", move || {
                        format!(
                            "The reader's {} has {to} bytes, and the writer's has {from}",
                            reader.described()
                        )
                    });
                }
            }
            (Shape::Enum(to), Shape::Enum(from)) => {
                names(reader, writer, needs);
                symbols(reader, to, from, needs);
            }
            (Shape::Record(to), Shape::Record(from)) => {
                names(reader, writer, needs);
                fields(to, from, needs);
            }
            (to, from) if readers_of(from).contains(&to.keyword()) => {}
            _ => needs.broken("", "TYPE_MISMATCH", move || {
                format!(
                    "The reader's type {} cannot read the writer's type {}",
                    reader.described(),
                    writer.described()
                )
            }),
        }
    }

    fn union(&mut self, reader_id: Id, union: &'a Union, writer_id: Id, needs: &mut Needs<'a>) {
        let (graph, writer): (&'a Graph, &'a Node) = (self.reader, &self.writer.nodes[writer_id]);
        let labelled = move |label: &str| union.positions.get(label).map(|&at| union.branches[at]);
        let has_candidate = match &writer.name {
            None => {
                let candidates = readers_of(&writer.shape).iter().filter_map(move |label| labelled(label));
                needs.any("", candidates.map(move |id| (id, writer_id)))
            }
            Some(name) => {
                let branches = self.unions.entry(reader_id).or_insert_with(|| named_branches(graph, union));
                let lists = [name.simple(), &name.full].map(|key| branches.get(key).cloned());
                let others =
                    lists.into_iter().flatten().flat_map(|list| (0..list.len()).map(move |at| list[at]));
                needs.any("", labelled(&name.full).into_iter().chain(others).map(move |id| (id, writer_id)))
            }
        };
        if !has_candidate {
            needs.broken("", "MISSING_UNION_BRANCH", move || {
                format!("The reader's union has no branch for the writer's type {}", writer.described())
            });
        }
    }
}

fn named_branches<'a>(graph: &'a Graph, union: &Union) -> Branches<'a> {
    let mut branches = Branches::new();
    for &id in &union.branches {
        let Some(name) = &graph[id].name else { continue };
        for key in graph[id].aliases.iter().map(|alias| &*alias.full).chain([name.simple()]) {
            Rc::make_mut(branches.entry(key).or_default()).push(id);
        }
    }
    branches
}

/// The types without a name that can read this one.
fn readers_of(writer: &Shape) -> &'static [&'static str] {
    match writer {
        Shape::Null => &["null"],
        Shape::Boolean => &["boolean"],
        Shape::Int => &["int", "long", "float", "double"],
        Shape::Long => &["long", "float", "double"],
        Shape::Float => &["float", "double"],
        Shape::Double => &["double"],
        Shape::Bytes => &["bytes", "string"],
        Shape::String => &["string", "bytes"],
        Shape::Array(_) => &["array"],
        Shape::Map(_) => &["map"],
        _ => &[],
    }
}

fn names<'a>(reader: &'a Node, writer: &'a Node, needs: &mut Needs<'a>) {
    if reader.short_label() == writer.short_label() {
        return;
    }
    needs.spend(reader.aliases.len());
    if !reader.aliases.iter().any(|alias| *alias.full == *writer.label()) {
        needs.broken("", "NAME_MISMATCH", move || {
            format!(
                "The reader's {} has neither the name nor an alias {}",
                reader.described(),
                writer.label()
            )
        });
    }
}

fn symbols<'a>(node: &'a Node, reader: &'a Enum, writer: &'a Enum, needs: &mut Needs<'a>) {
    needs.spend(writer.symbols.len());
    let missing = move || writer.symbols.iter().filter(move |symbol| !reader.positions.contains_key(*symbol));
    if reader.default.is_none() && missing().next().is_some() {
        needs.broken("", "MISSING_ENUM_SYMBOLS", move || {
            let mut list: Vec<&str> = missing().take(11).map(|symbol| &**symbol).collect();
            if let Some(last) = list.get_mut(10) {
                *last = "...";
            }
            format!(
                "The reader's {} has no default and lacks the writer's symbols {}",
                node.described(),
                list.join(", ")
            )
        });
    }
}

fn fields<'a>(reader: &'a Record, writer: &'a Record, needs: &mut Needs<'a>) {
    for field in &reader.fields {
        needs.spend(1 + field.aliases.len());
        let name = &field.name;
        let aliases = field.aliases.iter().filter(|alias| *alias != name);
        let mut sources = [name].into_iter().chain(aliases).filter_map(|it| writer.positions.get(it));
        match (sources.next(), sources.next()) {
            (Some(&at), None) => needs.pair(name, (field.node, writer.fields[at].node)),
            // Java fails with an exception here.
            (Some(&first), Some(&second)) => needs.broken(name, "AMBIGUOUS_FIELD_ALIAS", move || {
                let (first, second) = (&writer.fields[first].name, &writer.fields[second].name);
                format!("The reader's field {name} matches the writer's fields {first} and {second}")
            }),
            (None, _) if field.default.is_some() => {}
            (None, _) => needs.broken(name, "READER_FIELD_MISSING_DEFAULT_VALUE", move || {
                format!(
                    "The reader's field {name} has no default value and is missing in the writer's schema"
                )
            }),
        }
    }
}
