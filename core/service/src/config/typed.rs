//! A configuration as a struct, in which each key is declared once.

use std::fmt;

use super::{Config, ConfigDef, ConfigError, ConfigKey, ConfigType, Format};

type Assign<S> = Box<dyn Fn(&mut S, &str) -> Result<(), String>>;

/// A key of the configuration `S`, and its effect.
pub struct Key<S> {
    definition: ConfigKey,
    /// Older names.
    aliases: &'static [&'static str],
    assign: Assign<S>,
}

impl<S: 'static> Key<S> {
    /// A key whose value is given to `assign`.
    pub fn new<T: 'static>(
        name: &str,
        documentation: &'static str,
        format: Format<T>,
        assign: fn(&mut S, T),
    ) -> Self {
        let definition =
            ConfigKey { name: name.into(), documentation: documentation.trim(), ..format.shape.clone() };
        let assign =
            move |settings: &mut S, text: &str| format.parse(text).map(|value| assign(settings, value));
        Self { definition, aliases: &[], assign: Box::new(assign) }
    }

    /// For [`settings!`](crate::settings).
    #[doc(hidden)]
    #[must_use]
    pub fn declared(mut self, aliases: &'static [&'static str], default: Option<&'static str>) -> Self {
        (self.aliases, self.definition.default) = (aliases, default);
        self
    }

    /// The older names, and then the current one.
    fn names(&self) -> impl Iterator<Item = &str> {
        self.aliases.iter().copied().chain([self.definition.name.as_str()])
    }
}

impl<S> fmt::Debug for Key<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.definition.fmt(f)
    }
}

/// A configuration whose fields are set by keys. [`settings!`](crate::settings) implements it.
///
/// The three ways to read one differ in the conventions of the products whose files they accept.
pub trait Typed: Sized + 'static {
    /// The values without any key.
    fn defaults() -> Self;

    /// The keys, in the order in which they are applied.
    fn keys() -> Vec<Key<Self>>;

    /// The keys, for validation and for forms.
    fn definition() -> ConfigDef {
        Self::keys().into_iter().map(|key| key.definition).fold(ConfigDef::default(), ConfigDef::key)
    }

    /// Reads a configuration with the rules and messages of Kafka's `ConfigDef`. Unknown keys are ignored.
    ///
    /// # Errors
    /// The first key that is missing or invalid.
    fn from_config(config: &Config) -> Result<Self, ConfigError> {
        let mut settings = Self::defaults();
        for key in Self::keys() {
            let given = key.names().filter_map(|name| config.get(name)).last().map(String::as_str);
            key.definition.check(given)?;
            let Some(text) = given else { continue };

            let name = &key.definition.name;
            let shown = if key.definition.kind == ConfigType::Password { "[hidden]" } else { text };
            (key.assign)(&mut settings, text).map_err(|reason| {
                ConfigError::new(name, format!("Invalid value {shown} for configuration {name}: {reason}"))
            })?;
        }
        Ok(settings)
    }

    /// Applies its keys and removes them from `config`, so that the caller can report the rest. A blank value counts as none. A key
    /// may also be in lower case, as one from an environment variable is.
    ///
    /// # Errors
    /// The first invalid key. The message is only the reason.
    fn take_from(&mut self, config: &mut Config) -> Result<(), ConfigError> {
        for key in Self::keys() {
            let spellings = key.names().flat_map(|name| [name.to_owned(), name.to_lowercase()]);
            let given = spellings.filter_map(|name| config.remove(&name)).last();
            if let Some(text) = given.filter(|text| !text.trim().is_empty()) {
                (key.assign)(self, &text).map_err(|reason| ConfigError::new(&key.definition.name, reason))?;
            }
        }
        Ok(())
    }

    /// Applies one property. Returns whether it has this key.
    ///
    /// # Errors
    /// The reason why the value is invalid.
    fn apply(&mut self, name: &str, text: &str) -> Result<bool, String> {
        let found = Self::keys().into_iter().find(|key| key.names().any(|known| known == name));
        found.map_or(Ok(false), |key| (key.assign)(self, text).map(|()| true))
    }
}

/// Declares a struct and implements [`Typed`] for it. The [module](crate::config) has an example.
///
/// A field is `"key" | "older.key" => name: Type = DEFAULT, FORMAT;`. The default is a literal, which the [`Format`] parses, or a
/// block. Without one it is the type's. Two optional sections follow the struct:
///
/// - `other { name: Type = VALUE; }` has the fields that no key of this table sets.
/// - `nested { "key" => path.to.field, FORMAT; }` has the keys that set a part of such a field.
#[macro_export]
macro_rules! settings {
    (
        $(#[$attribute:meta])*
        $visibility:vis struct $name:ident {$(
            $(#[doc = $doc:literal])*
            $key:literal $(| $alias:literal)* => $field_visibility:vis $field:ident: $type:ty $(= $default:tt)?, $format:expr;
        )*}
        $(other {$(
            $(#[$other_attribute:meta])*
            $other_visibility:vis $other:ident: $other_type:ty = $other_value:expr;
        )*})?
        $(nested {$(
            $(#[doc = $nested_doc:literal])*
            $nested_key:literal => $($path:ident).+, $nested_format:expr;
        )*})?
    ) => {
        $(#[$attribute])*
        $visibility struct $name {
            $(#[doc = concat!(" `", $key, "`.")] $(#[doc = $doc])* $field_visibility $field: $type,)*
            $($($(#[$other_attribute])* $other_visibility $other: $other_type,)*)?
        }

        impl $crate::config::Typed for $name {
            fn defaults() -> Self {
                Self {
                    $($field: $crate::settings!(@value $type, $format $(, $default)?),)*
                    $($($other: $other_value,)*)?
                }
            }

            fn keys() -> Vec<$crate::config::Key<Self>> {
                vec![
                    $($crate::config::Key::<Self>::new::<$type>($key, concat!($($doc),*), $format, |settings, value| {
                        settings.$field = value;
                    })
                    .declared(&[$($alias),*], $crate::settings!(@text $($default)?)),)*
                    $($($crate::config::Key::<Self>::new($nested_key, concat!($($nested_doc),*), $nested_format, |settings, value| {
                        settings.$($path).+ = value;
                    }),)*)?
                ]
            }
        }
    };
    (@value $type:ty, $format:expr) => { <$type>::default() };
    (@value $type:ty, $format:expr, { $default:expr }) => { $default };
    (@value $type:ty, $format:expr, $default:literal) => {
        $crate::config::Format::<$type>::parse(&$format, concat!($default)).expect("a default has the format of its key")
    };
    (@text $default:literal) => { Some(concat!($default)) };
    (@text $($default:tt)?) => { None };
}
