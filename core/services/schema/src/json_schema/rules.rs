//! The rules of compatibility for the keywords that constrain a value directly.

use std::collections::BTreeMap;

use bigdecimal::{BigDecimal, Zero};
use jsonschema::Validator;
use serde_json::json;

use super::checker;
use super::graph::{ANYTHING, Graph, Id, NOTHING};
use super::keywords::{Counts, Items, Keywords, Members};
use super::types::Types;
use crate::definition::Policy;
use crate::json_text::{brief, quoted};
use crate::solver;

pub(super) type Needs<'a> = solver::Needs<'a, Goal>;

/// A claim about the writer's values of some types.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Goal {
    pub(super) reader: Id,
    pub(super) writer: Id,
    pub(super) types: Types,
    /// Without the exceptions for default values and for [`Policy::Lenient`].
    pub(super) is_exact: bool,
    pub(super) claim: Claim,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Claim {
    /// The reader accepts the values.
    Accepts,
    /// The reader would accept them if its `oneOf` were an `anyOf`.
    SomeBranchAccepts,
    /// The same for each branch of the writer.
    EachBranchIsAccepted,
    /// This branch of the reader accepts them, and no other.
    OnlyBranchAccepts(usize),
    /// No other branch of the reader accepts any of them.
    OtherBranchesExclude(usize),
    /// The schemas are the same, and so is all that they refer to.
    Identical,
    /// Never holds, and has the rule and the message for the report.
    Refused(&'static str, &'static str),
}

impl From<Claim> for Goal {
    fn from(claim: Claim) -> Self {
        Self { claim, reader: ANYTHING, writer: ANYTHING, types: Types::ALL, is_exact: true }
    }
}

impl Goal {
    /// Other schemas for the same value.
    pub(super) fn accepts(self, reader: Id, writer: Id) -> Self {
        Self { claim: Claim::Accepts, reader, writer, ..self }
    }

    /// The second schema accepts all that the first does.
    pub(super) fn reversed(self, first: Id, second: Id) -> Self {
        Self { is_exact: true, ..self.accepts(second, first) }
    }

    /// The schemas of a property or an item.
    fn inner(self, reader: Id, writer: Id) -> Self {
        Self { types: Types::ALL, ..self.accepts(reader, writer) }
    }
}

pub(super) struct Rules<'a> {
    graph: &'a Graph<'a>,
    policy: Policy,
    /// `None` for an invalid pattern.
    patterns: BTreeMap<&'a str, Option<Validator>>,
}

impl<'a> Rules<'a> {
    pub(super) fn new(graph: &'a Graph<'a>, policy: Policy) -> Self {
        Self { graph, policy, patterns: BTreeMap::new() }
    }

    /// Whether a document must match only one branch of the reader's `oneOf`.
    pub(super) fn is_exclusive(&self, goal: Goal) -> bool {
        self.policy == Policy::Strict || goal.is_exact
    }

    fn is_lenient(&self, goal: Goal) -> bool {
        self.policy == Policy::Lenient && !goal.is_exact
    }

    pub(super) fn compare(
        &mut self,
        goal: Goal,
        reader: &'a Keywords<'a>,
        writer: &'a Keywords<'a>,
        needs: &mut Needs<'a>,
    ) {
        let types = goal.types & reader.types;
        if types != goal.types {
            let rule = if types == Types::NONE { "TYPE_CHANGED" } else { "TYPE_NARROWED" };
            needs.broken("", rule, move || {
                if reader.types.to_string() == goal.types.to_string() {
    return "The writer allows integers such as 1.0, which the reader's draft 4 does not accept".into();
}
format!("The reader accepts {}, but the writer allows {}", reader.types, goal.types)
            });
        }
        values(types, reader, writer, needs);
        if types.overlaps(Types::NUMBER) {
            numbers(types, reader, writer, needs);
        }
        if types.overlaps(Types::STRING) {
            strings(reader, writer, needs);
        }
        if types.overlaps(Types::ARRAY) {
            arrays(goal, &reader.items, &writer.items, needs);
        }
        if types.overlaps(Types::OBJECT) {
            self.properties(goal, &reader.members, &writer.members, needs);
            other_properties(goal, self.is_lenient(goal), &reader.members, &writer.members, needs);
            self.presence(goal, &reader.members, &writer.members, needs);
        }
    }

    /// The properties that one of the schemas names.
    fn properties(
        &mut self,
        goal: Goal,
        reader: &'a Members<'a>,
        writer: &'a Members<'a>,
        needs: &mut Needs<'a>,
    ) {
        let only_writer = writer.properties.keys().filter(|name| !reader.properties.contains_key(*name));
        for &name in reader.properties.keys().chain(only_writer) {
            if needs.is_exhausted() {
                return;
            }
            let (wanted, given) =
                (self.schemas_of(reader, name, needs), self.schemas_of(writer, name, needs));
            let is_added = !writer.properties.contains_key(name) && given == [ANYTHING];
            let is_removed =
                !reader.properties.contains_key(name) && self.graph[wanted[0]].types == Types::NONE;
            let is_optional = !writer.required.contains(name);
            if self.is_lenient(goal) && (is_added || (is_removed && is_optional)) {
                continue;
            }
            let reason = match (is_added, is_removed) {
                (true, _) => Some(Claim::Refused(
                    "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
                    "The reader constrains a property that may have any value in the writer's open object",
                )),
                (_, true) => Some(Claim::Refused(
                    "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL",
                    "The reader's closed object does not allow a property of the writer",
                )),
                _ => None,
            };
            for schema in wanted {
                needs.spend(given.len());
                let pairs = given.clone().into_iter().map(move |it| goal.inner(schema, it));
                let has_schema = needs.any(name, reason.map(Goal::from).into_iter().chain(pairs));
                assert!(has_schema, "every property has a schema");
            }
        }
    }

