//! The connections of several client machines, for an owner that calls the machines itself.

use std::collections::BTreeMap;
use std::sync::Arc;

use klamm_client::{ClientInput, ClientRequest, NodeRef};
use tokio::sync::mpsc;

use super::{Awaited, Connection, Handle, Report, Reports, Unwritten};
use crate::platform::Platform;

/// Connections by client and node. They follow the contract of a driver in [`klamm_client`], if the effects of each input are
/// performed before [`Connections::next`] is called again.
#[derive(Debug)]
pub struct Connections<K> {
    open: BTreeMap<K, BTreeMap<NodeRef, Handle>>,
    /// The client of each open connection, by the connection's number.
    owners: BTreeMap<u64, K>,
    last_number: u64,
    reports: Reports,
    reports_in: mpsc::UnboundedReceiver<(NodeRef, u64, Report)>,
}

impl<K> Default for Connections<K> {
    fn default() -> Self {
        let (reports, reports_in) = mpsc::unbounded_channel();
        Self { open: BTreeMap::new(), owners: BTreeMap::new(), last_number: 0, reports, reports_in }
    }
}

impl<K: Copy + Ord> Connections<K> {
    /// Opens a connection as a task of `platform`.
    ///
    /// # Panics
    /// If the client already has a connection to this node.
    pub fn connect<P: Platform>(&mut self, platform: &P, client: K, node: NodeRef) {
        self.last_number += 1;
        let (number, (frames, frames_in)) = (self.last_number, mpsc::unbounded_channel());
        let (awaited, unwritten) = (Awaited::default(), Unwritten::default());
        let connection = Connection {
            platform: platform.clone(),
            node: node.clone(),
            number,
            awaited: Arc::clone(&awaited),
            unwritten: unwritten.clone(),
            reports: self.reports.clone(),
            _guard: Arc::new(()),
        };
        platform.spawn(connection.run(frames_in));
        self.owners.insert(number, client);
        let handle = Handle { number, frames, awaited, unwritten, is_up: false };
        let old = self.open.entry(client).or_default().insert(node, handle);
        assert!(old.is_none(), "a machine opens one connection per node at a time");
    }

    /// Queues a request.
    pub fn send(&mut self, client: K, node: &NodeRef, request: &ClientRequest) {
        if let Some(handle) = self.open.get(&client).and_then(|nodes| nodes.get(node)) {
            handle.send(request);
        }
    }

    /// Closes a connection after the requests sent before.
    pub fn disconnect(&mut self, client: K, node: &NodeRef) {
        if let Some(handle) = self.open.get_mut(&client).and_then(|nodes| nodes.remove(node)) {
            self.owners.remove(&handle.number);
        }
    }

    /// Closes all connections of a client, and forgets it.
    pub fn disconnect_all(&mut self, client: K) {
        for handle in self.open.remove(&client).unwrap_or_default().values() {
            self.owners.remove(&handle.number);
        }
    }

    /// The next input for a client. `Disconnected` comes with its reason. Cancellation-safe.
    pub async fn next<C>(&mut self) -> (K, ClientInput<C>, Option<String>) {
        loop {
            let (node, number, report) = self.reports_in.recv().await.expect("`self` holds a sender");
            let Some(&client) = self.owners.get(&number) else { continue };
            return match report {
                Report::Connected => (client, ClientInput::Connected(node), None),
                Report::Response(id, body) => (client, ClientInput::Response(node, id, body), None),
                Report::Drained => continue,
                Report::Disconnected(reason, _) => {
                    self.disconnect(client, &node);
                    (
                        client,
                        ClientInput::Disconnected(node),
                        Some(reason).filter(|reason| !reason.ends_with(crate::client::WAS_IDLE)),
                    )
                }
            };
        }
    }

    /// Closes all connections, and waits until each has written its requests or has given up.
    pub async fn shut_down(mut self) {
        drop((self.open, self.reports));
        while self.reports_in.recv().await.is_some() {}
    }
}
