//! What a seed stands for: machines, configuration, workload and faults, drawn anew for every run.
//!
//! All bounds are drawn small, so that segments roll, sessions are evicted, leaders change and records expire
//! within seconds of simulated time. Each group of draws has a stream of its own.

mod access;
mod calm;
mod cluster;
mod config;
mod copies;
mod focus;
mod groups;
pub(crate) mod hosting;
mod journal;
mod lifetimes;
mod limits;
mod logins;
mod operators;
mod pipelines;
mod rare;
mod senders;
mod show;
pub(crate) mod small;
mod topics;
mod workload;

use std::collections::BTreeSet;

use klamm_core::config::Config;
use klamm_core::edge::ListenerKind;
use klamm_core::flaw::Flaw;
use klamm_core::format::{InitialVoter, InitialVoters};
use klamm_wire::Uuid;

use crate::clients::admin::NewTopic;
use crate::clock::{Clock, DRIFT_MAX, Time};
use crate::disk::Latency;
use crate::faults::{FaultKind, Mix, TABLE, Wanted};
use crate::network::{NetworkConfig, NodeId};
use crate::random::Stream;
use crate::world::address::address;

pub use crate::faults::SWARM;
pub use calm::CALM;
pub(crate) use calm::find as calm;
use focus::{ClientKind, Focus};
pub(crate) use hosting::hosted_credentials;
use workload::Workload;

/// In so many of a million clusters whose voters are configured, they come to stand in the log while the chaos lasts.
const RAISE_CHANCE: u32 = 400_000;

/// So many runs in a million are those of clusters, unless it is asked for otherwise.
const CLUSTER_CHANCE: u32 = 600_000;

/// In so many of a million runs the chaos lasts for 16 to 30 seconds; in the others it is shorter.
const LONG_CHANCE: u32 = 40_000;

/// So many of a million runs with a focus have one of its faults.
const FOCUS_FAULT_CHANCE: u32 = 650_000;

/// Other faults are so many times rarer there.
const OTHER_FAULTS_RARER: u32 = 8;

/// The number of the topic of transactors: everybody's are the ones before.
const TRANSACTIONS: usize = 3;
/// The number of the topic that pipelines write to.
const PROCESSED: usize = 4;
/// So many topics there may be.
pub(crate) const TOPICS: usize = 5;

/// How large the worlds of a campaign are.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Size {
    /// As the seed says.
    #[default]
    Any,
    /// One machine that is a whole cluster.
    One,
    /// Several machines.
    Many,
    /// One machine or a few, and next to nothing that happens.
    Small,
    /// Several machines, and the copies on one of them are damaged.
    Damaged,
}

impl Size {
    /// All of them.
    pub const ALL: [Self; 5] = [Self::Any, Self::One, Self::Many, Self::Small, Self::Damaged];

    /// The word people use.
    pub fn word(self) -> &'static str {
        match self {
            Self::Any => "any",
            Self::One => "one",
            Self::Many => "many",
            Self::Small => "small",
            Self::Damaged => "damaged",
        }
    }

    /// The size of that word.
    pub fn parse(word: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|size| size.word() == word)
    }
}

/// One machine of a run.
#[derive(Clone, Debug)]
pub struct MachinePlan {
    /// Configuration of its node.
    pub config: Config,
    /// Its disk.
    pub latency: Latency,
    /// Nanoseconds per second, and milliseconds: how wrong its clocks are.
    pub clock: (i64, i64),
    /// What its disk is prepared with, if the voters of the quorum stand in its log.
    pub format: Option<Format>,
}

/// What a disk is prepared with.
#[derive(Clone, Debug)]
pub struct Format {
    /// `directory.id`.
    pub directory: Uuid,
    /// Who votes, where this machine has to know it from the start.
    pub voters: InitialVoters,
}

impl MachinePlan {
    /// The machine's clocks.
    pub fn clock(&self) -> Clock {
        Clock::new(self.clock.0, self.clock.1)
    }

    /// The files of its prepared disk.
    pub(crate) fn files(&self) -> Vec<(String, Vec<bytes::Bytes>)> {
        let Some(Format { directory, voters }) = &self.format else { return Vec::new() };
        let cluster_id = self.config.cluster_id.clone().expect("clusters are named");
        klamm_core::format::files(&self.config, cluster_id, *directory, voters)
    }
}

