//! The keys that say where objects are stored.

use klamm_common::config::SecretText;
use klamm_connect_api::remote::{Tls, TlsMode};
use klamm_connect_api::{Access, Config, ConfigError, ConfigKey, Settings};
use klamm_connect_builtin::calls::Location;
use klamm_service::config::keys::{choice, password, text};
use klamm_service::http::Uri;

use super::{TLS_PREFIX, invalid};
use crate::store::{Backend, Encryption, S3Options, StoreConfig};

pub(super) const ACCESS_KEY: &str = "aws.access.key.id";
pub(super) const SECRET_KEY: &str = "aws.secret.access.key";
const PROXY_URL: &str = "s3.proxy.url";
const PROXY_USER: &str = "s3.proxy.user";
const PROXY_PASSWORD: &str = "s3.proxy.password";
const TYPE: &str = "klamm.store.type";
const GCS_CREDENTIALS: &str = "klamm.gcs.credentials.json";
const AZURE_ACCOUNT: &str = "klamm.azure.account.name";
const AZURE_KEY: &str = "klamm.azure.account.key";
/// The credential providers of the AWS SDKs that Klamm's own lookup covers.
const DEFAULT_PROVIDERS: [&str; 2] = ["DefaultAWSCredentialsProviderChain", "DefaultCredentialsProvider"];

/// The keys that the two classes name differently.
pub(super) struct StoreKeys {
    pub(super) bucket: &'static str,
    pub(super) region: &'static str,
    pub(super) endpoint: &'static str,
    pub(super) provider: &'static str,
}

impl StoreKeys {
    pub(super) fn definitions(&self, default_region: &'static str) -> [ConfigKey; 4] {
        [
            text(self.bucket, "The bucket, which must exist."),
            text(self.region, "The region of the bucket.").default(default_region),
            text(
                self.endpoint,
                "The URL of a server other than the provider's, or file:///PATH for a directory.",
            ),
            text(self.provider, "Only the default chain of credential providers is supported."),
        ]
    }
}

