//! The workload: topics, and the clients that use them.

use klamm_core::config::ReplicaSelector;
use klamm_core::types::TopicPartition;

use super::access::Access;
use super::focus::{ClientKind, Focus};
use super::limits::SmallLimits;
use super::logins::Guests;
use super::pipelines::{self, Pipelines};
use super::topics::TopicPlan;
use super::{Cuts, MachinePlan, PROCESSED, Plan, TRANSACTIONS, copies, groups, operators, senders, topics};
use crate::clients::SimClient;
use crate::clients::admin::{Admin, AdminConfig};
use crate::clients::bookkeeper::{Bookkeeper, BookkeeperConfig};
use crate::clients::carrier::{Carrier, CarrierConfig};
use crate::clients::committer::{Committer, CommitterConfig};
use crate::clients::consumer::{Consumer, ConsumerConfig};
use crate::clients::examiner::{Examiner, ExaminerConfig};
use crate::clients::glutton::Glutton;
use crate::clients::guest::Guest;
use crate::clients::juggler::{Juggler, JugglerConfig};
use crate::clients::member::{Member, MemberConfig};
use crate::clients::mover::{Mover, MoverConfig};
use crate::clients::operator::{Operator, OperatorConfig};
use crate::clients::porter::Porter;
use crate::clients::producer::{Producer, ProducerConfig};
use crate::clients::reader::{Reader, ReaderConfig};
use crate::clients::sender::{Sender, SenderConfig};
use crate::clients::sharer::{Sharer, SharerConfig};
use crate::clients::tenant::Tenant;
use crate::clients::tester::Tester;
use crate::clients::transactor::{Transactor, TransactorConfig};
use crate::clients::voters::{VoterConfig, VoterOperator};
use crate::clients::warden::Warden;
use crate::clients::worker::{Worker, WorkerConfig};
use crate::clock::Time;
use crate::faults::Mix;
use crate::ledger::{Ledger, PartitionId, UserFacts};
use crate::random::Stream;
use crate::world::address::rack_of;

/// No run lasts that long.
const A_DAY_MS: u64 = 86_400_000;

/// Topics and clients, each client with the time at which it starts.
#[derive(Clone, Debug)]
pub(super) struct Workload {
    pub(super) topics: Vec<TopicPlan>,
    pub(super) admin: AdminConfig,
    pub(super) producers: Vec<(Time, ProducerConfig)>,
    pub(super) senders: Vec<(Time, SenderConfig)>,
    pub(super) readers: Vec<(Time, ReaderConfig)>,
    pub(super) committers: Vec<(Time, CommitterConfig)>,
    pub(super) transactors: Vec<(Time, TransactorConfig)>,
    pub(super) members: Vec<(Time, MemberConfig)>,
    pub(super) consumers: Vec<(Time, ConsumerConfig)>,
    pub(super) sharers: Vec<(Time, SharerConfig)>,
    pub(super) operator: Option<(Time, OperatorConfig)>,
    pub(super) mover: Option<MoverConfig>,
    pub(super) carrier: Option<(Time, CarrierConfig)>,
    pub(super) voters: Option<(Time, VoterConfig)>,
    pub(super) juggler: Option<(Time, JugglerConfig)>,
    pub(super) pipelines: Option<Pipelines>,
    pub(super) bookkeeper: Option<(Time, BookkeeperConfig)>,
    pub(super) limits: SmallLimits,
    /// Those who have to log in.
    pub(super) guests: Option<Guests>,
    pub(super) access: Option<Access>,
    /// The cluster also serves clients that the plan does not know.
    pub(super) is_hosting: bool,
}

