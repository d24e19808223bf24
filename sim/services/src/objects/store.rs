//! An object store with faults of its own, besides those of the workers' connections.
//!
//! It has no clock, so its faults are counted in requests.

use std::ops::Range;

use klamm_connect_api::{Call, Reply};
use klamm_connect_objects::calls::ObjectCall;
use klamm_connect_objects::model::Bucket;
use klamm_service::{CallError, Rng};
use klamm_sim_host::{Draw, Model, Origin};

/// The text of the store's own errors.
const UNAVAILABLE: &str = "the object store is unavailable";
/// No fault begins after this many requests.
const FAULTY_REQUESTS: u32 = 400;

#[derive(Debug)]
pub(super) struct ObjectStore {
    bucket: Bucket,
    rng: Rng,
    requests: u32,
    /// A request at the start of a restart is executed without a reply. The others in its range are refused.
    restarts: Vec<Range<u32>>,
    /// Of this many requests, one has no reply.
    lost_one_in: u64,
    /// Requests that have failed for their caller, each with the request before which it is executed.
    late: Vec<(u32, ObjectCall)>,
}

impl ObjectStore {
    pub(super) fn new(draw: &mut Draw) -> Self {
        let restarts = (0..draw.between(0, 3)).map(|_| {
            let start = draw.between(1, FAULTY_REQUESTS);
            start..start + draw.between(1, 8)
        });
        Self {
            bucket: Bucket::default(),
            restarts: restarts.collect(),
            rng: Rng::new(draw.between(0, u32::MAX - 1).into()),
            requests: 0,
            lost_one_in: *draw.random.pick(&[6, 20, 1_000]),
            late: Vec::new(),
        }
    }

    pub(super) fn bucket(&self) -> &Bucket {
        &self.bucket
    }

    /// The bucket once all late requests have been executed.
    pub(super) fn final_bucket(&self) -> Bucket {
        let mut bucket = self.bucket.clone();
        self.late.iter().for_each(|(_, call)| drop(bucket.execute(call)));
        bucket
    }

    fn request(&mut self, call: &ObjectCall) -> Result<Reply, CallError> {
        self.requests += 1;
        let restart = self.restarts.iter().find(|restart| restart.contains(&self.requests));
        if restart.is_some_and(|restart| restart.start < self.requests) {
            return Err(CallError::NotSent(UNAVAILABLE.into()));
        }
        let due = self.late.extract_if(.., |(at, _)| *at <= self.requests);
        due.for_each(|(_, call)| drop(self.bucket.execute(&call)));

        let is_lost = self.requests <= FAULTY_REQUESTS && self.rng.below(self.lost_one_in) == 0;
        match self.rng.below(3) {
            _ if !is_lost && restart.is_none() => return self.bucket.execute(call).map(Reply::new),
            0 if is_lost => self.late.push((self.requests + 1 + self.rng.below(60) as u32, call.clone())),
            1 if is_lost => {}
            _ => drop(self.bucket.execute(call)),
        }
        Err(CallError::Unknown(UNAVAILABLE.into()))
    }
}

impl Model for ObjectStore {
    type Call = Call;
    type Reply = Reply;

    fn execute(&mut self, _: &Origin, call: Call) -> Result<Reply, CallError> {
        match call.get().expect("only the sink makes calls") {
            request @ ObjectCall::Request(..) => self.request(request),
            local => self.bucket.execute(local).map(Reply::new),
        }
    }

    fn is_local(call: &Call) -> bool {
        !matches!(call.get(), Some(ObjectCall::Request(..)))
    }
}
