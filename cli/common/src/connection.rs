//! Reaching a cluster: the options for it, and the clients of commands.

mod session;

use std::io;
use std::net::{SocketAddr, TcpStream, ToSocketAddrs as _};
use std::ops::Deref;
use std::pin::{Pin, pin};
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use clap::Args;
use klamm_client::admin::{Admin, AdminCall, AdminCommand, AdminError, AdminOutcome, AdminReply, CallId};
use klamm_client::{ClientMachine, ClusterConfig};
use klamm_common::config::SecurityProtocol;
use klamm_net_client::TokioPlatform;
use klamm_net_client::bearer::Bearer;
use klamm_net_client::client::Client;
pub use klamm_net_client::connector::entropy;
use klamm_net_client::connector::{self, Connector};
use klamm_net_client::tickets::Tickets;
use klamm_net_client::tls::{ClientTls, OverTls};
use klamm_wire::{ErrorCode, Str};

use crate::client_properties::ClientProperties;
use crate::context::GENERAL;
use crate::exit::{Exit, Failure};
use crate::logging::say;
use crate::settings::failure;
pub use session::{AdminSession, all_or_failure, split, split_named};

/// How long a command tries unless it is told otherwise.
const TIMEOUT_SECONDS: u32 = 30;
/// How often clients that go on for ever look whether anybody is there.
const LOOK: Duration = Duration::from_secs(1);
/// How long it waits for somebody to begin to listen.
const LISTENING_SECONDS: u32 = 2;
/// How long a connection may take at first. Each failure doubles it: who is far away or busy gets more.
const CONNECT_MS: u32 = 1_000;
/// How long it may take at last. Kafka's default of `socket.connection.setup.timeout.max.ms`.
const CONNECT_MAX_MS: u32 = 30_000;
/// How long the name of a host may be looked up before that is told.
const LOOKUP: Duration = Duration::from_secs(1);
/// What to do when there is no broker.
const START_ONE: &str = "start a broker with `klamm serve`, or specify one with --bootstrap-server";

/// Where the cluster is.
#[derive(Clone, Debug, Args)]
pub struct ClusterOptions {
    /// Brokers to connect to
    #[arg(
        short,
        long = "bootstrap-server",
        visible_alias = "bootstrap",
        value_name = "HOST:PORT,...",
        default_value = "127.0.0.1:9092",
        value_delimiter = ',',
        global = true,
        help_heading = GENERAL
    )]
    pub bootstrap_server: Vec<String>,
    /// Timeout in seconds [default: 30, or 2 if the connection is refused]
    #[arg(long, value_name = "SECONDS", global = true, help_heading = GENERAL)]
    timeout: Option<u32>,
    /// The addresses are those of controllers.
    #[arg(skip)]
    pub controllers: bool,
    /// A client properties file, for TLS or SASL for example
    #[arg(
        long = "command-config",
        value_name = "FILE",
        value_parser = ClientProperties::of_argument,
        default_value = "",
        hide_default_value = true,
        global = true,
        help_heading = GENERAL
    )]
    pub properties: ClientProperties,
}

impl ClusterOptions {
    /// The options as Kafka's tools take them.
    pub fn of(bootstrap_server: &str) -> Self {
        let bootstrap_server = bootstrap_server.split(',').map(|server| server.trim().to_owned()).collect();
        Self { bootstrap_server, timeout: None, controllers: false, properties: ClientProperties::default() }
    }

    /// The same for addresses of controllers.
    pub fn of_controllers(bootstrap_controller: &str) -> Self {
        Self { controllers: true, ..Self::of(bootstrap_controller) }
    }

    /// The same for a client with these settings.
    ///
    /// # Errors
    /// `default.api.timeout.ms` is no number.
    pub fn with(self, properties: ClientProperties) -> Result<Self, Failure> {
        let timeout_ms = properties.timeout_ms()?;
        Ok(Self { properties, ..self.within_ms(timeout_ms) })
    }

    /// The same, with one address to begin with.
    #[must_use]
    pub fn at(self, address: String) -> Self {
        Self { bootstrap_server: vec![address], ..self }
    }

    /// Tries for so many milliseconds, in whole seconds; as it was with `None`.
    #[must_use]
    pub fn within_ms(self, timeout_ms: Option<u32>) -> Self {
        Self { timeout: timeout_ms.map(|ms| ms.div_ceil(1000)).or(self.timeout), ..self }
    }

