//! The controller among brokers that fail: does a leader always hold everything that was committed?
//!
//! Brokers are modelled as far as the question needs it. A log is a list of numbers, each written once. A broker acts
//! on the metadata it has learned, which may be old. A leader commits what everybody in its maximal ISR has, if the
//! ISR is large enough; its proposals arrive late, or twice. A broker may stop in order, crash, lose the end of its
//! logs or its disk, or not reach the controller. Nothing is synced before it counts: what is promised is promised by
//! replicas alone.

use alloc::format;
use alloc::string::String;

use klamm_wire::messages::alter_partition_request::{BrokerState, PartitionData as Proposal, TopicData};
use klamm_wire::messages::assign_replicas_to_dirs_request::{
    DirectoryData, PartitionData as Placed, TopicData as PlacedTopic,
};

use super::*;
use crate::flaw::Flaw;
use crate::image::{LeaderRecovery, PartitionState};
use crate::sorted::{SortedMap, SortedSet};
use crate::types::TopicIdPartition;

const BROKERS: [BrokerId; 4] = [1, 2, 3, 4];
const PARTITIONS: i32 = 2;
const STEPS: usize = 3000;

/// What a leader knows about one epoch that it leads.
#[derive(Clone, Debug)]
struct Lead {
    leader_epoch: i32,
    /// End of its log when it began.
    start: usize,
    high_watermark: usize,
    state: PartitionState,
    min_isr: usize,
    /// End of each follower's log, and the epoch it fetched with.
    followers: SortedMap<BrokerId, (usize, Offset)>,
    /// Proposed and not answered.
    pending: Option<Vec<BrokerId>>,
}

#[derive(Clone, Debug, Default)]
struct Broker {
    life: u8,
    running: bool,
    stopping: bool,
    reaches_controller: bool,
    /// Epoch of this life, once it has one.
    epoch: Option<Offset>,
    /// As its marker says.
    previous: Offset,
    /// Names the disk; a new disk has another number.
    disk: u8,
    logs: SortedMap<i32, Vec<u32>>,
    view: Option<MetadataImage>,
    leads: SortedMap<i32, Lead>,
}

struct Model {
    world: World,
    rng: Rng,
    brokers: SortedMap<BrokerId, Broker>,
    /// By partition: everything that was ever committed and not given up.
    committed: Vec<Vec<u32>>,
    /// By partition: who has restarted uncleanly since it was last in sync.
    unclean: Vec<SortedSet<BrokerId>>,
    /// By partition: the smallest ISR that was ever enough.
    enough: Vec<usize>,
    /// By partition: the leader epoch of the newest unclean election.
    given_up: Vec<i32>,
    proposals: Vec<AlterPartitionRequest>,
    /// Proposals that take long.
    slow: Vec<AlterPartitionRequest>,
    next_write: u32,
    /// What has been reached, so that a run that does nothing is noticed.
    seen: SortedMap<&'static str, usize>,
}

/// Why a run has failed.
type Broken = String;

impl Model {
    fn new(seed: u64, flaw: Option<Flaw>) -> Self {
        let mut rng = Rng::new(seed);
        let min_isr = 1 + rng.below(2);
        let mut world = World::new(&[]);
        world.config.flaw = flaw;
        world.config.broker_session_timeout_ms = 2000;
        let mut model = Self {
            world,
            brokers: BROKERS.into_iter().map(|id| (id, Broker::default())).collect(),
            committed: vec![Vec::new(); 2],
            unclean: vec![SortedSet::new(); 2],
            enough: vec![usize::try_from(min_isr).expect("small"); 2],
            given_up: vec![0; 2],
            proposals: Vec::new(),
            slow: Vec::new(),
            next_write: 0,
            seen: SortedMap::new(),
            rng,
        };
        for id in BROKERS {
            model.start(id);
            model.broker(id).reaches_controller = true;
            model.register(id).expect("nothing has happened yet");
            model.learn(id).expect("nothing has happened yet");
            model.heartbeat(id).expect("nothing has happened yet");
        }
        let placed: [(i32, &[BrokerId]); 2] = [(0, &[1, 2, 3]), (1, &[2, 3, 4])];
        let min_isr = format!("{min_isr}");
        let config = CreatableTopicConfig { name: "min.insync.replicas".into(), value: Some(min_isr.into()) };
        let topic = CreatableTopic { configs: vec![config], ..assigned("t", &placed) };
        assert_eq!(model.world.create(topic).0, ErrorCode::NONE);
        model
    }

