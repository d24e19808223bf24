//! What only the machine knows: its name, and whether a quorum begins here.

use std::net::ToSocketAddrs as _;
use std::path::PathBuf;

use klamm_core::config::{Config, Endpoint, Settings};
use klamm_core::format::InitialVoters;

use crate::exit::Failure;
use crate::formatting;
use crate::logging::say;

/// Gives this machine's name to listeners without a host, so that other machines find them. One that nobody could look up is no
/// help: `127.0.0.1` stays.
///
/// Kafka: `InetAddress.getCanonicalHostName`.
pub fn name_listeners(settings: &mut Settings) {
    if settings.without_host.is_empty() {
        return;
    }
    let name = rustix::system::uname().nodename().to_string_lossy().into_owned();
    let is_known = !name.is_empty()
        && (name.as_str(), 0).to_socket_addrs().is_ok_and(|mut found| found.next().is_some());
    if is_known {
        settings.advertise_as(&name);
    } else {
        tracing::warn!(%name, "the host name of this machine does not resolve; set `advertised.listeners` for remote clients");
    }
}

/// Begins a quorum of one where a new controller has nobody to ask but itself, as Kafka's own server.properties has it: what
/// `klamm storage format --standalone` does.
///
/// With `controller.quorum.bootstrap.servers` the voters stand in the metadata log, and somebody has to be the first.
pub(super) fn begin_quorum(settings: &Settings, log_dirs: &[PathBuf]) -> Result<(), Failure> {
    let config = &settings.config;
    if !formatting::are_new(log_dirs)
        || !config.roles.controller
        || !config.quorum_voters.is_empty()
        || !asks_itself(config, &settings.listeners)
    {
        return Ok(());
    }
    let cluster_id = config.cluster_id.clone().unwrap_or_else(|| formatting::draw_uuid().into());
    formatting::prepare(config, log_dirs, &cluster_id, &InitialVoters::Alone, None)?;
    say(&format!(
        "creating the new cluster {cluster_id} with this controller as the only voter, because it \
             is its own only bootstrap server"
    ));
    Ok(())
}

/// Whether the metadata log has a snapshot or a record, from which a node knows the voters.
pub(super) fn has_metadata(log_dirs: &[PathBuf]) -> bool {
    let logs = log_dirs.iter().filter_map(|directory| directory.join("__cluster_metadata-0").read_dir().ok());
    logs.flatten().flatten().any(|file| {
        let holds_records = file.path().extension().is_some_and(|it| it == "log" || it == "checkpoint");
        holds_records
            && file.file_name().as_encoded_bytes().starts_with(b"0")
            && file.metadata().is_ok_and(|it| it.len() > 0)
    })
}

/// Whether `controller.quorum.bootstrap.servers` names this node's own listeners and no others.
pub(super) fn asks_itself(config: &Config, bound: &[Endpoint]) -> bool {
    let is_own = |host: &str, port: u16| {
        let told = config.listeners.iter().any(|listener| {
            config.is_controller_listener(&listener.name)
                && (&*listener.advertised_host, listener.advertised_port) == (host, port)
        });
        let is_local = matches!(host, "localhost" | "127.0.0.1" | "::1");
        let listens = bound
            .iter()
            .any(|endpoint| config.is_controller_listener(&endpoint.name) && endpoint.port == port);
        told || is_local && listens
    };
    let servers = &config.quorum_bootstrap_servers;
    !servers.is_empty() && servers.iter().all(|server| is_own(&server.host, server.port))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: a quorum begins where nobody else could be meant, and nowhere else.
    #[test]
    fn a_controller_that_asks_itself_is_alone() {
        let asks_itself = |servers: &str, listener: &str| {
            let listeners = format!("PLAINTEXT://localhost:9092,CONTROLLER://{listener}");
            let properties = [
                ("controller.quorum.bootstrap.servers", servers),
                ("controller.listener.names", "CONTROLLER"),
                ("listeners", &listeners),
            ];
            let settings = Settings::from_properties(Config::default(), properties).expect("legal");
            asks_itself(&settings.config, &settings.listeners)
        };
        assert!(asks_itself("localhost:9093", "localhost:9093"));
        assert!(asks_itself("localhost:9093", ":9093"));
        assert!(asks_itself("node-1:9093", "node-1:9093"));
        for (servers, listener) in [
            ("node-2:9093", "node-1:9093"),
            ("node-1:9093,node-2:9093", "node-1:9093"),
            ("localhost:9093", "localhost:19093"),
        ] {
            assert!(!asks_itself(servers, listener), "{servers}");
        }
    }
}
