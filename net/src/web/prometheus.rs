//! `/metrics`.

use std::io::Write as _;

use axum::http::header::{ACCEPT_ENCODING, CONTENT_ENCODING, CONTENT_TYPE, VARY};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse as _, Response};
use flate2::Compression;
use flate2::write::GzEncoder;

use crate::metrics::Metrics;
use crate::platform::Platform;

/// The metrics in Prometheus's text format, compressed if the client accepts that.
pub(super) async fn answer<P: Platform>(metrics: Metrics<P>, request: HeaderMap) -> Response {
    let Some(text) = metrics.text().await else {
        return (StatusCode::SERVICE_UNAVAILABLE, "the node does not respond\n").into_response();
    };
    let headers = [(CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8"), (VARY, "accept-encoding")];
    if !accepts_gzip(&request) {
        return (headers, text).into_response();
    }
    let compress = move || {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(&text).and_then(|()| encoder.finish()).expect("writing to memory does not fail")
    };
    let compressed = metrics.window().platform().compute(compress).await;
    (headers, [(CONTENT_ENCODING, "gzip")], compressed).into_response()
}

/// Source: RFC 9110, 12.5.3.
fn accepts_gzip(request: &HeaderMap) -> bool {
    let values = request.get_all(ACCEPT_ENCODING).iter().filter_map(|value| value.to_str().ok());
    values.flat_map(|value| value.split(',')).any(|coding| {
        let (name, weight) = coding.split_once(';').unwrap_or((coding, ""));
        let is_refused =
            weight.split_once('=').is_some_and(|(_, weight)| weight.trim().parse() == Ok(0.0_f32));
        name.trim().eq_ignore_ascii_case("gzip") && !is_refused
    })
}
