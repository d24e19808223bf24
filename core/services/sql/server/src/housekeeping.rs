//! The job without a request. It prepares the server's topics, and then deletes the groups and topics of terminated queries.

use std::collections::{BTreeMap, BTreeSet};

use klamm_client::admin::{
    AdminCall, AdminReply, ApiError, ConfigChange, ConfigResource, ConfigResourceType, NewTopic,
};
use klamm_service::state_topic::{SetupError, TopicSpec};
use klamm_service::{Bytes, Event, Str, Timestamp};
use klamm_sql::ProcessingLog;
use klamm_wire::ErrorCode;

use crate::error::{Code, Error, Step, Stop, fail};
use crate::job::{Io, all};
use crate::statements::Script;

/// The message with which the first task lets the others read the command topic.
pub(crate) const TOPIC_EXISTS: Bytes = Bytes::from_static(b"the command topic exists");
const RETRY_MS: i64 = 1_000;

#[derive(Clone, Debug, Default)]
enum Stage {
    #[default]
    Preparing,
    Opening,
    Loading,
    /// It declares the stream of the processing log.
    Declaring(Box<Script>),
    Idle,
    /// With the groups of this round.
    Cleaning(BTreeSet<Str>),
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Housekeeping {
    stage: Stage,
    resume_at: Timestamp,
}

impl Housekeeping {
    pub(crate) fn step(&mut self, io: &mut Io<'_, '_>) -> Step {
        loop {
            io.waits.deadline = None;
            io.sleep_until(self.resume_at)?;
            self.stage = match &mut self.stage {
                Stage::Preparing => prepare(io).map(|()| Stage::Opening)?,
                Stage::Opening => open(io).map(|()| Stage::Loading)?,
                Stage::Loading => {
                    io.until(io.node.log.is_loaded)?;
                    first_statement(io).map_or(Stage::Idle, |script| Stage::Declaring(Box::new(script)))
                }
                Stage::Declaring(script) => script.run(io).map(|()| Stage::Idle)?,
                Stage::Idle => {
                    io.node.is_ready = true;
                    io.until(!io.node.log.state.retired.is_empty() && io.node.queries.is_current())?;
                    Stage::Cleaning(io.node.log.state.retired.clone())
                }
                Stage::Cleaning(groups) => {
                    let busy = clean(io, groups)?;
                    io.node.log.state.retired.retain(|group| busy.contains(group) || !groups.contains(group));
                    self.resume_at = io.now().after_ms(if busy.is_empty() { 0 } else { RETRY_MS });
                    io.node.has_news = true;
                    Stage::Idle
                }
            };
            io.waits.forget();
        }
    }

    /// An unavailable cluster is waited for. Any other error at the start stops the server.
    pub(crate) fn on_failure(&mut self, io: &mut Io<'_, '_>, error: &Error) {
        match self.stage {
            Stage::Preparing | Stage::Opening | Stage::Loading | Stage::Declaring(_)
                if error.code != Code::NOT_READY =>
            {
                return io.cx.fail(&error.message);
            }
            Stage::Declaring(_) => self.stage = Stage::Loading,
            _ => {}
        }
        io.cx.observe(
            Event::warn("cannot maintain the server's topics").with("reason", error.message.clone()),
        );
        io.node.end_turn(io.waits.id);
        io.waits.forget();
        (io.waits.deadline, self.resume_at) = (None, io.now().after_ms(RETRY_MS));
        io.wake_at(self.resume_at);
    }
}

fn prepare(io: &mut Io<'_, '_>) -> Step {
    let AdminReply::Cluster(cluster) = io.admin(AdminCall::DescribeCluster)? else {
        return Err(Stop::Pending);
    };
    io.node.cluster_id = cluster.cluster_id;
    let config = io.node.config.clone();
    let replicas = config.command_replicas.unwrap_or(cluster.brokers.len().clamp(1, 3) as i16);
    let min_isr =
        config.command_min_isr.unwrap_or(if replicas < 3 { 1 } else { replicas / 2 + 1 }).to_string();
    let configs = [
        ("cleanup.policy", "delete"),
        ("min.insync.replicas", &min_isr),
        ("retention.bytes", "-1"),
        ("retention.ms", "-1"),
        ("unclean.leader.election.enable", "false"),
    ];
    let commands = TopicSpec::new(new_topic(config.command_topic(), 1, replicas, configs));
    let fits_cluster = config.command_replicas.is_none();
    let mut wanted = vec![TopicSpec { needs_one_partition: true, fits_cluster, ..commands }];
    let log = &config.processing_log;
    if let Some(name) = config.processing_topic().filter(|_| log.creates_topic) {
        let (replicas, configs) = (log.replicas.unwrap_or(replicas), [("cleanup.policy", "delete")]);
        let topic = TopicSpec::new(new_topic(name, log.partitions, replicas, configs));
        wanted.push(TopicSpec { fits_cluster: fits_cluster && log.replicas.is_none(), ..topic });
    }

    let prepared = io.node.log.prepare(io.cx, &config, wanted);
    io.until(prepared.is_some())?;
    match prepared {
        Some(Err(SetupError::Partitions(name, _))) => {
            fail(Code::SERVER, format_args!("the command topic {name} must have exactly one partition"))
        }
        Some(Err(error)) => fail(if error.is_retriable() { Code::NOT_READY } else { Code::SERVER }, error),
        _ => Ok(()),
    }
}

/// Lets all tasks read the command topic.
fn open(io: &mut Io<'_, '_>) -> Step {
    let config = io.node.config.clone();
    if let Some(name) = config.processing_topic() {
        if config.processing_log.creates_topic { io.created_topic(&name) } else { io.topic(&name) }?;
    }

    io.node.log.open(io.cx, &config);
    (1..io.cx.instance.tasks).for_each(|task| io.cx.message(task, TOPIC_EXISTS));
    Ok(())
}

pub(crate) fn new_topic<'a>(
    name: Str,
    partitions: i32,
    replication_factor: i16,
    configs: impl IntoIterator<Item = (&'a str, &'a str)>,
) -> NewTopic {
    let configs = configs.into_iter().map(|(key, value)| (key.into(), value.into())).collect();
    NewTopic { name, partitions, replication_factor, assignments: BTreeMap::new(), configs }
}

