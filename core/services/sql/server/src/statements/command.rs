//! A statement that changes the catalogue.
//!
//! 1. It is planned, and the caller's permissions are checked.
//! 2. Its topic is created, and its schemas are registered.
//! 3. Its command goes through the command topic. If another one has come first, it is planned again.
//! 4. The queries that it ends have stopped on this server, and what it drops is deleted.

use std::collections::BTreeMap;

use klamm_client::admin::{AdminCall, AdminReply, ConfigChange, ListedOffset, NewTopic};
use klamm_common::types::TopicPartition;
use klamm_schema_client::{Choice, SchemaText, path_segment};
use klamm_service::access::Kind;
use klamm_service::http::{Method, StatusCode};
use klamm_service::{Event, Str};
use klamm_sql::{NewSchema, PersistentQuery, Plan, Prepared};
use klamm_sql_syntax::{QueryTarget, SourceKind, Statement};
use klamm_wire::ErrorCode;
use serde_json::{Value, json};

use super::{Progress, Session, plan};
use crate::error::{Code, Error, Step, Stop, fail, settled};
use crate::housekeeping::{create_topic, failures, group_resource, new_topic};
use crate::job::Io;
use crate::kafka::Operation;
use crate::log::{Append, Change, Done, Start};

/// `ListOffsets` for the end of a partition.
const LATEST: i64 = -1;

#[derive(Clone, Debug)]
pub(super) struct Execution {
    prepared: Prepared,
    /// For each topic: what the caller must be allowed to do, and whether the topic may be gone.
    permissions: Vec<(Operation, String, bool)>,
    append: Option<Append>,
}

/// The fields of a `currentStatus`.
pub(super) fn execute(
    io: &mut Io<'_, '_>,
    session: &Session,
    (text, statement): (&str, &Statement),
    progress: &mut Progress,
) -> Step<Value> {
    loop {
        let Progress::Command(execution) = progress else {
            let has_turn = *io.node.writer.get_or_insert(io.waits.id) == io.waits.id;
            io.until(has_turn)?;
            if let Some(fault) = &io.node.log.fault {
                return fail(Code::SERVER, fault);
            }
            let plan = plan(io, &session.settings(io), (text, statement))?;
            let permissions = permissions(io, statement, &plan);
            if let Plan::Command(prepared) = &plan {
                require_all(io, statement, prepared, &permissions)?;
            }
            match plan {
                Plan::Command(prepared) => {
                    *progress = Progress::Command(Box::new(Execution {
                        prepared: *prepared,
                        permissions,
                        append: None,
                    }));
                }
                Plan::Unchanged(message) => return Ok(unlogged_status(io, &id(statement), &message)),
                _ => unreachable!("the other statements are not passed here"),
            }
            continue;
        };
        let append = match &execution.append {
            Some(append) => append,
            None => {
                let starts = execution.prepare(io)?;
                let change = Change::Catalog { command: execution.prepared.command.clone(), starts };
                execution.append.insert(Append::start(io, id(statement), change)?)
            }
        };
        if let Some(done) = append.outcome(io)? {
            io.node.end_turn(io.waits.id);
            return execution.complete(io).map(|()| command_status(&id(statement), &done));
        }
        io.node.check_alive()?;
        io.waits.forget();
        *progress = Progress::None;
    }
}

impl Execution {
    /// Returns where a new query starts.
    fn prepare(&self, io: &mut Io<'_, '_>) -> Step<Vec<Start>> {
        let Prepared { command, create_topic: wanted, delete_topic, .. } = &self.prepared;
        let query = command.query();
        query.map(|query| io.node.config.check_settings(&query.settings)).transpose()?;
        if delete_topic.is_some() && delete_topic.as_deref() == io.node.config.processing_topic().as_deref() {
            return fail(
                Code::STATEMENT,
                "all queries write to the topic of the processing log, so it cannot be deleted",
            );
        }
        let is_new = |topic: &str| wanted.as_ref().is_some_and(|new| new.name == topic);
        self.authorize(io, |topic| !is_new(topic))?;
        let topic = wanted.as_ref().map(|it| {
            let configs = it.configs.iter().map(|(key, value)| (&**key, &**value));
            new_topic(Str::from(&*it.name), it.partitions, it.replicas.unwrap_or(-1), configs)
        });
        match topic {
            Some(topic) => self.create(io, topic)?,
            None => register_schemas(io, &self.prepared)?,
        }
        match query.filter(|query| query.revision == 0) {
            Some(query) => starts(io, query).and_then(|starts| configure_group(io, query).map(|()| starts)),
            None => Ok(Vec::new()),
        }
    }

