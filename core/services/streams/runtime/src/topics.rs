//! The topics of the application: checked before the thread joins its group, described for its tasks, and purged.

use std::collections::{BTreeMap, BTreeSet};

use klamm_client::admin::{
    Admin, AdminCall, AdminCommand, AdminError, AdminOutcome, AdminReply, ByName, CallId, DescribedTopic,
};
use klamm_common::types::{Offset, TopicPartition};
use klamm_service::{Client, Cx, Event, Input, Str, Timestamp, earliest};
use klamm_streams_core::{Plan, Subtopology};
use klamm_wire::Uuid;

use crate::config::ThreadConfig;
use crate::interrupt::{Interrupt, Result};

const RETRY_MS: i64 = 250;
const DESCRIBE: CallId = CallId(0);
const LIST_GROUPS: CallId = CallId(1);
const PURGE: CallId = CallId(2);

#[derive(Clone, Debug)]
pub(crate) struct Topics {
    admin: Client<Admin>,
    /// The topics that the user creates.
    external: BTreeSet<Str>,
    /// All that are described.
    wanted: BTreeSet<Str>,
    counts: BTreeMap<Str, i32>,
    ids: BTreeMap<Str, Uuid>,
    /// Counts how often a known topic has grown or was replaced.
    version: u64,
    is_checked: bool,
    /// Changelogs that may belong to this application, and that the topology does not have.
    unclaimed: Vec<Str>,
    missing_since: Option<Timestamp>,
    /// `None` while a request is in flight.
    describe_at: Option<Timestamp>,
    described_at: Timestamp,
    max_age_ms: i64,
    purgeable: BTreeMap<TopicPartition, Offset>,
    /// `None` while a request is in flight.
    purge_at: Option<Timestamp>,
}

impl Topics {
    pub(crate) fn new<C>(cx: &mut Cx<'_, C>, config: &ThreadConfig, plan: &Plan) -> Result<Self> {
        let mut max_age_ms = 0;
        let admin = Client::open(cx, config.client.clone(), |cluster, rng| {
            max_age_ms = cluster.metadata_max_age_ms.into();
            let timeout_ms = cluster.request_timeout_ms;
            Admin::new(cluster, timeout_ms, rng)
        })?;
        let subtopologies = || plan.subtopologies.iter().chain(&plan.global);
        let inputs = subtopologies().flat_map(|it| &it.inputs).filter(|input| input.repartition.is_none());
        let sinks = subtopologies().flat_map(|it| &it.sinks).chain(&config.task.dead_letter_topic);
        let external: BTreeSet<Str> = inputs.map(|input| &input.topic).chain(sinks).cloned().collect();
        Ok(Self {
            admin,
            wanted: subtopologies().flat_map(|it| used_by(it)).chain(&external).cloned().collect(),
            external,
            counts: BTreeMap::new(),
            ids: BTreeMap::new(),
            version: 0,
            is_checked: false,
            unclaimed: Vec::new(),
            missing_since: None,
            describe_at: Some(Timestamp::default()),
            described_at: Timestamp::default(),
            max_age_ms,
            purgeable: BTreeMap::new(),
            purge_at: Some(cx.now.monotonic.after_ms(config.purge_interval_ms.into())),
        })
    }

    /// Whether the thread may join. The group keeps the topology of its first member, so that must not be a wrong one.
    pub(crate) fn is_checked(&self) -> bool {
        self.is_checked
    }

    pub(crate) fn counts(&self) -> &BTreeMap<Str, i32> {
        &self.counts
    }

    /// The number of partitions; 0 if it is unknown.
    pub(crate) fn count(&self, topic: &str) -> i32 {
        self.counts.get(topic).copied().unwrap_or(0)
    }

    pub(crate) fn id(&self, topic: &str) -> Uuid {
        self.ids.get(topic).copied().unwrap_or(Uuid::ZERO)
    }

    pub(crate) fn version(&self) -> u64 {
        self.version
    }

