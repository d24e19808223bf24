//! The administrator, who changes passwords and ACLs.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use klamm_client::admin::{Admin, AdminCall, AdminCommand, AdminOutcome, AdminReply, CallId, UserChange};
use klamm_core::security::acl::{Acl, Filter, Operation, PatternType, Permission, ResourceType};
use klamm_service::{Client, Cx, Halt, Input, Rng, Service, Timestamp, earliest};
use klamm_sim::permissions::{SCRAM, SERVICE_LOGIN};

use super::{PASSWORDS, TEAMS, USERS};
use crate::support::within;

const ITERATIONS: u32 = 4_096;
/// The beginnings of the stored names of each kind of resource.
const KINDS: [&str; 5] = ["", "klamm:subject:", "klamm:connector:", "klamm:sql:", "klamm:service:"];

/// What the checker tells the warden.
#[derive(Debug, Default)]
pub(super) struct Progress {
    pub(super) is_healed: AtomicBool,
    /// Each kind of work has succeeded since the faults ended.
    pub(super) has_worked: AtomicBool,
}

#[derive(Clone, Copy, Debug)]
enum Phase {
    Random,
    Granted,
    Revoked,
}

#[derive(Clone, Debug)]
pub(super) struct Warden {
    admin: Client<Admin>,
    progress: Arc<Progress>,
    max_age_ms: u32,
    phase: Phase,
    /// Each is repeated until it has been answered.
    calls: VecDeque<AdminCall>,
    last_call: u64,
    next_at: Option<Timestamp>,
}

impl Warden {
    pub(super) fn new(cx: &mut Cx<'_, ()>, max_age_ms: u32, progress: Arc<Progress>) -> Self {
        let owned =
            USERS.into_iter().zip(TEAMS).flat_map(|(user, team)| KINDS.map(|kind| acl(user, kind, team)));
        let acls = owned.chain((0..4).map(|_| random_acl(cx.rng))).collect();
        Self {
            admin: Client::new(cx, |cluster, rng| Admin::new(cluster, 5_000, rng)),
            progress,
            max_age_ms,
            phase: Phase::Random,
            calls: [all_users(), AdminCall::CreateAcls(acls)].into(),
            last_call: 0,
            next_at: Some(cx.now.monotonic),
        }
    }

    fn plan(&mut self, cx: &mut Cx<'_, ()>) {
        match self.phase {
            Phase::Random if !self.progress.is_healed.load(Ordering::Relaxed) => {
                self.calls.push_back(random_change(cx.rng))
            }
            Phase::Granted if self.progress.has_worked.load(Ordering::Relaxed) => {
                self.phase = Phase::Revoked;
                for user in USERS {
                    self.calls.push_back(match cx.rng.below(2) {
                        0 => random_password(cx.rng, user),
                        _ => AdminCall::CreateAcls(vec![Acl {
                            permission: Permission::Deny,
                            ..acl(user, pick(cx.rng, &KINDS[..4]), "*")
                        }]),
                    });
                }
            }
            // A change that had timed out may still arrive, so this is repeated.
            Phase::Random | Phase::Granted => {
                self.phase = Phase::Granted;
                self.calls.extend([
                    AdminCall::DeleteAcls(vec![Filter { permission: Some(Permission::Deny), ..Filter::ANY }]),
                    AdminCall::CreateAcls(KINDS.map(|kind| acl("*", kind, "*")).into()),
                    all_users(),
                ]);
            }
            Phase::Revoked => cx.halt(Halt::Done),
        }
    }

    fn pause(&self, cx: &mut Cx<'_, ()>) -> Timestamp {
        match self.phase {
            _ if !self.calls.is_empty() => within(cx, 50),
            Phase::Random => within(cx, 1_000),
            Phase::Granted => cx.now.monotonic.after_ms(2_000),
            Phase::Revoked => cx.now.monotonic.after_ms(2 * i64::from(self.max_age_ms) + 1_000),
        }
    }
}

impl Service for Warden {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, mut input: Input<()>) {
        self.admin.drive(cx, &mut input);
        if self.next_at.take_if(|at| *at <= cx.now.monotonic).is_some() {
            if self.calls.is_empty() {
                self.plan(cx);
            }
            let Some(call) = self.calls.front() else { return };
            self.last_call += 1;
            self.admin.command(cx, AdminCommand::Call(CallId(self.last_call), call.clone()));
        }

        while let Some(AdminOutcome::Done(_, reply)) = self.admin.outcome() {
            if !matches!(reply, Err(_) | Ok(AdminReply::Acls(Err(_)))) {
                self.calls.pop_front();
            }
            self.next_at = Some(self.pause(cx));
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.admin.next_deadline(), self.next_at])
    }
}

fn pick<T: Copy>(rng: &mut Rng, items: &[T]) -> T {
    items[rng.below(items.len() as u64) as usize]
}

/// Allows everything on a prefix, or on `*`.
fn acl(user: &str, kind: &str, prefix: &str) -> Acl {
    // `ClusterAction` would let the user act for others.
    let (prefix, operation) =
        if kind == KINDS[4] { ("balancer", Operation::Describe) } else { (prefix, Operation::All) };
    Acl {
        resource_type: ResourceType::Topic,
        pattern: if prefix == "*" { PatternType::Literal } else { PatternType::Prefixed },
        name: format!("{kind}{prefix}").into(),
        principal: format!("User:{user}").into(),
        host: "*".into(),
        operation,
        permission: Permission::Allow,
    }
}

fn random_acl(rng: &mut Rng) -> Acl {
    use Operation::{All, Alter, Create, Read, Write};

    let mut acl = acl(
        pick(rng, &[USERS[0], USERS[1], "*"]),
        pick(rng, &KINDS),
        pick(rng, &[TEAMS[0], TEAMS[1], "*", "HR"]),
    );
    acl.operation = pick(rng, &[All, All, Read, Write, Alter, Create]);
    acl.permission = pick(rng, &[Permission::Allow, Permission::Allow, Permission::Deny]);
    acl.pattern = pick(rng, &[acl.pattern, acl.pattern, acl.pattern, PatternType::Literal]);
    acl
}

fn random_change(rng: &mut Rng) -> AdminCall {
    let user = pick(rng, &USERS);
    match rng.below(6) {
        0 => random_password(rng, user),
        1 | 2 => AdminCall::DeleteAcls(vec![Filter { name: Some(random_acl(rng).name), ..Filter::ANY }]),
        _ => AdminCall::CreateAcls(vec![random_acl(rng)]),
    }
}

fn random_password(rng: &mut Rng, user: &str) -> AdminCall {
    let password = PASSWORDS.get(rng.below(3) as usize);
    AdminCall::AlterUsers(vec![
        password.map_or_else(
            || UserChange::Remove(user.into(), SCRAM),
            |password| set_password((user, password)),
        ),
    ])
}

fn all_users() -> AdminCall {
    AdminCall::AlterUsers(
        [SERVICE_LOGIN, (USERS[0], PASSWORDS[0]), (USERS[1], PASSWORDS[0])].map(set_password).into(),
    )
}

fn set_password((user, password): (&str, &str)) -> UserChange {
    let salted = SCRAM.salt_password(password.as_bytes(), password.as_bytes(), ITERATIONS);
    UserChange::Set { name: user.into(), scram: SCRAM, iterations: ITERATIONS, salt: password.into(), salted }
}
