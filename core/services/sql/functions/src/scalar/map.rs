//! Functions of maps. Their entries are listed in the order of Java's `HashMap`, as in ksqlDB.

use klamm_schema::Value;
use klamm_sql_expr::{Args, Function, compare, hash_map_order};

use crate::define::{Define, Outcome};
use crate::values::{self, Typed};

const CATEGORY: &str = "MAP";

pub(super) fn functions() -> Vec<Function> {
    let entry_signatures = ["INT", "BIGINT", "DOUBLE", "BOOLEAN", "STRING"]
        .map(|ty| format!("(map MAP<STRING, {ty}>, sorted BOOLEAN) -> ARRAY<STRUCT<K STRING, V {ty}>>"));
    vec![
        Function::new("AS_MAP", CATEGORY, "Pairs keys with values. A key without a value gets NULL.")
            .strict(&["(keys ARRAY<STRING>, values ARRAY<V>) -> MAP<STRING, V>"], |args| {
                let values = args[1].items().iter().cloned().chain(std::iter::repeat(Value::Null));
                Ok(values::map(args[0].items().iter().cloned().zip(values)))
            })
            .example("AS_MAP(ARRAY['a', 'b'], ARRAY[1, 2])", "{a=1, b=2}"),
        Function::new("MAP_KEYS", CATEGORY, "The keys of a map.").strict(&["(map MAP<K, V>) -> ARRAY<K>"], |args| {
            Ok(Value::Array(hash_map_order(args[0].entries()).into_iter().map(|it| it.0.clone()).collect()))
        }),
        Function::new("MAP_VALUES", CATEGORY, "The values of a map, in the order of MAP_KEYS.")
            .strict(&["(map MAP<K, V>) -> ARRAY<V>"], |args| {
                Ok(Value::Array(hash_map_order(args[0].entries()).into_iter().map(|it| it.1.clone()).collect()))
            }),
        Function::new(
            "MAP_UNION",
            CATEGORY,
            "The entries of both maps; for a key in both, the right one wins. If one map is NULL, the result is the other.",
        )
        .nullable(&["(left MAP<K, V>, right MAP<K, V>) -> MAP<K, V>"], union),
        Function::new("ENTRIES", CATEGORY, "The entries of a map as structs, optionally sorted by key.")
            .strict(&entry_signatures.each_ref().map(String::as_str), entries)
            .example("ENTRIES(MAP('a' := 1), true)", "[Struct{K=a,V=1}]"),
    ]
}

fn union(args: Args<'_>) -> Outcome {
    if args[0].is_null() && args[1].is_null() {
        return Ok(Value::Null);
    }
    Ok(values::map(args[0].entries().iter().chain(args[1].entries()).cloned()))
}

fn entries(args: Args<'_>) -> Outcome {
    let mut entries = hash_map_order(args[0].entries());
    if args[1] == Value::Boolean(true) {
        entries.sort_by(|left, right| compare(&left.0, &right.0));
    }
    Ok(Value::Array(
        entries.into_iter().cloned().map(|(key, value)| Value::Struct(vec![key, value])).collect(),
    ))
}
