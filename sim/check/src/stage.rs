//! One step of a world: what a node is given, and everything that follows at once.

use std::collections::VecDeque;
use std::sync::Arc;

use klamm_core::disk::{DiskOp, LogOp, Owner};
use klamm_core::edge::{
    Address, Channel, Effect, Effects, Input, ListenerKind, Peer, PeerRequest, Purpose, Reply, Request,
};
use klamm_core::event::{Event, Reason};
use klamm_sim::panics;
use klamm_wire::messages::Response;

use crate::classic::ClassicMember;
use crate::link::{CLIENT, Link, LinkId, MEMBER, Sealed, name};
use crate::machine::Machine;
use crate::member::Member;
use crate::transactor::TIMEOUT_MS;
use crate::world::{Mishap, Traffic, World};
use crate::writer;

/// A broker alone serves when it has waited so often, or something is wrong.
const WAITS_TO_SERVE_MAX: u32 = 100;

/// A world while something happens in it.
pub(crate) struct Stage<'a> {
    world: &'a mut World,
    /// What nodes are told next.
    agenda: VecDeque<(u8, Input)>,
    /// What nodes have observed, in order.
    pub(crate) observed: Vec<(u8, Event)>,
    /// A broker that starts: the metadata comes to it at once, and it says at once where its replicas lie.
    pub(crate) hurries: Option<u8>,
}

impl<'a> Stage<'a> {
    pub(crate) fn new(world: &'a mut World) -> Self {
        Self { world, agenda: VecDeque::new(), observed: Vec::new(), hurries: None }
    }

    /// The process of a machine begins. A broker takes its time until it serves, if nobody has to help it.
    pub(crate) fn start(&mut self, index: u8) {
        self.tell(index, Input::Start);
        if self.world.machines.len() == 1 {
            self.serve(index);
        }
    }

    /// Waits until a machine serves.
    pub(crate) fn serve(&mut self, index: u8) {
        for _ in 0..WAITS_TO_SERVE_MAX {
            if self.machine(index).node.is_serving() {
                return;
            }
            self.wait(index);
        }
        self.world.truth.on_panic(index, "it does not serve");
    }

    /// The client sends its next batch, or goes on with its transaction.
    pub(crate) fn write(&mut self) {
        let request = match (&mut self.world.writer, &mut self.world.transactor) {
            (Some(writer), _) => writer.send(),
            (None, Some(transactor)) => transactor.send(),
            (None, None) => unreachable!("there is a client"),
        };
        self.post(CLIENT, 0, None, request);
    }

    /// The client commits its transaction or aborts it.
    pub(crate) fn end(&mut self, commit: bool) {
        let transactor = self.world.transactor.as_mut().expect("there is a client");
        let request = transactor.end(commit);
        self.post(CLIENT, 0, None, request);
    }

    /// More time passes than a transaction may take, and its coordinator looks for such.
    pub(crate) fn expire(&mut self, index: u8) {
        let machine = self.machine(index);
        machine.wall_ms += i64::from(TIMEOUT_MS) + 1;
        let looks_at = machine.now.after_ms(World::TIMEOUT_CHECK_MS);
        while self.machine(index).now < looks_at && !self.world.truth.is_broken() {
            self.wait(index);
        }
    }

    /// A member of a group says something to its coordinator.
    pub(crate) fn beat(&mut self, index: u8, say: fn(&mut Member) -> PeerRequest) {
        let request = say(&mut self.world.members[usize::from(index)]);
        self.post(MEMBER + index, 0, None, request);
    }

    /// A member of a classic group says something to its coordinator.
    pub(crate) fn say(&mut self, index: u8, say: fn(&mut ClassicMember) -> PeerRequest) {
        let group = self.world.classic.as_mut().expect("there is a group");
        let request = say(&mut group.members[usize::from(index)]);
        self.post(MEMBER + index, 0, None, request);
    }

    /// Somebody takes a member out of its group.
    pub(crate) fn expel(&mut self, index: u8) {
        let group = self.world.classic.as_ref().expect("there is a group");
        self.request(group.members[usize::from(index)].expel());
    }

    /// A client asks the first machine for something, which is answered at once.
    pub(crate) fn request(&mut self, request: PeerRequest) {
        self.post(CLIENT, 0, None, request);
        let id = self.current(CLIENT, 0, None).expect("it was just posted");
        self.ask(id);
    }

    /// The clock of a machine goes on to the next deadline of its node.
    pub(crate) fn wait(&mut self, index: u8) {
        if self.machine(index).wait() {
            self.tell(index, Input::Wake);
        }
    }

