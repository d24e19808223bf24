//! `klamm serve --with`, and the host's Kafka connections. The broker is a child process: this binary, with a table of its own.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};

use clap::Parser;
use klamm_cli_base::commands::serve::Serve;
use klamm_cli_base::commands::serve::services::{Entry, register};
use klamm_cli_base::context::{Context, GlobalOptions};
use klamm_cli_services::{settings, start};
use klamm_client::ClusterConfig;
use klamm_client::producer::{
    Producer, ProducerCommand, ProducerConfig, ProducerOutcome, ProducerRecord, RecordId,
};
use klamm_common::security::sasl::Mechanism;
use klamm_host::{Cluster, Host, Listener, Settings};
use klamm_service::http::StatusCode;
use klamm_service::*;
use rustix::process::{Pid, Signal, kill_process};

const ARGUMENTS: &str = "KLAMM_TEST_SERVE_ARGUMENTS";

const SERVICES: &[Entry] = &[
    Entry::new("writer", 0, |place| start(&place, Host::builder(place.name, settings(&place), Writer::new))),
    Entry::new("second", 0, |place| {
        assert_eq!(place.services[0].0, "writer");
        start(&place, Host::builder(place.name, settings(&place), Writer::new))
    }),
];

/// The table of a process whose arguments name `broken`.
const WITH_BROKEN: &[Entry] = &[
    Entry::new("writer", 0, |place| start(&place, Host::builder(place.name, settings(&place), Writer::new))),
    Entry::new("broken", 0, |place| {
        let create = |_: &mut Cx<'_, ()>| -> Writer { panic!("its stored state is invalid") };
        start(&place, Host::builder(place.name, settings(&place), create))
    }),
];

/// Writes a record for each request, with the caller's credentials if there are any, and responds with its offset. On `Stop` it
/// writes one more, so it can only halt while the broker runs.
#[derive(Clone, Debug)]
struct Writer {
    /// Each with the request that waits for it.
    producers: Vec<(Client<Producer>, Option<ExchangeId>)>,
}

impl Writer {
    fn new(_: &mut Cx<'_, ()>) -> Self {
        Self { producers: Vec::new() }
    }

    fn write(&mut self, cx: &mut Cx<'_, ()>, spec: ClientSpec, request: Option<ExchangeId>) {
        let create = |cluster: ClusterConfig, rng| {
            Producer::new(ProducerConfig { cluster, ..Default::default() }, rng)
        };
        let mut producer = Client::open(cx, spec, create).unwrap();
        let record =
            ProducerRecord { topic: "notes".into(), partition: Some(0), ..ProducerRecord::default() };
        producer.command(cx, ProducerCommand::Send(RecordId(0), record));
        self.producers.push((producer, request));
    }
}

impl Service for Writer {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, mut input: Input<()>) {
        for (mut producer, request) in std::mem::take(&mut self.producers) {
            producer.drive(cx, &mut input);
            let result = match (producer.outcome(), producer.take_refusal()) {
                (Some(ProducerOutcome::Delivered { offset, .. }), _) => Ok(offset.unwrap().to_string()),
                (None, Some(refusal)) => Err(refusal.to_string()),
                (None, None) => {
                    self.producers.push((producer, request));
                    continue;
                }
                (Some(outcome), _) => panic!("{outcome:?}"),
            };
            producer.close(cx);
            match (request, result) {
                (Some(id), Ok(offset)) => cx.respond_text(id, StatusCode::OK, offset),
                (Some(id), Err(refusal)) => cx.respond_text(id, StatusCode::UNAUTHORIZED, refusal),
                (None, result) => cx.halt(result.map_or_else(|why| Halt::Failed(why.into()), |_| Halt::Done)),
            }
        }
        match input {
            Input::Http(id, HttpInput::Request(head)) if head.uri.path() == "/fail" => {
                cx.respond_text(id, StatusCode::OK, "");
                cx.fail("it was asked to fail");
            }
            Input::Http(id, HttpInput::Request(head)) => {
                let spec = ClientSpec::default();
                let spec =
                    head.caller.credentials(Mechanism::Plain).map_or(spec.clone(), |it| spec.as_caller(it));
                self.write(cx, spec, Some(id));
            }
            Input::Stop => self.write(cx, ClientSpec::default(), None),
            _ => {}
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        earliest(self.producers.iter().map(|(producer, _)| producer.next_deadline()))
    }
}

