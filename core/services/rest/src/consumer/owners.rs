//! The compacted topic in which proxies claim the names of their consumer instances. Decision 0026 gives the reasons.
//!
//! A key is `[group, name, claim id]`, and a value has the URL of the proxy. Of the claims to a name, the earliest one counts.
//! Any proxy may delete a claim, and its owner then closes the instance.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use klamm_client::ClusterConfig;
use klamm_client::admin::NewTopic;
use klamm_client::consumer::{ConsumerRecord, Isolation};
use klamm_client::producer::{
    Producer, ProducerCommand, ProducerConfig, ProducerOutcome, ProducerRecord, RecordId,
};
use klamm_service::http::Uri;
use klamm_service::state_topic::{
    ClusterAccess, SetupError, StateEvent, StateTopic, Ticket, TopicSetup, TopicSpec,
};
use klamm_service::{Client, ClientId, Cx, Event, ExchangeId, Input, Timestamp, earliest};
use klamm_wire::Str;
use serde::{Deserialize, Serialize};

use super::instance::{NAME_BYTES_MAX, State};
use super::{Name, event, task_of};
use crate::config::Config;
use crate::error::{Code, Error};
use crate::proxy::{Part, Proxy};
use crate::request::Work;

const REPLICAS_MAX: i16 = 3;
const RENEWALS_MISSED_MAX: i64 = 3;
/// The id of a record whose failure no request waits for. A new claim has the id of its instance.
const UNTRACKED: RecordId = RecordId(0);

#[derive(Clone, Debug)]
pub(super) struct Claim {
    pub(super) id: Str,
    pub(super) url: Str,
    /// The offset of its first record.
    since: i64,
    read_at: Timestamp,
}

#[derive(Deserialize, Serialize)]
struct ClaimValue {
    url: Str,
    /// In a renewal.
    #[serde(skip_serializing_if = "Option::is_none")]
    since: Option<i64>,
}

/// What the rest of the proxy must act on.
enum Notice {
    Evicted(ClientId),
    NotClaimed(ClientId, Error),
    CaughtUp(ExchangeId),
}

#[derive(Clone, Debug)]
pub(super) struct Owners {
    config: Arc<Config>,
    topic: Str,
    setup: TopicSetup,
    producer: Client<Producer>,
    reader: StateTopic,
    catch_ups: Vec<(Ticket, ExchangeId)>,
    /// For the groups of this task, earliest first.
    claims: BTreeMap<Name, Vec<Claim>>,
    own: BTreeMap<Str, (Name, ClientId)>,
    /// The requests to wake when the claims change.
    pub(super) waiting: BTreeSet<ExchangeId>,
    /// Why the topic cannot be loaded.
    problem: Option<Error>,
    /// Whether that is the creation of the topic, and not the reader.
    is_setup_problem: bool,
    has_new_problem: bool,
    renew_at: Timestamp,
}

impl Owners {
    fn open(cx: &mut Cx<'_, ()>, config: &Arc<Config>, topic: Str) -> Self {
        let access = ClusterAccess::own(cx);
        let setup = TopicSetup::new(cx, &access, config.api_timeout_ms, vec![topic_spec(&topic)]);
        let producer = Client::new(cx, |cluster, rng| {
            let delivery_timeout_ms = cluster.request_timeout_ms.saturating_mul(4);
            let cluster = ClusterConfig { allow_auto_create_topics: false, ..cluster };
            let max_block_ms = config.api_timeout_ms;
            Producer::new(
                ProducerConfig {
                    cluster,
                    linger_ms: 0,
                    max_block_ms,
                    delivery_timeout_ms,
                    ..Default::default()
                },
                rng,
            )
        });
        let reader = StateTopic::open_with(cx, &access, topic.clone(), |settings| {
            settings.isolation = Isolation::ReadUncommitted;
        });
        Self {
            config: Arc::clone(config),
            topic,
            setup,
            producer,
            reader,
            catch_ups: Vec::new(),
            claims: BTreeMap::new(),
            own: BTreeMap::new(),
            waiting: BTreeSet::new(),
            problem: None,
            is_setup_problem: false,
            has_new_problem: false,
            renew_at: cx.now.monotonic.after_ms(config.claim_renewal_ms.into()),
        }
    }

