//! A record as a line of the format JSONEachRow, whose strings may have any bytes.

use std::io::Write as _;

use klamm_connect_api::{Data, Error, Kind, Schema, Value};
use klamm_connect_sinks::values;

pub(crate) fn line(data: &Data) -> Result<Vec<u8>, Error> {
    let mut line = Vec::new();
    if let Some(text) = values::raw(&data.value) {
        let json: &serde_json::value::RawValue = serde_json::from_slice(&text)
            .map_err(|error| Error::data(format!("The value is text that is not JSON: {error}")))?;
        line.extend(json.get().bytes());
    } else {
        write(&mut line, data.schema.as_ref(), &data.value)?;
    }

    line.push(b'\n');
    if line[0] == b'{' {
        Ok(line)
    } else {
        Err(Error::data("The value must be a struct, a map or a JSON object"))
    }
}

fn write(out: &mut Vec<u8>, schema: Option<&Schema>, value: &Value) -> Result<(), Error> {
    let instant = |ms: i64| {
        jiff::Timestamp::from_millisecond(ms)
            .map_err(|_| Error::data("A date is outside the years -9999 to 9999"))
    };
    let inner = match schema.map(Schema::kind) {
        Some(Kind::Array(inner) | Kind::Map(_, inner)) => Some(inner),
        _ => None,
    };
    match value {
        Value::Null => out.extend(b"null"),
        Value::Boolean(flag) => _ = write!(out, "{flag}"),
        Value::Float32(number) => _ = write!(out, "{}", format!("{number:?}").replace("NaN", "\"nan\"")),
        Value::Float64(number) => _ = write!(out, "{}", format!("{number:?}").replace("NaN", "\"nan\"")),
        Value::String(text) => string(out, text.as_bytes()),
        Value::Bytes(bytes) => string(out, bytes),
        Value::Decimal(number) => _ = write!(out, "\"{number}\""),
        Value::Date(days) => {
            _ = write!(out, "\"{}\"", instant(i64::from(*days) * 86_400_000)?.strftime("%F"))
        }
        Value::Time(ms) => _ = write!(out, "{ms}"),
        Value::Timestamp(ms) => _ = write!(out, "\"{}\"", instant(*ms)?),
        Value::Array(elements) => list(out, b"[]", elements, |out, element| write(out, inner, element))?,
        Value::Map(entries) => list(out, b"{}", entries, |out, (key, value)| {
            member(out, &values::text(&Data::schemaless(key.clone()))?, inner, value)
        })?,
        Value::Struct(values) => list(
            out,
            b"{}",
            schema.iter().flat_map(|schema| schema.fields()).zip(values),
            |out, (field, value)| member(out, field.name.as_bytes(), Some(&field.schema), value),
        )?,
        other => {
            _ = write!(
                out,
                "{}",
                other
                    .as_i64()
                    .ok_or_else(|| Error::data(format!("The type {} is not supported", other.type_name())))?
            )
        }
    }
    Ok(())
}

fn member(out: &mut Vec<u8>, name: &[u8], schema: Option<&Schema>, value: &Value) -> Result<(), Error> {
    string(out, name);
    out.push(b':');
    write(out, schema, value)
}

fn list<T>(
    out: &mut Vec<u8>,
    brackets: &[u8; 2],
    items: impl IntoIterator<Item = T>,
    write: impl Fn(&mut Vec<u8>, T) -> Result<(), Error>,
) -> Result<(), Error> {
    out.push(brackets[0]);
    for (index, item) in items.into_iter().enumerate() {
        out.extend((index > 0).then_some(b','));
        write(out, item)?;
    }
    out.push(brackets[1]);
    Ok(())
}

fn string(out: &mut Vec<u8>, bytes: &[u8]) {
    out.push(b'"');
    for byte in bytes {
        match byte {
            b'"' | b'\\' | ..0x20 => _ = write!(out, "\\u{byte:04x}"),
            _ => out.push(*byte),
        }
    }
    out.push(b'"');
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]
        #[test]
        fn text_stays_text(name in "(?s).*", text in "(?s).*") {
            let line = line(&Data::schemaless(Value::Map(vec![(name.as_str().into(), text.as_str().into())]))).unwrap();
            prop_assert_eq!(serde_json::from_slice::<serde_json::Value>(&line).unwrap(), serde_json::json!({name: text}));
        }
    }
}