impl Workload {
    pub(super) fn draw(
        seed: u64,
        (machines, mix, focus): (&[MachinePlan], Mix, &Focus),
        small_batch_bytes: u64,
        chaos_ms: u64,
        cuts: &Cuts,
    ) -> Self {
        let kinds = &mut Stream::new(seed, "kinds of clients");
        let mut has = |kind| focus.has(kinds, kind);
        let mut topics = topics::draw_topics(&mut Stream::new(seed, "topics"), machines, focus.limits.topics);
        let compaction = &mut Stream::new(seed, "compaction");
        for (number, topic) in (0..).zip(&mut topics) {
            (focus.topic)(&mut Stream::numbered(seed, "focus of a topic", number), topic);
            topics::draw_compaction(compaction, topic, focus.compaction);
        }
        let partitions_max = cuts.partitions.unwrap_or(u32::MAX).min(focus.limits.partitions);
        topics::leave_out(&mut topics, &cuts.topics, partitions_max);
        let random = &mut Stream::new(seed, "workload");
        let count = count_partitions(&topics);
        let partitions: Vec<PartitionId> = (0..count).collect();
        let transactors = when(has(ClientKind::Transactors) && !cuts.topics.contains(&TRANSACTIONS), || {
            let random = &mut Stream::new(seed, "transactions");
            draw_transactors(random, machines, count, partitions_max, &mut topics)
        });
        if let Some(topic) = topics.iter_mut().find(|topic| topic.is_transactional) {
            topics::draw_compaction(compaction, topic, focus.compaction);
        }
        let pipelines = when(has(ClientKind::Pipelines) && !cuts.topics.contains(&PROCESSED), || {
            let random = &mut Stream::new(seed, "pipelines");
            pipelines::draw(random, machines, &mut topics, partitions_max, small_batch_bytes)
        });
        if mix == Mix::OneCopy {
            copies::secure_topics(&mut topics);
        }
        let admin = AdminConfig {
            topics: topics.iter().map(|topic| topic.new.clone()).collect(),
            deletable: partitions
                .iter()
                .copied()
                .filter(|_| random.chance(250_000))
                .filter(|partition| may_delete(&topics, *partition))
                .collect(),
            plays: random.chance(400_000),
            pause_ms_max: random.scaled(20, 1_000),
            is_passed_on: machines.len() > 1,
        };
        let producers = 0..random.between(1, focus.limits.producers);
        let producers = producers.map(|number| {
            let config = draw_producer(random, number, &partitions, small_batch_bytes);
            (start(random), config)
        });
        let producers: Vec<_> = producers.collect();
        let senders = when(has(ClientKind::Senders), || {
            senders::draw(&mut Stream::new(seed, "senders"), producers.len(), &partitions, small_batch_bytes)
        });
        let readers = 0..random.between(1, focus.limits.readers);
        let racks = &mut Stream::new(seed, "client racks");
        let readers = readers.map(|number| {
            let (start, mut config) = (start(random), draw_reader(random, number, &partitions));
            config.rack = draw_client_rack(racks, machines);
            (start, config)
        });
        let readers = readers.collect();
        let committers = 0..when(has(ClientKind::Committers), || random.between(1, 2));
        let committers = committers.map(|number| {
            let partitions = pick_some(random, &partitions);
            (start(random), CommitterConfig { number, partitions, pause_ms_max: random.scaled(10, 500) })
        });
        let stream = |name| Stream::new(seed, name);
        let members = when(has(ClientKind::ClassicGroups), || {
            groups::draw_members(&mut stream("members"), &partitions)
        });
        let mut consumers = when(has(ClientKind::ConsumerGroups), || {
            groups::draw_consumers(&mut stream("consumers"), machines, &topics)
        });
        if has(ClientKind::ChangingGroup) {
            let first = consumers.len() as u64;
            consumers.extend(groups::draw_changing(
                &mut stream("changing consumers"),
                machines,
                &topics,
                first,
            ));
        }
        if has(ClientKind::StreamsGroup) {
            let first = consumers.len() as u64;
            consumers.extend(groups::draw_streams(&mut stream("streams groups"), machines, &topics, first));
        }
        let sharers = when(has(ClientKind::ShareGroups), || {
            groups::draw_sharers(&mut stream("sharers"), machines, &topics)
        });
        let mut operator = when(has(ClientKind::Operator), || {
            operators::draw_operator(&mut stream("operator plan"), machines, &topics)
        });
        if let Some((_, operator)) = operator.as_mut().filter(|_| mix == Mix::OneCopy) {
            operator.min_isr_least = copies::MIN_ISR as u64;
        }
        let voters = when(has(ClientKind::VoterOperator), || {
            operators::draw_voters(&mut stream("voter changes"), machines, chaos_ms)
        });
        let juggler = when(has(ClientKind::Juggler), || {
            operators::draw_juggler(&mut stream("juggler plan"), machines, chaos_ms)
        });
        let mover = when(has(ClientKind::Mover), || {
            operators::draw_mover(&mut stream("moves"), machines, &topics, chaos_ms)
        });
        let carrier = operators::draw_carrier(&mut stream("carrier plan"), machines, &topics, chaos_ms);
        let bookkeeper =
            has(ClientKind::Bookkeeper).then(|| draw_bookkeeper(&mut stream("bookkeeper plan"), &partitions));
        Self {
            committers: committers.collect(),
            topics,
            admin,
            producers,
            senders,
            readers,
            transactors,
            members,
            consumers,
            sharers,
            operator,
            mover,
            carrier,
            voters,
            juggler,
            pipelines,
            bookkeeper,
            limits: SmallLimits::default(),
            guests: None,
            access: None,
            is_hosting: false,
        }
    }

