//! Subscribes to MQTT topics, and acknowledges a message only when Kafka has it.

use std::collections::VecDeque;
use std::mem;
use std::sync::Arc;

use klamm_connect_api::remote::{Probe, ProbeStep};
use klamm_connect_api::{
    Call, ConfigType, ConnectorType, Cx, Data, Error, Header, Input, Kind, Machine, Position, Record, Reply,
    Schema, SourceRecord, SourceTask, Task, TaskContext, Value, Written,
};
use klamm_connect_sinks::class::{Configured, Dialect};
use klamm_connect_sinks::destination::{Trouble, content};
use klamm_connect_sinks::flaw::Flaw;
use klamm_service::config::{Format, Typed as _};
use klamm_service::{Backoff, CallError, CallId, Event, Str, Timestamp, settings};

use crate::calls::{Connection, Message, MqttCall, Session};
use crate::config;

pub(crate) static DIALECT: Dialect<Source> = Dialect {
    definition: config::definition::<Settings>,
    open: |config, access| Ok(Source(Settings::from_config(config)?, config::session(config, access)?)),
    accepted: config::ACCEPTED,
    refused: &[],
};

settings! {
    #[derive(Clone, Debug)]
    struct Settings {
        /// The topic filters, with the wildcards + and #.
        "mqtt.topics" => filters: Vec<String>, Format::with(filters).kind(ConfigType::List).required();
        /// The Kafka topic of all messages.
        "kafka.topic" => topic: Str = "mqtt", Format::name();
        /// The name of the session on the server. The default is the task's.
        "mqtt.client.id" => client_id: Option<String>, Format::name().optional();
    }
}

