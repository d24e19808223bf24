//! The sink against the model, with lost replies, late transactions and restarts.

use std::collections::BTreeMap;

use klamm_connect_api::{Data, Record, SinkRecord, Value};
use klamm_connect_database::{Dialect, SqlCall};
use klamm_connect_jdbc::Flaw;
use klamm_service::{CallError, Rng};

use crate::{Database, SinkDriver};

const RECORDS: i64 = 24;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Setup {
    /// Upserts and deletes.
    Plain,
    /// The same with an offsets table, and with replaced tasks that continue.
    Fenced,
    /// Inserts without a key, with an offsets table.
    Appending,
}

struct Run {
    rng: Rng,
    database: Database,
    /// The key of each record, and whether it is a tombstone.
    log: Vec<(i64, bool)>,
    /// Each task with the offset of the next record for it. The last one owns the partition.
    tasks: Vec<(SinkDriver, i64)>,
    late: Vec<SqlCall>,
}

fn record(offset: i64, key: i64, value: Value) -> SinkRecord {
    let (key, value) = (Data::schemaless(Value::Int64(key)), Data::schemaless(value));
    SinkRecord::new(Record::new("t".into(), key, value), "t".into(), 0, offset)
}

fn object(name: &str, value: Value) -> Value {
    Value::Map(vec![(name.into(), value)])
}

fn start(dialect: Dialect, setup: Setup, batch_size: u64, flaw: Option<Flaw>) -> SinkDriver {
    let url = if dialect == Dialect::Postgres {
        "jdbc:postgresql://db/d?user=u"
    } else {
        "jdbc:mariadb://db/d?user=u"
    };
    let batch_size = batch_size.to_string();
    let mut config = vec![("connection.url", url), ("auto.create", "true"), ("batch.size", &batch_size)];
    if setup != Setup::Appending {
        config.extend([
            ("insert.mode", "upsert"),
            ("pk.mode", "record_key"),
            ("pk.fields", "k"),
            ("delete.enabled", "true"),
        ]);
    }
    config.extend((setup != Setup::Plain).then_some(("klamm.offsets.table", "offsets")));
    SinkDriver::new("confluent", &config, flaw).unwrap()
}

impl Run {
    fn durable(&self) -> i64 {
        self.tasks.last().and_then(|(task, _)| task.progress.durable.values().next().copied()).unwrap_or(0)
    }

    fn step(&mut self, index: usize, has_faults: bool) {
        let (task, next) = &mut self.tasks[index];
        let end = (*next + self.rng.below(5) as i64).min(RECORDS);
        let records = (std::mem::replace(next, end)..end).map(|offset| match self.log[offset as usize] {
            (key, true) => record(offset, key, Value::Null),
            (key, false) => record(offset, key, object("v", Value::Int64(offset))),
        });
        task.put(records.collect()).unwrap();
        let Some((id, call)) = task.next_call().unwrap() else { return };
        let lost = Err(CallError::Unknown("lost".into()));
        let result = match if has_faults { self.rng.below(8) } else { 7 } {
            0 => lost,
            1 => lost.inspect_err(|_| drop(self.database.execute(&call))),
            2 => lost.inspect_err(|_| self.late.push(call)),
            _ => Ok(self.database.execute(&call)),
        };
        task.reply(id, result).unwrap();
    }
}

