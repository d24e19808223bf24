//! The files that configure connectors.

use std::io::{self, Read as _};
use std::path::Path;

use klamm_cli_common::exit::{Exit, Failure};
use klamm_cli_common::text;
use klamm_connect_api::Config;
use serde_json::{Map, Value};

/// The size of a file, which is that of a request to a worker.
const FILE_BYTES: u64 = 16 << 20;

/// A connector as a file describes it. Config providers are not resolved.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct ConnectorFile {
    /// The name in the file, or else the file's own without its extension.
    pub(crate) name: String,
    /// The configuration, with the key `name`.
    pub(crate) config: Config,
    /// `RUNNING`, `PAUSED` or `STOPPED`.
    pub(crate) initial_state: Option<String>,
}

/// Reads properties, a flat JSON object, or one with the fields `name`, `config` and `initial_state`. `-` is stdin.
pub(crate) fn read(file: &Path) -> Result<ConnectorFile, Failure> {
    read_as(file, None)
}

/// The same, with a name that overrides the one in the file.
pub(super) fn read_as(file: &Path, name: Option<&str>) -> Result<ConnectorFile, Failure> {
    let invalid = |why| Failure::new(Exit::Usage, format!("cannot use {}", shown(file)), why);
    let text = read_text(file)?;
    let is_json =
        text.trim_start().starts_with(['{', '[']) || file.extension().is_some_and(|it| it == "json");
    let (mut config, initial_state) =
        if is_json { from_json(&text) } else { from_properties(&text) }.map_err(invalid)?;
    let stem = file.file_stem().and_then(|stem| stem.to_str()).filter(|stem| *stem != "-");
    let name = name.or(config.get("name").map(String::as_str)).or(stem).unwrap_or_default().trim().to_owned();
    if name.is_empty() {
        return Err(invalid("it does not name the connector".into()).next("set the key name"));
    }
    config.insert("name".into(), name.clone());
    Ok(ConnectorFile { name, config, initial_state })
}

/// The text of a file or of stdin, in any common encoding.
pub(super) fn read_text(file: &Path) -> Result<String, Failure> {
    let failure = |why: String| Failure::new(Exit::Usage, format!("cannot read {}", shown(file)), why);
    let mut bytes = Vec::new();
    open(file)?.take(FILE_BYTES + 1).read_to_end(&mut bytes).map_err(|error| failure(error.to_string()))?;
    if bytes.len() as u64 > FILE_BYTES {
        return Err(failure(format!("it has more than {FILE_BYTES} bytes")));
    }
    Ok(text::decode(&bytes))
}

pub(super) fn open(file: &Path) -> Result<Box<dyn io::Read>, Failure> {
    if file == Path::new("-") {
        return Ok(Box::new(io::stdin()));
    }
    let opened = std::fs::File::open(file);
    Ok(Box::new(
        opened.map_err(|error| Failure::new(Exit::Usage, format!("cannot read {}", shown(file)), error))?,
    ))
}

pub(super) fn shown(file: &Path) -> String {
    if file == Path::new("-") { "stdin".into() } else { file.display().to_string() }
}

type Parsed = Result<(Config, Option<String>), String>;

fn from_properties(text: &str) -> Parsed {
    let properties = klamm_common::properties::parse(text);
    let properties =
        properties.map_err(|error| format!("line {}: \\u needs four hexadecimal digits", error.line))?;
    Ok((properties.into_iter().map(|property| (property.key, property.value)).collect(), None))
}

fn from_json(text: &str) -> Parsed {
    let json = serde_json::from_str(text).map_err(|error| format!("it is not valid JSON: {error}"))?;
    let Value::Object(mut outer) = json else { return Err("it must be one JSON object".into()) };
    let Some(Value::Object(inner)) = outer.get("config").filter(|config| config.is_object()).cloned() else {
        return Ok((flat(outer)?, None));
    };
    // A worker's description of a connector also has the last two.
    outer.retain(|key, _| !["config", "tasks", "type"].contains(&key.as_str()));
    let (mut config, mut outer) = (flat(inner)?, flat(outer)?);
    if let Some(name) = outer.remove("name")
        && config.insert("name".into(), name.clone()).is_some_and(|other| other != name)
    {
        return Err("it has different names outside and inside config".into());
    }
    let initial_state = outer.remove("initial_state").map(|state| state.to_ascii_uppercase());
    if initial_state.as_deref().is_some_and(|state| !["RUNNING", "PAUSED", "STOPPED"].contains(&state)) {
        return Err("initial_state must be RUNNING, PAUSED or STOPPED".into());
    }
    match outer.into_keys().next() {
        Some(key) => Err(format!("the key {} must be inside config", super::printable(&key))),
        None => Ok((config, initial_state)),
    }
}

/// Numbers and booleans become text, and null counts as absent.
fn flat(object: Map<String, Value>) -> Result<Config, String> {
    let entry = |(key, value): (String, Value)| match value {
        Value::Null => None,
        Value::String(text) => Some(Ok((key, text))),
        Value::Bool(_) | Value::Number(_) => Some(Ok((key, value.to_string()))),
        _ => Some(Err(format!(
            "the value of {} must be a string, a number or a boolean",
            super::printable(&key)
        ))),
    };
    object.into_iter().filter_map(entry).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_back(name: &str, text: &str) -> Result<ConnectorFile, Failure> {
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join(name), text).unwrap();
        read(&directory.path().join(name))
    }

    #[test]
    fn every_form_gives_the_same_connector() {
        let expected = [("file", "${env:F}"), ("name", "orders"), ("tasks.max", "2")];
        for (name, text) in [
            ("a.properties", "\u{feff}# comment\r\nname=orders\r\ntasks.max = 2\r\nfile=${env:F}\r\n"),
            ("orders.json", "\u{feff}{\"tasks.max\": 2,\r\n\"file\": \"${env:F}\", \"topics\": null}"),
            ("a", r#"{"name": "orders", "config": {"tasks.max": "2", "file": "${env:F}"}, "tasks": []}"#),
        ] {
            let config = read_back(name, text).unwrap().config;
            assert_eq!(
                config,
                Config::from(expected.map(|(key, value)| (key.into(), value.into()))),
                "{name}"
            );
        }
    }

    #[test]
    fn a_mistake_is_named() {
        for (text, reason) in [
            ("{\n\"name\": \"a\",\n}", "line 3"),
            (r#"{"name": "a", "config": {"name": "b"}}"#, "different names"),
            (r#"{"config": {}, "transforms": "x"}"#, "transforms must be inside"),
            (r#"{"topics": ["a"]}"#, "topics must be a string"),
            (r#"{"config": {}, "initial_state": "off"}"#, "RUNNING"),
            ("name=\\u12", "line 1"),
        ] {
            assert!(read_back("a", text).is_err_and(|failure| failure.why.contains(reason)), "{text}");
        }
    }
}
