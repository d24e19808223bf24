//! Who has taken how much lately.

use core::time::Duration;

use klamm_wire::{F64, Str};

use super::limits::whole;
use super::{CONNECTED, Entity, Part, WORKED};
use crate::figures::{Aside, Throttling};
use crate::replica::Rate;
use crate::sorted::SortedMap;
use crate::time::Timestamp;
use crate::types::{ConnId, Ticket};

/// Those who share a quota. No part is the default: it stands for many who do not share.
pub(crate) type Payer = Entity;

/// What has to be done with the answer of a request.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Metered {
    /// It says for how many milliseconds its client has to wait.
    Late(i32),
    /// Its records count.
    Fetched(Payer, F64),
}

/// What a percent of a second is.
const MICROS_OF_PERCENT: f64 = 10_000.0;

/// So many payers are remembered before those are looked for that have taken nothing lately.
const REMEMBERED_MIN: usize = 1000;

/// Nobody waits longer for the time that his requests have taken. Kafka: `ClientRequestQuotaManager`.
const WORK_EXCESS_MAX: Duration = Duration::from_secs(1);

/// What was taken from this broker.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Rates {
    rates: SortedMap<(&'static str, Payer), Rate>,
    /// At how many payers the next look is due.
    look_at: usize,
    asked: SortedMap<Ticket, Metered>,
    /// Whose requests are not to take too long, by connection, with the microseconds of a second that they may.
    workers: SortedMap<ConnId, (Payer, u64)>,
    /// Whether the driver says how long requests take.
    pub(crate) measures_work: bool,
    /// For metrics.
    pub(crate) throttling: Aside<Throttling>,
}

impl Rates {
    /// Counts bytes; for how long it was too much.
    pub(crate) fn record(
        &mut self,
        now: Timestamp,
        (key, payer): (&'static str, Payer),
        bytes: u64,
        bytes_per_second: F64,
    ) -> Duration {
        let rate = self.rate(now, (key, payer.clone()));
        rate.record(now, bytes);
        let excess = rate.excess(now, whole(bytes_per_second));
        self.throttling.count(now, key, &payer, excess);
        excess
    }

    fn rate(&mut self, now: Timestamp, of: (&'static str, Payer)) -> &mut Rate {
        if self.rates.len() >= self.look_at.max(REMEMBERED_MIN) {
            self.rates.retain(|_, rate| !rate.has_passed(now));
            self.look_at = self.rates.len() * 2;
        }
        self.rates.entry(of).or_default()
    }

    /// Counts a connection, unless too many came from its address; then, for how long.
    ///
    /// Kafka: `ConnectionQuotas.recordIpConnectionMaybeThrottle`.
    pub(crate) fn connect(&mut self, now: Timestamp, address: &Str, per_second: u64) -> Duration {
        let payer = Payer { ip: Part::Named(address.clone()), ..Payer::default() };
        let rate = self.rate(now, (CONNECTED, payer.clone()));
        let excess = rate.excess_with(now, 1, per_second);
        if excess.is_zero() {
            rate.record(now, 1);
        }
        self.throttling.count(now, CONNECTED, &payer, excess);
        excess
    }

    /// Who pays for the time of the request that a connection begins now; `None` for one that is free.
    pub(crate) fn begin_work(&mut self, connection: ConnId, limit: Option<(Payer, F64)>) {
        match limit {
            Some((payer, percent)) => {
                let micros = whole(F64::from(percent.get() * MICROS_OF_PERCENT));
                self.workers.insert(connection, (payer, micros));
            }
            None => drop(self.workers.remove(&connection)),
        }
    }

    /// A request of this connection has taken so long.
    pub(crate) fn worked(&mut self, now: Timestamp, connection: ConnId, time: Duration) {
        if let Some((payer, _)) = self.workers.get(&connection).cloned() {
            let micros = u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
            self.rate(now, (WORKED, payer)).record(now, micros);
        }
    }

    /// For how long the requests of those who share this connection's quota have taken too much.
    pub(crate) fn excess_of_work(&mut self, now: Timestamp, connection: ConnId) -> Duration {
        let Some((payer, micros_per_second)) = self.workers.get(&connection).cloned() else {
            return Duration::ZERO;
        };
        let excess =
            self.rate(now, (WORKED, payer.clone())).excess(now, micros_per_second).min(WORK_EXCESS_MAX);
        self.throttling.count(now, WORKED, &payer, excess);
        excess
    }

    pub(crate) fn expect_answer(&mut self, ticket: Ticket, metered: Metered) {
        self.asked.insert(ticket, metered);
    }

    pub(crate) fn take_asked(&mut self, ticket: Ticket) -> Option<Metered> {
        if self.asked.is_empty() { None } else { self.asked.remove(&ticket) }
    }

    /// A connection is gone.
    pub(crate) fn forget(&mut self, connection: ConnId) {
        self.asked.retain(|ticket, _| ticket.connection != connection);
        self.workers.remove(&connection);
    }
}
