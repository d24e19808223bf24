//! Manifests and manifest lists, which are Avro files.

use std::collections::BTreeMap;

use apache_avro::types::Value as Avro;
use apache_avro::writer::datum::GenericDatumWriter;
use apache_avro::{Reader, Schema, Writer};
use bytes::Bytes;
use klamm_connect_api::Error;
use klamm_connect_transforms::NameAdjustment;
use klamm_service::Str;
use serde_json::{Value as Json, json};

use crate::datum::Datum;
use crate::files::Statistics;
use crate::metadata::{Metadata, Primitive, Snapshot};

pub(crate) const DATA: i32 = 0;
pub(crate) const POSITION_DELETES: i32 = 1;
const ADDED: i32 = 1;
const DELETED: i32 = 2;
const MARKER: [u8; 16] = *b"klamm-iceberg-v2";

/// The id of a spec, and the values of its fields.
pub(crate) type Partition = (i32, Vec<Datum>);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct File {
    pub(crate) content: i32,
    pub(crate) path: Str,
    pub(crate) partition: Partition,
}

pub(crate) struct Added {
    pub(crate) file: File,
    pub(crate) rows: i64,
    pub(crate) bytes: i64,
    pub(crate) statistics: Vec<Statistics>,
}

fn record<const N: usize>(fields: [(&str, Avro); N]) -> Avro {
    Avro::Record(fields.map(|(name, value)| (name.into(), value)).into())
}

fn record_type<'a>(name: &str, fields: impl IntoIterator<Item = (i32, &'a str, Json)>) -> Json {
    let field = |(id, name, kind): (i32, &str, Json)| match kind.is_array() {
        true => json!({"name": name, "type": kind, "default": null, "field-id": id}),
        false => json!({"name": name, "type": kind, "field-id": id}),
    };
    json!({"type": "record", "name": name, "fields": fields.into_iter().map(field).collect::<Json>()})
}

/// The header has the schema's own text, because the library does not keep all of Iceberg's attributes.
fn write(schema: &Json, properties: &[(&str, String)], records: Vec<Avro>) -> Result<Bytes, Error> {
    let encode = || {
        let own = [
            ("avro.schema", schema.to_string()),
            ("avro.codec", "null".into()),
            ("format-version", "2".into()),
        ];
        let entries = own
            .iter()
            .chain(properties)
            .map(|(key, value)| record([("key", (*key).into()), ("value", value.as_str().into())]));
        // An array of pairs has the encoding of a map, and keeps its order.
        let pairs = Schema::parse(
            json!({"type": "array", "items": record_type("pair", [(0, "key", json!("string")), (1, "value", json!("string"))])}),
        )?;
        let header = [
            b"Obj\x01",
            &GenericDatumWriter::builder(&pairs)
                .build()?
                .write_value_to_vec(Avro::Array(entries.collect()))?[..],
            &MARKER,
        ]
        .concat();

        let physical = Schema::parse_str(&schema.to_string().replace("\"logicalType\":", "\"meaning\":"))?;
        let mut writer = Writer::append_to(&physical, header, MARKER)?;
        records
            .into_iter()
            .try_for_each(|record| writer.append_value(record.resolve(&physical)?).map(drop))?;
        writer.into_inner()
    };
    encode().map(Bytes::from).map_err(|error| Error::new(format!("Cannot encode a manifest: {error}")))
}

pub(crate) fn read(bytes: &[u8]) -> Result<Vec<Avro>, Error> {
    Reader::new(bytes)
        .and_then(Iterator::collect)
        .map_err(|error| Error::new(format!("Cannot read a manifest: {error}")))
}

fn fields(record: &Avro) -> BTreeMap<&str, &Avro> {
    if let Avro::Record(fields) = record {
        fields.iter().map(|(name, value)| (name.as_str(), value)).collect()
    } else {
        BTreeMap::new()
    }
}

