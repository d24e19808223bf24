//! What each Java option means here. Klamm runs no JVM, so an option is implemented, has no effect, or is refused.

use crate::java::Options;

use crate::config::SettingsError;
use crate::config::jaas::{ALLOWED_MODULES, DISALLOWED_MODULES, FILE_PROPERTY};

/// The system property that lists the configuration providers that may be used.
pub const ALLOWED_PROVIDERS: &str = "org.apache.kafka.automatic.config.providers";

/// Properties that are implemented, by prefix.
const IMPLEMENTED: [&str; 12] = [
    FILE_PROPERTY,
    ALLOWED_MODULES,
    DISALLOWED_MODULES,
    ALLOWED_PROVIDERS,
    "org.apache.kafka.sasl.oauthbearer.allowed.",
    "javax.net.ssl.trustStore",
    "http.proxy",
    "https.proxy",
    "http.nonProxyHosts",
    "proxyHost",
    "proxyPort",
    "socksProxy",
];

/// Security properties that only concern the JVM, or ask for what Klamm does anyway.
const HARMLESS: [&str; 14] = [
    "com.sun.net.ssl.enableECC",
    "java.security.debug",
    "java.security.egd",
    "javax.security.auth.useSubjectCredsOnly",
    "jdk.tls.acknowledgeCloseNotify",
    "jdk.tls.client.enableSessionTicketExtension",
    "jdk.tls.ephemeralDHKeySize",
    "jdk.tls.maxHandshakeMessageSize",
    "jdk.tls.rejectClientInitiatedRenegotiation",
    "jdk.tls.server.enableSessionTicketExtension",
    "sun.security.jgss.debug",
    "sun.security.jgss.native",
    "sun.security.krb5.debug",
    "sun.security.ssl.allowUnsafeRenegotiation",
];

/// Prefixes of the properties that change TLS.
const TLS: [&str; 11] = [
    "com.sun.net.ssl.",
    "com.sun.security.",
    "https.",
    "javax.net.ssl.",
    "jdk.certpath.",
    "jdk.security.",
    "jdk.tls.",
    "jsse.",
    "ocsp.",
    "sun.security.ssl.",
    "sun.security.validator.",
];
/// Prefixes of the properties that change Kerberos.
const KERBEROS: [&str; 3] = ["java.security.krb5.", "sun.security.jgss.", "sun.security.krb5."];
/// Prefixes of the properties that may change any security feature.
const GENERAL: [&str; 5] =
    ["com.redhat.fips", "java.security.", "javax.security.", "org.apache.kafka.", "policy."];

/// The security features that a node or a client uses. Options for other features have no effect, in Kafka too.
#[derive(Clone, Copy, Debug, Default)]
pub struct Features {
    /// TLS.
    pub tls: bool,
    /// Any SASL mechanism.
    pub sasl: bool,
    /// GSSAPI.
    pub kerberos: bool,
}

/// An option without effect, without its value.
pub struct Unused {
    /// The environment variable that contains it.
    pub variable: &'static str,
    /// Its name.
    pub option: String,
}

/// Returns the options that have no effect.
///
/// # Errors
/// An option would change a feature in use and is not implemented, or a variable cannot be parsed.
pub fn check(options: &Options, features: Features) -> Result<Vec<Unused>, SettingsError> {
    let is_secured = features.tls || features.sasl;
    let mut refused = Vec::new();
    let mut unused: Vec<Unused> = Vec::new();
    for (variable, problem) in options.problems() {
        match is_secured {
            true => refused.push(format!("{variable}: {problem}")),
            false => unused.push(Unused { variable, option: format!("({problem})") }),
        }
    }
    for (variable, name, value) in options.properties() {
        let is_in = |prefixes: &[&str]| prefixes.iter().any(|prefix| name.starts_with(prefix));
        let is_off = value.eq_ignore_ascii_case("false")
            && ["checkRevocation", "enableCRLDP", "ocsp.enable", "fips"]
                .iter()
                .any(|end| name.ends_with(end));
        let instead = match name {
            _ if is_in(&IMPLEMENTED) => continue,
            _ if HARMLESS.contains(&name) || is_off => None,
            "java.security.krb5.conf" if features.kerberos => match kerberos_configuration() == value {
                true => continue,
                false => Some("set KRB5_CONFIG to the same file"),
            },
            _ if is_in(&KERBEROS) => features.kerberos.then_some("use krb5.conf"),
            _ if is_in(&TLS) => features.tls.then_some("use the ssl.* settings"),
            _ if is_in(&GENERAL) => is_secured.then_some("remove it"),
            _ => None,
        };
        match instead {
            Some(instead) => refused.push(format!("-D{name} in {variable} is not supported ({instead})")),
            None => unused.push(Unused { variable, option: format!("-D{name}") }),
        }
    }
    if !refused.is_empty() {
        return Err(SettingsError::invalid("cannot apply the Java options", refused.join(", ")));
    }
    unused.extend(
        options.others().iter().map(|(variable, option)| Unused { variable, option: option.clone() }),
    );
    Ok(unused)
}

/// The keys that configure a truststore.
pub const TRUSTSTORE_KEYS: [&str; 2] = ["ssl.truststore.location", "ssl.truststore.certificates"];

/// Java's default truststore as `ssl.truststore.*` keys, if the options replace it. Kafka uses it where no truststore is configured.
pub fn default_truststore(options: &Options) -> Vec<(&'static str, &str)> {
    let value = |suffix: &str| {
        options.property(&format!("javax.net.ssl.trustStore{suffix}")).filter(|it| !it.is_empty())
    };
    let Some(file) = value("") else { return Vec::new() };
    // Java reads JKS and PKCS12 under either type, so the content decides.
    Vec::from([
        (TRUSTSTORE_KEYS[0], file),
        ("ssl.truststore.password", value("Password").unwrap_or_default()),
        ("ssl.truststore.type", ""),
    ])
}

/// The file that MIT Kerberos reads.
fn kerberos_configuration() -> String {
    std::env::var("KRB5_CONFIG").unwrap_or_else(|_| "/etc/krb5.conf".to_owned())
}
