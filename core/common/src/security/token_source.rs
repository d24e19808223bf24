//! Where a client gets the tokens that it presents with OAUTHBEARER.
//!
//! Kafka: `DefaultJwtRetriever`, `ClientCredentialsJwtRetriever`, `JwtBearerJwtRetriever`, `FileJwtRetriever`,
//! `OAuthBearerUnsecuredLoginCallbackHandler`.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;

use klamm_wire::{Secret, Str};

use super::assertion::{self, Assertion, AssertionGrant};
use super::client_credentials::{ClientCredentials, token_in_fields};
use super::jaas::LoginModule;
use super::jose::{self, Object};
use super::oauth_settings::{Settings, file_path};
use super::token_options::TokenOptions;
use crate::config::{ConfigError, TlsSettings};

/// `sasl.oauthbearer.token.endpoint.url`.
pub const URL: &str = "sasl.oauthbearer.token.endpoint.url";
/// `sasl.oauthbearer.client.credentials.client.id`.
pub const ID: &str = "sasl.oauthbearer.client.credentials.client.id";
/// `sasl.oauthbearer.client.credentials.client.secret`.
pub const SECRET: &str = "sasl.oauthbearer.client.credentials.client.secret";
/// `sasl.oauthbearer.scope`.
pub const SCOPE: &str = "sasl.oauthbearer.scope";
const RETRIEVER: &str = "sasl.oauthbearer.jwt.retriever.class";
const RETRIEVERS: [&str; 4] =
    ["DefaultJwtRetriever", "ClientCredentialsJwtRetriever", "JwtBearerJwtRetriever", "FileJwtRetriever"];
const HANDLER: &str = "sasl.login.callback.handler.class";
const UNSECURED_HANDLER: &str = "internals.unsecured.OAuthBearerUnsecuredLoginCallbackHandler";
const HANDLERS: [&str; 3] =
    ["OAuthBearerLoginCallbackHandler", "secured.OAuthBearerLoginCallbackHandler", UNSECURED_HANDLER];
/// The prefix of JAAS options that set a string claim of an unsecured token.
const CLAIM: &str = "unsecuredLoginStringClaim_";

/// Where tokens are.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum TokenSource {
    /// In this file. Somebody else puts a new one there before the old one ends.
    File(Str),
    /// At a server, for whoever has a name and a password there.
    Server(Box<TokenServer>),
    /// Nobody signs them, and these are their claims. For development.
    Unsigned(BTreeMap<Str, Str>),
    /// At a token endpoint, in exchange for a JWT assertion.
    Assertion(Box<AssertionGrant>),
}

/// Somebody who makes tokens.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct TokenServer {
    /// Where to ask.
    pub url: Str,
    /// `NAME:PASSWORD` in base64, for the header `Authorization`.
    pub user: Secret,
    /// What to send.
    pub form: Str,
    /// Whom to believe there: `ssl.*` among the options of the JAAS text.
    pub tls: TlsSettings,
}

impl TokenSource {
    /// Reads it. `get` is asked for settings; `module` has what stands in the JAAS text.
    ///
    /// # Errors
    /// Something is missing, or a value is wrong.
    pub fn read(
        get: impl Fn(&str) -> Option<Str>,
        module: Option<&LoginModule>,
    ) -> Result<Self, ConfigError> {
        let settings = Settings { get: &get, module };
        let handler = settings.class(HANDLER, &HANDLERS)?;
        let retriever = settings.class(RETRIEVER, &RETRIEVERS)?.filter(|name| *name != RETRIEVERS[0]);
        let url = match (settings.url(URL)?, handler == Some(UNSECURED_HANDLER)) {
            (Some(url), false) => url,
            (Some(_), true) => {
                let reason =
                    format!("creates unsecured tokens and would ignore {URL}: remove one of the two keys");
                return Err(ConfigError::value(HANDLER, reason));
            }
            (None, false) if handler.is_some() || retriever.is_some() => {
                return Err(ConfigError::value(URL, "is missing: set it to the issuer's token endpoint"));
            }
            (None, _) => return Self::unsigned(settings),
        };
        match (file_path(&url), retriever) {
            (Some(path), None | Some("FileJwtRetriever")) => Ok(Self::File(path.into())),
            (Some(_), Some(class)) => {
                Err(ConfigError::value(URL, format!("must be an HTTP URL for {class}")))
            }
            (None, Some("FileJwtRetriever")) => {
                Err(ConfigError::value(URL, "must be a file: URL for FileJwtRetriever"))
            }
            (None, retriever) => Self::endpoint(settings, url, retriever == Some("JwtBearerJwtRetriever")),
        }
    }

