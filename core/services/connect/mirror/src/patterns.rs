//! Lists of regular expressions, which select topics, groups and topic configurations.

use fancy_regex::Regex;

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
        let regex = Regex::new(&format!(r"\A(?:{})\z", items.join("|")));
        regex
            .map(|regex| Self(Some(regex)))
            .map_err(|error| format!("Not a list of regular expressions: {error}"))
    }

    /// An expression that exceeds the limit of backtracking does not match.
    pub(crate) fn matches(&self, name: &str) -> bool {
        self.0.as_ref().is_some_and(|regex| regex.is_match(name).unwrap_or(false))
    }
}

/// A key such as `topics`, with its `.exclude`.
#[derive(Clone, Debug)]
pub(crate) struct Selection {
    pub(crate) include: Patterns,
    pub(crate) exclude: Patterns,
}

impl Selection {
    pub(crate) fn contains(&self, name: &str) -> bool {
        self.include.matches(name) && !self.exclude.matches(name)
    }
}
