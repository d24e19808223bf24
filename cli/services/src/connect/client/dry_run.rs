//! `klamm connect dry-run`.

use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use clap::Args;
use klamm_cli_common::connection::ClusterOptions;
use klamm_cli_common::context::Context;
use klamm_cli_common::exit::{Exit, Failure, Outcome};
use klamm_cli_common::logging::say;
use klamm_cli_common::properties::Properties;
use klamm_cli_common::render::{counted, print_line};
use klamm_connect_api::Config;
use klamm_connect_transforms::{self as transforms, Plugin};
use serde_json::{Value, json};

use super::pipeline::{Mode, Pipeline, Trace};
use super::samples::{self, Lines, Sample};
use super::{file, printable};
use crate::http::Http;

const REGISTRY_TIMEOUT: Duration = Duration::from_secs(30);

/// The options of `klamm connect dry-run`.
#[derive(Debug, Args)]
pub struct DryRun {
    /// The connector's configuration, as JSON or properties
    file: PathBuf,
    /// Sample values, one on each line; - is stdin [default: the first records of the sink's topics]
    #[arg(long, value_name = "FILE")]
    input: Option<PathBuf>,
    /// The lines are whole records, as `klamm consume -o json` prints them
    #[arg(long, requires = "input")]
    records: bool,
    /// The topic of the samples [default: the connector's]
    #[arg(long)]
    topic: Option<String>,
    /// The number of samples [default: 5 from a topic, all from --input]
    #[arg(short = 'n', long, value_parser = clap::value_parser!(u64).range(1..))]
    count: Option<u64>,
    /// The worker's properties, for its converters [default: string keys, and JSON values without schemas]
    #[arg(long, value_name = "FILE")]
    worker_config: Option<PathBuf>,
    /// Print only the results, as the connector's converters write them
    #[arg(long)]
    converted: bool,
    #[command(flatten)]
    cluster: ClusterOptions,
}

impl DryRun {
    pub(super) fn run(self, context: &Context) -> Outcome {
        if self.input.as_ref() == Some(&self.file) {
            return Err(Failure::new(
                Exit::Usage,
                "cannot use --input",
                "the configuration is read from the same place",
            ));
        }
        let connector = file::read(&self.file)?.config;
        let mut pipeline = self.pipeline(&connector)?;
        let (mut seen, mut failed) = (0_u64, 0_u64);
        let mut take = |sample: Sample| {
            let trace = pipeline.run(&sample);
            (seen, failed) = (seen + 1, failed + u64::from(trace.after.is_err()));
            print(context, &sample, trace);
        };
        let topics = self.topics(&connector);
        match &self.input {
            Some(file) => {
                let topic = topics.first().map_or("sample", String::as_str).into();
                let timestamp = SystemTime::UNIX_EPOCH.elapsed().map_or(0, |time| time.as_millis() as i64);
                Lines { file, has_records: self.records, topic, timestamp }
                    .read(self.count.unwrap_or(u64::MAX), &mut take)?;
            }
            None if topics.is_empty() || !is_sink(&connector) => {
                let why = "only a sink's topics can provide them, and they must be known by name";
                return Err(Failure::new(Exit::Usage, "there are no sample records", why)
                    .next("use --input, or --topic for a sink"));
            }
            None => samples::from_topics(&self.cluster, &topics, self.count.unwrap_or(5), &mut take)?,
        }
        match (seen, failed) {
            (0, _) => Err(Failure::new(
                Exit::Failure,
                "there are no sample records",
                "the topics or the input are empty",
            )),
            (_, 0) => Ok(()),
            _ => Err(Failure::new(
                Exit::Violation,
                "the dry run failed",
                format!("{failed} of {} cannot be processed", counted(seen, "record")),
            )),
        }
    }

    fn pipeline(&self, connector: &Config) -> Result<Pipeline, Failure> {
        let shown = file::shown(&self.file);
        transforms::warnings(connector)
            .iter()
            .for_each(|warning| say(&format!("warning: {}", printable(&warning.message))));
        let mut worker = super::pipeline::default_converters();
        if let Some(file) = &self.worker_config {
            worker = Properties::read(file)?.pairs().map(|(key, value)| (key.into(), value.into())).collect();
        }
        let uses_registry = ["key.converter", "value.converter"].into_iter().any(|key| {
            connector
                .get(key)
                .or(worker.get(key))
                .and_then(|class| Plugin::find(class.trim()))
                .is_some_and(|it| it.uses_registry())
        });
        if self.converted && uses_registry {
            return Err(Failure::new(
                Exit::Usage,
                "cannot use --converted",
                "the converters would register schemas",
            ));
        }
        // The values of a source have not been through a converter yet.
        let guesses = !is_sink(connector) && !self.records;
        let pipeline = Pipeline::new(
            &worker,
            connector,
            Http::new(Vec::new(), REGISTRY_TIMEOUT)?,
            Mode { is_sink: is_sink(connector), guesses, converts: self.converted },
        );
        pipeline.map_err(|error| {
            Failure::new(Exit::Violation, format!("{shown} is not valid"), printable(&error.message))
        })
    }

    fn topics(&self, connector: &Config) -> Vec<String> {
        let own = ["topics", "topic", "kafka.topic"].into_iter().find_map(|key| connector.get(key));
        let names = self.topic.as_ref().or(own).into_iter().flat_map(|list| list.split(',')).map(str::trim);
        names.filter(|name| !name.is_empty()).map(str::to_owned).collect()
    }
}

fn is_sink(connector: &Config) -> bool {
    let is_mirror = connector.get("connector.class").is_some_and(|class| class.contains("Mirror"));
    !is_mirror && (connector.contains_key("topics") || connector.contains_key("topics.regex"))
}

fn print(context: &Context, sample: &Sample, Trace { before, after }: Trace) {
    let Sample { topic, partition, offset, .. } = sample;
    if context.is_json() {
        let mut line = json!({"topic": topic, "partition": partition, "offset": offset});
        if let Some(before) = before {
            line["before"] = before;
        }
        match after {
            Ok(after) => line["after"] = after.unwrap_or_default(),
            Err(failure) => {
                line["error"] = json!({"stage": failure.stage.name(), "class": failure.class, "message": failure.error.message});
            }
        }
        return print_line(&line.to_string());
    }
    print_line(&format!("{}-{}, offset {offset}", printable(topic), partition.unwrap_or_default()));
    if let Some(before) = &before {
        print_line(&format!("  before  {}", described(before)));
    }
    print_line(&match after {
        Ok(Some(after)) => format!("  after   {}", described(&after)),
        Ok(None) => "  after   filtered out".into(),
        Err(failure) => format!("  error   {}", printable(&failure.to_string())),
    });
}

fn described(record: &Value) -> String {
    let header = |header: &Value| format!(" header {}={}", super::cell(&header["name"]), header["value"]);
    let headers: String = super::connectors::items(&record["headers"]).iter().map(header).collect();
    printable(&format!(
        "topic={} key={} value={}{headers}",
        super::cell(&record["topic"]),
        record["key"],
        record["value"]
    ))
}
