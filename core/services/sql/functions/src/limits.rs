//! The limits of functions whose result can be much larger than their arguments.

use klamm_schema::Value;

use crate::values::Typed;

/// The longest string or byte string.
pub(crate) const RESULT_BYTES: usize = 16 << 20;
/// The longest array.
pub(crate) const RESULT_ELEMENTS: usize = 1_000_000;

pub(crate) fn check_bytes(size: usize) -> Result<(), String> {
    if size > RESULT_BYTES {
        return Err(format!("the result would be longer than the limit of {RESULT_BYTES} bytes"));
    }
    Ok(())
}

pub(crate) fn check_elements(count: usize) -> Result<(), String> {
    if count > RESULT_ELEMENTS {
        return Err(format!("the result would have more than the limit of {RESULT_ELEMENTS} elements"));
    }
    Ok(())
}

/// The size of a result that is built from many values, including what is nested in them.
#[derive(Default)]
pub(crate) struct Size {
    elements: usize,
    bytes: usize,
}

impl Size {
    /// Fails as soon as a limit is exceeded.
    pub(crate) fn add(&mut self, value: &Value) -> Result<(), String> {
        self.elements += value.items().len() + value.entries().len();
        self.bytes += value.bytes().len();
        check_elements(self.elements).and(check_bytes(self.bytes))?;
        value.items().iter().try_for_each(|item| self.add(item))?;
        value.entries().iter().try_for_each(|(key, value)| self.add(key).and_then(|()| self.add(value)))
    }
}
