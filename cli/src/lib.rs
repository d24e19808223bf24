//! The `klamm` command: one file per command under [`commands`]. What they share, and those through which records pass, are in
//! [`klamm_cli_base`].

pub mod commands;
pub mod completing;
pub mod connection_defaults;
pub mod console;
pub mod help;
mod kafka_arguments;
#[cfg(feature = "laboratory")]
mod lab;
mod listing;
#[cfg(feature = "laboratory")]
mod pages;
pub use klamm_cli_base::profiles;
pub mod throttling;
pub mod top;
mod topic_configs;

pub use klamm_cli_base::{
    access, client_properties, connection, consuming, context, exit, groups, hanging, health, producing,
    properties, record_json, render, sharing, stopping, text, tokens, users, waiting, when,
};

use std::ffi::OsString;
use std::path::Path;
use std::process::ExitCode;

use clap::{ColorChoice, CommandFactory as _, FromArgMatches as _, Parser};
use klamm_cli_base::logging;

use crate::commands::Command;
use crate::connection_defaults::Defaults;
use crate::context::{Context, GlobalOptions};
use crate::exit::{EXIT_CODES, Exit, Failure};

/// What `--version` says.
const VERSION: &str = if cfg!(feature = "laboratory") {
    concat!(env!("CARGO_PKG_VERSION"), " (commit ", env!("KLAMM_BUILD_COMMIT"), ")")
} else {
    concat!(
        env!("CARGO_PKG_VERSION"),
        " (commit ",
        env!("KLAMM_BUILD_COMMIT"),
        ") without the laboratory (sim, scenario, check, jepsen, lab)"
    )
};

/// The commit that this binary was built from, as `build.rs` found it.
#[cfg(feature = "laboratory")]
const COMMIT: &str = env!("KLAMM_BUILD_COMMIT");

/// The Kafka platform in one binary: broker, schema registry, Connect, SQL, and a simulator for all.
#[derive(Debug, Parser)]
#[command(name = "klamm", version = VERSION, arg_required_else_help = true, after_help = EXIT_CODES)]
pub struct Klamm {
    /// Options every command understands.
    #[command(flatten)]
    pub global: GlobalOptions,
    /// What to do.
    #[command(subcommand)]
    pub command: Command,
}

/// Runs the command named by the process's arguments.
pub fn main() -> ExitCode {
    #[cfg(feature = "laboratory")]
    klamm_sim::commit::set(COMMIT);
    klamm_console::register();
    completing::maybe_answer();
    let mut arguments = with_tool_name(std::env::args_os().collect());
    let is_kafkas = is_kafkas(&arguments);
    if is_kafkas && arguments.iter().any(|argument| argument == "--version") {
        render::print_line(&format!("{KAFKA_VERSION} (klamm {})", env!("CARGO_PKG_VERSION")));
        return Exit::Success.into();
    }
    let color = color_of(&arguments);
    if let Some(failure) = missing_tool(&arguments) {
        logging::say(&failure.paint(color == ColorChoice::Always));
        return Exit::Failure.into();
    }
    if is_kafkas {
        let ignored = kafka_arguments::normalize(&Klamm::command(), &mut arguments);
        // The word may be part of a password, so it is not shown.
        let count = ignored.iter().filter(|word| *word != klamm_core::security::acl::CLUSTER).count();
        if count > 0 {
            let words = render::counted(count, "argument");
            logging::say(&format!("warning: ignoring {words} without an option, as Kafka's tool does"));
        }
    }
    let shorten = if arguments.get(1..) == Some(&["help".into()]) { help::with_tools } else { help::shorten };
    let command = || shorten(help::dress(Klamm::command())).color(color);
    let defaults = match Defaults::of(command, &arguments) {
        Ok(defaults) => defaults,
        Err(failure) => {
            logging::say(&failure.paint(color == ColorChoice::Always));
            return ExitCode::from(failure.exit.code_of(is_kafkas));
        }
    };
    defaults.config.clone().into_iter().for_each(klamm_cli_base::service_profile::select);
    let command = || defaults.apply(command());
    let parsed =
        command().try_get_matches_from(arguments).inspect(|matches| defaults.select_cluster(matches));
    let parsed = parsed
        .and_then(|matches| Klamm::from_arg_matches(&matches).map_err(|error| error.format(&mut command())));
    let Klamm { global, command } = match parsed {
        Ok(parsed) => parsed,
        // Help goes to stdout with code 0, what is wrong to stderr with code 2, which are ours, too.
        Err(error) => {
            // Whoever reads may have gone.
            let _ = error.print();
            let exit = if error.exit_code() == 0 { Exit::Success } else { Exit::Usage };
            return ExitCode::from(exit.code_of(is_kafkas));
        }
    };
    let context = Context::new(&global);
    logging::start(&context);
    match command.run(&context) {
        Ok(()) => Exit::Success.into(),
        Err(failure) => {
            logging::say_failure(&failure, context.color_stderr);
            ExitCode::from(failure.exit.code_of(is_kafkas))
        }
    }
}

