//! Functions by name, each with its overloads.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use klamm_schema::Value;
use klamm_sql_syntax::SqlError;

use super::call::{Aggregate, Args, Call, Scalar, TableFunction};
use super::signature::Signature;
use crate::context::{Context, EvalError};

/// The functions that statements can call.
#[derive(Clone, Debug, Default)]
pub struct Registry {
    functions: BTreeMap<&'static str, Function>,
}

impl Registry {
    /// Adds a function.
    ///
    /// # Panics
    /// If the name is taken, or the overloads are missing or of different kinds.
    pub fn add(&mut self, function: Function) {
        let name = function.name;
        assert!(function.overloads.iter().all(|it| it.kind() == function.kind()), "{name} mixes kinds");
        assert!(!function.overloads.is_empty(), "{name} has no overload");
        assert!(self.functions.insert(name, function).is_none(), "{name} is registered twice");
    }

    /// The function with this name, which must be in upper case.
    pub fn get(&self, name: &str) -> Option<&Function> {
        self.functions.get(name)
    }

    /// The kind of the function with this name, which must be in upper case.
    pub fn kind(&self, name: &str) -> Option<FunctionKind> {
        self.get(name).map(Function::kind)
    }

    /// All functions, ordered by name.
    pub fn iter(&self) -> impl Iterator<Item = &Function> {
        self.functions.values()
    }
}

/// How a function maps rows to results.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FunctionKind {
    /// One value for each row.
    Scalar,
    /// One value for a group of rows.
    Aggregate,
    /// Any number of values for each row.
    Table,
}

impl FunctionKind {
    /// The name in `SHOW FUNCTIONS`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Scalar => "SCALAR",
            Self::Aggregate => "AGGREGATE",
            Self::Table => "TABLE",
        }
    }
}

/// A function with its documentation.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Function {
    /// The name, in upper case.
    pub name: &'static str,
    /// The category in `SHOW FUNCTIONS`, such as `STRING`.
    pub category: &'static str,
    /// What it does.
    pub description: &'static str,
    /// Expressions with their results, for the reference.
    pub examples: Vec<(&'static str, &'static str)>,
    /// The overloads, all of one kind.
    pub overloads: Vec<Overload>,
}

impl Function {
    /// A function that has no overloads yet.
    pub fn new(name: &'static str, category: &'static str, description: &'static str) -> Self {
        Self { name, category, description, examples: Vec::new(), overloads: Vec::new() }
    }

    /// Adds an overload.
    pub fn with(mut self, overload: Overload) -> Self {
        self.overloads.push(overload);
        self
    }

    /// Adds an example.
    pub fn example(mut self, expression: &'static str, result: &'static str) -> Self {
        self.examples.push((expression, result));
        self
    }

    /// The kind of its overloads.
    pub fn kind(&self) -> FunctionKind {
        self.overloads.first().map_or(FunctionKind::Scalar, Overload::kind)
    }
}

pub(crate) type Bind<T> = Arc<dyn Fn(&mut Call<'_>) -> Result<Arc<T>, SqlError> + Send + Sync>;

/// Creates the implementation for a call.
#[derive(Clone)]
pub(crate) enum Binder {
    Scalar(Bind<dyn Scalar>),
    Aggregate(Bind<dyn Aggregate>),
    Table(Bind<dyn TableFunction>),
}

/// A signature with its implementation.
///
/// The constructors take the signature as text, see [`Signature`], and panic if it is malformed. A binder runs once for each
/// call in a statement. It can prepare constant arguments, set the result type, or reject the statement.
#[derive(Clone)]
pub struct Overload {
    /// The parameters and the result.
    pub signature: Signature,
    pub(crate) binder: Binder,
    pub(crate) accepts_nulls: bool,
}

impl Overload {
    /// A scalar function that needs no binder. It is not called if an argument is NULL, see [`Overload::accept_nulls`].
    pub fn scalar(
        signature: &str,
        call: impl Fn(Args<'_>, &mut dyn Context) -> Result<Value, EvalError> + Send + Sync + 'static,
    ) -> Self {
        let scalar: Arc<dyn Scalar> = Arc::new(call);
        Self::bound_scalar(signature, move |_| Ok(scalar.clone()))
    }

    /// A scalar function with a binder. It is not called if an argument is NULL, see [`Overload::accept_nulls`].
    pub fn bound_scalar(
        signature: &str,
        bind: impl Fn(&mut Call<'_>) -> Result<Arc<dyn Scalar>, SqlError> + Send + Sync + 'static,
    ) -> Self {
        Self::new(signature, Binder::Scalar(Arc::new(bind)))
    }

    /// An aggregate function.
    pub fn aggregate(
        signature: &str,
        bind: impl Fn(&mut Call<'_>) -> Result<Arc<dyn Aggregate>, SqlError> + Send + Sync + 'static,
    ) -> Self {
        Self::new(signature, Binder::Aggregate(Arc::new(bind)))
    }

    /// A table function. It is also called with NULL arguments.
    pub fn table(
        signature: &str,
        bind: impl Fn(&mut Call<'_>) -> Result<Arc<dyn TableFunction>, SqlError> + Send + Sync + 'static,
    ) -> Self {
        Self::new(signature, Binder::Table(Arc::new(bind)))
    }

    /// Calls a scalar function also with NULL arguments, instead of returning NULL.
    pub fn accept_nulls(mut self) -> Self {
        self.accepts_nulls = true;
        self
    }

    /// The kind.
    pub fn kind(&self) -> FunctionKind {
        match self.binder {
            Binder::Scalar(_) => FunctionKind::Scalar,
            Binder::Aggregate(_) => FunctionKind::Aggregate,
            Binder::Table(_) => FunctionKind::Table,
        }
    }

    fn new(text: &str, binder: Binder) -> Self {
        let signature = Signature::parse(text).unwrap_or_else(|| panic!("malformed signature: {text}"));
        Self { signature, binder, accepts_nulls: false }
    }
}

impl fmt::Debug for Overload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.signature)
    }
}
