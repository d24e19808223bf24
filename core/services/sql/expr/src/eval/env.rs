//! The values that an expression can refer to, and its budget.

use klamm_schema::Value;

use crate::budget::Budget;

pub(super) static NULL: Value = Value::Null;

#[derive(Clone, Copy)]
pub(super) struct Env<'a> {
    row: &'a [Value],
    /// The parameters of the innermost lambda.
    params: &'a [&'a Value],
    /// The surroundings of the innermost lambda.
    outer: Option<&'a Self>,
    pub(super) budget: &'a Budget,
}

impl<'a> Env<'a> {
    /// The environment of a whole expression.
    #[inline]
    pub(super) fn new(row: &'a [Value], budget: &'a Budget) -> Self {
        budget.begin_expression();
        Self { row, params: &[], outer: None, budget }
    }

    /// The environment of a lambda's body.
    pub(super) fn with_params(&'a self, params: &'a [&'a Value]) -> Self {
        Self { params, outer: Some(self), ..*self }
    }

    #[inline]
    pub(super) fn column(&self, index: usize) -> &'a Value {
        self.row.get(index).unwrap_or(&NULL)
    }

    pub(super) fn param(&self, up: usize, index: usize) -> &'a Value {
        let env = (0..up).try_fold(*self, |env, _| env.outer.copied());
        env.and_then(|env| env.params.get(index).copied()).unwrap_or(&NULL)
    }
}
