//! `klamm jepsen run`: a history of a real cluster, and the verdict on it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use clap::{Args, ValueEnum};
use indicatif::ProgressBar;
use klamm_client::ClusterConfig;
use klamm_client::admin::NewTopic;
use klamm_client::consumer::{
    ConsumerConfig, ConsumerOptions, GroupConfig, GroupProtocol, Isolation, OffsetReset,
};
use klamm_client::producer::{Acks, ProducerConfig};
use klamm_core::types::{Offset, TopicPartition};
use klamm_jepsen::history::{Atom, Op, write_json};
use klamm_jepsen::{Anomaly, account};
use klamm_net_client::{Connector, Consumer, PollOptions, Producer};
use klamm_wire::Str;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;

use super::check::{AcksOption, Judging};
use super::nodes::{Healed, Nodes, NodesOptions, Trouble};
use super::transactions;
use super::workload::{self, Shared};
use crate::commands::serve::signals::Signals;
use crate::connection::{AdminSession, ClusterOptions, Runtime, entropy};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::render::progress_bar;

/// A record that is not acknowledged by then is given up.
const DELIVERY_MS: u32 = 15_000;
const REQUEST_MS: u32 = 5_000;
/// Reading everything back is given up after so long without a record.
const READ_BACK: Duration = Duration::from_secs(30);
/// A transaction that is open for longer is aborted: what is behind it waits for that.
const TRANSACTION_MS: u32 = 10_000;
/// Records that a poll returns at most.
const POLL_RECORDS_MAX: usize = 500;
/// Records that are processed in one transaction.
const PIPELINE_RECORDS_MAX: usize = 50;
/// The timestamp that asks for the end of a log.
const LATEST: i64 = -1;

const RUN_HELP: &str = "\
Works with any Kafka-compatible cluster. The run creates a topic and does not delete it. Producers
send one record at a time to random partitions; consumers read all partitions; subscribers share
them in a consumer group. Inject your own faults during the run. At the end, or after Ctrl-C, all
records are read back and the history is checked as by `klamm jepsen check`; a second Ctrl-C stops
immediately. Use the options to state the cluster's guarantees and the faults that you injected.

With --nodes 3, the run starts its own cluster of real processes and injects faults chosen by --seed:
kills, pauses, network partitions, disk faults and power losses. These faults, --flush and --acks
determine which data loss is allowed. The second command loses acknowledged records:

  klamm jepsen run --nodes 3
  klamm jepsen run --nodes 3 --nemesis power-loss --flush written";

