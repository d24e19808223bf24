//! Passwords of users on their way to the metadata: salted here, so that no broker ever sees one.

use klamm_client::admin::UserChange;
use klamm_core::security::sasl::{Credential, ITERATIONS, ITERATIONS_DEFAULT, Scram};
use klamm_wire::metadata_records::UserScramCredentialRecord;
use klamm_wire::{Secret, Str};

use crate::connection::entropy;
use crate::exit::{Exit, Failure};

/// A user with what his password became.
pub struct NewUser {
    name: Str,
    scram: Scram,
    iterations: u32,
    salt: Secret,
    salted: Secret,
}

fn wrong(why: impl std::fmt::Display) -> Failure {
    Failure::new(Exit::Usage, "invalid SCRAM credential", why)
}

impl NewUser {
    /// Salts a password.
    ///
    /// # Errors
    /// The name or the password is empty, or the password would be hashed too few or too many times.
    pub fn new(name: &str, scram: Scram, password: &str, iterations: Option<u32>) -> Result<Self, Failure> {
        let mut rng = entropy();
        let salt: Vec<u8> = (0..4).flat_map(|_| rng.bits().to_be_bytes()).collect();
        Self::salted(name, scram, password, iterations, Secret(salt.into()))
    }

    fn salted(
        name: &str,
        scram: Scram,
        password: &str,
        iterations: Option<u32>,
        salt: Secret,
    ) -> Result<Self, Failure> {
        let iterations = check(name, iterations)?;
        if password.is_empty() {
            return Err(wrong("the password is empty"));
        }
        let salted = scram.salt_password(password.as_bytes(), &salt, iterations);
        Ok(Self { name: name.into(), scram, iterations, salt, salted })
    }

    /// Reads `SCRAM-SHA-256=[name=alice,password=secret,iterations=8192]`, as `kafka-storage format --add-scram` has it. Instead of
    /// the password there may be `salt` and `saltedpassword`, in base64.
    ///
    /// # Errors
    /// What is wrong, without the password.
    ///
    /// Kafka: `ScramParser`.
    pub fn parse(text: &str) -> Result<Self, Failure> {
        let example = "expected SCRAM-SHA-256=[name=alice,password=alice-secret]";
        let (scram, rest) = text.trim().split_once('=').ok_or_else(|| wrong(example))?;
        let scram = Scram::parse(scram)
            .ok_or_else(|| wrong(format!("{scram} is neither SCRAM-SHA-256 nor SCRAM-SHA-512")))?;
        let inner = rest.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
        let mut parts = Parts::read(inner.ok_or_else(|| wrong(example))?)?;
        let name = parts.take("name").ok_or_else(|| wrong("`name` is missing"))?;
        let iterations = parts.iterations()?;
        let salt = parts.bytes("salt")?;
        let user = match (parts.take("password"), parts.bytes("saltedpassword")?, salt) {
            (Some(password), _, Some(salt)) => Self::salted(&name, scram, &password, iterations, salt)?,
            (Some(password), _, None) => Self::new(&name, scram, &password, iterations)?,
            (None, Some(salted), Some(salt)) => {
                let iterations = check(&name, iterations)?;
                Self { name: name.as_str().into(), scram, iterations, salt, salted }
            }
            (None, Some(_), None) => return Err(wrong("`saltedpassword` requires `salt`")),
            (None, None, _) => return Err(wrong("`password` is missing")),
        };
        parts.end()?;
        Ok(user)
    }

    /// What `kafka-configs` is given for a user: `iterations=8192,password=secret`. Everything behind `password=` belongs to it.
    ///
    /// # Errors
    /// What is wrong, without the password.
    ///
    /// Kafka: `ConfigCommand.alterUserScramCredentialConfigs`.
    pub fn of_config(name: &str, scram: Scram, text: &str) -> Result<Self, Failure> {
        let (before, password) = text
            .split_once("password=")
            .ok_or_else(|| wrong(format!("expected {}=[iterations=8192,password=...]", scram.name())))?;
        let mut parts = match before.trim_end_matches(',') {
            "" => Parts(Vec::new()),
            before => Parts::read(before)?,
        };
        let iterations = parts.iterations()?;
        parts.end()?;
        Self::new(name, scram, password, iterations)
    }

    /// For the controller.
    pub fn into_change(self) -> UserChange {
        let Self { name, scram, iterations, salt, salted } = self;
        UserChange::Set { name, scram, iterations, salt, salted }
    }

    /// For a metadata log that is about to begin.
    pub fn into_record(self) -> UserScramCredentialRecord {
        let Self { name, scram, iterations, salt, salted } = self;
        Credential::new(scram, &salted, salt, iterations).to_record(&name, scram)
    }
}

