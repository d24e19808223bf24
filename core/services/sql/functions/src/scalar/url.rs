//! Functions of URLs.

use klamm_java::uri::{self, Uri};
use klamm_schema::Value;
use klamm_sql_expr::{Args, Function, Overload};

use crate::define::{Define, Outcome, implementation};
use crate::limits;
use crate::values::{Typed, optional_string, string};

const CATEGORY: &str = "URL";

pub(super) fn functions() -> Vec<Function> {
    vec![
        component("URL_EXTRACT_PROTOCOL", "The scheme of a URL.", |url| optional_string(url.scheme)),
        component("URL_EXTRACT_HOST", "The host of a URL.", |url| optional_string(url.host))
            .example("URL_EXTRACT_HOST('https://example.com:8443/a')", "'example.com'"),
        component("URL_EXTRACT_PATH", "The decoded path of a URL.", |url| {
            optional_string(url.path.map(uri::decode))
        })
        .example("URL_EXTRACT_PATH('https://example.com/a%20b?c')", "'/a b'"),
        component("URL_EXTRACT_QUERY", "The decoded query of a URL.", |url| {
            optional_string(url.query.map(uri::decode))
        }),
        component("URL_EXTRACT_FRAGMENT", "The decoded fragment of a URL.", |url| {
            optional_string(url.fragment.map(uri::decode))
        }),
        Function::new("URL_EXTRACT_PORT", CATEGORY, "The port of a URL; NULL if it is not given.")
            .strict(&["(url STRING) -> INT"], |args| {
                Ok(parse(&args[0])?.port.map_or(Value::Null, Value::Int32))
            }),
        Function::new(
            "URL_EXTRACT_PARAMETER",
            CATEGORY,
            "The first value of a parameter in the decoded query of a URL.",
        )
        .strict(&["(url STRING, name STRING) -> STRING"], parameter)
        .example("URL_EXTRACT_PARAMETER('https://example.com?a=1&b=2', 'b')", "'2'"),
        Function::new(
            "URL_ENCODE_PARAM",
            CATEGORY,
            "Encodes a text as in application/x-www-form-urlencoded.",
        )
        .strict(&["(text STRING) -> STRING"], |args| {
            let encoded = uri::encode_form(args[0].text());
            limits::check_bytes(encoded.len()).map(|()| string(encoded))
        })
        .example("URL_ENCODE_PARAM('a b&c')", "'a+b%26c'"),
        Function::new("URL_DECODE_PARAM", CATEGORY, "The inverse of URL_ENCODE_PARAM.").strict(
            &["(text STRING) -> STRING"],
            |args| {
                Ok(string(
                    uri::decode_form(args[0].text())
                        .ok_or("a % is not followed by two hexadecimal digits")?,
                ))
            },
        ),
    ]
}

fn component(name: &'static str, description: &'static str, select: fn(Uri<'_>) -> Value) -> Function {
    let overload = Overload::bound_scalar("(url STRING) -> STRING", move |_| {
        implementation(move |args| parse(&args[0]).map(select))
    });
    Function::new(name, CATEGORY, description).with(overload)
}

fn parse(url: &Value) -> Result<Uri<'_>, String> {
    Uri::parse(url.text()).ok_or_else(|| "the text is not a valid URL".into())
}

fn parameter(args: Args<'_>) -> Outcome {
    let Some(query) = parse(&args[0])?.query.map(uri::decode) else { return Ok(Value::Null) };
    let found = query.split('&').find(|it| it.split('=').next() == args[1].as_str());
    Ok(optional_string(found.and_then(|it| Some(it.split_once('=')?.1))))
}
