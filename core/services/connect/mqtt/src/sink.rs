//! Publishes each record's value to the MQTT topic that has the name of its Kafka topic.

use bytes::Bytes;
use klamm_connect_api::remote::{Probe, ProbeStep};
use klamm_connect_api::{Call, Cx, Error, Reply, SinkRecord, TaskId};
use klamm_connect_sinks::class::Dialect;
use klamm_connect_sinks::destination::{Destination, Limits, Trouble, Verdict, content};
use klamm_connect_sinks::flaw::Flaw;
use klamm_connect_sinks::formats::at_least;
use klamm_connect_sinks::values;
use klamm_service::config::{Format, Typed as _};
use klamm_service::{CallError, settings};

use crate::calls::{BATCH_MAX, Connection, Message, MqttCall, Session};
use crate::config;

pub(crate) static DIALECT: Dialect<Sink> = Dialect {
    definition: config::definition::<Settings>,
    open: |config, access| {
        Ok(Sink {
            session: config::session(config, access)?,
            settings: Settings::from_config(config)?,
            connection: None,
        })
    },
    accepted: config::ACCEPTED,
    refused: &[],
};

settings! {
    #[derive(Clone, Debug)]
    struct Settings {
        /// Whether the server keeps the last message of a topic for later subscribers.
        "mqtt.retained.enabled" => is_retained: bool = true, Format::boolean();
        /// The retries of messages for which the server closes the connection.
        "max.retries" => retries: u32 = 10, at_least(0);
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Sink {
    settings: Settings,
    session: Session,
    connection: Option<Connection>,
}

impl Destination for Sink {
    type Item = Message;

    fn limits(&self) -> Limits {
        Limits {
            batch_records: BATCH_MAX,
            batch_bytes: 1 << 20,
            linger_ms: 0,
            retries: self.settings.retries,
            backoff_ms: 100,
        }
    }

    fn start(&mut self, _: &mut Cx<'_>, task: &TaskId, _: Option<Flaw>) {
        // A new connection repeats what was not confirmed, so the server must forget the old message ids.
        (self.session.client_id, self.session.is_clean) = (task.to_string(), true);
    }

    fn encode(&mut self, consumed: &SinkRecord) -> Result<(Message, usize), Verdict> {
        let (topic, data) = (consumed.record.topic.clone(), &consumed.record.value);
        if !config::is_valid_name(&topic) || topic.contains(['#', '+']) {
            return Err(Error::data(format!("{topic:?} is not a valid MQTT topic")).into());
        }
        let payload = if data.value.is_null() {
            Bytes::new()
        } else {
            values::raw(&data.value).map_or_else(|| values::json(data, false), Ok)?
        };
        let size = payload.len();
        Ok((
            Message {
                topic,
                payload,
                qos: self.session.qos,
                is_retained: self.settings.is_retained,
                ..Message::default()
            },
            size,
        ))
    }

    fn request(&mut self, messages: &[Message]) -> (Call, usize) {
        match self.connection.clone() {
            Some(connection) => (Call::new(MqttCall::Publish(connection, messages.to_vec())), messages.len()),
            None => (Call::new(MqttCall::Connect(Box::new(self.session.clone()))), 0),
        }
    }

    fn response(
        &mut self,
        messages: &[Message],
        reply: Result<Reply, CallError>,
    ) -> Result<Vec<Verdict>, Trouble> {
        self.connection = Some(match self.connection.take() {
            Some(connection) => content(reply).map(|()| connection)?,
            None => content(reply)?,
        });
        Ok(vec![Verdict::Done; messages.len()])
    }
}

impl Probe for Sink {
    fn step(&mut self, reply: Option<Result<Reply, CallError>>) -> ProbeStep {
        config::probe(&self.session, reply)
    }
}
