//! `klamm sql migrate`: the commands, files and metadata of `ksql-migrations`.

mod apply;
mod files;
mod history;
mod project;

use std::collections::BTreeSet;
use std::path::PathBuf;

use clap::{Args, Subcommand};
use klamm_cli_common::context::Context;
use klamm_cli_common::exit::Outcome;
use klamm_cli_common::render::{counted, print_json, print_line, print_table};
use klamm_net_client::untrusted::is_hidden;
use serde_json::{Value, json};

use history::Metadata;
use project::Project;

#[derive(Debug, Args)]
pub(crate) struct Migrate {
    /// The properties file of the project
    #[arg(short, long, value_name = "FILE", global = true, default_value = project::CONFIG_FILE)]
    config_file: PathBuf,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Create the directory and the properties file of a project
    #[command(after_help = "Example: klamm sql migrate new-project orders http://127.0.0.1:8088")]
    NewProject {
        /// The directory
        directory: PathBuf,
        /// The server
        url: String,
    },
    /// Create the stream and the table that record the applied versions
    #[command(after_help = "Example: klamm sql migrate initialize-metadata")]
    InitializeMetadata,
    /// Create an empty migration file
    #[command(after_help = "Example: klamm sql migrate create 'Add orders'")]
    Create {
        /// What the migration does
        description: String,
        /// Its version [default: the next one]
        #[arg(long)]
        version: Option<u32>,
    },
    /// Run the statements of migrations that have not been applied
    #[command(after_help = "Example: klamm sql migrate apply --all --define partitions=6")]
    Apply(apply::Apply),
    /// List the migrations with their states
    #[command(after_help = "Example: klamm sql migrate info")]
    Info,
    /// Check that no applied migration has changed since
    #[command(after_help = "Example: klamm sql migrate validate")]
    Validate,
    /// Delete the record of applied versions, with its topics. The objects of the migrations stay
    #[command(after_help = "Example: klamm sql migrate destroy-metadata")]
    DestroyMetadata,
}

impl Migrate {
    pub(crate) fn run(self, context: &Context) -> Outcome {
        let project = || Project::read(&self.config_file);
        let created = |file: PathBuf| {
            (format!("Created {}.", file.display()), json!({"created": file.to_string_lossy()}))
        };
        let (sentence, json) = match self.action {
            Action::NewProject { directory, url } => created(project::create(&directory, &url)?),
            Action::Create { description, version } => {
                created(files::create(&project()?.directory, &description, version)?)
            }
            Action::InitializeMetadata => {
                Metadata::connect(&project()?)?.create()?;
                ("The metadata of migrations is initialized.".into(), json!({"initialized": true}))
            }
            Action::DestroyMetadata => {
                Metadata::connect(&project()?)?.destroy()?;
                ("The metadata of migrations is deleted.".into(), json!({"initialized": false}))
            }
            Action::Validate => {
                let project = project()?;
                let count =
                    Metadata::connect(&project)?.history()?.validate(&files::list(&project.directory)?)?;
                (
                    format!("Checked {}: no file has changed.", counted(count, "applied migration")),
                    json!({"valid": true, "applied": count}),
                )
            }
            Action::Apply(apply) => return apply.run(context, &project()?),
            Action::Info => return info(context, &project()?),
        };

        if context.is_json() {
            print_json(&json)
        } else {
            print_line(&sentence)
        }
        Ok(())
    }
}

fn info(context: &Context, project: &Project) -> Outcome {
    let (files, history) = (files::list(&project.directory)?, Metadata::connect(project)?.history()?);
    let time = |ms: &str| {
        ms.parse()
            .ok()
            .and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok())
            .map(|time| format!("{time:.0}"))
    };
    let describe = |version: &u32| match history.versions.get(version) {
        Some(it) => json!({
            "version": version, "name": it.name, "state": it.state, "started": time(&it.started_on), "completed": time(&it.completed_on),
            "error": Some(&it.error_reason).filter(|_| it.state == history::ERROR),
        }),
        None => json!({"version": version, "name": files[version].name, "state": "PENDING"}),
    };
    let migrations = Vec::from_iter(
        BTreeSet::from_iter(files.keys().chain(history.versions.keys())).into_iter().map(describe),
    );

    if context.is_json() {
        print_json(&json!({"version": history.latest(), "migrations": migrations}));
        return Ok(());
    }
    let cell = |value: &Value| match value {
        Value::Null => "-".to_owned(),
        Value::String(text) => text.lines().next().unwrap_or_default().replace(is_hidden, " "),
        other => other.to_string(),
    };
    let columns = ["VERSION", "NAME", "STATE", "STARTED", "COMPLETED", "ERROR"];
    print_table(
        context,
        &columns,
        migrations.iter().map(|it| columns.map(|name| cell(&it[name.to_lowercase()])).into()).collect(),
    );
    Ok(())
}
