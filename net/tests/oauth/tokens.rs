//! How a client gets and refreshes its tokens.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use klamm_core::security::jaas;
use klamm_core::security::token_options::TokenOptions;
use klamm_core::security::token_source::{TokenSource, URL, unsigned_token};
use klamm_net::bearer::Bearer;
use klamm_net::tls::{ClientTls, OverTls};
use klamm_net::{Platform as _, TokioPlatform};
use ring::signature::{ECDSA_P256_SHA256_FIXED, UnparsedPublicKey};

use super::issuer::{Issuer, openssl, response};

const SECRET: &str = "clientId=\"a\" clientSecret=\"b\"";

fn bearer(keys: &[(&str, &str)], options: &str) -> Bearer {
    let module = jaas::parse(&format!("OAuthBearerLoginModule required {options};")).expect("valid");
    let get = |key: &str| keys.iter().find(|(name, _)| key.ends_with(name)).map(|(_, value)| (*value).into());
    let source = TokenSource::read(get, Some(&module)).expect("valid");
    Bearer::with_options(source, TokenOptions::read_for_client(get, Some(&module)).expect("valid"))
}

fn granted(token: &str) -> String {
    response("200 OK", &format!("{{\"access_token\":\"{token}\"}}"))
}

/// Goal: a client that uses TLS for brokers reaches the issuer with the issuer's own settings, and sends its extensions.
#[tokio::test]
async fn the_issuer_is_reached_without_the_tls_of_brokers() {
    let directory = tempfile::tempdir().expect("a directory");
    let (issuer, trust) = Issuer::start_tls(directory.path(), |_, _| granted("a.b.c"));
    let platform = OverTls::new(TokioPlatform::current(), Some(ClientTls::open(&trust).expect("a store")));
    let store = format!("ssl.truststore.location=\"{}/ca.pem\"", directory.path().display());
    let token = bearer(&[(URL, &issuer.url)], &format!("{SECRET} {store} extension_pool=\"7\""))
        .token(&platform)
        .await;
    assert_eq!(token.expect("a token").text(), Some("a.b.c\u{1}pool=7"));
    assert!(bearer(&[(URL, &issuer.url)], SECRET).token(&platform).await.is_err(), "its CA is not trusted");
}

/// Goal: while the issuer is silent, a token that is due for a refresh but still valid stays in use.
#[tokio::test]
async fn a_silent_issuer_does_not_block_a_valid_token() {
    let platform = TokioPlatform::current();
    // It expires in ten minutes, and most of its hour is over.
    let token = unsigned_token(&[].into(), platform.now().wall_ms - 3_000_000);
    let first = granted(token.text().expect("text"));
    let issuer = Issuer::start(move |_, index| if index == 0 { first.clone() } else { String::new() });
    let keys = [(URL, &*issuer.url), ("min.period.seconds", "0"), ("read.timeout.ms", "0")];
    let bearer = bearer(&keys, SECRET);
    for _ in 0..600 {
        let held = tokio::time::timeout(Duration::from_secs(60), bearer.token(&platform)).await;
        assert_eq!(held.expect("it does not wait for the issuer").expect("the old token"), token);
        if issuer.requests().len() > 1 {
            return;
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    panic!("no refresh was attempted");
}

/// Goal: the JWT bearer grant sends an assertion that the encrypted key has signed; a wrong passphrase is named.
#[tokio::test]
async fn assertions_are_signed_with_the_configured_key() {
    let directory = tempfile::tempdir().expect("a directory");
    openssl(
        directory.path(),
        "genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -aes128 -pass pass:hush -out key",
    );
    openssl(directory.path(), "pkey -in key -passin pass:hush -pubout -outform DER -out public");
    let (issuer, platform) = (Issuer::start(|_, _| granted("t")), TokioPlatform::current());
    let file = directory.path().join("key").display().to_string();
    let with = |passphrase| {
        let class = ("retriever.class", "org.apache.kafka.common.security.oauthbearer.JwtBearerJwtRetriever");
        bearer(
            &[
                (URL, &issuer.url),
                class,
                ("algorithm", "es256"),
                ("key.file", &file),
                ("passphrase", passphrase),
            ],
            "",
        )
    };
    with("hush").token(&platform).await.expect("a token");
    let request = issuer.requests().remove(0);
    let (_, assertion) = request.split_once("grant-type%3Ajwt-bearer&assertion=").expect("the grant");
    let (message, signature) = assertion.rsplit_once('.').expect("a JWT");
    let public = std::fs::read(directory.path().join("public")).expect("a file");
    let public = UnparsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, &public[public.len() - 65..]);
    public
        .verify(message.as_bytes(), &URL_SAFE_NO_PAD.decode(signature).expect("base64"))
        .expect("a signature");
    let error = with("guess").token(&platform).await.expect_err("wrong").to_string();
    assert!(
        error.starts_with("sasl.oauthbearer.assertion.private.key.passphrase") && !error.contains("guess"),
        "{error}"
    );
}

/// Goal: a token file gives the same token however an editor or a shell has saved it.
#[tokio::test]
async fn token_files_are_read_as_people_save_them() {
    let file = tempfile::NamedTempFile::new().expect("a file");
    let url = format!("FILE://localhost{}", file.path().display());
    for (content, expected) in [
        (&b"\xef\xbb\xbfa.b \r\n"[..], Some("a.b")),
        (b"\xff\xfea\0.\0b\0\r\0\n\0", Some("a.b")),
        (b"{\"access_token\":\"a.b\"}", None),
        (b"", None),
    ] {
        std::fs::write(file.path(), content).expect("written");
        let token = bearer(&[(URL, &url)], "").token(&TokioPlatform::current()).await.ok();
        assert_eq!(token, expected.map(Into::into));
    }
}
