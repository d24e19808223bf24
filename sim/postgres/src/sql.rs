//! SQL sessions, which know exactly the statements of the connector.

use klamm_connect_api::Reply;
use klamm_connect_cdc::postgres::catalog;
use klamm_connect_database::{Rows, Session, SqlCall, SqlError, Statement};

use crate::pgoutput::{INT4_OID, TABLE_OID};
use crate::server::{Server, id_of};

pub(crate) const SELECT: &str = r#"SELECT "id", "value" FROM ONLY "public"."items""#;

impl Server {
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
        let lines = match sql {
            catalog::SERVER => vec![format!("logical 150000 {} 1 2 9", self.log.end)],
            catalog::SLOT => {
                let process = self.holder().map_or("NULL".into(), |id| id.to_string());
                self.slot.iter().map(|slot| format!("t {process} {} f", slot.confirmed)).collect()
            }
            catalog::PUBLICATION => self.has_publication.then(|| "t".to_owned()).into_iter().collect(),
            catalog::TABLES => vec![format!("{TABLE_OID} public items f t t t f {published}")],
            catalog::COLUMNS => {
                vec![
                    format!("{TABLE_OID} id {INT4_OID} -1 t NULL 1"),
                    format!("{TABLE_OID} value {INT4_OID} -1 f NULL NULL"),
                ]
            }
            catalog::TYPES => vec![format!("{INT4_OID} int4 b 0 -1 NULL")],
            _ => return None,
        };
        let rows: Vec<Vec<Option<&str>>> = lines
            .iter()
            .map(|line| line.split(' ').map(|cell| Some(cell).filter(|it| *it != "NULL")).collect())
            .collect();
        Some(Rows::of(&vec![""; rows.first().map_or(1, Vec::len)], rows))
    }

    fn query(&mut self, id: u64, statement: &Statement) -> Result<Rows, SqlError> {
        assert_eq!(&*statement.sql, SELECT);
        let backend = self.backend(id)?;
        backend.result = backend.snapshot.clone().expect("a snapshot runs in a transaction").into();
        self.fetch(id)
    }

    fn fetch(&mut self, id: u64) -> Result<Rows, SqlError> {
        let count = self.some(3);
        let result = &mut self.backend(id)?.result;
        let has_more = result.len() >= count;
        let chunk = result.drain(..count.min(result.len()));
        let mut rows = Rows::of(
            &["id", "value"],
            chunk.map(|(id, value)| vec![Some(id.to_string()), Some(value.to_string())]),
        );
        rows.has_more = has_more;
        Ok(rows)
    }
}
