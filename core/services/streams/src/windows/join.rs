//! The DSL of stream-stream joins.

use std::sync::Arc;

use klamm_wire::Str;

use super::JoinWindows;
use super::clock::Idleness;
use super::join_side::{JoinSide, Joiner, Remember};
use super::unmatched::{Side, Unmatched};
use crate::dsl::{KStream, Materialized, Serdes, TypedStore, pass_through};
use crate::record::Data;
use crate::serdes::Serde;
use crate::state::StoreKind;
use crate::topology::{Graph, NodeId};

/// The options of a join of a stream of `V` with a stream of `VO`.
#[derive(Clone, Debug)]
#[must_use]
pub struct StreamJoined<K, V, VO> {
    name: Option<Str>,
    store_name: Option<Str>,
    serdes: Serdes<K, V>,
    other_value: Option<Serde<VO>>,
    logged: bool,
    changelog_configs: Vec<(Str, Str)>,
}

impl<K: Data, V: Data, VO: Data> Default for StreamJoined<K, V, VO> {
    fn default() -> Self {
        Self::new()
    }
}

impl<K: Data, V: Data, VO: Data> StreamJoined<K, V, VO> {
    /// The defaults.
    pub fn new() -> Self {
        Self {
            name: None,
            store_name: None,
            serdes: Serdes::NONE,
            other_value: None,
            logged: true,
            changelog_configs: Vec::new(),
        }
    }

    /// Names the operators, the repartition topics and the stores.
    pub fn named(name: &str) -> Self {
        Self::new().with_name(name).with_store_name(name)
    }

    /// The defaults, with these serdes.
    pub fn with(key: Serde<K>, value: Serde<V>, other_value: Serde<VO>) -> Self {
        Self::new().with_key_serde(key).with_value_serde(value).with_other_value_serde(other_value)
    }

    /// Names the operators and the repartition topics.
    pub fn with_name(self, name: &str) -> Self {
        Self { name: Some(name.into()), ..self }
    }

    /// Names the stores, so that they keep their state when the topology changes.
    pub fn with_store_name(self, name: &str) -> Self {
        Self { store_name: Some(name.into()), ..self }
    }

    /// Sets the serde of the keys.
    pub fn with_key_serde(mut self, serde: Serde<K>) -> Self {
        self.serdes.key = Some(serde);
        self
    }

    /// Sets the serde of the left values.
    pub fn with_value_serde(mut self, serde: Serde<V>) -> Self {
        self.serdes.value = Some(serde);
        self
    }

    /// Sets the serde of the right values.
    pub fn with_other_value_serde(self, serde: Serde<VO>) -> Self {
        Self { other_value: Some(serde), ..self }
    }

    /// Writes no changelogs. The state is then lost when the task moves or fails.
    pub fn with_logging_disabled(self) -> Self {
        Self { logged: false, ..self }
    }

    /// Overrides a setting of the changelog topics.
    pub fn with_changelog_config(mut self, key: &str, value: &str) -> Self {
        self.changelog_configs.push((key.into(), value.into()));
        self
    }

    /// Declares one of the stores. Without a name from the user, it is named after `generated`.
    fn store<T: Data>(
        &self,
        graph: &mut Graph,
        (generated, suffix): (&str, &str),
        serdes: &Serdes<K, T>,
        kind: StoreKind,
    ) -> TypedStore<K, T> {
        let name =
            self.store_name.as_ref().map_or_else(|| generated.to_owned(), |name| format!("{name}{suffix}"));
        let mut options =
            Materialized::named(&format!("{name}-store")).with_caching_disabled().or_serdes(serdes);
        (options.logged, options.changelog_configs) = (self.logged, self.changelog_configs.clone());
        TypedStore::new(graph, &options, "", kind)
    }
}

/// Whether the records of each side are emitted if they have no match.
#[derive(Clone, Copy)]
struct Keeps {
    left: bool,
    right: bool,
}