    fn broker(&mut self, id: BrokerId) -> &mut Broker {
        self.brokers.get_mut(&id).expect("it is one of them")
    }

    fn at(&self, partition: i32) -> TopicIdPartition {
        self.world.image().topic("t").expect("it is never deleted").partition(partition)
    }

    fn state(&self, partition: i32) -> &PartitionState {
        self.world.image().partition(self.at(partition)).expect("it is never deleted")
    }

    fn mark(&mut self, what: &'static str) {
        *self.seen.entry(what).or_default() += 1;
    }

    fn one_in(&mut self, n: u64) -> bool {
        self.rng.below(n) == 0
    }

    fn pick<T: Copy>(&mut self, from: &[T]) -> Option<T> {
        let index = self.rng.below(from.len().max(1) as u64);
        from.get(usize::try_from(index).expect("below a length")).copied()
    }

    /// Asks the controller, and checks everything it has decided.
    fn ask(&mut self, command: Command) -> Result<Result<ControllerAnswer, ErrorCode>, Broken> {
        let before: Vec<PartitionState> = match self.world.image().topic("t") {
            Some(topic) => topic.partitions.values().cloned().collect(),
            None => Vec::new(),
        };
        let mut decision = match self.world.decide(command) {
            Ok(decision) => decision,
            Err(code) => return Ok(Err(code)),
        };
        let base = self.world.end();
        for (offset, record) in (base..).zip(&decision.records) {
            self.world.controller.apply(offset, record);
        }
        for (partition, before) in (0..).zip(&before) {
            self.check(partition, before)?;
        }
        Ok(Ok(decision.answers.pop().expect("it was asked for").1))
    }

    fn check(&mut self, partition: i32, before: &PartitionState) -> Result<(), Broken> {
        let after = self.state(partition).clone();
        if after == *before {
            return Ok(());
        }
        let slot = usize::try_from(partition).expect("not negative");
        self.lower(partition);
        if after.leader_epoch < before.leader_epoch || after.partition_epoch <= before.partition_epoch {
            return Err(format!("epochs went back: {before:?} {after:?}"));
        }
        let image = self.world.image();
        let together = after.isr.len() > 1 || after.leader.is_some();
        if let Some(id) = after.isr.iter().find(|id| together && !image.is_active(**id)) {
            return Err(format!("{id} is in sync and not active: {after:?}"));
        }
        let unclean = after.recovery == LeaderRecovery::Recovering
            && (before.recovery != after.recovery || after.leader_epoch > before.leader_epoch)
            && !after.leader.is_none_or(|id| before.isr.contains(&id) || before.elr.contains(&id));
        if unclean {
            let leader = after.leader.expect("it was just looked at");
            let good = before.isr.iter().chain(&before.elr).find(|id| !self.unclean[slot].contains(id));
            if before.last_known_elr != [leader] || good.is_some() {
                return Err(format!("unclean although nobody wants it: {before:?} {after:?}"));
            }
            if self.unclean[slot].len() < self.enough[slot] {
                return Err(format!("given up too early, after {:?}: {after:?}", self.unclean[slot]));
            }
            self.given_up[slot] = after.leader_epoch;
            self.mark("the last known leader is elected");
        } else if before.isr.is_empty() && after.leader.is_some() {
            self.mark("an eligible replica is elected");
        }
        self.unclean[slot].retain(|id| !after.isr.contains(id));
        for id in after.isr.iter().chain(&after.elr) {
            let (broker, known) =
                (&self.brokers[id], self.world.image().brokers.get(id).map(|known| known.epoch));
            let is_this_life = broker.running && broker.epoch.is_some() && broker.epoch == known;
            if self.given_up[slot] == 0
                && is_this_life
                && !broker.logs[&partition].starts_with(&self.committed[slot])
            {
                return Err(format!("{id} is in sync or eligible and lacks something committed: {after:?}"));
            }
        }
        Ok(())
    }

