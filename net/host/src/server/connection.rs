//! One connection: TLS, the choice of the protocol, and the time limits for slow clients.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use hyper::server::conn::{http1, http2};
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use klamm_net_client::tls::{ListenerTls, Secured};
use klamm_service::Str;
use tokio::net::TcpStream;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep};

use super::browsers::HostCheck;
use super::socket::Socket;
use super::{Phase, Server, reached};
use crate::body::PIECE_BYTES;
use crate::lock;

/// The concurrent requests of one HTTP/2 connection.
const STREAMS_MAX: u32 = 128;
/// The bytes of one HTTP/2 request body that a client may send ahead.
const STREAM_WINDOW_BYTES: u32 = 256 << 10;
/// How long a connection that has timed out gets to close in order.
const GOODBYE: Duration = Duration::from_secs(1);

pub(super) struct Connection {
    pub(super) peer: IpAddr,
    pub(super) host_check: HostCheck,
    /// The subject of the client's certificate.
    pub(super) subject: OnceLock<Str>,
    activity: Mutex<Activity>,
    close_now: Notify,
    close_in_order: Notify,
}

struct Activity {
    /// The requests in progress, each with the time since which its response has waited for the client to read.
    requests: BTreeMap<u64, Option<Instant>>,
    /// When the last request ended. The bytes of an incomplete head do not count as activity.
    since: Instant,
}

impl Connection {
    pub(super) fn new(peer: IpAddr, host_check: HostCheck) -> Self {
        Self {
            peer,
            host_check,
            subject: OnceLock::new(),
            activity: Mutex::new(Activity { requests: BTreeMap::new(), since: Instant::now() }),
            close_now: Notify::new(),
            close_in_order: Notify::new(),
        }
    }

    /// Notes that a request is in progress, and whether it now waits for the client to read.
    pub(super) fn note(&self, request: u64, awaits_client: bool) {
        lock(&self.activity).requests.insert(request, awaits_client.then(Instant::now));
    }

    pub(super) fn note_end(&self, request: u64) {
        let mut activity = lock(&self.activity);
        activity.requests.remove(&request);
        activity.since = Instant::now();
    }

    pub(super) fn idle_since(&self) -> Option<Instant> {
        let activity = lock(&self.activity);
        activity.requests.is_empty().then_some(activity.since)
    }

    pub(super) fn close(&self) {
        self.close_now.notify_one();
    }

    /// Serves until the connection closes.
    pub(super) async fn serve(
        self: &Arc<Self>,
        server: &Arc<Server>,
        stream: TcpStream,
        tls: Option<&ListenerTls>,
        phase: &watch::Receiver<Phase>,
    ) {
        let timed_out = async {
            self.stalled(server.limits.idle_timeout).await;
            self.close_in_order.notify_one();
            sleep(GOODBYE).await;
            // A request may have begun at the last moment.
            self.stalled(server.limits.idle_timeout).await;
        };
        tokio::select! {
            biased;
            () = self.converse(server, stream, tls, phase) => {}
            () = self.close_now.notified() => {}
            () = reached(phase.clone(), Phase::Closed) => {}
            () = timed_out => {}
        }
    }

    /// Returns once the host has waited for the client for `timeout`. Waiting for the service has no limit.
    async fn stalled(&self, timeout: Duration) {
        loop {
            let unread = || lock(&self.activity).requests.values().flatten().min().copied();
            let waited = self.idle_since().or_else(unread).map_or(Duration::ZERO, |since| since.elapsed());
            if waited >= timeout {
                return;
            }
            sleep(timeout - waited).await;
        }
    }

    async fn closing(&self, phase: &watch::Receiver<Phase>) {
        tokio::select! {
            () = self.close_in_order.notified() => {}
            () = reached(phase.clone(), Phase::Draining) => {}
        }
    }

    async fn converse(
        self: &Arc<Self>,
        server: &Arc<Server>,
        stream: TcpStream,
        tls: Option<&ListenerTls>,
        phase: &watch::Receiver<Phase>,
    ) {
        let socket = tokio::select! {
            biased;
            socket = self.open(server, stream, tls) => socket,
            () = self.closing(phase) => None,
        };
        let Some(socket) = socket else { return };
        let (own, connection) = (server.clone(), self.clone());
        let service = service_fn(move |request| own.clone().answer(connection.clone(), request));
        let head_bytes = server.limits.head_bytes;
        if server.http2 && socket.is_http2() {
            let mut builder = http2::Builder::new(TokioExecutor::new());
            builder.max_header_list_size(head_bytes).max_concurrent_streams(STREAMS_MAX);
            builder.max_send_buf_size(PIECE_BYTES).initial_stream_window_size(STREAM_WINDOW_BYTES);
            // Paused bodies must not use up the window of the others.
            builder.initial_connection_window_size(STREAMS_MAX * STREAM_WINDOW_BYTES);
            let serving = pin!(builder.serve_connection(TokioIo::new(socket), service));
            self.drive(serving, http2::Connection::graceful_shutdown, phase).await;
        } else {
            let mut builder = http1::Builder::new();
            builder.max_header_size(head_bytes as usize).max_buf_size(PIECE_BYTES + head_bytes as usize);
            let serving = builder.header_read_timeout(None).serve_connection(TokioIo::new(socket), service);
            self.drive(pin!(serving.with_upgrades()), http1::UpgradeableConnection::graceful_shutdown, phase)
                .await;
        }
    }

    async fn open(&self, server: &Server, stream: TcpStream, tls: Option<&ListenerTls>) -> Option<Socket> {
        let Some(tls) = tls else { return Socket::detect(Secured::Plain(stream)).await };
        let names = (&*self.peer.to_string(), &*server.shared.name);
        let (stream, subject) =
            tls.accept(&server.shared.platform, stream, &server.handshakes, names).await?;
        subject.into_iter().for_each(|subject| _ = self.subject.set(subject));
        Socket::detect(stream).await
    }

    /// hyper answers a client that does not speak HTTP, and a client that breaks off is not worth a log line.
    async fn drive<F: Future>(
        &self,
        mut serving: Pin<&mut F>,
        close_in_order: impl FnOnce(Pin<&mut F>),
        phase: &watch::Receiver<Phase>,
    ) {
        tokio::select! {
            biased;
            _ = serving.as_mut() => return,
            () = self.closing(phase) => close_in_order(serving.as_mut()),
        }
        serving.await;
    }
}
