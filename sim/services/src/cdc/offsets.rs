//! The source offsets that Kafka has committed, taken from the workers' requests and responses, and from the log.

use std::collections::BTreeMap;

use klamm_connect_cdc::postgres::Lsn;
use klamm_service::DEFAULT_CLUSTER;
use klamm_sim_host::{Stage, committed_records};
use klamm_wire::batch::BatchView;
use klamm_wire::messages::{Request, Response};
use klamm_wire::{ErrorCode, Records};
use serde_json::Value;

/// The beginning of the key of the source connector's offset.
const KEY: &[u8] = br#"["source","#;

#[derive(Debug, Default)]
pub(crate) struct Offsets {
    /// The highest position up to which a committed offset covers all transactions.
    pub(crate) committed: Lsn,
    /// That of the open transaction of each producer id and epoch.
    pending: BTreeMap<(i64, i16), Lsn>,
}

impl Offsets {
    pub(crate) fn on_response(&mut self, request: &Request, response: &Response) {
        match (request, response) {
            (Request::Produce(request), Response::Produce(response)) => {
                for topic in &request.topic_data {
                    let results = response.responses.iter().filter(|it| match it.name.is_empty() {
                        true => it.topic_id == topic.topic_id,
                        false => it.name == topic.name,
                    });
                    for result in results
                        .flat_map(|it| &it.partition_responses)
                        .filter(|it| it.error_code == ErrorCode::NONE)
                    {
                        let sent = topic.partition_data.iter().filter(|it| it.index == result.index);
                        sent.filter_map(|it| it.records.as_ref()).for_each(|records| self.on_stored(records));
                    }
                }
            }
            (Request::EndTxn(request), Response::EndTxn(response))
                if response.error_code == ErrorCode::NONE =>
            {
                let ended = self.pending.remove(&(request.producer_id, request.producer_epoch));
                self.committed = ended.filter(|_| request.committed).unwrap_or_default().max(self.committed);
            }
            _ => {}
        }
    }

    /// Adds the offsets whose response never arrived, for example at a worker that was killed. Returns whether the log is readable.
    pub(crate) fn read_log(&mut self, stage: &Stage) -> bool {
        let Some(records) = committed_records(stage, DEFAULT_CLUSTER, "connect-offsets") else {
            return false;
        };
        let logged =
            records.iter().filter_map(|record| position(record.key.as_deref(), record.value.as_deref()));
        self.committed = logged.fold(self.committed, Lsn::max);
        true
    }

    fn on_stored(&mut self, records: &Records) {
        let batch = BatchView::parse_first(&records.to_bytes()).expect("the broker has accepted it");
        for record in batch.records_decompressed(usize::MAX).into_iter().flatten().flatten() {
            let Some(lsn) = position(record.key.as_deref(), record.value.as_deref()) else { continue };
            let highest = match batch.is_transactional() {
                true => self.pending.entry((batch.producer_id(), batch.producer_epoch())).or_default(),
                false => &mut self.committed,
            };
            *highest = lsn.max(*highest);
        }
    }
}

/// The position up to which a record of the offsets topic covers all transactions.
fn position(key: Option<&[u8]>, value: Option<&[u8]>) -> Option<Lsn> {
    let value = value.filter(|_| key.is_some_and(|key| key.starts_with(KEY)))?;
    let offset: Value = serde_json::from_slice(value).expect("an offset is JSON");
    let lsn = || offset["lsn_commit"].as_u64().or(offset["lsn"].as_u64()).expect("an offset has a position");
    (offset["snapshot_completed"] != false).then(|| Lsn(lsn()))
}
