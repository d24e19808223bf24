//! From the name in a client's certificate to the name of its principal: `ssl.principal.mapping.rules`.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use core::hash::{Hash, Hasher};

use klamm_wire::Str;
use regex::bytes::{Captures, Regex};

use crate::pattern::compile_anywhere;

/// Rules in the order in which they are tried. Compared by their text.
///
/// Kafka: `SslPrincipalMapper`.
#[derive(Clone)]
pub struct CertificateNames {
    text: Str,
    rules: Vec<Rule>,
}

#[derive(Clone)]
enum Rule {
    /// The name as it stands.
    Default,
    Pattern {
        whole: Regex,
        anywhere: Regex,
        replacement: Str,
        case: Case,
    },
}

#[derive(Clone, Copy)]
enum Case {
    AsItIs,
    Lower,
    Upper,
}

impl Default for CertificateNames {
    fn default() -> Self {
        Self { text: "DEFAULT".into(), rules: [Rule::Default].into() }
    }
}

impl PartialEq for CertificateNames {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for CertificateNames {}

impl Hash for CertificateNames {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.text.hash(state);
    }
}

impl fmt::Debug for CertificateNames {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "CertificateNames({})", self.text)
    }
}

impl CertificateNames {
    /// Reads `RULE:PATTERN/REPLACEMENT/[LU],...,DEFAULT`.
    ///
    /// # Errors
    /// What is no rule, in words.
    pub fn parse(text: &str) -> Result<Self, String> {
        let mut rules = Vec::new();
        let mut rest = text.trim();
        while !rest.is_empty() {
            let behind = if let Some(behind) = rest.strip_prefix("DEFAULT") {
                rules.push(Rule::Default);
                behind
            } else if let Some(rule) = rest.strip_prefix("RULE:") {
                let wrong = || format!("'{rest}' is not of the form RULE:PATTERN/REPLACEMENT/");
                let (pattern, behind) = until_slash(rule).ok_or_else(wrong)?;
                let (replacement, behind) = until_slash(behind).ok_or_else(wrong)?;
                let (case, behind) = match behind.strip_prefix('L') {
                    Some(behind) => (Case::Lower, behind),
                    None => match behind.strip_prefix('U') {
                        Some(behind) => (Case::Upper, behind),
                        None => (Case::AsItIs, behind),
                    },
                };
                let compiled =
                    compile_anywhere(pattern).zip(compile_anywhere(&format!(r"\A(?:{pattern})\z")));
                let (anywhere, whole) = compiled.ok_or_else(|| {
                    format!(
                        "'{pattern}' is not a valid regular expression, or uses an unsupported \
                         construct: (?=, (?!, (?<"
                    )
                })?;
                rules.push(Rule::Pattern { whole, anywhere, replacement: replacement.into(), case });
                behind
            } else {
                return Err(format!("'{rest}' must start with RULE: or DEFAULT"));
            };
            rest = behind.trim_start();
            match rest.strip_prefix(',') {
                Some(behind) => rest = behind.trim_start(),
                None if rest.is_empty() => {}
                None => return Err(format!("expected a comma after the rule, but found '{rest}'")),
            }
        }
        Ok(Self { text: text.trim().into(), rules })
    }

    /// The name of the principal; `None` if no rule applies, and the client cannot be let in.
    #[must_use]
    pub fn apply(&self, name: &str) -> Option<Str> {
        self.rules.iter().find_map(|rule| match rule {
            Rule::Default => Some(name.into()),
            Rule::Pattern { whole, anywhere, replacement, case } => {
                whole.is_match(name.as_bytes()).then_some(())?;
                let name = replace(anywhere, replacement, name);
                Some(match case {
                    Case::AsItIs => name.into(),
                    Case::Lower => name.to_lowercase().into(),
                    Case::Upper => name.to_uppercase().into(),
                })
            }
        })
    }
}

/// What stands before the next slash that no backslash is in front of, and what stands behind it.
fn until_slash(text: &str) -> Option<(&str, &str)> {
    let mut is_escaped = false;
    let end = text.bytes().position(|byte| {
        let is_end = byte == b'/' && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        is_end
    })?;
    Some((&text[..end], &text[end + 1..]))
}

