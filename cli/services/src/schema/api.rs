//! Blocking requests to a registry.

use std::time::Duration;

use klamm_cli_common::exit::{Exit, Failure};
use klamm_cli_common::logging::say;
use klamm_cli_common::schemas::URL_KEY;
use klamm_net_client::config::secrets::shown_key;
use klamm_schema_client::{Error, Settings, path_segment};
use klamm_service::http::Method;
use serde_json::Value;

use crate::http::Http;

const DEFAULT_URL: &str = "http://127.0.0.1:8081";
const TLS_PREFIX: &str = "schema.registry.ssl.";
const TIMEOUT: Duration = Duration::from_secs(30);

/// The HTTP API of one registry.
#[derive(Debug)]
pub(super) struct Api {
    pub(super) settings: Settings,
    pub(super) http: Http,
}

/// The type of a subject's latest schema, if it has one.
#[cfg(feature = "iceberg")]
pub(crate) fn schema_type(
    properties: Vec<(String, String)>,
    subject: &str,
) -> Result<Option<String>, Failure> {
    match Api::new(properties)?.call(
        Method::GET,
        &format!("/subjects/{}/versions/latest", path_segment(subject)),
        None,
    ) {
        Ok(version) => Ok(Some(version["schemaType"].as_str().unwrap_or("AVRO").to_owned())),
        Err(error) if error.is_not_found() => Ok(None),
        Err(error) => Err(failure(format!("cannot look up {subject}"), error)),
    }
}

impl Api {
    /// Reads Confluent's client properties. Without a URL, the registry is on this machine.
    pub(super) fn new(properties: Vec<(String, String)>) -> Result<Self, Failure> {
        Self::with_timeout(properties, TIMEOUT)
    }

    pub(super) fn with_timeout(
        mut properties: Vec<(String, String)>,
        timeout: Duration,
    ) -> Result<Self, Failure> {
        properties.insert(0, (URL_KEY.into(), DEFAULT_URL.into()));
        // The console sets it for a visitor without a password.
        let actor = properties.extract_if(.., |(key, _)| key == "schema.registry.klamm.on.behalf.of").last();
        let tls = properties.extract_if(.., |(key, _)| key.starts_with(TLS_PREFIX));
        let tls: Vec<_> = tls.map(|(key, value)| (key.replacen(TLS_PREFIX, "ssl.", 1), value)).collect();
        for (key, value) in properties.iter().filter(|(key, _)| !Settings::is_key(key)) {
            let key = shown_key(key, value, false);
            say(&format!("warning: {key} is not a setting of the registry client, and has no effect"));
        }
        let invalid = |why| Failure::new(Exit::Usage, "cannot use the schema registry", why);
        let settings = Settings::from_properties(properties.iter().map(|(key, value)| (&**key, &**value)));
        let mut settings = settings.map_err(invalid)?.ok_or_else(|| invalid("the URL is empty".into()))?;
        if let Some((key, actor)) = actor {
            let actor = klamm_service::access::Actor::decode(actor.as_bytes());
            settings.on_behalf_of = Some(actor.ok_or_else(|| invalid(format!("{key} is invalid")))?);
        }
        if !tls.is_empty() && settings.urls.iter().any(|url| !url.starts_with("https:")) {
            return Err(invalid(format!("{TLS_PREFIX}* needs an https URL")));
        }
        Ok(Self { settings, http: Http::new(tls, timeout)? })
    }

    /// Tries the instances in turn, until one responds.
    pub(super) fn call(&self, method: Method, path: &str, body: Option<&Value>) -> Result<Value, Error> {
        if self.settings.on_behalf_of.is_some() {
            return Err(Error::Unavailable("only records are converted on behalf of another user".into()));
        }
        let mut reasons = Vec::new();
        for url in &self.settings.urls {
            match self.http.json(
                method.clone(),
                &format!("{url}{path}"),
                self.settings.authorization.as_ref(),
                body,
            ) {
                Ok(response) if response.status().is_success() => {
                    match serde_json::from_slice(response.body()) {
                        Ok(json) => return Ok(json),
                        Err(_) => reasons.push(format!("{url}: the response is not JSON")),
                    }
                }
                Ok(response) => return Err(Error::of_response(response.status().as_u16(), response.body())),
                Err(error) => reasons.push(format!("{url}: {error}")),
            }
        }
        Err(Error::Unavailable(reasons.join("; ")))
    }

    pub(super) fn get(&self, path: &str) -> Result<Value, Error> {
        self.call(Method::GET, path, None)
    }

    /// The same, with `None` for something that does not exist.
    pub(super) fn find(&self, path: &str) -> Result<Option<Value>, Error> {
        self.get(path).map(Some).or_else(|error| if error.is_not_found() { Ok(None) } else { Err(error) })
    }

    /// All items of a list that the registry returns in pages. `path` has a query.
    pub(super) fn list(&self, path: &str) -> Result<Vec<Value>, Error> {
        const PAGE: usize = 1_000;
        let mut all: Vec<Value> = Vec::new();
        loop {
            let page = self.get(&format!("{path}&offset={}&limit={PAGE}", all.len()))?;
            let page = page.as_array().map_or(&[][..], Vec::as_slice);
            // A registry without paging returns the first page again.
            if page.is_empty() || page.first() == all.first() {
                return Ok(all);
            }
            all.extend_from_slice(page);
        }
    }
}

/// The path of a subject.
pub(super) fn subject_path(subject: &str) -> String {
    format!("/subjects/{}", path_segment(subject))
}

/// The failure of a command. An incompatible or invalid schema has the exit code of a failed check.
pub(super) fn failure(what: impl Into<String>, error: Error) -> Failure {
    let (exit, next) = match &error {
        Error::Unavailable(_) => (
            Exit::Unreachable,
            "start one with `klamm serve --with registry`, or name one with --schema-registry",
        ),
        Error::Rejected { status: 401, .. } => {
            (Exit::Failure, "set basic.auth.user.info or bearer.auth.token in --schema-registry-config")
        }
        Error::Rejected { status: 409, .. } | Error::Rejected { code: 42201, .. } | Error::Schema(_) => {
            (Exit::Violation, "")
        }
        _ => (Exit::Failure, ""),
    };
    Failure::new(exit, what, error).next(next)
}
