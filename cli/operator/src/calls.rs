//! Executes the operator's calls: keys, certificates, stores, passwords and its token.

use std::error::Error;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use klamm_common::security::sasl::Scram;
use klamm_operator::{Call, SCRAM_ITERATIONS, Signing};
use klamm_service::{CallError, Secret};
use p12_keystore::{Certificate, KeyStore, KeyStoreEntry, PrivateKey, PrivateKeyChain};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer,
    KeyPair, KeyUsagePurpose,
};
use ring::rand::{SecureRandom as _, SystemRandom};
use time::{Duration, OffsetDateTime};

use crate::credentials::Token;

type Fallible<T> = Result<T, Box<dyn Error + Send + Sync>>;

const PASSWORD_LENGTH: usize = 32;

pub(crate) async fn execute(call: Call, token: Arc<Token>) -> Result<Secret, CallError> {
    let result = tokio::task::spawn_blocking(move || compute(call, &token))
        .await
        .unwrap_or_else(|error| Err(error.into()));
    result.map_err(|error| CallError::Refused(error.to_string().into()))
}

fn compute(call: Call, token: &Token) -> Fallible<Secret> {
    let text = match (call, token) {
        (Call::Token, Token::Text(text)) => text.clone(),
        (Call::Token, Token::File(path)) => std::fs::read_to_string(path)
            .map_err(|error| format!("{}: {error}", path.display()))?
            .trim()
            .to_owned(),
        (Call::Password, _) => password()?,
        (Call::PrivateKey, _) => KeyPair::generate()?.serialize_pem(),
        (Call::Sign(signing), _) => sign(&signing)?,
        (Call::Pkcs12 { certificates, key, password }, _) => {
            return Ok(store(&certificates, key.as_ref(), str::from_utf8(&password)?)?[..].into());
        }
        (Call::SaltPassword { password, salt }, _) => {
            return Ok(Scram::Sha512.salt_password(&password, &salt, SCRAM_ITERATIONS));
        }
        _ => return Err("this call is not implemented".into()),
    };
    Ok(text.as_str().into())
}

fn password() -> Fallible<String> {
    let mut password = String::new();
    while password.len() < PASSWORD_LENGTH {
        let mut bytes = [0; 128];
        SystemRandom::new().fill(&mut bytes).map_err(|_| "the system has no source of randomness")?;
        password.extend(bytes.into_iter().map(char::from).filter(char::is_ascii_alphanumeric));
    }
    password.truncate(PASSWORD_LENGTH);
    Ok(password)
}

fn key_pair(pem: &Secret) -> Fallible<KeyPair> {
    let advice = |error| {
        format!("a private key must be RSA, ECDSA or Ed25519 in PKCS #8, without encryption: {error}")
    };
    Ok(KeyPair::from_pem(str::from_utf8(pem)?).map_err(advice)?)
}

fn sign(signing: &Signing) -> Fallible<String> {
    let mut params = CertificateParams::new(signing.hosts.clone())?;
    params.distinguished_name = DistinguishedName::new();
    if let Some(organization) = signing.organization {
        params.distinguished_name.push(DnType::OrganizationName, organization);
    }
    params.distinguished_name.push(DnType::CommonName, signing.common_name.as_str());
    // The clocks of other machines may be behind.
    params.not_before = OffsetDateTime::now_utc() - Duration::hours(1);
    params.not_after = OffsetDateTime::from_unix_timestamp(signing.not_after_ms / 1000)?;
    let key = key_pair(&signing.key)?;
    let Some((ca_certificate, ca_key)) = &signing.issuer else {
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        // The default is derived from the key, which a renewal keeps.
        params.serial_number = Some(params.not_after.unix_timestamp().cast_unsigned().into());
        return Ok(params.self_signed(&key)?.pem());
    };
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
    params
        .extended_key_usages
        .extend((!signing.hosts.is_empty()).then_some(ExtendedKeyUsagePurpose::ServerAuth));
    params.use_authority_key_identifier_extension = true;
    Ok(params.signed_by(&key, &Issuer::from_ca_cert_pem(ca_certificate, key_pair(ca_key)?)?)?.pem())
}

fn certificates(pem: &str) -> Fallible<Vec<Certificate>> {
    let decode = |block: &str| {
        let base64: String = block.split("-----").next().unwrap_or_default().split_whitespace().collect();
        Ok(Certificate::from_der(&STANDARD.decode(base64)?)?)
    };
    pem.split("-----BEGIN CERTIFICATE-----").skip(1).map(decode).collect()
}

fn store(pem: &str, key: Option<&Secret>, password: &str) -> Fallible<Vec<u8>> {
    let (mut store, certificates) = (KeyStore::new(), certificates(pem)?);
    match key {
        Some(key) => {
            let key = PrivateKey::from_der(key_pair(key)?.serialized_der())?;
            store.add_entry(
                "user",
                KeyStoreEntry::PrivateKeyChain(PrivateKeyChain::new("user", key, certificates)),
            );
        }
        None => {
            for (index, certificate) in certificates.into_iter().enumerate() {
                store.add_entry(&format!("ca-{index}"), KeyStoreEntry::Certificate(certificate));
            }
        }
    }
    Ok(store.writer(password).write()?)
}
