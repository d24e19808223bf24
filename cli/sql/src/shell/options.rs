//! The command line of the shell.

use std::path::PathBuf;

use clap::builder::{PossibleValuesParser, TypedValueParser as _};
use clap::{Arg, ArgMatches, Args, FromArgMatches};
use klamm_cli_common::context::{GENERAL, Output};
use klamm_cli_common::exit::{Exit, Failure, Outcome};

use super::output::Format;

const SERVER: &str = "Server options";

/// The options of the shell.
#[derive(Debug, Args)]
#[group(id = "shell")]
pub(crate) struct Options {
    /// Run these statements, and exit
    #[arg(short, long, value_name = "SQL", allow_hyphen_values = true, conflicts_with = "file")]
    pub(super) execute: Option<String>,
    /// Run the statements of this file, and exit; - is the standard input
    #[arg(short, long, value_name = "FILE")]
    pub(super) file: Option<PathBuf>,
    /// Define a variable, which statements use as ${NAME}
    #[arg(short, long, value_name = "NAME=VALUE", value_parser = definition)]
    pub(super) define: Vec<(String, String)>,
    /// The servers' REST API, separated by commas [default: $KLAMM_SQL_URL, or `http://127.0.0.1:8088`]
    #[arg(long, value_name = "URL", help_heading = SERVER)]
    pub(super) url: Option<String>,
    /// A properties file with url, basic.auth.user.info or bearer.auth.token, and ssl.*
    #[arg(long, value_name = "FILE", help_heading = SERVER)]
    pub(super) command_config: Option<PathBuf>,
    /// Timeout in seconds for a statement that is not a query; 0 is no limit
    #[arg(long, value_name = "SECONDS", default_value_t = 90, help_heading = SERVER)]
    pub(super) timeout: u32,
    #[command(flatten)]
    pub(super) format: FormatOption,
}

impl Options {
    /// Refuses the options of the shell in front of a subcommand, which would ignore them.
    pub(crate) fn check_unused(&self) -> Outcome {
        let has_input = self.execute.is_some() || self.file.is_some() || !self.define.is_empty();
        if has_input || self.url.is_some() || self.command_config.is_some() {
            let why = "-e, -f, -d, --url and --command-config are options of the shell";
            return Err(Failure::new(Exit::Usage, "cannot run the subcommand", why).next("leave them out"));
        }
        Ok(())
    }
}

pub(crate) fn definition(text: &str) -> Result<(String, String), &'static str> {
    let (name, value) =
        text.split_once('=').filter(|(name, _)| !name.is_empty()).ok_or("expected NAME=VALUE")?;
    Ok((name.to_owned(), value.to_owned()))
}

/// The global option `--output`, with the further value `csv`.
///
/// An argument with the id of a global one replaces it for this command. Its parsed value is copied to the parent command, so
/// it must be an [`Output`]; the shell reads the text.
#[derive(Clone, Copy, Debug)]
pub(super) struct FormatOption(pub(super) Format);

const OUTPUT: &str = "output";

impl Args for FormatOption {
    fn augment_args(command: clap::Command) -> clap::Command {
        let parser = PossibleValuesParser::new(["table", "json", "csv"])
            .map(|name| if name == "json" { Output::Json } else { Output::Table });
        let option =
            Arg::new(OUTPUT).short('o').long(OUTPUT).value_name("OUTPUT").global(true).value_parser(parser);
        command.arg(
            option
                .default_value("table")
                .help("Output format; csv is for statements only")
                .help_heading(GENERAL),
        )
    }

    fn augment_args_for_update(command: clap::Command) -> clap::Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for FormatOption {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(Self(match matches.get_raw(OUTPUT).and_then(|mut values| values.next()?.to_str()) {
            Some("json") => Format::Json,
            Some("csv") => Format::Csv,
            _ => Format::Table,
        }))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|option| *self = option)
    }
}
