//! The user whose permissions apply.

use std::net::IpAddr;

use klamm_common::security::Principal;
use klamm_common::security::acl::{Asker, Host};
use klamm_common::security::groups::Groups;
use klamm_wire::Str;

/// A caller, or the owner of a connector or a query.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Actor {
    /// The name in `User:NAME`.
    pub name: Str,
    /// From the claims of a token.
    pub groups: Groups,
    /// The address of its request, for ACLs with a host.
    pub address: Option<IpAddr>,
}

impl Actor {
    /// A user without groups or address.
    pub fn user(name: impl Into<Str>) -> Self {
        Self { name: name.into(), groups: Groups::default(), address: None }
    }

    /// `User:NAME`.
    pub fn principal(&self) -> Principal {
        Principal::user(self.name.clone())
    }

    /// The stored and transmitted form, such as `user=alice&group=hr&address=10.0.0.7`. It is printable ASCII without `$`.
    pub fn encode(&self) -> String {
        form_urlencoded::Serializer::new(String::new())
            .append_pair("user", &self.name)
            .extend_pairs(self.groups.names().map(|group| ("group", group)))
            .extend_pairs(self.address.map(|address| ("address", address.to_string())))
            .finish()
    }

    /// `None` unless the text has exactly one user, and no unknown field.
    pub fn decode(text: &[u8]) -> Option<Self> {
        let (mut name, mut groups, mut address) = (None, Vec::new(), None);
        for (key, value) in form_urlencoded::parse(text) {
            match &*key {
                "user" if name.is_none() && !value.is_empty() => name = Some(Str::from(&*value)),
                "group" => groups.push(value.into_owned()),
                "address" => address = Some(value.parse().ok()?),
                _ => return None,
            }
        }
        Some(Self { name: name?, groups: groups.into_iter().collect(), address })
    }

    pub(crate) fn asker(&self) -> Asker {
        let host = self.address.map_or(Host::Any, |address| Host::Address(address.to_canonical()));
        Asker { principal: self.principal(), host }
    }
}
