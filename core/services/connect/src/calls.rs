//! The calls that the worker itself makes. The host's executor handles them beside those of the connectors.

use std::collections::BTreeMap;

use klamm_wire::{Secret, Str};

/// Asks the config providers of the worker for the values of variables, such as `${file:/etc/secrets:password}`.
///
/// The reply is [`Resolved`]. The text of an error is shown to users, and must contain no value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Resolve(pub Vec<String>);

/// The value of each variable of a [`Resolve`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Resolved(pub BTreeMap<String, Secret>);

/// Sets the level of the worker's log: `OFF`, `FATAL`, `ERROR`, `WARN`, `INFO`, `DEBUG`, `TRACE` or `ALL`. The reply is ignored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetLogLevel(pub Str);
