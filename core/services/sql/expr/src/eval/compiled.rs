//! The results of compilation. Cloning them is cheap.

use std::fmt;
use std::sync::Arc;

use klamm_schema::Value;
use klamm_sql_syntax::SqlType;

use super::call::with_args;
use super::env::Env;
use super::node::Node;
use crate::budget::{Budget, Size};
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
        self.eval_within(row, &Budget::default(), cx)
    }

    /// The value for a row, or the failure. Failures that make only a part NULL are still reported to the context.
    pub fn try_eval(&self, row: &[Value], cx: &mut dyn Context) -> Result<Value, EvalError> {
        self.try_eval_within(row, &Budget::default(), cx)
    }

    /// Whether a predicate is true for a row. A failure is reported to the context, and counts as false.
    pub fn test(&self, row: &[Value], cx: &mut dyn Context) -> bool {
        self.test_within(row, &Budget::default(), cx)
    }

    /// [`Self::eval`] with the budget of a record.
    #[doc(hidden)]
    pub fn eval_within(&self, row: &[Value], budget: &Budget, cx: &mut dyn Context) -> Value {
        self.node.eval_owned_or_null(&Env::new(row, budget), cx)
    }

    /// [`Self::try_eval`] with the budget of a record.
    #[doc(hidden)]
    pub fn try_eval_within(
        &self,
        row: &[Value],
        budget: &Budget,
        cx: &mut dyn Context,
    ) -> Result<Value, EvalError> {
        self.node.eval_owned(&Env::new(row, budget), cx)
    }

    /// [`Self::test`] with the budget of a record.
    #[doc(hidden)]
    pub fn test_within(&self, row: &[Value], budget: &Budget, cx: &mut dyn Context) -> bool {
        let truth = self.node.truth(&Env::new(row, budget), cx);
        truth.map_err(|error| budget.report(cx, error)) == Ok(Some(true))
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
        with_args(&self.args, &Env::new(row, &Budget::default()), cx, |args, _| {
            self.function.add(state, args)
        })
    }

    /// Removes a row that was added before.
    pub fn undo(&self, state: &mut Value, row: &[Value], cx: &mut dyn Context) -> Result<(), EvalError> {
        with_args(&self.args, &Env::new(row, &Budget::default()), cx, |args, _| {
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
        self.eval_within(row, &Budget::default(), cx)
    }

    /// [`Self::eval`] with the budget of a record.
    #[doc(hidden)]
    pub fn eval_within(&self, row: &[Value], budget: &Budget, cx: &mut dyn Context) -> Vec<Value> {
        let call = |args: Args<'_>, cx: &mut dyn Context| self.function.call(args, cx);
        let before = budget.held_bytes();
        let values = with_args(&self.args, &Env::new(row, budget), cx, call);
        budget.release_to(before);

        let counted = values.and_then(|values| {
            let size = Size::of_all(&values);
            budget.charge(size.steps).and_then(|()| budget.hold(size.bytes)).map(|()| values)
        });
        counted.map_err(|error| budget.report(cx, error)).unwrap_or_default()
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
