//! Kafka's own tools by their own names, flags and output, so that scripts and habits keep working.
//!
//! `klamm kafka-topics --create ...` and a link to the binary called `kafka-topics.sh` are the same. What a tool
//! prints on success goes to stdout as Kafka's does; failures are told in our way and exit with 1.

mod acls;
mod broker_api_versions;
mod client_configs;
mod client_metrics;
mod cluster;
mod configs;
mod consumer_groups;
mod delegation_tokens;
mod delete_records;
mod entities;
mod feature_versions;
mod features;
mod get_offsets;
mod group_options;
mod groups;
mod leader_election;
mod log_dirs;
mod metadata_quorum;
pub mod missing;
mod reassign_partitions;
mod replica_dirs;
mod reset;
mod server_start;
mod server_stop;
mod share_groups;
mod streams_groups;
mod streams_reset;
mod topics;
mod transactions;

pub(super) use acls::KafkaAcls;
pub(super) use broker_api_versions::KafkaBrokerApiVersions;
pub(super) use client_metrics::KafkaClientMetrics;
pub(super) use cluster::KafkaCluster;
pub(super) use configs::KafkaConfigs;
pub(super) use consumer_groups::KafkaConsumerGroups;
pub(super) use delegation_tokens::KafkaDelegationTokens;
pub(super) use delete_records::KafkaDeleteRecords;
pub(super) use feature_versions::{level_of, print_dependencies, print_mapping};
pub(super) use features::KafkaFeatures;
pub(super) use get_offsets::KafkaGetOffsets;
pub(super) use groups::KafkaGroups;
pub(super) use leader_election::KafkaLeaderElection;
pub(super) use log_dirs::KafkaLogDirs;
pub(super) use metadata_quorum::{KafkaMetadataQuorum, voter_of};
pub(super) use reassign_partitions::KafkaReassignPartitions;
pub(super) use server_start::KafkaServerStart;
pub(super) use server_stop::KafkaServerStop;
pub(super) use share_groups::KafkaShareGroups;
pub(super) use streams_groups::KafkaStreamsGroups;
pub(super) use streams_reset::KafkaStreamsApplicationReset;
pub(super) use topics::KafkaTopics;
pub(super) use transactions::KafkaTransactions;

pub(super) use klamm_cli_base::commands::kafka::{
    KafkaConsoleConsumer, KafkaConsoleProducer, KafkaConsoleShareConsumer, KafkaConsumerPerfTest,
    KafkaDumpLog, KafkaE2eLatency, KafkaProducerPerfTest, KafkaShareConsumerPerfTest,
    KafkaVerifiableConsumer, KafkaVerifiableProducer, KafkaVerifiableShareConsumer,
};

/// Kafka's tool has the same flags.
pub(super) use super::storage::Storage as KafkaStorage;

use std::path::PathBuf;

use clap::Args;
use klamm_cli_base::commands::kafka::{KafkaServer, TopicFilter, parse_property};

use crate::client_properties::ClientProperties;
use crate::connection::ClusterOptions;
use crate::exit::{Exit, Failure};
use crate::render::print_line;

/// How tools that need no broker are told where the cluster is (KIP-919).
#[derive(Debug, Args)]
pub(super) struct KafkaNodes {
    /// Brokers to connect to
    #[arg(
        long,
        alias = "broker-list",
        short_alias = 'b',
        value_name = "HOST:PORT,...",
        required_unless_present = "bootstrap_controller"
    )]
    bootstrap_server: Option<String>,
    /// Controllers to connect to instead
    #[arg(long, short_alias = 'C', value_name = "HOST:PORT,...", conflicts_with = "bootstrap_server")]
    bootstrap_controller: Option<String>,
    /// A client properties file
    #[arg(long, aliases = ["admin.config", "config"], short_alias = 'c', value_name = "FILE")]
    command_config: Option<PathBuf>,
}

impl KafkaNodes {
    /// As [`KafkaServer::options`].
    fn options(&self) -> Result<ClusterOptions, Failure> {
        let options = match (&self.bootstrap_controller, &self.bootstrap_server) {
            (Some(controllers), _) => ClusterOptions::of_controllers(controllers),
            (None, servers) => ClusterOptions::of(servers.as_deref().expect("one of both is required")),
        };
        options.with(ClientProperties::read(self.command_config.as_deref(), &[])?)
    }
}

/// Exactly one of the actions must be chosen.
pub(super) fn exactly_one(actions: &[(&str, bool)]) -> Result<(), Failure> {
    let chosen = actions.iter().filter(|(_, chosen)| *chosen).count();
    if chosen == 1 {
        return Ok(());
    }
    let names: Vec<&str> = actions.iter().map(|(name, _)| *name).collect();
    let what = "Command must include exactly one action";
    Err(Failure::new(Exit::Usage, what, format!("expected one of {}", names.join(", "))))
}

/// Prints rows as Kafka's `ToolsUtils.prettyPrintTable` does: padded, with a tabulator behind every column.
pub(super) fn print_columns(headers: &[&str], rows: &[Vec<String>]) {
    let width =
        |at: usize| rows.iter().map(|row| row[at].len()).chain([headers[at].len()]).max().unwrap_or(0);
    let widths: Vec<usize> = (0..headers.len()).map(width).collect();
    let line = |cells: Vec<&str>| {
        let padded = cells.iter().zip(&widths).map(|(cell, width)| format!("{cell:<width$}\t"));
        print_line(&padded.collect::<String>());
    };
    line(headers.to_vec());
    rows.iter().for_each(|row| line(row.iter().map(String::as_str).collect()));
}

/// Splits `a=b,c=[d,e]` into names and values; brackets hold commas together, and what has no name belongs to the value
/// before, as in `cleanup.policy=compact,delete`.
pub(super) fn split_settings(text: &str) -> Result<Vec<(String, String)>, Failure> {
    let mut settings: Vec<(String, String)> = Vec::new();
    let mut depth = 0;
    let pieces = text.split(|c: char| {
        depth += i32::from(c == '[') - i32::from(c == ']');
        c == ',' && depth == 0
    });
    for piece in pieces.filter(|piece| !piece.trim().is_empty()) {
        let bare = |value: &str| {
            let value = value.trim();
            value.strip_prefix('[').and_then(|value| value.strip_suffix(']')).unwrap_or(value).to_owned()
        };
        match (piece.split_once('='), settings.last_mut()) {
            (Some((name, value)), _) => settings.push((name.trim().to_owned(), bare(value))),
            (None, Some((_, before))) => {
                before.push(',');
                before.push_str(&bare(piece));
            }
            (None, None) => {
                let what = format!("invalid setting `{piece}`");
                return Err(Failure::new(Exit::Usage, what, "expected NAME=VALUE"));
            }
        }
    }
    Ok(settings)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: lists of values survive in a list of settings. Source: Kafka's `ConfigCommand`.
    #[test]
    fn brackets_hold_values_together() {
        let settings = split_settings("a=1,cleanup.policy=[compact,delete],b=").unwrap();
        let expected = [("a", "1"), ("cleanup.policy", "compact,delete"), ("b", "")];
        assert_eq!(settings, expected.map(|(name, value)| (name.to_owned(), value.to_owned())));
        let settings = split_settings("cleanup.policy=compact,delete,a=1").unwrap();
        let expected = [("cleanup.policy", "compact,delete"), ("a", "1")];
        assert_eq!(settings, expected.map(|(name, value)| (name.to_owned(), value.to_owned())));
        assert!(split_settings("a").is_err());
    }
}
