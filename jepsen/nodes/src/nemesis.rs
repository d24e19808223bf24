//! Who breaks the nodes: one fault after the other, drawn from a seed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use fastrand::Rng;
use klamm_disk::Failing;

use crate::cluster::{Cluster, Ended};
use crate::fault::Fault;
use crate::network::{CLIENTS, Party};
use crate::node::Node;
use crate::schedule::Schedule;

/// How long a fault lasts, and how long it is quiet before the next one, in milliseconds.
const LASTS_MS: std::ops::Range<u64> = 500..6_000;
const QUIET_MS: std::ops::Range<u64> = 500..5_000;

/// How long it waits at most for a cluster that is not whole again.
const PATIENCE: Duration = Duration::from_secs(20);

/// How far clocks jump. Records and what producers have said are kept for longer than that.
const JUMP_SECONDS_MAX: i64 = 3600;

/// Something that was done to the cluster, or that it did by itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Happening {
    /// A fault began.
    Struck(Fault, String),
    /// It is over.
    Healed(Fault),
    /// So many nodes have lost what they had not synced, and had not yet got it back from others: those that lost their
    /// power now, and those that crashed before and are not in sync again.
    PowerLost(u32),
    /// A node has ended by itself.
    Ended(Ended),
}

/// What was done in all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Summary {
    /// How often each fault has struck.
    pub faults: BTreeMap<Fault, u32>,
    /// Nodes that have ended although nothing was wrong with their disks, or that have panicked.
    pub unexplained: Vec<Ended>,
}

/// Breaks a cluster again and again.
#[derive(Debug)]
pub struct Nemesis {
    cluster: Cluster,
    schedule: Schedule,
    /// The enabled faults, and how long after the start each was first injected.
    firsts: BTreeMap<Fault, Option<Duration>>,
    /// How long faults were injected.
    worked: Duration,
    random: Rng,
    /// Nodes that crashed since all were seen in sync.
    crashed: BTreeSet<Party>,
    /// The one whose disk is bad: a record has other copies, and these are whole.
    bad_disk: Party,
    summary: Summary,
}

impl Nemesis {
    /// Somebody who does these things to the cluster, in an order that the seed decides; without any, it only looks on.
    pub fn new(cluster: Cluster, faults: Vec<Fault>, seed: u64) -> Self {
        let is_lacking = |fault| cluster.lacking().iter().any(|lacking| lacking.faults.contains(fault));
        assert!(!faults.iter().any(is_lacking), "{faults:?} cannot all be had here");
        let mut random = Rng::with_seed(seed);
        let firsts = faults.iter().map(|fault| (*fault, None)).collect();
        let schedule = Schedule::new(faults, &mut random);
        let bad_disk = cluster.nodes[usize::try_from(seed).unwrap_or(0) % cluster.nodes.len()].id;
        let (crashed, summary) = Default::default();
        Self { cluster, schedule, firsts, worked: Duration::ZERO, random, crashed, bad_disk, summary }
    }

    /// Paces the faults so that each is injected at least once in a run of this length.
    #[must_use]
    pub fn within(mut self, length: Duration) -> Self {
        self.schedule.length = Some(length);
        self
    }

    /// After [`Self::run`]: the enabled faults that were never injected, or first injected too late to have an effect on clients.
    pub fn untested(&self) -> Vec<Fault> {
        let is_late =
            |first: Duration| self.worked.saturating_sub(first) < Duration::from_millis(LASTS_MS.start);
        self.firsts.iter().filter(|(_, first)| first.is_none_or(is_late)).map(|(fault, _)| *fault).collect()
    }

