//! The task against a scripted server, with concurrent writes and DDL, lost replies and restarts.
//! `KLAMM_SEEDS` sets the number of seeds.

mod rows;
mod server;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use klamm_connect_api::{
    Access, Call, Cx, Error, Input, Machine, Position, SourceOffsets, SourceRecord, SourceTask, Value,
};
use klamm_service::{CallError, CallId, Effect, Rng, Timestamp};

use super::config::Setup;
use super::history_topic::HistoryTopic;
use super::task::BinlogTask;
use crate::testing::{Bench, config};
use server::{Logged, Row, Server};

fn setup(keys: &[(&str, &str)]) -> Arc<Setup> {
    let required = [
        ("database.hostname", "db"),
        ("database.user", "u"),
        ("database.server.id", "9"),
        ("topic.prefix", "p"),
        ("include.schema.changes", "false"),
        ("tombstones.on.delete", "false"),
        ("schema.history.internal.kafka.topic", "h"),
        ("schema.history.internal.kafka.bootstrap.servers", "kafka:9092"),
    ];
    Arc::new(Setup::parse(&config(&[&required, keys].concat()), &Access::default()).unwrap())
}

/// A topic that stores one record for each input. A restart loses the others.
#[derive(Clone, Debug, Default)]
struct Topic {
    stored: Arc<Mutex<Vec<Bytes>>>,
    pending: Vec<Bytes>,
}

impl HistoryTopic for Topic {
    fn drive(&mut self, _: &mut Cx<'_>, input: &mut Input) -> Result<Option<Vec<Bytes>>, Error> {
        let mut stored = self.stored.lock().unwrap();
        stored.extend(self.pending.drain(..self.pending.len().min(1)));
        Ok(matches!(input, Input::Start).then(|| stored.clone()))
    }

    fn append(&mut self, _: &mut Cx<'_>, record: Bytes) {
        self.pending.push(record);
    }

    fn is_settled(&self) -> bool {
        self.pending.is_empty()
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        None
    }
}

struct Run {
    rng: Rng,
    bench: Bench,
    server: Server,
    topic: Topic,
    task: Option<BinlogTask<Topic>>,
    call: Option<(CallId, Call)>,
    offsets: Vec<Position>,
    delivered: Vec<Logged>,
}

impl Run {
    fn new(seed: u64) -> Self {
        let (mut rng, mut server) = (Rng::new(seed), Server::new(seed.is_multiple_of(2)));
        (0..6).for_each(|_| server.write(&mut rng));
        let (bench, topic) = (Bench::new(), Topic::default());
        let mut run = Self {
            rng,
            bench,
            server,
            topic,
            task: None,
            call: None,
            offsets: Vec::new(),
            delivered: Vec::new(),
        };
        run.restart(&[]);
        run
    }

    /// Starts a new task from the last offset.
    fn restart(&mut self, keys: &[(&str, &str)]) {
        let (setup, mut offsets) = (setup(keys), SourceOffsets::default());
        offsets.set((*setup.options.partition()).clone(), self.offsets.last().cloned());
        let mut task = BinlogTask::new(&mut self.bench.cx(), setup, &offsets, self.topic.clone()).unwrap();
        task.handle(&mut self.bench.cx(), Input::Start).unwrap();
        (self.task, self.call, self.server.is_locked) = (Some(task), None, false);
    }

    /// Delivers one input, and polls.
    fn step(&mut self, loses_reply: bool) -> Result<(), Error> {
        for effect in self.bench.environment.take_effects() {
            if let Effect::Call(id, call) = effect {
                self.call = Some((id, call));
            }
        }
        let reply = self.call.as_ref().and_then(|(_, call)| self.server.answer(call, &mut self.rng));
        let input = match reply.and_then(|reply| Some((self.call.take()?.0, reply))) {
            Some((id, _)) if loses_reply => {
                self.server.is_locked = false;
                Input::Reply(id, Err(CallError::Unknown("lost".into())))
            }
            Some((id, reply)) => Input::Reply(id, Ok(reply)),
            None => Input::Wake,
        };
        self.bench.now.monotonic = self.bench.now.monotonic.after_ms(2_000);
        let (task, mut records) = (self.task.as_mut().unwrap(), Vec::new());
        task.handle(&mut self.bench.cx(), input)?;
        if self.rng.below(4) > 0 {
            task.poll(&mut self.bench.cx(), &mut records)?;
        }
        self.delivered.extend(records.iter().filter_map(change));
        self.offsets
            .extend(records.into_iter().map(|record| record.offset).filter(|offset| !offset.is_empty()));
        Ok(())
    }

    /// Steps without faults until nothing has happened for a while.
    fn settle(&mut self) -> Result<(), Error> {
        let mut idle = 0;
        while idle < 40 {
            let before = self.offsets.len();
            self.step(false)?;
            idle = if self.offsets.len() == before { idle + 1 } else { 0 };
        }
        Ok(())
    }

