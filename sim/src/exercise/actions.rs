//! The answer to a task: one action per line, as `WHEN WHAT`.

use klamm_wire::ApiKey;

use super::answer_file::typed;
use super::mark::sentence;
use crate::clock::Time;
use crate::scenario::{Scenario, nearest};
use crate::session::{Strike, When};

/// The largest number of actions in one answer.
const ACTIONS_MAX: usize = 1_000;

/// The keyword that a standard term stands for; any other word unchanged.
pub(super) fn original_verb(verb: &str) -> &str {
    match verb {
        "drop" => "lose",
        "isolate" => "cut-off",
        other => other,
    }
}

/// Reads the actions of an answer, with former names replaced by current ones.
///
/// # Errors
/// A sentence about the first invalid line.
pub(super) fn actions(text: &str, world: &Scenario) -> Result<Vec<(When, Strike)>, String> {
    let text = typed(text);
    let lines: Vec<&str> = text.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
    if lines.len() > ACTIONS_MAX {
        return Err(format!("Too many actions: at most {ACTIONS_MAX} are allowed."));
    }
    let read = |line: &&str| {
        action(line, world).map_err(|error| sentence(&format!("invalid action {line:?}: {error}")))
    };
    lines.iter().map(read).collect()
}

fn action(line: &str, world: &Scenario) -> Result<(When, Strike), String> {
    let line = line.strip_prefix("- ").unwrap_or(line).trim_matches('`');
    let line = line.split('+').map(str::trim).collect::<Vec<_>>().join("+");
    let mut words: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
    if words.len() < 2 {
        return Err("expected a time and an action, such as \"2s kill n0\"".to_owned());
    }
    let when = when(&words.remove(0), world)?;
    words[0] = original_verb(&words[0].to_lowercase()).to_owned();
    // The spellings of scenario scripts.
    if matches!(words[0].as_str(), "power" | "cut") && words.get(1).is_some_and(|word| word == "off") {
        words.remove(1);
        words[0].push_str("-off");
    }
    let clients = world.client_names();
    let host = |word: &str| match word.to_lowercase() {
        // These two mean groups of hosts, whatever a client is or was called.
        group if group == "all" || group == "clients" => group,
        other => world.resolve(word, &clients).map_or(other, str::to_owned),
    };
    match &mut words[..] {
        [verb, client] if verb == "send" || verb == "read" => {
            *client = world.resolve(client, &clients).unwrap_or(client).to_owned();
        }
        [_, target] => *target = target.to_lowercase(),
        [_, kind, api, from_keyword, from, to_keyword, to] => {
            from_keyword.make_ascii_lowercase();
            to_keyword.make_ascii_lowercase();
            if let Some(known) = ApiKey::ALL.iter().find(|known| known.name().eq_ignore_ascii_case(api)) {
                known.name().clone_into(api);
            }
            *kind = kind.to_lowercase().replace("response", "answer");
            (*from, *to) = (host(from), host(to));
        }
        _ => {}
    }
    Ok((when, Strike::parse(&words.join(" "))?))
}

/// `200us`, `620ms`, `1.5s` or `1,5s`
fn nanos(text: &str) -> Option<u64> {
    let text = text.to_lowercase();
    let unit = |end: &str, nanos: f64| {
        let number = text.strip_suffix(end)?;
        // "1,500ms" could be a thousands separator.
        let is_decimal_comma = number.split_once(',').is_some_and(|(_, fraction)| fraction.len() < 3);
        let number: f64 =
            if is_decimal_comma { number.replace(',', ".").parse() } else { number.parse() }.ok()?;
        (0.0..1e9).contains(&number).then_some((number * nanos) as u64)
    };
    unit("us", 1e3).or_else(|| unit("ms", 1e6)).or_else(|| unit("s", 1e9))
}

/// An event number, a time, or a moment of the script.
fn when(text: &str, world: &Scenario) -> Result<When, String> {
    if let Ok(event) = text.parse() {
        return Ok(When::Event(event));
    }
    if let Some(nanos) = nanos(text) {
        return Ok(When::Time(Time(nanos)));
    }
    let moments = world.moments();
    let (moment, later) = text.split_once('+').unwrap_or((text, "0s"));
    if let (Some(moment), Some(nanos)) = (world.resolve(moment, &moments), nanos(later)) {
        return Ok(When::Moment(moment.to_owned(), nanos));
    }
    let near = nearest(text, moments).map_or(String::new(), |near| format!("; did you mean {near:?}?"));
    Err(format!(
        "unknown time {text:?}; expected an event number, a time such as 620ms, MOMENT or MOMENT+100ms{near}"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn actions_are_read_as_students_type_them() {
        let text = "title T\nteaches a\nmachines n0\ntopic t on n0\nproducer p1 to t-0\nrenamed plain=p1 begin=ready\n\
                    script\n  moment ready\n";
        let world = crate::scenario::parse("x", "", text).expect("it is valid");
        for (typed, exact) in [
            ("Begin + 1,5s  Power off N0", "ready+1500ms power-off n0"),
            ("- 2s\tisolate n0", "2000ms cut-off n0"),
            ("2s cut\u{2013}off n0", "2s cut-off n0"),
            ("7 drop Response produce FROM all to plain", "7 lose answer Produce from all to p1"),
            ("7 send plain", "7 send p1"),
        ] {
            assert_eq!(actions(typed, &world), Ok(actions(exact, &world).expect("it is valid")), "{typed}");
        }
        assert_eq!(
            actions("1.5s start n0", &world).expect("it is valid")[0].0,
            When::Time(Time(1_500_000_000))
        );
        for invalid in ["kill", "kill n0", "1,500ms kill n0", "2s eat n0"] {
            assert!(actions(invalid, &world).expect_err(invalid).starts_with("Invalid action"));
        }
    }
}
