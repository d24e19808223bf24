//! `klamm serve --check`: what each line of a configuration comes to.

use klamm_core::config::{Config, ConfigError, Settings, is_broker_key, is_security_key};
use klamm_net::{kerberos, tls};
use serde_json::{Value, json};

use super::properties::{unreadable_keytabs, wrong};
use super::sources::Sources;
use crate::context::Context;
use crate::exit::Outcome;
use crate::properties::Properties;
use crate::render::{print_json, print_line};
use crate::secrets;

/// One line, and what becomes of it.
struct Row {
    line: usize,
    key: String,
    value: String,
    fate: Fate,
    note: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    Counts,
    Ignored,
    Unknown,
    Refused,
}

impl Fate {
    fn name(self) -> &'static str {
        match self {
            Self::Counts => "counts",
            Self::Ignored => "no effect",
            Self::Unknown => "unknown",
            Self::Refused => "refused",
        }
    }
}

/// Tells it, and ends as a start with this configuration would: with an error for one that is refused.
pub(super) fn check(sources: &Sources, context: &Context) -> Outcome {
    let properties = &sources.properties;
    let (mut settings, mut errors) = Settings::examine(Config::default(), properties.pairs());
    let preflight = tls::preflight(&settings);
    errors.extend(preflight.errors);
    settings.warnings.extend(preflight.warnings);
    errors.extend(kerberos::check(&settings.config.sasl).err());
    errors.extend(klamm_net::tokens::preflight_blocking(&settings.config.sasl).err());
    errors.extend(klamm_net::pages::preflight(&settings.config).err());
    errors.extend(unreadable_keytabs(&settings.config.sasl));
    let rows = rows(properties, &settings, &errors);
    let first_of_jaas_file = rows.len() - sources.from_jaas_file;
    if context.is_json() {
        let row = |row: &Row| json!({ "line": row.line, "key": row.key, "value": row.value, "fate": row.fate.name(), "note": row.note });
        let lines: Value = rows.iter().map(row).collect();
        let notes: Value = sources
            .notes
            .iter()
            .map(|note| json!({ "setting": note.subject, "note": note.reason }))
            .collect();
        print_json(&json!({ "starts": errors.is_empty(), "lines": lines, "without_effect": notes }));
    } else {
        for (index, Row { line, key, value, fate, note }) in rows.into_iter().enumerate() {
            let line = match line {
                0 if index >= first_of_jaas_file => "jaas".to_owned(),
                0 => "env".to_owned(),
                line => line.to_string(),
            };
            print_line(&format!("{line:>4}  {key}={value}"));
            match fate {
                Fate::Counts if note.is_empty() => {}
                Fate::Counts => print_line(&format!("        {note}")),
                _ => print_line(&format!("        {}: {note}", fate.name())),
            }
        }
        for note in &sources.notes {
            print_line(&format!("      {}\n        no effect: {}", note.subject, note.reason));
        }
        print_line("");
    }
    if !errors.is_empty() {
        return Err(wrong(properties.name(), &errors));
    }
    if !context.is_json() {
        print_line("The configuration is valid.");
    }
    Ok(())
}

fn rows(properties: &Properties, settings: &Settings, errors: &[ConfigError]) -> Vec<Row> {
    let entries = properties.entries();
    let about = |errors: &[ConfigError], key: &str| -> Option<String> {
        errors.iter().find(|error| &*error.key == key).map(|error| error.reason.clone())
    };
    let row = |(index, entry): (usize, &klamm_core::properties::Property)| {
        let key = entry.key.trim();
        let again = entries[index + 1..].iter().find(|other| other.key.trim() == key);
        let ignored = settings.without_effect.iter().find(|(name, _)| &**name == key);
        let (fate, note) = if let Some(again) = again {
            let place =
                if again.line == 0 { "the environment".to_owned() } else { format!("line {}", again.line) };
            (Fate::Ignored, format!("overridden by {place}"))
        } else if let Some(reason) = about(errors, key) {
            (Fate::Refused, reason)
        } else if let Some((_, reason)) = ignored {
            (Fate::Ignored, (*reason).to_owned())
        } else if settings.unknown.iter().any(|name| &**name == key) {
            (Fate::Unknown, "it is ignored, as in Kafka".to_owned())
        } else {
            (Fate::Counts, about(&settings.warnings, key).unwrap_or_else(|| settings.comes_to(key)))
        };
        // A misspelt key is refused rather than unknown, and may hold a secret too.
        let is_unknown = settings.unknown.iter().any(|name| &**name == key);
        let is_public =
            !is_unknown && (about(errors, key).is_none() || !is_security_key(key) || is_broker_key(key));
        let value = secrets::shown_value(key, &entry.value, is_public);
        Row { line: entry.line, key: secrets::shown_key(key, &entry.value, !is_unknown), value, fate, note }
    };
    entries.iter().enumerate().map(row).collect()
}

#[cfg(test)]
mod tests {
    use klamm_core::properties::parse;

    use super::*;

    /// Goal: every line is told, with what somebody who comes from Kafka would not expect; no secret is.
    #[test]
    fn each_line_has_a_fate() {
        let text = "num.partitions=1\nnum.partitions=3\nsocket.send.buffer.bytes=1\nno.such.key=1\nlog.retention.ms=0\n\
                    ssl.key.password=hush\nlog.retention.hours=1";
        let properties =
            Properties::resolved("x".into(), parse(text).expect("well formed")).expect("no variables");
        let (settings, errors) = Settings::examine(Config::default(), properties.pairs());
        let told = rows(&properties, &settings, &errors);
        let fates: Vec<Fate> = told.iter().map(|row| row.fate).collect();
        use Fate::{Counts, Ignored, Refused, Unknown};
        assert_eq!(fates, [Ignored, Counts, Ignored, Unknown, Refused, Ignored, Counts]);
        assert!(told[0].note.contains("line 2"));
        assert_eq!(told[5].value, "(hidden)");
    }
}
