//! What committed metadata records mean for the partitions of this broker.

use alloc::vec;
use alloc::vec::Vec;

use klamm_wire::metadata_records::MetadataRecord;
use klamm_wire::{Str, Uuid};

use crate::config::CORDONED_LOG_DIRS;
use crate::config::{TopicConfig, changed_stores};
use crate::edge::{Effect, Effects};
use crate::event::Event;
use crate::flaw::Flaw;
use crate::group::{Command, DeletedTopic};
use crate::image::{BROKER_RESOURCE, MetadataImage, PartitionState, Resource, TOPIC_RESOURCE, Topic};
use crate::node::{Env, Node, Phase, Sender, Task};
use crate::replica::{Partition, RoleChange};
use crate::sorted::SortedSet;
use crate::time::Now;
use crate::types::{METADATA_PARTITION, TopicIdPartition, TopicPartition};
use crate::{api, share};

impl Node {
    /// A record of the metadata log is committed and in the image.
    pub(crate) fn on_metadata_record(
        &mut self,
        now: Now,
        fx: &mut Effects,
        record: &MetadataRecord,
        removed_topic: Option<Str>,
    ) {
        // Until the logs are opened, opening them takes in everything at once; and a node that stops, which may
        // still commit what it wrote before, leaves what follows from it to its next life.
        if self.phase < Phase::Logs || self.phase >= Phase::Stopping {
            return;
        }
        match record {
            MetadataRecord::Topic(topic) => {
                self.agenda.add(Task::TellOfTopic(topic.topic_id));
                self.groups.on_topics_changed();
            }
            MetadataRecord::Partition(partition) => {
                self.groups.on_topics_changed();
                let id = TopicIdPartition { topic_id: partition.topic_id, partition: partition.partition_id };
                self.on_new_partition(now, fx, id);
            }
            MetadataRecord::PartitionChange(change) => {
                let id = TopicIdPartition { topic_id: change.topic_id, partition: change.partition_id };
                self.apply_partition_change(now, fx, id);
                // Verifications may wait behind a request to a broker that is no longer their transaction coordinator.
                self.agenda.send(Sender::Verification);
            }
            MetadataRecord::ClearElr(cleared) => {
                // It changes partitions like any other record: their leaders could propose nothing after it.
                let is_meant =
                    |topic: &&Topic| cleared.topic_name.is_empty() || topic.name == cleared.topic_name;
                let topics = self.env.image.topics().filter(is_meant);
                let ids =
                    topics.flat_map(|topic| topic.partitions.keys().map(|index| topic.partition(*index)));
                for id in ids.collect::<Vec<_>>() {
                    self.apply_partition_change(now, fx, id);
                }
            }
            MetadataRecord::RemoveTopic(removed) => {
                self.groups.on_topics_changed();
                self.on_topic_removed(now, fx, removed.topic_id, removed_topic);
            }
            MetadataRecord::Config(config) if config.resource_type == TOPIC_RESOURCE => {
                self.reconfigure(now, fx, &config.resource_name);
            }
            MetadataRecord::Config(config) if config.resource_type == BROKER_RESOURCE => {
                self.take_live_config();
                if config.resource_name == self.own_resource().name && &*config.name == CORDONED_LOG_DIRS {
                    self.hurry_lifecycle(now, fx);
                }
                // Several keys of a store come together.
                if config.resource_name == self.own_resource().name
                    && let Some(listener) = self.listener_of_store(&config.name)
                {
                    self.agenda.add_once(Task::ExchangeStores(listener));
                }
                let names: Vec<Str> = self.env.image.topics().map(|topic| topic.name.clone()).collect();
                for name in names {
                    self.reconfigure(now, fx, &name);
                }
            }
            MetadataRecord::RegisterBroker(_)
            | MetadataRecord::UnregisterBroker(_)
            | MetadataRecord::FenceBroker(_)
            | MetadataRecord::UnfenceBroker(_)
            | MetadataRecord::BrokerRegistrationChange(_) => {
                self.wake_all_deletions(now, fx);
                api::hurry_followers(self, now);
                self.on_brokers_changed(record);
            }
            _ => {}
        }
    }

    /// A broker that leaves in good order waits until all others know of it: the controller is told at once, and not with
    /// the next heartbeat, as Kafka does.
    fn on_brokers_changed(&mut self, record: &MetadataRecord) {
        if let MetadataRecord::BrokerRegistrationChange(change) = record
            && change.broker_id != self.env.config.node_id
            && self
                .env
                .image
                .brokers
                .get(&change.broker_id)
                .is_some_and(|broker| broker.in_controlled_shutdown)
        {
            self.agenda.add(Task::HurryLifecycle);
        }
    }

