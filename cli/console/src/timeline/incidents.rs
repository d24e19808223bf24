//! Groups events into incidents: the failure of a broker, its elections, its ISR changes and its recovery are one entry.

use std::collections::{BTreeMap, BTreeSet};

use klamm_cli_base::render::counted;
use klamm_core::figures::Happening;

use super::rows::{Row, Subject, names_topics, topic_of};
use crate::ui::Tone;

/// Events of one subject that are further apart belong to different incidents, unless the broker is still down.
const RELATED_MS: i64 = 30_000;
/// The same for repetitions of one text.
const REPEATED_MS: i64 = 2_000;
/// The controller moves leaders just before it records the cause.
const CAUSE_LEAD_MS: i64 = 100;

/// Related events, oldest first.
pub(super) struct Incident {
    pub(super) subject: Subject,
    pub(super) rows: Vec<Row>,
    /// The broker is fenced or is stopping.
    is_down: bool,
    /// The broker has come online in this incident.
    has_recovered: bool,
}

fn is_cause(row: &Row) -> bool {
    matches!(row.happening, Some(Happening::BrokerFenced(_) | Happening::BrokerStops(_)))
}

/// The incidents, newest first.
pub(super) fn group(mut rows: Vec<Row>) -> Vec<Incident> {
    rows.sort_by_key(|row| row.at_ms - if is_cause(row) { CAUSE_LEAD_MS } else { 0 });
    let (mut all, mut latest) = (Vec::<Incident>::new(), BTreeMap::<Subject, usize>::new());
    for mut row in rows {
        let open = |subject: &Subject, row: &Row| {
            latest.get(subject).copied().filter(|index| all[*index].accepts(row))
        };
        // Unless the old leader has failed, an election is about the new one, which usually gets its partitions back.
        if let Some(Happening::LeaderElected { to, .. }) = row.happening
            && !open(&row.subject, &row).is_some_and(|index| all[index].explains_elections())
        {
            row.subject = Subject::Broker(to);
        }
        let is_partition_change = matches!(
            row.happening,
            Some(Happening::LeaderElected { .. } | Happening::LeftIsr(_) | Happening::JoinedIsr(_))
        );
        let index = open(&row.subject, &row)
            .or_else(|| open(&Subject::Reassignment, &row).filter(|_| is_partition_change))
            .unwrap_or(all.len());
        if index == all.len() {
            latest.insert(row.subject.clone(), index);
            all.push(Incident {
                subject: row.subject.clone(),
                rows: Vec::new(),
                is_down: false,
                has_recovered: false,
            });
        }
        all[index].add(row);
    }
    all.reverse();
    all
}

impl Incident {
    fn accepts(&self, row: &Row) -> bool {
        let is_new_trouble = is_cause(row)
            || matches!(
                row.happening,
                Some(
                    Happening::BrokerStarted(_)
                        | Happening::LeftIsr(_)
                        | Happening::LeaderLost(_)
                        | Happening::DirectoryLost(_)
                )
            );
        let window = if matches!(self.subject, Subject::Other(_)) { REPEATED_MS } else { RELATED_MS };
        self.is_down || (row.at_ms - self.end_ms() <= window && !(self.has_recovered && is_new_trouble))
    }

    fn explains_elections(&self) -> bool {
        self.is_down || matches!(self.rows[0].happening, Some(Happening::DirectoryLost(_)))
    }

    fn add(&mut self, row: Row) {
        match row.happening {
            Some(Happening::BrokerServes(_) | Happening::BrokerRemoved(_)) => {
                (self.is_down, self.has_recovered) = (false, true)
            }
            _ => self.is_down |= is_cause(&row),
        }
        if self.rows.last().is_none_or(|last| (&last.what, &last.names) != (&row.what, &row.names)) {
            self.rows.push(row);
        }
    }

    pub(super) fn start_ms(&self) -> i64 {
        self.rows.iter().map(|row| row.at_ms).min().unwrap_or_default()
    }

    pub(super) fn end_ms(&self) -> i64 {
        self.rows.last().map_or(0, |row| row.at_ms)
    }

    pub(super) fn is_ongoing(&self) -> bool {
        self.is_down
    }

    /// The event that explains the others. Of an election or a rebalance, the result says more.
    pub(super) fn cause(&self) -> &Row {
        match self.subject {
            Subject::Quorum | Subject::Group(_) => &self.rows[self.rows.len() - 1],
            _ => self.rows.iter().find(|row| is_cause(row)).unwrap_or(&self.rows[0]),
        }
    }

