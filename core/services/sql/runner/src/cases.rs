//! Files with many tests in a compact form, which `cases/README.md` describes.

use crate::files::{self, FileRecord, PreparedTopic, Window};
use crate::json::Json;
use crate::{Failure, Test};

/// One test of a file.
#[derive(Clone, Debug, Default)]
pub struct Case {
    /// Its name, with the format or the expression.
    pub name: String,
    /// The line on which it starts, from 1.
    pub line: usize,
    test: Test,
    /// Streams and tables, each with its columns.
    columns: Vec<(String, String)>,
    rejection: Option<String>,
    failure: Option<String>,
}

/// A line with its number.
type Line<'a> = (usize, &'a str);

/// The cases of a file.
///
/// # Errors
/// A line is invalid, or a case expects nothing.
pub fn parse(text: &str) -> Result<Vec<Case>, String> {
    let lines: Vec<Line<'_>> = (1..).zip(text.lines()).filter(|(_, line)| !line.starts_with('#')).collect();
    let mut sections = lines.chunk_by(|_, (_, next)| !next.starts_with("== ")).peekable();
    let common = sections.next_if(|lines| !lines[0].1.starts_with("== ")).unwrap_or_default();
    let mut cases = Vec::new();
    for section in sections {
        let ((line, title), lines) = (section[0], [common, &section[1..]].concat());
        let formats = lines.iter().rev().find_map(|(_, line)| line.strip_prefix("formats:"));
        for format in formats.unwrap_or("JSON").split_whitespace() {
            let suffix = formats.map(|_| format!(" ({format})")).unwrap_or_default();
            let case = Case { name: format!("{}{suffix}", &title[3..]), line, ..Case::default() };
            cases.extend(Reader { case, given: None, expressions: Vec::new() }.read(&lines, format)?);
        }
    }
    Ok(cases)
}

impl Case {
    /// Runs the case.
    ///
    /// # Errors
    /// What has happened instead of the expected result.
    pub fn run(&self) -> Result<(), String> {
        let mut warnings = String::new();
        let result = self.test.prepare().and_then(|mut prepared| {
            let listed =
                |name: &str| prepared.columns(name).unwrap_or_else(|| "no such stream or table".into());
            let columns: Vec<_> = self.columns.iter().map(|(name, _)| listed(name)).collect();
            let result = prepared.run();
            warnings = prepared.warnings().iter().map(|warning| format!("\n  log: {warning}")).collect();
            result.map(|_| columns)
        });
        let has = |message: &str, part: &str| message.to_lowercase().contains(&part.to_lowercase());
        match (result, &self.rejection, &self.failure) {
            (Ok(actual), None, None) => self.check_columns(&actual),
            (Ok(_), Some(part), _) => Err(format!("the statements were accepted, not rejected with: {part}")),
            (Ok(_), _, Some(part)) => Err(format!("no query has failed with: {part}")),
            (Err(Failure::Rejected { error, is_last: true }), Some(part), _)
                if has(&error.to_string(), part) =>
            {
                Ok(())
            }
            (Err(Failure::Stopped(message)), _, Some(part)) if has(&message, part) => Ok(()),
            (Err(failure), Some(part), _) => {
                Err(format!("expected a rejection of the last statement with: {part}\n{failure}"))
            }
            (Err(failure), ..) => Err(format!("{failure}{warnings}")),
        }
    }

    fn check_columns(&self, actual: &[String]) -> Result<(), String> {
        let plain = |text: &str| text.replace("PRIMARY KEY", "KEY").replace(['`', ' '], "");
        match self.columns.iter().zip(actual).find(|((_, expected), actual)| plain(expected) != plain(actual))
        {
            Some(((name, expected), actual)) => {
                Err(format!("columns of {name}: expected {expected}, got {actual}"))
            }
            None => Ok(()),
        }
    }
}

/// Reads the lines of one case.
struct Reader {
    case: Case,
    /// The columns and the record for expressions.
    given: Option<(String, Json)>,
    expressions: Vec<Case>,
}

