//! The Kafka clients with which requests act: the server's own, or those of a caller.

mod sessions;

pub(crate) use klamm_service::access::Operation;
pub(crate) use sessions::{Delivery, Outcome, Sessions, Topic};
