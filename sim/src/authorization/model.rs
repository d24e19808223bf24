//! The ACLs, quotas and users that operators requested, by metadata offset.
//!
//! A request takes effect at some offset between its arrival and its acknowledgement. One without an acknowledgement may take effect
//! at any later offset, or never. So requests alone do not determine the state at an offset, and the model accepts the state that a
//! node shows there only if requests explain it:
//!
//! - each difference from the previous state was requested by a change that could take effect in between;
//! - each acknowledged change holds at some offset of its window, unless an opposite change overlaps it.

use core::fmt;
use std::sync::Arc;

use klamm_core::image::MetadataImage;
use klamm_core::sorted::SortedMap;
use klamm_core::types::Offset;
use klamm_wire::messages::delete_acls_request::DeleteAclsFilter;
use klamm_wire::messages::{Request, Response};
use klamm_wire::{ErrorCode, F64, Secret, Str};

use super::acl::Binding;

/// Something that an operator can set or remove.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Key {
    Acl(Binding),
    /// The entity's types and names, sorted, and the quota's name.
    Quota(Vec<(Str, Option<Str>)>, Str),
    /// A SCRAM user and a mechanism.
    User(Str, i8),
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Acl(acl) => write!(f, "the ACL {acl}"),
            Self::Quota(entity, key) => {
                write!(f, "the quota {key} of")?;
                entity.iter().try_for_each(|(kind, name)| {
                    write!(f, " {kind}={}", name.as_deref().unwrap_or("<default>"))
                })
            }
            Self::User(name, mechanism) => {
                write!(f, "the SCRAM credential of {name} (mechanism {mechanism})")
            }
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Value {
    Present,
    Rate(F64),
    /// Salt and iterations. Each password in the simulator has a salt of its own.
    Credential(Secret, i32),
}

/// One part of a request.
#[derive(Clone, Debug)]
enum Update {
    Set(Key, Option<Value>),
    DeleteAcls(DeleteAclsFilter),
}

impl Update {
    /// The value that it gives a key, if it changes that key.
    fn effect(&self, key: &Key) -> Option<Option<&Value>> {
        match (self, key) {
            (Self::Set(own, value), _) => (own == key).then_some(value.as_ref()),
            (Self::DeleteAcls(filter), Key::Acl(acl)) => acl.matches(filter).then_some(None),
            (Self::DeleteAcls(_), _) => None,
        }
    }
}

fn updates(request: &Request) -> Vec<Update> {
    match request {
        Request::CreateAcls(it) => it
            .creations
            .iter()
            .map(|acl| Update::Set(Key::Acl(Binding::of(acl)), Some(Value::Present)))
            .collect(),
        Request::DeleteAcls(it) => it.filters.iter().cloned().map(Update::DeleteAcls).collect(),
        Request::AlterClientQuotas(it) if !it.validate_only => {
            let mut updates = Vec::new();
            for entry in &it.entries {
                let mut entity: Vec<_> = entry
                    .entity
                    .iter()
                    .map(|part| (part.entity_type.clone(), part.entity_name.clone()))
                    .collect();
                entity.sort();
                for op in &entry.ops {
                    let value = (!op.remove).then_some(Value::Rate(op.value));
                    updates.push(Update::Set(Key::Quota(entity.clone(), op.key.clone()), value));
                }
            }
            updates
        }
        Request::AlterUserScramCredentials(it) => {
            let deletions = it
                .deletions
                .iter()
                .map(|user| Update::Set(Key::User(user.name.clone(), user.mechanism), None));
            let upsertions = it.upsertions.iter().map(|user| {
                let value = Value::Credential(user.salt.clone(), user.iterations);
                Update::Set(Key::User(user.name.clone(), user.mechanism), Some(value))
            });
            deletions.chain(upsertions).collect()
        }
        _ => Vec::new(),
    }
}

/// Whether a response confirms every part of a change.
pub(crate) fn is_acknowledged(response: &Response) -> bool {
    match response {
        Response::CreateAcls(it) => it.results.iter().all(|result| result.error_code.is_none()),
        Response::DeleteAcls(it) => it.filter_results.iter().all(|result| result.error_code.is_none()),
        Response::AlterClientQuotas(it) => it.entries.iter().all(|entry| entry.error_code.is_none()),
        Response::AlterUserScramCredentials(it) => it
            .results
            .iter()
            .all(|result| matches!(result.error_code, ErrorCode::NONE | ErrorCode::RESOURCE_NOT_FOUND)),
        _ => false,
    }
}

/// All ACLs, quotas and users.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct State(SortedMap<Key, Value>);

impl State {
    /// What a node has.
    pub(crate) fn of(image: &MetadataImage) -> Self {
        let mut all = SortedMap::new();
        for acl in image.acls().iter() {
            let binding = Binding {
                kind: acl.resource_type.code(),
                pattern: acl.pattern.code(),
                name: acl.name.clone(),
                principal: acl.principal.clone(),
                host: acl.host.clone(),
                operation: acl.operation.code(),
                permission: acl.permission.code(),
            };
            all.insert(Key::Acl(binding), Value::Present);
        }
        for (entity, quotas) in image.quotas().iter() {
            let mut entity: Vec<_> =
                entity.parts().map(|(kind, name)| (Str::from(kind), name.cloned())).collect();
            entity.sort();
            for (key, value) in quotas {
                all.insert(Key::Quota(entity.clone(), key.clone()), Value::Rate(*value));
            }
        }
        for user in image.scram_users() {
            let value = Value::Credential(user.salt.clone(), user.iterations);
            all.insert(Key::User(user.name.clone(), user.mechanism), value);
        }
        Self(all)
    }

