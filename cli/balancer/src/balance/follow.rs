//! Shows the progress of a plan until it has ended, whichever instance executes it.

use std::time::{Duration, Instant};

use klamm_balancer::{Execution, MoveState, Progress};
use klamm_cli_common::context::Context;
use klamm_cli_common::exit::{Exit, Failure};
use klamm_cli_common::logging::say;
use klamm_cli_common::render::{counted, human_bytes, progress_bar};
use klamm_wire::Str;

use super::embedded::Embedded;

const POLL: Duration = Duration::from_millis(200);
/// How often progress is printed where there is no terminal for a bar.
const LINE_INTERVAL: Duration = Duration::from_secs(5);
const BAR: &str = "{wide_bar} {percent:>3}%  {msg}  eta {eta}";

/// A plan at one moment.
pub(super) struct Snapshot {
    pub(super) progress: Progress,
    pub(super) is_stopped: bool,
    /// The first move that has failed, with the reason.
    pub(super) failure: Option<String>,
    has_ended: bool,
    obstacle: Option<Str>,
    throttled: Vec<i32>,
}

impl Snapshot {
    fn of(plan: &Execution) -> Self {
        let failure = plan.moves.iter().zip(&plan.states).find_map(|(it, state)| match state {
            MoveState::Failed(why) => Some(format!("{}-{}: {}", it.topic, it.partition, why.escape_debug())),
            _ => None,
        });
        Self {
            progress: plan.progress(),
            is_stopped: plan.is_stopped,
            failure,
            has_ended: plan.ended_ms.is_some(),
            obstacle: plan.obstacle.clone(),
            throttled: plan.throttled_brokers().into_iter().collect(),
        }
    }

    /// The bar counts bytes, and one more for each move, so that it also advances for moves without data.
    fn position(&self) -> (u64, u64) {
        let it = &self.progress;
        let moves = it.pending + it.running + it.done + it.cancelled + it.failed;
        (it.copied_bytes + it.done as u64, it.total_bytes + moves as u64)
    }

    fn text(&self) -> String {
        let (it, moves) = (&self.progress, self.position().1 - self.progress.total_bytes);
        format!(
            "{} of {}, {} of {}",
            it.done,
            counted(moves, "move"),
            human_bytes(it.copied_bytes),
            human_bytes(it.total_bytes)
        )
    }
}

/// Executes a plan unless another instance does, and returns its last state.
pub(super) fn follow(context: &Context, engine: &Embedded, id: &Str) -> Result<Snapshot, Failure> {
    engine.with(|engine, _| engine.start_executing())?;
    let bar = progress_bar(context, Some(1), BAR);
    let result = watch(engine, id, &bar);
    bar.finish_and_clear();
    for broker in result.iter().flat_map(|last| &last.throttled) {
        say(&format!(
            "warning: broker {broker} keeps its throttle rate; the next run with --execute removes it"
        ));
    }
    result.map_err(|failure| match failure.exit {
        Exit::Interrupted => Failure::new(Exit::Interrupted, "interrupted", "the moves that have started continue, with their throttles")
            .next("`klamm cluster balance --execute` resumes the plan, and `klamm cluster balance --stop` cancels it"),
        _ => failure,
    })
}

fn watch(engine: &Embedded, id: &Str, bar: &indicatif::ProgressBar) -> Result<Snapshot, Failure> {
    let (mut obstacle, mut line, mut printed_at) = (None, String::new(), Instant::now());
    loop {
        let id = id.clone();
        let snapshot =
            engine.with(move |engine, _| engine.executions().find(|plan| plan.id == id).map(Snapshot::of))?;
        let snapshot = snapshot
            .ok_or_else(|| Failure::new(Exit::Failure, "cannot follow the plan", "its topic was deleted"))?;
        if snapshot.has_ended {
            return Ok(snapshot);
        }
        let ((position, length), text) = (snapshot.position(), snapshot.text());
        bar.set_length(length);
        bar.set_position(position);
        bar.set_message(text.clone());
        if bar.is_hidden() && text != line && printed_at.elapsed() >= LINE_INTERVAL {
            say(&text);
            (line, printed_at) = (text, Instant::now());
        }
        if let Some(why) = snapshot.obstacle.as_ref().filter(|_| snapshot.obstacle != obstacle) {
            bar.suspend(|| say(&format!("waiting: {}", why.escape_debug())));
        }
        obstacle = snapshot.obstacle;
        engine.sleep(POLL)?;
    }
}
