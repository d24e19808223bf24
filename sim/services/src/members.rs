//! Members that do not consume: `GroupMember` with a protocol of its own, and the member of a streams group (KIP-1071).

use std::collections::{BTreeMap, BTreeSet};

use klamm_client::Metadata;
use klamm_client::flaw::ClientFlaw;
use klamm_client::group::streams::{
    StreamsCommand, StreamsConfig, StreamsMember, StreamsOutcome, Subtopology, Tasks, Topology,
};
use klamm_client::group::{
    Assignments, Generation, GroupMember, JoinedGroup, MemberCommand, MemberConfig, MemberOutcome, Protocol,
    RevocationId,
};
use klamm_core::config::Config;
use klamm_service::{Bytes, Client, Cx, DEFAULT_CLUSTER, Halt, Input, Service, Str, Timestamp, earliest};
use klamm_sim::random::Stream;
use klamm_sim::workload::Activity;
use klamm_sim_host::{
    Bug, CheckCode, Checker, Cluster, Draw, Observation, Origin, Process, Stage, Topic, Workload, host,
};

use crate::groups::{REVOCATION_NOT_AWAITED, short_sessions};
use crate::ownership::{OWNER, Ownership, REBALANCE_TIMEOUT_MS, REVOCATION_TIMEOUT_MS, REVOKE, Step};
use crate::support::{ERROR, client_flaw, event, start_time, unexpected, within};

const TOPIC: &str = "input";
const IGNORES_LOSS: Bug =
    Bug::new("loss-ignored", "the owner keeps its tasks although the client reports them as lost");

pub(crate) struct Members;

impl Workload for Members {
    fn name(&self) -> &str {
        "members"
    }

    fn description(&self) -> &str {
        "members of a classic group with its own protocol, or of a streams group (KIP-1071)"
    }

    fn checks(&self) -> &[CheckCode] {
        &[OWNER, REVOKE, ERROR]
    }

    fn bugs(&self) -> &[Bug] {
        &[REVOCATION_NOT_AWAITED, IGNORES_LOSS]
    }

    fn clusters(&self, draw: &mut Draw) -> Vec<Cluster> {
        vec![Cluster::new(DEFAULT_CLUSTER).topic(Topic::new(TOPIC, draw.partitions(2, 5)))]
    }

    fn configure(&self, random: &mut Stream, config: &mut Config) {
        short_sessions(random, config);
    }

    fn start(&self, stage: &mut Stage) -> Box<dyn Activity> {
        let settings = Settings {
            is_streams: stage.draw().random.chance(500_000),
            tasks: stage.clusters()[0].topics[0].partitions,
            session_ms: stage.draw().between(600, 2_500),
            flush_ms: *stage.draw().random.pick(&[20, 500, 4_000]),
            flaw: client_flaw(stage),
            ignores_loss: stage.has_bug(IGNORES_LOSS.name),
        };
        let mut processes = Vec::new();
        for index in 0..stage.draw().between(2, 4) {
            let process = Process::new(format!("node-{index}"), move |cx| Owner::new(cx, settings));
            processes.push(process.starting_at(start_time(stage, index)));
        }
        let checker = MemberChecker(Ownership::default());
        host(stage, processes, checker)
    }
}

#[derive(Clone, Copy, Debug)]
struct Settings {
    is_streams: bool,
    tasks: u32,
    session_ms: u32,
    /// The longest time to confirm a revocation. It may exceed the client's timeout.
    flush_ms: u32,
    flaw: Option<ClientFlaw>,
    ignores_loss: bool,
}

/// An eager protocol that deals tasks to the members. An assignment has one byte for each task.
#[derive(Clone, Debug)]
struct Deal {
    tasks: u32,
    defers: bool,
}

impl Deal {
    fn assignments(&self, group: &JoinedGroup) -> BTreeMap<Str, Bytes> {
        let (count, shift) = (group.members.len(), group.generation.id.unsigned_abs() as usize);
        let tasks =
            |index| (0..self.tasks as u8).filter(move |task| (usize::from(*task) + shift) % count == index);
        group
            .members
            .iter()
            .enumerate()
            .map(|(index, it)| (it.member_id.clone(), tasks(index).collect()))
            .collect()
    }
}

impl Protocol for Deal {
    type Assignment = Vec<i32>;

    fn protocol_type(&self) -> Str {
        "deal".into()
    }

    fn metadata(&mut self, _: i32) -> Vec<(Str, Bytes)> {
        vec![("in-turn".into(), Bytes::new())]
    }

    fn assign(&mut self, group: &JoinedGroup, _: &Metadata) -> Assignments {
        if self.defers { Assignments::Deferred } else { Assignments::Ready(self.assignments(group)) }
    }

    fn on_assignment(&mut self, _: &Generation, assignment: &Bytes) -> Option<Vec<i32>> {
        Some(assignment.iter().map(|task| i32::from(*task)).collect())
    }
}

#[derive(Clone, Debug)]
enum Member {
    Classic(Box<Client<GroupMember<Deal>>>),
    Streams(Box<Client<StreamsMember>>),
}

#[derive(Clone, Debug)]
struct Owner {
    settings: Settings,
    member: Member,
    owned: BTreeSet<i32>,
    /// A revocation, its tasks, and when they are flushed.
    revocation: Option<(RevocationId, Vec<i32>, Timestamp)>,
    is_closing: bool,
}

fn active(tasks: &Tasks) -> Vec<i32> {
    tasks.active.iter().map(|task| task.partition).collect()
}

