//! Who may do what here: decisions, what is remembered of them, and who is told of those that were refused.

use alloc::format;
use alloc::string::String;

use klamm_wire::Str;
use klamm_wire::messages::Response;
use klamm_wire::metadata_records::MetadataRecord;

use crate::config::Config;
use crate::connection::{Call, Ticket};
use crate::edge::{ConnId, Effect, Effects};
use crate::event::Event;
use crate::flaw::Flaw;
use crate::image::MetadataImage;
use crate::node::{Delayed, Node};
use crate::security::Principal;
use crate::security::acl::{Asker, Host, Operation, ResourceType};
use crate::security::audit::{Entry, Outcome};
use crate::security::groups::Groups;
use crate::sorted::{SortedMap, SortedSet};
use crate::time::Timestamp;
use crate::timer::Timer;

/// Names remembered for each connection.
const REMEMBERED_MAX: usize = 1000;

/// The same refusal is told once in this time, and so many different ones.
const DENIALS_MS: i64 = 60_000;
const DENIALS_MAX: usize = 100;
/// So many changes of one request are told.
const CHANGES_MAX: usize = 10;

/// A request whose answer is looked at on its way out.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct FilteredRequest {
    pub(crate) call: Call,
    /// What was refused of it before it was served.
    pub(crate) refused: Option<Response>,
    /// Whose topics it has asked for without naming them: groups, or `""` if there is only one.
    pub(crate) unnamed: SortedSet<Str>,
}

/// What a node keeps about access besides the rules. Empty where everybody may do everything.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Access {
    asked: SortedMap<Ticket, FilteredRequest>,
    known: SortedMap<ConnId, Known>,
    denials: Denials,
    /// Every rule that was committed when this node started is known. Before, only super users are.
    is_loaded: bool,
}

/// What was decided for a connection since the rules have changed.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Known {
    /// As the connection says it: a request in an envelope may come from somebody else.
    client: (Principal, Str, Groups),
    asker: Asker,
    topics: SortedMap<Str, Rights>,
}

/// Sets of operations, a bit for each.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Rights {
    decided: u16,
    allowed: u16,
}

/// What was refused lately.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Denials {
    since: Timestamp,
    told: SortedSet<(Asker, Operation, ResourceType, Str)>,
    untold: u64,
}

fn asker_of(call: &Call) -> Asker {
    Asker { principal: call.principal.clone(), host: Host::parse(&call.peer.host) }
}

impl Access {
    pub(crate) fn expect_answer(&mut self, asked: FilteredRequest) {
        self.asked.insert(asked.call.ticket, asked);
    }

    pub(crate) fn take_asked(&mut self, ticket: Ticket) -> Option<FilteredRequest> {
        if self.asked.is_empty() { None } else { self.asked.remove(&ticket) }
    }

    /// A connection is gone.
    pub(crate) fn forget(&mut self, connection: ConnId) {
        self.known.remove(&connection);
        self.asked.retain(|ticket, _| ticket.connection != connection);
    }

    /// The rules have changed: everything is decided anew.
    pub(crate) fn forget_decisions(&mut self, config: &Config) {
        if !self.known.is_empty() && !config.has_flaw(Flaw::AnswerOfOldRules) {
            self.known.clear();
        }
    }

    /// The image has everything that was committed.
    pub(crate) fn loaded(&mut self) {
        self.is_loaded = true;
    }

    /// Whether the image has caught up with the committed metadata since this node started.
    pub(crate) fn is_loaded(&self) -> bool {
        self.is_loaded
    }

    fn decide(
        &mut self,
        config: &Config,
        image: &MetadataImage,
        call: &Call,
        (operation, resource_type, name): (Operation, ResourceType, &str),
    ) -> bool {
        let Some(authorizer) = &config.authorizer else { return true };
        let client = (&call.principal, &call.peer.host, &call.groups);
        let known = self.known.entry(call.ticket.connection).or_insert_with(|| Known::of(call));
        if (&known.client.0, &known.client.1, &known.client.2) != client {
            *known = Known::of(call);
        }
        let bit = 1 << operation.code();
        if resource_type == ResourceType::Topic
            && let Some(rights) = known.topics.get(name)
            && rights.decided & bit != 0
        {
            return rights.allowed & bit != 0;
        }
        // Who may do everything may do so before the rules are known.
        if !self.is_loaded && !authorizer.super_users.contains(&call.principal) {
            return false;
        }
        let acls = image.acls();
        let decision = authorizer.decide_in_groups(
            config.flaw,
            acls,
            (&known.asker, &call.groups),
            (operation, resource_type, name),
        );
        if resource_type == ResourceType::Topic {
            if known.topics.len() >= REMEMBERED_MAX {
                known.topics.clear();
            }
            let rights = known.topics.entry(name.into()).or_default();
            rights.decided |= bit;
            rights.allowed |= if decision.is_allowed() { bit } else { 0 };
        }
        decision.is_allowed()
    }
}

impl Known {
    fn of(call: &Call) -> Self {
        let client = (call.principal.clone(), call.peer.host.clone(), call.groups.clone());
        Self { client, asker: asker_of(call), topics: SortedMap::new() }
    }
}

impl Denials {
    /// Whether this one is to be told, and how many were not since the last one that was.
    fn take_in(&mut self, now: Timestamp, denial: (Asker, Operation, ResourceType, Str)) -> Option<u64> {
        if now >= self.since.after_ms(DENIALS_MS) {
            self.since = now;
            self.told.clear();
        }
        if self.told.len() >= DENIALS_MAX || !self.told.insert(denial) {
            self.untold += 1;
            return None;
        }
        Some(core::mem::take(&mut self.untold))
    }
}

