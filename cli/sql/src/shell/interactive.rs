//! The prompt: line editing, history and Ctrl-C.

use std::path::PathBuf;

use klamm_cli_common::context::Context;
use klamm_cli_common::exit::{Exit, Failure, Outcome};
use klamm_cli_common::logging::say;
use klamm_sql_syntax::split_partial;
use rustyline::completion::Completer;
use rustyline::error::ReadlineError;
use rustyline::highlight::Highlighter;
use rustyline::hint::Hinter;
use rustyline::history::FileHistory;
use rustyline::validate::{ValidationContext, ValidationResult, Validator};
use rustyline::{CompletionType, Config, Editor, Helper};
use tokio::runtime::{Handle, Runtime};

use super::api::Api;
use super::completion;
use super::output::printable;
use super::session::{Script, Session, failure};

const PROMPT: &str = "sql> ";
const HISTORY_ENTRIES: usize = 1_000;
/// Input with one of these words may contain a credential, and is not added to the history.
const SENSITIVE_WORDS: &[&str] = &[
    "password",
    "secret",
    "token",
    "jaas",
    "user.info",
    "credential",
    "create sink",
    "create source connector",
];

const HELP: &str = "\
End each statement with a semicolon. It may span several lines.

  SHOW STREAMS;  SHOW TABLES;  SHOW TOPICS;  SHOW QUERIES;  SHOW FUNCTIONS;
  DESCRIBE name;  DESCRIBE FUNCTION name;  PRINT 'topic' FROM BEGINNING;
  SELECT * FROM name;                      the current rows
  SELECT * FROM name EMIT CHANGES;         new rows, until Ctrl-C
  SET 'auto.offset.reset' = 'earliest';    a setting for this session
  DEFINE name = 'value';                   a variable, used as ${name}
  RUN SCRIPT 'file.sql';

Tab completes, Up and Ctrl-R search the history, Ctrl-C stops a query, and exit or Ctrl-D ends the shell.";

/// The words that need no semicolon.
enum Builtin {
    Help,
    Exit,
}

fn builtin(input: &str) -> Option<Builtin> {
    match input.trim().trim_end_matches(';').to_ascii_lowercase().as_str() {
        "help" | "?" => Some(Builtin::Help),
        "exit" | "quit" => Some(Builtin::Exit),
        _ => None,
    }
}

pub(super) fn run(runtime: &Runtime, mut session: Session, context: &Context) -> Outcome {
    let info = runtime.block_on(session.api.call("/info", None));
    let info = info.map_err(|problem| failure("cannot connect to the SQL server", problem))?;
    let service = printable(info["KsqlServerInfo"]["ksqlServiceId"].as_str().unwrap_or_default());
    say(&format!("Connected to {} (service id {service}). Type help for help.", session.api.urls()));
    let mut prompt = Prompt::new(Assistant { api: session.api.clone(), runtime: runtime.handle().clone() })?;
    while let Some(input) = prompt.read()? {
        match builtin(&input) {
            Some(Builtin::Exit) => break,
            Some(Builtin::Help) => say(HELP),
            None => runtime.block_on(execute(&mut session, &input, context)),
        }
    }
    Ok(())
}

/// Dropping a request closes its connection, at which the server stops the query.
async fn execute(session: &mut Session, input: &str, context: &Context) {
    tokio::select! {
        biased;
        Ok(()) = tokio::signal::ctrl_c() => say("\nStopped."),
        outcome = session.run(Script::typed(input)) => {
            if let Err(failure) = outcome {
                say(&failure.paint(context.color_stderr));
            }
        }
    }
}

struct Prompt {
    editor: Editor<Assistant, FileHistory>,
    history: Option<PathBuf>,
}

impl Prompt {
    fn new(assistant: Assistant) -> Result<Self, Failure> {
        let config = Config::builder().max_history_size(HISTORY_ENTRIES).map_err(terminal_failure)?;
        let config = config.history_ignore_space(true).completion_type(CompletionType::List).build();
        let mut editor = Editor::with_config(config).map_err(terminal_failure)?;
        editor.set_helper(Some(assistant));
        let history = history_file();
        if let Some(file) = &history {
            // The first session has none.
            _ = editor.load_history(file);
        }
        Ok(Self { editor, history })
    }

    /// One or more whole statements, or nothing at the end of the input.
    fn read(&mut self) -> Result<Option<String>, Failure> {
        loop {
            match self.editor.readline(PROMPT) {
                Ok(input) => {
                    self.remember(&input);
                    return Ok(Some(input));
                }
                Err(ReadlineError::Interrupted) => {}
                Err(ReadlineError::Eof) => return Ok(None),
                Err(error) => return Err(terminal_failure(error)),
            }
        }
    }

    /// Each entry is saved at once, so that it survives a closed terminal.
    fn remember(&mut self, input: &str) {
        let words = input.split_whitespace().collect::<Vec<_>>().join(" ").to_ascii_lowercase();
        if SENSITIVE_WORDS.iter().any(|word| words.contains(word))
            || !self.editor.add_history_entry(input).unwrap_or(false)
        {
            return;
        }
        if let Some(Err(error)) = self.history.as_ref().map(|file| self.editor.append_history(file)) {
            say(&format!("warning: cannot save the history: {error}"));
            self.history = None;
        }
    }
}

/// `$XDG_STATE_HOME/klamm/sql_history`, if its directory can be created.
fn history_file() -> Option<PathBuf> {
    let variable = |name| std::env::var_os(name).filter(|path| !path.is_empty()).map(PathBuf::from);
    let directory =
        variable("XDG_STATE_HOME").or_else(|| Some(variable("HOME")?.join(".local/state")))?.join("klamm");
    std::fs::create_dir_all(&directory).ok().map(|()| directory.join("sql_history"))
}

fn terminal_failure(error: ReadlineError) -> Failure {
    Failure::new(Exit::Failure, "cannot read from the terminal", error)
}

/// Completes words, and continues a statement on the next line.
struct Assistant {
    api: Api,
    runtime: Handle,
}

impl Completer for Assistant {
    type Candidate = String;

    fn complete(
        &self,
        line: &str,
        cursor: usize,
        _: &rustyline::Context<'_>,
    ) -> rustyline::Result<(usize, Vec<String>)> {
        Ok(self.runtime.block_on(completion::complete(&self.api, line, cursor)))
    }
}

impl Validator for Assistant {
    fn validate(&self, context: &mut ValidationContext<'_>) -> rustyline::Result<ValidationResult> {
        let is_complete = builtin(context.input()).is_some() || split_partial(context.input()).1.is_none();
        Ok(if is_complete { ValidationResult::Valid(None) } else { ValidationResult::Incomplete })
    }
}

impl Hinter for Assistant {
    type Hint = String;
}

impl Highlighter for Assistant {}

impl Helper for Assistant {}