#[derive(Debug, Args)]
#[command(after_help = RUN_HELP)]
pub(super) struct Run {
    #[command(flatten)]
    cluster: ClusterOptions,
    /// Duration of the workload [default: 10; with --nodes, 15 for each kind of fault, and at least 60]
    #[arg(long)]
    seconds: Option<u64>,
    /// Number of partitions
    #[arg(long, default_value_t = 4)]
    partitions: i32,
    /// Replication factor; -1 for the cluster's default
    #[arg(long, default_value_t = -1, allow_negative_numbers = true)]
    replication_factor: i16,
    /// Number of producers; each sends one record at a time
    #[arg(long, default_value_t = 4)]
    producers: u32,
    /// Number of consumers that read all partitions
    #[arg(long, default_value_t = 2)]
    consumers: u32,
    /// Number of consumers that share the partitions in a consumer group
    #[arg(long, default_value_t = 2)]
    subscribers: u32,
    /// Group protocol of the subscribers and the pipelines
    #[arg(long, value_enum, value_name = "PROTOCOL", default_value_t = Protocol::Classic)]
    group_protocol: Protocol,
    /// Number of transactional producers
    #[arg(long, visible_alias = "transactional-producers", default_value_t = 0)]
    transactors: u32,
    /// Number of consume-transform-produce workers, which write to a second topic and commit their offsets in the same
    /// transaction; every record must be processed exactly once
    #[arg(long, default_value_t = 0)]
    pipelines: u32,
    /// The highest transaction.version to use; 1 is the protocol before KIP-890
    #[arg(long, value_name = "VERSION", default_value_t = 2, value_parser = clap::value_parser!(i16).range(1..=2))]
    transaction_version: i16,
    /// Total records per second of all producers [default: no limit]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
    rate: Option<u32>,
    /// Output file for the history
    #[arg(long, value_name = "FILE", default_value = "klamm-history.jsonl")]
    history: PathBuf,
    /// Write an HTML report to this directory
    #[arg(long, value_name = "DIRECTORY")]
    report: Option<PathBuf>,
    #[command(flatten)]
    nodes: NodesOptions,
    #[command(flatten)]
    judging: Judging,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Protocol {
    /// The group leader assigns the partitions
    Classic,
    /// The coordinator assigns the partitions (KIP-848)
    Consumer,
}

/// What a run has left to be judged.
struct Driven {
    /// Everything could be read back.
    is_complete: bool,
    /// Records that pipelines have left out.
    unprocessed: Vec<String>,
    /// The cluster, if it is the run's own.
    healed: Option<Healed>,
}

impl Run {
    pub(super) fn run(mut self, context: &Context) -> Outcome {
        let nodes = self.nodes.start(&mut self.judging.promise, context)?;
        if let Some(nodes) = &nodes {
            self.cluster = nodes.options.clone();
        }
        let mut admin = AdminSession::open(&self.cluster)?;
        let partitions = self.create_topic(&mut admin, "")?;
        let outputs = if self.pipelines > 0 { self.create_topic(&mut admin, "-out")? } else { Vec::new() };
        // Not before: a run that cannot begin leaves the history of the last one alone.
        let file = File::create(&self.history).map_err(|error| {
            let what = format!("cannot write {}", self.history.display());
            Failure::new(Exit::Failure, what, error).next("choose another file with --history")
        })?;
        let (events, events_in) = mpsc::unbounded_channel();
        let recorder = std::thread::spawn(move || record(file, events_in));
        let Driven { is_complete, unprocessed, healed } =
            self.drive(&mut admin, (partitions, outputs), events, nodes, context)?;
        let survived = healed.map_or(Ok(()), Healed::finish);
        let written = recorder.join().expect("the recorder does not panic");
        written.map_err(|error| {
            Failure::new(Exit::Failure, format!("cannot write {}", self.history.display()), error)
        })?;
        let mut judging = self.judging.clone();
        if !is_complete {
            tracing::warn!("the final read was incomplete, so unseen records do not count as violations");
            judging.allow.push(Anomaly::Unseen);
        }
        if !context.is_json() {
            eprintln!("history: {}", self.history.display());
        }
        judging.promise.exactly_once |= self.pipelines > 0;
        let verdict = judging.judge(&self.history, self.report.as_deref(), context);
        if let (Err(failure), Err(_)) = (&survived, &verdict) {
            // Only one of them can end the process.
            eprintln!("{}", failure.paint(context.color_stderr));
        }
        verdict.and(survived)?;
        let Some(first) = unprocessed.first() else { return Ok(()) };
        let what = format!(
            "{} records were never processed, but the group's committed offsets are past them",
            unprocessed.len()
        );
        Err(Failure::new(Exit::Violation, what, format!("the first one is {first}")))
    }

    fn create_topic(&self, admin: &mut AdminSession, suffix: &str) -> Result<Vec<TopicPartition>, Failure> {
        let seconds = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
        let name: Str = format!("klamm-jepsen-{seconds}-{}{suffix}", std::process::id()).as_str().into();
        let mut configs = BTreeMap::new();
        if let Some(replicas @ 2..) = self.judging.promise.min_insync_replicas {
            let replicas = replicas.to_string();
            configs.insert("min.insync.replicas".into(), replicas.as_str().into());
        }
        let topic = NewTopic {
            name: name.clone(),
            partitions: self.partitions,
            replication_factor: self.replication_factor,
            assignments: BTreeMap::new(),
            configs,
        };
        let created = admin.create_topics(vec![topic], false)?;
        if let Some(Err(error)) = created.get(&name) {
            return Err(Failure::new(Exit::Failure, format!("cannot create topic {name}"), error));
        }
        Ok((0..self.partitions).map(|partition| TopicPartition { topic: name.clone(), partition }).collect())
    }

