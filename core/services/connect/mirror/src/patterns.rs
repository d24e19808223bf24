//! Lists of regular expressions, which select topics, groups and topic configurations.

use klamm_connect_api::Cx;
use klamm_java::{Regex, RegexError};

use crate::admin::warn;

/// Matches the names that one of its expressions matches entirely.
#[derive(Clone, Debug)]
pub(crate) struct Patterns(Option<Regex>);

impl Patterns {
    /// Parses expressions that are separated by commas.
    pub(crate) fn parse(list: &str) -> Result<Self, String> {
        let items: Vec<&str> = list.split(',').map(str::trim).filter(|item| !item.is_empty()).collect();
        if items.is_empty() {
            return Ok(Self(None));
        }
        let regex = Regex::new(&items.join("|"));
        regex
            .map(|regex| Self(Some(regex)))
            .map_err(|error| format!("Not a list of regular expressions: {error}"))
    }

    pub(crate) fn matches(&self, name: &str) -> Result<bool, RegexError> {
        self.0.as_ref().map_or(Ok(false), |regex| regex.matches(name))
    }
}

/// A key such as `topics`, with its `.exclude`.
#[derive(Clone, Debug)]
pub(crate) struct Selection {
    pub(crate) include: Patterns,
    pub(crate) exclude: Patterns,
}

impl Selection {
    pub(crate) fn contains(&self, name: &str) -> Result<bool, RegexError> {
        Ok(self.include.matches(name)? && !self.exclude.matches(name)?)
    }
}

/// A name whose match was abandoned may be excluded, so it is reported and not selected.
pub(crate) fn is_selected(cx: &mut Cx<'_>, name: &str, outcome: Result<bool, RegexError>) -> bool {
    outcome.unwrap_or_else(|error| {
        warn(cx, "cannot decide whether to mirror a topic or group", name, error.to_string());
        false
    })
}
