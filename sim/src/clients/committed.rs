//! Reading committed records only, by a second implementation of the rule, as consumers have it.

use std::collections::VecDeque;

use klamm_core::sorted::SortedSet;
use klamm_wire::messages::fetch_response::PartitionData;

/// Which batches of an answer show. Batches are asked about in their order.
#[derive(Clone, Debug)]
pub struct Committed {
    /// First offset and producer of each aborted transaction that has not been reached, in this order.
    aborted: VecDeque<(i64, i64)>,
    /// Producers whose batches are of an aborted transaction.
    hidden: SortedSet<i64>,
}

impl Committed {
    /// What an answer says about a partition.
    pub fn of(data: &PartitionData) -> Self {
        let aborted = data.aborted_transactions.iter().flatten();
        let mut aborted: Vec<(i64, i64)> = aborted.map(|one| (one.first_offset, one.producer_id)).collect();
        aborted.sort_unstable();
        Self { aborted: aborted.into(), hidden: SortedSet::new() }
    }

    /// Whether the batch that ends before `end` shows.
    pub fn shows(&mut self, end: i64, producer_id: i64, is_control: bool) -> bool {
        while let Some((_, producer)) = self.aborted.pop_front_if(|(first, _)| *first < end) {
            self.hidden.insert(producer);
        }
        if is_control {
            // Aborted or committed: the producer's transaction has ended.
            self.hidden.remove(&producer_id);
        }
        !is_control && !self.hidden.contains(&producer_id)
    }
}

#[cfg(test)]
mod tests {
    use klamm_wire::messages::fetch_response::AbortedTransaction;

    use super::*;

    #[test]
    fn a_producer_is_hidden_from_where_it_was_aborted_to_its_marker() {
        let aborted = [(2, 8), (4, 7)];
        let aborted =
            aborted.map(|(first_offset, producer_id)| AbortedTransaction { producer_id, first_offset });
        let data = PartitionData { aborted_transactions: Some(aborted.into()), ..PartitionData::default() };
        let mut committed = Committed::of(&data);
        assert!(committed.shows(2, 7, false), "its transaction before was committed");
        assert!(!committed.shows(3, 8, false));
        assert!(committed.shows(4, 7, false), "the abort begins behind it");
        assert!(!committed.shows(6, 7, false));
        assert!(!committed.shows(7, 7, true), "markers are for brokers");
        assert!(committed.shows(8, 7, false));
        assert!(!committed.shows(9, 8, false), "no marker of its own yet");
    }
}
