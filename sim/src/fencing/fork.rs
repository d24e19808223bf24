//! A copy of a node that receives probes. Its effects are inspected and never performed, so probes do not change a run.

use klamm_core::disk::{LogOp, Owner};
use klamm_core::edge::{Client, ConnId, Effect, Effects, Input, ListenerKind, parse_request};
use klamm_core::node::Node;
use klamm_core::time::Now;
use klamm_core::types::TopicIdPartition;
use klamm_wire::frame::{self, RequestHeader};
use klamm_wire::messages::Response;

use super::forge::Forged;
use crate::panics;
use crate::world::address::listener_name;

/// What a probe has caused.
#[derive(Debug, Default)]
pub(super) struct Reaction {
    /// `None` if the node waits for something first, such as the commit of earlier records.
    pub(super) response: Option<Response>,
    /// The logs that it appended to.
    pub(super) appended: Vec<TopicIdPartition>,
    pub(super) panic: Option<String>,
}

pub(super) struct Fork {
    node: Node,
    now: Now,
    open: Vec<ConnId>,
    effects: Effects,
}

impl Fork {
    /// Copies a node that has just handled an input at `now`. Time stands still in the copy.
    pub(super) fn new(node: &Node, now: Now) -> Self {
        Self { node: node.clone(), now, open: Vec::new(), effects: Effects::new() }
    }

    fn handle(&mut self, input: Input) -> Result<(), String> {
        panics::catch(|| self.node.handle(self.now, input, &mut self.effects))
    }

    /// Sends a request as a client would, encoded.
    pub(super) fn send(&mut self, probe: &Forged) -> Reaction {
        let Forged { listener: kind, version, request } = probe;
        // Far from the ids of the network's connections, and from those of a node's connections to itself.
        let connection = ConnId((1 << 40) + u64::from(*kind == ListenerKind::Controller));
        let header = RequestHeader {
            api_key: request.api_key(),
            api_version: *version,
            correlation_id: 0,
            client_id: Some("probe".into()),
        };
        let frame = frame::encode_request(&header, request)
            .unwrap_or_else(|error| panic!("a probe cannot be encoded: {error}"));
        let request = parse_request(frame.to_bytes().slice(4..), *kind, 1 << 20)
            .expect("probes use versions that are served");
        let mut handled = Ok(());
        if !self.open.contains(&connection) {
            self.open.push(connection);
            let client =
                Client { host: "127.0.0.1".into(), listener: listener_name(*kind).into(), kind: *kind };
            handled = self.handle(Input::Opened(connection, client));
        }
        let panic = handled.and_then(|()| self.handle(Input::Request(connection, request))).err();
        let mut reaction = Reaction { panic, ..Reaction::default() };
        for effect in self.effects.drain(..) {
            match effect {
                Effect::Reply(id, reply) if id == connection => reaction.response = reply.body,
                Effect::Disk(op) => {
                    if let Owner::Log(log, LogOp::Append { .. }) = op.owner {
                        reaction.appended.push(log);
                    }
                }
                _ => {}
            }
        }
        reaction
    }

    /// Closes the connections of the probes, and returns the state that is left.
    pub(super) fn close(&mut self) -> &Node {
        for connection in core::mem::take(&mut self.open) {
            // A panic leaves a state that differs, which is reported.
            let _handled = self.handle(Input::Closed(connection));
        }
        &self.node
    }
}

/// The path of the first field in which two states differ, such as `groups.shards.soft`.
pub(super) fn difference(before: &Node, after: &Node) -> String {
    let (before, after) = (format!("{before:#?}"), format!("{after:#?}"));
    let mut path: Vec<(usize, &str)> = Vec::new();
    for (line, other) in fields(&before).zip(fields(&after)) {
        path.retain(|(indent, _)| *indent < line.0);
        path.extend(line.1.split_once(": ").map(|(name, _)| (line.0, name)));
        if line != other {
            break;
        }
    }
    let names = path
        .iter()
        .map(|(_, name)| *name)
        .filter(|name| name.chars().all(|it| it.is_ascii_lowercase() || it == '_'));
    names.collect::<Vec<_>>().join(".")
}

/// The lines of a state with their indentation, without the metrics, which equality ignores.
fn fields(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut skipped = None;
    text.lines().map(|line| (line.len() - line.trim_start().len(), line.trim_start())).filter(
        move |(indent, line)| {
            if skipped.is_some_and(|outer| *indent > outer) {
                return false;
            }
            skipped = line.ends_with("Aside(").then_some(*indent);
            true
        },
    )
}
