//! Steps for faults of nodes and links, and for elections and rebalances.

use klamm_core::edge::ListenerKind;
use klamm_core::event::Event;

use super::clients::host_name;
use super::{Kind, Story, is_or_are, listed, node_names};
use crate::network::{Host, Trouble};
use crate::session::scene::{LinkFault, link_faults};
use crate::session::state::{Doing, doing};
use crate::trace::Line;
use crate::world::World;

/// Nodes and links at the last observation.
#[derive(Debug, Default)]
pub(super) struct Cluster {
    nodes: Vec<Doing>,
    links: Vec<LinkFault>,
}

impl Story {
    /// Returns whether a node or a link has failed or was repaired.
    pub(super) fn watch_faults(&mut self, world: &World) -> bool {
        let links = link_faults(world);
        let before = core::mem::replace(&mut self.cluster.links, links.clone());
        let healed: Vec<LinkFault> = before.iter().filter(|link| !links.contains(link)).copied().collect();
        let new: Vec<LinkFault> = links.iter().filter(|link| !before.contains(link)).copied().collect();
        if !healed.is_empty() && links.is_empty() {
            self.add(Kind::Repair, "", "The network is healed".to_owned());
        } else if !healed.is_empty() {
            self.add(Kind::Repair, "", format!("The network is healed {}", ends(world, &healed)));
        }
        if let Some(first) = new.first() {
            let what = match first.trouble {
                Trouble::Cut => "Network partition",
                Trouble::Refuse => "Connections are refused",
                Trouble::Stall => "Messages are held",
                Trouble::Delay(_) => "Slow network",
            };
            let only = match first.only {
                Some(ListenerKind::Broker) => " (broker traffic only)",
                Some(ListenerKind::Controller) => " (controller traffic only)",
                None => "",
            };
            self.add(Kind::Fault, "", format!("{what} {}{only}", ends(world, &new)));
        }

        let nodes: Vec<Doing> = (0..world.machines.len()).map(|node| doing(world, node)).collect();
        let before = core::mem::replace(&mut self.cluster.nodes, nodes.clone());
        let mut has_changed = !healed.is_empty() || !new.is_empty();
        for (node, change) in before.into_iter().zip(nodes).enumerate().filter(|(_, (old, new))| old != new) {
            let (key, one, several) = match change {
                (_, Doing::Dark) => ("power", "loses power", "lose power"),
                (_, Doing::Down) => ("stop", "goes down", "go down"),
                (_, Doing::Stands) => ("pause", "is paused", "are paused"),
                (Doing::Stands, _) => ("resume", "resumes", "resume"),
                (Doing::Loads, Doing::Serves) => continue,
                _ => ("restart", "restarts", "restart"),
            };
            has_changed = true;
            let kind =
                if matches!(change.1, Doing::Loads | Doing::Serves) { Kind::Repair } else { Kind::Fault };
            self.add_about(kind, key, format!("n{node}"), |nodes, ending| {
                format!("{nodes} {}", if ending.is_empty() { several } else { one })
            });
        }
        has_changed
    }

