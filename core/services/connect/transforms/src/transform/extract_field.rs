//! `ExtractField`.

use std::mem;

use klamm_connect_api::{ConfigDef, Data, Error, Settings, Validator, Value};

use crate::entries;
use crate::plugin::Invalid;
use crate::transform::DataTransform;
use crate::transform::fields::{self, Defaults};

const SYNTAX: &str = "field.syntax.version";

#[derive(Clone, Debug)]
pub(super) struct ExtractField {
    path: Vec<String>,
    defaults: Defaults,
}

impl DataTransform for ExtractField {
    fn definition() -> ConfigDef {
        let documentation =
            "V1: the field is one name. V2: it is a path with dots, and a name with dots is in backticks.";
        let syntax =
            fields::text_key(SYNTAX, documentation).default("V1").validator(Validator::OneOf(&["V1", "V2"]));
        let field = fields::text_key("field", "The field that replaces the key or value.").required();
        ConfigDef::default().key(field).key(Defaults::key()).key(syntax)
    }

    fn new(settings: &Settings) -> Result<Self, Invalid> {
        let field = fields::text(settings, "field");
        let path = if settings.is(SYNTAX, "V2") { parse_path(&field) } else { Some(vec![field.to_string()]) };
        let path = path.ok_or_else(|| Invalid::new("field", "a backtick is not closed"))?;
        Ok(Self { path, defaults: Defaults::new(settings) })
    }

    fn apply(&mut self, data: &mut Data) -> Result<(), Error> {
        let (mut schema, mut value) = (data.schema.as_ref(), mem::take(&mut data.value));
        for (step, name) in self.path.iter().enumerate() {
            if let Some(outer) = schema {
                let at = fields::require_field(outer, name)?;
                let field = &outer.fields()[at];
                if !value.is_null() {
                    let defaults = if step + 1 == self.path.len() { self.defaults } else { Defaults(true) };
                    value = defaults
                        .or_default(field, fields::require_struct(outer, &mut value)?.swap_remove(at));
                }
                schema = Some(&field.schema);
            } else if !value.is_null() {
                let entries = fields::require_map(&mut value)?;
                value = entries::position(entries, name).map_or(Value::Null, |at| entries.swap_remove(at).1);
            }
        }
        *data = Data { schema: schema.cloned(), value };
        Ok(())
    }
}

/// The names in a path of KIP-821.
fn parse_path(mut text: &str) -> Option<Vec<String>> {
    let mut path = Vec::new();
    loop {
        let (name, rest) = match (text.strip_prefix('`'), text.split_once('.')) {
            (Some(quoted), _) => quoted_name(quoted)?,
            (None, Some((name, rest))) => (name.into(), Some(rest)),
            (None, None) => (text.into(), None),
        };
        path.push(name);
        let Some(rest) = rest else { return Some(path) };
        text = rest;
    }
}

/// A name ends at a backtick before a dot or the end, unless a backslash precedes that backtick.
fn quoted_name(mut text: &str) -> Option<(String, Option<&str>)> {
    let mut name = String::new();
    while let Some((part, rest)) = text.split_once("`.") {
        let Some(escaped) = part.strip_suffix('\\') else { return Some((name + part, Some(rest))) };
        name.extend([escaped, "`."]);
        text = rest;
    }
    Some((name + text.strip_suffix('`').filter(|last| !last.ends_with('\\'))?, None))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backticks_quote_dots() {
        assert_eq!(parse_path("a.`b.c`.d.").unwrap(), ["a", "b.c", "d", ""]);
        assert_eq!(parse_path(r"`a\`.b`c`").unwrap(), ["a`.b`c"]);
        assert_eq!(parse_path("`a.b"), None);
        assert_eq!(parse_path(r"`a\`"), None);
    }
}
