//! Everything that the page draws: a [`State`], plus broken links and the records that are no longer in a log.

use klamm_core::config::FlushPolicy;
use klamm_core::edge::ListenerKind;
use serde_json::{Value, json};

use super::annotations;
use super::json as shown;
use super::state::{State, host_text};
use super::story::{Removed, Story};
use super::tape::Tape;
use crate::clients::record::RecordId;
use crate::ledger::Fate;
use crate::network::{Host, Trouble};
use crate::world::World;

/// The most records in one list of a client, and the most removed batches of one replica.
const LISTED_MAX: usize = 12;
/// The most lost records that are named for one partition.
const LOST_MAX: usize = 200;

/// A fault of one direction of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct LinkFault {
    pub(super) from: Host,
    pub(super) to: Host,
    /// Only connections to this kind of listener are affected.
    pub(super) only: Option<ListenerKind>,
    pub(super) trouble: Trouble,
}

/// The current faults of links.
pub(super) fn link_faults(world: &World) -> Vec<LinkFault> {
    let faults = world.network.troubled_links();
    faults.map(|((from, to), only, trouble)| LinkFault { from, to, only, trouble }).collect()
}

/// A picture of a world.
#[derive(Clone, Debug)]
pub(super) struct Scene {
    state: State,
    links: Vec<LinkFault>,
    /// Additional JSON fields, in the order of `state.partitions`.
    partitions: Vec<Value>,
    /// The same for `state.clients`.
    clients: Vec<Value>,
    quorum: Value,
}

impl Scene {
    pub(super) fn of(world: &mut World, tape: &Tape, story: &Story) -> Self {
        let state = State::of(world, tape);
        let partitions = state.partitions.iter().map(|it| partition(world, tape, story, &it.name)).collect();
        let clients = (0..state.clients.len()).map(|index| client(world, tape, story, index)).collect();
        let quorum = annotations::quorum(
            world,
            state.partitions.iter().find(|it| it.name.starts_with(klamm_core::types::METADATA_TOPIC)),
        );
        Self { quorum, state, links: link_faults(world), partitions, clients }
    }

    /// The JSON of the state, with the additional fields. `is_whole` includes internal topics and routine messages.
    pub(super) fn json(&self, is_whole: bool) -> Value {
        let mut json = shown::state(&self.state, is_whole);
        let partitions = self.state.partitions.iter().zip(&self.partitions);
        let partitions = partitions.filter(|(partition, _)| is_whole || !partition.is_internal);
        extend(&mut json["partitions"], partitions.map(|(_, more)| more));
        extend(&mut json["clients"], self.clients.iter());
        json["quorum"] = self.quorum.clone();
        json["links"] = self.links.iter().map(link).collect();
        let quorum =
            self.state.partitions.iter().find(|it| it.name.starts_with(klamm_core::types::METADATA_TOPIC));
        let leaders = quorum.iter().flat_map(|quorum| &quorum.replicas).filter(|replica| replica.leads);
        json["quorum_leaders"] = leaders.map(|replica| json!([replica.node, replica.epoch])).collect();
        json
    }
}

/// Adds fields to each object of an array.
fn extend<'a>(objects: &mut Value, fields: impl Iterator<Item = &'a Value>) {
    for (object, more) in objects.as_array_mut().into_iter().flatten().zip(fields) {
        if let (Value::Object(object), Value::Object(more)) = (object, more) {
            object.extend(more.clone());
        }
    }
}

fn link(fault: &LinkFault) -> Value {
    let kind = match fault.trouble {
        Trouble::Cut => "partition",
        Trouble::Refuse => "refused",
        Trouble::Stall => "held",
        Trouble::Delay(_) => "slow",
    };
    let only = fault.only.map(|kind| if kind == ListenerKind::Broker { "broker" } else { "controller" });
    json!({ "from": host_text(fault.from), "to": host_text(fault.to), "fault": kind, "only": only })
}

fn partition(world: &World, tape: &Tape, story: &Story, name: &str) -> Value {
    let mut truths = world.replicas.partitions().iter().enumerate();
    let found = truths.rfind(|(_, truth)| truth.workload.is_some() && truth.name.to_string() == name);
    let Some((place, truth)) = found else { return json!({ "removed": [], "lost": [], "settings": [] }) };
    let event = world.events();
    let of_replica = |node| {
        let is_meant = move |it: &&Removed| it.event <= event && it.node == node && it.partition == name;
        let all: Vec<&Removed> = story.removed().iter().filter(is_meant).collect();
        let older = all.len().saturating_sub(LISTED_MAX);
        all.into_iter().skip(older)
    };
    let removed = truth.logs().flat_map(|(node, _)| of_replica(node)).map(|it| {
        let batch = json!([it.batch.base, it.batch.end, it.batch.epoch, tape.names(it.batch.crc)]);
        json!({ "node": it.node, "batch": batch, "truncated": it.is_truncated })
    });
    let lost = story.lost().iter().filter(|lost| lost.event <= event && lost.partition == name);
    let mut settings = vec![format!("min.insync.replicas={}", truth.terms.min_isr)];
    if truth.terms.policy == FlushPolicy::Written {
        settings.push("klamm.flush.policy=written".to_owned());
    }
    if world.ledger.wants_unclean(&truth.name) {
        settings.push("unclean.leader.election.enable=true".to_owned());
    }
    let mut json = json!({
        "removed": removed.collect::<Vec<_>>(),
        "lost": lost.take(LOST_MAX).map(|lost| &lost.name).collect::<Vec<_>>(),
        "settings": settings,
        "notes": annotations::replicas(world, truth),
        "groups": truth.workload.map(|partition| crate::scenario::measure::committed_offsets(world, partition)),
    });
    if let Some(isr) = story.isr_at(place, event) {
        json["isr"] = json!(isr);
    }
    json
}

fn client(world: &World, tape: &Tape, story: &Story, index: usize) -> Value {
    let newest = |mut list: Vec<Value>| list.split_off(list.len().saturating_sub(LISTED_MAX));
    // The story knows all records of the run; the ledger knows those that were sent so far.
    let record = |id: &RecordId| {
        let fate = world.ledger.find(*id)?.fate;
        Some(json!([tape.label(*id), !matches!(fate, Fate::Unknown | Fate::Refused)]))
    };
    let read = world.client(index).actor().into_iter().flat_map(|actor| actor.all_read());
    json!({
        "sent": newest(story.sent_by(index).iter().filter_map(record).collect()),
        "epoch": world.client(index).actor().and_then(|actor| actor.transactional_identity()).map(|(.., epoch)| epoch),
        "read": newest(read.map(|id| tape.label(*id).into()).collect()),
    })
}
