//! Connections to other nodes: one task for each channel that is in use.
//!
//! A task connects, writes requests in the order they came, reads answers and hands them to the node. It ends
//! with its connection, and says so to the node; the next request begins another one.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use klamm_core::edge::{self, Address, Channel, Input, PeerRequest};
use klamm_net_client::writing::{write_last, write_some};
use klamm_wire::frame::RequestHeader;
use tokio::sync::mpsc;

use crate::frames::FrameReader;
use crate::logins::Logins;
use crate::metrics::Meters;
use crate::platform::Platform;
use crate::pump::Arrival;
use crate::said::Said;
use crate::tls::{ClientTls, PeerTls, dial};

/// The largest answer taken for one: a fetch of records and what describes them.
const ANSWER_BYTES_MAX: u32 = 256 << 20;
/// A node that does not accept within this time is not there.
const CONNECT_PATIENCE: Duration = Duration::from_secs(5);

/// The logic thread's side of a channel. Dropping it closes the connection.
#[derive(Debug)]
struct Handle {
    address: Address,
    requests: mpsc::UnboundedSender<PeerRequest>,
}

/// All channels of a node.
pub(crate) struct Peers<P: Platform> {
    platform: P,
    inputs: mpsc::WeakSender<Arrival>,
    channels: BTreeMap<Channel, Handle>,
    logins: Arc<Logins>,
    /// What the listeners of other nodes speak.
    pub(crate) tls: PeerTls,
    said: Arc<Said>,
    pub(crate) meters: Arc<Meters>,
}

impl<P: Platform> Peers<P> {
    /// Peers whose answers go to `inputs`, for as long as somebody else holds it.
    pub(crate) fn new(platform: P, inputs: mpsc::WeakSender<Arrival>) -> Self {
        Self {
            platform,
            inputs,
            channels: BTreeMap::new(),
            logins: Arc::default(),
            tls: PeerTls::default(),
            said: Arc::default(),
            meters: Arc::default(),
        }
    }

    /// From now on connections begin with a login where this says so.
    pub(crate) fn log_in_by(&mut self, logins: Logins) {
        self.logins = Arc::new(logins);
    }

    /// Sends a request, on the connection there is or a new one.
    pub(crate) fn send(&mut self, channel: Channel, address: Address, request: PeerRequest) {
        let request = match self.channels.get(&channel).filter(|handle| handle.address == address) {
            Some(handle) => match handle.requests.send(request) {
                Ok(()) => return,
                Err(mpsc::error::SendError(request)) => request,
            },
            None => request,
        };
        // Bounded by the node, which waits for answers before it asks for more.
        let (requests, waiting) = mpsc::unbounded_channel();
        requests.send(request).expect("its other end is here");
        let inputs = self.inputs.clone();
        let other = Other {
            channel,
            address: address.clone(),
            tls: self.tls.of(channel.purpose.listener()),
            logins: self.logins.clone(),
            said: self.said.clone(),
            meters: self.meters.clone(),
        };
        self.platform.spawn(run(self.platform.clone(), other, waiting, inputs));
        self.channels.insert(channel, Handle { address, requests });
    }

    /// Closes a channel's connection.
    pub(crate) fn disconnect(&mut self, channel: Channel) {
        self.channels.remove(&channel);
    }
}

/// The other end of a connection.
struct Other {
    channel: Channel,
    address: Address,
    tls: Option<ClientTls>,
    logins: Arc<Logins>,
    said: Arc<Said>,
    meters: Arc<Meters>,
}

/// One connection, from connecting to its end.
async fn run<P: Platform>(
    platform: P,
    other: Other,
    mut requests: mpsc::UnboundedReceiver<PeerRequest>,
    inputs: mpsc::WeakSender<Arrival>,
) {
    let mut sent = Sent::default();
    let ended = converse(&platform, &other, &mut requests, &mut sent, &inputs).await;
    let Other { channel, address, said, .. } = other;
    // Whatever was handed over before this point is told as lost; what comes after finds no receiver.
    requests.close();
    while let Ok(request) = requests.try_recv() {
        sent.last = Some(request.header.correlation_id);
    }
    match ended {
        Ok(()) => return, // the node has let go of the channel and waits for nothing
        // Nobody but an operator can do something about it.
        Err(error)
            if error.kind() == io::ErrorKind::InvalidData
                && said.is_news(platform.now().monotonic, format!("{address}: {error}")) =>
        {
            tracing::warn!(channel = crate::log_fields::channel(channel), %address, %error, "connection to a node closed");
        }
        Err(error) => {
            tracing::debug!(channel = crate::log_fields::channel(channel), %address, %error, "connection to a node closed")
        }
    }
    if let (Some(last), Some(inputs)) = (sent.last, inputs.upgrade()) {
        let _ = inputs.send(Arrival::Input(Input::Disconnected(channel, last))).await;
    }
}

