//! A client's security settings are honoured, refused, or named as without effect.

use crate::java;
use klamm_common::config::security_keys::{TLS_KEYS, is_security_key};
use klamm_common::security::jaas::{self, LoginModule, PLAIN, SCRAM};
use klamm_common::security::oauth_settings::why_unused_by_client;
use klamm_common::security::sasl::Mechanism;

use super::ClientProperties;
use crate::config::SettingsError;
use crate::config::jaas::{JaasFile, check_class};
use crate::config::java_options::{self, Features};
use crate::config::secrets;

/// The section of the JAAS file for clients.
const SECTION: &str = "KafkaClient";
const JAAS: &str = "sasl.jaas.config";
const PROTOCOL: &str = "security.protocol";
const LOGIN_HANDLER: &str = "sasl.login.callback.handler.class";
/// Keys that name Java classes which take part in authentication.
const CLASSES: [&str; 3] = ["sasl.client.callback.handler.class", "sasl.login.class", "security.providers"];
/// Broker keys whose value may be the name of a security protocol.
const BROKER_PROTOCOLS: [&str; 3] =
    ["controller.listener.names", "inter.broker.listener.name", "security.inter.broker.protocol"];
/// TLS keys of brokers only.
const BROKER_TLS: [&str; 4] =
    ["ssl.allow.dn.changes", "ssl.allow.san.changes", "ssl.client.auth", "ssl.principal.mapping.rules"];

impl ClientProperties {
    /// The login module: that of `sasl.jaas.config`, or else of the JAAS file, unless `sasl.username` names the user.
    pub(super) fn module(&self) -> Result<Option<LoginModule>, SettingsError> {
        let Some(mechanism) = self.mechanism()? else { return Ok(None) };
        let options = java::options();
        let Some(text) = self.get(JAAS).filter(|text| !text.is_empty()) else {
            let is_named = self.get("sasl.username").is_some();
            let file = if is_named { None } else { JaasFile::named_by(options)? };
            return file.map(|file| file.module(SECTION, mechanism, options)).transpose();
        };
        let refuse = |why: &str| SettingsError::invalid("sasl.jaas.config cannot be used", why);
        let module = jaas::parse(text).map_err(refuse)?;
        check_class(&module.class, options).map_err(|why| refuse(&why))?;
        // Both password modules do the same in a client.
        let needed = jaas::class_of(mechanism);
        if *module.class != *needed
            && ![needed, &module.class].iter().all(|class| [PLAIN, SCRAM].contains(class))
        {
            return Err(refuse(&format!("sasl.mechanism is {mechanism}, which needs {needed}")));
        }
        Ok(Some(module))
    }

    /// Names the keys that have no effect.
    ///
    /// # Errors
    /// Ignoring a key or a Java option would make the connection less secure than configured.
    pub(super) fn audit(&self, say: &mut dyn FnMut(&str)) -> Result<(), SettingsError> {
        let protocol = self.security_protocol()?;
        // An invalid mechanism is reported when the client connects.
        let mechanism = self.mechanism().ok().flatten();
        let is_oauth = mechanism == Some(Mechanism::OAuthBearer);
        let refuse = |key: &str, why: &str| Err(SettingsError::invalid(format!("cannot apply {key}"), why));
        for (key, value) in &self.pairs {
            let is_class = CLASSES.contains(&&**key) || key == LOGIN_HANDLER && !is_oauth;
            let is_used = protocol.uses_sasl() || protocol.uses_tls() && !key.starts_with("sasl.");
            if is_class && is_used && !value.is_empty() {
                return refuse(key, "it names a Java class, and Klamm cannot load one");
            }
            if !Self::knows(key) {
                // With a misspelt protocol, the client would connect without TLS.
                let asks_for_security =
                    ["SSL", "SASL_SSL", "SASL_PLAINTEXT"].contains(&&*value.to_uppercase());
                if asks_for_security
                    && is_security_key(key)
                    && !BROKER_PROTOCOLS.contains(&&**key)
                    && self.get(PROTOCOL).is_none()
                {
                    return refuse(key, "there is no such setting; did you mean security.protocol?");
                }
                let key = secrets::shown_key(key, value, false);
                say(&format!("{key} is not a client setting and has no effect"));
            } else if let Some(reason) = self.why_unused(key, mechanism).filter(|_| !value.is_empty()) {
                say(&format!("warning: {key} has no effect: {reason}"));
            }
        }
        if protocol.uses_tls() || protocol.uses_sasl() {
            let kerberos = mechanism == Some(Mechanism::Gssapi);
            let features =
                Features { tls: protocol.uses_tls() || is_oauth, sasl: protocol.uses_sasl(), kerberos };
            let unused = java_options::check(java::options(), features)?;
            for unused in unused.iter().filter(|unused| is_security_key(&unused.option)) {
                say(&format!("warning: {} in {} has no effect", unused.option, unused.variable));
            }
        }
        Ok(())
    }

    fn why_unused(&self, key: &str, mechanism: Option<Mechanism>) -> Option<&'static str> {
        let protocol = self.security_protocol().ok()?;
        let only_for = |wanted| (mechanism? != wanted).then_some("it applies to another sasl.mechanism");
        match key {
            _ if key.starts_with("ssl.") && !protocol.uses_tls() => {
                Some("security.protocol is neither SSL nor SASL_SSL")
            }
            _ if BROKER_TLS.contains(&key) => Some("it is a broker setting"),
            _ if key.starts_with("ssl.") && !TLS_KEYS.contains(&key) => {
                Some("Kafka's Java client has no such setting")
            }
            "interceptor.classes" => Some("Klamm cannot load Java classes"),
            _ if !key.starts_with("sasl.") => None,
            _ if !protocol.uses_sasl() => Some("security.protocol is neither SASL_PLAINTEXT nor SASL_SSL"),
            JAAS | "sasl.mechanism" | "sasl.mechanisms" => None,
            "sasl.username" | "sasl.password" => self.get(JAAS).map(|_| "sasl.jaas.config overrides it"),
            "sasl.kerberos.service.name" => only_for(Mechanism::Gssapi),
            _ if key.starts_with("sasl.oauthbearer.") || key.starts_with("sasl.login.") => {
                let get = |key: &str| self.get(key).map(Into::into);
                only_for(Mechanism::OAuthBearer).or_else(|| why_unused_by_client(key, get))
            }
            _ => Some("Klamm's clients do not use it"),
        }
    }
}
