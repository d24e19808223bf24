//! Users and ACLs that controllers apply to each other before the quorum has a leader.
//!
//! After a start, a node knows only its snapshot to be committed. It learns more from a leader, and electing a leader needs
//! authenticated and authorized connections. Until then the controller listeners use the users and ACLs at the end of the node's own
//! metadata log.
//!
//! The end of that log may be uncommitted. That is safe: the active controller authorized each record before it appended it, and the
//! request has either succeeded or has an unknown outcome, so its sender must expect it to take effect. The alternative, the snapshot
//! or `bootstrap.checkpoint` alone, accepts passwords and users whose removal was committed long ago.
//!
//! Client listeners never see this state: they serve requests only when the broker has caught up with a leader.

use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::metadata_records::MetadataRecord;

use crate::config::Config;
use crate::image::MetadataImage;
use crate::node::metadata::records_of;
use crate::types::Offset;

/// The committed metadata, plus the records about access that follow it in the log.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Provisional {
    /// The end of the snapshot that this node started from.
    start: Offset,
    records: Vec<(Offset, MetadataRecord)>,
    image: MetadataImage,
}

impl Provisional {
    /// The state at the end of the snapshot. `None` on a node that has no secured controller listener.
    pub(crate) fn new(config: &Config, snapshot: &MetadataImage) -> Option<Self> {
        let is_secured = config.authorizer.is_some() || !config.sasl.listeners.is_empty();
        (config.roles.controller && is_secured).then(|| Self {
            start: snapshot.offset + 1,
            records: Vec::new(),
            image: snapshot.clone(),
        })
    }

    /// Only its users, delegation tokens and ACLs are current. It is empty if the log has never held any metadata.
    pub(crate) fn image(&self) -> &MetadataImage {
        &self.image
    }

    /// Whether a leader has confirmed this high watermark. The one at the start comes from the snapshot.
    pub(crate) fn is_superseded_by(&self, high_watermark: Offset) -> bool {
        high_watermark > self.start
    }

    /// Batches at the end of the log. A damaged one is reported when it is applied.
    pub(crate) fn append(&mut self, batches: Bytes) {
        for (offset, _, record) in records_of(batches, self.image.offset + 1).unwrap_or_default() {
            if concerns_access(&record) && offset > self.image.offset {
                self.image.apply(offset, &record);
                self.records.push((offset, record));
            }
        }
    }

    /// The log was truncated to `end`.
    pub(crate) fn truncate(&mut self, committed: &MetadataImage, end: Offset) {
        self.records.retain(|(offset, _)| (committed.offset + 1..end).contains(offset));
        self.image = committed.clone();
        for (offset, record) in &self.records {
            self.image.apply(*offset, record);
        }
    }
}

/// Feature levels are included because they mark a cluster that has started.
fn concerns_access(record: &MetadataRecord) -> bool {
    use MetadataRecord as R;
    matches!(
        record,
        R::UserScramCredential(_)
            | R::RemoveUserScramCredential(_)
            | R::DelegationToken(_)
            | R::RemoveDelegationToken(_)
            | R::AccessControlEntry(_)
            | R::RemoveAccessControlEntry(_)
            | R::FeatureLevel(_)
            | R::BeginTransaction(_)
            | R::EndTransaction(_)
            | R::AbortTransaction(_)
    )
}

#[cfg(test)]
mod tests {
    use klamm_wire::Uuid;
    use klamm_wire::batch::BatchBuilder;
    use klamm_wire::metadata_records::{RemoveUserScramCredentialRecord, UserScramCredentialRecord};

    use super::*;

    fn batch(offset: Offset, record: impl Into<MetadataRecord>) -> Bytes {
        let mut builder = BatchBuilder::default().base_offset(offset);
        builder.append(0, None, Some(&record.into().encode_framed().expect("a known version")), &[]);
        builder.build().expect("a small batch")
    }

    /// Goal: the end of the log decides, and a truncated record no longer counts.
    #[test]
    fn users_follow_appends_and_truncations() {
        let committed = MetadataImage::new(Uuid::ZERO);
        let mut state = Provisional { start: 0, records: Vec::new(), image: committed.clone() };
        let (name, mechanism) = (klamm_wire::Str::from("node"), 1);
        state.append(batch(
            3,
            UserScramCredentialRecord { name: name.clone(), mechanism, ..Default::default() },
        ));
        assert!(state.image().has_scram_users());
        state.append(batch(7, RemoveUserScramCredentialRecord { name, mechanism }));
        assert!(!state.image().has_scram_users());
        state.truncate(&committed, 7);
        assert!(state.image().has_scram_users());
        state.truncate(&committed, 3);
        assert!(!state.image().has_scram_users());
    }
}
