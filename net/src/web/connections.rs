//! Connections of an HTTP listener.
//!
//! **Invariant:** the listener never stops accepting. When it is full, the connection that has been idle longest is closed. At most a
//! quarter of the connections serve requests other than probes, so there always is an idle one, and a probe never waits for a slot.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use bytes::Bytes;
use hyper::body::{Body as HttpBody, Frame, Incoming, SizeHint};
use hyper::server::conn::http1;
use hyper::service::{Service as _, service_fn};
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use hyper_util::service::TowerToHyperService;
use klamm_core::config::HttpSettings;
use klamm_core::time::Timestamp;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, watch};

use crate::pages::{CertificateSubject, Visitor};
use crate::platform::Platform;
use crate::tls::{ListenerTls, Places, Secured};

/// The request line and the headers of a request.
const HEAD_BYTES_MAX: usize = 16 << 10;
const HEADERS_MAX: usize = 64;
/// How long nothing is accepted when the system has no file descriptor left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// A new connection has at least this long to send its request, however quickly others arrive.
const GRACE: Duration = Duration::from_millis(50);
/// A request without progress for this long is closed if another request needs its slot.
const STALLED: Duration = Duration::from_secs(5);
/// A response is passed on in pieces of this size, so that a slow reader is seen to make progress.
const PIECE_BYTES: usize = 64 << 10;
/// These requests need no slot.
const PROBES: [&str; 2] = ["/healthz", "/readyz"];

/// One open connection.
struct Connection {
    opened: Timestamp,
    activity: Mutex<Activity>,
    close: Notify,
}

#[derive(Clone, Copy)]
struct Activity {
    /// It holds a request slot.
    is_busy: bool,
    /// When a request or a response last made progress. The bytes of an unfinished head do not count.
    since: Timestamp,
}

