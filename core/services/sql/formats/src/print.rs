//! The text of `PRINT`, which guesses the formats of a topic from its records.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::Arc;

use klamm_schema::framing::SchemaId;
use klamm_schema_client::{Error, Reader, Registry};
use klamm_service::Cx;
use klamm_sql_expr::{double_text, timestamp_text};

use crate::format::FormatKind;
use crate::json;

/// The largest time that is taken for the bound of a window: the end of the year 9999.
const WINDOW_MS_MAX: i64 = 253_402_300_800_000;

/// Writes the lines of `PRINT` for the records of one topic.
///
/// It keeps the formats that fit all records so far, prints with the first of them, and names them whenever they change.
#[derive(Clone, Debug, Default)]
pub struct Printer {
    /// Of the keys and of the values. `None` before the first that is not null.
    guesses: [Option<Vec<Guess>>; 2],
    announced: [String; 2],
}

/// Guesses are ordered by how unlikely they are to fit by chance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Guess {
    format: Candidate,
    window: Option<Window>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Candidate {
    Registered(FormatKind),
    Json,
    String,
    Int,
    BigInt,
    Double,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Window {
    Session,
    Time,
}

impl Printer {
    /// The lines for a record: the formats if they have changed, and the record.
    ///
    /// # Errors
    /// Only [`Error::Pending`]; nothing has changed then. Without its schema, a record is printed as bytes.
    pub fn lines<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        mut registry: Option<&mut Registry>,
        (partition, timestamp): (i32, i64),
        key: Option<&[u8]>,
        value: Option<&[u8]>,
    ) -> Result<Vec<String>, Error> {
        let mut schema = |bytes: Option<&[u8]>| {
            let framed = bytes.filter(|bytes| matches!(SchemaId::read(bytes), Some((SchemaId::Id(1..), _))));
            match registry
                .as_mut()
                .zip(framed)
                .map(|(registry, bytes)| (registry.reader(cx, "", bytes, None), bytes))
            {
                Some((Ok((reader, payload)), bytes)) => Ok(Some((reader, bytes.len() - payload.len()))),
                Some((Err(Error::Pending), _)) => Err(Error::Pending),
                _ => Ok(None),
            }
        };
        let schemas = [schema(key)?, schema(value)?];
        Ok(self.format((partition, timestamp), [key, value], &schemas))
    }

    pub(crate) fn format(
        &mut self,
        (partition, timestamp): (i32, i64),
        parts: [Option<&[u8]>; 2],
        schemas: &[Option<Framed>; 2],
    ) -> Vec<String> {
        let [key, value] = [0, 1].map(|side| match parts[side] {
            Some(bytes) => {
                narrow(&mut self.guesses[side], readings(bytes, side == 0, schemas[side].as_ref()))
                    .unwrap_or_else(|| escaped(bytes))
            }
            None => "<null>".to_owned(),
        });
        let mut lines = Vec::new();
        for (side, label) in ["Key", "Value"].into_iter().enumerate() {
            let line = format!("{label} format: {}", names(self.guesses[side].as_deref()));
            if self.announced[side] != line {
                self.announced[side].clone_from(&line);
                lines.push(line);
            }
        }
        let time = match timestamp {
            ..0 => "N/A".to_owned(),
            _ => format!("{} Z", timestamp_text(timestamp).replace('-', "/").replace('T', " ")),
        };
        lines.push(format!("rowtime: {time}, key: {key}, value: {value}, partition: {partition}"));
        lines
    }
}

/// The schema that some bytes name, and the length of their frame.
type Framed = (Arc<Reader>, usize);

/// Keeps the guesses that have a reading, and returns the first reading. If none has, guessing starts again.
fn narrow(guesses: &mut Option<Vec<Guess>>, mut readings: BTreeMap<Guess, String>) -> Option<String> {
    let guesses = guesses.get_or_insert_default();
    guesses.retain(|guess| readings.contains_key(guess));
    if guesses.is_empty() {
        guesses.extend(readings.keys());
    }
    readings.remove(guesses.first()?)
}

