//! Several nodes, their network and their disks.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fmt::Write as _;
use std::fs;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use fastrand::Rng;
use klamm_disk::{Disk, Failing, Loss, Mounted};
use tempfile::TempDir;

use crate::clock::Clock;
use crate::command::{self, Values};
use crate::damage;
use crate::fault::Fault;
use crate::home::Home;
use crate::network::{CLIENTS, Network, Party};
use crate::node::Node;

pub use crate::node::Ended;

/// What a disk of ours holds, in memory.
const DISK_BYTES: u64 = 1 << 30;
/// How long a disk of ours needs for a sync: an SSD's time, in which it matters who waits for it.
const SYNC_TIME: Duration = Duration::from_millis(1);

/// How many copies of a record there have to be, so that one may be damaged.
const COPIES: usize = 3;
/// Brokers know by then how far their logs are synced.
const SETTLED: Duration = Duration::from_millis(1500);

/// What a cluster is made of.
#[derive(Clone, Debug)]
pub struct ClusterConfig {
    /// How many nodes, at most nine.
    pub nodes: u8,
    /// The program that is a node, with arguments. Names in braces stand for what differs between nodes: see [`command`].
    pub command: Vec<OsString>,
    /// Properties that all nodes share. They come last, so they count.
    pub properties: String,
    /// Leaves what nodes have written and said in this directory.
    pub keep: Option<PathBuf>,
    /// Clocks can jump. A little slower for the nodes.
    pub clocks: bool,
    /// Disks write back by themselves what was written so long ago. Without it, only what was synced outlives a loss of power.
    pub write_back: Option<Duration>,
    /// Decides what losses of power leave.
    pub seed: u64,
}

/// Faults that cannot be had here, and why.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lacking {
    /// What is not covered.
    pub faults: Vec<Fault>,
    /// The reason.
    pub why: String,
}

/// Processes that form a cluster. They end when this goes.
#[derive(Debug)]
pub struct Cluster {
    // In the order in which they have to go.
    pub(crate) nodes: Vec<Node>,
    mounts: Vec<Mounted>,
    network: Network,
    addresses: Vec<SocketAddr>,
    lacking: Vec<Lacking>,
    directory: PathBuf,
    /// The directory, unless it is kept.
    temporary: Option<TempDir>,
}

impl Cluster {
    /// Starts all nodes. `entered` is what [`enter`](crate::enter) has said.
    ///
    /// # Errors
    /// What cannot be done, and the reason.
    pub fn start(config: &ClusterConfig, entered: Result<(), String>) -> Result<Self, String> {
        let (directory, temporary) = match &config.keep {
            Some(keep) => (empty(keep)?, None),
            None => {
                let made = TempDir::with_prefix("klamm-jepsen-");
                let made = made.map_err(|error| format!("cannot create a temporary directory: {error}"))?;
                (made.path().to_owned(), Some(made))
            }
        };
        let ids = 1..=config.nodes;
        let mut lacking = Vec::new();
        let (homes, network) = match entered.and_then(|()| linked(ids.clone())) {
            Ok(linked) => linked,
            Err(why) => {
                lacking.push(Lacking { faults: vec![Fault::Partition], why });
                let homes = ids.clone().map(|id| Home::new(&format!("node-{id}"), false));
                (homes.collect::<Result<_, _>>()?, Network::loopback())
            }
        };
        let mut taken = BTreeSet::new();
        let places = ids.map(|id| Ok((id, network.listens(id, &mut taken)?)));
        let places = places.collect::<Result<BTreeMap<_, _>, String>>()?;
        let mut nodes = Vec::new();
        for (id, home) in places.keys().zip(homes) {
            let file = directory.join(format!("node-{id}.properties"));
            let data = directory.join(format!("node-{id}"));
            let mut values = values(*id, &places, &data);
            let text = properties(&values) + &config.properties;
            fs::create_dir_all(&data)
                .map_err(|error| format!("cannot create {}: {error}", data.display()))?;
            fs::write(&file, text).map_err(|error| format!("cannot write {}: {error}", file.display()))?;
            values.insert("properties", file.display().to_string());
            let command = command::fill(&config.command, &values);
            nodes.push(Node::new(*id, home, command, directory.join(format!("node-{id}.log"))));
        }
        let addresses = places.values().map(|(host, ports)| SocketAddr::new(*host, ports[0])).collect();
        let mut cluster =
            Self { nodes, mounts: Vec::new(), network, addresses, lacking, directory, temporary };
        if let Err(error) = cluster.mount(config.seed, config.write_back) {
            cluster.mounts.clear();
            cluster.nodes.iter_mut().for_each(|node| node.disk = None);
            let faults = Fault::ALL.into_iter().filter(|fault| fault.needs_disk()).collect();
            let why = format!("cannot mount the fault-injecting file system: {error}");
            cluster.lacking.push(Lacking { faults, why });
        }
        if config.clocks
            && let Err(why) = cluster.give_clocks()
        {
            cluster.nodes.iter_mut().for_each(|node| node.clock = None);
            cluster.lacking.push(Lacking { faults: vec![Fault::Clock], why });
        }
        if cluster.nodes.len() < COPIES {
            let why = "it needs at least three nodes, so that intact replicas remain".to_owned();
            cluster.lacking.push(Lacking { faults: vec![Fault::Damage], why });
        }
        cluster.revive()?;
        Ok(cluster)
    }

