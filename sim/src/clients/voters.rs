//! An operator who changes who votes in the metadata quorum: adds controllers, removes them, and replaces those whose
//! disk was replaced. Where voters are configured at first, it has them written down before. When the chaos is over it sees to it that those vote who should.
//!
//! It knows what whoever runs the machines knows: where controllers are found, and the directory of each disk. Who
//! votes it asks.

use std::collections::BTreeMap;

use klamm_core::edge::Address;
use klamm_core::sorted::SortedMap;
use klamm_core::types::{BrokerId, METADATA_TOPIC};
use klamm_wire::messages::add_raft_voter_request::Listener;
use klamm_wire::messages::describe_quorum_request::{PartitionData, TopicData};
use klamm_wire::messages::update_features_request::FeatureUpdateKey;
use klamm_wire::messages::{
    AddRaftVoterRequest, DescribeQuorumRequest, DescribeQuorumResponse, RemoveRaftVoterRequest, Response,
    UpdateFeaturesRequest,
};
use klamm_wire::{ErrorCode, Uuid};

use super::cluster::{Cluster, ClusterConfig, News};
use super::{ClientEffect, ClientInput, SimClient};
use crate::checkers::{Check, Violation};
use crate::clock::Time;
use crate::coverage::Point;
use crate::describe::plain;
use crate::ledger::{Ledger, VoterChange};
use crate::network::NodeId;
use crate::random::Stream;
use crate::waivers::{Scope, Subject};
use crate::world::address::CONTROLLER_LISTENER;

/// How voters are changed.
#[derive(Clone, Debug)]
pub struct VoterConfig {
    /// At first the configuration says who votes.
    pub are_configured: bool,
    /// Every controller, and where it is found.
    pub controllers: BTreeMap<BrokerId, Address>,
    /// Who votes in the end.
    pub target: Vec<BrokerId>,
    /// Milliseconds between operations, at most.
    pub pause_ms_max: u64,
    /// How likely a change is asked for while another one is not answered, in parts per million.
    pub hurry: u32,
    /// Until the chaos is over, nothing is changed later.
    pub until: Time,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Purpose {
    /// Raise kraft.version to 1.
    Raise,
    Describe,
    Change {
        change: VoterChange,
        asked_at: Time,
        /// The answer comes when the change is committed.
        waits: bool,
    },
}

/// The operator of the quorum.
#[derive(Clone, Debug)]
pub struct VoterOperator {
    config: VoterConfig,
    /// Voters stand in the log.
    are_recorded: bool,
    cluster: Cluster<Purpose>,
    /// Requests without an answer.
    busy: usize,
    /// Who votes, as was told last and not acted upon.
    voters: Option<SortedMap<BrokerId, Uuid>>,
    next_at: Time,
    ending: bool,
    done: bool,
    missing: String,
    random: Stream,
}

impl VoterOperator {
    /// An operator that starts at `start` and knows these brokers.
    pub fn new(seed: u64, start: Time, bootstrap: &[NodeId], config: VoterConfig) -> Self {
        let cluster =
            ClusterConfig { name: "voters", number: 0, bootstrap, timeout_ms: 4000, partitions: &[] };
        Self {
            cluster: Cluster::new(seed, start, &cluster),
            are_recorded: !config.are_configured,
            config,
            busy: 0,
            voters: None,
            next_at: start,
            ending: false,
            done: false,
            missing: "a response".to_owned(),
            random: Stream::new(seed, "voters"),
        }
    }

    fn pump(&mut self, now: Time, ledger: &mut Ledger, fx: &mut Vec<ClientEffect>) {
        self.cluster.keep_up(now, ledger, fx);
        let rests = !self.ending && now >= self.config.until;
        if rests {
            self.next_at = self.next_at.max(self.config.until);
            return;
        }
        if self.busy > 0 || self.next_at > now || self.done {
            return;
        }
        let Some(node) = self.cluster.anyone() else { return };
        if !self.are_recorded {
            self.busy += 1;
            return self.cluster.send(now, node, 2, raise_request(), Purpose::Raise, fx);
        }
        let Some(mut voters) = self.voters.take() else {
            self.busy += 1;
            return self.cluster.send(now, node, 2, describe_request(), Purpose::Describe, fx);
        };
        loop {
            let Some(change) = self.decide(&voters, ledger) else {
                self.next_at = now.after_ms(100);
                return;
            };
            self.ask(now, node, change, ledger, fx);
            // As if it were done: the next one comes before anybody knows.
            match change {
                VoterChange::Add((id, directory)) => voters.insert(id, directory),
                VoterChange::Remove((id, _)) => voters.remove(&id),
            };
            let is_calm = voters.iter().all(|(id, directory)| is_present(ledger, *id, *directory));
            if self.ending || !is_calm || self.busy >= 3 || !self.random.chance(self.config.hurry) {
                return;
            }
        }
    }

