//! The connections that carry HTTP, on the same kind of network as Kafka's.
//!
//! A pipe keeps its order and loses only its end. So the packets carry no content: each one that arrives stands for the oldest
//! part in transit.

use klamm_core::edge::ListenerKind;
use klamm_service::{Bytes, CloseReason, ExchangeId};
use klamm_sim::network::{Caller, Change, Direction, Packet, PacketToken, Sending, Stamp};
use klamm_sim::random::Stream;
use klamm_sim::workload::Stage;

use crate::state::{Delivery, End, Exchange, Host, Part, Side, TaskRef, Timer, Writing};

/// An end gives up on a connection that has made no progress for this long, as TCP does.
const KEEPALIVE_MS: u64 = 5_000;
/// While a process has an HTTP fault, the chance that a part triggers it.
const FAULT_CHANCE: u32 = 100_000;

fn direction(sender: Side) -> Direction {
    if sender == Side::Client { Direction::Up } else { Direction::Down }
}

impl Host {
    pub(super) fn connect(&mut self, stage: &mut Stage, at: TaskRef, id: ExchangeId, server: usize) -> usize {
        self.last_link += 1;
        let caller = Caller::Client(at.process, self.last_link);
        let (connection, sending) = self.network.connect(stage.now(), caller, server, ListenerKind::Broker);
        let client = End { process: at.process, is_open: true, owner: Some((at.task, id)), ..End::default() };
        let ends = [client, End { process: server, ..End::default() }];
        self.exchanges.insert(
            connection,
            Exchange { ends, is_connected: false, unsent: Vec::new(), has_response: false },
        );
        self.on_sending(stage, sending);
        let probe_at = stage.now().after_ms(KEEPALIVE_MS);
        self.set_timer(stage, probe_at, Timer::Keepalive(connection));
        connection
    }

    fn on_sending(&mut self, stage: &mut Stage, sending: Sending) {
        if let Sending::Arrives((time, token)) = sending {
            self.set_timer(stage, time, Timer::Packet(token));
        }
    }

    fn transmit(&mut self, stage: &mut Stage, connection: usize, sender: Side, packet: Packet) {
        self.network.slowdown = stage.network().slowdown;
        let sending = self.network.send(stage.now(), connection, direction(sender), packet, Stamp::default());
        self.on_sending(stage, sending);
    }

    fn send_closed(&mut self, stage: &mut Stage, connection: usize, sender: Side) {
        let sending = self.network.send_closed(stage.now(), connection, direction(sender));
        self.on_sending(stage, sending);
    }

    pub(super) fn send(&mut self, stage: &mut Stage, connection: usize, sender: Side, part: Part) {
        let (now, Some(exchange)) = (stage.now(), self.exchanges.get_mut(&connection)) else { return };
        if sender == Side::Client && !exchange.is_connected {
            return exchange.unsent.push(part);
        }
        let bytes = if let Part::Data(bytes, _) = &part { bytes.clone() } else { Bytes::new() };
        exchange.ends[sender as usize].in_transit.push_back((now, part));
        let troubled =
            exchange.ends.iter().map(|end| end.process).find(|it| now < self.slots[*it].http_fails_until);
        self.transmit(stage, connection, sender, Packet::RequestFrame(bytes));
        if let Some(random) = troubled.map(|process| &mut self.slots[process].random)
            && random.chance(FAULT_CHANCE)
        {
            let random = &mut Stream::new(random.bits(), "http fault");
            self.disturb(stage, connection, random);
        }
    }

    pub(crate) fn on_packet(&mut self, stage: &mut Stage, token: PacketToken) {
        let packet = match self.network.arrive(stage.now(), token) {
            Ok(Some((packet, _))) => packet,
            Ok(None) => return,
            Err(later) => return self.set_timer(stage, later, Timer::Packet(token)),
        };
        let (connection, side) =
            (token.connection, if token.direction == Direction::Up { Side::Server } else { Side::Client });
        let Some(exchange) = self.exchanges.get_mut(&connection) else { return };
        let part = match packet {
            Packet::Open => return self.on_open(stage, connection),
            Packet::Accepted => {
                exchange.is_connected = true;
                let unsent = std::mem::take(&mut exchange.unsent);
                return unsent.into_iter().for_each(|part| self.send(stage, connection, Side::Client, part));
            }
            Packet::Closed => closed(exchange, "the connection was reset"),
            _ => exchange.ends[side.other() as usize].in_transit.pop_front().expect("a packet is a part").1,
        };
        exchange.has_response |= matches!(part, Part::Response(_));
        self.receive(stage, connection, side, part);
    }

    fn receive(&mut self, stage: &mut Stage, connection: usize, side: Side, part: Part) {
        if let Some(end) = self.open_end(connection, side) {
            end.received.push_back(part);
            let process = end.process;
            self.deliver(stage, process, Delivery::Readable(connection, side));
        }
    }

