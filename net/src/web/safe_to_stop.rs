//! `GET /safe-to-stop`: whether this node can be stopped now, for rolling restarts.
//!
//! The route needs no authentication, so the response has counts and node ids, but no topic names.

use std::collections::BTreeSet;
use std::time::Duration;

use axum::http::header::CACHE_CONTROL;
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse as _, Response};
use klamm_client::operations::quorum::Liveness;
use klamm_core::edge::Input;
use klamm_core::node::Node;
use klamm_core::types::BrokerId;
use klamm_wire::ErrorCode;

use super::Window;
use crate::platform::Platform;

/// How long brokers may take to respond to a ping.
const PING_WAIT: Duration = Duration::from_millis(1_500);
/// The interval between two requests.
const POLL: Duration = Duration::from_millis(100);
const NO_RESPONSE: &str = "the node does not respond";
const NOT_AUTHORIZED: &str = "the controller denied DescribeQuorum; grant this node's principal the Describe permission on the cluster";

/// Status 200 if the node can be stopped; otherwise 503 with one reason per line.
pub(super) async fn answer<P: Platform>(window: Window<P>, uri: Uri) -> Response {
    let accept_downtime = match uri.query().unwrap_or_default() {
        "" | "accept-downtime=false" => false,
        "accept-downtime" | "accept-downtime=true" => true,
        _ => {
            let why = "invalid query: the only parameter is accept-downtime=true\n";
            return (StatusCode::BAD_REQUEST, why).into_response();
        }
    };
    let reasons = reasons(&window, accept_downtime).await.unwrap_or_else(|why| vec![why.to_owned()]);
    let (status, text) = if reasons.is_empty() {
        (StatusCode::OK, "safe to stop\n".to_owned())
    } else {
        (StatusCode::SERVICE_UNAVAILABLE, format!("not safe to stop:\n- {}\n", reasons.join("\n- ")))
    };
    (status, [(CACHE_CONTROL, "no-store")], text).into_response()
}

async fn reasons<P: Platform>(
    window: &Window<P>,
    accept_downtime: bool,
) -> Result<Vec<String>, &'static str> {
    let silent = silent_brokers(window).await.ok_or(NO_RESPONSE)?;
    let liveness = liveness(window).await?;
    let view = window.look(Node::stop_view).await.ok_or(NO_RESPONSE)?;
    Ok(view.reasons(silent, liveness.as_ref(), accept_downtime).iter().map(ToString::to_string).collect())
}

/// The active brokers that do not respond in time. `None` if this node does not respond.
async fn silent_brokers<P: Platform>(window: &Window<P>) -> Option<BTreeSet<BrokerId>> {
    let platform = window.platform();
    let deadline = platform.now().monotonic.after(PING_WAIT);
    let earlier = window.look(Node::probes_sent).await?;
    loop {
        window.send(Input::PingBrokers).await?;
        platform.sleep_until(platform.now().monotonic.after(POLL)).await;
        let silent = window.look(move |node| node.brokers_silent_after(earlier)).await?;
        if silent.is_empty() || platform.now().monotonic >= deadline {
            return Some(silent);
        }
    }
}

/// Collects reports of the quorum's leader until every node is confirmed or the time is up. `None` if no report came.
async fn liveness<P: Platform>(window: &Window<P>) -> Result<Option<Liveness>, &'static str> {
    let platform = window.platform();
    let deadline = platform.now().monotonic.after(Duration::from_millis(Liveness::WINDOW_MS));
    let earlier = window.look(Node::probes_sent).await.ok_or(NO_RESPONSE)?;
    let mut liveness: Option<Liveness> = None;
    loop {
        window.send(Input::DescribeQuorum).await.ok_or(NO_RESPONSE)?;
        platform.sleep_until(platform.now().monotonic.after(POLL)).await;
        let report = window.look(move |node| node.quorum_report_after(earlier)).await.ok_or(NO_RESPONSE)?;
        match (report, &mut liveness) {
            (Some(Ok(report)), Some(liveness)) => liveness.update(report),
            (Some(Ok(report)), None) => liveness = Some(Liveness::new(report)),
            (Some(Err(ErrorCode::CLUSTER_AUTHORIZATION_FAILED)), _) => return Err(NOT_AUTHORIZED),
            (Some(Err(_)), _) => liveness = None,
            (None, _) => {}
        }
        let evidence = liveness.clone();
        let is_confirmed = move |node: &Node| evidence.is_some_and(|it| node.is_confirmed_by(&it));
        if platform.now().monotonic >= deadline || window.look(is_confirmed).await.ok_or(NO_RESPONSE)? {
            return Ok(liveness);
        }
    }
}
