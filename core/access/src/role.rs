//! Predefined roles, as lists of ACLs.

use klamm_common::security::Principal;
use klamm_common::security::acl::Operation::{
    self, All, Alter, AlterConfigs, ClusterAction, Create, Describe, DescribeConfigs, Read, Write,
};
use klamm_common::security::acl::{Acl, PatternType, Permission};

use crate::{AUDIT_TOPIC, Kind, Resource, SERVICES};

/// A set of permissions. The first four share no ACL, so each can be revoked alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Sees settings, states and schemas, but no records.
    Viewer,
    /// Consumes and queries.
    Reader,
    /// Produces, inserts, and registers schemas.
    Writer,
    /// Does everything with the names of its scope.
    Owner,
    /// Owns all names, the cluster and the services.
    Admin,
    /// The account of a service with its default settings.
    Service,
}

type Grants = Vec<(Resource, PatternType, &'static [Operation])>;

const OWNED: [Kind; 6] =
    [Kind::TOPIC, Kind::GROUP, Kind::TRANSACTIONAL_ID, Kind::Subject, Kind::Connector, Kind::Sql];

impl Role {
    /// All of them.
    pub const ALL: [Self; 6] =
        [Self::Viewer, Self::Reader, Self::Writer, Self::Owner, Self::Admin, Self::Service];

    /// The name on the command line.
    pub fn name(self) -> &'static str {
        ["viewer", "reader", "writer", "owner", "admin", "service"][self as usize]
    }

    /// Reads a name.
    ///
    /// # Errors
    /// The names that exist.
    pub fn parse(text: &str) -> Result<Self, String> {
        let found = Self::ALL.into_iter().find(|role| role.name().eq_ignore_ascii_case(text));
        found.ok_or_else(|| format!("expected one of {}", Self::ALL.map(Self::name).join(", ")))
    }

    /// The ACLs of the role. The scope is a prefix of names or `*`; the name of a service; or empty for an administrator.
    ///
    /// # Errors
    /// The scope does not fit the role.
    pub fn acls(self, principal: &Principal, scope: &str) -> Result<Vec<Acl>, String> {
        let mut acls = Vec::new();
        for (resource, pattern, operations) in self.grants(scope)? {
            let (resource_type, name) = resource.stored();
            acls.extend(operations.iter().map(|&operation| Acl {
                resource_type,
                pattern,
                name: name.clone(),
                principal: principal.to_string().into(),
                host: "*".into(),
                operation,
                permission: Permission::Allow,
            }));
        }
        Ok(acls)
    }

    fn grants(self, scope: &str) -> Result<Grants, String> {
        let prefix = scope.strip_suffix('*').filter(|prefix| !prefix.is_empty()).unwrap_or(scope);
        let on = |kinds: &[Kind], operations| within(prefix, kinds, operations);

        Ok(match self {
            Self::Admin if scope.is_empty() => [
                within("*", &OWNED, &[All]),
                within("*", &[Kind::Service], &[All]),
                vec![exactly(Resource::cluster(), &[All])],
            ]
            .concat(),
            Self::Admin => return Err("the role admin applies to everything, and takes no prefix".into()),
            Self::Service if SERVICES.contains(&scope) => of_service(scope),
            Self::Service => return Err(format!("the role service needs one of {}", SERVICES.join(", "))),
            _ if scope.is_empty() => {
                return Err(format!("the role {} needs a prefix of names, or *", self.name()));
            }
            _ if prefix.starts_with("klamm:") => {
                return Err("names that begin with klamm: are reserved".into());
            }
            Self::Viewer => {
                [on(&OWNED, &[Describe]), on(&[Kind::TOPIC, Kind::GROUP], &[DescribeConfigs])].concat()
            }
            Self::Reader => on(&[Kind::TOPIC, Kind::GROUP, Kind::Subject, Kind::Sql], &[Read]),
            Self::Writer => on(&[Kind::TOPIC, Kind::TRANSACTIONAL_ID, Kind::Subject, Kind::Sql], &[Write]),
            Self::Owner => on(&OWNED, &[All]),
        })
    }
}

fn of_service(service: &str) -> Grants {
    let acts_at = |service| exactly(Kind::Service.named(service), &[ClusterAction]);
    let kafka = [Kind::TOPIC, Kind::GROUP, Kind::TRANSACTIONAL_ID];

    let mut grants = vec![
        exactly(Resource::cluster(), &[Describe, DescribeConfigs]),
        exactly(Kind::TOPIC.named(AUDIT_TOPIC), &[Create, Write]),
        acts_at(service),
    ];
    grants.extend(match service {
        "registry" => {
            [within("_schemas", &kafka[..1], &[All]), within("schema-registry", &kafka[1..], &[All])].concat()
        }
        "rest" => vec![exactly(Kind::TOPIC.named("_klamm_rest_consumers"), &[All]), acts_at("registry")],
        "connect" => [within("*", &kafka, &[All]), vec![acts_at("registry")]].concat(),
        "sql" => [within("*", &kafka, &[All]), vec![acts_at("registry"), acts_at("connect")]].concat(),
        _ => [
            within("__klamm_balancer", &kafka[..1], &[All]),
            within("*", &kafka[..1], &[Describe, AlterConfigs]),
            within("*", &[Kind::GROUP], &[Describe]),
            vec![exactly(Resource::cluster(), &[Alter, AlterConfigs])],
        ]
        .concat(),
    });
    grants
}

fn within(prefix: &str, kinds: &[Kind], operations: &'static [Operation]) -> Grants {
    let pattern = if prefix == "*" { PatternType::Literal } else { PatternType::Prefixed };
    kinds.iter().map(|kind| (kind.named(prefix), pattern, operations)).collect()
}

fn exactly(
    resource: Resource,
    operations: &'static [Operation],
) -> (Resource, PatternType, &'static [Operation]) {
    (resource, PatternType::Literal, operations)
}
