//! Getting one token: from a file, or from a token endpoint with a secret or an assertion.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use klamm_common::config::{ConfigError, TlsSettings};
use klamm_common::security::assertion::{self, Assertion, AssertionSigner};
use klamm_common::security::sasl::is_bearer_token;
use klamm_common::security::token_options::TokenOptions;
use klamm_common::security::token_source::{TokenSource, URL, form_encoded, token_in};
use klamm_common::security::tokens::Algorithm;
use klamm_wire::Secret;
use ring::rand::SystemRandom;
use rustls::SignatureScheme;
use x509_parser::der_parser::der::parse_der_sequence;

use crate::http::{Client, Fetch, redacted};
use crate::platform::Platform;
use crate::tokens::{resources, validate, wrong};

pub(super) async fn retrieve<P: Platform>(
    platform: &P,
    source: &TokenSource,
    options: &TokenOptions,
) -> Result<Secret, ConfigError> {
    let now_ms = platform.now().wall_ms;
    let token = match source {
        TokenSource::Unsigned(claims) => options.unsecured_token(claims, now_ms),
        TokenSource::File(path) => {
            let file = path.clone();
            let bytes = platform.compute(move || resources::read_url_path(URL, &file)).await?;
            (&*single_token(URL, path, resources::text_of(&bytes))?).into()
        }
        TokenSource::Server(server) => {
            request(platform, &server.url, &server.tls, (&server.form, server.user.text()), options).await?
        }
        TokenSource::Assertion(grant) => {
            let source = grant.assertion.clone();
            let assertion = platform.compute(move || create(&source, now_ms)).await?;
            let form = format!("{}{}", grant.form, form_encoded(&assertion, ""));
            request(platform, &grant.url, &grant.tls, (&form, None), options).await?
        }
    };
    if let Some(rules) = &options.validation {
        validate(platform, rules, token.text().unwrap_or_default()).await?;
    }
    Ok(token)
}

fn single_token(key: &str, path: &str, text: String) -> Result<String, ConfigError> {
    match (is_bearer_token(&text), text.is_empty()) {
        (true, _) => Ok(text),
        (false, true) => Err(wrong(key, format!("{path} is empty"))),
        (false, false) => {
            Err(wrong(key, format!("{path} must contain one token, without quotes, JSON or line breaks")))
        }
    }
}

async fn request<P: Platform>(
    platform: &P,
    url: &str,
    tls: &TlsSettings,
    (form, basic): (&str, Option<&str>),
    options: &TokenOptions,
) -> Result<Secret, ConfigError> {
    resources::check_url(URL, url)?;
    let mut settings = resources::http_settings(tls);
    settings.connect_timeout_ms = options.connect_timeout_ms;
    settings.read_timeout_ms = options.read_timeout_ms;
    let mut fetch = Fetch::post(url, form, basic);
    fetch.backoff = options.backoff;
    let failed = |reason: &str| wrong(URL, format!("the request to {} failed: {reason}", redacted(url)));
    let response =
        Client::new(platform, settings).fetch(&fetch).await.map_err(|error| failed(&error.to_string()))?;
    let token = token_in(&String::from_utf8_lossy(&response));
    let token =
        token.ok_or_else(|| failed("the response is not a JSON object with an access_token or id_token"))?;
    match token.text().is_some_and(is_bearer_token) {
        true => Ok(token),
        false => Err(failed("the token in the response has characters that RFC 6750 does not allow")),
    }
}

/// The files are read for each request, so that they can be replaced at any time.
fn create(source: &Assertion, now_ms: i64) -> Result<String, ConfigError> {
    match source {
        Assertion::File(path) => {
            single_token(assertion::FILE, path, resources::read_text(assertion::FILE, path)?)
        }
        Assertion::Created(signer) => sign(signer, now_ms),
        _ => Err(wrong(assertion::FILE, "this kind of assertion is not supported")),
    }
}

fn sign(signer: &AssertionSigner, now_ms: i64) -> Result<String, ConfigError> {
    let template_file = signer.template_file.as_deref();
    let template =
        template_file.map(|path| resources::read_text(assertion::TEMPLATE_FILE, path)).transpose()?;
    let input = signer.signing_input(template.as_deref(), now_ms, random()).map_err(|reason| {
        wrong(assertion::TEMPLATE_FILE, format!("{} {reason}", template_file.unwrap_or_default()))
    })?;
    let path = &signer.key_file;
    let pem = resources::read_text(assertion::KEY_FILE, path)?;
    // Kafka also takes the base64 of a key without the lines around it.
    let label = if signer.passphrase.is_some() { "ENCRYPTED PRIVATE KEY" } else { "PRIVATE KEY" };
    let pem = if pem.contains("-----") {
        pem
    } else {
        format!("-----BEGIN {label}-----\n{pem}\n-----END {label}-----")
    };
    let keys = (assertion::KEY_FILE, assertion::PASSPHRASE);
    let key = crate::tls::signing_key(&pem, path, signer.passphrase.as_ref(), keys)?;
    let is_rsa = signer.algorithm == Algorithm::Rsa(256);
    let (scheme, needed) = match is_rsa {
        true => (SignatureScheme::RSA_PKCS1_SHA256, "RS256 needs an RSA key"),
        false => (SignatureScheme::ECDSA_NISTP256_SHA256, "ES256 needs a P-256 key"),
    };
    let unfit = || wrong(assertion::ALGORITHM, format!("{needed}, and {path} holds another type"));
    let signature = key.choose_scheme(&[scheme]).and_then(|key| key.sign(input.as_bytes()).ok());
    let signature = signature.and_then(|der| if is_rsa { Some(der) } else { concatenated(&der) });
    Ok(format!("{input}.{}", URL_SAFE_NO_PAD.encode(signature.ok_or_else(unfit)?)))
}

/// A P-256 signature as JWS has it, from the DER of TLS.
fn concatenated(der: &[u8]) -> Option<Vec<u8>> {
    let (_, sequence) = parse_der_sequence(der).ok()?;
    let mut signature = Vec::new();
    for integer in sequence.as_sequence().ok()? {
        let padded = [&[0; 32], integer.as_slice().ok()?].concat();
        signature.extend(&padded[padded.len() - 32..]);
    }
    Some(signature)
}

pub(super) fn random() -> [u8; 16] {
    ring::rand::generate(&SystemRandom::new()).expect("the system has random numbers").expose()
}