    /// The brokers report permissions only on a topic that exists. So it is deleted again if the statement then fails.
    fn create(&self, io: &mut Io<'_, '_>, topic: NewTopic) -> Step {
        let name = topic.name.clone();
        let is_own = create_topic(io, topic)?;
        let rest = io.created_topic(&name).and_then(|_| self.authorize(io, |topic| topic == &*name));
        let result = settled(rest.and_then(|()| register_schemas(io, &self.prepared)))?;
        // With another version of the catalogue, a command of another server may be using the topic.
        let is_unused = !io.node.log.state.catalog.sources().any(|source| source.topic == *name);
        if result.as_ref().is_err_and(|error| error.code != Code::NOT_READY) && is_own && is_unused {
            io.own_admin(AdminCall::DeleteTopics(vec![name]))?;
        }
        Ok(result?)
    }

    fn authorize(&self, io: &mut Io<'_, '_>, select: impl Fn(&str) -> bool) -> Step {
        let mut selected = self.permissions.iter().filter(|(_, topic, _)| select(topic));
        selected.try_for_each(|(operation, topic, may_be_gone)| match may_be_gone {
            true => io.authorize_if_exists(*operation, topic),
            false => io.authorize(*operation, topic),
        })
    }

    fn complete(&self, io: &mut Io<'_, '_>) -> Step {
        let deleted = io.until(io.node.queries.is_current()).and_then(|()| {
            delete_topics(io, self.prepared.delete_topic.iter().map(|name| Str::from(&**name)).collect())?;
            self.prepared.delete_subjects.iter().try_for_each(|subject| delete_subject(io, subject))
        });
        let deleted = match deleted {
            Err(Stop::Pending) if io.waits.deadline.is_some_and(|at| at <= io.now()) => {
                Err(Error::timed_out())
            }
            deleted => settled(deleted)?,
        };
        let partial = |error: Error| {
            // The client may have left, and repeating the statement deletes nothing.
            if let Some(topic) = &self.prepared.delete_topic {
                let event = Event::warn("the topic of a dropped source may be left").with("topic", &**topic);
                io.cx.observe(event.with("reason", error.message.clone()));
            }
            error.code.because(format_args!("the statement has taken effect, but {}", error.message))
        };
        Ok(deleted.map_err(partial)?)
    }
}

/// Checks what can be checked before anything is created, so that a refused statement changes nothing.
fn require_all(
    io: &mut Io<'_, '_>,
    statement: &Statement,
    prepared: &Prepared,
    topics: &[(Operation, String, bool)],
) -> Step {
    if let Statement::DropType { name, .. } = statement
        && is_foreign(io, io.node.log.state.type_creators.get(&name.text))
    {
        io.authorize_administration()?;
    }
    topics.iter().try_for_each(|(operation, topic, _)| io.require(*operation, Kind::TOPIC.named(topic)))?;
    prepared
        .register
        .iter()
        .try_for_each(|schema| io.require(Operation::Write, Kind::Subject.named(&schema.subject)))?;
    prepared
        .delete_subjects
        .iter()
        .try_for_each(|subject| io.require(Operation::Delete, Kind::Subject.named(subject)))
}

/// Whether an object is known to be the creation of another user.
fn is_foreign(io: &Io<'_, '_>, creator: Option<&Option<String>>) -> bool {
    creator.and_then(Option::as_ref).zip(io.creator()).is_some_and(|(creator, caller)| *creator != caller)
}

