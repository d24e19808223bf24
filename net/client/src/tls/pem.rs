//! PEM: certificates and keys as text.

use base64::Engine as _;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};

use super::ber::Element;

/// How a section begins. Kafka accepts any number of dashes.
pub(super) const BEGIN: &str = "-BEGIN";

/// As lenient as Java's decoder.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_padding_mode(DecodePaddingMode::Indifferent)
        .with_decode_allow_trailing_bits(true),
);

/// What stands between a `BEGIN` and its `END`.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Section {
    /// For example `CERTIFICATE`.
    pub(super) label: String,
    /// The bytes.
    pub(super) content: Vec<u8>,
    /// Encrypted in OpenSSL's old way, with headers in front of the text.
    pub(super) is_sealed: bool,
}

/// All sections of a text, in their order. Line ends may have become blanks, as they do in configuration files.
///
/// # Errors
/// A section that is cut off or damaged, in words.
pub(super) fn sections(text: &str) -> Result<Vec<Section>, String> {
    let mut sections = Vec::new();
    let mut rest = text;
    while let Some((_, behind)) = rest.split_once(BEGIN) {
        let (label, behind) = behind.split_once('-').ok_or("it is truncated in a BEGIN line")?;
        let label = label.split_whitespace().collect::<Vec<_>>().join(" ");
        let (body, behind) =
            behind.split_once("-END").ok_or_else(|| format!("{} in it has no END line", shown(&label)))?;
        let body = body.trim_matches('-');
        rest = behind;
        // Other sections, such as a PGP signature, may hold anything.
        if !label.contains("CERTIFICATE") && !label.contains("PRIVATE KEY") && !body.contains(BEGIN) {
            continue;
        }
        let is_header = |line: &&str| line.contains(':');
        let text: String = body.lines().filter(|line| !is_header(line)).collect();
        let content = decode(&text).ok_or_else(|| format!("{} in it is damaged", shown(&label)))?;
        let is_sealed = body.lines().filter(is_header).any(|line| line.contains("ENCRYPTED"));
        sections.push(Section { label, content, is_sealed });
    }
    Ok(sections)
}

/// A label for people to read: what is none may hold anything, and be as long as the file.
fn shown(label: &str) -> String {
    let is_label = label.len() < 40 && label.bytes().all(|byte| byte == b' ' || byte.is_ascii_alphanumeric());
    if is_label { format!("the {label}") } else { "a section".into() }
}

/// Base64, whatever white space is in it.
fn decode(text: &str) -> Option<Vec<u8>> {
    BASE64.decode(text.split_whitespace().collect::<String>()).ok()
}

/// The certificates among the sections, without the trust settings that OpenSSL appends to a `TRUSTED CERTIFICATE`.
pub(super) fn certificates(sections: &[Section]) -> Vec<Vec<u8>> {
    let is_certificate = |it: &&Section| it.label.contains("CERTIFICATE") && !it.label.contains("REQUEST");
    let der = |it: &Section| Element::first(&it.content).map_or(&*it.content, |first| first.raw).to_vec();
    sections.iter().filter(is_certificate).map(der).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: a store is read however it got into the configuration. Source: Kafka's `DefaultSslEngineFactory.PemParser`.
    #[test]
    fn sections_are_found_among_other_text() {
        let text = "Bag Attributes\n  friendlyName: x\n-----BEGIN CERTIFICATE-----\naGVs\nbG8=\n-----END CERTIFICATE-----\n\
                    -----BEGIN PRIVATE KEY----- d29y bGQ= -----END PRIVATE KEY-----";
        let read = sections(text).expect("whole");
        let told: Vec<_> = read.iter().map(|section| (&*section.label, &*section.content)).collect();
        assert_eq!(told, [("CERTIFICATE", &b"hello"[..]), ("PRIVATE KEY", b"world")]);
        let sealed = "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: x\n\naGk=\n-----END RSA PRIVATE KEY-----";
        assert!(sections(sealed).expect("whole")[0].is_sealed);
        assert_eq!(sections("nothing"), Ok(Vec::new()));
        for damaged in
            ["-----BEGIN X", "-----BEGIN X-----\naGk=", "-BEGIN CERTIFICATE-\n?\n-END CERTIFICATE-"]
        {
            assert!(sections(damaged).is_err(), "{damaged}");
        }
        assert_eq!(sections("-----BEGIN \x1b[2J-----\n?"), Err("a section in it has no END line".into()));
    }
}
