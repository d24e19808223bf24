//! Which durations and sizes of the configuration took effect: a timeout fired, or a limit was reached.
//!
//! The keys come from the configuration tables. Each is drawn small in some runs, or is exempt with a reason; a test enforces that.
//! Nodes and checkers report that a key took effect through [`klamm_core::probe`].

use core::fmt::Write as _;
use std::collections::BTreeMap;
use std::sync::LazyLock;

use klamm_core::config::limit_keys;
use serde_json::{Map, Value, json};

const ADAPTER: &str = "enforced by the network adapter, which the simulator replaces";
const HTTP: &str = "a setting of the HTTP listeners, which the simulator does not have";
const ISSUER: &str = "applies to Kerberos or OAuth, whose servers the simulator does not have";

/// Keys that have an effect, but only in code that the simulator does not run. A name that ends with a dot is a prefix.
const EXEMPT: &[(&str, &str)] = &[
    ("klamm.connection.requests.max", ADAPTER),
    ("klamm.http.", HTTP),
    (
        "klamm.journal.bytes",
        "a setting of the driver; half of the runs have a small journal, see the point journal-replayed",
    ),
    ("klamm.log.file.bytes", "applies to the broker's log file, which the simulator does not write"),
    ("klamm.metrics.groups.max", HTTP),
    ("max.connections", ADAPTER),
    ("queued.max.request.bytes", ADAPTER),
    ("sasl.login.", ISSUER),
    ("sasl.oauthbearer.", ISSUER),
    ("sasl.server.max.receive.size", ADAPTER),
    ("socket.request.max.bytes", ADAPTER),
];

/// A duration or size key that has an effect in Klamm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Setting {
    /// The key.
    pub name: &'static str,
    /// Why the simulator cannot exercise it.
    pub exempt: Option<&'static str>,
}

fn covers(pattern: &str, name: &str) -> bool {
    name == pattern || pattern.ends_with('.') && name.starts_with(pattern)
}

/// All duration and size keys, sorted by name, without those that are accepted without effect.
pub fn all() -> &'static [Setting] {
    static ALL: LazyLock<Vec<Setting>> = LazyLock::new(|| {
        let exempt =
            |name| EXEMPT.iter().find(|(pattern, _)| covers(pattern, name)).map(|(_, reason)| *reason);
        let keys = limit_keys().into_iter().filter(|key| key.without_effect.is_none());
        keys.map(|key| Setting { name: key.name, exempt: exempt(key.name) }).collect()
    });
    &ALL
}

fn find(name: &str) -> Option<&'static str> {
    all().binary_search_by_key(&name, |setting| setting.name).ok().map(|index| all()[index].name)
}

/// The keys that took effect in one run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EffectiveSettings(Vec<&'static str>);

impl EffectiveSettings {
    /// The keys that took effect on this thread since the last call. Probes of keys that are not durations or sizes are dropped.
    pub(crate) fn take() -> Self {
        Self(klamm_core::probe::take().into_iter().filter_map(find).collect())
    }

    /// The keys, sorted.
    pub fn names(&self) -> &[&'static str] {
        &self.0
    }

    /// The keys as a JSON array.
    pub fn json(&self) -> Value {
        json!(self.0)
    }

    /// Reads what [`Self::json`] wrote. Files of earlier versions have no such field.
    pub(crate) fn from_json(value: &Value) -> Self {
        Self(value.as_array().into_iter().flatten().filter_map(|name| find(name.as_str()?)).collect())
    }
}

/// In how many runs of a campaign each key took effect.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SettingCounts(BTreeMap<&'static str, u64>);

impl SettingCounts {
    /// Counts these runs.
    pub fn of<'a>(runs: impl Iterator<Item = &'a EffectiveSettings>) -> Self {
        let mut counts = Self::default();
        runs.flat_map(EffectiveSettings::names).for_each(|name| *counts.0.entry(name).or_default() += 1);
        counts
    }

    /// In how many runs the key took effect.
    pub fn runs(&self, name: &str) -> u64 {
        self.0.get(name).copied().unwrap_or(0)
    }

    /// The keys that are not exempt and never took effect.
    pub fn never(&self) -> Vec<&'static str> {
        all().iter().filter(|it| it.exempt.is_none() && self.runs(it.name) == 0).map(|it| it.name).collect()
    }

    /// A table with a line for each key.
    pub fn text(&self) -> String {
        let mut text = String::new();
        for Setting { name, exempt } in all() {
            let _ = match exempt {
                Some(reason) => writeln!(text, "  {name:<60} exempt: {reason}"),
                None => writeln!(text, "  {name:<60} {:>9}", self.runs(name)),
            };
        }
        text
    }

    /// An object with `runs` and `exempt` for each key.
    pub fn json(&self) -> Value {
        let entry =
            |it: &Setting| (it.name.to_owned(), json!({ "runs": self.runs(it.name), "exempt": it.exempt }));
        Value::Object(all().iter().map(entry).collect::<Map<_, _>>())
    }
}

#[cfg(test)]
mod tests {
    use klamm_core::config::Config;

    use super::*;
    use crate::swarm::{Plan, Size};

    /// Whether a run can reach a value: a minute at most, or four million bytes or items.
    fn is_small(name: &str, value: i64) -> bool {
        let most = match name.rsplit('.').next() {
            Some("ms") => 60_000,
            Some("seconds") => 60,
            Some("minutes") => 1,
            Some("hours") => 0,
            _ => 4 << 20,
        };
        (0..=most).contains(&value) && Config::default().limit(name) != Some(value)
    }

    #[test]
    fn every_duration_and_size_key_is_drawn_small_or_exempt() {
        let plans: Vec<Plan> = (0..600).map(|seed| Plan::draw(seed, None, Size::Any)).collect();
        let is_drawn = |name| plans.iter().flat_map(|plan| plan.values_of(name)).any(|it| is_small(name, it));
        let wrong: Vec<&Setting> =
            all().iter().filter(|it| is_drawn(it.name) == it.exempt.is_some()).collect();
        assert!(
            wrong.is_empty(),
            "draw these keys in swarm/limits.rs or exempt them, but not both: {wrong:#?}"
        );
    }

    #[test]
    fn every_exemption_names_a_key() {
        for (pattern, _) in EXEMPT {
            assert!(all().iter().any(|setting| covers(pattern, setting.name)), "{pattern}");
        }
    }

    #[test]
    fn a_campaign_counts_the_runs_in_which_a_key_took_effect() {
        EffectiveSettings::take();
        ["segment.ms", "retention.ms", "segment.ms", "not.a.key"]
            .into_iter()
            .for_each(klamm_core::probe::took_effect);
        let run = EffectiveSettings::take();
        assert_eq!(run.names(), ["retention.ms", "segment.ms"]);
        let runs =
            [EffectiveSettings::from_json(&run.json()), run, EffectiveSettings::from_json(&Value::Null)];
        let counts = SettingCounts::of(runs.iter());
        assert_eq!(counts.json()["segment.ms"], json!({ "runs": 2, "exempt": null }));
        let never = counts.never();
        assert!(
            never.contains(&"segment.bytes")
                && !never.contains(&"segment.ms")
                && !never.contains(&"max.connections")
        );
    }
}
