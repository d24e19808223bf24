//! The include and exclude lists.

use klamm_connect_api::{ConfigError, Error, Settings};
use klamm_connect_transforms::java::Regex;

/// Regular expressions that match whole names, in any case.
#[derive(Clone, Debug, Default)]
pub(crate) struct Patterns(Vec<Regex>);

impl Patterns {
    /// Reads a list that is separated by commas.
    pub(crate) fn parse(key: &str, list: &str) -> Result<Self, ConfigError> {
        let compile = |pattern: &str| {
            Regex::new(&format!("(?i){pattern}")).map_err(|error| {
                ConfigError::new(key, format!("Invalid regular expression {pattern} in {key}: {error}"))
            })
        };
        split(list).map(compile).collect::<Result<_, _>>().map(Self)
    }

    /// The value of a defined key.
    pub(crate) fn of(settings: &Settings, key: &str) -> Result<Self, ConfigError> {
        Self::parse(key, settings.text(key).unwrap_or_default())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The position of the first pattern that matches.
    pub(crate) fn position(&self, name: &str) -> Result<Option<usize>, Error> {
        for (position, pattern) in self.0.iter().enumerate() {
            if pattern.matches(name).map_err(Error::config)? {
                return Ok(Some(position));
            }
        }
        Ok(None)
    }

    pub(crate) fn matches(&self, name: &str) -> Result<bool, Error> {
        Ok(self.position(name)?.is_some())
    }
}

/// A pair of keys, `SUBJECT.include.list` and `SUBJECT.exclude.list`.
#[derive(Clone, Debug)]
pub(crate) struct Filter {
    patterns: Patterns,
    is_include: bool,
}

impl Filter {
    pub(crate) fn of(settings: &Settings, subject: &str) -> Result<Self, ConfigError> {
        let (include_key, exclude_key) =
            (format!("{subject}.include.list"), format!("{subject}.exclude.list"));
        let (include, exclude) =
            (Patterns::of(settings, &include_key)?, Patterns::of(settings, &exclude_key)?);
        if include.is_empty() {
            Ok(Self { patterns: exclude, is_include: false })
        } else if exclude.is_empty() {
            Ok(Self { patterns: include, is_include: true })
        } else {
            Err(ConfigError::new(
                &exclude_key,
                format!("Set either {include_key} or {exclude_key}, not both"),
            ))
        }
    }

    pub(crate) fn admits(&self, name: &str) -> Result<bool, Error> {
        Ok(self.patterns.matches(name)? == self.is_include)
    }
}

/// Splits at the commas that are neither escaped nor inside brackets.
fn split(list: &str) -> impl Iterator<Item = &str> {
    let (mut depth, mut is_escaped) = (0usize, false);
    let is_separator = move |character: char| {
        match character {
            _ if std::mem::take(&mut is_escaped) => {}
            '\\' => is_escaped = true,
            '(' | '[' | '{' => depth += 1,
            ')' | ']' | '}' => depth = depth.saturating_sub(1),
            ',' => return depth == 0,
            _ => {}
        }
        false
    };
    list.split(is_separator).map(str::trim).filter(|pattern| !pattern.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commas_inside_a_pattern_do_not_separate() {
        let patterns = Patterns::parse("k", r"a{1,2}, b\,c ,,public\.[x,y]").unwrap();
        let found = ["AA", "b,c", "public.,", "aaa", "b"].map(|name| patterns.position(name).unwrap());
        assert_eq!(found, [Some(0), Some(1), Some(2), None, None]);
    }
}
