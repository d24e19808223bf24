//! JKS and JCEKS stores. They differ in how keys are encrypted, which each key says itself.
//!
//! Source: `sun.security.provider.JavaKeyStore` and `KeyProtector` of the JDK.

use ring::digest::{Context, SHA1_FOR_LEGACY_USE_ONLY, SHA1_OUTPUT_LEN};

use super::pbe::DecryptError;

/// How a store begins.
const MAGIC: [u8; 4] = [0xFE, 0xED, 0xFE, 0xED];
/// How one of the format JCEKS begins.
const MAGIC_JCEKS: [u8; 4] = [0xCE, 0xCE, 0xCE, 0xCE];
/// Goes into every digest of a store.
const WHITENER: &[u8] = b"Mighty Aphrodite";
/// Of an entry with a private key.
const KEY: u32 = 1;
/// Of an entry with a certificate that is trusted.
const CERTIFICATE: u32 = 2;
/// Of an entry of JCEKS with a secret key, as a serialized Java object of unknown length.
const SECRET: u32 = 3;

/// What a store holds.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Entry {
    /// A private key, usually encrypted, and its certificates.
    Key(Vec<u8>, Vec<Vec<u8>>),
    /// A certificate that is trusted.
    Certificate(Vec<u8>),
}

pub(super) fn is_store(bytes: &[u8]) -> bool {
    bytes.starts_with(&MAGIC) || bytes.starts_with(&MAGIC_JCEKS)
}

/// Reads a store. Without a password, its integrity is not checked, as in Java.
pub(super) fn read(bytes: &[u8], password: Option<&str>) -> Result<Vec<Entry>, DecryptError> {
    // First, so that the password is not blamed for a truncated file. Java ignores what follows the digest.
    let mut rest = bytes;
    let entries = entries(&mut rest).unwrap_or(Err(DecryptError::Damaged))?;
    let content = &bytes[..bytes.len() - rest.len()];
    let digest = rest.first_chunk::<SHA1_OUTPUT_LEN>().ok_or(DecryptError::Damaged)?;
    if password.is_some_and(|password| sha1(&[&utf16(password), WHITENER, content]) != *digest) {
        return Err(DecryptError::Password);
    }
    Ok(entries)
}

fn entries(rest: &mut &[u8]) -> Option<Result<Vec<Entry>, DecryptError>> {
    take(rest, MAGIC.len())?;
    let version = number(rest)?;
    let count = number(rest)?;
    let mut entries = Vec::new();
    for _ in 0..count {
        let kind = number(rest)?;
        let _alias = short(rest)?;
        let _created = take(rest, 8)?;
        entries.push(match kind {
            KEY => {
                let encrypted = long(rest)?.to_vec();
                let mut chain = Vec::new();
                for _ in 0..number(rest)? {
                    chain.push(certificate(rest, version)?);
                }
                Entry::Key(encrypted, chain)
            }
            CERTIFICATE => Entry::Certificate(certificate(rest, version)?),
            SECRET => {
                return Some(Err(DecryptError::Unsupported(
                    "JCEKS secret-key entries, which cannot be read".into(),
                )));
            }
            _ => return None,
        });
    }
    Some(Ok(entries))
}

fn certificate(rest: &mut &[u8], version: u32) -> Option<Vec<u8>> {
    if version > 1 {
        let _kind = short(rest)?;
    }
    long(rest).map(<[u8]>::to_vec)
}

fn take<'a>(rest: &mut &'a [u8], count: usize) -> Option<&'a [u8]> {
    rest.split_off(..count)
}

fn number(rest: &mut &[u8]) -> Option<u32> {
    take(rest, 4).map(|bytes| u32::from_be_bytes(bytes.try_into().expect("four")))
}

/// Bytes behind a length of two.
fn short<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = take(rest, 2).map(|bytes| u16::from_be_bytes(bytes.try_into().expect("two")))?;
    take(rest, length.into())
}

/// Bytes behind a length of four.
fn long<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = number(rest)?;
    take(rest, usize::try_from(length).ok()?)
}

/// Decrypts a key with the scheme that only JKS has.
pub(super) fn decrypt_key(protected: &[u8], password: &str) -> Option<Vec<u8>> {
    let (salt, rest) = protected.split_first_chunk::<SHA1_OUTPUT_LEN>()?;
    let (encrypted, digest) = rest.split_last_chunk::<SHA1_OUTPUT_LEN>()?;
    let password = utf16(password);
    let mut pad = *salt;
    let mut key = Vec::with_capacity(encrypted.len());
    for part in encrypted.chunks(SHA1_OUTPUT_LEN) {
        pad = sha1(&[&password, &pad]);
        key.extend(part.iter().zip(pad).map(|(byte, pad)| byte ^ pad));
    }
    (sha1(&[&password, &key]) == *digest).then_some(key)
}

fn utf16(password: &str) -> Vec<u8> {
    password.encode_utf16().flat_map(u16::to_be_bytes).collect()
}

fn sha1(parts: &[&[u8]]) -> [u8; SHA1_OUTPUT_LEN] {
    let mut context = Context::new(&SHA1_FOR_LEGACY_USE_ONLY);
    parts.iter().for_each(|part| context.update(part));
    context.finish().as_ref().try_into().expect("its own length")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: a store that is cut off or changed anywhere is refused and breaks nothing. Method: every length, every byte.
    #[test]
    fn damaged_stores_are_refused() {
        let mut content =
            [&MAGIC[..], &2_u32.to_be_bytes(), &1_u32.to_be_bytes(), &CERTIFICATE.to_be_bytes()].concat();
        content.extend([0, 1, b'a', 0, 0, 0, 0, 0, 0, 0, 0, 0, 5]);
        content.extend(b"X.509\0\0\0\x03abc");
        let digest = sha1(&[&utf16("secret"), WHITENER, &content]);
        let store = [&content[..], &digest].concat();
        let whole = Ok(vec![Entry::Certificate(b"abc".to_vec())]);
        assert_eq!(read(&store, Some("secret")), whole);
        assert_eq!(read(&store, None), whole);
        assert_eq!(read(&store, Some("Secret")), Err(DecryptError::Password));
        for length in 0..store.len() {
            assert_eq!(read(&store[..length], Some("secret")), Err(DecryptError::Damaged));
            let _ = read(&store[..length], None);
            let _ = decrypt_key(&store[..length], "secret");
        }
        for place in 0..content.len() {
            let mut changed = store.clone();
            changed[place] ^= 0xFF;
            assert!(read(&changed, Some("secret")).is_err());
            let _ = read(&changed, None);
        }
    }
}
