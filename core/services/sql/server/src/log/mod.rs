//! The command topic, and the state that its records add up to.
//!
//! A command names the version of the catalogue that it was planned for, and changes nothing if another command has come first.
//! So any server may write at any time. It learns the outcome by reading its record back, which also proves that it is durable.

mod append;
mod entry;

use std::collections::{BTreeMap, BTreeSet};

use klamm_client::consumer::ConsumerRecord;
use klamm_common::types::Offset;
use klamm_service::state_topic::{
    ClusterAccess, PreparedTopics, ReadError, SetupError, StateEvent, StateTopic, Ticket, TopicSetup,
    TopicSpec,
};
use klamm_service::{Cx, Event, ExchangeId, Input, Str, Timestamp, earliest};
use klamm_sql::{ApplyError, Catalog, Command, Settings};
use klamm_wire::ErrorCode;

use crate::config::Config;
pub(crate) use append::Append;
pub(crate) use entry::{Change, Entry, Start};

/// The effect of an entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Done {
    /// The `commandSequenceNumber` of the API.
    pub(crate) offset: Offset,
    pub(crate) message: String,
    pub(crate) query_id: Option<String>,
    /// The name of its owner.
    pub(crate) user: Option<Str>,
}

#[derive(Clone, Debug)]
pub(crate) struct Awaited {
    pub(crate) token: String,
    /// Set when the entry has been read: its effect, if it has had one.
    pub(crate) outcome: Option<Option<Done>>,
}

/// What all servers agree on.
#[derive(Clone, Debug, Default)]
pub(crate) struct State {
    pub(crate) catalog: Catalog,
    /// The server's defaults, with the changes of `ALTER SYSTEM`.
    pub(crate) settings: Settings,
    /// For the group of each query in the catalogue.
    pub(crate) starts: BTreeMap<Str, Vec<Start>>,
    /// For the same groups: the user that has last created or replaced the query.
    pub(crate) owners: BTreeMap<Str, klamm_service::access::Actor>,
    /// The creators of the streams and tables, and those of the types, as far as they are known.
    pub(crate) source_creators: BTreeMap<String, Option<String>>,
    pub(crate) type_creators: BTreeMap<String, Option<String>>,
    /// The groups of terminated queries, until their topics are deleted.
    pub(crate) retired: BTreeSet<Str>,
    /// The last effect of each command id.
    pub(crate) statuses: BTreeMap<String, Done>,
    pub(crate) is_terminated: bool,
    /// The offset of the next record.
    pub(crate) end: Offset,
}

impl State {
    /// `None` if the entry has lost a race, or is a duplicate. The error continues a sentence about the record.
    pub(crate) fn apply(
        &mut self,
        config: &Config,
        entry: &Entry,
        offset: Offset,
    ) -> Result<Option<Done>, String> {
        let mut done = Done {
            offset,
            message: String::new(),
            query_id: None,
            user: entry.owner().map(|owner| owner.name),
        };
        match &entry.change {
            _ if self.is_terminated => return Ok(None),
            Change::Catalog { command, starts } => {
                let new_source =
                    command.source().filter(|source| self.catalog.source(&source.name).is_none());
                let applied = match self.catalog.apply(command) {
                    Ok(applied) => applied,
                    Err(ApplyError::Stale) => return Ok(None),
                    Err(error) => return Err(format!("cannot be applied: {error}")),
                };
                let new_type = entry.id.strip_prefix("type/").and_then(|rest| rest.strip_suffix("/create"));
                self.type_creators.extend(new_type.map(|name| (name.to_owned(), entry.creator.clone())));
                self.source_creators
                    .extend(new_source.map(|source| (source.name.clone(), entry.creator.clone())));
                if let Some(query) = command.query() {
                    match entry.owner() {
                        Some(owner) => self.owners.insert(config.group_id(query), owner),
                        None => self.owners.remove(&config.group_id(query)),
                    };
                    self.starts.entry(config.group_id(query)).or_insert_with(|| starts.clone());
                }
                if !applied.stopped.is_empty() {
                    let live: BTreeSet<Str> =
                        self.catalog.queries().map(|query| config.group_id(query)).collect();
                    self.owners.retain(|group, _| live.contains(group));
                    self.retired
                        .extend(self.starts.extract_if(.., |group, _| !live.contains(group)).map(|it| it.0));
                }
                (done.message, done.query_id) = (applied.message, applied.query_id);
            }
            Change::Setting { name, value } => {
                let unknown = |error| format!("was written by a newer version of Klamm: {error}");
                self.settings.set(name, value).map_err(unknown)?;
                done.message = format!("System property {name} was set to {value}.");
            }
            Change::Terminate => {
                self.is_terminated = true;
                self.retired.extend(std::mem::take(&mut self.starts).into_keys());
                done.message = "The cluster was terminated.".into();
            }
        }
        self.statuses.insert(entry.id.clone(), done.clone());
        Ok(Some(done))
    }
}

#[derive(Clone, Debug)]
pub(crate) struct CommandLog {
    pub(crate) state: State,
    /// Why no further command is applied.
    pub(crate) fault: Option<String>,
    pub(crate) is_loaded: bool,
    /// The entries that jobs have sent.
    pub(crate) awaited: BTreeMap<ExchangeId, Awaited>,
    setup: Option<TopicSetup>,
    /// The result of the setup, until it is taken.
    prepared: Option<Result<PreparedTopics, SetupError>>,
    /// Opened when the topic exists.
    reader: Option<StateTopic>,
}

