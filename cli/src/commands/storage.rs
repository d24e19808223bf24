//! `klamm storage` and `kafka-storage`: prepares data directories, and says whose they are.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use klamm_cli_base::commands::recover_quorum::RecoverQuorum;
use klamm_cli_base::formatting::{BeginningFile, draw_uuid, is_formatted, owner, parse_voter, prepare};
use klamm_core::config::{Config, Settings};
use klamm_core::format::{self, InitialVoters};
use klamm_wire::ClusterId;
use serde_json::json;

use super::cluster::parse_level;
use super::kafka::{level_of, print_dependencies, print_mapping};
use super::serve::{machine, properties};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::render::{print_json, print_line};
use crate::users::NewUser;
use klamm_cli_base::certificates::Certificates;

/// Formats data directories, shows their ids, and recovers a lost quorum.
#[derive(Debug, Args)]
pub struct Storage {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Formats the data directories of a node. Required only for the first controllers of a dynamic quorum (without
    /// `controller.quorum.voters`)
    Format(Format),
    /// Shows the cluster, node and directory ids of a data directory
    Info {
        /// The node's server.properties
        #[arg(short, long, value_name = "FILE")]
        config: PathBuf,
    },
    /// Prints a new random id for a cluster or a directory
    RandomUuid,
    /// Shows the feature levels of a release
    VersionMapping {
        /// A release, such as 3.9 or 4.0-IV3 [default: the latest]
        #[arg(short, long, value_name = "VERSION")]
        release_version: Option<String>,
    },
    /// Shows the dependencies of a feature level
    FeatureDependencies {
        /// A feature level as NAME=LEVEL; may be repeated
        #[arg(short, long, value_name = "FEATURE=LEVEL", value_parser = parse_level, required = true)]
        feature: Vec<(String, i16)>,
    },
    Certificates(Certificates),
    RecoverQuorum(RecoverQuorum),
}

/// What is to be prepared.
#[derive(Debug, Args)]
struct Format {
    /// The node's server.properties
    #[arg(short, long, value_name = "FILE")]
    config: PathBuf,
    /// The cluster's id: any text, the same for all nodes [default: `cluster.id` of the file]
    #[arg(short = 't', long, value_name = "ID")]
    cluster_id: Option<String>,
    /// Make this controller the only initial voter; add others later
    #[arg(short, long, group = "voters")]
    standalone: bool,
    /// The initial voters; format each of them with the same list
    #[arg(
        short = 'I',
        long,
        value_name = "ID@HOST:PORT:DIRECTORY-ID,...",
        value_delimiter = ',',
        group = "voters"
    )]
    initial_controllers: Vec<String>,
    /// Format without initial voters; this controller can be added to the quorum later
    #[arg(short = 'N', long, group = "voters")]
    no_initial_controllers: bool,
    /// Skip directories that are already formatted
    #[arg(short = 'g', long)]
    ignore_formatted: bool,
    /// The release that sets the initial feature levels, such as 3.9 or 4.0-IV3 [default: the latest]
    #[arg(short, long, value_name = "VERSION")]
    release_version: Option<String>,
    /// Create an initial SCRAM user, such as SCRAM-SHA-256=[name=alice,password=alice-secret]; may be repeated
    #[arg(short = 'S', long, value_name = "MECHANISM=[...]")]
    add_scram: Vec<String>,
    /// An initial feature level as NAME=LEVEL; may be repeated
    #[arg(short, long, value_name = "FEATURE=LEVEL", value_parser = parse_level)]
    feature: Vec<(String, i16)>,
}

impl Storage {
    pub(super) fn run(self, context: &Context) -> Outcome {
        match self.action {
            Action::Format(format) => format.run(),
            Action::Info { config } => info(context, &config),
            Action::Certificates(certificates) => certificates.run(context),
            Action::RecoverQuorum(recover) => recover.run(context),
            Action::RandomUuid => {
                random_uuid(context);
                Ok(())
            }
            Action::VersionMapping { release_version } => print_mapping(release_version.as_deref()),
            Action::FeatureDependencies { feature } => print_dependencies(&feature),
        }
    }
}

/// Prints an id that nothing has yet.
fn random_uuid(context: &Context) {
    let id = draw_uuid().to_base64();
    if context.is_json() {
        print_json(&json!({ "id": id }));
    } else {
        print_line(&id);
    }
}

impl Format {
    fn run(&self) -> Outcome {
        let settings = settings(&self.config)?;
        let directories = directories_of(&self.config, &settings)?;
        let cluster_id = self.cluster_id(&settings.config)?;
        let voters = self.voters(&settings.config)?;
        let beginning = self.beginning()?;
        for directory in directories.iter().filter(|directory| is_formatted(directory)) {
            let shown = directory.display();
            if !self.ignore_formatted {
                let why = format!(
                    "Log directory {shown} is already formatted. Use --ignore-formatted to ignore this directory and \
                     format the others."
                );
                return Err(Failure::new(Exit::Failure, "cannot format", why));
            }
            let (theirs, node, _) = owner(directory)?;
            if (&theirs, node) != (&cluster_id, settings.config.node_id) {
                let why = format!("Log directory {shown} belongs to node {node} of cluster {theirs}");
                return Err(Failure::new(Exit::Failure, "cannot format", why));
            }
        }
        if directories.iter().all(|directory| is_formatted(directory)) {
            print_line("All of the log directories are already formatted.");
            return Ok(());
        }
        for (directory, id) in
            prepare(&settings.config, &directories, &cluster_id, &voters, beginning.as_ref())?
        {
            let kind = match voters {
                _ if directory != directories[0] => "data",
                InitialVoters::Elsewhere => "metadata",
                InitialVoters::Alone | InitialVoters::Listed(_) => "dynamic metadata voter",
            };
            print_line(&format!(
                "Formatting {kind} directory {} with directory id {id}.",
                directory.display()
            ));
        }
        Ok(())
    }

