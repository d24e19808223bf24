//! Variance and correlation.

use std::array;
use std::sync::Arc;

use klamm_schema::Value;
use klamm_sql_expr::{Aggregate, Args, Function};

use super::state::{CATEGORY, Done, items_mut};
use crate::define::Define;
use crate::values::Typed;

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new(
            "STDDEV_SAMPLE",
            CATEGORY,
            "The sample standard deviation; 0.0 for fewer than two values.",
        )
        .aggregate(&["(x DOUBLE) -> DOUBLE"], |_| Ok(Arc::new(Variance { finish: f64::sqrt }))),
        Function::new(
            "STDDEV_SAMP",
            CATEGORY,
            "Despite its name, the sample variance, as in ksqlDB. See STDDEV_SAMPLE.",
        )
        .aggregate(&["(x DOUBLE) -> DOUBLE"], |_| Ok(Arc::new(Variance { finish: |variance| variance }))),
        Function::new(
            "CORRELATION",
            CATEGORY,
            "Pearson's correlation coefficient of the pairs without NULL; NaN if it is undefined.",
        )
        .aggregate(&["(x DOUBLE, y DOUBLE) -> DOUBLE"], |_| Ok(Arc::new(Correlation))),
    ]
}

fn read<const N: usize>(state: &Value) -> [f64; N] {
    array::from_fn(|index| state.items().get(index).map_or(0.0, Typed::double))
}

fn write<const N: usize>(state: &mut Value, numbers: [f64; N]) -> Done {
    items_mut(state)?.iter_mut().zip(numbers).for_each(|(field, number)| *field = Value::Float64(number));
    Ok(())
}

/// The state is a struct of doubles: the count, the sum, and the sum of squared deviations from the mean.
struct Variance {
    finish: fn(f64) -> f64,
}

impl Variance {
    /// The pairwise update of Chan, Golub and LeVeque. A negative count removes values.
    fn combine(state: &mut Value, [other_count, other_sum, other_squares]: [f64; 3]) -> Done {
        let [count, sum, squares] = read(state);
        let total = count + other_count;
        if total == 0.0 {
            return write(state, [0.0; 3]);
        }
        let (delta, weight) = (other_sum * count - sum * other_count, count * other_count * total);
        let between = if weight == 0.0 { 0.0 } else { delta * delta / weight };
        write(state, [total, sum + other_sum, squares + other_squares + between])
    }

    fn change(state: &mut Value, value: &Value, sign: f64) -> Done {
        if value.is_null() { Ok(()) } else { Self::combine(state, [sign, sign * value.double(), 0.0]) }
    }
}

impl Aggregate for Variance {
    fn initial(&self) -> Value {
        Value::Struct(vec![Value::Float64(0.0); 3])
    }

    fn add(&self, state: &mut Value, args: Args<'_>) -> Done {
        Self::change(state, &args[0], 1.0)
    }

    fn can_undo(&self) -> bool {
        true
    }

    fn undo(&self, state: &mut Value, args: Args<'_>) -> Done {
        Self::change(state, &args[0], -1.0)
    }

    fn merge(&self, state: &mut Value, other: Value) -> Done {
        Self::combine(state, read(&other))
    }

    fn result(&self, state: &Value) -> Value {
        let [count, _, squares] = read(state);
        // Removing values can leave a negative rounding error.
        Value::Float64(if count < 2.0 || squares < 0.0 {
            0.0
        } else {
            (self.finish)(squares / (count - 1.0))
        })
    }
}

/// The state is a struct of doubles: the count, and the sums of x, y, x², y² and xy.
struct Correlation;

impl Correlation {
    fn combine(state: &mut Value, terms: [f64; 6]) -> Done {
        let sums: [f64; 6] = read(state);
        write::<6>(state, array::from_fn(|index| sums[index] + terms[index]))
    }

    fn change(state: &mut Value, args: Args<'_>, sign: f64) -> Done {
        let (&Value::Float64(x), &Value::Float64(y)) = (&args[0], &args[1]) else { return Ok(()) };
        Self::combine(state, [1.0, x, y, x * x, y * y, x * y].map(|term| sign * term))
    }
}

impl Aggregate for Correlation {
    fn initial(&self) -> Value {
        Value::Struct(vec![Value::Float64(0.0); 6])
    }

    fn add(&self, state: &mut Value, args: Args<'_>) -> Done {
        Self::change(state, args, 1.0)
    }

    fn can_undo(&self) -> bool {
        true
    }

    fn undo(&self, state: &mut Value, args: Args<'_>) -> Done {
        Self::change(state, args, -1.0)
    }

    fn merge(&self, state: &mut Value, other: Value) -> Done {
        Self::combine(state, read(&other))
    }

    fn result(&self, state: &Value) -> Value {
        let [count, x, y, xx, yy, xy] = read(state);
        let coefficient = (count * xy - x * y) / ((count * xx - x * x) * (count * yy - y * y)).sqrt();
        Value::Float64(if count < 2.0 { f64::NAN } else { coefficient })
    }
}
