//! `kafka-features`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use klamm_client::admin::{FeatureDirection, FeatureUpdate};

use super::KafkaNodes;
use super::feature_versions::{
    METADATA_VERSION, known_level, name_of, of_release, print_dependencies, print_mapping,
};
use crate::commands::cluster::parse_level;
use crate::connection::AdminSession;
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::render::print_line;

/// Shows and changes levels of features, with the flags of Kafka's tool.
#[derive(Debug, Args)]
pub struct KafkaFeatures {
    // Not `KafkaNodes`: some of what can be asked needs no cluster.
    /// Brokers to connect to
    #[arg(long, value_name = "HOST:PORT,...")]
    bootstrap_server: Option<String>,
    /// Controllers to connect to instead
    #[arg(long, value_name = "HOST:PORT,...", conflicts_with = "bootstrap_server")]
    bootstrap_controller: Option<String>,
    /// A client properties file
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Describe the features
    Describe {
        /// Query this broker or controller
        #[arg(long, value_name = "ID", value_parser = clap::value_parser!(i32).range(0..))]
        node_id: Option<i32>,
    },
    /// Upgrade feature levels
    Upgrade(Levels),
    /// Downgrade feature levels
    Downgrade {
        #[command(flatten)]
        levels: Levels,
        /// Downgrade even if metadata is lost
        #[arg(long)]
        r#unsafe: bool,
    },
    /// Disable features
    Disable {
        /// Name of a feature; may be repeated
        #[arg(long, required = true)]
        feature: Vec<String>,
        /// Downgrade even if metadata is lost
        #[arg(long)]
        r#unsafe: bool,
        /// Validate the change without applying it
        #[arg(long)]
        dry_run: bool,
    },
    /// Show the feature levels of a release
    VersionMapping {
        /// A release, such as 3.9 or 4.0-IV3 [default: the latest]
        #[arg(long, value_name = "VERSION")]
        release_version: Option<String>,
    },
    /// Show the dependencies of a feature level
    FeatureDependencies {
        /// A feature level as NAME=LEVEL; may be repeated
        #[arg(long, value_name = "FEATURE=LEVEL", value_parser = parse_level, required = true)]
        feature: Vec<(String, i16)>,
    },
}

#[derive(Debug, Args)]
struct Levels {
    /// The metadata version, by name or number
    #[arg(long, value_name = "VERSION")]
    metadata: Option<String>,
    /// Use the feature levels of a release, such as 3.9 or 4.0-IV3
    #[arg(long, value_name = "VERSION", conflicts_with_all = ["metadata", "feature"])]
    release_version: Option<String>,
    /// A feature level as NAME=LEVEL; may be repeated
    #[arg(long, value_name = "FEATURE=LEVEL", value_parser = parse_level)]
    feature: Vec<(String, i16)>,
    /// Validate the change without applying it
    #[arg(long)]
    dry_run: bool,
}

impl KafkaFeatures {
    pub(crate) fn run(self, _: &Context) -> Outcome {
        match &self.action {
            Action::VersionMapping { release_version } => return print_mapping(release_version.as_deref()),
            Action::FeatureDependencies { feature } => return print_dependencies(feature),
            _ => {}
        }
        let Self { bootstrap_server, bootstrap_controller, command_config, action } = self;
        if bootstrap_server.is_none() && bootstrap_controller.is_none() {
            let why = "You must specify either --bootstrap-controller or --bootstrap-server.";
            return Err(Failure::new(Exit::Usage, "Missing required argument", why));
        }
        let nodes = KafkaNodes { bootstrap_server, bootstrap_controller, command_config };
        let options = nodes.options()?;
        let mut admin = AdminSession::open(&options)?;
        let lower = |is_unsafe| {
            if is_unsafe { FeatureDirection::UnsafeDowngrade } else { FeatureDirection::SafeDowngrade }
        };
        match action {
            Action::Describe { node_id: None } => describe(&mut admin),
            Action::Describe { node_id: Some(id) } => {
                let nodes = admin.brokers(&[id])?;
                let node = nodes.iter().find(|node| node.id == id).expect("it was just looked for");
                // Whoever is the only one to be known is asked.
                let address = format!("{}:{}", node.host, node.port);
                describe(&mut AdminSession::open(&options.at(address))?)
            }
            Action::Upgrade(levels) => {
                let mut wanted = levels.wanted()?;
                // What a release has not got stays as it is.
                wanted.retain(|(_, level)| levels.release_version.is_none() || *level > 0);
                change(&mut admin, "upgraded", wanted, FeatureDirection::Upgrade, levels.dry_run)
            }
            Action::Downgrade { levels, r#unsafe } => {
                change(&mut admin, "downgraded", levels.wanted()?, lower(r#unsafe), levels.dry_run)
            }
            Action::Disable { feature, r#unsafe, dry_run } => {
                let wanted = feature.into_iter().map(|name| (name, 0)).collect();
                change(&mut admin, "disabled", wanted, lower(r#unsafe), dry_run)
            }
            Action::VersionMapping { .. } | Action::FeatureDependencies { .. } => unreachable!("done above"),
        }
    }
}

impl Levels {
    fn wanted(&self) -> Result<Vec<(String, i16)>, Failure> {
        let mut wanted = self.feature.clone();
        if let Some(version) = &self.metadata {
            wanted.push((METADATA_VERSION.to_owned(), known_level(version)?));
        }
        if let Some(version) = &self.release_version {
            wanted.extend(of_release(version)?.into_iter().map(|(name, level)| (name.to_owned(), level)));
        }
        if wanted.is_empty() {
            let why = "at least one of --release-version and --feature";
            return Err(Failure::new(Exit::Usage, "Missing required argument", why));
        }
        Ok(wanted)
    }
}

fn describe(admin: &mut AdminSession) -> Outcome {
    let features = admin.describe_features()?;
    for (name, (min, max)) in &features.supported {
        let finalized = features.finalized.get(name).copied().unwrap_or(0);
        print_line(&format!(
            "Feature: {name:<40}  SupportedMinVersion: {:<15}  SupportedMaxVersion: {:<15}  \
             FinalizedVersionLevel: {:<15}  Epoch: {}",
            name_of(name, *min),
            name_of(name, *max),
            name_of(name, finalized),
            features.epoch,
        ));
    }
    Ok(())
}

fn change(
    admin: &mut AdminSession,
    done: &str,
    wanted: Vec<(String, i16)>,
    direction: FeatureDirection,
    dry_run: bool,
) -> Outcome {
    let update = |(name, level): &(String, i16)| FeatureUpdate {
        name: name.as_str().into(),
        level: *level,
        direction,
    };
    let result = admin.update_features(wanted.iter().map(update).collect(), dry_run)?;
    for (name, level) in &wanted {
        let was = match (&result, dry_run) {
            (Ok(()), true) => "can be",
            (Ok(()), false) => "was",
            (Err(_), true) => "can not be",
            (Err(_), false) => "could not be",
        };
        let to = if done == "disabled" { String::new() } else { format!(" to {level}") };
        print_line(&format!("{name} {was} {done}{to}."));
    }
    result.map_err(|error| Failure::new(Exit::Failure, "cannot update the feature levels", error))
}
