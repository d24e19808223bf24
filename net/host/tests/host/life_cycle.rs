//! Tasks, calls, probes, metrics, failures and the shutdown.

use klamm_host::Error;

use crate::client::*;
use crate::service::{builder, settings, start};

#[tokio::test]
async fn requests_and_messages_reach_the_task_that_they_name() {
    let host = start(&[("klamm.tasks", "3")]).await;
    assert_eq!(get(&host, "/task?task=5").await.1, "2");
    let mut tasks = Vec::new();
    for _ in 0..3 {
        tasks.push(get(&host, "/task").await.1);
    }
    assert_eq!(tasks, ["0", "1", "2"]);
    get(&host, "/message/0?task=1").await;
    assert_eq!(count(&host, "messages").await, 1);

    assert_eq!(get(&host, "/readyz").await.0, 200);
    get(&host, "/unready?task=1").await;
    until(async || get(&host, "/readyz").await.0 == 503).await;
    let metrics = get(&host, "/metrics").await.1;
    for line in
        [r#"sample_open{host_task="2"} 0"#, r#"klamm_http_requests_total{method="GET",status="503"} 1"#]
    {
        assert!(metrics.lines().any(|it| it == line), "{metrics}");
    }
    host.shutdown().await.unwrap();
}

#[tokio::test]
async fn a_call_is_answered_by_the_executor_unless_it_is_cancelled() {
    let host = start(&[]).await;
    assert_eq!(get(&host, "/call/hello").await.1, "HELLO");
    assert_eq!(get(&host, "/call/refuse").await.1, "the call was refused: no");
    host.shutdown().await.unwrap();
}

#[tokio::test]
async fn a_shutdown_lets_requests_finish_and_closes_idle_connections() {
    for version in VERSIONS {
        let host = start(&[("shutdown.graceful.ms", "600000")]).await;
        let mut idle = Client::connect(&host, version).await;
        idle.ask(request("/task")).await;
        let mut client = Client::connect(&host, version).await;
        let poll = tokio::spawn(async move { client.ask(request("/poll")).await });
        until(async || count(&host, "polls").await == 1).await;
        host.shutdown().await.unwrap();
        assert_eq!(poll.await.unwrap(), (200, "woken".into()));
        assert!(idle.send(request("/task")).await.is_err());
    }
}

#[tokio::test]
async fn a_shutdown_ends_at_its_deadline() {
    let host = start(&[("shutdown.graceful.ms", "100")]).await;
    get(&host, "/ignore-stop").await;
    let mut client = Client::connect(&host, Version::Http1).await;
    let _unread = client.send(request("/stream/endless")).await.unwrap();
    assert!(matches!(host.shutdown().await, Err(Error::ShutdownTimedOut(_))));
}

#[tokio::test]
async fn without_restarts_a_bug_in_one_task_stops_the_host_with_an_error() {
    for (path, expected) in [
        ("/panic", "an internal check failed: the service has a bug"),
        ("/write-first", "the service has a bug: it wrote to a body"),
    ] {
        let mut host = start(&[("klamm.tasks", "2")]).await;
        assert_eq!(get(&host, path).await.0, 500);
        let error = host.ended().await.unwrap_err().to_string();
        assert!(error.starts_with(expected), "{error}");
    }
}

#[tokio::test]
async fn a_response_before_a_halt_is_still_sent() {
    let mut host = start(&[]).await;
    assert_eq!(get(&host, "/fail").await.1, "last words");
    assert_eq!(host.ended().await, Err(Error::Failed("the disk is full".into())));
}

#[tokio::test]
async fn an_address_in_use_is_named() {
    let host = start(&[]).await;
    let error = builder(settings(&[("listeners", host.url().unwrap())])).start().await.unwrap_err();
    assert!(matches!(&error, Error::Listen(url, _) if url == host.url().unwrap()), "{error}");
}
