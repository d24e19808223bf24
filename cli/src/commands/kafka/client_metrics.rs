//! `kafka-client-metrics`.

use std::collections::BTreeSet;

use clap::Args;
use klamm_cli_base::formatting::draw_uuid;
use klamm_client::admin::{ConfigChange, ConfigEntry, ConfigResource, ConfigResourceType};
use klamm_wire::Str;

use super::{KafkaServer, exactly_one};
use crate::connection::{AdminSession, all_or_failure, split};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::render::print_line;

const FAILED: &str = "Error while executing client metrics command";

/// Says which figures a cluster asks its clients for (KIP-714), with the flags of Kafka's tool.
#[derive(Debug, Args)]
pub struct KafkaClientMetrics {
    #[command(flatten)]
    server: KafkaServer,
    /// Create or change a client metrics subscription
    #[arg(long)]
    alter: bool,
    /// Delete a subscription
    #[arg(long)]
    delete: bool,
    /// Describe subscriptions
    #[arg(long)]
    describe: bool,
    /// List subscriptions
    #[arg(long)]
    list: bool,
    /// Name of the subscription
    #[arg(long)]
    name: Option<String>,
    /// Generate a random name
    #[arg(long, conflicts_with = "name", requires = "alter")]
    generate_name: bool,
    /// Push interval in milliseconds; empty for the default
    #[arg(long, value_name = "MS", requires = "alter")]
    interval: Option<String>,
    /// Client selectors, such as `client_id=app.*,client_software_name=...`
    #[arg(long, value_name = "NAME=PATTERN,...", requires = "alter")]
    r#match: Option<String>,
    /// Metric name prefixes
    #[arg(long, value_name = "PREFIX,...", requires = "alter")]
    metrics: Option<String>,
}

impl KafkaClientMetrics {
    /// Kafka: `ClientMetricsCommand`.
    pub(crate) fn run(self, _: &Context) -> Outcome {
        exactly_one(&[
            ("--alter", self.alter),
            ("--delete", self.delete),
            ("--describe", self.describe),
            ("--list", self.list),
        ])?;
        let name = match &self.name {
            Some(name) => Some(Str::from(name.as_str())),
            None if self.generate_name => Some(draw_uuid().to_base64().into()),
            None if self.alter || self.delete => {
                let why = if self.alter { "--name or --generate-name" } else { "--name" };
                return Err(Failure::new(Exit::Usage, "Missing required argument", why));
            }
            None => None,
        };
        let mut admin = AdminSession::open(&self.server.options()?)?;
        match name {
            Some(name) if self.alter => {
                let settings =
                    [("interval.ms", &self.interval), ("match", &self.r#match), ("metrics", &self.metrics)];
                let change = |(key, value): (&str, &Option<String>)| {
                    let value = value.as_deref()?;
                    Some(match value.is_empty() {
                        true => ConfigChange::Unset(key.into()),
                        false => ConfigChange::Set(key.into(), value.into()),
                    })
                };
                let changes = settings.into_iter().filter_map(change).collect();
                all_or_failure(FAILED, admin.alter_configs(resource(&name), changes)?)?;
                print_line(&format!("Altered client metrics config for {name}."));
            }
            Some(name) if self.delete => {
                let known = settings(&mut admin, &name)?;
                let changes = known.into_iter().map(|entry| ConfigChange::Unset(entry.name)).collect();
                all_or_failure(FAILED, admin.alter_configs(resource(&name), changes)?)?;
                print_line(&format!("Deleted client metrics config for {name}."));
            }
            name => return self.show(&mut admin, name),
        }
        Ok(())
    }

    fn show(&self, admin: &mut AdminSession, name: Option<Str>) -> Outcome {
        let kinds = BTreeSet::from([ConfigResourceType::ClientMetrics]);
        let known: BTreeSet<Str> =
            admin.list_config_resources(kinds)?.into_iter().map(|it| it.name).collect();
        if self.list {
            print_line(&known.iter().map(|name| &**name).collect::<Vec<_>>().join("\n"));
            return Ok(());
        }
        let shown = match name {
            Some(name) if !known.contains(&name) => {
                print_line(&format!(
                    "The client metric resource {name} doesn't exist and doesn't have dynamic config."
                ));
                return Ok(());
            }
            Some(name) => BTreeSet::from([name]),
            None => known,
        };
        for name in shown {
            print_line(&format!("Client metrics configs for {name} are:"));
            for entry in settings(admin, &name)? {
                print_line(&format!("  {}={}", entry.name, entry.value.as_deref().unwrap_or("null")));
            }
        }
        Ok(())
    }
}

fn resource(name: &Str) -> ConfigResource {
    ConfigResource { kind: ConfigResourceType::ClientMetrics, name: name.clone() }
}

fn settings(admin: &mut AdminSession, name: &Str) -> Result<Vec<ConfigEntry>, Failure> {
    let described = admin.describe_configs(vec![resource(name)])?;
    let (entries, failure) = split(FAILED, described, |resource| resource.name.to_string());
    match failure {
        Some(failure) => Err(failure),
        None => Ok(entries.into_values().flatten().collect()),
    }
}