/// The path and the spec of each manifest of a list.
pub(crate) fn manifests(list: &[u8]) -> Result<Vec<(Str, i32)>, Error> {
    let entry = |entry: &Avro| match ["manifest_path", "partition_spec_id"]
        .map(|name| fields(entry).get(name).copied())
    {
        [Some(Avro::String(path)), Some(Avro::Int(spec))] => Ok((path.as_str().into(), *spec)),
        _ => Err(Error::new("An entry of the manifest list lacks its path")),
    };
    read(list)?.iter().map(entry).collect()
}

pub(crate) fn live_files(manifest: &[u8], spec: i32) -> Result<Vec<File>, Error> {
    let file = |entry: BTreeMap<&str, &Avro>| {
        let file = fields(entry.get("data_file")?);
        let (Avro::String(path), Avro::Record(values)) = (file.get("file_path")?, file.get("partition")?)
        else {
            return None;
        };
        let content = if let Some(Avro::Int(content)) = file.get("content") { *content } else { DATA };
        Some(File {
            content,
            path: path.as_str().into(),
            partition: (spec, values.iter().map(|(_, value)| datum(value)).collect::<Option<_>>()?),
        })
    };
    let entries = read(manifest)?;
    let files = entries
        .iter()
        .map(fields)
        .filter(|entry| entry.get("status") != Some(&&Avro::Int(DELETED)))
        .map(file);
    files.collect::<Option<_>>().ok_or_else(|| Error::new("An entry of a manifest is invalid"))
}

fn datum(value: &Avro) -> Option<Datum> {
    Some(match value {
        Avro::Union(_, inner) => datum(inner)?,
        Avro::Null => Datum::Null,
        Avro::Boolean(flag) => Datum::Integer((*flag).into()),
        Avro::Int(number) | Avro::Date(number) => Datum::Integer((*number).into()),
        Avro::Long(number)
        | Avro::TimeMicros(number)
        | Avro::TimestampMicros(number)
        | Avro::LocalTimestampMicros(number) => Datum::Integer(*number),
        Avro::Float(number) => Datum::Float(f64::from(*number).to_bits()),
        Avro::Double(number) => Datum::Float(number.to_bits()),
        Avro::String(text) => Datum::Text(text.as_str().into()),
        Avro::Bytes(bytes) | Avro::Fixed(_, bytes) => Datum::Bytes(bytes.clone().into()),
        Avro::Uuid(uuid) => Datum::Bytes(uuid.as_bytes().to_vec().into()),
        Avro::Decimal(number) => Datum::decimal(&Vec::try_from(number).ok()?),
        _ => return None,
    })
}

fn partition_type(id: i32, kind: Primitive) -> Json {
    let (name, size) = (format!("fixed_{id}"), kind.size());
    match kind {
        Primitive::Date => json!({"type": "int", "logicalType": "date"}),
        Primitive::Time => json!({"type": "long", "logicalType": "time-micros"}),
        Primitive::Timestamp | Primitive::Timestamptz => {
            json!({"type": "long", "logicalType": "timestamp-micros", "adjust-to-utc": kind == Primitive::Timestamptz})
        }
        Primitive::Decimal(precision, scale) => {
            json!({"type": "fixed", "name": name, "size": size, "logicalType": "decimal", "precision": precision, "scale": scale})
        }
        Primitive::Uuid => json!({"type": "fixed", "name": name, "size": size, "logicalType": "uuid"}),
        Primitive::Fixed(_) => json!({"type": "fixed", "name": name, "size": size}),
        Primitive::Binary => json!("bytes"),
        other => json!(other),
    }
}

