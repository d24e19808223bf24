//! The messages that the server streams.

use std::collections::BTreeMap;

use bytes::{BufMut as _, Bytes};
use klamm_connect_cdc::postgres::Lsn;

use crate::log::{Change, Transaction};
use crate::schema::{Schema, Table};

const FIRST_TABLE_OID: u32 = 16_384;
pub(crate) const INT4_OID: u32 = 23;
const TIME: [u8; 8] = [0; 8];

pub(crate) fn table_oid(index: usize) -> u32 {
    FIRST_TABLE_OID + index as u32
}

pub(crate) fn keepalive(end: Lsn) -> Bytes {
    [&b"k"[..], &end.0.to_be_bytes(), &TIME, &[0]].concat().into()
}

/// With the description of each table that the connection has not had in this form.
pub(crate) fn transaction(
    transaction: &Transaction,
    schema: &Schema,
    described: &mut BTreeMap<usize, Table>,
) -> Vec<Bytes> {
    let (commit, end) = (transaction.commit.0.to_be_bytes(), transaction.end.0.to_be_bytes());
    let begin = [&b"B"[..], &commit, &TIME, &transaction.xid.to_be_bytes()].concat();
    let mut messages = vec![data(transaction.changes[0].lsn, &begin)];
    for next in &transaction.changes {
        let id = next.ids().next().expect("a change has a row");
        let (index, table) =
            (schema.index(id), schema.versions(id, next.lsn).next().expect("it has a table"));
        if described.get(&index) != Some(table) {
            described.insert(index, table.clone());
            messages.push(data(Lsn(0), &relation(table_oid(index), table)));
        }
        messages.push(data(next.lsn, &change(table_oid(index), table, next)));
    }
    messages.push(data(transaction.end, &[&b"C\0"[..], &commit, &end, &TIME].concat()));
    messages
}

fn data(lsn: Lsn, message: &[u8]) -> Bytes {
    [&b"w"[..], &lsn.0.to_be_bytes(), &lsn.0.to_be_bytes(), &TIME, message].concat().into()
}

/// The name, the type and the modifier of each column.
pub(crate) fn attributes(table: &Table) -> impl Iterator<Item = (&str, u32, i32)> {
    let modifier =
        |details: &str| details.split(' ').next().and_then(|text| text.parse().ok()).expect("a modifier");
    let others = table
        .columns
        .iter()
        .map(move |column| (&*column.name, column.kind.code, modifier(column.kind.details)));
    [("id", INT4_OID, -1), ("value", INT4_OID, -1)].into_iter().chain(others)
}

fn relation(oid: u32, table: &Table) -> Vec<u8> {
    let mut message = [&b"R"[..], &oid.to_be_bytes(), b"public\0", table.name.as_bytes(), b"\0d"].concat();
    message.put_u16(attributes(table).count() as u16);
    for (name, kind, modifier) in attributes(table) {
        message.put_slice(&[&[u8::from(name == "id")], name.as_bytes(), b"\0"].concat());
        message.put_u32(kind);
        message.put_i32(modifier);
    }
    message
}

fn change(oid: u32, table: &Table, change: &Change) -> Vec<u8> {
    let tag = match (change.old, change.new) {
        (None, _) => b'I',
        (_, None) => b'D',
        _ => b'U',
    };
    let mut message = [&[tag][..], &oid.to_be_bytes()].concat();
    if let Some(old) = change.old.filter(|old| change.new.is_none_or(|(id, _)| id != *old)) {
        tuple(
            &mut message,
            b'K',
            attributes(table).map(|(name, ..)| (name == "id").then(|| old.to_string())).collect(),
        );
    }
    if let Some(row) = change.new {
        tuple(&mut message, b'N', table.texts(row));
    }
    message
}

fn tuple(message: &mut Vec<u8>, tag: u8, cells: Vec<Option<String>>) {
    message.put_u8(tag);
    message.put_u16(cells.len() as u16);
    for cell in cells {
        message.put_u8(if cell.is_some() { b't' } else { b'n' });
        if let Some(text) = cell {
            message.put_u32(text.len() as u32);
            message.put_slice(text.as_bytes());
        }
    }
}