    /// A process is killed, or loses its power, and the next one starts.
    pub(crate) fn restart(&mut self, index: u8, keeps_power: bool) {
        let machine = self.machine(index);
        if !keeps_power {
            machine.disk.lose_power();
        }
        machine.restart();
        self.world.is_slow = false;
        self.world.owed.retain(|id| id.to != index);
        let links: Vec<LinkId> = self.world.links.keys().copied().collect();
        for id in links {
            if id.from == index {
                self.abandon(id);
            } else if id.to == index {
                let link = self.link(id);
                link.requests.clear();
                (link.is_open, link.is_cut, link.owed) = (false, true, 0);
                self.tidy(id);
            }
        }
        if self.world.replicas.is_some() {
            return self.rejoin(index);
        }
        self.start(index);
    }

    /// Cuts a machine off, or nobody.
    pub(crate) fn isolate(&mut self, index: Option<u8>) {
        self.world.isolated = index;
        self.settle();
    }

    /// The disk ends the syncs it has begun.
    pub(crate) fn sync(&mut self, index: u8) {
        for op in core::mem::take(&mut self.machine(index).syncing) {
            self.run_disk(index, op);
        }
        self.settle();
        self.world.is_slow &= self.is_syncing(index);
    }

    /// The oldest request of a connection arrives, and the answer, if it is given at once.
    pub(crate) fn ask(&mut self, id: LinkId) {
        self.arrive(id);
        if self.world.links.get(&id).is_some_and(|link| !link.answers.is_empty()) {
            self.answer(id);
        }
    }

    /// The same, and the disk takes its time until nothing is left to sync.
    pub(crate) fn ask_slowly(&mut self, id: LinkId) {
        self.world.is_slow = true;
        self.ask(id);
        self.world.is_slow = self.is_syncing(id.to);
    }

    fn is_syncing(&self, index: u8) -> bool {
        !self.world.machines[usize::from(index)].syncing.is_empty()
    }

    /// The oldest request of a connection arrives.
    pub(crate) fn arrive(&mut self, id: LinkId) {
        let link = self.link(id);
        let request = link.requests.pop_front().expect("something is under way");
        if !core::mem::replace(&mut link.is_open, true) {
            let kind = listener_of(id.purpose);
            let peer = Peer { host: name(id.from).into(), listener: World::listener(kind), kind };
            self.agenda.push_back((id.to, Input::Opened(id.connection(), peer)));
        }
        self.link(id).owed += u8::from(id.purpose.is_none());
        let PeerRequest { header, body } = request.content.clone();
        let batches = writer::inspect(&body);
        let request = Request { header, body, batches };
        self.agenda.push_back((id.to, Input::Request(id.connection(), request)));
        self.settle();
        self.tidy(id);
        self.settle();
    }

    /// An answer arrives, and with it what is known by now, if that is how it is told.
    pub(crate) fn hear(&mut self, id: LinkId) {
        let is_news = self.traffic(id) == Traffic::LateNews;
        self.answer(id);
        while is_news && self.world.links.get(&id).is_some_and(|link| !link.answers.is_empty()) {
            self.answer(id);
        }
    }

    /// The oldest answer on a connection arrives.
    pub(crate) fn answer(&mut self, id: LinkId) {
        let link = self.link(id);
        let answer = link.answers.pop_front().expect("something is under way");
        let (correlation_id, response) = answer.content.clone();
        link.waiting.retain(|waiting| *waiting != correlation_id);
        match id.purpose {
            Some(purpose) => {
                let channel = channel_to(id.to, purpose);
                self.agenda.push_back((id.from, Input::Answered(channel, correlation_id, response)));
            }
            None => self.tell_client(id, Some((correlation_id, &response))),
        }
        self.tidy(id);
        self.settle();
    }

    /// A connection breaks for the one who asks. What it has sent may still arrive.
    pub(crate) fn cut(&mut self, id: LinkId) {
        let through = self.link(id).waiting.back().copied();
        self.abandon(id);
        if let Some(through) = through {
            self.lose(id, through);
        }
        self.settle();
    }

    pub(crate) fn world(&self) -> &World {
        self.world
    }

    pub(crate) fn machine(&mut self, index: u8) -> &mut Machine {
        Arc::make_mut(&mut self.world.machines[usize::from(index)])
    }

    fn link(&mut self, id: LinkId) -> &mut Link {
        self.world.links.get_mut(&id).expect("connections that are named exist")
    }

    /// The one who asks does not listen any more.
    pub(crate) fn abandon(&mut self, id: LinkId) {
        let link = self.link(id);
        link.is_abandoned = true;
        link.answers.clear();
        link.waiting.clear();
        self.tidy(id);
    }