    /// Producers send few records at a time, and so for longer. Some end early: what they have written last stays the newest.
    pub(super) fn spread_records(&mut self, random: &mut Stream) {
        for (_, config) in &mut self.producers {
            config.batch_records_max = config.batch_records_max.min(3);
            config.pause_ms_max = random.scaled(20, 200);
            config.records = u32::try_from(random.mostly_large(15, 500)).expect("small");
        }
        self.senders.iter_mut().for_each(|(_, config)| config.pause_ms_max = random.scaled(30, 300));
    }

    /// No producer sends more records.
    pub(super) fn limit_producers(&mut self, most: u32) {
        self.producers.iter_mut().for_each(|(_, config)| config.records = config.records.min(most));
        self.senders.iter_mut().for_each(|(_, config)| config.records = config.records.min(most));
    }

    /// Nobody sends more records, or begins more transactions.
    pub(super) fn limit(&mut self, most: u32) {
        self.limit_producers(most);
        if let Some((_, tester)) = &mut self.limits.tester {
            tester.requests = tester.requests.min(most.saturating_mul(8));
        }
        self.transactors
            .iter_mut()
            .for_each(|(_, config)| config.transactions = config.transactions.min(most));
    }
}

impl Plan {
    /// How many clients there are, whoever is left out.
    pub(crate) fn client_count(&self) -> usize {
        self.populate(&mut Ledger::default()).len()
    }

    /// Places of clients that are nothing without one another: those who log in and who lets them, those who are told what they may
    /// and who tells them, who has a quota.
    pub(crate) fn circles(&self) -> Vec<core::ops::Range<usize>> {
        let Workload { guests, access, .. } = &self.workload;
        let sizes = [
            guests.as_ref().map_or(0, |guests| guests.guests.len() + 1),
            access.as_ref().map_or(0, |access| access.tenants.len() + 1),
            access.as_ref().map_or(0, |access| usize::from(access.glutton.is_some())),
        ];
        // They come last.
        let mut next = self.client_count() - sizes.iter().sum::<usize>();
        let circles = sizes.into_iter().map(|size| {
            next += size;
            next - size..next
        });
        circles.filter(|circle| !circle.is_empty()).collect()
    }

    /// The places of those who write records all along. They come after the one who makes the topics.
    pub(crate) fn producers(&self) -> core::ops::Range<usize> {
        1..self.workload.producers.len() + 1
    }