/// Requests whose answer has not come.
#[derive(Debug, Default)]
struct Sent {
    waiting: VecDeque<RequestHeader>,
    /// Correlation id of the newest request.
    last: Option<i32>,
}

/// Ends without error when the node has let go of the channel.
async fn converse<P: Platform>(
    platform: &P,
    Other { channel, address, tls, logins, meters, .. }: &Other,
    requests: &mut mpsc::UnboundedReceiver<PeerRequest>,
    sent: &mut Sent,
    inputs: &mpsc::WeakSender<Arrival>,
) -> io::Result<()> {
    let patience = platform.now().monotonic.after(CONNECT_PATIENCE);
    let stream = tokio::select! {
        biased;
        stream = dial(platform, tls.as_ref(), &address.host, address.port) => stream?,
        () = platform.sleep_until(patience) => return Err(io::ErrorKind::TimedOut.into()),
    };
    let (mut reader, mut writer) = tokio::io::split(stream);
    let mut frames = FrameReader::new(ANSWER_BYTES_MAX);
    let mut outgoing = VecDeque::new();
    let credentials = logins.credentials(*channel);
    let place = (*channel, address.clone());
    let meters = meters.channel(*channel);
    // Due at once, and again before each login ends.
    let mut login_at = credentials.map(|_| platform.now().monotonic);
    loop {
        let is_due = login_at.is_some_and(|at| at <= platform.now().monotonic);
        if let Some(credentials) = credentials.filter(|_| is_due && sent.waiting.is_empty()) {
            let ends = (&mut reader, &mut writer);
            login_at = logins.log_in(platform, credentials, &place, ends, &mut frames).await?;
            continue;
        }
        // In a fixed order, so that a simulation can be repeated: the node bounds what it asks for, so answers are read, too.
        tokio::select! {
            biased;
            request = requests.recv(), if !is_due => match request {
                Some(request) => {
                    let bytes = encode(request, sent, &mut outgoing);
                    meters.into_iter().for_each(|meters| meters.sent(bytes));
                }
                None => {
                    write_last(platform, &mut writer, outgoing).await;
                    return Ok(());
                }
            },
            written = write_some(&mut writer, &mut outgoing), if !outgoing.is_empty() => {
                written?;
            }
            read = frames.fill(&mut reader) => {
                if read? == 0 {
                    return Err(io::ErrorKind::UnexpectedEof.into());
                }
                while let Some(frame) = frames.take().map_err(damaged)? {
                    let header = sent.waiting.pop_front().ok_or_else(|| damaged("unexpected response: no request is in flight"))?;
                    let id = header.correlation_id;
                    meters.into_iter().for_each(|meters| meters.received(frame.len() as u64));
                    let response = edge::parse_answer(frame, &header)
                        .map_err(|error| damaged(crate::log_fields::invalid_response(header.api_key, &error)))?;
                    let Some(inputs) = inputs.upgrade() else { return Ok(()) };
                    let input = Input::Answered(*channel, id, response);
                    if inputs.send(Arrival::Input(input)).await.is_err() {
                        return Ok(());
                    }
                }
            }
            () = platform.sleep_until(login_at.unwrap_or_default()), if login_at.is_some() && !is_due => {}
        }
    }
}

/// Returns how many bytes it takes.
fn encode(request: PeerRequest, sent: &mut Sent, segments: &mut VecDeque<Bytes>) -> u64 {
    let encoded = edge::encode_peer_request(&request).into_vec();
    let bytes = encoded.iter().map(|segment| segment.len() as u64).sum();
    segments.extend(encoded);
    sent.last = Some(request.header.correlation_id);
    sent.waiting.push_back(request.header);
    bytes
}

fn damaged(what: impl ToString) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what.to_string())
}
