//! Keeps web pages of other sites away from a service: cross-site requests, and DNS rebinding.
//!
//! Both need a browser, and a page cannot remove the headers by which a browser is recognised here.
//!
//! Source: the Fetch standard (`Origin`, forbidden request headers), and Fetch Metadata (`Sec-Fetch-*`).

use hyper::header::{ACCEPT_LANGUAGE, AsHeaderName, HOST, ORIGIN, UPGRADE, USER_AGENT};
use hyper::{HeaderMap, Method};
use klamm_net_client::http::{host_name, is_direct_host};

use crate::settings::{Listener, Settings};

/// Whose `Host` header a listener checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum HostCheck {
    /// With TLS or authentication, a page gains nothing from a name that resolves to the listener.
    None,
    /// Other clients reach the listener under names that it cannot know, such as those of a load balancer.
    Browsers,
    /// On the loopback interface.
    All,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Refusal {
    UnknownHost,
    ForeignOrigin,
}

/// The names and origins that a host accepts.
pub(super) struct Guard {
    hosts: Vec<String>,
    origins: Vec<String>,
}

impl Guard {
    pub(super) fn new(settings: &Settings, advertised: Option<&Listener>) -> Self {
        let own = settings.listeners.iter().chain(advertised).map(|listener| &listener.host);
        Self {
            hosts: own.chain(&settings.allowed_hosts).cloned().collect(),
            origins: settings.allowed_origins.clone(),
        }
    }

    /// Removes the `Origin` of the service's own pages: it would be foreign to the instance that the request is forwarded to.
    pub(super) fn check(
        &self,
        check: HostCheck,
        method: &Method,
        headers: &mut HeaderMap,
    ) -> Result<(), Refusal> {
        let is_checked = check == HostCheck::All || check == HostCheck::Browsers && may_be_rebound(headers);
        if is_checked && text(headers, HOST).is_some_and(|host| !self.knows(check, host)) {
            return Err(Refusal::UnknownHost);
        }

        let Some(origin) = text(headers, ORIGIN) else { return Ok(()) };
        if is_own(origin, headers) {
            headers.remove(ORIGIN);
            return Ok(());
        }

        // The browser hides the response to a read from the page, except on a WebSocket.
        let is_read = method.is_safe() && !headers.contains_key(UPGRADE);
        if is_read || lists(&self.origins, origin) { Ok(()) } else { Err(Refusal::ForeignOrigin) }
    }

    fn knows(&self, check: HostCheck, host: &str) -> bool {
        let name = host_name(host);
        // No site can register a name without a dot, such as that of a container.
        let is_local_name = check == HostCheck::Browsers && !name.is_empty() && !name.contains('.');
        is_direct_host(host) || is_local_name || lists(&self.hosts, name)
    }
}

/// Whether the request may come from a page that was loaded without TLS under the name in `Host`.
fn may_be_rebound(headers: &HeaderMap) -> bool {
    let has_engine = text(headers, USER_AGENT).is_some_and(|agent| agent.contains("Gecko"));
    let is_browser = has_engine || headers.contains_key(ACCEPT_LANGUAGE);

    match text(headers, ORIGIN) {
        // WebSocket libraries send an origin too.
        Some(_) if headers.contains_key(UPGRADE) && !is_browser => false,
        Some(origin) => {
            origin.strip_prefix("http://").is_some_and(|authority| names(headers, HOST, authority))
        }
        // Browsers send it only to HTTPS and to localhost, so a proxy with a certificate has passed this request on.
        None => is_browser && !headers.contains_key("sec-fetch-mode"),
    }
}

/// A reverse proxy may have replaced `Host`. A foreign page cannot set either of the other two headers.
fn is_own(origin: &str, headers: &HeaderMap) -> bool {
    let is_addressed =
        |authority| names(headers, HOST, authority) || names(headers, "x-forwarded-host", authority);
    text(headers, "sec-fetch-site") == Some("same-origin")
        || origin.split_once("://").is_some_and(|(_, authority)| is_addressed(authority))
}

fn names(headers: &HeaderMap, header: impl AsHeaderName, authority: &str) -> bool {
    text(headers, header).is_some_and(|value| value.eq_ignore_ascii_case(authority))
}

