//! The server sections of a JAAS file, as `listener.name.NAME.MECHANISM.sasl.jaas.config` keys.
//!
//! A listener and mechanism use that key if it is given, otherwise the section `NAME.KafkaServer`, otherwise `KafkaServer`.
//! They are never mixed. Kafka: `JaasContext.loadServerContext`.

use klamm_core::config::Config;
use klamm_core::security::jaas::{self, KERBEROS, SCRAM};
use klamm_core::security::sasl::Mechanism;
use klamm_net::java::Options;

use super::sources::Note;
use crate::exit::{Exit, Failure};
use crate::jaas::{JaasFile, check_class};
use crate::properties::Properties;

const SECTION: &str = "KafkaServer";
const JAAS: &str = "sasl.jaas.config";
const ENABLED: &str = "sasl.enabled.mechanisms";

/// A SASL listener that this node serves or connects to.
pub(super) struct SaslListener {
    /// In lower case.
    pub(super) name: String,
    /// What clients may use; empty for a listener of other nodes.
    pub(super) enabled: Vec<Mechanism>,
    /// What this node authenticates with.
    pub(super) own: Vec<Mechanism>,
}

impl SaslListener {
    /// All of them. `config` needs no more than the listeners and their protocols.
    pub(super) fn all(properties: &Properties, config: &Config) -> Vec<Self> {
        let is_alone = config.is_own_quorum() && config.roles.controller;
        let brokers = config.inter_broker_listener_name().filter(|_| config.roles.broker);
        let peers = [
            (brokers.as_ref(), "sasl.mechanism.inter.broker.protocol"),
            (config.controller_listeners.first(), "sasl.mechanism.controller.protocol"),
        ];
        let secured = config.secured_listeners.iter().filter(|(_, protocol)| protocol.uses_sasl());
        let listeners = secured.map(|(listener, _)| {
            let name = listener.to_lowercase();
            let enabled =
                get(properties, &format!("listener.name.{name}.{ENABLED}")).or(get(properties, ENABLED));
            let is_served = config.listeners.iter().any(|own| own.name == *listener);
            let enabled = enabled.unwrap_or("GSSAPI").split(',').filter(|_| is_served);
            let own = peers.iter().filter(|(peer, _)| *peer == Some(listener));
            let own = own.filter_map(|(_, key)| properties.get(key).or((!is_alone).then_some("GSSAPI")));
            Self {
                enabled: enabled.filter_map(|text| Mechanism::parse(text.trim())).collect(),
                own: own.filter_map(Mechanism::parse).collect(),
                name,
            }
        });
        listeners.collect()
    }

    /// The mechanisms in use, each once.
    pub(super) fn mechanisms(&self) -> impl Iterator<Item = Mechanism> {
        Mechanism::ALL
            .into_iter()
            .filter(|mechanism| self.enabled.contains(mechanism) || self.own.contains(mechanism))
    }

    /// The key of the JAAS text for a mechanism.
    pub(super) fn key(&self, mechanism: Mechanism) -> String {
        format!("listener.name.{}.{}.{JAAS}", self.name, mechanism.name().to_lowercase())
    }
}

/// The value of a key, in any letter case.
pub(super) fn get<'a>(properties: &'a Properties, key: &str) -> Option<&'a str> {
    properties.pairs().filter(|(other, _)| other.eq_ignore_ascii_case(key)).last().map(|(_, value)| value)
}

/// Applies the lists of allowed login modules to JAAS texts. Whatever else is wrong with those is reported with the other keys.
pub(super) fn check_texts(
    properties: &Properties,
    listeners: &[SaslListener],
    options: &Options,
) -> Result<(), Failure> {
    for (listener, mechanism) in
        listeners.iter().flat_map(|it| it.mechanisms().map(move |mechanism| (it, mechanism)))
    {
        check_class(jaas::class_of(mechanism), options).map_err(|why| {
            let what =
                format!("cannot use {mechanism} on listener {} in {}", listener.name, properties.name());
            Failure::new(Exit::Usage, what, why)
        })?;
    }
    Ok(())
}

