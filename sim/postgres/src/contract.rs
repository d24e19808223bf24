//! The behaviour that the connector relies on, as cases for the model and for a real server.

use klamm_connect_api::{Call, Reply};
use klamm_connect_cdc::postgres::replication::{Batch, Connection, CreatedSlot, ReplicationCall, Status};
use klamm_connect_cdc::postgres::{Lsn, catalog};
use klamm_connect_database::{Rows, Session, SqlCall, SqlError, Statement, Target, outcome};

use crate::sql::SELECT;
use crate::{Action, Row, Write};

/// The name of the slot and of the publication.
pub const NAME: &str = "contract";
/// How often a case looks for something that a real server does in the background.
const ATTEMPTS: usize = 100_000;

/// A server with the empty table `items (id integer PRIMARY KEY, value integer)`, and without a slot and a publication.
pub trait Subject {
    /// Where it is.
    fn target(&self) -> Target;
    /// Executes a call of the connector.
    fn call(&mut self, call: Call) -> Reply;
    /// Performs an action other than `Crash` and `Interrupt`.
    fn act(&mut self, action: &Action);
}

/// A case, which panics if it fails.
pub type Case = fn(&mut dyn Subject);

/// The cases with their names.
pub const CASES: [(&str, Case); 7] = [
    ("transactions arrive whole, in the order of their commits", commit_order),
    ("the snapshot of a new slot has exactly the earlier transactions", exported_snapshot),
    ("streaming starts at a transaction", start_position),
    ("a confirmed position moves the start without an error", confirmation),
    ("one connection holds the slot", exclusive_slot),
    ("keepalives follow the end of the log", keepalives),
    ("the catalog describes the table", description),
];

fn call<T: Clone + 'static>(subject: &mut dyn Subject, call: impl Into<Call>) -> Result<T, SqlError> {
    outcome(Ok(subject.call(call.into())))
}

fn session(subject: &mut dyn Subject) -> Session {
    let connect = SqlCall::connect(&subject.target());
    call(subject, connect).unwrap()
}

/// The rows of a statement, with spaces between their values.
fn sql(subject: &mut dyn Subject, session: &Session, sql: &str, params: &[&str]) -> Vec<String> {
    let statement = Statement::with(sql, params.iter().map(|param| (*param).into()).collect());
    lines(&call::<Vec<Rows>>(subject, SqlCall::Execute(session.clone(), vec![statement])).unwrap()[0])
}

fn lines(rows: &Rows) -> Vec<String> {
    let cells = |row| {
        (0..rows.columns.len()).map(move |at| klamm_connect_database::Row::text(&row, at).unwrap_or("NULL"))
    };
    rows.iter().map(|row| cells(row).collect::<Vec<_>>().join(" ")).collect()
}

fn connect(subject: &mut dyn Subject) -> Connection {
    let connect = ReplicationCall::Connect(Box::new(subject.target()));
    call(subject, connect).unwrap()
}

fn create_slot(subject: &mut dyn Subject, connection: &Connection) -> Result<CreatedSlot, SqlError> {
    call(
        subject,
        ReplicationCall::CreateSlot {
            connection: connection.clone(),
            slot: NAME.into(),
            has_failover: false,
        },
    )
}

fn set_up(subject: &mut dyn Subject) -> (Session, Connection, CreatedSlot) {
    let (session, connection) = (session(subject), connect(subject));
    sql(subject, &session, &format!("CREATE PUBLICATION {NAME} FOR ALL TABLES"), &[]);
    let created = create_slot(subject, &connection).unwrap();
    (session, connection, created)
}

fn start(subject: &mut dyn Subject, from: Lsn) -> Result<Connection, SqlError> {
    let (connection, slot, publication) = (connect(subject), NAME.into(), NAME.into());
    call::<()>(
        subject,
        ReplicationCall::Start {
            connection: connection.clone(),
            slot,
            publication,
            from,
            has_messages: true,
        },
    )?;
    Ok(connection)
}