    fn start(&mut self, id: BrokerId) {
        let broker = self.broker(id);
        (broker.running, broker.stopping, broker.epoch, broker.view) = (true, false, None, None);
        broker.life += 1;
        for partition in 0..PARTITIONS {
            broker.logs.entry(partition).or_default();
        }
    }

    /// How a life ends: what was written last may be gone, or all of it with the disk.
    fn crash(&mut self, id: BrokerId) {
        let kind = self.rng.below(4);
        let kept = self.rng.below(100);
        let broker = self.broker(id);
        (broker.running, broker.previous) = (false, -1);
        broker.leads.clear();
        match kind {
            0 => {}
            1 => {
                broker.disk += 1;
                broker.logs.values_mut().for_each(Vec::clear);
            }
            _ => {
                for log in broker.logs.values_mut() {
                    let end = log.len() * usize::try_from(kept).expect("a percentage") / 100;
                    log.truncate(end);
                }
            }
        }
        self.mark("a broker crashes");
    }

    fn directory(&self, id: BrokerId) -> Uuid {
        let mut directory = directory(id);
        directory.0[0] = self.brokers[&id].disk;
        directory
    }

    fn register(&mut self, id: BrokerId) -> Result<(), Broken> {
        let directory = self.directory(id);
        let broker = &self.brokers[&id];
        if !broker.running || broker.epoch.is_some() || !broker.reaches_controller {
            return Ok(());
        }
        let mut request = registration(id, broker.life, broker.previous);
        request.incarnation_id.0[0] = u8::try_from(id).expect("small");
        request.log_dirs = vec![directory];
        let known = self.world.image().brokers.get(&id);
        let clean = known.is_some_and(|known| known.epoch == broker.previous);
        let epoch = self.world.end();
        let unclean = self.unclean.clone();
        let topic = self.world.image().topic("t");
        let states = topic.into_iter().flat_map(|topic| topic.partitions.values());
        for (slot, state) in states.enumerate() {
            if !clean || state.directory(id) != directory {
                self.unclean[slot].insert(id);
            }
        }
        let answer = self.ask(Command::RegisterBroker { request, epoch })?;
        if answer.is_err() {
            self.unclean = unclean;
        }
        if let Ok(ControllerAnswer::Response(Response::BrokerRegistration(response))) = answer {
            let broker = self.broker(id);
            (broker.epoch, broker.previous) = (Some(response.broker_epoch), -1);
            self.mark(if clean { "a clean restart" } else { "an unclean restart" });
        }
        Ok(())
    }

    fn heartbeat(&mut self, id: BrokerId) -> Result<(), Broken> {
        let broker = &self.brokers[&id];
        let Some(broker_epoch) = broker.epoch.filter(|_| broker.running && broker.reaches_controller) else {
            return Ok(());
        };
        let request = BrokerHeartbeatRequest {
            broker_id: id,
            broker_epoch,
            current_metadata_offset: broker.view.as_ref().map_or(-1, |view| view.offset),
            want_shut_down: broker.stopping,
            ..BrokerHeartbeatRequest::default()
        };
        let was_fenced = !self.world.image().is_active(id);
        match self.ask(Command::Heartbeat(request))? {
            Ok(ControllerAnswer::Response(Response::BrokerHeartbeat(response)))
                if response.should_shut_down =>
            {
                let broker = self.broker(id);
                (broker.running, broker.previous) = (false, broker_epoch);
                broker.leads.clear();
                self.mark("a broker stops in order");
            }
            // What was proposed before it was away may arrive just now.
            Ok(_) if was_fenced && self.one_in(2) => self.proposals.append(&mut self.slow),
            Ok(_) => {}
            Err(_) => self.broker(id).epoch = None, // it registers anew, and counts as having crashed
        }
        Ok(())
    }

