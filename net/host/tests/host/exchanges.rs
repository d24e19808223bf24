//! Requests and responses in both directions.

use std::time::Duration;

use bytes::Bytes;
use http_body_util::BodyExt as _;
use hyper::Request;
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpListener;

use crate::client::*;
use crate::service::{CHUNK_BYTES, start};

/// More than all buffers between a client and the service hold, in chunks.
const BUFFERED_CHUNKS_MAX: u64 = 1024;

#[tokio::test]
async fn both_versions_serve_many_requests_on_one_connection() {
    let host = start(&[]).await;
    for version in VERSIONS {
        let mut client = Client::connect(&host, version).await;
        for size in [0, 1, 70_000, 300_000] {
            let body: String = (0..size).map(|index| char::from(b'a' + (index % 23) as u8)).collect();
            assert_eq!(client.ask(post("/echo", full(body.clone()))).await, (200, body));
        }
        let response = client.send(Request::head("/missing").body(full("")).unwrap()).await.unwrap();
        assert_eq!(response.headers()["content-length"], "9");
        assert_eq!(response.collect().await.unwrap().to_bytes(), "");
    }
    host.shutdown().await.unwrap();
}

#[tokio::test]
async fn a_response_streams_while_its_request_is_still_open_also_through_a_second_instance() {
    let (leader, follower) = (start(&[]).await, start(&[("klamm.max.request.body.size", "1")]).await);
    let forward = format!("/stream/forward?to={}/stream/echo", leader.url().unwrap());
    for (version, path) in VERSIONS.into_iter().flat_map(|it| [(it, "/stream/echo"), (it, &forward)]) {
        let (chunks, body) = channel();
        let mut client = Client::connect(&follower, version).await;
        let mut response = client.send(post(path, body)).await.unwrap().into_body();
        for word in ["one", "two", "three"] {
            chunks.send(word.into()).await.unwrap();
            assert_eq!(response.frame().await.unwrap().unwrap().into_data().unwrap(), word);
        }
        drop(chunks);
        assert_eq!(response.collect().await.unwrap().to_bytes(), "");
    }
}

#[tokio::test]
async fn outgoing_connections_are_kept() {
    let (leader, follower) = (start(&[]).await, start(&[]).await);
    let path = format!("/stream/forward?to={}/metrics", leader.url().unwrap());
    for _ in 0..5 {
        get(&follower, &path).await;
    }
    until(async || get(&follower, &path).await.1.contains("\nklamm_http_connections 1\n")).await;
}

#[tokio::test]
async fn a_failed_outgoing_request_says_whether_it_may_have_been_executed() {
    let host = start(&[]).await;
    let forward = async |url: &str| get(&host, &format!("/stream/forward?to={url}")).await.1;
    // Bound and not listening, so that no other test can get this port.
    let refusing = tokio::net::TcpSocket::new_v4().unwrap();
    refusing.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let text = forward(&format!("http://{}/", refusing.local_addr().unwrap())).await;
    assert!(text.starts_with("the request was not sent"), "{text}");
    assert!(forward("/relative").await.starts_with("the request was not sent"));

    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    let crash = async { listener.accept().await.unwrap().0.read_u8().await.unwrap() };
    let (text, _) = tokio::join!(forward(&url), crash);
    assert!(text.starts_with("the connection was lost"), "{text}");
    assert_eq!(forward(&format!("{url}&timeout=20")).await, "the peer did not respond in time");
}

#[tokio::test]
async fn a_client_that_does_not_read_holds_back_the_service_and_its_disconnect_is_reported() {
    for version in VERSIONS {
        let host = start(&[]).await;
        let mut client = Client::connect(&host, version).await;
        let mut body = client.send(request("/stream/endless")).await.unwrap().into_body();
        let mut written = 0;
        until(async || {
            let now = count(&host, "chunks").await;
            assert!(now < BUFFERED_CHUNKS_MAX);
            std::mem::replace(&mut written, now) == now && now > 0
        })
        .await;
        let mut read = 0;
        while read < (written as usize + 2) * CHUNK_BYTES {
            read += body.frame().await.unwrap().unwrap().into_data().unwrap().len();
        }
        drop((body, client));
        until(async || count(&host, "closed").await == 1).await;
    }
}

#[tokio::test]
async fn a_paused_body_holds_back_the_client_and_loses_nothing() {
    for version in VERSIONS {
        let host = start(&[]).await;
        let (chunks, body) = channel();
        let mut client = Client::connect(&host, version).await;
        let response = tokio::spawn(async move { client.ask(post("/stream/paused", body)).await });
        let (chunk, mut sent) = (Bytes::from(vec![0; CHUNK_BYTES]), 0);
        loop {
            chunks.send(chunk.clone()).await.unwrap();
            sent += 1;
            assert!(sent < BUFFERED_CHUNKS_MAX);
            if tokio::time::timeout(Duration::from_millis(100), chunks.reserve()).await.is_err() {
                break;
            }
        }
        drop(chunks);
        assert_eq!(count(&host, "received").await, 0);
        get(&host, "/resume").await;
        assert_eq!(response.await.unwrap(), (200, (sent * CHUNK_BYTES as u64).to_string()));
    }
}

#[tokio::test]
async fn an_aborted_response_never_looks_complete() {
    let host = start(&[]).await;
    for version in VERSIONS {
        let mut client = Client::connect(&host, version).await;
        assert!(async { client.send(request("/stream/abort")).await?.collect().await }.await.is_err());
    }
}

#[tokio::test]
async fn a_long_poll_outlives_the_idle_timeout_and_ends_with_its_client() {
    for version in VERSIONS {
        let host = start(&[("idle.timeout.ms", "200")]).await;
        let mut client = Client::connect(&host, version).await;
        let poll = tokio::spawn(async move { client.ask(request("/poll")).await });
        until(async || count(&host, "polls").await == 1).await;
        // A connection that began later has timed out.
        assert_eq!(raw(host.addresses()[0], b"").await, "");
        assert!(!poll.is_finished() && count(&host, "closed").await == 0);
        poll.abort();
        until(async || count(&host, "closed").await == 1).await;
    }
}
