//! Settings that put records, availability or access at risk.

use klamm_cli_base::connection::AdminSession;
use klamm_cli_base::exit::Failure;
use klamm_cli_base::internal_topics::owner;
use klamm_client::admin::{ClusterDescription, ConfigResource, ConfigResourceType};

use super::{Finding, named};
use crate::sampler::Sample;

pub(super) fn examine(
    admin: &mut AdminSession,
    cluster: &ClusterDescription,
    sample: &Sample,
) -> Result<Vec<Finding>, Failure> {
    let running = cluster
        .brokers
        .iter()
        .filter(|broker| !broker.is_fenced)
        .map(|broker| (ConfigResourceType::Broker, broker.id.to_string().into()));
    let resources = sample.topics.keys().map(|name| (ConfigResourceType::Topic, name.clone())).chain(running);
    let mut found: Vec<(Risk, Vec<_>)> = Vec::new();
    for (resource, entries) in
        admin.describe_configs_soon(resources.map(|(kind, name)| ConfigResource { kind, name }).collect())?
    {
        let Ok(entries) = entries else { continue };
        let get = |key: &str| {
            entries
                .iter()
                .find(|entry| &*entry.name == key)
                .and_then(|entry| entry.value.as_deref())
                .unwrap_or_default()
        };
        let risks =
            match sample.topics.get(&resource.name).filter(|_| resource.kind == ConfigResourceType::Topic) {
                Some(topic) => of_topic(&resource.name, topic.replicas, cluster.brokers.len(), get),
                None => of_broker(get),
            };
        for (_, risk) in risks.into_iter().filter(|(applies, _)| *applies) {
            match found.iter_mut().find(|(known, _)| *known == risk) {
                Some((_, names)) => names.push(resource.name.clone()),
                None => found.push((risk, vec![resource.name.clone()])),
            }
        }
    }
    Ok(found
        .into_iter()
        .map(|([check, what, next], names)| {
            Finding::warning(check, format!("{what} {}.", named(names).unwrap_or_default()), next)
        })
        .collect())
}

/// The check, the start of its sentence, and the next step.
type Risk = [&'static str; 3];

fn of_topic<'a>(
    name: &str,
    replicas: usize,
    brokers: usize,
    get: impl Fn(&str) -> &'a str,
) -> Vec<(bool, Risk)> {
    let required: usize = get("min.insync.replicas").parse().unwrap_or(1);
    let is_state = matches!(owner(name), Some("the schema registry" | "Connect"));
    vec![
        (
            replicas == 1 && brokers > 2 && !name.ends_with("ksql_processing_log"),
            [
                "one-replica",
                "One failed disk loses the only replica of",
                "Use `klamm cluster balance --topic NAME --replication-factor 3`.",
            ],
        ),
        (
            replicas > 2 && required == 1,
            [
                "min-isr-low",
                "A single replica can acknowledge a record with acks=all in",
                "Set min.insync.replicas=2.",
            ],
        ),
        (
            replicas > 1 && required >= replicas,
            [
                "min-isr-high",
                "The restart of one broker stops writes with acks=all to",
                "Add a replica, or lower min.insync.replicas.",
            ],
        ),
        (
            get("unclean.leader.election.enable") == "true",
            [
                "unclean-election",
                "An election can lose acknowledged records of",
                "Set unclean.leader.election.enable=false.",
            ],
        ),
        (
            is_state && get("cleanup.policy").contains("delete"),
            ["state-expires", "Retention will delete a service's state in", "Set cleanup.policy=compact."],
        ),
    ]
}

fn of_broker<'a>(get: impl Fn(&str) -> &'a str) -> Vec<(bool, Risk)> {
    let is_open = |listener: &str| {
        let (name, address) = listener.trim().split_once("://").unwrap_or_default();
        let mapped = get("listener.security.protocol.map")
            .split(',')
            .filter_map(|entry| entry.trim().split_once(':'))
            .find(|(of, _)| *of == name);
        mapped.map_or(name, |(_, protocol)| protocol) == "PLAINTEXT"
            && !["127.", "localhost:", "[::1]:"].iter().any(|local| address.starts_with(local))
    };
    vec![
        (
            get("advertised.listeners").split(',').any(is_open),
            [
                "open-listener",
                "Anyone on the network can connect without a login to broker",
                "Use SASL_SSL or SSL on its listeners.",
            ],
        ),
        (
            get("allow.everyone.if.no.acl.found") == "true",
            [
                "open-by-default",
                "Every user may use resources without ACLs on broker",
                "Add ACLs, then set allow.everyone.if.no.acl.found=false.",
            ],
        ),
    ]
}
