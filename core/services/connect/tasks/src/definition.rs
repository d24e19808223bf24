//! The keys that all connectors have, and the checks of a connector's configuration.

use std::collections::BTreeSet;

use klamm_client::consumer::{PatternError, TopicPattern};
use klamm_connect_api::client::with_prefix;
use klamm_connect_api::{
    Config, ConfigDef, ConfigError, ConfigKey, ConfigType, ConnectorClass, ConnectorType, Importance,
    Settings, Validator,
};
use klamm_connect_transforms::java::Regex;
use klamm_connect_transforms::with_default_registry;
use klamm_service::config::keys::POSITIVE_OR_DEFAULT;

use crate::clients::{self, Role};
use crate::settings::{CONVERTERS, RunnerSettings};
use crate::topics;

pub(crate) const DEAD_LETTER_TOPIC: &str = "errors.deadletterqueue.topic.name";
/// The most aliases in one list, which bounds the time of a validation.
const ALIASES_MAX: usize = 100;
const ALIASES: Validator = Validator::Custom(check_aliases);
const ALIAS_LISTS: [&str; 3] = ["transforms", "predicates", topics::GROUPS];

/// The keys that every connector of this type has, and those of the converters, transforms, predicates and topic creation
/// groups that `config` names. Without a type, only the keys that sources and sinks share.
pub fn connector_definition(kind: Option<ConnectorType>, config: &Config) -> ConfigDef {
    let definition = fixed_definition(kind);
    if has_too_many_aliases(config) {
        return definition;
    }
    let definition = match kind {
        Some(ConnectorType::Source) => topics::define(definition, config),
        _ => definition,
    };
    klamm_connect_transforms::definition(config).keys().iter().cloned().fold(definition, ConfigDef::key)
}

/// Whether the worker passes a key on to a client or a new topic. [`connector_definition`] does not have these keys.
pub fn is_common_key(key: &str) -> bool {
    key == crate::ownership::OWNER_KEY
        || key.starts_with(topics::PREFIX)
        || Role::ALL.iter().any(|role| key.starts_with(&role.override_prefix()))
}

/// All problems of a connector's configuration: of the common keys, of the class's keys, and with the worker's settings.
pub fn check_connector(
    settings: &RunnerSettings,
    class: &dyn ConnectorClass,
    config: &Config,
) -> Vec<ConfigError> {
    let own = class.definition().check(config);
    let own = if own.is_empty() { class.check(config, &settings.access) } else { own };
    let mut seen = BTreeSet::new();
    let mut errors = check_common(settings, class, config);
    errors.extend(own);
    errors.retain(|error| seen.insert((error.key.clone(), error.message.clone())));
    errors
}

/// The values of the common keys, for a run. A stored configuration may not have been validated by this worker.
pub(crate) fn parse(
    settings: &RunnerSettings,
    class: &dyn ConnectorClass,
    config: &Config,
) -> Result<Settings, ConfigError> {
    match check_common(settings, class, config).into_iter().next() {
        Some(error) => Err(error),
        None => fixed_definition(Some(class.connector_type())).parse(config),
    }
}

/// The problems of the client properties that a connector overrides.
pub(crate) fn check_overrides(
    settings: &RunnerSettings,
    kind: ConnectorType,
    config: &Config,
) -> Vec<ConfigError> {
    let mut errors = Vec::new();
    for role in Role::ALL {
        let prefix = role.override_prefix();
        let overrides = with_prefix(config, &prefix);
        let is_refused =
            |key: &&String| settings.overridable.as_ref().is_some_and(|keys| !keys.contains(key));
        errors.extend(overrides.keys().filter(is_refused).map(|key| {
            let message =
                format!("The worker's connector.client.config.override.policy does not allow {prefix}{key}");
            ConfigError::new(format!("{prefix}{key}"), message)
        }));
        let properties = role.of_worker(&settings.properties).into_iter().chain(overrides).collect();
        let is_transactional = kind == ConnectorType::Source && settings.is_exactly_once();
        let checked = clients::check(role, &properties, is_transactional);
        errors.extend(checked.err().map(|error| clients::under(&prefix, error)));
    }
    errors
}

fn check_common(settings: &RunnerSettings, class: &dyn ConnectorClass, config: &Config) -> Vec<ConfigError> {
    let kind = class.connector_type();
    let mut errors = fixed_definition(Some(kind)).check(config);
    if has_too_many_aliases(config) {
        return errors;
    }
    errors.extend(klamm_connect_transforms::check(&with_default_registry(&settings.properties, config)));
    errors.extend(check_overrides(settings, kind, config));
    match kind {
        ConnectorType::Sink => errors.extend(check_topics(config)),
        ConnectorType::Source => {
            if settings.creates_topics {
                errors.extend(topics::define(ConfigDef::default(), config).check(config));
            }
            errors.extend(check_exactly_once(settings, class, config));
        }
    }
    errors
}

