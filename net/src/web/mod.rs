//! What a node serves over HTTP: whether it is well, its figures, and the pages of whoever has some. One listener, one router;
//! handlers translate and nothing else.
//!
//! It serves from the moment the process has its addresses, while logs are still being recovered. Everything here is bounded:
//! connections, the time each may take, and the size of a request's head.

mod burrow;
mod health;
mod safe_to_stop;
mod window;

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::Request;
use axum::http::header::{CONTENT_TYPE, HOST};
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;
use axum::{Extension, Router};
use hyper::server::conn::http1;
use hyper_util::rt::TokioIo;
use hyper_util::service::TowerToHyperService;
use klamm_core::config::Config;
use tokio::sync::{Semaphore, watch};

use crate::metrics::{Meters, Metrics};
use crate::pages::{NodeView, Pages, Visitor};
use crate::platform::Platform;
use crate::server::StartError;
pub(crate) use window::Window;

/// Connections open at the same time; more wait in the system's queue.
const CONNECTIONS_MAX: usize = 32;
/// A connection takes no more requests after this time.
const LIFE: Duration = Duration::from_secs(30);
/// An answer that was begun may take so much longer.
const GRACE: Duration = Duration::from_secs(30);
/// The first line and the headers of a request.
const HEAD_BYTES_MAX: usize = 16 << 10;
const HEADERS_MAX: usize = 64;
/// How long nothing is accepted when the system has no file descriptor left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// What became of the address that a configuration names.
pub(crate) struct Bound<P: Platform> {
    listener: P::Listener,
    pub(crate) address: SocketAddr,
}

/// Takes the address of `klamm.http.listener`; `None` if there is none. One that nobody has configured may be taken by others: then
/// the reason is returned.
///
/// # Errors
/// An address that was configured cannot be had.
pub(crate) async fn bind<P: Platform>(
    platform: &P,
    config: &Config,
) -> Result<Option<Result<Bound<P>, String>>, StartError> {
    let Some(wanted) = &config.http_listener else { return Ok(None) };
    let error = match platform.bind(&wanted.host, wanted.port).await {
        Ok((listener, address)) => return Ok(Some(Ok(Bound { listener, address }))),
        Err(error) if error.kind() == io::ErrorKind::AddrInUse => {
            StartError::AddressInUse(wanted.to_string())
        }
        Err(error) => StartError::Listen(wanted.to_string(), error),
    };
    if config.given.contains_key(KEY) {
        return Err(error);
    }
    // Whoever starts it is told by `Server::http_address`.
    tracing::info!(%error, "health and metrics are not served; {KEY} names another address");
    Ok(Some(Err(error.to_string())))
}

/// The key that says where.
const KEY: &str = "klamm.http.listener";

/// Serves until the server stops.
pub(crate) async fn serve<P: Platform>(
    platform: P,
    Bound { listener, address }: Bound<P>,
    (window, meters): (Window<P>, Arc<Meters>),
    pages: Option<Pages>,
    stopped: watch::Receiver<()>,
) {
    let pages = pages.map(|pages| pages.beside(NodeView::new(window.clone(), meters.clone())));
    let router = router(window, meters, pages, address.ip().is_loopback());
    accept(platform, &listener, &router, stopped).await;
}

/// Answers whoever connects, until it is to stop.
async fn accept<P: Platform>(
    platform: P,
    listener: &P::Listener,
    router: &Router,
    mut stopped: watch::Receiver<()>,
) {
    let places = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    loop {
        let next = async {
            let place = places.clone().acquire_owned().await.expect("nobody closes it");
            (place, platform.accept(listener).await)
        };
        let (place, accepted) = tokio::select! {
            biased;
            _ = stopped.changed() => return,
            next = next => next,
        };
        let Ok((stream, visitor)) = accepted else {
            platform.sleep_until(platform.now().monotonic.after(ACCEPT_PAUSE)).await;
            continue;
        };
        let (timer, router) = (platform.clone(), router.clone().layer(Extension(Visitor(visitor))));
        platform.spawn(async move {
            converse(&timer, stream, router).await;
            drop(place);
        });
    }
}

