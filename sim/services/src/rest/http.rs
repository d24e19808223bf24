//! What the clients of the proxies share.

use std::time::Duration;

use klamm_service::http::header::CONTENT_TYPE;
use klamm_service::http::{HeaderValue, Method};
use klamm_service::{Collected, Cx, RequestHead};
use klamm_sim_host::url;
use serde_json::Value;

use crate::support::unexpected;

pub(super) const BODY_BYTES_MAX: usize = 1 << 20;

/// A request to any proxy, as a load balancer would choose it.
pub(super) fn head(cx: &mut Cx<'_, ()>, proxies: u32, method: Method, path: &str) -> RequestHead {
    let target = format!("{}{path}", url(&format!("proxy-{}", cx.rng.below(proxies.into()))));
    let mut head = RequestHead::new(method, target.parse().expect("a URL"));
    head.timeout = Duration::from_secs(15);
    head.header(CONTENT_TYPE, HeaderValue::from_static("application/vnd.kafka.json.v2+json"))
}

/// The status and the JSON values of a response. The status is 0 if the exchange has failed.
pub(super) fn read(cx: &mut Cx<'_, ()>, collected: &Collected) -> (u16, Vec<Value>) {
    let Collected::Response(head, body) = collected else { return (0, Vec::new()) };
    let status = head.status.as_u16();
    let values = serde_json::Deserializer::from_slice(body).into_iter().collect::<Result<_, _>>();
    let is_explained = matches!(status, 200 | 204 | 207 | 404 | 409 | 503);
    if !is_explained || (status != 503 && values.is_err()) {
        unexpected(cx, format!("status {status}: {}", String::from_utf8_lossy(body)));
    }
    let values: Vec<Value> = values.unwrap_or_default();
    if values.len() > 1 && body.trim_ascii().split(|byte| *byte == b'\n').count() != values.len() {
        unexpected(
            cx,
            format!("the results of a stream are not on separate lines: {}", String::from_utf8_lossy(body)),
        );
    }
    (status, values)
}

pub(super) fn integer(object: &Value, key: &str) -> i64 {
    object[key].as_i64().unwrap_or_else(|| panic!("{object} has no number {key}"))
}
