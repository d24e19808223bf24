//! Reads the cluster's ACLs, and the broker settings that define its principals.

use std::sync::Arc;

use klamm_access::Policy;
use klamm_client::admin::{
    Admin, AdminCall, AdminCommand, AdminOutcome, AdminReply, CallId, ConfigResource, ConfigResourceType,
};
use klamm_common::security::acl::{Authorizer, Filter};
use klamm_common::security::{CertificateNames, groups};
use klamm_wire::{ErrorCode, Str};

use super::{AccessConfig, AclView};
use crate::{Client, Cx, Event, Input, Timestamp, earliest};

/// The settings of a broker that a service follows. `klamm.access.` before a key overrides it in the service.
pub const BROKER_KEYS: [&str; 5] = [
    "super.users",
    "allow.everyone.if.no.acl.found",
    "ssl.principal.mapping.rules",
    "sasl.oauthbearer.sub.claim.name",
    groups::CLAIM_KEY,
];

const RETRY_MS: i64 = 500;
/// Reads take at most one part in this many of the time, however many requests ask for one.
const DUTY: u32 = 4;
/// The broker settings change only with a restart, so they are read less often than the ACLs.
const SETTINGS_AGE_MS: i64 = 60_000;

/// How the cluster names and trusts its users.
#[derive(Clone, Debug, Default)]
pub struct Identities {
    authorizer: Authorizer,
    pub(super) certificate_names: CertificateNames,
    pub(super) subject_claim: Str,
    pub(super) groups_claim: Str,
}

impl Identities {
    /// Reads the values of [`BROKER_KEYS`].
    ///
    /// # Errors
    /// A key, and why its value is invalid.
    pub fn read(value: impl Fn(&str) -> Option<Str>) -> Result<Self, (&'static str, String)> {
        let [users, everyone, rules, subject, groups] =
            BROKER_KEYS.map(|key| value(key).filter(|value| !value.is_empty()));
        let super_users = Authorizer::parse_super_users(&users.unwrap_or_default());
        let everyone = everyone.map_or(Some(false), |text| klamm_common::config::parse_boolean(&text));

        Ok(Self {
            authorizer: Authorizer {
                super_users: super_users
                    .map_err(|user| (BROKER_KEYS[0], format!("'{user}' is not TYPE:NAME")))?,
                allow_if_no_acl: everyone.ok_or_else(|| (BROKER_KEYS[1], "expected true or false".into()))?,
            },
            certificate_names: CertificateNames::parse(rules.as_deref().unwrap_or("DEFAULT"))
                .map_err(|why| (BROKER_KEYS[2], why))?,
            subject_claim: subject.unwrap_or_else(|| "sub".into()),
            groups_claim: groups.unwrap_or_default(),
        })
    }
}

#[derive(Clone, Debug)]
pub(super) struct Watch {
    pub(super) admin: Client<Admin>,
    pub(super) view: Option<AclView>,
    pub(super) identities: Identities,
    /// When the last successful read had started.
    pub(super) read_at: Timestamp,
    /// Why the last read has failed.
    pub(super) failure: Option<String>,
    /// When the read in progress has started.
    pub(super) reading_since: Option<Timestamp>,
    settings_due: Timestamp,
    due: Timestamp,
    not_before: Timestamp,
    last_call: u64,
}

impl Watch {
    pub(super) fn new<C>(cx: &mut Cx<'_, C>, config: &AccessConfig) -> Self {
        let (now, timeout_ms) = (cx.now.monotonic, config.max_age_ms.clamp(2_000, 30_000) / 2);
        Self {
            admin: Client::new(cx, |cluster, rng| super::logins::impatient(cluster, timeout_ms, rng)),
            view: None,
            identities: Identities::default(),
            read_at: now,
            failure: None,
            reading_since: None,
            settings_due: now,
            due: now,
            not_before: now,
            last_call: 0,
        }
    }

    /// Asks for a read that starts at `since` or later.
    pub(super) fn refresh(&mut self, since: Timestamp) {
        if self.reading_since.is_none_or(|started| started < since) {
            self.due = self.due.min(since);
        }
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        earliest([
            self.admin.next_deadline(),
            self.reading_since.is_none().then(|| self.due.max(self.not_before)),
        ])
    }

