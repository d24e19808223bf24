//! What nodes observe, on its way to the checkers.

use klamm_core::config::FlushPolicy;
use klamm_core::edge::Input;
use klamm_core::event::{Event as Observation, LogStartCause};
use klamm_core::security::sasl::Mechanism;
use klamm_core::types::{BrokerId, LeaderEpoch, METADATA_TOPIC, Offset, TopicIdPartition, TopicPartition};
use klamm_wire::Uuid;
use klamm_wire::messages::{ProduceResponse, Request};

use super::World;
use crate::checkers::{Check, Violation, cleaning, repairs, scrubs};
use crate::coverage::Point;
use crate::describe;
use crate::film::Life;
use crate::ledger::{Election, Excuse, Loss};
use crate::network::NodeId;
use crate::replicas::{Cause, Difference, LogId, Truth};
use crate::trace::ReplicaState;
use crate::waivers::{Scope, Subject};
use crate::world::address::CONTROLLER_LISTENER;

impl World {
    pub(super) fn observe(&mut self, index: NodeId, event: &Observation) {
        let now = self.now();
        let machine = &mut self.machines[index];
        let Some(process) = &mut machine.process else { return };
        process.marks.observe(&mut self.ledger, now, event);
        if *event == Observation::Ready {
            process.ready = true;
            machine.refusals = 0;
            self.film_life(index, Life::Serving);
        }
        if self.start_up.is_none() && self.ends_start_up(event) {
            self.start_up = Some((now, self.events()));
        }
        if let Observation::LoggedIn { name, token: Some(id), .. } = event {
            self.check_token(index, name, id);
        } else if let Observation::LoggedIn { name, mechanism: Mechanism::Scram(scram), .. } = event {
            let process = self.machines[index].process.as_ref().expect("it has just told something");
            if process.node.image().credential(*scram, name).is_none() {
                let sentence = format!("authenticated user {name}, who does not exist in its metadata");
                self.ledger.violate(Check::Auth, now, format!("node {index}"), sentence);
            }
        }
        self.watch_replica(index, event);
        scrubs::observe(self, index, event);
        crate::checkers::derived::observe(self, index, event);
        crate::faults::aimed::on_observation(self, index, event);
        if let Observation::LogDirFailed { dir, .. } = event {
            self.on_directory_failed(index, *dir);
        }
        self.note_observation(index, event);
        self.tell_change(index, event);
        self.hear_change(index, event);
        if let Some(point) = point_of(event) {
            self.hit(point);
        }
    }

    /// Start-up ends when all nodes are online, or when the first record is committed if a fault keeps a node down until then.
    fn ends_start_up(&self, event: &Observation) -> bool {
        match event {
            Observation::Ready => self.machines.iter().all(|machine| machine.is_ready()),
            Observation::HighWatermark { partition, offset } => {
                *offset > 0 && self.ledger.find_partition(partition).is_some()
            }
            _ => false,
        }
    }

    /// A token lets in whom it belongs to, until it ends by the clock of the node that is asked.
    fn check_token(&mut self, index: NodeId, name: &str, id: &str) {
        let now = self.now();
        let machine = &self.machines[index];
        let node = &machine.process.as_ref().expect("it has just told something").node;
        let here_ms = machine.clock.read(now).wall_ms;
        let is_good = node.image().token(id).is_some_and(|token| {
            *token.owner == *format!("User:{name}") && token.expiration_timestamp > here_ms
        });
        self.hit(Point::TokenShown);
        if !is_good {
            let sentence = format!(
                "authenticated {name} with a delegation token that has expired or belongs to another user"
            );
            self.ledger.violate(Check::Auth, now, format!("node {index}"), sentence);
        }
    }

