//! Users of SCRAM, and what is kept of their passwords.

use alloc::vec::Vec;

use klamm_wire::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use klamm_wire::messages::describe_user_scram_credentials_request::UserName;
use klamm_wire::messages::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse, DescribeUserScramCredentialsRequest,
    DescribeUserScramCredentialsResponse, Request,
};
use klamm_wire::{ErrorCode, Secret, Str};

use super::ask::{Absorbed, Ask};
use super::call::{AdminReply, ApiError};
use klamm_common::security::sasl::Scram;
use klamm_common::sorted::btree_map;

/// A change of one user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UserChange {
    /// It has this password from now on, which was salted by [`Scram::salt_password`].
    Set {
        /// Who.
        name: Str,
        /// For which mechanism.
        scram: Scram,
        /// How often the password was hashed.
        iterations: u32,
        /// Drawn for this password.
        salt: Secret,
        /// What became of the password.
        salted: Secret,
    },
    /// It has no password for this mechanism any more.
    Remove(Str, Scram),
}

pub(super) fn describe_request(names: &[Str]) -> Request {
    let users = names.iter().map(|name| UserName { name: name.clone() }).collect();
    DescribeUserScramCredentialsRequest { users: Some(users) }.into()
}

pub(super) fn described(response: &DescribeUserScramCredentialsResponse) -> Absorbed {
    if response.error_code != ErrorCode::NONE {
        return Absorbed::refused(response.error_code);
    }
    let results = response.results.iter().map(|user| {
        let known = user.credential_infos.iter().filter_map(|info| {
            Some((Scram::from_id(info.mechanism)?, info.iterations.max(0).cast_unsigned()))
        });
        let known: Vec<(Scram, u32)> = known.collect();
        let outcome = ApiError::check(user.error_code, user.error_message.as_ref());
        (user.user.clone(), outcome.map(|()| known))
    });
    Absorbed::done(AdminReply::Users(btree_map(results)))
}

pub(super) fn alter_request(changes: &[UserChange]) -> Request {
    let mut request = AlterUserScramCredentialsRequest::default();
    for change in changes.iter().cloned() {
        match change {
            UserChange::Set { name, scram, iterations, salt, salted } => {
                request.upsertions.push(ScramCredentialUpsertion {
                    name,
                    mechanism: scram.id(),
                    iterations: i32::try_from(iterations).unwrap_or(i32::MAX),
                    salt,
                    salted_password: salted,
                });
            }
            UserChange::Remove(name, scram) => {
                request.deletions.push(ScramCredentialDeletion { name, mechanism: scram.id() });
            }
        }
    }
    request.into()
}

pub(super) fn altered(ask: &Ask, response: &AlterUserScramCredentialsResponse) -> Absorbed {
    if response.results.iter().any(|result| result.error_code == ErrorCode::NOT_CONTROLLER) {
        return Absorbed::again(ask.clone(), ErrorCode::NOT_CONTROLLER);
    }
    let results = response.results.iter().map(|result| {
        (result.user.clone(), ApiError::check(result.error_code, result.error_message.as_ref()))
    });
    Absorbed::done(AdminReply::Done(btree_map(results)))
}
