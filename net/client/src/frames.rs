//! Cutting a stream of bytes into frames: four bytes of size, then so many bytes.
//!
//! Each frame ends up in a buffer of its own, so that a record kept in memory pins no bytes of its neighbours. Small frames
//! are read together with one call. The rest of a large one goes straight into its buffer, together with the start of the
//! next frame, so pipelined requests take one call each. That buffer grows with the bytes that have arrived, not with the
//! size that was claimed.

use std::fmt;
use std::io;

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt as _};

/// Bytes read at once when no frame is under way.
const SCRATCH: usize = 8 << 10;
/// What a claimed size may allocate before any of its bytes have come.
const FIRST: usize = 256 << 10;
/// Bytes of the next frame that are read together with the end of a large one: its size and API key.
const LOOKAHEAD: usize = 8;
/// How much faster than the bytes themselves a buffer grows.
const GROWTH: usize = 4;

/// How a client begins that speaks TLS, where the size of a frame should be.
const TLS_HELLO: u32 = 0x1603;
/// How a port that speaks TLS answers to anything else.
const TLS_ALERT: u32 = 0x1503;
/// What that means to whoever has connected.
const SPEAKS_TLS: &str = "this port uses TLS: set security.protocol=SSL (or SASL_SSL if it requires SASL), and \
     ssl.truststore.location to a truststore with its CA";

/// Whether an answer begins as that of a port that speaks TLS, to somebody who does not; the error says so.
pub(crate) fn check_plain(answer: &[u8]) -> io::Result<()> {
    match answer.first_chunk::<2>() {
        Some(first) if u32::from(u16::from_be_bytes(*first)) == TLS_ALERT => {
            Err(io::Error::new(io::ErrorKind::InvalidData, SPEAKS_TLS))
        }
        _ => Ok(()),
    }
}

/// A size that no frame can have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SizeError {
    /// Below zero.
    Negative(i32),
    /// Above the limit.
    TooLarge {
        /// As claimed.
        size: u32,
        /// As configured.
        limit: u32,
    },
}

impl fmt::Display for SizeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Negative(size) => write!(f, "invalid frame size {size}"),
            Self::TooLarge { size, .. } if size >> 16 == TLS_HELLO => f.write_str(
                "the client uses TLS, but this listener does not: set its security.protocol to \
                 PLAINTEXT, or SASL_PLAINTEXT with SASL",
            ),
            Self::TooLarge { size, .. } if size >> 16 == TLS_ALERT => f.write_str(SPEAKS_TLS),
            Self::TooLarge { size, limit } => write!(
                f,
                "a frame of {size} bytes exceeds the limit of {limit}: see \
                 socket.request.max.bytes, or sasl.server.max.receive.size before authentication"
            ),
        }
    }
}

impl std::error::Error for SizeError {}

/// What is known of a frame of which not everything may have arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Begun {
    /// Bytes of the whole frame, as it claims.
    pub size: usize,
    /// Bytes of it that have arrived.
    pub arrived: usize,
    /// Its first two bytes: the key of the API, of a request.
    pub key: Option<i16>,
}

/// The bytes of a stream that have arrived and not been taken yet.
#[derive(Debug)]
pub struct FrameReader {
    limit: u32,
    scratch: BytesMut,
    /// The frame under way, once its size is known, and that size.
    frame: Option<(Vec<u8>, usize)>,
}

impl FrameReader {
    /// A reader at the start of a stream.
    #[must_use]
    pub fn new(limit: u32) -> Self {
        Self { limit, scratch: BytesMut::new(), frame: None }
    }

    /// Frames may be so large from now on. To be called between two of them.
    pub fn set_limit(&mut self, limit: u32) {
        assert!(self.frame.is_none(), "a frame is under way");
        self.limit = limit;
    }

