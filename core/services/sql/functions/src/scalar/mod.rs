//! Scalar functions.

mod array;
mod bytes;
mod conditional;
mod json;
mod lambda;
mod map;
mod mask;
mod math;
mod regex;
mod rounding;
mod string;
mod string_parts;
mod time;
mod url;

use klamm_sql_expr::Function;

pub(crate) fn functions() -> Vec<Function> {
    let groups = [
        array::functions(),
        bytes::functions(),
        conditional::functions(),
        json::functions(),
        lambda::functions(),
        map::functions(),
        mask::functions(),
        math::functions(),
        regex::functions(),
        rounding::functions(),
        string::functions(),
        string_parts::functions(),
        time::functions(),
        url::functions(),
    ];
    groups.into_iter().flatten().collect()
}