/// The version whose tools are followed, as they print it.
const KAFKA_VERSION: &str = "4.3.1";

/// Whether the command is one of Kafka's tools: the first word that names a command decides.
fn is_kafkas(arguments: &[OsString]) -> bool {
    let command = Klamm::command();
    let mut words = arguments.iter().skip(1).filter_map(|argument| argument.to_str());
    words.find(|word| command.find_subcommand(word).is_some()).is_some_and(|word| word.starts_with("kafka-"))
}

/// What `--color` says. Help and usage errors are printed before there are options, and have to know it, too.
fn color_of(arguments: &[OsString]) -> ColorChoice {
    let mut color = ColorChoice::Auto;
    let mut arguments = arguments.iter().filter_map(|argument| argument.to_str());
    while let Some(argument) = arguments.next() {
        let value = match argument.strip_prefix("--color") {
            Some("") => arguments.next(),
            Some(rest) => rest.strip_prefix('='),
            None => None,
        };
        color = match value {
            Some("never") => ColorChoice::Never,
            Some("always") => ColorChoice::Always,
            _ => color,
        };
    }
    color
}

/// Whoever asks for a tool of Kafka that is not built in is told what does the same.
fn missing_tool(arguments: &[OsString]) -> Option<Failure> {
    let asked = arguments.iter().take(2).filter_map(|argument| tool_name(argument));
    let known = |asked: &str| commands::missing::TOOLS.iter().find(|(name, _)| *name == asked);
    let (name, instead) = asked.into_iter().find_map(known)?;
    Some(Failure::new(Exit::Failure, format!("Klamm does not include {name}"), instead))
}

/// The name of a program without its directory and without `.sh`.
fn tool_name(program: &OsString) -> Option<&str> {
    let name = Path::new(program).file_name()?.to_str()?;
    Some(name.strip_suffix(".sh").or(name.strip_suffix(".exe")).unwrap_or(name))
}

/// Called as `kafka-topics.sh` (or without `.sh`), the binary behaves like `klamm kafka-topics`.
fn with_tool_name(mut arguments: Vec<OsString>) -> Vec<OsString> {
    if let Some(tool) = arguments.first().and_then(tool_name)
        && (tool.starts_with("kafka-") || tool.starts_with("connect-"))
        && Klamm::command().find_subcommand(tool).is_some()
    {
        let tool = OsString::from(tool);
        arguments.insert(1, tool);
    }
    // The one flag of Kafka's tools with a single dash and a whole word.
    if arguments.iter().any(|argument| argument == "kafka-server-start") {
        arguments.iter_mut().filter(|argument| *argument == "-daemon").for_each(|it| *it = "--daemon".into());
    }
    name_arguments(&mut arguments);
    arguments
}