    /// The next frame, once its size is known. Takes nothing and allocates nothing.
    ///
    /// # Errors
    /// As those of [`FrameReader::take`].
    pub fn begun(&self) -> Result<Option<Begun>, SizeError> {
        let (size, here) = match &self.frame {
            Some((frame, size)) => (*size, &frame[..]),
            None => {
                let Some((size, here)) = self.scratch.split_first_chunk::<4>() else { return Ok(None) };
                let size = self.legal_size(*size)?;
                (size, &here[..size.min(here.len())])
            }
        };
        let key = here.first_chunk::<2>().map(|key| i16::from_be_bytes(*key));
        Ok(Some(Begun { size, arrived: here.len(), key }))
    }

    fn legal_size(&self, size: [u8; 4]) -> Result<usize, SizeError> {
        let size = i32::from_be_bytes(size);
        let size = u32::try_from(size).map_err(|_| SizeError::Negative(size))?;
        if size > self.limit {
            return Err(SizeError::TooLarge { size, limit: self.limit });
        }
        Ok(size as usize)
    }

    /// The next frame that has arrived whole, without its size.
    ///
    /// # Errors
    /// The stream cannot be read any further.
    pub fn take(&mut self) -> Result<Option<Bytes>, SizeError> {
        if self.frame.is_none() {
            let Some(size) = self.scratch.first_chunk::<4>() else { return Ok(None) };
            let size = self.legal_size(*size)?;
            self.scratch.advance(4);
            let here = size.min(self.scratch.len());
            let capacity = if here == size { size } else { (size + LOOKAHEAD).min(FIRST.max(here)) };
            let mut frame = Vec::with_capacity(capacity);
            frame.extend_from_slice(&self.scratch[..here]);
            self.scratch.advance(here);
            self.frame = Some((frame, size));
        }
        match self.frame.take_if(|(frame, size)| frame.len() == *size) {
            Some((frame, _)) => Ok(Some(frame.into())),
            None => Ok(None),
        }
    }

    /// Reads once; returns the number of bytes, 0 at the end of the stream. Losing the future loses no bytes.
    ///
    /// # Errors
    /// Those of the stream.
    pub async fn fill(&mut self, stream: &mut (impl AsyncRead + Unpin)) -> io::Result<usize> {
        match &mut self.frame {
            Some((frame, size)) => {
                let missing = *size - frame.len();
                assert!(missing > 0, "a whole frame is taken before more is read");
                if frame.len() == frame.capacity() {
                    let wanted = frame.len().saturating_mul(GROWTH).min(*size + LOOKAHEAD);
                    frame.reserve_exact(wanted - frame.len());
                }
                let read = stream.read_buf(&mut frame.limit(missing + LOOKAHEAD)).await?;
                if let Some(next) = frame.get(*size..) {
                    self.scratch.extend_from_slice(next);
                    frame.truncate(*size);
                }
                Ok(read)
            }
            None => {
                self.scratch.reserve(SCRATCH.saturating_sub(self.scratch.len()));
                stream.read_buf(&mut self.scratch).await
            }
        }
    }