    /// Writes what a node or a replica has become into the trace, if there is one for that.
    fn tell_change(&mut self, node: NodeId, event: &Observation) {
        let now = self.now();
        let Some(trace) = self.trace.as_mut().filter(|trace| trace.has_states()) else { return };
        if describe::is_frequent(event) {
            return;
        }
        let text = describe::sentence(event, |id| describe::name_of(&self.machines, id));
        let name = describe::partition_of(event);
        let log = name.and_then(|name| self.replicas.log_named(node, name));
        match (name, log) {
            (Some(name), Some(log)) => {
                let state = ReplicaState {
                    partition: name.to_string(),
                    leads: log.leads.is_some(),
                    epoch: log.epoch,
                    high_watermark: log.high_watermark,
                    end: log.end,
                };
                trace.state(now, node, state, text);
            }
            (Some(name), None) => trace.line(now, Some(node), format!("{name} {text}")),
            (None, _) => trace.line(now, Some(node), text),
        }
        trace.attach(event);
    }

    /// What an observation says about a replica.
    fn watch_replica(&mut self, node: NodeId, event: &Observation) {
        match event {
            Observation::LogLoaded { partition, log_start_offset, log_end_offset } => {
                let bounds = (*log_start_offset, *log_end_offset);
                let name = partition.to_string();
                let dir = self.replicas.log_named(node, partition).map_or(0, |log| log.dir);
                let segments = self.machines[node].disk.segments(dir, &name);
                self.replicas.on_loaded(node, partition, bounds, segments);
                self.note_log_start(partition, *log_start_offset);
                repairs::check_copies(self, node, partition);
                self.check_cleaning(node, partition, |truth| cleaning::cut_below_compaction(truth, node));
            }
            Observation::LogTruncated { partition, to, .. } => {
                self.replicas.on_truncated(node, partition, *to);
            }
            Observation::LogStartMoved { partition, log_start_offset, cause } => {
                repairs::on_deletion(self, partition, *log_start_offset);
                if matches!(cause, LogStartCause::RetentionTime | LogStartCause::RetentionSize) {
                    self.check_cleaning(node, partition, |truth| {
                        cleaning::uncommitted(truth, node, *log_start_offset, "deleted")
                    });
                }
                self.replicas.on_start_moved(node, partition, *log_start_offset);
                self.note_log_start(partition, *log_start_offset);
            }
            Observation::LeaderElected { partition, leader_epoch, high_watermark } => {
                if let Some(index) = self.replicas.named(node, partition) {
                    self.on_leader(node, index, *leader_epoch, *high_watermark);
                }
            }
            Observation::FollowerOf { partition, leader, leader_epoch } => {
                let leader = leader.and_then(|leader| self.broker(leader));
                if let Some(index) = self.replicas.named(node, partition) {
                    self.replicas.partition(index).hear_of_leader(*leader_epoch, leader);
                    let log = self.replicas.partition(index).log_mut(node);
                    (log.leads, log.epoch) = (None, *leader_epoch);
                }
            }
            // One that resigns may not yet have said all that it has committed.
            Observation::QuorumLeader { leader: Some(leader), leader_epoch } => {
                // The next controller may not have heard of what this one has decided.
                if let Some(process) = &mut self.machines[node].process {
                    process.fenced.clear();
                }
                let is_led_here = *leader == self.machines[node].config.node_id;
                self.replicas.on_quorum_leader(node, *leader_epoch, is_led_here);
            }
            Observation::StrayLog { partition, .. } => self.replicas.on_stray(node, partition),
            Observation::UncleanElection { partition, leader, leader_epoch, is_last_known: true } => {
                self.hit(Point::LastKnownElected);
                if let Some(leader) = self.broker(*leader) {
                    self.replicas.on_last_known(partition, *leader_epoch, leader);
                }
            }
            Observation::UncleanElection { partition, leader, leader_epoch, .. } => {
                if !self.ledger.wants_unclean(partition) {
                    let sentence = format!(
                        "broker {leader} became leader in epoch {leader_epoch} although it was neither in the ISR nor eligible; the \
                         topic has unclean elections disabled"
                    );
                    return self.ledger.raise_in_metadata(
                        Check::Ldr,
                        self.now(),
                        partition.to_string(),
                        sentence,
                    );
                }
                if let Some(leader) = self.broker(*leader) {
                    self.hit(Point::UncleanElection);
                    self.replicas.on_unclean(partition, *leader_epoch, leader);
                }
            }
            Observation::BrokerRegistered { broker, broker_epoch, clean } => {
                self.note_fenced(node, *broker, true);
                let index = self.broker(*broker);
                // Also after a stop in good order: a log directory that had failed cannot say that it was one.
                if let Some(index) = index.filter(|_| !clean) {
                    self.replicas.on_fallen(index);
                }
                let process = index.and_then(|index| self.machines[index].process.as_mut());
                if let Some(process) = process {
                    process.broker_epoch = Some(*broker_epoch);
                }
            }
            Observation::JoinedIsr { partition, leader_epoch, replica, broker_epoch } => {
                self.on_joined(node, partition, *leader_epoch, (*replica, *broker_epoch));
            }
            Observation::BrokerFenced { broker, .. } => self.note_fenced(node, *broker, true),
            Observation::BrokerUnfenced { broker, .. } => self.note_fenced(node, *broker, false),
            Observation::HighWatermark { partition, offset } => {
                if let Some(index) = self.replicas.named(node, partition) {
                    self.on_high_watermark(node, index, *offset);
                }
            }
            Observation::LogCompacted { partition, end, bytes_before, bytes_after } => {
                self.hit(Point::Compacted);
                self.check_cleaning(node, partition, |truth| {
                    cleaning::uncommitted(truth, node, *end, "compacted")
                });
                if bytes_after < bytes_before {
                    self.replicas.on_compaction_ended(node, partition, *end);
                }
            }
            Observation::ReplicaMoved { partition, .. } => {
                self.hit(Point::DirectoryChanged);
                if let Some(index) = self.replicas.named(node, partition) {
                    let truth = self.replicas.partition(index);
                    let is_led = truth.log(node).is_some_and(|log| log.leads.is_some());
                    if let Some(partition) = truth.workload.filter(|_| is_led) {
                        self.ledger.carried(self.queue.now(), partition);
                    }
                }
            }
            Observation::ReplicaBeginsAnew { .. } => self.hit(Point::BegunAnew),
            _ => {}
        }
    }