    /// How long to try, in milliseconds.
    pub fn timeout_ms(&self) -> u32 {
        self.timeout.unwrap_or(TIMEOUT_SECONDS).saturating_mul(1000)
    }

    /// Fails if no address has a host that is known, or if nobody listens at any of them: clients would ask again and again
    /// for the whole timeout.
    ///
    /// A broker that is about to start is given a moment. Whatever else is wrong with an address is left to the client.
    ///
    /// # Errors
    /// An address that is none, hosts that nobody knows, or all connections were refused.
    pub fn knock(&self) -> Result<(), Failure> {
        let patience = Duration::from_secs(self.timeout.unwrap_or(LISTENING_SECONDS).into());
        let doors = self.resolve()?;
        let started = Instant::now();
        while !is_open(&doors) {
            if started.elapsed() >= patience {
                let what = format!("cannot reach {}", self.shown());
                return Err(Failure::new(Exit::Unreachable, what, "connection refused").next(START_ONE));
            }
            std::thread::sleep(Duration::from_millis(100));
        }
        Ok(())
    }

    /// Where the hosts are. One that is unknown is named, and fatal only if it is the last.
    fn resolve(&self) -> Result<Vec<SocketAddr>, Failure> {
        let mut doors = Vec::new();
        let mut unknown = Vec::new();
        for (host, port) in self.addresses()? {
            match resolve(&host, port) {
                Ok(found) => doors.extend(found),
                Err(error) => unknown.push((format!("{host}:{port}"), error)),
            }
        }
        if let (true, Some((address, error))) = (doors.is_empty(), unknown.first()) {
            let next = "correct the host name, or specify a broker with --bootstrap-server";
            return Err(Failure::new(Exit::Unreachable, format!("cannot reach {address}"), error).next(next));
        }
        for (address, error) in unknown {
            say(&format!("skipping {address}: {error}"));
        }
        Ok(doors)
    }

    /// The hosts and ports of the bootstrap servers.
    ///
    /// # Errors
    /// There is no address, or one is invalid.
    pub fn addresses(&self) -> Result<Vec<(Str, u16)>, Failure> {
        let servers = self.bootstrap_server.iter().map(|server| server.trim());
        let protocol = self.properties.security_protocol()?;
        let addresses = servers.filter(|server| !server.is_empty()).map(|text| parse_address(text, protocol));
        let addresses: Vec<(Str, u16)> = addresses.collect::<Result<_, _>>()?;
        match addresses.is_empty() {
            true => Err(Failure::new(Exit::Usage, "no broker to connect to", "--bootstrap-server is empty")),
            false => Ok(addresses),
        }
    }

    /// How machines reach the cluster.
    ///
    /// # Errors
    /// An address that is none.
    pub fn config(&self, client_id: &str) -> Result<ClusterConfig, Failure> {
        let mut config = ClusterConfig {
            bootstrap: self.addresses()?,
            connection_setup_timeout_ms: CONNECT_MS,
            connection_setup_timeout_max_ms: CONNECT_MAX_MS,
            client_id: client_id.into(),
            asks_controllers: self.controllers,
            ..ClusterConfig::default()
        };
        self.properties.cluster(&mut config)?;
        Ok(config)
    }

    /// The addresses as one text, for sentences.
    pub fn shown(&self) -> String {
        self.bootstrap_server.join(",")
    }
}

/// The addresses of a host. Says so if that takes long.
fn resolve(host: &Str, port: u16) -> Result<Vec<SocketAddr>, String> {
    let (done, lookup) = mpsc::channel();
    let name = host.to_string();
    std::thread::spawn(move || {
        // Who has given up does not want to know.
        let _ = done.send((&*name, port).to_socket_addrs().map(Iterator::collect));
    });
    let found: io::Result<Vec<SocketAddr>> = lookup.recv_timeout(LOOKUP).unwrap_or_else(|_| {
        say(&format!("still resolving the host name {host}"));
        lookup.recv().unwrap_or_else(|_| Err(io::ErrorKind::NotFound.into()))
    });
    match found {
        Ok(found) if !found.is_empty() => Ok(found),
        Ok(_) => Err("the host has no address".into()),
        Err(error) => Err(format!("the host is unknown ({error})")),
    }
}

