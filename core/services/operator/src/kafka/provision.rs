//! Writes the objects of a cluster. Nothing here stops a running node.

use serde_json::{Value, json};

use super::manifest::{self, CONFIG_FILE, Manifest, RACK};
use super::pool::{POOL_LABEL, Volume, parse_quantity};
use super::spec::Spec;
use super::state::{IDENTITY, Identity, Phase, State};
use super::{node, services};
use crate::access::{self, OPERATOR};
use crate::apply::{Owner, check_labels, ensure};
use crate::balancer;
use crate::certificates::{Authority, CLIENTS_CA, CLUSTER_CA, ORGANIZATION, Subject};
use crate::config::Flaw;
use crate::fields;
use crate::json::{Json as _, digest, joined};
use crate::kubernetes::{Kind, Object};
use crate::outcome::Outcome;
use crate::pass::{Flow, Pass, attempt, fail};
use crate::workload::{self, REVISION};

/// The annotation of a Pod with the digest of the cluster CAs that it trusts.
const TRUST: &str = "klamm/trust";
/// The key of a node's ConfigMap with its Pod.
const POD_FILE: &str = "pod.json";

struct Authorities {
    cluster: Authority,
    clients: Authority,
    /// Whether all nodes trust the current cluster CA, so that it may replace certificates.
    is_trusted: bool,
}

/// Returns the wanted revision of each Pod, by its name.
pub(super) fn provision(pass: &mut Pass, owner: &Owner, spec: &Spec, state: &State) -> Flow<Value> {
    for purpose in [CLUSTER_CA, CLIENTS_CA] {
        pass.once(purpose.field, |pass| Authority::maintain(pass, owner, purpose))?;
    }
    let (cluster, clients) = (
        Authority::read(pass, &owner.resource, CLUSTER_CA)?,
        Authority::read(pass, &owner.resource, CLIENTS_CA)?,
    );
    let (trust, pods) = (digest(&[&cluster.trusted]), owner.list(pass, Kind::Pod)?);
    let is_trusted = pods.iter().all(|pod| ["", &trust].contains(&pod.annotation(TRUST)));
    let authorities = Authorities { cluster, clients, is_trusted };
    pass.once("access", |pass| provision_access(pass, owner, &authorities))?;
    pass.once("services", |pass| services::provision(pass, owner, spec, state))?;
    let mut revisions = json!({});
    for (id, member) in state.nodes.iter().filter(|(_, member)| member.phase != Phase::Removed) {
        let name = node::name(owner, *id, member);
        let manifest = Manifest { owner, spec, id: *id, member, pool: &spec.pools[&member.pool], name };
        let revision =
            pass.once(&format!("node {id}"), |pass| provision_node(pass, &manifest, state, &authorities))?;
        revisions.set(&manifest.name, revision);
    }
    if let Some(config) = &spec.balancer {
        pass.once("balancer", |pass| {
            balancer::deploy(pass, owner, config, &authorities.cluster, is_trusted)
        })?;
    }
    // A delayed request of a former operator can create the Pod of a removed node. Without its ConfigMap it never starts.
    let is_stray = |pod: &&Object| Identity::of(pod).is_some_and(|it| !state.nodes.contains_key(&it.id));
    for pod in pods.iter().filter(is_stray).filter(|pod| !pod.is_terminating()) {
        if pass.get(&owner.key(Kind::ConfigMap, pod.name()))?.is_none() {
            pass.delete(pod)?;
        }
    }
    let listeners = services::status(pass, owner, spec, &authorities.cluster.certificate)?;
    pass.status.set("listeners", listeners);
    Ok(revisions)
}

/// Creates missing Pods as they were. It keeps a cluster running while its resource is paused or cannot be applied.
pub(super) fn restore_pods(pass: &Pass, owner: &Owner) -> Flow {
    let Ok(Some(state)) = attempt(State::read(pass, &owner.resource))? else { return Ok(()) };
    for (id, member) in state.nodes.iter().filter(|(_, member)| member.phase != Phase::Removed) {
        let name = node::name(owner, *id, member);
        let stored = pass.known(&owner.key(Kind::ConfigMap, &name));
        let stored = stored.and_then(|it| serde_json::from_str::<Value>(it["data"][POD_FILE].text()).ok());
        match (pass.known(&owner.key(Kind::Pod, &name)), stored.filter(|pod| pod["metadata"].is_object())) {
            (Some(pod), _) if node::has_ended(&pod) => pass.delete(&pod)?,
            (None, Some(pod)) => pass.write(manifest::complete(owner, &state, *id, pod))?,
            _ => {}
        }
    }
    Ok(())
}