fn text<'a>(config: &'a Config, key: &str) -> &'a str {
    config.get(key).map_or("", |value| value.trim())
}

fn check_topics(config: &Config) -> Vec<ConfigError> {
    let (topics, regex, dead) =
        (text(config, "topics"), text(config, "topics.regex"), text(config, DEAD_LETTER_TOPIC));
    let both = |message: &str| ["topics", "topics.regex"].map(|key| ConfigError::new(key, message)).into();
    let cycle = |key: &str| {
        vec![ConfigError::new(
            key,
            format!("{key} includes the dead-letter topic {dead}, which would cause a loop"),
        )]
    };
    let mut listed = topics.split(',').map(str::trim).filter(|topic| !topic.is_empty());
    match (listed.clone().next().is_some(), !regex.is_empty()) {
        (true, true) => both("Set only one of topics and topics.regex"),
        (false, false) => both("Must configure one of topics or topics.regex"),
        _ if listed.any(|topic| topic == dead) => cycle("topics"),
        _ if !dead.is_empty() && topic_pattern(regex).is_ok_and(|it| it.matches(dead)) => {
            cycle("topics.regex")
        }
        _ => Vec::new(),
    }
}

fn check_exactly_once(
    settings: &RunnerSettings,
    class: &dyn ConnectorClass,
    config: &Config,
) -> Vec<ConfigError> {
    let (support, boundary) = ("exactly.once.support", "transaction.boundary");
    let is_required = text(config, support).eq_ignore_ascii_case("required");
    let is_by_connector = text(config, boundary).eq_ignore_ascii_case("connector");
    let rules = [
        (
            is_required && !settings.is_exactly_once(),
            support,
            "the worker does not set exactly.once.source.support=enabled",
        ),
        (
            is_required && !class.supports_exactly_once(config),
            support,
            "the connector cannot deliver exactly once with this configuration",
        ),
        (
            is_by_connector && !class.defines_transactions(config),
            boundary,
            "the connector does not define transactions; use poll or interval",
        ),
    ];
    let error = |(_, key, reason): (bool, &str, &str)| {
        ConfigError::new(
            key,
            format!("Invalid value {} for configuration {key}: {reason}", text(config, key)),
        )
    };
    rules.into_iter().filter(|rule| rule.0).map(error).collect()
}

fn has_too_many_aliases(config: &Config) -> bool {
    ALIAS_LISTS.iter().any(|key| text(config, key).split(',').count() > ALIASES_MAX)
}

fn check_aliases(list: &str) -> Result<(), String> {
    let mut seen = BTreeSet::new();
    if list.split(',').count() > ALIASES_MAX {
        return Err(format!("At most {ALIASES_MAX} aliases are supported"));
    }
    let is_unique = list.split(',').all(|alias| seen.insert(alias.trim()));
    if is_unique { Ok(()) } else { Err("An alias is listed twice".into()) }
}

fn check_name(name: &str) -> Result<(), String> {
    let is_valid = !name.is_empty() && !name.chars().any(char::is_control);
    if is_valid { Ok(()) } else { Err("A name must not be empty, or contain control characters".into()) }
}

/// Compiles `topics.regex`, which has Java's syntax.
pub(crate) fn topic_pattern(pattern: &str) -> Result<TopicPattern, PatternError> {
    TopicPattern::with_engine(pattern, Regex::new, Regex::matches)
}

fn check_pattern(pattern: &str) -> Result<(), String> {
    if pattern.is_empty() {
        Ok(())
    } else {
        topic_pattern(pattern).map(drop).map_err(|error| error.to_string())
    }
}

fn fixed_definition(kind: Option<ConnectorType>) -> ConfigDef {
    let own = match kind {
        Some(ConnectorType::Source) => source_keys(),
        Some(ConnectorType::Sink) => sink_keys(),
        None => Vec::new(),
    };
    general_keys().into_iter().chain(error_keys()).chain(own).fold(ConfigDef::default(), ConfigDef::key)
}

