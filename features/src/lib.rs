//! Gives every package's tests the same features, so that `cargo test -p X` reuses the build of `cargo test --workspace`.
//!
//! The crate has no code. It is a dev-dependency of the other packages, so it is part of no program. `features/update` writes its
//! manifest.