fn provision_access(pass: &mut Pass, owner: &Owner, authorities: &Authorities) -> Flow {
    let (name, organization) = (owner.name(access::SECRET), Some(ORGANIZATION));
    let subject =
        Subject { secret: &name, prefix: OPERATOR, common_name: OPERATOR, organization, hosts: Vec::new() };
    let issued = authorities.cluster.issue(pass, subject, authorities.is_trusted)?;
    let json = issued.secret(OPERATOR, &[("ca.crt", authorities.cluster.trusted.as_bytes())]);
    ensure(pass, &owner.object(Kind::Secret, &name, json))
}

/// Returns the wanted revision of the Pod.
fn provision_node(
    pass: &mut Pass,
    node: &Manifest<'_>,
    state: &State,
    authorities: &Authorities,
) -> Flow<String> {
    let (owner, name) = (node.owner, &node.name);
    let mut sizes = Vec::new();
    for volume in node.pool.volumes.iter().filter(|volume| volume.is_persistent()) {
        sizes.push(provision_claim(pass, node, state, volume)?);
    }
    let secret = pass.once(&format!("secret {name}"), |pass| provision_secret(pass, node, authorities))?;
    let (mut properties, mut pod) = (node.properties(&state.cluster_id), node.pod(pass)?);
    // The sizes count, because a log directory that was full is used again only after a restart.
    let revision = digest(&[&fields::file(&properties), &pod.to_string(), secret.text(), &sizes.join(",")]);
    pod["metadata"]["annotations"]
        .add_all(&json!({REVISION: revision, TRUST: digest(&[&authorities.cluster.trusted])}));
    let live = pass.known(&owner.key(Kind::Pod, name));
    let stored = pass.known(&owner.key(Kind::ConfigMap, name));
    // An outdated Pod keeps its file, so that a crash does not apply a setting that the rollout has not reached.
    let mut data =
        match stored.filter(|_| live.as_ref().is_some_and(|it| it.annotation(REVISION) != revision)) {
            Some(stored) => stored["data"].clone(),
            None => {
                let controllers =
                    state.nodes.iter().filter(|(_, it)| it.is_controller && it.phase != Phase::Removed);
                let servers =
                    joined(controllers.map(|(id, member)| manifest::controller_address(owner, *id, member)));
                fields::set(&mut properties, [("controller.quorum.bootstrap.servers", &servers)]);
                json!({CONFIG_FILE: fields::file(&properties), POD_FILE: pod.to_string()})
            }
        };
    data.set(RACK, rack(pass, node, live.as_ref())?);
    ensure(pass, &owner.object(Kind::ConfigMap, name, json!({"data": data})))?;
    let wanted = manifest::complete(owner, state, node.id, pod);
    match live {
        None => pass.write(wanted)?,
        Some(live) if !owner.owns(&live) => {
            pass.write(live.edited(|json| {
                json["metadata"].set("ownerReferences", wanted["metadata"]["ownerReferences"].clone())
            }))?;
        }
        Some(_) => {}
    }
    Ok(revision)
}

/// The rack of the Kubernetes node that a Pod is scheduled on.
fn rack(pass: &mut Pass, node: &Manifest<'_>, pod: Option<&Object>) -> Flow<Option<String>> {
    let Some((label, host)) = node.topology_key().zip(pod.and_then(|pod| pod["spec"]["nodeName"].as_str()))
    else {
        return Ok(None);
    };
    let rack = pass
        .get(&Kind::Node.named("", host))?
        .map(|it| it.label(label).to_owned())
        .filter(|it| !it.is_empty());
    if rack.is_none() {
        pass.warn(
            "MissingRack",
            format!("{} cannot start: the node {host} has no label {label}.", node.name),
        );
    }
    Ok(rack)
}