    /// What to change next. First who cannot vote any more.
    fn decide(&mut self, voters: &SortedMap<BrokerId, Uuid>, ledger: &Ledger) -> Option<VoterChange> {
        let add = |id: BrokerId| Some(VoterChange::Add((id, *ledger.voters.directories.get(&id)?)));
        let remove = |id: BrokerId| Some(VoterChange::Remove((id, *voters.get(&id)?)));
        let gone = voters.iter().find(|(id, directory)| !is_present(ledger, **id, **directory));
        if let Some((id, _)) = gone.filter(|_| voters.len() > 1) {
            return remove(*id);
        }
        if self.ending {
            let missing = self.config.target.iter().find(|id| !voters.contains_key(id));
            let surplus = voters.keys().find(|id| !self.config.target.contains(id));
            return missing.map_or_else(|| surplus.and_then(|id| remove(*id)), |id| add(*id));
        }
        let missing: Vec<BrokerId> =
            self.config.controllers.keys().filter(|id| !voters.contains_key(id)).copied().collect();
        let adds = !missing.is_empty() && (voters.len() < 2 || self.random.chance(600_000));
        if adds {
            return add(*self.random.pick(&missing));
        }
        let present: Vec<BrokerId> = voters.keys().copied().collect();
        if present.len() < 2 { None } else { remove(*self.random.pick(&present)) }
    }

    fn ask(
        &mut self,
        now: Time,
        node: NodeId,
        change: VoterChange,
        ledger: &mut Ledger,
        fx: &mut Vec<ClientEffect>,
    ) {
        ledger.voters.ask(now, change);
        self.busy += 1;
        match change {
            VoterChange::Add((id, directory)) => {
                let address = self.config.controllers[&id].clone();
                let listener =
                    Listener { name: CONTROLLER_LISTENER.into(), host: address.host, port: address.port };
                // Version 0 knows no other answer than that of a committed change.
                let version = i16::from(self.random.chance(700_000));
                let waits = version == 0 || self.ending || self.random.chance(500_000);
                let request = AddRaftVoterRequest {
                    cluster_id: None,
                    timeout_ms: i32::try_from(self.random.scaled(100, 3_000)).expect("small"),
                    voter_id: id,
                    voter_directory_id: directory,
                    listeners: vec![listener],
                    ack_when_committed: waits,
                };
                let purpose = Purpose::Change { change, asked_at: now, waits };
                self.cluster.send(now, node, version, request, purpose, fx);
            }
            VoterChange::Remove((voter_id, voter_directory_id)) => {
                let request = RemoveRaftVoterRequest { cluster_id: None, voter_id, voter_directory_id };
                let purpose = Purpose::Change { change, asked_at: now, waits: true };
                self.cluster.send(now, node, 0, request, purpose, fx);
            }
        }
    }

    fn on_answer(&mut self, now: Time, purpose: Purpose, response: &Response, ledger: &mut Ledger) {
        self.next_at = now.after_ms(self.random.below(self.config.pause_ms_max + 1));
        let error = match (purpose, response) {
            (Purpose::Describe, Response::DescribeQuorum(answer)) => return self.see(now, answer, ledger),
            (Purpose::Raise, Response::UpdateFeatures(answer)) => {
                return self.on_raised(now, answer.error_code, ledger);
            }
            (Purpose::Change { change: VoterChange::Add(_), .. }, Response::AddRaftVoter(answer)) => {
                answer.error_code
            }
            (Purpose::Change { change: VoterChange::Remove(_), .. }, Response::RemoveRaftVoter(answer)) => {
                answer.error_code
            }
            (purpose, response) => {
                return self.cluster.answered_amiss(now, &purpose, response, ledger);
            }
        };
        let Purpose::Change { change, asked_at, waits } = purpose else { unreachable!("described above") };
        ledger.voters.settle(asked_at, change);
        match (change, error) {
            (change, ErrorCode::NONE) => {
                if waits && !ledger.voters.was_made(asked_at, change) {
                    let sentence =
                        format!("the voter change {} was confirmed, but never committed", plain(&change));
                    ledger.raise_in_metadata(Check::Meta, now, "voters", sentence);
                }
                ledger.coverage.hit(match change {
                    VoterChange::Add(_) => Point::VoterAdded,
                    VoterChange::Remove(_) => Point::VoterRemoved,
                });
            }
            // Another change is under way; or the new voter has not everything yet.
            (_, ErrorCode::REQUEST_TIMED_OUT) => ledger.coverage.hit(Point::VoterChangePutOff),
            // What was given up before was done after all; or several were removed in a hurry.
            (VoterChange::Add(_), ErrorCode::DUPLICATE_VOTER)
            | (VoterChange::Remove(_), ErrorCode::VOTER_NOT_FOUND | ErrorCode::INVALID_REQUEST) => {}
            (_, error) if error.is_retriable() => {
                self.cluster.on_error(now, error);
                self.cluster.change_contact();
            }
            (change, error) => {
                let sentence = format!(
                    "the voter change {change} was rejected with {}",
                    error.name(),
                    change = plain(&change)
                );
                // Damage may have taken the record of the voters, and `kraft.version` with it. It explains no other error.
                let subject = if error == ErrorCode::UNSUPPORTED_VERSION {
                    Subject::of(Scope::metadata())
                } else {
                    Subject::default()
                };
                ledger.raise(Violation::new(Check::Meta, now, "voters", sentence), &subject);
            }
        }
    }