    fn assert_converged(&self, label: &str) {
        let mut copy = BTreeMap::new();
        for (operation, row, _) in &self.delivered {
            _ = if *operation == "d" { copy.remove(&row["id"]) } else { copy.insert(row["id"], row["v"]) };
        }
        assert_eq!(copy, self.server.rows.iter().map(|(id, row)| (*id, row["v"])).collect(), "{label}");
    }
}

fn change(record: &SourceRecord) -> Option<Logged> {
    let (schema, Value::Struct(envelope)) =
        (record.record.value.schema.as_ref()?, &record.record.value.value)
    else {
        return None;
    };
    let operation = ["r", "c", "u", "d"].into_iter().find(|code| envelope[4].as_str() == Some(code))?;
    let (Value::Struct(values), Value::Struct(source)) =
        (&envelope[usize::from(operation != "d")], &envelope[2])
    else {
        return None;
    };
    let columns = schema.fields()[0].schema.fields().iter().zip(values);
    let row: Row =
        columns.map(|(field, value)| (field.name.to_string(), value.as_i64().unwrap() as i32)).collect();
    Some((operation, row, source[schema.fields()[2].schema.position("pos")?].as_i64()? as u32))
}

/// With `is_exactly_once` a restart is from the last offset, and else from an earlier one.
fn run_with_faults(seed: u64, is_exactly_once: bool) -> Run {
    let mut run = Run::new(seed);
    for step in 0..300 {
        let fault = run.rng.below(60);
        run.step(fault == 0).unwrap_or_else(|error| panic!("seed {seed}, step {step}: {error}"));
        if fault == 1 {
            let lost = if is_exactly_once { 0 } else { run.rng.below(8) as usize };
            run.offsets.truncate(run.offsets.len().saturating_sub(lost).max(1));
            run.restart(&[]);
        } else if fault > 52 {
            run.server.write(&mut run.rng);
        }
    }
    run.settle().unwrap();
    run
}

#[test]
fn every_change_arrives_with_the_columns_of_its_time() {
    let seeds = std::env::var("KLAMM_SEEDS").map_or(24, |seeds| seeds.parse().unwrap());
    let (mut streamed, mut stops_inside_transactions) = (0, 0);
    for seed in 0..seeds {
        let is_exactly_once = seed % 4 < 2;
        let run = run_with_faults(seed, is_exactly_once);
        run.assert_converged(&format!("seed {seed}"));
        let mut changes: Vec<_> = run.delivered.iter().filter(|it| it.0 != "r").cloned().collect();
        if !is_exactly_once {
            changes.sort_by_key(|it| it.2);
            changes.dedup();
        }
        assert!(run.server.changes.ends_with(&changes), "seed {seed}");
        assert!(
            changes.len() >= run.server.changes.len() - run.server.changes_before_snapshot,
            "seed {seed}"
        );
        streamed += changes.len();
        stops_inside_transactions +=
            run.offsets.iter().flatten().filter(|(name, _)| &**name == "event").count();
    }
    assert!(streamed > 0 && stops_inside_transactions > 0);
}

#[test]
fn a_purged_binlog_stops_the_task_unless_a_new_snapshot_is_allowed() {
    for seed in 0..2 {
        let mut run = run_with_faults(seed, true);
        (0..5).for_each(|_| run.server.write(&mut run.rng));
        run.server.purge();
        run.restart(&[]);
        assert!(run.settle().unwrap_err().message.contains("has purged"));
        run.delivered.clear();
        run.restart(&[("snapshot.mode", "when_needed")]);
        run.settle().unwrap();
        run.assert_converged("after the new snapshot");
    }
}

#[test]
fn a_lost_history_stops_the_task_until_it_is_recovered() {
    let mut run = run_with_faults(0, true);
    run.topic.stored.lock().unwrap().remove(0);
    run.restart(&[]);
    assert!(run.settle().unwrap_err().message.contains("missing or incomplete"));
    let delivered = run.delivered.len();
    run.restart(&[("snapshot.mode", "recovery")]);
    run.settle().unwrap();
    assert_eq!(run.delivered.len(), delivered);
    (0..10).for_each(|_| run.server.write(&mut run.rng));
    run.restart(&[]);
    run.settle().unwrap();
    run.assert_converged("after the recovery");
}

#[test]
fn an_offset_without_a_history_id_selects_entries_by_position() {
    for seed in 0..4 {
        let mut run = run_with_faults(seed, true);
        run.offsets.truncate(run.offsets.len() * 3 / 4);
        run.offsets.last_mut().unwrap().retain(|(name, _)| &**name != "history");
        run.restart(&[]);
        run.settle().unwrap();
        run.assert_converged("after the takeover");
        assert!(run.delivered.iter().all(|change| change.0 == "r" || run.server.changes.contains(change)));
    }
}
