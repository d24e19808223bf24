//! The coordinators of this node, all in the same way: their shards are loaded, decide, commit and answer.
//!
//! A shard is a replicated state machine on a partition that this node leads. What differs between groups, transactions and the
//! states of share groups stands in their [`Coordinator`]; the controller has a log and a life of its own (`controller.rs`).

use alloc::boxed::Box;
use alloc::vec::Vec;

use klamm_wire::ErrorCode;
use klamm_wire::messages::Response;

use crate::api;
use crate::connection::Ticket;
use crate::coordinator::{Gathers, ReplicatedState, Shards, load_shard, submit_to_shard};
use crate::edge::Effects;
use crate::group::GroupShard;
use crate::node::{Env, Node};
use crate::replica::Partition;
use crate::share::coordinator::ShareShard;
use crate::sorted::SortedMap;
use crate::time::Now;
use crate::transaction::TransactionShard;
use crate::types::{Offset, TopicIdPartition};

/// What the node has to know of a coordinator, by the type of its shards.
pub(crate) trait Coordinator: ReplicatedState {
    /// The topic whose partitions are its shards.
    const TOPIC: &'static str;

    /// Its shards on this node.
    fn shards(node: &Node) -> &Shards<Self>;

    /// The same, with what they write to.
    fn parts(node: &mut Node) -> Parts<'_, Self>;

    /// Requests that ask several shards.
    fn gathers(node: &mut Node) -> &mut Gathers;

    /// This node leads a partition of the topic from now on.
    fn begin_loading(node: &mut Node, id: TopicIdPartition);

    /// Whether a shard is to serve before its log is read to the end.
    fn serves_early(_: &Node, _shard: i32) -> bool {
        false
    }

    /// The log of a shard is read to its end: it serves from now on.
    fn on_loaded(node: &mut Node, now: Now, fx: &mut Effects, id: TopicIdPartition);

    /// Records of a shard are committed.
    fn on_committed(_: &mut Node, _shard: i32, _: &[(Offset, Self::Record)]) {}

    /// This node does not lead the partition any more. What is returned is to be answered at once.
    fn on_unloaded(node: &mut Node, now: Now, fx: &mut Effects, shard: i32) -> Vec<(Ticket, Self::Answer)>;

    /// Sends an answer that is a whole response; gives back one that is part of a response.
    fn answer_whole(
        node: &mut Node,
        fx: &mut Effects,
        ticket: Ticket,
        answer: Self::Answer,
    ) -> Option<Self::Answer>;

    /// Puts the answer of one shard into a response.
    fn add(response: &mut Response, answer: Self::Answer);
}

/// The parts of a node that a coordinator works with.
pub(crate) struct Parts<'a, S: ReplicatedState> {
    pub(crate) shards: &'a mut Shards<S>,
    pub(crate) partitions: &'a mut SortedMap<TopicIdPartition, Partition>,
    pub(crate) env: &'a mut Env,
}

/// Says whose command it is, so that nobody has to name the shard's type.
pub(crate) trait ShardCommand {
    /// The shard that takes it.
    type Shard: Coordinator<Command = Self>;
}

/// One question of a request that asks several shards, or what stands in its place.
pub(crate) enum Part<S: ReplicatedState> {
    Ask(i32, S::Command),
    /// The shard is not here, or need not be asked.
    Known(Box<S::Answer>),
}

impl<S: ReplicatedState> Part<S> {
    /// Asks the shard, or says at once why not.
    pub(crate) fn new(
        shard: Result<i32, ErrorCode>,
        command: S::Command,
        refusal: impl FnOnce(&S::Command, ErrorCode) -> S::Answer,
    ) -> Self {
        match shard {
            Ok(shard) => Self::Ask(shard, command),
            Err(error) => Self::Known(refusal(&command, error).into()),
        }
    }
}

/// A question about groups.
pub(crate) type GroupPart = Part<GroupShard>;
/// A question about transactions.
pub(crate) type TransactionPart = Part<TransactionShard>;

/// What a node does with a partition that a shard lives on.
struct Host {
    topic: &'static str,
    has: fn(&Node, TopicIdPartition) -> bool,
    begin: fn(&mut Node, TopicIdPartition),
    load: fn(&mut Node, Now, &mut Effects, TopicIdPartition),
    commit: fn(&mut Node, &mut Effects, TopicIdPartition),
    unload: fn(&mut Node, Now, &mut Effects, TopicIdPartition),
    is_loading: fn(&Node) -> bool,
}

impl Host {
    const fn of<S: Coordinator>() -> Self {
        Self {
            topic: S::TOPIC,
            has: |node, id| S::shards(node).partition(id.partition) == Some(id),
            begin: S::begin_loading,
            load: Node::load::<S>,
            commit: Node::commit::<S>,
            unload: Node::unload::<S>,
            is_loading: |node| S::shards(node).is_loading(),
        }
    }
}

static HOSTS: [Host; 3] =
    [Host::of::<GroupShard>(), Host::of::<TransactionShard>(), Host::of::<ShareShard>()];

