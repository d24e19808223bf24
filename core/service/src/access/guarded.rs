//! A service behind its gate.

use super::AccessConfig;
use super::gate::Gate;
use crate::{Cx, Halt, Input, Metrics, RequestHead, Route, Service, Timestamp, earliest};

/// What a host runs. Without a configuration it is the service alone.
#[derive(Clone, Debug)]
pub struct Guarded<S: Service> {
    /// The service.
    pub service: S,
    gate: Option<Box<Gate>>,
    /// The service gets no input before the first ACLs are read, so it never runs a user's work unchecked.
    backlog: Option<Vec<Input<S::Reply>>>,
}

impl<S: Service> Guarded<S> {
    /// Puts a new service behind a gate.
    pub fn new(cx: &mut Cx<'_, S::Call>, config: Option<AccessConfig>, service: S) -> Self {
        let backlog = config.as_ref().is_some_and(|config| config.is_enforced).then(Vec::new);
        Self { service, gate: config.map(|config| Box::new(Gate::new(cx, config))), backlog }
    }
}

impl<S: Service> Service for Guarded<S> {
    type Call = S::Call;
    type Reply = S::Reply;

    fn handle(&mut self, cx: &mut Cx<'_, S::Call>, input: Input<S::Reply>) {
        let Self { service, gate: Some(gate), backlog } = self else { return self.service.handle(cx, input) };
        let input = gate.before(cx, input, &|head| service.access(head));

        cx.acls = gate.view();
        if let (Some(backlog), None) = (backlog.as_mut(), &cx.acls) {
            return match input {
                Some(Input::Stop) => cx.halt(Halt::Done),
                None | Some(Input::Wake) => {}
                Some(input) => backlog.push(input),
            };
        }

        let mut inputs = backlog.take().into_iter().flatten().chain(input);
        while let Some(input) = inputs.next().or_else(|| gate.next_part(cx)) {
            let first = cx.effects.len();
            service.handle(cx, input);
            gate.after(cx, first);
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        let own = self.service.next_deadline().filter(|_| self.backlog.is_none());
        earliest([own, self.gate.as_ref().and_then(|gate| gate.next_deadline())])
    }

    fn is_ready(&self) -> bool {
        self.backlog.is_none() && self.service.is_ready()
    }

    fn metrics(&self, into: &mut Metrics) {
        self.service.metrics(into);
        self.gate.iter().for_each(|gate| gate.metrics(into));
    }

    fn route(request: &RequestHead, tasks: usize) -> Route {
        S::route(request, tasks)
    }
}