    /// Lets clients work and reads everything back.
    fn drive(
        &self,
        admin: &mut AdminSession,
        (partitions, outputs): (Vec<TopicPartition>, Vec<TopicPartition>),
        events: mpsc::UnboundedSender<Op>,
        nodes: Option<Nodes>,
        context: &Context,
    ) -> Result<Driven, Failure> {
        let cluster =
            ClusterConfig { request_timeout_ms: REQUEST_MS, ..self.cluster.config("klamm-jepsen")? };
        let (stop, stopped) = watch::channel(false);
        let shared = Shared::new(events, stopped, partitions, outputs);
        let mut promise = self.judging.promise.circumstances().promise();
        if let Some(nodes) = &nodes {
            promise = format!("{promise} system={}", nodes.system);
        }
        shared.note_fact(account::PROMISE, Atom::from(promise.as_str()));
        let mut tasks = JoinSet::new();
        let inside = admin.runtime.enter();
        self.start(&admin.runtime, &cluster, &shared, &mut tasks);
        drop(inside);
        let seconds = self.seconds.unwrap_or(nodes.as_ref().map_or(10, Nodes::seconds));
        let bar = progress_bar(context, Some(seconds), "{bar:30} {pos}/{len} s  {msg}");
        let length = Duration::from_secs(seconds);
        let trouble = nodes.map(|nodes| nodes.trouble(length, shared.clone(), &bar)).transpose()?;
        let waited = admin.runtime.block_on(wait(length, &shared, &bar));
        // Whoever waits for an answer has a better chance of getting it from a cluster that is well.
        let healed = trouble.map(Trouble::heal).transpose()?;
        waited?;
        admin.runtime.block_on(async {
            // Whoever waits for an answer gets it, or gives up in time.
            let _ = stop.send(true);
            bar.set_message("waiting for the last responses; press Ctrl-C to stop immediately");
            until_interrupted(async { while tasks.join_next().await.is_some() {} }).await
        })?;
        bar.set_message("reading all records back; press Ctrl-C to stop immediately");
        let mut read_back = BTreeSet::new();
        // Without the ends nobody knows what was to be read, and the history is judged all the same.
        let is_complete = match self.ends(admin, &cluster, &shared) {
            Ok(ends) => {
                let all = ends.len() == shared.partitions.len() + shared.outputs.len();
                let client = self.consumers(&admin.runtime, &cluster, None, POLL_RECORDS_MAX)();
                let read = workload::read_back(&shared, client, ends, READ_BACK);
                let (complete, found) = admin.runtime.block_on(until_interrupted(read))?;
                read_back = found;
                complete && all
            }
            Err(failure) if failure.exit == Exit::Interrupted => return Err(failure),
            Err(failure) => {
                tracing::warn!("{failure}");
                false
            }
        };
        shared.note_fact(account::READ_BACK, Atom::from(if is_complete { "complete" } else { "incomplete" }));
        bar.finish_and_clear();
        let unprocessed = match self.pipelines {
            0 => Vec::new(),
            _ => unprocessed(admin, &shared, &read_back)?,
        };
        Ok(Driven { is_complete, unprocessed, healed })
    }

    /// Where partitions end, as far as that is known.
    fn ends(
        &self,
        admin: &mut AdminSession,
        cluster: &ClusterConfig,
        shared: &Shared,
    ) -> Result<BTreeMap<TopicPartition, Offset>, Failure> {
        if self.transactors + self.pipelines > 0 {
            let config = ProducerConfig {
                cluster: cluster.clone(),
                delivery_timeout_ms: DELIVERY_MS,
                max_block_ms: DELIVERY_MS,
                ..ProducerConfig::default()
            };
            let client = producer(&admin.runtime.connector(), &config);
            return admin.runtime.block_on(until_interrupted(workload::seal(shared, client)));
        }
        let timestamps = shared.partitions.iter().map(|partition| (partition.clone(), LATEST)).collect();
        let listed = admin.list_offsets(timestamps)?;
        Ok(listed.into_iter().filter_map(|(name, listed)| Some((name, listed.ok()?.offset))).collect())
    }

