//! Password files in the format of Jetty's realms: `NAME: PASSWORD[,ROLE...]`, in the syntax of Java properties.
//!
//! A password is plain text, `OBF:` with a reversible encoding, or `MD5:` with a hash.

use std::collections::BTreeMap;
use std::path::Path;

use klamm_common::security::sasl::is_password;
use klamm_net_client::config::SettingsError;
use klamm_net_client::config::properties::Properties;
use klamm_service::{Secret, Str};
use md5::{Digest as _, Md5};

#[derive(Debug, Default)]
struct User {
    /// The password, or its hash.
    secret: Secret,
    is_hashed: bool,
    roles: Vec<Str>,
}

/// The users of one file.
#[derive(Debug)]
pub(crate) struct Passwords(BTreeMap<String, User>);

impl Passwords {
    pub(crate) fn read(file: &Path) -> Result<Self, SettingsError> {
        let mut users = BTreeMap::new();
        for entry in Properties::parse(file)? {
            let user = User::parse(&entry.value).map_err(|why| {
                let what = format!("cannot use the password file {}", file.display());
                SettingsError::invalid(what, format!("line {}: {why}", entry.line))
            })?;
            users.insert(entry.key, user);
        }
        Ok(Self(users))
    }

    /// The user's roles, if the password is right. The work is the same for a wrong password and for an unknown user.
    pub(crate) fn verify(&self, name: &str, password: &str) -> Option<&[Str]> {
        let (found, unknown) = (self.0.get(name), User::default());
        let user = found.unwrap_or(&unknown);
        // Jetty hashes ISO 8859-1, and `md5sum` hashes UTF-8.
        let latin1: Option<Vec<u8>> = password.chars().map(|letter| u8::try_from(letter).ok()).collect();
        let matches = |bytes: &[u8]| is_password(&user.secret, &Md5::digest(bytes));
        let as_hash =
            matches(password.as_bytes()) | matches(latin1.as_deref().unwrap_or(password.as_bytes()));
        let as_text = is_password(&user.secret, password.as_bytes());
        found.filter(|user| if user.is_hashed { as_hash } else { as_text }).map(|user| &*user.roles)
    }
}

impl User {
    fn parse(text: &str) -> Result<Self, &'static str> {
        let mut parts = text.split(',').map(str::trim);
        let password = parts.next().unwrap_or_default();
        let (secret, is_hashed) = match password.split_once(':') {
            Some(("OBF", text)) => (deobfuscate(text).ok_or("the text after OBF: is damaged")?, false),
            Some(("MD5", text)) => (parse_hash(text).ok_or("MD5: needs 32 hexadecimal digits")?, true),
            // Taken as plain text, a hash would itself be the password.
            Some(("CRYPT" | "MD" | "PBKDF2" | "BCRYPT", _)) => {
                return Err("this kind of hash is not supported; use plain text, OBF: or MD5:");
            }
            _ => (password.as_bytes().to_vec(), false),
        };
        if secret.is_empty() {
            return Err("the password is empty");
        }
        let roles = parts.filter(|role| !role.is_empty()).map(Str::from).collect();
        Ok(Self { secret: Secret(secret.into()), is_hashed, roles })
    }
}

fn parse_hash(text: &str) -> Option<Vec<u8>> {
    let is_hash = text.len() == 32 && text.bytes().all(|digit| digit.is_ascii_hexdigit());
    Some(u128::from_str_radix(text, 16).ok().filter(|_| is_hash)?.to_be_bytes().into())
}

/// Each byte is a number `256 * high + low` in four base-36 digits. After `U` the byte is `high`; otherwise `high + low` is twice
/// the byte plus 254.
fn deobfuscate(mut text: &str) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    while !text.is_empty() {
        let wide = text.strip_prefix('U');
        let (digits, rest) = wide.unwrap_or(text).split_at_checked(4)?;
        let number = u32::from_str_radix(digits, 36).ok()?;
        let (high, low) = (number / 256, number % 256);
        let byte = if wide.is_some() { high } else { (high + low).checked_sub(254)? / 2 };
        bytes.push(u8::try_from(byte).ok()?);
        text = rest;
    }
    Some(bytes)
}
