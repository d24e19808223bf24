//! The page of a judged history.

use std::collections::{BTreeMap, BTreeSet};

use klamm_jepsen::account;
use klamm_jepsen::history::{Atom, Function, Kind, Op, Step};
use klamm_jepsen::report::Events;
use klamm_jepsen::verdict::{Finding as Found, Verdict};
use klamm_reports::history::{Anomaly, History};
use klamm_reports::lanes::{Lane, Span, State};
use klamm_reports::{Again, Answer, Finding, Nanos, Strike};

/// Operations that are remembered; of a longer history, the page shows the beginning.
const OPERATIONS_MAX: usize = 300_000;
/// Operations before and behind those that the first finding names.
const AROUND: usize = 40;
/// Events without a time are taken to be so far apart.
const STEP: Nanos = 1_000_000;

/// An operation from its beginning to its end.
#[derive(Clone, Debug)]
struct Operation {
    process: Atom,
    name: String,
    from: Nanos,
    /// With the end, what came of it; `None` while it is open.
    end: Option<(Nanos, Kind)>,
    events: (u32, Option<u32>),
    sent: u64,
    is_fault: bool,
}

/// What a page shows of a history beside its verdict, gathered event by event.
#[derive(Debug, Default)]
pub(crate) struct Gathered {
    operations: Vec<Operation>,
    open: BTreeMap<Atom, usize>,
    events: u32,
    /// Whether events have times.
    is_timed: bool,
}

impl Gathered {
    /// The next event.
    pub(crate) fn push(&mut self, op: &Op) {
        let event = self.events;
        self.events += 1;
        // What is told of the run, and was done to nobody.
        if matches!(op.function.name(), account::PROMISE | account::READ_BACK | account::NOT_TESTED) {
            return;
        }
        self.is_timed |= op.time.is_some();
        let time = op.time.map_or(Nanos::from(event) * STEP, |time| Nanos::try_from(time).unwrap_or(0));
        if op.kind == Kind::Invoke {
            if self.operations.len() >= OPERATIONS_MAX {
                return;
            }
            self.open.insert(op.process.clone(), self.operations.len());
            self.operations.push(Operation {
                process: op.process.clone(),
                name: op.function.name().to_owned(),
                from: time,
                end: None,
                events: (event, None),
                sent: op.steps.iter().filter(|step| matches!(step, Step::Send { .. })).count() as u64,
                is_fault: matches!(op.function, Function::Other(_)),
            });
        } else if let Some(place) = self.open.remove(&op.process) {
            let operation = &mut self.operations[place];
            operation.end = Some((time, op.kind));
            operation.events.1 = Some(event);
        } else if matches!(op.function, Function::Other(_)) && self.operations.len() < OPERATIONS_MAX {
            // What a nemesis does may be told by one event only.
            self.operations.push(Operation {
                process: op.process.clone(),
                name: op.function.name().to_owned(),
                from: time,
                end: Some((time, op.kind)),
                events: (event, None),
                sent: 0,
                is_fault: true,
            });
        }
    }

    fn end(&self) -> Nanos {
        self.operations.iter().map(|it| it.end.map_or(it.from, |(end, _)| end)).max().unwrap_or(0)
    }

    fn answers(&self) -> Vec<Answer> {
        let sends = self.operations.iter().filter(|operation| operation.sent > 0 && self.is_timed);
        let answer = |operation: &Operation| {
            let (time, kind) = operation.end?;
            let records = if kind == Kind::Ok { operation.sent } else { 0 };
            Some(Answer { time, waited: time.saturating_sub(operation.from), records })
        };
        let mut answers: Vec<Answer> = sends.filter_map(answer).collect();
        answers.sort_unstable_by_key(|answer| answer.time);
        answers
    }

    fn strikes(&self) -> Vec<Strike> {
        let faults = self.operations.iter().filter(|operation| operation.is_fault);
        let strike = |operation: &Operation| Strike {
            time: operation.from,
            lasts: operation.end.map_or(0, |(end, _)| end.saturating_sub(operation.from)),
            letter: operation.name.chars().next().unwrap_or('?').to_ascii_uppercase(),
            name: operation.name.clone(),
            text: format!("by process {}", operation.process),
        };
        faults.map(strike).collect()
    }

