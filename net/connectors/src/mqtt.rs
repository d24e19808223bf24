//! MQTT connections, with `rumqttc`.

use std::fmt::Display;
use std::time::Duration;

use klamm_connect_api::{Payload, Reply};
use klamm_connect_mqtt::calls::{BATCH_MAX, Connection, Message, MqttCall, Session};
use klamm_service::CallError;
use rumqttc::{
    AsyncClient, ConnectReturnCode, ConnectionError, Event, EventLoop, MqttOptions, Outgoing, Packet,
    Publish, QoS, SubscribeFilter, SubscribeReasonCode, TlsConfiguration, TlsError, Transport,
};
use tokio::sync::{Mutex, mpsc};
use tokio::time::timeout;

/// The limit of the protocol.
const PACKET_BYTES_MAX: usize = 256 << 20;

/// A received message, or `None` for the confirmation of a sent one.
type Arrival = Result<Option<Message>, CallError>;

#[derive(Debug)]
struct Handle {
    client: AsyncClient,
    arrivals: Mutex<mpsc::Receiver<Arrival>>,
    timeout: Duration,
}

pub(crate) async fn execute(call: &MqttCall) -> Result<Reply, CallError> {
    match call {
        MqttCall::Connect(session) => {
            let mut result = Err(crate::unsupported());
            for (host, port) in &session.hosts {
                if result.is_err() {
                    result = connect(session, host, *port).await;
                }
            }
            result.map(|handle| Reply::new(Connection(Payload::new(handle))))
        }
        MqttCall::Receive(connection) => handle(connection)?.receive().await.map(Reply::new),
        MqttCall::Acknowledge(connection, ids) => {
            for id in ids {
                handle(connection)?
                    .client
                    .ack(&Publish { pkid: *id, ..Publish::new("", QoS::AtLeastOnce, []) })
                    .await
                    .map_err(lost)?;
            }
            Ok(Reply::new(()))
        }
        MqttCall::Publish(connection, messages) => {
            handle(connection)?.publish(messages).await.map(Reply::new)
        }
    }
}

fn handle(connection: &Connection) -> Result<&Handle, CallError> {
    connection.0.get().ok_or_else(crate::unsupported)
}

impl Handle {
    async fn receive(&self) -> Result<Vec<Message>, CallError> {
        let mut arrived = Vec::new();
        if timeout(Duration::from_secs(1), self.arrivals.lock().await.recv_many(&mut arrived, BATCH_MAX))
            .await
            == Ok(0)
        {
            return Err(lost("it is closed"));
        }
        // The messages before a lost connection are still delivered.
        if arrived.len() > 1 {
            arrived.pop_if(|last| matches!(last, Err(CallError::Unknown(_))));
        }
        arrived.into_iter().filter_map(Result::transpose).collect()
    }

    async fn publish(&self, messages: &[Message]) -> Result<(), CallError> {
        for message in messages {
            let qos = rumqttc::qos(message.qos).map_err(lost)?;
            self.client
                .publish_bytes(&*message.topic, qos, message.is_retained, message.payload.clone())
                .await
                .map_err(lost)?;
        }
        let mut arrivals = self.arrivals.lock().await;
        for _ in messages {
            timeout(self.timeout, arrivals.recv())
                .await
                .map_err(lost)?
                .ok_or_else(|| lost("it is closed"))??;
        }
        Ok(())
    }
}

async fn connect(session: &Session, host: &str, port: u16) -> Result<Handle, CallError> {
    let mut options = MqttOptions::new(session.client_id.trim_start(), host, port);
    options
        .set_clean_session(session.is_clean)
        .set_manual_acks(true)
        .set_max_packet_size(PACKET_BYTES_MAX, PACKET_BYTES_MAX);
    // Mosquitto drops the messages of QoS 2 that exceed its default limit of 20.
    options
        .set_keep_alive(Duration::from_secs(session.keepalive_seconds.into()))
        .set_inflight(if session.qos == 2 { 10 } else { 100 });
    if !session.user.is_empty() {
        options.set_credentials(
            &session.user,
            session.password.as_ref().map_or("", |password| password.reveal()),
        );
    }
    if let Some(tls) = crate::tls::open(&session.tls).await? {
        options.set_transport(Transport::Tls(TlsConfiguration::Rustls(tls.into_config())));
    }

    let (client, mut events) = AsyncClient::new(options, BATCH_MAX);
    events.network_options.set_connection_timeout(session.timeout_seconds.into()).set_tcp_nodelay(true);
    events.poll().await.map_err(|error| {
        let is_permanent = match &error {
            ConnectionError::ConnectionRefused(code) => *code != ConnectReturnCode::ServiceUnavailable,
            ConnectionError::Tls(TlsError::Io(cause)) => cause.kind() == std::io::ErrorKind::InvalidData,
            _ => false,
        };
        let message = format!("Cannot connect to the MQTT server {host}:{port}: {error}").into();
        if is_permanent { CallError::Refused(message) } else { CallError::NotSent(message) }
    })?;

    if !session.filters.is_empty() {
        let qos = rumqttc::qos(session.qos).map_err(lost)?;
        client
            .subscribe_many(
                session
                    .filters
                    .iter()
                    .map(|filter| SubscribeFilter::new(filter.clone(), qos))
                    .collect::<Vec<_>>(),
            )
            .await
            .map_err(lost)?;
    }
    let (sender, arrivals) = mpsc::channel(BATCH_MAX);
    tokio::spawn(async move {
        tokio::select! {
            error = drive(events, &sender) => drop(sender.send(Err(error)).await),
            () = sender.closed() => {}
        }
    });
    Ok(Handle {
        client,
        arrivals: Mutex::new(arrivals),
        timeout: Duration::from_secs(session.timeout_seconds.into()),
    })
}

/// Runs the connection until it fails.
async fn drive(mut events: EventLoop, arrivals: &mpsc::Sender<Arrival>) -> CallError {
    loop {
        let arrival = match events.poll().await {
            Err(error) => return lost(error),
            Ok(Event::Incoming(Packet::SubAck(ack)))
                if ack.return_codes.contains(&SubscribeReasonCode::Failure) =>
            {
                return CallError::Refused("The MQTT server has refused a filter of mqtt.topics".into());
            }
            Ok(Event::Incoming(Packet::Publish(Publish { dup, qos, retain, topic, pkid, payload }))) => {
                Some(Message {
                    topic: topic.into(),
                    payload,
                    qos: qos as u8,
                    id: pkid,
                    is_retained: retain,
                    is_duplicate: dup,
                })
            }
            Ok(
                Event::Incoming(Packet::PubAck(_) | Packet::PubComp(_))
                | Event::Outgoing(Outgoing::Publish(0)),
            ) => None,
            Ok(_) => continue,
        };
        _ = arrivals.send(Ok(arrival)).await;
    }
}

fn lost(reason: impl Display) -> CallError {
    CallError::Unknown(format!("The MQTT connection has failed: {reason}").into())
}
