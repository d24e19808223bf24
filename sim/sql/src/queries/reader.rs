//! Reads the result of each query with pull queries, and computes those of streams again with push queries.

use std::collections::BTreeMap;

use serde_json::Value;

use super::generate::Query;
use crate::client::{Choices, Request, Script};

#[derive(Clone, Debug, Default)]
pub(super) struct Readings {
    /// The statements that have not returned the complete result yet, with their query and their latest difference.
    pub(super) awaited: BTreeMap<String, (Query, Option<String>)>,
    /// A push query ends only with the complete result, so its first difference is final.
    pub(super) wrong: Option<String>,
}

impl Readings {
    pub(super) fn new(queries: &[Query]) -> Self {
        let statements =
            queries.iter().flat_map(|query| query.readers().map(|sql| (sql, (query.clone(), None))));
        Self { awaited: statements.collect(), wrong: None }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Reader;

impl Script<Readings> for Reader {
    fn round(&mut self, choices: &mut Choices<'_, '_>, readings: &mut Readings) -> Vec<Request> {
        readings.awaited.keys().map(|sql| choices.any_server(sql)).collect()
    }

    fn on_success(&mut self, request: Request, values: Vec<Value>, readings: &mut Readings) {
        // A header precedes the rows. An object after them is an error that has ended the query.
        let Some(rows) = values.iter().skip(1).map(Value::as_array).collect::<Option<Vec<_>>>() else {
            return;
        };
        let (query, latest) = readings.awaited.get_mut(&request.sql).expect("it was sent in this round");
        *latest = query
            .difference_of_rows(&rows)
            .map(|difference| format!("{difference}, read by {}", request.sql));

        if latest.is_none() {
            readings.awaited.remove(&request.sql);
        } else if request.sql.contains("EMIT CHANGES") {
            readings.wrong.clone_from(latest);
        }
    }
}
