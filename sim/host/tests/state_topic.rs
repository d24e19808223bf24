//! A state topic becomes writable after its barrier, also if compaction has removed that.

use klamm_service::state_topic::{
    ClusterAccess, StateEvent, StateFlaw, StateRecord, StateTopic, WriterConfig,
};
use klamm_service::{Cx, Event, Halt, Input, Service, Timestamp, earliest};
use klamm_sim_host::{Checker, Observation, Origin, Process, Simulation, Size, Stage, Topic};

const TOPIC: &str = "state";
/// The cleaner has time for many passes.
const LAG_MS: i64 = 3_000;

/// Its reader gets no input from the first claim until some time after the commit of the barrier.
#[derive(Clone, Debug)]
struct SlowLeader {
    topic: StateTopic,
    /// `None` while the reader runs.
    held: Option<Vec<Input<()>>>,
    resume_at: Option<Timestamp>,
}

impl SlowLeader {
    fn new(cx: &mut Cx<'_, ()>, flaw: Option<StateFlaw>) -> Self {
        let access = ClusterAccess::own(cx);
        let mut writer = WriterConfig::new(access.clone());
        writer.producer.transactional_id = Some("leader".into());
        writer.barrier = Some(StateRecord { key: Some("barrier".into()), ..StateRecord::default() });

        let mut topic = StateTopic::open(cx, &access, TOPIC.into());
        topic.enable_writes(writer);
        topic.inject(flaw);
        Self { topic, held: Some(Vec::new()), resume_at: None }
    }

    fn deliver(&mut self, cx: &mut Cx<'_, ()>, mut input: Input<()>) {
        self.topic.drive(cx, &mut input);
        while let Some(event) = self.topic.event(cx) {
            match event {
                StateEvent::Committed(_) => self.resume_at = Some(cx.now.monotonic.after_ms(LAG_MS)),
                StateEvent::ReadBack => cx.observe(Event::info("writable")),
                _ => {}
            }
        }
        self.topic.claim(cx);
    }
}

impl Service for SlowLeader {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, input: Input<()>) {
        if self.resume_at.take_if(|at| *at <= cx.now.monotonic).is_some() {
            self.held.take().into_iter().flatten().for_each(|input| self.deliver(cx, input));
        }
        match (&input, &mut self.held) {
            (Input::Stop, _) => cx.halt(Halt::Done),
            (Input::Kafka(id, _), Some(held)) if *id == self.topic.reader_id() => held.push(input),
            _ => self.deliver(cx, input),
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.topic.next_deadline(), self.resume_at])
    }
}

#[derive(Default)]
struct BecomesWritable(bool);

impl Checker for BecomesWritable {
    fn observe(&mut self, _: &mut Stage, _: &Origin, observation: Observation<'_>) {
        self.0 |= matches!(observation, Observation::Event(event) if event.name == "writable");
    }

    fn unfinished(&mut self, _: &mut Stage) -> Option<String> {
        (!self.0).then(|| "the leader cannot write".into())
    }
}

fn simulation(flaw: Option<StateFlaw>) -> Simulation {
    let topic = Topic::new(TOPIC, 1)
        .config("cleanup.policy", "compact")
        .config("delete.retention.ms", 1)
        .config("min.compaction.lag.ms", 0)
        .config("max.compaction.lag.ms", 100)
        .config("segment.ms", 1);
    let setup = move |_: &mut Stage| {
        let leader = Process::new("leader", move |cx| SlowLeader::new(cx, flaw)).without_faults();
        (vec![leader], BecomesWritable::default())
    };
    Simulation::new(setup)
        .topic(topic)
        .brokers(|_, config| config.cleaner_backoff_ms = 100)
        .size(Size::One)
        .seeds(5)
}

#[test]
fn a_leader_can_write_after_compaction_has_removed_its_barrier() {
    simulation(None).run();
}

#[test]
fn a_leader_that_waits_for_the_barrier_record_is_detected() {
    let failure = simulation(Some(StateFlaw::CompactedRecordAwaited)).try_run().expect_err("it has a bug");
    assert!(failure.to_string().contains("the leader cannot write"), "{failure}");
}
