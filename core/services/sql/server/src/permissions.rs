//! The permissions of statements on streams, tables, types and queries, and their entries in the audit log.
//!
//! A query has the name of the stream or table that it writes to. The permissions on topics follow from a statement's plan.

use klamm_service::access::Operation::{self, Alter, Create, Delete, Describe, Read, Write};
use klamm_service::access::audit::{Entry, Outcome};
use klamm_service::access::{AclView, Actor, Kind, Resource, entry_of, outcome_of};
use klamm_sql::{Catalog, PersistentQuery};
use klamm_sql_syntax::{Name, Query, QueryTarget, Statement};

use crate::error::{Code, Error, Step, fail};
use crate::job::Io;

/// The resource that stands for the servers.
pub(crate) fn server() -> Resource {
    Kind::Service.named("sql")
}

/// Whether a persistent query may run.
pub(crate) fn check_owner(
    acls: Option<&AclView>,
    owner: &Actor,
    query: &PersistentQuery,
) -> Result<(), String> {
    let acls =
        acls.ok_or("the query has an owner, so it runs only on a server with authentication.method=CLUSTER")?;
    let check = |operation, resource| {
        acls.policy.check(owner, operation, &resource).map_err(|denial| format!("the owner {denial}"))
    };

    for source in &query.sources {
        check(Read, Kind::TOPIC.named(&source.topic))?;
        check(Read, Kind::Sql.named(&source.name))?;
    }
    query.sink.iter().try_for_each(|sink| check(Write, Kind::TOPIC.named(&sink.topic)))
}

impl Io<'_, '_> {
    pub(crate) fn actor(&self) -> Option<&Actor> {
        self.waits.caller.actor.as_ref()
    }

    pub(crate) fn may(&self, operation: Operation, resource: &Resource) -> bool {
        AclView::allows(self.cx.acls.as_ref(), self.actor(), operation, resource)
    }

    /// Whether lists show a stream, a table or a type.
    pub(crate) fn sees(&self, name: &str) -> bool {
        self.may(Describe, &Kind::Sql.named(name))
    }

    pub(crate) fn sees_query(&self, query: &PersistentQuery) -> bool {
        self.sees(name_of(query))
    }

    /// Fails unless the caller has a permission. A query or a stream of inserts also fails when the caller loses it.
    pub(crate) fn require(&mut self, operation: Operation, resource: Resource) -> Step {
        if let Some((acls, actor)) = self.cx.acls.as_ref().zip(self.actor()) {
            acls.policy
                .check(actor, operation, &resource)
                .map_err(|denial| Code::FORBIDDEN.because(denial))?;
            self.waits.granted.insert((operation, resource));
        }
        Ok(())
    }

    /// The error for a permission that the job has used, and that its caller has lost since.
    pub(crate) fn lost_permission(&self) -> Option<Error> {
        let (acls, actor) = self.cx.acls.as_ref().zip(self.actor())?;
        let denial = self
            .waits
            .granted
            .iter()
            .find_map(|(operation, resource)| acls.policy.check(actor, *operation, resource).err())?;
        Some(Code::FORBIDDEN.because(denial))
    }

    /// Checks a statement before it is planned, because the errors of planning show columns.
    pub(crate) fn require_for(&mut self, statement: &Statement) -> Step {
        if self.actor().is_none() {
            return Ok(());
        }
        let catalog = self.node.log.state.catalog.clone();
        if let Statement::Terminate(QueryTarget::All)
        | Statement::Pause(QueryTarget::All)
        | Statement::Resume(QueryTarget::All) = statement
            && !catalog.queries().all(|query| self.sees_query(query))
        {
            return fail(Code::FORBIDDEN, "ALL includes queries of other users; name each of your queries");
        }
        needs(&catalog, statement)?
            .into_iter()
            .try_for_each(|(operation, name)| self.require(operation, Kind::Sql.named(name)))
    }

    /// The caller's name, if Kafka has verified it.
    pub(crate) fn creator(&self) -> Option<String> {
        (!self.is_trusted() && self.actor().is_none())
            .then(|| entry_of("", &self.waits.caller).principal.to_string())
    }

