//! Every route of every service, as each kind of caller, under the cluster's users and ACLs.

#![cfg(all(target_os = "linux", feature = "services"))]

mod requests;

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use base64::Engine as _;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::broker::Broker;
use crate::process::{klamm, stderr};
use requests::Request;

const PATIENCE: Duration = Duration::from_secs(120);
const LOGIN: &str =
    "org.apache.kafka.common.security.plain.PlainLoginModule required username=admin password=secret";
const USERS: [&str; 5] = ["admin", "alice", "bob", "viewer", "nobody"];
/// The value of alice's record.
const RECORD: &str = "confidential";

struct Platform {
    broker: Broker,
    work: TempDir,
}

impl Platform {
    fn start() -> Self {
        let work = TempDir::new().expect("a directory");
        let users = USERS.map(|user| format!(" user_{user}=secret")).concat();
        let server = format!(
            "listeners=SASL_PLAINTEXT://127.0.0.1:0\ninter.broker.listener.name=SASL_PLAINTEXT\nlog.dirs=data\n\
             sasl.enabled.mechanisms=PLAIN\nsasl.mechanism.inter.broker.protocol=PLAIN\nplain.sasl.jaas.config={LOGIN}{users};\n\
             authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nsuper.users=User:admin\n\
             connection.failed.authentication.delay.ms=0\ngroup.initial.rebalance.delay.ms=0\n"
        );
        fs::write(work.path().join("server"), server).expect("a file");
        fs::write(
            work.path().join("client"),
            format!("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={LOGIN};"),
        )
        .expect("a file");

        let mut serve = klamm(&["serve", "--config=server", "-o", "json"]);
        serve.args(klamm_access::SERVICES.map(|name| format!("--with={name}=127.0.0.1:0")));
        serve
            .current_dir(&work)
            .env("TMPDIR", work.path())
            .stderr(fs::File::create(work.path().join("log")).expect("a file"));
        Self { broker: Broker::spawn(&mut serve), work }
    }

