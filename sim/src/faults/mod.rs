//! Faults: one file each, one row each in the [`TABLE`].
//!
//! Every fault has a random stream of its own, so that switching one off does not move the others. A fault
//! strikes, may last for a while, and is eased; when the chaos ends, everything is eased.

pub(crate) mod aimed;
mod bridge;
mod clock_jump;
mod corrupt_batches;
mod crash;
mod cut_brokers;
mod cut_controllers;
mod damage;
mod damaged_voter;
mod disk_error;
mod disk_full;
mod ghost;
mod given_up;
mod half_open;
mod isolate;
mod late_message;
mod links;
mod lost_directory;
mod lost_disk;
mod lost_request;
mod lost_segment;
mod metadata_lag;
mod moved_controller;
mod one_way;
mod orderly_stop;
mod overtaken;
mod partition;
mod pause;
mod power_loss;
mod power_loss_many;
pub(crate) mod processes;
mod replaced_disk;
mod reset;
mod restored_disk;
mod ring;
mod rolling_restart;
mod rotten_copy;
mod shortened_copy;
mod slow;
mod stale_request;
mod stall;
mod unreadable_copy;
mod victim;
mod wanted;

use std::collections::BTreeSet;

use klamm_core::disk::DirIndex;
use klamm_core::edge::Purpose;
use klamm_core::sorted::SortedMap;
use klamm_core::types::Offset;

use crate::clock::Time;
use crate::disk::DiskImage;
use crate::network::{Host, Links, NodeId, Trouble};
use crate::random::Stream;
use crate::world::{Event, World};

pub(crate) use corrupt_batches::NAME as CORRUPT_BATCHES;
pub(crate) use given_up::give_up;
pub(crate) use late_message::{abandon, delay_request};
pub(crate) use lost_request::loses_request;
pub(crate) use metadata_lag::NAME as METADATA_LAG;
pub(crate) use overtaken::restart;
use rolling_restart::Rolling;
pub(crate) use rolling_restart::roll;
pub use wanted::{Wanted, When, duration, nanos};

/// Named in the place of a fault that is left out, it leaves out the draw which faults a run has: all that fit are in every run.
pub const SWARM: &str = "swarm";

/// In [`Options::without`](crate::run::Options::without): the final audit does not cut the power, and reads everything only once.
pub const AUDIT_POWER_LOSS: &str = "audit-power-loss";

/// In [`Options::without`](crate::run::Options::without): injects the bug that a repair deletes the log from the damaged batch on,
/// and copies only from the leader.
pub const LOSSLESS_REPAIR: &str = "lossless-repair";

/// Which runs a fault belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mix {
    /// What one node's promises survive.
    Promise,
    /// Damage to the only copy: nothing wrong may be served, and nothing may panic.
    Damage,
    /// Damage to one of several copies: the others make it good, and every promise stands.
    OneCopy,
}

impl Mix {
    /// Whether a fault of one mix may strike in a run of another.
    pub(crate) fn has(self, fault: Self) -> bool {
        fault == Self::Promise || fault == self
    }
}

/// A kind of fault.
pub struct FaultKind {
    /// The name in traces, reports and options.
    pub name: &'static str,
    /// The letter of its family: C crash, P power, N network, D disk, K clock, Z pause, A administration, W
    /// disk replaced.
    pub letter: char,
    /// Which runs it belongs to.
    pub mix: Mix,
    /// It makes sense in a world of so many machines.
    pub machines: usize,
    /// How likely a run has it, in parts per million.
    pub chance: u32,
    /// Milliseconds between two strikes: the longest gap a run may draw, from the shortest to the longest.
    pub gap_ms: (u64, u64),
    /// Lets it strike; `None` if there was nothing to hit.
    strike: fn(&mut World, &mut Stream) -> Option<Blow>,
    /// Takes back what lasts.
    ease: fn(&mut World),
}

impl FaultKind {
    /// Whether it hits the processes of a [workload](crate::workload). Other runs never have it.
    pub fn is_for_processes(&self) -> bool {
        self.machines == processes::FOR_PROCESSES
    }
}

impl core::fmt::Debug for FaultKind {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str(self.name)
    }
}

/// What a strike did.
struct Blow {
    text: String,
    /// How long it lasts, for faults that are eased.
    lasts_ms: Option<u64>,
}

impl Blow {
    fn once(text: String) -> Option<Self> {
        Some(Self { text, lasts_ms: None })
    }

    fn lasting(text: String, lasts_ms: u64) -> Option<Self> {
        Some(Self { text, lasts_ms: Some(lasts_ms) })
    }

    /// A strike at these machines; none if there are none.
    fn to_machines(nodes: &[usize], text: String) -> Option<Self> {
        let names: Vec<String> = nodes.iter().map(|node| format!("n{node}")).collect();
        if names.is_empty() { None } else { Self::once(format!("{} {text}", names.join(" "))) }
    }

