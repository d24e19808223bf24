//! From text or Base64 to the source form of a file.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use prost::Message as _;
use prost_types::source_code_info::Location;
use prost_types::{DescriptorProto, FileDescriptorProto};

use super::link::{self, Imports};
use super::print::{self, Order};
use super::{Problem, check, options};
use crate::{SchemaError, SchemaErrorKind, limits};

/// The ranges of one `extensions` statement with options. The parser copies the options for each range.
const RANGES_WITH_OPTIONS: usize = 32;

/// The positions of a text's declarations.
pub(super) struct Lines(Vec<Location>);

impl Lines {
    /// The error, with the line of the innermost declaration that contains its path.
    pub(super) fn locate(&self, problem: Problem) -> SchemaError {
        let around = self.0.iter().filter(|it| !it.path.is_empty() && problem.path.starts_with(&it.path));
        let line = around.max_by_key(|it| it.path.len()).and_then(|it| it.span.first());
        match line.and_then(|&line| usize::try_from(line).ok()) {
            Some(line) => problem.error.at_line(line + 1),
            None => problem.error,
        }
    }
}

/// Parses a `.proto` text. The positions are returned separately, because linking with them takes quadratic time.
pub(super) fn parse(text: &str) -> Result<(FileDescriptorProto, Lines), SchemaError> {
    if text.trim().is_empty() {
        return Err(SchemaError::invalid("the schema is empty"));
    }
    check_brackets(text)?;
    let mut file = protox_parse::parse(link::MAIN, text).map_err(|error| {
        let offset = error.span().map_or(text.trim_end().len(), |span| span.start);
        SchemaError::invalid(error.to_string()).at_line(line_at(text, offset))
    })?;
    let lines = Lines(file.source_code_info.take().map(|info| info.location).unwrap_or_default());
    file.message_type.iter_mut().for_each(mark_map_entries);
    Ok((file, lines))
}

/// Every declaration contains a character that Base64 does not have.
pub(super) fn is_base64(text: &str) -> bool {
    let text = text.trim();
    let is_digit = |c: char| c.is_ascii_alphanumeric() || "+/=\n".contains(c);
    !text.is_empty() && !text.starts_with("//") && text.chars().all(is_digit)
}

/// Prints a `FileDescriptorProto` in Base64.
pub(super) fn descriptor_to_text(base64: &str, imports: &Imports) -> Result<String, SchemaError> {
    let neither = || {
        SchemaError::invalid("the schema is neither a .proto text nor a FileDescriptorProto in Base64")
            .at_line(1)
    };
    let digits = base64.trim().trim_end_matches('=').replace('\n', "");
    let bytes = STANDARD_NO_PAD.decode(digits).map_err(|_| neither())?;
    let mut file = FileDescriptorProto::decode(bytes.as_slice()).map_err(|_| neither())?;
    let mut is_compiled = true;
    options::visit(&mut file, &mut |_, _, options| is_compiled &= options.is_empty());
    if !is_compiled {
        return Err(SchemaError::invalid("the descriptor has uninterpreted options; send the .proto text"));
    }
    check::file(&mut file).map_err(|problem| problem.error)?;
    let linked = link::descriptor(&file, &bytes, imports).map_err(|problem| problem.error)?;
    match options::resolved_source(&linked, &file) {
        (source, None) => Ok(print::file(&source, Order::Written)),
        (_, Some(unknown)) => Err(SchemaError::invalid(format!(
            "the descriptor has an option that none of its imports declares: {unknown}"
        ))),
    }
}

/// Rejects deep nesting before the parser recurses.
fn check_brackets(text: &str) -> Result<(), SchemaError> {
    let too_large =
        |at, message| Err(SchemaError::new(SchemaErrorKind::TooLarge, message).at_line(line_at(text, at)));
    let (bytes, mut at, mut depth, mut commas) = (text.as_bytes(), 0, 0_usize, 0);
    while let Some(&byte) = bytes.get(at) {
        let rest = &bytes[at + 1..];
        match (byte, rest.first()) {
            (b'/', Some(b'/')) | (b'#', _) => at += rest.iter().take_while(|&&it| it != b'\n').count(),
            (b'/', Some(b'*')) => {
                at += rest[1..].windows(2).position(|it| it == b"*/").unwrap_or(rest.len()) + 3
            }
            (b'"' | b'\'', _) => at += string_length(rest, byte),
            (b'[', _) if commas >= RANGES_WITH_OPTIONS => {
                return too_large(
                    at,
                    format!("more than {RANGES_WITH_OPTIONS} extension ranges share options"),
                );
            }
            (b'{' | b'[' | b'<' | b'(', _) => (depth, commas) = (depth + 1, 0),
            (b'}' | b']' | b'>' | b')', _) => (depth, commas) = (depth.saturating_sub(1), 0),
            (b';' | b':' | b'=', _) => commas = 0,
            (b',', _) => commas += 1,
            _ => {}
        }
        if depth > limits::SCHEMA_DEPTH {
            return too_large(
                at,
                format!("the schema is nested more than {} levels deep", limits::SCHEMA_DEPTH),
            );
        }
        at += 1;
    }
    Ok(())
}

/// The length of a string literal after its opening quote. A line break also ends it.
pub(super) fn string_length(rest: &[u8], quote: u8) -> usize {
    let mut is_escaped = false;
    let end = rest.iter().position(|&byte| {
        let is_end = byte == b'\n' || (byte == quote && !is_escaped);
        is_escaped = byte == b'\\' && !is_escaped;
        is_end
    });
    end.map_or(rest.len(), |end| end + 1)
}

fn line_at(text: &str, offset: usize) -> usize {
    1 + text.bytes().take(offset).filter(|&byte| byte == b'\n').count()
}

/// Gives an entry type that is written out, as other registries print it, the form that `map<K, V>` has.
fn mark_map_entries(message: &mut DescriptorProto) {
    if let Some(options) = &mut message.options {
        let is_mark = |it: &_| options::name(it) == "map_entry" && it.identifier_value() == "true";
        if let Some(at) = options.uninterpreted_option.iter().position(is_mark) {
            options.uninterpreted_option.remove(at);
            options.map_entry = Some(true);
        }
    }
    message.nested_type.iter_mut().for_each(mark_map_entries);
}