fn general_keys() -> Vec<ConfigKey> {
    use ConfigType::{Boolean, Class, Int, List, String};
    let key =
        |name: &str, kind, text| ConfigKey::new(name, kind, text).group("Common").importance(Importance::Low);
    let version = |name: &str| {
        key(
            &format!("{name}.plugin.version"),
            String,
            "Accepted for compatibility: each class has one version.",
        )
    };
    let tasks = key("tasks.max", Int, "The most tasks that the connector may use.").default("1");
    let mut keys = vec![
        key("name", String, "The unique name of the connector.")
            .required()
            .validator(Validator::Custom(check_name)),
        key("connector.class", String, "The full or short name of the connector's class.").required(),
        version("connector").importance(Importance::Medium),
        tasks.validator(Validator::Range(1, i32::MAX.into())).importance(Importance::High),
        key("tasks.max.enforce", Boolean, "Whether a connector fails if it exceeds tasks.max.")
            .default("true"),
    ];
    for name in CONVERTERS {
        keys.extend([key(name, Class, "The converter, in place of the worker's."), version(name)]);
    }
    let aliases = |name, group, text| key(name, List, text).default("").validator(ALIASES).group(group);
    let reload = key("config.action.reload", String, "The action when a value of a config provider expires.");
    keys.extend([
        aliases("transforms", "Transforms", "The aliases of the transforms, in order."),
        aliases("predicates", "Predicates", "The aliases of the predicates that transforms use."),
        reload.default("restart").validator(Validator::OneOf(&["none", "restart"])),
    ]);
    keys
}

fn error_keys() -> [ConfigKey; 5] {
    use ConfigType::{Boolean, Long, String};
    let key =
        |name, kind, default, text| ConfigKey::new(name, kind, text).default(default).group("Error Handling");
    let tolerance = key(
        "errors.tolerance",
        String,
        "none",
        "Whether a bad record fails the task (none), or is skipped (all).",
    );
    [
        key(
            "errors.retry.timeout",
            Long,
            "0",
            "How long a retriable failure is retried, in milliseconds; -1 for ever.",
        ),
        key("errors.retry.delay.max.ms", Long, "60000", "The longest wait between two retries."),
        tolerance.validator(Validator::OneOf(&["none", "all"])),
        key("errors.log.enable", Boolean, "false", "Whether each bad record is logged."),
        key(
            "errors.log.include.messages",
            Boolean,
            "false",
            "Whether the log has the position of the record.",
        ),
    ]
}

fn sink_keys() -> Vec<ConfigKey> {
    use ConfigType::{Boolean, List, Short, String};
    let topics = |name, kind, text| {
        ConfigKey::new(name, kind, text).default("").group("Common").importance(Importance::High)
    };
    let dead =
        |name, kind, default, text| ConfigKey::new(name, kind, text).default(default).group("Error Handling");
    let replicas = dead(
        "errors.deadletterqueue.topic.replication.factor",
        Short,
        "3",
        "The replicas of a new dead-letter topic.",
    );
    vec![
        topics("topics", List, "The topics to consume."),
        topics("topics.regex", String, "A regular expression for the topics to consume.")
            .validator(Validator::Custom(check_pattern)),
        dead(DEAD_LETTER_TOPIC, String, "", "The topic for records that cannot be processed."),
        replicas.validator(POSITIVE_OR_DEFAULT),
        dead(
            "errors.deadletterqueue.context.headers.enable",
            Boolean,
            "false",
            "Whether dead letters have headers that describe the error.",
        ),
    ]
}

fn source_keys() -> Vec<ConfigKey> {
    use ConfigType::{List, Long, String};
    let key = |name, kind, text| ConfigKey::new(name, kind, text).group("Exactly Once Support");
    let groups = key(topics::GROUPS, List, "The aliases of the groups of new topics, in order.").default("");
    let support = key(
        "exactly.once.support",
        String,
        "Whether the configuration is refused without exactly-once delivery.",
    );
    let boundary = key(
        "transaction.boundary",
        String,
        "When a transaction ends: after each poll, after an interval, or when the connector decides.",
    );
    let interval = key(
        "transaction.boundary.interval.ms",
        Long,
        "The interval; by default the worker's offset.flush.interval.ms.",
    );
    let offsets = key("offsets.storage.topic", String, "An offsets topic for this connector alone.");
    vec![
        groups.validator(ALIASES).group("Topic Creation").importance(Importance::Low),
        support.default("requested").validator(Validator::OneOf(&["requested", "required"])),
        boundary.default("poll").validator(Validator::OneOf(&["poll", "interval", "connector"])),
        interval.validator(Validator::Range(0, i64::MAX)).importance(Importance::Low),
        offsets.validator(Validator::NonEmpty).group("offsets.topic").importance(Importance::Low),
    ]
}