/// Returns whether this request has created the topic, and not another one first.
pub(crate) fn create_topic(io: &mut Io<'_, '_>, topic: NewTopic) -> Step<bool> {
    let AdminReply::TopicsCreated(results) = io.admin(AdminCall::CreateTopics(vec![topic], false))? else {
        return Ok(false);
    };
    match results.into_iter().find_map(|(name, result)| Some((name, result.err()?))) {
        None => Ok(true),
        Some((_, error)) if error.code == ErrorCode::TOPIC_ALREADY_EXISTS => Ok(false),
        Some((name, error)) => Err(Error::of_broker(format_args!("create the topic {name}"), &error).into()),
    }
}

/// The resources that a call has failed for.
pub(crate) fn failures(reply: AdminReply) -> Vec<(Str, ApiError)> {
    let AdminReply::Done(results) = reply else { return Vec::new() };
    results.into_iter().filter_map(|(name, result)| Some((name, result.err()?))).collect()
}

pub(crate) fn group_resource(group: &Str) -> ConfigResource {
    ConfigResource { kind: ConfigResourceType::Group, name: group.clone() }
}

fn first_statement(io: &Io<'_, '_>) -> Option<Script> {
    let config = &io.node.config;
    let is_wanted = config.processing_log.creates_stream && io.node.log.state.end == 0;
    let topic = config.processing_topic().filter(|_| is_wanted)?;
    Some(Script::internal(ProcessingLog::statement(&config.processing_log.stream, &topic)))
}

/// Returns the groups that another server has not left yet. Their topics stay, because the broker would create them again.
fn clean(io: &mut Io<'_, '_>, retired: &BTreeSet<Str>) -> Step<BTreeSet<Str>> {
    let AdminReply::Groups(groups) = io.admin(AdminCall::ListGroups)? else { return Ok(BTreeSet::new()) };
    let groups: Vec<Str> = groups.into_keys().filter(|group| retired.contains(group)).collect();
    let (busy, mut failed): (Vec<_>, Vec<_>) = failures(io.admin(AdminCall::DeleteGroups(groups.clone()))?)
        .into_iter()
        .partition(|(_, error)| error.code == ErrorCode::NON_EMPTY_GROUP);
    let busy: BTreeSet<Str> = busy.into_iter().map(|(group, _)| group).collect();

    let AdminReply::Topics(topics) = io.admin(AdminCall::DescribeTopics(None))? else { return Ok(busy) };
    let prefix = io.node.config.prefix();
    // After the prefix, the id of a group has no hyphen.
    let is_obsolete = |topic: &Str| {
        let end = topic.strip_prefix(&prefix).and_then(|rest| rest.find('-'));
        end.map(|end| &topic[..prefix.len() + end])
            .is_some_and(|it| retired.contains(it) && !busy.contains(it))
    };
    let topics: Vec<Str> = topics.into_keys().filter(is_obsolete).collect();
    if !topics.is_empty() {
        failed.extend(failures(io.admin(AdminCall::DeleteTopics(topics))?));
    }
    let changes: Vec<_> = io.node.config.group_configs.keys().cloned().map(ConfigChange::Unset).collect();
    let deleted = groups.iter().filter(|group| !busy.contains(*group) && !changes.is_empty());
    all(
        deleted.map(|group| io.admin(AdminCall::AlterConfigs(group_resource(group), changes.clone(), false)))
    )?;

    // Every server cleans up, so another one may have been faster.
    let gone =
        [ErrorCode::GROUP_ID_NOT_FOUND, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, ErrorCode::UNKNOWN_TOPIC_ID];
    for (name, error) in failed.into_iter().filter(|(_, error)| !gone.contains(&error.code)) {
        let event = Event::warn("cannot delete a group or topic of a terminated query");
        io.cx.observe(event.with("name", name).with("reason", error.to_string()));
    }
    Ok(busy)
}
