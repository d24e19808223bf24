//! The keys of Apache's and Tabular's connectors.

use std::collections::BTreeMap;

use klamm_common::config::SecretText;
use klamm_connect_api::client::with_prefix;
use klamm_connect_api::{Access, Config, ConfigError};
use klamm_connect_database::Placeholder;
use klamm_connect_objects::store::StoreConfig;
use klamm_connect_sinks::formats::{at_least, secret};
use klamm_connect_transforms::java::Regex;
use klamm_service::config::{Format, Typed as _};
use klamm_service::settings;

use crate::partition::{self, Transform};

pub(crate) const ACCEPTED: &[&str] = &[
    "iceberg.catalog",
    "iceberg.catalog.header.",
    "iceberg.catalog.io-impl",
    "iceberg.connect.group-id",
    "iceberg.control.",
    "iceberg.coordinator.",
    "iceberg.kafka.",
    "iceberg.table.",
    "iceberg.tables.auto-create-props.",
    "iceberg.tables.write-props.",
    "klamm.ssl.",
    Placeholder::KEY,
];
pub(crate) const REFUSED: &[(&str, &str)] = &[
    ("iceberg.catalog.catalog-impl", "org.apache.iceberg.rest.RESTCatalog"),
    ("iceberg.catalog.client.assume-role.", ""),
    ("iceberg.catalog.client.credentials-provider", ""),
    ("iceberg.catalog.s3.remote-signing-enabled", "false"),
    ("iceberg.catalog.s3.session-token", ""),
    ("iceberg.tables.default-commit-branch", "main"),
    ("iceberg.tables.write-props.write.format.default", "parquet"),
];

