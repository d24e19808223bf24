//! `klamm connect check`.

use std::path::{Path, PathBuf};

use clap::Args;
use klamm_cli_common::context::Context;
use klamm_cli_common::exit::{Exit, Failure, Outcome};
use klamm_cli_common::properties::Properties;
use klamm_cli_common::render::{counted, print_json, print_line};
use klamm_connect::WorkerConfig;
use klamm_connect_api::{Catalog, ConfigError};
use serde_json::json;

use super::{file, printable};
use crate::connect::setup;

/// The worker that is assumed without `--worker-config`. It allows everything that an administrator can allow.
const PERMISSIVE: [(&str, &str); 7] = [
    ("group.id", "connect"),
    ("config.storage.topic", "connect-configs"),
    ("offset.storage.topic", "connect-offsets"),
    ("status.storage.topic", "connect-status"),
    ("exactly.once.source.support", "enabled"),
    ("connector.client.config.override.policy", "All"),
    (setup::DIRECTORIES, "/"),
];

/// The options of `klamm connect check`.
#[derive(Debug, Args)]
pub struct Check {
    /// The connectors' configurations, as JSON or properties
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// The worker's properties, for its converters, plugins and restrictions
    #[arg(long, value_name = "FILE")]
    worker_config: Option<PathBuf>,
}

#[derive(Default)]
struct Finding {
    needs: Vec<String>,
    warnings: Vec<String>,
}

impl Check {
    pub(super) fn run(self, context: &Context) -> Outcome {
        let worker = self.worker()?;
        let catalog = setup::catalog(worker.properties())?;
        let findings = Vec::from_iter(
            self.files.iter().map(|path| (file::shown(path), review(&worker, &catalog, path))),
        );

        if context.is_json() {
            let describe = |(file, it): &(String, Finding)| json!({"file": file, "runs": it.needs.is_empty(), "needs": it.needs, "warnings": it.warnings});
            print_json(&json!({"connectors": Vec::from_iter(findings.iter().map(describe))}));
        } else {
            for (file, Finding { needs, warnings }) in &findings {
                print_line(&format!(
                    "{}: {}",
                    printable(file),
                    if needs.is_empty() { "runs" } else { "does not run" }
                ));
                needs.iter().for_each(|message| print_line(&format!("  {}", printable(message))));
                warnings.iter().for_each(|message| print_line(&format!("  warning: {}", printable(message))));
            }
        }

        match findings.iter().filter(|(_, it)| !it.needs.is_empty()).count() {
            0 => Ok(()),
            count => {
                let why = format!("{count} of {} cannot run", counted(findings.len(), "connector"));
                Err(Failure::new(Exit::Violation, "the check failed", why)
                    .next("Apache Kafka's Connect can run them with Klamm as its cluster"))
            }
        }
    }

    fn worker(&self) -> Result<WorkerConfig, Failure> {
        let mut properties = super::pipeline::default_converters();
        match &self.worker_config {
            Some(file) => {
                properties =
                    Properties::read(file)?.pairs().map(|(key, value)| (key.into(), value.into())).collect()
            }
            None => properties.extend(PERMISSIVE.map(|(key, value)| (key.into(), value.into()))),
        }

        let worker = match properties.contains_key("group.id") {
            true => WorkerConfig::distributed(&properties, setup::key_seed()),
            false => WorkerConfig::standalone(&properties),
        };
        let mut worker = worker.map_err(setup::refused)?;
        worker.runner.access.directories = setup::directories(&properties)?;
        Ok(worker)
    }
}

fn review(worker: &WorkerConfig, catalog: &Catalog, path: &Path) -> Finding {
    let config = match file::read(path) {
        Ok(file) => file.config,
        Err(failure) => {
            return Finding {
                needs: vec![format!("The file cannot be read: {}", failure.why)],
                ..Finding::default()
            };
        }
    };
    let (errors, warnings) = worker.review_connector(catalog, &config);

    // Only a worker can resolve the variable of a config provider.
    let has_variable = |problem: &ConfigError| {
        let variables = config.get(&problem.key).into_iter().flat_map(|value| value.split("${").skip(1));
        variables.filter_map(|rest| rest.split_once('}')).any(|(name, _)| name.contains(':'))
    };
    let (unknown, errors): (Vec<_>, Vec<_>) = errors.into_iter().partition(has_variable);
    let unknown =
        unknown.into_iter().map(|it| format!("The check is incomplete, because {} has a variable", it.key));
    Finding {
        needs: errors.into_iter().map(|it| it.message).collect(),
        warnings: warnings
            .into_iter()
            .filter(|it| !has_variable(it))
            .map(|it| it.message)
            .chain(unknown)
            .collect(),
    }
}
