//! Whom a command waits for: told to people as soon as it takes longer than usual.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use klamm_client::{ClientMachine, NodeRef};
use klamm_net_client::client::{Client, Peer, Peers};
use klamm_wire::ApiKey;
use tokio::runtime::Runtime;

use crate::exit::{Exit, Failure};
use crate::logging::say;

/// How often it is looked. What is as it was at the look before keeps somebody waiting.
const LOOK: Duration = Duration::from_millis(600);
/// Attempts in a row after which a broker counts as one that cannot be reached.
const ATTEMPTS: u64 = 3;

/// Says whom a client waits for, until the client has ended.
pub fn watch<M>(runtime: &Runtime, client: &Client<M>)
where
    M: ClientMachine + Send + 'static,
    M::Command: Send,
    M::Outcome: Send,
{
    watch_peers(runtime, client.peers());
}

/// As [`watch`], for an async client.
pub(crate) fn watch_peers(runtime: &Runtime, peers: Peers) {
    runtime.spawn(async move {
        let mut watch = Watch::default();
        loop {
            tokio::time::sleep(LOOK).await;
            let Some(all) = peers.all() else { return };
            if let Some(failure) = all.iter().find_map(refused_login) {
                fail(&failure);
            }
            watch.look(&all).iter().for_each(|sentence| say(sentence));
        }
    });
}

/// The failure for an authentication error of an async client, whose driver task records the reason a moment later.
pub(crate) async fn login_failure(peers: &Peers, error: &klamm_net_client::Error) -> Failure {
    for _ in 0..1_000 {
        let Some(all) = peers.all() else { break };
        if let Some(failure) = all.iter().find_map(refused_login) {
            return failure;
        }
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    Failure::new(Exit::Failure, "authentication failed", error)
}

/// Nobody is let in with the same password later: whoever is refused does not wait.
pub(crate) fn refused_login(peer: &Peer) -> Option<Failure> {
    let why = peer.refusal.as_ref()?;
    let next = "check sasl.mechanism and sasl.jaas.config in the --command-config file";
    Some(Failure::new(Exit::Failure, format!("authentication failed at {}", peer.node), why).next(next))
}

/// Ends the process, whatever its other threads wait for.
fn fail(failure: &Failure) -> ! {
    say(&failure.paint(false));
    std::process::exit(failure.exit.code().into())
}

/// What was seen at the last look, and what was told.
#[derive(Debug, Default)]
struct Watch {
    seen: BTreeMap<NodeRef, (u64, Option<i32>)>,
    told: BTreeSet<String>,
}

impl Watch {
    /// What is news.
    fn look(&mut self, peers: &[Peer]) -> Vec<String> {
        let mut waiting = BTreeSet::new();
        for peer in peers {
            let unanswered = peer.unanswered.map(|(id, _)| id);
            let last = self.seen.insert(peer.node.clone(), (peer.attempts, unanswered));
            let (attempts, asked) = last.unwrap_or_default();
            let is_tried = peer.attempts > attempts && peer.attempts >= ATTEMPTS;
            let is_silent = unanswered.is_some() && unanswered == asked;
            match (&peer.failure, peer.unanswered) {
                (Some(why), _) if is_tried => {
                    waiting.insert(format!("waiting for {}: {why}", peer.node));
                }
                // The group waits for all of its members, and they may take their time.
                (None, Some((_, ApiKey::JoinGroup | ApiKey::SyncGroup))) if is_silent => {
                    waiting.insert("waiting for the other members of the group".to_owned());
                }
                (None, Some(_)) if is_silent => {
                    waiting.insert(format!("waiting for a response from {}", peer.node));
                }
                _ => {}
            }
        }
        let news = waiting.difference(&self.told).cloned().collect();
        self.told.append(&mut waiting);
        news
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn peer(port: u16, attempts: u64, failure: Option<&str>, unanswered: Option<(i32, ApiKey)>) -> Peer {
        let node = NodeRef::data("b".into(), port);
        Peer { node, attempts, failure: failure.map(Into::into), unanswered, refusal: None }
    }

    /// Goal: who keeps a command waiting is named once; who is only busy, or not needed any more, is not.
    #[test]
    fn only_those_who_are_waited_for_are_named() {
        let mut watch = Watch::default();
        let fetch = |id| Some((id, ApiKey::Fetch));
        let first = [
            peer(1, 1, None, fetch(7)),
            peer(2, 1, None, fetch(8)),
            peer(3, 4, Some("connection refused"), None),
            peer(4, 1, Some("connection refused"), None),
        ];
        assert_eq!(watch.look(&first), ["waiting for b:3: connection refused"]);
        let second = [
            peer(1, 1, None, fetch(9)),
            peer(2, 1, None, fetch(8)),
            peer(3, 5, Some("connection refused"), None),
            peer(4, 1, Some("connection refused"), None),
        ];
        assert_eq!(watch.look(&second), ["waiting for a response from b:2"]);
        // Neither is told again, and the first one has answered meanwhile.
        let third = [peer(1, 1, None, fetch(10)), peer(2, 1, None, fetch(8)), second[2].clone()];
        assert_eq!(watch.look(&third), Vec::<String>::new());
    }
}
