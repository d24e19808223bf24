//! What signals have requested, and how far it is done.

use std::collections::{BTreeMap, VecDeque};

use klamm_connect_api::{Error, Position};
use klamm_wire::Str;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::query::Cursor;
use crate::debezium::filter::Patterns;

const FIELD: &str = "klamm_incremental_snapshot";
const DEBEZIUM_FIELD: &str = "incremental_snapshot_collections";
/// Every offset has all waiting requests.
const BYTES_MAX: usize = 256 << 10;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Progress {
    requests: VecDeque<Request>,
    is_paused: bool,
    /// The next offset of each partition of the signal topic.
    pub(super) signal_offsets: BTreeMap<i32, i64>,
}

/// One `execute-snapshot` signal. Its tables are read in the order of their names.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Request {
    patterns: Vec<String>,
    stopped: Vec<String>,
    conditions: Vec<Condition>,
    pub(super) surrogate: Option<String>,
    finished: Option<String>,
    current: Option<String>,
    pub(super) cursor: Cursor,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
struct Condition {
    data_collection: String,
    filter: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
struct SignalData {
    data_collections: Vec<String>,
    r#type: Option<String>,
    additional_conditions: Vec<Condition>,
    additional_condition: Option<String>,
    surrogate_key: Option<String>,
}

impl Progress {
    /// The tables that Debezium has not finished are read from their beginning, because it stores its keys as Java objects.
    pub(super) fn parse(offset: &Position) -> Result<Self, Error> {
        let text = |field: &str| {
            offset.iter().find(|(name, _)| **name == *field).and_then(|(_, value)| value.as_str())
        };
        let invalid =
            |error| Error::new(format!("The incremental snapshot in the offset is invalid: {error}"));
        if let Some(own) = text(FIELD) {
            return serde_json::from_str(own).map_err(invalid);
        }

        let tables: Vec<Json> =
            serde_json::from_str(text(DEBEZIUM_FIELD).unwrap_or("[]")).map_err(invalid)?;
        let request = |table: &Json| {
            let part = |name: &str| {
                table[format!("{DEBEZIUM_FIELD}_{name}")]
                    .as_str()
                    .filter(|text| !text.is_empty())
                    .map(str::to_owned)
            };
            let conditions = part("additional_condition").map(Condition::of_all).into_iter().collect();
            Request {
                patterns: part("id").into_iter().collect(),
                conditions,
                surrogate: part("surrogate_key"),
                ..Request::default()
            }
        };
        Ok(Self { requests: tables.iter().map(request).collect(), ..Self::default() })
    }

    pub(super) fn field(&self, omits_requests: bool) -> Option<(Str, Json)> {
        let text = if omits_requests {
            Self { requests: VecDeque::new(), ..self.clone() }.text()
        } else {
            (*self != Self::default()).then(|| self.text())?
        };
        Some((FIELD.into(), text.into()))
    }

    fn text(&self) -> String {
        serde_json::to_string(self).expect("it has only JSON's types")
    }

    pub(super) fn is_running(&self) -> bool {
        !self.is_paused && !self.requests.is_empty()
    }

    pub(super) fn request(&mut self) -> &mut Request {
        self.requests.front_mut().expect("a snapshot is running")
    }

    /// Returns the table's name. Without a table, the whole request ends.
    pub(super) fn finish_table(&mut self) -> String {
        let request = self.request();
        (request.finished, request.cursor) = (request.current.take(), Cursor::default());
        let finished = request.finished.clone();
        self.requests.pop_front_if(|_| finished.is_none());
        finished.unwrap_or_default()
    }

    /// Returns whether the request has named any table.
    pub(super) fn finish_request(&mut self) -> bool {
        self.requests
            .pop_front()
            .is_some_and(|request| request.finished.is_some() || !request.stopped.is_empty())
    }