    /// Bytes of memory in use.
    #[must_use]
    pub fn memory(&self) -> usize {
        self.scratch.capacity() + self.frame.as_ref().map_or(0, |(frame, _)| frame.capacity())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_all(mut stream: &[u8], limit: u32, step: usize) -> Result<Vec<Bytes>, SizeError> {
        let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
        runtime.block_on(async {
            let (mut reader, mut frames) = (FrameReader::new(limit), Vec::new());
            loop {
                while let Some(frame) = reader.take()? {
                    frames.push(frame);
                }
                let mut part = tokio::io::AsyncReadExt::take(&mut stream, step as u64);
                if reader.fill(&mut part).await.expect("a slice is always readable") == 0 {
                    return Ok(frames);
                }
            }
        })
    }

    fn frame(content: &[u8]) -> Vec<u8> {
        let mut frame = (content.len() as i32).to_be_bytes().to_vec();
        frame.extend_from_slice(content);
        frame
    }

    /// Goal: however the network cuts the stream, the same frames come out, empty ones included.
    /// Method: reads of every length up to the whole stream.
    #[test]
    fn frames_do_not_depend_on_how_the_stream_is_cut() {
        let stream = [frame(b"first"), frame(b""), frame(b"the second one"), frame(b"3")].concat();
        for step in 1..=stream.len() {
            let frames = read_all(&stream, 100, step).expect("legal sizes");
            assert_eq!(frames, ["first", "", "the second one", "3"], "step {step}");
        }
    }

    /// Goal: what a frame will be is known before it costs anything. Method: a frame that arrives byte by byte.
    #[test]
    fn a_frame_is_known_by_its_first_bytes() {
        let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
        runtime.block_on(async {
            let (mut reader, stream) = (FrameReader::new(100), [frame(b"\0\x03abc"), frame(b"x")].concat());
            for arrived in 1..=9 {
                reader.fill(&mut &stream[arrived - 1..arrived]).await.expect("readable");
                let begun = reader.begun().expect("a legal size");
                let expected = arrived.checked_sub(4).map(|arrived| Begun {
                    size: 5,
                    arrived,
                    key: (arrived >= 2).then_some(3),
                });
                assert_eq!(begun, expected);
                // Once it is begun, it is told from another buffer.
                assert_eq!(reader.take().expect("a legal size").is_some(), arrived == 9);
            }
            reader.fill(&mut &stream[9..]).await.expect("readable");
            assert_eq!(reader.begun(), Ok(Some(Begun { size: 1, arrived: 1, key: None })));
        });
    }

    /// Goal: a frame larger than every buffer arrives unchanged, in a buffer of its own size.
    #[test]
    fn a_large_frame_arrives_whole() {
        let content: Vec<u8> = (0..3_000_000_u32).map(|n| n as u8 ^ (n >> 8) as u8).collect();
        let stream = [frame(&content), frame(b"next")].concat();
        for step in [1000, 65_536, usize::MAX] {
            let frames = read_all(&stream, 4_000_000, step).expect("legal sizes");
            assert_eq!((&frames[0][..], &frames[1][..]), (&content[..], &b"next"[..]));
        }
    }

    #[test]
    fn pipelined_large_frames_take_one_read_each() {
        let frames: Vec<Vec<u8>> = (0..20).map(|number| vec![number; 16_000]).collect();
        let stream: Vec<u8> = frames.iter().flat_map(|content| frame(content)).collect();
        let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
        let (mut reader, mut stream, mut taken, mut reads) =
            (FrameReader::new(1 << 20), &stream[..], Vec::new(), 0);
        while runtime.block_on(reader.fill(&mut stream)).expect("readable") > 0 {
            reads += 1;
            taken.extend(std::iter::from_fn(|| reader.take().expect("a legal size")));
        }
        assert_eq!(taken, frames);
        assert_eq!(reads, frames.len() + 1);
    }

    /// Goal: sizes that cannot be are refused before anything is allocated. Source: Kafka's `NetworkReceive`.
    #[test]
    fn impossible_sizes_are_refused() {
        assert_eq!(read_all(&[255, 255, 255, 255], 100, 4), Err(SizeError::Negative(-1)));
        assert_eq!(read_all(&[0, 0, 0, 101], 100, 1), Err(SizeError::TooLarge { size: 101, limit: 100 }));
        assert_eq!(read_all(&[0, 0, 0, 100], 100, 1), Ok(Vec::new()));
    }

    /// Goal: a claimed size costs little memory until its bytes have come, and never much more than came.
    #[test]
    fn memory_grows_with_what_has_arrived() {
        let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
        runtime.block_on(async {
            let mut reader = FrameReader::new(100 << 20);
            let mut arrived = 0;
            let mut claim: &[u8] = &(100_i32 << 20).to_be_bytes();
            reader.fill(&mut claim).await.expect("readable");
            let piece = vec![7; 60_000];
            while arrived < 10 << 20 {
                assert_eq!(reader.take(), Ok(None));
                arrived += reader.fill(&mut &piece[..]).await.expect("readable");
                assert!(reader.memory() <= SCRATCH + FIRST.max(GROWTH * arrived), "{arrived} bytes");
            }
        });
    }
}
