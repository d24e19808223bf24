//! Judges each response, and the work of connectors and queries, by the grants that a broker has had within the maximum age.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use klamm_service::access::{entry_in, parse_authorization};
use klamm_service::http::StatusCode;
use klamm_service::http::header::AUTHORIZATION;
use klamm_service::{
    Body, DEFAULT_CLUSTER, Event, ExchangeId, HttpEffect, HttpInput, Proof, RequestHead, Str,
};
use klamm_sim::permissions::GrantHistory;
use klamm_sim_host::{CheckCode, Checker, Observation, Origin, Stage, Time, committed_records};
use klamm_wire::messages::Response;

use super::audit::AuditCheck;
use super::probe::{Action, Probe};
use super::sink::RECEIVED;
use super::warden::Progress;
use super::{PASSWORDS, TEAMS, USERS};

pub(super) const LOGIN: CheckCode =
    CheckCode::new("LOGIN", "a service has accepted a password that was changed or removed too long ago");
pub(super) const PERMISSION: CheckCode =
    CheckCode::new("PERMISSION", "a request has succeeded, or changed something, without a permission");
pub(super) const REVOKED: CheckCode =
    CheckCode::new("REVOKED", "a running request has delivered a row after its user had lost access");
pub(super) const DENIED: CheckCode =
    CheckCode::new("DENIED", "a service has refused a valid password, or a request with all permissions");
pub(super) const OWNER: CheckCode =
    CheckCode::new("OWNER", "a connector or a query has read a record that its owner may not read");

/// For the drift of clocks.
const SLACK_MS: u64 = 5;

pub(super) struct AccessChecker {
    age_ms: u64,
    progress: Arc<Progress>,
    history: GrantHistory,
    audit: AuditCheck,

    /// The requests that services have from users, and when they arrived.
    open: BTreeMap<(Origin, usize, ExchangeId), (Probe, Time)>,
    /// Requests that were refused, and were never allowed.
    forbidden: Vec<Probe>,
    /// When each task has sent its last answered request for the ACLs.
    acls_read_at: BTreeMap<(Origin, usize), Time>,
    /// When each source has sent each of its numbers.
    sent_at: BTreeMap<Str, Vec<Time>>,

    /// What has not succeeded since the faults ended. `None` stands for a sink's task.
    pending: BTreeSet<Option<Action>>,
}

impl AccessChecker {
    pub(super) fn new(max_age_ms: u64, progress: Arc<Progress>) -> Self {
        let (history, audit, open, forbidden, acls_read_at, sent_at) = Default::default();
        let pending = Action::ALL.map(Some).into_iter().chain([None]).collect();
        Self {
            age_ms: max_age_ms + SLACK_MS,
            progress,
            history,
            audit,
            open,
            forbidden,
            acls_read_at,
            sent_at,
            pending,
        }
    }

    /// Whether the password may have been valid, or invalid, at a time.
    fn may_log_in(&self, probe: Probe, at: Time, is_valid: bool) -> bool {
        self.history
            .since(at, self.age_ms)
            .any(|grants| grants.has_user(probe.name(), PASSWORDS[probe.password].as_bytes()) == is_valid)
    }

    /// The first permission that the user has certainly lacked since a time.
    fn lacking(&self, user: &str, at: Time, needs: impl IntoIterator<Item = String>) -> Option<String> {
        needs
            .into_iter()
            .find(|need| !self.history.since(at, self.age_ms).any(|grants| grants.allows(user, need)))
    }