    /// Notes the workload's topics and partitions, and makes its clients.
    pub fn populate(&self, ledger: &mut Ledger) -> Vec<Box<dyn SimClient>> {
        let Workload { topics, admin, producers, senders, readers, committers, transactors, .. } =
            &self.workload;
        let Workload { members, consumers, sharers, operator, mover, voters, juggler, .. } = &self.workload;
        let Workload { carrier, pipelines, bookkeeper, guests, access, .. } = &self.workload;
        ledger.share_deliveries_max = self.machines[0].config.share_delivery_count_limit;
        let config = &self.machines[0].config;
        ledger.default_policy = config.flush_policy;
        ledger.expiry.offsets_ms =
            u64::try_from(config.offsets_retention_ms).ok().filter(|retention_ms| *retention_ms < A_DAY_MS);
        ledger.losses.shards = (config.offsets_topic_partitions, config.transaction_topic_partitions);
        ledger.default_min_isr = if self.mix == Mix::OneCopy { copies::MIN_ISR } else { 1 };
        for topic in topics {
            for partition in 0..topic.new.partitions {
                let name = TopicPartition { topic: topic.new.name.clone(), partition };
                let replicas = usize::try_from(topic.new.replication_factor).expect("small");
                let terms = (topic.min_isr, replicas);
                let id = ledger.add_partition(name, topic.policy, terms, topic.may_expire);
                ledger.partitions[id].is_transactional = topic.is_transactional;
                ledger.partitions[id].wants_unclean = topic.wants_unclean;
                ledger.partitions[id].is_compacted = topic.is_compacted;
            }
        }
        ledger.timestamps = self.timestamps(ledger);
        let brokers = self.brokers();
        let mut clients: Vec<Box<dyn SimClient>> = Vec::new();
        clients.push(Box::new(Admin::new(self.luck, Time::default(), &brokers, admin.clone())));
        for (start, config) in producers {
            let number = ledger.add_producer(config.idempotent, config.filler_max);
            assert_eq!(number, config.producer, "producers are numbered in their order");
            clients.push(Box::new(Producer::new(self.luck, *start, &brokers, config.clone())));
        }
        for (start, config) in readers {
            clients.push(Box::new(Reader::new(self.luck, *start, &brokers, config.clone())));
        }
        for (start, config) in committers {
            clients.push(Box::new(Committer::new(self.luck, *start, &brokers, config.clone())));
        }
        for (start, config) in transactors {
            clients.push(Box::new(Transactor::new(self.luck, *start, &brokers, config.clone())));
        }
        for (start, config) in members {
            clients.push(Box::new(Member::new(self.luck, *start, &brokers, config.clone())));
        }
        let first = clients.len();
        for (start, config) in consumers {
            let config =
                ConsumerConfig { partitions: self.shared_with(config, first, ledger), ..config.clone() };
            clients.push(Box::new(Consumer::new(self.luck, *start, &brokers, config)));
        }
        if let Some((start, config)) = operator {
            clients.push(Box::new(Operator::new(self.luck, *start, &brokers, config.clone())));
        }
        if let Some(config) = mover {
            clients.push(Box::new(Mover::new(self.luck, Time::default(), &brokers, config.clone())));
        }
        if let Some((start, config)) = voters {
            clients.push(Box::new(VoterOperator::new(self.luck, *start, &brokers, config.clone())));
        }
        if let Some((start, config)) = juggler {
            clients.push(Box::new(Juggler::new(self.luck, *start, &brokers, config.clone())));
        }
        if let Some((start, config)) = carrier {
            clients.push(Box::new(Carrier::new(self.luck, *start, &brokers, config.clone())));
        }
        for (start, config) in sharers {
            clients.push(Box::new(Sharer::new(self.luck, *start, &brokers, config.clone())));
        }
        for (start, config) in senders {
            let number = ledger.add_producer(config.idempotent, config.filler_max);
            assert_eq!(number, config.producer, "senders are numbered behind producers");
            let config = SenderConfig { flaw: self.machines[0].config.flaw, ..config.clone() };
            clients.push(Box::new(Sender::new(self.luck, *start, &brokers, config)));
        }
        if let Some(Pipelines { workers, examiner: (start, config) }) = pipelines {
            let first = clients.len() + 1;
            if (first..first + workers.len()).any(|place| !self.cuts.clients.contains(&place)) {
                ledger.processed.clone_from(&config.inputs);
            }
            let config = ExaminerConfig { inputs: ledger.processed.clone(), ..config.clone() };
            clients.push(Box::new(Examiner::new(self.luck, *start, &brokers, config)));
            for (start, config) in workers {
                let config = WorkerConfig { flaw: self.machines[0].config.flaw, ..config.clone() };
                clients.push(Box::new(Worker::new(self.luck, *start, &brokers, config)));
            }
        }
        if let Some((start, config)) = bookkeeper {
            clients.push(Box::new(Bookkeeper::new(self.luck, *start, &brokers, config.clone())));
        }
        clients.extend(self.fencing_clients());
        if let Some((start, config)) = &self.workload.limits.tester {
            clients.push(Box::new(Tester::new(self.luck, *start, &brokers, config.clone())));
        }
        if let Some(Guests { porter: (start, config), guests }) = guests {
            ledger.users = vec![UserFacts::default(); config.users.len()];
            clients.push(Box::new(Porter::new(self.luck, *start, &brokers, config.clone())));
            for (start, config) in guests {
                clients.push(Box::new(Guest::new(self.luck, *start, &brokers, config.clone())));
            }
        }
        if let Some(Access { warden: (start, config), tenants, glutton }) = access {
            clients.push(Box::new(Warden::new(self.luck, *start, &brokers, config.clone())));
            for (start, config) in tenants {
                clients.push(Box::new(Tenant::new(self.luck, *start, &brokers, config.clone())));
            }
            if let Some((start, config)) = glutton {
                clients.push(Box::new(Glutton::new(self.luck, *start, &brokers, config.clone())));
            }
        }
        clients
    }