    /// The schemas that a property must satisfy: at least one.
    fn schemas_of(&mut self, members: &'a Members<'a>, name: &str, needs: &mut Needs<'a>) -> Vec<Id> {
        let mut schemas: Vec<Id> = members.properties.get(name).copied().into_iter().collect();
        for (&pattern, &schema) in &members.patterns {
            if needs.is_exhausted() {
                break;
            }
            let validator = self.patterns.entry(pattern).or_insert_with(|| {
                needs.spend(2_000);
                checker::options(100).build(&json!({"pattern": pattern})).ok()
            });
            needs.spend(10);
            if validator.as_ref().is_some_and(|it| it.is_valid(&name.into())) {
                schemas.push(schema);
            }
        }
        if schemas.is_empty() { vec![members.additional] } else { schemas }
    }

    fn presence(&self, goal: Goal, reader: &'a Members<'a>, writer: &'a Members<'a>, needs: &mut Needs<'a>) {
        let rules = ["MIN_PROPERTIES_INCREASED", "MAX_PROPERTIES_DECREASED"];
        counts("properties", rules, reader.count, writer.count, needs);
        needs.spend(reader.required.len() + writer.required.len() + reader.dependent_required.len());
        for &name in reader.required.difference(&writer.required) {
            let default = reader.properties.get(name).and_then(|&it| self.graph.annotation(it, "default"));
            if default.is_none() || goal.is_exact {
                needs.broken(name, "REQUIRED_ATTRIBUTE_ADDED", move || {
                    format!(
                        "The reader requires the property {} without a default, and the writer does not",
                        quoted(name)
                    )
                });
            }
        }
        for &(name, other) in &reader.dependent_required {
            if !writer.dependent_required.contains(&(name, other)) && !writer.required.contains(other) {
                needs.broken(name, "DEPENDENCY_ARRAY_EXTENDED", move || {
                    format!("Only the reader requires {} together with {}", quoted(other), quoted(name))
                });
            }
        }
        for (key, &schema) in &reader.dependent_schemas {
            let given = writer.dependent_schemas.get(key).copied().unwrap_or(goal.writer);
            needs.pair("", Goal { types: Types::OBJECT, ..goal.accepts(schema, given) });
        }
    }
}

/// The properties that neither schema names.
fn other_properties<'a>(
    goal: Goal,
    is_lenient: bool,
    reader: &'a Members<'a>,
    writer: &'a Members<'a>,
    needs: &mut Needs<'a>,
) {
    for (&pattern, &schema) in &reader.patterns {
        match writer.patterns.get(pattern) {
            Some(&given) => needs.pair(pattern, goal.inner(schema, given)),
            None if needs.is_exhausted() => return,
            None => {
                needs.spend(writer.patterns.len());
                let given = writer.patterns.values().chain([&writer.additional]);
                given.for_each(|&it| needs.pair(pattern, goal.inner(schema, it)));
            }
        }
    }
    needs.spend(writer.patterns.len());
    for (&pattern, &given) in writer.patterns.iter().filter(|(it, _)| !reader.patterns.contains_key(*it)) {
        needs.pair(pattern, goal.inner(reader.additional, given));
    }
    if reader.additional != ANYTHING
        && !(is_lenient && (reader.additional == NOTHING || writer.additional == ANYTHING))
    {
        let reason = Claim::Refused(
            "ADDITIONAL_PROPERTIES_NARROWED",
            "The reader's additionalProperties rejects properties that the writer allows",
        );
        let pair = goal.inner(reader.additional, writer.additional);
        if pair.reader == NOTHING || pair.writer == ANYTHING {
            needs.explained("", reason.into(), pair);
        } else {
            needs.pair("additionalProperties", pair);
        }
    }
    if reader.names != ANYTHING {
        needs
            .pair("propertyNames", Goal { types: Types::STRING, ..goal.accepts(reader.names, writer.names) });
    }
}

fn values<'a>(types: Types, reader: &'a Keywords<'a>, writer: &'a Keywords<'a>, needs: &mut Needs<'a>) {
    let Some(accepted) = &reader.values else { return };
    let Some(written) = &writer.values else {
        let is_complete = |it: Types| match it {
            Types::NULL => accepted.contains_key("null"),
            Types::BOOLEAN => accepted.contains_key("true") && accepted.contains_key("false"),
            _ => false,
        };
        if !types.each().all(is_complete) {
            needs.broken("", "ENUM_ADDED", || {
                "The reader accepts only listed values, and the writer allows others".into()
            });
        }
        return;
    };
    needs.spend(written.len());
    let missing =
        written.iter().find(|(key, value)| !accepted.contains_key(*key) && types.overlaps(Types::of(value)));
    if let Some((_, value)) = missing {
        needs.broken("", "ENUM_ARRAY_NARROWED", move || {
            format!("The reader does not accept the writer's value {}", brief(value))
        });
    }
}

