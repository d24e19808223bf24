//! Validation of the JWTs that clients present with OAUTHBEARER.
//!
//! The header and the claims are checked here. The driver fetches the issuer's keys and verifies the signature.
//!
//! Source: RFC 7515, 7519. Kafka: `BrokerJwtValidator` with jose4j's `JwtConsumer`, `OAuthBearerUnsecuredValidatorCallbackHandler`.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use klamm_wire::{Secret, Str};

use super::jose::{self, Malformed, Object, Value, WrongType, trim};
use super::oauth_settings::Backoff;
use crate::config::TlsSettings;

pub use super::claims::{Algorithm, Claims, Signed};
pub use super::jwks::{KeyNumbers, PublicKey, read_keys};

/// What a listener wants of tokens.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct TokenRules {
    /// Where the keys are with which tokens are signed; `None` for tokens that nobody has signed.
    pub keys: Option<KeySource>,
    /// `sasl.oauthbearer.expected.audience`: a token has to be for one of them.
    pub audiences: Vec<Str>,
    /// `sasl.oauthbearer.expected.issuer`.
    pub issuer: Option<Str>,
    /// `sasl.oauthbearer.sub.claim.name`: where the name of the user stands.
    pub subject_claim: Str,
    /// `sasl.oauthbearer.scope.claim.name`.
    pub scope_claim: Str,
    /// `unsecuredValidatorRequiredScope`: scopes that every token must have.
    pub scope: Vec<Str>,
    /// `sasl.oauthbearer.clock.skew.seconds`: how wrong clocks may be.
    pub skew_ms: i64,
    /// `sasl.oauthbearer.jwks.endpoint.retry.backoff.ms` and `.max.ms`.
    pub key_backoff: Backoff,
}

/// Where keys are, and how long they are believed.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct KeySource {
    /// `sasl.oauthbearer.jwks.endpoint.url`.
    pub url: Str,
    /// `sasl.oauthbearer.jwks.endpoint.refresh.ms`.
    pub refresh_ms: u64,
    /// Whom to believe there: `ssl.*` among the options of the JAAS text.
    pub tls: Box<TlsSettings>,
}

const ALGORITHMS: [(&str, Algorithm); 13] = [
    ("RS256", Algorithm::Rsa(256)),
    ("RS384", Algorithm::Rsa(384)),
    ("RS512", Algorithm::Rsa(512)),
    ("PS256", Algorithm::RsaPss(256)),
    ("PS384", Algorithm::RsaPss(384)),
    ("PS512", Algorithm::RsaPss(512)),
    ("ES256", Algorithm::Ecdsa(256)),
    ("ES384", Algorithm::Ecdsa(384)),
    ("ES512", Algorithm::Ecdsa(512)),
    ("EdDSA", Algorithm::EdDsa),
    ("HS256", Algorithm::Hmac(256)),
    ("HS384", Algorithm::Hmac(384)),
    ("HS512", Algorithm::Hmac(512)),
];

const EXPIRED: &str = "the token has expired";
const NO_EXPIRY: &str = "the token has no exp claim";
const NO_PRINCIPAL: &str = "the token's principal claim (sub by default) is missing, blank or not a string";
const EXPIRES_EARLY: &str = "the token expires before its iat or nbf claim";
const WRONG_SCOPE: &str = "the token's scope claim is blank, has a duplicate, or has the wrong type";
const WRONG_TIME: &str = "the token's exp, iat or nbf claim is not a number of seconds, or is out of range";

fn parse(part: &[u8]) -> Result<Object<'_>, &'static str> {
    Object::parse(part).map_err(|malformed| match malformed {
        Malformed::Syntax => "the token's header or claims are not a valid JSON object",
        Malformed::Duplicate => "the token has a duplicate claim or header parameter",
        Malformed::Depth => "the token's JSON is nested more than 1000 levels deep",
    })
}

