//! How two ends begin to speak TLS: bounded in time and in memory, and computed beside everything else.

use std::io;
use std::time::Duration;

use bytes::{Buf as _, BytesMut};
use rustls::Connection;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::sync::Semaphore;

use super::explain::Side;
use super::stream::{TlsStream, poll_send};
use crate::platform::Platform;

/// How long an end may take until both know each other.
pub(super) const PATIENCE: Duration = Duration::from_secs(10);
/// Bytes read from the socket at once.
const ARRIVING: usize = 4 << 10;
/// How every message of a handshake begins.
const HANDSHAKE: u8 = 22;
/// An alert that is understood before any version is agreed on: what came was not expected.
const UNEXPECTED: [u8; 7] = [21, 3, 3, 0, 2, 2, 10];

/// Places for those who begin. Who has sent nothing yet has none: it costs nothing.
#[derive(Debug)]
pub struct Places {
    /// Each may hold a message of up to 64 KiB.
    begun: Semaphore,
    /// Keys are computed on so many threads at a time.
    computing: Semaphore,
}

impl Places {
    const BEGUN: usize = 1000;

    /// Room for a thousand that have begun, computed on so many threads at a time.
    pub fn new(threads: usize) -> Self {
        Self { begun: Semaphore::new(Self::BEGUN), computing: Semaphore::new(threads.max(1)) }
    }
}

/// Why there is no connection.
#[derive(Debug)]
pub(super) enum Failed {
    /// The other end has gone without a word.
    Gone,
    /// It does not speak TLS.
    Plain,
    /// It has not come to an end in time.
    Slow,
    Io(io::Error),
    Tls(rustls::Error),
}

/// The server's part, from the first byte on.
pub(super) async fn accept<P: Platform>(
    platform: &P,
    mut socket: P::Stream,
    session: Connection,
    places: &Places,
) -> Result<TlsStream<P::Stream>, Failed> {
    let patience = platform.now().monotonic.after(PATIENCE);
    let shaking = async {
        let mut arrived = BytesMut::with_capacity(ARRIVING);
        if socket.read_buf(&mut arrived).await.map_err(Failed::Io)? == 0 {
            return Err(Failed::Gone);
        }
        if arrived[0] != HANDSHAKE {
            // So that the client can tell what it has met.
            let _ = socket.write_all(&UNEXPECTED).await;
            let _ = socket.shutdown().await;
            return Err(Failed::Plain);
        }
        let _place = places.begun.acquire().await.expect("it is never closed");
        shake(platform, socket, session, arrived, Side::Server, Some(&places.computing)).await
    };
    tokio::select! {
        biased;
        shaken = shaking => shaken,
        () = platform.sleep_until(patience) => Err(Failed::Slow),
    }
}

/// The client's part.
pub(super) async fn connect<P: Platform>(
    platform: &P,
    socket: P::Stream,
    session: Connection,
) -> Result<TlsStream<P::Stream>, Failed> {
    let patience = platform.now().monotonic.after(PATIENCE);
    tokio::select! {
        biased;
        shaken = shake(platform, socket, session, BytesMut::new(), Side::Client, None) => shaken,
        () = platform.sleep_until(patience) => Err(Failed::Slow),
    }
}

async fn shake<P: Platform>(
    platform: &P,
    mut socket: P::Stream,
    mut session: Connection,
    mut arrived: BytesMut,
    side: Side,
    computing: Option<&Semaphore>,
) -> Result<TlsStream<P::Stream>, Failed> {
    loop {
        std::future::poll_fn(|cx| poll_send(&mut socket, &mut session, cx)).await.map_err(Failed::Io)?;
        if !session.is_handshaking() {
            return Ok(TlsStream { socket, session, side, arrived, taken: None, is_closing: false });
        }
        if arrived.is_empty() {
            arrived.reserve(ARRIVING);
            if socket.read_buf(&mut arrived).await.map_err(Failed::Io)? == 0 {
                return Err(Failed::Gone);
            }
        }
        let _place = match computing {
            Some(places) => Some(places.acquire().await.expect("it is never closed")),
            None => None,
        };
        let looked;
        (session, arrived, looked) = platform.compute(move || look(session, arrived)).await;
        if let Err(error) = looked {
            // The alert that says why, if the other end still listens.
            let _ = std::future::poll_fn(|cx| poll_send(&mut socket, &mut session, cx)).await;
            let _ = socket.shutdown().await;
            return Err(Failed::Tls(error));
        }
    }
}

/// Has the session look at what has arrived, until it has to wait for more.
fn look(mut session: Connection, mut arrived: BytesMut) -> (Connection, BytesMut, Result<(), rustls::Error>) {
    while !arrived.is_empty() && session.is_handshaking() {
        let looked = match session.read_tls(&mut &arrived[..]) {
            Ok(count) => {
                arrived.advance(count);
                session.process_new_packets().map(drop)
            }
            Err(error) => Err(rustls::Error::General(error.to_string())),
        };
        if looked.is_err() {
            return (session, arrived, looked);
        }
    }
    (session, arrived, Ok(()))
}
