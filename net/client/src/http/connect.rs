//! What hyper needs from a [`Platform`]: connections, directly or through a proxy, and tasks.

use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use hyper::Uri;
use hyper::rt::{Executor, Read, ReadBufCursor, Write};
use hyper_util::client::legacy::connect::proxy::{SocksV5, Tunnel};
use hyper_util::client::legacy::connect::{Connected, Connection};
use hyper_util::rt::TokioIo;
use klamm_common::time::Timestamp;
use tokio::sync::OnceCell;
use tower_service::Service;

use super::proxy::Route;
use super::{Settings, explain, url};
use crate::platform::Platform;
use crate::tls::ClientTls;

type Boxed<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// A platform without its type, so that hyper's client is compiled once.
pub(super) trait Runtime: Send + Sync {
    fn connect<'a>(&'a self, uri: &'a Uri) -> Boxed<'a, io::Result<Stream>>;
    fn connect_timeout_ms(&self) -> u32;
    fn spawn(&self, task: Boxed<'static, ()>);
    fn now(&self) -> Timestamp;
    fn sleep_until(&self, at: Timestamp) -> Boxed<'_, ()>;
}

#[derive(Clone)]
pub(super) struct Connector(pub(super) Arc<dyn Runtime>);

impl Connector {
    /// The end of a time-out that starts now; 0 has none.
    pub(super) fn deadline(&self, timeout_ms: u32) -> Option<Timestamp> {
        (timeout_ms > 0).then(|| self.0.now().after_ms(timeout_ms.into()))
    }

    /// `None` if the deadline comes first.
    pub(super) async fn until<T>(
        &self,
        deadline: Option<Timestamp>,
        work: impl Future<Output = T>,
    ) -> Option<T> {
        let Some(deadline) = deadline else { return Some(work.await) };
        tokio::select! {
            biased;
            done = work => Some(done),
            () = self.0.sleep_until(deadline) => None,
        }
    }
}

impl Service<Uri> for Connector {
    type Response = Stream;
    type Error = io::Error;
    type Future = Boxed<'static, io::Result<Stream>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let this = self.clone();
        Box::pin(async move {
            let timeout_ms = this.0.connect_timeout_ms();
            let connected = this.until(this.deadline(timeout_ms), this.0.connect(&uri)).await;
            let late =
                || io::Error::new(io::ErrorKind::TimedOut, format!("no connection within {timeout_ms} ms"));
            connected.ok_or_else(late)?
        })
    }
}

impl Executor<Boxed<'static, ()>> for Connector {
    fn execute(&self, task: Boxed<'static, ()>) {
        self.0.spawn(task);
    }
}

pub(super) struct Dialer<P> {
    platform: P,
    settings: Arc<Settings>,
    tls: OnceCell<ClientTls>,
}

impl<P: Platform> Dialer<P> {
    pub(super) fn new(platform: P, settings: Arc<Settings>) -> Self {
        Self { platform, tls: OnceCell::new_with(settings.opened_tls.clone()), settings }
    }

    async fn tls(&self) -> io::Result<&ClientTls> {
        let settings = Arc::clone(&self.settings);
        let open = || self.platform.compute(move || ClientTls::open(&settings.tls));
        let opened = self.tls.get_or_try_init(open).await;
        opened.map_err(|error| io::Error::new(io::ErrorKind::InvalidInput, error.to_string()))
    }

    /// A connection to the server, or to a proxy that forwards plain HTTP requests (`true`).
    async fn socket(&self, uri: &Uri) -> io::Result<(P::Stream, bool)> {
        let mut direct = Direct(self.platform.clone());
        let (proxy, connected, forwards) = match self.settings.proxies.route(uri)? {
            Route::Direct => return Ok((direct.call(uri.clone()).await?.into_inner(), false)),
            Route::Http { proxy, .. } if !url::is_https(uri) => {
                (proxy.clone(), direct.call(proxy).await, true)
            }
            Route::Http { proxy, authorization } => {
                let mut tunnel = Tunnel::new(proxy.clone(), direct);
                if let Some(authorization) = authorization {
                    tunnel = tunnel.with_auth(authorization);
                }
                (proxy, tunnel.call(uri.clone()).await.map_err(|error| explain(&error)), false)
            }
            Route::Socks { proxy, user } => {
                let mut socks = SocksV5::new(proxy.clone(), direct);
                if let Some((name, password)) = user {
                    socks = socks.with_auth(name, password);
                }
                let (host, port) = (uri.host().unwrap_or_default(), url::address(uri).1);
                let target = url::parse(&format!("http://{host}:{port}"))?;
                (proxy, socks.call(target).await.map_err(|error| explain(&error)), false)
            }
        };
        let blame = |error: io::Error| io::Error::new(error.kind(), format!("proxy {proxy}: {error}"));
        Ok((connected.map_err(blame)?.into_inner(), forwards))
    }
}

impl<P: Platform> Runtime for Dialer<P> {
    fn connect<'a>(&'a self, uri: &'a Uri) -> Boxed<'a, io::Result<Stream>> {
        Box::pin(async move {
            let tls = if url::is_https(uri) { Some(self.tls().await?) } else { None };
            let (socket, is_proxy) = self.socket(uri).await?;
            let io: Box<dyn Io> = match tls {
                Some(tls) => {
                    Box::new(TokioIo::new(tls.begin(&self.platform, socket, url::address(uri).0).await?))
                }
                None => Box::new(TokioIo::new(socket)),
            };
            Ok(Stream { io, is_proxy })
        })
    }

    fn connect_timeout_ms(&self) -> u32 {
        self.settings.connect_timeout_ms
    }

    fn spawn(&self, task: Boxed<'static, ()>) {
        self.platform.spawn(task);
    }

    fn now(&self) -> Timestamp {
        self.platform.now().monotonic
    }

    fn sleep_until(&self, at: Timestamp) -> Boxed<'_, ()> {
        Box::pin(self.platform.sleep_until(at))
    }
}

/// Opens TCP connections.
#[derive(Clone)]
struct Direct<P>(P);

impl<P: Platform> Service<Uri> for Direct<P> {
    type Response = TokioIo<P::Stream>;
    type Error = io::Error;
    type Future = Boxed<'static, io::Result<Self::Response>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let platform = self.0.clone();
        Box::pin(async move {
            let (host, port) = url::address(&uri);
            let is_socks = uri.port().is_none() && uri.scheme_str().is_some_and(|it| it.starts_with("socks"));
            platform.connect_plain(host, if is_socks { 1080 } else { port }).await.map(TokioIo::new)
        })
    }
}

trait Io: Read + Write + Send + Unpin {}

impl<T: Read + Write + Send + Unpin> Io for T {}

pub(super) struct Stream {
    io: Box<dyn Io>,
    is_proxy: bool,
}

impl Connection for Stream {
    fn connected(&self) -> Connected {
        Connected::new().proxy(self.is_proxy)
    }
}

impl Read for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: ReadBufCursor<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.io).poll_read(cx, buffer)
    }
}

impl Write for Stream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut *self.io).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.io).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.io).poll_shutdown(cx)
    }
}