    fn note_log_start(&mut self, name: &TopicPartition, start: Offset) {
        if let Some(partition) = self.ledger.find_partition(name) {
            let facts = &mut self.ledger.partitions[partition];
            facts.start_reached = facts.start_reached.max(start);
        }
    }

    /// Asks one of the checks of [`cleaning`] about the replica on a node.
    fn check_cleaning(
        &mut self,
        node: NodeId,
        name: &TopicPartition,
        check: impl FnOnce(&mut Truth) -> Option<String>,
    ) {
        let Some(index) = self.replicas.named(node, name).filter(|_| self.checks_causes()) else { return };
        if let Some(sentence) = check(self.replicas.partition(index)) {
            self.ledger.raise_in(Check::Ret, self.now(), name, sentence);
        }
    }

    /// The controller has taken a follower into an ISR: it holds what is committed. Not if it is another life by now, of
    /// which the controller has not heard.
    fn on_joined(
        &mut self,
        controller: NodeId,
        name: &TopicPartition,
        epoch: LeaderEpoch,
        (replica, broker_epoch): (BrokerId, Offset),
    ) {
        let Some(node) = self.broker(replica) else { return };
        let fenced = self.machines[controller].process.as_ref().map(|process| &process.fenced);
        if fenced.is_some_and(|fenced| fenced.contains(&replica)) {
            let sentence =
                format!("n{controller} added the fenced broker n{node} to the ISR in epoch {epoch}");
            return self.ledger.raise_in(Check::Meta, self.now(), name, sentence);
        }
        let proposed =
            self.machines[controller].process.as_ref().map_or(&[][..], |process| &process.proposed);
        let mut meant = proposed.iter().filter(|(id, _)| *id == replica).map(|(_, life)| *life).peekable();
        if meant.peek().is_some() && meant.all(|life| life >= 0 && life != broker_epoch) {
            let sentence = format!(
                "n{node} was added to the ISR in epoch {epoch} with a stale broker epoch; its current one is {broker_epoch}"
            );
            return self.ledger.raise_in(Check::Meta, self.now(), name, sentence);
        }
        let known = self.machines[node].process.as_ref().and_then(|process| process.broker_epoch);
        if known != Some(broker_epoch) {
            return;
        }
        self.hit(Point::JoinedIsr);
        if let Some(difference) = self.replicas.lacks(name, epoch, node) {
            let sentence = format!(
                "n{node} was added to the ISR in epoch {epoch} without all committed records; {}",
                difference.sentence
            );
            return self.ledger.raise_in(Check::Div, self.now(), name, sentence);
        }
        if self.is_unseen(name, epoch, node) {
            let sentence = format!(
                "n{node} was added to the ISR in epoch {epoch}, but has not fetched from the leader since it restarted"
            );
            self.ledger.raise_in(Check::Meta, self.now(), name, sentence);
        }
    }

