//! The worker's membership in its group: what it owns, which worker leads, and when to rebalance.

mod assignor;
mod membership;
mod protocol;

use std::collections::{BTreeMap, BTreeSet};

use klamm_client::group::{GroupMember, JoinedGroup, MemberCommand, MemberConfig, MemberOutcome};
use klamm_connect_api::{Cx, Input};
use klamm_connect_tasks::Unit;
use klamm_service::{Client, ClientSpec, Event, Timestamp, earliest};
use klamm_wire::Str;

use crate::config::Distributed;
use crate::flaw::WorkerFlaw;
use crate::storage::Configs;
use assignor::{Assignor, Members};
use membership::{Membership, SESSIONED};
use protocol::{Assignment, Subscription};

#[derive(Clone, Debug)]
pub(crate) enum GroupEvent {
    /// This worker computes the next assignment, after it has read the config topic up to this offset.
    Leading(i64),
    /// A rebalance has ended, based on the config topic up to this offset.
    Assigned(i64),
    Lost,
    Failed(String),
}

/// The result of the last rebalance.
#[derive(Clone, Debug)]
struct Settled {
    is_leader: bool,
    leader_url: Str,
    config_offset: i64,
}

/// In standalone mode there is no member, and the worker leads and owns everything.
#[derive(Clone, Debug, Default)]
pub(crate) struct Group {
    member: Option<Client<GroupMember<Membership>>>,
    settled: Option<Settled>,
    /// A group that waits for this worker's assignment.
    leading: Option<(JoinedGroup, BTreeMap<Str, Subscription>)>,
    assignor: Assignor,
    /// On the leader: the URL of each unit's worker, also for units that are being revoked.
    owners: BTreeMap<Unit, Str>,
    delay_ms: i32,
    wants_rejoin: bool,
    /// When the scheduled delay ends.
    rejoin_at: Option<Timestamp>,
    is_closed: bool,
    /// Whether a worker of the group does not sign its requests.
    pub(crate) is_unsessioned: bool,
    pub(crate) generation: i32,
    pub(crate) rebalances: u64,
}

impl Group {
    pub(crate) fn standalone() -> Self {
        let settled = Settled { is_leader: true, leader_url: Str::default(), config_offset: i64::MAX };
        Self { settled: Some(settled), ..Self::default() }
    }

    pub(crate) fn join(
        cx: &mut Cx<'_>,
        cluster: &ClientSpec,
        config: &Distributed,
        flaw: Option<WorkerFlaw>,
    ) -> Self {
        let url = cx.instance.url.as_ref().map(|url| format!("{url}/").into()).unwrap_or_default();
        let member = Client::open(cx, cluster.clone(), |cluster, rng| {
            let mut settings = MemberConfig::new(cluster, config.group_id.clone());
            settings.session_timeout_ms = config.session_timeout_ms;
            settings.heartbeat_interval_ms = config.heartbeat_interval_ms;
            settings.rebalance_timeout_ms = config.rebalance_timeout_ms;
            GroupMember::new(settings, Membership::new(url, config.is_sessioned, flaw), rng)
        });
        let member = Some(member.expect("the setup has used this cluster"));
        Self { member, delay_ms: config.rebalance_delay_ms, ..Self::default() }
    }

    pub(crate) fn owns(&self, unit: &Unit) -> bool {
        self.membership().map_or(self.settled.is_some(), |membership| membership.owns(unit))
    }

    pub(crate) fn is_member(&self) -> bool {
        self.settled.is_some()
    }

    pub(crate) fn is_leader(&self) -> bool {
        self.settled.as_ref().is_some_and(|settled| settled.is_leader)
    }

    pub(crate) fn is_stable(&self) -> bool {
        self.is_member() && self.member.as_ref().is_none_or(|member| member.machine().is_stable())
    }

    /// The URL of the leader, if it is known. It is empty for a leader without a listener.
    pub(crate) fn leader_url(&self) -> Option<&Str> {
        self.settled.as_ref().map(|settled| &settled.leader_url)
    }

