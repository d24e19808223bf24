//! Whose settings `kafka-configs` is asked for, however that is said.

use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches};

use crate::exit::{Exit, Failure};

/// `--entity-name` and `--entity-default`, which belong to the types in their order.
#[derive(Clone, Debug, Default)]
struct Names(Vec<String>);

const NAME: &str = "entity_name";
const DEFAULT: &str = "entity_default";

impl FromArgMatches for Names {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut names = Vec::new();
        for id in [NAME, DEFAULT] {
            let values = matches.get_many::<String>(id).into_iter().flatten().cloned();
            names.extend(matches.indices_of(id).into_iter().flatten().zip(values));
        }
        names.sort();
        Ok(Self(names.into_iter().map(|(_, name)| name).collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Args for Names {
    fn augment_args(command: Command) -> Command {
        let name = Arg::new(NAME).long("entity-name").value_name("NAME").action(ArgAction::Append);
        let name = name.help("Name of the topic, group, user or client, or the broker id");
        let default =
            Arg::new(DEFAULT).long("entity-default").action(ArgAction::Append).hide_possible_values(true);
        let default = default.num_args(0..=1).require_equals(true).default_missing_value("");
        let default = default.help("The default entity, which applies to all brokers, users or clients");
        command.arg(name).arg(default)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

/// Whose settings are meant: types, each with a name or for all of them.
#[derive(Clone, Debug, Args)]
pub(super) struct Entities {
    /// topics, brokers, broker-loggers, groups, client-metrics, users, clients or ips
    #[arg(long, value_name = "TYPE")]
    entity_type: Vec<String>,
    #[command(flatten)]
    names: Names,
    /// A topic; short for --entity-type topics --entity-name
    #[arg(long)]
    topic: Option<String>,
    /// A broker; short for --entity-type brokers --entity-name
    #[arg(long)]
    broker: Option<String>,
    /// All brokers; short for --entity-type brokers --entity-default
    #[arg(long)]
    broker_defaults: bool,
    /// Log levels of a broker; short for --entity-type broker-loggers --entity-name
    #[arg(long)]
    broker_logger: Option<String>,
    /// A group; short for --entity-type groups --entity-name
    #[arg(long)]
    group: Option<String>,
    /// A client-metrics subscription; short for --entity-type client-metrics --entity-name
    #[arg(long)]
    client_metrics: Option<String>,
    /// A user; short for --entity-type users --entity-name
    #[arg(long)]
    user: Option<String>,
    /// The default for all users; short for --entity-type users --entity-default
    #[arg(long)]
    user_defaults: bool,
    /// A client id; short for --entity-type clients --entity-name
    #[arg(long)]
    client: Option<String>,
    /// The default for all client ids; short for --entity-type clients --entity-default
    #[arg(long)]
    client_defaults: bool,
    /// An IP address; short for --entity-type ips --entity-name
    #[arg(long)]
    ip: Option<String>,
    /// The default for all IP addresses; short for --entity-type ips --entity-default
    #[arg(long)]
    ip_defaults: bool,
}

/// Types with their names. The empty name is the default, and `None` is every name.
pub(super) type Chosen = Vec<(String, Option<String>)>;

impl Entities {
    /// # Errors
    /// Types or names that do not go together.
    ///
    /// Kafka: `ConfigCommandOptions.entityTypes`, `entityNames`, `checkArgs`.
    pub(super) fn chosen(&self) -> Result<Chosen, Failure> {
        let refuse = |what: &str, why: &str| Err(Failure::new(Exit::Usage, what, why));
        let named = [
            (&self.topic, "topics"),
            (&self.client, "clients"),
            (&self.user, "users"),
            (&self.broker, "brokers"),
            (&self.broker_logger, "broker-loggers"),
            (&self.ip, "ips"),
            (&self.client_metrics, "client-metrics"),
            (&self.group, "groups"),
        ];
        let defaults = [
            (self.client_defaults, "clients"),
            (self.user_defaults, "users"),
            (self.broker_defaults, "brokers"),
            (self.ip_defaults, "ips"),
        ];
        let named = named.into_iter().filter_map(|(name, kind)| Some((kind.to_owned(), Some(name.clone()?))));
        let defaults = defaults.into_iter().filter(|(is_meant, _)| *is_meant);
        let short: Chosen =
            named.chain(defaults.map(|(_, kind)| (kind.to_owned(), Some(String::new())))).collect();
        let Names(names) = &self.names;
        let chosen = match (self.entity_type.is_empty() && names.is_empty(), short.is_empty()) {
            (_, true) => {
                if names.len() > self.entity_type.len() {
                    return refuse(
                        "More entity names specified than entity types",
                        "add an --entity-type for each name",
                    );
                }
                let names = names.iter().cloned().map(Some).chain(std::iter::repeat(None));
                self.entity_type.iter().cloned().zip(names).collect()
            }
            (true, false) => short,
            (false, false) => {
                return refuse(
                    "the entity type is specified twice",
                    "use either --entity-type or a short form such as --topic",
                );
            }
        };
        let kinds: Vec<&str> = chosen.iter().map(|(kind, _)| kind.as_str()).collect();
        match kinds[..] {
            [] => refuse(
                "At least one entity type must be specified",
                "use --entity-type or a short form such as --topic",
            ),
            [_] | ["users", "clients"] | ["clients", "users"] => Ok(chosen),
            _ => refuse(
                "these entity types cannot be combined",
                "only 'users' and 'clients' can be used together",
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser as _;

    #[derive(clap::Parser)]
    struct Tool {
        #[command(flatten)]
        entities: Entities,
    }

    fn chosen(line: &str) -> Option<Vec<(String, Option<String>)>> {
        Tool::try_parse_from(format!("tool {line}").split_whitespace()).ok()?.entities.chosen().ok()
    }

    /// Goal: names and defaults belong to the types in the order in which they were given, and short forms mean the same. Source:
    /// `ConfigCommandTest`.
    #[test]
    fn names_belong_to_their_types() {
        let of = |pairs: &[(&str, Option<&str>)]| {
            Some(
                pairs
                    .iter()
                    .map(|(kind, name)| ((*kind).to_owned(), name.map(str::to_owned)))
                    .collect::<Vec<_>>(),
            )
        };
        let both = "--entity-type users --entity-default --entity-type clients --entity-name c";
        assert_eq!(chosen(both), of(&[("users", Some("")), ("clients", Some("c"))]));
        let both = "--entity-type users --entity-type clients --entity-name a --entity-default";
        assert_eq!(chosen(both), of(&[("users", Some("a")), ("clients", Some(""))]));
        assert_eq!(chosen("--user a --client c"), of(&[("clients", Some("c")), ("users", Some("a"))]));
        assert_eq!(chosen("--client-defaults"), of(&[("clients", Some(""))]));
        assert_eq!(chosen("--entity-type topics"), of(&[("topics", None)]));
        for wrong in ["", "--entity-name a", "--topic a --group b", "--topic a --entity-type topics"] {
            assert_eq!(chosen(wrong), None, "{wrong}");
        }
    }
}
