//! The events of `include.schema.changes`.

use klamm_connect_api::{Data, Error, Field, Kind, Record, Schema, Value};
use klamm_wire::Str;

use super::catalog::{Catalog, Outcome};
use super::cells::big_endian;
use super::definition::{ColumnDefinition, DataType, Literal, TableDefinition};
use super::history::Entry;
use super::output::{Output, Provenance, text};
use crate::debezium::{TableId, optional, required, types};

const ONLY_CAPTURED: &str = "schema.history.internal.store.only.captured.tables.ddl";

#[derive(Clone, Debug)]
pub(super) struct SchemaChanges {
    key: Schema,
    value: Schema,
}

impl SchemaChanges {
    pub(super) fn new(out: &Output) -> Option<Self> {
        let value = vec![
            Field::new("source", out.source.clone()),
            required("ts_ms", Kind::Int64),
            optional("databaseName", Kind::String),
            optional("schemaName", Kind::String),
            optional("ddl", Kind::String),
            required("tableChanges", Kind::Array(change_schema())),
        ];
        out.setup.options.settings.boolean("include.schema.changes").then(|| Self {
            key: named("mysql.SchemaChangeKey", vec![required("databaseName", Kind::String)]),
            value: named("mysql.SchemaChangeValue", value),
        })
    }

    /// Appends the event for one outcome of a statement. `catalog` is the one after it.
    pub(super) fn emit(
        &self,
        out: &mut Output,
        (entry, outcome): (&Entry, &Outcome),
        catalog: &Catalog,
        from: &Provenance,
        now_ms: i64,
    ) -> Result<(), Error> {
        let (database, change) = match outcome {
            Outcome::Database(name) => (name, None),
            Outcome::Created(id) => (&id.namespace, Some(("CREATE", id))),
            Outcome::Altered(id) => (&id.namespace, Some(("ALTER", id))),
            Outcome::Dropped(id) => (&id.namespace, Some(("DROP", id))),
        };
        let is_captured = change.map_or(Ok(false), |(_, id)| out.setup.captures(id))?;
        if !is_captured && out.setup.options.settings.boolean(ONLY_CAPTURED) {
            return Ok(());
        }
        let mut source = out.source(from, database, change.map(|(_, id)| &id.name), 0);
        if let Some(at) = out.source.position("snapshot").filter(|_| entry.position.is_in_snapshot) {
            source[at] = "true".into();
        }
        let value = vec![
            Value::Struct(source),
            Value::Int64(now_ms),
            Value::String(database.clone()),
            Value::Null,
            Value::String(entry.sql.clone()),
            Value::Array(change.map(|(kind, id)| table_change(kind, id, catalog)).into_iter().collect()),
        ];
        let key = Data::new(self.key.clone(), Value::Struct(vec![Value::String(database.clone())]));
        let value = Data::new(self.value.clone(), Value::Struct(value));
        let mut record = Record::new(out.setup.options.prefix.clone(), key, value);
        (record.partition, record.headers) = (Some(0), out.emitter.context.clone());
        out.records.push(out.emitter.wrap(record));
        Ok(())
    }
}

fn named(name: &str, fields: Vec<Field>) -> Schema {
    types::named(Kind::Struct(fields), &format!("io.debezium.connector.{name}"))
}

fn change_schema() -> Schema {
    let strings = || Kind::Array(Schema::new(Kind::String));
    let column = vec![
        required("name", Kind::String),
        required("jdbcType", Kind::Int32),
        optional("nativeType", Kind::Int32),
        required("typeName", Kind::String),
        optional("typeExpression", Kind::String),
        optional("charsetName", Kind::String),
        optional("length", Kind::Int32),
        optional("scale", Kind::Int32),
        required("position", Kind::Int32),
        optional("optional", Kind::Boolean),
        optional("autoIncremented", Kind::Boolean),
        optional("generated", Kind::Boolean),
        optional("comment", Kind::String),
        optional("defaultValueExpression", Kind::String),
        optional("enumValues", strings()),
    ];
    let table = vec![
        optional("defaultCharsetName", Kind::String),
        optional("primaryKeyColumnNames", strings()),
        required("columns", Kind::Array(named("schema.Column", column))),
        optional("comment", Kind::String),
    ];
    let table = Field::new("table", named("schema.Table", table).with_optional(true));
    named("schema.Change", vec![required("type", Kind::String), required("id", Kind::String), table])
}

fn table_change(kind: &str, id: &TableId, catalog: &Catalog) -> Value {
    let quoted = [&id.namespace, &id.name].map(|name| format!("\"{}\"", name.replace('"', "\"\""))).join(".");
    let table = catalog.table(id).map_or(Value::Null, |table| table_value(&table));
    Value::Struct(vec![kind.into(), quoted.as_str().into(), table])
}

fn table_value(table: &TableDefinition) -> Value {
    let key = table.key.iter().cloned().map(Value::String).collect();
    let columns =
        table.columns.iter().zip(1..).map(|(column, position)| column_value(column, position)).collect();
    Value::Struct(vec![
        Value::String(table.charset.clone()),
        Value::Array(key),
        Value::Array(columns),
        Value::Null,
    ])
}

fn column_value(column: &ColumnDefinition, position: i32) -> Value {
    let number =
        |number: Option<i64>| number.and_then(|it| it.try_into().ok()).map_or(Value::Null, Value::Int32);
    let quoted = |label: &Str| Value::String(format!("'{}'", label.replace('\'', "''")).into());
    let labels: Vec<Value> = column.labels.iter().map(quoted).collect();
    let default = match &column.default {
        Some(Literal::Text(text)) => Value::String(text.clone()),
        Some(Literal::Binary(bytes)) if column.kind == DataType::Bit => {
            Value::String(format!("{:b}", big_endian(bytes)).into())
        }
        _ => Value::Null,
    };
    Value::Struct(vec![
        Value::String(column.name.clone()),
        Value::Int32(jdbc_type(column)),
        Value::Null,
        Value::String(column.type_name()),
        Value::String(column.type_name()),
        text(column.charset.as_ref()),
        number(column.reported_length()),
        number(column.scale.map(i64::from)),
        Value::Int32(position),
        Value::Boolean(column.is_optional),
        Value::Boolean(column.is_generated),
        Value::Boolean(column.is_generated),
        Value::Null,
        default,
        if labels.is_empty() { Value::Null } else { Value::Array(labels) },
    ])
}

/// The constant of `java.sql.Types`.
fn jdbc_type(column: &ColumnDefinition) -> i32 {
    match column.kind {
        DataType::Integer(1) => -6,
        DataType::Integer(2) => 5,
        DataType::Integer(8) => -5,
        DataType::Integer(_) | DataType::Year => 4,
        DataType::Boolean => 16,
        DataType::Float => 6,
        DataType::Double if column.spelling == "FLOAT" => 6,
        DataType::Double => 8,
        DataType::Decimal if column.spelling == "NUMERIC" => 2,
        DataType::Decimal => 3,
        DataType::Bit => -7,
        DataType::Date => 91,
        DataType::Time => 92,
        DataType::DateTime => 93,
        DataType::Timestamp => 2014,
        DataType::Char if column.spelling.starts_with('N') => -15,
        DataType::VarChar if column.spelling.starts_with('N') => -9,
        DataType::Char | DataType::Enum | DataType::Set => 1,
        DataType::VarChar | DataType::Text => 12,
        DataType::Binary => -2,
        DataType::VarBinary => -3,
        DataType::Blob => 2004,
        DataType::Json | DataType::Point | DataType::Geometry | DataType::Vector => 1111,
    }
}
