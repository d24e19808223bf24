//! A small view of BER elements, for the structures that `x509-parser` has no types for.

use x509_parser::asn1_rs::{Any, FromBer as _, Oid};

pub(super) const INTEGER: u8 = 0x02;
pub(super) const OCTET_STRING: u8 = 0x04;
pub(super) const SEQUENCE: u8 = 0x30;
const OBJECT_IDENTIFIER: u8 = 0x06;
/// Set in the tag of an element that consists of other elements.
const CONSTRUCTED: u8 = 0x20;

/// One element.
#[derive(Clone, Copy)]
pub(super) struct Element<'a> {
    /// The first byte: class, form and tag number.
    pub(super) tag: u8,
    pub(super) content: &'a [u8],
    /// The whole encoding, with tag and length.
    pub(super) raw: &'a [u8],
}

impl<'a> Element<'a> {
    /// The element at the start of `bytes`.
    pub(super) fn first(bytes: &'a [u8]) -> Option<Self> {
        let (rest, any) = Any::from_ber(bytes).ok()?;
        Some(Self { tag: *bytes.first()?, content: any.data, raw: &bytes[..bytes.len() - rest.len()] })
    }

    /// The elements of the sequence that fills `bytes`.
    pub(super) fn sequence(bytes: &'a [u8]) -> Option<Vec<Self>> {
        Self::first(bytes).filter(|it| it.tag == SEQUENCE && it.raw.len() == bytes.len())?.children()
    }

    /// The elements of a sequence, a set or an explicit tag.
    pub(super) fn children(self) -> Option<Vec<Self>> {
        if self.tag & CONSTRUCTED == 0 {
            return None;
        }
        let (mut rest, mut children) = (self.content, Vec::new());
        while !rest.is_empty() {
            let child = Self::first(rest)?;
            rest = &rest[child.raw.len()..];
            children.push(child);
        }
        Some(children)
    }

    /// The first element inside this one.
    pub(super) fn inner(self) -> Option<Self> {
        Self::first(self.content).filter(|_| self.tag & CONSTRUCTED != 0)
    }

    /// An object identifier in dotted form.
    pub(super) fn oid(self) -> Option<String> {
        let is_oid = self.tag == OBJECT_IDENTIFIER && (1..=32).contains(&self.content.len());
        is_oid.then(|| Oid::new(self.content.into()).to_id_string())
    }

    /// A non-negative integer, saturating at `u32::MAX`.
    pub(super) fn number(self) -> Option<u32> {
        let add = |sum: u32, byte: &u8| sum.saturating_mul(256).saturating_add(u32::from(*byte));
        (self.tag == INTEGER && *self.content.first()? < 0x80).then(|| self.content.iter().fold(0, add))
    }

    /// The bytes of an octet string. BER encoders may split it into parts.
    pub(super) fn octets(self) -> Option<Vec<u8>> {
        if self.tag & CONSTRUCTED == 0 {
            return Some(self.content.to_vec());
        }
        let part = |part: Self| (part.tag == OCTET_STRING).then_some(part.content);
        Some(self.children()?.into_iter().map(part).collect::<Option<Vec<_>>>()?.concat())
    }
}