    pub(super) fn drive(&mut self, cx: &mut Cx<'_, ()>, input: &mut Input<()>) {
        match self.setup.drive(cx, input) {
            Some(Ok(_)) if self.is_setup_problem => self.set_problem(None),
            Some(Err(error)) => self.on_setup_error(&error),
            _ => {}
        }
        self.producer.drive(cx, input);
        self.reader.drive(cx, input);
    }

    pub(super) fn is_flushed(&self) -> bool {
        self.producer.machine().outstanding() == 0
    }

    /// The claims to a name, earliest first. `None` until the topic is loaded.
    pub(super) fn claims(&self, name: &Name) -> Result<Option<&[Claim]>, Error> {
        match &self.problem {
            _ if self.reader.is_loaded() => Ok(Some(self.claims.get(name).map_or(&[], Vec::as_slice))),
            Some(problem) => Err(problem.clone()),
            None => Ok(None),
        }
    }

    pub(super) fn is_own(&self, claim: &Str) -> bool {
        self.own.contains_key(claim)
    }

    pub(super) fn catch_up(&mut self, cx: &mut Cx<'_, ()>, request: ExchangeId) {
        self.catch_ups.push((self.reader.catch_up(cx), request));
    }

    pub(super) fn claim(&mut self, cx: &mut Cx<'_, ()>, instance: ClientId, name: Name, claim: Str) {
        self.write(cx, RecordId(instance.0), &name, &claim, Some(own_value(cx, None)));
        self.own.insert(claim, (name, instance));
    }

    pub(super) fn release(&mut self, cx: &mut Cx<'_, ()>, name: &Name, claim: &Str) {
        self.own.remove(claim);
        self.write(cx, UNTRACKED, name, claim, None);
    }

    /// Deletes the claim of another proxy, or of an earlier process.
    pub(super) fn evict(&mut self, cx: &mut Cx<'_, ()>, name: &Name, claim: &Claim, reason: &str) {
        let evicted = event(Event::info("claim to a consumer instance deleted"), name, &claim.id);
        cx.observe(evicted.with("owner", claim.url.clone()).with("reason", reason));
        self.write(cx, UNTRACKED, name, &claim.id, None);
    }

    fn write(
        &mut self,
        cx: &mut Cx<'_, ()>,
        id: RecordId,
        (group, name): &Name,
        claim: &Str,
        value: Option<ClaimValue>,
    ) {
        let record = ProducerRecord {
            topic: self.topic.clone(),
            partition: Some(0),
            key: serde_json::to_vec(&[group, name, claim]).ok().map(Into::into),
            value: value
                .map(|value| serde_json::to_vec(&value).expect("it has a string and a number").into()),
            ..Default::default()
        };
        self.producer.command(cx, ProducerCommand::Send(id, record));
    }

    /// Takes the outcomes of the clients. Returns whether the waiting requests should run again.
    fn tend(&mut self, cx: &mut Cx<'_, ()>, notices: &mut Vec<Notice>) -> bool {
        let (now, mut has_changed) = (cx.now.monotonic, false);
        while let Some(event) = self.reader.event(cx) {
            self.on_read(cx, event, notices);
            has_changed = true;
        }
        let reached = self.catch_ups.extract_if(.., |(ticket, _)| self.reader.has_reached(ticket));
        notices.extend(reached.map(|(_, request)| Notice::CaughtUp(request)));

        if self.renew_at <= now {
            self.renew(cx);
        }
        while let Some(outcome) = self.producer.outcome() {
            if let ProducerOutcome::Failed { record, reason, .. } = outcome {
                let is_final = Error::of_send(reason, false).code == Code::AUTHORIZATION;
                let error = self.failure(if is_final { Code::KAFKA } else { Code::RETRIABLE }, reason);
                cx.observe(
                    Event::warn("cannot write a claim to a consumer instance")
                        .with("reason", error.message.clone()),
                );
                notices.push(Notice::NotClaimed(ClientId(record.0), error));
            }
        }
        if let Some(reason) = self.reader.take_refusal() {
            self.set_problem(Some(self.failure(Code::KAFKA, reason)));
        }
        std::mem::take(&mut self.has_new_problem) || has_changed
    }

    fn on_read(&mut self, cx: &mut Cx<'_, ()>, event: StateEvent, notices: &mut Vec<Notice>) {
        match event {
            StateEvent::Records(records) => {
                notices.extend(records.iter().filter_map(|record| self.apply(cx, record)))
            }
            StateEvent::Loaded => self.set_problem(None),
            StateEvent::Replaced => {
                self.claims.clear();
                self.renew(cx);
            }
            StateEvent::Unreadable(error) if error.is_missing() => self.setup.repeat(cx.now.monotonic),
            StateEvent::Unreadable(error) if error.code().is_some() && !error.is_retriable() => {
                self.set_problem(Some(self.failure(Code::KAFKA, error)));
            }
            _ => {}
        }
    }

