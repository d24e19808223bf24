//! `klamm serve --with`: services in the broker's process. They start after the broker is ready, and stop before it.
//!
//! **Invariant:** once a service has started, nothing that it does stops the broker. Its host restarts it.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use klamm_cli_common::discovery;
use klamm_cli_common::services::registered;
pub use klamm_cli_common::services::{Entry, Error, Place, Started, Starting, register};

use klamm_net::services::ServiceHealth;
use klamm_wire::Str;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinHandle;

use super::protection::Protection;
use super::signals::Signals;
use crate::connection::ClusterOptions;
use crate::console;
use crate::exit::{Exit, Failure, Outcome};

/// A service that has started.
struct Running {
    name: &'static str,
    url: String,
    /// Dropping it starts the shutdown.
    stop: oneshot::Sender<()>,
    ended: JoinHandle<Result<(), Error>>,
}

impl Running {
    fn watch(name: &'static str, started: Started) -> Self {
        let Started { url, stop, health, ended, .. } = started;
        let (alive, until_ended) = watch::channel(ServiceHealth::default());
        klamm_net::services::add(name, health.unwrap_or(until_ended));

        let ended = tokio::spawn(async move {
            let _alive = alive;
            ended.await.inspect_err(|error| tracing::error!(service = name, %error, "the service has ended"))
        });
        Self { name, url, stop, ended }
    }
}

/// The services of one `klamm serve`.
pub(super) struct Services {
    /// With host and port, in the order of the table.
    chosen: Vec<(&'static Entry, String, u16)>,
    running: Vec<Running>,
    /// The first failure.
    outcome: Outcome,
    /// The broker whose setting lists the services, and how to reach it once it does.
    node: i32,
    cluster: Option<ClusterOptions>,
    directories: Vec<String>,
    pub(super) demo: Option<fn(Place) -> Starting>,
    pub(super) protection: Protection,
    /// With `--secure`: the option with which commands connect.
    pub(super) client_option: Option<String>,
}

impl Services {
    /// Reads the values of `--with`.
    pub(super) fn choose(with: &[String], protection: Protection) -> Result<Self, Failure> {
        let table = registered().unwrap_or_default();
        let refuse = |why: String, next: &str| Failure::new(Exit::Usage, "cannot use --with", why).next(next);
        let mut addresses: Vec<Option<(String, u16)>> = vec![None; table.len()];
        let mut wants_all = false;
        for text in with.iter().map(|text| text.trim()) {
            if text == "all" && !table.is_empty() {
                wants_all = true;
                continue;
            }
            let (name, address) =
                text.split_once('=').map_or((text, None), |(name, rest)| (name, Some(rest)));
            let Some(index) = table.iter().position(|entry| entry.name == name) else {
                return Err(refuse(unknown(name, table), next_step(table)));
            };
            let address = match address {
                None => loopback(&table[index]),
                Some(text) => {
                    super::host_and_port(text).filter(|(host, _)| !host.is_empty()).ok_or_else(|| {
                        let example = format!("try --with {name}=127.0.0.1:{}", table[index].default_port);
                        refuse(format!("'{}' is not in the form HOST:PORT", text.escape_debug()), &example)
                    })?
                }
            };
            if addresses[index].replace(address).is_some() {
                return Err(refuse(format!("{name} is named twice"), "name each service once"));
            }
        }
        if !with.is_empty() && !protection.admits_services() {
            let why = "services in this process need a broker whose first client listener uses PLAINTEXT, or one \
                       that authenticates with SASL on its inter-broker listener";
            return Err(refuse(why.into(), "use --secure, or run the service in its own process"));
        }
        let chosen = table.iter().zip(addresses).filter_map(|(entry, address)| {
            let (host, port) = address.or_else(|| wants_all.then(|| loopback(entry)))?;
            Some((entry, host, port))
        });
        Ok(Self {
            chosen: chosen.collect(),
            running: Vec::new(),
            outcome: Ok(()),
            protection,
            client_option: None,
            node: 0,
            cluster: None,
            directories: Vec::new(),
            demo: None,
        })
    }

    pub(super) fn configure(
        self,
        node: i32,
        directories: Vec<String>,
        has_demo: bool,
    ) -> Result<Self, Failure> {
        let demo = klamm_cli_common::services::DEMO.get().copied().filter(|_| has_demo);
        if has_demo && demo.is_none() {
            return Err(Failure::new(
                Exit::Usage,
                "cannot use --demo",
                "this binary lacks the registry, Connect or SQL",
            ));
        }
        if !directories.is_empty() && self.chosen.iter().all(|(entry, ..)| entry.name != "connect") {
            return Err(Failure::new(Exit::Usage, "cannot use --allow-directory", "it is for connectors")
                .next("add --with connect"));
        }
        Ok(Self { node, directories, demo, ..self })
    }

