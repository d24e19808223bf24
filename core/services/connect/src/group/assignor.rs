//! Incremental cooperative assignment (KIP-415).
//!
//! A unit moves in two rebalances: the first revokes it, and the second assigns it after its owner has stopped it. The work of a
//! departed worker waits for the scheduled delay. Unlike Kafka's assignor, this one ends the delay as soon as any worker joins.

use std::collections::{BTreeMap, BTreeSet};

use klamm_connect_tasks::Unit;
use klamm_service::Timestamp;
use klamm_wire::Str;

/// The members of a group by id, with the units that they own.
pub(crate) type Members = BTreeMap<Str, BTreeSet<Unit>>;

/// The change to the units of one member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Change {
    pub(crate) assigned: BTreeSet<Unit>,
    pub(crate) revoked: BTreeSet<Unit>,
}

/// What a leader remembers between rebalances. A new leader starts without it, and so without a delay.
#[derive(Clone, Debug, Default)]
pub(crate) struct Assignor {
    previous: Members,
    /// The units of departed workers, and until when they stay unassigned.
    held: Option<(BTreeSet<Unit>, Timestamp)>,
}

impl Assignor {
    /// `connectors_on` is the only member that may run connectors, for a group whose workers cannot reach the leader.
    pub(crate) fn assign(
        &mut self,
        now: Timestamp,
        delay_ms: i32,
        members: &Members,
        configured: &BTreeSet<Unit>,
        connectors_on: Option<&Str>,
    ) -> BTreeMap<Str, Change> {
        let mut claims: BTreeMap<&Unit, usize> = BTreeMap::new();
        members.values().flatten().for_each(|unit| *claims.entry(unit).or_default() += 1);
        let is_free = |unit: &Unit| configured.contains(unit) && !claims.contains_key(unit);
        self.hold(now, delay_ms, members, is_free);

        let may_own =
            |id: &Str, unit: &Unit| !is_connector(unit) || connectors_on.is_none_or(|only| only == id);
        let mut owned = members.clone();
        for (id, units) in &mut owned {
            units.retain(|unit| configured.contains(unit) && claims[unit] == 1 && may_own(id, unit));
        }
        for of_connectors in [true, false] {
            let is_of_kind = |unit: &&Unit| is_connector(unit) == of_connectors;
            let mut loads: Vec<(&Str, BTreeSet<Unit>)> = (members.keys())
                .filter(|id| !of_connectors || connectors_on.is_none_or(|only| only == *id))
                .map(|id| (id, owned[id].iter().filter(is_of_kind).cloned().collect()))
                .collect();
            let is_held = |unit: &Unit| self.held.as_ref().is_some_and(|(held, _)| held.contains(unit));
            spread(&mut loads, configured.iter().filter(is_of_kind).filter(|it| is_free(it) && !is_held(it)));
            if self.held.is_none() {
                shed_excess(&mut loads);
            }
            for (id, load) in loads {
                let units = owned.entry(id.clone()).or_default();
                units.retain(|unit| !is_of_kind(&unit));
                units.extend(load);
            }
        }
        let change = |(id, before): (&Str, &BTreeSet<Unit>)| {
            (id.clone(), Change { assigned: &owned[id] - before, revoked: before - &owned[id] })
        };
        let changes = members.iter().map(change).collect();
        self.previous = owned;
        changes
    }

    /// The units that wait for a departed worker, and until when.
    pub(crate) fn held(&self) -> Option<&(BTreeSet<Unit>, Timestamp)> {
        self.held.as_ref()
    }

    fn hold(&mut self, now: Timestamp, delay_ms: i32, members: &Members, is_free: impl Fn(&Unit) -> bool) {
        let (mut held, until) =
            self.held.take().unwrap_or_else(|| (BTreeSet::new(), now.after_ms(delay_ms.into())));
        let departed = self.previous.iter().filter(|(id, _)| !members.contains_key(*id));
        held.extend(departed.flat_map(|(_, units)| units).cloned());
        held.retain(is_free);
        let has_newcomer = members.keys().any(|id| !self.previous.contains_key(id));
        self.held = (now < until && !held.is_empty() && !has_newcomer).then_some((held, until));
    }
}

fn is_connector(unit: &Unit) -> bool {
    matches!(unit, Unit::Connector(_))
}

/// Gives each unit to the member with the fewest. Tasks come in order, so those of one connector are spread.
fn spread<'a>(loads: &mut [(&Str, BTreeSet<Unit>)], units: impl Iterator<Item = &'a Unit>) {
    for unit in units {
        if let Some((_, load)) = loads.iter_mut().min_by_key(|(_, load)| load.len()) {
            load.insert(unit.clone());
        }
    }
}

