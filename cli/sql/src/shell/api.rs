//! Requests to a SQL server.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt as _, Limited};
use klamm_cli_common::exit::{Exit, Failure};
use klamm_cli_common::schemas::URL_KEY;
use klamm_cli_common::service_profile;
use klamm_cli_hosting::serve::settings_failure;
use klamm_net_client::TokioPlatform;
use klamm_net_client::config::ClientProperties;
use klamm_net_client::config::secrets::shown_key;
use klamm_net_client::http::{self, Body, Client};
use klamm_schema_client::Settings;
use klamm_service::http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE};
use klamm_service::http::{Method, Request, Response, StatusCode};
use serde_json::Value;

use super::options::Options;

const DEFAULT_URL: &str = "http://127.0.0.1:8088";
const URL_VARIABLE: &str = "KLAMM_SQL_URL";
/// The size of a response that is not a stream, and of one line of a stream.
pub(crate) const DOCUMENT_BYTES_MAX: usize = 256 << 20;

/// Why a statement has failed. The session adds which statement it was.
#[derive(Debug)]
pub(crate) struct Problem {
    pub(crate) exit: Exit,
    pub(crate) message: String,
    pub(crate) next: &'static str,
}

impl Problem {
    pub(crate) fn new(message: impl ToString) -> Self {
        Self { exit: Exit::Failure, message: message.to_string(), next: "" }
    }

    pub(crate) fn unexpected(what: impl std::fmt::Display) -> Self {
        Self {
            next: "check that --url names a SQL server",
            ..Self::new(format!("unexpected response: {what}"))
        }
    }

    pub(crate) fn lost(error: impl std::fmt::Display) -> Self {
        Self::new(format!("the connection to the server was lost: {error}"))
    }
}

/// The REST API of a group of servers.
#[derive(Clone)]
pub(crate) struct Api {
    /// The URLs and the credentials.
    settings: Settings,
    client: Client,
    timeout: Duration,
}

impl Api {
    /// The keys of authentication are those of a registry client. It must be called within a runtime.
    pub(crate) fn new(options: &Options) -> Result<Self, Failure> {
        Self::find(options.url.as_deref(), options.command_config.as_deref(), options.timeout)
    }

    /// The servers at a URL, or else those of a file, the environment or the profile.
    pub(crate) fn find(
        url: Option<&str>,
        file: Option<&std::path::Path>,
        timeout_s: u32,
    ) -> Result<Self, Failure> {
        let variable = std::env::var(URL_VARIABLE).ok().filter(|url| !url.is_empty());
        let file = service_profile::require("sql", file, url.or(variable.as_deref()))?;
        Self::at(
            &service_profile::with_scheme(
                url.or(file.get("url")).or(variable.as_deref()).unwrap_or(DEFAULT_URL),
            ),
            file.pairs(),
            timeout_s,
        )
    }

