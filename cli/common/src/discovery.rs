//! Finds the services of a cluster in the broker setting `klamm.services`.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use klamm_client::admin::{AdminCall, AdminReply, ConfigChange, ConfigResource, ConfigResourceType};

use crate::connection::{ClusterOptions, glance};
use crate::service_profile::SERVICES_KEY;

const PATIENCE: Duration = Duration::from_secs(3);

/// The URL of each service. It is empty if the cluster does not answer, or the user may not describe its configuration.
pub fn services(cluster: &ClusterOptions) -> BTreeMap<String, String> {
    let mut found = BTreeMap::new();
    let is_listening = cluster.clone().within_ms(Some(0)).knock().is_ok();
    let Some(AdminReply::Cluster(described)) =
        is_listening.then(|| glance(cluster, AdminCall::DescribeCluster, PATIENCE)).flatten()
    else {
        return found;
    };
    let call =
        AdminCall::DescribeConfigs(described.brokers.iter().map(|broker| resource(broker.id)).collect());
    let Some(AdminReply::Configs(configs)) = glance(cluster, call, PATIENCE) else { return found };

    let is_local = cluster.addresses().is_ok_and(|all| all.iter().all(|(host, _)| is_loopback(host)));
    for broker in &described.brokers {
        let settings = configs
            .get(&resource(broker.id))
            .into_iter()
            .flatten()
            .flatten()
            .filter(|entry| &*entry.name == SERVICES_KEY);
        // The broker's own value does not hide the cluster's default.
        let lists = settings.flat_map(|entry| {
            entry.value.iter().chain(entry.synonyms.iter().flat_map(|(_, value, _)| value))
        });
        for (name, url) in lists.flat_map(|list| entries(list)) {
            if let Some(url) = reachable(url, &broker.host, is_local) {
                found.entry(name.to_owned()).or_insert(url);
            }
        }
    }
    found
}

/// Sets the services of one broker, and returns whether the cluster has confirmed that.
pub fn announce(cluster: &ClusterOptions, broker: i32, services: &[(&str, String)]) -> bool {
    let list: Vec<String> = services.iter().map(|(name, url)| format!("{name}={url}")).collect();
    let (change, patience) = match services {
        [] => (ConfigChange::Unset(SERVICES_KEY.into()), PATIENCE),
        _ => (ConfigChange::Set(SERVICES_KEY.into(), list.join(",").into()), 5 * PATIENCE),
    };
    let reply = glance(cluster, AdminCall::AlterConfigs(resource(broker), vec![change], false), patience);
    matches!(reply, Some(AdminReply::Done(results)) if results.values().all(Result::is_ok))
}

/// Whether the login for the cluster may be sent to a URL that the cluster has named.
pub(crate) fn is_trusted(cluster: &ClusterOptions, url: &str) -> bool {
    url.starts_with("https://")
        && cluster.addresses().is_ok_and(|all| all.iter().any(|(named, _)| host(url) == Some(named)))
}

pub(crate) fn entries(list: &str) -> impl Iterator<Item = (&str, &str)> {
    list.split(',').filter_map(|entry| entry.trim().split_once('='))
}

pub(crate) fn is_loopback(host: &str) -> bool {
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
}

fn resource(broker: i32) -> ConfigResource {
    ConfigResource { kind: ConfigResourceType::Broker, name: broker.to_string().into() }
}

fn host(url: &str) -> Option<&str> {
    let authority =
        url.split_once("://")?.1.split('/').next().filter(|authority| !authority.contains('@'))?;
    authority.strip_prefix('[').map_or(authority.split(':').next(), |rest| rest.split(']').next())
}

/// The loopback address of another machine would name some other service here.
fn reachable(url: &str, broker: &str, is_local: bool) -> Option<String> {
    let broker = if broker.contains(':') { format!("[{broker}]") } else { broker.to_owned() };
    match host(url)? {
        "0.0.0.0" => Some(url.replacen("0.0.0.0", &broker, 1)),
        "::" => Some(url.replacen("[::]", &broker, 1)),
        host => (is_local || !is_loopback(host)).then(|| url.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_remote_cluster_cannot_name_a_local_service() {
        assert_eq!(reachable("http://127.0.0.1:8081", "kafka-1", false), None);
        assert_eq!(reachable("http://[::1]:8081", "kafka-1", false), None);
        assert_eq!(reachable("http://0.0.0.0:8081", "kafka-1", false).unwrap(), "http://kafka-1:8081");
    }

    #[test]
    fn a_login_goes_only_to_a_bootstrap_host_over_tls() {
        let cluster = ClusterOptions::of("kafka-1:9092");
        assert!(is_trusted(&cluster, "https://kafka-1:8081"));
        for url in ["http://kafka-1:8081", "https://other:8081", "https://kafka-1:1@other"] {
            assert!(!is_trusted(&cluster, url), "{url}");
        }
    }
}
