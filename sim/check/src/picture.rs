//! A state as a picture: each machine with its log, and what is under way between them.

use std::fmt::Write as _;

use crate::link::name;
use crate::world::World;

const ROW: usize = 34;
const LOG: usize = 190;
const BATCH: usize = 64;
/// So many of the newest batches are shown of a log.
const BATCHES_MAX: usize = 7;
const WIDTH: usize = LOG + BATCH * BATCHES_MAX + 10;

/// The picture as SVG.
pub(crate) fn svg(world: &World) -> String {
    let under_way: Vec<String> = world
        .links
        .iter()
        .filter(|(_, link)| !(link.requests.is_empty() && link.answers.is_empty()))
        .map(|(id, link)| {
            let purpose = id.purpose.map_or_else(String::new, |purpose| format!(" ({purpose:?})"));
            let (from, to) = (name(id.from), name(id.to));
            format!(
                "{from} → {to}{purpose}: requests {}, responses {}",
                link.requests.len(),
                link.answers.len()
            )
        })
        .collect();
    let height = ROW * world.machines.len() + 20 * (under_way.len() + 2);
    let mut svg = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {WIDTH} {height}\" width=\"{WIDTH}\" height=\"{height}\" \
         font-family=\"sans-serif\" font-size=\"13\"><rect width=\"100%\" height=\"100%\" fill=\"#fff\"/>"
    );
    for index in 0..world.machines.len() {
        machine(world, index, &mut svg);
    }
    let top = ROW * world.machines.len() + 24;
    let heading = if under_way.is_empty() { "no messages in flight" } else { "messages in flight" };
    for (line, text) in [heading.to_owned()].iter().chain(&under_way).enumerate() {
        let _ = write!(svg, "<text x=\"8\" y=\"{}\" fill=\"#333\">{text}</text>", top + 20 * line);
    }
    svg.push_str("</svg>");
    svg
}

fn machine(world: &World, index: usize, svg: &mut String) {
    let index_in_links = u8::try_from(index).expect("a world is tiny");
    let (top, middle) = (ROW * index + 4, ROW * index + 22);
    let led = world.truth.leaders.iter().rev().find(|(_, (leader, _))| *leader == index_in_links);
    let role = match (world.isolated == Some(index_in_links), led) {
        (true, _) => " is isolated".to_owned(),
        (_, Some((epoch, _))) => format!(" was elected in epoch {epoch}"),
        (_, None) => String::new(),
    };
    let _ = write!(
        svg,
        "<text x=\"8\" y=\"{middle}\" fill=\"#111\"><tspan font-weight=\"bold\">{}</tspan>{role}</text>",
        name(index_in_links)
    );
    let log = world.machines[index].log(world.truth.log);
    let skipped = log.len().saturating_sub(BATCHES_MAX);
    for (place, batch) in log.iter().skip(skipped).enumerate() {
        // Epochs that follow each other are told apart at a glance.
        let fill = ["#cfe3f5", "#f7dcc4", "#cfeadf"][usize::try_from(batch.leader_epoch).unwrap_or(0) % 3];
        let x = LOG + BATCH * place;
        let _ = write!(
            svg,
            "<rect x=\"{x}\" y=\"{top}\" width=\"{}\" height=\"{}\" fill=\"{fill}\" stroke=\"#555\"/>\
             <text x=\"{}\" y=\"{middle}\" fill=\"#111\" font-size=\"11\">{} · e{}</text>",
            BATCH - 4,
            ROW - 8,
            x + 5,
            batch.base_offset,
            batch.leader_epoch
        );
    }
    if log.is_empty() {
        let _ = write!(svg, "<text x=\"{LOG}\" y=\"{middle}\" fill=\"#555\">empty log</text>");
    }
}

#[cfg(test)]
mod tests {
    use klamm_core::config::Roles;

    use super::*;
    use crate::step::Step;
    use crate::world::{Budget, Rules, Traffic};

    /// Goal: whoever walks through the states sees what is under way, and whose log holds what.
    #[test]
    fn a_state_shows_its_machines_and_what_is_under_way() {
        let configs = (1..=3).map(|id| World::config(id, 3, Roles::CONTROLLER, None)).collect();
        let rules =
            Rules { mishaps: &[], traffic: |_| Traffic::Explored, slow_syncs: |_| false, are_alike: false };
        let mut world = World::new(configs, rules);
        world.budget = Budget { waits: 1, mishaps: 0 };
        let before = svg(&world);
        assert!(before.contains("no messages in flight") && before.matches("empty log").count() == 3);
        world.perform(Step::Wait(0));
        assert!(svg(&world).contains("n1 → n2 (Quorum): requests 1, responses 0"));
    }
}
