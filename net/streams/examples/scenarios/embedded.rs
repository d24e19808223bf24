//! A service of its own that runs a topology as two applications, which share one store.

use std::error::Error;
use std::path::Path;

use klamm_host::{Cluster, Host, Listener, Settings};
use klamm_service::{Cx, Halt, Input, Metrics, Service, Timestamp, earliest};
use klamm_streams::embedding::{DiskStore, Guarantee, StreamThread, ThreadConfig};
use klamm_streams::{StreamsConfig, Topology};

#[derive(Clone, Debug)]
struct Applications(Vec<StreamThread>);

impl Applications {
    fn new(cx: &mut Cx<'_, ()>, topology: &Topology) -> Self {
        let start = |name: &str| {
            let mut config = ThreadConfig::new(name);
            (config.guarantee, config.key_prefix) = (Guarantee::ExactlyOnce, format!("{name}/").into());
            StreamThread::new(cx, topology, config).expect("the configuration is valid")
        };
        Self(["first", "second"].map(start).into())
    }
}

impl Service for Applications {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, mut input: Input<()>) {
        let threads = &mut self.0;
        threads.iter_mut().for_each(|thread| thread.drive(cx, &mut input));
        if input == Input::Stop {
            threads.iter_mut().for_each(|thread| thread.stop(cx));
        }
        if threads.iter().any(StreamThread::needs_store_reset) {
            match cx.store.reset() {
                Ok(()) => threads.iter_mut().for_each(|thread| thread.on_store_reset(cx)),
                Err(error) => cx.fail(error),
            }
        }
        if let Some(results) = threads.iter().map(StreamThread::result).collect::<Option<Vec<_>>>() {
            cx.halt(results.into_iter().find_map(Result::err).map_or(Halt::Done, Halt::Failed));
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        earliest(self.0.iter().map(StreamThread::next_deadline))
    }

    fn metrics(&self, into: &mut Metrics) {
        self.0.iter().for_each(|thread| thread.metrics(into));
    }
}

/// Runs until Ctrl-C.
#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run(topology: Topology, config: &StreamsConfig) -> Result<(), Box<dyn Error>> {
    let (host, port) =
        config.get("bootstrap.servers").and_then(|it| it.split_once(':')).ok_or("no broker")?;
    let store = DiskStore::open(Path::new(config.get("state.dir").ok_or("no state.dir")?), 1 << 20)?;
    let mut settings = Settings::default();
    settings.listeners.push(Listener::http("127.0.0.1", 0));
    let host = Host::builder("embedded", settings, move |cx| Applications::new(cx, &topology))
        .cluster(Cluster::plaintext(vec![(host.into(), port.parse()?)]))
        .stores(move |_| Ok(Box::new(store.share())))
        .start()
        .await?;
    println!("{}", host.url().unwrap_or_default());
    tokio::signal::ctrl_c().await?;
    Ok(host.shutdown().await?)
}
