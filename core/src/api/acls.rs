//! DescribeAcls, CreateAcls, DeleteAcls: the access rules of the cluster.
//!
//! Without `authorizer.class.name` there is no access control: everybody may do everything, and that is said.
//!
//! Kafka: `AclApis`.

use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

use klamm_wire::messages::create_acls_response::AclCreationResult;
use klamm_wire::messages::delete_acls_response::DeleteAclsFilterResult;
use klamm_wire::messages::{
    CreateAclsRequest, CreateAclsResponse, DeleteAclsRequest, DeleteAclsResponse, DescribeAclsRequest,
    DescribeAclsResponse, Response,
};
use klamm_wire::{ErrorCode, Str};

use crate::connection::{Call, filter_words};
use crate::controller::Command;
use crate::edge::Effects;
use crate::flaw::Flaw;
use crate::node::Node;
use crate::security::acl::{Acl, Filter, PatternFilter, described};
use crate::time::Now;

/// What every answer says where there is no access control.
const NO_AUTHORIZER: &str = "No Authorizer is configured.";

/// Tells the rules that a filter selects, as this node knows them.
pub(crate) fn describe(
    node: &mut Node,
    _: Now,
    _: &mut Effects,
    _: &Call,
    request: DescribeAclsRequest,
) -> Option<Response> {
    let refused = |error_code, message: Str| {
        let error_message = Some(message);
        Some(DescribeAclsResponse { error_code, error_message, ..DescribeAclsResponse::default() }.into())
    };
    if node.env.config.authorizer.is_none() {
        return refused(ErrorCode::SECURITY_DISABLED, NO_AUTHORIZER.into());
    }
    let filter = match Filter::try_from(request) {
        Ok(filter) => filter,
        Err(unknown) => {
            let message = format!("Unknown {} in the filter.", unknown.field());
            return refused(ErrorCode::INVALID_REQUEST, message.into());
        }
    };
    let selected = node.env.image.acls().select(&filter).into_iter().map(|(_, acl)| acl);
    let resources = described(selected);
    Some(DescribeAclsResponse { error_message: None, resources, ..DescribeAclsResponse::default() }.into())
}

/// Parks the request until the rules are committed.
pub(crate) fn create(
    node: &mut Node,
    now: Now,
    fx: &mut Effects,
    call: &Call,
    request: CreateAclsRequest,
) -> Option<Response> {
    let asked = request.creations.len();
    let rules = request.creations.iter().filter_map(|creation| Acl::try_from(creation).ok());
    let changes: Vec<_> = rules.map(|rule| format!("Added ACL: {rule}")).collect();
    let (error_code, error_message) = submit(node, now, fx, call, Command::CreateAcls(request), &changes)?;
    let results = vec![AclCreationResult { error_code, error_message }; asked];
    Some(CreateAclsResponse { throttle_time_ms: 0, results }.into())
}

/// Parks the request until it is committed that the rules are gone.
pub(crate) fn delete(
    node: &mut Node,
    now: Now,
    fx: &mut Effects,
    call: &Call,
    mut request: DeleteAclsRequest,
) -> Option<Response> {
    for pattern in request.filters.iter_mut().map(|filter| &mut filter.pattern_type_filter) {
        if *pattern == PatternFilter::Match.code() && node.env.config.has_flaw(Flaw::AclDeletionLost) {
            *pattern = PatternFilter::Any.code();
        }
    }
    let asked = request.filters.len();
    let filters = request.filters.iter();
    let changes: Vec<_> =
        filters.map(|filter| format!("Removed ACLs matching: {}", filter_words(filter))).collect();
    let (error_code, error_message) = submit(node, now, fx, call, Command::DeleteAcls(request), &changes)?;
    let refused = DeleteAclsFilterResult { error_code, error_message, ..DeleteAclsFilterResult::default() };
    Some(DeleteAclsResponse { throttle_time_ms: 0, filter_results: vec![refused; asked] }.into())
}

/// What each part of the request is answered if the controller cannot decide it.
fn submit(
    node: &mut Node,
    now: Now,
    fx: &mut Effects,
    call: &Call,
    command: Command,
    changes: &[String],
) -> Option<(ErrorCode, Option<Str>)> {
    if node.env.config.authorizer.is_none() {
        return Some((ErrorCode::SECURITY_DISABLED, Some(NO_AUTHORIZER.into())));
    }
    let refused = node.submit_controller(now, fx, Some(call.ticket), command).err();
    if refused.is_none() {
        Node::tell_change(fx, call, changes);
    }
    refused.map(|code| (code, None))
}
