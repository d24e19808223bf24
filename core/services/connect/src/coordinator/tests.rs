//! A standalone coordinator, with the test in the place of the runners and the config providers.

use std::collections::VecDeque;
use std::sync::Arc;

use klamm_connect_api::{
    Call, Catalog, ConfigDef, ConfigError, ConfigKey, ConfigType, Connector, ConnectorClass, Error, Reply,
    Task, TaskContext,
};
use klamm_connect_tasks::{Order, Run, State};
use klamm_service::{
    Body, Effect, Environment, HttpEffect, HttpInput, Instance, MemoryStore, Metrics, Now, RequestHead, Rng,
};
use serde_json::{Value, json};

use super::*;
use crate::calls::{Resolve, Resolved};
use crate::message::Message;
use crate::testing::config;

#[derive(Debug)]
struct Source;

impl ConnectorClass for Source {
    fn name(&self) -> &str {
        "test.SourceConnector"
    }

    fn task_class(&self) -> &str {
        "test.SourceTask"
    }

    fn connector_type(&self) -> ConnectorType {
        ConnectorType::Source
    }

    fn definition(&self) -> ConfigDef {
        let key = |name, kind| ConfigKey::new(name, kind, "");
        ConfigDef::default().key(key("pin", ConfigType::Password)).key(key("rate", ConfigType::Int))
    }

    fn warnings(&self, config: &Config) -> Vec<ConfigError> {
        assert!(!config.contains_key("panic"), "a bug in the class");
        Vec::new()
    }

    fn connector(&self, _: &mut Cx<'_>, _: &Config, _: u32) -> Result<Box<dyn Connector>, Error> {
        unreachable!("the test is the runner")
    }

    fn task(&self, _: &mut Cx<'_>, _: TaskContext) -> Result<Task, Error> {
        unreachable!("the test is the runner")
    }
}

struct Harness {
    environment: Environment<Call>,
    now: Now,
    coordinator: Coordinator,
    /// With their threads.
    orders: VecDeque<(usize, Order)>,
    responses: Vec<(u16, Value)>,
    halt: Option<Halt>,
}

impl Harness {
    fn new(more: &[(&str, &str)]) -> Self {
        let mut properties = config(more);
        properties.extend(config(&[
            ("key.converter", "StringConverter"),
            ("value.converter", "StringConverter"),
            ("offset.storage.file.filename", "offsets"),
            ("config.providers", "env"),
        ]));
        let (mut catalog, mut instance) = (Catalog::default(), Instance::new(Default::default()));
        catalog.add(Arc::new(Source));
        instance.tasks = 3;
        let mut environment = Environment::new(instance, Rng::new(1));
        let (now, mut store) = (Now { monotonic: Timestamp(1), wall_ms: 1 }, MemoryStore::new());
        let cx = &mut environment.cx(now, &mut store);
        let mut coordinator = Coordinator::new(cx, &WorkerConfig::standalone(&properties).unwrap(), &catalog);
        coordinator.on_setup(cx, Ok("cluster".into()));
        Self { environment, now, coordinator, orders: VecDeque::new(), responses: Vec::new(), halt: None }
    }

    fn step(&mut self, input: Input, report: Option<Report>) {
        self.coordinator.handle(&mut self.environment.cx(self.now, &mut MemoryStore::new()), input, report);
        for effect in self.environment.take_effects() {
            match effect {
                Effect::Message(thread, bytes) => {
                    if let Some(Message::Order(order, _)) = Message::decode(&bytes) {
                        self.orders.push_back((thread, order));
                    }
                }
                Effect::Http(_, HttpEffect::Response(head, Body::Full(body))) => {
                    self.responses
                        .push((head.status.as_u16(), serde_json::from_slice(&body).unwrap_or_default()));
                }
                Effect::Call(id, call) => {
                    let values =
                        call.get::<Resolve>().unwrap().0.iter().map(|it| (it.clone(), "hunter2".into()));
                    self.step(Input::Reply(id, Ok(Reply::new(Resolved(values.collect())))), None);
                }
                Effect::Halt(halt) => self.halt = Some(halt),
                _ => {}
            }
        }
        if self.halt.is_none() && self.coordinator.next_deadline().is_some_and(|at| at <= self.now.monotonic)
        {
            self.step(Input::Wake, None);
        }
    }

    fn report(&mut self, report: Report) {
        self.step(Input::Wake, Some(report));
    }

    fn pass(&mut self, ms: i64) {
        self.now.monotonic = self.now.monotonic.after_ms(ms);
        self.step(Input::Wake, None);
    }

    fn send(&mut self, method: &str, path: &str, body: &Value) {
        let (id, head) = (
            self.environment.next_exchange(),
            RequestHead::new(method.parse().unwrap(), path.parse().unwrap()),
        );
        for part in
            [HttpInput::Request(Box::new(head)), HttpInput::Data(body.to_string().into()), HttpInput::End]
        {
            self.step(Input::Http(id, part), None);
        }
    }

