//! Clients that are too large, too many or too slow.

use hyper::Request;
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;

use crate::client::*;
use crate::service::start;

#[tokio::test]
async fn a_large_head_gets_431() {
    let host = start(&[("max.request.header.size", "2000")]).await;
    for version in VERSIONS {
        for (size, status) in [(1_500, 200), (2_100, 431)] {
            let request = Request::get("/task").header("x-padding", "a".repeat(size)).body(full("")).unwrap();
            assert_eq!(Client::connect(&host, version).await.ask(request).await.0, status, "{version:?}");
        }
    }
    let huge = format!("GET / HTTP/1.1\r\nx-padding: {}", "a".repeat(1 << 20));
    assert!(raw(host.addresses()[0], huge.as_bytes()).await.starts_with("HTTP/1.1 431"));
}

#[tokio::test]
async fn a_large_body_gets_413_before_it_is_sent_if_it_declares_its_length() {
    let host = start(&[("klamm.max.request.body.size", "1000")]).await;
    for expect in ["", "expect: 100-continue\r\n"] {
        let head = format!("POST /echo HTTP/1.1\r\n{expect}content-length: 1001\r\n\r\n");
        let response = raw(host.addresses()[0], head.as_bytes()).await;
        assert!(
            response.starts_with("HTTP/1.1 413") && response.contains(r#""error_code":413"#),
            "{response}"
        );
    }
    for version in VERSIONS {
        for (size, status) in [(1_000, 200), (1_001, 413)] {
            let (chunks, streamed) = channel();
            chunks.send(vec![b'a'; size].into()).await.unwrap();
            drop(chunks);
            for body in [full(vec![b'a'; size]), streamed] {
                assert_eq!(Client::connect(&host, version).await.ask(post("/echo", body)).await.0, status);
            }
        }
    }
}

#[tokio::test]
async fn slow_clients_are_disconnected() {
    let host = start(&[("idle.timeout.ms", "200")]).await;
    let address = host.addresses()[0];
    let unread = async |version| {
        let mut client = Client::connect(&host, version).await;
        (client.send(request("/stream/endless")).await.unwrap(), client)
    };
    let (head, body, _first, _second) = tokio::join!(
        raw(address, b"GET /task HTTP/1.1\r\nx-slow: "),
        raw(address, b"POST /echo HTTP/1.1\r\ncontent-length: 9\r\n\r\nslow"),
        unread(Version::Http1),
        unread(Version::Http2),
    );
    assert_eq!(head, "");
    assert!(body.starts_with("HTTP/1.1 408"), "{body}");
    until(async || count(&host, "closed").await == 2).await;
}

#[tokio::test]
async fn a_body_that_trickles_gets_408() {
    let host = start(&[("klamm.request.body.timeout.ms", "50")]).await;
    let (chunks, body) = channel();
    tokio::spawn(async move {
        while chunks.send("a".into()).await.is_ok() {
            tokio::time::sleep(std::time::Duration::from_millis(10)).await;
        }
    });
    assert_eq!(Client::connect(&host, Version::Http2).await.ask(post("/echo", body)).await.0, 408);
}

#[tokio::test]
async fn requests_above_the_limit_get_503_and_probes_still_work() {
    let host = start(&[("klamm.max.concurrent.requests", "1")]).await;
    let mut client = Client::connect(&host, Version::Http1).await;
    let response = client.send(request("/stream/endless")).await.unwrap();
    assert_eq!((get(&host, "/task").await.0, get(&host, "/healthz").await.0), (503, 200));
    drop((response, client));
    until(async || get(&host, "/task").await.0 == 200).await;
}

#[tokio::test]
async fn at_the_limit_of_connections_an_idle_one_makes_room_and_a_busy_one_stays() {
    let host = start(&[("server.connection.limit", "2")]).await;
    let (chunks, body) = channel();
    let mut busy = Client::connect(&host, Version::Http1).await;
    let response = busy.send(post("/stream/echo", body)).await.unwrap();
    let mut idle = TcpStream::connect(host.addresses()[0]).await.unwrap();
    assert_eq!(get(&host, "/task").await.0, 200);
    assert_eq!(idle.read(&mut [0]).await.unwrap(), 0);
    chunks.send("alive".into()).await.unwrap();
    drop(chunks);
    assert_eq!(http_body_util::BodyExt::collect(response).await.unwrap().to_bytes(), "alive");
}

async fn charged(host: &klamm_host::Host) -> u64 {
    let metrics = get(host, "/metrics").await.1;
    metrics
        .lines()
        .find_map(|line| line.strip_prefix("klamm_http_request_memory_bytes "))
        .unwrap()
        .parse()
        .unwrap()
}

#[tokio::test]
async fn bodies_share_one_memory_budget() {
    let host =
        start(&[("klamm.max.request.body.size", "1000"), ("klamm.max.request.memory.size", "1500")]).await;
    let (chunks, body) = channel();
    chunks.send(vec![b'a'; 900].into()).await.unwrap();
    let mut client = Client::connect(&host, Version::Http1).await;
    let first = tokio::spawn(async move { client.ask(post("/echo", body)).await.0 });
    until(async || charged(&host).await == 900).await;

    for version in VERSIONS {
        for (size, status) in [(600, 200), (601, 503)] {
            let (chunks, streamed) = channel();
            chunks.send(vec![b'a'; size].into()).await.unwrap();
            drop(chunks);
            for body in [full(vec![b'a'; size]), streamed] {
                assert_eq!(Client::connect(&host, version).await.ask(post("/echo", body)).await.0, status);
                until(async || charged(&host).await == 900).await;
            }
        }
    }

    drop(chunks);
    assert_eq!(first.await.unwrap(), 200);
    until(async || charged(&host).await == 0).await;
}

#[tokio::test]
async fn an_unread_response_counts_until_its_client_leaves() {
    let host = start(&[("klamm.max.request.memory.size", "20000000")]).await;
    let mut client = Client::connect(&host, Version::Http2).await;
    let unread = client.send(request("/large")).await.unwrap();
    assert_eq!(unread.status(), 200);

    let (status, text) = get(&host, "/large").await;
    assert!(status == 503 && text.contains("klamm.max.request.memory.size"), "{status}");
    assert_eq!(get(&host, "/healthz").await.0, 200);

    drop((unread, client));
    until(async || get(&host, "/task").await.0 == 200).await;
}
