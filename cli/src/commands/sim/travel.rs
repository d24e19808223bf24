//! `klamm sim replay --at`: the world of a run at one of its events.

use std::collections::BTreeMap;

use clap::Args;
use klamm_core::types::TopicPartition;
use klamm_sim::clock::Time;
use klamm_sim::faults::{self, Decision};
use klamm_sim::run::{Options, Outcome as RunOutcome, run};
use klamm_sim::trace::Detail;
use klamm_sim::travel::{Moment, Point, Stretch, travel};
use serde_json::{Value, json};

use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::render::{print_json, print_line, print_table, print_text};

/// What is wanted of a run beside its verdict.
#[derive(Debug, Args)]
#[command(next_help_heading = "Debugging")]
pub(super) struct Travel {
    #[command(flatten)]
    look: Look,
    /// Omit one fault injection, such as crash.2 (the third crash), and compare both runs
    #[arg(long, visible_alias = "omit", value_name = "FAULT.INDEX", value_parser = strike, conflicts_with = "at")]
    but: Option<(usize, u32)>,
}

/// At which event the world is shown, and what of it.
#[derive(Debug, Args)]
#[command(next_help_heading = "Debugging")]
pub(in crate::commands) struct Look {
    /// Stop after this many events, or at a simulated time such as 1.25s, and show the cluster state
    #[arg(long, value_name = "EVENT|TIME", value_parser = point)]
    at: Option<Point>,
    /// With --at: print the full state of this node as JSON
    #[arg(long, value_name = "NODE", value_parser = node, requires = "at", conflicts_with = "compare")]
    node: Option<usize>,
    /// With --at: show the differences between two replicas of a partition, such as t0-0:n0,n1
    #[arg(long, value_name = "PARTITION:NODE,NODE", value_parser = pair, requires = "at")]
    compare: Option<(TopicPartition, usize, usize)>,
}

fn point(text: &str) -> Result<Point, String> {
    Point::parse(text).ok_or_else(|| "expected a number of events, or a time such as 1.25s".to_owned())
}

fn node(name: &str) -> Result<usize, String> {
    let number = name.strip_prefix('n').unwrap_or(name);
    number.parse().map_err(|_| "expected a node, such as n0".to_owned())
}

fn pair(text: &str) -> Result<(TopicPartition, usize, usize), String> {
    let parts = || {
        let (partition, nodes) = text.rsplit_once(':')?;
        let (topic, index) = partition.rsplit_once('-')?;
        let (one, other) = nodes.split_once(',')?;
        let partition = TopicPartition { topic: topic.into(), partition: index.parse().ok()? };
        Some((partition, node(one).ok()?, node(other).ok()?))
    };
    parts().ok_or_else(|| "expected a partition and two nodes, such as t0-0:n0,n1".to_owned())
}

pub(in crate::commands) fn strike(text: &str) -> Result<(usize, u32), String> {
    let (name, turn) = text.rsplit_once('.').ok_or("expected a fault and its index, such as crash.2")?;
    let fault = faults::find(name).ok_or_else(|| format!("unknown fault {name}"))?;
    Ok((fault, turn.parse().map_err(|_| format!("{turn} is not a valid index"))?))
}

impl Travel {
    /// Whether anything is wanted.
    pub(super) fn is_wanted(&self) -> bool {
        self.look.at.is_some() || self.but.is_some()
    }

    /// Shows it.
    ///
    /// # Errors
    /// There is no such node, replica or strike.
    pub(super) fn run(&self, seed: u64, options: &Options, context: &Context) -> Outcome {
        if let Some(strike) = self.but {
            return branch(seed, options, strike, context);
        }
        self.look.show(travel(seed, options, self.look.at.unwrap_or(Point::Event(u64::MAX))), context)
    }
}

impl Look {
    /// Where to stop, if the world is to be shown.
    pub(in crate::commands) fn at(&self) -> Option<Point> {
        self.at
    }

    /// Shows what was asked for.
    ///
    /// # Errors
    /// There is no such node or replica.
    pub(in crate::commands) fn show(&self, mut moment: Moment, context: &Context) -> Outcome {
        if let Some(node) = self.node {
            let state =
                moment.node(node).ok_or_else(|| nothing(&moment, &format!("n{node} is not running")))?;
            print_json(&state);
        } else if let Some((partition, one, other)) = &self.compare {
            let stretches = moment.compare(partition, *one, *other);
            let why = format!("n{one} and n{other} do not both have a replica of {partition}");
            let stretches = stretches.ok_or_else(|| nothing(&moment, &why))?;
            if context.is_json() {
                let row = |stretch: &Stretch| {
                    let Stretch { from, to, held } = stretch;
                    json!({ "from": from, "to": to, "same": stretch.is_same(), "held": [held.0, held.1] })
                };
                print_json(&stretches.iter().map(row).collect());
                return Ok(());
            }
            let rows = stretches.into_iter().map(|stretch| {
                let sign = if stretch.is_same() { "=" } else { "≠" };
                let (here, there) = stretch.held;
                vec![stretch.from.to_string(), stretch.to.to_string(), sign.to_owned(), here, there]
            });
            print_table(
                context,
                &["from", "to", "", &format!("n{one}"), &format!("n{other}")],
                rows.collect(),
            );
        } else if context.is_json() {
            let nodes: Value = (0..moment.machines()).map(|node| moment.node(node)).collect();
            print_json(
                &json!({ "event": moment.events(), "description": moment.describe(), "nodes": nodes }),
            );
        } else {
            print_text(&moment.describe());
        }
        Ok(())
    }
}