fn lists(allowed: &[String], wanted: &str) -> bool {
    allowed.iter().any(|entry| entry == "*" || entry.eq_ignore_ascii_case(wanted))
}

/// A value that is not ASCII counts as empty.
fn text(headers: &HeaderMap, name: impl AsHeaderName) -> Option<&str> {
    headers.get(name).map(|value| value.to_str().unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::Refusal::{ForeignOrigin, UnknownHost};
    use super::*;

    const BROWSER: &str = "user-agent: Mozilla/5.0 AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0";

    /// `request` is the method and the headers, separated by `|`.
    fn check(check: HostCheck, request: &str) -> Result<(), Refusal> {
        let guard =
            Guard { hosts: vec!["registry.example".into()], origins: vec!["https://ui.example".into()] };
        let (method, lines) = request.split_once(" | ").unwrap();
        let headers = lines.split(" | ").map(|line| line.split_once(": ").unwrap());
        let mut headers =
            headers.map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap())).collect();
        guard.check(check, &method.parse().unwrap(), &mut headers)
    }

    #[test]
    fn a_foreign_page_can_change_nothing() {
        for (request, expected) in [
            ("POST | host: localhost:8081", Ok(())),
            ("POST | host: localhost:8081 | origin: http://localhost:8081", Ok(())),
            ("POST | host: localhost:8081 | origin: https://ui.example", Ok(())),
            (
                "POST | host: localhost:8081 | origin: https://proxy.example | sec-fetch-site: same-origin",
                Ok(()),
            ),
            (
                "POST | host: localhost:8081 | origin: http://proxy.example | x-forwarded-host: proxy.example",
                Ok(()),
            ),
            ("GET | host: localhost:8081 | origin: http://other.example", Ok(())),
            ("OPTIONS | host: localhost:8081 | origin: http://other.example", Ok(())),
            ("POST | host: localhost:8081 | origin: http://other.example", Err(ForeignOrigin)),
            (
                "DELETE | host: localhost:8081 | origin: http://localhost:3000 | sec-fetch-site: same-site",
                Err(ForeignOrigin),
            ),
            ("PUT | host: localhost:8081 | origin: null | x-forwarded-host: null", Err(ForeignOrigin)),
            (
                "GET | host: localhost:8081 | origin: http://other.example | upgrade: websocket",
                Err(ForeignOrigin),
            ),
        ] {
            for listener in [HostCheck::None, HostCheck::Browsers, HostCheck::All] {
                assert_eq!(check(listener, request), expected, "{listener:?}: {request}");
            }
        }
    }

    #[test]
    fn an_open_listener_refuses_an_unknown_name_only_to_a_page_that_may_be_rebound() {
        for (request, expected) in [
            ("GET | host: other.example:8081 | BROWSER", Err(UnknownHost)),
            ("GET | host: other.example:8081 | user-agent: curl | accept-language: en", Err(UnknownHost)),
            ("POST | host: other.example:8081 | origin: http://other.example:8081", Err(UnknownHost)),
            (
                "GET | host: other.example | origin: http://other.example | upgrade: websocket | BROWSER",
                Err(UnknownHost),
            ),
            ("GET | host: Registry.example:8081 | BROWSER", Ok(())),
            ("GET | host: platform:8081 | BROWSER", Ok(())),
            ("GET | host: 192.0.2.1:8081 | BROWSER", Ok(())),
            ("GET | host: proxy.example | sec-fetch-mode: navigate | BROWSER", Ok(())),
            ("POST | host: proxy.example | origin: https://proxy.example | BROWSER", Ok(())),
            ("POST | host: registry.kafka.svc:8081 | user-agent: Java/21", Ok(())),
            (
                "GET | host: registry.kafka.svc | user-agent: node | accept-language: * | sec-fetch-mode: cors",
                Ok(()),
            ),
            ("GET | host: sql.kafka.svc | origin: http://sql.kafka.svc | upgrade: websocket", Ok(())),
        ] {
            let request = request.replace("BROWSER", BROWSER);
            assert_eq!(check(HostCheck::Browsers, &request), expected, "{request}");
            assert_eq!(check(HostCheck::None, &request), Ok(()), "{request}");
        }
    }
}
