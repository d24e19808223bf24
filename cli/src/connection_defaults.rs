//! Defaults for `--bootstrap-server` and `--command-config`, from the environment or a saved profile.
//!
//! They become the default values of these options before the command line is parsed. So they apply to every command that has the
//! options, including Kafka's tools, and an option on the command line always wins.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use clap::builder::Resettable;
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command, value_parser};

use crate::context::GENERAL;
use crate::exit::Failure;
use crate::profiles::{Profiles, SERVERS};
use crate::properties::Properties;

const SERVER_VARIABLE: &str = "KLAMM_BOOTSTRAP_SERVER";
const CONFIG_VARIABLE: &str = "KLAMM_COMMAND_CONFIG";
const PROFILE_VARIABLE: &str = "KLAMM_PROFILE";

const SERVER: &str = "bootstrap_server";
const PROFILE: &str = "profile";
/// The id of `--bootstrap-server` in the command of a service.
const CLUSTER: &str = "cluster_of_service";
/// The id of `--command-config` in Klamm's commands, and in Kafka's tools.
const CONFIGS: [&str; 2] = ["properties", "command_config"];

/// Values for the options that the command line leaves out.
#[derive(Debug, Default)]
pub struct Defaults {
    /// For `--bootstrap-server`.
    pub servers: Option<String>,
    /// For `--command-config`.
    pub config: Option<PathBuf>,
}

/// What the command line itself says.
#[derive(Debug, Default)]
pub struct Given {
    /// It names brokers or controllers.
    pub servers: bool,
    /// It has `--command-config`.
    pub config: bool,
    /// The value of `--profile`.
    pub profile: Option<String>,
}

impl Defaults {
    /// Tells the clients of services which cluster the command line means.
    pub(crate) fn select_cluster(&self, mut matches: &ArgMatches) {
        let (mut servers, mut file) = (self.servers.clone(), self.config.clone());
        while let Some((_, below)) = matches.subcommand() {
            matches = below;
            let given = |id: &str| {
                let values = below.try_get_raw(id).ok()??.map(|value| value.to_string_lossy());
                Some(values.collect::<Vec<_>>().join(",")).filter(|value| !value.is_empty())
            };
            servers = given(SERVER).or_else(|| given(CLUSTER)).or(servers);
            file = given(CONFIGS[0]).map(PathBuf::from).or(file);
        }
        if let Some(servers) = servers {
            klamm_cli_base::service_profile::select_cluster(servers, file);
        }
    }

    /// The defaults for a command line; none if its command connects to no cluster.
    ///
    /// # Errors
    /// See [`resolve`](Self::resolve).
    pub fn of(command: impl Fn() -> Command, arguments: &[OsString]) -> Result<Self, Failure> {
        let is_asked = arguments.iter().any(|argument| argument.to_string_lossy().starts_with("--profile"))
            || [SERVER_VARIABLE, CONFIG_VARIABLE, PROFILE_VARIABLE]
                .into_iter()
                .any(|name| variable(name).is_some())
            || Profiles::of_user().is_ok_and(|profiles| profiles.default_name().is_some());
        if !is_asked {
            return Ok(Self::default());
        }
        // A first pass that requires nothing and opens no file. Help and mistakes are left to the second.
        let optional = Self { servers: Some(String::new()), config: None }.apply(command());
        let probe = each_client(optional, &|command| {
            let as_text = |arg: Arg| arg.value_parser(value_parser!(String));
            command.mut_args(|arg| if is_config(&arg) { as_text(arg) } else { arg })
        });
        let given = probe.clone().try_get_matches_from(arguments).ok();
        given.and_then(|matches| Given::of(&probe, &matches)).map_or(Ok(Self::default()), Self::resolve)
    }

    /// In order of precedence: `--profile`; `KLAMM_BOOTSTRAP_SERVER` and `KLAMM_COMMAND_CONFIG`; `KLAMM_PROFILE`; the default
    /// profile. The last applies only if nothing else names a cluster, so that its credentials never go to another one.
    ///
    /// # Errors
    /// The profile does not exist, or a file cannot be read.
    pub fn resolve(given: Given) -> Result<Self, Failure> {
        let overrides = |name| variable(name).filter(|_| given.profile.is_none());
        let mut servers = overrides(SERVER_VARIABLE);
        let mut config = overrides(CONFIG_VARIABLE).filter(|_| !given.config).map(PathBuf::from);
        if let Some(file) = &config {
            let named = |failure: Failure| Failure {
                what: format!("{} ({CONFIG_VARIABLE})", failure.what),
                ..failure
            };
            servers = servers.or(servers_in(file).map_err(named)?);
        }
        let has_servers = given.servers || servers.is_some();
        let profile = given.profile.or_else(|| variable(PROFILE_VARIABLE));
        let profile = profile.or_else(|| Profiles::of_user().ok().filter(|_| !has_servers)?.default_name());
        if let Some(name) = profile {
            let file = Profiles::of_user()?.private_file(&name)?;
            servers = servers.or(servers_in(&file)?);
            config = config.or(Some(file));
        }
        Ok(Self { servers: servers.filter(|_| !given.servers), config: config.filter(|_| !given.config) })
    }

