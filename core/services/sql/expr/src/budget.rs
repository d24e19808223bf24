//! The work and the memory that the expressions of a query may use for one record.

use std::cell::Cell;

use klamm_schema::Value;

use crate::context::{Context, EvalError};

/// The steps of one expression. This is some tenths of a second.
const EXPRESSION_STEPS_MAX: usize = if cfg!(test) { 100_000 } else { 20_000_000 };
/// The steps of all expressions. After one has used all of its own, the others can still be computed.
const RECORD_STEPS_MAX: usize = EXPRESSION_STEPS_MAX / 2 * 5;
/// The computed values that exist at the same time. Three arrays of the greatest length fit.
const MEMORY_BYTES_MAX: usize = if cfg!(test) { 1 << 20 } else { 128 << 20 };
/// The entries in the processing log. A lambda or a table function can fail for each element.
const REPORTS_MAX: usize = 1_000;

/// Counts what the evaluations for one record have used.
#[derive(Debug)]
pub struct Budget {
    steps: Cell<usize>,
    /// The count of steps at which the current expression fails.
    steps_max: Cell<usize>,
    held_bytes: Cell<usize>,
    reports: Cell<usize>,
}

impl Default for Budget {
    fn default() -> Self {
        let (steps, held_bytes, reports) = Default::default();
        Self { steps, steps_max: Cell::new(EXPRESSION_STEPS_MAX), held_bytes, reports }
    }
}

impl Budget {
    /// The bytes of a value that count as one step.
    pub const STEP_BYTES: usize = 16;

    /// The steps so far.
    pub fn steps(&self) -> usize {
        self.steps.get()
    }

    /// Counts work.
    #[inline]
    pub fn charge(&self, steps: usize) -> Result<(), EvalError> {
        self.steps.set(self.steps.get().saturating_add(steps));
        if self.steps.get() > self.steps_max.get() { Err(self.too_long()) } else { Ok(()) }
    }

    /// Counts memory, before it is allocated if possible. After an error, it does not count.
    #[inline]
    pub fn hold(&self, bytes: usize) -> Result<(), EvalError> {
        let held = self.held_bytes.get().saturating_add(bytes);
        if held > MEMORY_BYTES_MAX {
            return Err(too_large());
        }
        self.held_bytes.set(held);
        Ok(())
    }

    /// Counts a copy of some values that is about to be made, outside of any expression.
    pub fn copy<'a>(&self, values: impl IntoIterator<Item = &'a Value>) -> Result<(), EvalError> {
        self.begin_expression();
        values.into_iter().try_for_each(|value| {
            let size = Size::of(value);
            self.charge(size.steps).and_then(|()| self.hold(size.bytes))
        })
    }

    /// Passes an error to the processing log, unless the record has had too many.
    pub fn report(&self, cx: &mut dyn Context, error: EvalError) {
        match self.reports.replace(self.reports.get() + 1) {
            ..REPORTS_MAX => cx.report(error),
            REPORTS_MAX => cx.report(EvalError::new(format!(
                "The record has more than {REPORTS_MAX} errors; the others are not logged"
            ))),
            _ => {}
        }
    }

    #[inline]
    pub(crate) fn begin_expression(&self) {
        self.steps_max.set(self.steps.get().saturating_add(EXPRESSION_STEPS_MAX).min(RECORD_STEPS_MAX));
    }

    #[inline]
    pub(crate) fn held_bytes(&self) -> usize {
        self.held_bytes.get()
    }

    /// Forgets the memory that was counted since [`Self::held_bytes`] had this value.
    #[inline]
    pub(crate) fn release_to(&self, held_bytes: usize) {
        self.held_bytes.set(held_bytes);
    }

    pub(crate) fn has_omitted_reports(&self) -> bool {
        self.reports.get() > REPORTS_MAX
    }

    /// Whether the current expression has used all its steps.
    pub(crate) fn is_spent(&self) -> bool {
        self.steps.get() > self.steps_max.get()
    }

    #[cold]
    fn too_long(&self) -> EvalError {
        EvalError::new(match self.steps_max.get() {
            RECORD_STEPS_MAX => format!("The record needs more than the limit of {RECORD_STEPS_MAX} steps"),
            _ => format!("The expression needs more than the limit of {EXPRESSION_STEPS_MAX} steps"),
        })
    }
}

#[cold]
fn too_large() -> EvalError {
    EvalError::new(format!("The values for one record need more than the limit of {MEMORY_BYTES_MAX} bytes"))
}

/// The cost of a value with all that it contains. A shared string counts each time, as it does when it is written.
#[derive(Clone, Copy, Debug)]
pub struct Size {
    /// The work to read or to compute it.
    pub steps: usize,
    /// Its memory, without that of the `Value` itself.
    pub bytes: usize,
}

impl Size {
    /// Takes time in proportion to the steps.
    #[inline]
    pub fn of(value: &Value) -> Self {
        let bytes = match value {
            Value::String(text) => text.len(),
            Value::Bytes(bytes) => bytes.len(),
            Value::Decimal(number) => (number.as_bigint_and_scale().0.bits() / 8) as usize,
            Value::Array(parts) | Value::Struct(parts) => return Self::of_all(parts),
            Value::Map(entries) => return Self::of_all(entries.iter().flat_map(|(key, value)| [key, value])),
            _ => 0,
        };
        Self { steps: 1 + bytes / Budget::STEP_BYTES, bytes }
    }

    /// That of a row, or of the parts of a container.
    pub fn of_all<'a>(values: impl IntoIterator<Item = &'a Value>) -> Self {
        values.into_iter().map(Self::of).fold(Self { steps: 1, bytes: 0 }, |sum, part| Self {
            steps: sum.steps + part.steps,
            bytes: sum.bytes + part.bytes + size_of::<Value>(),
        })
    }
}
