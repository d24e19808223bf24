//! `kafka-configs`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use clap::Args;
use klamm_client::admin::{ConfigChange, ConfigEntry, ConfigResource, ConfigResourceType, ConfigSource};
use klamm_wire::Str;

use super::client_configs::{self, quota_type};
use super::entities::{Chosen, Entities};
use super::{KafkaNodes, exactly_one, split_settings};
use crate::connection::{AdminSession, all_or_failure, split};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::properties::Properties;
use crate::render::print_line;

/// Describes and alters settings, with the flags of Kafka's tool.
#[derive(Debug, Args)]
pub struct KafkaConfigs {
    #[command(flatten)]
    server: KafkaNodes,
    /// Show settings
    #[arg(long)]
    describe: bool,
    /// Change settings
    #[arg(long)]
    alter: bool,
    #[command(flatten)]
    entities: Entities,
    /// Settings to set: `a=1,b=[2,3]`
    #[arg(long)]
    add_config: Option<String>,
    /// A properties file with settings to set
    #[arg(long, value_name = "FILE")]
    add_config_file: Option<PathBuf>,
    /// Settings to delete: a,b
    #[arg(long, value_delimiter = ',')]
    delete_config: Vec<String>,
    /// Also show the default settings
    #[arg(long)]
    all: bool,
}

/// What a command is about: the kind, and which one if not all of them. The empty name is the default of all brokers.
type Entity = (ConfigResourceType, Option<Str>);

impl KafkaConfigs {
    pub(crate) fn run(self, _: &Context) -> Outcome {
        exactly_one(&[("--describe", self.describe), ("--alter", self.alter)])?;
        let chosen = self.entities.chosen()?;
        if self.alter {
            return self.alter(&chosen);
        }
        if quota_type(&chosen[0].0).is_some() {
            return client_configs::describe(&mut AdminSession::open(&self.server.options()?)?, &chosen);
        }
        let (kind, name) = resource(&chosen[0])?;
        let mut admin = AdminSession::open(&self.server.options()?)?;
        if let (Some(name), false) = (&name, self.all)
            && !names(&mut admin, kind)?.contains(name)
        {
            let kind = singular(kind);
            print_line(&format!("The {kind} '{name}' doesn't exist and doesn't have dynamic config."));
            return Ok(());
        }
        let names = match name {
            Some(name) => BTreeSet::from([name]),
            None => names(&mut admin, kind)?,
        };
        names.into_iter().try_for_each(|name| self.describe(&mut admin, ConfigResource { kind, name }))
    }

    fn describe(&self, admin: &mut AdminSession, resource: ConfigResource) -> Outcome {
        let (kind, name) = (resource.kind, resource.name.clone());
        let results = admin.describe_configs(vec![resource])?;
        let (entries, failure) =
            split("Error while executing config command", results, |r| r.name.to_string());
        if let Some(failure) = failure {
            return Err(failure);
        }
        print_line(&match (name.is_empty(), self.all) {
            (true, _) => "Default configs for brokers in the cluster are:".to_owned(),
            (false, true) => format!("All configs for {} {name} are:", singular(kind)),
            (false, false) => format!("Dynamic configs for {} {name} are:", singular(kind)),
        });
        let own = own_source(kind, &name);
        let mut entries: Vec<ConfigEntry> = entries.into_values().flatten().collect();
        entries.retain(|entry| self.all || own.is_none_or(|own| entry.source == own));
        entries.sort_by(|one, other| one.name.cmp(&other.name));
        entries.iter().for_each(|entry| print_line(&entry_line(entry)));
        Ok(())
    }

    fn alter(&self, chosen: &Chosen) -> Outcome {
        if chosen.iter().any(|(_, name)| name.is_none()) {
            let why = "--entity-name or --entity-default is required for each entity type";
            return Err(Failure::new(Exit::Usage, "Missing required argument", why));
        }
        let mut set = match &self.add_config_file {
            Some(file) => {
                let file = Properties::read(file)?;
                file.pairs().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
            }
            None => Vec::new(),
        };
        set.extend(split_settings(self.add_config.as_deref().unwrap_or_default())?);
        let set: BTreeMap<String, String> = set.into_iter().collect();
        let unset: Vec<&str> = self.delete_config.iter().map(|name| name.trim()).collect();
        if set.is_empty() && unset.is_empty() {
            let why = "at least one of --add-config, --add-config-file and --delete-config";
            return Err(Failure::new(Exit::Usage, "Missing required argument", why));
        }
        let (kind, name) = &chosen[0];
        if quota_type(kind).is_some() {
            let mut admin = AdminSession::open(&self.server.options()?)?;
            client_configs::alter(&mut admin, chosen, &set, &unset)?;
        } else {
            let (kind, name) = resource(&chosen[0])?;
            let set = set.into_iter().map(|(name, value)| ConfigChange::Set(name.into(), value.into()));
            let unset = unset.into_iter().map(|name| ConfigChange::Unset(name.into()));
            let resource = ConfigResource { kind, name: name.expect("it was given") };
            let mut admin = AdminSession::open(&self.server.options()?)?;
            let results = admin.alter_configs(resource, set.chain(unset).collect())?;
            all_or_failure("Error while executing config command", results)?;
        }
        print_line(&match name.as_deref().unwrap_or_default() {
            "" => format!("Completed updating default config for {kind} in the cluster."),
            name => format!("Completed updating config for {} {name}.", kind.trim_end_matches('s')),
        });
        Ok(())
    }
}

