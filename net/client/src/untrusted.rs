//! Text that a client or another server chose, made safe for a log line or an error message.
//!
//! The `klamm` binary applies this to every field in its log formatter. Use [`Untrusted`] where such text becomes part of a longer
//! message, so that the rest of the message survives truncation, and in code that may run under another `tracing` subscriber.

use std::fmt::{self, Display, Write};

/// Default bound of the escaped text, in bytes.
pub const BYTES_MAX: usize = 256;

/// Displays a value on one line, without control or invisible characters, truncated to [`BYTES_MAX`].
///
/// ```
/// use klamm_net_client::untrusted::Untrusted;
///
/// assert_eq!(Untrusted("alice\n\u{1b}[31m").to_string(), r"alice\n\u{1b}[31m");
/// assert!(Untrusted("x".repeat(5_000)).to_string().ends_with("x... (5000 bytes)"));
/// ```
#[derive(Clone, Copy, Debug)]
pub struct Untrusted<T>(pub T);

impl<T: Display> Display for Untrusted<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&escaped(&self.0, BYTES_MAX))
    }
}

/// Whether a character moves the cursor, controls a terminal, reorders text or cannot be seen.
#[must_use]
pub fn is_hidden(character: char) -> bool {
    character.is_control()
        || matches!(
            character,
            '\u{61c}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{feff}'
        )
}

/// The value with hidden characters escaped. Beyond `bytes_max` of output, only the original length is given.
pub fn escaped(value: &dyn Display, bytes_max: usize) -> String {
    Bounded::render(value, bytes_max, true)
}

/// The value truncated like [`escaped`], but unchanged otherwise: for formats that have their own escapes.
pub fn truncated(value: &dyn Display, bytes_max: usize) -> String {
    Bounded::render(value, bytes_max, false)
}

/// Keeps the beginning of what is written, and counts the rest.
struct Bounded {
    text: String,
    bytes_max: usize,
    escapes: bool,
    written: usize,
    is_full: bool,
}

impl Bounded {
    fn render(value: &dyn Display, bytes_max: usize, escapes: bool) -> String {
        let mut bounded = Self { text: String::new(), bytes_max, escapes, written: 0, is_full: false };
        // A value that fails to display leaves what it has written so far.
        let _ = write!(bounded, "{value}");
        match bounded.is_full {
            true => format!("{}... ({} bytes)", bounded.text, bounded.written),
            false => bounded.text,
        }
    }
}

impl Write for Bounded {
    fn write_str(&mut self, part: &str) -> fmt::Result {
        self.written += part.len();
        for character in part.chars() {
            if self.is_full {
                break;
            }
            let before = self.text.len();
            match self.escapes && is_hidden(character) {
                true => self.text.extend(character.escape_default()),
                false => self.text.push(character),
            }
            if self.text.len() > self.bytes_max {
                self.text.truncate(before);
                self.is_full = true;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use klamm_common::rng::Rng;

    use super::*;

    /// Goal: any text becomes one short, visible line, and short ordinary text stays as it is.
    #[test]
    fn any_text_becomes_one_short_line() {
        let alphabet: Vec<char> =
            "aü名 \"\\\n\r\t\0\u{1b}\u{7f}\u{85}\u{9b}\u{2028}\u{202e}\u{feff}".chars().collect();
        let mut rng = Rng::new(1);
        for _ in 0..500 {
            let length = rng.bits() % 400;
            let text: String = (0..length).map(|_| alphabet[rng.bits() as usize % alphabet.len()]).collect();
            let shown = Untrusted(&text).to_string();
            assert!(!shown.chars().any(is_hidden) && shown.len() < BYTES_MAX + 20, "{shown:?}");
            let plain: String = text.chars().filter(|it| !is_hidden(*it)).take(80).collect();
            assert_eq!(Untrusted(&plain).to_string(), plain);
        }
        assert_eq!(truncated(&"a\nü", 3), "a\n... (4 bytes)");
    }
}
