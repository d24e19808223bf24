//! `klamm connect offsets`.

use std::path::{Path, PathBuf};

use clap::Args;
use klamm_cli_common::context::Context;
use klamm_cli_common::exit::{Exit, Failure, Outcome};
use klamm_cli_common::render::{print_json, print_table};
use klamm_service::http::Method;
use serde_json::Value;

use super::api::connector_path;
use super::connectors::{items, report};
use super::{Connector, cell, file, printable};

/// The options of `klamm connect offsets`.
#[derive(Debug, Args)]
pub struct Offsets {
    #[command(flatten)]
    connector: Connector,
    /// Write the offsets in this file, which has the form that `-o json` prints; - is stdin
    #[arg(long, value_name = "FILE", conflicts_with = "reset")]
    set: Option<PathBuf>,
    /// Remove all offsets, so that the connector starts from the beginning
    #[arg(long)]
    reset: bool,
}

impl Offsets {
    pub(super) fn run(self, context: &Context) -> Outcome {
        let Connector { name, worker } = &self.connector;
        let (api, path, shown) = (worker.api()?, connector_path(name) + "/offsets", printable(name));
        let (method, body, verb, done) = match &self.set {
            Some(file) => (Method::PATCH, Some(read(file)?), "change", "Changed"),
            None if self.reset => (Method::DELETE, None, "reset", "Reset"),
            None => {
                show(
                    context,
                    &api.call(&format!("cannot read the offsets of {shown}"), Method::GET, &path, None)?,
                );
                return Ok(());
            }
        };
        let result = api.call(&format!("cannot {verb} the offsets of {shown}"), method, &path, body.as_ref());
        let result = result.map_err(|failure| match failure.why.contains("STOPPED") {
            true => failure.next("run `klamm connect stop` first"),
            false => failure,
        })?;
        report(context, &result, &format!("{done} the offsets of {shown}."));
        Ok(())
    }
}

fn read(path: &Path) -> Result<Value, Failure> {
    serde_json::from_str(&file::read_text(path)?).map_err(|error| {
        Failure::new(
            Exit::Usage,
            format!("cannot use {}", file::shown(path)),
            format!("it is not valid JSON: {error}"),
        )
    })
}

fn show(context: &Context, response: &Value) {
    if context.is_json() {
        return print_json(response);
    }
    let offsets = items(&response["offsets"]);
    let is_sink = !offsets.is_empty() && offsets.iter().all(|it| it["offset"]["kafka_offset"].is_number());
    let (headers, pointers): (&[&str], &[&str]) = if is_sink {
        (
            &["TOPIC", "PARTITION", "OFFSET"],
            &["/partition/kafka_topic", "/partition/kafka_partition", "/offset/kafka_offset"],
        )
    } else {
        (&["PARTITION", "OFFSET"], &["/partition", "/offset"])
    };
    let row =
        |offset: &Value| pointers.iter().map(|at| cell(offset.pointer(at).unwrap_or(&Value::Null))).collect();
    print_table(context, headers, offsets.iter().map(row).collect());
}
