//! The `ssl.*` keys, of one listener or of a client: what is needed to speak TLS. Whoever opens the stores reads them further.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use klamm_wire::Str;

use super::{ConfigError, parse_boolean};

/// A text that is never printed.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct SecretText(Str);

impl SecretText {
    /// Hides a text.
    pub fn new(text: impl Into<Str>) -> Self {
        Self(text.into())
    }

    /// The text, for whoever needs it to open something.
    #[must_use]
    pub fn reveal(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for SecretText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("(hidden)")
    }
}

/// The format of a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum StoreKind {
    /// Java's own until Java 8.
    Jks,
    /// Java's own since Java 9, and what `openssl pkcs12` makes.
    Pkcs12,
    /// Text.
    Pem,
}

impl StoreKind {
    const ALL: [Self; 3] = [Self::Jks, Self::Pkcs12, Self::Pem];

    /// As Kafka's files name it.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Jks => "JKS",
            Self::Pkcs12 => "PKCS12",
            Self::Pem => "PEM",
        }
    }
}

/// Where a store is.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum StorePlace {
    /// In this file.
    File(Str),
    /// In the configuration, as PEM.
    Text(SecretText),
}

/// The keys that say something about a store, as they were given or could be: for sentences about what is wrong with it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct StoreKeys {
    /// `ssl.keystore.location`, for example.
    pub location: Str,
    /// `ssl.keystore.type`.
    pub kind: Str,
    /// `ssl.keystore.password`.
    pub password: Str,
    /// `ssl.key.password`.
    pub key_password: Str,
}

/// A store of keys or of certificates.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Store {
    /// Where it is.
    pub place: StorePlace,
    /// As it was given; without it, the content says what it is.
    pub kind: Option<StoreKind>,
    /// Opens the store.
    pub password: Option<SecretText>,
    /// Opens the private key, if that has a password of its own.
    pub key_password: Option<SecretText>,
    /// What to change if it cannot be opened.
    pub keys: StoreKeys,
}

/// Whether clients show certificates: `ssl.client.auth`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ClientAuth {
    /// They are not asked.
    #[default]
    None,
    /// Who has one shows it.
    Requested,
    /// Nobody comes in without one.
    Required,
}

impl ClientAuth {
    const NAMES: [(&'static str, Self); 3] =
        [("none", Self::None), ("requested", Self::Requested), ("required", Self::Required)];
}

/// A version of TLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum TlsVersion {
    /// `TLSv1.2`.
    V12,
    /// `TLSv1.3`.
    V13,
}

/// How TLS is spoken, by a listener or by a client.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct TlsSettings {
    /// `ssl.keystore.*`: what this end proves itself with.
    pub keystore: Option<Store>,
    /// `ssl.truststore.*`: whom the other end may be vouched for by; without it, whoever the system trusts.
    pub truststore: Option<Store>,
    /// `ssl.client.auth`.
    pub client_auth: ClientAuth,
    /// `ssl.enabled.protocols`.
    pub versions: Vec<TlsVersion>,
    /// `ssl.cipher.suites` in Java's names; empty for all there are.
    pub cipher_suites: Vec<Str>,
    /// `ssl.endpoint.identification.algorithm`: whether a server has to be the one that was asked for.
    pub checks_names: bool,
    /// `ssl.allow.dn.changes`: whether a certificate that is exchanged may be for somebody else.
    pub allows_other_subject: bool,
    /// `ssl.allow.san.changes`: whether it may be for other hosts.
    pub allows_other_hosts: bool,
    /// What was given of the stores, by key, to be read again when some of it is exchanged.
    pub stores: StoreTexts,
}

/// Keys of stores, and what they say.
pub type StoreTexts = BTreeMap<Str, SecretText>;

impl Default for TlsSettings {
    fn default() -> Self {
        Self {
            keystore: None,
            truststore: None,
            client_auth: ClientAuth::None,
            versions: [TlsVersion::V12, TlsVersion::V13].into(),
            cipher_suites: Vec::new(),
            checks_names: true,
            allows_other_subject: false,
            allows_other_hosts: false,
            stores: StoreTexts::new(),
        }
    }
}

