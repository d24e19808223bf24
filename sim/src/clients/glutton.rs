//! Somebody who takes as much as he gets, and whom a quota holds back.
//!
//! What he produces is for a topic that does not exist: it counts, and nothing comes of it. A node may let him have at once what eleven
//! seconds allow, and one request more. Then it lets him wait until the mean is right, as Kafka does, gives him the next one, and lets
//! him wait for that, too. So what he gets in ten seconds depends on how much he asks for at a time; that he has waited long enough does
//! not. He asks each node first whether it knows his quota, and begins to count anew with each connection: a new one is served once,
//! whatever was taken before.

use std::collections::VecDeque;

use klamm_core::quota::{PRODUCED, WORKED};
use klamm_core::sorted::SortedMap;
use klamm_wire::ErrorCode;
use klamm_wire::batch::{BatchBuilder, Codec};
use klamm_wire::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use klamm_wire::messages::describe_client_quotas_request::ComponentData;
use klamm_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use klamm_wire::messages::{
    AlterClientQuotasRequest, DescribeClientQuotasRequest, ProduceRequest, Request, Response,
};

use super::cluster::{Cluster, ClusterConfig, News};
use super::{ClientEffect, ClientInput, SimClient};
use crate::checkers::Check;
use crate::clock::{Time, WORK};
use crate::coverage::Point;
use crate::ledger::Ledger;
use crate::network::NodeId;
use crate::random::Stream;

/// What a node looks at: its windows reach back for so long at least.
const WINDOW_MS: u64 = 10_000;
/// What so much time allows may be taken in it without a wait, with some room for clocks that are not the same.
const ALLOWED_MS: u64 = 12_000;
/// For the time of nodes nobody waits longer than a second, by their clocks.
const WORK_WAIT_MS: u64 = 900;
/// A request is no longer than so many times what a second allows: nobody has to wait for long.
const SECONDS_AT_ONCE: u64 = 3;
/// What a percent of a second is.
const MICROS_OF_PERCENT: f64 = 10_000.0;
/// He waits longer than his quota may let him.
const PATIENCE_MS: u64 = 30_000;

/// How much he may take, and when.
#[derive(Clone, Debug)]
pub struct GluttonConfig {
    /// His client id is `glutton-N`.
    pub number: u64,
    /// What he takes is the time of nodes, in microseconds, and else bytes.
    pub of_work: bool,
    /// His quota of that at each broker.
    pub per_second: u64,
    /// He takes nothing later.
    pub until: Time,
}

#[derive(Clone, Copy, Debug)]
enum Purpose {
    SetQuota,
    AskForQuota,
    Take(Taken),
}

/// Something that he has asked for.
#[derive(Clone, Copy, Debug)]
struct Taken {
    asked: Time,
    answered: Time,
    amount: u64,
}

/// The glutton.
#[derive(Clone, Debug)]
pub struct Glutton {
    config: GluttonConfig,
    cluster: Cluster<Purpose>,
    busy: bool,
    has_quota: bool,
    /// What he was let take lately, by the nodes that know his quota.
    taken: SortedMap<NodeId, VecDeque<Taken>>,
    next_at: Time,
    ending: bool,
    random: Stream,
}

impl Glutton {
    /// Somebody who comes at `start` and knows these brokers.
    pub fn new(seed: u64, start: Time, bootstrap: &[NodeId], config: GluttonConfig) -> Self {
        let number = config.number;
        let cluster =
            ClusterConfig { name: "glutton", number, bootstrap, timeout_ms: PATIENCE_MS, partitions: &[] };
        Self {
            cluster: Cluster::new(seed, start, &cluster),
            config,
            busy: false,
            has_quota: false,
            taken: SortedMap::new(),
            next_at: start,
            ending: false,
            random: Stream::numbered(seed, "glutton", number),
        }
    }

    fn set_quota(&self) -> Request {
        let entity = vec![EntityData {
            entity_type: "client-id".into(),
            entity_name: Some(self.cluster.client_id().clone()),
        }];
        #[expect(clippy::cast_precision_loss, reason = "small")]
        let per_second = self.config.per_second as f64;
        let (key, value) = if self.config.of_work {
            (WORKED, per_second / MICROS_OF_PERCENT)
        } else {
            (PRODUCED, per_second)
        };
        let ops = vec![OpData { key: key.into(), value: value.into(), remove: false }];
        AlterClientQuotasRequest { entries: vec![EntryData { entity, ops }], validate_only: false }.into()
    }

