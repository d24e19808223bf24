//! The nodes that a command line names, and the checks that they are stopped.

use std::fs::{File, TryLockError};
use std::io::ErrorKind;
use std::net::{TcpStream, ToSocketAddrs as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use klamm_core::config::{Config, Settings};
use klamm_core::edge::Address;
use klamm_core::recovery::files::METADATA_LOG;
use klamm_core::recovery::{Assessment, NodeState};
use klamm_core::types::BrokerId;
use klamm_net::cluster::Layout;
use klamm_net::platform::{Files as _, StdFiles};

use super::copy::Owner;
use super::{cannot, shown};
use crate::commands::serve::{DIRECTORY, machine, properties};
use crate::exit::{Exit, Failure, Outcome};
use crate::formatting::{is_formatted, owner};

/// A running node holds a lock on this file in each of its directories.
pub(crate) const LOCK: &str = ".lock";
/// How long a controller's address may take to accept a connection.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// The nodes on this machine that a command works on.
#[derive(Debug, Args)]
pub(crate) struct NodeOptions {
    /// A node's server.properties; repeat it for each node on this machine
    #[arg(short, long, value_name = "FILE")]
    pub(crate) config: Vec<PathBuf>,
    /// The data directory of a node without a server.properties, or of `serve --nodes`; repeat it for a node with several
    /// directories [default: ./klamm-data]
    #[arg(long, value_name = "DIR", conflicts_with = "config")]
    pub(crate) data: Vec<PathBuf>,
}

/// A node on this machine.
#[derive(Clone, Debug)]
pub(crate) struct Target {
    /// What is known without reading its logs.
    pub(crate) state: NodeState,
    /// The metadata directory first.
    pub(crate) directories: Vec<PathBuf>,
    /// Its `server.properties`, and what that says.
    pub(crate) config: Option<(PathBuf, Config)>,
    /// The number of nodes, if it is one of `serve --nodes`.
    pub(crate) layout_nodes: Option<u16>,
}

impl NodeOptions {
    /// The data directories of the command line, or the default one.
    pub(crate) fn data(&self) -> Vec<PathBuf> {
        if self.data.is_empty() { vec![DIRECTORY.into()] } else { self.data.clone() }
    }

    /// The nodes, ordered by id; with `only`, just those. A directory of `--data` has to say which node it belongs to.
    pub(crate) fn targets(&self, only: &[BrokerId]) -> Result<Vec<Target>, Failure> {
        let mut targets =
            self.config.iter().map(|file| Target::configured(file)).collect::<Result<Vec<_>, _>>()?;
        for directory in self.data().into_iter().filter(|_| self.config.is_empty()) {
            add_directory(&mut targets, directory)?;
        }
        select(targets, only)
    }
}

/// Orders nodes by id, and keeps those of `only` if it names any.
pub(crate) fn select(mut targets: Vec<Target>, only: &[BrokerId]) -> Result<Vec<Target>, Failure> {
    let wrong = |why: String| Err(Failure::new(Exit::Usage, "cannot use these nodes", why));
    targets.sort_by_key(|target| target.state.id);
    if let Some(pair) = targets.windows(2).find(|pair| pair[0].state.id == pair[1].state.id) {
        return wrong(format!("node {} is given twice", pair[0].state.id));
    }
    if let Some(id) = only.iter().find(|id| targets.iter().all(|target| target.state.id != **id)) {
        return wrong(format!("there is no node {id} among them"));
    }
    targets.retain(|target| only.is_empty() || only.contains(&target.state.id));
    let mut all: Vec<PathBuf> =
        targets.iter().flat_map(|it| &it.directories).map(|it| resolved(it)).collect();
    all.sort();
    match all.windows(2).find(|pair| pair[0] == pair[1]) {
        Some(pair) => wrong(format!("the directory {} is given twice", shown(&pair[0]))),
        None => Ok(targets),
    }
}

/// The absolute path without symbolic links, as far as it exists.
pub(crate) fn resolved(path: &Path) -> PathBuf {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let real = |above: &Path| Some(above.canonicalize().ok()?.join(path.strip_prefix(above).ok()?));
    path.ancestors().find_map(real).unwrap_or(path)
}

fn add_directory(targets: &mut Vec<Target>, directory: PathBuf) -> Outcome {
    let unusable =
        |why: String| Failure::new(Exit::Failure, format!("cannot use {}", shown(&directory)), why);
    if let Some(layout) = Layout::read(&directory).map_err(unusable)? {
        targets.extend(Target::of_layout(&directory, &layout));
        return Ok(());
    }
    if !is_formatted(&directory) {
        return Err(unusable("it is not a data directory (it has no meta.properties)".into())
            .next("specify the node with --config or --data"));
    }
    let (_, id, _) = owner(&directory)?;
    match targets.iter_mut().find(|target| target.state.id == id && target.layout_nodes.is_none()) {
        Some(target) if directory.join(METADATA_LOG).exists() => target.directories.insert(0, directory),
        Some(target) => target.directories.push(directory),
        None => targets.push(Target::unconfigured(id, vec![directory])),
    }
    Ok(())
}

impl Target {
    fn configured(file: &Path) -> Result<Self, Failure> {
        let mut settings = properties::placement(file)?;
        machine::name_listeners(&mut settings);
        let Settings { config, log_dirs, .. } = settings;
        let mut directories: Vec<PathBuf> =
            log_dirs.iter().map(|directory| PathBuf::from(&**directory)).collect();
        if directories.is_empty() {
            directories.push(DIRECTORY.into());
        }
        let mut static_voters: Vec<BrokerId> = config.quorum_voters.iter().map(|voter| voter.id).collect();
        static_voters.sort_unstable();
        if config.is_own_quorum() {
            static_voters = vec![config.node_id];
        }
        let listeners = config.listeners.iter().filter(|it| config.controller_listeners.contains(&it.name));
        let listeners = listeners.map(|it| {
            (it.name.clone(), Address { host: it.advertised_host.clone(), port: it.advertised_port })
        });
        let state = NodeState {
            id: config.node_id,
            cluster_id: config.cluster_id.clone(),
            is_controller: config.roles.controller,
            controller_listeners: listeners.collect(),
            static_voters,
            ..NodeState::default()
        };
        Ok(Self { state, directories, config: Some((file.to_owned(), config)), layout_nodes: None })
    }

    /// A node whose roles and voters are known only from its metadata log.
    pub(crate) fn unconfigured(id: BrokerId, directories: Vec<PathBuf>) -> Self {
        Self {
            state: NodeState { id, ..NodeState::default() },
            directories,
            config: None,
            layout_nodes: None,
        }
    }

    /// The nodes of `serve --nodes`.
    pub(crate) fn of_layout(root: &Path, layout: &Layout) -> Vec<Self> {
        let ids = 1..=BrokerId::from(layout.nodes);
        let target = |id| Self {
            state: NodeState {
                id,
                cluster_id: Some(layout.cluster_id.into()),
                is_controller: true,
                static_voters: ids.clone().collect(),
                ..NodeState::default()
            },
            directories: vec![Layout::node_directory(root, id)],
            config: None,
            layout_nodes: Some(layout.nodes),
        };
        ids.clone().map(target).collect()
    }

    /// Whether its roles and voters are known.
    pub(crate) fn is_described(&self) -> bool {
        self.config.is_some() || self.layout_nodes.is_some()
    }
}

/// Keeps the nodes from starting for as long as the result lives. Directories that do not exist are skipped.
///
/// # Errors
/// A node is running, or another command is using its directories.
pub(crate) fn lock(targets: &[Target]) -> Result<Vec<File>, Failure> {
    let mut locks = Vec::new();
    for target in targets {
        for directory in target.directories.iter().filter(|directory| directory.exists()) {
            locks.extend(lock_directory(target.state.id, directory)?);
        }
    }
    Ok(locks)
}

/// `None` for a read-only directory without a lock file.
pub(crate) fn lock_directory(id: BrokerId, directory: &Path) -> Result<Option<File>, Failure> {
    let path = directory.join(LOCK);
    let is_new = !path.exists();
    let locked = match StdFiles.lock(&path) {
        // A mounted snapshot may be read-only.
        Err(error) if matches!(error.kind(), ErrorKind::ReadOnlyFilesystem | ErrorKind::PermissionDenied) => {
            if is_new {
                return Ok(None);
            }
            File::open(&path).and_then(|file| match file.try_lock() {
                Ok(()) => Ok(Some(file)),
                Err(TryLockError::WouldBlock) => Ok(None),
                Err(TryLockError::Error(error)) => Err(error),
            })
        }
        locked => locked,
    };
    let Some(file) = locked.map_err(cannot("lock", &path))? else {
        let why = format!("node {id} is running, or another command is using the directory");
        return Err(Failure::new(Exit::Failure, format!("cannot use {}", shown(directory)), why)
            .next("stop it first"));
    };
    if is_new {
        Owner::of(directory).give(&path).map_err(cannot("lock", &path))?;
    }
    Ok(Some(file))
}

/// The address of a controller on another machine that accepts connections, if there is one. A recovered node has a higher epoch
/// than a running quorum, and would replace its metadata.
pub(crate) fn running_controller(targets: &[Target], assessment: &Assessment<'_>) -> Option<String> {
    let is_local = |id: BrokerId| targets.iter().any(|target| target.state.id == id);
    let mut local: Vec<&Address> =
        targets.iter().flat_map(|it| &it.state.controller_listeners).map(|it| &it.1).collect();
    let mut others: Vec<&Address> = Vec::new();
    let recorded = assessment.metadata.recorded_voters().unwrap_or_default();
    let configs = targets.iter().filter_map(|target| Some(&target.config.as_ref()?.1));
    let configured =
        configs.clone().flat_map(|config| &config.quorum_voters).map(|voter| (voter.id, &voter.address));
    let in_log =
        recorded.iter().flat_map(|voter| voter.listeners.iter().map(|(_, address)| (voter.id, address)));
    for (id, address) in configured.chain(in_log) {
        if is_local(id) { local.push(address) } else { others.push(address) }
    }
    others.extend(configs.flat_map(|config| &config.quorum_bootstrap_servers));
    others.sort();
    others.dedup();
    let accepts = |address: &&Address| {
        let mut found = (&*address.host, address.port).to_socket_addrs().into_iter().flatten();
        found.any(|socket| TcpStream::connect_timeout(&socket, PROBE_TIMEOUT).is_ok())
    };
    let running = others.into_iter().filter(|address| !local.contains(address)).find(accepts)?;
    Some(format!("{}:{}", running.host, running.port))
}