/// A key as it was given, and its value.
pub type Given<'a> = (Str, &'a str);

impl TlsSettings {
    /// Reads them. `find` is asked for each key, and says under which name it was given and with which value.
    ///
    /// # Errors
    /// All values that are wrong.
    pub fn read<'a>(find: impl Fn(&str) -> Option<Given<'a>>) -> Result<Self, Vec<ConfigError>> {
        let mut reader = Reader { find, errors: Vec::new() };
        reader.java_implementations();
        let text = |key: &&str| Some((Str::from(*key), SecretText::new(reader.get(key)?.1)));
        let stores = EXCHANGED.iter().filter_map(text).collect();
        let settings = Self {
            stores,
            keystore: reader.store(&KEYSTORE),
            truststore: reader.store(&TRUSTSTORE),
            client_auth: reader.client_auth(),
            versions: reader.versions(),
            cipher_suites: reader.cipher_suites(),
            checks_names: reader.checks_names(),
            allows_other_subject: reader.boolean("ssl.allow.dn.changes"),
            allows_other_hosts: reader.boolean("ssl.allow.san.changes"),
        };
        if reader.errors.is_empty() { Ok(settings) } else { Err(reader.errors) }
    }

    /// The same with other stores: `changes` come before what was given at start.
    ///
    /// # Errors
    /// All values that are wrong.
    pub fn exchanged(&self, changes: &StoreTexts) -> Result<Self, Vec<ConfigError>> {
        let find = |key: &str| {
            let text = changes.get(key).or_else(|| self.stores.get(key))?;
            Some((Str::from(key), text.reveal()))
        };
        let mut reader = Reader { find, errors: Vec::new() };
        let (keystore, truststore) = (reader.store(&KEYSTORE), reader.store(&TRUSTSTORE));
        if reader.errors.is_empty() {
            Ok(Self { keystore, truststore, ..self.clone() })
        } else {
            Err(reader.errors)
        }
    }
}

/// Keys that select an implementation in Java, with the values that select the JDK's own. Any other value names a provider with
/// rules of its own, such as FIPS or SPIFFE, which would not be enforced here.
const JAVA_IMPLEMENTATIONS: [(&str, &[&str]); 6] = [
    ("ssl.engine.factory.class", &["org.apache.kafka.common.security.ssl.DefaultSslEngineFactory"]),
    ("ssl.keymanager.algorithm", &["SunX509", "NewSunX509", "PKIX"]),
    ("ssl.protocol", &["TLSv1.3", "TLSv1.2", "TLS", "TLSv1.1", "TLSv1", "SSL", "SSLv3"]),
    ("ssl.provider", &["SunJSSE"]),
    (
        "ssl.secure.random.implementation",
        &["NativePRNG", "NativePRNGBlocking", "NativePRNGNonBlocking", "DRBG", "SHA1PRNG", "Windows-PRNG"],
    ),
    ("ssl.trustmanager.algorithm", &["PKIX", "SunPKIX", "X509", "X.509", "SunX509"]),
];

/// Keys that can be changed while a broker runs, for one listener of it. Source: Kafka's `SslConfigs.RECONFIGURABLE_CONFIGS`.
const EXCHANGED: [&str; 10] = [
    "ssl.key.password",
    "ssl.keystore.certificate.chain",
    "ssl.keystore.key",
    "ssl.keystore.location",
    "ssl.keystore.password",
    "ssl.keystore.type",
    "ssl.truststore.certificates",
    "ssl.truststore.location",
    "ssl.truststore.password",
    "ssl.truststore.type",
];

/// Whether a key is one of those, for all listeners together: there it cannot be changed.
pub fn is_store_key(name: &str) -> bool {
    EXCHANGED.contains(&name)
}

