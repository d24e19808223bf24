//! Compares expected records with those in a topic.

use std::collections::BTreeMap;
use std::fmt;

use klamm_java::number;
use klamm_schema::{Codec as _, Field, Kind, Schema, plain};

use crate::encode::decimal;
use crate::files::FileRecord;
use crate::json::Json;

/// How much two doubles may differ.
const TOLERANCE: f64 = 0.000_001;
/// The records that a difference lists on each side.
const LISTED_MAX: usize = 10;

/// The first difference between the expected and the actual records of a topic.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Difference {
    /// The topic.
    pub topic: String,
    /// What differs, such as `record 2: value.PRICE: expected 1.50, got 1.5`.
    pub summary: String,
    /// Expected records, from the first that differs, each with its number from 1.
    pub expected: Vec<String>,
    /// The actual records from the same position.
    pub actual: Vec<String>,
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "topic {}: {}", self.topic, self.summary)?;
        self.expected.iter().try_for_each(|record| write!(f, "\n  expected {record}"))?;
        self.actual.iter().try_for_each(|record| write!(f, "\n  actual   {record}"))
    }
}

/// The difference for a topic that no statement has used.
pub(crate) fn unknown(topic: &str) -> Difference {
    let summary = "no stream or table has this topic; names of topics are case-sensitive".to_owned();
    Difference { topic: topic.to_owned(), summary, expected: Vec::new(), actual: Vec::new() }
}

pub(crate) fn topic(topic: &str, expected: &[&FileRecord], actual: &[FileRecord]) -> Option<Difference> {
    let mut pairs = expected.iter().zip(actual).enumerate();
    let first = pairs.find_map(|(index, (expected, actual))| Some((index, record(expected, actual).err()?)));
    let counts = (expected.len() != actual.len())
        .then(|| format!("expected {} records, got {}", expected.len(), actual.len()));
    let reason = first.as_ref().map(|(index, reason)| format!("record {}: {reason}", index + 1));
    let start = first.map_or(expected.len().min(actual.len()), |(index, _)| index);
    let shown = if counts.is_some() { LISTED_MAX } else { 1 };
    let listed = |records: &mut dyn Iterator<Item = &FileRecord>| {
        records
            .enumerate()
            .skip(start)
            .take(shown)
            .map(|(index, it)| format!("#{}: {it}", index + 1))
            .collect()
    };
    Some(Difference {
        topic: topic.to_owned(),
        summary: counts.into_iter().chain(reason).reduce(|counts, reason| format!("{counts}; {reason}"))?,
        expected: listed(&mut expected.iter().copied()),
        actual: listed(&mut actual.iter()),
    })
}

fn record(expected: &FileRecord, actual: &FileRecord) -> Result<(), String> {
    json(&expected.key, &actual.key).map_err(|reason| format!("key{reason}"))?;
    json(&expected.value, &actual.value).map_err(|reason| format!("value{reason}"))?;
    if expected.window != actual.window {
        return Err("the windows differ".into());
    }
    if expected.timestamp.is_some() && expected.timestamp != actual.timestamp {
        return Err("the timestamps differ".into());
    }
    if expected.headers == actual.headers { Ok(()) } else { Err("the headers differ".into()) }
}

/// An error is the path to the difference and the reason, such as `.A[0]: expected 1, got 2`.
fn json(expected: &Json, actual: &Json) -> Result<(), String> {
    let is_equal = match (expected, actual) {
        (Json::Array(expected), Json::Array(actual)) if expected.len() == actual.len() => {
            let mut pairs = expected.iter().zip(actual).enumerate();
            return pairs
                .try_for_each(|(index, (it, other))| json(it, other).map_err(|it| format!("[{index}]{it}")));
        }
        (Json::Object(_), Json::Object(members)) | (Json::Object(_) | Json::Array(_), Json::Map(members)) => {
            match expected.entries() {
                Some(entries) => return object(entries, members),
                None => false,
            }
        }
        (_, Json::Union(branches)) => {
            branches.iter().any(|(_, branch)| *branch != Json::Null && json(expected, branch).is_ok())
                || expected.entries().is_some_and(|entries| object(entries, branches).is_ok())
        }
        (Json::Number(text) | Json::Text(text), Json::Double(actual)) => is_close(expected, text, *actual),
        (Json::Number(expected) | Json::Text(expected), Json::Decimal(actual)) => {
            let parts = |text| decimal(text).map(|it| it.into_bigint_and_scale());
            expected == actual || parts(expected).is_some_and(|expected| Some(expected) == parts(actual))
        }
        (Json::Number(expected), Json::Number(actual)) => {
            expected == actual || decimal(expected).is_some_and(|expected| Some(expected) == decimal(actual))
        }
        (Json::Text(_) | Json::Number(_) | Json::Boolean(_), Json::Line(line, delimiter)) => {
            has_same_fields(&expected.text(), line, *delimiter)
        }
        _ => expected == actual,
    };
    if is_equal { Ok(()) } else { Err(format!(": expected {expected}, got {actual}")) }
}

fn object(expected: Vec<(String, &Json)>, actual: &[(String, Json)]) -> Result<(), String> {
    let expected: BTreeMap<_, _> = expected.into_iter().collect();
    let mut unmatched: BTreeMap<&str, &Json> =
        actual.iter().map(|(name, value)| (name.as_str(), value)).collect();
    // Exact names go first, so that another name cannot take their field.
    let (exact, others): (Vec<_>, Vec<_>) =
        expected.iter().partition(|(name, _)| unmatched.contains_key(name.as_str()));
    for (name, value) in exact.into_iter().chain(others) {
        let found =
            unmatched.remove(name.as_str()).or_else(|| unmatched.remove(name.to_uppercase().as_str()));
        let found = found.ok_or_else(|| format!(": the field {name} is missing"))?;
        json(value, found).map_err(|reason| format!(".{name}{reason}"))?;
    }
    unmatched.keys().next().map_or(Ok(()), |name| Err(format!(": the field {name} is not expected")))
}

/// A string stands only for a double that JSON has no number for.
fn is_close(expected: &Json, text: &str, actual: f64) -> bool {
    number::parse_float::<f64>(text).is_some_and(|number| match expected {
        Json::Text(_) if number.is_finite() => false,
        _ => number == actual || (number - actual).abs() <= TOLERANCE || (number.is_nan() && actual.is_nan()),
    })
}

/// Whether two lines of CSV differ at most in quotation marks that are not needed.
fn has_same_fields(expected: &str, actual: &str, delimiter: char) -> bool {
    if expected == actual {
        return true;
    }
    let separators = actual.split('"').step_by(2).map(|unquoted| unquoted.matches(delimiter).count()).sum();
    let fields =
        (0..=separators).map(|index: usize| Field::new(index.to_string(), Schema::optional(Kind::String)));
    let Ok(csv) = plain::Delimited::new(Schema::new(Kind::Struct(fields.collect())), delimiter) else {
        return false;
    };
    csv.decode(expected.as_bytes()).is_ok_and(|fields| Ok(fields) == csv.decode(actual.as_bytes()))
}
