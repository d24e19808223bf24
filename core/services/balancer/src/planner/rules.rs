//! Goals as ranges: each broker's load must lie in a band. The squared distance from the band is the violation.
//!
//! Steps are accepted only if they reduce the violation of one rule, and increase that of no rule before it. So planning ends.

use super::goal::Goal;
use super::layout::{Layout, Measure, Step, UNLIMITED, available, bounded};
use super::request::Scope;
use crate::model::Broker;

/// The allowed values, with both ends.
#[derive(Clone, Copy, Debug)]
pub(super) struct Band {
    pub(super) low: i64,
    /// The mean, or a limit itself.
    pub(super) middle: i64,
    pub(super) high: i64,
}

impl Band {
    const ANY: Self = Self::at_most(UNLIMITED);

    pub(super) const fn at_most(limit: i64) -> Self {
        Self { low: 0, middle: limit, high: limit }
    }

    /// Around `total * share / shares`. It always contains the whole numbers next to that mean.
    pub(super) fn around(total: i64, (share, shares): (i64, i64), tolerance: u32, gap_min: u32) -> Self {
        let (mean, divisor) = (i128::from(total) * i128::from(share), i128::from(shares.max(1)));
        let floor = |thousandths: i128| (mean * thousandths).div_euclid(divisor * 1_000) as i64;
        let ceiling = |thousandths: i128| -floor(-thousandths);
        let (tolerance, gap) = (i128::from(tolerance), i64::from(gap_min));
        Self {
            low: ceiling(1_000 - tolerance).min(floor(1_000) - gap).max(0),
            middle: floor(1_000),
            high: floor(1_000 + tolerance).max(ceiling(1_000) + gap),
        }
    }

    /// The distance above the band, or the negative distance below it.
    pub(super) fn excess(&self, value: i64) -> i64 {
        if value > self.high { value - self.high } else { (value - self.low).min(0) }
    }

    fn violation(&self, value: i64) -> i128 {
        let excess = i128::from(self.excess(value));
        excess * excess
    }
}

#[derive(Debug)]
pub(super) struct Rule {
    pub(super) goal: Goal,
    /// `None` for the replicas of each topic.
    pub(super) measure: Option<Measure>,
    /// For each node, or for each topic.
    pub(super) bands: Vec<Band>,
}

/// The rules of a request by priority, for the current totals of a layout.
#[derive(Debug)]
pub(super) struct Rules(pub(super) Vec<Rule>);

impl Rules {
    pub(super) fn new(layout: &Layout<'_>) -> Self {
        let mut rules: Vec<_> =
            layout.request.goals.iter().filter_map(|goal| Rule::new(layout, *goal)).collect();
        rules.sort_by_key(|rule| !rule.goal.is_hard());
        Self(rules)
    }

    /// Whether steps of different partitions together improve the rule with this rank.
    pub(super) fn are_improved(&self, layout: &Layout<'_>, steps: &[Step], rank: usize) -> bool {
        let is_hard = self.0[rank].goal.is_hard();
        let is_kept = |(other, rule): (usize, &Rule)| {
            other == rank || (other > rank && !rule.goal.is_hard()) || rule.change(layout, steps) <= 0
        };
        steps.iter().all(|step| layout.allows(*step, is_hard))
            && self.0[rank].change(layout, steps) < 0
            && self.0.iter().enumerate().all(is_kept)
    }

    /// Whether a step makes no rule worse.
    pub(super) fn are_kept(&self, layout: &Layout<'_>, step: Step) -> bool {
        layout.allows(step, false) && self.0.iter().all(|rule| rule.change(layout, &[step]) <= 0)
    }

    /// The hard goal that forbids this additional load on a node.
    pub(super) fn obstacle(
        &self,
        layout: &Layout<'_>,
        node: usize,
        load: impl Fn(Measure) -> i64,
    ) -> Option<Goal> {
        let is_exceeded = |rule: &&Rule| {
            rule.measure.is_some_and(|measure| {
                let more = load(measure);
                more > 0 && layout.nodes[node].load[measure as usize] + more > rule.bands[node].high
            })
        };
        self.0.iter().take_while(|rule| rule.goal.is_hard()).find(is_exceeded).map(|rule| rule.goal)
    }

