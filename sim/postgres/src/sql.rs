//! SQL sessions, which know exactly the statements of the connector.

use std::collections::BTreeSet;

use klamm_connect_api::Reply;
use klamm_connect_cdc::postgres::catalog;
use klamm_connect_database::{Rows, Session, SqlCall, SqlError, Statement};

use crate::pgoutput::{INT4_OID, attributes, table_oid};
use crate::schema::{Table, Type};
use crate::server::{Backend, Server, id_of};

pub(crate) const SELECT: &str = r#"SELECT "id", "value" FROM ONLY "public"."items""#;

impl Server {
    /// A query of an incremental snapshot, in the dialect of PostgreSQL or MySQL.
    #[doc(hidden)]
    pub fn chunk(&self, sql: &str) -> Result<Rows, SqlError> {
        let words: Vec<&str> = sql
            .split([' ', ',', '.', '(', ')', '"', '`', '\''])
            .filter(|word| !["", "E"].contains(word))
            .collect();
        let after = |word: &str| words.iter().position(|other| *other == word).map(|at| &words[at + 1..]);
        let number = |word| after(word).map(|rest| rest[0].parse::<i32>().expect("a number follows"));
        let index = self
            .schema
            .current()
            .iter()
            .position(|table| Some(table.name) == after("public").map(|rest| rest[0]))
            .expect("it names a table");
        let table = &self.schema.current()[index];

        // MySQL's floats are selected as `name + 0e0 AS name`.
        let selected = after("klamm_key_0").into_iter().flatten().copied().take_while(|word| *word != "FROM");
        let names: Vec<&str> =
            ["id"].into_iter().chain(selected.filter(|word| !["+", "0e0", "AS"].contains(word))).collect();
        let positions: Option<Vec<usize>> =
            names.iter().map(|name| table.column_names().iter().position(|other| other == name)).collect();
        let positions = positions.ok_or_else(|| SqlError::postgres("42703", "a column does not exist"))?;

        let is_wanted = |id: i32| {
            self.schema.index(id) == index
                && Some(id) > number(">")
                && number("<=").is_none_or(|end| id <= end)
        };
        let mut rows: Vec<_> = self
            .log
            .rows
            .clone()
            .into_iter()
            .filter(|(id, _)| is_wanted(*id))
            .map(|row| table.texts(row))
            .collect();
        if words.contains(&"DESC") {
            rows.reverse();
        }
        rows.truncate(number("LIMIT").unwrap_or_default() as usize);
        Ok(Rows::of(&names, rows.iter().map(|row| positions.iter().map(|at| row[*at].clone()).collect())))
    }

    /// Returns `None` for a session of another server.
    pub(crate) fn execute_sql(&mut self, call: &SqlCall) -> Option<Result<Reply, SqlError>> {
        Some(match call {
            SqlCall::Connect(_) => Ok(Reply::new(Session { handle: self.connect(), version: "15.0".into() })),
            SqlCall::Execute(session, statements) => {
                let id = id_of(&session.handle)?;
                statements
                    .iter()
                    .map(|it| self.statement(id, it))
                    .collect::<Result<Vec<Rows>, _>>()
                    .map(Reply::new)
            }
            SqlCall::Query { session, statement, .. } => {
                self.query(id_of(&session.handle)?, statement).map(Reply::new)
            }
            SqlCall::Fetch(session) => self.fetch(id_of(&session.handle)?).map(Reply::new),
            _ => return None,
        })
    }

    fn statement(&mut self, id: u64, statement: &Statement) -> Result<Rows, SqlError> {
        let is_in_transaction = self.backend(id)?.snapshot.is_some();
        let sql = &*statement.sql;
        if let Some(rows) = self.catalog(sql) {
            return Ok(rows);
        }
        match sql.split(' ').next().unwrap_or_default() {
            "BEGIN" => self.backend(id)?.snapshot = Some(self.log.rows.clone().into_iter().collect()),
            "COMMIT" | "ROLLBACK" => self.backend(id)?.snapshot = None,
            "SET" if sql.starts_with("SET TRANSACTION SNAPSHOT") => {
                let exporter = sql.split('\'').nth(1).and_then(|name| self.backends.get(&name.parse().ok()?));
                let rows = exporter.and_then(|backend| backend.snapshot.clone());
                self.backend(id)?.snapshot =
                    Some(rows.ok_or_else(|| SqlError::postgres("22023", "invalid snapshot identifier"))?);
            }
            "SET" | "LOCK" => {}
            "SELECT" if sql.contains("klamm_key_0") => return self.chunk(sql),
            "CREATE" if self.has_publication => {
                return Err(SqlError::postgres("42710", "the publication already exists"));
            }
            // Only validation creates it in a transaction, which it rolls back.
            "CREATE" => self.has_publication = !is_in_transaction,
            _ => panic!("the model does not know the statement {sql}"),
        }
        Ok(Rows::default())
    }