/// Takes from each member what exceeds its share: first the tasks with the highest numbers, so that many connectors give some.
fn shed_excess(loads: &mut [(&Str, BTreeSet<Unit>)]) {
    let (total, members) = (loads.iter().map(|(_, load)| load.len()).sum::<usize>(), loads.len());
    loads.sort_by_key(|(_, load)| std::cmp::Reverse(load.len()));
    for (rank, (_, load)) in loads.iter_mut().enumerate() {
        let share = total / members + usize::from(rank < total % members);
        let mut units: Vec<Unit> = std::mem::take(load).into_iter().collect();
        units.sort_by_key(|unit| if let Unit::Task(id) = unit { id.task } else { 0 });
        load.extend(units.into_iter().take(share));
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;
    use crate::testing::{cases, task};

    #[derive(Default)]
    struct Group {
        assignor: Assignor,
        members: Members,
        configured: BTreeSet<Unit>,
        now: Timestamp,
        connectors_on: Option<Str>,
    }

    impl Group {
        fn configure(&mut self, name: &str, tasks: u32) {
            self.configured.retain(|unit| !matches!(unit, Unit::Task(id) if *id.connector == *name));
            self.configured.insert(Unit::Connector(name.into()));
            self.configured.extend((0..tasks).map(|number| task(name, number)));
        }

        fn join(&mut self, id: &str) {
            self.members.entry(id.into()).or_default();
        }

        /// Rebalances until nothing is revoked, and returns the number of revoked units.
        fn settle(&mut self) -> usize {
            let mut total = 0;
            for _ in 0..3 {
                let only = self.connectors_on.as_ref();
                let changes = self.assignor.assign(self.now, 1_000, &self.members, &self.configured, only);
                let claimed: BTreeSet<Unit> = self.members.values().flatten().cloned().collect();
                let revoked: usize = changes.values().map(|change| change.revoked.len()).sum();
                for (id, change) in changes {
                    assert!(
                        change.assigned.is_disjoint(&claimed),
                        "a unit is assigned while it has an owner"
                    );
                    self.members
                        .insert(id.clone(), &(&self.members[&id] - &change.revoked) | &change.assigned);
                }
                total += revoked;
                if revoked == 0 {
                    return total;
                }
            }
            panic!("the group does not settle")
        }

        fn owned(&self) -> Vec<Unit> {
            let mut units: Vec<Unit> = self.members.values().flatten().cloned().collect();
            units.sort();
            units
        }
    }

    fn three_workers() -> Group {
        let mut group = Group::default();
        ["a", "b", "c"].into_iter().for_each(|id| group.join(id));
        group.configure("x", 6);
        group.settle();
        group
    }

    #[test]
    fn a_new_worker_takes_only_its_share() {
        let mut group = three_workers();
        group.configure("x", 12);
        assert_eq!(group.settle(), 0);
        group.join("d");
        assert_eq!((group.settle(), group.members["d"].len()), (3, 3));
    }

    #[test]
    fn the_work_of_a_departed_worker_waits_for_the_delay() {
        let mut group = three_workers();
        group.members.remove("c");
        group.configure("y", 1);
        group.settle();
        assert_eq!(group.owned().len(), group.configured.len() - 2, "new work does not wait");
        group.now = group.now.after_ms(1_000);
        assert_eq!((group.settle(), group.owned().len()), (0, group.configured.len()));
    }

    #[test]
    fn a_returning_worker_ends_the_delay() {
        let mut group = three_workers();
        let units = group.members.remove("c").unwrap();
        group.settle();
        group.join("c2");
        assert_eq!((group.settle(), &group.members["c2"]), (0, &units));
    }

    #[test]
    fn connectors_stay_on_a_leader_that_cannot_be_reached() {
        let mut group = three_workers();
        group.configure("y", 0);
        group.connectors_on = Some("c".into());
        group.settle();
        assert_eq!(group.members["c"].iter().filter(|unit| is_connector(unit)).count(), 2);
    }

    proptest! {
        #![proptest_config(cases(64))]

        #[test]
        fn every_unit_gets_one_owner_and_loads_are_even(steps in vec((0..5_u8, 0..4_u32, 0..9_u32), 1..16)) {
            let mut group = three_workers();
            for (kind, which, tasks) in steps {
                let name = format!("n{which}");
                match kind {
                    0 => group.join(&name),
                    1 => _ = group.members.remove(name.as_str()),
                    2 => group.configure(&name, tasks),
                    3 => group.assignor = Assignor::default(),
                    _ => _ = group.members.get_mut("a").unwrap().insert(task(&name, tasks)),
                }
                group.settle();
            }
            group.now = group.now.after_ms(1_000);
            group.settle();
            prop_assert_eq!(group.owned(), Vec::from_iter(group.configured.iter().cloned()));
            for kind in [true, false] {
                let count = |units: &BTreeSet<Unit>| units.iter().filter(|it| is_connector(it) == kind).count();
                let loads = || group.members.values().map(count);
                prop_assert!(loads().max().unwrap() - loads().min().unwrap() <= 1);
            }
            prop_assert_eq!(group.settle(), 0);
        }
    }
}