    /// How far a node is outside the band of a goal, if the request has that goal.
    pub(super) fn excess(&self, layout: &Layout<'_>, goal: Goal, node: usize) -> i64 {
        self.0.iter().find(|rule| rule.goal == goal).map_or(0, |rule| rule.excess(layout, node))
    }
}

impl Rule {
    fn new(layout: &Layout<'_>, goal: Goal) -> Option<Self> {
        let it = &layout.request.thresholds;
        let share = |capacity: Option<i64>, thousandths: u32| {
            capacity.map(|all| all * i64::from(thousandths) / 1_000)
        };
        let inbound = |broker: &Broker| share(broker.inbound_capacity.map(bounded), it.inbound_usage_max);
        let outbound = |broker: &Broker| share(broker.outbound_capacity.map(bounded), it.outbound_usage_max);
        let limit = |measure, limit: &dyn Fn(&Broker) -> Option<i64>| (Some(measure), limits(layout, limit));
        let spread = |measure, tolerance, gap| (Some(measure), ranges(layout, measure, tolerance, gap));
        let (measure, bands) = match goal {
            Goal::ReplicaCapacity => limit(Measure::Replicas, &|_| Some(it.replicas_max.into())),
            Goal::DiskCapacity => limit(Measure::Disk, &|broker| share(available(broker), it.disk_usage_max)),
            Goal::NetworkInboundCapacity => limit(Measure::Inbound, &inbound),
            Goal::NetworkOutboundCapacity => limit(Measure::Outbound, &outbound),
            Goal::PotentialNwOut => limit(Measure::PotentialOutbound, &outbound),
            Goal::ReplicaDistribution => spread(Measure::Replicas, it.replica_tolerance, 0),
            Goal::LeaderReplicaDistribution => spread(Measure::Leaders, it.leader_tolerance, 0),
            Goal::DiskUsageDistribution => spread(Measure::Disk, it.disk_tolerance, it.bytes_gap_min),
            Goal::NetworkInboundUsageDistribution => {
                spread(Measure::Inbound, it.inbound_tolerance, it.rate_gap_min)
            }
            Goal::NetworkOutboundUsageDistribution => {
                spread(Measure::Outbound, it.outbound_tolerance, it.rate_gap_min)
            }
            Goal::LeaderBytesInDistribution => {
                spread(Measure::LeaderInbound, it.inbound_tolerance, it.rate_gap_min)
            }
            Goal::TopicReplicaDistribution => (None, topic_ranges(layout)),
            _ => return None,
        };
        Some(Self { goal, measure, bands })
    }

    /// The excess of a node under a rule with a measure.
    pub(super) fn excess(&self, layout: &Layout<'_>, node: usize) -> i64 {
        self.measure.map_or(0, |measure| self.bands[node].excess(layout.nodes[node].load[measure as usize]))
    }

    /// The nodes with too many or too few replicas of a topic.
    pub(super) fn topic_violators(&self, layout: &Layout<'_>, topic: usize) -> Vec<usize> {
        let (band, counts) = (self.bands[topic], &layout.topics[topic].counts);
        let violates =
            |node: &usize| layout.nodes[*node].accepts && band.excess(*counts.get(node).unwrap_or(&0)) != 0;
        match band.low {
            0 => counts.keys().copied().filter(violates).collect(),
            _ => (0..layout.nodes.len()).filter(violates).collect(),
        }
    }

    pub(super) fn holds(&self, layout: &Layout<'_>) -> bool {
        match self.measure {
            Some(_) => (0..layout.nodes.len()).all(|node| self.excess(layout, node) == 0),
            None => (0..layout.topics.len()).all(|topic| self.topic_violators(layout, topic).is_empty()),
        }
    }