    /// On the leader: the URL of the worker that runs a unit.
    pub(crate) fn owner_url(&self, unit: &Unit) -> Option<&Str> {
        self.owners.get(unit)
    }

    /// On the leader: whether any worker had a task of this connector in the last rebalance.
    pub(crate) fn has_tasks_of(&self, name: &Str) -> bool {
        self.owners.range(crate::unit::tasks_of(name)).next().is_some()
    }

    /// On the leader: the units that wait for a departed worker.
    pub(crate) fn held(&self) -> impl Iterator<Item = &Unit> {
        self.assignor.held().into_iter().flat_map(|(units, _)| units)
    }

    /// Whether the last rebalance has taken this version of the config topic into account.
    pub(crate) fn has_seen(&self, version: i64) -> bool {
        self.settled.as_ref().is_some_and(|settled| version <= settled.config_offset)
    }

    /// Whether this worker knows all that the last rebalance was based on.
    pub(crate) fn is_synced(&self, configs: &Configs) -> bool {
        let has_read = |settled: &Settled| self.member.is_none() || settled.config_offset <= configs.offset;
        self.settled.as_ref().is_some_and(has_read)
    }

    pub(crate) fn drive(&mut self, cx: &mut Cx<'_>, input: &mut Input) {
        if let Some(member) = &mut self.member {
            member.drive(cx, input);
        }
    }

    pub(crate) fn event(&mut self, cx: &mut Cx<'_>) -> Option<GroupEvent> {
        loop {
            return Some(match self.member.as_mut()?.outcome()? {
                MemberOutcome::Leading(group) => self.on_leading(group),
                MemberOutcome::Assigned(generation, assignment) => {
                    self.generation = generation.id;
                    self.is_unsessioned = *generation.protocol_name != *SESSIONED;
                    self.on_assigned(cx, assignment.leader == generation.member_id, assignment)
                }
                MemberOutcome::Lost => {
                    cx.observe(Event::warn(
                        "the worker has lost its group, and stops its connectors and tasks",
                    ));
                    (self.settled, self.leading) = (None, None);
                    self.resign();
                    GroupEvent::Lost
                }
                MemberOutcome::Error(error) => GroupEvent::Failed(format!(
                    "{error}; check that only Connect workers with connect.protocol=sessioned or compatible use this group.id"
                )),
                MemberOutcome::Closed => {
                    self.is_closed = true;
                    continue;
                }
                _ => continue,
            });
        }
    }

    /// Acts on the loaded config topic. `is_active` says whether a unit still runs here, and `is_draining` whether outdated
    /// tasks are stopping; a rejoin waits for both.
    pub(crate) fn advance(
        &mut self,
        cx: &mut Cx<'_>,
        configs: &Configs,
        is_active: impl Fn(&Unit) -> bool,
        is_draining: bool,
    ) {
        self.maybe_assign(cx, configs);
        let is_outdated = self.is_synced(configs) && !self.has_seen(configs.structure_version);
        self.wants_rejoin |= self.rejoin_at.take_if(|at| *at <= cx.now.monotonic).is_some();
        let may_rejoin = self.is_stable() && self.is_synced(configs) && !is_draining;
        let Some(member) = &mut self.member else { return };
        let has_released = member.with(cx, |member, _, _| {
            let membership = member.protocol_mut();
            membership.config_offset = configs.offset;
            if is_outdated {
                membership.give_up(|unit| !configs.contains(unit));
            }
            membership.release(is_active)
        });
        if (is_outdated || self.wants_rejoin) && may_rejoin && has_released {
            self.wants_rejoin = false;
            member.command(cx, MemberCommand::Rejoin);
        }
    }

    /// Joins again, so that the coordinator confirms the membership.
    pub(crate) fn rejoin(&mut self, cx: &mut Cx<'_>) {
        if let Some(member) = &mut self.member {
            member.command(cx, MemberCommand::Rejoin);
        }
    }

