//! The formats of objects.
//!
//! A record becomes a *row* when it arrives, so that a bad record is rejected alone. Rows become an object when their file is
//! committed. The same rows always give the same bytes.

pub(crate) mod avro;
pub(crate) mod fields;
mod parquet;
mod shredding;
#[cfg(test)]
mod tests;
pub(crate) mod text;

use std::io::{self, Write as _};
use std::sync::Arc;

use bytes::Bytes;
use flate2::write::GzEncoder;
use klamm_connect_api::{Data, Error, Record, Schema};
use klamm_connect_transforms::SchemaCache;
use klamm_wire::compression::{self, Codec};

use crate::projection::Compatibility;
use fields::Fields;

/// What the configuration says about the content of objects.
#[derive(Clone, Debug)]
pub(crate) struct Output {
    pub(crate) format: Format,
    pub(crate) fields: Fields,
    pub(crate) compression: Compression,
    /// `None` if records with different schemas may share an object.
    pub(crate) compatibility: Option<Compatibility>,
}

#[derive(Clone, Debug)]
pub(crate) enum Format {
    Text(text::Syntax, text::Framing),
    Avro(avro::Options),
    /// With the compression of its pages.
    Parquet(Codec),
}

/// The compression of a whole object.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Compression {
    pub(crate) codec: Codec,
    pub(crate) gzip_level: Option<u32>,
}

impl Compression {
    fn apply(self, content: Bytes) -> io::Result<Bytes> {
        match (self.codec, self.gzip_level) {
            (Codec::None, _) => Ok(content),
            (Codec::Gzip, Some(level)) => {
                let mut encoder = GzEncoder::new(Vec::new(), flate2::Compression::new(level));
                encoder.write_all(&content)?;
                Ok(encoder.finish()?.into())
            }
            (codec, _) => compress(codec, &content),
        }
    }
}

fn compress(codec: Codec, bytes: &[u8]) -> io::Result<Bytes> {
    compression::compress(codec, bytes).map_err(|error| io::Error::other(error.to_string()))
}

/// How the rows of one schema become an object.
#[derive(Debug)]
pub(crate) struct Layout {
    container: Container,
    compression: Compression,
}

#[derive(Debug)]
enum Container {
    Text(text::Framing),
    Avro(avro::Container),
    Parquet(parquet::Container),
}

impl Layout {
    /// An estimate of the size of an object without rows.
    pub(crate) fn overhead(&self) -> usize {
        match &self.container {
            Container::Text(_) => 0,
            Container::Avro(container) => container.overhead(),
            Container::Parquet(container) => container.overhead(),
        }
    }

    pub(crate) fn encode(&self, key: &str, rows: Rows<'_>) -> io::Result<Bytes> {
        self.compression.apply(match &self.container {
            Container::Text(framing) => framing.encode(rows.bytes()),
            Container::Avro(container) => container.encode(key, rows)?,
            Container::Parquet(container) => container.encode(rows).map_err(io::Error::other)?,
        })
    }
}

/// The rows of an object.
#[derive(Clone, Copy)]
pub(crate) struct Rows<'a> {
    bytes: &'a Bytes,
    /// The offset and the position of each row. The last row ends with `bytes`.
    index: &'a [(i64, usize)],
}

impl<'a> Rows<'a> {
    pub(crate) fn new(bytes: &'a Bytes, index: &'a [(i64, usize)]) -> Self {
        Self { bytes, index }
    }

    fn start(self) -> usize {
        self.index.first().map_or(self.bytes.len(), |(_, position)| *position)
    }

    fn bytes(self) -> Bytes {
        self.bytes.slice(self.start()..)
    }

    /// Groups of whole rows that reach `size` bytes, each with its number of rows.
    fn chunks(mut self, size: usize) -> impl Iterator<Item = (usize, Bytes)> {
        std::iter::from_fn(move || {
            let start = self.start();
            let count = self.index.partition_point(|(_, position)| *position < start + size);
            self.index = &self.index[count..];
            (count > 0).then(|| (count, self.bytes.slice(start..self.start())))
        })
    }
}

/// A record in the form in which a file keeps it.
pub(crate) struct Row<'a> {
    pub(crate) bytes: &'a [u8],
    /// Rows with different schemas need different files.
    pub(crate) schema: Option<Schema>,
    pub(crate) layout: &'a Arc<Layout>,
}

/// Turns records into rows.
#[derive(Clone, Debug)]
pub(crate) struct Encoder {
    output: Output,
    /// The only layout of a text format.
    text: Option<Arc<Layout>>,
    layouts: SchemaCache<Arc<Layout>>,
    row: Vec<u8>,
}

impl Encoder {
    pub(crate) fn new(output: Output) -> Self {
        Self { output, text: None, layouts: SchemaCache::default(), row: Vec::new() }
    }

    /// `current` is the schema of the previous row of the record's partition.
    pub(crate) fn encode(
        &mut self,
        mut record: Record,
        offset: i64,
        current: Option<&Schema>,
    ) -> Result<Row<'_>, Error> {
        let Self { output, text, layouts, row } = self;
        row.clear();
        if let Some(compatibility) = output.compatibility {
            compatibility.apply(&mut record.value, current);
        }
        let layout = |container| Arc::new(Layout { container, compression: output.compression });
        if let Format::Text(syntax, framing) = &output.format {
            syntax.write(&output.fields, &record, offset, row)?;
            row.extend_from_slice(&framing.separator);
            let schema = output.compatibility.and(record.value.schema);
            let layout = text.get_or_insert_with(|| layout(Container::Text(framing.clone())));
            return Ok(Row { bytes: row, schema, layout });
        }
        let Data { schema, value } = output.fields.select(record, offset, current)?;
        let schema = schema.ok_or_else(fields::no_schema)?;
        let layout = layouts.get(&schema, || output.format.container(&schema).map(layout))?;
        match &layout.container {
            Container::Avro(container) => container.write(&schema, &value, row),
            Container::Parquet(container) => container.write(&value, row),
            Container::Text(_) => unreachable!("a text format has no layout for each schema"),
        }
        .map_err(|error| Error::data(format!("The record cannot be written: {error}")))?;
        Ok(Row { bytes: row, schema: Some(schema), layout })
    }
}

impl Format {
    fn container(&self, schema: &Schema) -> Result<Container, Error> {
        match self {
            Self::Text(_, framing) => Ok(Container::Text(framing.clone())),
            Self::Avro(options) => avro::Container::new(schema, options).map(Container::Avro),
            Self::Parquet(codec) => parquet::Container::new(schema, *codec).map(Container::Parquet),
        }
    }
}
