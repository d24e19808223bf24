//! The limits of functions whose result can be much larger than their arguments.

use klamm_schema::Value;
use klamm_sql_expr::{Args, Budget};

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

/// The elements of a result, which are not computed beyond the limit.
pub(crate) fn collect<T>(items: impl Iterator<Item = Result<T, String>>) -> Result<Vec<T>, String> {
    items.enumerate().map(|(index, item)| check_elements(index + 1).and(item)).collect()
}

/// Counts work beyond reading the arguments and building the result once.
pub(crate) fn charge(args: Args<'_>, steps: usize) -> Result<(), String> {
    args.charge(steps).map_err(|error| error.to_string())
}

/// Counts a further pass over some bytes.
pub(crate) fn charge_bytes(args: Args<'_>, bytes: usize) -> Result<(), String> {
    charge(args, 1 + bytes / Budget::STEP_BYTES)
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
