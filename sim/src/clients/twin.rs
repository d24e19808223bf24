//! A consumer whose `group.instance.id` another live consumer may use too, as when a process is replaced while it still runs.
//!
//! A consumer that was fenced sends some more requests under its old member id, and then joins again as a new process. The fencing monitor
//! checks the responses.
//!
//! Source: KIP-345, KIP-848.

use klamm_wire::messages::{ConsumerGroupHeartbeatRequest, OffsetCommitRequest, Request, Response};
use klamm_wire::{ErrorCode, Str};

use super::cluster::{Cluster, ClusterConfig, News};
use super::{ClientEffect, ClientInput, SimClient, classic, offsets};
use crate::checkers::groups::Membership;
use crate::clock::Time;
use crate::ledger::Ledger;
use crate::network::NodeId;
use crate::random::Stream;

/// How a consumer behaves.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TwinConfig {
    /// Tells the consumers apart.
    pub(crate) number: u64,
    /// The number of its instance id.
    pub(crate) instance: u64,
    pub(crate) is_classic: bool,
    pub(crate) session_ms: u64,
    /// It sends nothing after this time.
    pub(crate) until: Time,
}

/// The client.
#[derive(Clone, Debug)]
pub(crate) struct Twin {
    config: TwinConfig,
    cluster: Cluster<()>,
    me: Membership,
    /// How often it has started as a new process.
    starts: u32,
    /// The request that must come next; otherwise it sends a heartbeat, commits or leaves.
    next: Option<(i16, Request)>,
    is_busy: bool,
    next_at: Time,
    random: Stream,
}

impl Twin {
    pub(crate) fn new(seed: u64, bootstrap: &[NodeId], config: TwinConfig) -> Self {
        let mut random = Stream::numbered(seed, "twin", config.number);
        let (group, start): (Str, _) = ("twins".into(), Time::default().after_ms(random.below(1_000)));
        let timeout_ms = 2_000 + config.session_ms;
        let cluster =
            ClusterConfig { name: "twin", number: config.number, bootstrap, timeout_ms, partitions: &[] };
        let cluster = Cluster::new(seed, start, &cluster).coordinated_by(group.clone());
        let instance = Some(format!("twin-instance-{}", config.instance).into());
        let me = Membership { group, generation: 0, member_id: Str::default(), instance };
        let mut twin =
            Self { config, cluster, me, starts: 0, next: None, is_busy: false, next_at: start, random };
        twin.restart();
        twin
    }

    fn restart(&mut self) {
        self.starts += 1;
        let own_id = format!("twin-{}-{}", self.config.number, self.starts);
        self.me.member_id = if self.config.is_classic { Str::default() } else { own_id.into() };
        self.rejoin();
    }

    fn rejoin(&mut self) {
        self.me.generation = 0;
        let session_ms = i32::try_from(self.config.session_ms).expect("small");
        self.next =
            self.config.is_classic.then(|| (9, classic::join(&self.me, session_ms, session_ms).into()));
    }

    /// A heartbeat of the consumer protocol. The member gives up its partitions at once.
    fn heartbeat(&self, member_epoch: i32, topic: &Str) -> (i16, Request) {
        let request = ConsumerGroupHeartbeatRequest {
            group_id: self.me.group.clone(),
            member_id: self.me.member_id.clone(),
            member_epoch,
            instance_id: self.me.instance.clone(),
            rebalance_timeout_ms: 1_000,
            subscribed_topic_names: Some(vec![topic.clone()]),
            topic_partitions: Some(Vec::new()),
            ..ConsumerGroupHeartbeatRequest::default()
        };
        (1, request.into())
    }

    fn request(&mut self, ledger: &Ledger) -> (i16, Request) {
        let name = &ledger.partitions[0].name;
        match (self.next.clone(), self.random.below(10)) {
            (Some(next), _) => next,
            (None, 0..=2) if self.me.generation > 0 => {
                let commit = OffsetCommitRequest {
                    generation_id_or_member_epoch: self.me.generation,
                    member_id: self.me.member_id.clone(),
                    group_instance_id: self.me.instance.clone(),
                    ..offsets::commit_request(&self.me.group, name, 0)
                };
                (9, commit.into())
            }
            (None, 3) if self.config.is_classic => (3, classic::leave(&self.me).into()),
            // It releases the instance id, and goes on as if it had not.
            (None, 3) if self.me.generation > 0 => self.heartbeat(-2, &name.topic),
            (None, _) if self.config.is_classic => (3, classic::heartbeat(&self.me).into()),
            (None, _) => self.heartbeat(self.me.generation, &name.topic),
        }
    }

