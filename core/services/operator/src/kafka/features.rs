//! Raises the feature levels after an upgrade.

use klamm_client::admin::{AdminCall, FeatureDescription, FeatureDirection, FeatureUpdate};

use super::Cluster;
use crate::access::{Access, reply};
use crate::json::Json as _;
use crate::pass::{Flow, Pass, invalid, wait};

const METADATA_VERSION: &str = "metadata.version";
/// The metadata versions that a resource can name, from [`FIRST_LEVEL`] on: those with a dynamic quorum.
const NAMES: [&str; 10] = [
    "3.9-IV0", "4.0-IV0", "4.0-IV1", "4.0-IV2", "4.0-IV3", "4.1-IV0", "4.1-IV1", "4.2-IV0", "4.2-IV1",
    "4.3-IV0",
];
const FIRST_LEVEL: i16 = 21;

/// The level of `4.0-IV3`, or of the last version of `4.0`.
pub(super) fn level(version: &str) -> Flow<i16> {
    let is_meant =
        |name: &str| name == version || name.split_once('-').is_some_and(|(release, _)| release == version);
    match (FIRST_LEVEL..).zip(NAMES).filter(|(_, name)| is_meant(name)).last() {
        Some((level, _)) => Ok(level),
        None => invalid(format!(
            "spec.kafka.metadataVersion must be from {} to {}.",
            NAMES[0],
            NAMES[NAMES.len() - 1]
        )),
    }
}

fn name(level: i16) -> String {
    (FIRST_LEVEL..)
        .zip(NAMES)
        .find(|(it, _)| *it == level)
        .map_or_else(|| level.to_string(), |(_, name)| name.into())
}

fn describe(pass: &Pass, access: &Access) -> Flow<FeatureDescription> {
    Ok(reply!(Features, access.call(pass, AdminCall::DescribeFeatures)?))
}

/// Sets `status.kafkaMetadataVersion`.
pub(super) fn report(pass: &mut Pass, access: &Access) -> Flow {
    let level = describe(pass, access)?.finalized.get(METADATA_VERSION).copied();
    pass.status.set("kafkaMetadataVersion", level.map(name));
    Ok(())
}

/// Raises the metadata version to that of the resource, or else to the highest. With the highest, the other features follow.
pub(super) fn raise(pass: &mut Pass, cluster: &Cluster, access: &Access) -> Flow {
    let FeatureDescription { supported, finalized, .. } = describe(pass, access)?;
    let (Some(&current), Some(&(_, highest))) =
        (finalized.get(METADATA_VERSION), supported.get(METADATA_VERSION))
    else {
        return Ok(());
    };
    let wanted = cluster.spec.metadata_version.unwrap_or(highest);
    if wanted < current && cluster.spec.metadata_version.is_some() {
        pass.warn(
            "MetadataVersionNotLowered",
            format!("The metadata version is {}, and is never lowered.", name(current)),
        );
    }
    if wanted <= current {
        return Ok(());
    }
    let is_raised =
        |feature: &str| wanted == highest && feature != METADATA_VERSION && feature != "kraft.version";
    let others = supported
        .iter()
        .filter(|(it, (_, level))| is_raised(it) && *level > finalized.get(*it).copied().unwrap_or(0));
    let levels =
        others.map(|(name, (_, level))| (name.clone(), *level)).chain([(METADATA_VERSION.into(), wanted)]);
    let updates =
        levels.map(|(name, level)| FeatureUpdate { name, level, direction: FeatureDirection::Upgrade });
    access.change(
        pass,
        AdminCall::UpdateFeatures(updates.collect(), false),
        "raise the feature levels",
        &[],
    )?;
    wait("Upgrading", format!("Raised the metadata version to {}.", name(wanted)))
}
