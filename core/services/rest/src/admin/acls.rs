//! ACLs in version 3.

use klamm_client::admin::{AdminCall, AdminReply};
use klamm_common::security::acl::{
    Acl, Filter, Operation, PatternFilter, PatternType, Permission, ResourceType,
};
use klamm_schema::json::coerced;
use klamm_wire::Str;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Link, constant, mismatch};
use crate::error::{Code, Error, Step};
use crate::request::{Request, encode};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NewAcl {
    resource_type: Str,
    #[serde(deserialize_with = "coerced")]
    resource_name: Str,
    pattern_type: Str,
    principal: Str,
    host: Str,
    operation: Str,
    permission: Str,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NewAcls {
    data: Vec<NewAcl>,
}

pub(crate) fn search(request: &Request) -> Step<Value> {
    super::list(request, "KafkaAcl", select(request, AdminCall::DescribeAcls(filter(request)?))?)
}

pub(crate) fn delete(request: &Request) -> Step<Value> {
    // A request without parameters must not delete every ACL.
    let required = ["resource_type", "pattern_type", "operation", "permission"];
    if let Some(name) = required.iter().find(|name| request.query(name).is_none()) {
        return Err(Code::BAD_REQUEST
            .because(format_args!("the parameter {name} is required; ANY matches all"))
            .into());
    }
    Ok(json!({"data": select(request, AdminCall::DeleteAcls(vec![filter(request)?]))?}))
}

pub(crate) fn create(request: &Request) -> Step<Value> {
    add(request, vec![request.json()?])
}

pub(crate) fn create_batch(request: &Request) -> Step<Value> {
    add(request, request.json::<NewAcls>()?.data)
}

fn add(request: &Request, acls: Vec<NewAcl>) -> Step<Value> {
    let convert = |acl: NewAcl| -> Result<Acl, Error> {
        Ok(Acl {
            resource_type: word("resource_type", &acl.resource_type, ResourceType::parse)?,
            pattern: word("pattern_type", &acl.pattern_type, PatternType::parse)?,
            name: acl.resource_name,
            principal: acl.principal,
            host: acl.host,
            operation: word("operation", &acl.operation, Operation::parse)?,
            permission: word("permission", &acl.permission, Permission::parse)?,
        })
    };
    match request.call(AdminCall::CreateAcls(acls.into_iter().map(convert).collect::<Result<_, _>>()?))? {
        AdminReply::Changed(Ok(())) => Ok(Value::Null),
        AdminReply::Changed(Err(error)) => Err(Error::kafka("cannot create the ACL", error.clone()).into()),
        other => mismatch(other),
    }
}

fn select(request: &Request, call: AdminCall) -> Step<Vec<Value>> {
    match request.call(call)? {
        AdminReply::Acls(Ok(acls)) => Ok(acls.iter().map(|acl| show(request, acl)).collect()),
        AdminReply::Acls(Err(error)) => Err(Error::kafka("ACLs", error.clone()).into()),
        other => mismatch(other),
    }
}

fn filter(request: &Request) -> Result<Filter, Error> {
    let text = |name| request.query(name).filter(|text| !text.is_empty());
    let pattern = |text: &str| match text.eq_ignore_ascii_case("MATCH") {
        true => Some(PatternFilter::Match),
        false => PatternType::parse(text).map(PatternFilter::Exactly),
    };
    Ok(Filter {
        resource_type: unless_any(request, "resource_type", ResourceType::parse)?,
        pattern: unless_any(request, "pattern_type", pattern)?.unwrap_or(PatternFilter::Any),
        name: text("resource_name"),
        principal: text("principal"),
        host: text("host"),
        operation: unless_any(request, "operation", Operation::parse)?,
        permission: unless_any(request, "permission", Permission::parse)?,
    })
}

fn unless_any<T>(request: &Request, name: &str, parse: fn(&str) -> Option<T>) -> Result<Option<T>, Error> {
    let text = request.query(name).filter(|text| !text.eq_ignore_ascii_case("ANY"));
    text.map(|text| word(name, &text, parse)).transpose()
}

fn word<T>(name: &str, text: &str, parse: fn(&str) -> Option<T>) -> Result<T, Error> {
    parse(text).ok_or_else(|| Code::BAD_REQUEST.because(format_args!("{name} cannot be '{text}'")))
}

fn show(request: &Request, acl: &Acl) -> Value {
    let fields = [
        ("resource_type", constant(acl.resource_type.name())),
        ("resource_name", acl.name.to_string()),
        ("pattern_type", constant(acl.pattern.name())),
        ("principal", acl.principal.to_string()),
        ("host", acl.host.to_string()),
        ("operation", constant(acl.operation.name())),
        ("permission", constant(acl.permission.name())),
    ];
    let query: Vec<_> = fields.iter().map(|(name, value)| format!("{name}={}", encode(value))).collect();
    let link = Link::cluster(request).below(&format!("acls?{}", query.join("&")));
    link.resource("KafkaAcl", fields.into_iter().collect())
}
