//! The HTTP client for the services.
//!
//! It acts with the visitor's username and password, which it sends only to a service that asks for them. A service without
//! authentication cannot tell visitors apart, so its pages check the visitor's ACLs themselves ([`Visit::require`]).

use std::collections::BTreeMap;
use std::io;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use axum::http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE};
use axum::http::{HeaderValue, Method, Request, Response, StatusCode};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http_body_util::{BodyExt as _, Limited};
use klamm_cli_base::client_properties::ClientProperties;
use klamm_cli_base::console::service;
use klamm_cli_base::exit::{Exit, Failure};
use klamm_cli_base::properties::Properties;
use klamm_cli_base::schemas;
use klamm_net::TokioPlatform;
use klamm_net::untrusted::truncated;
use klamm_net_client::http::{self, Body, Client, Settings};
use maud::html;
use serde_json::Value;

use crate::ui::{self, Page};
use crate::{Visit, lock, wait};

/// The time for one request, unless [`Remote::within`] sets another.
const TIMEOUT: Duration = Duration::from_secs(10);
const CONNECT_TIMEOUT_MS: u32 = 2_000;
/// The size of a response that is read whole.
const RESPONSE_BYTES_MAX: usize = 32 << 20;
/// The size of a service's error message on a page.
const MESSAGE_BYTES_MAX: usize = 4 << 10;
/// How long the console remembers whether a service applies the cluster's ACLs, and a schema that it has read for a visitor.
const MEMORY: Duration = Duration::from_secs(5);
const JSON: &str = "application/json";

/// A service that the console can show.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Service {
    Registry,
    Connect,
    Sql,
    Balancer,
}

impl Service {
    /// Its name for `--with`, its name in sentences, and the option with its URL.
    fn names(self) -> (&'static str, &'static str, &'static str) {
        match self {
            Self::Registry => ("registry", "the schema registry", "--schema-registry"),
            Self::Connect => ("connect", "Kafka Connect", "--connect-url"),
            Self::Sql => ("sql", "the SQL server", "--sql-url"),
            Self::Balancer => ("balancer", "the balancer", "--balancer-url"),
        }
    }

    pub(crate) fn is_configured(self, visit: &Visit<'_>) -> bool {
        visit.given(self).is_some() || visit.found(self).is_some()
    }

    /// The page in place of one whose service is not configured.
    pub(crate) fn missing(self, title: &str) -> Page {
        let (name, words, option) = self.names();
        let hint = html! {
            "Run it beside the broker with " code { "klamm serve --with " (name) }
            ", or give its address with " code { (option) " URL" } "."
        };
        Page::new(title, ui::empty(&ui::capitalized(&format!("{words} is not configured")), &hint))
    }
}

/// The connection pools of a console.
#[derive(Default)]
pub(crate) struct Clients {
    pools: Mutex<BTreeMap<Service, Client>>,
    /// Whether each service applies the cluster's ACLs, and when it has said so.
    governed: Mutex<BTreeMap<Service, (Instant, bool)>>,
}

pub(crate) type SharedRegistry = std::sync::Arc<dyn schemas::Registry>;

impl Clients {
    fn of(&self, service: Service, properties: &[(String, String)]) -> Result<Client, Failure> {
        if let Some(client) = lock(&self.pools).get(&service) {
            return Ok(client.clone());
        }
        let mut tls = tls_of(properties);
        let mut settings = Settings::default();
        (settings.connect_timeout_ms, settings.read_timeout_ms) = (CONNECT_TIMEOUT_MS, 0);
        if !tls.is_empty() {
            tls.push(("security.protocol".to_owned(), "SSL".to_owned()));
            settings.opened_tls = ClientProperties::given(tls)?.tls()?;
        }
        let client = Client::new(&TokioPlatform::current(), settings);
        lock(&self.pools).insert(service, client.clone());
        Ok(client)
    }
}

