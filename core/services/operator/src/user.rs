//! The KafkaUser resource: its Secret, its SCRAM credential, its ACLs and its quotas.
//!
//! A user is the principal `CN=NAME` with a certificate, and `NAME` otherwise. The one that is not in use is cleared.

use std::collections::{BTreeMap, BTreeSet};

use klamm_client::admin::{AdminCall, QuotaMatch, UserChange};
use klamm_common::quota::Entity;
use klamm_common::security::acl::{
    self, Acl, Filter, Operation, PatternFilter, PatternType, Permission, ResourceType,
};
use klamm_common::security::sasl::Scram;
use klamm_wire::{ErrorCode, F64, Str};
use serde_json::Value;

use crate::access::{Access, checked, manages, reply};
use crate::apply::{
    Owner, add_finalizer, check_paused, ensure, finalize, is_paused, parent, required_parent, secret,
    secret_value,
};
use crate::call::{Call, SCRAM_ITERATIONS};
use crate::certificates::{Authority, CLIENTS_CA, Subject, pkcs12, text};
use crate::fields;
use crate::json::{Json as _, digest};
use crate::kubernetes::{Kind, Object};
use crate::outcome::Outcome;
use crate::pass::{Flow, Pass, invalid};
use crate::workload::metadata;

const FINALIZER: &str = "klamm/user";
const OPERATOR: &str = "userOperator";
/// The annotation of a Secret with a digest of the password that the brokers have, which cannot be read back.
const STORED: &str = "klamm/stored";
/// The limit of X.509 for a common name.
const COMMON_NAME_MAX: usize = 64;
const QUOTAS: [(&str, &str); 4] = [
    ("producerByteRate", "producer_byte_rate"),
    ("consumerByteRate", "consumer_byte_rate"),
    ("requestPercentage", "request_percentage"),
    ("controllerMutationRate", "controller_mutation_rate"),
];
const SUPPORTED: [(&str, &str); 5] = [
    ("spec.authentication", "type password validityDays renewalDays"),
    ("spec.authorization", "type"),
    ("spec.authorization.acls", "type resource host operations"),
    ("spec.quotas", "producerByteRate consumerByteRate requestPercentage controllerMutationRate"),
    ("spec.template", "secret"),
];

pub(crate) fn reconcile(pass: &mut Pass, resource: &Object) -> Flow<Outcome> {
    if resource.is_terminating() {
        return finalize(pass, resource, FINALIZER, |pass| delete(pass, resource));
    }
    check_paused(resource)?;
    let (owner, spec, name) = (Owner::new(resource), &resource["spec"], resource.name());
    fields::report(pass, fields::unsupported(spec, &SUPPORTED))?;
    let method = spec["authentication"]["type"].text();
    let [user, unused] =
        if method.starts_with("tls") { [format!("CN={name}"), name.into()] } else { principals(name) };
    let acls = acls(&spec["authorization"], &user)?;
    let kafka = required_parent(pass, resource, Kind::Kafka)?;
    if !acls.is_empty() && !has_authorizer(&kafka) {
        return invalid(format!(
            "The user has ACLs, but the Kafka {} has no spec.kafka.authorization.",
            kafka.name()
        ));
    }
    let access = Access::for_entities(pass, &kafka, OPERATOR)?;
    add_finalizer(pass, resource, FINALIZER)?;
    let has_secret = matches!(method, "tls" | "scram-sha-512");
    pass.once("credentials", |pass| match method {
        "tls" => issue_certificate(pass, &owner, &kafka),
        "scram-sha-512" => set_password(pass, &owner, &access),
        _ => pass
            .get(&owner.key(Kind::Secret, name))?
            .filter(|it| owner.owns(it))
            .map_or(Ok(()), |it| pass.delete(&it)),
    })?;
    if method != "scram-sha-512" {
        remove_password(pass, &access, name)?;
    }
    set_permissions(pass, &kafka, &access, &unused, &BTreeSet::new(), &Value::Null)?;
    set_permissions(pass, &kafka, &access, &user, &acls, &spec["quotas"])?;
    pass.status["secret"] = has_secret.then_some(name).into();
    pass.status.set("username", user);
    Ok(Outcome::READY)
}

fn principals(name: &str) -> [String; 2] {
    [name.into(), format!("CN={name}")]
}

