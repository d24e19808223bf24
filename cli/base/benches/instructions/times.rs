//! How long one core takes for the paths that every record goes through: the median of many short rounds.

use std::hint::black_box;
use std::time::{Duration, Instant};

use klamm_core::config::FlushPolicy;
use klamm_core::edge::Input;

use crate::rig::{CLIENT, Rig, fetch, parsed, produce};

/// So many at a time are prepared, and then done while the clock runs.
const ROUND: usize = 64;
const ROUNDS_TIME: Duration = Duration::from_secs(1);

const SIZES: [(&str, usize); 2] = [("16 KiB", 16 << 10), ("1 MiB", 1 << 20)];

pub(crate) fn print() {
    for (size, bytes) in SIZES {
        let frame = produce(-1, bytes);
        row(&format!("parse a produce of {size}"), || frame.clone(), |frame| drop(black_box(parsed(frame))));
        for (policy, flush) in [("synced", FlushPolicy::Synced), ("written", FlushPolicy::Written)] {
            for (name, acks) in [("all", -1), ("1", 1)] {
                let mut rig = Rig::new(flush, 1);
                let request = parsed(produce(acks, bytes));
                row(
                    &format!("produce {size}, acks {name}, {policy}"),
                    || request.clone(),
                    |request| {
                        drop(black_box(rig.handle(Input::Request(CLIENT, request)).expect("an answer")))
                    },
                );
            }
        }
        let mut rig = Rig::new(FlushPolicy::Written, 1);
        for _ in 0..(2 << 20) / bytes {
            rig.handle(Input::Request(CLIENT, parsed(produce(1, bytes)))).expect("an answer");
        }
        let request = parsed(fetch(1 << 20));
        row(
            &format!("fetch 1 MiB from memory, batches of {size}"),
            || request.clone(),
            |request| drop(black_box(rig.handle(Input::Request(CLIENT, request)).expect("an answer"))),
        );
    }
}

fn row<T>(what: &str, prepare: impl Fn() -> T, mut take: impl FnMut(T)) {
    let mut rounds = Vec::new();
    let started = Instant::now();
    while started.elapsed() < ROUNDS_TIME {
        let prepared: Vec<T> = (0..ROUND).map(|_| prepare()).collect();
        let round = Instant::now();
        prepared.into_iter().for_each(&mut take);
        rounds.push(round.elapsed() / ROUND as u32);
    }
    rounds.sort();
    println!("{:>8.1} µs  {what}", rounds[rounds.len() / 2].as_secs_f64() * 1e6);
}