    fn for_ms(self, lasts_ms: u64) -> Self {
        Self { lasts_ms: Some(lasts_ms), ..self }
    }
}

/// Every fault there is.
pub const TABLE: &[FaultKind] = &[
    crash::KIND,
    power_loss::KIND,
    orderly_stop::KIND,
    pause::KIND,
    slow::NODE,
    slow::DISK,
    slow::NETWORK,
    clock_jump::KIND,
    reset::KIND,
    stall::KIND,
    half_open::KIND,
    disk_error::READ,
    disk_error::WRITE,
    disk_error::SYNC,
    disk_full::KIND,
    damage::ROT,
    damage::SECTOR,
    damage::MISDIRECT,
    damage::WIPE,
    damage::ROLL_BACK,
    ghost::KIND,
    partition::KIND,
    one_way::KIND,
    bridge::KIND,
    ring::KIND,
    isolate::KIND,
    cut_controllers::KIND,
    cut_brokers::KIND,
    power_loss_many::KIND,
    rolling_restart::KIND,
    replaced_disk::KIND,
    moved_controller::KIND,
    overtaken::KIND,
    lost_directory::KIND,
    given_up::KIND,
    rotten_copy::KIND,
    unreadable_copy::KIND,
    shortened_copy::KIND,
    lost_segment::KIND,
    restored_disk::KIND,
    lost_disk::KIND,
    late_message::KIND,
    metadata_lag::KIND,
    stale_request::KIND,
    lost_request::KIND,
    damaged_voter::KIND,
    processes::CRASH,
    processes::DISK_LOSS,
    processes::STOP,
    processes::PAUSE,
    processes::PARTITION,
    processes::CLOCK_JUMP,
    processes::HTTP,
    processes::CALLS,
    corrupt_batches::KIND,
    aimed::KIND,
    processes::AIMED_CRASH,
    processes::AIMED_PAUSE,
];

/// The fault of that name.
pub fn find(name: &str) -> Option<usize> {
    TABLE.iter().position(|kind| kind.name == name)
}

/// Whether a run can be done without this: a fault, or the draw which of them there are.
pub fn can_be_left_out(name: &str) -> bool {
    [SWARM, AUDIT_POWER_LOSS, LOSSLESS_REPAIR].contains(&name) || find(name).is_some()
}

/// A strike that has happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decision {
    /// When.
    pub time: Time,
    /// Index into the [`TABLE`].
    pub fault: usize,
    /// What it did.
    pub text: String,
    /// How often the fault had its turn before.
    pub turn: u32,
    /// How many milliseconds it lasts, unless it is eased before; `None` if it is over at once.
    pub lasts_ms: Option<u64>,
}

#[derive(Clone, Debug)]
struct Active {
    fault: usize,
    /// How often it had its turn, counted from where no other turns of this fault are.
    turns: u32,
    rhythm: Rhythm,
    random: Stream,
}

/// When a fault has its turns.
#[derive(Clone, Debug)]
enum Rhythm {
    /// As the seed says: the longest gap in milliseconds.
    Drawn(u64),
    /// As somebody wants it, counted from then on.
    Wanted(When, Time),
}

/// Turns of one fault that was given several times are counted from multiples of this.
const TURNS: u32 = 1_000;

/// The faults of a run.
#[derive(Clone, Debug, Default)]
pub struct Faults {
    active: Vec<Option<Active>>,
    /// No fault strikes from then on.
    until: Time,
    /// What has struck so far.
    pub decisions: Vec<Decision>,
    /// Turns that are left out: index into the table, and how often the fault had its turn before.
    pub(crate) left_out: BTreeSet<(usize, u32)>,
    /// The faults that the seed draws are skipped until the cluster has started.
    pub(crate) spares_start_up: bool,
    pub(crate) processes: processes::Processes,
    /// If so, no damage may look like a partial write, because the checks of a hosted workload allow no loss.
    pub(crate) hosts_workload: bool,
    /// Crashes that wait for their windows.
    aims: Vec<aimed::Aim>,
    pub(crate) rolling: Option<Rolling>,
    /// What becomes of the next requests between nodes.
    delays: SortedMap<Purpose, late_message::Delay>,
    /// The next requests between nodes that arrive after their connection has failed.
    postponed: SortedMap<Purpose, stale_request::Postponement>,
    /// The nodes that lose their first requests.
    losing: Option<lost_request::Losing>,
    /// How far the fault of that name has come.
    damaged_voter: damaged_voter::Stage,
    /// The broker whose fetches of the metadata log stall, and until when.
    lagging: Option<(NodeId, Time)>,
    /// The victim votes, and its copy of the metadata log was damaged.
    pub(crate) has_damaged_voter: bool,
    /// The one machine whose copies may be damaged, where there are others.
    pub(crate) victim: Option<NodeId>,
    /// The batches that were corrupted while another replica had them intact.
    pub(crate) corruptions: Vec<crate::checkers::repairs::Corruption>,
    /// Its disk as it was in some life, by the epoch of that.
    pub(crate) backup: Option<(Offset, DiskImage)>,
}

