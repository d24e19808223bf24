//! What `DescribeConfigs` shows: every key with its value, where the value comes from, and what lies below it.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use klamm_wire::Str;

use super::Config;
use super::alter::THROTTLED_RATES;
use super::broker_keys::broker_keys;
use super::key::Key;
use super::known_keys::{Fate, KNOWN_KEYS, KnownKey, key_of_listener};
use super::live::is_live;
use super::resolve::{ConfigLayers, Overrides};
use super::tls::store_of_listener;
use super::topic_keys::{BrokerName, TOPIC_KEYS, TopicKey};
use super::value::{Kind, Value, join};

/// Where a value comes from. Numbered as on the wire.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Source {
    Topic = 1,
    Broker = 2,
    Cluster = 3,
    Static = 4,
    Default = 5,
    Logger = 6,
    Group = 8,
}

/// One setting below a key, strongest first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Synonym {
    pub(crate) name: &'static str,
    pub(crate) value: Str,
    pub(crate) source: Source,
}

/// One key of a resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) name: &'static str,
    /// `None` if nothing is set and the default stands under another name.
    pub(crate) value: Option<Str>,
    pub(crate) source: Source,
    pub(crate) read_only: bool,
    pub(crate) kind: Kind,
    pub(crate) doc: &'static str,
    /// Why the key changes nothing here; `None` for one that counts.
    pub(crate) without_effect: Option<&'static str>,
    /// The value's own setting first.
    pub(crate) synonyms: Vec<Synonym>,
}

impl Entry {
    /// The value is the strongest synonym's.
    pub(super) fn new<T>(key: &Key<T>, name: &'static str, read_only: bool, synonyms: Vec<Synonym>) -> Self {
        let value = synonyms.first().map(|first| first.value.clone());
        let source = synonyms.first().map_or(Source::Default, |first| first.source);
        Self { name, value, source, read_only, kind: key.kind, doc: key.doc, without_effect: None, synonyms }
    }

    /// What people are told about the key.
    pub(crate) fn documentation(&self) -> Str {
        match self.without_effect {
            None => self.doc.into(),
            Some(reason) => format!("{} It has no effect in Klamm: {reason}.", self.doc).trim_start().into(),
        }
    }
}

/// Every key of a topic, ordered by name.
pub(crate) fn describe_topic(layers: ConfigLayers<'_>) -> Vec<Entry> {
    let resolved = layers.resolve();
    let describe = |row: &'static TopicKey| {
        let name = row.key.name;
        let own = layers.topic.get(name);
        let own = own.map(|value| Synonym { name, value: value.clone(), source: Source::Topic });
        let mut synonyms: Vec<Synonym> = own.into_iter().collect();
        synonyms.extend(broker_synonyms(row, layers));
        if row.broker.is_empty() {
            synonyms.push(Synonym { name, value: topic_default(row).into(), source: Source::Default });
        }
        // What holds, in the topic key's unit; a synonym may stand in hours.
        let value = match (row.key.kind, synonyms.first()) {
            // In the order in which it was given: tools compare the text.
            (Kind::List, Some(first)) => match row.key.parse(&first.value) {
                Ok(Value::List(list)) => join(&list).into(),
                _ => first.value.clone(),
            },
            // Nobody else keeps it.
            (_, Some(first)) if row.without_effect.is_some() => first.value.clone(),
            _ => (row.key.access.get)(&resolved).into(),
        };
        let without_effect = row.without_effect;
        Entry { value: Some(value), without_effect, ..Entry::new(&row.key, name, false, synonyms) }
    };
    let of_schemas = super::schema_keys::SCHEMA_KEYS.iter().filter_map(|key| {
        let own =
            Synonym { name: key.name, value: layers.topic.get(key.name)?.clone(), source: Source::Topic };
        Some(Entry::new(key, key.name, false, [own].into()))
    });

    let mut entries: Vec<Entry> = TOPIC_KEYS.iter().map(describe).chain(of_schemas).collect();
    entries.sort_unstable_by_key(|entry| entry.name);
    entries
}

