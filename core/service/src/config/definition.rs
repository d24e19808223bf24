//! Configurations and their definitions, with the rules of Kafka's `ConfigDef`.

use std::collections::BTreeMap;
use std::fmt;

/// The properties of a service, or of a connector, task, converter or transform.
pub type Config = BTreeMap<String, String>;

/// The type of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ConfigType {
    /// `true` or `false`, in any case.
    Boolean,
    /// Text, without surrounding white space.
    String,
    /// A 16-bit integer.
    Short,
    /// A 32-bit integer.
    Int,
    /// A 64-bit integer.
    Long,
    /// A floating-point number.
    Double,
    /// Items separated by commas.
    List,
    /// The name of a class.
    Class,
    /// Text that is never shown.
    Password,
}

/// How prominently a form shows a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Importance {
    /// Most users set it.
    High,
    /// Some users set it.
    Medium,
    /// Few users set it.
    Low,
}

/// A restriction of a key's values.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Validator {
    /// An integer between two inclusive bounds.
    Range(i64, i64),
    /// One of these, in any case.
    OneOf(&'static [&'static str]),
    /// Not empty.
    NonEmpty,
    /// Any rule. The error is the reason.
    Custom(fn(&str) -> Result<(), String>),
}

/// The definition of one key.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ConfigKey {
    /// The key.
    pub name: String,
    /// The type.
    pub kind: ConfigType,
    /// Whether a configuration must have the key.
    pub is_required: bool,
    /// The value if the key is absent.
    pub default: Option<&'static str>,
    /// The importance.
    pub importance: Importance,
    /// The description.
    pub documentation: &'static str,
    /// The section of a form.
    pub group: Option<String>,
    /// The restriction.
    pub validator: Option<Validator>,
}

impl ConfigKey {
    /// An optional key without a default.
    pub fn new(name: impl Into<String>, kind: ConfigType, documentation: &'static str) -> Self {
        let (name, importance) = (name.into(), Importance::Medium);
        Self {
            name,
            kind,
            is_required: false,
            default: None,
            importance,
            documentation,
            group: None,
            validator: None,
        }
    }

    /// Makes the key required and important.
    #[must_use]
    pub fn required(self) -> Self {
        Self { is_required: true, importance: Importance::High, ..self }
    }

    /// Sets the default.
    #[must_use]
    pub fn default(self, default: &'static str) -> Self {
        Self { default: Some(default), ..self }
    }

    /// Sets the importance.
    #[must_use]
    pub fn importance(self, importance: Importance) -> Self {
        Self { importance, ..self }
    }

    /// Sets the section.
    #[must_use]
    pub fn group(self, group: impl Into<String>) -> Self {
        Self { group: Some(group.into()), ..self }
    }

    /// Sets the restriction.
    #[must_use]
    pub fn validator(self, validator: Validator) -> Self {
        Self { validator: Some(validator), ..self }
    }

    /// Checks the value of this key, or its absence.
    ///
    /// # Errors
    /// The value is missing or invalid. The message never contains a password.
    pub fn check(&self, value: Option<&str>) -> Result<(), ConfigError> {
        let name = &self.name;
        let message = match value.map(|value| (value, self.check_value(value.trim()))) {
            None if self.is_required => {
                format!("Missing required configuration \"{name}\" which has no default value.")
            }
            Some((value, Err(reason))) => {
                let shown = if self.kind == ConfigType::Password { "[hidden]" } else { value };
                format!("Invalid value {shown} for configuration {name}: {reason}")
            }
            _ => return Ok(()),
        };
        Err(ConfigError::new(name, message))
    }