    /// Somebody has died or is back: whose records are waited for to go may have changed.
    fn wake_all_deletions(&mut self, now: Now, fx: &mut Effects) {
        let mut waiting = SortedSet::new();
        for partition in self.partitions.values_mut() {
            waiting.append(&mut partition.take_deletion_waiters());
        }
        for ticket in waiting {
            self.resume(now, fx, ticket);
        }
    }

    /// A snapshot of the metadata takes the place of what this node knew before: does what the records between would
    /// have asked for.
    pub(crate) fn on_image_replaced(&mut self, now: Now, fx: &mut Effects, before: &MetadataImage) {
        if self.phase < Phase::Logs || self.phase >= Phase::Stopping {
            return;
        }
        self.take_live_config();
        let image = alloc::sync::Arc::clone(&self.env.image);
        for topic in before.topics().filter(|topic| image.topic_by_id(topic.id).is_none()) {
            self.on_topic_removed(now, fx, topic.id, Some(topic.name.clone()));
        }
        for topic in image.topics() {
            if before.topic_by_id(topic.id).is_none() {
                self.observe_creation(fx, topic.id);
            }
            for (index, state) in &topic.partitions {
                let has_same_leader =
                    before.partition(topic.partition(*index)).is_some_and(|old| old.leader == state.leader);
                if has_same_leader && self.env.config.has_flaw(Flaw::SnapshotSkipsSameLeader) {
                    continue;
                }
                self.apply_partition_change(now, fx, topic.partition(*index));
            }
        }
        self.groups.on_topics_changed();
        self.wake_all_deletions(now, fx);
    }

    pub(crate) fn observe_creation(&self, fx: &mut Effects, topic_id: Uuid) {
        if let Some(topic) = self.env.image.topic_by_id(topic_id) {
            let partitions = u32::try_from(topic.partitions.len()).unwrap_or(u32::MAX);
            fx.push(Effect::Observe(Event::TopicCreated { topic: topic.name.clone(), partitions }));
        }
    }

    fn on_new_partition(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        if self.phase == Phase::Logs && self.is_clearing() {
            return; // It is opened with all others, when nothing of its name is in the way.
        }
        let node_id = self.env.config.node_id;
        let image = &self.env.image;
        let here = image.partition(id).is_some_and(|partition| partition.replicas.contains(&node_id));
        let Some(topic) = image.topic_by_id(id.topic_id).filter(|_| here) else { return };
        let name = TopicPartition { topic: topic.name.clone(), partition: id.partition };
        if self.offline.replicas.contains_key(&id) {
            self.compare_directory(id);
        } else if !self.partitions.contains_key(&id) {
            self.open_in_turn(now, fx, name, id);
        }
    }

    /// Applies the partition's state and its topic's settings from the image, once its log is open.
    pub(crate) fn apply_partition_state(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        let Some(topic) = self.env.image.topic_by_id(id.topic_id) else { return };
        let config = self.env.image.topic_config(&self.env.config, &topic.name);
        self.apply_metadata(now, fx, id, &config);
    }

    /// As [`Node::apply_partition_state`], with the settings already computed from the current image.
    fn apply_metadata(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition, config: &TopicConfig) {
        let image = alloc::sync::Arc::clone(&self.env.image);
        let node_id = self.env.config.node_id;
        let Some(state) = image.partition(id).filter(|state| state.replicas.contains(&node_id)) else {
            return;
        };
        let is_used = !self.opening.contains(&id);
        let partition = self.partitions.get_mut(&id).filter(|partition| is_used && partition.log.is_open());
        let Some(partition) = partition else { return };
        partition.schema_rules = image.schema_rules(&partition.name.topic);
        let (led_before, is_reconfigured) = (partition.leadership().is_some(), partition.config() != config);
        self.agenda.look_at(id);
        match partition.apply_metadata(&mut self.env.cx(now, fx), state, config) {
            RoleChange::Leads { is_new } => self.lead(now, fx, id, led_before, is_new),
            RoleChange::Follows { is_new } => self.stop_leading(now, fx, id, state, led_before, is_new),
            RoleChange::None => {}
        }
        if is_reconfigured {
            self.fetch_on(now, fx, id);
        }
    }

