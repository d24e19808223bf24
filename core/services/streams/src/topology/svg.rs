//! Draws a topology: one panel for each subtopology, in which records flow from top to bottom.

use std::collections::BTreeMap;

use super::groups::{self, Group};
use super::{Graph, Role, TopicRef};

/// Slightly more than the width of a character of the 12 px monospace font.
const CHARACTER: usize = 8;
const LINE: usize = 16;
const PADDING: usize = 8;
const GAP: usize = 24;
const TITLE: usize = 40;

const STYLE: &str = "text{font:12px monospace;fill:#1b1f24;text-anchor:middle}\
    .title{font:bold 14px sans-serif;text-anchor:start}.store{fill:#7a4100}\
    rect{stroke:#57606a}.page{fill:#fff;stroke:none}.panel{fill:#f6f8fa;stroke:#d0d7de}\
    .processor{fill:#fff}.stateful{fill:#fff1d6}.topic{fill:#d6e9ff}.internal{fill:#d6e9ff;stroke-dasharray:4 3}\
    path{fill:none;stroke:#57606a}.arrow{fill:#57606a}";

pub(super) fn document(graph: &Graph) -> String {
    let panels: Vec<_> = groups::subtopologies(graph).iter().map(|group| Panel::new(graph, group)).collect();
    let inner_width = panels.iter().map(Panel::width).max().unwrap_or(0);
    let (mut body, mut height) = (String::new(), GAP);
    for panel in &panels {
        body += &format!("<g transform=\"translate({GAP} {height})\">\n{}</g>\n", panel.draw(inner_width));
        height += panel.height + GAP;
    }
    let width = inner_width + 2 * GAP;
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width}\" height=\"{height}\" viewBox=\"0 0 {width} {height}\">\n\
         <title>Topology</title>\n<style>{STYLE}</style>\n\
         <rect class=\"page\" width=\"{width}\" height=\"{height}\"/>\n{body}</svg>\n"
    )
}

/// A topic, a node with its stores, or a place where an edge crosses a layer.
#[derive(Default)]
struct Item<'a> {
    class: &'static str,
    /// Empty for a crossing. A valid topology has only names that need no escaping.
    lines: Vec<&'a str>,
    parents: Vec<usize>,
    layer: usize,
    left: usize,
    top: usize,
    height: usize,
}

impl Item<'_> {
    fn width(&self) -> usize {
        let widths = self
            .lines
            .iter()
            .enumerate()
            .map(|(index, line)| label(index, line).len() * CHARACTER + 2 * PADDING);
        widths.max().unwrap_or(0)
    }

    fn center(&self) -> usize {
        self.left + self.width() / 2
    }

    fn draw(&self) -> String {
        let Self { class, left, top, height, .. } = *self;
        let (width, center) = (self.width(), self.center());
        if self.lines.is_empty() {
            return format!("<path d=\"M{center} {top}v{height}\"/>\n");
        }
        let radius = if matches!(class, "topic" | "internal") { 0 } else { PADDING };
        let mut svg = format!(
            "<rect class=\"{class}\" x=\"{left}\" y=\"{top}\" width=\"{width}\" height=\"{height}\" rx=\"{radius}\"/>\n"
        );
        let first_line = top + (height - self.lines.len() * LINE) / 2;
        for (index, line) in self.lines.iter().enumerate() {
            let (baseline, class) =
                (first_line + (index + 1) * LINE - 4, if index > 0 { " class=\"store\"" } else { "" });
            svg += &format!("<text{class} x=\"{center}\" y=\"{baseline}\">{}</text>\n", label(index, line));
        }
        svg
    }
}

fn label(index: usize, name: &str) -> String {
    if index == 0 { name.to_owned() } else { format!("store: {name}") }
}

struct Panel<'a> {
    title: String,
    items: Vec<Item<'a>>,
    height: usize,
}

