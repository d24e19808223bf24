//! Asks the server for the columns that identify a row in the result of a push query.

pub(super) use klamm_sql_syntax::result_key::Key;
use klamm_sql_syntax::{Query, result_key};
use serde_json::json;

use super::api::Api;

pub(super) async fn of_query(query: &Query, api: &Api) -> Option<Vec<Key>> {
    if !query.group_by.is_empty() || !query.joins.is_empty() {
        return result_key::of_query(query, None);
    }
    let response =
        api.call("/ksql", Some(&json!({"ksql": format!("DESCRIBE {};", query.from.name)}))).await.ok()?;
    let source = Some(&response[0]["sourceDescription"]).filter(|source| source["type"] == "TABLE")?;
    let keys = source["fields"]
        .as_array()?
        .iter()
        .filter(|field| field["type"] == "KEY")
        .filter_map(|field| field["name"].as_str());
    result_key::of_query(query, Some((keys.collect(), source["windowType"].is_string())))
}