    /// A broker gets the newest metadata, and leads what it is to lead.
    fn learn(&mut self, id: BrokerId) -> Result<(), Broken> {
        let image = self.world.image().clone();
        let broker = &self.brokers[&id];
        if !broker.running || broker.epoch.is_none_or(|epoch| image.offset < epoch) {
            return Ok(());
        }
        let is_known = image.brokers.get(&id).map(|known| known.epoch) == broker.epoch;
        self.broker(id).view = Some(image.clone());
        let Some(topic) = image.topic("t") else { return Ok(()) };
        let min_isr = usize::try_from(image.topic_config(&self.world.config, "t").min_insync_replicas);
        for (partition, state) in &topic.partitions {
            if state.leader != Some(id) || !is_known {
                self.broker(id).leads.remove(partition);
                continue;
            }
            let lead = self.brokers[&id].leads.get(partition);
            if lead.is_none_or(|lead| lead.leader_epoch < state.leader_epoch) {
                self.begin_to_lead(id, *partition, state)?;
            }
            let lead = self.broker(id).leads.get_mut(partition).expect("it leads");
            lead.min_isr = min_isr.unwrap_or(1);
            if state.partition_epoch > lead.state.partition_epoch {
                (lead.state, lead.pending) = (state.clone(), None);
            }
            self.maybe_commit(id, *partition)?;
        }
        Ok(())
    }

    fn begin_to_lead(&mut self, id: BrokerId, partition: i32, state: &PartitionState) -> Result<(), Broken> {
        let slot = usize::try_from(partition).expect("not negative");
        let log = &self.brokers[&id].logs[&partition];
        if self.given_up[slot] > 0 && state.leader_epoch >= self.given_up[slot] {
            let common = common(log, &self.committed[slot]);
            self.committed[slot].truncate(common);
            self.given_up[slot] = 0;
        }
        if !log.starts_with(&self.committed[slot]) {
            let (held, committed) = (common(log, &self.committed[slot]), self.committed[slot].len());
            return Err(format!("{id} leads {state:?} with {held} of {committed} committed records"));
        }
        let lead = Lead {
            leader_epoch: state.leader_epoch,
            start: log.len(),
            high_watermark: 0,
            state: state.clone(),
            min_isr: usize::MAX,
            followers: SortedMap::new(),
            pending: None,
        };
        self.broker(id).leads.insert(partition, lead);
        Ok(())
    }

    fn maybe_commit(&mut self, id: BrokerId, partition: i32) -> Result<(), Broken> {
        let slot = usize::try_from(partition).expect("not negative");
        let broker = self.brokers.get_mut(&id).expect("it is one of them");
        let (log, lead) = (&broker.logs[&partition], broker.leads.get_mut(&partition).expect("it leads"));
        let PartitionState { isr, replicas, .. } = &lead.state;
        let maximal = isr.iter().chain(lead.pending.iter().flatten());
        let end_of = |member: &BrokerId| match *member == id {
            true => log.len(),
            false => lead.followers.get(member).map_or(0, |(end, _)| *end),
        };
        let end = maximal.map(end_of).min().unwrap_or(0);
        if isr.len() < lead.min_isr.min(replicas.len()) || end <= lead.high_watermark {
            return Ok(());
        }
        lead.high_watermark = end;
        let (new, committed) = (&log[..end], &mut self.committed[slot]);
        if common(new, committed) < new.len().min(committed.len()) {
            return Err(format!("{id} commits something else at an offset in {:?}", lead.state));
        }
        if new.len() > committed.len() {
            *committed = new.to_vec();
            self.mark("something is committed");
        }
        Ok(())
    }

    fn write(&mut self, id: BrokerId, partition: i32) -> Result<(), Broken> {
        if !self.brokers[&id].leads.contains_key(&partition) || !self.brokers[&id].running {
            return Ok(());
        }
        self.next_write += 1;
        let write = self.next_write;
        self.broker(id).logs.get_mut(&partition).expect("it has a log").push(write);
        self.maybe_commit(id, partition)
    }

