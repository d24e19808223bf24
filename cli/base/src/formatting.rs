//! Makes directories those of a node, as `klamm storage format` does.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use klamm_core::config::Config;
use klamm_core::format::{self, InitialVoter, InitialVoters};
use klamm_core::types::BrokerId;
use klamm_wire::{ClusterId, Uuid};

use crate::connection::entropy;
use crate::exit::{Exit, Failure};

/// The file that says whose a directory is.
pub const META_PROPERTIES: &str = "meta.properties";

/// Name and content of the file that says what a cluster begins with.
pub type BeginningFile = (String, Vec<Bytes>);

/// A random id. None begins with a dash: it would be taken for a flag. Source: Kafka's `Uuid.randomUuid`.
pub fn draw_uuid() -> Uuid {
    let mut rng = entropy();
    loop {
        let id = rng.uuid();
        if !id.to_base64().starts_with('-') {
            return id;
        }
    }
}

/// Whether a directory says whose it is.
pub fn is_formatted(directory: &Path) -> bool {
    directory.join(META_PROPERTIES).exists()
}

/// Whether no node has used or formatted any of these directories.
pub fn are_new(directories: &[PathBuf]) -> bool {
    directories
        .iter()
        .all(|directory| !is_formatted(directory) && !directory.join("__cluster_metadata-0").exists())
}

/// Reads `id@host:port:directory-id`.
pub fn parse_voter(text: &str) -> Option<InitialVoter> {
    let (id, rest) = text.trim().split_once('@')?;
    let (rest, directory) = rest.rsplit_once(':')?;
    let (host, port) = rest.rsplit_once(':')?;
    let host = host.strip_prefix('[').map_or(Some(host), |inner| inner.strip_suffix(']'))?;
    Some(InitialVoter {
        id: id.parse().ok().filter(|id| *id >= 0)?,
        directory_id: Uuid::from_base64(directory)?,
        address: klamm_core::edge::Address { host: host.into(), port: port.parse().ok()? },
    })
}

/// The cluster and the node that a directory belongs to, and its own id.
///
/// # Errors
/// The directory does not say.
pub fn owner(directory: &Path) -> Result<(ClusterId, BrokerId, Uuid), Failure> {
    let shown = directory.display();
    let content = fs::read(directory.join(META_PROPERTIES))
        .map_err(|error| Failure::new(Exit::Failure, format!("cannot read {shown}"), error))?;
    format::owner(&content)
        .map_err(|why| Failure::new(Exit::Failure, format!("cannot read {shown}/{META_PROPERTIES}"), why))
}

/// Formats those of a node's directories that are not; the first one is for metadata. Returns them with their ids.
///
/// # Errors
/// A file cannot be written.
pub fn prepare(
    config: &Config,
    directories: &[PathBuf],
    cluster_id: &ClusterId,
    voters: &InitialVoters,
    beginning: Option<&BeginningFile>,
) -> Result<Vec<(PathBuf, Uuid)>, Failure> {
    let mut prepared = Vec::new();
    for (index, directory) in directories.iter().enumerate().filter(|(_, directory)| !is_formatted(directory))
    {
        let voters = if index == 0 { voters } else { &InitialVoters::Elsewhere };
        let id = own_directory(config, voters).unwrap_or_else(draw_uuid);
        let files = format::files(config, cluster_id.clone(), id, voters);
        for (name, content) in beginning.cloned().into_iter().chain(files) {
            write(directory, &name, &content).map_err(|error| {
                Failure::new(Exit::Failure, format!("cannot format {}", directory.display()), error)
            })?;
        }
        prepared.push((directory.clone(), id));
    }
    Ok(prepared)
}

/// Writes a file below a directory so that it is there whole, or not at all.
fn write(directory: &Path, name: &str, content: &[impl AsRef<[u8]>]) -> io::Result<()> {
    let path = directory.join(name);
    let parent = path.parent().expect("it lies below a directory");
    fs::create_dir_all(parent)?;
    let temporary = path.with_extension("tmp");
    let mut file = File::create(&temporary)?;
    for part in content {
        file.write_all(part.as_ref())?;
    }
    file.sync_all()?;
    fs::rename(&temporary, &path)?;
    // The names of the file and of the directories it lies in.
    File::open(parent)?.sync_all()?;
    File::open(directory)?.sync_all()
}

/// The id that the list of the first voters has given to this node's directory.
fn own_directory(config: &Config, voters: &InitialVoters) -> Option<Uuid> {
    match voters {
        InitialVoters::Listed(voters) => {
            voters.iter().find(|voter| voter.id == config.node_id).map(|voter| voter.directory_id)
        }
        InitialVoters::Elsewhere | InitialVoters::Alone => None,
    }
}
