//! Which levels of features belong to a release, and what they need.
//!
//! Source: Kafka's `MetadataVersion` and `Feature`.

use crate::exit::{Exit, Failure, Outcome};
use crate::render::print_line;

/// The feature whose levels have names.
pub(super) const METADATA_VERSION: &str = "metadata.version";
/// Names of metadata versions, from level 7 on.
const FIRST_LEVEL: i16 = 7;
const METADATA_VERSIONS: [&str; 24] = [
    "3.3-IV3", "3.4-IV0", "3.5-IV0", "3.5-IV1", "3.5-IV2", "3.6-IV0", "3.6-IV1", "3.6-IV2", "3.7-IV0",
    "3.7-IV1", "3.7-IV2", "3.7-IV3", "3.7-IV4", "3.8-IV0", "3.9-IV0", "4.0-IV0", "4.0-IV1", "4.0-IV2",
    "4.0-IV3", "4.1-IV0", "4.1-IV1", "4.2-IV0", "4.2-IV1", "4.3-IV0",
];

/// The other features, with the metadata version from which on clusters begin with each level above 0.
const FEATURES: [(&str, &[i16]); 6] = [
    ("kraft.version", &[21]),
    ("transaction.version", &[24, 24]),
    ("group.version", &[22]),
    ("eligible.leader.replicas.version", &[26]),
    ("share.version", &[28]),
    ("streams.version", &[29]),
];

/// The only level that needs another one: it may be set from this metadata version on.
const NEEDS: (&str, i16, i16) = ("eligible.leader.replicas.version", 1, 23);

/// Accepts `4.0-IV3`, `4.0` for the last one of a release, and numbers.
pub(in crate::commands) fn level_of(version: &str) -> Option<i16> {
    let named = |position: usize| Some(FIRST_LEVEL + i16::try_from(position).ok()?);
    let release = format!("{version}-IV");
    let exact = METADATA_VERSIONS.iter().position(|name| *name == version);
    let last = || METADATA_VERSIONS.iter().rposition(|name| name.starts_with(&release));
    exact.or_else(last).and_then(named).or_else(|| version.parse().ok())
}

/// A level as people know it.
pub(super) fn name_of(feature: &str, level: i16) -> String {
    let index = usize::try_from(level - FIRST_LEVEL).ok();
    let name = index.filter(|_| feature == METADATA_VERSION).and_then(|index| METADATA_VERSIONS.get(index));
    name.map_or_else(|| level.to_string(), |name| (*name).to_owned())
}

/// The level of a metadata version, or a failure that says which ones there are.
pub(super) fn known_level(version: &str) -> Result<i16, Failure> {
    level_of(version).ok_or_else(|| {
        let last = METADATA_VERSIONS[METADATA_VERSIONS.len() - 1];
        let why = format!("expected a version from {} to {last}", METADATA_VERSIONS[0]);
        Failure::new(Exit::Usage, format!("unknown metadata version `{version}`"), why)
    })
}

/// The levels with which a cluster of a release begins, the metadata version first.
pub(super) fn of_release(version: &str) -> Result<Vec<(&'static str, i16)>, Failure> {
    let metadata = known_level(version)?;
    let level = |since: &[i16]| i16::try_from(since.iter().filter(|since| **since <= metadata).count());
    let others = FEATURES.iter().map(|(name, since)| (*name, level(since).expect("a few levels")));
    Ok([(METADATA_VERSION, metadata)].into_iter().chain(others).collect())
}

/// Prints the levels of a release, the newest if none is named.
pub(in crate::commands) fn print_mapping(version: Option<&str>) -> Outcome {
    let version = version.unwrap_or(METADATA_VERSIONS[METADATA_VERSIONS.len() - 1]);
    for (name, level) in of_release(version)? {
        let shown =
            if name == METADATA_VERSION { format!(" ({})", name_of(name, level)) } else { String::new() };
        print_line(&format!("{name}={level}{shown}"));
    }
    Ok(())
}

/// Prints what levels of features need.
pub(in crate::commands) fn print_dependencies(features: &[(String, i16)]) -> Outcome {
    for (name, level) in features {
        let unknown = |why: String| Err(Failure::new(Exit::Usage, "cannot show the dependencies", why));
        if name == METADATA_VERSION {
            let known = name_of(name, *level);
            if known == level.to_string() {
                return unknown(format!("Unknown metadata.version {level}"));
            }
            print_line(&format!("{name}={level} ({known}) has no dependencies."));
            continue;
        }
        let Some((_, since)) = FEATURES.iter().find(|(known, _)| known == name) else {
            return unknown(format!("Unknown feature: {name}"));
        };
        if !usize::try_from(*level).is_ok_and(|level| level <= since.len()) {
            return unknown(format!("No feature:{name} with feature level {level}"));
        }
        if (name.as_str(), *level) == (NEEDS.0, NEEDS.1) {
            print_line(&format!("{name}={level} requires:"));
            print_line(&format!(
                "    {METADATA_VERSION}={} ({})",
                NEEDS.2,
                name_of(METADATA_VERSION, NEEDS.2)
            ));
        } else {
            print_line(&format!("{name}={level} has no dependencies."));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: versions are named as Kafka names them, and found by name, release and number.
    #[test]
    fn metadata_versions_have_names() {
        assert_eq!(name_of(METADATA_VERSION, 7), "3.3-IV3");
        assert_eq!(name_of(METADATA_VERSION, 30), "4.3-IV0");
        assert_eq!(name_of(METADATA_VERSION, 31), "31");
        assert_eq!(name_of("group.version", 7), "7");
        for (text, level) in [("4.3-IV0", 30), ("4.3", 30), ("4.0", 25), ("3.3-IV3", 7), ("30", 30)] {
            assert_eq!(level_of(text), Some(level), "{text}");
        }
        assert_eq!(level_of("2.8"), None);
    }

    /// Goal: a release brings the features that it had. Source: `kafka-features version-mapping` of Kafka 4.3.1.
    #[test]
    fn releases_have_levels() {
        let levels = |version| of_release(version).expect("a release").into_iter().map(|(_, level)| level);
        assert!(levels("4.3").eq([30, 1, 2, 1, 1, 1, 1]));
        assert!(levels("4.0-IV3").eq([25, 1, 2, 1, 0, 0, 0]));
        assert!(levels("3.9-IV0").eq([21, 1, 0, 0, 0, 0, 0]));
        assert!(of_release("2.8").is_err());
        assert!(print_dependencies(&[("group.version".into(), 2)]).is_err());
    }
}
