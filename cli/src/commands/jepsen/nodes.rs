//! `klamm jepsen run --nodes N`: a cluster of real processes for one run, and who breaks it.

mod process;

use std::net::TcpStream;
use std::path::PathBuf;
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use clap::Args;
use indicatif::ProgressBar;
use klamm_jepsen::account;
use klamm_jepsen::history::Atom;
use klamm_nodes::{Cluster, ClusterConfig, Ended, Fault, Happening, Nemesis};

use self::process::{Broker, broker};
use super::check::{FlushOption, Promise};
use super::run::interrupted;
use super::workload::Shared;
use crate::commands::serve::signals::Signals;
use crate::connection::{AdminSession, ClusterOptions, entropy};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::render::counted;

pub(super) use self::process::NodeProcess;

/// What a topic has unless there are fewer nodes.
const REPLICAS: u8 = 3;
/// Nodes that start, or were healed, need no longer to be what they were.
const WHOLE_MAX: Duration = Duration::from_secs(90);
/// A cluster that does not say by then whether all is well is not well.
const LOOK_MS: u32 = 2_000;

/// With this much time for each fault, a fault can outlast a broker's session, and the cluster can recover before the next one.
const SECONDS_PER_FAULT: u64 = 15;

/// Who looks whether the cluster is whole.
const CLIENT: &str = "klamm-jepsen-nemesis";

/// A cluster of its own for a run.
#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "Local cluster with fault injection")]
pub(super) struct NodesOptions {
    /// Start this many nodes for the run, inject faults while the clients work, and stop the nodes at the end
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=9), conflicts_with = "bootstrap_server")]
    nodes: Option<u8>,
    /// Start each node with this command instead of klamm, to test Apache Kafka or another compatible broker.
    /// Placeholders in braces are replaced for each node; {properties} is the server.properties file, and is appended
    /// if the command does not contain it
    #[arg(long, value_name = "COMMAND", value_parser = broker, requires = "nodes")]
    broker: Option<Broker>,
    /// Faults to inject: kill, pause, partition, clock, disk-full, disk-error, power-loss, damage, or `none` [default:
    /// all that this machine supports]
    #[arg(long, visible_alias = "faults", value_name = "FAULT,...", value_delimiter = ',', value_parser = fault, requires = "nodes")]
    nemesis: Vec<Chosen>,
    /// Random seed for the faults and their order; their timing and effects also depend on the cluster [default:
    /// random, and printed]
    #[arg(long, requires = "nodes")]
    seed: Option<u64>,
    /// A properties file for all nodes; overrides the generated settings
    #[arg(long, value_name = "FILE", requires = "nodes")]
    config: Option<PathBuf>,
    /// Write unsynced data to disk after this time, as Linux does after 30 s; without it, a power loss discards nearly
    /// all unsynced data
    #[arg(long, value_name = "SECONDS", requires = "nodes", value_parser = clap::value_parser!(u64).range(1..=3600))]
    write_back: Option<u64>,
    /// Keep the nodes' data and logs in this directory, which must be empty
    #[arg(long, value_name = "DIRECTORY", requires = "nodes")]
    keep: Option<PathBuf>,
}

/// A fault that was asked for, or none at all.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Chosen(Option<Fault>);

fn fault(name: &str) -> Result<Chosen, String> {
    if name == "none" { Ok(Chosen(None)) } else { name.parse().map(|fault| Chosen(Some(fault))) }
}

/// The cluster of a run.
pub(super) struct Nodes {
    cluster: Cluster,
    /// Nobody if the cluster is left alone.
    faults: Vec<Fault>,
    seed: u64,
    pub(super) options: ClusterOptions,
    /// What the nodes are.
    pub(super) system: String,
    is_quiet: bool,
}

