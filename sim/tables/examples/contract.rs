//! Runs the same cases on the model and on a real server, and compares the result of every call.
//!
//!     cargo run -p klamm-sim-tables --example contract -- 'jdbc:postgresql://127.0.0.1:5432/test?user=postgres&password=secret'
//!
//! It drops and creates the tables `contract` and `contract_offsets`.

use klamm_connect_api::{Access, Data, Record, Reply, SinkRecord, Value};
use klamm_connect_database::{
    Dialect, Rows, Session, SqlCall, SqlError, SqlErrorKind, Statement, Target, outcome,
};
use klamm_service::Rng;
use klamm_sim_tables::{Database, SinkDriver};

type Execute<'a> = &'a mut dyn FnMut(SqlCall) -> Reply;

/// Each line is a transaction.
const STATEMENTS: &str = "\
    DROP TABLE IF EXISTS contract
    INSERT INTO contract (k) VALUES (1)
    CREATE TABLE IF NOT EXISTS contract (k integer NOT NULL, n smallint DEFAULT '7' NOT NULL, PRIMARY KEY (k))
    CREATE TABLE IF NOT EXISTS contract (other integer)
    INSERT INTO contract (k) VALUES (1),(2); UPDATE contract SET n = 7 WHERE k = 1; UPDATE contract SET n = 7 WHERE k = 9
    INSERT INTO contract (k) VALUES (3); INSERT INTO contract (k) VALUES (1)
    DELETE FROM contract WHERE k IN (1,9); INSERT INTO contract (k, n) VALUES (4,40000)
    INSERT INTO contract (n) VALUES (1)
    INSERT INTO contract (k, missing) VALUES (5,1)
    ALTER TABLE contract ADD COLUMN b boolean DEFAULT '1'
    ALTER TABLE contract ADD COLUMN b boolean
    DELETE FROM contract WHERE (k = 1 AND n = 7) OR (k = 2 AND n = 8); SELECT * FROM contract";

const SINKS: [&[(&str, &str)]; 5] = [
    &[("insert.mode", "upsert"), ("delete.enabled", "true")],
    &[("insert.mode", "upsert"), ("delete.enabled", "true"), ("use.reduction.buffer", "false")],
    &[("insert.mode", "upsert"), ("delete.enabled", "true"), ("klamm.offsets.table", "contract_offsets")],
    &[("insert.mode", "insert"), ("delete.enabled", "true")],
    &[("insert.mode", "update")],
];

fn main() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let mut real = |call: SqlCall| runtime.block_on(klamm_connectors::execute(call.into())).unwrap();
    for url in std::env::args().skip(1) {
        let target = Target::from_url(&url, &[], &Access::default()).unwrap();
        let mut model = Database::new(target.dialect, &target.host);
        let expected = transcript(&url, &target, &mut |call| model.execute(&call));
        let actual = transcript(&url, &target, &mut real);
        actual
            .iter()
            .zip(&expected)
            .for_each(|(actual, expected)| assert_eq!(actual, expected, "server and model"));
        assert_eq!(actual.len(), expected.len());
        check_locks(&target, &mut real);
        println!("{target}: {} calls have equal results", actual.len());
    }
}

fn transcript(url: &str, target: &Target, execute: Execute<'_>) -> Vec<String> {
    let mut lines = Vec::new();
    let mut execute = |call: SqlCall| {
        let reply = execute(call.clone());
        if let SqlCall::Execute(_, statements) | SqlCall::Transaction(_, statements) = &call {
            lines.push(summary(statements, outcome(Ok(reply.clone()))));
        }
        reply
    };
    let session = connect(target, &mut execute);
    for line in STATEMENTS.lines() {
        execute(SqlCall::Transaction(session.clone(), statements(line)));
    }
    for (seed, settings) in (0..).zip(SINKS) {
        if settings[0].1 != "update" {
            execute(SqlCall::Execute(
                session.clone(),
                statements("DROP TABLE IF EXISTS contract; DROP TABLE IF EXISTS contract_offsets"),
            ));
        }
        let common = [
            ("connection.url", url),
            ("primary.key.mode", "record_key"),
            ("schema.evolution", "basic"),
            ("batch.size", "16"),
        ];
        let config = [&common, settings].concat();
        // The second task gets the same records again.
        for _ in 0..2 {
            SinkDriver::new("debezium", &config, None).unwrap().write(records(seed), &mut execute).unwrap();
            execute(SqlCall::Execute(session.clone(), statements("SELECT * FROM contract")));
        }
    }
    lines
}