    fn lead(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition, led_before: bool, is_new: bool) {
        let partition = &self.partitions[&id];
        if partition.leader().is_some_and(|leader| leader.proposal().is_some()) {
            self.propose_isr(id);
        }
        if is_new {
            self.wake_readers(now, fx, id);
            api::hurry_followers(self, now);
        }
        self.unfollow(now, fx, id);
        // One that was waited for may be no replica any more.
        self.wake_deletions(now, fx, id);
        // Markers that wait for a leader may find this one, or another.
        self.agenda.send(Sender::Markers);
        if is_new && led_before {
            // Whatever was decided in the old epoch and is not committed may be lost; the log says what is true.
            self.unload_shares(now, fx, id);
            self.unload_shard(now, fx, id);
        }
        if is_new {
            self.begin_shard(now, fx, id);
        }
    }

    /// Follows somebody, or waits for a leader; who waited for this one is told to look elsewhere.
    fn stop_leading(
        &mut self,
        now: Now,
        fx: &mut Effects,
        id: TopicIdPartition,
        state: &PartitionState,
        led_before: bool,
        is_new: bool,
    ) {
        if led_before {
            let waiters =
                self.partitions.get_mut(&id).expect("the partition is on this broker").take_all_waiters();
            for ticket in waiters {
                api::committed(self, fx, ticket, id);
                self.resume(now, fx, ticket);
            }
            self.unload_shares(now, fx, id);
            self.unload_shard(now, fx, id);
        }
        if !is_new {
            return;
        }
        self.wake_readers(now, fx, id);
        // This leader has never heard of it.
        self.assignments.go_on(id);
        let node_id = self.env.config.node_id;
        let partition = self.partitions.get_mut(&id).expect("the partition is on this broker");
        let (high_watermark, end) = (partition.high_watermark(), partition.log.log_end_offset());
        let holds_all = state.is_in_sync_or_eligible(node_id);
        if self.env.config.has_flaw(Flaw::TruncOwnHw) && high_watermark < end {
            partition.truncate_to(&mut self.env.cx(now, fx), high_watermark);
            self.lower_recovery_point(now, fx, id);
        } else if state.leader.is_some() && !holds_all && end < partition.log.superseded_end() {
            // It was copied in part, from a leader that had taken records out because of later ones. This one need not have those:
            // nothing would part the two histories, and the records would be missing in one.
            partition.reset_to(&mut self.env.cx(now, fx), partition.log.log_start_offset());
            self.lower_recovery_point(now, fx, id);
        }
        self.follow(now, fx, id);
    }

    /// A leader epoch has begun: fetches that wait are looked at again, and told if they believe in an older one.
    fn wake_readers(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        let readers = self.partitions.get_mut(&id).expect("the partition is on this broker").take_readers();
        for ticket in readers {
            self.resume(now, fx, ticket);
        }
    }

    /// A partition has other replicas, another ISR or another leader.
    fn apply_partition_change(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        let node_id = self.env.config.node_id;
        let here = self.env.image.partition(id).is_some_and(|state| state.replicas.contains(&node_id));
        match (here, self.partitions.contains_key(&id)) {
            (true, false) => self.on_new_partition(now, fx, id),
            (true, true) if self.opening.contains(&id) => self.maybe_use(now, fx, id),
            (true, true) => {
                self.compare_directory(id);
                self.apply_partition_state(now, fx, id);
                self.follow_up_damage(now, fx, id);
            }
            // A reassignment has moved it away.
            (false, true) => self.remove_partition(now, fx, id),
            (false, false) => self.forgo(now, fx, id),
        }
    }

    /// A partition that waits for its name or its turn was taken back: no log of it is made.
    fn forgo(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        self.offline.replicas.remove(&id);
        self.forsake_move(now, fx, id);
        if self.opening.remove(&id) {
            self.unnamed.retain(|(_, waiting)| *waiting != id);
            self.end_opening(fx, id);
        }
    }