    /// How the violation changes. Under a hard goal, any node that gets worse makes it positive.
    fn change(&self, layout: &Layout<'_>, steps: &[Step]) -> i128 {
        let mut total = 0;
        for (index, step) in steps.iter().enumerate() {
            for node in [step.from, step.to] {
                let is_related = |other: &Step| self.are_related(layout, step, other);
                if steps[..index].iter().any(|it| (it.from == node || it.to == node) && is_related(it)) {
                    continue;
                }
                let mut gain = 0;
                for other in steps.iter().filter(|it| is_related(it)) {
                    let weight = layout.weight(*other, self.measure.unwrap_or(Measure::Replicas));
                    gain += weight * (i64::from(other.to == node) - i64::from(other.from == node));
                }
                let change = if gain == 0 { 0 } else { self.change_at(layout, step.part, node, gain) };
                if change > 0 && self.goal.is_hard() {
                    return change;
                }
                total += change;
            }
        }
        total
    }

    /// Whether two steps count in the same bands.
    fn are_related(&self, layout: &Layout<'_>, a: &Step, b: &Step) -> bool {
        self.measure.is_some() || layout.parts[a.part].topic == layout.parts[b.part].topic
    }

    fn change_at(&self, layout: &Layout<'_>, part: usize, node: usize, gain: i64) -> i128 {
        let (band, value) = match self.measure {
            Some(measure) => (&self.bands[node], layout.nodes[node].load[measure as usize]),
            None if !layout.nodes[node].accepts => return 0,
            None => (&self.bands[layout.parts[part].topic], layout.topic_count(part, node)),
        };
        band.violation(value + gain) - band.violation(value)
    }
}

fn limits(layout: &Layout<'_>, limit: &dyn Fn(&Broker) -> Option<i64>) -> Vec<Band> {
    let band = |broker: &Broker| limit(broker).filter(|_| broker.is_online).map_or(Band::ANY, Band::at_most);
    layout.model.brokers.iter().map(band).collect()
}

fn ranges(layout: &Layout<'_>, measure: Measure, tolerance: u32, gap_min: u32) -> Vec<Band> {
    let shares = shares(layout, measure);
    let members = layout.nodes.iter().zip(&shares).filter(|(_, share)| **share > 0);
    let (total, all) = (members.map(|(node, _)| node.load[measure as usize]).sum(), shares.iter().sum());
    let band = |&share: &i64| {
        if share > 0 { Band::around(total, (share, all), tolerance, gap_min) } else { Band::ANY }
    };
    shares.iter().map(band).collect()
}

/// The part of a measure that each node should have. Disk usage follows the capacities, if all are known.
pub(super) fn shares(layout: &Layout<'_>, measure: Measure) -> Vec<i64> {
    let is_led = matches!(measure, Measure::Leaders | Measure::LeaderInbound | Measure::Outbound);
    let is_member =
        |node: usize| if is_led { layout.nodes[node].may_lead } else { layout.nodes[node].accepts };
    let nodes = 0..layout.nodes.len();
    let capacity = |node: usize| layout.model.brokers[node].disk_capacity().map(bounded);
    let capacities = nodes.clone().map(|node| if is_member(node) { capacity(node) } else { Some(0) });
    match capacities.collect() {
        Some(capacities) if measure == Measure::Disk => capacities,
        _ => nodes.map(|node| i64::from(is_member(node))).collect(),
    }
}

fn topic_ranges(layout: &Layout<'_>) -> Vec<Band> {
    let it = &layout.request.thresholds;
    let members = layout.nodes.iter().filter(|node| node.accepts).count() as i64;
    let band = |topic: &super::layout::Topic| {
        let total = topic
            .counts
            .iter()
            .filter(|(node, _)| layout.nodes[**node].accepts)
            .map(|(_, count)| count)
            .sum();
        let band = Band::around(total, (1, members), it.topic_tolerance, it.topic_gap_min);
        let widest = Band::around(total, (1, members), 0, it.topic_gap_max);
        Band { low: band.low.max(widest.low), high: band.high.min(widest.high), ..band }
    };
    layout.topics.iter().map(band).collect()
}

/// Whether the request lets goals copy replicas to other brokers.
pub(super) fn may_copy(layout: &Layout<'_>) -> bool {
    matches!(layout.request.scope, Scope::Cluster | Scope::Required)
}
