//! Password-based encryption of private keys and of the certificates in a PKCS12 store.
//!
//! Source: RFC 8018; RFC 7292, appendices B and C; `com.sun.crypto.provider.PBES1Core` of the JDK for the scheme of JCEKS.

use cbc::cipher::block_padding::Pkcs7;
use cbc::cipher::{BlockCipherDecrypt, BlockModeDecrypt as _, InnerIvInit as _, KeyInit, StreamCipher as _};
use md5::{Digest as _, Md5};
use pkcs8::der::Decode as _;
use pkcs8::pkcs5::pbes2::{Kdf, Parameters};
use pkcs12::kdf::{Pkcs12KeyType, derive_key};
use sha1::Sha1;

use super::ber::{self, Element};
use super::jks;

/// Iterations of a key derivation: the limit of Java's keystores.
pub(super) const ITERATIONS_MAX: u32 = 5_000_000;
/// Bytes that scrypt may go through: OpenSSL's limit.
const SCRYPT_MAX: u128 = 32 << 20;

/// Why data cannot be decrypted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum DecryptError {
    Password,
    Damaged,
    /// Completes "it uses ..." and "it is encrypted with ...".
    Unsupported(String),
}

/// Whether a private key is an `EncryptedPrivateKeyInfo`, which begins with an algorithm and not with a version.
pub(super) fn is_encrypted(key: &[u8]) -> bool {
    Element::first(key).and_then(Element::inner).is_some_and(|first| first.tag == ber::SEQUENCE)
}

/// The private key in an `EncryptedPrivateKeyInfo`.
pub(super) fn decrypt_key(encrypted: &[u8], password: &str) -> Result<Vec<u8>, DecryptError> {
    let Some(&[algorithm, data]) = Element::sequence(encrypted).as_deref() else {
        return Err(DecryptError::Damaged);
    };
    decrypt(algorithm, &data.octets().ok_or(DecryptError::Damaged)?, password)
}

/// Decrypts an ASN.1 sequence.
pub(super) fn decrypt(algorithm: Element<'_>, data: &[u8], password: &str) -> Result<Vec<u8>, DecryptError> {
    let fields = algorithm.children().ok_or(DecryptError::Damaged)?;
    let oid = fields.first().and_then(|oid| oid.oid()).ok_or(DecryptError::Damaged)?;
    let parameters = || fields.get(1).copied().ok_or(DecryptError::Damaged);
    // A wrong password gives valid padding now and then, and a stream cipher has none.
    let is_whole = |plain: &Vec<u8>| Element::sequence(plain).is_some();
    let plain = match &*oid {
        "1.2.840.113549.1.5.13" => pbes2(parameters()?, data, password)?,
        "1.3.6.1.4.1.42.2.17.1.1" => jks::decrypt_key(data, password),
        "1.2.840.113549.1.5.3" => md5_des(salt_and_iterations(parameters()?)?, data, password),
        "1.3.6.1.4.1.42.2.19.1" => md5_triple_des(salt_and_iterations(parameters()?)?, data, password),
        other => match other.strip_prefix("1.2.840.113549.1.12.1.").and_then(|arc| arc.parse().ok()) {
            Some(scheme @ 1..=6) => {
                let derivation = salt_and_iterations(parameters()?)?;
                let mut encodings = pkcs12_passwords(password).into_iter();
                encodings.find_map(|password| pkcs12(scheme, derivation, data, &password).filter(is_whole))
            }
            _ => return Err(DecryptError::Unsupported(format!("the unsupported scheme {other}"))),
        },
    };
    plain.filter(is_whole).ok_or(DecryptError::Password)
}

/// The encodings of a password for the key derivation of PKCS #12. Programs differ on the empty one.
pub(super) fn pkcs12_passwords(password: &str) -> Vec<Vec<u8>> {
    let terminated = password.encode_utf16().chain([0]).flat_map(u16::to_be_bytes).collect();
    [terminated].into_iter().chain(password.is_empty().then(Vec::new)).collect()
}

fn check_iterations(iterations: u32) -> Result<u32, DecryptError> {
    match iterations {
        0 => Err(DecryptError::Damaged),
        1..=ITERATIONS_MAX => Ok(iterations),
        _ => Err(DecryptError::Unsupported(format!(
            "more than {ITERATIONS_MAX} iterations, which takes too long"
        ))),
    }
}