fn numbers<'a>(types: Types, reader: &'a Keywords<'a>, writer: &'a Keywords<'a>, needs: &mut Needs<'a>) {
    for (wanted, given, sign, keyword, rules) in [
        (&reader.minimum, &writer.minimum, 1, "minimum", ["MINIMUM_ADDED", "MINIMUM_INCREASED"]),
        (&reader.maximum, &writer.maximum, -1, "maximum", ["MAXIMUM_ADDED", "MAXIMUM_DECREASED"]),
    ] {
        if let Some(bound) = wanted.as_ref().filter(|_| wanted > given) {
            needs.broken("", rules[usize::from(given.is_some())], move || {
                let given = given.as_ref().map_or("none".into(), |it| it.shown(sign));
                format!("The reader has the {keyword} {}, and the writer has {given}", bound.shown(sign))
            });
        }
    }
    let Some(factor) = &reader.multiple_of else { return };
    let implied = (types & Types::NUMBER).is_within(Types::INTEGER).then(|| BigDecimal::from(1));
    if factor.is_zero() || !writer.multiple_of.iter().chain(&implied).any(|it| (it % factor).is_zero()) {
        let rule = if writer.multiple_of.is_some() { "MULTIPLE_OF_CHANGED" } else { "MULTIPLE_OF_ADDED" };
        needs.broken("", rule, move || {
            format!("The reader accepts only multiples of {factor}, and the writer allows others")
        });
    }
}

fn strings<'a>(reader: &'a Keywords<'a>, writer: &'a Keywords<'a>, needs: &mut Needs<'a>) {
    counts(
        "characters",
        ["MIN_LENGTH_INCREASED", "MAX_LENGTH_DECREASED"],
        reader.length,
        writer.length,
        needs,
    );
    for (&keyword, &wanted) in &reader.text_rules {
        let given = writer.text_rules.get(keyword).copied();
        // The media type applies to the decoded text.
        let is_decoded_alike = keyword != "contentMediaType"
            || reader.text_rules.get("contentEncoding") == writer.text_rules.get("contentEncoding");
        let rule = match (keyword, given) {
            _ if given == Some(wanted) && is_decoded_alike => continue,
            ("pattern", None) => "PATTERN_ADDED",
            ("pattern", _) => "PATTERN_CHANGED",
            _ => "FORMAT_CHANGED",
        };
        needs.broken("", rule, move || {
            format!(
                "The reader has the {keyword} {}, and the writer has {}",
                quoted(wanted),
                given.map_or("none".into(), quoted)
            )
        });
    }
}

fn arrays<'a>(goal: Goal, reader: &'a Items, writer: &'a Items, needs: &mut Needs<'a>) {
    counts("items", ["MIN_ITEMS_INCREASED", "MAX_ITEMS_DECREASED"], reader.count, writer.count, needs);
    if reader.are_unique && !writer.are_unique {
        needs.broken("", "UNIQUE_ITEMS_ADDED", || "Only the reader requires unique items".into());
    }
    // The position after the longer prefix stands for all later ones.
    let positions = 0..=reader.prefix.len().max(writer.prefix.len());
    for at in positions.take_while(|&at| (at as u64) < writer.count.max) {
        let item = |items: &Items| items.prefix.get(at).copied().unwrap_or(items.rest);
        needs.pair("items", goal.inner(item(reader), item(writer)));
    }
    let Some((wanted, wanted_count)) = reader.contains else { return };
    let Some((given, given_count)) = writer.contains else {
        return needs.broken("", "CONTAINS_ADDED", || "Only the reader has the keyword contains".into());
    };
    counts(
        "matching items",
        ["MIN_CONTAINS_INCREASED", "MAX_CONTAINS_DECREASED"],
        wanted_count,
        given_count,
        needs,
    );
    needs.pair("contains", goal.inner(wanted, given));
    if wanted_count.max != u64::MAX {
        let reason = Claim::Refused("CONTAINS_EXTENDED", "More items count towards the reader's maxContains");
        needs.explained(
            "contains",
            reason.into(),
            Goal { types: Types::ALL, ..goal.reversed(wanted, given) },
        );
    }
}

fn counts(
    unit: &'static str,
    [min, max]: [&'static str; 2],
    reader: Counts,
    writer: Counts,
    needs: &mut Needs<'_>,
) {
    if reader.min > writer.min {
        needs.broken("", min, move || {
            format!("The reader requires {} {unit}, and the writer only {}", reader.min, writer.min)
        });
    }
    if reader.max < writer.max {
        needs.broken("", max, move || {
            format!("The reader accepts at most {} {unit}, and the writer allows more", reader.max)
        });
    }
}
