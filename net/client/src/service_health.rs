//! The health of a service, as its host reports it to the broker in the same process.

/// Whether a service runs, and how often it has failed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ServiceHealth {
    /// The service has failed, and has not been ready since.
    pub is_down: bool,
    /// The failures since the start of the process. A restart follows each.
    pub failures: u64,
}
