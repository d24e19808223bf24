//! The keys that mask or truncate the values of columns.

use klamm_connect_api::{Config, ConfigError, Error, Kind, Schema, Value};
use klamm_wire::Str;

use super::filter::Patterns;

const MASK_LENGTH_MAX: usize = 65_536;

/// A change of the values of one column. Keys are not changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Mapper {
    Mask(Str),
    Truncate(usize),
}

impl Mapper {
    /// The parameter that the column's schema gets, if the mapper has an effect on it.
    ///
    /// # Errors
    /// A mask for a column that is not text, which would otherwise be published in the clear.
    pub(super) fn parameter(
        &self,
        schema: &Schema,
        length: Option<i64>,
    ) -> Result<Option<(Str, Str)>, String> {
        match self {
            Self::Mask(_) if *schema.kind() == Kind::String => Ok(Some(("masked".into(), "true".into()))),
            Self::Mask(_) => Err("cannot be masked, because it is not text: exclude it instead".into()),
            Self::Truncate(most) if length.is_some_and(|length| length <= *most as i64) => Ok(None),
            Self::Truncate(most) => Ok(Some(("truncateLength".into(), most.to_string().into()))),
        }
    }

    pub(super) fn apply(&self, value: &mut Value) {
        match (self, value) {
            (Self::Mask(mask), value) => *value = Value::String(mask.clone()),
            (Self::Truncate(most), Value::Bytes(bytes)) => bytes.truncate(*most),
            (Self::Truncate(most), Value::String(text)) => {
                if let Some((end, _)) = text.char_indices().nth(*most) {
                    *text = text[..end].into();
                }
            }
            _ => {}
        }
    }
}

/// The mappers of a configuration, masks first.
#[derive(Clone, Debug)]
pub(super) struct Mappers(Vec<(Patterns, Mapper)>);

impl Mappers {
    pub(super) fn of(config: &Config) -> Result<Self, ConfigError> {
        let mut mappers = Vec::new();
        for (key, value) in config {
            let length = |prefix: &str| key.strip_prefix(prefix)?.strip_suffix(".chars")?.parse::<u32>().ok();
            let mask = length("column.mask.with.").filter(|it| *it as usize <= MASK_LENGTH_MAX);
            let mapper = if let Some(length) = mask {
                Mapper::Mask("*".repeat(length as usize).into())
            } else if let Some(length) = length("column.truncate.to.") {
                Mapper::Truncate(length as usize)
            } else if key.starts_with("column.mask.") || key.starts_with("column.truncate.") {
                // The name of a key that hashes contains its salt.
                let shown = if key.starts_with("column.mask.hash.") { "column.mask.hash.*" } else { key };
                let message = format!(
                    "The key {shown} is not supported: use column.mask.with.N.chars, column.truncate.to.N.chars or \
                     column.exclude.list"
                );
                return Err(ConfigError::new(shown, message));
            } else {
                continue;
            };
            mappers.push((Patterns::parse(key, value)?, mapper));
        }
        Ok(Self(mappers))
    }

    pub(super) fn find(&self, column: &str) -> Result<Option<&Mapper>, Error> {
        for (patterns, mapper) in &self.0 {
            if patterns.matches(column)? {
                return Ok(Some(mapper));
            }
        }
        Ok(None)
    }
}
