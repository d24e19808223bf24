//! What `klamm serve` says once it is ready.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use klamm_core::config::{Config, FlushPolicy, SecurityProtocol};
use klamm_net::ServerConfig;
use klamm_net::cluster::{Cluster, ClusterConfig};
use serde_json::{Value, json};

use crate::context::Context;
use crate::logging;
use crate::render::{counted, print_line};

/// The facts of a broker that people need first.
pub(super) struct Panel {
    host: String,
    port: u16,
    log_dirs: Vec<PathBuf>,
    flush: FlushPolicy,
    /// Clients need a file with settings.
    is_secured: bool,
    /// How many keys come from the environment.
    variables: usize,
    web: Web,
}

/// How the HTTP listeners are reached.
#[derive(Clone, Copy)]
pub(super) struct Web {
    has_console: bool,
    has_metrics: bool,
    scheme: &'static str,
    /// Of `klamm.console.listener`.
    console_scheme: &'static str,
}

impl Web {
    pub(super) fn new(config: &Config) -> Self {
        let scheme = |is_tls: bool| if is_tls { "https" } else { "http" };
        Self {
            has_console: config.console && crate::console::is_registered(),
            has_metrics: config.http.metrics,
            scheme: scheme(config.http.tls.is_some()),
            console_scheme: scheme(config.http.console_tls.is_some()),
        }
    }

    /// The URL of the console: on its own listener, or else beside the metrics.
    fn console(self, http: Option<&Http>, own: Option<SocketAddr>) -> Option<String> {
        let shared = || Some(format!("{}://{}", self.scheme, http_name(http)?));
        own.map(|own| format!("{}://{own}", self.console_scheme)).or_else(shared).filter(|_| self.has_console)
    }

    fn paths(self) -> &'static str {
        if self.has_metrics { "/metrics, /healthz, /readyz" } else { "/healthz, /readyz" }
    }
}

impl Panel {
    /// From what the broker is about to be started with; `None` for a node that serves no clients.
    pub(super) fn new(config: &ServerConfig, variables: usize) -> Option<Self> {
        let told = config.node.broker_listeners().next()?;
        Some(Self {
            host: told.advertised_host.to_string(),
            port: told.advertised_port,
            log_dirs: config.log_dirs.clone(),
            flush: config.node.topic.flush_policy,
            is_secured: config.node.security_protocol(&told.name) != SecurityProtocol::Plaintext,
            variables,
            web: Web::new(&config.node),
        })
    }

    /// Prints it: a few lines, or one JSON object. `address` is where the clients' listener was bound.
    pub(super) fn print(
        &self,
        address: SocketAddr,
        http: Option<&Http>,
        console: Option<SocketAddr>,
        beside: &super::Services,
        context: &Context,
    ) {
        let services = &beside.urls();
        let console = self.web.console(http, console);
        let port = if self.port == 0 { address.port() } else { self.port };
        let host = if self.host.contains(':') { format!("[{}]", self.host) } else { self.host.clone() };
        let address = format!("{host}:{port}");
        let dirs: Vec<String> = self.log_dirs.iter().map(|dir| absolute(dir)).collect();
        if context.is_json() {
            let panel = json!({ "address": address, "data": dirs, "flush": flush_name(self.flush), "http": http_name(http), "console": console });
            print_json(panel, services);
            return;
        }
        if logging::is_json() {
            return say_ready(&address, services);
        }
        print_head("is ready", context);
        print_line(&format!("  address  {}", bold(&address, context)));
        print_line(&format!("  data     {}", dirs.join(", ")));
        print_line(&format!("  flush    {}", flush_words(self.flush)));
        if let Some(console) = &console {
            print_line(&format!("  console  {}", bold(console, context)));
        }
        print_services(services, context);
        print_http(self.web, http);
        if self.variables > 0 {
            let keys = counted(self.variables, "key");
            print_line(&format!(
                "  config   {keys} from the environment; `serve --config-from-env --check` lists them"
            ));
        }
        if let Some(secure) = &beside.protection.secure {
            print_line(&format!(
                "  user     admin, with its password in {}",
                secure.path("admin.properties")
            ));
            print_line(&format!("  CA       {}", secure.path("ca.pem")));
        }
        let file = if self.is_secured { " --command-config client.properties" } else { "" };
        if beside.demo.is_some() {
            print_demo(console.as_deref(), &server_option(&address));
        } else {
            print_commands(
                &beside.client_option.clone().unwrap_or_else(|| format!("{}{file}", server_option(&address))),
                &[],
            );
        }
        print_line("");
        print_line("Ctrl-C stops the node.");
    }
}