fn salt_and_iterations(parameters: Element<'_>) -> Result<(&[u8], u32), DecryptError> {
    let Some(&[salt, iterations]) = parameters.children().as_deref() else {
        return Err(DecryptError::Damaged);
    };
    Ok((salt.content, check_iterations(iterations.number().ok_or(DecryptError::Damaged)?)?))
}

fn pbes2(parameters: Element<'_>, data: &[u8], password: &str) -> Result<Option<Vec<u8>>, DecryptError> {
    let unsupported = || {
        let part = |at: usize| parameters.children()?.get(at).copied();
        let name = |algorithm: Option<Element<'_>>| algorithm?.inner()?.oid();
        let hash = part(0).and_then(|kdf| kdf.children()?.get(1)?.children()?.pop());
        let names: Vec<String> = [name(part(0)), name(hash), name(part(1))].into_iter().flatten().collect();
        DecryptError::Unsupported(format!("an unsupported variant of PBES2 ({})", names.join(", ")))
    };
    let scheme = Parameters::from_der(parameters.raw).map_err(|_| unsupported())?;
    match &scheme.kdf {
        Kdf::Pbkdf2(kdf) => drop(check_iterations(kdf.iteration_count)?),
        Kdf::Scrypt(kdf) => {
            let blocks = u128::from(kdf.block_size) * u128::from(kdf.parallelization);
            if !(1..=SCRYPT_MAX).contains(&(128 * u128::from(kdf.cost_parameter) * blocks)) {
                return Err(DecryptError::Unsupported("scrypt parameters that need too much memory".into()));
            }
        }
        _ => return Err(unsupported()),
    }
    match scheme.decrypt(password, data) {
        Ok(plain) => Ok(Some(plain)),
        Err(pkcs8::pkcs5::Error::DecryptFailed | pkcs8::pkcs5::Error::EncryptFailed) => Ok(None),
        Err(_) => Err(unsupported()),
    }
}

fn cbc<C: BlockCipherDecrypt>(cipher: C, iv: &[u8], data: &[u8]) -> Option<Vec<u8>> {
    cbc::Decryptor::inner_iv_slice_init(cipher, iv).ok()?.decrypt_padded_vec::<Pkcs7>(data).ok()
}

/// The schemes of RFC 7292, by the last number of their identifier.
fn pkcs12(scheme: u8, (salt, iterations): (&[u8], u32), data: &[u8], password: &[u8]) -> Option<Vec<u8>> {
    let iterations = i32::try_from(iterations).ok()?;
    let derive = |kind, length| derive_key::<Sha1>(password, salt, kind, iterations, length).ok();
    let key = |length| derive(Pkcs12KeyType::EncryptionKey, length);
    let iv = || derive(Pkcs12KeyType::Iv, 8);
    match scheme {
        1 | 2 => {
            let mut plain = data.to_vec();
            rc4::Rc4::new_from_slice(&key(if scheme == 1 { 16 } else { 5 })?)
                .ok()?
                .apply_keystream(&mut plain);
            Some(plain)
        }
        3 => cbc(des::TdesEde3::new_from_slice(&key(24)?).ok()?, &iv()?, data),
        4 => cbc(des::TdesEde2::new_from_slice(&key(16)?).ok()?, &iv()?, data),
        _ => cbc(rc2::Rc2::new_from_slice(&key(if scheme == 5 { 16 } else { 5 })?).ok()?, &iv()?, data),
    }
}

/// `PBEWithMD5AndDES`.
fn md5_des((salt, iterations): (&[u8], u32), data: &[u8], password: &str) -> Option<Vec<u8>> {
    let derived =
        (0..iterations).fold([password.as_bytes(), salt].concat(), |last, _| Md5::digest(last).to_vec());
    cbc(des::Des::new_from_slice(&derived[..8]).ok()?, &derived[8..], data)
}

/// `PBEWithMD5AndTripleDES`, which only Java has.
fn md5_triple_des((salt, iterations): (&[u8], u32), data: &[u8], password: &str) -> Option<Vec<u8>> {
    let mut salt = <[u8; 8]>::try_from(salt).ok()?;
    if salt[..4] == salt[4..] {
        salt[..4].reverse();
    }
    let round = |last: Vec<u8>, _| Md5::new().chain_update(last).chain_update(password).finalize().to_vec();
    let derived: Vec<u8> =
        salt.chunks(4).flat_map(|half| (0..iterations).fold(half.to_vec(), round)).collect();
    cbc(des::TdesEde3::new_from_slice(&derived[..24]).ok()?, &derived[24..], data)
}