/// Serves pages that stand beside no node, to whoever asks for this machine by its number.
pub(crate) async fn serve_alone<P: Platform>(
    platform: P,
    listener: &P::Listener,
    pages: Router,
    stopped: watch::Receiver<()>,
) {
    accept(platform, listener, &pages.layer(middleware::from_fn(only_by_number)), stopped).await;
}

/// Answers the requests of one connection.
async fn converse<P: Platform>(platform: &P, stream: P::Stream, router: Router) {
    let mut builder = http1::Builder::new();
    builder.max_buf_size(HEAD_BYTES_MAX).max_headers(HEADERS_MAX);
    let service = TowerToHyperService::new(router);
    let mut connection = pin!(builder.serve_connection(TokioIo::new(stream), service));
    let life = platform.now().monotonic.after(LIFE);
    // Whoever breaks off, or does not speak HTTP, is told so by hyper, and nobody else has to know.
    tokio::select! {
        biased;
        _ = connection.as_mut() => return,
        () = platform.sleep_until(life) => connection.as_mut().graceful_shutdown(),
    }
    tokio::select! {
        biased;
        _ = connection => {}
        () = platform.sleep_until(life.after(GRACE)) => {}
    }
}

fn router<P: Platform>(
    window: Window<P>,
    meters: Arc<Meters>,
    pages: Option<Router>,
    is_local: bool,
) -> Router {
    let stopping = window.clone();
    let (ready, metrics) = (window.clone(), Metrics::new(window, meters));
    let burrow = burrow::router(&metrics);
    let router = Router::new()
        .route("/healthz", get(async || "ok\n"))
        .route("/readyz", get(move || health::ready(ready.clone())))
        .route("/safe-to-stop", get(move |uri| safe_to_stop::answer(stopping.clone(), uri)))
        .route("/metrics", get(move || tell(metrics.clone())))
        .merge(burrow)
        .merge(pages.unwrap_or_default());
    if is_local { router.layer(middleware::from_fn(only_by_number)) } else { router }
}

/// The figures, for Prometheus.
async fn tell<P: Platform>(metrics: Metrics<P>) -> Response {
    match metrics.text().await {
        Some(text) => ([(CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], text).into_response(),
        None => (StatusCode::SERVICE_UNAVAILABLE, "the logic of the node does not answer\n").into_response(),
    }
}

/// A listener that only this machine reaches is asked for by its number or as `localhost`. Whoever uses another name is a page in
/// somebody's browser that has had its own name lead here (DNS rebinding).
async fn only_by_number(request: Request, next: Next) -> Response {
    if is_asked_by_number(request.headers()) {
        return next.run(request).await;
    }
    let why = "this address is asked for as localhost, or by its number\n";
    (StatusCode::MISDIRECTED_REQUEST, why).into_response()
}

fn is_asked_by_number(headers: &HeaderMap) -> bool {
    let Some(host) = headers.get(HOST) else { return true };
    let Ok(host) = host.to_str() else { return false };
    let name = match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => name,
        _ => host,
    };
    let name = name.trim_start_matches('[').trim_end_matches(']');
    name.eq_ignore_ascii_case("localhost") || name.parse::<IpAddr>().is_ok()
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderValue;

    use super::*;

    /// Goal: pages of other sites cannot read what is served on this machine alone, by a name of theirs that leads here.
    #[test]
    fn a_local_listener_is_asked_for_by_its_number() {
        let asked = |host: &str| {
            is_asked_by_number(&HeaderMap::from_iter([(HOST, HeaderValue::from_str(host).expect("legal"))]))
        };
        for host in ["localhost:9404", "LOCALHOST", "127.0.0.1:9404", "127.0.0.1", "[::1]:9404", "[::1]"] {
            assert!(asked(host), "{host}");
        }
        for host in ["evil.example:9404", "localhost.evil.example", "", "127.0.0.1.evil.example"] {
            assert!(!asked(host), "{host}");
        }
        assert!(is_asked_by_number(&HeaderMap::new()), "HTTP/1.0 names nobody");
    }
}