    /// What the cluster begins with, if that was said.
    fn beginning(&self) -> Result<Option<BeginningFile>, Failure> {
        if self.release_version.is_none() && self.feature.is_empty() && self.add_scram.is_empty() {
            return Ok(None);
        }
        let users: Vec<_> = self
            .add_scram
            .iter()
            .map(|text| NewUser::parse(text).map(NewUser::into_record))
            .collect::<Result<_, _>>()?;
        let wrong = |why: String| Failure::new(Exit::Usage, "cannot format", why);
        let level = self
            .release_version
            .as_ref()
            .map(|release| level_of(release).ok_or_else(|| wrong(format!("unknown release `{release}`"))));
        let level = level.transpose()?;
        let changed: Vec<_> =
            self.feature.iter().map(|(name, level)| (name.as_str().into(), *level)).collect();
        format::beginning(level, &changed, users).map(Some).map_err(wrong)
    }

    fn cluster_id(&self, config: &Config) -> Result<ClusterId, Failure> {
        let given = config.cluster_id.clone();
        match self.cluster_id.as_deref().map(str::trim) {
            None => given.ok_or_else(|| {
                let next = "generate one with `klamm storage random-uuid`, and use it for all nodes";
                Failure::new(Exit::Usage, "cannot format", "--cluster-id is missing").next(next)
            }),
            Some("") => Err(Failure::new(Exit::Usage, "cannot format", "--cluster-id is empty")),
            Some(id) => match given.filter(|given| *given.text() != *id) {
                Some(given) => {
                    let why = format!("--cluster-id is {id}, but cluster.id in the file is {given}");
                    Err(Failure::new(Exit::Usage, "cannot format", why))
                }
                None => Ok(id.into()),
            },
        }
    }

    /// Who votes first.
    ///
    /// Source: Kafka's `StorageTool.runFormatCommand`.
    fn voters(&self, config: &Config) -> Result<InitialVoters, Failure> {
        let refuse = |why: &str| Err(Failure::new(Exit::Usage, "cannot format", why));
        let says = self.standalone || self.no_initial_controllers || !self.initial_controllers.is_empty();
        if says && !config.quorum_voters.is_empty() {
            return refuse(
                "You cannot specify controller.quorum.voters and format the node with --initial-controllers, \
                 --standalone, or --no-initial-controllers. If you want to use dynamic quorum, please remove \
                 controller.quorum.voters and specify controller.quorum.bootstrap.servers instead.",
            );
        }
        if (self.standalone || !self.initial_controllers.is_empty()) && !config.roles.controller {
            return refuse("You can only use --standalone and --initial-controllers on a controller.");
        }
        if !says && config.roles.controller && config.quorum_voters.is_empty() {
            return refuse(
                "Because controller.quorum.voters is not set on this controller, you must specify one of the \
                 following: --standalone, --initial-controllers, or --no-initial-controllers.",
            );
        }
        if self.standalone {
            return Ok(InitialVoters::Alone);
        }
        if self.initial_controllers.is_empty() {
            return Ok(InitialVoters::Elsewhere);
        }
        let mut voters = Vec::new();
        for text in &self.initial_controllers {
            let voter = parse_voter(text).ok_or_else(|| {
                let why = "expected id@host:port:directory-id";
                Failure::new(Exit::Usage, format!("invalid controller `{text}`"), why)
            })?;
            voters.push(voter);
        }
        if !voters.iter().any(|voter| voter.id == config.node_id) {
            return refuse("The initial controllers do not contain this node.");
        }
        Ok(InitialVoters::Listed(voters))
    }
}

fn settings(file: &Path) -> Result<Settings, Failure> {
    let mut settings = properties::placement(file)?;
    machine::name_listeners(&mut settings);
    Ok(settings)
}

/// The log directories, the one for metadata first.
fn directories_of(file: &Path, settings: &Settings) -> Result<Vec<PathBuf>, Failure> {
    if settings.log_dirs.is_empty() {
        let what = format!("cannot use {}", file.display());
        return Err(Failure::new(Exit::Usage, what, "log.dirs is missing"));
    }
    Ok(settings.log_dirs.iter().map(|directory| PathBuf::from(&**directory)).collect())
}

