//! An accepted socket: detection of HTTP/2, and a close that lets the client read the last response.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use klamm_net_client::tls::Secured;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::{Instant, Sleep, sleep};

use crate::body::LINGER_MAX;

/// The first bytes of each HTTP/2 connection, after ALPN and with prior knowledge alike. Source: RFC 9113, section 3.4.
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/// Closing a socket with unread data resets the connection, and the client may lose a 413 or 431. So a close discards input until
/// the client closes, is silent for this long, or has used up [`LINGER_MAX`]. Source: RFC 9112, section 9.6.
const LINGER_SILENCE: Duration = Duration::from_millis(200);

pub(super) struct Socket {
    stream: Secured<TcpStream>,
    /// Bytes that were read to detect the protocol.
    start: Bytes,
    /// After the shutdown of the writing half: the timer for silence, and the latest end.
    linger: Option<(Pin<Box<Sleep>>, Instant)>,
}

impl Socket {
    /// Reads until the protocol is known. `None` if the client closes first.
    pub(super) async fn detect(mut stream: Secured<TcpStream>) -> Option<Self> {
        let mut start = BytesMut::with_capacity(1024);
        while start.len() < PREFACE.len() && PREFACE.starts_with(&start) {
            stream.read_buf(&mut start).await.ok().filter(|read| *read > 0)?;
        }
        Some(Self { stream, start: start.freeze(), linger: None })
    }

    /// Only meaningful before the first read.
    pub(super) fn is_http2(&self) -> bool {
        self.start.starts_with(PREFACE)
    }
}

impl AsyncRead for Socket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.start.is_empty() {
            return Pin::new(&mut self.stream).poll_read(cx, buffer);
        }
        let length = self.start.len().min(buffer.remaining());
        buffer.put_slice(&self.start.split_to(length));
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Socket {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Self { stream, linger, .. } = self.get_mut();
        if linger.is_none() {
            ready!(Pin::new(&mut *stream).poll_shutdown(cx))?;
        }
        let (silence, end) =
            linger.get_or_insert_with(|| (Box::pin(sleep(LINGER_SILENCE)), Instant::now() + LINGER_MAX));
        let mut discarded = [0; 16 << 10];
        while Instant::now() < *end {
            let mut buffer = ReadBuf::new(&mut discarded);
            match Pin::new(&mut *stream).poll_read(cx, &mut buffer) {
                Poll::Ready(Ok(())) if !buffer.filled().is_empty() => {
                    silence.as_mut().reset(Instant::now() + LINGER_SILENCE);
                }
                Poll::Ready(_) => break,
                Poll::Pending => return silence.as_mut().poll(cx).map(Ok),
            }
        }
        Poll::Ready(Ok(()))
    }
}
