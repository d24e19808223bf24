//! AUTH and META: where the checks of [`authorization`](crate::authorization) watch the nodes.

use klamm_core::disk::{DiskOp, DiskStep, Owner, QuorumOp};
use klamm_core::edge::{ConnId, Input, Reply};
use klamm_core::types::Offset;

use super::World;
use crate::authorization::acl::Rights;
use crate::authorization::attempt::{Attempt, HOSTS};
use crate::authorization::branch::{Branch, as_received};
use crate::authorization::judge::{Judge, is_denial};
use crate::authorization::model::is_acknowledged;
use crate::authorization::responses::read;
use crate::checkers::access::{Pending, change_in, unwrapped};
use crate::checkers::{Check, Violation};
use crate::coverage::Point;
use crate::network::NodeId;
use crate::panics;
use crate::random::Stream;
use crate::waivers::{Scope, Subject};

impl World {
    /// A node is about to handle an input.
    pub(super) fn before_input(&mut self, index: NodeId, input: &Input) {
        let Input::Request(id, request) = input else { return };
        let Some(process) = &self.machines[index].process else { return };
        let correlation_id = request.header.correlation_id;
        let key = process.tenants.user(*id).map(|user| (user.clone(), index, correlation_id));
        let pending = if let Some(attempt) = key.and_then(|key| self.ledger.access.sent.remove(&key)) {
            let from = self.lowest_offset(index, attempt.is_forwarded);
            self.maybe_branch(index);
            Pending::Attempt(Box::new(attempt), from)
        } else {
            let Some((change, version)) = change_in(&request.body, request.header.api_version) else {
                return;
            };
            let from = self.lowest_offset(index, true);
            let Some(number) = self.ledger.access.model.requested(&change, from) else { return };
            Pending::Change(number, change.api_key(), version)
        };
        let process = self.machines[index].process.as_mut().expect("it was just running");
        process.tenants.pending.insert((*id, correlation_id), pending);
    }

    /// The lowest metadata offset of a node, and perhaps of the controllers: a deposed one may still respond.
    fn lowest_offset(&self, index: NodeId, with_controllers: bool) -> Offset {
        let machines = self.machines.iter().enumerate();
        let deciding =
            machines.filter(|(node, it)| *node == index || (with_controllers && it.config.roles.controller));
        let offsets = deciding.filter_map(|(_, machine)| Some(machine.process.as_ref()?.node.image().offset));
        offsets.min().unwrap_or(-1)
    }

    /// A node has handled an input: checks its metadata if that has moved.
    pub(super) fn check_image(&mut self, index: NodeId) {
        let Some(process) = &mut self.machines[index].process else { return };
        let image = process.node.image();
        if image.offset < 0 || process.tenants.checked_offset.replace(image.offset) == Some(image.offset) {
            return;
        }
        let facts = &mut self.ledger.access;
        let problem = match facts.images.compare(index, image) {
            Ok(true) => facts.model.reached(image).err().map(|sentence| (Check::Auth, sentence)),
            Ok(false) => None,
            Err(sentence) => Some((Check::Meta, sentence)),
        };
        if let Some((check, sentence)) = problem {
            self.raise_about_metadata(check, index, sentence);
        }
    }

    /// A node starts a disk operation: checks it if it writes a metadata snapshot.
    pub(super) fn check_snapshot(&mut self, index: NodeId, op: &DiskOp) {
        let Owner::Quorum(QuorumOp::Snapshot { end, .. }) = op.owner else { return };
        let mut content = Vec::new();
        for step in &op.steps {
            if let DiskStep::Write { data, .. } = step {
                data.iter().for_each(|part| content.extend_from_slice(part));
            }
        }
        if let Err(sentence) = self.ledger.access.images.check_snapshot(end, content.into()) {
            self.raise_about_metadata(Check::Meta, index, sentence);
        }
    }