    fn on_success(
        &mut self,
        stage: &mut Stage,
        origin: &Origin,
        (probe, arrived): (Probe, Time),
        body: &Body,
    ) {
        let (user, what) = (probe.name(), format!("{:?} {}", probe.action, probe.marker()));
        stage.count(&format!("{:?} allowed", probe.action), 1);
        stage.compared(LOGIN, 1);
        if !self.may_log_in(probe, arrived, true) {
            stage.violate(LOGIN, origin, format!("{what} has succeeded with an old password of {user}"));
        }

        let mut needs = probe.needs();
        if let (Action::ListSubjects, Body::Full(body)) = (probe.action, body) {
            let subjects: Vec<String> = serde_json::from_slice(body).expect("a list of names");
            needs.extend(subjects.iter().map(|subject| format!("Read subject:{subject}")));
        }
        stage.compared(PERMISSION, needs.len());
        if let Some(need) = self.lacking(user, arrived, needs) {
            stage.violate(PERMISSION, origin, format!("{what} has succeeded, and {user} lacks {need}"));
        }
        if probe.action != Action::PushQuery {
            self.on_work(stage, Some(probe.action));
        }
    }

    fn on_refusal(
        &mut self,
        stage: &mut Stage,
        origin: &Origin,
        (probe, arrived): (Probe, Time),
        status: StatusCode,
    ) {
        stage.count(&format!("{:?} refused", probe.action), 1);
        stage.compared(DENIED, 1);
        self.audit.on_refusal(origin, probe);

        let needs = [probe.needs(), probe.may_need()].concat();
        let has_reason = match status {
            StatusCode::UNAUTHORIZED => self.may_log_in(probe, arrived, false),
            _ => self
                .history
                .since(arrived, self.age_ms)
                .any(|grants| needs.iter().any(|need| !grants.allows(probe.name(), need))),
        };
        if !has_reason {
            stage.violate(
                DENIED,
                origin,
                format!("{:?} {} of {} got {status}", probe.action, probe.marker(), probe.name()),
            );
        }
        if !self.may_log_in(probe, arrived, true)
            || self.lacking(probe.name(), arrived, probe.needs()).is_some()
        {
            self.forbidden.push(probe);
        }
    }

    fn on_row(&mut self, stage: &mut Stage, origin: &Origin, probe: Probe) {
        stage.compared(REVOKED, 1);
        let password = (!self.may_log_in(probe, stage.now(), true)).then(|| "its password".to_owned());
        if let Some(lost) = password.or_else(|| self.lacking(probe.name(), stage.now(), probe.needs())) {
            stage.violate(
                REVOKED,
                origin,
                format!("the query {} got a row after {} had lost {lost}", probe.marker(), probe.name()),
            );
        }
        self.on_work(stage, Some(Action::PushQuery));
    }

    /// A connector keeps running with the ACLs that its worker has last read.
    fn on_received(&mut self, stage: &mut Stage, (origin, task): (&Origin, usize), event: &Event) {
        let [owner, topic] = ["editor", "topic"].map(|key| event.text(key).expect("the sink reports it"));
        stage.compared(OWNER, 1);
        if let Some(need) =
            self.lacking(owner, self.acls_read_at[&(origin.clone(), task)], [format!("Read topic:{topic}")])
        {
            stage.violate(
                OWNER,
                origin,
                format!("a sink has received records, and its owner {owner} lacks {need}"),
            );
        }
        self.on_work(stage, None);
    }

    fn on_work(&mut self, stage: &Stage, work: Option<Action>) {
        if stage.is_healed() && self.pending.remove(&work) {
            self.progress.has_worked.store(self.pending.is_empty(), Ordering::Relaxed);
        }
    }

    fn on_sent(&mut self, stage: &mut Stage, key: &(Origin, usize, ExchangeId), effect: &HttpEffect) {
        let Some(&request) = self.open.get(key) else { return };
        match effect {
            HttpEffect::Response(head, body) if head.status.is_success() => {
                self.on_success(stage, &key.0, request, body)
            }
            HttpEffect::Response(head, _) if matches!(head.status.as_u16(), 401 | 403) => {
                self.on_refusal(stage, &key.0, request, head.status)
            }
            HttpEffect::Data(row) if request.0.action == Action::PushQuery && row.starts_with(b"[") => {
                self.on_row(stage, &key.0, request.0)
            }
            _ => {}
        }
        if matches!(effect, HttpEffect::Response(_, Body::Full(_)) | HttpEffect::End | HttpEffect::Abort) {
            self.open.remove(key);
        }
    }

