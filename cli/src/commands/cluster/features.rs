//! `klamm cluster features`: what all nodes have agreed on.

use clap::Args;
use klamm_client::admin::{FeatureDescription, FeatureDirection, FeatureUpdate};
use klamm_client::operations::quorum::is_static;
use klamm_wire::Str;
use serde_json::{Value, json};

use super::state::Nodes;
use crate::connection::AdminSession;
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::render::{joined, print_json, print_table};

/// Shows or changes the levels of features.
#[derive(Debug, Args)]
pub(super) struct Features {
    /// Set a feature level, for example eligible.leader.replicas.version=1; may be repeated
    #[arg(long, value_name = "FEATURE=LEVEL", value_parser = parse_level)]
    set: Vec<(String, i16)>,
    /// Allow downgrades
    #[arg(long, requires = "set")]
    downgrade: bool,
    /// Validate the change without applying it
    #[arg(long, requires = "set")]
    validate_only: bool,
    /// Upgrade kraft.version even if a voter is down
    #[arg(long, requires = "set")]
    force: bool,
}

/// Reads `FEATURE=LEVEL`.
pub(in crate::commands) fn parse_level(text: &str) -> Result<(String, i16), String> {
    let parsed =
        text.split_once('=').and_then(|(name, level)| Some((name.trim(), level.trim().parse().ok()?)));
    match parsed {
        Some((name, level)) if !name.is_empty() && level >= 0 => Ok((name.to_owned(), level)),
        _ => Err("expected FEATURE=LEVEL, with a level of 0 or more".into()),
    }
}

impl Features {
    pub(super) fn run(self, context: &Context, admin: &mut AdminSession) -> Outcome {
        if !self.force && self.set.iter().any(|(name, level)| name == "kraft.version" && *level > 0) {
            check_voters(admin)?;
        }
        if !self.set.is_empty() {
            let direction =
                if self.downgrade { FeatureDirection::SafeDowngrade } else { FeatureDirection::Upgrade };
            let update =
                |(name, level): (String, i16)| FeatureUpdate { name: name.as_str().into(), level, direction };
            let updates = self.set.into_iter().map(update).collect();
            admin
                .update_features(updates, self.validate_only)?
                .map_err(|error| Failure::new(Exit::Failure, "cannot update the feature levels", error))?;
        }
        show(context, &admin.describe_features()?);
        Ok(())
    }
}

/// The upgrade records each voter's directory id for good, and the leader may only remember an old one of a voter that is down.
fn check_voters(admin: &mut AdminSession) -> Outcome {
    let what = "cannot upgrade kraft.version";
    let liveness = Nodes::settled(admin, what)?.liveness;
    let lagging = liveness.lagging_voters();
    if lagging.is_empty() || !is_static(liveness.quorum()) {
        return Ok(());
    }
    let (noun, verb) = if lagging.len() == 1 { ("voter", "is") } else { ("voters", "are") };
    let why = format!("{noun} {} {verb} down or lagging, and the upgrade cannot be undone", joined(&lagging));
    Err(Failure::new(Exit::Failure, what, why).next("start all voters first, or pass --force"))
}

fn show(context: &Context, features: &FeatureDescription) {
    let level = |name: &Str| features.finalized.get(name).copied().unwrap_or(0);
    if context.is_json() {
        let feature = |(name, (min, max)): (&Str, &(i16, i16))| json!({ "feature": &**name, "level": level(name), "min": min, "max": max });
        print_json(&json!({
            "epoch": features.epoch,
            "features": features.supported.iter().map(feature).collect::<Value>(),
        }));
        return;
    }
    let row = |(name, (min, max)): (&Str, &(i16, i16))| {
        vec![name.to_string(), level(name).to_string(), min.to_string(), max.to_string()]
    };
    print_table(
        context,
        &["FEATURE", "LEVEL", "LOWEST", "HIGHEST"],
        features.supported.iter().map(row).collect(),
    );
}
