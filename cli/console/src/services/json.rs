//! Reading the responses of services. A missing field, or one of another type, is empty.

use serde_json::Value;

pub(super) trait Json {
    /// A string.
    fn text(&self) -> &str;
    /// The elements of an array.
    fn items(&self) -> &[Value];
    /// The strings in an array.
    fn texts(&self) -> impl Iterator<Item = &str>;
    /// The fields of an object.
    fn entries(&self) -> impl Iterator<Item = (&str, &Value)>;
    /// A string as it is, nothing for null, and anything else as JSON.
    fn plain(&self) -> String;
}

impl Json for Value {
    fn text(&self) -> &str {
        self.as_str().unwrap_or_default()
    }

    fn items(&self) -> &[Value] {
        self.as_array().map_or(&[], Vec::as_slice)
    }

    fn texts(&self) -> impl Iterator<Item = &str> {
        self.items().iter().filter_map(Self::as_str)
    }

    fn entries(&self) -> impl Iterator<Item = (&str, &Self)> {
        self.as_object().into_iter().flatten().map(|(name, value)| (name.as_str(), value))
    }

    fn plain(&self) -> String {
        match self {
            Self::Null => String::new(),
            Self::String(text) => text.clone(),
            other => other.to_string(),
        }
    }
}
