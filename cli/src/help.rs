//! Help that is short and begins with examples.
//!
//! `clap` knows the options; this knows what people type, and puts what all commands share behind what one is about.

use clap::{Arg, ArgAction, Command};

pub use crate::context::GENERAL;

const TEMPLATE: &str = "\
{about-with-newline}
{before-help}{usage-heading} {usage}

{all-args}{after-help}";

/// The commands on the first page.
const GROUPS: [(&str, &[&str]); 4] = [
    ("Everyday commands", &["serve", "topic", "produce", "consume", "group", "schema", "connect", "sql"]),
    (
        "Operation",
        &[
            "doctor", "top", "cluster", "config", "acl", "user", "quota", "profile", "log", "storage",
            "backup", "perf",
        ],
    ),
    ("Services in their own processes", &["registry", "rest", "mirror", "console", "balancer", "operator"]),
    ("Simulation and teaching", &["sim", "scenario", "bugs", "check", "jepsen", "lab"]),
];

/// What people type, by command.
const EXAMPLES: &[(&str, &[&str])] = &[
    (
        "",
        &[
            "klamm serve --with all                   start a broker and all services; --demo adds data",
            "echo hello | klamm produce greetings     write a record",
            "klamm consume greetings --from-beginning read it",
        ],
    ),
    (
        "serve",
        &[
            "klamm serve                              data in ./klamm-data",
            "klamm serve --demo                        all services, with flowing data",
            "klamm serve --nodes 3                    a local cluster for development",
            "klamm serve --config server.properties   a node configured by a file",
        ],
    ),
    ("topic", &["klamm topic create orders --partitions 6", "klamm topic describe orders"]),
    (
        "topic create",
        &["klamm topic create orders", "klamm topic create orders -p 6 -r 3 -c retention.ms=3600000"],
    ),
    ("topic list", &["klamm topic list", "klamm topic list --all -o json"]),
    ("topic describe", &["klamm topic describe orders", "klamm topic describe"]),
    (
        "topic alter",
        &[
            "klamm topic alter orders --partitions 12",
            "klamm topic alter orders --config retention.ms=3600000",
        ],
    ),
    ("topic table", &["klamm topic table orders --catalog catalog.properties"]),
    ("topic delete", &["klamm topic delete orders"]),
    (
        "produce",
        &[
            "echo hello | klamm produce greetings",
            "klamm produce orders --key-separator : --file orders.txt",
            "klamm produce orders --transactional-id loader --file orders.txt",
        ],
    ),
    (
        "consume",
        &[
            "klamm consume greetings --from-beginning       existing and new records",
            "klamm consume orders --group billing           resume at the committed offsets",
            "klamm consume orders --offset -10 --exit-at-end -f full",
        ],
    ),
    ("group", &["klamm group list", "klamm group describe billing"]),
    ("group list", &["klamm group list"]),
    ("group describe", &["klamm group describe billing"]),
    (
        "group reset",
        &["klamm group reset billing --earliest --dry-run", "klamm group reset billing -T orders --time 2h"],
    ),
    ("group delete", &["klamm group delete billing"]),
    ("config", &["klamm config get topic orders", "klamm config set topic orders retention.ms=3600000"]),
    ("config get", &["klamm config get topic orders", "klamm config get broker 1 --all"]),
    (
        "config set",
        &[
            "klamm config set topic orders retention.ms=3600000",
            "klamm config set broker default message.max.bytes=2000000",
        ],
    ),
    ("config unset", &["klamm config unset topic orders retention.ms"]),
    ("user", &["echo alice-secret | klamm user add alice", "klamm user list"]),
    ("user list", &["klamm user list"]),
    (
        "user add",
        &[
            "klamm user add alice                     prompts for the password",
            "klamm user add alice --password-file secret.txt",
        ],
    ),
    ("user remove", &["klamm user remove alice"]),
    ("bugs", &["klamm bugs", "klamm bugs ack-before-fsync", "klamm bugs KB-001 -o json"]),
    (
        "bugs table",
        &[
            "klamm bugs table",
            "klamm bugs table --bug KB-001 --seeds 20",
            "klamm bugs table --manifest manifest.json",
        ],
    ),
    ("top", &["klamm top", "klamm top --bootstrap-server kafka-1:9092 -o json --count 10"]),
    ("cluster", &["klamm cluster status", "klamm cluster kill 3"]),
    ("cluster status", &["klamm cluster status"]),
    ("cluster log-dirs", &["klamm cluster log-dirs --partitions"]),
    ("cluster elect", &["klamm cluster elect", "klamm cluster elect orders:0"]),
    (
        "cluster reassign",
        &["klamm cluster reassign orders --to 1,2,4 --wait", "klamm cluster reassign --list"],
    ),
    ("cluster features", &["klamm cluster features", "klamm cluster features --set kraft.version=1"]),
    ("cluster move", &["klamm cluster move orders:0 --broker 1 --to /disk2 --wait"]),
    ("cluster add-controller", &["klamm cluster add-controller --config server.properties"]),
    ("cluster remove-controller", &["klamm cluster remove-controller 1"]),
    ("cluster replace-controller", &["klamm cluster replace-controller 3"]),
    ("cluster safe-to-stop", &["klamm cluster safe-to-stop 2", "klamm cluster safe-to-stop 2 --wait 600"]),
    (
        "cluster balance",
        &[
            "klamm cluster balance",
            "klamm cluster balance --execute --throttle 50000000",
            "klamm cluster balance --drain 4,5 --execute",
            "klamm cluster balance --topic orders --replication-factor 3",
        ],
    ),
    (
        "cluster decommission",
        &["klamm cluster decommission 3 --dry-run", "klamm cluster decommission 3 --throttle 50000000"],
    ),
    ("cluster unregister", &["klamm cluster unregister 3"]),
    ("cluster nodes", &["klamm cluster nodes"]),
    ("cluster kill", &["klamm cluster kill 3"]),
    ("cluster pause", &["klamm cluster pause 3"]),
    ("cluster resume", &["klamm cluster resume 3"]),
    ("cluster stop", &["klamm cluster stop 3"]),
    ("cluster start", &["klamm cluster start 3"]),
    (
        "acl",
        &["klamm acl add allow User:alice write topic:orders", "klamm acl why User:alice write topic:orders"],
    ),
    ("acl list", &["klamm acl list", "klamm acl list topic:orders"]),
    (
        "acl add",
        &[
            "klamm acl add allow User:alice write topic:orders",
            "klamm acl add allow User:billing read group:billing- --prefixed",
            "klamm acl add deny User:mallory all topic:orders --host 10.0.0.5",
        ],
    ),
    ("acl remove", &["klamm acl remove allow User:alice write topic:orders"]),
    (
        "acl why",
        &[
            "klamm acl why User:alice write topic:orders",
            "klamm acl why User:alice read group:billing --host 10.0.0.5",
        ],
    ),
    ("quota", &["klamm quota set --user alice producer_byte_rate=1048576", "klamm quota list"]),
    ("quota list", &["klamm quota list", "klamm quota list --user alice"]),
    (
        "quota set",
        &[
            "klamm quota set --user alice producer_byte_rate=1048576 consumer_byte_rate=2097152",
            "klamm quota set --default-user --client-id billing producer_byte_rate=65536",
            "klamm quota set --default-ip connection_creation_rate=10",
        ],
    ),
    ("quota unset", &["klamm quota unset --user alice producer_byte_rate"]),
    (
        "profile",
        &[
            "klamm profile add prod -b kafka-1:9093 --command-config admin.properties",
            "klamm profile use prod",
        ],
    ),
    ("profile add", &["klamm profile add prod -b kafka-1:9093 --command-config admin.properties"]),
    ("profile list", &["klamm profile list"]),
    ("profile show", &["klamm profile show prod"]),
    ("profile use", &["klamm profile use prod", "klamm profile use --none"]),
    ("profile remove", &["klamm profile remove prod"]),
    ("log", &["klamm log dump klamm-data/orders-0"]),
    ("log dump", &["klamm log dump klamm-data/orders-0", "klamm log dump klamm-data/orders-0 --records"]),
    ("storage", &["klamm storage info -c server.properties"]),
    (
        "storage recover-quorum",
        &[
            "klamm storage recover-quorum -c node1.properties -c node2.properties --dry-run",
            "klamm storage recover-quorum -c server.properties --export /shared/recovery",
            "klamm storage recover-quorum -c server.properties --from /shared/recovery",
        ],
    ),
    (
        "backup",
        &["klamm backup create /backups/monday -c server.properties", "klamm backup verify /backups/monday"],
    ),
    (
        "backup create",
        &[
            "klamm backup create /backups/monday -c server.properties",
            "klamm backup create monday --data klamm-data",
        ],
    ),
    ("backup verify", &["klamm backup verify /backups/monday"]),
    (
        "backup restore",
        &[
            "klamm backup restore /backups/monday -c server.properties",
            "klamm backup restore monday --data klamm-data",
        ],
    ),
    ("perf", &["klamm perf produce test", "klamm perf latency test --rate 1000"]),
    ("perf produce", &["klamm perf produce test -n 1000000"]),
    ("perf consume", &["klamm perf consume test -n 1000000"]),
    ("perf latency", &["klamm perf latency test --rate 1000 -n 60000"]),
    ("perf crc", &["klamm perf crc"]),
    ("perf disk", &["klamm perf disk"]),
    (
        "sim",
        &[
            "klamm sim                                        a small campaign",
            "klamm sim campaign --seeds 100 --flaw ack-before-fsync    detect an injected bug",
            "klamm sim run --seed 4711 --report out           an HTML report of one run",
        ],
    ),
    (
        "sim run",
        &[
            "klamm sim run --seed 4711",
            "klamm sim run --seed 4711 --trace",
            "klamm sim run --seed 4711 --at 5s        the cluster state after five simulated seconds",
        ],
    ),
    ("sim campaign", &["klamm sim campaign --seeds 2000", "klamm sim campaign --flaw ack-before-fsync"]),
    ("sim merge", &["klamm sim merge one/runs.jsonl two/runs.jsonl"]),
    ("sim score", &["klamm sim score --flaw ack-before-fsync"]),
    ("sim replay", &["klamm sim replay klamm-report/failure.json"]),
    ("sim plan", &["klamm sim plan --seed 4711"]),
    ("scenario list", &["klamm scenario list"]),
    ("scenario show", &["klamm scenario show acks-one"]),
    (
        "scenario run",
        &["klamm scenario run acks-one", "klamm scenario run fsync-and-power --flaw ack-before-fsync"],
    ),
    ("jepsen", &["klamm jepsen run --nodes 3 --nemesis kill,partition", "klamm jepsen check history.edn"]),
    ("jepsen check", &["klamm jepsen check history.edn", "klamm jepsen check history.edn --report out"]),
    ("jepsen run", &["klamm jepsen run --nodes 3 --nemesis kill,partition --seconds 60"]),
    ("jepsen anomalies", &["klamm jepsen anomalies"]),
    ("jepsen convert", &["klamm jepsen convert history.edn --to json"]),
    (
        "lab",
        &[
            "klamm lab --play acks-one                 a lesson in the browser",
            "klamm lab test echo -- python3 node.py    test your program with 200 seeds",
        ],
    ),
    (
        "lab test",
        &["klamm lab test broadcast -- python3 node.py", "klamm lab test lin-kv --seed 7 -- ./my-node"],
    ),
    ("lab export", &["klamm lab export site"]),
    ("lab list", &["klamm lab list"]),
    ("lab check", &["klamm lab check 04-acks answers.txt", "klamm lab check ./my-exercise"]),
    ("lab grade", &["klamm lab grade submissions --rubric week3.json --secret-file secret"]),
    ("completion", &["klamm completion bash > /etc/bash_completion.d/klamm"]),
    ("manual", &["klamm manual /usr/local/share/man/man1"]),
];

