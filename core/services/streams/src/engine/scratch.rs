//! Buffers for serialized keys and values that are reused between records.

use std::cell::RefCell;
use std::ops::{Deref, DerefMut};

use crate::serdes::{Serde, SerdeContext, SerdeError};

/// A larger buffer is freed, so that one large record does not keep its memory.
const KEPT_CAPACITY_MAX: usize = 64 * 1024;
const KEPT_BUFFERS_MAX: usize = 64;

thread_local! {
    /// Only empty buffers, so the pool has no effect on results.
    static POOL: RefCell<Vec<Vec<u8>>> = const { RefCell::new(Vec::new()) };
}

/// A buffer that returns to its thread's pool when it is dropped.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Scratch(Vec<u8>);

impl Scratch {
    /// An empty buffer.
    pub(crate) fn new() -> Self {
        Self(POOL.with_borrow_mut(Vec::pop).unwrap_or_default())
    }

    /// The bytes of `value`.
    pub(crate) fn of<T: 'static>(
        serde: &Serde<T>,
        cx: &SerdeContext<'_>,
        value: &T,
    ) -> Result<Self, SerdeError> {
        let mut bytes = Self::new();
        serde.serialize(cx, value, &mut bytes)?;
        Ok(bytes)
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let mut buffer = std::mem::take(&mut self.0);
        buffer.clear();
        POOL.with_borrow_mut(|pool| {
            if buffer.capacity() <= KEPT_CAPACITY_MAX && pool.len() < KEPT_BUFFERS_MAX {
                pool.push(buffer);
            }
        });
    }
}

impl Deref for Scratch {
    type Target = Vec<u8>;

    fn deref(&self) -> &Vec<u8> {
        &self.0
    }
}

impl DerefMut for Scratch {
    fn deref_mut(&mut self) -> &mut Vec<u8> {
        &mut self.0
    }
}
