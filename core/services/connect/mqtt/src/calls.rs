//! The calls to an MQTT 3.1.1 server. After an error, the connection cannot be used again.

use bytes::Bytes;
use klamm_common::config::SecretText;
use klamm_connect_api::Payload;
use klamm_connect_api::remote::Tls;
use klamm_service::Str;

/// The most messages of a `Publish` or of the reply to a `Receive`.
pub const BATCH_MAX: usize = 256;

#[derive(Clone, Debug)]
pub struct Session {
    /// They are tried in order.
    pub hosts: Vec<(String, u16)>,
    pub tls: Tls,
    /// If it is empty, the server chooses one.
    pub client_id: String,
    pub user: String,
    pub password: Option<SecretText>,
    pub is_clean: bool,
    pub keepalive_seconds: u16,
    pub timeout_seconds: u16,
    pub filters: Vec<String>,
    pub qos: u8,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Message {
    pub topic: Str,
    pub payload: Bytes,
    pub qos: u8,
    pub id: u16,
    pub is_retained: bool,
    pub is_duplicate: bool,
}

/// It is closed when the last clone is dropped.
#[derive(Clone, Debug)]
pub struct Connection(pub Payload);

#[derive(Clone, Debug)]
pub enum MqttCall {
    /// Connects, subscribes, and replies with a [`Connection`].
    Connect(Box<Session>),
    /// Replies with a `Vec<Message>`, which is empty if none arrives for a second.
    Receive(Connection),
    /// Sends PUBACK for these ids, and replies with `()`.
    Acknowledge(Connection, Vec<u16>),
    /// Replies with `()` when the server has confirmed what the QoS demands.
    Publish(Connection, Vec<Message>),
}
