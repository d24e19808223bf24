//! A path as the lines of a scenario.

use std::fmt::Write as _;

use klamm_core::flaw::Flaw;
use klamm_sim::checkers::Check;

use super::acts::{Act, Acts, Fate, What};
use crate::check::Violation;
use crate::link::CLIENT;
use crate::models::Subject;
use crate::onlooker::look;
use crate::step::Step;
use crate::transactor::{PARTITIONS, Transactor};
use crate::world::World;

/// So long a transaction may take where it has to take too long, and so long everybody waits for that.
const TIMEOUT: &str = "5s";
const TOO_LONG: &str = "8s";
/// Not even a write ends before the power is off: nothing of it can be left.
const SLOW: &str = "slow disk of n0 by 1000000";
/// Longer than a client waits for an answer.
const PAUSE: &str = "wait 600ms";

/// The scenario file.
pub(super) fn write(subject: &Subject, flaw: Flaw, violation: &Violation) -> Result<String, String> {
    let (model, usual) = ((subject.model)(Some(flaw)), (subject.model)(None));
    let path = &violation.steps;
    let acts = Acts::of(&model, &usual, path);
    let client = match (&acts.end.transactor, &acts.end.writer) {
        (Some(_), _) => 'x',
        (None, Some(_)) => 'p',
        (None, None) => return Err(format!("{} has no client", subject.name)),
    };
    let mut script = Script { client, rule: violation.check, lines: Vec::new(), is_slow: false, acts: &acts };
    if acts.end.transactor.as_ref().is_some_and(Transactor::processes) {
        // Then its group has a coordinator.
        script.line("watch commits 0");
    }
    for (at, step) in path.iter().enumerate() {
        script.tell(at, *step)?;
    }
    script.finish();
    let mut text = head(subject, flaw, violation, &acts.end, path);
    for line in script.lines {
        writeln!(text, "  {line}").expect("text");
    }
    Ok(text)
}

fn head(subject: &Subject, flaw: Flaw, violation: &Violation, world: &World, path: &[Step]) -> String {
    let (slug, name) = (flaw.slug(), subject.name);
    let mut text = format!(
        "title    Invariant violated with {slug}: {}\nteaches  {}. The shortest counterexample, \
             found by klamm check {name} --flaw {slug}.\n\n",
        violation.property, violation.sentence
    );
    text += "machines n0\n";
    if let Some(transactor) = &world.transactor {
        let version = transactor.version();
        let expires = path.iter().any(|step| matches!(step, Step::Expire(_)));
        let timeout = if expires { format!(" transaction.timeout={TIMEOUT}") } else { String::new() };
        writeln!(text, "topic t of {PARTITIONS} on n0").expect("text");
        let group = if transactor.processes() { " group=work" } else { "" };
        writeln!(text, "transactor x with transaction.version={version}{timeout}{group} timeout=400ms")
            .expect("text");
        if transactor.processes() {
            text += "consumer watch of t-0 with group=work\n";
        }
        for partition in (0..PARTITIONS).filter(|_| violation.check == Check::Abr) {
            writeln!(text, "consumer c{partition} of t-{partition} with isolation=read_committed")
                .expect("text");
        }
    } else {
        text += "topic t on n0\nproducer p to t-0 with timeout=400ms\n";
    }
    write!(text, "\nexpect holds\nwith {slug} expect {}\n\nscript\n", violation.check.code()).expect("text");
    text
}

struct Script<'a> {
    client: char,
    /// What is broken in the end.
    rule: Check,
    lines: Vec<String>,
    is_slow: bool,
    acts: &'a Acts,
}

