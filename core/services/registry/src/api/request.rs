//! A routed request, and its parameters.

use std::borrow::Cow;

use bytes::Bytes;
use klamm_service::RequestHead;
use klamm_service::http::header::CONTENT_TYPE;
use serde::de::DeserializeOwned;

use super::response::{MEDIA_TYPE, MEDIA_TYPES};
use crate::error::{Code, Result};
use crate::model::subject;

/// What an endpoint needs of the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Access {
    /// Nothing.
    Constant,
    /// A schema that is found never changes, so only a miss needs the end of the topic.
    Immutable,
    Read,
    Write,
    /// A write that can be repeated after an unknown outcome, with the same response.
    RepeatableWrite,
}

impl Access {
    pub(crate) fn is_write(self) -> bool {
        matches!(self, Self::Write | Self::RepeatableWrite)
    }
}

/// A version in a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Selector {
    Latest,
    Number(i32),
}

#[derive(Clone, Debug)]
pub(crate) struct Request {
    pub(crate) head: Box<RequestHead>,
    pub(crate) body: Bytes,
    /// The context of names without one: the default, or that of a path below `/contexts/{context}`.
    pub(super) context: String,
    /// The parameters in the path.
    pub(super) arguments: Vec<(&'static str, String)>,
    /// The query parameters in the endpoint's description.
    pub(super) declared: &'static [&'static str],
}

impl Request {
    /// A parameter in the path; empty if the endpoint has none of this name.
    pub(super) fn argument(&self, name: &str) -> &str {
        self.arguments.iter().find(|(key, _)| *key == name).map_or("", |(_, value)| value)
    }

    /// The qualified subject in the path, or the scope of the context if there is none.
    pub(super) fn scope(&self) -> String {
        subject::qualify(&self.context, self.argument("subject"))
    }

    pub(super) fn selector(&self) -> Result<Selector> {
        match self.argument("version").trim() {
            text if text == "-1" || text.eq_ignore_ascii_case("latest") => Ok(Selector::Latest),
            text => text.parse().ok().filter(|number| *number > 0).map(Selector::Number).ok_or_else(|| {
                let expected = "a number from 1 to 2147483647, or \"latest\"";
                Code::InvalidVersion.because(format!("Invalid version '{text}': expected {expected}."))
            }),
        }
    }

    pub(super) fn values(&self, name: &'static str) -> impl Iterator<Item = Cow<'_, str>> {
        debug_assert!(self.declared.contains(&name), "the description of the endpoint lacks {name}");
        self.head.query(name)
    }

    pub(super) fn text(&self, name: &'static str) -> Cow<'_, str> {
        self.values(name).next().unwrap_or_default()
    }

    /// Anything but `true`, in any case, is false.
    pub(super) fn flag(&self, name: &'static str) -> bool {
        self.text(name).eq_ignore_ascii_case("true")
    }

    /// The items that `offset` and `limit` select. A negative limit is no limit.
    pub(super) fn page<T>(&self, items: impl IntoIterator<Item = T>) -> Result<Vec<T>> {
        let number = |name| match &*self.text(name) {
            "" => Ok(None),
            text => match text.parse::<i64>() {
                Ok(number) => Ok(usize::try_from(number).ok()),
                Err(_) => Err(Code::BadRequest.because(format!("The parameter {name} must be an integer."))),
            },
        };
        let (offset, limit) = (number("offset")?.unwrap_or(0), number("limit")?.unwrap_or(usize::MAX));
        Ok(items.into_iter().skip(offset).take(limit).collect())
    }

    pub(super) fn json<T: DeserializeOwned>(&self) -> Result<T> {
        if let Some(declared) = self.head.headers.get(CONTENT_TYPE) {
            let declared = declared.to_str().unwrap_or_default().split(';').next().unwrap_or_default().trim();
            if !MEDIA_TYPES.iter().any(|known| known.eq_ignore_ascii_case(declared)) {
                let message = format!("Unsupported Content-Type: send {MEDIA_TYPE} or application/json.");
                return Err(Code::UnsupportedMediaType.because(message));
            }
        }
        let body = self.body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&self.body);
        if !body.trim_ascii_start().starts_with(b"{") {
            return Err(Code::BadRequest.because("The request body must be a JSON object."));
        }
        serde_json::from_slice(body)
            .map_err(|error| Code::BadRequest.because(format!("Invalid request body: {error}")))
    }
}
