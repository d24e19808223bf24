//! Confluent's framing: the schema id in front of a payload, or in a header.
//!
//! A frame is the byte 0 and a four-byte id, or the byte 1 and a 16-byte guid. For Protobuf, message indexes follow: zigzag
//! varints, their count first. The frame is either a prefix of the key or value, or the whole value of a header.

use std::fmt;
use std::str::FromStr;

use crate::error::DataError;
use crate::limits;

/// The header that holds the frame of a record's key.
pub const KEY_HEADER: &str = "__key_schema_id";
/// The header that holds the frame of a record's value.
pub const VALUE_HEADER: &str = "__value_schema_id";

/// How a record names its schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SchemaId {
    /// The id in one context of one registry.
    Id(i32),
    /// The hash of the schema.
    Guid(Guid),
}

/// The hash of a schema, printed like a UUID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Guid(pub [u8; 16]);

impl SchemaId {
    /// Reads the start of a frame, and returns the bytes after it. `None` if the bytes do not start with one.
    pub fn read(bytes: &[u8]) -> Option<(Self, &[u8])> {
        match bytes.split_first()? {
            (0, rest) => rest.split_first_chunk().map(|(id, rest)| (Self::Id(i32::from_be_bytes(*id)), rest)),
            (1, rest) => rest.split_first_chunk().map(|(guid, rest)| (Self::Guid(Guid(*guid)), rest)),
            _ => None,
        }
    }

    /// Appends the start of a frame.
    pub fn write(self, out: &mut Vec<u8>) {
        match self {
            Self::Id(id) => {
                out.push(0);
                out.extend(id.to_be_bytes());
            }
            Self::Guid(Guid(guid)) => {
                out.push(1);
                out.extend(guid);
            }
        }
    }
}

impl fmt::Display for SchemaId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Id(id) => id.fmt(f),
            Self::Guid(guid) => guid.fmt(f),
        }
    }
}

impl fmt::Display for Guid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hex = format!("{:032x}", u128::from_be_bytes(self.0));
        write!(f, "{}-{}-{}-{}-{}", &hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..])
    }
}

impl FromStr for Guid {
    type Err = DataError;

    fn from_str(text: &str) -> Result<Self, DataError> {
        let number = u128::from_str_radix(&text.replace('-', ""), 16).ok();
        let guid = number.map(|number| Self(number.to_be_bytes()));
        guid.filter(|guid| guid.to_string().eq_ignore_ascii_case(text))
            .ok_or_else(|| DataError::new("a guid has the form of a UUID"))
    }
}

/// Reads Protobuf's message indexes, and returns the bytes after them. The first message has no indexes.
///
/// # Errors
/// The indexes are truncated, negative or too many.
pub fn read_indexes(mut bytes: &[u8]) -> Result<(Vec<u32>, &[u8]), DataError> {
    let count = read_index(&mut bytes)? as usize;
    if count > limits::SCHEMA_DEPTH {
        return Err(DataError::new(format!("the record declares {count} message indexes")));
    }
    let mut indexes = (0..count).map(|_| read_index(&mut bytes)).collect::<Result<Vec<u32>, _>>()?;
    if indexes == [0] {
        indexes.clear();
    }
    Ok((indexes, bytes))
}

/// Appends Protobuf's message indexes.
pub fn write_indexes(indexes: &[u32], out: &mut Vec<u8>) {
    let indexes = if indexes == [0] { &[] } else { indexes };
    for number in std::iter::once(indexes.len() as u64).chain(indexes.iter().map(|index| u64::from(*index))) {
        prost::encoding::encode_varint(number << 1, out);
    }
}

fn read_index(bytes: &mut &[u8]) -> Result<u32, DataError> {
    let zigzag = prost::encoding::decode_varint(bytes).ok().filter(|zigzag| zigzag & 1 == 0);
    let index = zigzag.and_then(|zigzag| u32::try_from(zigzag >> 1).ok());
    index.ok_or_else(|| DataError::new("the message indexes after the schema id are invalid"))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::TestRunner;

    use super::*;

    #[test]
    fn frames_have_confluents_layout() {
        let mut out = Vec::new();
        SchemaId::Id(258).write(&mut out);
        write_indexes(&[0], &mut out);
        write_indexes(&[1, 0], &mut out);
        assert_eq!(out, [0, 0, 0, 1, 2, 0, 4, 2, 0]);
        assert_eq!(read_indexes(&[2, 0, 9]), Ok((vec![], &[9][..])));
    }

    #[test]
    fn frames_are_read_as_written() {
        let frames = (any::<i32>(), any::<[u8; 16]>(), prop::collection::vec(1..u32::MAX, 0..5));
        let check = |(id, guid, indexes): (i32, [u8; 16], Vec<u32>)| {
            for id in [SchemaId::Id(id), SchemaId::Guid(Guid(guid))] {
                let mut out = Vec::new();
                id.write(&mut out);
                write_indexes(&indexes, &mut out);
                let (read, rest) = SchemaId::read(&out).unwrap();
                prop_assert_eq!((read, read_indexes(rest).unwrap()), (id, (indexes.clone(), &[][..])));
                prop_assert!(read_indexes(&rest[..rest.len() - 1]).is_err());
            }
            prop_assert_eq!(Guid(guid).to_string().parse(), Ok(Guid(guid)));
            Ok(())
        };
        TestRunner::deterministic().run(&frames, check).unwrap();
    }

    #[test]
    fn a_huge_count_of_indexes_is_rejected() {
        assert!(read_indexes(&[0xfe, 0xff, 0xff, 0xff, 0x0f]).is_err());
        assert!(read_indexes(&[1]).is_err());
    }
}