impl Faults {
    /// Whether the chaos lasts.
    pub(crate) fn may_strike(&self, now: Time) -> bool {
        now < self.until
    }
}

impl World {
    /// Switches faults on until `until`: index into the table, and the longest gap between two strikes.
    pub(crate) fn unleash(&mut self, seed: u64, chosen: &[(usize, u64)], until: Time) {
        self.faults.active = vec![None; TABLE.len()];
        self.faults.until = until;
        for (index, gap_ms) in chosen {
            let mut random = Stream::new(seed, TABLE[*index].name);
            let first = self.now().after_ms(random.between(1, (*gap_ms).max(1)));
            self.faults.active[*index] =
                Some(Active { fault: *index, turns: 0, rhythm: Rhythm::Drawn(*gap_ms), random });
            self.push(first, Event::Strike(*index));
        }
    }

    /// Lets faults strike when they are wanted, counted from now on, until `until`. Others go on as they did.
    pub(crate) fn unleash_wanted(&mut self, seed: u64, wanted: &[Wanted], until: Time) {
        self.faults.active.resize(self.faults.active.len().max(TABLE.len()), None);
        self.faults.until = until;
        for Wanted { fault, when, .. } in wanted {
            let same = self.faults.active.iter().flatten().filter(|active| active.fault == *fault).count();
            let same = u32::try_from(same).expect("few faults");
            let mut random = Stream::numbered(seed, TABLE[*fault].name, 1 + u64::from(same));
            let Some(first) = when.next(self.now(), None, &mut random) else { continue };
            let rhythm = Rhythm::Wanted(when.clone(), self.now());
            self.push(first, Event::Strike(self.faults.active.len()));
            self.faults.active.push(Some(Active { fault: *fault, turns: same * TURNS, rhythm, random }));
        }
    }

    /// A fault has its turn: the number is its place among those that are active.
    pub(crate) fn strike(&mut self, place: usize) {
        let now = self.now();
        if now >= self.faults.until {
            return;
        }
        let Some(mut active) = self.faults.active[place].take() else { return };
        let (fault, turn) = (active.fault, active.turns);
        active.turns += 1;
        let is_left_out = self.faults.left_out.contains(&(fault, turn));
        let is_early = self.faults.spares_start_up && self.start_up.is_none();
        let blow = if is_early && matches!(active.rhythm, Rhythm::Drawn(_)) {
            None
        } else if is_left_out {
            // It strikes another world, so that it draws what it would have drawn, and later turns are what they were.
            (TABLE[fault].strike)(&mut self.clone(), &mut active.random);
            None
        } else {
            (TABLE[fault].strike)(self, &mut active.random)
        };
        if let Some(Blow { text, lasts_ms }) = blow {
            self.tell(|| format!("** {}: {text}", TABLE[fault].name));
            let decision = Decision { time: now, fault, text, turn, lasts_ms };
            self.note_strike(&decision);
            self.faults.decisions.push(decision);
            if let Some(lasts_ms) = lasts_ms {
                self.push(now.after_ms(lasts_ms), Event::Ease(fault));
            }
        }
        let next = match &active.rhythm {
            // Short gaps are as likely as long ones: that is how a recovery is interrupted.
            Rhythm::Drawn(gap_ms) => {
                Some(now.after_nanos(active.random.scaled(100_000, (*gap_ms).max(1) * 2_000_000)))
            }
            Rhythm::Wanted(when, origin) => when.next(*origin, Some(now), &mut active.random),
        };
        self.faults.active[place] = Some(active);
        next.into_iter().for_each(|next| self.push(next, Event::Strike(place)));
    }

    pub(crate) fn ease(&mut self, index: usize) {
        (TABLE[index].ease)(self);
    }

    /// Ends the chaos: whatever lasts is taken back, whoever is down is started.
    pub(crate) fn heal(&mut self) {
        self.calm();
        let change = self.network.relieve(self.now(), OUTSIDE);
        change.arrivals.into_iter().for_each(|arrival| self.push_arrival(arrival));
        (0..self.machines.len()).for_each(|node| self.start_for_good(node));
        self.tell(|| "** everything is healed".to_owned());
        self.note_healed(0..self.machines.len());
    }