impl Node {
    /// Asks a shard. The answer leaves when what it says is committed.
    ///
    /// # Errors
    /// The shard's refusal; `NOT_COORDINATOR` and `COORDINATOR_LOAD_IN_PROGRESS` where it does not serve.
    pub(crate) fn submit<C: ShardCommand>(
        &mut self,
        now: Now,
        fx: &mut Effects,
        shard: i32,
        ticket: Option<Ticket>,
        command: C,
    ) -> Result<(), ErrorCode> {
        let Parts { shards, partitions, env } = C::Shard::parts(self);
        let cx = &mut env.cx(now, fx);
        let (id, answers) = submit_to_shard(shards, partitions, cx, shard, ticket, command)?;
        self.agenda.look_at(id);
        for (ticket, answer) in answers {
            self.answered::<C::Shard>(fx, ticket, answer);
        }
        Ok(())
    }

    /// Asks a shard that is known to serve. The answer leaves by itself.
    pub(crate) fn ask_shard(
        &mut self,
        now: Now,
        fx: &mut Effects,
        shard: i32,
        ticket: Ticket,
        command: impl ShardCommand,
    ) {
        let submitted = self.submit(now, fx, shard, Some(ticket), command);
        submitted.expect("a shard that was found is serving and puts errors into its answer");
    }

    /// Asks several shards. The response, which begins as `empty`, leaves when all have answered.
    pub(crate) fn ask_shards<S>(
        &mut self,
        now: Now,
        fx: &mut Effects,
        ticket: Ticket,
        empty: Response,
        parts: Vec<Part<S>>,
    ) -> Option<Response>
    where
        S: Coordinator<Command: ShardCommand<Shard = S>>,
    {
        if parts.is_empty() {
            return Some(empty);
        }
        S::gathers(self).begin(ticket, parts.len(), empty);
        for part in parts {
            match part {
                Part::Ask(shard, command) => self.ask_shard(now, fx, shard, ticket, command),
                Part::Known(answer) => self.answered::<S>(fx, ticket, *answer),
            }
        }
        None
    }

    /// A shard has answered.
    pub(crate) fn answered<S: Coordinator>(&mut self, fx: &mut Effects, ticket: Ticket, answer: S::Answer) {
        let Some(answer) = S::answer_whole(self, fx, ticket, answer) else { return };
        if let Some(response) = S::gathers(self).take_in(ticket, |response| S::add(response, answer)) {
            self.answer(fx, ticket, response);
        }
    }

    /// This node leads a partition from now on, which may be that of a shard.
    pub(crate) fn begin_shard(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        let topic = &*self.partitions[&id].name.topic;
        if let Some(host) = HOSTS.iter().find(|host| host.topic == topic) {
            (host.begin)(self, id);
            (host.load)(self, now, fx, id);
        }
    }

    /// This node leads a partition as before, and its log was away for a moment.
    pub(crate) fn begin_shard_again(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        let is_led = self.partitions[&id].leadership().is_some();
        if is_led && !HOSTS.iter().any(|host| (host.has)(self, id)) {
            self.begin_shard(now, fx, id);
        }
    }

    /// The disk has brought records of a partition, which may be that of a shard.
    pub(crate) fn load_shard(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        if let Some(host) = HOSTS.iter().find(|host| (host.has)(self, id)) {
            (host.load)(self, now, fx, id);
        }
    }

    /// The marks of a partition may have moved, which may be that of a shard.
    pub(crate) fn commit_shard(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        if let Some(host) = HOSTS.iter().find(|host| (host.has)(self, id)) {
            (host.load)(self, now, fx, id);
            (host.commit)(self, fx, id);
        }
    }

    /// A partition that a shard may live on is gone, or led by somebody else: whoever waits there has to look elsewhere.
    pub(crate) fn unload_shard(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        self.repairs.unloadable.remove(&id);
        if let Some(host) = HOSTS.iter().find(|host| (host.has)(self, id)) {
            (host.unload)(self, now, fx, id);
        }
    }

    /// Reads on in a shard's log; serves the shard once its end is reached.
    fn load<S: Coordinator>(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        if self.repairs.unloadable.contains(&id) {
            return;
        }
        let Parts { shards, partitions, env } = S::parts(self);
        let loaded = load_shard(shards, partitions, &mut env.cx(now, fx), id);
        match loaded {
            Ok(false) if !S::serves_early(self, id.partition) => {}
            Ok(_) => {
                S::on_loaded(self, now, fx, id);
                self.maybe_find_coordinators(now, fx);
            }
            Err(code) => self.refuse_log(fx, id, code),
        }
    }

    /// Tells what is committed by now.
    fn commit<S: Coordinator>(&mut self, fx: &mut Effects, id: TopicIdPartition) {
        let high_watermark = self.partitions[&id].high_watermark();
        let Some(hosted) = S::parts(self).shards.hosted_mut(id.partition) else { return };
        let committed = hosted.commit(high_watermark);
        S::on_committed(self, id.partition, &committed.records);
        for (ticket, answer) in committed.answers {
            self.answered::<S>(fx, ticket, answer);
        }
    }

    fn unload<S: Coordinator>(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        for (ticket, answer) in S::on_unloaded(self, now, fx, id.partition) {
            self.answered::<S>(fx, ticket, answer);
        }
    }

    /// Answers who waits for a coordinator once all of them are open and loaded.
    fn maybe_find_coordinators(&mut self, now: Now, fx: &mut Effects) {
        let topics = HOSTS.iter().filter_map(|host| self.env.image.topic(host.topic));
        let ids: Vec<_> = topics.map(|topic| topic.id).collect();
        let is_opening = self.opening.iter().any(|id| ids.contains(&id.topic_id));
        if !is_opening && !HOSTS.iter().any(|host| (host.is_loading)(self)) {
            api::find_coordinators(self, now, fx, false);
        }
    }
}
