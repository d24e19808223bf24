//! Every input of a service, and every effect that it can request.

use std::convert::Infallible;
use std::fmt;

use bytes::Bytes;
use klamm_client::{ClientEffect, ClientInput, ClusterConfig};
use klamm_wire::Str;

use crate::client::ClientSpec;
use crate::definition::{ClusterError, ClusterProperties};
use crate::event::Event;
use crate::exchange::{HttpEffect, HttpInput};

/// One Kafka client of a task.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClientId(pub u64);

/// One cluster that a task has defined.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClusterId(pub u64);

/// One HTTP request with its response, incoming or outgoing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ExchangeId(pub u64);

/// One call to an external system.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CallId(pub u64);

/// Everything that can happen to a service. `R` is its reply type.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Input<R> {
    /// The first input.
    Start,
    /// A deadline may have come.
    Wake,
    /// A shutdown has begun, and no new request will arrive. End long polls and endless streams.
    Drain,
    /// Flush, commit, leave groups, and then halt. Without a halt the shutdown fails at its deadline.
    Stop,
    /// For a Kafka client: see [`Client::drive`](crate::Client::drive).
    Kafka(ClientId, ClientInput<Infallible>),
    /// A part of an HTTP exchange.
    Http(ExchangeId, HttpInput),
    /// The result of a call.
    Reply(CallId, Result<R, CallError>),
    /// A message from the task with this index.
    Message(usize, Bytes),
    /// The answer to [`Effect::DefineCluster`]: see [`Definition::result`](crate::Definition::result).
    Cluster(ClusterId, Result<Box<ClusterConfig>, ClusterError>),
}

/// Everything that a service can request. `C` is its call type. [`Cx`](crate::Cx) has methods that create these.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Effect<C> {
    /// Declares the cluster and the identity of a new client.
    OpenClient(ClientId, ClientSpec),
    /// A request of a client machine.
    Kafka(ClientId, ClientEffect<Infallible>),
    /// Closes all connections of a client, and forgets it.
    CloseClient(ClientId),
    /// A part of an HTTP exchange.
    Http(ExchangeId, HttpEffect),
    /// Starts a call.
    Call(CallId, C),
    /// Gives up a call. No reply follows.
    Cancel(CallId),
    /// Sends a message to the task with this index, in the same process.
    Message(usize, Bytes),
    /// Reports an event: a log line in production, and evidence for checkers in the simulator.
    Observe(Event),
    /// Ends the task, and with it the process.
    Halt(Halt),
    /// Defines a cluster by client properties: see [`Definition`](crate::Definition).
    DefineCluster(ClusterId, Box<ClusterProperties>),
    /// Forgets a defined cluster once its clients are closed.
    ReleaseCluster(ClusterId),
}

/// Why a call has no result. The text is for logs and error messages.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum CallError {
    /// The call did not reach the external system. A retry is safe.
    NotSent(Str),
    /// The external system rejected the call, which had no effect.
    Refused(Str),
    /// The call may have taken effect, or may still do so.
    Unknown(Str),
}

impl fmt::Display for CallError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotSent(reason) => write!(f, "the call was not sent: {reason}"),
            Self::Refused(reason) => write!(f, "the call was refused: {reason}"),
            Self::Unknown(reason) => write!(f, "the outcome of the call is unknown: {reason}"),
        }
    }
}

impl std::error::Error for CallError {}

/// Why a task ends.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Halt {
    /// It was asked to stop, or has finished its work.
    Done,
    /// It cannot continue. The text says what failed, why, and what the operator should do.
    Failed(Str),
}