    /// Adds steps for lines of the trace. `is_explained` means that the faults among them already have a step.
    pub(super) fn read_trace(&mut self, lines: &[Line], is_explained: bool) {
        for line in lines {
            if let Some(fault) = line.text.strip_prefix("** ").filter(|_| !is_explained) {
                // Every run heals before its audit, also if nothing was broken.
                if self.script.is_absent() || fault != "everything is healed" {
                    self.add(Kind::Fault, "", fault.to_owned());
                }
            }
            let (Some(node), Some(event)) = (line.node, line.event.as_deref()) else { continue };
            let name = format!("n{node}");
            match event {
                Event::LeaderElected { partition, leader_epoch, .. }
                    if !partition.topic.starts_with("__") =>
                {
                    let caption = format!("{name} becomes the leader of {partition} in epoch {leader_epoch}");
                    self.add(Kind::Cluster, "", caption);
                }
                Event::LogCompacted { partition, end, .. } if !partition.topic.starts_with("__") => {
                    self.add_about(Kind::Cluster, &format!("compact {partition} {end}"), name, |nodes, s| {
                        format!("{nodes} compact{s} {partition} up to offset {end}")
                    });
                }
                Event::UncleanElection { partition, .. } if partition.topic.starts_with("__") => {}
                Event::BrokerFenced { .. } | Event::UncleanElection { .. } => {
                    let without_epoch = line.text.split(" (").next().unwrap_or_default();
                    self.add(Kind::Cluster, "", format!("The controller {without_epoch}"));
                }
                Event::GroupRebalanced { group, generation, members, .. } => {
                    let noun = if *members == 1 { "member" } else { "members" };
                    let caption =
                        format!("Group {group} rebalances: generation {generation} has {members} {noun}");
                    self.add(Kind::Cluster, "", caption);
                }
                Event::MemberExpired { group, member } => {
                    // A member id is the client's name, its number, and a UUID of five parts.
                    let client = member.rsplitn(7, '-').nth(6).unwrap_or(member);
                    let caption =
                        format!("The session of {client} times out: it is removed from group {group}");
                    self.add(Kind::Cluster, "", caption);
                }
                Event::TransactionTimedOut { transactional_id, .. } => {
                    let caption = format!("The transaction of {transactional_id} times out and is aborted");
                    self.add(Kind::Cluster, "", caption);
                }
                _ if !self.script.is_about_quorum => {}
                Event::QuorumElection { leader_epoch, pre_vote } => {
                    let votes = if *pre_vote { "pre-votes" } else { "votes" };
                    self.add_about(Kind::Cluster, &format!("{votes} {leader_epoch}"), name, |nodes, s| {
                        format!("{nodes} request{s} {votes} in quorum epoch {leader_epoch}")
                    });
                }
                Event::QuorumLeader { leader: Some(_), leader_epoch } => {
                    let what = line.text.strip_prefix("sees").unwrap_or(&line.text);
                    self.add_about(Kind::Cluster, &format!("quorum {leader_epoch}"), name, |nodes, s| {
                        format!("{nodes} see{s}{what}")
                    });
                }
                Event::QuorumResigned { .. } => self.add(Kind::Cluster, "", format!("{name} {}", line.text)),
                _ => {}
            }
        }
    }

    /// Adds a step for a changed ISR.
    pub(super) fn add_isr_change(&mut self, partition: &str, before: &[usize], now: &[usize]) {
        let left = node_names(before.iter().copied().filter(|node| !now.contains(node)));
        let joined = node_names(now.iter().copied().filter(|node| !before.contains(node)));
        let caption = match (&left[..], &joined[..]) {
            (_, []) => format!("{} {} removed from the ISR of {partition}", listed(&left), is_or_are(&left)),
            ([], _) => format!("{} {} added to the ISR of {partition}", listed(&joined), is_or_are(&joined)),
            _ => format!("The ISR of {partition} changes to {}", listed(&node_names(now.iter().copied()))),
        };
        self.add(Kind::Cluster, "", caption);
    }
}

/// `between n0 and n1, n2`, or `from n0 to n1` if only one direction is affected.
fn ends(world: &World, links: &[LinkFault]) -> String {
    let has = |from: Host, to: Host| links.iter().any(|link| (link.from, link.to) == (from, to));
    let hosts = |end: fn(&LinkFault) -> Host| {
        let mut hosts: Vec<Host> = links.iter().map(end).collect();
        hosts.sort_unstable();
        hosts.dedup();
        hosts
    };
    let names =
        |hosts: &[Host]| hosts.iter().map(|host| host_name(world, *host)).collect::<Vec<_>>().join(", ");
    let (senders, receivers) = (hosts(|link| link.from), hosts(|link| link.to));
    if links.iter().any(|link| !has(link.to, link.from)) {
        return format!("from {} to {}", names(&senders), names(&receivers));
    }
    let (far, near): (Vec<Host>, Vec<Host>) = senders.iter().partition(|host| has(senders[0], **host));
    if links.iter().any(|link| far.contains(&link.from) == far.contains(&link.to)) {
        return format!("among {}", names(&senders));
    }
    let (few, many) = if far.len() < near.len() { (far, near) } else { (near, far) };
    format!("between {} and {}", names(&few), names(&many))
}
