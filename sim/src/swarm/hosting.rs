//! The plan of a cluster that hosts a workload. It is calmer than others, so that the workload makes progress during the faults.

use klamm_core::config::{Config, Listener, MechanismConfig, SecurityProtocol};
use klamm_core::flaw::Flaw;
use klamm_core::security::sasl::{Credentials, Mechanism};
use klamm_wire::{Secret, Str};

use super::{CALM, Cuts, Plan, Size, focus};
use crate::clients::admin::NewTopic;
use crate::faults::{Mix, TABLE};
use crate::random::Stream;
use crate::world::address::{BROKER_LISTENER, GUEST_LISTENER};

/// Groups need some seconds to form, and sessions to expire.
const CHAOS_MS_MIN: u64 = 5_000;
const SMALL_CHAOS_MS_MAX: u64 = 7_000;
/// More clients than such a cluster has of its own.
const OWN_CLIENTS_MAX: usize = 8;
/// The largest single record of a service fits: a SQL command, or a connector's status with its trace.
const SEGMENT_BYTES_MIN: i32 = 4 << 10;
/// The share of clusters that require SASL, of those that may, in parts per million.
const SASL_CHANCE: u32 = 300_000;
const USER: &str = "service";
/// The name and the password with which a workload's processes log in.
pub const SERVICE_LOGIN: (&str, &str) = (USER, "service-secret");

/// Adds the listener on which a workload's processes log in.
pub(crate) fn add_hosted_listener(config: &mut Config, max_reauth_ms: i64) {
    let own = config.listeners.iter().find(|listener| *listener.name == *BROKER_LISTENER).cloned();
    config.listeners.extend(own.map(|own| Listener { name: GUEST_LISTENER.into(), ..own }));
    config.secured_listeners.insert(GUEST_LISTENER.into(), SecurityProtocol::SaslPlaintext);

    let (user, password) = SERVICE_LOGIN;
    let passwords = [(user.into(), Secret::from(password))].into();
    let rules = MechanismConfig { passwords, max_reauth_ms, ..MechanismConfig::default() };
    config.sasl.listeners.insert(GUEST_LISTENER.into(), [(Mechanism::Plain, rules)].into());
}

/// The credentials of a workload's processes, if their cluster requires any.
pub(crate) fn hosted_credentials(config: &Config) -> Option<Credentials> {
    let mechanism = Mechanism::Plain;
    let password = config.sasl.listeners.get(GUEST_LISTENER)?.get(&mechanism)?.passwords.get(USER)?.clone();
    Some(Credentials { mechanism, username: USER.into(), password, by_token: false })
}

impl Plan {
    /// Draws such a cluster. A small one has no clients of its own.
    pub(crate) fn draw_hosting(
        seed: u64,
        flaw: Option<Flaw>,
        size: Size,
        mut cuts: Cuts,
        is_elastic: bool,
    ) -> Self {
        let random = &mut Stream::new(seed, "hosting");
        cuts.calm.extend((0..CALM.len()).filter(|_| random.chance(600_000)));
        cuts.start_up_faults |= random.chance(800_000) || size == Size::Damaged;
        cuts.lasts_ms = cuts.lasts_ms.max(Some(CHAOS_MS_MIN));
        if size == Size::Small {
            let most = cuts.lasts_ms.unwrap_or(0).max(SMALL_CHAOS_MS_MAX);
            cuts.chaos_ms = Some(cuts.chaos_ms.map_or(most, |cut| cut.min(most)));
            cuts.calm.extend(0..CALM.len());
            cuts.clients.extend(1..OWN_CLIENTS_MAX);
        }
        let focus = match (is_elastic, size) {
            (false, Size::Damaged) => &focus::DAMAGED_HOSTING,
            (true, Size::Damaged) => &focus::DAMAGED_ELASTIC,
            (false, _) => &focus::HOSTING,
            (true, _) => &focus::ELASTIC,
        };
        let size = match size {
            _ if is_elastic => Size::Many,
            Size::Small => Size::Any,
            Size::Damaged => Size::Many,
            size => size,
        };
        let mut plan = Self::draw_focused(seed, flaw, size, &cuts, Some(focus));
        for topic in plan.machines.iter_mut().map(|machine| &mut machine.config.topic) {
            // A producer splits a batch above `max.message.bytes`, but fails one that only exceeds the segment.
            topic.segment_bytes = topic.segment_bytes.max(SEGMENT_BYTES_MIN);
            topic.max_message_bytes = topic.max_message_bytes.min(topic.segment_bytes);
        }
        let share = *random.pick(&[100_000, 300_000, 600_000]);
        let is_kept: Vec<bool> = TABLE.iter().map(|_| random.chance(share)).collect();
        plan.faults.retain(|(index, _)| is_kept[*index] || TABLE[*index].mix == Mix::OneCopy);
        plan.faults.iter_mut().for_each(|(_, gap_ms)| *gap_ms *= 2);
        plan
    }

    /// Draws whether the workload's processes must authenticate. Their sessions are so short that most connections renew them.
    pub(crate) fn maybe_require_sasl(&mut self) {
        let random = &mut Stream::new(self.seed, "hosted SASL");
        if !random.chance(SASL_CHANCE) {
            return;
        }

        let max_reauth_ms = random.scaled(2_000, 20_000).cast_signed();
        for machine in &mut self.machines {
            add_hosted_listener(&mut machine.config, max_reauth_ms);
        }
    }

    /// Adds a topic of the workload, which is created before the cluster's own.
    pub(crate) fn add_topic(&mut self, name: Str, partitions: u32, mut configs: Vec<(&'static str, String)>) {
        let factor = self.brokers().len().min(3);
        if configs.iter().all(|(key, _)| *key != "min.insync.replicas") {
            configs.push(("min.insync.replicas", (factor.max(2) - 1).to_string()));
        }
        let partitions = i32::try_from(partitions).unwrap_or(i32::MAX);
        let replication_factor = i16::try_from(factor).expect("at most three");
        let topic = NewTopic { name, partitions, replication_factor, configs };
        self.workload.admin.topics.insert(self.hosted_topics.len(), topic.clone());
        self.hosted_topics.push(topic);
    }

    /// Adds faults of processes: a random selection, or all of them.
    pub(crate) fn add_process_faults(&mut self, has_all: bool) {
        for (index, kind) in TABLE.iter().enumerate().filter(|(_, kind)| kind.is_for_processes()) {
            let random = &mut Stream::numbered(self.seed, kind.name, u64::MAX);
            let (is_drawn, gap_ms) =
                (random.chance(kind.chance), random.scaled(kind.gap_ms.0, kind.gap_ms.1));
            if is_drawn || has_all {
                self.faults.push((index, gap_ms));
            }
        }
    }
}
