//! Shorthands for defining functions that need neither the clock nor random numbers.

use std::borrow::Cow;
use std::sync::Arc;

use klamm_schema::Value;
use klamm_sql_expr::{Aggregate, Args, Call, Context, EvalError, Function, Overload, Scalar};
use klamm_sql_syntax::SqlError;

use crate::limits;
use crate::values::Typed;

/// A result, or the reason why it is NULL, for the processing log.
pub(crate) type Outcome = Result<Value, String>;
/// Prepares one call of a scalar function.
pub(crate) type Bound = Result<Arc<dyn Scalar>, SqlError>;
/// Prepares one call of an aggregate function.
pub(crate) type BoundAggregate = Result<Arc<dyn Aggregate>, SqlError>;

/// Each method adds overloads that share an implementation.
pub(crate) trait Define: Sized {
    /// The result is NULL if an argument is.
    fn strict(self, signatures: &[&str], call: fn(Args<'_>) -> Outcome) -> Self;
    /// The implementation handles NULL arguments.
    fn nullable(self, signatures: &[&str], call: fn(Args<'_>) -> Outcome) -> Self;
    /// Like `strict`, with a step that runs once for each call in a statement.
    fn bound(self, signatures: &[&str], bind: fn(&mut Call<'_>) -> Bound) -> Self;
    fn aggregate(self, signatures: &[impl AsRef<str>], bind: fn(&mut Call<'_>) -> BoundAggregate) -> Self;
}

impl Define for Function {
    fn strict(self, signatures: &[&str], call: fn(Args<'_>) -> Outcome) -> Self {
        signatures.iter().map(|it| plain(it, call)).fold(self, Self::with)
    }

    fn nullable(self, signatures: &[&str], call: fn(Args<'_>) -> Outcome) -> Self {
        signatures.iter().map(|it| plain(it, call).accept_nulls()).fold(self, Self::with)
    }

    fn bound(self, signatures: &[&str], bind: fn(&mut Call<'_>) -> Bound) -> Self {
        signatures.iter().map(|it| Overload::bound_scalar(it, bind)).fold(self, Self::with)
    }

    fn aggregate(self, signatures: &[impl AsRef<str>], bind: fn(&mut Call<'_>) -> BoundAggregate) -> Self {
        signatures.iter().map(|it| Overload::aggregate(it.as_ref(), bind)).fold(self, Self::with)
    }
}

fn plain(signature: &str, call: fn(Args<'_>) -> Outcome) -> Overload {
    Overload::bound_scalar(signature, move |_| implementation(call))
}

/// The result of a binder.
pub(crate) fn implementation(call: impl Fn(Args<'_>) -> Outcome + Send + Sync + 'static) -> Bound {
    Ok(Arc::new(move |args: Args<'_>, _: &mut dyn Context| call(args).map_err(EvalError::new)))
}

/// A string argument that is compiled before use, such as a pattern: once if it is a literal, else for each row.
///
/// As in ksqlDB, an invalid literal does not reject the statement; it is an error for each row.
pub(crate) struct Prepared<T> {
    index: usize,
    compile: fn(&str) -> Result<T, String>,
    constant: Option<Result<T, String>>,
}

impl<T: Clone> Prepared<T> {
    pub(crate) fn new(call: &Call<'_>, index: usize, compile: fn(&str) -> Result<T, String>) -> Self {
        Self { index, compile, constant: call.constant(index).map(|text| compile(text.text())) }
    }

    /// For an optional argument.
    pub(crate) fn with_default(
        call: &Call<'_>,
        index: usize,
        compile: fn(&str) -> Result<T, String>,
        default: &str,
    ) -> Self {
        if index < call.types.len() {
            return Self::new(call, index, compile);
        }
        Self { index, compile, constant: Some(compile(default)) }
    }

    pub(crate) fn get(&self, args: Args<'_>) -> Result<Cow<'_, T>, String> {
        match &self.constant {
            Some(constant) => constant.as_ref().map(Cow::Borrowed).map_err(String::clone),
            None => {
                let text = args[self.index].text();
                limits::charge(args, text.len())?;
                (self.compile)(text).map(Cow::Owned)
            }
        }
    }
}
