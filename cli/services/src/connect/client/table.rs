//! `klamm topic table`: an Iceberg sink for one topic.

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::Args;
use klamm_cli_common::connection::AdminSession;
use klamm_cli_common::context::Context;
use klamm_cli_common::exit::{Failure, Outcome};
use klamm_cli_common::groups::select_partitions;
use klamm_cli_common::properties::Properties;
use klamm_cli_common::render::print_json;
use klamm_cli_common::schemas::{Part, RegistryOptions, URL_KEY};
use serde_json::json;

const CATALOG: &str = "iceberg.catalog.";

/// The options of `klamm topic table`.
#[derive(Debug, Args)]
pub struct TopicTable {
    /// The topic. Records without a schema must be JSON
    topic: String,
    /// Properties of the REST catalog and its storage, such as uri and s3.endpoint
    #[arg(long, value_name = "FILE")]
    catalog: PathBuf,
    /// The table [default: kafka.TOPIC]
    #[arg(long, value_name = "NAMESPACE.NAME")]
    table: Option<String>,
    /// Keep one row for each key; a tombstone deletes it
    #[arg(long)]
    upsert: bool,
    /// The time between commits
    #[arg(long, value_name = "SECONDS", default_value_t = 60)]
    commit_seconds: u32,
    /// Print the connector, including the catalog's secrets, instead of creating it
    #[arg(long)]
    dry_run: bool,
    /// A Connect worker [default: the cluster's]
    #[arg(long)]
    url: Option<String>,
    #[command(flatten)]
    registry: RegistryOptions,
}

impl TopicTable {
    /// Creates the connector.
    pub fn run(self, context: &Context, admin: &mut AdminSession) -> Outcome {
        select_partitions(admin, std::slice::from_ref(&self.topic))?;
        let table =
            self.table.clone().unwrap_or_else(|| format!("kafka.{}", self.topic.replace(['.', '-'], "_")));
        let fixed = [
            ("connector.class", "org.apache.iceberg.connect.IcebergSinkConnector"),
            ("topics", &self.topic),
            ("iceberg.tables", &table),
            ("iceberg.tables.auto-create-enabled", "true"),
            ("iceberg.tables.evolve-schema-enabled", "true"),
            ("iceberg.tables.upsert-mode-enabled", &self.upsert.to_string()),
            ("iceberg.control.commit.interval-ms", &(u64::from(self.commit_seconds) * 1000).to_string()),
            ("iceberg.catalog.type", "rest"),
        ];
        let mut config = BTreeMap::from(fixed.map(|(key, value)| (key.to_owned(), value.to_owned())));
        for (key, value) in Properties::read(&self.catalog)?.pairs() {
            config.insert(format!("{CATALOG}{}", key.trim_start_matches(CATALOG)), value.to_owned());
        }
        config.extend([self.converter(Part::Key)?, self.converter(Part::Value)?].concat());

        let name = format!("{}-table", self.topic);
        if self.dry_run {
            print_json(&json!({"name": name, "config": config}));
            return Ok(());
        }
        super::put(self.url, &name, &json!(config))?;
        super::connectors::report(
            context,
            &json!({"name": name, "table": table}),
            &format!("The connector {name} writes the table {table}."),
        );
        Ok(())
    }

    fn converter(&self, part: Part) -> Result<Vec<(String, String)>, Failure> {
        let registry = self.registry.properties_or_profile()?;
        let url =
            registry.iter().rfind(|(key, _)| key == URL_KEY).map(|(_, url)| url.clone()).unwrap_or_default();
        let kind = if url.is_empty() {
            None
        } else {
            crate::schema::api::schema_type(registry, &part.subject(&self.topic))?
        };
        let key = format!("{}.converter", part.name());
        let class = match kind.as_deref() {
            Some("PROTOBUF") => "io.confluent.connect.protobuf.ProtobufConverter",
            Some("JSON") => "io.confluent.connect.json.JsonSchemaConverter",
            Some(_) => "io.confluent.connect.avro.AvroConverter",
            None if part == Part::Key && !self.upsert => {
                return Ok(vec![(key, "org.apache.kafka.connect.converters.ByteArrayConverter".into())]);
            }
            None => "org.apache.kafka.connect.json.JsonConverter",
        };
        let (option, value) =
            if kind.is_some() { (URL_KEY, url) } else { ("schemas.enable", "false".into()) };
        Ok(vec![(format!("{key}.{option}"), value), (key, class.into())])
    }
}
