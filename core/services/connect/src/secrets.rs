//! The variables of config providers (KIP-297), and keeping secrets out of responses and logs.

use std::collections::BTreeSet;
use std::fmt;
use std::ops::Range;

use klamm_common::config::secrets::is_secret;
use klamm_connect_api::{Config, ConfigDef, ConfigType};
use serde::{Deserialize, Serialize};

use crate::calls::Resolved;

/// What stands in the place of a secret.
pub(crate) const HIDDEN: &str = "[hidden]";
/// A shorter secret is hidden only where it is a whole word, or messages would become unreadable.
const SHORT_SECRET: usize = 4;
/// What the values of providers may add to a configuration: eight times its own limit, and enough for any key store.
const VALUES_BYTES_MAX: usize = 4 << 20;

/// The places of the variables of these providers. As in Kafka, any other `${...}` is plain text.
fn variables<'a>(text: &'a str, providers: &'a [String]) -> impl Iterator<Item = Range<usize>> + 'a {
    let mut end = 0;
    text.split_inclusive('}').filter_map(move |piece| {
        end += piece.len();
        let start = piece.rfind("${").filter(|_| piece.ends_with('}'))?;
        let (provider, _) = piece[start + 2..].split_once(':')?;
        providers.iter().any(|known| known == provider).then(|| end - piece.len() + start..end)
    })
}

pub(crate) fn variables_in(configs: &[&Config], providers: &[String]) -> BTreeSet<String> {
    let values = configs.iter().flat_map(|config| config.values());
    values.flat_map(|value| variables(value, providers).map(|at| value[at].to_owned())).collect()
}

/// Fails if [`resolve`] would make a configuration too large, by repeating a long value.
pub(crate) fn check_size(config: &Config, providers: &[String], resolved: &Resolved) -> Result<(), String> {
    let used = config
        .values()
        .flat_map(|text| variables(text, providers).filter_map(|at| resolved.0.get(&text[at])));
    if used.map(|value| value.0.len()).sum::<usize>() > VALUES_BYTES_MAX {
        return Err(format!(
            "The values of the variables in the configuration exceed {} MiB",
            VALUES_BYTES_MAX >> 20
        ));
    }
    Ok(())
}

/// The configuration with values in the place of its variables. A value is not searched for further variables.
pub(crate) fn resolve(config: &Config, providers: &[String], resolved: &Resolved) -> Config {
    let substitute = |text: &str| {
        let (mut result, mut copied) = (String::new(), 0);
        for at in variables(text, providers) {
            if let Some(value) = resolved.0.get(&text[at.clone()]).and_then(|value| value.text()) {
                result.extend([&text[copied..at.start], value]);
                copied = at.end;
            }
        }
        result + &text[copied..]
    };
    // Every worker must know a connector's type without asking a provider.
    let value =
        |key: &str, text: &str| if key == "connector.class" { text.to_owned() } else { substitute(text) };
    config.iter().map(|(key, text)| (key.clone(), value(key, text))).collect()
}

/// Puts the variables of a connector back into the configuration of one of its tasks, so that the config topic has no values.
pub(crate) fn unresolve(task: &mut Config, raw: &Config, resolved: &Config) {
    let changed = || raw.iter().zip(resolved.values()).filter(|((_, raw), resolved)| raw != resolved);
    for (key, value) in task {
        let own = resolved.get(key).filter(|own| *own == value).and(raw.get(key));
        let copied =
            || changed().find(|(_, other)| *other == value && !value.is_empty()).map(|((_, raw), _)| raw);
        if let Some(original) = own.or_else(copied) {
            value.clone_from(original);
        }
    }
}

/// Decides which values of a configuration are secrets.
#[derive(Clone, Debug)]
pub(crate) struct Mask<'a> {
    passwords: BTreeSet<String>,
    providers: &'a [String],
}

impl<'a> Mask<'a> {
    pub(crate) fn new(definition: &ConfigDef, providers: &'a [String]) -> Self {
        let passwords = definition.keys().iter().filter(|key| key.kind == ConfigType::Password);
        Self { passwords: passwords.map(|key| key.name.clone()).collect(), providers }
    }

    /// A value that is nothing but a variable is no secret.
    pub(crate) fn hides(&self, key: &str, value: &str) -> bool {
        let is_secret = self.passwords.contains(key) || is_secret(key, value);
        is_secret && !value.is_empty() && variables(value, self.providers).next() != Some(0..value.len())
    }

    pub(crate) fn apply(&self, config: &Config) -> Config {
        let shown = |key: &str, value: &str| if self.hides(key, value) { HIDDEN } else { value }.to_owned();
        config.iter().map(|(key, value)| (key.clone(), shown(key, value))).collect()
    }

