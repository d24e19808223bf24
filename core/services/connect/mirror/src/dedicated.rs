//! Dedicated mode: one file describes several clusters, and the flows between them. Kafka: `MirrorMakerConfig`.
//!
//! | keys | apply to |
//! |---|---|
//! | `clusters` | the aliases |
//! | `A.KEY` | the clients of the cluster `A`, and the workers of the flows into it |
//! | `A->B.KEY` | the connectors of one flow |
//! | `A->B.worker.KEY` | the worker of one flow |
//! | keys of connectors, storage and connections | every flow |

use std::collections::BTreeSet;

use klamm_connect_api::client::{is_connection_key, with_prefix};
use klamm_connect_api::{Config, ConfigError};

use crate::class::Role;
use crate::definitions::IDENTITY_POLICY;
use crate::flow::{CLIENTS, Side, is_cluster_key};

const CLUSTERS: &str = "clusters";
const OWN_WORKER: &str = "worker.";
const BYTES: &str = "org.apache.kafka.connect.converters.ByteArrayConverter";
/// Offsets are translated as far as they are committed, so Connect's default of a minute would delay a failover.
const FLUSH_INTERVAL_MS: &str = "5000";

/// The beginnings of keys without a prefix that every worker gets.
const WORKER_KEYS: [&str; 9] = [
    "config.providers",
    "config.storage.",
    "header.converter",
    "key.converter",
    "offset.storage.",
    "status.storage.",
    "task.",
    "value.converter",
    "worker.",
];
/// The same for every connector, besides the keys that their classes define.
const CONNECTOR_KEYS: [&str; 5] =
    ["config.action.reload", "errors.", "predicates", "tasks.max", "transforms"];

/// One Connect worker with its connectors. Its configurations have secrets.
#[derive(Clone)]
#[non_exhaustive]
pub struct DedicatedFlow {
    /// The alias of the source cluster.
    pub source: String,
    /// The alias of the target cluster, which has the worker's group and topics.
    pub target: String,
    /// Whether topics are mirrored. Otherwise the flow only writes heartbeats.
    pub is_enabled: bool,
    /// The properties of the worker, including those of its connection to the target cluster.
    pub worker: Config,
    /// The keys `A->B.worker.*`, without that prefix. They override `worker`, and may configure a listener.
    pub overrides: Config,
    /// The configurations of the three connectors.
    pub connectors: Vec<Config>,
}

/// The flows into the clusters `targets`, or all if that is empty. A flow that is not enabled exists if it has heartbeats.
///
/// # Errors
/// The aliases are invalid, a cluster has no address, there is no flow, or two flows would form a loop.
pub fn flows(properties: &Config, targets: &[String]) -> Result<Vec<DedicatedFlow>, ConfigError> {
    let aliases = aliases(properties)?;
    if let Some(unknown) = targets.iter().find(|target| !aliases.contains(&target.as_str())) {
        return Err(ConfigError::new(CLUSTERS, format!("The cluster {unknown} is not listed in {CLUSTERS}")));
    }
    let mut flows = Vec::new();
    for (source, target) in pairs(&aliases) {
        let config = connector_config(properties, source, target);
        check_loop(&config, &connector_config(properties, target, source))?;
        let is_selected = targets.is_empty() || targets.iter().any(|alias| alias == target);
        if is_selected && (!is_off(&config, "enabled") || !is_off(&config, "emit.heartbeats.enabled")) {
            flows.push(flow(properties, source, target, &config)?);
        }
    }
    if flows.is_empty() {
        return Err(ConfigError::new(CLUSTERS, "There is no flow: set SOURCE->TARGET.enabled=true"));
    }
    Ok(flows)
}

/// The keys that no flow reads.
pub fn unused_keys(properties: &Config) -> Vec<&str> {
    let aliases = aliases(properties).unwrap_or_default();
    let of_flows = pairs(&aliases).map(|(source, target)| format!("{source}->{target}."));
    let prefixes: Vec<String> = aliases.iter().map(|alias| format!("{alias}.")).chain(of_flows).collect();
    let is_used = |key: &str| {
        key == CLUSTERS
            || prefixes.iter().any(|prefix| key.starts_with(prefix))
            || is_connection_key(key)
            || is_of_workers(key)
            || is_of_connectors(key)
    };
    properties.keys().map(String::as_str).filter(|key| !is_used(key)).collect()
}

