//! The limits of functions whose result can be much larger than their arguments.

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
