//! What is worth how many points: a file that a teacher writes once.

use std::time::Duration;

use serde_json::{Map, Value};

use crate::message::shown;
use crate::network::Kind;
use crate::plan::Choice;
use crate::program::Limits;
use crate::workloads::{self, Workload};

/// How submissions are started and judged.
#[derive(Clone, Debug)]
pub struct Rubric {
    /// The command that starts a submission, in its folder; by its files if not given.
    pub run: Vec<String>,
    /// The command that builds it, if it needs one.
    pub build: Vec<String>,
    /// What a program may use.
    pub limits: Limits,
    /// What is judged.
    pub items: Vec<Item>,
}

/// Something that is worth points.
#[derive(Clone, Debug)]
pub struct Item {
    /// Its name in all results.
    pub name: String,
    /// What programs are asked.
    pub workload: &'static dyn Workload,
    /// How many seeds.
    pub seeds: usize,
    /// What is left out.
    pub choice: Choice,
    /// What it is worth.
    pub points: f64,
    /// Each seed gives its part; otherwise all have to hold.
    pub is_partial: bool,
}

impl Item {
    pub(super) fn worth(&self, held: usize) -> f64 {
        match self.is_partial {
            // Two digits are enough for a grade.
            true => (self.points * held as f64 / self.seeds as f64 * 100.0).floor() / 100.0,
            false if held == self.seeds => self.points,
            false => 0.0,
        }
    }
}

struct Fields<'a> {
    of: String,
    fields: &'a Map<String, Value>,
}

impl<'a> Fields<'a> {
    fn new(of: String, value: &'a Value, known: &[&str]) -> Result<Self, String> {
        let Some(fields) = value.as_object() else {
            return Err(format!("{of} must be an object, not {}", shown(&value.to_string())));
        };
        match fields.keys().find(|name| !known.contains(&name.as_str())) {
            Some(name) => Err(format!(
                "{of} has an unknown field {}; expected one of: {}",
                shown(name),
                known.join(", ")
            )),
            None => Ok(Self { of, fields }),
        }
    }