/// The command with examples in front, and what all commands share at the end.
#[must_use]
pub fn dress(command: Command) -> Command {
    dress_below(crate::connection_defaults::describe(command), "")
}

/// The first page, and the names of Kafka's tools.
pub(crate) fn with_tools(command: Command) -> Command {
    let names = command
        .get_subcommands()
        .map(Command::get_name)
        .filter(|name| name.starts_with("kafka-") || name.starts_with("connect-"));
    let mut names: Vec<String> = names.map(str::to_owned).collect();
    names.sort();
    shorten(command).after_help(wrapped("Kafka's tools, with Kafka's flags:", &names).join("\n"))
}

/// The same for the first page: it has the commands in groups. `klamm help` also lists Kafka's tools.
#[must_use]
pub fn shorten(command: Command) -> Command {
    let style = *command.get_styles().get_header();
    let mut groups = String::new();
    for (heading, names) in GROUPS {
        let line = |below: &Command| {
            let about = below.get_about().map(ToString::to_string).unwrap_or_default();
            format!("  {:<9} {}\n", below.get_name(), about.split(". ").next().unwrap_or_default())
        };
        let lines: String = names.iter().filter_map(|name| command.find_subcommand(name)).map(line).collect();
        if !lines.is_empty() {
            groups += &format!("{style}{heading}:{style:#}\n{lines}");
        }
    }
    let lines = ["Also: completion, manual, and Kafka's tools such as kafka-topics; `klamm help` lists all."];
    let codes = command.get_after_help().map(ToString::to_string).unwrap_or_default();
    let codes: Vec<String> =
        codes.lines().skip(1).map(|code| format!("[{}", code.trim().replacen("  ", "] ", 1))).collect();
    let command =
        command.after_help(format!("{}\n\n{}", lines.join("\n"), wrapped("Exit codes:", &codes).join("\n")));
    command.help_template(TEMPLATE.replace("{all-args}", &format!("{groups}\n{{options}}")))
}