    fn catalog(&self, sql: &str) -> Option<Rows> {
        let published = if self.has_publication { "t" } else { "f" };
        let tables = self.schema.current().iter().enumerate().map(|(index, table)| (table_oid(index), table));
        let lines = match sql {
            catalog::SERVER => vec![format!("logical 150000 {} 1 2 9", self.log.end)],
            catalog::RUNNING => {
                self.log.open.values().map(|transaction| transaction.xid.to_string()).collect()
            }
            catalog::FLUSHED => vec![self.log.end.to_string()],
            catalog::SLOT => {
                let process = self.holder().map_or("NULL".into(), |id| id.to_string());
                self.slot.iter().map(|slot| format!("t {process} {} f", slot.confirmed)).collect()
            }
            catalog::PUBLICATION => self.has_publication.then(|| "t".to_owned()).into_iter().collect(),
            catalog::TABLES => tables
                .map(|(oid, table)| format!("{oid} public {} f t t t f {published} NULL f", table.name))
                .collect(),
            catalog::COLUMNS => tables.flat_map(|(oid, table)| columns(oid, table)).collect(),
            catalog::TYPES => {
                let ever =
                    self.schema.0.iter().flat_map(|(_, tables)| tables).flat_map(|table| &table.columns);
                let lines: BTreeSet<String> = ever.map(|column| type_line(column.kind)).collect();
                lines.into_iter().chain([format!("{INT4_OID} int4 b 0 -1 NULL")]).collect()
            }
            _ => return None,
        };
        let rows: Vec<Vec<Option<&str>>> = lines
            .iter()
            .map(|line| line.split(' ').map(|cell| Some(cell).filter(|it| *it != "NULL")).collect())
            .collect();
        Some(Rows::of(&vec![""; rows.first().map_or(1, Vec::len)], rows))
    }

    fn query(&mut self, id: u64, statement: &Statement) -> Result<Rows, SqlError> {
        let select = |table: &Table| {
            format!(
                r#"SELECT "{}" FROM ONLY "public"."{}""#,
                table.column_names().join(r#"", ""#),
                table.name
            )
        };
        let table = self.schema.current().iter().position(|table| *statement.sql == select(table));

        let rows = self.backend(id)?.snapshot.clone().expect("a snapshot runs in a transaction");
        let table = table.unwrap_or_else(|| panic!("the model does not know the query {}", statement.sql));
        let result = rows.into_iter().filter(|(id, _)| self.schema.index(*id) == table).collect();
        let backend = self.backend(id)?;
        (backend.table, backend.result) = (table, result);
        self.fetch(id)
    }

    fn fetch(&mut self, id: u64) -> Result<Rows, SqlError> {
        let count = self.some(3);
        let Backend { table, result, .. } = self.backend(id)?;
        let (table, has_more) = (*table, result.len() >= count);
        let chunk: Vec<_> = result.drain(..count.min(result.len())).collect();

        let table = &self.schema.current()[table];
        let mut rows = Rows::of(&table.column_names(), chunk.into_iter().map(|row| table.texts(row)));
        rows.has_more = has_more;
        Ok(rows)
    }
}

fn columns(oid: u32, table: &Table) -> impl Iterator<Item = String> {
    attributes(table).map(move |(name, kind, modifier)| {
        format!("{oid} {name} {kind} {modifier} {}", if name == "id" { "t NULL 1" } else { "f NULL NULL" })
    })
}

fn type_line(kind: &Type) -> String {
    let (_modifier, rest) = kind.details.split_once(' ').expect("a type of PostgreSQL");
    format!("{} {} {rest}", kind.code, kind.name)
}