    /// A follower fetches from who it believes leads, if that one believes so, too.
    fn fetch(&mut self, id: BrokerId, partition: i32) -> Result<(), Broken> {
        let at = self.at(partition);
        let broker = &self.brokers[&id];
        let Some((view, epoch)) = broker.view.as_ref().zip(broker.epoch).filter(|_| broker.running) else {
            return Ok(());
        };
        let Some(state) = view.partition(at) else { return Ok(()) };
        let Some(leader) = state.leader.filter(|leader| *leader != id) else { return Ok(()) };
        let other = &self.brokers[&leader];
        let Some(lead) = other.leads.get(&partition).filter(|_| other.running) else { return Ok(()) };
        let known =
            other.view.as_ref().and_then(|view| view.brokers.get(&id)).map_or(-1, |known| known.epoch);
        if lead.leader_epoch != state.leader_epoch || !lead.state.replicas.contains(&id) || known > epoch {
            return Ok(());
        }
        let source = other.logs[&partition].clone();
        let room = 1 + usize::try_from(self.rng.below(4)).expect("small");
        let log = self.broker(id).logs.get_mut(&partition).expect("it has a log");
        log.truncate(common(log, &source));
        let end = log.len();
        log.extend(source.iter().skip(end).take(room));
        let lead = self.broker(leader).leads.get_mut(&partition).expect("it leads");
        lead.followers.insert(id, (end, epoch));
        self.maybe_commit(leader, partition)
    }

    /// A leader proposes to leave somebody out, or to take somebody in who has caught up.
    fn propose_something(&mut self, id: BrokerId, partition: i32) {
        let topic_id = self.at(partition).topic_id;
        let shrinks = self.one_in(6);
        let broker = &self.brokers[&id];
        let (Some(lead), Some(view)) = (broker.leads.get(&partition), &broker.view) else { return };
        if lead.pending.is_some() || !broker.running {
            return;
        }
        let mut isr = lead.state.isr.clone();
        let caught_up = |member: &BrokerId| {
            let end = lead.followers.get(member).map_or(0, |(end, _)| *end);
            lead.followers.contains_key(member) && end >= lead.high_watermark.max(lead.start)
        };
        let joins = |member: &&BrokerId| {
            !isr.contains(member) && caught_up(member) && view.is_active(**member) && !shrinks
        };
        let joining: Vec<BrokerId> = lead.state.replicas.iter().filter(joins).copied().collect();
        let leaving: Vec<BrokerId> = isr.iter().copied().filter(|member| *member != id).collect();
        let changed = if shrinks { self.pick(&leaving) } else { self.pick(&joining) };
        let Some(changed) = changed else { return };
        if shrinks {
            isr.retain(|member| *member != changed);
        } else {
            isr.push(changed);
        }
        let broker = self.broker(id);
        let broker_epoch = broker.epoch.expect("it has a view");
        let lead = broker.leads.get_mut(&partition).expect("it leads");
        let epoch_of = |member: &BrokerId| match *member == id {
            true => broker_epoch,
            false => lead.followers.get(member).map_or(-1, |(_, epoch)| *epoch),
        };
        let member = |member: &BrokerId| BrokerState { broker_id: *member, broker_epoch: epoch_of(member) };
        let proposal = Proposal {
            partition_index: partition,
            leader_epoch: lead.leader_epoch,
            new_isr: Vec::new(),
            new_isr_with_epochs: isr.iter().map(member).collect(),
            leader_recovery_state: LeaderRecovery::Recovered as i8,
            partition_epoch: lead.state.partition_epoch,
        };
        lead.pending = Some(isr);
        let topics = vec![TopicData { topic_id, partitions: vec![proposal] }];
        let request = AlterPartitionRequest { broker_id: id, broker_epoch, topics };
        if self.one_in(4) { self.slow.push(request) } else { self.proposals.push(request) }
    }