/// What a controller without clients says.
pub(super) fn controller(address: SocketAddr, web: Web, http: Option<&Http>, context: &Context) {
    if context.is_json() {
        print_line(&json!({ "controller": address.to_string(), "http": http_name(http) }).to_string());
        return;
    }
    if logging::is_json() {
        return say_ready(&address.to_string(), &[]);
    }
    print_head("is ready: a controller only, with no client listener", context);
    print_line(&format!("  address  {}", bold(&address.to_string(), context)));
    print_http(web, http);
    print_line("");
    print_line("Ctrl-C stops the node.");
}

/// What a cluster in one process says.
pub(super) fn cluster(config: &ClusterConfig, cluster: &Cluster, services: &Services, context: &Context) {
    let (flush, web) = (config.node.topic.flush_policy, Web::new(&config.node));
    let console = |member: &klamm_net::cluster::Member| web.console(member.http.as_ref(), member.console);
    let addresses: Vec<String> = cluster.members.iter().map(|member| member.address.to_string()).collect();
    if context.is_json() {
        let node = |member: &klamm_net::cluster::Member| json!({ "id": member.id, "address": member.address.to_string(), "data": absolute(&member.directory), "http": http_name(member.http.as_ref()), "console": console(member) });
        let panel = json!({
            "cluster_id": cluster.cluster_id.to_base64(),
            "address": addresses.join(","),
            "nodes": cluster.members.iter().map(node).collect::<Value>(),
            "flush": flush_name(flush),
        });
        print_json(panel, services);
        return;
    }
    if logging::is_json() {
        return say_ready(&addresses.join(","), services);
    }
    print_head(&format!("is ready: a cluster of {} nodes", cluster.members.len()), context);
    for member in &cluster.members {
        let address = bold(&member.address.to_string(), context);
        print_line(&format!("  node {}   {address}  {}", member.id, absolute(&member.directory)));
    }
    let (replicas, min_isr) = (config.node.default_replication_factor, config.node.topic.min_insync_replicas);
    print_line(&format!("  topics   {replicas} replicas, acks=all needs {min_isr} of them"));
    print_line(&format!("  flush    {}", flush_words(flush)));
    if let Some(first) = cluster.members.iter().find_map(console) {
        print_line(&format!("  console  {}", bold(&first, context)));
    }
    print_services(services, context);
    print_http_of_all(web, cluster);
    let data = match &*config.directory {
        directory if directory == Path::new(super::DIRECTORY) => String::new(),
        directory => format!(" --data {}", quoted(&directory.display().to_string())),
    };
    // Any node will do, the others are found by it. The one that is proposed to be killed is another one.
    let server = server_option(&addresses[0]);
    let last = cluster.members.len();
    print_commands(&server, &[format!("cluster status{server}"), format!("cluster kill {last}{data}")]);
    print_line("");
    print_line("Ctrl-C stops all nodes.");
}