    fn ask_for_quota(&self) -> Request {
        let name = Some(self.cluster.client_id().clone());
        let component = ComponentData { entity_type: "client-id".into(), match_type: 0, r#match: name };
        DescribeClientQuotasRequest { components: vec![component], strict: true }.into()
    }

    fn take(&mut self, bytes: u64) -> Request {
        let value = vec![b'x'; usize::try_from(bytes).expect("small")];
        let mut batch = BatchBuilder::new(Codec::None);
        batch.append(0, None, Some(&value), &[]);
        let records = Some(batch.build().expect("a small batch").into());
        let topic = TopicProduceData {
            name: "nowhere".into(),
            partition_data: vec![PartitionProduceData { index: 0, records }],
            ..TopicProduceData::default()
        };
        ProduceRequest { acks: 1, timeout_ms: 1000, topic_data: vec![topic], ..ProduceRequest::default() }
            .into()
    }

    fn pump(&mut self, now: Time, ledger: &Ledger, fx: &mut Vec<ClientEffect>) {
        self.cluster.keep_up(now, ledger, fx);
        if now >= self.config.until {
            self.next_at = self.next_at.max(self.config.until);
            return;
        }
        if self.busy || self.next_at > now || self.ending {
            return;
        }
        let Some(node) = self.cluster.anyone() else { return };
        let (version, request, purpose) = if !self.has_quota {
            (1, self.set_quota(), Purpose::SetQuota)
        } else if !self.taken.contains_key(&node) {
            (1, self.ask_for_quota(), Purpose::AskForQuota)
        } else {
            let (bytes, amount) = if self.config.of_work {
                (1, u64::try_from(WORK.as_micros()).expect("it is short"))
            } else {
                let bytes = self.random.below(self.config.per_second * SECONDS_AT_ONCE) + 1;
                (bytes, bytes)
            };
            (8, self.take(bytes), Purpose::Take(Taken { asked: now, answered: now, amount }))
        };
        self.busy = true;
        self.cluster.send(now, node, version, request, purpose, fx);
    }

    fn on_answer(
        &mut self,
        now: Time,
        node: NodeId,
        purpose: Purpose,
        response: &Response,
        ledger: &mut Ledger,
    ) {
        match (purpose, response) {
            (Purpose::SetQuota, Response::AlterClientQuotas(answer)) => {
                let error = answer.entries.first().map_or(ErrorCode::NONE, |entry| entry.error_code);
                self.has_quota = error == ErrorCode::NONE;
                if !self.has_quota {
                    self.cluster.on_error(now, error);
                }
                self.next_at = now.after_ms(10);
            }
            (Purpose::AskForQuota, Response::DescribeClientQuotas(answer)) => {
                if answer.entries.as_ref().is_some_and(|entries| !entries.is_empty()) {
                    self.taken.insert(node, VecDeque::new());
                }
                self.next_at = now.after_ms(10);
            }
            (Purpose::Take(taken), Response::Produce(answer)) => {
                if answer.throttle_time_ms > 0 {
                    ledger.coverage.hit(Point::ClientThrottled);
                }
                self.has_taken(node, Taken { answered: now, ..taken }, ledger);
            }
            (_, other) => self.cluster.answered_amiss(now, &"a quota request", other, ledger),
        }
    }

    /// Looks whether he had to wait for this long enough after the one before, which was begun when it was asked for or later.
    ///
    /// He asks for one thing after another, so all but the first of what was answered in a time was also begun in it.
    fn has_taken(&mut self, node: NodeId, new: Taken, ledger: &mut Ledger) {
        let Some(taken) = self.taken.get_mut(&node) else { return };
        let now = new.answered;
        while taken.front().is_some_and(|old| old.answered.after_ms(WINDOW_MS) < now) {
            taken.pop_front();
        }
        let rate = self.config.per_second;
        let total: u64 = taken.iter().skip(1).map(|old| old.amount).sum();
        let wait_ms = (total * 1000 / rate).saturating_sub(ALLOWED_MS);
        let wait_ms = if self.config.of_work { wait_ms.min(WORK_WAIT_MS) } else { wait_ms };
        let is_early = taken.back().is_some_and(|last| last.asked.after_ms(wait_ms) > now);
        taken.push_back(new);
        if is_early {
            let sentence = format!(
                "node {node} served {total} in ten seconds with a quota of {rate} per second, and served more without throttling for {wait_ms} ms"
            );
            ledger.violate(Check::Auth, now, self.describe(), sentence);
        }
    }
}

impl SimClient for Glutton {
    fn handle(&mut self, now: Time, input: ClientInput, ledger: &mut Ledger, fx: &mut Vec<ClientEffect>) {
        self.cluster.hear(now, input, ledger, fx);
        while let Some(news) = self.cluster.news() {
            match news {
                News::Lost(node, requests) => {
                    self.busy &= requests.is_empty();
                    self.taken.remove(&node);
                }
                News::Answer(node, purpose, response, _) => {
                    self.busy = false;
                    self.on_answer(now, node, purpose, &response, ledger);
                }
            }
        }
        self.pump(now, ledger, fx);
    }

    fn next_deadline(&self) -> Option<Time> {
        let is_over = self.ending || self.next_at >= self.config.until;
        let waits = !self.busy && !is_over && self.cluster.anyone().is_some();
        [self.cluster.next_deadline(), waits.then_some(self.next_at)].into_iter().flatten().min()
    }

    fn wind_down(&mut self, _now: Time) {
        self.ending = true;
    }

    fn is_done(&self) -> bool {
        self.ending && !self.busy
    }

    fn describe(&self) -> String {
        format!("glutton-{}", self.config.number)
    }

    fn clone_box(&self) -> Box<dyn SimClient> {
        Box::new(self.clone())
    }
}