/// The keys that stand for the file.
///
/// # Errors
/// Kafka would not start with the file, or would ignore a part of it that restricts a listener.
pub(super) fn entries(
    file: &JaasFile,
    properties: &Properties,
    listeners: &[SaslListener],
    options: &Options,
    notes: &mut Vec<Note>,
) -> Result<Vec<(String, String)>, Failure> {
    let refused = |why: String| {
        Failure::new(Exit::Usage, format!("cannot use the JAAS file {}", file.path.display()), why)
    };
    let mut uses = Vec::new();
    let mut has_scram_text = false;
    for listener in listeners {
        let section = section_of(file, listener).map_err(refused)?;
        for mechanism in listener.mechanisms() {
            let general = format!("{}.{JAAS}", mechanism.name().to_lowercase());
            match (get(properties, &listener.key(mechanism)), get(properties, &general)) {
                (None, None) => uses.push((listener, mechanism, section.clone())),
                (None, Some(_)) if file.has(&section) => {
                    let why =
                        format!("both its section {section} and {general} apply, and Kafka ignores that key");
                    return Err(refused(why)
                        .next(format!("remove the key, or rename it to {}", listener.key(mechanism))));
                }
                _ => has_scram_text |= matches!(mechanism, Mechanism::Scram(_)),
            }
        }
    }
    // Kafka serves SCRAM only once some listener has loaded its login module.
    let has_scram = has_scram_text || uses.iter().any(|(_, _, section)| file.has_module(section, SCRAM));
    let mut entries = Vec::new();
    for (listener, mechanism, section) in &uses {
        let module = file.module(section, *mechanism, options)?;
        let is_served = |mechanism: &&Mechanism| has_scram || !matches!(mechanism, Mechanism::Scram(_));
        if is_served(&mechanism) {
            entries.push((listener.key(*mechanism), module.to_text()));
            continue;
        }
        let others: Vec<&str> = listener.enabled.iter().filter(is_served).map(|it| it.name()).collect();
        if others.is_empty() || listener.own.contains(mechanism) {
            return Err(refused(format!("{mechanism} needs a ScramLoginModule in section {section}")));
        }
        let why = format!(
            "section {section} of the JAAS file has no ScramLoginModule, so the mechanism stays disabled"
        );
        notes.push(Note::warning(format!("{mechanism} on listener {}", listener.name), why));
        entries.push((format!("listener.name.{}.{ENABLED}", listener.name), others.join(",")));
    }
    for section in file.sections.keys().filter(|section| file.has_module(section, KERBEROS)) {
        let mechanisms: Vec<Mechanism> =
            uses.iter().filter(|(_, _, used)| **used == **section).map(|(_, it, _)| *it).collect();
        if !mechanisms.is_empty() && !mechanisms.contains(&Mechanism::Gssapi) {
            notes.push(Note::warning(
                format!("the Krb5LoginModule of section {section}"),
                "GSSAPI is not enabled there",
            ));
        }
    }
    entries.sort();
    entries.dedup();
    for name in file.sections.keys().filter(|name| name.to_lowercase().contains("kafkaserver")) {
        if !uses.iter().any(|(_, _, section)| **name == **section) {
            let why =
                "it is empty, names no SASL listener of this node, or sasl.jaas.config keys override it";
            notes.push(Note::warning(
                format!("section {} of {}", name.escape_default(), file.path.display()),
                why,
            ));
        }
    }
    Ok(entries)
}

/// The name of the section that applies to a listener.
fn section_of(file: &JaasFile, listener: &SaslListener) -> Result<String, String> {
    let own = format!("{}.{SECTION}", listener.name);
    if file.has(&own) {
        return Ok(own);
    }
    match file.sections.keys().find(|name| ***name != *own && name.trim().eq_ignore_ascii_case(&own)) {
        Some(name) => Err(format!(
            "Kafka ignores the section {} and would use {SECTION} for that listener; name it {own}",
            name.escape_default()
        )),
        None => Ok(SECTION.to_owned()),
    }
}
