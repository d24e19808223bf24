//! `klamm sql migrate apply`.

use std::collections::BTreeMap;

use clap::{ArgGroup, Args};
use klamm_cli_common::context::Context;
use klamm_cli_common::exit::{Exit, Failure, Outcome};
use klamm_cli_common::logging::say;
use klamm_cli_common::render::{counted, print_json, print_line};
use klamm_cli_common::stopping::StopRequest;
use klamm_cli_common::text;
use klamm_net_client::untrusted::is_hidden;
use klamm_sql_syntax::{SqlError, Statement, Variables, split};
use serde_json::json;

use super::files::{self, Migration, Migrations};
use super::history::{ERROR, Event, History, MIGRATED, Metadata, RUNNING};
use super::project::Project;
use crate::remote::{Remote, items};
use crate::shell::options::definition;
use crate::shell::session::AnyType;

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("versions").required(true))]
pub(super) struct Apply {
    /// All pending migrations
    #[arg(short, long, group = "versions")]
    all: bool,
    /// The next one
    #[arg(short, long, group = "versions")]
    next: bool,
    /// Those up to this version
    #[arg(short, long, value_name = "VERSION", group = "versions")]
    until: Option<u32>,
    /// Only this version. The pending ones before it can then no longer be applied
    #[arg(long, group = "versions")]
    version: Option<u32>,
    /// Define a variable, which statements use as ${NAME}
    #[arg(short, long, value_name = "NAME=VALUE", value_parser = definition)]
    define: Vec<(String, String)>,
    /// Print the statements instead of running them
    #[arg(long)]
    dry_run: bool,
    /// Continue although a migration is recorded as running, because its process was killed
    #[arg(long)]
    force: bool,
}

/// A statement with its variables substituted, and the settings that its file has made before it.
struct Step {
    text: String,
    settings: BTreeMap<String, String>,
}

impl Apply {
    pub(super) fn run(&self, context: &Context, project: &Project) -> Outcome {
        let (files, metadata) = (files::list(&project.directory)?, Metadata::connect(project)?);
        let history = metadata.history()?;
        history.validate(&files)?;

        // A syntax error in any file stops the command before it changes anything.
        let versions = self.select(&files, &history)?;
        let scripts: Vec<_> =
            versions.iter().map(|version| self.read(&files[version])).collect::<Result<_, _>>()?;
        if self.dry_run {
            let statements = Vec::from_iter(scripts.iter().flatten().map(|step| &step.text));
            match context.is_json() {
                true => print_json(&json!({"pending": versions, "statements": statements})),
                false => statements.into_iter().for_each(|text| print_line(text)),
            }
            return Ok(());
        }

        let (stop, mut previous) = (StopRequest::without_deadline(), history.latest());
        for (&version, steps) in versions.iter().zip(&scripts) {
            stop.outcome()?;
            apply(&metadata, (version, &files[&version]), previous.replace(version), steps, &stop)?;
        }
        match context.is_json() {
            true => print_json(&json!({"applied": versions})),
            false => print_line(&format!("Applied {}.", counted(versions.len(), "migration"))),
        }
        Ok(())
    }

    fn select(&self, files: &Migrations, history: &History) -> Result<Vec<u32>, Failure> {
        let refuse = |why: String| Failure::new(Exit::Failure, "cannot apply the migrations", why);
        if let Some(running) = history.current.as_ref().filter(|event| event.state == RUNNING && !self.force)
        {
            return Err(refuse(format!("version {} is running", running.version))
                .next("if its process has ended, add --force"));
        }

        let latest = history.latest().unwrap_or(0);
        for (_, skipped) in
            files.range(..latest).filter(|(version, _)| !history.versions.contains_key(version))
        {
            say(&format!(
                "warning: {} is skipped, because the later version {latest} has been applied",
                skipped.path.display()
            ));
        }

        let is_wanted = |version: &u32| {
            *version > latest
                && self.until.is_none_or(|last| *version <= last)
                && self.version.is_none_or(|only| *version == only)
        };
        let versions = Vec::from_iter(files.keys().copied().filter(is_wanted).take(if self.next {
            1
        } else {
            usize::MAX
        }));
        match self.version.filter(|_| versions.is_empty()) {
            Some(version) => Err(refuse(format!("version {version} is not pending"))),
            None => Ok(versions),
        }
    }

    fn read(&self, migration: &Migration) -> Result<Vec<Step>, Failure> {
        self.steps(&text::read(&migration.path)?).map_err(|error| {
            Failure::new(Exit::Failure, format!("cannot apply {}", migration.path.display()), error)
        })
    }

    /// Settings and variables last until the end of their file.
    fn steps(&self, script: &str) -> Result<Vec<Step>, SqlError> {
        let (mut variables, mut settings, mut steps) = (Variables::default(), BTreeMap::new(), Vec::new());
        self.define.iter().for_each(|(name, value)| variables.define(name, value));

        for statement in split(script)? {
            let statement = statement.substitute(&variables)?;
            match statement.parse(&AnyType)? {
                Statement::Define { name, value } => variables.define(name, value),
                Statement::Undefine { name } => _ = variables.undefine(&name),
                Statement::Set { name, value } => _ = settings.insert(name, value),
                Statement::Unset { name } => _ = settings.remove(&name),
                Statement::Query(_) | Statement::Print(_) | Statement::RunScript(_) => {
                    return Err(statement
                        .locate(SqlError::new("A migration cannot contain SELECT, PRINT or RUN SCRIPT")));
                }
                _ => steps.push(Step { text: statement.text, settings: settings.clone() }),
            }
        }
        Ok(steps)
    }
}

fn apply(
    metadata: &Metadata<'_>,
    (version, migration): (u32, &Migration),
    previous: Option<u32>,
    steps: &[Step],
    stop: &StopRequest,
) -> Outcome {
    let now = || jiff::Timestamp::now().as_millisecond().to_string();
    let mut event = Event {
        version: version.to_string(),
        name: migration.name.clone(),
        state: RUNNING.into(),
        checksum: migration.checksum()?,
        started_on: now(),
        completed_on: String::new(),
        previous: previous.map_or_else(|| "<none>".into(), |it| it.to_string()),
        error_reason: "N/A".into(),
    };
    say(&format!("Applying {}.", migration.path.display()));
    metadata.record(&event)?;

    let outcome = (1..).zip(steps).try_for_each(|(number, step)| {
        stop.outcome().and_then(|()| execute(&metadata.server, step)).map_err(|failure| {
            // The following lines quote the statement, which may have the password of a connector.
            event.error_reason =
                format!("statement {number}: {}", failure.why.lines().next().unwrap_or("interrupted"));
            Failure::new(
                failure.exit,
                format!("{} stopped at statement {number}", migration.path.display()),
                failure.why,
            )
            .next("the statements before it have taken effect, and the next apply runs the whole file again")
        })
    });
    (event.state, event.completed_on) = (if outcome.is_ok() { MIGRATED } else { ERROR }.into(), now());
    let recorded = metadata.record(&event);
    outcome.and(recorded)
}

fn execute(server: &Remote, step: &Step) -> Outcome {
    let result = server.execute_with(&step.text, &step.settings)?;
    for message in items(&result["warnings"]).chain([&result]).filter_map(|it| it["message"].as_str()) {
        say(&format!("warning: {}", message.replace(is_hidden, " ")));
    }
    Ok(())
}