impl Script<'_> {
    fn line(&mut self, line: impl Into<String>) {
        self.lines.push(line.into());
    }

    fn tell(&mut self, at: usize, step: Step) -> Result<(), String> {
        let acts = self.acts;
        if let Some(act) = acts.acts.iter().find(|act| act.told_at() == at) {
            return self.act(act);
        }
        match step {
            Step::Ask(id) | Step::AskInVain(id) | Step::AskSlowly(id) if id.from == CLIENT => {
                let is_late = |act: &&Act| {
                    act.executed == Some(at) && matches!(act.fate, Fate::Lost(lost) if lost < at)
                };
                if self.acts.acts.iter().any(|act| is_late(&act)) {
                    self.line("release");
                    self.line(PAUSE);
                }
            }
            Step::Expire(_) => self.line(format!("wait {TOO_LONG}")),
            Step::Kill(_) => self.restart("kill n0"),
            Step::LosePower(_) => self.restart("power off n0"),
            _ => {}
        }
        Ok(())
    }

    fn restart(&mut self, how: &str) {
        self.line(how);
        if core::mem::take(&mut self.is_slow) {
            self.line("sound disk of n0");
        }
        self.line("start n0");
        self.line("wait until n0 leads t-0");
        self.line(PAUSE);
    }

    fn act(&mut self, act: &Act) -> Result<(), String> {
        let slow = self.acts.unsynced.values().any(|since| act.executed == Some(*since));
        if slow {
            self.line(SLOW);
            self.is_slow = true;
        }
        let client = self.client;
        let (api, does) = match &act.what {
            What::Add if matches!(act.fate, Fate::Done(_)) => return Ok(()),
            What::Add => {
                return Err("a scenario cannot send AddPartitionsToTxn as a separate step".to_owned());
            }
            What::Write { label, partition, begins, again } => {
                if *begins {
                    self.line(format!("{client} begins"));
                }
                let to = if client == 'x' { format!(" to t-{partition}") } else { String::new() };
                ("Produce", if *again { "retries".to_owned() } else { format!("sends {label}{to}") })
            }
            What::Offset(offset) => ("TxnOffsetCommit", format!("sends offset {offset} of t-0")),
            What::End(true) => ("EndTxn", "commits".to_owned()),
            What::End(false) => ("EndTxn", "aborts".to_owned()),
        };
        match act.fate {
            Fate::Done(_) if act.is_usual => self.line(format!("{client} {does}")),
            // It is not answered before the client loses its patience.
            Fate::Lost(_) if slow => {
                self.line(format!("meanwhile {client} {does}"));
                self.line(PAUSE);
            }
            Fate::Lost(lost) if !self.is_restart(lost) => {
                match act.executed {
                    Some(executed) if executed < lost => {
                        self.line(format!("lose answer {api} from n0 to {client}"));
                    }
                    Some(_) => self.line(format!("hold request {api} from {client} to n0")),
                    None => self.line(format!("lose request {api} from {client} to n0")),
                }
                self.line(format!("{client} {does} and hears nothing"));
            }
            _ => {
                self.line(format!("meanwhile {client} {does}"));
                self.line(if slow { "wait 100ms" } else { PAUSE });
            }
        }
        Ok(())
    }

    fn is_restart(&self, at: usize) -> bool {
        self.acts.restarts.contains(&at)
    }

    /// Consumers look, and what is open is ended.
    fn finish(&mut self) {
        let Some(transactor) = &self.acts.end.transactor else { return };
        let usual = self.acts.usual_end.as_ref().filter(|_| self.rule == Check::Abr);
        if let Some(usual) = usual.and_then(|world| look(&world.machines[0], transactor.processes())) {
            for (partition, records) in usual.records.iter().enumerate() {
                let names: Vec<_> = records.iter().map(|record| String::from_utf8_lossy(record)).collect();
                if !names.is_empty() {
                    self.line(format!("c{partition} reads {}", names.join(" ")));
                }
                self.line(format!("c{partition} reads nothing"));
            }
        }
        if self.rule == Check::Grp {
            self.line("watch finds offset stable 0 and hears UNSTABLE_OFFSET_COMMIT");
        }
        if transactor.has_open() {
            let ends = if transactor.may_be_committed() { "commits" } else { "aborts" };
            self.line(format!("meanwhile {} {ends}", self.client));
            self.line(PAUSE);
        }
    }
}
