//! Parquet files with Iceberg's field ids.

use std::sync::Arc;

use bytes::Bytes;
use parquet::basic::{Compression, LogicalType, Repetition, TimeUnit, Type as Physical};
use parquet::column::writer::ColumnWriter;
use parquet::data_type::{ByteArray, FixedLenByteArray};
use parquet::errors::{ParquetError, Result};
use parquet::file::properties::WriterProperties;
use parquet::file::reader::{FileReader as _, SerializedFileReader};
use parquet::file::writer::SerializedFileWriter;
use parquet::record::Field;
use parquet::schema::types::{Type as Node, TypePtr};

use crate::datum::Datum;
use crate::metadata::{Column, Primitive, Type, leaves};

/// The reserved ids of `file_path` and `pos`.
pub(crate) const DELETE_IDS: [i32; 2] = [2_147_483_546, 2_147_483_545];

pub(crate) fn delete_columns() -> [Column; 2] {
    [(0, "file_path", Primitive::String), (1, "pos", Primitive::Long)].map(|(index, name, kind)| Column {
        id: DELETE_IDS[index],
        name: name.into(),
        required: true,
        kind: Type::Primitive(kind),
        doc: None,
    })
}

/// What lets a reader skip a file.
#[derive(Clone, Debug)]
pub(crate) struct Statistics {
    pub(crate) id: i32,
    pub(crate) nulls: i64,
    pub(crate) bounds: [Option<Vec<u8>>; 2],
}

fn node(id: i32, name: &str, kind: &Type, is_required: bool) -> Result<TypePtr> {
    let repetition = if is_required { Repetition::REQUIRED } else { Repetition::OPTIONAL };
    let repeated = |name, fields| {
        Node::group_type_builder(name)
            .with_repetition(Repetition::REPEATED)
            .with_fields(fields)
            .build()
            .map(|group| vec![Arc::new(group)])
    };
    let (logical, fields) = match kind {
        Type::Struct { fields } => (None, nodes(fields)?),
        Type::List { element_id, element, element_required } => (
            Some(LogicalType::List),
            repeated("list", vec![node(*element_id, "element", element, *element_required)?])?,
        ),
        Type::Map { key_id, key, value_id, value, value_required } => (
            Some(LogicalType::Map),
            repeated(
                "key_value",
                vec![node(*key_id, "key", key, true)?, node(*value_id, "value", value, *value_required)?],
            )?,
        ),
        Type::Primitive(kind) => {
            let ((physical, logical), (precision, scale)) = (
                physical(*kind),
                if let Primitive::Decimal(precision, scale) = *kind {
                    (precision.into(), scale.into())
                } else {
                    (-1, -1)
                },
            );
            let builder = Node::primitive_type_builder(name, physical)
                .with_logical_type(logical)
                .with_precision(precision)
                .with_scale(scale);
            let length = if physical == Physical::FIXED_LEN_BYTE_ARRAY { kind.size() as i32 } else { -1 };
            return builder
                .with_length(length)
                .with_repetition(repetition)
                .with_id(Some(id))
                .build()
                .map(Arc::new);
        }
    };
    Node::group_type_builder(name)
        .with_repetition(repetition)
        .with_logical_type(logical)
        .with_fields(fields)
        .with_id(Some(id))
        .build()
        .map(Arc::new)
}

fn nodes(columns: &[Column]) -> Result<Vec<TypePtr>> {
    columns.iter().map(|column| node(column.id, &column.name, &column.kind, column.required)).collect()
}

fn physical(kind: Primitive) -> (Physical, Option<LogicalType>) {
    match kind {
        Primitive::Boolean => (Physical::BOOLEAN, None),
        Primitive::Int => (Physical::INT32, None),
        Primitive::Long => (Physical::INT64, None),
        Primitive::Float => (Physical::FLOAT, None),
        Primitive::Double => (Physical::DOUBLE, None),
        Primitive::Date => (Physical::INT32, Some(LogicalType::Date)),
        Primitive::Time => (Physical::INT64, Some(LogicalType::time(false, TimeUnit::MICROS))),
        Primitive::Timestamp | Primitive::Timestamptz => {
            (Physical::INT64, Some(LogicalType::timestamp(kind == Primitive::Timestamptz, TimeUnit::MICROS)))
        }
        Primitive::String => (Physical::BYTE_ARRAY, Some(LogicalType::String)),
        Primitive::Binary => (Physical::BYTE_ARRAY, None),
        Primitive::Uuid => (Physical::FIXED_LEN_BYTE_ARRAY, Some(LogicalType::Uuid)),
        Primitive::Fixed(_) => (Physical::FIXED_LEN_BYTE_ARRAY, None),
        Primitive::Decimal(precision, scale) => {
            let physical = match precision {
                ..=9 => Physical::INT32,
                10..=18 => Physical::INT64,
                _ => Physical::FIXED_LEN_BYTE_ARRAY,
            };
            (physical, Some(LogicalType::decimal(scale.into(), precision.into())))
        }
    }
}

