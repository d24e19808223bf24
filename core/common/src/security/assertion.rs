//! JWT assertions, which a client presents to the token endpoint instead of a secret. The driver reads the files and signs.
//!
//! Source: RFC 7523. Kafka: `AssertionUtils`, `JwtBearerRequestFormatter`, `ClientAssertionRequestFormatter`.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString as _};

use super::tokens::Algorithm;
use klamm_wire::Str;

use super::jose::{self, Object};
use super::oauth_settings::Settings;
use crate::config::{ConfigError, SecretText, TlsSettings};

/// `sasl.oauthbearer.assertion.file`.
pub const FILE: &str = "sasl.oauthbearer.assertion.file";
/// `sasl.oauthbearer.assertion.private.key.file`.
pub const KEY_FILE: &str = "sasl.oauthbearer.assertion.private.key.file";
/// `sasl.oauthbearer.assertion.private.key.passphrase`.
pub const PASSPHRASE: &str = "sasl.oauthbearer.assertion.private.key.passphrase";
/// `sasl.oauthbearer.assertion.template.file`.
pub const TEMPLATE_FILE: &str = "sasl.oauthbearer.assertion.template.file";
/// `sasl.oauthbearer.assertion.algorithm`.
pub const ALGORITHM: &str = "sasl.oauthbearer.assertion.algorithm";
pub(super) const ISSUER: &str = "sasl.oauthbearer.assertion.claim.iss";

/// A token request that carries an assertion.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct AssertionGrant {
    /// The token endpoint.
    pub url: Str,
    /// The form, up to and including the `=` that the assertion follows.
    pub form: Str,
    /// Where the assertion comes from.
    pub assertion: Assertion,
    /// The `ssl.*` options of the JAAS login module.
    pub tls: TlsSettings,
}

/// Where an assertion comes from.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Assertion {
    /// A file that another program keeps up to date.
    File(Str),
    /// It is created for each request.
    Created(AssertionSigner),
}

/// How assertions are created.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct AssertionSigner {
    /// RS256 or ES256.
    pub algorithm: Algorithm,
    /// The private key, as PEM.
    pub key_file: Str,
    /// Decrypts the private key.
    pub passphrase: Option<SecretText>,
    /// A JSON file with a `header` and a `payload` object.
    pub template_file: Option<Str>,
    /// The configured `aud`, `iss` and `sub`.
    claims: BTreeMap<&'static str, Str>,
    lifetime_seconds: i64,
    backdate_seconds: i64,
    includes_id: bool,
}

impl Assertion {
    pub(super) fn read(settings: Settings<'_>) -> Result<Self, ConfigError> {
        if let Some(file) = settings.text(FILE) {
            return Ok(Self::File(file));
        }
        let algorithm = match settings.text(ALGORITHM).map(|name| name.to_ascii_uppercase()).as_deref() {
            None | Some("RS256") => Algorithm::Rsa(256),
            Some("ES256") => Algorithm::Ecdsa(256),
            Some(other) => {
                return Err(ConfigError::value(ALGORITHM, format!("'{other}' must be RS256 or ES256")));
            }
        };
        let missing = || ConfigError::value(KEY_FILE, format!("is missing: set it, or set {FILE}"));
        let claim = |name: &str| format!("sasl.oauthbearer.assertion.claim.{name}");
        let configured = |name| Some((name, settings.text(&claim(name))?));
        Ok(Self::Created(AssertionSigner {
            algorithm,
            key_file: settings.text(KEY_FILE).ok_or_else(missing)?,
            passphrase: settings.text(PASSPHRASE).map(SecretText::new),
            template_file: settings.text(TEMPLATE_FILE),
            claims: ["aud", "iss", "sub"].into_iter().filter_map(configured).collect(),
            lifetime_seconds: settings.number(&claim("exp.seconds"), 0..=86_400)?.unwrap_or(300),
            backdate_seconds: settings.number(&claim("nbf.seconds"), 0..=3600)?.unwrap_or(60),
            includes_id: settings.boolean(&claim("jti.include"))?,
        }))
    }
}

impl AssertionSigner {
    /// The encoded header and payload, ready to be signed. The template overrides the configured claims, and the algorithm and the
    /// times override the template. `random` becomes the `jti`.
    ///
    /// # Errors
    /// What is wrong with the template.
    pub fn signing_input(
        &self,
        template: Option<&str>,
        now_ms: i64,
        random: [u8; 16],
    ) -> Result<String, &'static str> {
        let template = Object::parse(template.unwrap_or("{}").as_bytes());
        let template = template.map_err(|_| "is not a valid JSON object with unique member names")?;
        let part = |name| {
            let object = template.get(name).map(|part| part.object());
            object.map(|part| part.ok_or("has a header or payload that is not a JSON object")).transpose()
        };
        let parts = [part("header")?, part("payload")?];
        let [mut header, mut payload] = parts.each_ref().map(|part| {
            let members = part.iter().flat_map(Object::members);
            members.map(|(name, value)| (name, value.json().into())).collect::<BTreeMap<&str, String>>()
        });
        for (name, value) in &self.claims {
            payload.entry(name).or_insert_with(|| jose::quoted(value));
        }
        let algorithm = if self.algorithm == Algorithm::Rsa(256) { "RS256" } else { "ES256" };
        header.extend([("alg", jose::quoted(algorithm)), ("typ", jose::quoted("JWT"))]);
        let now = now_ms / 1000;
        let times =
            [("iat", now), ("exp", now + self.lifetime_seconds), ("nbf", now - self.backdate_seconds)];
        payload.extend(times.map(|(name, seconds)| (name, seconds.to_string())));
        if self.includes_id {
            payload.insert("jti", jose::quoted(&uuid(random)));
        }
        Ok(format!("{}.{}", jose::encode_object(&header), jose::encode_object(&payload)))
    }
}

/// A UUID of version 4.
fn uuid(mut bytes: [u8; 16]) -> String {
    (bytes[6], bytes[8]) = (bytes[6] & 0x0f | 0x40, bytes[8] & 0x3f | 0x80);
    let hex = format!("{:032x}", u128::from_be_bytes(bytes));
    [&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-")
}