    fn raise_about_metadata(&mut self, check: Check, index: NodeId, sentence: String) {
        let violation = Violation::new(check, self.now(), format!("node {index}"), sentence);
        self.ledger.raise(violation, &Subject::of(Scope::metadata()));
    }

    /// A node sends a response.
    pub(super) fn judge(&mut self, index: NodeId, id: ConnId, reply: &Reply) {
        let Some(process) = &mut self.machines[index].process else { return };
        let result = match process.tenants.pending.remove(&(id, reply.correlation_id)) {
            None => return,
            Some(Pending::Attempt(attempt, from)) => self.judge_attempt((index, id), &attempt, from, reply),
            Some(Pending::Change(number, api, version)) => {
                let response = reply.body.as_ref().and_then(|response| unwrapped(response, api, version));
                if !response.as_ref().is_some_and(is_acknowledged) {
                    return;
                }
                self.ledger.access.model.acknowledged(number)
            }
        };
        if let Err(sentence) = result {
            self.raise_about_metadata(Check::Auth, index, sentence);
        }
    }

    /// Judges by the model's ACLs, if they are the same at every offset at which a node can have decided.
    fn judge_attempt(
        &mut self,
        (index, id): (NodeId, ConnId),
        attempt: &Attempt,
        from: Offset,
        reply: &Reply,
    ) -> Result<(), String> {
        let machine = &self.machines[index];
        let (Some(process), Some(authorizer)) = (&machine.process, &machine.config.authorizer) else {
            return Ok(());
        };
        let Some(user) = process.tenants.user(id) else { return Ok(()) };
        let (model, image) = (&self.ledger.access.model, process.node.image());
        let to = if attempt.is_forwarded { model.end() } else { image.offset };
        let Some(first) = model.between(from, to).next() else { return Ok(()) };
        let acls = first.acls();
        if model.between(from, to).any(|state| !core::ptr::eq(state, first) && state.acls() != acls) {
            return Ok(());
        }
        let (principal, allow_if_no_acl) = (&format!("User:{user}"), authorizer.allow_if_no_acl);
        let rights = &Rights { acls, principal, host: HOSTS[0], is_super_user: false, allow_if_no_acl };
        let Some(response) = panics::catch(|| as_received(reply))? else { return Ok(()) };
        let entry = read(attempt, &response);
        Judge { attempt, rights, image }.check(&entry, None)?;
        let is_denied = is_denial(entry.code) || entry.children.iter().any(|child| is_denial(child.code));
        self.hit(if is_denied { Point::AccessDenied } else { Point::AccessAllowed });
        Ok(())
    }

    /// Runs the next branch on a copy of a node, if it is due and the node is an idle cluster of its own.
    fn maybe_branch(&mut self, index: NodeId) {
        let (now, machine) = (self.now(), &self.machines[index]);
        let Some(process) = machine.process.as_ref().filter(|process| process.ready && !process.stopping)
        else {
            return;
        };
        if self.machines.len() > 1 || machine.disk.backlog() > 0 || !process.inbox.is_empty() {
            return;
        }
        let Some((_, requests)) = self.ledger.access.branches.pop_if(|(at, _)| *at <= now) else { return };
        let random = Stream::numbered(self.seed, "authorization branch", self.events());
        let mut branch = Branch::new(&process.node, &machine.disk, &machine.clock, now, random);
        let outcome = panics::catch(|| branch.run(requests));
        let (allowed, denied) = (branch.counts.allowed, branch.counts.denied);
        self.ledger.coverage.add(Point::AccessAllowed, allowed);
        self.ledger.coverage.add(Point::AccessDenied, denied);
        self.tell_of(index, || {
            format!("a copy of it allows {allowed} requests and denies {denied}, at least in part")
        });
        let object = format!("a copy of node {index}");
        match outcome {
            Ok(Ok(())) => {}
            Ok(Err(sentence)) => self.ledger.violate(Check::Auth, now, object, sentence),
            Err(message) => self.ledger.violate(Check::Crash, now, object, format!("panics: {message}")),
        }
    }
}
