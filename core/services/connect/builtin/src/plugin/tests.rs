use bytes::Bytes;
use klamm_connect_api::{
    Error, Input, Kind, Payload, Reply, SinkProgress, SinkTask, SourceRecord, SourceTask, Task, Value,
};
use klamm_service::CallId;
use serde_json::{Value as Json, json};

use super::channel::LINE_BYTES_MAX;
use crate::calls::{Exit, Process, ProcessCall};
use crate::testing::{Bench, config, consumed, context};

/// A task whose process is played by the test.
struct Session {
    bench: Bench,
    task: Task,
    reading: Option<CallId>,
    requests: Vec<Json>,
}

impl Session {
    fn start(kind: &str, ready: &str) -> Self {
        let worker = config(&[("klamm.plugin.p.command", "p"), ("klamm.plugin.p.type", kind)]);
        let class = crate::classes(&worker).unwrap().pop().unwrap();
        let (mut bench, mut context) = (Bench::new(), context(&[("color", "red")]));
        context.offsets.set(vec![("file".into(), "a".into())], Some(vec![("line".into(), 3.into())]));
        let task = class.task(&mut bench.cx(), context).unwrap();
        let mut session = Self { bench, task, reading: None, requests: Vec::new() };
        session.input(Input::Start).unwrap();
        let start = json!({
            "type": "start", "version": 1, "connector": "c", "task": 0, "tasks": 1, "config": {"color": "red"},
            "offsets": [{"partition": {"file": "a"}, "offset": {"line": 3}}],
        });
        assert_eq!(session.requests(), [start]);
        session.output(ready).unwrap();
        session
    }

    fn input(&mut self, input: Input) -> Result<(), Error> {
        match &mut self.task {
            Task::Source(task) => task.handle(&mut self.bench.cx(), input)?,
            Task::Sink(task) => task.handle(&mut self.bench.cx(), input)?,
        }
        self.execute()
    }

    fn execute(&mut self) -> Result<(), Error> {
        for (id, call) in self.bench.calls() {
            let reply = match call {
                ProcessCall::Start { .. } => Reply::new(Process(Payload::new(()))),
                ProcessCall::Write(_, line) => {
                    self.requests.push(serde_json::from_slice(&line).unwrap());
                    Reply::new(())
                }
                ProcessCall::End(..) => Reply::new(Exit { status: None, stderr: "last words".into() }),
                ProcessCall::Read(_) => {
                    self.reading = Some(id);
                    continue;
                }
            };
            self.input(Input::Reply(id, Ok(reply)))?;
        }
        Ok(())
    }

    fn output(&mut self, text: &str) -> Result<(), Error> {
        self.execute()?;
        let id = self.reading.take().unwrap();
        self.input(Input::Reply(id, Ok(Reply::new(Bytes::from(text.to_owned())))))
    }

    fn requests(&mut self) -> Vec<Json> {
        self.execute().unwrap();
        std::mem::take(&mut self.requests)
    }

    fn source(&mut self) -> (&mut Box<dyn SourceTask>, &mut Bench) {
        let Task::Source(task) = &mut self.task else { panic!() };
        (task, &mut self.bench)
    }

    fn sink(&mut self) -> (&mut Box<dyn SinkTask>, &mut Bench) {
        let Task::Sink(task) = &mut self.task else { panic!() };
        (task, &mut self.bench)
    }

    fn poll(&mut self) -> Vec<SourceRecord> {
        let ((task, bench), mut records) = (self.source(), Vec::new());
        task.poll(&mut bench.cx(), &mut records).unwrap();
        records
    }

    fn progress(&mut self) -> SinkProgress {
        let mut progress = SinkProgress::default();
        self.sink().0.progress(&mut progress);
        progress
    }
}

const READY: &str = "{\"type\":\"ready\",\"version\":1}\n";
const OK: &str = "{\"type\":\"ok\"}\r\n";

