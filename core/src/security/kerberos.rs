//! Who a client of Kerberos is: `sasl.kerberos.principal.to.local.rules`.

use alloc::borrow::ToOwned as _;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use core::hash::{Hash, Hasher};

use klamm_wire::Str;
use regex::bytes::Regex;

use klamm_common::pattern::compile_anywhere;
use klamm_common::security::{replace, replace_first};

/// Which clients of Kerberos are let in, and under which names.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct KerberosRules {
    /// The file with the keys of this node; `None` for the one that the system has.
    pub keytab: Option<Str>,
    /// Who this node is, as in `kafka/broker.example.com@EXAMPLE.COM`: clients ask for this service.
    pub principal: Str,
    /// From principals to names.
    pub names: KerberosNames,
}

/// Rules in the order in which they are tried. Compared by their text.
///
/// Kafka: `KerberosShortNamer`.
#[derive(Clone)]
pub struct KerberosNames {
    text: Str,
    /// Whose principals lose it by the rule `DEFAULT`.
    realm: Str,
    rules: Vec<Rule>,
}

#[derive(Clone)]
enum Rule {
    /// Those of this node's own realm, by the first part of their names.
    Default,
    /// `[COUNT:FORMAT](WHOLE)s/PART/REPLACEMENT/g/L`
    Named { parts: usize, format: Str, whole: Option<Regex>, change: Option<Change>, case: Case },
}

#[derive(Clone)]
struct Change {
    part: Regex,
    replacement: Str,
    is_everywhere: bool,
}

#[derive(Clone, Copy)]
enum Case {
    AsItIs,
    Lower,
    Upper,
}

impl PartialEq for KerberosNames {
    fn eq(&self, other: &Self) -> bool {
        (&self.text, &self.realm) == (&other.text, &other.realm)
    }
}

impl Eq for KerberosNames {}

impl Hash for KerberosNames {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (&self.text, &self.realm).hash(state);
    }
}

impl fmt::Debug for KerberosNames {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "KerberosNames({})", self.text)
    }
}

/// What stands between two signs at the beginning of a text, and what stands behind them.
fn between<'a>(text: &'a str, open: &str, close: char) -> Option<(&'a str, &'a str)> {
    text.strip_prefix(open)?.split_once(close)
}

impl KerberosNames {
    /// Reads `RULE:[COUNT:FORMAT](WHOLE)s/PART/REPLACEMENT/g/L,...,DEFAULT`.
    ///
    /// # Errors
    /// What is no rule, in words.
    pub fn parse(text: &str, realm: &str) -> Result<Self, String> {
        let rules = text.split(',').map(str::trim).filter(|rule| !rule.is_empty());
        let rules =
            rules.map(|rule| Rule::parse(rule).ok_or_else(|| format!("'{rule}' is not a valid rule")));
        let rules = rules.collect::<Result<_, _>>()?;
        Ok(Self { text: text.into(), realm: realm.into(), rules })
    }

    /// The name of a principal, such as `alice@EXAMPLE.COM`; `None` if no rule applies, or makes no simple name.
    #[must_use]
    pub fn apply(&self, principal: &str) -> Option<Str> {
        let Some((name, realm)) = principal.split_once('@') else {
            // It is simple as it stands.
            return Some(principal.into()).filter(|_| !principal.is_empty());
        };
        let parts: Vec<&str> = [realm].into_iter().chain(name.split('/')).collect();
        // Kafka knows no others.
        if parts.len() > 3 || realm.contains(['@', '/']) {
            return None;
        }
        let found = self.rules.iter().find_map(|rule| rule.apply(&parts, &self.realm))?;
        (!found.is_empty() && !found.contains(['/', '@'])).then(|| found.into())
    }
}

