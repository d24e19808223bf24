//! What a batch of records means for a table.

use std::sync::Arc;

use klamm_connect_api::{Error, Record, SinkRecord, Value};
use klamm_service::Str;

use crate::config::Settings;
use crate::datum::{View, is_same};
use crate::evolution::Evolution;
use crate::metadata::{
    Commit, Creation, Metadata, Requirement, Spec, SpecField, TableSchema, Update, leaves,
};

pub(crate) enum Change<'a> {
    Write(View<'a>),
    /// It has at least the id columns.
    Delete(View<'a>),
}

impl<'a> Change<'a> {
    pub(crate) fn of(settings: &Settings, record: &'a Record) -> Result<Self, Error> {
        let value = View::from(&record.value);
        if value.value.is_null() {
            return Ok(Self::Delete((&record.key).into()));
        }
        if !value.is_object() {
            return Err(Error::data(format!(
                "The value must be a struct or a map, not of type {}",
                value.value.type_name()
            )));
        }
        if !settings.upserts() {
            return Ok(Self::Write(value));
        }

        let is_envelope = value.get("source").is_object() && value.members().any(|(name, _)| name == "after");
        let (row, deleted) =
            (if is_envelope { value.get("after") } else { value }, value.get("__deleted").value);
        match value.get(if is_envelope { "op" } else { &settings.operation_field }).value.as_str() {
            Some("d" | "D") => Ok(Self::Delete(if is_envelope { value.get("before") } else { value })),
            _ if *deleted == Value::Boolean(true) || deleted.as_str() == Some("true") => {
                Ok(Self::Delete(value))
            }
            _ if !row.is_object() => Err(Error::data(
                "The change event has no row. A truncation cannot be applied, and a document needs ExtractNewDocumentState",
            )),
            _ => match row.members().find(|(_, field)| settings.placeholder.matches(field.value)) {
                Some((name, _)) => Err(Error::data(format!(
                    "The event lacks the unchanged TOAST value of {name}. Set the source table's REPLICA IDENTITY to FULL"
                ))),
                None => Ok(Self::Write(row)),
            },
        }
    }
}

#[derive(Debug)]
pub(crate) struct Batch {
    pub(crate) settings: Arc<Settings>,
    pub(crate) connector: Str,
    pub(crate) table: String,
    pub(crate) records: Vec<SinkRecord>,
}

impl Batch {
    /// Returns the last column id.
    fn evolve(&self, schema: &mut TableSchema, last_id: i32) -> Result<i32, Error> {
        let keeps_required = last_id == 0 && !self.settings.forces_optional;
        let (mut evolution, mut last) = (
            Evolution {
                last_id,
                keeps_required,
                ignores_case: self.settings.ignores_case,
                identifiers: &schema.identifier_field_ids,
            },
            None,
        );
        for consumed in &self.records {
            if let Ok(Change::Write(row)) = Change::of(&self.settings, &consumed.record)
                && (matches!(row.value, Value::Map(_)) || row.schema != last)
            {
                evolution.merge(&mut schema.fields, row)?;
                (evolution.keeps_required, last) = (false, row.schema);
            }
        }
        Ok(evolution.last_id)
    }

    /// `None` if no record has a column.
    pub(crate) fn creation(&self) -> Result<Option<Creation>, Error> {
        let mut schema = TableSchema::default();
        if self.evolve(&mut schema, 0)? == 0 {
            return Ok(None);
        }
        schema.identifier_field_ids = self.id_columns(&schema)?;
        schema
            .fields
            .iter_mut()
            .for_each(|column| column.required |= schema.identifier_field_ids.contains(&column.id));

        let (sources, mut spec) = (leaves(&schema.fields), Spec::default());
        for ((name, transform), field_id) in self.settings.table(&self.table).partitioning.iter().zip(1000..)
        {
            let source =
                sources.iter().find(|leaf| leaf.name == *name && transform.result(leaf.kind).is_some());
            let source = source.ok_or_else(|| {
                Error::config(format!(
                    "The records have no field {name} of a type for the partition transform {}",
                    String::from(*transform)
                ))
            })?;
            spec.fields.push(SpecField {
                source_id: source.id,
                field_id,
                name: transform.field_name(name),
                transform: *transform,
            });
        }
        Ok(Some(Creation {
            name: self.table.rsplit('.').next().unwrap_or_default().into(),
            schema,
            partition_spec: spec,
            properties: self.settings.properties.clone(),
        }))
    }

    /// `None` if the schema stays.
    pub(crate) fn evolution(&self, table: &Metadata) -> Result<Option<Commit>, Error> {
        let mut schema = table.schema()?.clone();
        let last_column_id =
            if self.settings.evolves { self.evolve(&mut schema, table.last_column_id)? } else { 0 };
        if schema == *table.schema()? {
            return Ok(None);
        }

        schema.schema_id =
            table.schemas.iter().map(|schema| schema.schema_id.saturating_add(1)).max().unwrap_or_default();
        let requirements = vec![
            Requirement::Table { uuid: table.table_uuid.clone() },
            Requirement::Schema { current_schema_id: table.current_schema_id },
            Requirement::Columns { last_assigned_field_id: table.last_column_id },
        ];
        Ok(Some(Commit {
            requirements,
            updates: vec![
                Update::AddSchema { schema, last_column_id },
                Update::SetCurrentSchema { schema_id: -1 },
            ],
        }))
    }

    /// Their ids, in the order of the schema. There are none without upserts.
    pub(crate) fn id_columns(&self, schema: &TableSchema) -> Result<Vec<i32>, Error> {
        if !self.settings.upserts() {
            return Ok(Vec::new());
        }
        let mut names: Vec<&str> =
            self.settings.table(&self.table).id_columns.iter().map(String::as_str).collect();
        if names.is_empty() {
            let name = |id: &i32| {
                schema
                    .fields
                    .iter()
                    .find(|column| column.id == *id)
                    .map_or("a nested column", |column| &column.name)
            };
            names = schema.identifier_field_ids.iter().map(name).collect();
        }
        if names.is_empty() {
            let key = self
                .records
                .iter()
                .map(|consumed| View::from(&consumed.record.key))
                .find(|key| key.is_object());
            names = key.into_iter().flat_map(View::members).map(|(name, _)| name).collect();
        }

        let columns = leaves(&schema.fields).into_iter().filter(|leaf| leaf.path.len() == 1);
        let ids: Vec<i32> = columns
            .filter(|leaf| names.iter().any(|name| is_same(name, &leaf.name, self.settings.ignores_case)))
            .map(|leaf| leaf.id)
            .collect();
        if ids.is_empty() || ids.len() != names.len() {
            return Err(Error::config(format!(
                "Upserts need id columns that are primitive and not nested, but has [{}]. Set iceberg.tables.default-id-columns",
                names.join(", ")
            )));
        }
        Ok(ids)
    }
}
