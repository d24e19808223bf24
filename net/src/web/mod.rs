//! The HTTP listeners of a node: probes, metrics, and the pages of the console. Handlers only translate.
//!
//! They serve from the moment the process has its addresses, while logs are still being recovered. The number of connections, their
//! time without progress and the size of a request's head are bounded: see [`connections`].

mod burrow;
mod connections;
mod health;
mod prometheus;
mod safe_to_stop;
mod site;
mod window;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use axum::Router;
use axum::routing::get;
use klamm_core::config::{Config, HttpSettings, TlsSettings};
use klamm_core::edge::Address;
use tokio::sync::watch;

use crate::metrics::{Meters, Metrics};
use crate::pages::{NodeView, Pages};
use crate::platform::{Platform, TokioPlatform};
use crate::server::StartError;
use crate::tls::{ListenerTls, tell_end};
use connections::Connections;
pub use site::Site;
pub(crate) use window::Window;

const HTTP_KEY: &str = "klamm.http.listener";
const CONSOLE_KEY: &str = "klamm.console.listener";

/// A bound address.
struct Endpoint<P: Platform> {
    listener: P::Listener,
    address: SocketAddr,
    /// With the key of the address, for the log.
    tls: Option<(ListenerTls, &'static str)>,
}

impl<P: Platform> Endpoint<P> {
    async fn bind(
        platform: &P,
        key: &'static str,
        wanted: &Address,
        tls: Option<&TlsSettings>,
    ) -> Result<Self, StartError> {
        let tls =
            tls.map(ListenerTls::open).transpose().map_err(|error| StartError::Config(error.to_string()))?;
        tls.iter().for_each(|tls| tell_end(tls.own().as_ref(), key, platform.now().wall_ms));
        match platform.bind(&wanted.host, wanted.port).await {
            Ok((listener, address)) => Ok(Self { listener, address, tls: tls.map(|tls| (tls, key)) }),
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => {
                Err(StartError::AddressInUse(wanted.to_string()))
            }
            Err(error) => Err(StartError::Listen(wanted.to_string(), error)),
        }
    }

    fn serve(self, platform: &P, router: Router, settings: &HttpSettings, stopped: watch::Receiver<()>) {
        let Self { listener, address, tls } = self;
        let site = Site { is_tls: tls.is_some(), public_origins: settings.public_origins().into() };
        let router = site.guard(router, address.ip().is_loopback());
        let connections = Connections::new(platform.clone(), router, tls, settings);
        platform.spawn(async move { connections.serve(&listener, stopped).await });
    }
}

/// The HTTP listeners of a node, bound and not yet serving.
pub(crate) struct Listeners<P: Platform> {
    /// `klamm.http.listener`, or why the default address is not available.
    http: Option<Result<Endpoint<P>, String>>,
    /// `klamm.console.listener`.
    console: Option<Endpoint<P>>,
    settings: HttpSettings,
}

impl<P: Platform> Listeners<P> {
    /// Opens the stores and binds the addresses. Only a default address may be unavailable.
    ///
    /// # Errors
    /// A configured address or store cannot be used.
    pub(crate) async fn bind(platform: &P, config: &Config) -> Result<Self, StartError> {
        let settings = config.http.clone();
        let mut http = None;
        if let Some(wanted) = &config.http_listener {
            http = Some(match Endpoint::bind(platform, HTTP_KEY, wanted, settings.tls.as_ref()).await {
                Ok(endpoint) => Ok(endpoint),
                Err(error) if config.given.contains_key(HTTP_KEY) => return Err(error),
                Err(error) => {
                    // The caller learns it from `Server::http_address`.
                    tracing::info!(%error, "health checks and metrics are not served; set {HTTP_KEY} to another \
                         address");
                    Err(error.to_string())
                }
            });
        }
        let mut console = None;
        if let Some(wanted) =
            settings.console_listener.as_ref().filter(|_| config.console && config.roles.broker)
        {
            console =
                Some(Endpoint::bind(platform, CONSOLE_KEY, wanted, settings.console_tls.as_ref()).await?);
        }
        Ok(Self { http, console, settings })
    }

    pub(crate) fn http_address(&self) -> Option<Result<SocketAddr, String>> {
        self.http.as_ref().map(|http| http.as_ref().map(|endpoint| endpoint.address).map_err(Clone::clone))
    }

    pub(crate) fn console_address(&self) -> Option<SocketAddr> {
        self.console.as_ref().map(|endpoint| endpoint.address)
    }

    /// Serves until the server stops.
    pub(crate) fn serve(
        self,
        window: &Window<P>,
        meters: Arc<Meters>,
        pages: Option<Pages>,
        stopped: &watch::Receiver<()>,
    ) {
        let Self { http, console, settings } = self;
        let mut pages = pages.map(|pages| pages.beside(NodeView::new(window.clone(), meters.clone())));
        if let Some(endpoint) = console {
            let router = probes(window).merge(pages.take().unwrap_or_default());
            endpoint.serve(window.platform(), router, &settings, stopped.clone());
        }
        if let Some(Ok(endpoint)) = http {
            let router = router(window, meters, &settings).merge(pages.unwrap_or_default());
            endpoint.serve(window.platform(), router, &settings, stopped.clone());
        }
    }
}

/// Serves pages that belong to no node, on the loopback interface.
pub(crate) async fn serve_alone<P: Platform>(
    platform: P,
    listener: &P::Listener,
    pages: Router,
    stopped: watch::Receiver<()>,
) {
    let router = Site::default().guard(pages, true);
    Connections::new(platform, router, None, &HttpSettings::default()).serve(listener, stopped).await;
}

/// Serves a console that belongs to no node, with the bounds and the TLS settings of `klamm.console.listener`, until `stopped` changes
/// or is dropped. Returns the bound address.
///
/// # Errors
/// The address or a store cannot be used.
pub async fn serve_console(
    wanted: &Address,
    settings: &HttpSettings,
    pages: Router,
    stopped: watch::Receiver<()>,
) -> Result<SocketAddr, StartError> {
    let platform = TokioPlatform::current();
    let endpoint = Endpoint::bind(&platform, CONSOLE_KEY, wanted, settings.console_tls.as_ref()).await?;
    let address = endpoint.address;
    endpoint.serve(&platform, pages.route("/healthz", get(async || "ok\n")), settings, stopped);
    Ok(address)
}

/// The routes of both listeners.
fn probes<P: Platform>(window: &Window<P>) -> Router {
    let ready = window.clone();
    Router::new()
        .route("/healthz", get(health::alive))
        .route("/readyz", get(move || health::ready(ready.clone())))
}

/// The routes of `klamm.http.listener`, without the console.
fn router<P: Platform>(window: &Window<P>, meters: Arc<Meters>, settings: &HttpSettings) -> Router {
    // Its reasons name partitions, so the console's listener does not serve it.
    let stopping = window.clone();
    let router =
        probes(window).route("/safe-to-stop", get(move |uri| safe_to_stop::answer(stopping.clone(), uri)));
    if !settings.metrics {
        return router;
    }
    let metrics = Metrics::new(window.clone(), meters, settings.metrics_groups_max as usize);
    router
        .merge(burrow::router(&metrics))
        .route("/metrics", get(move |headers| prometheus::answer(metrics.clone(), headers)))
}
