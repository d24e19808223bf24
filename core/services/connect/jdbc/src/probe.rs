//! Validation against the server: the connection, and the privileges that a configuration needs.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use klamm_connect_api::remote::{Probe, ProbeStep};
use klamm_connect_api::{ConfigError, Reply};
use klamm_connect_database::{
    Dialect, Rows, Session, SqlCall, SqlError, SqlErrorKind, Statement, TableName, Target, outcome,
};
use klamm_service::CallError;

use crate::connection::URL;

/// MySQL's error for a missing privilege on a whole table.
const TABLE_ACCESS_DENIED: u16 = 1142;

/// A statement without effect. It is denied, or returns a row, if a privilege is missing.
#[derive(Clone, Debug)]
pub(crate) struct Check {
    statement: Statement,
    privilege: &'static str,
    /// What the privilege is on, unless the statement returns that.
    object: String,
    /// The quoted schema of the table.
    schema: Option<String>,
}

impl Check {
    /// Checks `SELECT`, `INSERT`, `UPDATE`, `DELETE` or `TRUNCATE`.
    pub(crate) fn table(dialect: Dialect, name: &TableName, privilege: &'static str) -> Self {
        let table = name.quoted(dialect);
        let statement = match (dialect, privilege) {
            (Dialect::Postgres, _) => {
                let is_of_columns = matches!(privilege, "SELECT" | "INSERT" | "UPDATE");
                let function = if is_of_columns { "has_any_column_privilege" } else { "has_table_privilege" };
                let sql = format!("SELECT '' WHERE NOT {function}(to_regclass($1), $2)");
                Statement::with(sql, vec![table.as_str().into(), privilege.into()])
            }
            // The server checks the privilege on the table before it looks for the table or the column.
            (Dialect::MySql, "SELECT") => prepared(&format!("SELECT 1 FROM {table}")),
            (Dialect::MySql, "INSERT") => prepared(&format!("INSERT INTO {table} () VALUES ()")),
            (Dialect::MySql, "UPDATE") => prepared(&format!("UPDATE {table} SET klamm_probe = NULL")),
            (Dialect::MySql, _) => prepared(&format!("DELETE FROM {table}")),
        };
        Self { statement, privilege, object: table, schema: quoted_schema(dialect, name) }
    }