    /// What the group of a member has to share: nobody subscribes to what only those would have who are left out. The first
    /// member of all groups is the client in place `first`.
    fn shared_with(&self, member: &ConsumerConfig, first: usize, ledger: &Ledger) -> Vec<PartitionId> {
        let members = (first..).zip(&self.workload.consumers).map(|(place, (_, config))| (place, config));
        let group = members.filter(|(place, other)| {
            let is_same = (other.group, other.is_streams) == (member.group, member.is_streams);
            is_same && !self.cuts.clients.contains(place)
        });
        let group: Vec<&ConsumerConfig> = group.map(|(_, config)| config).collect();
        // Without a name it subscribes to all of them, by a regular expression.
        let is_wanted = |partition: &PartitionId| {
            let topic = &ledger.partitions[*partition].name.topic;
            group.iter().any(|config| config.topics.is_empty() || config.topics.contains(topic))
        };
        member.partitions.iter().copied().filter(is_wanted).collect()
    }
}

/// What is drawn if it is wanted, and else nothing.
fn when<T: Default>(is_wanted: bool, draw: impl FnOnce() -> T) -> T {
    is_wanted.then(draw).unwrap_or_default()
}

/// Whether clients may delete records of a partition: not where compaction alone decides what goes.
fn may_delete(topics: &[TopicPlan], partition: PartitionId) -> bool {
    let topics = topics.iter().flat_map(|topic| (0..topic.new.partitions).map(move |_| topic));
    topics
        .into_iter()
        .nth(partition)
        .is_some_and(|topic| !topic.is_processed && (!topic.is_compacted || topic.may_expire))
}

/// Partitions of the workload are numbered through, topic by topic.
pub(super) fn count_partitions(topics: &[TopicPlan]) -> usize {
    topics.iter().map(|topic| topic.new.partitions.unsigned_abs() as usize).sum()
}

pub(super) fn start(random: &mut Stream) -> Time {
    Time::default().after_ms(random.below(500))
}

pub(super) fn pick_some(random: &mut Stream, partitions: &[PartitionId]) -> Vec<PartitionId> {
    let mut some = partitions.to_vec();
    random.shuffle(&mut some);
    some.truncate(random.index(some.len()) + 1);
    some.sort_unstable();
    some
}