#[test]
fn only_complete_declarations_are_accepted() {
    let declare = |pairs: &[(&str, &str)]| super::declared(&config(pairs));
    let (command, kind) = ("klamm.plugin.a.b.command", ("klamm.plugin.a.b.type", "sink"));
    let plugins = declare(&[(command, r#"run 'a b'  c"'"d """#), kind]).unwrap();
    assert_eq!((plugins[0].name.as_str(), plugins[0].command.join("|").as_str()), ("a.b", "run|a b|c'd|"));
    assert_eq!(declare(&[kind]).unwrap_err().key, command);
    assert_eq!(declare(&[(command, "'run"), kind]).unwrap_err().key, command);
    assert_eq!(declare(&[("klamm.plugin.a.comand", "run")]).unwrap_err().key, "klamm.plugin.a.comand");
}

#[test]
fn a_source_is_polled_only_on_demand_and_hears_of_commits() {
    let mut session = Session::start("source", "{\"type\":\"ready\",\"version\":1,\"schemas\":true}\n");
    assert!(session.requests().is_empty() && session.poll().is_empty());
    assert_eq!(session.requests(), [json!({"type": "poll"})]);
    let record = json!({
        "topic": "t", "value": {"schema": {"type": "int8"}, "payload": 5}, "headers": [{"name": "h", "value": "x"}],
        "source_partition": {"file": "a"}, "source_offset": {"line": 4},
    });
    let line = format!("{}\n", json!({"type": "records", "records": [record]}));
    session.output(&line[..9]).unwrap();
    session.output(&line[9..]).unwrap();
    assert!(session.requests().is_empty());
    let [it] = &session.poll()[..] else { panic!() };
    assert_eq!(
        (it.record.value.schema.as_ref().unwrap().kind(), &it.record.value.value),
        (&Kind::Int8, &Value::Int8(5))
    );
    assert_eq!(it.record.headers[0].data.value, "x".into());

    let (task, bench) = session.source();
    task.acknowledged(&it.partition, &it.offset, None);
    task.committed(&mut bench.cx()).unwrap();
    session.input(Input::Stop).unwrap();
    for response in ["{\"type\":\"records\"}\n", OK, OK] {
        assert!(!session.source().0.has_stopped());
        session.output(response).unwrap();
    }
    let commit = json!({"type": "commit", "offsets": [{"partition": {"file": "a"}, "offset": {"line": 4}}]});
    assert_eq!(session.requests(), [json!({"type": "poll"}), commit, json!({"type": "stop"})]);
    assert!(session.source().0.has_stopped());
}

#[test]
fn a_sink_is_durable_only_after_a_flush() {
    let mut session = Session::start("sink", READY);
    let (task, bench) = session.sink();
    task.put(&mut bench.cx(), vec![consumed(0, 4, "a".into()), consumed(1, 9, Value::Null)]).unwrap();
    task.flush(&mut bench.cx()).unwrap();
    task.revoked(&mut bench.cx(), &[("t".into(), 1)]).unwrap();
    assert!(!task.is_ready());
    let put = session.requests();
    assert_eq!(
        (&put[0]["records"][0]["value"], &put[0]["records"][1]["kafka_offset"]),
        (&json!("a"), &json!(9))
    );

    session.output("{\"type\":\"error\",\"message\":\"busy\",\"retriable\":true}\n").unwrap();
    session.bench.pass(1);
    session.input(Input::Wake).unwrap();
    assert_eq!(session.requests(), put);
    let rejected = [0, 1].map(|index| json!({"index": index, "message": "no"}));
    session.output(&format!("{}\n", json!({"type": "ok", "rejected": rejected}))).unwrap();
    let progress = session.progress();
    assert_eq!((progress.durable.len(), progress.rejected), (0, vec![("t".into(), 0, 4, Error::data("no"))]));
    assert_eq!(session.requests(), [json!({"type": "flush"})]);
    session.output(OK).unwrap();
    assert_eq!(session.progress().durable, [(("t".into(), 0), 5)].into());
}

#[test]
fn a_broken_plugin_fails_its_task_with_the_reason_and_its_standard_error() {
    let endless = "x".repeat(LINE_BYTES_MAX + 1);
    for (output, reason) in [
        (Some(""), "has exited"),
        (Some("debug: hello\n"), "\"debug: hello\""),
        (Some(OK), "instead of \"records\""),
        (Some("{\"type\":\"records\"}\nmore"), "more than one line"),
        (Some("{\"type\":\"records\",\"records\":[{\"topic\":\"t\",\"valeu\":1}]}\n"), "valeu"),
        (
            Some("{\"type\":\"records\",\"records\":[{\"topic\":\"t\",\"source_offset\":{\"a\":[]}}]}\n"),
            "index 0",
        ),
        (Some("{\"type\":\"error\",\"message\":\"no table\"}\n"), "failed in 'poll': no table"),
        (Some(&endless), "a line of more than"),
        (None, "did not respond to 'poll' within 60000 ms"),
    ] {
        let mut session = Session::start("source", READY);
        session.poll();
        session.bench.pass(60);
        let result = match output {
            Some(output) => session.output(output),
            None => session.input(Input::Wake),
        };
        let trace = result.unwrap_err().message;
        assert!(trace.contains(reason) && trace.ends_with("\nlast words"), "{trace}");
    }
    assert!(Session::start("sink", READY).output(OK).unwrap_err().message.contains("without a request"));
}
