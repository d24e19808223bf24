//! The disks within each broker: where new replicas go, and which replicas change their disk.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use klamm_wire::Str;

use super::goal::Goal;
use super::layout::{Layout, UNLIMITED, bounded};
use super::request::{PlanError, Scope};
use super::rules::Band;
use crate::model::Broker;

/// A replica and the disk that it ends on.
#[derive(Debug)]
pub(super) struct Placement {
    pub(super) part: usize,
    /// `None` for a new replica.
    pub(super) from: Option<usize>,
    pub(super) to: usize,
    pub(super) reason: Str,
}

#[derive(Debug)]
struct Volume {
    used: i64,
    /// The bytes that can still arrive before any replica has left.
    room: i64,
    /// Its part of the broker's data. 0 if it receives nothing.
    share: i64,
    limit: Band,
    /// The sizes and placements of the replicas that may move.
    movable: BTreeSet<(i64, usize)>,
    replicas: usize,
}

/// The disks of one broker.
pub(super) struct Disks<'a> {
    layout: &'a Layout<'a>,
    broker: &'a Broker,
    volumes: Vec<Volume>,
    placements: Vec<Placement>,
    /// The placements that have no disk yet.
    homeless: Vec<usize>,
}

impl<'a> Disks<'a> {
    /// `None` if the broker has no choice of disks.
    pub(super) fn new(layout: &'a Layout<'a>, node: usize) -> Option<Self> {
        let (broker, request) = (&layout.model.brokers[node], layout.request);
        if broker.disks.len() < 2 && !broker.disks.iter().any(|disk| request.drains(broker, disk)) {
            return None;
        }
        let has_limits = request.goals.contains(&Goal::IntraBrokerDiskCapacity);
        let volumes = broker.disks.iter().map(|disk| {
            let available = disk.available().map(bounded);
            let limit = available.map(|bytes| bytes * i64::from(request.thresholds.disk_usage_max) / 1_000);
            let share = broker.disk_capacity().and(disk.capacity).map_or(1, bounded);
            Volume {
                used: 0,
                room: available.unwrap_or(UNLIMITED),
                share: if request.accepts_on(broker, disk) { share } else { 0 },
                limit: Band::at_most(limit.filter(|_| has_limits).unwrap_or(UNLIMITED)),
                movable: BTreeSet::new(),
                replicas: 0,
            }
        });
        let mut disks =
            Self { layout, broker, volumes: volumes.collect(), placements: Vec::new(), homeless: Vec::new() };
        layout.nodes[node].held.iter().for_each(|part| disks.add(*part, node));
        Some(disks)
    }

    fn add(&mut self, part: usize, node: usize) {
        let position = self.layout.parts[part].home_position(node);
        let from = position.and_then(|position| self.layout.model.partitions[part].replicas[position].disk);
        let from = from.filter(|disk| *disk < self.volumes.len());
        if position.is_some() && from.is_none() {
            return;
        }
        let index = self.placements.len();
        self.placements.push(Placement { part, from, to: 0, reason: Str::default() });
        match from {
            Some(disk) if !self.layout.request.drains(self.broker, &self.broker.disks[disk]) => {
                self.volumes[disk].room -= self.size(index);
                self.put(index, disk);
            }
            _ => self.homeless.push(index),
        }
    }

    fn size(&self, index: usize) -> i64 {
        self.layout.parts[self.placements[index].part].size
    }

    fn put(&mut self, index: usize, disk: usize) {
        let (size, placement) = (self.size(index), &mut self.placements[index]);
        let volume = &mut self.volumes[disk];
        placement.to = disk;
        volume.used += size;
        volume.replicas += 1;
        volume.room -= if placement.from == Some(disk) { 0 } else { size };
        if !self.layout.parts[placement.part].is_pinned {
            volume.movable.insert((size, index));
        }
    }

    /// The bands of a goal for the disks.
    fn bands(&self, goal: Goal) -> Vec<Band> {
        let it = &self.layout.request.thresholds;
        let total = self.volumes.iter().filter(|volume| volume.share > 0).map(|volume| volume.used).sum();
        let shares = self.volumes.iter().map(|volume| volume.share).sum();
        let band = |volume: &Volume| match goal {
            Goal::IntraBrokerDiskCapacity => volume.limit,
            _ if volume.share == 0 => Band::at_most(UNLIMITED),
            _ => Band::around(total, (volume.share, shares), it.disk_tolerance, it.bytes_gap_min),
        };
        self.volumes.iter().map(band).collect()
    }

    pub(super) fn holds(&self, goal: Goal) -> bool {
        self.bands(goal).iter().zip(&self.volumes).all(|(band, volume)| band.excess(volume.used) == 0)
    }

