//! Puts the changes of one table into few groups, each of which one template writes.
//!
//! **Invariant:** writing the groups in order has the same result as writing the changes in order. In particular, the changes of one
//! key keep their order, and a group has at most one of them.

use std::collections::BTreeMap;

use klamm_connect_database::Param;

/// How many groups are searched for one with the same template.
const SEARCHED_MAX: usize = 16;

/// A change whose values are bound.
#[derive(Clone, Copy, Debug)]
pub(super) struct Item<'a> {
    /// Equal numbers mean equal templates.
    pub(super) template: usize,
    pub(super) params: &'a [Param],
    /// Empty if its order among other changes of the same key is that of the table's changes.
    pub(super) key: &'a [Param],
    pub(super) is_delete: bool,
    /// Whether it replaces an earlier change of its key with the same template, or with any template if it is a delete.
    pub(super) supersedes: bool,
    /// Whether it may be written before earlier changes of other keys.
    pub(super) may_overtake: bool,
}

#[derive(Debug)]
pub(super) struct Group<'a> {
    pub(super) template: usize,
    /// `None` for a change that has been superseded.
    rows: Vec<Option<&'a [Param]>>,
}

impl<'a> Group<'a> {
    pub(super) fn rows(&self) -> Vec<&'a [Param]> {
        self.rows.iter().flatten().copied().collect()
    }
}

#[derive(Debug, Default)]
pub(super) struct Groups<'a> {
    pub(super) groups: Vec<Group<'a>>,
    /// The group and the row of the last change of each key.
    latest: BTreeMap<&'a [Param], (usize, usize)>,
    /// No change joins a group before this one.
    floor: usize,
    /// An injected bug.
    pub(super) keeps_first: bool,
}

impl<'a> Groups<'a> {
    pub(super) fn push(&mut self, item: Item<'a>) {
        let mut first =
            if item.may_overtake { self.floor } else { self.floor.max(self.groups.len().saturating_sub(1)) };
        if let Some(&(group, row)) = self.latest.get(item.key) {
            if item.supersedes && (item.is_delete || self.groups[group].template == item.template) {
                if self.keeps_first {
                    return;
                }
                self.groups[group].rows[row] = None;
                first = first.max(group);
            } else {
                first = first.max(group + 1);
            }
        }
        let mut candidates = (first..self.groups.len()).rev().take(SEARCHED_MAX);
        let group =
            candidates.find(|index| self.groups[*index].template == item.template).unwrap_or_else(|| {
                self.groups.push(Group { template: item.template, rows: Vec::new() });
                self.groups.len() - 1
            });
        let rows = &mut self.groups[group].rows;
        if !item.key.is_empty() {
            self.latest.insert(item.key, (group, rows.len()));
        }
        rows.push(Some(item.params));
    }

    /// Later changes follow all earlier ones.
    pub(super) fn separate(&mut self) {
        self.latest.clear();
        self.floor = self.groups.len();
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    /// Template 0 deletes, and the others set the column of their number.
    fn apply(table: &mut BTreeMap<Param, BTreeMap<usize, Param>>, template: usize, row: &[Param]) {
        match template {
            0 => drop(table.remove(&row[0])),
            column => drop(table.entry(row[0].clone()).or_default().insert(column, row[1].clone())),
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 300, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn groups_have_the_effect_of_the_changes_in_order(
            changes in prop::collection::vec((0..3_usize, 0..4_i64), 0..30),
            supersedes: bool,
            may_overtake: bool,
        ) {
            let rows: Vec<_> = (0..).zip(&changes).map(|(n, (_, key))| [Param::Integer(*key), Param::Integer(n)]).collect();
            let (mut groups, mut expected, mut actual) = (Groups::default(), BTreeMap::new(), BTreeMap::new());
            for ((template, _), params) in changes.iter().copied().zip(&rows) {
                apply(&mut expected, template, params);
                groups.push(Item { template, params, key: &params[..1], is_delete: template == 0, supersedes, may_overtake });
            }
            let mut order = Vec::new();
            for group in &groups.groups {
                let rows = group.rows();
                prop_assert_eq!(rows.iter().map(|row| (&row[0], ())).collect::<BTreeMap<_, _>>().len(), rows.len());
                rows.iter().for_each(|row| apply(&mut actual, group.template, row));
                order.extend(rows.iter().map(|row| &row[1]));
            }
            prop_assert_eq!(actual, expected);
            prop_assert!(may_overtake || order.is_sorted());
        }
    }
}