    /// Returns whether a read has ended.
    pub(super) fn drive<C, R>(
        &mut self,
        cx: &mut Cx<'_, C>,
        config: &AccessConfig,
        input: &mut Input<R>,
    ) -> bool {
        self.admin.drive(cx, input);
        let mut has_ended = false;
        while let Some(AdminOutcome::Done(_, reply)) = self.admin.outcome() {
            match reply
                .map_err(|error| error.to_string())
                .and_then(|reply| self.on_reply(cx, config, reply))
                .transpose()
            {
                None => {}
                Some(result) => {
                    self.end(cx, config, result);
                    has_ended = true;
                }
            }
        }

        let now = cx.now.monotonic;
        if self.reading_since.is_none() && self.due.max(self.not_before) <= now {
            (self.reading_since, self.due) = (Some(now), now.after_ms(i64::from(config.max_age_ms / 3)));
            self.call(
                cx,
                if self.settings_due <= now {
                    AdminCall::DescribeCluster
                } else {
                    AdminCall::DescribeAcls(Filter::ANY)
                },
            );
        }
        has_ended
    }

    /// The policy after the last reply of a read.
    fn on_reply<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        config: &AccessConfig,
        reply: AdminReply,
    ) -> Result<Option<Policy>, String> {
        let refused =
            |error| format!("{error}; the service needs Describe and DescribeConfigs on the cluster");
        let next = match reply {
            AdminReply::Cluster(mut cluster) => {
                cluster.brokers.retain(|broker| !broker.is_fenced);
                let broker = cluster.brokers.get(cx.rng.below(cluster.brokers.len().max(1) as u64) as usize);
                let name = broker.ok_or("no broker is online")?.id.to_string().into();
                AdminCall::DescribeConfigs(vec![ConfigResource { kind: ConfigResourceType::Broker, name }])
            }
            AdminReply::Configs(mut configs) => {
                let entries = configs
                    .pop_first()
                    .ok_or("the broker has not described its settings")?
                    .1
                    .map_err(refused)?;
                let reported = |key: &str| entries.iter().find(|entry| &*entry.name == key)?.value.clone();
                self.identities =
                    Identities::read(|key| config.overrides.get(key).cloned().or_else(|| reported(key)))
                        .map_err(|(key, why)| format!("the broker's {key} is not supported: {why}"))?;
                self.settings_due = cx.now.monotonic.after_ms(SETTINGS_AGE_MS);
                AdminCall::DescribeAcls(Filter::ANY)
            }
            AdminReply::Acls(Err(error)) if error.code == ErrorCode::SECURITY_DISABLED => {
                // One misconfigured broker must not lift all restrictions.
                if self.view.as_ref().is_some_and(|view| *view.policy != Policy::default()) {
                    return Err(
                        "a broker has no authorizer any more; if that is intended, restart the service"
                            .into(),
                    );
                }
                if self.view.is_none() && cx.instance.task == 0 {
                    cx.observe(Event::warn(
                        "the cluster has no authorizer, so every authenticated user has all permissions",
                    ));
                }
                return Ok(Some(Policy::default()));
            }
            AdminReply::Acls(acls) => {
                return Ok(Some(Policy::new(self.identities.authorizer.clone(), acls.map_err(refused)?)));
            }
            _ => unreachable!("no other call is made"),
        };
        self.call(cx, next);
        Ok(None)
    }

    fn end<C>(&mut self, cx: &mut Cx<'_, C>, config: &AccessConfig, result: Result<Policy, String>) {
        let (now, started) = (cx.now.monotonic, self.reading_since.take().expect("a read is in progress"));
        self.view.iter_mut().for_each(|view| view.attempted_at = started);

        match result {
            Ok(policy) => {
                (self.read_at, self.failure) = (started, None);
                self.not_before = started
                    .after(now.since(started) * DUTY)
                    .min(started.after_ms(i64::from(config.max_age_ms / 3)));
                if self.view.as_ref().is_none_or(|view| *view.policy != policy) {
                    let version = self.view.as_ref().map_or(0, |view| view.version) + 1;
                    let &AccessConfig { max_age_ms, flaw, .. } = config;
                    self.view = Some(AclView {
                        policy: Arc::new(policy),
                        version,
                        attempted_at: started,
                        max_age_ms,
                        wants_refresh: false,
                        flaw,
                    });
                }
            }
            Err(reason) => {
                (self.due, self.not_before) = (now, now.after_ms(RETRY_MS));
                if self.view.is_some() {
                    // The broker that was asked for its settings may be down, and any other one has the ACLs.
                    self.settings_due = self.settings_due.max(now.after_ms(config.max_age_ms.into()));
                }
                if self.failure.replace(reason.clone()).as_ref() != Some(&reason) {
                    cx.observe(Event::warn("cannot read the cluster's ACLs").with("reason", reason));
                }
            }
        }
    }

    fn call<C>(&mut self, cx: &mut Cx<'_, C>, call: AdminCall) {
        self.last_call += 1;
        self.admin.command(cx, AdminCommand::Call(CallId(self.last_call), call));
    }
}