/// The listener, in lower case, and the key of a store in `listener.name.NAME.KEY`.
pub fn store_of_listener(name: &str) -> Option<(&str, &str)> {
    let (listener, key) = name.strip_prefix("listener.name.")?.split_once('.')?;
    is_store_key(key).then_some((listener, key))
}

/// What was changed of the stores of a listener while the broker runs.
pub fn changed_stores(overrides: &BTreeMap<Str, Str>, listener: &str) -> StoreTexts {
    let changed = |(name, text): (&Str, &Str)| {
        let (of, key) = store_of_listener(name)?;
        of.eq_ignore_ascii_case(listener).then(|| (key.into(), SecretText::new(text.clone())))
    };
    overrides.iter().filter_map(changed).collect()
}

/// The keys of one of the two stores.
struct Names {
    location: &'static str,
    kind: &'static str,
    password: &'static str,
    key_password: &'static str,
    /// PEM in the configuration itself: all of them or none.
    texts: &'static [&'static str],
}

const KEYSTORE: Names = Names {
    location: "ssl.keystore.location",
    kind: "ssl.keystore.type",
    password: "ssl.keystore.password",
    key_password: "ssl.key.password",
    texts: &["ssl.keystore.key", "ssl.keystore.certificate.chain"],
};

const TRUSTSTORE: Names = Names {
    location: "ssl.truststore.location",
    kind: "ssl.truststore.type",
    password: "ssl.truststore.password",
    // Certificates have none.
    key_password: "ssl.truststore.password",
    texts: &["ssl.truststore.certificates"],
};

struct Reader<F> {
    find: F,
    errors: Vec<ConfigError>,
}

