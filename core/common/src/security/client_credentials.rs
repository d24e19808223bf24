//! The request and the response of OAuth's client credentials grant, for Kafka clients and for connectors.
//!
//! Source: RFC 6749, sections 2.3.1 and 4.4.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use klamm_wire::Secret;

use super::token_source::form_encoded;

/// A client of a token endpoint.
#[derive(Clone, Copy)]
#[allow(missing_debug_implementations, reason = "it has the secret as plain text")]
pub struct ClientCredentials<'a> {
    /// The client's id.
    pub id: &'a str,
    /// Its secret.
    pub secret: &'a str,
    /// The scope to ask for, encoded for a form.
    pub encoded_scope: Option<&'a str>,
}

impl ClientCredentials<'_> {
    /// The credentials for the header `Authorization: Basic`.
    #[must_use]
    pub fn basic(self) -> String {
        STANDARD.encode(format!("{}:{}", self.id, self.secret))
    }

    /// The body of a request that has that header.
    #[must_use]
    pub fn form(self) -> String {
        let scope = self.encoded_scope.map(|scope| format!("&scope={scope}"));
        format!("grant_type=client_credentials{}", scope.unwrap_or_default())
    }

    /// The body of a request without that header.
    #[must_use]
    pub fn form_with_secret(self) -> String {
        format!(
            "{}&client_id={}&client_secret={}",
            self.form(),
            form_encoded(self.id, ""),
            form_encoded(self.secret, "")
        )
    }
}

/// The token in the first of these fields of a response that has one.
#[must_use]
pub fn token_in_fields(response: &str, fields: &[&str]) -> Option<Secret> {
    let response: BTreeMap<String, &serde_json::value::RawValue> =
        serde_json::from_str(response.trim_start_matches('\u{feff}')).ok()?;
    fields.iter().find_map(|field| {
        let token: String = serde_json::from_str(response.get(*field)?.get()).ok()?;
        Some(token.trim()).filter(|token| !token.is_empty()).map(Secret::from)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_secret_is_in_the_header_or_in_the_form() {
        let client = ClientCredentials { id: "me", secret: "a&b", encoded_scope: Some("read") };
        assert_eq!(
            (&*client.basic(), &*client.form()),
            ("bWU6YSZi", "grant_type=client_credentials&scope=read")
        );
        assert_eq!(
            client.form_with_secret(),
            "grant_type=client_credentials&scope=read&client_id=me&client_secret=a%26b"
        );
        assert_eq!(token_in_fields(r#"{"access_token":"a","jwt":"b"}"#, &["jwt"]), Some("b".into()));
    }
}
