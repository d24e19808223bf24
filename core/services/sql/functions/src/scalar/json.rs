//! Functions of strings that contain JSON.

use klamm_java::encoding::Encoding;
use klamm_java::number;
use klamm_schema::Value;
use klamm_schema::json::{Raw, write_list};
use klamm_sql_expr::{Args, Call, Function, Overload, compare, double_text, to_text};
use klamm_sql_syntax::SqlType;

use crate::define::{Bound, Define, Outcome, Prepared, implementation};
use crate::json;
use crate::limits;
use crate::values::{Typed, size, string};

const CATEGORY: &str = "JSON";

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new(
            "EXTRACTJSONFIELD",
            CATEGORY,
            r#"The value at a path such as $.items[0]["unit price"], with indexes from 0; NULL if there is none. A string is returned without quotes, anything else as JSON."#,
        )
        .bound(&["(json STRING, path STRING) -> STRING"], extract)
        .example(r#"EXTRACTJSONFIELD('{"a": [7, 8]}', '$.a[1]')"#, "'8'"),
        Function::new("IS_JSON_STRING", CATEGORY, "Whether the text begins with a valid JSON value; false for NULL.")
            .nullable(&["(text STRING) -> BOOLEAN"], |args| Ok(Value::Boolean(json::parse(args[0].text()).is_ok()))),
        Function::new(
            "JSON_ARRAY_CONTAINS",
            CATEGORY,
            "Whether a JSON array contains a boolean, number, string or null; false if the text is not a JSON array.",
        )
        .nullable(&["(json STRING, value ANY) -> BOOLEAN"], array_contains)
        .example("JSON_ARRAY_CONTAINS('[1, 2]', 2)", "true"),
        Function::new("JSON_ARRAY_LENGTH", CATEGORY, "The length of a JSON array; NULL for other values.")
            .strict(&["(json STRING) -> INT"], |args| Ok(json::parse(args[0].text())?.items().map_or(Value::Null, |items| size(items.count())))),
        Function::new(
            "JSON_CONCAT",
            CATEGORY,
            "Merges JSON objects; the last value of a key wins. Otherwise concatenates arrays, and treats any other value \
             as an array of one element.",
        )
        .strict(&["(json STRING...) -> STRING"], concatenate)
        .example("JSON_CONCAT('[1, 2]', '3')", "'[1,2,3]'"),
        Function::new("JSON_ITEMS", CATEGORY, "The elements of a JSON array, each as JSON; NULL for other values.")
            .strict(&["(json STRING) -> ARRAY<STRING>"], items),
        Function::new("JSON_KEYS", CATEGORY, "The keys of a JSON object; NULL for other values.")
            .strict(&["(json STRING) -> ARRAY<STRING>"], keys),
        Function::new("JSON_RECORDS", CATEGORY, "The members of a JSON object: a string without quotes, anything else as JSON; NULL for other values.")
            .strict(&["(json STRING) -> MAP<STRING, STRING>"], records)
            .example(r#"JSON_RECORDS('{"a": "x", "b": 1}')"#, "{a=x, b=1}"),
        Function::new("TO_JSON_STRING", CATEGORY, "A value as JSON, with sorted fields and keys. NULL gives 'null'; dates, times and bytes (in Base64) become strings.")
            .with(Overload::bound_scalar("(value ANY) -> STRING", to_json).accept_nulls())
            .example("TO_JSON_STRING(STRUCT(id := 1))", r#"'{"ID":1}'"#),
    ]
}

fn extract(call: &mut Call<'_>) -> Bound {
    let path = Prepared::new(call, 1, json::path);
    implementation(move |args| {
        let mut found = json::parse(args[0].text())?;
        for step in &*path.get(args)? {
            limits::charge_bytes(args, found.text().len())?;
            let Some(child) = json::child(found, step) else { return Ok(Value::Null) };
            found = child;
        }
        unquoted(found, args)
    })
}

fn array_contains(args: Args<'_>) -> Outcome {
    let is_match = |item: Raw<'_>| {
        let source = item.text();
        match &args[1] {
            Value::Null => source == "null",
            Value::Boolean(truth) => source.parse() == Ok(*truth),
            Value::Int32(_) | Value::Int64(_) => source.parse() == Ok(args[1].integer()),
            Value::Float64(number) => source.contains(['.', 'e', 'E']) && source.parse() == Ok(*number),
            Value::Decimal(decimal) => {
                source.contains(['.', 'e', 'E'])
                    && source.parse() == Ok(number::decimal_to_float::<f64>(decimal))
            }
            Value::String(text) => item.string().is_some_and(|it| *it == **text),
            _ => false,
        }
    };
    let items = json::parse(args[0].text()).ok().and_then(Raw::items);
    Ok(Value::Boolean(items.into_iter().flatten().any(is_match)))
}

