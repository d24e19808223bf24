//! The topic and the schemas of a table.

use std::collections::BTreeSet;
use std::fmt;

use klamm_connect_api::{Data, Error, Field, Kind, Schema, Value};
use klamm_connect_database::Placeholder;
use klamm_wire::Str;

use super::emitter;
use super::failures::CONVERTING;
use super::mapper::Mapper;
use super::options::Options;

/// The qualified name of a table.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TableId {
    /// PostgreSQL's schema, or MySQL's database.
    pub(crate) namespace: Str,
    pub(crate) name: Str,
}

impl fmt::Display for TableId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.namespace, self.name)
    }
}

/// The SQL type of a column, as `column.propagate.source.type` reports it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SourceType {
    pub(crate) name: Str,
    pub(crate) length: Option<i64>,
    pub(crate) scale: Option<i64>,
}

/// A column, as a connector describes it.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Column {
    pub(crate) name: Str,
    /// With its default value. The error completes a sentence about the column, and matters only if the column is captured.
    pub(crate) schema: Result<Schema, String>,
    pub(crate) is_optional: bool,
    pub(crate) source_type: SourceType,
}

/// A captured table. A *row* has one value for each of its columns, which is null for those that are not needed.
#[derive(Clone, Debug)]
pub(crate) struct Table {
    pub(crate) id: TableId,
    pub(super) qualified_name: Str,
    pub(super) topic: Str,
    pub(super) envelope: Schema,
    key: Option<Schema>,
    key_columns: Vec<usize>,
    /// For each column, whether values contain it.
    in_value: Vec<bool>,
    has_all_columns: bool,
    mappers: Vec<(usize, Mapper)>,
    column_names: Vec<Str>,
    placeholder: Placeholder,
    /// Why columns are left out although the filters admit them.
    pub(super) omissions: Vec<Str>,
}

impl Table {
    /// `primary_key` has the names of columns, and `source` comes from [`source_schema`](super::source_schema).
    pub(crate) fn new(
        options: &Options,
        id: TableId,
        columns: &[Column],
        primary_key: &[Str],
        source: &Schema,
    ) -> Result<Self, Error> {
        let (mut fields, mut in_value, mut mappers) = (Vec::new(), Vec::new(), Vec::new());
        let mut omissions = Vec::new();
        for (index, column) in columns.iter().enumerate() {
            in_value.push(
                options.signals.is_table(&id) || options.columns.admits(&format!("{id}.{}", column.name))?,
            );
            if let (Err(reason), true, false) =
                (&column.schema, in_value[index], options.settings.is(CONVERTING, "fail"))
            {
                omissions.push(refusal(&id, column, reason).message.into());
                in_value[index] = false;
            }
            if in_value[index] {
                let (field, mapper) = value_field(options, &id, column)?;
                fields.push(field);
                mappers.extend(mapper.map(|mapper| (index, mapper)));
            }
        }
        let key_columns = key_columns(options, &id, columns, primary_key)?;
        let key_fields: Vec<Field> = key_columns
            .iter()
            .map(|index| field(options, &id, &columns[*index]))
            .collect::<Result<_, _>>()?;
        let topic = options.topic(&id);
        let name = |suffix: &str| Some(options.schema_names.schema_name(&format!("{topic}.{suffix}")).into());
        let value = structure(&id, fields)?.with_optional(true).with_name(name("Value"));
        Ok(Self {
            qualified_name: id.to_string().into(),
            envelope: emitter::envelope_schema(&value, source).with_name(name("Envelope")),
            key: Some(structure(&id, key_fields)?.with_name(name("Key"))).filter(|_| !key_columns.is_empty()),
            key_columns,
            has_all_columns: in_value.iter().all(|is_in| *is_in),
            in_value,
            mappers,
            placeholder: options.placeholder.clone(),
            omissions,
            column_names: columns.iter().map(|column| column.name.clone()).collect(),
            topic,
            id,
        })
    }

    /// Whether a column is in the key or in the value.
    pub(crate) fn needs(&self, column: usize) -> bool {
        self.in_value[column] || self.is_key(column)
    }

    pub(crate) fn is_key(&self, column: usize) -> bool {
        self.key_columns.contains(&column)
    }

