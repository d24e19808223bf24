//! What a shell offers when somebody presses Tab: commands and options, and the names of what is there.
//!
//! The script of `klamm completion` calls the binary with [`VARIABLE`] set and the line so far behind `--`.

mod bash;

use std::env;
use std::ffi::OsStr;
use std::time::Duration;

use clap::{Arg, Command, CommandFactory as _};
use clap_complete::engine::{ArgValueCompleter, CompletionCandidate};
use clap_complete::env::{CompleteEnv, Elvish, Fish, Powershell, Shells, Zsh};
use klamm_client::admin::{AdminCall, AdminReply};
use klamm_core::flaw::Flaw;

use crate::Klamm;
use crate::client_properties::ClientProperties;
use crate::connection::{ClusterOptions, glance};
use crate::connection_defaults::{Defaults, Given, describe};
use crate::profiles::Profiles;

/// Says that a shell asks, and which one.
pub const VARIABLE: &str = "KLAMM_COMPLETE";
/// Who has pressed Tab does not wait for longer.
const PATIENCE: Duration = Duration::from_secs(1);

/// Answers a shell that asks, and ends the process then.
pub fn maybe_answer() {
    let shells = Shells(&[&bash::WholeWords, &Elvish, &Fish, &Powershell, &Zsh]);
    CompleteEnv::with_factory(|| with_names(describe(Klamm::command())))
        .var(VARIABLE)
        .shells(shells)
        .complete();
}

/// The command with what may stand for its arguments.
fn with_names(command: Command) -> Command {
    with_names_below(command, "")
}

fn with_names_below(command: Command, path: &str) -> Command {
    let below: Vec<String> = command.get_subcommands().map(|it| it.get_name().to_owned()).collect();
    let mut command = command.mut_args(|arg| match names_of(path, &arg) {
        Some(names) => arg.add(ArgValueCompleter::new(move |current: &OsStr| matching(names(), current))),
        None => arg,
    });
    for name in below {
        let path = format!("{path} {name}");
        command = command.mut_subcommand(name, |subcommand| with_names_below(subcommand, path.trim()));
    }
    command
}

/// Where the names of an argument come from.
fn names_of(path: &str, arg: &Arg) -> Option<fn() -> Vec<String>> {
    match (arg.get_id().as_str(), path.split(' ').next().unwrap_or_default()) {
        ("topic" | "topics", _) => Some(topics),
        ("name" | "names", "topic") if path != "topic create" => Some(topics),
        ("profile", _) | ("name", "profile") => Some(profiles),
        ("group" | "groups", _) => Some(groups),
        #[cfg(feature = "laboratory")]
        ("name", "scenario") => Some(scenarios),
        ("flaw", _) | ("name" | "bugs", "bugs") => Some(flaws),
        _ => None,
    }
}

fn matching(names: Vec<String>, current: &OsStr) -> Vec<CompletionCandidate> {
    let begun = current.to_string_lossy();
    names
        .into_iter()
        .filter(|name| name.starts_with(&*begun) && is_plain(name))
        .map(CompletionCandidate::new)
        .collect()
}

/// Whether every shell reads a name as one literal word, and the command does not take it for an option.
///
/// Any client chooses the name of its group, and bash and PowerShell insert a candidate without quotes.
fn is_plain(name: &str) -> bool {
    name.starts_with(|first: char| first.is_alphanumeric() || first == '_')
        && name.chars().all(|character| character.is_alphanumeric() || "._-/:+".contains(character))
}

fn topics() -> Vec<String> {
    match glance(&cluster(), AdminCall::DescribeTopics(None), PATIENCE) {
        Some(AdminReply::Topics(topics)) => {
            let own = topics.into_iter().filter(|(_, topic)| topic.as_ref().is_ok_and(|it| !it.is_internal));
            own.map(|(name, _)| name.to_string()).collect()
        }
        _ => Vec::new(),
    }
}