/// What a class configures for S3 alone.
pub(super) struct S3Extras {
    pub(super) is_path_style: bool,
    /// With the key that asks for it.
    pub(super) encryption: Option<(&'static str, Encryption)>,
    /// With the key that asks for it.
    pub(super) acl: Option<(&'static str, String)>,
}

pub(super) fn keys() -> [ConfigKey; 6] {
    [
        password(ACCESS_KEY, "The access key id. Without it, the worker's environment provides credentials."),
        password(SECRET_KEY, "The secret access key."),
        choice(TYPE, &["s3", "gcs", "azure"], "The API of the store."),
        password(GCS_CREDENTIALS, "For Google Cloud Storage: the JSON key of a service account."),
        text(AZURE_ACCOUNT, "For Azure: the storage account."),
        password(AZURE_KEY, "For Azure: the access key of the account."),
    ]
}

pub(super) fn parse(
    config: &Config,
    settings: &Settings,
    access: &Access,
    keys: &StoreKeys,
    extras: S3Extras,
) -> Result<StoreConfig, ConfigError> {
    let bucket = name(settings, keys.bucket)?;
    let url = settings.given(keys.endpoint);
    let directory = url.and_then(|url| url.strip_prefix("file:"));
    let endpoint = url.filter(|_| directory.is_none()).map(endpoint).transpose();
    let endpoint = endpoint.map_err(|reason| invalid(keys.endpoint, reason))?;

    let s3_key = extras.encryption.as_ref().map(|it| it.0).or(extras.acl.as_ref().map(|it| it.0));
    let secret = |key| settings.given(key).map(SecretText::new);
    let backend = match directory {
        Some(path) => {
            Backend::Directory(location(path, &bucket, access).map_err(|it| invalid(keys.endpoint, it))?)
        }
        None if settings.is(TYPE, "gcs") => Backend::Gcs(secret(GCS_CREDENTIALS)),
        None if settings.is(TYPE, "azure") => {
            Backend::Azure { account: name(settings, AZURE_ACCOUNT)?, key: secret(AZURE_KEY) }
        }
        None => Backend::S3(s3_options(settings, keys, extras)?),
    };
    if let Some(key) = s3_key.filter(|_| !matches!(backend, Backend::S3(_))) {
        return Err(invalid(key, "It has an effect only with S3"));
    }
    if endpoint.is_some() && backend.lacks_credentials() {
        let reason = format!(
            "It is required with {}: the worker's own credentials are not sent to another server",
            keys.endpoint
        );
        return Err(invalid(credentials_key(&backend), reason));
    }

    let is_plain = directory.is_some() || endpoint.as_ref().is_some_and(|url| url.starts_with("http:"));
    let tls = Tls::new(if is_plain { TlsMode::Disabled } else { TlsMode::VerifyFull }, access);
    let tls = tls.with_prefixed(config, TLS_PREFIX);
    if let Some(key) = tls.properties.keys().next().filter(|_| is_plain) {
        return Err(invalid(
            &format!("{TLS_PREFIX}{key}"),
            format!("It has no effect, because {} is not HTTPS", keys.endpoint),
        ));
    }
    Ok(StoreConfig { bucket, endpoint, tls, backend, proxy: Default::default() })
}

pub(super) fn proxy_keys() -> [ConfigKey; 3] {
    [
        text(PROXY_URL, "An HTTP proxy, as http://HOST:PORT."),
        text(PROXY_USER, "The user for the proxy."),
        password(PROXY_PASSWORD, "The password for the proxy."),
    ]
}

pub(super) fn with_proxy(mut store: StoreConfig, settings: &Settings) -> Result<StoreConfig, ConfigError> {
    let Some(url) = settings.given(PROXY_URL) else { return Ok(store) };
    let uri =
        endpoint(url).ok().filter(|url| url.starts_with("http:")).and_then(|url| url.parse::<Uri>().ok());
    let uri = uri.ok_or_else(|| {
        invalid(PROXY_URL, format!("Expected http://HOST:PORT, with the user in {PROXY_USER}"))
    })?;
    if store.backend.lacks_credentials() {
        let reason = format!(
            "It is required with {PROXY_URL}: the worker's own credentials are not sent to another server"
        );
        return Err(invalid(credentials_key(&store.backend), reason));
    }

    let port = uri.port_u16().map(|port| port.to_string());
    let properties = [
        ("proxyHost", uri.host()),
        ("proxyPort", port.as_deref()),
        ("proxyUser", settings.given(PROXY_USER)),
        ("proxyPassword", settings.given(PROXY_PASSWORD)),
        ("http.nonProxyHosts", Some("")),
    ];
    store
        .proxy
        .extend(properties.into_iter().filter_map(|(name, value)| Some((name, SecretText::new(value?)))));
    Ok(store)
}

fn credentials_key(backend: &Backend) -> &'static str {
    match backend {
        Backend::Gcs(_) => GCS_CREDENTIALS,
        Backend::Azure { .. } => AZURE_KEY,
        _ => ACCESS_KEY,
    }
}

fn s3_options(settings: &Settings, keys: &StoreKeys, extras: S3Extras) -> Result<S3Options, ConfigError> {
    let is_default = |class: &str| DEFAULT_PROVIDERS.contains(&class.rsplit('.').next().unwrap_or(class));
    if settings.given(keys.provider).is_some_and(|class| !is_default(class)) {
        let reason = format!(
            "Only the default provider is supported. Remove the key, and set {ACCESS_KEY} if necessary"
        );
        return Err(invalid(keys.provider, reason));
    }
    let pair = match (settings.given(ACCESS_KEY), settings.given(SECRET_KEY)) {
        (None, None) => None,
        (Some(id), _) if !id.bytes().all(|byte| byte.is_ascii_graphic()) => {
            return Err(invalid(ACCESS_KEY, "It must consist of visible ASCII characters"));
        }
        (Some(id), Some(secret)) => Some((SecretText::new(id), SecretText::new(secret))),
        (Some(_), None) => return Err(invalid(SECRET_KEY, format!("It is required with {ACCESS_KEY}"))),
        (None, Some(_)) => return Err(invalid(ACCESS_KEY, format!("It is required with {SECRET_KEY}"))),
    };
    Ok(S3Options {
        region: name(settings, keys.region)?,
        keys: pair,
        is_path_style: extras.is_path_style,
        encryption: extras.encryption.map(|it| it.1),
        acl: extras.acl.map(|it| it.1),
    })
}

/// A value that becomes part of a host name or a path.
fn name(settings: &Settings, key: &str) -> Result<String, ConfigError> {
    let missing = || {
        ConfigError::new(key, format!("Missing required configuration \"{key}\" which has no default value."))
    };
    let name = settings.given(key).ok_or_else(missing)?;
    let is_valid = name.len() <= 255
        && name.starts_with(|first: char| first.is_ascii_alphanumeric())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte));
    if is_valid {
        Ok(name.to_owned())
    } else {
        Err(invalid(
            key,
            "It must consist of letters, digits, hyphens, dots and underscores, and begin with a letter or digit",
        ))
    }
}

/// As in the AWS SDKs, the default scheme is HTTPS.
fn endpoint(url: &str) -> Result<String, &'static str> {
    const EXPECTED: &str =
        "Expected http://HOST:PORT, https://HOST:PORT or file:///PATH, without a user or a query";
    let full = if url.contains("://") { url.to_owned() } else { format!("https://{url}") };
    let uri: Uri = full.parse().map_err(|_| EXPECTED)?;
    let (Some(scheme @ ("http" | "https")), Some(authority)) = (uri.scheme_str(), uri.authority()) else {
        return Err(EXPECTED);
    };
    let has_valid_port = authority.as_str() == authority.host() || authority.port_u16().is_some();
    if full.contains(['@', '?', '#']) || authority.host().is_empty() || !has_valid_port {
        return Err(EXPECTED);
    }
    Ok(format!("{scheme}://{authority}{}", uri.path().trim_end_matches('/')))
}

/// Whether a path is inside a directory depends on symbolic links, so only the executor can find that out.
fn location(path: &str, bucket: &str, access: &Access) -> Result<Location, &'static str> {
    let path = path.strip_prefix("//").unwrap_or(path);
    if !path.starts_with('/') {
        return Err("Expected file:///PATH, with an absolute path");
    }
    if access.directories.is_empty() {
        return Err(
            "A directory cannot be used, because the worker's klamm.allowed.directories is empty. Set it, or CONNECT_KLAMM_ALLOWED_DIRECTORIES, \
                    or start `klamm serve` with --allow-directory DIR",
        );
    }
    Ok(Location::new(format!("{}/{bucket}", path.trim_end_matches('/')), access))
}
