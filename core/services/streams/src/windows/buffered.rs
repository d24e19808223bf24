//! A record that waits in a buffer, in the format of Kafka Streams' changelogs (`BufferValue`, version 3).

use bytes::{Buf, BufMut, Bytes};
use klamm_client::producer::Header;

use crate::engine::Scratch;
use crate::error::{Error, Position, Result};

const NULL: i32 = -1;
const SAME_AS_PRIOR: i32 = -2;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Buffered<'a> {
    pub(super) timestamp: i64,
    pub(super) headers: Vec<Header>,
    /// The topic, partition and offset of the input record.
    pub(super) origin: (&'a [u8], i32, i64),
    /// The value that downstream operators have seen last.
    pub(super) prior: Option<&'a [u8]>,
    pub(super) old: Option<&'a [u8]>,
    pub(super) new: Option<&'a [u8]>,
    /// The time by which the buffer is ordered.
    pub(super) time: i64,
}

impl<'a> Buffered<'a> {
    /// Without values. `position` is the result of `Context::position`.
    pub(super) fn new(position: &'a Option<Position>, timestamp: i64, headers: Vec<Header>) -> Self {
        let origin =
            position.as_ref().map_or((&[][..], -1, -1), |at| (at.topic.as_bytes(), at.partition, at.offset));
        Self { timestamp, headers, origin, prior: None, old: None, new: None, time: 0 }
    }

    pub(super) fn decode(bytes: &'a [u8]) -> Result<Self> {
        Self::parse(bytes).ok_or_else(|| Error::new("a record in the buffer is malformed"))
    }

    pub(super) fn encode(&self) -> Scratch {
        let mut out = Scratch::new();
        let (topic, partition, offset) = self.origin;
        out.put_i64(self.timestamp);
        out.put_i64(offset);
        put_bytes(&mut out, Some(topic));
        out.put_i32(partition);
        out.put_i32(self.headers.len() as i32);
        for (name, value) in &self.headers {
            put_bytes(&mut out, Some(name.as_bytes()));
            put_bytes(&mut out, value.as_deref());
        }
        put_bytes(&mut out, self.prior);
        if self.old.is_some() && self.old == self.prior {
            out.put_i32(SAME_AS_PRIOR);
        } else {
            put_bytes(&mut out, self.old);
        }
        put_bytes(&mut out, self.new);
        out.put_i64(self.time);
        out
    }

    /// What it counts toward a buffer's limit of bytes, together with its key.
    pub(super) fn size(&self, key: &[u8]) -> u64 {
        const TIMES_AND_POSITION: usize = 28;
        let len = |bytes: Option<&[u8]>| bytes.map_or(0, <[u8]>::len);
        let headers: usize =
            self.headers.iter().map(|(name, value)| name.len() + len(value.as_deref())).sum();
        let values = len(self.prior) + len(self.old.filter(|_| self.old != self.prior)) + len(self.new);
        (TIMES_AND_POSITION + key.len() + self.origin.0.len() + headers + values) as u64
    }

    fn parse(mut bytes: &'a [u8]) -> Option<Self> {
        let (timestamp, offset) = (bytes.try_get_i64().ok()?, bytes.try_get_i64().ok()?);
        let origin = (take_bytes(&mut bytes, None)??, bytes.try_get_i32().ok()?, offset);
        let mut headers = Vec::new();
        for _ in 0..bytes.try_get_i32().ok()? {
            let name = str::from_utf8(take_bytes(&mut bytes, None)??).ok()?;
            headers.push((name.into(), take_bytes(&mut bytes, None)?.map(Bytes::copy_from_slice)));
        }
        let prior = take_bytes(&mut bytes, None)?;
        let (old, new) = (take_bytes(&mut bytes, prior)?, take_bytes(&mut bytes, None)?);
        Some(Self { timestamp, headers, origin, prior, old, new, time: bytes.try_get_i64().ok()? })
    }
}

fn put_bytes(out: &mut Vec<u8>, bytes: Option<&[u8]>) {
    out.put_i32(bytes.map_or(NULL, |bytes| bytes.len() as i32));
    out.put_slice(bytes.unwrap_or_default());
}

/// `None` if the input is malformed.
pub(super) fn take_bytes<'a>(bytes: &mut &'a [u8], prior: Option<&'a [u8]>) -> Option<Option<&'a [u8]>> {
    match bytes.try_get_i32().ok()? {
        NULL => Some(None),
        SAME_AS_PRIOR => Some(prior),
        len => bytes.split_off(..usize::try_from(len).ok()?).map(Some),
    }
}
