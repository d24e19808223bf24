//! The interface of functions: their signatures, their implementations and the registry.

mod call;
mod registry;
mod resolve;
mod signature;

pub use call::{Aggregate, Args, Call, Lambda, Scalar, Settings, TableFunction};
pub(crate) use registry::{Bind, Binder};
pub use registry::{Function, FunctionKind, Overload, Registry};
pub(crate) use resolve::{ArgType, Match, resolve, widened};
pub use signature::{Param, ParamType, Signature};
