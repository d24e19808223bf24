//! The catalog of classes, and their creation from the keys under a prefix.

use klamm_connect_api::{Config, ConfigDef, ConfigError, Data, Record, Settings};

use crate::converter::{self, Converter};
use crate::predicate::{self, Predicate};
use crate::transform::{self, Transform};

/// The role of a [`Plugin`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum PluginType {
    /// A value of `key.converter` or `value.converter`.
    Converter,
    /// A value of `header.converter`.
    HeaderConverter,
    /// A value of `transforms.ALIAS.type`.
    Transformation,
    /// A value of `predicates.ALIAS.type`.
    Predicate,
}

impl PluginType {
    /// The value of `type` in `/connector-plugins`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Converter => "converter",
            Self::HeaderConverter => "header_converter",
            Self::Transformation => "transformation",
            Self::Predicate => "predicate",
        }
    }
}

/// A class in one role. Most converters are listed twice, because they also convert headers.
#[derive(Clone, Copy, Debug)]
pub struct Plugin {
    name: &'static str,
    plugin_type: PluginType,
    definition: fn() -> ConfigDef,
}

impl Plugin {
    /// All classes.
    pub fn all() -> impl Iterator<Item = Self> {
        let converters = converter::CLASSES.iter().map(|class| class.plugin(PluginType::Converter));
        let headers = converter::HEADER_CLASSES.iter().map(|class| class.plugin(PluginType::HeaderConverter));
        let transforms = transform::CLASSES.iter().map(|class| class.plugin(PluginType::Transformation));
        let predicates = predicate::CLASSES.iter().map(|class| class.plugin(PluginType::Predicate));
        converters.chain(headers).chain(transforms).chain(predicates)
    }

    /// The class with this full name or alias, in any role.
    pub fn find(name: &str) -> Option<Self> {
        Self::all().find(|plugin| has_name(plugin.name, name))
    }

    /// The full name.
    pub fn name(&self) -> &'static str {
        self.name
    }

    /// The role.
    pub fn plugin_type(&self) -> PluginType {
        self.plugin_type
    }

    /// Whether this is a converter that needs a schema registry.
    pub fn uses_registry(&self) -> bool {
        self.name.starts_with("io.confluent.connect.") || self.name.starts_with("io.apicurio.")
    }

    /// The keys, without a prefix.
    pub fn definition(&self) -> ConfigDef {
        (self.definition)()
    }
}

/// The part of a record that a converter or a transform works on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Part {
    Key,
    Value,
}

impl Part {
    pub(crate) fn of(self, record: &mut Record) -> &mut Data {
        match self {
            Self::Key => &mut record.key,
            Self::Value => &mut record.value,
        }
    }
}

/// Where an instance is configured.
#[derive(Clone, Copy)]
pub(crate) struct Origin<'a> {
    pub(crate) part: Part,
    /// All keys under its prefix, including those that its definition lacks.
    pub(crate) config: &'a Config,
}

/// A problem that a definition cannot express.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Invalid {
    /// Without the prefix.
    pub(crate) key: &'static str,
    pub(crate) reason: String,
}

impl Invalid {
    pub(crate) fn new(key: &'static str, reason: impl ToString) -> Self {
        Self { key, reason: reason.to_string() }
    }
}

/// A class whose instances have the type `T`.
#[derive(Debug)]
pub(crate) struct Class<T: 'static> {
    pub(crate) name: &'static str,
    pub(crate) definition: fn() -> ConfigDef,
    pub(crate) create: fn(&Settings, Origin<'_>) -> Result<T, Invalid>,
}

pub(crate) type ConverterClass = Class<Converter>;
pub(crate) type TransformClass = Class<Box<dyn Transform>>;
pub(crate) type PredicateClass = Class<Predicate>;

impl<T> Class<T> {
    /// The class that the value of `key` names.
    pub(crate) fn find(
        classes: &'static [Self],
        config: &Config,
        key: &str,
    ) -> Result<&'static Self, ConfigError> {
        let Some(name) = config.get(key).map(|name| name.trim()) else {
            let message = format!("Missing required configuration \"{key}\" which has no default value.");
            return Err(ConfigError::new(key, message));
        };
        classes.iter().find(|class| has_name(class.name, name)).ok_or_else(|| {
            let names: Vec<_> = classes.iter().map(|class| class.name).collect();
            let message = format!(
                "Invalid value {name} for configuration {key}: the class is not supported. Supported classes: {}. \
                 To use another class, run Apache Kafka's Connect with Klamm as its cluster.",
                names.join(", ")
            );
            ConfigError::new(key, message)
        })
    }

    /// The keys with `prefix` in front of their names.
    pub(crate) fn definition_under(&self, prefix: &str) -> ConfigDef {
        (self.definition)().keys().iter().cloned().fold(ConfigDef::default(), |all, mut key| {
            key.name.insert_str(0, prefix);
            all.key(key)
        })
    }

    /// Creates an instance from the keys under `prefix`. The list of errors is not empty.
    pub(crate) fn instance(&self, config: &Config, prefix: &str, part: Part) -> Result<T, Vec<ConfigError>> {
        let errors = self.definition_under(prefix).check(config);
        if !errors.is_empty() {
            return Err(errors);
        }
        let own =
            config.iter().filter_map(|(key, value)| Some((key.strip_prefix(prefix)?.into(), value.clone())));
        let own: Config = own.collect();
        let settings = (self.definition)().parse(&own).map_err(|error| vec![error])?;
        (self.create)(&settings, Origin { part, config: &own }).map_err(|Invalid { key, reason }| {
            vec![ConfigError::new(
                format!("{prefix}{key}"),
                format!("Invalid configuration {prefix}{key}: {reason}"),
            )]
        })
    }

    fn plugin(&self, plugin_type: PluginType) -> Plugin {
        Plugin { name: self.name, plugin_type, definition: self.definition }
    }
}

/// As in Java, a name may leave out the package, and that of a converter also its suffix.
fn has_name(class: &str, name: &str) -> bool {
    let short = class.rsplit('.').next().unwrap_or(class);
    let is_transform = class.contains(".transforms.");
    class == name || short == name || (!is_transform && short.strip_suffix("Converter") == Some(name))
}
