//! The records and topics of the input and output files.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use klamm_client::producer::Header;
use klamm_schema::{Definition, Format, Reference};
use klamm_sql_formats::Side;

use crate::json::Json;

/// A record as a file has it.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct FileRecord {
    pub(crate) topic: String,
    pub(crate) key: Json,
    pub(crate) value: Json,
    pub(crate) timestamp: Option<i64>,
    pub(crate) window: Option<Window>,
    pub(crate) headers: Vec<Header>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Window {
    pub(crate) start: i64,
    pub(crate) end: i64,
    pub(crate) is_session: bool,
}

/// A topic that exists before the first statement.
#[derive(Clone, Debug)]
pub(crate) struct PreparedTopic {
    pub(crate) name: String,
    pub(crate) partitions: i32,
    pub(crate) replicas: i16,
    pub(crate) schemas: Vec<PreparedSchema>,
}

#[derive(Clone, Debug)]
pub(crate) struct PreparedSchema {
    pub(crate) subject: String,
    pub(crate) id: Option<i32>,
    /// An invalid schema is an error only for a statement that uses it, because files are often shared between formats.
    pub(crate) definition: Result<Definition, String>,
}

/// Reads the elements of the list `name` of a file. A missing list is empty.
pub(crate) fn list<T>(
    file: &Json,
    name: &str,
    read: impl Fn(&Json) -> Result<T, String>,
) -> Result<Vec<T>, String> {
    match file.given(name) {
        None => Ok(Vec::new()),
        Some(Json::Array(elements)) => {
            let read =
                |(index, element)| read(element).map_err(|reason| format!("{name}[{index}]: {reason}"));
            elements.iter().enumerate().map(read).collect()
        }
        Some(_) => Err(format!("\"{name}\" must be an array")),
    }
}

impl FileRecord {
    pub(crate) fn read(json: &Json) -> Result<Self, String> {
        Ok(Self {
            topic: text(json, "topic")?,
            key: json.member("key").cloned().unwrap_or_default(),
            value: json
                .member("value")
                .cloned()
                .ok_or("\"value\" is missing; a tombstone has the value null")?,
            timestamp: number(json, "timestamp")?,
            window: json.given("window").map(Window::read).transpose()?,
            headers: list(json, "headers", header)?,
        })
    }
}

impl fmt::Display for FileRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "key {}, value {}", self.key, self.value)?;
        self.window.iter().try_for_each(|window| write!(f, ", {window}"))?;
        self.timestamp.iter().try_for_each(|timestamp| write!(f, ", timestamp {timestamp}"))?;
        self.headers.iter().try_for_each(|(key, value)| {
            let value = value.as_ref().map_or(Json::Null, |value| Json::Text(STANDARD.encode(value)));
            write!(f, ", header {}={value}", Json::Text(key.to_string()))
        })
    }
}

impl Window {
    fn read(json: &Json) -> Result<Self, String> {
        let bound = |name| number(json, name)?.ok_or(format!("the window has no \"{name}\""));
        let is_session = match text(json, "type")?.to_lowercase().as_str() {
            "session" => true,
            "time" => false,
            _ => return Err("the type of a window is \"time\" or \"session\"".into()),
        };
        Ok(Self { start: bound("start")?, end: bound("end")?, is_session })
    }
}

impl fmt::Display for Window {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}..{}", if self.is_session { "session" } else { "window" }, self.start, self.end)
    }
}

impl PreparedTopic {
    pub(crate) fn read(json: &Json) -> Result<Self, String> {
        let (name, mut schemas) = (text(json, "name")?, Vec::new());
        for side in [Side::Key, Side::Value] {
            let (subject, definition) = (side.subject(&name), schema(json, side).transpose());
            let id = number(json, &format!("{side}SchemaId"))?;
            schemas.extend(definition.map(|definition| PreparedSchema { subject, id, definition }));
        }
        let partitions = number(json, "partitions")?.or(number(json, "numPartitions")?).unwrap_or(1);
        let replicas = number(json, "replicas")?.unwrap_or(1);
        if partitions < 1 || replicas < 1 {
            return Err("\"partitions\" and \"replicas\" must be at least 1".into());
        }
        Ok(Self { name, partitions, replicas, schemas })
    }
}

pub(crate) fn header(json: &Json) -> Result<Header, String> {
    let value = json.given("VALUE").map(|value| base64(&value.text()).ok_or("\"VALUE\" is not Base64"));
    Ok((text(json, "KEY")?.into(), value.transpose()?.map(Into::into)))
}

pub(crate) fn base64(text: &str) -> Option<Vec<u8>> {
    STANDARD_NO_PAD.decode(text.trim_end_matches('=')).ok()
}

fn schema(topic: &Json, side: Side) -> Result<Option<Definition>, String> {
    let Some(schema) = topic.given(&format!("{side}Schema")) else { return Ok(None) };
    let Some(format) = language(topic.given(&format!("{side}Format")), Format::Avro)? else {
        return Ok(None);
    };
    let mut references = Vec::new();
    for reference in list(topic, &format!("{side}SchemaReferences"), |it| Ok(it.clone()))? {
        let name = text(&reference, "name")?;
        let own = language(reference.given("format"), format)?.unwrap_or(format);
        let schema = reference.given("schema").ok_or(format!("the reference {name} has no schema"))?;
        // A reference may use those before it.
        let parsed =
            definition(own, schema, Vec::new()).or_else(|_| definition(own, schema, references.clone()));
        let definition = parsed.map_err(|reason| format!("the reference {name}: {reason}"))?;
        references.push(Reference { name: name.into(), definition });
    }
    definition(format, schema, references).map(Some)
}

/// `None` for a format that has no schemas.
fn language(name: Option<&Json>, default: Format) -> Result<Option<Format>, String> {
    let Some(name) = name.map(Json::text) else { return Ok(Some(default)) };
    if name.eq_ignore_ascii_case("JSON") {
        return Ok(Some(Format::Json));
    }
    let kind = name.parse::<klamm_sql_formats::FormatKind>();
    kind.map(|kind| kind.language()).map_err(|error| error.message().to_owned())
}

fn definition(format: Format, schema: &Json, references: Vec<Reference>) -> Result<Definition, String> {
    let text = match schema {
        Json::Text(text) if format == Format::Protobuf || text.trim_start().starts_with(['{', '[', '"']) => {
            text.clone()
        }
        _ => schema.to_string(),
    };
    Definition::parse(format, &text, references).map_err(|error| format!("invalid {format} schema: {error}"))
}

fn text(json: &Json, name: &str) -> Result<String, String> {
    match json.member(name) {
        Some(Json::Text(text)) => Ok(text.clone()),
        Some(_) => Err(format!("\"{name}\" must be a string")),
        None => Err(format!("\"{name}\" is missing")),
    }
}

fn number<T: std::str::FromStr>(json: &Json, name: &str) -> Result<Option<T>, String> {
    let parse = |value: &Json| {
        value.text().parse().map_err(|_| format!("\"{name}\" must be an integer, not {value}"))
    };
    json.given(name).map(parse).transpose()
}