    /// The newest record that a query has copied was produced while its owner could still read it.
    fn check_query(&self, stage: &mut Stage, team: &str, owner: &str) {
        let copies =
            committed_records(stage, DEFAULT_CLUSTER, &format!("{team}-{owner}")).unwrap_or_default();
        let Some(number) = copies.iter().filter_map(|record| record.number()).max() else { return };
        let sent_at = self.sent_at[&*format!("source-{team}-in")][number as usize];

        stage.count("query that has copied records", 1);
        if let Some(need) =
            self.lacking(owner, sent_at, [format!("Read topic:{team}-in"), format!("Read sql:{team}_in")])
        {
            stage.violate(
                OWNER,
                format!("{team}-{owner}"),
                format!("it has a record from {sent_at}, when {owner} had lost {need}"),
            );
        }
    }
}

impl Checker for AccessChecker {
    fn observe_task(
        &mut self,
        stage: &mut Stage,
        origin: &Origin,
        task: usize,
        observation: Observation<'_>,
    ) {
        self.history.sample(stage);
        match observation {
            Observation::HttpReceived(id, HttpInput::Request(head)) => {
                if let Some(probe) = Probe::of(head).filter(|_| is_from_user(head)) {
                    self.audit.on_request(origin, probe);
                    self.open.insert((origin.clone(), task, id), (probe, stage.now()));
                }
            }
            Observation::HttpReceived(id, HttpInput::Closed(_)) => {
                _ = self.open.remove(&(origin.clone(), task, id))
            }
            Observation::HttpSent(id, effect) => self.on_sent(stage, &(origin.clone(), task, id), effect),
            Observation::Response { response: Response::DescribeAcls(_), sent, .. } => {
                _ = self.acls_read_at.insert((origin.clone(), task), sent)
            }
            Observation::Event(event @ Event { name: RECEIVED, .. }) => {
                self.on_received(stage, (origin, task), event)
            }
            Observation::Event(Event { name: "sent", .. }) => {
                self.sent_at.entry(origin.process.clone()).or_default().push(stage.now())
            }
            Observation::Event(event) => {
                entry_in(event).into_iter().for_each(|entry| self.audit.on_entry(stage, origin, entry))
            }
            _ => {}
        }
    }

    fn on_healed(&mut self, _: &mut Stage) {
        self.progress.is_healed.store(true, Ordering::Relaxed);
    }

    fn unfinished(&mut self, stage: &mut Stage) -> Option<String> {
        stored(stage).is_none().then(|| "the topics of the services cannot be read".to_owned())
    }

    fn check(&mut self, stage: &mut Stage) {
        let stored = stored(stage).expect("the run has finished");
        if let Some(probe) = self.forbidden.iter().find(|probe| stored.contains(&probe.marker())) {
            stage.violate(
                PERMISSION,
                probe.name(),
                format!("{:?} {} was refused, and has stored something", probe.action, probe.marker()),
            );
        }

        self.open.iter().for_each(|((origin, ..), (probe, _))| self.audit.on_unfinished(origin, *probe));
        self.audit.check(stage, &stored);
        for team in TEAMS {
            USERS.into_iter().for_each(|owner| self.check_query(stage, team, owner));
        }
    }
}

fn is_from_user(head: &RequestHead) -> bool {
    matches!(head.headers.get(AUTHORIZATION).and_then(parse_authorization), Some(Proof::Password(name, _)) if USERS.contains(&&*name))
}

/// The values in all topics that requests write to.
fn stored(stage: &Stage) -> Option<String> {
    let mut text = String::new();
    for topic in ["_schemas", "connect-configs", "hr-out", "shop-out"] {
        let values =
            committed_records(stage, DEFAULT_CLUSTER, topic)?.into_iter().filter_map(|record| record.value);
        values.for_each(|value| text.push_str(&String::from_utf8_lossy(&value)));
    }
    Some(text)
}
