//! The keys of ClickHouse's connector.

use std::collections::BTreeMap;

use klamm_common::config::SecretText;
use klamm_connect_sinks::class::Dialect;
use klamm_connect_sinks::formats::{at_least, secret};
use klamm_service::config::{Format, Typed as _};
use klamm_service::settings;

use crate::sink::ClickHouse;

pub(crate) static DIALECT: Dialect<ClickHouse> = Dialect {
    definition: Settings::definition,
    open: ClickHouse::open,
    accepted: &[
        "klamm.ssl.",
        "bypassRowBinary",
        "bypassSchemaValidation",
        "client_version",
        "ignorePartitionsWhenBatching",
        "tableRefreshInterval",
    ],
    refused: &[
        ("exactlyOnce", "false"),
        ("customInsertFormat", "false"),
        ("dateTimeFormats", ""),
        ("enableDbTopicSplit", "false"),
        ("jdbcConnectionProperties", "?sslmode=strict"),
        ("proxyHost", ""),
        ("ssl.", ""),
        ("suppressTableExistenceException", "false"),
    ],
};

settings! {
    #[derive(Clone, Debug)]
    pub(crate) struct Settings {
        /// The host of the server.
        "hostname" => pub(crate) host: String, Format::name().required();
        /// The port of its HTTP interface.
        "port" => pub(crate) port: u16 = 8443, Format::range(1..=65_535);
        /// Whether that port has TLS.
        "ssl" => pub(crate) has_tls: bool = false, Format::boolean();
        /// The user.
        "username" => pub(crate) user: String = "default", Format::parsed();
        /// The password.
        "password" => pub(crate) password: Option<SecretText>, secret();
        /// The database of the tables.
        "database" => pub(crate) database: String = "default", Format::name();
        /// Tables that are not named after their topic, as TOPIC=TABLE,TOPIC=TABLE.
        "topic2TableMap" => pub(crate) tables: BTreeMap<String, String>, Format::with(pairs);
        /// Settings of each insert, as NAME=VALUE,NAME=VALUE.
        "clickhouseSettings" => pub(crate) server: BTreeMap<String, String>, Format::with(pairs);
        /// The longest wait for a response.
        "timeoutSeconds" => pub(crate) timeout_seconds: u32 = 30, Format::range(0..=86_400);
        /// The retries of an insert that has no response or an unknown error.
        "retryCount" => pub(crate) retries: u32 = 3, at_least(0);
        /// The rows of one insert.
        "klamm.batch.size" => pub(crate) batch_rows: usize = 100000, at_least(1);
        /// The time to wait for a full batch. Each insert creates a part.
        "klamm.linger.ms" => pub(crate) linger_ms: u32 = 1000, at_least(0);
    }
}

fn pairs(text: &str) -> Result<BTreeMap<String, String>, String> {
    let pair = |item: &str| {
        item.split_once('=')
            .map(|(name, value)| (name.trim().into(), value.trim().into()))
            .ok_or("expected NAME=VALUE".to_owned())
    };
    text.split(',').filter(|item| !item.trim().is_empty()).map(pair).collect()
}