    /// Whether the leader of this epoch cannot know what a replica has in its present life.
    fn is_unseen(&self, name: &TopicPartition, epoch: LeaderEpoch, replica: NodeId) -> bool {
        let truth = self.replicas.named(replica, name).map(|index| &self.replicas.partitions()[index]);
        let leader = truth.and_then(Truth::leader).filter(|(newest, ..)| *newest == epoch);
        let Some((_, leader, life)) = leader else { return false };
        let machine = &self.machines[leader];
        let process = machine.process.as_ref().filter(|_| machine.life == life);
        process.is_some_and(|process| process.fetched_by.get(&replica) != Some(&self.machines[replica].life))
    }

    /// A controller has fenced a broker, or lets it in.
    fn note_fenced(&mut self, controller: NodeId, broker: BrokerId, is_fenced: bool) {
        let Some(process) = &mut self.machines[controller].process else { return };
        if is_fenced {
            process.fenced.insert(broker);
        } else {
            process.fenced.remove(&broker);
        }
    }

    /// The machine of a broker.
    fn broker(&self, id: BrokerId) -> Option<NodeId> {
        self.machines.iter().position(|machine| machine.config.node_id == id)
    }

    /// An operator may have asked for less since the partition was first seen.
    fn refresh_terms(&mut self, index: LogId) {
        let hosted_min_isr = self.hosted_min_isr(&self.replicas.partitions()[index]);
        let truth = self.replicas.partition(index);
        truth.terms.min_isr = truth.terms.min_isr.min(hosted_min_isr.unwrap_or(usize::MAX));
        if truth.workload.is_some() {
            truth.terms = self.ledger.terms(truth.workload);
        }
    }

