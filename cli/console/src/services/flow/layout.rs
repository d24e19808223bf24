//! Places a directed graph in columns, so that edges run from left to right and rarely cross.
//!
//! This is Sugiyama's method: reverse the edges that close cycles, assign columns, give long edges a waypoint in each column that
//! they pass, order each column by the mean position of the neighbours, and align nodes with them. Unconnected parts are stacked.
//! The result depends only on the input, so a refresh moves nothing.

/// The vertical distance between two nodes.
pub(super) const ROW: f64 = 84.0;
/// The height that an edge takes in a column that it passes.
const LANE: f64 = 14.0;
/// The additional distance between unconnected parts.
const PART_GAP: f64 = 16.0;
const SWEEPS: usize = 4;

/// The centre of a node or a waypoint.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Place {
    pub(super) column: usize,
    pub(super) y: f64,
}

#[derive(Debug, Default)]
pub(super) struct Layout {
    pub(super) nodes: Vec<Place>,
    /// For each edge, its places from start to end, in adjacent columns. An edge that closes a cycle runs to the left.
    pub(super) routes: Vec<Vec<Place>>,
    pub(super) columns: usize,
    pub(super) height: f64,
}

/// A node or a waypoint, with its neighbours in the columns before and after it.
#[derive(Clone, Default)]
struct Vertex {
    place: Place,
    height: f64,
    neighbours: [Vec<usize>; 2],
}

/// `edges` join different nodes below `count`.
pub(super) fn layout(count: usize, edges: &[(usize, usize)]) -> Layout {
    let vertex = |column, height| Vertex { place: Place { column, y: 0.0 }, height, ..Vertex::default() };
    let mut vertices: Vec<Vertex> =
        columns(count, edges).into_iter().map(|column| vertex(column, ROW)).collect();
    let mut routes = Vec::new();
    for &(from, to) in edges {
        let is_forward = vertices[from].place.column < vertices[to].place.column;
        let (left, right) = if is_forward { (from, to) } else { (to, from) };
        let mut route = vec![left];
        for column in vertices[left].place.column + 1..vertices[right].place.column {
            route.push(vertices.len());
            vertices.push(vertex(column, LANE));
        }
        route.push(right);
        for pair in route.windows(2) {
            vertices[pair[0]].neighbours[1].push(pair[1]);
            vertices[pair[1]].neighbours[0].push(pair[0]);
        }
        if !is_forward {
            route.reverse();
        }
        routes.push(route);
    }
    // Parts are stacked until they have about the shape of a screen, and the next stack goes beside them.
    let height_max = ROW * (count as f64).sqrt().max(8.0) * 1.2;
    let (mut height, mut bottom, mut left, mut right) = (0.0_f64, -PART_GAP, 0, 0);
    for part in parts(&vertices) {
        if bottom > height_max {
            (bottom, left) = (-PART_GAP, right);
        }
        bottom = arrange(&mut vertices, &part, bottom + PART_GAP);
        height = height.max(bottom);
        for index in part {
            vertices[index].place.column += left;
            right = right.max(vertices[index].place.column + 1);
        }
    }
    let places = |route: Vec<usize>| route.into_iter().map(|index| vertices[index].place).collect();
    Layout {
        nodes: vertices[..count].iter().map(|vertex| vertex.place).collect(),
        routes: routes.into_iter().map(places).collect(),
        columns: vertices.iter().map(|vertex| vertex.place.column + 1).max().unwrap_or(0),
        height,
    }
}

/// The nodes in an order in which only edges that close a cycle lead backwards.
fn flow_order(count: usize, edges: &[(usize, usize)]) -> Vec<usize> {
    let (mut next, mut has_input) = (vec![Vec::new(); count], vec![false; count]);
    for &(from, to) in edges {
        next[from].push(to);
        has_input[to] = true;
    }
    let (mut is_seen, mut finished) = (vec![false; count], Vec::new());
    for root in (0..count).filter(|node| !has_input[*node]).chain(0..count) {
        let mut path = if std::mem::replace(&mut is_seen[root], true) { Vec::new() } else { vec![root] };
        while let Some(&node) = path.last() {
            match next[node].pop() {
                Some(child) => path.extend((!std::mem::replace(&mut is_seen[child], true)).then_some(child)),
                None => finished.extend(path.pop()),
            }
        }
    }
    finished.reverse();
    finished
}

/// Each node comes right after its last input, and then as close to its outputs as it can.
fn columns(count: usize, edges: &[(usize, usize)]) -> Vec<usize> {
    let (order, mut rank) = (flow_order(count, edges), vec![0; count]);
    order.iter().enumerate().for_each(|(position, node)| rank[*node] = position);
    let (mut later, mut inputs) = (vec![Vec::new(); count], vec![0; count]);
    for &(from, to) in edges {
        let (first, second) = if rank[from] < rank[to] { (from, to) } else { (to, from) };
        later[first].push(second);
        inputs[second] += 1;
    }
    let mut columns = vec![0; count];
    for &node in &order {
        later[node].iter().for_each(|next| columns[*next] = columns[*next].max(columns[node] + 1));
    }
    for &node in order.iter().rev().filter(|node| inputs[**node] <= later[**node].len()) {
        columns[node] = later[node].iter().map(|next| columns[*next] - 1).min().unwrap_or(columns[node]);
    }
    columns
}

