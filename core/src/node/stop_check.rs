//! What a node needs to decide whether it can be stopped: reports of the quorum's leader, and its own metadata.
//!
//! Only the leader knows which nodes are alive, so the node sends it DescribeQuorum on [`Input::DescribeQuorum`]. The decision
//! itself is [`StopCheck`], which the command line uses too.
//!
//! [`Input::DescribeQuorum`]: crate::edge::Input::DescribeQuorum

use alloc::collections::BTreeSet;
use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;

use klamm_wire::ErrorCode;
use klamm_wire::messages::describe_quorum_request::{PartitionData, TopicData};
use klamm_wire::messages::{DescribeQuorumRequest, DescribeQuorumResponse, Response};

use crate::client::admin::QuorumDescription;
use crate::client::operations::quorum::Liveness;
use crate::client::operations::safety::{PartitionView, Reason, StopCheck};
use crate::config::Config;
use crate::edge::{Effects, Purpose};
use crate::image::MetadataImage;
use crate::node::peers::{Lost, PeerCall};
use crate::node::{Node, Phase};
use crate::time::Now;
use crate::types::{METADATA_TOPIC, Offset};

/// The first version with directory ids.
const VERSION: i16 = 2;

/// This node's DescribeQuorum requests. At most one is in flight, however many callers want a report.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct QuorumReports {
    sent: u64,
    is_in_flight: bool,
    /// The latest response, with the number of its request.
    latest: Option<(u64, DescribeQuorumResponse)>,
}

/// A node's metadata at one moment, so that all partitions can be checked outside of the logic thread.
#[derive(Clone, Debug)]
pub struct StopView {
    image: Arc<MetadataImage>,
    config: Config,
    metadata_end: Offset,
}

impl Node {
    /// Sends DescribeQuorum to the active controller, unless a request is in flight or no controller is known.
    pub(crate) fn request_quorum_report(&mut self, now: Now, fx: &mut Effects) {
        if self.quorum_reports.is_in_flight || !(Phase::Registering..Phase::Stopping).contains(&self.phase) {
            return;
        }
        let partitions = vec![PartitionData { partition_index: 0 }];
        let request = DescribeQuorumRequest {
            topics: vec![TopicData { topic_name: METADATA_TOPIC.into(), partitions }],
        };
        if self.ask_controller(now, fx, Purpose::Forward, VERSION, request.into(), PeerCall::QuorumReport) {
            self.quorum_reports.sent += 1;
            self.quorum_reports.is_in_flight = true;
        }
    }

    /// The controller has responded, or the response is lost.
    pub(crate) fn on_quorum_report(&mut self, answer: Result<Response, Lost>) {
        let reports = &mut self.quorum_reports;
        reports.is_in_flight = false;
        if let Ok(Response::DescribeQuorum(response)) = answer {
            reports.latest = Some((reports.sent, response));
        }
    }

    /// The number of DescribeQuorum requests that this node has sent.
    pub fn quorum_reports_requested(&self) -> u64 {
        self.quorum_reports.sent
    }

    /// The latest report of the quorum's leader, if it was requested after the first `requested` ones.
    pub fn quorum_report_after(&self, requested: u64) -> Option<Result<QuorumDescription, ErrorCode>> {
        let (_, response) = self.quorum_reports.latest.as_ref().filter(|(number, _)| *number > requested)?;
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
    pub fn reasons(&self, liveness: Option<&Liveness>, accept_downtime: bool) -> Vec<Reason> {
        let Self { image, config, metadata_end } = self;
        let active: BTreeSet<_> = image.active_brokers().map(|broker| broker.id).collect();
        let mut check = StopCheck::new(config.node_id, liveness, active);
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
