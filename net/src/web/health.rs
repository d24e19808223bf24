//! For those who start and stop containers: whether to wait, and for what.

use axum::http::StatusCode;

use super::Window;
use crate::platform::Platform;

/// Whether clients are served; else the reason, with status 503.
pub(super) async fn ready<P: Platform>(window: Window<P>) -> (StatusCode, String) {
    let readiness = match window.look(|node| node.readiness().map(|()| node.has_active_controller())).await {
        Some(readiness) => readiness,
        None => Err("the request thread does not respond".to_owned()),
    };
    match readiness {
        Ok(true) => (StatusCode::OK, "ready\n".to_owned()),
        // The broker still serves its partitions. A failed probe would take every node out of service at once.
        Ok(false) => (StatusCode::OK, "ready, but no active controller is reachable\n".to_owned()),
        Err(reason) => (StatusCode::SERVICE_UNAVAILABLE, format!("not ready: {reason}\n")),
    }
}