fn has_authorizer(kafka: &Object) -> bool {
    !kafka["spec"]["kafka"]["authorization"].is_null()
}

fn delete(pass: &Pass, resource: &Object) -> Flow {
    let kafka =
        parent(pass, resource, Kind::Kafka)?.filter(|kafka| manages(kafka, OPERATOR) && !is_paused(resource));
    let Some(kafka) = kafka else { return Ok(()) };
    let access = Access::for_entities(pass, &kafka, OPERATOR)?;
    remove_password(pass, &access, resource.name())?;
    let clear = |user: &String| set_permissions(pass, &kafka, &access, user, &BTreeSet::new(), &Value::Null);
    principals(resource.name()).iter().try_for_each(clear)
}

fn write_secret(pass: &mut Pass, owner: &Owner, mut json: Value) -> Flow {
    let mut wanted = metadata(&owner.resource["spec"]["template"]["secret"]);
    wanted["annotations"].add_all(&json["metadata"]["annotations"]);
    json.set("metadata", wanted);
    ensure(pass, &owner.object(Kind::Secret, owner.resource.name(), json))
}

fn issue_certificate(pass: &mut Pass, owner: &Owner, kafka: &Object) -> Flow {
    let name = owner.resource.name();
    if name.len() > COMMON_NAME_MAX {
        return invalid(format!(
            "The name of a user with a certificate has at most {COMMON_NAME_MAX} characters."
        ));
    }
    let mut ca = Authority::read(pass, kafka, CLIENTS_CA)?;
    ca.lifetime = ca.lifetime.with(&owner.resource["spec"]["authentication"])?;
    let subject =
        Subject { secret: name, prefix: "user", common_name: name, organization: None, hosts: Vec::new() };
    let issued = ca.issue(pass, subject, true)?;
    let (store, password) = pkcs12(pass, name, "user", &issued.certificate, Some(&issued.key))?;
    let others = [("ca.crt", ca.certificate.as_bytes()), ("user.p12", &store), ("user.password", &password)];
    write_secret(pass, owner, issued.secret("user", &others))
}

/// Writes the Secret first, so that a generated password is never lost.
fn set_password(pass: &mut Pass, owner: &Owner, access: &Access) -> Flow {
    let (name, key) = (owner.resource.name(), owner.key(Kind::Secret, owner.resource.name()));
    let source = &owner.resource["spec"]["authentication"]["password"]["valueFrom"]["secretKeyRef"];
    let password = match (source["name"].as_str(), pass.get(&key)?.and_then(|it| it.secret("password"))) {
        (Some(secret), _) => secret_value(pass, secret, source["key"].text())?,
        (None, Some(password)) if !password.is_empty() => password,
        (None, _) => text(&pass.call("password".into(), Call::Password)?),
    };
    let jaas = jaas_config("scram.ScramLoginModule", name, &password);
    write_secret(
        pass,
        owner,
        secret([("password", password.as_bytes()), ("sasl.jaas.config", jaas.as_bytes())]),
    )?;
    let Some(secret) = pass.known(&key) else { return Ok(()) };
    let stored = digest(&[secret.uid(), &password]);
    if has_password(pass, access, name)? && secret.annotation(STORED) == stored {
        return Ok(());
    }
    let salt = pass.call("salt".into(), Call::Password)?;
    let salted = pass.call(
        "salted".into(),
        Call::SaltPassword { password: password.as_str().into(), salt: salt.clone() },
    )?;
    let change = UserChange::Set {
        name: name.into(),
        scram: Scram::Sha512,
        iterations: SCRAM_ITERATIONS,
        salt,
        salted,
    };
    access.change(pass, AdminCall::AlterUsers(vec![change]), "store the password", &[])?;
    if secret.annotation(STORED) == stored { Ok(()) } else { pass.write(secret.annotated(STORED, stored)) }
}

/// `sasl.jaas.config` for a module in Kafka's package `security`.
pub(crate) fn jaas_config(module: &str, user: &str, password: &str) -> String {
    let quoted = |text: &str| {
        text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n").replace('\r', "\\r")
    };
    let (user, password) = (quoted(user), quoted(password));
    format!("org.apache.kafka.common.security.{module} required username=\"{user}\" password=\"{password}\";")
}

