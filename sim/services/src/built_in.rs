//! What all built-in workloads have, and the workloads of applications only if they ask for it.

use std::sync::Arc;

use klamm_core::config::Config;
use klamm_sim::random::Stream;
use klamm_sim::workload::Activity;
use klamm_sim_host::bystander::{BYSTANDER, with_bystander};
use klamm_sim_host::leaks::LEAK;
use klamm_sim_host::shutdown::{METRIC, SHUTDOWN};
use klamm_sim_host::{Bug, CheckCode, Cluster, Draw, Stage, Workload};

/// A workload whose clusters have another team's topic and sometimes require SASL. Its runs fail if they have compared nothing,
/// and end with a graceful shutdown.
pub(crate) fn built_in(workload: impl Workload + 'static) -> Arc<dyn Workload> {
    let checks = [workload.checks(), &[BYSTANDER, LEAK, METRIC, SHUTDOWN]].concat();
    Arc::new(BuiltIn(Box::new(workload), checks))
}

struct BuiltIn(Box<dyn Workload>, Vec<CheckCode>);

impl Workload for BuiltIn {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn description(&self) -> &str {
        self.0.description()
    }

    fn checks(&self) -> &[CheckCode] {
        &self.1
    }

    fn bugs(&self) -> &[Bug] {
        self.0.bugs()
    }

    fn clusters(&self, draw: &mut Draw) -> Vec<Cluster> {
        self.0.clusters(draw).into_iter().map(with_bystander).map(Cluster::sometimes_with_sasl).collect()
    }

    fn configure(&self, random: &mut Stream, config: &mut Config) {
        self.0.configure(random, config);
    }

    fn start(&self, stage: &mut Stage) -> Box<dyn Activity> {
        stage.require_comparisons();
        stage.checks_shutdown = true;
        self.0.start(stage)
    }
}