impl NodesOptions {
    /// Starts the cluster, if one is wanted, and waits until it can be used. The process may have no second thread yet.
    ///
    /// # Errors
    /// What cannot be had here, or what the nodes have against it.
    pub(super) fn start(&self, promise: &mut Promise, context: &Context) -> Result<Option<Nodes>, Failure> {
        let Some(count) = self.nodes else { return self.refuse_alone().map(|()| None) };
        let what = format!("cannot start {}", counted(count, "node"));
        let failed = |why: String| Failure::new(Exit::Failure, what.clone(), why);
        let replicas = count.min(REPLICAS);
        let min_isr = *promise.min_insync_replicas.get_or_insert(if replicas == REPLICAS { 2 } else { 1 });
        if min_isr > replicas.into() {
            let why = format!("the replication factor is {replicas}, but min.insync.replicas is {min_isr}");
            return Err(Failure::new(Exit::Usage, what, why).next("lower --min-insync-replicas"));
        }
        let seed = self.seed.unwrap_or_else(|| entropy().below(1_000_000));
        let program = std::env::current_exe().map_err(|error| failed(error.to_string()))?;
        let parent = std::process::id().to_string();
        let arguments = ["jepsen", "node", "-v", "--parent", &parent].map(Into::into);
        let (rest, system) = match &self.broker {
            None => (vec!["{properties}".into()], format!("klamm {}", env!("CARGO_PKG_VERSION"))),
            Some(Broker { words, name }) => {
                (std::iter::once("--".into()).chain(words.iter().cloned()).collect(), name.clone())
            }
        };
        let config = ClusterConfig {
            nodes: count,
            command: [program.into()].into_iter().chain(arguments).chain(rest).collect(),
            properties: self.properties(replicas, min_isr, promise.flush)?,
            keep: self.keep.clone(),
            clocks: self.nemesis.is_empty() || self.nemesis.contains(&Chosen(Some(Fault::Clock))),
            write_back: self.write_back.map(Duration::from_secs),
            seed,
        };
        let entered = klamm_nodes::enter();
        let mut patience = Patience::new()?;
        let cluster = Cluster::start(&config, entered).map_err(failed)?;
        let is_lacking =
            |fault: &Fault| cluster.lacking().iter().any(|lacking| lacking.faults.contains(fault));
        let faults: Vec<Fault> = match self.nemesis.is_empty() {
            true => Fault::ALL.into_iter().filter(|fault| !is_lacking(fault)).collect(),
            false => self.nemesis.iter().filter_map(|chosen| chosen.0).collect(),
        };
        if let Some(lacking) =
            cluster.lacking().iter().find(|it| it.faults.iter().any(|it| faults.contains(it)))
        {
            return Err(failed(format!(
                "cannot inject {} on this machine: {}",
                names(&lacking.faults),
                lacking.why
            ))
            .next("choose other faults with --nemesis"));
        }
        let servers = cluster.addresses().iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
        let timeout = u32::try_from(WHOLE_MAX.as_millis()).expect("some minutes at most");
        let options = ClusterOptions::of(&servers).within_ms(Some(timeout));
        let mut nodes = Nodes { cluster, faults, seed, options, system, is_quiet: context.is_json() };
        nodes.introduce(count);
        nodes.await_start(count, &mut patience)?;
        Ok(Some(nodes))
    }

    /// Refuses options that mean nothing without nodes. clap does not, where --bootstrap-server excludes these.
    fn refuse_alone(&self) -> Outcome {
        let given = [
            ("--broker", self.broker.is_some()),
            ("--nemesis", !self.nemesis.is_empty()),
            ("--seed", self.seed.is_some()),
            ("--config", self.config.is_some()),
            ("--write-back", self.write_back.is_some()),
            ("--keep", self.keep.is_some()),
        ];
        let Some((option, _)) = given.into_iter().find(|(_, is_given)| *is_given) else { return Ok(()) };
        let why = "it applies only to nodes that this command starts";
        let next = "use --nodes 3 instead of --bootstrap-server";
        Err(Failure::new(Exit::Usage, format!("{option} needs --nodes"), why).next(next))
    }

    /// What all nodes are told. Sessions are short, so that a node that was away is soon back for the next fault.
    fn properties(&self, replicas: u8, min_isr: u32, flush: FlushOption) -> Result<String, Failure> {
        // Klamm's key, and Kafka's for the same; each passes over the other's.
        let flush = match flush {
            FlushOption::Synced => "klamm.flush.policy=synced\nlog.flush.interval.messages=1",
            FlushOption::Written => "klamm.flush.policy=written",
        };
        let own = match &self.config {
            None => String::new(),
            Some(file) => crate::text::read(file)?,
        };
        Ok(format!(
            "default.replication.factor={replicas}\n\
             offsets.topic.replication.factor={replicas}\n\
             transaction.state.log.replication.factor={replicas}\n\
             transaction.state.log.min.isr={min_isr}\n\
             min.insync.replicas={min_isr}\n\
             offsets.topic.num.partitions=4\n\
             transaction.state.log.num.partitions=4\n\
             {flush}\n\
             broker.session.timeout.ms=4000\n\
             broker.heartbeat.interval.ms=500\n\
             group.initial.rebalance.delay.ms=0\n\
             {own}\n"
        ))
    }
}

impl Nodes {
    /// What is there, and what is not.
    fn introduce(&self, count: u8) {
        if self.is_quiet {
            return;
        }
        let faults = if self.faults.is_empty() { "none".to_owned() } else { names(&self.faults) };
        let nodes = counted(count, "node");
        eprintln!("{nodes} of {}, faults: {faults}; repeat them with --seed {}", self.system, self.seed);
        for lacking in self.cluster.lacking() {
            eprintln!("not covered: {}; {}", names(&lacking.faults), lacking.why);
        }
    }

