//! The Kubernetes API as data: objects, requests, watches and leader election.

pub(crate) mod api;
pub(crate) mod lease;
mod object;
pub(crate) mod watch;

pub(crate) use object::{CLUSTER_LABEL, Key, Kind, Object};
