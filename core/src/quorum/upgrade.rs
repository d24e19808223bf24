//! kraft.version: configured voters become voters that stand in the log, while the cluster runs.
//!
//! A configuration names the voters, and not their disks. So under kraft.version 0 every voter tells each new leader
//! which disk it has, where it is found and what it works at; the leader keeps that in memory. When it knows all of
//! them, one batch may begin the new version and name the same voters anew: each majority of the one set is a majority
//! of the other.
//!
//! There is no way back.
//!
//! Source: KIP-853. Kafka: `LeaderState.maybeAppendUpgradedKRaftVersion`, `UpdateVoterHandler`.

use alloc::format;
use alloc::string::String;

use klamm_wire::ErrorCode;
use klamm_wire::messages::UpdateFeaturesRequest;

use super::Quorum;
use super::event::QuorumTurn;
use super::leader::Leader;
use super::reply::Origin;
use super::state::Role;
use super::store::StateVersion;
use super::voter_change::{KRAFT_VERSIONS, Kind, Refusal};
use super::voters::{Endpoint, Membership, ReplicaKey, VoterNode, VoterSet};
use crate::config::Config;
use crate::flaw::Flaw;
use crate::types::BrokerId;

/// The level of kraft.version, as the leader of the quorum knows it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct KraftVersion {
    /// What the newest record says, committed or not.
    pub(crate) level: i16,
    /// Why it cannot be raised now: one sentence for the operator.
    pub(crate) obstacle: Option<String>,
}

impl Quorum {
    /// Whether voters stand in the log (1) or are configured (0).
    pub(crate) fn kraft_level(&self) -> i16 {
        self.voters.latest().version as i16
    }

    /// Whether there are other voters.
    pub(crate) fn has_company(&self) -> bool {
        self.voters.latest().voters.len() > 1
    }

    /// The level of kraft.version, and what is in the way of the next one.
    pub(crate) fn kraft_version(&self, config: &Config) -> KraftVersion {
        let level = self.kraft_level();
        let is_static = self.voters.latest().version == StateVersion::Static;
        KraftVersion { level, obstacle: is_static.then(|| self.recorded_voters(config).err()).flatten() }
    }

    /// A configured voter says which disk it has and where it is found.
    ///
    /// # Errors
    /// `VOTER_NOT_FOUND`: it is not configured here.
    pub(super) fn note_voter(&mut self, id: BrokerId, node: VoterNode) -> Result<(), Refusal> {
        if self.voters.latest().voters.key(id).is_none() {
            return Err((ErrorCode::VOTER_NOT_FOUND, "no configured voter has this id"));
        }
        let Role::Leader(leader) = &mut self.role else { unreachable!("the role was checked to be Leader") };
        leader.reported_voters.insert(id, node);
        Ok(())
    }

    /// The configured voters as records name them.
    ///
    /// # Errors
    /// Who has not said enough of itself.
    fn recorded_voters(&self, config: &Config) -> Result<VoterSet, String> {
        let Role::Leader(leader) = &self.role else {
            return Err("This controller is not the quorum leader.".into());
        };
        let own = VoterNode {
            directory: self.identity.directory_id,
            endpoints: Endpoint::of_node(config),
            kraft_versions: KRAFT_VERSIONS,
        };
        let mut recorded = VoterSet::default();
        for id in self.voters.latest().voters.ids() {
            let node = if id == config.node_id { Some(&own) } else { leader.reported_voters.get(&id) };
            let Some(node) = node else {
                if config.has_flaw(Flaw::SilentVoterLeftOut) {
                    continue;
                }
                return Err(format!("Voter {id} has not sent its endpoints to the leader yet."));
            };
            let (min, max) = node.kraft_versions;
            if !(min..=max).contains(&(StateVersion::Dynamic as i16)) {
                return Err(format!("Voter {id} supports versions {min} to {max}."));
            }
            recorded.0.insert(id, node.clone());
        }
        Ok(recorded)
    }

    /// Begins kraft.version 1. The controller has checked the request, and everything else that it asks for is
    /// committed; it is answered when this is, too.
    ///
    /// # Errors
    /// `NOT_CONTROLLER`; `INVALID_UPDATE_VERSION`; `REQUEST_TIMED_OUT`: it is not committed yet, and may be later.
    pub(super) fn on_upgrade(
        &mut self,
        turn: &mut QuorumTurn<'_, '_>,
        origin: Origin,
        request: &UpdateFeaturesRequest,
    ) {
        let features = request.feature_updates.iter().map(|update| update.feature.clone()).collect();
        let change = self.new_change(turn, Kind::Upgrade(features), origin, request.timeout_ms.into());
        if let Err(refusal) = self.check_leads(None) {
            return change.refuse(turn, refusal);
        }
        if self.voters.latest().version == StateVersion::Dynamic {
            let committed = self.high_watermark - 1;
            let offset = self.voters.uncommitted(self.high_watermark).unwrap_or(committed);
            return self.wait_for_change(change.at(offset));
        }
        match self.recorded_voters(turn.cx.config) {
            Ok(voters) => {
                let membership = Membership { version: StateVersion::Dynamic, voters };
                let records = membership.to_records();
                self.change_voters(turn, change, &membership, &records);
                let Role::Leader(leader) = &mut self.role else {
                    unreachable!("the role was checked to be Leader")
                };
                leader.know_disks(&membership.voters);
            }
            Err(_) => {
                let why = "a voter has not sent its endpoints to the leader yet";
                change.refuse(turn, (ErrorCode::INVALID_UPDATE_VERSION, why));
            }
        }
    }
}

impl Leader {
    /// Voters were filed by their ids alone while their disks were not recorded.
    fn know_disks(&mut self, voters: &VoterSet) {
        let known = |key: ReplicaKey| voters.key(key.id).filter(|voter| voter.fits(key)).unwrap_or(key);
        let progress = core::mem::take(&mut self.progress);
        self.progress = progress.into_iter().map(|(key, progress)| (known(key), progress)).collect();
    }
}
