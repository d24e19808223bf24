//! The columns that a record writes, and where their values are in it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use klamm_connect_api::{Data, Kind, Schema, Value};
use klamm_connect_database::{Dialect, TableName};
use klamm_wire::Str;

use super::config::{KeyMode, Options};
use crate::connection::Vendor;

/// PostgreSQL's limit. MySQL's is lower for InnoDB.
const COLUMNS_MAX: usize = 1600;

/// Records with equal shapes are written by the same statement.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Shape {
    pub(super) table: TableName,
    /// The key comes first.
    pub(super) fields: Vec<ShapeField>,
    pub(super) key_count: usize,
    /// Whether the record creates its row, but has placeholders. That happens when an update changes a key.
    pub(super) is_incomplete_creation: bool,
}

impl Shape {
    pub(super) fn key_columns(&self) -> impl Iterator<Item = &Str> {
        self.fields[..self.key_count].iter().map(|field| &field.column)
    }
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct ShapeField {
    pub(super) column: Str,
    pub(super) schema: Option<Schema>,
    /// The value is Debezium's placeholder for an unchanged one, so an existing row keeps its own.
    pub(super) is_unavailable: bool,
}

/// The structure of a key or a value.
#[derive(Clone, Debug)]
pub(super) enum Form {
    Absent,
    Struct(Schema),
    /// A JSON object without a schema, or a map.
    Map(Vec<Str>, Option<Schema>),
    Scalar(Option<Schema>),
}

impl Form {
    pub(super) fn of(data: &Data) -> Result<Self, String> {
        Ok(match (&data.value, &data.schema) {
            (Value::Null, _) => Self::Absent,
            (Value::Struct(_), Some(schema)) => Self::Struct(schema.clone()),
            (Value::Map(entries), schema) => {
                let name = |(name, _): &(Value, Value)| {
                    if let Value::String(name) = name { Some(name.clone()) } else { None }
                };
                let names = entries.iter().map(name).collect::<Option<_>>();
                Self::Map(names.ok_or("The keys of a map must be strings to become columns")?, schema.clone())
            }
            (_, schema) => Self::Scalar(schema.clone()),
        })
    }

    pub(super) fn matches(&self, data: &Data) -> bool {
        match (self, &data.value) {
            (Self::Absent, Value::Null) => true,
            (Self::Struct(schema), Value::Struct(_)) => data.schema.as_ref() == Some(schema),
            (Self::Map(names, schema), Value::Map(entries)) => {
                let same = |(name, (other, _)): (&Str, &(Value, Value))| other.as_str() == Some(name);
                names.len() == entries.len() && data.schema == *schema && names.iter().zip(entries).all(same)
            }
            (_, Value::Null | Value::Struct(_) | Value::Map(_)) => false,
            (Self::Scalar(schema), _) => data.schema == *schema,
            _ => false,
        }
    }

