//! Conversions from and to bytes.

use klamm_schema::Value;
use klamm_sql_expr::{Args, Function};

use super::string::CATEGORY;
use crate::define::{Define, Outcome};
use crate::limits;
use crate::values::{Typed, string};
use klamm_java::encoding::Encoding;

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new(
            "ENCODE",
            CATEGORY,
            "Converts a string from one of the encodings 'hex', 'utf8', 'ascii' and 'base64' to another. \
             Hexadecimal input may be written as 0x4b or X'4b'.",
        )
        .strict(&["(text STRING, from STRING, to STRING) -> STRING"], encode)
        .example("ENCODE('Hi', 'utf8', 'base64')", "'SGk='"),
        Function::new(
            "TO_BYTES",
            CATEGORY,
            "The bytes of a string in the encoding 'hex', 'utf8', 'ascii' or 'base64'.",
        )
        .strict(&["(text STRING, encoding STRING) -> BYTES"], |args| {
            Ok(Value::Bytes(Encoding::new(args[1].text())?.to_bytes(args[0].text())?.into()))
        }),
        Function::new(
            "FROM_BYTES",
            CATEGORY,
            "The inverse of TO_BYTES. Hexadecimal digits are in upper case.",
        )
        .strict(&["(bytes BYTES, encoding STRING) -> STRING"], from_bytes)
        .example("FROM_BYTES(TO_BYTES('Ok', 'utf8'), 'hex')", "'4F6B'"),
        Function::new(
            "INT_FROM_BYTES",
            CATEGORY,
            "Reads exactly 4 bytes. The order is 'BIG_ENDIAN' (the default) or 'LITTLE_ENDIAN'.",
        )
        .strict(&["(bytes BYTES) -> INT", "(bytes BYTES, order STRING) -> INT"], |args| {
            Ok(Value::Int32(i32::from_be_bytes(big_endian(args)?)))
        })
        .example("INT_FROM_BYTES(TO_BYTES('00000102', 'hex'))", "258"),
        Function::new("BIGINT_FROM_BYTES", CATEGORY, "Like INT_FROM_BYTES, for 8 bytes.")
            .strict(&["(bytes BYTES) -> BIGINT", "(bytes BYTES, order STRING) -> BIGINT"], |args| {
                Ok(Value::Int64(i64::from_be_bytes(big_endian(args)?)))
            }),
        Function::new(
            "DOUBLE_FROM_BYTES",
            CATEGORY,
            "Like INT_FROM_BYTES, for the 8 bytes of an IEEE 754 number.",
        )
        .strict(&["(bytes BYTES) -> DOUBLE", "(bytes BYTES, order STRING) -> DOUBLE"], |args| {
            Ok(Value::Float64(f64::from_be_bytes(big_endian(args)?)))
        }),
    ]
}

fn encode(args: Args<'_>) -> Outcome {
    let (text, from, to) = (args[0].text(), Encoding::new(args[1].text())?, Encoding::new(args[2].text())?);
    let bytes = match from {
        _ if from == to => return Err("the two encodings must differ".into()),
        Encoding::Hex => from.to_bytes(&hex_digits(text))?,
        Encoding::Base64 => from.to_bytes(&text.replace('-', "+").replace('_', "/"))?,
        _ => from.to_bytes(text)?,
    };
    to_text(&bytes, to).map(string)
}

/// After `0x`, an odd number of digits has an implied leading zero.
fn hex_digits(text: &str) -> String {
    if let Some(digits) = text.strip_prefix("0x") {
        return "0".repeat(digits.len() % 2) + digits;
    }
    let quoted = text.strip_prefix(['x', 'X']).and_then(|it| it.strip_prefix('\'')?.strip_suffix('\''));
    quoted.unwrap_or(text).into()
}

fn from_bytes(args: Args<'_>) -> Outcome {
    let encoding = Encoding::new(args[1].text())?;
    let mut text = to_text(args[0].bytes(), encoding)?;
    if encoding == Encoding::Hex {
        text.make_ascii_uppercase();
    }
    Ok(string(text))
}

fn to_text(bytes: &[u8], encoding: Encoding) -> Result<String, String> {
    let text = encoding.to_text(bytes);
    limits::check_bytes(text.len()).map(|()| text)
}

fn big_endian<const N: usize>(args: Args<'_>) -> Result<[u8; N], String> {
    let given = args[0].bytes();
    let mut bytes: [u8; N] =
        given.try_into().map_err(|_| format!("expected {N} bytes, but found {}", given.len()))?;
    let order = args.get(1).map_or("BIG_ENDIAN", Typed::text);
    if order.eq_ignore_ascii_case("LITTLE_ENDIAN") {
        bytes.reverse();
    } else if !order.eq_ignore_ascii_case("BIG_ENDIAN") {
        return Err(format!("unknown byte order '{order}'; use BIG_ENDIAN or LITTLE_ENDIAN"));
    }
    Ok(bytes)
}