    /// A node leads a partition: it must have everything that was committed, unless the contract excuses it.
    fn on_leader(&mut self, node: NodeId, index: LogId, epoch: LeaderEpoch, high_watermark: Offset) {
        let now = self.now();
        let life = self.machines[node].life;
        self.refresh_terms(index);
        let truth = self.replicas.partition(index);
        let name = truth.name.clone();
        let is_metadata = &*name.topic == METADATA_TOPIC;
        let log = truth.log_mut(node);
        (log.leads, log.epoch) = (Some(epoch), epoch);
        let newest = truth.leader();
        if let Err(sentence) = truth.elect(epoch, node, life, is_metadata) {
            return self.ledger.raise_in(Check::Ldr, now, &name, sentence);
        }
        if newest.is_some_and(|(newest, ..)| epoch < newest) {
            // It has not heard of its successors yet.
            return;
        }
        if newest.is_some_and(|(_, other, _)| other != node) {
            self.hit(Point::Failover);
        }
        let truth = self.replicas.partition(index);
        let lost = truth.missing(node).and_then(|missing| self.excuse_of(node, index, epoch, missing));
        let truth = self.replicas.partition(index);
        // The leader before may be alone in sync, not know of this choice, and go on promising.
        let end = truth.committed_end;
        let lost = lost.or_else(|| truth.is_unclean(epoch, node).then_some((end, Excuse::Unclean)));
        let hidden = truth.hidden_loss(epoch, node);
        // Where the last known leader lacks something, nobody who led before it need have heard of that either.
        if hidden.is_some() || (lost.is_some() && truth.is_last_known(epoch, node)) {
            truth.call_unclean(epoch, node);
        }
        let lost = lost.or(hidden.map(|excuse| (end, excuse)));
        if let Some((offset, excuse)) = lost {
            let copies = truth.copies_of(offset);
            truth.lose_from(offset);
            truth.go_on_with(node);
            truth.lost_in = epoch;
            let loss = Loss {
                log: name.clone(),
                from: offset,
                leader: (node, epoch),
                excuse,
                lost_by: copies.lost_by,
                kept_by: copies.kept_by,
            };
            self.ledger.lose(loss);
        }
        // A leader without them came in between, and has told nobody.
        let brings_back = truth.lost_in >= 0 && high_watermark > truth.committed_end;
        let committed = if brings_back {
            truth.bring_back(node, high_watermark)
        } else if truth.is_unclean(epoch, node) || lost.is_some() {
            truth.commit(node, high_watermark)
        } else {
            Ok(())
        };
        if let Err(difference) = committed {
            // What its own past says is committed, is from now on.
            return self.ledger.raise_in(Check::Div, now, &name, difference.sentence);
        }
        let timeline = truth.timeline(node, epoch);
        let policy = truth.terms.policy;
        let begun = truth.log_mut(node).begun;
        let own_lost = truth.log_mut(node).lost.take().and_then(|own| match (own.cause, policy) {
            (Cause::Disk, _) => Some((own.from, Excuse::Disk)),
            (Cause::Damage, _) => Some((own.from, Excuse::Damage)),
            (Cause::Power, FlushPolicy::Written) => Some((own.from, Excuse::Power)),
            (Cause::Power, FlushPolicy::Synced) => None,
        });
        if let Some(partition) = truth.workload {
            let is_unclean = truth.is_unclean(epoch, node);
            self.ledger.elected(
                now,
                partition,
                Election { node, epoch, is_unclean, timeline, begun, lost, own_lost },
            );
        }
    }

    /// Why a new leader may lack what was committed; if nothing says that it may, a promise is broken.
    fn excuse_of(
        &mut self,
        node: NodeId,
        index: LogId,
        epoch: LeaderEpoch,
        missing: Difference,
    ) -> Option<(Offset, Excuse)> {
        let now = self.now();
        let truth = self.replicas.partition(index);
        let copies = truth.copies_of(missing.offset);
        let losers = copies.lost_by.len();
        let is_unseen = truth.log(node).is_some_and(|log| log.has_lost_unseen(missing.offset));
        // Whoever elects the last known leader cannot tell who has lost something from who has only crashed.
        let may_have_lost =
            if truth.is_last_known(epoch, node) { truth.fallen_since(missing.offset) } else { losers };
        let excuse = if truth.is_unclean(epoch, node) {
            Some(Excuse::Unclean)
        } else if is_unseen || copies.damaged >= truth.terms.min_isr || truth.was_brought_back(missing.offset)
        {
            Some(Excuse::Damage)
        } else if truth.terms.policy == FlushPolicy::Written
            && may_have_lost.max(losers) >= truth.terms.min_isr
        {
            Some(Excuse::Power)
        } else {
            None
        };
        let scope = Scope::partition(&truth.name).offsets(missing.offset..);
        if let Some(excuse) = excuse {
            self.ledger.grant(excuse.waiver(), scope.clone(), now..=now);
        }
        let name = truth.name.to_string();
        let check = if name.starts_with(METADATA_TOPIC) { Check::Meta } else { Check::Ack };
        let sentence = format!(
            "n{node} became leader in epoch {epoch} without a committed record; {}; replicas that lost it: {losers} (the settings tolerate {}){copies}",
            missing.sentence,
            truth.terms.min_isr.saturating_sub(1)
        );
        self.ledger.raise(Violation::new(check, now, name, sentence), &Subject::of(scope).waivable_by_loss());
        excuse.map(|excuse| (missing.offset, excuse))
    }

