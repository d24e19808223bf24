//! JAAS files: `SECTION { MODULE required OPTION="VALUE"; ... };`.
//!
//! Java: `sun.security.provider.ConfigFile`, `PropertyExpander`.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use klamm_wire::{Secret, Str};

use super::tokenizer::{Token, Tokenizer};
use super::{ControlFlag, LoginModule};

/// The login modules of each section, in the order of the file.
pub type Sections = BTreeMap<Str, Vec<(LoginModule, ControlFlag)>>;

/// Why Java would reject a file.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct FileError {
    /// From 1.
    pub line: usize,
    /// It quotes no value.
    pub reason: String,
}

/// Reads a JAAS file. `property` looks up the Java system properties that `${name}` stands for.
///
/// # Errors
/// Java would reject it.
pub fn parse_file(text: &str, property: &dyn Fn(&str) -> Option<String>) -> Result<Sections, FileError> {
    let mut tokens = Tokenizer::new(text, true);
    sections(&mut tokens, property).map_err(|reason| FileError { line: tokens.line, reason })
}

fn sections(
    tokens: &mut Tokenizer<'_>,
    property: &dyn Fn(&str) -> Option<String>,
) -> Result<Sections, String> {
    let mut sections = Sections::new();
    loop {
        let name = match tokens.next() {
            Token::End => return Ok(sections),
            Token::Text(name) | Token::SingleQuoted(name) => name,
            Token::Sign('#') => return Err("'#' does not start a comment here; use //".into()),
            Token::Sign(_) => return Err("expected the name of a section, such as KafkaServer".into()),
        };
        expect(tokens, '{', "after the name of a section")?;
        let mut modules = Vec::new();
        loop {
            match tokens.next() {
                Token::Sign('}') => break,
                Token::Text(class) if !class.is_empty() => modules.push(module(tokens, class, property)?),
                _ => return Err("expected the class of a login module, or '}'".into()),
            }
        }
        expect(tokens, ';', "after the '}' of a section")?;
        if sections.insert(name.into(), modules).is_some() {
            return Err("an earlier section has the same name".into());
        }
    }
}

fn module(
    tokens: &mut Tokenizer<'_>,
    class: String,
    property: &dyn Fn(&str) -> Option<String>,
) -> Result<(LoginModule, ControlFlag), String> {
    let flag = match tokens.next() {
        Token::Text(flag) => ControlFlag::parse(&flag),
        _ => None,
    };
    let flag = flag.ok_or(
        "expected required, requisite, sufficient or optional after the login module; is there a ';' before its last option?",
    )?;
    let mut options = BTreeMap::new();
    loop {
        let name = match tokens.next() {
            Token::Sign(';') => return Ok((LoginModule { class: class.into(), options }, flag)),
            Token::Text(name) => name,
            _ => {
                return Err("expected an option NAME=\"VALUE\", or the ';' that ends the login module".into());
            }
        };
        expect(tokens, '=', "after the name of an option")?;
        let Token::Text(value) = tokens.next() else {
            return Err("expected the value of an option in double quotes".into());
        };
        options.insert(Str::from(name), Secret::from(&*expand(&value, property)?));
    }
}

fn expect(tokens: &mut Tokenizer<'_>, sign: char, place: &str) -> Result<(), String> {
    if tokens.next() == Token::Sign(sign) { Ok(()) } else { Err(format!("expected '{sign}' {place}")) }
}

/// Replaces `${name}` with a system property and `${/}` with a slash. `${{...}}` and an unclosed `${` stay as they are.
///
/// # Errors
/// A property is not set, or nothing is left of a value.
pub fn expand(value: &str, property: &dyn Fn(&str) -> Option<String>) -> Result<String, String> {
    let (mut expanded, mut rest) = (String::new(), value);
    while let Some((before, after)) = rest.split_once("${") {
        let is_literal = after.starts_with('{');
        let Some((name, after)) = after.split_once(if is_literal { "}}" } else { "}" }) else { break };
        expanded.push_str(before);
        match name {
            _ if is_literal => expanded.extend(["${", name, "}}"]),
            "/" => expanded.push('/'),
            _ => expanded.push_str(&property(name).ok_or_else(|| unset(name, value))?),
        }
        rest = after;
    }
    expanded.push_str(rest);
    if expanded.is_empty() && !value.is_empty() {
        return Err("a placeholder expands to an empty value".into());
    }
    Ok(expanded)
}

/// Something that only looks like a placeholder may be part of a password, so the name is shown only where it is clearly one.
fn unset(name: &str, value: &str) -> String {
    let is_plain =
        name.chars().all(|character| character.is_ascii_alphanumeric() || "._-:".contains(character));
    let is_clear = is_plain && (value.len() == name.len() + 3 || value.contains('/') && name.contains('.'));
    let name = if is_clear { name } else { "..." };
    format!("${{{name}}} stands for a Java system property that is not set; add -D{name}=VALUE to KAFKA_OPTS")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<Sections, FileError> {
        parse_file(text, &|name| (name == "shop.password").then(|| "filled".into()))
    }

    /// Goal: sections, comments, quoting and placeholders mean what they mean to Java.
    #[test]
    fn a_file_is_read_as_java_reads_it() {
        let text = "// one\nKafkaServer {\r\n a.B Required x=\"a;}\\\"\" /* two */ y=word* z=\"${shop.password}${/}${{k}}${\";\n\
                    c.D optional;\n};\nout.KafkaServer { };";
        let sections = read(text).expect("legal");
        let [(first, ControlFlag::Required), (_, ControlFlag::Optional)] = &sections["KafkaServer"][..]
        else {
            panic!("two modules");
        };
        let values = ["x", "y", "z"].map(|name| first.options[name].text().expect("text"));
        assert_eq!(values, ["a;}\"", "word*", "filled/${{k}}${"]);
        assert!(sections["out.KafkaServer"].is_empty());
    }

    /// Goal: a mistake is reported with its line, and without any value.
    #[test]
    fn mistakes_are_reported_without_values() {
        for text in [
            "A {\n a.B required x='hush'; };",
            "A {\n a.B required x=1hush; };",
            "A {\n a.B required x=\"a${hush}b\"; };",
            "A {\n a.B required; hush=\"hush\"; };",
            "A { a.B required x=\"hush\"\n };",
            "A { a.B required;\n }",
            "A { };\n A { };",
        ] {
            let error = read(text).expect_err(text);
            assert!(error.line == 2 && !error.reason.contains("hush"), "{text}: {error:?}");
        }
    }
}
