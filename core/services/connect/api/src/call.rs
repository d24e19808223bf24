//! Calls to external systems.
//!
//! A worker runs connectors of any crate, so calls are typed by the connector that makes them. `klamm-connectors` executes the
//! built-in ones, and the simulator has models.

use std::any::Any;
use std::fmt::Debug;
use std::sync::Arc;

/// The context of a connector or task.
pub type Cx<'a> = klamm_service::Cx<'a, Call>;
/// The input of a connector or task.
pub type Input = klamm_service::Input<Reply>;
/// A request to an external system.
pub type Call = Payload;
/// The result of a [`Call`].
pub type Reply = Payload;

/// An immutable value of any type.
#[derive(Clone, Debug)]
pub struct Payload(Arc<dyn Content>);

trait Content: Any + Debug + Send + Sync {}

impl<T: Any + Debug + Send + Sync> Content for T {}

impl Payload {
    /// Wraps a value.
    pub fn new(value: impl Any + Debug + Send + Sync) -> Self {
        Self(Arc::new(value))
    }

    /// The value, if it has the type `T`.
    pub fn get<T: Any>(&self) -> Option<&T> {
        (&*self.0 as &dyn Any).downcast_ref()
    }
}
