//! What a node needs to decide whether it can be stopped: responses of other brokers, reports of the quorum's leader, and its
//! own metadata.
//!
//! Only the leader knows which nodes are alive, so the node sends it DescribeQuorum on [`Input::DescribeQuorum`]. The decision
//! itself is [`StopCheck`], which the command line uses too.
//!
//! [`Input::DescribeQuorum`]: crate::edge::Input::DescribeQuorum

use alloc::collections::BTreeSet;
use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;

use klamm_common::operations::description::QuorumDescription;
use klamm_common::operations::quorum::Liveness;
use klamm_common::operations::safety::{PartitionView, Reason, StopCheck};
use klamm_wire::ErrorCode;
use klamm_wire::messages::describe_quorum_request::{PartitionData, TopicData};
use klamm_wire::messages::{DescribeQuorumRequest, DescribeQuorumResponse, ListOffsetsRequest, Response};

use crate::config::Config;
use crate::edge::{Channel, Effects, Purpose};
use crate::image::MetadataImage;
use crate::node::peers::{Lost, PeerCall};
use crate::node::{Node, Phase};
use crate::peer::Outgoing;
use crate::sorted::{SortedMap, SortedSet};
use crate::time::Now;
use crate::types::{BrokerId, METADATA_TOPIC, Offset};

/// The first version of DescribeQuorum with directory ids.
const VERSION: i16 = 2;
/// A ping is a ListOffsets request without topics, which needs no permission.
const PING_VERSION: i16 = 8;
const PING_TIMEOUT_MS: i64 = 2_000;

/// This node's requests for stop checks. They are numbered, so that a check ignores those that were sent before it started.
/// At most one of each kind is in flight to a node, however many checks run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Probes {
    sent: u64,
    awaits_report: bool,
    /// The latest DescribeQuorum response, with the number of its request.
    report: Option<(u64, DescribeQuorumResponse)>,
    awaited_pings: SortedSet<BrokerId>,
    /// The number of the latest ping that each broker has responded to.
    answered_pings: SortedMap<BrokerId, u64>,
}

/// A node's metadata at one moment, so that all partitions can be checked outside of the logic thread.
#[derive(Clone, Debug)]
pub struct StopView {
    image: Arc<MetadataImage>,
    config: Config,
    metadata_end: Offset,
}

impl Node {
    fn may_probe(&self) -> bool {
        (Phase::Registering..Phase::Stopping).contains(&self.phase)
    }

    /// Sends DescribeQuorum to the active controller, unless a request is in flight or no controller is known.
    pub(crate) fn request_quorum_report(&mut self, now: Now, fx: &mut Effects) {
        if self.probes.awaits_report || !self.may_probe() {
            return;
        }
        let partitions = vec![PartitionData { partition_index: 0 }];
        let request = DescribeQuorumRequest {
            topics: vec![TopicData { topic_name: METADATA_TOPIC.into(), partitions }],
        };
        self.probes.sent += 1;
        let call = PeerCall::QuorumReport(self.probes.sent);
        self.probes.awaits_report =
            self.ask_controller(now, fx, Purpose::Forward, VERSION, request.into(), call);
    }

    /// The controller has responded, or the response is lost.
    pub(crate) fn on_quorum_report(&mut self, number: u64, answer: Result<Response, Lost>) {
        self.probes.awaits_report = false;
        if let Ok(Response::DescribeQuorum(response)) = answer {
            self.probes.report = Some((number, response));
        }
    }

    /// The other active brokers. A node without the broker role has no replicas, so their ISRs do not concern it.
    fn brokers_to_ping(&self) -> Vec<BrokerId> {
        let config = &self.env.config;
        let active = self.env.image.active_brokers().map(|broker| broker.id);
        active.filter(|id| config.roles.broker && *id != config.node_id).collect()
    }

    /// Pings the other active brokers, except those with a ping in flight.
    pub(crate) fn ping_brokers(&mut self, now: Now, fx: &mut Effects) {
        if !self.may_probe() {
            return;
        }
        self.probes.sent += 1;
        for node in self.brokers_to_ping() {
            let Some(address) = self.broker_address(node) else { continue };
            if self.probes.awaited_pings.insert(node) {
                let channel = Channel { node, purpose: Purpose::Survey };
                let body = ListOffsetsRequest { replica_id: -1, ..ListOffsetsRequest::default() }.into();
                let request = Outgoing {
                    channel,
                    address,
                    api_version: PING_VERSION,
                    body,
                    timeout_ms: PING_TIMEOUT_MS,
                };
                self.ask(now, fx, request, PeerCall::Ping(self.probes.sent));
            }
        }
    }

    /// A broker has responded to a ping, or the response is lost.
    pub(crate) fn on_ping(&mut self, broker: BrokerId, number: u64, has_responded: bool) {
        self.probes.awaited_pings.remove(&broker);
        if has_responded {
            self.probes.answered_pings.insert(broker, number);
        }
    }

    /// The number of this node's latest request for a stop check.
    pub fn probes_sent(&self) -> u64 {
        self.probes.sent
    }

    /// The other active brokers that have not responded to a ping with a number above `sent`.
    pub fn brokers_silent_after(&self, sent: u64) -> BTreeSet<BrokerId> {
        let is_silent =
            |id: &BrokerId| self.probes.answered_pings.get(id).is_none_or(|number| *number <= sent);
        self.brokers_to_ping().into_iter().filter(is_silent).collect()
    }

    /// The latest report of the quorum's leader, if its request has a number above `sent`.
    pub fn quorum_report_after(&self, sent: u64) -> Option<Result<QuorumDescription, ErrorCode>> {
        let (_, response) = self.probes.report.as_ref().filter(|(number, _)| *number > sent)?;
        Some(QuorumDescription::from_response(response))
    }

    /// Whether this node's metadata is current, and all voters and active brokers are known to be alive.
    pub fn is_confirmed_by(&self, liveness: &Liveness) -> bool {
        Some(self.metadata.next()) >= liveness.committed()
            && liveness.is_complete(self.env.image.active_brokers().map(|broker| broker.id))
    }

    /// Whether this node is the quorum's leader, or fetches from it.
    pub fn has_active_controller(&self) -> bool {
        self.metadata.quorum.is_in_touch_with_leader()
    }

    /// The current metadata, for [`StopView::reasons`].
    pub fn stop_view(&self) -> StopView {
        StopView {
            image: Arc::clone(&self.env.image),
            config: Config::clone(&self.env.config),
            metadata_end: self.metadata.next(),
        }
    }
}

impl StopView {
    /// All reasons not to stop this node; none if it is safe. Takes time in proportion to the partitions of the cluster.
    pub fn reasons(
        &self,
        silent_brokers: BTreeSet<BrokerId>,
        liveness: Option<&Liveness>,
        accept_downtime: bool,
    ) -> Vec<Reason> {
        let Self { image, config, metadata_end } = self;
        let active: BTreeSet<_> = image.active_brokers().map(|broker| broker.id).collect();
        let mut check = StopCheck::new(config.node_id, liveness, active);
        check.silent_brokers = silent_brokers;
        (check.metadata_end, check.accept_downtime) = (Some(*metadata_end), accept_downtime);
        check.reasons(image.topics().flat_map(|topic| {
            let min_insync_replicas =
                usize::try_from(image.topic_config(config, &topic.name).min_insync_replicas).ok();
            topic.partitions.iter().map(move |(index, state)| PartitionView {
                topic: &topic.name,
                partition: *index,
                replicas: &state.replicas,
                isr: &state.isr,
                elr: &state.elr,
                min_insync_replicas,
            })
        }))
    }
}
