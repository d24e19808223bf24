//! A consistent snapshot: a binlog position, the definitions of all tables there, and the rows of the captured ones.

mod baseline;
mod reading;

use klamm_connect_api::Error;
use klamm_connect_database::{Rows, Session, SqlCall, SqlError, SqlErrorKind, Statement};

use super::catalog::Catalog;
use super::ddl::Context;
use crate::debezium::TableId;
pub(super) use baseline::{Baseline, Positioning};
pub(super) use reading::Reading;

/// What a part of the snapshot does after a reply.
pub(super) enum Step<T> {
    Call(SqlCall),
    Done(T),
}

fn execute<T>(session: &Session, statements: impl IntoIterator<Item = impl AsRef<str>>) -> Step<T> {
    Step::Call(SqlCall::Execute(
        session.clone(),
        statements.into_iter().map(|sql| Statement::new(sql.as_ref())).collect(),
    ))
}

/// Applies a statement that the server has printed.
fn apply(catalog: &mut Catalog, sql: &str, context: &Context) {
    if let Ok(statement) = catalog.parse(sql, context) {
        catalog.apply(statement, context);
    }
}

/// The result of `SHOW CREATE TABLE`. A binary default value may contain bytes that are no text.
fn printed(rows: &Rows) -> String {
    String::from_utf8_lossy(rows.row(0).and_then(|row| row.get(1)).unwrap_or_default()).into_owned()
}

/// Whether `SHOW CREATE TABLE` gives the definition in the catalog.
fn is_unchanged(catalog: &Catalog, id: &TableId, rows: &Rows) -> bool {
    let mut present = catalog.emptied();
    apply(&mut present, &printed(rows), &Context { database: id.namespace.clone(), ..Context::default() });
    present.table(id) == catalog.table(id)
}

/// The snapshot starts again after this error.
fn overtaken() -> Error {
    Error::retriable("A captured table was created, changed or dropped during the snapshot")
}

/// A missing table or column is the result of concurrent DDL.
fn failure(error: SqlError) -> Error {
    if error.kind == SqlErrorKind::Definition { overtaken() } else { error.into() }
}