/// Beside the topics of the plan: to stop or change a query, the caller must be allowed to write its result, and to drop or
/// change a stream or table, to read it. For that of another user, the caller must be allowed to write to it too.
fn permissions(io: &Io<'_, '_>, statement: &Statement, plan: &Plan) -> Vec<(Operation, String, bool)> {
    let (access, catalog) = (plan.access(), &io.node.log.state.catalog);
    let mut permissions: Vec<_> =
        access.reads.into_iter().map(|topic| (Operation::Read, topic, false)).collect();
    permissions.extend(access.writes.into_iter().map(|topic| (Operation::Write, topic, false)));
    permissions.extend(access.deletes.into_iter().map(|topic| (Operation::Delete, topic, true)));
    let Plan::Command(prepared) = plan else { return permissions };
    let changed = match statement {
        Statement::DropSource(drop) => Some(&drop.name.text),
        _ => prepared.command.source().map(|source| &source.name),
    };
    let changed = changed.and_then(|name| catalog.source(name));
    permissions.extend(changed.map(|source| (Operation::Read, source.topic.clone(), true)));
    let foreign =
        changed.filter(|source| is_foreign(io, io.node.log.state.source_creators.get(&source.name)));
    permissions.extend(foreign.map(|source| (Operation::Write, source.topic.clone(), true)));
    let applied = catalog.clone().apply(&prepared.command).unwrap_or_default();
    for query in applied.stopped.iter().chain(&applied.started).filter_map(|id| catalog.query(id)) {
        match &query.sink {
            Some(sink) => permissions.push((Operation::Write, sink.topic.clone(), true)),
            None => {
                permissions.extend(query.sources.iter().map(|it| (Operation::Read, it.topic.clone(), true)))
            }
        }
    }
    permissions
}

fn register_schemas(io: &mut Io<'_, '_>, prepared: &Prepared) -> Step {
    for NewSchema { subject, definition, .. } in &prepared.register {
        let source = prepared.command.source();
        let mut layouts =
            source.into_iter().flat_map(|it| [&it.key, &it.value].map(|layout| (layout, &it.topic)));
        let id = layouts
            .find(|(layout, topic)| layout.side.subject(topic) == *subject)
            .and_then(|it| it.0.format.schema_id);
        // Only the registry knows the subjects that a schema refers to.
        let stored =
            id.map(|id| io.registry_request(&Method::GET, &format!("/schemas/ids/{id}"))).transpose()?;
        let text =
            stored.and_then(|(_, body)| SchemaText::from_json(&body)).unwrap_or_else(|| definition.into());
        if let Err(error) = settled(io.schema(subject, &Choice::Register(text)))? {
            return fail(
                error.code,
                format_args!("cannot register the schema of the subject {subject}: {}", error.message),
            );
        }
    }
    Ok(())
}

/// Settings that the server may not change stay at the broker's defaults.
fn configure_group(io: &mut Io<'_, '_>, query: &PersistentQuery) -> Step {
    let config = &io.node.config;
    let changes: Vec<_> = config
        .group_configs
        .iter()
        .map(|(key, value)| ConfigChange::Set(key.clone(), value.clone()))
        .collect();
    if changes.is_empty() {
        return Ok(());
    }
    let reply =
        io.own_admin(AdminCall::AlterConfigs(group_resource(&config.group_id(query)), changes, false))?;
    for (group, error) in failures(reply) {
        let event = Event::warn("cannot change the settings of a group").with("group", group);
        io.cx.observe(event.with("reason", error.to_string()));
    }
    Ok(())
}

