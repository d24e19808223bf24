//! Keys of a configuration file that are for the driver around the node.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;

use klamm_wire::Str;

use super::key::ConfigError;
use super::value::{Check, Kind, Value, parse_checked};

/// How the driver is to do its work; `None` leaves it to the driver.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DriverSettings {
    /// `num.network.threads`: threads that read requests and write answers, of all listeners together.
    pub network_threads: Option<u16>,
    /// `num.io.threads`: threads that read, sync and compute.
    pub io_threads: Option<u16>,
    /// `max.connections`: connections open at the same time. 0, with which nobody could ask for anything, counts as not given.
    pub connections_max: Option<u32>,
    /// `queued.max.request.bytes`: requests of all connections together that are in memory.
    pub request_bytes_max: Option<u64>,
    /// `klamm.journal.bytes`: the most that the journal of a log directory holds; 0 disables it.
    pub journal_bytes: Option<u64>,
    /// Where the log goes.
    pub log: LogSettings,
}

/// What becomes of the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogSettings {
    /// `klamm.log.format`; `None` if not given.
    pub format: Option<LogFormat>,
    /// `klamm.log.file`; `None` for standard error.
    pub file: Option<Str>,
    /// `klamm.log.file.bytes`: from this length on the file is renamed, and another one begun.
    pub file_bytes: u64,
    /// `klamm.log.files`: how many there are at most, the one that is written to included.
    pub files: u16,
}

impl Default for LogSettings {
    fn default() -> Self {
        Self { format: None, file: None, file_bytes: 100 << 20, files: 10 }
    }
}

/// What a line of the log looks like.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogFormat {
    /// For people.
    Text,
    /// One object with the names of the Elastic Common Schema.
    Json,
}

const NETWORK_THREADS: &str = "num.network.threads";
const IO_THREADS: &str = "num.io.threads";
const CONNECTIONS_MAX: &str = "max.connections";
const REQUEST_BYTES_MAX: &str = "queued.max.request.bytes";
const JOURNAL_BYTES: &str = "klamm.journal.bytes";
const LOG_FORMAT: &str = "klamm.log.format";
const LOG_FILE: &str = "klamm.log.file";
const LOG_FILE_BYTES: &str = "klamm.log.file.bytes";
const LOG_FILES: &str = "klamm.log.files";

impl DriverSettings {
    /// Reads what was given of them.
    pub(super) fn read(given: &BTreeMap<Str, Str>, errors: &mut Vec<ConfigError>) -> Self {
        let mut number = |key: &str, kind: Kind, min: i64, max: i64| {
            let text = given.get(key)?;
            match parse_checked(kind, Check::Range { min, max }, text) {
                Ok(Value::Number(number)) => Some(number),
                Ok(other) => unreachable!("{other:?} is no number"),
                Err(reason) => {
                    errors.push(ConfigError::value(key, reason));
                    None
                }
            }
        };
        // More threads than this are a slip of the hand.
        const THREADS_MAX: i64 = 1024;
        let network_threads = number(NETWORK_THREADS, Kind::Int, 1, THREADS_MAX);
        let io_threads = number(IO_THREADS, Kind::Int, 1, THREADS_MAX);
        let connections_max =
            number(CONNECTIONS_MAX, Kind::Int, 0, i64::from(i32::MAX)).filter(|max| *max > 0);
        // Kafka's default is -1, for no bound.
        let request_bytes_max = number(REQUEST_BYTES_MAX, Kind::Long, -1, i64::MAX);
        let journal_bytes = number(JOURNAL_BYTES, Kind::Long, 0, i64::from(u32::MAX));
        let defaults = LogSettings::default();
        // A file has room for many lines, so that it is not renamed all the time.
        let file_bytes = number(LOG_FILE_BYTES, Kind::Long, 64 << 10, i64::MAX);
        let files = number(LOG_FILES, Kind::Int, 1, 10_000);
        let format = given.get(LOG_FORMAT).and_then(|text| match &*text.to_lowercase() {
            "text" => Some(LogFormat::Text),
            "json" => Some(LogFormat::Json),
            _ => {
                errors.push(ConfigError::value(LOG_FORMAT, format!("'{text}' must be text or json")));
                None
            }
        });
        let log = LogSettings {
            format,
            file: given.get(LOG_FILE).filter(|file| !file.is_empty()).cloned(),
            file_bytes: file_bytes.map_or(defaults.file_bytes, i64::unsigned_abs),
            files: files.map_or(defaults.files, |count| u16::try_from(count).expect("in range")),
        };
        Self {
            log,
            journal_bytes: journal_bytes.map(i64::unsigned_abs),
            network_threads: network_threads.map(|count| u16::try_from(count).expect("in range")),
            io_threads: io_threads.map(|count| u16::try_from(count).expect("in range")),
            connections_max: connections_max.map(|count| u32::try_from(count).expect("in range")),
            request_bytes_max: request_bytes_max.filter(|bytes| *bytes > 0).map(i64::unsigned_abs),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: threads are counted, and nonsense is refused with its key.
    #[test]
    fn threads_are_counts() {
        let read = |key: &str, text: &str| {
            let mut errors = Vec::new();
            let settings = DriverSettings::read(&BTreeMap::from([(key.into(), text.into())]), &mut errors);
            (settings, errors)
        };
        assert_eq!(read(IO_THREADS, "8").0.io_threads, Some(8));
        assert_eq!(read(NETWORK_THREADS, "3").0.network_threads, Some(3));
        assert_eq!(read(CONNECTIONS_MAX, "2147483647").0.connections_max, Some(2_147_483_647));
        assert_eq!(read(REQUEST_BYTES_MAX, "8589934592").0.request_bytes_max, Some(8 << 30));
        assert_eq!(read(REQUEST_BYTES_MAX, "-1"), (DriverSettings::default(), Vec::new()));
        assert_eq!(read(LOG_FORMAT, "JSON").0.log.format, Some(LogFormat::Json));
        assert_eq!(read(LOG_FILE_BYTES, "65536").0.log.file_bytes, 65_536);
        for (key, text) in [
            (IO_THREADS, "0"),
            (NETWORK_THREADS, "many"),
            (CONNECTIONS_MAX, "-1"),
            (LOG_FORMAT, "xml"),
            (LOG_FILES, "0"),
        ] {
            let (settings, errors) = read(key, text);
            assert_eq!((settings, &*errors[0].key), (DriverSettings::default(), key));
        }
    }
}
