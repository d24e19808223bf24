//! How a broker loads and refreshes an issuer's keys.

use std::path::Path;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use klamm_core::config::{Config, Settings};
use klamm_net::broker::BrokerConnection;
use klamm_net::{Limits, Platform as _, Server, ServerConfig, StartError, TokioPlatform};
use klamm_wire::messages::{Response, SaslAuthenticateRequest, SaslHandshakeRequest};
use ring::signature::{Ed25519KeyPair, KeyPair as _};

use super::issuer::{Issuer, response};

/// A signing key and its id.
struct Key(&'static str, Ed25519KeyPair);

impl Key {
    fn new(id: &'static str) -> Self {
        let seed: [u8; 32] = ring::rand::generate(&ring::rand::SystemRandom::new()).expect("random").expose();
        Self(id, Ed25519KeyPair::from_seed_unchecked(&seed).expect("a key"))
    }

    fn jwks(&self) -> String {
        let x = URL_SAFE_NO_PAD.encode(self.1.public_key());
        format!(r#"{{"keys":[{{"kty":"OKP","crv":"Ed25519","kid":"{}","x":"{x}"}}]}}"#, self.0)
    }

    /// Whether a token with its signature is accepted.
    async fn authenticates(&self, server: &Server) -> bool {
        let platform = TokioPlatform::current();
        let now = platform.now().wall_ms / 1000;
        let header = format!(r#"{{"alg":"EdDSA","kid":"{}"}}"#, self.0);
        let claims = format!(r#"{{"sub":"alice","iat":{now},"exp":{}}}"#, now + 3600);
        let message = [header, claims].map(|part| URL_SAFE_NO_PAD.encode(part)).join(".");
        let signature = URL_SAFE_NO_PAD.encode(self.1.sign(message.as_bytes()));
        let auth_bytes = (&*format!("n,,\u{1}auth=Bearer {message}.{signature}\u{1}\u{1}")).into();
        let connection =
            BrokerConnection::connect(&platform, "127.0.0.1", server.addresses()[0].port(), "test").await;
        let mut connection = connection.expect("a connection");
        connection
            .call(1, SaslHandshakeRequest { mechanism: "OAUTHBEARER".into() })
            .await
            .expect("a handshake");
        match connection.call(1, SaslAuthenticateRequest { auth_bytes }).await.expect("a response") {
            Response::SaslAuthenticate(response) => response.session_lifetime_ms > 0,
            other => panic!("{other:?}"),
        }
    }
}

async fn start(data: &Path, url: &str, refresh_ms: &str) -> Result<Server, StartError> {
    let lines = [
        ("listeners", "SASL_PLAINTEXT://127.0.0.1:0"),
        ("sasl.enabled.mechanisms", "OAUTHBEARER"),
        ("sasl.oauthbearer.jwks.endpoint.url", url),
        ("sasl.oauthbearer.jwks.endpoint.refresh.ms", refresh_ms),
    ];
    let Settings { config: node, listeners, .. } =
        Settings::from_properties(Config::default(), lines).expect("valid");
    let config =
        ServerConfig { node, listeners, seed: 1, log_dirs: vec![data.into()], limits: Limits::default() };
    Server::start(TokioPlatform::current(), config).await
}

/// Goal: a broker whose keys cannot be loaded does not start, and says why.
#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_jwks_url_stops_the_start() {
    let data = tempfile::tempdir().expect("a directory");
    let missing = Issuer::start(|_, _| response("404 Not Found", ""));
    let discovery = Issuer::start(|_, _| response("200 OK", r#"{"jwks_uri":"/keys"}"#));
    let file = format!("file:{}/missing", data.path().display());
    let with_secrets = format!("{}/?key=hush", missing.url.replace("//", "//a:hush@"));
    for (url, told) in [(&with_secrets, "404"), (&discovery.url, "jwks_uri"), (&file, "cannot read")] {
        let error = start(data.path(), url, "1000").await.expect_err(told).to_string();
        assert!(
            error.contains("jwks.endpoint.url") && error.contains(told) && !error.contains("hush"),
            "{error}"
        );
    }
}

/// Goal: a new key is found when a token names it, and known keys keep working while a fetch for an unknown one hangs.
#[tokio::test(flavor = "multi_thread")]
async fn an_unknown_key_is_fetched_without_holding_up_others() {
    let (old, new, data) = (Key::new("old"), Key::new("new"), tempfile::tempdir().expect("a directory"));
    let documents = [old.jwks(), new.jwks()].map(|jwks| response("200 OK", &jwks));
    let issuer = Issuer::start(move |_, index| documents.get(index).cloned().unwrap_or_default());
    let server = start(data.path(), &issuer.url, "3600000").await.expect("it starts");
    assert!(old.authenticates(&server).await);
    assert_eq!(issuer.requests().len(), 1, "the keys of the start are used");
    let mut attempts = 0..20;
    while !new.authenticates(&server).await {
        attempts.next().expect("the new key is fetched");
    }
    let known = async {
        issuer.has_seen(3).await;
        new.authenticates(&server).await
    };
    assert_eq!(tokio::join!(old.authenticates(&server), known), (false, true));
}

/// Goal: keys are refreshed without any authentication; a failed refresh keeps them, and a successful one revokes them.
#[tokio::test(flavor = "multi_thread")]
async fn keys_are_refreshed_in_the_background() {
    let (key, data) = (Key::new("k"), tempfile::tempdir().expect("a directory"));
    let published = std::sync::Arc::new(std::sync::Mutex::new(key.jwks()));
    let current = published.clone();
    let issuer = Issuer::start(move |_, _| response("200 OK", &current.lock().expect("no panic")));
    let server = start(data.path(), &issuer.url, "1").await.expect("it starts");
    for (document, is_accepted) in [("<html>", true), (r#"{"keys":[]}"#, false)] {
        *published.lock().expect("no panic") = document.into();
        issuer.has_seen(issuer.requests().len() + 2).await;
        let outcome = tokio::time::timeout(Duration::from_secs(60), key.authenticates(&server)).await;
        assert_eq!(outcome, Ok(is_accepted), "{document}");
    }
}

/// Goal: a change of a JWKS file applies to the next authentication, as in Kafka.
#[tokio::test(flavor = "multi_thread")]
async fn a_jwks_file_is_followed_at_once() {
    let (keys, data) = ([Key::new("k"), Key::new("k")], tempfile::tempdir().expect("a directory"));
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(file.path(), keys[0].jwks()).expect("written");
    let server =
        start(data.path(), &format!("file:{}", file.path().display()), "3600000").await.expect("it starts");
    assert_eq!((keys[0].authenticates(&server).await, keys[1].authenticates(&server).await), (true, false));
    std::fs::write(file.path(), keys[1].jwks()).expect("written");
    assert_eq!((keys[0].authenticates(&server).await, keys[1].authenticates(&server).await), (false, true));
}
