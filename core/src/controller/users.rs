//! Users of SCRAM: what is kept of their passwords.

use alloc::vec::Vec;

use klamm_wire::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use klamm_wire::messages::alter_user_scram_credentials_response::AlterUserScramCredentialsResult;
use klamm_wire::messages::{AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse};
use klamm_wire::metadata_records::{MetadataRecord, RemoveUserScramCredentialRecord};
use klamm_wire::{ErrorCode, Str};

use super::{Controller, ControllerAnswer, Outcome, Refusal};
use crate::image::METADATA_VERSION;
use crate::security::sasl::{Credential, ITERATIONS, Scram};
use crate::sorted::SortedMap;

/// Kafka: `MetadataVersion.isScramSupported`, 3.5-IV2.
const METADATA_VERSION_OF_USERS: i16 = 11;

impl Controller {
    /// Takes in passwords that were salted by who asks, and forgets others. Each user is answered once, and changed in one way at most.
    ///
    /// Kafka: `ScramControlManager.alterCredentials`.
    pub(super) fn alter_users(&self, request: AlterUserScramCredentialsRequest) -> Outcome {
        let mut changes: SortedMap<Str, Result<MetadataRecord, Refusal>> = SortedMap::new();
        let is_old = self.image.feature(METADATA_VERSION) < METADATA_VERSION_OF_USERS;
        let deletions = request.deletions.iter().map(|deletion| (&deletion.name, self.deletion(deletion)));
        let upsertions = request.upsertions.iter().map(|upsertion| (&upsertion.name, upsert(upsertion)));
        for (name, change) in deletions.chain(upsertions) {
            let old = "The current metadata.version does not support SCRAM";
            let change = if is_old { Err(Refusal::new(ErrorCode::UNSUPPORTED_VERSION, old)) } else { change };
            let twice = "A user credential cannot be altered twice in the same request";
            changes
                .entry(name.clone())
                .and_modify(|change| *change = Err(Refusal::new(ErrorCode::DUPLICATE_RESOURCE, twice)))
                .or_insert(change);
        }
        let mut records = Vec::new();
        let results = changes.into_iter().map(|(user, change)| {
            let (error_code, error_message) = match change {
                Ok(record) => {
                    records.push(record);
                    (ErrorCode::NONE, None)
                }
                Err(refusal) => (refusal.code, refusal.text()),
            };
            AlterUserScramCredentialsResult { user, error_code, error_message }
        });
        let results = results.collect();
        (
            records,
            ControllerAnswer::Response(
                AlterUserScramCredentialsResponse { throttle_time_ms: 0, results }.into(),
            ),
        )
    }

    fn deletion(&self, deletion: &ScramCredentialDeletion) -> Result<MetadataRecord, Refusal> {
        let ScramCredentialDeletion { name, mechanism } = deletion;
        let scram = check(name, *mechanism)?;
        if self.image.credential(scram, name).is_none() {
            let message = "Attempt to delete a user credential that does not exist";
            return Err(Refusal::new(ErrorCode::RESOURCE_NOT_FOUND, message));
        }
        Ok(RemoveUserScramCredentialRecord { name: name.clone(), mechanism: *mechanism }.into())
    }
}

fn upsert(upsertion: &ScramCredentialUpsertion) -> Result<MetadataRecord, Refusal> {
    let ScramCredentialUpsertion { name, mechanism, iterations, salt, salted_password } = upsertion;
    let scram = check(name, *mechanism)?;
    let iterations = u32::try_from(*iterations).unwrap_or_default();
    if !ITERATIONS.contains(&iterations) {
        let message =
            if iterations < *ITERATIONS.start() { "Too few iterations" } else { "Too many iterations" };
        return Err(Refusal::new(ErrorCode::UNACCEPTABLE_CREDENTIAL, message));
    }
    let credential = Credential::new(scram, salted_password, salt.clone(), iterations);
    Ok(credential.to_record(name, scram).into())
}

fn check(name: &str, mechanism: i8) -> Result<Scram, Refusal> {
    if name.is_empty() {
        return Err(Refusal::new(ErrorCode::UNACCEPTABLE_CREDENTIAL, "Username must not be empty"));
    }
    let unknown = || Refusal::new(ErrorCode::UNSUPPORTED_SASL_MECHANISM, "Unknown SCRAM mechanism");
    Scram::from_id(mechanism).ok_or_else(unknown)
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use klamm_wire::messages::Response;
    use klamm_wire::metadata_records::FeatureLevelRecord;
    use klamm_wire::{Secret, Uuid};

    use super::*;
    use crate::image::MetadataImage;

    fn give(name: &str, iterations: i32) -> ScramCredentialUpsertion {
        let (salt, salted_password) = (Secret::from("salt"), Secret::from("salted"));
        ScramCredentialUpsertion { name: name.into(), mechanism: 1, iterations, salt, salted_password }
    }

    fn take(name: &str) -> ScramCredentialDeletion {
        ScramCredentialDeletion { name: name.into(), mechanism: 1 }
    }

    /// What each user is answered, and the controller with what was decided.
    fn alter(
        controller: &mut Controller,
        deletions: Vec<ScramCredentialDeletion>,
        upsertions: Vec<ScramCredentialUpsertion>,
    ) -> Vec<(Str, ErrorCode)> {
        let request = AlterUserScramCredentialsRequest { deletions, upsertions };
        let (records, answer) = controller.alter_users(request);
        for record in records {
            controller.image.apply(controller.image.offset + 1, &record);
        }
        let ControllerAnswer::Response(Response::AlterUserScramCredentials(response)) = answer else {
            panic!("{answer:?}")
        };
        response.results.into_iter().map(|result| (result.user, result.error_code)).collect()
    }

    /// Goal: users come, are changed and go, and each is told what has become of it. Source: `ScramControlManager`.
    #[test]
    fn users_come_and_go() {
        let mut image = MetadataImage::new(Uuid::ZERO);
        let level =
            |feature_level| FeatureLevelRecord { name: METADATA_VERSION.into(), feature_level }.into();
        image.apply(0, &level(10));
        let mut controller = Controller::new(image);
        let old = alter(&mut controller, vec![], vec![give("a", 4096)]);
        assert_eq!(old, [("a".into(), ErrorCode::UNSUPPORTED_VERSION)]);
        controller.image.apply(1, &level(11));
        let answered = alter(
            &mut controller,
            vec![take("b")],
            vec![give("a", 4096), give("c", 4095), give("d", 16_385)],
        );
        let refused = ErrorCode::UNACCEPTABLE_CREDENTIAL;
        let missing = ErrorCode::RESOURCE_NOT_FOUND;
        let expected = [("a", ErrorCode::NONE), ("b", missing), ("c", refused), ("d", refused)];
        assert_eq!(answered, expected.map(|(name, code)| (name.into(), code)));
        assert!(controller.image.credential(Scram::Sha256, "a").is_some());
        assert!(controller.image.credential(Scram::Sha512, "a").is_none());
        let twice = alter(&mut controller, vec![take("a")], vec![give("a", 4096)]);
        assert_eq!(twice, [("a".into(), ErrorCode::DUPLICATE_RESOURCE)]);
        assert!(controller.image.credential(Scram::Sha256, "a").is_some());
        assert_eq!(alter(&mut controller, vec![take("a")], vec![]), [("a".into(), ErrorCode::NONE)]);
        assert_eq!(controller.image.scram_users().count(), 0);
    }
}