    /// Checks that the table exists or may be created.
    pub(crate) fn creation(dialect: Dialect, name: &TableName) -> Self {
        let table = name.quoted(dialect);
        let params = vec![table.as_str().into(), name.schema.as_deref().unwrap_or_default().into()];
        match dialect {
            Dialect::Postgres => {
                let sql = "SELECT 'SCHEMA ' || quote_ident(nspname) FROM pg_namespace \
                     WHERE to_regclass($1) IS NULL AND nspname = COALESCE(NULLIF($2, ''), current_schema()) \
                     AND NOT has_schema_privilege(oid, 'CREATE')";
                Self {
                    statement: Statement::with(sql, params),
                    privilege: "CREATE",
                    object: String::new(),
                    schema: quoted_schema(dialect, name),
                }
            }
            Dialect::MySql => {
                let create = literal(&format!("CREATE TABLE {table} (klamm_probe int)"));
                let schema = name.schema.as_deref().map_or("DATABASE()".into(), literal);
                let sql = format!(
                    "SET @klamm_probe = IF(EXISTS(SELECT 1 FROM information_schema.TABLES WHERE TABLE_SCHEMA = {schema} \
                     AND TABLE_NAME = {}), 'DO 1', {create}); PREPARE klamm_probe FROM @klamm_probe",
                    literal(&name.table)
                );
                Self {
                    statement: Statement::new(sql),
                    privilege: "CREATE",
                    object: table,
                    schema: quoted_schema(dialect, name),
                }
            }
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Privileges {
    target: Target,
    user_key: &'static str,
    checks: VecDeque<Check>,
    session: Option<Session>,
    /// The account as `GRANT` names it.
    grantee: Option<String>,
    /// The missing privileges by object.
    missing: BTreeMap<String, BTreeSet<&'static str>>,
}

impl Privileges {
    pub(crate) fn probe(target: Target, user_key: &'static str, checks: Vec<Check>) -> Box<dyn Probe> {
        Box::new(Self {
            target,
            user_key,
            checks: checks.into(),
            session: None,
            grantee: None,
            missing: BTreeMap::new(),
        })
    }

    /// Returns the next call.
    fn on_reply(&mut self, reply: Result<Reply, CallError>) -> Result<Option<SqlCall>, SqlError> {
        let Some(session) = self.session.clone() else {
            let session = self.session.insert(outcome(reply)?).clone();
            return Ok(Some(SqlCall::Execute(session, vec![Statement::new("SELECT CURRENT_USER")])));
        };
        let first =
            outcome::<Vec<Rows>>(reply).map(|results| Some(results.first()?.row(0)?.text(0)?.to_owned()));
        if self.grantee.is_none() {
            self.grantee = Some(grantee(self.target.dialect, &first?.unwrap_or_default()));
        } else if let Some(check) = self.checks.pop_front() {
            let missing = match first {
                Ok(object) => object.map(|object| (object + &check.object, check.privilege)),
                Err(error) if error.code == TABLE_ACCESS_DENIED => Some((check.object, check.privilege)),
                Err(error) if error.kind == SqlErrorKind::Connection => return Err(error),
                // PostgreSQL does not look for a table in a schema that the user may not use.
                Err(error) if error.state == "42501" => {
                    check.schema.map(|schema| (format!("SCHEMA {schema}"), "USAGE"))
                }
                Err(_) => None,
            };
            if let Some((object, privilege)) = missing {
                self.missing.entry(object).or_default().insert(privilege);
            }
        }
        Ok(self.checks.front().map(|check| SqlCall::Execute(session, vec![check.statement.clone()])))
    }

    fn problems(&self) -> Vec<ConfigError> {
        let (user, grantee) = (&self.target.user, self.grantee.as_deref().unwrap_or_default());
        let problem = |(object, privileges): (&String, &BTreeSet<&str>)| {
            let privileges = privileges.iter().copied().collect::<Vec<_>>().join(", ");
            let message = format!(
                "The user {user} lacks privileges. Run: GRANT {privileges} ON {object} TO {grantee};"
            );
            ConfigError::new(self.user_key, message)
        };
        self.missing.iter().map(problem).collect()
    }
}

impl Probe for Privileges {
    fn step(&mut self, reply: Option<Result<Reply, CallError>>) -> ProbeStep {
        let next = reply.map_or(Ok(Some(SqlCall::connect(&self.target))), |reply| self.on_reply(reply));
        let problems = match next {
            Ok(Some(call)) => return ProbeStep::Call(call.into()),
            Ok(None) => self.problems(),
            Err(error) => {
                let key =
                    if error.kind == SqlErrorKind::Authentication { "connection.password" } else { URL };
                vec![ConfigError::new(key, error.to_string())]
            }
        };
        self.session = None;
        ProbeStep::Done(problems)
    }
}

/// The advice for a statement that was denied while a task ran.
pub(crate) fn grant_advice(target: &Target, privileges: &str, table: &TableName) -> String {
    let (table, user) = (table.quoted(target.dialect), target.dialect.quote(&target.user));
    format!("The user needs: GRANT {privileges} ON {table} TO {user};")
}

/// The advice for a `CREATE TABLE` or `ALTER TABLE` that was denied.
pub(crate) fn definition_advice(target: &Target, table: &TableName) -> String {
    if target.dialect == Dialect::MySql {
        return grant_advice(target, "CREATE, ALTER", table);
    }
    let (schema, user) = (quoted_schema(target.dialect, table), target.dialect.quote(&target.user));
    let (schema, table) = (schema.as_deref().unwrap_or("public"), table.quoted(target.dialect));
    format!(
        "The user needs GRANT CREATE ON SCHEMA {schema} TO {user}; for a new table, and otherwise ALTER TABLE {table} OWNER TO {user};"
    )
}

fn quoted_schema(dialect: Dialect, table: &TableName) -> Option<String> {
    table.schema.as_ref().map(|schema| dialect.quote(schema))
}

fn grantee(dialect: Dialect, current_user: &str) -> String {
    match current_user.rsplit_once('@').filter(|_| dialect == Dialect::MySql) {
        Some((user, host)) => format!("{}@{}", dialect.quote(user), dialect.quote(host)),
        None => dialect.quote(current_user),
    }
}

/// MySQL checks the privileges of a statement when it prepares it.
fn prepared(sql: &str) -> Statement {
    Statement::new(format!("SET @klamm_probe = {}; PREPARE klamm_probe FROM @klamm_probe", literal(sql)))
}

/// A string for MySQL that has the same meaning in each `sql_mode`.
fn literal(text: &str) -> String {
    format!("_utf8mb4 X'{}'", crate::hex(text.as_bytes()))
}