    /// Damages the files of a node, which is killed for that.
    pub(crate) fn damage(&mut self, id: Party, random: &mut Rng) -> io::Result<String> {
        let data = self.directory.join(format!("node-{id}"));
        let segments = damage::segments(&data)?;
        std::thread::sleep(SETTLED);
        self.each(&[id]).for_each(Node::kill);
        damage::strike(&segments, random)
    }

    fn give_clocks(&mut self) -> Result<(), String> {
        let library = Clock::library()?;
        for node in &mut self.nodes {
            let file = self.directory.join(format!("node-{}.clock", node.id));
            node.clock = Some(Clock::new(&library, file).map_err(|error| error.to_string())?);
        }
        Ok(())
    }

    fn mount(&mut self, seed: u64, write_back: Option<Duration>) -> io::Result<()> {
        for node in &mut self.nodes {
            let disk = Disk::new(DISK_BYTES, SYNC_TIME, seed ^ u64::from(node.id));
            if let Some(age) = write_back {
                disk.write_back_after(age);
            }
            self.mounts.push(disk.mount(&self.directory.join(format!("node-{}", node.id)))?);
            node.disk = Some(disk);
        }
        Ok(())
    }

    /// Where clients find the nodes.
    pub fn addresses(&self) -> &[SocketAddr] {
        &self.addresses
    }

    /// Faults that cannot be had here.
    pub fn lacking(&self) -> &[Lacking] {
        &self.lacking
    }

    /// Nodes that have ended by themselves since somebody looked last.
    pub fn look(&mut self) -> Vec<Ended> {
        self.nodes.iter_mut().filter_map(Node::look).collect()
    }

    /// Starts those that do not run.
    pub(crate) fn revive(&mut self) -> Result<(), String> {
        for node in &mut self.nodes {
            node.start().map_err(|error| format!("cannot start node {}: {error}", node.id))?;
        }
        Ok(())
    }

    pub(crate) fn cut(&mut self, cuts: BTreeSet<(Party, Party)>) -> Result<(), String> {
        self.network.cut(cuts)
    }

    /// The nodes of these numbers.
    pub(crate) fn each<'a>(&'a mut self, ids: &'a [Party]) -> impl Iterator<Item = &'a mut Node> {
        self.nodes.iter_mut().filter(|node| ids.contains(&node.id))
    }

    /// Lets disks fail, or not any more.
    pub(crate) fn fail_disks(&mut self, ids: &[Party], how: Option<Failing>) {
        for node in self.each(ids) {
            node.had_bad_disk |= how.is_some();
            if let Some(disk) = &node.disk {
                disk.fail(how);
            }
        }
    }

    /// Takes the power of several nodes at once. They stay away.
    pub(crate) fn lose_power(&mut self, ids: &[Party]) -> Result<Loss, String> {
        // All of them in the middle of what they do: cutting connections takes longer than a sync.
        self.each(ids).for_each(|node| node.pause());
        let disks = self.each(ids).filter_map(|node| node.disk.clone()).collect::<Vec<_>>();
        disks.iter().for_each(Disk::power_off);
        // Nobody hears from them any more, not even that a connection is closed.
        let everybody: Vec<Party> = self.nodes.iter().map(|node| node.id).chain([CLIENTS]).collect();
        let pairs =
            ids.iter().flat_map(|id| everybody.iter().flat_map(|other| [(*id, *other), (*other, *id)]));
        self.cut(pairs.filter(|(from, to)| from != to).collect())?;
        self.each(ids).for_each(Node::kill);
        let mut all = Loss::default();
        for loss in disks.iter().map(Disk::power_on) {
            all.files += loss.files;
            all.bytes += loss.bytes;
            all.names += loss.names;
        }
        Ok(all)
    }