    fn on_response(&mut self, now: Time, response: &Response, ledger: &mut Ledger) {
        let error = match response {
            Response::JoinGroup(joined) if joined.error_code.is_none() => {
                (self.me.generation, self.me.member_id) = (joined.generation_id, joined.member_id.clone());
                self.next = Some((3, classic::sync(&self.me, classic::assign(joined, &[0])).into()));
                self.next_at = now;
                return;
            }
            Response::ConsumerGroupHeartbeat(heard)
                if heard.error_code.is_none() && heard.member_epoch < 0 =>
            {
                self.next_at = now.after_ms(self.random.below(self.config.session_ms));
                return;
            }
            Response::ConsumerGroupHeartbeat(heard) if heard.error_code.is_none() => {
                return self.me.generation = heard.member_epoch;
            }
            Response::SyncGroup(synced) if synced.error_code.is_none() => return self.next = None,
            Response::JoinGroup(it) => it.error_code,
            Response::SyncGroup(it) => it.error_code,
            Response::Heartbeat(it) => it.error_code,
            Response::LeaveGroup(it) => it.error_code,
            Response::ConsumerGroupHeartbeat(it) => it.error_code,
            Response::OffsetCommit(it) => offsets::outcome(it),
            _ => return self.cluster.answered_amiss(now, &"its group", response, ledger),
        };
        match error {
            ErrorCode::FENCED_INSTANCE_ID | ErrorCode::UNKNOWN_MEMBER_ID | ErrorCode::GROUP_ID_NOT_FOUND => {
                if self.random.chance(500_000) {
                    self.restart();
                    self.next_at = now.after_ms(self.random.below(self.config.session_ms));
                }
            }
            ErrorCode::REBALANCE_IN_PROGRESS
            | ErrorCode::ILLEGAL_GENERATION
            | ErrorCode::FENCED_MEMBER_EPOCH => self.rejoin(),
            error => self.cluster.on_error(now, error),
        }
    }
}

impl SimClient for Twin {
    fn handle(&mut self, now: Time, input: ClientInput, ledger: &mut Ledger, fx: &mut Vec<ClientEffect>) {
        self.cluster.hear(now, input, ledger, fx);
        while let Some(news) = self.cluster.news() {
            match news {
                News::Lost(_, requests) => self.is_busy &= requests.is_empty(),
                News::Answer(_, (), response, _) => {
                    self.is_busy = false;
                    self.on_response(now, &response, ledger);
                }
            }
        }
        if now >= self.config.until {
            self.config.until = Time::default();
            return;
        }
        self.cluster.keep_up(now, ledger, fx);
        if let Some(node) = self.cluster.coordinator().filter(|_| !self.is_busy && now >= self.next_at) {
            let (version, request) = self.request(ledger);
            (self.is_busy, self.next_at) =
                (true, now.after_ms(self.random.between(20, 20 + self.config.session_ms / 3)));
            self.cluster.send(now, node, version, request, (), fx);
        }
    }

    fn next_deadline(&self) -> Option<Time> {
        let waits = !self.is_busy && self.cluster.coordinator().is_some();
        let deadlines = self.cluster.next_deadline().into_iter().chain(waits.then_some(self.next_at));
        deadlines.min().filter(|at| *at < self.config.until)
    }

    fn wind_down(&mut self, _now: Time) {
        self.config.until = Time::default();
    }

    fn is_done(&self) -> bool {
        true
    }

    fn describe(&self) -> String {
        let Membership { generation, member_id, .. } = &self.me;
        format!(
            "twin-{}: member {member_id} of instance {} in epoch {generation}",
            self.config.number, self.config.instance
        )
    }

    fn clone_box(&self) -> Box<dyn SimClient> {
        Box::new(self.clone())
    }
}
