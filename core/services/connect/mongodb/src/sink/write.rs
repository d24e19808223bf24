//! Ids, post processors and write models, which turn a record into a statement.

use bson::oid::ObjectId;
use bson::{Bson, DateTime, Document, Uuid, doc};
use klamm_connect_api::{Error, SinkRecord};
use klamm_service::Rng;

use super::config::Settings;
use crate::values;

pub(super) const ID: &str = "_id";

#[derive(Debug, PartialEq)]
pub(super) enum Statement {
    Insert(Document),
    /// A filter and a whole document.
    Replace(Document, Document),
    /// A filter, operators, and whether a missing document is inserted.
    Update(Document, Document, bool),
    Delete(Document),
}

/// A value is compared as it is, also if it looks like a query operator.
pub(super) fn equal(fields: impl IntoIterator<Item = (String, Bson)>) -> Result<Document, Error> {
    let literal = |value| {
        if matches!(value, Bson::Document(_) | Bson::RegularExpression(_)) {
            doc! {"$eq": value}.into()
        } else {
            value
        }
    };
    let filter: Document = fields.into_iter().map(|(name, value)| (name, literal(value))).collect();
    if filter.is_empty() || filter.keys().any(|name| name.starts_with('$')) {
        return Err(Error::data("The key of a document must have fields, whose names do not start with $"));
    }
    Ok(filter)
}

pub(super) fn by_id(id: Bson) -> Result<Document, Error> {
    if id.as_document().is_some_and(|fields| {
        fields.keys().any(|name| name.starts_with('$') && !["$ref", "$id", "$db"].contains(&&**name))
    }) {
        return Err(Error::data("The names in an _id must not start with $"));
    }
    equal([(ID.into(), id)])
}

fn flattened(prefix: &str, document: Document) -> Vec<(String, Bson)> {
    let field = |(name, value)| match value {
        Bson::Document(inner) => flattened(&format!("{prefix}{name}."), inner),
        value => vec![(format!("{prefix}{name}"), value)],
    };
    document.into_iter().flat_map(field).collect()
}

pub(super) struct Draft<'a> {
    pub(super) settings: &'a Settings,
    pub(super) consumed: &'a SinkRecord,
    pub(super) rng: &'a mut Rng,
    pub(super) now_ms: i64,
}

