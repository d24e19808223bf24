//! The bugs that version 2 of the set adds to version 1. Rows do not change; new bugs go into a version 3.

use klamm_core::flaw::Flaw;

use super::{Bug, bug};

/// By number.
pub(super) const BUGS: &[Bug] = &[bug(81, Flaw::ScrubSkipsCrc, &[])];
