//! `klamm cluster add-controller` and `remove-controller`: who votes in the quorum.

use std::path::PathBuf;

use clap::Args;
use klamm_client::operations::quorum::{Liveness, is_static, voter};
use klamm_wire::Uuid;
use serde_json::json;

use super::state::Nodes;
use crate::commands::kafka::voter_of;
use crate::connection::AdminSession;
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::render::{joined, print_json, print_line};

/// Gives a controller a vote.
#[derive(Debug, Args)]
pub(super) struct AddController {
    /// The controller's server.properties, which gives its node id, listeners and metadata directory
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
}

/// Takes a controller's vote.
#[derive(Debug, Args)]
pub(super) struct RemoveController {
    /// The controller's node id
    id: i32,
    /// Its directory id; by default the one that the quorum has recorded
    #[arg(long, value_name = "ID")]
    directory_id: Option<String>,
    /// Remove it even if the remaining voters have no up-to-date majority
    #[arg(long)]
    force: bool,
}

impl AddController {
    pub(super) fn run(&self, context: &Context, admin: &mut AdminSession) -> Outcome {
        let voter = voter_of(&self.config)?;
        let (id, directory) = (voter.id, voter.directory_id);
        let added = admin.add_voter(voter)?;
        added.map_err(|error| {
            let what = format!("cannot add controller {id} to the quorum");
            Failure::new(Exit::Failure, what, error).next(
                "it must be running and caught up; check with `klamm kafka-metadata-quorum describe \
                     --replication`",
            )
        })?;
        told(context, "votes now", &format!("Added controller {id} to the quorum."), id, directory);
        Ok(())
    }
}

impl RemoveController {
    pub(super) fn run(&self, context: &Context, admin: &mut AdminSession) -> Outcome {
        let what = || format!("cannot remove controller {} from the quorum", self.id);
        let directory = match &self.directory_id {
            Some(text) => Uuid::from_base64(text).ok_or_else(|| {
                let why = "a directory id is 22 characters of URL-safe base64";
                Failure::new(Exit::Usage, format!("invalid directory id `{text}`"), why)
            })?,
            None => {
                let quorum = admin.describe_quorum()?;
                let voter = quorum.voters.iter().find(|voter| voter.id == self.id);
                let voter = voter.ok_or_else(|| Failure::new(Exit::Failure, what(), "it is not a voter"))?;
                voter.directory_id
            }
        };
        if !self.force {
            let liveness = Nodes::settled(admin, &what())?.liveness;
            if !is_static(liveness.quorum()) && voter(liveness.quorum(), self.id).is_some() {
                check_removal(&liveness, self.id, &what())?;
            }
        }
        let removed = admin.remove_voter(self.id, directory)?;
        removed.map_err(|error| Failure::new(Exit::Failure, what(), error))?;
        told(
            context,
            "votes no more",
            &format!("Removed controller {} from the quorum.", self.id),
            self.id,
            directory,
        );
        Ok(())
    }
}

/// Fails if removing this voter would leave the quorum without an up-to-date majority. `what` describes the failure.
pub(super) fn check_removal(liveness: &Liveness, id: i32, what: &str) -> Outcome {
    if liveness.survives_removal_of(id) {
        return Ok(());
    }
    let lagging: Vec<i32> = liveness.lagging_voters().into_iter().filter(|other| *other != id).collect();
    if lagging.is_empty() {
        return Err(
            Failure::new(Exit::Failure, what, "it is the only voter").next("add another controller first")
        );
    }
    let why = format!("the remaining voters would have no majority (down or lagging: {})", joined(&lagging));
    Err(Failure::new(Exit::Failure, what, why).next("start, replace or remove those voters first"))
}

/// Removes a voter. It also succeeds if the response was lost to a leader change, and the voter is gone.
pub(super) fn remove_voter(admin: &mut AdminSession, id: i32, directory: Uuid) -> Outcome {
    let Err(error) = admin.remove_voter(id, directory)? else { return Ok(()) };
    if voter(&admin.describe_quorum()?, id).is_none() {
        return Ok(());
    }
    Err(Failure::new(Exit::Failure, format!("cannot remove controller {id} from the quorum"), error))
}

/// `result` is for scripts, `sentence` for people.
fn told(context: &Context, result: &str, sentence: &str, id: i32, directory: Uuid) {
    if context.is_json() {
        print_json(&json!({ "controller": id, "directory_id": directory.to_base64(), "result": result }));
    } else {
        print_line(sentence);
    }
}
