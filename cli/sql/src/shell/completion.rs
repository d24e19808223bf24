//! Completes keywords and the names that the server knows.

use std::collections::BTreeSet;
use std::time::Duration;

use klamm_net_client::untrusted::is_hidden;
use klamm_sql_syntax::{keywords, quote_name};
use serde_json::{Value, json};

use super::api::Api;

/// The terminal does not respond while the names are fetched.
const FETCH_TIMEOUT: Duration = Duration::from_secs(5);
/// The words after which only a stream or a table can follow.
const BEFORE_A_SOURCE: &[&str] = &["FROM", "JOIN", "INTO"];
const BEFORE_A_QUERY: &[&str] = &["TERMINATE", "PAUSE", "RESUME"];

/// The start of the word before the cursor, and its completions.
pub(super) async fn complete(api: &Api, input: &str, cursor: usize) -> (usize, Vec<String>) {
    let start = input[..cursor].trim_end_matches(is_word_part).len();
    let previous = input[..start].split_whitespace().next_back().unwrap_or_default().to_ascii_uppercase();
    let mut words =
        tokio::time::timeout(FETCH_TIMEOUT, names(api, input, &previous)).await.unwrap_or_default();
    if !BEFORE_A_SOURCE.contains(&previous.as_str()) && !BEFORE_A_QUERY.contains(&previous.as_str()) {
        words.extend(keywords().map(str::to_owned));
    }
    (start, matching(words, &input[start..cursor]))
}

fn is_word_part(character: char) -> bool {
    character.is_ascii_alphanumeric() || ['_', '@', '`'].contains(&character)
}

/// A word that was begun in lower case is continued in it, unless it is in quotes.
fn matching(words: BTreeSet<String>, typed: &str) -> Vec<String> {
    let prefix = typed.trim_start_matches('`').to_ascii_uppercase();
    let is_lower = typed.contains(|it: char| it.is_ascii_lowercase());
    let words = words
        .into_iter()
        .filter(|word| word.trim_start_matches('`').to_ascii_uppercase().starts_with(&prefix));
    words
        .map(|word| if is_lower && !word.starts_with('`') { word.to_ascii_lowercase() } else { word })
        .collect()
}

/// The streams, tables and functions, and the columns of the sources that the input mentions.
async fn names(api: &Api, input: &str, previous: &str) -> BTreeSet<String> {
    if BEFORE_A_QUERY.contains(&previous) {
        return listed(&ask(api, "SHOW QUERIES;").await[0]["queries"], "id").collect();
    }
    let lists = ask(api, "SHOW STREAMS; SHOW TABLES; SHOW FUNCTIONS;").await;
    let mut names: BTreeSet<_> =
        listed(&lists[0]["streams"], "name").chain(listed(&lists[1]["tables"], "name")).collect();
    if BEFORE_A_SOURCE.contains(&previous) {
        return names;
    }
    let upper = input.to_ascii_uppercase();
    let mentioned = upper.split(|it| !is_word_part(it)).map(str::to_owned).collect();
    let quoted = names.iter().filter(|name| name.starts_with('`') && input.contains(*name));
    let describe: String =
        names.intersection(&mentioned).chain(quoted).map(|name| format!("DESCRIBE {name};")).collect();
    if !describe.is_empty() {
        for entity in ask(api, &describe).await.as_array().into_iter().flatten() {
            names.extend(listed(&entity["sourceDescription"]["fields"], "name"));
        }
    }
    names.extend(listed(&lists[2]["functions"], "name"));
    names
}

/// Without the server there are still the keywords.
async fn ask(api: &Api, statements: &str) -> Value {
    api.call("/ksql", Some(&json!({"ksql": statements}))).await.unwrap_or_default()
}

/// The names in a list, as SQL.
fn listed<'a>(list: &'a Value, field: &'a str) -> impl Iterator<Item = String> + 'a {
    let names = list.as_array().into_iter().flatten().filter_map(move |item| item[field].as_str());
    names.filter(|name| !name.contains(is_hidden)).map(|name| quote_name(name).into_owned())
}
