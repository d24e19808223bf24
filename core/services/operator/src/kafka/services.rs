//! The Services of a cluster, and the addresses that they give its listeners.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::listeners::{CONTROLLER_PORT, HTTP_PORT, Listener};
use super::node;
use super::spec::Spec;
use super::state::{Member, Phase, State};
use crate::access::REPLICATION_PORT;
use crate::apply::{Owner, ensure, secret_value};
use crate::balancer;
use crate::json::{Json as _, joined};
use crate::kubernetes::{Kind, Object};
use crate::pass::{Flow, Pass, wait};
use crate::workload::{network_policy, service};

pub(super) const BROKER_LABEL: &str = "strimzi.io/broker-role";
pub(super) const POD_LABEL: &str = "strimzi.io/pod-name";
/// The variable of a Pod with the address of its Kubernetes node.
pub(super) const HOST_IP: &str = "KLAMM_HOST_IP";

/// A host and a port. A node port has no host, because that is known only once the Pod is scheduled.
pub(super) type Address = (Option<String>, u16);

/// Writes the Services, the disruption budget and the network policy, and deletes those that are no longer wanted.
pub(super) fn provision(pass: &mut Pass, owner: &Owner, spec: &Spec, state: &State) -> Flow {
    let mut wanted = services(owner, spec, state);
    let template = &owner.resource["spec"]["kafka"]["template"]["podDisruptionBudget"];
    // Pods without a controller of Kubernetes need an absolute `minAvailable`.
    let available = state.nodes.len().saturating_sub(template["maxUnavailable"].integer().unwrap_or(1));
    let budget =
        json!({"spec": {"minAvailable": available, "selector": {"matchLabels": owner.selector("kafka")}}});
    wanted.push(owner.object(Kind::PodDisruptionBudget, &owner.name("kafka"), budget));
    if spec.listeners.iter().any(|listener| !listener.spec["networkPolicyPeers"].items().is_empty()) {
        let own = [CONTROLLER_PORT, REPLICATION_PORT, HTTP_PORT].map(|port| (port, Value::Null));
        let rules =
            spec.listeners.iter().map(|it| (it.port, it.spec["networkPolicyPeers"].clone())).chain(own);
        wanted.push(network_policy(owner, "kafka", &owner.name("network-policy-kafka"), rules.collect()));
    }
    for object in &wanted {
        pass.once(&object.key().to_string(), |pass| ensure(pass, object))?;
    }
    let balancer = spec.balancer.as_ref().map(|_| owner.name(balancer::COMPONENT));
    let names: BTreeSet<&str> = wanted.iter().map(Object::name).chain(balancer.as_deref()).collect();
    [Kind::Service, Kind::NetworkPolicy, Kind::Deployment]
        .into_iter()
        .try_for_each(|kind| owner.prune(pass, kind, |name| names.contains(name)))
}

fn services(owner: &Owner, spec: &Spec, state: &State) -> Vec<Object> {
    let selector = |label: &str, value: &str| {
        let mut selector = owner.selector("kafka");
        selector.set(label, value);
        selector
    };
    let internal =
        spec.listeners.iter().filter(|it| it.service_type.is_none()).map(|it| (it.port_name(), it.port));
    let ports: Vec<_> =
        [("tcp-replication".to_owned(), REPLICATION_PORT)].into_iter().chain(internal).collect();
    let bootstrap = service(selector(BROKER_LABEL, "true"), ports.clone());
    let mut headless = service(
        owner.selector("kafka"),
        [("tcp-ctrlplane".into(), CONTROLLER_PORT)].into_iter().chain(ports),
    );
    headless["spec"].add_all(&json!({"clusterIP": "None", "publishNotReadyAddresses": true}));
    let mut services =
        vec![(owner.name("kafka-bootstrap"), bootstrap), (owner.name("kafka-brokers"), headless)];
    for listener in spec.listeners.iter().filter(|listener| listener.service_type.is_some()) {
        let overrides = &listener.configuration()["bootstrap"];
        services.push((
            bootstrap_name(owner, listener),
            exposed(listener, selector(BROKER_LABEL, "true"), overrides),
        ));
        for (id, member) in state.nodes.iter().filter(|(_, it)| it.is_broker && it.phase != Phase::Removed) {
            let selector = selector(POD_LABEL, &node::name(owner, *id, member));
            services.push((
                broker_name(owner, listener, *id, member),
                exposed(listener, selector, listener.broker(*id)),
            ));
        }
    }
    services.into_iter().map(|(name, json)| owner.object(Kind::Service, &name, json)).collect()
}

fn exposed(listener: &Listener, selector: Value, overrides: &Value) -> Value {
    let (mut json, configuration) =
        (service(selector, [(listener.port_name(), listener.port)]), listener.configuration());
    json["metadata"].set("labels", overrides["labels"].clone());
    json["metadata"].set("annotations", overrides["annotations"].clone());
    let spec = &mut json["spec"];
    spec.set("type", listener.service_type);
    spec["ports"][0].set("nodePort", overrides["nodePort"].clone());
    spec.set("loadBalancerIP", overrides["loadBalancerIP"].clone());
    spec.set("loadBalancerClass", configuration["class"].clone());
    spec.set("loadBalancerSourceRanges", configuration["loadBalancerSourceRanges"].clone());
    spec.set("externalTrafficPolicy", configuration["externalTrafficPolicy"].clone());
    json
}