/// What has settings of its own.
fn resource((kind, name): &(String, Option<String>)) -> Result<Entity, Failure> {
    let kind = match kind.as_str() {
        "topics" => ConfigResourceType::Topic,
        "brokers" => ConfigResourceType::Broker,
        "broker-loggers" => ConfigResourceType::BrokerLogger,
        "groups" => ConfigResourceType::Group,
        "client-metrics" => ConfigResourceType::ClientMetrics,
        other => {
            let why =
                "expected topics, brokers, broker-loggers, groups, client-metrics, users, clients or ips";
            return Err(Failure::new(Exit::Usage, format!("unknown entity type `{other}`"), why));
        }
    };
    Ok((kind, name.as_deref().map(Into::into)))
}

/// Where a setting comes from that belongs to the entity itself; `None` if all of them do.
///
/// Source: Kafka's `ConfigCommand.getResourceConfig`.
fn own_source(kind: ConfigResourceType, name: &str) -> Option<ConfigSource> {
    match kind {
        ConfigResourceType::Topic => Some(ConfigSource::DynamicTopic),
        ConfigResourceType::Broker if name.is_empty() => Some(ConfigSource::DynamicDefaultBroker),
        ConfigResourceType::Broker => Some(ConfigSource::DynamicBroker),
        ConfigResourceType::BrokerLogger => None,
        ConfigResourceType::ClientMetrics => Some(ConfigSource::ClientMetrics),
        ConfigResourceType::Group => Some(ConfigSource::Group),
    }
}

fn singular(kind: ConfigResourceType) -> &'static str {
    match kind {
        ConfigResourceType::Topic => "topic",
        ConfigResourceType::Broker => "broker",
        ConfigResourceType::BrokerLogger => "broker-logger",
        ConfigResourceType::Group => "group",
        ConfigResourceType::ClientMetrics => "client-metric",
    }
}

/// Everything of a kind that is there or has settings.
fn names(admin: &mut AdminSession, kind: ConfigResourceType) -> Result<BTreeSet<Str>, Failure> {
    Ok(match kind {
        ConfigResourceType::Topic => admin.describe_topics(None)?.into_keys().collect(),
        ConfigResourceType::Broker | ConfigResourceType::BrokerLogger => {
            // Only a broker that is there can say what it is set to.
            let brokers = admin.describe_cluster()?.brokers.into_iter().filter(|broker| !broker.is_fenced);
            let default = (kind == ConfigResourceType::Broker).then(|| "".into());
            brokers.map(|broker| broker.id.to_string().into()).chain(default).collect()
        }
        ConfigResourceType::ClientMetrics => configured(admin, kind)?,
        ConfigResourceType::Group => {
            let groups: BTreeSet<Str> = admin.list_groups()?.into_keys().collect();
            // Older brokers do not tell which groups have settings without being there.
            groups.into_iter().chain(configured(admin, kind).unwrap_or_default()).collect()
        }
    })
}

fn configured(admin: &mut AdminSession, kind: ConfigResourceType) -> Result<BTreeSet<Str>, Failure> {
    Ok(admin.list_config_resources([kind].into())?.into_iter().map(|resource| resource.name).collect())
}

fn entry_line(entry: &ConfigEntry) -> String {
    let shown = |value: &Option<Str>| value.as_deref().unwrap_or("null").to_owned();
    let synonyms: Vec<String> = entry
        .synonyms
        .iter()
        .map(|(name, value, source)| format!("{}:{name}={}", source_name(*source), shown(value)))
        .collect();
    format!(
        "  {}={} sensitive={} synonyms={{{}}}",
        entry.name,
        shown(&entry.value),
        entry.is_sensitive,
        synonyms.join(", ")
    )
}

/// As Kafka's clients call it.
fn source_name(source: ConfigSource) -> &'static str {
    match source {
        ConfigSource::Group => "DYNAMIC_GROUP_CONFIG",
        source => source.name(),
    }
}