fn aliases(properties: &Config) -> Result<Vec<&str>, ConfigError> {
    let listed = properties.get(CLUSTERS).map_or("", String::as_str).split(',').map(str::trim);
    let aliases: Vec<&str> = listed.filter(|alias| !alias.is_empty()).collect();
    let is_name = |alias: &&str| alias.chars().all(|it| it.is_ascii_alphanumeric() || "._-".contains(it));
    let refuse = |rule: &str| Err(ConfigError::new(CLUSTERS, format!("The setting {CLUSTERS} must {rule}")));
    if aliases.len() < 2 || aliases.iter().collect::<BTreeSet<_>>().len() < aliases.len() {
        return refuse("list two or more different aliases, separated by commas");
    }
    if !aliases.iter().all(is_name) {
        return refuse("have only aliases of letters, digits, '.', '_' and '-'");
    }
    Ok(aliases)
}

fn pairs<'a>(aliases: &[&'a str]) -> impl Iterator<Item = (&'a str, &'a str)> {
    let all = aliases.iter().flat_map(|source| aliases.iter().map(|target| (*source, *target)));
    all.filter(|(source, target)| source != target)
}

fn flow(
    properties: &Config,
    source: &str,
    target: &str,
    config: &Config,
) -> Result<DedicatedFlow, ConfigError> {
    let mut worker = cluster_properties(properties, target);
    if worker.get("bootstrap.servers").is_none_or(String::is_empty) {
        let key = format!("{target}.bootstrap.servers");
        return Err(ConfigError::new(&key, format!("Missing required configuration \"{key}\"")));
    }
    worker.extend(selected(properties, is_of_workers));
    let defaults = [
        ("client.id", format!("{source}->{target}")),
        ("group.id", format!("{source}-mm2")),
        ("config.storage.topic", format!("mm2-configs.{source}.internal")),
        ("offset.storage.topic", format!("mm2-offsets.{source}.internal")),
        ("status.storage.topic", format!("mm2-status.{source}.internal")),
        ("key.converter", BYTES.to_owned()),
        ("value.converter", BYTES.to_owned()),
        ("header.converter", BYTES.to_owned()),
        // Usually there is no REST API with which to restart a task.
        ("klamm.auto.restart.enable", "true".to_owned()),
        ("offset.flush.interval.ms", FLUSH_INTERVAL_MS.to_owned()),
    ];
    for (key, value) in defaults {
        worker.entry(key.to_owned()).or_insert(value);
    }
    let connector = |role: Role| {
        let name = role.class().rsplit('.').next().unwrap_or_default();
        let own = [("name", name), ("connector.class", role.class())];
        config.clone().into_iter().chain(own.map(|(key, value)| (key.to_owned(), value.to_owned()))).collect()
    };
    Ok(DedicatedFlow {
        source: source.to_owned(),
        target: target.to_owned(),
        is_enabled: !is_off(config, "enabled"),
        worker,
        overrides: with_prefix(properties, &format!("{source}->{target}.{OWN_WORKER}")),
        connectors: Role::ALL.map(connector).into(),
    })
}

/// What the three connectors of a flow share.
fn connector_config(properties: &Config, source: &str, target: &str) -> Config {
    let mut config = selected(properties, is_of_connectors);
    for (side, alias) in [(Side::Source.name(), source), (Side::Target.name(), target)] {
        config.entry(format!("{side}.cluster.alias")).or_insert_with(|| alias.to_owned());
        for (key, value) in cluster_properties(properties, alias) {
            if key.split_once('.').is_some_and(|(kind, _)| CLIENTS.contains(&kind)) {
                config.insert(format!("{side}.{key}"), value);
            } else if is_cluster_key(&key) {
                config.insert(format!("{side}.cluster.{key}"), value);
            }
        }
    }
    let own = with_prefix(properties, &format!("{source}->{target}."));
    config.extend(own.into_iter().filter(|(key, _)| !key.starts_with(OWN_WORKER)));
    config.entry("enabled".to_owned()).or_insert_with(|| "false".to_owned());
    config
}

fn cluster_properties(properties: &Config, alias: &str) -> Config {
    let mut own = selected(properties, is_connection_key);
    own.extend(with_prefix(properties, &format!("{alias}.")));
    own
}

