//! Vectored writes of queued chunks.

use std::collections::VecDeque;
use std::io::{self, IoSlice};
use std::time::Duration;

use bytes::{Buf as _, Bytes};
use tokio::io::{AsyncWrite, AsyncWriteExt as _};

use crate::platform::Platform;

/// Chunks written with one call.
const CHUNKS_AT_ONCE: usize = 64;

/// Writes as much as the stream takes at once, drops it from `chunks`, and says how many bytes that were. Losing the future
/// loses nothing.
pub async fn write_some(
    stream: &mut (impl AsyncWrite + Unpin),
    chunks: &mut VecDeque<Bytes>,
) -> io::Result<usize> {
    let slices: Vec<IoSlice<'_>> =
        chunks.iter().take(CHUNKS_AT_ONCE).map(|chunk| IoSlice::new(chunk)).collect();
    let written = stream.write_vectored(&slices).await?;
    if written == 0 {
        return Err(io::ErrorKind::WriteZero.into());
    }
    skip(chunks, written);
    Ok(written)
}

/// Writes chunks back to back.
pub async fn write_all(
    stream: &mut (impl AsyncWrite + Unpin),
    chunks: impl IntoIterator<Item = Bytes>,
) -> io::Result<()> {
    let mut chunks: VecDeque<Bytes> = chunks.into_iter().filter(|chunk| !chunk.is_empty()).collect();
    while !chunks.is_empty() {
        write_some(stream, &mut chunks).await?;
    }
    Ok(())
}

/// How long the last bytes may take on a connection that nobody needs any more.
const LAST_WORDS: Duration = Duration::from_secs(5);

/// Writes what is left before a connection is let go. Gives up on an end that takes nothing: it may never do again, and
/// nobody would notice that the connection is still there.
pub async fn write_last(
    platform: &impl Platform,
    stream: &mut (impl AsyncWrite + Unpin),
    chunks: VecDeque<Bytes>,
) {
    let patience = platform.now().monotonic.after(LAST_WORDS);
    tokio::select! {
        biased;
        // Whether it worked is of no interest to anybody.
        _ = write_all(stream, chunks) => {}
        () = platform.sleep_until(patience) => {}
    }
}

/// Drops so many bytes, and what is empty then.
pub fn skip(chunks: &mut VecDeque<Bytes>, mut bytes: usize) {
    while let Some(first) = chunks.front_mut() {
        if bytes < first.len() {
            return first.advance(bytes);
        }
        bytes -= first.len();
        chunks.pop_front();
    }
}
