//! What certificates say: whom they are for, and until when.

use std::fmt::Write as _;
use std::net::IpAddr;

use x509_parser::asn1_rs::{Any, Oid, Tag};
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;
use x509_parser::prelude::FromDer as _;
use x509_parser::x509::{AttributeTypeAndValue, X509Name};

use crate::untrusted::Untrusted;

/// What is told about a certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Described {
    /// Whom it is for, as Java writes it.
    pub subject: String,
    /// Hosts it is for.
    pub names: Vec<String>,
    /// When it ends, in seconds since 1970.
    pub not_after: i64,
}

/// The certificate in these bytes, if it is one.
pub(super) fn parse(der: &[u8]) -> Option<X509Certificate<'_>> {
    X509Certificate::from_der(der)
        .ok()
        .filter(|(rest, _)| rest.is_empty())
        .map(|(_, certificate)| certificate)
}

/// The extension of a certificate that has this variant of `ParsedExtension`.
macro_rules! extension {
    ($certificate:expr, $variant:ident) => {
        $certificate.extensions().iter().find_map(|extension| match extension.parsed_extension() {
            x509_parser::extensions::ParsedExtension::$variant(value) => Some(value),
            _ => None,
        })
    };
}
pub(super) use extension;

/// All subject alternative names.
pub(super) fn general_names<'a>(certificate: &'a X509Certificate<'_>) -> &'a [GeneralName<'a>] {
    extension!(certificate, SubjectAlternativeName).map_or(&[], |names| &names.general_names)
}

/// Text from a certificate, made safe for a message.
pub(super) fn shown(text: &str) -> String {
    Untrusted(text).to_string()
}

/// The subject of a certificate, for a message.
pub(super) fn label(certificate: &X509Certificate<'_>) -> String {
    format!("'{}'", shown(&distinguished_name(certificate.subject())))
}

/// A distinguished name in a form that can be compared: each part as sorted pairs of type and value.
pub(super) type CanonicalName = Vec<Vec<(Vec<u8>, Vec<u8>)>>;

/// Case and repeated spaces do not count in the usual attributes. Source: `X500Principal.CANONICAL` of the JDK.
pub(super) fn canonical(name: &X509Name<'_>) -> CanonicalName {
    let pair = |attribute: &AttributeTypeAndValue<'_>| {
        let (kind, value) = (attribute.attr_type().as_bytes(), attribute.attr_value());
        let is_text = matches!(value.header.tag(), Tag::Utf8String | Tag::PrintableString)
            && KEYWORDS.iter().any(|(bytes, _)| *bytes == kind);
        let value = match str::from_utf8(value.data).ok().filter(|_| is_text) {
            Some(text) => {
                let words: Vec<&str> = text.split(' ').filter(|word| !word.is_empty()).collect();
                // No encoded value begins with this byte.
                [&[0xFF], words.join(" ").to_lowercase().as_bytes()].concat()
            }
            None => encoded(value),
        };
        (kind.to_vec(), value)
    };
    let mut parts: CanonicalName = name.iter_rdn().map(|part| part.iter().map(pair).collect()).collect();
    parts.iter_mut().for_each(|part| part.sort());
    parts
}

pub(super) fn is_self_issued(certificate: &X509Certificate<'_>) -> bool {
    canonical(certificate.subject()) == canonical(certificate.issuer())
}

/// Describes a certificate.
#[must_use]
pub fn describe(der: &[u8]) -> Option<Described> {
    let certificate = parse(der)?;
    Some(Described {
        subject: distinguished_name(certificate.subject()),
        names: alternative_names(&certificate),
        not_after: certificate.validity().not_after.timestamp(),
    })
}

/// Names of hosts and addresses it is for; those that stand in its subject do not count.
pub(super) fn alternative_names(certificate: &X509Certificate<'_>) -> Vec<String> {
    let Ok(Some(extension)) = certificate.subject_alternative_name() else { return Vec::new() };
    let name = |name: &GeneralName<'_>| match name {
        GeneralName::DNSName(name) => Some((*name).to_owned()),
        GeneralName::IPAddress(address) => ip(address).map(|address| address.to_string()),
        _ => None,
    };
    extension.value.general_names.iter().filter_map(name).collect()
}

pub(super) fn ip(bytes: &[u8]) -> Option<IpAddr> {
    let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()
}

/// The last `CN` of a subject: the most special one, which once said the host.
pub(super) fn common_name(name: &X509Name<'_>) -> Option<String> {
    name.iter_common_name().last().and_then(|attribute| text(attribute.attr_value()))
}

