//! `RegexRouter` and `TimestampRouter`.

use klamm_connect_api::{ConfigDef, Error, Record, Settings};
use klamm_wire::Str;

use crate::budget::topic_name;
use crate::cache::TopicCache;
use crate::java::{DateFormat, Regex, Replacement};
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
        self.routes.get(topic, || {
            if !self.regex.matches(topic).map_err(Error::data)? {
                return Ok(None);
            }

            // As in Java, the first match is replaced, and it may be shorter than the name.
            let Some(found) = self.regex.find_all(topic).next().transpose().map_err(Error::data)? else {
                return Ok(Some(topic.clone()));
            };
            let (before, after) = (&topic[..found.range().start], &topic[found.range().end..]);
            let pieces = [before].into_iter().chain(found.expand(&self.replacement)).chain([after]);
            topic_name(pieces).map(|name| Some(name.into()))
        })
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
        let (_, _, routed) = match &mut self.latest {
            Some(latest) => latest,
            latest => {
                let parts = interleaved(&self.topic_format, "${topic}", &record.topic);
                let routed =
                    topic_name(parts.flat_map(|part| interleaved(part, "${timestamp}", &timestamp)))?;
                latest.insert((record.topic.clone(), timestamp, routed.into()))
            }
        };
        record.topic = routed.clone();
        Ok(Outcome::Keep)
    }
}

/// The pieces of `text`, with `value` in the place of each `placeholder`.
fn interleaved<'a>(text: &'a str, placeholder: &'a str, value: &'a str) -> impl Iterator<Item = &'a str> {
    text.split(placeholder).flat_map(move |piece| [value, piece]).skip(1)
}
