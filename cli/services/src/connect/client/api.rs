//! Blocking requests to a Connect cluster.

use std::io;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use bytes::Bytes;
use clap::Args;
use klamm_cli_common::exit::{Exit, Failure};
use klamm_cli_common::logging::say;
use klamm_cli_common::schemas::URL_KEY;
use klamm_cli_common::service_profile;
use klamm_net_client::config::secrets::shown_key;
use klamm_schema_client::{Settings, path_segment};
use klamm_service::http::header::WARNING;
use klamm_service::http::{Method, Response, StatusCode};
use serde_json::Value;

use super::printable;
use crate::http::Http;

const DEFAULT_URL: &str = "http://127.0.0.1:8083";
const URL_VARIABLE: &str = "KLAMM_CONNECT_URL";
const HEADING: &str = "Worker options";
const REBALANCE_BACKOFF: Duration = Duration::from_millis(250);

/// Where a worker is, and how to authenticate there.
#[derive(Debug, Args)]
pub struct ApiOptions {
    /// The workers' REST API, separated by commas [default: $KLAMM_CONNECT_URL, or `http://127.0.0.1:8083`]
    #[arg(long, value_name = "URL", help_heading = HEADING)]
    url: Option<String>,
    /// A properties file with url, basic.auth.user.info or bearer.auth.token, and ssl.*
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    command_config: Option<PathBuf>,
    /// Timeout in seconds
    #[arg(long, value_name = "SECONDS", default_value_t = 90, help_heading = HEADING)]
    timeout: u32,
}

impl ApiOptions {
    pub(super) fn at(url: Option<String>) -> Self {
        Self { url, command_config: None, timeout: 90 }
    }

    /// The keys of authentication are those of a registry client.
    pub(super) fn api(&self) -> Result<Api, Failure> {
        let invalid = |why: &str| Failure::new(Exit::Usage, "cannot use the Connect worker", why);
        let variable = std::env::var(URL_VARIABLE).ok().filter(|url| !url.is_empty());
        let file = service_profile::require(
            "connect",
            self.command_config.as_deref(),
            self.url.as_deref().or(variable.as_deref()),
        )?;
        let url = &*service_profile::with_scheme(
            self.url.as_deref().or(file.get("url")).or(variable.as_deref()).unwrap_or(DEFAULT_URL),
        );
        let plain = Settings::new(url)
            .map_err(|_| invalid("a URL must have the form http[s]://HOST[:PORT][/PATH]"))?;
        let (mut tls, mut pairs) = (Vec::new(), vec![(URL_KEY, url)]);
        for (key, value) in file.pairs().filter(|(key, _)| *key != "url") {
            if key.starts_with("ssl.") {
                tls.push((key.to_owned(), value.to_owned()));
            } else if key.starts_with("basic.auth.") || key.starts_with("bearer.auth.") {
                pairs.push((key, value));
            } else {
                let why = format!("{} is not a setting of this command", shown_key(key, value, false));
                return Err(invalid(&why).next("use url, basic.auth.user.info, bearer.auth.token and ssl.*"));
            }
        }
        let settings = Settings::from_properties(pairs).map_err(|why| invalid(&why))?.unwrap_or(plain);
        if !tls.is_empty() && settings.urls.iter().any(|url| !url.starts_with("https:")) {
            return Err(invalid("ssl.* needs an https URL"));
        }
        let timeout = Duration::from_secs(self.timeout.into());
        Ok(Api { settings, http: Http::new(tls, timeout)?, timeout })
    }
}

/// The REST API of one Connect cluster.
#[derive(Debug)]
pub(super) struct Api {
    settings: Settings,
    http: Http,
    timeout: Duration,
}

/// A response with any status.
#[derive(Debug)]
pub(super) struct Reply {
    pub(super) status: StatusCode,
    /// Null if the body is empty or not JSON.
    body: Value,
    has_other_body: bool,
}

impl Api {
    /// The body of a successful response. `what` is the beginning of the error message.
    pub(super) fn call(
        &self,
        what: &str,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Value, Failure> {
        self.send(what, method, path, body)?.body(what)
    }

    /// Prints the worker's warnings, and repeats the request while the workers rebalance.
    pub(super) fn send(
        &self,
        what: &str,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Reply, Failure> {
        let started = Instant::now();
        loop {
            let response = self.exchange(&method, path, body).map_err(|why| {
                let next = "start a worker with `klamm serve --with connect`, or name one with --url";
                Failure::new(Exit::Unreachable, what, why).next(next)
            })?;
            let json = serde_json::from_slice(response.body()).ok();
            let has_other_body = json.is_none() && !response.body().is_empty();
            let reply = Reply { status: response.status(), body: json.unwrap_or_default(), has_other_body };
            if !reply.is_rebalancing() || started.elapsed() >= self.timeout {
                response.headers().get_all(WARNING).iter().for_each(|header| warn(header.as_bytes()));
                return Ok(reply);
            }
            std::thread::sleep(REBALANCE_BACKOFF);
        }
    }

    /// Tries the workers in turn. A change that one may have received is not sent to another.
    fn exchange(&self, method: &Method, path: &str, body: Option<&Value>) -> Result<Response<Bytes>, String> {
        let mut reasons = Vec::new();
        for url in &self.settings.urls {
            let authorization = self.settings.authorization.as_ref();
            let error = match self.http.json(method.clone(), &format!("{url}{path}"), authorization, body) {
                Ok(response) => return Ok(response),
                Err(error) => error,
            };
            reasons.push(format!("{url}: {error}"));
            if *method != Method::GET && error.kind() != io::ErrorKind::ConnectionRefused {
                break;
            }
        }
        Err(reasons.join("; "))
    }
}

impl Reply {
    /// The body, if the status is one of success.
    pub(super) fn body(self, what: &str) -> Result<Value, Failure> {
        if self.status.is_success() && !self.has_other_body {
            return Ok(self.body);
        }
        let next = match self.status {
            StatusCode::UNAUTHORIZED => "set basic.auth.user.info or bearer.auth.token in --command-config",
            _ if self.message().is_none() => "check that --url names a Connect worker",
            StatusCode::NOT_FOUND => "see `klamm connect list`",
            _ => "",
        };
        let unexpected = || format!("unexpected response with the HTTP status {}", self.status.as_u16());
        let lines =
            self.message().map(|message| message.lines().map(printable).collect::<Vec<_>>().join("\n"));
        Err(Failure::new(Exit::Failure, what, lines.unwrap_or_else(unexpected)).next(next))
    }

    pub(super) fn says_exists(&self) -> bool {
        self.status == StatusCode::CONFLICT
            && self.message().is_some_and(|message| message.ends_with("already exists"))
    }

    fn is_rebalancing(&self) -> bool {
        self.status == StatusCode::CONFLICT && self.message().is_some() && !self.says_exists()
    }

    fn message(&self) -> Option<&str> {
        self.body["message"].as_str().map(|message| message.trim_end_matches('.'))
    }
}

/// The path of a connector.
pub(super) fn connector_path(name: &str) -> String {
    format!("/connectors/{}", path_segment(name))
}

/// Prints a header of the form `299 - "text"`.
fn warn(header: &[u8]) {
    let header = String::from_utf8_lossy(header);
    let quoted = header.find('"').and_then(|start| serde_json::from_str::<String>(&header[start..]).ok());
    say(&format!("warning: {}", printable(quoted.as_deref().unwrap_or(&header))));
}
