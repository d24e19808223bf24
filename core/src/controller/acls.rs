//! Access rules are made and taken back.

use alloc::format;
use alloc::vec::Vec;

use klamm_wire::messages::create_acls_request::AclCreation;
use klamm_wire::messages::create_acls_response::AclCreationResult;
use klamm_wire::messages::delete_acls_request::DeleteAclsFilter;
use klamm_wire::messages::delete_acls_response::{DeleteAclsFilterResult, DeleteAclsMatchingAcl};
use klamm_wire::messages::{CreateAclsRequest, CreateAclsResponse, DeleteAclsRequest, DeleteAclsResponse};
use klamm_wire::metadata_records::{
    AccessControlEntryRecord, MetadataRecord, RemoveAccessControlEntryRecord,
};
use klamm_wire::{ErrorCode, Uuid};

use super::{Controller, ControllerAnswer, Outcome, Refusal};
use crate::cx::Cx;
use crate::security::acl::{Acl, CLUSTER, Filter, ResourceType};
use crate::sorted::SortedSet;

/// The most rules one request may make or take back: what fits a batch of metadata records.
const RULES_PER_REQUEST_MAX: usize = 10_000;

impl Controller {
    /// Makes the rules that do not exist yet. What exists already is no error.
    ///
    /// # Errors
    /// `POLICY_VIOLATION`: too many at once; none is made.
    ///
    /// Kafka: `AclControlManager.createAcls`.
    pub(super) fn create_acls(
        &self,
        cx: &mut Cx<'_>,
        request: &CreateAclsRequest,
    ) -> Result<Outcome, Refusal> {
        let mut created: SortedSet<Acl> = SortedSet::new();
        let mut records: Vec<MetadataRecord> = Vec::new();
        let mut results = Vec::with_capacity(request.creations.len());
        for creation in &request.creations {
            let mut result = AclCreationResult { error_code: ErrorCode::NONE, error_message: None };
            match check(creation) {
                Ok(acl) => {
                    if !self.image.acls().contains(&acl) && created.insert(acl) {
                        records.push(record(cx.rng.uuid(), creation).into());
                    }
                }
                Err(refusal) => {
                    (result.error_code, result.error_message) = (refusal.code, refusal.text());
                }
            }
            results.push(result);
        }
        check_count(records.len())?;
        Ok((records, ControllerAnswer::Response(CreateAclsResponse { throttle_time_ms: 0, results }.into())))
    }

    /// Takes back every rule that a filter selects.
    ///
    /// # Errors
    /// `POLICY_VIOLATION`: too many at once; none is taken back.
    ///
    /// Kafka: `AclControlManager.deleteAcls`.
    pub(super) fn delete_acls(&self, request: &DeleteAclsRequest) -> Result<Outcome, Refusal> {
        let mut removed: SortedSet<Uuid> = SortedSet::new();
        let mut result = |filter: &DeleteAclsFilter| {
            let filter = match Filter::try_from(filter) {
                Ok(filter) => filter,
                Err(unknown) => {
                    let message = format!("Unknown {} in the filter.", unknown.field());
                    return DeleteAclsFilterResult {
                        error_code: ErrorCode::INVALID_REQUEST,
                        error_message: Some(message.into()),
                        matching_acls: Vec::new(),
                    };
                }
            };
            let matching_acls = self.image.acls().select(&filter).into_iter().map(|(id, acl)| {
                removed.insert(id);
                DeleteAclsMatchingAcl::from(acl)
            });
            DeleteAclsFilterResult {
                error_code: ErrorCode::NONE,
                error_message: None,
                matching_acls: matching_acls.collect(),
            }
        };
        let filter_results = request.filters.iter().map(&mut result).collect();
        check_count(removed.len())?;
        let records = removed.into_iter().map(|id| RemoveAccessControlEntryRecord { id }.into()).collect();
        Ok((
            records,
            ControllerAnswer::Response(DeleteAclsResponse { throttle_time_ms: 0, filter_results }.into()),
        ))
    }
}

fn check_count(rules: usize) -> Result<(), Refusal> {
    if rules > RULES_PER_REQUEST_MAX {
        let message = "Unable to perform excessively large batch operation.";
        return Err(Refusal::new(ErrorCode::POLICY_VIOLATION, message));
    }
    Ok(())
}

/// Whether a rule could ever mean something.
///
/// Kafka: `AclApis.handleCreateAcls`, `AclControlManager.validateNewAcl`.
fn check(creation: &AclCreation) -> Result<Acl, Refusal> {
    let invalid = |message| Err(Refusal::new(ErrorCode::INVALID_REQUEST, message));
    let acl = match Acl::try_from(creation) {
        Ok(acl) => acl,
        Err(unknown) => return invalid(format!("Invalid {}", unknown.field())),
    };
    if acl.resource_type == ResourceType::Cluster && &*acl.name != CLUSTER {
        return invalid(format!("The only valid name for the CLUSTER resource is {CLUSTER}"));
    }
    if acl.name.is_empty() {
        return invalid("Invalid empty resource name".into());
    }
    if !acl.principal.contains(':') {
        let principal = &acl.principal;
        return invalid(format!(
            "Could not parse principal from `{principal}` (no colon is present separating the principal type from the principal name)"
        ));
    }
    Ok(acl)
}

fn record(id: Uuid, creation: &AclCreation) -> AccessControlEntryRecord {
    AccessControlEntryRecord {
        id,
        resource_type: creation.resource_type,
        resource_name: creation.resource_name.clone(),
        pattern_type: creation.resource_pattern_type,
        principal: creation.principal.clone(),
        host: creation.host.clone(),
        operation: creation.operation,
        permission_type: creation.permission_type,
    }
}
