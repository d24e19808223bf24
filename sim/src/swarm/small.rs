//! Small worlds: what a seed stands for, with next to nothing left in it.
//!
//! One has a few hundred or a few thousand events, so that thousands of them are run in the time of a few large ones. Many
//! mistakes need no more than two machines, a client and some records; what takes many things at once is for large worlds.

use super::{CALM, Cuts, Plan, TOPICS};
use crate::random::Stream;

/// So many of a million small worlds with clients who are nothing without one another have all of such a circle, and some time.
const CIRCLE_CHANCE: u32 = 850_000;

/// So many of a million that would have nobody who writes records keep one who does: most promises are about records.
const PRODUCER_CHANCE: u32 = 800_000;

/// What is left out of a plan to make it a small one.
pub(crate) fn cuts(random: &mut Stream, plan: &Plan) -> Cuts {
    let mut cuts = Cuts::default();
    let stay = random.index(6) + 1;
    let mut left = plan.clients_left();
    random.shuffle(&mut left);
    cuts.clients.extend(left.into_iter().skip(stay));
    // What nodes do again and again fills a small world; now and then it is what matters.
    let all_calm = random.chance(400_000);
    cuts.calm.extend((0..CALM.len()).filter(|_| all_calm || random.chance(500_000)));
    cuts.partitions = Some(1);
    cuts.topics.extend((0..TOPICS).filter(|_| random.chance(600_000)));
    cuts.records = Some(u32::try_from(random.scaled(1, 16)).expect("small"));
    cuts.chaos_ms = Some(random.scaled(500, 4_000));
    if plan.machines.len() > 2 {
        cuts.machines = Some(random.index(2) + 2);
    }
    let circles = plan.circles();
    if !circles.is_empty() && random.chance(CIRCLE_CHANCE) {
        let circle = random.pick(&circles);
        cuts.clients.retain(|place| !circle.contains(place));
        cuts.chaos_ms = Some(random.scaled(5_000, 15_000));
    }
    let producers: Vec<usize> = plan.producers().collect();
    let nobody_writes = producers.iter().all(|place| cuts.clients.contains(place));
    if !producers.is_empty() && nobody_writes && random.chance(PRODUCER_CHANCE) {
        cuts.clients.remove(random.pick(&producers));
    }
    cuts
}

impl Cuts {
    /// What both leave out.
    pub(crate) fn and(&self, other: &Self) -> Self {
        fn least<T: Ord + Copy>(one: Option<T>, other: Option<T>) -> Option<T> {
            one.into_iter().chain(other).min()
        }
        Self {
            clients: self.clients.union(&other.clients).copied().collect(),
            strikes: self.strikes.union(&other.strikes).copied().collect(),
            chaos_ms: least(self.chaos_ms, other.chaos_ms),
            lasts_ms: self.lasts_ms.max(other.lasts_ms),
            patience_ms: least(self.patience_ms, other.patience_ms),
            records: least(self.records, other.records),
            machines: least(self.machines, other.machines),
            topics: self.topics.union(&other.topics).copied().collect(),
            partitions: least(self.partitions, other.partitions),
            calm: self.calm.union(&other.calm).copied().collect(),
            luck: self.luck.or(other.luck),
            start_up_faults: self.start_up_faults || other.start_up_faults,
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::run::{Options, run};
    use crate::swarm::{Plan, Size};

    /// Goal: small worlds are small, and still worlds in which something happens.
    #[test]
    fn small_worlds_have_few_events_and_some_records() {
        let options = Options { size: Size::Small, ..Options::default() };
        let outcomes: Vec<_> = (1..=40).map(|seed| run(seed, &options)).collect();
        let mut events: Vec<u64> = outcomes.iter().map(|outcome| outcome.events).collect();
        events.sort_unstable();
        assert!(events[20] < 5_000, "{events:?}");
        assert!(outcomes.iter().filter(|outcome| outcome.records.0 > 0).count() > 20);
        assert!(outcomes.iter().all(|outcome| outcome.failure.is_none()));
    }

    #[test]
    fn what_is_left_out_of_a_small_world_is_left_out_as_well() {
        let whole = Plan::draw(5, None, Size::Small);
        let mut cuts = whole.cuts.clone();
        assert!(cuts.records.is_some() && cuts.luck.is_none());
        (cuts.records, cuts.luck) = (Some(1), Some(9));
        let less = Plan::draw_without(5, None, Size::Small, &cuts);
        assert_eq!(less.cuts, cuts);
    }
}