/// Says whose a node's directory is.
fn info(context: &Context, file: &Path) -> Outcome {
    let settings = settings(file)?;
    let directories = directories_of(file, &settings)?;
    let Some(directory) = directories.iter().find(|directory| is_formatted(directory)) else {
        let why = format!("{} is not formatted.", directories[0].display());
        return Err(Failure::new(Exit::Failure, "Found problem", why));
    };
    let shown = directory.display();
    let (cluster, node, id) = owner(directory)?;
    if context.is_json() {
        let (cluster, id) = (cluster.to_string(), id.to_base64());
        print_json(
            &json!({ "directory": shown.to_string(), "cluster_id": cluster, "node_id": node, "directory_id": id }),
        );
        return Ok(());
    }
    print_line("Found log directory:");
    print_line(&format!("  {shown}"));
    print_line("");
    print_line(&format!(
        "Found metadata: {{cluster.id={cluster}, directory.id={id}, node.id={node}, version=1}}"
    ));
    print_line("");
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use klamm_cli_base::formatting::META_PROPERTIES;

    use super::*;

    /// Goal: a list of the first controllers reads as Kafka's does. Source: Kafka's `DynamicVoter.parse`.
    #[test]
    fn first_controllers_are_read() {
        let id = "MvDxzVmcRsaTz33bUuRU6A";
        let voter = parse_voter(&format!("7@host:9093:{id}")).expect("a controller");
        assert_eq!((voter.id, &*voter.address.host, voter.address.port), (7, "host", 9093));
        assert_eq!(voter.directory_id.to_base64(), id);
        assert_eq!(&*parse_voter(&format!("7@[::1]:9093:{id}")).expect("a controller").address.host, "::1");
        for wrong in ["7@host:9093", "host:9093:x", "7@host:x:y", "-1@host:1:x", ""] {
            assert_eq!(parse_voter(wrong), None, "{wrong}");
        }
    }

    /// Goal: a directory is formatted once, and says then whose it is.
    #[test]
    fn a_directory_is_formatted_once() {
        let work = tempfile::tempdir().expect("a directory");
        let (file, data) = (work.path().join("server.properties"), work.path().join("data"));
        let text = format!(
            "node.id=3\nprocess.roles=controller\ncontroller.listener.names=CONTROLLER\n\
             listeners=CONTROLLER://localhost:9093\ncontroller.quorum.bootstrap.servers=localhost:9093\nlog.dirs={}\n",
            data.display()
        );
        fs::write(&file, text).expect("a file");
        let format = Format {
            config: file.clone(),
            cluster_id: Some("4L6g3nShT-eMCtK--X86sw".into()),
            standalone: true,
            initial_controllers: Vec::new(),
            no_initial_controllers: false,
            ignore_formatted: false,
            release_version: None,
            add_scram: Vec::new(),
            feature: Vec::new(),
        };
        format.run().expect("formatted");
        let content = fs::read(data.join(META_PROPERTIES)).expect("a file");
        let (cluster, node, directory) = format::owner(&content).expect("whole");
        assert_eq!((cluster.to_string().as_str(), node), ("4L6g3nShT-eMCtK--X86sw", 3));
        assert!(!directory.is_zero());
        let voters = data.join("__cluster_metadata-0/00000000000000000000-0000000000.checkpoint");
        assert!(fs::metadata(&voters).expect("the first voters").len() > 0);
        assert!(format.run().is_err(), "it is formatted");
        Format { ignore_formatted: true, ..format }.run().expect("left as it is");
        assert_eq!(fs::read(data.join(META_PROPERTIES)).expect("a file"), content);
    }
    /// Goal: all disks of a node are ready, whatever its cluster is called; one that is added is made ready beside the others.
    #[test]
    fn every_directory_is_formatted() {
        let work = tempfile::tempdir().expect("a directory");
        let (file, at) = (work.path().join("server.properties"), work.path().display());
        let text = |dirs: &str| {
            let head = "node.id=1\nprocess.roles=broker,controller\ncontroller.listener.names=C\n\
                        controller.quorum.voters=1@localhost:1\nlisteners=A://localhost:2,C://localhost:1\n";
            fs::write(&file, format!("{head}log.dirs={dirs}\n")).expect("a file");
        };
        let format = |ignore_formatted| Format {
            config: file.clone(),
            cluster_id: Some("my-cluster".into()),
            standalone: false,
            initial_controllers: Vec::new(),
            no_initial_controllers: false,
            ignore_formatted,
            release_version: None,
            add_scram: Vec::new(),
            feature: Vec::new(),
        };
        text(&format!("{at}/a,{at}/b"));
        format(false).run().expect("formatted");
        text(&format!("{at}/a,{at}/b,{at}/c"));
        assert!(format(false).run().is_err());
        format(true).run().expect("the third one");
        let ids: Vec<_> =
            ["a", "b", "c"].map(|name| owner(&work.path().join(name)).expect("formatted")).into();
        assert!(ids.iter().all(|(cluster, node, _)| (&*cluster.text(), *node) == ("my-cluster", 1)));
        assert!(ids[0].2 != ids[1].2 && ids[1].2 != ids[2].2);
        let other = Format { cluster_id: Some("another".into()), ..format(true) };
        assert!(other.run().unwrap_err().why.contains("my-cluster"));
    }
}
