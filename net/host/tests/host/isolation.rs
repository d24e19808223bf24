//! Panics and restarts.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Mutex, mpsc};

use klamm_host::{Error, Host, Restart};
use klamm_service::MemoryStore;

use crate::client::*;
use crate::service::{Sample, builder, settings, start};

async fn restarting(restart: Restart, tasks: &str) -> Host {
    builder(settings(&[("klamm.tasks", tasks)])).restart(restart).start().await.unwrap()
}

async fn has_metric(host: &Host, line: &str) -> bool {
    get(host, "/metrics").await.1.lines().any(|found| found == line)
}

#[tokio::test]
async fn a_panic_in_routing_or_in_a_call_needs_no_restart() {
    let host = start(&[]).await;
    assert_eq!(get(&host, "/increment").await.1, "1");

    assert_eq!(get(&host, "/panic-in-route").await.0, 500);
    let reply = get(&host, "/call/panic").await.1;
    assert_eq!(reply, "the outcome of the call is unknown: internal error: the executor has a bug");

    assert_eq!(get(&host, "/increment").await.1, "2");
    assert!(has_metric(&host, "klamm_service_isolated_panics_total 2").await);
    host.shutdown().await.unwrap();
}

#[tokio::test]
async fn a_bug_fails_its_request_and_the_next_one_gets_a_new_service_on_the_same_connection() {
    for (version, path) in [(Version::Http1, "/panic"), (Version::Http2, "/write-first")] {
        let host = restarting(Restart::AfterBug, "1").await;
        let mut client = Client::connect(&host, version).await;
        assert_eq!(client.ask(request("/increment")).await.1, "1");

        assert_eq!(client.ask(request(path)).await.0, 500);
        assert_eq!(client.ask(request("/increment")).await, (200, "1".into()));
        assert!(has_metric(&host, "klamm_service_failures_total 1").await);
        host.shutdown().await.unwrap();
    }
}

#[tokio::test]
async fn requests_that_wait_behind_a_panic_are_served_after_the_restart() {
    let host = restarting(Restart::AfterBug, "1").await;
    let (release, released) = mpsc::channel::<()>();
    host.tasks().visit::<Sample>(0, move |_, _| {
        let _ = released.recv();
        panic!("the service has a bug");
    });

    let mut client = Client::connect(&host, Version::Http1).await;
    let waiting = tokio::spawn(async move { client.ask(post("/echo", full("kept"))).await });
    tokio::time::sleep(std::time::Duration::from_millis(50)).await;
    drop(release);

    assert_eq!(waiting.await.unwrap(), (200, "kept".into()));
    host.shutdown().await.unwrap();
}

#[tokio::test]
async fn other_tasks_finish_their_requests_before_all_are_restarted() {
    let host = restarting(Restart::AfterBug, "2").await;
    let mut client = Client::connect(&host, Version::Http1).await;
    let poll = tokio::spawn(async move { client.ask(request("/poll?task=0")).await });
    until(async || count(&host, "polls").await == 1).await;

    assert_eq!(get(&host, "/panic?task=1").await.0, 500);
    assert_eq!(poll.await.unwrap(), (200, "woken".into()));
    assert_eq!(count(&host, "polls").await, 0);

    get(&host, "/message/0?task=1").await;
    assert_eq!(count(&host, "messages").await, 1);
    host.shutdown().await.unwrap();
}

#[tokio::test]
async fn a_halt_is_restarted_only_if_every_failure_is() {
    let mut host = restarting(Restart::AfterBug, "1").await;
    get(&host, "/fail").await;
    assert_eq!(host.ended().await, Err(Error::Failed("the disk is full".into())));

    let host = restarting(Restart::Always, "1").await;
    get(&host, "/fail").await;
    assert_eq!(get(&host, "/task").await.0, 200);
    host.shutdown().await.unwrap();
}

#[tokio::test]
async fn the_probes_report_a_service_that_keeps_failing_until_it_recovers() {
    let (is_broken, resets) = (Arc::new(AtomicBool::new(true)), Arc::new(AtomicUsize::new(0)));
    let resets_at_start = Arc::new(Mutex::new(Vec::new()));
    let open = {
        let (is_broken, resets, seen) = (is_broken.clone(), resets.clone(), resets_at_start.clone());
        move |_| {
            seen.lock().unwrap().push(resets.load(SeqCst));
            match is_broken.load(SeqCst) {
                true => Err(Error::Failed("the disk is missing".into())),
                false => Ok(Box::new(MemoryStore::new()) as _),
            }
        }
    };
    let builder = builder(settings(&[])).stores(open).before_restart(move || _ = resets.fetch_add(1, SeqCst));
    let mut host = builder.restart(Restart::Always).start().await.unwrap();

    host.health().wait_for(|health| health.failures >= 3).await.unwrap();
    assert_eq!(get(&host, "/readyz").await, (503, "not ready: the service is restarting\n".into()));
    assert_eq!(get(&host, "/healthz").await, (200, "ok, but the service is restarting\n".into()));
    assert!(has_metric(&host, "klamm_service_ready 0").await);
    assert_eq!(resets_at_start.lock().unwrap()[..3], [0, 1, 2]);

    is_broken.store(false, SeqCst);
    host.ready().await.unwrap();
    until(async || get(&host, "/readyz").await.0 == 200).await;
    host.shutdown().await.unwrap();
}