/// A query that skips the existing records must not miss those that follow its statement, however late its tasks start.
/// A table is always read from the beginning.
fn starts(io: &mut Io<'_, '_>, query: &PersistentQuery) -> Step<Vec<Start>> {
    let is_table =
        |topic: &str| query.sources.iter().any(|it| it.kind == SourceKind::Table && it.topic == topic);
    let streams = query.sources.iter().map(|source| &*source.topic).filter(|topic| !is_table(topic));
    let streams = streams.filter(|_| query.settings.get("auto.offset.reset") != Some("earliest")).collect();
    let mut wanted = BTreeMap::new();
    for (topic, found) in io.expected_topics(&streams)? {
        wanted.extend(
            (0..found.partitions)
                .map(|partition| (TopicPartition { topic: topic.clone(), partition }, LATEST)),
        );
    }
    if wanted.is_empty() {
        return Ok(Vec::new());
    }
    let AdminReply::Offsets(ends) = io.admin(AdminCall::ListOffsets(wanted))? else { return Ok(Vec::new()) };
    let start = |(name, result): (TopicPartition, Result<ListedOffset, ErrorCode>)| match result {
        Ok(end) => Ok((name.topic, name.partition, end.offset)),
        Err(code) => fail(Code::NOT_READY, format_args!("cannot find the end of {name}: {code}")),
    };
    ends.into_iter().map(start).collect()
}

/// Deletes topics with the caller's permissions. Those that do not exist count as deleted.
pub(crate) fn delete_topics(io: &mut Io<'_, '_>, topics: Vec<Str>) -> Step {
    if topics.is_empty() {
        return Ok(());
    }
    let mut failed = failures(io.admin(AdminCall::DeleteTopics(topics))?).into_iter();
    match failed.find(|(_, error)| error.code != ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) {
        Some((name, error)) => Err(Error::of_broker(format_args!("delete the topic {name}"), &error).into()),
        None => Ok(()),
    }
}

fn delete_subject(io: &mut Io<'_, '_>, subject: &str) -> Step {
    match io.registry_request(&Method::DELETE, &format!("/subjects/{}", path_segment(subject)))? {
        (status, _) if status.is_success() || status == StatusCode::NOT_FOUND => Ok(()),
        (status, body) => {
            let reason = body["message"].as_str().unwrap_or(status.as_str());
            fail(Code::STATEMENT, format_args!("the subject {subject} cannot be deleted: {reason}"))
        }
    }
}

/// The `commandId` of a statement.
pub(super) fn id(statement: &Statement) -> String {
    let noun = |kind: &SourceKind| if *kind == SourceKind::Stream { "stream" } else { "table" };
    let target = |target: &QueryTarget| match target {
        QueryTarget::All => "ALL".to_owned(),
        QueryTarget::Id(id) => id.text.clone(),
    };
    match statement {
        Statement::CreateSource(it) => format!("{}/`{}`/create", noun(&it.kind), it.name.text),
        Statement::CreateAs(it) => format!("{}/`{}`/create", noun(&it.kind), it.name.text),
        Statement::InsertInto(it) => format!("stream/`{}`/create", it.target.text),
        Statement::AlterSource(it) => format!("{}/`{}`/alter", noun(&it.kind), it.name.text),
        Statement::DropSource(it) => format!("{}/{}/drop", noun(&it.kind), it.name.text),
        Statement::CreateType { name, .. } => format!("type/{}/create", name.text),
        Statement::DropType { name, .. } => format!("type/{}/drop", name.text),
        Statement::Terminate(it) => format!("terminate/{}/execute", target(it)),
        Statement::Pause(it) => format!("pause/{}/execute", target(it)),
        Statement::Resume(it) => format!("resume/{}/execute", target(it)),
        _ => unreachable!("the other statements have no command"),
    }
}

pub(crate) fn command_status(id: &str, done: &Done) -> Value {
    let status = json!({"status": "SUCCESS", "message": done.message, "queryId": done.query_id});
    json!({"commandId": id, "commandStatus": status, "commandSequenceNumber": done.offset})
}

/// For a statement that has needed no command.
pub(super) fn unlogged_status(io: &Io<'_, '_>, id: &str, message: &str) -> Value {
    command_status(
        id,
        &Done { offset: io.node.log.state.end - 1, message: message.into(), query_id: None, user: None },
    )
}
