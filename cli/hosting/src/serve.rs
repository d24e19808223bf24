//! What the `serve` commands of all services share: their options, their configuration, and running until a signal.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::path::PathBuf;
use std::pin::Pin;
use std::str::FromStr;

use clap::Args;
use klamm_cli_common::client_properties::ClientProperties;
use klamm_cli_common::connection::ClusterOptions;
use klamm_cli_common::context::Context;
use klamm_cli_common::environment;
use klamm_cli_common::exit::{Exit, Failure, Outcome};
use klamm_cli_common::jaas::JaasFile;
use klamm_cli_common::logging::say;
use klamm_cli_common::properties::Properties;
use klamm_cli_common::render::{print_json, print_line};
use klamm_cli_common::secrets::check_swallowed;
pub use klamm_cli_common::settings::failure as settings_failure;
use klamm_cli_common::stopping::StopRequest;
use klamm_common::properties::Property;
use klamm_host::{Builder, Cluster, Host, Listener, Restart, Settings};
use klamm_net_client::config;
use klamm_net_client::config::java_options::{self, Features};
use klamm_net_client::java::Options;
use klamm_service::Service;
use serde_json::json;
use tokio::task::JoinSet;

/// The product whose files and variables a service accepts.
#[derive(Clone, Copy, Debug)]
pub struct Product {
    /// The name in messages, such as `schema registry`.
    pub name: &'static str,
    /// The prefix of its variables, such as `SCHEMA_REGISTRY_`.
    pub variables: &'static str,
    /// The key that `--bootstrap-server` sets.
    pub bootstrap_key: &'static str,
    /// The port if neither `listeners` nor `--listen` is given.
    pub port: u16,
}

/// The options of a `serve` command.
#[derive(Clone, Debug, Default, Args)]
pub struct ServeOptions {
    /// Brokers to connect to [default: 127.0.0.1:9092]
    #[arg(short = 'b', long = "bootstrap-server", value_name = "HOST:PORT,...")]
    pub brokers: Option<String>,
    /// Address to listen on, with `https://` for TLS
    #[arg(long, value_name = "HOST:PORT")]
    pub listen: Option<String>,
    /// A properties file
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Also read settings from environment variables, as container images do. They override --config
    #[arg(long)]
    pub config_from_env: bool,
    /// Validate the configuration and exit
    #[arg(long)]
    pub check: bool,
}

/// The properties of a service. The service takes its own, and the host gets the rest.
pub struct Configuration {
    product: Product,
    values: BTreeMap<String, String>,
    /// A container listens on every interface, because nothing else can reach its loopback address.
    default_host: &'static str,
    features: Features,
    /// Whether the service has an identity of its own in Kafka.
    has_identity: bool,
    peer_tokens: Vec<(String, std::sync::Arc<klamm_net_client::bearer::Bearer>)>,
}

impl ServeOptions {
    /// Reads the file, the variables and the options, each of which overrides the one before.
    ///
    /// # Errors
    /// The file cannot be read, or a config provider has no value.
    pub fn load(&self, product: Product) -> Result<Configuration, Failure> {
        let mut entries = self.config.as_deref().map(Properties::parse).transpose()?.unwrap_or_default();
        if self.config_from_env {
            let variables = environment::prefixed(product.variables)?;
            entries.extend(variables.into_iter().map(|(key, value)| Property { key, value, line: 0 }));
        }
        let name = self.config.as_ref().map_or("the environment".into(), |file| file.display().to_string());
        let properties = Properties::resolved(name, entries)?;
        check_swallowed(&properties)?;
        let mut values: BTreeMap<_, _> =
            properties.pairs().map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
        if let Some(brokers) = &self.brokers {
            values.insert(product.bootstrap_key.into(), brokers.clone());
        }
        if let Some(listen) = &self.listen {
            let is_tls = values.get("listeners").is_some_and(|urls| urls.to_lowercase().contains("https://"));
            let scheme = if listen.contains("://") {
                ""
            } else if is_tls {
                "https://"
            } else {
                "http://"
            };
            values.insert("listeners".into(), format!("{scheme}{listen}"));
        }
        let default_host = if self.config_from_env { "0.0.0.0" } else { "127.0.0.1" };
        Ok(Configuration {
            product,
            values,
            default_host,
            features: Features::default(),
            has_identity: false,
            peer_tokens: Vec::new(),
        })
    }