/// Everything drawn for one run.
#[derive(Clone, Debug)]
pub struct Plan {
    /// Drawn from.
    pub seed: u64,
    /// What is drawn while the run lasts is drawn from this one: the seed, unless other luck is asked for.
    pub luck: u64,
    /// The machines, in the order of their names.
    pub machines: Vec<MachinePlan>,
    /// The network.
    pub network: NetworkConfig,
    /// Which faults there may be.
    pub mix: Mix,
    /// Index into the faults' table, and the longest gap between two strikes in milliseconds.
    pub faults: Vec<(usize, u64)>,
    /// Faults that strike when they are wanted.
    pub wanted: Vec<Wanted>,
    /// How long the chaos lasts.
    pub chaos_ms: u64,
    /// Who votes in the metadata quorum at first.
    pub first_voters: Vec<NodeId>,
    /// The one machine whose copies are damaged, in runs of that kind.
    pub victim: Option<NodeId>,
    focus: &'static Focus,
    workload: Workload,
    /// The topics of the workload that the cluster hosts.
    hosted_topics: Vec<NewTopic>,
    /// What is left out of it.
    pub cuts: Cuts,
}

/// What is left out of a run, so that less happens in it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cuts {
    /// Clients, by their place in the workload; the first one creates the topics and stays.
    pub clients: BTreeSet<usize>,
    /// Turns of faults: index into the table, and how often the fault had its turn before.
    pub strikes: BTreeSet<(usize, u32)>,
    /// The chaos lasts no longer.
    pub chaos_ms: Option<u64>,
    /// It lasts at least so long, unless it may not.
    pub lasts_ms: Option<u64>,
    /// What is healed has no longer to come to rest.
    pub patience_ms: Option<u64>,
    /// Nobody sends more records, or begins more transactions.
    pub records: Option<u32>,
    /// There are no more machines.
    pub machines: Option<usize>,
    /// Topics, by number; one of everybody's stays. The others, of transactions and of pipelines, go with their clients.
    pub topics: BTreeSet<usize>,
    /// No topic has more partitions.
    pub partitions: Option<u32>,
    /// What nodes do less often: places in [`CALM`].
    pub calm: BTreeSet<usize>,
    /// The same machines, clients and faults, and other luck: latencies, choices and strikes are drawn anew.
    pub luck: Option<u64>,
    /// The faults that the seed draws are skipped until the cluster has started.
    pub start_up_faults: bool,
}

impl Plan {
    /// Draws a run.
    pub fn draw(seed: u64, flaw: Option<Flaw>, size: Size) -> Self {
        Self::draw_without(seed, flaw, size, &Cuts::default())
    }

    /// Draws a run and leaves things out. What depends on them is drawn to fit what is left.
    pub(crate) fn draw_without(seed: u64, flaw: Option<Flaw>, size: Size, cuts: &Cuts) -> Self {
        if size == Size::Small {
            let whole = Self::draw_without(seed, flaw, Size::Any, &Cuts::default());
            let mut small = small::cuts(&mut Stream::new(seed, "small world"), &whole);
            small.chaos_ms = small.chaos_ms.map(|most| most.max(cuts.lasts_ms.unwrap_or(0)));
            return Self::draw_without(seed, flaw, Size::Any, &cuts.and(&small));
        }
        Self::draw_focused(seed, flaw, size, cuts, None)
    }

    /// Draws a cluster for corruption on several replicas. No other fault damages a disk, so every intact copy survives.
    pub(crate) fn draw_for_repairs(seed: u64, flaw: Option<Flaw>, cuts: &Cuts) -> Self {
        let mut plan = Self::draw_focused(seed, flaw, Size::Many, cuts, Some(&focus::REPAIRS));
        plan.faults.retain(|(index, _)| !matches!(TABLE[*index].letter, 'D' | 'W'));
        plan
    }

