//! The records to which the waivers of this workload apply, from what the proxies have sent and received.

use std::collections::{BTreeMap, BTreeSet};

use klamm_service::{Body, ExchangeId, HttpEffect, HttpInput, Str};
use klamm_sim_host::{Observation, Origin};
use klamm_wire::ErrorCode;
use klamm_wire::batch::Batches;
use klamm_wire::messages::{ProduceRequest, ProduceResponse, Request, Response};
use serde_json::Value;

use super::http::{BODY_BYTES_MAX, integer};
use crate::support::number;

#[derive(Debug, Default)]
pub(super) struct Causes {
    /// The group of each poll that a task of a proxy has not answered.
    polls: BTreeMap<(Origin, usize, ExchangeId), Str>,
    /// The group, the partition and the offset of each record in a response, whether that has arrived or not.
    pub(super) served: BTreeSet<(Str, i64, i64)>,
    /// The numbers of the records that a broker has accepted without an offset.
    pub(super) without_offset: BTreeSet<i64>,
}

impl Causes {
    pub(super) fn observe(&mut self, origin: &Origin, task: usize, observation: Observation<'_>) {
        match observation {
            Observation::HttpReceived(id, HttpInput::Request(head)) => {
                if let ["", "consumers", group, .., "records"] =
                    head.uri.path().split('/').collect::<Vec<_>>()[..]
                {
                    self.polls.insert((origin.clone(), task, id), group.into());
                }
            }
            Observation::HttpSent(id, HttpEffect::Response(_, Body::Full(body))) => {
                let Some(group) = self.polls.remove(&(origin.clone(), task, id)) else { return };
                let records: Vec<Value> = serde_json::from_slice(body).unwrap_or_default();
                let place = |record| (group.clone(), integer(record, "partition"), integer(record, "offset"));
                self.served.extend(records.iter().map(place));
            }
            Observation::Response {
                request: Request::Produce(request),
                response: Response::Produce(response),
                ..
            } => {
                self.on_produced(request, response);
            }
            _ => {}
        }
    }

    fn on_produced(&mut self, request: &ProduceRequest, response: &ProduceResponse) {
        let results = response.responses.iter().flat_map(|topic| &topic.partition_responses);
        for result in results.filter(|result| result.error_code == ErrorCode::DUPLICATE_SEQUENCE_NUMBER) {
            let partitions = request.topic_data.iter().flat_map(|topic| &topic.partition_data);
            let sent = partitions.filter(|data| data.index == result.index).flat_map(|data| &data.records);
            let bytes: Vec<u8> = sent.flat_map(|records| records.chunks()).flatten().copied().collect();

            for batch in Batches::new(bytes.into()).flatten() {
                let records = batch.records_decompressed(BODY_BYTES_MAX).expect("a broker has accepted it");
                self.without_offset.extend(records.filter_map(|record| number(record.ok()?.value.as_ref())));
            }
        }
    }
}
