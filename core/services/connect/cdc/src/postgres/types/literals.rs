//! The text formats of arrays, `hstore`, bits and geometries. `None` means that a text is malformed.

use std::borrow::Cow;

use bytes::Bytes;

/// An element of an array, or a value of an `hstore`. `None` is `NULL`.
pub(super) type Element<'a> = Option<Cow<'a, str>>;

pub(crate) fn hex(digits: &str) -> Option<Bytes> {
    let (pairs, []) = digits.as_bytes().as_chunks::<2>() else { return None };
    let digit = |byte: u8| char::from(byte).to_digit(16);
    let mut bytes = Vec::with_capacity(pairs.len());
    for [high, low] in pairs {
        bytes.push((digit(*high)? << 4 | digit(*low)?) as u8);
    }
    Some(bytes.into())
}

/// Takes a text in double quotes from the front, or else one up to a comma.
fn element<'a>(rest: &mut &'a str) -> Option<Element<'a>> {
    let Some(mut inner) = rest.strip_prefix('"') else {
        let (text, after) = rest.split_at(rest.find(',').unwrap_or(rest.len()));
        *rest = after;
        return Some((text != "NULL").then_some(text.into()));
    };
    let mut text = Cow::Borrowed("");
    loop {
        let (plain, after) = inner.split_at(inner.find(['"', '\\'])?);
        text += plain;
        if let Some(after) = after.strip_prefix('"') {
            *rest = after;
            return Some(Some(text));
        }
        let mut escaped = after[1..].chars();
        text.to_mut().push(escaped.next()?);
        inner = escaped.as_str();
    }
}

/// The elements of an array of one dimension. Bounds, as in `[0:1]={a,b}`, are dropped.
pub(super) fn array(text: &str) -> Option<Vec<Element<'_>>> {
    let text = if text.starts_with('[') { text.split_once('=')?.1 } else { text };
    let mut rest = text.strip_prefix('{')?.strip_suffix('}').filter(|inner| !inner.starts_with('{'))?;
    let mut elements = Vec::new();
    while !rest.is_empty() {
        if !elements.is_empty() {
            rest = rest.strip_prefix(',')?;
        }
        elements.push(element(&mut rest)?);
    }
    Some(elements)
}

/// Reads `"a"=>"1", "b"=>NULL`.
pub(super) fn hstore(mut rest: &str) -> Option<Vec<(Cow<'_, str>, Element<'_>)>> {
    let mut entries = Vec::new();
    while !rest.is_empty() {
        if !entries.is_empty() {
            rest = rest.strip_prefix(", ")?;
        }
        let key = element(&mut rest)??;
        rest = rest.strip_prefix("=>")?;
        entries.push((key, element(&mut rest)?));
    }
    Some(entries)
}

/// Binary digits as a number in little-endian order, without leading zeros.
pub(super) fn bits(digits: &str) -> Option<Bytes> {
    let byte = |chunk: &[u8]| u8::from_str_radix(std::str::from_utf8(chunk).ok()?, 2).ok();
    digits.trim_start_matches('0').as_bytes().rchunks(8).map(byte).collect()
}

/// The SRID in the header of PostGIS's extended WKB, if it has one.
pub(super) fn srid(ewkb: &[u8]) -> Option<i32> {
    const HAS_SRID: i32 = 0x2000_0000;
    let read = if *ewkb.first()? == 0 { i32::from_be_bytes } else { i32::from_le_bytes };
    let word = |at: usize| ewkb.get(at..)?.first_chunk().copied().map(read);
    word(1).filter(|kind| kind & HAS_SRID != 0).and_then(|_| word(5))
}
