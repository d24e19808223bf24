//! The services in this process, for the probes, the metrics and the console of its nodes.

use std::sync::{Mutex, PoisonError};

pub use klamm_net_client::service_health::ServiceHealth;
use tokio::sync::watch;

static SERVICES: Mutex<Vec<(&str, watch::Receiver<ServiceHealth>)>> = Mutex::new(Vec::new());

/// Adds a service. It counts as down once the sender of its health is dropped.
pub fn add(name: &'static str, health: watch::Receiver<ServiceHealth>) {
    SERVICES.lock().unwrap_or_else(PoisonError::into_inner).push((name, health));
}

/// The services with their present health, in the order of their start.
pub fn all() -> Vec<(&'static str, ServiceHealth)> {
    let present = |health: &watch::Receiver<ServiceHealth>| {
        let last = *health.borrow();
        ServiceHealth { is_down: last.is_down || health.has_changed().is_err(), ..last }
    };

    let services = SERVICES.lock().unwrap_or_else(PoisonError::into_inner);
    services.iter().map(|(name, health)| (*name, present(health))).collect()
}

/// One clause for each service that is down.
pub fn outages() -> Vec<String> {
    let down = all().into_iter().filter(|(_, health)| health.is_down);
    down.map(|(name, _)| format!("the service {name} is down")).collect()
}