impl<K: Data, V: Data> KStream<K, V> {
    /// Joins each pair of records that have the same key and are within `windows` of each other. Records without a key or
    /// a value are dropped. Both inputs must have the same number of partitions.
    pub fn join<VO: Data, VR: Data>(
        &self,
        other: &KStream<K, VO>,
        joiner: impl Fn(&V, &VO) -> VR + Send + Sync + 'static,
        windows: JoinWindows,
    ) -> KStream<K, VR> {
        self.join_with(other, joiner, windows, StreamJoined::new())
    }

    /// [`Self::join`] with options.
    pub fn join_with<VO: Data, VR: Data>(
        &self,
        other: &KStream<K, VO>,
        joiner: impl Fn(&V, &VO) -> VR + Send + Sync + 'static,
        windows: JoinWindows,
        options: StreamJoined<K, V, VO>,
    ) -> KStream<K, VR> {
        let keeps = Keeps { left: false, right: false };
        self.stream_join(
            other,
            Arc::new(move |left, right| Some(joiner(left?, right?))),
            windows,
            options,
            keeps,
        )
    }

    /// Like [`Self::join`]. A record of this stream that finds no match is emitted when its window has closed, and at once if
    /// it has no key.
    pub fn left_join<VO: Data, VR: Data>(
        &self,
        other: &KStream<K, VO>,
        joiner: impl Fn(&V, Option<&VO>) -> VR + Send + Sync + 'static,
        windows: JoinWindows,
    ) -> KStream<K, VR> {
        self.left_join_with(other, joiner, windows, StreamJoined::new())
    }

    /// [`Self::left_join`] with options.
    pub fn left_join_with<VO: Data, VR: Data>(
        &self,
        other: &KStream<K, VO>,
        joiner: impl Fn(&V, Option<&VO>) -> VR + Send + Sync + 'static,
        windows: JoinWindows,
        options: StreamJoined<K, V, VO>,
    ) -> KStream<K, VR> {
        let keeps = Keeps { left: true, right: false };
        self.stream_join(
            other,
            Arc::new(move |left, right| Some(joiner(left?, right))),
            windows,
            options,
            keeps,
        )
    }

    /// Like [`Self::left_join`], for the records of both streams.
    pub fn outer_join<VO: Data, VR: Data>(
        &self,
        other: &KStream<K, VO>,
        joiner: impl Fn(Option<&V>, Option<&VO>) -> VR + Send + Sync + 'static,
        windows: JoinWindows,
    ) -> KStream<K, VR> {
        self.outer_join_with(other, joiner, windows, StreamJoined::new())
    }

    /// [`Self::outer_join`] with options.
    pub fn outer_join_with<VO: Data, VR: Data>(
        &self,
        other: &KStream<K, VO>,
        joiner: impl Fn(Option<&V>, Option<&VO>) -> VR + Send + Sync + 'static,
        windows: JoinWindows,
        options: StreamJoined<K, V, VO>,
    ) -> KStream<K, VR> {
        let keeps = Keeps { left: true, right: true };
        self.stream_join(
            other,
            Arc::new(move |left, right| Some(joiner(left, right))),
            windows,
            options,
            keeps,
        )
    }