/// Every key of this broker, ordered by name: the ones of its own, the defaults of topic keys, and those of Kafka's that are read
/// elsewhere or have no effect.
pub(crate) fn describe_broker(config: &Config, cluster: &Overrides, broker: &Overrides) -> Vec<Entry> {
    let layers = ConfigLayers { config, cluster, broker, topic: &Overrides::new() };
    let mut entries: Vec<Entry> = broker_keys().map(|key| own_entry(key, layers)).collect();
    entries.extend(KNOWN_KEYS.iter().filter(|key| !key.is_internal()).map(|key| known_entry(key, layers)));
    for row in TOPIC_KEYS {
        let all = broker_synonyms(row, layers);
        for name in row.broker {
            let own = all.iter().filter(|synonym| synonym.name == name.name).cloned().collect();
            let without_effect = row.without_effect;
            entries.push(Entry { without_effect, ..Entry::new(&row.key, name.name, !name.is_dynamic, own) });
        }
    }
    entries.extend(THROTTLED_RATES.iter().filter_map(|(name, doc)| rate_entry(name, doc, cluster, broker)));
    entries.sort_unstable_by_key(|entry| entry.name);
    entries
}

/// A `listener.name.*` key that is set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ListenerEntry {
    /// The whole name; the entry has the one without the prefix.
    pub(crate) name: Str,
    /// How many of the synonyms were set under the whole name. They come first.
    pub(crate) own_synonyms: usize,
    pub(crate) entry: Entry,
}

/// The keys that are set for single listeners, statically or dynamically, ordered by name.
pub(crate) fn describe_listeners(config: &Config, broker: &Overrides) -> Vec<ListenerEntry> {
    let none = Overrides::new();
    let layers = ConfigLayers { config, cluster: &none, broker: &none, topic: &none };
    let mut names: Vec<&Str> = broker.keys().chain(config.given.keys()).collect();
    names.sort_unstable();
    names.dedup();
    let describe = |name: &Str| {
        let key = key_of_listener(name)?;
        let set = [(broker.get(name), Source::Broker), (config.given.get(name), Source::Static)];
        let own = |(value, source): (Option<&Str>, _)| {
            Some(Synonym { name: key.name, value: value?.clone(), source })
        };
        let own: Vec<Synonym> = set.into_iter().filter_map(own).collect();
        let (source, own_synonyms) = (own.first()?.source, own.len());
        let mut entry =
            Entry { source, read_only: store_of_listener(name).is_none(), ..known_entry(key, layers) };
        if key.kind != Kind::Password {
            entry.value = Some(own[0].value.clone());
            entry.synonyms.splice(..0, own);
        }
        Some(ListenerEntry { name: name.clone(), own_synonyms, entry })
    };
    names.into_iter().filter_map(describe).collect()
}

/// A bound of replication, while it is set: it has no default.
fn rate_entry(
    name: &'static str,
    doc: &'static str,
    cluster: &Overrides,
    broker: &Overrides,
) -> Option<Entry> {
    let synonyms = dynamic_synonyms(name, cluster, broker);
    let first = synonyms.first()?;
    let (value, source) = (Some(first.value.clone()), first.source);
    let kind = Kind::Long;
    Some(Entry { name, value, source, read_only: false, kind, doc, without_effect: None, synonyms })
}

/// What was set while brokers run, strongest first.
fn dynamic_synonyms(name: &'static str, cluster: &Overrides, broker: &Overrides) -> Vec<Synonym> {
    let dynamic = [(broker, Source::Broker), (cluster, Source::Cluster)];
    let set = |(overrides, source): (&Overrides, Source)| {
        Some(Synonym { name, value: overrides.get(name)?.clone(), source })
    };
    dynamic.into_iter().filter_map(set).collect()
}

fn own_entry(key: &Key<Config>, layers: ConfigLayers<'_>) -> Entry {
    let (name, config) = (key.name, layers.config);
    let default = (key.access.get)(&Config::default());
    // What it was at start, if it has been changed since.
    let value = config.replaced.get(name).cloned().unwrap_or_else(|| (key.access.get)(config).into());
    let mut synonyms = Vec::new();
    if is_live(name) {
        synonyms = dynamic_synonyms(name, layers.cluster, layers.broker);
    }
    if *value != *default || config.given.contains_key(name) {
        synonyms.push(Synonym { name, value, source: Source::Static });
    }
    synonyms.push(Synonym { name, value: default.into(), source: Source::Default });
    Entry::new(key, name, !is_live(name), synonyms)
}

