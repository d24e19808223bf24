//! Translates a pattern to the syntax of ECMAScript, for validators of JSON Schema.

use super::syntax::{self, Assertion, Enclosure, Node, Tree};

/// What one member of a character class costs, because a category has hundreds of ranges.
const CLASS_MEMBER_BYTES: usize = 100;

/// The same pattern for ECMAScript, in which an atomic group becomes a plain one. `budget` is the size that translations may
/// still have. `None` if the pattern is invalid, or exceeds the budget.
pub fn regex_to_ecma(pattern: &str, budget: &mut usize) -> Option<String> {
    let tree = syntax::parse(Some(pattern).filter(|it| it.len() <= super::PATTERN_BYTES)?).ok()?;
    Translation { tree: &tree, budget }.node(&tree.root)
}

struct Translation<'a> {
    tree: &'a Tree,
    budget: &'a mut usize,
}

impl Translation<'_> {
    fn node(&mut self, node: &Node) -> Option<String> {
        Some(match node {
            Node::Char(only) => literal(*only),
            Node::Class(index) => self.class(*index)?,
            Node::Assert(assertion) => assertion_text(*assertion).into(),
            Node::Sequence(nodes) => self.each(nodes)?.concat(),
            Node::Alternatives(nodes) => format!("(?:{})", self.each(nodes)?.join("|")),
            Node::Capture(_, body) => format!("({})", self.node(body)?),
            Node::Repeat { body, min, max, is_lazy } => {
                let max = max.map(|max| max.to_string()).unwrap_or_default();
                format!("(?:{}){{{min},{max}}}{}", self.node(body)?, if *is_lazy { "?" } else { "" })
            }
            Node::Enclosed(enclosure, body) => format!("(?{}{})", opening(*enclosure), self.node(body)?),
            Node::Backreference { group, .. } => format!("(?:\\{group})"),
        })
    }

    fn each(&mut self, nodes: &[Node]) -> Option<Vec<String>> {
        nodes.iter().map(|node| self.node(node)).collect()
    }

    fn class(&mut self, index: usize) -> Option<String> {
        let class = &self.tree.classes[index];
        *self.budget = self.budget.checked_sub(class.size * CLASS_MEMBER_BYTES)?;

        let ranges = class.ranges();
        let members = ranges.iter().map(|range| match (literal(range.start()), literal(range.end())) {
            (first, last) if first == last => first,
            (first, last) => format!("{first}-{last}"),
        });
        let members: String = members.collect();
        *self.budget = self.budget.saturating_sub(members.len());
        Some(if members.is_empty() { r"[^\s\S]".into() } else { format!("[{members}]") })
    }
}

fn assertion_text(assertion: Assertion) -> &'static str {
    match assertion {
        Assertion::Start => "^",
        Assertion::End | Assertion::LastLineEnd => "$",
        Assertion::LineStart => r"(?<![^\n\r])",
        Assertion::LineEnd => r"(?![^\n\r])",
        Assertion::WordBoundary(true) => r"\b",
        Assertion::WordBoundary(false) => r"\B",
    }
}

fn opening(enclosure: Enclosure) -> &'static str {
    match enclosure {
        Enclosure::Atomic => ":",
        Enclosure::Ahead { is_negated: false } => "=",
        Enclosure::Ahead { is_negated: true } => "!",
        Enclosure::Behind { is_negated: false } => "<=",
        Enclosure::Behind { is_negated: true } => "<!",
    }
}

fn literal(character: char) -> String {
    match character.is_ascii() && !character.is_ascii_alphanumeric() {
        true => format!("\\x{:02x}", u32::from(character)),
        false => character.into(),
    }
}
