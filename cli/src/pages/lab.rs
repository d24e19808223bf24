//! The page of a run of a student's program.

use klamm_labs::message::told;
use klamm_labs::picture::cast;
use klamm_labs::run::{Fate, Run};
use klamm_reports::run::Run as Page;
use klamm_reports::scene::{Happening, Host, Life, Scene, Tone, What};
use klamm_reports::{Again, Finding, Nanos};

const MILLISECOND: Nanos = 1_000_000;

/// The page of a run that breaks a promise.
pub(crate) fn page(workload: &str, seed: u64, line: String, run: &Run) -> String {
    let finding = run.broken.as_ref().map(|broken| Finding {
        code: broken.promise.clone(),
        meaning: String::new(),
        sentence: broken.sentence.clone(),
        steps: Vec::new(),
    });
    let fact = |name: &str, value: String| (name.to_owned(), value);
    let logs = run.logs.iter().filter(|(_, log)| !log.trim().is_empty());
    let page = Page {
        title: format!("{workload}, seed {seed}"),
        holds: run.broken.is_none(),
        lead: run.broken.as_ref().map(|broken| broken.sentence.clone()).unwrap_or_default(),
        facts: vec![
            fact("nodes", run.plan.nodes.to_string()),
            fact("requests", run.plan.questions.len().to_string()),
            fact("faults", run.plan.faults.len().to_string()),
            fact("digest", format!("{:012x}", run.digest() >> 16)),
        ],
        again: vec![Again { purpose: "Repeat the run".to_owned(), line }],
        findings: finding.into_iter().collect(),
        scene: scene(run),
        end: run.end * MILLISECOND,
        notes: logs.map(|(name, log)| (format!("stderr of {name}"), log.clone())).collect(),
        ..Page::default()
    };
    page.page()
}

fn scene(run: &Run) -> Scene {
    let (names, passages) = cast(run);
    let host = |name: &String| Host {
        name: name.clone(),
        role: String::new(),
        is_node: run.plan.names().contains(name),
        lives: vec![(0, Life::Serving)],
    };
    let place = |name: &String| names.iter().position(|other| other == name).unwrap_or(0);
    let mut happenings: Vec<Happening> = Vec::new();
    for fault in &run.plan.faults {
        happenings.push(Happening {
            time: fault.from * MILLISECOND,
            what: What::Fault,
            text: fault.text(),
            weight: 3,
        });
    }
    for passage in passages {
        let message = &passage.message;
        let tone = match passage.fate {
            Fate::CutOff | Fate::Lost => Tone::Error,
            _ if message.src.starts_with('n') && message.dest.starts_with('n') => Tone::Plain,
            _ => Tone::Carries,
        };
        happenings.push(Happening {
            time: passage.sent * MILLISECOND,
            what: What::Message {
                from: place(&message.src),
                to: place(&message.dest),
                arrived: passage.arrived.map(|arrived| arrived * MILLISECOND),
                tone,
            },
            text: told(&message.body),
            weight: 1,
        });
    }
    happenings.sort_by_key(|happening| happening.time);
    if let Some(broken) = &run.broken {
        // The sentence stands above; here is no room for it.
        let (time, text) = (run.end * MILLISECOND, broken.promise.clone());
        happenings.push(Happening { time, what: What::Verdict, text, weight: 4 });
    }
    Scene { hosts: names.iter().map(host).collect(), happenings }
}