/// A key that is read elsewhere, or has no effect: as it was given.
fn known_entry(key: &'static KnownKey, layers: ConfigLayers<'_>) -> Entry {
    let name = key.name;
    let mut synonyms = Vec::new();
    if key.is_dynamic {
        synonyms = dynamic_synonyms(name, layers.cluster, layers.broker);
    }
    let given = layers.config.given.get(name);
    synonyms.extend(given.map(|value| Synonym { name, value: value.clone(), source: Source::Static }));
    synonyms.extend(key.default().map(|value| Synonym {
        name,
        value: value.into(),
        source: Source::Default,
    }));
    let (doc, without_effect) = match key.fate {
        Fate::Read(doc) | Fate::OfListener(doc) => (doc, None),
        Fate::Ignored(reason) | Fate::Refused(reason) => ("", Some(reason)),
    };
    let source = synonyms.first().map_or(Source::Default, |first| first.source);
    let mut value = synonyms.first().map(|first| first.value.clone());
    if key.kind == Kind::Password {
        (value, synonyms) = (None, Vec::new());
    }
    Entry { name, value, source, read_only: !key.is_dynamic, kind: key.kind, doc, without_effect, synonyms }
}

/// What the broker says about a topic key, strongest first: dynamic settings, static ones, the default.
fn broker_synonyms(row: &'static TopicKey, layers: ConfigLayers<'_>) -> Vec<Synonym> {
    let mut synonyms = Vec::new();
    let dynamic = [(layers.broker, Source::Broker), (layers.cluster, Source::Cluster)];
    for (overrides, source) in dynamic {
        for broker in row.broker.iter().filter(|broker| broker.is_dynamic) {
            if let Some(value) = overrides.get(broker.name) {
                synonyms.push(Synonym { name: broker.name, value: value.clone(), source });
            }
        }
    }
    let before = synonyms.len();
    for broker in row.broker {
        if let Some(value) = layers.config.given.get(broker.name) {
            synonyms.push(Synonym { name: broker.name, value: value.clone(), source: Source::Static });
        }
    }
    let (Some(first), Some(last)) = (row.broker.first(), row.broker.last()) else { return synonyms };
    let value = (row.key.access.get)(&layers.config.topic);
    if synonyms.len() == before && value != topic_default(row) {
        // Set without a file: it stands under the name in the topic key's unit.
        synonyms.push(Synonym { name: first.name, value: value.into(), source: Source::Static });
    }
    synonyms.push(Synonym { name: last.name, value: default_in(row, *last).into(), source: Source::Default });
    synonyms
}

fn topic_default(row: &TopicKey) -> String {
    (row.key.access.get)(&super::TopicConfig::default())
}