impl Node {
    /// Whether there is anybody to whom something could be refused.
    pub(crate) fn has_access_control(&self, call: &Call) -> bool {
        self.env.config.authorizer.is_some() && !call.is_own
    }

    /// Whether the ACLs allow an operation, for callers beside the request path. A denial is not logged.
    pub fn permits(
        &self,
        asker: &Asker,
        operation: Operation,
        resource_type: ResourceType,
        name: &str,
    ) -> bool {
        self.permits_member((asker, &Groups::default()), (operation, resource_type, name))
    }

    /// The same for a member of groups.
    #[doc(hidden)]
    pub fn permits_member(&self, member: (&Asker, &Groups), action: (Operation, ResourceType, &str)) -> bool {
        let Some(authorizer) = &self.env.config.authorizer else { return true };
        (self.access.is_loaded || authorizer.super_users.contains(&member.0.principal))
            && authorizer.decide_in_groups(None, self.env.image.acls(), member, action).is_allowed()
    }

    /// Removes the entries for the audit log, and the number of those that found no room since the last call.
    #[doc(hidden)]
    pub fn take_audit(&mut self) -> (alloc::vec::Vec<Entry>, u64) {
        self.connections.audit.take()
    }

    /// Whose rights count; `None` where everybody has all.
    pub(crate) fn asker(&self, call: &Call) -> Option<(Asker, Groups)> {
        self.has_access_control(call).then(|| (asker_of(call), call.groups.clone()))
    }

    /// Whether somebody may do this. Nobody is told of a refusal: it was not asked for.
    pub(crate) fn sees(
        &mut self,
        call: &Call,
        operation: Operation,
        resource_type: ResourceType,
        name: &str,
    ) -> bool {
        if let Some(image) = self.provisional_image(call.peer.kind)
            && let Some(authorizer) = self.env.config.authorizer.as_ref().filter(|_| !call.is_own)
        {
            // ClusterAction is all that an election needs. Without any metadata there are no ACLs to decide by.
            let is_known =
                !image.is_empty() && (self.access.is_loaded || operation == Operation::ClusterAction);
            let (flaw, asker) = (self.env.config.flaw, asker_of(call));
            return (is_known || authorizer.super_users.contains(&call.principal))
                && authorizer
                    .decide_in_groups(
                        flaw,
                        image.acls(),
                        (&asker, &call.groups),
                        (operation, resource_type, name),
                    )
                    .is_allowed();
        }
        !self.has_access_control(call)
            || self.access.decide(&self.env.config, &self.env.image, call, (operation, resource_type, name))
    }

    /// Whether somebody may do what he wants to.
    pub(crate) fn may(
        &mut self,
        fx: &mut Effects,
        call: &Call,
        operation: Operation,
        resource_type: ResourceType,
        name: &str,
    ) -> bool {
        let may = self.sees(call, operation, resource_type, name);
        if !may {
            self.connections.audit.note_unless_change(call, |entry| Entry {
                resource: crate::connection::resource_name(resource_type, name),
                outcome: Outcome::Denied,
                reason: format!("{operation} is not allowed").into(),
                ..entry
            });
            let denial = (asker_of(call), operation, resource_type, Str::from(name));
            if let Some(untold) = self.access.denials.take_in(self.last, denial) {
                fx.push(Effect::Observe(Event::AccessDenied {
                    principal: call.principal.clone(),
                    host: call.peer.host.clone(),
                    operation,
                    resource_type,
                    resource: name.into(),
                    api: call.api_key,
                    untold,
                }));
            }
        }
        may
    }

    /// Says who wants to change what others may do or take, or who they are.
    pub(crate) fn tell_change(fx: &mut Effects, call: &Call, changes: &[String]) {
        let shown = &changes[..changes.len().min(CHANGES_MAX)];
        let rest = changes.len() - shown.len();
        let more = if rest > 0 { format!("; and {rest} more") } else { String::new() };
        let change = format!("{}{more}", shown.join("; ")).into();
        let (principal, host) = (call.principal.clone(), call.peer.host.clone());
        fx.push(Effect::Observe(Event::AccessChange { principal, host, change }));
    }

    /// Whether somebody may write to at least one topic.
    pub(crate) fn may_write_somewhere(&self, call: &Call) -> bool {
        let Some(authorizer) = &self.env.config.authorizer else { return true };
        let acls = self.env.image.acls();
        core::iter::once(&call.principal).chain(call.groups.principals()).any(|principal| {
            let asker = Asker { principal: principal.clone(), ..asker_of(call) };
            authorizer.decide_for_any(acls, &asker, Operation::Write, ResourceType::Topic)
        })
    }

    /// A record is in the image.
    pub(crate) fn on_rules_changed(&mut self, fx: &mut Effects, record: &MetadataRecord) {
        use MetadataRecord as R;
        // Within a metadata transaction rules change at its end.
        let changes = matches!(
            record,
            R::AccessControlEntry(_) | R::RemoveAccessControlEntry(_) | R::EndTransaction(_)
        );
        if changes && self.env.config.authorizer.is_some() {
            self.access.forget_decisions(&self.env.config);
            // A share fetch that has lost its permission ends now, and not when its time is over.
            for (ticket, delayed) in self.delayed.iter_mut() {
                if matches!(delayed, Delayed::Share(share) if share.fetch.is_some()) {
                    self.env.timers.arm(Timer::Request(*ticket), self.last);
                }
            }
            // What a regular expression stands for depends on who may see what.
            self.groups.on_topics_changed();
            let count = self.env.image.acls().len();
            fx.push(Effect::Observe(Event::AccessRules { count }));
        }
    }
}
