//! Steps of a run, named like the actions of published TLA+ specifications.
//!
//! Replication of partitions: `Kip320` of <https://github.com/hachikuji/kafka-specification>, with the actions that it takes from
//! `KafkaReplication`. The metadata quorum: `kraft_kip_853` of <https://github.com/Vanlightly/kafka-tlaplus>. Where an action moves one record,
//! there is a line for each record, though a broker moves many at once.

use klamm_core::sorted::SortedMap;

use core::fmt::Write as _;

use super::About;
use crate::chronicle::{Chronicle, Entry, name_of};
use crate::json::quoted;
use crate::network::Host;

const REPLICATION: &str = "Kip320";
const QUORUM: &str = "kraft_kip_853";
const METADATA: &str = "__cluster_metadata-0";

/// What is known of a replica.
#[derive(Default)]
struct Replica {
    leads: bool,
    end: i64,
    high_watermark: i64,
    /// It follows somebody since then, and may still have to cut its log: the leader, and its epoch.
    follows: Option<(String, i64)>,
}

/// What is known of a partition.
struct Partition<'a> {
    leader: Option<Host>,
    leader_epoch: i64,
    isr: &'a [Host],
}

#[derive(Default)]
struct Actions<'a> {
    text: String,
    replicas: SortedMap<(Host, &'a str), Replica>,
    partitions: SortedMap<&'a str, Partition<'a>>,
}

pub(super) fn write(chronicle: &Chronicle, _: &About<'_>) -> String {
    let mut actions = Actions::default();
    for entry in &chronicle.entries {
        match entry.place {
            Some(node @ Host::Node(index)) => {
                let is_controller =
                    chronicle.machines.get(index).is_some_and(|machine| machine.is_controller);
                actions.take(entry, node, is_controller);
            }
            _ => continue,
        }
    }
    actions.text
}

/// A place as JSON.
fn named(host: Option<Host>) -> String {
    host.map_or("null".to_owned(), |host| format!("\"{}\"", name_of(host)))
}

fn listed(hosts: &[Host]) -> String {
    let names: Vec<String> = hosts.iter().map(|host| named(Some(*host))).collect();
    format!("[{}]", names.join(","))
}

impl<'a> Actions<'a> {
    fn push(&mut self, entry: &Entry, module: &str, action: &str, more: &str) {
        let _ = writeln!(
            self.text,
            "{{\"action\":\"{action}\",\"module\":\"{module}\",\"ns\":{}{more}}}",
            entry.time.0
        );
    }