    /// A function that starts a consumer with these settings.
    fn consumers(
        &self,
        runtime: &Runtime,
        cluster: &ClusterConfig,
        group: Option<Str>,
        max_records: usize,
    ) -> impl Fn() -> Consumer + use<> {
        let (connector, config) = (runtime.connector(), consumer(cluster, group));
        let (mut options, mut poll) = (ConsumerOptions::default(), PollOptions::default());
        options.group_protocol = match self.group_protocol {
            Protocol::Classic => GroupProtocol::Classic,
            Protocol::Consumer => GroupProtocol::Consumer,
        };
        poll.max_records = max_records;
        move || Consumer::new(&connector, config.clone(), options.clone(), poll)
    }

    /// How a client of a transactional id is configured.
    fn transactional(&self, config: &ProducerConfig, id: &str) -> ProducerConfig {
        ProducerConfig {
            acks: Acks::All,
            enable_idempotence: true,
            transactional_id: Some(id.into()),
            transaction_timeout_ms: TRANSACTION_MS,
            transaction_version_max: self.transaction_version,
            ..config.clone()
        }
    }

    /// Those who work in transactions.
    fn start_transactions(
        &self,
        runtime: &Runtime,
        cluster: &ClusterConfig,
        config: &ProducerConfig,
        shared: &Arc<Shared>,
        tasks: &mut JoinSet<()>,
    ) {
        let Some(topic) = shared.partitions.first().map(|partition| partition.topic.clone()) else { return };
        for number in 0..self.transactors {
            let config = self.transactional(config, &format!("{topic}-transactor-{number}"));
            let connector = runtime.connector();
            let connect = move || producer(&connector, &config);
            tasks.spawn(transactions::transact(shared.clone(), connect, entropy(), Duration::ZERO));
        }
        for number in 0..self.pipelines {
            let config = self.transactional(config, &format!("{topic}-pipeline-{number}"));
            let consumer =
                self.consumers(runtime, cluster, Some(pipeline_group(&topic)), PIPELINE_RECORDS_MAX);
            let connector = runtime.connector();
            let connect = move || (producer(&connector, &config), consumer());
            tasks.spawn(transactions::process(shared.clone(), connect));
        }
    }