    pub(super) fn tone(&self) -> Tone {
        let is_planned = matches!(self.cause().happening, Some(Happening::BrokerStops(_)));
        let is_grave = |row: &Row| row.is_grave && !(is_planned && is_cause(row));
        match self.cause().happening {
            _ if self.rows.iter().any(is_grave) => Tone::Bad,
            Some(Happening::BrokerStops(_) | Happening::LeftIsr(_)) => Tone::Warning,
            _ => Tone::Neutral,
        }
    }

    /// The partitions in events of one kind. Those that an event only counts may be counted twice.
    fn partitions(&self, is_meant: impl Fn(&Happening) -> bool) -> usize {
        let rows = || self.rows.iter().filter(|row| row.happening.as_ref().is_some_and(&is_meant));
        let named: BTreeSet<&String> = rows().flat_map(|row| &row.names).collect();
        named.len() + rows().map(|row| row.count.saturating_sub(row.names.len())).sum::<usize>()
    }

    /// The effects on clients, the most serious first.
    pub(super) fn impact(&self) -> Vec<String> {
        let is_own = |id: &i32| self.subject == Subject::Broker(*id);
        let counts = [
            (self.partitions(|it| matches!(it, Happening::LeaderLost(_))), "went offline"),
            (
                self.partitions(
                    |it| matches!(it, Happening::LeaderElected { from: Some(id), .. } if is_own(id)),
                ),
                "changed leader",
            ),
            (
                self.partitions(|it| matches!(it, Happening::LeftIsr(id) if is_own(id))),
                "lost an in-sync replica",
            ),
        ];
        let costs = self
            .rows
            .iter()
            .filter(|row| !row.cost.is_empty() && !matches!(row.happening, Some(Happening::LeaderLost(_))));
        let mut impact: Vec<String> = costs.map(|row| row.cost.clone()).collect();
        impact.dedup();
        impact.extend(self.is_down.then(|| "still unavailable".to_owned()));
        let counts = counts.into_iter().filter(|(count, _)| *count > 0);
        impact
            .extend(counts.map(|(count, effect)| format!("{} {effect}", counted(count as u64, "partition"))));
        impact
    }

    /// The topics that its events name.
    pub(super) fn topics(&self) -> BTreeSet<&str> {
        let of_row = |row| {
            let Row { names, happening, .. }: &Row = row;
            names.iter().map(|name| topic_of(name, happening.as_ref().is_some_and(names_topics)))
        };
        self.rows.iter().flat_map(of_row).collect()
    }
}

#[cfg(test)]
mod tests {
    use klamm_core::figures::Moment;

    use super::super::rows::of_moment;
    use super::*;

    fn incidents(events: &[(i64, Happening)]) -> Vec<Incident> {
        let row = |(at_ms, what): &(i64, Happening)| {
            let after_ms = matches!(what, Happening::BrokerServes(_)).then_some(60_000);
            let names = vec!["orders-0".into(), "orders-1".into()];
            of_moment(&Moment {
                at_ms: *at_ms,
                offset: *at_ms,
                what: what.clone(),
                names,
                count: 2,
                after_ms,
            })
        };
        group(events.iter().map(row).collect())
    }

    #[test]
    fn a_failure_with_its_effects_and_its_recovery_is_one_incident() {
        use Happening::{BrokerFenced, BrokerServes, BrokerStarted, JoinedIsr, LeftIsr};
        let elected = |from, to| Happening::LeaderElected { from: Some(from), to, is_unclean: false };
        let all = incidents(&[
            (1_000, elected(3, 1)),
            (1_000, LeftIsr(3)),
            (1_001, BrokerFenced(3)),
            (60_000, BrokerStarted(3)),
            (61_000, BrokerServes(3)),
            (62_000, JoinedIsr(3)),
            (63_000, elected(1, 3)),
            (64_000, elected(2, 3)),
            (64_000, BrokerFenced(2)),
            (65_000, BrokerFenced(3)),
        ]);
        let shape: Vec<_> =
            all.iter().map(|it| (it.subject.clone(), it.rows.len(), it.is_ongoing())).collect();
        assert_eq!(
            shape,
            [(Subject::Broker(3), 1, true), (Subject::Broker(2), 2, true), (Subject::Broker(3), 7, false)]
        );
        assert_eq!(all[2].cause().what, "Broker 3 was fenced (unreachable or stopped)");
        assert_eq!(
            all[2].impact(),
            [
                "unavailable for 1 min 0 s",
                "2 partitions changed leader",
                "2 partitions lost an in-sync replica"
            ]
        );
    }

    #[test]
    fn a_repeated_text_is_shown_once() {
        let all = group([0, 5, 10_000].map(|at_ms| Row::new(at_ms, "password changed")).into());
        assert_eq!(all.iter().map(|it| it.rows.len()).collect::<Vec<_>>(), [1, 1]);
    }
}
