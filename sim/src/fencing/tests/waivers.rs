//! Each waiver of the monitor, with a case inside its boundary and one just outside.

use klamm_core::config::Config;
use klamm_core::disk::{DiskOp, DiskStep, LogOp, Owner, Path};
use klamm_core::image::MetadataImage;
use klamm_core::types::{Offset, TopicIdPartition};
use klamm_wire::messages::delete_records_response::{DeleteRecordsPartitionResult, DeleteRecordsTopicResult};
use klamm_wire::messages::list_offsets_request::ListOffsetsPartition;
use klamm_wire::messages::list_offsets_response::{ListOffsetsPartitionResponse, ListOffsetsTopicResponse};
use klamm_wire::messages::{DeleteRecordsResponse, ListOffsetsResponse, Request, Response};
use klamm_wire::metadata_records::{MetadataRecord, TopicRecord};
use klamm_wire::{ApiKey, Uuid};

use super::super::Finding;
use super::super::facts::{Facts, Term, Tick, View};
use super::super::forge::list_offsets;
use super::super::keys::{Claim, Item, Key, Rule};
use super::super::offsets::{EARLIEST, LATEST, Offsets, Sending};
use crate::clock::Time;
use crate::ledger::Ledger;
use crate::network::NodeId;
use crate::replicas::Replicas;

const PARTITION: TopicIdPartition = TopicIdPartition { topic_id: Uuid([7; 16]), partition: 0 };

/// The partition `t-0`, with replicas on three nodes.
struct Bench {
    image: MetadataImage,
    config: Config,
    replicas: Replicas,
    facts: Facts,
    offsets: Offsets,
    ledger: Ledger,
    leader: NodeId,
    tick: Tick,
}

impl Bench {
    fn new() -> Self {
        let topic: MetadataRecord = TopicRecord { name: "t".into(), topic_id: PARTITION.topic_id }.into();
        let (mut replicas, ledger) = (Replicas::default(), Ledger::default());
        let steps = vec![DiskStep::CreateDir { path: Path { dir: 0, name: "t-0".into() } }];
        for node in 0..3 {
            replicas.on_submitted(
                node,
                &DiskOp { owner: Owner::Log(PARTITION, LogOp::Close), steps: steps.clone() },
                &ledger,
            );
        }
        let image = MetadataImage::from_snapshot(Uuid::ZERO, 1, [&topic]);
        Self {
            image,
            config: Config::default(),
            replicas,
            facts: Facts::new(3),
            offsets: Offsets::default(),
            ledger,
            leader: 0,
            tick: 0,
        }
    }

    fn elect(&mut self, node: NodeId, epoch: i32) {
        (self.leader, self.tick) = (node, self.tick + 1);
        self.facts.begin_term(node, PARTITION, Term { since: self.tick, epoch });
        self.offsets.on_elected(node, PARTITION, 0);
    }

    fn respond(&mut self, request: Option<Request>, response: Response) {
        self.tick += 2;
        let view = View {
            node: self.leader,
            now: Time(1),
            image: &self.image,
            config: &self.config,
            replicas: &self.replicas,
        };
        let (facts, ledger, api) = (&self.facts, &mut self.ledger, response.api_key());
        let mut sending =
            Sending { view: &view, facts, ledger, api, arrived: self.tick - 1, sent: Some(self.tick) };
        self.offsets.take(&mut sending, request.as_ref(), &response);
    }

    fn list(&mut self, timestamp: i64, isolation_level: i8, offset: Offset) {
        let request = list_offsets(
            "t".into(),
            ListOffsetsPartition { timestamp, ..Default::default() },
            isolation_level,
        );
        let partitions = vec![ListOffsetsPartitionResponse { offset, ..Default::default() }];
        let topics = vec![ListOffsetsTopicResponse { name: "t".into(), partitions }];
        self.respond(Some(request.into()), ListOffsetsResponse { topics, ..Default::default() }.into());
    }

    /// The numbers of violations, and of those that a waiver has dismissed.
    fn verdict(&self, waiver: &str) -> (usize, u64) {
        (self.ledger.violations.len(), self.ledger.waived().count(waiver))
    }
}

#[test]
fn only_a_heartbeat_is_waived_while_groups_are_loading() {
    for (api, is_loading, verdict) in [
        (ApiKey::Heartbeat, true, (0, 1)),
        (ApiKey::Heartbeat, false, (1, 0)),
        (ApiKey::SyncGroup, true, (1, 0)),
    ] {
        let mut bench = Bench::new();
        let view = View {
            node: 0,
            now: Time(1),
            image: &bench.image,
            config: &bench.config,
            replicas: &bench.replicas,
        };
        let claim = Claim {
            key: Key::Member("g".into(), "m".into()),
            epoch: 1,
            rule: Rule::Current,
            item: Item::Whole,
        };
        Finding { api, claim: &claim, floor: 2, outcome: "accepted".into(), is_probe: false }.raise(
            &view,
            is_loading,
            &mut bench.ledger,
        );
        assert_eq!(bench.verdict("heartbeat-while-loading"), verdict);
    }
}

#[test]
fn only_a_loss_after_the_earlier_leader_lets_the_latest_offset_go_back() {
    for (lost_in, verdict) in [(5, (0, 1)), (4, (1, 0))] {
        let mut bench = Bench::new();
        bench.elect(0, 4);
        bench.list(LATEST, 0, 10);
        bench.replicas.partition(0).lost_in = lost_in;
        bench.elect(1, 5);
        bench.list(LATEST, 0, 9);
        assert_eq!(bench.verdict("offsets-after-loss"), verdict);
    }
}

#[test]
fn only_a_replica_that_missed_a_deletion_brings_its_records_back() {
    for (leader, verdict) in [(2, (0, 1)), (1, (1, 0))] {
        let mut bench = Bench::new();
        bench.elect(0, 1);
        (0..2).for_each(|node| bench.replicas.partition(0).log_mut(node).start = 10);
        let partitions = vec![DeleteRecordsPartitionResult { low_watermark: 10, ..Default::default() }];
        let topics = vec![DeleteRecordsTopicResult { name: "t".into(), partitions }];
        bench.respond(None, DeleteRecordsResponse { topics, ..Default::default() }.into());
        bench.elect(leader, 2);
        bench.list(EARLIEST, 0, 9);
        assert_eq!(bench.verdict("missed-deletion"), verdict);
    }
}
