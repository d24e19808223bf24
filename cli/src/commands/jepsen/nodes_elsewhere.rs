//! `klamm jepsen run --nodes N` where there are no namespaces: it says so.

use std::convert::Infallible;

use clap::Args;
use indicatif::ProgressBar;

use super::check::Promise;
use super::workload::Shared;
use crate::connection::ClusterOptions;
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};

/// A cluster of its own for a run.
#[derive(Clone, Debug, Args)]
pub(super) struct NodesOptions {
    /// Start this many nodes for the run; Linux only
    #[arg(long, value_name = "N")]
    nodes: Option<u8>,
}

/// Nobody starts one here.
#[derive(Debug, Args)]
pub(super) struct NodeProcess {}

impl NodeProcess {
    pub(super) fn run(self, _: &Context) -> Outcome {
        Err(needs_linux())
    }
}

/// There is none.
pub(super) struct Nodes {
    pub(super) options: ClusterOptions,
    pub(super) system: String,
    none: Infallible,
}

/// There is none.
pub(super) struct Trouble(Infallible);

/// There is none.
pub(super) struct Healed(Infallible);

impl NodesOptions {
    pub(super) fn start(&self, _: &mut Promise, _: &Context) -> Result<Option<Nodes>, Failure> {
        if self.nodes.is_some() { Err(needs_linux()) } else { Ok(None) }
    }
}

impl Nodes {
    pub(super) fn seconds(&self) -> u64 {
        match self.none {}
    }

    pub(super) fn trouble(
        self,
        _: std::time::Duration,
        _: std::sync::Arc<Shared>,
        _: &ProgressBar,
    ) -> Result<Trouble, Failure> {
        match self.none {}
    }
}

impl Trouble {
    pub(super) fn heal(self) -> Result<Healed, Failure> {
        match self.0 {}
    }
}

impl Healed {
    pub(super) fn finish(self) -> Outcome {
        match self.0 {}
    }
}

fn needs_linux() -> Failure {
    let next = "start a cluster with `klamm serve --nodes 3`, and specify it with --bootstrap-server";
    Failure::new(Exit::Failure, "cannot start nodes", "--nodes requires Linux").next(next)
}