    pub(crate) fn acls(&self) -> Vec<&Binding> {
        let acls = self.0.keys().map_while(|key| if let Key::Acl(acl) = key { Some(acl) } else { None });
        acls.collect()
    }

    /// Executes a request.
    pub(crate) fn apply(&mut self, request: &Request) {
        for update in updates(request) {
            match update {
                Update::Set(key, Some(value)) => drop(self.0.insert(key, value)),
                removal => self.0.retain(|key, _| removal.effect(key).is_none()),
            }
        }
    }

    /// The keys whose values differ.
    fn differences<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = &'a Key> {
        self.0.keys().chain(other.0.keys()).filter(|key| self.0.get(*key) != other.0.get(*key))
    }
}

/// One delivery of a request to a node. It takes effect after offset `from`, and at `until` at the latest.
#[derive(Clone, Debug)]
struct Change {
    updates: Vec<Update>,
    from: Offset,
    until: Offset,
}

/// The requested changes, and the accepted state at every offset that a node has reached.
#[derive(Clone, Debug, Default)]
pub(crate) struct Model {
    changes: Vec<Change>,
    states: SortedMap<Offset, Arc<State>>,
}

impl Model {
    /// The highest offset that a node has reached.
    pub(crate) fn end(&self) -> Offset {
        self.states.keys().next_back().copied().unwrap_or(-1)
    }

    /// The states from the one that holds at `from` to the one at `to`.
    pub(crate) fn between(&self, from: Offset, to: Offset) -> impl Iterator<Item = &State> {
        let first = self.states.range(..=from).next_back().map_or(from, |(offset, _)| *offset);
        self.states.range(first..=to.max(first)).map(|(_, state)| &**state)
    }

    /// A node has received a request, and no controller is below offset `from`. Returns a number for it if it is a change.
    pub(crate) fn requested(&mut self, request: &Request, from: Offset) -> Option<usize> {
        let updates = updates(request);
        (!updates.is_empty()).then(|| {
            self.changes.push(Change { updates, from, until: Offset::MAX });
            self.changes.len() - 1
        })
    }

    /// A node has acknowledged a change.
    ///
    /// # Errors
    /// The change has not taken effect.
    pub(crate) fn acknowledged(&mut self, number: usize) -> Result<(), String> {
        let until = self.end();
        self.changes[number].until = until;
        let change = &self.changes[number];
        let window: Vec<&State> = self.between(change.from, until).collect();
        for update in &change.updates {
            let keys: Vec<&Key> = match (update, window.last()) {
                (Update::Set(key, _), _) => vec![key],
                (Update::DeleteAcls(_), last) => last.iter().flat_map(|state| state.0.keys()).collect(),
            };
            for key in keys {
                let Some(wanted) = update.effect(key) else { continue };
                let has_held = window.iter().any(|state| state.0.get(key) == wanted);
                if !has_held && !self.effects(key, change.from, until).any(|effect| effect != wanted) {
                    let verb = if wanted.is_some() { "set" } else { "delete" };
                    return Err(format!(
                        "acknowledged a request to {verb} {key}, but the metadata up to offset {until} does not have that change"
                    ));
                }
            }
        }
        Ok(())
    }

    /// The values that requests could give a key after offset `after`, up to offset `to`.
    fn effects<'a>(
        &'a self,
        key: &'a Key,
        after: Offset,
        to: Offset,
    ) -> impl Iterator<Item = Option<&'a Value>> {
        let possible = self.changes.iter().filter(move |change| change.from < to && change.until > after);
        possible.flat_map(|change| &change.updates).filter_map(|update| update.effect(key))
    }

    /// A node is the first to show its metadata at this offset.
    ///
    /// # Errors
    /// No request explains a difference from the previous state.
    pub(crate) fn reached(&mut self, image: &MetadataImage) -> Result<(), String> {
        let (offset, state) = (image.offset, State::of(image));
        let previous = self.states.range(..offset).next_back();
        let (after, previous) =
            previous.map_or((-1, Arc::default()), |(offset, state)| (*offset, state.clone()));
        let is_requested =
            |key: &Key| self.effects(key, after, offset).any(|effect| effect == state.0.get(key));
        let problem = previous.differences(&state).find(|key| !is_requested(key)).map(|key| {
            let verb = match (previous.0.get(key), state.0.get(key)) {
                (None, _) => "appeared",
                (_, None) => "disappeared",
                _ => "changed",
            };
            format!(
                "{key} {verb} between metadata offsets {after} and {offset}, but no request asked for that"
            )
        });
        self.states.insert(offset, if *previous == state { previous } else { Arc::new(state) });
        problem.map_or(Ok(()), Err)
    }
}
