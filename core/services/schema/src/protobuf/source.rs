//! From text or Base64 to the source form of a file.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use prost::Message as _;
use prost_types::source_code_info::Location;
use prost_types::{DescriptorProto, FileDescriptorProto};

use super::link::{self, Imports};
use super::print::{self, Entries, Order};
use super::{Problem, check, indexes, options};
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
    // Confluent's registry prints this character without an escape.
    let text = &text.replace('\0', "\\000");
    check_brackets(text)?;
    let mut file = protox_parse::parse(link::MAIN, text).map_err(|error| {
        let offset = error.span().map_or(text.trim_end().len(), |span| span.start);
        SchemaError::invalid(error.to_string()).at_line(line_at(text, offset))
    })?;
    let lines = Lines(file.source_code_info.take().map(|info| info.location).unwrap_or_default());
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
    let (linked, leniency, _) =
        link::leniently(|leniency| link::descriptor(&file, &bytes, imports, leniency))
            .map_err(|problem| problem.error)?;
    let lacks_import =
        file.dependency.iter().any(|path| linked.parent_pool().get_file_by_name(path).is_none());
    let (source, unknown) = options::resolved_source(&linked, &file, leniency);
    // Without its import, the name of an option is not known.
    match unknown.filter(|_| !lacks_import) {
        None => Ok(print::file(&source, Order::Written, Entries::Declared)),
        Some(unknown) => Err(SchemaError::invalid(format!(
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

/// A file without extensions and custom options, other than those of `confluent/meta.proto`.
pub(super) fn without_extensions(source: &FileDescriptorProto) -> FileDescriptorProto {
    fn clear(message: &mut DescriptorProto) {
        message.extension.clear();
        message.extension_range.clear();
        message.nested_type.iter_mut().for_each(clear);
    }

    let mut file = FileDescriptorProto { extension: Vec::new(), ..source.clone() };
    file.message_type.iter_mut().for_each(clear);
    options::visit(&mut file, &mut |_, _, all| all.retain(|option| !options::is_custom(option)));
    file
}

/// Reverts [`mark_map_entries`] in another form of the `sources`.
pub(super) fn unmark_map_entries(messages: &mut [DescriptorProto], sources: &[DescriptorProto]) {
    for (message, source) in messages.iter_mut().zip(sources) {
        if indexes::is_declared_entry(source) {
            message.options.clone_from(&source.options);
        }
        unmark_map_entries(&mut message.nested_type, &source.nested_type);
    }
}

/// Gives an entry type that is written out the form that `map<K, V>` has.
pub(super) fn mark_map_entries(message: &mut DescriptorProto) {
    if let Some(own) = &mut message.options
        && let Some(at) = own.uninterpreted_option.iter().position(options::is_map_entry)
    {
        own.uninterpreted_option.remove(at);
        own.map_entry = Some(true);
    }
    message.nested_type.iter_mut().for_each(mark_map_entries);
}
