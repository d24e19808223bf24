//! The KafkaConnect resource: a Deployment of workers, and the Service of their REST API.

use serde_json::{Value, json};

use crate::access::{set_keystore, set_truststore};
use crate::apply::{KIND_LABEL, Owner, check_paused, ensure, secret, secret_value};
use crate::certificates::bundle;
use crate::fields::{self, Properties, set};
use crate::json::Json as _;
use crate::kubernetes::{CLUSTER_LABEL, Kind, Object};
use crate::outcome::Outcome;
use crate::pass::{Flow, Pass, fail, invalid, wait};
use crate::user::jaas_config;
use crate::workload::{self, CONTAINER_FIELDS, POD_FIELDS, SECRETS, Workload, field_variable};

pub(crate) const USE_CONNECTOR_RESOURCES: &str = "strimzi.io/use-connector-resources";
const COMPONENT: &str = "connect";
const PORT: u16 = 8083;
const SUPPORTED: [(&str, &str); 6] = [
    (
        "spec",
        "version replicas image bootstrapServers groupId configStorageTopic statusStorageTopic offsetStorageTopic config \
         resources livenessProbe readinessProbe",
    ),
    ("spec.tls", "trustedCertificates"),
    ("spec.authentication", "type username passwordSecret certificateAndKey"),
    ("spec.template", ""),
    ("spec.template.pod", POD_FIELDS),
    ("spec.template.connectContainer", CONTAINER_FIELDS),
];
/// The fields that are keys of a worker.
const SETTINGS: [(&str, &str); 5] = [
    ("bootstrapServers", "bootstrap.servers"),
    ("groupId", "group.id"),
    ("configStorageTopic", "config.storage.topic"),
    ("statusStorageTopic", "status.storage.topic"),
    ("offsetStorageTopic", "offset.storage.topic"),
];

/// The URL of the REST API.
pub(crate) fn url(connect: &Object) -> String {
    let owner = Owner::new(connect);
    format!("http://{}:{PORT}", owner.host(&owner.name("connect-api")))
}

pub(crate) fn reconcile(pass: &mut Pass, resource: &Object) -> Flow<Outcome> {
    if resource.is_terminating() {
        return Ok(Outcome::Gone);
    }
    check_paused(resource)?;
    let (owner, spec) = (Owner::new(resource), &resource["spec"]);
    fields::report(pass, fields::unsupported(spec, &SUPPORTED))?;
    let Some(replicas) = spec["replicas"].integer() else {
        return invalid("spec.replicas must not be negative.");
    };
    let (name, file) = (owner.name(COMPONENT), fields::file(&properties(pass, spec)?));
    restrict_api(pass, &owner)?;
    let secret = owner.object(Kind::Secret, &name, secret([("connect.properties", file.as_bytes())]));
    ensure(pass, &secret)?;
    let workload = Workload {
        component: COMPONENT,
        spec,
        resources: &spec["resources"],
        pod_template: &spec["template"]["pod"],
        container_template: &spec["template"]["connectContainer"],
        arguments: &[
            "connect",
            "serve",
            "--config",
            &format!("{SECRETS}/connect.properties"),
            "--config-from-env",
        ],
        http: ("rest-api", PORT),
        secret: &name,
        env: vec![field_variable("CONNECT_REST_ADVERTISED_HOST_NAME", "status.podIP")],
        volumes: Vec::new(),
    };
    let deployment =
        workload::deployment(&owner, COMPONENT, replicas, workload.pod(&pass.config, &owner), &secret);
    ensure(pass, &deployment)?;
    let service = workload::service(owner.selector(COMPONENT), [("rest-api".into(), PORT)]);
    ensure(pass, &owner.object(Kind::Service, &owner.name("connect-api"), service))?;
    let selector = format!("{CLUSTER_LABEL}={},{KIND_LABEL}=KafkaConnect", owner.cluster);
    pass.status.add_all(&json!({"url": url(resource), "replicas": replicas, "labelSelector": selector}));
    match pass.known(deployment.key()).is_some_and(|live| workload::is_rolled_out(&live)) {
        true => Ok(Outcome::READY),
        false => wait("PodsNotReady", format!("Waiting for the Deployment {name}.")),
    }
}