    /// Runs one or more hosts until a signal arrives or one of them ends. With `--check` it only reports success.
    ///
    /// # Errors
    /// A host does not start, or fails.
    pub fn run(&self, context: &Context, product: Product, hosts: Vec<StartHost>) -> Outcome {
        if self.check {
            match context.is_json() {
                true => print_json(&json!({"valid": true})),
                false => print_line(&format!("The configuration of the {} is valid.", product.name)),
            }
            return Ok(());
        }
        let stop = StopRequest::without_deadline();
        let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
        let runtime = runtime.map_err(|error| Failure::new(Exit::Failure, "cannot start a thread", error))?;
        let outcome = runtime.block_on(supervise(hosts, &stop, product.name, context.is_json()));
        runtime.shutdown_background();
        outcome.map_err(|error| match error {
            klamm_host::Error::Settings(error) => settings_failure(error),
            error @ klamm_host::Error::Listen(..) => {
                Failure::new(Exit::Failure, format!("cannot start the {}", product.name), error)
                    .next("choose another address with --listen")
            }
            error => Failure::new(Exit::Failure, format!("the {} has stopped", product.name), error),
        })
    }
}

/// Starts a host.
pub type StartHost = Pin<Box<dyn Future<Output = Result<Host, klamm_host::Error>>>>;

/// A builder for [`ServeOptions::run`]. The service is restarted after a panic; if it halts, the process ends.
pub fn host<S: Service>(builder: Builder<S>) -> StartHost {
    Box::pin(crate::supervised(builder, Restart::AfterBug).start())
}

async fn supervise(
    hosts: Vec<StartHost>,
    stop: &StopRequest,
    name: &'static str,
    is_json: bool,
) -> Result<(), klamm_host::Error> {
    let (stop_all, stopping) = tokio::sync::watch::channel(());
    let (mut running, mut outcome) = (JoinSet::new(), Ok(()));
    for host in hosts {
        let (mut stopping, started) = (stopping.clone(), host.await);
        let Ok(mut host) = started.map_err(|error| outcome = Err(error)) else { break };
        running.spawn(async move {
            tokio::select! {
                ended = announce_and_wait(&mut host, name, is_json) => ended,
                _ = stopping.changed() => host.shutdown().await,
            }
        });
    }
    let flatten = |joined: Result<_, tokio::task::JoinError>| {
        joined.map_err(|error| klamm_host::Error::Panicked(error.to_string()))?
    };
    if outcome.is_ok() {
        tokio::select! {
            Some(ended) = running.join_next() => outcome = flatten(ended),
            () = stop.requested() => {}
        }
    }
    drop(stop_all);
    while let Some(ended) = running.join_next().await {
        outcome = outcome.and(flatten(ended));
    }
    outcome
}

async fn announce_and_wait(host: &mut Host, name: &str, is_json: bool) -> Result<(), klamm_host::Error> {
    if tokio::time::timeout(std::time::Duration::from_secs(5), host.ready()).await.is_err() {
        say(&format!("The {name} is waiting for its Kafka cluster."));
    }
    host.ready().await?;
    match (is_json, host.url()) {
        (true, url) => print_line(&json!({"ready": true, "url": url}).to_string()),
        (false, Some(url)) => print_line(&format!("The {name} is ready on {url}")),
        (false, None) => print_line(&format!("The {name} is ready.")),
    }
    host.ended().await
}

impl Configuration {
    /// The properties that have not been taken.
    pub fn values(&mut self) -> &mut BTreeMap<String, String> {
        &mut self.values
    }

    /// Removes a key. An empty value counts as none.
    pub fn take(&mut self, key: &str) -> Option<String> {
        self.values.remove(key).filter(|value| !value.is_empty())
    }

