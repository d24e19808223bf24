//! Keystores and truststores: PEM, PKCS12, JKS and JCEKS, as `keytool` and `openssl` write them.

use std::borrow::Cow;
use std::fs::File;
use std::io::Read as _;

use klamm_common::config::{ConfigError, SecretText, Store, StoreKind, StorePlace};
use rustls::pki_types::CertificateDer;

use super::certificate::parse;
use super::chain::{Anchors, check_form};
use super::jks::{self, Entry};
use super::pbe::{self, DecryptError};
use super::{pem, pfx, wrong};

/// The largest store. Java's `cacerts` has a hundredth of that.
const BYTES_MAX: u64 = 16 << 20;
const ENCRYPT_AGAIN: &str = "convert it with `openssl pkcs8 -topk8`";

/// A decrypted private key with its certificates.
pub(super) struct KeyEntry {
    pub(super) chain: Vec<CertificateDer<'static>>,
    /// PKCS #8, PKCS #1 or SEC 1.
    pub(super) key: Vec<u8>,
}

enum Content {
    Pem(Vec<pem::Section>),
    Entries(Vec<Entry>),
}

/// The private keys of a keystore: at least one. As in Java, one password must decrypt all of them.
///
/// # Errors
/// With the setting to change.
pub(super) fn keys(store: &Store) -> Result<Vec<KeyEntry>, ConfigError> {
    let (entries, password) = match open(store)? {
        Content::Pem(sections) => (of_pem(store, sections)?, store.key_password.as_ref()),
        Content::Entries(entries) => (entries, store.key_password.as_ref().or(store.password.as_ref())),
    };
    let mut keys = Vec::new();
    for entry in entries {
        if let Entry::Key(key, chain) = entry
            && !chain.is_empty()
        {
            let chain = chain.into_iter().map(CertificateDer::from).collect();
            keys.push(KeyEntry { chain, key: decrypted(store, key, password)? });
        }
    }
    if keys.is_empty() {
        return Err(unusable(store, "contains no private key with a certificate: is it a truststore?"));
    }
    Ok(keys)
}

/// The trusted certificates of a truststore: at least one.
///
/// Source: `sun.security.validator.TrustStoreUtil` of the JDK: of an entry with a key, its own certificate counts.
///
/// # Errors
/// With the setting to change.
pub(super) fn anchors(store: &Store) -> Result<Anchors, ConfigError> {
    let own = |entry| match entry {
        Entry::Certificate(certificate) => Some(certificate),
        Entry::Key(_, chain) => chain.into_iter().next(),
    };
    let certificates: Vec<Vec<u8>> = match open(store)? {
        Content::Pem(sections) => pem::certificates(&sections),
        Content::Entries(entries) => entries.into_iter().filter_map(own).collect(),
    };
    if certificates.is_empty() {
        return Err(unusable(store, "contains no certificate"));
    }
    for (index, der) in certificates.iter().enumerate() {
        let certificate = parse(der).ok_or_else(|| format!("certificate {} cannot be parsed", index + 1));
        certificate
            .and_then(|it| check_form(&it))
            .map_err(|why| unusable(store, &format!("is damaged: {why}")))?;
    }
    Ok(Anchors::new(certificates.into_iter().map(CertificateDer::from).collect()))
}

/// The store in a sentence.
pub(super) fn name(store: &Store) -> &str {
    match &store.place {
        StorePlace::File(file) => file,
        StorePlace::Text(_) => "the PEM text",
    }
}

fn unusable(store: &Store, reason: &str) -> ConfigError {
    wrong(&store.keys.location, format!("{} {reason}", name(store)))
}

fn read(store: &Store) -> Result<Vec<u8>, ConfigError> {
    let path = match &store.place {
        StorePlace::File(path) => path,
        StorePlace::Text(text) => return Ok(text.reveal().as_bytes().to_vec()),
    };
    let mut bytes = Vec::new();
    File::open(&**path)
        .and_then(|file| file.take(BYTES_MAX + 1).read_to_end(&mut bytes))
        .map_err(|error| unusable(store, &format!("cannot be read: {error}")))?;
    match bytes.len() as u64 {
        0 => Err(unusable(store, "is empty")),
        1..=BYTES_MAX => Ok(bytes),
        _ => Err(unusable(store, &format!("is larger than {} MiB, the limit for a store", BYTES_MAX >> 20))),
    }
}

