//! The requests that may set epochs back.

use klamm_wire::Str;
use klamm_wire::messages::Request;

use super::keys::Reset;
use crate::network::NodeId;

/// The group, member and epoch of a request in a share session.
pub(super) fn share_session(request: &Request) -> Option<(&Str, &Str, i32)> {
    match request {
        Request::ShareFetch(it) => {
            Some((it.group_id.as_ref()?, it.member_id.as_ref()?, it.share_session_epoch))
        }
        Request::ShareAcknowledge(it) => {
            Some((it.group_id.as_ref()?, it.member_id.as_ref()?, it.share_session_epoch))
        }
        _ => None,
    }
}

/// The epochs that a request to this node may set back.
pub(super) fn of(node: NodeId, request: &Request) -> Vec<Reset> {
    let member = |group: &Str, member: &Str| {
        (!member.is_empty()).then(|| Reset::Member(group.clone(), member.clone()))
    };
    let instance = |group: &Str, id: &Option<Str>| id.clone().map(|id| Reset::Instance(group.clone(), id));
    let classic = |group: &Str, id: &Str, instance_id: &Option<Str>| {
        member(group, id).or_else(|| instance(group, instance_id))
    };
    match request {
        Request::JoinGroup(it) => {
            classic(&it.group_id, &it.member_id, &it.group_instance_id).into_iter().collect()
        }
        Request::LeaveGroup(request) => {
            let members = request
                .members
                .iter()
                .map(|it| classic(&request.group_id, &it.member_id, &it.group_instance_id));
            members.chain([member(&request.group_id, &request.member_id)]).flatten().collect()
        }
        Request::ConsumerGroupHeartbeat(it) if it.member_epoch <= 0 => {
            let instance = instance(&it.group_id, &it.instance_id).filter(|_| it.member_epoch == 0);
            member(&it.group_id, &it.member_id).into_iter().chain(instance).collect()
        }
        Request::StreamsGroupHeartbeat(it) if it.member_epoch <= 0 => {
            member(&it.group_id, &it.member_id).into_iter().collect()
        }
        Request::ShareGroupHeartbeat(it) if it.member_epoch <= 0 => {
            member(&it.group_id, &it.member_id).into_iter().collect()
        }
        Request::DeleteGroups(it) => it.groups_names.iter().cloned().map(Reset::ShareGroup).collect(),
        Request::DeleteShareGroupOffsets(it) => vec![Reset::ShareGroup(it.group_id.clone())],
        Request::DeleteShareGroupState(it) => vec![Reset::ShareGroup(it.group_id.clone())],
        _ => match share_session(request) {
            Some((group, member, ..=0)) => vec![Reset::ShareSession(node, group.clone(), member.clone())],
            _ => Vec::new(),
        },
    }
}
