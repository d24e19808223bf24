//! Health and metrics over HTTP, on real sockets.

use klamm_core::edge::Address;
use klamm_net::{Server, StartError, TokioPlatform};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

use super::rig::config;

fn at(port: u16) -> Option<Address> {
    Some(Address { host: "127.0.0.1".into(), port })
}

/// The whole answer to these bytes.
async fn ask(port: u16, request: &str) -> String {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).await.expect("it listens");
    // A server that has heard enough may close before everything is sent.
    let _ = stream.write_all(request.as_bytes()).await;
    let mut answer = Vec::new();
    let _ = stream.read_to_end(&mut answer).await;
    String::from_utf8(answer).expect("text")
}

fn get(path: &str) -> String {
    format!("GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
}

/// Goal: a node says that it is well, and tells its figures; nothing else is there, and long heads are refused.
#[tokio::test(flavor = "multi_thread")]
async fn a_node_tells_how_it_is() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let mut config = config(directory.path());
    config.node.http_listener = at(0);
    let server = Server::start(TokioPlatform::current(), config).await.expect("it starts");
    let port = server.http_address().expect("it is wanted").as_ref().expect("the port is free").port();
    for (path, status, body) in [
        ("/healthz", "200", "ok"),
        ("/readyz", "200", "ready"),
        ("/metrics", "200", "\nklamm_ready 1\n"),
        ("/", "404", ""),
    ] {
        let answer = ask(port, &get(path)).await;
        assert!(
            answer.starts_with(&format!("HTTP/1.1 {status} ")) && answer.contains(body),
            "{path}: {answer}"
        );
    }
    let long = format!("GET /healthz HTTP/1.1\r\nX: {}\r\n\r\n", "x".repeat(1 << 20));
    assert!(!ask(port, &long).await.contains("\r\n\r\nok"), "the head is too long");
    server.shutdown().await;
}

/// Goal: a port that others have keeps a node from starting only if somebody has asked for it.
#[tokio::test(flavor = "multi_thread")]
async fn a_port_that_is_taken_is_said() {
    let taken = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let port = taken.local_addr().expect("it is bound").port();
    let directory = tempfile::tempdir().expect("a temporary directory");
    let mut config = config(directory.path());
    config.node.http_listener = at(port);
    let server =
        Server::start(TokioPlatform::current(), config.clone()).await.expect("it starts all the same");
    let why = server.http_address().expect("it is wanted").as_ref().expect_err("the port is taken");
    assert!(why.contains("in use"), "{why}");
    server.shutdown().await;
    config.node.given.insert("klamm.http.listener".into(), format!("127.0.0.1:{port}").into());
    let refused = Server::start(TokioPlatform::current(), config).await.expect_err("it was asked for");
    assert!(matches!(refused, StartError::AddressInUse(_)), "{refused}");
}
