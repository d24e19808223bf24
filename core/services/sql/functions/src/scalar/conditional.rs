//! Functions that return one of their arguments.

use std::cmp::Ordering;

use klamm_schema::Value;
use klamm_sql_expr::{Args, Call, Function, Overload, compare, equals};
use klamm_sql_syntax::SqlType;

use crate::define::{Bound, Define, Outcome, implementation};
use crate::values::{ORDERED_TYPES, decimal};

const CATEGORY: &str = "CONDITIONAL";

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new(
            "COALESCE",
            CATEGORY,
            "The first argument that is not NULL. All must have the same type.",
        )
        .nullable(&["(first T, others T...) -> T"], first_present)
        .example("COALESCE(NULL, 2, 3)", "2"),
        Function::new("IFNULL", CATEGORY, "The value, or the alternative if the value is NULL.")
            .nullable(&["(value T, alternative T) -> T"], first_present),
        Function::new("NULLIF", CATEGORY, "NULL if the arguments are equal, else the first.")
            .nullable(&["(value T, other T) -> T"], |args| {
                Ok(if equals(&args[0], &args[1]) { Value::Null } else { args[0].clone() })
            }),
        Function::new("AS_VALUE", "OTHER", "Copies a key column into the value of the record.")
            .strict(&["(key T) -> T"], first_present),
        extreme(
            "GREATEST",
            "The largest argument that is not NULL. Cast numbers to one type first.",
            Ordering::Greater,
        )
        .example("GREATEST(1, NULL, 3)", "3"),
        extreme(
            "LEAST",
            "The smallest argument that is not NULL. Cast numbers to one type first.",
            Ordering::Less,
        ),
    ]
}

fn first_present(args: Args<'_>) -> Outcome {
    Ok(args.values().iter().copied().find(|it| !it.is_null()).cloned().unwrap_or_default())
}

fn extreme(name: &'static str, description: &'static str, wanted: Ordering) -> Function {
    let overload = |ty| {
        let signature = format!("(first {ty}, others {ty}...) -> {ty}");
        Overload::bound_scalar(&signature, move |call| bind_extreme(call, wanted)).accept_nulls()
    };
    ORDERED_TYPES.into_iter().map(overload).fold(Function::new(name, CATEGORY, description), Function::with)
}

fn bind_extreme(call: &mut Call<'_>, wanted: Ordering) -> Bound {
    let (mut whole_digits, mut widest_scale) = (0, 0);
    for ty in call.types.iter().flatten() {
        if let SqlType::Decimal { precision, scale } = *ty {
            (whole_digits, widest_scale) = (whole_digits.max(precision - scale), widest_scale.max(scale));
            call.returns = Some(SqlType::decimal(whole_digits.saturating_add(widest_scale), widest_scale)?);
        }
    }
    implementation(move |args| {
        let present = args.values().iter().copied().filter(|it| !it.is_null());
        Ok(match present.reduce(|best, next| if compare(next, best) == wanted { next } else { best }) {
            Some(Value::Decimal(number)) => decimal(number.with_scale(widest_scale.into())),
            other => other.cloned().unwrap_or_default(),
        })
    })
}