fn groups() -> Vec<String> {
    match glance(&cluster(), AdminCall::ListGroups, PATIENCE) {
        Some(AdminReply::Groups(groups)) => groups.into_keys().map(|name| name.to_string()).collect(),
        _ => Vec::new(),
    }
}

#[cfg(feature = "laboratory")]
fn scenarios() -> Vec<String> {
    klamm_sim::scenario::all().into_iter().map(|scenario| scenario.name).collect()
}

fn profiles() -> Vec<String> {
    Profiles::of_user().map(|profiles| profiles.names()).unwrap_or_default()
}

fn flaws() -> Vec<String> {
    Flaw::ALL.iter().map(|flaw| flaw.slug().to_owned()).collect()
}

/// The cluster that the line names so far.
fn cluster() -> ClusterOptions {
    let words: Vec<String> = env::args().skip_while(|word| word != "--").skip(1).collect();
    let words =
        if env::var_os(VARIABLE).is_some_and(|shell| shell == "bash") { bash::joined(&words) } else { words };
    let profile = words.windows(2).find(|pair| pair[0] == "--profile").map(|pair| pair[1].clone());
    let given = Given { servers: server_in(&words).is_some(), config: false, profile };
    let defaults = Defaults::resolve(given).unwrap_or_default();
    let mut options =
        ClusterOptions::of(server_in(&words).or(defaults.servers.as_deref()).unwrap_or("127.0.0.1:9092"));
    options.properties = ClientProperties::read(defaults.config.as_deref(), &[]).unwrap_or_default();
    options
}

fn server_in(words: &[String]) -> Option<&str> {
    let names = ["-b", "--bootstrap-server", "--bootstrap"];
    let apart = words.windows(2).find(|pair| names.contains(&pair[0].as_str())).map(|pair| pair[1].as_str());
    apart.or_else(|| words.iter().find_map(|word| word.strip_prefix("--bootstrap-server=")))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: a name that a shell would interpret is not offered.
    #[test]
    fn only_literal_names_are_offered() {
        let plain = ["orders", "__consumer_offsets", "team/billing.v2-eu", "bestellungen-ä"];
        let special = "$`'\"\\;&|<>(){}[]*?!#~,=@% \t\n\u{b}\u{1b}\u{202e}\u{2018}".chars();
        let others = special.map(|character| format!("orders{character}x")).chain(["--force".to_owned()]);

        let offered = matching(plain.map(str::to_owned).into_iter().chain(others).collect(), OsStr::new(""));
        assert_eq!(offered.iter().map(CompletionCandidate::get_value).collect::<Vec<_>>(), plain);
    }

    /// Goal: topics, groups, scenarios and flaws are offered where they are meant, and a new topic is not.
    #[test]
    fn arguments_know_their_names() {
        let root = Klamm::command();
        let has_names = |path: &str, id: &str| {
            let command = path.split(' ').fold(&root, |at, name| at.find_subcommand(name).expect(name));
            let arg = command.get_arguments().find(|arg| arg.get_id() == id).expect(id);
            names_of(path, arg).is_some()
        };
        for (path, id) in [
            ("consume", "topics"),
            ("produce", "topic"),
            ("topic describe", "names"),
            ("group describe", "group"),
            #[cfg(feature = "laboratory")]
            ("scenario run", "name"),
            #[cfg(feature = "laboratory")]
            ("sim run", "flaw"),
            ("kafka-topics", "topic"),
        ] {
            assert!(has_names(path, id), "{path} {id}");
        }
        assert!(!has_names("topic create", "name"));
        let line = ["klamm", "consume", "-b", "h:1", ""].map(str::to_owned);
        assert_eq!(server_in(&line), Some("h:1"));
        assert!(flaws().contains(&"ack-before-fsync".to_owned()));
        #[cfg(feature = "laboratory")]
        assert!(scenarios().contains(&"acks-one".to_owned()));
    }
}
