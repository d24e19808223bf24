//! The active controller of a node: it decides while the quorum is led from here.

use alloc::vec::Vec;

use klamm_wire::messages::Response;
use klamm_wire::{ErrorCode, Str};

use crate::connection::Ticket;
use crate::controller::{Command, Controller, ControllerAnswer};
use crate::coordinator::{Hosted, submit};
use crate::edge::{Address, CloseReason, Effects, Purpose};
use crate::event::Reason;
use crate::flaw::Flaw;
use crate::image::MetadataImage;
use crate::node::{Node, Task};
use crate::sorted::SortedSet;
use crate::time::Now;
use crate::types::{BrokerId, ConnId, METADATA_PARTITION, TopicIdPartition};

impl Node {
    /// Whether this node decides what happens to the metadata.
    pub(crate) fn is_active_controller(&self) -> bool {
        self.metadata.hosted.is_some()
    }

    /// The active controller as far as this node knows, and where it is.
    pub(crate) fn controller_address(&self) -> Option<(BrokerId, Address)> {
        let me = self.env.config.node_id;
        match self.metadata.quorum.leader() {
            // Nobody dials itself.
            (Some(leader), _) if leader == me => {
                let address = Address { host: "localhost".into(), port: 0 };
                self.is_active_controller().then_some((me, address))
            }
            (Some(leader), _) => Some((leader, self.metadata.quorum.leader_address()?.clone())),
            (None, _) => None,
        }
    }

    /// Asks the controller. Answers leave when what they say is committed.
    ///
    /// # Errors
    /// The controller's refusal, for the caller to put into its response.
    pub(crate) fn submit_controller(
        &mut self,
        now: Now,
        fx: &mut Effects,
        ticket: Option<Ticket>,
        command: Command,
    ) -> Result<(), ErrorCode> {
        let hosted = self.metadata.hosted.as_mut().ok_or(ErrorCode::NOT_CONTROLLER)?;
        let partition = self.partitions.get_mut(&METADATA_PARTITION).ok_or(ErrorCode::NOT_CONTROLLER)?;
        let mut cx = self.env.cx(now, fx);
        let size = partition.log.size_bytes();
        let mut answers = submit(hosted, partition, &mut cx, ticket, command)?;
        if cx.config.has_flaw(Flaw::DeposedControllerWrites) {
            answers.extend(hosted.take_answers());
        }
        self.metadata.bytes_since_snapshot += partition.log.size_bytes() - size;
        self.agenda.look_at(METADATA_PARTITION);
        for (ticket, answer) in answers {
            self.controller_answered(fx, ticket, answer);
        }
        Ok(())
    }

    /// A broker's heartbeat came in over this connection.
    pub(crate) fn heard_broker_over(&mut self, broker: BrokerId, connection: ConnId) {
        if let Some(hosted) = &mut self.metadata.hosted {
            hosted.soft.heard_over(broker, connection);
        }
    }

    /// A connection over which a broker may have said that it lives has ended.
    pub(crate) fn maybe_lose_broker(&mut self, now: Now, fx: &mut Effects, connection: ConnId) {
        if let Some(hosted) = &mut self.metadata.hosted {
            hosted.soft.connection_lost(&mut self.env.cx(now, fx), connection);
        }
    }

    /// A connection to another node of the quorum cannot be made, or has broken.
    pub(crate) fn maybe_lose_voter(&mut self, now: Now, fx: &mut Effects, node: BrokerId) {
        if let Some(hosted) = &mut self.metadata.hosted {
            hosted.soft.unreachable(&mut self.env.cx(now, fx), node);
        }
    }

    /// The quorum is led from here, in an epoch of its own.
    pub(crate) fn begin_controller(&mut self, now: Now, fx: &mut Effects) {
        self.metadata.is_activating = true;
        self.maybe_host_controller(now, fx);
    }

