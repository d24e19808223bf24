//! `--mask`: hides fields before a record is searched, shown or exported.

use bytes::Bytes;
use klamm_cli_base::exit::{Exit, Failure, Outcome};
use klamm_cli_base::schemas::Part;
use klamm_client::consumer::ConsumerRecord;
use serde_json::Value;

use super::decoding::{Content, Decoders};

const MASKED: &str = "[masked]";

/// The masked fields of one topic.
pub(crate) struct Mask(Vec<&'static str>);

impl Mask {
    pub(crate) fn of(topic: &str) -> Option<Self> {
        let applies = |pattern: &str| {
            pattern == topic || pattern.ends_with('*') && topic.starts_with(pattern.trim_end_matches('*'))
        };
        let fields = klamm_cli_base::console::masks()
            .iter()
            .filter(|(pattern, _)| applies(pattern))
            .map(|(_, field)| &**field);
        Some(Self(fields.collect())).filter(|mask| !mask.0.is_empty())
    }

    /// For what would reveal the fields, or write the mask in their place.
    pub(crate) fn refuse(topic: &str) -> Outcome {
        Self::of(topic).map_or(Ok(()), |_| {
            Err(Failure::new(
                Exit::Usage,
                format!("cannot use the records of {topic}"),
                "this console masks their fields",
            ))
        })
    }

    /// A value whose fields cannot be found is hidden completely.
    pub(super) fn apply(&self, record: &ConsumerRecord, decoders: &Decoders) -> ConsumerRecord {
        let (mut masked, hidden) = (record.clone(), || Bytes::from_static(MASKED.as_bytes()));
        for part in [Part::Key, Part::Value] {
            match decoders.automatic().decode(record, part).content {
                Content::Null => {}
                _ if self.0.contains(&part.name()) => part.set(&mut masked, hidden()),
                Content::Json(text) => {
                    part.set(&mut masked, self.json(&text).map_or_else(hidden, Bytes::from))
                }
                Content::Text(text) if part == Part::Key && !text.contains(&b'{') => {}
                _ => part.set(&mut masked, hidden()),
            }
        }
        masked.headers.retain(|(name, _)| !["__key_schema_id", "__value_schema_id"].contains(&&**name));
        masked
            .headers
            .iter_mut()
            .filter(|(name, _)| self.has(name))
            .for_each(|(_, value)| *value = Some(hidden()));
        masked
    }

    /// A path such as `card.number` hides every `number`.
    fn has(&self, name: &str) -> bool {
        let name = name.to_lowercase();
        self.0.iter().any(|field| *field == name || field.rsplit('.').next() == Some(&name))
    }

    fn json(&self, text: &[u8]) -> Option<String> {
        let mut json = serde_json::from_slice(text).ok()?;
        self.hide(&mut json);
        Some(json.to_string())
    }

    fn hide(&self, json: &mut Value) {
        match json {
            Value::Object(fields) => fields.iter_mut().for_each(|(name, value)| {
                if self.has(name) { *value = MASKED.into() } else { self.hide(value) }
            }),
            Value::Array(elements) => elements.iter_mut().for_each(|element| self.hide(element)),
            // Change events of MongoDB have their documents in strings.
            Value::String(text)
                if text.contains('{')
                    && self.0.iter().any(|field| {
                        text.to_lowercase().contains(field.rsplit('.').next().unwrap_or(field))
                    }) =>
            {
                *text = MASKED.into()
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_field_is_hidden_at_any_depth() {
        let masked =
            super::Mask(vec!["user.card"]).json(br#"{"a":[{"CARD":{"n":1}}],"b":"{\"card\":2}","c":"card"}"#);
        assert_eq!(masked.unwrap(), r#"{"a":[{"CARD":"[masked]"}],"b":"[masked]","c":"card"}"#);
    }
}