    pub(super) fn apply(&mut self, kind: &str, text: &str) -> Result<(), String> {
        let data: Option<SignalData> =
            serde_json::from_str(text).map_err(|error| format!("Its data is invalid: {error}"))?;
        let mut data = data.unwrap_or_default();
        if !data.data_collections.is_empty()
            && text.len() * self.requests.len().max(1) + self.text().len() > BYTES_MAX
        {
            return Err("The waiting snapshots would exceed 256 KiB".into());
        }
        matches(&data.data_collections, "").map_err(|error| error.message)?;
        data.additional_conditions.extend(data.additional_condition.map(Condition::of_all));

        match kind {
            "execute-snapshot"
                if data.r#type.is_some_and(|kind| !kind.eq_ignore_ascii_case("incremental")) =>
            {
                return Err("Only the snapshot type incremental is supported".into());
            }
            "execute-snapshot"
                if data.additional_conditions.iter().any(|condition| condition.filter.contains(';')) =>
            {
                return Err("A filter must not contain a semicolon".into());
            }
            "execute-snapshot" if data.data_collections.is_empty() => {
                return Err("It lacks data-collections".into());
            }
            "execute-snapshot" => self.requests.push_back(Request {
                patterns: data.data_collections,
                conditions: data.additional_conditions,
                surrogate: data.surrogate_key.filter(|key| !key.is_empty()),
                ..Request::default()
            }),
            "stop-snapshot" if data.data_collections.is_empty() => {
                (self.requests, self.is_paused) = (VecDeque::new(), false)
            }
            "stop-snapshot" => self
                .requests
                .iter_mut()
                .for_each(|request| request.stopped.extend(data.data_collections.clone())),
            "pause-snapshot" => self.is_paused = !self.requests.is_empty(),
            "resume-snapshot" => self.is_paused = false,
            "log" => {}
            _ => return Err(format!("The type {kind:?} is not supported")),
        }
        Ok(())
    }
}

impl Condition {
    fn of_all(filter: String) -> Self {
        Self { data_collection: ".*".into(), filter }
    }
}

impl Request {
    /// Continues the current table, or begins the next one. Returns its index.
    pub(super) fn choose(&mut self, names: &[String]) -> Result<Option<usize>, Error> {
        let mut candidates: Vec<usize> =
            (0..names.len()).filter(|index| Some(&names[*index]) > self.finished.as_ref()).collect();
        candidates.sort_by_key(|index| &names[*index]);

        for index in candidates {
            if matches(&self.patterns, &names[index])? && !matches(&self.stopped, &names[index])? {
                if self.current.replace(names[index].clone()).as_ref() != Some(&names[index]) {
                    self.cursor = Cursor::default();
                }
                return Ok(Some(index));
            }
        }
        Ok(None)
    }

    /// The condition for the rows of the current table.
    pub(super) fn filter(&self) -> Result<Option<String>, Error> {
        for Condition { data_collection, filter } in &self.conditions {
            if !filter.trim().is_empty()
                && matches(
                    std::slice::from_ref(data_collection),
                    self.current.as_deref().unwrap_or_default(),
                )?
            {
                return Ok(Some(filter.clone()));
            }
        }
        Ok(None)
    }
}

/// A pattern is a name, with or without quotes, or a regular expression.
fn matches(patterns: &[String], name: &str) -> Result<bool, Error> {
    for pattern in patterns {
        if pattern.replace(['"', '`'], "") == name
            || Patterns::parse("data-collections", pattern)?.matches(name)?
        {
            return Ok(true);
        }
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tables_are_read_in_order_across_restarts_except_stopped_ones() {
        let (mut progress, names) = (Progress::default(), ["s.c", "s.a", "t.a", "s.b"].map(String::from));
        progress.apply("execute-snapshot", r#"{"data-collections": ["s\\..*"]}"#).unwrap();
        progress.apply("stop-snapshot", r#"{"data-collections": ["\"s\".\"b\""]}"#).unwrap();
        let mut read = Vec::new();
        while progress.request().choose(&names).unwrap().is_some() {
            progress = Progress::parse(&progress.field(false).into_iter().collect()).unwrap();
            read.push(progress.finish_table());
        }
        assert_eq!(read, ["s.a", "s.c"]);
    }

    #[test]
    fn an_invalid_signal_changes_nothing() {
        let mut progress = Progress::default();
        for data in [
            "{",
            "null",
            r#"{"data-collections": ["("]}"#,
            r#"{"data-collections": ["a"], "type": "blocking"}"#,
            r#"{"data-collections": ["a"], "additional-condition": "1); DROP TABLE a"}"#,
        ] {
            assert!(progress.apply("execute-snapshot", data).is_err(), "{data}");
        }
        assert_eq!(progress.field(false), None);
    }

    #[test]
    fn a_snapshot_of_debezium_is_taken_over() {
        let tables = r#"[{"incremental_snapshot_collections_id": "s.a", "incremental_snapshot_collections_additional_condition": "id > 1"}]"#;
        let mut progress = Progress::parse(&vec![(DEBEZIUM_FIELD.into(), tables.into())]).unwrap();
        assert_eq!(progress.request().choose(&["s.a".into()]), Ok(Some(0)));
        assert_eq!(progress.request().filter(), Ok(Some("id > 1".into())));
    }
}
