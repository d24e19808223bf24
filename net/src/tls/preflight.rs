//! Checks before a node starts: every store can be opened, and other nodes would accept this node's certificate.
//!
//! Other nodes are assumed to have the same settings. Source: Kafka's `SslFactory.SslEngineValidator`.

use klamm_core::config::{Config, ConfigError, Settings};
use klamm_wire::Str;

use super::ListenerTls;

/// The result of [`preflight`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Preflight {
    /// Reasons not to start.
    pub errors: Vec<ConfigError>,
    /// Problems that matter only if other nodes connect, which the configuration does not show.
    pub warnings: Vec<ConfigError>,
}

/// Opens the stores of all listeners, and runs a handshake in memory for the inter-broker and the controller listener.
#[must_use]
pub fn preflight(settings: &Settings) -> Preflight {
    let config = &settings.config;
    let has_other_controllers = has_other_controllers(config);
    let mut found = Preflight::default();
    let mut report = |is_error: bool, error: ConfigError| {
        // Listeners may share a store.
        let list = if is_error { &mut found.errors } else { &mut found.warnings };
        if !list.contains(&error) {
            list.push(error);
        }
    };
    for (name, tls) in &settings.tls {
        let opened = match ListenerTls::open(tls) {
            Ok(opened) => opened,
            Err(error) => {
                report(true, error);
                continue;
            }
        };
        let Some(keystore) = &tls.keystore else { continue };
        let (has_peers, host) =
            if config.roles.controller && config.controller_listeners.first() == Some(name) {
                let voter = config.quorum_voters.iter().find(|voter| voter.id == config.node_id);
                (has_other_controllers, voter.map(|voter| voter.address.host.clone()))
            } else if config.roles.broker && config.inter_broker_listener_name().as_ref() == Some(name) {
                (has_other_controllers, advertised_host(settings, name))
            } else {
                continue;
            };
        let refused = |reason: String| {
            ConfigError::value(
                &keystore.keys.location,
                format!("other nodes would reject this node on listener {name}: {reason}"),
            )
        };
        if let Err(reason) = opened.handshake_with_itself(None) {
            report(has_peers, refused(reason));
        } else if let Some(Err(reason)) = host.map(|host| opened.handshake_with_itself(Some(&host))) {
            // The only broker of a cluster is never connected to by name.
            report(has_peers && config.roles.controller, refused(reason));
        }
    }
    found
}

fn advertised_host(settings: &Settings, name: &Str) -> Option<Str> {
    let listener = settings.config.listeners.iter().find(|listener| listener.name == *name)?;
    (!settings.without_host.contains(name)).then(|| listener.advertised_host.clone())
}

/// Whether the configuration names a controller other than this node.
pub(super) fn has_other_controllers(config: &Config) -> bool {
    let own = || config.listeners.iter().filter(|listener| config.is_controller_listener(&listener.name));
    !config.roles.controller
        || config.quorum_voters.iter().any(|voter| voter.id != config.node_id)
        || config.quorum_bootstrap_servers.iter().any(|server| {
            let is_local = ["localhost", "127.0.0.1", "::1"].contains(&&*server.host);
            !own().any(|it| {
                it.advertised_port == server.port && (is_local || it.advertised_host == server.host)
            })
        })
}