/// Whether anybody may listen at one of these addresses: all are tried at a time, and only refusals count against it.
fn is_open(doors: &[SocketAddr]) -> bool {
    let (tried, answers) = mpsc::channel();
    for door in doors {
        let (door, tried) = (*door, tried.clone());
        std::thread::spawn(move || {
            let answer = TcpStream::connect_timeout(&door, Duration::from_millis(CONNECT_MS.into()));
            let is_refused = answer.is_err_and(|error| error.kind() == io::ErrorKind::ConnectionRefused);
            // Who has found another one does not listen any more.
            let _ = tried.send(!is_refused);
        });
    }
    drop(tried);
    answers.iter().any(|may_be_open| may_be_open)
}

fn parse_address(text: &str, spoken: SecurityProtocol) -> Result<(Str, u16), Failure> {
    connector::parse_address(text, spoken).map_err(|error| {
        let next = match SecurityProtocol::parse(text.split("://").next().unwrap_or_default()) {
            Some(asked)
                if text.contains("://") && ![SecurityProtocol::Plaintext, spoken].contains(&asked) =>
            {
                format!("use --command-config with a file that sets security.protocol={asked}")
            }
            _ => "for example --bootstrap-server 127.0.0.1:9092".to_owned(),
        };
        failure(error).next(next)
    })
}

/// The runtime of a command, and what its clients connect with.
#[derive(Debug)]
pub struct Runtime {
    /// Until it is dropped.
    runtime: Option<tokio::runtime::Runtime>,
    tls: Option<ClientTls>,
    /// What clients log in with, if that changes while they run.
    tokens: Option<Arc<Bearer>>,
    tickets: Option<Tickets>,
    /// For `group.protocol`, which is not part of a consumer's configuration.
    pub(crate) properties: ClientProperties,
}

/// Also where nobody may wait, as in a program that has a runtime of its own.
impl Drop for Runtime {
    fn drop(&mut self) {
        self.runtime.take().into_iter().for_each(tokio::runtime::Runtime::shutdown_background);
    }
}

impl Deref for Runtime {
    type Target = tokio::runtime::Runtime;

    fn deref(&self) -> &tokio::runtime::Runtime {
        self.runtime.as_ref().expect("it is there until it is dropped")
    }
}

impl Runtime {
    /// Where clients of a command run.
    #[must_use]
    pub fn platform(&self) -> OverTls<TokioPlatform> {
        let _inside = self.enter();
        OverTls::new(TokioPlatform::current(), self.tls.clone()).with_tickets(self.tickets.clone())
    }

    /// Runs a future to its end. Tokio is given one type for all of them, since it is compiled once for each.
    pub fn block_on<T>(&self, future: impl Future<Output = T>) -> T {
        let mut output = None;
        self.block_on_any(pin!(async { output = Some(future.await) }));
        output.expect("the future has ended")
    }

    fn block_on_any(&self, future: Pin<&mut dyn Future<Output = ()>>) {
        self.deref().block_on(future);
    }

    /// What async clients connect with.
    #[must_use]
    pub fn connector(&self) -> Connector {
        let _inside = self.enter();
        Connector::from_parts(
            TokioPlatform::current(),
            self.tls.clone(),
            self.tickets.clone(),
            self.tokens.clone(),
        )
    }

    /// Who starts clients there.
    #[must_use]
    pub fn starter(&self) -> Starter {
        Starter { platform: self.platform(), tokens: self.tokens.clone() }
    }
}

/// Starts clients that connect and log in as a command does, for tasks that need new ones while they run.
#[derive(Clone, Debug)]
pub struct Starter {
    platform: OverTls<TokioPlatform>,
    tokens: Option<Arc<Bearer>>,
}

impl Starter {
    /// Starts a client machine.
    pub fn spawn<M>(&self, machine: M) -> Client<M>
    where
        M: ClientMachine + Send + 'static,
        M::Command: Send,
        M::Outcome: Send,
    {
        Client::spawn_with(self.platform.clone(), machine, self.tokens.clone())
    }
}

