//! The lines that wait for one destination. A line stays until it is stored.

use std::collections::VecDeque;
use std::sync::Arc;

use klamm_access::audit::Entry;
use tokio::sync::watch;

use crate::Line;

const BYTES_MAX: usize = 16 << 20;
const BATCH_LINES_MAX: usize = 1_000;

#[derive(Debug, Default)]
pub(crate) struct Queue(watch::Sender<State>);

#[derive(Debug, Default)]
struct State {
    lines: VecDeque<Arc<str>>,
    bytes: usize,
    dropped: u64,
}

impl State {
    fn add(&mut self, line: Arc<str>) {
        self.bytes += line.len();
        self.lines.push_back(line);
    }

    fn report_dropped(&mut self) {
        if self.dropped > 0 && self.bytes < BYTES_MAX {
            let entry = Entry { service: "audit".into(), action: "Dropped".into(), ..Entry::default() };
            let count = std::mem::take(&mut self.dropped);
            self.add(Line::encode(&entry, count));
        }
    }
}

impl Queue {
    /// Adds a line that stands for `count` requests, or counts them as dropped.
    pub(crate) fn push(&self, line: Arc<str>, count: u64) {
        self.0.send_modify(|state| match state.bytes < BYTES_MAX {
            true => state.add(line),
            false => state.dropped += count,
        });
    }

    pub(crate) fn count_dropped(&self, count: u64) {
        self.0.send_modify(|state| {
            state.dropped += count;
            state.report_dropped();
        });
    }

    /// The oldest lines, at least one.
    pub(crate) async fn front(&self) -> Vec<Arc<str>> {
        let mut changes = self.0.subscribe();
        let state = changes.wait_for(|state| !state.lines.is_empty()).await.expect("the sender is borrowed");
        state.lines.iter().take(BATCH_LINES_MAX).cloned().collect()
    }

    pub(crate) fn remove(&self, count: usize) {
        self.0.send_modify(|state| {
            state.bytes -= state.lines.drain(..count).map(|line| line.len()).sum::<usize>();
            state.report_dropped();
        });
    }

    pub(crate) async fn drained(&self) {
        self.0.subscribe().wait_for(|state| state.lines.is_empty()).await.expect("the sender is borrowed");
    }

    pub(crate) fn unwritten(&self) -> u64 {
        let state = self.0.borrow();
        state.lines.len() as u64 + state.dropped
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_full_queue_reports_what_it_has_dropped() {
        let (queue, line) = (Queue::default(), Arc::<str>::from("x".repeat(1 << 20)));
        (0..160).for_each(|_| queue.push(line.clone(), 2));
        assert_eq!(queue.front().await.len(), 16);

        queue.remove(16);
        let report: Line = serde_json::from_str(&queue.front().await[0]).unwrap();
        assert_eq!((&*report.action, report.count), ("Dropped", 2 * 144));
    }
}
