//! The WITH clause of CREATE statements.

use std::str::FromStr;

use klamm_sql_formats::FormatOptions;
use klamm_sql_syntax::{Duration, Literal, Properties, Property, Span, SqlError};

use crate::catalog::{KeyWindow, TimestampColumn};
use crate::run::TimestampRule;

const COMMON: &[&str] = &[
    "KAFKA_TOPIC",
    "PARTITIONS",
    "REPLICAS",
    "RETENTION_MS",
    "CLEANUP_POLICY",
    "TIMESTAMP",
    "TIMESTAMP_FORMAT",
    "ROW_TTL",
];

/// A query decides the windows of its result.
const WINDOW: &[&str] = &["WINDOW_TYPE", "WINDOW_SIZE"];

/// The checked properties of a stream or table.
pub(super) struct With {
    pub(super) topic: Option<String>,
    pub(super) partitions: Option<i32>,
    pub(super) replicas: Option<i16>,
    pub(super) retention_ms: Option<i64>,
    pub(super) cleanup_policy: Option<String>,
    pub(super) timestamp: Option<TimestampColumn>,
    pub(super) window: Option<KeyWindow>,
    pub(super) row_ttl_ms: Option<i64>,
    pub(super) formats: FormatOptions,
    /// The position of the clause, for errors.
    pub(super) span: Span,
}

impl With {
    pub(super) fn parse(properties: &Properties, has_query: bool) -> Result<Self, SqlError> {
        let windows = if has_query { &[] } else { WINDOW };
        check_names(properties, &[COMMON, FormatOptions::PROPERTIES, windows].concat())?;
        let ends = properties.0.first().zip(properties.0.last());
        let span = ends.map_or(Span::NONE, |(first, last)| first.name.span.to(last.span));
        let texts = properties.0.iter().map(|property| (&property.name.text, property.value.to_text()));
        Ok(Self {
            topic: text(properties, "KAFKA_TOPIC"),
            partitions: number(properties, "PARTITIONS", 1)?,
            replicas: number(properties, "REPLICAS", 1)?,
            retention_ms: number(properties, "RETENTION_MS", -1)?,
            cleanup_policy: properties.get("CLEANUP_POLICY").map(cleanup_policy).transpose()?,
            timestamp: timestamp(properties)?,
            window: window(properties)?,
            row_ttl_ms: duration(properties, "ROW_TTL")?,
            formats: FormatOptions::parse(texts).map_err(|error| error.or_at(span))?,
            span,
        })
    }
}

pub(super) fn check_names(properties: &Properties, known: &[&str]) -> Result<(), SqlError> {
    for property in &properties.0 {
        let name = &property.name;
        if !known.iter().any(|known| known.eq_ignore_ascii_case(&name.text)) {
            let error =
                SqlError::at(name.span, format!("Invalid property in the WITH clause: {}", name.text));
            return Err(error.suggest(&name.text, known));
        }
        if property.value == Literal::Null {
            return Err(invalid(property, "a value other than NULL"));
        }
    }
    Ok(())
}

fn invalid(property: &Property, expected: &str) -> SqlError {
    let (value, name) = (property.value.to_text(), &property.name.text);
    SqlError::at(property.span, format!("Invalid value '{value}' for {name}: expected {expected}"))
}

fn text(properties: &Properties, name: &str) -> Option<String> {
    properties.get(name).map(|property| property.value.to_text().trim().to_owned())
}

fn number<T: FromStr + Into<i64> + Copy>(
    properties: &Properties,
    name: &str,
    min: i64,
) -> Result<Option<T>, SqlError> {
    let Some(property) = properties.get(name) else { return Ok(None) };
    let number = property.value.to_text().trim().parse().ok().filter(|number: &T| (*number).into() >= min);
    number.map(Some).ok_or_else(|| invalid(property, &format!("a whole number of at least {min}")))
}

fn duration(properties: &Properties, name: &str) -> Result<Option<i64>, SqlError> {
    let Some(property) = properties.get(name) else { return Ok(None) };
    let millis =
        Duration::from_text(&property.value.to_text()).map(Duration::millis).filter(|millis| *millis > 0);
    millis.map(Some).ok_or_else(|| invalid(property, "a positive duration such as '30 SECONDS'"))
}

fn cleanup_policy(property: &Property) -> Result<String, SqlError> {
    let policy = property.value.to_text().to_ascii_lowercase().replace(' ', "");
    let is_valid = policy.split(',').all(|part| ["compact", "delete"].contains(&part));
    if is_valid { Ok(policy) } else { Err(invalid(property, "compact, delete, or both with a comma")) }
}

fn timestamp(properties: &Properties) -> Result<Option<TimestampColumn>, SqlError> {
    let format = properties.get("TIMESTAMP_FORMAT");
    if let Some(format) = format {
        TimestampRule::pattern(&format.value.to_text()).map_err(|error| error.or_at(format.span))?;
    }
    Ok(text(properties, "TIMESTAMP").map(|name| {
        let quoted = ['`', '"'].into_iter().find_map(|quote| name.strip_prefix(quote)?.strip_suffix(quote));
        let column = quoted.map_or_else(|| name.to_uppercase(), str::to_owned);
        TimestampColumn { column, format: format.map(|format| format.value.to_text()) }
    }))
}

fn window(properties: &Properties) -> Result<Option<KeyWindow>, SqlError> {
    let size = duration(properties, "WINDOW_SIZE")?;
    let Some(kind) = properties.get("WINDOW_TYPE") else {
        let orphan = properties.get("WINDOW_SIZE");
        return orphan
            .map_or(Ok(None), |size| Err(SqlError::at(size.name.span, "WINDOW_SIZE needs a WINDOW_TYPE")));
    };
    let name = kind.value.to_text().trim().to_ascii_uppercase();
    match (name.as_str(), size) {
        ("SESSION", None) => Ok(Some(KeyWindow::Session)),
        ("TUMBLING", Some(size)) => Ok(Some(KeyWindow::Tumbling(size))),
        ("HOPPING", Some(size)) => Ok(Some(KeyWindow::Hopping(size))),
        ("SLIDING", Some(size)) => Ok(Some(KeyWindow::Sliding(size))),
        ("SESSION", Some(_)) => {
            Err(SqlError::at(kind.span, "WINDOW_SIZE must not be set for SESSION windows"))
        }
        ("TUMBLING" | "HOPPING" | "SLIDING", None) => {
            Err(SqlError::at(kind.span, format!("{name} windows need a WINDOW_SIZE, such as '10 SECONDS'")))
        }
        _ => Err(invalid(kind, "TUMBLING, HOPPING, SLIDING or SESSION")),
    }
}