    /// Waits until all nodes serve.
    fn await_start(&mut self, count: u8, patience: &mut Patience) -> Result<(), Failure> {
        let end = Instant::now() + WHOLE_MAX;
        let mut admin = None;
        loop {
            if let Some(Ended { node, words, .. }) = self.cluster.look().first() {
                let what = format!("node {node} has exited");
                return Err(Failure::new(Exit::Failure, what, words)
                    .next("use --keep to see the logs of the other nodes"));
            }
            match &mut admin {
                None if TcpStream::connect(self.cluster.addresses()[0]).is_ok() => {
                    admin = Some(AdminSession::open(&self.options.clone().within_ms(Some(LOOK_MS)))?);
                }
                None => {}
                Some(admin) => {
                    // While the quorum has no leader, nobody can say.
                    let brokers = admin.describe_cluster().map_or(Vec::new(), |cluster| cluster.brokers);
                    if brokers.iter().filter(|broker| !broker.is_fenced).count() == usize::from(count) {
                        return Ok(());
                    }
                }
            }
            if Instant::now() > end {
                let why = format!("it is not ready after {} s", WHOLE_MAX.as_secs());
                return Err(Failure::new(Exit::Failure, "cannot use the cluster", why)
                    .next("use --keep to see the logs of the nodes"));
            }
            patience.rest(Duration::from_millis(100))?;
        }
    }

    /// The default length of a run: a minute, or longer if the faults need it.
    pub(super) fn seconds(&self) -> u64 {
        (SECONDS_PER_FAULT * self.faults.len() as u64).max(60)
    }

    /// Injects faults from now on, for a run of this length.
    pub(super) fn trouble(
        self,
        length: Duration,
        shared: Arc<Shared>,
        bar: &ProgressBar,
    ) -> Result<Trouble, Failure> {
        let Self { cluster, faults, seed, options, is_quiet, .. } = self;
        let mut nemesis = Nemesis::new(cluster, faults, seed).within(length);
        let teller = Teller { shared, bar: bar.clone(), is_quiet };
        let (stop, stopped) = mpsc::channel();
        let mut admin = AdminSession::quiet(&options.clone().within_ms(Some(LOOK_MS)), CLIENT)?;
        let told = teller.clone();
        let thread = std::thread::spawn(move || {
            let is_whole = || lagging(&mut admin).is_ok_and(|lagging| lagging.is_empty());
            let ended = nemesis.run(&stopped, is_whole, |happening| told.tell(happening));
            (nemesis, ended)
        });
        Ok(Trouble { stop, thread, teller, options })
    }
}

/// A cluster that is being broken.
pub(super) struct Trouble {
    stop: mpsc::Sender<()>,
    thread: JoinHandle<(Nemesis, Result<(), String>)>,
    teller: Teller,
    options: ClusterOptions,
}

impl Trouble {
    /// No fault any more: every node runs, and is given time to be in sync again.
    pub(super) fn heal(self) -> Result<Healed, Failure> {
        let Self { stop, thread, teller, options } = self;
        // It hears nothing of the Ctrl-C that has ended the run, only of the next one.
        let mut patience = Patience::new()?;
        drop(stop);
        let (mut nemesis, ended) = thread.join().expect("the nemesis does not panic");
        let failed = |why: String| Failure::new(Exit::Failure, "cannot continue the run", why);
        ended.map_err(failed)?;
        teller.note("failover", Atom::Nil);
        let untested = nemesis.untested();
        if !untested.is_empty() {
            teller.note(account::NOT_TESTED, Atom::from(names(&untested).as_str()));
        }
        teller.bar.set_message("waiting until all replicas are in sync; press Ctrl-C to stop immediately");
        // Nobody may listen yet, if all have lost their power and take their time to start.
        let mut admin = AdminSession::quiet(&options.within_ms(Some(LOOK_MS)), CLIENT)?;
        let end = Instant::now() + WHOLE_MAX;
        let lagging = loop {
            nemesis.tend(|happening| teller.tell(happening)).map_err(failed)?;
            match lagging(&mut admin) {
                Ok(lagging) if lagging.is_empty() => break None,
                Ok(lagging) if Instant::now() > end => break Some(lagging.join(", ")),
                Err(failure) if Instant::now() > end => break Some(failure.to_string()),
                _ => patience.rest(Duration::from_millis(200))?,
            }
        };
        Ok(Healed { nemesis, teller, lagging })
    }
}