    /// Works until the other end of `stop` is gone; then everything is healed and every node started.
    /// `is_whole` says whether all replicas are in sync.
    ///
    /// # Errors
    /// A tool that worked before fails.
    pub fn run(
        &mut self,
        stop: &Receiver<()>,
        mut is_whole: impl FnMut() -> bool,
        mut tell: impl FnMut(Happening),
    ) -> Result<(), String> {
        let wait = |time| stop.recv_timeout(time) == Err(RecvTimeoutError::Timeout);
        let started = Instant::now();
        loop {
            let limit = self.schedule.limit(started.elapsed());
            // Now and then the next fault meets a cluster that has not got over the last one. Always, and there would be
            // little left to lose.
            let patience = if self.random.u8(..4) == 0 { Duration::ZERO } else { PATIENCE.min(limit) };
            let healed = Instant::now();
            while !is_whole() {
                // Who has ended by himself is started again, as a supervisor does.
                self.tend(&mut tell)?;
                if healed.elapsed() >= patience || !wait(Duration::from_millis(200)) {
                    break;
                }
            }
            let quiet = Duration::from_millis(self.random.u64(QUIET_MS));
            let goes_on = wait(quiet.min(limit.saturating_sub(healed.elapsed())));
            self.worked = self.elapsed(started);
            if !goes_on {
                break;
            }
            self.look(&mut tell);
            if !self.crashed.is_empty() && is_whole() {
                self.crashed.clear();
            }
            let Some(fault) = self.schedule.next(&mut self.random) else { continue };
            let sentence = self.strike(fault)?;
            *self.summary.faults.entry(fault).or_default() += 1;
            tell(Happening::Struck(fault, sentence));
            self.firsts.entry(fault).or_default().get_or_insert(started.elapsed());
            let lasts = Duration::from_millis(self.random.u64(LASTS_MS));
            let goes_on = wait(lasts.min(limit).max(Duration::from_millis(LASTS_MS.start)));
            self.worked = self.elapsed(started);
            self.look(&mut tell);
            if fault == Fault::PowerLoss {
                // Told when the last answers from before have arrived, so that it covers them.
                tell(Happening::PowerLost(u32::try_from(self.crashed.len()).expect("few nodes")));
            }
            self.heal()?;
            tell(Happening::Healed(fault));
            if !goes_on {
                break;
            }
        }
        Ok(())
    }

    /// Looks for nodes that have ended by themselves, and starts them again.
    ///
    /// # Errors
    /// They cannot be started.
    pub fn tend(&mut self, tell: impl FnMut(Happening)) -> Result<(), String> {
        self.look(tell);
        self.cluster.revive()
    }

    /// What was done, and the cluster.
    pub fn finish(self) -> (Summary, Cluster) {
        (self.summary, self.cluster)
    }

    /// The time since the start, as far as clients were working in it.
    fn elapsed(&self, started: Instant) -> Duration {
        started.elapsed().min(self.schedule.length.unwrap_or(Duration::MAX))
    }

    fn look(&mut self, mut tell: impl FnMut(Happening)) {
        for ended in self.cluster.look() {
            self.crashed.insert(ended.node);
            if !ended.is_explained {
                self.summary.unexplained.push(ended.clone());
            }
            tell(Happening::Ended(ended));
        }
    }

    fn strike(&mut self, fault: Fault) -> Result<String, String> {
        let victims = self.victims();
        let names = named(&victims);
        match fault {
            Fault::Kill => {
                self.cluster.each(&victims).for_each(Node::kill);
                self.crashed.extend(&victims);
                Ok(names)
            }
            Fault::Pause => {
                self.cluster.each(&victims).for_each(|node| node.pause());
                Ok(names)
            }
            Fault::Partition => {
                let (cuts, sentence) = self.draw_partition();
                self.cluster.cut(cuts)?;
                Ok(sentence)
            }
            Fault::Clock => {
                // Seconds show other mistakes than an hour does.
                let seconds_max = JUMP_SECONDS_MAX >> self.random.u8(..10);
                let seconds = self.random.i64(1..=seconds_max) * if self.random.bool() { 1 } else { -1 };
                self.set_clocks(&victims, seconds)?;
                Ok(format!("{names}: {seconds:+} s"))
            }
            Fault::DiskFull => {
                self.cluster.fail_disks(&victims, Some(Failing::Full));
                Ok(names)
            }
            Fault::DiskError => {
                let writes = self.random.bool();
                self.cluster
                    .fail_disks(&victims, Some(if writes { Failing::Writes } else { Failing::Syncs }));
                Ok(format!("{names}: {} fail", if writes { "writes" } else { "syncs" }))
            }
            Fault::Damage => {
                let node = self.bad_disk;
                // What there is to damage differs from run to run, and must not decide about what comes later.
                let what = self.cluster.damage(node, &mut self.random.fork());
                self.crashed.insert(node);
                let what = what.map_err(|error| format!("cannot damage the disk of node {node}: {error}"))?;
                Ok(format!("node {node}: {what}"))
            }
            Fault::PowerLoss => {
                let loss = self.cluster.lose_power(&victims)?;
                self.crashed.extend(&victims);
                Ok(format!(
                    "{names}: {} files had unsynced data; {} bytes and {} directory changes were lost",
                    loss.files, loss.bytes, loss.names
                ))
            }
        }
    }

