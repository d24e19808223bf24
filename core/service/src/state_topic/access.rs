//! The cluster of a state topic.

use klamm_client::{ClientMachine, ClusterConfig};

use crate::{Client, ClientSpec, Cx, DEFAULT_CLUSTER, DefinedCluster, Rng, Str, UnknownCluster};

/// A cluster, and the settings with which the service's own clients connect to it.
#[derive(Clone, Debug)]
pub struct ClusterAccess {
    spec: ClientSpec,
    /// The owner may adjust the client id and the timeouts.
    pub config: ClusterConfig,
}

impl ClusterAccess {
    /// The default cluster.
    ///
    /// # Panics
    /// If the host has none.
    pub fn own<C>(cx: &Cx<'_, C>) -> Self {
        Self::named(cx, DEFAULT_CLUSTER.into()).unwrap_or_else(|error| panic!("{error}"))
    }

    /// A cluster of the host.
    ///
    /// # Errors
    /// The host has no such cluster.
    pub fn named<C>(cx: &Cx<'_, C>, name: Str) -> Result<Self, UnknownCluster> {
        match cx.instance.clusters.get(&name) {
            Some(config) => Ok(Self { spec: ClientSpec::cluster(name), config: config.clone() }),
            None => Err(UnknownCluster(name)),
        }
    }

    /// A cluster that the task has defined, and does not release while it uses the topic.
    pub fn defined(cluster: &DefinedCluster) -> Self {
        Self { spec: cluster.spec(), config: cluster.config.clone() }
    }

    pub(super) fn open<M: ClientMachine, C>(
        &self,
        cx: &mut Cx<'_, C>,
        create: impl FnOnce(ClusterConfig, Rng) -> M,
    ) -> Client<M> {
        // With the broker's defaults, retention would delete the state.
        let config = ClusterConfig { allow_auto_create_topics: false, ..self.config.clone() };
        Client::start(cx, self.spec.clone(), config, create)
    }
}
