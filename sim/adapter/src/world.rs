//! A run: brokers on hosts of their own, clients on another, a network between them.

use std::fmt;
use std::hash::{DefaultHasher, Hasher as _};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use klamm_core::Rng;
use klamm_core::config::{Config, Endpoint, Listener, Voter};
use klamm_core::edge::Address;
use klamm_core::node::Node;
use klamm_jepsen::{Anomaly, Verdict};
use klamm_net::{Limits, Server, ServerConfig};
use klamm_wire::Uuid;
use tokio::sync::Notify;

use crate::clients::{Clients, PARTITIONS};
use crate::disk::Disk;
use crate::history::History;
use crate::host::Host;
use crate::line::Manner;
use crate::plan::{Plan, Trouble};
use crate::planted::{Astray, Planted};
use crate::simulator::{Simulator, World, sleep};
use crate::witness::{Testimony, Witness};

/// Where clients connect.
pub const CLIENT_PORT: u16 = 9092;
const CONTROLLER_PORT: u16 = 9093;
const CLIENTS: &str = "clients";
/// How long everything may take once nothing goes wrong any more.
const PATIENCE: Duration = Duration::from_secs(60);
/// `connections.max.idle.ms` of the brokers: half-open connections end with it.
const IDLE: Duration = Duration::from_secs(2);
/// How long a broker writes to a client that takes nothing.
const STALL: Duration = Duration::from_secs(1);

/// How many syncs are answered before they are done, where that is the mistake.
const EARLY: usize = 4;
/// How long connections may take to end when nobody needs them any more.
const LAST_WORDS: Duration = Duration::from_secs(10);
/// What a broker on its own does when nobody is there: it accepts, thinks, and has two threads for its disk and one that compacts.
const TASKS_ALONE: usize = 5;
/// What a broker of a cluster does at most then: it has two listeners, and a few connections from and to each of the others.
const TASKS_MAX: usize = 21;

/// The name of a broker's host. Brokers are counted from 1.
#[must_use]
pub fn broker_name(id: u16) -> String {
    format!("broker-{id}")
}

/// What came of a run.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The same for two runs in which clients did and saw the same at the same time.
    pub hash: u64,
    /// How long it took, on the clock of the simulation.
    pub elapsed: Duration,
    /// What clients heard on their connections.
    pub testimony: Testimony,
    /// What the checker says to their history.
    pub verdict: Verdict,
    /// What each host still does when nobody has asked anything for a while: the brokers, then the clients.
    pub tasks: Vec<usize>,
    /// Everything that is wrong, in words.
    pub complaints: Vec<String>,
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (events, heard, tasks) = (self.verdict.counts.events, &self.testimony, &self.tasks);
        write!(
            f,
            "{:016x} after {:?}: {events} events, {} connections, {} answers, {} hung up, tasks {tasks:?}",
            self.hash, self.elapsed, heard.connections, heard.answers, heard.hung_up,
        )
    }
}

/// A broker from outside.
struct Broker {
    host: Host,
    orders: Arc<Orders>,
}

/// What is done to the process of a broker.
#[derive(Default)]
struct Orders {
    restart: Notify,
    kill: Notify,
}

/// Carries a plan out, with the clients that every run has.
#[must_use]
pub fn run(plan: &Plan) -> Outcome {
    let history = History::default();
    let clients = |host| {
        Clients { host, history: history.clone(), brokers: plan.brokers, seed: plan.seed, until: plan.lasts }
            .run()
    };
    let mut outcome = run_clients(plan, &history, clients);
    if history.ends().is_empty() {
        outcome.complaints.push("nothing was acknowledged, so nothing was tried".into());
    }
    outcome
}

/// Carries a plan out, with a client that does what a test wants.
#[must_use]
pub fn run_with<F: Future<Output = io::Result<()>> + Send + 'static>(
    plan: &Plan,
    client: impl FnOnce(Host) -> F,
) -> Outcome {
    run_clients(plan, &History::default(), client)
}

