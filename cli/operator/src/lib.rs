//! `klamm operator`.

#![forbid(unsafe_code)]

mod calls;
mod credentials;

use std::path::PathBuf;
use std::sync::Arc;

use clap::{Args, Subcommand};
use klamm_cli_common::context::Context;
use klamm_cli_common::exit::{Exit, Failure, Outcome};
use klamm_cli_common::render::print_line;
use klamm_cli_common::stopping::StopRequest;
use klamm_cli_hosting::serve::settings_failure;
use klamm_host::{Builder, Host, Settings};
use klamm_operator::{Config, Operator};
use serde_json::json;

use credentials::Credentials;

const EXAMPLES: &str = "\
Examples:
  klamm operator --image klamm:0.1.0                                 # in a Pod, for its own namespace
  klamm operator --image klamm:0.1.0 --all-namespaces --listen 0.0.0.0:8080
  klamm operator --image klamm:0.1.0 --kubeconfig ~/.kube/config --namespace kafka,staging";

/// The operator's command.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run the Kubernetes operator for Strimzi's resources
    #[command(after_help = EXAMPLES)]
    Operator(Options),
}

/// The options of `klamm operator`.
#[derive(Debug, Args)]
pub struct Options {
    /// Klamm's container image, for resources that name no image
    #[arg(long, value_name = "IMAGE", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    image: String,
    /// The imagePullPolicy of the Pods
    #[arg(long, value_name = "POLICY", value_parser = ["Always", "IfNotPresent", "Never"])]
    image_pull_policy: Option<String>,
    /// A kubeconfig file [default: $KUBECONFIG, or else the service account of the Pod]
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
    /// The context in the kubeconfig [default: its current one]
    #[arg(long, value_name = "NAME")]
    context: Option<String>,
    /// The namespaces to manage [default: that of the service account or the context]
    #[arg(short, long, value_name = "NAME,...", value_delimiter = ',', value_parser = parse_name)]
    namespace: Vec<String>,
    /// Manage all namespaces
    #[arg(short = 'A', long, conflicts_with = "namespace")]
    all_namespaces: bool,
    /// The Lease that elects one active operator, in the namespace of the service account or the context
    #[arg(long, value_name = "NAME", default_value = "klamm-operator", value_parser = parse_name)]
    lease: String,
    /// Use no Lease. Only one operator may then run
    #[arg(long, conflicts_with = "lease")]
    no_leader_election: bool,
    /// The DNS domain of the Kubernetes cluster
    #[arg(long, value_name = "DOMAIN", default_value = "cluster.local", value_parser = parse_name)]
    dns_domain: String,
    /// The interval at which unchanged resources are reconciled
    #[arg(long, value_name = "SECONDS", default_value_t = 120, value_parser = clap::value_parser!(u32).range(1..=86_400))]
    resync_interval: u32,
    /// Serve /healthz, /readyz and /metrics at this address
    #[arg(long, value_name = "HOST:PORT")]
    listen: Option<String>,
}

fn parse_name(text: &str) -> Result<String, &'static str> {
    let is_valid = |it: char| it.is_ascii_lowercase() || it.is_ascii_digit() || "-.".contains(it);
    match text.starts_with(char::is_alphanumeric) && text.chars().all(is_valid) {
        true => Ok(text.to_owned()),
        false => Err("expected lower-case letters, digits, hyphens and dots"),
    }
}

impl Command {
    /// Runs the operator until a signal arrives.
    ///
    /// # Errors
    /// The credentials or the options cannot be used.
    pub fn run(self, context: &Context) -> Outcome {
        let Self::Operator(options) = self;
        let credentials = Credentials::find(options.kubeconfig.clone(), options.context.as_deref())?;
        let (config, settings) = (options.config(&credentials), options.settings(&credentials)?);
        let token = Arc::new(credentials.token);
        let builder = Host::builder("operator", settings, move |cx| Operator::new(cx, config.clone()))
            .calls(move |call| calls::execute(call, token.clone()));
        let stop = StopRequest::without_deadline();
        let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
        let runtime = runtime.map_err(|error| Failure::new(Exit::Failure, "cannot start a thread", error))?;
        let outcome = runtime.block_on(supervise(builder, &stop, context.is_json()));
        runtime.shutdown_background();
        outcome.map_err(|error| match error {
            klamm_host::Error::Settings(error) => settings_failure(error),
            error => Failure::new(Exit::Failure, "cannot run the operator", error),
        })
    }
}

impl Options {
    fn config(&self, credentials: &Credentials) -> Config {
        let mut config = Config::new(credentials.server.trim_end_matches('/'), &self.image);
        config.namespaces.clone_from(&self.namespace);
        config.namespaces.sort();
        config.namespaces.dedup();
        if config.namespaces.is_empty() && !self.all_namespaces {
            config.namespaces.push(credentials.namespace.clone());
        }
        config.image_pull_policy.clone_from(&self.image_pull_policy);
        config.dns_domain.clone_from(&self.dns_domain);
        config.lease =
            (!self.no_leader_election).then(|| (credentials.namespace.clone(), self.lease.clone()));
        config.identity = std::env::var("HOSTNAME").unwrap_or(config.identity);
        config.timing.resync_ms = self.resync_interval * 1000;
        config
    }

    fn settings(&self, credentials: &Credentials) -> Result<Settings, Failure> {
        let listener = self.listen.as_ref().map(|address| format!("http://{address}"));
        let pairs = credentials.tls.iter().map(|(key, value)| (*key, value.as_str()));
        let pairs = pairs.chain(listener.as_deref().map(|url| ("listeners", url)));
        Ok(Settings::from_properties(pairs, None).map_err(settings_failure)?.0)
    }
}

async fn supervise(
    builder: Builder<Operator>,
    stop: &StopRequest,
    is_json: bool,
) -> Result<(), klamm_host::Error> {
    let mut host = builder.start().await?;
    let run = async {
        host.ready().await?;
        match is_json {
            true => print_line(&json!({"ready": true, "url": host.url()}).to_string()),
            false => print_line("The operator is watching its resources."),
        }
        host.ended().await
    };
    tokio::select! {
        ended = run => ended,
        () = stop.requested() => host.shutdown().await,
    }
}
