//! A model of MySQL's sessions and replication connections. The rows and transactions are those of a [`Server`].

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Weak};

use klamm_connect_api::{Call, Payload, Reply};
use klamm_connect_cdc::mysql::calls::{self, BinlogCall, BinlogEvent, BinlogEvents};
use klamm_connect_database::{Rows, Session, SqlCall, SqlError, SqlErrorKind};
use klamm_sim_postgres::schema::Table;
use klamm_sim_postgres::{Row, Server};

use super::binlog::{Binlog, DATABASE};

/// The server notices when the last clone of a connection's number is dropped.
#[derive(Debug)]
struct Handle(Arc<usize>);

#[derive(Debug, Default)]
struct Connection {
    client: Weak<usize>,
    has_global_lock: bool,
    /// The table whose metadata lock it holds.
    table: Option<usize>,
    snapshot: Vec<Row>,
    result: VecDeque<Row>,
    /// Of a replica: the event that names its file, and its place in the binlog.
    first_event: Option<BinlogEvent>,
    cursor: usize,
}

#[derive(Debug)]
pub(super) struct MySql {
    pub(super) binlog: Binlog,
    connections: BTreeMap<usize, Connection>,
    /// Numbers the connections, and varies the sizes of replies.
    calls: usize,
}

impl MySql {
    pub(super) fn new(has_gtids: bool) -> Self {
        Self { binlog: Binlog::new(has_gtids), connections: BTreeMap::new(), calls: 0 }
    }

    /// Whether a write has to wait, or a change of this table's definition.
    pub(super) fn blocks(&self, altered: Option<usize>) -> bool {
        let mut open = self.connections.values().filter(|connection| connection.client.strong_count() > 0);
        open.any(|connection| {
            connection.has_global_lock || (altered.is_some() && connection.table == altered)
        })
    }

    pub(super) fn close_connections(&mut self) {
        self.connections.clear();
    }

    pub(super) fn execute(&mut self, tables: &Server, call: &Call) -> Result<Reply, SqlError> {
        self.connections.retain(|_, connection| connection.client.strong_count() > 0);
        self.calls += 1;

        Ok(match (call.get::<SqlCall>(), call.get::<BinlogCall>()) {
            (Some(SqlCall::Connect(_)), _) => {
                Reply::new(Session { handle: self.connect(Connection::default()), version: "8.4.0".into() })
            }
            (Some(SqlCall::Execute(session, statements)), _) => {
                let results = statements
                    .iter()
                    .map(|statement| self.statement(tables, &session.handle, &statement.sql));
                Reply::new(results.collect::<Result<Vec<Rows>, _>>()?)
            }
            (Some(SqlCall::Query { session, statement, .. }), _) => {
                let (connection, table) =
                    (find(&mut self.connections, &session.handle)?, named(tables, &statement.sql));
                assert_eq!(connection.table, Some(table), "a table is locked before it is read");
                connection.result = connection
                    .snapshot
                    .iter()
                    .copied()
                    .filter(|(id, _)| tables.schema().index(*id) == table)
                    .collect();
                Reply::new(self.fetch(tables, &session.handle)?)
            }
            (Some(SqlCall::Fetch(session)), _) => Reply::new(self.fetch(tables, &session.handle)?),
            (_, Some(BinlogCall::Open(_, _, start))) => {
                let (first_event, cursor) = self.binlog.open(start);
                Reply::new(calls::Binlog(self.connect(Connection {
                    first_event: Some(first_event),
                    cursor,
                    ..Connection::default()
                })))
            }
            (_, Some(BinlogCall::Read(binlog))) => {
                let Connection { first_event, cursor, .. } = find(&mut self.connections, &binlog.0)?;
                let events = (0..=self.calls % 7)
                    .map(|_| first_event.take().unwrap_or_else(|| self.binlog.read(cursor)));
                Reply::new(events.collect::<BinlogEvents>())
            }
            _ => panic!("the model does not know the call {call:?}"),
        })
    }

    fn connect(&mut self, connection: Connection) -> Payload {
        let number = Arc::new(self.calls);
        self.connections.insert(self.calls, Connection { client: Arc::downgrade(&number), ..connection });
        Payload::new(Handle(number))
    }