fn close(subject: &mut dyn Subject, connection: Connection, confirmed: Lsn) {
    call::<()>(subject, ReplicationCall::Close(connection, Status { received: confirmed, confirmed }))
        .unwrap();
}

fn insert(subject: &mut dyn Subject, row: Row) {
    subject.act(&Action::Write(0, Write::Insert(vec![row])));
    subject.act(&Action::Commit(0));
}

fn position(message: &[u8]) -> Lsn {
    Lsn(u64::from_be_bytes(*message[1..].first_chunk().unwrap()))
}

/// The messages up to a number of commits, with their positions. Each is its tag, and the letters and digits of its tuples.
fn read(subject: &mut dyn Subject, connection: &Connection, commits: usize) -> (String, Vec<Lsn>) {
    let (mut texts, mut positions) = (Vec::<String>::new(), Vec::new());
    for _ in 0..ATTEMPTS {
        let batch: Batch = call(subject, ReplicationCall::Read(connection.clone())).unwrap();
        for message in batch.0.iter().filter(|message| message[0] == b'w') {
            let tuples = if b"IUD".contains(&message[25]) { &message[30..] } else { &[] };
            texts.push(
                [&message[25]]
                    .into_iter()
                    .chain(tuples)
                    .filter(|it| it.is_ascii_alphanumeric())
                    .map(|it| char::from(*it))
                    .collect(),
            );
            positions.push(position(message));
            if texts.iter().filter(|text| *text == "C").count() == commits {
                return (texts.join(" "), positions);
            }
        }
    }
    panic!("only {texts:?} have arrived");
}

fn commit_order(subject: &mut dyn Subject) {
    set_up(subject);
    let actions = [
        Action::Write(1, Write::Insert(vec![(1, 1), (2, 2)])),
        Action::Write(2, Write::Insert(vec![(3, 3)])),
        Action::Write(3, Write::Insert(vec![(4, 4)])),
        Action::Write(1, Write::Update(1, (1, 5))),
        Action::RollBack(3),
        Action::Commit(2),
        Action::Write(1, Write::Update(3, (6, 6))),
        Action::Write(1, Write::Delete(2)),
        Action::Commit(1),
    ];
    actions.iter().for_each(|action| subject.act(action));
    let connection = start(subject, Lsn(0)).unwrap();
    let (messages, at) = read(subject, &connection, 2);
    assert_eq!(messages, "B R INt3t3 C B INt1t1 INt2t2 UNt1t5 UKt3nNt6t6 DKt2n C");
    assert!(
        at[5] == at[6] && at[6] < at[2],
        "rows of one statement share a position, which is before the earlier commit"
    );
    assert!(at[4..].is_sorted() && at[3] <= at[8]);
}

fn exported_snapshot(subject: &mut dyn Subject) {
    insert(subject, (1, 1));
    let (session, _exporter, created) = set_up(subject);
    insert(subject, (2, 2));
    sql(subject, &session, "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY", &[]);
    sql(subject, &session, &format!("SET TRANSACTION SNAPSHOT '{}'", created.snapshot), &[]);
    let mut rows: Rows = call(
        subject,
        SqlCall::Query { session: session.clone(), statement: Statement::new(SELECT), chunk_bytes: 1 },
    )
    .unwrap();
    let mut found = lines(&rows);
    while rows.has_more {
        rows = call(subject, SqlCall::Fetch(session.clone())).unwrap();
        found.extend(lines(&rows));
    }
    assert_eq!(found, ["1 1"]);
    sql(subject, &session, "COMMIT", &[]);
    let connection = start(subject, created.consistent_point).unwrap();
    assert_eq!(read(subject, &connection, 1).0, "B R INt2t2 C");
}

fn start_position(subject: &mut dyn Subject) {
    set_up(subject);
    subject.act(&Action::Write(0, Write::Insert(vec![(1, 1)])));
    insert(subject, (2, 2));
    insert(subject, (3, 3));
    let connection = start(subject, Lsn(0)).unwrap();
    let (first, at) = read(subject, &connection, 1);
    close(subject, connection, Lsn(0));
    for (from, expected) in [(at[3], &*first), (at[4], "B R INt3t3 C")] {
        let connection = start(subject, from).unwrap();
        assert_eq!(read(subject, &connection, 1).0, expected);
        close(subject, connection, Lsn(0));
    }
}