fn partition_value(kind: Primitive, value: &Datum) -> Avro {
    match (value, kind) {
        (Datum::Integer(number), Primitive::Boolean) => Avro::Boolean(*number != 0),
        (Datum::Integer(number), Primitive::Int | Primitive::Date) => Avro::Int(*number as i32),
        (Datum::Integer(number), _) => Avro::Long(*number),
        (Datum::Float(bits), Primitive::Float) => Avro::Float(f64::from_bits(*bits) as f32),
        (Datum::Float(bits), _) => Avro::Double(f64::from_bits(*bits)),
        (Datum::Decimal(number), Primitive::Decimal(..)) => {
            Avro::Fixed(kind.size(), number.to_be_bytes()[16 - kind.size()..].to_vec())
        }
        (Datum::Text(text), _) => Avro::String(text.to_string()),
        (Datum::Bytes(bytes), Primitive::Binary) => Avro::Bytes(bytes.to_vec()),
        (Datum::Bytes(bytes), _) => Avro::Fixed(bytes.len(), bytes.to_vec()),
        _ => Avro::Null,
    }
}

fn entry_type(partition: Json) -> Json {
    let by_column = |id: i32, kind: &str| json!(["null", {"type": "array", "logicalType": "map", "items": record_type(&format!("k{id}_v{}", id + 1), [(id, "key", json!("int")), (id + 1, "value", json!(kind))])}]);
    let file = [
        (134, "content", json!("int")),
        (100, "file_path", json!("string")),
        (101, "file_format", json!("string")),
        (102, "partition", partition),
        (103, "record_count", json!("long")),
        (104, "file_size_in_bytes", json!("long")),
        (109, "value_counts", by_column(119, "long")),
        (110, "null_value_counts", by_column(121, "long")),
        (125, "lower_bounds", by_column(126, "bytes")),
        (128, "upper_bounds", by_column(129, "bytes")),
    ];
    let inherited = [(1, "snapshot_id"), (3, "sequence_number"), (4, "file_sequence_number")]
        .map(|(id, name)| (id, name, json!(["null", "long"])));
    record_type(
        "manifest_entry",
        [(0, "status", json!("int"))].into_iter().chain(inherited).chain([(
            2,
            "data_file",
            record_type("r2", file),
        )]),
    )
}

fn entry(snapshot: &Snapshot, added: &Added, partition: Avro) -> Avro {
    let by_column = |value: &dyn Fn(&Statistics) -> Option<Avro>| {
        Avro::Array(
            added
                .statistics
                .iter()
                .filter_map(|column| Some(record([("key", column.id.into()), ("value", value(column)?)])))
                .collect(),
        )
    };
    let file = record([
        ("content", added.file.content.into()),
        ("file_path", (&*added.file.path).into()),
        ("file_format", "PARQUET".into()),
        ("partition", partition),
        ("record_count", added.rows.into()),
        ("file_size_in_bytes", added.bytes.into()),
        ("value_counts", by_column(&|_| Some(added.rows.into()))),
        ("null_value_counts", by_column(&|column| Some(column.nulls.into()))),
        ("lower_bounds", by_column(&|column| column.bounds[0].clone().map(Avro::Bytes))),
        ("upper_bounds", by_column(&|column| column.bounds[1].clone().map(Avro::Bytes))),
    ]);
    record([("status", ADDED.into()), ("snapshot_id", snapshot.snapshot_id.into()), ("data_file", file)])
}

