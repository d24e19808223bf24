//! Splits a stream by predicates.

use std::fmt;
use std::sync::Arc;

use super::{KStream, pass_through};
use crate::engine::from_fn;
use crate::record::{Data, Record};
use crate::topology::NodeId;

type Predicate<K, V> = Arc<dyn Fn(Option<&K>, Option<&V>) -> bool + Send + Sync>;

/// A stream that is being split. Each record goes to the first branch whose predicate it satisfies, or is dropped.
#[must_use]
pub struct BranchedKStream<K, V> {
    stream: KStream<K, V>,
    splitter: NodeId,
    predicates: Vec<Predicate<K, V>>,
}

impl<K: Data, V: Data> KStream<K, V> {
    /// Starts to split this stream into branches.
    pub fn split(&self) -> BranchedKStream<K, V> {
        let splitter = self.base.add(&mut self.base.graph(), "KSTREAM-BRANCH-", pass_through::<K, V>());
        BranchedKStream { stream: self.clone(), splitter, predicates: Vec::new() }
    }
}

impl<K: Data, V: Data> BranchedKStream<K, V> {
    /// The records that satisfy this predicate and no earlier one.
    pub fn branch(
        &mut self,
        predicate: impl Fn(Option<&K>, Option<&V>) -> bool + Send + Sync + 'static,
    ) -> KStream<K, V> {
        self.branch_named(&(self.predicates.len() + 1).to_string(), predicate)
    }

    /// [`Self::branch`], whose node has the name of the split followed by `suffix`.
    pub fn branch_named(
        &mut self,
        suffix: &str,
        predicate: impl Fn(Option<&K>, Option<&V>) -> bool + Send + Sync + 'static,
    ) -> KStream<K, V> {
        self.predicates.push(Arc::new(predicate));
        self.add(suffix)
    }

    /// The records that satisfy no predicate.
    pub fn default_branch(self) -> KStream<K, V> {
        self.default_branch_named("0")
    }

    /// [`Self::default_branch`], whose node has the name of the split followed by `suffix`.
    pub fn default_branch_named(mut self, suffix: &str) -> KStream<K, V> {
        self.branch_named(suffix, |_, _| true)
    }

    fn add(&self, suffix: &str) -> KStream<K, V> {
        let (base, predicates) = (&self.stream.base, self.predicates.clone());
        let graph = &mut *base.graph();
        let route = from_fn(move |cx, record: Record<K, V>| {
            let branch =
                predicates.iter().position(|predicate| predicate(record.key.as_ref(), record.value.as_ref()));
            branch.map_or(Ok(()), |branch| cx.forward_to(branch, record))
        });
        graph.set_operator(self.splitter, route);
        let splitter = graph.node(self.splitter).name.clone();
        let name = graph.name_or(Some(&splitter), suffix, "");
        let node = graph.add(name, &[self.splitter], pass_through::<K, V>());
        KStream::new(base.derive(node, base.serdes.clone()), self.stream.needs_repartition)
    }
}

impl<K, V> fmt::Debug for BranchedKStream<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BranchedKStream").field("branches", &self.predicates.len()).finish_non_exhaustive()
    }
}
