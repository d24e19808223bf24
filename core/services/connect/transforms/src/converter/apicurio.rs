//! Apicurio's Avro converter, in the mode in which it writes Confluent's format.

use klamm_connect_api::{ConfigDef, Settings};
use klamm_schema::Format;
use klamm_service::config::keys::{flag, password, text};

use crate::converter::{Converter, registry_options};
use crate::plugin::{Invalid, Origin};

const URL: &str = "apicurio.registry.url";
const AS_CONFLUENT: &str = "apicurio.registry.as-confluent";
const HEADERS: &str = "apicurio.registry.headers.enabled";
const REGISTERS: &str = "apicurio.registry.auto-register";
const LATEST: &str = "apicurio.registry.find-latest";
const USE_ID: &str = "apicurio.registry.use-id";
const USER: &str = "apicurio.auth.username";
const PASSWORD: &str = "apicurio.auth.password";

pub(super) fn definition() -> ConfigDef {
    let keys = [
        text(URL, "A registry with Confluent's API, or Apicurio's /apis/registry/v2 or v3.").required(),
        flag(AS_CONFLUENT, "false", "Whether ids have four bytes. It must be true for version 2."),
        flag(HEADERS, "false", "Whether ids are in headers, which is not supported."),
        text(USE_ID, "The kind of id. It must be contentId for version 2."),
        flag(REGISTERS, "false", "Whether a new schema is registered."),
        flag(LATEST, "false", "Without auto-register: write with the latest version."),
        text(USER, "The user for the registry."),
        password(PASSWORD, "The password for the registry."),
    ];
    keys.into_iter().fold(ConfigDef::default(), ConfigDef::key)
}

pub(super) fn create(settings: &Settings, origin: Origin<'_>) -> Result<Converter, Invalid> {
    let known = definition();
    if let Some(key) = origin
        .config
        .keys()
        .find(|key| key.starts_with("apicurio.") && known.keys().iter().all(|known| known.name != **key))
    {
        return Err(Invalid::new(URL, format!("the key {key} is not supported")));
    }

    // Version 3 has Confluent's format by default, and version 2 has global ids in headers.
    let url = settings.text(URL).unwrap_or_default().trim_end_matches('/');
    let is_explicit = settings.boolean(AS_CONFLUENT)
        && origin.config.contains_key(HEADERS)
        && settings.is(USE_ID, "contentId");
    if settings.boolean(HEADERS) || settings.is(USE_ID, "globalId") || (url.ends_with("/v2") && !is_explicit)
    {
        return Err(Invalid::new(
            AS_CONFLUENT,
            format!(
                "only Confluent's format is supported: set it to true, {HEADERS}=false and {USE_ID}=contentId"
            ),
        ));
    }

    let mut config = origin.config.clone();
    let url = url
        .rsplit_once("/apis/registry/")
        .map_or_else(|| url.to_owned(), |(base, _)| format!("{base}/apis/ccompat/v7"));
    config.insert("schema.registry.url".into(), url);
    config.insert("auto.register.schemas".into(), settings.boolean(REGISTERS).to_string());
    config.insert("use.latest.version".into(), settings.boolean(LATEST).to_string());
    if let Some(user) = settings.given(USER) {
        config.insert("basic.auth.credentials.source".into(), "USER_INFO".into());
        config.insert(
            "basic.auth.user.info".into(),
            format!("{user}:{}", settings.text(PASSWORD).unwrap_or_default()),
        );
    }

    let settings = registry_options::definition(Format::Avro)
        .parse(&config)
        .map_err(|error| Invalid::new(URL, error.message))?;
    registry_options::create(Format::Avro, &settings, Origin { part: origin.part, config: &config })
}