fn readings(bytes: &[u8], is_key: bool, schema: Option<&Framed>) -> BTreeMap<Guess, String> {
    let mut readings: BTreeMap<_, _> =
        read(bytes, schema).map(|(format, text)| (Guess { format, window: None }, text)).collect();
    let Some((rest, start)) = split_time(bytes).filter(|_| is_key) else { return readings };
    let session = split_time(rest).filter(|(_, end)| *end >= start);
    let session = session.map(|(key, end)| (Window::Session, key, end.to_string()));
    for (window, key, end) in session.into_iter().chain([(Window::Time, rest, "-".to_owned())]) {
        let windowed =
            |(format, text)| (Guess { format, window: Some(window) }, format!("[{text}@{start}/{end}]"));
        readings.extend(read(key, schema).map(windowed));
    }
    readings
}

fn split_time(bytes: &[u8]) -> Option<(&[u8], i64)> {
    let (rest, time) = bytes.split_last_chunk().map(|(rest, time)| (rest, i64::from_be_bytes(*time)))?;
    (!rest.is_empty() && (0..WINDOW_MS_MAX).contains(&time)).then_some((rest, time))
}

/// The formats that some bytes fit, each with their text.
fn read(bytes: &[u8], schema: Option<&Framed>) -> impl Iterator<Item = (Candidate, String)> {
    let text = str::from_utf8(bytes).ok().filter(|text| !text.contains(is_unprintable));
    let wide = <[u8; 8]>::try_from(bytes).ok();
    let readings = [
        schema.and_then(|(reader, frame_len)| read_registered(reader, bytes.get(*frame_len..)?)),
        text.filter(|text| json::is_valid(text)).map(|text| (Candidate::Json, text.to_owned())),
        text.map(|text| (Candidate::String, text.to_owned())),
        bytes.try_into().ok().map(|bytes| (Candidate::Int, i32::from_be_bytes(bytes).to_string())),
        wide.map(|bytes| (Candidate::BigInt, i64::from_be_bytes(bytes).to_string())),
        wide.map(|bytes| (Candidate::Double, double_text(f64::from_be_bytes(bytes)))),
    ];
    readings.into_iter().flatten()
}

fn read_registered(reader: &Reader, payload: &[u8]) -> Option<(Candidate, String)> {
    let language = Some(reader.definition.format());
    let kind = FormatKind::ALL.iter().find(|kind| kind.language() == language)?;
    let mut out = Vec::new();
    reader.codec.to_json_with(payload, klamm_schema::BranchNames::Nowhere, &mut out).ok()?;
    Some((Candidate::Registered(*kind), String::from_utf8(out).ok()?))
}

/// Control characters could change the terminal of the user.
fn is_unprintable(character: char) -> bool {
    character.is_control() && !character.is_ascii_whitespace()
}

fn escaped(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, &byte| {
        match byte {
            b' '..=b'~' => text.push(byte.into()),
            _ => write!(text, "\\x{byte:02X}").expect("a string takes any text"),
        }
        text
    })
}

fn names(guesses: Option<&[Guess]>) -> String {
    let Some(guesses) = guesses else { return "unknown, no data processed".to_owned() };
    let names = guesses.iter().map(|Guess { format, window }| {
        let name = match format {
            Candidate::Registered(kind) => kind.name(),
            Candidate::Json => "JSON",
            Candidate::String => "KAFKA_STRING",
            Candidate::Int => "KAFKA_INT",
            Candidate::BigInt => "KAFKA_BIGINT",
            Candidate::Double => "KAFKA_DOUBLE",
        };
        match window {
            None => name.to_owned(),
            Some(Window::Session) => format!("SESSION({name})"),
            Some(Window::Time) => format!("HOPPING({name}) or TUMBLING({name})"),
        }
    });
    names.reduce(|all, name| format!("{all} or {name}")).unwrap_or_else(|| "unknown".to_owned())
}