    /// Leaves the group, and says whether that is complete.
    pub(crate) fn leave(&mut self, cx: &mut Cx<'_>) -> bool {
        self.member.as_mut().is_none_or(|member| {
            member.command(cx, MemberCommand::Close);
            self.is_closed
        })
    }

    pub(crate) fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.member.as_ref().and_then(Client::next_deadline), self.rejoin_at])
    }

    fn membership(&self) -> Option<&Membership> {
        self.member.as_ref().map(|member| member.machine().protocol())
    }

    fn on_leading(&mut self, group: JoinedGroup) -> GroupEvent {
        let subscriptions: Option<BTreeMap<Str, Subscription>> = (group.members.iter())
            .map(|member| Some((member.member_id.clone(), Subscription::decode(&member.metadata)?)))
            .collect();
        let Some(subscriptions) = subscriptions else {
            return GroupEvent::Failed(
                "a member of the group is no Connect worker: choose another group.id".into(),
            );
        };
        let offset = highest_offset(&subscriptions);
        self.leading = Some((group, subscriptions));
        GroupEvent::Leading(offset)
    }

    fn on_assigned(&mut self, cx: &mut Cx<'_>, is_leader: bool, assignment: Assignment) -> GroupEvent {
        let Assignment { has_failed, leader_url, config_offset, assigned, revoked, delay_ms, .. } =
            assignment;
        let event = Event::info("rebalance completed")
            .with("generation", self.generation)
            .with("leader", leader_url.clone());
        cx.observe(
            event.with("assigned", assigned.len()).with("revoked", revoked.len()).with("delay_ms", delay_ms),
        );
        if !is_leader {
            self.resign();
        }
        self.rebalances += 1;
        self.leading = None;
        self.wants_rejoin = has_failed || !revoked.is_empty();
        self.rejoin_at = self.assignor.held().map(|(_, until)| *until);
        self.settled = Some(Settled { is_leader, leader_url, config_offset });
        GroupEvent::Assigned(config_offset)
    }

    fn resign(&mut self) {
        (self.assignor, self.owners, self.rejoin_at) = Default::default();
    }

    fn maybe_assign(&mut self, cx: &mut Cx<'_>, configs: &Configs) {
        let ready =
            self.leading.take_if(|(_, subscriptions)| highest_offset(subscriptions) <= configs.offset);
        let (Some((JoinedGroup { generation, .. }, subscriptions)), Some(member)) = (ready, &mut self.member)
        else {
            return;
        };
        let (leader, leader_url) = (generation.member_id, member.machine().protocol().url.clone());
        let members: Members = subscriptions.iter().map(|(id, it)| (id.clone(), it.owned.clone())).collect();
        let connectors_on = leader_url.is_empty().then_some(&leader);
        let changes =
            self.assignor.assign(cx.now.monotonic, self.delay_ms, &members, &configs.units(), connectors_on);
        let delay = self.assignor.held().map(|(_, until)| until.since(cx.now.monotonic).as_millis().max(1));
        let base = Assignment {
            leader,
            leader_url,
            config_offset: configs.offset,
            delay_ms: delay.map_or(0, |delay| delay.try_into().unwrap_or(i32::MAX)),
            ..Assignment::default()
        };
        let version = Membership::version(&generation.protocol_name);
        let mut assignments = BTreeMap::new();
        self.owners.clear();
        for (id, change) in changes {
            let Subscription { url, owned, .. } = &subscriptions[&id];
            let units: BTreeSet<&Unit> = owned.union(&change.assigned).collect();
            self.owners.extend(units.into_iter().map(|unit| (unit.clone(), url.clone())));
            let assignment =
                Assignment { assigned: change.assigned, revoked: change.revoked, ..base.clone() };
            assignments.insert(id, assignment.encode(version));
        }
        member.command(cx, MemberCommand::Assign(generation.id, assignments));
    }
}

fn highest_offset(subscriptions: &BTreeMap<Str, Subscription>) -> i64 {
    subscriptions.values().map(|subscription| subscription.config_offset).max().unwrap_or(0)
}