    fn endpoint(settings: Settings<'_>, url: Str, is_jwt_bearer: bool) -> Result<Self, ConfigError> {
        let find = |keys: &[&str], option: &str| {
            keys.iter().find_map(|key| settings.text(key)).or_else(|| settings.option(option).map(Str::from))
        };
        let parameter = |name: &str, value: &Option<Str>| {
            value.as_ref().map(|value| format!("&{name}={}", form_encoded(value, ""))).unwrap_or_default()
        };
        let id = find(&[ID, "sasl.oauthbearer.client.id"], "clientId");
        let secret = find(&[SECRET, "sasl.oauthbearer.client.secret"], "clientSecret");
        let (scope, tls) = (find(&[SCOPE], "scope"), settings.tls()?);
        let is_encoded = settings.boolean("sasl.oauthbearer.header.urlencode")?;
        if is_jwt_bearer
            || settings.text(assertion::FILE).or_else(|| settings.text(assertion::ISSUER)).is_some()
        {
            let scope = parameter("scope", &scope);
            let form = match is_jwt_bearer {
                true => format!(
                    "grant_type=urn%3Aietf%3Aparams%3Aoauth%3Agrant-type%3Ajwt-bearer{scope}&assertion="
                ),
                false => format!(
                    "grant_type=client_credentials{}{scope}&client_assertion_type=\
                     urn%3Aietf%3Aparams%3Aoauth%3Aclient-assertion-type%3Ajwt-bearer&client_assertion=",
                    parameter("client_id", &id)
                ),
            };
            let assertion = Assertion::read(settings)?;
            return Ok(Self::Assertion(Box::new(AssertionGrant { url, form: form.into(), assertion, tls })));
        }
        let needed = |key: &str, value: Option<Str>| {
            let reason = format!(
                "is missing: the token endpoint needs a client id and secret, or an assertion ({} or {})",
                assertion::ISSUER,
                assertion::FILE
            );
            let value = value.ok_or_else(|| ConfigError::value(key, reason))?;
            Ok::<_, ConfigError>(if is_encoded { form_encoded(&value, "") } else { String::from(&*value) })
        };
        let (id, secret) = (needed(ID, id)?, needed(SECRET, secret)?);
        // Without `header.urlencode` Kafka sends the scope as it is, so a scope that is already encoded has to stay intact.
        let scope = scope.map(|scope| form_encoded(&scope, if is_encoded { "" } else { "%+&=" }));
        let client = ClientCredentials { id: &id, secret: &secret, encoded_scope: scope.as_deref() };
        Ok(Self::Server(Box::new(TokenServer {
            url,
            user: (&*client.basic()).into(),
            form: client.form().into(),
            tls,
        })))
    }

    fn unsigned(settings: Settings<'_>) -> Result<Self, ConfigError> {
        let claims: BTreeMap<Str, Str> =
            settings.options(CLAIM).map(|(name, value)| (name.into(), value.into())).collect();
        let principal = settings.option("unsecuredLoginPrincipalClaimName").unwrap_or("sub");
        if !claims.contains_key(principal) {
            let reason = format!(
                "is missing: set it to the issuer's token endpoint, or set {CLAIM}{principal} in sasl.jaas.config for an \
                 unsecured token"
            );
            return Err(ConfigError::value(URL, reason));
        }
        Ok(Self::Unsigned(claims))
    }
}

/// `application/x-www-form-urlencoded`, except for the characters in `kept`.
#[must_use]
pub fn form_encoded(text: &str, kept: &str) -> String {
    let mut encoded = String::new();
    for piece in text.split_inclusive(|character| kept.contains(character)) {
        let plain = piece.trim_end_matches(|character| kept.contains(character));
        encoded.extend(form_urlencoded::byte_serialize(plain.as_bytes()));
        encoded.push_str(&piece[plain.len()..]);
    }
    encoded
}

