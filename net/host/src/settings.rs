//! The settings of a host. Each field names its property.

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use hyper::Uri;
use klamm_common::config::{ClientAuth, TlsSettings};
use klamm_common::security::sasl::Mechanism;
use klamm_common::security::tokens::TokenRules;
use klamm_net_client::config::SettingsError;
use klamm_service::access::AccessConfig;

use crate::error::refuse;

/// How a service is hosted. The default has one task, no listener and no durable store.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Settings {
    /// `listeners`.
    pub listeners: Vec<Listener>,
    /// `advertised.listeners`: how other instances and reverse proxies reach this one. By default, the first listener.
    pub advertised: Option<Listener>,
    /// `ssl.*`: for HTTPS listeners, outgoing HTTPS requests and the JWKS.
    pub tls: TlsSettings,
    /// `authentication.*`.
    pub authentication: Authentication,
    /// `klamm.allowed.origins`: web pages of other sites that may send changing requests, as `SCHEME://HOST[:PORT]`. `*` is any.
    pub allowed_origins: Vec<String>,
    /// `klamm.allowed.hosts`: further names under which clients may address a listener without TLS. `*` is any.
    pub allowed_hosts: Vec<String>,
    /// The limits on clients.
    pub limits: Limits,
    /// `http2.enabled`.
    pub http2: bool,
    /// `klamm.tasks`: the number of state machines, each on its own thread.
    pub tasks: usize,
    /// `state.dir`: the directory of the tasks' stores. Without it they are in memory.
    pub state_directory: Option<PathBuf>,
    /// `shutdown.graceful.ms`.
    pub shutdown_timeout: Duration,
    /// `klamm.audit.*`. Without them, the service shares the log of a broker in its process.
    pub(crate) audit: klamm_audit::Settings,
    pub(crate) response_headers: crate::response_headers::ResponseHeaders,
    /// The tokens for requests below these URLs.
    #[doc(hidden)]
    pub peer_tokens: Vec<(String, std::sync::Arc<klamm_net_client::bearer::Bearer>)>,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            listeners: Vec::new(),
            advertised: None,
            tls: TlsSettings::default(),
            authentication: Authentication::default(),
            allowed_origins: Vec::new(),
            allowed_hosts: Vec::new(),
            limits: Limits::default(),
            http2: true,
            tasks: 1,
            state_directory: None,
            shutdown_timeout: Duration::from_secs(10),
            audit: klamm_audit::Settings::default(),
            peer_tokens: Vec::new(),
            response_headers: Default::default(),
        }
    }
}

impl Settings {
    /// Rejects settings that contradict each other, and security settings that would have no effect.
    pub(crate) fn check(&self) -> Result<(), SettingsError> {
        let Self { authentication, limits, .. } = self;
        let has_https = self.listeners.iter().any(|listener| listener.is_tls);
        let names_roles = !authentication.roles.iter().any(|role| role == "*" || role == "**");
        let is_realm = |letter: char| (' '..='~').contains(&letter) && !"\"\\".contains(letter);
        let rules = [
            (self.tasks == 0, "klamm.tasks", "a service needs at least one task"),
            (limits.idle_timeout.is_zero(), "idle.timeout.ms", "it must be above 0"),
            (
                has_https && self.tls.keystore.is_none(),
                "listeners",
                "an https listener needs ssl.keystore.location",
            ),
            (
                !has_https && self.tls.client_auth != ClientAuth::None,
                "ssl.client.authentication",
                "client certificates need an https listener",
            ),
            (
                names_roles && (authentication.password_file.is_none() || authentication.tokens.is_some()),
                "authentication.roles",
                "only users in a password file have roles, so authentication.method must be BASIC",
            ),
            (
                !authentication.realm.chars().all(is_realm),
                "authentication.realm",
                "use printable ASCII without quotation marks and backslashes",
            ),
            (
                authentication.tokens.as_ref().is_some_and(|rules| rules.keys.is_none()),
                "authentication.method",
                "bearer tokens need sasl.oauthbearer.jwks.endpoint.url",
            ),
            (
                self.state_directory.is_some() && !cfg!(feature = "store"),
                "state.dir",
                "this binary was built without the feature `store` of klamm-host",
            ),
        ];
        rules
            .into_iter()
            .find(|(is_broken, ..)| *is_broken)
            .map_or(Ok(()), |(_, key, why)| Err(refuse(key, why)))
    }
}

/// An address with its scheme, written as `http://HOST:PORT` or `https://HOST:PORT`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Listener {
    /// Whether the scheme is `https`.
    pub is_tls: bool,
    /// A name or an IP address, without brackets.
    pub host: String,
    /// With 0, the system chooses one.
    pub port: u16,
}

impl Listener {
    /// A listener without TLS.
    pub fn http(host: impl Into<String>, port: u16) -> Self {
        Self { is_tls: false, host: host.into(), port }
    }
}

