//! What clients of a scenario do because somebody who looks on wants it, and not the script.

use super::actor::Task;
use super::story::ClientKind;
use super::transactions::actor_at;
use crate::clients::record::RecordId;
use crate::world::World;

/// How long a reader waits for a record.
const READ_MS: u64 = 1_000;

/// A producer sends one record.
///
/// # Errors
/// In a sentence, why it cannot.
pub(crate) fn send_by_hand(world: &mut World, name: &str) -> Result<RecordId, String> {
    let client = free_client(world, name)?;
    let now = world.now();
    let actor = actor_at(world, client);
    let ClientKind::Producer { partition, .. } = *actor.kind() else {
        return Err(format!("{name} is not a non-transactional producer"));
    };
    if actor.is_program() {
        return Err(format!("{name} uses the client library and sends only what the script says"));
    }
    if actor.needs_identity() {
        return Err(format!("{name} has no producer id yet"));
    }
    let ids = actor.draw_records(1);
    // The ledger and its clients are apart: the actor is taken out while it notes what it sends.
    let mut actor = actor.clone();
    let batch = actor.seal(now, partition, &ids, &mut world.ledger);
    actor.give(now, (batch, None), None, false);
    *actor_at(world, client) = actor;
    world.nudge(client);
    Ok(ids[0])
}

/// A consumer reads one record, or gives up after a while.
///
/// # Errors
/// In a sentence, why it cannot.
pub(crate) fn read_by_hand(world: &mut World, name: &str) -> Result<(), String> {
    let client = free_client(world, name)?;
    let now = world.now();
    let actor = actor_at(world, client);
    if !matches!(actor.kind(), ClientKind::Consumer { .. }) {
        return Err(format!("{name} is not a consumer"));
    }
    actor.give(now, (Task::Read { want: 1, until: Some(now.after_ms(READ_MS)) }, None), None, false);
    world.nudge(client);
    Ok(())
}

/// The actor of that name, if it waits for nothing.
fn free_client(world: &mut World, name: &str) -> Result<usize, String> {
    let found =
        world.clients().position(|client| client.as_actor().is_some_and(|actor| actor.is_called(name)));
    let client = found.ok_or_else(|| format!("there is no scripted client named {name}"))?;
    if actor_at(world, client).is_busy() {
        return Err(format!("{name} is still waiting for another response"));
    }
    Ok(client)
}
