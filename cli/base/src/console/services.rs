//! The services that the console of this process shows: those of the command line, and those of `klamm serve --with`.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

use axum::http::Uri;
use clap::Args;

use crate::client_properties::ClientProperties;
use crate::exit::{Exit, Failure, Outcome};
use crate::properties::Properties;
use crate::schemas::{RegistryOptions, URL_KEY};

const HEADING: &str = "Services in the console";

static KNOWN: Mutex<BTreeMap<&'static str, Service>> = Mutex::new(BTreeMap::new());

static CERTIFICATE_LOGIN: AtomicBool = AtomicBool::new(false);
static MASKS: std::sync::OnceLock<Vec<(String, String)>> = std::sync::OnceLock::new();

/// The topics and fields of `--mask`.
pub fn masks() -> &'static [(String, String)] {
    MASKS.get().map_or(&[], Vec::as_slice)
}

fn parse_mask(text: &str) -> Result<(String, String), &'static str> {
    let is_topic = |topic: &str| {
        !topic.is_empty()
            && topic
                .trim_end_matches('*')
                .chars()
                .all(|letter| letter.is_ascii_alphanumeric() || "._-".contains(letter))
    };
    let is_field =
        |field: &str| !field.is_empty() && field == field.trim() && !field.contains([',', '*', '[']);
    let (topic, field) = text
        .split_once(':')
        .filter(|(topic, field)| is_topic(topic) && is_field(field))
        .ok_or("expected one topic and one field, such as orders:card or 'shop.*:email'")?;
    Ok((topic.to_owned(), field.to_lowercase()))
}

/// Whether this process has `--certificate-login`.
pub fn has_certificate_login() -> bool {
    CERTIFICATE_LOGIN.load(Ordering::Relaxed)
}

/// Where a service is.
#[derive(Clone)]
#[non_exhaustive]
pub struct Service {
    /// Its URL. The registry's is the value of `schema.registry.url`, which can be a list and can contain credentials.
    pub url: String,
    /// The registry's client properties, or the `ssl.*` keys for another service.
    pub properties: Vec<(String, String)>,
}

/// Shows nothing, because both fields can hold passwords.
impl fmt::Debug for Service {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Service").finish_non_exhaustive()
    }
}

/// The service with this name of `--with`, if the console has one. A service of this process is known once it is ready.
pub fn service(name: &str) -> Option<Service> {
    KNOWN.lock().unwrap_or_else(PoisonError::into_inner).get(name).cloned()
}

/// The first service of a name stays, so the command line overrides `--with`.
fn add(name: &'static str, url: &str, properties: Vec<(String, String)>) {
    let service = Service { url: url.to_owned(), properties };
    KNOWN.lock().unwrap_or_else(PoisonError::into_inner).entry(name).or_insert(service);
}

/// Tells the console about a service of this process.
pub(crate) fn announce(name: &'static str, url: &str, trust: &[(String, String)]) -> Outcome {
    if name == "registry" {
        let options = RegistryOptions { schema_registry: Some(url.to_owned()), ..RegistryOptions::default() };
        options.give_to_console()?;
    }
    add(name, url, trust.to_vec());
    Ok(())
}

/// The services that run outside this process.
#[derive(Clone, Debug, Default, Args)]
pub struct ServiceOptions {
    #[command(flatten)]
    registry: RegistryOptions,
    /// Show the connectors of this Kafka Connect cluster
    #[arg(long, value_name = "URL", help_heading = HEADING)]
    connect_url: Option<String>,
    /// Run SQL statements on this server
    #[arg(long, value_name = "URL", help_heading = HEADING)]
    sql_url: Option<String>,
    /// Show the proposals of this balancer
    #[arg(long, value_name = "URL", help_heading = HEADING)]
    balancer_url: Option<String>,
    /// A properties file with the ssl.* settings for these URLs [default: trust the system's CAs]
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    services_config: Option<PathBuf>,
    /// A properties file with the issuer and client.id of an OpenID Connect provider, for single sign-on
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    oidc_config: Option<PathBuf>,
    /// Let visitors of a broker's console log in with their client certificates
    #[arg(long, help_heading = HEADING)]
    certificate_login: bool,
    /// Hide the fields and headers with this name, at any depth; TOPIC may end with *. May be repeated
    #[arg(long, value_name = "TOPIC:FIELD", value_parser = parse_mask, help_heading = HEADING)]
    mask: Vec<(String, String)>,
}

impl ServiceOptions {
    /// Makes these the services of this process's console.
    ///
    /// # Errors
    /// A URL or a setting is invalid, or a file cannot be read.
    pub fn give_to_console(&self) -> Outcome {
        self.oidc_config.as_deref().map(super::SingleSignOn::install).transpose()?;
        CERTIFICATE_LOGIN.fetch_or(self.certificate_login, Ordering::Relaxed);
        MASKS.get_or_init(|| self.mask.clone());
        self.registry.give_to_console()?;
        let registry = self.registry.properties()?;
        let url = registry.iter().rfind(|(key, _)| key == URL_KEY).map(|(_, url)| url.clone());
        if let Some(url) = url.filter(|url| !url.is_empty()) {
            add("registry", &url, registry);
        }
        let tls = self.tls()?;
        let urls = [("connect", &self.connect_url), ("sql", &self.sql_url), ("balancer", &self.balancer_url)];
        for (name, url) in urls {
            let Some(url) = url else { continue };
            check_url(url)
                .map_err(|why| Failure::new(Exit::Usage, format!("cannot use --{name}-url"), why))?;
            add(name, url, tls.clone());
        }
        Ok(())
    }

    fn tls(&self) -> Result<Vec<(String, String)>, Failure> {
        let Some(path) = &self.services_config else { return Ok(Vec::new()) };
        let file = Properties::read(path)?;
        let pairs: Vec<(String, String)> =
            file.pairs().map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
        if let Some((key, _)) = pairs.iter().find(|(key, _)| !key.starts_with("ssl.")) {
            let why = format!("{} is not an ssl.* setting", key.escape_debug());
            return Err(Failure::new(Exit::Usage, "cannot use --services-config", why)
                .next("remove it: the console calls the services with the credentials of its visitor"));
        }
        let mut checked = pairs.clone();
        checked.push(("security.protocol".to_owned(), "SSL".to_owned()));
        ClientProperties::given(checked)?.tls()?;
        Ok(pairs)
    }
}

/// The reason never repeats the URL, which may contain a password.
fn check_url(url: &str) -> Result<(), &'static str> {
    let invalid = "expected a URL such as http://localhost:8083";
    let uri: Uri = url.parse().map_err(|_| invalid)?;
    let authority = uri.authority().ok_or(invalid)?;
    if authority.as_str().contains('@') {
        return Err("the URL contains credentials, but the console uses those of its visitor");
    }
    let is_valid = matches!(uri.scheme_str(), Some("http" | "https")) && uri.query().is_none();
    if is_valid && !authority.host().is_empty() { Ok(()) } else { Err(invalid) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_http_urls_without_credentials_are_accepted() {
        for url in ["http://localhost:8083", "https://connect.example/api/", "http://[::1]:8088"] {
            assert_eq!(check_url(url), Ok(()), "{url}");
        }
        for url in ["", "localhost:8083", "ftp://host", "http://", "http://a:b@host", "http://host/?a=1"] {
            assert!(check_url(url).is_err(), "{url}");
        }
    }
}
