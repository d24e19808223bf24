//! The rules of a cluster, arranged so that those about one resource are found at once.

use alloc::collections::BTreeMap;
use alloc::string::ToString as _;
use alloc::vec::Vec;
use core::ops::Bound;

use klamm_wire::{Str, Uuid};

use super::{Acl, Filter, Host, Operation, PatternFilter, PatternType, Permission, ResourceType};
use crate::security::Principal;

/// The principal that stands for every user.
const EVERYBODY: &str = "User:*";

/// Every rule, by what it is about.
///
/// Equal sets of rules are equal, in whatever order they have come.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Acls {
    types: BTreeMap<ResourceType, OfType>,
    /// The ACLs that allow something, by principal.
    grants: BTreeMap<GrantKey, Acl>,
    count: usize,
}

/// Principal, resource type, operation and id of an ACL.
type GrantKey = (Str, ResourceType, Operation, Uuid);

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct OfType {
    literal: BTreeMap<Str, OfName>,
    prefixed: BTreeMap<Str, OfName>,
}

/// The rules with one name that is compared in one way.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct OfName {
    everybody: Vec<Entry>,
    by_principal: BTreeMap<Principal, Vec<Entry>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Entry {
    id: Uuid,
    host: Host,
    operation: Operation,
    permission: Permission,
    /// As it was made, to be shown.
    acl: Acl,
}

impl Acls {
    /// Number of rules.
    pub fn len(&self) -> usize {
        self.count
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Adds a rule. One whose principal is no `TYPE:NAME` fits nobody, and still shows that somebody cares for the resource.
    pub fn insert(&mut self, id: Uuid, acl: Acl) {
        self.remove(id, &acl);
        if acl.permission == Permission::Allow {
            self.grants.insert(grant_key(id, &acl), acl.clone());
        }
        let of_name = self.types.entry(acl.resource_type).or_default().names_mut(acl.pattern);
        let entries = of_name.entry(acl.name.clone()).or_default().entries_mut(&acl.principal);
        let entry = Entry {
            id,
            host: Host::parse(&acl.host),
            operation: acl.operation,
            permission: acl.permission,
            acl,
        };
        entries.insert(entries.partition_point(|entry| entry.id < id), entry);
        self.count += 1;
    }

    /// Takes a rule back; does nothing if there is none of that id about this.
    pub fn remove(&mut self, id: Uuid, acl: &Acl) {
        let Some(of_type) = self.types.get_mut(&acl.resource_type) else { return };
        let names = of_type.names_mut(acl.pattern);
        let Some(of_name) = names.get_mut(&acl.name) else { return };
        let entries = of_name.entries_mut(&acl.principal);
        if let Ok(at) = entries.binary_search_by_key(&id, |entry| entry.id) {
            self.grants.remove(&grant_key(id, &entries.remove(at).acl));
            self.count -= 1;
        }
        if entries.is_empty() {
            of_name.by_principal.remove(&principal_of(&acl.principal));
        }
        if of_name.is_empty() {
            names.remove(&acl.name);
        }
        if of_type.literal.is_empty() && of_type.prefixed.is_empty() {
            self.types.remove(&acl.resource_type);
        }
    }

    /// Every rule, ordered by what it is about.
    pub fn iter(&self) -> impl Iterator<Item = &Acl> {
        self.all_entries().map(|entry| &entry.acl)
    }

    fn all_entries(&self) -> impl Iterator<Item = &Entry> {
        let names = self.types.values().flat_map(|it| it.literal.values().chain(it.prefixed.values()));
        names.flat_map(OfName::iter)
    }

    /// Whether this ACL exists. Only the ACLs of its principal on its resource pattern are compared.
    pub fn contains(&self, acl: &Acl) -> bool {
        let of_name = self.named(acl.resource_type, acl.pattern, &acl.name);
        of_name.is_some_and(|it| it.entries(&acl.principal).iter().any(|entry| entry.acl == *acl))
    }

    /// The ACLs that match a filter, with their ids.
    pub fn select(&self, filter: &Filter) -> Vec<(Uuid, &Acl)> {
        let selected = self.candidates(filter).into_iter().filter(|entry| filter.selects(&entry.acl));
        selected.map(|entry| (entry.id, &entry.acl)).collect()
    }

    /// The ACLs that have to be compared with a filter: all of them, unless it names a resource.
    pub(super) fn candidates(&self, filter: &Filter) -> Vec<&Entry> {
        let Some(name) = filter.name.as_ref().filter(|_| filter.pattern != PatternFilter::Match) else {
            return self.all_entries().collect();
        };
        let mut found = Vec::new();
        let patterns = self.types.values().flat_map(|of_type| [&of_type.literal, &of_type.prefixed]);
        for of_name in patterns.filter_map(|names| names.get(name)) {
            match &filter.principal {
                Some(principal) => found.extend(of_name.entries(principal)),
                None => found.extend(of_name.iter()),
            }
        }
        found
    }

    /// The ACLs that allow a principal, or every user, an operation on resources of a type, from any host.
    pub(super) fn grants(
        &self,
        principal: &Principal,
        operation: Operation,
        resource_type: ResourceType,
    ) -> impl Iterator<Item = &Acl> {
        let principals = [Str::from(principal.to_string()), Str::from(EVERYBODY)];
        let keys = principals.into_iter().flat_map(move |it| [(it.clone(), operation), (it, Operation::All)]);
        keys.flat_map(move |(principal, operation)| {
            let key = |id| (principal.clone(), resource_type, operation, Uuid(id));
            self.grants.range(key([0; 16])..=key([u8::MAX; 16])).map(|(_, acl)| acl)
        })
    }

    /// The ACLs of exactly this resource pattern.
    pub(super) fn named(
        &self,
        resource_type: ResourceType,
        pattern: PatternType,
        name: &str,
    ) -> Option<&OfName> {
        let of_type = self.types.get(&resource_type)?;
        match pattern {
            PatternType::Literal => of_type.literal.get(name),
            PatternType::Prefixed => of_type.prefixed.get(name),
        }
    }

    /// Calls `look` with the rules for each name that the resource falls under, the longest first, until it returns `false`.
    ///
    /// Kafka: `StandardAuthorizerData.findAclRule`. There as here, `*` does not include names that begin with an asterisk;
    /// no topic has one.
    pub(super) fn fitting<'a>(
        &'a self,
        resource_type: ResourceType,
        name: &str,
        mut look: impl FnMut(&'a OfName) -> bool,
    ) {
        let Some(of_type) = self.types.get(&resource_type) else { return };
        if let Some(rules) = of_type.literal.get(name)
            && !look(rules)
        {
            return;
        }
        // All that begins `name` and is shorter than something that does not is also a beginning of what both have in common.
        let mut end = Bound::Included(name);
        while let Some((prefix, rules)) =
            of_type.prefixed.range::<str, _>((Bound::Unbounded, end)).next_back()
        {
            let common = common(name, prefix);
            if common < prefix.len() {
                end = Bound::Included(&name[..common]);
                continue;
            }
            if !look(rules) {
                return;
            }
            end = Bound::Excluded(&name[..common]);
        }
        let any = of_type.literal.get("*").filter(|_| !name.starts_with('*'));
        if let Some(rules) = any {
            look(rules);
        }
    }
}

impl OfType {
    fn names_mut(&mut self, pattern: PatternType) -> &mut BTreeMap<Str, OfName> {
        match pattern {
            PatternType::Literal => &mut self.literal,
            PatternType::Prefixed => &mut self.prefixed,
        }
    }
}

impl OfName {
    fn is_empty(&self) -> bool {
        self.everybody.is_empty() && self.by_principal.is_empty()
    }

