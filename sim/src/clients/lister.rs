//! A client that lists the earliest and latest offsets of partitions while faults are injected. The fencing monitor checks that they
//! do not go back.

use klamm_wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use klamm_wire::messages::{ListOffsetsRequest, Response};

use super::cluster::{Cluster, ClusterConfig, News};
use super::{ClientEffect, ClientInput, SimClient};
use crate::clock::Time;
use crate::fencing::offsets::{EARLIEST, LATEST};
use crate::ledger::{Ledger, PartitionId};
use crate::network::NodeId;
use crate::random::Stream;

/// The client.
#[derive(Clone, Debug)]
pub(crate) struct Lister {
    cluster: Cluster<()>,
    partitions: Vec<PartitionId>,
    pause_ms_max: u64,
    next_at: Time,
    /// It sends nothing after this time.
    until: Time,
    random: Stream,
}

impl Lister {
    pub(crate) fn new(seed: u64, bootstrap: &[NodeId], partitions: Vec<PartitionId>, until: Time) -> Self {
        let mut random = Stream::new(seed, "lister");
        let config = ClusterConfig {
            name: "lister",
            number: 0,
            bootstrap,
            timeout_ms: 1_000,
            partitions: &partitions,
        };
        let cluster = Cluster::new(seed, Time::default(), &config);
        Self {
            cluster,
            partitions,
            pause_ms_max: random.scaled(50, 500),
            next_at: Time::default(),
            until,
            random,
        }
    }

    fn list(&mut self, now: Time, ledger: &Ledger, fx: &mut Vec<ClientEffect>) {
        self.next_at = now.after_ms(self.random.between(1, self.pause_ms_max));
        let partition = *self.random.pick(&self.partitions);
        let Some(node) = self.cluster.leader(partition).filter(|node| self.cluster.in_flight(*node) == 0)
        else {
            return;
        };
        let name = &ledger.partitions[partition].name;
        // Versions before 4 have no leader epoch, and those before 5 have another error for an offset that is not available.
        let version = *self.random.pick(&[2, 4, 5, 7, 10]);
        let has_epoch = version >= 4 && self.random.chance(700_000);
        let asked = ListOffsetsPartition {
            partition_index: name.partition,
            current_leader_epoch: if has_epoch { self.cluster.leader_epoch(partition) } else { -1 },
            timestamp: if self.random.chance(750_000) { LATEST } else { EARLIEST },
        };
        let request = ListOffsetsRequest {
            replica_id: -1,
            isolation_level: self.random.chance(400_000).into(),
            topics: vec![ListOffsetsTopic { name: name.topic.clone(), partitions: vec![asked] }],
            ..ListOffsetsRequest::default()
        };
        self.cluster.send(now, node, version, request, (), fx);
    }
}

impl SimClient for Lister {
    fn handle(&mut self, now: Time, input: ClientInput, ledger: &mut Ledger, fx: &mut Vec<ClientEffect>) {
        self.cluster.hear(now, input, ledger, fx);
        while let Some(news) = self.cluster.news() {
            match news {
                News::Answer(_, (), Response::ListOffsets(response), _) => {
                    let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
                    partitions.for_each(|partition| self.cluster.on_error(now, partition.error_code));
                }
                News::Answer(_, (), response, _) => {
                    self.cluster.answered_amiss(now, &"list offsets", &response, ledger)
                }
                News::Lost(..) => {}
            }
        }
        if now >= self.until {
            self.next_at = self.until;
            return;
        }
        self.cluster.keep_up(now, ledger, fx);
        if now >= self.next_at {
            self.list(now, ledger, fx);
        }
    }

    fn next_deadline(&self) -> Option<Time> {
        let next = self.cluster.next_deadline().map_or(self.next_at, |at| at.min(self.next_at));
        (self.next_at < self.until).then_some(next)
    }

    fn wind_down(&mut self, now: Time) {
        self.until = self.until.min(now);
    }

    fn is_done(&self) -> bool {
        true
    }

    fn describe(&self) -> String {
        "lister: lists the earliest and latest offsets".to_owned()
    }

    fn clone_box(&self) -> Box<dyn SimClient> {
        Box::new(self.clone())
    }
}
