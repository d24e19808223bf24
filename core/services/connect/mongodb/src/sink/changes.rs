//! The handlers that apply change events.

use bson::{Bson, Document, doc};
use klamm_connect_api::{Error, Record, Value};
use klamm_connect_database::Placeholder;

use super::write::{ID, Statement, by_id, equal};
use crate::{json, values};

/// No statement means that the event does not change a document.
pub(super) fn statements(
    handler: &str,
    record: &Record,
    placeholder: &Placeholder,
) -> Result<Vec<Statement>, Error> {
    let mut event = values::document(&record.value, false)?;
    let operation = event
        .get_str("op")
        .or(event.get_str("operationType"))
        .map_err(|_| Error::data("The value is not a change event"))?
        .to_owned();
    if !["c", "r", "u", "d", "insert", "replace", "update", "delete"].contains(&&*operation) {
        return Ok(Vec::new());
    }

    let (filter, after) = match handler {
        "mongodb.ChangeStreamHandler" => {
            (equal(part(&mut event, "documentKey")?.unwrap_or_default())?, part(&mut event, "fullDocument")?)
        }
        "debezium.mongodb.ChangeStreamHandler" | "MongoDbHandler" => (
            by_id(json::parse(values::document(&record.key, false)?.get_str("id").map_err(Error::data)?)?)?,
            part(&mut event, "after")?,
        ),
        _ => return row(record, event, &operation, placeholder).map(|statement| vec![statement]),
    };
    match after {
        _ if operation.starts_with('d') => Ok(vec![Statement::Delete(filter)]),
        Some(after) => Ok(vec![Statement::Replace(filter, after)]),
        None => updates(
            &filter,
            part(&mut event, "updateDescription")?
                .ok_or_else(|| Error::data("The event has neither a document nor an update"))?,
        ),
    }
}

/// A field that is a document or its JSON.
fn part(event: &mut Document, name: &str) -> Result<Option<Document>, Error> {
    match event.remove(name) {
        Some(Bson::Document(document)) => Ok(Some(document)),
        Some(Bson::String(text)) => json::document(&text).map(Some),
        _ => Ok(None),
    }
}

/// Arrays are truncated first, because one statement cannot also set their elements.
fn updates(filter: &Document, mut description: Document) -> Result<Vec<Statement>, Error> {
    let updated = part(&mut description, "updatedFields")?.unwrap_or_default();
    let list = |name| description.get_array(name).into_iter().flatten();
    let removed: Document =
        list("removedFields").filter_map(|name| Some((name.as_str()?.to_owned(), Bson::from("")))).collect();
    let truncation = |array: &Document| {
        Some(
            doc! {"$push": {array.get_str("field").ok()?: {"$each": [], "$slice": array.get("newSize").or(array.get("size"))?}}},
        )
    };

    let operators = list("truncatedArrays")
        .filter_map(Bson::as_document)
        .filter_map(truncation)
        .chain([doc! {"$set": updated, "$unset": removed}]);
    Ok(operators.map(|operators| Statement::Update(filter.clone(), operators, false)).collect())
}

/// A row of a table. Its key is the `_id`.
fn row(
    record: &Record,
    mut event: Document,
    operation: &str,
    placeholder: &Placeholder,
) -> Result<Statement, Error> {
    let key = (!record.key.value.is_null()).then(|| values::document(&record.key, false)).transpose()?;
    let mut after = part(&mut event, "after")?.unwrap_or_default();
    let filter = match key {
        Some(key) => {
            key.keys().map(String::as_str).chain([ID]).for_each(|name| _ = after.remove(name));
            by_id(key.into())?
        }
        None if matches!(operation, "c" | "r") => return Ok(Statement::Insert(after)),
        None => equal(part(&mut event, "before")?.unwrap_or_default())?,
    };

    let width = after.len();
    let known: Document =
        after.into_iter().filter(|(_, value)| !placeholder.matches(&comparable(value))).collect();
    match operation {
        "d" => Ok(Statement::Delete(filter)),
        _ if known.len() == width => Ok(Statement::Replace(filter, known)),
        "u" => Ok(Statement::Update(filter, doc! {"$set": known}, true)),
        _ => Err(Error::data(
            "A new row lacks an unchanged TOAST value. Set the table's REPLICA IDENTITY to FULL",
        )),
    }
}

/// As much of a value as a placeholder can have.
fn comparable(value: &Bson) -> Value {
    match value {
        Bson::String(text) => text.as_str().into(),
        Bson::Binary(binary) => Value::Bytes(binary.bytes.clone().into()),
        Bson::Boolean(flag) => Value::Boolean(*flag),
        Bson::Int32(number) => Value::Int32(*number),
        Bson::Int64(number) => Value::Int64(*number),
        Bson::Double(number) => Value::Float64(*number),
        Bson::Array(elements) => Value::Array(elements.iter().map(comparable).collect()),
        Bson::Document(fields) => {
            Value::Map(fields.iter().map(|(name, value)| (name.as_str().into(), comparable(value))).collect())
        }
        _ => Value::Null,
    }
}