    /// A request has its own timeout for a cluster that does not respond.
    fn on_setup_error(&mut self, error: &SetupError) {
        if !matches!(error, SetupError::Cluster(_)) {
            let code = if error.is_retriable() { Code::RETRIABLE } else { Code::KAFKA };
            self.set_problem(Some(self.failure(code, error)));
            self.is_setup_problem = true;
        }
    }

    fn set_problem(&mut self, problem: Option<Error>) {
        self.has_new_problem |= self.problem != problem;
        (self.problem, self.is_setup_problem) = (problem, false);
    }

    /// Records that no proxy has written are ignored.
    fn apply(&mut self, cx: &mut Cx<'_, ()>, record: &ConsumerRecord) -> Option<Notice> {
        let (group, name, id): (Str, Str, Str) = serde_json::from_slice(record.key.as_ref()?).ok()?;
        let is_valid = [&group, &name, &id].iter().all(|text| text.len() <= NAME_BYTES_MAX);
        if !is_valid || task_of(&group, cx.instance.tasks) != cx.instance.task {
            return None;
        }
        let name = (group, name);
        let Some(value) = &record.value else {
            let claims = self.claims.entry(name.clone()).or_default();
            claims.retain(|claim| claim.id != id);
            if claims.is_empty() {
                self.claims.remove(&name);
            }
            return self.own.get(&id).map(|(_, instance)| Notice::Evicted(*instance));
        };
        let ClaimValue { url, since } =
            serde_json::from_slice(value).ok().filter(|it: &ClaimValue| is_origin(&it.url))?;
        let claims = self.claims.entry(name).or_default();
        let known = claims.iter().position(|claim| claim.id == id).map(|index| claims.remove(index).since);
        claims.push(Claim {
            id,
            url,
            since: since.or(known).unwrap_or(record.offset),
            read_at: cx.now.monotonic,
        });
        claims.sort_by_key(|claim| claim.since);
        None
    }

    /// Writes this task's claims again, and deletes those that their owners have stopped renewing.
    fn renew(&mut self, cx: &mut Cx<'_, ()>) {
        let (now, interval_ms) = (cx.now.monotonic, i64::from(self.config.claim_renewal_ms));
        self.renew_at = now.after_ms(interval_ms);
        for (id, (name, _)) in self.own.clone() {
            let since =
                self.claims.get(&name).into_iter().flatten().find(|it| it.id == id).map(|it| it.since);
            self.write(cx, UNTRACKED, &name, &id, Some(own_value(cx, since)));
        }
        let all = self.claims.iter().flat_map(|(name, claims)| claims.iter().map(move |claim| (name, claim)));
        let is_expired = |it: &Claim| {
            it.read_at.after_ms(interval_ms * RENEWALS_MISSED_MAX) <= now && !self.is_own(&it.id)
        };
        let expired: Vec<_> =
            all.filter(|(_, it)| is_expired(it)).map(|(name, it)| (name.clone(), it.clone())).collect();
        for (name, claim) in expired {
            self.evict(cx, &name, &claim, "its owner has not renewed it");
        }
    }

    fn failure(&self, code: Code, reason: impl std::fmt::Display) -> Error {
        code.because(format_args!(
            "the proxy cannot use its topic {} (klamm.rest.consumers.topic): {reason}",
            self.topic
        ))
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        let clients =
            [self.setup.next_deadline(), self.producer.next_deadline(), self.reader.next_deadline()];
        earliest(clients.into_iter().chain([Some(self.renew_at)]))
    }
}

impl Proxy {
    /// The owners, to change them. `None` if no topic is configured.
    pub(super) fn owners(&mut self, cx: &mut Cx<'_, ()>) -> Option<&mut Owners> {
        let topic = self.config.owners_topic.as_ref()?;
        self.dirty.insert(Part::Owners);
        Some(self.consumers.owners.get_or_insert_with(|| {
            let owners = Owners::open(cx, &self.config, topic.clone());
            self.clients.extend(
                [owners.setup.client_id(), owners.producer.id(), owners.reader.reader_id()]
                    .map(|id| (id, Part::Owners)),
            );
            owners
        }))
    }

