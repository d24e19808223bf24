//! The one rule by which Connect's API, its logs and the console recognise a secret among the settings of a connector.

/// The ends of the names of secrets, without separators.
const NAMES: &[&str] = &[
    "accesskey",
    "accountkey",
    "apikey",
    "authorization",
    "connectionstring",
    "cookie",
    "credential",
    "credentials",
    "encryptionkey",
    "jaasconfig",
    "keystorekey",
    "masterkey",
    "passphrase",
    "passwd",
    "password",
    "private",
    "privatekey",
    "pwd",
    "saskey",
    "secret",
    "secretid",
    "secretkey",
    "signature",
    "token",
    "userinfo",
];
/// These are secrets only as the whole last word: `redis.auth`, but not `use.oauth`.
const WORDS: &[&str] = &["auth", "pass", "sig"];
/// Words after a name that only say in which form the secret is given.
const FORMS: &[&str] = &["base64", "content", "data", "hash", "json", "pem", "value"];
/// More than the longest name with its form. It keeps the time linear.
const NAME_BYTES_MAX: usize = 48;

/// Whether a setting is a secret by its key, or has one in a URL, a connection string, a header or a JSON text.
pub fn is_secret(key: &str, value: &str) -> bool {
    is_secret_name(key) && super::parse_boolean(value).is_none()
        || has_url_password(value)
        || has_secret_parameter(value)
}

fn is_secret_name(name: &str) -> bool {
    let name =
        name[name.floor_char_boundary(name.len().saturating_sub(NAME_BYTES_MAX))..].to_ascii_lowercase();
    let is_separator = |letter: char| !letter.is_ascii_alphabetic();

    let name =
        FORMS.iter().find_map(|form| name.strip_suffix(form)).unwrap_or(&name).trim_end_matches(is_separator);
    let letters = name.replace(is_separator, "");
    NAMES.iter().any(|end| letters.ends_with(end))
        || name.rsplit(is_separator).next().is_some_and(|word| WORDS.contains(&word))
}

fn has_url_password(value: &str) -> bool {
    let mut authorities = value.split("://").skip(1).filter_map(|rest| rest.split('/').next());
    authorities.any(|authority| authority.rsplit_once('@').is_some_and(|(user, _)| user.contains(':')))
}

/// `name=` in a URL or a connection string, `"name":` in JSON, or `Some-Name:` among headers. A host before its port, or a field
/// in a list of renames, has none of these forms.
fn has_secret_parameter(value: &str) -> bool {
    let is_letter = |letter: char| letter.is_ascii_alphanumeric() || "._-\"".contains(letter);
    value.split_inclusive(['=', ':']).any(|piece| {
        let Some(text) = piece.strip_suffix(['=', ':']) else { return false };
        let before = text.trim_end_matches(is_letter);
        let name = &text[before.len()..];

        let is_header = !before.ends_with(['/', '@'])
            && (name.contains('-') || name.eq_ignore_ascii_case("authorization"));
        (piece.ends_with('=') || name.ends_with('"') || is_header) && is_secret_name(name)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_recognised_by_their_keys() {
        for key in [
            "db.Password",
            "azblob.account.key",
            "redis.auth",
            "azure.connection.string",
            "gcs.credentials.json",
            "apiKey",
            "password.2",
        ] {
            assert!(is_secret(key, "x"), "{key}");
        }
        for key in [
            "key.converter",
            "basic.auth.credentials.source",
            "oauth2.token.url",
            "aws.access.key.id",
            "use.oauth",
            "é",
            "",
        ] {
            assert!(!is_secret(key, "x"), "{key}");
        }
    }

    #[test]
    fn secrets_are_recognised_inside_values() {
        for value in [
            "redis://:b@localhost/0",
            "http://localhost/?a=1&api_key=X",
            "Server=s;Pwd=x",
            "A:b|X-Api-Key: x",
            "authorization:x",
            r#"{"token":"x"}"#,
        ] {
            assert!(is_secret("setting", value), "{value}");
        }
        for value in [
            "http://my-auth:8080/a@b",
            "postgres://user@localhost/db?ssl=true",
            "password:pw,token:t",
            "é=ü:",
            "${file:/secret:key}",
        ] {
            assert!(!is_secret("setting", value), "{value}");
        }
    }
}