    /// Ends the chaos for some machines only; clients are with them.
    pub(crate) fn heal_core(&mut self, core: &[NodeId], rest: Rest) {
        self.calm();
        let outside: Vec<NodeId> = (0..self.machines.len()).filter(|node| !core.contains(node)).collect();
        match rest {
            Rest::Down => {
                for node in &outside {
                    self.crash(*node);
                    self.machines[*node].held_down = true;
                }
            }
            Rest::CutOff => {
                let clients = (0..self.clients().count()).map(Host::Client);
                let mut inside: Vec<Host> = clients.collect();
                inside.extend(links::hosts(core));
                let random = &mut Stream::new(0, "outside");
                let cut = Links::between(&links::hosts(&outside), &inside);
                let change = self.network.trouble(self.now(), OUTSIDE, cut, Trouble::Cut, random);
                self.on_links_changed(change, random);
            }
        }
        core.iter().for_each(|node| self.start_for_good(*node));
        let named = |nodes: &[NodeId]| links::named(&links::hosts(nodes));
        let what = if rest == Rest::Down { "down" } else { "cut off" };
        self.tell(|| format!("** {} healed; {what}: {}", named(core), named(&outside)));
        self.note_healed(core.iter().copied());
    }

    /// Separates all clients from all nodes, or ends that.
    pub(crate) fn disconnect_clients(&mut self, is_disconnected: bool) {
        let random = &mut Stream::new(0, "idle");
        let clients: Vec<Host> = (0..self.client_count()).map(Host::Client).collect();
        let nodes: Vec<Host> = (0..self.machines.len()).map(Host::Node).collect();
        let change = match is_disconnected {
            true => {
                self.network.trouble(self.now(), IDLE, Links::between(&clients, &nodes), Trouble::Cut, random)
            }
            false => self.network.relieve(self.now(), IDLE),
        };

        self.on_links_changed(change, random);
        self.tell(|| {
            format!("** the clients are {}", if is_disconnected { "disconnected" } else { "reconnected" })
        });
    }

    fn calm(&mut self) {
        self.undo_by_hand();
        self.faults.until = self.now();
        for kind in TABLE {
            (kind.ease)(self);
        }
    }

    fn start_for_good(&mut self, node: NodeId) {
        self.machines[node].held_down = false;
        self.machines[node].refusals = 0;
        self.start(node);
    }
}

/// What becomes of the machines that are not healed with the core.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rest {
    /// They are killed and stay down.
    Down,
    /// They run, and nobody hears them.
    CutOff,
}

/// The cause of the trouble between the core and the rest, in the place of a fault's index.
const OUTSIDE: usize = TABLE.len();
/// The same for clients that are kept away from an idle cluster.
const IDLE: usize = usize::MAX;

/// A machine of the world.
fn pick_machine(world: &World, random: &mut Stream) -> usize {
    random.index(world.machines.len())
}

/// Where a machine has several log directories, most often one of them: each may be a disk of its own. `None` for all.
fn pick_directory(world: &World, random: &mut Stream, node: usize) -> Option<DirIndex> {
    let dirs = world.machines[node].config.log_dirs;
    let is_one = dirs > 1 && random.chance(800_000);
    is_one.then(|| DirIndex::try_from(random.below(u64::from(dirs))).expect("few directories"))
}

/// The end of a sentence about a directory.
fn in_directory(dir: Option<DirIndex>) -> String {
    dir.map_or_else(String::new, |dir| format!(" in directory {dir}"))
}

/// One machine of the world, or now and then several at once.
fn pick_machines(world: &World, random: &mut Stream) -> Vec<usize> {
    let mut nodes = links::shuffled_nodes(world, random);
    let several = nodes.len() > 1 && random.chance(150_000);
    nodes.truncate(if several { random.index(nodes.len() - 1) + 2 } else { 1 });
    nodes
}

/// A connection that at least one end believes in.
fn pick_connection(world: &mut World, random: &mut Stream) -> Option<usize> {
    let open = world.network.open().to_vec();
    if open.is_empty() { None } else { Some(*random.pick(&open)) }
}

/// Draws a kind first and then one of it, so that what there is little of is met as often as the rest.
fn pick_by_kind<K: Copy + Ord, T: Copy>(random: &mut Stream, mut all: Vec<(K, T)>) -> Option<(K, T)> {
    let mut kinds: Vec<K> = all.iter().map(|(kind, _)| *kind).collect();
    kinds.sort_unstable();
    kinds.dedup();
    if kinds.is_empty() {
        return None;
    }
    let kind = *random.pick(&kinds);
    all.retain(|(of, _)| *of == kind);
    Some(*random.pick(&all))
}

fn nothing_to_ease(_: &mut World) {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_fault_is_found_by_its_name() {
        for (index, kind) in TABLE.iter().enumerate() {
            assert_eq!(find(kind.name), Some(index), "{}", kind.name);
        }
    }
}
