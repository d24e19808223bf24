//! The resources of Kafka and of the services, and their form in a Kafka ACL.

use std::fmt;

use klamm_common::security::acl::{CLUSTER, Operation, ResourceType};
use klamm_wire::Str;

/// The names of the resources of [`Kind::Service`].
pub const SERVICES: [&str; 5] = ["registry", "rest", "connect", "sql", "balancer"];
/// No topic has a colon in its name.
const PREFIX: &str = "klamm:";

/// A type of resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// One of Kafka's.
    Kafka(ResourceType),
    /// A subject of the schema registry.
    Subject,
    /// A connector with its tasks.
    Connector,
    /// A SQL stream, table or type, with the queries that write to it. The case of its name does not matter.
    Sql,
    /// One of the [`SERVICES`] as a whole.
    Service,
}

impl Kind {
    /// A topic.
    pub const TOPIC: Self = Self::Kafka(ResourceType::Topic);
    /// A consumer group.
    pub const GROUP: Self = Self::Kafka(ResourceType::Group);
    /// A transactional id.
    pub const TRANSACTIONAL_ID: Self = Self::Kafka(ResourceType::TransactionalId);
    /// Those that Kafka does not have.
    pub const OF_SERVICES: [Self; 4] = [Self::Subject, Self::Connector, Self::Sql, Self::Service];

    /// The name in tables and JSON.
    pub fn name(self) -> &'static str {
        match self {
            Self::Kafka(kind) => kind.name(),
            Self::Subject => "Subject",
            Self::Connector => "Connector",
            Self::Sql => "Sql",
            Self::Service => "Service",
        }
    }

    /// The name on the command line.
    pub fn word(self) -> String {
        match self {
            Self::Kafka(ResourceType::TransactionalId) => "transactional-id".into(),
            Self::Kafka(ResourceType::DelegationToken) => "delegation-token".into(),
            _ => self.name().to_ascii_lowercase(),
        }
    }

    /// Reads either name. `stream` and `table` mean [`Kind::Sql`].
    pub fn parse(text: &str) -> Option<Self> {
        let text = if ["stream", "table"].iter().any(|alias| alias.eq_ignore_ascii_case(text)) {
            "sql"
        } else {
            text
        };
        let own = Self::OF_SERVICES.into_iter().find(|kind| kind.name().eq_ignore_ascii_case(text));
        own.or_else(|| ResourceType::parse(text).map(Self::Kafka))
    }

    /// The operations that have a meaning for it, apart from `All`.
    pub fn operations(self) -> &'static [Operation] {
        use Operation::{Alter, AlterConfigs, ClusterAction, Create, Delete, Describe, Read, Write};
        match self {
            Self::Kafka(kind) => kind.operations(),
            Self::Subject => &[Describe, Read, Write, Delete, AlterConfigs],
            Self::Connector => &[Describe, Alter, Delete],
            Self::Sql => &[Describe, Read, Write, Create, Alter, Delete],
            Self::Service => &[Describe, Read, Alter, ClusterAction],
        }
    }

    /// The resource, or the pattern, with this name.
    pub fn named(self, name: &str) -> Resource {
        Resource {
            kind: self,
            name: if self == Self::Sql { name.to_ascii_uppercase().into() } else { name.into() },
        }
    }
}

/// Something that a permission applies to.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Resource {
    /// Its type.
    pub kind: Kind,
    /// Its name.
    pub name: Str,
}

impl Resource {
    /// The Kafka cluster.
    pub fn cluster() -> Self {
        Kind::Kafka(ResourceType::Cluster).named(CLUSTER)
    }

    /// The resource of a Kafka ACL.
    pub fn from_stored(resource_type: ResourceType, name: &str) -> Self {
        let own = || {
            let (word, name) = name
                .strip_prefix(PREFIX)
                .filter(|_| resource_type == ResourceType::Topic)?
                .split_once(':')?;
            Some(Kind::OF_SERVICES.into_iter().find(|kind| kind.word() == word)?.named(name))
        };
        own().unwrap_or_else(|| Kind::Kafka(resource_type).named(name))
    }

    /// Its type and name in a Kafka ACL.
    pub fn stored(&self) -> (ResourceType, Str) {
        match self.kind {
            Kind::Kafka(resource_type) => (resource_type, self.name.clone()),
            kind => (ResourceType::Topic, format!("{PREFIX}{}:{}", kind.word(), self.name).into()),
        }
    }
}

/// As `klamm acl` takes it.
impl fmt::Display for Resource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind {
            Kind::Kafka(ResourceType::Cluster) => f.write_str("cluster"),
            // Only the pattern `*` matches the empty name, which the registry's global settings have.
            kind if self.name.is_empty() => write!(f, "{}:*", kind.word()),
            kind => write!(f, "{}:{}", kind.word(), self.name),
        }
    }
}
