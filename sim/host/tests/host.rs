//! The simulated host keeps the contract of `klamm-service`, and reports services that break it.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use klamm_service::http::{Method, StatusCode};
use klamm_service::{
    Body, CloseReason, Collected, Collector, Cx, Event, Halt, Input, RequestHead, Service, Timestamp,
};
use klamm_sim_host::{Checker, Observation, Origin, Process, Simulation, Size, Stage, url};

type Behaviour = fn(&mut Script, &mut Cx<'_, ()>, Input<()>);

/// A service whose behaviour is a function.
#[derive(Clone, Debug)]
struct Script {
    behaviour: Behaviour,
    collector: Collector,
    wake_at: Option<Timestamp>,
}

impl Service for Script {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, input: Input<()>) {
        match input {
            Input::Stop => cx.halt(Halt::Done),
            input => (self.behaviour)(self, cx, input),
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.wake_at
    }
}

fn process(name: &str, behaviour: Behaviour) -> Process {
    Process::new(name, move |_| Script { behaviour, collector: Collector::new(1 << 10), wake_at: None })
}

/// Counts the events with a name, over all runs.
#[derive(Clone, Default)]
struct Count(&'static str, Arc<AtomicU32>);

impl Checker for Count {
    fn observe(&mut self, _: &mut Stage, _: &Origin, observation: Observation<'_>) {
        if matches!(observation, Observation::Event(event) if event.name == self.0) {
            self.1.fetch_add(1, Ordering::Relaxed);
        }
    }

    fn unfinished(&mut self, _: &mut Stage) -> Option<String> {
        None
    }
}

fn simulation(processes: fn() -> Vec<Process>, count: &Count) -> Simulation {
    let count = count.clone();
    Simulation::new(move |_| (processes(), count.clone())).size(Size::One)
}

fn failure(processes: fn() -> Vec<Process>) -> String {
    simulation(processes, &Count::default()).run_seed(1, None).failure.expect("it has a bug").to_string()
}

const BODY: &[u8] = b"a body that the host splits anywhere";

fn post(cx: &mut Cx<'_, ()>, server: &str) {
    let head = RequestHead::new(Method::POST, format!("{}/echo?x=1", url(server)).parse().unwrap());
    cx.request(head, Body::Full(BODY.into()));
}

fn echo(script: &mut Script, cx: &mut Cx<'_, ()>, input: Input<()>) {
    if let Input::Http(id, part) = input
        && let Some(Collected::Request(head, body)) = script.collector.collect(cx, id, part)
    {
        assert_eq!(
            (head.uri.to_string(), head.content_length()),
            ("/echo?x=1".to_owned(), Some(BODY.len() as u64))
        );
        cx.respond(id, StatusCode::OK, "text/plain", body);
    }
}

/// Sends one request after the other, and ends after 200 responses.
fn asker(script: &mut Script, cx: &mut Cx<'_, ()>, input: Input<()>) {
    let collected = match input {
        Input::Start => return post(cx, "nowhere"),
        Input::Wake if script.wake_at.take_if(|at| *at <= cx.now.monotonic).is_some() => {
            return post(cx, "server");
        }
        Input::Http(id, part) => script.collector.collect(cx, id, part),
        _ => None,
    };
    match collected {
        None => return,
        Some(Collected::Response(_, body)) => {
            assert_eq!(body, BODY);
            let responses = [&cx.store.get(b"n").unwrap().unwrap_or_default()[..], b"."].concat();
            cx.store.put(b"n", &responses).unwrap();
            if responses.len() == 200 {
                cx.halt(Halt::Done);
            }
        }
        Some(Collected::Closed(CloseReason::NotSent(_))) => {}
        Some(_) => cx.observe(Event::info("lost")),
    }
    script.wake_at = Some(cx.now.monotonic.after_ms(50));
}

#[test]
fn every_exchange_ends_with_a_whole_response_or_a_failure() {
    let lost = Count("lost", Arc::default());
    let processes = || {
        vec![process("server", echo).listening().tasks(2), process("asker", asker).without_faults().awaited()]
    };
    simulation(processes, &lost).seeds(8).run();
    assert!(lost.1.load(Ordering::Relaxed) > 0, "no fault has hit an exchange");
}

#[test]
fn a_restart_finds_the_committed_writes_and_no_others() {
    let restarts = Count("restarted", Arc::default());
    let processes = || {
        vec![process("writer", |_, cx, input| {
            if input == Input::Start {
                assert_eq!(cx.store.get(b"uncommitted").unwrap(), None);
                if cx.store.get(b"committed").unwrap().is_some() {
                    cx.observe(Event::info("restarted"));
                }
                cx.store.put(b"committed", b"").and_then(|()| cx.store.commit()).unwrap();
                cx.store.put(b"uncommitted", b"").unwrap();
            }
        })]
    };
    simulation(processes, &restarts).seeds(4).run();
    assert!(restarts.1.load(Ordering::Relaxed) > 0);
}

#[test]
fn a_panic_a_busy_loop_and_a_wrong_order_of_http_are_violations() {
    let panic = failure(|| vec![process("bad", |_, _, _| panic!("out of luck"))]);
    assert!(panic.starts_with("CRASH") && panic.contains("process bad: panics: out of luck"), "{panic}");
    let busy = failure(|| vec![process("bad", |script, _, _| script.wake_at = Some(Timestamp(0)))]);
    assert!(busy.starts_with("LIVE") && busy.contains("busy loop"), "{busy}");
    let order = failure(|| {
        let early: Behaviour = |_, cx, input| {
            if let Input::Http(id, _) = input {
                cx.write(id, "before the head");
            }
        };
        vec![process("server", early).listening(), process("asker", asker)]
    });
    assert!(order.contains("breaks the order of HTTP"), "{order}");
}

#[test]
fn a_failure_names_the_seed_that_replays_it() {
    let simulation = simulation(|| vec![process("bad", |_, _, _| panic!("always"))], &Count::default());
    let failure = simulation.try_run().expect_err("it panics");
    assert!(failure.to_string().contains("KLAMM_SEED=1 cargo test a_failure_names_the_seed"), "{failure}");
}
