//! The rows of a table that change while a chunk is read and held.

use std::collections::BTreeMap;

use klamm_connect_api::{Kind, Record, Schema, SourceRecord, Value};
use klamm_connect_database::Placeholder;
use klamm_wire::Str;

/// With more changed rows, the chunk is read again.
const KEYS_MAX: usize = 100_000;
const AFTER: usize = 1;

#[derive(Clone, Debug)]
enum Changed {
    /// An event had the whole row, or its deletion.
    Whole,
    /// The events lacked unchanged TOAST values, so consumers still need the row. These are the values that they had.
    Partly(BTreeMap<Str, (Kind, Value)>),
}

#[derive(Clone, Debug)]
pub(super) struct Window {
    topic: Str,
    key: Option<Schema>,
    changed: BTreeMap<String, Changed>,
    is_usable: bool,
}

impl Window {
    pub(super) fn new(topic: Str) -> Self {
        Self { topic, key: None, changed: BTreeMap::new(), is_usable: true }
    }

    pub(super) fn observe(&mut self, record: &Record, placeholder: &Placeholder) {
        let (Value::Struct(envelope), Some(schema)) = (&record.value.value, &record.value.schema) else {
            return;
        };
        if record.topic != self.topic || !self.is_usable {
            return;
        }
        let Some(key) = &record.key.schema else {
            let is_truncation = envelope[..=AFTER].iter().all(Value::is_null);
            self.is_usable = !is_truncation;
            return;
        };
        self.is_usable =
            self.changed.len() < KEYS_MAX && has_same_types(self.key.get_or_insert_with(|| key.clone()), key);

        let changed =
            self.changed.entry(format!("{:?}", record.key.value)).or_insert(Changed::Partly(BTreeMap::new()));
        match (&envelope[AFTER], &mut *changed) {
            (Value::Struct(row), Changed::Partly(known))
                if row.iter().any(|value| placeholder.matches(value)) =>
            {
                let cells = schema.fields()[AFTER]
                    .schema
                    .fields()
                    .iter()
                    .zip(row)
                    .filter(|(_, value)| !placeholder.matches(value));
                known.extend(cells.map(|(field, value)| {
                    (field.name.clone(), (field.schema.kind().clone(), value.clone()))
                }));
            }
            _ => *changed = Changed::Whole,
        }
    }

    /// The records of a chunk as they are after the changes. `None` if the chunk must be read again.
    pub(super) fn reconcile(&self, records: Vec<SourceRecord>) -> Option<Vec<SourceRecord>> {
        let keys = self.key.as_ref().zip(records.first().and_then(|first| first.record.key.schema.as_ref()));
        if !self.is_usable || keys.is_some_and(|(streamed, read)| !has_same_types(streamed, read)) {
            return None;
        }

        let mut kept = Vec::with_capacity(records.len());
        for mut read in records {
            match self.change_of(&read.record) {
                Some(Changed::Whole) => continue,
                Some(Changed::Partly(known)) => overlay(&mut read.record, known)?,
                None => {}
            }
            kept.push(read);
        }
        Some(kept)
    }

    fn change_of(&self, record: &Record) -> Option<&Changed> {
        self.key.as_ref().and_then(|_| self.changed.get(&format!("{:?}", record.key.value)))
    }
}

fn has_same_types(one: &Schema, other: &Schema) -> bool {
    one.fields()
        .iter()
        .map(|field| field.schema.kind())
        .eq(other.fields().iter().map(|field| field.schema.kind()))
}

/// `None` if the definition of the table has changed.
fn overlay(record: &mut Record, known: &BTreeMap<Str, (Kind, Value)>) -> Option<()> {
    let Value::Struct(envelope) = &mut record.value.value else { return None };
    let (Value::Struct(row), schema) =
        (&mut envelope[AFTER], &record.value.schema.as_ref()?.fields()[AFTER].schema)
    else {
        return None;
    };
    for (name, (kind, value)) in known {
        let index = schema.position(name)?;
        let column = &schema.fields()[index].schema;
        row[index] =
            (column.kind() == kind && (column.is_optional() || !value.is_null())).then(|| value.clone())?;
    }
    Some(())
}
