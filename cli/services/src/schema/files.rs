//! Schemas in files.

use std::path::{Path, PathBuf};

use clap::ValueEnum;
use klamm_cli_common::exit::{Exit, Failure};
use klamm_cli_common::text;
use klamm_schema::{Definition, Format, Reference, Validation, limits};
use klamm_schema_client::SchemaText;
use serde_json::Value;

/// A schema language, as an option.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub(super) enum Language {
    Avro,
    Protobuf,
    Json,
}

/// Reads a schema. Without a language, the file's extension or its content decides.
pub(super) fn read(file: &Path, language: Option<Language>) -> Result<SchemaText, Failure> {
    // UTF-16 takes two bytes for each character.
    if file.metadata().is_ok_and(|metadata| metadata.len() > 2 * limits::SCHEMA_BYTES as u64) {
        let why = format!("a schema has at most {} bytes", limits::SCHEMA_BYTES);
        return Err(Failure::new(Exit::Failure, format!("cannot read {}", file.display()), why));
    }
    let text = text::read(file)?;
    let extension = file.extension().map(|extension| extension.to_ascii_lowercase());
    let format = match (language, extension.as_deref().and_then(|extension| extension.to_str())) {
        (Some(Language::Avro), _) | (None, Some("avsc")) => Format::Avro,
        (Some(Language::Protobuf), _) | (None, Some("proto")) => Format::Protobuf,
        (Some(Language::Json), _) => Format::Json,
        (None, _) => guess(&text),
    };
    Ok(SchemaText::new(format, text))
}

/// Parses a file without a registry. Each of the `references` may refer to those before it.
pub(super) fn parse(
    file: &Path,
    language: Option<Language>,
    references: &[(String, PathBuf)],
    is_strict: bool,
) -> Result<Definition, Failure> {
    let schema = read(file, language)?;
    let parse = |file: &Path, text: &str, known: &[Reference]| {
        let parsed = Definition::parse(schema.format, text, known.to_vec());
        let level = if is_strict { Validation::Strict } else { Validation::Defaults };
        parsed.and_then(|parsed| parsed.validate(level).map(|()| parsed)).map_err(|error| {
            Failure::new(
                Exit::Violation,
                format!("{} is not a valid {} schema", file.display(), schema.format),
                error,
            )
        })
    };
    let mut known = Vec::new();
    for (name, file) in references {
        let definition = parse(file, &read(file, language)?.text, &known)?;
        known.push(Reference { name: name.as_str().into(), definition });
    }
    parse(file, &schema.text, &known)
}

fn guess(text: &str) -> Format {
    const ONLY_AVRO: [&str; 9] =
        ["record", "enum", "fixed", "map", "int", "long", "float", "double", "bytes"];
    match serde_json::from_str::<Value>(text) {
        Ok(Value::Object(schema)) => {
            let is_avro =
                schema.get("type").and_then(Value::as_str).is_some_and(|name| ONLY_AVRO.contains(&name));
            if is_avro { Format::Avro } else { Format::Json }
        }
        Ok(Value::Bool(_)) => Format::Json,
        Ok(_) => Format::Avro,
        // The parser of the right language reports the syntax error.
        Err(_) if text.contains("\"fields\"") => Format::Avro,
        Err(_) if text.trim_start().starts_with('{') => Format::Json,
        Err(_) => Format::Protobuf,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_content_names_the_language() {
        assert_eq!(guess(r#"{"type":"record","name":"A","fields":[]}"#), Format::Avro);
        assert_eq!(guess(r#"{"type":"record","name":"A","fields":[}"#), Format::Avro);
        assert_eq!(guess(r#"["null","string"]"#), Format::Avro);
        assert_eq!(guess(r#"{"type":"object","properties":{"fields":{}}}"#), Format::Json);
        assert_eq!(guess("// A comment.\nmessage A {}"), Format::Protobuf);
    }
}