    fn statement(&mut self, tables: &Server, handle: &Payload, sql: &str) -> Result<Rows, SqlError> {
        let connection = find(&mut self.connections, handle)?;
        match sql {
            "FLUSH TABLES WITH READ LOCK" => connection.has_global_lock = true,
            "UNLOCK TABLES" => connection.has_global_lock = false,
            "START TRANSACTION WITH CONSISTENT SNAPSHOT" => {
                connection.snapshot = tables.log().rows.clone().into_iter().collect();
                self.binlog.positions.insert(self.binlog.end(), tables.log().end);
            }
            "ROLLBACK TO SAVEPOINT snapshot" => connection.table = None,
            "SAVEPOINT snapshot" | "SHOW REPLICAS" => {}
            _ if sql.starts_with("SET SESSION") => {}
            _ if sql.starts_with("SELECT 1 FROM") => connection.table = Some(named(tables, sql)),
            _ if sql.contains("klamm_key_0") => return tables.chunk(sql),
            _ => return Ok(self.show(tables, sql)),
        }
        Ok(Rows::default())
    }

    fn show(&self, tables: &Server, sql: &str) -> Rows {
        let ((file, position), gtids, current) =
            (self.binlog.end(), self.binlog.executed_gtids(), tables.schema().current());
        match sql {
            "SHOW GRANTS" => rows([["GRANT ALL PRIVILEGES ON *.* TO user"]]),
            "SHOW BINARY LOGS" => rows(self.binlog.files().map(|(file, size)| [file, size.to_string()])),
            "SHOW BINARY LOG STATUS" => rows([[&*file, &position.to_string(), "", "", &gtids]]),
            _ if sql.starts_with("SHOW GLOBAL VARIABLES") => {
                rows([["log_bin", "ON"], ["gtid_mode", if self.binlog.has_gtids { "ON" } else { "OFF" }]])
            }
            _ if sql.starts_with("SELECT @@GLOBAL.gtid_executed") => rows([[&*gtids, "", "user@%"]]),
            _ if sql.contains("information_schema.schemata") => rows([[DATABASE, "utf8mb4", "utf8mb4_bin"]]),
            _ if sql.contains("information_schema.tables") => {
                rows(current.iter().map(|table| [DATABASE, table.name]))
            }
            _ if sql.starts_with("SHOW CREATE TABLE") => {
                let table = &current[named(tables, sql)];
                rows([[table.name, &definition(table)]])
            }
            _ => panic!("the model does not know the statement {sql}"),
        }
    }

    fn fetch(&mut self, tables: &Server, handle: &Payload) -> Result<Rows, SqlError> {
        let (Connection { table, result, .. }, count) =
            (find(&mut self.connections, handle)?, 1 + self.calls % 3);
        let (table, has_more) =
            (&tables.schema().current()[table.expect("a query is running")], result.len() >= count);

        let mut rows = Rows::of(
            &table.column_names(),
            result.drain(..count.min(result.len())).map(|row| table.texts(row)),
        );
        rows.has_more = has_more;
        Ok(rows)
    }
}

fn find<'a>(
    connections: &'a mut BTreeMap<usize, Connection>,
    handle: &Payload,
) -> Result<&'a mut Connection, SqlError> {
    let Handle(number) = handle.get().expect("only this model makes connections");
    connections
        .get_mut(&**number)
        .ok_or_else(|| SqlError::new(SqlErrorKind::Connection, "the server has closed the connection"))
}

fn named(tables: &Server, sql: &str) -> usize {
    let is_named = |table: &Table| sql.contains(&format!("`{DATABASE}`.`{}`", table.name));
    tables.schema().current().iter().position(is_named).unwrap_or_else(|| panic!("{sql} names no table"))
}

fn definition(table: &Table) -> String {
    let columns: Vec<String> =
        table.columns.iter().map(|column| format!("`{}` {} NULL, ", column.name, column.kind.name)).collect();
    format!(
        "CREATE TABLE `{}` (`id` INT NOT NULL, `value` INT, {}PRIMARY KEY (`id`))",
        table.name,
        columns.concat()
    )
}

fn rows<T: AsRef<str>, const N: usize>(rows: impl IntoIterator<Item = [T; N]>) -> Rows {
    Rows::of(&[""; N], rows.into_iter().map(|row| row.map(Some).into()))
}
