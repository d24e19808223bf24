//! A platform whose connections to others may go over TLS, so that whatever connects can do so.

use std::future::Future;
use std::io;
use std::net::SocketAddr;

use klamm_common::time::{Now, Timestamp};

use super::{ClientTls, Secured};
use crate::frames::FrameReader;
use crate::platform::Platform;
use crate::tickets::{Failed, Tickets};

/// The largest answer to somebody who logs in.
const ANSWER_BYTES_MAX: u32 = 1 << 20;

/// Another platform, with TLS where something is connected to. Connections that come in are left as they are.
#[derive(Clone, Debug)]
pub struct OverTls<P> {
    platform: P,
    tls: Option<ClientTls>,
    tickets: Option<Tickets>,
}

impl<P: Platform> OverTls<P> {
    /// Connects as `tls` says, or plainly without it.
    pub fn new(platform: P, tls: Option<ClientTls>) -> Self {
        Self { platform, tls, tickets: None }
    }

    /// Logs in with these tickets before anything else is said. A login that ends, ends its connection: whoever drives a client
    /// connects again.
    #[must_use]
    pub fn with_tickets(self, tickets: Option<Tickets>) -> Self {
        Self { tickets, ..self }
    }
}

impl<P: Platform> Platform for OverTls<P> {
    type Listener = P::Listener;
    type Stream = Secured<P::Stream>;
    type Files = P::Files;
    type Lock<T: Send + 'static> = P::Lock<T>;

    async fn bind(&self, host: &str, port: u16) -> io::Result<(Self::Listener, SocketAddr)> {
        self.platform.bind(host, port).await
    }

    async fn accept(&self, listener: &Self::Listener) -> io::Result<(Self::Stream, SocketAddr)> {
        let (stream, address) = self.platform.accept(listener).await?;
        Ok((Secured::Plain(stream), address))
    }

    async fn connect(&self, host: &str, port: u16) -> io::Result<Self::Stream> {
        let stream = dial(&self.platform, self.tls.as_ref(), host, port).await?;
        let Some(tickets) = &self.tickets else { return Ok(stream) };
        let (mut reader, mut writer) = tokio::io::split(stream);
        let mut frames = FrameReader::new(ANSWER_BYTES_MAX);
        match tickets.log_in(&self.platform, host, (&mut reader, &mut writer), &mut frames).await {
            Ok(_) => Ok(reader.unsplit(writer)),
            Err(Failed::Lost(error)) => Err(error),
            Err(Failed::Refused(reason)) => Err(io::Error::new(io::ErrorKind::InvalidData, reason)),
        }
    }

    async fn connect_plain(&self, host: &str, port: u16) -> io::Result<Self::Stream> {
        self.platform.connect_plain(host, port).await.map(Secured::Plain)
    }

    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.platform.spawn(task);
    }

    fn spawn_thread(&self, name: &str, task: impl Future<Output = ()> + Send + 'static) -> io::Result<()> {
        self.platform.spawn_thread(name, task)
    }

    async fn compute<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> T {
        self.platform.compute(work).await
    }

    fn spawn_logic(&self, task: impl Future<Output = ()> + Send + 'static) -> io::Result<()> {
        self.platform.spawn_logic(task)
    }

    async fn sleep_until(&self, at: Timestamp) {
        self.platform.sleep_until(at).await;
    }

    fn now(&self) -> Now {
        self.platform.now()
    }

    fn files(&self) -> Self::Files {
        self.platform.files()
    }
}

/// Connects, over TLS if there is something to speak it with.
pub async fn dial<P: Platform>(
    platform: &P,
    tls: Option<&ClientTls>,
    host: &str,
    port: u16,
) -> io::Result<Secured<P::Stream>> {
    let stream = platform.connect(host, port).await?;
    match tls {
        None => Ok(Secured::Plain(stream)),
        Some(tls) => tls.begin(platform, stream, host).await,
    }
}
