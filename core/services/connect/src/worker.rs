//! The service that runs on each thread of a worker.

use klamm_connect_api::{Call, Catalog, Cx, Input, Reply};
use klamm_service::Service;

use crate::config::WorkerConfig;

/// One thread of a Kafka Connect worker.
#[derive(Clone, Debug)]
pub struct Worker(());

impl Worker {
    /// Creates the part of a worker that runs on the host task of `cx`.
    pub fn new(_cx: &mut Cx<'_>, _config: &WorkerConfig, _catalog: &Catalog) -> Self {
        Self(())
    }
}

impl Service for Worker {
    type Call = Call;
    type Reply = Reply;

    fn handle(&mut self, cx: &mut Cx<'_>, _input: Input) {
        cx.fail("the Connect worker is not available");
    }
}
