//! PKCS12 stores. Private keys stay encrypted here: they may have a password of their own, and a truststore does not need them.
//!
//! Source: RFC 7292; `sun.security.pkcs12.PKCS12KeyStore` of the JDK.

use hmac::{Hmac, KeyInit as _, Mac as _};
use pkcs12::kdf::{Pkcs12KeyType, derive_key};
use sha2::Digest as _;

use super::ber::Element;
use super::certificate::{is_self_issued, parse};
use super::chain::may_have_issued;
use super::jks::Entry;
use super::pbe::{self, DecryptError, ITERATIONS_MAX};

const DATA: &str = "1.2.840.113549.1.7.1";
const ENCRYPTED_DATA: &str = "1.2.840.113549.1.7.6";
const KEY_BAG: &str = "1.2.840.113549.1.12.10.1.1";
const ENCRYPTED_KEY_BAG: &str = "1.2.840.113549.1.12.10.1.2";
const CERTIFICATE_BAG: &str = "1.2.840.113549.1.12.10.1.3";
const FRIENDLY_NAME: &str = "1.2.840.113549.1.9.20";
const LOCAL_KEY_ID: &str = "1.2.840.113549.1.9.21";
/// Java's mark of a trusted certificate.
const TRUSTED_KEY_USAGE: &str = "2.16.840.1.113894.746875.1.1";
/// Certificates of one key that are put together.
const CHAIN_MAX: usize = 16;

/// A key or a certificate, with its attributes.
#[derive(Default)]
struct Bag {
    content: Vec<u8>,
    alias: Option<Vec<u8>>,
    key_id: Option<Vec<u8>>,
    is_trusted: bool,
}

#[derive(Default)]
struct Bags {
    keys: Vec<Bag>,
    certificates: Vec<Bag>,
}

/// Reads a store. Without a password, its integrity is not checked, as in Java.
pub(super) fn read(bytes: &[u8], password: Option<&str>) -> Result<Vec<Entry>, DecryptError> {
    let fields = Element::first(bytes).and_then(Element::children).unwrap_or_default();
    let [version, content, mac @ ..] = &fields[..] else { return Err(DecryptError::Damaged) };
    let content = typed(*content).filter(|(kind, _)| kind == DATA && version.number() == Some(3));
    let safes = content.and_then(|(_, content)| content.octets()).ok_or(DecryptError::Damaged)?;
    let is_verified = match (mac.first(), password) {
        (Some(mac), Some(password)) => check_mac(*mac, &safes, password).map(|()| true)?,
        _ => false,
    };
    let mut bags = Bags::default();
    for safe in Element::sequence(&safes).ok_or(DecryptError::Damaged)? {
        let plain = open_safe(safe, password.unwrap_or_default()).map_err(|error| match error {
            DecryptError::Password if is_verified => {
                DecryptError::Unsupported("different passwords for integrity and encryption".into())
            }
            error => error,
        })?;
        bags.add(&plain).ok_or(DecryptError::Damaged)?;
    }
    Ok(bags.entries())
}

/// The type and the explicitly tagged value of a `ContentInfo` or a bag.
fn typed(element: Element<'_>) -> Option<(String, Element<'_>)> {
    let fields = element.children()?;
    Some((fields.first()?.oid()?, fields.get(1)?.inner()?))
}

fn open_safe(safe: Element<'_>, password: &str) -> Result<Vec<u8>, DecryptError> {
    let (kind, content) = typed(safe).ok_or(DecryptError::Damaged)?;
    match &*kind {
        DATA => content.octets().ok_or(DecryptError::Damaged),
        ENCRYPTED_DATA => {
            let fields = content.children().and_then(|fields| fields.get(1)?.children());
            let Some(&[_, algorithm, data]) = fields.as_deref() else { return Err(DecryptError::Damaged) };
            pbe::decrypt(algorithm, &data.octets().ok_or(DecryptError::Damaged)?, password)
        }
        other => Err(DecryptError::Unsupported(format!("the unsupported content type {other}"))),
    }
}

