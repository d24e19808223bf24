//! Replies on their way out: bytes in memory, and records that the system can send from the file in which they also stand.
//!
//! Of those nothing is kept in memory: a consumer that reads slowly would hold tens of megabytes, and there may be many.

use std::collections::VecDeque;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::sync::Arc;

use bytes::Bytes;
use klamm_core::edge::{self, Reply};
use klamm_net_client::writing::write_some;

use crate::platform::Platform;
use crate::tls::Secured;

/// What is written in one go.
#[derive(Debug)]
enum Stretch {
    /// One after the other.
    Chunks(VecDeque<Bytes>),
    Place(Place),
}

/// A part of a file.
#[derive(Debug)]
struct Place {
    file: Arc<File>,
    position: u64,
    length: usize,
}

/// What is to be written to one connection.
#[derive(Debug, Default)]
pub(crate) struct Replies(VecDeque<Stretch>);

impl Replies {
    /// Adds a reply. `files` are those in which its records stand, one for each extent; `None` where the file is not open. Without any,
    /// as of an answer to a share group, all is sent from memory, and so it is where the system sends no files.
    pub(crate) fn push<P: Platform>(&mut self, reply: &Reply, files: Vec<Option<Arc<File>>>) {
        let Some(segments) = edge::encode_reply(reply) else { return };
        let extents = segments.extents().to_vec();
        assert!(files.is_empty() || extents.len() == files.len(), "one file for each extent");
        let mut files = files.into_iter();
        let mut segments = segments.into_iter();
        let mut taken = 0;
        for (range, extent) in extents {
            let file = files.next().flatten().filter(|_| P::SENDS_FILES);
            self.add(segments.by_ref().take(range.start - taken).collect());
            let chunks: VecDeque<Bytes> = segments.by_ref().take(range.len()).collect();
            let length = chunks.iter().map(Bytes::len).sum();
            match file {
                Some(file) if length > 0 => {
                    self.0.push_back(Stretch::Place(Place { file, position: extent.position, length }));
                }
                _ => self.add(chunks),
            }
            taken = range.end;
        }
        self.add(segments.collect());
    }

