//! The balancer's engine inside the command, without a listener.

use std::sync::mpsc;
use std::time::Duration;

use klamm_balancer::{Config, Engine, JobError, Report, Work};
use klamm_cli_common::connection::{AdminSession, ClusterOptions};
use klamm_cli_common::exit::{Exit, Failure};
use klamm_cli_common::stopping::StopRequest;
use klamm_cli_hosting::serve::settings_failure;
use klamm_host::{Cluster, Host, Settings};
use klamm_service::Cx;
use tokio::runtime::Runtime;

const POLL: Duration = Duration::from_millis(20);

pub(super) struct Embedded {
    /// Until it is dropped.
    host: Option<(Host, Runtime)>,
    stop: StopRequest,
}

impl Embedded {
    pub(super) fn start(options: &ClusterOptions, config: &Config) -> Result<Self, Failure> {
        // This reports an unreachable cluster and rejected credentials as every other command does.
        AdminSession::open(options)?.describe_cluster()?;
        let cluster =
            Cluster::with_properties(options.addresses()?, &options.properties).map_err(settings_failure)?;
        let cannot_start = |error: String| Failure::new(Exit::Failure, "cannot start", error);
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
        let (runtime, config) = (runtime.map_err(|error| cannot_start(error.to_string()))?, config.clone());
        let builder =
            Host::builder("balancer", Settings::default(), move |cx| Engine::new(cx, config.clone()));
        let host = runtime
            .block_on(builder.cluster(cluster).start())
            .map_err(|error| cannot_start(error.to_string()))?;
        Ok(Self { host: Some((host, runtime)), stop: StopRequest::for_client() })
    }

    /// Calls a function on the engine's thread.
    pub(super) fn with<T: Send + 'static>(
        &self,
        call: impl FnOnce(&mut Engine, &mut Cx<'_, ()>) -> T + Send + 'static,
    ) -> Result<T, Failure> {
        let (sender, receiver) = mpsc::channel();
        if let Some((host, _)) = &self.host {
            host.tasks().visit::<Engine>(0, move |engine, cx| drop(sender.send(call(engine, cx))));
        }
        receiver.recv().map_err(|_| Failure::new(Exit::Failure, "cannot continue", "the balancer has failed"))
    }

    /// Runs a job to its end. The outer error is an interruption.
    pub(super) fn run(&self, work: Work) -> Result<Result<Report, JobError>, Failure> {
        let job = self.with(|engine, cx| engine.begin(cx, work))?;
        loop {
            self.sleep(POLL)?;
            let job = job.clone();
            if let Some(result) = self.with(move |engine, _| engine.take(&job))? {
                return Ok(result);
            }
        }
    }

    /// Fails when a signal arrives.
    pub(super) fn sleep(&self, duration: Duration) -> Result<(), Failure> {
        if let Some((_, runtime)) = &self.host {
            let _ = runtime.block_on(async { tokio::time::timeout(duration, self.stop.requested()).await });
        }
        self.stop.outcome()
    }
}

/// The engine releases its plan, so that the next run can resume it at once.
impl Drop for Embedded {
    fn drop(&mut self) {
        if let Some((host, runtime)) = self.host.take() {
            let _ = runtime.block_on(host.shutdown());
            runtime.shutdown_background();
        }
    }
}