    fn entries_mut(&mut self, principal: &str) -> &mut Vec<Entry> {
        if principal == EVERYBODY {
            return &mut self.everybody;
        }
        self.by_principal.entry(principal_of(principal)).or_default()
    }

    fn entries(&self, principal: &str) -> &[Entry] {
        if principal == EVERYBODY {
            return &self.everybody;
        }
        self.by_principal.get(&principal_of(principal)).map_or(&[], Vec::as_slice)
    }

    fn iter(&self) -> impl Iterator<Item = &Entry> {
        self.everybody.iter().chain(self.by_principal.values().flatten())
    }

    /// The rules for somebody who comes from there and wants to do this: one that denies it, or else one that allows it.
    pub(super) fn decide(&self, who: &Principal, host: &Host, operation: Operation) -> Option<&Acl> {
        let own = self.by_principal.get(who).into_iter().flatten();
        let mut allowed = None;
        for entry in own.chain(&self.everybody) {
            if !entry.host.includes(host) {
                continue;
            }
            match entry.permission {
                Permission::Deny if entry.denies(operation) => return Some(&entry.acl),
                Permission::Allow if entry.allows(operation) => allowed = Some(&entry.acl),
                Permission::Deny | Permission::Allow => {}
            }
        }
        allowed
    }
}

impl Entry {
    fn denies(&self, operation: Operation) -> bool {
        self.operation == Operation::All || self.operation == operation
    }

    /// Who may do something with a resource may know of it.
    ///
    /// Kafka: `StandardAuthorizerData.findResult`.
    fn allows(&self, operation: Operation) -> bool {
        use Operation as O;
        self.denies(operation)
            || match operation {
                O::Describe => matches!(self.operation, O::Read | O::Write | O::Delete | O::Alter),
                O::DescribeConfigs => self.operation == O::AlterConfigs,
                _ => false,
            }
    }
}

fn principal_of(text: &str) -> Principal {
    let (kind, name) = text.split_once(':').unwrap_or(("", text));
    Principal { kind: kind.into(), name: name.into() }
}

fn grant_key(id: Uuid, acl: &Acl) -> GrantKey {
    (acl.principal.clone(), acl.resource_type, acl.operation, id)
}

/// Bytes that both begin with, in whole characters.
fn common(a: &str, b: &str) -> usize {
    let mut same = a.bytes().zip(b.bytes()).take_while(|(a, b)| a == b).count();
    while !a.is_char_boundary(same) {
        same -= 1;
    }
    same
}