impl Reader {
    fn read(mut self, lines: &[Line<'_>], format: &str) -> Result<Vec<Case>, String> {
        let mut lines = lines.iter().peekable();
        while let Some(&(number, line)) = lines.next() {
            let mut line = line.to_owned();
            while let Some((_, more)) =
                lines.next_if(|(_, next)| line.starts_with("topic:") && next.starts_with(' '))
            {
                line.push_str(more);
            }
            self.line(number, &line.replace("{FORMAT}", format))
                .map_err(|reason| format!("line {number}: {reason}"))?;
        }
        let Case { test, columns, rejection, failure, line, .. } = &self.case;
        if !test.compared.is_empty() || !columns.is_empty() || rejection.is_some() || failure.is_some() {
            self.expressions.push(self.case);
        } else if self.expressions.is_empty() {
            return Err(format!("line {line}: the case expects nothing"));
        }
        Ok(self.expressions)
    }

    fn line(&mut self, number: usize, line: &str) -> Result<(), String> {
        let (marker, rest) = line.split_once(' ').map_or((line, ""), |(marker, rest)| (marker, rest.trim()));
        let test = &mut self.case.test;
        match marker {
            ">" => test.inputs.push(record(rest)?),
            "<" if rest.contains(' ') => test.expect(record(rest)?),
            "<" => drop(test.compared.insert(rest.to_owned())),
            "?" => self.expressions.push(self.expression(number, rest)?),
            "rejected:" => self.case.rejection = Some(rest.to_owned()),
            "failed:" => self.case.failure = Some(rest.to_owned()),
            "formats:" => {}
            "topic:" => test.topics.push(PreparedTopic::read(&Json::parse(rest)?)?),
            "columns:" => {
                let (name, columns) = rest.split_once(' ').ok_or("expected a name and columns")?;
                self.case.columns.push((name.to_owned(), columns.to_owned()));
            }
            "given:" => {
                let (columns, value) = rest.split_once(" = ").ok_or("expected COLUMNS = VALUE")?;
                self.given = Some((columns.to_owned(), Json::parse(value)?));
            }
            _ => test.statements.extend([line, "\n"]),
        }
        Ok(())
    }

    fn expression(&self, line: usize, text: &str) -> Result<Case, String> {
        // Lambdas have the same arrow, but what follows theirs is no complete result.
        let mut arrows = text.match_indices(" => ").map(|(at, _)| (&text[..at], text[at + 4..].trim()));
        let found = arrows.find_map(|(expression, result)| Some((expression, Expected::parse(result)?)));
        let (expression, expected) = found.ok_or("expected EXPRESSION => JSON, or => rejected: TEXT")?;
        let (columns, value) = self.given.clone().unwrap_or(("UNUSED INT".into(), Json::Object(Vec::new())));
        let mut case = Case { name: format!("{}: {expression}", self.case.name), line, ..Case::default() };
        case.test.statements = format!(
            "{}CREATE STREAM GIVEN ({columns}) WITH (kafka_topic='GIVEN', value_format='JSON');\n\
             CREATE STREAM COMPUTED AS SELECT {expression} AS RESULT FROM GIVEN;",
            self.case.test.statements
        );
        case.test.inputs.push(FileRecord { topic: "GIVEN".into(), value, ..FileRecord::default() });
        match expected {
            Expected::Rejection(part) => case.rejection = Some(part.to_owned()),
            Expected::Value(result, ty) => {
                let value = Json::Object(vec![("RESULT".into(), result)]);
                case.test.expect(FileRecord { topic: "COMPUTED".into(), value, ..FileRecord::default() });
                case.columns.extend(ty.map(|ty| ("COMPUTED".into(), format!("RESULT {ty}"))));
            }
        }
        Ok(case)
    }
}

enum Expected<'a> {
    Rejection(&'a str),
    /// With its type, if one is given.
    Value(Json, Option<&'a str>),
}

impl<'a> Expected<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        if let Some(part) = text.strip_prefix("rejected:") {
            return Some(Self::Rejection(part.trim()));
        }
        match Json::parse_first(text).ok()? {
            (value, "") => Some(Self::Value(value, None)),
            (value, rest) => rest.strip_prefix("::").map(|ty| Self::Value(value, Some(ty.trim()))),
        }
    }
}

fn record(text: &str) -> Result<FileRecord, String> {
    let (topic, rest) = text.split_once(' ').ok_or("expected a topic and a value")?;
    let (value, mut rest) = Json::parse_first(rest)?;
    let mut record = FileRecord { topic: topic.to_owned(), value, ..FileRecord::default() };
    if let Ok((value, after)) = Json::parse_first(rest) {
        (record.key, rest) = (std::mem::replace(&mut record.value, value), after);
    }
    while !rest.is_empty() {
        rest = option(&mut record, rest)?;
    }
    Ok(record)
}

/// Applies the option at the start of a text, and returns the rest.
fn option<'a>(record: &mut FileRecord, text: &'a str) -> Result<&'a str, String> {
    if let Some(headers) = text.strip_prefix("headers=") {
        let (headers, rest) = Json::parse_first(headers)?;
        record.headers =
            files::list(&Json::Object(vec![("headers".into(), headers)]), "headers", files::header)?;
        return Ok(rest);
    }
    let (word, rest) = text.split_once(' ').unwrap_or((text, ""));
    let invalid = || format!("'{word}' is neither JSON nor an option");
    if let Some(timestamp) = word.strip_prefix('@') {
        record.timestamp = Some(timestamp.parse().map_err(|_| invalid())?);
    } else {
        record.window = Some(window(word).ok_or_else(invalid)?);
    }
    Ok(rest.trim_start())
}

fn window(word: &str) -> Option<Window> {
    let (kind, bounds) = word.split_once('=').filter(|(kind, _)| ["window", "session"].contains(kind))?;
    let (start, end) = bounds.split_once("..")?;
    Some(Window { start: start.parse().ok()?, end: end.parse().ok()?, is_session: kind == "session" })
}
