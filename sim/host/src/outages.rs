//! Outages that hit only one kind of request, so that one client of a process falls behind the others.

use klamm_sim::clock::Time;
use klamm_sim::workload::Stage;
use klamm_wire::messages::Request;

use crate::state::{Crash, Slot};

/// A time in which each connection breaks that carries certain requests, or their responses. It ends when the faults do.
#[derive(Clone, Copy, Debug)]
pub struct Outage {
    /// The earliest start.
    pub from: Time,
    /// Whether a request starts the outage.
    pub starts: fn(&Stage, &Request) -> bool,
    /// Whether a request is lost.
    pub hits: fn(&Stage, &Request) -> bool,
    pub lasts_ms: u64,
    pub aftermath: Aftermath,
}

/// What happens to the process at the first such request after its outage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Aftermath {
    Recovery,
    Crash,
    DiskLoss,
}

impl Slot {
    /// Whether this request, or its response, is lost.
    pub(crate) fn loses(&mut self, stage: &mut Stage, process: usize, request: &Request) -> bool {
        let (Some(&outage), Some(running)) = (self.process.outages.front(), &mut self.running) else {
            return false;
        };
        if stage.is_healed() {
            return false;
        }

        if running.outage_until.is_none() && outage.from <= stage.now() && (outage.starts)(stage, request) {
            running.outage_until = Some(stage.now().after_ms(outage.lasts_ms));
        }
        let Some(until) = running.outage_until.filter(|_| (outage.hits)(stage, request)) else {
            return false;
        };

        if until <= stage.now() {
            self.process.outages.pop_front();
            running.outage_until = None;
            if outage.aftermath == Aftermath::Recovery {
                return false;
            }
            running
                .crash
                .get_or_insert(Crash { down_ms: 10, loses_store: outage.aftermath == Aftermath::DiskLoss });
        }
        stage.trace(process, || format!("loses a connection in an outage of {}", request.api_key().name()));
        true
    }
}
