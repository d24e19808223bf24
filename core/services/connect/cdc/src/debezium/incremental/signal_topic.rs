//! The settings of signals, and the channel that is a Kafka topic.

use std::collections::BTreeMap;

use bytes::Bytes;
use klamm_connect_api::client::{is_connection_key, with_prefix};
use klamm_connect_api::{Config, ConfigError, Cx, Error, Input, TaskId};
use klamm_service::config::{Format, Typed as _};
use klamm_service::state_topic::{ClusterAccess, StateEvent, StateTopic};
use klamm_service::{ClusterProperties, Definition, Event, Timestamp, settings};
use klamm_wire::Str;

use crate::debezium::TableId;

settings! {
    #[derive(Clone, Debug)]
    pub(crate) struct SignalSettings {
        /// The table into which signals are inserted, with the columns id, type and data.
        "signal.data.collection" => pub(crate) table: Option<TableId>, Format::with(table);
        /// Where signals come from: source, which is the table, and kafka.
        "signal.enabled.channels" => channels: Vec<String> = "source", Format::list();
        /// The topic of signals. The default is topic.prefix with the suffix -signal.
        "signal.kafka.topic" => topic: String, Format::parsed();
        /// The brokers of that topic.
        "signal.kafka.bootstrap.servers" => servers: String, Format::parsed();
        /// The rows that an incremental snapshot reads at once.
        "incremental.snapshot.chunk.size" => pub(super) chunk_rows: usize = 1024, Format::range(1..=i32::MAX.into());
        /// Forbids writes to the signal table, which only MySQL without GTIDs needs.
        "read.only" => pub(crate) is_read_only: bool = false, Format::boolean();
    }
    other {
        cluster: ClusterProperties = ClusterProperties::default();
    }
}

fn table(text: &str) -> Result<Option<TableId>, String> {
    match text.replace(['"', '`'], "").split('.').collect::<Vec<_>>()[..] {
        [""] => Ok(None),
        [.., namespace, name] => Ok(Some(TableId { namespace: namespace.into(), name: name.into() })),
        _ => Err("expected the qualified name of a table".into()),
    }
}

impl SignalSettings {
    pub(crate) fn parse(config: &Config) -> Result<Self, ConfigError> {
        let mut settings = Self::from_config(config)?;
        if settings.has_channel("kafka") && settings.servers.is_empty() {
            return Err(ConfigError::new(
                "signal.kafka.bootstrap.servers",
                "The signal channel kafka needs signal.kafka.bootstrap.servers",
            ));
        }
        let skips_inserts = config
            .get("skipped.operations")
            .is_some_and(|list| list.split(',').any(|code| code.trim() == "c"));
        if skips_inserts && settings.table.is_some() && settings.has_channel("source") {
            return Err(ConfigError::new(
                "skipped.operations",
                "Signals in a table are inserts, so skipped.operations must not have c",
            ));
        }

        let mut properties = with_prefix(config, "signal.consumer.");
        properties.retain(|name, _| is_connection_key(name));
        settings.cluster = ClusterProperties::default()
            .untrusted([("bootstrap.servers", settings.servers.as_str())])
            .untrusted(properties);
        Ok(settings)
    }

    pub(crate) fn is_table(&self, id: &TableId) -> bool {
        self.table.as_ref() == Some(id)
    }

    pub(super) fn has_channel(&self, name: &str) -> bool {
        self.channels.iter().any(|channel| channel.eq_ignore_ascii_case(name))
    }
}

#[derive(Clone, Debug)]
pub(super) struct SignalTopic {
    name: Str,
    /// The key of this connector's signals.
    key: Str,
    client_id: Str,
    definition: Definition,
    topic: Option<Box<StateTopic>>,
}

impl SignalTopic {
    pub(super) fn new(
        cx: &mut Cx<'_>,
        settings: &SignalSettings,
        prefix: &Str,
        task: &TaskId,
    ) -> Option<Self> {
        settings.has_channel("kafka").then(|| Self {
            name: if settings.topic.is_empty() {
                format!("{prefix}-signal").into()
            } else {
                settings.topic.as_str().into()
            },
            key: prefix.clone(),
            client_id: format!("{task}-signals").into(),
            definition: Definition::new(cx, settings.cluster.clone()),
            topic: None,
        })
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        self.topic.as_ref()?.next_deadline()
    }

    /// Returns the signals from `offsets` on, and advances those.
    pub(super) fn drive(
        &mut self,
        cx: &mut Cx<'_>,
        input: &mut Input,
        offsets: &mut BTreeMap<i32, i64>,
    ) -> Result<Vec<Bytes>, Error> {
        let failure =
            |reason: String| Error::new(format!("Cannot read the signal topic {}: {reason}", self.name));
        if let Some(cluster) =
            self.definition.result(input).transpose().map_err(|error| failure(error.to_string()))?
        {
            let mut access = ClusterAccess::defined(&cluster);
            access.config.client_id = self.client_id.clone();
            self.topic = Some(Box::new(StateTopic::open(cx, &access, self.name.clone())));
        }
        let Some(topic) = &mut self.topic else { return Ok(Vec::new()) };

        topic.drive(cx, input);
        if let Some(refusal) = topic.take_refusal() {
            return Err(failure(format!("authentication failed: {refusal}")));
        }
        let mut signals = Vec::new();
        while let Some(event) = topic.event(cx) {
            match event {
                StateEvent::Records(records) => {
                    for record in records
                        .into_iter()
                        .filter(|record| record.key.as_deref() == Some(self.key.as_bytes()))
                    {
                        let next = offsets.entry(record.partition.partition).or_default();
                        signals.extend(record.value.filter(|_| record.offset >= *next));
                        *next = (*next).max(record.offset + 1);
                    }
                }
                StateEvent::Replaced => offsets.clear(),
                StateEvent::Unreadable(error) => cx.observe(
                    Event::warn("cannot read the signal topic yet").with("reason", error.to_string()),
                ),
                _ => {}
            }
        }
        Ok(signals)
    }
}
