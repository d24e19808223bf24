//! Command lines that Kafka's tools accept although their help does not say so.
//!
//! Most of the tools parse with JOpt Simple. It ignores words that belong to no option, as in `kafka-acls --cluster
//! kafka-cluster`, and takes long options with one dash. Scripts rely on both.

use std::ffi::OsString;

use clap::{Arg, Command};

/// The tools that Kafka 4.3 implements with `CommandDefaultOptions`.
const JOPT_SIMPLE_TOOLS: [&str; 22] = [
    "kafka-acls",
    "kafka-broker-api-versions",
    "kafka-client-metrics",
    "kafka-configs",
    "kafka-console-consumer",
    "kafka-console-producer",
    "kafka-console-share-consumer",
    "kafka-consumer-groups",
    "kafka-consumer-perf-test",
    "kafka-delegation-tokens",
    "kafka-delete-records",
    "kafka-dump-log",
    "kafka-get-offsets",
    "kafka-groups",
    "kafka-leader-election",
    "kafka-log-dirs",
    "kafka-reassign-partitions",
    "kafka-share-consumer-perf-test",
    "kafka-share-groups",
    "kafka-streams-application-reset",
    "kafka-streams-groups",
    "kafka-topics",
];

/// Rewrites the arguments of such a tool for clap, and returns the words that were dropped.
pub(crate) fn normalize(klamm: &Command, arguments: &mut Vec<OsString>) -> Vec<String> {
    let name =
        arguments.get(1).and_then(|name| name.to_str()).filter(|name| JOPT_SIMPLE_TOOLS.contains(name));
    let Some(tool) = name.and_then(|name| klamm.find_subcommand(name)) else { return Vec::new() };
    let options: Vec<&Arg> = tool.get_arguments().chain(klamm.get_arguments()).collect();
    let mut ignored = Vec::new();
    // Values that the last option can still take.
    let mut values = 0;
    for argument in arguments.split_off(2) {
        let text = argument.to_string_lossy();
        if !text.starts_with('-') || text == "-" {
            if values == 0 {
                ignored.push(text.into_owned());
                continue;
            }
            values -= 1;
        } else if let Some(option) = find(&options, &text) {
            values = if text.contains('=') { 0 } else { values_max(option) };
            if !text.starts_with("--") && text.len() > 2 {
                arguments.push(format!("-{text}").into());
                continue;
            }
        } else {
            // A negative number, or a mistake that clap will name.
            values = values.saturating_sub(1);
        }
        arguments.push(argument);
    }
    ignored
}

fn find<'a>(options: &[&'a Arg], word: &str) -> Option<&'a Arg> {
    let name = word.strip_prefix("--").or(word.strip_prefix('-'))?;
    let name = name.split_once('=').map_or(name, |(name, _)| name);
    let is_short =
        |option: &Arg| word.len() == 2 && option.get_short().is_some_and(|short| name.starts_with(short));
    let is_long = |option: &Arg| {
        option.get_long() == Some(name)
            || option.get_all_aliases().is_some_and(|aliases| aliases.contains(&name))
    };
    options.iter().copied().find(|option| is_long(option) || is_short(option))
}

fn values_max(option: &Arg) -> usize {
    option.get_num_args().map_or(option.get_action().takes_values().into(), |range| range.max_values())
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;
    use crate::Klamm;

    fn normalized(line: &str) -> (String, Vec<String>) {
        let mut arguments = line.split(' ').map(OsString::from).collect();
        let ignored = normalize(&Klamm::command(), &mut arguments);
        (arguments.join(" ".as_ref()).into_string().unwrap(), ignored)
    }

    #[test]
    fn words_without_an_option_are_dropped_and_single_dashes_are_doubled() {
        let (line, ignored) =
            normalized("klamm kafka-acls --add --cluster kafka-cluster -topic=a b -group g -o json");
        assert_eq!(line, "klamm kafka-acls --add --cluster --topic=a --group g -o json");
        assert_eq!(ignored, ["kafka-cluster", "b"]);
    }

    #[test]
    fn other_command_lines_are_unchanged() {
        for line in [
            "klamm kafka-consumer-groups --reset-offsets --shift-by -2 --group g -v",
            "klamm kafka-topics --topik",
            "klamm kafka-transactions --bootstrap-server b:1 list",
            "klamm topic create orders",
        ] {
            assert_eq!(normalized(line), (line.to_owned(), Vec::new()));
        }
    }

    #[test]
    fn the_listed_tools_exist_and_take_options_only() {
        let klamm = Klamm::command();
        for name in JOPT_SIMPLE_TOOLS {
            let tool = klamm.find_subcommand(name).expect(name);
            assert!(!tool.has_subcommands() && tool.get_positionals().next().is_none(), "{name}");
        }
    }
}
