//! `klamm sql`: the server, the shell and the test runner.

#![forbid(unsafe_code)]

mod migrate;
mod remote;
mod serve;
mod shell;
mod test;
mod verify;

use clap::{Args, Subcommand};
use klamm_cli_common::context::Context;
use klamm_cli_common::exit::Outcome;
use klamm_cli_hosting::serve::ServeOptions;

pub use serve::start;

const EXAMPLES: &str = "\
Examples:
  klamm serve --with sql
  klamm sql
  klamm sql -f orders.sql
  klamm sql -o csv -e 'SELECT * FROM totals;'";

/// The commands of SQL.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Query topics with SQL, compatible with ksqlDB. Without a subcommand, this is the shell
    #[command(after_help = EXAMPLES)]
    Sql(SqlArguments),
}

/// The arguments of `klamm sql`.
#[derive(Debug, Args)]
pub struct SqlArguments {
    #[command(subcommand)]
    command: Option<SqlCommand>,
    #[command(flatten)]
    shell: shell::Options,
}

#[derive(Debug, Subcommand)]
enum SqlCommand {
    /// Run a SQL server for a Klamm or Apache Kafka cluster
    #[command(after_help = serve::EXAMPLES)]
    Serve(ServeOptions),
    /// Run statements against files of input and expected output records, without a broker
    #[command(after_help = test::EXAMPLES)]
    Test(test::TestOptions),
    /// Apply versioned files of statements, from a project of ksql-migrations
    #[command(after_help = "Example: klamm sql migrate -c ksql-migrations.properties apply --all")]
    Migrate(migrate::Migrate),
    /// Compare the streams, tables and queries of a running ksqlDB with those of Klamm. It changes neither
    #[command(
        after_help = "Example: klamm sql verify --original http://127.0.0.1:18088 --url http://127.0.0.1:8088"
    )]
    Verify(verify::Verify),
}

impl Command {
    /// Runs the command.
    ///
    /// # Errors
    /// The message for stderr and the exit code.
    pub fn run(self, context: &Context) -> Outcome {
        let Self::Sql(SqlArguments { command, shell }) = self;
        if command.is_some() {
            shell.check_unused()?;
        }
        match command {
            None => shell::run(shell, context),
            Some(SqlCommand::Serve(options)) => serve::run(&options, context),
            Some(SqlCommand::Test(options)) => options.run(),
            Some(SqlCommand::Migrate(command)) => command.run(context),
            Some(SqlCommand::Verify(command)) => command.run(context),
        }
    }
}
