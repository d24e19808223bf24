//! A table with the decoders of its columns.

use klamm_connect_api::{Error, Kind, Value};
use klamm_connect_database::Column as ResultColumn;
use klamm_wire::Str;

use super::catalog::{Attribute, Captured, Description, Server};
use super::config::Settings;
use super::pgoutput::{Cell, RelationColumn, RelationMessage};
use super::types::{Codec, Resolver};
use crate::debezium::{Column, Failures, Table, TableId};

#[derive(Clone, Debug)]
struct Decoder {
    codec: Codec,
    /// What a required column shows if its value is not known: its default, or the zero of its type.
    filler: Value,
}

#[derive(Clone, Debug)]
pub(super) struct Relation {
    table: Table,
    columns: Vec<Column>,
    pub(super) key: Vec<Str>,
    /// `None` for a column that is not needed.
    decoders: Vec<Option<Decoder>>,
}

impl Relation {
    /// A table as the catalog describes it.
    pub(super) fn current(
        settings: &Settings,
        server: &Server,
        table: &Captured,
        description: &Description,
    ) -> Result<Self, Error> {
        let attributes = description.columns(table.oid);
        let resolver = Resolver::new(settings, server, &description.types);
        Self::new(settings, table.id.clone(), attributes, key_of(attributes), &resolver)
    }

    /// A table as it was at a point of the log. Nullability and defaults are not in the log, and come from the present catalog.
    pub(super) fn historic(
        settings: &Settings,
        server: &Server,
        message: &RelationMessage<'_>,
        description: &Description,
    ) -> Result<Self, Error> {
        let present = description.columns(message.oid);
        let attribute = |column: &RelationColumn<'_>| {
            let known = present.iter().find(|it| &*it.name == column.name);
            Attribute {
                name: column.name.into(),
                type_oid: column.type_oid,
                modifier: column.modifier,
                is_optional: known
                    .map_or(!(column.is_identity && message.has_default_identity), |it| it.is_optional),
                default: known.filter(|it| it.type_oid == column.type_oid).and_then(|it| it.default.clone()),
                key_position: None,
            }
        };
        let attributes: Vec<Attribute> = message.columns.iter().map(attribute).collect();
        let id = TableId { namespace: message.namespace.into(), name: message.name.into() };
        let resolver = Resolver::new(settings, server, &description.types);
        Self::new(settings, id, &attributes, historic_key(message, key_of(present)), &resolver)
    }

    fn new(
        settings: &Settings,
        id: TableId,
        attributes: &[Attribute],
        key: Vec<Str>,
        resolver: &Resolver<'_>,
    ) -> Result<Self, Error> {
        let (columns, codecs): (Vec<Column>, Vec<Option<Codec>>) =
            attributes.iter().map(|it| resolver.column(it)).unzip();
        let table = Table::new(&settings.options, id, &columns, &key, &settings.source)?;
        let decoder = |(index, codec): (usize, Option<Codec>)| {
            let codec = codec.filter(|_| table.needs(index))?;
            let default = columns[index].schema.as_ref().ok()?.default_value().cloned();
            Some(Decoder { filler: default.unwrap_or_else(|| codec.filler()), codec })
        };
        let decoders = codecs.into_iter().enumerate().map(decoder).collect();
        Ok(Self { table, columns, key, decoders })
    }

    pub(super) fn id(&self) -> &TableId {
        &self.table.id
    }

    pub(super) fn table(&self) -> &Table {
        &self.table
    }

    pub(super) fn width(&self) -> usize {
        self.columns.len()
    }

    pub(super) fn needed_columns(&self) -> impl Iterator<Item = &Str> {
        self.columns
            .iter()
            .zip(&self.decoders)
            .filter(|(_, decoder)| decoder.is_some())
            .map(|(column, _)| &column.name)
    }

    /// For each column, its position in a result.
    pub(super) fn positions_in(&self, result: &[ResultColumn]) -> Vec<Option<usize>> {
        self.columns.iter().map(|column| result.iter().position(|it| it.name == column.name)).collect()
    }

    /// Converts one cell for each column.
    pub(super) fn row<'a>(
        &mut self,
        settings: &Settings,
        failures: &mut Failures,
        cells: impl Iterator<Item = Cell<'a>>,
    ) -> Result<Vec<Value>, Error> {
        let mut is_relaxed = false;
        let row = self.convert(settings, failures, cells, &mut is_relaxed);
        if is_relaxed {
            self.table =
                Table::new(&settings.options, self.id().clone(), &self.columns, &self.key, &settings.source)?;
        }
        row
    }

    /// Sets `is_relaxed` if a column has become optional, also if a later one fails.
    fn convert<'a>(
        &mut self,
        settings: &Settings,
        failures: &mut Failures,
        cells: impl Iterator<Item = Cell<'a>>,
        is_relaxed: &mut bool,
    ) -> Result<Vec<Value>, Error> {
        let mut row = Vec::with_capacity(self.columns.len());
        for ((cell, decoder), column) in cells.zip(&self.decoders).zip(&mut self.columns) {
            let value = match (decoder, cell) {
                (None, _) => Ok(Value::Null),
                (Some(decoder), Cell::Text(bytes)) => decoder.codec.decode_bytes(bytes),
                (Some(decoder), Cell::Unchanged) => decoder.codec.unavailable(&settings.options.placeholder),
                (Some(decoder), Cell::Absent) if !column.is_optional => Ok(decoder.filler.clone()),
                (Some(_), Cell::Absent | Cell::Null) => Ok(Value::Null),
            };
            let value = match value.map_err(|reason| self.table.invalid_value(row.len(), reason)) {
                // A null would merge different keys, or overwrite an unchanged value.
                Err(error) if cell != Cell::Unchanged && !self.table.is_key(row.len()) => {
                    failures.replace_value(error).map(|()| Value::Null)
                }
                result => result,
            }?;
            *is_relaxed |= match &value {
                Value::Array(elements) => admit_nulls(column, elements),
                // The value is replaced, or the column has become NOT NULL since this change.
                Value::Null => decoder.is_some() && !std::mem::replace(&mut column.is_optional, true),
                _ => false,
            };
            row.push(value);
        }
        Ok(row)
    }
}

/// Makes the elements of an array optional if one is null. Returns whether that has changed the column.
fn admit_nulls(column: &mut Column, elements: &[Value]) -> bool {
    let Ok(schema) = &mut column.schema else { return false };
    match schema.kind() {
        Kind::Array(element) if !element.is_optional() && elements.iter().any(Value::is_null) => {
            *schema = schema.with_kind(Kind::Array(element.clone().with_optional(true)));
            true
        }
        _ => false,
    }
}

fn key_of(attributes: &[Attribute]) -> Vec<Str> {
    let mut key: Vec<_> =
        attributes.iter().filter_map(|it| Some((it.key_position?, it.name.clone()))).collect();
    key.sort();
    key.into_iter().map(|(_, name)| name).collect()
}

/// The log has the columns of the primary key if that is the replica identity, but not their order.
fn historic_key(message: &RelationMessage<'_>, present: Vec<Str>) -> Vec<Str> {
    let identity = message.columns.iter().filter(|column| column.is_identity && message.has_default_identity);
    let mut key: Vec<Str> = identity.map(|column| column.name.into()).collect();
    key.sort_by_key(|name| present.iter().position(|it| it == name).unwrap_or(usize::MAX));
    let existed = |name: &Str| message.columns.iter().any(|column| column.name == &**name);
    if key.is_empty() && present.iter().all(existed) { present } else { key }
}