/// Returns the digest of its data.
fn provision_secret(pass: &mut Pass, node: &Manifest<'_>, authorities: &Authorities) -> Flow<String> {
    let hosts = services::host_names(pass, node.owner, node.spec, node.id, node.member)?;
    let (common_name, organization) = (&node.owner.name("kafka"), Some(ORGANIZATION));
    let subject = Subject { secret: &node.name, prefix: "node", common_name, organization, hosts };
    let issued = authorities.cluster.issue(pass, subject, authorities.is_trusted)?;
    let keystore = |key: &str, chain: &str| format!("{}\n{}\n", key.trim_end(), chain.trim_end());
    let mut files = vec![
        ("node.pem".to_owned(), keystore(&issued.key, &issued.certificate)),
        ("cluster-ca.crt".to_owned(), authorities.cluster.trusted.clone()),
        ("clients-ca.crt".to_owned(), authorities.clients.trusted.clone()),
    ];
    for listener in node.listeners() {
        let own = services::own_certificate(pass, listener)?;
        files.extend(own.map(|(chain, key)| (manifest::keystore_file(listener), keystore(&key, &chain))));
    }
    let files: Vec<(&str, &[u8])> =
        files.iter().map(|(name, text)| (name.as_str(), text.as_bytes())).collect();
    let secret = node.owner.object(Kind::Secret, &node.name, issued.secret("node", &files));
    ensure(pass, &secret)?;
    Ok(digest(&[&secret["data"].to_string()]))
}

/// Creates or enlarges a claim, and returns its size in bytes. Only with `deleteClaim` does Kubernetes delete it with the Kafka.
fn provision_claim(pass: &mut Pass, node: &Manifest<'_>, state: &State, volume: &Volume) -> Flow<String> {
    let mut spec = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": volume.spec["size"]}}});
    spec.set("storageClassName", volume.spec["class"].clone());
    spec.set("volumeAttributesClassName", volume.spec["volumeAttributesClass"].clone());
    spec.set("selector", volume.spec["selector"].as_object().map(|labels| json!({"matchLabels": labels})));
    let mut metadata = workload::metadata(node.template("persistentVolumeClaim"));
    metadata["labels"].set(POOL_LABEL, node.member.pool.as_str());
    metadata["annotations"].set(IDENTITY, state.identity(node.id));
    let (name, json) =
        (format!("{}-{}", volume.name, node.name), json!({"metadata": metadata, "spec": spec}));
    let wanted =
        node.owner.object_if(volume.spec["deleteClaim"] == true, Kind::PersistentVolumeClaim, &name, json);
    let size = |claim: &Object| {
        parse_quantity(claim["spec"]["resources"]["requests"]["storage"].text()).unwrap_or(0.0)
    };
    let Some(live) = pass.get(wanted.key())? else {
        pass.write(wanted.clone())?;
        return Ok(size(&wanted).to_string());
    };
    check_labels(&live, &wanted)?;
    if Identity::of(&live).is_none_or(|it| it.cluster_id != state.cluster_id)
        && !pass.config.has(Flaw::VolumesIgnored)
    {
        return fail("ForeignVolume", format!("{} belongs to another cluster, and is not used.", live.key()));
    }
    // Of its `spec`, only the size can change.
    ensure(pass, &wanted.edited(|json| json.set("spec", live["spec"].clone())))?;
    if size(&wanted) < size(&live) {
        pass.warn("StorageNotChanged", format!("The claims of the pool {} cannot shrink.", node.member.pool));
    } else if size(&wanted) > size(&live) {
        let enlarged = live.edited(|json| json["spec"].set("resources", wanted["spec"]["resources"].clone()));
        if let Err(Outcome::Failed(_, message)) = attempt(pass.write(enlarged))? {
            pass.warn("StorageNotChanged", message);
        }
    }
    if volume.spec["class"].is_string() && live["spec"]["storageClassName"] != volume.spec["class"] {
        pass.warn(
            "StorageNotChanged",
            format!("Existing claims of the pool {} keep their class.", node.member.pool),
        );
    }
    Ok(size(&live).to_string())
}