    /// Places new replicas and those of drained disks, and then pursues the goals.
    pub(super) fn arrange(&mut self) -> Result<(), PlanError> {
        self.place_homeless()?;
        let request = self.layout.request;
        let is_free =
            matches!(request.scope, Scope::Cluster | Scope::Disks) && request.drain_disks.is_empty();
        let goals = Goal::WITHIN_BROKERS
            .iter()
            .filter(|goal| request.goals.contains(goal) && (is_free || goal.is_hard()));
        let goals: Vec<_> = goals.copied().collect();
        while goals.iter().any(|goal| self.improve(*goal)) {}
        let full =
            self.volumes.iter().position(|volume| volume.limit.excess(volume.used) > 0).filter(|_| is_free);
        let Some(full) = full else { return Ok(()) };
        let constraint = format!(
            "{} of broker {} exceeds its limit, and the broker's other disks have no room",
            self.broker.disks[full].path, self.broker.id
        );
        Err(self
            .impossible(constraint, (0..self.placements.len()).filter(|it| self.placements[*it].to == full)))
    }

    fn place_homeless(&mut self) -> Result<(), PlanError> {
        let mut homeless = std::mem::take(&mut self.homeless);
        homeless.sort_by_key(|index| Reverse(self.size(*index)));
        let mut unplaced = Vec::new();
        for index in homeless {
            let size = self.size(index);
            // One byte for each replica spreads the empty ones.
            let fullness = |disk: &usize| {
                let volume = &self.volumes[*disk];
                (volume.used + size + volume.replicas as i64) as f64 / volume.share as f64
            };
            let disks =
                (0..self.volumes.len()).filter(|disk| self.space(*disk).is_some_and(|space| size <= space));
            match disks.min_by(|a, b| fullness(a).total_cmp(&fullness(b))) {
                Some(disk) => self.put(index, disk),
                None => unplaced.push(index),
            }
            if let Some(from) = self.placements[index].from {
                self.placements[index].reason = format!("{} is drained", self.broker.disks[from].path).into();
            }
        }
        match unplaced.is_empty() {
            true => Ok(()),
            false => {
                Err(self
                    .impossible(format!("no usable disk of broker {} has room", self.broker.id), unplaced))
            }
        }
    }

    /// The size of the largest replica that a disk can receive.
    fn space(&self, disk: usize) -> Option<i64> {
        let volume = &self.volumes[disk];
        (volume.share > 0).then(|| volume.room.min(volume.limit.high - volume.used).max(0))
    }

    /// Moves one replica from a fuller to an emptier disk, if that reduces the violation of a goal.
    fn improve(&mut self, goal: Goal) -> bool {
        let bands = self.bands(goal);
        let mut order: Vec<_> =
            (0..bands.len()).filter(|disk| goal.is_hard() || self.volumes[*disk].share > 0).collect();
        order.sort_by_key(|disk| self.volumes[*disk].used - bands[*disk].middle);
        let mut pairs = (0..order.len()).rev().flat_map(|full| (0..full).map(move |empty| (full, empty)));
        let found = pairs.find_map(|(full, empty)| {
            let (from, to) = (order[full], order[empty]);
            Some((self.best(&bands, from, to)?, from, to))
        });
        let Some(((size, index), from, to)) = found else { return false };
        let reason = match (bands[from].excess(self.volumes[from].used) > 0, goal.is_hard()) {
            (_, true) => format!("{} exceeds its limit for disk usage", self.broker.disks[from].path),
            (true, _) => format!("{} is above the range for disk usage", self.broker.disks[from].path),
            (false, _) => format!("{} is below the range for disk usage", self.broker.disks[to].path),
        };
        let volume = &mut self.volumes[from];
        volume.movable.remove(&(size, index));
        volume.used -= size;
        volume.replicas -= 1;
        self.placements[index].reason = reason.into();
        self.put(index, to);
        true
    }

    /// The replica whose size is nearest to what two disks need.
    fn best(&self, bands: &[Band], from: usize, to: usize) -> Option<(i64, usize)> {
        let (giver, taker, space) = (&self.volumes[from], &self.volumes[to], self.space(to)?);
        let excess = |size: i64| [bands[from].excess(giver.used - size), bands[to].excess(taker.used + size)];
        let violation = |size: i64| excess(size).map(|excess| i128::from(excess).pow(2)).iter().sum::<i128>();
        let need = excess(0)[0].max(-excess(0)[1]).min(space);
        let size_min = (giver.used / (16 * giver.replicas.max(1) as i64)).max(1);
        let neighbours =
            [giver.movable.range(..(need + 1, 0)).next_back(), giver.movable.range((need + 1, 0)..).next()];
        let helps =
            |(size, _): &(i64, usize)| (size_min..=space).contains(size) && violation(*size) < violation(0);
        neighbours.into_iter().flatten().copied().find(helps).filter(|_| need > 0)
    }

    fn impossible(&self, constraint: String, placements: impl IntoIterator<Item = usize>) -> PlanError {
        let partitions =
            placements.into_iter().map(|index| self.layout.name(self.placements[index].part)).collect();
        PlanError::Impossible { goal: Some(Goal::IntraBrokerDiskCapacity), constraint, partitions }
    }

    /// The new replicas, and those that change their disk.
    pub(super) fn changes(self) -> impl Iterator<Item = Placement> {
        self.placements.into_iter().filter(|placement| placement.from != Some(placement.to))
    }
}