    /// Tells both ends that nothing comes any more, when that is so.
    fn tidy(&mut self, id: LinkId) {
        let Some(link) = self.world.links.get(&id) else { return };
        if link.is_abandoned && link.requests.is_empty() {
            if link.is_open {
                self.agenda.push_back((id.to, Input::Closed(id.connection())));
            }
            if link.owed > 0 && id.purpose.is_none() {
                self.world.owed.insert(id);
            }
            self.world.links.remove(&id);
        } else if link.is_cut && link.answers.is_empty() {
            let through = link.waiting.back().copied();
            self.world.links.remove(&id);
            if let Some(through) = through {
                self.lose(id, through);
            }
        }
    }

    /// The one who asks hears that answers are lost.
    fn lose(&mut self, id: LinkId, through: i32) {
        match id.purpose {
            Some(purpose) => {
                self.agenda.push_back((id.from, Input::Disconnected(channel_to(id.to, purpose), through)));
            }
            None => self.tell_client(id, None),
        }
    }

    /// A client is answered, or hears that all its answers are lost.
    fn tell_client(&mut self, id: LinkId, answer: Option<(i32, &Response)>) {
        if let Some(member) = id.from.checked_sub(MEMBER).filter(|_| id.from != CLIENT) {
            let response = answer.map(|(_, response)| response);
            match &mut self.world.classic {
                Some(group) => group.members[usize::from(member)].on_answer(response),
                None => self.world.members[usize::from(member)].on_answer(response),
            }
            // A member connects anew each time, so that a node which has heard nothing new is as it was.
            if answer.is_some() {
                self.abandon(id);
            }
        } else if let Some(transactor) = &mut self.world.transactor {
            transactor.on_answer(answer.map(|(_, response)| response));
            if answer.is_some() {
                self.abandon(id);
            }
        } else if let Some(writer) = &mut self.world.writer {
            match answer {
                Some((correlation_id, response)) => writer.on_answer(correlation_id, response),
                None => writer.on_lost(),
            }
        }
    }

    fn tell(&mut self, index: u8, input: Input) {
        self.agenda.push_back((index, input));
        self.settle();
    }

    /// Goes on until everybody rests and nothing is under way but what a model looks at.
    pub(crate) fn settle(&mut self) {
        loop {
            while let Some((index, input)) = self.agenda.pop_front() {
                self.handle(index, input);
            }
            let at_once = self.world.links.iter().find(|(id, link)| {
                let is_under_way = match self.traffic(**id) {
                    Traffic::AtOnce => !(link.requests.is_empty() && link.answers.is_empty()),
                    Traffic::LateAnswers | Traffic::LateNews => !link.requests.is_empty(),
                    Traffic::Explored | Traffic::Lost => false,
                };
                is_under_way && self.world.is_passable(**id)
            });
            match at_once
                .map(|(id, link)| (*id, link.answers.is_empty() || self.traffic(*id) != Traffic::AtOnce))
            {
                Some((id, true)) => self.arrive(id),
                Some((id, false)) => self.answer(id),
                None => break,
            }
        }
        // What a node still has to answer waits for its disk, or for other members of a group.
        let World { machines, owed, classic, .. } = &mut *self.world;
        owed.retain(|id| classic.is_some() || !machines[usize::from(id.to)].syncing.is_empty());
    }

    fn traffic(&self, id: LinkId) -> Traffic {
        match self.hurries {
            Some(index)
                if index == id.from && matches!(id.purpose, Some(Purpose::Metadata | Purpose::Isr)) =>
            {
                Traffic::AtOnce
            }
            _ => self.world.rules.traffic(id.purpose),
        }
    }

    fn handle(&mut self, index: u8, input: Input) {
        if self.world.truth.is_broken() {
            return;
        }
        let mut effects = Effects::new();
        let machine = self.machine(index);
        if let Err(message) = panics::catch(|| machine.handle(input, &mut effects)) {
            return self.world.truth.on_panic(index, &message);
        }
        for effect in effects {
            self.perform(index, effect);
        }
    }