/// Names do not show where a topic came from under the identity policy, so only the selection of topics can prevent a loop.
fn check_loop(there: &Config, back: &Config) -> Result<(), ConfigError> {
    let keeps_names = |config: &Config| {
        !is_off(config, "enabled")
            && config.get("replication.policy.class").is_some_and(|it| it.trim() == IDENTITY_POLICY)
    };
    let has_same_topics = ["topics", "topics.exclude"].into_iter().all(|key| there.get(key) == back.get(key));
    if keeps_names(there) && keeps_names(back) && has_same_topics {
        let (source, target) = (&there["source.cluster.alias"], &there["target.cluster.alias"]);
        let message = format!(
            "{source}->{target} and {target}->{source} would copy records in an endless loop, because they use \
             IdentityReplicationPolicy for the same topics: give them different topics, or disable one"
        );
        return Err(ConfigError::new("replication.policy.class", message));
    }
    Ok(())
}

fn selected(properties: &Config, select: impl Fn(&str) -> bool) -> Config {
    properties
        .iter()
        .filter(|(key, _)| select(key))
        .map(|(key, value)| (key.clone(), value.clone()))
        .collect()
}

fn is_off(config: &Config, key: &str) -> bool {
    config.get(key).is_some_and(|value| value.trim().eq_ignore_ascii_case("false"))
}

fn is_of_workers(key: &str) -> bool {
    WORKER_KEYS.iter().any(|start| key.starts_with(start))
}

fn is_of_connectors(key: &str) -> bool {
    CONNECTOR_KEYS.iter().any(|start| key.starts_with(start)) || Role::any_defines(key)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::flow::tests::config;

    fn file(more: &[(&str, &str)]) -> Config {
        let base = [
            (CLUSTERS, "A, B"),
            ("A.bootstrap.servers", "a:1"),
            ("B.bootstrap.servers", "b:1"),
            ("A->B.enabled", "true"),
        ];
        config(&[&base, more].concat())
    }

    fn names(properties: &Config, targets: &[String]) -> Result<Vec<String>, String> {
        let flows = flows(properties, targets).map_err(|error| error.key)?;
        Ok(flows.iter().map(|flow| format!("{}->{}", flow.source, flow.target)).collect())
    }

    #[test]
    fn a_flow_that_is_not_enabled_exists_only_for_its_heartbeats() {
        assert_eq!(names(&file(&[]), &[]).unwrap(), ["A->B", "B->A"]);
        assert_eq!(names(&file(&[]), &["A".to_owned()]).unwrap(), ["B->A"]);
        assert_eq!(names(&file(&[("B->A.emit.heartbeats.enabled", "false")]), &[]).unwrap(), ["A->B"]);
    }

    #[test]
    fn keys_reach_the_worker_and_the_connectors() {
        let properties = file(&[
            ("security.protocol", "SSL"),
            ("B.security.protocol", "PLAINTEXT"),
            ("A.consumer.isolation.level", "read_committed"),
            ("B.exactly.once.source.support", "enabled"),
            ("topics", "a"),
            ("A->B.topics", "b"),
            ("A->B.worker.listeners", "http://b:2"),
            ("consumer.fetch.max.bytes", "1"),
            ("A->C.enabled", "true"),
        ]);
        let DedicatedFlow { worker, overrides, connectors, .. } = flows(&properties, &[]).unwrap().remove(0);
        let keys = ["bootstrap.servers", "security.protocol", "exactly.once.source.support", "group.id"];
        assert_eq!(keys.map(|key| &*worker[key]), ["b:1", "PLAINTEXT", "enabled", "A-mm2"]);
        let keys = ["name", "source.cluster.security.protocol", "source.consumer.isolation.level", "topics"];
        assert_eq!(
            keys.map(|key| &*connectors[0][key]),
            ["MirrorSourceConnector", "SSL", "read_committed", "b"]
        );
        assert_eq!(overrides, config(&[("listeners", "http://b:2")]));
        assert_eq!(unused_keys(&properties), ["A->C.enabled", "consumer.fetch.max.bytes"]);
    }

    #[test]
    fn invalid_files_and_loops_are_refused() {
        assert_eq!(names(&file(&[(CLUSTERS, "A, A")]), &[]).unwrap_err(), CLUSTERS);
        assert_eq!(names(&file(&[]), &["C".to_owned()]).unwrap_err(), CLUSTERS);
        assert_eq!(names(&file(&[("B.bootstrap.servers", "")]), &[]).unwrap_err(), "B.bootstrap.servers");
        let both = [("replication.policy.class", IDENTITY_POLICY), ("B->A.enabled", "true")];
        assert_eq!(names(&file(&both), &[]).unwrap_err(), both[0].0);
        assert!(
            names(&file(&[both[0], both[1], ("A->B.topics", "a.*"), ("B->A.topics", "b.*")]), &[]).is_ok()
        );
    }
}
