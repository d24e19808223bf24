//! A source connector, as Kafka's documentation of the REST API describes it.

use klamm_service::Rng;
use klamm_service::http::Method;
use serde_json::{Value, json};

use crate::connect::source::TOPIC;
use crate::lifecycle::Meanwhile::Anything;
use crate::lifecycle::pattern::{any, either, listing};
use crate::lifecycle::{Object, Step, pick};

const CLASS: &str = "NumberSource";
/// The connector's one stream has this many records.
const RECORDS: u64 = 3;
const RUNNING: &str = "RUNNING";
const PAUSED: &str = "PAUSED";
const STOPPED: &str = "STOPPED";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Operation {
    Create,
    Replace,
    Patch,
    Delete,
    Target(&'static str),
    Describe,
    Status,
    Tasks,
    Restart,
    Topics,
    Offsets,
    AlterOffsets,
    /// A request that concerns no stored connector.
    General,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Settings {
    tasks: u64,
    revision: u64,
    linger_ms: Option<u64>,
}

impl Settings {
    fn draw(rng: &mut Rng) -> Self {
        Self {
            tasks: pick(rng, &[0, 1, 1, 1, 2, 2, 2]),
            revision: rng.below(1_000),
            linger_ms: pick(rng, &[None, Some(5)]),
        }
    }

    fn is_valid(self) -> bool {
        self.tasks > 0
    }

    fn json(self, name: &str) -> Value {
        json!({
            "name": name,
            "connector.class": CLASS,
            "streams": "1",
            "records": RECORDS.to_string(),
            "gap.ms": "20",
            "tasks.max": self.tasks.to_string(),
            "revision": self.revision.to_string(),
            "linger.ms": self.linger_ms.map(|linger_ms| linger_ms.to_string()),
        })
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Offset {
    #[default]
    None,
    At(u64),
    /// The connector has run, and may have committed any number of records.
    Unknown,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Connector {
    /// `None` while it does not exist.
    state: Option<&'static str>,
    settings: Settings,
    /// It outlives the connector.
    offset: Offset,
}

impl Object for Connector {
    type Operation = Operation;

    fn choose(&self, rng: &mut Rng) -> Operation {
        use Operation::*;
        let likely: &[Operation] = match self.state {
            None => &[Create, Replace],
            Some(STOPPED) => &[AlterOffsets, Offsets, Tasks, Target(RUNNING), Target(PAUSED)],
            Some(PAUSED) => &[Status, Offsets, Target(RUNNING), Target(STOPPED)],
            Some(_) => &[Status, Tasks, Restart, Topics, Offsets, Target(PAUSED), Target(STOPPED)],
        };
        let target = Target(pick(rng, &[RUNNING, PAUSED, STOPPED]));
        let others = [
            Create,
            Replace,
            Patch,
            Patch,
            Delete,
            target,
            Describe,
            Describe,
            Status,
            AlterOffsets,
            General,
            General,
        ];
        if rng.below(2) == 0 { pick(rng, likely) } else { pick(rng, &others) }
    }

    fn apply(&mut self, name: &str, operation: Operation, rng: &mut Rng) -> Step {
        let (path, exists) = (format!("/connectors/{name}"), self.state.is_some());
        let step = match operation {
            Operation::Create | Operation::Replace | Operation::Patch => self.configure(name, operation, rng),
            Operation::Describe => self.describe(name, rng),
            Operation::General => general(name, rng),
            _ => self.operate(name, &path, operation, rng).requiring(exists, 404),
        };

        if self.state == Some(RUNNING) {
            self.offset = Offset::Unknown;
        }
        step
    }

    fn cleanup(name: &str) -> Option<String> {
        Some(format!("/connectors/{name}"))
    }
}

impl Connector {
    fn info(&self, name: &str) -> Value {
        json!({"name": name, "config": self.settings.json(name), "type": "source"})
    }

    fn configure(&mut self, name: &str, operation: Operation, rng: &mut Rng) -> Step {
        let (new, exists, path) =
            (Settings::draw(rng), self.state.is_some(), format!("/connectors/{name}/config"));
        let config = new.json(name);
        match operation {
            Operation::Create => {
                let initial = pick(rng, &[None, Some(RUNNING), Some(PAUSED), Some(STOPPED)]);
                (self.state, self.settings) = (initial.or(Some(RUNNING)), new);
                let body = json!({"name": name, "config": config, "initial_state": initial});
                let step = Step::write(Method::POST, "/connectors", body, 201).returning(self.info(name));
                step.requiring(!exists, 409).requiring(new.is_valid(), 400)
            }
            Operation::Replace => {
                (self.state, self.settings) = (self.state.or(Some(RUNNING)), new);
                let step = Step::write(Method::PUT, path, config, if exists { 200 } else { 201 });
                step.returning(self.info(name)).requiring(new.is_valid(), 400)
            }
            _ => {
                self.settings = Settings { revision: self.settings.revision, ..new };
                let body = json!({"tasks.max": config["tasks.max"], "linger.ms": config["linger.ms"]});
                let step = Step::write(Method::PATCH, path, body, 200).returning(self.info(name));
                step.requiring(new.is_valid(), 400).requiring(exists, 404)
            }
        }
    }

    fn describe(&self, name: &str, rng: &mut Rng) -> Step {
        let exists = self.state.is_some();
        match rng.below(4) {
            0 => Step::read("/connectors", listing(json!(name), exists)),
            1 => Step::read(
                "/connectors?expand=info",
                json!({name: exists.then(|| json!({"info": self.info(name)}))}),
            ),
            2 => Step::read(format!("/connectors/{name}"), self.info(name)).requiring(exists, 404),
            _ => Step::read(format!("/connectors/{name}/config"), self.settings.json(name))
                .requiring(exists, 404),
        }
    }

    fn operate(&mut self, name: &str, path: &str, operation: Operation, rng: &mut Rng) -> Step {
        let command = |method, action: &str, status| {
            Step::write(method, format!("{path}{action}"), Value::Null, status)
        };
        let outcome =
            |part: &str, expected| Step::read(format!("{path}{part}"), expected).meanwhile(Anything);
        let tasks = 0..if self.state == Some(STOPPED) { 0 } else { self.settings.tasks };
        let task_status = |task: u64| json!({"id": task, "state": RUNNING});

        match (operation, rng.below(3)) {
            (Operation::Delete, _) => {
                self.state = None;
                command(Method::DELETE, "", 204)
            }
            (Operation::Target(state), _) => {
                self.state = Some(state);
                match state {
                    RUNNING => command(Method::PUT, "/resume", 202),
                    PAUSED => command(Method::PUT, "/pause", 202),
                    _ => command(Method::PUT, "/stop", 204),
                }
            }
            (Operation::Status, _) => {
                // A paused connector keeps the tasks that it last had.
                let tasks = match self.state {
                    Some(PAUSED) => listing(json!({"state": RUNNING}), false),
                    _ => tasks.map(task_status).collect(),
                };
                outcome("/status", json!({"name": name, "connector": {"state": self.state}, "tasks": tasks}))
            }
            (Operation::Tasks, 0) => {
                outcome("/tasks/1/status", task_status(1)).requiring(tasks.contains(&1), 404)
            }
            (Operation::Tasks, _) => {
                let task = |task| json!({"id": {"connector": name, "task": task}, "config": self.settings.json(name)});
                outcome("/tasks", tasks.map(task).collect())
            }
            (Operation::Restart, 0) => command(Method::POST, "/restart", 204),
            (Operation::Restart, 1) => command(Method::POST, "/restart?includeTasks=true", 202)
                .returning(json!({"connector": {"state": "RESTARTING"}}))
                .meanwhile(Anything),
            (Operation::Restart, _) => command(Method::POST, "/tasks/1/restart", 204)
                .requiring(tasks.contains(&1), 404)
                .meanwhile(Anything),
            (Operation::Topics, 0) => command(Method::PUT, "/topics/reset", 202),
            (Operation::Topics, _) => {
                // A worker can end between a task's last record and the report of its topic.
                Step::read(
                    format!("{path}/topics"),
                    json!({name: {"topics": either(json!([]), json!([TOPIC]))}}),
                )
            }
            (Operation::Offsets, _) => match self.offset {
                _ if self.state == Some(RUNNING) => outcome("/offsets", offsets(Some(RECORDS))),
                Offset::None => Step::read(format!("{path}/offsets"), json!({"offsets": []})),
                Offset::At(next) => Step::read(format!("{path}/offsets"), offsets(Some(next))),
                Offset::Unknown => Step::read(format!("{path}/offsets"), any()),
            },
            (_, choice) => {
                let next = Some(rng.below(RECORDS + 1)).filter(|next| choice > 0 && *next > 0);
                self.offset = next.map_or(Offset::None, Offset::At);
                let step = match choice {
                    0 => command(Method::DELETE, "/offsets", 200),
                    _ => Step::write(Method::PATCH, format!("{path}/offsets"), offsets(next), 200),
                };
                step.requiring(self.state == Some(STOPPED), 400)
            }
        }
    }
}

fn offsets(next: Option<u64>) -> Value {
    json!({"offsets": [{"partition": {"stream": 0}, "offset": next.map(|next| json!({"next": next}))}]})
}

fn general(name: &str, rng: &mut Rng) -> Step {
    let (settings, plugin) = (Settings::draw(rng), format!("/connector-plugins/{CLASS}/config"));
    match rng.below(9) {
        0 => Step::read("/", any()),
        1 => Step::read("/health", json!({"status": "healthy"})),
        2 => Step::read("/connector-plugins", listing(json!({"class": CLASS, "type": "source"}), true)),
        3 => Step::read(plugin, listing(json!({"name": "streams", "type": "LONG"}), true)),
        4 => Step::write(Method::PUT, format!("{plugin}/validate"), settings.json(name), 200)
            .returning(json!({"name": CLASS, "error_count": u8::from(!settings.is_valid())})),
        5 => Step::read("/admin/loggers", json!({"unknown": null, "root": {"last_modified": null}})),
        6 => Step::read("/admin/loggers/unknown", any()).requiring(false, 404),
        7 => Step::write(Method::PUT, format!("/admin/loggers/{name}"), json!({"level": "WARN"}), 200)
            .returning(json!([name])),
        _ => {
            // Only workers may send these, and they sign them.
            let prefix = pick(rng, &["", "/internal"]);
            let (method, action) =
                if rng.below(2) == 0 { (Method::POST, "tasks") } else { (Method::PUT, "fence") };
            Step::write(method, format!("{prefix}/connectors/{name}/{action}"), json!([]), 204)
                .requiring(false, 400)
        }
    }
}