    /// A replica believes that more is committed: it must be the same everywhere, and on enough replicas.
    fn on_high_watermark(&mut self, node: NodeId, index: LogId, offset: Offset) {
        let now = self.now();
        self.refresh_terms(index);
        let truth = self.replicas.partition(index);
        let name = truth.name.clone();
        let before = truth.committed_end;
        let epoch = truth.log_mut(node).epoch;
        if truth.was_given_up(epoch) {
            return;
        }
        let lost_since = epoch < truth.lost_in;
        let log = truth.log_mut(node);
        if offset > before && log.leads.is_none() {
            if lost_since {
                return;
            }
            let sentence = format!(
                "follower n{node} advanced its high watermark to {offset}, but leaders committed only up to {before}"
            );
            return self.ledger.raise_in(Check::Div, now, &name, sentence);
        }
        if let Some(epoch) = log.leads.filter(|_| offset > before && &*name.topic == METADATA_TOPIC)
            && log.epoch_at(offset - 1) != epoch
        {
            let sentence = format!(
                "leader n{node} of epoch {epoch} advanced the high watermark to {offset} over a record of the earlier epoch {}; a majority \
                 does not commit the records of an earlier leader",
                log.epoch_at(offset - 1)
            );
            return self.ledger.raise_in(Check::Meta, now, &name, sentence);
        }
        if let Err(difference) = truth.commit(node, offset) {
            return self.ledger.raise_in(Check::Div, now, &name, difference.sentence);
        }
        if offset > before {
            if &*name.topic != METADATA_TOPIC {
                self.ledger.coverage.hit(Point::RecordsCommitted);
            }
            let (holding, lost, needed) = truth.holders(node);
            self.watch_voters(index);
            if holding + lost < needed {
                let held = match self.replicas.partition(index).terms.policy {
                    FlushPolicy::Synced => "synced",
                    FlushPolicy::Written => "written",
                };
                let replicas = match holding {
                    0 => "no replica has".to_owned(),
                    1 => "only 1 replica has".to_owned(),
                    _ => format!("only {holding} replicas have"),
                };
                let sentence = format!(
                    "n{node} advanced the high watermark to {offset}, but {replicas} {held} offset {} ({needed} required)",
                    offset - 1
                );
                self.ledger.raise_in(Check::Ack, now, &name, sentence);
            }
        }
    }

    /// A voter that is not recorded where it is found, in words. Who lives on another disk than the voter of its id is
    /// none, and has nothing to tell.
    pub(crate) fn lost_voter(&self) -> Option<String> {
        let voters = self.replicas.committed_voters();
        let is_recorded = self.replicas.are_voters_recorded();
        self.machines.iter().filter(|machine| machine.directory.is_some()).find_map(|machine| {
            let config = &machine.config;
            if !is_recorded && !config.quorum_voters.is_empty() {
                return None;
            }
            let listener = config.listeners.iter().find(|listener| &*listener.name == CONTROLLER_LISTENER)?;
            let voter =
                voters.get(&config.node_id).filter(|voter| Some(voter.directory) == machine.directory)?;
            let recorded = &voter.host;
            let (id, found) = (config.node_id, &listener.advertised_host);
            (recorded != found)
                .then(|| format!("voter {id} listens at {found}, but is recorded at {recorded}"))
        })
    }

