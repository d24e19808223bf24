//! What a function implements, and what it is given when it is bound and when it is called.

use std::collections::BTreeMap;
use std::ops::Index;

use klamm_schema::Value;
use klamm_sql_syntax::SqlType;

use crate::budget::{Budget, Size};
use crate::context::{Context, EvalError};

/// The settings of a query by name, such as `ksql.functions.collect_list.limit`.
pub type Settings = BTreeMap<String, String>;

/// A call in a statement, after its overload was chosen. Binding turns it into an implementation, once for each query.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Call<'a> {
    /// The type of each argument after widening. `None` for a lambda, and for a NULL literal whose parameter leaves it open.
    pub types: Vec<Option<SqlType>>,
    /// The value of each argument that is a literal (after widening) or an interval unit.
    pub constants: Vec<Option<Value>>,
    /// The type of the result; for a table function, of one row. It is prefilled if the signature determines it. Otherwise
    /// (DECIMAL, STRUCT, ANY) the binder must set it.
    pub returns: Option<SqlType>,
    /// The settings of the query.
    pub settings: &'a Settings,
}

impl Call<'_> {
    /// The type of an argument, if there is such an argument and it has one.
    pub fn ty(&self, index: usize) -> Option<&SqlType> {
        self.types.get(index)?.as_ref()
    }

    /// The value of an argument, if there is such an argument and it is a literal.
    pub fn constant(&self, index: usize) -> Option<&Value> {
        self.constants.get(index)?.as_ref()
    }
}

/// The arguments of one call: `args[0]` is a [`Value`] of the parameter's type, or NULL.
///
/// Variadic arguments follow each other. An interval unit is its length in milliseconds, as `Int64`. The position of a lambda
/// holds a placeholder; use [`Args::apply`].
#[derive(Clone, Copy)]
pub struct Args<'a> {
    values: &'a [&'a Value],
    lambdas: Option<&'a dyn Lambda>,
    budget: Option<&'a Budget>,
}

/// Evaluates the lambdas among the arguments of a call.
pub trait Lambda {
    /// Applies the lambda at position `index` to the parameters.
    fn apply(&self, index: usize, params: &[&Value], cx: &mut dyn Context) -> Result<Value, EvalError>;
}

impl<'a> Args<'a> {
    /// Arguments without lambdas.
    pub fn new(values: &'a [&'a Value]) -> Self {
        Self { values, lambdas: None, budget: None }
    }

    /// Arguments of which some are lambdas.
    pub fn with_lambdas(values: &'a [&'a Value], lambdas: &'a dyn Lambda) -> Self {
        Self { values, lambdas: Some(lambdas), budget: None }
    }

    pub(crate) fn within(self, budget: &'a Budget) -> Self {
        Self { budget: Some(budget), ..self }
    }

    /// Counts work beyond reading the arguments and building the result once.
    #[doc(hidden)]
    pub fn charge(&self, steps: usize) -> Result<(), EvalError> {
        self.budget.map_or(Ok(()), |budget| budget.charge(steps))
    }

    /// Drops a result of [`Args::apply`], whose memory then no longer counts.
    #[doc(hidden)]
    pub fn release(&self, result: Value) {
        if let Some(budget) = self.budget {
            budget.release_to(budget.held_bytes().saturating_sub(Size::of(&result).bytes));
        }
    }

    /// All values.
    pub fn values(&self) -> &'a [&'a Value] {
        self.values
    }

    /// The value at a position, if the call has that many arguments.
    pub fn get(&self, index: usize) -> Option<&'a Value> {
        self.values.get(index).copied()
    }

    /// Applies the lambda that is the argument at `index`.
    pub fn apply(&self, index: usize, params: &[&Value], cx: &mut dyn Context) -> Result<Value, EvalError> {
        self.lambdas.ok_or_else(|| EvalError::new("The argument is not a lambda"))?.apply(index, params, cx)
    }
}

impl Index<usize> for Args<'_> {
    type Output = Value;

    fn index(&self, index: usize) -> &Value {
        self.values[index]
    }
}

/// A bound scalar function. Closures and plain functions of this shape implement it.
pub trait Scalar: Send + Sync {
    /// Computes the result. An error is reported to the processing log, and the result is NULL.
    fn call(&self, args: Args<'_>, cx: &mut dyn Context) -> Result<Value, EvalError>;
}

impl<F> Scalar for F
where
    F: Fn(Args<'_>, &mut dyn Context) -> Result<Value, EvalError> + Send + Sync,
{
    fn call(&self, args: Args<'_>, cx: &mut dyn Context) -> Result<Value, EvalError> {
        self(args, cx)
    }
}

/// A bound table function. Closures and plain functions of this shape implement it.
pub trait TableFunction: Send + Sync {
    /// Computes one value for each output row. An error is reported to the processing log, and there are no rows.
    fn call(&self, args: Args<'_>, cx: &mut dyn Context) -> Result<Vec<Value>, EvalError>;
}

impl<F> TableFunction for F
where
    F: Fn(Args<'_>, &mut dyn Context) -> Result<Vec<Value>, EvalError> + Send + Sync,
{
    fn call(&self, args: Args<'_>, cx: &mut dyn Context) -> Result<Vec<Value>, EvalError> {
        self(args, cx)
    }
}

/// A bound aggregate function.
///
/// The state is any [`Value`], with or without a SQL type. It is stored in changelog topics, so its shape must stay readable
/// in later releases. The arguments include the constant ones, and may be NULL. **An error stops the query.**
pub trait Aggregate: Send + Sync {
    /// The state of a group without rows.
    fn initial(&self) -> Value;

    /// Adds a row.
    fn add(&self, state: &mut Value, args: Args<'_>) -> Result<(), EvalError>;

    /// Whether [`Aggregate::undo`] is implemented, so that the function can aggregate a table.
    fn can_undo(&self) -> bool {
        false
    }

    /// Removes a row that was added before.
    fn undo(&self, _state: &mut Value, _args: Args<'_>) -> Result<(), EvalError> {
        Err(EvalError::new("The function cannot aggregate a table"))
    }

    /// Adds the state of a later session.
    fn merge(&self, state: &mut Value, other: Value) -> Result<(), EvalError>;

    /// The result for a state.
    fn result(&self, state: &Value) -> Value;
}
