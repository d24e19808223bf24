//! An operator who decides where nobody may lead: partitions whose only copy was on a disk that has lost it (`klamm cluster elect
//! --unclean`).

use klamm_core::sorted::SortedMap;
use klamm_core::types::TopicPartition;
use klamm_wire::ErrorCode;
use klamm_wire::messages::elect_leaders_request::TopicPartitions;
use klamm_wire::messages::{ElectLeadersRequest, ElectLeadersResponse, Response};

use super::cluster::{Cluster, ClusterConfig, News};
use super::{ClientEffect, ClientInput, SimClient};
use crate::clock::Time;
use crate::ledger::Ledger;
use crate::network::NodeId;

/// Milliseconds until it asks again.
const PAUSE_MS: u64 = 100;

/// The one who decides.
#[derive(Clone, Debug)]
pub struct Decider {
    cluster: Cluster<()>,
    /// Partitions that nobody leads yet, as far as it was told.
    undecided: Vec<TopicPartition>,
    /// An answer is waited for.
    busy: bool,
    next_at: Time,
}

impl Decider {
    /// Decides about these partitions.
    pub fn new(seed: u64, start: Time, bootstrap: &[NodeId], undecided: Vec<TopicPartition>) -> Self {
        let config =
            ClusterConfig { name: "decider", number: 0, bootstrap, timeout_ms: 4000, partitions: &[] };
        Self { cluster: Cluster::new(seed, start, &config), undecided, busy: false, next_at: start }
    }

    fn request(&self) -> ElectLeadersRequest {
        let mut topics: SortedMap<_, Vec<i32>> = SortedMap::new();
        for partition in &self.undecided {
            topics.entry(partition.topic.clone()).or_default().push(partition.partition);
        }
        let partitions = topics.into_iter().map(|(topic, partitions)| TopicPartitions { topic, partitions });
        ElectLeadersRequest {
            election_type: 1,
            topic_partitions: Some(partitions.collect()),
            timeout_ms: 2000,
        }
    }

    /// Whoever has a leader now, or is deleted, needs no decision any more.
    fn on_answer(&mut self, answer: &ElectLeadersResponse) {
        for topic in &answer.replica_election_results {
            for partition in &topic.partition_result {
                if matches!(
                    partition.error_code,
                    ErrorCode::NONE | ErrorCode::ELECTION_NOT_NEEDED | ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
                ) {
                    let is_it = |it: &TopicPartition| {
                        it.topic == topic.topic && it.partition == partition.partition_id
                    };
                    self.undecided.retain(|undecided| !is_it(undecided));
                }
            }
        }
    }
}

impl SimClient for Decider {
    fn handle(&mut self, now: Time, input: ClientInput, ledger: &mut Ledger, fx: &mut Vec<ClientEffect>) {
        self.cluster.hear(now, input, ledger, fx);
        while let Some(news) = self.cluster.news() {
            self.next_at = now.after_ms(PAUSE_MS);
            match news {
                News::Lost(_, purposes) => self.busy &= purposes.is_empty(),
                News::Answer(_, (), response, _) => {
                    self.busy = false;
                    match &response {
                        Response::ElectLeaders(answer) => self.on_answer(answer),
                        other => {
                            self.cluster.answered_amiss(now, &(), other, ledger);
                        }
                    }
                }
            }
        }
        self.cluster.keep_up(now, ledger, fx);
        let may_act = !self.busy && !self.undecided.is_empty() && self.next_at <= now;
        if let Some(node) = self.cluster.anyone().filter(|_| may_act) {
            self.busy = true;
            let request = self.request();
            self.cluster.send(now, node, 2, request, (), fx);
        }
    }

    fn next_deadline(&self) -> Option<Time> {
        let waits = !self.busy && !self.undecided.is_empty() && self.cluster.anyone().is_some();
        [self.cluster.next_deadline(), waits.then_some(self.next_at)].into_iter().flatten().min()
    }

    fn wind_down(&mut self, _now: Time) {}

    fn is_done(&self) -> bool {
        self.undecided.is_empty()
    }

    fn describe(&self) -> String {
        let undecided: Vec<String> = self.undecided.iter().map(ToString::to_string).collect();
        format!("{}, no eligible leader for {}", self.cluster.client_id(), undecided.join(" "))
    }

    fn clone_box(&self) -> Box<dyn SimClient> {
        Box::new(self.clone())
    }
}
