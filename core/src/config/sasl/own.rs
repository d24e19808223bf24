//! How this node logs in at others.

use alloc::format;

use klamm_wire::Secret;

use super::{JAAS, Reader, choice, keys_of};
use crate::security::sasl::{Credentials, Mechanism};
use crate::security::ticket_source::TicketSource;

impl Reader<'_> {
    /// How this node logs in at such a listener of others.
    pub(super) fn credentials(&mut self, listener: &str, key: &'static str) -> Option<Credentials> {
        let text = self.given.get(key).map_or("GSSAPI", |text| &**text);
        // Which is there if nothing is said, and nobody means.
        let has_keytab = self.find(&keys_of(listener, Mechanism::Gssapi, JAAS, false)).is_some();
        let is_meant = |mechanism: &Mechanism| {
            *mechanism != Mechanism::Gssapi || has_keytab || self.given.contains_key(key)
        };
        let Some(mechanism) = Mechanism::parse(text).filter(is_meant) else {
            let why = if Mechanism::parse(text).is_some() { " without a keytab" } else { "" };
            let reason = format!(
                "{text} cannot be used{why} between nodes on listener {listener}; supported \
                 mechanisms: {}",
                choice()
            );
            self.refuse(key, reason);
            return None;
        };
        if mechanism == Mechanism::Gssapi {
            let (_, module) = self.module(listener, mechanism, true)?;
            let username = module.options.get("principal").and_then(Secret::text).unwrap_or_default().into();
            return Some(Credentials { mechanism, username, password: Secret::new(), by_token: false });
        }
        if mechanism == Mechanism::OAuthBearer {
            let (username, password) = ("".into(), Secret::new());
            return Some(Credentials { mechanism, username, password, by_token: false });
        }
        let (key, module) = self.module(listener, mechanism, true)?;
        let option = |name: &str| module.options.get(name).filter(|value| !value.is_empty()).cloned();
        match (option("username"), option("password")) {
            (Some(username), Some(password)) => {
                let username = username.text().unwrap_or_default().into();
                Some(Credentials { mechanism, username, password, by_token: false })
            }
            _ => {
                self.refuse(
                    &key,
                    "needs the username and password with which this node authenticates to other \
                     nodes",
                );
                None
            }
        }
    }

    /// Where the tickets are with which this node logs in at such a listener of others.
    pub(super) fn ticket_source(&mut self, listener: &str) -> Option<TicketSource> {
        let module = self.module(listener, Mechanism::Gssapi, true);
        let get = |key: &str| {
            let found = self.find(&keys_of(listener, Mechanism::Gssapi, key, true));
            found.map(|(_, text)| text)
        };
        let source = TicketSource::read(get, module.as_ref().map(|(_, module)| module));
        source.map_err(|error| self.errors.push(error)).ok()
    }
}
