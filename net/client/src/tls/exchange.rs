//! Validation of a dynamic keystore or truststore change.
//!
//! Source: Kafka's `SslFactory.createNewSslEngineFactory`; KIP-226, KIP-978.

use klamm_common::config::ConfigError;
use rustls::pki_types::ServerName;
use rustls::{ClientConnection, Connection, ServerConnection};
use x509_parser::certificate::X509Certificate;

use super::certificate::{alternative_names, canonical, general_names, label, parse, shown};
use super::explain::Side;
use super::listener::Opened;
use super::verify::Servers;
use super::{ClientTls, wrong};

const KEYSTORE: &str = "ssl.keystore.location";

/// Whether other nodes connect to a listener.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Peers {
    /// They do not.
    None,
    /// They would, but the configuration names no other node.
    Possible,
    /// They do.
    Known,
}

/// Checks that clients and other nodes, which still have the old stores, can go on using a listener.
pub(super) fn check(old: &Opened, new: &Opened, peers: Peers) -> Result<(), ConfigError> {
    check_names(old, new)?;
    if peers == Peers::None {
        return Ok(());
    }
    let rejected = |reason| wrong(KEYSTORE, format!("other nodes would reject this node: {reason}"));
    if old.handshake(old, None).is_ok() {
        old.handshake(new, None).map_err(rejected)?;
        new.handshake(old, None).map_err(|reason| {
            let reason = format!("this node and nodes with the current stores could not connect: {reason}");
            wrong("ssl.truststore.location", reason)
        })
    } else if peers == Peers::Known {
        // The old certificate has expired, for example. That must not prevent its replacement.
        new.handshake(new, None).map_err(rejected)
    } else {
        Ok(())
    }
}

/// ACLs rely on the subject, and clients on the alternative names. More alternative names do no harm.
fn check_names(old: &Opened, new: &Opened) -> Result<(), ConfigError> {
    let settings = &old.settings;
    let (old, new) = (old.certificates(), new.certificates());
    let is_same = |one: &X509Certificate<'_>, other: &X509Certificate<'_>| {
        settings.allows_other_subject
            || canonical(one.subject()) == canonical(other.subject())
            || super::describe(one.as_raw())
                .zip(super::describe(other.as_raw()))
                .is_some_and(|(one, other)| one.subject.eq_ignore_ascii_case(&other.subject))
    };
    let covers = |all: &[X509Certificate<'_>], others: &[X509Certificate<'_>]| {
        others.iter().all(|other| all.iter().any(|one| is_same(one, other)))
    };
    if !covers(&old, &new) || !covers(&new, &old) {
        let [old, new] = [&old, &new].map(|all| all.iter().map(label).collect::<Vec<_>>().join(", "));
        let reason = format!(
            "the new certificate is for {new}, and the current one for {old}: see ssl.allow.dn.changes"
        );
        return Err(wrong(KEYSTORE, reason));
    }
    let is_kept = |old: &&X509Certificate<'_>| {
        let has_names =
            |new: &X509Certificate<'_>| general_names(old).iter().all(|it| general_names(new).contains(it));
        settings.allows_other_hosts || new.iter().any(|new| is_same(old, new) && has_names(new))
    };
    old.iter().find(|old| !is_kept(old)).map_or(Ok(()), |old| {
        let reason = format!(
            "the new certificate lacks subject alternative names of the current one ({}): see ssl.allow.san.changes",
            shown(&alternative_names(old).join(", "))
        );
        Err(wrong(KEYSTORE, reason))
    })
}

impl Opened {
    fn certificates(&self) -> Vec<X509Certificate<'_>> {
        self.identities.iter().flat_map(|keys| keys.certificates()).filter_map(parse).collect()
    }

    /// Runs a handshake in memory, as a client with these stores. Without a host, no name is checked.
    pub(super) fn handshake(&self, server: &Self, host: Option<&str>) -> Result<(), String> {
        let Some(accepts) = server.accepts.clone() else { return Ok(()) };
        let name = host.and_then(|host| ServerName::try_from(host.to_owned()).ok());
        let verifier =
            Servers { trust: self.trust.clone(), checks_names: name.is_some() && self.settings.checks_names };
        let name = name.unwrap_or_else(|| std::net::Ipv4Addr::LOCALHOST.into());
        let connects = ClientTls::new(&self.settings, verifier, self.identities.clone())
            .map_err(|error| error.to_string())?;
        let mut client: Connection =
            ClientConnection::new(connects.0, name).map_err(|error| error.to_string())?.into();
        let mut server: Connection =
            ServerConnection::new(accepts).map_err(|error| error.to_string())?.into();
        while client.wants_write() || server.wants_write() {
            deliver(&mut client, &mut server).map_err(|error| match error {
                rustls::Error::NoCertificatesPresented => {
                    "ssl.client.auth is required, and no CA in ssl.truststore.location has issued its certificate".into()
                }
                error => Side::Server.explain(&error),
            })?;
            deliver(&mut server, &mut client).map_err(|error| Side::Client.explain(&error))?;
        }
        Ok(())
    }
}

fn deliver(from: &mut Connection, to: &mut Connection) -> Result<(), rustls::Error> {
    let failed = |error: std::io::Error| rustls::Error::General(error.to_string());
    let mut bytes = Vec::new();
    while from.wants_write() {
        from.write_tls(&mut bytes).map_err(failed)?;
    }
    let mut rest = &bytes[..];
    while !rest.is_empty() && to.read_tls(&mut rest).map_err(failed)? > 0 {
        to.process_new_packets()?;
    }
    Ok(())
}