fn has_password(pass: &Pass, access: &Access, name: &str) -> Flow<bool> {
    match reply!(Users, access.call(pass, AdminCall::DescribeUsers(vec![name.into()]))?).remove(name) {
        Some(Err(error)) if error.code == ErrorCode::RESOURCE_NOT_FOUND => Ok(false),
        result => Ok(checked(result.transpose(), "describe the user")?
            .into_iter()
            .flatten()
            .any(|(it, _)| it == Scram::Sha512)),
    }
}

/// It does not ask first, because a broker that lags would not know the password.
fn remove_password(pass: &Pass, access: &Access, name: &str) -> Flow {
    let call = AdminCall::AlterUsers(vec![UserChange::Remove(name.into(), Scram::Sha512)]);
    access.change(pass, call, "remove the password", &[ErrorCode::RESOURCE_NOT_FOUND])
}

fn acls(authorization: &Value, user: &str) -> Flow<BTreeSet<Acl>> {
    let mut acls = BTreeSet::new();
    for rule in authorization["acls"].items() {
        let resource = &rule["resource"];
        let Some(resource_type) = ResourceType::parse(resource["type"].text()) else {
            return invalid(format!("An ACL has the unknown resource type {}.", resource["type"]));
        };
        let is_cluster = resource_type == ResourceType::Cluster;
        let name = if is_cluster { acl::CLUSTER } else { resource["name"].text() };
        if name.is_empty() {
            return invalid(format!("An ACL for the resource type {} needs a name.", resource["type"]));
        }
        for operation in rule["operations"].items() {
            let Some(operation) = Operation::parse(operation.text()) else {
                return invalid(format!("An ACL has the unknown operation {operation}."));
            };
            let is_prefix = resource["patternType"] == "prefix" && !is_cluster;
            acls.insert(Acl {
                resource_type,
                pattern: if is_prefix { PatternType::Prefixed } else { PatternType::Literal },
                name: name.into(),
                principal: format!("User:{user}").into(),
                host: rule["host"].as_str().unwrap_or("*").into(),
                operation,
                permission: if rule["type"] == "deny" { Permission::Deny } else { Permission::Allow },
            });
        }
    }
    Ok(acls)
}

fn set_permissions(
    pass: &Pass,
    kafka: &Object,
    access: &Access,
    user: &str,
    acls: &BTreeSet<Acl>,
    quotas: &Value,
) -> Flow {
    if has_authorizer(kafka) {
        set_acls(pass, access, user, acls)?;
    }
    let call = AdminCall::DescribeQuotas(vec![("user", QuotaMatch::Named(user.into()))]);
    let entity = Entity { user: Entity::named(user), ..Entity::default() };
    let current = checked(reply!(Quotas, access.call(pass, call)?), "describe the quotas")?
        .remove(&entity)
        .unwrap_or_default();
    let wanted = QUOTAS.iter().map(|(field, key)| (Str::from(*key), quotas[field].as_f64().map(F64::from)));
    let changes: BTreeMap<_, _> = wanted.filter(|(key, value)| current.get(key) != value.as_ref()).collect();
    match changes.is_empty() {
        true => Ok(()),
        false => access.change(pass, AdminCall::AlterQuotas(entity, changes), "set the quotas", &[]),
    }
}

fn set_acls(pass: &Pass, access: &Access, user: &str, wanted: &BTreeSet<Acl>) -> Flow {
    let filter = Filter { principal: Some(format!("User:{user}").into()), ..Filter::ANY };
    let current =
        checked(reply!(Acls, access.call(pass, AdminCall::DescribeAcls(filter))?), "describe the ACLs")?;
    let current = BTreeSet::from_iter(current);
    let missing: Vec<Acl> = wanted.difference(&current).cloned().collect();
    if !missing.is_empty() {
        access.change(pass, AdminCall::CreateAcls(missing), "create ACLs", &[])?;
    }
    let exactly = |acl: &Acl| Filter {
        resource_type: Some(acl.resource_type),
        pattern: PatternFilter::Exactly(acl.pattern),
        name: Some(acl.name.clone()),
        principal: Some(acl.principal.clone()),
        host: Some(acl.host.clone()),
        operation: Some(acl.operation),
        permission: Some(acl.permission),
    };
    let surplus: Vec<Filter> = current.difference(wanted).map(exactly).collect();
    if surplus.is_empty() {
        Ok(())
    } else {
        access.change(pass, AdminCall::DeleteAcls(surplus), "delete ACLs", &[])
    }
}
