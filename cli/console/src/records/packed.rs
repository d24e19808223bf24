//! MessagePack and CBOR as JSON. The input must be exactly one value.

use bytes::Bytes;
use klamm_cli_base::record_json::bytes_as_json;
use serde_json::Value;

const DEPTH_MAX: usize = 64;
const BYTES_MAX: usize = 1 << 20;

pub(super) fn message_pack(mut bytes: &[u8]) -> Option<Value> {
    let value = (bytes.len() <= BYTES_MAX)
        .then(|| rmpv::decode::read_value_with_max_depth(&mut bytes, 2 * DEPTH_MAX))?
        .ok()?;
    bytes.is_empty().then(|| of_message_pack(value))
}

pub(super) fn cbor(mut bytes: &[u8]) -> Option<Value> {
    let value = (bytes.len() <= BYTES_MAX)
        .then(|| ciborium::de::from_reader_with_recursion_limit(&mut bytes, DEPTH_MAX))?
        .ok()?;
    bytes.is_empty().then(|| of_cbor(value))
}

fn of_message_pack(value: rmpv::Value) -> Value {
    use rmpv::Value::{Array, Binary, Boolean, Ext, F32, F64, Integer, Map, Nil, String};
    match value {
        Nil => Value::Null,
        Boolean(flag) => flag.into(),
        Integer(number) => number.as_i64().map_or_else(|| number.as_u64().into(), Value::from),
        F32(number) => float(number.into()),
        F64(number) => float(number),
        String(text) => binary(text.into_bytes()),
        Binary(bytes) | Ext(_, bytes) => binary(bytes),
        Array(elements) => elements.into_iter().map(of_message_pack).collect(),
        Map(entries) => object(entries, of_message_pack),
    }
}

fn of_cbor(value: ciborium::Value) -> Value {
    use ciborium::Value::{Array, Bool, Bytes, Float, Integer, Map, Tag, Text};
    match value {
        Bool(flag) => flag.into(),
        Integer(number) => serde_json::Number::from_i128(number.into())
            .map_or_else(|| i128::from(number).to_string().into(), Value::Number),
        Float(number) => float(number),
        Text(text) => text.into(),
        Bytes(bytes) => binary(bytes),
        Tag(_, inner) => of_cbor(*inner),
        Array(elements) => elements.into_iter().map(of_cbor).collect(),
        Map(entries) => object(entries, of_cbor),
        _ => Value::Null,
    }
}

/// A map with arrays or maps as keys becomes an array of pairs.
fn object<T>(entries: Vec<(T, T)>, convert: fn(T) -> Value) -> Value {
    let entries: Vec<[Value; 2]> =
        entries.into_iter().map(|(key, value)| [convert(key), convert(value)]).collect();
    if entries.iter().any(|[key, _]| key.is_array() || key.is_object()) {
        return entries.into();
    }
    entries
        .into_iter()
        .map(|[key, value]| (key.as_str().map_or_else(|| key.to_string(), str::to_owned), value))
        .collect()
}

fn float(number: f64) -> Value {
    if number.is_finite() { number.into() } else { number.to_string().into() }
}

fn binary(bytes: Vec<u8>) -> Value {
    bytes_as_json(Some(&Bytes::from(bytes)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_whole_value_is_decoded() {
        let expected = Some(serde_json::json!({"a": [-1, true], "2": null}));
        assert_eq!(message_pack(b"\x82\xa1a\x92\xff\xc3\x02\xc0"), expected);
        assert_eq!(cbor(b"\xa2\x61a\x82\x20\xf5\x02\xf6"), expected);
        assert_eq!((message_pack(b"\x01\x01"), cbor(b"\x01\x01")), (None, None));
    }

    #[test]
    fn claimed_sizes_and_deep_nesting_are_refused() {
        assert_eq!(
            (message_pack(b"\xdd\xff\xff\xff\xff"), cbor(b"\x9b\x7f\xff\xff\xff\xff\xff\xff\xff")),
            (None, None)
        );
        assert_eq!((message_pack(&[0x91; 10_000]), cbor(&[0x81; 10_000])), (None, None));
    }
}
