//! A connection that may go over TLS.

use std::future::Future as _;
use std::io::{self, IoSlice, Read as _, Write};
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};

use bytes::{Buf as _, Bytes, BytesMut};
use rustls::Connection;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, ReadBuf};

use super::explain::Side;

/// Bytes read from the socket at once: two records of TLS. Nothing is kept while nothing comes.
const ARRIVING: usize = 32 << 10;
/// Bytes given to a reader at once: one record.
const RECORD: usize = 16 << 10;

/// A stream of a platform, or TLS over one.
#[derive(Debug)]
pub enum Secured<S> {
    /// As it is.
    Plain(S),
    /// Encrypted.
    Tls(Box<TlsStream<S>>),
}

/// TLS over a stream, once both ends know each other.
///
/// A write is over when the socket has taken it: whoever gives one up while it waits has to try again with the same bytes first,
/// as all writers here do. So nothing is left behind that somebody would have to flush, and at most one buffer is held for an end
/// that reads slowly.
#[derive(Debug)]
pub struct TlsStream<S> {
    pub(super) socket: S,
    pub(super) session: Connection,
    pub(super) side: Side,
    /// What has arrived and was not looked at.
    pub(super) arrived: BytesMut,
    /// Bytes that a write was given, and that are on their way.
    pub(super) taken: Option<usize>,
    /// The other end was told that nothing more comes.
    pub(super) is_closing: bool,
}

/// A socket as rustls wants it.
struct Socket<'a, 'b, S> {
    socket: &'a mut S,
    cx: &'a mut Context<'b>,
}

impl<S: AsyncWrite + Unpin> Write for Socket<'_, '_, S> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.write_vectored(&[IoSlice::new(bytes)])
    }

    fn write_vectored(&mut self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        match Pin::new(&mut *self.socket).poll_write_vectored(self.cx, slices) {
            Poll::Ready(written) => written,
            Poll::Pending => Err(io::ErrorKind::WouldBlock.into()),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Hands what the session has to say to the socket, until the socket has it.
pub(super) fn poll_send<S: AsyncWrite + Unpin>(
    socket: &mut S,
    session: &mut Connection,
    cx: &mut Context<'_>,
) -> Poll<io::Result<()>> {
    while session.wants_write() {
        match session.write_tls(&mut Socket { socket, cx }) {
            Ok(0) => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
            Ok(_) => {}
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Poll::Pending,
            Err(error) => return Poll::Ready(Err(error)),
        }
    }
    Poll::Ready(Ok(()))
}

impl<S: AsyncRead + AsyncWrite + Unpin> TlsStream<S> {
    /// The certificate of the peer's chain that expires first.
    #[doc(hidden)]
    pub fn first_to_expire(&self) -> Option<super::Described> {
        self.session
            .peer_certificates()?
            .iter()
            .filter_map(|der| super::describe(der))
            .min_by_key(|certificate| certificate.not_after)
    }

    fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        poll_send(&mut self.socket, &mut self.session, cx)
    }

    /// Has the session look at what the other end has sent.
    fn poll_arrive(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.arrived.is_empty() {
            self.arrived.reserve(ARRIVING);
            let read = pin!(self.socket.read_buf(&mut self.arrived)).poll(cx);
            if read.is_pending() {
                self.arrived = BytesMut::new();
            }
            ready!(read)?;
        }
        // Nothing tells the session that the stream has ended.
        let count = self.session.read_tls(&mut &self.arrived[..])?;
        self.arrived.advance(count);
        let looked = self.session.process_new_packets();
        // It may have an answer of its own, such as an alert. What does not fit now goes out with the next write.
        let sent = self.poll_send(cx);
        looked.map_err(|error| self.side.error(&error))?;
        if let Poll::Ready(Err(error)) = sent {
            return Poll::Ready(Err(error));
        }
        Poll::Ready(Ok(()))
    }

    fn poll_take(
        &mut self,
        cx: &mut Context<'_>,
        write: impl FnOnce(&mut rustls::Writer<'_>) -> io::Result<usize>,
    ) -> Poll<io::Result<usize>> {
        if self.taken.is_none() {
            ready!(self.poll_send(cx))?;
            self.taken = Some(write(&mut self.session.writer())?);
        }
        ready!(self.poll_send(cx))?;
        Poll::Ready(Ok(self.taken.take().expect("it was given")))
    }

    /// Writes what `read` gives, which is asked for when there is room for it, and not kept.
    pub async fn write_from(&mut self, read: impl Fn() -> io::Result<Bytes>) -> io::Result<usize> {
        std::future::poll_fn(|cx| self.poll_take(cx, |writer| writer.write(&read()?))).await
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for TlsStream<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let room = buffer.remaining().min(RECORD);
        if room == 0 {
            return Poll::Ready(Ok(()));
        }
        loop {
            match this.session.reader().read(buffer.initialize_unfilled_to(room)) {
                Ok(count) => {
                    buffer.advance(count);
                    return Poll::Ready(Ok(()));
                }
                // The end without a word: the frames say whether something is missing.
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Poll::Ready(Ok(())),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                Err(error) => return Poll::Ready(Err(error)),
            }
            ready!(this.poll_arrive(cx))?;
        }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for TlsStream<S> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.get_mut().poll_take(cx, |writer| writer.write(bytes))
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.get_mut().poll_take(cx, |writer| writer.write_vectored(slices))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        ready!(this.poll_send(cx))?;
        Pin::new(&mut this.socket).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        if !this.is_closing {
            this.session.send_close_notify();
            this.is_closing = true;
        }
        ready!(this.poll_send(cx))?;
        Pin::new(&mut this.socket).poll_shutdown(cx)
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for Secured<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_read(cx, buffer),
            Self::Tls(stream) => Pin::new(&mut **stream).poll_read(cx, buffer),
        }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for Secured<S> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_write(cx, bytes),
            Self::Tls(stream) => Pin::new(&mut **stream).poll_write(cx, bytes),
        }
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_write_vectored(cx, slices),
            Self::Tls(stream) => Pin::new(&mut **stream).poll_write_vectored(cx, slices),
        }
    }

    fn is_write_vectored(&self) -> bool {
        match self {
            Self::Plain(stream) => stream.is_write_vectored(),
            Self::Tls(_) => true,
        }
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_flush(cx),
            Self::Tls(stream) => Pin::new(&mut **stream).poll_flush(cx),
        }
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_shutdown(cx),
            Self::Tls(stream) => Pin::new(&mut **stream).poll_shutdown(cx),
        }
    }
}