    fn call(&mut self, method: &str, path: &str, body: &Value) -> (u16, Value) {
        self.send(method, path, body);
        self.responses.pop().expect("a response")
    }

    fn get(&mut self, path: &str) -> Value {
        self.call("GET", path, &Value::Null).1
    }

    fn started(&mut self) -> (usize, Run, Config) {
        match self.orders.pop_front().expect("an order") {
            (thread, Order::StartConnector { run, config, .. } | Order::StartTask { run, config, .. }) => {
                self.report(Report::State(run, State::Running));
                (thread, run, config)
            }
            other => panic!("{other:?}"),
        }
    }

    /// Creates a connector with one task, and returns the runs of both.
    fn create(&mut self, name: &str) -> (Run, Run) {
        let body = json!({"connector.class": "Source", "pin": "${env:PIN}"});
        assert_eq!(self.call("PUT", &format!("/connectors/{name}/config"), &body).0, 201);
        let (_, connector, config) = self.started();
        self.report(Report::TaskConfigs(connector, vec![config]));
        (connector, self.started().1)
    }

    fn task_state(&mut self) -> Value {
        self.get("/connectors/c/tasks/0/status")["state"].clone()
    }
}

#[test]
fn tasks_are_spread_over_the_other_threads_and_stored_unresolved() {
    let mut harness = Harness::new(&[]);
    harness.call("PUT", "/connectors/c/config", &json!({"connector.class": "Source", "pin": "${env:PIN}"}));
    let (_, run, config) = harness.started();
    harness.report(Report::TaskConfigs(run, vec![config; 4]));
    let tasks = [(); 4].map(|()| harness.started());
    assert_eq!(
        tasks.each_ref().map(|(thread, _, config)| (*thread, &*config["pin"])),
        [1, 2, 1, 2].map(|it| (it, "hunter2"))
    );
    assert_eq!(harness.get("/connectors/c/tasks")[3]["config"]["pin"], "${env:PIN}");
    let mut metrics = Metrics::default();
    harness.coordinator.metrics(&mut metrics);
    assert_eq!(
        metrics.value("kafka_connect_worker_connector_running_task_count", &[("connector", "c")]),
        Some(4.0)
    );
}

#[test]
fn secrets_are_hidden_and_survive_a_round_trip() {
    let mut harness = Harness::new(&[]);
    harness.call("PUT", "/connectors/c/config", &json!({"connector.class": "Source", "pin": "1234"}));
    let mut shown = harness.get("/connectors/c/config");
    assert_eq!(shown["pin"], "[hidden]");
    shown["rate"] = json!(5);
    assert_eq!(harness.call("PUT", "/connectors/c/config", &shown).0, 200);
    assert_eq!(harness.coordinator.configs.connectors["c"].config["pin"], "1234");
    let (status, body) = harness.call("PATCH", "/connectors/c/config", &json!({"rate": "${env:PIN}"}));
    assert!(
        status == 400 && body["message"].as_str().unwrap().contains("Invalid value [hidden] for"),
        "{body}"
    );
}

#[test]
fn bad_configurations_say_what_is_supported() {
    let mut harness = Harness::new(&[]);
    let (status, body) = harness.call("PUT", "/connectors/c/config", &json!({"connector.class": "Other"}));
    assert!(status == 400 && body["message"].as_str().unwrap().contains("test.SourceConnector"), "{body}");
    let body = json!({"connector.class": "Source", "name": "c", "task.max": "2"});
    let (_, result) = harness.call("PUT", "/connector-plugins/Source/config/validate", &body);
    assert_eq!(result["error_count"], 0);
    assert!(
        result["warnings"][0]["message"].as_str().unwrap().ends_with("tasks.max"),
        "{}",
        result["warnings"]
    );
}

/// Source: KAFKA-9374.
#[test]
fn a_hung_connector_blocks_nothing() {
    let mut harness = Harness::new(&[]);
    harness.call("PUT", "/connectors/hung/config", &json!({"connector.class": "Source"}));
    harness.orders.clear();
    assert_eq!(harness.call("PATCH", "/connectors/hung/config", &json!({"rate": 1})).0, 200);
    assert!(matches!(harness.orders.pop_front(), Some((_, Order::Stop(_)))));
    harness.create("c");
    assert_eq!(harness.task_state(), "RUNNING");
    harness.pass(6_000);
    assert_eq!(harness.started().2["rate"], "1");
}

