//! The Kafka clients with which requests act: the server's own, or those of a caller.

mod inspector;
mod sessions;

pub(crate) use inspector::Operation;
pub(crate) use sessions::{Delivery, Outcome, Sessions, Topic};
