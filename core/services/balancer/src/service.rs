//! The service of `klamm balancer serve`.

use klamm_service::{Cx, Input, Metrics, RequestHead, Route, Service, Timestamp, earliest};

use crate::api::Api;
use crate::config::Config;
use crate::engine::Engine;
use crate::healing::Healer;

/// A balancer with Cruise Control's REST API. Its host needs a default cluster and one task. Several can serve one cluster.
#[derive(Clone, Debug)]
pub struct Balancer {
    engine: Engine,
    healer: Healer,
    api: Api,
}

impl Balancer {
    /// A balancer that is ready at once, and resumes a plan that has no executor.
    ///
    /// # Panics
    /// If the host has no default cluster.
    pub fn new(cx: &mut Cx<'_, ()>, config: Config) -> Self {
        let (healer, mut engine) = (Healer::new(&config), Engine::new(cx, config));
        engine.start_executing();
        Self { engine, healer, api: Api::new() }
    }
}

impl Service for Balancer {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, mut input: Input<()>) {
        self.engine.drive(cx, &mut input);
        self.api.handle(cx, &mut self.engine, &mut self.healer, input);
        self.healer.advance(cx, &mut self.engine);
    }

    fn access(&self, request: &RequestHead) -> Option<klamm_service::access::RouteAccess> {
        Some(crate::api::declared(&self.engine.config, request))
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        earliest([
            self.engine.next_deadline(),
            self.api.next_deadline(),
            self.healer.next_deadline(&self.engine),
        ])
    }

    fn metrics(&self, into: &mut Metrics) {
        let progress = self.engine.executions().next_back().map(|plan| plan.progress()).unwrap_or_default();
        let flag = |is_set: bool| f64::from(u8::from(is_set));
        into.gauge(
            "klamm_balancer_plan_running",
            "1 while a plan is running",
            &[],
            flag(self.engine.running().is_some()),
        );
        into.gauge(
            "klamm_balancer_executor",
            "1 if this instance executes the plan",
            &[],
            flag(self.engine.is_executor()),
        );
        for (state, count) in [
            ("pending", progress.pending),
            ("running", progress.running),
            ("done", progress.done),
            ("cancelled", progress.cancelled),
            ("failed", progress.failed),
        ] {
            into.gauge("klamm_balancer_moves", "Moves of the latest plan", &[("state", state)], count as f64);
        }
        into.gauge(
            "klamm_balancer_plan_bytes",
            "Bytes that the latest plan moves",
            &[],
            progress.total_bytes as f64,
        );
        into.gauge(
            "klamm_balancer_copied_bytes",
            "Bytes that the latest plan has moved",
            &[],
            progress.copied_bytes as f64,
        );
        let help = "Plans that self-healing has started on this instance";
        into.counter("klamm_balancer_self_healing_plans_total", help, &[], self.healer.fixes_started);
    }

    fn route(_: &RequestHead, _: usize) -> Route {
        Route::task(0)
    }
}