fn concatenate(args: Args<'_>) -> Outcome {
    limits::check_bytes(args.values().iter().map(|it| it.text().len()).sum())?;
    let values = args.values().iter().map(|it| json::parse(it.text())).collect::<Result<Vec<_>, _>>()?;
    let write = |out: &mut Vec<u8>, value: Raw<'_>| json::write(out, value, args, 0);
    written(|out| match values.iter().map(|it| it.members()).collect::<Option<Vec<_>>>() {
        Some(objects) => json::write_object(out, json::without_duplicates(objects.concat()), write),
        None => {
            let items = values.iter().flat_map(|value| {
                let items = value.items();
                items.is_none().then_some(*value).into_iter().chain(items.into_iter().flatten())
            });
            write_list(out, *b"[]", items, write)
        }
    })
}

fn items(args: Args<'_>) -> Outcome {
    let Some(items) = json::parse(args[0].text())?.items() else { return Ok(Value::Null) };
    limits::collect(items.map(|item| compact(item, args))).map(Value::Array)
}

fn keys(args: Args<'_>) -> Outcome {
    let Some(members) = json::members(json::parse(args[0].text())?) else { return Ok(Value::Null) };
    limits::collect(members.into_iter().map(|(key, _)| Ok(string(key)))).map(Value::Array)
}

fn records(args: Args<'_>) -> Outcome {
    let Some(members) = json::members(json::parse(args[0].text())?) else { return Ok(Value::Null) };
    limits::collect(members.into_iter().map(|(key, value)| Ok((string(key), unquoted(value, args)?))))
        .map(Value::Map)
}

fn unquoted(value: Raw<'_>, args: Args<'_>) -> Outcome {
    value.string().map_or_else(|| compact(value, args), |text| Ok(string(text)))
}

fn compact(value: Raw<'_>, args: Args<'_>) -> Outcome {
    written(|out| json::write(out, value, args, 0))
}

fn written(write: impl FnOnce(&mut Vec<u8>) -> Result<(), String>) -> Outcome {
    let mut out = Vec::new();
    write(&mut out)?;
    Ok(string(str::from_utf8(&out).expect("the writers append only text")))
}

fn to_json(call: &mut Call<'_>) -> Bound {
    let ty = call.ty(0).cloned().unwrap_or(SqlType::String);
    implementation(move |args| written(|out| write_value(out, &args[0], &ty)))
}

fn write_value(out: &mut Vec<u8>, value: &Value, ty: &SqlType) -> Result<(), String> {
    match (value, ty) {
        (Value::Null, _) => out.extend_from_slice(b"null"),
        (Value::Array(items), SqlType::Array(element)) => {
            write_list(out, *b"[]", items, |out, item| write_value(out, item, element))?
        }
        (Value::Map(entries), SqlType::Map(key_type, value_type)) => {
            let mut entries = Vec::from_iter(entries);
            entries.sort_by(|(one, _), (other, _)| compare(one, other));
            let members = entries.into_iter().map(|(key, value)| (to_text(key, key_type), value));
            json::write_object(out, members, |out, value| write_value(out, value, value_type))?;
        }
        (Value::Struct(values), SqlType::Struct(fields)) => {
            let members = fields.iter().zip(values).map(|(field, value)| (&field.name, (value, &field.ty)));
            let mut members = Vec::from_iter(members);
            members.sort_by(|(one, _), (other, _)| one.encode_utf16().cmp(other.encode_utf16()));
            json::write_object(out, members, |out, (value, ty)| write_value(out, value, ty))?;
        }
        (Value::Bytes(bytes), _) => json::write_string(out, &Encoding::Base64.to_text(bytes)),
        (Value::Float64(number), _) if number.is_finite() => out.extend(double_text(*number).bytes()),
        (Value::Boolean(_) | Value::Int32(_) | Value::Int64(_) | Value::Decimal(_), _) => {
            out.extend(to_text(value, ty).bytes())
        }
        _ => json::write_string(out, &to_text(value, ty)),
    }
    limits::check_bytes(out.len())
}
