//! Interactive queries, in bytes.

use std::collections::VecDeque;
use std::fmt;

use klamm_service::{Direction, KeyRange, Store, StoreError};
use klamm_streams_core::Task;
use klamm_streams_core::state::{Keys, Stamped, StoreId, Window, WindowQuery};
use serde::{Deserialize, Serialize};

use crate::local::TaskId;

/// The most entries in one answer.
pub const QUERY_LIMIT_MAX: usize = 10_000;

/// The caller's name for a query.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct QueryId(pub u64);

/// A read of one partition of a store. Its JSON form has keys in Base64.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Query {
    /// The name of the store.
    pub store: String,
    /// By default, the one to which a producer writes `key`. A global store needs none.
    pub partition: Option<i32>,
    /// One serialized key, without a window. Without it, the query is for a range.
    pub key: Option<Base64>,
    /// The first key of the range.
    pub from: Option<Base64>,
    /// The last key of the range.
    pub to: Option<Base64>,
    /// The earliest window start or session end.
    pub from_ms: Option<i64>,
    /// The latest one. For a key of a versioned store, the time of the version.
    pub to_ms: Option<i64>,
    /// The key and the window of the last entry of the previous page. The store must not have duplicates.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub after: Option<(Base64, Option<(i64, i64)>)>,
    /// The most entries; by default [`QUERY_LIMIT_MAX`].
    pub limit: Option<usize>,
    /// Whether a standby task, or one that is restoring, may answer.
    pub allows_stale: bool,
    /// The most changelog offsets that such a task may lack; by default any number.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_lag: Option<i64>,
}

impl Query {
    /// All entries of a store's partition.
    pub fn new(store: impl Into<String>) -> Self {
        Self { store: store.into(), ..Self::default() }
    }

    fn range(&self) -> KeyRange {
        let range = KeyRange::all().starting_at(self.from.as_ref().map_or(&[], |from| &from.0));
        match &self.to {
            Some(to) => range.before(&[&to.0[..], &[0]].concat()),
            None => range,
        }
    }
}

/// Bytes that are Base64 in JSON.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Base64(pub Vec<u8>);

impl From<Base64> for String {
    fn from(bytes: Base64) -> Self {
        base64::Engine::encode(&base64::engine::general_purpose::STANDARD, bytes.0)
    }
}

impl TryFrom<String> for Base64 {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let bytes = base64::Engine::decode(&base64::engine::general_purpose::STANDARD, text);
        bytes.map(Self).map_err(|_| "expected Base64")
    }
}

/// An entry of a store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Entry {
    /// The serialized key, without its window.
    pub key: Base64,
    /// The start and the end of its window or session.
    pub window: Option<(i64, i64)>,
    /// The serialized value.
    pub value: Base64,
    /// The timestamp of the value.
    pub timestamp: i64,
}

/// Why a query has no answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "error", content = "message", rename_all = "snake_case")]
#[non_exhaustive]
pub enum QueryError {
    /// The query cannot be answered by any instance.
    Invalid(String),
    /// Another instance has the partition, or none has it at the moment.
    NotOwner,
    /// The state cannot be read at the moment. Try again.
    Unavailable(String),
}

impl fmt::Display for QueryError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Invalid(reason) => write!(f, "invalid query: {reason}"),
            Self::NotOwner => f.write_str("this instance does not have that partition of the store"),
            Self::Unavailable(reason) => write!(f, "the store is unavailable: {reason}"),
        }
    }
}

impl std::error::Error for QueryError {}

/// The result of a query.
pub type Answer = Result<Vec<Entry>, QueryError>;

#[derive(Clone, Debug)]
pub(crate) struct Waiting {
    pub(crate) id: QueryId,
    pub(crate) task: TaskId,
    pub(crate) store: StoreId,
    pub(crate) query: Query,
}

/// The queries of a thread, until their answers are taken.
#[derive(Clone, Debug, Default)]
pub(crate) struct Queries {
    waiting: VecDeque<Waiting>,
    pub(crate) answers: VecDeque<(QueryId, Answer)>,
}

impl Queries {
    pub(crate) fn push(&mut self, query: Waiting) {
        self.waiting.push_back(query);
    }

    pub(crate) fn is_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    pub(crate) fn waiting(&self, index: usize) -> Option<&Waiting> {
        self.waiting.get(index)
    }

    pub(crate) fn answer(&mut self, index: usize, answer: Answer) {
        self.answers.extend(self.waiting.remove(index).map(|query| (query.id, answer)));
    }

    /// For a thread without tasks.
    pub(crate) fn refuse_all(&mut self) {
        self.answers.extend(self.waiting.drain(..).map(|query| (query.id, Err(QueryError::NotOwner))));
    }
}

pub(crate) fn read(
    task: &mut Task,
    id: StoreId,
    disk: &dyn Store,
    query: &Query,
) -> Result<Vec<Entry>, StoreError> {
    let (state, range, limit) = (task.state_mut(), query.range(), query.limit.unwrap_or(QUERY_LIMIT_MAX));
    let entry = |key: &[u8], window, value: &[u8], timestamp| Entry {
        key: Base64(key.to_vec()),
        window,
        value: Base64(value.to_vec()),
        timestamp,
    };
    if state.spec(id).kind.is_windowed() {
        let keys = query.key.as_ref().map_or(Keys::Range(&range), |key| Keys::One(&key.0));
        let times = (query.from_ms.unwrap_or(0), query.to_ms.unwrap_or(i64::MAX));
        let store = state.window(id, disk);
        let last = query.after.as_ref().and_then(|(key, window)| Some((key, (*window)?)));
        let last = last.map(|(key, (start, end))| store.bookmark(&key.0, Window { start, end }));
        let page = WindowQuery { limit, after: last.as_ref(), ..WindowQuery::new(keys, times.0, times.1) };
        let found = store.fetch(&page)?;
        let found = found.iter();
        return Ok(found
            .map(|it| entry(&it.key, Some((it.window.start, it.window.end)), &it.value, it.timestamp))
            .collect());
    }
    let plain = |key: &[u8], found: &Stamped| entry(key, None, &found.value, found.timestamp);
    let mut store = state.key_value(id, disk);
    let Some(Base64(key)) = &query.key else {
        let range = query.after.iter().fold(range, |range, (last, _)| range.after(&last.0));
        return Ok(store
            .range(&range, Direction::Forward, limit)?
            .iter()
            .map(|(key, it)| plain(key, it))
            .collect());
    };
    let found = match query.to_ms {
        Some(time) => store.get_as_of(key, time)?,
        None => store.get(key)?,
    };
    Ok(found.iter().take(limit).map(|found| plain(key, found)).collect())
}