impl<'a> Panel<'a> {
    fn new(graph: &'a Graph, group: &Group) -> Self {
        let title =
            format!("Sub-topology {}{}", group.id, if group.is_global { " (global store)" } else { "" });
        let mut panel = Self { title, items: Vec::new(), height: TITLE };
        let (mut nodes, mut inputs) = (BTreeMap::new(), BTreeMap::new());
        for id in &group.nodes {
            let node = graph.node(*id);
            let mut parents: Vec<usize> = node.parents.iter().map(|parent| nodes[parent]).collect();
            for topic in node.source_topics() {
                parents
                    .push(*inputs.entry(*topic).or_insert_with(|| panel.add_topic(graph, Some(*topic), &[])));
            }
            let stores = node.stores.iter().map(|store| &*graph.store(*store).name);
            let class = if node.stores.is_empty() { "processor" } else { "stateful" };
            let item = panel.add(class, [&*node.name].into_iter().chain(stores).collect(), &parents);
            nodes.insert(*id, item);
            if let Role::Sink(topic) = node.role {
                panel.add_topic(graph, topic, &[item]);
            }
        }
        panel.place();
        panel
    }

    fn add_topic(&mut self, graph: &'a Graph, topic: Option<TopicRef>, parents: &[usize]) -> usize {
        let topic = topic.map(|topic| &graph.topics[topic.0]);
        let class = if topic.is_some_and(|topic| topic.is_internal) { "internal" } else { "topic" };
        self.add(class, vec![topic.map_or("(chosen for each record)", |topic| &topic.name)], parents)
    }

    /// Adds an item below its parents, and a crossing in each layer between it and one of them.
    fn add(&mut self, class: &'static str, lines: Vec<&'a str>, parents: &[usize]) -> usize {
        let layer = parents.iter().map(|parent| self.items[*parent].layer + 1).max().unwrap_or(0);
        let mut parents = parents.to_vec();
        for parent in &mut parents {
            for layer in self.items[*parent].layer + 1..layer {
                self.items.push(Item { parents: vec![*parent], layer, ..Item::default() });
                *parent = self.items.len() - 1;
            }
        }
        self.items.push(Item { class, lines, parents, layer, ..Item::default() });
        self.items.len() - 1
    }

    /// Puts each item below the middle of its parents, or as little to the right of that as its neighbours allow.
    fn place(&mut self) {
        let mut layers = BTreeMap::<_, Vec<_>>::new();
        for (index, item) in self.items.iter().enumerate() {
            layers.entry(item.layer).or_default().push(index);
        }
        let column = self.items.iter().map(Item::width).max().unwrap_or(0);
        for layer in layers.values_mut() {
            layer.sort_by_key(|index| self.middle_of_parents(*index));
            let lines = layer.iter().map(|index| self.items[*index].lines.len()).max().unwrap_or(0);
            let mut free = GAP;
            for index in layer {
                // Every box has a column of the same width, so that chains are straight.
                let half = if self.items[*index].lines.is_empty() { 0 } else { column / 2 };
                let center = self.middle_of_parents(*index).max(free + half);
                let item = &mut self.items[*index];
                (item.left, item.top) = (center - item.width() / 2, self.height);
                item.height = lines * LINE + 2 * PADDING;
                free = center + half + GAP;
            }
            self.height += lines * LINE + 2 * PADDING + GAP + PADDING;
        }
    }

    fn middle_of_parents(&self, index: usize) -> usize {
        let parents = &self.items[index].parents;
        parents.iter().map(|parent| self.items[*parent].center()).sum::<usize>() / parents.len().max(1)
    }

    fn width(&self) -> usize {
        let right = self.items.iter().map(|item| item.left + item.width()).max().unwrap_or(0);
        right.max(GAP + self.title.len() * (CHARACTER + 1)) + GAP
    }

    fn draw(&self, width: usize) -> String {
        let mut svg = format!(
            "<rect class=\"panel\" width=\"{width}\" height=\"{}\" rx=\"{PADDING}\"/>\n",
            self.height
        );
        svg += &format!("<text class=\"title\" x=\"{GAP}\" y=\"{GAP}\">{}</text>\n", self.title);
        for item in &self.items {
            svg.extend(item.parents.iter().map(|parent| edge(&self.items[*parent], item)));
            svg += &item.draw();
        }
        svg
    }
}

/// A curve, which ends in an arrow unless it continues through a crossing.
fn edge(from: &Item<'_>, to: &Item<'_>) -> String {
    let (x1, y1, x2, y2) = (from.center(), from.top + from.height, to.center(), to.top - PADDING);
    let middle = y1.midpoint(y2);
    let curve = format!("<path d=\"M{x1} {y1}C{x1} {middle} {x2} {middle} {x2} {y2}v{PADDING}\"/>\n");
    if to.lines.is_empty() {
        curve
    } else {
        format!("{curve}<path class=\"arrow\" d=\"M{x2} {}l-3 -7h6z\"/>\n", to.top)
    }
}