impl<'a, F: Fn(&str) -> Option<Given<'a>>> Reader<F> {
    /// A key that says something.
    fn get(&self, key: &str) -> Option<Given<'a>> {
        (self.find)(key).filter(|(_, value)| !value.is_empty())
    }

    fn refuse(&mut self, key: &str, reason: impl Into<String>) {
        self.errors.push(ConfigError::value(key, reason));
    }

    /// Kafka: `DefaultSslEngineFactory.createKeystore` and `createTruststore`.
    fn store(&mut self, names: &Names) -> Option<Store> {
        let kind = self.get(names.kind).and_then(|(key, text)| {
            // The content tells JCEKS from JKS.
            let name = if text.eq_ignore_ascii_case("JCEKS") { "JKS" } else { text };
            let kind = StoreKind::ALL.into_iter().find(|kind| kind.name().eq_ignore_ascii_case(name));
            if kind.is_none() {
                self.refuse(&key, format!("'{text}' is not one of JKS, JCEKS, PKCS12, PEM"));
            }
            kind
        });
        let secret = |found: Option<Given<'a>>| found.map(|(_, text)| SecretText::new(text));
        let keys = |key: &str| self.get(key).map_or_else(|| Str::from(key), |(key, _)| key);
        let store = |place| Store {
            place,
            kind,
            password: secret(self.get(names.password)),
            key_password: secret(self.get(names.key_password)),
            keys: StoreKeys {
                location: keys(names.location),
                kind: keys(names.kind),
                password: keys(names.password),
                key_password: keys(names.key_password),
            },
        };
        let texts: Vec<Given<'a>> = names.texts.iter().filter_map(|key| self.get(key)).collect();
        match (self.get(names.location), texts.first()) {
            (Some((key, _)), Some((text, _))) => {
                self.refuse(&key, format!("cannot be set together with {text}; remove one of them"));
                None
            }
            (Some((_, file)), None) => Some(store(StorePlace::File(file.into()))),
            (None, Some((given, _))) => {
                if let Some(missing) = names.texts.iter().find(|key| self.get(key).is_none()) {
                    self.refuse(missing, format!("is missing, but is required with {given}"));
                    return None;
                }
                if let Some(other) = kind.filter(|kind| *kind != StoreKind::Pem) {
                    self.refuse(names.kind, format!("is {}, but {given} requires PEM", other.name()));
                    return None;
                }
                let text: Vec<&str> = texts.iter().map(|(_, text)| *text).collect();
                let mut store = store(StorePlace::Text(SecretText::new(text.join("\n"))));
                store.keys.location = given.clone();
                Some(store)
            }
            (None, None) => {
                if let Some((given, _)) = self.get(names.password) {
                    self.refuse(names.location, format!("is missing, but is required with {given}"));
                }
                None
            }
        }
    }

    fn java_implementations(&mut self) {
        for (name, standard) in JAVA_IMPLEMENTATIONS {
            if let Some((key, text)) = self.get(name)
                && !standard.iter().any(|value| value.eq_ignore_ascii_case(text.trim()))
            {
                let reason = format!(
                    "'{text}' is not supported: Klamm cannot load Java classes or providers. \
                         Remove the key"
                );
                self.refuse(&key, reason);
            }
        }
    }

    fn client_auth(&mut self) -> ClientAuth {
        let Some((key, text)) = self.get("ssl.client.auth") else { return ClientAuth::None };
        let known = ClientAuth::NAMES.into_iter().find(|(name, _)| name.eq_ignore_ascii_case(text));
        if known.is_none() {
            self.refuse(&key, format!("'{text}' is not one of none, requested, required"));
        }
        known.map_or(ClientAuth::None, |(_, auth)| auth)
    }

    /// Older versions are left out: nobody is less safe for that.
    fn versions(&mut self) -> Vec<TlsVersion> {
        let both = || [TlsVersion::V12, TlsVersion::V13].into();
        let Some((key, text)) = self.get("ssl.enabled.protocols") else { return both() };
        let mut versions = Vec::new();
        for name in text.split(',').map(str::trim).filter(|name| !name.is_empty()) {
            match name.to_ascii_lowercase().as_str() {
                "tlsv1.3" => versions.push(TlsVersion::V13),
                "tlsv1.2" => versions.push(TlsVersion::V12),
                "tlsv1" | "tlsv1.0" | "tlsv1.1" | "sslv3" | "sslv2hello" => {}
                _ => self.refuse(&key, format!("'{name}' is not one of TLSv1.2, TLSv1.3")),
            }
        }
        if versions.is_empty() {
            self.refuse(&key, "must include TLSv1.2 or TLSv1.3; older versions are not supported");
        }
        versions.sort_unstable();
        versions.dedup();
        versions
    }

    fn cipher_suites(&mut self) -> Vec<Str> {
        let Some((key, text)) = self.get("ssl.cipher.suites") else { return Vec::new() };
        let names: Vec<&str> = text.split(',').map(str::trim).filter(|name| !name.is_empty()).collect();
        let is_suite = |name: &str| {
            let name = name.to_ascii_uppercase();
            name.starts_with("TLS_") || name.starts_with("SSL_")
        };
        if let Some(wrong) = names.iter().find(|name| !is_suite(name)) {
            let like = "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384";
            self.refuse(&key, format!("'{wrong}' is not a Java cipher suite name, such as {like}"));
        }
        names.into_iter().map(|name| name.to_ascii_uppercase().into()).collect()
    }

    fn boolean(&mut self, key: &str) -> bool {
        let Some((key, text)) = self.get(key) else { return false };
        parse_boolean(text).unwrap_or_else(|| {
            self.refuse(&key, format!("'{text}' must be true or false"));
            false
        })
    }

    /// An empty value switches it off.
    fn checks_names(&mut self) -> bool {
        match (self.find)("ssl.endpoint.identification.algorithm") {
            None => true,
            Some((_, text)) if text.trim().is_empty() => false,
            Some((_, text)) if text.trim().eq_ignore_ascii_case("https") => true,
            Some((key, text)) => {
                self.refuse(&key, format!("'{text}' must be https or empty"));
                true
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(pairs: &[(&str, &'static str)]) -> Result<TlsSettings, Vec<ConfigError>> {
        let find = |key: &str| {
            pairs.iter().find(|(name, _)| *name == key).map(|(name, value)| (Str::from(*name), *value))
        };
        TlsSettings::read(find)
    }

    /// Goal: the lines of Kafka's documentation are read, and no password can be printed by accident.
    #[test]
    fn the_usual_lines_are_read() {
        let settings = read(&[
            ("ssl.keystore.location", "/k.jks"),
            ("ssl.keystore.password", "test1234"),
            ("ssl.key.password", "test1234"),
            ("ssl.truststore.location", "/t.p12"),
            ("ssl.truststore.type", "pkcs12"),
            ("ssl.client.auth", "Required"),
            ("ssl.enabled.protocols", "TLSv1.3,TLSv1.1"),
            ("ssl.endpoint.identification.algorithm", ""),
        ])
        .expect("legal");
        assert!(!format!("{settings:?}").contains("test1234"));
        let keystore = settings.keystore.expect("it was given");
        assert_eq!(keystore.place, StorePlace::File("/k.jks".into()));
        assert_eq!(keystore.key_password.expect("it was given").reveal(), "test1234");
        assert_eq!(settings.truststore.expect("it was given").kind, Some(StoreKind::Pkcs12));
        assert_eq!((settings.client_auth, settings.checks_names), (ClientAuth::Required, false));
        assert_eq!(settings.versions, [TlsVersion::V13]);
        assert_eq!(read(&[]), Ok(TlsSettings::default()));
    }

    /// Goal: other stores take the place of those of the start, and go again. Source: KIP-226.
    #[test]
    fn stores_are_exchanged_key_by_key() {
        let started =
            read(&[("ssl.keystore.location", "/old"), ("ssl.keystore.password", "a")]).expect("legal");
        let overrides = |name: &str| BTreeMap::from([(name.into(), "/new".into())]);
        let changes = changed_stores(&overrides("listener.name.in.ssl.keystore.location"), "IN");
        let exchanged = started.exchanged(&changes).expect("legal");
        let keystore = exchanged.keystore.expect("it was given");
        assert_eq!(keystore.place, StorePlace::File("/new".into()));
        assert_eq!(keystore.password.expect("it stays").reveal(), "a");
        assert_eq!(started.exchanged(&StoreTexts::new()), Ok(started));
        for other in ["listener.name.out.ssl.keystore.location", "ssl.keystore.location"] {
            assert_eq!(changed_stores(&overrides(other), "IN"), StoreTexts::new());
        }
    }

    /// Goal: what cannot be meant is refused, each time with the key to change.
    #[test]
    fn contradictions_name_the_key_to_change() {
        for (pairs, key) in [
            (&[("ssl.keystore.type", "BKS")][..], "ssl.keystore.type"),
            (&[("ssl.keystore.password", "x")], "ssl.keystore.location"),
            (&[("ssl.keystore.key", "x")], "ssl.keystore.certificate.chain"),
            (
                &[("ssl.truststore.certificates", "x"), ("ssl.truststore.location", "x")],
                "ssl.truststore.location",
            ),
            (&[("ssl.truststore.certificates", "x"), ("ssl.truststore.type", "JKS")], "ssl.truststore.type"),
            (&[("ssl.provider", "BCJSSE")], "ssl.provider"),
            (&[("ssl.trustmanager.algorithm", "Spiffe")], "ssl.trustmanager.algorithm"),
            (&[("ssl.engine.factory.class", "org.example.Mine")], "ssl.engine.factory.class"),
            (&[("ssl.client.auth", "yes")], "ssl.client.auth"),
            (&[("ssl.enabled.protocols", "TLSv1.1")], "ssl.enabled.protocols"),
            (&[("ssl.cipher.suites", "AES")], "ssl.cipher.suites"),
            (&[("ssl.endpoint.identification.algorithm", "ldaps")], "ssl.endpoint.identification.algorithm"),
        ] {
            assert_eq!(&*read(pairs).expect_err(key)[0].key, key);
        }
    }
}