    fn take(&mut self, entry: &'a Entry, node: Host, is_controller: bool) {
        let partition = entry.text("partition");
        let server = format!(",\"s\":\"{}\"", name_of(node));
        let epoch = entry.number("leader_epoch").unwrap_or(-1);
        match entry.event {
            "process-started" if is_controller && entry.number("life").is_some_and(|life| life > 1) => {
                self.push(entry, QUORUM, "RestartWithState", &server);
            }
            "quorum-election" if !entry.is("pre_vote") => {
                self.push(entry, QUORUM, "SendRequestVote", &format!("{server},\"epoch\":{epoch}"));
            }
            "quorum-resigned" => {
                self.push(entry, QUORUM, "CheckQuorumResign", &format!("{server},\"epoch\":{epoch}"));
            }
            "leader-elected" if partition == METADATA => {
                self.push(entry, QUORUM, "BecomeLeader", &format!("{server},\"epoch\":{epoch}"));
            }
            _ if partition.is_empty() || partition == METADATA => {}
            "partition-changed" => self.decide(entry, partition, epoch),
            "log-loaded" => {
                let end = entry.number("log_end_offset").unwrap_or(0);
                self.replicas.insert((node, partition), Replica { end, ..Replica::default() });
            }
            "leader-elected" => {
                let replica = self.replicas.entry((node, partition)).or_default();
                (replica.leads, replica.follows) = (true, None);
                replica.high_watermark = entry.number("high_watermark").unwrap_or(0);
                let more = format!(
                    ",\"partition\":{},\"leader\":{},\"leaderEpoch\":{epoch}",
                    quoted(partition),
                    named(Some(node))
                );
                self.push(entry, REPLICATION, "BecomeLeader", &more);
            }
            "follower-of" => {
                let replica = self.replicas.entry((node, partition)).or_default();
                replica.leads = false;
                replica.follows = entry.host("leader").map(|leader| (name_of(leader), epoch));
            }
            "log-truncated" => {
                let to = entry.number("to").unwrap_or(0);
                self.replicas.entry((node, partition)).or_default().end = to;
                self.follow(entry, node, partition);
            }
            "disk-asked" if entry.text("operation") == "append" => {
                self.follow(entry, node, partition);
                let replica = self.replicas.entry((node, partition)).or_default();
                let (from, to) = (replica.end, entry.number("place").unwrap_or(0));
                let action = if replica.leads { "LeaderWrite" } else { "FencedFollowerFetch" };
                replica.end = to;
                self.each(entry, action, node, partition, from..to);
            }
            "high-watermark" => {
                let replica = self.replicas.entry((node, partition)).or_default();
                let (from, to) = (replica.high_watermark, entry.number("offset").unwrap_or(0));
                replica.high_watermark = to;
                if replica.leads {
                    self.each(entry, "FencedLeaderIncHighWatermark", node, partition, from..to);
                }
            }
            _ => {}
        }
    }

    /// One line for each record.
    fn each(
        &mut self,
        entry: &Entry,
        action: &str,
        node: Host,
        partition: &str,
        offsets: core::ops::Range<i64>,
    ) {
        for offset in offsets {
            let more = format!(
                ",\"partition\":{},\"replica\":{},\"offset\":{offset}",
                quoted(partition),
                named(Some(node))
            );
            self.push(entry, REPLICATION, action, &more);
        }
    }

    /// A follower's log agrees with its leader's from now on: it was cut, or did not have to be.
    fn follow(&mut self, entry: &Entry, node: Host, partition: &'a str) {
        let replica = self.replicas.entry((node, partition)).or_default();
        let Some((leader, epoch)) = replica.follows.take() else { return };
        let more = format!(
            ",\"partition\":{},\"replica\":{},\"leader\":\"{leader}\",\"leaderEpoch\":{epoch},\"truncationOffset\":{}",
            quoted(partition),
            named(Some(node)),
            replica.end
        );
        self.push(entry, REPLICATION, "FencedBecomeFollowerAndTruncate", &more);
    }

    /// The controller has decided something about a partition, or a leader has.
    fn decide(&mut self, entry: &'a Entry, partition: &'a str, leader_epoch: i64) {
        let (leader, isr) = (entry.host("leader"), entry.hosts("isr"));
        let before = self.partitions.insert(partition, Partition { leader, leader_epoch, isr });
        let is_new = before.as_ref().is_none_or(|before| before.leader_epoch != leader_epoch);
        let size = before.as_ref().map_or(isr.len(), |before| before.isr.len());
        let more = format!(
            ",\"partition\":{},\"leader\":{},\"leaderEpoch\":{leader_epoch},\"isr\":{}",
            quoted(partition),
            named(leader),
            listed(isr)
        );
        if is_new && isr.len() < size {
            self.push(entry, REPLICATION, "ControllerShrinkIsr", &more);
        }
        if is_new && leader.is_some() && before.is_none_or(|before| before.leader != leader) {
            self.push(entry, REPLICATION, "ControllerElectLeader", &more);
        }
        if !is_new && isr.len() < size {
            self.push(entry, REPLICATION, "FencedLeaderShrinkIsr", &more);
        }
        if !is_new && isr.len() > size {
            self.push(entry, REPLICATION, "FencedLeaderExpandIsr", &more);
        }
    }
}
