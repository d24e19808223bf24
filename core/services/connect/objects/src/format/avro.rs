//! Avro's object container files.

use std::io::{self, Write as _};
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use flate2::write::DeflateEncoder;
use klamm_connect_api::{Error, Kind, Schema, Value};
use klamm_schema::{Codec, DataError, Definition, Format, ModelOptions};
use klamm_service::Rng;
use klamm_wire::{compression, varint};

use super::Rows;

const MAGIC: &[u8] = b"Obj\x01";
const BLOCK_BYTES: usize = 64 * 1024;

/// The values of `avro.codec`.
pub(crate) const CODECS: &[&str] = &["null", "deflate", "snappy", "zstandard"];

#[derive(Clone, Debug)]
pub(crate) struct Options {
    /// One of [`CODECS`].
    pub(crate) codec: &'static str,
    pub(crate) model: ModelOptions,
}

#[derive(Debug)]
pub(super) struct Container {
    records: Arc<dyn Codec>,
    codec: &'static str,
    /// The header without the sync marker.
    header: Bytes,
}

impl Container {
    pub(super) fn new(schema: &Schema, options: &Options) -> Result<Self, Error> {
        let invalid = |error| Error::data(format!("The record's schema cannot be written as Avro: {error}"));
        let definition = Definition::from_model(Format::Avro, schema, &options.model).map_err(invalid)?;
        let mut header = BytesMut::from(MAGIC);
        varint::write_i64(&mut header, 2);
        for text in ["avro.schema", &definition.text(), "avro.codec", options.codec] {
            write_bytes(&mut header, text.as_bytes());
        }
        varint::write_i64(&mut header, 0);
        Ok(Self {
            records: definition.codec(&[]).map_err(invalid)?,
            codec: options.codec,
            header: header.freeze(),
        })
    }

    pub(super) fn overhead(&self) -> usize {
        self.header.len()
    }

    pub(super) fn write(&self, schema: &Schema, value: &Value, out: &mut Vec<u8>) -> Result<(), DataError> {
        self.records.encode(schema, value, out)?;
        // The codec follows Confluent's serializers, which leave out the length if the whole record is `bytes`.
        if !schema.is_optional() && matches!(schema.kind(), Kind::Bytes | Kind::Decimal { .. }) {
            let mut length = BytesMut::new();
            varint::write_i64(&mut length, out.len() as i64);
            out.splice(..0, length);
        }
        Ok(())
    }

    pub(super) fn encode(&self, key: &str, rows: Rows<'_>) -> io::Result<Bytes> {
        let marker = sync_marker(key);
        let mut out = BytesMut::from(&self.header[..]);
        out.extend_from_slice(&marker);
        for (count, block) in rows.chunks(BLOCK_BYTES) {
            varint::write_i64(&mut out, count as i64);
            write_bytes(&mut out, &self.compress(block)?);
            out.extend_from_slice(&marker);
        }
        Ok(out.freeze())
    }

    fn compress(&self, block: Bytes) -> io::Result<Bytes> {
        match self.codec {
            "deflate" => {
                let mut encoder = DeflateEncoder::new(Vec::new(), flate2::Compression::default());
                encoder.write_all(&block)?;
                Ok(encoder.finish()?.into())
            }
            "snappy" => {
                let mut checksum = flate2::Crc::new();
                checksum.update(&block);
                let mut compressed = snap::raw::Encoder::new().compress_vec(&block)?;
                compressed.extend_from_slice(&checksum.sum().to_be_bytes());
                Ok(compressed.into())
            }
            "zstandard" => super::compress(compression::Codec::Zstd, &block),
            _ => Ok(block),
        }
    }
}

fn write_bytes(out: &mut BytesMut, bytes: &[u8]) {
    varint::write_i64(out, bytes.len() as i64);
    out.extend_from_slice(bytes);
}

/// It depends only on the key, so that the same records give the same object.
fn sync_marker(key: &str) -> [u8; 16] {
    let mut checksum = flate2::Crc::new();
    checksum.update(key.as_bytes());
    let mut rng = Rng::new(checksum.sum().into());
    std::array::from_fn(|_| rng.below(256) as u8)
}