impl Owner {
    fn new(cx: &mut Cx<'_, ()>, settings: Settings) -> Self {
        let member = if settings.is_streams {
            Member::Streams(Box::new(Client::new(cx, |cluster, rng| {
                let only = Subtopology {
                    subtopology_id: "0".into(),
                    source_topics: vec![TOPIC.into()],
                    ..Default::default()
                };
                let (process_id, topology) =
                    (cluster.client_id.clone(), Topology { epoch: 0, subtopologies: vec![only] });
                let mut config = StreamsConfig::new(cluster, "nodes".into(), process_id, topology);
                config.rebalance_timeout_ms = REBALANCE_TIMEOUT_MS;
                (config.revocation_timeout_ms, config.flaw) = (Some(REVOCATION_TIMEOUT_MS), settings.flaw);
                StreamsMember::new(config, rng)
            })))
        } else {
            let protocol = Deal { tasks: settings.tasks, defers: cx.rng.below(2) == 0 };
            Member::Classic(Box::new(Client::new(cx, |cluster, rng| {
                let mut config = MemberConfig::new(cluster, "nodes".into());
                (config.session_timeout_ms, config.heartbeat_interval_ms) =
                    (settings.session_ms, settings.session_ms / 4);
                config.rebalance_timeout_ms = REBALANCE_TIMEOUT_MS;
                (config.revocation_timeout_ms, config.flaw) = (Some(REVOCATION_TIMEOUT_MS), settings.flaw);
                GroupMember::new(config, protocol, rng)
            })))
        };
        Self { settings, member, owned: BTreeSet::new(), revocation: None, is_closing: false }
    }

    fn change(&mut self, cx: &mut Cx<'_, ()>, step: Step, tasks: Vec<i32>) {
        if step == Step::Assigned && !self.is_closing {
            self.owned.extend(&tasks);
            return step.report(cx, tasks);
        }
        self.revocation = None;
        if step != Step::Lost || !self.settings.ignores_loss {
            step.report(cx, tasks.into_iter().filter(|task| self.owned.remove(task)));
        }
    }

    fn begin_revocation(&mut self, cx: &mut Cx<'_, ()>, id: RevocationId, tasks: Vec<i32>) {
        Step::Revoking.report(cx, tasks.iter().copied());
        self.revocation = Some((id, tasks, within(cx, self.settings.flush_ms)));
    }

    /// Handles one outcome; `None` if there is none.
    fn take_outcome(&mut self, cx: &mut Cx<'_, ()>) -> Option<()> {
        let all = self.owned.iter().copied().collect();
        match &mut self.member {
            Member::Classic(client) => match client.outcome()? {
                MemberOutcome::Leading(group) => {
                    let assignments = client.machine().protocol().assignments(&group);
                    client.command(cx, MemberCommand::Assign(group.generation.id, assignments));
                }
                MemberOutcome::Assigned(_, tasks) => self.change(cx, Step::Assigned, tasks),
                MemberOutcome::Revoking(id) => self.begin_revocation(cx, id, all),
                MemberOutcome::Revoked => self.change(cx, Step::Revoked, all),
                MemberOutcome::Lost => self.change(cx, Step::Lost, all),
                MemberOutcome::Error(error) => unexpected(cx, error),
                MemberOutcome::Closed => cx.halt(Halt::Done),
                _ => {}
            },
            Member::Streams(client) => match client.outcome()? {
                StreamsOutcome::Assigned(tasks) => self.change(cx, Step::Assigned, active(&tasks)),
                StreamsOutcome::Revoking(id, tasks) => self.begin_revocation(cx, id, active(&tasks)),
                StreamsOutcome::Revoked(tasks) => self.change(cx, Step::Revoked, active(&tasks)),
                StreamsOutcome::Lost(tasks) => self.change(cx, Step::Lost, active(&tasks)),
                StreamsOutcome::Error(error) => unexpected(cx, error),
                StreamsOutcome::Closed => cx.halt(Halt::Done),
                _ => {}
            },
        }
        Some(())
    }

    fn command(&mut self, cx: &mut Cx<'_, ()>, classic: MemberCommand, streams: StreamsCommand) {
        match &mut self.member {
            Member::Classic(client) => client.command(cx, classic),
            Member::Streams(client) => client.command(cx, streams),
        }
        while self.take_outcome(cx).is_some() {}
    }
}

impl Service for Owner {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, mut input: Input<()>) {
        match &mut self.member {
            Member::Classic(client) => client.drive(cx, &mut input),
            Member::Streams(client) => client.drive(cx, &mut input),
        }
        while self.take_outcome(cx).is_some() {}
        if input == Input::Stop {
            self.is_closing = true;
            self.change(cx, Step::Left, self.owned.iter().copied().collect());
            self.command(cx, MemberCommand::Close, StreamsCommand::Close);
        } else if let Some((id, tasks, _)) = self.revocation.take_if(|(.., at)| *at <= cx.now.monotonic) {
            Step::Confirmed.report(cx, tasks);
            self.command(cx, MemberCommand::ConfirmRevocation(id), StreamsCommand::ConfirmRevocation(id));
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        let client = match &self.member {
            Member::Classic(client) => client.next_deadline(),
            Member::Streams(client) => client.next_deadline(),
        };
        earliest([client, self.revocation.as_ref().map(|(.., at)| *at)])
    }
}

struct MemberChecker(Ownership);

impl Checker for MemberChecker {
    fn observe(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        event(stage, origin, observation);
        self.0.observe(stage, origin, observation);
    }

    fn unfinished(&mut self, stage: &mut Stage) -> Option<String> {
        self.0.unsettled(stage.clusters()[0].topics[0].partitions)
    }
}
