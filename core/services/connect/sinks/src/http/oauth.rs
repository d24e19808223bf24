//! The keys and the calls for OAuth's client credentials grant. A token is used until the server refuses it.

use klamm_common::security::client_credentials::{ClientCredentials, token_in_fields};
use klamm_connect_api::{Call, ConfigError, Settings};
use klamm_service::Secret;
use klamm_service::http::header::{AUTHORIZATION, CONTENT_TYPE};
use klamm_service::http::{HeaderMap, HeaderValue, Method, Uri};

use crate::calls::HttpReply;
use crate::destination::Trouble;
use crate::web::{self, Session};

/// The keys that differ between the connectors.
pub(super) struct Keys {
    pub(super) url: &'static str,
    pub(super) mode: &'static str,
    pub(super) property: &'static str,
}

#[derive(Clone, Debug)]
pub(super) struct Oauth {
    pub(super) url_key: &'static str,
    url: Uri,
    headers: HeaderMap,
    form: Secret,
    property: String,
    pub(super) token: Option<HeaderValue>,
    /// Whether the server has accepted the token before, so that a refusal means that it has expired.
    pub(super) is_proven: bool,
}

impl Oauth {
    pub(super) fn new(settings: &Settings, keys: &Keys) -> Result<Self, ConfigError> {
        let required = |key| {
            settings.given(key).ok_or_else(|| ConfigError::new(key, format!("OAuth needs the key {key}")))
        };
        let url = web::url(keys.url, required(keys.url)?)?;
        let (id, secret) = (required("oauth2.client.id")?, required("oauth2.client.secret")?);
        let mut headers = HeaderMap::from_iter([(
            CONTENT_TYPE,
            HeaderValue::from_static("application/x-www-form-urlencoded"),
        )]);
        let scope = settings.given("oauth2.client.scope").map(|scope| web::encoded(scope.as_bytes()));
        let client = ClientCredentials { id, secret, encoded_scope: scope.as_deref() };
        let form = if settings.is(keys.mode, "url") {
            client.form_with_secret()
        } else {
            headers.insert(AUTHORIZATION, web::secret(keys.mode, &format!("Basic {}", client.basic()))?);
            client.form()
        };
        let (form, property) = (Secret(form.into()), required(keys.property)?.to_owned());
        Ok(Self { url_key: keys.url, url, headers, form, property, token: None, is_proven: false })
    }

    pub(super) fn request(&self, session: &Session) -> Call {
        session.call(Method::POST, self.url.clone(), self.headers.clone(), self.form.0.clone())
    }

    pub(super) fn on_response(&mut self, response: &HttpReply) -> Result<(), Trouble> {
        if !response.status.is_success() {
            let reason = format!("Cannot get an OAuth token. {}", web::describe(response));
            return Err(if response.status.is_server_error() {
                Trouble::Failed(reason, None)
            } else {
                Trouble::Fatal(reason)
            });
        }
        let token = token_in_fields(&String::from_utf8_lossy(&response.body), &[&self.property]);
        let token = token.and_then(|token| web::secret("", &format!("Bearer {}", token.text()?)).ok());
        let missing = || Trouble::Fatal(format!("The OAuth response has no token in {}", self.property));
        (self.token, self.is_proven) = (Some(token.ok_or_else(missing)?), false);
        Ok(())
    }
}