impl Visit<'_> {
    fn clients(&self) -> &Clients {
        self.session.login.cluster.as_ref().map_or(&self.console.remotes, |cluster| &cluster.remotes)
    }

    /// A service in this process, or in its options.
    fn given(&self, which: Service) -> Option<klamm_cli_base::console::Service> {
        service(which.names().0)
            .filter(|_| self.session.login.cluster.as_ref().is_none_or(|cluster| cluster.is_first))
    }

    /// A service that only the cluster or its profile names.
    fn found(&self, which: Service) -> Option<Properties> {
        self.session.login.cluster.as_ref().filter(|_| self.given(which).is_none())?.service(which.names().0)
    }

    /// It gets the login of the profile, never the password of the console.
    fn remote_of(&self, service: Service, found: &Properties) -> Result<Remote, Failure> {
        let basic =
            found.get("basic.auth.user.info").map(|login| format!("Basic {}", STANDARD.encode(login)));
        let login = found.get("bearer.auth.token").map(|token| format!("Bearer {token}")).or(basic);
        let mut authorization =
            login.and_then(|login| login.try_into().ok()).unwrap_or(HeaderValue::from_static(""));
        authorization.set_sensitive(true);
        let properties: Vec<_> =
            found.pairs().map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
        let (urls, client) =
            (instances(found.get("url").unwrap_or_default()), self.clients().of(service, &properties)?);
        Ok(Remote { service, on_behalf_of: None, urls, client, authorization, timeout: TIMEOUT })
    }

    /// Whether a service has `authentication.method=CLUSTER`, which it says in its challenge.
    pub(crate) fn is_governed(&self, which: Service) -> bool {
        let known = lock(&self.clients().governed).get(&which).copied();
        if let Some((_, is_governed)) = known.filter(|(at, _)| at.elapsed() < MEMORY) {
            return is_governed;
        }

        let Ok(remote) = self.remote(which) else { return false };
        let ask = |url: &String| {
            let request = Request::get(format!("{url}/")).body(http::body(Bytes::new())).ok()?;
            let patience = Duration::from_millis(CONNECT_TIMEOUT_MS.into());
            let response = wait(async { tokio::time::timeout(patience, remote.client.send(request)).await })
                .ok()?
                .ok()?;
            Some(response.headers().contains_key("klamm-access"))
        };
        let is_governed = remote.urls.iter().find_map(ask).unwrap_or(false);
        lock(&self.clients().governed).insert(which, (Instant::now(), is_governed));
        is_governed
    }

    /// The client that converts records: with the visitor's own credentials if the registry knows the cluster's users.
    pub(crate) fn registry(&self) -> Option<SharedRegistry> {
        if let Some(found) = self.found(Service::Registry) {
            let mut kept = lock(&self.session.registry);
            if kept.as_ref().is_none_or(|(at, _)| at.elapsed() >= MEMORY) {
                let properties = found
                    .pairs()
                    .map(|(key, value)| (format!("schema.registry.{key}"), value.to_owned()))
                    .collect();
                *kept = Some((
                    Instant::now(),
                    schemas::RegistryOptions::default().connect_with(properties).ok()??,
                ));
            }
            return kept.as_ref().map(|(_, registry)| registry.clone());
        }
        self.given(Service::Registry)?;
        if !self.is_governed(Service::Registry) {
            return schemas::shared_of_console();
        }
        let mut kept = lock(&self.session.registry);
        kept.take_if(|(at, _)| at.elapsed() >= MEMORY);

        if kept.is_none() {
            let (known, login) = (self.given(Service::Registry)?, &self.session.login);
            let mut properties = tls_of(&known.properties);
            properties.push(("url".into(), instances(&known.url).join(",")));
            properties.push(match login.grant {
                Some(_) => ("bearer.auth.token".into(), login.password.clone()),
                None => ("basic.auth.user.info".into(), login.user_info()),
            });
            if let Some(delegation) = &login.delegation {
                instances(&known.url).iter().all(|url| url.starts_with("https:")).then_some(())?;
                properties.push(("klamm.on.behalf.of".into(), delegation.actor.clone()));
            }
            let properties = properties
                .into_iter()
                .map(|(key, value)| (format!("schema.registry.{key}"), value))
                .collect();
            *kept =
                Some((Instant::now(), schemas::RegistryOptions::default().connect_with(properties).ok()??));
        }
        kept.as_ref().map(|(_, registry)| registry.clone())
    }

    /// A service, on behalf of this visitor.
    pub(crate) fn remote(&self, which: Service) -> Result<Remote, Failure> {
        let (name, words, option) = which.names();
        if let Some(found) = self.found(which) {
            return self.remote_of(which, &found);
        }
        let known = self.given(which).ok_or_else(|| {
            Failure::new(Exit::Usage, format!("cannot use {words}"), "it is not configured")
                .next(format!("use `klamm serve --with {name}`, or {option} URL"))
        })?;
        let login = &self.session.login;
        let credentials = match login.grant {
            Some(_) => format!("Bearer {}", login.password),
            None => format!("Basic {}", STANDARD.encode(login.user_info())),
        };
        let mut authorization =
            HeaderValue::try_from(credentials).expect("base64 and tokens are valid in a header");
        authorization.set_sensitive(true);
        let client = self.clients().of(which, &known.properties)?;
        let on_behalf_of = login.delegation.as_ref().map(|delegation| delegation.actor.clone());
        Ok(Remote {
            service: which,
            on_behalf_of,
            urls: instances(&known.url),
            client,
            authorization,
            timeout: TIMEOUT,
        })
    }
}

fn tls_of(properties: &[(String, String)]) -> Vec<(String, String)> {
    let all = properties
        .iter()
        .map(|(key, value)| (key.trim_start_matches("schema.registry.").to_owned(), value.clone()));
    all.filter(|(key, _)| key.starts_with("ssl.")).collect()
}

/// The URLs in a list, without credentials and without a final slash.
fn instances(list: &str) -> Vec<String> {
    let instance = |url: &str| {
        let (scheme, rest) = url.trim().split_once("://")?;
        let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let host = authority.rsplit_once('@').map_or(authority, |(_, host)| host);
        Some(format!("{scheme}://{host}{}", path.trim_end_matches('/')))
    };
    list.split(',').filter_map(instance).collect()
}

