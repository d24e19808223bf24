//! Clusters that a service defines while it runs.

use std::collections::BTreeMap;
use std::fmt;

use klamm_client::ClusterConfig;
use klamm_wire::Str;

use crate::client::ClientSpec;
use crate::cx::Cx;
use crate::edge::{ClusterId, Effect, Input};

/// Kafka client properties that say how to reach a cluster: `bootstrap.servers`, `security.protocol`, `ssl.*`, `sasl.*`,
/// `client.id` and the timeouts of [`ClusterConfig`]. Keys of producers and consumers are accepted, and left to the service.
///
/// The layers apply in the order of the fields, and a later value replaces an earlier one.
#[derive(Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ClusterProperties {
    /// A key of [`Instance::clusters`](crate::Instance::clusters), whose addresses, security settings and timeouts are inherited.
    pub base: Option<Str>,
    /// Properties from the configuration of the process. They may name any file and URL.
    pub trusted: BTreeMap<String, String>,
    /// Properties from a user of the service. They may name only the files and URLs that the host allows.
    pub untrusted: BTreeMap<String, String>,
}

impl ClusterProperties {
    /// No properties, on top of a cluster of the host.
    pub fn based_on(cluster: impl Into<Str>) -> Self {
        Self { base: Some(cluster.into()), ..Self::default() }
    }

    /// Adds properties from the configuration of the process.
    #[must_use]
    pub fn trusted(
        mut self,
        pairs: impl IntoIterator<Item = (impl Into<String>, impl Into<String>)>,
    ) -> Self {
        self.trusted.extend(pairs.into_iter().map(|(key, value)| (key.into(), value.into())));
        self
    }

    /// Adds properties from a user of the service.
    #[must_use]
    pub fn untrusted(
        mut self,
        pairs: impl IntoIterator<Item = (impl Into<String>, impl Into<String>)>,
    ) -> Self {
        self.untrusted.extend(pairs.into_iter().map(|(key, value)| (key.into(), value.into())));
        self
    }

    /// The value of a key, without regard to the base.
    pub fn get(&self, key: &str) -> Option<&str> {
        self.untrusted.get(key).or_else(|| self.trusted.get(key)).map(String::as_str)
    }
}

/// Shows only the keys, because values may be secrets.
impl fmt::Debug for ClusterProperties {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClusterProperties")
            .field("base", &self.base)
            .field("trusted", &self.trusted.keys())
            .field("untrusted", &self.untrusted.keys())
            .finish()
    }
}

/// Why properties do not define a cluster. The message names the key, and contains no secret.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum ClusterError {
    /// A key, a value or a file is invalid or not allowed.
    Invalid(Str),
    /// A server that the properties name, such as an OAuth token endpoint, has failed. A later attempt may succeed.
    Unavailable(Str),
}

impl fmt::Display for ClusterError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Invalid(message) | Self::Unavailable(message)) = self;
        f.write_str(message)
    }
}

impl std::error::Error for ClusterError {}

/// A request for a cluster, as a field of a service. [`Client::open_in`](crate::Client::open_in) opens its clients.
///
/// ```
/// use klamm_client::admin::Admin;
/// use klamm_service::{Client, ClusterProperties, Cx, Definition, Input};
///
/// fn define(cx: &mut Cx<'_, ()>) -> Definition {
///     Definition::new(cx, ClusterProperties::default().untrusted([("bootstrap.servers", "127.0.0.1:9092")]))
/// }
///
/// fn handle(cx: &mut Cx<'_, ()>, input: &Input<()>, definition: &Definition) -> Option<Client<Admin>> {
///     match definition.result(input)? {
///         Ok(cluster) => Some(Client::open_in(cx, &cluster, |config, rng| Admin::new(config, 30_000, rng))),
///         Err(error) => {
///             cx.fail(error);
///             None
///         }
///     }
/// }
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Definition(ClusterId);

impl Definition {
    /// Asks the host for a cluster. One [`Input::Cluster`] answers.
    pub fn new<C>(cx: &mut Cx<'_, C>, properties: ClusterProperties) -> Self {
        let id = ClusterId(cx.next_id());
        cx.effects.push(Effect::DefineCluster(id, Box::new(properties)));
        Self(id)
    }

    /// The id in this definition's input and effects.
    pub fn id(&self) -> ClusterId {
        self.0
    }

    /// The host's answer, if this input is it.
    pub fn result<R>(&self, input: &Input<R>) -> Option<Result<DefinedCluster, ClusterError>> {
        let Input::Cluster(id, result) = input else { return None };
        (*id == self.0).then(|| result.clone().map(|config| DefinedCluster { id: *id, config: *config }))
    }

    /// Lets the host forget the cluster once its open clients are closed. No new client may be opened.
    pub fn release<C>(self, cx: &mut Cx<'_, C>) {
        cx.effects.push(Effect::ReleaseCluster(self.0));
    }
}

/// A cluster that the host has accepted.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct DefinedCluster {
    /// The id of its [`Definition`].
    pub id: ClusterId,
    /// Its addresses, timeouts and credentials.
    pub config: ClusterConfig,
}

impl DefinedCluster {
    pub(crate) fn spec(&self) -> ClientSpec {
        ClientSpec { definition: Some(self.id), ..ClientSpec::cluster("") }
    }
}