/// Whether the table ends with the rows that the records describe.
fn converges(seed: u64, dialect: Dialect, setup: Setup, flaw: Option<Flaw>) -> bool {
    let mut rng = Rng::new(seed);
    let log = (0..RECORDS)
        .map(|_| (rng.below(10) as i64, setup != Setup::Appending && rng.below(3) == 0))
        .collect();
    let mut run =
        Run { rng, database: Database::new(dialect, "db"), log, tasks: Vec::new(), late: Vec::new() };
    for round in 0.. {
        assert!(round < 1000, "seed {seed} makes no progress");
        if run.tasks.is_empty() || (round < 60 && run.rng.below(12) == 0) {
            let committed = run.rng.below(run.durable() as u64 + 1) as i64;
            run.tasks.retain(|_| setup != Setup::Plain);
            run.tasks.push((start(dialect, setup, 1 + run.rng.below(12), flaw), committed));
        }
        match run.rng.below(40) {
            0 if round < 60 => run.database.restart(),
            1..=3 => run.late.pop().iter().for_each(|call| drop(run.database.execute(call))),
            choice => run.step(if choice < 12 { 0 } else { run.tasks.len() - 1 }, round < 60),
        }
        if run.durable() == RECORDS {
            break;
        }
    }
    run.late.iter().for_each(|call| drop(run.database.execute(call)));
    let last: BTreeMap<_, _> =
        (0..).zip(&run.log).map(|(offset, (key, is_deleted))| (key, (offset, is_deleted))).collect();
    let expected: Vec<i64> = match setup {
        Setup::Appending => (0..RECORDS).collect(),
        _ => last.into_values().filter(|(_, is_deleted)| !**is_deleted).map(|(offset, _)| offset).collect(),
    };
    run.database.rows("t").iter().map(|row| row["v"].as_ref().unwrap().parse::<i64>().unwrap()).eq(expected)
}

fn seeds() -> u64 {
    std::env::var("KLAMM_SEEDS").map_or(15, |count| count.parse().unwrap())
}

#[test]
fn the_table_converges_under_faults() {
    for dialect in [Dialect::Postgres, Dialect::MySql] {
        for setup in [Setup::Plain, Setup::Fenced, Setup::Appending] {
            let failed = (0..seeds()).find(|seed| !converges(*seed, dialect, setup, None));
            assert_eq!(failed, None, "{dialect:?}, {setup:?}");
        }
    }
}

#[test]
fn each_injected_bug_is_found() {
    for (flaw, setup) in [
        (Flaw::UnknownIsCommitted, Setup::Plain),
        (Flaw::ReducesToFirst, Setup::Plain),
        (Flaw::UnfencedWrite, Setup::Appending),
    ] {
        assert!(
            (0..100).any(|seed| !converges(seed, Dialect::Postgres, setup, Some(flaw))),
            "{flaw:?}, {setup:?}"
        );
    }
}

/// The insert commits after the next task has reduced both records to a delete, which finds no row.
#[test]
fn a_late_insert_does_not_restore_a_deleted_row() {
    for (flaw, expected_rows) in [(None, 1), (Some(Flaw::UnfencedWrite), 2)] {
        let mut database = Database::new(Dialect::Postgres, "db");
        let mut first = start(Dialect::Postgres, Setup::Plain, 9, flaw);
        let insert = |offset| record(offset, offset, object("v", Value::Int64(1)));
        first.write(vec![insert(0)], |call| database.execute(&call)).unwrap();
        first.put(vec![insert(1)]).unwrap();
        let (_, late) = first.next_call().unwrap().unwrap();
        let mut second = start(Dialect::Postgres, Setup::Plain, 9, flaw);
        second.write(vec![insert(1), record(2, 1, Value::Null)], |call| database.execute(&call)).unwrap();
        database.execute(&late);
        assert_eq!(database.rows("t").len(), expected_rows);
    }
}

#[test]
fn a_refused_record_is_found_with_few_transactions() {
    let (mut database, mut calls) = (Database::new(Dialect::Postgres, "db"), 0);
    let mut task = start(Dialect::Postgres, Setup::Plain, 1000, None);
    let records =
        (0..500).map(|key| record(key, key, object("v", if key == 321 { "\0" } else { "text" }.into())));
    let execute = |call| {
        calls += 1;
        database.execute(&call)
    };
    task.write(records.collect(), execute).unwrap();
    let [(_, _, 321, error)] = &task.progress.rejected[..] else { panic!("{:?}", task.progress) };
    assert!(error.message.contains("table t") && error.message.contains("column v"), "{error}");
    assert_eq!(database.rows("t").len(), 499);
    assert!(calls < 50, "{calls} calls");
}