/// The connected parts, the largest first.
fn parts(vertices: &[Vertex]) -> Vec<Vec<usize>> {
    let (mut is_seen, mut parts) = (vec![false; vertices.len()], Vec::new());
    for root in 0..vertices.len() {
        let (mut part, mut open) = (Vec::new(), vec![root]);
        while let Some(index) = open.pop() {
            if !std::mem::replace(&mut is_seen[index], true) {
                part.push(index);
                open.extend(vertices[index].neighbours.iter().flatten().rev());
            }
        }
        parts.extend((!part.is_empty()).then_some(part));
    }
    parts.sort_by_key(|part| std::cmp::Reverse(part.len()));
    parts
}

/// Sets the vertical positions of one part, below `top`. Returns its bottom.
fn arrange(vertices: &mut [Vertex], part: &[usize], top: f64) -> f64 {
    let count = part.iter().map(|index| vertices[*index].place.column + 1).max().unwrap_or(0);
    let mut columns = vec![Vec::new(); count];
    part.iter().for_each(|index| columns[vertices[*index].place.column].push(*index));
    columns.iter().for_each(|column| pack(vertices, column));
    for _ in 0..SWEEPS {
        columns.iter_mut().rev().for_each(|column| align(vertices, column, 1));
        columns.iter_mut().for_each(|column| align(vertices, column, 0));
    }
    let edge = |index: &usize, side: f64| vertices[*index].place.y + side * vertices[*index].height / 2.0;
    let highest = part.iter().map(|index| edge(index, -1.0)).fold(f64::INFINITY, f64::min);
    let lowest = part.iter().map(|index| edge(index, 1.0)).fold(f64::NEG_INFINITY, f64::max);
    part.iter().for_each(|index| vertices[*index].place.y += top - highest);
    top + lowest - highest
}

/// Moves each vertex of a column towards the mean of its neighbours on one side.
fn align(vertices: &mut [Vertex], column: &mut [usize], side: usize) {
    for &index in &*column {
        let neighbours = &vertices[index].neighbours[side];
        if !neighbours.is_empty() {
            let sum: f64 = neighbours.iter().map(|other| vertices[*other].place.y).sum();
            vertices[index].place.y = (sum / neighbours.len() as f64).round();
        }
    }
    column.sort_by(|a, b| vertices[*a].place.y.total_cmp(&vertices[*b].place.y));
    pack(vertices, column);
}

/// Removes overlaps with the least movement: vertices that collide form a block around their mean position.
fn pack(vertices: &mut [Vertex], column: &[usize]) {
    // The position of each vertex in a column without gaps, and blocks with their summed shift from there and their size.
    let (mut offsets, mut blocks, mut end) = (Vec::new(), Vec::<(f64, usize)>::new(), 0.0);
    let mean = |(sum, size): (f64, usize)| sum / size as f64;
    for &index in column {
        let offset = end + vertices[index].height / 2.0;
        let mut block = (vertices[index].place.y - offset, 1);
        while let Some(above) = blocks.pop_if(|above| mean(*above) > mean(block)) {
            block = (block.0 + above.0, block.1 + above.1);
        }
        blocks.push(block);
        offsets.push(offset);
        end += vertices[index].height;
    }
    let shifts = blocks.into_iter().flat_map(|block| std::iter::repeat_n(mean(block).round(), block.1));
    for ((index, offset), shift) in column.iter().zip(offsets).zip(shifts) {
        vertices[*index].place.y = offset + shift;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pipeline_is_a_straight_line_and_a_cycle_turns_back_once() {
        let layout = layout(4, &[(0, 1), (1, 2), (2, 3)]);
        assert!(layout.nodes.iter().copied().eq((0..4).map(|column| Place { column, y: ROW / 2.0 })));
        let routes = super::layout(4, &[(3, 0), (0, 1), (1, 2), (2, 0)]).routes;
        assert!(routes.iter().map(|route| route[0].column > route[1].column).eq([false, false, false, true]));
    }

    #[test]
    fn the_branches_of_a_tree_do_not_cross() {
        let edges: Vec<_> = (1..100).map(|node| ((node - 1) / 3, node)).collect();
        let routes = layout(100, &edges).routes;
        for (a, b) in routes.iter().flat_map(|a| routes.iter().map(move |b| (a, b))) {
            assert!(
                a[0].column != b[0].column || (a[0].y - b[0].y) * (a[1].y - b[1].y) >= 0.0,
                "{a:?} {b:?}"
            );
        }
    }

    #[test]
    fn in_random_graphs_nothing_overlaps_and_routes_join_their_nodes() {
        for seed in 1..40_u64 {
            let mut state = seed;
            let mut below = |bound: usize| {
                state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                (state >> 33) as usize % bound
            };
            let count = 1 + below(100);
            let pairs: Vec<_> = (0..below(2 * count)).map(|_| (below(count), below(count))).collect();
            let edges: Vec<_> = pairs.into_iter().filter(|(from, to)| from != to).collect();
            let Layout { nodes, routes, height, .. } = layout(count, &edges);
            for (index, node) in nodes.iter().enumerate() {
                let is_clear =
                    |other: &Place, room| other.column != node.column || (other.y - node.y).abs() >= room;
                assert!((ROW / 2.0..=height - ROW / 2.0).contains(&node.y), "seed {seed}");
                assert!(nodes[..index].iter().all(|other| is_clear(other, ROW)), "seed {seed}");
                assert!(
                    routes.iter().flat_map(|it| &it[1..it.len() - 1]).all(|it| is_clear(it, ROW / 2.0)),
                    "seed {seed}"
                );
            }
            for ((from, to), route) in edges.iter().zip(routes) {
                assert_eq!((route[0], route[route.len() - 1]), (nodes[*from], nodes[*to]), "seed {seed}");
                assert!(
                    route.windows(2).all(|pair| pair[0].column.abs_diff(pair[1].column) == 1),
                    "seed {seed}"
                );
            }
        }
    }
}