settings! {
    #[derive(Clone, Debug)]
    pub(crate) struct Settings {
        /// The tables, as NAMESPACE.TABLE.
        "iceberg.tables" => pub(crate) names: Vec<String>, Format::list();
        /// The field that selects the tables of a record, with iceberg.table.NAME.route-regex.
        "iceberg.tables.route-field" => pub(crate) route_field: String, Format::parsed();
        /// Whether the value of that field is the name of the table.
        "iceberg.tables.dynamic-enabled" => pub(crate) is_dynamic: bool = false, Format::boolean();
        /// Whether a missing table is created.
        "iceberg.tables.auto-create-enabled" => pub(crate) creates: bool = false, Format::boolean();
        /// Whether columns are added, widened and made optional.
        "iceberg.tables.evolve-schema-enabled" => pub(crate) evolves: bool = false, Format::boolean();
        /// Whether all columns of a new table are optional.
        "iceberg.tables.schema-force-optional" => pub(crate) forces_optional: bool = false, Format::boolean();
        /// Whether fields match columns in any case.
        "iceberg.tables.schema-case-insensitive" => pub(crate) ignores_case: bool = false, Format::boolean();
        /// Whether a record replaces the row with its id. Debezium's events and tombstones are then applied.
        "iceberg.tables.upsert-mode-enabled" => upserts: bool = false, Format::boolean();
        /// The field with the operation: I, U or D. It implies upserts.
        "iceberg.tables.cdc-field" => pub(crate) operation_field: String, Format::parsed();
        /// The time between commits.
        "iceberg.control.commit.interval-ms" => pub(crate) interval_ms: i64 = 300000, at_least(1);
        /// The size of the buffered records at which a task commits earlier.
        "klamm.buffer.bytes" => pub(crate) buffer_bytes: usize = 33554432, at_least(1);
        /// The kind of catalog.
        "iceberg.catalog.type" => _catalog: &'static str = "rest", Format::choice(&["rest"]);
        /// The URL of the catalog.
        "iceberg.catalog.uri" => pub(crate) uri: String, Format::name().required();
        /// The warehouse that the catalog is asked for.
        "iceberg.catalog.warehouse" => pub(crate) warehouse: String, Format::parsed();
        /// The part of its paths after /v1, unless the catalog names it.
        "iceberg.catalog.prefix" => pub(crate) prefix: String, Format::parsed();
        /// A bearer token.
        "iceberg.catalog.token" => pub(crate) token: Option<SecretText>, secret();
        /// CLIENT:SECRET for OAuth.
        "iceberg.catalog.credential" => pub(crate) credential: Option<SecretText>, secret();
        /// The scope for OAuth.
        "iceberg.catalog.scope" => pub(crate) scope: String = "catalog", Format::parsed();
        /// The token endpoint. The default is the catalog's.
        "iceberg.catalog.oauth2-server-uri" => pub(crate) token_uri: Option<String>, Format::name().optional();
        /// With sigv4, requests to the catalog are signed.
        "iceberg.catalog.rest.auth.type" => pub(crate) login: &'static str, Format::choice(&["none", "oauth2", "sigv4"]);
        /// The older key for that.
        "iceberg.catalog.rest.sigv4-enabled" => pub(crate) signs: bool = false, Format::boolean();
        /// The service of the signature.
        "iceberg.catalog.rest.signing-name" => pub(crate) signing_name: String = "execute-api", Format::name();
        /// Its region. The default is that of S3.
        "iceberg.catalog.rest.signing-region" => pub(crate) signing_region: Option<String>, Format::name().optional();
        /// Its access key. The default is that of S3.
        "iceberg.catalog.rest.access-key-id" => pub(crate) signing_key_id: Option<SecretText>, secret();
        /// Its secret key.
        "iceberg.catalog.rest.secret-access-key" => pub(crate) signing_key: Option<SecretText>, secret();
        /// The region of S3.
        "iceberg.catalog.client.region" | "iceberg.catalog.s3.region" => pub(crate) region: String = "us-east-1", Format::name();
        /// The URL of another S3 server.
        "iceberg.catalog.s3.endpoint" => endpoint: String, Format::parsed();
        /// Whether the bucket is in the path, instead of the host.
        "iceberg.catalog.s3.path-style-access" => is_path_style: bool = false, Format::boolean();
        /// The access key. Without an endpoint, the default comes from the worker's environment.
        "iceberg.catalog.s3.access-key-id" => pub(crate) key_id: Option<SecretText>, secret();
        /// The secret key.
        "iceberg.catalog.s3.secret-access-key" => pub(crate) key: Option<SecretText>, secret();
        /// The server-side encryption.
        "iceberg.catalog.s3.sse.type" => encryption: &'static str = "none", Format::choice(&["none", "s3", "kms"]);
        /// The id of its KMS key.
        "iceberg.catalog.s3.sse.key" => encryption_key: String, Format::parsed();
        /// A canned ACL.
        "iceberg.catalog.s3.acl" => acl: String, Format::parsed();
    }
    other {
        default_table: TableSettings = TableSettings::defaults();
        tables: BTreeMap<String, TableSettings> = BTreeMap::new();
        pub(crate) properties: Config = Config::new();
        pub(crate) placeholder: Placeholder = Placeholder::of(&Config::new()).expect("the default is valid");
        pub(crate) tolerates_errors: bool = false;
    }
    nested {
        /// The columns that identify a row. The default is the table's identifier, or else the fields of the key.
        "iceberg.tables.default-id-columns" => default_table.id_columns, Format::list();
        /// The partitioning of a new table, such as region,day(created),bucket(id,16).
        "iceberg.tables.default-partition-by" => default_table.partitioning, Format::with(partition::parse_terms);
    }
}

settings! {
    /// The keys after `iceberg.table.NAME.`.
    #[derive(Clone, Debug)]
    pub(crate) struct TableSettings {
        "id-columns" => pub(crate) id_columns: Vec<String>, Format::list();
        "partition-by" => pub(crate) partitioning: Vec<(String, Transform)>, Format::with(partition::parse_terms);
        "route-regex" => pub(crate) route: Option<Regex>, Format::with(|text| Regex::new(text).map_err(|error| error.to_string())).optional();
        "commit-branch" => _branch: &'static str, Format::choice(&["main"]);
    }
}

