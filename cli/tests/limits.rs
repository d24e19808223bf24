//! A broker that is asked for more than the system lets it have.
#![cfg(target_os = "linux")]

use std::fs::File;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::process::{Command, Stdio};

use tempfile::TempDir;

use crate::broker::Broker;
use crate::process::{run, stderr};

/// Version 0 of ApiVersions, without a client id.
const ASK: &[u8] = b"\0\0\0\x0a\0\x12\0\0\0\0\0\x07\xff\xff";

/// Whether a connection is served; one that the broker has closed is not.
fn is_served(connection: &mut TcpStream) -> bool {
    let ask = |connection: &mut TcpStream| -> std::io::Result<Vec<u8>> {
        connection.write_all(ASK)?;
        let mut length = [0; 4];
        connection.read_exact(&mut length)?;
        // All of it, or the next answer would begin with the rest.
        let mut answer = vec![0; u32::from_be_bytes(length) as usize];
        connection.read_exact(&mut answer)?;
        Ok(answer)
    };
    ask(connection).is_ok_and(|answer| answer[..4] == [0, 0, 0, 7])
}

/// Goal: more clients than a process may have descriptors neither end a broker nor keep it from its logs: some are refused, with
/// one line, and topics are made and written meanwhile. Method: a process with 256 descriptors, and 300 connections.
#[test]
fn more_connections_than_descriptors_are_refused() {
    let directory = TempDir::new().expect("a directory");
    let data = directory.path().join("data");
    let log = directory.path().join("log");
    let mut serve = Command::new("sh");
    serve
        .args(["-c", "ulimit -n 256; exec \"$0\" serve --listen 127.0.0.1:0 --data \"$1\" -o json"])
        .args([env!("CARGO_BIN_EXE_klamm"), data.to_str().expect("a name")])
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(File::create(&log).expect("it can be written"));
    let broker = Broker::spawn(&mut serve);
    let connect = |_| TcpStream::connect(&broker.address).expect("the system accepts it");
    let mut connections: Vec<TcpStream> = (0..300).map(connect).collect();
    let served = connections.iter_mut().map(is_served).filter(|served| *served).count();
    assert!((64..200).contains(&served), "{served} are served");
    // Room for the two commands below; everybody else stays.
    connections.drain(..20);
    let address = broker.address.as_str();
    let created = run(&["topic", "create", "t", "--partitions", "100", "-b", address]);
    assert!(created.status.success(), "{}", stderr(&created));
    let listed = run(&["topic", "list", "-b", address]);
    assert!(String::from_utf8_lossy(&listed.stdout).contains('t'), "{}", stderr(&listed));
    assert!(is_served(connections.iter_mut().next().expect("many are left")));
    assert_eq!(broker.stop(), Some(0));
    let log = std::fs::read_to_string(log).expect("text");
    assert_eq!(log.matches("connections").count(), 1, "{log}");
}
