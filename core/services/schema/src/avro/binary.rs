//! The binary encoding of primitive values, and the limit on the work for one record.

use klamm_wire::varint;

use super::graph::{Enum, Id, Union};
use crate::error::DataError;
use crate::limits;

/// The values that a record may still expand to.
///
/// Null and an empty record take no bytes, so the size of a payload alone does not bound the work.
#[derive(Debug)]
pub(super) struct Budget(usize);

impl Budget {
    pub(super) fn for_input(bytes: usize) -> Self {
        Self(limits::AVRO_VALUES.saturating_add(bytes.saturating_mul(limits::AVRO_VALUES_PER_BYTE)))
    }

    pub(super) fn spend(&mut self, values: usize) -> Result<(), DataError> {
        self.0 = self.0.saturating_sub(values);
        if self.is_spent() {
            Err(DataError::new("the record expands to too many values for its size"))
        } else {
            Ok(())
        }
    }

    /// Accounts for text that is copied from the schema, or more than once.
    pub(super) fn spend_on_text(&mut self, text: &str) -> Result<(), DataError> {
        self.spend(text.len() / 32)
    }

    pub(super) fn is_spent(&self) -> bool {
        self.0 == 0
    }
}

/// The unread part of a payload.
pub(super) struct Input<'a> {
    rest: &'a [u8],
    pub(super) budget: Budget,
}

impl<'a> Input<'a> {
    pub(super) fn new(payload: &'a [u8]) -> Self {
        Self { rest: payload, budget: Budget::for_input(payload.len()) }
    }

    pub(super) fn finish(&self) -> Result<(), DataError> {
        match self.rest.len() {
            0 => Ok(()),
            count => Err(DataError::new(format!("{count} bytes follow the end of the record"))),
        }
    }

    pub(super) fn take(&mut self, count: usize) -> Result<&'a [u8], DataError> {
        let Some((taken, rest)) = self.rest.split_at_checked(count) else {
            return Err(DataError::new(format!(
                "the value needs {count} bytes, but {} remain",
                self.rest.len()
            )));
        };
        self.rest = rest;
        Ok(taken)
    }

    pub(super) fn boolean(&mut self) -> Result<bool, DataError> {
        match self.take(1)?[0] {
            0 => Ok(false),
            1 => Ok(true),
            other => Err(DataError::new(format!("{other} is not a boolean"))),
        }
    }

    pub(super) fn long(&mut self) -> Result<i64, DataError> {
        let (value, size) =
            varint::read_i64(self.rest).map_err(|_| DataError::new("an integer is truncated or too long"))?;
        self.rest = &self.rest[size..];
        Ok(value)
    }

    pub(super) fn int<T: TryFrom<i64>>(&mut self) -> Result<T, DataError> {
        let value = self.long()?;
        T::try_from(value).map_err(|_| DataError::new(format!("{value} is out of range")))
    }

    pub(super) fn float(&mut self) -> Result<f32, DataError> {
        self.array().map(f32::from_le_bytes)
    }

    pub(super) fn double(&mut self) -> Result<f64, DataError> {
        self.array().map(f64::from_le_bytes)
    }

    pub(super) fn bytes(&mut self) -> Result<&'a [u8], DataError> {
        let length = self.long()?;
        self.take(length.try_into().map_err(|_| DataError::new(format!("{length} is not a length")))?)
    }

    pub(super) fn string(&mut self) -> Result<&'a str, DataError> {
        str::from_utf8(self.bytes()?).map_err(|_| DataError::new("the string is not valid UTF-8"))
    }

    pub(super) fn symbol<'e>(&mut self, of: &'e Enum) -> Result<&'e klamm_wire::Str, DataError> {
        Ok(&of.symbols[self.index(of.symbols.len(), "the enum has no symbol")?])
    }

    /// The position and the type of a union's branch.
    pub(super) fn branch(&mut self, of: &Union) -> Result<(usize, Id), DataError> {
        self.index(of.branches.len(), "the union has no branch").map(|at| (at, of.branches[at]))
    }

    /// Calls `item` with the index of each item of an array or a map.
    pub(super) fn items(
        &mut self,
        mut item: impl FnMut(&mut Self, usize) -> Result<(), DataError>,
    ) -> Result<(), DataError> {
        let mut start = 0;
        loop {
            let declared = self.long()?;
            if declared < 0 {
                // The size of the block in bytes, for readers that skip it.
                self.long()?;
            }
            let count = declared.unsigned_abs();
            let end = match usize::try_from(count) {
                Ok(0) => return Ok(()),
                Ok(count) if count < self.budget.0 => start + count,
                _ => {
                    return Err(DataError::new(format!(
                        "the record is too small for the {count} items that it declares"
                    )));
                }
            };
            (start..end).try_for_each(|index| item(self, index))?;
            start = end;
        }
    }

    fn index(&mut self, count: usize, problem: &str) -> Result<usize, DataError> {
        let index = self.long()?;
        let valid = usize::try_from(index).ok().filter(|&index| index < count);
        valid.ok_or_else(|| DataError::new(format!("{problem} with the index {index}")))
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], DataError> {
        Ok(self.take(N)?.try_into().expect("the length was checked"))
    }
}

pub(super) fn write_long(out: &mut Vec<u8>, value: i64) {
    let mut rest = ((value << 1) ^ (value >> 63)).cast_unsigned();
    while rest >= 0x80 {
        out.push(rest as u8 | 0x80);
        rest >>= 7;
    }
    out.push(rest as u8);
}

/// Writes a length or an index.
pub(super) fn write_size(out: &mut Vec<u8>, size: usize) {
    write_long(out, size as i64);
}

pub(super) fn write_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    write_size(out, bytes.len());
    out.extend_from_slice(bytes);
}

/// Starts an array or a map with one block. A zero byte must follow the items.
pub(super) fn start_items(out: &mut Vec<u8>, count: usize) {
    if count > 0 {
        write_size(out, count);
    }
}

pub(super) fn write_fixed(out: &mut Vec<u8>, bytes: &[u8], size: usize) -> Result<(), DataError> {
    if bytes.len() != size {
        return Err(DataError::new(format!("expected {size} bytes, found {}", bytes.len())));
    }
    out.extend_from_slice(bytes);
    Ok(())
}