    /// Removes a key, and parses its value.
    ///
    /// # Errors
    /// The value is invalid.
    pub fn take_parsed<T: FromStr<Err: Display>>(&mut self, key: &str) -> Result<Option<T>, Failure> {
        let parse =
            |text: String| text.parse().or_else(|error| text.to_lowercase().parse().map_err(|_| error));
        self.take(key).map(parse).transpose().map_err(|error| invalid(key, error))
    }

    /// An interceptor may encrypt or filter records. Only those for monitoring can be left out.
    ///
    /// # Errors
    /// A client has another one.
    #[doc(hidden)]
    pub fn refuse_interceptors(&self) -> Result<(), Failure> {
        let is_needed = |class: &str| !class.trim().is_empty() && !class.contains("Monitoring");
        let mut lists = self.values.iter().filter(|(key, _)| key.ends_with("interceptor.classes"));
        lists
            .find(|(_, classes)| classes.split(',').any(is_needed))
            .map_or(Ok(()), |(key, _)| Err(invalid(key, "Java classes cannot be loaded")))
    }

    /// Whether the cluster's users and ACLs are to govern the service.
    #[doc(hidden)]
    pub fn is_by_cluster(&self) -> bool {
        self.values
            .get("authentication.method")
            .is_some_and(|method| method.trim().eq_ignore_ascii_case("CLUSTER"))
    }

    /// Warns if every caller would use the service's Kafka permissions, and no setting says that this is intended.
    #[doc(hidden)]
    pub fn warn_if_open(&self) {
        let is_decided = self
            .values
            .keys()
            .any(|key| key == "authentication.method" || key.starts_with("ssl.client.auth"));
        if self.has_identity && !is_decided {
            say(&format!(
                "warning: the {} authenticates with Kafka, but its API is open, so every caller uses its permissions: set \
                 authentication.method=CLUSTER, or NONE if that is intended",
                self.product.name
            ));
        }
    }

    /// Takes the OAuth client credentials for the registry, under the names of Confluent's clients behind one of the prefixes.
    ///
    /// # Errors
    /// They are incomplete.
    #[doc(hidden)]
    pub fn take_registry_oauth(&mut self, url_key: &str, prefixes: &[&str]) -> Result<(), Failure> {
        const KEYS: [(&str, &str); 4] = [
            ("issuer.endpoint.url", "token.endpoint.url"),
            ("client.id", "client.credentials.client.id"),
            ("client.secret", "client.credentials.client.secret"),
            ("scope", "scope"),
        ];
        let key = |prefix: &str, name: &str| format!("{prefix}bearer.auth.{name}");
        let is_chosen = |prefix: &&&str| {
            self.values
                .get(&key(prefix, "credentials.source"))
                .is_some_and(|source| source.trim() == "OAUTHBEARER")
        };
        let Some(prefix) = prefixes.iter().find(is_chosen) else { return Ok(()) };
        self.take(&key(prefix, "credentials.source"));

        let mut pairs = vec![
            ("security.protocol".into(), "SASL_PLAINTEXT".into()),
            ("sasl.mechanism".into(), "OAUTHBEARER".into()),
        ];
        for (name, of_kafka) in KEYS {
            match self.take(&key(prefix, name)) {
                Some(value) => pairs.push((format!("sasl.oauthbearer.{of_kafka}"), value)),
                None if name == "scope" => {}
                None => return Err(invalid(&key(prefix, name), "OAUTHBEARER needs it")),
            }
        }
        let bearer = ClientProperties::given(pairs)?.bearer()?.expect("the mechanism is OAUTHBEARER");
        let urls =
            self.values.get(url_key).ok_or_else(|| invalid(url_key, "OAUTHBEARER needs it"))?.split(',');
        self.peer_tokens
            .extend(urls.map(|url| (url.trim().trim_end_matches('/').to_owned(), bearer.clone())));
        Ok(())
    }

    /// Removes the keys that `select` accepts.
    pub fn take_matching(&mut self, select: impl Fn(&str) -> bool) -> Vec<(String, String)> {
        self.values.extract_if(.., |key, _| select(key)).collect()
    }

