//! Passing arguments and lambdas to functions.

use std::borrow::Cow;

use klamm_schema::Value;

use super::env::{Env, NULL};
use super::node::Node;
use crate::context::{Context, EvalError};
use crate::function::{Args, Lambda, Scalar};

/// Calls with up to this many arguments need no allocation.
const INLINE_ARGS: usize = 4;

/// Evaluates the arguments and passes them on.
pub(super) fn with_args<T>(
    nodes: &[Node],
    env: &Env<'_>,
    cx: &mut dyn Context,
    call: impl FnOnce(Args<'_>, &mut dyn Context) -> Result<T, EvalError>,
) -> Result<T, EvalError> {
    let lambdas = Lambdas { nodes, env };
    if nodes.len() > INLINE_ARGS {
        let values = nodes.iter().map(|node| node.eval(env, cx)).collect::<Result<Vec<_>, _>>()?;
        let values: Vec<_> = values.iter().map(Cow::as_ref).collect();
        return call(Args::with_lambdas(&values, &lambdas).within(env.budget), cx);
    }
    let mut values: [_; INLINE_ARGS] = std::array::from_fn(|_| Cow::Borrowed(&NULL));
    for (value, node) in values.iter_mut().zip(nodes) {
        *value = node.eval(env, cx)?;
    }
    call(
        Args::with_lambdas(&values.each_ref().map(Cow::as_ref)[..nodes.len()], &lambdas).within(env.budget),
        cx,
    )
}

pub(super) fn call_scalar(
    function: &dyn Scalar,
    args: Args<'_>,
    accepts_nulls: bool,
    cx: &mut dyn Context,
) -> Result<Value, EvalError> {
    if !accepts_nulls && args.values().iter().any(|value| value.is_null()) {
        return Ok(Value::Null);
    }
    function.call(args, cx)
}

struct Lambdas<'a> {
    nodes: &'a [Node],
    env: &'a Env<'a>,
}

impl Lambda for Lambdas<'_> {
    fn apply(&self, index: usize, params: &[&Value], cx: &mut dyn Context) -> Result<Value, EvalError> {
        let Some(Node::Lambda(body)) = self.nodes.get(index) else {
            return Err(EvalError::new("The argument is not a lambda"));
        };
        body.eval_owned(&self.env.with_params(params), cx)
    }
}