/// Rows with a composite key, a new field halfway, tombstones, and text that PostgreSQL refuses.
fn records(seed: u64) -> Vec<SinkRecord> {
    let mut rng = Rng::new(seed);
    let record = |offset: i64| {
        let key = vec![
            ("k".into(), Value::Int64(rng.below(4) as i64)),
            ("it's".into(), ["a", "A", "a "][rng.below(3) as usize].into()),
        ];
        let mut fields = vec![("v\"`;".into(), ["é", "'; --", "x", "y", "\0"][rng.below(5) as usize].into())];
        fields.extend((offset > 30).then(|| ("added".into(), Value::Boolean(offset % 2 == 0))));
        let value = if rng.below(4) == 0 { Value::Null } else { Value::Map(fields) };
        let record =
            Record::new("contract".into(), Data::schemaless(Value::Map(key)), Data::schemaless(value));
        SinkRecord::new(record, "contract".into(), (offset % 2) as i32, offset)
    };
    (0..60).map(record).collect()
}

/// Leaves out what the model does not promise: the order of rows, the spelling of types, and the counts of inserts.
fn summary(statements: &[Statement], result: Result<Vec<Rows>, SqlError>) -> String {
    let describe = |(statement, rows): (&Statement, &Rows)| {
        let is_catalog =
            statement.sql.contains("pg_attribute") || statement.sql.contains("information_schema");
        let columns = || (0..rows.columns.len()).filter(|column| !is_catalog || *column != 1);
        let mut values: Vec<Vec<_>> =
            rows.iter().map(|row| columns().map(|column| row.text(column)).collect()).collect();
        values.sort();
        let is_counted = statement.sql.starts_with("UPDATE") || statement.sql.starts_with("DELETE");
        format!("{values:?} {:?}", is_counted.then_some(rows.affected))
    };
    match result {
        Ok(results) => {
            format!("{statements:?}: {:?}", statements.iter().zip(&results).map(describe).collect::<Vec<_>>())
        }
        Err(error) => format!("{statements:?}: {:?} in {:?}", error.kind, error.statement),
    }
}

/// The model's rule for late transactions rests on which statements wait for an insert that has not committed.
fn check_locks(target: &Target, execute: Execute<'_>) {
    let (first, second) = (connect(target, execute), connect(target, execute));
    let mut run = |session: &Session, sql: &str| {
        outcome::<Vec<Rows>>(Ok(execute(SqlCall::Execute(session.clone(), statements(sql)))))
            .map(drop)
            .map_err(|error| error.kind)
    };
    let is_postgres = target.dialect == Dialect::Postgres;
    run(&first, "DROP TABLE contract; CREATE TABLE contract (k integer PRIMARY KEY); START TRANSACTION; INSERT INTO contract VALUES (1)").unwrap();
    run(&second, if is_postgres { "SET lock_timeout = 100" } else { "SET innodb_lock_wait_timeout = 1" })
        .unwrap();
    let waits = Err(SqlErrorKind::Transient);
    assert_eq!(run(&second, "INSERT INTO contract VALUES (1)"), waits);
    assert_eq!(run(&second, "DELETE FROM contract WHERE k IN (1)"), if is_postgres { Ok(()) } else { waits });
    if is_postgres {
        run(&first, "SELECT pg_advisory_xact_lock(1)").unwrap();
        assert_eq!(run(&second, "SELECT pg_advisory_xact_lock(1)"), waits);
    }
    run(&first, "ROLLBACK; DROP TABLE contract").unwrap();
}

fn connect(target: &Target, execute: Execute<'_>) -> Session {
    outcome(Ok(execute(SqlCall::connect(target)))).unwrap()
}

fn statements(text: &str) -> Vec<Statement> {
    text.split(';').map(|sql| Statement::new(sql.trim())).collect()
}
