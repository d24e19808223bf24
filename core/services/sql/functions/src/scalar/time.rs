//! Functions of dates and times.

use std::sync::Arc;

use klamm_java::{DAY_MS, DateFormat, DateTimePattern, Zone};
use klamm_schema::Value;
use klamm_sql_expr::{Args, Call, Context, EvalError, Function, Overload};

use crate::define::{Bound, Define, Outcome, Prepared, implementation};
use crate::values::{Typed, string};

const CATEGORY: &str = "DATE / TIME";
const OUT_OF_RANGE: &str = "the result is out of range";

pub(super) fn functions() -> Vec<Function> {
    [formatting(), parsing(), conversions(), arithmetic()].into_iter().flatten().collect()
}

fn formatting() -> Vec<Function> {
    vec![
        Function::new("FORMAT_DATE", CATEGORY, "Formats a date with a pattern.")
            .bound(&["(date DATE, pattern STRING) -> STRING"], format_date)
            .example("FORMAT_DATE(FROM_DAYS(0), 'EEE, d MMM yyyy')", "'Thu, 1 Jan 1970'"),
        Function::new("FORMAT_TIME", CATEGORY, "Formats a time with a pattern.")
            .bound(&["(time TIME, pattern STRING) -> STRING"], |call| {
                with_pattern(call, |pattern, time| pattern.format_time(time.integer()).map(string))
            }),
        Function::new(
            "FORMAT_TIMESTAMP",
            CATEGORY,
            "Formats a timestamp with a pattern, in a time zone that is GMT by default.",
        )
        .bound(
            &[
                "(timestamp TIMESTAMP, pattern STRING) -> STRING",
                "(timestamp TIMESTAMP, pattern STRING, zone STRING) -> STRING",
            ],
            |call| with_zone(call, "GMT", format_timestamp),
        )
        .example("FORMAT_TIMESTAMP(FROM_UNIXTIME(0), 'HH:mm XXX', 'Asia/Tokyo')", "'09:00 +09:00'"),
        Function::new("DATETOSTRING", CATEGORY, "Like FORMAT_DATE, for days since 1970-01-01.")
            .bound(&["(days INT, pattern STRING) -> STRING"], format_date),
        Function::new(
            "TIMESTAMPTOSTRING",
            CATEGORY,
            "Like FORMAT_TIMESTAMP, for Unix time in milliseconds. The default zone is UTC.",
        )
        .bound(
            &[
                "(milliseconds BIGINT, pattern STRING) -> STRING",
                "(milliseconds BIGINT, pattern STRING, zone STRING) -> STRING",
            ],
            |call| with_zone(call, "UTC", format_timestamp),
        ),
    ]
}

fn parsing() -> Vec<Function> {
    vec![
        Function::new(
            "PARSE_DATE",
            CATEGORY,
            "Parses the start of a text with a pattern of Java's SimpleDateFormat. A field beyond its range carries over, \
             and a time must be midnight. A two-digit year is at most 80 years in the past.",
        )
        .bound(&["(text STRING, pattern STRING) -> DATE"], parse_date)
        .example("PARSE_DATE('09.04.2031', 'dd.MM.yyyy')", "2031-04-09"),
        Function::new(
            "PARSE_TIME",
            CATEGORY,
            "Parses a time with a pattern, which must have an hour and no date.",
        )
        .bound(&["(text STRING, pattern STRING) -> TIME"], |call| {
            with_pattern(call, |pattern, text| pattern.parse_time(text.text()).map(Value::Time))
        }),
        Function::new(
            "PARSE_TIMESTAMP",
            CATEGORY,
            "Parses a timestamp with a pattern. Missing fields are those of 1970-01-01T00:00. \
             The zone, UTC by default, applies unless the text has a zone or an offset.",
        )
        .bound(
            &[
                "(text STRING, pattern STRING) -> TIMESTAMP",
                "(text STRING, pattern STRING, zone STRING) -> TIMESTAMP",
            ],
            |call| {
                with_zone(call, "UTC", |pattern, text, zone| {
                    pattern.parse_timestamp(text.text(), zone).map(Value::Timestamp)
                })
            },
        )
        .example(
            "PARSE_TIMESTAMP('2031-04-09 12', 'yyyy-MM-dd HH', 'Europe/Berlin')",
            "2031-04-09T10:00:00.000",
        ),
        Function::new(
            "STRINGTODATE",
            CATEGORY,
            "Parses a date with a pattern, which must have a year, and returns days since 1970-01-01. A time is ignored.",
        )
        .bound(&["(text STRING, pattern STRING) -> INT"], |call| {
            with_pattern(call, |pattern, text| pattern.parse_date(text.text()).map(Value::Int32))
        }),
        Function::new(
            "STRINGTOTIMESTAMP",
            CATEGORY,
            "Like PARSE_TIMESTAMP, but returns Unix time in milliseconds.",
        )
        .bound(
            &[
                "(text STRING, pattern STRING) -> BIGINT",
                "(text STRING, pattern STRING, zone STRING) -> BIGINT",
            ],
            |call| {
                with_zone(call, "UTC", |pattern, text, zone| {
                    pattern.parse_timestamp(text.text(), zone).map(Value::Int64)
                })
            },
        ),
    ]
}

