//! The only code of the host that is compiled for each service. Everything else reaches a service through [`Machine`].

use std::any::Any;
use std::pin::Pin;
use std::sync::Arc;

use klamm_service::access::Guarded;
use klamm_service::{CallError, Cx, Effect, Environment, Input, Instance, Metrics, Rng, Service, Timestamp};

use crate::effects::{Ended, Performer};

/// The result of a call: an `S::Reply`.
pub(crate) type Reply = Box<dyn Any + Send>;
/// A call that starts when it is first polled.
pub(crate) type Call = Pin<Box<dyn Future<Output = Result<Reply, CallError>> + Send>>;
pub(crate) type Create<S> = dyn Fn(&mut Cx<'_, <S as Service>::Call>) -> S + Send + Sync;
pub(crate) type Execute<S> = dyn Fn(<S as Service>::Call) -> Call + Send + Sync;
pub(crate) type Visit<S> = Box<dyn FnOnce(&mut S, &mut Cx<'_, <S as Service>::Call>) + Send>;
/// Creates the service of one task, and performs the effects of that.
pub(crate) type Factory =
    dyn Fn(Instance, Rng, &mut Performer) -> Result<Box<dyn Machine>, Ended> + Send + Sync;

/// A [`Service`] without its types.
pub(crate) trait Machine {
    /// Handles an input, and performs its effects.
    fn deliver(&mut self, performer: &mut Performer, input: Input<Reply>) -> Result<(), Ended>;

    /// Calls a [`Visit`], and performs its effects. One for another type of service is dropped.
    fn visit(&mut self, performer: &mut Performer, visit: Box<dyn Any + Send>) -> Result<(), Ended>;

    fn next_deadline(&self) -> Option<Timestamp>;

    fn is_ready(&self) -> bool;

    fn metrics(&self, into: &mut Metrics);
}

struct Typed<S: Service> {
    service: Guarded<S>,
    environment: Environment<S::Call>,
    execute: Arc<Execute<S>>,
}

pub(crate) fn factory<S: Service>(create: Arc<Create<S>>, execute: Arc<Execute<S>>) -> Box<Factory> {
    Box::new(move |instance, rng, performer| {
        let mut environment = Environment::new(instance, rng);
        let cx = &mut environment.cx(performer.now(), &mut *performer.store);
        let service = create(cx);
        let service = Guarded::new(cx, performer.shared.access.clone(), service);

        let mut typed = Typed { service, environment, execute: execute.clone() };
        typed.perform(performer)?;
        Ok(Box::new(typed))
    })
}

impl<S: Service> Typed<S> {
    fn perform(&mut self, performer: &mut Performer) -> Result<(), Ended> {
        for effect in self.environment.take_effects() {
            performer.perform(match effect {
                Effect::OpenClient(id, spec) => Effect::OpenClient(id, spec),
                Effect::Kafka(id, effect) => Effect::Kafka(id, effect),
                Effect::CloseClient(id) => Effect::CloseClient(id),
                Effect::DefineCluster(id, properties) => Effect::DefineCluster(id, properties),
                Effect::ReleaseCluster(id) => Effect::ReleaseCluster(id),
                Effect::Http(id, effect) => Effect::Http(id, effect),
                Effect::Call(id, call) => Effect::Call(id, (self.execute)(call)),
                Effect::Cancel(id) => Effect::Cancel(id),
                Effect::Message(task, message) => Effect::Message(task, message),
                Effect::Observe(event) => Effect::Observe(event),
                Effect::Halt(halt) => Effect::Halt(halt),
                _ => return Err(Ended::unknown_effect()),
            })?;
        }
        Ok(())
    }
}

impl<S: Service> Machine for Typed<S> {
    fn deliver(&mut self, performer: &mut Performer, input: Input<Reply>) -> Result<(), Ended> {
        let typed =
            |reply: Reply| *reply.downcast::<S::Reply>().expect("the executor belongs to this service");
        let input = match input {
            Input::Start => Input::Start,
            Input::Wake => Input::Wake,
            Input::Drain => Input::Drain,
            Input::Stop => Input::Stop,
            Input::Kafka(id, input) => Input::Kafka(id, input),
            Input::Http(id, part) => Input::Http(id, part),
            Input::Reply(id, result) => Input::Reply(id, result.map(typed)),
            Input::Message(from, message) => Input::Message(from, message),
            Input::Cluster(id, result) => Input::Cluster(id, result),
            _ => unreachable!("the host creates no other input"),
        };

        self.service.handle(&mut self.environment.cx(performer.now(), &mut *performer.store), input);
        self.perform(performer)
    }

    fn visit(&mut self, performer: &mut Performer, visit: Box<dyn Any + Send>) -> Result<(), Ended> {
        let Ok(visit) = visit.downcast::<Visit<S>>() else { return Ok(()) };
        visit(&mut self.service.service, &mut self.environment.cx(performer.now(), &mut *performer.store));
        self.perform(performer)
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.service.next_deadline()
    }

    fn is_ready(&self) -> bool {
        self.service.is_ready()
    }

    fn metrics(&self, into: &mut Metrics) {
        self.service.metrics(into);
    }
}
