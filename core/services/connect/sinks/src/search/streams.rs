//! Data streams, which only take new documents that have a time.

use klamm_connect_api::{Config, ConfigError, Error};
use klamm_service::config::{Format, Typed as _};
use klamm_service::settings;
use serde_json::value::RawValue;

const TIMESTAMP: &str = "@timestamp";

settings! {
    #[derive(Clone, Debug)]
    pub(super) struct DataStreams {
        /// The first part of the name TYPE-DATASET-NAMESPACE of a data stream, or none for an index.
        "data.stream.type" => kind: String = "none", Format::parsed();
        /// Its second part.
        "data.stream.dataset" => dataset: String, Format::parsed();
        /// Its third part.
        "data.stream.namespace" => namespace: String = "${topic}", Format::parsed();
        /// Aiven's key for a data stream with the name PREFIX-TOPIC.
        "data.stream.enabled" => is_enabled: bool = false, Format::boolean();
        /// That prefix.
        "data.stream.prefix" => prefix: String, Format::parsed();
        /// The fields that @timestamp is taken from. The default is the record's timestamp.
        "data.stream.timestamp.field" => timestamp_fields: Vec<String>, Format::list();
    }
}

impl DataStreams {
    pub(super) fn parse(config: &Config) -> Result<Option<Self>, ConfigError> {
        let streams = Self::from_config(config)?;
        let has_type = !streams.kind.is_empty() && !streams.kind.eq_ignore_ascii_case("none");
        if has_type && streams.dataset.is_empty() {
            return Err(ConfigError::new(
                "data.stream.dataset",
                "data.stream.type needs data.stream.dataset",
            ));
        }
        Ok((has_type || streams.is_enabled).then_some(streams))
    }

    pub(super) fn name(&self, topic: &str) -> String {
        match (self.is_enabled, self.prefix.as_str()) {
            (true, "") => topic.into(),
            (true, prefix) => format!("{prefix}-{topic}"),
            (false, _) => {
                format!("{}-{}-{}", self.kind, self.dataset, self.namespace.replace("${topic}", topic))
            }
        }
    }

    /// The document with its time.
    pub(super) fn stamp(&self, document: &[u8], timestamp: Option<i64>) -> Result<Vec<u8>, Error> {
        let mut fields: std::collections::BTreeMap<String, &RawValue> =
            serde_json::from_slice(document).map_err(Error::data)?;
        let own = timestamp.and_then(|ms| RawValue::from_string(ms.to_string()).ok());
        let named = self
            .timestamp_fields
            .iter()
            .map(String::as_str)
            .chain([TIMESTAMP])
            .find_map(|name| fields.get(name).copied());

        let time = named
            .or(own.as_deref())
            .ok_or_else(|| Error::data("A document of a data stream needs a timestamp"))?;
        fields.insert(TIMESTAMP.into(), time);
        serde_json::to_vec(&fields).map_err(Error::data)
    }
}