    /// The same with this focus, or with the one that the seed draws.
    fn draw_focused(
        seed: u64,
        flaw: Option<Flaw>,
        size: Size,
        cuts: &Cuts,
        focus: Option<&'static Focus>,
    ) -> Self {
        let random = &mut Stream::new(seed, "plan");
        let common = config::draw(&mut Stream::new(seed, "config"));
        let common =
            config::draw_consumers(&mut Stream::new(seed, "consumer config"), Config { flaw, ..common });
        let common = config::draw_compaction(&mut Stream::new(seed, "compaction config"), common);
        let common = config::draw_streams(&mut Stream::new(seed, "streams config"), common);
        let mut common = config::draw_shares(&mut Stream::new(seed, "share config"), common);
        cuts.partitions.into_iter().for_each(|most| config::limit_partitions(&mut common, most));
        let many = match size {
            Size::Any | Size::Small => Stream::new(seed, "size").chance(CLUSTER_CHANCE),
            Size::One => false,
            Size::Many | Size::Damaged => true,
        };
        let focus = focus.unwrap_or_else(|| match size {
            Size::Damaged => &focus::DAMAGE,
            _ => Focus::draw(&mut Stream::new(seed, "focus"), many),
        });
        let mix = focus.draw_mix(random);
        let scrub_chance = if matches!(mix, Mix::Damage | Mix::OneCopy) { 600_000 } else { 100_000 };
        config::draw_scrub(&mut Stream::new(seed, "scrub config"), &mut common, scrub_chance);
        if mix == Mix::Damage {
            // A pass is judged only if nothing was damaged since the end of the one before.
            common.scrub_interval_ms /= 4;
        }
        let brokers_min = if mix == Mix::OneCopy { copies::COPIES } else { 1 };
        let small_batch_bytes = u64::from(common.topic.segment_bytes.unsigned_abs()) / 2;
        let mut configs = if many {
            cluster::draw(seed, (&common, focus), cuts.machines, brokers_min)
        } else {
            vec![cluster::alone(common)]
        };
        for config in &mut configs {
            (focus.config)(&mut Stream::new(seed, "focus of the configuration"), config);
        }
        let voters =
            if many { cluster::draw_dynamic_quorum(seed, &mut configs, focus.dynamic_quorum) } else { None };
        config::draw_directories(&mut Stream::new(seed, "log directories"), &mut configs, focus.directories);
        if mix == Mix::OneCopy {
            copies::secure(&mut configs);
        }
        let guests = focus.has(random, ClientKind::Guests).then(|| logins::secure(seed, &mut configs));
        let is_voter = |node| match &voters {
            Some(voters) => voters.contains(&node),
            None => configs[node].roles.controller,
        };
        let first_voters = (0..configs.len()).filter(|node| is_voter(*node)).collect();
        let calm = |config: &mut Config| cuts.calm.iter().for_each(|place| (CALM[*place].1)(config));
        configs.iter_mut().for_each(calm);
        let mut machines = draw_machines(seed, configs);
        if let Some(voters) = voters {
            prepare(seed, &mut machines, &voters);
        } else if many && Stream::new(seed, "kraft.version").chance(RAISE_CHANCE) {
            prepare(seed, &mut machines, &[]);
        }
        let network = NetworkConfig {
            latency: (random.scaled(5_000, 200_000), random.scaled(200_000, 5_000_000)),
            per_kib: random.scaled(10, 100_000),
            encode: random.chance(400_000),
        };
        let chaos_ms = draw_chaos_ms(random, focus).max(cuts.lasts_ms.unwrap_or(0));
        let chaos_ms = chaos_ms.min(cuts.chaos_ms.unwrap_or(u64::MAX));
        let mut workload = Workload::draw(seed, (&machines, mix, focus), small_batch_bytes, chaos_ms, cuts);
        workload.guests = guests;
        if focus.has(random, ClientKind::Tenants) {
            workload.access =
                access::draw(&mut Stream::new(seed, "access"), &mut machines, &workload.topics, chaos_ms);
        }
        (focus.workload)(&mut Stream::new(seed, "focus of the workload"), &mut workload);
        rare::throttle_hard(&mut Stream::new(seed, "hard throttle"), &mut workload);
        let tester = &mut Stream::new(seed, "tester in the plan");
        let has_tester = focus.has(tester, ClientKind::Tester) || tester.chance(limits::TESTER_CHANCE);
        let has_tester = has_tester && mix != Mix::OneCopy && !workload.is_hosting;
        limits::draw(seed, &mut machines, &mut workload, has_tester);
        machines.iter_mut().for_each(|machine| calm(&mut machine.config));
        workload.limit(cuts.records.unwrap_or(u32::MAX));
        let mut faults = draw_faults(&mut Stream::new(seed, "fault mix"), (mix, focus), machines.len());
        lifetimes::draw(
            &mut Stream::new(seed, "lifetimes"),
            &mut machines,
            (&workload, focus.short_lifetimes),
            &mut faults,
        );
        rare::snapshot_often(&mut Stream::new(seed, "snapshot interval"), &mut machines, &mut faults);
        Self {
            seed,
            luck: cuts.luck.map_or(seed, |luck| Stream::numbered(seed, "luck", luck).bits()),
            network,
            mix,
            faults,
            wanted: Vec::new(),
            chaos_ms,
            first_voters,
            victim: (mix == Mix::OneCopy)
                .then(|| copies::draw_victim(&mut Stream::new(seed, "victim"), &machines)),
            focus,
            workload,
            hosted_topics: Vec::new(),
            machines,
            cuts: cuts.clone(),
        }
    }