    fn on_open(&mut self, stage: &mut Stage, connection: usize) {
        let server =
            &mut self.exchanges.get_mut(&connection).expect("it is opening").ends[Side::Server as usize];
        let slot = &self.slots[server.process];
        let listens = slot.process.listens && slot.running.as_ref().is_some_and(|it| it.shutdown.is_none());
        if listens && !self.network.is_refused(connection) {
            server.is_open = true;
            self.transmit(stage, connection, Side::Server, Packet::Accepted);
        } else {
            self.send_closed(stage, connection, Side::Server);
        }
    }

    /// Finishes one end of an exchange. With `aborts`, the other end learns of a failure.
    pub(crate) fn finish_end(&mut self, stage: &mut Stage, connection: usize, side: Side, aborts: bool) {
        let Some(end) = self.open_end(connection, side) else { return };
        end.is_open = false;
        end.received.clear();
        let process = end.process;
        if let Some((task, id)) = end.owner {
            self.task(TaskRef { process, task }).into_iter().for_each(|task| _ = task.exchanges.remove(&id));
        }
        if self.slots[process].running.as_ref().is_some_and(|running| running.shutdown.is_some()) {
            self.post_now(stage, process, Delivery::MaybeStop);
        }
        if aborts {
            self.send_closed(stage, connection, side);
        }
        let exchange = self.exchanges.get_mut(&connection).expect("its end was open");
        exchange.unsent.retain(|_| side == Side::Server);
        if exchange.ends.iter().all(|end| !end.is_open) {
            self.exchanges.remove(&connection);
            self.network.forget_caller(connection);
        }
    }

    fn open_ends_of(&self, process: usize) -> Vec<(usize, Side)> {
        let ends = self.exchanges.iter().flat_map(|(connection, exchange)| {
            [Side::Client, Side::Server].map(|side| (*connection, side, &exchange.ends[side as usize]))
        });
        ends.filter(|(.., end)| end.is_open && end.process == process)
            .map(|(it, side, _)| (it, side))
            .collect()
    }

    /// A process is gone. Part of what it has written is lost, and its peers may learn nothing.
    pub(crate) fn drop_exchanges(&mut self, stage: &mut Stage, process: usize) {
        for (connection, side) in self.open_ends_of(process) {
            let random = &mut self.slots[process].random;
            self.network.cut(connection, direction(side), random);
            let is_reset = random.chance(800_000);
            self.finish_end(stage, connection, side, is_reset);
        }
    }

    pub(crate) fn keep_alive(&mut self, stage: &mut Stage, connection: usize) {
        let now = stage.now();
        let is_stuck =
            |end: &End| end.in_transit.front().is_some_and(|(sent, _)| sent.after_ms(KEEPALIVE_MS) <= now);
        for side in [Side::Client, Side::Server] {
            let Some(exchange) = self.exchanges.get(&connection) else { return };
            let peer = &exchange.ends[side.other() as usize];
            let has_responded = side == Side::Client && peer.writing == Writing::Ended;
            let is_gone = !peer.is_open && peer.in_transit.is_empty() && !has_responded;
            if is_gone || !exchange.is_connected || exchange.ends.iter().any(is_stuck) {
                let part = closed(exchange, "the connection timed out");
                if !exchange.is_connected {
                    // The client is told that nothing was sent, so nothing may be.
                    self.exchanges.get_mut(&connection).expect("it was found above").unsent.clear();
                }
                self.receive(stage, connection, side, part);
            }
        }
        self.set_timer(stage, now.after_ms(KEEPALIVE_MS), Timer::Keepalive(connection));
    }

    /// Disturbs some of the open exchanges of a process.
    pub(crate) fn disturb_exchanges(&mut self, stage: &mut Stage, process: usize, random: &mut Stream) {
        for (connection, _) in self.open_ends_of(process) {
            if random.chance(500_000) {
                self.disturb(stage, connection, random);
            }
        }
    }

    fn disturb(&mut self, stage: &mut Stage, connection: usize, random: &mut Stream) {
        let way = *random.pick(&[Direction::Up, Direction::Down]);
        match random.weighted(&[6, 3, 1]) {
            0 => self.reset(stage, connection, random),
            1 => self.network.stall(connection, way, stage.now().after_ms(random.scaled(1, 3_000))),
            _ => _ = self.network.cut(connection, way, random),
        }
    }

    fn reset(&mut self, stage: &mut Stage, connection: usize, random: &mut Stream) {
        for side in [Side::Client, Side::Server] {
            self.network.cut(connection, direction(side), random);
            self.send_closed(stage, connection, side);
        }
    }

    pub(crate) fn on_links_changed(&mut self, stage: &mut Stage, change: Change, random: &mut Stream) {
        change.arrivals.into_iter().for_each(|arrival| self.on_sending(stage, Sending::Arrives(arrival)));
        change.resets.into_iter().for_each(|connection| self.reset(stage, connection, random));
    }
}

fn closed(exchange: &Exchange, why: &str) -> Part {
    Part::Closed(if exchange.is_connected {
        CloseReason::Lost(why.into())
    } else {
        CloseReason::NotSent(why.into())
    })
}
