//! The transforms of one connector.

use klamm_connect_api::{Config, ConfigError, ConfigKey, ConfigType, Error, Record};

use crate::budget::{Growth, record_bytes};
use crate::failure::{Failure, Stage};
use crate::plugin::{Class, Part};
use crate::predicate::{self, Predicate};
use crate::transform::{self, Outcome, Transform};

/// The transforms, and the predicates, of one connector.
const ALIASES: usize = 200;

/// Transforms with their predicates, in the order of the key `transforms`.
#[derive(Clone, Debug, Default)]
pub struct Chain {
    steps: Vec<Step>,
}

#[derive(Clone, Debug)]
struct Step {
    alias: String,
    class: &'static str,
    transform: Box<dyn Transform>,
    /// The predicate, and the result for which the transform applies.
    condition: Option<(Predicate, bool)>,
}

impl Chain {
    /// Creates the chain from the keys `transforms` and `predicates` of a connector, and the keys below them.
    ///
    /// # Errors
    /// The first problem of these keys.
    pub fn new(connector: &Config) -> Result<Self, Error> {
        check_counts(connector)?;
        let step = |alias| Step::new(connector, alias).map_err(|mut errors| errors.swap_remove(0));
        Ok(Self { steps: aliases(connector, "transforms").into_iter().map(step).collect::<Result<_, _>>()? })
    }

    /// Whether there is no transform.
    pub fn is_empty(&self) -> bool {
        self.steps.is_empty()
    }

    /// Transforms a record. `offset` is that of a sink record, and `None` for a source record. The result is `None` for a record
    /// that is filtered out.
    ///
    /// # Errors
    /// A transform cannot process the record, or makes it too large. Such a failure is never retriable.
    pub fn apply(&mut self, mut record: Record, offset: Option<i64>) -> Result<Option<Record>, Failure> {
        let original_bytes = if self.is_empty() { 0 } else { record_bytes(&record) };
        for step in &mut self.steps {
            let checked = step.apply(&mut record, offset).and_then(|outcome| {
                Growth::default().add(record_bytes(&record).saturating_sub(original_bytes)).map(|()| outcome)
            });
            match checked {
                Ok(Outcome::Keep) => {}
                Ok(Outcome::Drop) => return Ok(None),
                Err(mut error) => {
                    error.message = format!("transforms.{}: {}", step.alias, error.message);
                    return Err(Failure { stage: Stage::Transformation, class: step.class, error });
                }
            }
        }
        Ok(Some(record))
    }
}

impl Step {
    fn new(config: &Config, alias: &str) -> Result<Self, Vec<ConfigError>> {
        let prefix = format!("transforms.{alias}.");
        let class =
            Class::find(transform::CLASSES, config, &format!("{prefix}type")).map_err(|error| vec![error])?;
        let part = if class.name.ends_with("$Key") { Part::Key } else { Part::Value };
        let transform = class.instance(config, &prefix, part)?;
        Ok(Self { alias: alias.into(), class: class.name, transform, condition: condition(config, &prefix)? })
    }

    fn apply(&mut self, record: &mut Record, offset: Option<i64>) -> Result<Outcome, Error> {
        if let Some((predicate, expected)) = &mut self.condition
            && predicate.test(record)? != *expected
        {
            return Ok(Outcome::Keep);
        }
        self.transform.apply(record, offset)
    }
}

/// The items of the list `transforms` or `predicates`, each once. It ends one item after the limit.
pub(crate) fn aliases<'a>(config: &'a Config, key: &str) -> Vec<&'a str> {
    let mut seen = std::collections::BTreeSet::new();
    let items = config.get(key).into_iter().flat_map(|list| list.split(',')).map(str::trim);
    items.filter(|alias| !alias.is_empty() && seen.insert(*alias)).take(ALIASES + 1).collect()
}

/// The problems of all transforms and predicates.
pub(crate) fn check(config: &Config) -> Vec<ConfigError> {
    if let Err(error) = check_counts(config) {
        return vec![error];
    }
    let transforms =
        aliases(config, "transforms").into_iter().filter_map(|alias| Step::new(config, alias).err());
    let predicates =
        aliases(config, "predicates").into_iter().filter_map(|alias| predicate(config, alias).err());
    transforms.chain(predicates).flatten().collect()
}

pub(crate) fn negate_key(prefix: &str) -> ConfigKey {
    let documentation = "Whether the transform applies to the records that do not satisfy the predicate.";
    ConfigKey::new(format!("{prefix}negate"), ConfigType::Boolean, documentation).default("false")
}

fn check_counts(config: &Config) -> Result<(), ConfigError> {
    match ["transforms", "predicates"].into_iter().find(|key| aliases(config, key).len() > ALIASES) {
        Some(key) => Err(ConfigError::new(
            key,
            format!("Invalid configuration {key}: it has more than {ALIASES} items"),
        )),
        None => Ok(()),
    }
}

fn condition(config: &Config, prefix: &str) -> Result<Option<(Predicate, bool)>, Vec<ConfigError>> {
    let (key, negate_key) = (format!("{prefix}predicate"), negate_key(prefix));
    let negate = config.get(&negate_key.name).map(|negate| negate.trim());
    negate_key.check(negate).map_err(|error| vec![error])?;
    let Some(alias) = config.get(&key).map(|alias| alias.trim()).filter(|alias| !alias.is_empty()) else {
        let message = format!("Invalid configuration {}: it requires {key}", negate_key.name);
        return negate.map_or(Ok(None), |_| Err(vec![ConfigError::new(&negate_key.name, message)]));
    };
    if !aliases(config, "predicates").contains(&alias) {
        let message =
            format!("Invalid value {alias} for configuration {key}: it is not listed in predicates");
        return Err(vec![ConfigError::new(key, message)]);
    }
    let is_negated = negate.is_some_and(|negate| negate.eq_ignore_ascii_case("true"));
    Ok(Some((predicate(config, alias)?, !is_negated)))
}

fn predicate(config: &Config, alias: &str) -> Result<Predicate, Vec<ConfigError>> {
    let prefix = format!("predicates.{alias}.");
    let class =
        Class::find(predicate::CLASSES, config, &format!("{prefix}type")).map_err(|error| vec![error])?;
    class.instance(config, &prefix, Part::Value)
}