    /// The operations around those that a finding names, by process, and how long that took.
    fn lanes(&self, named: &BTreeSet<u32>) -> (Vec<Lane>, Nanos) {
        let is_named = |operation: &Operation| {
            named.contains(&operation.events.0)
                || operation.events.1.is_some_and(|event| named.contains(&event))
        };
        let places = self.operations.iter().enumerate().filter(|(_, operation)| is_named(operation));
        let places: Vec<usize> = places.map(|(place, _)| place).collect();
        let (Some(first), Some(last)) = (places.first(), places.last()) else { return Default::default() };
        // Operations that lie far apart are shown without most of what lies between.
        let near = |place: usize| places.iter().any(|named| named.abs_diff(place) <= AROUND / 2);
        let (from, to) = (first.saturating_sub(AROUND), (last + AROUND).min(self.operations.len() - 1));
        let shown: Vec<&Operation> =
            (from..=to).filter(|place| near(*place)).map(|place| &self.operations[place]).collect();
        let begin = shown.iter().map(|operation| operation.from).min().unwrap_or(0);
        let open_end =
            shown.iter().map(|it| it.end.map_or(it.from, |(end, _)| end)).max().unwrap_or(begin) + STEP;
        let mut lanes: BTreeMap<&Atom, Vec<Span>> = BTreeMap::new();
        for operation in shown {
            let (end, state) = match operation.end {
                Some((end, Kind::Ok)) => (end, State::Ok),
                Some((end, Kind::Fail)) => (end, State::Failed),
                Some((end, _)) => (end, State::Unknown),
                None => (open_end, State::Unknown),
            };
            lanes.entry(&operation.process).or_default().push(Span {
                from: operation.from - begin,
                to: end - begin,
                state,
                text: format!("{} #{}", operation.name, operation.events.0),
                is_marked: is_named(operation),
            });
        }
        let lane = |(process, spans): (&Atom, Vec<Span>)| Lane { name: process.to_string(), spans };
        (lanes.into_iter().map(lane).collect(), open_end - begin)
    }
}

/// The page of a verdict. `line` judges again.
pub(crate) fn page(
    name: &str,
    line: String,
    verdict: &Verdict,
    events: &Events,
    gathered: &Gathered,
    untested: Option<&str>,
) -> String {
    let violated = verdict.violated();
    let first =
        verdict.groups.values().flat_map(|group| &group.findings).find(|found| found.allowed.is_none());
    let named = first.map(|found| found.operations.iter().copied().collect()).unwrap_or_default();
    let (lanes, lanes_end) = gathered.lanes(&named);
    let counts = &verdict.counts;
    let fact = |name: &str, value: u64| (name.to_owned(), value.to_string());
    let lead = match violated.as_slice() {
        [] => "No violation was found.".to_owned(),
        violated => format!("Found: {}.", violated.join(", ")),
    };
    let warning = match klamm_jepsen::report::has_lost(verdict) {
        true => Some("No violation, but data was lost"),
        false => untested.map(|_| "No violation, but some faults were not tested"),
    };
    let page = History {
        title: format!("{name} is {}", if verdict.is_valid() { "valid" } else { "not valid" }),
        holds: verdict.is_valid(),
        lead: untested.map_or(lead.clone(), |untested| format!("{lead} {untested}")),
        facts: vec![
            fact("events", counts.events),
            fact("succeeded", counts.ok),
            fact("failed", counts.fail),
            fact("unknown or open", counts.info + counts.open),
            fact("records sent", counts.sent),
            fact("records polled", counts.polled),
            fact("partitions", counts.keys),
            fact("processes", counts.processes),
        ],
        again: vec![Again { purpose: "Repeat the check".to_owned(), line }],
        anomalies: verdict
            .groups
            .iter()
            .map(|(anomaly, group)| Anomaly {
                name: anomaly.name().to_owned(),
                meaning: anomaly.meaning().to_owned(),
                violations: group.violations,
                allowed: group.allowed,
                findings: group.findings.iter().map(|found| finding(anomaly.name(), found, events)).collect(),
            })
            .collect(),
        lanes,
        lanes_end,
        answers: gathered.answers(),
        strikes: gathered.strikes(),
        end: gathered.end(),
        events: events.iter().map(|(event, text)| format!("#{event} {}\n", text.trim_end())).collect(),
    };
    page.page_with_warning(warning)
}

/// What was found, with the operations it names.
fn finding(code: &str, found: &Found, events: &Events) -> (Finding, Option<String>) {
    const CHARACTERS_MAX: usize = 300;
    let mut steps = found.steps.clone();
    for event in &found.operations {
        let Some(text) = events.get(event) else { continue };
        let short: String = text.trim_end().chars().take(CHARACTERS_MAX).collect();
        steps.push(format!("#{event} {short}"));
    }
    let finding =
        Finding { code: code.to_owned(), meaning: String::new(), sentence: found.sentence.clone(), steps };
    (finding, found.allowed.clone())
}