/// Reads a store, whose content says what type it has.
fn open(store: &Store) -> Result<Content, ConfigError> {
    let (keys, name, bytes) = (&store.keys, name(store), read(store)?);
    let is_jks = jks::is_store(&bytes);
    let text = decode(&bytes);
    let is_pem = !is_jks && text.contains(pem::BEGIN);
    let is_pkcs12 = !is_pem && bytes[0] == super::ber::SEQUENCE;
    if !(is_jks || is_pem || is_pkcs12) {
        return Err(unusable(store, "is not a JKS, JCEKS, PKCS12 or PEM store"));
    }
    if let Some(kind) = store.kind.filter(|kind| (*kind == StoreKind::Pem) != is_pem) {
        let found = match (is_pem, is_jks) {
            (true, _) => "PEM",
            (false, true) => "JKS",
            (false, false) => "PKCS12",
        };
        return Err(wrong(&keys.kind, format!("is {}, and {name} is not: try {found}", kind.name())));
    }
    if is_pem {
        let sections = pem::sections(&text);
        return sections
            .map(Content::Pem)
            .map_err(|reason| unusable(store, &format!("cannot be read: {reason}")));
    }
    let password = store.password.as_ref().map(SecretText::reveal);
    let entries = if is_jks { jks::read(&bytes, password) } else { pfx::read(&bytes, password) };
    entries.map(Content::Entries).map_err(|error| match error {
        DecryptError::Password if password.is_some() => {
            wrong(&keys.password, format!("does not open {name}"))
        }
        DecryptError::Password => wrong(&keys.password, format!("is missing, and is needed for {name}")),
        DecryptError::Damaged if is_jks => unusable(store, "is damaged"),
        DecryptError::Damaged => unusable(store, "is damaged, or is not a JKS, JCEKS, PKCS12 or PEM store"),
        DecryptError::Unsupported(what) => unusable(
            store,
            &format!("uses {what}: convert it with `keytool -importkeystore` or `openssl pkcs12`"),
        ),
    })
}

/// The text in a file, as editors and shells of any system write it. Binary stores give some text, too.
fn decode(bytes: &[u8]) -> Cow<'_, str> {
    let utf16 = |rest: &[u8], unit: fn([u8; 2]) -> u16| {
        let units: Vec<u16> = rest.as_chunks().0.iter().map(|pair| unit(*pair)).collect();
        Cow::Owned(String::from_utf16_lossy(&units))
    };
    match bytes {
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes),
        _ => String::from_utf8_lossy(bytes),
    }
}

/// As in Kafka, the content of a key decides how it is read, and not its label.
fn of_pem(store: &Store, sections: Vec<pem::Section>) -> Result<Vec<Entry>, ConfigError> {
    let chain = pem::certificates(&sections);
    let mut keys = sections.into_iter().filter(|section| section.label.contains("PRIVATE KEY"));
    match (keys.next(), keys.next()) {
        (None, _) => Ok(Vec::new()),
        (Some(_), Some(_)) => {
            Err(unusable(store, "contains several private keys: PEM allows one, PKCS12 several"))
        }
        (Some(key), None) if key.is_sealed => Err(unusable(
            store,
            &format!("contains a key in OpenSSL's traditional encryption: {ENCRYPT_AGAIN}"),
        )),
        (Some(key), None) => Ok(vec![Entry::Key(key.content, chain)]),
    }
}

fn decrypted(store: &Store, key: Vec<u8>, password: Option<&SecretText>) -> Result<Vec<u8>, ConfigError> {
    if !pbe::is_encrypted(&key) {
        return Ok(key);
    }
    let (setting, name) = (&store.keys.key_password, name(store));
    pbe::decrypt_key(&key, password.map_or("", SecretText::reveal)).map_err(|error| match error {
        DecryptError::Password if store.key_password.is_some() => {
            wrong(setting, format!("does not open the key in {name}"))
        }
        DecryptError::Password => {
            wrong(setting, format!("is missing, and the key in {name} has a password of its own"))
        }
        DecryptError::Damaged => unusable(store, "contains a damaged key"),
        DecryptError::Unsupported(what) => {
            unusable(store, &format!("contains a key that is encrypted with {what}: {ENCRYPT_AGAIN}"))
        }
    })
}
