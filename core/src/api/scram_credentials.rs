//! DescribeUserScramCredentials, AlterUserScramCredentials: who can log in by SCRAM.

use alloc::format;
use alloc::vec::Vec;

use klamm_wire::messages::alter_user_scram_credentials_response::AlterUserScramCredentialsResult;
use klamm_wire::messages::describe_user_scram_credentials_response::{
    CredentialInfo, DescribeUserScramCredentialsResult,
};
use klamm_wire::messages::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse, DescribeUserScramCredentialsRequest,
    DescribeUserScramCredentialsResponse, Response,
};
use klamm_wire::{ErrorCode, Str};

use crate::connection::Call;
use crate::controller::Command;
use crate::edge::Effects;
use crate::image::MetadataImage;
use crate::node::Node;
use crate::sorted::SortedMap;
use crate::time::Now;

/// Answers from the committed image: mechanisms and iterations, and nothing else of a password.
pub(crate) fn describe(
    node: &mut Node,
    _: Now,
    _: &mut Effects,
    _: &Call,
    request: DescribeUserScramCredentialsRequest,
) -> Option<Response> {
    let asked = request.users.unwrap_or_default().into_iter().map(|user| user.name);
    Some(describe_users(&node.env.image, asked).into())
}

/// Those who are asked for, or everybody if nobody is.
///
/// Kafka: `ScramImage.describe`.
fn describe_users(
    image: &MetadataImage,
    asked: impl Iterator<Item = Str>,
) -> DescribeUserScramCredentialsResponse {
    let mut known: SortedMap<Str, Vec<CredentialInfo>> = SortedMap::new();
    for record in image.scram_users() {
        let info = CredentialInfo { mechanism: record.mechanism, iterations: record.iterations };
        known.entry(record.name.clone()).or_default().push(info);
    }
    let mut is_named_twice: SortedMap<Str, bool> = SortedMap::new();
    for name in asked {
        is_named_twice.entry(name).and_modify(|twice| *twice = true).or_insert(false);
    }
    if is_named_twice.is_empty() {
        is_named_twice = known.keys().map(|name| (name.clone(), false)).collect();
    }
    let results = is_named_twice.into_iter().map(|(user, is_twice)| {
        let (error_code, reason) = match known.remove(&user) {
            _ if is_twice => (
                ErrorCode::DUPLICATE_RESOURCE,
                "Cannot describe SCRAM credentials for the same user twice in a single request",
            ),
            Some(credential_infos) => {
                return DescribeUserScramCredentialsResult {
                    user,
                    error_code: ErrorCode::NONE,
                    error_message: None,
                    credential_infos,
                };
            }
            None => {
                (ErrorCode::RESOURCE_NOT_FOUND, "Attempt to describe a user credential that does not exist")
            }
        };
        let error_message = Some(format!("{reason}: {user}").into());
        DescribeUserScramCredentialsResult { user, error_code, error_message, credential_infos: Vec::new() }
    });
    DescribeUserScramCredentialsResponse {
        results: results.collect(),
        ..DescribeUserScramCredentialsResponse::default()
    }
}

/// Parks the request until the records are committed.
pub(crate) fn alter(
    node: &mut Node,
    now: Now,
    fx: &mut Effects,
    call: &Call,
    request: AlterUserScramCredentialsRequest,
) -> Option<Response> {
    let deleted = request.deletions.iter().map(|deletion| &deletion.name);
    let names: Vec<Str> =
        deleted.chain(request.upsertions.iter().map(|upsertion| &upsertion.name)).cloned().collect();
    let removed = request
        .deletions
        .iter()
        .map(|deletion| format!("Deleted SCRAM credentials of user {}", deletion.name));
    let added =
        request.upsertions.iter().map(|added| format!("Set SCRAM credentials of user {}", added.name));
    let changes: Vec<_> = removed.chain(added).collect();
    let command = Command::AlterUsers(request);
    let error_code = match node.submit_controller(now, fx, Some(call.ticket), command) {
        Ok(()) => {
            Node::tell_change(fx, call, &changes);
            return None;
        }
        Err(code) => code,
    };
    let results = names.into_iter().map(|user| AlterUserScramCredentialsResult {
        user,
        error_code,
        error_message: None,
    });
    Some(AlterUserScramCredentialsResponse { throttle_time_ms: 0, results: results.collect() }.into())
}

#[cfg(test)]
mod tests {
    use klamm_wire::Uuid;
    use klamm_wire::metadata_records::UserScramCredentialRecord;

    use super::*;

    /// Goal: each user is told once, with all mechanisms, in Kafka's words. Source: `ScramImage.describe`.
    #[test]
    fn users_are_told_with_their_mechanisms() {
        let mut image = MetadataImage::new(Uuid::ZERO);
        for (offset, (name, mechanism)) in (0..).zip([("a", 1), ("a", 2), ("b", 1)]) {
            let record = UserScramCredentialRecord {
                name: name.into(),
                mechanism,
                iterations: 4096,
                ..UserScramCredentialRecord::default()
            };
            image.apply(offset, &record.into());
        }
        let told = |asked: &[&str]| -> Vec<(Str, ErrorCode, usize)> {
            let response = describe_users(&image, asked.iter().map(|name| (*name).into()));
            let told = response.results.into_iter();
            told.map(|user| (user.user, user.error_code, user.credential_infos.len())).collect()
        };
        let none = ErrorCode::NONE;
        assert_eq!(told(&[]), [("a".into(), none, 2), ("b".into(), none, 1)]);
        let (twice, missing) = (ErrorCode::DUPLICATE_RESOURCE, ErrorCode::RESOURCE_NOT_FOUND);
        assert_eq!(told(&["b", "b", "c"]), [("b".into(), twice, 0), ("c".into(), missing, 0)]);
    }
}