impl TokenRules {
    /// Checks everything about a token except its signature.
    ///
    /// # Errors
    /// The reason for the log. It contains nothing from the token.
    pub fn check(&self, now_ms: i64, token: &str) -> Result<Claims, &'static str> {
        let mut parts = token.split('.');
        let (Some(header), Some(claims), Some(signature), None) =
            (parts.next(), parts.next(), parts.next(), parts.next())
        else {
            return Err("the token is not a JWT with three parts");
        };
        if self.keys.is_none() {
            let decode = |part| jose::decode_strict(part).ok_or("the token is not valid base64url");
            let (header, claims) = (decode(header)?, decode(claims)?);
            if parse(&header)?.string("alg") != Ok(Some("none".into())) || !signature.is_empty() {
                return Err(
                    "the token is not an unsecured one, and sasl.oauthbearer.jwks.endpoint.url is not set",
                );
            }
            return self.check_unsecured(now_ms, &parse(&claims)?);
        }
        let message = token[..header.len() + 1 + claims.len()].into();
        let (algorithm, key_id) = check_header(&parse(&jose::decode(header))?)?;
        let (name, expires_ms) = self.check_claims(now_ms, &parse(&jose::decode(claims))?)?;
        let signature = Secret::from(&jose::decode(signature)[..]);
        Ok(Claims { name, expires_ms, signed: Some(Signed { algorithm, key_id, message, signature }) })
    }

    /// Returns the principal's name and the expiry time in milliseconds.
    fn check_claims(&self, now_ms: i64, claims: &Object<'_>) -> Result<(Str, i64), &'static str> {
        let expires_ms = self.check_times(now_ms, claims)?;
        if ["iss", "sub", "jti"].iter().filter_map(|name| claims.get(name)).any(|value| !value.is_string()) {
            return Err("the token's iss, sub or jti claim is not a string");
        }
        let issuer = claims.get("iss").and_then(Value::string);
        if self.issuer.as_deref().is_some_and(|expected| issuer.as_deref() != Some(expected)) {
            return Err("the token's iss claim does not match sasl.oauthbearer.expected.issuer");
        }
        self.check_audience(claims.get("aud"))?;
        let mut scopes = BTreeSet::new();
        let scope = claims.get(&self.scope_claim);
        let listed = scope.filter(|scope| scope.is_string()).map(|scope| Vec::from([scope]));
        for scope in listed.or_else(|| scope?.array()).unwrap_or_default() {
            let scope = scope.string().ok_or(WRONG_SCOPE)?;
            if trim(&scope).is_empty() || !scopes.insert(String::from(trim(&scope))) {
                return Err(WRONG_SCOPE);
            }
        }
        self.check_scopes(&scopes.iter().flat_map(|scope| scope.split(' ')).collect::<Vec<_>>())?;
        Ok((trim(&self.principal(claims)?).into(), expires_ms))
    }

    fn check_times(&self, now_ms: i64, claims: &Object<'_>) -> Result<i64, &'static str> {
        let seconds = |name| claims.get(name).map(|value| value.integer().ok_or(WRONG_TIME)).transpose();
        let expires = seconds("exp")?.ok_or(NO_EXPIRY)?;
        let issued = seconds("iat")?.ok_or("the token has no iat claim")?;
        let not_before = seconds("nbf")?.unwrap_or(i64::MIN);
        let (now, skew) = (now_ms / 1000, self.skew_ms / 1000);
        if now.saturating_sub(skew) >= expires {
            return Err(EXPIRED);
        }
        if expires < issued.max(not_before) {
            return Err(EXPIRES_EARLY);
        }
        if now.saturating_add(skew) < not_before {
            return Err("the token is not valid yet: check the clocks of the broker and the issuer");
        }
        expires.checked_mul(1000).filter(|_| issued >= 0).ok_or(WRONG_TIME)
    }

    fn check_audience(&self, claim: Option<Value<'_>>) -> Result<(), &'static str> {
        let Some(claim) = claim else {
            return if self.audiences.is_empty() { Ok(()) } else { Err("the token has no aud claim") };
        };
        let audiences = claim.array().unwrap_or_else(|| Vec::from([claim]));
        if !audiences.iter().all(|audience| audience.is_string() || audience.is_null()) {
            return Err("the token's aud claim is not a string or an array of strings");
        }
        if self.audiences.is_empty() {
            return Err("the token has an aud claim, but sasl.oauthbearer.expected.audience is not set");
        }
        let is_expected = |audience: String| self.audiences.iter().any(|expected| **expected == *audience);
        match audiences.into_iter().filter_map(Value::string).any(is_expected) {
            true => Ok(()),
            false => Err("the token's aud claim matches none of sasl.oauthbearer.expected.audience"),
        }
    }

    fn check_scopes(&self, scopes: &[&str]) -> Result<(), &'static str> {
        match self.scope.iter().all(|required| scopes.contains(&&**required)) {
            true => Ok(()),
            false => Err("the token lacks a scope of unsecuredValidatorRequiredScope"),
        }
    }

    fn principal(&self, claims: &Object<'_>) -> Result<String, &'static str> {
        let name = claims.get(&self.subject_claim).and_then(Value::string);
        name.filter(|name| !trim(name).is_empty()).ok_or(NO_PRINCIPAL)
    }

    /// Kafka's validator of unsecured tokens has rules of its own: times keep their fractions, `nbf` is not checked, the name is not
    /// trimmed, and a string is one scope even if it contains spaces.
    fn check_unsecured(&self, now_ms: i64, claims: &Object<'_>) -> Result<Claims, &'static str> {
        let seconds = |name| claims.member(name).map(|value| value.number().ok_or(WRONG_TIME)).transpose();
        let expires = seconds("exp")?.ok_or(NO_EXPIRY)?;
        if now_ms.saturating_sub(self.skew_ms) as f64 >= 1000.0 * expires {
            return Err(EXPIRED);
        }
        match seconds("iat")? {
            Some(issued) if 1000.0 * issued > now_ms.saturating_add(self.skew_ms) as f64 => {
                return Err(
                    "the token was issued in the future: check the clocks of the broker and the client",
                );
            }
            Some(issued) if expires <= issued => return Err(EXPIRES_EARLY),
            _ => {}
        }
        let scopes = match claims.get(&self.scope_claim) {
            Some(scope) if scope.number().is_some() => return Err(WRONG_SCOPE),
            Some(scope) => scope.array().unwrap_or_else(|| Vec::from([scope])),
            None => Vec::new(),
        };
        let scopes: Vec<String> = scopes.into_iter().filter_map(Value::string).collect();
        self.check_scopes(&scopes.iter().map(|scope| trim(scope)).collect::<Vec<_>>())?;
        let expires_ms = (1000.0 * expires + 0.5) as i64;
        Ok(Claims { name: self.principal(claims)?.into(), expires_ms, signed: None })
    }
}

/// Returns the algorithm and the key id.
fn check_header(header: &Object<'_>) -> Result<(Algorithm, Option<Str>), &'static str> {
    let string =
        |name| header.string(name).map_err(|WrongType| "a header parameter of the token is not a string");
    let name = string("alg")?.ok_or("the token's header has no alg")?;
    let Some((_, algorithm)) = ALGORITHMS.into_iter().find(|(known, _)| *known == name) else {
        return Err(match &*name {
            "none" => "the token is not signed",
            _ => "the token's alg is none of RS*, PS*, ES256, ES384, ES512, EdDSA and HS*",
        });
    };
    // `b64` is the one extension that jose4j knows. An unencoded payload cannot be carried by SASL.
    if let Some(critical) = header.get("crit") {
        let is_known = |name: Value<'_>| name.string().as_deref() == Some("b64");
        if !critical.array().is_some_and(|names| names.into_iter().all(is_known)) {
            return Err("the token's crit header names an unsupported extension");
        }
    }
    if header.get("b64").is_some_and(|value| value.json() == "false") {
        return Err("the token has an unencoded payload (b64=false), which is not supported");
    }
    let is_jwt = |kind: String| ["jwt", "application/jwt"].iter().any(|jwt| kind.eq_ignore_ascii_case(jwt));
    if string("cty")?.is_some_and(is_jwt) {
        return Err("the token is a nested JWT (cty=JWT), which is not supported");
    }
    string("x5t")?;
    string("x5t#S256")?;
    Ok((algorithm, string("kid")?.map(Str::from)))
}