/// A service and the visitor's credentials. Clones can move to other threads and tasks.
#[derive(Clone)]
pub(crate) struct Remote {
    service: Service,
    urls: Vec<String>,
    client: Client,
    authorization: HeaderValue,
    /// With it, the credentials are those of the node.
    on_behalf_of: Option<String>,
    timeout: Duration,
}

/// A whole response, whatever its status.
pub(crate) struct Reply {
    pub(crate) status: StatusCode,
    /// Null for an empty body, and a string for one that is not JSON.
    pub(crate) json: Value,
}

impl Reply {
    /// The JSON of a successful response. Otherwise `what` has failed, with the service's message.
    pub(crate) fn or_fail(self, what: impl Into<String>) -> Result<Value, Failure> {
        if self.status.is_success() {
            return Ok(self.json);
        }
        let message = ["message", "errorMessage"].iter().find_map(|key| self.json[key].as_str());
        let why = match message.or(self.json.as_str()) {
            _ if self.status == StatusCode::UNAUTHORIZED => {
                "the service does not accept your username and password".to_owned()
            }
            Some(message) => truncated(&message, MESSAGE_BYTES_MAX),
            None => format!("the service responded with status {}", self.status),
        };
        Err(Failure::new(Exit::Failure, what, why))
    }
}

impl Remote {
    /// The same with another time limit for each request.
    pub(crate) fn within(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    /// The JSON at a path, which starts with a slash. Blocks.
    pub(crate) fn get(&self, path: &str) -> Result<Value, Failure> {
        self.send(Method::GET, path, None)?.or_fail(format!("cannot read from {}", self.service.names().1))
    }

    /// Sends JSON, or no body. Blocks. It fails with [`Exit::Unreachable`] if the service is down, and not because of a status.
    pub(crate) fn send(&self, method: Method, path: &str, body: Option<&Value>) -> Result<Reply, Failure> {
        wait(self.exchange(method, path, body))
    }

    /// As [`Remote::send`], for requests that run at the same time.
    pub(crate) async fn exchange(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Reply, Failure> {
        let (head, body) = self.open(method, path, JSON, body).await?.into_parts();
        let read = tokio::time::timeout(self.timeout, Limited::new(body, RESPONSE_BYTES_MAX).collect()).await;
        let bytes = read.map_err(|_| self.timed_out())?.map_err(|error| self.down(&error))?.to_bytes();
        let text = || if bytes.is_empty() { Value::Null } else { String::from_utf8_lossy(&bytes).into() };
        Ok(Reply { status: head.status, json: serde_json::from_slice(&bytes).unwrap_or_else(|_| text()) })
    }

    /// Returns as soon as the head of the response has arrived. Dropping the body closes the connection.
    pub(crate) async fn open(
        &self,
        method: Method,
        path: &str,
        accept: &str,
        body: Option<&Value>,
    ) -> Result<Response<Body>, Failure> {
        let body = body.map(|body| Bytes::from(body.to_string()));
        let request = |url: &str, authorization: Option<&HeaderValue>| {
            let mut request =
                Request::builder().method(&method).uri(format!("{url}{path}")).header(ACCEPT, accept);
            if let Some(authorization) = authorization {
                request = request.header(AUTHORIZATION, authorization);
                if let Some(actor) = &self.on_behalf_of {
                    request = request.header("klamm-on-behalf-of", actor);
                }
            }
            if body.is_some() {
                request = request.header(CONTENT_TYPE, JSON);
            }
            request.body(http::body(body.clone().unwrap_or_default())).map_err(io::Error::other)
        };
        let mut failure = self.down(&"it has no URL");
        for url in &self.urls {
            let exchange = async {
                let response = self.client.send(request(url, None)?).await?;
                let may_delegate =
                    url.starts_with("https:") && response.headers().contains_key("klamm-access");
                if response.status() != StatusCode::UNAUTHORIZED
                    || self.on_behalf_of.is_some() && !may_delegate
                {
                    return Ok(response);
                }
                self.client.send(request(url, Some(&self.authorization))?).await
            };
            match tokio::time::timeout(self.timeout, exchange).await.map_err(|_| self.timed_out())? {
                Ok(response) => return Ok(response.map(|body| body.map_err(io::Error::other).boxed_unsync())),
                // The request was not sent, so another instance may get it.
                Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => failure = self.down(&error),
                Err(error) => return Err(self.down(&error)),
            }
        }
        Err(failure)
    }

    fn timed_out(&self) -> Failure {
        self.down(&format!("no response within {} s", self.timeout.as_secs()))
    }

    fn down(&self, why: &dyn std::fmt::Display) -> Failure {
        Failure::new(Exit::Unreachable, format!("{} is unavailable", self.service.names().1), why)
            .next(format!("check that it is running at {}", self.urls.join(", ")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_in_urls_are_neither_used_nor_shown() {
        assert_eq!(
            instances("http://a:b@one:8081/, https://two/api@v1/"),
            ["http://one:8081", "https://two/api@v1"]
        );
    }
}
