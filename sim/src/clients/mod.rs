//! Workload: clients that keep asking, try again, and remember what they were told.
//!
//! A client is a machine behind [`SimClient`]: what it hears comes in, what it wants done goes out, what it
//! learns goes into the [`Ledger`]. The world owns its connections.

pub mod admin;
pub mod auditor;
pub mod bookkeeper;
pub mod carrier;
pub(crate) mod classic;
pub(crate) mod cluster;
pub mod committed;
pub mod committer;
pub mod consumer;
pub mod decider;
pub mod examiner;
pub mod glutton;
pub mod guest;
pub mod juggler;
pub(crate) mod lister;
pub(crate) mod machine;
pub mod member;
pub mod mover;
pub(crate) mod offsets;
pub mod operator;
pub mod porter;
pub mod prober;
pub mod producer;
pub mod reader;
pub mod record;
pub(crate) mod salted;
pub mod sender;
pub(crate) mod session;
pub(crate) mod settings;
pub mod sharer;
pub mod tenant;
pub(crate) mod tester;
#[cfg(test)]
mod tests;
pub(crate) mod timestamps;
pub mod transactor;
pub(crate) mod twin;
pub mod voters;
pub mod warden;
pub mod worker;

use core::any::Any;
use core::fmt;

use klamm_wire::frame::RequestHeader;
use klamm_wire::messages::{Request, Response};

use crate::clock::Time;
use crate::ledger::Ledger;
use crate::network::{Link, NodeId, Stamp};

/// Everything a client can hear.
#[derive(Clone, Debug)]
pub enum ClientInput {
    /// A connection stands.
    Connected(Link),
    /// A connection could not be made or is gone.
    Closed(Link),
    /// A request was answered.
    Response {
        /// On which connection.
        link: Link,
        /// Repeats the request's.
        correlation_id: i32,
        /// The answer.
        body: Box<Response>,
        /// What the node had lived through when it answered.
        stamp: Stamp,
    },
    /// The time given by `next_deadline` has come.
    Wake,
}

/// Everything a client can want done.
#[derive(Clone, Debug)]
pub enum ClientEffect {
    /// Connect to a node, under this name.
    Connect(Link, NodeId),
    /// The same where one has to log in.
    ConnectGuest(Link, NodeId),
    /// Send a request.
    Send(Link, RequestHeader, Box<Request>),
    /// Close a connection.
    Close(Link),
}

/// A client as somebody sees it who looks on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Card {
    /// What it is called.
    pub name: String,
    /// What it is: `producer to t-0, acks=1`.
    pub kind: String,
    /// What it is about; empty if it waits for nothing.
    pub task: String,
    /// The last answer that it has taken for one.
    pub heard: String,
    /// Whom it takes for the leader of which partition.
    pub leaders: Vec<(String, NodeId)>,
}

/// A client of the workload.
pub trait SimClient: Any + fmt::Debug + Send {
    /// The only way in. Performs nothing: effects are appended to `fx`.
    fn handle(&mut self, now: Time, input: ClientInput, ledger: &mut Ledger, fx: &mut Vec<ClientEffect>);

    /// When to call `handle` with [`ClientInput::Wake`] if nothing else arrives first.
    fn next_deadline(&self) -> Option<Time>;

    /// Begins nothing new from now on; what was begun is brought to its end.
    fn wind_down(&mut self, now: Time);

    /// Whether everything that was begun has ended. Only asked after `wind_down`.
    fn is_done(&self) -> bool;

    /// The name in its certificate, if it shows one.
    fn user(&self) -> Option<String> {
        None
    }

    /// What it is and what it waits for, for people.
    fn describe(&self) -> String;

    /// The same in parts, with what it believes.
    fn card(&self, _ledger: &Ledger) -> Card {
        let text = self.describe();
        let (name, task) = text.split_once([',', ':']).unwrap_or((&text, ""));
        Card { name: name.trim().to_owned(), task: task.trim().to_owned(), ..Card::default() }
    }

    /// The machine, twice.
    fn clone_box(&self) -> Box<dyn SimClient>;

    /// For the one who wants to know what an auditor found.
    fn as_auditor(&mut self) -> Option<&mut auditor::Auditor> {
        None
    }
}

impl Clone for Box<dyn SimClient> {
    fn clone(&self) -> Self {
        self.clone_box()
    }
}
