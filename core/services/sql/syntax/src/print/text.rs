//! Quoting and lists.

use std::borrow::Cow;
use std::fmt::{self, Display, Formatter};

use crate::ast::{Name, TimeUnit};
use crate::keywords::is_reserved;
use crate::lexer::is_word_part;

/// A name as SQL: in backticks, unless it means the same without them.
pub fn quote_name(name: &str) -> Cow<'_, str> {
    let is_word = name.starts_with(|it: char| it.is_ascii_uppercase() || it == '_')
        && name.chars().all(|it| is_word_part(it) && !it.is_ascii_lowercase());
    let is_ambiguous =
        ["ARRAY", "MAP", "STRUCT", "TABLES"].contains(&name) || TimeUnit::from_name(name).is_some();
    if is_word && !is_ambiguous && !is_reserved(name) {
        return Cow::Borrowed(name);
    }
    Cow::Owned(format!("`{}`", name.replace('`', "``")))
}

/// A string literal.
pub fn quote_string(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

impl Display for Name {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(&quote_name(&self.text))
    }
}

/// The items, each written by `write`, with a separator between them.
pub(super) fn joined<'a, T>(
    items: &'a [T],
    separator: &'a str,
    write: impl Fn(&T, &mut Formatter<'_>) -> fmt::Result + 'a,
) -> impl Display + 'a {
    fmt::from_fn(move |f| {
        for (index, item) in items.iter().enumerate() {
            f.write_str(if index == 0 { "" } else { separator })?;
            write(item, f)?;
        }
        Ok(())
    })
}

/// The items, separated by commas.
pub(super) fn commas<T: Display>(items: &[T]) -> impl Display {
    joined(items, ", ", T::fmt)
}

/// The prefix and the value, if there is a value.
pub(super) fn optional(prefix: &'static str, value: Option<impl Display>) -> impl Display {
    fmt::from_fn(move |f| value.as_ref().map_or(Ok(()), |value| write!(f, "{prefix}{value}")))
}

/// The text, if the condition holds.
pub(super) fn when(condition: bool, text: &str) -> &str {
    if condition { text } else { "" }
}
