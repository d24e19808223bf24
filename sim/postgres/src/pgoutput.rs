//! The messages that the server streams.

use bytes::{BufMut as _, Bytes};
use klamm_connect_cdc::postgres::Lsn;

use crate::log::{Change, Transaction};

pub(crate) const TABLE_OID: u32 = 16_384;
pub(crate) const INT4_OID: u32 = 23;
const TIME: [u8; 8] = [0; 8];

pub(crate) fn keepalive(end: Lsn) -> Bytes {
    [&b"k"[..], &end.0.to_be_bytes(), &TIME, &[0]].concat().into()
}

/// With the description of the table, if the connection has not had it.
pub(crate) fn transaction(transaction: &Transaction, describes: bool) -> Vec<Bytes> {
    let (commit, end) = (transaction.commit.0.to_be_bytes(), transaction.end.0.to_be_bytes());
    let begin = [&b"B"[..], &commit, &TIME, &transaction.xid.to_be_bytes()].concat();
    let mut messages = vec![data(transaction.changes[0].lsn, &begin)];
    messages.extend(describes.then(|| data(Lsn(0), &relation())));
    messages.extend(transaction.changes.iter().map(|it| data(it.lsn, &change(it))));
    messages.push(data(transaction.end, &[&b"C\0"[..], &commit, &end, &TIME].concat()));
    messages
}

fn data(lsn: Lsn, message: &[u8]) -> Bytes {
    [&b"w"[..], &lsn.0.to_be_bytes(), &lsn.0.to_be_bytes(), &TIME, message].concat().into()
}

fn relation() -> Vec<u8> {
    let mut message = [&b"R"[..], &TABLE_OID.to_be_bytes(), b"public\0items\0d\0\x02"].concat();
    for flags_and_name in [&b"\x01id\0"[..], b"\0value\0"] {
        message.put_slice(flags_and_name);
        message.put_u32(INT4_OID);
        message.put_i32(-1);
    }
    message
}

fn change(change: &Change) -> Vec<u8> {
    let tag = match (change.old, change.new) {
        (None, _) => b'I',
        (_, None) => b'D',
        _ => b'U',
    };
    let mut message = [&[tag][..], &TABLE_OID.to_be_bytes()].concat();
    if let Some(old) = change.old.filter(|old| change.new.is_none_or(|(id, _)| id != *old)) {
        tuple(&mut message, b'K', [Some(old), None]);
    }
    if let Some((id, value)) = change.new {
        tuple(&mut message, b'N', [Some(id), Some(value)]);
    }
    message
}

fn tuple(message: &mut Vec<u8>, tag: u8, cells: [Option<i32>; 2]) {
    message.put_slice(&[tag, 0, 2]);
    for cell in cells.map(|cell| cell.map(|number| number.to_string())) {
        message.put_u8(if cell.is_some() { b't' } else { b'n' });
        if let Some(text) = cell {
            message.put_u32(text.len() as u32);
            message.put_slice(text.as_bytes());
        }
    }
}