/// The child process of the other tests.
#[test]
#[ignore = "the other tests start it"]
fn serve() {
    #[derive(Parser)]
    struct Arguments {
        #[command(flatten)]
        global: GlobalOptions,
        #[command(flatten)]
        serve: Serve,
    }

    let Ok(arguments) = std::env::var(ARGUMENTS) else { return };
    register(if arguments.contains("broken") { WITH_BROKEN } else { SERVICES });
    let Arguments { global, serve } =
        Arguments::parse_from(["serve"].into_iter().chain(arguments.split(' ')));
    let Err(failure) = serve.run(&Context::new(&global)) else { return };
    eprintln!("{}", failure.paint(false));
    std::process::exit(failure.exit.code().into());
}

struct Process {
    child: Child,
    stdout: BufReader<ChildStdout>,
}

impl Process {
    fn start(directory: &Path, arguments: &str) -> Self {
        let mut command = Command::new(std::env::current_exe().unwrap());
        command
            .args(["serve", "--exact", "--ignored", "--nocapture"])
            .env(ARGUMENTS, arguments)
            .current_dir(directory);
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        Self { stdout: BufReader::new(child.stdout.take().unwrap()), child }
    }

    /// The rest of the next line that contains `marker`, from the marker on.
    fn line(&mut self, marker: &str) -> String {
        let found = (&mut self.stdout)
            .lines()
            .map(Result::unwrap)
            .find_map(|line| Some(line[line.find(marker)?..].into()));
        found.unwrap_or_else(|| panic!("no '{marker}' in the output: {:?}", self.wait()))
    }

    fn panel(&mut self) -> serde_json::Value {
        serde_json::from_str(&self.line("{")).unwrap()
    }

    fn terminate(&mut self) -> (i32, String) {
        kill_process(Pid::from_child(&self.child), Signal::TERM).unwrap();
        self.wait()
    }