    async fn announce(&self, services: Vec<(&'static str, String)>) -> bool {
        let (Some(cluster), node) = (self.cluster.clone(), self.node) else { return true };
        tokio::task::spawn_blocking(move || discovery::announce(&cluster, node, &services))
            .await
            .unwrap_or(false)
    }

    async fn start_demo(&mut self, brokers: Vec<(Str, u16)>) -> Outcome {
        let Some(start) = self.demo else { return Ok(()) };
        let mut place = Place::new("demo", String::new(), 0);
        (place.brokers, place.services) = (brokers, self.urls());
        let Started { url, stop, ended, .. } = start(place)
            .await
            .map_err(|error| Failure::new(Exit::Failure, "cannot start the demo", error))?;
        self.running.push(Running { name: "demo", url, stop, ended: tokio::spawn(ended) });
        Ok(())
    }

    /// Starts the services, as many at the same time as possible. Returns `false` after a failure or a signal.
    pub(super) async fn start(
        &mut self,
        brokers: impl IntoIterator<Item = SocketAddr>,
        signals: &mut Signals,
    ) -> bool {
        let brokers: Vec<(Str, u16)> = brokers.into_iter().map(reachable).collect();
        let chosen = std::mem::take(&mut self.chosen);
        let started =
            self.protection.start(brokers, chosen.iter().map(|(entry, ..)| entry.name).collect()).await;
        let Ok((brokers, securities)) = started.map_err(|failure| self.outcome = Err(failure)) else {
            return false;
        };
        let scheme = securities.first().map_or("http", |security| security.scheme());
        let trust = securities.first().into_iter().flat_map(|security| security.tls());
        let trust: Vec<_> = trust.filter(|(key, _)| key.starts_with("ssl.truststore.")).cloned().collect();
        let mut securities = securities.into_iter();

        // The services after the registry may need it at once, and a URL that cannot be predicted is known after the start.
        let batches = chosen.split_inclusive(|(entry, host, port)| {
            entry.name == "registry" || predicted_url(scheme, host, *port).is_none()
        });
        for batch in batches {
            let (mut services, mut starting) = (self.urls(), Vec::new());
            for (entry, host, port) in batch {
                let (name, port) = (entry.name, *port);
                let mut place = Place::new(name, host.clone(), port);
                (place.brokers, place.services) = (brokers.clone(), services.clone());
                (place.security, place.directories) = (securities.next(), self.directories.clone());
                starting.push((name, tokio::spawn((entry.start)(place))));
                services.extend(predicted_url(scheme, host, port).map(|url| (name, url)));
            }
            for (name, task) in starting {
                tokio::select! {
                    joined = task => self.add(name, &trust, joined.unwrap_or_else(|error| Err(error.into()))),
                    () = signals.next() => return false,
                }
            }
            if self.outcome.is_err() {
                return false;
            }
        }
        self.cluster = self.protection.client(&brokers).filter(|_| !self.running.is_empty());
        if !self.announce(self.urls()).await {
            tracing::warn!("cannot set klamm.services, so commands need the URLs of the services");
        }
        let demo = tokio::select! {
            outcome = self.start_demo(brokers) => outcome,
            () = signals.next() => return false,
        };
        self.outcome = demo
            .and_then(|()| self.protection.publish(&self.urls()))
            .map(|option| self.client_option = option);
        self.outcome.is_ok()
    }

    pub(super) fn start_validation(&self) {
        self.protection.validation.start(self.chosen.iter().any(|(entry, ..)| entry.name == "registry"));
    }

    /// Records the result of a start.
    fn add(&mut self, name: &'static str, trust: &[(String, String)], started: Result<Started, Error>) {
        let outcome = match started {
            Ok(started) => {
                if name == "registry" {
                    self.protection.validation.on_registry(
                        &started.url,
                        trust,
                        self.protection.security().as_ref(),
                    );
                }
                let announced = console::announce(name, &started.url, trust);
                self.running.push(Running::watch(name, started));
                announced
            }
            Err(error) => Err(Failure::new(Exit::Failure, format!("cannot start the service {name}"), error)
                .next(format!("--with {name}=HOST:PORT sets its address"))),
        };
        if self.outcome.is_ok() {
            self.outcome = outcome;
        }
    }

    /// The names and URLs of the running services.
    pub(super) fn urls(&self) -> Vec<(&'static str, String)> {
        self.running
            .iter()
            .filter(|running| !running.url.is_empty())
            .map(|running| (running.name, running.url.clone()))
            .collect()
    }

    /// Stops the services, the last one first. Returns the first failure since their start.
    pub(super) async fn stop(mut self) -> Outcome {
        self.announce(Vec::new()).await;
        while let Some(Running { name, stop, ended, .. }) = self.running.pop() {
            drop(stop);
            let stopped =
                ended.await.unwrap_or_else(|error| Err(error.into())).map_err(|error| failed(name, &error));
            self.outcome = self.outcome.and(stopped);
        }
        if let Some(log) = klamm_audit::installed() {
            log.flush().await;
        }
        self.outcome
    }
}

/// The URL that a service on this address will have, if that is certain.
fn predicted_url(scheme: &str, host: &str, port: u16) -> Option<String> {
    (host == "127.0.0.1" && port != 0).then(|| format!("{scheme}://{host}:{port}"))
}

fn failed(name: &str, error: &Error) -> Failure {
    Failure::new(Exit::Failure, format!("the service {name} has failed"), error)
}

fn loopback(entry: &Entry) -> (String, u16) {
    (Ipv4Addr::LOCALHOST.to_string(), entry.default_port)
}

/// The address under which this process reaches one of its own listeners.
fn reachable(address: SocketAddr) -> (Str, u16) {
    let ip = match address.ip() {
        IpAddr::V4(Ipv4Addr::UNSPECIFIED) | IpAddr::V6(Ipv6Addr::UNSPECIFIED) => Ipv4Addr::LOCALHOST.into(),
        ip => ip,
    };
    (ip.to_string().into(), address.port())
}

fn unknown(name: &str, table: &[Entry]) -> String {
    let names: Vec<&str> = table.iter().map(|entry| entry.name).collect();
    match &names[..] {
        [] => "this binary has no services".to_owned(),
        _ => format!("this binary has no service '{}', only {}", name.escape_debug(), names.join(", ")),
    }
}

fn next_step(table: &[Entry]) -> &'static str {
    match (registered(), table) {
        (None, _) => "build it with the Cargo feature `services`",
        (_, []) => "remove the option",
        _ => "name one of these, or all",
    }
}