    /// Ends all nodes and takes everything away but what is to be kept.
    ///
    /// # Errors
    /// What nodes have written cannot be kept.
    pub fn close(mut self) -> Result<(), String> {
        self.nodes.iter_mut().for_each(Node::kill);
        if self.temporary.is_some() || self.mounts.is_empty() {
            return Ok(());
        }
        // The disks are about to go: what they hold takes the place of the directories they are mounted over.
        let failed = |error: io::Error| format!("cannot keep the nodes' data: {error}");
        let places: Vec<(PathBuf, PathBuf)> = self
            .nodes
            .iter()
            .map(|node| self.directory.join(format!("node-{}", node.id)))
            .map(|data| (data.with_extension("kept"), data))
            .collect();
        places.iter().try_for_each(|(kept, data)| copy(data, kept)).map_err(failed)?;
        self.mounts.clear();
        places.iter().try_for_each(|(kept, data)| fs::rename(kept, data)).map_err(failed)
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        // A mount that is in use stays, so the nodes go first.
        self.nodes.clear();
        self.mounts.clear();
    }
}

/// The directory, made if it is missing; refused if something is in it.
fn empty(directory: &Path) -> Result<PathBuf, String> {
    let failed = |error: io::Error| format!("cannot use {}: {error}", directory.display());
    fs::create_dir_all(directory).map_err(failed)?;
    match fs::read_dir(directory).map_err(failed)?.next() {
        None => std::path::absolute(directory).map_err(failed),
        Some(_) => Err(format!("{} is not empty", directory.display())),
    }
}

/// Threads for the nodes, each in its own network namespace, and the network between them.
fn linked(ids: impl Iterator<Item = Party>) -> Result<(Vec<Home>, Network), String> {
    let homes = ids.map(|id| Ok((id, Home::new(&format!("node-{id}"), true)?)));
    let homes = homes.collect::<Result<Vec<_>, String>>()?;
    let network = Network::linked(&homes.iter().map(|(id, home)| (*id, home)).collect::<Vec<_>>())?;
    Ok((homes.into_iter().map(|(_, home)| home).collect(), network))
}

/// What a node has to know: who it is, where it listens, who votes, where its data is.
fn values(id: Party, places: &BTreeMap<Party, (IpAddr, [u16; 2])>, data: &Path) -> Values {
    let at = |id: Party, port: usize| {
        let (host, ports) = places[&id];
        SocketAddr::new(host, ports[port]).to_string()
    };
    let all = |one: &dyn Fn(Party) -> String| places.keys().map(|id| one(*id)).collect::<Vec<_>>().join(",");
    Values::from([
        ("id", id.to_string()),
        ("address", at(id, 0)),
        ("controller", at(id, 1)),
        ("voters", all(&|id| format!("{id}@{}", at(id, 1)))),
        ("bootstrap", all(&|id| at(id, 0))),
        ("data", data.display().to_string()),
        // Any will do: nobody outside ever meets these nodes.
        ("cluster", "4L6g3nShT-eMCtK--X86sw".to_owned()),
    ])
}

/// The same in the notation of `server.properties`.
fn properties(values: &Values) -> String {
    let [id, address, controller] = ["id", "address", "controller"].map(|name| &values[name]);
    let mut text = String::new();
    for (key, value) in [
        ("node.id", id),
        ("process.roles", &"broker,controller".to_owned()),
        ("cluster.id", &values["cluster"]),
        ("controller.quorum.voters", &values["voters"]),
        ("controller.listener.names", &"CONTROLLER".to_owned()),
        ("listeners", &format!("PLAINTEXT://{address},CONTROLLER://{controller}")),
        ("log.dirs", &values["data"].replace('\\', "\\\\")),
    ] {
        let _ = writeln!(text, "{key}={value}");
    }
    text
}

fn copy(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy(&entry.path(), &target)?;
        } else {
            fs::copy(entry.path(), target)?;
        }
    }
    Ok(())
}
