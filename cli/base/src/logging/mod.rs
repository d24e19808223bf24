//! Logs go to stderr, so that stdout holds results only, or to a file.
//!
//! A line is text for people, or an object for programs. How much is told can be changed while a broker runs.

mod ecs;
mod fields;
mod rate;

use std::fmt::{self, Debug};
use std::io::{self, Write};
use std::path::Path;
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Instant;

pub use klamm_cli_common::logging::say;
use klamm_cli_common::logging::{register_level_setter, register_writer};
use klamm_core::config::{LogFormat, LogSettings};
use klamm_core::loggers::{CLUSTER_LOGGER, Level, ROOT_LOGGER, initial_cluster_level};
use klamm_net::loggers;
use tracing::level_filters::LevelFilter;
use tracing::subscriber::{Interest, Subscriber};
use tracing::{Event, Metadata};
use tracing_subscriber::fmt::format::{Format, Writer};
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::layer::{Context as LayerContext, Layer, SubscriberExt as _};
use tracing_subscriber::registry::LookupSpan;

use crate::context::Context;
use crate::exit::{Exit, Failure};
use crate::when::{now_ms, show_time};
use klamm_audit::RotatingFile;
use rate::{Budgets, Verdict};

/// Where lines go, and what they look like. Text on stderr until a broker is told something else.
static SINK: Mutex<Sink> = Mutex::new(Sink { is_json: false, file: None, budgets: Budgets::new() });
/// The id of the node that writes the log, unless there are several.
static NODE: OnceLock<String> = OnceLock::new();

struct Sink {
    is_json: bool,
    file: Option<RotatingFile>,
    budgets: Budgets,
}

/// What others have begun to write is still written when one of them has died.
fn sink() -> MutexGuard<'static, Sink> {
    SINK.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Begins to write what the libraries report, as much as `-v` asks for.
pub fn start(context: &Context) {
    register_level_setter(set_level);
    loggers::set(ROOT_LOGGER, Some(level(context)));
    loggers::set(CLUSTER_LOGGER, initial_cluster_level(level(context)));
    let lines = tracing_subscriber::fmt::layer()
        .fmt_fields(fields::TextFields)
        .event_format(Lines(Format::default().with_target(context.verbose >= 2)))
        .with_ansi(context.color_stderr)
        .with_writer(|| Output)
        // It would complain on stderr, and panic if that takes nothing: a full disk or a reader that has gone.
        .log_internal_errors(false);
    let subscriber = tracing_subscriber::registry().with(lines).with(Levels);
    tracing::subscriber::set_global_default(subscriber).expect("nobody else writes the log");
}

/// Log4j has two more levels: `ALL` and `OFF`.
fn set_level(name: &str) {
    let beyond = if name == "ALL" { Level::Trace } else { Level::Fatal };
    let level = Level::ALL.into_iter().find(|level| level.name().eq_ignore_ascii_case(name));
    loggers::set(ROOT_LOGGER, Some(level.unwrap_or(beyond)));
}

/// What `-v` asks for.
pub(crate) fn level(context: &Context) -> Level {
    match context.verbose {
        0 => Level::Warn,
        1 => Level::Info,
        2 => Level::Debug,
        _ => Level::Trace,
    }
}

/// From now on lines look like this.
pub(crate) fn speak(format: LogFormat) {
    register_writer(|sentence| say_at("INFO", sentence));
    sink().is_json = format == LogFormat::Json;
    if format == LogFormat::Json {
        // What Rust prints itself is no object.
        std::panic::set_hook(Box::new(|panic| say_at("ERROR", &panic.to_string())));
    }
}

/// Objects say from now on which node they are from.
pub(crate) fn name_node(id: i32) {
    let _ = NODE.set(id.to_string());
}

/// From now on lines go where a configuration says. `format` is what the command line says of it, which counts more.
///
/// # Errors
/// The file cannot be written.
pub(crate) fn configure(settings: &LogSettings, format: Option<LogFormat>) -> Result<(), Failure> {
    if let Some(format) = format.or(settings.format) {
        speak(format);
    }
    let Some(path) = &settings.file else { return Ok(()) };
    let file = RotatingFile::open(Path::new(&**path), settings.file_bytes, settings.files);
    let failed = |error| Failure::new(Exit::Failure, format!("cannot write the log to {path}"), error);
    sink().file = Some(file.map_err(failed)?);
    Ok(())
}

/// Whether programs read what is told, so that a line must be an object.
pub(crate) fn is_json() -> bool {
    sink().is_json
}

fn say_at(level: &str, sentence: &str) {
    let line = if is_json() {
        ecs::sentence(level, sentence)
    } else {
        format!("{}\n", klamm_net_client::terminal::visible_with_styles(sentence))
    };
    let _ = io::stderr().write_all(line.as_bytes());
}

/// Tells why a command has ended. Whoever reads only the file with the log of a broker finds it there, too.
pub fn say_failure(failure: &Failure, color: bool) {
    let (is_json, has_file) = (is_json(), sink().file.is_some());
    if has_file {
        tracing::error!("{failure}");
    }
    say_at("ERROR", &if is_json { failure.to_string() } else { failure.paint(color) });
}

/// Lines as the sink wants them.
struct Lines(Format);

impl<S, N> FormatEvent<S, N> for Lines
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(
        &self,
        context: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let metadata = event.metadata();
        let (is_json, has_file, verdict) = {
            let mut sink = sink();
            let site = std::ptr::from_ref(metadata).addr();
            let verdict =
                rate::budget(metadata).map(|budget| sink.budgets.count(site, budget, Instant::now()));
            (sink.is_json, sink.file.is_some(), verdict.unwrap_or(Verdict::Write))
        };
        if verdict == Verdict::Suppress {
            return Ok(());
        }
        if is_json {
            writer.write_str(&ecs::line(event))?;
        } else if has_file {
            // A file has no colours, whatever the terminal has.
            let mut plain = String::new();
            self.0.format_event(context, Writer::new(&mut plain), event)?;
            writer.write_str(&plain)?;
        } else {
            self.0.format_event(context, writer.by_ref(), event)?;
        }
        let note = match verdict {
            Verdict::WriteLast => {
                "more messages like the previous one are suppressed for up to a minute".to_owned()
            }
            Verdict::Resume(count) => format!("{count} messages like the previous one were suppressed"),
            Verdict::Write | Verdict::Suppress => return Ok(()),
        };
        match is_json {
            true => writer.write_str(&ecs::sentence("WARN", &note)),
            false => writeln!(writer, "{}  WARN {note}", show_time(now_ms())),
        }
    }
}

/// Takes whole lines to the file, or to stderr.
struct Output;

impl Write for Output {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        match &mut sink().file {
            Some(file) => file.write(line)?,
            None => io::stderr().write_all(line)?,
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Leaves out what no logger admits.
#[derive(Debug)]
struct Levels;

impl<S: Subscriber> Layer<S> for Levels {
    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        if loggers::admits(metadata) { Interest::always() } else { Interest::never() }
    }

    fn enabled(&self, metadata: &Metadata<'_>, _: LayerContext<'_, S>) -> bool {
        loggers::admits(metadata)
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(loggers::finest())
    }
}