fn filters(text: &str) -> Result<Vec<String>, String> {
    let is_level = |(from_end, level): (usize, &str)| {
        level == "+" || (level == "#" && from_end == 0) || !level.contains(['+', '#'])
    };
    let is_valid =
        |filter: &String| config::is_valid_name(filter) && filter.rsplit('/').enumerate().all(is_level);
    let filters = Format::list().parse(text)?;
    if !filters.is_empty() && filters.iter().all(is_valid) {
        Ok(filters)
    } else {
        Err("expected topic filters such as a/+/b or a/#".into())
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Source(Settings, Session);

impl Probe for Source {
    fn step(&mut self, reply: Option<Result<Reply, CallError>>) -> ProbeStep {
        config::probe(&self.1, reply)
    }
}

impl Configured for Source {
    const TYPE: ConnectorType = ConnectorType::Source;

    fn task(self, cx: &mut Cx<'_>, context: &TaskContext, flaw: Option<Flaw>) -> Result<Task, Error> {
        let Self(Settings { filters, topic, client_id }, session) = self;
        // QoS 2 cannot remove the duplicates that a crash between Kafka's acknowledgement and ours causes.
        let session = Session {
            filters,
            client_id: client_id.unwrap_or(context.id.to_string()),
            qos: session.qos.min(1),
            ..session
        };
        let (connection, receiving, acknowledging, received, unwritten, written) = Default::default();
        let (connect_at, backoff) = (Some(cx.now.monotonic), Backoff::new(100, 5_000));
        Ok(Task::Source(Box::new(Subscriber {
            session,
            topic,
            connection,
            receiving,
            acknowledging,
            received,
            unwritten,
            written,
            connect_at,
            backoff,
            flaw,
        })))
    }
}

#[derive(Clone, Debug)]
struct Subscriber {
    session: Session,
    topic: Str,
    connection: Option<Connection>,
    /// A `Connect` or a `Receive`.
    receiving: Option<CallId>,
    acknowledging: Option<CallId>,
    received: Vec<Message>,
    /// For each polled record, the id to acknowledge. An id is valid only on its connection.
    unwritten: VecDeque<Option<u16>>,
    written: Vec<u16>,
    connect_at: Option<Timestamp>,
    backoff: Backoff,
    flaw: Option<Flaw>,
}

impl Subscriber {
    fn on_reply(&mut self, id: CallId, reply: Result<Reply, CallError>) -> Result<(), Trouble> {
        if self.acknowledging.take_if(|call| *call == id).is_some() {
            return content(reply);
        }
        match (self.receiving.take_if(|call| *call == id), &self.connection) {
            (None, _) => {}
            (Some(_), None) => self.connection = Some(content(reply)?),
            (Some(_), Some(_)) => {
                self.received = content(reply)?;
                self.backoff.reset();
            }
        }
        Ok(())
    }

    fn disconnect(&mut self, cx: &mut Cx<'_>) {
        self.receiving.take().into_iter().chain(self.acknowledging.take()).for_each(|id| cx.cancel(id));
        self.unwritten.iter_mut().for_each(|id| *id = None);
        self.received.iter_mut().for_each(|message| message.id = 0);
        (self.connection, self.written, self.connect_at) = (None, Vec::new(), None);
    }

    fn can_acknowledge(&self) -> bool {
        self.acknowledging.is_none() && !self.written.is_empty()
    }
}

impl Machine for Subscriber {
    fn handle(&mut self, cx: &mut Cx<'_>, input: Input) -> Result<(), Error> {
        match input {
            Input::Stop => self.disconnect(cx),
            Input::Reply(id, reply) => match self.on_reply(id, reply) {
                Ok(()) => {}
                Err(Trouble::Fatal(reason)) => return Err(Error::new(reason)),
                Err(trouble) => {
                    cx.observe(
                        Event::warn("reconnecting to the MQTT server")
                            .with("client", self.session.client_id.clone())
                            .with("reason", trouble.into_reason()),
                    );
                    self.disconnect(cx);
                    self.connect_at = Some(self.backoff.fail(cx.now.monotonic, cx.rng));
                }
            },
            _ => {}
        }

        if self.connect_at.take_if(|at| *at <= cx.now.monotonic).is_some() {
            self.receiving = Some(cx.call(Call::new(MqttCall::Connect(Box::new(self.session.clone())))));
        }
        if let Some(connection) = self.connection.clone().filter(|_| self.can_acknowledge()) {
            self.acknowledging =
                Some(cx.call(Call::new(MqttCall::Acknowledge(connection, mem::take(&mut self.written)))));
        }
        Ok(())
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.connect_at.or(self.can_acknowledge().then(Timestamp::default))
    }
}

impl SourceTask for Subscriber {
    fn poll(&mut self, cx: &mut Cx<'_>, into: &mut Vec<SourceRecord>) -> Result<(), Error> {
        let [string, bytes, integer, boolean] =
            [Kind::String, Kind::Bytes, Kind::Int32, Kind::Boolean].map(Schema::new);
        let partition = Arc::new(Position::new());
        for message in mem::take(&mut self.received) {
            let mut id = Some(message.id).filter(|id| *id != 0);
            self.written.extend(id.take_if(|_| Flaw::AcknowledgesEarly.is_on(self.flaw)));
            self.unwritten.push_back(id);

            let headers = [
                ("mqtt.message.id", &integer, Value::Int32(message.id.into())),
                ("mqtt.qos", &integer, Value::Int32(message.qos.into())),
                ("mqtt.retained", &boolean, Value::Boolean(message.is_retained)),
                ("mqtt.duplicate", &boolean, Value::Boolean(message.is_duplicate)),
            ];
            let mut record = Record::new(
                self.topic.clone(),
                Data::new(string.clone(), Value::String(message.topic)),
                Data::new(bytes.clone(), Value::Bytes(message.payload)),
            );
            record.headers = headers
                .map(|(name, schema, value)| Header {
                    name: name.into(),
                    data: Data::new(schema.clone(), value),
                })
                .into();
            into.push(SourceRecord::new(record, partition.clone(), Position::new()));
        }

        if let (Some(connection), None) = (&self.connection, self.receiving) {
            self.receiving = Some(cx.call(Call::new(MqttCall::Receive(connection.clone()))));
        }
        Ok(())
    }

    fn acknowledged(&mut self, _: &Arc<Position>, _: &Position, _: Option<Written>) {
        self.written.extend(self.unwritten.pop_front().expect("each record is acknowledged once"));
    }
}