    /// The number of tasks of a subtopology; `None` until all its topics are known.
    pub(crate) fn tasks(&self, subtopology: &Subtopology) -> Option<i32> {
        let is_known = used_by(subtopology).all(|topic| self.counts.contains_key(topic));
        subtopology.inputs.iter().map(|input| self.count(&input.topic)).max().filter(|_| is_known)
    }

    /// Describes the topics again soon.
    pub(crate) fn refresh(&mut self) {
        self.describe_at = self.describe_at.map(|at| at.min(self.described_at.after_ms(RETRY_MS)));
    }

    /// Adds a topic that a record has named.
    pub(crate) fn add(&mut self, topic: &Str) {
        self.wanted.insert(topic.clone());
        self.refresh();
    }

    /// The records of a repartition topic below this committed offset may be deleted.
    pub(crate) fn purge(&mut self, partition: &TopicPartition, offset: Offset) {
        self.purgeable.insert(partition.clone(), offset);
    }

    pub(crate) fn drive<C, R>(&mut self, cx: &mut Cx<'_, C>, input: &mut Input<R>) {
        self.admin.drive(cx, input);
    }

    pub(crate) fn advance<C>(&mut self, cx: &mut Cx<'_, C>, config: &ThreadConfig) -> Result {
        if let Some(refusal) = self.admin.take_refusal().filter(|_| !self.is_checked) {
            return Err(Interrupt::Fatal(format!("authentication failed: {refusal}")));
        }
        while let Some(outcome) = self.admin.outcome() {
            match outcome {
                AdminOutcome::Done(PURGE, result) => self.on_purged(cx, config, result),
                AdminOutcome::Done(_, result) => self.on_reply(cx, config, result)?,
                AdminOutcome::Closed => {}
            }
        }
        let now = cx.now.monotonic;
        if self.describe_at.take_if(|at| *at <= now).is_some() {
            let names = self.is_checked.then(|| self.wanted.iter().cloned().collect());
            self.admin.command(cx, AdminCommand::Call(DESCRIBE, AdminCall::DescribeTopics(names)));
        }
        if !self.purgeable.is_empty() && self.purge_at.take_if(|at| *at <= now).is_some() {
            let call = AdminCall::DeleteRecords(std::mem::take(&mut self.purgeable));
            self.admin.command(cx, AdminCommand::Call(PURGE, call));
        }
        Ok(())
    }

    pub(crate) fn next_deadline(&self) -> Option<Timestamp> {
        let purge_at = self.purge_at.filter(|_| !self.purgeable.is_empty());
        earliest([self.admin.next_deadline(), self.describe_at, purge_at])
    }

    pub(crate) fn close<C>(self, cx: &mut Cx<'_, C>) {
        self.admin.close(cx);
    }

    fn on_purged<C>(&mut self, cx: &mut Cx<'_, C>, config: &ThreadConfig, result: Reply) {
        self.purge_at = Some(cx.now.monotonic.after_ms(config.purge_interval_ms.into()));
        let reason = match result {
            Ok(AdminReply::LowWatermarks(results)) => {
                results.into_iter().find_map(|(name, result)| Some(format!("{name}: {}", result.err()?)))
            }
            Ok(_) => None,
            Err(error) => Some(error.to_string()),
        };
        if let Some(reason) = reason {
            cx.observe(Event::warn("cannot purge a repartition topic").with("reason", reason));
        }
    }