    /// A topic is gone: who waits at its partitions is told, and their logs go.
    fn on_topic_removed(&mut self, now: Now, fx: &mut Effects, topic_id: Uuid, name: Option<Str>) {
        let first = TopicIdPartition { topic_id, partition: 0 };
        let last = TopicIdPartition { topic_id, partition: i32::MAX };
        let unbegun = self.opening.range(first..=last).filter(|id| !self.partitions.contains_key(id));
        let unbegun: Vec<_> = unbegun.copied().collect();
        // Who has created it need not wait for logs that are not made any more.
        for id in unbegun {
            self.opening.remove(&id);
            self.end_opening(fx, id);
        }
        self.offline.replicas.retain(|id, _| id.topic_id != topic_id);
        let ids: Vec<_> = self.partitions.range(first..=last).map(|(id, _)| *id).collect();
        let was_here = !ids.is_empty();
        for id in ids {
            assert!(id != METADATA_PARTITION, "the metadata log must not be deleted as a topic");
            self.remove_partition(now, fx, id);
        }
        self.forsake_moves(now, fx, topic_id);
        self.forget_offsets(now, fx, DeletedTopic { id: topic_id, name: name.clone() });
        if let Some(name) = &name {
            self.departed.remove(name);
        }
        if let Some(topic) = name.filter(|_| was_here) {
            fx.push(Effect::Observe(Event::TopicDeleted { topic }));
        }
    }

    /// Lets every group forget what it has committed in a topic that is gone.
    fn forget_offsets(&mut self, now: Now, fx: &mut Effects, topic: DeletedTopic) {
        let shards: Vec<i32> = self.groups.shards.indexes().collect();
        for shard in shards {
            // A shard that is still loading finds the offsets in its log; they expire like all others.
            let command = Command::TopicsDeleted(vec![topic.clone()]);
            let _refused = self.submit(now, fx, shard, None, command);
        }
        let shards: Vec<i32> = self.share_coordinator.shards.indexes().collect();
        for shard in shards {
            let command = share::coordinator::Command::TopicDeleted(topic.id);
            let _refused = self.submit(now, fx, shard, None, command);
        }
    }

    fn remove_partition(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        let partition = self.part_with(now, fx, id);
        self.delete_partition(now, fx, id, partition);
    }

    /// A partition is not here any more: whoever waits at it is told.
    pub(crate) fn part_with(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) -> Partition {
        let mut partition = self.partitions.remove(&id).expect("it is listed");
        let waiters = partition.take_all_waiters();
        for ticket in waiters {
            api::committed(self, fx, ticket, id);
            self.resume(now, fx, ticket);
        }
        api::wake_followers(self, now, fx, id);
        self.unfollow(now, fx, id);
        self.unload_shares(now, fx, id);
        self.unload_shard(now, fx, id);
        self.opening.remove(&id);
        self.assignments.forget(id);
        self.repairs.forget(id);
        self.end_opening(fx, id);
        self.directories[usize::from(partition.dir)].held -= 1;
        self.forsake_move(now, fx, id);
        if self.env.image.topic_by_id(id.topic_id).is_some() {
            self.departed.entry(partition.name.topic.clone()).or_default().add(&partition.traffic);
        }
        partition
    }

    /// Takes over settings of a topic that have changed, and does what follows from them.
    fn reconfigure(&mut self, now: Now, fx: &mut Effects, topic: &str) {
        let config = self.env.image.topic_config(&self.env.config, topic);
        let rules = self.env.image.schema_rules(topic);
        for id in self.partitions_here(topic) {
            if self
                .partitions
                .get(&id)
                .is_some_and(|partition| *partition.config() != config || partition.schema_rules != rules)
            {
                self.apply_metadata(now, fx, id, &config);
            }
        }
    }

    /// Takes over what has been set for this broker, or for all of them, and is no default of topics.
    pub(crate) fn take_live_config(&mut self) {
        let Env { config, image, .. } = &mut self.env;
        let broker = Resource::broker(config.node_id);
        config.take_live(image.overrides(&Resource::all_brokers()), image.overrides(&broker));
    }

    /// What is set for this broker alone.
    pub(crate) fn own_resource(&self) -> Resource {
        Resource::broker(self.env.config.node_id)
    }

    /// Has the stores of a listener opened anew, with what was changed since the start.
    pub(crate) fn exchange_stores(&self, fx: &mut Effects, listener: Str) {
        let changes = changed_stores(self.env.image.overrides(&self.own_resource()), &listener);
        fx.push(Effect::ExchangeStores(listener, changes));
    }

    /// The partitions of a topic that this node has a replica of.
    fn partitions_here(&self, topic: &str) -> Vec<TopicIdPartition> {
        let Some(topic) = self.env.image.topic(topic) else { return Vec::new() };
        let ids = topic.partitions.keys().map(|index| topic.partition(*index));
        ids.filter(|id| self.partitions.contains_key(id)).collect()
    }
}
