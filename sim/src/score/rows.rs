//! A score as a file: a line of JSON that says what is measured, one for each search that has ended, and one for each find
//! that was made smaller. Whoever is stopped goes on where the file ends.

use klamm_core::flaw::Flaw;
use serde_json::{Value, json};

use super::{Find, ScoreOptions, Search, Searches, Smaller};
use crate::campaign::rows::whole_lines;

/// The first line: searches are the same wherever this is.
pub fn heading(options: &ScoreOptions) -> String {
    let ScoreOptions { campaigns, seeds, first_seed, run, .. } = options;
    let what = json!({
        "version": env!("CARGO_PKG_VERSION"),
        "campaigns": campaigns,
        "seeds": seeds,
        "first_seed": first_seed,
        "machines": run.size.word(),
    });
    format!("{}\n", json!({ "score": what, "commit": crate::commit::get() }))
}

/// The line of a search.
pub fn search_line(flaw: Flaw, campaign: u64, search: &Search) -> String {
    let Search { find, tried, reached, alarms } = search;
    let find = find.as_ref().map(|find| {
        json!({
            "seed": find.seed,
            "seeds": find.seeds,
            "check": find.check,
            "sentence": find.sentence,
            "events": find.events,
            "simulated_ms": find.simulated_ms,
        })
    });
    let flaw = flaw.slug();
    let row = json!({ "flaw": flaw, "campaign": campaign, "tried": tried, "reached": reached, "alarms": alarms, "find": find });
    format!("{row}\n")
}

/// The line of a find that was made smaller.
pub fn smaller_line(flaw: Flaw, smaller: &Smaller) -> String {
    let Smaller { before, events, milliseconds, token } = smaller;
    let smaller = json!({ "before": before, "events": events, "milliseconds": milliseconds, "token": token });
    format!("{}\n", json!({ "flaw": flaw.slug(), "smaller": smaller }))
}

/// A whole file, in the order of flaws and campaigns.
pub fn write(options: &ScoreOptions, searches: &Searches) -> String {
    let done = searches.done.iter().map(|((flaw, campaign), search)| search_line(*flaw, *campaign, search));
    let smaller = searches.smaller.iter().map(|(flaw, smaller)| smaller_line(*flaw, smaller));
    heading(options) + &done.chain(smaller).collect::<String>()
}

/// Reads a file back.
///
/// # Errors
/// In words: a line that cannot be read, or another score than the one of `options`.
pub fn read(options: &ScoreOptions, text: &str) -> Result<Searches, String> {
    let mut searches = Searches::default();
    for (number, line) in whole_lines(text).enumerate() {
        if number == 0 {
            let wanted = heading(options);
            // Files of earlier releases name no commit.
            let settings =
                |line: &str| serde_json::from_str::<Value>(line).ok().map(|mut it| it["score"].take());
            if !line.starts_with('{') || settings(line) != settings(&wanted) {
                return Err(format!(
                    "line 1: the file is from another score; expected {}",
                    wanted.trim_end()
                ));
            }
            continue;
        }
        let value: Value =
            serde_json::from_str(line).map_err(|error| format!("line {}: {error}", number + 1))?;
        add(&mut searches, &value)
            .ok_or_else(|| format!("line {}: not a valid search result", number + 1))?;
    }
    Ok(searches)
}

fn add(searches: &mut Searches, value: &Value) -> Option<()> {
    let flaw = Flaw::from_slug(value["flaw"].as_str()?)?;
    if let Some(smaller) = value.get("smaller") {
        let number = |name: &str| smaller[name].as_u64();
        let smaller = Smaller {
            before: number("before")?,
            events: number("events")?,
            milliseconds: number("milliseconds")?,
            token: smaller["token"].as_str()?.to_owned(),
        };
        searches.smaller.insert(flaw, smaller);
        return Some(());
    }
    let number = |name: &str| value[name].as_u64();
    let search = Search {
        find: match &value["find"] {
            Value::Null => None,
            find => Some(read_find(find)?),
        },
        tried: number("tried")?,
        reached: number("reached")?,
        alarms: value["alarms"].as_array()?.iter().map(Value::as_u64).collect::<Option<_>>()?,
    };
    searches.done.insert((flaw, number("campaign")?), search);
    Some(())
}

fn read_find(value: &Value) -> Option<Find> {
    let number = |name: &str| value[name].as_u64();
    let words = |name: &str| value[name].as_str().map(str::to_owned);
    Some(Find {
        seed: number("seed")?,
        seeds: number("seeds")?,
        check: words("check")?,
        sentence: words("sentence")?,
        events: number("events")?,
        simulated_ms: number("simulated_ms")?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::Options;

    fn options(seeds: u64) -> ScoreOptions {
        ScoreOptions {
            flaws: Vec::new(),
            campaigns: 2,
            seeds,
            first_seed: 1,
            jobs: 1,
            run: Options::default(),
        }
    }

    fn searches() -> Searches {
        let find = Find {
            seed: 7,
            seeds: 7,
            check: "ACK".to_owned(),
            sentence: "t-0: \"gone\"".to_owned(),
            events: 9_000,
            simulated_ms: 12,
        };
        let found = Search { find: Some(find), tried: 7, reached: 3, alarms: vec![2] };
        let token = "klamm1:seed=7".to_owned();
        let smaller = Smaller { before: 9_000, events: 90, milliseconds: 1_500, token };
        let flaw = Flaw::AckBeforeFsync;
        Searches {
            done: [((flaw, 0), found), ((flaw, 1), Search { tried: 8, ..Search::default() })].into(),
            smaller: [(flaw, smaller)].into(),
        }
    }

    #[test]
    fn what_was_written_is_read_back() {
        let text = write(&options(8), &searches());
        assert_eq!(read(&options(8), &text), Ok(searches()));
        let torn = read(&options(8), text.trim_end()).expect("a torn end is left out");
        assert_eq!(torn, Searches { smaller: Default::default(), ..searches() });
    }

    #[test]
    fn another_score_is_not_gone_on_with() {
        let text = write(&options(8), &searches());
        assert!(read(&options(9), &text).unwrap_err().contains("another score"));
        let wrong = text.replace("ack-before-fsync", "no-such-flaw");
        assert!(read(&options(8), &wrong).unwrap_err().starts_with("line 2"));
    }
}