fn confirmation(subject: &mut dyn Subject) {
    let (session, _, created) = set_up(subject);
    insert(subject, (1, 1));
    insert(subject, (2, 2));
    let connection = start(subject, Lsn(0)).unwrap();
    let end = read(subject, &connection, 1).1[3];
    close(subject, connection, end);
    let connection = start(subject, created.consistent_point).unwrap();
    assert_eq!(read(subject, &connection, 1).0, "B R INt2t2 C");
    close(subject, connection, Lsn(0));
    assert_eq!(sql(subject, &session, catalog::SLOT, &[NAME]), [format!("t NULL {end} f")]);
}

fn exclusive_slot(subject: &mut dyn Subject) {
    assert_eq!(start(subject, Lsn(0)).unwrap_err().state, "42704");
    let (session, creator, _) = set_up(subject);
    assert_eq!(create_slot(subject, &creator).unwrap_err().state, "42710");
    let holder = start(subject, Lsn(0)).unwrap();
    assert_eq!(start(subject, Lsn(0)).unwrap_err().state, "55006");
    drop(holder);
    assert!((0..ATTEMPTS).any(|_| sql(subject, &session, catalog::SLOT, &[NAME])[0].starts_with("t NULL")));
    let holder = start(subject, Lsn(0)).unwrap();
    subject.act(&Action::DropSlot);
    let error =
        (0..ATTEMPTS).find_map(|_| call::<Batch>(subject, ReplicationCall::Read(holder.clone())).err());
    assert!(error.unwrap().is_retriable() && sql(subject, &session, catalog::SLOT, &[NAME]).is_empty());
}

fn keepalives(subject: &mut dyn Subject) {
    let (session, _, created) = set_up(subject);
    subject.act(&Action::Noise);
    let end = sql(subject, &session, catalog::SERVER, &[])[0].split(' ').nth(2).and_then(Lsn::parse).unwrap();
    assert!(end > created.consistent_point);
    let connection = start(subject, Lsn(0)).unwrap();
    let has_reached = |_| {
        let batch: Batch = call(subject, ReplicationCall::Read(connection.clone())).unwrap();
        batch.0.iter().any(|message| message[0] == b'k' && position(message) >= end)
    };
    assert!((0..ATTEMPTS).any(has_reached));
}

fn description(subject: &mut dyn Subject) {
    let (session, ..) = set_up(subject);
    let tables = sql(subject, &session, catalog::TABLES, &[NAME]);
    let (oid, table) = tables[0].split_once(' ').unwrap();
    assert_eq!((tables.len(), table), (1, "public items f t t t f t NULL f"));
    let columns = sql(subject, &session, catalog::COLUMNS, &[&format!("{{{oid}}}")]);
    assert_eq!(columns, [format!("{oid} id 23 -1 t NULL 1"), format!("{oid} value 23 -1 f NULL NULL")]);
    assert_eq!(sql(subject, &session, catalog::TYPES, &["{}", "{23}"]), ["23 int4 b 0 -1 NULL"]);
    assert_eq!(sql(subject, &session, catalog::PUBLICATION, &[NAME]), ["t"]);
}

#[cfg(test)]
mod tests {
    use klamm_connect_api::Access;
    use klamm_connect_database::Dialect;

    use super::*;
    use crate::Server;

    impl Subject for Server {
        fn target(&self) -> Target {
            Target::new(Dialect::Postgres, "model", &Access::default())
        }

        fn call(&mut self, call: Call) -> Reply {
            self.execute(&call).unwrap()
        }

        fn act(&mut self, action: &Action) {
            Self::act(self, action);
        }
    }

    #[test]
    fn the_model_keeps_the_contract() {
        CASES.iter().for_each(|(_, case)| case(&mut Server::new("model")));
    }
}