    /// The command with these defaults.
    #[must_use]
    pub fn apply(&self, command: Command) -> Command {
        // clap wants defaults that live as long as the process.
        let servers = self.servers.clone().map(|servers| &*servers.leak());
        let config = self.config.as_ref().map(|file| &*file.to_string_lossy().into_owned().leak());
        each_client(command, &|command| {
            command.mut_args(|arg| match (servers, config) {
                (Some(servers), _) if arg.get_id() == SERVER => {
                    arg.required(false).required_unless_present(Resettable::Reset).default_value(servers)
                }
                (_, Some(file)) if is_config(&arg) => arg.default_value(file),
                _ => arg,
            })
        })
    }
}

impl Given {
    /// `None` if the command connects to no cluster.
    fn of(root: &Command, matches: &ArgMatches) -> Option<Self> {
        let (mut command, mut matches, mut found) = (root, matches, None::<Self>);
        while let Some((name, below)) = matches.subcommand() {
            (command, matches) = (command.find_subcommand(name)?, below);
            if matches!(name, "serve" | "test") && !is_client(command) {
                return None;
            }
            if !is_client(command) && !is_of_service(command) {
                continue;
            }
            let has = |id: &str| {
                command.get_arguments().any(|arg| arg.get_id() == id)
                    && matches.value_source(id) == Some(ValueSource::CommandLine)
            };
            let given = found.get_or_insert_default();
            given.config |= command.get_arguments().any(|arg| is_config(arg) && has(arg.get_id().as_str()));
            given.servers |= has(SERVER) || has(CLUSTER) || has("bootstrap_controller");
            if name == "kafka-producer-perf-test" {
                // This tool also takes its brokers from the client settings.
                let file = matches.get_one::<String>("command_config").filter(|_| given.config);
                let mut settings = matches.get_raw("properties").into_iter().flatten();
                given.servers |= settings.any(|setting| setting.to_string_lossy().starts_with(SERVERS))
                    || file.is_some_and(|file| matches!(servers_in(Path::new(file)), Ok(Some(_))));
            }
            given.profile = matches.get_one::<String>(PROFILE).cloned().or(given.profile.take());
        }
        found
    }
}

/// The command with `--profile` wherever it has `--bootstrap-server`, and with the variables named in the help.
#[must_use]
pub fn describe(command: Command) -> Command {
    each_client(describe_services(command), &|command| {
        let is_global = command.get_arguments().any(|arg| arg.get_id() == SERVER && arg.is_global_set());
        let profile = profile_option().global(is_global);
        let named = |arg: Arg, variable: &str| {
            let help = arg.get_help().map(ToString::to_string).unwrap_or_default();
            arg.help(format!("{help} [env: {variable}]"))
        };
        command
            .mut_args(|arg| match () {
                () if arg.get_id() == SERVER => named(arg, SERVER_VARIABLE),
                () if is_config(&arg) => named(arg, CONFIG_VARIABLE),
                () => arg,
            })
            .arg(profile)
    })
}

fn profile_option() -> Arg {
    Arg::new(PROFILE)
        .long(PROFILE)
        .value_name("NAME")
        .help_heading(GENERAL)
        .help(format!("Connect with the settings of a saved profile [env: {PROFILE_VARIABLE}]"))
}

fn describe_services(command: Command) -> Command {
    let is_global = command.get_name() == "schema";
    match is_of_service(&command) && !is_client(&command) {
        true => {
            let help = format!("The cluster whose service to use [env: {SERVER_VARIABLE}]");
            let cluster = Arg::new(CLUSTER)
                .short('b')
                .long("bootstrap-server")
                .value_name("HOST:PORT,...")
                .help_heading(GENERAL)
                .help(help);
            command.arg(profile_option().global(is_global)).arg(cluster.global(is_global))
        }
        false => command.mut_subcommands(describe_services),
    }
}

/// Whether it is a client of the registry, Connect or the SQL server.
fn is_of_service(command: &Command) -> bool {
    command.get_name() == "schema"
        || command.get_arguments().any(is_config) && command.get_arguments().any(|arg| arg.get_id() == "url")
}

fn is_client(command: &Command) -> bool {
    command.get_arguments().any(|arg| arg.get_id() == SERVER)
}

fn is_config(arg: &Arg) -> bool {
    CONFIGS.contains(&arg.get_id().as_str()) && arg.get_long() == Some("command-config")
}

/// Changes every subcommand that connects to a cluster.
fn each_client(command: Command, change: &dyn Fn(Command) -> Command) -> Command {
    let command = if is_client(&command) { change(command) } else { command };
    command.mut_subcommands(|below| each_client(below, change))
}

/// An empty variable counts as unset.
fn variable(name: &str) -> Option<String> {
    let value = std::env::var_os(name)?;
    Some(value.to_string_lossy().trim().to_owned()).filter(|value| !value.is_empty())
}

fn servers_in(file: &Path) -> Result<Option<String>, Failure> {
    Ok(Properties::read(file)?.get(SERVERS).filter(|servers| !servers.is_empty()).map(str::to_owned))
}
