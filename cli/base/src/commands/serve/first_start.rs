//! The format step that Kafka's images run before a node's first start.

use std::path::PathBuf;

use clap::Parser;
use klamm_core::config::Config;
use klamm_core::format::{self, InitialVoter, InitialVoters};

use crate::exit::{Exit, Failure};
use crate::formatting::{self, parse_voter};
use crate::logging::say;
use crate::users::NewUser;

/// The variable with further arguments of `kafka-storage format`.
pub(super) const ARGUMENTS: &str = "STORAGE_FORMAT_ARGS";
/// What Kafka's image uses without `CLUSTER_ID`, so that the nodes of a compose file agree.
const DEFAULT_CLUSTER_ID: &str = "5L6g3nShT-eMCtK--X86sw";

#[derive(Parser)]
#[command(no_binary_name = true, disable_help_flag = true)]
struct Arguments {
    #[arg(short, long, group = "voters")]
    standalone: bool,
    #[arg(short = 'I', long, value_delimiter = ',', group = "voters")]
    initial_controllers: Vec<String>,
    #[arg(short = 'N', long, group = "voters")]
    no_initial_controllers: bool,
    #[arg(short = 'S', long)]
    add_scram: Vec<String>,
    /// Formatted directories are never changed.
    #[arg(short = 'g', long = "ignore-formatted")]
    _ignore_formatted: bool,
}

/// How empty data directories are formatted.
#[derive(Default)]
pub(super) struct FirstStart {
    voters: Option<InitialVoters>,
    pub(super) users: Vec<NewUser>,
}

impl FirstStart {
    /// Reads arguments of `kafka-storage format`. They may contain passwords, so errors do not quote them.
    pub(super) fn parse(arguments: &str, config: &Config) -> Result<Self, Failure> {
        let refused = |why: &str| Failure::new(Exit::Usage, format!("cannot use {ARGUMENTS}"), why);
        let words = arguments.split_whitespace().map(|word| word.trim_matches(['"', '\'']));
        let arguments = Arguments::try_parse_from(words).map_err(|_| {
            refused("it may contain --add-scram and one of --standalone, --initial-controllers and --no-initial-controllers")
                .next("for other options, run `klamm storage format` before the first start")
        })?;
        let listed: Option<Vec<InitialVoter>> =
            arguments.initial_controllers.iter().map(|text| parse_voter(text)).collect();
        let listed = listed
            .ok_or_else(|| refused("an initial controller must have the form id@host:port:directory-id"))?;
        let voters = match () {
            // One variable is often shared by all nodes of a compose file.
            () if !config.roles.controller => None,
            () if arguments.standalone => Some(InitialVoters::Alone),
            () if arguments.no_initial_controllers => Some(InitialVoters::Elsewhere),
            () if listed.is_empty() => None,
            () if listed.iter().any(|voter| voter.id == config.node_id) => {
                Some(InitialVoters::Listed(listed))
            }
            () => return Err(refused("the initial controllers do not include this node")),
        };
        if voters.is_some() && !config.quorum_voters.is_empty() {
            return Err(refused("it conflicts with controller.quorum.voters, which also sets the voters")
                .next("use controller.quorum.bootstrap.servers instead"));
        }
        let users: Result<_, _> = arguments.add_scram.iter().map(|text| NewUser::parse(text)).collect();
        let users = users.map_err(|_| {
            refused("--add-scram must have the form SCRAM-SHA-256=[name=NAME,password=PASSWORD]")
        })?;
        Ok(Self { voters, users })
    }

    /// Gives a new node its cluster id, and formats its directories if anything has to be recorded there. `is_alone`: the node
    /// has only itself as a bootstrap server.
    pub(super) fn apply(
        self,
        config: &mut Config,
        log_dirs: &[PathBuf],
        is_alone: bool,
    ) -> Result<(), Failure> {
        if !formatting::are_new(log_dirs) {
            return Ok(());
        }
        let cluster_id = config.cluster_id.get_or_insert_with(|| DEFAULT_CLUSTER_ID.into()).clone();
        if !config.roles.controller || self.voters.is_none() && self.users.is_empty() {
            return Ok(());
        }
        let voters =
            self.voters.unwrap_or(if is_alone { InitialVoters::Alone } else { InitialVoters::Elsewhere });
        let users = self.users.into_iter().map(NewUser::into_record).collect();
        let beginning = format::beginning(None, &[], users)
            .map_err(|why| Failure::new(Exit::Usage, "cannot format", why))?;
        formatting::prepare(config, log_dirs, &cluster_id, &voters, Some(&beginning))?;
        say(&format!("formatted the data directories for cluster {cluster_id}"));
        Ok(())
    }
}