    /// More of the metadata log is committed, and with it perhaps who votes.
    fn watch_voters(&mut self, index: LogId) {
        let now = self.now();
        let Some(electorate) = &self.replicas.partition(index).electorate else { return };
        let voters = electorate.committed();
        let moved = electorate.before_last().is_some_and(|before| {
            voters.iter().any(|(id, voter)| before.get(id).is_some_and(|before| before.host != voter.host))
        });
        let keys = voters.iter().map(|(id, voter)| (*id, voter.directory)).collect();
        if self.ledger.voters.committed(now, keys, electorate.changes()) && moved {
            self.hit(Point::VoterMoved);
        }
    }

    /// The leader epochs of the first records of a produce, in the answer's order.
    pub(super) fn epochs_of(&mut self, node: NodeId, answer: &ProduceResponse) -> Vec<LeaderEpoch> {
        let mut epochs = Vec::new();
        for topic in &answer.responses {
            for partition in &topic.partition_responses {
                let index = if topic.topic_id == Uuid::ZERO {
                    let (topic, partition) = (topic.name.clone(), partition.index);
                    self.replicas.named(node, &TopicPartition { topic, partition })
                } else {
                    let (topic_id, partition) = (topic.topic_id, partition.index);
                    self.replicas.identified(TopicIdPartition { topic_id, partition })
                };
                let log = index.and_then(|index| self.replicas.partition(index).log(node));
                let offset = partition.base_offset;
                epochs.push(log.filter(|_| offset >= 0).map_or(-1, |log| log.epoch_at(offset)));
                if let Some(index) = index.filter(|_| offset >= 0) {
                    let session_ms = self.machines[node].config.broker_session_timeout_ms;
                    self.watch.acknowledged(self.queue.now(), index, node, session_ms.unsigned_abs());
                }
            }
        }
        epochs
    }
}

/// Whom an input proposes for ISRs: each broker with the epoch of the life that its leader has seen; -1 if it does not say.
pub(super) fn proposed_by(input: &Input) -> Vec<(BrokerId, Offset)> {
    let Input::Request(_, request) = input else { return Vec::new() };
    let Request::AlterPartition(request) = &request.body else { return Vec::new() };
    let partitions = request.topics.iter().flat_map(|topic| &topic.partitions);
    let members = partitions.flat_map(|partition| &partition.new_isr_with_epochs);
    members.map(|member| (member.broker_id, member.broker_epoch)).collect()
}

fn point_of(event: &Observation) -> Option<Point> {
    Some(match event {
        Observation::Starting { clean: true } => Point::CleanStart,
        Observation::Starting { clean: false } => Point::UncleanStart,
        Observation::TornTail { .. } => Point::TornTail,
        Observation::SyncedRecordsLost { .. } => Point::SyncedRecordsLost,
        Observation::LogScrubbed { .. } => Point::LogScrubbed,
        Observation::CorruptSegment { .. } => Point::CorruptionScrubbed,
        Observation::LogTruncated { .. } => Point::LogTruncated,
        Observation::SegmentRolled { .. } => Point::SegmentRolled,
        Observation::LogStartMoved { cause: LogStartCause::RetentionTime, .. } => Point::RetentionTime,
        Observation::LogStartMoved { cause: LogStartCause::RetentionSize, .. } => Point::RetentionSize,
        Observation::LogDirFailed { .. } => Point::LogDirFailed,
        Observation::GroupRebalanced { .. } => Point::GroupRebalanced,
        Observation::TransactionTimedOut { .. } => Point::TransactionTimedOut,
        Observation::MemberExpired { .. } => Point::MemberExpired,
        Observation::MetadataSnapshot { .. } => Point::MetadataSnapshot,
        _ => return None,
    })
}
