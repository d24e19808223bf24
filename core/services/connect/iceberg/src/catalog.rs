//! The client of a REST catalog.

use std::sync::Arc;

use klamm_common::config::SecretText;
use klamm_common::security::client_credentials::ClientCredentials;
use klamm_connect_api::client::with_prefix;
use klamm_connect_api::remote::{Tls, TlsMode};
use klamm_connect_api::{Access, Call, Config, ConfigError, Reply};
use klamm_connect_sinks::calls::{HttpReply, Signature};
use klamm_connect_sinks::destination::Trouble;
use klamm_connect_sinks::web::{self, Session};
use klamm_service::CallError;
use klamm_service::http::header::{AUTHORIZATION, CONTENT_TYPE};
use klamm_service::http::{HeaderMap, HeaderName, HeaderValue, Method, Uri};
use serde_json::Value as Json;

use crate::config::Settings;

pub(crate) const URI: &str = "iceberg.catalog.uri";

#[derive(Clone, Debug)]
pub(crate) struct Catalog {
    settings: Arc<Settings>,
    session: Session,
    headers: HeaderMap,
    /// The token endpoint and its form.
    oauth: Option<(Uri, SecretText)>,
    /// Whether the catalog has accepted the token. If so, a 401 means that it has expired.
    is_token_proven: bool,
    /// `None` until the catalog has sent its configuration.
    prefix: Option<String>,
}

/// The path of a table's namespace, and its encoded name.
pub(crate) fn path(table: &str) -> (String, String) {
    let (namespace, name) = table.rsplit_once('.').unwrap_or_default();
    (
        format!("namespaces/{}", web::encoded(namespace.replace('.', "\x1f").as_bytes())),
        web::encoded(name.as_bytes()),
    )
}

impl Catalog {
    pub(crate) fn new(
        settings: Arc<Settings>,
        config: &Config,
        access: &Access,
    ) -> Result<Self, ConfigError> {
        web::url(URI, &settings.uri)?;
        let mut session =
            Session::with_tls(Tls::new(TlsMode::VerifyFull, access).with_prefixed(config, "klamm."), 60_000);
        if settings.signs || settings.login == "sigv4" {
            let keys = settings
                .signing_key_id
                .clone()
                .zip(settings.signing_key.clone())
                .or(settings.key_id.clone().zip(settings.key.clone()));
            let keys = keys
                .ok_or_else(|| {
                    ConfigError::new(
                        "iceberg.catalog.rest.access-key-id",
                        "Signed requests need an access key and a secret key",
                    )
                })?
                .into();
            session.signature = Some(Arc::new(Signature {
                service: settings.signing_name.clone(),
                region: settings.signing_region.clone().unwrap_or(settings.region.clone()),
                keys,
            }));
        }

        let mut headers =
            HeaderMap::from_iter([(CONTENT_TYPE, HeaderValue::from_static("application/json"))]);
        let bearer = settings
            .token
            .as_ref()
            .map(|token| (AUTHORIZATION.to_string(), format!("Bearer {}", token.reveal())));
        for (name, value) in with_prefix(config, "iceberg.catalog.header.").into_iter().chain(bearer) {
            let key = format!("iceberg.catalog.header.{name}");
            let invalid = || ConfigError::new(&key, format!("The key {key} is not a valid HTTP header"));
            headers
                .try_insert(HeaderName::try_from(name).map_err(|_| invalid())?, web::secret(&key, &value)?)
                .map_err(|_| invalid())?;
        }

        let endpoint = settings
            .token_uri
            .clone()
            .unwrap_or(format!("{}/v1/oauth/tokens", settings.uri.trim_end_matches('/')));
        let form = settings.credential.as_ref().map(|credential| {
            let (id, secret) = credential.reveal().split_once(':').unwrap_or(("", credential.reveal()));
            SecretText::new(
                ClientCredentials {
                    id,
                    secret,
                    encoded_scope: Some(&web::encoded(settings.scope.as_bytes())),
                }
                .form_with_secret(),
            )
        });
        let oauth = Some(web::url("iceberg.catalog.oauth2-server-uri", &endpoint)?).zip(form);
        Ok(Self { settings, session, headers, oauth, is_token_proven: false, prefix: None })
    }

    fn login(&self) -> Option<&(Uri, SecretText)> {
        self.oauth.as_ref().filter(|_| !self.headers.contains_key(AUTHORIZATION))
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.login().is_none() && self.prefix.is_some()
    }

    /// A GET, or a POST with a body. Until the client is ready, it is a request for the token or the configuration instead.
    pub(crate) fn call(&self, path: &str, body: Option<Json>) -> Result<Call, Trouble> {
        let (path, body) = match (self.login(), &self.prefix) {
            (Some((url, form)), _) => {
                let mut headers = self.headers.clone();
                headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/x-www-form-urlencoded"));
                return Ok(self.session.call(Method::POST, url.clone(), headers, form.reveal().to_owned()));
            }
            (_, None) if self.settings.warehouse.is_empty() => ("config".into(), None),
            (_, None) => {
                (format!("config?warehouse={}", web::encoded(self.settings.warehouse.as_bytes())), None)
            }
            (_, Some(prefix)) => (format!("{prefix}/{path}"), body),
        };

        let url = web::url(
            URI,
            &format!("{}/v1/{}", self.settings.uri.trim_end_matches('/'), path.trim_start_matches('/')),
        )
        .map_err(|error| Trouble::Fatal(error.message))?;
        Ok(self.session.call(
            if body.is_some() { Method::POST } else { Method::GET },
            url,
            self.headers.clone(),
            body.map(|body| body.to_string()).unwrap_or_default(),
        ))
    }

    /// A success, a 404 or a 409. `None` means that the request must be made again.
    pub(crate) fn response(&mut self, reply: Result<Reply, CallError>) -> Result<Option<HttpReply>, Trouble> {
        let response = self.session.response(reply)?;
        let json = || {
            serde_json::from_slice::<Json>(&response.body)
                .map_err(|_| Trouble::Fatal(format!("The server at {URI} is not a REST catalog")))
        };
        match response.status.as_u16() {
            408 | 500.. => return Err(Trouble::unavailable(web::describe(&response))),
            401 | 419 if self.oauth.is_some() && std::mem::take(&mut self.is_token_proven) => {
                _ = self.headers.remove(AUTHORIZATION)
            }
            200..300 | 404 | 409 if self.is_ready() => {
                self.is_token_proven = true;
                return Ok(Some(response));
            }
            200 if self.login().is_some() => {
                let token = json()?["access_token"]
                    .as_str()
                    .and_then(|token| web::secret("", &format!("Bearer {token}")).ok());
                self.headers.insert(
                    AUTHORIZATION,
                    token.ok_or_else(|| Trouble::Fatal("The OAuth response has no access_token".into()))?,
                );
            }
            200 => {
                let (json, own) =
                    (json()?, Some(self.settings.prefix.as_str()).filter(|prefix| !prefix.is_empty()));
                self.prefix = Some(
                    json["overrides"]["prefix"]
                        .as_str()
                        .or(own)
                        .or(json["defaults"]["prefix"].as_str())
                        .unwrap_or_default()
                        .into(),
                );
            }
            _ => return Err(Trouble::Fatal(web::describe(&response))),
        }
        Ok(None)
    }
}
