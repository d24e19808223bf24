//! The changelog partitions to which a thread may have written after it was replaced.

use std::collections::{BTreeMap, BTreeSet};

use klamm_service::Str;
use klamm_sim_host::{Observation, Origin, Session, Stage};
use klamm_wire::messages::{ProduceRequest, Request};

/// Under at-least-once nothing fences such a write, so the new owner's store can differ from these partitions, but from no others.
#[derive(Debug, Default)]
pub struct Zombies {
    /// The sessions of each thread, by application id.
    sessions: BTreeMap<(Origin, usize), BTreeMap<Str, Session>>,
    partitions: BTreeSet<(Str, i32)>,
}

impl Zombies {
    /// Takes note of something that a thread has done.
    pub fn observe(&mut self, stage: &Stage, origin: &Origin, thread: usize, observation: Observation<'_>) {
        let (Observation::Abandoned(request) | Observation::Response { request, .. }) = observation else {
            return;
        };
        let sessions = self.sessions.entry((origin.clone(), thread)).or_default();
        match request {
            Request::StreamsGroupHeartbeat(heartbeat) => {
                sessions.entry(heartbeat.group_id.clone()).or_default().observe(stage, observation)
            }
            Request::Produce(produce) => {
                let is_answered = matches!(observation, Observation::Response { .. });
                let is_owner = |topic: &str| {
                    sessions
                        .iter()
                        .any(|(id, session)| topic.starts_with(&**id) && session.is_valid(stage.now()))
                };
                self.partitions.extend(
                    changelogs(stage, produce).filter(|(topic, _)| !(is_answered && is_owner(topic))),
                );
            }
            _ => {}
        }
    }

    /// Whether there was such a write to this partition of one of the chosen changelogs.
    pub fn have_written(&self, partition: i32, is_chosen: impl Fn(&str) -> bool) -> bool {
        self.partitions.iter().any(|(topic, index)| *index == partition && is_chosen(topic))
    }
}

fn changelogs<'a>(stage: &'a Stage, request: &'a ProduceRequest) -> impl Iterator<Item = (Str, i32)> {
    let partitions = request.topic_data.iter().flat_map(|topic| {
        let known = stage.newest_image(0).and_then(|image| image.topic_by_id(topic.topic_id));
        let name = known.map_or(&topic.name, |known| &known.name);
        topic.partition_data.iter().map(|partition| (name.clone(), partition.index))
    });
    partitions.filter(|(topic, _)| topic.ends_with("-changelog"))
}
