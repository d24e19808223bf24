//! `klamm serve --check`: what each line of a configuration comes to.

use klamm_core::config::{Config, ConfigError, Settings};
use klamm_net::{kerberos, tls};
use serde_json::{Value, json};

use super::properties::wrong;
use crate::context::Context;
use crate::exit::Outcome;
use crate::properties::Properties;
use crate::render::{print_json, print_line};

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
pub(super) fn check(properties: &Properties, context: &Context) -> Outcome {
    let (settings, mut errors) = Settings::examine(Config::default(), properties.pairs());
    for error in settings.tls.values().filter_map(|listener| tls::check(listener).err()) {
        // Listeners may share a store.
        if !errors.contains(&error) {
            errors.push(error);
        }
    }
    errors.extend(kerberos::check(&settings.config.sasl).err());
    errors.extend(klamm_net::tokens::preflight_blocking(&settings.config.sasl).err());
    errors.extend(klamm_net::pages::preflight(&settings.config).err());
    let rows = rows(properties, &settings, &errors);
    if context.is_json() {
        let row = |row: &Row| json!({ "line": row.line, "key": row.key, "value": row.value, "fate": row.fate.name(), "note": row.note });
        print_json(&json!({ "starts": errors.is_empty(), "lines": rows.iter().map(row).collect::<Value>() }));
    } else {
        for Row { line, key, value, fate, note } in rows {
            let line = if line == 0 { "env".to_owned() } else { line.to_string() };
            print_line(&format!("{line:>4}  {key}={value}"));
            match fate {
                Fate::Counts if note.is_empty() => {}
                Fate::Counts => print_line(&format!("        {note}")),
                _ => print_line(&format!("        {}: {note}", fate.name())),
            }
        }
        print_line("");
    }
    if !errors.is_empty() {
        return Err(wrong(properties.name(), &errors));
    }
    if !context.is_json() {
        print_line("A node starts with this configuration.");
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
            (Fate::Ignored, format!("{place} says it again, and counts"))
        } else if let Some(reason) = about(errors, key) {
            (Fate::Refused, reason)
        } else if let Some((_, reason)) = ignored {
            (Fate::Ignored, (*reason).to_owned())
        } else if settings.unknown.iter().any(|name| &**name == key) {
            (Fate::Unknown, "it changes nothing, as in Kafka".to_owned())
        } else {
            (Fate::Counts, about(&settings.warnings, key).unwrap_or_else(|| settings.comes_to(key)))
        };
        let value = if is_secret(key) { "(hidden)".to_owned() } else { entry.value.clone() };
        Row { line: entry.line, key: key.to_owned(), value, fate, note }
    };
    entries.iter().enumerate().map(row).collect()
}

/// Whether a value is not to be shown, also of keys that are not known.
fn is_secret(key: &str) -> bool {
    let key = key.to_lowercase();
    ["password", "secret", "jaas.config", "keystore.key", "passphrase", "credential"]
        .iter()
        .any(|word| key.contains(word))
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