/// The runtime of a command for this cluster.
///
/// # Errors
/// The operating system gives no threads, or there is no way to speak TLS.
pub fn runtime(options: &ClusterOptions) -> Result<Runtime, Failure> {
    let (tls, tokens) = (options.properties.tls()?, options.properties.bearer()?);
    let tickets = options.properties.tickets()?;
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
    let runtime = runtime.map_err(|error| Failure::new(Exit::Failure, "cannot start", error))?;
    Ok(Runtime { runtime: Some(runtime), tls, tokens, tickets, properties: options.properties.clone() })
}

/// Starts a client machine on a runtime.
pub fn spawn<M>(runtime: &Runtime, machine: M) -> Client<M>
where
    M: ClientMachine + Send + 'static,
    M::Command: Send,
    M::Outcome: Send,
{
    runtime.starter().spawn(machine)
}

/// Asks once, without a word about whatever goes wrong: for help that nobody has to have.
#[must_use]
pub fn glance(options: &ClusterOptions, call: AdminCall, patience: Duration) -> Option<AdminReply> {
    let config = options.config("klamm-completion").ok()?;
    let runtime = runtime(options).ok()?;
    let timeout_ms = u32::try_from(patience.as_millis()).unwrap_or(u32::MAX);
    let mut client = spawn(&runtime, Admin::new(config, timeout_ms, entropy()));
    runtime.block_on(async {
        client.command(AdminCommand::Call(CallId(0), call)).await;
        match client.outcome().await? {
            AdminOutcome::Done(_, reply) => reply.ok(),
            AdminOutcome::Closed => None,
        }
    })
}

/// Waits until no broker has answered for as long as a command tries, and says so: for clients that go on for ever.
pub async fn unanswered(options: &ClusterOptions) -> Failure {
    let timeout_ms = options.timeout_ms();
    let config = match options.config("klamm-admin") {
        // One broker that is silent must leave time for the others.
        Ok(config) => ClusterConfig {
            request_timeout_ms: timeout_ms / 4,
            connection_setup_timeout_ms: timeout_ms / 4,
            ..config
        },
        Err(failure) => return failure,
    };
    let security = options
        .properties
        .tls()
        .and_then(|tls| Ok((tls, options.properties.tickets()?, options.properties.bearer()?)));
    let (platform, tokens) = match security {
        Ok((tls, tickets, tokens)) => {
            (OverTls::new(TokioPlatform::current(), tls).with_tickets(tickets), tokens)
        }
        Err(failure) => return failure,
    };
    let mut client = Client::spawn_with(platform, Admin::new(config, timeout_ms, entropy()), tokens);
    let mut id = 0;
    loop {
        client.command(AdminCommand::Call(CallId(id), AdminCall::DescribeCluster)).await;
        let silent = AdminError::TimedOut(ErrorCode::NONE);
        let lost = AdminError::TimedOut(ErrorCode::NETWORK_EXCEPTION);
        if let Some(AdminOutcome::Done(_, Err(error))) = client.outcome().await
            && (error == silent || error == lost)
        {
            return unreachable_brokers(options);
        }
        id += 1;
        tokio::time::sleep(LOOK).await;
    }
}

/// The failure of everything that found nobody to talk to.
pub fn unreachable_brokers(options: &ClusterOptions) -> Failure {
    let why = format!("no response within {} s", options.timeout_ms() / 1000);
    Failure::new(Exit::Unreachable, format!("cannot reach {}", options.shown()), why).next(START_ONE)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: what cannot be an address is told before anything is tried.
    #[test]
    fn addresses_have_a_host_and_a_port() {
        let parse_address = |text: &str| parse_address(text, SecurityProtocol::Plaintext);
        assert_eq!(parse_address("localhost:9092").unwrap(), ("localhost".into(), 9092));
        assert_eq!(parse_address("[::1]:9092").unwrap(), ("::1".into(), 9092));
        for listener in ["PLAINTEXT", "plaintext", "INTERNAL"] {
            assert_eq!(parse_address(&format!("{listener}://h:1")).unwrap(), ("h".into(), 1), "{listener}");
        }
        for wrong in ["localhost", ":9092", "localhost:", "localhost:0", "localhost:70000", "SSL://h:1"] {
            assert_eq!(parse_address(wrong).unwrap_err().exit, Exit::Usage, "{wrong}");
        }
    }
}