    /// Lets the controller decide, once the image holds everything that was decided before.
    pub(crate) fn maybe_host_controller(&mut self, now: Now, fx: &mut Effects) {
        let is_caught_up = self.metadata.next() >= self.metadata.quorum.high_watermark();
        if !self.metadata.is_activating || !is_caught_up {
            return;
        }
        self.metadata.is_activating = false;
        let beginning = if self.env.image.is_empty() { self.beginning() } else { Ok(Vec::new()) };
        let beginning = match beginning {
            Ok(beginning) => beginning,
            Err(reason) => return self.halt(fx, Reason::Refused(reason)),
        };
        let machine = Controller::new(MetadataImage::clone(&self.env.image));
        self.metadata.hosted = Some(Hosted::new(machine));
        let submitted = self.submit_controller(now, fx, None, Command::Activate(beginning));
        assert_eq!(submitted, Ok(()), "a new controller refused its first command");
        self.on_controller_changed(now, fx);
    }

    /// Another node leads the quorum, or nobody: what was decided here and is not committed may never be, and who
    /// waits for it asks the next controller.
    pub(crate) fn end_controller(&mut self, now: Now, fx: &mut Effects) {
        let partition = self.partitions.get_mut(&METADATA_PARTITION).expect("the metadata log is open");
        partition.end_quorum_leadership();
        self.metadata.is_activating = false;
        let Some(mut hosted) = self.metadata.hosted.take() else { return };
        Controller::cancel_timers(&mut self.env.cx(now, fx));
        for (ticket, _) in hosted.resign() {
            self.refuse_as_not_controller(now, fx, ticket);
        }
    }

    /// Lets the one who asked ask somebody else: a broker is told so, for everybody else the answer is lost.
    fn refuse_as_not_controller(&mut self, now: Now, fx: &mut Effects, ticket: Ticket) {
        // Nothing is left that could be looked at.
        let _unanswered = self.access.take_asked(ticket);
        if self.connections.answer_not_controller(fx, ticket) {
            return;
        }
        match self.connections.own_channel(ticket.connection) {
            Some(channel) => self.lose_own(now, fx, channel),
            None => self.close_connection(fx, ticket.connection, CloseReason::NotController),
        }
    }

    /// There is a controller, or another one, or none: what waits for one is sent.
    pub(crate) fn on_controller_changed(&mut self, now: Now, fx: &mut Effects) {
        let Some((controller, _)) = self.controller_address() else { return };
        self.give_up_on_controllers_but(now, fx, controller);
        self.forward_again(now, fx);
        self.alter_retry_at = None;
        self.hurry_lifecycle(now, fx);
    }

    /// Waits no more for what other controllers were asked: one that was paused, or is cut off, answers when it is too
    /// late to keep a session.
    ///
    /// Kafka: `NodeToControllerRequestThread`, which disconnects from a controller that is not active any more.
    fn give_up_on_controllers_but(&mut self, now: Now, fx: &mut Effects, controller: BrokerId) {
        for channel in self.peers.waiting_for_others(&Purpose::OF_CONTROLLER, controller) {
            self.lose(now, fx, channel);
        }
    }

    /// What the controller was asked is decided and committed. Who created partitions hears of it when they
    /// can be written to.
    pub(crate) fn controller_answered(&mut self, fx: &mut Effects, ticket: Ticket, answer: ControllerAnswer) {
        match answer {
            ControllerAnswer::Response(response) => self.answer(fx, ticket, response),
            ControllerAnswer::Created(response) => self.answer_when_open(fx, ticket, response),
            ControllerAnswer::Done => {}
            ControllerAnswer::RaiseKraftVersion { request, version } => {
                self.agenda.add(Task::RaiseKraftVersion(ticket, version, request));
            }
        }
    }

    fn answer_when_open(&mut self, fx: &mut Effects, ticket: Ticket, response: Response) {
        let names: SortedSet<&Str> = match &response {
            Response::CreateTopics(created) => created.topics.iter().map(|topic| &topic.name).collect(),
            Response::CreatePartitions(created) => created.results.iter().map(|topic| &topic.name).collect(),
            _ => SortedSet::new(),
        };
        let topic_of = |id: &TopicIdPartition| self.env.image.topic_by_id(id.topic_id);
        let is_new = |id: &&TopicIdPartition| topic_of(id).is_some_and(|topic| names.contains(&topic.name));
        let waiting: SortedSet<TopicIdPartition> = self.opening.iter().filter(is_new).copied().collect();
        if waiting.is_empty() {
            return self.answer(fx, ticket, response);
        }
        self.held.push((waiting, ticket, response));
    }
}
