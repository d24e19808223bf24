use std::fmt::Write;

use super::{ITEMS, ORDERS, Session, pipe};
use crate::{ApplyError, Catalog, Command, Plan, ProcessingLog};

/// Commands as version 1 has stored them, one on each line. Never change this file.
const STORED: &str = include_str!("version-1.jsonl");
/// What their queries must look like and write, in every later release.
const EXPECTED: &str = include_str!("version-1.txt");

#[test]
fn commands_of_version_1_keep_their_topologies_and_state_formats() {
    let mut session = Session::default();
    for line in STORED.lines() {
        session.catalog.apply(&Command::from_bytes(line.as_bytes()).unwrap()).unwrap();
    }
    assert_eq!(session.catalog.queries().count(), 6);
    assert_eq!(fingerprint(&session), EXPECTED);
}

/// The topology of each query, and all records that it writes for the same input.
fn fingerprint(session: &Session) -> String {
    let mut out = String::new();
    for query in session.catalog.queries() {
        let topology = query.topology(&ProcessingLog::off()).unwrap();
        writeln!(out, "== {}\n{}", query.id, topology.describe().trim_end()).unwrap();
        let mut driver = super::driver(&topology, Default::default());
        let inputs =
            [("items", "pen", r#"{"price":3,"maker":"pen"}"#), ("orders", "o1", r#"{"item":"pen","n":2}"#)];
        for (topic, key, value) in inputs {
            if query.sources.iter().any(|source| source.topic == topic) {
                pipe(&mut driver, topic, key, value, 1000);
            }
        }
        for topic in driver.produced_topic_names() {
            for record in driver.read_bytes(&topic) {
                let [key, value] = [record.key, record.value].map(Option::unwrap_or_default);
                writeln!(out, "{topic}: {} => {}", key.escape_ascii(), value.escape_ascii()).unwrap();
            }
        }
    }
    out
}

#[test]
fn a_duplicate_or_a_lost_race_changes_nothing() {
    let mut session = Session::after(&[ORDERS]);
    let create = session.prepare("CREATE STREAM copy AS SELECT * FROM orders").command;
    let drop = session.prepare("DROP STREAM orders").command;
    assert_eq!(Command::from_bytes(&create.to_bytes()), Ok(create.clone()));
    assert_eq!(session.catalog.apply(&create).unwrap().started, ["CSAS_COPY_0"]);
    let before = session.catalog.clone();
    assert_eq!(session.catalog.apply(&drop), Err(ApplyError::Stale));
    assert_eq!(session.catalog.apply(&create), Err(ApplyError::Stale));
    assert_eq!(session.catalog, before);
}

#[test]
fn a_later_version_is_rejected() {
    let error = Command::from_bytes(br#"{"version":2,"other":[]}"#).unwrap_err();
    assert!(error.message().contains("has version 2"), "{error}");
    let json = String::from_utf8(Session::default().prepare(ORDERS).command.to_bytes()).unwrap();
    let later: Command = serde_json::from_str(&json.replacen(r#""version":1"#, r#""version":2"#, 1)).unwrap();
    assert!(matches!(Catalog::new().apply(&later), Err(ApplyError::Rejected(_))));
}

#[test]
fn queries_pause_resume_and_end() {
    let mut session = Session::after(&[ORDERS, "CREATE STREAM copy AS SELECT * FROM orders"]);
    assert_eq!(session.execute("PAUSE ALL").stopped, ["CSAS_COPY_0"]);
    assert!(session.execute("PAUSE csas_copy_0").stopped.is_empty());
    assert!(
        session
            .execute("CREATE OR REPLACE STREAM copy AS SELECT * FROM orders WHERE n > 0")
            .started
            .is_empty()
    );
    assert_eq!(session.execute("RESUME CSAS_COPY_0").started, ["CSAS_COPY_0"]);
    assert_eq!(session.execute("DROP STREAM copy").stopped, ["CSAS_COPY_0"]);
    assert_eq!(session.execute("CREATE STREAM copy AS SELECT * FROM orders").started, ["CSAS_COPY_1"]);
}

/// A broker never replaces the topology of a group, so a new revision must have the same topics and stores.
#[test]
fn a_replaced_query_keeps_its_topics_and_stores() {
    let queries = [
        ("STREAM", "SELECT item, price FROM orders JOIN items ON item = name", "WHERE price > 1"),
        ("TABLE", "SELECT name, price FROM items", "WHERE maker = 'x'"),
        ("TABLE", "SELECT maker, COUNT(*) FROM items GROUP BY maker", "HAVING COUNT(*) > 1"),
        (
            "TABLE",
            "SELECT item, SUM(n) FROM orders WINDOW SESSION (1 DAY) GROUP BY item",
            "HAVING SUM(n) > 1",
        ),
        (
            "TABLE",
            "SELECT a.name, b.price FROM items a JOIN items b ON a.maker = b.name",
            "WHERE b.price > 1",
        ),
    ];
    for (kind, select, clause) in queries {
        let mut session = Session::after(&[ORDERS, ITEMS, &format!("CREATE {kind} o AS {select}")]);
        let before = shape(&session);
        let applied = session.execute(&format!("CREATE OR REPLACE {kind} o AS {select} {clause}"));
        assert_eq!(applied.started, applied.stopped);
        assert_eq!(session.catalog.creator("O").unwrap().revision, 1);
        assert_eq!(shape(&session), before, "{select}");
    }
}

fn shape(session: &Session) -> String {
    let query = session.catalog.creator("O").unwrap();
    let plan = query.topology(&ProcessingLog::off()).unwrap().plan(&query.id);
    let parts = plan.subtopologies.iter().map(|part| {
        let inputs: Vec<_> = part.inputs.iter().map(|input| (&input.topic, &input.repartition)).collect();
        let stores: Vec<_> = part.stores.iter().map(|store| (&store.spec, &store.changelog)).collect();
        format!(
            "{} {inputs:?} {stores:?} {:?} {:?}\n",
            part.id, part.repartition_sinks, part.copartition_groups
        )
    });
    parts.collect()
}

#[test]
fn a_sink_topic_follows_its_source_and_its_kind() {
    let session = Session::after(&[ORDERS]);
    let topic = |sql| {
        let topic = session.prepare(sql).create_topic.unwrap();
        let configs: Vec<_> = topic.configs.iter().map(|(name, value)| format!("{name}={value}")).collect();
        format!("{} {} {:?} {}", topic.name, topic.partitions, topic.replicas, configs.join(" "))
    };
    assert_eq!(topic("CREATE STREAM o AS SELECT * FROM orders"), "O 3 Some(1) cleanup.policy=delete");
    assert_eq!(
        topic(
            "CREATE TABLE o WITH (partitions=5, replicas=2) AS SELECT id, COUNT(*) FROM orders GROUP BY id"
        ),
        "O 5 Some(2) cleanup.policy=compact"
    );
    assert_eq!(
        topic(
            "CREATE TABLE o AS SELECT id, COUNT(*) FROM orders WINDOW TUMBLING (SIZE 1 DAY, RETENTION 10 DAYS) GROUP BY id"
        ),
        "O 3 Some(1) cleanup.policy=compact,delete retention.ms=864000000"
    );
    let missing = session.rejection("CREATE STREAM s (a INT) WITH (kafka_topic='s', value_format='JSON')");
    assert!(missing.contains("does not exist") && missing.contains("PARTITIONS"), "{missing}");
}

#[test]
fn a_plan_names_the_topics_that_need_permissions() {
    let session = Session::after(&[ORDERS, ITEMS]);
    let access = |sql| {
        let crate::Access { reads, writes, creates, deletes } = session.plan(sql).unwrap().access();
        [reads, writes, creates, deletes].map(|topics| Vec::from_iter(topics).join("+")).join("|")
    };
    assert_eq!(
        access("CREATE STREAM o AS SELECT * FROM orders JOIN items ON item = name"),
        "items+orders|O|O|"
    );
    assert_eq!(access("INSERT INTO items (name) VALUES ('a')"), "|items||");
    assert_eq!(access("SELECT * FROM items EMIT CHANGES"), "items|||");
    assert_eq!(access("SELECT * FROM orders"), "orders|||");
    assert_eq!(access("DROP TABLE items DELETE TOPIC"), "|||items");
}

#[test]
fn an_error_shows_its_position_and_a_suggestion() {
    let error = Session::after(&[ORDERS]).rejection("SELECT id,\n  iten FROM orders EMIT CHANGES");
    let expected = "line 2:3: The column ITEN in SELECT cannot be resolved\n    iten FROM orders EMIT CHANGES\n    ^^^^\n\
                    Hint: Did you mean ITEM?";
    assert_eq!(error, expected);
}

#[test]
fn large_queries_are_planned_up_to_their_limits() {
    let session = Session::after(&[ORDERS]);
    let list = |count: usize, pattern: &str| {
        (0..count).map(|number| pattern.replace('#', &number.to_string())).collect::<Vec<_>>().join(", ")
    };
    assert!(session.plan(&format!("SELECT {} FROM orders EMIT CHANGES", list(5000, "n + #"))).is_ok());
    for (sql, limit) in [
        (format!("SELECT {} FROM orders", list(5001, "n + #")), "5000 columns"),
        (format!("ALTER STREAM orders {}", list(5000, "ADD c# INT")), "5000 columns"),
        (format!("SELECT {} FROM orders", list(501, "SUM(n + #)")), "500 calls"),
        (format!("SELECT COUNT(*) FROM orders GROUP BY {}", list(101, "n + #")), "100 expressions"),
    ] {
        assert!(session.rejection(&sql).contains(limit), "{limit}");
    }
}

#[test]
fn explain_shows_the_steps() {
    let sql = "EXPLAIN CREATE TABLE o AS SELECT maker, SUM(n) AS total FROM orders JOIN items ON item = name GROUP BY maker";
    let Ok(Plan::Explain(explanation)) = Session::after(&[ORDERS, ITEMS]).plan(sql) else { panic!() };
    let expected = "\
> SINK TABLE O (topic O, key KAFKA, value JSON)
  > PROJECT ITEMS.MAKER AS MAKER, SUM(ORDERS.N) AS TOTAL
    > AGGREGATE SUM(ORDERS.N) OF [ORDERS.N INTEGER] BY [ITEMS.MAKER STRING]
      > REPARTITION
        > INNER STREAM-TABLE JOIN ON ORDERS.ITEM = ITEMS.NAME, keeping [ORDERS.N INTEGER] and [ITEMS.MAKER STRING]
          > REPARTITION
            > REKEY ORDERS.ITEM
              > SOURCE STREAM ORDERS (topic orders, key KAFKA, value JSON), reading [ITEM, N]
          > SOURCE TABLE ITEMS (topic items, key KAFKA, value JSON), reading [MAKER]
";
    assert_eq!(explanation.execution_plan, expected);
    assert!(explanation.topology.contains("join-1-left-repartition"), "{}", explanation.topology);
}
