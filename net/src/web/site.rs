//! The names under which a listener may be addressed.

use std::sync::Arc;

use axum::Router;
use axum::extract::Request;
use axum::http::header::HOST;
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::{self, Next};
use axum::response::IntoResponse as _;
use klamm_net_client::http::{host_name, is_direct_host};

/// How browsers reach a listener. Every request for [`Pages`](crate::pages::Pages) carries one.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Site {
    /// The listener itself uses TLS.
    pub is_tls: bool,
    /// The origins of `klamm.http.public.url`, such as `https://kafka.example.com`.
    pub public_origins: Arc<[String]>,
}

impl Site {
    /// Attaches this to each request. A plain listener on the loopback interface also rejects unknown host names: they come from a web
    /// page whose name was made to resolve to this machine (DNS rebinding). With TLS, the certificate prevents that.
    pub(super) fn guard(self, router: Router, is_loopback: bool) -> Router {
        router.layer(middleware::from_fn(move |mut request: Request, next: Next| {
            let site = self.clone();
            async move {
                let headers = request.headers();
                if is_loopback && !site.is_tls && !Self::is_direct(headers) && !site.is_public(headers) {
                    let why = "unknown host name: use localhost or an IP address. For a broker behind a reverse proxy, set \
                               klamm.http.public.url\n";
                    return (StatusCode::MISDIRECTED_REQUEST, why).into_response();
                }
                request.extensions_mut().insert(site);
                next.run(request).await
            }
        }))
    }

    /// Whether a request addresses the listener as `localhost` or by an IP address.
    #[must_use]
    pub fn is_direct(headers: &HeaderMap) -> bool {
        headers.get(HOST).is_none_or(|host| is_direct_host(host.to_str().unwrap_or_default()))
    }

    /// The port is ignored, because proxies often drop it.
    fn is_public(&self, headers: &HeaderMap) -> bool {
        let host = headers.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
        let mut known = self.public_origins.iter().filter_map(|origin| origin.split_once("://"));
        known.any(|(_, authority)| host_name(authority).eq_ignore_ascii_case(host_name(host)))
    }
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderValue;

    use super::*;

    fn host(host: &str) -> HeaderMap {
        HeaderMap::from_iter([(HOST, HeaderValue::from_str(host).expect("legal"))])
    }

    /// Goal: pages of other sites cannot read what is served on this machine alone, by a name of theirs that leads here.
    #[test]
    fn a_local_listener_is_asked_for_by_its_number() {
        for name in ["localhost:9404", "LOCALHOST", "127.0.0.1:9404", "127.0.0.1", "[::1]:9404", "[::1]"] {
            assert!(Site::is_direct(&host(name)), "{name}");
        }
        for name in ["evil.example:9404", "localhost.evil.example", "", "127.0.0.1.evil.example"] {
            assert!(!Site::is_direct(&host(name)), "{name}");
        }
        assert!(Site::is_direct(&HeaderMap::new()), "HTTP/1.0 names nobody");
    }

    #[test]
    fn the_public_name_is_accepted_with_any_port() {
        let site = Site { is_tls: false, public_origins: ["https://kafka.example:8443".to_owned()].into() };
        assert!(site.is_public(&host("Kafka.example")) && site.is_public(&host("kafka.example:8443")));
        assert!(!site.is_public(&host("kafka.example.evil.example")) && !site.is_public(&host("")));
    }
}