/// A cluster that nobody breaks any more.
pub(super) struct Healed {
    nemesis: Nemesis,
    teller: Teller,
    /// Replicas that did not come back in time.
    lagging: Option<String>,
}

impl Healed {
    /// Ends the nodes, and says what was done to them.
    ///
    /// # Errors
    /// A node has ended for no reason, or the cluster did not recover.
    pub(super) fn finish(self) -> Outcome {
        let Self { mut nemesis, teller, lagging } = self;
        // Whoever cannot be started again now has ended, and that is told.
        let _ = nemesis.tend(|happening| teller.tell(happening));
        let (summary, cluster) = nemesis.finish();
        cluster.close().map_err(|why| Failure::new(Exit::Failure, "cannot stop the cluster", why))?;
        let counts = summary.faults.iter().map(|(fault, count)| format!("{count} {fault}"));
        let counts = counts.collect::<Vec<_>>().join(", ");
        teller.say(&format!("faults: {}", if counts.is_empty() { "none" } else { &counts }));
        if let Some(Ended { node, words, .. }) = summary.unexplained.first() {
            let what = format!(
                "nodes exited unexpectedly {}, first node {node}",
                counted(summary.unexplained.len(), "time")
            );
            return Err(Failure::new(Exit::Violation, what, words));
        }
        let Some(lagging) = lagging else { return Ok(()) };
        teller.note(account::NOT_RECOVERED, Atom::from(lagging.as_str()));
        let what = format!("the cluster has not recovered within {} s", WHOLE_MAX.as_secs());
        Err(Failure::new(Exit::Violation, what, lagging))
    }
}

/// Writes down and tells what happens to the cluster.
#[derive(Clone)]
struct Teller {
    shared: Arc<Shared>,
    bar: ProgressBar,
    is_quiet: bool,
}

impl Teller {
    fn tell(&self, happening: Happening) {
        match happening {
            Happening::Struck(fault, how) => {
                // In histories this name stands for what a loss of power excuses, which is known later.
                let name = if fault == Fault::PowerLoss { account::POWER_OFF } else { fault.name() };
                self.note(name, Atom::from(how.as_str()));
                self.say(&format!("{fault}: {how}"));
            }
            Happening::Healed(fault) => {
                self.note(account::HEAL, Atom::from(fault.name()));
                self.say(&format!("{fault} healed"));
            }
            Happening::PowerLost(nodes) => self.note("power-loss", Atom::Int(nodes.into())),
            Happening::Ended(Ended { node, words, .. }) => {
                self.note(account::ENDED, Atom::from(format!("node {node}: {words}").as_str()));
                self.say(&format!("node {node} has exited: {words}"));
            }
        }
    }

    fn note(&self, name: &str, value: Atom) {
        self.shared.note_fact(name, value);
    }

    fn say(&self, sentence: &str) {
        if !self.is_quiet {
            let seconds = self.shared.elapsed().as_secs_f32();
            self.bar.suspend(|| eprintln!("{seconds:6.1} s  {sentence}"));
        }
    }
}

/// Partitions that are not led, or lack replicas in sync.
fn lagging(admin: &mut AdminSession) -> Result<Vec<String>, Failure> {
    let mut lagging = Vec::new();
    for (name, topic) in admin.describe_topics(None)? {
        let topic =
            topic.map_err(|error| Failure::new(Exit::Failure, format!("cannot describe {name}"), error))?;
        for (index, partition) in &topic.partitions {
            if partition.leader.is_none() || partition.isr.len() < partition.replicas.len() {
                lagging.push(format!(
                    "the ISR of {name}-{index} is only [{}]",
                    crate::render::joined(&partition.isr)
                ));
            }
        }
    }
    Ok(lagging)
}

fn names(faults: &[Fault]) -> String {
    faults.iter().map(|fault| fault.name()).collect::<Vec<_>>().join(", ")
}

/// Waiting that Ctrl-C ends: nodes must not stay, so the process may not just die.
struct Patience {
    runtime: tokio::runtime::Runtime,
    signals: Signals,
}

impl Patience {
    fn new() -> Result<Self, Failure> {
        let failed = |error| Failure::new(Exit::Failure, "cannot install signal handlers", error);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(failed)?;
        let inside = runtime.enter();
        let signals = Signals::new().map_err(failed)?;
        drop(inside);
        Ok(Self { runtime, signals })
    }

    fn rest(&mut self, time: Duration) -> Result<(), Failure> {
        let Self { runtime, signals } = self;
        runtime.block_on(async {
            tokio::select! {
                () = tokio::time::sleep(time) => Ok(()),
                () = signals.next() => Err(interrupted()),
            }
        })
    }
}
