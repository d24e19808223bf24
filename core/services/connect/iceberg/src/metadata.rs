//! The metadata of a table, as the REST catalog has it.

use std::collections::BTreeMap;

use klamm_connect_api::Error;
use serde::{Deserialize, Serialize};

use crate::partition::Transform;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "lowercase", rename_all_fields = "kebab-case")]
pub(crate) enum Type {
    Struct {
        fields: Vec<Column>,
    },
    List {
        element_id: i32,
        element: Box<Self>,
        element_required: bool,
    },
    Map {
        key_id: i32,
        key: Box<Self>,
        value_id: i32,
        value: Box<Self>,
        value_required: bool,
    },
    #[serde(untagged)]
    Primitive(Primitive),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(crate) enum Primitive {
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Date,
    Time,
    Timestamp,
    Timestamptz,
    String,
    Uuid,
    Binary,
    Fixed(u16),
    Decimal(u8, u8),
}

impl From<Primitive> for String {
    fn from(kind: Primitive) -> Self {
        match kind {
            Primitive::Fixed(size) => format!("fixed[{size}]"),
            other => format!("{other:?}").to_lowercase(),
        }
    }
}

impl TryFrom<String> for Primitive {
    type Error = &'static str;

    fn try_from(name: String) -> Result<Self, Self::Error> {
        use Primitive::{
            Binary, Boolean, Date, Double, Float, Int, Long, Time, Timestamp, Timestamptz, Uuid,
        };
        let plain = [
            Boolean,
            Int,
            Long,
            Float,
            Double,
            Date,
            Time,
            Timestamp,
            Timestamptz,
            Self::String,
            Uuid,
            Binary,
        ];
        let with_arguments =
            || match name.split(['(', ')', '[', ']', ',']).map(str::trim).collect::<Vec<_>>()[..] {
                ["fixed", size, ""] => size.parse().ok().map(Self::Fixed),
                ["decimal", precision, scale, ""] => Some(Self::Decimal(
                    precision.parse().ok().filter(|digits| (1..=38).contains(digits))?,
                    scale.parse().ok()?,
                )),
                _ => None,
            };
        plain
            .into_iter()
            .find(|kind| String::from(*kind) == name)
            .or_else(with_arguments)
            .ok_or("a type of format version 2")
    }
}

impl Primitive {
    /// The bytes of a type that has a fixed length.
    pub(crate) fn size(self) -> usize {
        match self {
            Self::Fixed(size) => size.into(),
            Self::Decimal(precision, _) => (10_u128.pow(precision.into()).ilog2() as usize + 2).div_ceil(8),
            _ => 16,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Column {
    pub(crate) id: i32,
    pub(crate) name: String,
    pub(crate) required: bool,
    #[serde(rename = "type")]
    pub(crate) kind: Type,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) doc: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, tag = "type", rename = "struct", rename_all = "kebab-case")]
pub(crate) struct TableSchema {
    pub(crate) schema_id: i32,
    pub(crate) identifier_field_ids: Vec<i32>,
    pub(crate) fields: Vec<Column>,
}

/// A primitive column that is not inside a list or a map.
#[derive(Clone, Debug)]
pub(crate) struct Leaf {
    pub(crate) id: i32,
    pub(crate) name: String,
    /// Its index in each enclosing struct.
    pub(crate) path: Vec<usize>,
    pub(crate) kind: Primitive,
}

pub(crate) fn leaves(columns: &[Column]) -> Vec<Leaf> {
    let of_column = |(index, column): (usize, &Column)| match &column.kind {
        Type::Primitive(kind) => {
            vec![Leaf { id: column.id, name: column.name.clone(), path: vec![index], kind: *kind }]
        }
        Type::Struct { fields } => leaves(fields)
            .into_iter()
            .map(|leaf| Leaf {
                name: format!("{}.{}", column.name, leaf.name),
                path: [vec![index], leaf.path].concat(),
                ..leaf
            })
            .collect(),
        _ => Vec::new(),
    };
    columns.iter().enumerate().flat_map(of_column).collect()
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Spec {
    pub(crate) spec_id: i32,
    pub(crate) fields: Vec<SpecField>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct SpecField {
    pub(crate) source_id: i32,
    pub(crate) field_id: i32,
    pub(crate) name: String,
    pub(crate) transform: Transform,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Snapshot {
    pub(crate) snapshot_id: i64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) parent_snapshot_id: Option<i64>,
    pub(crate) sequence_number: i64,
    pub(crate) timestamp_ms: i64,
    pub(crate) manifest_list: String,
    pub(crate) summary: BTreeMap<String, String>,
    pub(crate) schema_id: Option<i32>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Metadata {
    pub(crate) format_version: i32,
    pub(crate) table_uuid: String,
    pub(crate) location: String,
    pub(crate) last_sequence_number: i64,
    pub(crate) last_updated_ms: i64,
    pub(crate) last_column_id: i32,
    pub(crate) current_schema_id: i32,
    pub(crate) schemas: Vec<TableSchema>,
    pub(crate) default_spec_id: i32,
    pub(crate) partition_specs: Vec<Spec>,
    pub(crate) properties: BTreeMap<String, String>,
    pub(crate) current_snapshot_id: Option<i64>,
    pub(crate) snapshots: Vec<Snapshot>,
}

impl Metadata {
    pub(crate) fn schema(&self) -> Result<&TableSchema, Error> {
        self.schemas
            .iter()
            .find(|schema| schema.schema_id == self.current_schema_id)
            .ok_or_else(|| Error::new("It lacks its current schema"))
    }

    pub(crate) fn snapshot(&self) -> Option<&Snapshot> {
        self.snapshots.iter().find(|snapshot| Some(snapshot.snapshot_id) == self.current_snapshot_id)
    }

    pub(crate) fn snapshot_id(&self) -> Option<i64> {
        self.snapshot().map(|snapshot| snapshot.snapshot_id)
    }

    /// A spec, with the column of each field. An older spec can name a column that has been dropped.
    pub(crate) fn spec(&self, id: i32) -> Result<(&Spec, Vec<Leaf>), Error> {
        let unknown = || Error::new(format!("It lacks the partition spec {id}, or a column of it"));
        let (spec, current) = (
            self.partition_specs.iter().find(|spec| spec.spec_id == id).ok_or_else(unknown)?,
            self.schema()?,
        );
        let source = |field: &SpecField| {
            [current]
                .into_iter()
                .chain(&self.schemas)
                .flat_map(|schema| leaves(&schema.fields))
                .find(|leaf| leaf.id == field.source_id)
        };
        Ok((spec, spec.fields.iter().map(source).collect::<Option<_>>().ok_or_else(unknown)?))
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Creation {
    pub(crate) name: String,
    pub(crate) schema: TableSchema,
    pub(crate) partition_spec: Spec,
    pub(crate) properties: BTreeMap<String, String>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Commit {
    pub(crate) requirements: Vec<Requirement>,
    pub(crate) updates: Vec<Update>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "type", rename_all_fields = "kebab-case")]
pub(crate) enum Requirement {
    #[serde(rename = "assert-table-uuid")]
    Table { uuid: String },
    #[serde(rename = "assert-ref-snapshot-id")]
    Snapshot { r#ref: String, snapshot_id: Option<i64> },
    #[serde(rename = "assert-current-schema-id")]
    Schema { current_schema_id: i32 },
    #[serde(rename = "assert-last-assigned-field-id")]
    Columns { last_assigned_field_id: i32 },
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "action", rename_all = "kebab-case", rename_all_fields = "kebab-case")]
pub(crate) enum Update {
    AddSchema { schema: TableSchema, last_column_id: i32 },
    SetCurrentSchema { schema_id: i32 },
    AddSnapshot { snapshot: Snapshot },
    SetSnapshotRef { ref_name: String, r#type: String, snapshot_id: i64 },
    SetProperties { updates: BTreeMap<String, String> },
}
