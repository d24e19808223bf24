//! The stream threads of a run: their tasks, their sessions, and what they have processed.

use std::collections::BTreeMap;
use std::fmt;

use klamm_service::Event;
use klamm_sim_host::{Observation, Origin, Session, Stage};
use klamm_streams_runtime::TaskId;
use klamm_wire::messages::{Request, Response};

use super::OWNER;
use super::history::{History, Unclaimed};

/// A stream thread in one incarnation of its process.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Thread(pub(super) Origin, pub(super) usize);

impl fmt::Display for Thread {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "thread {} of {}", self.1, self.0)
    }
}

#[derive(Debug, Default)]
struct Member {
    session: Session,
    /// It has an entry for each active task.
    tasks: Unclaimed,
}

#[derive(Debug, Default)]
pub(super) struct Members {
    members: BTreeMap<Thread, Member>,
    pub(super) history: History,
}

impl Members {
    pub(super) fn observe(&mut self, stage: &mut Stage, thread: Thread, observation: Observation<'_>) {
        let member = self.members.entry(thread).or_default();
        member.session.observe(stage, observation);
        match observation {
            Observation::Event(event) => {
                let Some(task) = task_of(event) else { return };
                match event.name {
                    "task opened" => _ = member.tasks.insert(task, Vec::new()),
                    "task closed" => _ = member.tasks.remove(&task),
                    "record processed" => {
                        let position = event.text("topic").map(Into::into).zip(event.integer("offset"));
                        return member.tasks.entry(task).or_default().extend(position);
                    }
                    _ => return,
                }
                self.check(stage);
            }
            Observation::Response {
                request: Request::TxnOffsetCommit(request),
                response: Response::TxnOffsetCommit(response),
                sent,
                ..
            } => self.history.claim(&mut member.tasks, sent, request, response),
            Observation::Response { response: Response::StreamsGroupHeartbeat(_), .. } => self.check(stage),
            _ => {}
        }
    }

    pub(super) fn remove_process(&mut self, origin: &Origin) {
        self.members.retain(|thread, _| thread.0 != *origin);
    }

    /// How many threads have a task as an active one.
    pub(super) fn owners(&self, task: TaskId) -> usize {
        self.members.values().filter(|member| member.tasks.contains_key(&task)).count()
    }

    /// A zombie may still work on a task, but it cannot have a valid session.
    fn check(&self, stage: &mut Stage) {
        let (now, mut owners) = (stage.now(), BTreeMap::new());
        for (thread, member) in self.members.iter().filter(|(_, member)| member.session.is_valid(now)) {
            stage.compared(OWNER, member.tasks.len());
            for task in member.tasks.keys() {
                if let Some(other) = owners.insert(task, thread) {
                    let sentence =
                        format!("it is active on {other} and on {thread}, and both have a valid session");
                    return stage.violate(OWNER, format!("task {task}"), sentence);
                }
            }
        }
    }
}

fn task_of(event: &Event) -> Option<TaskId> {
    let (subtopology, partition) = event.text("task")?.split_once('_')?;
    Some(TaskId { subtopology: subtopology.parse().ok()?, partition: partition.parse().ok()? })
}