    fn on_reply<C>(&mut self, cx: &mut Cx<'_, C>, config: &ThreadConfig, result: Reply) -> Result {
        let now = cx.now.monotonic;
        (self.described_at, self.describe_at) = (now, Some(now.after_ms(RETRY_MS)));
        let has_failed = result.is_err();
        match result {
            Ok(AdminReply::Topics(topics)) => {
                self.learn(&topics);
                if !self.is_checked && self.has_external_topics(now, config)? {
                    self.look_for_orphans(cx, config, &topics);
                }
            }
            Ok(AdminReply::Groups(groups)) => {
                // The topics of the application `orders-v2` look like those of `orders`.
                let others = groups.keys().filter(|group| group.len() > config.application_id.len());
                others.for_each(|group| self.unclaimed.retain(|topic| store_of(topic, group).is_none()));
                if !self.unclaimed.is_empty() {
                    return Err(Interrupt::Fatal(explain_orphans(&config.application_id, &self.unclaimed)));
                }
                self.is_checked = true;
            }
            Ok(_) => {}
            Err(error) => {
                cx.observe(Event::warn("cannot describe the topics").with("reason", error.to_string()))
            }
        }
        // Also a thread without tasks needs the internal topics, to find the owners for its queries.
        if self.is_checked && !has_failed && self.counts.len() == self.wanted.len() {
            self.describe_at = Some(now.after_ms(self.max_age_ms.max(RETRY_MS)));
        }
        Ok(())
    }

    fn learn(&mut self, topics: &ByName<DescribedTopic>) {
        for name in &self.wanted {
            let Some(Ok(topic)) = topics.get(name) else { continue };
            let (count, known) = (topic.partitions.len() as i32, self.count(name));
            // A broker that lags behind reports fewer partitions.
            if count > 0 && (count > known || topic.topic_id != self.id(name)) {
                self.version += u64::from(known > 0);
                self.counts.insert(name.clone(), count);
                self.ids.insert(name.clone(), topic.topic_id);
            }
        }
    }

    /// A topic that was just created takes a moment to reach every broker.
    fn has_external_topics(&mut self, now: Timestamp, config: &ThreadConfig) -> Result<bool> {
        let missing: Vec<&str> =
            self.external.iter().map(|name| &**name).filter(|it| self.count(it) == 0).collect();
        let deadline = self.missing_since.get_or_insert(now).after_ms(config.topic_timeout_ms.into());
        if missing.is_empty() || now < deadline {
            return Ok(missing.is_empty());
        }
        Err(Interrupt::Fatal(format!(
            "the topology uses topics that do not exist, or that this client may not describe: {}; create them before \
             starting the application",
            missing.join(", ")
        )))
    }

    fn look_for_orphans<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        config: &ThreadConfig,
        topics: &ByName<DescribedTopic>,
    ) {
        let changelogs = topics.keys().filter(|topic| store_of(topic, &config.application_id).is_some());
        self.unclaimed = changelogs.filter(|topic| !self.wanted.contains(*topic)).cloned().collect();
        self.is_checked = self.unclaimed.is_empty() || config.allow_orphaned_state;
        if !self.is_checked {
            self.describe_at = None;
            self.admin.command(cx, AdminCommand::Call(LIST_GROUPS, AdminCall::ListGroups));
        }
    }
}

type Reply = std::result::Result<AdminReply, AdminError>;

/// The inputs, sinks and changelogs of a subtopology.
fn used_by(subtopology: &Subtopology) -> impl Iterator<Item = &Str> {
    let changelogs = subtopology.stores.iter().filter_map(|store| Some(&store.changelog.as_ref()?.name));
    let inputs = subtopology.inputs.iter().map(|input| &input.topic);
    inputs.chain(&subtopology.repartition_sinks).chain(&subtopology.sinks).chain(changelogs)
}

fn store_of<'a>(topic: &'a str, application_id: &str) -> Option<&'a str> {
    topic.strip_prefix(application_id)?.strip_prefix('-')?.strip_suffix("-changelog")
}

fn explain_orphans(application_id: &str, topics: &[Str]) -> String {
    let stores: Vec<&str> = topics.iter().filter_map(|topic| store_of(topic, application_id)).collect();
    format!(
        "this topology would orphan existing state: it has no store named {}, whose state is in {}. Generated store names \
         change when operators are added or removed. Give the store its old name, or reset the application with \
         kafka-streams-application-reset, or set klamm.allow.orphaned.state=true to start without that state",
        stores.join(" or "),
        topics.join(" and ")
    )
}