/// A manifest of files that have the same content and spec, and its entry in the list.
pub(crate) fn write_manifest(
    table: &Metadata,
    snapshot: &Snapshot,
    path: &str,
    files: &[Added],
) -> Result<(Bytes, Avro), Error> {
    let (content, (spec, sources)) = (files[0].file.content, table.spec(files[0].file.partition.0)?);
    let columns = spec.fields.iter().zip(sources).map(|(field, source)| {
        Some((
            field.field_id,
            NameAdjustment::AvroUnicode.field_name(&field.name).replace('.', "_"),
            field.transform.result(source.kind)?,
        ))
    });
    let columns: Vec<(i32, String, Primitive)> = columns
        .collect::<Option<_>>()
        .ok_or_else(|| Error::new("A partition transform does not suit its column"))?;

    let schema = entry_type(record_type(
        "r102",
        columns
            .iter()
            .map(|(id, name, kind)| (*id, name.as_str(), json!(["null", partition_type(*id, *kind)]))),
    ));
    let partition = |added: &Added| {
        Avro::Record(
            columns
                .iter()
                .zip(&added.file.partition.1)
                .map(|((_, name, kind), value)| (name.clone(), partition_value(*kind, value)))
                .collect(),
        )
    };
    let properties = [
        ("schema", json!(table.schema()?).to_string()),
        ("schema-id", table.current_schema_id.to_string()),
        ("partition-spec", json!(spec.fields).to_string()),
        ("partition-spec-id", spec.spec_id.to_string()),
        ("content", if content == DATA { "data" } else { "deletes" }.into()),
    ];
    let bytes = write(
        &schema,
        &properties,
        files.iter().map(|added| entry(snapshot, added, partition(added))).collect(),
    )?;

    let listed = record([
        ("manifest_path", path.into()),
        ("manifest_length", (bytes.len() as i64).into()),
        ("partition_spec_id", spec.spec_id.into()),
        ("content", content.into()),
        ("sequence_number", snapshot.sequence_number.into()),
        ("min_sequence_number", snapshot.sequence_number.into()),
        ("added_snapshot_id", snapshot.snapshot_id.into()),
        ("added_files_count", (files.len() as i32).into()),
        ("existing_files_count", 0.into()),
        ("deleted_files_count", 0.into()),
        ("added_rows_count", files.iter().map(|added| added.rows).sum::<i64>().into()),
        ("existing_rows_count", 0.into()),
        ("deleted_rows_count", 0.into()),
    ]);
    Ok((bytes, listed))
}

pub(crate) fn write_list(snapshot: &Snapshot, mut entries: Vec<Avro>) -> Result<Bytes, Error> {
    let required = [
        (500, "manifest_path", "string"),
        (501, "manifest_length", "long"),
        (502, "partition_spec_id", "int"),
        (517, "content", "int"),
        (515, "sequence_number", "long"),
        (516, "min_sequence_number", "long"),
        (503, "added_snapshot_id", "long"),
        (504, "added_files_count", "int"),
        (505, "existing_files_count", "int"),
        (506, "deleted_files_count", "int"),
        (512, "added_rows_count", "long"),
        (513, "existing_rows_count", "long"),
        (514, "deleted_rows_count", "long"),
    ];
    let summary = [
        (509, "contains_null", json!("boolean")),
        (518, "contains_nan", json!(["null", "boolean"])),
        (510, "lower_bound", json!(["null", "bytes"])),
        (511, "upper_bound", json!(["null", "bytes"])),
    ];
    let optional = [
        (
            507,
            "partitions",
            json!(["null", {"type": "array", "items": record_type("r508", summary), "element-id": 508}]),
        ),
        (519, "key_metadata", json!(["null", "bytes"])),
    ];

    // Older writers have other names for the counts, and the list of a table that was upgraded from version 1 has fewer fields.
    for entry in &mut entries {
        let Avro::Record(fields) = entry else { continue };
        fields.iter_mut().for_each(|(name, _)| *name = name.replace("_data_files", "_files"));
        if fields.iter().all(|(name, _)| name != "content") {
            fields.extend(
                ["content", "sequence_number", "min_sequence_number"].map(|name| (name.into(), Avro::Int(0))),
            );
        }
    }
    let properties = [
        ("snapshot-id", snapshot.snapshot_id.to_string()),
        ("parent-snapshot-id", json!(snapshot.parent_snapshot_id).to_string()),
        ("sequence-number", snapshot.sequence_number.to_string()),
    ];
    write(
        &record_type(
            "manifest_file",
            required.map(|(id, name, kind)| (id, name, json!(kind))).into_iter().chain(optional),
        ),
        &properties,
        entries,
    )
}
