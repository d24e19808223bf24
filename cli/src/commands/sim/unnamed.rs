//! The options of a command whose name may be left out.

use clap::error::{Error, ErrorKind};
use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Command, FromArgMatches, Id};

/// Options that hold if no subcommand is named. In front of one they would change nothing, so they are refused there.
///
/// clap's `args_conflicts_with_subcommands` would refuse the options of all commands, too, as in `klamm sim -o json plan`.
#[derive(Debug)]
pub(super) struct Unnamed<T>(pub(super) T);

impl<T: Args> FromArgMatches for Unnamed<T> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        let own = T::augment_args(Command::new("own"));
        let is_given = |id: &str| matches.value_source(id) == Some(ValueSource::CommandLine);
        let given = own.get_arguments().find(|arg| is_given(arg.get_id().as_str()));
        if let (Some(arg), Some(name)) = (given, matches.subcommand_name()) {
            let option = arg.get_long().unwrap_or_default();
            let why = format!("--{option} has no effect before {name}; put it after {name}");
            return Err(Error::raw(ErrorKind::ArgumentConflict, why));
        }
        T::from_arg_matches(matches).map(Self)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        self.0.update_from_arg_matches(matches)
    }
}

impl<T: Args> Args for Unnamed<T> {
    fn group_id() -> Option<Id> {
        T::group_id()
    }

    fn augment_args(command: Command) -> Command {
        T::augment_args(command)
    }

    fn augment_args_for_update(command: Command) -> Command {
        T::augment_args_for_update(command)
    }
}