    fn add(&mut self, mut chunks: VecDeque<Bytes>) {
        match self.0.back_mut() {
            Some(Stretch::Chunks(last)) => last.append(&mut chunks),
            _ if chunks.is_empty() => {}
            _ => self.0.push_back(Stretch::Chunks(chunks)),
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Writes as much as the stream takes at once.
    ///
    /// # Errors
    /// Those of the connection, and `UnexpectedEof` if a file was cut: what clients read is committed and never is, unless a leader
    /// was elected that does not have it. Whoever asks again is told what has become of it.
    pub(crate) async fn write_some<P: Platform>(
        &mut self,
        stream: &mut Secured<P::Stream>,
    ) -> io::Result<()> {
        let is_done = match self.0.front_mut() {
            None => return Ok(()),
            Some(Stretch::Chunks(chunks)) => {
                write_some(stream, chunks).await?;
                chunks.is_empty()
            }
            Some(Stretch::Place(place)) => {
                let sent = match stream {
                    Secured::Plain(plain) => {
                        P::send_file(plain, &place.file, place.position, place.length).await
                    }
                    // Encrypted on the way from the page cache, a little at a time: nothing is kept for who reads slowly.
                    Secured::Tls(tls) => Ok(tls.write_from(|| place.read(READ_ENCRYPTED)).await?),
                };
                match sent {
                    Ok(sent) if sent > 0 => place.pass(sent),
                    // This file system may have no way from its files to a socket. If it is the connection, that will say so, too.
                    _ => {
                        let mut part = VecDeque::from([place.read(READ)?]);
                        place.pass(write_some(stream, &mut part).await?);
                    }
                }
                place.length == 0
            }
        };
        if is_done {
            self.0.pop_front();
        }
        Ok(())
    }
}

/// Bytes that are read at a time where they have to be.
const READ: usize = 256 << 10;
/// The same for TLS, which takes no more at once.
const READ_ENCRYPTED: usize = 64 << 10;

impl Place {
    fn pass(&mut self, sent: usize) {
        self.position += sent as u64;
        self.length -= sent;
    }

    fn read(&self, most: usize) -> io::Result<Bytes> {
        let mut part = vec![0; self.length.min(most)];
        let count = self.file.read_at(&mut part, self.position)?;
        part.truncate(count);
        if count == 0 { Err(io::ErrorKind::UnexpectedEof.into()) } else { Ok(part.into()) }
    }
}

#[cfg(test)]
mod tests {
    use klamm_wire::messages::FetchResponse;
    use klamm_wire::messages::fetch_response::{FetchableTopicResponse, PartitionData};
    use klamm_wire::{ApiKey, Extent, Records};
    use std::io::Write as _;

    use tokio::io::AsyncReadExt as _;

    use super::*;
    use crate::TokioPlatform;

    /// A reply with 100,000 bytes of records that stand behind the first ten bytes of a file.
    fn reply() -> Reply {
        let extent = Extent { directory: 0, file: "t-0/0.log".into(), position: 10 };
        let chunks = [Bytes::from(vec![b'm'; 40_000]), Bytes::from(vec![b'm'; 60_000])];
        let records = chunks.into_iter().collect::<Records>().in_file(extent);
        let data = PartitionData { records: Some(records), ..PartitionData::default() };
        let topic = FetchableTopicResponse { partitions: vec![data], ..FetchableTopicResponse::default() };
        let response = FetchResponse { responses: vec![topic], ..FetchResponse::default() };
        Reply { correlation_id: 1, api_key: ApiKey::Fetch, api_version: 12, body: Some(response.into()) }
    }

    /// What arrives of two replies in a row.
    async fn sent(file: Option<Arc<File>>) -> Vec<u8> {
        let platform = TokioPlatform::current();
        let (listener, address) = platform.bind("127.0.0.1", 0).await.unwrap();
        let mut client = platform.connect("127.0.0.1", address.port()).await.unwrap();
        let (stream, _) = platform.accept(&listener).await.unwrap();
        let mut stream = Secured::Plain(stream);
        let mut replies = Replies::default();
        replies.push::<TokioPlatform>(&reply(), vec![file.clone()]);
        replies.push::<TokioPlatform>(&reply(), vec![file]);
        let writing = tokio::spawn(async move {
            while !replies.is_empty() && replies.write_some::<TokioPlatform>(&mut stream).await.is_ok() {}
        });
        let mut read = Vec::new();
        client.read_to_end(&mut read).await.unwrap();
        writing.await.unwrap();
        read
    }

    /// Goal: a client gets every byte once, from the file if there is one, and nothing in its place if the file was cut. Method: what
    /// the file holds differs from what is in memory, which shows where each byte comes from.
    #[tokio::test]
    async fn records_are_sent_from_their_file() {
        let frame = edge::encode_reply(&reply()).unwrap().to_bytes();
        let from_memory = sent(None).await;
        assert_eq!(from_memory, [&frame[..], &frame[..]].concat());
        let mut unknown = Replies::default();
        unknown.push::<TokioPlatform>(&reply(), Vec::new());
        let [Stretch::Chunks(chunks)] = &unknown.0.make_contiguous()[..] else {
            panic!("nobody has looked for files: {unknown:?}")
        };
        assert_eq!(chunks.iter().flatten().copied().collect::<Vec<u8>>(), frame);
        for length in [100_000, 70_000, 0] {
            let file = tempfile::tempfile().unwrap();
            (&file).write_all(&[&[b'x'; 10][..], &vec![b'f'; length]].concat()).unwrap();
            let arrived = sent(Some(Arc::new(file))).await;
            let is_whole = length == 100_000 || !TokioPlatform::SENDS_FILES;
            assert_eq!(arrived.len() == from_memory.len(), is_whole);
            let as_in_memory = |byte: &u8| if *byte == b'f' { b'm' } else { *byte };
            let expected = from_memory.iter().copied().take(arrived.len());
            assert!(arrived.iter().map(as_in_memory).eq(expected));
            let from_file = arrived.iter().filter(|byte| **byte == b'f').count();
            let replies = if is_whole { 2 } else { 1 };
            assert_eq!(from_file, if TokioPlatform::SENDS_FILES { replies * length } else { 0 });
        }
    }
}