    /// The failure for a value that cannot be converted. `reason` completes a sentence about the value.
    pub(crate) fn invalid_value(&self, column: usize, reason: impl fmt::Display) -> Error {
        Error::data(format!("A value in column {} of table {} {reason}", self.column_names[column], self.id))
    }

    pub(super) fn key(&self, row: &[Value]) -> Data {
        let values = || Value::Struct(self.key_columns.iter().map(|index| row[*index].clone()).collect());
        self.key.as_ref().map_or_else(Data::default, |schema| Data::new(schema.clone(), values()))
    }

    pub(super) fn has_same_key(&self, one: &[Value], other: &[Value]) -> bool {
        self.key_columns.iter().all(|index| one[*index] == other[*index])
    }

    pub(super) fn value(&self, mut row: Vec<Value>) -> Value {
        assert_eq!(row.len(), self.in_value.len(), "a row has one value for each column");
        for (index, mapper) in &self.mappers {
            // A sink would store a part of the placeholder.
            if matches!(mapper, Mapper::Mask(_)) || !self.placeholder.matches(&row[*index]) {
                mapper.apply(&mut row[*index]);
            }
        }
        if !self.has_all_columns {
            let mut in_value = self.in_value.iter();
            row.retain(|_| in_value.next() == Some(&true));
        }
        Value::Struct(row)
    }
}

fn refusal(id: &TableId, column: &Column, reason: &str) -> Error {
    Error::new(format!("The column {} of table {id} {reason}", column.name))
}

fn field(options: &Options, id: &TableId, column: &Column) -> Result<Field, Error> {
    let schema = column.schema.clone().map_err(|reason| refusal(id, column, &reason))?;
    Ok(Field::new(options.field_names.field_name(&column.name), schema.with_optional(column.is_optional)))
}

fn value_field(options: &Options, id: &TableId, column: &Column) -> Result<(Field, Option<Mapper>), Error> {
    let Field { name, schema } = field(options, id, column)?;
    let (qualified, source_type) = (format!("{id}.{}", column.name), &column.source_type);
    let mut parameters = schema.parameters().to_vec();
    let mut mapper = options.mappers.find(&qualified)?;
    if let Some(found) = mapper {
        let parameter =
            found.parameter(&schema, source_type.length).map_err(|it| refusal(id, column, &it))?;
        mapper = mapper.filter(|_| parameter.is_some());
        parameters.extend(parameter);
    } else if options.typed_columns.matches(&qualified)?
        || options.typed_types.matches(&format!("{id}.{}", source_type.name))?
    {
        let described = [
            ("type", Some(source_type.name.to_uppercase())),
            ("length", source_type.length.map(|length| length.to_string())),
            ("scale", source_type.scale.map(|scale| scale.to_string())),
            ("name", Some(column.name.to_string())),
        ];
        parameters.extend(described.into_iter().filter_map(|(key, value)| {
            Some((Str::from(format!("__debezium.source.column.{key}")), Str::from(value?)))
        }));
    }
    Ok((Field::new(name, schema.with_parameters(parameters)), mapper.cloned()))
}

/// Those of `message.key.columns`, or else the primary key.
fn key_columns(
    options: &Options,
    id: &TableId,
    columns: &[Column],
    primary_key: &[Str],
) -> Result<Vec<usize>, Error> {
    let mut chosen = Vec::new();
    for (index, column) in columns.iter().enumerate() {
        chosen.extend(
            options.key_columns.position(&format!("{id}.{}", column.name))?.map(|rank| (rank, index)),
        );
    }
    chosen.sort_unstable();
    if chosen.is_empty() {
        let position = |name: &Str| {
            let found = columns.iter().position(|column| column.name == *name);
            found.ok_or_else(|| Error::new(format!("The changes of table {id} lack its key column {name}")))
        };
        return primary_key.iter().map(position).collect();
    }
    Ok(chosen.into_iter().map(|(_, index)| index).collect())
}

fn structure(id: &TableId, fields: Vec<Field>) -> Result<Schema, Error> {
    let mut names = BTreeSet::new();
    if let Some(Field { name, .. }) = fields.iter().find(|field| !names.insert(field.name.clone())) {
        return Err(Error::new(format!(
            "Two columns of table {id} have the field name {name}: set field.name.adjustment.mode=avro_unicode"
        )));
    }
    Ok(Schema::new(Kind::Struct(fields)))
}
