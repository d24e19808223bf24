//! The commands that call a Connect worker's REST API, and the dry run of a connector's transforms.

mod api;
mod check;
mod connectors;
mod dry_run;
pub(crate) mod file;
mod offsets;
mod pipeline;
mod samples;
mod status;
#[cfg(feature = "iceberg")]
pub(super) mod table;

use std::path::PathBuf;

use clap::{Args, Subcommand};
use klamm_cli_common::context::Context;
use klamm_cli_common::exit::Outcome;

use api::ApiOptions;

/// The client commands of `klamm connect`.
#[derive(Debug, Subcommand)]
#[non_exhaustive]
pub enum Command {
    /// Lists the connectors with their states
    #[command(after_help = "Example: klamm connect list --url http://127.0.0.1:8083")]
    List(ApiOptions),
    /// Creates a connector from a file
    #[command(
        after_help = "Examples:\n  klamm connect create orders.json\n  klamm connect create orders.properties --replace\n\n\
        To try a file first, use `klamm connect validate` and `klamm connect dry-run`."
    )]
    Create(Create),
    /// Shows the states of a connector and its tasks, and why they have failed
    #[command(after_help = "Example: klamm connect status orders")]
    Status(Connector),
    /// Pauses the tasks of a connector
    #[command(after_help = "Example: klamm connect pause orders")]
    Pause(Connector),
    /// Resumes a paused or stopped connector
    #[command(after_help = "Example: klamm connect resume orders")]
    Resume(Connector),
    /// Stops a connector and removes its tasks, so that its offsets can be changed
    #[command(after_help = "Example: klamm connect stop orders")]
    Stop(Connector),
    /// Restarts a connector and its tasks
    #[command(after_help = "Example: klamm connect restart orders --only-failed")]
    Restart(Restart),
    /// Deletes a connector; its offsets and topics remain
    #[command(after_help = "Example: klamm connect delete orders")]
    Delete(Connector),
    /// Shows the offsets of a connector, or changes those of a stopped one
    #[command(after_help = "Examples:\n  klamm connect offsets orders -o json > offsets.json\n  \
        klamm connect offsets orders --set offsets.json\n  klamm connect offsets orders --reset")]
    Offsets(offsets::Offsets),
    /// Asks a worker to check a connector's file, without creating the connector
    #[command(
        after_help = "Example: klamm connect validate orders.json\n\nAn invalid file gives the exit code 3."
    )]
    Validate(Submission),
    /// Shows sample records before and after the transforms of a connector's file, without a worker
    #[command(after_help = "Examples:\n  klamm connect dry-run orders-sink.json --count 3\n  \
        klamm connect dry-run orders-source.json --input samples.jsonl\n\n\
        Nothing is written, committed or registered. A record that fails gives the exit code 3.")]
    DryRun(Box<dry_run::DryRun>),
    /// Tells which connector files Klamm can run, and what the others need, without a worker
    #[command(after_help = "Examples:\n  klamm connect check connectors/*.json\n\n\
        No server is contacted. A file that cannot run gives the exit code 3.")]
    Check(check::Check),
}

/// A connector on a worker.
#[derive(Debug, Args)]
pub struct Connector {
    /// The connector
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    name: String,
    #[command(flatten)]
    worker: ApiOptions,
}

/// A connector's file for a worker.
#[derive(Debug, Args)]
pub struct Submission {
    /// The configuration, as JSON or properties; - is stdin
    file: PathBuf,
    /// The name of the connector [default: the one in the file, or else the file's own]
    #[arg(long)]
    name: Option<String>,
    #[command(flatten)]
    worker: ApiOptions,
}

/// The options of `klamm connect create`.
#[derive(Debug, Args)]
pub struct Create {
    #[command(flatten)]
    submission: Submission,
    /// If the connector exists, replace its configuration
    #[arg(long)]
    replace: bool,
}

/// The options of `klamm connect restart`.
#[derive(Debug, Args)]
pub struct Restart {
    #[command(flatten)]
    connector: Connector,
    /// Restart only this task
    #[arg(long, value_name = "NUMBER", conflicts_with = "only_failed")]
    task: Option<u32>,
    /// Restart only what has failed
    #[arg(long)]
    only_failed: bool,
}

/// Creates a connector, or replaces its configuration.
pub(crate) fn put(url: Option<String>, name: &str, config: &serde_json::Value) -> Outcome {
    let (what, path) = (format!("cannot create the connector {name}"), api::connector_path(name) + "/config");
    ApiOptions::at(url).api()?.call(&what, klamm_service::http::Method::PUT, &path, Some(config)).map(drop)
}

impl Command {
    pub(crate) fn run(self, context: &Context) -> Outcome {
        match self {
            Self::List(worker) => status::list(context, &worker.api()?),
            Self::Create(create) => connectors::create(context, &create),
            Self::Status(connector) => status::show(context, &connector),
            Self::Pause(connector) => connectors::change_state(context, &connector, "pause"),
            Self::Resume(connector) => connectors::change_state(context, &connector, "resume"),
            Self::Stop(connector) => connectors::change_state(context, &connector, "stop"),
            Self::Restart(restart) => connectors::restart(context, &restart),
            Self::Delete(connector) => connectors::delete(context, &connector),
            Self::Offsets(offsets) => offsets.run(context),
            Self::Validate(submission) => connectors::validate(context, &submission),
            Self::Check(check) => check.run(context),
            Self::DryRun(dry_run) => dry_run.run(context),
        }
    }
}

/// Text from a worker or a file, without the characters that would control a terminal.
fn printable(text: &str) -> String {
    klamm_net_client::untrusted::escaped(&text, 65_536)
}

/// A JSON value in a table.
fn cell(value: &serde_json::Value) -> String {
    match value {
        serde_json::Value::Null => "-".into(),
        serde_json::Value::String(text) => printable(text),
        other => printable(&other.to_string()),
    }
}