/// A heading and its items, in lines of at most 100 characters.
fn wrapped(heading: &str, items: &[String]) -> Vec<String> {
    let mut lines = vec![heading.to_owned()];
    for item in items {
        if lines.last().is_some_and(|line| line.len() + item.len() > 98) {
            lines.push(String::from(" "));
        }
        let line = lines.last_mut().expect("there is one");
        line.push(' ');
        line.push_str(item);
    }
    lines
}

fn dress_below(command: Command, path: &str) -> Command {
    let names: Vec<String> = command.get_subcommands().map(|it| it.get_name().to_owned()).collect();
    let help = Arg::new("help").short('h').long("help").action(ArgAction::HelpShort).help("Print help");
    let mut command = command.disable_help_flag(true).arg(help.help_heading(GENERAL)).help_template(TEMPLATE);
    if path.is_empty() {
        let version =
            Arg::new("version").short('V').long("version").action(ArgAction::Version).help("Print version");
        command = command.disable_version_flag(true).arg(version.help_heading(GENERAL));
    }
    if let Some(examples) = examples(path) {
        command = command.before_help(format!("Examples:\n  {}\n\n", examples.join("\n  ")));
    }
    for name in names {
        let below = if path.is_empty() { name.clone() } else { format!("{path} {name}") };
        // Who reads all commands is not looking for Kafka's spellings: these come last.
        let is_kafkas = name.starts_with("kafka-");
        command = command.mut_subcommand(name, |subcommand| {
            let subcommand = dress_below(subcommand, &below);
            if is_kafkas { subcommand.display_order(usize::MAX) } else { subcommand }
        });
    }
    command
}