    /// The exit code and stderr.
    fn wait(&mut self) -> (i32, String) {
        let mut errors = String::new();
        self.child.stderr.take().unwrap().read_to_string(&mut errors).unwrap();
        (self.child.wait().unwrap().code().unwrap(), errors)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// The status and the body.
fn get(url: &str, path: &str, headers: &str) -> (u16, String) {
    let mut stream = TcpStream::connect(url.strip_prefix("http://").unwrap()).unwrap();
    write!(stream, "GET {path} HTTP/1.1\r\nconnection: close\r\n{headers}\r\n").unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    (response[9..12].parse().unwrap(), response.split_once("\r\n\r\n").unwrap().1.to_owned())
}

#[test]
fn services_start_after_the_broker_and_stop_before_it() {
    let directory = tempfile::tempdir().unwrap();
    let mut process = Process::start(directory.path(), "--listen 127.0.0.1:0 --with all -o json");
    let panel = process.panel();
    for (name, offset) in [("writer", "0"), ("second", "1")] {
        let url = panel["services"][name].as_str().unwrap();
        assert!(url.starts_with("http://127.0.0.1:"), "{url}");
        assert_eq!(get(url, "/", ""), (200, offset.into()));
    }
    let (code, errors) = process.terminate();
    assert_eq!(code, 0, "{errors}");

    // Each service has written one record while it stopped.
    let mut process = Process::start(directory.path(), "--listen 127.0.0.1:0 --with writer=localhost:0");
    let url = process.line("http://localhost:");
    assert_eq!(get(&url, "/", ""), (200, "4".into()));
    get(&url, "/fail", "");
    assert_eq!(get(&url, "/", ""), (200, "5".into()), "a service that halts is restarted");
    let (code, errors) = process.terminate();
    assert_eq!(code, 0, "{errors}");
}

#[test]
fn a_service_that_fails_at_every_start_leaves_the_broker_ready_and_is_reported() {
    let directory = tempfile::tempdir().unwrap();
    let mut process = Process::start(directory.path(), "--listen 127.0.0.1:0 --with writer,broken -o json");
    let panel = process.panel();
    let http = format!("http://{}", panel["http"].as_str().unwrap());

    assert_eq!(get(panel["services"]["writer"].as_str().unwrap(), "/", ""), (200, "0".into()));
    assert_eq!(get(panel["services"]["broken"].as_str().unwrap(), "/readyz", "").0, 503);
    assert_eq!(get(&http, "/readyz", ""), (200, "ready, but the service broken is down\n".into()));
    assert_eq!(get(&http, "/healthz", ""), (200, "ok, but the service broken is down\n".into()));

    let metrics = get(&http, "/metrics", "").1;
    for line in [r#"klamm_service_up{service="broken"} 0"#, r#"klamm_service_up{service="writer"} 1"#] {
        assert!(metrics.contains(line), "{line}");
    }
}

#[test]
fn services_run_beside_a_development_cluster() {
    let directory = tempfile::tempdir().unwrap();
    let mut process =
        Process::start(directory.path(), "--nodes 2 --listen 127.0.0.1:0 --with writer -o json");
    assert_eq!(get(process.panel()["services"]["writer"].as_str().unwrap(), "/", "").0, 200);
    let (code, errors) = process.terminate();
    assert_eq!(code, 0, "{errors}");
}

#[test]
fn wrong_values_of_with_are_explained() {
    let (directory, taken) = (tempfile::tempdir().unwrap(), TcpListener::bind("127.0.0.1:0").unwrap());
    for (with, expected_code, expected) in [
        ("writer,sql", 2, "this binary has no service 'sql', only writer, second"),
        ("writer=8081", 2, "'8081' is not in the form HOST:PORT"),
        ("writer,writer=localhost:0", 2, "writer is named twice"),
        (
            &format!("writer={}", taken.local_addr().unwrap()),
            1,
            "cannot start the service writer: cannot listen",
        ),
    ] {
        assert!(!directory.path().join("klamm-data").exists(), "a usage error leaves nothing behind");
        let (code, errors) =
            Process::start(directory.path(), &format!("--listen 127.0.0.1:0 --with {with}")).wait();
        assert!(code == expected_code && errors.contains(expected), "{with}: {code}: {errors}");
    }
}

#[test]
fn a_secured_broker_sees_the_callers_credentials_and_gets_no_open_service() {
    let directory = tempfile::tempdir().unwrap();
    let config = "listeners=SASL_PLAINTEXT://127.0.0.1:0\nklamm.http.listener=127.0.0.1:0\n\
         inter.broker.listener.name=SASL_PLAINTEXT\nsasl.enabled.mechanisms=PLAIN\nsasl.mechanism.inter.broker.protocol=PLAIN\n\
         listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule \
         required username=\"own\" password=\"x\" user_own=\"x\" user_alice=\"secret\";\n";
    std::fs::write(directory.path().join("server.properties"), config).unwrap();
    let mut process =
        Process::start(directory.path(), "--config server.properties --data data --with writer -o json");
    let panel = process.panel();
    let beside = panel["services"]["writer"].as_str().unwrap();
    assert_eq!(get(beside, "/", "").0, 401);
    let (status, body) = get(beside, "/", "authorization: Basic YWxpY2U6c2VjcmV0\r\n");
    assert!(status == 403 && body.contains("declares no permission"), "{status} {body}");

    let port = panel["address"].as_str().unwrap().rsplit_once(':').unwrap().1.parse().unwrap();
    let own = [
        ("security.protocol", "SASL_PLAINTEXT"),
        ("sasl.mechanism", "PLAIN"),
        ("sasl.username", "own"),
        ("sasl.password", "x"),
    ];
    let own = klamm_net_client::config::ClientProperties::given(
        own.map(|(key, value)| (key.into(), value.into())).into(),
    );
    let cluster = Cluster::with_properties(vec![("127.0.0.1".into(), port)], &own.unwrap()).unwrap();
    let mut settings = Settings::default();
    (settings.listeners, settings.authentication.pass_through) = (vec![Listener::http("127.0.0.1", 0)], true);
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let host =
        runtime.block_on(Host::builder("writer", settings, Writer::new).cluster(cluster).start()).unwrap();
    // alice:secret, and alice:wrong
    assert_eq!(get(host.url().unwrap(), "/", "authorization: Basic YWxpY2U6c2VjcmV0\r\n"), (200, "0".into()));
    assert_eq!(get(host.url().unwrap(), "/", "authorization: Basic YWxpY2U6d3Jvbmc=\r\n").0, 401);
    // Stopping writes a record with the service's own credentials.
    runtime.block_on(host.shutdown()).unwrap();
}