/// Java's `String.replaceAll`: an empty match right behind another one counts, too.
pub fn replace(pattern: &Regex, replacement: &str, text: &str) -> String {
    let mut replaced = Vec::new();
    let (mut copied, mut from) = (0, 0);
    while let Some(found) = pattern.captures_at(text.as_bytes(), from) {
        let whole = found.get(0).expect("the whole match");
        replaced.extend_from_slice(&text.as_bytes()[copied..whole.start()]);
        expand(&found, replacement, &mut replaced);
        copied = whole.end();
        let next = text.get(copied..).and_then(|rest| rest.chars().next()).map_or(1, char::len_utf8);
        from = if whole.is_empty() { copied + next } else { copied };
        if from > text.len() {
            break;
        }
    }
    replaced.extend_from_slice(&text.as_bytes()[copied..]);
    // Only a pattern that is matched byte by byte could cut a character.
    String::from_utf8_lossy(&replaced).into_owned()
}

/// Java's `String.replaceFirst`.
pub fn replace_first(pattern: &Regex, replacement: &str, text: &str) -> String {
    let Some(found) = pattern.captures(text.as_bytes()) else { return text.into() };
    let whole = found.get(0).expect("the whole match");
    let mut replaced = Vec::from(&text.as_bytes()[..whole.start()]);
    expand(&found, replacement, &mut replaced);
    replaced.extend_from_slice(&text.as_bytes()[whole.end()..]);
    String::from_utf8_lossy(&replaced).into_owned()
}

/// `$1` stands for a group, with as many digits as there are groups for; one that is not there stands for itself.
fn expand(found: &Captures<'_>, replacement: &str, target: &mut Vec<u8>) {
    let bytes = replacement.as_bytes();
    let mut at = 0;
    while let Some(&byte) = bytes.get(at) {
        at += 1;
        match byte {
            b'\\' if at < bytes.len() => {
                target.push(bytes[at]);
                at += 1;
            }
            b'$' => {
                let mut group = None;
                while let Some(digit) = bytes.get(at).filter(|digit| digit.is_ascii_digit()) {
                    let next = group.unwrap_or(0) * 10 + usize::from(digit - b'0');
                    if next >= found.len() {
                        break;
                    }
                    (group, at) = (Some(next), at + 1);
                }
                match group {
                    Some(group) => {
                        target.extend_from_slice(found.get(group).map_or(&b""[..], |found| found.as_bytes()));
                    }
                    None => target.push(b'$'),
                }
            }
            byte => target.push(byte),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: names come out as in Kafka. Source: its `SslPrincipalMapperTest` and the examples of its documentation.
    #[test]
    fn rules_make_names_as_kafkas_do() {
        let rules = "RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/, \
                     RULE:^CN=(.*?),OU=(.*?),O=(.*?),L=(.*?),ST=(.*?),C=(.*?)$/$1@$2/L, \
                     RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/L, DEFAULT";
        let names = CertificateNames::parse(rules).expect("rules");
        for (name, principal) in [
            ("CN=Duke,OU=ServiceUsers,O=Org,C=US", "Duke"),
            ("CN=Duke,OU=SME,O=mycp,L=Fulton,ST=MD,C=US", "duke@sme"),
            ("CN=duke,OU=JavaSoft,O=Sun Microsystems", "duke"),
            ("OU=JavaSoft,O=Sun Microsystems,C=US", "OU=JavaSoft,O=Sun Microsystems,C=US"),
        ] {
            assert_eq!(names.apply(name).as_deref(), Some(principal), "{name}");
        }
        let only = |rule: &str, name: &str| CertificateNames::parse(rule).expect("a rule").apply(name);
        assert_eq!(only("RULE:^CN=(.*?),.*$/$1@$4/U", "CN=a,O=b").as_deref(), Some("A@$4"));
        assert_eq!(only(r"RULE:CN=(\w+)\/(\w+)/$2\/$1/", "CN=a/b").as_deref(), Some("b/a"));
        assert_eq!(only("RULE:^CN=x$/y/", "CN=z"), None, "nobody is let in under a name that was not meant");
        assert_eq!(only("DEFAULT", "CN=ä").as_deref(), Some("CN=ä"));
    }

    /// Goal: a rule that would never apply is told at start.
    #[test]
    fn what_is_no_rule_is_refused() {
        for text in
            ["default", "RULE:^CN=(.*)$", "RULE:^CN=(.*$/$1/", "RULE:a/b/L x", "RULE:(?=a)a/b/", "DEFAULTS"]
        {
            assert!(CertificateNames::parse(text).is_err(), "{text}");
        }
    }
}
