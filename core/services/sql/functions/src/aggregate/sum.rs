//! Counts, sums and averages.

use std::sync::Arc;

use bigdecimal::BigDecimal;
use klamm_schema::Value;
use klamm_sql_expr::{Aggregate, Args, Call, EvalError, Function, fit_decimal};
use klamm_sql_syntax::{SqlError, SqlType};

use super::state::{CATEGORY, Done, damaged, items_mut};
use crate::define::Define;
use crate::values::{Typed, decimal};

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new("COUNT", CATEGORY, "The number of values that are not NULL. COUNT(*) and COUNT() count rows.")
            .aggregate(&["() -> BIGINT", "(value ANY) -> BIGINT"], |_| Ok(Arc::new(Count))),
        Function::new(
            "SUM",
            CATEGORY,
            "The sum, in the type of the values; 0 if there are none. Integers wrap around; an overflow of a decimal stops the query.",
        )
        .aggregate(&["(x INT) -> INT", "(x BIGINT) -> BIGINT", "(x DECIMAL) -> DECIMAL", "(x DOUBLE) -> DOUBLE"], |call| {
            call.returns = call.ty(0).cloned();
            Ok(Arc::new(Sum::of(call)?))
        }),
        Function::new("SUM_LIST", CATEGORY, "Like SUM, for the elements of arrays.").aggregate(
            &["(array ARRAY<INT>) -> INT", "(array ARRAY<BIGINT>) -> BIGINT", "(array ARRAY<DOUBLE>) -> DOUBLE"],
            |call| Ok(Arc::new(Sum(call.returns.clone().unwrap_or(SqlType::Double)))),
        ),
        Function::new("AVG", CATEGORY, "The SUM divided by the COUNT; 0.0 if there are no values.")
            .aggregate(&["(x INT) -> DOUBLE", "(x BIGINT) -> DOUBLE", "(x DOUBLE) -> DOUBLE"], |call| Ok(Arc::new(Average(Sum::of(call)?)))),
    ]
}

/// The state is the result.
struct Count;

impl Count {
    fn change(state: &mut Value, args: Args<'_>, sign: i64) -> Done {
        if !args.get(0).is_some_and(Value::is_null) {
            *state = Value::Int64(state.integer().wrapping_add(sign));
        }
        Ok(())
    }
}

impl Aggregate for Count {
    fn initial(&self) -> Value {
        Value::Int64(0)
    }

    fn add(&self, state: &mut Value, args: Args<'_>) -> Done {
        Self::change(state, args, 1)
    }

    fn can_undo(&self) -> bool {
        true
    }

    fn undo(&self, state: &mut Value, args: Args<'_>) -> Done {
        Self::change(state, args, -1)
    }

    fn merge(&self, state: &mut Value, other: Value) -> Done {
        *state = Value::Int64(state.integer().wrapping_add(other.integer()));
        Ok(())
    }

    fn result(&self, state: &Value) -> Value {
        state.clone()
    }
}

/// The state is the result, of this type.
struct Sum(SqlType);

impl Sum {
    fn of(call: &Call<'_>) -> Result<Self, SqlError> {
        call.ty(0)
            .cloned()
            .map(Self)
            .ok_or_else(|| SqlError::new("The type of the argument is unknown; use CAST"))
    }

    fn change(&self, state: &mut Value, value: &Value, sign: i32) -> Done {
        match (state, value, &self.0) {
            (_, Value::Null, _) => {}
            (state, Value::Array(items), _) => {
                items.iter().try_for_each(|item| self.change(state, item, sign))?
            }
            (Value::Int32(sum), Value::Int32(x), _) => *sum = sum.wrapping_add(x.wrapping_mul(sign)),
            (Value::Int64(sum), Value::Int64(x), _) => *sum = sum.wrapping_add(x.wrapping_mul(sign.into())),
            (Value::Float64(sum), Value::Float64(x), _) => *sum += x * f64::from(sign),
            (Value::Decimal(sum), Value::Decimal(x), &SqlType::Decimal { precision, scale }) => {
                **sum = fit_decimal(&if sign < 0 { &**sum - &**x } else { &**sum + &**x }, precision, scale)?;
            }
            _ => return Err(damaged()),
        }
        Ok(())
    }
}

impl Aggregate for Sum {
    fn initial(&self) -> Value {
        match self.0 {
            SqlType::Integer => Value::Int32(0),
            SqlType::BigInt => Value::Int64(0),
            SqlType::Decimal { scale, .. } => decimal(BigDecimal::new(0.into(), scale.into())),
            _ => Value::Float64(0.0),
        }
    }

    fn add(&self, state: &mut Value, args: Args<'_>) -> Done {
        self.change(state, &args[0], 1)
    }

    fn can_undo(&self) -> bool {
        true
    }

    fn undo(&self, state: &mut Value, args: Args<'_>) -> Done {
        self.change(state, &args[0], -1)
    }

    fn merge(&self, state: &mut Value, other: Value) -> Done {
        self.change(state, &other, 1)
    }

    fn result(&self, state: &Value) -> Value {
        state.clone()
    }
}

/// The state is a struct of the sum and the count.
struct Average(Sum);

fn sum_and_count(state: &mut Value) -> Result<&mut [Value; 2], EvalError> {
    items_mut(state)?.as_mut_slice().try_into().map_err(|_| damaged())
}

impl Aggregate for Average {
    fn initial(&self) -> Value {
        Value::Struct(vec![self.0.initial(), Count.initial()])
    }

    fn add(&self, state: &mut Value, args: Args<'_>) -> Done {
        let [sum, count] = sum_and_count(state)?;
        self.0.add(sum, args).and(Count.add(count, args))
    }

    fn can_undo(&self) -> bool {
        true
    }

    fn undo(&self, state: &mut Value, args: Args<'_>) -> Done {
        let [sum, count] = sum_and_count(state)?;
        self.0.undo(sum, args).and(Count.undo(count, args))
    }

    fn merge(&self, state: &mut Value, mut other: Value) -> Done {
        let ([sum, count], [other_sum, other_count]) =
            (sum_and_count(state)?, sum_and_count(&mut other)?.clone());
        self.0.merge(sum, other_sum).and(Count.merge(count, other_count))
    }

    fn result(&self, state: &Value) -> Value {
        Value::Float64(match state.items() {
            [sum, count] if count.integer() != 0 => sum.double() / count.double(),
            _ => 0.0,
        })
    }
}
