//! The commit that the simulator was built from, for the results that it writes.
//!
//! The program sets it at start-up. If it were compiled in here, every commit would rebuild this crate.

use std::sync::OnceLock;

static COMMIT: OnceLock<&'static str> = OnceLock::new();

/// Sets the commit. Only the first call has an effect.
pub fn set(commit: &'static str) {
    let _ = COMMIT.set(commit);
}

/// The commit, or `None` if the program has not set one.
pub fn get() -> Option<&'static str> {
    COMMIT.get().copied()
}
