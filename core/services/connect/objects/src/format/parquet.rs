//! Parquet files.
//!
//! A row is the [entries](super::shredding) of a record. So an open file is one buffer, however many columns it has.

use std::sync::Arc;

use bytes::{Buf as _, Bytes};
use klamm_connect_api::{Error, Field, Kind, Schema, Value};
use klamm_schema::DataError;
use klamm_wire::compression::Codec;
use parquet::basic::{Compression, Type as Physical};
use parquet::column::writer::ColumnWriter;
use parquet::data_type::ByteArray;
use parquet::errors::ParquetError;
use parquet::file::properties::WriterProperties;
use parquet::file::writer::SerializedFileWriter;
use parquet::schema::types::{ColumnDescPtr, SchemaDescriptor, Type};

use super::Rows;
use super::shredding::{self, Builder, Levels, Node};

/// The rows of a row group. Writing it takes up to five times as much memory.
const ROW_GROUP_BYTES: usize = 8 << 20;
/// An estimate of the metadata of a column.
const COLUMN_BYTES: usize = 200;

#[derive(Debug)]
pub(super) struct Container {
    fields: Vec<Node>,
    /// Whether a record is not a struct, and becomes the only column, `value`.
    is_wrapped: bool,
    schema: SchemaDescriptor,
    compression: Compression,
}

impl Container {
    pub(super) fn new(schema: &Schema, codec: Codec) -> Result<Self, Error> {
        let invalid =
            |error| Error::data(format!("The record's schema cannot be written as Parquet: {error}"));
        let is_wrapped = !matches!(schema.kind(), Kind::Struct(fields) if !fields.is_empty());
        let wrapper = [Field::new("value", schema.clone())];
        let mut builder = Builder::default();
        let fields = if is_wrapped { &wrapper[..] } else { schema.fields() };
        let fields = fields.iter().map(|field| builder.field(&field.name, &field.schema));
        let (fields, types) = fields.collect::<Result<_, _>>().map_err(invalid)?;
        let root = Type::group_type_builder(schema.name().map_or("record", |name| name)).with_fields(types);
        let compression = match codec {
            Codec::Gzip => Compression::GZIP(Default::default()),
            Codec::Snappy => Compression::SNAPPY,
            Codec::Zstd => Compression::ZSTD(Default::default()),
            _ => Compression::UNCOMPRESSED,
        };
        let schema = SchemaDescriptor::new(shredding::shared(root.build()).map_err(invalid)?);
        Ok(Self { fields, is_wrapped, schema, compression })
    }

    pub(super) fn overhead(&self) -> usize {
        self.schema.num_columns() * COLUMN_BYTES
    }

    pub(super) fn write(&self, value: &Value, out: &mut Vec<u8>) -> Result<(), DataError> {
        let values = match value {
            _ if self.is_wrapped => std::slice::from_ref(value),
            Value::Struct(values) if values.len() == self.fields.len() => values,
            _ => return Err(shredding::mismatch(value)),
        };
        self.fields.iter().zip(values).try_for_each(|(node, value)| node.shred(value, Levels::default(), out))
    }

    pub(super) fn encode(&self, rows: Rows<'_>) -> Result<Bytes, ParquetError> {
        let properties = Arc::new(WriterProperties::builder().set_compression(self.compression).build());
        let mut file = SerializedFileWriter::new(Vec::new(), self.schema.root_schema_ptr(), properties)?;
        for (_, entries) in rows.chunks(ROW_GROUP_BYTES) {
            let mut group = file.next_row_group()?;
            for column in columns(self.schema.columns(), entries) {
                let mut writer = group.next_column()?.expect("the schema has this column");
                column.write(writer.untyped())?;
                writer.close()?;
            }
            group.close()?;
        }
        Ok(file.into_inner()?.into())
    }
}

/// The entries of one column.
#[derive(Clone, Default)]
struct Column {
    repetitions: Vec<i16>,
    definitions: Vec<i16>,
    /// Values of a fixed size.
    numbers: Vec<u8>,
    arrays: Vec<ByteArray>,
}

fn columns(descriptors: &[ColumnDescPtr], mut entries: Bytes) -> Vec<Column> {
    let mut columns = vec![Column::default(); descriptors.len()];
    while entries.has_remaining() {
        let number = usize::from(entries.get_u16_le());
        let (column, descriptor) = (&mut columns[number], &descriptors[number]);
        let (repetition, definition) = (entries.get_u8().into(), entries.get_u8().into());
        column.repetitions.push(repetition);
        column.definitions.push(definition);
        let size = match descriptor.physical_type() {
            _ if definition < descriptor.max_def_level() => 0,
            Physical::BOOLEAN => 1,
            Physical::INT32 | Physical::FLOAT => 4,
            Physical::INT64 | Physical::DOUBLE => 8,
            _ => {
                let length = entries.get_u32_le() as usize;
                column.arrays.push(entries.split_to(length).into());
                0
            }
        };
        column.numbers.extend_from_slice(&entries[..size]);
        entries.advance(size);
    }
    columns
}

impl Column {
    fn write(&self, writer: &mut ColumnWriter<'_>) -> Result<usize, ParquetError> {
        let (definitions, repetitions) = (Some(&self.definitions[..]), Some(&self.repetitions[..]));
        match writer {
            ColumnWriter::BoolColumnWriter(writer) => {
                writer.write_batch(&self.decode(|[byte]| byte != 0), definitions, repetitions)
            }
            ColumnWriter::Int32ColumnWriter(writer) => {
                writer.write_batch(&self.decode(i32::from_le_bytes), definitions, repetitions)
            }
            ColumnWriter::Int64ColumnWriter(writer) => {
                writer.write_batch(&self.decode(i64::from_le_bytes), definitions, repetitions)
            }
            ColumnWriter::FloatColumnWriter(writer) => {
                writer.write_batch(&self.decode(f32::from_le_bytes), definitions, repetitions)
            }
            ColumnWriter::DoubleColumnWriter(writer) => {
                writer.write_batch(&self.decode(f64::from_le_bytes), definitions, repetitions)
            }
            ColumnWriter::ByteArrayColumnWriter(writer) => {
                writer.write_batch(&self.arrays, definitions, repetitions)
            }
            _ => unreachable!("no schema has a column of another type"),
        }
    }

    fn decode<T, const SIZE: usize>(&self, decode: fn([u8; SIZE]) -> T) -> Vec<T> {
        self.numbers.as_chunks().0.iter().map(|bytes| decode(*bytes)).collect()
    }
}
