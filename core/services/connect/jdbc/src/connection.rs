//! The keys of the connection, which the sink and the source share.

use klamm_connect_api::{
    Access, Config, ConfigDef, ConfigError, ConfigKey, ConfigType, Importance, Settings, Validator,
};
use klamm_connect_database::{Dialect, Target};

use crate::link::Retries;
use crate::time::Zone;

pub(crate) const URL: &str = "connection.url";
/// Keys under `connection.` that are not properties of the driver.
const OWN: [&str; 8] =
    ["url", "user", "username", "password", "attempts", "backoff.ms", "provider", "restart.on.errors"];
/// Keys of other credentials or drivers.
const REFUSED_PREFIXES: [&str; 2] = ["jdbc.credentials.provider.", "hibernate."];

/// Whose class name and keys a connector has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Vendor {
    Confluent,
    Aiven,
    Debezium,
}

impl Vendor {
    pub(crate) fn user_key(self) -> &'static str {
        if self == Self::Debezium { "connection.username" } else { "connection.user" }
    }

    fn zone_key(self) -> &'static str {
        if self == Self::Debezium { "use.time.zone" } else { "db.timezone" }
    }
}

/// The server, and how its values are read.
#[derive(Clone, Debug)]
pub(crate) struct Connection {
    pub(crate) target: Target,
    pub(crate) zone: Zone,
}

impl Connection {
    pub(crate) fn definition(vendor: Vendor) -> ConfigDef {
        let url =
            "The database: jdbc:postgresql://HOST:PORT/DATABASE, jdbc:mysql://... or jdbc:mariadb://...";
        let zone = "The time zone of timestamp columns that have none.";
        ConfigDef::default()
            .key(ConfigKey::new(URL, ConfigType::String, url).required())
            .key(
                ConfigKey::new(vendor.user_key(), ConfigType::String, "The user.")
                    .importance(Importance::High),
            )
            .key(
                ConfigKey::new("connection.password", ConfigType::Password, "The password.")
                    .importance(Importance::High),
            )
            .key(
                text(vendor.zone_key(), "UTC", zone)
                    .validator(Validator::Custom(|name| Zone::parse(name).map(drop))),
            )
    }

    /// Whether a key is a property of the driver, or has no effect on the data.
    pub(crate) fn accepts(key: &str) -> bool {
        key.starts_with("connection.") || key == "dialect.name"
    }

    pub(crate) fn read(
        vendor: Vendor,
        config: &Config,
        settings: &Settings,
        access: &Access,
    ) -> Result<Self, ConfigError> {
        if let Some(key) = config.keys().find(|key| REFUSED_PREFIXES.iter().any(|it| key.starts_with(it))) {
            return Err(unsupported(key, "Set connection.url, the user and connection.password instead."));
        }
        let own = |key: &str| OWN.contains(&key) || key.starts_with("pool.");
        let prefixed =
            config.iter().filter_map(|(key, value)| Some((key.strip_prefix("connection.")?, &**value)));
        let mut properties: Vec<_> = prefixed.filter(|(key, _)| !own(key)).collect();
        let user = settings.text(vendor.user_key()).or(config.get("connection.user").map(|user| user.trim()));
        properties.extend(user.map(|user| ("user", user)));
        properties.extend(settings.text("connection.password").map(|password| ("password", password)));
        let target = Target::from_url(settings.text(URL).unwrap_or_default(), &properties, access)
            .map_err(|reason| ConfigError::new(URL, format!("Invalid {URL}: {reason}")))?;
        if target.user.is_empty() {
            let key = vendor.user_key();
            return Err(ConfigError::new(key, format!("Set {key}, or the property user in {URL}")));
        }
        let key = vendor.zone_key();
        let renamed = config.get("database.time_zone").filter(|_| !config.contains_key(key));
        let zone = Zone::parse(renamed.map(|name| name.trim()).or(settings.text(key)).unwrap_or_default());
        Ok(Self { target, zone: zone.map_err(|reason| invalid(key, &reason))? })
    }

    pub(crate) fn warnings(self) -> Vec<ConfigError> {
        self.target.warnings.into_iter().map(|message| ConfigError::new(URL, message)).collect()
    }

    pub(crate) fn dialect(&self) -> Dialect {
        self.target.dialect
    }
}

/// The definitions of the keys that [`retries`] reads.
pub(crate) fn retry_keys(
    definition: ConfigDef,
    count: &str,
    delay: &str,
    delay_ms: &'static str,
) -> ConfigDef {
    let about =
        "How often a temporary failure is retried before the task fails. Without a value, there is no limit.";
    definition
        .key(ConfigKey::new(count, ConfigType::Int, about).validator(Validator::Range(-1, i32::MAX.into())))
        .key(number(
            delay,
            delay_ms,
            0,
            "The time between retries. Without a limit of retries, the first are sooner.",
        ))
}

pub(crate) fn retries(settings: &Settings, count: &str, delay: &str) -> Retries {
    let read = |key| settings.integer(key).and_then(|number| u32::try_from(number).ok());
    Retries { count_max: read(count), delay_ms: read(delay).unwrap_or_default() }
}

pub(crate) fn text(name: &str, default: &'static str, about: &'static str) -> ConfigKey {
    ConfigKey::new(name, ConfigType::String, about).default(default)
}

pub(crate) fn list(name: &str, about: &'static str) -> ConfigKey {
    ConfigKey::new(name, ConfigType::List, about).default("")
}

pub(crate) fn number(name: &str, default: &'static str, least: i64, about: &'static str) -> ConfigKey {
    ConfigKey::new(name, ConfigType::Int, about)
        .default(default)
        .validator(Validator::Range(least, i32::MAX.into()))
}

pub(crate) fn invalid(key: &str, reason: &str) -> ConfigError {
    ConfigError::new(key, format!("Invalid {key}: {reason}"))
}

/// Refuses the keys that have another value than the one beside them.
pub(crate) fn refuse_others(config: &Config, supported: &[(&str, &str)]) -> Result<(), ConfigError> {
    let differs = |(key, value): &&(&str, &str)| {
        config
            .get(*key)
            .is_some_and(|given| !given.trim().is_empty() && !given.trim().eq_ignore_ascii_case(value))
    };
    match supported.iter().find(differs) {
        Some((key, "")) => Err(unsupported(key, "Remove it.")),
        Some((key, value)) => Err(unsupported(key, &format!("Its only supported value is {value}."))),
        None => Ok(()),
    }
}

fn unsupported(key: &str, advice: &str) -> ConfigError {
    ConfigError::new(key, format!("The setting of {key} is not supported. {advice}"))
}