/// A topic of its own behind all others, and who writes transactions to it.
fn draw_transactors(
    random: &mut Stream,
    machines: &[MachinePlan],
    first: PartitionId,
    partitions_max: u32,
    topics: &mut Vec<TopicPlan>,
) -> Vec<(Time, TransactorConfig)> {
    let brokers = machines.iter().filter(|machine| machine.config.roles.broker).count() as u64;
    let factor = if random.chance(700_000) { brokers.min(3) } else { random.between(1, brokers.min(5)) };
    let partitions = random.between(1, 3).min(partitions_max.into());
    topics.push(topics::of_transactions(machines, "transactions", partitions, factor));
    let partitions: Vec<PartitionId> = (first..).take(usize::try_from(partitions).expect("small")).collect();
    let transactors = (0..random.between(1, 2)).map(|number| {
        let config = TransactorConfig {
            number,
            partitions: partitions.clone(),
            is_old: random.chance(400_000),
            transactions: u32::try_from(random.scaled(5, 200)).expect("small"),
            timeout_ms: i32::try_from(random.scaled(3_000, 60_000)).expect("small"),
            pause_ms_max: random.scaled(1, 100),
        };
        (start(random), config)
    });
    transactors.collect()
}

/// Somebody who commits the offsets of a partition in transactions.
fn draw_bookkeeper(random: &mut Stream, partitions: &[PartitionId]) -> (Time, BookkeeperConfig) {
    let config = BookkeeperConfig {
        partition: *random.pick(partitions),
        timeout_ms: i32::try_from(random.scaled(3_000, 60_000)).expect("small"),
        pause_ms_max: random.scaled(1, 300),
    };
    (start(random), config)
}

fn draw_producer(
    random: &mut Stream,
    number: u64,
    partitions: &[PartitionId],
    small_batch_bytes: u64,
) -> ProducerConfig {
    let idempotent = random.chance(700_000);
    let acks = if idempotent { -1 } else { *random.pick(&[-1, 1, 1, 0]) };
    let filler_max = random.scaled(1, (small_batch_bytes / 2).min(4_000));
    let batch_records_max = (small_batch_bytes / (filler_max + 40)).clamp(1, 30);
    ProducerConfig {
        producer: u32::try_from(number).expect("few producers"),
        idempotent,
        acks,
        api_version: i16::try_from(random.between(3, 13)).expect("small"),
        waits_for_old_leader: !idempotent || random.chance(700_000),
        in_flight_max: if idempotent { random.index(5) + 1 } else { 1 },
        partitions: pick_some(random, partitions),
        batch_records_max: u32::try_from(random.between(1, batch_records_max)).expect("small"),
        filler_max: u32::try_from(filler_max).expect("small"),
        pause_ms_max: random.scaled(1, 200),
        records: u32::try_from(random.scaled(50, 1_599)).expect("small"),
    }
}

/// Where consumers stand, if it makes a difference.
fn draw_client_rack(random: &mut Stream, machines: &[MachinePlan]) -> String {
    let is_asked = machines[0].config.replica_selector == ReplicaSelector::RackAware;
    if is_asked && random.chance(800_000) { rack_of(random.index(machines.len())) } else { String::new() }
}

fn draw_reader(random: &mut Stream, number: u64, partitions: &[PartitionId]) -> ReaderConfig {
    let int = |value: u64| i32::try_from(value).expect("small");
    let api_version = i16::try_from(random.between(4, 17)).expect("small");
    ReaderConfig {
        number,
        api_version,
        rack: String::new(),
        epochs: random.chance(700_000),
        sessions: api_version >= 7 && random.chance(600_000),
        partitions: pick_some(random, partitions),
        max_bytes: int(random.scaled(100, 1 << 20)),
        partition_max_bytes: int(random.scaled(100, 1 << 18)),
        min_bytes: int(random.scaled(1, 10_000)),
        max_wait_ms: int(random.below(800)),
        rereads: random.chance(500_000),
    }
}
