//! The independent model of the services' permissions: what a service can have learned from any broker since a given time.
//!
//! It follows `docs/operate/access.md`, and uses nothing of `klamm-access`.

use std::collections::BTreeMap;

use klamm_core::config::{Config, MechanismConfig};
use klamm_core::image::MetadataImage;
use klamm_core::security::Principal;
use klamm_core::security::acl::Authorizer;
use klamm_core::security::sasl::{Mechanism, Scram};
use klamm_core::types::Offset;
use klamm_wire::Str;

use super::acl::{Binding, Kind, Op, Rights};
use crate::clock::Time;
pub use crate::swarm::hosting::SERVICE_LOGIN;
use crate::swarm::hosting::add_hosted_listener;
use crate::workload::Stage;
use crate::world::address::GUEST_LISTENER;

/// The mechanism of the users that a workload creates.
pub const SCRAM: Scram = Scram::Sha256;

/// Makes a workload's processes log in as a super user, and allows SCRAM users what their ACLs allow.
pub fn require_users(config: &mut Config) {
    let (user, _) = SERVICE_LOGIN;
    if !config.sasl.listeners.contains_key(GUEST_LISTENER) {
        add_hosted_listener(config, 0);
    }

    let mechanisms = config.sasl.listeners.entry(GUEST_LISTENER.into()).or_default();
    mechanisms.insert(Mechanism::Scram(SCRAM), MechanismConfig::default());

    let super_users = [Principal::anonymous(), Principal::user("node"), Principal::user(user)].into();
    config.given.insert("super.users".into(), format!("User:{user}").into());
    config.authorizer = Some(Authorizer { super_users, allow_if_no_acl: false });
}

/// The ACLs and users between two changes.
#[derive(Debug, PartialEq, Eq)]
pub struct Grants {
    acls: Vec<Binding>,
    salts: BTreeMap<Str, Vec<u8>>,
}

impl Grants {
    fn of(image: &MetadataImage) -> Self {
        Self {
            acls: image.acls().iter().map(|acl| Binding::of(&acl.into())).collect(),
            salts: image.scram_users().map(|user| (user.name.clone(), user.salt.to_vec())).collect(),
        }
    }

    /// Whether the user exists with this salt.
    pub fn has_user(&self, name: &str, salt: &[u8]) -> bool {
        self.salts.get(name).is_some_and(|own| own == salt)
    }

    /// Whether a user has a permission such as `Read subject:orders-value`.
    ///
    /// # Panics
    /// The permission has another form.
    pub fn allows(&self, user: &str, permission: &str) -> bool {
        let (operation, resource) = permission.split_once(' ').expect("an operation and a resource");
        let (kind, name) = resource.split_once(':').expect("a kind and a name");
        let operation =
            *Kind::Topic.operations().iter().find(|it| format!("{it:?}") == operation).expect("an operation");

        let prefix = if kind == "topic" { String::new() } else { format!("klamm:{kind}:") };
        let folded = |name: &str| if kind == "sql" { name.to_lowercase() } else { name.to_owned() };
        let own = |acl: &Binding| {
            Some(Binding { name: folded(acl.name.strip_prefix(&prefix)?).into(), ..acl.clone() })
        };
        let acls: Vec<Binding> = self.acls.iter().filter_map(own).collect();

        let principal = &format!("User:{user}");
        let rights = Rights {
            acls: acls.iter().collect(),
            principal,
            host: "",
            is_super_user: false,
            allow_if_no_acl: false,
        };
        let allows = |operation| rights.allows(operation, Kind::Topic, &folded(name));
        allows(operation)
            || (kind, operation) == ("subject", Op::Read)
                && allows(Op::Describe)
                && !rights.denies(operation, Kind::Topic, name)
    }
}

#[derive(Debug)]
struct Period {
    grants: Grants,
    /// An image at this offset has later grants.
    end: Option<Offset>,
    /// No broker has had these grants later.
    until: Time,
}

/// The grants of the first cluster during a run.
#[derive(Debug, Default)]
pub struct GrantHistory {
    periods: Vec<Period>,
    /// The offsets of the oldest image of a broker, and of the newest image so far.
    oldest: Option<Offset>,
    newest: Option<Offset>,
}

impl GrantHistory {
    /// Looks at the nodes. It must be called between any two changes.
    pub fn sample(&mut self, stage: &Stage) {
        if let Some(image) = stage.newest_image(0).filter(|image| Some(image.offset) > self.newest) {
            self.newest = Some(image.offset);
            let grants = Grants::of(image);
            if self.periods.last().is_none_or(|last| last.grants != grants) {
                self.periods.last_mut().into_iter().for_each(|last| last.end = Some(image.offset));
                self.periods.push(Period { grants, end: None, until: stage.now() });
            }
        }

        let brokers = stage.machines(0).iter().filter(|machine| machine.config.roles.broker);
        let oldest = brokers.filter_map(|machine| Some(machine.process.as_ref()?.node.image().offset)).min();
        let oldest = std::mem::replace(&mut self.oldest, oldest).min(oldest);
        for period in
            self.periods.iter_mut().rev().take_while(|period| period.end.is_none() || period.end > oldest)
        {
            period.until = stage.now();
        }
    }

    /// What a broker may have reported in the `age_ms` before `time`, or later.
    pub fn since(&self, time: Time, age_ms: u64) -> impl Iterator<Item = &Grants> {
        self.periods
            .iter()
            .rev()
            .take_while(move |period| period.until.after_ms(age_ms) >= time)
            .map(|period| &period.grants)
    }
}
