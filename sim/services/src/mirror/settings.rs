//! A setting of a topic and an ACL that appear in the source during the run must reach the target.

use klamm_client::admin::{AdminCall, ConfigChange, ConfigResource, ConfigResourceType};
use klamm_common::security::acl::{Acl, Operation, PatternType, Permission, ResourceType};
use klamm_sim_host::Stage;
use klamm_wire::messages::CreateAclsRequest;

use super::{A, EVENTS, REPLIES};

const RETENTION_MS: i64 = 987_654_321;

/// The source has no such topic, so the ACL restricts no client.
pub(super) fn calls() -> Vec<AdminCall> {
    let topic = ConfigResource { kind: ConfigResourceType::Topic, name: EVENTS.into() };
    let retention = ConfigChange::Set("retention.ms".into(), RETENTION_MS.to_string().into());
    let acl = Acl {
        resource_type: ResourceType::Topic,
        pattern: PatternType::Literal,
        name: REPLIES.into(),
        principal: "User:team".into(),
        host: "*".into(),
        operation: Operation::All,
        permission: Permission::Allow,
    };
    vec![AdminCall::AlterConfigs(topic, vec![retention], false), AdminCall::CreateAcls(vec![acl])]
}

/// Only the mirror may write to a mirrored topic, so the copy allows only reading.
pub(super) fn copies_acl(request: &CreateAclsRequest) -> bool {
    request.creations.iter().any(|acl| {
        *acl.resource_name == format!("{A}.{REPLIES}")
            && Operation::from_code(acl.operation) == Some(Operation::Read)
    })
}

pub(super) fn has_copied_retention(stage: &Stage) -> bool {
    let (config, topic) = (stage.machines(1)[0].config(), format!("{A}.{EVENTS}"));
    stage.newest_image(1).is_some_and(|image| image.topic_config(config, &topic).retention_ms == RETENTION_MS)
}