/// A value with its repetition and definition levels. Below a null or an empty list, it is null.
type Entry<'a> = (i16, i16, &'a Datum);

/// Calls `write` with the entries of each primitive column below `kind`, which is inside `depth` lists and maps.
fn shred(
    kind: &Type,
    is_required: bool,
    mut entries: Vec<Entry<'_>>,
    depth: i16,
    write: &mut dyn FnMut(Primitive, &[Entry<'_>]) -> Result<()>,
) -> Result<()> {
    entries
        .iter_mut()
        .for_each(|(_, definition, value)| *definition += i16::from(!is_required && **value != Datum::Null));
    let repeated = |first: usize, step: usize| {
        let mut inner = Vec::new();
        for &(repetition, definition, value) in &entries {
            match value {
                Datum::Items(items) if !items.is_empty() => {
                    inner.extend(items[first..].iter().step_by(step).enumerate().map(|(index, item)| {
                        (if index == 0 { repetition } else { depth + 1 }, definition + 1, item)
                    }))
                }
                _ => inner.push((repetition, definition, &Datum::Null)),
            }
        }
        inner
    };
    match kind {
        Type::Primitive(kind) => write(*kind, &entries),
        Type::List { element, element_required, .. } => {
            shred(element, *element_required, repeated(0, 1), depth + 1, write)
        }
        Type::Map { key, value, value_required, .. } => shred(key, true, repeated(0, 2), depth + 1, write)
            .and_then(|()| shred(value, *value_required, repeated(1, 2), depth + 1, write)),
        Type::Struct { fields } => fields.iter().enumerate().try_for_each(|(index, field)| {
            shred(
                &field.kind,
                field.required,
                entries
                    .iter()
                    .map(|(repetition, definition, value)| (*repetition, *definition, value.at(&[index])))
                    .collect(),
                depth,
                write,
            )
        }),
    }
}

fn write_column(writer: &mut ColumnWriter<'_>, kind: Primitive, entries: &[Entry<'_>]) -> Result<usize> {
    let (repetitions, definitions): (Vec<i16>, Vec<i16>) =
        entries.iter().map(|(repetition, definition, _)| (repetition, definition)).unzip();
    let (repetitions, definitions) = (Some(&repetitions[..]), Some(&definitions[..]));
    let values = || entries.iter().map(|(_, _, value)| *value).filter(|value| **value != Datum::Null);
    let integers = values().map(|value| match value {
        Datum::Integer(number) => *number,
        Datum::Decimal(number) => **number as i64,
        _ => 0,
    });
    let floats =
        values().map(|value| if let Datum::Float(bits) = value { f64::from_bits(*bits) } else { 0.0 });
    let fixed = |value: &Datum| {
        FixedLenByteArray::from(if let Datum::Decimal(number) = value {
            number.to_be_bytes()[16 - kind.size()..].to_vec()
        } else {
            value.bytes().to_vec()
        })
    };
    match writer {
        ColumnWriter::BoolColumnWriter(writer) => {
            writer.write_batch(&Vec::from_iter(integers.map(|number| number != 0)), definitions, repetitions)
        }
        ColumnWriter::Int32ColumnWriter(writer) => writer.write_batch(
            &Vec::from_iter(integers.map(|number| number as i32)),
            definitions,
            repetitions,
        ),
        ColumnWriter::Int64ColumnWriter(writer) => {
            writer.write_batch(&Vec::from_iter(integers), definitions, repetitions)
        }
        ColumnWriter::FloatColumnWriter(writer) => {
            writer.write_batch(&Vec::from_iter(floats.map(|number| number as f32)), definitions, repetitions)
        }
        ColumnWriter::DoubleColumnWriter(writer) => {
            writer.write_batch(&Vec::from_iter(floats), definitions, repetitions)
        }
        ColumnWriter::FixedLenByteArrayColumnWriter(writer) => {
            writer.write_batch(&Vec::from_iter(values().map(fixed)), definitions, repetitions)
        }
        ColumnWriter::ByteArrayColumnWriter(writer) => {
            let mut all = Bytes::from(Vec::from_iter(values().map(Datum::bytes)).concat());
            writer.write_batch(
                &Vec::from_iter(values().map(|value| ByteArray::from(all.split_to(value.bytes().len())))),
                definitions,
                repetitions,
            )
        }
        ColumnWriter::Int96ColumnWriter(_) => unreachable!("no column has this type"),
    }
}

pub(crate) fn write(columns: &[Column], rows: &[Datum], codec: &str) -> Result<(Bytes, Vec<Statistics>)> {
    let compression = match codec {
        "uncompressed" => Compression::UNCOMPRESSED,
        "snappy" => Compression::SNAPPY,
        "gzip" => Compression::GZIP(Default::default()),
        _ => Compression::ZSTD(Default::default()),
    };
    // Readers match a delete file with data files by the whole bounds of its paths.
    let length = columns.iter().all(|column| column.id != DELETE_IDS[0]).then_some(16);
    let properties = WriterProperties::builder()
        .set_compression(compression)
        .set_statistics_truncate_length(length)
        .build();
    let mut file = SerializedFileWriter::new(
        Vec::new(),
        Node::group_type_builder("table").with_fields(nodes(columns)?).build()?.into(),
        properties.into(),
    )?;

    let mut group = file.next_row_group()?;
    shred(
        &Type::Struct { fields: columns.to_vec() },
        true,
        rows.iter().map(|row| (0, 0, row)).collect(),
        0,
        &mut |kind, entries| {
            let mut writer = group.next_column()?.expect("the schema has this column");
            write_column(writer.untyped(), kind, entries).and_then(|_| writer.close())
        },
    )?;

    // Parquet encodes the bounds of these types as Iceberg does.
    let has_bounds = |kind| {
        !matches!(
            kind,
            Primitive::Float
                | Primitive::Double
                | Primitive::Decimal(..)
                | Primitive::Fixed(_)
                | Primitive::Uuid
        )
    };
    let (kinds, group): (std::collections::BTreeMap<i32, Primitive>, _) =
        (leaves(columns).iter().map(|leaf| (leaf.id, leaf.kind)).collect(), group.close()?);
    let statistics = group.columns().iter().filter_map(|chunk| {
        let (id, found) = (chunk.column_descr().self_type().get_basic_info().id(), chunk.statistics()?);
        let has_bounds = has_bounds(*kinds.get(&id)?);
        Some(Statistics {
            id,
            nulls: found.null_count_opt()? as i64,
            bounds: [found.min_bytes_opt(), found.max_bytes_opt()]
                .map(|bound| bound.filter(|_| has_bounds).map(<[u8]>::to_vec)),
        })
    });
    Ok((file.into_inner()?.into(), statistics.collect()))
}

/// The values of some top-level columns, for each row.
pub(crate) fn read(bytes: Bytes, ids: &[i32]) -> Result<Vec<Vec<Datum>>> {
    let reader = SerializedFileReader::new(bytes)?;
    let root = reader.metadata().file_metadata().schema();
    let column = |id: &i32| {
        root.get_fields()
            .iter()
            .find(|field| field.get_basic_info().has_id() && field.get_basic_info().id() == *id)
            .cloned()
    };
    let columns = ids
        .iter()
        .map(column)
        .collect::<Option<_>>()
        .ok_or_else(|| ParquetError::General("it lacks the field id of an id column".into()))?;

    let rows =
        reader.get_row_iter(Some(Node::group_type_builder(root.name()).with_fields(columns).build()?))?;
    rows.map(|row| row?.get_column_iter().map(|(_, field)| datum(field)).collect()).collect()
}

fn datum(field: &Field) -> Result<Datum> {
    Ok(match field {
        Field::Null => Datum::Null,
        Field::Bool(flag) => Datum::Integer((*flag).into()),
        Field::Byte(number) => Datum::Integer((*number).into()),
        Field::Short(number) => Datum::Integer((*number).into()),
        Field::Int(number) | Field::Date(number) => Datum::Integer((*number).into()),
        Field::Long(number) | Field::TimeMicros(number) | Field::TimestampMicros(number) => {
            Datum::Integer(*number)
        }
        Field::Float(number) => Datum::Float(f64::from(*number).to_bits()),
        Field::Double(number) => Datum::Float(number.to_bits()),
        Field::Decimal(number) => Datum::decimal(number.data()),
        Field::Str(text) => Datum::Text(text.as_str().into()),
        Field::Bytes(bytes) => Datum::Bytes(Bytes::copy_from_slice(bytes.data())),
        _ => return Err(ParquetError::General("the type of an id column is not supported".into())),
    })
}
