//! Probes that tell the simulator which configuration keys took effect: a timeout fired, or a limit was reached.
//!
//! A probe never changes a decision. Without the feature `flaws` it compiles to nothing. With it, a probe costs one relaxed load
//! until the process first calls `take`, which only the simulator does.

#[cfg(feature = "flaws")]
mod recorded {
    use alloc::vec::Vec;
    use core::cell::RefCell;
    use core::sync::atomic::{AtomicBool, Ordering};

    std::thread_local! {
        /// Sorted. A simulation has one thread, and a thread runs one simulation at a time.
        static KEYS: RefCell<Vec<&'static str>> = const { RefCell::new(Vec::new()) };
    }

    pub(super) static IS_ENABLED: AtomicBool = AtomicBool::new(false);

    #[cold]
    pub(super) fn insert(key: &'static str) {
        KEYS.with_borrow_mut(|keys| {
            if let Err(index) = keys.binary_search(&key) {
                keys.insert(index, key);
            }
        });
    }

    /// The keys that took effect on this thread since the last call, sorted. The first call in a process enables the probes.
    pub fn take() -> Vec<&'static str> {
        IS_ENABLED.store(true, Ordering::Relaxed);
        KEYS.take()
    }
}

#[cfg(feature = "flaws")]
pub use recorded::take;

/// Records that the configuration key took effect.
#[inline]
#[cfg_attr(not(feature = "flaws"), expect(unused_variables))]
pub fn took_effect(key: &'static str) {
    #[cfg(feature = "flaws")]
    if recorded::IS_ENABLED.load(core::sync::atomic::Ordering::Relaxed) {
        recorded::insert(key);
    }
}

/// Records that the key took effect if `condition` holds. Returns `condition`.
#[inline]
pub fn reached(key: &'static str, condition: bool) -> bool {
    if condition {
        took_effect(key);
    }
    condition
}
