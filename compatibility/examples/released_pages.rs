//! Writes a page of every kind with made-up data, to look at while changing how they are drawn:
//! `cargo run -p klamm-reports --example pages -- DIRECTORY`.

use std::path::Path;

use klamm_reports::bugs::{self, Searches};
use klamm_reports::campaign::{Campaign, Failure, Fault, Point, Shrunk};
use klamm_reports::history::{Anomaly, History};
use klamm_reports::lanes::{Lane, Span, State};
use klamm_reports::run::{Marks, Partition, Run};
use klamm_reports::scene::{Happening, Host, Life, Scene, Tone, What};
use klamm_reports::score::{Row, Score};
use klamm_reports::{Again, Answer, Finding, Strike};

const MS: u64 = 1_000_000;

fn main() -> std::io::Result<()> {
    let directory = std::env::args().nth(1).unwrap_or_else(|| "pages".to_owned());
    std::fs::create_dir_all(&directory)?;
    let write = |name: &str, page: String| std::fs::write(Path::new(&directory).join(name), page);
    write("run.html", run().page())?;
    write("campaign.html", campaign().page())?;
    write("score.html", score().page())?;
    write("bugs.html", table().page())?;
    write("history.html", history().page())
}

fn facts(facts: &[(&str, &str)]) -> Vec<(String, String)> {
    facts.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
}

fn again() -> Again {
    Again {
        purpose: "The same run again".to_owned(),
        line: "klamm sim run --seed 7 --machines many".to_owned(),
    }
}

fn finding() -> Finding {
    Finding {
        code: "ACK".to_owned(),
        meaning: "an acknowledged record is lost".to_owned(),
        sentence: "t0-0 offset 12: p0-000012 was acknowledged and is lost; 3 such records in this partition"
            .to_owned(),
        steps: vec![
            "0.120 s: n0 to p0: Acknowledged t0-0 at offset 12".to_owned(),
            "0.180 s: n0: loses power".to_owned(),
        ],
    }
}

fn strikes() -> Vec<Strike> {
    let strike = |at: u64, lasts: u64, letter, name: &str, text: &str| Strike {
        time: at * MS,
        lasts: lasts * MS,
        letter,
        name: name.to_owned(),
        text: text.to_owned(),
    };
    vec![
        strike(180, 0, 'P', "power-loss", "n0 loses power"),
        strike(420, 160, 'N', "partition", "n0 | n1 n2"),
        strike(430, 0, 'C', "crash", "n2 is killed"),
        strike(760, 90, 'D', "slow-disk", "n1, 20 times"),
    ]
}

fn message(at: u64, (from, to): (usize, usize), arrives: Option<u64>, tone: Tone, text: &str) -> Happening {
    let arrived = arrives.map(|arrives| arrives * MS / 10);
    let what = What::Message { from, to, arrived, tone };
    Happening {
        time: at * MS / 10,
        what,
        text: text.to_owned(),
        weight: if tone == Tone::Plain { 20 } else { 90 },
    }
}

fn scene() -> Scene {
    let node = |name: &str, lives: &[(u64, Life)]| Host {
        name: name.to_owned(),
        role: "broker".to_owned(),
        is_node: true,
        lives: lives.iter().map(|(at, life)| (at * MS / 10, *life)).collect(),
    };
    let other = |at: u64, what, text: &str| Happening {
        time: at * MS / 10,
        what,
        text: text.to_owned(),
        weight: 100,
    };
    Scene {
        hosts: vec![
            node(
                "n0",
                &[(0, Life::Serving), (1800, Life::Down), (2100, Life::Loading), (2300, Life::Serving)],
            ),
            node("n1", &[(0, Life::Serving)]),
            node("n2", &[(0, Life::Serving)]),
            Host { is_node: false, role: "client".to_owned(), ..node("p0", &[(0, Life::Serving)]) },
        ],
        happenings: vec![
            message(1190, (3, 0), Some(1195), Tone::Carries, "Produce t0-0: 1 record (acks=all)"),
            message(1196, (0, 1), Some(1202), Tone::Carries, "Fetched t0-0 [12, 13), high watermark 12"),
            message(1196, (0, 2), None, Tone::Carries, "Fetched t0-0 [12, 13), high watermark 12"),
            message(1203, (1, 0), Some(1206), Tone::Plain, "Fetch t0-0 from 13"),
            message(1207, (0, 3), Some(1212), Tone::Carries, "Acknowledged t0-0 at offset 12"),
            other(1800, What::Fault, "power-loss: n0 loses power"),
            other(1800, What::Change(0), "loses power: 1 files torn, 0 names undone"),
            message(1900, (3, 1), Some(1906), Tone::Plain, "Produce t0-0: 1 record (acks=all)"),
            message(1907, (1, 3), Some(1911), Tone::Error, "Refused t0-0: NOT_LEADER_OR_FOLLOWER"),
            other(2100, What::Change(0), "starts"),
            other(2300, What::Change(0), "t0-0 leads (end 12, high watermark 12, leads in epoch 2)"),
            other(
                9000,
                What::Verdict,
                "ACK at 0.900000s: t0-0 offset 12: p0-000012 was acknowledged and is lost",
            ),
        ],
    }
}