fn check_mac(mac: Element<'_>, safes: &[u8], password: &str) -> Result<(), DecryptError> {
    let read = || {
        let fields = mac.children()?;
        let [algorithm, digest] = fields.first()?.children()?[..] else { return None };
        let iterations = fields.get(2).map_or(Some(1), |count| count.number()).filter(|count| *count > 0)?;
        Some((algorithm.inner()?.oid()?, digest.content, fields.get(1)?.content, iterations))
    };
    let (algorithm, digest, salt, iterations) = read().ok_or(DecryptError::Damaged)?;
    let Some(iterations) = i32::try_from(iterations).ok().filter(|_| iterations <= ITERATIONS_MAX) else {
        return Err(DecryptError::Unsupported(format!("a MAC of more than {ITERATIONS_MAX} iterations")));
    };
    macro_rules! verify {
        ($hash:ty) => {
            pbe::pkcs12_passwords(password).iter().any(|password| {
                let key = derive_key::<$hash>(
                    password,
                    salt,
                    Pkcs12KeyType::Mac,
                    iterations,
                    <$hash>::output_size(),
                );
                let mac = key.ok().and_then(|key| Hmac::<$hash>::new_from_slice(&key).ok());
                mac.is_some_and(|mac| mac.chain_update(safes).verify_slice(digest).is_ok())
            })
        };
    }
    let is_verified = match &*algorithm {
        "1.3.14.3.2.26" => verify!(sha1::Sha1),
        "2.16.840.1.101.3.4.2.1" => verify!(sha2::Sha256),
        "2.16.840.1.101.3.4.2.2" => verify!(sha2::Sha384),
        "2.16.840.1.101.3.4.2.3" => verify!(sha2::Sha512),
        "2.16.840.1.101.3.4.2.4" => verify!(sha2::Sha224),
        "2.16.840.1.101.3.4.2.5" => verify!(sha2::Sha512_224),
        "2.16.840.1.101.3.4.2.6" => verify!(sha2::Sha512_256),
        other => return Err(DecryptError::Unsupported(format!("the unsupported MAC algorithm {other}"))),
    };
    is_verified.then_some(()).ok_or(DecryptError::Password)
}

impl Bags {
    /// Adds the keys and certificates of a `SafeContents`. Secret keys and revocation lists are of no use for TLS.
    fn add(&mut self, contents: &[u8]) -> Option<()> {
        for element in Element::sequence(contents)? {
            let (kind, value) = typed(element)?;
            let mut bag = Bag::default();
            for attribute in element.children()?.get(2).and_then(|set| set.children()).unwrap_or_default() {
                let Some((name, value)) = typed(attribute) else { continue };
                match &*name {
                    FRIENDLY_NAME => bag.alias = Some(value.content.to_ascii_lowercase()),
                    LOCAL_KEY_ID => bag.key_id = Some(value.content.to_vec()),
                    TRUSTED_KEY_USAGE => bag.is_trusted = true,
                    _ => {}
                }
            }
            match &*kind {
                KEY_BAG | ENCRYPTED_KEY_BAG => self.keys.push(Bag { content: value.raw.to_vec(), ..bag }),
                CERTIFICATE_BAG => self.certificates.push(Bag { content: typed(value)?.1.octets()?, ..bag }),
                _ => {}
            }
        }
        Some(())
    }

    fn entries(self) -> Vec<Entry> {
        let key = |key: &Bag| Entry::Key(key.content.clone(), self.chain_of(key).unwrap_or_default());
        // `openssl pkcs12 -export -nokeys` marks nothing as trusted, and can mean nothing else.
        let is_unmarked = self.keys.is_empty() && !self.certificates.iter().any(|bag| bag.is_trusted);
        let trusted = self.certificates.iter().filter(|bag| bag.is_trusted || is_unmarked);
        self.keys.iter().map(key).chain(trusted.map(|bag| Entry::Certificate(bag.content.clone()))).collect()
    }

    /// The certificate of a key, followed by its issuers as far as the store has them.
    fn chain_of(&self, key: &Bag) -> Option<Vec<Vec<u8>>> {
        let fit = |bag: &&Bag| {
            (key.key_id.is_some() && bag.key_id == key.key_id, key.alias.is_some() && bag.alias == key.alias)
        };
        let own = self.certificates.iter().rev().max_by_key(fit)?;
        if fit(&own) == (false, false) && self.keys.len() > 1 {
            return None;
        }
        let mut chain = vec![&own.content];
        while let Some(last) =
            parse(chain[chain.len() - 1]).filter(|it| !is_self_issued(it) && chain.len() < CHAIN_MAX)
        {
            let mut others =
                self.certificates.iter().map(|bag| &bag.content).filter(|der| !chain.contains(der));
            let Some(issuer) = others.find(|der| parse(der).is_some_and(|it| may_have_issued(&it, &last)))
            else {
                break;
            };
            chain.push(issuer);
        }
        Some(chain.into_iter().cloned().collect())
    }
}
