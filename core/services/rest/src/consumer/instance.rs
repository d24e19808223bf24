//! One consumer instance, and the settings with which a client creates it.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use klamm_client::consumer::{
    ConsumerAction, ConsumerConfig, ConsumerError, ExtendedConsumer, GroupConfig, Isolation, OffsetReset,
};
use klamm_client::{ClientInput, ClientMachine as _};
use klamm_common::security::sasl::Mechanism;
use klamm_service::{Client, Cx, ExchangeId, Proof, Secret, Timestamp, earliest};
use klamm_wire::Str;
use serde_json::{Map, Value};

use super::poll::Poll;
use super::{Name, creator};
use crate::error::{Code, Error};
use crate::formats::Format;
use crate::request::Request;
use crate::session::{HAS_CLUSTER, client_spec, credentials, reach};

/// A name and its group are in the key of a claim, and in URLs.
pub(super) const NAME_BYTES_MAX: usize = 255;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    /// Its name may belong to an instance of another proxy.
    Claiming,
    Active,
    Closing,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Subscription {
    None,
    Topics(BTreeSet<Str>),
    Pattern(Str),
    Manual,
}

#[derive(Clone, Debug)]
pub(super) struct Instance {
    pub(super) name: Name,
    /// Tells it apart from earlier and later instances with its name.
    pub(super) claim: Str,
    pub(super) creator: Secret,
    /// Its creator, whose permissions apply in the registry.
    pub(super) actor: Option<klamm_service::access::Actor>,
    /// The token with which the consumer authenticates, if it uses its creator's.
    pub(super) token: Option<Secret>,
    pub(super) format: Format,
    pub(super) consumer: Client<ExtendedConsumer>,
    pub(super) state: State,
    pub(super) subscription: Subscription,
    pub(super) requests: BTreeSet<ExchangeId>,
    pub(super) deletion: Option<ExchangeId>,
    pub(super) poll: Option<Poll>,
    /// The consumer has a poll without an outcome.
    pub(super) is_polling: bool,
    /// No poll has ended since the subscription or the positions were set.
    pub(super) is_starting: bool,
    /// For the next poll.
    pub(super) error: Option<Error>,
    pub(super) poll_timeout_ms: u32,
    idle_timeout_ms: u32,
    used_at: Timestamp,
}

impl Instance {
    pub(super) fn open(
        cx: &mut Cx<'_, ()>,
        request: &Request,
        name: Name,
        settings: Settings,
    ) -> Result<Self, Error> {
        let credentials = credentials(&request.config, &request.head.caller)?;
        let token = credentials
            .as_ref()
            .filter(|it| it.mechanism == Mechanism::OAuthBearer)
            .map(|it| it.password.clone());
        let mut config = settings.consumer;
        config.group.get_or_insert_with(|| GroupConfig::new(Str::default())).group_id = name.0.clone();
        let consumer = Client::open(cx, client_spec(credentials), |host, rng| {
            config.cluster = reach(host, &config.cluster);
            ExtendedConsumer::new(config, request.config.consumer_options.clone(), rng)
        });
        Ok(Self {
            name,
            claim: format!("{:016x}{:016x}", cx.rng.bits(), cx.rng.bits()).into(),
            creator: creator(&request.head.caller),
            actor: request.head.caller.actor.clone(),
            token,
            format: settings.format,
            consumer: consumer.expect(HAS_CLUSTER),
            state: State::Claiming,
            subscription: Subscription::None,
            requests: BTreeSet::new(),
            deletion: None,
            poll: None,
            is_polling: false,
            is_starting: false,
            error: None,
            poll_timeout_ms: settings.poll_timeout_ms,
            idle_timeout_ms: settings.idle_timeout_ms,
            used_at: cx.now.monotonic,
        })
    }

    /// Adds a request of its creator, whose token may be newer than the consumer's.
    pub(super) fn attach(&mut self, cx: &mut Cx<'_, ()>, request: &Request) {
        self.requests.insert(request.id);
        if let (Some(known), Some(Proof::Token(token))) = (&mut self.token, &request.head.caller.proof)
            && known != token
        {
            *known = token.clone();
            self.error.take_if(|error| error.code == Code::AUTHENTICATION);
            self.consumer
                .with(cx, |consumer, now, fx| consumer.handle(now, ClientInput::Token(token.clone()), fx));
        }
    }

    pub(super) fn detach(&mut self, cx: &mut Cx<'_, ()>, request: ExchangeId) {
        self.requests.remove(&request);
        self.used_at = cx.now.monotonic;
        if self.poll.take_if(|poll| poll.request == request).is_some() && self.is_polling {
            self.consumer.command(cx, ConsumerAction::CancelPoll);
        }
    }

    /// Changes what the consumer reads.
    pub(super) fn reposition(&mut self, cx: &mut Cx<'_, ()>, action: impl Into<ConsumerAction>) {
        (self.is_starting, self.error) = (true, None);
        self.consumer.command(cx, action.into());
    }