    fn check_value(&self, value: &str) -> Result<(), String> {
        let require = |holds: bool, reason: String| if holds { Ok(()) } else { Err(reason) };
        let number = |is_valid: bool, kind: &str| require(is_valid, format!("Not a number of type {kind}"));
        let is_one_of = |choices: &[&str]| choices.iter().any(|choice| choice.eq_ignore_ascii_case(value));
        match self.kind {
            ConfigType::Boolean => require(is_one_of(&["true", "false"]), "Expected true or false".into())?,
            ConfigType::Short => number(value.parse::<i16>().is_ok(), "SHORT")?,
            ConfigType::Int => number(value.parse::<i32>().is_ok(), "INT")?,
            ConfigType::Long => number(value.parse::<i64>().is_ok(), "LONG")?,
            ConfigType::Double => number(value.parse::<f64>().is_ok(), "DOUBLE")?,
            _ => {}
        }
        match self.validator {
            Some(Validator::Range(least, most)) => {
                let number: i64 = value.parse().map_err(|_| "Not an integer")?;
                require(number >= least, format!("Value must be at least {least}"))?;
                require(number <= most, format!("Value must be no more than {most}"))
            }
            Some(Validator::OneOf(choices)) => require(
                is_one_of(choices),
                format!("Value must be one of: {}", choices.join(", ").trim_start_matches(", ")),
            ),
            Some(Validator::NonEmpty) => require(!value.is_empty(), "Value must not be empty".into()),
            Some(Validator::Custom(check)) => check(value),
            None => Ok(()),
        }
    }
}

/// A problem with one key.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ConfigError {
    /// The key.
    pub key: String,
    /// A sentence that names the key.
    pub message: String,
}

impl ConfigError {
    /// A problem with `key`.
    pub fn new(key: impl Into<String>, message: impl Into<String>) -> Self {
        Self { key: key.into(), message: message.into() }
    }
}

/// The keys of a service, connector, converter or transform, in the order in which a form shows them.
#[derive(Clone, Debug, Default)]
pub struct ConfigDef(Vec<ConfigKey>);

impl ConfigDef {
    /// Adds a key, or replaces the one with the same name.
    #[must_use]
    pub fn key(mut self, key: ConfigKey) -> Self {
        match self.0.iter_mut().find(|known| known.name == key.name) {
            Some(known) => *known = key,
            None => self.0.push(key),
        }
        self
    }

    /// The keys.
    pub fn keys(&self) -> &[ConfigKey] {
        &self.0
    }

    /// The problems of a configuration. Unknown keys are none.
    pub fn check(&self, config: &Config) -> Vec<ConfigError> {
        self.0.iter().filter_map(|key| key.check(config.get(&key.name).map(String::as_str)).err()).collect()
    }

    /// The values of the defined keys, with their defaults.
    ///
    /// # Errors
    /// The first problem of the configuration.
    pub fn parse(&self, config: &Config) -> Result<Settings, ConfigError> {
        let value = |key: &ConfigKey| {
            let given = config.get(&key.name).map(String::as_str);
            key.check(given)?;
            Ok((key.name.clone(), given.or(key.default).map(|value| value.trim().to_owned())))
        };
        self.0.iter().map(value).collect::<Result<_, _>>().map(Settings)
    }
}

/// Valid values. The accessors panic for a key that the [`ConfigDef`] lacks.
#[derive(Clone, PartialEq, Eq)]
pub struct Settings(BTreeMap<String, Option<String>>);

impl Settings {
    /// The text, if the key has a value or a default.
    pub fn text(&self, key: &str) -> Option<&str> {
        self.0.get(key).unwrap_or_else(|| panic!("the key {key} is not defined")).as_deref()
    }

    /// The text, unless it is empty.
    pub fn given(&self, key: &str) -> Option<&str> {
        self.text(key).filter(|text| !text.is_empty())
    }

    /// Whether the value is `choice`, in any case.
    pub fn is(&self, key: &str, choice: &str) -> bool {
        self.text(key).is_some_and(|text| text.eq_ignore_ascii_case(choice))
    }

    /// A boolean; false without a value.
    pub fn boolean(&self, key: &str) -> bool {
        self.is(key, "true")
    }

    /// An integer of any width.
    pub fn integer(&self, key: &str) -> Option<i64> {
        self.text(key)?.parse().ok()
    }

    /// An integer that fits into 32 bits without a sign; otherwise 0.
    pub fn count(&self, key: &str) -> u32 {
        self.integer(key).and_then(|number| number.try_into().ok()).unwrap_or(0)
    }

    /// The items of a list, without surrounding white space.
    pub fn list(&self, key: &str) -> Vec<&str> {
        self.text(key)
            .filter(|text| !text.is_empty())
            .into_iter()
            .flat_map(|text| text.split(','))
            .map(str::trim)
            .collect()
    }
}

/// Shows only the keys, because values may be secrets.
impl fmt::Debug for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}