    /// The values of the providers, and the secrets that stand in a resolved configuration.
    pub(crate) fn secrets(&self, config: &Config, resolved: &Resolved) -> Secrets {
        let literal =
            config.iter().filter(|(key, value)| self.hides(key, value)).map(|(_, value)| value.as_str());
        let all = resolved.0.values().filter_map(|value| value.text()).chain(literal).map(str::trim);
        Secrets(all.filter(|secret| !secret.is_empty()).map(str::to_owned).collect())
    }
}

/// Texts that must not appear in traces, errors and logs.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Secrets(BTreeSet<String>);

impl Secrets {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn add(&mut self, mut other: Self) {
        self.0.append(&mut other.0);
    }

    /// Replaces each run of text that belongs to one or more secrets.
    pub(crate) fn scrub(&self, text: &str) -> String {
        let mut is_hidden = vec![false; text.len()];
        for (start, secret) in self.0.iter().flat_map(|secret| text.match_indices(secret.as_str())) {
            let end = start + secret.len();
            let is_word = !text[..start].ends_with(char::is_alphanumeric)
                && !text[end..].starts_with(char::is_alphanumeric);
            if is_word || secret.len() >= SHORT_SECRET {
                is_hidden[start..end].fill(true);
            }
        }
        let mut result = String::with_capacity(text.len());
        for (at, character) in text.char_indices() {
            match is_hidden[at] {
                false => result.push(character),
                true if at == 0 || !is_hidden[at - 1] => result.push_str(HIDDEN),
                true => {}
            }
        }
        result
    }
}

impl fmt::Debug for Secrets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(HIDDEN)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::testing::{cases, config};

    fn providers() -> Vec<String> {
        vec!["env".into(), "file".into()]
    }

    fn resolved(pairs: &[(&str, &str)]) -> Resolved {
        Resolved(pairs.iter().map(|(variable, value)| ((*variable).into(), (*value).into())).collect())
    }

    #[test]
    fn only_variables_of_known_providers_are_resolved() {
        let raw = config(&[("a", "${topic}-${env:A}:${file:/p:k}${vault:x}${env:")]);
        assert_eq!(Vec::from_iter(variables_in(&[&raw], &providers())), ["${env:A}", "${file:/p:k}"]);
        let values = resolved(&[("${env:A}", "${file:/p:k}"), ("${file:/p:k}", "é")]);
        assert_eq!(resolve(&raw, &providers(), &values)["a"], "${topic}-${file:/p:k}:é${vault:x}${env:");
    }

    #[test]
    fn a_long_value_cannot_be_repeated_without_limit() {
        let values = resolved(&[("${env:A}", &"x".repeat(VALUES_BYTES_MAX / 4))]);
        let fits =
            |times| check_size(&config(&[("a", &"${env:A}".repeat(times))]), &providers(), &values).is_ok();
        assert_eq!([4, 5].map(fits), [true, false]);
    }

    #[test]
    fn task_configurations_get_their_variables_back() {
        let raw = config(&[("password", "${env:A}"), ("user", "u")]);
        let connector = resolve(&raw, &providers(), &resolved(&[("${env:A}", "hunter2")]));
        let mut task = config(&[("password", "hunter2"), ("copy", "hunter2"), ("user", "other")]);
        unresolve(&mut task, &raw, &connector);
        assert_eq!(task, config(&[("password", "${env:A}"), ("copy", "${env:A}"), ("user", "other")]));
    }

    #[test]
    fn literal_secrets_are_hidden_and_variables_are_shown() {
        let providers = providers();
        let mask = Mask::new(&ConfigDef::default(), &providers);
        for (key, value, is_hidden) in [
            ("database.password", "x", true),
            ("database.password", "${env:A}", false),
            ("database.password", "x${env:A}", true),
            ("producer.override.sasl.jaas.config", "x", true),
            ("connection.url", "postgres://u:p@localhost/db", true),
            ("connection.url", "postgres://localhost:5432/a@b", false),
            ("value.converter.basic.auth.credentials.source", "USER_INFO", false),
        ] {
            assert_eq!(mask.hides(key, value), is_hidden, "{key}={value}");
        }
    }

    #[test]
    fn a_short_secret_is_hidden_only_as_a_word() {
        assert_eq!(Secrets(["a".into()].into()).scrub("bad value a."), "bad value [hidden].");
    }

    proptest! {
        #![proptest_config(cases(64))]

        #[test]
        fn no_secret_survives(text in "[xyé]{0,24}", one in "[xyé]{4,5}", other in "[xyé]{4,5}") {
            let scrubbed = Secrets([one.clone(), other.clone()].into()).scrub(&format!("{text}{one}{other}{text}"));
            prop_assert!(!scrubbed.contains(&one) && !scrubbed.contains(&other), "{scrubbed}");
        }
    }
}