impl FromStr for Listener {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parse = || {
            let uri: Uri = text.trim().parse().ok()?;
            let is_tls = ["http", "https"].iter().position(|scheme| uri.scheme_str() == Some(scheme))? == 1;
            let host = uri.host()?.trim_start_matches('[').trim_end_matches(']').to_owned();
            let is_address = uri.path() == "/" && uri.query().is_none() && !text.contains('@');
            (is_address && !host.is_empty()).then_some(Self { is_tls, host, port: uri.port_u16()? })
        };
        parse().ok_or_else(|| "expected http://HOST:PORT or https://HOST:PORT".to_owned())
    }
}

impl fmt::Display for Listener {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { is_tls, host, port } = self;
        let scheme = if *is_tls { "https" } else { "http" };
        if host.contains(':') {
            write!(f, "{scheme}://[{host}]:{port}")
        } else {
            write!(f, "{scheme}://{host}:{port}")
        }
    }
}

/// How callers are authenticated. With a password file, token rules or both, each request needs valid credentials of one of
/// those kinds. Otherwise the subject of a client certificate is the principal, if there is one.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Authentication {
    /// `authentication.method=BASIC`: users in Jetty's realm format, read at the start.
    pub password_file: Option<PathBuf>,
    /// `authentication.method=BEARER`, with `sasl.oauthbearer.*`.
    pub tokens: Option<TokenRules>,
    /// If the host verifies neither passwords nor tokens: require one of them, and hand it to the service unverified. It has no
    /// property, because only a service that presents these credentials to Kafka may turn it on.
    pub pass_through: bool,
    /// `authentication.realm`.
    pub realm: String,
    /// `authentication.roles`: a user of the password file needs one of them. `*` is any role, and `**` needs none.
    pub roles: Vec<String>,
    /// `authentication.skip.paths`: paths that need no authentication, exact or ending in `/*`.
    pub skip_paths: Vec<String>,
    /// `authentication.method=CLUSTER` with `klamm.access.*`, or the mechanism of credentials that are passed through.
    pub(crate) access: Option<AccessConfig>,
    /// `klamm.access.external.trust.system`: requests to other systems than Klamm's services do not use `ssl.*`.
    pub(crate) separates_external: bool,
}

impl Authentication {
    /// Whether the cluster's users and ACLs govern the service.
    #[doc(hidden)]
    pub fn is_by_cluster(&self) -> bool {
        self.access.as_ref().is_some_and(|access| access.is_enforced)
    }

    /// Whether callers are verified before they reach the service, other than by a certificate.
    #[doc(hidden)]
    pub fn is_on(&self) -> bool {
        self.is_by_cluster() || self.password_file.is_some() || self.tokens.is_some()
    }

    /// Turns on `pass_through`, and has Kafka verify the callers of `/metrics` too.
    #[doc(hidden)]
    pub fn pass_through_with(&mut self, mechanism: Mechanism) {
        self.pass_through = true;
        let access = self.access.get_or_insert_with(|| AccessConfig::new("", false));
        access.mechanism =
            access.mechanism.or(Some(mechanism).filter(|mechanism| *mechanism != Mechanism::OAuthBearer));
    }
}

impl Default for Authentication {
    fn default() -> Self {
        Self {
            password_file: None,
            tokens: None,
            pass_through: false,
            realm: "klamm".into(),
            roles: vec!["*".into()],
            skip_paths: Vec::new(),
            access: None,
            separates_external: false,
        }
    }
}

/// Limits on HTTP clients, for all listeners together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Limits {
    /// `max.request.header.size`: a larger request line and headers get 431.
    pub head_bytes: u32,
    /// `klamm.max.request.body.size`: a larger body gets 413.
    pub body_bytes: u64,
    /// `klamm.max.request.memory.size`: the bodies and unsent responses of all requests. Above it, a request gets 503. A value
    /// below `body_bytes` counts as that.
    pub memory_bytes: u64,
    /// `server.connection.limit`: one more connection closes the one that has been idle longest, or is closed if none is idle.
    pub connections: usize,
    /// `klamm.max.concurrent.requests`: one more request gets 503.
    pub requests: usize,
    /// `idle.timeout.ms`: how long a client may take to send a head, to send more of a body, or to read more of a response.
    pub idle_timeout: Duration,
    /// `klamm.request.body.timeout.ms`: how long the host waits for a whole body, before 408.
    pub body_timeout: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            head_bytes: 16 << 10,
            body_bytes: 16 << 20,
            // Sixteen of the largest bodies, or four of the largest responses of the REST proxy.
            memory_bytes: 256 << 20,
            connections: 4096,
            requests: 1024,
            idle_timeout: Duration::from_secs(30),
            body_timeout: Duration::from_secs(120),
        }
    }
}