fn span(from: u64, to: u64, state: State, text: &str) -> Span {
    Span { from: from * MS, to: to * MS, state, text: text.to_owned(), is_marked: false }
}

fn answers() -> Vec<Answer> {
    let answer = |index: u64| Answer {
        time: index * 3 * MS,
        waited: (2 + index * 7919 % 13 + if (140..190).contains(&index) { 60 } else { 0 }) * MS / 2,
        records: if index % 41 == 7 { 0 } else { 1 + index % 5 },
    };
    (0..300).filter(|index| !(60..75).contains(index)).map(answer).collect()
}

pub(crate) fn run() -> Run {
    let ends = |lag: i64| (0..90).map(|step: i64| (step as u64 * 10 * MS, (step * 4 - lag).max(0))).collect();
    let marks = |name: &str, lag| Marks { name: name.to_owned(), ends: ends(lag) };
    Run {
        title: "Seed 7 breaks a promise".to_owned(),
        holds: false,
        lead: "an acknowledged record is lost: t0-0 offset 12".to_owned(),
        facts: facts(&[
            ("machines", "3"),
            ("events", "12345"),
            ("digest", "00112233445566778899aabbccddeeff"),
        ]),
        again: vec![again()],
        findings: vec![finding()],
        scene: scene(),
        partitions: vec![Partition {
            name: "t0-0".to_owned(),
            note: "What is broken is about this partition.".to_owned(),
            marks: vec![marks("n0", 0), marks("n1", 9), marks("n2", 30)],
            committed: ends(12),
            lanes: vec![
                Lane {
                    name: "n0".to_owned(),
                    spans: vec![
                        span(0, 180, State::Leads, "leads 1"),
                        span(180, 230, State::Down, ""),
                        span(230, 900, State::Leads, "leads 2"),
                    ],
                },
                Lane { name: "n1".to_owned(), spans: vec![span(0, 900, State::InSync, "")] },
                Lane {
                    name: "n2".to_owned(),
                    spans: vec![span(0, 300, State::InSync, ""), span(300, 900, State::Behind, "")],
                },
            ],
        }],
        answers: answers(),
        strikes: strikes(),
        end: 900 * MS,
        notes: vec![("What the seed stands for".to_owned(), "seed 7: 3 machines\n".to_owned())],
    }
}

pub(crate) fn campaign() -> Campaign {
    let names = ["crash", "power-loss", "pause", "slow-disk", "partition", "isolate", "half-open"];
    let fault = |(place, name): (usize, &&str)| Fault {
        name: (*name).to_owned(),
        letter: ['C', 'P', 'Z', 'D', 'N', 'N', 'N'][place],
        strikes: (place as u64 * 977) % 4001,
        met: (0..place).map(|before| (place * before * 37 % 113) as u64).collect(),
    };
    let point = |name: &str, meaning: &str, count| Point {
        name: name.to_owned(),
        meaning: meaning.to_owned(),
        count,
    };
    Campaign {
        title: "1 of 300 runs broke a promise".to_owned(),
        holds: false,
        lead: "Each failure can be done again by the line below it.".to_owned(),
        facts: facts(&[
            ("runs", "300 from seed 1"),
            ("events", "8123456 (512000/s)"),
            ("speed", "18.2 runs/s"),
        ]),
        again: vec![again()],
        failures: vec![Failure {
            name: "Seed 7".to_owned(),
            finding: finding(),
            again: again(),
            page: Some("run.html".to_owned()),
            shrunk: Some(Shrunk {
                events: (31_245, 811),
                runs: 94,
                milliseconds: 8_400,
                again: Again {
                    purpose: "The smallest run that fails like it".to_owned(),
                    line:
                        "klamm sim replay klamm1:seed=7:without=crash:digest=00112233445566778899aabbccddeeff"
                            .to_owned(),
                },
                page: Some("run.html".to_owned()),
            }),
        }],
        failovers: [["leader", "failovers", "p50 ms", "max ms"], ["killed", "31", "812", "4300"]]
            .map(|row| row.map(str::to_owned).to_vec())
            .to_vec(),
        faults: names.iter().enumerate().map(fault).collect(),
        points: vec![
            point("crash", "A process was killed.", 1043),
            point("torn-file", "A file showed a state after a power loss that it never had before.", 3),
            point("core-overtaken", "A change of the voters was executed while only a core was healed.", 0),
        ],
        events: (0..300).map(|run: u64| 4_000 + run * run * 7919 % 60_000).collect(),
    }
}