/// As in Strimzi, only the workers and the operator may use the API of a cluster whose connectors are resources.
fn restrict_api(pass: &mut Pass, owner: &Owner) -> Flow {
    if !owner.resource.is_annotated(USE_CONNECTOR_RESOURCES) {
        return owner.prune(pass, Kind::NetworkPolicy, |_| false);
    }
    let peers = json!([
        {"podSelector": {"matchLabels": owner.selector(COMPONENT)}},
        {"namespaceSelector": {}, "podSelector": {"matchLabels": {"app.kubernetes.io/name": "klamm-operator"}}},
    ]);
    ensure(pass, &workload::network_policy(owner, COMPONENT, &owner.name(COMPONENT), vec![(PORT, peers)]))
}

fn properties(pass: &mut Pass, spec: &Value) -> Flow<Properties> {
    let reserved = [&SETTINGS.map(|(_, key)| key)[..], &["rest.", "plugin.path", "authentication."]].concat();
    let exceptions = ["ssl.endpoint.identification.algorithm"];
    let mut own = fields::user_properties(pass, &spec["config"], "spec.config", (&reserved, &exceptions))?;
    let mut security = security(pass, spec)?;
    security.extend(own.extract_if(.., |key, _| key.starts_with("ssl.")));
    let converter = "org.apache.kafka.connect.json.JsonConverter";
    let mut properties = Properties::new();
    set(&mut properties, [("key.converter", converter), ("value.converter", converter)]);
    for prefix in ["", "producer.", "consumer.", "admin."] {
        properties.extend(security.iter().map(|(key, value)| (format!("{prefix}{key}"), value.clone())));
    }
    properties.extend(own);
    properties.extend(SETTINGS.map(|(field, key)| (key.to_owned(), spec[field].text().to_owned())));
    set(&mut properties, [("listeners", &format!("http://0.0.0.0:{PORT}"))]);
    Ok(properties)
}

/// The client settings for `tls` and `authentication`, with the content of the Secrets that they name.
fn security(pass: &Pass, spec: &Value) -> Flow<Properties> {
    let (mut properties, is_tls, authentication) =
        (Properties::new(), !spec["tls"].is_null(), &spec["authentication"]);
    let sources = spec["tls"]["trustedCertificates"].items().iter();
    let trusted: String = sources.map(|source| trusted_certificates(pass, source)).collect::<Flow<_>>()?;
    if !trusted.is_empty() {
        set_truststore(&mut properties, &trusted);
    }
    let value =
        |source: &Value, field: &str| secret_value(pass, source["secretName"].text(), source[field].text());
    match authentication["type"].text() {
        "" => {}
        "tls" if !is_tls => return invalid("The authentication tls needs spec.tls."),
        "tls" => {
            let source = &authentication["certificateAndKey"];
            set_keystore(&mut properties, &value(source, "certificate")?, &value(source, "key")?);
        }
        method @ ("plain" | "scram-sha-256" | "scram-sha-512") => {
            let module = if method == "plain" { "plain.PlainLoginModule" } else { "scram.ScramLoginModule" };
            let password = value(&authentication["passwordSecret"], "password")?;
            let jaas = jaas_config(module, authentication["username"].text(), &password);
            set(&mut properties, [("sasl.mechanism", &method.to_uppercase()), ("sasl.jaas.config", &jaas)]);
        }
        other => fields::refuse(&[format!("the authentication {other}")])?,
    }
    let prefix = if properties.contains_key("sasl.mechanism") { "SASL_" } else { "" };
    set(
        &mut properties,
        [("security.protocol", &format!("{prefix}{}", if is_tls { "SSL" } else { "PLAINTEXT" }))],
    );
    Ok(properties)
}

fn trusted_certificates(pass: &Pass, source: &Value) -> Flow<String> {
    let (name, pattern) =
        (source["secretName"].text(), source["certificate"].as_str().unwrap_or(source["pattern"].text()));
    let secret = pass.get(&Kind::Secret.named(&pass.key.namespace, name))?;
    match secret.map(|secret| bundle(&secret, |key| matches(pattern, key))).filter(|found| !found.is_empty())
    {
        Some(certificates) => Ok(certificates),
        None => fail(
            "MissingSecret",
            format!("The Secret {name} does not exist, or has no key that matches {pattern}."),
        ),
    }
}

/// Whether a name matches a pattern in which `*` stands for any text.
pub(crate) fn matches(pattern: &str, name: &str) -> bool {
    let Some((first, others)) = pattern.split_once('*') else { return pattern == name };
    let (middle, last) = others.rsplit_once('*').unwrap_or(("", others));
    let rest = name.strip_prefix(first).and_then(|rest| rest.strip_suffix(last));
    rest.and_then(|rest| middle.split('*').try_fold(rest, |rest, part| Some(rest.split_once(part)?.1)))
        .is_some()
}