impl Draft<'_> {
    pub(super) fn statement(&mut self) -> Result<Statement, Error> {
        let (settings, record) = (self.settings, &self.consumed.record);
        let model = if record.value.value.is_null() { settings.delete_model } else { settings.model };
        let uses_key = settings.id.contains("Key") || model.starts_with("Delete");
        // An invalid key is an error only where it is used.
        let mut key = if uses_key {
            values::document(&record.key, settings.replaces_null)
        } else {
            Ok(Document::new())
        };
        match model {
            "DeleteOneTombstoneBusinessKeyStrategy" => {
                return equal(flattened("", self.projected(key?))).map(Statement::Delete);
            }
            "DeleteOneDefaultStrategy" if settings.id.contains("Key") => {
                return by_id(self.id(&key?)?).map(Statement::Delete);
            }
            "DeleteOneDefaultStrategy" => {
                return key
                    .and_then(|key| by_id(key.get(ID).cloned().unwrap_or(key.into())))
                    .map(Statement::Delete);
            }
            _ => {}
        }

        let mut value = values::document(&record.value, settings.replaces_null)?;
        for processor in &settings.processors {
            self.process(processor, &mut key, &mut value)?;
        }

        let id = if model.contains("BusinessKey") || model.starts_with("Update") {
            value.remove(ID)
        } else {
            value.get(ID).cloned()
        };
        let filter = match id.ok_or_else(|| Error::data("The document has no _id"))? {
            id if !model.contains("BusinessKey") => by_id(id)?,
            Bson::Document(fields) if settings.id_projection.is_some() => equal(flattened("", fields))?,
            Bson::Document(fields) => equal(fields)?,
            _ => {
                return Err(Error::data(format!(
                    "For {model}, _id must be a document with the business key"
                )));
            }
        };
        Ok(match model {
            "InsertOneDefaultStrategy" => Statement::Insert(value),
            "DeleteOneBusinessKeyStrategy" => Statement::Delete(filter),
            "UpdateOneDefaultStrategy" => Statement::Update(filter, doc! {"$set": value}, true),
            _ if model.contains("Timestamp") => {
                let now = DateTime::from_millis(self.now_ms);
                value.insert("_modifiedTS", now);
                Statement::Update(filter, doc! {"$set": value, "$setOnInsert": {"_insertedTS": now}}, true)
            }
            _ => Statement::Replace(filter, value),
        })
    }

    fn process(
        &mut self,
        processor: &str,
        key: &mut Result<Document, Error>,
        value: &mut Document,
    ) -> Result<(), Error> {
        let (settings, SinkRecord { record, partition, offset, .. }) = (self.settings, self.consumed);
        match processor {
            "DocumentIdAdder" if value.contains_key(ID) && !settings.replaces_id => {}
            "DocumentIdAdder" => {
                let id = self.id(if settings.id.contains("Key") {
                    key.as_ref().map_err(Error::clone)?
                } else {
                    value
                })?;
                value.insert(ID, id);
            }
            "KafkaMetaAdder" => {
                value.insert("topic-partition-offset", format!("{}-{partition}-{offset}", record.topic));
                value.extend(record.timestamp.map(|ms| ("CREATE_TIME".to_owned(), Bson::Int64(ms))));
            }
            "NullFieldValueRemover" => remove_nulls(value),
            "RenameByMapping" => {
                key.iter_mut().for_each(|key| self.rename("key", key));
                self.rename("value", value);
            }
            _ if processor.contains("Key") => {
                settings.projections[0].iter().zip(key).for_each(|(projection, key)| projection.apply(key))
            }
            _ => settings.projections[1].iter().for_each(|projection| projection.apply(value)),
        }
        Ok(())
    }

    fn projected(&self, mut document: Document) -> Document {
        self.settings.id_projection.iter().for_each(|projection| projection.apply(&mut document));
        document
    }

    fn id(&mut self, from: &Document) -> Result<Bson, Error> {
        let (strategy, SinkRecord { record, partition, offset, .. }) = (self.settings.id, self.consumed);
        let provided = || {
            from.get(ID)
                .filter(|id| **id != Bson::Null)
                .ok_or_else(|| Error::data(format!("{strategy} needs a field _id that is not null")))
        };
        let random = u128::from(self.rng.bits()) << 64 | u128::from(self.rng.bits());
        Ok(match strategy {
            "BsonOidStrategy" => {
                let [_, _, _, _, bytes @ ..] =
                    ((self.now_ms as u128 / 1000) << 64 | random >> 64).to_be_bytes();
                ObjectId::from_bytes(bytes).into()
            }
            "UuidStrategy" => {
                let uuid = Uuid::from_bytes(
                    (random & !(0xf << 76 | 0x3 << 62) | 0x4 << 76 | 0x2 << 62).to_be_bytes(),
                );
                if self.settings.uuid_format == "binary" { uuid.into() } else { uuid.to_string().into() }
            }
            "KafkaMetaDataStrategy" => format!("{}#{partition}#{offset}", record.topic).into(),
            _ if strategy.starts_with("UuidProvided") => match provided()? {
                Bson::Binary(binary) => binary.to_uuid().map_err(Error::data)?.into(),
                other => Uuid::parse_str(other.as_str().unwrap_or_default()).map_err(Error::data)?.into(),
            },
            _ if strategy.starts_with("Provided") => provided()?.clone(),
            _ => self.projected(from.clone()).into(),
        })
    }

    fn rename(&self, parent: &str, document: &mut Document) {
        for (name, mut value) in std::mem::take(document) {
            let path = format!("{parent}.{name}");
            let name = self
                .settings
                .renamings
                .iter()
                .find(|renaming| renaming.old_name == path)
                .map_or(name, |renaming| renaming.new_name.clone());
            value
                .as_document_mut()
                .into_iter()
                .for_each(|inner| self.rename(&format!("{parent}.{name}"), inner));
            document.insert(name, value);
        }
    }
}

fn remove_nulls(document: &mut Document) {
    *document = std::mem::take(document).into_iter().filter(|(_, value)| *value != Bson::Null).collect();
    for (_, value) in document.iter_mut() {
        let values =
            if let Bson::Array(elements) = value { &mut elements[..] } else { std::slice::from_mut(value) };
        values.iter_mut().filter_map(Bson::as_document_mut).for_each(remove_nulls);
    }
}
