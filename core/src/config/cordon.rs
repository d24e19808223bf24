//! The value of `cordoned.log.dirs`: log directories that get no new replicas.
//!
//! Source: KIP-1066. Kafka: `KafkaConfig.validateCordonedLogDirs`.

use alloc::format;

use klamm_wire::Str;

use super::key::ConfigError;

/// The key. It is set for each broker, in its file or while it runs.
pub(crate) const CORDONED_LOG_DIRS: &str = "cordoned.log.dirs";
/// All log directories of a broker.
const ALL: &str = "*";

fn entries(value: &str) -> impl Iterator<Item = &str> + Clone {
    value.split(',').map(str::trim).filter(|entry| !entry.is_empty())
}

/// A running broker knows its directories by their absolute paths, so a relative entry is compared with the end of the path.
fn names(entry: &str, directory: &str) -> bool {
    let [entry, directory] =
        [entry, directory].map(|path| path.trim_start_matches("./").trim_end_matches('/'));
    let parent = directory.strip_suffix(entry);
    parent.is_some_and(|parent| parent.is_empty() || parent.ends_with('/') && !entry.starts_with('/'))
}

/// Whether the value cordons a directory.
pub(crate) fn cordons(value: &str, directory: &str) -> bool {
    entries(value).any(|entry| entry == ALL || names(entry, directory))
}

/// Checks a value against the log directories of its broker.
///
/// # Errors
/// An entry is not one of the directories, or `*` is not alone.
pub(crate) fn check_cordoned(value: &str, directories: &[Str]) -> Result<(), ConfigError> {
    let is_alone = entries(value).count() == 1;
    for entry in entries(value) {
        let reason = match entry {
            ALL if is_alone => continue,
            ALL => "* must not be combined with other entries".into(),
            _ if directories.iter().any(|directory| names(entry, directory)) => continue,
            _ => format!("'{entry}' is not one of log.dirs"),
        };
        return Err(ConfigError::value(CORDONED_LOG_DIRS, reason));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_names_one_whole_directory() {
        for value in ["*", "/data/a", "/data/a/", " /data/b , /data/a", "data/a", "./a"] {
            assert!(cordons(value, "/data/a"), "{value}");
        }
        for value in ["", ",", "/a", "/data", "ta/a", "/data/ab", "/"] {
            assert!(!cordons(value, "/data/a"), "{value}");
        }
    }

    #[test]
    fn unknown_directories_are_refused() {
        let reason =
            |value| check_cordoned(value, &["/a".into(), "/b".into()]).err().map(|error| error.reason);
        assert_eq!([reason(""), reason("*"), reason("/b,/a")], [None, None, None]);
        assert_eq!(reason("/a,/c").as_deref(), Some("'/c' is not one of log.dirs"));
        assert_eq!(reason("*,/a").as_deref(), Some("* must not be combined with other entries"));
    }
}
