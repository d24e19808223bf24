//! Requests to an OpenID Connect provider.
//!
//! Source: OpenID Connect Core 1.0, section 3.1; OpenID Connect Discovery 1.0, section 4; RFC 7636.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use klamm_cli_base::console::SingleSignOn;
use klamm_common::security::client_credentials::ClientCredentials;
use klamm_common::security::groups::text_claim;
use klamm_common::security::token_source::form_encoded;
use klamm_common::security::tokens::{KeySource, TokenRules};
use klamm_net_client::http::{Client, Fetch, Settings};
use klamm_net_client::tokens::KeyStore;
use klamm_net_client::{Platform as _, TokioPlatform};
use ring::digest::{SHA256, digest};
use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::wait;

const TIMEOUT_MS: u32 = 10_000;
const CLOCK_SKEW_MS: i64 = 30_000;

/// One login. Its values all derive from a secret that only the browser keeps, so unfinished logins cost no memory.
pub(super) struct Attempt {
    pub(super) secret: String,
    pub(super) redirect_uri: String,
}

impl Attempt {
    pub(super) fn derived(&self, purpose: &str) -> String {
        hashed(&format!("{purpose} {}", self.secret))
    }
}

/// The response of the token endpoint.
#[derive(Deserialize)]
pub(super) struct Tokens {
    pub(super) access_token: String,
    pub(super) refresh_token: Option<String>,
    id_token: Option<String>,
}

#[derive(Deserialize)]
struct Endpoints {
    issuer: String,
    authorization_endpoint: String,
    token_endpoint: String,
    jwks_uri: String,
}

/// A provider whose endpoints are known. All methods block.
pub(super) struct Provider {
    settings: &'static SingleSignOn,
    client: Client,
    endpoints: Endpoints,
}

impl Provider {
    pub(super) fn discover(settings: &'static SingleSignOn) -> Result<Self, String> {
        let mut http = Settings::default();
        (http.tls, http.connect_timeout_ms, http.read_timeout_ms) =
            (settings.tls.clone(), TIMEOUT_MS, TIMEOUT_MS);
        let client = Client::new(&TokioPlatform::current(), http);

        let url = format!("{}/.well-known/openid-configuration", settings.issuer.trim_end_matches('/'));
        let endpoints: Endpoints = fetch(&client, Fetch::get(&url))?;
        if endpoints.issuer != settings.issuer {
            return Err(format!("the provider calls itself {}; use that as the issuer", endpoints.issuer));
        }
        if ![&endpoints.authorization_endpoint, &endpoints.token_endpoint, &endpoints.jwks_uri]
            .iter()
            .all(|url| SingleSignOn::is_private(url))
        {
            return Err("an endpoint of the provider does not use HTTPS".into());
        }
        Ok(Self { settings, client, endpoints })
    }

    pub(super) fn authorization_url(&self, attempt: &Attempt) -> String {
        let query = self.form(&[
            ("response_type", "code"),
            ("scope", &self.settings.scope),
            ("redirect_uri", &attempt.redirect_uri),
            ("state", &attempt.derived("state")),
            ("nonce", &attempt.derived("nonce")),
            ("code_challenge", &hashed(&attempt.derived("verifier"))),
            ("code_challenge_method", "S256"),
        ]);
        let endpoint = &self.endpoints.authorization_endpoint;
        format!("{endpoint}{}{query}", if endpoint.contains('?') { '&' } else { '?' })
    }

    /// Exchanges a code, and verifies that the ID token belongs to this console and to this attempt.
    pub(super) fn redeem(&self, attempt: &Attempt, code: &str) -> Result<Tokens, String> {
        let tokens = self.request(&[
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", &attempt.redirect_uri),
            ("code_verifier", &attempt.derived("verifier")),
        ])?;

        let id_token = tokens.id_token.as_deref().ok_or("the provider has sent no ID token")?;
        self.verify(id_token).map_err(|why| format!("the ID token is invalid: {why}"))?;
        if text_claim(id_token, "nonce").as_deref() != Some(&attempt.derived("nonce")) {
            return Err("the ID token belongs to another login".into());
        }
        Ok(tokens)
    }

    pub(super) fn refresh(&self, refresh_token: &str) -> Result<Tokens, String> {
        let mut tokens =
            self.request(&[("grant_type", "refresh_token"), ("refresh_token", refresh_token)])?;
        tokens.refresh_token.get_or_insert_with(|| refresh_token.to_owned());
        Ok(tokens)
    }

    fn verify(&self, id_token: &str) -> Result<(), String> {
        let source = KeySource {
            url: self.endpoints.jwks_uri.as_str().into(),
            refresh_ms: 3_600_000,
            tls: Box::new(self.settings.tls.clone()),
        };
        let rules = TokenRules {
            keys: Some(source.clone()),
            audiences: vec![self.settings.client_id.as_str().into()],
            issuer: Some(self.settings.issuer.as_str().into()),
            subject_claim: "sub".into(),
            skew_ms: CLOCK_SKEW_MS,
            ..TokenRules::default()
        };

        let (platform, keys): (_, Arc<KeyStore>) =
            (TokioPlatform::current(), KeyStore::new(&source, rules.key_backoff));
        let signed = rules.check(platform.now().wall_ms, id_token)?.signed.ok_or("it is not signed")?;
        wait(keys.load(&platform)).map_err(|error| error.to_string())?;
        Ok(wait(keys.verify(&platform, signed))?)
    }

    fn request(&self, fields: &[(&str, &str)]) -> Result<Tokens, String> {
        let secret = self.settings.client_secret.as_ref().and_then(|secret| secret.text());
        let basic = secret.map(|secret| {
            ClientCredentials {
                id: &form_encoded(&self.settings.client_id, ""),
                secret: &form_encoded(secret, ""),
                encoded_scope: None,
            }
            .basic()
        });
        fetch(&self.client, Fetch::post(&self.endpoints.token_endpoint, &self.form(fields), basic.as_deref()))
    }

    fn form(&self, fields: &[(&str, &str)]) -> String {
        let target = self.settings.target.iter().map(|(key, value)| (*key, &**value));
        let all = fields.iter().copied().chain([("client_id", &*self.settings.client_id)]).chain(target);
        all.map(|(key, value)| format!("{key}={}", form_encoded(value, ""))).collect::<Vec<_>>().join("&")
    }
}

/// One attempt, because a code and a refresh token may be valid only once.
fn fetch<T: DeserializeOwned>(client: &Client, mut request: Fetch<'_>) -> Result<T, String> {
    request.attempts_max = 1;
    let body = wait(client.fetch(&request))
        .map_err(|error| format!("the request to the provider has failed: {error}"))?;
    serde_json::from_slice(&body)
        .map_err(|_| "the provider's response does not have the expected fields".into())
}

fn hashed(text: &str) -> String {
    URL_SAFE_NO_PAD.encode(digest(&SHA256, text.as_bytes()))
}