/// `kafka-e2e-latency` had arguments without names before Kafka 4.2, and still takes them.
fn name_arguments(arguments: &mut Vec<OsString>) {
    const NAMES: [&str; 6] = [
        "--bootstrap-server",
        "--topic",
        "--num-records",
        "--producer-acks",
        "--record-size",
        "--command-config",
    ];
    let Some(tool) = arguments.iter().position(|argument| argument == "kafka-e2e-latency") else { return };
    let plain = &arguments[tool + 1..];
    let is_named = |argument: &OsString| argument.to_str().is_some_and(|text| text.starts_with("--"));
    if (5..=6).contains(&plain.len()) && !plain.iter().any(is_named) {
        let named = NAMES.iter().zip(plain).flat_map(|(name, value)| [OsString::from(name), value.clone()]);
        let named: Vec<OsString> = named.collect();
        arguments.splice(tool + 1.., named);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: scripts that measure latency as they did before Kafka 4.2 go on.
    #[test]
    fn arguments_without_names_get_them() {
        let named = |line: &str| {
            let words = with_tool_name(line.split(' ').map(OsString::from).collect());
            Klamm::try_parse_from(words).is_ok()
        };
        assert!(named("kafka-e2e-latency.sh localhost:9092 t 100 1 512"));
        assert!(named("klamm kafka-e2e-latency localhost:9092 t 100 all 512 client.properties"));
        assert!(named(
            "klamm kafka-e2e-latency --bootstrap-server b:1 --topic t --num-records 1 --producer-acks 1 --record-size 5"
        ));
        assert!(!named("klamm kafka-e2e-latency localhost:9092 t"));
    }

    /// Goal: no two options collide and every command has a usable help text, also those added later.
    /// Source: clap's own debug assertions.
    #[test]
    fn the_command_tree_is_consistent() {
        Klamm::command().debug_assert();
    }

    /// Goal: help has no colour if none is wanted, although it is printed before anything is parsed.
    #[test]
    fn colour_is_known_before_the_options_are() {
        let color = |line: &str| color_of(&line.split(' ').map(OsString::from).collect::<Vec<_>>());
        assert_eq!(color("klamm topic --color never --help"), ColorChoice::Never);
        assert_eq!(color("klamm --color=always --nonsense"), ColorChoice::Always);
        assert_eq!(color("klamm --help --color"), ColorChoice::Auto);
    }

    /// Goal: options are not swallowed without a word. Method: those of a campaign before the name of a subcommand, and
    /// those of all commands at the same place.
    #[cfg(feature = "laboratory")]
    #[test]
    fn options_that_change_nothing_are_refused() {
        let is_taken = |line: &str| Klamm::try_parse_from(line.split(' ')).is_ok();
        assert!(is_taken("klamm sim --seeds 5 --machines small"));
        assert!(is_taken("klamm sim -o json campaign --seeds 7"));
        assert!(!is_taken("klamm sim --seeds 5 campaign --seeds 7"));
        assert!(!is_taken("klamm sim --flaw ack-before-fsync run --seed 7"));
        assert!(is_taken("klamm sim run --seed 7 --report x --record y --trace"));
        for ignored in ["--report x", "--record x", "--trace"] {
            assert!(!is_taken(&format!("klamm sim run --seed 7 --at 5000 {ignored}")), "{ignored}");
        }
    }

    /// Goal: Kafka's tool shows ages of replicas, and only those.
    #[test]
    fn replication_may_be_readable() {
        let tool = "klamm kafka-metadata-quorum --bootstrap-server localhost:9092 describe";
        let is_taken = |more: &str| Klamm::try_parse_from(format!("{tool}{more}").split(' ')).is_ok();
        assert!(is_taken(" --status") && is_taken(" --replication --human-readable"));
        assert!(!is_taken("") && !is_taken(" --status --replication"));
        assert!(!is_taken(" --status --human-readable"));
    }

    /// Goal: Kafka's tool judges an expression without a broker, and takes its other options as ever.
    #[test]
    fn only_an_expression_is_judged_without_a_broker() {
        let is_taken = |more: &str| {
            Klamm::try_parse_from(format!("klamm kafka-consumer-groups {more}").split(' ')).is_ok()
        };
        assert!(is_taken("--validate-regex a.*") && is_taken("--validate-regex a.* --bootstrap-server b:1"));
        assert!(is_taken("--bootstrap-server b:1 --describe --group g --state --timeout 9"));
        assert!(!is_taken("--list") && !is_taken("--bootstrap-server b:1 --list --validate-regex a.*"));
    }

    /// Goal: nobody is left alone with the name of a tool that is not there.
    #[test]
    fn a_missing_tool_is_told() {
        let told = |line: &str| {
            let words: Vec<OsString> = line.split(' ').map(OsString::from).collect();
            missing_tool(&words).map(|failure| failure.to_string())
        };
        for line in ["klamm kafka-metadata-shell --snapshot x", "/opt/kafka/bin/kafka-metadata-shell.sh"] {
            assert!(told(line).expect(line).contains("klamm log dump"), "{line}");
        }
        assert_eq!(told("klamm kafka-topics --list"), None);
    }

    /// Goal: a link named after one of Kafka's tools changes nothing unless that tool is built in.
    #[test]
    fn other_program_names_leave_the_arguments_alone() {
        for program in ["klamm", "/usr/bin/klamm", "kafka-no-such-tool.sh"] {
            let arguments = vec![OsString::from(program), OsString::from("--list")];
            assert_eq!(with_tool_name(arguments.clone()), arguments);
        }
    }
}
