//! Keeps the voters of the quorum equal to the controllers, one change at a time (KIP-853).

use klamm_client::admin::{AdminCall, NewVoter, QuorumDescription, QuorumListener};
use klamm_client::operations::quorum::{current_replica, replacement, voter};
use klamm_wire::ErrorCode;

use super::Cluster;
use super::listeners::CONTROLLER_PORT;
use super::manifest::CONTROLLER_LISTENER;
use super::node::{self, Node};
use super::survey::{self, Survey};
use crate::access::Access;
use crate::json::joined;
use crate::outcome::Outcome;
use crate::pass::{Flow, Pass, Stop, attempt, wait};

const REASON: &str = "ChangingVoters";

/// Forgets the initial controllers once the quorum has a leader.
pub(super) fn note_formed(pass: &mut Pass, cluster: &Cluster, access: &Access) -> Flow {
    if cluster.state.initial_controllers.is_empty() {
        return Ok(());
    }
    survey::quorum(pass, access, 0)?;
    cluster.conclude(pass, "Creating", "The quorum has formed.".into(), |state| {
        state.initial_controllers.clear()
    })
}

/// The controllers that should vote and do not: new ones, and those with a new disk.
pub(super) fn missing<'a>(cluster: &'a Cluster, quorum: &QuorumDescription) -> Vec<&'a Node> {
    let lacks_vote = |id| voter(quorum, id).is_none() || replacement(quorum, id).is_some();
    cluster
        .nodes
        .iter()
        .filter(|node| node.member.is_controller && node.member.stays() && lacks_vote(node.id))
        .collect()
}

/// Adds one controller that has caught up, after removing the voter of its former disk. Returns if there is none.
pub(super) fn add(pass: &mut Pass, cluster: &Cluster, access: &Access) -> Flow {
    let quorum = survey::quorum(pass, access, 0)?;
    if missing(cluster, &quorum).iter().all(|node| current_replica(&quorum, node.id).is_none()) {
        return Ok(());
    }
    let survey = Survey::take(pass, access)?;
    let (liveness, quorum) = (&survey.liveness, survey.liveness.quorum());
    for node in missing(cluster, quorum) {
        let Some(replica) = current_replica(quorum, node.id).filter(|it| liveness.is_up_to_date(it)) else {
            continue;
        };
        if voter(quorum, node.id).is_some() {
            return remove(pass, access, &survey, node.id);
        }
        let host = node::host(&cluster.owner, node.id, &node.member).into();
        let listeners =
            vec![QuorumListener { name: CONTROLLER_LISTENER.into(), host, port: CONTROLLER_PORT }];
        let call =
            AdminCall::AddVoter(NewVoter { id: node.id, directory_id: replica.directory_id, listeners });
        access.change(
            pass,
            call,
            &format!("add controller {} to the quorum", node.id),
            &[ErrorCode::DUPLICATE_VOTER],
        )?;
        return wait(REASON, format!("Added controller {} to the quorum.", node.id));
    }
    Ok(())
}

/// Ends the pass by removing the node from the quorum, or by waiting until that is safe. Returns if it does not vote.
pub(super) fn remove(pass: &Pass, access: &Access, survey: &Survey, id: i32) -> Flow {
    let Some(voter) = voter(survey.liveness.quorum(), id) else { return Ok(()) };
    if !survey.liveness.survives_removal_of(id) {
        return wait(
            REASON,
            format!("Waiting to remove voter {id}: the other voters have no up-to-date majority."),
        );
    }
    let call = AdminCall::RemoveVoter(id, voter.directory_id);
    let removed = access.change(
        pass,
        call,
        &format!("remove controller {id} from the quorum"),
        &[ErrorCode::VOTER_NOT_FOUND],
    );
    // Even after a failure the voters may have changed, so the survey must not justify another action.
    Err(Stop::Final(match attempt(removed)? {
        Ok(()) => Outcome::Progressing(REASON, format!("Removed controller {id} from the quorum.")),
        Err(outcome) => outcome,
    }))
}

pub(super) fn wait_for_all(pass: &Pass, cluster: &Cluster, access: &Access) -> Flow {
    match &missing(cluster, &survey::quorum(pass, access, 0)?)[..] {
        [] => Ok(()),
        nodes => wait(
            REASON,
            format!("Waiting for the controllers {} to catch up.", joined(nodes.iter().map(|it| it.id))),
        ),
    }
}
