//! What this build can do, as levels of features that all nodes of a cluster agree on.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use klamm_wire::Str;
use klamm_wire::metadata_records::{FeatureLevelRecord, MetadataRecord};

use crate::image::{
    ELIGIBLE_LEADER_REPLICAS, GROUP_VERSION, KRAFT_VERSION, METADATA_VERSION, SHARE_VERSION, STREAMS_VERSION,
    TRANSACTION_VERSION,
};

/// A feature and the levels of it that this build works at. Level 0 is a feature that is off.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Feature {
    pub(crate) name: &'static str,
    pub(crate) min: i16,
    pub(crate) max: i16,
    /// What a fresh cluster begins with.
    pub(crate) fresh: i16,
    /// The metadata version from which on clusters begin with it.
    since: i16,
}

/// Every feature. Those that are not listed are not built: a level tells clients what they may send.
///
/// The metadata version says which records may stand in the log: 7 is 3.3-IV3, the oldest of Kafka 4; 30 is
/// 4.3-IV0, the newest that Kafka 4.3 calls production-ready. Transactions of version 1 have flexible records, those of
/// version 2 an epoch each (KIP-890). Groups of version 1 may use the consumer protocol (KIP-848), share groups are there
/// from version 1 on (KIP-932), and groups of Kafka Streams (KIP-1071). The level of KRaft, 1 for voters that stand in the
/// log (KIP-853), is written down by the quorum and not by a record of features.
pub(crate) const FEATURES: [Feature; 7] = [
    Feature { name: METADATA_VERSION, min: 7, max: 30, fresh: 30, since: 7 },
    Feature { name: KRAFT_VERSION, min: 0, max: 1, fresh: 0, since: 21 },
    Feature { name: ELIGIBLE_LEADER_REPLICAS, min: 0, max: 1, fresh: 1, since: 26 },
    Feature { name: TRANSACTION_VERSION, min: 0, max: 2, fresh: 2, since: 24 },
    Feature { name: GROUP_VERSION, min: 0, max: 1, fresh: 1, since: 22 },
    Feature { name: SHARE_VERSION, min: 0, max: 1, fresh: 1, since: 28 },
    Feature { name: STREAMS_VERSION, min: 0, max: 1, fresh: 1, since: 29 },
];

/// Whether a cluster can begin with these records: those of a directory that was formatted for a release.
///
/// # Errors
/// This build does not work at one of the levels, or the records do not say which may follow.
///
/// Kafka: `BootstrapMetadata.fromRecords`.
pub(crate) fn check_beginning(records: &[MetadataRecord]) -> Result<(), String> {
    let mut says_version = false;
    for record in records {
        let MetadataRecord::FeatureLevel(FeatureLevelRecord { name, feature_level: level }) = record else {
            continue;
        };
        says_version |= **name == *METADATA_VERSION;
        let is_supported =
            |feature: &Feature| *feature.name == **name && (feature.min..=feature.max).contains(level);
        if *level != 0 && !FEATURES.iter().any(is_supported) {
            return Err(format!("it requires {name} {level}, which this release does not support"));
        }
    }
    if says_version { Ok(()) } else { Err(format!("it does not contain {METADATA_VERSION}")) }
}

/// The records that set the features of a cluster that begins at a metadata version, or at the newest, with `changed` levels
/// of single ones.
///
/// # Errors
/// As [`check_beginning`].
///
/// Kafka: `Formatter.calculateEffectiveFeatureLevels`.
pub(crate) fn beginning(
    metadata_version: Option<i16>,
    changed: &[(Str, i16)],
) -> Result<Vec<MetadataRecord>, String> {
    let metadata_version = metadata_version.unwrap_or(FEATURES[0].fresh);
    let mut levels: Vec<(Str, i16)> = Vec::new();
    for feature in &FEATURES {
        let fresh = match feature.name {
            METADATA_VERSION => metadata_version,
            _ if metadata_version >= feature.since => feature.fresh,
            _ => 0,
        };
        levels.push((feature.name.into(), fresh));
    }
    for (name, level) in changed {
        match levels.iter_mut().find(|(known, _)| known == name) {
            Some(known) => known.1 = *level,
            None => levels.push((name.clone(), *level)),
        }
    }
    let records = levels.into_iter().filter(|(_, level)| *level != 0);
    let records = records.map(|(name, feature_level)| FeatureLevelRecord { name, feature_level }.into());
    let records: Vec<MetadataRecord> = records.collect();
    check_beginning(&records).map(|()| records)
}

/// The records that set the features of a fresh cluster. The metadata version comes first: it says how to read on.
pub(super) fn fresh() -> Vec<FeatureLevelRecord> {
    let record =
        |feature: &Feature| FeatureLevelRecord { name: feature.name.into(), feature_level: feature.fresh };
    FEATURES.iter().filter(|feature| feature.fresh > 0).map(record).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: a cluster begins at a level that this build works at, or not at all.
    #[test]
    fn levels_of_other_releases_are_refused() {
        let check = |levels: &[(&str, i16)]| {
            let record = |(name, level): &(&str, i16)| {
                FeatureLevelRecord { name: (*name).into(), feature_level: *level }.into()
            };
            check_beginning(&levels.iter().map(record).collect::<Vec<MetadataRecord>>())
        };
        assert_eq!(beginning(None, &[]), Ok(fresh().into_iter().map(Into::into).collect()));
        assert_eq!(beginning(Some(19), &[]).map(|records| records.len()), Ok(1), "3.7 had no other");
        assert!(beginning(Some(19), &[("later.version".into(), 1)]).is_err());
        assert_eq!(check(&[(METADATA_VERSION, 19)]), Ok(()));
        assert_eq!(check(&[(METADATA_VERSION, 30), (GROUP_VERSION, 1), ("later.version", 0)]), Ok(()));
        for refused in [
            &[][..],
            &[(GROUP_VERSION, 1)],
            &[(METADATA_VERSION, 6)],
            &[(METADATA_VERSION, 30), ("later.version", 1)],
        ] {
            assert!(check(refused).is_err(), "{refused:?}");
        }
    }
}