    /// Removes the keys with a prefix, and returns them without it.
    pub fn take_prefixed(&mut self, prefix: &str) -> Vec<(String, String)> {
        let pairs = self.take_matching(|key| key.starts_with(prefix)).into_iter();
        pairs.map(|(key, value)| (key[prefix.len()..].to_owned(), value)).collect()
    }

    /// The cluster that Kafka's client properties describe. The product's bootstrap key, if it has not been taken, overrides
    /// their `bootstrap.servers`. Keys without effect are reported.
    ///
    /// # Errors
    /// A property is invalid.
    pub fn cluster(&mut self, mut pairs: Vec<(String, String)>) -> Result<Cluster, Failure> {
        pairs.extend(
            self.take(self.product.bootstrap_key).map(|servers| ("bootstrap.servers".into(), servers)),
        );
        let properties = ClientProperties::read(None, &pairs)?;
        let protocol = properties.security_protocol()?;
        self.features.tls |= protocol.uses_tls();
        self.features.sasl |= protocol.uses_sasl();
        self.has_identity |= protocol.uses_sasl()
            || protocol.uses_tls() && pairs.iter().any(|(key, _)| key.starts_with("ssl.keystore."));
        let options = ClusterOptions::of(properties.get("bootstrap.servers").unwrap_or("127.0.0.1:9092"))
            .with(properties)?;
        let properties: &config::ClientProperties = &options.properties;
        Cluster::with_properties(options.addresses()?, properties).map_err(settings_failure)
    }

    /// The host's settings, from the keys that remain. Keys without effect are reported.
    ///
    /// # Errors
    /// A value is invalid, or a security setting would have no effect.
    pub fn settings(mut self) -> Result<Settings, Failure> {
        let port = self.take_parsed("port")?.unwrap_or(self.product.port);
        let host_name = self.take("host.name");
        // The start scripts of Confluent's services pass their own variable to Java, in place of Kafka's.
        let own = format!("{}OPTS", self.product.variables);
        let variable = |name: &str| {
            std::env::var(&own).ok().filter(|_| name == "KAFKA_OPTS").or_else(|| std::env::var(name).ok())
        };
        let options = Options::read(true, variable);
        let jaas = JaasFile::named_by(&options)?;
        let pairs = self.values.iter().map(|(key, value)| (key.as_str(), value.as_str()));
        let (mut settings, ignored) =
            Settings::from_properties(pairs, jaas.as_deref()).map_err(settings_failure)?;
        ignored.iter().for_each(|key| say(&format!("warning: the setting {key} has no effect")));
        if settings.listeners.is_empty() {
            settings.listeners.push(Listener::http(self.default_host, port));
        }
        if let (None, Some(host), first) = (&settings.advertised, host_name, &settings.listeners[0]) {
            if first.port == 0 {
                return Err(invalid("host.name", "the first listener needs a fixed port"));
            }
            let mut advertised = first.clone();
            advertised.host = host;
            settings.advertised = Some(advertised);
        }
        settings.peer_tokens = self.peer_tokens;
        if settings.authentication.is_by_cluster() {
            if !self.has_identity {
                return Err(invalid(
                    "authentication.method",
                    "CLUSTER needs a Kafka listener that authenticates its clients",
                )
                .next("set security.protocol and the service's own credentials"));
            }
            let is_local = |host: &str| {
                host == "localhost" || host.parse().is_ok_and(|ip: std::net::IpAddr| ip.is_loopback())
            };
            if settings.listeners.iter().any(|listener| !listener.is_tls && !is_local(&listener.host)) {
                say("warning: callers send their Kafka credentials to a listener without TLS");
            }
        }
        self.features.tls |= settings.listeners.iter().any(|listener| listener.is_tls);
        java_options::check(&options, self.features).map_err(settings_failure)?;
        Ok(settings)
    }
}

/// The failure for an invalid value.
pub fn invalid(key: &str, why: impl Display) -> Failure {
    Failure::new(Exit::Usage, format!("cannot use the setting {key}"), why)
}