    pub(crate) fn tend_owners(&mut self, cx: &mut Cx<'_, ()>) {
        let Some(owners) = &mut self.consumers.owners else { return };
        let mut notices = Vec::new();
        if owners.tend(cx, &mut notices) {
            self.ready.append(&mut owners.waiting);
        }
        self.timers.set(Part::Owners, owners.next_deadline());
        for notice in notices {
            match notice {
                Notice::Evicted(id) => self.abandon_instance(cx, id, "another proxy has deleted its claim"),
                Notice::NotClaimed(id, error) => {
                    let claiming = self.consumers.instances.get(&id).filter(|it| it.state == State::Claiming);
                    if let Some(request) = claiming.and_then(|it| it.requests.first()) {
                        self.finish(cx, *request, Err(error));
                    }
                }
                Notice::CaughtUp(id) => {
                    if let Some(Work::Search(search)) =
                        self.requests.get_mut(&id).map(|request| &mut request.work)
                    {
                        search.on_caught_up();
                    }
                }
            }
        }
    }
}

/// It has as many replicas as the cluster allows.
fn topic_spec(name: &Str) -> TopicSpec {
    let configs = [("cleanup.policy", "compact"), ("segment.bytes", "16777216")];
    let topic = NewTopic {
        name: name.clone(),
        partitions: 1,
        replication_factor: REPLICAS_MAX,
        configs: configs.into_iter().map(|(key, value)| (key.into(), value.into())).collect(),
        ..NewTopic::default()
    };
    TopicSpec { fits_cluster: true, ..TopicSpec::new(topic) }
}

fn own_value(cx: &Cx<'_, ()>, since: Option<i64>) -> ClaimValue {
    ClaimValue { url: cx.instance.url.clone().unwrap_or_default(), since }
}

/// Whether a URL has only a scheme, a host and a port.
fn is_origin(url: &str) -> bool {
    let is_plain = |uri: Uri| {
        matches!(uri.scheme_str(), Some("http" | "https")) && uri.path() == "/" && uri.query().is_none()
    };
    url.len() <= 2 * NAME_BYTES_MAX && !url.contains(['@', '#']) && url.parse().is_ok_and(is_plain)
}

#[cfg(test)]
mod tests {
    use klamm_common::types::TopicPartition;
    use klamm_service::{Environment, Instance, MemoryStore, Now, Rng};

    use super::*;

    /// The ids of the claims to one name after these records: offset, claim id and value.
    fn claims(records: &[(i64, &str, Option<&'static str>)]) -> Vec<String> {
        let mut environment = Environment::new(Instance::new(ClusterConfig::default()), Rng::new(1));
        let mut store = MemoryStore::default();
        let cx = &mut environment.cx(Now { monotonic: Timestamp(0), wall_ms: 0 }, &mut store);
        let mut owners = Owners::open(cx, &Arc::default(), "owners".into());
        for (offset, id, value) in records {
            let record = ConsumerRecord {
                partition: TopicPartition { topic: "owners".into(), partition: 0 },
                offset: *offset,
                leader_epoch: 0,
                timestamp_ms: 0,
                is_log_append_time: false,
                key: Some(format!(r#"["group","name","{id}"]"#).into()),
                value: value.map(Into::into),
                headers: Vec::new(),
            };
            owners.apply(cx, &record);
        }
        owners.claims.values().flatten().map(|claim| claim.id.to_string()).collect()
    }

    const NEW: Option<&str> = Some(r#"{"url":"http://one:1"}"#);

    #[test]
    fn renewal_and_compaction_keep_the_order_of_claims() {
        let log = [
            (0, "a", NEW),
            (1, "b", NEW),
            (2, "a", Some(r#"{"url":"http://one:1","since":0}"#)),
            (3, "a", None),
        ];
        assert_eq!(claims(&log[..3]), ["a", "b"]);
        assert_eq!(claims(&log[1..3]), ["a", "b"]);
        assert_eq!(claims(&log), ["b"]);
    }

    #[test]
    fn a_claim_with_more_than_an_address_is_ignored() {
        for value in [
            r#"{"url":"http://one:1/path"}"#,
            r#"{"url":"http://user@one:1"}"#,
            r#"{"url":"ftp://one"}"#,
            "{",
        ] {
            assert_eq!(claims(&[(0, "a", Some(value)), (1, "b", NEW)]), ["b"], "{value}");
        }
    }
}
