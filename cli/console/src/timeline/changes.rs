//! The audit of the changes that visitors have made.

use std::collections::VecDeque;
use std::sync::Mutex;

use klamm_cli_base::when::now_ms;
use klamm_core::security::acl::ResourceType;
use klamm_net::untrusted::truncated;

use super::rows::TEXT_BYTES_MAX;
use crate::auth::Right;
use crate::fields::Fields;
use crate::lock;

/// The maximum number of visitors' changes that are kept.
const CHANGES_MAX: usize = 500;
/// The longest name that Kafka's protocol carries.
const NAME_BYTES_MAX: usize = 32 << 10;

/// What visitors have changed.
#[derive(Default)]
pub(crate) struct Changes(pub(super) Mutex<VecDeque<Change>>);

#[derive(Clone)]
pub(super) struct Change {
    pub(super) at_ms: i64,
    pub(super) user: String,
    pub(super) sentence: String,
    /// What other users need to see it, besides `Alter` on the cluster.
    pub(super) subjects: Vec<Right>,
}

/// The rights to describe the topic or the group that a form changes.
pub(crate) fn subjects(path: &str, fields: &Fields) -> Vec<Right> {
    let named = [("name", ResourceType::Topic), ("topic", ResourceType::Topic), ("id", ResourceType::Group)];
    let is_kafkas = ["/topic", "/group", "/records"].iter().any(|start| path.starts_with(start));
    let given =
        named.into_iter().filter(|(field, _)| (is_kafkas || *field == "topic") && fields.is_set(field));
    given
        .map(|(field, kind)| Right::describe(kind, &truncated(&fields.text(field), NAME_BYTES_MAX)))
        .collect()
}

impl Changes {
    /// Records a user's change.
    pub(crate) fn note(&self, user: &str, sentence: &str, subjects: Vec<Right>) {
        tracing::info!(target: "klamm::console", %user, change = %sentence, "changed in the console");
        let mut changes = lock(&self.0);
        if changes.len() == CHANGES_MAX {
            changes.pop_front();
        }
        let (user, sentence) = (user.to_owned(), truncated(&sentence, TEXT_BYTES_MAX));
        changes.push_back(Change { at_ms: now_ms(), user, sentence, subjects });
    }
}
