//! Splits a stream of bytes into lines.

use bytes::{Buf as _, Bytes, BytesMut};

/// Lines end with LF, CR LF or CR. A line without its end is not complete.
#[derive(Clone, Debug, Default)]
pub(super) struct Lines {
    buffer: BytesMut,
    /// The bytes at the start of the buffer that contain no line end. They are not searched again.
    searched: usize,
    /// The offset of the buffer in the stream.
    position: u64,
}

impl Lines {
    pub(super) fn starting_at(position: u64) -> Self {
        Self { position, ..Self::default() }
    }

    pub(super) fn push(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
    }

    /// The next line, without its end.
    pub(super) fn pop(&mut self) -> Option<Bytes> {
        let unsearched = &self.buffer[self.searched..];
        self.searched +=
            unsearched.iter().position(|&it| it == b'\n' || it == b'\r').unwrap_or(unsearched.len());
        let end = match self.buffer[self.searched..] {
            // The LF may still come.
            [] | [b'\r'] => return None,
            [b'\r', b'\n', ..] => 2,
            _ => 1,
        };
        let mut line = self.buffer.split_to(std::mem::take(&mut self.searched)).freeze();
        self.buffer.advance(end);
        let is_first = self.position == 0;
        self.position += (line.len() + end) as u64;
        if is_first && line.starts_with("\u{feff}".as_bytes()) {
            line.advance(3);
        }
        Some(line)
    }

    /// The offset after the last line.
    pub(super) fn position(&self) -> u64 {
        self.position
    }

    /// The bytes after the last line.
    pub(super) fn buffered(&self) -> usize {
        self.buffer.len()
    }
}