fn nothing(moment: &Moment, why: &str) -> Failure {
    let what = format!("there is nothing to show at event {}", moment.events());
    Failure::new(Exit::Usage, what, why)
        .next("use --at without --node and --compare to see the nodes and partitions")
}

/// What can be left out instead of a strike that there was not: other turns of the fault, or the first of the others.
fn others(decisions: &[Decision], fault: usize) -> String {
    let name = faults::TABLE[fault].name;
    let mut firsts: BTreeMap<usize, u32> = BTreeMap::new();
    let mut turns: Vec<String> = Vec::new();
    for decision in decisions {
        firsts.entry(decision.fault).or_insert(decision.turn);
        if decision.fault == fault {
            turns.push(decision.turn.to_string());
        }
    }
    if !turns.is_empty() {
        return format!("the injections of {name} have the indexes {}", turns.join(", "));
    }
    let firsts = firsts.iter().map(|(fault, turn)| format!("{}.{turn}", faults::TABLE[*fault].name));
    match firsts.collect::<Vec<_>>().join(", ") {
        firsts if firsts.is_empty() => format!("the run injected neither {name} nor any other fault"),
        firsts => format!("the run did not inject {name}; it injected {firsts} and later ones"),
    }
}

/// Runs it with and without a strike, and tells the first lines that differ.
fn branch(seed: u64, options: &Options, strike: (usize, u32), context: &Context) -> Outcome {
    let traced = Options { trace: Some(Detail::All), ..options.clone() };
    let before = run(seed, &traced);
    let struck = struck(&before, strike)?;
    let mut traced = traced;
    traced.cuts.strikes.insert(strike);
    let after = run(seed, &traced);
    tell_parting((struck.time, &struck.text), &before, &after, context);
    Ok(())
}

/// A strike that there was.
///
/// # Errors
/// There was none: says which there were.
pub(in crate::commands) fn struck(outcome: &RunOutcome, strike: (usize, u32)) -> Result<&Decision, Failure> {
    let found = outcome.decisions.iter().find(|decision| (decision.fault, decision.turn) == strike);
    found.ok_or_else(|| {
        let why = others(&outcome.decisions, strike.0);
        Failure::new(Exit::Usage, "cannot omit this fault injection", why)
    })
}

/// Where two runs with traces part, of which the second one lacks something, and how each ends.
pub(in crate::commands) fn tell_parting(
    (time, text): (Time, &str),
    before: &RunOutcome,
    after: &RunOutcome,
    context: &Context,
) {
    let lines = |outcome: &RunOutcome| outcome.trace.as_ref().map(|trace| trace.render()).unwrap_or_default();
    let (one, other) = (lines(before), lines(after));
    let parting = one.lines().zip(other.lines()).enumerate().find(|(_, (one, other))| one != other);
    if context.is_json() {
        let parting =
            parting.map(|(line, (one, other))| json!({ "line": line + 1, "with": one, "without": other }));
        let failure = |outcome: &RunOutcome| outcome.failure.as_ref().map(ToString::to_string);
        return print_json(&json!({
            "left_out": { "time": time.to_string(), "text": text },
            "parting": parting,
            "failure_with": failure(before),
            "failure_without": failure(after),
            "records_with": before.counts.json(),
            "records_without": after.counts.json(),
            "commit": crate::COMMIT,
        }));
    }
    print_line(&format!("omitted at {time}: {text}"));
    if let Some((line, (one, other))) = parting {
        print_line(&format!("the runs diverge at line {} of the full trace:", line + 1));
        print_line(&format!("  with it     {one}\n  without it  {other}"));
    }
    let row = |name: &str, value: &dyn Fn(&RunOutcome) -> u64| {
        let (with, without) = (value(before), value(after));
        let change = i128::from(without) - i128::from(with);
        let change = if change == 0 { "0".to_owned() } else { format!("{change:+}") };
        vec![name.to_owned(), with.to_string(), without.to_string(), change]
    };
    let rows = vec![
        row("records sent", &|run| run.counts.sent),
        row("acknowledged", &|run| run.counts.acknowledged),
        row("lost", &|run| run.counts.lost),
        row("lost in the final audit", &|run| run.counts.lost_in_audit),
        row("events after start-up", &RunOutcome::events_after_start_up),
        row("simulated ms", &|run| run.simulated.as_ms()),
    ];
    print_line("");
    print_table(context, &["", "WITH IT", "WITHOUT IT", "CHANGE"], rows);
    let verdict = |outcome: &RunOutcome| {
        let failure = outcome.failure.as_ref();
        failure.map_or(super::results::verdict(outcome).to_owned(), ToString::to_string)
    };
    print_line(&format!("\nwith it:     {}\nwithout it:  {}", verdict(before), verdict(after)));
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: who asks to leave out what never was learns what there is.
    #[test]
    fn strikes_that_there_are_are_named() {
        let find = |name| faults::find(name).expect("it is in the table");
        let (reset, bridge) = (find("reset"), find("bridge"));
        let strike =
            |fault, turn| Decision { time: Time(0), fault, text: String::new(), turn, lasts_ms: None };
        let struck = [strike(reset, 1), strike(reset, 4)];
        assert_eq!(others(&struck, reset), "the injections of reset have the indexes 1, 4");
        assert_eq!(
            others(&struck, bridge),
            "the run did not inject bridge; it injected reset.1 and later ones"
        );
        assert_eq!(others(&[], bridge), "the run injected neither bridge nor any other fault");
    }
}