    pub(super) fn on_error(&mut self, error: &ConsumerError) {
        self.error = Some(match error {
            // The next poll joins the group again.
            ConsumerError::PollTooLate => return,
            ConsumerError::Group(code) => Error::kafka(format_args!("group {}", self.name.0), *code),
            ConsumerError::Partition(name, code) => Error::kafka(name, *code),
            ConsumerError::OffsetOutOfRange(..) | ConsumerError::NoOffset(_) => {
                Code::ILLEGAL_STATE.because(format_args!("{error}; set a position"))
            }
            ConsumerError::Damaged(..) | ConsumerError::Unsupported(_) => Code::KAFKA.because(error),
        });
    }

    pub(super) fn expires_at(&self) -> Option<Timestamp> {
        let is_idle = self.state == State::Active && self.requests.is_empty();
        is_idle.then(|| self.used_at.after_ms(self.idle_timeout_ms.into()))
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.consumer.next_deadline(), self.expires_at()])
    }
}

pub(super) struct Settings {
    pub(super) name: Option<Str>,
    format: Format,
    consumer: ConsumerConfig,
    poll_timeout_ms: u32,
    idle_timeout_ms: u32,
}

impl Settings {
    pub(super) fn parse(request: &Request) -> Result<Self, Error> {
        let (config, fields) = (&request.config, Fields::new(request.json()?)?);
        if request.parameter("group_name").len() > NAME_BYTES_MAX {
            return Err(Code::CONSUMER_CONFIG
                .because(format_args!("a group name has at most {NAME_BYTES_MAX} bytes")));
        }
        let mut consumer = config.consumer.clone();
        let resets = [
            ("earliest", OffsetReset::Earliest),
            ("latest", OffsetReset::Latest),
            ("none", OffsetReset::None),
        ];
        fields.choose("auto.offset.reset", &resets, &mut consumer.auto_offset_reset)?;
        let levels =
            [("read_committed", Isolation::ReadCommitted), ("read_uncommitted", Isolation::ReadUncommitted)];
        fields.choose("isolation.level", &levels, &mut consumer.isolation)?;
        for key in ["enable.auto.commit", "auto.commit.enable"] {
            fields.choose(key, &[("true", true), ("false", false)], &mut consumer.enable_auto_commit)?;
        }
        if let Some(bytes) = fields.number("fetch.min.bytes", 0..=consumer.fetch_max_bytes.unsigned_abs())? {
            consumer.fetch_min_bytes = bytes as i32;
        }
        let is_name = |name: &&str| name.len() <= NAME_BYTES_MAX && !matches!(*name, "" | "." | "..");
        let name = |text: &str| Some(text).filter(is_name).map(Str::from);
        let names = format!("1 to {NAME_BYTES_MAX} bytes, and not . or ..");
        let formats = "binary, json, avro, jsonschema or protobuf";
        let idle_ms = config.instance_timeout_ms;
        Ok(Self {
            name: fields.get("name", &names, name)?.or(fields.get("id", &names, name)?),
            format: fields.get("format", formats, Format::of_name)?.unwrap_or(Format::Binary),
            consumer,
            poll_timeout_ms: fields
                .number("consumer.request.timeout.ms", 0..=idle_ms)?
                .unwrap_or(config.poll_timeout_ms),
            idle_timeout_ms: fields.number("consumer.instance.timeout.ms", 1..=idle_ms)?.unwrap_or(idle_ms),
        })
    }
}

/// Clients send numbers and booleans with and without quotation marks.
struct Fields(Map<String, Value>);

impl Fields {
    const NAMES: &[&str] = &[
        "id",
        "name",
        "format",
        "auto.offset.reset",
        "auto.commit.enable",
        "enable.auto.commit",
        "isolation.level",
        "fetch.min.bytes",
        "consumer.request.timeout.ms",
        "consumer.instance.timeout.ms",
    ];

    fn new(fields: Map<String, Value>) -> Result<Self, Error> {
        match fields.keys().find(|name| !Self::NAMES.contains(&name.as_str())) {
            Some(name) => Err(Error::of_json(&serde::de::Error::unknown_field(name, Self::NAMES))),
            None => Ok(Self(fields)),
        }
    }

    fn get<T>(
        &self,
        key: &str,
        expected: &str,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Result<Option<T>, Error> {
        let parsed = match self.0.get(key) {
            None | Some(Value::Null) => return Ok(None),
            Some(Value::String(text)) => parse(text),
            Some(Value::Array(_) | Value::Object(_)) => None,
            Some(other) => parse(&other.to_string()),
        };
        parsed
            .map(Some)
            .ok_or_else(|| Code::CONSUMER_CONFIG.because(format_args!("{key} must be {expected}")))
    }

    fn choose<T: Copy>(&self, key: &str, choices: &[(&str, T)], target: &mut T) -> Result<(), Error> {
        let expected = choices.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(" or ");
        let find =
            |text: &str| choices.iter().find(|(name, _)| name.eq_ignore_ascii_case(text)).map(|(_, it)| *it);
        *target = self.get(key, &expected, find)?.unwrap_or(*target);
        Ok(())
    }

    /// -1 stands for the proxy's setting.
    fn number(&self, key: &str, range: RangeInclusive<u32>) -> Result<Option<u32>, Error> {
        let expected = format!("a number from {} to {}", range.start(), range.end());
        let parse = |text: &str| match text {
            "-1" => Some(None),
            _ => text.parse().ok().filter(|number| range.contains(number)).map(Some),
        };
        Ok(self.get(key, &expected, parse)?.flatten())
    }
}