#[test]
fn a_failed_task_restarts_only_if_that_is_enabled_and_ever_later() {
    let mut harness = Harness::new(&[]);
    let (_, run) = harness.create("c");
    harness.report(Report::State(run, State::Failed("broken".into())));
    harness.pass(1_000_000);
    assert_eq!((harness.task_state(), harness.orders.len()), (json!("FAILED"), 0));

    let mut harness = Harness::new(&[("klamm.auto.restart.enable", "true")]);
    let (_, mut run) = harness.create("c");
    for wait_ms in [1_000, 2_000, 4_000] {
        harness.report(Report::State(run, State::Failed("broken".into())));
        // The wait is spread by a fifth.
        harness.pass(wait_ms * 4 / 5 - 1);
        assert_eq!(harness.task_state(), "FAILED");
        harness.pass(wait_ms * 2 / 5 + 1);
        run = harness.started().1;
    }
}

#[test]
fn a_task_that_keeps_panicking_is_quarantined_until_it_is_restarted() {
    let mut harness =
        Harness::new(&[("klamm.auto.restart.enable", "true"), ("klamm.quarantine.starts", "3")]);
    let (_, mut run) = harness.create("c");
    for _ in 0..2 {
        harness.report(Report::State(run, State::Panicked("bug".into())));
        harness.pass(5_000);
        run = harness.started().1;
    }
    harness.report(Report::State(run, State::Panicked("bug".into())));
    harness.pass(1_000_000);
    harness.pass(1_000_000);

    let status = harness.get("/connectors/c/tasks/0/status");
    assert_eq!((&status["state"], harness.orders.len()), (&json!("FAILED"), 0));
    assert!(status["trace"].as_str().unwrap().starts_with("Quarantined: 3 starts"), "{status}");

    assert_eq!(harness.call("POST", "/connectors/c/tasks/0/restart", &Value::Null).0, 204);
    harness.started();
    assert_eq!(harness.task_state(), "RUNNING");
}

#[test]
fn errors_and_runs_that_last_do_not_lead_to_quarantine() {
    let mut harness =
        Harness::new(&[("klamm.auto.restart.enable", "true"), ("klamm.quarantine.starts", "1")]);
    let (_, run) = harness.create("c");
    harness.report(Report::State(run, State::Failed("the server is down".into())));
    harness.pass(5_000);
    let (_, run, _) = harness.started();

    harness.pass(10_000);
    harness.report(Report::State(run, State::Panicked("bug".into())));
    harness.pass(5_000);
    harness.started();
    assert_eq!(harness.task_state(), "RUNNING");
}

#[test]
fn tasks_above_a_limit_fail_without_running_and_can_be_deleted() {
    for (key, running) in [("klamm.max.tasks.per.worker", 2), ("klamm.max.tasks.per.connector", 0)] {
        let mut harness = Harness::new(&[(key, "2")]);
        harness.call("PUT", "/connectors/c/config", &json!({"connector.class": "Source"}));
        let (_, run, config) = harness.started();
        harness.report(Report::TaskConfigs(run, vec![config; 3]));
        assert_eq!(harness.orders.len(), running, "{key}");

        let status = harness.get("/connectors/c/tasks/2/status");
        assert!(status["state"] == "FAILED" && status["trace"].as_str().unwrap().contains(key), "{status}");
        assert_eq!(harness.call("DELETE", "/connectors/c", &Value::Null).0, 204);
    }
}

#[test]
fn a_panic_in_a_validation_fails_that_request() {
    let mut harness = Harness::new(&[]);
    let (status, _) =
        harness.call("PUT", "/connectors/bad/config", &json!({"connector.class": "Source", "panic": "1"}));
    assert_eq!(status, 500);
    harness.create("c");
    assert_eq!(harness.get("/connectors"), json!(["c"]));
}

#[test]
fn offsets_change_only_after_the_last_commit_of_the_tasks() {
    let mut harness = Harness::new(&[]);
    let (_, task) = harness.create("c");
    assert_eq!(harness.call("DELETE", "/connectors/c/offsets", &Value::Null).0, 400);
    assert_eq!(harness.call("PUT", "/connectors/c/stop", &Value::Null).0, 204);
    harness.orders.clear();
    harness.send("DELETE", "/connectors/c/offsets", &Value::Null);
    harness.send("PUT", "/connectors/c/resume", &Value::Null);
    assert!(harness.orders.is_empty() && harness.responses.is_empty());
    harness.report(Report::State(task, State::Stopped));
    let Some((_, Order::AlterOffsets { run, offsets: None, .. })) = harness.orders.pop_front() else {
        panic!("no order")
    };
    harness.report(Report::Done(run, Ok(Vec::new())));
    assert_eq!(Vec::from_iter(harness.responses.iter().map(|(status, _)| *status)), [200, 202]);
}

#[test]
fn a_shutdown_waits_for_the_runs() {
    let mut harness = Harness::new(&[]);
    let (connector, task) = harness.create("c");
    harness.step(Input::Stop, None);
    harness.report(Report::State(connector, State::Stopped));
    assert_eq!(harness.halt, None);
    harness.report(Report::State(task, State::Stopped));
    assert_eq!(harness.halt, Some(Halt::Done));
}