fn conversions() -> Vec<Function> {
    vec![
        Function::new(
            "CONVERT_TZ",
            CATEGORY,
            "Reads a timestamp as the local time of one zone, and returns the local time of another.",
        )
        .bound(&["(timestamp TIMESTAMP, from STRING, to STRING) -> TIMESTAMP"], convert_zone)
        .example("CONVERT_TZ(FROM_UNIXTIME(0), 'UTC', '+02:00')", "1970-01-01T02:00:00.000"),
        Function::new("FROM_DAYS", CATEGORY, "The date a number of days after 1970-01-01.")
            .strict(&["(days INT) -> DATE"], |args| Ok(Value::Date(args[0].integer() as i32))),
        Function::new("FROM_UNIXTIME", CATEGORY, "The timestamp of a Unix time in milliseconds.")
            .strict(&["(milliseconds BIGINT) -> TIMESTAMP"], |args| Ok(Value::Timestamp(args[0].integer()))),
        Function::new("UNIX_DATE", CATEGORY, "The days from 1970-01-01 to a date, by default today in UTC.")
            .with(Overload::scalar("() -> INT", |_, cx| {
                Ok(Value::Int32(cx.now_ms().div_euclid(DAY_MS) as i32))
            }))
            .strict(&["(date DATE) -> INT"], |args| Ok(Value::Int32(args[0].integer() as i32))),
        Function::new(
            "UNIX_TIMESTAMP",
            CATEGORY,
            "The Unix time of a timestamp in milliseconds, by default the current time.",
        )
        .with(Overload::scalar("() -> BIGINT", |_, cx| Ok(Value::Int64(cx.now_ms()))))
        .strict(&["(timestamp TIMESTAMP) -> BIGINT"], |args| Ok(Value::Int64(args[0].integer()))),
    ]
}

fn arithmetic() -> Vec<Function> {
    let date = &["(unit INTERVALUNIT, amount INT, date DATE) -> DATE"];
    let time = &["(unit INTERVALUNIT, amount INT, time TIME) -> TIME"];
    let timestamp = &["(unit INTERVALUNIT, amount INT, timestamp TIMESTAMP) -> TIMESTAMP"];
    vec![
        Function::new("DATEADD", CATEGORY, "Adds an interval to the start of a date, and drops the time.")
            .strict(date, |args| shift(args, 1))
            .example("DATEADD(DAYS, 31, FROM_DAYS(0))", "1970-02-01"),
        Function::new(
            "DATESUB",
            CATEGORY,
            "Subtracts an interval from the start of a date, and drops the time.",
        )
        .strict(date, |args| shift(args, -1)),
        Function::new("TIMEADD", CATEGORY, "Adds an interval to a time, wrapping around at midnight.")
            .strict(time, |args| shift(args, 1)),
        Function::new("TIMESUB", CATEGORY, "Subtracts an interval from a time, wrapping around at midnight.")
            .strict(time, |args| shift(args, -1)),
        Function::new("TIMESTAMPADD", CATEGORY, "Adds an interval to a timestamp.")
            .strict(timestamp, |args| shift(args, 1)),
        Function::new("TIMESTAMPSUB", CATEGORY, "Subtracts an interval from a timestamp.")
            .strict(timestamp, |args| shift(args, -1)),
    ]
}

fn with_pattern(call: &Call<'_>, apply: fn(&DateTimePattern, &Value) -> Outcome) -> Bound {
    let pattern = Prepared::new(call, 1, DateTimePattern::new);
    implementation(move |args| apply(&*pattern.get(args)?, &args[0]))
}

fn with_zone(call: &Call<'_>, default: &str, apply: fn(&DateTimePattern, &Value, &Zone) -> Outcome) -> Bound {
    let pattern = Prepared::new(call, 1, DateTimePattern::new);
    let zone = Prepared::with_default(call, 2, Zone::new, default);
    implementation(move |args| apply(&*pattern.get(args)?, &args[0], &*zone.get(args)?))
}

fn format_date(call: &mut Call<'_>) -> Bound {
    with_pattern(call, |pattern, date| pattern.format_date(date.integer()).map(string))
}

/// Source: ksqlDB's `ParseDate`, the only function that does not use `DateTimeFormatter`.
fn parse_date(call: &mut Call<'_>) -> Bound {
    let format =
        Prepared::new(call, 1, |pattern| DateFormat::new(pattern).map_err(|error| error.to_string()));
    let parse = move |args: Args<'_>, now_ms: i64| -> Outcome {
        let parsed = format.get(args)?.parse_as_commons(args[0].text(), now_ms);
        let millis = parsed.map_err(|error| error.to_string())?;
        if millis % DAY_MS != 0 {
            return Err("the text has a time other than midnight".into());
        }
        Ok(Value::Date((millis / DAY_MS).try_into().map_err(|_| OUT_OF_RANGE)?))
    };
    Ok(Arc::new(move |args: Args<'_>, cx: &mut dyn Context| parse(args, cx.now_ms()).map_err(EvalError::new)))
}

fn format_timestamp(pattern: &DateTimePattern, timestamp: &Value, zone: &Zone) -> Outcome {
    pattern.format_timestamp(timestamp.integer(), zone).map(string)
}

fn convert_zone(call: &mut Call<'_>) -> Bound {
    let [from, to] = [1, 2].map(|index| Prepared::new(call, index, Zone::new));
    implementation(move |args| {
        let instant = from.get(args)?.to_instant(args[0].integer()).ok_or(OUT_OF_RANGE)?;
        Ok(Value::Timestamp(to.get(args)?.to_local(instant).ok_or(OUT_OF_RANGE)?))
    })
}

fn shift(args: Args<'_>, sign: i64) -> Outcome {
    let (millis, start) = (sign * args[0].integer() * args[1].integer(), args[2].integer());
    Ok(match args[2] {
        Value::Date(_) => {
            Value::Date(((start * DAY_MS + millis) / DAY_MS).try_into().map_err(|_| OUT_OF_RANGE)?)
        }
        Value::Time(_) => Value::Time((start + millis).rem_euclid(DAY_MS) as i32),
        _ => Value::Timestamp(start.checked_add(millis).ok_or(OUT_OF_RANGE)?),
    })
}
