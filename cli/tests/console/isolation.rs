//! Panics of services under `klamm serve --with`.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::thread::JoinHandle;
use std::time::Duration;

use klamm_net_client::{ClientConfig, Record};

use super::rig::{Broker, PLAINTEXT, Visitor, until};

/// Each service with a request that needs its state machine.
const SERVICES: [(&str, &str); 5] = [
    ("registry", "/subjects"),
    ("rest", "/topics"),
    ("connect", "/connectors"),
    ("sql", "/info"),
    ("balancer", "/kafkacruisecontrol/user_tasks"),
];

fn visitor_of(broker: &Broker, service: &str) -> Visitor {
    Visitor::of(broker.panel["services"][service].as_str().unwrap().strip_prefix("http://").unwrap())
}

fn inject_panic(service: &Visitor) -> u16 {
    service.with("Klamm-Inject-Panic", "now").get("/").status
}

/// Writes one record after the other. It panics at an error, and at an offset that is not the next one.
struct Producing {
    acknowledged: Arc<AtomicU64>,
    is_stopped: Arc<AtomicBool>,
    thread: JoinHandle<()>,
}

impl Producing {
    fn start(broker: &Broker) -> Self {
        broker.klamm("topic create steady --partitions 1", "");
        let config = ClientConfig::new(broker.field("address"));
        let (acknowledged, is_stopped) = (Arc::new(AtomicU64::new(0)), Arc::new(AtomicBool::new(false)));

        let (count, stop) = (acknowledged.clone(), is_stopped.clone());
        let produce = async move {
            let producer = config.producer().await.unwrap();
            while !stop.load(SeqCst) {
                let written = producer.send(Record::to("steady").value("record")).await.unwrap();
                assert_eq!(written.offset.unwrap().to_string(), count.fetch_add(1, SeqCst).to_string());
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        let thread = std::thread::spawn(|| tokio::runtime::Runtime::new().unwrap().block_on(produce));
        Self { acknowledged, is_stopped, thread }
    }

    fn await_progress(&self) {
        let before = self.acknowledged.load(SeqCst);
        until(|| self.acknowledged.load(SeqCst) > before || self.thread.is_finished());
    }

    fn stop(self) {
        self.is_stopped.store(true, SeqCst);
        self.thread.join().expect("the producer sees no error");
    }
}

#[test]
fn each_service_survives_a_panic_and_a_producer_sees_no_error() {
    let with = SERVICES.map(|(name, _)| format!("{name}=127.0.0.1:0")).join(",");
    let broker = Broker::start_with(PLAINTEXT, &["--with", &with], &[("KLAMM_INJECT_PANICS", "true")]);
    let (node, producing) = (broker.first_visit(), Producing::start(&broker));

    for (name, path) in SERVICES {
        let service = visitor_of(&broker, name);
        producing.await_progress();
        assert_eq!(inject_panic(&service), 500, "{name}");
        producing.await_progress();

        let restarted = format!("The service {name} was restarted after 1 failure.");
        until(|| node.get("/").text().contains(&restarted));
        until(|| service.get(path).status == 200);
        let metrics = node.get("/metrics").text();
        assert!(
            metrics.contains(&format!("klamm_service_failures_total{{service=\"{name}\"}} 1\n")),
            "{name}"
        );
        assert!(metrics.contains(&format!("klamm_service_up{{service=\"{name}\"}} 1\n")), "{name}");
    }
    assert_eq!(node.get("/readyz").text(), "ready\n");

    // Each further failure doubles the delay, so the outage soon lasts long enough to be seen.
    let rest = visitor_of(&broker, "rest");
    until(|| {
        inject_panic(&rest);
        node.get("/").text().contains("The service rest is down")
    });
    producing.await_progress();
    producing.stop();
    assert!(broker.log().contains("an injected panic"));
}

#[test]
fn a_client_cannot_inject_a_panic_by_itself() {
    let broker = Broker::start_with(PLAINTEXT, &["--with", "rest=127.0.0.1:0"], &[]);
    assert_eq!(inject_panic(&visitor_of(&broker, "rest")), 200);
}