fn bootstrap_name(owner: &Owner, listener: &Listener) -> String {
    match listener.service_type {
        Some(_) => owner.name(&format!("kafka-{}-bootstrap", listener.name)),
        None => owner.name("kafka-bootstrap"),
    }
}

fn broker_name(owner: &Owner, listener: &Listener, id: i32, member: &Member) -> String {
    match (listener.name.as_str(), listener.port) {
        ("external", 9094) => node::name(owner, id, member),
        (name, _) => owner.name(&format!("{}-{name}-{id}", member.pool)),
    }
}

/// The address of a listener through a Service. `host` is the name to use inside the Kubernetes cluster.
fn address(pass: &Pass, listener: &Listener, service: &str, host: String) -> Flow<Address> {
    let live = pass.known(&Kind::Service.named(&pass.key.namespace, service));
    let live: &Value = live.as_deref().unwrap_or(&Value::Null);
    let ingress = &live["status"]["loadBalancer"]["ingress"][0];
    let address = match listener.service_type {
        Some("NodePort") => live["spec"]["ports"][0]["nodePort"].integer().map(|port| (None, port)),
        Some("LoadBalancer") => {
            ingress["hostname"].as_str().or(ingress["ip"].as_str()).map(|it| (Some(it.into()), listener.port))
        }
        _ if listener.configuration()["useServiceDnsDomain"] == true => {
            Some((Some(format!("{host}.{}", pass.config.dns_domain)), listener.port))
        }
        _ => Some((Some(host), listener.port)),
    };
    address.map_or_else(
        || wait("ServiceNotReady", format!("Waiting for the address of the Service {service}.")),
        Ok,
    )
}

/// What a broker advertises for a listener.
pub(super) fn advertised(
    pass: &Pass,
    owner: &Owner,
    listener: &Listener,
    id: i32,
    member: &Member,
) -> Flow<Address> {
    let service = broker_name(owner, listener, id, member);
    let host =
        if listener.service_type.is_some() { owner.host(&service) } else { node::host(owner, id, member) };
    let (host, port) = address(pass, listener, &service, host)?;
    let overrides = listener.broker(id);
    Ok((
        overrides["advertisedHost"].as_str().map(str::to_owned).or(host),
        overrides["advertisedPort"].integer().unwrap_or(port),
    ))
}

fn bootstrap(pass: &Pass, owner: &Owner, listener: &Listener) -> Flow<Address> {
    let service = bootstrap_name(owner, listener);
    address(pass, listener, &service, owner.host(&service))
}

/// The names by which clients and other nodes reach a node.
pub(super) fn host_names(
    pass: &Pass,
    owner: &Owner,
    spec: &Spec,
    id: i32,
    member: &Member,
) -> Flow<Vec<String>> {
    let mut names = BTreeSet::new();
    let domain = &pass.config.dns_domain;
    let own = node::host(owner, id, member);
    names.extend([format!("{own}.{domain}"), own]);
    let mut services = BTreeSet::from([owner.name("kafka-bootstrap"), owner.name("kafka-brokers")]);
    for listener in spec.listeners.iter().filter(|listener| listener.is_tls && member.is_broker) {
        services.insert(bootstrap_name(owner, listener));
        names.extend(
            advertised(pass, owner, listener, id, member)?
                .0
                .into_iter()
                .chain(bootstrap(pass, owner, listener)?.0),
        );
        names.extend(
            listener.configuration()["bootstrap"]["alternativeNames"]
                .items()
                .iter()
                .map(|it| it.text().into()),
        );
    }
    for service in services {
        let host = owner.host(&service);
        names.extend([
            format!("{service}.{}", pass.key.namespace),
            format!("{host}.{domain}"),
            host,
            service,
        ]);
    }
    Ok(names.into_iter().collect())
}

/// `host:port`, with brackets around an IPv6 address.
pub(super) fn format_address(host: &str, port: u16) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

/// `status.listeners`. `ca` is the certificate of the cluster CA.
pub(super) fn status(pass: &Pass, owner: &Owner, spec: &Spec, ca: &str) -> Flow<Value> {
    let status = |listener: &Listener| {
        let (host, port) = bootstrap(pass, owner, listener)?;
        let mut hosts = BTreeSet::from_iter(host);
        if hosts.is_empty() {
            let pods = owner.list(pass, Kind::Pod)?;
            let brokers = pods.iter().filter(|pod| pod.label(BROKER_LABEL) == "true");
            hosts.extend(brokers.filter_map(|pod| Some(pod["status"]["hostIP"].as_str()?.to_owned())));
        }
        let mut status = json!({
            "name": listener.name,
            "addresses": (hosts.iter().map(|host| json!({"host": host, "port": port})).collect::<Value>()),
            "bootstrapServers": joined(hosts.iter().map(|host| format_address(host, port))),
        });
        let certificate = own_certificate(pass, listener)?.map(|(chain, _)| chain);
        status.set("certificates", listener.is_tls.then(|| vec![certificate.unwrap_or_else(|| ca.into())]));
        Ok(status)
    };
    spec.listeners.iter().map(status).collect()
}

/// The certificate chain and the key that the user has given a listener.
pub(super) fn own_certificate(pass: &Pass, listener: &Listener) -> Flow<Option<(String, String)>> {
    let source = &listener.configuration()["brokerCertChainAndKey"];
    let Some(secret) = source["secretName"].as_str() else { return Ok(None) };
    Ok(Some((
        secret_value(pass, secret, source["certificate"].text())?,
        secret_value(pass, secret, source["key"].text())?,
    )))
}