impl CommandLog {
    pub(crate) fn new(config: &Config) -> Self {
        Self {
            state: State { settings: config.settings.clone(), ..State::default() },
            fault: None,
            is_loaded: false,
            awaited: BTreeMap::new(),
            reader: None,
            setup: None,
            prepared: None,
        }
    }

    /// Creates and checks the server's topics. Call it again until it has a result.
    pub(crate) fn prepare(
        &mut self,
        cx: &mut Cx<'_, ()>,
        config: &Config,
        specs: Vec<TopicSpec>,
    ) -> Option<Result<PreparedTopics, SetupError>> {
        if self.prepared.is_none() && self.setup.is_none() {
            let access = ClusterAccess::own(cx);
            self.setup = Some(TopicSetup::new(cx, &access, config.statement_timeout_ms, specs));
        }
        self.prepared.take()
    }

    pub(crate) fn open(&mut self, cx: &mut Cx<'_, ()>, config: &Config) {
        let access = ClusterAccess::own(cx);
        self.reader.get_or_insert_with(|| StateTopic::open(cx, &access, config.command_topic()));
    }

    /// Starts to read to the current end, and returns a ticket for [`CommandLog::has_caught_up`].
    pub(crate) fn catch_up(&mut self, cx: &mut Cx<'_, ()>) -> Ticket {
        self.reader.as_mut().map(|reader| reader.catch_up(cx)).unwrap_or_default()
    }

    pub(crate) fn has_caught_up(&self, ticket: &Ticket) -> bool {
        self.reader.as_ref().is_some_and(|reader| reader.has_reached(ticket)) || self.fault.is_some()
    }

    pub(crate) fn drive(&mut self, cx: &mut Cx<'_, ()>, input: &mut Input<()>) {
        if let Some(result) = self.setup.as_mut().and_then(|setup| setup.drive(cx, input)) {
            self.setup.take().into_iter().for_each(|setup| setup.close(cx));
            self.prepared = Some(result);
        }
        self.reader.iter_mut().for_each(|reader| reader.drive(cx, input));
    }

    pub(crate) fn next_deadline(&self) -> Option<Timestamp> {
        let setup = self.setup.as_ref().and_then(TopicSetup::next_deadline);
        earliest([setup, self.reader.as_ref().and_then(StateTopic::next_deadline)])
    }

    /// Applies what the reader has delivered. Returns whether there was anything, or the setup has a result.
    pub(crate) fn advance(&mut self, cx: &mut Cx<'_, ()>, config: &Config) -> bool {
        let mut has_progress = self.prepared.is_some();
        while let Some(event) = self.reader.as_mut().and_then(|reader| reader.event(cx)) {
            has_progress = true;
            if self.fault.is_none()
                && let Err(reason) = self.on_event(cx, config, event)
            {
                let fault = format!("cannot use the command topic {}: {reason}", config.command_topic());
                cx.observe(Event::error("statements are refused from now on").with("reason", fault.clone()));
                self.fault = Some(fault);
            }
        }
        has_progress
    }

    fn on_event(&mut self, cx: &mut Cx<'_, ()>, config: &Config, event: StateEvent) -> Result<(), String> {
        match event {
            StateEvent::Records(records) => {
                records.iter().try_for_each(|record| self.on_record(cx, config, record))?;
            }
            StateEvent::Loaded => {
                let position = self.reader.as_ref().and_then(|reader| reader.position(0));
                if self.state.end == 0 && position > Some(0) {
                    return Err(INCOMPLETE.into());
                }
                self.is_loaded = true;
            }
            StateEvent::Replaced if !self.state.is_terminated => {
                return Err("it was deleted and created again. Restart all servers".into());
            }
            StateEvent::Unreadable(error @ ReadError::Partition(_))
                if error.code() == Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED) && !self.is_loaded =>
            {
                return Err("the server needs the Read permission on it".into());
            }
            StateEvent::Unreadable(error @ ReadError::Partition(_)) => {
                cx.observe(Event::warn("cannot read the command topic").with("reason", error.to_string()));
            }
            _ => {}
        }
        Ok(())
    }

    fn on_record(
        &mut self,
        cx: &mut Cx<'_, ()>,
        config: &Config,
        record: &ConsumerRecord,
    ) -> Result<(), String> {
        let about = |what: String| format!("the record at offset {} {what}", record.offset);
        let entry = Entry::from_bytes(record.value.as_deref().unwrap_or_default()).map_err(about)?;
        // A broker that has lost records sends the reader back to the beginning.
        if record.offset < self.state.end {
            return Err("it has lost records that this server has read. Restart all servers".into());
        }
        if record.offset > self.state.end {
            return Err(INCOMPLETE.into());
        }
        let done = self.state.apply(config, &entry, record.offset).map_err(about)?;
        self.state.end = record.offset + 1;
        if done.is_some() && cx.instance.task == 0 {
            let event =
                if self.is_loaded { Event::info("command applied") } else { Event::debug("command applied") };
            cx.observe(event.with("version", self.state.catalog.version()).with("command", entry.id));
        }
        if let Some(awaited) = self.awaited.values_mut().find(|awaited| awaited.token == entry.token) {
            awaited.outcome.get_or_insert(done);
        }
        Ok(())
    }
}

const INCOMPLETE: &str = "records are missing, because they were deleted or another program has written to it. Restore the topic, \
    with retention.ms=-1, or choose another ksql.service.id and run the statements again";

/// The value of the record that stores a command, whose query reads its topics from the beginning. The record needs no key.
pub fn command_record(command: Command) -> Vec<u8> {
    Entry::new(String::new(), "command".into(), Change::Catalog { command, starts: Vec::new() }).to_bytes()
}