/// Types of attributes that have a name in RFC 2253, by the bytes of their identifier.
const KEYWORDS: [(&[u8], &str); 9] = [
    (&[85, 4, 3], "CN"),
    (&[85, 4, 6], "C"),
    (&[85, 4, 7], "L"),
    (&[85, 4, 8], "ST"),
    (&[85, 4, 9], "STREET"),
    (&[85, 4, 10], "O"),
    (&[85, 4, 11], "OU"),
    (&[9, 146, 38, 137, 147, 242, 44, 100, 1, 25], "DC"),
    (&[9, 146, 38, 137, 147, 242, 44, 100, 1, 1], "UID"),
];

/// A distinguished name as text of RFC 2253, letter by letter as Java writes it: rules and access lists were made for that.
///
/// Source: `X500Principal.getName` and `sun.security.x509.AVA.toRFC2253String` of the JDK.
fn distinguished_name(name: &X509Name<'_>) -> String {
    let mut written = String::new();
    let parts: Vec<_> = name.iter_rdn().collect();
    for part in parts.into_iter().rev() {
        for (index, attribute) in part.iter().enumerate() {
            if !written.is_empty() {
                written.push(if index == 0 { ',' } else { '+' });
            }
            write_attribute(&mut written, attribute.attr_type(), attribute.attr_value());
        }
    }
    written
}

fn write_attribute(written: &mut String, kind: &Oid<'_>, value: &Any<'_>) {
    let keyword = KEYWORDS.iter().find(|(bytes, _)| *bytes == kind.as_bytes()).map(|(_, keyword)| *keyword);
    match (keyword, text(value)) {
        (Some(keyword), Some(text)) => {
            let _ = write!(written, "{keyword}=");
            escape(written, &text);
        }
        _ => {
            let kind = keyword.map_or_else(|| kind.to_id_string(), str::to_owned);
            let _ = write!(written, "{kind}=#");
            for byte in encoded(value) {
                let _ = write!(written, "{byte:02x}");
            }
        }
    }
}

/// The text of a value, if it is one.
fn text(value: &Any<'_>) -> Option<String> {
    match value.header.tag() {
        Tag::BmpString => {
            let units = value.data.chunks_exact(2).map(|pair| u16::from_be_bytes([pair[0], pair[1]]));
            Some(String::from_utf16_lossy(&units.collect::<Vec<_>>()))
        }
        Tag::Utf8String | Tag::PrintableString | Tag::Ia5String | Tag::T61String | Tag::GeneralString => {
            Some(String::from_utf8_lossy(value.data).into_owned())
        }
        _ => None,
    }
}

/// The value with its tag and its length.
fn encoded(value: &Any<'_>) -> Vec<u8> {
    let length = value.data.len();
    let mut bytes = vec![u8::try_from(value.header.tag().0).unwrap_or_default()];
    match u8::try_from(length) {
        Ok(length) if length < 0x80 => bytes.push(length),
        Ok(length) => bytes.extend([0x81, length]),
        Err(_) => {
            let [high, low] = u16::try_from(length).unwrap_or(u16::MAX).to_be_bytes();
            bytes.extend([0x82, high, low]);
        }
    }
    bytes.extend_from_slice(value.data);
    bytes
}

fn escape(written: &mut String, text: &str) {
    let is_blank = |letter: char| matches!(letter, ' ' | '\r');
    let inner = text.trim_start_matches(is_blank);
    let lead = text.len() - inner.len();
    let trail = lead + inner.trim_end_matches(is_blank).len();
    for (place, letter) in text.char_indices() {
        match letter {
            '\0' => written.push_str("\\00"),
            _ => {
                if ",=+<>#;\"\\".contains(letter) || place < lead || place >= trail {
                    written.push('\\');
                }
                written.push(letter);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: a name reads as in Java, whose rules are applied to it. Source: `X500Principal.getName` of Java 17.
    #[test]
    fn names_are_written_as_java_does() {
        let value = |tag: Tag, data: &'static [u8]| Any::from_tag_and_data(tag, data);
        let written = |kind: &[u64], value: Any<'_>| {
            let mut written = String::new();
            write_attribute(&mut written, &Oid::from(kind).expect("an identifier"), &value);
            written
        };
        let common = |data| written(&[2, 5, 4, 3], value(Tag::Utf8String, data));
        assert_eq!(common(b"Java, Soft"), "CN=Java\\, Soft");
        assert_eq!(common(b"Micro=a#b"), "CN=Micro\\=a\\#b");
        assert_eq!(common(b" a b "), "CN=\\ a b\\ ");
        assert_eq!(common("Müller 中".as_bytes()), "CN=Müller 中");
        assert_eq!(common(b"a\0b"), "CN=a\\00b");
        let mail = written(&[1, 2, 840, 113_549, 1, 9, 1], value(Tag::Ia5String, b"a@b.c"));
        assert_eq!(mail, "1.2.840.113549.1.9.1=#16056140622e63");
        assert_eq!(written(&[2, 5, 4, 5], value(Tag::PrintableString, b"5")), "2.5.4.5=#130135");
    }
}