    /// A proposal arrives, perhaps not for the last time; its leader hears of the answer if it still leads.
    fn deliver(&mut self) -> Result<(), Broken> {
        if self.one_in(40) {
            self.proposals.append(&mut self.slow);
        }
        if self.proposals.is_empty() {
            return Ok(());
        }
        let index = self.rng.below(self.proposals.len() as u64);
        let request = self.proposals.swap_remove(usize::try_from(index).expect("below a length"));
        if self.one_in(8) {
            self.proposals.push(request.clone());
        }
        let id = request.broker_id;
        let asked = request.topics[0].partitions[0].clone();
        let Ok(answer) = self.ask(Command::AlterPartition(request))? else { return Ok(()) };
        let ControllerAnswer::Response(Response::AlterPartition(response)) = answer else {
            panic!("{answer:?}")
        };
        let answer = &response.topics[0].partitions[0];
        let lead = self.broker(id).leads.get_mut(&asked.partition_index);
        let Some(lead) = lead.filter(|lead| lead.leader_epoch == asked.leader_epoch) else { return Ok(()) };
        match answer.error_code {
            ErrorCode::NONE if answer.partition_epoch >= lead.state.partition_epoch => {
                lead.state.isr.clone_from(&answer.isr);
                lead.state.partition_epoch = answer.partition_epoch;
                lead.pending = None;
                self.mark("an ISR is changed by its leader");
                self.maybe_commit(id, asked.partition_index)?;
            }
            ErrorCode::INELIGIBLE_REPLICA => {
                lead.pending = None;
                self.mark("somebody is not eligible");
            }
            _ => {}
        }
        Ok(())
    }

    fn administer(&mut self) -> Result<(), Broken> {
        let partition = i32::try_from(self.rng.below(2)).expect("small");
        match self.rng.below(8) {
            0..3 => {
                let mut target = BROKERS.to_vec();
                placement::shuffle(&mut target, &mut self.rng);
                let factor = if self.one_in(4) { 1 + self.rng.below(2) } else { 3 };
                target.truncate(usize::try_from(factor).expect("small"));
                self.reassign(partition, Some(&target))
            }
            3 => self.reassign(partition, None),
            4 => {
                let min_isr = 1 + self.rng.below(2);
                self.world.set_min_isr("t", &format!("{min_isr}"));
                (0..PARTITIONS).for_each(|partition| self.lower(partition));
                Ok(())
            }
            5 => {
                let request = ElectLeadersRequest { topic_partitions: None, ..Default::default() };
                self.ask(Command::ElectLeaders(request)).map(drop)
            }
            _ => {
                (self.world.soft, self.world.timers) = (Soft::default(), Timers::default());
                self.ask(Command::Activate(Vec::new())).map(drop)
            }
        }
    }

    fn reassign(&mut self, partition: i32, target: Option<&[BrokerId]>) -> Result<(), Broken> {
        let before = self.state(partition).clone();
        self.world.reassign(&[("t", partition, target)], false);
        self.check(partition, &before)
    }

    /// Remembers the smallest ISR that is enough.
    fn lower(&mut self, partition: i32) {
        let config = self.world.image().topic_config(&self.world.config, "t");
        let min_isr = usize::try_from(config.min_insync_replicas).expect("positive");
        let enough = min_isr.min(self.state(partition).replicas.len());
        let slot = usize::try_from(partition).expect("not negative");
        self.enough[slot] = self.enough[slot].min(enough);
    }

    /// A broker says where its replicas lie, if its disk is another one than is known.
    fn place(&mut self, id: BrokerId) -> Result<(), Broken> {
        let dir = self.directory(id);
        let topic_id = self.at(0).topic_id;
        let Some(broker_epoch) = self.brokers[&id].epoch.filter(|_| self.brokers[&id].running) else {
            return Ok(());
        };
        let elsewhere = (0..PARTITIONS).filter(|partition| {
            let state = self.state(*partition);
            state.replicas.contains(&id) && state.directory(id) != dir
        });
        let partitions: Vec<Placed> = elsewhere.map(|partition_index| Placed { partition_index }).collect();
        if partitions.is_empty() {
            return Ok(());
        }
        let topics = vec![PlacedTopic { topic_id, partitions }];
        let directories = vec![DirectoryData { id: dir, topics }];
        let request = AssignReplicasToDirsRequest { broker_id: id, broker_epoch, directories };
        self.mark("replicas lie on another disk");
        self.ask(Command::AssignReplicasToDirs(request)).map(drop)
    }

