//! One dynamic setting of a topic, a broker or the cluster. All three have the same routes below their own path.

use klamm_service::Rng;
use klamm_service::http::Method;
use serde_json::{Value, json};

use crate::lifecycle::Step;
use crate::lifecycle::pattern::listing;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Setting {
    pub(super) key: &'static str,
    /// The `source` of a value that is set here.
    pub(super) source: &'static str,
    pub(super) value: Option<u64>,
}

/// More than a thousand years, so that a limit on time has no effect.
pub(super) fn draw_value(rng: &mut Rng) -> u64 {
    (1 << 50) + rng.below(1_000)
}

impl Setting {
    pub(super) fn change(&mut self, path: &str, rng: &mut Rng) -> Step {
        let (own, value) =
            (format!("{path}/{}", self.key), Some(draw_value(rng)).filter(|_| rng.below(3) > 0));
        let (text, form) = (value.map(|value| value.to_string()), rng.below(5));
        let only_validates = form == 0;
        if !only_validates {
            self.value = value;
        }

        match (form, value) {
            (0 | 1, _) => {
                let change = json!({"name": self.key, "value": text, "operation": if value.is_some() { "SET" } else { "DELETE" }});
                Step::write(
                    Method::POST,
                    format!("{path}:alter"),
                    json!({"data": [change], "validate_only": only_validates}),
                    204,
                )
            }
            (_, None) => Step::write(Method::DELETE, own, Value::Null, 204),
            (2, _) => {
                Step::write(Method::PUT, own, json!({"value": "no number"}), 204).requiring(false, 40002)
            }
            _ => Step::write(Method::PUT, own, json!({"value": text}), 204),
        }
    }

    /// Its entry, with these further fields.
    pub(super) fn entry(&self, mut fields: Value) -> Value {
        (fields["name"], fields["source"]) = (self.key.into(), self.source.into());
        if let Some(value) = self.value {
            (fields["value"], fields["is_default"]) = (value.to_string().into(), false.into());
        }
        fields
    }

    /// A list of settings, in which these fields identify its owner.
    pub(super) fn listed(&self, path: String, owner: Value) -> Step {
        Step::read(path, json!({"data": listing(self.entry(owner), self.value.is_some())}))
    }

    /// Without a value of its own, it shows an inherited one.
    pub(super) fn read(&self, path: &str) -> Step {
        let entry = if self.value.is_some() { self.entry(json!({})) } else { json!({"name": self.key}) };
        Step::read(format!("{path}/{}", self.key), entry)
    }
}
