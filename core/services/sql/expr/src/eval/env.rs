//! The values that an expression can refer to, and the work that its lambdas may still do.

use std::cell::Cell;

use klamm_schema::Value;

use crate::context::EvalError;

pub(super) static NULL: Value = Value::Null;

/// The steps of all lambdas in one evaluation. They are the only loops in an expression, and nesting multiplies their work.
const STEPS_MAX: usize = if cfg!(test) { 100_000 } else { 20_000_000 };
/// The bytes of a string that count as one step.
const STEP_BYTES: usize = 16;

/// The steps that an evaluation has taken.
pub(super) type Steps = Cell<usize>;

#[derive(Clone, Copy)]
pub(super) struct Env<'a> {
    row: &'a [Value],
    /// The parameters of the innermost lambda.
    params: &'a [&'a Value],
    /// The surroundings of the innermost lambda.
    outer: Option<&'a Self>,
    steps: &'a Steps,
}

impl<'a> Env<'a> {
    pub(super) fn new(row: &'a [Value], steps: &'a Steps) -> Self {
        Self { row, params: &[], outer: None, steps }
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

    #[inline]
    pub(super) fn is_in_lambda(&self) -> bool {
        self.outer.is_some()
    }

    /// Counts a value that a lambda reads or computes, with all that it contains.
    pub(super) fn charge(&self, value: &Value) -> Result<(), EvalError> {
        let bytes = match value {
            Value::String(text) => text.len(),
            Value::Bytes(bytes) => bytes.len(),
            _ => 0,
        };
        self.steps.set(self.steps.get().saturating_add(1 + bytes / STEP_BYTES));
        if self.steps.get() > STEPS_MAX {
            return Err(EvalError::new(format!("The lambdas need more than the limit of {STEPS_MAX} steps")));
        }
        match value {
            Value::Array(parts) | Value::Struct(parts) => parts.iter().try_for_each(|part| self.charge(part)),
            Value::Map(entries) => {
                entries.iter().try_for_each(|(key, value)| self.charge(key).and(self.charge(value)))
            }
            _ => Ok(()),
        }
    }
}
