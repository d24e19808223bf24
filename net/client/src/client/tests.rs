use std::time::Duration;

use klamm_common::time::{Now, Timestamp};
use klamm_wire::messages::{ApiVersionsRequest, Request};
use tokio::io::{AsyncReadExt as _, copy, sink};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

use super::*;

/// Bytes of what is sent for each command.
const MESSAGE_BYTES: usize = 1 << 16;
/// More messages than can wait in the client and in the system's buffers.
const WAITING_MAX: usize = 4 * UNWRITTEN_BYTES_MAX / MESSAGE_BYTES + COMMANDS_WAITING_MAX;

/// Sends something that nobody answers for each command, as a producer does with acks=0.
struct Talker {
    node: NodeRef,
    sent: i32,
    /// Closed when the machine has ended.
    _alive: mpsc::Sender<()>,
}

impl ClientMachine for Talker {
    type Command = ();
    type Outcome = ();

    fn handle(&mut self, _: Now, input: ClientInput<()>, fx: &mut Vec<ClientEffect<()>>) {
        match input {
            ClientInput::Command(()) if self.sent == 0 => fx.push(ClientEffect::Connect(self.node.clone())),
            ClientInput::Connected(_) | ClientInput::Command(()) => {
                let body = ApiVersionsRequest {
                    client_software_name: "x".repeat(MESSAGE_BYTES).into(),
                    ..ApiVersionsRequest::default()
                };
                let request = ClientRequest {
                    correlation_id: self.sent,
                    api_version: 3,
                    client_id: "talker".into(),
                    body: Request::ApiVersions(body),
                    answered: false,
                };
                fx.push(ClientEffect::Send(self.node.clone(), Box::new(request)));
            }
            _ => return,
        }
        self.sent += 1;
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        None
    }
}

/// A client that has sent as much as it may to a peer that does not read, and what tells when the client has ended.
async fn flooded() -> (Client<Talker>, TcpStream, mpsc::Receiver<()>) {
    let listener = TcpListener::bind(("127.0.0.1", 0)).await.expect("loopback");
    let node = NodeRef::data("127.0.0.1".into(), listener.local_addr().expect("bound").port());
    let (alive, ended) = mpsc::channel(1);
    let client = Client::spawn(Talker { node, sent: 0, _alive: alive });
    client.command(()).await;
    let (mut peer, _) = listener.accept().await.expect("it connects");
    peer.read_u8().await.expect("the first message");

    let mut taken = 0;
    while timeout(Duration::from_secs(1), client.command(())).await.is_ok() {
        taken += 1;
        assert!(taken < WAITING_MAX, "{taken} messages are waiting");
    }
    (client, peer, ended)
}

/// Goal: what nobody reads does not pile up without bound, and goes on when it is read.
#[tokio::test]
async fn commands_wait_for_a_peer_that_does_not_read() {
    let (client, mut peer, _ended) = flooded().await;
    tokio::spawn(async move { copy(&mut peer, &mut sink()).await });
    for _ in 0..WAITING_MAX {
        timeout(Duration::from_secs(60), client.command(())).await.expect("the peer reads again");
    }
}

/// Goal: dropping a client ends it at once, whatever its peers do.
#[tokio::test]
async fn who_waits_for_a_peer_can_be_dropped() {
    let (client, _peer, mut ended) = flooded().await;
    drop(client);
    let told = timeout(Duration::from_secs(60), ended.recv()).await;
    assert_eq!(told, Ok(None), "the machine is gone");
}