/// A random password of 128 bits.
#[doc(hidden)]
pub fn random_password() -> String {
    let bytes: [u8; 16] = ring::rand::generate(&ring::rand::SystemRandom::new())
        .expect("the system has random numbers")
        .expose();
    format!("{:032x}", u128::from_be_bytes(bytes))
}

fn check(name: &str, iterations: Option<u32>) -> Result<u32, Failure> {
    if name.is_empty() {
        return Err(wrong("the name is empty"));
    }
    let iterations = iterations.unwrap_or(ITERATIONS_DEFAULT);
    if !ITERATIONS.contains(&iterations) {
        let (low, high) = (ITERATIONS.start(), ITERATIONS.end());
        return Err(wrong(format!("`iterations` is {iterations}, but must be between {low} and {high}")));
    }
    Ok(iterations)
}

/// `key=value,...`; a value may stand in quotation marks.
struct Parts(Vec<(String, String)>);

impl Parts {
    fn read(text: &str) -> Result<Self, Failure> {
        let part = |part: &str| {
            let (key, value) =
                part.split_once('=').ok_or_else(|| wrong("each part must have the form KEY=VALUE"))?;
            let bare = value.strip_prefix('"').and_then(|value| value.strip_suffix('"'));
            Ok((key.trim().to_lowercase(), bare.unwrap_or(value).to_owned()))
        };
        text.split(',').map(part).collect::<Result<_, Failure>>().map(Self)
    }

    fn take(&mut self, key: &str) -> Option<String> {
        let index = self.0.iter().position(|(name, _)| name == key)?;
        Some(self.0.remove(index).1)
    }

    fn iterations(&mut self) -> Result<Option<u32>, Failure> {
        // Kafka's tool takes -1 for its default.
        let text = self.take("iterations").filter(|text| text != "-1");
        let number = text.map(|text| text.parse().map_err(|_| wrong("`iterations` is not an integer")));
        number.transpose()
    }

    fn bytes(&mut self, key: &str) -> Result<Option<Secret>, Failure> {
        let decoded = self
            .take(key)
            .map(|text| decode(&text).ok_or_else(|| wrong(format!("`{key}` is not valid base64"))));
        decoded.transpose()
    }

    fn end(self) -> Result<(), Failure> {
        match self.0.first() {
            None => Ok(()),
            Some((key, _)) => Err(wrong(format!("`{key}` is unknown or repeated"))),
        }
    }
}

/// Base64 with its padding, or without.
fn decode(text: &str) -> Option<Secret> {
    let mut bytes = Vec::new();
    let (mut bits, mut count) = (0_u32, 0);
    for letter in text.trim_end_matches('=').bytes() {
        let value = match letter {
            b'A'..=b'Z' => letter - b'A',
            b'a'..=b'z' => letter - b'a' + 26,
            b'0'..=b'9' => letter - b'0' + 52,
            b'+' => 62,
            b'/' => 63,
            _ => return None,
        };
        bits = (bits << 6) | u32::from(value);
        count += 6;
        if count >= 8 {
            count -= 8;
            bytes.push((bits >> count) as u8);
            bits &= (1 << count) - 1;
        }
    }
    Some(Secret(bytes.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: what Kafka's documentation shows is taken. Source: `StorageTool`, `ScramParser`.
    #[test]
    fn users_are_read_as_kafkas_tool_reads_them() {
        for text in [
            "SCRAM-SHA-256=[name=alice,password=alice-secret]",
            "SCRAM-SHA-512=[name=\"alice\",iterations=8192,password=\"al=ice\"]",
            "scram-sha-256=[name=alice,salt=\"MWx2NHBkbnc0ZndxN25vdGN4bTB5eTFrN3E=\",saltedpassword=\"mT0yyUUxnlJaC99HXgRTSYlbuqa4FSGtJCJfTMvjYCE=\"]",
        ] {
            let record = NewUser::parse(text).expect(text).into_record();
            assert_eq!((&*record.name, record.stored_key.is_empty()), ("alice", false));
        }
        for (text, word) in [
            ("alice", "expected SCRAM-SHA-256="),
            ("SCRAM-SHA-1=[name=a,password=hush]", "neither"),
            ("SCRAM-SHA-256=[password=hush]", "`name`"),
            ("SCRAM-SHA-256=[name=a]", "`password`"),
            ("SCRAM-SHA-256=[name=a,password=hush,iterations=5]", "between 4096 and 16384"),
            ("SCRAM-SHA-256=[name=a,password=hush,other=1]", "`other`"),
            ("SCRAM-SHA-256=[name=a,saltedpassword=AAAA]", "`salt`"),
        ] {
            let why = NewUser::parse(text).err().expect(text).to_string();
            assert!(why.contains(word) && !why.contains("hush"), "{why}");
        }
    }
}
