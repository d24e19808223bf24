//! `klamm cluster replace-controller`: restores a controller's vote after its metadata disk was replaced.
//!
//! With `kraft.version=1` a voter is a node id and a directory id, so the node returns as an observer: the old voter is removed
//! and the new one is added (KIP-853). A static voter is only a node id, and just has to catch up.

use std::time::{Duration, Instant};

use clap::Args;
use klamm_client::admin::{NewVoter, QuorumListener, QuorumReplica};
use klamm_client::operations::quorum::{Liveness, current_replica, replacement, voter};
use klamm_wire::ErrorCode;
use serde_json::json;

use super::state::Nodes;
use super::voters::{check_removal, remove_voter};
use crate::connection::AdminSession;
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::logging::say;
use crate::render::{print_json, print_line};

const RETRY: Duration = Duration::from_millis(500);

/// Makes a controller with a new disk a voter again.
#[derive(Debug, Args)]
pub(super) struct ReplaceController {
    /// The controller's node id. It must be running on its new disk
    id: i32,
    /// Its controller listeners, if they have changed or an interrupted run has already removed the old voter
    #[arg(long, value_name = "NAME://HOST:PORT,...", value_delimiter = ',', value_parser = parse_listener)]
    listener: Vec<QuorumListener>,
}

fn parse_listener(text: &str) -> Result<QuorumListener, String> {
    let parsed = text.trim().split_once("://").and_then(|(name, address)| {
        let (host, port) = address.rsplit_once(':')?;
        let host = host.trim_start_matches('[').trim_end_matches(']');
        let listener = QuorumListener { name: name.into(), host: host.into(), port: port.parse().ok()? };
        (!name.is_empty() && !host.is_empty()).then_some(listener)
    });
    parsed.ok_or_else(|| "expected NAME://HOST:PORT, for example CONTROLLER://host3:9093".to_owned())
}

impl ReplaceController {
    fn what(&self) -> String {
        format!("cannot replace controller {}", self.id)
    }

    /// `patience` is how long the node may take to start fetching.
    pub(super) fn run(&self, context: &Context, admin: &mut AdminSession, patience: Duration) -> Outcome {
        let id = self.id;
        let (liveness, current) = self.wait_until_caught_up(admin, patience)?;
        let quorum = liveness.quorum();
        let old = voter(quorum, id);
        let changes = old.is_none() || replacement(quorum, id).is_some();
        if changes {
            let listeners = match &self.listener[..] {
                [] => quorum.listeners.get(&id).cloned().unwrap_or_default(),
                given => given.to_vec(),
            };
            let shown: Vec<_> =
                listeners.iter().map(|it| format!("{}://{}:{}", it.name, it.host, it.port)).collect();
            let resume = format!("`klamm cluster replace-controller {id} --listener {}`", shown.join(","));
            if let Some(old) = old {
                if liveness.has_fetched(old) {
                    let why = "two running nodes have this id, and one has the voter's disk";
                    return Err(Failure::new(Exit::Failure, self.what(), why).next("stop one of them"));
                }
                check_removal(&liveness, id, &self.what())?;
                say(&format!("replacing the voter; if interrupted, resume with {resume}"));
                remove_voter(admin, id, old.directory_id)?;
            }
            let new = NewVoter { id, directory_id: current.directory_id, listeners };
            self.add(admin, &new, patience)
                .map_err(|failure| failure.next(format!("resume with {resume}")))?;
        }
        // A static voter has no recorded directory.
        let directory = Some(current.directory_id).filter(|it| !it.is_zero()).map(|it| it.to_base64());
        if context.is_json() {
            print_json(&json!({ "controller": id, "directory_id": directory, "replaced": changes }));
        } else if changes {
            print_line(&format!("Controller {id} is a voter again, with its new disk."));
        } else if directory.is_none() {
            print_line(&format!(
                "Controller {id} has caught up and votes. Static voters need no other step."
            ));
        } else {
            print_line(&format!("Controller {id} already votes with its current disk."));
        }
        Ok(())
    }

    /// Waits without a limit while the node is copying the metadata log.
    fn wait_until_caught_up(
        &self,
        admin: &mut AdminSession,
        patience: Duration,
    ) -> Result<(Liveness, QuorumReplica), Failure> {
        let id = self.id;
        let (mut seen_at, mut is_announced) = (Instant::now(), false);
        loop {
            let Some(Nodes { liveness, .. }) = Nodes::watch(admin, false)? else {
                return Err(Failure::new(Exit::Unreachable, self.what(), "no active controller responded")
                    .next("see \"The quorum is lost\" in docs/operate/runbook.md"));
            };
            if voter(liveness.quorum(), id).is_none() && self.listener.is_empty() {
                let next = "to resume an interrupted run, pass --listener NAME://HOST:PORT; \
                            for a new controller, use `klamm cluster add-controller`";
                return Err(Failure::new(Exit::Failure, self.what(), "it is not a voter").next(next));
            }
            match current_replica(liveness.quorum(), id).cloned() {
                Some(current) if liveness.is_up_to_date(&current) => return Ok((liveness, current)),
                Some(current) if liveness.has_fetched(&current) => seen_at = Instant::now(),
                _ if seen_at.elapsed() >= patience => {
                    return Err(Failure::new(
                        Exit::Failure,
                        self.what(),
                        "it does not fetch the metadata log",
                    )
                    .next("start it on its new disk and check its log"));
                }
                _ => {}
            }
            if !std::mem::replace(&mut is_announced, true) {
                say(&format!("waiting for controller {id} to catch up"));
            }
            std::thread::sleep(RETRY);
        }
    }

    /// The leader refuses with `REQUEST_TIMED_OUT` while the removal is not committed.
    fn add(&self, admin: &mut AdminSession, new: &NewVoter, patience: Duration) -> Outcome {
        let started = Instant::now();
        loop {
            let Err(error) = admin.add_voter(new.clone())? else { return Ok(()) };
            if voter(&admin.describe_quorum()?, new.id).is_some_and(|it| it.directory_id == new.directory_id)
            {
                return Ok(());
            }
            if error.code != ErrorCode::REQUEST_TIMED_OUT || started.elapsed() >= patience {
                return Err(Failure::new(Exit::Failure, self.what(), error));
            }
            std::thread::sleep(RETRY);
        }
    }
}