fn run_clients<F: Future<Output = io::Result<()>> + Send + 'static>(
    plan: &Plan,
    history: &History,
    clients: impl FnOnce(Host) -> F,
) -> Outcome {
    let mut random = Rng::new(plan.seed);
    let mut world = World::new(plan, plan.lasts + PATIENCE);
    let brokers: Vec<Broker> =
        (1..=plan.brokers).map(|id| begin(&mut world, plan, id, &mut random)).collect();
    let witness = Arc::new(Witness::default());
    let host = Host::new(Disk::default(), plan.manner, random.bits()).heard_by(witness.clone());
    let (client, lasting) = (clients(host.clone()), host.clone());
    world.client(CLIENTS, async move {
        client.await?;
        // What a host does stands still when its client has ended: whatever comes to its end does so before.
        for _ in 0..LAST_WORDS.as_secs() * 10 {
            if lasting.tasks().is_empty() {
                break;
            }
            sleep(Duration::from_millis(100)).await;
        }
        Ok(())
    });

    let played = play(&mut world, plan, &brokers, &mut random);
    let elapsed = world.elapsed();
    let hosts: Vec<&Host> = brokers.iter().map(|broker| &broker.host).chain([&host]).collect();
    let tasks = || hosts.iter().map(|host| host.tasks().len()).collect::<Vec<usize>>();
    let ended = played.and_then(|()| rest(&mut world, || are_few(&tasks())));
    let mut hasher = DefaultHasher::new();
    hasher.write_u64(witness.testimony().hash);
    history.hash(&mut hasher);
    let mut outcome = Outcome {
        hash: hasher.finish(),
        elapsed,
        testimony: witness.testimony(),
        verdict: history.judge(),
        tasks: tasks(),
        complaints: ended.err().iter().map(ToString::to_string).collect(),
    };
    if hosts.iter().any(|host| host.has_panicked()) {
        outcome.complaints.push("something has panicked".into());
    }
    if !are_few(&outcome.tasks) {
        let names: Vec<_> = hosts.iter().map(|host| host.tasks()).collect();
        outcome.complaints.push(format!("tasks are left over: {names:#?}"));
    }
    judge(plan, &mut outcome);
    outcome
}

/// Whether nothing is left of what clients did; the last host is theirs.
fn are_few(tasks: &[usize]) -> bool {
    let (clients, brokers) = tasks.split_last().expect("there are clients");
    let max = if brokers.len() == 1 { TASKS_ALONE } else { TASKS_MAX };
    *clients == 0 && brokers.iter().all(|tasks| *tasks <= max)
}

/// Finds what is wrong.
fn judge(plan: &Plan, outcome: &mut Outcome) {
    let complaints = &mut outcome.complaints;
    complaints.extend(outcome.testimony.wrong.iter().cloned());
    let is_calm = plan.troubles.is_empty() && plan.manner.torn_after_max == 0;
    if is_calm && outcome.testimony.hung_up > 0 {
        complaints.push(format!("{} connections ended for no reason", outcome.testimony.hung_up));
    }
    for (anomaly, group) in &outcome.verdict.groups {
        // Not every client writes a history.
        if group.violations > 0 && *anomaly != Anomaly::EmptyHistory {
            let first = group.findings.first().map_or("", |finding| &finding.sentence);
            complaints.push(format!("{}: {first}", anomaly.name()));
        }
    }
}

/// Until every client has ended.
fn play(world: &mut World, plan: &Plan, brokers: &[Broker], random: &mut Rng) -> io::Result<()> {
    let mut troubles = plan.troubles.iter().peekable();
    loop {
        while let Some((_, trouble)) = troubles.next_if(|(at, _)| *at <= world.elapsed()) {
            strike(world, brokers, *trouble, random)?;
        }
        if world.step()? {
            return Ok(());
        }
    }
}

/// Lets whatever nobody uses any more come to its end, which may take a while.
fn rest(world: &mut World, has_ended: impl Fn() -> bool) -> io::Result<()> {
    let ended = world.elapsed();
    while world.elapsed() < ended + IDLE || (!has_ended() && world.elapsed() < ended + LAST_WORDS) {
        world.step()?;
    }
    Ok(())
}

