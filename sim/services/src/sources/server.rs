//! The server of a source, and what its other clients do.

use klamm_connect_api::{Call, Reply};
use klamm_connect_mongodb::bson::doc;

use klamm_connect_mongodb::model::ReplicaSet;
use klamm_connect_mqtt::calls::Message;
use klamm_service::CallError;
use klamm_sim_host::{Draw, Model, Origin};

use super::Sources;

const IDS: u32 = 12;

#[derive(Clone, Debug)]
pub(super) enum Step {
    Write(i64),
    Delete(i64),
    Disconnect,
    /// A write that leaves the oplog before anybody has read it.
    Overflow(i64),
}

#[derive(Debug)]
pub(super) struct Server {
    pub(super) kind: Sources,
    pub(super) mongodb: ReplicaSet,
    pub(super) mqtt: klamm_connect_mqtt::model::Server,
    /// The messages that wait for the first subscription.
    unpublished: usize,
}

impl Server {
    pub(super) fn plan(kind: Sources, draw: &mut Draw, duration_ms: u32) -> (Self, Vec<(u32, Step)>) {
        let mut server =
            Self { kind, mongodb: ReplicaSet::default(), mqtt: Default::default(), unpublished: 0 };
        (0..=IDS).for_each(|id| server.perform(&Step::Write(id.into())));

        let (count, overflows) = (draw.records(30, 90), u32::from(draw.random.chance(300_000)));
        let step = |number| {
            // The last document never changes, so that no snapshot is empty.
            let id = draw.between(0, IDS - 1).into();
            let steps = [Step::Write(id), Step::Delete(id), Step::Disconnect, Step::Overflow(id)];
            (duration_ms / count * number, steps[draw.random.weighted(&[20, 5, 2, overflows])].clone())
        };
        (server, (1..=count).map(step).collect())
    }

    fn perform(&mut self, step: &Step) {
        match (self.kind, step) {
            (Sources::Mqtt, Step::Disconnect) => self.mqtt.close_connections(),
            (Sources::Mqtt, _) => self.unpublished += 1,
            (_, Step::Disconnect) => self.mongodb.elect(),
            (_, Step::Delete(id)) => self.mongodb.write(*id, None),
            (_, Step::Write(id)) => {
                self.mongodb.write(*id, Some(doc! {"_id": id, "change": self.mongodb.changes.len() as i32}))
            }
            (_, Step::Overflow(id)) => {
                self.perform(&Step::Write(*id));
                self.mongodb.oplog_start = self.mongodb.changes.len();
            }
        }
    }
}

impl Model for Server {
    type Call = Call;
    type Reply = Reply;

    fn execute(&mut self, _: &Origin, call: Call) -> Result<Reply, CallError> {
        if let Some(call) = call.get() {
            return Ok(Reply::new(self.mongodb.execute(call)));
        }

        call.get().into_iter().for_each(|step| self.perform(step));
        let result = call.get().map_or(Ok(Reply::new(())), |call| self.mqtt.execute(call));
        while self.unpublished > 0 && self.mqtt.unacknowledged().is_some() {
            self.unpublished -= 1;
            self.mqtt.publish(&Message {
                topic: "numbers".into(),
                payload: self.mqtt.published.len().to_string().into(),
                qos: 1,
                ..Message::default()
            });
        }
        result
    }
}