    fn perform(&mut self, index: u8, effect: Effect) {
        match effect {
            Effect::Disk(op) => {
                let rules = &self.world.rules;
                let takes_time = self.world.is_slow || !rules.mishaps.contains(&Mishap::SlowDisk);
                let is_slow =
                    matches!(op.owner, Owner::Log(log, LogOp::Sync { .. }) if (rules.slow_syncs)(log));
                if is_slow && takes_time {
                    return self.machine(index).syncing.push_back(op);
                }
                self.run_disk(index, op);
            }
            Effect::Job(job) => {
                let done = job.run();
                self.agenda.push_back((index, Input::Job(job, done)));
            }
            Effect::Send(channel, address, request) => self.send(index, channel, &address, *request),
            Effect::Disconnect(channel) => {
                let to = u8::try_from(channel.node - 1).expect("few machines");
                if let Some(id) = self.current(index, to, Some(channel.purpose)) {
                    self.abandon(id);
                }
            }
            Effect::Reply(connection, reply) => {
                let id = self.world.links.keys().find(|id| id.to == index && id.connection() == connection);
                if let Some(id) = id.copied() {
                    self.reply(id, reply);
                }
            }
            Effect::Close(connection, _) => {
                let id = self.world.links.keys().find(|id| id.to == index && id.connection() == connection);
                if let Some(id) = id.copied() {
                    let link = self.link(id);
                    link.requests.clear();
                    (link.is_open, link.is_cut, link.owed) = (false, true, 0);
                    self.tidy(id);
                }
            }
            // Nobody logs in.
            Effect::Admit(..) => {}
            Effect::Observe(event) => {
                let machine = &self.world.machines[usize::from(index)];
                self.world.truth.on_event(index, machine, &event);
                self.observed.push((index, event));
            }
            Effect::Halt(Reason::Shutdown) => {}
            Effect::ExchangeStores(..) | Effect::CheckStores(..) => unreachable!("nobody speaks TLS here"),
            Effect::MeasureWork(_) => unreachable!("nobody has a quota here"),
            Effect::Negotiate(..) => unreachable!("there is no Kerberos here"),
            Effect::CheckToken(..) => unreachable!("nobody logs in here"),
            Effect::Surveyed(..) => unreachable!("nobody reads figures here"),
            Effect::SetLogLevel(..) => unreachable!("nobody reads logs here"),
            Effect::Halt(reason) => {
                let why = match &reason {
                    Reason::Shutdown => "it shut down",
                    Reason::LogDirFailed { .. } => "its last log directory failed",
                    Reason::Refused(why) => why,
                };
                self.world.truth.on_panic(index, why);
            }
        }
    }

    fn run_disk(&mut self, index: u8, op: DiskOp) {
        let result = self.machine(index).disk.run(&op);
        self.agenda.push_back((index, Input::Disk(op, result)));
    }

    fn reply(&mut self, id: LinkId, reply: Reply) {
        let link = self.link(id);
        link.owed = link.owed.saturating_sub(1);
        if let Some(body) = reply.body.filter(|_| !link.is_abandoned) {
            link.answers.push_back(Sealed::new((reply.correlation_id, body)));
        }
    }

    /// The connection that is in use.
    pub(crate) fn current(&self, from: u8, to: u8, purpose: Option<Purpose>) -> Option<LinkId> {
        let is_current = |(id, link): &(&LinkId, &Link)| {
            (id.from, id.to, id.purpose) == (from, to, purpose) && !link.is_abandoned
        };
        self.world.links.iter().find(is_current).map(|(id, _)| *id)
    }

    fn send(&mut self, from: u8, channel: Channel, address: &Address, request: PeerRequest) {
        if self.world.rules.traffic(Some(channel.purpose)) != Traffic::Lost {
            self.post(from, World::machine_at(address), Some(channel.purpose), request);
        }
    }

    pub(crate) fn post(&mut self, from: u8, to: u8, purpose: Option<Purpose>, request: PeerRequest) {
        let id = self.current(from, to, purpose).unwrap_or_else(|| {
            let id = |number| LinkId { from, to, purpose, number };
            let is_free = |id: &LinkId| !self.world.links.contains_key(id) && !self.world.owed.contains(id);
            (0..).map(id).find(is_free).expect("few connections")
        });
        let link = self.world.links.entry(id).or_default();
        link.waiting.push_back(request.header.correlation_id);
        // If the other end went away and the sender has not heard it yet, it hears that this is lost, too.
        if !link.is_cut {
            link.requests.push_back(Sealed::new(request));
        }
    }
}

impl Drop for Stage<'_> {
    /// A step is over: what has changed is told apart from what was.
    fn drop(&mut self) {
        for machine in &mut self.world.machines {
            if let Some(machine) = Arc::get_mut(machine) {
                machine.seal();
            }
        }
    }
}

fn channel_to(index: u8, purpose: Purpose) -> Channel {
    Channel { node: i32::from(index) + 1, purpose }
}

fn listener_of(purpose: Option<Purpose>) -> ListenerKind {
    match purpose {
        None
        | Some(
            Purpose::Replica | Purpose::Markers | Purpose::Verification | Purpose::Shares | Purpose::Survey,
        ) => ListenerKind::Broker,
        _ => ListenerKind::Controller,
    }
}