    fn advance(&mut self) -> Result<(), Broken> {
        self.world.advance_ms(i64::try_from(self.rng.below(1500)).expect("small"));
        while let Some(timer) = self.world.timers.pop_due(self.world.now.monotonic) {
            let crate::timer::Timer::Controller(timer) = timer else { panic!("{timer:?}") };
            self.ask(Command::Timer(timer))?.map_err(|code| format!("{code:?}"))?;
        }
        Ok(())
    }

    fn step(&mut self) -> Result<(), Broken> {
        let id = self.pick(&BROKERS).expect("there are some");
        let partition = i32::try_from(self.rng.below(2)).expect("small");
        match self.rng.below(1000) {
            0..260 => self.fetch(id, partition),
            260..330 => self.write(id, partition),
            330..500 => self.learn(id),
            500..660 => self.heartbeat(id),
            660..780 => {
                self.propose_something(id, partition);
                Ok(())
            }
            780..870 => self.deliver(),
            870..900 => self.register(id),
            900..920 => self.advance(),
            920..940 => self.place(id),
            940..980 => {
                if !self.brokers[&id].running {
                    self.start(id);
                }
                Ok(())
            }
            980..983 => {
                if self.brokers[&id].running {
                    self.crash(id);
                }
                Ok(())
            }
            983..985 => {
                self.broker(id).stopping = true;
                Ok(())
            }
            985..995 => {
                let reaches = !self.one_in(8);
                self.broker(id).reaches_controller = reaches;
                Ok(())
            }
            _ => self.administer(),
        }
    }
}

/// How many numbers both lists begin with.
fn common(one: &[u32], other: &[u32]) -> usize {
    one.iter().zip(other).take_while(|(one, other)| one == other).count()
}

fn run(seed: u64, flaw: Option<Flaw>) -> Result<SortedMap<&'static str, usize>, Broken> {
    let mut model = Model::new(seed, flaw);
    for step in 0..STEPS {
        model.step().map_err(|broken| format!("seed {seed}, step {step}: {broken}"))?;
    }
    Ok(model.seen)
}

/// Goal: whatever fails, who leads holds everything that was committed; nobody who is fenced is in sync; and the last
/// known leader is asked only when everybody who could be eligible has restarted uncleanly. Method: random failures
/// of brokers around the real controller. Source: KIP-966.
#[test]
fn a_leader_holds_everything_that_was_committed() {
    let mut seen: SortedMap<&'static str, usize> = SortedMap::new();
    for seed in 0..60 {
        let reached = run(seed, None).unwrap_or_else(|broken| panic!("{broken}"));
        reached.into_iter().for_each(|(what, times)| *seen.entry(what).or_default() += times);
    }
    for what in [
        "something is committed",
        "a clean restart",
        "an unclean restart",
        "a broker stops in order",
        "an eligible replica is elected",
        "the last known leader is elected",
        "an ISR is changed by its leader",
        "somebody is not eligible",
        "replicas lie on another disk",
    ] {
        assert!(seen.get(what).is_some_and(|times| *times > 10), "{what}: {seen:?}");
    }
}

/// Goal: the model bites. Method: each historic bug of the controller, put back, breaks it within some seeds.
#[cfg(feature = "flaws")]
#[test]
fn every_flaw_of_the_controller_breaks_the_model() {
    for flaw in [
        Flaw::StaleBrokerEpochJoinsIsr,
        Flaw::UncleanWhenDisabled,
        Flaw::FencedReplicaJoinsIsr,
        Flaw::LastReplicaStanding,
        Flaw::FastRebootKeepsIsr,
    ] {
        let found = (0..300).find_map(|seed| run(seed, Some(flaw)).err());
        assert!(found.is_some(), "{}: not found", flaw.slug());
    }
}
