//! A connector's configuration between its form and Connect: secrets, validation and saving.
//!
//! **Invariant:** a stored secret never reaches the browser, even if Connect returns it. The form has [`HIDDEN`] in its place.

use axum::http::Method;
use axum::response::Response;
use klamm_cli_base::exit::{Exit, Failure};
use klamm_common::config::secrets;
use klamm_net::untrusted::truncated;
use maud::{Markup, html};
use serde_json::{Map, Value, json};

use super::{href, path};
use crate::fields::{Fields, encoded};
use crate::remote::{Remote, Service};
use crate::services::json::Json as _;
use crate::services::{administrator, fragment};
use crate::ui::{self, Tone};
use crate::{Done, Visit};

pub(crate) const SAVE: &str = "/connector/save";
pub(super) const HIDDEN: &str = "[hidden]";
/// The names of the form's fields for settings start with this.
pub(super) const PREFIX: &str = "config:";
/// The field with further settings, one on each line.
pub(super) const MORE: &str = "more";
const SECRET_WORDS: [&str; 9] = [
    "password",
    "secret",
    "token",
    "jaas.config",
    "credential",
    "user.info",
    "api.key",
    "keystore.key",
    "private",
];
const MESSAGE_BYTES_MAX: usize = 2 << 10;

/// Whether a setting looks like a secret, whatever its definition says. This adds doubtful cases to the rule of Connect's
/// API, because no program compares a page with its own configuration.
pub(super) fn is_secret(key: &str, value: &str) -> bool {
    let (key, value) = (key.to_ascii_lowercase(), value.to_ascii_lowercase());
    let has_login = |rest: &str| rest.split('/').next().is_some_and(|authority| authority.contains('@'));
    secrets::is_secret(&key, &value)
        || SECRET_WORDS.iter().any(|word| key.contains(word))
        || value.split("://").skip(1).any(has_login)
        || ["password=", "authorization:"].iter().any(|word| value.contains(word))
}

/// The configuration in a form. An empty field is left out, and [`HIDDEN`] stands for the stored value.
fn entered(fields: &Fields, stored: &Value) -> Result<Value, Failure> {
    let mut config = Map::new();
    for (key, value) in fields.0.iter().filter_map(|(name, value)| Some((name.strip_prefix(PREFIX)?, value)))
    {
        if value == HIDDEN && stored[key].is_string() {
            config.insert(key.into(), stored[key].clone());
        } else if !value.is_empty() || stored[key] == "" {
            config.insert(key.into(), value.replace("\r\n", "\n").into());
        }
    }
    let pasted = fields.raw(MORE).trim_start_matches('\u{feff}').trim();
    if pasted.starts_with('{') {
        let json: Value =
            serde_json::from_str(pasted).map_err(|error| Failure::new(Exit::Usage, "invalid JSON", error))?;
        let settings =
            json.get("config").unwrap_or(&json).entries().chain(json.get("name").map(|name| ("name", name)));
        config.extend(
            settings
                .filter(|(_, value)| !value.is_null() && *value != HIDDEN)
                .map(|(key, value)| (key.to_owned(), value.plain().into())),
        );
        return Ok(config.into());
    }
    let lines = (1..).zip(fields.raw(MORE).lines().map(str::trim));
    for (number, line) in lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#')) {
        let why = || format!("line {number} is not of the form NAME=VALUE");
        let (key, value) = line
            .split_once('=')
            .ok_or_else(|| Failure::new(Exit::Usage, "invalid additional settings", why()))?;
        config.insert(key.trim().into(), value.trim().into());
    }
    Ok(config.into())
}

/// Connect's definitions of all settings, each with its errors.
pub(super) fn validation(connect: &Remote, config: &Value) -> Result<Value, Failure> {
    let path = format!("/connector-plugins/{}/config/validate", encoded(config["connector.class"].text()));
    connect.send(Method::PUT, &path, Some(config))?.or_fail("cannot validate the configuration")
}

/// The form's configuration. The field `name` is set if the connector exists.
fn submitted(visit: &Visit<'_>) -> Result<(Remote, Value), Failure> {
    visit.at(Service::Connect).require(administrator())?;
    let (connect, name) = (visit.remote(Service::Connect)?, visit.fields.text("name"));
    let stored = if name.is_empty() { Value::Null } else { connect.get(&path(name, "/config"))? };
    Ok((connect, entered(visit.fields, &stored)?))
}

pub(crate) fn validate(visit: &mut Visit<'_>) -> Result<Response, Failure> {
    Ok(fragment(verdict(visit)))
}

/// The script moves each message with `data-field` to its field.
fn verdict(visit: &Visit<'_>) -> Result<Markup, Failure> {
    // A validation can connect to the system that the configuration names.
    if visit.console.is_read_only {
        return Err(Failure::new(
            Exit::Failure,
            "cannot validate the configuration",
            "the console is read-only",
        ));
    }
    let (connect, config) = submitted(visit)?;
    let result = validation(&connect, &config)?;
    let values = result["configs"].items().iter().map(|setting| &setting["value"]);
    let errors: Vec<_> =
        values.flat_map(|it| it["errors"].texts().map(|error| (it["name"].text(), error))).collect();
    let message = |text: &str| ui::name(&truncated(&text, MESSAGE_BYTES_MAX));
    let list = html! {
        "The configuration is invalid."
        ul { @for (key, error) in &errors { li data-field={ (PREFIX) (key) } { code { (ui::name(key)) } ": " span { (message(error)) } } } }
    };
    Ok(html! {
        @if errors.is_empty() { (ui::notice(Tone::Good, &html! { "The configuration is valid." })) } @else { (ui::notice(Tone::Bad, &list)) }
        @for warning in result["warnings"].texts() { (ui::notice(Tone::Warning, &message(warning))) }
    })
}

pub(crate) fn save(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    let (connect, config) = submitted(visit)?;
    let (name, reply, done) = match visit.fields.text("name") {
        "" => {
            let name = config["name"].text().trim();
            (
                name,
                connect.send(Method::POST, "/connectors", Some(&json!({"name": name, "config": config})))?,
                "Created",
            )
        }
        name => (name, connect.send(Method::PUT, &path(name, "/config"), Some(&config))?, "Reconfigured"),
    };
    reply.or_fail("the connector was not saved")?;
    Ok(Done { sentence: format!("{done} connector {name}."), next: href("", name) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hidden_values_stay_and_cleared_ones_go() {
        let stored = json!({"password": "old", "token": "old", "prefix": ""});
        let pairs = [
            ("config:password", HIDDEN),
            ("config:token", ""),
            ("config:prefix", ""),
            ("config:query", "a\r\nb"),
            (MORE, "# a comment\r\n url = http://a/?b=c\r\n"),
            ("token", "the session's"),
        ];
        let fields = Fields(pairs.map(|(name, value)| (name.into(), value.into())).into());
        let expected = json!({"password": "old", "prefix": "", "query": "a\nb", "url": "http://a/?b=c"});
        assert_eq!(entered(&fields, &stored), Ok(expected));
    }

    #[test]
    fn secrets_are_recognized_by_key_or_value() {
        for (key, value) in [
            ("db.Password", ""),
            ("url", "redis://a:b@host/0"),
            ("url", "jdbc:x://h/d?password=b"),
            ("db.password.old", "x"),
            ("url", "https://t0ken@host/"),
            ("redis.auth", "x"),
        ] {
            assert!(is_secret(key, value), "{key}={value}");
        }
        assert!(!is_secret("url", "http://host/a@b") && !is_secret("key.converter", "StringConverter"));
    }
}
