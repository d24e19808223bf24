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
    let has_controller = match readiness {
        Ok(has_controller) => has_controller,
        Err(reason) => return (StatusCode::SERVICE_UNAVAILABLE, format!("not ready: {reason}\n")),
    };

    // The broker still serves its partitions. A failed probe would take every node out of service at once.
    let mut caveats = crate::services::outages();
    if !has_controller {
        caveats.insert(0, "no active controller is reachable".to_owned());
    }
    (StatusCode::OK, with_caveats("ready", &caveats))
}

/// The process is alive. It restarts a failed service by itself.
pub(super) async fn alive() -> String {
    with_caveats("ok", &crate::services::outages())
}

fn with_caveats(state: &str, caveats: &[String]) -> String {
    if caveats.is_empty() {
        format!("{state}\n")
    } else {
        format!("{state}, but {}\n", caveats.join(", and "))
    }
}