/// The default in the unit of the broker key.
fn default_in(row: &TopicKey, broker: BrokerName) -> String {
    let default = topic_default(row);
    match default.parse::<i64>() {
        Ok(number) if broker.unit != 1 => (number / broker.unit).to_string(),
        _ => default,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Settings;

    fn entry<'a>(entries: &'a [Entry], name: &str) -> &'a Entry {
        entries.iter().find(|entry| entry.name == name).unwrap_or_else(|| panic!("{name} is shown"))
    }

    fn overrides(pairs: &[(&str, &str)]) -> Overrides {
        pairs.iter().map(|(key, value)| ((*key).into(), (*value).into())).collect()
    }

    fn sources(entry: &Entry) -> Vec<(&str, &str, Source)> {
        entry.synonyms.iter().map(|synonym| (synonym.name, &*synonym.value, synonym.source)).collect()
    }

    /// Goal: a topic without settings shows every key with Kafka's default and its source. Source: what clients
    /// look for by name.
    #[test]
    fn a_plain_topic_shows_every_default() {
        let (config, none) = (Config::default(), Overrides::new());
        let entries =
            describe_topic(ConfigLayers { config: &config, cluster: &none, broker: &none, topic: &none });
        assert_eq!(entries.len(), TOPIC_KEYS.len());
        for (name, value) in [
            ("cleanup.policy", "delete"),
            ("min.insync.replicas", "1"),
            ("retention.ms", "604800000"),
            ("segment.bytes", "1073741824"),
            ("max.message.bytes", "1048588"),
            ("compression.type", "producer"),
            ("remote.storage.enable", "false"),
        ] {
            let entry = entry(&entries, name);
            assert_eq!(entry.value.as_deref(), Some(value), "{name}");
            assert_eq!(entry.source, Source::Default, "{name}");
            assert!(!entry.read_only && !entry.doc.is_empty());
        }
        assert_eq!(
            sources(entry(&entries, "retention.ms")),
            [("log.retention.hours", "168", Source::Default)]
        );
    }

    /// Goal: each layer is named, strongest first. Source: KIP-226.
    #[test]
    fn synonyms_go_from_the_topic_down_to_the_default() {
        let settings =
            Settings::from_properties(Config::default(), [("log.retention.minutes", "4")]).expect("legal");
        let (cluster, broker) =
            (overrides(&[("log.retention.ms", "2")]), overrides(&[("log.retention.ms", "3")]));
        let topic = overrides(&[("retention.ms", "1")]);
        let layers =
            ConfigLayers { config: &settings.config, cluster: &cluster, broker: &broker, topic: &topic };
        let entries = describe_topic(layers);
        let retention = entry(&entries, "retention.ms");
        assert_eq!((retention.value.as_deref(), retention.source), (Some("1"), Source::Topic));
        assert_eq!(
            sources(retention),
            [
                ("retention.ms", "1", Source::Topic),
                ("log.retention.ms", "3", Source::Broker),
                ("log.retention.ms", "2", Source::Cluster),
                ("log.retention.minutes", "4", Source::Static),
                ("log.retention.hours", "168", Source::Default),
            ]
        );
        let broker = describe_broker(&settings.config, &cluster, &broker);
        let minutes = entry(&broker, "log.retention.minutes");
        assert_eq!((minutes.value.as_deref(), minutes.source), (Some("4"), Source::Static));
        assert!(minutes.read_only && !entry(&broker, "log.retention.ms").read_only);
        assert_eq!(entry(&broker, "log.retention.ms").value.as_deref(), Some("3"));
    }

    /// Goal: whoever looks for a key of Kafka's finds it with its value, also if it is read elsewhere or has no effect; nobody is
    /// told a secret.
    #[test]
    fn a_broker_shows_all_it_knows() {
        let given = [
            ("listeners", "PLAINTEXT://localhost:1"),
            ("num.io.threads", "3"),
            ("ssl.key.password", "hush"),
            ("log.preallocate", "true"),
        ];
        let settings = Settings::from_properties(Config::default(), given).expect("legal");
        let cluster = overrides(&[("log.cleaner.threads", "2"), ("log.cleaner.backoff.ms", "7")]);
        let entries = describe_broker(&settings.config, &cluster, &Overrides::new());
        let told = |name| (entry(&entries, name).value.as_deref(), entry(&entries, name).source);
        assert_eq!(told("listeners"), (Some("PLAINTEXT://localhost:1"), Source::Static));
        assert_eq!(told("num.io.threads"), (Some("3"), Source::Static));
        assert_eq!(told("num.network.threads"), (Some("3"), Source::Default));
        assert_eq!(told("process.roles"), (None, Source::Default));
        assert_eq!(told("ssl.key.password").0, None);
        assert!(!format!("{entries:?}").contains("hush"));
        assert_eq!(told("log.cleaner.threads"), (Some("2"), Source::Cluster));
        assert_eq!(told("log.cleaner.backoff.ms"), (Some("7"), Source::Cluster));
        assert_eq!(told("log.preallocate"), (Some("true"), Source::Static));
        assert!(entry(&entries, "log.cleaner.threads").documentation().contains("no effect in Klamm"));
        assert!(entry(&entries, "log.preallocate").documentation().contains("no effect in Klamm"));
        assert!(!entry(&entries, "listeners").documentation().contains("no effect"));
    }

    /// Goal: a setting made in code, not in a file, is shown as what it is.
    #[test]
    fn a_field_set_directly_counts_as_static() {
        let mut config = Config::default();
        config.topic.segment_bytes = 4096;
        config.num_partitions = 5;
        let none = Overrides::new();
        let entries = describe_broker(&config, &none, &none);
        let segment = entry(&entries, "log.segment.bytes");
        assert_eq!((segment.value.as_deref(), segment.source), (Some("4096"), Source::Static));
        let partitions = entry(&entries, "num.partitions");
        assert_eq!((partitions.value.as_deref(), partitions.source), (Some("5"), Source::Static));
        assert!(partitions.read_only);
        assert_eq!(entry(&entries, "log.retention.ms").value, None);
        assert_eq!(entry(&entries, "log.retention.hours").value.as_deref(), Some("168"));
        assert!(entries.windows(2).all(|pair| pair[0].name <= pair[1].name));
    }
}