    fn get<T>(
        &self,
        name: &str,
        what: &str,
        read: impl Fn(&'a Value) -> Option<T>,
    ) -> Result<Option<T>, String> {
        let Some(value) = self.fields.get(name) else { return Ok(None) };
        let wrong = || format!("{name} of {} must be {what}, not {}", self.of, shown(&value.to_string()));
        read(value).ok_or_else(wrong).map(Some)
    }
}

fn words(value: &Value) -> Option<Vec<String>> {
    value.as_array()?.iter().map(|word| word.as_str().map(str::to_owned)).collect()
}

/// Above it, the sum of a column would say little.
const POINTS_MAX: f64 = 1e6;
const SEEDS_MAX: u64 = 100_000;

impl Rubric {
    /// Reads a rubric.
    ///
    /// # Errors
    /// What is wrong, in one sentence.
    pub fn parse(text: &str) -> Result<Self, String> {
        let value: Value = serde_json::from_str(text).map_err(|error| format!("invalid JSON: {error}"))?;
        let known = ["run", "build", "seconds", "memory_mib", "processes", "items"];
        let fields = Fields::new("the rubric".to_owned(), &value, &known)?;
        let list = "a list of strings, as in [\"python3\", \"main.py\"]";
        let positive = |value: &Value| value.as_u64().filter(|number| (1..=1 << 20).contains(number));
        let number = "a positive integer";
        let mut limits = Limits::default();
        if let Some(seconds) = fields.get("seconds", number, positive)? {
            limits.time = Duration::from_secs(seconds);
        }
        if let Some(memory) = fields.get("memory_mib", number, positive)? {
            limits.memory = memory << 20;
        }
        if let Some(processes) = fields.get("processes", number, positive)? {
            limits.processes = usize::try_from(processes).unwrap_or(usize::MAX);
        }
        let items = fields.get("items", "a list", Value::as_array)?.filter(|items| !items.is_empty());
        let items = items.ok_or("the rubric has no items")?;
        let items: Vec<Item> = items
            .iter()
            .enumerate()
            .map(|(place, item)| self::item(place + 1, item))
            .collect::<Result<_, _>>()?;
        for (place, item) in items.iter().enumerate() {
            if items[..place].iter().any(|other| other.name == item.name) {
                return Err(format!("two items have the name {}", shown(&item.name)));
            }
        }
        Ok(Self {
            run: fields.get("run", list, words)?.unwrap_or_default(),
            build: fields.get("build", list, words)?.unwrap_or_default(),
            limits,
            items,
        })
    }
}

fn item(place: usize, value: &Value) -> Result<Item, String> {
    let known = ["name", "workload", "seeds", "points", "partial", "nodes", "without"];
    let fields = Fields::new(format!("item {place}"), value, &known)?;
    let names: Vec<&str> = workloads::ALL.iter().map(|workload| workload.name()).collect();
    let what = format!("one of {}", names.join(", "));
    let workload = fields.get("workload", &what, |value| workloads::find(value.as_str()?))?;
    let workload = workload.ok_or_else(|| format!("item {place} has no workload; expected {what}"))?;
    let points = fields.get("points", "a number of points", |value| {
        value.as_f64().filter(|points| (0.0..=POINTS_MAX).contains(points))
    })?;
    let seeds = fields.get("seeds", "a number up to 100000", |value| {
        value.as_u64().filter(|seeds| (1..=SEEDS_MAX).contains(seeds))
    })?;
    let nodes = fields
        .get("nodes", "a number up to 9", |value| value.as_u64().filter(|nodes| (1..=9).contains(nodes)))?;
    let faults: Vec<&str> = Kind::ALL.iter().map(|kind| kind.name()).collect();
    let without = fields.get("without", &format!("a list of {}", faults.join(", ")), |value| {
        words(value)?.iter().map(|name| Kind::from_name(name)).collect::<Option<Vec<_>>>()
    })?;
    Ok(Item {
        name: fields
            .get("name", "a non-empty string", |value| value.as_str().filter(|name| !name.is_empty()))?
            .unwrap_or(workload.name())
            .to_owned(),
        workload,
        seeds: usize::try_from(seeds.unwrap_or(50)).unwrap_or(50),
        choice: Choice {
            without: without.unwrap_or_default(),
            nodes: nodes.and_then(|nodes| usize::try_from(nodes).ok()),
        },
        points: points.ok_or_else(|| format!("item {place} has no points"))?,
        is_partial: fields.get("partial", "true or false", Value::as_bool)?.unwrap_or(false),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wrong_rubric_is_told_by_what_is_wrong() {
        for (text, told) in [
            ("[", "invalid JSON"),
            ("[]", "must be an object"),
            ("{}", "no items"),
            (r#"{"items":[{}]}"#, "item 1 has no workload"),
            (r#"{"items":[{"workload":"ech"}]}"#, "one of echo, unique-ids"),
            (r#"{"items":[{"workload":"echo"}]}"#, "has no points"),
            (r#"{"items":[{"workload":"echo","points":-1}]}"#, "a number of points"),
            (r#"{"items":[{"workload":"echo","point":1}]}"#, "unknown field point"),
            (r#"{"items":[{"workload":"echo","points":1},{"workload":"echo","points":1}]}"#, "two items"),
            (r#"{"run":"a","items":[{"workload":"echo","points":1}]}"#, "a list of strings"),
        ] {
            let error = Rubric::parse(text).unwrap_err();
            assert!(error.contains(told), "{text}: {error}");
        }
    }

    #[test]
    fn parts_of_points_are_given_only_where_the_rubric_says_so() {
        let text = r#"{"items":[{"workload":"echo","points":3,"seeds":7,"partial":true},
                                {"name":"all","workload":"echo","points":3,"seeds":7}]}"#;
        let rubric = Rubric::parse(text).unwrap();
        assert_eq!((rubric.items[0].worth(6), rubric.items[0].worth(7)), (2.57, 3.0));
        assert_eq!((rubric.items[1].worth(6), rubric.items[1].worth(7)), (0.0, 3.0));
    }
}
