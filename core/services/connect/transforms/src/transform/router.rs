//! `RegexRouter` and `TimestampRouter`.

use klamm_connect_api::{ConfigDef, Error, Record, Settings};
use klamm_wire::Str;

use crate::cache::TopicCache;
use crate::java::{DateFormat, Regex, RegexError, Replacement};
use crate::plugin::{Invalid, Part};
use crate::transform::{Outcome, Transform, fields};

#[derive(Clone, Debug)]
pub(super) struct RegexRouter {
    regex: Regex,
    replacement: Replacement,
    routes: TopicCache<Option<Str>>,
}

impl Transform for RegexRouter {
    fn definition() -> ConfigDef {
        ConfigDef::default()
            .key(
                fields::text_key("regex", "A Java regular expression that must match the whole topic name.")
                    .required(),
            )
            .key(
                fields::text_key("replacement", "The new name, in which $1 and ${name} refer to groups.")
                    .required(),
            )
    }

    fn new(settings: &Settings, _: Part) -> Result<Self, Invalid> {
        Self::with_keys(settings, "regex", "replacement")
    }

    fn apply(&mut self, record: &mut Record, _: Option<i64>) -> Result<Outcome, Error> {
        if let Some(topic) = self.route(&record.topic)? {
            record.topic = topic;
        }
        Ok(Outcome::Keep)
    }
}

impl RegexRouter {
    pub(super) fn with_keys(
        settings: &Settings,
        regex_key: &'static str,
        replacement_key: &'static str,
    ) -> Result<Self, Invalid> {
        let regex =
            Regex::new(&fields::text(settings, regex_key)).map_err(|error| Invalid::new(regex_key, error))?;
        let replacement = regex.replacement(&fields::text(settings, replacement_key));
        let replacement = replacement.map_err(|error| Invalid::new(replacement_key, error))?;
        Ok(Self { regex, replacement, routes: TopicCache::default() })
    }

    /// The new name, if the expression matches.
    pub(super) fn route(&mut self, topic: &Str) -> Result<Option<Str>, Error> {
        let route = || -> Result<Option<Str>, RegexError> {
            let replace = || self.regex.replace_first(topic, &self.replacement).map(Str::from);
            self.regex.matches(topic)?.then(replace).transpose()
        };
        self.routes.get(topic, || route().map_err(Error::data))
    }
}

#[derive(Clone, Debug)]
pub(super) struct TimestampRouter {
    topic_format: Str,
    timestamp_format: DateFormat,
    /// The topic and the formatted timestamp of the last record, and its new topic.
    latest: Option<(Str, String, Str)>,
}

impl Transform for TimestampRouter {
    fn definition() -> ConfigDef {
        let topic = fields::text_key(
            "topic.format",
            "The new name, with the placeholders ${topic} and ${timestamp}.",
        );
        let timestamp = fields::text_key("timestamp.format", "A SimpleDateFormat pattern, applied in UTC.");
        ConfigDef::default().key(topic.default("${topic}-${timestamp}")).key(timestamp.default("yyyyMMdd"))
    }

    fn new(settings: &Settings, _: Part) -> Result<Self, Invalid> {
        let format = DateFormat::new(&fields::text(settings, "timestamp.format"));
        let timestamp_format = format.map_err(|error| Invalid::new("timestamp.format", error))?;
        Ok(Self { topic_format: fields::text(settings, "topic.format"), timestamp_format, latest: None })
    }

    fn apply(&mut self, record: &mut Record, _: Option<i64>) -> Result<Outcome, Error> {
        let timestamp = record.timestamp.ok_or_else(|| Error::data("the record has no timestamp"))?;
        let timestamp = self.timestamp_format.format(timestamp);
        self.latest.take_if(|(topic, formatted, _)| *topic != record.topic || *formatted != timestamp);
        let (_, _, routed) = self.latest.get_or_insert_with(|| {
            let routed =
                self.topic_format.replace("${topic}", &record.topic).replace("${timestamp}", &timestamp);
            (record.topic.clone(), timestamp, routed.into())
        });
        record.topic = routed.clone();
        Ok(Outcome::Keep)
    }
}
