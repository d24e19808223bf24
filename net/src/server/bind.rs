//! What comes before a start: directories are taken, addresses are bound.

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use klamm_core::config::Endpoint;

use super::{ServerConfig, StartError};
use crate::platform::{Files, Platform};

/// Refuses what cannot work, and fills in what only this side knows.
pub(super) fn check<P: Platform>(platform: &P, config: &mut ServerConfig) -> Result<(), StartError> {
    if config.listeners.is_empty() || config.listeners.len() != config.node.listeners.len() {
        return Err(StartError::Config(
            "a broker needs at least one listener, and each listener needs a name".into(),
        ));
    }
    let files = platform.files();
    config.node.log_dir_space = config.log_dirs.iter().map(|dir| files.space(dir)).collect();
    config.node.log_dir_names = config.log_dirs.iter().map(|dir| absolute(dir)).collect();
    config.node.log_dirs = match u16::try_from(config.log_dirs.len()) {
        Ok(0) => return Err(StartError::Config("a broker needs a data directory".into())),
        Ok(count) => count,
        Err(_) => return Err(StartError::Config("a broker can have at most 65535 data directories".into())),
    };
    Ok(())
}

/// Whoever has the `.lock` of a directory has the directory. One that cannot be touched is left to the node: it goes on
/// with the others, if the first one is whole. Source: Kafka's `LogManager.lockLogDirs`.
pub(super) fn lock_directories<P: Platform>(
    platform: &P,
    log_dirs: &[PathBuf],
) -> Result<Vec<<P::Files as Files>::Lock>, StartError> {
    let files = platform.files();
    let mut locks = Vec::new();
    for (index, directory) in log_dirs.iter().enumerate() {
        let lock = files.create_dir_all(directory).and_then(|()| files.lock(&directory.join(".lock")));
        match lock {
            Ok(Some(lock)) => locks.push(lock),
            Ok(None) => return Err(StartError::DirectoryInUse(directory.clone())),
            Err(error) if index == 0 => return Err(StartError::Directory(directory.clone(), error)),
            Err(error) => {
                tracing::error!(directory = %directory.display(), %error, "cannot lock a log directory")
            }
        }
    }
    Ok(locks)
}

/// Binds every listener; ports that the system chose are told to clients.
pub(super) async fn listen<P: Platform>(
    platform: &P,
    config: &mut ServerConfig,
) -> Result<(Vec<P::Listener>, Vec<SocketAddr>), StartError> {
    let (mut listeners, mut addresses) = (Vec::new(), Vec::new());
    for (endpoint, told) in config.listeners.iter().zip(&mut config.node.listeners) {
        let bound = platform.bind(&endpoint.host, endpoint.port).await;
        let (listener, address) = bound.map_err(|error| {
            let wanted = format!("{}:{}", endpoint.host, endpoint.port);
            match error.kind() {
                io::ErrorKind::AddrInUse => StartError::AddressInUse(wanted),
                _ => StartError::Listen(wanted, error),
            }
        })?;
        if told.advertised_port == 0 {
            told.advertised_port = address.port();
        }
        listeners.push(listener);
        addresses.push(address);
    }
    tell_places(config, &addresses);
    Ok((listeners, addresses))
}

/// Has the node show where it listens and what it is, whether a file or a command line has said so.
fn tell_places(config: &mut ServerConfig, addresses: &[SocketAddr]) {
    let place = |(endpoint, address): (&Endpoint, &SocketAddr)| {
        let host = if endpoint.host.contains(':') {
            format!("[{}]", endpoint.host)
        } else {
            endpoint.host.to_string()
        };
        format!("{}://{host}:{}", endpoint.name, address.port())
    };
    let places: Vec<String> = config.listeners.iter().zip(addresses).map(place).collect();
    let roles = &config.node.roles;
    let roles: Vec<&str> = [("broker", roles.broker), ("controller", roles.controller)]
        .into_iter()
        .filter_map(|(name, is_one)| is_one.then_some(name))
        .collect();
    let given = &mut config.node.given;
    given.insert("listeners".into(), places.join(",").into());
    given.insert("process.roles".into(), roles.join(",").into());
}

/// As clients are told; the path as given if the current directory cannot be found out.
fn absolute(directory: &Path) -> klamm_wire::Str {
    let full = std::path::absolute(directory).unwrap_or_else(|_| directory.to_owned());
    full.to_string_lossy().into()
}
