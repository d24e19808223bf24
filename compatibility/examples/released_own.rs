//! A fault, a check and a client of your own, without a change of the simulator. Copy this file and begin with it.
//!
//!     cargo run -p klamm-sim --example own
//!
//! The fault hunts leaders: it kills whoever leads a partition of the workload. The check says what nobody may ever see: a high watermark
//! behind the end of its log. The client asks a machine again and again which versions it speaks.

use klamm_sim::additions::{Additions, OwnCheck, OwnFault};
use klamm_sim::clients::{ClientEffect, ClientInput, SimClient};
use klamm_sim::clock::Time;
use klamm_sim::ledger::Ledger;
use klamm_sim::random::Stream;
use klamm_sim::run::{Options, run_with};
use klamm_sim::swarm::Size;
use klamm_sim::world::World;
use klamm_wire::ApiKey;
use klamm_wire::frame::RequestHeader;
use klamm_wire::messages::ApiVersionsRequest;

const HUNTER: OwnFault = OwnFault { name: "leader-hunt", gap_ms: 1_000, strike: hunt };
const MARKS: OwnCheck = OwnCheck { name: "high watermarks", look: marks_lie_in_their_logs };

fn hunt(world: &mut World, random: &mut Stream) -> Option<String> {
    let leads = |replica: &klamm_sim::additions::Replica| {
        replica.leads.is_some() && !replica.partition.topic.starts_with("__")
    };
    let leaders: Vec<usize> = world.replicas().filter(leads).map(|replica| replica.node).collect();
    if leaders.is_empty() {
        return None;
    }
    let (node, down_ms) = (*random.pick(&leaders), random.scaled(10, 2_000));
    world.kill_for(node, down_ms);
    Some(format!("n{node} for {down_ms} ms"))
}

fn marks_lie_in_their_logs(world: &World) -> Result<(), String> {
    match world.replicas().find(|replica| replica.high_watermark > replica.end) {
        None => Ok(()),
        Some(replica) => Err(format!("n{} has {replica:?}", replica.node)),
    }
}

/// Asks the first machine which versions it speaks, ten times a second.
#[derive(Clone, Debug)]
struct Asker {
    next_at: Time,
    /// Connections are never called the same twice.
    link: u32,
    is_connected: bool,
    asked: i32,
    answered: i32,
    ends: bool,
}

impl SimClient for Asker {
    fn handle(&mut self, now: Time, input: ClientInput, _: &mut Ledger, fx: &mut Vec<ClientEffect>) {
        match input {
            ClientInput::Wake if !self.ends && now >= self.next_at => {
                self.next_at = now.after_ms(100);
                if self.is_connected {
                    self.asked += 1;
                    let header = RequestHeader {
                        api_key: ApiKey::ApiVersions,
                        api_version: 0,
                        correlation_id: self.asked,
                        client_id: None,
                    };
                    let request = Box::new(ApiVersionsRequest::default().into());
                    fx.push(ClientEffect::Send(self.link, header, request));
                } else {
                    fx.push(ClientEffect::Close(self.link));
                    self.link += 1;
                    fx.push(ClientEffect::Connect(self.link, 0));
                }
            }
            ClientInput::Connected(link) => self.is_connected = link == self.link,
            ClientInput::Closed(link) if link == self.link => self.is_connected = false,
            ClientInput::Response { .. } => self.answered += 1,
            ClientInput::Wake | ClientInput::Closed(_) => {}
        }
    }

    fn next_deadline(&self) -> Option<Time> {
        (!self.ends).then_some(self.next_at)
    }

    fn wind_down(&mut self, _: Time) {
        self.ends = true;
    }

    fn is_done(&self) -> bool {
        true
    }

    fn describe(&self) -> String {
        format!("asker: {} of {} questions answered", self.answered, self.asked)
    }

    fn clone_box(&self) -> Box<dyn SimClient> {
        Box::new(self.clone())
    }
}

fn asker(_: u64, now: Time) -> Box<dyn SimClient> {
    Box::new(Asker { next_at: now, link: 0, is_connected: false, asked: 0, answered: 0, ends: false })
}

fn main() {
    let additions = Additions { faults: vec![HUNTER], checks: vec![MARKS], clients: vec![asker] };
    let options = Options { size: Size::Many, ..Options::default() };
    for seed in 1..=5 {
        let outcome = run_with(seed, &options, &additions);
        match outcome.failure {
            None => println!("seed {seed}: every promise kept, {} records acknowledged", outcome.records.0),
            Some(violation) => println!("seed {seed}: {violation}"),
        }
    }
}

/// Goal: what is added from outside takes part. Method: the fault strikes, and a check that is never content ends the run.
#[test]
fn what_is_added_takes_part() {
    let options =
        Options { size: Size::Many, trace: Some(klamm_sim::trace::Detail::States), ..Options::default() };
    let mut additions = Additions { faults: vec![HUNTER], checks: vec![MARKS], clients: vec![asker] };
    let outcome = run_with(1, &options, &additions);
    assert!(outcome.failure.is_none(), "{:?}", outcome.failure);
    let trace = outcome.trace.expect("it was asked for").render();
    assert!(trace.contains("** leader-hunt: n"), "the fault never struck");
    additions.checks.push(OwnCheck { name: "never content", look: |_| Err("something".to_owned()) });
    let violation = run_with(1, &options, &additions).failure.expect("it is never content");
    assert_eq!((violation.check.code(), violation.object.as_str()), ("OWN", "never content"));
}