    fn stream_join<VO: Data, VR: Data>(
        &self,
        other: &KStream<K, VO>,
        joiner: Joiner<V, VO, VR>,
        windows: JoinWindows,
        options: StreamJoined<K, V, VO>,
        keeps: Keeps,
    ) -> KStream<K, VR> {
        self.base.assert_same_builder(&other.base);
        let graph = &mut *self.base.graph();
        let given = options.name.clone().or_else(|| self.base.next_name.clone());
        let topic = |side| given.as_ref().map(|name| format!("{name}-{side}"));
        // Both sides must serialize their keys alike.
        let serdes = options.serdes.clone().or(&self.base.serdes).or(&other.base.serdes.of_key());
        let other_serdes = Serdes { key: serdes.key.clone(), value: options.other_value.clone() };
        let left = self.for_join(graph, topic("left").as_deref(), serdes).base;
        let right = other.for_join(graph, topic("right").as_deref(), other_serdes).base;
        graph.copartition(&[left.node, right.node]);

        let names = Names::new(graph, given.as_ref(), keeps);
        let size = windows.before.saturating_add(windows.after);
        let kind =
            StoreKind::Window { size, retention: size.saturating_add(windows.grace), duplicates: true };
        let lefts = options.store(graph, (&names.left.generated, names.left.suffix), &left.serdes, kind);
        let rights = options.store(graph, (&names.right.generated, names.right.suffix), &right.serdes, kind);
        let unmatched = (keeps.left && !windows.is_eager).then(|| {
            let serdes = Serdes { key: left.serdes.key.clone(), value: Some(Serde::byte_vec()) };
            let store =
                options.store(graph, (&names.shared, names.shared_suffix), &serdes, StoreKind::KeyValue);
            let name = graph.store(store.store).name.clone();
            Unmatched::new(store, &name, windows, keeps.right)
        });

        let flipped = joiner.clone();
        let left_side = JoinSide {
            side: Side::Left,
            keeps_unmatched: keeps.left,
            windows,
            own: lefts.clone(),
            other: rights.clone(),
            unmatched: unmatched.clone(),
            joiner,
            idleness: Idleness::new(windows.idle_timeout),
            searched: 0,
        };
        let right_side = JoinSide {
            side: Side::Right,
            keeps_unmatched: keeps.right,
            windows,
            own: rights,
            other: lefts,
            unmatched,
            joiner: Arc::new(move |right, left| flipped(left, right)),
            idleness: Idleness::new(None),
            searched: 0,
        };
        let sides = [
            add_side(graph, names.left, left.node, left_side),
            add_side(graph, names.right, right.node, right_side),
        ];
        let merge = graph.add(names.merge, &sides, pass_through::<K, VR>());
        graph.node_mut(merge).accepts_null_keys = keeps.left;
        KStream::new(self.base.derive(merge, left.serdes.of_key()), false)
    }
}

fn add_side<K: Data, V: Data, VO: Data, VR: Data>(
    graph: &mut Graph,
    names: SideNames,
    parent: NodeId,
    side: JoinSide<K, V, VO, VR>,
) -> NodeId {
    let remember = graph.add(names.windowed, &[parent], Remember(side.own.clone()));
    graph.connect(remember, &[side.own.store]);
    let stores: Vec<_> =
        [side.other.store].into_iter().chain(side.unmatched.as_ref().map(Unmatched::store)).collect();
    let node = graph.add(names.join, &[remember], side);
    graph.connect(node, &stores);
    node
}

/// The names that Java gives to the nodes and stores of a join.
struct Names {
    left: SideNames,
    right: SideNames,
    merge: Str,
    shared: String,
    shared_suffix: &'static str,
}

struct SideNames {
    windowed: Str,
    join: Str,
    generated: Str,
    suffix: &'static str,
}

impl Names {
    fn new(graph: &mut Graph, given: Option<&Str>, keeps: Keeps) -> Self {
        let [this, other] = ["-this-windowed", "-other-windowed"]
            .map(|suffix| graph.name_or(given, suffix, "KSTREAM-WINDOWED-"));
        let mut side = |windowed, (prefix, suffix)| {
            let generated = graph.new_name(prefix);
            let join = given.map_or_else(|| generated.clone(), |name| format!("{name}{suffix}").into());
            SideNames { windowed, join, generated, suffix }
        };
        let left = side(
            this,
            if keeps.right {
                ("KSTREAM-OUTERTHIS-", "-outer-this-join")
            } else {
                ("KSTREAM-JOINTHIS-", "-this-join")
            },
        );
        let right = side(
            other,
            if keeps.left {
                ("KSTREAM-OUTEROTHER-", "-outer-other-join")
            } else {
                ("KSTREAM-JOINOTHER-", "-other-join")
            },
        );
        let number = left.generated.rsplit('-').next().unwrap_or_default();
        let shared = format!("KSTREAM-OUTERSHARED-{number}");
        let shared_suffix = if keeps.right { "-outer-shared-join" } else { "-left-shared-join" };
        Self { left, right, merge: graph.name_or(given, "-merge", "KSTREAM-MERGE-"), shared, shared_suffix }
    }
}
