//! The command that starts a node, with places for what differs between nodes.

use std::collections::BTreeMap;
use std::ffi::OsString;

/// What can stand in a command in braces, and what takes its place.
const PLACES: [(&str, &str); 8] = [
    ("properties", "a server.properties file with all the values below"),
    ("id", "the node id, starting at 1"),
    ("address", "the node's client address: host:port"),
    ("controller", "the node's controller address: host:port"),
    ("voters", "the quorum voters: id@host:port,..."),
    ("bootstrap", "the client addresses of all nodes: host:port,..."),
    ("data", "the node's data directory"),
    ("cluster", "the cluster's id"),
];

/// What takes the places in one node's command.
pub(crate) type Values = BTreeMap<&'static str, String>;

/// Each name that may stand in braces, and its meaning.
pub fn places() -> impl Iterator<Item = (&'static str, &'static str)> {
    PLACES.into_iter()
}

/// Splits a command as a shell does, but nothing is expanded. The file with the properties is its last argument unless it stands
/// elsewhere.
///
/// # Errors
/// There is no program, a quote does not end, or a name in braces means nothing.
pub fn parse(text: &str) -> Result<Vec<OsString>, String> {
    let mut words = shlex::split(text).ok_or("a quotation mark is not closed")?;
    if words.is_empty() {
        return Err("the command is empty".to_owned());
    }
    for word in &words {
        let known = |name: &str| PLACES.iter().any(|(place, _)| *place == name);
        if let Some(name) = named(word).map(|(_, name, _)| name).find(|name| !known(name)) {
            let all = PLACES.map(|(place, _)| format!("{{{place}}}")).join(", ");
            return Err(format!("unknown placeholder {{{name}}}; expected one of {all}"));
        }
    }
    if !words.iter().any(|word| word.contains("{properties}")) {
        words.push("{properties}".to_owned());
    }
    Ok(words.into_iter().map(OsString::from).collect())
}

/// The names in braces, each with what stands before it and behind it. Other braces are left alone.
fn named(word: &str) -> impl Iterator<Item = (&str, &str, &str)> {
    word.match_indices('{').filter_map(move |(at, _)| {
        let (name, behind) = word[at + 1..].split_once('}')?;
        let is_name = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_lowercase());
        is_name.then_some((&word[..at], name, behind))
    })
}

/// The command of one node. What is not text has no places in it.
pub(crate) fn fill(command: &[OsString], values: &Values) -> Vec<OsString> {
    let fill = |word: &OsString| {
        let Some(mut rest) = word.to_str() else { return word.clone() };
        let mut filled = String::new();
        while let Some((before, name, behind)) = named(rest).find(|(_, name, _)| values.contains_key(name)) {
            filled.push_str(before);
            filled.push_str(&values[name]);
            rest = behind;
        }
        filled.push_str(rest);
        filled.into()
    };
    command.iter().map(fill).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn filled(text: &str) -> Vec<OsString> {
        let values = [("id", "2"), ("data", "/a b/{id}"), ("properties", "/p")];
        fill(&parse(text).expect("a command"), &values.map(|(name, value)| (name, value.to_owned())).into())
    }

    #[test]
    fn a_command_learns_what_its_node_is() {
        assert_eq!(
            filled("broker --id={id}/{id} '{data}' -c {properties}"),
            ["broker", "--id=2/2", "/a b/{id}", "-c", "/p"]
        );
        assert_eq!(filled("klamm serve --config"), ["klamm", "serve", "--config", "/p"]);
        assert_eq!(filled(r#"b '{"id":{}} {' "$HOME""#), ["b", r#"{"id":{}} {"#, "$HOME", "/p"]);
    }

    #[test]
    fn a_command_that_means_nothing_is_refused() {
        for (wrong, told) in [
            ("", "is empty"),
            ("  ", "is empty"),
            ("b 'x", "quotation mark"),
            ("b {port}", "unknown placeholder {port}"),
        ] {
            let error = parse(wrong).expect_err(wrong);
            assert!(error.contains(told), "{wrong}: {error}");
        }
    }
}