    /// Audits a statement if it is a change. The host audits denials.
    pub(crate) fn audit(&mut self, (text, statement): (&str, &Statement), error: Option<&Error>) {
        let outcome = error.map_or(Outcome::Success, |error| outcome_of(error.status()));
        let Some((action, resource)) =
            change(statement).filter(|_| outcome != Outcome::Denied && self.waits.caller.address.is_some())
        else {
            return;
        };

        // The configuration of a connector has secrets.
        let shown = |text: &str| {
            if matches!(statement, Statement::CreateConnector(_)) { "".into() } else { text.into() }
        };
        self.cx.audit(Entry {
            action: action.into(),
            resource: resource.to_string().into(),
            detail: shown(text),
            outcome,
            reason: shown(error.map_or("", |error| &error.message)),
            ..entry_of("sql", &self.waits.caller)
        });
    }
}

fn name_of(query: &PersistentQuery) -> &str {
    &query.sink.as_ref().unwrap_or(&query.sources[0]).name
}

fn needs<'a>(catalog: &'a Catalog, statement: &'a Statement) -> Step<Vec<(Operation, &'a str)>> {
    let one = |operation, name: &'a Name| vec![(operation, &*name.text)];
    let define = |name: &'a Name, or_replace| {
        one(if or_replace && catalog.source(&name.text).is_some() { Alter } else { Create }, name)
    };
    let read = |query: &'a Query| {
        let relations = std::iter::once(&query.from).chain(query.joins.iter().map(|join| &join.right));
        relations.map(|relation| (Read, &*relation.name.text)).collect::<Vec<_>>()
    };
    let of_query = |operation, id: &Name| match catalog.find_query(id) {
        Ok(query) => Ok(vec![(operation, name_of(query))]),
        // Its error would suggest the queries of other users.
        Err(_) => fail(Code::STATEMENT, format_args!("Unknown query id {}", id.text)),
    };

    Ok(match statement {
        Statement::Query(query) => read(query),
        Statement::CreateSource(create) => define(&create.name, create.or_replace),
        Statement::CreateAs(create) => {
            [define(&create.name, create.or_replace), read(&create.query)].concat()
        }
        Statement::InsertInto(insert) => {
            [one(Write, &insert.target), one(Alter, &insert.target), read(&insert.query)].concat()
        }
        Statement::InsertValues(insert) => one(Write, &insert.target),
        Statement::DropSource(drop) => one(Delete, &drop.name),
        Statement::AlterSource(alter) => one(Alter, &alter.name),
        Statement::CreateType { name, .. } => one(Create, name),
        Statement::DropType { name, .. } => one(Delete, name),
        Statement::Explain(statement) => needs(catalog, statement)?,
        Statement::ExplainQuery(id) => of_query(Describe, id)?,
        Statement::Terminate(target) | Statement::Pause(target) | Statement::Resume(target) => match target {
            QueryTarget::Id(id) => of_query(Alter, id)?,
            QueryTarget::All => catalog.queries().map(|query| (Alter, name_of(query))).collect(),
        },
        _ => return fail(Code::FORBIDDEN, "this statement declares no permission"),
    })
}

fn change(statement: &Statement) -> Option<(&'static str, Resource)> {
    let sql = |name: &Name| Kind::Sql.named(&name.text);
    Some(match statement {
        Statement::CreateSource(create) => ("CREATE", sql(&create.name)),
        Statement::CreateAs(create) => ("CREATE", sql(&create.name)),
        Statement::CreateType { name, .. } => ("CREATE", sql(name)),
        Statement::InsertInto(insert) => ("INSERT INTO", sql(&insert.target)),
        Statement::AlterSource(alter) => ("ALTER", sql(&alter.name)),
        Statement::DropSource(drop) => ("DROP", sql(&drop.name)),
        Statement::DropType { name, .. } => ("DROP", sql(name)),
        Statement::CreateConnector(create) => ("CREATE", Kind::Connector.named(&create.name.text)),
        Statement::DropConnector { name, .. } => ("DROP", Kind::Connector.named(&name.text)),
        Statement::Terminate(_) => ("TERMINATE", server()),
        Statement::Pause(_) => ("PAUSE", server()),
        Statement::Resume(_) => ("RESUME", server()),
        Statement::AlterSystem { .. } => ("ALTER SYSTEM", server()),
        _ => return None,
    })
}