impl Rule {
    /// Kafka: `KerberosShortNamer.RULE_PARSER`.
    fn parse(text: &str) -> Option<Self> {
        if text == "DEFAULT" {
            return Some(Self::Default);
        }
        let (parts, rest) = between(text, "RULE:[", ':')?;
        let (format, mut rest) = rest.split_once(']')?;
        let mut whole = None;
        if let Some((pattern, behind)) = between(rest, "(", ')') {
            whole = Some(compile_anywhere(&format!(r"\A(?:{pattern})\z"))?);
            rest = behind;
        }
        let mut change = None;
        if let Some((part, behind)) = between(rest, "s/", '/') {
            let (replacement, behind) = behind.split_once('/')?;
            let is_everywhere = behind.starts_with('g');
            rest = behind.strip_prefix('g').unwrap_or(behind);
            change = Some(Change {
                part: compile_anywhere(part)?,
                replacement: replacement.into(),
                is_everywhere,
            });
        }
        let case = match rest.strip_prefix('/').unwrap_or(rest) {
            "" => Case::AsItIs,
            "L" => Case::Lower,
            "U" => Case::Upper,
            _ => return None,
        };
        Some(Self::Named { parts: parts.parse().ok()?, format: format.into(), whole, change, case })
    }

    /// `parts` are the realm and the parts of the name: `$0`, `$1` and `$2`.
    ///
    /// Kafka: `KerberosRule.apply`.
    fn apply(&self, parts: &[&str], own_realm: &str) -> Option<String> {
        let Self::Named { parts: count, format, whole, change, case } = self else {
            return (parts[0] == own_realm).then(|| parts[1].to_owned());
        };
        if parts.len() - 1 != *count {
            return None;
        }
        let name = fill(format, parts)?;
        if whole.as_ref().is_some_and(|whole| !whole.is_match(name.as_bytes())) {
            return None;
        }
        let name = match change {
            None => name,
            Some(Change { part, replacement, is_everywhere: true }) => replace(part, replacement, &name),
            Some(Change { part, replacement, .. }) => replace_first(part, replacement, &name),
        };
        Some(match case {
            Case::AsItIs => name,
            Case::Lower => name.to_lowercase(),
            Case::Upper => name.to_uppercase(),
        })
    }
}

/// Puts the parts where `$` and their numbers stand; `None` for one that is not there.
fn fill(format: &str, parts: &[&str]) -> Option<String> {
    let mut pieces = format.split('$');
    let mut filled = String::from(pieces.next()?);
    for piece in pieces {
        let digits = piece.bytes().take_while(u8::is_ascii_digit).count();
        let (number, rest) = piece.split_at(digits);
        filled.push_str(parts.get(number.parse::<usize>().ok()?)?);
        filled.push_str(rest);
    }
    Some(filled)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn apply(rules: &str, principal: &str) -> Option<Str> {
        KerberosNames::parse(rules, "REALM.COM").expect(rules).apply(principal)
    }

    /// Goal: names come out as in Kafka. Source: its `KerberosNameTest`.
    #[test]
    fn rules_make_names_as_kafkas_do() {
        let rules = r"RULE:[1:$1](App\..*)s/App\.(.*)/$1/g,RULE:[2:$1](App\..*)s/App\.(.*)/$1/g,DEFAULT";
        for (principal, name) in [
            ("App.service-name/example.com@REALM.COM", Some("service-name")),
            ("App.service-name@REALM.COM", Some("service-name")),
            ("user/host@REALM.COM", Some("user")),
            ("user@OTHER.COM", None),
            ("user", Some("user")),
            ("a/b/c@REALM.COM", None),
        ] {
            assert_eq!(apply(rules, principal).as_deref(), name, "{principal}");
        }
        for (rule, principal, name) in [
            ("RULE:[1:$1]/L", "User@REALM.COM", Some("user")),
            ("RULE:[2:$1]/U", "user/host@OTHER", Some("USER")),
            ("RULE:[2:$1@$0](.*@REALM.COM)s/@.*//", "user/host@REALM.COM", Some("user")),
            ("RULE:[1:$1]s/a/b/", "aa@R", Some("ba")),
            ("RULE:[1:$1]s/a/b/g", "aa@R", Some("bb")),
            ("RULE:[1:$1@$0]", "a@R", None),
            ("RULE:[1:$2]", "a@R", None),
        ] {
            assert_eq!(apply(rule, principal).as_deref(), name, "{rule}");
        }
    }

    /// Goal: a rule that would never apply is told at start.
    #[test]
    fn what_is_no_rule_is_refused() {
        for text in
            ["default", "RULE:[x:$1]", "RULE:[1:$1", "RULE:[1:$1](a", "RULE:[1:$1]s/a/", "RULE:[1:$1]/X"]
        {
            assert!(KerberosNames::parse(text, "R").is_err(), "{text}");
        }
    }
}
