//! The order in which the test driver takes records from its inputs.

/// A binary min-heap of inputs by timestamp.
///
/// Equal timestamps are common, and their order changes results. `BinaryHeap` resolves them differently from the textbook heap
/// that Java's driver uses, so this is the textbook one.
#[derive(Clone, Debug, Default)]
pub(super) struct ByTime(Vec<(i64, usize)>);

impl ByTime {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn push(&mut self, timestamp: i64, input: usize) {
        let mut at = self.0.len();
        self.0.push((timestamp, input));
        while at > 0 && timestamp < self.0[(at - 1) / 2].0 {
            self.0.swap(at, (at - 1) / 2);
            at = (at - 1) / 2;
        }
    }

    pub(super) fn pop(&mut self) -> Option<usize> {
        if self.is_empty() {
            return None;
        }
        let (_, first) = self.0.swap_remove(0);
        let mut at = 0;
        while let Some(child) = self.earlier_child(at) {
            self.0.swap(at, child);
            at = child;
        }
        Some(first)
    }

    fn earlier_child(&self, at: usize) -> Option<usize> {
        let children = (2 * at + 1..=2 * at + 2).filter(|child| *child < self.0.len());
        children.min_by_key(|child| self.0[*child].0).filter(|child| self.0[*child].0 < self.0[at].0)
    }
}