/// The names and URLs of the services in this process.
type Services = [(&'static str, String)];

fn print_services(services: &Services, context: &Context) {
    services.iter().for_each(|(name, url)| print_line(&format!("  {name:<8} {}", bold(url, context))));
}

fn print_json(mut panel: Value, services: &Services) {
    for (name, url) in services {
        panel["services"][*name] = url.as_str().into();
    }
    print_line(&panel.to_string());
}

/// Where health and metrics are served, or why they are not.
type Http = Result<SocketAddr, String>;

fn http_name(http: Option<&Http>) -> Option<String> {
    http?.as_ref().ok().map(ToString::to_string)
}

fn print_http(web: Web, http: Option<&Http>) {
    match http {
        None => {}
        Some(Ok(address)) => print_line(&format!("  http     {}://{address}: {}", web.scheme, web.paths())),
        Some(Err(reason)) => print_line(&format!("  http     off: {reason}")),
    }
}

fn print_http_of_all(web: Web, cluster: &Cluster) {
    let (served, refused): (Vec<_>, Vec<_>) =
        cluster.members.iter().filter_map(|member| member.http.as_ref()).partition(|http| http.is_ok());
    let served: Vec<String> =
        served.into_iter().flatten().map(|it| format!("{}://{it}", web.scheme)).collect();
    if !served.is_empty() {
        print_line(&format!("  http     {}: {}", served.join(", "), web.paths()));
    }
    refused.into_iter().for_each(|http| print_http(web, Some(http)));
}

/// Where commands look if they are told nothing.
const DEFAULT: &str = "127.0.0.1:9092";

fn server_option(address: &str) -> String {
    if address == DEFAULT { String::new() } else { format!(" --bootstrap-server {address}") }
}

/// All that programs need who read the log. Advice is for people.
fn say_ready(address: &str, services: &Services) {
    services.iter().for_each(|(name, url)| logging::say(&format!("the service {name} is ready at {url}")));
    logging::say(&format!("Klamm {} is ready at {address}", env!("CARGO_PKG_VERSION")));
}

fn print_demo(console: Option<&str>, server: &str) {
    print_line("");
    print_line(
        "Two connectors write users and pageviews, three queries join and count them, and the group analytics follows.",
    );
    console.into_iter().for_each(|console| print_line(&format!("Open {console}/flow to watch.")));
    print_line("Try in another terminal:");
    for command in ["consume visits", "sql -e 'SELECT * FROM pages;'", "group describe analytics", "doctor"] {
        print_line(&format!("  {} {command}{server}", program()));
    }
}

fn print_head(what: &str, context: &Context) {
    print_line(&bold(&format!("Klamm {} {what}", env!("CARGO_PKG_VERSION")), context));
}

fn print_commands(server: &str, more: &[String]) {
    let klamm = program();
    print_line("");
    print_line("Try in another terminal:");
    print_line(&format!("  echo hello | {klamm} produce greetings{server}"));
    print_line(&format!("  {klamm} consume greetings --from-beginning{server}"));
    print_line(&format!("  {klamm} topic describe greetings{server}"));
    for command in more {
        print_line(&format!("  {klamm} {command}"));
    }
}

fn bold(text: &str, context: &Context) -> String {
    if context.color_stdout { format!("\u{1b}[1m{text}\u{1b}[0m") } else { text.to_owned() }
}

fn flush_name(policy: FlushPolicy) -> &'static str {
    match policy {
        FlushPolicy::Synced => "synced",
        FlushPolicy::Written => "written",
    }
}

fn flush_words(policy: FlushPolicy) -> &'static str {
    match policy {
        FlushPolicy::Synced => "synced (an acknowledged record survives power loss)",
        FlushPolicy::Written => "written (an acknowledged record survives a crash of the process)",
    }
}

fn absolute(directory: &Path) -> String {
    std::path::absolute(directory).unwrap_or_else(|_| directory.to_owned()).display().to_string()
}

/// How this program was called, so that the commands can be pasted: from a build it is in nobody's path.
fn program() -> String {
    let called = std::env::args().next().filter(|name| name.contains('/'));
    quoted(&called.unwrap_or_else(|| "klamm".to_owned()))
}

/// A word as a shell takes it for one.
fn quoted(word: &str) -> String {
    let is_plain = |letter: char| letter.is_alphanumeric() || "/._-+,:@%".contains(letter);
    if !word.is_empty() && word.chars().all(is_plain) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', "'\\''"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: what is printed can be pasted, whatever the directory is called.
    #[test]
    fn words_are_quoted_where_a_shell_would_cut_them() {
        assert_eq!(quoted("/tmp/dü-1.x"), "/tmp/dü-1.x");
        assert_eq!(quoted("dü x2"), "'dü x2'");
        assert_eq!(quoted("it's"), r"'it'\''s'");
    }
}
