//! Chooses one of the hosts of a URL.

use klamm_connect_database::{Dialect, Role, Rows, Session, SqlCall, SqlError, Statement, Target, outcome};

use super::{CONNECT_TIMEOUT, lost, run, within};

/// The failure is temporary if that of any host is.
pub(super) async fn connect(target: &Target) -> Result<Session, SqlError> {
    find(target).await.map(|(session, _)| session)
}

/// The host that [`connect`] chooses now, for a replication connection.
pub(crate) async fn choose(target: &Target) -> Result<Target, SqlError> {
    if target.other_hosts.is_empty() {
        Ok(target.clone())
    } else {
        find(target).await.map(|(_, chosen)| chosen)
    }
}

async fn find(target: &Target) -> Result<(Session, Target), SqlError> {
    let (mut fallback, mut failures) = (None, Vec::new());
    for (host, port) in [(target.host.clone(), target.port)].into_iter().chain(target.other_hosts.clone()) {
        let mut one = target.clone();
        (one.host, one.port) = (host, port);
        match (attempt(&one).await, target.role) {
            (Ok((session, true)), _) => return Ok((session, one)),
            (Ok((session, false)), Role::Preferred(_)) => _ = fallback.get_or_insert((session, one)),
            (Ok(_), _) => failures.push(lost(format!("The server {one} does not match targetServerType"))),
            (Err(failure), _) => failures.push(failure),
        }
    }

    fallback.ok_or_else(|| {
        let message = Vec::from_iter(failures.iter().map(|it| it.message.as_str())).join("; ");
        let mut failure = failures.into_iter().max_by_key(SqlError::is_retriable).expect("a URL has a host");
        failure.message = message;
        failure
    })
}

/// A session, and whether its server has the role.
async fn attempt(target: &Target) -> Result<(Session, bool), SqlError> {
    let session = super::connect(target).await?;
    let (Role::Only(wants_writable) | Role::Preferred(wants_writable)) = target.role else {
        return Ok((session, true));
    };

    let query = match target.dialect {
        Dialect::Postgres => "SELECT current_setting('transaction_read_only') = 'off'",
        Dialect::MySql => "SELECT NOT @@read_only",
    };
    let call = SqlCall::Execute(session.clone(), vec![Statement::new(query)]);
    let reply = within(
        Some(CONNECT_TIMEOUT),
        run(session.handle.get().expect("the session is of this module"), &call),
    )
    .await?;
    let is_writable = outcome::<Vec<Rows>>(Ok(reply))?[0].row(0).is_some_and(|row| row.is_true(0));
    Ok((session, is_writable == wants_writable))
}