    /// Clients that are not left out, by place; the first one, who always stays, is not among them. More may have been left out
    /// than there are by now: some have gone with their topic.
    pub(crate) fn clients_left(&self) -> Vec<usize> {
        (1..self.client_count()).filter(|place| !self.cuts.clients.contains(place)).collect()
    }

    /// From then on everything is healed.
    pub(crate) fn chaos_ends(&self) -> Time {
        Time::default().after_ms(self.chaos_ms)
    }

    /// Every fault that fits, in every run, each as often as it strikes on average over all runs: what random runs find without
    /// a mix of their own (swarm testing) is what they are compared with.
    pub(crate) fn mix_evenly(&mut self) {
        let fits = |kind: &FaultKind| kind.machines <= self.machines.len() && self.mix.has(kind.mix);
        let gap_ms = |kind: &FaultKind| {
            let middle = (kind.gap_ms.0 * kind.gap_ms.1).isqrt().max(1);
            middle * 1_000_000 / u64::from(kind.chance.max(1))
        };
        let all = TABLE.iter().enumerate().filter(|(_, kind)| fits(kind));
        self.faults = all.map(|(index, kind)| (index, gap_ms(kind))).collect();
        if lifetimes::are_short(&self.machines) {
            lifetimes::keep_clocks(&mut self.faults);
        }
    }

    /// Machines that serve clients.
    pub fn brokers(&self) -> Vec<NodeId> {
        (0..self.machines.len()).filter(|node| self.machines[*node].config.roles.broker).collect()
    }

    /// Whether the voters of the metadata quorum stand in its log, or will, and may change.
    pub fn has_dynamic_quorum(&self) -> bool {
        self.machines.iter().any(|machine| machine.format.is_some())
    }
}

/// Names the disks of the controllers, and tells the first voters who they are; none if they are configured.
fn prepare(seed: u64, machines: &mut [MachinePlan], voters: &[NodeId]) {
    let random = &mut Stream::new(seed, "directories");
    let directories: Vec<Uuid> = machines.iter().map(|_| random.uuid()).collect();
    let initial = voters.iter().map(|node| InitialVoter {
        id: machines[*node].config.node_id,
        directory_id: directories[*node],
        address: address(*node, ListenerKind::Controller),
    });
    let initial: Vec<InitialVoter> = initial.collect();
    for (node, machine) in
        machines.iter_mut().enumerate().filter(|(_, machine)| machine.config.roles.controller)
    {
        let voters = match voters.contains(&node) {
            true => InitialVoters::Listed(initial.clone()),
            false => InitialVoters::Elsewhere,
        };
        machine.format = Some(Format { directory: directories[node], voters });
    }
}

fn draw_machines(seed: u64, configs: Vec<Config>) -> Vec<MachinePlan> {
    let random = &mut Stream::new(seed, "machines");
    let common = config::draw_latency(random);
    let each_its_own = random.chance(300_000);
    let mut machine = |config| MachinePlan {
        config,
        format: None,
        latency: if each_its_own { config::draw_latency(random) } else { common },
        clock: (signed(random, DRIFT_MAX), if random.chance(500_000) { 0 } else { signed(random, 600_000) }),
    };
    configs.into_iter().map(&mut machine).collect()
}

