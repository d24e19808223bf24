//! Requests that one service sends to another, and the header `Authorization`.

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, STANDARD_PAD_INDIFFERENT};
use http::header::AUTHORIZATION;
use http::{HeaderName, HeaderValue};
use klamm_access::Actor;
use klamm_client::ClientInput;
use klamm_common::security::sasl::{Mechanism, is_bearer_token};

use crate::{Caller, ClientId, Cx, DEFAULT_CLUSTER, Input, Proof, RequestHead};

/// Names the [encoded](Actor::encode) user whose permissions apply in place of the sender's.
pub const ON_BEHALF_OF: HeaderName = HeaderName::from_static("klamm-on-behalf-of");

impl RequestHead {
    /// Has the host add the service's own credentials, if the cluster's users govern the service and the request has none. Use it
    /// only for URLs from the service's configuration or from its group, never for one that a user has given.
    #[doc(hidden)]
    pub fn sign(&mut self) {
        self.is_signed = true;
    }

    /// Signs the request, and has it checked as that of a user.
    #[doc(hidden)]
    pub fn sign_for(&mut self, actor: &Actor) {
        self.sign();
        self.name(actor);
    }

    /// Prepares a forwarded request, so that the receiver sees the same user, groups and address.
    #[doc(hidden)]
    pub fn forward_as(&mut self, caller: &Caller) {
        if let Some(actor) = &caller.actor {
            self.headers.remove(AUTHORIZATION);
            self.sign_for(actor);
        }
    }

    pub(super) fn name(&mut self, actor: &Actor) {
        self.headers
            .insert(ON_BEHALF_OF, HeaderValue::try_from(actor.encode()).expect("it is printable ASCII"));
    }
}

/// The service's Kafka credentials as a header: its password, or its current OAuth token.
#[derive(Clone, Debug)]
pub struct OwnAuthorization(Option<HeaderValue>);

impl OwnAuthorization {
    /// Those of the default cluster.
    pub fn new<C>(cx: &Cx<'_, C>) -> Self {
        let credentials =
            cx.instance.clusters.get(DEFAULT_CLUSTER).and_then(|cluster| cluster.credentials.as_ref());
        Self(credentials.and_then(|own| match own.mechanism {
            Mechanism::Plain | Mechanism::Scram(_) => sensitive(format!(
                "Basic {}",
                STANDARD.encode([own.username.as_bytes(), b":", &own.password].concat())
            )),
            Mechanism::OAuthBearer => bearer(own.password.text()?),
            Mechanism::Gssapi => None,
        }))
    }

    /// Takes the new token of a client that has the service's identity in the default cluster.
    pub fn observe<R>(&mut self, client: ClientId, input: &Input<R>) {
        if let Input::Kafka(id, ClientInput::Token(token)) = input
            && *id == client
        {
            self.0 = token.text().and_then(bearer);
        }
    }

    /// The header for a request. A service that uses TLS itself never sends it in cleartext.
    pub fn header(&self, own_url: Option<&str>, request: &RequestHead) -> Option<HeaderValue> {
        let is_downgrade =
            own_url.is_some_and(|url| url.starts_with("https:")) && request.uri.scheme_str() != Some("https");
        self.0.clone().filter(|_| !is_downgrade)
    }
}

/// The header for a token, without the SASL extensions that may follow it.
pub fn bearer(token: &str) -> Option<HeaderValue> {
    sensitive(format!("Bearer {}", token.split('\x01').next()?))
}

fn sensitive(text: String) -> Option<HeaderValue> {
    let mut value = HeaderValue::try_from(text).ok()?;
    value.set_sensitive(true);
    Some(value)
}

/// The credentials in an `Authorization` header. Source: RFC 7617, RFC 6750.
pub fn parse_authorization(value: &HeaderValue) -> Option<Proof> {
    let (scheme, text) = value.to_str().ok()?.split_once(' ')?;
    let text = text.trim();
    if scheme.eq_ignore_ascii_case("bearer") {
        return is_bearer_token(text).then(|| Proof::Token(text.into()));
    }
    let bytes =
        STANDARD_PAD_INDIFFERENT.decode(text).ok().filter(|_| scheme.eq_ignore_ascii_case("basic"))?;
    // Older clients send ISO 8859-1.
    let text = String::from_utf8(bytes)
        .unwrap_or_else(|error| error.into_bytes().into_iter().map(char::from).collect());
    // NUL separates the fields of SASL PLAIN, in which these credentials may be passed on.
    let (name, password) =
        text.split_once(':').filter(|(name, _)| !name.is_empty() && !text.contains('\0'))?;
    Some(Proof::Password(name.into(), password.into()))
}