    fn set_clocks(&mut self, nodes: &[Party], seconds: i64) -> Result<(), String> {
        let mut clocks = self.cluster.each(nodes).filter_map(|node| node.clock.as_ref());
        let set = clocks.try_for_each(|clock| clock.jump(seconds));
        set.map_err(|error| format!("cannot change a clock: {error}"))
    }

    fn heal(&mut self) -> Result<(), String> {
        let all = self.all();
        self.set_clocks(&all, 0)?;
        self.cluster.each(&all).for_each(|node| node.resume());
        self.cluster.fail_disks(&all, None);
        self.cluster.cut(BTreeSet::new())?;
        self.cluster.revive()
    }

    fn all(&self) -> Vec<Party> {
        self.cluster.nodes.iter().map(|node| node.id).collect()
    }

    /// One node, some, or all: what happens to all at once shows other mistakes.
    fn victims(&mut self) -> Vec<Party> {
        let mut nodes = self.all();
        let count = match self.random.u8(..4) {
            0 | 1 => 1,
            2 => self.random.usize(1..=nodes.len()),
            _ => nodes.len(),
        };
        self.random.shuffle(&mut nodes);
        nodes.truncate(count);
        nodes.sort_unstable();
        nodes
    }

    fn draw_partition(&mut self) -> (BTreeSet<(Party, Party)>, String) {
        let mut nodes = self.all();
        self.random.shuffle(&mut nodes);
        let (first, others) = nodes.split_first().expect("there is a node");
        let both = |one: &[Party], other: &[Party]| -> BTreeSet<(Party, Party)> {
            let pairs = one.iter().flat_map(|one| other.iter().map(|other| (*one, *other)));
            pairs.flat_map(|(one, other)| [(one, other), (other, one)]).collect()
        };
        let shape = if others.is_empty() { 0 } else { self.random.u8(..5) };
        match shape {
            0 => {
                let everybody: Vec<Party> = others.iter().copied().chain([CLIENTS]).collect();
                (both(&[*first], &everybody), format!("node {first} is isolated from all nodes and clients"))
            }
            1 => (
                both(&[*first], others),
                format!("node {first} is isolated from the other nodes, but not from clients"),
            ),
            2 => {
                let (one, other) = nodes.split_at(nodes.len() / 2);
                let sentence = format!("network partition between {} and {}", named(one), named(other));
                (both(one, other), sentence)
            }
            3 => {
                let cuts = others.iter().map(|other| (*first, *other)).collect();
                (
                    cuts,
                    format!(
                        "one-way network partition: packets from node {first} to the other nodes are dropped"
                    ),
                )
            }
            _ => {
                let second = others[0];
                (both(&[*first], &[second]), format!("network partition between nodes {first} and {second}"))
            }
        }
    }
}

fn named(nodes: &[Party]) -> String {
    let numbers = nodes.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    format!("node{} {numbers}", if nodes.len() == 1 { "" } else { "s" })
}
