//! `kafka-log-dirs`.

use std::collections::BTreeSet;

use clap::Args;
use klamm_client::admin::LogDir;
use serde_json::{Value, json};

use super::{KafkaServer, exactly_one};
use crate::connection::AdminSession;
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::render::{joined, print_line};

/// Shows how much partitions take in the directories of brokers, with the flags of Kafka's tool.
#[derive(Debug, Args)]
pub struct KafkaLogDirs {
    /// Brokers to connect to
    // Not `KafkaServer`: there, --broker-list is the old name of this.
    #[arg(long, value_name = "HOST:PORT,...")]
    bootstrap_server: String,
    /// A client properties file
    #[arg(long, value_name = "FILE")]
    command_config: Option<std::path::PathBuf>,
    /// Describe the log directories
    #[arg(long)]
    describe: bool,
    /// Only these topics
    #[arg(long, value_name = "TOPIC,...", value_delimiter = ',')]
    topic_list: Vec<String>,
    /// Only these brokers
    #[arg(long, value_name = "BROKER,...", value_delimiter = ',')]
    broker_list: Vec<i32>,
}

impl KafkaLogDirs {
    pub(crate) fn run(self, _: &Context) -> Outcome {
        exactly_one(&[("--describe", self.describe)])?;
        let server = KafkaServer {
            bootstrap_server: self.bootstrap_server.clone(),
            command_config: self.command_config.clone(),
        };
        let mut admin = AdminSession::open(&server.options()?)?;
        let present = admin.describe_cluster()?.brokers.into_iter().filter(|broker| !broker.is_fenced);
        let present: BTreeSet<i32> = present.map(|broker| broker.id).collect();
        let shown = |ids: Vec<i32>| joined(&ids);
        let missing: Vec<i32> = self.broker_list.iter().filter(|id| !present.contains(id)).copied().collect();
        if !missing.is_empty() {
            let what =
                format!("ERROR: The given brokers do not exist from --broker-list: {}", shown(missing));
            let why = format!("Current existent brokers: {}", shown(present.into_iter().collect()));
            return Err(Failure::new(Exit::Failure, what, why));
        }
        let wanted = |id: &i32| self.broker_list.is_empty() || self.broker_list.contains(id);
        print_line("Querying brokers for log directories information");
        let mut dirs = admin.describe_log_dirs()?;
        dirs.retain(|id, _| wanted(id));
        let answered = shown(dirs.keys().copied().collect());
        print_line(&format!("Received log directory information from brokers {answered}"));
        let brokers = dirs.iter().map(|(id, dirs)| {
            json!({"broker": id, "logDirs": dirs.iter().map(|dir| self.as_json(dir)).collect::<Value>()})
        });
        print_line(&json!({"brokers": brokers.collect::<Value>(), "version": 1}).to_string());
        Ok(())
    }

    fn as_json(&self, dir: &LogDir) -> Value {
        let is_wanted =
            |topic: &str| self.topic_list.is_empty() || self.topic_list.iter().any(|it| it == topic);
        let partitions =
            dir.replicas.iter().filter(|(name, _)| is_wanted(&name.topic)).map(|(name, replica)| {
                json!({
                    "partition": name.to_string(),
                    "size": replica.size,
                    "offsetLag": replica.offset_lag,
                    "isFuture": replica.is_future,
                })
            });
        let error = dir.error.is_error().then(|| dir.error.to_string());
        json!({"partitions": partitions.collect::<Value>(), "error": error, "logDir": &*dir.path})
    }
}