/// The token in a token endpoint's response. Kafka: `JwtResponseParser`.
#[must_use]
pub fn token_in(answer: &str) -> Option<Secret> {
    token_in_fields(answer, &["access_token", "id_token"])
}

/// When a token ends, in milliseconds since 1970. `None` for one that does not say so.
#[must_use]
pub fn end_of(token: &Secret) -> Option<i64> {
    time_of(token, "exp")
}

/// A time claim of a token, in milliseconds since 1970.
pub(super) fn time_of(token: &Secret, claim: &str) -> Option<i64> {
    let claims = jose::decode(token.text()?.split('.').nth(1)?);
    Some(Object::parse(&claims).ok()?.get(claim)?.integer()?.saturating_mul(1000))
}

/// An unsecured token that lasts an hour.
#[must_use]
pub fn unsigned_token(claims: &BTreeMap<Str, Str>, now_ms: i64) -> Secret {
    TokenOptions::default().unsecured_token(claims, now_ms)
}

#[cfg(test)]
mod tests {
    use super::super::jaas;
    use super::super::tokens::TokenRules;
    use super::*;

    const MODULE: &str = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required";

    fn read(settings: &[(&str, &str)], options: &str) -> Result<TokenSource, ConfigError> {
        let module = jaas::parse(&format!("{MODULE} {options};")).expect("legal");
        let get =
            |key: &str| settings.iter().find_map(|(name, value)| (*name == key).then(|| Str::from(*value)));
        TokenSource::read(get, Some(&module))
    }

    /// Goal: Kafka's keys count, and the options that they have replaced.
    #[test]
    fn servers_and_files_are_found() {
        assert_eq!(read(&[(URL, "file:///run/token")], ""), Ok(TokenSource::File("/run/token".into())));
        let url = (URL, "https://issuer/token");
        let new = [(ID, "me"), (SECRET, "mine"), (SCOPE, "a b:c")];
        let by_keys = read(&[&[url][..], &new].concat(), "").expect("legal");
        let by_options = read(&[url], "clientId=\"me\" clientSecret=\"mine\" scope=\"a b:c\"");
        assert_eq!(Ok(&by_keys), by_options.as_ref());
        let TokenSource::Server(server) = by_keys else { panic!("{by_keys:?}") };
        assert_eq!(server.user.text(), Some("bWU6bWluZQ=="));
        assert_eq!(&*server.form, "grant_type=client_credentials&scope=a+b%3Ac");
        for (wrong, key) in [(&[url][..], ID), (&[(URL, "ftp://x")], URL), (&[], URL)] {
            assert_eq!(&*read(wrong, "").expect_err(key).key, key);
        }
    }

    /// Goal: a token that is made here is one that brokers accept, whatever stands in it.
    #[test]
    fn unsigned_tokens_are_accepted_where_no_keys_are_named() {
        let name = "al\\\\ice \\\"x\\\"";
        let source = read(&[], &format!("{CLAIM}sub=\"{name}\" {CLAIM}exp=\"1\"")).expect("legal");
        let TokenSource::Unsigned(claims) = source else { panic!("{source:?}") };
        let token = unsigned_token(&claims, 5_000_000);
        assert_eq!(end_of(&token), Some(5_000_000 + 3_600_000));
        let rules = TokenRules { subject_claim: "sub".into(), ..TokenRules::default() };
        let claimed = rules.check(5_000_000, token.text().expect("text")).expect("accepted");
        assert_eq!(claimed.name, claims["sub"]);
    }

    /// Goal: what a server answers is taken, and anything else is none.
    #[test]
    fn answers_have_tokens() {
        assert_eq!(token_in(" {\"expires_in\":3,\"access_token\":\"a.b.c\"}\n"), Some("a.b.c".into()));
        assert_eq!(token_in("{\"error\":\"invalid_client\"}"), None);
        assert_eq!(end_of(&"opaque".into()), None);
    }
}