fn examples(path: &str) -> Option<&'static [&'static str]> {
    EXAMPLES.iter().find(|(name, _)| *name == path).map(|(_, examples)| *examples)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Klamm;
    use clap::{CommandFactory as _, Parser as _};

    /// The words of an example, without what is said about it and what other programs do.
    fn words(example: &str) -> Vec<&str> {
        let own = example.split_once("| ").map_or(example, |(_, own)| own);
        let own = own.split("  ").next().expect("there is a first part");
        own.split(" > ").next().expect("there is a first part").split_whitespace().collect()
    }

    /// Goal: what help tells people to type is understood.
    #[test]
    fn examples_can_be_typed() {
        for (path, examples) in EXAMPLES {
            for example in *examples {
                let parsed = Klamm::try_parse_from(words(example));
                assert!(parsed.is_ok(), "{path}: {example}: {}", parsed.expect_err("just seen"));
            }
        }
    }

    /// Goal: every command of Klamm's own begins with an example, also those that are added later.
    #[test]
    fn every_command_has_an_example() {
        fn look(command: &Command, path: &str, without: &mut Vec<String>) {
            let has_own = command.get_after_help().is_some_and(|text| text.to_string().contains("klamm "));
            if examples(path).is_none() && !has_own {
                without.push(path.to_owned());
            }
            for below in command.get_subcommands().filter(|below| !below.is_hide_set()) {
                let name = below.get_name();
                if !name.starts_with("kafka-") && !path.starts_with("storage") {
                    look(below, format!("{path} {name}").trim(), without);
                }
            }
        }
        let mut without = Vec::new();
        look(&Klamm::command(), "", &mut without);
        without.retain(|path| !path.starts_with("storage "));
        assert_eq!(without, Vec::<String>::new());
    }

    /// Goal: a page of help fits on a screen, and ends with what all commands share.
    #[test]
    fn help_is_short() {
        let mut command = dress(Klamm::command());
        command.build();
        let consume = command.find_subcommand_mut("consume").expect("there is one");
        let help = consume.render_help().to_string();
        let place = |text: &str| help.find(text).unwrap_or_else(|| panic!("{text} is missing in {help}"));
        assert!(place("Examples:") < place("Usage:") && place("--exit-at-end") < place("--color"), "{help}");
        assert!(help.lines().count() < 60, "{help}");
        let first = shorten(command).render_help().to_string();
        assert!(first.contains(" kafka-topics") && first.contains("klamm serve"), "{first}");
        assert!(first.lines().count() < 60, "{first}");
    }
}
