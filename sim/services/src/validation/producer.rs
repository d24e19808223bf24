//! A producer that registers a schema, and uses its id at once.

use klamm_client::producer::{
    Producer, ProducerCommand, ProducerConfig, ProducerOutcome, ProducerRecord, RecordId, SendError,
};
use klamm_schema_client::{Choice, Error, Registry, SchemaText, Settings};
use klamm_service::{
    Client, ClientSpec, Cx, DEFAULT_CLUSTER, Event, Halt, Input, Service, Timestamp, earliest,
};
use klamm_wire::ErrorCode;
use serde_json::json;

use super::{Rules, TOPICS};
use crate::support::within;

/// Longer than any run, so that every record gets a final result.
const TIMEOUT_MS: u32 = 3_600_000;
const RETRY_MS: i64 = 200;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Valid,
    Null,
    InHeader,
    Unframed,
    UnknownId,
    OtherSubject,
    BadPayload,
}

impl Kind {
    pub(super) const ALL: [(Self, &'static str); 7] = [
        (Self::Valid, "record with a schema id"),
        (Self::Null, "null"),
        (Self::InHeader, "record with a guid in a header"),
        (Self::Unframed, "record without a schema id"),
        (Self::UnknownId, "record with an unknown id"),
        (Self::OtherSubject, "record of another subject"),
        (Self::BadPayload, "record with an invalid payload"),
    ];

    fn is_valid(self, rules: Rules) -> bool {
        match self {
            Self::Valid | Self::Null | Self::InHeader => true,
            Self::BadPayload => !rules.validates_payload,
            Self::Unframed | Self::UnknownId | Self::OtherSubject => !rules.is_validated,
        }
    }
}

#[derive(Clone, Copy, Debug)]
struct Plan {
    rules: Rules,
    kind: (Kind, &'static str),
    version: u64,
}

impl Plan {
    fn draw(cx: &mut Cx<'_, ()>) -> Self {
        let mut pick = |count: usize| cx.rng.below(count as u64) as usize;
        Self {
            rules: TOPICS[pick(TOPICS.len())],
            kind: Kind::ALL[pick(Kind::ALL.len())],
            version: cx.rng.below(4),
        }
    }

    /// The subjects of the topics share their schemas, so a known id can join a subject later.
    fn schema(self) -> (&'static str, Choice) {
        let (subject, field) = match self.kind.0 {
            Kind::OtherSubject => ("other-value", "other".to_owned()),
            _ => (self.rules.strategy.1, format!("field{}", self.version)),
        };
        let schema =
            json!({"type": "record", "name": "Order", "fields": [{"name": field, "type": "string"}]});
        (subject, Choice::Register(SchemaText::new(Default::default(), schema.to_string())))
    }

    fn record(self, schema: &klamm_schema_client::Writer, number: u64) -> ProducerRecord {
        let framed = |id: i32, payload: &[u8]| Some([&[0][..], &id.to_be_bytes(), payload].concat().into());
        let checked = match self.kind.0 {
            Kind::Valid | Kind::OtherSubject => framed(schema.id, b"\x04ok"),
            Kind::Null => None,
            Kind::InHeader | Kind::Unframed => Some("\x04ok".into()),
            Kind::UnknownId => framed(1_000_000 + schema.id, b"\x04ok"),
            Kind::BadPayload => framed(schema.id, b"\x08ok"),
        };
        let header = (self.kind.0 == Kind::InHeader)
            .then(|| (format!("__{}_schema_id", self.rules.part).into(), schema.header()));
        let number = Some(number.to_string().into());
        let (key, value) = if self.rules.part == "key" { (checked, number) } else { (number, checked) };
        ProducerRecord {
            topic: self.rules.topic.into(),
            partition: Some(0),
            key,
            value,
            headers: header.into_iter().collect(),
            ..ProducerRecord::default()
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Writer {
    registry: Registry,
    /// For invalid and for valid records. One invalid record fails its whole batch.
    producers: [Client<Producer>; 2],
    numbers: std::ops::Range<u64>,
    plan: Plan,
    gap_ms: u32,
    next_at: Timestamp,
    unfinished: usize,
}

impl Writer {
    pub(super) fn new(cx: &mut Cx<'_, ()>, settings: Settings, index: u32, count: u32, gap_ms: u32) -> Self {
        let producers = [(); 2].map(|()| {
            let config = ProducerConfig {
                max_block_ms: TIMEOUT_MS,
                delivery_timeout_ms: TIMEOUT_MS,
                ..Default::default()
            };
            Client::open(cx, ClientSpec::cluster(DEFAULT_CLUSTER), |cluster, rng| {
                Producer::new(ProducerConfig { cluster, ..config }, rng)
            })
            .expect("the cluster exists")
        });
        let first = u64::from(index) * 1_000_000;
        Self {
            registry: Registry::new(settings),
            producers,
            numbers: first..first + u64::from(count),
            plan: Plan::draw(cx),
            gap_ms,
            next_at: cx.now.monotonic,
            unfinished: 0,
        }
    }

    fn send(&mut self, cx: &mut Cx<'_, ()>) -> Result<(), Error> {
        let (plan, (subject, choice)) = (self.plan, self.plan.schema());
        let schema = self.registry.writer(cx, subject, &choice, None)?;
        let (number, is_valid) =
            (self.numbers.next().expect("a record remains"), plan.kind.0.is_valid(plan.rules));

        cx.observe(
            Event::debug("sent")
                .with("number", number)
                .with("kind", plan.kind.1)
                .with("valid", i64::from(is_valid)),
        );
        self.producers[usize::from(is_valid)]
            .command(cx, ProducerCommand::Send(RecordId(number), plan.record(&schema, number)));
        (self.plan, self.unfinished) = (Plan::draw(cx), self.unfinished + 1);
        Ok(())
    }
}

impl Service for Writer {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, mut input: Input<()>) {
        let has_response = self.registry.drive(cx, &mut input);
        self.producers.iter_mut().for_each(|producer| producer.drive(cx, &mut input));
        if !self.numbers.is_empty() && (has_response || self.next_at <= cx.now.monotonic) {
            self.next_at = if self.send(cx).is_ok() {
                within(cx, self.gap_ms)
            } else {
                cx.now.monotonic.after_ms(RETRY_MS)
            };
        }

        while let Some(outcome) = self.producers.iter_mut().find_map(Client::outcome) {
            let (name, record) = match outcome {
                ProducerOutcome::Delivered { record, .. } => ("acknowledged", record),
                ProducerOutcome::Failed {
                    record,
                    reason: SendError::Refused(ErrorCode::INVALID_RECORD),
                    ..
                } => ("rejected", record),
                ProducerOutcome::Failed { record, reason, .. } => {
                    panic!("record {} has failed: {reason}", record.0)
                }
                _ => continue,
            };
            cx.observe(Event::debug(name).with("number", record.0));
            self.unfinished -= 1;
        }
        if self.numbers.is_empty() && self.unfinished == 0 {
            cx.halt(Halt::Done);
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        earliest(
            self.producers
                .iter()
                .map(Client::next_deadline)
                .chain([(!self.numbers.is_empty()).then_some(self.next_at)]),
        )
    }
}
