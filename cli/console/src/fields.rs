//! The fields of forms and URLs.

use std::str::FromStr;

use klamm_cli_base::exit::{Exit, Failure};

/// The fields of a form or an address, in their order.
#[derive(Clone, Debug, Default)]
pub(crate) struct Fields(pub(crate) Vec<(String, String)>);

impl Fields {
    /// A field without the spaces around it; empty if it is missing.
    pub(crate) fn text(&self, name: &str) -> &str {
        self.raw(name).trim()
    }

    /// A field as it was typed.
    pub(crate) fn raw(&self, name: &str) -> &str {
        self.0.iter().find(|(field, _)| field == name).map_or("", |(_, value)| value)
    }

    /// Whether a box is ticked.
    pub(crate) fn is_set(&self, name: &str) -> bool {
        !self.text(name).is_empty()
    }

    /// A field that has to be there.
    pub(crate) fn needed(&self, name: &str) -> Result<&str, Failure> {
        match self.text(name) {
            "" => Err(Failure::new(Exit::Usage, format!("`{name}` is missing"), "the field is empty")),
            text => Ok(text),
        }
    }

    /// A number; `None` for an empty field.
    pub(crate) fn number<T: FromStr>(&self, name: &str) -> Result<Option<T>, Failure> {
        let text = self.text(name).replace([' ', '\u{a0}', '\u{202f}'], "");
        if text.is_empty() {
            return Ok(None);
        }
        let number = text.parse().map(Some);
        number.map_err(|_| {
            Failure::new(
                Exit::Usage,
                format!("`{name}` is invalid"),
                format!("`{text}` is not a valid number for this field"),
            )
        })
    }

    /// The query string of this page with some fields replaced. An empty value removes a field.
    pub(crate) fn with(&self, changes: &[(&str, &str)]) -> String {
        let kept = self.0.iter().map(|(name, value)| (&**name, &**value));
        let kept = kept.filter(|(name, _)| changes.iter().all(|(changed, _)| changed != name));
        let pairs = kept.chain(changes.iter().copied()).filter(|(_, value)| !value.is_empty());
        let pairs: Vec<_> =
            pairs.map(|(name, value)| format!("{}={}", encoded(name), encoded(value))).collect();
        format!("?{}", pairs.join("&"))
    }
}

/// Text as part of a URL.
pub(crate) fn encoded(text: &str) -> String {
    let mut encoded = String::with_capacity(text.len());
    for byte in text.bytes() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'_' | b'.' | b'~' => encoded.push(byte.into()),
            _ => encoded.push_str(&format!("%{byte:02X}")),
        }
    }
    encoded
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_text_fits_into_an_address() {
        assert_eq!(encoded("a b&c=ü/../"), "a%20b%26c%3D%C3%BC%2F..%2F");
    }

    /// Goal: numbers are read as people copy them, and what is none is named.
    #[test]
    fn numbers_may_have_spaces() {
        let fields = Fields(vec![("a".into(), " 1\u{202f}000 ".into()), ("b".into(), "x".into())]);
        assert_eq!(fields.number::<i64>("a"), Ok(Some(1000)));
        assert_eq!(fields.number::<i64>("c"), Ok(None));
        assert!(
            fields
                .number::<i64>("b")
                .unwrap_err()
                .to_string()
                .contains("`x` is not a valid number for this field")
        );
    }
}
