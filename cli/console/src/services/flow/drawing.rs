//! The graph as links above an SVG of its edges. It stretches to the width of the page, within limits.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use maud::{Markup, html};

use super::graph::{Graph, Key, Kind, Node};
use super::layout::{Place, layout};
use crate::services::tone_of;
use crate::ui::{self, Icon, Tone, Unit};

/// The smallest width of a node, and of the space between two columns.
const NODE_WIDTH: f64 = 148.0;
const GAP: f64 = 28.0;
/// An edge that closes a cycle is this much lower, so that it does not hide the opposite edge.
const RETURN_OFFSET: f64 = 16.0;

fn left(place: Place) -> f64 {
    place.column as f64 * (NODE_WIDTH + GAP)
}

pub(super) fn draw(graph: &Graph) -> Markup {
    let numbers: BTreeMap<&Key, usize> = graph.nodes.keys().zip(0..).collect();
    let edges: Vec<_> = graph.edges.keys().map(|(from, to)| (numbers[from], numbers[to])).collect();
    let layout = layout(numbers.len(), &edges);
    let (width, height) = (layout.columns as f64 * (NODE_WIDTH + GAP) - GAP, layout.height);
    let percent = |x: f64| format!("{:.3}%", 100.0 * x / width);
    // The keyboard visits the nodes column by column.
    let mut placed: Vec<_> = graph.nodes.iter().zip(&layout.nodes).enumerate().collect();
    placed.sort_by_key(|(_, (_, place))| (place.column, place.y as i64));
    html! {
        div.zoom role="group" aria-label="Zoom" {
            @for (factor, label) in [("0", "Fit"), ("1.4", "Zoom in"), ("0.714", "Zoom out")] { button type="button" data-zoom=(factor) { (label) } }
        }
        div #graph .card tabindex="0" role="group" aria-label="Graph. The table after it has the same content." {
            div.canvas style={ "--width:" (width) "px;--node:" (percent(NODE_WIDTH)) ";height:" (height) "px" } {
                svg viewBox={ "0 0 " (width) " " (height) } preserveAspectRatio="none" aria-hidden="true" {
                    @for (((from, to), route), is_active) in edges.iter().zip(&layout.routes).zip(graph.edges.values()) {
                        @let (line, head) = arrow(route);
                        g.edge.active[*is_active].back[route[0].column > route[1].column] data-ends={ (from) " " (to) } {
                            path d=(line) {} path.head d=(head) {}
                        }
                    }
                }
                @for (number, ((key, node), place)) in placed {
                    (card(number, key, node, &format!("left:{};top:{}px", percent(left(*place)), place.y)))
                }
            }
        }
    }
}

/// The SVG paths of an edge and of its arrowhead.
fn arrow(route: &[Place]) -> (String, String) {
    let is_back = route[0].column > route[1].column;
    let (sign, entry, exit) = if is_back { (-1.0, NODE_WIDTH, 0.0) } else { (1.0, 0.0, NODE_WIDTH) };
    let offset = if is_back { RETURN_OFFSET } else { 0.0 };
    let (mut x, mut y) = (left(route[0]) + exit, route[0].y + offset);
    let mut line = format!("M{x} {y}");
    for (index, place) in route.iter().enumerate().skip(1) {
        let is_last = index == route.len() - 1;
        let (next_x, next_y) =
            (left(*place) + entry - sign * 6.0, place.y + if is_last { offset } else { 0.0 });
        let middle = f64::midpoint(x, next_x);
        let _ = write!(line, "C{middle} {y} {middle} {next_y} {next_x} {next_y}");
        (x, y) = (if is_last { next_x } else { left(*place) + exit }, next_y);
        let _ = write!(line, "H{x}");
    }
    (line, format!("M{x} {}v7l{} -3.5z", y - 3.5, sign * 6.0))
}

fn card(number: usize, (kind, name): &Key, node: &Node, style: &str) -> Markup {
    let (class, icon) = match kind {
        Kind::Source | Kind::Sink => ("series-1", Icon::Plug),
        Kind::Topic => ("series-0", Icon::Log),
        Kind::Query => ("series-3", Icon::Terminal),
        Kind::Group => ("series-2", Icon::People),
    };
    let tone = node.state.as_deref().map_or(Tone::Neutral, tone_of);
    html! {
        a class={ "node " (class) " " (tone.class()) } href=(node.href) style=(style) data-node=(number) title=(ui::visible(name)) {
            span.kind { (icon) (ui::name(&node.label)) }
            strong { (ui::name(name)) }
            span.figures {
                @if let Some(state) = &node.state {
                    b { (ui::name(&state.to_lowercase())) }
                } @else {
                    span { (Unit::PerSecond.show(node.rate)) }
                }
                @if let Some(lag) = node.lag { span.quiet { "lag " (ui::count(Some(lag))) } }
                @if let Some(records) = node.records { span.quiet { (ui::count(Some(records))) (if records == 1 { " record" } else { " records" }) } }
            }
        }
    }
}
