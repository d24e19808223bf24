//! A model of a server on which every subscription matches every message, with QoS 1.

use std::collections::BTreeMap;

use klamm_connect_api::{Payload, Reply};
use klamm_service::CallError;

use crate::calls::{Connection, Message, MqttCall};

/// The messages that are sent without an acknowledgement.
const IN_FLIGHT_MAX: usize = 20;

#[derive(Clone, Debug, Default)]
struct Session {
    connection: Option<u64>,
    is_subscribed: bool,
    /// With the connection that each was last sent on.
    queue: Vec<(Message, Option<u64>)>,
    last_id: u16,
}

#[derive(Clone, Debug, Default)]
pub struct Server {
    sessions: BTreeMap<String, Session>,
    connections: u64,
    pub published: Vec<Message>,
}

impl Server {
    pub fn execute(&mut self, call: &MqttCall) -> Result<Reply, CallError> {
        match call {
            MqttCall::Connect(options) => {
                self.connections += 1;
                self.sessions.retain(|id, _| !options.is_clean || *id != options.client_id);
                let session = self.sessions.entry(options.client_id.clone()).or_default();
                session.connection = Some(self.connections);
                session.is_subscribed |= !options.filters.is_empty();
                return Ok(Reply::new(Connection(Payload::new(self.connections))));
            }
            MqttCall::Receive(connection) => {
                let Session { connection, queue, .. } = self.session(connection)?;
                let unsent = queue.iter_mut().take(IN_FLIGHT_MAX).filter(|(_, sent)| sent != connection);
                let send = |(message, sent): &mut (Message, Option<u64>)| Message {
                    is_duplicate: std::mem::replace(sent, *connection).is_some(),
                    ..message.clone()
                };
                return Ok(Reply::new(unsent.map(send).collect::<Vec<_>>()));
            }
            MqttCall::Acknowledge(connection, ids) => {
                self.session(connection)?.queue.retain(|(message, _)| !ids.contains(&message.id))
            }
            MqttCall::Publish(connection, messages) => {
                self.session(connection)?;
                messages.iter().for_each(|message| self.publish(message));
            }
        }
        Ok(Reply::new(()))
    }

    pub fn publish(&mut self, message: &Message) {
        for session in self.sessions.values_mut().filter(|session| session.is_subscribed) {
            session.last_id += 1;
            session
                .queue
                .push((Message { id: session.last_id, is_retained: false, ..message.clone() }, None));
        }
        self.published.push(message.clone());
    }

    pub fn close_connections(&mut self) {
        self.sessions.values_mut().for_each(|session| session.connection = None);
    }

    /// `None` without a subscription.
    pub fn unacknowledged(&self) -> Option<usize> {
        self.sessions
            .values()
            .filter(|session| session.is_subscribed)
            .map(|session| session.queue.len())
            .max()
    }

    fn session(&mut self, connection: &Connection) -> Result<&mut Session, CallError> {
        let found =
            self.sessions.values_mut().find(|session| session.connection.as_ref() == connection.0.get());
        found.ok_or_else(|| CallError::Unknown("the server has closed the connection".into()))
    }
}
