//! Functions of floating-point numbers.

use std::f64::consts::PI;

use klamm_schema::Value;
use klamm_sql_expr::{Args, Function, Overload};

use crate::define::{Define, Outcome};
use crate::values::Typed;

pub(super) const CATEGORY: &str = "MATHEMATICAL";

pub(super) fn functions() -> Vec<Function> {
    vec![
        unary("SQRT", "The square root; NaN for a negative number.", f64::sqrt).example("SQRT(9)", "3.0"),
        unary("CBRT", "The cube root.", f64::cbrt).example("CBRT(-8)", "-2.0"),
        unary("EXP", "Euler's number raised to the power of x.", f64::exp),
        unary("LN", "The natural logarithm; -Infinity for 0, and NaN for a negative number.", f64::ln),
        unary("LOG", "The natural logarithm, or the logarithm to a base; NaN for a base of 1 or up to 0.", f64::ln)
            .strict(&["(base DOUBLE, x DOUBLE) -> DOUBLE"], logarithm)
            .example("LOG(2, 8)", "3.0"),
        unary("SIN", "The sine of an angle in radians.", f64::sin),
        unary("COS", "The cosine of an angle in radians.", f64::cos),
        unary("TAN", "The tangent of an angle in radians.", f64::tan),
        unary("COT", "The cotangent of an angle in radians; Infinity for 0.", |x| 1.0 / x.tan()),
        unary("ASIN", "The inverse sine, in radians; NaN outside of -1 to 1.", f64::asin),
        unary("ACOS", "The inverse cosine, in radians; NaN outside of -1 to 1.", f64::acos),
        unary("ATAN", "The inverse tangent, in radians.", f64::atan),
        unary("SINH", "The hyperbolic sine.", f64::sinh),
        unary("COSH", "The hyperbolic cosine.", f64::cosh),
        unary("TANH", "The hyperbolic tangent.", f64::tanh),
        unary("DEGREES", "Converts radians to degrees.", f64::to_degrees).example("DEGREES(PI())", "180.0"),
        unary("RADIANS", "Converts degrees to radians.", f64::to_radians),
        Function::new("ATAN2", CATEGORY, "The angle of the point (x, y), in radians.")
            .strict(&["(y DOUBLE, x DOUBLE) -> DOUBLE"], |args| Ok(Value::Float64(args[0].double().atan2(args[1].double())))),
        Function::new("POWER", CATEGORY, "The base raised to the power of the exponent.")
            .strict(&["(base DOUBLE, exponent DOUBLE) -> DOUBLE"], power)
            .example("POWER(2, 10)", "1024.0"),
        Function::new("SIGN", CATEGORY, "-1 for a negative number, 1 for a positive one, else 0.")
            .strict(&["(x DOUBLE) -> INT"], |args| Ok(Value::Int32(i32::from(args[0].double() > 0.0) - i32::from(args[0].double() < 0.0)))),
        Function::new("PI", CATEGORY, "The number π.").strict(&["() -> DOUBLE"], |_| Ok(Value::Float64(PI))),
        Function::new("RANDOM", CATEGORY, "A random number that is at least 0 and less than 1.").with(Overload::scalar(
            "() -> DOUBLE",
            |_, cx| Ok(Value::Float64((cx.random_bits() >> 11) as f64 / (1_u64 << 53) as f64)),
        )),
        Function::new(
            "GEO_DISTANCE",
            CATEGORY,
            "The great-circle distance between two points in decimal degrees. The unit is 'KM' (the default) or 'MILES'.",
        )
        .strict(
            &[
                "(lat1 DOUBLE, lon1 DOUBLE, lat2 DOUBLE, lon2 DOUBLE) -> DOUBLE",
                "(lat1 DOUBLE, lon1 DOUBLE, lat2 DOUBLE, lon2 DOUBLE, unit STRING) -> DOUBLE",
            ],
            geo_distance,
        )
        .example("ROUND(GEO_DISTANCE(52.52, 13.40, 48.86, 2.35))", "877"),
    ]
}

fn unary(name: &'static str, description: &'static str, apply: fn(f64) -> f64) -> Function {
    let overload =
        Overload::scalar("(x DOUBLE) -> DOUBLE", move |args, _| Ok(Value::Float64(apply(args[0].double()))));
    Function::new(name, CATEGORY, description).with(overload)
}

fn logarithm(args: Args<'_>) -> Outcome {
    let (base, x) = (args[0].double(), args[1].double());
    Ok(Value::Float64(if base <= 0.0 || base == 1.0 { f64::NAN } else { x.ln() / base.ln() }))
}

fn power(args: Args<'_>) -> Outcome {
    let (base, exponent) = (args[0].double(), args[1].double());
    // Here Java differs from IEEE 754.
    let is_undefined = base.abs() == 1.0 && !exponent.is_finite();
    Ok(Value::Float64(if is_undefined { f64::NAN } else { base.powf(exponent) }))
}

fn geo_distance(args: Args<'_>) -> Outcome {
    let [lat1, lon1, lat2, lon2] = [0, 1, 2, 3].map(|index| args[index].double());
    if lat1.abs().max(lat2.abs()) > 90.0 || lon1.abs().max(lon2.abs()) > 180.0 {
        return Err("a latitude must be from -90 to 90, and a longitude from -180 to 180".into());
    }
    let radius = match args.get(4).map(|unit| unit.text().to_ascii_lowercase()).as_deref() {
        None | Some("km" | "kilometer" | "kilometers" | "kilometre" | "kilometres") => 6371.0,
        Some("mi" | "mile" | "miles") => 3959.0,
        Some(other) => return Err(format!("unknown unit '{other}'; use KM or MILES")),
    };
    let haversine = |degrees: f64| (degrees.to_radians() / 2.0).sin().powi(2);
    let share =
        haversine(lat2 - lat1) + haversine(lon2 - lon1) * lat1.to_radians().cos() * lat2.to_radians().cos();
    Ok(Value::Float64(2.0 * share.sqrt().min(1.0).asin() * radius))
}
