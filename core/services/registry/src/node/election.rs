//! Elects the instance that writes, with the group protocol `sr` of Confluent's registry and Karapace.
//!
//! The election only chooses where writes go. Safety does not depend on it: see the writer.

use bytes::Bytes;
use klamm_client::Metadata;
use klamm_client::group::{
    Assignments, Generation, GroupMember, JoinedGroup, MemberCommand, MemberConfig, MemberOutcome, Protocol,
};
use klamm_service::http::Uri;
use klamm_service::{Client, Cx, Event, Input, Str, Timestamp, earliest};
use serde::{Deserialize, Serialize};

use super::setup::bounded;
use crate::config::RegistryConfig;
use crate::model::record::to_json;

const REJOIN_MS: i64 = 2_000;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum Leader {
    #[default]
    Unknown,
    This,
    /// Another instance, with its URL.
    Other(Str),
}

/// The metadata of a member.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct Identity {
    host: String,
    port: u16,
    master_eligibility: bool,
    scheme: String,
    version: i32,
}

impl Identity {
    fn new(url: Option<&str>, master_eligibility: bool) -> Self {
        let url: Uri = url.and_then(|url| url.parse().ok()).unwrap_or_default();
        let scheme = url.scheme_str().unwrap_or("http").to_owned();
        let port = url.port_u16().unwrap_or(if scheme == "https" { 443 } else { 80 });
        Self { host: url.host().unwrap_or_default().to_owned(), port, master_eligibility, scheme, version: 1 }
    }

    fn url(&self) -> String {
        format!("{}://{}:{}", self.scheme, self.host, self.port)
    }
}

/// The assignment, which is the same for all members.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Elected {
    error: i32,
    master: Option<String>,
    master_identity: Option<Identity>,
    version: i32,
}

#[derive(Clone, Debug)]
struct RegistryProtocol {
    identity: Identity,
    /// The member id of the last leader. It stays the leader while it is a member.
    incumbent: Option<String>,
}

impl Protocol for RegistryProtocol {
    type Assignment = Leader;

    fn protocol_type(&self) -> Str {
        "sr".into()
    }

    fn metadata(&mut self, _: i32) -> Vec<(Str, Bytes)> {
        vec![("v0".into(), to_json(&self.identity).into())]
    }

    fn assign(&mut self, group: &JoinedGroup, _: &Metadata) -> Assignments {
        let candidates = group.members.iter().filter_map(|member| {
            let identity: Identity = serde_json::from_slice(&member.metadata).ok()?;
            identity.master_eligibility.then(|| (member.member_id.to_string(), identity))
        });
        let (master, master_identity) = candidates
            .min_by_key(|(id, identity)| (self.incumbent.as_ref() != Some(id), identity.url()))
            .unzip();
        let elected = Bytes::from(to_json(&Elected { error: 0, master, master_identity, version: 1 }));
        Assignments::Ready(
            group.members.iter().map(|member| (member.member_id.clone(), elected.clone())).collect(),
        )
    }

    fn on_assignment(&mut self, generation: &Generation, assignment: &Bytes) -> Option<Leader> {
        let elected: Elected = serde_json::from_slice(assignment).ok()?;
        self.incumbent = elected.master;
        Some(match elected.master_identity {
            _ if self.incumbent.as_deref() == Some(&*generation.member_id) => Leader::This,
            Some(identity) => Leader::Other(identity.url().into()),
            None => Leader::Unknown,
        })
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Election {
    /// It stays the same during a rebalance, so that writes continue.
    pub(super) leader: Leader,
    /// Why the group has rejected this instance.
    rejection: Option<String>,
    member: Option<Client<GroupMember<RegistryProtocol>>>,
    join_at: Option<Timestamp>,
}

impl Election {
    pub(super) fn start(&mut self, now: Timestamp) {
        if self.member.is_none() {
            self.join_at = Some(now);
        }
    }

    /// Leaves the group, so that the others need not wait for the session timeout.
    pub(super) fn leave(&mut self, cx: &mut Cx<'_, ()>) {
        (self.leader, self.join_at) = (Leader::Unknown, None);
        self.member.iter_mut().for_each(|member| member.command(cx, MemberCommand::Close));
    }

    /// Why this instance cannot take part in the election.
    pub(super) fn problem(&self) -> Option<String> {
        let missing = self.member.as_ref().and_then(Client::missing_coordinator);
        missing.map(|missing| missing.to_string()).or_else(|| self.rejection.clone())
    }

    pub(super) fn has_left(&self) -> bool {
        self.member.is_none()
    }

    /// Returns whether the leader has changed.
    pub(super) fn drive(
        &mut self,
        cx: &mut Cx<'_, ()>,
        input: &mut Input<()>,
        config: &RegistryConfig,
    ) -> bool {
        if self.join_at.take_if(|at| *at <= cx.now.monotonic).is_some() {
            self.member = Some(join(cx, config));
        }
        self.member.iter_mut().for_each(|member| member.drive(cx, input));
        let before = self.leader.clone();
        while let Some(outcome) = self.member.as_mut().and_then(Client::outcome) {
            match outcome {
                MemberOutcome::Assigned(_, leader) => (self.leader, self.rejection) = (leader, None),
                MemberOutcome::Lost => self.leader = Leader::Unknown,
                MemberOutcome::Error(error) => {
                    cx.observe(Event::warn("cannot join the election").with("reason", error.to_string()));
                    (self.leader, self.rejection) = (Leader::Unknown, Some(error.to_string()));
                    self.join_at = Some(cx.now.monotonic.after_ms(REJOIN_MS));
                    self.member.take().into_iter().for_each(|member| member.close(cx));
                }
                MemberOutcome::Closed => self.member.take().into_iter().for_each(|member| member.close(cx)),
                _ => {}
            }
        }
        if self.leader != before {
            cx.observe(match &self.leader {
                Leader::This => Event::info("this instance is the leader"),
                Leader::Other(url) => Event::info("following the leader").with("url", url.clone()),
                Leader::Unknown => Event::warn("no leader is known"),
            });
        }
        self.leader != before
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.member.as_ref().and_then(Client::next_deadline), self.join_at])
    }
}

fn join(cx: &mut Cx<'_, ()>, config: &RegistryConfig) -> Client<GroupMember<RegistryProtocol>> {
    let identity = Identity::new(cx.instance.url.as_deref(), config.is_eligible);
    Client::new(cx, |cluster, rng| {
        let mut member = MemberConfig::new(bounded(cluster, config), config.group_id.clone());
        member.session_timeout_ms = config.session_timeout_ms;
        member.heartbeat_interval_ms = config.heartbeat_interval_ms.min(config.session_timeout_ms / 3).max(1);
        member.rebalance_timeout_ms = config.rebalance_timeout_ms;
        GroupMember::new(member, RegistryProtocol { identity, incumbent: None }, rng)
    })
}