impl Settings {
    pub(crate) fn parse(config: &Config) -> Result<Self, ConfigError> {
        let mut settings = Self::from_config(config)?;
        if settings.names.is_empty() != settings.is_dynamic
            || (settings.is_dynamic && settings.route_field.is_empty())
        {
            return Err(ConfigError::new(
                "iceberg.tables",
                "Set either iceberg.tables, or iceberg.tables.dynamic-enabled and iceberg.tables.route-field",
            ));
        }
        settings
            .names
            .iter()
            .try_for_each(|name| check_name(name))
            .map_err(|reason| ConfigError::new("iceberg.tables", reason))?;
        settings.names.sort();
        settings.names.dedup();

        for (key, value) in with_prefix(config, "iceberg.table.") {
            let (table, name) = key.rsplit_once('.').unwrap_or_default();
            let applied = settings
                .tables
                .entry(table.into())
                .or_insert_with(|| settings.default_table.clone())
                .apply(name, &value);
            applied.map_err(|reason| {
                ConfigError::new(
                    format!("iceberg.table.{key}"),
                    format!("Invalid value for iceberg.table.{key}: {reason}"),
                )
            })?;
        }
        settings.properties = with_prefix(config, "iceberg.tables.auto-create-props.");
        settings.properties.entry("format-version".into()).or_insert("2".into());
        (settings.placeholder, settings.tolerates_errors) =
            (Placeholder::of(config)?, klamm_connect_sinks::class::tolerates_errors(config));
        Ok(settings)
    }

    pub(crate) fn upserts(&self) -> bool {
        self.upserts || !self.operation_field.is_empty()
    }

    pub(crate) fn table(&self, name: &str) -> &TableSettings {
        self.tables.get(name).unwrap_or(&self.default_table)
    }

    /// The S3 sink's rules for endpoints and credentials apply. The bucket comes from the location of each file.
    pub(crate) fn store(&self, config: &Config, access: &Access) -> Result<StoreConfig, ConfigError> {
        let [key_id, key] =
            [&self.key_id, &self.key].map(|secret| secret.as_ref().map_or("", SecretText::reveal));
        let algorithm = [("s3", "AES256"), ("kms", "aws:kms")]
            .into_iter()
            .find(|(name, _)| *name == self.encryption)
            .map_or("", |(_, algorithm)| algorithm);
        let keys = [
            ("s3.region", "client.region", self.region.as_str()),
            ("store.url", "s3.endpoint", &self.endpoint),
            (
                "s3.path.style.access.enabled",
                "s3.path-style-access",
                if self.is_path_style { "true" } else { "false" },
            ),
            ("aws.access.key.id", "s3.access-key-id", key_id),
            ("aws.secret.access.key", "s3.secret-access-key", key),
            ("s3.ssea.name", "s3.sse.type", algorithm),
            ("s3.sse.kms.key.id", "s3.sse.key", &self.encryption_key),
            ("s3.acl.canned", "s3.acl", &self.acl),
        ];
        let required = [
            ("s3.bucket.name", "bucket"),
            ("flush.size", "1"),
            ("format.class", "io.confluent.connect.s3.format.json.JsonFormat"),
        ];
        let given =
            keys.iter().filter(|(_, _, value)| !value.is_empty()).map(|(key, _, value)| (*key, *value));

        let renamed = |text: String| {
            keys.iter().fold(text, |text, (theirs, ours, _)| {
                text.replace(theirs, &format!("iceberg.catalog.{ours}"))
            })
        };
        let store = klamm_connect_objects::store_config(
            &given.chain(required).map(|(key, value)| (key.into(), value.into())).collect(),
            access,
        );
        let mut store =
            store.map_err(|error| ConfigError::new(renamed(error.key), renamed(error.message)))?;
        store.tls = store.tls.with_prefixed(config, "klamm.");
        Ok(store)
    }
}

pub(crate) fn check_name(name: &str) -> Result<(), String> {
    if name.contains('.') && name.len() <= 1_000 && !name.split('.').any(str::is_empty) {
        Ok(())
    } else {
        Err("The name of a table must have the form NAMESPACE.TABLE, and at most 1,000 bytes".into())
    }
}