fn signed(random: &mut Stream, bound: u64) -> i64 {
    let value = i64::try_from(random.below(bound + 1)).expect("small");
    if random.chance(500_000) { value } else { -value }
}

/// A second of a run with a focus costs less, and the first ones pass until what it is about has begun.
fn draw_chaos_ms(random: &mut Stream, focus: &Focus) -> u64 {
    let least = if focus.faults.is_empty() { 2_000 } else { 4_000 };
    if random.chance(LONG_CHANCE) { random.between(16_000, 30_000) } else { random.scaled(least, 15_999) }
}

fn draw_faults(random: &mut Stream, (mix, focus): (Mix, &Focus), machines: usize) -> Vec<(usize, u64)> {
    // Some runs have no fault at all: what fails there is simple.
    if focus.faults.is_empty() && random.chance(100_000) {
        return Vec::new();
    }
    let mut chosen = Vec::new();
    for (index, kind) in TABLE.iter().enumerate() {
        let (shortest, longest) = kind.gap_ms;
        let (chance, longest) = match focus.faults {
            [] => (kind.chance, longest),
            named if named.contains(&kind.name) => (FOCUS_FAULT_CHANCE, (longest / 2).max(shortest)),
            _ => (kind.chance / OTHER_FAULTS_RARER, longest),
        };
        // Drawn in any case, so that the table can grow at its end.
        let (hit, gap) = (random.chance(chance), random.scaled(shortest, longest));
        let fits = kind.machines <= machines && mix.has(kind.mix);
        if hit && fits {
            chosen.push((index, gap));
        }
    }
    chosen
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_same_seed_draws_the_same_run_with_or_without_a_flaw() {
        for (seed, size) in (0..20).flat_map(|seed| [(seed, Size::One), (seed, Size::Many)]) {
            let plain = Plan::draw(seed, None, size);
            let mut flawed = Plan::draw(seed, Some(Flaw::AckBeforeFsync), size);
            flawed.machines.iter_mut().for_each(|machine| machine.config.flaw = None);
            assert_eq!(format!("{plain:?}"), format!("{flawed:?}"), "seed {seed}");
            assert_eq!(plain.to_string(), flawed.to_string(), "seed {seed}");
        }
    }

    #[test]
    fn damage_strikes_only_in_runs_of_its_own() {
        for seed in 0..300 {
            let plan = Plan::draw(seed, None, Size::Any);
            let damaging = plan.faults.iter().any(|(index, _)| TABLE[*index].mix == Mix::Damage);
            assert!(!damaging || plan.mix == Mix::Damage, "seed {seed}");
        }
    }

    /// Goal: without swarm all runs of one kind have the same faults, and else the same plan.
    #[test]
    fn an_even_mix_is_the_same_for_every_seed() {
        let faults = |seed| {
            let mut plan = Plan::draw(seed, None, Size::Many);
            let machines = format!("{:?}", plan.machines);
            plan.mix_evenly();
            assert_eq!(machines, format!("{:?}", plan.machines));
            let has_all = plan.mix == Mix::Promise && !lifetimes::are_short(&plan.machines);
            has_all.then_some(plan.faults)
        };
        let mut all: Vec<_> = (0..30).filter_map(faults).collect();
        assert!(all.len() > 10 && all[0].len() > 15, "{all:?}");
        all.sort();
        all.dedup();
        assert!(all.len() < 4, "only what takes more machines is missing in worlds of few: {}", all.len());
    }

    #[test]
    fn faults_of_links_between_machines_need_machines() {
        for seed in 0..100 {
            let alone = Plan::draw(seed, None, Size::One);
            assert!(alone.faults.iter().all(|(index, _)| TABLE[*index].machines == 1), "seed {seed}");
        }
        let many = (0..100).map(|seed| Plan::draw(seed, None, Size::Many));
        assert!(many.flat_map(|plan| plan.faults).any(|(index, _)| TABLE[index].name == "ring"));
    }
}
