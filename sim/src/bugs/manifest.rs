//! What has to be known to measure a table again, and what came of it: a file of JSON.
//!
//! Whoever has it gets the same numbers of seeds with the same version of Klamm, on any machine.

use serde_json::{Value, json};

use super::table::{Figures, Place, Table, TableOptions, Trial, Trials, seconds};
use super::{VERSION, address, digest_of, find, of_version, version_with};
use crate::swarm::Size;

/// The first field of the file.
const FORMAT: &str = "klamm bugs table, format 1";

/// What a file says.
#[derive(Clone, Debug, PartialEq)]
pub struct Manifest {
    /// How it was measured.
    pub options: TableOptions,
    /// The version of Klamm that has measured.
    pub version: String,
    /// What each search came to.
    trials: Vec<Value>,
}

/// How two tables differ that were made in the same way.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Comparison {
    /// Searches that both have.
    pub searches: usize,
    /// Of these, as many took other numbers of seeds, or another check noticed the bug.
    pub differ: Vec<String>,
    /// As many ran otherwise, though they came to the same.
    pub other_runs: usize,
    /// As many were not done.
    pub missing: usize,
}

impl Comparison {
    /// Whether the second table says what the first one does.
    pub fn is_same(&self) -> bool {
        self.differ.is_empty() && self.missing == 0
    }
}

/// The file. `facts` are added as they are: who has measured, and where.
pub fn write(options: &TableOptions, trials: &Trials, facts: Value) -> Value {
    let set = version_with(&options.bugs);
    let mut file = json!({
        "format": FORMAT,
        "version": env!("CARGO_PKG_VERSION"),
        "set": set,
        "set_hash": digest_of(set).to_string(),
        "options": {
            "bugs": options.bugs.iter().map(super::Bug::id).collect::<Vec<_>>(),
            "starts": options.starts,
            "seeds": options.seeds,
            "first_seed": options.first_seed,
            "machines": options.size.word(),
            "baseline": options.baseline,
        },
    });
    if let (Some(file), Value::Object(facts)) = (file.as_object_mut(), facts) {
        file.extend(facts);
        file.insert("searches".to_owned(), trials.iter().map(|(place, trial)| row(*place, trial)).collect());
    }
    file
}

/// A search, without the time it took.
fn row((number, draw, start): Place, Trial { search, runs, .. }: &Trial) -> Value {
    let find = search.find.as_ref();
    json!({
        "bug": format!("KB-{number:03}"),
        "faults": draw.word(),
        "start": start,
        "seeds": search.tried,
        "found": find.map(|find| find.seed),
        "check": find.map(|find| find.check.as_str()),
        "false_alarms": search.alarms,
        "hash": runs.to_string(),
    })
}

/// Reads the file.
///
/// # Errors
/// In words: it is no such file, or of another set.
pub fn read(text: &str) -> Result<Manifest, String> {
    let file: Value = serde_json::from_str(text).map_err(|error| error.to_string())?;
    if file["format"] != FORMAT {
        return Err(format!("it does not begin with \"format\": {FORMAT:?}"));
    }
    if !(1..=VERSION).any(|version| file["set_hash"] == digest_of(version).to_string()) {
        return Err("it uses a version of Klamm Bugs that this build does not have".to_owned());
    }
    let options = &file["options"];
    let number = |name: &str| {
        options[name]
            .as_u64()
            .filter(|number| *number > 0)
            .ok_or_else(|| format!("options.{name} must be a number above 0"))
    };
    let bugs = options["bugs"].as_array().ok_or("options.bugs must be a list")?;
    let bugs = bugs.iter().map(|id| {
        let bug = id.as_str().and_then(find).copied();
        bug.ok_or_else(|| format!("unknown bug {id}"))
    });
    let size = options["machines"].as_str().and_then(Size::parse);
    Ok(Manifest {
        options: TableOptions {
            bugs: bugs.collect::<Result<_, _>>()?,
            starts: number("starts")?,
            seeds: number("seeds")?,
            first_seed: options["first_seed"].as_u64().ok_or("options.first_seed must be a number")?,
            size: size.ok_or("options.machines must be one, many, any, small or damaged")?,
            baseline: options["baseline"].as_bool().ok_or("options.baseline must be true or false")?,
        },
        version: file["version"].as_str().unwrap_or("unknown").to_owned(),
        trials: file["searches"].as_array().ok_or("searches must be a list")?.clone(),
    })
}

impl Manifest {
    /// Holds what was measured now against what the file says.
    pub fn compare(&self, trials: &Trials) -> Comparison {
        let now: Vec<Value> = trials.iter().map(|(place, trial)| row(*place, trial)).collect();
        let mut comparison = Comparison::default();
        for before in &self.trials {
            let is_it = |row: &&Value| ["bug", "faults", "start"].iter().all(|key| row[key] == before[key]);
            let Some(now) = now.iter().find(is_it) else {
                comparison.missing += 1;
                continue;
            };
            comparison.searches += 1;
            let other =
                ["seeds", "found", "check", "false_alarms"].into_iter().find(|key| now[key] != before[key]);
            if let Some(key) = other {
                let place = [&before["bug"], &before["faults"], &before["start"]].map(plain).join(" ");
                let [then, now] = [&before[key], &now[key]].map(plain);
                comparison.differ.push(format!("{place}: {key} was {then}, and is {now}"));
            } else if now["hash"] != before["hash"] {
                comparison.other_runs += 1;
            }
        }
        comparison
    }
}

fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

impl Table {
    /// The table as JSON.
    pub fn json(&self) -> Value {
        let row = |row: &super::table::Row| {
            let sources =
                row.bug.sources.iter().map(|source| address(source).unwrap_or_else(|| (*source).to_owned()));
            json!({
                "id": row.bug.id(),
                "name": row.bug.flaw.slug(),
                "mechanism": row.bug.flaw.mechanism(),
                "sources": sources.collect::<Vec<_>>(),
                "level": row.swarm.measured.level().word(),
                "random_runs": figures(&row.swarm),
                "baseline": row.even.as_ref().map(figures),
                "scenario": row.shown.as_ref().map(|(name, check)| json!({ "name": name, "check": check })),
            })
        };
        let set = version_with(self.rows.iter().map(|row| &row.bug));
        json!({ "set": set, "of": of_version(set).len(), "bugs": self.rows.iter().map(row).collect::<Value>() })
    }
}

fn figures(Figures { measured, spent, alarms, .. }: &Figures) -> Value {
    let [least, median, most] = measured.seeds;
    let [quickest, middle, slowest] =
        spent.map(|spent| spent.and_then(|spent| seconds(spent).parse::<f64>().ok()));
    json!({
        "searches": measured.searches,
        "seeds_max": measured.seeds_max,
        "found": measured.found,
        "seeds": { "least": least, "median": median, "most": most },
        "cpu_seconds": { "least": quickest, "median": middle, "most": slowest },
        "checks": measured.checks,
        "false_alarms": alarms,
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::super::table::measure;
    use super::*;

    /// Goal: a file says enough to measure again, and tells what is not the same.
    #[test]
    fn a_table_is_made_again_from_its_file() {
        let bugs = vec![*find("ack-before-fsync").expect("a bug")];
        let options =
            TableOptions { bugs, starts: 1, seeds: 20, first_seed: 5, size: Size::Small, baseline: true };
        let trials = measure(&options, 2, &|| true, &|| Duration::ZERO, &|_, _| {});
        let file = write(&options, &trials, json!({ "machine": "m" })).to_string();
        let read_back = read(&file).expect("it was just written");
        assert_eq!(read_back.options, options);
        let same = read_back.compare(&trials);
        assert!(same.is_same() && same.searches == 2 && same.other_runs == 0, "{same:?}");

        let mut other = read_back.clone();
        other.trials[0]["seeds"] = json!(99);
        let even = other.trials.iter_mut().find(|row| row["faults"] == "even").expect("the baseline");
        even["hash"] = json!("0");
        let compared = other.compare(&trials);
        assert_eq!((compared.differ.len(), compared.other_runs), (1, 1), "{compared:?}");
        assert!(compared.differ[0].starts_with("KB-001 swarm 0: seeds was 99, and is "), "{compared:?}");
        assert_eq!(other.compare(&Trials::new()).missing, 2);
    }

    #[test]
    fn a_manifest_names_the_oldest_set_with_its_bugs() {
        for (id, set) in [("KB-080", 1), ("KB-081", 2)] {
            let bugs = vec![*find(id).expect("a bug")];
            let options =
                TableOptions { bugs, starts: 1, seeds: 1, first_seed: 1, size: Size::Any, baseline: false };
            let file = write(&options, &Trials::new(), json!({}));
            assert_eq!((&file["set"], &file["set_hash"]), (&json!(set), &json!(digest_of(set).to_string())));
            assert_eq!(read(&file.to_string()).map(|manifest| manifest.options), Ok(options));
        }
    }

    #[test]
    fn what_is_wrong_in_a_file_is_told() {
        assert!(read("{}").unwrap_err().contains("format"));
        let bugs = vec![of_version(1)[0]];
        let options =
            TableOptions { bugs, starts: 1, seeds: 1, first_seed: 1, size: Size::Any, baseline: false };
        let file = write(&options, &Trials::new(), Value::Null);
        assert!(read(&file.to_string()).is_err(), "it says nothing of searches");
        for (key, value, told) in [
            ("starts", json!(0), "options.starts must be a number above 0"),
            ("bugs", json!(["KB-999"]), "unknown bug \"KB-999\""),
            ("machines", json!("huge"), "options.machines must be one, many, any, small or damaged"),
        ] {
            let mut file = write(&options, &Trials::new(), json!({}));
            file["options"][key] = value;
            assert_eq!(read(&file.to_string()).unwrap_err(), told);
        }
    }
}
