//! How the text of a key becomes the value of a field.

use std::fmt::{self, Display};
use std::ops::RangeInclusive;
use std::str::FromStr;

use klamm_common::config::parse_boolean;

use super::{ConfigKey, ConfigType, Validator};

type Parse<T> = Box<dyn Fn(&str) -> Result<T, String>>;

/// The valid texts of a key, and the value of each.
pub struct Format<T> {
    /// The type and the restrictions, without a name.
    pub(super) shape: ConfigKey,
    parse: Parse<T>,
}

impl<T: 'static> Format<T> {
    /// Any rule. The error is the reason, such as `expected a path`.
    pub fn with(parse: impl Fn(&str) -> Result<T, String> + 'static) -> Self {
        Self { shape: ConfigKey::new("", ConfigType::String, ""), parse: Box::new(parse) }
    }

    /// What [`FromStr`] accepts, as it is or in lower case.
    pub fn parsed() -> Self
    where
        T: FromStr<Err: Display>,
    {
        Self::with(|text| {
            text.parse().or_else(|error: T::Err| text.to_lowercase().parse().map_err(|_| error.to_string()))
        })
    }

    /// What [`FromStr`] accepts for `N`, such as a `NonZero<u32>` for a `u32`.
    pub fn parsed_as<N: FromStr<Err: Display> + Into<T> + 'static>() -> Self {
        Format::<N>::parsed().map(Into::into)
    }

    /// An integer in a range.
    pub fn range(range: RangeInclusive<i64>) -> Self
    where
        T: TryFrom<i64>,
    {
        let (least, most) = (*range.start(), *range.end());
        let parse = move |text: &str| {
            let number = text.parse().ok().filter(|number| range.contains(number));
            let value = number.and_then(|number: i64| number.try_into().ok());
            value.ok_or_else(|| format!("expected a number from {least} to {most}"))
        };
        Self::with(parse).kind(ConfigType::Long).validator(Validator::Range(least, most))
    }

    /// Text that is not empty.
    pub fn name() -> Self
    where
        T: for<'a> From<&'a str>,
    {
        let parse =
            |text: &str| if text.is_empty() { Err("expected a name".into()) } else { Ok(text.into()) };
        Self::with(parse).validator(Validator::NonEmpty)
    }

    /// Sets the type that [`Typed::from_config`](super::Typed::from_config) checks, and that a form shows.
    #[must_use]
    pub fn kind(mut self, kind: ConfigType) -> Self {
        self.shape.kind = kind;
        self
    }

    /// Sets the restriction that [`Typed::from_config`](super::Typed::from_config) checks.
    #[must_use]
    pub fn validator(self, validator: Validator) -> Self {
        Self { shape: self.shape.validator(validator), ..self }
    }

    /// Makes [`Typed::from_config`](super::Typed::from_config) require the key.
    #[must_use]
    pub fn required(self) -> Self {
        Self { shape: self.shape.required(), ..self }
    }

    /// Converts each valid value.
    pub fn map<U>(self, convert: impl Fn(T) -> U + 'static) -> Format<U> {
        let Self { shape, parse } = self;
        Format { shape, parse: Box::new(move |text| parse(text).map(&convert)) }
    }

    /// For a field that is `None` without the key.
    pub fn optional(self) -> Format<Option<T>> {
        self.map(Some)
    }

    /// The value of a text, without its surrounding white space.
    ///
    /// # Errors
    /// The reason why the text is invalid, without the key.
    pub fn parse(&self, text: &str) -> Result<T, String> {
        (self.parse)(text.trim())
    }
}

impl Format<bool> {
    /// `true` or `false`, in any case.
    pub fn boolean() -> Self {
        Self::with(|text| parse_boolean(text).ok_or_else(|| "expected true or false".into()))
            .kind(ConfigType::Boolean)
    }
}

impl Format<&'static str> {
    /// One of `choices`, in any case. The value is spelled as in `choices`.
    pub fn choice(choices: &'static [&'static str]) -> Self {
        let parse = move |text: &str| {
            let found = choices.iter().find(|choice| choice.eq_ignore_ascii_case(text));
            found.copied().ok_or_else(|| format!("expected {}", choices.join(", ")))
        };
        Self::with(parse).validator(Validator::OneOf(choices))
    }
}

impl Format<Vec<String>> {
    /// Items separated by commas. Empty ones are left out.
    pub fn list() -> Self {
        let parse = |text: &str| {
            let items = text.split(',').map(str::trim).filter(|item| !item.is_empty());
            Ok(items.map(str::to_owned).collect())
        };
        Self::with(parse).kind(ConfigType::List)
    }
}

impl<T> fmt::Debug for Format<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Format").field("kind", &self.shape.kind).finish_non_exhaustive()
    }
}
