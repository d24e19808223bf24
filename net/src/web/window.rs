//! A look at a node from outside of its logic thread.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use klamm_core::edge::Input;
use klamm_core::figures::EndOffsets;
use klamm_core::node::Node;
use klamm_core::types::TopicIdPartition;
use tokio::sync::{mpsc, oneshot};

use crate::platform::Platform;
use crate::pump::{Arrival, Look, Walk};

/// A node that takes longer is stopped, or paused by whoever debugs it.
const PATIENCE: Duration = Duration::from_secs(5);

/// Through it handlers see the node, between two of its inputs.
#[derive(Clone)]
pub(crate) struct Window<P: Platform> {
    platform: P,
    inputs: mpsc::WeakSender<Arrival>,
}

impl<P: Platform> Window<P> {
    pub(crate) fn new(platform: P, inputs: &mpsc::Sender<Arrival>) -> Self {
        Self { platform, inputs: inputs.downgrade() }
    }

    pub(crate) fn platform(&self) -> &P {
        &self.platform
    }

    /// Inputs that wait for the logic thread.
    pub(crate) fn queued(&self) -> usize {
        self.inputs.upgrade().map_or(0, |inputs| inputs.max_capacity() - inputs.capacity())
    }

    /// Monotonic time, in seconds.
    pub(crate) fn seconds(&self) -> f64 {
        self.platform.now().monotonic.0 as f64 / 1e9
    }

    /// What `read` finds. Everybody waits meanwhile: it takes no longer than a produce. `None` if the node has ended or stands still.
    pub(crate) async fn look<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Node) -> T + Send + 'static,
    ) -> Option<T> {
        let (found, finding) = oneshot::channel();
        let look = Look(Box::new(move |node| drop(found.send(read(node)))));
        self.ask(Arrival::Look(look), finding, &AtomicUsize::new(0)).await
    }

    /// What there is of something, however much: `read` finds the next ones behind one, and none behind the last. Each time it takes no
    /// longer than a produce. `None` as above.
    pub(crate) async fn walk<T: Send + 'static, K: 'static>(
        &self,
        key: fn(&T) -> K,
        read: fn(&Node, Option<K>) -> Vec<T>,
    ) -> Option<Vec<T>> {
        self.walk_at_most(usize::MAX, key, read).await
    }

    /// As [`walk`](Self::walk), but only the first `count_max` items.
    pub(crate) async fn walk_at_most<T: Send + 'static, K: 'static>(
        &self,
        count_max: usize,
        key: fn(&T) -> K,
        read: fn(&Node, Option<K>) -> Vec<T>,
    ) -> Option<Vec<T>> {
        let mut left = count_max;
        let (found, finding) = oneshot::channel();
        let (mut found, mut parts) = (Some(found), Vec::<Vec<T>>::new());
        let steps = Arc::new(AtomicUsize::new(0));
        let counted = steps.clone();
        let step = move |node: &Node| {
            counted.fetch_add(1, Ordering::Relaxed);
            let mut part = read(node, parts.last().and_then(|part| part.last()).map(key));
            part.truncate(left);
            left -= part.len();
            if !part.is_empty() {
                parts.push(part);
                return found.as_ref().is_some_and(|found| !found.is_closed());
            }
            let _ = found.take().map(|found| found.send(std::mem::take(&mut parts)));
            false
        };
        let parts = self.ask(Arrival::Walk(Walk(Box::new(step))), finding, &steps).await?;
        let mut all = Vec::with_capacity(parts.iter().map(Vec::len).sum());
        parts.into_iter().for_each(|part| all.extend(part));
        Some(all)
    }

    /// Where these logs begin and end, as far as their leaders answer. `None` as above.
    pub(crate) async fn survey(
        &self,
        partitions: Vec<TopicIdPartition>,
    ) -> Option<Vec<(TopicIdPartition, EndOffsets)>> {
        let (found, finding) = oneshot::channel();
        self.ask(Arrival::Survey(partitions, found), finding, &AtomicUsize::new(0)).await
    }

    /// Passes an input to the node. `None` as above.
    pub(crate) async fn send(&self, input: Input) -> Option<()> {
        let (done, answer) = oneshot::channel();
        let _ = done.send(());
        self.ask(Arrival::Input(input), answer, &AtomicUsize::new(0)).await
    }

    /// Waits for an answer as long as `steps` are made on the way to it.
    async fn ask<T>(
        &self,
        question: Arrival,
        answer: oneshot::Receiver<T>,
        steps: &AtomicUsize,
    ) -> Option<T> {
        let mut asked = pin!(async {
            self.inputs.upgrade()?.send(question).await.ok()?;
            answer.await.ok()
        });
        let mut seen = 0;
        loop {
            tokio::select! {
                biased;
                found = asked.as_mut() => return found,
                () = self.platform.sleep_until(self.platform.now().monotonic.after(PATIENCE)) => {}
            }
            let made = steps.load(Ordering::Relaxed);
            if made == seen {
                return None;
            }
            seen = made;
        }
    }
}
