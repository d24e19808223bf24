//! Compares a response with the rules: what is forbidden is denied and reveals nothing, and what is allowed is not denied.

use klamm_core::image::MetadataImage;
use klamm_wire::{ApiKey, ErrorCode};

use super::acl::{CLUSTER, Kind, Op, Rights};
use super::attempt::{Attempt, Item};
use super::responses::{Entry, NO_OPERATIONS, Target};
use super::rules::Scope;

/// One request, and the permissions of its sender.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Judge<'a> {
    pub(crate) attempt: &'a Attempt,
    pub(crate) rights: &'a Rights<'a>,
    /// Only for the names of topic ids.
    pub(crate) image: &'a MetadataImage,
}

/// The items of a request, or the topics inside one of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Level {
    Items,
    Nested,
}

pub(crate) fn is_denial(code: ErrorCode) -> bool {
    use Kind::*;
    code == ErrorCode::DELEGATION_TOKEN_OWNER_MISMATCH
        || [Topic, Group, Cluster, TransactionalId, User].iter().any(|kind| kind.denial() == code)
}

impl Judge<'_> {
    /// Checks a response. `reference` is what a super user got for the same request in the same state: it shows what was omitted.
    ///
    /// # Errors
    /// The violation, as a sentence.
    pub(crate) fn check(&self, response: &Entry, reference: Option<&Entry>) -> Result<(), String> {
        self.check_request(response, reference).map_err(|problem| self.explain(&problem))
    }

    /// Adds the sender and the API to a problem.
    pub(crate) fn explain(&self, problem: &str) -> String {
        format!("{} of {} from {}: {problem}", self.attempt, self.rights.principal, self.rights.host)
    }

    fn check_request(&self, response: &Entry, reference: Option<&Entry>) -> Result<(), String> {
        let Self { attempt, rights, .. } = self;
        if let Some(expected) = attempt.denial(rights) {
            return self.check_denied(response, expected);
        }
        let has_items = attempt.rule.items.is_some();
        let unnamed = response.children.iter().filter(|_| !has_items);
        if let Some(denied) = unnamed.chain([response]).find(|entry| is_denial(entry.code)) {
            return Err(format!(
                "the request is allowed, but got {}{}",
                denied.code.name(),
                self.request_acls()
            ));
        }
        let describes = rights.allows_on_cluster(Op::Describe);
        let expected = if describes { rights.operations(Kind::Cluster, CLUSTER) } else { 0 };
        self.check_operations(response, &Item::new(Kind::Cluster, CLUSTER), expected)?;
        if has_items && attempt.rule.scope != Scope::Request {
            self.check_children(Level::Items, response, reference)?;
        }
        Ok(())
    }

    fn check_denied(&self, response: &Entry, expected: ErrorCode) -> Result<(), String> {
        let parts = &response.children;
        let code = match parts.iter().find(|part| part.code != expected) {
            _ if response.code.is_error() || parts.is_empty() => response.code,
            other => other.map_or(expected, |part| part.code),
        };
        // The owner is only known of a token that still exists.
        let is_gone = expected == ErrorCode::DELEGATION_TOKEN_OWNER_MISMATCH
            && matches!(code, ErrorCode::DELEGATION_TOKEN_NOT_FOUND | ErrorCode::DELEGATION_TOKEN_EXPIRED);
        if code != expected && !is_gone {
            let (code, expected) = (code.name(), expected.name());
            return Err(format!(
                "the request is forbidden, but got {code} instead of {expected}{}",
                self.request_acls()
            ));
        }
        if response.has_data || parts.iter().any(|part| part.has_data) {
            return Err(format!("the request was denied with {}, but the response holds data", code.name()));
        }
        Ok(())
    }

    fn named(&self, level: Level) -> &[Item] {
        if level == Level::Items { &self.attempt.items } else { &self.attempt.topics }
    }

    /// The resource of an entry; `None` for an id that names no topic.
    fn resolve(&self, level: Level, entry: &Entry) -> Option<Item> {
        match (self.named(level).iter().find(|item| is_about(entry, item)), &entry.target) {
            (Some(item), Target::Id(_)) => item.exists.then(|| item.clone()),
            (Some(item), Target::Name(_)) => Some(item.clone()),
            (None, Target::Name(name)) => Some(Item::new(entry.kind, name.clone())),
            (None, Target::Id(id)) => {
                self.image.topic_by_id(*id).map(|topic| Item::new(Kind::Topic, topic.name.clone()))
            }
        }
    }

    /// `None` if the response does not say enough to decide.
    fn allows(&self, level: Level, entry: &Entry, item: &Item) -> Option<bool> {
        let Self { attempt, rights, .. } = self;
        if level == Level::Nested {
            return attempt.rule.nested.map(|op| rights.allows(op, item.kind, &item.name));
        }
        let Some(owner) = entry.parties.first() else { return Some(attempt.allows(rights, item)) };
        // Kafka: `DelegationTokenManager.filterToken`. Versions before 3 do not name the requester.
        let is_allowed = entry.parties.iter().any(|party| party == rights.principal)
            || attempt.allows(rights, item)
            || rights.allows(Op::DescribeTokens, Kind::User, owner);
        (is_allowed || attempt.version >= 3).then_some(is_allowed)
    }

    fn check_children(&self, level: Level, parent: &Entry, reference: Option<&Entry>) -> Result<(), String> {
        for entry in &parent.children {
            let Some(item) = self.resolve(level, entry) else { continue };
            let mut references = reference.iter().flat_map(|reference| &reference.children);
            let reference = references.find(|other| other.kind == entry.kind && other.target == entry.target);
            match self.allows(level, entry, &item) {
                Some(true) => self.check_allowed(level, entry, &item, reference)?,
                Some(false) => self.check_forbidden(level, entry, &item)?,
                None => {}
            }
            if level == Level::Items {
                self.check_children(Level::Nested, entry, reference)?;
            }
        }
        if parent.code.is_error() {
            return Ok(());
        }
        self.check_complete(level, parent, reference)
    }

    fn check_allowed(
        &self,
        level: Level,
        entry: &Entry,
        item: &Item,
        reference: Option<&Entry>,
    ) -> Result<(), String> {
        use ApiKey as A;
        // A group that uses a forbidden topic is not described at all.
        let is_guarded = level == Level::Items
            && entry.code == Kind::Topic.denial()
            && matches!(
                self.attempt.api,
                A::ConsumerGroupDescribe | A::ShareGroupDescribe | A::StreamsGroupDescribe
            );
        let has_forbidden_topic = |group: &Entry| {
            group.children.iter().any(|topic| self.is_visible(Level::Nested, topic) == Some(false))
        };
        if is_guarded && reference.is_none_or(has_forbidden_topic) {
            return if entry.has_data {
                Err(self.about(item, "was denied, but the response holds data about it"))
            } else {
                Ok(())
            };
        }
        if is_denial(entry.code) {
            return Err(self.about(item, &format!("is allowed, but got {}", entry.code.name())));
        }
        self.check_operations(entry, item, self.rights.operations(item.kind, &item.name))
    }

    fn check_forbidden(&self, level: Level, entry: &Entry, item: &Item) -> Result<(), String> {
        let is_listing = self.named(level).is_empty() && self.attempt.api != ApiKey::CreateTopics;
        // A node that does not know the id yet cannot find the ACLs.
        let is_unknown = entry.code == ErrorCode::UNKNOWN_TOPIC_ID && self.attempt.validate_only;
        let problem = if is_listing && self.attempt.session.1 <= 0 {
            "is forbidden, but the response lists it".to_owned()
        } else if entry.code != item.kind.denial() && !is_unknown {
            format!("is forbidden, but got {} instead of {}", entry.code.name(), item.kind.denial().name())
        } else if entry.has_data {
            "was denied, but the response holds data about it".to_owned()
        } else {
            return Ok(());
        };
        Err(self.about(item, &problem))
    }

    fn is_visible(&self, level: Level, entry: &Entry) -> Option<bool> {
        self.allows(level, entry, &self.resolve(level, entry)?)
    }

    /// Every named item has a result, and a listing has every allowed resource.
    fn check_complete(&self, level: Level, parent: &Entry, reference: Option<&Entry>) -> Result<(), String> {
        let attempt = self.attempt;
        // A session omits partitions without changes, and a page ends at `max.request.partition.size.limit`.
        let is_incremental = attempt.session.1 > 0
            || matches!(attempt.api, ApiKey::ShareFetch | ApiKey::DescribeTopicPartitions);
        for item in self.named(level) {
            let may_be_omitted = is_incremental && (!item.exists || attempt.allows(self.rights, item));
            if !may_be_omitted && !parent.children.iter().any(|entry| is_about(entry, item)) {
                return Err(self.about(item, "has no result in the response"));
            }
        }
        for other in reference.iter().flat_map(|reference| &reference.children) {
            let is_missing = !parent.children.iter().any(|entry| entry.target == other.target);
            if is_missing && self.is_visible(level, other) == Some(true) {
                let item = self.resolve(level, other).expect("it is visible");
                return Err(self.about(&item, "is allowed, but the response omits it"));
            }
        }
        Ok(())
    }

    fn check_operations(&self, entry: &Entry, item: &Item, expected: i32) -> Result<(), String> {
        let got = entry.operations;
        if got == NO_OPERATIONS || got == expected || entry.code.is_error() {
            return Ok(());
        }
        Err(self.about(item, &format!("has the authorized operations {got:#b} instead of {expected:#b}")))
    }

    /// A problem with a resource, and the ACLs that decide about it.
    fn about(&self, item: &Item, problem: &str) -> String {
        let resources = [(item.kind, &*item.name)].into_iter();
        let cluster = (item.kind != Kind::Cluster).then_some((Kind::Cluster, CLUSTER));
        format!("{} {} {problem}{}", item.kind, item.name, self.acls(resources.chain(cluster)))
    }

    fn request_acls(&self) -> String {
        let Attempt { rule, group, transactional_id, items, .. } = self.attempt;
        let named = [
            rule.transactional_id.map(|_| (Kind::TransactionalId, &**transactional_id)),
            rule.group.map(|_| (Kind::Group, &**group)),
            Some((Kind::Cluster, CLUSTER)),
        ];
        let items =
            items.iter().filter(|_| rule.scope == Scope::Request).map(|item| (item.kind, &*item.name));
        self.acls(named.into_iter().flatten().chain(items))
    }

    fn acls<'a>(&self, resources: impl Iterator<Item = (Kind, &'a str)>) -> String {
        let acls: Vec<String> =
            resources.flat_map(|(kind, name)| self.rights.on(kind, name)).map(ToString::to_string).collect();
        let acls = if acls.is_empty() { "none".to_owned() } else { acls.join("; ") };
        let default = if self.rights.allow_if_no_acl { "; allow.everyone.if.no.acl.found=true" } else { "" };
        format!(" (ACLs: {acls}{default})")
    }
}

fn is_about(entry: &Entry, item: &Item) -> bool {
    entry.kind == item.kind
        && match &entry.target {
            Target::Name(name) => *name == item.name,
            Target::Id(id) => *id == item.id,
        }
}
