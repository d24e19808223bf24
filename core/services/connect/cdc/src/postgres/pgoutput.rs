//! The messages of streaming replication, and version 1 of `pgoutput` inside them.
//!
//! Source: PostgreSQL's manual, "Streaming Replication Protocol" and "Logical Replication Message Formats".

use super::Lsn;

/// From 1970 to 2000, where PostgreSQL's timestamps begin.
const EPOCH_MICROS: i64 = 946_684_800_000_000;

/// The content of a `CopyData` message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Frame<'a> {
    /// Every transaction that has committed before `end` has been sent.
    Keepalive {
        end: Lsn,
        wants_reply: bool,
    },
    Data(Lsn, Message<'a>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Message<'a> {
    Begin {
        micros: i64,
        xid: u32,
    },
    Commit {
        end: Lsn,
    },
    Origin {
        lsn: Lsn,
        name: &'a str,
    },
    Relation(RelationMessage<'a>),
    /// Describes a type, which the connector reads from the catalog instead.
    Type,
    Insert {
        relation: u32,
        new: Tuple<'a>,
    },
    Update {
        relation: u32,
        old: Option<Tuple<'a>>,
        new: Tuple<'a>,
    },
    Delete {
        relation: u32,
        old: Tuple<'a>,
    },
    Truncate {
        relations: Vec<u32>,
    },
    Logical {
        is_transactional: bool,
        prefix: &'a str,
        content: &'a [u8],
    },
}

/// The definition of a table at this point of the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct RelationMessage<'a> {
    pub(super) oid: u32,
    pub(super) namespace: &'a str,
    pub(super) name: &'a str,
    /// Whether the replica identity is the primary key.
    pub(super) has_default_identity: bool,
    pub(super) columns: Vec<RelationColumn<'a>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct RelationColumn<'a> {
    pub(super) is_identity: bool,
    pub(super) name: &'a str,
    pub(super) type_oid: u32,
    pub(super) modifier: i32,
}

/// The value of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cell<'a> {
    Null,
    /// Not part of the replica identity, or not selected.
    Absent,
    /// A value in TOAST storage that the update has not changed.
    Unchanged,
    Text(&'a [u8]),
}

/// The cells of a row, which are known to be well-formed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Tuple<'a> {
    pub(super) len: usize,
    /// Whether it has only the columns of the replica identity.
    is_key: bool,
    bytes: &'a [u8],
}

impl<'a> Tuple<'a> {
    pub(super) fn cells(self) -> impl Iterator<Item = Cell<'a>> {
        let mut reader = Reader(self.bytes);
        std::iter::from_fn(move || match reader.cell()? {
            Cell::Null if self.is_key => Some(Cell::Absent),
            cell => Some(cell),
        })
    }
}

impl<'a> Frame<'a> {
    /// Returns `None` for a malformed or unknown message.
    pub(super) fn parse(bytes: &'a [u8]) -> Option<Self> {
        let mut reader = Reader(bytes);
        match reader.byte()? {
            b'k' => {
                let (end, _time) = (reader.lsn()?, reader.take(8)?);
                Some(Self::Keepalive { end, wants_reply: reader.byte()? != 0 })
            }
            b'w' => {
                let (lsn, _end_and_time) = (reader.lsn()?, reader.take(16)?);
                Some(Self::Data(lsn, reader.message()?))
            }
            _ => None,
        }
    }
}

struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn message(&mut self) -> Option<Message<'a>> {
        Some(match self.byte()? {
            b'B' => {
                let (_commit, time) = (self.lsn()?, i64::from_be_bytes(self.array()?));
                Message::Begin { micros: time.saturating_add(EPOCH_MICROS), xid: self.number()? }
            }
            b'C' => {
                self.take(9).and_then(|_flags_and_start| self.lsn()).map(|end| Message::Commit { end })?
            }
            b'O' => Message::Origin { lsn: self.lsn()?, name: self.text()? },
            b'R' => Message::Relation(self.relation()?),
            b'Y' => Message::Type,
            b'I' => Message::Insert { relation: self.number()?, new: self.tuple(b"N")? },
            b'U' => {
                let relation = self.number()?;
                let old = if self.0.first() == Some(&b'N') { None } else { Some(self.tuple(b"KO")?) };
                Message::Update { relation, old, new: self.tuple(b"N")? }
            }
            b'D' => Message::Delete { relation: self.number()?, old: self.tuple(b"KO")? },
            b'T' => {
                let (count, _options) = (self.number()?, self.byte()?);
                Message::Truncate { relations: (0..count).map(|_| self.number()).collect::<Option<_>>()? }
            }
            b'M' => {
                let (flags, _lsn) = (self.byte()?, self.lsn()?);
                Message::Logical {
                    is_transactional: flags & 1 != 0,
                    prefix: self.text()?,
                    content: self.sized()?,
                }
            }
            _ => return None,
        })
    }

    fn relation(&mut self) -> Option<RelationMessage<'a>> {
        let (oid, namespace, name) = (self.number()?, self.text()?, self.text()?);
        let (has_default_identity, count) = (self.byte()? == b'd', u16::from_be_bytes(self.array()?));
        let column = |_| {
            let (is_identity, name) = (self.byte()? & 1 != 0, self.text()?);
            Some(RelationColumn {
                is_identity,
                name,
                type_oid: self.number()?,
                modifier: self.number()?.cast_signed(),
            })
        };
        let columns = (0..count).map(column).collect::<Option<_>>()?;
        Some(RelationMessage { oid, namespace, name, has_default_identity, columns })
    }

    fn tuple(&mut self, tags: &[u8]) -> Option<Tuple<'a>> {
        let tag = self.byte().filter(|tag| tags.contains(tag))?;
        let (len, start) = (u16::from_be_bytes(self.array()?).into(), self.0);
        (0..len).try_for_each(|_| self.cell().map(drop))?;
        Some(Tuple { len, is_key: tag == b'K', bytes: &start[..start.len() - self.0.len()] })
    }

    fn cell(&mut self) -> Option<Cell<'a>> {
        match self.byte()? {
            b'n' => Some(Cell::Null),
            b'u' => Some(Cell::Unchanged),
            b't' => self.sized().map(Cell::Text),
            _ => None,
        }
    }

    fn take(&mut self, count: usize) -> Option<&'a [u8]> {
        self.0.split_off(..count)
    }

    fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.take(N)?.try_into().ok()
    }

    fn byte(&mut self) -> Option<u8> {
        self.0.split_off_first().copied()
    }

    fn number(&mut self) -> Option<u32> {
        self.array().map(u32::from_be_bytes)
    }

    fn lsn(&mut self) -> Option<Lsn> {
        self.array().map(u64::from_be_bytes).map(Lsn)
    }

    fn sized(&mut self) -> Option<&'a [u8]> {
        let length = self.number()?;
        self.take(length as usize)
    }

    fn text(&mut self) -> Option<&'a str> {
        let length = self.0.iter().position(|byte| *byte == 0)?;
        std::str::from_utf8(&self.take(length + 1)?[..length]).ok()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::testing::cases;

    fn data(message: &[u8]) -> Vec<u8> {
        [b"w", &[0; 24][..], message].concat()
    }

    #[test]
    fn an_update_is_rejected_unless_it_is_complete() {
        let bytes = data(b"U\0\0\0\x07K\0\x02t\0\0\0\x011nN\0\x02t\0\0\0\x012u");
        let Some(Frame::Data(_, Message::Update { relation: 7, old: Some(old), new })) = Frame::parse(&bytes)
        else {
            panic!("not an update");
        };
        assert_eq!(old.cells().collect::<Vec<_>>(), [Cell::Text(b"1"), Cell::Absent]);
        assert_eq!(new.cells().collect::<Vec<_>>(), [Cell::Text(b"2"), Cell::Unchanged]);
        assert!((0..bytes.len()).all(|length| Frame::parse(&bytes[..length]).is_none()));
    }

    proptest! {
        #![proptest_config(cases(256))]

        #[test]
        fn any_bytes_end_without_a_panic(
            tag in prop::sample::select(&b"BCORYIUDTM"[..]),
            rest in prop::collection::vec(prop::sample::select(&b"\0\0\0\0\x01\x02NKtnu\xff"[..]), 0..40),
        ) {
            if let Some(Frame::Data(_, Message::Insert { new, .. })) = Frame::parse(&data(&[&[tag], &rest[..]].concat())) {
                prop_assert_eq!(new.cells().count(), new.len);
            }
        }
    }
}
