//! Models of external systems, which execute the typed calls of services.

use std::cell::{Ref, RefCell};
use std::rc::Rc;

use klamm_service::CallError;

use crate::checker::Origin;

/// An external system, or a slow computation. The host adds the delays and the failures of the network: a call may be executed
/// and still end with [`CallError::Unknown`], or be executed after that.
pub trait Model: 'static {
    /// As [`Service::Call`](klamm_service::Service::Call). Its `Debug` output is hashed, so it must be deterministic.
    type Call;
    /// As [`Service::Reply`](klamm_service::Service::Reply). The same holds for its `Debug` output.
    type Reply;

    /// Executes a call, atomically.
    ///
    /// # Errors
    /// The system rejects the call.
    fn execute(&mut self, caller: &Origin, call: Self::Call) -> Result<Self::Reply, CallError>;

    /// Whether the call is a computation inside the process, which no network fault affects.
    fn is_local(_call: &Self::Call) -> bool {
        false
    }
}

/// The model for a service without calls.
impl Model for () {
    type Call = ();
    type Reply = ();

    fn execute(&mut self, _: &Origin, (): ()) -> Result<(), CallError> {
        Ok(())
    }
}

/// One instance of a model, shared by the processes and the checker of a run.
#[derive(Debug, Default)]
pub struct External<M>(pub(crate) Rc<RefCell<M>>);

impl<M> External<M> {
    /// Shares a model.
    pub fn new(model: M) -> Self {
        Self(Rc::new(RefCell::new(model)))
    }

    /// Its current state.
    pub fn state(&self) -> Ref<'_, M> {
        self.0.borrow()
    }
}

impl<M> Clone for External<M> {
    fn clone(&self) -> Self {
        Self(Rc::clone(&self.0))
    }
}
