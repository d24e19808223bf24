//! The results of compilation. Cloning them is cheap.

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use klamm_schema::Value;
use klamm_sql_syntax::SqlType;

use super::call::with_args;
use super::env::{Env, Steps};
use super::node::Node;
use crate::context::{Context, EvalError};
use crate::function::{Aggregate, Args, TableFunction};

/// An expression that is ready to be evaluated. A row has the values at the positions that the scope gave.
#[derive(Clone)]
pub struct Compiled {
    pub(crate) node: Arc<Node>,
    pub(crate) ty: Option<SqlType>,
}

impl Compiled {
    /// The type. A bare NULL has none.
    pub fn ty(&self) -> Option<&SqlType> {
        self.ty.as_ref()
    }

    /// The position in the row, if the expression only reads it.
    pub fn as_slot(&self) -> Option<usize> {
        if let Node::Column(index) = *self.node { Some(index) } else { None }
    }

    /// The value for a row. A failure is reported to the context, and the value is NULL.
    pub fn eval(&self, row: &[Value], cx: &mut dyn Context) -> Value {
        self.node.eval_or_null(&Env::new(row, &Steps::default()), cx).into_owned()
    }

    /// The value for a row, or the failure. Failures that make only a part NULL are still reported to the context.
    pub fn try_eval(&self, row: &[Value], cx: &mut dyn Context) -> Result<Value, EvalError> {
        self.node.eval(&Env::new(row, &Steps::default()), cx).map(Cow::into_owned)
    }

    /// Whether a predicate is true for a row. A failure is reported to the context, and counts as false.
    pub fn test(&self, row: &[Value], cx: &mut dyn Context) -> bool {
        let truth = self.node.truth(&Env::new(row, &Steps::default()), cx);
        truth.map_err(|error| cx.report(error)) == Ok(Some(true))
    }
}

/// A call of an aggregate function. An argument that fails is reported and is NULL; an error that is returned stops the query.
#[derive(Clone)]
pub struct CompiledAggregate {
    pub(crate) function: Arc<dyn Aggregate>,
    pub(crate) args: Arc<[Node]>,
    pub(crate) ty: SqlType,
}

impl CompiledAggregate {
    /// The type of the result.
    pub fn ty(&self) -> &SqlType {
        &self.ty
    }

    /// Whether it can aggregate a table.
    pub fn can_undo(&self) -> bool {
        self.function.can_undo()
    }

    /// The state of a group without rows.
    pub fn initial(&self) -> Value {
        self.function.initial()
    }

    /// Adds a row.
    pub fn add(&self, state: &mut Value, row: &[Value], cx: &mut dyn Context) -> Result<(), EvalError> {
        with_args(&self.args, &Env::new(row, &Steps::default()), cx, |args, _| self.function.add(state, args))
    }

    /// Removes a row that was added before.
    pub fn undo(&self, state: &mut Value, row: &[Value], cx: &mut dyn Context) -> Result<(), EvalError> {
        with_args(&self.args, &Env::new(row, &Steps::default()), cx, |args, _| {
            self.function.undo(state, args)
        })
    }

    /// Adds the state of a later session.
    pub fn merge(&self, state: &mut Value, other: Value) -> Result<(), EvalError> {
        self.function.merge(state, other)
    }

    /// The result for a state.
    pub fn result(&self, state: &Value) -> Value {
        self.function.result(state)
    }
}

/// A call of a table function.
#[derive(Clone)]
pub struct CompiledTableFunction {
    pub(crate) function: Arc<dyn TableFunction>,
    pub(crate) args: Arc<[Node]>,
    pub(crate) ty: SqlType,
}

impl CompiledTableFunction {
    /// The type of each value.
    pub fn ty(&self) -> &SqlType {
        &self.ty
    }

    /// The values for a row. A failure is reported to the context, and there are none.
    pub fn eval(&self, row: &[Value], cx: &mut dyn Context) -> Vec<Value> {
        let call = |args: Args<'_>, cx: &mut dyn Context| self.function.call(args, cx);
        with_args(&self.args, &Env::new(row, &Steps::default()), cx, call)
            .map_err(|error| cx.report(error))
            .unwrap_or_default()
    }
}

macro_rules! debug_by_type {
    ($($name:ident),*) => {$(
        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.debug_struct(stringify!($name)).field("ty", &self.ty).finish_non_exhaustive()
            }
        }
    )*};
}

debug_by_type!(Compiled, CompiledAggregate, CompiledTableFunction);