    pub(crate) fn at<'a>(
        url: &'a str,
        properties: impl Iterator<Item = (&'a str, &'a str)>,
        timeout_s: u32,
    ) -> Result<Self, Failure> {
        let (tls, others): (Vec<_>, Vec<_>) =
            properties.filter(|(key, _)| *key != "url").partition(|(key, _)| key.starts_with("ssl."));
        let settings = credentials(url, others)?;
        let mut http = http::Settings::default();
        http.read_timeout_ms = 0;
        if !tls.is_empty() {
            if settings.urls.iter().any(|url| !url.starts_with("https:")) {
                return Err(invalid("ssl.* needs an https URL"));
            }
            let pairs = tls
                .into_iter()
                .chain([("security.protocol", "SSL")])
                .map(|(key, value)| (key.into(), value.into()));
            http.opened_tls =
                ClientProperties::given(pairs.collect()).and_then(|it| it.tls()).map_err(settings_failure)?;
        }
        let timeout = if timeout_s == 0 { Duration::MAX } else { Duration::from_secs(timeout_s.into()) };
        Ok(Self { settings, client: Client::new(&TokioPlatform::current(), http), timeout })
    }

    /// The URLs, without credentials.
    pub(crate) fn urls(&self) -> String {
        self.settings.urls.join(", ")
    }

    /// The JSON of a successful response. With a body the request is a POST, otherwise a GET.
    pub(crate) async fn call(&self, path: &str, body: Option<&Value>) -> Result<Value, Problem> {
        let exchange = async { document(self.open(path, body).await?).await };
        let json = tokio::time::timeout(self.timeout, exchange).await.map_err(|_| Problem {
            exit: Exit::Unreachable,
            message: format!("no response within {} s", self.timeout.as_secs()),
            next: "check whether the statement has taken effect before you repeat it, or raise --timeout",
        })??;
        json.ok_or_else(|| Problem::unexpected("not JSON"))
    }

    /// The body of a successful response, as it arrives.
    pub(crate) async fn open(&self, path: &str, body: Option<&Value>) -> Result<Body, Problem> {
        let (head, body) = self.send(path, body).await?.into_parts();
        if head.status.is_success() {
            return Ok(body);
        }
        let json = document(body).await?.unwrap_or_default();
        let status = || format!("HTTP status {}", head.status.as_u16());
        Err(match (head.status, json["message"].as_str()) {
            (StatusCode::UNAUTHORIZED, message) => Problem {
                next: "set basic.auth.user.info or bearer.auth.token in --command-config",
                ..Problem::new(message.map_or_else(status, str::to_owned))
            },
            (StatusCode::SERVICE_UNAVAILABLE, Some(message)) => {
                Problem { exit: Exit::Unreachable, ..Problem::new(message) }
            }
            (_, Some(message)) => Problem::new(message),
            (_, None) => Problem::unexpected(status()),
        })
    }

    /// Tries the servers in turn. A statement that one may have received is not sent to another.
    async fn send(&self, path: &str, body: Option<&Value>) -> Result<Response<Body>, Problem> {
        let mut reasons = Vec::new();
        for url in &self.settings.urls {
            let error = match self.client.send(self.request(&format!("{url}{path}"), body)?).await {
                Ok(response) => return Ok(response.map(|body| body.map_err(io::Error::other).boxed_unsync())),
                Err(error) => error,
            };
            reasons.push(format!("{url}: {error}"));
            if body.is_some() && error.kind() != io::ErrorKind::ConnectionRefused {
                break;
            }
        }
        let next = "start a server with `klamm serve --with sql`, or name one with --url";
        Err(Problem { exit: Exit::Unreachable, message: reasons.join("; "), next })
    }

    fn request(&self, url: &str, body: Option<&Value>) -> Result<Request<Body>, Problem> {
        let mut request = Request::builder().uri(url).header(ACCEPT, "application/json");
        if let Some(authorization) = &self.settings.authorization {
            request = request.header(AUTHORIZATION, authorization);
        }
        if body.is_some() {
            request = request.method(Method::POST).header(CONTENT_TYPE, "application/json");
        }
        request
            .body(http::body(body.map_or_else(Bytes::new, |body| body.to_string().into())))
            .map_err(Problem::new)
    }
}

async fn document(body: Body) -> Result<Option<Value>, Problem> {
    let bytes = Limited::new(body, DOCUMENT_BYTES_MAX).collect().await.map_err(Problem::lost)?.to_bytes();
    Ok(serde_json::from_slice(&bytes).ok())
}

fn credentials<'a>(url: &'a str, mut pairs: Vec<(&'a str, &'a str)>) -> Result<Settings, Failure> {
    let plain =
        Settings::new(url).map_err(|_| invalid("a URL must have the form http[s]://HOST[:PORT][/PATH]"))?;
    let is_known = |key: &str| key.starts_with("basic.auth.") || key.starts_with("bearer.auth.");
    if let Some((key, value)) = pairs.iter().find(|(key, _)| !is_known(key)) {
        let why = format!("{} is not a setting of this command", shown_key(key, value, false));
        return Err(invalid(&why).next("use url, basic.auth.user.info, bearer.auth.token and ssl.*"));
    }
    pairs.push((URL_KEY, url));
    Ok(Settings::from_properties(pairs).map_err(|why| invalid(&why))?.unwrap_or(plain))
}

fn invalid(why: &str) -> Failure {
    Failure::new(Exit::Usage, "cannot use the SQL server", why)
}