    fn on_raised(&mut self, now: Time, error: ErrorCode, ledger: &mut Ledger) {
        match error {
            ErrorCode::NONE => {
                self.are_recorded = true;
                ledger.coverage.hit(Point::VotersRecorded);
                if !ledger.voters.are_recorded() {
                    let sentence = "kraft.version 1 was confirmed, but no voters record was committed";
                    ledger.raise_in_metadata(Check::Meta, now, "voters", sentence);
                }
            }
            // The leader has not heard of all voters yet; or it takes long.
            ErrorCode::INVALID_UPDATE_VERSION | ErrorCode::REQUEST_TIMED_OUT => {
                "all voters to be known".clone_into(&mut self.missing);
                ledger.coverage.hit(Point::VoterChangePutOff);
            }
            error if error.is_retriable() => {
                self.cluster.on_error(now, error);
                self.cluster.change_contact();
            }
            error => {
                let sentence = format!("kraft.version 1 was rejected with {}", error.name());
                ledger.violate(Check::Meta, now, "voters", sentence);
            }
        }
    }

    /// Who votes, as the leader says.
    fn see(&mut self, now: Time, answer: &DescribeQuorumResponse, ledger: &Ledger) {
        let partition = answer.topics.first().and_then(|topic| topic.partitions.first());
        let partition = partition.filter(|partition| partition.error_code == ErrorCode::NONE);
        let Some(partition) = partition.filter(|_| answer.error_code == ErrorCode::NONE) else {
            "the voter set".clone_into(&mut self.missing);
            self.next_at = now.after_ms(100);
            return self.cluster.change_contact();
        };
        let voters: SortedMap<BrokerId, Uuid> = partition
            .current_voters
            .iter()
            .map(|voter| (voter.replica_id, voter.replica_directory_id))
            .collect();
        if self.ending {
            self.done = voters.keys().eq(&self.config.target)
                && voters.iter().all(|(id, directory)| is_present(ledger, *id, *directory));
            self.missing =
                format!("the voters {} (currently {})", plain(&self.config.target), plain(&voters.keys()));
            self.next_at = now;
        }
        self.voters = Some(voters);
    }
}

/// Whether a voter's disk is the one that its machine has.
fn is_present(ledger: &Ledger, id: BrokerId, directory: Uuid) -> bool {
    ledger.voters.directories.get(&id).is_none_or(|present| *present == directory)
}

fn raise_request() -> UpdateFeaturesRequest {
    let update = FeatureUpdateKey {
        feature: "kraft.version".into(),
        max_version_level: 1,
        upgrade_type: 1,
        ..FeatureUpdateKey::default()
    };
    UpdateFeaturesRequest { timeout_ms: 2000, feature_updates: vec![update], validate_only: false }
}

fn describe_request() -> DescribeQuorumRequest {
    let partitions = vec![PartitionData { partition_index: 0 }];
    DescribeQuorumRequest { topics: vec![TopicData { topic_name: METADATA_TOPIC.into(), partitions }] }
}

impl SimClient for VoterOperator {
    fn handle(&mut self, now: Time, input: ClientInput, ledger: &mut Ledger, fx: &mut Vec<ClientEffect>) {
        self.cluster.hear(now, input, ledger, fx);
        while let Some(news) = self.cluster.news() {
            match news {
                // What was asked may have been done, or may be later; who votes is asked again.
                News::Lost(_, purposes) => self.busy -= purposes.len(),
                News::Answer(_, purpose, response, _) => {
                    self.busy -= 1;
                    self.on_answer(now, purpose, &response, ledger);
                }
            }
        }
        self.pump(now, ledger, fx);
    }

    fn next_deadline(&self) -> Option<Time> {
        let waits = self.busy == 0 && !self.done && self.cluster.anyone().is_some();
        let rests = !self.ending && self.next_at >= self.config.until;
        [self.cluster.next_deadline(), (waits && !rests).then_some(self.next_at)].into_iter().flatten().min()
    }

    fn wind_down(&mut self, _now: Time) {
        self.ending = true;
    }

    fn is_done(&self) -> bool {
        self.ending && self.done && self.busy == 0
    }

    fn describe(&self) -> String {
        format!("{}, {} unanswered, waits for {}", self.cluster.client_id(), self.busy, self.missing)
    }

    fn clone_box(&self) -> Box<dyn SimClient> {
        Box::new(self.clone())
    }
}