/// The state of one listener.
pub(super) struct Connections<P> {
    platform: P,
    router: Router,
    /// With the name under which it is logged.
    tls: Option<(ListenerTls, &'static str)>,
    handshakes: Places,
    open: Mutex<BTreeMap<u64, Arc<Connection>>>,
    open_max: usize,
    slots: Arc<Semaphore>,
    idle_timeout: Duration,
    request_timeout: Duration,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl<P: Platform> Connections<P> {
    pub(super) fn new(
        platform: P,
        router: Router,
        tls: Option<(ListenerTls, &'static str)>,
        settings: &HttpSettings,
    ) -> Arc<Self> {
        let open_max = (settings.connections_max as usize).max(4);
        Arc::new(Self {
            platform,
            router,
            tls,
            handshakes: Places::new(2),
            open: Mutex::default(),
            open_max,
            slots: Arc::new(Semaphore::new(open_max / 4)),
            idle_timeout: Duration::from_millis(settings.idle_timeout_ms.into()),
            request_timeout: Duration::from_millis(settings.request_timeout_ms.into()),
        })
    }

    fn now(&self) -> Timestamp {
        self.platform.now().monotonic
    }

    /// Serves until `stopped` changes or is dropped, and then closes all connections.
    pub(super) async fn serve(self: Arc<Self>, listener: &P::Listener, mut stopped: watch::Receiver<()>) {
        tokio::select! {
            biased;
            _ = stopped.changed() => {}
            () = self.accept(listener) => {}
        }
        lock(&self.open).values().for_each(|connection| connection.close.notify_one());
    }

    async fn accept(self: &Arc<Self>, listener: &P::Listener) {
        for id in 0.. {
            let Ok((stream, address)) = self.platform.accept(listener).await else {
                self.close_oldest(|activity| !activity.is_busy);
                self.platform.sleep_until(self.now().after(ACCEPT_PAUSE)).await;
                continue;
            };
            self.make_room().await;
            let now = self.now();
            let activity = Mutex::new(Activity { is_busy: false, since: now });
            let connection = Arc::new(Connection { opened: now, activity, close: Notify::new() });
            lock(&self.open).insert(id, connection.clone());
            let own = self.clone();
            self.platform.spawn(async move {
                tokio::select! {
                    biased;
                    () = own.converse(stream, Visitor(address), &connection) => {}
                    () = connection.close.notified() => {}
                    () = own.timed_out(&connection) => {}
                }
                lock(&own.open).remove(&id);
            });
            self.platform.give_way().await;
        }
    }

    async fn make_room(&self) {
        let is_full = || lock(&self.open).len() >= self.open_max;
        let is_idle = |activity: Activity| !activity.is_busy;
        if !is_full() {
            return;
        }
        let due = self.oldest(is_idle).map(|(_, connection)| connection.opened.after(GRACE));
        if let Some(due) = due.filter(|due| *due > self.now()) {
            self.platform.sleep_until(due).await;
        }
        if is_full() {
            self.close_oldest(is_idle);
        }
    }

    /// Of the connections that `is_meant` selects, the one that has made no progress for longest.
    fn oldest(&self, is_meant: impl Fn(Activity) -> bool) -> Option<(u64, Arc<Connection>)> {
        let open = lock(&self.open);
        let all = open.iter().map(|(id, connection)| (*lock(&connection.activity), *id, connection));
        let oldest =
            all.filter(|(activity, ..)| is_meant(*activity)).min_by_key(|(activity, ..)| activity.since);
        oldest.map(|(_, id, connection)| (id, connection.clone()))
    }

    fn close_oldest(&self, is_meant: impl Fn(Activity) -> bool) {
        if let Some((id, connection)) = self.oldest(is_meant) {
            lock(&self.open).remove(&id);
            connection.close.notify_one();
        }
    }

    async fn timed_out(&self, connection: &Connection) {
        loop {
            let Activity { is_busy, since } = *lock(&connection.activity);
            let deadline = since.after(if is_busy { self.request_timeout } else { self.idle_timeout });
            let now = self.now();
            if now >= deadline {
                return;
            }
            // The other timeout may apply by then.
            self.platform
                .sleep_until(deadline.min(now.after(self.idle_timeout.min(self.request_timeout))))
                .await;
        }
    }

    /// Answers the requests of one connection.
    async fn converse(self: &Arc<Self>, stream: P::Stream, visitor: Visitor, connection: &Arc<Connection>) {
        let (stream, subject) = match &self.tls {
            None => (Secured::Plain(stream), None),
            Some((tls, name)) => {
                let client = visitor.0.ip().to_canonical().to_string();
                match tls.accept(&self.platform, stream, &self.handshakes, (&client, name)).await {
                    Some(accepted) => accepted,
                    None => return,
                }
            }
        };
        let (own, connection) = (self.clone(), connection.clone());
        let service = service_fn(move |mut request: Request<Incoming>| {
            request.extensions_mut().insert(visitor);
            request.extensions_mut().insert(CertificateSubject(subject.clone()));
            own.clone().answer(request, connection.clone())
        });
        let mut builder = http1::Builder::new();
        builder.max_buf_size(HEAD_BYTES_MAX).max_headers(HEADERS_MAX);
        // hyper answers a client that does not speak HTTP; a client that breaks off is not worth a log line.
        let _ = builder.serve_connection(TokioIo::new(stream), service).await;
    }

    async fn answer(
        self: Arc<Self>,
        request: Request<Incoming>,
        connection: Arc<Connection>,
    ) -> Result<Response<Tracked<P>>, Infallible> {
        lock(&connection.activity).since = self.now();
        let slot = match PROBES.contains(&request.uri().path()) {
            true => None,
            false => Some(self.slot().await),
        };
        let mut serving = Serving { connections: self.clone(), connection, slot };
        serving.note_progress();
        let response = TowerToHyperService::new(self.router.clone()).call(request).await?;
        serving.note_progress();
        Ok(response.map(|body| Tracked { body, rest: Bytes::new(), serving }))
    }

    async fn slot(&self) -> OwnedSemaphorePermit {
        let mut slot = pin!(self.slots.clone().acquire_owned());
        loop {
            tokio::select! {
                biased;
                slot = slot.as_mut() => return slot.expect("the semaphore is never closed"),
                () = self.platform.sleep_until(self.now().after(STALLED / 5)) => {}
            }
            let now = self.now();
            self.close_oldest(|activity| activity.is_busy && activity.since.after(STALLED) <= now);
        }
    }
}

/// A request from its head until the end of its response.
struct Serving<P: Platform> {
    connections: Arc<Connections<P>>,
    connection: Arc<Connection>,
    slot: Option<OwnedSemaphorePermit>,
}

impl<P: Platform> Serving<P> {
    fn note_progress(&mut self) {
        *lock(&self.connection.activity) =
            Activity { is_busy: self.slot.is_some(), since: self.connections.now() };
    }
}

impl<P: Platform> Drop for Serving<P> {
    fn drop(&mut self) {
        let _slot = self.slot.take();
        self.note_progress();
    }
}

/// A response body that holds its request's slot until it is sent.
struct Tracked<P: Platform> {
    body: Body,
    /// What is left of the last frame of `body`.
    rest: Bytes,
    serving: Serving<P>,
}

impl<P: Platform> HttpBody for Tracked<P> {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        if self.rest.is_empty() {
            match ready!(Pin::new(&mut self.body).poll_frame(cx)).map(|frame| frame.map(Frame::into_data)) {
                Some(Ok(Ok(data))) => self.rest = data,
                Some(Ok(Err(trailers))) => return Poll::Ready(Some(Ok(trailers))),
                Some(Err(error)) => return Poll::Ready(Some(Err(error))),
                None => return Poll::Ready(None),
            }
        }
        self.serving.note_progress();
        let length = self.rest.len().min(PIECE_BYTES);
        Poll::Ready(Some(Ok(Frame::data(self.rest.split_to(length)))))
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty() && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        let exact = self.body.size_hint().exact();
        exact.map_or_else(SizeHint::new, |bytes| SizeHint::with_exact(bytes + self.rest.len() as u64))
    }
}
