//! `klamm serve` under systemd and in containers.

use std::io::Read as _;
use std::net::TcpListener;
use std::os::unix::net::UnixDatagram;
use std::process::{Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

use crate::broker::Broker;
use crate::process::{klamm, run, stderr};

/// Goal: systemd and a health check see when a node is ready; SIGHUP stops it cleanly, except under `nohup`.
#[test]
fn supervisors_follow_a_node_from_start_to_stop() {
    for under_nohup in [false, true] {
        let work = TempDir::new().expect("a directory");
        let (notify, health) = (work.path().join("notify"), work.path().join("health"));
        let systemd = UnixDatagram::bind(&notify).expect("a socket");
        systemd.set_read_timeout(Some(Duration::from_secs(60))).expect("a socket");
        let next_state = || {
            let mut state = [0; 200];
            let length = systemd.recv(&mut state).expect("a notification");
            String::from_utf8_lossy(&state[..length]).into_owned()
        };
        let health_check = || {
            let output = klamm(&["serve", "--health"]).env("KLAMM_HEALTH_SOCKET", &health).output();
            output.expect("it runs").status.code()
        };
        assert_eq!(health_check(), Some(1));
        // `env` sets the disposition, whatever this test has inherited.
        let mut node = Command::new("env")
            .arg(if under_nohup { "--ignore-signal=HUP" } else { "--default-signal=HUP" })
            .args([env!("CARGO_BIN_EXE_klamm"), "serve", "--config-from-env"])
            .envs([
                ("NOTIFY_SOCKET", &notify),
                ("KLAMM_HEALTH_SOCKET", &health),
                ("KAFKA_LOG_DIRS", &work.path().join("data")),
            ])
            .env("KAFKA_LISTENERS", "PLAINTEXT://127.0.0.1:0")
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .expect("it runs");
        assert!(next_state().starts_with("READY=1"));
        assert_eq!(health_check(), Some(0));
        kill_process(Pid::from_child(&node), Signal::HUP).expect("it runs");
        if under_nohup {
            assert_eq!(health_check(), Some(0));
            kill_process(Pid::from_child(&node), Signal::TERM).expect("it runs");
        }
        assert_eq!(next_state(), "STOPPING=1");
        assert_eq!(node.wait().expect("it ends").code(), Some(0));
        assert_eq!(health_check(), Some(1));
        let mut log = String::new();
        node.stderr.take().expect("piped").read_to_string(&mut log).expect("text");
        assert!(log.contains("Transitioning from RECOVERY to RUNNING"), "{log}");
    }
}

/// Goal: a controller and a broker without `CLUSTER_ID` form a cluster from `STORAGE_FORMAT_ARGS`, and start again with it.
#[test]
fn a_dynamic_quorum_forms_from_variables() {
    let work = TempDir::new().expect("a directory");
    let quorum =
        TcpListener::bind("127.0.0.1:0").and_then(|socket| socket.local_addr()).expect("a port").to_string();
    let node = |id: &str, role: &str, listeners: &str| {
        let mut serve = klamm(&["serve", "--config-from-env", "-o", "json"]);
        serve.env("KAFKA_LOG_DIRS", work.path().join(id)).envs([
            ("KAFKA_NODE_ID", id),
            ("KAFKA_PROCESS_ROLES", role),
            ("KAFKA_LISTENERS", listeners),
            ("KAFKA_CONTROLLER_LISTENER_NAMES", "CONTROLLER"),
            ("KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS", &quorum),
            ("STORAGE_FORMAT_ARGS", &format!("--initial-controllers 1@{quorum}:MvDxzVmcRsaTz33bUuRU6A")),
        ]);
        serve
    };
    let listeners = format!("PLAINTEXT://127.0.0.1:0,CONTROLLER://{quorum}");
    for _ in 0..2 {
        let controller = Broker::spawn(&mut node("1", "broker,controller", &listeners));
        let broker = Broker::spawn(&mut node("2", "broker", "PLAINTEXT://127.0.0.1:0"));
        let described =
            run(&["kafka-metadata-quorum", "--bootstrap-server", &broker.address, "describe", "--status"]);
        let text = String::from_utf8_lossy(&described.stdout);
        assert!(
            text.contains("5L6g3nShT-eMCtK--X86sw") && text.contains("MvDxzVmcRsaTz33bUuRU6A"),
            "{text}{}",
            stderr(&described)
        );
        assert_eq!((broker.stop(), controller.stop()), (Some(0), Some(0)));
    }
}