pub(crate) fn score() -> Score {
    let row = |name: &str, verdict: &str, runs| Row {
        name: name.to_owned(),
        is_found: verdict == "found",
        verdict: verdict.to_owned(),
        runs,
        reached: 220,
        checks: "ACK (3)".to_owned(),
        smaller: Some("228.9 times in 9.8 s, to 129 events".to_owned()),
        again: Some(format!("klamm sim run --seed 7 --flaw {name}")),
    };
    Score {
        title: "2 of 3 deliberate mistakes are found in every search".to_owned(),
        holds: true,
        lead: "No seed failed without a mistake.".to_owned(),
        facts: facts(&[("searches for each", "3"), ("runs in a search, at most", "1000")]),
        again: vec![again()],
        rows: vec![
            row("ack-before-fsync", "found", Some((1, 1, 3))),
            row("stale-fetch-response-applied", "found", Some((12, 43, 310))),
            row("leadership-aba", "never reached", None),
        ],
    }
}

pub(crate) fn table() -> bugs::Table {
    let searches = |seeds, seconds: &str| Searches {
        seeds,
        seconds: seconds.to_owned(),
        checks: if seconds.is_empty() { String::new() } else { "ACK, LIVE".to_owned() },
    };
    let row = |id: &str, name: &str, level: &str, random, baseline| bugs::Row {
        id: id.to_owned(),
        name: name.to_owned(),
        mechanism:
            "A produce is completed when its write is issued, not when the promised sync has returned."
                .to_owned(),
        level: level.to_owned(),
        random,
        baseline: Some(baseline),
        again: format!("klamm sim run --seed 7 --flaw {name}"),
    };
    let rows = vec![
        row(
            "KB-001",
            "ack-before-fsync",
            "easy",
            searches([Some(1), Some(1), Some(2)], "0.31"),
            searches([Some(1), Some(3), Some(9)], "2.05"),
        ),
        row(
            "KB-014",
            "late-produce-after-abort",
            "hard",
            searches([Some(62), None, None], ""),
            searches([None; 3], ""),
        ),
    ];
    bugs::Table {
        title: "Random runs find 1 of 2 bugs in every search".to_owned(),
        holds: true,
        lead: "No seed failed without a bug.".to_owned(),
        facts: facts(&[("searches for each", "3"), ("seeds in a search, at most", "100")]),
        again: vec![again()],
        seeds_max: 100,
        rows,
    }
}

pub(crate) fn history() -> History {
    let operation =
        |from: u64, to: u64, state, text: &str, is_marked| Span { is_marked, ..span(from, to, state, text) };
    History {
        title: "history.jsonl is not valid".to_owned(),
        holds: false,
        lead: "Found: lost-write.".to_owned(),
        facts: facts(&[("events", "4000"), ("succeeded", "1990")]),
        again: vec![again()],
        anomalies: vec![Anomaly {
            name: "lost-write".to_owned(),
            meaning: "An acknowledged record is below one that was read, and nobody reads it".to_owned(),
            violations: 2,
            allowed: 1,
            findings: vec![
                (Finding { code: "lost-write".to_owned(), meaning: String::new(), ..finding() }, None),
                (finding(), Some("a replica that was not in sync was elected before".to_owned())),
            ],
        }],
        lanes: vec![
            Lane {
                name: "0".to_owned(),
                spans: vec![
                    operation(0, 30, State::Ok, "send #0", false),
                    operation(34, 90, State::Unknown, "send #4", true),
                ],
            },
            Lane { name: "1".to_owned(), spans: vec![operation(10, 70, State::Failed, "poll #1", false)] },
        ],
        lanes_end: 100 * MS,
        answers: answers(),
        strikes: strikes(),
        end: 900 * MS,
        events: "#0 {\"process\":0}\n".to_owned(),
    }
}