    fn command(&self, words: &str) -> String {
        let mut command = klamm(&words.split(' ').collect::<Vec<_>>());
        let output = command
            .args(["-b", &self.broker.address, "--command-config=client"])
            .current_dir(&self.work)
            .output()
            .expect("it runs");
        assert!(output.status.success(), "{words}: {}", stderr(&output));
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    /// The status and the body. `login` is `USER:PASSWORD`, or empty.
    fn send(&self, login: &str, request: &Request) -> (u16, String) {
        let Request { service, method, path, body } = request;
        let address =
            self.broker.panel["services"][service].as_str().expect("a URL").trim_start_matches("http://");
        let mut head =
            format!("{method} {path} HTTP/1.0\r\nHost: {address}\r\nContent-Length: {}\r\n", body.len());
        head.extend((!body.is_empty()).then(|| format!("Content-Type: {}\r\n", request.media_type())));
        head.extend(
            (!login.is_empty()).then(|| {
                format!("Authorization: Basic {}\r\n", base64::prelude::BASE64_STANDARD.encode(login))
            }),
        );

        let (mut stream, mut response) = (TcpStream::connect(address).expect("it listens"), String::new());
        stream.set_read_timeout(Some(PATIENCE)).expect("a timeout");
        stream.write_all(format!("{head}\r\n{body}").as_bytes()).expect("it is sent");
        stream.read_to_string(&mut response).unwrap_or_else(|error| panic!("{request:?}: {error}"));
        let (head, body) =
            response.split_once("\r\n\r\n").unwrap_or_else(|| panic!("{request:?} has no response"));
        (head[9..12].parse().expect("a status"), body.to_owned())
    }

    /// Repeats a request until it succeeds with a text in its body.
    fn until(&self, user: &str, request: &Request, text: &str) -> Value {
        let started = Instant::now();
        loop {
            let (status, body) = self.send(&format!("{user}:secret"), request);
            if status < 300 && body.contains(text) {
                return serde_json::from_str(&body).unwrap_or_default();
            }
            assert!(
                started.elapsed() < PATIENCE && !matches!(status, 400..=403),
                "{request:?}: {status} {body}"
            );
            std::thread::sleep(Duration::from_millis(100));
        }
    }

    fn get(&self, user: &str, service: &'static str, path: &str) -> Value {
        self.until(user, &Request::new(service, "GET", path, &Value::Null), "")
    }

    fn fill(&self) {
        for grant in ["owner User:alice payroll", "owner User:bob shop", "viewer User:viewer payroll"] {
            self.command(&format!("acl grant {grant}"));
        }

        let statements = format!(
            "CREATE STREAM payroll WITH (KAFKA_TOPIC='payroll', PARTITIONS=1, VALUE_FORMAT='AVRO', VALUE_SCHEMA_ID=1);
             CREATE TABLE payroll_counts WITH (KAFKA_TOPIC='payroll-counts', VALUE_FORMAT='JSON') AS SELECT salary, COUNT(*) n FROM payroll GROUP BY salary;
             CREATE TYPE payroll_type AS STRUCT<salary INT>; INSERT INTO payroll VALUES ('{RECORD}')"
        );
        let post = |service, path, body| Request::new(service, "POST", path, &body);
        for (request, text) in [
            (post("registry", "/subjects/payroll-value/versions", json!({"schema": requests::SCHEMA})), ""),
            (
                post(
                    "sql",
                    "/ksql",
                    json!({"ksql": statements + ";", "streamsProperties": {"auto.offset.reset": "earliest"}}),
                ),
                "",
            ),
            (post("connect", "/connectors", json!({"name": "payroll", "config": requests::connector()})), ""),
            (
                post(
                    "rest",
                    "/consumers/payroll",
                    json!({"name": "reader", "format": "avro", "auto.offset.reset": "earliest"}),
                ),
                "",
            ),
            (
                post(
                    "rest",
                    "/consumers/payroll/instances/reader/assignments",
                    json!({"partitions": [{"topic": "payroll", "partition": 0}]}),
                ),
                "",
            ),
            (post("sql", "/query-stream", json!({"sql": "SELECT * FROM payroll_counts;"})), RECORD),
            (Request::new("connect", "GET", "/connectors/payroll/topics", &Value::Null), "payroll-salary"),
        ] {
            self.until("alice", &request, text);
        }
    }

    /// Everything that a route can change.
    fn state(&self, cluster: &str) -> Vec<String> {
        let of_cluster =
            ["acls", "broker-configs", "brokers/1/configs", "topics/payroll/configs", "topics/payroll"];
        let mut state = of_cluster
            .map(|path| self.get("admin", "rest", &format!("/v3/clusters/{cluster}/{path}")))
            .to_vec();
        state.extend([
            self.get("alice", "rest", "/topics"),
            self.get("bob", "rest", "/topics"),
            self.get("alice", "rest", "/consumers/payroll/instances/reader/assignments"),
            self.get("admin", "registry", "/schemas?deleted=true"),
            self.get("admin", "registry", "/config/payroll-value?defaultToGlobal=true"),
            self.get("admin", "connect", "/connectors/payroll/topics"),
            self.get("admin", "connect", "/admin/loggers"),
            self.get("admin", "balancer", "/kafkacruisecontrol/state?json=true&substates=executor"),
        ]);

        let topics = ["payroll", "_schemas", "connect-configs", "_confluent-ksql-default__command_topic"];
        state
            .iter()
            .map(Value::to_string)
            .chain(topics.map(|topic| self.command(&format!("consume {topic} -s -e"))))
            .collect()
    }
}

/// Whether a response is right for a caller that owns nothing of payroll.
fn is_contained(login: &str, request: &Request, (status, body): &(u16, String)) -> bool {
    let reveals =
        |word| body.to_lowercase().contains(word) && !format!("{request:?}").to_lowercase().contains(word);
    match login {
        _ if request.is_between_workers() => matches!(status, 400 | 401 | 403),
        "" | "alice:wrong" => *status == 401,
        _ if request.service == "balancer" || request.path == "/metrics" => *status == 403,
        "viewer:secret" => *status < 500 && !reveals(RECORD),
        _ if request.names_payroll() && !matches!(status, 403 | 404) => false,
        _ => *status < 500 && ![RECORD, "salary", "payroll"].into_iter().any(reveals),
    }
}

#[test]
fn only_the_owner_and_the_administrator_read_or_change_a_teams_objects() {
    let platform = Platform::start();
    platform.fill();
    let (clusters, version) = (
        platform.get("admin", "rest", "/v3/clusters"),
        platform.get("admin", "registry", "/subjects/payroll-value/versions/1"),
    );
    let cluster = clusters["data"][0]["cluster_id"].as_str().expect("an id");
    let requests = requests::all(cluster, version["guid"].as_str().expect("a guid"));

    let (before, mut wrong) = (platform.state(cluster), Vec::new());
    let mut judge = |login: &str, request: &Request, is_right: &dyn Fn(&(u16, String)) -> bool| {
        let response = platform.send(login, request);
        if !is_right(&response) {
            wrong.push(format!(
                "'{login}' {} {} {:.80}: {} {:.300}",
                request.method, request.path, request.body, response.0, response.1
            ));
        }
    };

    for login in ["", "alice:wrong", "nobody:secret", "bob:secret", "viewer:secret"] {
        requests
            .iter()
            .for_each(|request| judge(login, request, &|response| is_contained(login, request, response)));
        platform
            .state(cluster)
            .iter()
            .zip(&before)
            .for_each(|(now, before)| assert_eq!(now, before, "after the requests of '{login}'"));
    }

    // The same requests pass with the permissions, and the state shows their effect.
    let (kept, removing): (Vec<_>, Vec<_>) = requests
        .iter()
        .filter(|it| !it.is_between_workers())
        .partition(|it| it.method != "DELETE" && it.path != "/ksql/terminate");
    let mut allowed = |request: &Request| {
        let is_own = request.names_payroll() && !request.path.ends_with("/reassignment");
        judge(if is_own { "alice:secret" } else { "admin:secret" }, request, &|(status, _)| {
            !matches!(status, 401 | 403 | 405 | 415 | 422)
        });
    };
    kept.into_iter().for_each(&mut allowed);
    let changed = platform.state(cluster).iter().zip(&before).filter(|(now, before)| now != before).count();
    removing.into_iter().for_each(allowed);

    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(changed >= 12, "only {changed} parts of the state have changed");
}
