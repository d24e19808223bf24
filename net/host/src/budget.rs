//! The memory that requests in progress may hold together: their bodies, and responses that their clients have not read yet.
//!
//! Nothing waits for memory, so requests cannot block each other. One that does not fit is refused, which frees its share.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

/// The bytes of all requests of a host.
#[derive(Debug)]
pub(crate) struct Budget {
    limit: u64,
    used: AtomicU64,
}

impl Budget {
    pub(crate) fn new(limit: u64) -> Self {
        Self { limit, used: AtomicU64::new(0) }
    }

    pub(crate) fn used(&self) -> u64 {
        self.used.load(Relaxed)
    }
}

/// The bytes of one request. Dropping it returns them to the budget.
#[derive(Debug)]
pub(crate) struct Charge {
    budget: Arc<Budget>,
    bytes: AtomicU64,
}

impl Charge {
    pub(crate) fn new(budget: Arc<Budget>) -> Self {
        Self { budget, bytes: AtomicU64::new(0) }
    }

    /// Whether so many more bytes would fit now. Nothing is reserved: a client that only declares a length takes no memory.
    pub(crate) fn has_room_for(&self, bytes: u64) -> bool {
        self.budget.used().saturating_add(bytes) <= self.budget.limit
    }

    /// Adds bytes if they fit.
    pub(crate) fn try_add(&self, bytes: u64) -> bool {
        let add = |used: u64| used.checked_add(bytes).filter(|sum| *sum <= self.budget.limit);
        let fits = self.budget.used.fetch_update(Relaxed, Relaxed, add).is_ok();
        if fits {
            self.bytes.fetch_add(bytes, Relaxed);
        }
        fits
    }

    /// Adds bytes that are allocated already, also above the limit. New requests are refused until they are returned.
    pub(crate) fn add(&self, bytes: u64) {
        self.budget.used.fetch_add(bytes, Relaxed);
        self.bytes.fetch_add(bytes, Relaxed);
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        let bytes = *self.bytes.get_mut();
        let before = self.budget.used.fetch_sub(bytes, Relaxed);
        assert!(before >= bytes, "a request returns more memory than was charged");
    }
}
