//! `response.http.headers.config`: changes to the headers of every response, in the syntax of Jetty's `HeaderFilter`.

use hyper::header::{
    CONNECTION, CONTENT_LENGTH, HeaderMap, HeaderName, HeaderValue, TRANSFER_ENCODING, UPGRADE,
};

pub(crate) const KEY: &str = "response.http.headers.config";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ResponseHeaders(Vec<Change>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Change {
    replaces: bool,
    name: HeaderName,
    value: HeaderValue,
}

impl ResponseHeaders {
    /// Reads `ACTION NAME: VALUE`, separated by commas. An item that contains a comma is in quotation marks.
    pub(crate) fn parse(text: &str) -> Result<Self, &'static str> {
        let mut is_quoted = false;
        let items = text.split(|character| {
            is_quoted ^= character == '"';
            character == ',' && !is_quoted
        });
        let items = items.map(str::trim).filter(|item| !item.is_empty());
        let unquoted =
            items.map(|item| item.strip_prefix('"').and_then(|it| it.strip_suffix('"')).unwrap_or(item));
        let changes: Option<_> = unquoted.map(Change::parse).collect();
        changes.map(Self).ok_or("expected items such as `set X-Frame-Options: DENY`, with the action set or add, and no header of the framing")
    }

    pub(crate) fn apply(&self, headers: &mut HeaderMap) {
        for Change { replaces, name, value } in &self.0 {
            if *replaces {
                headers.remove(name);
            }
            headers.append(name, value.clone());
        }
    }
}

impl Change {
    fn parse(item: &str) -> Option<Self> {
        let (action, header) = item.trim().split_once(' ')?;
        let (name, value) = header.split_once(':')?;
        let name = name
            .trim()
            .parse()
            .ok()
            .filter(|name| ![CONNECTION, CONTENT_LENGTH, TRANSFER_ENCODING, UPGRADE].contains(name))?;
        let replaces = ["add", "set"].iter().position(|known| known.eq_ignore_ascii_case(action))? == 1;
        Some(Self { replaces, name, value: value.trim().parse().ok()? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headers_are_set_or_added() {
        let mut headers = HeaderMap::new();
        ResponseHeaders::parse(r#"add A: 1, set A: 2, "add A: no-cache, no-store""#)
            .unwrap()
            .apply(&mut headers);
        assert_eq!(Vec::from_iter(headers.get_all("a")), ["2", "no-cache, no-store"]);

        for wrong in ["A: 1", "remove A: 1", "set Content-Length: 1", "set A: 1, 2", "set A: 1\nB: 2"] {
            assert!(ResponseHeaders::parse(wrong).is_err(), "{wrong}");
        }
    }
}
