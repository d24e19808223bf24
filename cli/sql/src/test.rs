//! `klamm sql test`.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use clap::builder::{OsStringValueParser, TypedValueParser as _};
use clap::{Arg, ArgMatches, Args, Command, FromArgMatches};
use klamm_cli_common::context::Output;
use klamm_cli_common::exit::{Exit, Failure, Outcome};
use klamm_cli_common::render::{counted, print_line};
use klamm_sql_runner::{Report, Test};

/// The end of the command's help.
pub(crate) const EXAMPLES: &str = "\
Examples:
  klamm sql test --sql-file orders.sql --input-file input.json --output-file output.json
  klamm sql test -s orders.sql -i input.json -o output.json --seeds 20

Exit codes: 0 the output is as expected, 1 a statement was rejected or a query failed,
2 a file or an option is invalid, 3 the output differs.";

/// The id of the global option `-o`, which an argument with the same id replaces.
const OUTPUT: &str = "output";
/// The lines of the processing log that are printed.
const WARNINGS_MAX: usize = 10;

/// The options of `klamm sql test`.
#[derive(Debug)]
pub(crate) struct TestOptions {
    options: Options,
    output_file: PathBuf,
}

#[derive(Debug, Args)]
struct Options {
    /// The statements
    #[arg(short, long, value_name = "FILE")]
    sql_file: PathBuf,
    /// The input records, and topics that exist before the first statement
    #[arg(short, long, value_name = "FILE")]
    input_file: Option<PathBuf>,
    /// Also run the test on simulated servers and brokers under faults, once for each seed from 1 to N
    #[cfg(feature = "laboratory")]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    seeds: Option<u64>,
}

impl Args for TestOptions {
    fn augment_args(command: Command) -> Command {
        // The global options read this value too, so it has their type. The path is the raw value.
        let parser = OsStringValueParser::new().map(|_: OsString| Output::Table);
        let output = Arg::new(OUTPUT).short('o').long("output-file").value_name("FILE").required(true);
        Options::augment_args(command).arg(output.help("The expected output records").value_parser(parser))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for TestOptions {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let output_file = matches.get_raw(OUTPUT).into_iter().flatten().collect();
        Ok(Self { options: Options::from_arg_matches(matches)?, output_file })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|options| *self = options)
    }
}

impl TestOptions {
    /// Runs the test.
    pub(crate) fn run(self) -> Outcome {
        let test = self.read()?;
        let mut prepared = test.prepare().map_err(|failure| self.explain(failure))?;
        let result = prepared.run();
        prepared.warnings().iter().take(WARNINGS_MAX).for_each(|warning| eprintln!("warning: {warning}"));
        let Report { statements, queries, outputs, .. } = result.map_err(|failure| self.explain(failure))?;
        let queries = if queries == 1 { "1 query".to_owned() } else { format!("{queries} queries") };
        let (statements, outputs) = (counted(statements, "statement"), counted(outputs, "output record"));
        #[cfg(feature = "laboratory")]
        if let Some(seeds) = self.options.seeds {
            simulate(&test, seeds)?;
        }
        print_line(&format!("Test passed: {statements}, {queries}, {outputs}."));
        Ok(())
    }

    fn read(&self) -> Result<Test, Failure> {
        let mut test = Test::new(read_file(&self.options.sql_file)?);
        if let Some(path) = &self.options.input_file {
            test = test.with_input(&read_file(path)?).map_err(|failure| self.explain(failure))?;
        }
        test.with_output(&read_file(&self.output_file)?).map_err(|failure| self.explain(failure))
    }

    fn explain(&self, failure: klamm_sql_runner::Failure) -> Failure {
        use klamm_sql_runner::Failure::{Differs, Input, Output, Rejected};
        let invalid =
            |path: &Path, reason| Failure::new(Exit::Usage, format!("cannot use {}", path.display()), reason);
        match (&failure, &self.options.input_file) {
            (Input(reason), Some(path)) => invalid(path, reason),
            (Output(reason), _) => invalid(&self.output_file, reason),
            (Rejected { .. }, _) => {
                let what = format!("a statement in {} was rejected", self.options.sql_file.display());
                Failure::new(Exit::Failure, what, &failure)
            }
            (Differs(_), _) => Failure::new(
                Exit::Violation,
                format!("the output differs from {}", self.output_file.display()),
                &failure,
            ),
            _ => Failure::new(Exit::Failure, "the test failed", &failure),
        }
    }
}

#[cfg(feature = "laboratory")]
fn simulate(test: &Test, seeds: u64) -> Outcome {
    klamm_sql_sim::simulate(test, seeds).map_err(|failure| {
        Failure::new(
            Exit::Violation,
            format!("the simulation with seed {} failed", failure.seed),
            &failure.violation,
        )
        .next(format!("to see its trace, repeat the command with KLAMM_SEED={}", failure.seed))
    })?;
    print_line(&format!("The output is the same in {} with faults.", counted(seeds, "simulation")));
    Ok(())
}

fn read_file(path: &Path) -> Result<String, Failure> {
    let failure =
        |reason: String| Failure::new(Exit::Usage, format!("cannot read {}", path.display()), reason);
    let bytes = std::fs::read(path).map_err(|error| failure(error.to_string()))?;
    String::from_utf8(bytes).map_err(|_| failure("it is not UTF-8".into()).next("save it with that encoding"))
}