    fn start(
        &self,
        runtime: &Runtime,
        cluster: &ClusterConfig,
        shared: &Arc<Shared>,
        tasks: &mut JoinSet<()>,
    ) {
        let acks = match self.judging.promise.acks {
            AcksOption::All => Acks::All,
            AcksOption::Leader => Acks::Leader,
            AcksOption::None => Acks::None,
        };
        let config = ProducerConfig {
            cluster: cluster.clone(),
            acks,
            enable_idempotence: acks == Acks::All,
            linger_ms: 0,
            delivery_timeout_ms: DELIVERY_MS,
            max_block_ms: DELIVERY_MS,
            ..ProducerConfig::default()
        };
        let per_producer = |rate: u32| Duration::from_secs(self.producers.max(1).into()) / rate;
        let pause = self.rate.map_or(Duration::ZERO, per_producer);
        for _ in 0..self.producers {
            let client = producer(&runtime.connector(), &config);
            tasks.spawn(workload::produce(shared.clone(), client, entropy(), pause));
        }
        self.start_transactions(runtime, cluster, &config, shared, tasks);
        for _ in 0..self.consumers {
            let client = self.consumers(runtime, cluster, None, POLL_RECORDS_MAX)();
            tasks.spawn(workload::consume(shared.clone(), client));
        }
        let group: Option<Str> = shared.partitions.first().map(|partition| partition.topic.clone());
        for _ in 0..self.subscribers {
            let client = self.consumers(runtime, cluster, group.clone(), POLL_RECORDS_MAX)();
            tasks.spawn(workload::subscribe(shared.clone(), client));
        }
    }
}

/// Until the time is over, or somebody asks to stop.
async fn wait(time: Duration, shared: &Shared, bar: &ProgressBar) -> Outcome {
    let mut signals = signals()?;
    let started = Instant::now();
    while started.elapsed() < time {
        bar.set_position(started.elapsed().as_secs());
        let acknowledged = shared.acknowledged.load(Ordering::Relaxed);
        let polled = shared.polled.load(Ordering::Relaxed);
        bar.set_message(format!("{acknowledged} records acknowledged, {polled} polled"));
        let pause = Duration::from_millis(200).min(time.saturating_sub(started.elapsed()));
        tokio::select! {
            () = tokio::time::sleep(pause) => {}
            () = signals.next() => break,
        }
    }
    Ok(())
}

fn signals() -> Result<Signals, Failure> {
    Signals::new().map_err(|error| Failure::new(Exit::Failure, "cannot install signal handlers", error))
}

fn pipeline_group(topic: &Str) -> Str {
    format!("{topic}-pipelines").into()
}

/// Records that are there, that the group of the pipelines is past, and that no committed transaction has processed.
fn unprocessed(
    admin: &mut AdminSession,
    shared: &Shared,
    there: &BTreeSet<(TopicPartition, Offset)>,
) -> Result<Vec<String>, Failure> {
    let Some(first) = shared.partitions.first() else { return Ok(Vec::new()) };
    let committed = admin.group_offsets(pipeline_group(&first.topic))?;
    let processed = shared.processed.lock().expect("nobody panics with it");
    let is_left_out = |(name, offset): &&(TopicPartition, Offset)| {
        let end = committed.get(name).and_then(|committed| committed.as_ref().ok()).map_or(0, |it| it.offset);
        *offset < end && !processed.0.get(name).is_some_and(|offsets| offsets.contains(offset))
    };
    let left_out = there.iter().filter(|(name, _)| !shared.outputs.contains(name)).filter(is_left_out);
    Ok(left_out.map(|(name, offset)| format!("{name} offset {offset}")).collect())
}

/// How a run ends that nobody waits for.
pub(super) fn interrupted() -> Failure {
    let next = "check the recorded history with `klamm jepsen check`";
    Failure::new(Exit::Interrupted, "stopped immediately", "the history was not checked").next(next)
}

/// The second Ctrl-C ends the run; what was written down until then is in the file.
async fn until_interrupted<T>(work: impl Future<Output = T>) -> Result<T, Failure> {
    let mut signals = signals()?;
    tokio::select! {
        done = work => Ok(done),
        () = signals.next() => Err(interrupted()),
    }
}

fn producer(connector: &Connector, config: &ProducerConfig) -> Producer {
    Producer::new(connector, config.clone()).expect("the settings of a run fit together")
}

fn consumer(cluster: &ClusterConfig, group: Option<Str>) -> ConsumerConfig {
    ConsumerConfig {
        cluster: cluster.clone(),
        group: group.map(|group| GroupConfig { session_timeout_ms: 10_000, ..GroupConfig::new(group) }),
        auto_offset_reset: OffsetReset::Earliest,
        isolation: Isolation::ReadCommitted,
        enable_auto_commit: false,
        ..ConsumerConfig::default()
    }
}

/// Writes events as they come; whoever ends the process at once loses little.
fn record(file: File, mut events: mpsc::UnboundedReceiver<Op>) -> std::io::Result<()> {
    let mut out = BufWriter::new(file);
    let mut text = String::new();
    let mut index = 0;
    while let Some(mut op) = events.blocking_recv() {
        op.index = Some(index);
        index += 1;
        text.clear();
        write_json(&op, &mut text);
        out.write_all(text.as_bytes())?;
        if events.is_empty() {
            out.flush()?;
        }
    }
    out.flush()
}
