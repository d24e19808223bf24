//! Who may do what.

use klamm_core::config::SecurityProtocol;
use klamm_core::security::Principal;
use klamm_core::security::acl::Authorizer;
use klamm_core::security::delegation::TokenKey;
use klamm_wire::{Secret, Str};

use super::MachinePlan;
use super::topics::TopicPlan;
use crate::authorization::branch::SECURE_LISTENER;
use crate::clients::glutton::GluttonConfig;
use crate::clients::tenant::TenantConfig;
use crate::clients::warden::WardenConfig;
use crate::clock::Time;
use crate::random::Stream;

/// In so many of a million runs with rules somebody has a quota, too.
const QUOTA_CHANCE: u32 = 700_000;

/// In so many of those in a million it is the time of nodes that he takes, and not bytes.
const WORK_CHANCE: u32 = 300_000;

/// Tenants, who makes the rules, and who takes as much as he gets.
#[derive(Clone, Debug)]
pub(super) struct Access {
    pub(super) warden: (Time, WardenConfig),
    pub(super) tenants: Vec<(Time, TenantConfig)>,
    pub(super) glutton: Option<(Time, GluttonConfig)>,
}

/// Nodes ask who may do what. All clients but the tenants may do everything, like the nodes themselves.
pub(super) fn draw(
    random: &mut Stream,
    machines: &mut [MachinePlan],
    topics: &[TopicPlan],
    chaos_ms: u64,
) -> Option<Access> {
    let allow_if_no_acl = random.chance(300_000);
    let names: Vec<Str> = topics.iter().map(|topic| topic.new.name.clone()).collect();
    if names.is_empty() {
        return None;
    }
    let authorizer =
        Authorizer { super_users: [Principal::anonymous(), Principal::user("node")].into(), allow_if_no_acl };
    machines.iter_mut().for_each(|machine| machine.config.authorizer = Some(authorizer.clone()));
    // The copies of a node that restricted users send every API to have delegation tokens.
    if let [machine] = machines {
        machine.config.secured_listeners.insert(SECURE_LISTENER.into(), SecurityProtocol::Ssl);
        machine.config.delegation.key.get_or_insert_with(|| TokenKey(Secret::from("token-secret")));
    }
    let until = Time::default().after_ms(chaos_ms);
    let tenants = random.index(3) + 1;
    let warden =
        WardenConfig { tenants, topics: names.clone(), pause_ms_max: random.scaled(50, 1_500), until };
    let mut start = || Time::default().after_ms(random.between(100, 2_000));
    let warden = (start(), warden);
    let starts: Vec<Time> = (0..tenants).map(|_| start()).collect();
    let tenant = |(number, start)| {
        let pause_ms_max = random.scaled(5, 500);
        (start, TenantConfig { number, topics: names.clone(), pause_ms_max, until })
    };
    let tenants = starts.into_iter().enumerate().map(tenant).collect();
    let glutton = random.chance(QUOTA_CHANCE).then(|| {
        let start = Time::default().after_ms(random.between(100, 2_000));
        let bytes_per_second = random.scaled(100, 10_000);
        let of_work = random.chance(WORK_CHANCE);
        let per_second = if of_work { random.between(20_000, 200_000) } else { bytes_per_second };
        (start, GluttonConfig { number: 0, of_work, per_second, until })
    });
    Some(Access { warden, tenants, glutton })
}
