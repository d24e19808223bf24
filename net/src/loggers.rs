//! How much of the log is written: a level for each logger of the process.
//!
//! Whoever writes the log asks [`admits`]. All nodes of a process share the levels.

use std::sync::atomic::{AtomicU8, Ordering};

use klamm_core::loggers::{LOGGERS, Level, ROOT_LOGGER};
use tracing::Metadata;
use tracing::level_filters::LevelFilter;

/// By place in [`LOGGERS`]: 0 for one that follows the root, else 1 and the level.
static LEVELS: [AtomicU8; LOGGERS.len()] = [const { AtomicU8::new(0) }; LOGGERS.len()];

/// Whose lines the modules write that name no logger. The first that fits counts.
const MODULES: [(&str, &str); 6] = [
    ("klamm::console", "klamm.access"),
    ("klamm_net::disk", "klamm.disks"),
    ("klamm_net::cluster", "klamm.node"),
    ("klamm_net::web", "klamm.node"),
    ("klamm_net", "klamm.connections"),
    ("klamm_cli", "klamm.node"),
];

/// Gives a logger a level, or has it follow the root.
///
/// # Panics
/// If there is no such logger: our mistake.
pub fn set(logger: &str, level: Option<Level>) {
    LEVELS[place(logger).expect("the node knows the loggers")]
        .store(level.map_or(0, |level| 1 + level as u8), Ordering::Relaxed);
    // Each place that writes to the log remembers whether it is heard.
    tracing::callsite::rebuild_interest_cache();
}

/// The same while a broker runs, which the log says.
pub(crate) fn change(logger: &str, level: Option<Level>) {
    set(logger, level);
    let level = level.map_or("inherited from root", Level::name);
    tracing::warn!(target: "klamm.node", logger, level, "log level changed");
}

/// The logger of a line, by the target of its metadata.
pub fn logger_of(target: &str) -> &'static str {
    if let Some(place) = place(target) {
        return LOGGERS[place].0;
    }
    let module = MODULES.iter().find(|(module, _)| target.starts_with(module));
    module.map_or(ROOT_LOGGER, |(_, logger)| logger)
}

/// Whether a line is written.
pub fn admits(metadata: &Metadata<'_>) -> bool {
    let level = |logger| match LEVELS[place(logger).expect("it is one")].load(Ordering::Relaxed) {
        0 => None,
        level => Some(filter(level)),
    };
    let own = level(logger_of(metadata.target()));
    *metadata.level() <= own.or_else(|| level(ROOT_LOGGER)).unwrap_or(LevelFilter::WARN)
}

/// The level that the most talkative logger has.
pub fn finest() -> LevelFilter {
    let finest = LEVELS.iter().map(|level| level.load(Ordering::Relaxed)).max();
    filter(finest.expect("there are loggers"))
}

fn filter(stored: u8) -> LevelFilter {
    match stored.checked_sub(1).map(|level| Level::ALL[usize::from(level)]) {
        None => LevelFilter::WARN,
        Some(Level::Fatal) => LevelFilter::OFF,
        Some(Level::Error) => LevelFilter::ERROR,
        Some(Level::Warn) => LevelFilter::WARN,
        Some(Level::Info) => LevelFilter::INFO,
        Some(Level::Debug) => LevelFilter::DEBUG,
        Some(Level::Trace) => LevelFilter::TRACE,
    }
}

fn place(logger: &str) -> Option<usize> {
    LOGGERS.iter().position(|(name, _)| *name == logger)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: every line has a logger whose level can be changed.
    #[test]
    fn lines_have_loggers() {
        for (_, logger) in MODULES {
            assert!(place(logger).is_some(), "{logger}");
        }
        let loggers =
            ["klamm.groups", "klamm_net::disk::executor", "klamm_net::peers", "rustls::conn"].map(logger_of);
        assert_eq!(loggers, ["klamm.groups", "klamm.disks", "klamm.connections", "root"]);
    }
}
