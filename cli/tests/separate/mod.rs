//! A cluster with one process per node, for tests that add, kill and wipe nodes.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;

use crate::process::{klamm, stderr};

/// The highest node id.
const NODES_MAX: usize = 6;
const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule";

/// Waits for a condition.
pub(crate) fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let started = Instant::now();
    while !holds() {
        assert!(started.elapsed() < Duration::from_secs(120), "timed out waiting until {what}");
        std::thread::sleep(Duration::from_millis(200));
    }
}

/// A process that ends with the test.
pub(crate) struct Running(pub(crate) Child);

impl Running {
    pub(crate) fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.0), signal).expect("it runs");
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Nodes 1 to 3 are static voters. Topics have three replicas, of which two must be in sync.
pub(crate) struct Cluster {
    nodes: BTreeMap<usize, Running>,
    /// The client, controller, HTTP and SASL port of each node.
    ports: Vec<[u16; 4]>,
    /// The `process.roles` of nodes 1, 2, and so on.
    roles: Vec<&'static str>,
    directory: TempDir,
    /// Run commands as alice, who is subject to ACLs, instead of a super user.
    pub(crate) as_alice: bool,
}

impl Cluster {
    /// Starts the first `count` nodes and waits for them.
    pub(crate) fn start(roles: &[&'static str], count: usize) -> Self {
        let reserved: Vec<_> =
            (0..4 * NODES_MAX).map(|_| TcpListener::bind("127.0.0.1:0").expect("a port")).collect();
        let port = |at: usize| reserved[at].local_addr().expect("it is bound").port();
        let ports = (0..NODES_MAX).map(|node| [0, 1, 2, 3].map(|kind| port(4 * node + kind))).collect();
        drop(reserved);
        let directory = TempDir::new().expect("a directory");
        let mut cluster =
            Self { nodes: BTreeMap::new(), ports, roles: roles.to_vec(), directory, as_alice: false };
        let alice = format!(
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n\
             sasl.jaas.config={PLAIN} required username=\"alice\" password=\"secret\";\n"
        );
        fs::write(cluster.path("alice.properties"), alice).expect("a file");
        (1..=count).for_each(|id| cluster.launch(id));
        (1..=count).for_each(|id| cluster.wait_until_ready(id));
        cluster
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Starts a node without waiting for it.
    pub(crate) fn launch(&mut self, id: usize) {
        let ([client, controller, http, sasl], roles) = (self.ports[id - 1], self.roles[id - 1]);
        let listeners = [
            ("broker", "PLAINTEXT", client),
            ("broker", "USERS", sasl),
            ("controller", "CONTROLLER", controller),
        ];
        let listeners = listeners.iter().filter(|(role, ..)| roles.contains(role));
        let listeners: Vec<_> =
            listeners.map(|(_, name, port)| format!("{name}://127.0.0.1:{port}")).collect();
        let voters: Vec<_> = (1..=3).map(|id| format!("{id}@127.0.0.1:{}", self.ports[id - 1][1])).collect();
        let properties = format!(
            "node.id={id}\nprocess.roles={roles}\ncluster.id=4L6g3nShT-eMCtK--X86sw\nlisteners={}\n\
             controller.listener.names=CONTROLLER\ncontroller.quorum.voters={}\nlog.dirs={}\n\
             klamm.http.listener=127.0.0.1:{http}\ndefault.replication.factor=3\nmin.insync.replicas=2\n\
             offsets.topic.num.partitions=4\nallow.everyone.if.no.acl.found=true\n\
             authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
             super.users=User:ANONYMOUS\nsasl.enabled.mechanisms=PLAIN\ninter.broker.listener.name=PLAINTEXT\n\
             listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT\n\
             listener.name.users.plain.sasl.jaas.config={PLAIN} required user_alice=\"secret\";\n",
            listeners.join(","),
            voters.join(","),
            self.path(&format!("data{id}")).display(),
        );
        let file = self.path(&format!("node{id}.properties"));
        fs::write(&file, properties).expect("a file");
        let log = File::options().create(true).append(true).open(self.path(&format!("node{id}.log")));
        let mut serve = klamm(&["serve", "--config", file.to_str().expect("a name")]);
        let child = serve.stdout(Stdio::null()).stderr(log.expect("a file")).spawn().expect("it runs");
        self.nodes.insert(id, Running(child));
    }

    pub(crate) fn wait_until_ready(&self, id: usize) {
        until("the node is ready", || self.get(id, "/readyz") == (200, "ready\n".to_owned()));
    }

    pub(crate) fn start_node(&mut self, id: usize) {
        self.launch(id);
        self.wait_until_ready(id);
    }

    pub(crate) fn kill(&mut self, id: usize) {
        self.nodes.remove(&id).expect("it runs");
    }

    pub(crate) fn stop(&mut self, id: usize) {
        let mut node = self.nodes.remove(&id).expect("it runs");
        node.signal(Signal::TERM);
        assert!(node.0.wait().expect("it ends").success());
    }

    pub(crate) fn freeze(&self, id: usize) {
        self.nodes[&id].signal(Signal::STOP);
    }

    /// Kills a node and starts it on an empty disk.
    pub(crate) fn swap_disk(&mut self, id: usize) {
        self.kill(id);
        fs::remove_dir_all(self.path(&format!("data{id}"))).expect("it has data");
        self.start_node(id);
    }

    pub(crate) fn controller_listener(&self, id: usize) -> String {
        format!("CONTROLLER://127.0.0.1:{}", self.ports[id - 1][1])
    }

    /// A command for the running brokers. Its arguments are separated by blanks.
    fn command(&self, arguments: &str) -> Command {
        let brokers = self.nodes.keys().filter(|id| self.roles[*id - 1].contains("broker"));
        let port = |id: &usize| self.ports[id - 1][if self.as_alice { 3 } else { 0 }];
        let bootstrap: Vec<_> = brokers.map(|id| format!("127.0.0.1:{}", port(id))).collect();
        let mut command = klamm(&arguments.split(' ').collect::<Vec<_>>());
        command.args(["--bootstrap-server", &bootstrap.join(",")]);
        if self.as_alice {
            command.arg("--command-config").arg(self.path("alice.properties"));
        }
        command
    }

    /// Starts a command in the background.
    pub(crate) fn spawn(&self, command: &str) -> Running {
        Running(self.command(command).spawn().expect("it runs"))
    }

    pub(crate) fn run(&self, command: &str) -> Output {
        self.command(command).output().expect("it runs")
    }

    /// The stdout and stderr of a command that must end with this exit code.
    #[track_caller]
    pub(crate) fn expect(&self, code: i32, command: &str) -> String {
        let output = self.run(command);
        let text = String::from_utf8_lossy(&output.stdout).into_owned() + &stderr(&output);
        assert_eq!(output.status.code(), Some(code), "{command}: {text}");
        text
    }

    /// The JSON that a command prints, whatever its exit code.
    #[track_caller]
    pub(crate) fn json(&self, command: &str) -> Value {
        let output = self.run(&format!("{command} -o json"));
        serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{command}: {}", stderr(&output)))
    }

    /// The status and body of an HTTP request to a node; status 0 if it does not listen.
    pub(crate) fn get(&self, id: usize, path: &str) -> (u16, String) {
        let Ok(mut stream) = TcpStream::connect(("127.0.0.1", self.ports[id - 1][2])) else {
            return (0, String::new());
        };
        let request = format!("GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
        let mut response = String::new();
        stream
            .write_all(request.as_bytes())
            .and_then(|()| stream.read_to_string(&mut response))
            .expect("a response");
        let (head, body) = response.split_once("\r\n\r\n").expect("a head and a body");
        (head[9..12].parse().expect("a status"), body.to_owned())
    }
}