fn strike(world: &mut World, brokers: &[Broker], trouble: Trouble, random: &mut Rng) -> io::Result<()> {
    let with_others = |world: &mut World, id: u16, change: fn(&mut World, &str, &str)| {
        let others = (1..=u16::try_from(brokers.len()).expect("few")).filter(|other| *other != id);
        let others = others.map(broker_name).chain([CLIENTS.to_owned()]);
        others.for_each(|other| change(world, &broker_name(id), &other));
    };
    let at = |id: u16| &brokers[usize::from(id) - 1];
    match trouble {
        Trouble::Kill(id) => {
            at(id).orders.kill.notify_one();
            world.step()?;
            world.kill(&broker_name(id));
        }
        Trouble::LosePower(id) => {
            // Nobody says goodbye.
            with_others(world, id, World::part);
            world.kill(&broker_name(id));
            at(id).host.disk().lose_power(random);
        }
        Trouble::Start(id) => {
            with_others(world, id, World::release);
            world.start(&broker_name(id));
        }
        Trouble::Restart(id) => at(id).orders.restart.notify_one(),
        Trouble::Isolate(id) => with_others(world, id, World::part),
        Trouble::Silence(id) => with_others(world, id, World::cut),
        Trouble::Delay(id) => with_others(world, id, World::hold),
        Trouble::Heal(id) => with_others(world, id, World::release),
    }
    Ok(())
}

/// Puts a broker on a host of its own.
fn begin(world: &mut World, plan: &Plan, id: u16, random: &mut Rng) -> Broker {
    let manner = Manner { loses_after_split: plan.planted == Some(Planted::ShiftedFrame), ..plan.manner };
    let disk = Disk::new(if plan.planted == Some(Planted::EarlySync) { EARLY } else { 0 });
    let mut host = Host::new(disk, manner, random.bits());
    if plan.planted == Some(Planted::LeakedTask) {
        host = host.leaking_tasks();
    }
    let broker = Broker { host, orders: Arc::default() };
    let (host, orders) = (broker.host.clone(), broker.orders.clone());
    let (config, planted) = (server(plan, id, random.bits()), plan.planted);
    world.host(&broker_name(id), move || {
        let (host, config, orders) = (host.clone(), config.clone(), orders.clone());
        async move {
            tokio::select! {
                biased;
                () = orders.kill.notified() => {}
                ended = serve(&host, &config, &orders, planted) => return ended,
            }
            host.hang_up();
            std::future::pending().await
        }
    });
    broker
}

/// The process of a broker.
async fn serve(
    host: &Host,
    config: &ServerConfig,
    orders: &Orders,
    planted: Option<Planted>,
) -> io::Result<()> {
    loop {
        let node = |config: Config, seed: u64| Astray::new(Node::new(config, seed), planted);
        let server =
            Server::start_with(host.clone(), config.clone(), node).await.map_err(io::Error::other)?;
        tokio::select! {
            biased;
            () = orders.restart.notified() => drop(server.crash().await),
            ended = server.ended() => return Err(io::Error::other(format!("a broker has ended: {ended:?}"))),
        }
    }
}

fn server(plan: &Plan, id: u16, seed: u64) -> ServerConfig {
    let is_alone = plan.brokers == 1;
    let mut places = vec![("PLAINTEXT", CLIENT_PORT)];
    if !is_alone {
        places.push(("CONTROLLER", CONTROLLER_PORT));
    }
    let listener = |(name, port): &(&str, u16)| Listener {
        name: (*name).into(),
        advertised_host: broker_name(id).into(),
        advertised_port: *port,
    };
    let endpoint =
        |(name, port): &(&str, u16)| Endpoint { name: (*name).into(), host: "".into(), port: *port };
    let voter = |id: u16| Voter {
        id: id.into(),
        address: Address { host: broker_name(id).into(), port: CONTROLLER_PORT },
    };
    let mut node = Config {
        node_id: id.into(),
        cluster_id: Some(Uuid([7; 16]).into()),
        listeners: places.iter().map(listener).collect(),
        num_partitions: PARTITIONS,
        connections_max_idle_ms: i64::try_from(IDLE.as_millis()).expect("short"),
        ..Config::default()
    };
    if !is_alone {
        node.controller_listeners = vec!["CONTROLLER".into()];
        node.quorum_voters = (1..=plan.brokers).map(voter).collect();
        node.default_replication_factor = i16::try_from(plan.brokers).expect("few");
        node.topic.min_insync_replicas = 2;
        node.broker_session_timeout_ms = 2000;
        node.broker_heartbeat_interval_ms = 200;
        node.request_timeout_ms = 1000;
        node.replica_fetch_backoff_ms = 100;
    }
    let limits = Limits { disk_threads: 2, write_stall: STALL, ..Limits::default() };
    ServerConfig {
        node,
        seed,
        listeners: places.iter().map(endpoint).collect(),
        log_dirs: vec!["/data".into()],
        limits,
    }
}