    /// The names and schemas of the fields, or `None` if it has none.
    fn fields(&self) -> Option<Vec<(Str, Option<Schema>)>> {
        match self {
            Self::Struct(schema) => Some(
                schema
                    .fields()
                    .iter()
                    .map(|field| (field.name.clone(), Some(field.schema.clone())))
                    .collect(),
            ),
            Self::Map(names, schema) => {
                let values = match schema.as_ref().map(Schema::kind) {
                    Some(Kind::Map(_, values)) => Some(values.clone().with_optional(true)),
                    _ => None,
                };
                Some(names.iter().map(|name| (name.clone(), values.clone())).collect())
            }
            Self::Absent | Self::Scalar(_) => None,
        }
    }
}

/// The place of a column's value.
#[derive(Clone, Copy, Debug)]
pub(super) enum Place {
    WholeKey,
    Key(usize),
    Value(usize),
}

/// The shape of the records of one topic that have these forms.
#[derive(Clone, Debug)]
pub(super) struct Layout {
    pub(super) key: Form,
    pub(super) value: Form,
    /// Only the key is read.
    pub(super) is_delete: bool,
    pub(super) shape: Arc<Shape>,
    pub(super) places: Vec<Place>,
}

type Located = (Str, Option<Schema>, Place);

impl Layout {
    pub(super) fn new(
        options: &Options,
        (topic, table): (&str, TableName),
        (key, value): (Form, Form),
        is_delete: bool,
    ) -> Result<Self, String> {
        let mut located = key_fields(options, &key, &value)?;
        let key_count = located.len();
        if !is_delete {
            let fields = value.fields().ok_or(
                "The value is neither a struct nor a JSON object. Check value.converter, or wrap the value with HoistField",
            )?;
            let keys: BTreeSet<Str> = located.iter().map(|(name, ..)| name.clone()).collect();
            let others = fields.into_iter().enumerate();
            let others =
                others.filter(|(_, (name, _))| !keys.contains(name) && options.filter.keeps(topic, name));
            located.extend(others.map(|(index, (name, schema))| (name, schema, Place::Value(index))));
        }
        let places = located.iter().map(|(.., place)| *place).collect();
        let fields: Vec<_> =
            located.into_iter().map(|(name, schema, _)| field(options, &name, schema)).collect();
        check_columns(options.connection.dialect(), &fields)?;
        Ok(Self {
            key,
            value,
            is_delete,
            shape: Arc::new(Shape { table, fields, key_count, is_incomplete_creation: false }),
            places,
        })
    }
}

fn field(options: &Options, name: &Str, schema: Option<Schema>) -> ShapeField {
    let original = schema.as_ref().and_then(|schema| parameter(schema, "__debezium.source.column.name"));
    let name = original.filter(|_| options.vendor == Vendor::Debezium).unwrap_or(name);
    ShapeField { column: options.naming.column(name), schema, is_unavailable: false }
}

pub(super) fn parameter<'a>(schema: &'a Schema, name: &str) -> Option<&'a Str> {
    schema.parameters().iter().find(|(known, _)| **known == *name).map(|(_, value)| value)
}

fn key_fields(options: &Options, key: &Form, value: &Form) -> Result<Vec<Located>, String> {
    let (setting, wanted) = (options.key_fields_key(), &options.key_fields);
    let (form, part, place): (_, _, fn(usize) -> Place) = match options.key_mode {
        KeyMode::None => return Ok(Vec::new()),
        KeyMode::RecordValue => (value, "value", Place::Value),
        KeyMode::RecordHeader => (key, "headers", Place::Key),
        KeyMode::Kafka | KeyMode::RecordKey => (key, "key", Place::Key),
    };
    let fields = match (form, &wanted[..]) {
        (Form::Scalar(schema), [name]) if options.key_mode == KeyMode::RecordKey => {
            return Ok(vec![(name.as_str().into(), schema.clone(), Place::WholeKey)]);
        }
        (Form::Scalar(_), _) if options.key_mode == KeyMode::RecordKey => {
            return Err(format!("The key is not a struct, so {setting} must name exactly one column for it"));
        }
        _ => form.fields().filter(|fields| !fields.is_empty()),
    };
    let fields = fields
        .ok_or_else(|| format!("The record has no fields in its {part}, which the primary key needs"))?;
    let all = fields.into_iter().enumerate().map(|(index, (name, schema))| (name, schema, place(index)));
    if wanted.is_empty() {
        return Ok(all.collect());
    }
    let mut by_name: BTreeMap<Str, Located> = all.map(|located| (located.0.clone(), located)).collect();
    let missing = |name| format!("The field {name} of {setting} is not in the {part} of the record");
    wanted.iter().map(|name| by_name.remove(name.as_str()).ok_or_else(|| missing(name))).collect()
}

fn check_columns(dialect: Dialect, fields: &[ShapeField]) -> Result<(), String> {
    if !(1..=COLUMNS_MAX).contains(&fields.len()) {
        return Err(format!(
            "The record has {} fields to write, and must have 1 to {COLUMNS_MAX}",
            fields.len()
        ));
    }
    let mut seen = BTreeSet::new();
    for field in fields {
        dialect.check_name(&field.column)?;
        if !seen.insert(column_identity(dialect, &field.column)) {
            return Err(format!("Two fields have the column name \"{}\"", field.column.escape_debug()));
        }
    }
    Ok(())
}

/// MySQL compares the names of columns without case.
pub(super) fn column_identity(dialect: Dialect, name: &Str) -> Str {
    if dialect == Dialect::MySql { name.to_lowercase().into() } else { name.clone() }
}
